//! The leader's state for one follower (`LearnerHandler`): its stage, when it was last heard from,
//! and how it is synchronised.

use std::collections::VecDeque;
use std::sync::Arc;

use machine::{Conn, Duration, Instant, defect};

use crate::config::QuorumPeerConfig;
use crate::event::{Cx, QuorumPeerEvent};
use crate::id::{Epoch, ServerId, Zxid};
use crate::server::zk_database::ZkDatabase;
use crate::txn::TxnLogEntry;
use crate::wire::quorum_packet::{
    PROTOCOL_VERSION, QuorumPacket, QuorumPacketStream, encode_snapshot,
};

/// One connection on the leader's quorum port.
#[derive(Debug)]
pub struct LearnerHandler {
    conn: Conn,
    sid: Option<ServerId>,
    is_observer: bool,
    stage: LearnerStage,
    pub stream: QuorumPacketStream,
    /// The follower's last zxid when it connected.
    peer_last_zxid: Zxid,
    /// The connection is closed if no packet arrives by then; `NEVER` while the follower waits for
    /// the leader.
    deadline: Instant,
    /// The last tick in which the follower counts towards the leader's quorum.
    tick_of_next_ack_deadline: u64,
    sync_limit_check: SyncLimitCheck,
}

/// The progress of a follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LearnerStage {
    AwaitingFollowerInfo,
    /// The follower is waiting for the new epoch.
    AwaitingEpoch,
    AwaitingAckEpoch,
    /// The follower is waiting for the leader to synchronise it.
    EpochAcked,
    /// The leader has sent its history and NEWLEADER.
    AwaitingNewLeaderAck,
    /// The follower is waiting for UPTODATE.
    NewLeaderAcked,
    Active,
}

impl LearnerHandler {
    pub fn new(conn: Conn, tick: u64, config: &QuorumPeerConfig, now: Instant) -> Self {
        Self {
            conn,
            sid: None,
            is_observer: false,
            stage: LearnerStage::AwaitingFollowerInfo,
            stream: QuorumPacketStream::new(),
            peer_last_zxid: Zxid::ZERO,
            deadline: now + config.init_timeout(),
            tick_of_next_ack_deadline: tick + config.init_limit + config.sync_limit,
            sync_limit_check: SyncLimitCheck::default(),
        }
    }

    pub fn conn(&self) -> Conn {
        self.conn
    }

    /// The id of the follower, once it has sent it.
    pub fn sid(&self) -> Option<ServerId> {
        self.sid
    }

    pub fn stage(&self) -> LearnerStage {
        self.stage
    }

    pub fn deadline(&self) -> Instant {
        self.deadline
    }

    /// Whether the follower counts towards the leader's quorum. As in `LearnerHandler.synced`, this
    /// includes followers that are being synchronised.
    pub fn is_synced(&self, tick: u64) -> bool {
        self.tick_of_next_ack_deadline >= tick
    }

    /// Whether the learner is an observer, which receives transactions only once they are
    /// committed.
    pub fn is_observer(&self) -> bool {
        self.is_observer
    }

    /// Whether the learner receives every proposal and commit.
    pub fn is_forwarding(&self) -> bool {
        self.stage >= LearnerStage::AwaitingNewLeaderAck
    }

    /// Whether the follower has not acknowledged a proposal within `limit`.
    pub fn is_slow(&self, limit: Duration, now: Instant) -> bool {
        self.stage == LearnerStage::Active
            && self.sync_limit_check.current.is_some_and(|(_, since)| since + limit <= now)
    }

    pub fn introduce(
        &mut self,
        sid: ServerId,
        is_observer: bool,
        config: &QuorumPeerConfig,
        now: Instant,
    ) {
        self.sid = Some(sid);
        self.is_observer = is_observer;
        self.enter_stage(LearnerStage::AwaitingEpoch, config, now);
    }

    pub fn ack_epoch(&mut self, last_zxid: Zxid, config: &QuorumPeerConfig, now: Instant) {
        self.peer_last_zxid = last_zxid;
        self.enter_stage(LearnerStage::EpochAcked, config, now);
    }

    pub fn enter_stage(&mut self, stage: LearnerStage, config: &QuorumPeerConfig, now: Instant) {
        assert!(
            stage as u8 == self.stage as u8 + 1,
            "a learner cannot go from {:?} to {stage:?}",
            self.stage
        );
        self.stage = stage;
        self.extend_deadline(config, now);
    }

    /// Records that a packet arrived.
    pub fn heard_from(&mut self, tick: u64, config: &QuorumPeerConfig, now: Instant) {
        self.extend_deadline(config, now);
        if self.stage == LearnerStage::Active {
            self.tick_of_next_ack_deadline = tick + config.sync_limit;
        }
    }

