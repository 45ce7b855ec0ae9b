//! The types of the builders' arguments: times, selectors, conditions and settings.

use std::fmt;
use std::time::Duration;

use cluster::Cluster;
use cluster::diagnostic::Diagnostic;
use report::diagnostic_code::ScenarioCode::InvalidOperation;

use super::support::Errors;
use crate::Scenario;
use crate::check::validation::{ParsedSelector, parse_condition, whole};
use crate::check::{names, references};
use crate::expect::parse_client_work;
use crate::expression::condition::{Condition, StatedCondition};
use crate::expression::selector::{self, Selector};
use crate::syntax::file_context::{FileContext, NOWHERE};
use crate::syntax::lexer::parse_text;
use crate::syntax::time::TimePoint;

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

/// Moves the text of an argument into the messages of its syntax errors, because it is not a file.
fn quote_argument(mut errors: Errors) -> Errors {
    for error in &mut errors {
        error.message = format!("{} `{}`: {}", error.file, error.source, error.message);
        error.source = "".into();
    }
    errors
}

/// A set of nodes. Pass the result of a function such as `leader`, a list of node
/// names, or a selector as in a scenario file: `"kafka-1"`, `"any 2 of zk-*"`.
#[derive(Clone, Debug)]
#[must_use]
pub struct Nodes(pub(super) Result<Selector, Errors>);

impl From<&str> for Nodes {
    fn from(text: &str) -> Self {
        let parsed = ParsedSelector::parse(text, "selector").map_err(quote_argument);
        Self(parsed.map(|parsed| parsed.selector))
    }
}

impl From<String> for Nodes {
    fn from(text: String) -> Self {
        text.as_str().into()
    }
}

impl From<&String> for Nodes {
    fn from(text: &String) -> Self {
        text.as_str().into()
    }
}

impl<N: AsRef<str>> From<&[N]> for Nodes {
    fn from(names: &[N]) -> Self {
        let cx = FileContext::new("", "");
        if names.is_empty() {
            selector::report_empty_list(&NOWHERE, &cx);
        }
        Self(cx.finish(Some(Selector::nodes(names))))
    }
}

impl<N: AsRef<str>> From<Vec<N>> for Nodes {
    fn from(names: Vec<N>) -> Self {
        names.as_slice().into()
    }
}

impl<N: AsRef<str>> From<&Vec<N>> for Nodes {
    fn from(names: &Vec<N>) -> Self {
        names.as_slice().into()
    }
}

impl<N: AsRef<str>, const COUNT: usize> From<[N; COUNT]> for Nodes {
    fn from(names: [N; COUNT]) -> Self {
        names.as_slice().into()
    }
}

impl<N: AsRef<str>, const COUNT: usize> From<&[N; COUNT]> for Nodes {
    fn from(names: &[N; COUNT]) -> Self {
        names.as_slice().into()
    }
}

impl From<Selector> for Nodes {
    fn from(selector: Selector) -> Self {
        Self(Ok(selector))
    }
}

/// A condition. Pass `isr("orders", 0).size().at_least(2)`, or text as in a scenario file:
/// `"isr(orders-0).size >= 2"`. `{}` shows that text.
#[derive(Clone, Debug)]
#[must_use]
pub struct ConditionArg(pub(super) Result<StatedCondition, Errors>);

impl From<&str> for ConditionArg {
    fn from(text: &str) -> Self {
        Self(parse_condition(text).map_err(quote_argument))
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

impl fmt::Display for ConditionArg {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Ok(stated) => f.write_str(&stated.text),
            Err(_) => f.write_str("an invalid condition"),
        }
    }
}

impl Scenario {
    /// Returns a copy of this scenario whose only `finally` expectation is the given condition.
    ///
    /// # Errors
    /// The condition is invalid, or uses names that the scenario does not define.
    pub fn with_condition(
        &self,
        condition: ConditionArg,
        cluster: &Cluster,
    ) -> Result<Self, Vec<Diagnostic>> {
        let stated = condition.0?;
        let cx = FileContext::new("", "");
        let references = references::of_condition(&stated.condition);
        cx.about(
            || format!("condition `{}`", stated.text),
            || names::check_references(&references, self, cluster, &cx),
        );
        let mut scenario = self.clone();
        scenario.expect.finally = vec![stated];
        cx.finish(Some(scenario))
    }
}

/// An operation and the clients that perform it. Pass it as in a scenario file: `"produce(shop)"`,
/// `"session(*)"`.
#[derive(Clone, Debug)]
#[must_use]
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
        let parsed = parse_text(&whole(text), &cx, InvalidOperation, parse_client_work);
        Self(cx.finish(parsed).map_err(quote_argument))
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

    pub(super) fn for_zookeeper(self, key: &str) -> String {
        match self {
            Self::Text(text) => text,
            Self::Flag(flag) => crate::cluster::zoo_cfg::flag_text(key, flag),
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
