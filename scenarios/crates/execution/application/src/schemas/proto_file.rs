//! Parses proto2 and proto3 files, follows their imports and resolves type names.

use std::collections::BTreeMap;
use std::path::Path;

use super::{MAX_DEPTH, Result, SchemaError, error, one_of, qualify, read, split_name};

/// A file and its transitive imports. Types are keyed by full name, without a leading dot.
#[derive(Clone, Debug, Default)]
pub struct FileSet {
    /// Every file follows its imports, so the root file is last.
    pub files: Vec<ProtoFile>,
    pub messages: BTreeMap<String, ProtoMessage>,
    pub enums: BTreeMap<String, Vec<(String, i32)>>,
    /// Tolerated unless a field needs them, because many imports only declare options.
    missing_imports: Vec<String>,
}

#[derive(Clone, Debug, Default)]
pub struct ProtoFile {
    pub name: String,
    pub text: String,
    pub package: String,
    pub proto3: bool,
    pub imports: Vec<String>,
    pub types: Declarations,
}

/// The full names of the types directly inside a file or message.
#[derive(Clone, Debug, Default)]
pub struct Declarations {
    pub messages: Vec<String>,
    pub enums: Vec<String>,
}

#[derive(Clone, Debug, Default)]
pub struct ProtoMessage {
    /// The message's position in its file at each nesting level, not counting map entries.
    pub indexes: Vec<usize>,
    pub fields: Vec<Field>,
    pub oneofs: Vec<String>,
    pub types: Declarations,
    pub map_entry: bool,
}

#[derive(Clone, Debug, Default)]
pub struct Field {
    pub name: String,
    pub json_name: String,
    pub number: u32,
    pub type_name: String,
    pub label: Label,
    pub packed: bool,
    pub oneof: Option<usize>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub enum Label {
    Implicit,
    #[default]
    Optional,
    Required,
    Repeated,
}

/// Returns a scalar's `FieldDescriptorProto.Type` number.
pub fn scalar_type(name: &str) -> Option<u64> {
    let names = "double float int64 uint64 int32 fixed64 fixed32 bool string - - bytes uint32 - \
                 sfixed32 sfixed64 sint32 sint64";
    names.split(' ').zip(1..).find(|entry| entry.0 == name && name != "-").map(|entry| entry.1)
}

impl FileSet {
    pub fn load(path: &Path, text: &str) -> Result<FileSet> {
        let mut set = FileSet::default();
        set.add(&path.file_name().unwrap_or_default().to_string_lossy(), path, text, 0)?;
        let mut messages = set.messages.clone();
        for (name, message) in &mut messages {
            message.fields.sort_by_key(|field| field.number);
            if !message.fields.is_sorted_by(|a, b| a.number < b.number) {
                return Err(error(format!("{name}: duplicate field number"), "renumber a field"));
            }
            for field in &mut message.fields {
                field.type_name = set.resolve(name, field)?;
            }
        }
        Ok(FileSet { messages, ..set })
    }

    /// Returns the full name of the root file's message `wanted`, or of its first message.
    pub fn select(&self, wanted: Option<&str>) -> Result<String> {
        let root = self.files.last().expect("`load` adds the root file");
        let mut names = Vec::new();
        let mut level: Vec<_> = root.types.messages.iter().collect();
        let suffix = wanted.map(|name| format!(".{}", name.trim_start_matches('.')));
        let suffix = suffix.unwrap_or_default();
        while !level.is_empty() {
            names.extend(level.clone());
            let mut found = level.iter().filter(|name| format!(".{name}").ends_with(&suffix));
            match found.next() {
                Some(_) if wanted.is_some() && found.next().is_some() => break,
                Some(name) => return Ok(name.to_string()),
                None => {}
            }
            level = level.iter().flat_map(|name| &self.messages[*name].types.messages).collect();
            level.retain(|name| !self.messages[*name].map_entry);
        }
        Err(match wanted {
            Some(name) => one_of(format!("unknown or ambiguous message `{name}`"), names),
            None => error("no message found", "use the file that declares the message"),
        })
    }

