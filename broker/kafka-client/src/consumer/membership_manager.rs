//! Group membership with the KIP-848 consumer protocol (`ConsumerMembershipManager`,
//! `ConsumerHeartbeatRequestManager`).
//!
//! ```text
//!   Joining ─► Member ── closed ──► LastCommit ─► Leave ─► Left
//!      ▲        │  └── the application does not poll ─► Stale
//!      │        ▼                                         │ has left
//!      └───── Fenced ◄────────────────────────────────────┘
//! ```
//! The coordinator sends the member's assignment in heartbeat responses. In the next `poll`, the
//! member stops consuming the revoked partitions, commits, and acknowledges the assignment with a
//! heartbeat. It consumes its other partitions throughout, even without a coordinator.

use kafka_wire::id::Uuid;
use kafka_wire::messages as m;
use kafka_wire::{Request, Response, error};
use m::consumer_group_heartbeat_request::TopicPartitions;
use machine::{Duration, Instant, SortedMap, SortedSet};

use super::group_member::{
    Application, GroupMember, GroupRequest, Membership, Positions, milliseconds, next_after,
};
use crate::event::KafkaClientEvent;
use crate::metadata::Metadata;
use crate::{Cx, GroupProtocol};

/// How long the application waits before it replaces a consumer that had a fatal error.
const RESTART_DELAY: Duration = Duration::from_secs(1);

/// Partitions keyed by topic id. A recreated topic has a new id.
type Assignment = SortedMap<Uuid, SortedSet<i32>>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Joining,
    Member,
    /// The member must leave the group because the application stopped polling.
    Stale,
    /// The member lost its partitions, and rejoins once the application has been notified.
    Fenced,
    LastCommit,
    Leave,
    Left,
}

/// An assignment that takes effect after a commit.
#[derive(Debug)]
struct Reconciliation {
    assignment: Assignment,
    positions: Positions,
    /// The deadline for retrying the commit.
    deadline: Instant,
}

#[derive(Debug)]
pub struct MembershipManager {
    member: Membership,
    phase: Phase,
    /// The latest assignment from the coordinator; `None` before the first.
    target: Option<Assignment>,
    /// Whether the coordinator is waiting for the member to acknowledge `target`.
    is_target_new: bool,
    current: Assignment,
    reconciliation: Option<Reconciliation>,
    /// Whether a reconciliation or shutdown is waiting for the in-flight commit.
    awaits_commit: bool,
    /// Whether the member must revoke partitions once the application finishes processing.
    awaits_application: bool,
    /// Whether the next heartbeat includes all fields. `sends_partitions` does the same for the
    /// owned partitions.
    sends_all_fields: bool,
    sends_partitions: bool,
    is_heartbeat_unanswered: bool,
    next_heartbeat: Instant,
    heartbeat_sent_at: Instant,
    /// The send time of the last heartbeat that left the member with nothing to revoke.
    reconciled_at: Instant,
}

fn numbers(assignment: &Assignment) -> SortedSet<i32> {
    assignment.values().flatten().copied().collect()
}

impl MembershipManager {
    pub fn new(mut member: Membership, cx: &mut Cx<'_>) -> Self {
        member.member_id = new_member_id(cx);
        member.generation = 0;
        Self {
            member,
            phase: Phase::Joining,
            target: None,
            is_target_new: false,
            current: Assignment::new(),
            reconciliation: None,
            awaits_commit: false,
            awaits_application: false,
            sends_all_fields: true,
            sends_partitions: true,
            is_heartbeat_unanswered: false,
            next_heartbeat: Instant::ZERO,
            heartbeat_sent_at: Instant::ZERO,
            reconciled_at: Instant::ZERO,
        }
    }

    fn is_heartbeating(&self) -> bool {
        matches!(self.phase, Phase::Joining | Phase::Member)
    }

    fn lose_assignment(&mut self, phase: Phase) {
        self.phase = phase;
        self.member.generation = 0;
        self.member.lose_partitions();
        self.target = None;
        self.current.clear();
        self.reconciliation = None;
        self.awaits_commit = false;
        self.awaits_application = false;
        self.repeat_heartbeat();
    }

