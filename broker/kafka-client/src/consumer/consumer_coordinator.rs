//! Group membership with the classic protocol (`ConsumerCoordinator`, `AbstractCoordinator`).
//!
//! ```text
//!   Commit ─► Join ─► Sync ─► Stable ── closed ──► LastCommit ─► Leave ─► Left
//!     ▲        ▲               │ │
//!     │        └── removed ────┘ │
//!     └─ a rebalance starts ─────┘
//! ```
//! A stable member that loses its coordinator continues to consume, even after the group has
//! reassigned its partitions. In a rebalance, an eager member revokes all its partitions. A
//! cooperative member continues to consume, revokes only the partitions missing from its new
//! assignment, and then rejoins (KIP-429).

use kafka_wire::messages as m;
use kafka_wire::messages::StrBytes;
use kafka_wire::{Api, Request, Response, error};
use m::join_group_request::JoinGroupRequestProtocol;
use m::leave_group_request::MemberIdentity;
use m::sync_group_request::SyncGroupRequestAssignment;
use machine::{Instant, SortedSet, defect};

use super::assignors::{self, Claim, decode_assignment, encode_assignment};
use super::group_member::{
    Application, GroupMember, GroupRequest, Membership, milliseconds, next_after,
};
use crate::event::KafkaClientEvent;
use crate::metadata::Metadata;
use crate::{Cx, GroupProtocol};

const PROTOCOL_TYPE: &str = "consumer";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// The member commits its positions before its partitions can be reassigned.
    Commit,
    Join,
    Sync,
    Stable,
    LastCommit,
    Leave,
    Left,
}

#[derive(Debug)]
pub struct ConsumerCoordinator {
    member: Membership,
    is_cooperative: bool,
    phase: Phase,
    /// The phase in which the last commit was sent.
    committed_in: Phase,
    /// Whether the next `poll` starts a rebalance. Heartbeats continue until then.
    needs_rejoin: bool,
    /// The assignment that the next `poll` applies.
    assignment: Option<SortedSet<i32>>,
    /// The member id to send in LeaveGroup after the application stopped polling.
    abandoned_id: Option<StrBytes>,
    /// Group leader only: the computed assignments.
    computed: Vec<SyncGroupRequestAssignment>,
    /// Group leader only: the number of partitions assigned.
    assigned_partitions: Option<usize>,
    next_heartbeat: Instant,
    heartbeat_sent_at: Instant,
    last_response: Instant,
}

impl ConsumerCoordinator {
    pub fn new(member: Membership) -> Self {
        Self {
            is_cooperative: member.config.protocol == GroupProtocol::Cooperative,
            member,
            phase: Phase::Join,
            committed_in: Phase::Stable,
            needs_rejoin: false,
            assignment: None,
            abandoned_id: None,
            computed: Vec::new(),
            assigned_partitions: None,
            next_heartbeat: Instant::NEVER,
            heartbeat_sent_at: Instant::ZERO,
            last_response: Instant::ZERO,
        }
    }

    fn sends_heartbeats(&self) -> bool {
        self.phase == Phase::Stable && self.member.coordinator.is_some()
    }

    fn assignor(&self) -> StrBytes {
        StrBytes::from_static_str(if self.is_cooperative { "cooperative-sticky" } else { "range" })
    }

    /// A static member does not leave the group, so that it gets its partitions back after a
    /// restart.
    fn leaving_phase(&self) -> Phase {
        if self.member.instance_id.is_some() { Phase::Left } else { Phase::Leave }
    }

    /// The application must finish processing before its partitions are revoked.
    fn may_join(&self, application: &Application<'_>) -> bool {
        application.is_settled
            || application.is_polling && self.is_cooperative && self.member.is_reading()
    }

    /// Resets the generation after the consumer has lost its group membership.
    fn reset_generation(&mut self) {
        self.member.member_id = StrBytes::default();
        self.member.generation = -1;
        self.member.lose_partitions();
        self.assignment = None;
        if !matches!(self.phase, Phase::LastCommit | Phase::Leave | Phase::Left) {
            self.phase = Phase::Join;
        }
    }

