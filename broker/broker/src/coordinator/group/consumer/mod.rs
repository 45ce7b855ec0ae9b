//! Groups that use the KIP-848 consumer protocol (`coordinator.group.modern.consumer`). Members
//! only send heartbeats. The coordinator computes a target assignment and reconciles each member
//! independently, while the other members continue to consume.
//!
//! ```text
//!   manager    request handling and record appends for this broker's consumer groups
//!   group      one group's epoch, members and target assignment
//!   member     reconciliation of one member with its target assignment
//!   assignors  target assignment computation
//!   records    the __consumer_offsets record format
//! ```
//! Each module imports only from modules listed below it. A group never mixes members of the two
//! protocols, as with `group.consumer.migration.policy=disabled`.

mod assignors;
mod group;
mod manager;
mod member;
mod records;

pub use manager::ConsumerGroupManager;
pub use records::{Change, ConsumerGroupRecord};
