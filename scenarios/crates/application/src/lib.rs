//! A user's program in a run.
//!
//! ```text
//! process ◄─sockets─► Bridge ◄─simulated TCP─► brokers ──read back──┐
//!                       └─ requests, responses, lines ─► Journal ─► judge
//! ```
//!
//! What is lost or duplicated is decided by the logs that a client reads back at the end. The
//! journal tells why, and what the program has promised.

mod bridge;
mod client_bugs;
mod ids;
mod journal;
mod reasons;
pub mod verdict;
mod wire;

pub use bridge::{Bridge, BridgeConfig};
pub use journal::Journal;