    fn join_group(&mut self) -> Request {
        self.needs_rejoin = false;
        if !self.is_cooperative {
            self.member.lose_partitions();
        }
        let member = &self.member;
        let generation = if self.is_cooperative { member.generation } else { -1 };
        let protocol = JoinGroupRequestProtocol::default()
            .with_name(self.assignor())
            .with_metadata(Claim { owned: member.owned(), generation }.encode(&member.topic));
        m::JoinGroupRequest::default()
            .with_group_id(member.group_id())
            .with_session_timeout_ms(milliseconds(member.config.session_timeout))
            .with_rebalance_timeout_ms(milliseconds(member.config.poll_interval_max))
            .with_member_id(member.member_id.clone())
            .with_group_instance_id(member.instance_id.clone())
            .with_protocol_type(StrBytes::from_static_str(PROTOCOL_TYPE))
            .with_protocols(vec![protocol])
            .into()
    }

    fn leave_group(&mut self) -> Request {
        let member_id = self.abandoned_id.take().unwrap_or_else(|| self.member.member_id.clone());
        let request = m::LeaveGroupRequest::default().with_group_id(self.member.group_id());
        if self.member.release.has_api(Api::LeaveGroup, 3) {
            request.with_members(vec![MemberIdentity::default().with_member_id(member_id)]).into()
        } else {
            request.with_member_id(member_id).into()
        }
    }

    /// Handles a JoinGroup response. `partitions` is the topic's partition count.
    fn joined(&mut self, body: &m::JoinGroupResponse, partitions: usize) {
        self.member.member_id = body.member_id.detached();
        self.member.generation = body.generation_id;
        self.phase = Phase::Sync;
        self.assigned_partitions = (body.leader == body.member_id).then_some(partitions);
        // When a static group leader restarts, the existing assignment is kept (KIP-814).
        let mut members =
            if body.skip_assignment { Vec::new() } else { Vec::from_iter(&body.members) };
        members.sort_by_key(|member| &member.member_id);
        let assignments = if self.is_cooperative {
            let claims: Vec<_> =
                members.iter().map(|member| Claim::decode(&member.metadata)).collect();
            assignors::cooperative_sticky(&claims, partitions)
        } else {
            assignors::range(members.len(), partitions)
        };
        let computed = members.into_iter().zip(assignments).map(|(member, partitions)| {
            SyncGroupRequestAssignment::default()
                .with_member_id(member.member_id.detached())
                .with_assignment(encode_assignment(&self.member.topic, &partitions))
        });
        self.computed = computed.collect();
    }

    fn heartbeat_accepted(&self, cx: &mut Cx<'_>) {
        // A rebalance may start immediately, and waits only `max.poll.interval.ms` for this member.
        let config = &self.member.config;
        let session_end =
            self.heartbeat_sent_at + config.session_timeout.min(config.poll_interval_max);
        cx.emit(KafkaClientEvent::HeartbeatAccepted {
            session_left: session_end.duration_since(cx.now()),
        });
    }
}

impl GroupMember for ConsumerCoordinator {
    fn membership(&self) -> &Membership {
        &self.member
    }

    fn membership_mut(&mut self) -> &mut Membership {
        &mut self.member
    }

    fn may_consume(&self) -> bool {
        let keeps_partitions = match self.phase {
            Phase::Stable if self.is_cooperative => {
                self.assignment.as_ref().is_none_or(|assignment| self.member.owns_only(assignment))
            }
            Phase::Stable => !self.needs_rejoin,
            Phase::Commit | Phase::Join | Phase::Sync => self.is_cooperative,
            Phase::LastCommit | Phase::Leave | Phase::Left => false,
        };
        keeps_partitions
            && self.member.is_reading()
            && (self.member.coordinator.is_some()
                || self.member.release.clients.reads_without_coordinator)
    }

