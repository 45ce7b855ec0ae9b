//! The membership of a consumer in a group (`ConsumerCoordinator`, `AbstractCoordinator`,
//! `RangeAssignor`).
//!
//! ```text
//!   Commit ─► Join ─► Sync ─► FetchOffsets ─► Stable ── closed ──► LastCommit ─► Leave ─► Left
//!     ▲        ▲         a rebalance has begun │ │
//!     │        └──────── removed from the group ┘ │
//!     └───────────────────────────────────────────┘
//! ```
//! A stable member that has lost its coordinator goes on reading, even when the group has given its
//! partitions to others. All members subscribe to the same topic, and give up all partitions in a
//! rebalance: the cooperative protocol is not simulated.
//! After an error that the Java client throws to the application, the consumer tries again.

use bytes::{BufMut, Bytes};
use kafka_wire::Api;
use kafka_wire::id::{BrokerId, LeaderEpoch, Offset};
use kafka_wire::messages as m;
use kafka_wire::messages::StrBytes;
use kafka_wire::release::KafkaRelease;
use kafka_wire::{Request, Response, error};
use m::join_group_request::JoinGroupRequestProtocol;
use m::leave_group_request::MemberIdentity;
use m::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use m::offset_fetch_request::OffsetFetchRequestTopic;
use m::sync_group_request::SyncGroupRequestAssignment;
use machine::{Duration, Instant, defect};

use crate::event::KafkaClientEvent;
use crate::{ClientConfig, Cx, GroupMembershipConfig};

const ASSIGNOR: &str = "range";
const PROTOCOL_TYPE: &str = "consumer";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupRequest {
    FindCoordinator,
    JoinGroup,
    SyncGroup,
    OffsetFetch,
    Heartbeat,
    OffsetCommit,
    LeaveGroup,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// Commits the positions before the partitions may be given to others.
    Commit,
    Join,
    Sync,
    FetchOffsets,
    Stable,
    LastCommit,
    Leave,
    Left,
}

/// The next offset of a partition, and the epoch of the batch before it.
pub type CommittedOffset = (Offset, LeaderEpoch);

#[derive(Debug)]
pub struct ConsumerCoordinator {
    config: GroupMembershipConfig,
    topic: StrBytes,
    pub release: &'static KafkaRelease,
    retry_backoff: Duration,
    /// `None` if unknown.
    coordinator: Option<BrokerId>,
    phase: Phase,
    member_id: StrBytes,
    /// `group.instance.id`
    instance_id: Option<StrBytes>,
    /// The phase in which the last commit was sent.
    committed_in: Phase,
    pub generation: i32,
    /// Of the group's leader: the assignments that it has computed.
    computed: Vec<SyncGroupRequestAssignment>,
    /// Of the group's leader: the number of partitions that it has assigned.
    assigned_partitions: Option<usize>,
    assignment: Vec<i32>,
    /// Requests without a response.
    in_flight: Vec<GroupRequest>,
    retry_at: Instant,
    next_heartbeat: Instant,
    heartbeat_sent_at: Instant,
    last_response: Instant,
    next_commit: Instant,
}

impl ConsumerCoordinator {
    pub fn new(
        config: GroupMembershipConfig,
        topic: StrBytes,
        client: &ClientConfig,
        retry_backoff: Duration,
    ) -> Self {
        Self {
            instance_id: config.is_static.then(|| client.id.clone().into()),
            committed_in: Phase::Stable,
            config,
            topic,
            release: client.release,
            retry_backoff,
            coordinator: None,
            phase: Phase::Join,
            member_id: StrBytes::default(),
            generation: -1,
            computed: Vec::new(),
            assigned_partitions: None,
            assignment: Vec::new(),
            in_flight: Vec::new(),
            retry_at: Instant::ZERO,
            next_heartbeat: Instant::NEVER,
            heartbeat_sent_at: Instant::ZERO,
            last_response: Instant::ZERO,
            next_commit: Instant::NEVER,
        }
    }

    /// The connection to the coordinator. It is not used for other requests, which would have to
    /// wait until all members have joined.
    pub fn coordinator(&self) -> Option<BrokerId> {
        self.coordinator
    }

