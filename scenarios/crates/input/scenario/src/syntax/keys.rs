//! Declares a key of the scenario language once, with its name, description, field and values.
//!
//! A table has one function that lists its keys:
//!
//! ```text
//! fn keys(section: &mut ChaosSection, keys: &mut Keys<'_, '_>) {
//!     keys.key("at-once", "The maximum number of …").number(&mut section.at_once, 1..=99);
//!     keys.key("lasts", "The longest fault").duration(&mut section.lasts);
//! }
//! ```
//!
//! [`Keys::read`], [`Keys::write`] and [`Keys::check`] each make one pass over that list. The JSON
//! schema and the reference follow from the reading pass. Rules that relate several keys are
//! ordinary code next to the list.

use std::ops::RangeInclusive;

use machine::Duration;

use crate::syntax::file_context::Located;
use crate::syntax::table_reader::{TableReader, keyword_of};
use crate::syntax::table_writer::{Table, Value};
use crate::syntax::time::{self, DurationRange};

/// A function that lists the keys of a `T`, in the order in which they are saved.
pub type KeyList<T> = fn(&mut T, &mut Keys<'_, '_>);

/// One pass over the keys of a table.
pub enum Keys<'pass, 'file> {
    Read(&'pass mut TableReader<'file>),
    Write(&'pass mut Table),
    Check(&'pass TableReader<'file>),
}

impl<'file> Keys<'_, 'file> {
    /// Sets the fields of `value` from a table. A missing or invalid key gets its default.
    pub fn read<T>(list: KeyList<T>, value: &mut T, fields: &mut TableReader<'_>) {
        list(value, &mut Keys::Read(fields));
    }

    /// Adds the keys whose values differ from their defaults.
    pub fn write<T: Clone>(list: KeyList<T>, value: &T, table: &mut Table) {
        list(&mut value.clone(), &mut Keys::Write(table));
    }

    /// Reports the numbers that are out of range in a value that was built in code.
    pub fn check<T: Clone>(list: KeyList<T>, value: &T, fields: &TableReader<'_>) {
        list(&mut value.clone(), &mut Keys::Check(fields));
    }

    /// Begins a declaration. The description is Markdown without a final full stop.
    pub fn key(&mut self, name: &'static str, description: &'static str) -> Key<'_, 'file> {
        let pass = match self {
            Self::Read(fields) => Keys::Read(fields),
            Self::Write(table) => Keys::Write(table),
            Self::Check(fields) => Keys::Check(fields),
        };
        Key { name, description, pass }
    }
}

/// The declaration of a key, which one of its methods completes.
#[must_use]
pub struct Key<'pass, 'file> {
    name: &'static str,
    description: &'static str,
    pass: Keys<'pass, 'file>,
}

/// A type for the numbers in a scenario.
pub trait Integer: Copy + PartialEq + TryFrom<u64> + TryInto<u64> + Into<Value> {}

impl<T: Copy + PartialEq + TryFrom<u64> + TryInto<u64> + Into<Value>> Integer for T {}

impl Key<'_, '_> {
    /// An optional value with its own syntax. `read` receives the key's name and description.
    pub fn custom<T>(
        self,
        field: &mut Option<T>,
        read: impl FnOnce(&mut TableReader<'_>, &'static str, &'static str) -> Option<T>,
        write: impl FnOnce(&T) -> Value,
    ) {
        match self.pass {
            Keys::Read(fields) => *field = read(fields, self.name, self.description),
            Keys::Write(table) => table.optional(self.name, field.as_ref().map(write)),
            Keys::Check(_) => {}
        }
    }

    /// A list or a table that is empty by default.
    pub fn collection<T>(
        self,
        field: &mut T,
        read: impl FnOnce(&mut TableReader<'_>, &'static str, &'static str) -> T,
        write: impl FnOnce(&T) -> Value,
    ) {
        match self.pass {
            Keys::Read(fields) => *field = read(fields, self.name, self.description),
            Keys::Write(table) => table.unless_empty(self.name, write(field)),
            Keys::Check(_) => {}
        }
    }

    /// A value with a default. `declare` completes the declaration as if the value were optional.
    pub fn with_default<T: Clone + PartialEq>(
        self,
        field: &mut T,
        default: T,
        declare: impl FnOnce(Self, &mut Option<T>),
    ) {
        let mut value = if *field == default { None } else { Some(field.clone()) };
        declare(self, &mut value);
        *field = value.unwrap_or(default);
    }

    /// An optional table.
    pub fn table<T>(
        self,
        field: &mut Option<T>,
        read: fn(&mut TableReader<'_>) -> Option<T>,
        write: fn(&T) -> Table,
    ) {
        self.custom(
            field,
            |fields, name, about| fields.table(name, about, read),
            |value| write(value).into(),
        );
    }

    pub fn flag(self, field: &mut bool) {
        match self.pass {
            Keys::Read(fields) => *field = fields.flag(self.name, self.description),
            Keys::Write(table) => table.flag(self.name, *field),
            Keys::Check(_) => {}
        }
    }

    pub fn number<T: Integer>(self, field: &mut Option<T>, range: RangeInclusive<u64>) {
        match self.pass {
            Keys::Read(fields) => *field = fields.number(self.name, self.description, range),
            Keys::Write(table) => table.optional(self.name, *field),
            Keys::Check(fields) => fields.check_range(self.name, *field, range),
        }
    }

    pub fn number_or<T: Integer>(self, field: &mut T, default: T, range: RangeInclusive<u64>) {
        self.with_default(field, default, |key, value| key.number(value, range));
    }

    pub fn duration(self, field: &mut Option<Duration>) {
        self.custom(
            field,
            |fields, name, about| Some(fields.duration(name, about)?.value),
            |duration| Value::text(duration),
        );
    }

    pub fn duration_or(self, field: &mut Duration, default: Duration) {
        self.with_default(field, default, Self::duration);
    }

    /// A range such as `1s..2s`.
    pub fn duration_range(self, field: &mut Option<DurationRange>) {
        if let (Keys::Check(fields), Some(range)) = (&self.pass, &field) {
            range.check(&fields.span, fields.cx);
        }
        self.custom(
            field,
            |fields, name, about| Some(fields.time(name, about, time::duration_range)?.value),
            |range| Value::text(range),
        );
    }

    /// One of the keywords in `words`.
    pub fn word<T: Clone + PartialEq>(self, field: &mut Option<T>, words: &[(&'static str, T)]) {
        self.custom(
            field,
            |fields, name, about| fields.word(name, about, words),
            |value| keyword_of(words, value).into(),
        );
    }

    pub fn word_or<T: Clone + PartialEq>(
        self,
        field: &mut T,
        default: T,
        words: &[(&'static str, T)],
    ) {
        self.with_default(field, default, |key, value| key.word(value, words));
    }

    pub fn text(self, field: &mut Option<String>) {
        self.custom(
            field,
            |fields, name, about| Some(fields.text(name, about)?.value),
            |text| text.into(),
        );
    }

    pub fn texts(self, field: &mut Vec<String>) {
        self.collection(
            field,
            |fields, name, about| fields.plain_texts(name, about),
            |texts| Value::texts(texts),
        );
    }

    /// Like [`Self::texts`], but keeps the positions for later diagnostics.
    pub fn located_texts(self, field: &mut Vec<Located<String>>) {
        self.collection(
            field,
            |fields, name, about| fields.texts(name, about),
            |texts| Value::texts(texts),
        );
    }
}
