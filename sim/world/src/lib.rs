//! A discrete-event simulation of hosts, networks, disks, clocks and processes.
//!
//! [`World`] runs the nodes, which are state machines of one type. A single loop handles events in
//! order of time and sequence number. All randomness derives from the seed, with a separate stream
//! for each purpose. [`World::fingerprint`] hashes everything that happened, and [`Trace`] records
//! it.
//!
//! The network and disks are implemented here rather than taken from madsim. The simulated failures
//! need half-open connections, retransmission and a page cache, and a loop is several times faster
//! than a task per message.
//!
//! ```text
//!   loop {
//!       while world.step_until(action.at).is_some() { /* check the step */ }
//!       world.advance_to(action.at);
//!       world.apply(&action.fault);
//!   }
//! ```

#![warn(missing_docs)]

mod arena;
mod clock;
mod connect_failures;
mod disk;
mod disks;
mod event_queue;
mod fault;
mod fingerprint;
pub mod guests;
mod hardware;
mod jvm_faults;
mod network;
mod network_card;
mod node;
mod node_context;
mod panics;
mod step;
mod tcp;
mod trace;
mod world;
mod world_state;

pub use disk::RevertedFile;
pub use panics::{Panic, catch_panic};
pub use trace::Trace;
pub use world::*;
