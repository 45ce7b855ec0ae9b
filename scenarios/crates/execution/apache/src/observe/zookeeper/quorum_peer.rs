//! One ZooKeeper server process: its role and its part in ZAB.
//!
//! A proposal is reported when the leader first sends or logs it. A commit is reported when the
//! leader first sends it or starts to apply it, and so before any client can see it.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use bytes::Bytes;
use history::{NodeEvent, RealEvent};
use locales::{Phrase, phrase};
use machine::Conn;
use process::Activity;
use zookeeper::config::QuorumPeerConfig;
use zookeeper::event::QuorumPeerEvent as Event;
use zookeeper::id::{Epoch, ServerId, Zxid};
use zookeeper::txn::{Txn, TxnLogEntry};
use zookeeper::wire::quorum_packet::{QuorumPacket, QuorumPacketStream};

use super::database::{self, Database, UNKNOWN_TREE};
use super::session_tracker::SessionTracker;
use super::text::{address_of, number_after, session_in, zxid_after};
use crate::observe::dynamic_config::{DYNAMIC_CONFIG_FILE, DynamicConfig, ZOO_CFG, read_settings};
use crate::observe::log_line::LogLine;
use crate::observe::observer::Observed;

/// A connection between a leader and a learner.
#[derive(Default)]
struct QuorumConnection {
    sent: QuorumPacketStream,
    received: QuorumPacketStream,
    is_to_leader: bool,
    /// The learner's id and last zxid, as it told the leader.
    learner: Option<ServerId>,
    learner_last_zxid: Zxid,
}

enum PeerState {
    Starting,
    Looking,
    Leading { has_sent_epoch: bool },
    Following(Learner),
    Standalone,
}

#[derive(Default)]
struct Learner {
    leader: ServerId,
    epoch: Option<Epoch>,
    /// The end of the leader's DIFF, if it sent one.
    diff_to: Option<Zxid>,
    /// The end of the leader's snapshot, if it sent one.
    snapshot_to: Option<Zxid>,
    has_received_new_leader: bool,
    has_acked_new_leader: bool,
    /// The commits between SNAP or TRUNC and NEWLEADER, which bypass the request processors.
    direct_commits: Vec<Zxid>,
    /// The commits between DIFF and NEWLEADER, which bypass them too in ZooKeeper 3.9.3.
    diff_commits: Vec<Zxid>,
}

pub struct QuorumPeer {
    config: Rc<QuorumPeerConfig>,
    /// Replaces the servers of `config`.
    dynamic_config: Option<DynamicConfig>,
    state: PeerState,
    round: u64,
    db: Database,
    sessions: SessionTracker,
    connections: BTreeMap<Conn, QuorumConnection>,
    /// The zxid of the last snapshot. A server takes one just before it starts to lead.
    snapshot_zxid: Zxid,
    /// The last proposal and commit of a leader. They are kept until the next election, because a
    /// leader logs its remaining proposals while it shuts down.
    last_proposed: Option<Zxid>,
    last_committed: Option<Zxid>,
    /// The transaction that is being applied.
    applying: Option<Zxid>,
    /// Why the server is about to lose its role, if it has logged a reason.
    failure: Option<Phrase>,
    /// Whether the next line is the exception that stops the startup or the transaction log.
    is_next_exception_fatal: bool,
}

impl QuorumPeer {
    /// `previous` is the node's last process.
    pub fn start(
        config: Rc<QuorumPeerConfig>,
        previous: Option<&Self>,
        cx: &mut Observed<'_>,
    ) -> Self {
        let mut server = Self {
            db: Database::new(&config),
            config,
            dynamic_config: None,
            state: PeerState::Starting,
            round: 0,
            sessions: SessionTracker::default(),
            connections: BTreeMap::new(),
            snapshot_zxid: Zxid::ZERO,
            last_proposed: None,
            last_committed: None,
            applying: None,
            failure: None,
            is_next_exception_fatal: false,
        };
        server.load_dynamic_config(cx);
        let Some(previous) = previous else { return server };
        let config = &server.config;
        if server.dynamic_config.is_none() && previous.dynamic_config.is_some() {
            cx.emit(NodeEvent::Real(RealEvent::VotersChanged(config.voters().into())));
        } else if server.dynamic_config.is_some()
            && (config.servers != previous.config.servers
                || config.groups != previous.config.groups)
        {
            let gap = "a step changed its server list, which only `reconfig` can change now";
            cx.gaps.push(gap.to_owned());
        }
        server
    }

