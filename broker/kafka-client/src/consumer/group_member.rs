//! Member state shared by both group protocols: the coordinator, the assigned partitions and their
//! offsets.
//!
//! All members subscribe to the same topic. Where the Java client would throw an error to the
//! application, this consumer retries.

use std::fmt::Debug;

use kafka_wire::id::{BrokerId, LeaderEpoch, Offset, TopicPartition};
use kafka_wire::messages as m;
use kafka_wire::messages::StrBytes;
use kafka_wire::release::KafkaRelease;
use kafka_wire::{Api, Request, Response, error};
use m::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use m::offset_fetch_request::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
};
use machine::{Duration, Instant, SortedMap, SortedSet};

use crate::event::{KafkaClientEvent, OffsetCommit};
use crate::metadata::Metadata;
use crate::{ClientConfig, ConsumerConfig, Cx, GroupMembershipConfig};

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

/// The next offset of a partition, and the epoch of the batch before it.
pub type CommittedOffset = (Offset, LeaderEpoch);

/// Offsets to commit, keyed by partition.
pub type Positions = SortedMap<i32, CommittedOffset>;

/// The state of the consumer application. The assignment changes only while the application is in
/// `poll`.
pub struct Application<'a> {
    pub is_polling: bool,
    /// Whether the application is polling and has finished processing all records it received.
    pub is_settled: bool,
    pub positions: &'a dyn Fn() -> Positions,
}

#[derive(Debug)]
pub enum AssignmentChange {
    Revoked(SortedSet<i32>),
    /// The consumer's complete new assignment. Newly assigned partitions resume from their
    /// committed offsets, if any.
    Assigned {
        kept: SortedSet<i32>,
        added: SortedMap<i32, Option<CommittedOffset>>,
    },
}

/// The interface that both group protocols implement.
pub trait GroupMember: Debug + Send {
    fn membership(&self) -> &Membership;

    fn membership_mut(&mut self) -> &mut Membership;

    /// Whether `poll` may return records.
    fn may_consume(&self) -> bool;

    /// Performs any work that was waiting for the application or for metadata.
    fn poll(&mut self, application: &Application<'_>, metadata: &mut Metadata, cx: &mut Cx<'_>);

