//! One replica of the metadata log, voter or observer (`KafkaRaftClient`).
//!
//! Like Kafka's Raft thread, [`KafkaRaftClient::poll`] loops: it performs the actions for the
//! current state, then handles one message. The handlers below are in protocol order: elections,
//! replication, snapshots, voter changes.

use std::cmp::Ordering;
use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use kafka_wire::codec::{Codec, Reader};
use kafka_wire::error;
use kafka_wire::id::{BrokerId, LeaderEpoch, Offset, Uuid};
use kafka_wire::quorum::*;
use machine::{Conn, Countdowns, Duration, Input, Instant, WorkTime, defect, invariant};

use super::batch::OffsetAndEpoch;
use super::config::RaftConfig;
use super::control_record::{ControlRecord, control_batch};
use super::event::*;
use super::io_queue::IoQueue;
use super::leader_state::VoterChange;
use super::listener::ListenerContext;
use super::messages::*;
use super::metadata_log::{MetadataLog, ValidOffsetAndEpoch};
use super::quorum_state::{EpochState, QuorumState, RaftTransition};
use super::quorum_state_store::ElectionState;
use super::request_manager::{InboundResponse, RequestManager};
use super::snapshot::RaftSnapshot;
use super::storage::{self, StoredMetadata};
use super::voter_set::{ReplicaKey, VoterNode, VoterSet};
use crate::mechanism::{CommitPropagation, RecoveryIoError};

/// How long a voter that is shutting down waits for a new leader (`KafkaRaftClientDriver`).
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);

/// How often retention is applied (`RaftMetadataLogCleanerManager`).
const CLEAN_INTERVAL: Duration = Duration::from_secs(60);

/// Part of the exit reason of a replica that fetches successfully while it is not a follower, in
/// both the model and Kafka (`QuorumState.followerStateOrThrow`).
pub const UNATTACHED_FETCH_ERROR: &str =
    "Expected to be Follower, but the current state is Unattached";

/// A fetch that waits for records or, since 4.1, for a higher high watermark.
struct ParkedFetch {
    request: InboundRequest,
    replica: ReplicaKey,
    partition: RaftFetchPartition,
    deadline: Instant,
    /// The response to send at the deadline, as it was built when the fetch arrived.
    empty_response: RaftFetchResponse,
}

/// `Err` holds an error code that causes the request to be retried after a backoff.
type ResponseResult = Result<(), i16>;

pub struct KafkaRaftClient {
    config: Arc<RaftConfig>,
    is_initialized: bool,
    quorum: QuorumState,
    log: MetadataLog,
    listener: ListenerContext,
    io: IoQueue,
    request_manager: RequestManager,
    inbound_requests: VecDeque<(u64, Bytes)>,
    parked_fetches: Vec<ParkedFetch>,
    voter_change: Option<VoterChange>,
    clean_at: Instant,
    /// When the shutdown starts or started.
    shutdown_at: Instant,
    wake_at: Instant,
}

/// The API that the server calls. After each call that takes a context, the server must drain all
/// outputs.
impl KafkaRaftClient {
    pub fn new(config: RaftConfig) -> Self {
        let config = Arc::new(config);
        Self {
            is_initialized: false,
            quorum: QuorumState::new(config.clone()),
            log: MetadataLog::new(config.clone()),
            listener: ListenerContext::default(),
            io: IoQueue::default(),
            request_manager: RequestManager::new(config.clone()),
            inbound_requests: VecDeque::new(),
            parked_fetches: Vec::new(),
            voter_change: None,
            clean_at: Instant::NEVER,
            shutdown_at: Instant::NEVER,
            wake_at: Instant::NEVER,
            config,
        }
    }

    /// Handles an input, ignoring those that belong to other components.
    pub fn handle(&mut self, input: &Input, cx: &mut RaftContext<'_>) {
        let is_relevant = match input {
            Input::Booted => true,
            Input::Woke => self.wake_at <= cx.now(),
            Input::Synced { ticket, .. } | Input::DiskReady { ticket } => {
                self.io.handle(input, *ticket, cx)
            }
            Input::Opened { conn, .. }
            | Input::Received { conn, .. }
            | Input::Closed { conn, .. } => self.request_manager.handle(input, *conn, cx),
            Input::Drained { .. } | Input::Stop => false,
        };
        if is_relevant {
            self.poll(cx);
        }
    }

    /// Handles a request frame without its length prefix. The result arrives later as
    /// [`RaftOutput::Response`].
    pub fn handle_request(&mut self, request: u64, frame: Bytes, cx: &mut RaftContext<'_>) {
        self.inbound_requests.push_back((request, frame));
        self.poll(cx);
    }

    /// Appends records atomically after `controller.quorum.append.linger.ms`. Returns the offset of
    /// the last record, or `None` if this replica is not the leader in this epoch.
    pub fn append(
        &mut self,
        epoch: LeaderEpoch,
        records: Vec<Bytes>,
        cx: &mut RaftContext<'_>,
    ) -> Option<Offset> {
        let is_current = self.quorum.epoch() == epoch;
        let (true, EpochState::Leader(leader)) = (is_current, &mut self.quorum.state) else {
            return None;
        };
        leader.accumulate(records, self.config.quorum.append_linger, cx);
        self.wake_at = self.wake_at.min(leader.drain_at());
        Some(Offset(self.next_append_offset().0 - 1))
    }

    /// Creates a snapshot in response to [`RaftOutput::SnapshotDue`].
    pub fn create_snapshot(
        &mut self,
        id: OffsetAndEpoch,
        records: Vec<Bytes>,
        cx: &mut RaftContext<'_>,
    ) {
        self.log.create_snapshot(id, records, &mut self.io);
        self.poll(cx);
    }

    /// Resigns as the leader of this epoch.
    pub fn resign(&mut self, epoch: LeaderEpoch, cx: &mut RaftContext<'_>) {
        if self.quorum.epoch() == epoch
            && let EpochState::Leader(leader) = &mut self.quorum.state
        {
            leader.is_resign_requested = true;
            self.poll(cx);
        }
    }

    /// Starts a graceful shutdown. [`RaftOutput::ShutdownComplete`] follows once another leader is
    /// known, or after five seconds.
    pub fn shutdown(&mut self, cx: &mut RaftContext<'_>) {
        // The controller's threads stop before the leader resigns (`ControllerServer.shutdown`).
        let delay = match self.quorum.role() {
            RaftRole::Leader if self.log.voters().nodes().len() > 1 => {
                cx.work_time(WorkTime::SERVICE)
            }
            _ => Duration::ZERO,
        };
        self.shutdown_at = self.shutdown_at.min(cx.now() + delay);
        self.poll(cx);
    }

    #[inline]
    pub fn has_outputs(&self) -> bool {
        !self.io.outputs.is_empty()
    }

    #[inline]
    pub fn next_output(&mut self) -> Option<RaftOutput> {
        self.io.outputs.pop_front()
    }

    #[inline]
    pub fn wake_at(&self) -> Option<Instant> {
        (self.wake_at != Instant::NEVER).then_some(self.wake_at)
    }

    /// Lists a voter's timer. The timer of an observer or a sole voter is omitted, because it never
    /// triggers an election.
    pub fn list_countdowns(&self, countdowns: &mut Countdowns) {
        if self.is_initialized && self.quorum.is_voter(&self.log) && self.voter_ids().len() > 1 {
            self.quorum.list_countdowns(countdowns);
        }
    }

    pub fn owns(&self, conn: Conn) -> bool {
        self.request_manager.owns(conn)
    }

