//! Injected bugs for ZooKeeper. Only those with a ticket number existed in a real release.
//!
//! A bug is listed here because a release had it, a lesson uses it, or it is the only way to test
//! that an invariant can report a particular violation. The bug's scenarios in
//! `tests/corpus/failing` name that invariant.

machine::declare_defects! {
    // Elections and epochs
    /// Half of the voters count as a quorum: both sides of an even split elect a leader.
    HalfIsQuorum,
    /// Every server ignores the votes of the others, and keeps voting for itself.
    AlwaysVotesForItself,
    /// A leader proposes its epoch while `acceptedEpoch` is still being written.
    ProposesUnwrittenEpoch,
    /// Recovery uses `currentEpoch` as `acceptedEpoch`. The server forgets which epoch it accepted,
    /// and may propose or accept the same epoch again.
    RecoveryForgetsAcceptedEpoch,
    /// A leader that has lost its followers continues to lead.
    LeadsWithoutQuorum,
    /// A serving follower has no read timeout. When partitioned from its leader, it serves stale
    /// data beyond syncLimit and never joins an election.
    FollowsSilentLeader,

    // Synchronisation and broadcast
    /// The leader never tells a follower to truncate its log (as before ZOOKEEPER-1154).
    NeverSendsTrunc,
    /// One transaction from a DIFF is missing from the follower's log (similar to ZOOKEEPER-4925).
    SkipsTransactionInDiff,
    /// A follower does not sync the snapshot that it takes after SNAP or TRUNC. A power loss
    /// removes history that it has acknowledged.
    AcksUnsyncedSnapshot,
    /// Transactions are acknowledged when written instead of when synced, regardless of
    /// `forceSync`.
    AcksBeforeSync,
    /// The leader skips every other zxid.
    SkipsZxids,
    /// A follower applies the next proposal before the committed one (similar to ZOOKEEPER-962).
    FollowerSwapsCommits,

    // Reads and writes
    /// The leader responds to its own clients' writes as soon as it proposes them, before a quorum
    /// has them.
    AnswersBeforeCommit,
    /// A commit also removes the outstanding changes of later proposals. The next write is
    /// validated against stale state, so a version or sequence number is assigned twice.
    CommitClearsOutstandingChanges,
    /// A `check` operation only tests that the znode exists. A multi that should fail takes effect.
    CheckIgnoresVersion,
    /// A failed multi keeps the effects of the operations before the failure.
    PartialMulti,
    /// The suffix of a sequential znode is its parent's current number of children.
    SequenceCountsChildren,
    /// The reply to a sequential create omits the suffix, so it names a znode that does not exist.
    AnswersRequestedPath,
    /// Transactions carry the leader's monotonic time, so a znode's ctime and mtime are not Unix
    /// timestamps.
    StampsMonotonicTime,
    /// `exists` does not see a znode that the last transaction created.
    ServesStaleReads,
    /// Replies to reads carry zxid 0, so a client does not know the latest zxid that it has seen.
    /// After a reconnect, its watches fire for changes that it has already read.
    ReadRepliesOmitZxid,
    /// A follower responds to `sync` without contacting the leader.
    FollowerAnswersSync,
    /// READ permission on a znode is enough to write to it.
    ReadersMayWrite,
    /// A new znode gets its parent's ACL instead of the requested one. Any client can write to a
    /// read-only znode.
    CreateInheritsParentAcl,

    // Sessions
    /// Session ids do not depend on when the server started. After a restart it gives a new client
    /// the id of an earlier session, which may still be open.
    ReusesSessionIds,
    /// closeSession does not delete the ephemeral znodes (similar to ZOOKEEPER-1367).
    KeepsEphemerals,
    /// A ping gets a reply but does not renew its session. The session of an idle, connected client
    /// expires.
    PingsDoNotTouchSession,
    /// A follower reports all sessions as active in every ping. The session of a dead client, and
    /// its ephemerals, outlive the timeout.
    TouchesAllSessions,
    /// A new leader doubles the timeout of the sessions that it inherits. A dead client's ephemeral
    /// znodes outlive the session timeout.
    InheritedSessionsExpireLate,
    /// When several sessions expire in the same tick, only the first is closed. The other sessions'
    /// ephemeral znodes remain until a new leader is elected.
    ClosesOneSessionPerTick,
    /// A client can resume a closed session.
    RevalidatesClosedSessions,
    /// A session that moves to another server is still owned by the old server. Its writes are
    /// rejected with a session-moved error.
    RevalidationKeepsOwner,
    /// A write that reaches the leader after its session has closed is executed.
    AcceptsWritesOfClosedSessions,
    /// A client's previous server can still submit writes for its session (as before
    /// ZOOKEEPER-417).
    AcceptsMovedSessions,

    // Watches
    /// SetWatches after a reconnect is acknowledged but ignored.
    ForgetsWatches,
    /// Watches are re-registered after a reconnect, but do not fire for changes made while the
    /// client was disconnected.
    SetWatchesMissesChanges,
    /// After a reconnect, watches fire although their znodes have not changed.
    SetWatchesFiresAll,

    // Bugs in released versions (docs/reference/historical-bugs.md)
    /// Fixed for 3.4.0: a follower writes `currentEpoch` at UPTODATE, after it has acknowledged
    /// NEWLEADER.
    Zookeeper1282 = "zookeeper-1282",
    /// Before 3.3.5 and 3.4.3: sessions created in a DIFF are missing from the snapshot that
    /// follows it (`synchronisation = snap-always`). If this server becomes the leader, it does not
    /// know those sessions.
    Zookeeper1367 = "zookeeper-1367",
    /// Before 3.4.6: the votes from an established ensemble form a quorum only if their rounds and
    /// zxids are equal. Otherwise no server can join the ensemble.
    Zookeeper1732 = "zookeeper-1732",
    /// Fixed in 3.4.9 and 3.5.3: a leader that cannot write its log stops serving, but keeps its
    /// followers by pinging them.
    Zookeeper2247 = "zookeeper-2247",
    /// Fixed in 3.4.11 and 3.5.4: a follower adopts the leader's zxid at the start of a DIFF. If
    /// the DIFF is interrupted and the in-memory database is retained, the follower never receives
    /// those transactions.
    Zookeeper2355 = "zookeeper-2355",
    /// Before 3.5.10 and 3.6.3: an in-memory database that is retained across elections keeps the
    /// tree from a SNAP that was interrupted before NEWLEADER. After the next DIFF, that tree
    /// exists only in memory. `synchronisation = diff-nolog` includes this bug.
    Zookeeper3642 = "zookeeper-3642",
    /// 3.5.10, 3.6.3–3.9.2: a follower stops following with a `NullPointerException` if a proposal
    /// from before NEWLEADER is committed before UPTODATE.
    Zookeeper4394 = "zookeeper-4394",
}
