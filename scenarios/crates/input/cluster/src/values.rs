//! Validated text from input files. These values end up in scripts, command lines and properties
//! files, where unchecked text could become a command, an option or another setting.

use core::net::Ipv6Addr;
use std::borrow::Borrow;
use std::fmt;
use std::ops::Deref;
use std::str::FromStr;

use kafka_wire::topic_names::topic_name_error;
use serde::{Deserialize, Serialize};

/// The text that was rejected, by the type that rejected it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InvalidValue {
    TopicName(String),
    HostName(String),
    Address(String),
}

impl InvalidValue {
    /// Describes the valid values.
    pub fn help(&self) -> &'static str {
        match self {
            Self::TopicName(_) => {
                "use 1 to 249 characters: ASCII letters, digits, `.`, `_` and `-`"
            }
            Self::HostName(_) => "use ASCII letters, digits, `.`, `_` and `-`, but no leading `-`",
            Self::Address(_) => {
                "write a host name or IP address and a port, such as `kafka-1:9092`"
            }
        }
    }
}

impl fmt::Display for InvalidValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TopicName(text) => write!(f, "invalid topic name `{text:.300}`"),
            Self::HostName(text) => write!(f, "invalid name `{text:.300}`"),
            Self::Address(text) => write!(f, "invalid address `{text:.300}`"),
        }
    }
}

impl std::error::Error for InvalidValue {}

/// A topic name that Kafka accepts (`org.apache.kafka.common.internals.Topic`).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct TopicName(String);

impl TryFrom<String> for TopicName {
    type Error = InvalidValue;

    fn try_from(text: String) -> Result<Self, InvalidValue> {
        match topic_name_error(&text) {
            None => Ok(Self(text)),
            Some(_) => Err(InvalidValue::TopicName(text)),
        }
    }
}

impl FromStr for TopicName {
    type Err = InvalidValue;

    fn from_str(text: &str) -> Result<Self, InvalidValue> {
        text.to_owned().try_into()
    }
}

/// An IP address, or the DNS name of a host, a Compose service or a Kubernetes object. It cannot be
/// mistaken for a command-line option.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct HostName(String);

impl FromStr for HostName {
    type Err = InvalidValue;

    fn from_str(text: &str) -> Result<Self, InvalidValue> {
        let is_name = !text.is_empty()
            && !text.starts_with(['-', '.'])
            && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
        if is_name || text.trim_matches(['[', ']']).parse::<Ipv6Addr>().is_ok() {
            return Ok(Self(text.to_owned()));
        }
        Err(InvalidValue::HostName(text.to_owned()))
    }
}

/// The `host:port` of a real server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Address {
    pub host: HostName,
    pub port: u16,
}

impl FromStr for Address {
    type Err = InvalidValue;

    fn from_str(text: &str) -> Result<Self, InvalidValue> {
        if let Some((host, port)) = text.rsplit_once(':')
            && let (Ok(host), Ok(port)) = (host.parse(), port.parse())
        {
            return Ok(Self { host, port });
        }
        Err(InvalidValue::Address(text.to_owned()))
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.host, self.port)
    }
}

/// The value of a server setting: one line without control characters.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct PropertyValue(String);

impl PropertyValue {
    /// Replaces each control character with a space. Valid files spread lists and JAAS entries over
    /// several lines, and Java's `trim` treats those characters like spaces.
    pub fn new(text: &str) -> Self {
        Self(text.replace(char::is_control, " "))
    }
}

/// Lets a validated type be read like a `str`.
macro_rules! impl_text {
    ($($name:ident),*) => {$(
        impl $name {
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl Deref for $name {
            type Target = str;

            fn deref(&self) -> &str {
                &self.0
            }
        }

        impl Borrow<str> for $name {
            fn borrow(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }

        impl PartialEq<str> for $name {
            fn eq(&self, other: &str) -> bool {
                self.0 == other
            }
        }

        impl PartialEq<&str> for $name {
            fn eq(&self, other: &&str) -> bool {
                self.0 == *other
            }
        }

        impl PartialEq<String> for $name {
            fn eq(&self, other: &String) -> bool {
                self.0 == *other
            }
        }
    )*};
}

impl_text!(TopicName, HostName, PropertyValue);