    pub fn cluster_id(&self) -> &str {
        &self.config.format.cluster_id
    }

    pub fn directory_id(&self) -> Uuid {
        self.quorum.local().directory_id
    }

    /// The current leader and epoch. A leader that has resigned is still the leader of its epoch.
    pub fn leader_and_epoch(&self) -> LeaderAndEpoch {
        LeaderAndEpoch { leader: self.quorum.leader_id(), epoch: self.quorum.epoch() }
    }

    /// The leader's address in the voter set, to which brokers send their controller requests
    /// (`RaftControllerNodeProvider`).
    pub fn leader_address(&self) -> Option<&str> {
        let leader = self.quorum.leader_id()?;
        let voter = self.log.voters().nodes().iter().find(|voter| voter.key.id == leader)?;
        Some(&voter.address)
    }

    pub fn high_watermark(&self) -> Option<Offset> {
        self.quorum.high_watermark()
    }

    /// The offset that [`Self::append`] will assign to the next record.
    pub fn next_append_offset(&self) -> Offset {
        let end = self.log.end().offset;
        match &self.quorum.state {
            EpochState::Leader(leader) => Offset(end.0 + leader.lingering_records()),
            _ => end,
        }
    }

    pub fn voter_ids(&self) -> Vec<BrokerId> {
        self.log.voters().ids()
    }

    /// 0 for a static quorum, 1 for a dynamic one.
    pub fn kraft_version(&self) -> i16 {
        self.log.voters_offset().is_some().into()
    }
}

/// The Raft thread.
impl KafkaRaftClient {
    fn poll(&mut self, cx: &mut RaftContext<'_>) {
        let now = cx.now();
        // In Kafka, other threads expire requests, even while the Raft thread is blocked on the
        // disk.
        self.request_manager.expire_requests(cx);
        for fetch in self.parked_fetches.extract_if(.., |fetch| fetch.deadline <= now) {
            self.io.outputs.push_back(response(fetch.request, &fetch.empty_response));
        }
        self.wake_at = Instant::NEVER;
        while self.io.advance(cx) {
            if self.io.take_caught_error() {
                self.delete_log_after_failed_recovery();
                continue;
            }
            if !self.is_initialized {
                self.initialize(cx).unwrap_or_else(|reason| self.io.fail(reason));
                continue;
            }
            self.poll_listener(now);
            self.poll_current_state(cx);
            if !self.io.is_empty() {
                continue;
            }
            if let Some(response) = self.request_manager.next_response() {
                self.dispatch_response(response, cx);
            } else if let Some((request, frame)) = self.inbound_requests.pop_front() {
                if self.dispatch_request(request, frame, cx).is_none() {
                    self.io.output(RaftOutput::Response { request, frame: None });
                }
            } else {
                self.wake_at = self.next_timer(cx);
                break;
            }
        }
        let earliest = self.wake_at.min(self.request_manager.wake_at(now));
        self.wake_at =
            self.parked_fetches.iter().fold(earliest, |at, fetch| at.min(fetch.deadline));
    }

    fn next_timer(&self, cx: &RaftContext<'_>) -> Instant {
        let timers = [
            cx.now() + self.quorum.remaining_time(cx).min(self.config.quorum.fetch_timeout),
            self.voter_change.as_ref().map_or(Instant::NEVER, |change| change.deadline),
            if self.shutdown_at <= cx.now() {
                self.shutdown_at + SHUTDOWN_TIMEOUT
            } else {
                self.shutdown_at
            },
            match &self.quorum.state {
                EpochState::Leader(leader) => leader.drain_at().min(leader.begin_epoch_at),
                _ => Instant::NEVER,
            },
        ];
        timers.into_iter().filter(|at| *at > cx.now()).min().unwrap_or(Instant::NEVER)
    }

    /// Loads the stored state. Called again after formatting, or if the disk was not ready.
    fn initialize(&mut self, cx: &mut RaftContext<'_>) -> Result<(), String> {
        match StoredMetadata::read(&self.config, cx.disk()) {
            Ok(Some(stored)) => self.recover(stored, cx)?,
            Ok(None) => storage::format(&self.config, &mut self.io, cx),
            Err(error) => self.io.handle_error(error),
        }
        Ok(())
    }

    fn recover(&mut self, stored: StoredMetadata, cx: &mut RaftContext<'_>) -> Result<(), String> {
        let Self { config, log, io, .. } = self;
        let directory_id = stored.directory_id(config)?;
        let election = match &stored.quorum_state {
            Some(file) => ElectionState::from_json(file).ok_or("quorum-state is corrupt")?,
            None => ElectionState::default(),
        };
        log.recover(stored, io)?;
        let snapshots = log.snapshots().iter().map(|snapshot| snapshot.id).collect();
        let recovered = RecoveredReplica { directory_id, election, log_end: log.end(), snapshots };
        io.emit(RaftEvent::Recovered(Box::new(recovered)));
        log.report_voters(None, io);
        if config.format.force_standalone {
            let address = config.advertised_address.as_deref().map(Arc::from);
            let address = address.or(log.voters().address(config.node_id));
            let address = address.ok_or("only a controller can be made the only voter")?;
            let voters =
                VoterSet::new(vec![VoterNode::new(config.node_id, directory_id, &address)]);
            let voters = ControlRecord::voters(&voters, &config.listener_name);
            let batch = control_batch(&[ControlRecord::kraft_version(), voters], wall_ms(cx));
            io.emit(RaftEvent::ForcedStandalone);
            log.append_as_leader(batch, LeaderEpoch(election.epoch.max(log.end().epoch).0 + 1), io);
        }
        if log.has_segments() && config.mechanisms.recovery_io_error == RecoveryIoError::DeletesLog
        {
            io.begin_try();
        }
        log.write_producer_snapshot(io);
        // This also stands for the sync of the producer snapshot.
        if config.is_controller {
            log.flush(io);
        }
        io.end_try();
        self.quorum.initialize(directory_id, election, log, io, cx);
        io.output(RaftOutput::Initialized);
        self.is_initialized = true;
        self.clean_at = cx.now() + CLEAN_INTERVAL;
        Ok(())
    }

    /// Deletes the log, and initialises the replica again from the remaining files.
    #[cold]
    fn delete_log_after_failed_recovery(&mut self) {
        let log = std::mem::replace(&mut self.log, MetadataLog::new(self.config.clone()));
        log.delete_segments(&mut self.io);
        self.quorum = QuorumState::new(self.config.clone());
        self.is_initialized = false;
    }

    fn poll_listener(&mut self, now: Instant) {
        if let Some(committed) = self.quorum.high_watermark() {
            self.listener.update_progress(committed, &self.log, &self.config, now, &mut self.io);
        }
        let mut may_know_leader = match &self.quorum.state {
            EpochState::Leader(leader) => self.listener.next_offset() > leader.epoch_start_offset(),
            EpochState::Resigned { .. } => false,
            _ => true,
        };
        defect!(self.config.mechanisms, ActivatesBeforeReplay => {
            may_know_leader |= self.quorum.role() == RaftRole::Leader;
        });
        if may_know_leader {
            self.listener.update_leader(self.leader_and_epoch(), &mut self.io);
        }
    }

