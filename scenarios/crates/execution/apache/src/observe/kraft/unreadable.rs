//! Evidence from a KRaft process that cannot be interpreted.

use std::fmt;
use std::str::FromStr;

/// Evidence that cannot be interpreted.
#[derive(Debug)]
pub enum Unreadable {
    /// The text of a log line.
    Line(String),
    /// The path of a file.
    File(String),
    /// The name of an API.
    Message(&'static str),
}

impl fmt::Display for Unreadable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Line(text) => write!(f, "cannot interpret the log line `{text}`"),
            Self::File(path) => write!(f, "cannot interpret the contents of {path}"),
            Self::Message(api) => write!(f, "cannot decode a {api} request or response"),
        }
    }
}

/// Parses the digits that follow the first `marker` in a log message.
pub fn number_after<T: FromStr>(text: &str, marker: &str) -> Result<T, Unreadable> {
    let rest = text.split_once(marker).map_or("", |(_, rest)| rest);
    let digits = rest.split(|c: char| !c.is_ascii_digit()).next().unwrap_or_default();
    digits.parse().map_err(|_| Unreadable::Line(text.to_owned()))
}