    pub fn on_activity(&mut self, activity: &Activity, cx: &mut Observed<'_>) {
        self.sessions.on_activity(activity, cx);

        match activity {
            Activity::Accepted { conn, port } => match self.config.servers.get(&self.config.id) {
                Some(me) if *port == me.election_port => {}
                Some(me) if *port == me.quorum_port => {
                    self.connections.insert(*conn, QuorumConnection::default());
                }
                _ => self.sessions.accept(*conn),
            },
            Activity::Connecting { conn, address } => self.connecting(*conn, address, cx),
            Activity::Sent { conn, bytes } => self.on_bytes(*conn, bytes, true, cx),
            Activity::Received { conn, bytes } => self.on_bytes(*conn, bytes, false, cx),
            Activity::Closed { conn } => self.closed(*conn, cx),
            Activity::Wrote { path, offset, .. } if database::is_log(path) => {
                for (end_offset, record) in self.db.log_written(path, *offset, cx) {
                    let zxid = record.header.zxid;
                    let digest = record.digest;
                    self.maybe_propose(record, cx);
                    cx.emit(Event::Logged { zxid, digest, file: path[..].into(), end_offset });
                }
            }
            Activity::Synced { path, length } => self.db.synced(path, *length, cx),
            Activity::Renamed { to, .. } if to.ends_with("Epoch") => self.epoch_written(to, cx),
            Activity::Renamed { to, .. } if to == ZOO_CFG => self.load_dynamic_config(cx),
            Activity::Wrote { path, .. } | Activity::Renamed { to: path, .. } => {
                let Some(zxid) = database::complete_snapshot(path, cx) else { return };
                // A snapshot that is synced is written to a temporary file first.
                if let (PeerState::Following(learner), Activity::Wrote { .. }) =
                    (&self.state, activity)
                    && !learner.has_acked_new_leader
                {
                    cx.emit(Event::SnapshotLeftUnsynced { zxid });
                }
                if self.db.loading.is_none() {
                    cx.emit(Event::SnapshotTaken { zxid, file: path[..].into() });
                }
            }
            Activity::Logged(line) => self.on_exception(line, cx),
            Activity::Idle => self.finish_applying(cx),
            _ => {}
        }
    }

