//! A ZooKeeper server. It recovers from disk, runs a leader election, follows or leads, and starts
//! a new election when that role ends.
//!
//! ```text
//!            recovered             elected
//! Recovering ---------> Looking ----------> Following | Leading
//!     ^  \                                        |
//!     |   \ no ensemble                           | the leader, or a quorum, is lost
//!     |    `---------> Standalone                 v
//!     `------------------------------------- gives up its role
//! ```

use locales::{Phrase, phrase};
use machine::{
    Conn, Context, Countdowns, Duration, Input, Instant, Machine, Peer, Timeout, defect,
};
use serde::Serialize;

use crate::config::QuorumPeerConfig;
use crate::data_tree::DataTree;
use crate::election::FastLeaderElection;
use crate::event::{Cx, QuorumPeerEvent};
use crate::id::{Epoch, ServerId, Zxid};
use crate::mechanism::{DatabaseRetention, DiskFailure, Synchronisation};
use crate::persistence::StorageEvent;
use crate::server::four_letter_commands::{self, ServerMode};
use crate::server::zookeeper_server::ZooKeeperServer;
use crate::wire::quorum_packet::LeaderRequest;
use crate::zab::follower::Follower;
use crate::zab::leader::Leader;
use crate::zab::standalone_server::StandaloneServer;
use crate::zab::{RoleLost, RoleResult};

/// A ZooKeeper server.
pub struct QuorumPeer {
    config: QuorumPeerConfig,
    running: Option<RunningPeer>,
}

/// The state of a running server process.
struct RunningPeer {
    server: ZooKeeperServer,
    election: Option<FastLeaderElection>,
    role: Role,
    /// The server's next role and when it starts. Set during leader election; see
    /// [`machine::WorkTime`].
    next_role: Option<(Instant, NextRole)>,
    /// The epoch sent to other servers in election votes, once this server is serving clients in
    /// that epoch.
    announced_epoch: Option<Epoch>,
    client_port_open: bool,
    /// When the server starts serving read-only clients, unless the election has ended by then.
    read_only_at: Option<Instant>,
}

enum Role {
    Recovering,
    Looking,
    Following(Box<Follower>),
    Leading(Box<Leader>),
    Standalone(Box<StandaloneServer>),
    Exited,
}

/// How often a server that has left its role checks whether its log has been written.
const SHUTDOWN_POLL_INTERVAL: Duration = Duration::from_millis(20);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum NextRole {
    /// Start a new election.
    Looking,
    /// Follow the elected server, or lead if it is this server.
    Elected(ServerId),
}

/// The visible state of a server.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct QuorumPeerView {
    /// `myid`.
    pub id: ServerId,
    /// `recovering`, `looking`, `following`, `observing`, `leading`, `standalone` or `dead`.
    pub state: &'static str,
    /// Whether the server is serving clients.
    pub serving: bool,
    /// The known leader, which may be this server.
    pub leader: Option<ServerId>,
    pub current_epoch: Epoch,
    pub accepted_epoch: Epoch,
    /// The last transaction applied.
    pub last_zxid: Zxid,
    /// The last transaction in the log.
    pub last_logged_zxid: Zxid,
    /// The last transaction known to be on disk.
    pub last_synced_zxid: Zxid,
    pub tree_digest: u64,
    pub znodes: usize,
    /// The number of open sessions in the whole ensemble, according to this server's tree.
    pub sessions: usize,
    pub client_connections: usize,
    /// The number of requests awaiting a reply.
    pub pending_requests: usize,
}

impl QuorumPeer {
    pub fn new(config: QuorumPeerConfig) -> Self {
        Self { config, running: None }
    }

    pub fn config(&self) -> &QuorumPeerConfig {
        &self.config
    }

    /// Lists the time left until a follower gives up on its leader or, on the leader, until each
    /// session expires.
    pub fn list_countdowns(&self, countdowns: &mut Countdowns) {
        let Some(RunningPeer { role, server, election, .. }) = &self.running else { return };
        countdowns.tally = election.as_ref().and_then(FastLeaderElection::tally);
        match role {
            Role::Following(follower) => countdowns.add(Timeout::Leader, follower.deadline()),
            Role::Leading(leader) => {
                leader
                    .processor
                    .iter()
                    .for_each(|processor| processor.list_countdowns(server, countdowns));
            }
            Role::Standalone(alone) => alone.processor.list_countdowns(server, countdowns),
            Role::Recovering | Role::Looking | Role::Exited => {}
        }
    }

