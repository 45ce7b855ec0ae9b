//! The lines of a report's sections, which the terminal, `explain` and the HTML report share.

use std::time::Duration;

use report::style::{Style, format_length};
use report::time::{Micros, Period};

/// One statement, with its time or a short label.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    /// A time such as `16.4 s`, a word such as `records`, or nothing.
    pub label: String,
    pub text: String,
}

impl Row {
    pub(crate) fn new(label: &str, text: String) -> Self {
        Self { label: label.to_owned(), text }
    }

    pub(crate) fn at(time: Duration, text: String) -> Self {
        let tenths = (time.micros() + 50_000) / 100_000;
        Self { label: format!("{}.{} s", tenths / 10, tenths % 10), text }
    }
}

/// Formats rows for a terminal, with their texts aligned.
pub(crate) fn to_text(rows: &[Row], style: &Style) -> String {
    let width = rows.iter().map(|row| row.label.chars().count()).max().unwrap_or(0);
    let mut text = String::new();
    for Row { label, text: statement } in rows {
        let first = if width == 0 { "  ".to_owned() } else { format!("  {label:>width$}  ") };
        text += &style.wrap_after(&first, statement);
    }
    text
}

/// `for 62 s` or `until the end`.
pub(crate) fn how_long(period: Period) -> String {
    match period.to {
        Some(to) => format!("for {}", length_text(to - period.from)),
        None => "until the end".to_owned(),
    }
}

/// `from 16 s to 23 s` or `from 16 s to the end`.
pub(crate) fn from_to(period: Period) -> String {
    let to = period.to.map_or_else(|| "the end".to_owned(), format_length);
    format!("from {} to {to}", format_length(period.from))
}

/// Like [`format_length`], but a length that is not zero is never rounded to zero.
pub(crate) fn length_text(length: Duration) -> String {
    if length.is_zero() || length >= Duration::from_millis(50) {
        return format_length(length);
    }
    "under 0.1 s".to_owned()
}