    /// Returns `None` if a relevant line has an unknown format.
    pub fn on_log_line(&mut self, line: &LogLine<'_>, cx: &mut Observed<'_>) -> Option<()> {
        let text = line.message;
        let says = |start: &str| text.starts_with(start);
        let is_starting = matches!(self.state, PeerState::Starting);

        match line.logger.rsplit('.').next()? {
            "FinalRequestProcessor"
                if says("Processing request") && !text.contains(" txntype:unknown") =>
            {
                self.finish_applying(cx);
                let zxid = zxid_after(text, " zxid:0x")?;
                self.maybe_commit(zxid, cx);
                self.db.ephemerals_removed.clear();
                self.applying = Some(zxid);
            }
            "DataTree" if says("Deleting ephemeral node") => {
                *self.db.ephemerals_removed.entry(session_in(text)?).or_default() += 1;
            }
            "FileSnap" if says("Reading snapshot") => {
                self.db.loading.get_or_insert_default().snapshot = zxid_after(text, "snapshot.")?;
            }
            "ZKDatabase" if says("Snapshot loaded") => {
                self.db.loading.get_or_insert_default().last_zxid = Some(zxid_after(text, "0x")?);
            }
            "FileTxnSnapLog" if says("Snapshotting") => {
                self.snapshot_zxid = zxid_after(text, "Snapshotting: 0x")?;
            }
            // The container manager is created right after a standalone server starts to serve.
            "ContainerManager" if is_starting => {
                self.db.loading.as_mut()?.last_zxid = Some(self.snapshot_zxid);
                self.db.finish_loading(cx);
                self.state = PeerState::Standalone;
                self.start_leading(self.snapshot_zxid, cx);
                cx.emit(Event::StandaloneStarted);
            }
            "FastLeaderElection" if says("New election") => {
                self.lose_role(cx);
                let is_voter = self.members().voters().contains(self.config.id);
                if let Some(loading) = &mut self.db.loading
                    && is_voter
                {
                    loading.last_zxid = Some(zxid_after(text, "zxid=0x")?);
                }
                self.db.finish_loading(cx);

                self.state = PeerState::Looking;
                self.last_proposed = None;
                self.last_committed = None;
                self.round += 1;
                cx.emit(Event::LookingForLeader { round: self.round });
            }
            "FastLeaderElection"
                if says("Notification: ") && matches!(self.state, PeerState::Looking) =>
            {
                let round = match text.split_once(" (n.round)") {
                    Some((before, _)) => number_after(before, "0x", 16)?,
                    None => number_after(text, "n.round:0x", 16)?,
                };
                // The round is a Java `long`, and a vote from outside an election has -1.
                self.round = self.round.max(u64::try_from(round.cast_signed()).unwrap_or(0));
            }
            "QuorumPeer" if text == "LEADING" => {
                self.elected(self.config.id, PeerState::Leading { has_sent_epoch: false }, cx);
            }
            "Leader" if says("Have quorum of supporters") => {
                let zxid = zxid_after(text, "zxid: 0x")?;
                self.start_leading(zxid, cx);
                let last_zxid = self.snapshot_zxid;
                cx.emit(Event::LeaderEstablished { epoch: zxid.epoch(), last_zxid });
            }
            "Leader" if says("Shutdown called") => self.lose_role(cx),
            "Learner" if says("Truncating log") => {
                let last_kept = zxid_after(text, "0x")?;
                self.db.loading.get_or_insert_default().truncated_to = Some(last_kept);
            }
            "Learner" if says("Learner received NEWLEADER") => {
                // In any other state, the connection to the leader was not recognised.
                let PeerState::Following(_) = self.state else { return None };
                self.apply_direct_commits(cx);
            }
            "Learner" if text.contains("to persist and commit txns") => {
                let PeerState::Following(learner) = &mut self.state else { return None };
                learner.direct_commits.append(&mut learner.diff_commits);
                self.apply_direct_commits(cx);
            }
            // The QuorumPeer thread adds the sessions that a new leader inherits.
            "SessionTrackerImpl"
                if self.sessions.leads_since.is_some()
                    && !line.thread.starts_with("QuorumPeer") =>
            {
                if says("SessionTrackerImpl --- Adding") {
                    let timeout_ms = number_after(text, " ", 10)?;
                    cx.emit(Event::SessionCreated { session: session_in(text)?, timeout_ms });
                } else if says("SessionTrackerImpl --- Existing") {
                    self.sessions.touched.insert(session_in(text)?);
                }
            }
            "ZooKeeperServer" if says("Expiring session") => {
                let session = session_in(text)?;
                self.sessions.expired(session, number_after(text, "timeout of ", 10)?, cx.now);
                // Without followers, the closeSession proposal is invisible until the disk accepts
                // it. The expiry is then reported together with the proposal.
                if !self.connections.is_empty() {
                    self.sessions.report_expiry(session, cx);
                }
            }
            "ZooKeeperServer" if says("Refusing session request for client") => {
                cx.emit(Event::ClientRefused("it has seen a later zxid"));
            }
            "ZooKeeperCriticalThread" if line.thread.starts_with("SyncThread") => {
                self.is_next_exception_fatal = true;
            }
            _ if is_starting && line.level == "ERROR" => {
                self.is_next_exception_fatal = says("Unable to load") || text.contains(", exiting");
            }
            _ => {}
        }
        Some(())
    }

    fn on_exception(&mut self, line: &str, cx: &mut Observed<'_>) {
        let is_fatal = std::mem::take(&mut self.is_next_exception_fatal);
        let is_starting = matches!(self.state, PeerState::Starting);
        if is_fatal && is_starting && self.db.loading.take().is_some() {
            if line.starts_with("java.io.EOFException")
                && let Some(file) = self.db.log_without_header(cx)
            {
                cx.emit(Event::EmptyLogRefused { file: file.into() });
            }
            cx.emit(Event::StartupFailed(line.to_owned()));
        } else if is_fatal && !is_starting && line.starts_with("java.io.") {
            let operation = phrase!("disk-write-log", "writing the transaction log");
            self.failure = Some(operation);
            cx.emit(Event::DiskFailed(operation, None));
        } else if matches!(self.state, PeerState::Following(_))
            && line == "java.net.SocketTimeoutException: Read timed out"
        {
            self.failure =
                Some(phrase!("zab-leader-timeout", "the connection to the leader timed out"));
        }
    }