    /// The tree of a running server, for tests that compare it with the state derived from events.
    pub fn tree(&self) -> Option<&DataTree> {
        self.running.as_ref().map(|peer| peer.server.db.tree())
    }
}

impl Machine for QuorumPeer {
    type Event = QuorumPeerEvent;
    type View = QuorumPeerView;

    fn handle(&mut self, input: Input, cx: &mut Context<'_, QuorumPeerEvent>) {
        cx.inject_defects(&self.config.mechanisms.injected_bugs);
        if input == Input::Booted {
            self.running = Some(RunningPeer::start(&self.config, cx));
        }
        let Some(peer) = &mut self.running else { return };
        match input {
            Input::Booted => {}
            Input::Stop => {
                peer.leave_role(cx);
                self.running = None;
                return cx.exit(0, "stopped");
            }
            input => peer.handle(&input, cx),
        }
        peer.process_pending(cx);
    }

    fn wake_at(&self) -> Option<Instant> {
        let peer = self.running.as_ref()?;
        let role = match &peer.role {
            Role::Following(follower) => Some(follower.wake_at()),
            Role::Leading(leader) => leader.wake_at(),
            Role::Standalone(standalone) => standalone.wake_at(),
            Role::Looking => peer.read_only_at,
            Role::Recovering => None,
            Role::Exited => return None,
        };
        let election = peer.election.as_ref().and_then(FastLeaderElection::wake_at);
        let next_role = peer.next_role.map(|(at, _)| at);
        [election, role, next_role, peer.server.db.storage.wake_at()].into_iter().flatten().min()
    }

    fn view(&self) -> QuorumPeerView {
        match &self.running {
            Some(peer) => peer.view(),
            None => QuorumPeerView { id: self.config.id, state: "dead", ..Default::default() },
        }
    }
}

impl RunningPeer {
    fn start(config: &QuorumPeerConfig, cx: &mut Cx) -> Self {
        let server = ZooKeeperServer::new(config.clone(), cx.wall_time().as_millis());
        let mut election =
            (!config.is_standalone()).then(|| FastLeaderElection::new(config, &server.voters));
        let open_port = |election: &mut FastLeaderElection| {
            cx.with_component("election", |event| event, |cx| election.open_port(cx))
        };
        let port = election.as_mut().map_or(Ok(()), open_port);
        let role = Role::Recovering;
        let next_role = None;
        let announced_epoch = None;
        let client_port_open = false;
        let mut peer = Self {
            server,
            election,
            role,
            next_role,
            announced_epoch,
            client_port_open,
            read_only_at: None,
        };
        match port {
            Ok(()) => peer.server.db.storage.recover(cx),
            Err(_) => peer.fail_startup("cannot open the election port", cx),
        }
        peer
    }

    fn handle(&mut self, input: &Input, cx: &mut Cx) {
        self.server.db.handle(input, cx);
        if let Some(election) = &mut self.election {
            cx.with_component("election", |event| event, |cx| election.handle(input, cx));
        }
        let ZooKeeperServer { cnxn_factory, db, .. } = &mut self.server;
        match input {
            Input::Opened { conn, peer: Peer::Accepted { listener: "client", from } } => {
                cnxn_factory.opened(*conn, from.clone(), cx);
            }
            Input::Received { conn, bytes } if cnxn_factory.owns(*conn) => {
                cnxn_factory.received(*conn, bytes, db, cx);
                if let Some((conn, word)) = cnxn_factory.take_command() {
                    four_letter_commands::execute(&word, conn, self.mode(), &mut self.server, cx);
                }
            }
            Input::Drained { conn } if cnxn_factory.owns(*conn) => {
                cnxn_factory.drained(*conn, db, cx);
            }
            Input::Woke if self.read_only_at.is_some_and(|at| at <= cx.now()) => {
                self.read_only_at = None;
                cnxn_factory.start_serving_read_only();
            }
            Input::Closed { conn, .. } if cnxn_factory.owns(*conn) => {
                cnxn_factory.closed(*conn, db);
            }
            _ => self.handle_in_role(input, cx),
        }
    }

