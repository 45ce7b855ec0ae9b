//! The states in which an invariant cannot tell a violation from what Kafka may do. It is then not
//! evaluated for that subject, and reports list the subject, the interval and the reason.
//!
//! Unlike an [`Exemption`](crate::Exemption), a reason is a state of the cluster and not a fault. It
//! is recorded only when it keeps a suspected violation from being reported.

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
}

impl SkipReason {
    pub const ALL: [Self; 19] = [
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
    ];

    /// Its name, and why it applies as a clause about its subject.
    pub fn describe(self) -> (&'static str, &'static str) {
        match self {
            Self::DeletedTopic => ("topic-deleted", "its topic was deleted meanwhile"),
            Self::BeingRemoved => ("being-removed", "its topic or a replica was being removed"),
            Self::LostData => ("lost-data", "a replica had lost data from its disk"),
            Self::NewConfig => ("new-config", "the broker may not have known the new config yet"),
            Self::RemovedRecords => {
                ("removed-records", "retention or compaction had removed the records")
            }
            Self::ExpiredProducer => ("expired-producer", "the producer id may have expired"),
            Self::ReplacedCoordinator => {
                ("replaced-coordinator", "a replaced or loading coordinator still answered")
            }
            Self::UnreplicatedWrite => {
                ("unreplicated-write", "a new leader may lack a write that was not replicated")
            }
            Self::QueuedRequest => {
                ("queued-request", "its request was behind one that waited for replicas")
            }
            Self::UnavailableCoordinator => {
                ("unavailable-coordinator", "the leader could not ask the transaction coordinator")
            }
            Self::PendingIsrChange => {
                ("pending-isr-change", "the leader was waiting for a change of its ISR")
            }
            Self::Reassignment => ("reassignment", "no leaders are moved during a reassignment"),
            Self::StaticMember => {
                ("static-member", "a static member may have rejoined (KAFKA-13435)")
            }
            Self::ConcurrentCommand => {
                ("concurrent-command", "another command for its topic may have been in progress")
            }
            Self::ReplacedController => {
                ("replaced-controller", "a replaced controller may still have answered")
            }
            Self::MissedRequest => {
                ("missed-request", "the controller tells a broker only once (KIP-550)")
            }
            Self::CorruptEpoch => {
                ("corrupt-epoch", "a damaged disk may have changed its leader epochs")
            }
            Self::CopiedIsr => ("copied-isr", "the migration had copied its ISR unchanged"),
            Self::SyncInProgress => {
                ("sync-in-progress", "a new leader, process or config need not wait for a sync")
            }
        }
    }
}

/// The times at which one invariant skipped one subject for one reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Skip {
    pub reason: SkipReason,
    /// A partition, client, group or transactional id.
    pub subject: String,
    pub first_at: Instant,
    pub last_at: Instant,
}