    fn add(&mut self, name: &str, path: &Path, text: &str, depth: usize) -> Result<()> {
        if depth > MAX_DEPTH {
            return Err(error("imports are cyclic or too deep", "remove an import").in_file(path));
        }
        let mut file = ProtoFile { name: name.into(), text: text.into(), ..ProtoFile::default() };
        let mut parser = Parser { rest: text, file: &mut file, set: self };
        parser.parse_file().map_err(|error| error.in_file(path))?;
        let absolute = path.canonicalize().unwrap_or_else(|_| path.into());
        for import in &file.imports {
            if self.files.iter().any(|file| file.name == *import) {
                continue;
            }
            let mut paths = absolute.ancestors().skip(1).map(|directory| directory.join(import));
            if let Some(text) = built_in(import) {
                self.add(import, Path::new(import), &text, depth + 1)?;
            } else if let Some(path) = paths.find(|path| path.is_file() && *path != absolute) {
                self.add(import, &path, &read(&path)?, depth + 1)?;
            } else if !self.missing_imports.contains(import) {
                self.missing_imports.push(import.clone());
            }
        }
        file.imports.retain(|import| self.files.iter().any(|file| file.name == *import));
        self.files.push(file);
        Ok(())
    }

    /// Searches for a field's type from the innermost scope outwards.
    fn resolve(&self, message: &str, Field { name, type_name, .. }: &Field) -> Result<String> {
        let mut scope = if type_name.starts_with('.') { "" } else { message };
        loop {
            let full = qualify(scope, type_name.trim_start_matches('.'));
            let declared = self.messages.contains_key(&full) || self.enums.contains_key(&full);
            if declared || scalar_type(&full).is_some() {
                return Ok(full);
            }
            if scope.is_empty() {
                let hint = match self.missing_imports.join(", ").as_str() {
                    "" => "declare or import the type".into(),
                    imports => format!("copy {imports} to the schema's directory or an ancestor"),
                };
                return Err(error(format!("{message}.{name}: unknown type `{type_name}`"), hint));
            }
            scope = split_name(scope).0;
        }
    }
}

fn built_in(import: &str) -> Option<String> {
    let body = match import.strip_prefix("google/protobuf/")?.strip_suffix(".proto")? {
        "timestamp" => "message Timestamp { int64 seconds = 1; int32 nanos = 2; }".into(),
        "duration" => "message Duration { int64 seconds = 1; int32 nanos = 2; }".into(),
        "any" => "message Any { string type_url = 1; bytes value = 2; }".into(),
        "field_mask" => "message FieldMask { repeated string paths = 1; }".into(),
        "struct" => "message Struct { map<string, Value> fields = 1; }
            message Value { oneof kind { NullValue null_value = 1; double number_value = 2;
                string string_value = 3; bool bool_value = 4; Struct struct_value = 5;
                ListValue list_value = 6; } }
            message ListValue { repeated Value values = 1; } enum NullValue { NULL_VALUE = 0; }"
            .into(),
        "empty" => "message Empty {}".into(),
        "wrappers" => "Double Float Int64 UInt64 Int32 UInt32 Bool String Bytes"
            .split(' ')
            .map(|name| format!("message {name}Value {{ {} value = 1; }}", name.to_lowercase()))
            .collect::<String>(),
        _ => return None,
    };
    Some(format!("syntax = 'proto3'; package google.protobuf; {body}"))
}

fn camel_case(name: &str) -> String {
    let mut words = name.split('_');
    let mut result = words.next().unwrap_or_default().to_string();
    for mut letters in words.map(str::chars) {
        result.extend(letters.next().map(|letter| letter.to_ascii_uppercase()));
        result.extend(letters);
    }
    result
}

fn is_word(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_' || c == '.'
}

/// Splits off the first token, skipping comments. String literals keep their quotes.
fn split_token(mut text: &str) -> Option<(&str, &str)> {
    loop {
        text = text.trim_start();
        text = match text.split_at_checked(2) {
            Some(("//", comment)) => comment.split_once('\n')?.1,
            Some(("/*", comment)) => comment.split_once("*/")?.1,
            _ => break,
        };
    }
    let first = text.chars().next()?;
    let mut escaped = false;
    let closes_string = |c| {
        let closes = c == first && !escaped;
        escaped = c == '\\' && !escaped;
        closes
    };
    Some(text.split_at(match first {
        '"' | '\'' => text[1..].find(closes_string).map_or(1, |end| end + 2),
        _ if is_word(first) => text.find(|c| !is_word(c)).unwrap_or(text.len()),
        _ => first.len_utf8(),
    }))
}

struct Parser<'a> {
    rest: &'a str,
    file: &'a mut ProtoFile,
    set: &'a mut FileSet,
}