    /// Performs the actions for the current state. Requests are sent only if they would not
    /// overtake a queued write.
    fn poll_current_state(&mut self, cx: &mut RaftContext<'_>) {
        let now = cx.now();
        let local = self.quorum.local();
        let is_voter = self.quorum.is_voter(&self.log);
        let is_shutting_down = self.shutdown_at <= now;
        if is_shutting_down
            && (!is_voter
                || self.log.voters().is_only_voter(local)
                || self.quorum.leader_id().is_some_and(|leader| leader != local.id)
                || self.shutdown_at + SHUTDOWN_TIMEOUT <= now)
        {
            self.log.write_producer_snapshot(&mut self.io);
            return self.io.output(RaftOutput::ShutdownComplete);
        }
        if self.config.is_controller {
            self.quorum.report_stalled_timer(&mut self.io, cx);
        }
        if self.quorum.epoch() == LeaderEpoch(i32::MAX) {
            return self.io.fail("the quorum has exhausted its epochs".to_owned());
        }
        if let Some(transition) = self.quorum.due_transition(&self.log, is_shutting_down, cx) {
            return self.transition(transition, cx);
        }
        match self.quorum.role() {
            RaftRole::Leader => self.poll_leader(cx),
            RaftRole::Prospective | RaftRole::Candidate => self.send_vote_requests(cx),
            RaftRole::Resigned => self.send_end_quorum_epoch_requests(cx),
            RaftRole::Unattached if is_voter && !self.quorum.has_pre_vote() => {}
            RaftRole::Unattached | RaftRole::Follower => self.send_fetch(cx),
        }
        if self.clean_at <= now {
            self.clean_at = now + CLEAN_INTERVAL;
            self.log.clean(wall_ms(cx), &mut self.io);
        }
    }

    fn poll_leader(&mut self, cx: &mut RaftContext<'_>) {
        let now = cx.now();
        // This applies even if the only voter is another node, because the leader is removing
        // itself (`LeaderState.timeUntilCheckQuorumExpires`).
        if self.log.voters().nodes().len() == 1 {
            self.quorum.start_timer(self.config.quorum.check_quorum_timeout(), cx);
        }
        defect!(self.config.mechanisms, SkipsCheckQuorum => {
            self.quorum.start_timer(self.config.quorum.check_quorum_timeout(), cx);
        });
        if self.voter_change.as_ref().is_some_and(|change| change.deadline <= now) {
            self.complete_voter_change(error::REQUEST_TIMED_OUT, None);
        }
        let has_lost_majority = self.quorum.remaining_time(cx) == Duration::ZERO;
        let EpochState::Leader(leader) = &mut self.quorum.state else {
            unreachable!("this replica is the leader")
        };
        if has_lost_majority || leader.is_resign_requested || self.shutdown_at <= now {
            if has_lost_majority {
                self.io.emit(RaftEvent::CheckQuorumFailed);
            }
            self.transition(RaftTransition::Resigned, cx);
        } else if leader.drain_at() <= now {
            self.append_as_leader(&[], cx);
        } else if leader.begin_epoch_at <= now {
            leader.begin_epoch_at = now + self.config.quorum.fetch_timeout.divided_by(2);
            self.send_begin_quorum_epoch_requests(cx);
        }
    }

    fn transition(&mut self, to: RaftTransition, cx: &mut RaftContext<'_>) {
        let mut first_records = Vec::new();
        if let (RaftTransition::Leader, EpochState::Candidate(votes)) = (&to, &self.quorum.state) {
            let id = self.config.node_id;
            let voters = self.log.voters();
            first_records.push(ControlRecord::leader_change(id, voters, &votes.granted));
            // Replicas never fetch the bootstrap snapshot, so the first leader copies it into the
            // log.
            if self.log.voters_offset() == Some(Offset::UNKNOWN) {
                first_records.push(ControlRecord::kraft_version());
                first_records.push(ControlRecord::voters(voters, &self.config.listener_name));
            }
        }
        self.quorum.transition(to, &self.log, &mut self.io, cx);
        self.request_manager.reset_all();
        self.complete_voter_change(error::NOT_LEADER_OR_FOLLOWER, None);
        match self.quorum.role() {
            RaftRole::Leader => self.append_as_leader(&first_records, cx),
            RaftRole::Follower | RaftRole::Resigned => self.complete_parked_fetches(cx),
            _ => {}
        }
    }

    /// Updates the state from the epoch and leader in a message. That epoch must not be older than
    /// the local one.
    fn maybe_transition(
        &mut self,
        current: LeaderIdAndEpoch,
        address: Option<String>,
        cx: &mut RaftContext<'_>,
    ) {
        let LeaderIdAndEpoch { leader_id: leader, leader_epoch: epoch } = current;
        let is_newer = epoch > self.quorum.epoch();
        let known = if is_newer { None } else { self.quorum.leader_id() };
        let is_local = leader == self.config.node_id;
        if leader.is_some() && known != Some(leader) && (known.is_some() || is_local) {
            return self.io.fail(format!(
                "other nodes report controller {leader} as the leader of epoch {epoch}, which is \
                 inconsistent with the quorum-state of this node"
            ));
        }
        let address = if leader.is_some() && !is_local {
            address.map(Arc::from).or_else(|| self.log.voters().address(leader))
        } else {
            None
        };
        match address {
            Some(address) if is_newer || self.quorum.leader_address().is_none() => {
                self.transition(RaftTransition::Follower(epoch, leader, address), cx);
            }
            None if is_newer => self.transition(RaftTransition::Unattached(epoch), cx),
            _ => {}
        }
    }

    /// Returns `None` if the request is malformed.
    fn dispatch_request(&mut self, id: u64, frame: Bytes, cx: &mut RaftContext<'_>) -> Option<()> {
        let (header, mut body) = read_request(frame)?;
        let request = InboundRequest { id, header };
        let body = &mut body;
        let output = match header.api {
            QuorumApi::Vote => response(request, &self.handle_vote(Codec::read(body)?, cx)?),
            QuorumApi::BeginQuorumEpoch => {
                response(request, &self.handle_begin_quorum_epoch(Codec::read(body)?, cx)?)
            }
            QuorumApi::EndQuorumEpoch => {
                response(request, &self.handle_end_quorum_epoch(Codec::read(body)?, cx)?)
            }
            QuorumApi::Fetch => return self.handle_fetch(request, Codec::read(body)?, cx),
            QuorumApi::FetchSnapshot => {
                response(request, &self.handle_fetch_snapshot(Codec::read(body)?, cx)?)
            }
            QuorumApi::DescribeQuorum => {
                DescribeQuorumRequest::read(body)?;
                response(request, &self.describe_quorum(wall_ms(cx)))
            }
            QuorumApi::AddRaftVoter | QuorumApi::RemoveRaftVoter => {
                let result = match header.api {
                    QuorumApi::AddRaftVoter => self.add_voter(request, Codec::read(body)?, cx),
                    _ => self.remove_voter(request, Codec::read(body)?, cx),
                };
                let Err(refusal) = result else { return Some(()) };
                response(request, &refusal)
            }
            QuorumApi::ApiVersions => return None,
        };
        self.io.output(output);
        Some(())
    }

