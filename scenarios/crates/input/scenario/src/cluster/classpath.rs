//! The entries of `jars`: code that a JVM on the Apache engine loads in addition to its release.

use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use report::diagnostic_code::ScenarioCode::OutOfRange;
use serde::{Deserialize, Serialize};

use crate::syntax::table_reader::TableReader;
use crate::syntax::table_writer::Value;

const KAFKA_GROUP: &str = "org.apache.kafka";

/// Paths that are read from a scenario file are absolute, so that it can be saved anywhere.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum ClasspathEntry {
    /// `group:artifact:version`, with its dependencies. The default version is the Kafka release.
    Maven { group: String, artifact: String, version: Option<String> },
    /// `lib/plug-in.jar`
    Jar(PathBuf),
    /// `PlugIn.java`
    Source(PathBuf),
}

impl ClasspathEntry {
    /// The local file, if any.
    pub fn path(&self) -> Option<&Path> {
        match self {
            Self::Maven { .. } => None,
            Self::Jar(path) | Self::Source(path) => Some(path),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InvalidEntry(String);

impl fmt::Display for InvalidEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}` is not a jar, a Java source file or a Maven artifact", self.0)
    }
}

impl std::error::Error for InvalidEntry {}

impl FromStr for ClasspathEntry {
    type Err = InvalidEntry;

    fn from_str(text: &str) -> Result<Self, InvalidEntry> {
        if text.ends_with(".jar") {
            return Ok(Self::Jar(text.into()));
        }
        if text.ends_with(".java") {
            return Ok(Self::Source(text.into()));
        }
        let parts = Vec::from_iter(text.split(':'));
        let is_valid = parts.iter().all(|part| is_coordinate(part));
        let version = match parts[..] {
            [KAFKA_GROUP, _] if is_valid => None,
            [_, _, version] if is_valid => Some(version.to_owned()),
            _ => return Err(InvalidEntry(text.to_owned())),
        };
        Ok(Self::Maven { group: parts[0].to_owned(), artifact: parts[1].to_owned(), version })
    }
}

/// Coordinates become part of a POM and of paths.
fn is_coordinate(text: &str) -> bool {
    text.starts_with(|first: char| first.is_ascii_alphanumeric())
        && text.chars().all(|symbol| symbol.is_ascii_alphanumeric() || "._-+".contains(symbol))
}

impl fmt::Display for ClasspathEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Maven { group, artifact, version: None } => write!(f, "{group}:{artifact}"),
            Self::Maven { group, artifact, version: Some(version) } => {
                write!(f, "{group}:{artifact}:{version}")
            }
            Self::Jar(path) | Self::Source(path) => write!(f, "{}", path.display()),
        }
    }
}

impl TryFrom<String> for ClasspathEntry {
    type Error = InvalidEntry;

    fn try_from(text: String) -> Result<Self, InvalidEntry> {
        text.parse()
    }
}

impl From<ClasspathEntry> for String {
    fn from(entry: ClasspathEntry) -> Self {
        entry.to_string()
    }
}

/// Declare a key with `.collection(&mut jars, classpath::read, |jars| classpath::write(jars))`.
pub(crate) fn read(
    fields: &mut TableReader<'_>,
    key: &'static str,
    about: &str,
) -> Vec<ClasspathEntry> {
    let mut entries = Vec::new();
    for text in fields.texts(key, about) {
        match text.parse::<ClasspathEntry>() {
            Ok(mut entry) => {
                if let ClasspathEntry::Jar(path) | ClasspathEntry::Source(path) = &mut entry {
                    *path = fields.cx.absolute_path(path);
                }
                entries.push(entry);
            }
            Err(error) => {
                let help = "write `lib/name.jar`, `Name.java` or `group:artifact:version`";
                fields.cx.error(OutOfRange, &text.span, error.to_string()).help(help);
            }
        }
    }
    entries
}

pub(crate) fn write(entries: &[ClasspathEntry]) -> Value {
    Value::texts(entries)
}
