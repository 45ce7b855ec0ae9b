//! Executes a plan: [`deploy`] builds the simulated world, and [`run`] advances it, injects faults
//! and evaluates invariants and expectations.

pub mod check_list;
mod cluster_errors;
pub mod deploy;
mod runner;

pub use cluster_errors::add_cluster_errors;
pub use runner::*;
