//! A follower: it accepts the leader's epoch, synchronises with the leader's history, then logs and
//! acknowledges the leader's proposals.
//!
//! ```text
//! Connecting ─► AwaitingLeaderInfo ─► WritingAcceptedEpoch ─► AwaitingSyncMode ─► [Truncating] ─┐
//!                                                                                               │
//!   ┌─ NEWLEADER ◄───────────────────────────────────────────────────────────── Synchronising ◄─┘
//!   └─► [LoggingDiff] ─► [TakingSnapshot] ─► WritingCurrentEpoch ─► AwaitingUpToDate ─► Serving
//! ```
//!
//! The stages in brackets depend on the version's [`Synchronisation`]; see
//! `Follower::process_new_leader`.
//!
//! An observer behaves the same way, except that it does not acknowledge transactions. The leader
//! sends it each transaction once it is committed (INFORM).

use std::collections::VecDeque;
use std::sync::Arc;

use locales::phrase;
use machine::{Conn, Duration, Input, Instant, defect, invariant};

use super::{RoleLost, RoleResult};
use crate::event::{Cx, QuorumPeerEvent};
use crate::id::{Epoch, ServerId, SessionId, Zxid};
use crate::mechanism::{LeaderConnection, Synchronisation};
use crate::opcode;
use crate::persistence::StorageEvent;
use crate::server::zookeeper_server::ZooKeeperServer;
use crate::txn::TxnLogEntry;
use crate::wire::quorum_packet::{
    LeaderRequest, LearnerInfo, PROTOCOL_VERSION, QuorumPacket, QuorumPacketStream,
};

/// The number of times a follower tries to connect to its leader (Learner.connectToLeader).
const MAX_CONNECT_ATTEMPTS: u32 = 5;

#[derive(Debug)]
pub struct Follower {
    leader: ServerId,
    is_observer: bool,
    conn: Option<Conn>,
    connect_attempts: u32,
    /// The deadline for connecting to the leader, regardless of the number of attempts.
    connect_until: Instant,
    reconnect_at: Option<Instant>,
    stream: QuorumPacketStream,
    stage: FollowerStage,
    epoch: Epoch,
    /// Whether the synchronised state is made durable by a snapshot instead of the log.
    snapshot_needed: bool,
    /// Proposed transactions that are not yet committed on this server, in order. The flag is true
    /// if the transaction is in the log.
    pending_txns: VecDeque<(Arc<TxnLogEntry>, bool)>,
    /// Commits received during a DIFF that wait for their transactions to be logged.
    packets_committed: VecDeque<Zxid>,
    /// Transactions that are logged but not yet acknowledged.
    unacknowledged: VecDeque<Zxid>,
    /// The zxid after which the leader wants the log truncated.
    truncate_to: Zxid,
    /// Syncs requested from the leader, oldest first, by session and cxid.
    pending_syncs: VecDeque<(SessionId, i32)>,
    deadline: Instant,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FollowerStage {
    Connecting,
    AwaitingLeaderInfo,
    WritingAcceptedEpoch,
    AwaitingSyncMode,
    Truncating,
    Synchronising,
    LoggingDiff { last_zxid: Zxid },
    TakingSnapshot,
    WritingCurrentEpoch,
    AwaitingUpToDate,
    Serving,
}
use FollowerStage::*;

impl FollowerStage {
    /// Whether the follower reads packets in this stage. In the other stages, a real learner's
    /// thread is blocked on its disk.
    fn reads_packets(self) -> bool {
        matches!(
            self,
            AwaitingLeaderInfo | AwaitingSyncMode | Synchronising | AwaitingUpToDate | Serving
        )
    }

