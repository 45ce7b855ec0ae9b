//! The faults that only a real JVM can experience.

use serde::{Deserialize, Serialize};

/// A fault that the environment switches on and off, and that the machine around a JVM injects. See
/// [`crate::Context::has_fault`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum JvmFault {
    /// Threads sometimes sleep before they acquire a lock.
    ThreadStalls,
    /// Sockets sometimes accept only part of a write.
    ShortWrites,
}
