//! A leader: it waits for a quorum of followers, proposes its epoch, synchronises the followers,
//! then broadcasts.
//!
//! ```text
//! AwaitingFollowerInfo ─► WritingAcceptedEpoch ─► AwaitingAckEpoch ─► WritingCurrentEpoch ─┐
//!   quorum of FOLLOWERINFO                          quorum of ACKEPOCH                     │
//!                                          Serving ◄─ quorum of ACK(NEWLEADER) ─ Synchronising
//! ```
use std::sync::Arc;

use bytes::Bytes;
use locales::{Phrase, phrase};
use machine::{Conn, Duration, Input, Instant, SortedMap, SortedSet, WorkTime, defect, invariant};

use super::learner_handler::{LearnerHandler, LearnerStage};
use super::proposal_request_processor::{
    LearnerSyncRequest, ProposalRequestProcessor, RequestAuthor,
};
use super::{RoleLost, RoleResult};
use crate::event::{Cx, QuorumPeerEvent};
use crate::id::{Epoch, ServerId, Zxid};
use crate::opcode;
use crate::persistence::StorageEvent;
use crate::server::four_letter_commands::ServerMode;
use crate::server::zookeeper_server::ZooKeeperServer;
use crate::txn::TxnLogEntry;
use crate::wire::quorum_packet::{LeaderRequest, LearnerInfo, QuorumPacket};

#[derive(Debug)]
pub struct Leader {
    epoch: Epoch,
    stage: LeaderStage,
    learner_handlers: SortedMap<Conn, LearnerHandler>,
    /// The servers that count towards the quorum in the current stage.
    quorum_members: SortedSet<ServerId>,
    /// The largest epoch accepted by any server that has connected, even if it has since
    /// disconnected.
    max_accepted_epoch: Epoch,
    /// Set only while serving.
    pub(crate) processor: Option<ProposalRequestProcessor>,
    stage_deadline: Instant,
    /// The earliest time at which the leader can serve clients; `None` once that time has passed.
    startup_at: Option<Instant>,
    next_ping_at: Instant,
    half_ticks: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum LeaderStage {
    AwaitingFollowerInfo,
    WritingAcceptedEpoch,
    AwaitingAckEpoch,
    WritingCurrentEpoch,
    Synchronising,
    Serving,
}

impl Leader {
    /// Opens the quorum port and waits for a quorum.
    ///
    /// # Errors
    /// Fails if the quorum port cannot be opened.
    pub fn new(server: &mut ZooKeeperServer, cx: &mut Cx) -> Result<Self, RoleLost> {
        let own = &server.config.servers[&server.config.id];
        let address = format!("{}:{}", own.host, own.quorum_port);
        cx.listen("quorum", &address)
            .map_err(|_| RoleLost(phrase!("zab-quorum-port", "cannot open the quorum port")))?;
        let startup = cx.work_time(WorkTime::SERVICE);
        let mut leader = Self {
            epoch: Epoch(0),
            stage: LeaderStage::AwaitingFollowerInfo,
            learner_handlers: SortedMap::new(),
            quorum_members: SortedSet::new(),
            max_accepted_epoch: server.db.accepted_epoch(),
            processor: None,
            stage_deadline: Instant::NEVER,
            startup_at: (startup > Duration::ZERO).then(|| cx.now() + startup),
            next_ping_at: Instant::NEVER,
            half_ticks: 0,
        };
        leader.enter_stage(LeaderStage::AwaitingFollowerInfo, server, cx);
        leader.try_propose_epoch(server, cx)?;
        Ok(leader)
    }

    /// Whether this is a follower connection.
    pub fn owns(&self, conn: Conn) -> bool {
        self.learner_handlers.contains_key(&conn)
    }

    /// The epoch in which this leader serves clients.
    pub fn serving_epoch(&self) -> Option<Epoch> {
        (self.stage == LeaderStage::Serving).then_some(self.epoch)
    }

    /// Transactions that are proposed and not committed. A restart would replay them.
    pub fn uncommitted(&self) -> impl Iterator<Item = &Arc<TxnLogEntry>> {
        self.processor.iter().flat_map(ProposalRequestProcessor::uncommitted)
    }