    pub fn may_consume(&self) -> bool {
        self.phase == Phase::Stable
            && (self.coordinator.is_some() || self.release.clients.reads_without_coordinator)
    }

    fn sends_heartbeats(&self) -> bool {
        self.phase == Phase::Stable && self.coordinator.is_some()
    }

    /// What a producer needs to commit offsets for this member. Before 2.5 (KIP-447), it only names
    /// the group.
    pub fn membership(&self) -> m::TxnOffsetCommitRequest {
        let commit = m::TxnOffsetCommitRequest::default()
            .with_group_id(m::GroupId(self.config.id.to_string().into()));
        if !self.release.has_api(Api::TxnOffsetCommit, 3) {
            return commit;
        }
        commit
            .with_generation_id_or_member_epoch(self.generation)
            .with_member_id(self.member_id.clone())
            .with_group_instance_id(self.instance_id.clone())
    }

    pub fn has_left(&self) -> bool {
        self.phase == Phase::Left
    }

    /// Begins to leave the group, so that the others need not wait for the end of the session.
    pub fn close(&mut self) {
        let is_joining = self.in_flight.contains(&GroupRequest::JoinGroup);
        self.phase = match self.phase {
            _ if self.coordinator.is_none() || self.generation < 0 || is_joining => Phase::Left,
            Phase::Stable | Phase::Commit if self.config.auto_commit.is_some() => Phase::LastCommit,
            _ => self.leaving_phase(),
        };
    }

    /// A static member does not leave, so that it finds its partitions after a restart.
    fn leaving_phase(&self) -> Phase {
        if self.config.is_static { Phase::Left } else { Phase::Leave }
    }

    /// The leader of the group assigns all partitions again if there are more.
    pub fn rejoin_for_new_partitions(&mut self, count: usize) {
        if self.phase == Phase::Stable && self.assigned_partitions.is_some_and(|it| it != count) {
            self.rejoin();
        }
    }

    fn rejoin(&mut self) {
        if self.phase == Phase::Stable {
            let commits = self.config.auto_commit.is_some() && !self.assignment.is_empty();
            self.phase = if commits { Phase::Commit } else { Phase::Join };
        } else if matches!(self.phase, Phase::Sync | Phase::FetchOffsets) {
            self.phase = Phase::Join;
        }
    }

    /// The next request, if it is time for one.
    pub fn next_request(&self, now: Instant) -> Option<GroupRequest> {
        if now < self.retry_at {
            return None;
        }
        let request = match self.phase {
            _ if self.coordinator.is_none() => GroupRequest::FindCoordinator,
            Phase::Commit | Phase::LastCommit => GroupRequest::OffsetCommit,
            Phase::Join => GroupRequest::JoinGroup,
            Phase::Sync => GroupRequest::SyncGroup,
            Phase::FetchOffsets => GroupRequest::OffsetFetch,
            Phase::Stable => {
                let heartbeat = (self.next_heartbeat, GroupRequest::Heartbeat);
                let commit = (self.next_commit, GroupRequest::OffsetCommit);
                let due = [heartbeat, commit].into_iter().filter(|(at, _)| *at <= now);
                let mut due = due.map(|(_, request)| request);
                return due.find(|request| !self.in_flight.contains(request));
            }
            Phase::Leave => GroupRequest::LeaveGroup,
            Phase::Left => return None,
        };
        (!self.in_flight.contains(&request)).then_some(request)
    }

    /// When [`Self::next_request`] or [`Self::is_silent`] may change without a response. What is
    /// due already waits for a connection.
    pub fn wake_at(&self, now: Instant) -> Instant {
        let expires = self.last_response + self.config.session_timeout;
        let times: &[Instant] = if self.sends_heartbeats() {
            &[self.next_heartbeat, self.next_commit, expires, self.retry_at]
        } else {
            &[self.retry_at]
        };
        times.iter().copied().filter(|at| *at > now).min().unwrap_or(Instant::NEVER)
    }

    /// Whether the coordinator has not answered for `session.timeout.ms`.
    pub fn is_silent(&self, now: Instant) -> bool {
        self.sends_heartbeats() && self.last_response + self.config.session_timeout <= now
    }

