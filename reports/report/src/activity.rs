//! What an application did in one run, from which a fault search derives further injection points.

use std::collections::BTreeSet;
use std::fmt;

use serde::Serialize;

/// The places in a run at which a further fault can be injected.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Activity {
    /// The first occurrence of each operation.
    pub occurrences: Vec<Occurrence>,
    /// The call with which a process repeated the last faulted call.
    pub retry: Option<CallSite>,
    /// The OffsetCommit request that was furthest ahead of a result that it covers.
    pub early_commit: Option<RequestSite>,
}

impl Activity {
    /// The operations that occurred.
    pub fn operations(&self) -> BTreeSet<Operation> {
        self.occurrences.iter().map(|occurrence| occurrence.operation.clone()).collect()
    }
}

/// A kind of call or request.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Operation {
    /// The calls with this name.
    Call(String),
    /// The calls of a restarted process that the first process also made before its input.
    StartupCall(String),
    /// The Produce requests for this topic.
    Produce(String),
    /// The dead letter for the input with this id.
    DeadLetter(u64),
    /// The requests of any other Kafka API.
    Request(&'static str),
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Call(name) => write!(f, "`{name}`"),
            Self::StartupCall(name) => write!(f, "`{name}` after a restart"),
            Self::Produce(topic) => write!(f, "the writes to {topic}"),
            Self::DeadLetter(id) => write!(f, "the dead letter for record {id}"),
            Self::Request(api) => write!(f, "the {api} requests"),
        }
    }
}

/// One occurrence of an operation.
#[derive(Clone, Debug)]
pub struct Occurrence {
    /// What the application did.
    pub operation: Operation,
    /// Identifies the call or request in a repetition of the run.
    pub site: Site,
    /// Whether the process had replaced an earlier one.
    pub is_after_restart: bool,
    /// Whether the application had finished its work, so that the run could have ended earlier.
    pub is_idle: bool,
}

/// One call or request.
#[derive(Clone, Debug)]
pub enum Site {
    /// A call to a dependency, or a change to a file.
    Call(CallSite),
    /// A Kafka request.
    Request(RequestSite),
}

/// One Kafka request.
#[derive(Clone, Debug)]
pub struct RequestSite {
    /// The instance that sent the request.
    pub node: String,
    /// The position among the instance's requests of the same operation, counted from 1.
    pub nth: u64,
}

/// One call to a dependency, or one change to a file.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct CallSite {
    /// The dependency and the kind of call: `postgres: INSERT ledger`.
    pub name: String,
    /// The position among the calls with this name, counted from 1.
    pub nth: u64,
    /// Whether the call changes a file.
    pub is_file: bool,
    /// Whether the call is a PostgreSQL statement that reads or changes rows.
    pub is_statement: bool,
    /// Whether the call is an HTTP request.
    #[serde(skip)]
    pub is_http: bool,
    /// False if the call only reads a table, or controls a session or a transaction.
    #[serde(skip)]
    pub may_write: bool,
}

impl CallSite {
    /// The `nth` call with this name.
    pub fn new(name: String, nth: u64, is_file: bool, is_statement: bool) -> Self {
        Self { name, nth, is_file, is_statement, is_http: false, may_write: true }
    }
}