    pub fn mode(&self) -> ServerMode {
        let synced = self.learner_handlers.values().filter(|learner| learner.is_forwarding());
        let (observers, followers): (Vec<_>, Vec<_>) =
            synced.partition(|learner| learner.is_observer());
        ServerMode::Leader {
            learners: self.learner_handlers.len(),
            synced_followers: followers.len(),
            synced_observers: observers.len(),
        }
    }

    /// Closes the port and all connections.
    pub fn shutdown(&mut self, cx: &mut Cx) {
        cx.close_listener("quorum");
        for conn in std::mem::take(&mut self.learner_handlers).into_keys() {
            cx.close(conn);
        }
    }

    pub fn wake_at(&self) -> Option<Instant> {
        let expiry_at = self.processor.as_ref().and_then(|p| p.wake_at());
        let own = [self.stage_deadline, self.next_ping_at];
        let deadlines = self.learner_handlers.values().map(LearnerHandler::deadline);
        deadlines.chain(own).chain(expiry_at).chain(self.startup_at).min()
    }

    /// Handles timeouts and inputs from follower connections.
    ///
    /// # Errors
    /// Returns the reason why the server must stop leading.
    pub fn handle(
        &mut self,
        input: &Input,
        server: &mut ZooKeeperServer,
        cx: &mut Cx,
    ) -> RoleResult {
        match input {
            Input::Opened { conn, .. } => {
                let learner = LearnerHandler::new(*conn, self.tick(), &server.config, cx.now());
                self.learner_handlers.insert(*conn, learner);
            }
            Input::Received { conn, bytes } => self.received(*conn, bytes, server, cx)?,
            Input::Closed { conn, .. } => {
                self.remove_learner_handler(
                    *conn,
                    phrase!("zab-follower-closed", "the connection was closed"),
                    cx,
                );
            }
            Input::Woke => self.woke(server, cx)?,
            _ => {}
        }
        Ok(())
    }

    pub fn handle_storage_event(
        &mut self,
        event: &StorageEvent,
        server: &mut ZooKeeperServer,
        cx: &mut Cx,
    ) {
        let epoch = self.epoch;
        match (event, self.stage) {
            (StorageEvent::AcceptedEpochPersisted { epoch: persisted }, stage)
                if *persisted == epoch && stage == LeaderStage::WritingAcceptedEpoch =>
            {
                self.propose_epoch(server, cx);
            }
            (StorageEvent::CurrentEpochPersisted { epoch: persisted }, stage)
                if *persisted == epoch && stage == LeaderStage::WritingCurrentEpoch =>
            {
                let last_zxid = server.db.last_zxid();
                cx.emit(QuorumPeerEvent::DiscoveryCompleted { epoch, last_zxid });
                self.enter_stage(LeaderStage::Synchronising, server, cx);
                self.sync_waiting_followers(server, cx);
                self.try_start_serving(server, cx);
            }
            (StorageEvent::Synced { .. }, _) => self.commit_ready(server, cx),
            _ => {}
        }
    }

    // -- discovery

    fn enter_stage(&mut self, stage: LeaderStage, server: &ZooKeeperServer, cx: &Cx) {
        let is_start = stage == self.stage && stage == LeaderStage::AwaitingFollowerInfo;
        assert!(
            is_start || stage as u8 == self.stage as u8 + 1,
            "a leader cannot go from {:?} to {stage:?}",
            self.stage
        );
        self.stage = stage;
        self.stage_deadline = match stage {
            LeaderStage::Serving => Instant::NEVER,
            _ => cx.now() + server.config.init_timeout(),
        };
        self.quorum_members = SortedSet::from([server.config.id]);
    }

    fn has_quorum(&self, stage: LeaderStage, server: &ZooKeeperServer) -> bool {
        self.stage == stage && server.voters.is_quorum(self.quorum_members.iter().copied())
    }

    /// Once a quorum has connected, proposes an epoch one higher than the largest accepted epoch
    /// (Leader.getEpochToPropose).
    fn try_propose_epoch(&mut self, server: &mut ZooKeeperServer, cx: &mut Cx) -> RoleResult {
        if self.has_quorum(LeaderStage::AwaitingFollowerInfo, server) {
            let epoch = self.max_accepted_epoch.0.checked_add(1);
            self.epoch = Epoch(epoch.ok_or(RoleLost(phrase!(
                "zab-epoch-overflow",
                "the epoch counter has overflowed"
            )))?);
            self.enter_stage(LeaderStage::WritingAcceptedEpoch, server, cx);
            server.db.storage.set_accepted_epoch(self.epoch, cx);
            defect!(cx, ProposesUnwrittenEpoch => self.propose_epoch(server, cx));
        }
        Ok(())
    }

