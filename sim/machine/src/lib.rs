//! The contract between a node and its environment: one input goes in, outputs come out, and
//! nothing else happens.
//!
//! A ZooKeeper server, a Kafka broker and their clients are [`Machine`]s. They reach the outside
//! world only through a [`Context`]: clocks, randomness, files, connections. An [`Environment`]
//! performs what a machine requests: the simulated world, live sockets and files, or a test. A
//! machine cannot tell which one it runs in.

#![warn(missing_docs)]

pub mod address;
mod atomic_file_write;
mod context;
mod countdown;
mod defect;
mod disk;
mod event;
mod frame_decoder;
mod input;
mod invariant;
mod rng;
mod sorted_map;
pub mod testing;
mod time;
mod timers;
mod work_time;

pub use atomic_file_write::{AtomicFileWrite, AtomicWriteState};
pub use context::{Context, Environment, SocketCall};
pub use countdown::{Countdowns, Tally, Timeout};
pub use defect::Defect;
pub use disk::{Disk, DiskAccess, DiskError, Ticket, parent_dir};
pub use event::{Event, Level};
pub use frame_decoder::{FrameDecoder, FrameTooLong};
pub use input::{CloseReason, Conn, Input, ListenError, Peer, as_hex};
pub use rng::{Rng, RngKey};
pub use sorted_map::{Entry, SortedMap, SortedSet};
pub use time::{Duration, Instant, WallTime};
pub use timers::Timers;
pub use work_time::WorkTime;

use serde::Serialize;

/// A server or a client as a value, without async, threads, locks, clocks, sockets or files.
pub trait Machine {
    /// The events it reports.
    type Event: Event;
    /// Its visible state, for inspection and tests.
    type View: Serialize;

    /// Handles one input; every effect goes through `cx`.
    fn handle(&mut self, input: Input, cx: &mut Context<'_, Self::Event>);

    /// The earliest time at which this machine needs [`Input::Woke`]. Waking it early is harmless.
    fn wake_at(&self) -> Option<Instant>;

    /// The current state.
    fn view(&self) -> Self::View;
}

/// The message of a panic that was caught.
pub fn panic_message(panic: &(dyn std::any::Any + Send)) -> &str {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("no message")
}
