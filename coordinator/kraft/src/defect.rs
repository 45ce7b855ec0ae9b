//! The injected defects of the KRaft quorum and controller. `kafka_wire::defect` says which defects
//! are kept.

machine::declare_defects! {
    // Elections
    /// A leader that is restarted goes on leading in its epoch.
    RestartsAsLeader,
    /// Votes are not written to `quorum-state`, so a restarted voter can vote again.
    ForgetsVote,
    /// A voter that has voted for one candidate also grants its vote to the next. An epoch can have
    /// two leaders.
    GrantsSecondVote,
    /// A follower that has lost its leader leads without an election. An assertion stops it.
    LeadsWithoutVotes,
    /// A voter whose pre-vote times out becomes a candidate.
    StandsWithoutPreVotes,
    /// A follower grants all pre-votes although it fetches from its leader.
    GrantsPreVotesWhileFetching,
    /// A candidate waits for its votes for ever.
    NeverRepeatsElection,
    /// A voter that has lost its pre-vote does not return to its leader.
    StaysProspective,
    /// A leader without a majority stays the leader, as before 3.7 (KAFKA-15489).
    SkipsCheckQuorum,

    // The metadata log
    /// A voter fetches the next records before it has flushed the last ones.
    FetchesWithoutFlushing,
    /// A leader commits records of earlier epochs as soon as a majority has them.
    CommitsOldEpochsByCounting,
    /// A leader ignores the last epoch of a follower's log.
    ComparesOnlyOffsets,
    /// A follower whose log has diverged removes all of it.
    TruncatesBelowHighWatermark,
    /// A broker takes all that it has fetched for committed. It acts on metadata that the next
    /// leader may discard.
    ObserversApplyUncommitted,
    /// Retention deletes records that no snapshot contains.
    DeletesLogWithoutSnapshot,
    /// A node that loads a metadata snapshot drops the configs of its topics.
    LoadsSnapshotWithoutConfigs,
    /// The copy from ZooKeeper leaves out the configs.
    CopiesWithoutConfigs,
    /// In dual write, the driver fails at every change, although ZooKeeper works.
    FailsDualWrite,
    /// Dual write leaves out new topics, so a rollback loses them.
    DualWriteSkipsNewTopics,
    /// Brokers in ZooKeeper mode get no StopReplica for a deleted topic, and keep its logs.
    SendsNoStopReplicaInMigration,
    /// A new controller finalizes the migration although it has the migration flag.
    FinalizesAtFailover,
    /// A new leader becomes the active controller before it has applied the records of earlier
    /// epochs. It decides on outdated metadata.
    ActivatesBeforeReplay,

    // Changes of the voters
    /// A leader changes the voters while the last change is not committed.
    ChangesTwoVotersAtOnce,
    /// A change of the voters is acknowledged when it is appended. The next leader may undo it.
    AnswersVoterChangeBeforeCommit,
    /// A restarted replica ignores the changes of the voters after its latest snapshot. It counts
    /// majorities among outdated voters.
    RecoversVotersOfSnapshot,

    // The controller
    /// Requests are answered when their records are written, not when they are committed.
    AnswersBeforeCommit,
    /// Every new controller writes the bootstrap records.
    RepeatsBootstrapRecords,
    /// A restarted broker gets the epoch of its previous registration.
    ReusesBrokerEpoch,
    /// A new controller fences the brokers that it has not heard from yet.
    GivesNoFreshSessions,
    /// Silent brokers are not fenced.
    NeverFences,
    /// A broker that is unfenced does not get the partitions that have no leader.
    ElectsNobodyOnUnfence,
    /// A broker that is fenced or shuts down leaves only the ISRs that it leads. It blocks acks=all
    /// in the others, and their leaders cannot add replicas.
    KeepsFencedFollowersInIsr,
    /// AlterPartition is accepted with an old partition epoch. A proposal that its leader has given
    /// up overwrites a later ISR.
    AcceptsStalePartitionEpoch,
    /// A leader outside the ISR is elected although unclean elections are disabled.
    AlwaysElectsUncleanly,
    /// Replicas remain eligible when the ISR is large enough to commit without them.
    KeepsElrWhenIsrRecovers,
    /// A replica remains eligible after an unclean shutdown.
    KeepsElrAfterUncleanShutdown,
    /// The last leader is elected after an unclean shutdown, although the ELR still has a replica
    /// with all committed records.
    PrefersLastLeaderToElr,
    /// Partitions that are added to a topic get one replica.
    AddsPartitionsWithOneReplica,
    /// A new value for a config that the topic already has is acknowledged, but not written.
    WritesOnlyNewConfigKeys,
}
