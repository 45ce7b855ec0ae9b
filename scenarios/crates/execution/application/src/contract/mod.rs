//! Decides which results an application owes, from its contract and its fault-free runs.
//!
//! Nothing is excused unless the user has declared it. If the contract does not fit the fault-free
//! runs, `draft` proposes the missing declarations. Runs are then evaluated under that draft, so
//! that definite failures are still found, but none of them can pass.

mod check_command;
mod comparison;
mod draft;
mod expected;
mod self_test;
#[cfg(test)]
mod tests;

pub(crate) use check_command::run_check;
pub(crate) use comparison::{ChangedResult, Differences};
pub(crate) use draft::Draft;
pub use expected::{BaselineInput, Expected};