    // -- membership

    fn members(&self) -> &QuorumPeerConfig {
        match &self.dynamic_config {
            Some(dynamic) => &dynamic.members,
            None => &self.config,
        }
    }

    fn load_dynamic_config(&mut self, cx: &mut Observed<'_>) {
        let Some(path) = read_settings(ZOO_CFG, cx.disk).remove(DYNAMIC_CONFIG_FILE) else {
            return;
        };
        let Some(dynamic) = DynamicConfig::read(&path, &self.config, cx.disk) else {
            return cx.gaps.push(format!("cannot interpret {path}"));
        };
        if let Some(old) = self.config.servers.get(&self.config.id)
            && let Some(new) = dynamic.members.servers.get(&self.config.id)
            && (old.quorum_port != new.quorum_port || old.election_port != new.election_port)
        {
            cx.gaps.push("`reconfig` changed its ports".to_owned());
        }
        cx.emit(NodeEvent::Real(RealEvent::VotersChanged(dynamic.members.voters().into())));
        self.dynamic_config = Some(dynamic);
    }

    // -- roles

    fn connecting(&mut self, conn: Conn, address: &str, cx: &mut Observed<'_>) {
        let leader = self
            .members()
            .servers
            .iter()
            .find(|(_, server)| address == address_of(&server.host, server.quorum_port));
        // A server connects to a quorum port only to follow its owner.
        let Some((&leader, _)) = leader else { return };
        let connection = QuorumConnection { is_to_leader: true, ..Default::default() };
        self.connections.insert(conn, connection);
        if matches!(self.state, PeerState::Looking) {
            let learner = Learner { leader, ..Default::default() };
            self.elected(leader, PeerState::Following(learner), cx);
        }
    }

    fn elected(&mut self, leader: ServerId, state: PeerState, cx: &mut Observed<'_>) {
        self.state = state;
        self.failure = None;
        cx.emit(Event::Elected { leader, round: self.round });
    }

    fn start_leading(&mut self, zxid: Zxid, cx: &Observed<'_>) {
        self.last_proposed = Some(zxid);
        self.last_committed = Some(zxid);
        self.sessions.leads_since = Some(cx.now);
    }

    fn closed(&mut self, conn: Conn, cx: &mut Observed<'_>) {
        let Some(connection) = self.connections.remove(&conn) else { return };
        match (&self.state, connection.learner) {
            (PeerState::Following(Learner { epoch: Some(_), .. }), _)
                if connection.is_to_leader =>
            {
                self.lose_role(cx);
            }
            (PeerState::Leading { .. }, Some(follower)) => {
                let reason = phrase!("zab-follower-closed", "the connection was closed");
                cx.emit(Event::FollowerLost { follower, reason });
            }
            _ => {}
        }
    }

    fn lose_role(&mut self, cx: &mut Observed<'_>) {
        self.finish_applying(cx);
        let reason = match self.state {
            PeerState::Leading { .. } if self.sessions.leads_since.is_some() => {
                phrase!("zab-quorum-lost", "it has lost its quorum")
            }
            PeerState::Leading { .. } => {
                phrase!("zab-init-limit", "no quorum of followers within initLimit")
            }
            PeerState::Following(Learner { epoch: None, .. }) => {
                phrase!("zab-leader-unreachable", "the leader is unreachable")
            }
            PeerState::Following(_) => {
                phrase!("zab-leader-closed", "the connection to the leader was closed")
            }
            _ => return,
        };
        self.apply_direct_commits(cx);
        self.state = PeerState::Looking;
        self.sessions.role_lost();
        cx.emit(Event::RoleLost(*self.failure.get_or_insert(reason)));
    }