    fn dispatch_response(&mut self, response: InboundResponse, cx: &mut RaftContext<'_>) {
        fn read<T: Codec>(body: Option<Reader>) -> Result<T, i16> {
            body.and_then(|mut body| T::read(&mut body)).ok_or(error::BROKER_NOT_AVAILABLE)
        }
        let InboundResponse { source, api, body } = response;
        let before = self.leader_and_epoch();
        let result = match api {
            QuorumApi::Vote => {
                read(body).and_then(|response| self.handle_vote_response(&source, response, cx))
            }
            QuorumApi::Fetch => {
                read(body).and_then(|response| self.handle_fetch_response(response, cx))
            }
            QuorumApi::FetchSnapshot => {
                read(body).and_then(|response| self.handle_fetch_snapshot_response(response, cx))
            }
            QuorumApi::ApiVersions => {
                return self.confirm_new_voter(&source, read(body) == Ok(error::NONE), cx);
            }
            _ => read(body)
                .and_then(|response| self.handle_quorum_epoch_response(&source, response, cx)),
        };
        if result == Err(error::INCONSISTENT_CLUSTER_ID) {
            self.request_manager.report_other_cluster(&source, cx);
        }
        // Kafka retries a request to a non-leader immediately. That busy loop would only slow the
        // simulation down, so back off after every error that carries no new information.
        if result.is_err() && self.leader_and_epoch() == before {
            self.request_manager.back_off(&source, cx.now());
        }
    }

    /// Returns `Ok` if the response has no error and belongs to the current epoch.
    fn handle_common_response(
        &mut self,
        error_code: i16,
        current: LeaderIdAndEpoch,
        leader_endpoint: Option<(&str, i32)>,
        cx: &mut RaftContext<'_>,
    ) -> ResponseResult {
        let order = current.leader_epoch.cmp(&self.quorum.epoch());
        let is_known = current == self.current_leader() && self.quorum.leader_address().is_some();
        if order.is_ge() && !is_known {
            let address = leader_endpoint.map(|(host, port)| format!("{host}:{port}"));
            self.maybe_transition(current, address, cx);
        }
        if order.is_eq() && error_code == error::NONE { Ok(()) } else { Err(error_code) }
    }

    fn is_other_cluster(&self, cluster_id: &Option<String>) -> bool {
        cluster_id.as_ref().is_some_and(|id| id != self.cluster_id())
    }

    fn current_leader(&self) -> LeaderIdAndEpoch {
        let leader_id = self.quorum.leader_id().unwrap_or(BrokerId::NONE);
        LeaderIdAndEpoch { leader_id, leader_epoch: self.quorum.epoch() }
    }

    fn leader_endpoint(&self) -> Option<NodeEndpoint> {
        let listener = QuorumListener::new("", self.quorum.leader_address()?);
        let node_id = self.quorum.leader_id()?;
        Some(NodeEndpoint { node_id, host: listener.host, port: listener.port })
    }

    /// The other voters to which a request can be sent now.
    fn ready_voters(&self, now: Instant) -> Vec<VoterNode> {
        let ready = self.log.voters().nodes().iter().filter(|voter| {
            voter.key.id != self.config.node_id
                && self.request_manager.is_ready(&voter.address, now)
        });
        ready.cloned().collect()
    }
}

/// Elections: Vote, BeginQuorumEpoch and EndQuorumEpoch.
impl KafkaRaftClient {
    fn send_vote_requests(&mut self, cx: &mut RaftContext<'_>) {
        let (EpochState::Prospective(votes) | EpochState::Candidate(votes)) = &self.quorum.state
        else {
            unreachable!("only candidates request votes")
        };
        for VoterNode { key, address } in self.ready_voters(cx.now()) {
            if votes.needs_response_from(key.id, self.log.voters()) {
                let partition = MetadataPartition(Some(VotePartition {
                    replica_epoch: self.quorum.epoch(),
                    replica_id: self.config.node_id,
                    replica_directory_id: self.directory_id(),
                    voter_directory_id: key.directory_id,
                    last_offset_epoch: self.log.end().epoch,
                    last_offset: self.log.end().offset,
                    pre_vote: self.quorum.role() == RaftRole::Prospective,
                }));
                let cluster_id = Some(self.cluster_id().into());
                let request = VoteRequest { cluster_id, voter_id: key.id, partition };
                self.request_manager.send(&address, QuorumApi::Vote, &request, cx);
            }
        }
    }

    fn handle_vote(&mut self, body: VoteRequest, cx: &mut RaftContext<'_>) -> Option<VoteResponse> {
        if self.is_other_cluster(&body.cluster_id) {
            let error_code = error::INCONSISTENT_CLUSTER_ID;
            return Some(VoteResponse { error_code, ..Default::default() });
        }
        // In Kafka, the sender learns from ApiVersions that pre-vote is unsupported, and never
        // sends the request.
        if body.partition.0.as_ref()?.pre_vote && !self.quorum.has_pre_vote() {
            let error_code = error::UNSUPPORTED_VERSION;
            return Some(VoteResponse { error_code, ..Default::default() });
        }
        let vote = self.vote(body.voter_id, body.partition.0?, cx);
        let error_code = vote.err().unwrap_or(error::NONE);
        let vote_granted = vote == Ok(true);
        let LeaderIdAndEpoch { leader_id, leader_epoch } = self.current_leader();
        let result = VoteResult { error_code, leader_id, leader_epoch, vote_granted };
        Some(VoteResponse {
            error_code: error::NONE,
            partition: MetadataPartition(Some(result)),
            node_endpoints: Vec::from_iter(self.leader_endpoint()),
        })
    }

    /// Handles a vote request and returns whether the vote is granted.
    fn vote(
        &mut self,
        voter_id: BrokerId,
        request: VotePartition,
        cx: &mut RaftContext<'_>,
    ) -> Result<bool, i16> {
        let VotePartition { replica_epoch: epoch, replica_id: id, pre_vote, .. } = request;
        let end = OffsetAndEpoch { epoch: request.last_offset_epoch, offset: request.last_offset };
        // A candidate has already bumped its epoch; a prospective candidate has not.
        let is_legal_epoch = if pre_vote { end.epoch <= epoch } else { end.epoch < epoch };
        if end.offset.0 < 0 || end.epoch.0 < 0 || !is_legal_epoch {
            return Err(error::INVALID_REQUEST);
        }
        self.validate_voter_only_request(id, epoch)?;
        if epoch > self.quorum.epoch() {
            self.transition(RaftTransition::Unattached(epoch), cx);
        }
        self.validate_voter_key(voter_id, request.voter_directory_id)?;
        let candidate = ReplicaKey { id, directory_id: request.replica_directory_id };
        let is_up_to_date = end >= self.log.end();
        let is_granted = self.quorum.can_grant_vote(candidate, is_up_to_date, pre_vote);
        if is_granted && pre_vote {
            self.io.emit(RaftEvent::PreVoteGranted { candidate: id, epoch });
        } else if is_granted {
            if !self.quorum.has_voted() {
                self.quorum.transition(
                    RaftTransition::Voted(candidate),
                    &self.log,
                    &mut self.io,
                    cx,
                );
            }
            self.io.emit(RaftEvent::VoteGranted { candidate: id, epoch });
        }
        Ok(is_granted)
    }

    fn validate_voter_only_request(&self, sender: BrokerId, epoch: LeaderEpoch) -> Result<(), i16> {
        if epoch < self.quorum.epoch() {
            return Err(error::FENCED_LEADER_EPOCH);
        }
        if sender.0 < 0 { Err(error::INVALID_REQUEST) } else { Ok(()) }
    }

    /// Fails if a request was meant for another node, or for this node's previous directory id.
    fn validate_voter_key(&self, id: BrokerId, directory_id: Uuid) -> Result<(), i16> {
        let is_local =
            !id.is_some() || ReplicaKey { id, directory_id }.matches(self.quorum.local());
        if is_local { Ok(()) } else { Err(error::INVALID_VOTER_KEY) }
    }

