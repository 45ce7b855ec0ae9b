//! The global state of a run ([`global_state`]), and the invariants that are checked after every
//! step. [`all_checks`] lists them with their ids.
//!
//! The documentation of each check contains the rule, its reason, and the simplest way to break it.
//! `scenarios/failing` contains a scenario for each check in which it fails.

mod check;
mod check_set;
mod event_rules;
pub mod global_state;
mod kafka;
mod liveness;
mod node_event;
mod raft;
mod stability;
#[cfg(test)]
mod tests;
mod zk;

pub use check::PermissibleLoss;
pub use check_set::{CheckFailure, CheckSet, all_checks};
pub use node_event::NodeEvent;