    fn extend_deadline(&mut self, config: &QuorumPeerConfig, now: Instant) {
        use LearnerStage::*;
        self.deadline = match self.stage {
            AwaitingEpoch | EpochAcked | NewLeaderAcked => Instant::NEVER,
            Active => now + config.sync_timeout(),
            AwaitingFollowerInfo | AwaitingAckEpoch | AwaitingNewLeaderAck => {
                now + config.init_timeout()
            }
        };
    }

    /// Records that a proposal was sent.
    pub fn proposal_sent(&mut self, zxid: Zxid, now: Instant) {
        if self.stage >= LearnerStage::NewLeaderAcked && !self.is_observer {
            self.sync_limit_check.update_proposal(zxid, now);
        }
    }

    /// Records that everything up to `zxid` is acknowledged.
    pub fn proposal_acked(&mut self, zxid: Zxid) {
        self.sync_limit_check.update_ack(zxid);
    }

    pub fn send(&self, packet: &QuorumPacket, cx: &mut Cx) {
        cx.send(self.conn, packet.encode());
    }

    pub fn send_leader_info(&mut self, epoch: Epoch, config: &QuorumPeerConfig, cx: &mut Cx) {
        self.enter_stage(LearnerStage::AwaitingAckEpoch, config, cx.now());
        self.send(&QuorumPacket::LeaderInfo { epoch, protocol: PROTOCOL_VERSION }, cx);
    }

    /// Sends the transactions that the follower is missing, then all proposed but uncommitted ones,
    /// then NEWLEADER. From now on the follower receives every proposal and commit, so it gets
    /// everything in zxid order and without gaps.
    pub fn sync_follower(
        &mut self,
        epoch: Epoch,
        uncommitted: &[Arc<TxnLogEntry>],
        db: &ZkDatabase,
        config: &QuorumPeerConfig,
        cx: &mut Cx,
    ) {
        let peer_last = self.peer_last_zxid;
        let leader_last = db.last_zxid();
        let mut across_epochs = config.release.truncates_across_epochs;
        defect!(cx, NeverSendsTrunc => across_epochs = true);
        let SyncPlan { mut mode, send_from } =
            plan_sync(peer_last, leader_last, db.committed_log(), across_epochs);
        defect!(cx, NeverSendsTrunc if matches!(mode, SyncMode::Trunc(_)) => mode = SyncMode::Diff);
        let (name, packet) = match mode {
            SyncMode::Diff => ("DIFF", QuorumPacket::Diff { zxid: leader_last }),
            SyncMode::Trunc(zxid) => ("TRUNC", QuorumPacket::Trunc { zxid }),
            SyncMode::Snap => ("SNAP", QuorumPacket::Snap { zxid: leader_last }),
        };
        cx.emit(QuorumPeerEvent::FollowerSyncStarted {
            follower: self.sid.expect("a learner sends its id before it acknowledges the epoch"),
            mode: name,
            follower_last_zxid: peer_last,
            leader_last_zxid: leader_last,
        });
        self.send(&packet, cx);
        if mode == SyncMode::Snap {
            cx.send(self.conn, encode_snapshot(db.tree()));
        }
        for entry in db.committed_log().iter().skip(send_from) {
            self.send(&QuorumPacket::Proposal(entry.clone()), cx);
            self.send(&QuorumPacket::Commit { zxid: entry.header.zxid }, cx);
        }
        if !self.is_observer {
            for entry in uncommitted {
                self.send(&QuorumPacket::Proposal(entry.clone()), cx);
            }
        }
        self.send(&QuorumPacket::NewLeader { zxid: Zxid::new(epoch, 0) }, cx);
        self.enter_stage(LearnerStage::AwaitingNewLeaderAck, config, cx.now());
    }
}

/// Measures how long proposals wait for their acknowledgement. One proposal is timed at a time;
/// when it is acknowledged, timing moves to the latest proposal sent in the meantime
/// (`LearnerHandler.SyncLimitCheck`).
#[derive(Clone, Copy, Debug, Default)]
struct SyncLimitCheck {
    current: Option<(Zxid, Instant)>,
    last: Option<(Zxid, Instant)>,
}

impl SyncLimitCheck {
    fn update_proposal(&mut self, zxid: Zxid, now: Instant) {
        let place = if self.current.is_none() { &mut self.current } else { &mut self.last };
        *place = Some((zxid, now));
    }

    fn update_ack(&mut self, zxid: Zxid) {
        if self.current.is_some_and(|(waiting, _)| waiting <= zxid) {
            self.current = self.last.take().filter(|(waiting, _)| *waiting > zxid);
        }
    }
}

/// How a follower is synchronised with the leader's history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SyncMode {
    /// The follower keeps its history and receives the missing transactions.
    Diff,
    /// The follower first truncates its log after this zxid.
    Trunc(Zxid),
    /// The follower receives the whole tree.
    Snap,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct SyncPlan {
    mode: SyncMode,
    /// The index in the committed log of the first transaction to send. Equal to the log's length
    /// if there is nothing to send.
    send_from: usize,
}