    fn handle_vote_response(
        &mut self,
        source: &Arc<str>,
        response: VoteResponse,
        cx: &mut RaftContext<'_>,
    ) -> ResponseResult {
        if response.error_code == error::UNSUPPORTED_VERSION
            && let EpochState::Prospective(votes) = &mut self.quorum.state
        {
            votes.has_voter_without_pre_vote = true;
            return Ok(());
        }
        let VoteResult { error_code, leader_id, leader_epoch, vote_granted } =
            response.partition.0.ok_or(response.error_code)?;
        let current = LeaderIdAndEpoch { leader_id, leader_epoch };
        self.handle_common_response(error_code, current, first(&response.node_endpoints), cx)?;
        let mut voters = self.log.voters().nodes().iter();
        if let EpochState::Prospective(votes) | EpochState::Candidate(votes) =
            &mut self.quorum.state
            && let Some(voter) = voters.find(|voter| voter.address == *source)
        {
            let responders = if vote_granted { &mut votes.granted } else { &mut votes.rejected };
            responders.push(voter.key.id);
        }
        Ok(())
    }

    fn send_begin_quorum_epoch_requests(&mut self, cx: &mut RaftContext<'_>) {
        let listener =
            |address: &Arc<str>| QuorumListener::new(&self.config.listener_name, address);
        for VoterNode { key, address } in self.ready_voters(cx.now()) {
            let request = BeginQuorumEpochRequest {
                cluster_id: Some(self.cluster_id().into()),
                voter_id: key.id,
                partition: MetadataPartition(Some(BeginQuorumEpochPartition {
                    voter_directory_id: key.directory_id,
                    leader_id: self.config.node_id,
                    leader_epoch: self.quorum.epoch(),
                })),
                leader_endpoints: Vec::from_iter(self.quorum.leader_address().map(listener)),
            };
            self.request_manager.send(&address, QuorumApi::BeginQuorumEpoch, &request, cx);
        }
    }

    fn handle_begin_quorum_epoch(
        &mut self,
        body: BeginQuorumEpochRequest,
        cx: &mut RaftContext<'_>,
    ) -> Option<QuorumEpochResponse> {
        let BeginQuorumEpochPartition { voter_directory_id, leader_id, leader_epoch } =
            body.partition.0?;
        let leader = LeaderIdAndEpoch { leader_id, leader_epoch };
        let result = self.accept_leader(&body.cluster_id, leader, &body.leader_endpoints, cx);
        let result = result.and(self.validate_voter_key(body.voter_id, voter_directory_id));
        Some(self.quorum_epoch_response(result))
    }

    fn send_end_quorum_epoch_requests(&mut self, cx: &mut RaftContext<'_>) {
        let EpochState::Resigned { preferred_successors, acknowledged } = &self.quorum.state else {
            unreachable!("only a leader that has resigned ends its epoch")
        };
        let candidate = |&ReplicaKey { id, directory_id }| PreferredCandidate { id, directory_id };
        let request = EndQuorumEpochRequest {
            cluster_id: Some(self.cluster_id().into()),
            partition: MetadataPartition(Some(EndQuorumEpochPartition {
                leader_id: self.config.node_id,
                leader_epoch: self.quorum.epoch(),
                preferred_candidates: preferred_successors.iter().map(candidate).collect(),
            })),
            leader_endpoints: Vec::new(),
        };
        for VoterNode { address, .. } in self.ready_voters(cx.now()) {
            if !acknowledged.contains(&address) {
                self.request_manager.send(&address, QuorumApi::EndQuorumEpoch, &request, cx);
            }
        }
    }

    /// Handles EndQuorumEpoch. The first preferred successor starts an election immediately, and
    /// each later successor waits twice as long as the previous one.
    fn handle_end_quorum_epoch(
        &mut self,
        body: EndQuorumEpochRequest,
        cx: &mut RaftContext<'_>,
    ) -> Option<QuorumEpochResponse> {
        let EndQuorumEpochPartition { leader_id, leader_epoch, preferred_candidates: preferred } =
            body.partition.0?;
        let leader = LeaderIdAndEpoch { leader_id, leader_epoch };
        let result = self.accept_leader(&body.cluster_id, leader, &body.leader_endpoints, cx);
        if result.is_ok() && self.quorum.role() == RaftRole::Follower {
            let is_other = |candidate: &&PreferredCandidate| {
                self.validate_voter_key(candidate.id, candidate.directory_id).is_err()
            };
            let longest = self.config.quorum.election_backoff_max;
            let backoff = match preferred.iter().take_while(is_other).count() {
                0 => Duration::ZERO,
                position => longest.divided_by(1 << (preferred.len() - position).min(32)),
            };
            self.quorum.start_timer(backoff, cx);
        }
        Some(self.quorum_epoch_response(result))
    }

    fn accept_leader(
        &mut self,
        cluster_id: &Option<String>,
        leader: LeaderIdAndEpoch,
        endpoints: &[QuorumListener],
        cx: &mut RaftContext<'_>,
    ) -> Result<(), i16> {
        if self.is_other_cluster(cluster_id) {
            return Err(error::INCONSISTENT_CLUSTER_ID);
        }
        self.validate_voter_only_request(leader.leader_id, leader.leader_epoch)?;
        self.maybe_transition(leader, endpoints.first().map(QuorumListener::address), cx);
        Ok(())
    }

    fn quorum_epoch_response(&self, result: Result<(), i16>) -> QuorumEpochResponse {
        let error_code = result.err().unwrap_or(error::NONE);
        if error_code == error::INCONSISTENT_CLUSTER_ID {
            return QuorumEpochResponse { error_code, ..Default::default() };
        }
        let LeaderIdAndEpoch { leader_id, leader_epoch } = self.current_leader();
        let result = QuorumEpochResult { error_code, leader_id, leader_epoch };
        QuorumEpochResponse {
            error_code: error::NONE,
            partition: MetadataPartition(Some(result)),
            node_endpoints: Vec::from_iter(self.leader_endpoint()),
        }
    }

    fn handle_quorum_epoch_response(
        &mut self,
        source: &Arc<str>,
        response: QuorumEpochResponse,
        cx: &mut RaftContext<'_>,
    ) -> ResponseResult {
        let QuorumEpochResult { error_code, leader_id, leader_epoch } =
            response.partition.0.ok_or(response.error_code)?;
        let current = LeaderIdAndEpoch { leader_id, leader_epoch };
        self.handle_common_response(error_code, current, first(&response.node_endpoints), cx)?;
        if let EpochState::Resigned { acknowledged, .. } = &mut self.quorum.state {
            acknowledged.push(source.clone());
        }
        Ok(())
    }
}

/// Replication: Fetch and FetchSnapshot.
impl KafkaRaftClient {
    /// Appends the lingering records, followed by `control_records`. Followers can fetch them while
    /// the leader is still flushing (`flushLeaderLog`), and a sole voter even commits them before
    /// the flush.
    fn append_as_leader(&mut self, control_records: &[ControlRecord], cx: &mut RaftContext<'_>) {
        let epoch = self.quorum.epoch();
        let local = self.quorum.local();
        let now_ms = wall_ms(cx);
        let EpochState::Leader(leader) = &mut self.quorum.state else {
            unreachable!("this replica is the leader")
        };
        let control = (!control_records.is_empty()).then(|| control_batch(control_records, now_ms));
        for batch in [leader.drain(), control].into_iter().flatten() {
            self.log.append_as_leader(batch, epoch, &mut self.io);
        }
        leader.update_replica(local, self.log.end().offset, self.log.end().offset, now_ms);
        self.update_leader_high_watermark(cx);
        self.complete_parked_fetches(cx);
        self.log.flush(&mut self.io);
    }