impl<'a> Parser<'a> {
    fn expected(&self, what: &str) -> SchemaError {
        let line = self.file.text[..self.file.text.len() - self.rest.len()].split('\n').count();
        let hint = "use proto2 or proto3 syntax (editions and groups are not supported)";
        error(format!("line {line}: expected {what}"), hint)
    }

    fn next(&mut self) -> Result<&'a str> {
        let (token, rest) = split_token(self.rest).ok_or_else(|| self.expected("more input"))?;
        self.rest = rest;
        Ok(token)
    }

    fn accept(&mut self, token: &str) -> bool {
        split_token(self.rest).is_some_and(|(next, _)| next == token) && self.next().is_ok()
    }

    fn require(&mut self, token: &str) -> Result<()> {
        if self.accept(token) { Ok(()) } else { Err(self.expected(&format!("`{token}`"))) }
    }

    /// Reads a word or string, and the `delimiter` after it.
    fn word_before(&mut self, delimiter: &str) -> Result<&'a str> {
        let word = self.next()?.trim_matches(['"', '\'']);
        self.require(delimiter).map(|()| word)
    }

    fn integer(&mut self) -> Result<i32> {
        let sign = if self.accept("-") { "-" } else { "" };
        let token = self.next()?.to_lowercase();
        let radix = if token.starts_with('0') { 8 } else { 10 };
        let (digits, radix) = token.strip_prefix("0x").map_or((&*token, radix), |hex| (hex, 16));
        i32::from_str_radix(&format!("{sign}{digits}"), radix)
            .map_err(|_| self.expected("a number"))
    }

    /// Consumes the rest of a statement or block, and returns the tokens outside braces.
    fn skip_statement(&mut self) -> Result<Vec<&'a str>> {
        let mut tokens = Vec::new();
        let mut depth = 0usize;
        loop {
            match (self.next()?, depth) {
                (";", 0) => return Ok(tokens),
                ("}", 0) => return Err(self.expected("`;`")),
                ("}", 1) if !tokens.contains(&"[") => return Ok(tokens),
                ("}", _) => depth -= 1,
                ("{", _) => depth += 1,
                (token, 0) => tokens.push(token),
                _ => {}
            }
        }
    }

    /// Consumes the end of a field or enum value, and returns its option tokens.
    fn options(&mut self) -> Result<Vec<&'a str>> {
        match split_token(self.rest) {
            Some(("[" | ";", _)) => self.skip_statement(),
            _ => Err(self.expected("`;`")),
        }
    }

    fn parse_file(&mut self) -> Result<()> {
        let mut types = Declarations::default();
        while let Ok(token) = self.next() {
            match token {
                ";" => {}
                "syntax" if self.accept("=") => {
                    self.file.proto3 = self.word_before(";")? == "proto3"
                }
                "package" => self.file.package = self.word_before(";")?.into(),
                "import" => {
                    let _ = self.accept("public") || self.accept("weak");
                    let import = self.word_before(";")?;
                    self.file.imports.push(import.into());
                }
                "message" => self.parse_message(&self.file.package.clone(), &[], &mut types)?,
                "enum" => types.enums.push(self.parse_enum(&self.file.package.clone())?),
                "option" | "service" | "extend" => _ = self.skip_statement()?,
                _ => return Err(self.expected(&format!("a declaration, found `{token}`"))),
            }
        }
        self.file.types = types;
        Ok(())
    }

    fn parse_enum(&mut self, scope: &str) -> Result<String> {
        let name = qualify(scope, self.word_before("{")?);
        let mut values = Vec::new();
        while !self.accept("}") {
            if self.accept("option") || self.accept("reserved") {
                self.skip_statement()?;
            } else if !self.accept(";") {
                values.push((self.word_before("=")?.into(), self.integer()?));
                self.options()?;
            }
        }
        self.set.enums.insert(name.clone(), values);
        Ok(name)
    }

    fn parse_message(
        &mut self,
        scope: &str,
        outer: &[usize],
        parent: &mut Declarations,
    ) -> Result<()> {
        let name = qualify(scope, self.word_before("{")?);
        if outer.len() > MAX_DEPTH {
            return Err(self.expected("fewer levels of nesting"));
        }
        if name.is_empty() || self.set.messages.contains_key(&name) {
            return Err(self.expected("a unique message name and no import cycle"));
        }
        let indexes = [outer, &[parent.messages.len()]].concat();
        let mut message = ProtoMessage { indexes, ..ProtoMessage::default() };
        let mut map_entries = Vec::new();
        let mut oneof = None;
        loop {
            match self.next()? {
                ";" => {}
                "}" if oneof.is_some() => oneof = None,
                "}" => break,
                "message" => self.parse_message(&name, &message.indexes, &mut message.types)?,
                "enum" => message.types.enums.push(self.parse_enum(&name)?),
                "option" | "reserved" | "extensions" | "extend" => _ = self.skip_statement()?,
                "oneof" => {
                    oneof = Some(message.oneofs.len());
                    message.oneofs.push(self.word_before("{")?.into());
                }
                "map" if self.accept("<") => {
                    let mut entry = ProtoMessage { map_entry: true, ..ProtoMessage::default() };
                    for (number, name, delimiter) in [(1, "key", ","), (2, "value", ">")] {
                        let type_name = self.word_before(delimiter)?.into();
                        let field = Field { number, type_name, ..Field::default() };
                        entry.fields.push(Field {
                            name: name.into(),
                            json_name: name.into(),
                            ..field
                        });
                    }
                    let field = self.parse_field("map", None)?;
                    let type_name = camel_case(&format!("_{}Entry", field.name));
                    self.set.messages.insert(qualify(&name, &type_name), entry);
                    map_entries.push(qualify(&name, &type_name));
                    message.fields.push(Field { type_name, label: Label::Repeated, ..field });
                }
                token => message.fields.push(self.parse_field(token, oneof)?),
            }
        }
        // Map entries go last, so that message indexes fit both the source and the descriptor.
        message.types.messages.extend(map_entries);
        self.set.messages.insert(name.clone(), message);
        parent.messages.push(name);
        Ok(())
    }

    fn parse_field(&mut self, first_token: &str, oneof: Option<usize>) -> Result<Field> {
        let (label, type_name) = match first_token {
            "optional" => (Label::Optional, self.next()?.into()),
            "required" => (Label::Required, self.next()?.into()),
            "repeated" => (Label::Repeated, self.next()?.into()),
            _ if oneof.is_some() => (Label::Optional, first_token.into()),
            _ => (Label::Implicit, first_token.into()),
        };
        let name = self.word_before("=")?;
        let number @ 1..=536_870_911 = self.integer()? as u32 else {
            return Err(self.expected("a field number from 1 to 536870911"));
        };
        let options = self.options()?;
        let option = |key| {
            let tokens = options.windows(3).find(|tokens| tokens[..2] == [key, "="])?;
            Some(tokens[2].trim_matches(['"', '\'']))
        };
        let packed = option("packed").map_or(self.file.proto3, |value| value == "true");
        let json_name = option("json_name").map_or_else(|| camel_case(name), String::from);
        Ok(Field { name: name.into(), json_name, number, type_name, label, packed, oneof })
    }
}