    /// Prepares to resend the heartbeat, because the last request or its response may have been
    /// lost.
    fn repeat_heartbeat(&mut self) {
        self.sends_all_fields = true;
        self.next_heartbeat = Instant::ZERO;
    }

    /// Starts applying the target assignment for the topics that have metadata (`maybeReconcile`).
    fn maybe_reconcile(
        &mut self,
        application: &Application<'_>,
        metadata: &mut Metadata,
        now: Instant,
    ) {
        let Some(target) = &self.target else { return };
        if self.reconciliation.is_some() || !self.is_target_new && *target == self.current {
            return;
        }
        let mut assignment = target.clone();
        assignment.retain(|id, _| *id == metadata.topic_id() || self.current.contains_key(id));
        if assignment != *target {
            metadata.request_update();
        }
        let partitions = numbers(&assignment);
        let commits = self.member.config.auto_commit.is_some();
        self.awaits_application = !self.member.owns_only(&partitions);
        let is_ready = application.is_settled
            || application.is_polling && !commits && !self.awaits_application;
        if !is_ready || !self.is_target_new && assignment == self.current {
            return;
        }
        self.is_target_new = false;
        self.awaits_application = false;
        let positions = self.member.positions(application);
        self.member.keep_only(&partitions);
        if commits && !positions.is_empty() && assignment != self.current {
            let deadline = now + self.member.config.poll_interval_max;
            self.reconciliation = Some(Reconciliation { assignment, positions, deadline });
        } else {
            self.acknowledge(assignment, now);
        }
    }

    fn acknowledge(&mut self, assignment: Assignment, now: Instant) {
        // A member that is still waiting for topic metadata does not know its partitions yet.
        if !assignment.is_empty() || self.target.as_ref().is_some_and(Assignment::is_empty) {
            self.member.assign(&numbers(&assignment), now);
        }
        self.current = assignment;
        self.sends_partitions = true;
        self.next_heartbeat = Instant::ZERO;
    }

    fn heartbeat(&self, epoch: i32) -> m::ConsumerGroupHeartbeatRequest {
        let member = &self.member;
        let mut request = m::ConsumerGroupHeartbeatRequest::default()
            .with_group_id(member.group_id())
            .with_member_id(member.member_id.clone())
            .with_member_epoch(epoch)
            .with_instance_id(member.instance_id.clone());
        if self.sends_all_fields {
            request.rebalance_timeout_ms = milliseconds(member.config.poll_interval_max);
            request.subscribed_topic_names = Some(vec![member.topic.clone()]);
            if let GroupProtocol::Consumer { assignor: Some(name) } = &member.config.protocol {
                request.server_assignor = Some(name.clone().into());
            }
        }
        if self.sends_all_fields || self.sends_partitions {
            let topics = self.current.iter().map(|(id, partitions)| TopicPartitions {
                topic_id: *id,
                partitions: partitions.to_vec(),
            });
            request.topic_partitions = Some(topics.collect());
        }
        request
    }

    fn heartbeat_accepted(&mut self, body: m::ConsumerGroupHeartbeatResponse, cx: &mut Cx<'_>) {
        self.phase = Phase::Member;
        self.member.generation = body.member_epoch;
        self.is_heartbeat_unanswered = false;
        let interval = Duration::from_millis(body.heartbeat_interval_ms.unsigned_abs().into());
        self.next_heartbeat = self.next_heartbeat.min(self.heartbeat_sent_at + interval);
        if let Some(assignment) = body.assignment {
            let topics = assignment.topic_partitions.into_iter();
            let target = Some(
                topics
                    .map(|topic| (topic.topic_id, topic.partitions.into_iter().collect()))
                    .collect(),
            );
            self.is_target_new |= target != self.target;
            self.target = target;
        }
        if !self.is_target_new
            && !self.sends_partitions
            && self.target.as_ref() == Some(&self.current)
        {
            self.reconciled_at = self.heartbeat_sent_at;
        }
        // The member is also removed if it fails to revoke a partition within
        // `max.poll.interval.ms`.
        let config = &self.member.config;
        let session_end = (self.heartbeat_sent_at + config.session_timeout)
            .min(self.reconciled_at + config.poll_interval_max);
        cx.emit(KafkaClientEvent::HeartbeatAccepted {
            session_left: session_end.duration_since(cx.now()),
        });
    }

