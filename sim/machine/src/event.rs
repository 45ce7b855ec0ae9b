//! Events that machines report, for checks, timelines and logs.

use std::fmt;

/// How important an event is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// For traces and debug logs.
    Debug,
    /// One line on the timeline.
    Info,
    /// A transition that clients notice: an election, a change of an ISR, an expired session.
    Notice,
    /// Something that the operator should know, or mend: a refused login, an ignored config.
    Warning,
}

/// A typed fact, emitted where it becomes true. `Display` renders it as a predicate whose subject
/// is the node (`leads epoch 3`).
pub trait Event: Clone + fmt::Debug + fmt::Display {
    /// Whether it is on the timeline.
    fn level(&self) -> Level;

    /// The coverage mark it reaches, if any (`sometimes = ["truncated"]`).
    fn coverage_mark(&self) -> Option<&'static str> {
        None
    }
}