    fn propose_epoch(&mut self, server: &mut ZooKeeperServer, cx: &mut Cx) {
        invariant!(
            cx,
            server.db.accepted_epoch() == self.epoch,
            "epoch {} is proposed before it is in acceptedEpoch",
            self.epoch
        );
        self.enter_stage(LeaderStage::AwaitingAckEpoch, server, cx);
        cx.emit(QuorumPeerEvent::EpochPromised { epoch: self.epoch });
        for learner in self.learner_handlers.values_mut() {
            if learner.stage() == LearnerStage::AwaitingEpoch {
                learner.send_leader_info(self.epoch, &server.config, cx);
            }
        }
        self.try_enter_epoch(server, cx);
    }

    fn try_enter_epoch(&mut self, server: &mut ZooKeeperServer, cx: &mut Cx) {
        if self.has_quorum(LeaderStage::AwaitingAckEpoch, server) {
            self.enter_stage(LeaderStage::WritingCurrentEpoch, server, cx);
            server.db.storage.set_current_epoch(self.epoch, cx);
        }
    }

    // -- follower packets in each stage (LearnerHandler.run)

    fn received(
        &mut self,
        conn: Conn,
        bytes: &Bytes,
        server: &mut ZooKeeperServer,
        cx: &mut Cx,
    ) -> RoleResult {
        let tick = self.tick();
        if let Some(learner) = self.learner_handlers.get_mut(&conn) {
            learner.stream.push(bytes);
        }
        while let Some(learner) = self.learner_handlers.get_mut(&conn) {
            match learner.stream.take() {
                Ok(Some(packet)) => {
                    learner.heard_from(tick, &server.config, cx.now());
                    self.process_packet(conn, packet, server, cx)?;
                }
                Ok(None) => break,
                Err(_) => {
                    cx.emit(QuorumPeerEvent::MalformedMessage("a packet from a follower"));
                    self.disconnect_learner(
                        conn,
                        phrase!("zab-follower-malformed", "it sent a malformed packet"),
                        cx,
                    );
                }
            }
        }
        Ok(())
    }

    fn process_packet(
        &mut self,
        conn: Conn,
        packet: QuorumPacket,
        server: &mut ZooKeeperServer,
        cx: &mut Cx,
    ) -> RoleResult {
        use LearnerStage::*;
        let learner = self
            .learner_handlers
            .get_mut(&conn)
            .expect("the learner that sent the packet is registered");
        let sid = learner.sid().unwrap_or_default();
        match (learner.stage(), packet) {
            (AwaitingFollowerInfo, QuorumPacket::FollowerInfo(info)) => {
                return self.process_learner_info(conn, info, false, server, cx);
            }
            (AwaitingFollowerInfo, QuorumPacket::ObserverInfo(info)) => {
                return self.process_learner_info(conn, info, true, server, cx);
            }
            (AwaitingAckEpoch, QuorumPacket::AckEpoch { current_epoch, last_zxid }) => {
                self.process_ack_epoch(conn, current_epoch, last_zxid, server, cx);
            }
            (AwaitingNewLeaderAck, QuorumPacket::Ack { zxid }) => {
                if zxid != Zxid::new(self.epoch, 0) {
                    // This transaction ACK overtook the NEWLEADER ACK, and does not count in its
                    // place (ZOOKEEPER-4685).
                    return Ok(());
                }
                learner.enter_stage(NewLeaderAcked, &server.config, cx.now());
                if self.stage == LeaderStage::Serving {
                    self.send_up_to_date(server, cx);
                } else {
                    self.quorum_members.insert(sid);
                    self.try_start_serving(server, cx);
                }
            }
            (NewLeaderAcked | Active, QuorumPacket::Ack { zxid }) => {
                learner.proposal_acked(zxid);
                if let Some(processor) = &mut self.processor {
                    processor.process_ack(zxid, sid);
                }
                self.commit_ready(server, cx);
            }
            (_, QuorumPacket::Ping { touch_table, .. }) if learner.is_forwarding() => {
                for (session, _) in touch_table.unwrap_or_default() {
                    if let Some(processor) = &mut self.processor {
                        processor.touch_session(session, server, cx);
                    }
                }
            }
            (_, QuorumPacket::LeaderRequest(request)) if learner.is_forwarding() => {
                return self.process_request(request, sid, server, cx);
            }
            _ => self.disconnect_learner(
                conn,
                phrase!("zab-follower-unexpected", "it sent an unexpected packet"),
                cx,
            ),
        }
        Ok(())
    }

