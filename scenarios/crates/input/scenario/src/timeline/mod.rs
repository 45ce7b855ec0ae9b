//! The `[timeline]` and `[chaos]` tables: the steps of a run, their triggers and their actions.

pub mod action;
pub mod admin;
pub mod chaos;
pub(crate) mod coverage_points;
pub mod node_change;
pub(crate) mod request;
pub mod roll;
pub mod step;
pub mod tool;
pub mod verbs;