    /// Whether the follower is handling NEWLEADER. `Learner.syncWithLeader` does not touch its
    /// socket meanwhile, so it notices a closed connection only afterwards.
    fn answers_new_leader(self) -> bool {
        matches!(self, LoggingDiff { .. } | TakingSnapshot | WritingCurrentEpoch)
    }
}

fn leader_closed() -> RoleLost {
    RoleLost(phrase!("zab-leader-closed", "the connection to the leader was closed"))
}

impl Follower {
    pub fn new(leader: ServerId, server: &ZooKeeperServer, cx: &mut Cx) -> Self {
        let mut follower = Self {
            leader,
            is_observer: server.config.is_observer(),
            conn: None,
            connect_attempts: 0,
            connect_until: match server.config.mechanisms.leader_connection {
                LeaderConnection::FiveAttempts => Instant::NEVER,
                LeaderConnection::WithinInitLimit => cx.now() + server.config.init_timeout(),
            },
            reconnect_at: None,
            stream: QuorumPacketStream::new(),
            stage: Connecting,
            epoch: Epoch(0),
            snapshot_needed: true,
            pending_txns: VecDeque::new(),
            packets_committed: VecDeque::new(),
            unacknowledged: VecDeque::new(),
            truncate_to: Zxid::ZERO,
            pending_syncs: VecDeque::new(),
            deadline: Instant::NEVER,
        };
        follower.connect_to_leader(server, cx);
        follower
    }

    /// Whether this is the connection to the leader.
    pub fn owns(&self, conn: Conn) -> bool {
        self.conn == Some(conn)
    }

    pub fn leader(&self) -> ServerId {
        self.leader
    }

    /// The epoch in which this follower serves clients.
    pub fn serving_epoch(&self) -> Option<Epoch> {
        (self.stage == Serving).then_some(self.epoch)
    }

    /// Whether the log is being truncated, which always ends with a recovery.
    pub fn is_truncating(&self) -> bool {
        self.stage == Truncating
    }

    /// Whether the tree may contain transactions for which no snapshot has been started.
    pub fn has_unsaved_tree(&self) -> bool {
        self.stage == Synchronising && self.snapshot_needed
    }

    /// Transactions that are logged, or queued for the log, and not committed. A restart would
    /// replay them.
    pub fn uncommitted(&self) -> impl Iterator<Item = &Arc<TxnLogEntry>> {
        self.pending_txns.iter().filter(|(_, logged)| *logged).map(|(entry, _)| entry)
    }

    pub fn shutdown(&mut self, cx: &mut Cx) {
        if let Some(conn) = self.conn.take() {
            cx.close(conn);
        }
    }

    /// When the follower gives up on its leader unless a packet arrives (the read timeout), or the
    /// time of the next connection attempt.
    pub fn deadline(&self) -> Instant {
        self.deadline
    }

    pub fn wake_at(&self) -> Instant {
        self.reconnect_at.map_or(self.deadline, |at| at.min(self.deadline))
    }

    /// Handles timeouts and inputs from the leader connection.
    ///
    /// # Errors
    /// Returns the reason why the server must stop following.
    pub fn handle(
        &mut self,
        input: &Input,
        server: &mut ZooKeeperServer,
        cx: &mut Cx,
    ) -> RoleResult {
        match input {
            Input::Opened { conn, .. } if self.owns(*conn) => {
                self.stage = AwaitingLeaderInfo;
                self.extend_deadline(server, cx);
                let info = LearnerInfo {
                    server_id: server.config.id,
                    accepted_epoch: server.db.accepted_epoch(),
                    protocol_version: PROTOCOL_VERSION,
                };
                let packet = if self.is_observer {
                    QuorumPacket::ObserverInfo(info)
                } else {
                    QuorumPacket::FollowerInfo(info)
                };
                self.send(&packet, cx);
                Ok(())
            }
            Input::Received { conn, bytes } if self.owns(*conn) => {
                self.stream.push(bytes);
                self.extend_deadline(server, cx);
                self.read_packets(server, cx)
            }
            Input::Closed { conn, .. } if self.owns(*conn) => {
                self.conn = None;
                if self.stage.answers_new_leader() || self.schedule_reconnect(server, cx) {
                    Ok(())
                } else {
                    Err(leader_closed())
                }
            }
            Input::Woke => self.woke(server, cx),
            _ => Ok(()),
        }
    }

