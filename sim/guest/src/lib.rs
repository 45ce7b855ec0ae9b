//! Guests: a user's own async code, run as nodes of the simulation.
//!
//! madsim provides the tasks and the timers. Sockets and files are those of the simulated world: a
//! task queues a request, and its node's state machine executes it in the same microsecond.
//!
//! ```text
//! task ── net, fs, ClientHandle ──► Process ◄── inputs, Context ── World
//!   ▲                                                                ▲
//!   └──────────────────── Executor: one clock for both ──────────────┘
//! ```
//!
//! A run has its own thread, and its state is thread-local. Sockets and files are only indices into
//! that state, so they are `Send` like tokio's, without a lock.
//!
//! This crate is empty unless the `madsim` feature is enabled. Its build script checks the
//! compiler flags.

#![cfg(feature = "madsim")]
#![warn(missing_docs)]

mod client;
mod diagnostics;
mod executor;
pub mod fs;
mod journal;
pub mod net;
mod process;
mod programs;
mod state;

pub use client::{Client, ClientHandle};
pub use journal::Journal;
pub use madsim::{rand, signal, task, time};
pub use programs::{GuestResult, Programs, Role};
pub use state::{
    always, bootstrap_servers, finished_at, kafka_version, name, now, reached, shared, wall_clock,
    workload_groups, zookeeper_connect,
};