    /// Called when the application has not called `poll` for `max.poll.interval.ms`.
    fn poll_timer_expired(&mut self, cx: &mut Cx<'_>);

    /// The next request to send to a known coordinator, if one is due.
    fn next_request(&self, application: &Application<'_>, now: Instant) -> Option<GroupRequest>;

    /// Builds a coordinator request, which the caller sends immediately.
    fn build(
        &mut self,
        request: GroupRequest,
        application: &Application<'_>,
        cx: &mut Cx<'_>,
    ) -> Request;

    /// Handles a response with error code `code`.
    fn handle_response(
        &mut self,
        request: GroupRequest,
        response: Response,
        code: i16,
        metadata: &Metadata,
        cx: &mut Cx<'_>,
    );

    /// Whether a rebalance prevents `commitSync`.
    fn is_rebalancing(&self) -> bool;

    /// Handles the error code of a response.
    fn handle_error(&mut self, code: i16, now: Instant);

    /// Starts coordinator rediscovery.
    fn coordinator_failed(&mut self, now: Instant);

    /// Whether the coordinator has been unresponsive for so long that the connection should be
    /// closed.
    fn is_coordinator_silent(&self, now: Instant) -> bool;

    /// The next time after `now` at which a request is due. Requests that are already due are
    /// waiting for a connection, a response or the application.
    fn wake_at(&self, now: Instant) -> Instant;

    /// Starts leaving the group, so that the other members need not wait for the session timeout.
    fn close(&mut self);

    fn has_left(&self) -> bool;
}

#[derive(Debug)]
pub struct Membership {
    pub config: GroupMembershipConfig,
    pub topic: m::TopicName,
    pub release: &'static KafkaRelease,
    retry_backoff: Duration,
    /// Whether the previous owner of a partition may have pending transactional offset commits
    /// (KIP-447).
    requires_stable_offsets: bool,
    /// The dedicated connection to the coordinator. Other requests do not use it, because they
    /// would be blocked behind JoinGroup until all members have joined.
    pub coordinator: Option<BrokerId>,
    /// Requests that are awaiting a response.
    pub in_flight: Vec<GroupRequest>,
    pub retry_at: Instant,
    pub member_id: StrBytes,
    /// `group.instance.id`
    pub instance_id: Option<StrBytes>,
    /// The generation, or the member epoch.
    pub generation: i32,
    pub next_commit: Instant,
    /// The partitions that the consumer reads; `None` if what it has read last belongs to others.
    reading: Option<SortedSet<i32>>,
    /// Assigned partitions whose committed offsets must be fetched before consumption starts.
    awaiting_offsets: SortedSet<i32>,
    /// Whether `awaiting_offsets` changed since the last OffsetFetch was sent.
    is_offset_fetch_outdated: bool,
    /// Assignment changes that the consumer has not applied yet.
    pub changes: Vec<AssignmentChange>,
}

/// Communication with the coordinator.
impl Membership {
    pub fn new(
        client: &ClientConfig,
        consumer: &ConsumerConfig,
        config: &GroupMembershipConfig,
    ) -> Self {
        Self {
            config: config.clone(),
            topic: m::TopicName(consumer.topic.to_string().into()),
            release: client.release,
            retry_backoff: consumer.retry_backoff,
            requires_stable_offsets: consumer.output.is_some()
                && client.release.has_api(Api::OffsetFetch, 7),
            coordinator: None,
            in_flight: Vec::new(),
            retry_at: Instant::ZERO,
            member_id: StrBytes::default(),
            instance_id: config.instance_id.as_ref().map(|id| id.to_string().into()),
            generation: -1,
            next_commit: Instant::NEVER,
            reading: None,
            awaiting_offsets: SortedSet::new(),
            is_offset_fetch_outdated: false,
            changes: Vec::new(),
        }
    }

    pub fn group_id(&self) -> m::GroupId {
        m::GroupId(self.config.id.to_string().into())
    }

    pub fn is_in_flight(&self, request: GroupRequest) -> bool {
        self.in_flight.contains(&request)
    }

    /// Returns the first of these requests that is due and not already in flight.
    pub fn first_due<const N: usize>(
        &self,
        requests: [(GroupRequest, bool); N],
    ) -> Option<GroupRequest> {
        let mut due =
            requests.into_iter().filter(|(_, is_due)| *is_due).map(|(request, _)| request);
        due.find(|request| !self.is_in_flight(*request))
    }

    pub fn request_ended(&mut self, request: GroupRequest, cx: &mut Cx<'_>) {
        self.in_flight.retain(|pending| *pending != request);
        if request == GroupRequest::JoinGroup {
            cx.emit(KafkaClientEvent::JoinGroupEnded);
        }
    }

    /// Reports the outcome of a request, and returns its error code.
    pub fn response_received(
        &mut self,
        request: GroupRequest,
        response: &Response,
        cx: &mut Cx<'_>,
    ) -> i16 {
        self.request_ended(request, cx);
        let code = error_of(response);
        let is_commit = request == GroupRequest::OffsetCommit;
        if ![error::NONE, error::MEMBER_ID_REQUIRED].contains(&code) {
            let group = self.config.id.clone();
            cx.emit(KafkaClientEvent::GroupRequestRejected {
                group,
                is_commit,
                code: error::ErrorCode(code),
                by: self.coordinator.map(coordinator_connection),
            });
        } else if is_commit {
            cx.emit(KafkaClientEvent::CommitAcknowledged);
        }
        code
    }

    pub fn back_off(&mut self, now: Instant) {
        self.retry_at = now + self.retry_backoff;
    }

    pub fn forget_coordinator(&mut self, now: Instant) {
        self.coordinator = None;
        self.back_off(now);
    }

    /// The group metadata that a producer needs to commit offsets for this member
    /// (`ConsumerGroupMetadata`). Before 2.5 (KIP-447), it contains only the group id.
    pub fn group_metadata(&self) -> m::TxnOffsetCommitRequest {
        let commit = m::TxnOffsetCommitRequest::default().with_group_id(self.group_id());
        if !self.release.has_api(Api::TxnOffsetCommit, 3) {
            return commit;
        }
        commit
            .with_generation_id_or_member_epoch(self.generation)
            .with_member_id(self.member_id.clone())
            .with_group_instance_id(self.instance_id.clone())
    }
}

/// Partitions and their offsets.
impl Membership {
    pub fn is_reading(&self) -> bool {
        self.reading.is_some()
    }

    /// The partitions that this member currently owns.
    pub fn owned(&self) -> SortedSet<i32> {
        self.reading.iter().flatten().chain(&self.awaiting_offsets).copied().collect()
    }

    pub fn owns_only(&self, partitions: &SortedSet<i32>) -> bool {
        self.owned().is_subset(partitions)
    }

    /// Revokes all partitions that are not in `partitions`.
    pub fn keep_only(&mut self, partitions: &SortedSet<i32>) {
        let revoked: SortedSet<_> = self.owned().difference(partitions).copied().collect();
        if revoked.is_empty() {
            return;
        }
        self.reading
            .iter_mut()
            .for_each(|reading| reading.retain(|partition| partitions.contains(partition)));
        self.awaiting_offsets.retain(|partition| partitions.contains(partition));
        self.is_offset_fetch_outdated = true;
        self.changes.push(AssignmentChange::Revoked(revoked));
    }

    /// Replaces the member's assignment with `partitions`.
    pub fn assign(&mut self, partitions: &SortedSet<i32>, now: Instant) {
        self.keep_only(partitions);
        let added: Vec<_> = partitions.difference(&self.owned()).copied().collect();
        self.is_offset_fetch_outdated |= !added.is_empty();
        self.awaiting_offsets.extend(added);
        self.restart_commit_timer(now);
        if self.awaiting_offsets.is_empty() {
            self.start_reading(SortedMap::new());
        }
    }

    /// Drops all partitions without a commit, because they may already belong to other members.
    pub fn lose_partitions(&mut self) {
        self.reading = None;
        self.awaiting_offsets.clear();
        self.is_offset_fetch_outdated = true;
    }

    /// Rewinds all partitions to their committed offsets.
    pub fn rewind(&mut self) {
        self.awaiting_offsets.extend(self.reading.take().into_iter().flatten());
        self.is_offset_fetch_outdated = true;
    }

    fn start_reading(&mut self, added: SortedMap<i32, Option<CommittedOffset>>) {
        let reading = self.reading.get_or_insert_default();
        let kept = reading.clone();
        reading.extend(added.keys().copied());
        self.awaiting_offsets.clear();
        self.changes.push(AssignmentChange::Assigned { kept, added });
    }

    pub fn awaits_offsets(&self) -> bool {
        !self.awaiting_offsets.is_empty()
    }

    /// Builds an OffsetFetch request. With the classic protocol, it identifies only the group, not
    /// the member.
    pub fn offset_fetch(&mut self, names_member: bool) -> Request {
        self.is_offset_fetch_outdated = false;
        let partitions = self.awaiting_offsets.to_vec();
        let request =
            m::OffsetFetchRequest::default().with_require_stable(self.requires_stable_offsets);
        if !names_member {
            let topic = OffsetFetchRequestTopic::default()
                .with_name(self.topic.clone())
                .with_partition_indexes(partitions);
            return request.with_group_id(self.group_id()).with_topics(Some(vec![topic])).into();
        }
        let topic = OffsetFetchRequestTopics::default()
            .with_name(self.topic.clone())
            .with_partition_indexes(partitions);
        let group = OffsetFetchRequestGroup::default()
            .with_group_id(self.group_id())
            .with_member_id(Some(self.member_id.clone()))
            .with_member_epoch(self.generation)
            .with_topics(Some(vec![topic]));
        request.with_groups(vec![group]).into()
    }

    pub fn offsets_fetched(&mut self, response: &m::OffsetFetchResponse) {
        if !self.is_offset_fetch_outdated {
            let offsets = fetched_offsets(response).map(|(partition, committed, _)| {
                (partition, (committed.0 >= Offset::ZERO).then_some(committed))
            });
            self.start_reading(offsets.collect());
        }
    }

    fn restart_commit_timer(&mut self, now: Instant) {
        self.next_commit =
            self.config.auto_commit.map_or(Instant::NEVER, |interval| now + interval);
    }

    pub fn is_commit_due(&self, application: &Application<'_>, now: Instant) -> bool {
        self.next_commit <= now && application.is_settled && self.is_reading()
    }

    /// The current positions of the partitions being consumed.
    pub fn positions(&self, application: &Application<'_>) -> Positions {
        let mut positions = (application.positions)();
        positions.retain(|partition, _| {
            self.reading.as_ref().is_some_and(|reading| reading.contains(partition))
        });
        positions
    }

    pub fn offset_commit(&mut self, positions: &Positions, cx: &mut Cx<'_>) -> Request {
        self.restart_commit_timer(cx.now());
        let name = |number| TopicPartition::new(self.topic.as_str(), number);
        cx.emit(KafkaClientEvent::CommitSent(Box::new(OffsetCommit {
            group: self.config.id.clone(),
            generation: self.generation,
            is_transactional: false,
            offsets: positions
                .iter()
                .map(|(number, (offset, _))| (name(*number), *offset))
                .collect(),
        })));
        let partitions = positions.iter().map(|(partition, (offset, epoch))| {
            OffsetCommitRequestPartition::default()
                .with_partition_index(*partition)
                .with_committed_offset(offset.0)
                .with_committed_leader_epoch(epoch.0)
                .with_committed_metadata(Some(StrBytes::default()))
        });
        let topic = OffsetCommitRequestTopic::default()
            .with_name(self.topic.clone())
            .with_partitions(partitions.collect());
        m::OffsetCommitRequest::default()
            .with_group_id(self.group_id())
            .with_generation_id_or_member_epoch(self.generation)
            .with_member_id(self.member_id.clone())
            .with_group_instance_id(self.instance_id.clone())
            .with_topics(vec![topic])
            .into()
    }
}

/// Returns each partition of a response with its offset and error code. Handles both response
/// formats.
fn fetched_offsets(
    response: &m::OffsetFetchResponse,
) -> impl Iterator<Item = (i32, CommittedOffset, i16)> {
    let committed = |offset, epoch| (Offset(offset), LeaderEpoch(epoch));
    let alone = response.topics.iter().flat_map(|topic| &topic.partitions).map(move |partition| {
        (
            partition.partition_index,
            committed(partition.committed_offset, partition.committed_leader_epoch),
            partition.error_code,
        )
    });
    let topics = response.groups.iter().flat_map(|group| &group.topics);
    alone.chain(topics.flat_map(|topic| &topic.partitions).map(move |partition| {
        (
            partition.partition_index,
            committed(partition.committed_offset, partition.committed_leader_epoch),
            partition.error_code,
        )
    }))
}

/// The top-level error code of a response, or else the first partition-level error.
pub fn error_of(response: &Response) -> i16 {
    let is_error = |code: &i16| *code != error::NONE;
    match response {
        Response::FindCoordinator(body) => body.error_code,
        Response::JoinGroup(body) => body.error_code,
        Response::SyncGroup(body) => body.error_code,
        Response::Heartbeat(body) => body.error_code,
        Response::ConsumerGroupHeartbeat(body) => body.error_code,
        Response::OffsetFetch(body) => {
            let of_partitions = fetched_offsets(body).map(|(.., code)| code);
            let mut codes = of_partitions.chain(body.groups.iter().map(|group| group.error_code));
            codes.find(is_error).unwrap_or(body.error_code)
        }
        Response::OffsetCommit(body) => {
            let partitions = body.topics.iter().flat_map(|topic| &topic.partitions);
            partitions.map(|partition| partition.error_code).find(is_error).unwrap_or(error::NONE)
        }
        _ => error::NONE,
    }
}

/// The earliest of these times that is after `now`.
pub fn next_after(now: Instant, times: &[Instant]) -> Instant {
    times.iter().copied().filter(|at| *at > now).min().unwrap_or(Instant::NEVER)
}

pub fn milliseconds(duration: Duration) -> i32 {
    i32::try_from(duration.as_millis()).unwrap_or(i32::MAX)
}

/// Maps a broker id to the id of the dedicated coordinator connection, as in the Java client. Also
/// maps such a connection id back to the broker id.
pub fn coordinator_connection(broker: BrokerId) -> BrokerId {
    BrokerId(i32::MAX - broker.0)
}