    /// # Errors
    /// Returns the reason why the server must stop following.
    pub fn handle_storage_event(
        &mut self,
        event: &StorageEvent,
        server: &mut ZooKeeperServer,
        cx: &mut Cx,
    ) -> RoleResult {
        let has_waited_for_disk = !self.stage.reads_packets();
        match (event, self.stage) {
            (StorageEvent::AcceptedEpochPersisted { epoch }, WritingAcceptedEpoch)
                if *epoch == self.epoch =>
            {
                self.send_ack_epoch(Some(server.db.current_epoch()), server, cx);
            }
            (StorageEvent::Recovered(_), Truncating) => {
                self.stage = Synchronising;
                // The leader's next transactions follow the point of truncation, so the log would
                // have a gap. The first zxid of an epoch has no transaction.
                if server.db.last_zxid() < self.truncate_to && self.truncate_to.counter() != 0 {
                    return Err(RoleLost(phrase!(
                        "zab-truncation-failed",
                        "its log ends before the truncation point"
                    )));
                }
            }
            (StorageEvent::Synced { last_zxid: synced }, stage) => {
                if matches!(stage, LoggingDiff { last_zxid } if *synced >= last_zxid) {
                    self.commit_packets_committed(server, cx);
                    self.snapshot_or_set_epoch(true, server, cx);
                }
                self.ack_synced_txns(server, cx);
            }
            (StorageEvent::SnapshotTaken { .. }, TakingSnapshot) => {
                self.snapshot_needed = false;
                match server.config.mechanisms.synchronisation {
                    Synchronisation::DiffSync => self.process_new_leader(server, cx),
                    _ => self.set_current_epoch(server, cx),
                }
            }
            (StorageEvent::CurrentEpochPersisted { epoch }, WritingCurrentEpoch)
                if *epoch == self.epoch =>
            {
                self.ack_new_leader(server, cx);
            }
            _ => {}
        }
        // The read timeout starts when the learner's thread resumes reading. Once the follower is
        // serving, another thread waits for the disk, and only packets extend the timeout.
        if has_waited_for_disk {
            self.extend_deadline(server, cx);
        }
        if self.stage.reads_packets() && self.conn.is_none() {
            return Err(leader_closed());
        }
        self.read_packets(server, cx)
    }

    /// Forwards a request from one of this server's clients to the leader.
    pub fn process_request(&mut self, request: LeaderRequest, cx: &mut Cx) {
        if let LeaderRequest::Request { session, cxid, opcode: opcode::SYNC, .. } = request {
            self.pending_syncs.push_back((session, cxid));
        }
        self.send(&QuorumPacket::LeaderRequest(request), cx);
    }

    // -- the connection

    fn connect_to_leader(&mut self, server: &ZooKeeperServer, cx: &mut Cx) {
        let leader = &server.config.servers[&self.leader];
        self.connect_attempts += 1;
        self.reconnect_at = None;
        self.deadline = match server.config.mechanisms.leader_connection {
            LeaderConnection::FiveAttempts => cx.now() + server.config.sync_timeout(),
            LeaderConnection::WithinInitLimit => self.connect_until,
        };
        self.conn = Some(cx.connect(&format!("{}:{}", leader.host, leader.quorum_port)));
    }

    /// Schedules the next connection attempt. Returns false if no attempts are left.
    fn schedule_reconnect(&mut self, server: &ZooKeeperServer, cx: &Cx) -> bool {
        let pause = match server.config.mechanisms.leader_connection {
            LeaderConnection::FiveAttempts => Duration::from_secs(1),
            LeaderConnection::WithinInitLimit => Duration::from_millis(100),
        };
        let at = cx.now() + pause;
        let has_attempts = self.connect_attempts < MAX_CONNECT_ATTEMPTS;
        let is_possible = self.stage == Connecting && has_attempts && at < self.connect_until;
        if is_possible {
            self.reconnect_at = Some(at);
            self.deadline = Instant::NEVER;
        }
        is_possible
    }

