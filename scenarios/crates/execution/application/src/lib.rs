//! Runs a user's application against the simulated cluster, and verifies its results.
//!
//! ```text
//!                       ┌─► dependencies ──────`results` command─────┐
//! process ◄─sockets─► Bridge ◄─simulated TCP─► brokers ──read back──┤
//!                       └─ requests, calls, lines ─► Journal ─► Observation ─► verdict
//!                               contract, fault-free runs ─► Expected ─────────┘
//! ```
//!
//! Losses and duplicates are determined by comparing the final results with those of fault-free
//! runs. The journal explains their causes, and records what the application claimed to have done.
//!
//! Unlike all other simulated nodes, the bridge is not a plain value, because it owns a process.
//! For each input, it lets the process run and translates its socket calls into `cx.connect` and
//! `cx.send`. On the real clock it also sleeps, which keeps the simulation in step with the
//! process, so the runner needs no second event loop. The journal is separate from the history, and
//! no cluster invariant reads it.

mod activity;
mod bridge;
mod call;
mod call_log;
mod client_bugs;
mod contract;
mod coverage;
mod dependencies;
mod exact_json;
mod feed;
mod http;
mod http_input;
mod ids;
mod input;
mod journal;
mod kafka_connection;
mod observation;
mod output_lines;
mod postgres_clone;
mod postgres_startup;
mod reasons;
mod remote_hosts;
mod request_storm;
mod results;
mod run;
mod schemas;
mod script;
pub mod security;
mod setup;
mod upstream;
mod verdict;
mod wire;

pub use call_log::beyond_session;
pub use ids::FIRST as FIRST_INPUT_ID;
pub use input::check_samples;
pub use remote_hosts::check_dependencies;
pub use run::{ApplicationOptions, BaselineCache};
