//! The types of the builders' arguments: times, selectors, conditions and settings.

use std::time::Duration;

use super::support::Errors;
use crate::condition::{Condition, StatedCondition};
use crate::expect::parse_client_work;
use crate::file_context::FileContext;
use crate::lexer::parse_text;
use crate::selector::Selector;
use crate::time::TimePoint;
use crate::validation::{ParsedSelector, parse_condition, whole};

/// The beginning of the run.
pub const START: TimePoint = TimePoint::START;
/// The end of the run.
pub const END: TimePoint = TimePoint::END;

/// Short for [`Duration::from_secs`].
pub const fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

/// Short for [`Duration::from_millis`].
pub const fn millis(milliseconds: u64) -> Duration {
    Duration::from_millis(milliseconds)
}

/// The time at which the step with this id fires: `time_of("down") + secs(5)`.
pub fn time_of(step: &str) -> TimePoint {
    TimePoint::of_step(step)
}

/// A set of nodes. Pass a selector as in a scenario file: `"any 2 of zk-*"`.
#[derive(Clone, Debug)]
pub struct Nodes(pub(super) Result<Selector, Errors>);

impl From<&str> for Nodes {
    fn from(text: &str) -> Self {
        Self(ParsedSelector::parse(text, "selector").map(|parsed| parsed.selector))
    }
}

impl From<String> for Nodes {
    fn from(text: String) -> Self {
        text.as_str().into()
    }
}

impl From<Selector> for Nodes {
    fn from(selector: Selector) -> Self {
        Self(Ok(selector))
    }
}

/// A condition. Pass it as in a scenario file: `"isr(orders-0).size >= 2"`.
#[derive(Clone, Debug)]
pub struct ConditionArg(pub(super) Result<StatedCondition, Errors>);

impl From<&str> for ConditionArg {
    fn from(text: &str) -> Self {
        Self(parse_condition(text).map(|(stated, _)| stated))
    }
}

impl From<String> for ConditionArg {
    fn from(text: String) -> Self {
        text.as_str().into()
    }
}

impl From<Condition> for ConditionArg {
    fn from(condition: Condition) -> Self {
        Self(Ok(condition.into()))
    }
}

/// An operation and the clients that perform it. Pass it as in a scenario file: `"produce(shop)"`,
/// `"session(*)"`.
#[derive(Clone, Debug)]
pub struct ClientOperation(pub(super) Result<(&'static str, Vec<String>), Errors>);

impl ClientOperation {
    /// `work(clients)`, where `work` is the keyword of a workload or `session`.
    pub fn new(work: &'static str, clients: &str) -> Self {
        Self(Ok((work, vec![clients.to_owned()])))
    }
}

impl From<&str> for ClientOperation {
    fn from(text: &str) -> Self {
        let cx = FileContext::new("operation", text);
        Self(cx.finish(parse_text(&whole(text), &cx, "E0203", parse_client_work)))
    }
}

/// The value of a Kafka or ZooKeeper setting. Pass a string, an integer or a boolean.
#[derive(Clone, Debug)]
pub enum Setting {
    /// The value as written in a configuration file.
    Text(String),
    /// `true` or `false`; in `zoo.cfg`, `yes` or `no`.
    Flag(bool),
}

impl Setting {
    pub(super) fn for_kafka(self) -> String {
        match self {
            Self::Text(text) => text,
            Self::Flag(flag) => flag.to_string(),
        }
    }

    pub(super) fn for_zookeeper(self) -> String {
        match self {
            Self::Text(text) => text,
            Self::Flag(flag) => if flag { "yes" } else { "no" }.to_owned(),
        }
    }
}

impl From<bool> for Setting {
    fn from(flag: bool) -> Self {
        Self::Flag(flag)
    }
}

macro_rules! text_settings {
    ($($type:ty),*) => {$(
        impl From<$type> for Setting {
            fn from(value: $type) -> Self {
                Self::Text(value.to_string())
            }
        }
    )*};
}

text_settings!(&str, String, i32, i64, u32, u64);
