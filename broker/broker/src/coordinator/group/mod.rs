//! Consumer groups (`kafka.coordinator.group`).
//!
//! ```text
//!   group_coordinator    the groups of this broker: requests in, responses and records out
//!   offset_fetch         the two forms of OffsetFetch
//!   consumer             the groups with the protocol of KIP-848, without their offsets
//!   group_metadata       one classic group: its members, its generation; the offsets of any group
//!   group_context        what a group can use while it handles an input
//!   transactional_offsets    offsets that wait for the end of their transactions
//!   group_records        the records of __consumer_offsets
//! ```
//! Imports go down.
//!
//! If the offsets topic gets more partitions, groups move and lose their offsets at once. In Kafka
//! that happens only as the brokers are restarted.

mod consumer;
mod group_context;
mod group_coordinator;
mod group_metadata;
mod group_records;
mod offset_fetch;
mod transactional_offsets;

pub use group_context::ClientRequest;
pub use group_coordinator::{GroupCoordinator, GroupOutput};
