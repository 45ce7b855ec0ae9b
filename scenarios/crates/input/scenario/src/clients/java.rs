//! A JVM program that runs as a node on the Apache engine.

use machine::SortedMap;
use report::diagnostic_code::ScenarioCode::OutOfRange;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::cluster::classpath::{self, ClasspathEntry};
use crate::syntax::keys::Keys;
use crate::syntax::table_reader::{
    TableReader, entries, read_expected_output, settings, string, text,
};
use crate::syntax::table_writer::{Table, Value};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct JavaProgram {
    /// The full name of the main class. A tool has several candidates, separated by spaces.
    pub main: String,
    /// What the program needs in addition to the jars of the Kafka release.
    pub jars: Vec<ClasspathEntry>,
    pub args: Vec<String>,
    /// System properties.
    pub properties: SortedMap<String, String>,
    /// The contents of read-only files in the working directory, by name.
    pub files: SortedMap<String, String>,
    /// `None` if the program may keep running, or exit with code 0.
    pub expect_exit: Option<i32>,
    pub expect_output: Vec<String>,
}

pub(crate) fn read(fields: &mut TableReader<'_>) -> Option<JavaProgram> {
    let main = fields.required_text("main", "The full name of the main class");
    let mut program = JavaProgram::default();
    Keys::read(keys, &mut program, fields);
    Some(JavaProgram { main: main?.value, ..program })
}

pub(crate) fn write(program: &JavaProgram) -> Table {
    let mut table = Table::from_iter([("main", &program.main)]);
    Keys::write(keys, program, &mut table);
    table
}

fn keys(program: &mut JavaProgram, keys: &mut Keys<'_, '_>) {
    keys.key("jars", "Jars, Java source files and Maven artifacts, in addition to Kafka's jars")
        .collection(&mut program.jars, classpath::read, |jars| classpath::write(jars));
    keys.key("properties", "System properties").collection(
        &mut program.properties,
        read_properties,
        write_texts,
    );
    invocation_keys(program, keys);
}

/// The keys that do not select the program's code.
pub(crate) fn invocation_keys(program: &mut JavaProgram, keys: &mut Keys<'_, '_>) {
    keys.key("args", "The command-line arguments").texts(&mut program.args);
    keys.key("files", "The names and contents of read-only files in the working directory")
        .collection(&mut program.files, read_files, write_texts);
    keys.key("expect-exit", "The code with which the program must exit before the run ends")
        .number(&mut program.expect_exit, 0..=255);
    keys.key("expect-output", "A string, or an array of strings, that the program must print")
        .collection(&mut program.expect_output, read_expected_output, |texts| Value::texts(texts));
}

fn read_properties(
    fields: &mut TableReader<'_>,
    key: &'static str,
    about: &'static str,
) -> SortedMap<String, String> {
    let Some(value) = fields.value(key, about, || json!({ "type": "object" })) else {
        return SortedMap::new();
    };
    let properties = settings(value, "`properties`", fields.cx, ["false", "true"], &|_, _| {});
    properties.iter().map(|(name, text)| (name.clone(), text.value.clone())).collect()
}

fn read_files(
    fields: &mut TableReader<'_>,
    key: &'static str,
    about: &'static str,
) -> SortedMap<String, String> {
    let mut files = SortedMap::new();
    let schema = || json!({ "type": "object", "additionalProperties": string() });
    let Some(value) = fields.value(key, about, schema) else { return files };
    for (name, contents) in entries(value, "`files`", fields.cx) {
        if name.value.contains('/') || matches!(name.value, "" | "." | "..") {
            let message = format!("invalid file name `{}`", name.value);
            fields.cx.error(OutOfRange, &name.span, message).help("use a name without a directory");
        }
        if let Some(contents) = text(contents, &format!("file `{}`", name.value), fields.cx) {
            files.insert(name.value.to_owned(), contents.value);
        }
    }
    files
}

fn write_texts(texts: &SortedMap<String, String>) -> Value {
    Table::from_iter(texts.iter()).into()
}
