//! TOML values and tables of a scenario file. Their meaning is not interpreted here.

pub use crate::toml_string;
use std::fmt;
use std::time::Duration;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// A value of the scenario language.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Value {
    /// A string, a number or a boolean, as TOML writes it.
    Scalar(String),
    /// A list of values.
    List(Vec<Value>),
    /// A table.
    Table(Table),
}

/// A table whose keys keep the order in which they were first set.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Table(pub Vec<(String, Value)>);

impl Value {
    /// The elements of a list; none for other values.
    pub fn into_list(self) -> Vec<Self> {
        match self {
            Self::List(list) => list,
            _ => Vec::new(),
        }
    }

    fn from_parsed(value: &toml::Value) -> Self {
        match value {
            toml::Value::String(text) => text.as_str().into(),
            toml::Value::Integer(number) => (*number).into(),
            toml::Value::Float(number) => Self::Scalar(format!("{number:?}")),
            toml::Value::Boolean(truth) => (*truth).into(),
            toml::Value::Datetime(time) => Self::Scalar(time.to_string()),
            toml::Value::Array(items) => Self::List(items.iter().map(Self::from_parsed).collect()),
            toml::Value::Table(entries) => {
                let mut table = Table::default();
                table.merge(entries);
                table.into()
            }
        }
    }

    /// Reads a value of a TOML document. Scalars stay as they are written in `source`.
    fn from_toml(value: &Spanned<DeValue<'_>>, source: &str) -> Self {
        match value.get_ref() {
            DeValue::Array(items) => {
                Self::List(items.iter().map(|item| Self::from_toml(item, source)).collect())
            }
            DeValue::Table(table) => Self::Table(Table::from_toml(table, source)),
            _ => Self::Scalar(source[value.span()].to_owned()),
        }
    }
}

impl Table {
    /// Reads a table of a TOML document, with its keys in the order of the file.
    pub fn from_toml(table: &DeTable<'_>, source: &str) -> Self {
        let mut entries: Vec<_> = table.iter().collect();
        entries.sort_by_key(|(key, _)| key.span().start);
        let entry = |(key, value): (&Spanned<_>, &Spanned<DeValue<'_>>)| {
            let key: &std::borrow::Cow<'_, str> = key.get_ref();
            (key.to_string(), Value::from_toml(value, source))
        };
        Self(entries.into_iter().map(entry).collect())
    }

    /// Sets the keys of `other`. Tables are merged, and all other values are replaced.
    pub fn merge(&mut self, other: &toml::Table) {
        for (key, value) in other {
            match value {
                toml::Value::Table(inner) => self.table(key).merge(inner),
                value => self.set(key, Value::from_parsed(value)),
            }
        }
    }

    fn get(&self, key: &str) -> Option<&Value> {
        self.0.iter().find(|(other, _)| other == key).map(|(_, value)| value)
    }

    pub fn contains(&self, key: &str) -> bool {
        self.get(key).is_some()
    }

    /// The string at a key.
    pub fn text(&self, key: &str) -> Option<&str> {
        let Some(Value::Scalar(written)) = self.get(key) else { return None };
        written.strip_prefix('"')?.strip_suffix('"')
    }

    /// The number at a key.
    pub fn number(&self, key: &str) -> Option<u64> {
        let Some(Value::Scalar(written)) = self.get(key) else { return None };
        written.parse().ok()
    }

    /// The length of the list at a key; 0 without one.
    pub fn list_len(&self, key: &str) -> usize {
        let Some(Value::List(list)) = self.get(key) else { return 0 };
        list.len()
    }

    /// Removes an element of the list at a key, and an empty list.
    pub fn remove_item(&mut self, key: &str, index: usize) {
        if let Value::List(list) = self.entry(key) {
            list.remove(index);
        }
        if self.list_len(key) == 0 {
            self.remove(key);
        }
    }

    /// The table that is an element of the list at a key.
    pub fn item_mut(&mut self, key: &str, index: usize) -> Option<&mut Self> {
        match self.entry(key) {
            Value::List(list) => match list.get_mut(index)? {
                Value::Table(table) => Some(table),
                _ => None,
            },
            _ => None,
        }
    }

    /// The keys of all tables inside this one, each with the key of its table.
    pub fn nested_keys(&self) -> Vec<(String, String)> {
        let inner = |(name, value): &(String, Value)| match value {
            Value::Table(Self(entries)) => {
                entries.iter().map(|(key, _)| (name.clone(), key.clone())).collect()
            }
            _ => Vec::new(),
        };
        self.0.iter().flat_map(inner).collect()
    }

    /// Removes a key, and returns its value.
    pub fn remove(&mut self, key: &str) -> Option<Value> {
        let at = self.0.iter().position(|(other, _)| other == key)?;
        Some(self.0.remove(at).1)
    }

