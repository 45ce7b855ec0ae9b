//! Decides whether two violations are the same failure, without looking at their messages.

use std::fmt;
use std::panic::Location;

use crate::known::ViolationKind;
use crate::rule::Rule;

/// Identifies a failure independently of the nodes, partitions and times involved. Shrinking
/// preserves the id, and a sweep groups its runs by it.
///
/// Like fingerprints, ids are only comparable within one version of this program.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailureId {
    pub(crate) invariant: Rule,
    pub(crate) kind: ViolationKind,
    pub(crate) reason: FailureReason,
}

/// The invariant and the reason: `recovery no-partition-leader`.
impl fmt::Display for FailureId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &*self.reason.0 {
            "" => f.write_str(self.invariant.as_str()),
            reason => write!(f, "{} {reason}", self.invariant),
        }
    }
}

/// Distinguishes the ways in which one invariant can be violated. Use the default if the invariant
/// can be violated in only one way.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FailureReason(String);

impl FailureReason {
    /// Names a failure to recover because a server has exited.
    pub const NODE_EXITED: &str = "node-exited";
    /// Names a failure to recover because a client has exited.
    pub const CLIENT_EXITED: &str = "client-exited";

    /// A named reason. The name must not depend on the seed of the run.
    pub fn named(name: impl Into<String>) -> Self {
        Self(name.into())
    }

    /// Whether a server or a client did not recover because it has exited.
    pub fn is_exit(&self) -> bool {
        matches!(self.as_str(), Self::NODE_EXITED | Self::CLIENT_EXITED)
    }

    /// The name of the reason; empty for the default.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// A reason identified by the source location that detected the violation. Most invariants
    /// report each type of violation from a separate statement, so they do not need named reasons.
    pub fn detected_at(location: &Location<'_>) -> Self {
        // The directory depends on where the program was built.
        let file = location.file().rsplit(['/', '\\']).next().unwrap_or_default();
        Self(format!("{file}:{}", location.line()))
    }
}
