//! Decides whether two violations are the same failure, without looking at their messages.

use std::fmt;
use std::panic::Location;

use crate::known::ViolationKind;

/// Equal for violations that are the same failure, whatever their nodes, partitions and times.
/// Shrinking preserves it, and a sweep groups its runs by it.
///
/// Like fingerprints, ids are only comparable within one version of this program.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailureId {
    pub(crate) check: String,
    pub(crate) kind: ViolationKind,
    pub(crate) reason: FailureReason,
}

/// The invariant and the reason: `recovery no-partition-leader`.
impl fmt::Display for FailureId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &*self.reason.0 {
            "" => f.write_str(&self.check),
            reason => write!(f, "{} {reason}", self.check),
        }
    }
}

/// Distinguishes the ways in which one invariant can be violated. The default is for an invariant
/// that has only one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FailureReason(String);

impl FailureReason {
    /// A reason with a name, which must not depend on the seed of the run.
    pub fn named(name: impl Into<String>) -> Self {
        Self(name.into())
    }

    /// The name of the reason; empty for the default.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The statement that detected the violation. Most invariants report each way to violate them
    /// in a separate statement, so they need no names.
    pub fn detected_at(location: &Location<'_>) -> Self {
        // The directory depends on where the program was built.
        let file = location.file().rsplit(['/', '\\']).next().unwrap_or_default();
        Self(format!("{file}:{}", location.line()))
    }
}
