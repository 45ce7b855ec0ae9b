//! Groups with the consumer protocol of KIP-848 (`coordinator.group.modern.consumer`). Their
//! members only send heartbeats. The coordinator computes who is to have which partition, and moves
//! each member there on its own, while the others go on reading.
//!
//! ```text
//!   manager      the consumer groups of this broker: requests in, responses and records out
//!   group        one group: its epoch, its members and its target assignment
//!   member       one member on its way to its target
//!   assignors    compute a target assignment
//!   records      the records of __consumer_offsets
//! ```
//! Imports go down. A group has the members of only one protocol at a time, as with
//! `group.consumer.migration.policy=disabled`.

mod assignors;
mod group;
mod manager;
mod member;
mod records;

pub use manager::ConsumerGroupManager;
pub use records::ConsumerGroupRecord;