    /// Records from earlier epochs are committed only together with a record from the current
    /// epoch. Until then, a candidate without them could win an election, even if a majority has
    /// them (Raft paper, figure 8).
    fn update_leader_high_watermark(&mut self, cx: &mut RaftContext<'_>) {
        let EpochState::Leader(leader) = &self.quorum.state else {
            unreachable!("this replica is the leader")
        };
        let offset = self.log.voters().majority_offset(&|voter| leader.log_end_offset(voter));
        let end = self.log.end().offset;
        invariant!(
            self.config.mechanisms,
            offset <= end,
            "a majority has offset {offset}, but the leader's log ends at {end}"
        );
        let mut is_committed = offset > leader.epoch_start_offset();
        defect!(self.config.mechanisms, CommitsOldEpochsByCounting => is_committed = true);
        if !is_committed || !self.quorum.advance_high_watermark(offset, &mut self.io) {
            return;
        }
        self.poll_listener(cx.now());
        if self.log.voters_offset() < Some(offset) {
            self.handle_committed_voters();
        }
        if self.config.mechanisms.commit_propagation == CommitPropagation::Immediate {
            self.complete_parked_fetches(cx);
        }
    }

    /// Everything below this offset is known to be committed.
    fn committed_offset(&self) -> Offset {
        let in_snapshot = self.log.latest_snapshot().map(|snapshot| snapshot.id.offset);
        let known = self.quorum.high_watermark().max(in_snapshot);
        known.unwrap_or_default().max(self.listener.next_offset())
    }

    /// Fetches from the leader. If the leader is unknown or fetches fail, sends the fetch to other
    /// nodes to discover the leader.
    fn send_fetch(&mut self, cx: &mut RaftContext<'_>) {
        if self.request_manager.expects_any_response() {
            return;
        }
        let id = self.config.node_id;
        let current_leader_epoch = self.quorum.epoch();
        let replica_directory_id = self.directory_id();
        let manager = &mut self.request_manager;
        let leader =
            self.quorum.leader_address().filter(|address| manager.is_ready(address, cx.now()));
        if let (Some(leader), EpochState::Follower(follower)) = (leader, &self.quorum.state)
            && let Some((snapshot_id, fetched)) = &follower.fetching_snapshot
        {
            let partition = MetadataPartition(Some(FetchSnapshotPartition {
                current_leader_epoch,
                snapshot_id: (*snapshot_id).into(),
                position: fetched.len() as i64,
                replica_directory_id,
            }));
            let max_bytes = MAX_FETCH_BYTES;
            let cluster_id = Some(self.config.format.cluster_id.clone());
            let request = FetchSnapshotRequest { replica_id: id, max_bytes, partition, cluster_id };
            manager.send(leader, QuorumApi::FetchSnapshot, &request, cx);
        } else if let Some(to) = leader.cloned().or_else(|| manager.find_ready_bootstrap_server(cx))
        {
            let partition = MetadataPartition(Some(RaftFetchPartition {
                current_leader_epoch,
                fetch_offset: self.log.end().offset,
                last_fetched_epoch: self.log.end().epoch,
                replica_directory_id,
                high_watermark: self.quorum.high_watermark().unwrap_or(Offset::UNKNOWN),
                ..Default::default()
            }));
            let cluster_id = Some(self.config.format.cluster_id.clone());
            let replica = FetchingReplica { id, ..Default::default() };
            let request = RaftFetchRequest { partition, cluster_id, replica, ..Default::default() };
            manager.send(&to, QuorumApi::Fetch, &request, cx);
        }
    }

    fn validate_leader_only_request(&self, epoch: LeaderEpoch) -> i16 {
        match epoch.cmp(&self.quorum.epoch()) {
            Ordering::Less => error::FENCED_LEADER_EPOCH,
            Ordering::Greater => error::UNKNOWN_LEADER_EPOCH,
            Ordering::Equal if self.quorum.role() == RaftRole::Leader => error::NONE,
            Ordering::Equal => error::NOT_LEADER_OR_FOLLOWER,
        }
    }

    fn handle_fetch(
        &mut self,
        request: InboundRequest,
        body: RaftFetchRequest,
        cx: &mut RaftContext<'_>,
    ) -> Option<()> {
        let partition = body.partition.0?;
        let replica =
            ReplicaKey { id: body.replica.id, directory_id: partition.replica_directory_id };
        let error_code = error::INCONSISTENT_CLUSTER_ID;
        let fetched = if self.is_other_cluster(&body.cluster_id) {
            RaftFetchResponse { error_code, ..Default::default() }
        } else {
            self.try_complete_fetch(replica, &partition, cx)
        };
        let has_news = fetched.partition.0.as_ref().is_none_or(|result| {
            result.error_code != error::NONE
                || !result.records.is_empty()
                || result.diverging_epoch != DivergingEpoch::default()
                || result.snapshot_id != SnapshotId::default()
                || result.high_watermark > partition.high_watermark
        });
        if has_news || body.max_wait_ms <= 0 {
            self.io.output(response(request, &fetched));
        } else {
            let deadline = cx.now() + Duration::from_millis(body.max_wait_ms as u64);
            let fetch =
                ParkedFetch { request, replica, partition, deadline, empty_response: fetched };
            self.parked_fetches.push(fetch);
        }
        Some(())
    }

    fn complete_parked_fetches(&mut self, cx: &mut RaftContext<'_>) {
        for fetch in std::mem::take(&mut self.parked_fetches) {
            let fetched = self.try_complete_fetch(fetch.replica, &fetch.partition, cx);
            self.io.output(response(fetch.request, &fetched));
        }
    }

    fn try_complete_fetch(
        &mut self,
        replica: ReplicaKey,
        request: &RaftFetchPartition,
        cx: &mut RaftContext<'_>,
    ) -> RaftFetchResponse {
        let offset = request.fetch_offset;
        let epoch = request.last_fetched_epoch;
        let is_legal = offset.0 >= 0 && (0..=request.current_leader_epoch.0).contains(&epoch.0);
        let mut result = RaftFetchResult {
            error_code: if is_legal {
                self.validate_leader_only_request(request.current_leader_epoch)
            } else {
                error::INVALID_REQUEST
            },
            log_start_offset: self.log.start_offset(),
            current_leader: self.current_leader(),
            ..Default::default()
        };
        if let (error::NONE, EpochState::Leader(leader)) =
            (result.error_code, &mut self.quorum.state)
        {
            match self.log.validate(OffsetAndEpoch { epoch, offset }) {
                ValidOffsetAndEpoch::Snapshot(id) => result.snapshot_id = id.into(),
                ValidOffsetAndEpoch::Diverging(OffsetAndEpoch { epoch, offset }) => {
                    result.diverging_epoch = DivergingEpoch { epoch, end_offset: offset };
                }
                ValidOffsetAndEpoch::Valid => {
                    result.records = self.log.read(offset, MAX_FETCH_BYTES as usize);
                    if replica.id.is_some() && replica.id != self.config.node_id {
                        leader.update_replica(replica, offset, self.log.end().offset, wall_ms(cx));
                        self.count_fetch(replica, cx);
                        if Some(offset) > self.quorum.high_watermark() {
                            self.update_leader_high_watermark(cx);
                        }
                    }
                }
            }
            result.high_watermark = self.quorum.high_watermark().unwrap_or(Offset::UNKNOWN);
        }
        let leader = self.leader_endpoint().map(|NodeEndpoint { node_id, host, port }| {
            FetchNodeEndpoint { node_id, host, port: port.into(), rack: None }
        });
        let partition = MetadataPartition(Some(result));
        let node_endpoints = Vec::from_iter(leader);
        RaftFetchResponse { partition, node_endpoints, ..Default::default() }
    }