    fn epoch_written(&mut self, path: &str, cx: &mut Observed<'_>) {
        if matches!(self.state, PeerState::Starting) {
            return;
        }
        let Some(epoch) = database::read_epoch(path, cx) else {
            return cx.gaps.push(format!("{path} does not contain an epoch"));
        };
        cx.emit(Event::EpochRenameLeftUnsynced { epoch });
        if path.ends_with("acceptedEpoch") {
            return cx.emit(Event::AcceptedEpochPersisted { epoch });
        }
        cx.emit(Event::CurrentEpochPersisted { epoch });
        match &self.state {
            PeerState::Leading { .. } => {
                cx.emit(Event::DiscoveryCompleted { epoch, last_zxid: self.snapshot_zxid });
            }
            PeerState::Following(learner) if learner.diff_to > Some(self.db.last_synced) => {
                cx.emit(Event::EpochEnteredEarly { epoch });
            }
            _ => {}
        }
    }

    // -- quorum packets

    fn on_bytes(&mut self, conn: Conn, bytes: &Bytes, is_sent: bool, cx: &mut Observed<'_>) {
        let Some(mut connection) = self.connections.remove(&conn) else { return };
        let stream = if is_sent { &mut connection.sent } else { &mut connection.received };
        stream.push(bytes);
        let packets: Result<Vec<_>, _> = std::iter::from_fn(|| stream.take().transpose()).collect();
        let packets = match packets {
            Ok(packets) => packets,
            Err(error) => return cx.gaps.push(format!("cannot decode a quorum packet: {error}")),
        };
        for packet in packets {
            if connection.is_to_leader {
                self.on_learner_packet(packet, cx);
            } else {
                self.on_leader_packet(packet, &mut connection, cx);
            }
        }
        self.connections.insert(conn, connection);
    }

    /// Handles a packet that a leader sent or received.
    fn on_leader_packet(
        &mut self,
        packet: QuorumPacket,
        connection: &mut QuorumConnection,
        cx: &mut Observed<'_>,
    ) {
        let sync_started = |mode, leader_last_zxid| Event::FollowerSyncStarted {
            follower: connection.learner.unwrap_or_default(),
            mode,
            follower_last_zxid: connection.learner_last_zxid,
            leader_last_zxid,
        };

        match packet {
            QuorumPacket::FollowerInfo(info) | QuorumPacket::ObserverInfo(info) => {
                connection.learner = Some(info.server_id);
            }
            QuorumPacket::LeaderInfo { epoch, .. } => {
                if let PeerState::Leading { has_sent_epoch: false } = self.state {
                    self.state = PeerState::Leading { has_sent_epoch: true };
                    cx.emit(Event::EpochPromised { epoch });
                }
            }
            QuorumPacket::AckEpoch { last_zxid, .. } => connection.learner_last_zxid = last_zxid,
            QuorumPacket::Diff { zxid } => cx.emit(sync_started("DIFF", zxid)),
            QuorumPacket::Trunc { zxid } => cx.emit(sync_started("TRUNC", zxid)),
            QuorumPacket::Snap { zxid } => cx.emit(sync_started("SNAP", zxid)),
            QuorumPacket::Proposal(record) => self.maybe_propose(database::normalise(record), cx),
            QuorumPacket::Commit { zxid } => self.maybe_commit(zxid, cx),
            QuorumPacket::Inform(record) => self.maybe_commit(record.header.zxid, cx),
            QuorumPacket::Ping { touch_table: Some(table), .. } => {
                self.sessions.touched.extend(table.iter().map(|(session, _)| session));
            }
            QuorumPacket::Revalidated { session, valid: true } => {
                self.sessions.touched.insert(session);
            }
            _ => {}
        }
    }

