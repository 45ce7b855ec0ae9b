//! Every reason for which an invariant may leave something unjudged. None of them applies to an
//! expectation.

/// Declares each variant with its name in reports and its explanation.
macro_rules! declare_reasons {
    ($($variant:ident $name:literal $text:literal,)+) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum ExemptionReason {
            $($variant,)+
        }

        impl ExemptionReason {
            pub const ALL: &[Self] = &[$(Self::$variant,)+];

            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)+
                }
            }

            /// The explanation for users, as a clause about the subject.
            pub fn text(self) -> &'static str {
                match self {
                    $(Self::$variant => $text,)+
                }
            }
        }
    };
}

declare_reasons! {
    // Faults that explain a violation.
    ClockMoved "clock-moved"
        "the node's clock was shifted by enough to explain the timing error",
    IgnoredSyncs "ignored-syncs"
        "the node's disk ignored fsync",
    DiskErrors "disk-errors"
        "the node's disk was full, failing or corrupt",
    CorruptDisk "corrupt-disk"
        "the records were stored on a corrupted disk",
    LostRecords "lost-records"
        "a replica had lost records that the invariant depends on",
    RevivedRecords "revived-records"
        "the new leader still had records that the previous leader had lost",
    NoLiveReplica "no-live-replica"
        "all replicas are offline, so the ZooKeeper-mode controller has not initialised the \
         partition",
    IncompatibleNode "incompatible-node"
        "the node's Kafka version or configuration is incompatible with the cluster metadata",
    DeletedTopic "deleted-topic"
        "the records, offsets or epochs may be those of a deleted topic",
    ForeignBrokers "foreign-brokers"
        "clients may have connected to another cluster's brokers",
    Guests "guests"
        "the violation may have been caused by a request from the test's own code, which the \
         black-box checks cannot observe",

    // Conditions under which an invariant is suspended.
    Faulted "faulted"
        "the node was down, paused, partitioned or very slow, so no time limits applied",
    SlowQuorum "slow-quorum"
        "the node was slow enough for elections to time out",
    CatchingUp "catching-up"
        "the node was replicating a backlog or was throttled",
    OffsetsNotDurable "offsets-not-durable"
        "__consumer_offsets was deleted or is not compacted",
    LostMetadata "lost-metadata"
        "committed metadata was lost, or a majority of the voters lost their disks",

    // States in which a suspected violation may be legitimate.
    BeingRemoved "being-removed"
        "the topic or one of its replicas was being removed",
    NewConfig "new-config"
        "the broker may not have received the new config or assignment yet",
    RemovedRecords "removed-records"
        "retention or compaction had removed the records",
    ExpiredProducer "expired-producer"
        "the producer id may have expired",
    ReplacedCoordinator "replaced-coordinator"
        "a replaced or loading coordinator was still responding",
    UnreplicatedWrite "unreplicated-write"
        "the new leader may be missing a write that had not been replicated",
    QueuedRequest "queued-request"
        "the request was queued behind another request that was waiting for replication",
    UnavailableCoordinator "unavailable-coordinator"
        "the leader could not reach the transaction coordinator",
    PendingIsrChange "pending-isr-change"
        "the leader was waiting for an ISR change to complete",
    Reassignment "reassignment"
        "leaders are not rebalanced during a reassignment",
    StaticMember "static-member"
        "a static member may have rejoined (KAFKA-13435)",
    ConcurrentCommand "concurrent-command"
        "another admin command for the topic may have been in progress",
    ReplacedController "replaced-controller"
        "a replaced controller may still have been responding",
    MissedRequest "missed-request"
        "the broker may have missed a controller request, such as LeaderAndIsr, that is not \
         resent (KIP-550)",
    CopiedIsr "copied-isr"
        "the migration had copied the ISR from ZooKeeper unchanged",
    SyncInProgress "sync-in-progress"
        "a replica does not have to wait for fsync after a leader change, restart or config \
         change",
    RetentionBytes "retention-bytes"
        "the log may have exceeded retention.bytes",
    OutOfSyncFollower "out-of-sync-follower"
        "a follower outside the ISR may have had older records at the same offsets",
    UnknownTransaction "unknown-transaction"
        "the coordinator's state of the transaction had not been observed",
    UnknownTimestamp "unknown-timestamp"
        "the test's own code may have given the records old timestamps",

    // Parts of a recovery that Kafka does not owe.
    TornWrite "torn-write"
        "ZooKeeper does not start after a torn write",
    LastReplicaLost "last-replica-lost"
        "the partition stays offline because its last in-sync replica is lost",
    ReplicasLost "replicas-lost"
        "recovery depends on a partition that has lost too many replicas",
    KnownBrokersLost "known-brokers-lost"
        "all brokers in the client's metadata are down (KIP-899)",
    ClientReplaced "client-replaced"
        "the client exited, and another one took over its transactional id or instance id",
}
