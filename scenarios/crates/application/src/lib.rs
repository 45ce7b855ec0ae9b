//! A user's program in a run.
//!
//! ```text
//! process ◄─sockets─► Bridge ◄─simulated TCP─► brokers ──read back──┐
//!                       └─ requests, responses, lines ─► Journal ─► judge
//! ```
//!
//! What is lost or duplicated is decided by the logs that a client reads back at the end. The
//! journal tells why, and what the program has promised.
//!
//! The bridge is the only machine that is not a plain value: it owns a process. For each input it
//! lets the process run, and turns its socket calls into `cx.connect` and `cx.send`. On the real
//! clock it also sleeps, which keeps the world in step with the process. The runner therefore needs
//! no second event loop. The journal is separate from the history, and no invariant of the cluster
//! reads it.

mod bridge;
mod client_bugs;
mod ids;
mod journal;
mod reasons;
pub mod verdict;
mod wire;

pub use bridge::{Bridge, BridgeConfig};
pub use journal::Journal;