    /// The server mode; `None` while the server is not serving clients.
    fn mode(&self) -> Option<ServerMode> {
        let ZooKeeperServer { config, cnxn_factory, .. } = &self.server;
        Some(match &self.role {
            _ if cnxn_factory.is_read_only() => ServerMode::ReadOnly,
            _ if !cnxn_factory.is_serving() => return None,
            Role::Leading(leader) => leader.mode(),
            Role::Standalone(_) => ServerMode::Standalone,
            _ if config.is_observer() => ServerMode::Observer,
            _ => ServerMode::Follower,
        })
    }

    fn handle_in_role(&mut self, input: &Input, cx: &mut Cx) {
        let accepted =
            matches!(input, Input::Opened { peer: Peer::Accepted { listener: "quorum", .. }, .. });
        let concerns = |owns: &dyn Fn(Conn) -> bool| match input {
            Input::Opened { conn, peer: Peer::Connected }
            | Input::Received { conn, .. }
            | Input::Drained { conn }
            | Input::Closed { conn, .. } => owns(*conn),
            Input::Opened { .. } => false,
            _ => true,
        };
        let server = &mut self.server;
        let result = match &mut self.role {
            Role::Following(follower) if concerns(&|conn| follower.owns(conn)) => {
                follower.handle(input, server, cx)
            }
            Role::Leading(leader) if accepted || concerns(&|conn| leader.owns(conn)) => {
                leader.handle(input, server, cx)
            }
            Role::Standalone(standalone) if *input == Input::Woke => standalone.woke(server, cx),
            _ => {
                // The connection arrived while the port was being closed.
                if let Input::Opened { conn, .. } = input
                    && accepted
                {
                    cx.close(*conn);
                }
                Ok(())
            }
        };
        self.end_role_on_error(result, cx);
    }

    /// Handles the events of the components until there are none left.
    fn process_pending(&mut self, cx: &mut Cx) {
        loop {
            let ZooKeeperServer { cnxn_factory, db, .. } = &mut self.server;
            if let Some(leader) = self.election.as_mut().and_then(FastLeaderElection::take_elected)
            {
                self.elected(leader, cx);
            } else if let Some((_, next)) = self.next_role.take_if(|(at, _)| *at <= cx.now()) {
                self.begin(next, cx);
            } else if let Some(event) = db.next_event() {
                self.handle_storage_event(event, cx);
            } else if let Some(request) = cnxn_factory.next_leader_request(db, cx) {
                self.process_request(request, cx);
            } else {
                break;
            }
        }
        match &mut self.role {
            Role::Leading(leader) => leader.touch_local_sessions(&mut self.server, cx),
            Role::Standalone(standalone) => standalone.touch_local_sessions(&mut self.server, cx),
            _ => {}
        }
        self.update_election_vote();
    }

    /// Updates the epoch sent to servers that join later (QuorumPeer.updateElectionVote,
    /// ZOOKEEPER-1732).
    fn update_election_vote(&mut self) {
        let serving_epoch = match &self.role {
            Role::Following(follower) => follower.serving_epoch(),
            Role::Leading(leader) => leader.serving_epoch(),
            _ => None,
        };
        if let (Some(epoch), Some(election)) = (serving_epoch, &mut self.election)
            && self.announced_epoch != serving_epoch
        {
            election.update_election_vote(epoch);
        }
        self.announced_epoch = serving_epoch;
    }

    fn handle_storage_event(&mut self, event: StorageEvent, cx: &mut Cx) {
        let server = &mut self.server;
        let result = match (&event, &mut self.role) {
            (StorageEvent::Recovered(_), Role::Recovering) => return self.finish_recovery(cx),
            (StorageEvent::Unreadable(why), _) => return self.fail_startup(why, cx),
            (StorageEvent::Failed { operation, .. }, _) => {
                return self.handle_disk_failure(*operation, cx);
            }
            (_, Role::Following(follower)) => follower.handle_storage_event(&event, server, cx),
            (_, Role::Leading(leader)) => {
                leader.handle_storage_event(&event, server, cx);
                Ok(())
            }
            (_, Role::Standalone(standalone)) => {
                standalone.commit_ready(server, cx);
                Ok(())
            }
            (_, Role::Recovering | Role::Looking | Role::Exited) => Ok(()),
        };
        self.end_role_on_error(result, cx);
    }