    /// Builds a request that will be sent at once.
    pub fn build(
        &mut self,
        request: GroupRequest,
        positions: &[(i32, CommittedOffset)],
        now: Instant,
    ) -> Request {
        self.in_flight.push(request);
        let group = || m::GroupId(StrBytes::from_string(self.config.id.to_string()));
        let topic = m::TopicName(self.topic.clone());
        let member_id = self.member_id.clone();
        let ms = |duration: Duration| i32::try_from(duration.as_millis()).unwrap_or(i32::MAX);
        match request {
            GroupRequest::FindCoordinator => {
                m::FindCoordinatorRequest::default().with_key(group().0).into()
            }
            GroupRequest::JoinGroup => {
                let protocol = JoinGroupRequestProtocol::default()
                    .with_name(StrBytes::from_static_str(ASSIGNOR));
                m::JoinGroupRequest::default()
                    .with_group_id(group())
                    .with_session_timeout_ms(ms(self.config.session_timeout))
                    .with_rebalance_timeout_ms(ms(self.config.poll_interval_max))
                    .with_member_id(member_id)
                    .with_group_instance_id(self.instance_id.clone())
                    .with_protocol_type(StrBytes::from_static_str(PROTOCOL_TYPE))
                    .with_protocols(vec![protocol.with_metadata(self.subscription())])
                    .into()
            }
            GroupRequest::SyncGroup => m::SyncGroupRequest::default()
                .with_group_id(group())
                .with_generation_id(self.generation)
                .with_member_id(member_id)
                .with_group_instance_id(self.instance_id.clone())
                .with_protocol_type(Some(StrBytes::from_static_str(PROTOCOL_TYPE)))
                .with_protocol_name(Some(StrBytes::from_static_str(ASSIGNOR)))
                .with_assignments(self.computed.clone())
                .into(),
            GroupRequest::OffsetFetch => {
                let topic = OffsetFetchRequestTopic::default()
                    .with_name(topic)
                    .with_partition_indexes(self.assignment.clone());
                m::OffsetFetchRequest::default()
                    .with_group_id(group())
                    .with_topics(Some(vec![topic]))
                    .into()
            }
            GroupRequest::Heartbeat => {
                self.heartbeat_sent_at = now;
                self.next_heartbeat = now + self.config.heartbeat_interval;
                m::HeartbeatRequest::default()
                    .with_group_id(group())
                    .with_generation_id(self.generation)
                    .with_member_id(member_id)
                    .with_group_instance_id(self.instance_id.clone())
                    .into()
            }
            GroupRequest::OffsetCommit => {
                self.committed_in = self.phase;
                self.next_commit = self.config.auto_commit.map_or(Instant::NEVER, |it| now + it);
                let partitions = positions.iter().map(|(partition, (offset, epoch))| {
                    OffsetCommitRequestPartition::default()
                        .with_partition_index(*partition)
                        .with_committed_offset(offset.0)
                        .with_committed_leader_epoch(epoch.0)
                        .with_committed_metadata(Some(StrBytes::default()))
                });
                let topic = OffsetCommitRequestTopic::default()
                    .with_name(topic)
                    .with_partitions(partitions.collect());
                m::OffsetCommitRequest::default()
                    .with_group_id(group())
                    .with_generation_id_or_member_epoch(self.generation)
                    .with_member_id(member_id)
                    .with_group_instance_id(self.instance_id.clone())
                    .with_topics(vec![topic])
                    .into()
            }
            GroupRequest::LeaveGroup => {
                let request = m::LeaveGroupRequest::default().with_group_id(group());
                if self.release.has_api(Api::LeaveGroup, 3) {
                    let member = MemberIdentity::default().with_member_id(member_id);
                    request.with_members(vec![member]).into()
                } else {
                    request.with_member_id(member_id).into()
                }
            }
        }
    }