    fn count_fetch(&mut self, replica: ReplicaKey, cx: &RaftContext<'_>) {
        if let EpochState::Leader(leader) = &mut self.quorum.state
            && leader.count_fetch(replica, self.log.voters())
        {
            self.quorum.extend_timer(self.config.quorum.check_quorum_timeout(), cx);
        }
    }

    fn handle_fetch_response(
        &mut self,
        response: RaftFetchResponse,
        cx: &mut RaftContext<'_>,
    ) -> ResponseResult {
        let result = response.partition.0.ok_or(response.error_code)?;
        // A replica restarts in this state if its voter set lacks the stored leader. Only an error
        // or a new epoch makes it a follower (`KafkaRaftClient.maybeHandleCommonResponse`).
        if self.quorum.role() == RaftRole::Unattached
            && result.error_code == error::NONE
            && result.current_leader == self.current_leader()
        {
            self.io.fail(UNATTACHED_FETCH_ERROR.to_owned());
            return Ok(());
        }
        let endpoint = response.node_endpoints.first().map(|node| (&*node.host, node.port));
        self.handle_common_response(result.error_code, result.current_leader, endpoint, cx)?;
        let EpochState::Follower(follower) = &mut self.quorum.state else {
            return Err(error::UNKNOWN_SERVER_ERROR);
        };
        follower.has_fetched = true;
        if result.diverging_epoch.epoch.0 >= 0 {
            self.truncate(result.diverging_epoch);
        } else if result.snapshot_id.epoch > result.current_leader.leader_epoch {
            // A leader never has records from an epoch later than its own.
            return Err(error::UNKNOWN_SERVER_ERROR);
        } else if result.snapshot_id.epoch.0 >= 0 {
            follower.fetching_snapshot = Some((result.snapshot_id.into(), Vec::new()));
        } else {
            // A voter must flush first, because its next fetch tells the leader that the records
            // are durable.
            let mut must_flush = self.config.is_controller && !result.records.is_empty();
            defect!(self.config.mechanisms, FetchesWithoutFlushing => must_flush = false);
            self.log.append_as_follower(result.records, self.quorum.epoch(), &mut self.io);
            if must_flush {
                self.log.flush(&mut self.io);
            }
            let mut committed = result.high_watermark.min(self.log.end().offset);
            defect!(self.config.mechanisms, ObserversApplyUncommitted => {
                if !self.config.is_controller {
                    committed = self.log.end().offset;
                }
            });
            self.quorum.advance_high_watermark(committed, &mut self.io);
        }
        self.quorum.extend_timer(self.config.quorum.fetch_timeout, cx);
        Ok(())
    }

    /// Truncates the log to the point of divergence. Applied records cannot be undone, so the
    /// server exits if the leader does not have them (KAFKA-12460).
    fn truncate(&mut self, leader: DivergingEpoch) {
        assert!(
            matches!(self.quorum.state, EpochState::Follower(_)),
            "only a follower truncates the metadata log"
        );
        let offset = leader.end_offset.min(self.log.end_offset_for_epoch(leader.epoch).offset);
        let committed = self.committed_offset();
        defect!(self.config.mechanisms, TruncatesBelowHighWatermark => {
            return self.log.truncate_to(self.log.start_offset(), &mut self.io);
        });
        if offset < committed {
            self.io.fail(format!(
                "the leader of the quorum requests truncation to offset {offset}, below the high \
                 watermark {committed}"
            ));
        } else {
            self.log.truncate_to(offset, &mut self.io);
        }
    }

    fn handle_fetch_snapshot(
        &mut self,
        body: FetchSnapshotRequest,
        cx: &mut RaftContext<'_>,
    ) -> Option<FetchSnapshotResponse> {
        if self.is_other_cluster(&body.cluster_id) {
            let error_code = error::INCONSISTENT_CLUSTER_ID;
            return Some(FetchSnapshotResponse { error_code, ..Default::default() });
        }
        let request = body.partition.0?;
        let mut result = FetchSnapshotResult {
            error_code: self.validate_leader_only_request(request.current_leader_epoch),
            snapshot_id: request.snapshot_id,
            position: request.position,
            current_leader: self.current_leader(),
            ..Default::default()
        };
        let id = OffsetAndEpoch::from(request.snapshot_id);
        match self
            .log
            .snapshots()
            .iter()
            .find(|snapshot| snapshot.id == id && id.offset > Offset::ZERO)
        {
            _ if result.error_code != error::NONE => {}
            None => result.error_code = error::SNAPSHOT_NOT_FOUND,
            Some(snapshot) if !(0..snapshot.bytes.len() as i64).contains(&request.position) => {
                result.error_code = error::POSITION_OUT_OF_RANGE;
            }
            Some(snapshot) => {
                result.size = snapshot.bytes.len() as i64;
                result.unaligned_records = snapshot.bytes.slice(request.position as usize..);
                result.unaligned_records.truncate(body.max_bytes.max(0) as usize);
                let directory_id = request.replica_directory_id;
                self.count_fetch(ReplicaKey { id: body.replica_id, directory_id }, cx);
            }
        }
        Some(FetchSnapshotResponse {
            partition: MetadataPartition(Some(result)),
            node_endpoints: Vec::from_iter(self.leader_endpoint()),
            ..Default::default()
        })
    }

    /// After any error, the follower sends a regular fetch to find out which snapshot it now needs.
    fn handle_fetch_snapshot_response(
        &mut self,
        response: FetchSnapshotResponse,
        cx: &mut RaftContext<'_>,
    ) -> ResponseResult {
        let result = response.partition.0.ok_or(response.error_code)?;
        let endpoint = first(&response.node_endpoints);
        self.handle_common_response(error::NONE, result.current_leader, endpoint, cx)?;
        let EpochState::Follower(follower) = &mut self.quorum.state else { return Ok(()) };
        let fetching = follower.fetching_snapshot.take().filter(|(id, fetched)| {
            (result.error_code, result.snapshot_id, result.position)
                == (error::NONE, (*id).into(), fetched.len() as i64)
        });
        let (id, mut fetched) = fetching.ok_or(result.error_code)?;
        fetched.extend_from_slice(&result.unaligned_records);
        if (fetched.len() as i64) < result.size {
            follower.fetching_snapshot = Some((id, fetched));
        } else if id <= self.log.end() || id.offset < self.committed_offset() {
            self.io.fail(format!("the leader's snapshot at {id} is older than the local metadata"));
        } else {
            let snapshot = RaftSnapshot::read(id, fetched.into()).ok_or(error::CORRUPT_MESSAGE)?;
            self.log.install_snapshot(snapshot, &mut self.io);
            self.quorum.advance_high_watermark(id.offset, &mut self.io);
        }
        self.quorum.extend_timer(self.config.quorum.fetch_timeout, cx);
        Ok(())
    }
}

