//! Events that machines emit for invariants, timelines and logs.

use std::fmt;

/// The severity of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// Shown only in traces and debug logs.
    Debug,
    /// Shown as one line on the timeline.
    Info,
    /// A transition that clients notice, such as an election, an ISR change or a session expiry.
    Notice,
    /// A problem that the operator should know about or fix, such as an authentication failure or
    /// an ignored config.
    Warning,
}

/// A typed record of something that happened on a node. `Display` renders it without a subject
/// (`leads epoch 3`), so that it can follow the node's name.
pub trait Event: Clone + fmt::Debug + fmt::Display {
    /// The severity, which determines whether the event appears on the timeline.
    fn level(&self) -> Level;

    /// The coverage point that this event reaches, if any (`sometimes = ["truncated"]`).
    fn coverage_point(&self) -> Option<&'static str> {
        None
    }
}
