//! Reads TOML tables with typed keys. Reports unknown keys with a suggestion, and missing keys.
//! Also generates the JSON schema of the same tables.
//!
//! Each key is read together with its description, and [`describe`] turns the keys that a function
//! reads into a schema. Most keys are declared through [`crate::syntax::keys`].

use std::ops::RangeInclusive;

use machine::{Duration, SortedMap};
use report::diagnostic_code::ScenarioCode::{
    self, ExclusiveKeys, InvalidValue, MissingKey, OutOfRange, UnknownKey, WrongType,
};
use serde_json::{Map, Value as Json, json};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::syntax::file_context::{DiagnosticBuilder, FileContext, Located, NOWHERE, Span};
use crate::syntax::lexer::{Lexer, Parse, parse_text};
use crate::syntax::time;

/// A TOML value with its location.
pub type SpannedValue<'a> = &'a Spanned<DeValue<'a>>;

type Key = &'static str;

/// A parser for expressions in strings.
type Grammar<T> = fn(&mut Lexer<'_>) -> Parse<T>;

/// Reads the keys of a table.
pub struct TableReader<'a> {
    pub cx: &'a FileContext,
    table: &'a DeTable<'a>,
    /// The location of the table.
    pub span: Span,
    /// The name of the table in messages (`a step`, `[cluster]`).
    pub name: String,
    keys: Vec<&'static str>,
    /// Whether unknown keys are allowed.
    is_open: bool,
    /// The schema of the keys read so far, if a schema is being generated.
    schema: Option<Json>,
}