    fn process_learner_info(
        &mut self,
        conn: Conn,
        info: LearnerInfo,
        is_observer: bool,
        server: &mut ZooKeeperServer,
        cx: &mut Cx,
    ) -> RoleResult {
        let sid = info.server_id;
        // A server that reconnects has lost its older connection, even if the leader has not
        // noticed yet.
        if let Some(older) = self.learner(sid).map(LearnerHandler::conn) {
            self.disconnect_learner(
                older,
                phrase!("zab-follower-reconnected", "it reconnected"),
                cx,
            );
        }
        let learner = self
            .learner_handlers
            .get_mut(&conn)
            .expect("the learner that sent the packet is registered");
        learner.introduce(sid, is_observer, &server.config, cx.now());
        self.max_accepted_epoch = self.max_accepted_epoch.max(info.accepted_epoch);
        if self.stage >= LeaderStage::AwaitingAckEpoch {
            learner.send_leader_info(self.epoch, &server.config, cx);
            return Ok(());
        }
        if self.stage == LeaderStage::AwaitingFollowerInfo {
            self.quorum_members.insert(sid);
        }
        self.try_propose_epoch(server, cx)
    }

    fn process_ack_epoch(
        &mut self,
        conn: Conn,
        current_epoch: Option<Epoch>,
        last_zxid: Zxid,
        server: &mut ZooKeeperServer,
        cx: &mut Cx,
    ) {
        let learner = self
            .learner_handlers
            .get_mut(&conn)
            .expect("the learner that sent the packet is registered");
        learner.ack_epoch(last_zxid, &server.config, cx.now());
        if self.stage == LeaderStage::AwaitingAckEpoch {
            if let (Some(current_epoch), Some(sid)) = (current_epoch, learner.sid()) {
                let own = (server.db.current_epoch(), server.db.last_zxid());
                if (current_epoch, last_zxid) > own {
                    // Only this follower is rejected (Leader.waitForEpochAck), because there may be
                    // a quorum without it.
                    return self.disconnect_learner(
                        conn,
                        phrase!("zab-follower-ahead", "it is ahead of the leader"),
                        cx,
                    );
                }
                self.quorum_members.insert(sid);
            }
            self.try_enter_epoch(server, cx);
        } else if self.stage >= LeaderStage::Synchronising {
            self.sync_waiting_followers(server, cx);
        }
    }

    // -- synchronisation

    fn sync_waiting_followers(&mut self, server: &ZooKeeperServer, cx: &mut Cx) {
        let uncommitted: Vec<_> = self.uncommitted().cloned().collect();
        for learner in self.learner_handlers.values_mut() {
            if learner.stage() == LearnerStage::EpochAcked {
                learner.sync_follower(self.epoch, &uncommitted, &server.db, &server.config, cx);
            }
        }
    }

    fn try_start_serving(&mut self, server: &mut ZooKeeperServer, cx: &mut Cx) {
        if self.startup_at.is_some() || !self.has_quorum(LeaderStage::Synchronising, server) {
            return;
        }
        let epoch = self.epoch;
        let last_zxid = server.db.last_zxid();
        invariant!(
            cx,
            server.db.current_epoch() == epoch,
            "the leader serves in epoch {epoch} before it is written to currentEpoch"
        );
        cx.emit(QuorumPeerEvent::LeaderEstablished { epoch, last_zxid });
        self.enter_stage(LeaderStage::Serving, server, cx);
        server.db.begin_epoch(epoch);
        self.processor = Some(ProposalRequestProcessor::new(Zxid::new(epoch, 0), server, cx));
        self.next_ping_at = cx.now() + server.config.tick_time.divided_by(2);
        server.cnxn_factory.start_serving();
        self.send_up_to_date(server, cx);
    }