/// Chooses DIFF, TRUNC or SNAP from the last zxids of follower and leader and the leader's
/// committed log (`LearnerHandler.syncFollower`).
fn plan_sync(
    peer_last: Zxid,
    leader_last: Zxid,
    committed_log: &VecDeque<Arc<TxnLogEntry>>,
    truncates_across_epochs: bool,
) -> SyncPlan {
    // A zxid with counter 0 belongs to a NEWLEADER, not a transaction, so there is nothing to
    // truncate.
    let truncate = |to| if peer_last.counter() == 0 { SyncMode::Diff } else { SyncMode::Trunc(to) };
    let without_log = |mode| SyncPlan { mode, send_from: committed_log.len() };
    let (Some(first), Some(last)) = (committed_log.front(), committed_log.back()) else {
        // If the committed log is empty, the zxids can only be compared directly (since 3.5, the
        // log then covers exactly the last zxid).
        return without_log(match peer_last {
            zxid if zxid == leader_last => SyncMode::Diff,
            zxid if zxid > leader_last && zxid.counter() != 0 => SyncMode::Trunc(leader_last),
            _ => SyncMode::Snap,
        });
    };
    let min = first.header.zxid;
    let max = last.header.zxid;
    if peer_last == leader_last || peer_last == max {
        return without_log(SyncMode::Diff);
    }
    if peer_last > max {
        return without_log(truncate(max));
    }
    if peer_last < min {
        return without_log(SyncMode::Snap);
    }
    let send_from = committed_log.partition_point(|entry| entry.header.zxid <= peer_last);
    let previous = committed_log[send_from - 1].header.zxid;
    // Transactions that the leader does not have are truncated before the follower gets the missing
    // ones (ZOOKEEPER-1154).
    let mode = if previous == peer_last { SyncMode::Diff } else { truncate(previous) };
    let crosses_epochs = committed_log[send_from].header.zxid.epoch() != peer_last.epoch();
    if mode != SyncMode::Diff && crosses_epochs && !truncates_across_epochs {
        return without_log(SyncMode::Snap);
    }
    SyncPlan { mode, send_from }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::SessionId;
    use crate::txn::{Txn, TxnHeader};

    fn zxid(epoch: u32, counter: u32) -> Zxid {
        Zxid::new(Epoch(epoch), counter)
    }

    fn committed_log() -> VecDeque<Arc<TxnLogEntry>> {
        let entries = [zxid(1, 3), zxid(1, 4), zxid(3, 1), zxid(3, 2)].map(|zxid| {
            let header = TxnHeader { session: SessionId(1), cxid: 0, zxid, time_ms: 0 };
            Arc::new(TxnLogEntry::new(header, Txn::CloseSession))
        });
        entries.into()
    }

    #[test]
    fn sync_sends_a_snapshot_instead_of_truncating_across_epochs() {
        let mode = |peer_last| plan_sync(peer_last, zxid(3, 2), &committed_log(), false).mode;
        assert_eq!(mode(zxid(1, 9)), SyncMode::Snap);
        assert_eq!(mode(zxid(2, 5)), SyncMode::Snap);
        assert_eq!(mode(zxid(1, 4)), SyncMode::Diff);
        assert_eq!(mode(zxid(2, 0)), SyncMode::Diff);
        assert_eq!(mode(zxid(3, 7)), SyncMode::Trunc(zxid(3, 2)));
    }

    #[test]
    fn sync_sends_missing_transactions_and_truncates_divergent_ones() {
        let cases = [
            (zxid(3, 2), SyncMode::Diff, 4),
            (zxid(1, 4), SyncMode::Diff, 2),
            (zxid(1, 3), SyncMode::Diff, 1),
            (zxid(1, 2), SyncMode::Snap, 4),
            (zxid(3, 7), SyncMode::Trunc(zxid(3, 2)), 4),
            (zxid(4, 0), SyncMode::Diff, 4),
            (zxid(2, 5), SyncMode::Trunc(zxid(1, 4)), 2),
            (zxid(1, 9), SyncMode::Trunc(zxid(1, 4)), 2),
        ];
        for (peer_last, mode, send_from) in cases {
            let plan = plan_sync(peer_last, zxid(3, 2), &committed_log(), true);
            assert_eq!(plan, SyncPlan { mode, send_from }, "{peer_last}");
        }
    }

    #[test]
    fn sync_without_a_committed_log_compares_only_last_zxids() {
        let mode = |peer_last| plan_sync(peer_last, zxid(2, 0), &VecDeque::new(), false).mode;
        assert_eq!(mode(zxid(2, 0)), SyncMode::Diff);
        assert_eq!(mode(zxid(1, 9)), SyncMode::Snap);
        assert_eq!(mode(zxid(2, 5)), SyncMode::Trunc(zxid(2, 0)));
    }
}
