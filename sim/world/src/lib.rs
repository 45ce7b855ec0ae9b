//! A discrete-event simulation of hosts, networks, disks, clocks and processes.
//!
//! [`World`] runs machines of one type. Events are handled in the order of (time, sequence) in one
//! plain loop. All randomness comes from the seed, with a separate stream for each purpose.
//! [`World::fingerprint`] is one number for everything that happened; [`Trace`] writes it down.
//!
//! The network and the disks are our own, not madsim's: the failures we simulate need half-open
//! connections, retransmission and a page cache, and a loop is several times faster than a task per
//! message.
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
mod disk;
mod event_queue;
mod fault;
mod fingerprint;
mod hardware;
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

pub use panics::Panic;
pub use trace::Trace;
pub use world::*;