    fn send_up_to_date(&mut self, server: &ZooKeeperServer, cx: &mut Cx) {
        for learner in self.learner_handlers.values_mut() {
            if learner.stage() == LearnerStage::NewLeaderAcked {
                learner.enter_stage(LearnerStage::Active, &server.config, cx.now());
                learner.send(&QuorumPacket::UpToDate, cx);
            }
        }
    }

    // -- broadcast

    /// Handles a request from a client connected to `through`, which is this server or a follower.
    ///
    /// # Errors
    /// Returns the reason why the server must stop leading.
    pub fn process_request(
        &mut self,
        request: LeaderRequest,
        through: ServerId,
        server: &mut ZooKeeperServer,
        cx: &mut Cx,
    ) -> RoleResult {
        let Some(processor) = &mut self.processor else { return Ok(()) };
        let is_own = through == server.config.id;
        match request {
            LeaderRequest::Request { session, cxid, opcode: opcode::SYNC, .. } => {
                let sync = (through, session, cxid);
                if processor.process_sync(sync) {
                    self.finish_sync(sync, server, cx);
                }
            }
            LeaderRequest::Request { session, cxid, opcode, body, identities } => {
                if !is_own {
                    processor.touch_session(session, server, cx);
                }
                let author = RequestAuthor { session, cxid, identities };
                let entry = processor.submit_request(author, opcode, body, through, server, cx)?;
                self.send_proposals(vec![entry], server, cx);
            }
            LeaderRequest::Revalidate { session, .. } => {
                let valid = processor.revalidate_session(session, through, server, cx);
                if is_own {
                    server.cnxn_factory.finish_session_init(session, valid, &mut server.db, cx);
                } else if let Some(learner) = self.learner(through) {
                    learner.send(&QuorumPacket::Revalidated { session, valid }, cx);
                }
            }
        }
        Ok(())
    }

    /// Sends proposals to the followers before appending them to the leader's own log, so that all
    /// disks work in parallel.
    fn send_proposals(
        &mut self,
        entries: Vec<Arc<TxnLogEntry>>,
        server: &mut ZooKeeperServer,
        cx: &mut Cx,
    ) {
        for entry in entries {
            let proposal = QuorumPacket::Proposal(entry.clone());
            self.forward(&proposal, |learner| !learner.is_observer(), cx);
            for learner in self.learner_handlers.values_mut() {
                learner.proposal_sent(entry.header.zxid, cx.now());
            }
            defect!(cx, AnswersBeforeCommit => {
                let result = server.db.tree.clone().process_txn(&entry.header, &entry.txn);
                server.cnxn_factory.answer_write(&entry, result.outcome, &mut server.db, cx);
            });
            server.db.storage.append(entry, cx);
        }
        self.commit_ready(server, cx);
    }

    fn commit_ready(&mut self, server: &mut ZooKeeperServer, cx: &mut Cx) {
        let Some(processor) = &mut self.processor else { return };
        processor.ack_own_log(server, cx);
        while let Some(processor) = &mut self.processor
            && let Some((entry, syncs)) = processor.try_to_commit(server, cx)
        {
            let commit = QuorumPacket::Commit { zxid: entry.header.zxid };
            self.forward(&commit, |learner| !learner.is_observer(), cx);
            if self.learner_handlers.values().any(LearnerHandler::is_observer) {
                self.forward(&QuorumPacket::Inform(entry), LearnerHandler::is_observer, cx);
            }
            for sync in syncs {
                self.finish_sync(sync, server, cx);
            }
        }
    }

    fn finish_sync(&self, sync: LearnerSyncRequest, server: &mut ZooKeeperServer, cx: &mut Cx) {
        let (through, session, cxid) = sync;
        if through == server.config.id {
            server.cnxn_factory.finish_sync(session, cxid, &mut server.db, cx);
        } else if let Some(learner) = self.learner(through) {
            learner.send(&QuorumPacket::Sync, cx);
        }
    }