    fn heartbeat_rejected(&mut self, code: i16, cx: &mut Cx<'_>) {
        let now = cx.now();
        self.repeat_heartbeat();
        self.member.back_off(now);
        match code {
            error::NOT_COORDINATOR | error::COORDINATOR_NOT_AVAILABLE => {
                self.coordinator_failed(now)
            }
            error::COORDINATOR_LOAD_IN_PROGRESS => {}
            error::FENCED_MEMBER_EPOCH | error::UNKNOWN_MEMBER_ID => {
                self.lose_assignment(Phase::Fenced)
            }
            _ => {
                let group = self.member.config.id.clone();
                cx.emit(KafkaClientEvent::ConsumerFailed { group, code: error::ErrorCode(code) });
                self.lose_assignment(Phase::Fenced);
                self.member.member_id = new_member_id(cx);
                self.member.retry_at = now + RESTART_DELAY;
            }
        }
    }

    fn handle_commit_response(&mut self, code: i16, now: Instant) {
        if !std::mem::take(&mut self.awaits_commit) {
            return;
        }
        // After STALE_MEMBER_EPOCH, the next heartbeat response supplies the new epoch.
        let is_retriable = matches!(
            code,
            error::STALE_MEMBER_EPOCH
                | error::NOT_COORDINATOR
                | error::COORDINATOR_NOT_AVAILABLE
                | error::COORDINATOR_LOAD_IN_PROGRESS
                | error::REQUEST_TIMED_OUT
        );
        if self.phase == Phase::LastCommit {
            self.phase = Phase::Leave;
        } else if let Some(done) =
            self.reconciliation.take_if(|pending| !is_retriable || pending.deadline <= now)
        {
            self.acknowledge(done.assignment, now);
        }
    }
}

/// Generates a member id. The consumer chooses its own id and keeps it (KIP-1082).
fn new_member_id(cx: &mut Cx<'_>) -> m::StrBytes {
    Uuid::random(cx.rng("member id")).to_string().into()
}

impl GroupMember for MembershipManager {
    fn membership(&self) -> &Membership {
        &self.member
    }

    fn membership_mut(&mut self) -> &mut Membership {
        &mut self.member
    }

    fn may_consume(&self) -> bool {
        self.phase == Phase::Member && self.member.is_reading() && !self.awaits_application
    }

    fn poll(&mut self, application: &Application<'_>, metadata: &mut Metadata, cx: &mut Cx<'_>) {
        match self.phase {
            Phase::Member => self.maybe_reconcile(application, metadata, cx.now()),
            Phase::Fenced
                if application.is_settled && !self.member.is_in_flight(GroupRequest::Heartbeat) =>
            {
                self.phase = Phase::Joining;
            }
            _ => {}
        }
    }

    fn poll_timer_expired(&mut self, cx: &mut Cx<'_>) {
        if self.is_heartbeating() && self.member.coordinator.is_some() {
            cx.emit(KafkaClientEvent::PollTimerExpired { group: self.member.config.id.clone() });
            self.lose_assignment(Phase::Stale);
        }
    }

    fn next_request(&self, application: &Application<'_>, now: Instant) -> Option<GroupRequest> {
        let member = &self.member;
        match self.phase {
            Phase::Joining | Phase::Member => member.first_due([
                (GroupRequest::Heartbeat, self.next_heartbeat <= now),
                (GroupRequest::OffsetFetch, member.awaits_offsets()),
                (
                    GroupRequest::OffsetCommit,
                    self.reconciliation.is_some() || member.is_commit_due(application, now),
                ),
            ]),
            Phase::Stale => member.first_due([(GroupRequest::LeaveGroup, true)]),
            Phase::LastCommit => {
                member.first_due([(GroupRequest::OffsetCommit, application.is_settled)])
            }
            Phase::Leave => member.first_due([(GroupRequest::LeaveGroup, application.is_settled)]),
            Phase::Fenced | Phase::Left => None,
        }
    }