    /// Handles a response. Returns the new assignment with its committed offsets, if it contains
    /// them. `partitions` is the number of partitions of the topic.
    pub fn handle_response(
        &mut self,
        request: GroupRequest,
        response: Response,
        partitions: usize,
        cx: &mut Cx<'_>,
    ) -> Option<Vec<(i32, Option<CommittedOffset>)>> {
        let now = cx.now();
        self.request_ended(request, cx);
        self.last_response = now;
        let code = match &response {
            Response::FindCoordinator(body) => body.error_code,
            Response::JoinGroup(body) => body.error_code,
            Response::SyncGroup(body) => body.error_code,
            Response::Heartbeat(body) => body.error_code,
            Response::OffsetFetch(body) => {
                let mut codes =
                    body.topics.iter().flat_map(|it| &it.partitions).map(|it| it.error_code);
                codes.find(|code| *code != error::NONE).unwrap_or(body.error_code)
            }
            Response::OffsetCommit(body) => {
                let mut partitions = body.topics.iter().flat_map(|topic| &topic.partitions);
                partitions.find(|it| it.error_code != error::NONE).map_or(0, |it| it.error_code)
            }
            _ => error::NONE,
        };
        if ![error::NONE, error::MEMBER_ID_REQUIRED].contains(&code) {
            let group = self.config.id.clone();
            let is_commit = request == GroupRequest::OffsetCommit;
            cx.emit(KafkaClientEvent::GroupRequestRejected {
                group,
                is_commit,
                code: error::ErrorCode(code),
            });
        }
        if code == error::NONE {
            self.report_success(request, cx);
        }
        match response {
            // An earlier commit, which lacks the latest positions.
            Response::OffsetCommit(_) if self.committed_in != self.phase => {}
            // Without a commit, records are consumed again. That does not stop the rebalance.
            Response::OffsetCommit(_) if self.phase == Phase::Commit => self.phase = Phase::Join,
            Response::OffsetCommit(_) if self.phase == Phase::LastCommit => {
                self.phase = self.leaving_phase();
            }
            Response::LeaveGroup(_) => self.phase = Phase::Left,
            Response::JoinGroup(body) if code == error::MEMBER_ID_REQUIRED => {
                self.member_id = body.member_id.detached();
            }
            _ if code != error::NONE => self.handle_error(code, now),
            Response::FindCoordinator(body) => {
                self.coordinator = Some(coordinator_connection(body.node_id));
            }
            Response::JoinGroup(body) => {
                self.joined(&body, partitions);
                defect!(cx, IgnoresNewPartitions => self.assigned_partitions = None);
                defect!(cx, AssignsOverlappingRanges => {
                    let all = self.encode_assignment(0..partitions);
                    self.computed.iter_mut().for_each(|member| member.assignment = all.clone());
                });
            }
            Response::SyncGroup(body) if self.phase == Phase::Sync => {
                self.assignment = self.decode_assignment(&body.assignment);
                self.phase = Phase::FetchOffsets;
            }
            Response::OffsetFetch(body) if self.phase == Phase::FetchOffsets => {
                self.phase = Phase::Stable;
                self.next_heartbeat = now + self.config.heartbeat_interval;
                self.next_commit = self.config.auto_commit.map_or(Instant::NEVER, |it| now + it);
                let committed = body.topics.iter().flat_map(|topic| &topic.partitions);
                let committed = committed.map(|it| {
                    let offset =
                        (Offset(it.committed_offset), LeaderEpoch(it.committed_leader_epoch));
                    (it.partition_index, (it.committed_offset >= 0).then_some(offset))
                });
                return Some(committed.collect());
            }
            _ => {}
        }
        None
    }

    fn report_success(&self, request: GroupRequest, cx: &mut Cx<'_>) {
        match request {
            GroupRequest::OffsetCommit => cx.emit(KafkaClientEvent::CommitAcknowledged),
            GroupRequest::Heartbeat => {
                let session_end = self.heartbeat_sent_at + self.config.session_timeout;
                let session_left = session_end.duration_since(cx.now());
                cx.emit(KafkaClientEvent::HeartbeatAccepted { session_left });
            }
            _ => {}
        }
    }

    fn handle_error(&mut self, code: i16, now: Instant) {
        match code {
            error::REBALANCE_IN_PROGRESS => return self.rejoin(),
            error::UNKNOWN_MEMBER_ID | error::ILLEGAL_GENERATION => {
                // The partitions belong to others now, so it is too late for a commit.
                self.member_id = StrBytes::default();
                self.generation = -1;
                if !matches!(self.phase, Phase::LastCommit | Phase::Leave | Phase::Left) {
                    self.phase = Phase::Join;
                }
                return;
            }
            error::COORDINATOR_LOAD_IN_PROGRESS
            | error::UNSTABLE_OFFSET_COMMIT
            | error::UNKNOWN_TOPIC_OR_PARTITION => {}
            _ => self.coordinator_failed(now),
        }
        self.retry_at = now + self.retry_backoff;
    }