    fn poll(&mut self, application: &Application<'_>, metadata: &mut Metadata, cx: &mut Cx<'_>) {
        if self.phase == Phase::Join && metadata.partitions().is_empty() {
            // The group leader needs the topic's partition metadata.
            metadata.request_update();
        }
        if self.phase != Phase::Stable || !application.is_polling {
            return;
        }
        if let Some(assignment) = &self.assignment {
            let is_revoking = !self.member.owns_only(assignment);
            if is_revoking && !application.is_settled {
                return;
            }
            self.member.assign(assignment, cx.now());
            self.assignment = None;
            self.needs_rejoin |= is_revoking;
        }
        // The group leader triggers a rebalance if partitions were added.
        self.needs_rejoin |=
            self.assigned_partitions.is_some_and(|count| count != metadata.partitions().len());
        if self.needs_rejoin && self.may_join(application) {
            let commits = self.member.config.auto_commit.is_some()
                && !self.member.positions(application).is_empty();
            self.phase = if commits { Phase::Commit } else { Phase::Join };
        }
    }

    /// `AbstractCoordinator.handlePollTimeoutExpiry`. A static member only stops sending
    /// heartbeats.
    fn poll_timer_expired(&mut self, cx: &mut Cx<'_>) {
        if self.sends_heartbeats() {
            cx.emit(KafkaClientEvent::PollTimerExpired { group: self.member.config.id.clone() });
            if self.member.instance_id.is_none() {
                self.abandoned_id = Some(self.member.member_id.clone());
            }
            self.reset_generation();
        }
    }

    fn next_request(&self, application: &Application<'_>, now: Instant) -> Option<GroupRequest> {
        let member = &self.member;
        let is_settled = application.is_settled;
        match self.phase {
            Phase::Commit | Phase::LastCommit => {
                member.first_due([(GroupRequest::OffsetCommit, is_settled)])
            }
            Phase::Join => member.first_due([
                (GroupRequest::LeaveGroup, self.abandoned_id.is_some()),
                (GroupRequest::JoinGroup, self.may_join(application)),
            ]),
            Phase::Sync => member.first_due([(GroupRequest::SyncGroup, true)]),
            Phase::Stable => member.first_due([
                (GroupRequest::Heartbeat, self.next_heartbeat <= now),
                (GroupRequest::OffsetFetch, member.awaits_offsets()),
                (GroupRequest::OffsetCommit, member.is_commit_due(application, now)),
            ]),
            Phase::Leave => member.first_due([(GroupRequest::LeaveGroup, is_settled)]),
            Phase::Left => None,
        }
    }

    fn build(
        &mut self,
        request: GroupRequest,
        application: &Application<'_>,
        cx: &mut Cx<'_>,
    ) -> Request {
        let member = &self.member;
        match request {
            GroupRequest::FindCoordinator => unreachable!("it is not for the coordinator"),
            GroupRequest::JoinGroup => self.join_group(),
            GroupRequest::SyncGroup => m::SyncGroupRequest::default()
                .with_group_id(member.group_id())
                .with_generation_id(member.generation)
                .with_member_id(member.member_id.clone())
                .with_group_instance_id(member.instance_id.clone())
                .with_protocol_type(Some(StrBytes::from_static_str(PROTOCOL_TYPE)))
                .with_protocol_name(Some(self.assignor()))
                .with_assignments(self.computed.clone())
                .into(),
            GroupRequest::OffsetFetch => self.member.offset_fetch(false),
            GroupRequest::Heartbeat => {
                self.heartbeat_sent_at = cx.now();
                self.next_heartbeat = cx.now() + member.config.heartbeat_interval;
                m::HeartbeatRequest::default()
                    .with_group_id(member.group_id())
                    .with_generation_id(member.generation)
                    .with_member_id(member.member_id.clone())
                    .with_group_instance_id(member.instance_id.clone())
                    .into()
            }
            GroupRequest::OffsetCommit => {
                self.committed_in = self.phase;
                let positions = member.positions(application);
                self.member.offset_commit(&positions, cx)
            }
            GroupRequest::LeaveGroup => self.leave_group(),
        }
    }

