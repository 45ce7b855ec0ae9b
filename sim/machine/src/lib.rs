//! The sans-I/O interface between a node and its environment: a node handles one input at a time
//! and has no side effects other than its outputs.
//!
//! ZooKeeper servers, Kafka brokers and their clients are [`Machine`]s. They access clocks,
//! randomness, files and connections only through a [`Context`]. An [`Environment`] executes their
//! requests, using the simulator, real sockets and files, or a test harness. A machine cannot tell
//! which environment it runs in.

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
mod jvm_fault;
mod metrics;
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
pub use disk::{Disk, DiskAccess, DiskContents, DiskError, Ticket, parent_dir, path_below};
pub use event::{Component, Event, Level};
pub use frame_decoder::{FrameDecoder, FrameTooLong};
pub use input::{CloseReason, Conn, Input, ListenError, Peer, as_hex};
pub use jvm_fault::JvmFault;
pub use metrics::{Metric, MetricKind, MetricLabels, MetricSource, Sample, Scrape};
pub use rng::{Rng, RngKey};
pub use sorted_map::{Entry, SortedMap, SortedSet};
pub use time::{Duration, Instant, WallTime};
pub use timers::Timers;
pub use work_time::WorkTime;

use serde::Serialize;

/// A server or client written as a state machine, with no async code, threads, locks, clocks,
/// sockets or files.
pub trait Machine {
    /// The type of event that the machine emits.
    type Event: Event;
    /// A snapshot of the machine's state, for inspection and tests.
    type View: Serialize;

    /// Handles one input. All side effects go through `cx`.
    fn handle(&mut self, input: Input, cx: &mut Context<'_, Self::Event>);

    /// The earliest time at which this machine needs [`Input::Woke`]. Waking it early is harmless.
    fn wake_at(&self) -> Option<Instant>;

    /// The current state.
    fn view(&self) -> Self::View;

    /// Adds the metrics that the real server would report now.
    fn scrape(&self, _: &mut Scrape) {}
}

/// Extracts the message from the payload of a caught panic.
pub fn panic_message(panic: &(dyn std::any::Any + Send)) -> &str {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("no message")
}