/// Admin requests: DescribeQuorum, AddRaftVoter and RemoveRaftVoter (KIP-853).
impl KafkaRaftClient {
    fn describe_quorum(&mut self, now_ms: i64) -> DescribeQuorumResponse {
        let mut info = QuorumInfo {
            error_code: self.validate_leader_only_request(self.quorum.epoch()),
            leader_id: self.current_leader().leader_id,
            leader_epoch: self.quorum.epoch(),
            high_watermark: self.high_watermark().unwrap_or(Offset::UNKNOWN),
            ..Default::default()
        };
        let local = self.quorum.local();
        let end = self.log.end().offset;
        let mut nodes = Vec::new();
        if let EpochState::Leader(leader) = &mut self.quorum.state {
            leader.update_replica(local, end, end, now_ms);
            info.observers = leader.observers(self.log.voters(), now_ms);
            for VoterNode { key, address } in self.log.voters().nodes() {
                info.voters.push(leader.replica(*key));
                let listeners = vec![QuorumListener::new(&self.config.listener_name, address)];
                nodes.push(QuorumNode { id: key.id, listeners });
            }
        }
        let partition = MetadataPartition(Some(info));
        DescribeQuorumResponse { partition, nodes, ..Default::default() }
    }

    /// Allows only one voter change at a time, and only after a commit in the current epoch. This
    /// ensures that every majority of the old voter set overlaps every majority of the new one.
    fn validate_voter_change(
        &self,
        cluster_id: &Option<String>,
        voter: ReplicaKey,
    ) -> Result<(), RaftVoterResponse> {
        let mut is_changing =
            self.voter_change.is_some() || self.log.voters_offset() >= self.quorum.high_watermark();
        defect!(self.config.mechanisms, ChangesTwoVotersAtOnce => is_changing = false);
        if self.is_other_cluster(cluster_id) {
            refuse(error::INCONSISTENT_CLUSTER_ID, "The request is for another cluster.")
        } else if self.quorum.role() != RaftRole::Leader {
            refuse(error::NOT_LEADER_OR_FOLLOWER, "This controller is not the leader.")
        } else if self.kraft_version() == 0 {
            refuse(error::UNSUPPORTED_VERSION, "With kraft.version 0, the voters cannot change.")
        } else if voter.id.0 < 0 || voter.directory_id == Uuid::ZERO {
            refuse(error::INVALID_REQUEST, "The voter needs an id and a directory id.")
        } else if is_changing {
            refuse(error::REQUEST_TIMED_OUT, "The current voters are not committed yet.")
        } else {
            Ok(())
        }
    }

    /// `AddVoterHandler`
    fn add_voter(
        &mut self,
        request: InboundRequest,
        body: AddRaftVoterRequest,
        cx: &mut RaftContext<'_>,
    ) -> Result<(), RaftVoterResponse> {
        let Some(listener) = body.listeners.first() else {
            return refuse(error::INVALID_REQUEST, "The voter needs a listener.");
        };
        let voter = VoterNode::new(body.voter_id, body.voter_directory_id, &listener.address());
        self.validate_voter_change(&body.cluster_id, voter.key)?;
        if self.voter_ids().contains(&voter.key.id) {
            return refuse(error::DUPLICATE_VOTER, "One of the voters already has this id.");
        }
        if !self.request_manager.is_ready(&voter.address, cx.now()) {
            return refuse(error::REQUEST_TIMED_OUT, "The new voter did not respond.");
        }
        let versions = RaftApiVersionsRequest::default();
        self.request_manager.send(&voter.address, QuorumApi::ApiVersions, &versions, cx);
        let deadline = cx.now() + Duration::from_millis(body.timeout_ms.max(0) as u64);
        self.voter_change = Some(VoterChange { request, deadline, unconfirmed_voter: Some(voter) });
        Ok(())
    }

    fn confirm_new_voter(&mut self, source: &str, has_responded: bool, cx: &mut RaftContext<'_>) {
        if let (Some(change), EpochState::Leader(leader)) =
            (&mut self.voter_change, &self.quorum.state)
            && let Some(voter) = change.unconfirmed_voter.take_if(|voter| *voter.address == *source)
        {
            if has_responded && leader.is_caught_up(voter.key, wall_ms(cx)) {
                return self.append_voters([self.log.voters().nodes(), &[voter]].concat(), cx);
            }
            let problem = if has_responded {
                "The new voter has not caught up with the leader."
            } else {
                "The new voter did not respond."
            };
            self.complete_voter_change(error::REQUEST_TIMED_OUT, Some(problem.into()));
        }
    }

    /// `RemoveVoterHandler`
    fn remove_voter(
        &mut self,
        request: InboundRequest,
        body: RemoveRaftVoterRequest,
        cx: &mut RaftContext<'_>,
    ) -> Result<(), RaftVoterResponse> {
        let key = ReplicaKey { id: body.voter_id, directory_id: body.voter_directory_id };
        self.validate_voter_change(&body.cluster_id, key)?;
        let mut voters = self.log.voters().nodes().to_vec();
        voters.retain(|voter| voter.key != key);
        if voters.is_empty() || !self.log.voters().contains(key) {
            return refuse(error::VOTER_NOT_FOUND, "This is not a voter, or it is the only one.");
        }
        let deadline = cx.now() + self.config.quorum.request_timeout;
        self.voter_change = Some(VoterChange { request, deadline, unconfirmed_voter: None });
        self.append_voters(voters, cx);
        Ok(())
    }

    /// Appends a new voter set. It takes effect immediately, including for committing this record.
    fn append_voters(&mut self, voters: Vec<VoterNode>, cx: &mut RaftContext<'_>) {
        invariant!(
            self.config.mechanisms,
            self.log.voters_offset() < self.quorum.high_watermark(),
            "a voter change starts before the previous one is committed"
        );
        assert!(
            voters.len().abs_diff(self.log.voters().nodes().len()) <= 1,
            "more than one voter is added or removed at once"
        );
        let record = ControlRecord::voters(&VoterSet::new(voters), &self.config.listener_name);
        self.append_as_leader(&[record], cx);
        defect!(self.config.mechanisms, AnswersVoterChangeBeforeCommit => {
            self.complete_voter_change(error::NONE, None);
        });
    }

    /// A leader that has removed itself from the voter set remains the leader until that change is
    /// committed. If the request has timed out by then, it never resigns
    /// (`RemoveVoterHandler.highWatermarkUpdated`).
    fn handle_committed_voters(&mut self) {
        if self.voter_change.as_ref().is_none_or(|change| change.unconfirmed_voter.is_some()) {
            return;
        }
        self.complete_voter_change(error::NONE, None);
        if !self.quorum.is_voter(&self.log)
            && let EpochState::Leader(leader) = &mut self.quorum.state
        {
            leader.is_resign_requested = true;
        }
    }

    fn complete_voter_change(&mut self, error_code: i16, error_message: Option<String>) {
        if let Some(change) = self.voter_change.take() {
            if error_code == error::NONE {
                self.io.emit(RaftEvent::VoterChangeAcknowledged);
            }
            let body = RaftVoterResponse { throttle_time_ms: 0, error_code, error_message };
            self.io.output(response(change.request, &body));
        }
    }
}

fn refuse(error_code: i16, message: &str) -> Result<(), RaftVoterResponse> {
    Err(RaftVoterResponse { throttle_time_ms: 0, error_code, error_message: Some(message.into()) })
}

fn response(request: InboundRequest, body: &impl Codec) -> RaftOutput {
    RaftOutput::Response { request: request.id, frame: Some(request.header.response(body)) }
}

/// The host and port of the first endpoint, which is the leader's.
fn first(endpoints: &[NodeEndpoint]) -> Option<(&str, i32)> {
    endpoints.first().map(|node| (&*node.host, node.port.into()))
}

fn wall_ms(cx: &RaftContext<'_>) -> i64 {
    cx.wall_time().as_millis()
}
