//! Cluster states in which an invariant cannot distinguish a violation from legitimate Kafka
//! behaviour. The invariant is then not evaluated for the affected subject (a partition, client,
//! group or transactional id), and reports list the subject, the interval and the reason.
//!
//! Unlike an [`Exemption`](crate::Exemption), a skip reason is a cluster state rather than a fault.
//! It is recorded only when it suppresses a suspected violation.

use machine::Instant;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SkipReason {
    DeletedTopic,
    BeingRemoved,
    LostData,
    NewConfig,
    RemovedRecords,
    ExpiredProducer,
    ReplacedCoordinator,
    UnreplicatedWrite,
    QueuedRequest,
    UnavailableCoordinator,
    PendingIsrChange,
    Reassignment,
    StaticMember,
    ConcurrentCommand,
    ReplacedController,
    MissedRequest,
    CorruptEpoch,
    CopiedIsr,
    SyncInProgress,
    RetentionBytes,
    OutOfSyncFollower,
    UnknownTransaction,
    UnknownTimestamp,
}

impl SkipReason {
    pub const ALL: [Self; 23] = [
        Self::DeletedTopic,
        Self::BeingRemoved,
        Self::LostData,
        Self::NewConfig,
        Self::RemovedRecords,
        Self::ExpiredProducer,
        Self::ReplacedCoordinator,
        Self::UnreplicatedWrite,
        Self::QueuedRequest,
        Self::UnavailableCoordinator,
        Self::PendingIsrChange,
        Self::Reassignment,
        Self::StaticMember,
        Self::ConcurrentCommand,
        Self::ReplacedController,
        Self::MissedRequest,
        Self::CorruptEpoch,
        Self::CopiedIsr,
        Self::SyncInProgress,
        Self::RetentionBytes,
        Self::OutOfSyncFollower,
        Self::UnknownTransaction,
        Self::UnknownTimestamp,
    ];

    /// Returns the name of the skip reason and a user-facing clause that explains it.
    pub fn describe(self) -> (&'static str, &'static str) {
        match self {
            Self::DeletedTopic => {
                ("topic-deleted", "the topic was deleted before the invariant could be evaluated")
            }
            Self::BeingRemoved => {
                ("being-removed", "the topic or one of its replicas was being removed")
            }
            Self::LostData => ("lost-data", "a replica had lost records"),
            Self::NewConfig => {
                ("new-config", "the broker may not have received the new config yet")
            }
            Self::RemovedRecords => {
                ("removed-records", "retention or compaction had removed the records")
            }
            Self::ExpiredProducer => ("expired-producer", "the producer id may have expired"),
            Self::ReplacedCoordinator => {
                ("replaced-coordinator", "a replaced or loading coordinator was still responding")
            }
            Self::UnreplicatedWrite => (
                "unreplicated-write",
                "the new leader may be missing a write that had not been replicated",
            ),
            Self::QueuedRequest => (
                "queued-request",
                "the request was queued behind another request that was waiting for replication",
            ),
            Self::UnavailableCoordinator => (
                "unavailable-coordinator",
                "the leader could not reach the transaction coordinator",
            ),
            Self::PendingIsrChange => {
                ("pending-isr-change", "the leader was waiting for an ISR change to complete")
            }
            Self::Reassignment => {
                ("reassignment", "leaders are not rebalanced during a reassignment")
            }
            Self::StaticMember => {
                ("static-member", "a static member may have rejoined (KAFKA-13435)")
            }
            Self::ConcurrentCommand => (
                "concurrent-command",
                "another admin command for the topic may have been in progress",
            ),
            Self::ReplacedController => {
                ("replaced-controller", "a replaced controller may still have been responding")
            }
            Self::MissedRequest => (
                "missed-request",
                "the broker may have missed a controller request, such as LeaderAndIsr, that \
                 is not resent (KIP-550)",
            ),
            Self::CorruptEpoch => {
                ("corrupt-epoch", "disk corruption may have changed the leader epochs in the log")
            }
            Self::CopiedIsr => {
                ("copied-isr", "the migration had copied the ISR from ZooKeeper unchanged")
            }
            Self::SyncInProgress => (
                "sync-in-progress",
                "a replica does not have to wait for fsync after a leader change, restart or \
                 config change",
            ),
            Self::RetentionBytes => {
                ("retention-bytes", "the log may have exceeded retention.bytes")
            }
            Self::OutOfSyncFollower => (
                "out-of-sync-follower",
                "a follower outside the ISR may have had older records at the same offsets",
            ),
            Self::UnknownTransaction => (
                "unknown-transaction",
                "the coordinator's state of the transaction had not been observed",
            ),
            Self::UnknownTimestamp => (
                "unknown-timestamp",
                "the test's own code may have given the records old timestamps",
            ),
        }
    }
}

/// An interval during which an invariant was not evaluated for a partition, client, group or
/// transactional id, and the reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Skip {
    pub reason: SkipReason,
    /// A partition, client, group or transactional id.
    pub subject: String,
    pub first_at: Instant,
    pub last_at: Instant,
}
