//! Turns off the imitated bugs that can destroy data, because a local cluster's files are real.
//!
//! Two more defences cover the bugs that have no switch: the live disk stops at its first I/O
//! error, and it saves the records that a replica truncates (`Disk::back_up`).

use broker::config::KafkaConfig;
use kafka_wire::release::broker_mechanisms::{FetchFencing, PartitionIncrease};
use kafka_wire::release::kraft_mechanisms::{DirectoryAssignment, RecoveryIoError};
use zookeeper::mechanism::{EmptyLog, Mechanisms};

/// Each comment names the known issue that the line prevents.
pub(crate) fn disable_destructive_bugs(config: &mut KafkaConfig) {
    // recovery-deletes-log
    config.kraft_mechanisms.recovery_io_error = RecoveryIoError::Exits;
    // replaced-disk-erases-elr
    if config.kraft_mechanisms.directory_assignment == DirectoryAssignment::ErasesElr {
        config.kraft_mechanisms.directory_assignment = DirectoryAssignment::KeepsElr;
    }
    // concurrent-partition-increase
    config.mechanisms.partition_increase = PartitionIncrease::Conditional;
    // follower-joins-in-old-epoch
    config.mechanisms.fetch_fencing = FetchFencing::On;
    // cancellation-removes-last-replica
    config.keeps_last_in_sync_replica = true;
}

/// The safest variant of each mechanism. A server also starts after a full disk has left a
/// transaction log without a header.
pub(crate) fn zookeeper_mechanisms() -> Mechanisms {
    Mechanisms { empty_log: EmptyLog::Removed, ..Mechanisms::default() }
}