/// Generates the JSON schema of a table from the keys that `read` requests. `source` is the TOML
/// text that `read` is run on.
pub fn describe<T>(source: &str, read: impl FnOnce(&mut TableReader<'_>) -> T) -> Json {
    let cx = FileContext::new("", source);
    let document = cx.parse_toml(source);
    let mut reader = TableReader::new(&cx, document.get_ref(), 0..0, "");
    reader.schema = Some(json!({
        "type": "object",
        "additionalProperties": false,
        "required": [],
        "properties": Map::new(),
    }));
    read(&mut reader);
    reader.schema.expect("the schema was set above")
}

/// Formats a TOML string.
pub fn toml_string(text: &str) -> String {
    // JSON strings are valid TOML, except that TOML also requires DEL to be escaped.
    serde_json::Value::from(text).to_string().replace('\u{7f}', "\\u007F")
}

/// Looks up the keyword `text`, which is the value of `key`. Reports an unknown keyword with the
/// error `code`.
pub fn look_up<T: Clone>(
    text: &Located<String>,
    key: &str,
    code: ScenarioCode,
    words: &[(&str, T)],
    cx: &FileContext,
) -> Option<T> {
    let found = words.iter().find(|(word, _)| *word == text.as_str());
    if found.is_none() {
        let message = format!("invalid value `{}` for `{key}`", text.value);
        cx.error(code, &text.span, message).suggest(text, words.iter().map(|(word, _)| *word));
    }
    found.map(|(_, value)| value.clone())
}

/// Reverse lookup: returns the keyword for `value`.
pub fn keyword_of<T: PartialEq>(words: &[(&'static str, T)], value: &T) -> &'static str {
    words.iter().find(|(_, known)| known == value).expect("every value has a keyword").0
}

/// The schema of a string.
pub fn string() -> Json {
    json!({ "type": "string" })
}

/// The schema of one of these keywords.
pub fn keywords_schema<T>(words: &[(&str, T)]) -> Json {
    json!({ "enum": Vec::from_iter(words.iter().map(|(word, _)| *word)) })
}

/// The schema of a table that has a string as its short form.
pub fn string_or_table<T>(read: impl FnOnce(&mut TableReader<'_>) -> T) -> Json {
    json!({ "anyOf": [string(), describe("", read)] })
}

fn array(items: Json) -> Json {
    json!({ "type": "array", "items": items })
}

impl<'a> TableReader<'a> {
    pub fn new(cx: &'a FileContext, table: &'a DeTable<'a>, span: Span, name: &str) -> Self {
        let name = name.to_string();
        let keys = Vec::new();
        Self { cx, table, span, name, keys, is_open: false, schema: None }
    }

    /// Runs a table's validation on a value that was built or edited in code rather than parsed.
    /// `span` is used as the location of every key. `subject` is the value's kind and name, which
    /// prefix diagnostics without a location; `None` means the `[cluster]` table.
    pub fn check_value(
        cx: &FileContext,
        span: &Span,
        subject: Option<(&str, &str)>,
        check: impl FnOnce(&TableReader<'_>),
    ) {
        let no_keys = DeTable::new();
        let name =
            subject.map_or_else(|| "[cluster]".to_owned(), |(kind, _)| format!("this {kind}"));
        let fields = TableReader::new(cx, &no_keys, span.clone(), &name);
        match subject {
            Some((kind, name)) => cx.about(|| format!("{kind} `{name}`"), || check(&fields)),
            None => check(&fields),
        }
    }

    /// Reads a table and reports all keys that `read` does not request.
    pub fn read<T>(
        value: SpannedValue<'a>,
        name: &str,
        cx: &'a FileContext,
        read: impl FnOnce(&mut Self) -> Option<T>,
    ) -> Option<T> {
        let DeValue::Table(table) = value.get_ref() else {
            report_wrong_type(cx, value, name, "a table `{ … }`");
            return None;
        };
        Self::new(cx, table, value.span(), name).read_all(read)
    }

    /// Reads a whole file and reports all keys that `read` does not request.
    pub fn read_document<T>(
        cx: &'a FileContext,
        document: &'a Spanned<DeTable<'a>>,
        name: &str,
        read: impl FnOnce(&mut Self) -> Option<T>,
    ) -> Option<T> {
        Self::new(cx, document.get_ref(), 0..0, name).read_all(read)
    }

    /// Reports all keys that `read` does not request.
    pub fn read_all<T>(mut self, read: impl FnOnce(&mut Self) -> Option<T>) -> Option<T> {
        let result = read(&mut self);
        self.report_unknown_keys();
        result
    }

    pub fn entries(&self) -> &'a DeTable<'a> {
        self.table
    }

    /// The value at `key`. `schema` returns the schema of valid values.
    pub fn value(
        &mut self,
        key: Key,
        description: &str,
        schema: impl FnOnce() -> Json,
    ) -> Option<SpannedValue<'a>> {
        self.keys.push(key);
        if let Some(table) = &mut self.schema {
            let mut schema = schema();
            schema["description"] = description.into();
            table["properties"][key] = schema;
        }
        self.table.get(key)
    }

    /// The location of the key, or of the whole table if the key is missing.
    pub fn key_span(&self, key: &str) -> Span {
        self.table.get_key_value(key).map_or_else(|| self.span.clone(), |(key, _)| key.span())
    }

    /// The location of the key's value, or of the whole table if the key is missing.
    pub fn value_span(&self, key: &str) -> Span {
        self.table.get(key).map_or_else(|| self.span.clone(), |value| value.span())
    }

    /// Whether the table contains `key`. Does not count as reading it.
    pub fn has(&self, key: &str) -> bool {
        self.table.contains_key(key)
    }

    /// Reports an error if `key` is missing. `help` describes what to write.
    pub fn require(&mut self, key: Key, help: &str) {
        if let Some(schema) = &mut self.schema {
            schema["required"].as_array_mut().expect("`required` is an array").push(key.into());
        }
        if !self.has(key) {
            let report = self.report_missing(key);
            if !help.is_empty() {
                report.help(help);
            }
        }
    }

    /// Reports that `key` is missing.
    pub fn report_missing(&self, key: &str) -> DiagnosticBuilder<'a> {
        let message = format!("missing key `{key}` in {}", self.name);
        self.cx.error(MissingKey, &self.span, message).label(format!("`{key}` is required"))
    }

    /// Reports an error if both of two mutually exclusive keys are present.
    pub fn not_both(&self, key: &str, other: &str) {
        self.not_both_set((key, self.has(key)), (other, self.has(other)));
    }

    /// Like [`Self::not_both`], but the caller says whether each key is set.
    pub fn not_both_set(&self, (key, has_key): (&str, bool), (other, has_other): (&str, bool)) {
        if has_key && has_other {
            let message = format!("`{key}` and `{other}` cannot both be set in {}", self.name);
            let report = self.cx.error(ExclusiveKeys, &self.key_span(other), message);
            report.also(&self.key_span(key), "conflicts with this key").help("remove one of them");
        }
    }

    /// Reports `key` as unknown if `is_set`. Used for values that were built in code.
    pub fn reject_key(&self, key: &str, is_set: bool) {
        if is_set {
            self.cx.error(
                UnknownKey,
                &self.key_span(key),
                format!("unknown key `{key}` in {}", self.name),
            );
        }
    }

    /// Marks in the schema that one of these keys is required. The caller must report an error if
    /// none is present.
    pub fn needs_one_of(&mut self, keys: &[&str]) {
        if let Some(schema) = &mut self.schema {
            schema["anyOf"] = keys.iter().map(|key| json!({ "required": [key] })).collect();
        }
    }

    pub fn text(&mut self, key: Key, description: &str) -> Option<Located<String>> {
        let value = self.value(key, description, string)?;
        text(value, &format!("`{key}`"), self.cx)
    }

    /// Accepts `key` without reading its value.
    pub fn ignore(&mut self, key: Key) {
        self.keys.push(key);
    }

    /// Accepts all other keys, because an earlier error makes it impossible to check them.
    pub fn ignore_others(&mut self) {
        self.is_open = true;
    }

    /// The string at `key`, which is required.
    pub fn required_text(&mut self, key: Key, description: &str) -> Option<Located<String>> {
        self.require(key, &format!("add `{key} = \"…\"`. {description}"));
        self.text(key, description)
    }

    /// Parses an expression in a string. `code` is the error code to report if tokens are left
    /// over.
    pub fn phrase<T>(
        &mut self,
        key: Key,
        description: &str,
        code: ScenarioCode,
        read: Grammar<T>,
    ) -> Option<Located<T>> {
        let text = self.text(key, description)?;
        let value = parse_text(&text, self.cx, code, read)?;
        Some(Located { value, span: text.span })
    }

    /// Parses a time expression.
    pub fn time<T>(&mut self, key: Key, description: &str, read: Grammar<T>) -> Option<Located<T>> {
        self.phrase(key, description, time::CODE, read)
    }

    /// Parses a duration such as `1500ms`.
    pub fn duration(&mut self, key: Key, description: &str) -> Option<Located<Duration>> {
        let pattern = r"^\s*[0-9]+(\.[0-9]{1,6})?(us|µs|ms|s|m|min|h)\s*$";
        let value =
            self.value(key, description, || json!({ "type": "string", "pattern": pattern }))?;
        let text = text(value, &format!("`{key}`"), self.cx)?;
        let value = parse_text(&text, self.cx, time::CODE, time::duration)?;
        Some(Located { value, span: text.span })
    }

    /// Reads one of the keywords in `words`.
    pub fn word<T: Clone>(
        &mut self,
        key: Key,
        description: &str,
        words: &[(&str, T)],
    ) -> Option<T> {
        self.one_of(key, description, InvalidValue, words)
    }

    /// Reads one of the keywords in `words`. Reports any other value with the error `code`.
    pub fn one_of<T: Clone>(
        &mut self,
        key: Key,
        description: &str,
        code: ScenarioCode,
        words: &[(&str, T)],
    ) -> Option<T> {
        let value = self.value(key, description, || keywords_schema(words))?;
        let text = text(value, &format!("`{key}`"), self.cx)?;
        look_up(&text, key, code, words, self.cx)
    }

    /// Reads an integer in this range.
    pub fn number<T: TryFrom<u64>>(
        &mut self,
        key: Key,
        description: &str,
        range: RangeInclusive<u64>,
    ) -> Option<T> {
        let min = *range.start();
        let max = *range.end();
        let value = self.value(key, description, || match max {
            u64::MAX => json!({ "type": "integer", "minimum": min }),
            max => json!({ "type": "integer", "minimum": min, "maximum": max }),
        })?;
        let found = number(value, &format!("`{key}`"), self.cx)?;
        if !range.contains(&found) {
            self.report_out_of_range(key, &range).help(description);
            return None;
        }
        narrow(found, value, &format!("`{key}`"), self.cx)
    }

    /// Reports a number that [`Self::number`] would reject.
    pub fn check_range<T: TryInto<u64>>(
        &self,
        key: &str,
        number: Option<T>,
        range: RangeInclusive<u64>,
    ) {
        if number.is_some_and(|number| !number.try_into().is_ok_and(|n| range.contains(&n))) {
            self.report_out_of_range(key, &range);
        }
    }

    /// Reports a duration of less than a millisecond.
    pub fn check_interval(&self, key: &str, interval: Duration) {
        if interval.as_millis() == 0 {
            self.cx.error(
                OutOfRange,
                &self.text_span(key),
                format!("`{key}` must be at least 1ms"),
            );
        }
    }

    fn report_out_of_range(&self, key: &str, range: &RangeInclusive<u64>) -> DiagnosticBuilder<'a> {
        let most = match range.end() {
            &u64::MAX => String::new(),
            max => format!(" and at most {max}"),
        };
        let message = format!("`{key}` must be at least {}{most}", range.start());
        self.cx.error(OutOfRange, &self.value_span(key), message)
    }

    /// The location of the string at `key`, without its quotes. Falls back to [`Self::value_span`]
    /// if the value is not a string.
    pub fn text_span(&self, key: &str) -> Span {
        let string = self.table.get(key).filter(|value| value.get_ref().is_str());
        let text = string.and_then(|value| text(value, key, self.cx));
        text.map_or_else(|| self.value_span(key), |text| text.span)
    }

    /// Attaches the location of `key` to `value`.
    pub fn locate<T>(&self, key: &str, value: T) -> Located<T> {
        Located { value, span: self.text_span(key) }
    }

    /// Reads a boolean; `false` if the key is missing.
    pub fn flag(&mut self, key: Key, description: &str) -> bool {
        let value = self.value(key, description, || json!({ "type": "boolean" }));
        value.is_some_and(|value| match value.get_ref() {
            DeValue::Boolean(flag) => *flag,
            _ => {
                report_wrong_type(self.cx, value, &format!("`{key}`"), "true or false");
                false
            }
        })
    }

    /// Reads a table that maps each host or zone to node names or patterns.
    pub fn node_lists(
        &mut self,
        key: Key,
        what: &str,
        description: &str,
    ) -> Vec<(Located<String>, Vec<Located<String>>)> {
        let cx = self.cx;
        let nodes = json!({ "type": "array", "items": { "type": "string" } });
        let lists = self.value(
            key,
            description,
            || json!({ "type": "object", "additionalProperties": nodes }),
        );
        let lists = lists.map(|value| entries(value, &format!("[{key}]"), cx)).unwrap_or_default();
        let mut groups = Vec::new();
        for (name, value) in lists {
            let nodes = list(value, &format!("{what} `{}`", name.value), cx)
                .into_iter()
                .filter_map(|node| text(node, &format!("each node of a {what}"), cx));
            groups.push((Located { value: name.to_string(), span: name.span }, nodes.collect()));
        }
        groups
    }

    /// Reads an array of strings.
    pub fn texts(&mut self, key: Key, description: &str) -> Vec<Located<String>> {
        let cx = self.cx;
        let what = format!("each entry of `{key}`");
        let entries = self.list(key, description, string, |value| text(value, &what, cx));
        entries.into_iter().flatten().collect()
    }

    /// Like [`Self::texts`], without the positions.
    pub fn plain_texts(&mut self, key: Key, description: &str) -> Vec<String> {
        self.texts(key, description).into_iter().map(|text| text.value).collect()
    }

    /// Reads the elements of an array; empty if the key is missing. Elements that `read` cannot
    /// parse become `None`.
    pub fn list<T>(
        &mut self,
        key: Key,
        description: &str,
        items: impl FnOnce() -> Json,
        read: impl Fn(SpannedValue<'a>) -> Option<T>,
    ) -> Vec<Option<T>> {
        let value = self.value(key, description, || array(items()));
        let values = value.map(|value| list(value, &format!("`{key}`"), self.cx));
        values.unwrap_or_default().into_iter().map(read).collect()
    }

    /// Reads an array of tables with the same keys.
    pub fn tables<T>(
        &mut self,
        key: Key,
        description: &str,
        read: impl Fn(&mut TableReader<'_>) -> Option<T>,
    ) -> Vec<Option<T>> {
        let cx = self.cx;
        let name = format!("this entry of `{key}`");
        self.list(
            key,
            description,
            || describe("", &read),
            |value| TableReader::read(value, &name, cx, &read),
        )
    }

    /// Reads one table, or an array of tables with the same keys.
    pub fn table_or_tables<T>(
        &mut self,
        key: Key,
        description: &str,
        read: fn(&mut TableReader<'_>) -> Option<T>,
    ) -> Vec<T> {
        let schema = || json!({ "anyOf": [describe("", read), array(describe("", read))] });
        let Some(value) = self.value(key, description, schema) else { return Vec::new() };
        let values = match value.get_ref() {
            DeValue::Array(elements) => elements.iter().collect(),
            _ => vec![value],
        };
        let name = format!("`{key}`");
        values
            .into_iter()
            .flat_map(|value| TableReader::read(value, &name, self.cx, read))
            .collect()
    }

    /// Reads the table at `key`.
    pub fn table<T>(
        &mut self,
        key: Key,
        description: &str,
        read: impl Fn(&mut TableReader<'_>) -> Option<T>,
    ) -> Option<T> {
        let value = self.value(key, description, || describe("", &read))?;
        TableReader::read(value, &format!("`{key}`"), self.cx, read)
    }

    fn report_unknown_keys(self) {
        if self.is_open {
            return;
        }
        for key in self.table.keys() {
            if self.keys.iter().any(|read| key.get_ref() == *read) {
                continue;
            }
            let message = format!("unknown key `{}` in {}", key.get_ref(), self.name);
            let report = self.cx.error(UnknownKey, &key.span(), message).label("unknown key");
            report.suggest(key.get_ref(), self.keys.iter().copied());
        }
    }
}

/// Returns a string with the location of its content. Reports any other type.
pub fn text(value: SpannedValue<'_>, what: &str, cx: &FileContext) -> Option<Located<String>> {
    let Some(text) = value.get_ref().as_str() else {
        report_wrong_type(cx, value, what, "a quoted string");
        return None;
    };
    let outer = value.span();
    if outer == NOWHERE {
        return Some(text.to_string().into());
    }
    let inner = outer.start + 1..(outer.start + 1).max(outer.end.saturating_sub(1));
    let is_verbatim = cx.source().get(inner.clone()) == Some(text);
    Some(Located { value: text.to_string(), span: if is_verbatim { inner } else { outer } })
}

/// Returns a non-negative integer. Reports any other type.
pub fn number(value: SpannedValue<'_>, what: &str, cx: &FileContext) -> Option<u64> {
    let found = integer(value).and_then(|number| u64::try_from(number).ok());
    if found.is_none() {
        report_wrong_type(cx, value, what, "a non-negative integer");
    }
    found
}

/// Like [`number`], for an id or index that is an `int32` in the Kafka protocol.
pub fn int32(value: SpannedValue<'_>, what: &str, cx: &FileContext) -> Option<i32> {
    narrow(number(value, what, cx)?, value, what, cx)
}

/// Converts a number to `T`, and reports an error if it does not fit.
fn narrow<T: TryFrom<u64>>(
    number: u64,
    at: SpannedValue<'_>,
    what: &str,
    cx: &FileContext,
) -> Option<T> {
    let narrowed = T::try_from(number).ok();
    if narrowed.is_none() {
        let help = format!("use a value that fits in {} bits", 8 * size_of::<T>());
        cx.error(OutOfRange, &at.span(), format!("{what} is too large")).help(help);
    }
    narrowed
}

/// Returns the integer, if the value is one.
pub fn integer(value: SpannedValue<'_>) -> Option<i128> {
    let DeValue::Integer(digits) = value.get_ref() else { return None };
    i128::from_str_radix(digits.as_str(), digits.radix()).ok()
}

/// Returns the elements of an array. Reports any other type.
pub fn list<'a>(value: SpannedValue<'a>, what: &str, cx: &FileContext) -> Vec<SpannedValue<'a>> {
    match value.get_ref() {
        DeValue::Array(elements) => elements.iter().collect(),
        _ => {
            report_wrong_type(cx, value, what, "an array `[ … ]`");
            Vec::new()
        }
    }
}

/// Returns the entries of a table whose keys are names. Reports any other type.
pub fn entries<'a>(
    value: SpannedValue<'a>,
    what: &str,
    cx: &FileContext,
) -> Vec<(Located<&'a str>, SpannedValue<'a>)> {
    let DeValue::Table(table) = value.get_ref() else {
        report_wrong_type(cx, value, what, "a table `{ … }`");
        return Vec::new();
    };
    let mut entries = Vec::new();
    for (key, value) in table {
        entries.push((Located { value: key.get_ref().as_ref(), span: key.span() }, value));
    }
    entries
}

pub fn read_expected_output(
    fields: &mut TableReader<'_>,
    key: &'static str,
    about: &str,
) -> Vec<String> {
    let value = fields.value(
        key,
        about,
        || json!({ "type": ["string", "array"], "items": { "type": "string" } }),
    );
    let Some(value) = value else { return Vec::new() };
    let values = match value.get_ref() {
        DeValue::Array(_) => list(value, "`expect-output`", fields.cx),
        _ => vec![value],
    };
    let texts = values.into_iter().filter_map(|value| text(value, "`expect-output`", fields.cx));
    texts.map(|text| text.value).collect()
}

fn report_wrong_type(cx: &FileContext, value: SpannedValue<'_>, what: &str, wanted: &str) {
    let found = match value.get_ref() {
        DeValue::String(_) => "a string",
        DeValue::Integer(digits) if digits.as_str().starts_with('-') => "a negative number",
        DeValue::Integer(_) => "a number",
        DeValue::Float(_) => "a number with a decimal point",
        DeValue::Boolean(_) => "a boolean",
        DeValue::Datetime(_) => "a date",
        DeValue::Array(_) => "an array",
        DeValue::Table(_) => "a table",
    };
    let message = format!("{what} must be {wanted}");
    cx.error(WrongType, &value.span(), message).label(format!("this is {found}"));
}

/// Reads a table of settings. TOML parses `min.insync.replicas` as nested tables, so the keys are
/// joined again. `check` reports unknown names and invalid values. `no` and `yes` are the words for
/// `false` and `true`.
pub fn settings(
    value: SpannedValue<'_>,
    name: &str,
    cx: &FileContext,
    [no, yes]: [&str; 2],
    check: &dyn Fn(&Located<String>, SpannedValue<'_>),
) -> SortedMap<String, Located<String>> {
    let mut settings = SortedMap::new();
    let mut open = vec![(String::new(), value)];
    while let Some((prefix, value)) = open.pop() {
        for (key, value) in entries(value, name, cx) {
            let name = Located { value: format!("{prefix}{}", key.value), span: key.span };
            let text = match value.get_ref() {
                DeValue::Table(_) => {
                    open.push((format!("{}.", name.value), value));
                    continue;
                }
                DeValue::Boolean(true) => Some(yes.to_owned()),
                DeValue::Boolean(false) => Some(no.to_owned()),
                DeValue::Integer(_) => integer(value).map(|number| number.to_string()),
                DeValue::Float(number) => Some(number.as_str().to_owned()),
                _ => text(value, &format!("`{}`", name.value), cx).map(|text| text.value),
            };
            check(&name, value);
            if let Some(text) = text {
                if text.contains(char::is_control) {
                    let message = format!("`{}` contains a line break or control character", *name);
                    cx.error(OutOfRange, &value.span(), message)
                        .help("write the value on one line");
                }
                settings.insert(name.value, Located { value: text, span: name.span });
            }
        }
    }
    settings
}