    /// Keeps the values whose dotted keys, after `prefix`, are wanted.
    pub fn retain(&mut self, prefix: &str, is_wanted: &dyn Fn(&str) -> bool) {
        self.0.retain_mut(|(key, value)| match value {
            Value::Table(inner) => {
                inner.retain(&format!("{prefix}{key}."), is_wanted);
                !inner.0.is_empty()
            }
            _ => is_wanted(&format!("{prefix}{key}")),
        });
    }

    /// Sets a key and replaces its previous value.
    pub fn set(&mut self, key: &str, value: impl Into<Value>) {
        *self.entry(key) = value.into();
    }

    /// Adds a key before all others.
    pub fn set_first(&mut self, key: &str, value: impl Into<Value>) {
        self.0.insert(0, (key.to_owned(), value.into()));
    }

    /// Appends to the list at a key.
    pub fn push(&mut self, key: &str, value: impl Into<Value>) {
        match self.entry(key) {
            Value::List(list) => list.push(value.into()),
            other => *other = Value::List(vec![value.into()]),
        }
    }

    /// The table at a key, which is created if necessary.
    pub fn table(&mut self, key: &str) -> &mut Self {
        let value = self.entry(key);
        if !matches!(value, Value::Table(_)) {
            *value = Value::Table(Self::default());
        }
        let Value::Table(table) = value else { unreachable!("it was just made a table") };
        table
    }

    fn entry(&mut self, key: &str) -> &mut Value {
        let known = self.0.iter().position(|(other, _)| other == key);
        let place = known.unwrap_or_else(|| {
            self.0.push((key.to_owned(), Value::List(Vec::new())));
            self.0.len() - 1
        });
        &mut self.0[place].1
    }

    /// Writes one `key = value` per line. Lists of tables and long lists have one item per line.
    pub fn lines(&self) -> String {
        let line = |(key, value): &(String, Value)| match value {
            Value::List(list)
                if list.iter().any(|one| matches!(one, Value::Table(_)))
                    || value.to_string().len() > LIST_WIDTH_MAX =>
            {
                let items: String = list.iter().map(|item| format!("  {item},\n")).collect();
                format!("{} = [\n{items}]\n", toml_key(key))
            }
            value => format!("{} = {value}\n", toml_key(key)),
        };
        self.0.iter().map(line).collect()
    }
}

/// Longer lists are split into one item per line.
const LIST_WIDTH_MAX: usize = 90;

/// Formats a TOML key, with quotes if necessary.
fn toml_key(key: &str) -> String {
    let is_bare = |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, '-' | '_');
    let needs_quotes = key.is_empty() || !key.chars().all(is_bare);
    if needs_quotes { toml_string(key) } else { key.to_owned() }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Scalar(written) => f.write_str(written),
            Self::List(list) => {
                let items: Vec<_> = list.iter().map(ToString::to_string).collect();
                write!(f, "[{}]", items.join(", "))
            }
            Self::Table(Table(entries)) if entries.is_empty() => f.write_str("{}"),
            Self::Table(Table(entries)) => {
                let entry = |(key, value): &(String, Self)| format!("{} = {value}", toml_key(key));
                let entries: Vec<_> = entries.iter().map(entry).collect();
                write!(f, "{{ {} }}", entries.join(", "))
            }
        }
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Self::Scalar(toml_string(text))
    }
}

impl From<String> for Value {
    fn from(text: String) -> Self {
        text.as_str().into()
    }
}

/// Rounded down to microseconds.
impl From<Duration> for Value {
    fn from(span: Duration) -> Self {
        format!("{}us", span.as_micros()).into()
    }
}

impl From<Table> for Value {
    fn from(table: Table) -> Self {
        Self::Table(table)
    }
}

impl<V: Into<Value>> From<Vec<V>> for Value {
    fn from(list: Vec<V>) -> Self {
        Self::List(list.into_iter().map(Into::into).collect())
    }
}

impl<V: Into<Value>, const N: usize> From<[V; N]> for Value {
    fn from(list: [V; N]) -> Self {
        Vec::from(list).into()
    }
}

macro_rules! scalars {
    ($($scalar:ty),*) => {$(
        impl From<$scalar> for Value {
            fn from(scalar: $scalar) -> Self {
                Self::Scalar(scalar.to_string())
            }
        }
    )*};
}

scalars!(bool, u8, u16, u32, u64, i16, i32, i64);

/// Generates builder methods: each sets the key of the same name.
macro_rules! keys {
    ($part:ident { $($(#[$about:meta])* $method:ident = $key:literal,)* }) => {
        impl $part {
            $($(#[$about])*
            #[must_use]
            pub fn $method(self, value: impl Into<$crate::build::Value>) -> Self {
                self.with($key, value)
            })*

            /// Sets a key by its name in the scenario language.
            #[must_use]
            pub fn with(mut self, key: &str, value: impl Into<$crate::build::Value>) -> Self {
                self.table.set(key, value);
                self
            }
        }
    };
}

pub(super) use keys;