    /// A request has failed together with its connection.
    pub fn handle_failure(&mut self, request: GroupRequest, cx: &mut Cx<'_>) {
        self.request_ended(request, cx);
        self.coordinator_failed(cx.now());
    }

    fn request_ended(&mut self, request: GroupRequest, cx: &mut Cx<'_>) {
        self.in_flight.retain(|pending| *pending != request);
        if request == GroupRequest::JoinGroup {
            cx.emit(KafkaClientEvent::JoinGroupEnded);
        }
    }

    /// Looks for the coordinator again.
    pub fn coordinator_failed(&mut self, now: Instant) {
        self.coordinator = None;
        self.retry_at = now + self.retry_backoff;
        match self.phase {
            Phase::LastCommit | Phase::Leave => self.phase = Phase::Left,
            // The next coordinator may not know this generation.
            Phase::Sync => self.phase = Phase::Join,
            _ => {}
        }
    }

    fn joined(&mut self, body: &m::JoinGroupResponse, partitions: usize) {
        self.member_id = body.member_id.detached();
        self.generation = body.generation_id;
        self.phase = Phase::Sync;
        let is_leader = body.leader == body.member_id;
        self.assigned_partitions = is_leader.then_some(partitions);
        let members: Vec<_> =
            body.members.iter().map(|member| member.member_id.detached()).collect();
        self.computed = self.assign(members, partitions);
    }

    /// Each member gets the same number of consecutive partitions, and the first ones one more if
    /// there is a rest (`RangeAssignor`).
    fn assign(
        &self,
        mut members: Vec<StrBytes>,
        partitions: usize,
    ) -> Vec<SyncGroupRequestAssignment> {
        members.sort();
        let each = partitions / members.len().max(1);
        let rest = partitions % members.len().max(1);
        let mut next = 0;
        let assignments = members.into_iter().enumerate().map(|(index, member)| {
            let count = each + usize::from(index < rest);
            let first = next;
            next += count;
            SyncGroupRequestAssignment::default()
                .with_member_id(member)
                .with_assignment(self.encode_assignment(first..next))
        });
        assignments.collect()
    }

    /// `ConsumerProtocolSubscription` in version 0.
    fn subscription(&self) -> Bytes {
        let mut bytes = self.protocol_header();
        bytes.put_i32(-1);
        bytes.into()
    }

    /// `ConsumerProtocolAssignment` in version 0.
    fn encode_assignment(&self, partitions: std::ops::Range<usize>) -> Bytes {
        let mut bytes = self.protocol_header();
        bytes.put_i32(i32::try_from(partitions.len()).unwrap_or(i32::MAX));
        partitions.for_each(|it| bytes.put_i32(i32::try_from(it).unwrap_or(i32::MAX)));
        bytes.put_i32(-1);
        bytes.into()
    }

    fn decode_assignment(&self, bytes: &Bytes) -> Vec<i32> {
        let Some(rest) = bytes.strip_prefix(&*self.protocol_header()) else { return Vec::new() };
        let mut numbers = rest.chunks_exact(4).map(|number| {
            i32::from_be_bytes(number.try_into().expect("each chunk has four bytes"))
        });
        let count = numbers.next().and_then(|count| usize::try_from(count).ok());
        numbers.take(count.unwrap_or(0)).collect()
    }

    /// The version, and a list of one topic.
    fn protocol_header(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        bytes.put_i16(0);
        bytes.put_i32(1);
        bytes.put_i16(i16::try_from(self.topic.len()).unwrap_or(i16::MAX));
        bytes.put_slice(self.topic.as_bytes());
        bytes
    }
}

/// The id of the separate connection to a coordinator, as in the Java client. For such an id,
/// that of its broker.
pub fn coordinator_connection(broker: BrokerId) -> BrokerId {
    BrokerId(i32::MAX - broker.0)
}