    /// Handles a packet that a follower or observer sent or received.
    fn on_learner_packet(&mut self, packet: QuorumPacket, cx: &mut Observed<'_>) {
        let PeerState::Following(learner) = &mut self.state else { return };
        let leader = learner.leader;
        let is_direct = learner.diff_to.is_none() && !learner.has_received_new_leader;

        match packet {
            QuorumPacket::LeaderInfo { epoch, .. } => {
                learner.epoch = Some(epoch);
                // An observer reloads a cleared database only when it registers.
                self.db.finish_loading(cx);
                self.db.ephemerals_removed.clear();
            }
            QuorumPacket::AckEpoch { current_epoch: Some(_), .. } => {
                cx.emit(Event::EpochPromised { epoch: learner.epoch.unwrap_or_default() });
            }
            QuorumPacket::Diff { zxid } => learner.diff_to = Some(zxid),
            QuorumPacket::Snapshot(tree) => {
                let zxid = tree.last_zxid();
                learner.snapshot_to = Some(zxid);
                cx.emit(Event::SnapshotInstalled { leader, zxid, tree_digest: UNKNOWN_TREE });
            }
            QuorumPacket::Proposal(record) => self.db.remember(database::normalise(record)),
            QuorumPacket::Commit { zxid } if is_direct => learner.direct_commits.push(zxid),
            QuorumPacket::Commit { zxid } if !learner.has_received_new_leader => {
                learner.diff_commits.push(zxid);
            }
            QuorumPacket::Inform(record) => {
                if is_direct {
                    learner.direct_commits.push(record.header.zxid);
                }
                self.db.remember(database::normalise(record));
            }
            QuorumPacket::NewLeader { .. } => learner.has_received_new_leader = true,
            QuorumPacket::Ack { zxid } if zxid.counter() > 0 => {
                cx.emit(Event::Acknowledged { zxid });
            }
            // NEWLEADER and UPTODATE get the same acknowledgement.
            QuorumPacket::Ack { zxid } if learner.has_acked_new_leader => {
                cx.emit(Event::FollowerServing { leader, epoch: zxid.epoch() });
            }
            QuorumPacket::Ack { zxid } => {
                learner.has_acked_new_leader = true;
                cx.emit(Event::NewLeaderAcked { leader, epoch: zxid.epoch() });
            }
            _ => {}
        }
    }

    // -- transactions

    fn maybe_propose(&mut self, record: Arc<TxnLogEntry>, cx: &mut Observed<'_>) {
        if advance(&mut self.last_proposed, record.header.zxid) {
            if record.txn == Txn::CloseSession {
                self.sessions.report_expiry(record.header.session, cx);
            }
            self.db.remember(record.clone());
            cx.emit(Event::Proposed(record));
        }
    }

    fn maybe_commit(&mut self, zxid: Zxid, cx: &mut Observed<'_>) {
        if advance(&mut self.last_committed, zxid) {
            // A leader's own acknowledgement is not visible, so its copy counts once it is synced.
            if zxid <= self.db.last_synced || matches!(self.state, PeerState::Standalone) {
                cx.emit(Event::Acknowledged { zxid });
            }
            cx.emit(Event::Committed { zxid });
        }
    }

    fn finish_applying(&mut self, cx: &mut Observed<'_>) {
        let Some(zxid) = self.applying.take() else { return };
        self.db.applied(zxid, cx);
        // A server that cannot write its configuration continues with the new voters anyway.
        if self.db.is_reconfig(zxid)
            && self.dynamic_config.as_ref().is_none_or(|stored| stored.version < zxid)
        {
            cx.gaps.push(format!("its files lack the configuration of {zxid}"));
        }
        // The request processors were still running. The history must see the end of the role
        // last, because the server then applies the rest of its log without a trace.
        if let (PeerState::Looking, Some(reason)) = (&self.state, self.failure) {
            cx.emit(Event::RoleLost(reason));
        }
    }

    fn apply_direct_commits(&mut self, cx: &mut Observed<'_>) {
        let PeerState::Following(learner) = &mut self.state else { return };
        self.db.finish_loading(cx);
        // A leader starts to forward commits before it takes the snapshot, so the two may overlap.
        // ZooKeeper's transactions are idempotent for this reason.
        learner.direct_commits.retain(|zxid| Some(*zxid) > learner.snapshot_to);
        for zxid in learner.direct_commits.drain(..) {
            self.db.applied(zxid, cx);
        }
    }
}

/// Sets `last` to `zxid` if that is later in the same epoch, and returns whether it was.
fn advance(last: &mut Option<Zxid>, zxid: Zxid) -> bool {
    let is_later = last.is_some_and(|last| last.epoch() == zxid.epoch() && last < zxid);
    if is_later {
        *last = Some(zxid);
    }
    is_later
}
