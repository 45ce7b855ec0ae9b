//! Evaluates the invariants and the expectations, and finds the reasons for an inconclusive run.

pub(crate) mod case_inputs;
pub(crate) mod cluster_files;
pub(crate) mod declared_topics;
pub(crate) mod evaluator;
pub(crate) mod expectation_inputs;
pub(crate) mod goal_state;
pub(crate) mod java_programs;
pub mod memory;
pub(crate) mod metadata_loss;
pub(crate) mod read_back;
pub(crate) mod recovery;
pub(crate) mod recovery_exemption;
pub(crate) mod saved_run;
pub(crate) mod verdict;