    fn handle_response(
        &mut self,
        _: GroupRequest,
        response: Response,
        code: i16,
        metadata: &Metadata,
        cx: &mut Cx<'_>,
    ) {
        let now = cx.now();
        self.last_response = now;
        match response {
            // `FencedInstanceIdException` is fatal (`AbstractCoordinator`, KIP-345). A new consumer
            // would fence the other instance in turn, so the application exits.
            _ if code == error::FENCED_INSTANCE_ID => {
                cx.exit(1, "the consumer is fenced: FENCED_INSTANCE_ID");
            }
            // This response is for an earlier commit, which did not include the latest positions.
            Response::OffsetCommit(_) if self.committed_in != self.phase => {}
            // If the commit failed, records are consumed again, but the rebalance proceeds.
            Response::OffsetCommit(_) if self.phase == Phase::Commit => self.phase = Phase::Join,
            Response::OffsetCommit(_) if self.phase == Phase::LastCommit => {
                self.phase = self.leaving_phase();
            }
            Response::LeaveGroup(_) if self.phase == Phase::Leave => self.phase = Phase::Left,
            Response::JoinGroup(body) if code == error::MEMBER_ID_REQUIRED => {
                self.member.member_id = body.member_id.detached();
            }
            _ if code != error::NONE => self.handle_error(code, now),
            Response::JoinGroup(body) if self.phase == Phase::Join => {
                let partitions = metadata.partitions().len();
                self.joined(&body, partitions);
                defect!(cx, IgnoresNewPartitions => self.assigned_partitions = None);
                defect!(cx, AssignsOverlappingRanges => for computed in &mut self.computed {
                    let all = (0..).take(partitions).collect();
                    computed.assignment = encode_assignment(&self.member.topic, &all);
                });
            }
            Response::SyncGroup(body) if self.phase == Phase::Sync => {
                self.assignment = Some(decode_assignment(&body.assignment));
                self.phase = Phase::Stable;
                self.needs_rejoin = false;
                self.next_heartbeat = now + self.member.config.heartbeat_interval;
            }
            Response::OffsetFetch(body) if self.phase == Phase::Stable => {
                self.member.offsets_fetched(&body)
            }
            Response::Heartbeat(_) if self.phase == Phase::Stable => self.heartbeat_accepted(cx),
            _ => {}
        }
    }

    fn is_rebalancing(&self) -> bool {
        self.phase != Phase::Stable
    }

    fn handle_error(&mut self, code: i16, now: Instant) {
        match code {
            error::REBALANCE_IN_PROGRESS if self.phase == Phase::Sync => self.phase = Phase::Join,
            error::REBALANCE_IN_PROGRESS => self.needs_rejoin = true,
            error::UNKNOWN_MEMBER_ID | error::ILLEGAL_GENERATION => self.reset_generation(),
            error::COORDINATOR_LOAD_IN_PROGRESS
            | error::UNSTABLE_OFFSET_COMMIT
            | error::UNKNOWN_TOPIC_OR_PARTITION => self.member.back_off(now),
            _ => self.coordinator_failed(now),
        }
    }

    fn coordinator_failed(&mut self, now: Instant) {
        self.member.forget_coordinator(now);
        self.abandoned_id = None;
        match self.phase {
            Phase::LastCommit | Phase::Leave => self.phase = Phase::Left,
            // The next coordinator may not know this generation.
            Phase::Sync => self.phase = Phase::Join,
            _ => {}
        }
    }

    /// Whether the coordinator has not responded for `session.timeout.ms`.
    fn is_coordinator_silent(&self, now: Instant) -> bool {
        self.sends_heartbeats() && self.last_response + self.member.config.session_timeout <= now
    }

    fn wake_at(&self, now: Instant) -> Instant {
        let member = &self.member;
        if !self.sends_heartbeats() {
            return next_after(now, &[member.retry_at]);
        }
        let expires = self.last_response + member.config.session_timeout;
        next_after(now, &[self.next_heartbeat, member.next_commit, expires, member.retry_at])
    }

    fn close(&mut self) {
        let member = &self.member;
        let is_joining = member.is_in_flight(GroupRequest::JoinGroup);
        let commits = member.config.auto_commit.is_some() && member.is_reading();
        self.phase = match self.phase {
            _ if member.coordinator.is_none() || member.generation < 0 || is_joining => Phase::Left,
            Phase::Stable | Phase::Commit if commits => Phase::LastCommit,
            _ => self.leaving_phase(),
        };
    }

    fn has_left(&self) -> bool {
        self.phase == Phase::Left
    }
}
