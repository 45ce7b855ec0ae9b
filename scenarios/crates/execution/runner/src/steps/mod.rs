//! Decides which faults to apply and when: the scenario's steps, and what operators and platforms
//! do.

pub(crate) mod fault_injection;
pub(crate) mod overlapping_faults;
pub(crate) mod restart_manager;
pub(crate) mod roller;
pub(crate) mod schedule;
pub(crate) mod step_effects;
pub(crate) mod step_executor;