    fn process_request(&mut self, request: LeaderRequest, cx: &mut Cx) {
        let server = &mut self.server;
        let result = match &mut self.role {
            Role::Following(follower) => {
                defect!(cx, FollowerAnswersSync => {
                    use crate::opcode::SYNC;
                    if let LeaderRequest::Request { session, cxid, opcode: SYNC, .. } = request {
                        return server.cnxn_factory.finish_sync(session, cxid, &mut server.db, cx);
                    }
                });
                follower.process_request(request, cx);
                Ok(())
            }
            Role::Leading(leader) => leader.process_request(request, server.config.id, server, cx),
            Role::Standalone(standalone) => standalone.process_request(request, server, cx),
            // The connection was closed when the role ended.
            Role::Recovering | Role::Looking | Role::Exited => Ok(()),
        };
        self.end_role_on_error(result, cx);
    }

    /// Opens the client port, which stays open in all roles. Clients that connect while there is no
    /// leader are rejected.
    fn finish_recovery(&mut self, cx: &mut Cx) {
        let is_first = !std::mem::replace(&mut self.client_port_open, true);
        if is_first
            && let Some(address) = &self.server.config.client_port_address
            && cx.listen("client", address).is_err()
        {
            return self.fail_startup("cannot open the client port", cx);
        }
        if self.election.is_none() {
            let standalone = StandaloneServer::new(&mut self.server, cx);
            self.role = Role::Standalone(Box::new(standalone));
        } else if is_first {
            self.look_for_leader(cx);
        } else {
            self.return_to_election(cx);
        }
    }

    /// Starts a new election once the previous role's threads have stopped. A vote that arrives
    /// earlier is not counted, and is resent after 200 ms.
    fn return_to_election(&mut self, cx: &mut Cx) {
        self.role = Role::Looking;
        let shutdown = cx.work_time(1);
        self.next_role = Some((cx.now() + shutdown, NextRole::Looking));
    }

    fn elected(&mut self, leader: ServerId, cx: &mut Cx) {
        self.read_only_at = None;
        if self.server.cnxn_factory.is_read_only() {
            self.server.cnxn_factory.stop_serving(&mut self.server.db, cx);
        }
        // A leader opens its port as soon as it is created, whereas a follower is created and then
        // connects. The connection is refused if the follower gets there first.
        let start = cx.work_time(if leader == self.server.config.id { 1 } else { 2 });
        self.next_role = Some((cx.now() + start, NextRole::Elected(leader)));
    }

    fn begin(&mut self, next: NextRole, cx: &mut Cx) {
        match next {
            // `SyncRequestProcessor.shutdown` waits until its queue has been written, and the
            // thread that runs elections also writes the epochs (`QuorumPeer.setAcceptedEpoch`).
            NextRole::Looking if self.server.db.storage.has_queued_operations() => {
                self.next_role = Some((cx.now() + SHUTDOWN_POLL_INTERVAL, next));
            }
            NextRole::Looking => self.look_for_leader(cx),
            NextRole::Elected(leader) => self.start_role(leader, cx),
        }
    }

    fn look_for_leader(&mut self, cx: &mut Cx) {
        self.role = Role::Looking;
        // Most elections end within this time (QuorumPeer.run).
        let grace = self.server.config.tick_time.max(Duration::from_secs(2));
        self.read_only_at = self.server.config.read_only_mode_enabled.then(|| cx.now() + grace);
        let last_zxid = self.server.db.last_zxid();
        let epoch = self.server.db.current_epoch();
        if let Some(election) = &mut self.election {
            let look = |cx: &mut Cx| election.look_for_leader(last_zxid, epoch, cx);
            cx.with_component("election", |event| event, look);
        }
    }

    fn start_role(&mut self, leader: ServerId, cx: &mut Cx) {
        if !matches!(self.role, Role::Looking) {
            return;
        }
        if leader != self.server.config.id {
            let follower = Follower::new(leader, &self.server, cx);
            self.role = Role::Following(Box::new(follower));
            return;
        }
        match Leader::new(&mut self.server, cx) {
            Ok(leader) => self.role = Role::Leading(Box::new(leader)),
            Err(lost) => self.end_role_on_error(Err(lost), cx),
        }
    }

