//! A write-only TOML tree that is printed in the formatter's layout.

use std::fmt::{self, Write};

use machine::Duration;

use crate::syntax::table_reader::toml_string;

/// Longer lists are split into one item per line.
const LIST_WIDTH_MAX: usize = 90;

pub enum Value {
    Text(String),
    Integer(i128),
    Flag(bool),
    List(Vec<Value>),
    Table(Table),
}

/// A table whose keys keep their order.
#[derive(Default)]
pub struct Table(Vec<(String, Value)>);

impl Value {
    pub fn text(value: impl ToString) -> Self {
        Self::Text(value.to_string())
    }

    pub fn list<V: Into<Self>>(items: impl IntoIterator<Item = V>) -> Self {
        Self::List(items.into_iter().map(Into::into).collect())
    }

    pub fn texts<T: ToString>(items: impl IntoIterator<Item = T>) -> Self {
        Self::list(items.into_iter().map(Self::text))
    }

    /// The value of a Kafka or ZooKeeper setting, unquoted if it parses back to the same value.
    pub fn setting(text: &str, has_flags: bool) -> Self {
        match (text.parse::<u32>(), text.parse::<bool>()) {
            (Ok(number), _) if number.to_string() == text => number.into(),
            (_, Ok(flag)) if has_flags => Self::Flag(flag),
            _ => Self::text(text),
        }
    }

    fn is_empty(&self) -> bool {
        matches!(self, Self::List(items) if items.is_empty())
            || matches!(self, Self::Table(table) if table.is_empty())
    }
}

impl Table {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn has(&self, key: &str) -> bool {
        self.0.iter().any(|(name, _)| name == key)
    }

    pub fn set(&mut self, key: &str, value: impl Into<Value>) {
        self.0.push((key.to_owned(), value.into()));
    }

    pub fn optional(&mut self, key: &str, value: Option<impl Into<Value>>) {
        if let Some(value) = value {
            self.set(key, value);
        }
    }

    pub fn unless_default<V: PartialEq + Into<Value>>(&mut self, key: &str, value: V, default: V) {
        if value != default {
            self.set(key, value);
        }
    }

    pub fn unless_empty(&mut self, key: &str, value: impl Into<Value>) {
        let value = value.into();
        if !value.is_empty() {
            self.set(key, value);
        }
    }

    pub fn flag(&mut self, key: &str, is_set: bool) {
        if is_set {
            self.set(key, true);
        }
    }

    /// Writes one `key = value` per line, with consecutive lines aligned. Lists of tables and long
    /// lists have one item per line.
    pub fn write_lines(&self, text: &mut String) -> fmt::Result {
        let mut aligned: Vec<(String, String)> = Vec::new();
        for (key, value) in &self.0 {
            let line = value.to_string();
            match value {
                Value::List(items)
                    if line.len() > LIST_WIDTH_MAX
                        || items.iter().any(|item| matches!(item, Value::Table(_))) =>
                {
                    write_aligned(&std::mem::take(&mut aligned), text)?;
                    writeln!(text, "{} = [", toml_key(key))?;
                    items.iter().try_for_each(|item| writeln!(text, "  {item},"))?;
                    writeln!(text, "]")?;
                }
                _ => aligned.push((toml_key(key), line)),
            }
        }
        write_aligned(&aligned, text)
    }
}

fn write_aligned(lines: &[(String, String)], text: &mut String) -> fmt::Result {
    let width = lines.iter().map(|(key, _)| key.chars().count()).max().unwrap_or(0);
    lines.iter().try_for_each(|(key, value)| writeln!(text, "{key:width$} = {value}"))
}

/// Formats a TOML key, with quotes if necessary.
fn toml_key(key: &str) -> String {
    let is_bare = !key.is_empty()
        && key.chars().all(|letter| letter.is_ascii_alphanumeric() || matches!(letter, '-' | '_'));
    if is_bare { key.to_owned() } else { toml_string(key) }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(text) => f.write_str(&toml_string(text)),
            Self::Integer(number) => number.fmt(f),
            Self::Flag(flag) => flag.fmt(f),
            Self::List(list) => {
                let items: Vec<_> = list.iter().map(ToString::to_string).collect();
                write!(f, "[{}]", items.join(", "))
            }
            Self::Table(table) if table.is_empty() => f.write_str("{}"),
            Self::Table(Table(entries)) => {
                let entries: Vec<_> = entries
                    .iter()
                    .map(|(key, value)| format!("{} = {value}", toml_key(key)))
                    .collect();
                write!(f, "{{ {} }}", entries.join(", "))
            }
        }
    }
}

impl<K: Into<String>, V: Into<Value>> FromIterator<(K, V)> for Table {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        Self(entries.into_iter().map(|(key, value)| (key.into(), value.into())).collect())
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Self::text(text)
    }
}

impl From<&String> for Value {
    fn from(text: &String) -> Self {
        Self::text(text)
    }
}

impl From<Duration> for Value {
    fn from(span: Duration) -> Self {
        Self::text(span)
    }
}

impl From<bool> for Value {
    fn from(flag: bool) -> Self {
        Self::Flag(flag)
    }
}

impl From<Table> for Value {
    fn from(table: Table) -> Self {
        Self::Table(table)
    }
}

macro_rules! integers {
    ($($integer:ty),*) => {$(
        impl From<$integer> for Value {
            fn from(number: $integer) -> Self {
                Self::Integer(number as i128)
            }
        }
    )*};
}

integers!(u8, u32, u64, usize, i16, i32, i64);