    /// Sends a packet to the learners that match `is_receiver` and have received NEWLEADER.
    fn forward(
        &self,
        packet: &QuorumPacket,
        is_receiver: impl Fn(&LearnerHandler) -> bool,
        cx: &mut Cx,
    ) {
        let bytes = packet.encode();
        let learners = self.learner_handlers.values().filter(|learner| learner.is_forwarding());
        for learner in learners.filter(|learner| is_receiver(learner)) {
            cx.send(learner.conn(), bytes.clone());
        }
    }

    fn learner(&self, sid: ServerId) -> Option<&LearnerHandler> {
        self.learner_handlers.values().find(|learner| learner.sid() == Some(sid))
    }

    pub fn touch_local_sessions(&mut self, server: &mut ZooKeeperServer, cx: &mut Cx) {
        if let Some(processor) = &mut self.processor {
            processor.touch_local_sessions(server, cx);
        }
    }

    // -- timeouts

    fn tick(&self) -> u64 {
        self.half_ticks / 2
    }

    fn woke(&mut self, server: &mut ZooKeeperServer, cx: &mut Cx) -> RoleResult {
        let now = cx.now();
        if self.startup_at.take_if(|at| *at <= now).is_some() {
            self.try_start_serving(server, cx);
        }
        if self.stage_deadline <= now {
            return Err(RoleLost(phrase!(
                "zab-init-limit",
                "no quorum of followers within initLimit"
            )));
        }
        self.disconnect_if(
            |learner| learner.deadline() <= now,
            phrase!("zab-follower-timeout", "read timeout"),
            cx,
        );
        if self.next_ping_at <= now {
            self.ping_followers(server, cx)?;
        }
        if let Some(processor) = &mut self.processor
            && processor.wake_at().is_some_and(|at| at <= now)
        {
            let entries = processor.expire(server, cx)?;
            self.send_proposals(entries, server, cx);
        }
        Ok(())
    }

    /// Pings the followers twice per tick, and checks once per tick that a quorum still follows.
    fn ping_followers(&mut self, server: &ZooKeeperServer, cx: &mut Cx) -> RoleResult {
        let now = cx.now();
        let config = &server.config;
        self.next_ping_at = now + config.tick_time.divided_by(2);
        self.half_ticks += 1;
        // A follower must acknowledge each proposal within syncLimit, even if it responds to pings.
        let is_slow = |learner: &LearnerHandler| learner.is_slow(config.sync_timeout(), now);
        self.disconnect_if(
            is_slow,
            phrase!("zab-follower-slow", "it did not acknowledge in time"),
            cx,
        );
        let zxid = self.processor.as_ref().map_or(Zxid::ZERO, |p| p.last_proposed());
        self.forward(&QuorumPacket::Ping { zxid, touch_table: None }, |_| true, cx);
        if self.half_ticks.is_multiple_of(2) {
            let synced =
                self.learner_handlers.values().filter(|learner| learner.is_synced(self.tick()));
            let supporters = synced.filter_map(LearnerHandler::sid).chain([config.id]);
            if !server.voters.is_quorum(supporters) {
                defect!(cx, LeadsWithoutQuorum => return Ok(()));
                return Err(RoleLost(phrase!("zab-quorum-lost", "it has lost its quorum")));
            }
        }
        Ok(())
    }

    fn disconnect_if(
        &mut self,
        condition: impl Fn(&LearnerHandler) -> bool,
        why: Phrase,
        cx: &mut Cx,
    ) {
        let learners = self.learner_handlers.values().filter(|learner| condition(learner));
        for conn in learners.map(LearnerHandler::conn).collect::<Vec<_>>() {
            self.disconnect_learner(conn, why, cx);
        }
    }

    fn disconnect_learner(&mut self, conn: Conn, why: Phrase, cx: &mut Cx) {
        self.remove_learner_handler(conn, why, cx);
        cx.close(conn);
    }

    fn remove_learner_handler(&mut self, conn: Conn, reason: Phrase, cx: &mut Cx) {
        let learner = self.learner_handlers.remove(&conn);
        if let Some(follower) = learner.and_then(|learner| learner.sid()) {
            cx.emit(QuorumPeerEvent::FollowerLost { follower, reason });
            if let Some(processor) = &mut self.processor {
                processor.remove_syncs_of(follower);
            }
        }
    }
}
