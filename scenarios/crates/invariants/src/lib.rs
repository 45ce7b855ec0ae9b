//! The invariants that are checked against the [`history`] after every step. [`ALL_CHECKS`] lists
//! them.
//!
//! The documentation of each check contains the rule, its reason, and the simplest way to break it.
//! `scenarios/failing` contains a scenario for each check in which it fails.
//!
//! - `kafka`, `raft`, `zk` and `liveness.rs` query the history. `declare_check!` gives each
//!   invariant its name, rule, subscription and exemptions.
//! - `outside.rs` reports the findings of the black-box model in the crate `guarantees`, which
//!   compares a final read-back with all requests and responses and knows nothing about faults.
//! - An invariant only detects, and reports a `Detection` with its subjects. `exemption.rs` is the
//!   one place that decides whether a fault explains it.
//! - An invariant has held only if it has marked itself as evaluated: the run met its premise.
//! - `timers.rs` and `stability.rs` have the clocks of time limits, and `suspension.rs` records
//!   when they paused.
//! - `known` recognises a violation that follows from a known issue of the release. It labels the
//!   violation and never suppresses it.
//! - `obstacles.rs` records what blocked a waiting client, for the diagnosis.

mod anomaly;
mod check;
mod check_set;
mod crashes;
mod detection;
mod exemption;
mod kafka;
mod known;
mod liveness;
pub mod metadata_loss;
pub mod obstacles;
mod outside;
mod raft;
mod registry;
mod skip;
mod stability;
mod suspension;
#[cfg(test)]
mod tests;
mod timers;
mod zk;

pub use anomaly::Anomaly;
pub use check::{CheckDefinition, CheckDescription, CheckFailure, PermissibleLoss};
pub use check_set::{CheckSet, OutdatedAnswer};
pub use detection::{Scope, Subject};
pub use exemption::{Exemption, UsedExemption};
pub use known::KnownCauses;
pub use registry::{ALL_CHECKS, CHECKS_OF_REAL_RUNS};
pub use skip::{Skip, SkipReason};
pub use suspension::{Suspension, SuspensionCause};
pub use timers::OpenCondition;
