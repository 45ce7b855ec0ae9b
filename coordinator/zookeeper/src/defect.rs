//! The injected defects of ZooKeeper. No version had them, except those with a ticket.
//!
//! A defect is here because a release had it, a lesson uses it, or it is the only proof that a
//! check can report one of its violations. Its scenarios in `scenarios/failing` name that check.

machine::declare_defects! {
    // Elections and epochs
    /// Half of the voters count as a quorum: both sides of an even split elect a leader.
    HalfIsQuorum,
    /// Every server ignores the votes of the others, and keeps voting for itself.
    AlwaysVotesForItself,
    /// A leader proposes its epoch while `acceptedEpoch` is still being written.
    ProposesUnwrittenEpoch,
    /// Recovery takes `currentEpoch` for `acceptedEpoch`. The server forgets its promise, and may
    /// propose or promise the same epoch again.
    RecoveryForgetsAcceptedEpoch,
    /// A leader that has lost its followers continues to lead.
    LeadsWithoutQuorum,
    /// A serving follower has no read timeout. Cut off from its leader, it serves stale data beyond
    /// syncLimit and takes part in no election.
    FollowsSilentLeader,

    // Synchronisation and broadcast
    /// A leader never lets a follower truncate its log (as before ZOOKEEPER-1154).
    NeverSendsTrunc,
    /// One transaction of a DIFF is missing in the follower's log (ZOOKEEPER-4925 was of this
    /// kind).
    SkipsTransactionInDiff,
    /// A follower does not sync the snapshot that it takes after SNAP or TRUNC. A power loss
    /// removes history that it has acknowledged.
    AcksUnsyncedSnapshot,
    /// Transactions are acknowledged when written, not when synced, whatever `forceSync` is.
    AcksBeforeSync,
    /// A leader leaves out every other zxid.
    SkipsZxids,
    /// A follower applies the next proposal before the one that is committed (ZOOKEEPER-962 was of
    /// this kind).
    FollowerSwapsCommits,

    // Reads and writes
    /// The leader answers its own clients' writes when it proposes them, before a quorum has them.
    AnswersBeforeCommit,
    /// A commit also removes the outstanding changes of later proposals. The next write is checked
    /// against an old state: a version or a sequence number is given out twice.
    CommitClearsOutstandingChanges,
    /// A check only tests that its znode exists. A multi that must fail takes effect.
    CheckIgnoresVersion,
    /// A multi that fails keeps the effects of the parts before the failure.
    PartialMulti,
    /// The suffix of a sequential znode is the number of children.
    SequenceCountsChildren,
    /// The reply to a sequential create lacks the suffix: it names a znode that does not exist.
    AnswersRequestedPath,
    /// Transactions carry the leader's monotonic time. The ctime and mtime of a znode are not the
    /// time since 1970.
    StampsMonotonicTime,
    /// exists does not see a znode that the last transaction has created.
    ServesStaleReads,
    /// Replies to reads carry zxid 0, so a client does not know what it has seen. After a
    /// reconnect, its watches fire for changes that it has already read.
    ReadRepliesOmitZxid,
    /// A follower answers sync without asking the leader.
    FollowerAnswersSync,
    /// The permission to read a znode is enough to write to it.
    ReadersMayWrite,
    /// A new znode gets the access control list of its parent instead of the requested one. Anybody
    /// can write to a read-only znode.
    CreateInheritsParentAcl,

    // Sessions
    /// Session ids do not depend on when the server started. After a restart it gives a new client
    /// the id of an earlier session, which may still be open.
    ReusesSessionIds,
    /// closeSession does not delete the ephemeral znodes (ZOOKEEPER-1367 was of this kind).
    KeepsEphemerals,
    /// A ping is answered but does not touch its session. The session of an idle, connected client
    /// expires.
    PingsDoNotTouchSession,
    /// A follower reports all sessions as active in every ping. The session of a dead client, and
    /// its ephemerals, outlive the timeout.
    TouchesAllSessions,
    /// A new leader grants the sessions that it inherits twice their timeout. The ephemerals of a
    /// dead client outlive the timeout.
    InheritedSessionsExpireLate,
    /// Of the sessions that expire in the same tick, only the first is closed. The ephemerals of
    /// the others stay until there is a new leader.
    ClosesOneSessionPerTick,
    /// A client may continue a session that has been closed.
    RevalidatesClosedSessions,
    /// A session that moves to another server still belongs to the old one. The writes of its
    /// client are refused as those of a moved session.
    RevalidationKeepsOwner,
    /// A write that reaches the leader after the end of its session is executed.
    AcceptsWritesOfClosedSessions,
    /// A server that a client has left may still write for it (as before ZOOKEEPER-417).
    AcceptsMovedSessions,

    // Watches
    /// SetWatches after a reconnect is acknowledged and forgotten.
    ForgetsWatches,
    /// Watches are set again after a reconnect, but do not fire for changes in the meantime.
    SetWatchesMissesChanges,
    /// After a reconnect, watches fire although their znodes have not changed.
    SetWatchesFiresAll,

    // Bugs of released versions (docs/reference/historical-bugs.md)
    /// Fixed for 3.4.0: a follower writes `currentEpoch` at UPTODATE, after it has acknowledged
    /// NEWLEADER.
    Zookeeper1282 = "zookeeper-1282",
    /// Before 3.3.5 and 3.4.3: sessions that are created in a DIFF are missing in the snapshot that
    /// follows it (`synchronisation = snap-always`). As a leader, this server does not know them.
    Zookeeper1367 = "zookeeper-1367",
    /// Before 3.4.6: the votes of an established ensemble only count together if their rounds and
    /// zxids are equal. Otherwise no server can join it.
    Zookeeper1732 = "zookeeper-1732",
    /// Fixed in 3.4.9 and 3.5.3: a leader that cannot write its log stops serving, but keeps its
    /// followers by pinging them.
    Zookeeper2247 = "zookeeper-2247",
    /// Fixed in 3.4.11 and 3.5.4: a follower adopts the leader's zxid when a DIFF begins. If the
    /// DIFF breaks off and the database is retained, it never gets these transactions.
    Zookeeper2355 = "zookeeper-2355",
    /// Before 3.5.10 and 3.6.3: a retained database keeps the tree of a SNAP that broke off before
    /// NEWLEADER. After the next DIFF that tree is on no disk. `synchronisation = diff-nolog`
    /// includes this.
    Zookeeper3642 = "zookeeper-3642",
    /// 3.5.10, 3.6.3–3.9.2: a follower gives up with a `NullPointerException` if a proposal from
    /// before NEWLEADER is committed before UPTODATE.
    Zookeeper4394 = "zookeeper-4394",
}
