//! Selectors and conditions, which steps and expectations evaluate on the running cluster.

pub mod cluster_query;
pub mod condition;
mod print;
pub mod selector;
