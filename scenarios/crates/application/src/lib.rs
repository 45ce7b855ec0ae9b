//! Runs a user's application against the simulated cluster, and verifies its results.
//!
//! ```text
//! process ◄─sockets─► Bridge ◄─simulated TCP─► brokers ──read back──┐
//!                       └─ requests, responses, lines ─► Journal ─► verdict
//! ```
//!
//! Losses and duplicates are determined from the logs that a client reads back at the end of the
//! run. The journal explains their causes, and records what the application claimed to have done.
//!
//! Unlike all other simulated nodes, the bridge is not a plain value, because it owns a process.
//! For each input, it lets the process run and translates its socket calls into `cx.connect` and
//! `cx.send`. On the real clock it also sleeps, which keeps the simulation in step with the
//! process, so the runner needs no second event loop. The journal is separate from the history, and
//! no cluster invariant reads it.

mod bridge;
mod client_bugs;
mod ids;
mod journal;
mod reasons;
pub mod verdict;
mod wire;

pub use bridge::{Bridge, BridgeConfig};
pub use journal::Journal;
