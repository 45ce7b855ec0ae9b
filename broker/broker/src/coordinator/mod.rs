//! Coordinators: brokers that keep shared state of clients in an internal topic. The coordinator
//! for a name is the leader of the partition to which the name belongs.

mod group;
mod internal_topic;
mod transaction;

pub use group::{ClientRequest, GroupCoordinator, GroupOutput};
pub use transaction::{
    AddPartitionsToTxnManager, TransactionCoordinator, TransactionOutput, Verification,
};