    fn woke(&mut self, server: &ZooKeeperServer, cx: &mut Cx) -> RoleResult {
        let now = cx.now();
        if self.reconnect_at.is_some_and(|at| at <= now) {
            self.connect_to_leader(server, cx);
        }
        if self.deadline > now {
            return Ok(());
        }
        if self.stage == Connecting {
            if let Some(conn) = self.conn.take() {
                cx.abort(conn);
            }
            if !self.schedule_reconnect(server, cx) {
                return Err(RoleLost(phrase!(
                    "zab-leader-unreachable",
                    "the leader is unreachable"
                )));
            }
        } else if self.stage.reads_packets() {
            return Err(RoleLost(phrase!(
                "zab-leader-timeout",
                "the connection to the leader timed out"
            )));
        } else {
            // The real follower's thread waits for the disk here, without a read timeout.
            self.extend_deadline(server, cx);
        }
        Ok(())
    }

    /// Restarts the read timeout: initLimit until UPTODATE, syncLimit afterwards.
    fn extend_deadline(&mut self, server: &ZooKeeperServer, cx: &Cx) {
        self.deadline = match self.stage {
            Connecting => return,
            Serving => cx.now() + server.config.sync_timeout(),
            _ => cx.now() + server.config.init_timeout(),
        };
        defect!(cx, FollowsSilentLeader if self.stage == Serving => self.deadline = Instant::NEVER);
    }

    fn send(&self, packet: &QuorumPacket, cx: &mut Cx) {
        if let Some(conn) = self.conn {
            cx.send(conn, packet.encode());
        }
    }

    fn read_packets(&mut self, server: &mut ZooKeeperServer, cx: &mut Cx) -> RoleResult {
        while self.stage.reads_packets() {
            match self.stream.take() {
                Ok(Some(packet)) => self.process_packet(packet, server, cx)?,
                Ok(None) => break,
                Err(_) => {
                    cx.emit(QuorumPeerEvent::MalformedMessage("a packet from the leader"));
                    return Err(RoleLost(phrase!(
                        "zab-leader-malformed",
                        "the leader sent a malformed packet"
                    )));
                }
            }
        }
        Ok(())
    }

    fn process_packet(
        &mut self,
        packet: QuorumPacket,
        server: &mut ZooKeeperServer,
        cx: &mut Cx,
    ) -> RoleResult {
        match (self.stage, packet) {
            (AwaitingLeaderInfo, QuorumPacket::LeaderInfo { epoch, .. }) => {
                return self.process_leader_info(epoch, server, cx);
            }
            (AwaitingSyncMode, packet) => return self.process_sync_mode(packet, server, cx),
            (stage, QuorumPacket::Proposal(entry)) => {
                self.pending_txns.push_back((entry, false));
                if stage == Serving {
                    self.log_pending_txns(server, cx);
                }
            }
            (_, QuorumPacket::Commit { zxid }) => {
                defect!(cx, Zookeeper4394 if self.stage == AwaitingUpToDate => {
                    if self.pending_txns.back().is_some_and(|(_, logged)| *logged) {
                        return Err(RoleLost(phrase!(
                            "zab-null-pointer",
                            "NullPointerException in Learner.syncWithLeader"
                        )));
                    }
                });
                self.process_commit(zxid, server, cx);
            }
            (stage, QuorumPacket::Inform(entry)) if self.is_observer => {
                let zxid = entry.header.zxid;
                self.pending_txns.push_back((entry, false));
                if stage == Serving {
                    self.log_pending_txns(server, cx);
                }
                self.process_commit(zxid, server, cx);
            }
            (Synchronising, QuorumPacket::NewLeader { .. }) => self.process_new_leader(server, cx),
            (AwaitingUpToDate, QuorumPacket::UpToDate) => self.process_up_to_date(server, cx),
            (Serving, QuorumPacket::Ping { zxid, .. }) => {
                let mut touched = server.cnxn_factory.take_touch_table();
                defect!(cx, TouchesAllSessions => {
                    touched.extend(server.db.tree.sessions().clone());
                });
                let touch_table = Some(touched.into_iter().collect());
                self.send(&QuorumPacket::Ping { zxid, touch_table }, cx);
            }
            // Pings get no reply during synchronisation (Learner.syncWithLeader).
            (_, QuorumPacket::Ping { .. }) => {}
            (_, QuorumPacket::Revalidated { session, valid }) => {
                server.cnxn_factory.finish_session_init(session, valid, &mut server.db, cx);
            }
            (_, QuorumPacket::Sync) => {
                if let Some((session, cxid)) = self.pending_syncs.pop_front() {
                    server.cnxn_factory.finish_sync(session, cxid, &mut server.db, cx);
                }
            }
            _ => {
                return Err(RoleLost(phrase!(
                    "zab-leader-unexpected",
                    "the leader sent an unexpected packet"
                )));
            }
        }
        Ok(())
    }

