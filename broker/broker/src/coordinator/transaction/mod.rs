//! Transactions (`kafka.coordinator.transaction`, KIP-98).
//!
//! ```text
//!   transaction_coordinator             request handling, partition loading and timeouts
//!   add_partitions_to_txn_manager       leader-side partition verification
//!   describe_transactions               admin requests
//!   transaction_marker_channel_manager  marker delivery to partition leaders
//!   transaction_log                     the __transaction_state record format
//!   transaction_metadata                the state machine of one transactional id
//! ```
//! Each module imports only from modules listed below it.
//!
//! Before 3.6, a leader does not check with the coordinator that its partition is in a transaction.
//! A batch that arrives after the marker, in the same epoch, becomes part of the producer's next
//! transaction. If there is no next transaction, the batch blocks consumers. KIP-890 fixes this in
//! two steps: leaders verify partitions (3.6), and transaction version 2 bumps the epoch for every
//! transaction (4.0).

mod add_partitions_to_txn_manager;
mod describe_transactions;
mod transaction_coordinator;
mod transaction_log;
mod transaction_marker_channel_manager;
mod transaction_metadata;

pub use add_partitions_to_txn_manager::{AddPartitionsToTxnManager, Verification};
pub use transaction_coordinator::{TransactionCoordinator, TransactionOutput};
pub use transaction_log::from_record;
pub use transaction_metadata::TransactionMetadata;
