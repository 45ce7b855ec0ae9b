//! Analyses that generate scenarios and evaluate their runs: random fault injection ([`chaos`]),
//! minimisation of a failing run ([`shrink`]), causes and mitigations ([`diagnosis`]), and the
//! fault search for an application (`search`, with the feature `application`).

pub mod chaos;
pub mod diagnosis;
pub mod parallel;
pub mod runbook;
#[cfg(feature = "application")]
pub mod search;
pub mod shrink;