    fn build(
        &mut self,
        request: GroupRequest,
        application: &Application<'_>,
        cx: &mut Cx<'_>,
    ) -> Request {
        match request {
            GroupRequest::Heartbeat => {
                let heartbeat = self.heartbeat(self.member.generation);
                self.is_heartbeat_unanswered = true;
                self.sends_all_fields = false;
                self.sends_partitions = false;
                self.heartbeat_sent_at = cx.now();
                self.next_heartbeat = Instant::NEVER;
                heartbeat.into()
            }
            GroupRequest::LeaveGroup => {
                if self.phase == Phase::Stale {
                    self.phase = Phase::Fenced;
                }
                // A static member keeps its partitions until its session expires.
                self.heartbeat(if self.member.instance_id.is_some() { -2 } else { -1 }).into()
            }
            GroupRequest::OffsetFetch => self.member.offset_fetch(true),
            GroupRequest::OffsetCommit => {
                self.awaits_commit =
                    self.reconciliation.is_some() || self.phase == Phase::LastCommit;
                let mut positions = self
                    .reconciliation
                    .as_ref()
                    .map(|pending| pending.positions.clone())
                    .unwrap_or_default();
                if application.is_settled {
                    positions.extend(self.member.positions(application));
                }
                self.member.offset_commit(&positions, cx)
            }
            GroupRequest::FindCoordinator | GroupRequest::JoinGroup | GroupRequest::SyncGroup => {
                unreachable!("it asks for no {request:?}")
            }
        }
    }

    fn handle_response(
        &mut self,
        request: GroupRequest,
        response: Response,
        code: i16,
        _: &Metadata,
        cx: &mut Cx<'_>,
    ) {
        let now = cx.now();
        match response {
            _ if request == GroupRequest::LeaveGroup => {
                if self.phase == Phase::Leave {
                    self.phase = Phase::Left;
                }
                return;
            }
            Response::ConsumerGroupHeartbeat(body) => {
                return match code {
                    _ if !self.is_heartbeating() => {}
                    error::NONE => self.heartbeat_accepted(body, cx),
                    _ => self.heartbeat_rejected(code, cx),
                };
            }
            Response::OffsetCommit(_) => self.handle_commit_response(code, now),
            Response::OffsetFetch(body) if code == error::NONE && self.phase == Phase::Member => {
                self.member.offsets_fetched(&body);
            }
            _ => {}
        }
        if code != error::NONE {
            self.handle_error(code, now);
        }
    }

    /// The member commits with its current epoch at any time.
    fn is_rebalancing(&self) -> bool {
        false
    }

    fn handle_error(&mut self, code: i16, now: Instant) {
        match code {
            error::NOT_COORDINATOR
            | error::COORDINATOR_NOT_AVAILABLE
            | error::REQUEST_TIMED_OUT => {
                self.coordinator_failed(now);
            }
            _ => self.member.back_off(now),
        }
    }

    fn coordinator_failed(&mut self, now: Instant) {
        self.member.forget_coordinator(now);
        if self.is_heartbeat_unanswered {
            self.repeat_heartbeat();
        }
        match self.phase {
            Phase::LastCommit | Phase::Leave => self.phase = Phase::Left,
            Phase::Stale => self.phase = Phase::Fenced,
            _ => {}
        }
    }

    /// The member does not know the session timeout, so it relies on `request.timeout.ms`.
    fn is_coordinator_silent(&self, _: Instant) -> bool {
        false
    }

    fn wake_at(&self, now: Instant) -> Instant {
        next_after(now, &[self.next_heartbeat, self.member.next_commit, self.member.retry_at])
    }

    fn close(&mut self) {
        self.awaits_commit = false;
        self.phase = match self.phase {
            _ if self.member.coordinator.is_none() => Phase::Left,
            Phase::Member if self.member.config.auto_commit.is_some() => Phase::LastCommit,
            Phase::Fenced | Phase::Left => Phase::Left,
            _ => Phase::Leave,
        };
    }

    fn has_left(&self) -> bool {
        self.phase == Phase::Left
    }
}
