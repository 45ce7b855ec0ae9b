//! Guests: a user's own async code, run as nodes of the simulation.
//!
//! Each process of a guest has its own tokio runtime, which runs only when the executor ticks it.
//! madsim replaces the clock and the random numbers of the C library, so tokio's timers follow the
//! simulated time. Sockets and files are those of the simulated world: a task queues a request, and
//! its node's state machine executes it in the same microsecond.
//!
//! ```text
//! task ── net, fs, ClientHandle ──► Process ◄── inputs, Context ── World
//!   ▲                                                                ▲
//!   └──────────────────── Executor: one clock for both ──────────────┘
//! ```
//!
//! The state of a run is thread-local, and moves to the one thread that may run. Sockets and files
//! are only indices into that state, so they are `Send` like tokio's, without a lock.
//!
//! This crate is empty unless the `madsim` feature is enabled. Its build script checks the
//! compiler flags.

#![cfg(feature = "madsim")]
#![warn(missing_docs)]

mod call_points;
mod calls;
mod client;
mod diagnostics;
mod executor;
pub mod fs;
mod guards;
mod handover;
mod journal;
pub mod net;
mod process;
mod programs;
mod runtime;
mod shared;
pub mod signal;
mod state;
mod threads;
mod transports;
mod watchdog;

pub use calls::{Call, describe_result};
pub use client::{Client, ClientHandle};
pub use journal::{Journal, Payload};
pub use madsim::rand;
pub use programs::{GuestResult, Programs, Role};
pub use shared::Shared;
pub use state::{
    always, bootstrap_servers, finished_at, kafka_version, name, now, produce_to, reached,
    subscribe, wall_clock, workload_groups, zookeeper_connect,
};
pub use tokio::{task, time};