    // -- discovery and synchronisation

    fn process_leader_info(
        &mut self,
        epoch: Epoch,
        server: &mut ZooKeeperServer,
        cx: &mut Cx,
    ) -> RoleResult {
        self.epoch = epoch;
        if epoch < server.db.accepted_epoch() {
            return Err(RoleLost(phrase!(
                "zab-newer-epoch",
                "it has accepted a newer epoch from another leader"
            )));
        }
        if epoch > server.db.accepted_epoch() {
            self.stage = WritingAcceptedEpoch;
            server.db.storage.set_accepted_epoch(epoch, cx);
        } else {
            // This epoch was already accepted: the leader must not count this acknowledgement
            // again.
            self.send_ack_epoch(None, server, cx);
        }
        Ok(())
    }

    fn send_ack_epoch(
        &mut self,
        current_epoch: Option<Epoch>,
        server: &ZooKeeperServer,
        cx: &mut Cx,
    ) {
        invariant!(
            cx,
            server.db.accepted_epoch() == self.epoch,
            "epoch {} is acknowledged before it is in acceptedEpoch",
            self.epoch
        );
        self.stage = AwaitingSyncMode;
        if current_epoch.is_some() {
            cx.emit(QuorumPeerEvent::EpochPromised { epoch: self.epoch });
        }
        let last_zxid = server.db.last_zxid();
        self.send(&QuorumPacket::AckEpoch { current_epoch, last_zxid }, cx);
    }

    fn process_sync_mode(
        &mut self,
        packet: QuorumPacket,
        server: &mut ZooKeeperServer,
        cx: &mut Cx,
    ) -> RoleResult {
        defect!(cx, Zookeeper2355 => {
            if let QuorumPacket::Diff { zxid } = packet {
                server.db.tree.advance_last_zxid(zxid);
            }
        });
        match packet {
            QuorumPacket::Diff { .. } => {
                let synchronisation = server.config.mechanisms.synchronisation;
                self.snapshot_needed = synchronisation == Synchronisation::SnapAlways;
                self.stage = Synchronising;
            }
            QuorumPacket::Trunc { zxid } => {
                assert!(self.stage != Serving, "a follower truncates only while it synchronises");
                self.stage = Truncating;
                self.truncate_to = zxid;
                server.db.storage.truncate(zxid, cx);
            }
            QuorumPacket::Snapshot(tree) => {
                let leader = self.leader;
                let zxid = tree.last_zxid();
                let tree_digest = tree.digest();
                cx.emit(QuorumPeerEvent::SnapshotInstalled { leader, zxid, tree_digest });
                server.db.install_snapshot(*tree, cx);
                self.snapshot_needed = true;
                self.stage = Synchronising;
            }
            QuorumPacket::Snap { .. } | QuorumPacket::Ping { .. } => {}
            _ => return Err(RoleLost(phrase!("zab-no-history", "the leader sent no history"))),
        }
        Ok(())
    }