    fn end_role_on_error(&mut self, result: RoleResult, cx: &mut Cx) {
        let Err(RoleLost(why)) = result else { return };
        cx.emit(QuorumPeerEvent::RoleLost(why));
        let truncating =
            matches!(&self.role, Role::Following(follower) if follower.is_truncating());
        // Since ZOOKEEPER-3642, a tree that exists only in memory is not retained.
        let mechanisms = &self.server.config.mechanisms;
        let mut is_unsaved = matches!(
            &self.role,
            Role::Following(follower) if follower.has_unsaved_tree()
        ) && mechanisms.synchronisation != Synchronisation::DiffNolog;
        defect!(cx, Zookeeper3642 => is_unsaved = false);
        let reloads = is_unsaved || mechanisms.database == DatabaseRetention::Reloaded;
        self.leave_role(cx);
        if truncating {
            // The truncation continues and ends with a recovery.
            self.role = Role::Recovering;
        } else if reloads {
            self.reload_database(cx);
        } else {
            self.return_to_election(cx);
        }
    }

    fn reload_database(&mut self, cx: &mut Cx) {
        self.role = Role::Recovering;
        self.server.db.storage.recover(cx);
    }

    /// Closes the connections of the role. Some versions keep logged but uncommitted transactions
    /// in memory.
    fn leave_role(&mut self, cx: &mut Cx) {
        let ZooKeeperServer { cnxn_factory, db, config, .. } = &mut self.server;
        cnxn_factory.stop_serving(db, cx);
        let uncommitted: Vec<_> = match &mut self.role {
            Role::Following(follower) => {
                follower.shutdown(cx);
                follower.uncommitted().cloned().collect()
            }
            Role::Leading(leader) => {
                leader.shutdown(cx);
                leader.uncommitted().cloned().collect()
            }
            _ => Vec::new(),
        };
        if config.mechanisms.database == DatabaseRetention::RetainedAndFastForwarded {
            db.storage.drain_without_snapshots();
            for entry in &uncommitted {
                db.process_txn(entry);
            }
        }
    }

    fn handle_disk_failure(&mut self, operation: Phrase, cx: &mut Cx) {
        defect!(cx, Zookeeper2247 => {
            if let Role::Leading(leader) = &mut self.role {
                leader.processor = None;
                return self.server.cnxn_factory.stop_serving(&mut self.server.db, cx);
            }
        });
        let in_role = matches!(self.role, Role::Following(_) | Role::Leading(_));
        if !in_role || self.server.config.mechanisms.disk_failure == DiskFailure::Exits {
            let reason = format!("a disk error while {}", operation.english());
            return self.exit_process(11, &reason, cx);
        }
        // The tree may contain transactions that the log does not, so it is reloaded in every
        // version.
        cx.emit(QuorumPeerEvent::RoleLost(phrase!("zab-disk-error", "it had a disk error")));
        self.leave_role(cx);
        self.server.db.storage.clear_events();
        self.reload_database(cx);
    }

    fn fail_startup(&mut self, why: &str, cx: &mut Cx) {
        cx.emit(QuorumPeerEvent::StartupFailed(why.into()));
        self.exit_process(1, why, cx);
    }

    fn exit_process(&mut self, code: i32, why: &str, cx: &mut Cx) {
        self.leave_role(cx);
        self.role = Role::Exited;
        self.next_role = None;
        self.server.db.storage.clear_events();
        cx.exit(code, why);
    }

    fn view(&self) -> QuorumPeerView {
        let ZooKeeperServer { config, db, cnxn_factory, .. } = &self.server;
        let (state, leader) = match &self.role {
            Role::Recovering => ("recovering", None),
            Role::Looking => ("looking", None),
            Role::Following(follower) if config.is_observer() => {
                ("observing", Some(follower.leader()))
            }
            Role::Following(follower) => ("following", Some(follower.leader())),
            Role::Leading(_) => ("leading", Some(config.id)),
            Role::Standalone(_) => ("standalone", Some(config.id)),
            Role::Exited => ("dead", None),
        };
        let (client_connections, pending_requests) = cnxn_factory.counts();
        QuorumPeerView {
            id: config.id,
            state,
            serving: cnxn_factory.is_serving(),
            leader,
            current_epoch: db.current_epoch(),
            accepted_epoch: db.accepted_epoch(),
            last_zxid: db.last_zxid(),
            last_logged_zxid: db.storage.last_logged_zxid(),
            last_synced_zxid: db.storage.last_synced_zxid(),
            tree_digest: db.tree().digest(),
            znodes: db.tree().node_count(),
            sessions: db.tree().sessions().len(),
            client_connections,
            pending_requests,
        }
    }
}
