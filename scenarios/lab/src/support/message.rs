//! What clients and servers send.

use std::fmt::{self, Display};
use std::io::{self, ErrorKind};
use std::str::FromStr;

/// What the register holds. It starts as 0.
pub type Value = u64;

/// Versions compare by `counter` first, and then by `writer`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version {
    pub counter: u64,
    pub writer: u64,
}

/// A value with its version. As text, `467 v3.1` is the value 467 with counter 3 and writer 1.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Entry {
    pub value: Value,
    pub version: Version,
}

impl Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} v{}.{}", self.value, self.version.counter, self.version.writer)
    }
}

impl FromStr for Entry {
    type Err = io::Error;

    fn from_str(text: &str) -> io::Result<Self> {
        parse_entry(text.trim()).ok_or_else(|| {
            let message = format!("{text:?} is not a complete entry, such as \"467 v3.1\"");
            io::Error::new(ErrorKind::InvalidData, message)
        })
    }
}

fn parse_entry(text: &str) -> Option<Entry> {
    let (value, version) = text.split_once(" v")?;
    let (counter, writer) = version.split_once('.')?;
    let version = Version { counter: counter.parse().ok()?, writer: writer.parse().ok()? };
    Some(Entry { value: value.parse().ok()?, version })
}

/// A server replies to `Get` with `Has`, and to `Put` with `Ack`.
#[derive(Clone, Copy, Debug)]
pub(super) enum Message {
    Get,
    Has(Entry),
    Put(Entry),
    Ack,
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Get => write!(f, "get"),
            Self::Has(entry) => write!(f, "has {entry}"),
            Self::Put(entry) => write!(f, "put {entry}"),
            Self::Ack => write!(f, "ack"),
        }
    }
}

impl FromStr for Message {
    type Err = io::Error;

    fn from_str(line: &str) -> io::Result<Self> {
        match line.split_once(' ').unwrap_or((line, "")) {
            ("get", "") => Ok(Self::Get),
            ("has", entry) => Ok(Self::Has(entry.parse()?)),
            ("put", entry) => Ok(Self::Put(entry.parse()?)),
            ("ack", "") => Ok(Self::Ack),
            _ => Err(ErrorKind::InvalidData.into()),
        }
    }
}