    /// Handles NEWLEADER: the leader's history is complete. Versions differ in what is made durable
    /// before the acknowledgement.
    fn process_new_leader(&mut self, server: &mut ZooKeeperServer, cx: &mut Cx) {
        let synchronisation = server.config.mechanisms.synchronisation;
        // With DIFF_SYNC, a tree that was installed, or that contains transactions never logged,
        // must be on disk before later transactions are logged: otherwise a crash could leave a
        // gap.
        if synchronisation == Synchronisation::DiffSync && !self.snapshot_needed {
            self.log_pending_txns(server, cx);
            if let Some(&last_zxid) = self.unacknowledged.back()
                && server.db.storage.last_synced_zxid() < last_zxid
            {
                self.stage = LoggingDiff { last_zxid };
                return;
            }
            self.commit_packets_committed(server, cx);
        }
        let synced =
            matches!(synchronisation, Synchronisation::DiffAsync | Synchronisation::DiffSync);
        if self.snapshot_needed && !synced {
            cx.emit(QuorumPeerEvent::SnapshotLeftUnsynced { zxid: server.db.tree.last_zxid() });
        } else if !self.snapshot_needed && synchronisation != Synchronisation::DiffSync {
            cx.emit(QuorumPeerEvent::EpochEnteredEarly { epoch: self.epoch });
        }
        self.snapshot_or_set_epoch(synced, server, cx);
    }

    fn snapshot_or_set_epoch(
        &mut self,
        mut synced: bool,
        server: &mut ZooKeeperServer,
        cx: &mut Cx,
    ) {
        if self.snapshot_needed {
            self.stage = TakingSnapshot;
            defect!(cx, AcksUnsyncedSnapshot => synced = false);
            server.db.take_snapshot(synced, cx);
        } else {
            self.set_current_epoch(server, cx);
        }
    }

    fn set_current_epoch(&mut self, server: &mut ZooKeeperServer, cx: &mut Cx) {
        defect!(cx, Zookeeper1282 => return self.ack_new_leader(server, cx));
        self.stage = WritingCurrentEpoch;
        server.db.storage.set_current_epoch(self.epoch, cx);
    }

    fn ack_new_leader(&mut self, server: &mut ZooKeeperServer, cx: &mut Cx) {
        let synchronisation = server.config.mechanisms.synchronisation;
        if synchronisation == Synchronisation::DiffAsync {
            self.log_pending_txns(server, cx);
        }
        invariant!(
            cx,
            server.db.current_epoch() == self.epoch,
            "NEWLEADER is acknowledged before epoch {} is in currentEpoch",
            self.epoch
        );
        invariant!(
            cx,
            synchronisation != Synchronisation::DiffSync || self.has_logged_all(),
            "NEWLEADER is acknowledged before the leader's history is logged"
        );
        self.stage = AwaitingUpToDate;
        cx.emit(QuorumPeerEvent::NewLeaderAcked { leader: self.leader, epoch: self.epoch });
        self.send(&QuorumPacket::Ack { zxid: Zxid::new(self.epoch, 0) }, cx);
        self.ack_synced_txns(server, cx);
    }

    fn process_up_to_date(&mut self, server: &mut ZooKeeperServer, cx: &mut Cx) {
        defect!(cx, Zookeeper1282 => server.db.storage.set_current_epoch(self.epoch, cx));
        self.send(&QuorumPacket::Ack { zxid: Zxid::new(self.epoch, 0) }, cx);
        self.log_pending_txns(server, cx);
        self.commit_packets_committed(server, cx);
        invariant!(
            cx,
            self.has_logged_all() && self.packets_committed.is_empty(),
            "the follower serves before it has logged and applied its history"
        );
        self.stage = Serving;
        cx.emit(QuorumPeerEvent::FollowerServing { leader: self.leader, epoch: self.epoch });
        server.cnxn_factory.start_serving();
        self.ack_synced_txns(server, cx);
    }

