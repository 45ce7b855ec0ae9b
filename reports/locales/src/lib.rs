//! Translatable messages, represented as an id with named arguments so that the HTML report can
//! render them in the reader's language.
//!
//! The English text is written inline where the message is created, and is what the terminal
//! prints:
//!
//! ```text
//! message!("leads-partition", "leads {partition} in epoch {epoch}", epoch = state.epoch)
//! ```
//!
//! A test extracts these texts to `en/simulator.ftl`, and fails if any is missing from
//! `ko/simulator.ftl`. Rewording a text keeps its id, and therefore its translation. The catalogues
//! use the [Fluent](https://projectfluent.org) format.

#![warn(missing_docs)]

use std::fmt;

pub use locales_macro::arguments;
use serde::ser::{Serialize, SerializeMap, Serializer};

/// Creates a [`Message`] from its id and its English text.
///
/// As in `format!`, `{name}` refers to a variable in scope or to a `name = value` argument.
/// `{@name}` is a nested message that is also translated; its value must have a `message` method.
#[macro_export]
macro_rules! message {
    ($id:tt, $english:tt $(, $name:ident = $value:expr)* $(,)?) => {{
        $(let $name = &$value;)*
        $crate::Message::new($crate::phrase!($id, $english), &$crate::arguments!($english))
    }};
}

/// Creates a [`Phrase`] from its id and its English text.
#[macro_export]
macro_rules! phrase {
    ($id:tt, $english:tt $(,)?) => {
        $crate::Phrase::new(&[$id, $english])
    };
}

/// Creates a [`Message::Verbatim`] from `format!` arguments.
#[macro_export]
macro_rules! verbatim {
    ($($arguments:tt)+) => {
        $crate::Message::Verbatim(::std::format!($($arguments)+))
    };
}

/// A translatable text without arguments. It is as cheap to copy as a `&'static str`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Phrase(&'static [&'static str; 2]);

impl Phrase {
    /// Use [`phrase!`] instead, so that the text is extracted to the catalogues.
    pub const fn new(id_and_english: &'static [&'static str; 2]) -> Self {
        Self(id_and_english)
    }

    /// The message id, which is the key in the catalogues.
    pub const fn id(self) -> &'static str {
        self.0[0]
    }

    /// The English text.
    pub const fn english(self) -> &'static str {
        self.0[1]
    }

    /// Converts the phrase to a [`Message`].
    pub fn message(self) -> Message {
        Message::Template(self, Vec::new())
    }
}

/// A text that can be rendered in any language. `Display` renders it in English.
///
/// Serializes to JSON as a string, as `{"id": …, "args": {…}}`, or as an array of parts.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Message {
    /// Text that is the same in all languages: a name, a number, a debug event, or Kafka's own
    /// output.
    Verbatim(String),
    /// A catalogue entry and the values of its placeholders.
    Template(Phrase, Vec<(&'static str, Message)>),
    /// A concatenation of messages.
    Sequence(Vec<Message>),
}

/// The value of a placeholder.
pub enum Argument<'a> {
    /// `{name}`
    Plain(&'a dyn fmt::Display),
    /// `{@name}`
    Nested(&'a Message),
}

impl Message {
    /// Use [`message!`] instead. Its hundreds of call sites share this function, which keeps the
    /// binaries small.
    #[inline(never)]
    pub fn new(phrase: Phrase, arguments: &[(&'static str, Argument<'_>)]) -> Self {
        let values = arguments.iter().map(|(name, argument)| match argument {
            Argument::Plain(value) => (*name, Self::verbatim(value)),
            Argument::Nested(message) => (*name, Self::clone(message)),
        });
        Self::Template(phrase, values.collect())
    }

    /// A value that is not translated.
    pub fn verbatim(value: impl fmt::Display) -> Self {
        Self::Verbatim(value.to_string())
    }

    /// Joins `parts` with a separator such as `", "`.
    pub fn join(parts: impl IntoIterator<Item = Self>, separator: &str) -> Self {
        let mut sequence = Vec::new();
        for part in parts {
            if !sequence.is_empty() {
                sequence.push(Self::verbatim(separator));
            }
            sequence.push(part);
        }
        Self::Sequence(sequence)
    }

    /// Clones the message, so that it can be nested in another message as `{@name}`.
    pub fn message(&self) -> Self {
        self.clone()
    }
}

impl Default for Message {
    /// An empty message.
    fn default() -> Self {
        Self::Verbatim(String::new())
    }
}

impl From<Phrase> for Message {
    fn from(phrase: Phrase) -> Self {
        phrase.message()
    }
}

impl fmt::Display for Phrase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.english())
    }
}

impl fmt::Debug for Phrase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self.english(), f)
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Verbatim(text) => f.write_str(text),
            Self::Sequence(parts) => parts.iter().try_for_each(|part| part.fmt(f)),
            Self::Template(phrase, arguments) => {
                let mut rest = phrase.english();
                while let Some((before, after_brace)) = rest.split_once('{') {
                    let (placeholder, after) = after_brace.split_once('}').ok_or(fmt::Error)?;
                    let name = placeholder.trim_start_matches('@');
                    let argument = arguments.iter().find(|(known, _)| *known == name);
                    write!(f, "{before}{}", argument.ok_or(fmt::Error)?.1)?;
                    rest = after;
                }
                f.write_str(rest)
            }
        }
    }
}

impl fmt::Debug for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.to_string(), f)
    }
}

/// Serializes as its English text, for traces.
impl Serialize for Phrase {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.english())
    }
}

impl Serialize for Message {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Verbatim(text) => serializer.serialize_str(text),
            Self::Sequence(parts) => serializer.collect_seq(parts),
            Self::Template(phrase, arguments) => {
                let mut object = serializer.serialize_map(None)?;
                object.serialize_entry("id", phrase.id())?;
                if !arguments.is_empty() {
                    object.serialize_entry("args", &NamedValues(arguments))?;
                }
                object.end()
            }
        }
    }
}

/// A message's arguments, which serialize as a JSON object keyed by name.
struct NamedValues<'a>(&'a [(&'static str, Message)]);

impl Serialize for NamedValues<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|(name, value)| (name, value)))
    }
}
