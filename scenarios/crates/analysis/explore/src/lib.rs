//! Analyses that generate scenarios and evaluate their runs: random fault injection ([`chaos`]),
//! minimisation of a failing run ([`shrink`]), causes and mitigations ([`diagnosis`]), and the
//! fault search for an application ([`search`]).

pub mod chaos;
pub mod diagnosis;
pub mod parallel;
pub mod runbook;
pub mod search;
pub mod shrink;