    // -- broadcast

    fn process_commit(&mut self, zxid: Zxid, server: &mut ZooKeeperServer, cx: &mut Cx) {
        defect!(cx, FollowerSwapsCommits if self.stage == Serving => {
            if let Some((next, _)) = self.pending_txns.get(1) {
                server.process_txn(next, cx);
            }
        });
        if self.stage == Serving || (self.stage == Synchronising && self.snapshot_needed) {
            self.commit(zxid, server, cx);
        } else {
            self.packets_committed.push_back(zxid);
        }
    }

    /// Applies the oldest pending transaction, which must be the committed one. If there is none,
    /// the real server only logs a warning (FollowerZooKeeperServer.commit).
    fn commit(&mut self, zxid: Zxid, server: &mut ZooKeeperServer, cx: &mut Cx) {
        let is_next = |(entry, _): &mut (Arc<TxnLogEntry>, bool)| entry.header.zxid == zxid;
        if let Some((entry, logged)) = self.pending_txns.pop_front_if(is_next) {
            invariant!(
                cx,
                logged || self.has_unsaved_tree(),
                "{zxid} is applied, but will be neither in the log nor in a snapshot"
            );
            server.process_txn(&entry, cx);
            defect!(cx, Zookeeper1367 if self.stage == Synchronising => {
                use crate::txn::Txn;
                if matches!(entry.txn, Txn::CreateSession { .. }) {
                    server.db.tree.process_txn(&entry.header, &Txn::CloseSession);
                }
            });
        } else if !self.pending_txns.is_empty() {
            cx.exit(12, "committing a zxid that is not the next pending one");
        }
    }

    fn commit_packets_committed(&mut self, server: &mut ZooKeeperServer, cx: &mut Cx) {
        while let Some(zxid) = self.packets_committed.pop_front() {
            let next = self.pending_txns.pop_front_if(|(entry, _)| entry.header.zxid == zxid);
            if let Some((entry, logged)) = next {
                invariant!(cx, logged, "{zxid} is applied before it is logged");
                server.process_txn(&entry, cx);
            }
        }
    }

    fn has_logged_all(&self) -> bool {
        self.pending_txns.iter().all(|(_, logged)| *logged)
    }

    /// Logs pending transactions that are not in the log yet.
    fn log_pending_txns(&mut self, server: &mut ZooKeeperServer, cx: &mut Cx) {
        defect!(cx, SkipsTransactionInDiff => {
            let mut unlogged = self.pending_txns.iter_mut().filter(|(_, logged)| !logged);
            if let (Some((_, logged)), Some(_)) = (unlogged.next(), unlogged.next()) {
                *logged = true;
            }
        });
        for (entry, logged) in self.pending_txns.iter_mut().filter(|(_, logged)| !logged) {
            *logged = true;
            self.unacknowledged.push_back(entry.header.zxid);
            server.db.storage.append(entry.clone(), cx);
        }
    }

    /// Acknowledges synced transactions in zxid order, but not before NEWLEADER. An observer sends
    /// no acknowledgements.
    fn ack_synced_txns(&mut self, server: &ZooKeeperServer, cx: &mut Cx) {
        if !matches!(self.stage, AwaitingUpToDate | Serving) {
            return;
        }
        let synced = server.db.storage.last_synced_zxid();
        while let Some(zxid) = self.unacknowledged.pop_front_if(|zxid| *zxid <= synced) {
            if self.is_observer {
                continue;
            }
            cx.emit(QuorumPeerEvent::Acknowledged { zxid });
            self.send(&QuorumPacket::Ack { zxid }, cx);
        }
    }
}
