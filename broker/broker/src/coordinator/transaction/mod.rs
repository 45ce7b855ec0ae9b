//! Transactions (`kafka.coordinator.transaction`, KIP-98).
//!
//! ```text
//!   transaction_coordinator    the transactional ids of this broker: requests, loading, timeouts
//!   add_partitions_to_txn_manager    the side of a leader, which asks the coordinators
//!   describe_transactions      the answers to admin clients
//!   transaction_marker_channel_manager    sends markers to the leaders of partitions
//!   transaction_log            the records of __transaction_state
//!   transaction_metadata       one transactional id and its transitions
//! ```
//! Imports go down.
//!
//! Before 3.6, a leader does not ask the coordinator whether its partition is in a transaction. A
//! batch that arrives after its marker, in the same epoch, becomes a part of the producer's next
//! transaction, and blocks consumers if there is none. KIP-890 mends that in two steps: leaders
//! verify partitions (3.6), and with version 2 (4.0) every transaction has an epoch of its own.

mod add_partitions_to_txn_manager;
mod describe_transactions;
mod transaction_coordinator;
mod transaction_log;
mod transaction_marker_channel_manager;
mod transaction_metadata;

pub use add_partitions_to_txn_manager::{AddPartitionsToTxnManager, Verification};
pub use transaction_coordinator::{TransactionCoordinator, TransactionOutput};
