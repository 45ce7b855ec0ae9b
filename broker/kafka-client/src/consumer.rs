//! A single-topic consumer, either standalone or in a consumer group. It looks up its starting
//! offsets, fetches from the leaders using incremental fetch sessions (KIP-227), verifies every
//! batch, and validates its position after a leader change (KIP-320). A leader may redirect it to a
//! follower in the same rack (KIP-392); it then fetches from that follower until a fetch fails or
//! `metadata.max.age.ms` elapses.
//!
//! After an error, a partition backs off for `retry.backoff.ms` (the Java client fetches again
//! immediately).

mod aborted_transactions;
mod assignors;
mod consumer_coordinator;
pub mod embedded;
mod fetch_session;
mod group_member;
mod membership_manager;
mod poll_loop;
use std::sync::Arc;

use bytes::Buf;
use kafka_wire::Api;
use kafka_wire::error::ErrorCode;
use kafka_wire::fetch::{FetchRequest, FetchResponse, PartitionData};
use kafka_wire::id::{BrokerId, LeaderEpoch, Offset, TopicPartition, Uuid};
use kafka_wire::messages as m;
use kafka_wire::messages::StrBytes;
use kafka_wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_wire::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use kafka_wire::{Request, Response, error, record_batch};
use machine::{Duration, Input, Instant, SortedMap, SortedSet, defect};

use crate::event::{KafkaClientEvent, RequestFailure};
use crate::metadata::Metadata;
use crate::network_client::{NetworkClient, NetworkClientConfig, NetworkEvent};
use crate::pipeline::Pipeline;
use crate::status::{ClientStatus, MemberStatus, Route};
use crate::{ClientConfig, ConsumerConfig, Cx, GroupProtocol, KafkaClientView, errors};
pub use aborted_transactions::AbortedTransactions;
use consumer_coordinator::ConsumerCoordinator;
use embedded::Caller;
use fetch_session::FetchSessionHandler;
use group_member::{
    Application, AssignmentChange, CommittedOffset, GroupMember, GroupRequest, Membership,
    Positions, next_after,
};
pub use group_member::{coordinator_connection, error_of as group_error_of};
use membership_manager::MembershipManager;
use poll_loop::{CompletedFetch, PollLoop};

/// `max.in.flight.requests.per.connection`
const IN_FLIGHT_MAX: usize = 100;

/// The OffsetFetch version that includes the member id but still identifies topics by name.
const OFFSET_FETCH_OF_MEMBER: i16 = 9;

/// The minimum interval between [`KafkaClientEvent::FetchedNothing`] events for a partition.
const EMPTY_FETCH_INTERVAL: Duration = Duration::from_millis(100);

/// An in-flight request and the partitions waiting for its response.
#[derive(Debug)]
enum ConsumerRequest {
    Fetch,
    ListOffsets(Vec<i32>),
    /// Each partition is paired with the position being validated.
    OffsetForLeaderEpoch(Vec<(i32, FetchPosition)>),
    Group(GroupRequest),
    /// An OffsetCommit request for `commitSync`.
    ManualCommit,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct FetchPosition {
    /// The next offset to fetch.
    offset: Offset,
    /// The epoch of the batch before the position, `UNKNOWN` if there is none.
    offset_epoch: LeaderEpoch,
    /// The leader epoch in which the position was last validated.
    validated_epoch: LeaderEpoch,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FetchState {
    /// The consumer must look up the starting offset. `reset` is true if the partition had a
    /// position before.
    AwaitReset { reset: bool },
    /// The leader changed, so the position must be validated.
    AwaitValidation(FetchPosition),
    /// The partition has a valid position.
    Fetching(FetchPosition),
}

impl FetchState {
    fn position(&self) -> Option<&FetchPosition> {
        match self {
            Self::AwaitReset { .. } => None,
            Self::AwaitValidation(position) | Self::Fetching(position) => Some(position),
        }
    }
}

#[derive(Clone, Copy, Debug)]
struct AssignedPartition {
    fetch_state: FetchState,
    /// The broker whose fetch session contains the partition.
    session_broker: Option<BrokerId>,
    /// The preferred read replica that the leader chose, and when that choice expires.
    read_replica: Option<(BrokerId, Instant)>,
    backoff_until: Instant,
    /// Whether the last request for this partition failed.
    has_failed: bool,
    /// When a successful fetch of this partition was last reported in an event.
    fetched_at: Instant,
}

impl AssignedPartition {
    const NEW: Self = Self {
        fetch_state: FetchState::AwaitReset { reset: false },
        session_broker: None,
        read_replica: None,
        backoff_until: Instant::ZERO,
        has_failed: false,
        fetched_at: Instant::ZERO,
    };
}

#[derive(Debug)]
pub struct Consumer {
    config: ConsumerConfig,
    topic: m::TopicName,
    client: NetworkClient<ConsumerRequest>,
    assigned: SortedMap<i32, AssignedPartition>,
    sessions: SortedMap<BrokerId, FetchSessionHandler>,
    /// Partitions for the next ListOffsets request.
    awaiting_reset: SortedSet<i32>,
    /// Partitions for the next OffsetForLeaderEpoch request.
    awaiting_validation: SortedSet<i32>,
    /// When a partition's back-off ends, or its preferred read replica expires.
    partition_timers: SortedSet<(Instant, i32)>,
    group: Option<Box<dyn GroupMember>>,
    application: PollLoop,
    fetches_by_topic_id: bool,
    pipeline: Option<Box<Pipeline>>,
    /// Present only in an embedded consumer.
    caller: Option<Box<Caller>>,
}

impl Consumer {
    pub fn status(&self, partition: Option<&TopicPartition>, now: Instant) -> ClientStatus {
        if let Some(pipeline) = &self.pipeline
            && partition.is_some_and(|partition| partition.topic != self.config.topic)
        {
            return pipeline.producer.status(partition);
        }
        let member = self.group.as_ref().map(|group| {
            let Membership { member_id, coordinator, .. } = group.membership();
            let route = coordinator.and_then(|connection| self.client.route(connection));
            MemberStatus {
                member_id: member_id.to_string(),
                coordinator: route
                    .map(|route| Route { broker: coordinator_connection(route.broker), ..route }),
                is_rebalancing: group.is_rebalancing(),
            }
        });
        let leader = partition.and_then(|it| self.client.metadata.leader(it.partition));
        let is_processing = self.application.is_busy(now);
        ClientStatus { is_processing, member, ..self.client.status(leader) }
    }

    pub fn new(client: &ClientConfig, config: ConsumerConfig, cx: &mut Cx<'_>) -> Self {
        let metadata = Metadata::new(
            Some(&config.topic),
            client,
            config.retry_backoff,
            config.metadata_age_max,
        );
        let network = NetworkClientConfig {
            client_id: client.id.clone(),
            release: client.release,
            request_timeout: config.request_timeout,
            in_flight_max: IN_FLIGHT_MAX,
        };
        let topic = StrBytes::from_string(config.topic.to_string());
        let group = config.group.as_ref().map(|group| -> Box<dyn GroupMember> {
            let membership = Membership::new(client, &config, group);
            match group.protocol {
                GroupProtocol::Eager | GroupProtocol::Cooperative => {
                    Box::new(ConsumerCoordinator::new(membership))
                }
                GroupProtocol::Consumer { .. } => Box::new(MembershipManager::new(membership, cx)),
            }
        });
        let pipeline = config
            .output
            .as_ref()
            .map(|output| Pipeline::new(client, output, config.processing_time, cx));
        Self {
            topic: m::TopicName(topic),
            pipeline: pipeline.map(Box::new),
            caller: None,
            group,
            application: PollLoop::default(),
            fetches_by_topic_id: client.release.has_api(Api::Fetch, FetchRequest::TOPIC_IDS_SINCE),
            client: NetworkClient::new(network, metadata),
            assigned: SortedMap::new(),
            sessions: SortedMap::new(),
            awaiting_reset: SortedSet::new(),
            awaiting_validation: SortedSet::new(),
            partition_timers: SortedSet::new(),
            config,
        }
    }

    /// Handles an input and returns the consumer's next wake-up time.
    pub fn handle(&mut self, input: &Input, cx: &mut Cx<'_>) -> Instant {
        let events = self.client.handle(input, cx);
        let mut has_changed = !events.is_empty();
        for event in events {
            match event {
                NetworkEvent::ResponseReceived { node, tag, response } => {
                    if let Response::Fetch(fetched) = &*response {
                        self.handle_fetch_response(node, fetched, cx);
                        self.client.spare_response = Some(response);
                    } else {
                        self.handle_response(tag, *response, cx);
                    }
                }
                NetworkEvent::RequestFailed { node, tag, reason } => {
                    self.handle_request_failure(node, tag, reason, cx);
                }
                NetworkEvent::MetadataUpdated => self.metadata_updated(cx),
                NetworkEvent::Ready => {}
            }
        }
        while let Some((at, partition)) = self.partition_timers.first().copied()
            && at <= cx.now()
        {
            self.partition_timers.pop_first();
            self.update_partition(partition, cx);
            has_changed = true;
        }
        let mut next = Instant::NEVER;
        if let Some(pipeline) = &mut self.pipeline {
            next = pipeline.handle(input, cx);
            has_changed = !pipeline.is_blocked(cx.now());
        }
        if self.group.is_some() {
            has_changed |= self.poll_group(cx);
        }
        if let Some(caller) = &self.caller {
            has_changed = caller.awaits_records();
        }
        if self.config.processing_time > Duration::ZERO {
            next = next.min(self.poll_slowly(has_changed, cx));
        } else if has_changed && self.may_consume() {
            self.update_fetch_positions(cx);
            self.send_fetches(cx);
        }
        if let Some(group) = &self.group {
            let poll_deadline =
                self.application.poll_deadline(group.membership().config.poll_interval_max);
            next = next.min(next_after(cx.now(), &[group.wake_at(cx.now()), poll_deadline]));
        }
        self.client.maybe_update_metadata(cx);
        let next_timer = self.partition_timers.first().map_or(Instant::NEVER, |(at, _)| *at);
        next_timer.min(next).min(self.client.wake_at())
    }

    /// Closes the consumer. A group member first commits its positions and leaves the group.
    /// Returns true if closing does not complete immediately.
    pub fn close(&mut self) -> bool {
        self.group.iter_mut().for_each(|group| group.close());
        self.group.is_some() && !self.is_closed()
    }

    pub fn is_closed(&self) -> bool {
        self.group.as_ref().is_some_and(|group| group.has_left())
            && self.pipeline.as_ref().is_none_or(|pipeline| pipeline.is_flushed())
    }

    fn may_consume(&self) -> bool {
        self.group.as_ref().is_none_or(|group| group.may_consume())
    }

    fn is_polling(&self, now: Instant) -> bool {
        !self.application.is_busy(now)
            && self.caller.as_ref().is_none_or(|caller| caller.is_polling)
            && self.pipeline.as_ref().is_none_or(|pipeline| !pipeline.is_blocked(now))
    }

    pub fn view(&self) -> KafkaClientView {
        let positions = self.assigned.iter().filter_map(|(partition, assigned)| {
            let position = assigned.fetch_state.position()?;
            Some((self.partition(*partition).to_string(), position.offset))
        });
        let output = self.pipeline.as_ref().map(|pipeline| pipeline.producer.view());
        KafkaClientView {
            positions: positions.collect(),
            known_brokers: self.client.metadata.brokers().keys().map(|id| id.0).collect(),
            // The producer of a consume-transform-produce client generates no batches itself, so it
            // would always count as finished.
            is_finished: false,
            ..output.unwrap_or_default()
        }
    }

    fn partition(&self, partition: i32) -> TopicPartition {
        TopicPartition { topic: Arc::clone(&self.config.topic), partition }
    }

    /// Handles new partitions and changed leaders or leader epochs. An epoch can decrease if the
    /// topic was recreated (`SubscriptionState.maybeValidatePosition`).
    fn metadata_updated(&mut self, cx: &mut Cx<'_>) {
        let only = self.config.partitions.as_ref();
        let is_assigned = |partition: &i32| match &self.group {
            Some(_) => self.assigned.contains_key(partition),
            None => only.is_none_or(|only| only.contains(partition)),
        };
        let known = self.client.metadata.partitions().iter();
        let known = known.filter(|(partition, _)| is_assigned(partition));
        let known: Vec<_> = known.map(|(partition, known)| (*partition, known.epoch)).collect();
        if self.group.is_none() && known.is_empty() || known.len() < self.assigned.len() {
            // Refresh metadata until the topic exists, like `KafkaConsumer.partitionsFor`. A group
            // member may also be assigned a partition that this broker does not know about yet.
            self.client.metadata.request_update();
        }
        for (partition, epoch) in known {
            let assigned = self.assigned.entry(partition).or_insert(AssignedPartition::NEW);
            if let FetchState::Fetching(position) = &mut assigned.fetch_state
                && position.validated_epoch != epoch
                && epoch != LeaderEpoch::UNKNOWN
            {
                if position.offset_epoch == LeaderEpoch::UNKNOWN {
                    position.validated_epoch = epoch;
                } else {
                    assigned.fetch_state = FetchState::AwaitValidation(*position);
                }
                assigned.read_replica = None;
            }
            self.update_partition(partition, cx);
        }
    }

    /// Adds a partition to the fetch session or to the next request, depending on its fetch state.
    fn update_partition(&mut self, partition: i32, cx: &mut Cx<'_>) {
        let Some(assigned) = self.assigned.get_mut(&partition) else { return };
        let leader = self.client.metadata.leader(partition);
        if leader.is_none() {
            self.client.metadata.request_update();
        }
        let is_backing_off = assigned.backoff_until > cx.now();
        let is_fetching = matches!(assigned.fetch_state, FetchState::Fetching(_));
        let brokers = self.client.metadata.brokers();
        assigned
            .read_replica
            .take_if(|(id, until)| *until <= cx.now() || !brokers.contains_key(id));
        let source = leader.map(|leader| assigned.read_replica.map_or(leader, |(id, _)| id));
        let broker = if is_fetching && !is_backing_off { source } else { None };
        let former = std::mem::replace(&mut assigned.session_broker, broker);
        if former != broker
            && let Some(session) = former.and_then(|former| self.sessions.get_mut(&former))
        {
            session.remove(partition);
        }
        if let Some(broker) = broker {
            self.sessions.entry(broker).or_default().add(partition);
        }
        if is_backing_off {
            self.partition_timers.insert((assigned.backoff_until, partition));
            return;
        }
        match assigned.fetch_state {
            FetchState::AwaitReset { .. } => self.awaiting_reset.insert(partition),
            FetchState::AwaitValidation(_) => self.awaiting_validation.insert(partition),
            FetchState::Fetching(_) => false,
        };
    }

    fn back_off(&mut self, partition: i32, cx: &mut Cx<'_>) {
        let Some(assigned) = self.assigned.get_mut(&partition) else { return };
        assigned.backoff_until = cx.now() + self.config.retry_backoff;
        self.awaiting_reset.remove(&partition);
        self.awaiting_validation.remove(&partition);
        self.update_partition(partition, cx);
    }
}

/// Group membership.
impl Consumer {
    /// Sends any due requests to the group coordinator. Returns whether the assignment changed.
    fn poll_group(&mut self, cx: &mut Cx<'_>) -> bool {
        let now = cx.now();
        let is_polling = self.is_polling(now);
        self.application.set_polling(is_polling, now);
        let Self { group: Some(group), client, assigned, pipeline, caller, .. } = self else {
            return false;
        };
        if let Some(coordinator) = group.membership().coordinator {
            if group.is_coordinator_silent(now) {
                client.disconnect(coordinator, cx);
            }
            if client.is_unavailable(coordinator, now) {
                group.coordinator_failed(now);
            }
        }
        if self.application.poll_deadline(group.membership().config.poll_interval_max) <= now {
            group.poll_timer_expired(cx);
        }
        if let Some(pipeline) = pipeline {
            let member = group.membership_mut();
            if pipeline.take_rejection() && member.config.protocol != GroupProtocol::Eager {
                member.rewind();
            }
            if member.is_reading() {
                pipeline.set_generation(member.generation);
            }
        }
        let positions = || consumed_positions(assigned, caller.as_deref());
        let is_settled =
            is_polling && pipeline.as_ref().is_none_or(|pipeline| pipeline.is_flushed());
        let application = Application { is_polling, is_settled, positions: &positions };
        group.poll(&application, &mut client.metadata, cx);
        let changes = std::mem::take(&mut group.membership_mut().changes);
        if changes.is_empty() {
            send_group_requests(group.as_mut(), &application, client, cx);
            return false;
        }
        changes.into_iter().for_each(|change| self.apply(change, cx));
        self.poll_group(cx);
        true
    }

    fn handle_group_response(
        &mut self,
        request: GroupRequest,
        response: Response,
        cx: &mut Cx<'_>,
    ) {
        let Some(group) = &mut self.group else { return };
        let code = group.membership_mut().response_received(request, &response, cx);
        if let Some(caller) = &mut self.caller
            && embedded::is_fatal(code)
        {
            caller.fatal_error = Some(ErrorCode(code));
            return;
        }
        if let Response::FindCoordinator(body) = &response
            && code == error::NONE
        {
            let connection = coordinator_connection(body.node_id);
            self.client
                .metadata
                .set_coordinator(connection, format!("{}:{}", &*body.host, body.port));
            group.membership_mut().coordinator = Some(connection);
        }
        group.handle_response(request, response, code, &self.client.metadata, cx);
        for change in std::mem::take(&mut group.membership_mut().changes) {
            self.apply(change, cx);
        }
    }

    fn apply(&mut self, change: AssignmentChange, cx: &mut Cx<'_>) {
        let member = self.group.as_ref().expect("only group members have assignments").membership();
        let group = member.config.id.clone();
        match change {
            AssignmentChange::Revoked(revoked) => {
                let partitions = revoked.iter().map(|number| self.partition(*number)).collect();
                cx.emit(KafkaClientEvent::PartitionsRevoked { group, partitions });
                self.stop_reading(|partition| revoked.contains(&partition));
            }
            AssignmentChange::Assigned { kept, added } => {
                let generation = member.generation;
                if let Some(pipeline) = &mut self.pipeline {
                    pipeline.set_group_metadata(member.group_metadata());
                }
                for (partition, committed) in &added {
                    cx.emit(KafkaClientEvent::OffsetFetched {
                        group: group.clone(),
                        partition: self.partition(*partition),
                        offset: committed.map_or(Offset::UNKNOWN, |(offset, _)| offset),
                    });
                }
                let all: SortedSet<_> = kept.iter().chain(added.keys()).collect();
                let partitions = all.into_iter().map(|number| self.partition(*number)).collect();
                cx.emit(KafkaClientEvent::PartitionsAssigned { group, generation, partitions });
                let previous = self.stop_reading(|partition| !kept.contains(&partition));
                for (partition, committed) in added {
                    // Keep the failure flag, so that the next successful fetch reports recovery
                    // even if it returns no records.
                    let has_failed =
                        previous.get(&partition).is_some_and(|assigned| assigned.has_failed);
                    self.assigned.insert(
                        partition,
                        AssignedPartition { has_failed, ..AssignedPartition::NEW },
                    );
                    self.start_reading(partition, committed, cx);
                }
            }
        }
    }

    /// Starts consuming a partition. If it has no committed offset, its position is reset
    /// (`auto.offset.reset`).
    fn start_reading(
        &mut self,
        partition: i32,
        committed: Option<CommittedOffset>,
        cx: &mut Cx<'_>,
    ) {
        match committed {
            Some((offset, epoch)) => self.set_position(partition, offset, epoch, Some(false), cx),
            None => self.update_partition(partition, cx),
        }
    }

    /// Stops consuming the partitions that match `is_gone`, and returns them.
    fn stop_reading(&mut self, is_gone: impl Fn(i32) -> bool) -> SortedMap<i32, AssignedPartition> {
        let gone: SortedMap<_, _> =
            self.assigned.extract_if(|partition, _| is_gone(*partition)).collect();
        for (&partition, assigned) in &gone {
            let broker = assigned.session_broker;
            if let Some(session) = broker.and_then(|broker| self.sessions.get_mut(&broker)) {
                session.remove(partition);
            }
        }
        self.awaiting_reset.retain(|partition| !is_gone(*partition));
        self.awaiting_validation.retain(|partition| !is_gone(*partition));
        self.partition_timers.retain(|(_, partition)| !is_gone(*partition));
        self.application.buffer.retain(|fetch| !is_gone(fetch.partition));
        if let Some(caller) = &mut self.caller {
            caller.discard(|record| is_gone(record.partition));
        }
        gone
    }
}

/// The offsets that follow the records that the application has received.
fn consumed_positions(
    assigned: &SortedMap<i32, AssignedPartition>,
    caller: Option<&Caller>,
) -> Positions {
    let positions = assigned.iter().filter_map(|(partition, assigned)| {
        let position = assigned.fetch_state.position()?;
        let unread = caller.and_then(|caller| caller.first_unread(*partition));
        Some((*partition, unread.unwrap_or((position.offset, position.offset_epoch))))
    });
    positions.collect()
}

fn send_group_requests(
    group: &mut dyn GroupMember,
    application: &Application<'_>,
    client: &mut NetworkClient<ConsumerRequest>,
    cx: &mut Cx<'_>,
) {
    let member = group.membership();
    if cx.now() < member.retry_at {
        return;
    }
    let Some(node) = member.coordinator else {
        let request = GroupRequest::FindCoordinator;
        if !member.is_in_flight(request)
            && let Some(node) = client.least_loaded_node(cx)
            && client.is_ready(node, cx)
        {
            let body = m::FindCoordinatorRequest::default().with_key(member.group_id().0);
            client.send(node, &body.into(), Some(ConsumerRequest::Group(request)), cx);
            group.membership_mut().in_flight.push(request);
        }
        return;
    };
    while let Some(request) = group.next_request(application, cx.now()) {
        let joins = request == GroupRequest::JoinGroup;
        if joins && client.metadata.partitions().is_empty() || !client.is_ready(node, cx) {
            return;
        }
        let body = group.build(request, application, cx);
        group.membership_mut().in_flight.push(request);
        if joins {
            cx.emit(KafkaClientEvent::JoinGroupSent { to: coordinator_connection(node) });
        } else if request == GroupRequest::LeaveGroup {
            cx.emit(KafkaClientEvent::LeaveGroupSent);
        }
        let tag = Some(ConsumerRequest::Group(request));
        match &body {
            Request::OffsetFetch(fetch) if !fetch.groups.is_empty() => {
                client.send_up_to(OFFSET_FETCH_OF_MEMBER, node, &body, tag, cx)
            }
            _ => client.send(node, &body, tag, cx),
        };
    }
}

/// Simulation of an application that takes time to process records.
impl Consumer {
    /// Calls `poll` if the application is idle. Returns the next wake-up time.
    #[inline(never)]
    fn poll_slowly(&mut self, has_changed: bool, cx: &mut Cx<'_>) -> Instant {
        let now = cx.now();
        let polls = self.is_polling(now) && self.may_consume();
        let mut next = Instant::NEVER;
        if polls {
            let count = self.drain_buffer(cx);
            self.application.busy_until =
                now + self.config.processing_time.saturating_mul(count.into());
            self.application.set_polling(count == 0, now);
            self.update_fetch_positions(cx);
            if self.application.buffer.is_empty() {
                self.send_fetches(cx);
            }
            next = self.pipeline.as_ref().map_or(next, |pipeline| pipeline.next_input_at(now));
        }
        if self.application.is_busy(now) {
            if polls || has_changed {
                self.report_deferred_fetches(cx);
            }
            next = next.min(self.application.busy_until);
        }
        next
    }

    /// Delivers up to `max.poll.records` records to the application, and returns the count.
    fn drain_buffer(&mut self, cx: &mut Cx<'_>) -> u32 {
        let limit = self.config.poll_records_max;
        let mut count = 0;
        while count < limit
            && let Some(mut fetch) = self.application.buffer.pop_front()
        {
            count += self.consume(&mut fetch, limit - count, cx);
            if !fetch.records.is_empty() {
                self.application.buffer.push_front(fetch);
            }
        }
        count
    }

    fn report_deferred_fetches(&self, cx: &mut Cx<'_>) {
        let is_idle = |node| self.sessions.get(&node).is_some_and(FetchSessionHandler::is_idle);
        let deferred = self.assigned.iter().filter(|(_, assigned)| {
            !assigned.has_failed && assigned.session_broker.is_some_and(is_idle)
        });
        cx.emit(KafkaClientEvent::FetchesDeferred {
            partitions: deferred.map(|(partition, _)| self.partition(*partition)).collect(),
            busy_for: self.application.busy_until.duration_since(cx.now()),
        });
    }
}

/// Requests.
impl Consumer {
    #[inline]
    fn update_fetch_positions(&mut self, cx: &mut Cx<'_>) {
        if !self.awaiting_reset.is_empty() || !self.awaiting_validation.is_empty() {
            self.request_positions(cx);
        }
    }

    fn request_positions(&mut self, cx: &mut Cx<'_>) {
        for (leader, partitions) in self.group_by_ready_leader(&self.awaiting_reset.clone(), cx) {
            self.awaiting_reset.retain(|partition| !partitions.contains(partition));
            let request = self.list_offsets(&partitions);
            let tag = ConsumerRequest::ListOffsets(partitions);
            self.client.send(leader, &request, Some(tag), cx);
        }
        let awaiting_validation = self.awaiting_validation.clone();
        for (leader, partitions) in self.group_by_ready_leader(&awaiting_validation, cx) {
            self.awaiting_validation.retain(|partition| !partitions.contains(partition));
            let with_position = |partition| {
                Some((partition, *self.assigned.get(&partition)?.fetch_state.position()?))
            };
            let positions: Vec<_> = partitions.into_iter().filter_map(with_position).collect();
            let request = self.offset_for_leader_epoch(&positions);
            let tag = ConsumerRequest::OffsetForLeaderEpoch(positions);
            self.client.send(leader, &request, Some(tag), cx);
        }
    }

    fn send_fetches(&mut self, cx: &mut Cx<'_>) {
        let Self { sessions, client, assigned, .. } = self;
        let topic_id =
            if self.fetches_by_topic_id { client.metadata.topic_id() } else { Uuid::ZERO };
        let version_max =
            if topic_id.is_nil() { FetchRequest::TOPIC_IDS_SINCE - 1 } else { i16::MAX };
        for (node, session) in sessions {
            if session.is_idle() && client.is_ready(*node, cx) {
                let position = |partition: i32| {
                    let position = assigned.get(&partition)?.fetch_state.position()?;
                    Some((position.offset, position.validated_epoch))
                };
                let request = session.build_request(&self.topic, topic_id, &self.config, position);
                client.send_up_to(
                    version_max,
                    *node,
                    &request.into(),
                    Some(ConsumerRequest::Fetch),
                    cx,
                );
            }
        }
    }

    /// Groups partitions by leader, skipping leaders whose connection is not ready.
    fn group_by_ready_leader(
        &mut self,
        partitions: &SortedSet<i32>,
        cx: &mut Cx<'_>,
    ) -> SortedMap<BrokerId, Vec<i32>> {
        let mut leaders: SortedMap<BrokerId, Vec<i32>> = SortedMap::new();
        for partition in partitions {
            match self.client.metadata.leader(*partition) {
                Some(leader) => leaders.entry(leader).or_default().push(*partition),
                None => self.client.metadata.request_update(),
            }
        }
        leaders.retain(|leader, _| self.client.is_ready(*leader, cx));
        leaders
    }

    fn list_offsets(&self, partitions: &[i32]) -> Request {
        let timestamp = if self.config.from_beginning { -2 } else { -1 };
        let partitions = partitions.iter().map(|partition| {
            ListOffsetsPartition::default()
                .with_partition_index(*partition)
                .with_current_leader_epoch(self.client.metadata.leader_epoch(*partition).0)
                .with_timestamp(timestamp)
        });
        let topic = ListOffsetsTopic::default()
            .with_name(self.topic.clone())
            .with_partitions(partitions.collect());
        let request = m::ListOffsetsRequest::default()
            .with_isolation_level(self.config.read_committed.into())
            .with_replica_id(BrokerId::NONE);
        request.with_topics(vec![topic]).into()
    }

    fn offset_for_leader_epoch(&self, positions: &[(i32, FetchPosition)]) -> Request {
        let partitions = positions.iter().map(|(partition, position)| {
            let current = self.client.metadata.leader_epoch(*partition);
            let partition = OffsetForLeaderPartition::default().with_partition(*partition);
            let partition = partition.with_current_leader_epoch(current.0);
            partition.with_leader_epoch(position.offset_epoch.0)
        });
        let topic = OffsetForLeaderTopic::default()
            .with_topic(self.topic.clone())
            .with_partitions(partitions.collect());
        let request = m::OffsetForLeaderEpochRequest::default().with_replica_id(BrokerId::NONE);
        request.with_topics(vec![topic]).into()
    }
}

/// Responses.
impl Consumer {
    fn handle_response(&mut self, request: ConsumerRequest, response: Response, cx: &mut Cx<'_>) {
        match (request, response) {
            (ConsumerRequest::Group(request), response) => {
                self.handle_group_response(request, response, cx);
            }
            (ConsumerRequest::ManualCommit, response) => {
                self.manual_commit_ended(group_error_of(&response), cx);
            }
            (ConsumerRequest::ListOffsets(mut partitions), Response::ListOffsets(response)) => {
                for partition_response in response.topics.iter().flat_map(|topic| &topic.partitions)
                {
                    let partition = partition_response.partition_index;
                    if let Some(at) = partitions.iter().position(|asked| *asked == partition) {
                        partitions.swap_remove(at);
                        let epoch = partition_response.leader_epoch;
                        self.handle_offset(
                            partition,
                            partition_response.error_code,
                            epoch,
                            partition_response.offset,
                            cx,
                        );
                    }
                }
                self.back_off_all(partitions, cx);
            }
            (
                ConsumerRequest::OffsetForLeaderEpoch(mut positions),
                Response::OffsetForLeaderEpoch(response),
            ) => {
                for partition_response in response.topics.iter().flat_map(|topic| &topic.partitions)
                {
                    let partition = partition_response.partition;
                    if let Some(at) = positions.iter().position(|(asked, _)| *asked == partition) {
                        let (_, requested) = positions.swap_remove(at);
                        self.handle_epoch_end(partition_response, requested, cx);
                    }
                }
                positions.into_iter().for_each(|(partition, _)| self.back_off(partition, cx));
            }
            _ => {}
        }
    }

    fn back_off_all(&mut self, partitions: Vec<i32>, cx: &mut Cx<'_>) {
        partitions.into_iter().for_each(|partition| self.back_off(partition, cx));
    }

    fn handle_request_failure(
        &mut self,
        node: BrokerId,
        request: ConsumerRequest,
        reason: RequestFailure,
        cx: &mut Cx<'_>,
    ) {
        match request {
            ConsumerRequest::Group(request) => {
                let Some(group) = &mut self.group else { return };
                group.membership_mut().request_ended(request, cx);
                group.coordinator_failed(cx.now());
            }
            ConsumerRequest::ManualCommit => {
                self.manual_commit_ended(error::COORDINATOR_NOT_AVAILABLE, cx);
            }
            ConsumerRequest::Fetch => {
                self.fetch_failed(node, reason, cx);
                if let Some(session) = self.sessions.get_mut(&node) {
                    session.handle_error();
                }
            }
            ConsumerRequest::ListOffsets(partitions) => self.fail_all(partitions, reason, cx),
            ConsumerRequest::OffsetForLeaderEpoch(positions) => {
                let partitions = positions.into_iter().map(|(partition, _)| partition);
                self.fail_all(partitions.collect(), reason, cx);
            }
        }
    }

    fn fail_all(&mut self, partitions: Vec<i32>, reason: RequestFailure, cx: &mut Cx<'_>) {
        for partition in &partitions {
            self.partition_failed(*partition, reason, cx);
        }
        self.back_off_all(partitions, cx);
    }

    /// Handles a failed fetch request to this broker, which fails every partition in the fetch
    /// session.
    fn fetch_failed(&mut self, node: BrokerId, reason: RequestFailure, cx: &mut Cx<'_>) {
        let of_broker =
            self.assigned.iter().filter(|(_, assigned)| assigned.session_broker == Some(node));
        for partition in of_broker.map(|(partition, _)| *partition).collect::<Vec<_>>() {
            self.partition_failed(partition, reason, cx);
            if self.clear_read_replica(partition) {
                self.update_partition(partition, cx);
            }
        }
    }

    /// Clears the preferred read replica. Returns whether the partition was being fetched from a
    /// follower.
    fn clear_read_replica(&mut self, partition: i32) -> bool {
        self.assigned
            .get_mut(&partition)
            .is_some_and(|assigned| assigned.read_replica.take().is_some())
    }

    fn set_read_replica(&mut self, partition: i32, replica: BrokerId, cx: &mut Cx<'_>) {
        let assigned = self.assigned.get_mut(&partition).expect("a fetched partition is assigned");
        let expires_at = cx.now() + self.config.metadata_age_max;
        assigned.read_replica = Some((replica, expires_at));
        self.partition_timers.insert((expires_at, partition));
        cx.emit(KafkaClientEvent::ReadReplicaChosen {
            partition: self.partition(partition),
            replica,
        });
        if self.client.metadata.brokers().contains_key(&replica) {
            self.update_partition(partition, cx);
        } else {
            self.client.metadata.request_update();
            self.back_off(partition, cx);
        }
    }

    fn partition_failed(&mut self, partition: i32, reason: RequestFailure, cx: &mut Cx<'_>) {
        // A rebalance may have revoked the partition while the request was in flight.
        let Some(assigned) = self.assigned.get_mut(&partition) else { return };
        assigned.has_failed = true;
        cx.emit(KafkaClientEvent::FetchFailed { partition: self.partition(partition), reason });
    }

    /// Reports the partitions for which a successful fetch returned no records.
    fn fetch_succeeded(&mut self, node: BrokerId, cx: &mut Cx<'_>) {
        let topic = &self.config.topic;
        let session = self.sessions.get(&node);
        for (partition, assigned) in &mut self.assigned {
            let now = cx.now();
            let is_due = assigned.has_failed || assigned.fetched_at + EMPTY_FETCH_INTERVAL <= now;
            if is_due
                && assigned.session_broker == Some(node)
                && session.is_some_and(|session| session.fetch_offset(*partition).is_some())
            {
                assigned.has_failed = false;
                if std::mem::replace(&mut assigned.fetched_at, now) < now {
                    let partition = TopicPartition { topic: topic.clone(), partition: *partition };
                    cx.emit(KafkaClientEvent::FetchedNothing { partition, from: Some(node) });
                }
            }
        }
    }

    fn handle_fetch_response(&mut self, node: BrokerId, response: &FetchResponse, cx: &mut Cx<'_>) {
        let Some(session) = self.sessions.get_mut(&node) else { return };
        session.handle_response(response.error_code, response.session_id);
        if response.error_code != error::NONE {
            return self.fetch_failed(
                node,
                RequestFailure::Error(ErrorCode(response.error_code)),
                cx,
            );
        }
        // `poll` returns nothing during a rebalance, because the final commit would not include
        // these records.
        if !self.may_consume() {
            return;
        }
        for data in &response.partitions {
            let partition = data.partition;
            let session = self.sessions.get(&node);
            let requested = session.and_then(|session| session.fetch_offset(partition));
            // The position may have changed since the request.
            if let Some(AssignedPartition { fetch_state: FetchState::Fetching(position), .. }) =
                self.assigned.get(&partition)
                && requested == Some(position.offset)
            {
                match (data.error_code, data.preferred_read_replica) {
                    (error::NONE, None) => self.handle_records(position.offset, data, cx),
                    (error::NONE, Some(replica)) => self.set_read_replica(partition, replica, cx),
                    _ => self.handle_fetch_error(data, response, cx),
                }
            }
        }
        self.fetch_succeeded(node, cx);
    }

    /// Handles a partition-level fetch error. If the response identifies the new leader, the
    /// consumer switches to it immediately (KIP-951).
    #[cold]
    fn handle_fetch_error(
        &mut self,
        data: &PartitionData,
        response: &FetchResponse,
        cx: &mut Cx<'_>,
    ) {
        let partition = data.partition;
        if let Some(leader) = data.current_leader
            && self.client.metadata.follow_hint(partition, leader, &response.node_endpoints, cx)
        {
            self.partition_failed(partition, RequestFailure::Error(ErrorCode(data.error_code)), cx);
            self.client.metadata.request_update();
            self.metadata_updated(cx);
        } else {
            self.handle_partition_error(partition, data.error_code, cx);
        }
    }

    fn handle_records(&mut self, offset: Offset, data: &PartitionData, cx: &mut Cx<'_>) {
        if data.records.is_empty() {
            return;
        }
        let mut fetch = CompletedFetch::new(offset, data);
        if self.config.processing_time == Duration::ZERO {
            self.consume(&mut fetch, u32::MAX, cx);
        } else {
            self.assigned
                .get_mut(&data.partition)
                .expect("a fetched partition is assigned")
                .fetched_at = cx.now();
            self.application.buffer.push_back(fetch);
        }
    }

    /// Delivers up to `limit` records from one partition to the application, and returns the count.
    /// The rest stay in `fetch` for the next `poll`.
    ///
    /// Stops at a corrupt batch, and skips batches below the position. A batch that occurs twice in
    /// one response is consumed twice. The Java client would hide the duplicate, but no broker may
    /// send one, and the `consumer-order` invariant must detect it.
    fn consume(&mut self, fetch: &mut CompletedFetch, limit: u32, cx: &mut Cx<'_>) -> u32 {
        let partition = fetch.partition;
        let before = fetch.offset;
        let mut all = std::mem::take(&mut fetch.records);
        let mut position = match self.assigned.get(&partition).map(|assigned| assigned.fetch_state)
        {
            Some(FetchState::Fetching(position)) if position.offset == before => position,
            _ => return 0,
        };
        let mut rest = &all[..];
        let mut count = 0;
        let mut corrupt = None;
        while rest.len() >= record_batch::RECORD_BATCH_OVERHEAD {
            let Ok(header) = record_batch::RecordBatchHeader::read(rest) else {
                corrupt = Some(position.offset);
                break;
            };
            // The last batch of a response may be incomplete.
            let Some(bytes) = rest.split_off(..header.size) else { break };
            let base = header.base_offset;
            let last = header.last_offset();
            if last < before {
                continue;
            }
            if !header.is_valid_with(bytes, |bytes| cx.crc32c(bytes)) || last < base {
                corrupt = Some(base);
                break;
            }
            let is_hidden = fetch.aborted.hides(&header, bytes);
            defect!(cx, ConsumerDropsBatchAfterError if position.offset == before => {
                if self.assigned[&partition].has_failed {
                    position.offset = header.next_offset();
                    continue;
                }
            });
            if let Some(caller) = &mut self.caller
                && !is_hidden
            {
                let Ok(records) = record_batch::decompress_records(&all.slice_ref(bytes)) else {
                    corrupt = Some(base);
                    break;
                };
                caller.add_unread(
                    partition,
                    position.offset,
                    header.partition_leader_epoch,
                    records,
                );
            }
            let partition = self.partition(partition);
            let mut records = if is_hidden { 0 } else { header.record_count.unsigned_abs() };
            let mut next = header.next_offset();
            if records > 0 && (base < before || records > limit - count || self.pipeline.is_some())
            {
                let read = record_batch::read_records(&all.slice_ref(bytes)).unwrap_or_default();
                let mut offsets: Vec<_> = read
                    .iter()
                    .map(|(offset, _)| *offset)
                    .filter(|offset| *offset >= before)
                    .collect();
                if let Some(first_left) = offsets.get((limit - count) as usize) {
                    next = *first_left;
                    offsets.truncate((limit - count) as usize);
                }
                records = offsets.len() as u32;
                if let Some(pipeline) = &mut self.pipeline {
                    pipeline.consumed(&partition, &offsets, cx.now());
                }
            }
            cx.emit(KafkaClientEvent::Consumed {
                partition,
                base,
                last,
                crc: header.crc,
                records,
                next,
            });
            position.offset = position.offset.max(next);
            position.offset_epoch = header.partition_leader_epoch;
            count += records;
            if count == limit {
                let left = rest.len() + if next <= last { header.size } else { 0 };
                all.advance(all.len() - left);
                fetch.records = all;
                fetch.offset = position.offset;
                break;
            }
        }
        if position.offset != before {
            let assigned =
                self.assigned.get_mut(&partition).expect("a fetched partition is assigned");
            assigned.fetch_state = FetchState::Fetching(position);
            assigned.fetched_at = cx.now();
            if let Some(session) =
                assigned.session_broker.and_then(|broker| self.sessions.get_mut(&broker))
            {
                session.add(partition);
            }
        }
        if let Some(base) = corrupt {
            cx.emit(KafkaClientEvent::CorruptBatch { partition: self.partition(partition), base });
        }
        // If a broker sent only old records, wait before fetching again.
        if corrupt.is_some() || position.offset == before {
            self.back_off(partition, cx);
        }
        count
    }

    fn handle_partition_error(&mut self, partition: i32, code: i16, cx: &mut Cx<'_>) {
        self.partition_failed(partition, RequestFailure::Error(ErrorCode(code)), cx);
        // Only the leader can determine whether the position is out of range.
        let was_follower = self.clear_read_replica(partition);
        if code == error::OFFSET_OUT_OF_RANGE && !was_follower {
            return self.reset_position(partition, cx);
        }
        let is_outdated =
            [error::OFFSET_NOT_AVAILABLE, error::UNKNOWN_LEADER_EPOCH].contains(&code);
        if is_outdated || errors::is_invalid_metadata(code) {
            self.client.metadata.request_update();
        }
        self.back_off(partition, cx);
    }

    /// Handles an out-of-range position by looking up the starting offset again.
    fn reset_position(&mut self, partition: i32, cx: &mut Cx<'_>) {
        let Some(assigned) = self.assigned.get_mut(&partition) else { return };
        assigned.fetch_state = FetchState::AwaitReset { reset: true };
        self.update_partition(partition, cx);
    }

    /// Handles the starting offset and leader epoch from a ListOffsets response.
    fn handle_offset(
        &mut self,
        partition: i32,
        code: i16,
        epoch: i32,
        offset: i64,
        cx: &mut Cx<'_>,
    ) {
        if code != error::NONE || offset < 0 {
            return self.handle_partition_error(partition, code, cx);
        }
        if let Some(AssignedPartition { fetch_state: FetchState::AwaitReset { reset }, .. }) =
            self.assigned.get(&partition)
        {
            self.set_position(partition, Offset(offset), LeaderEpoch(epoch), Some(*reset), cx);
        }
    }

    /// Handles the end offset of the position's epoch. If it is before the position, the log was
    /// truncated, and the consumer continues at the first offset that may differ from what it has
    /// read. If the epoch is unknown, the position is reset. The response is ignored if the
    /// position has changed since the request (`SubscriptionState.maybeCompleteValidation`).
    fn handle_epoch_end(
        &mut self,
        response: &m::offset_for_leader_epoch_response::EpochEndOffset,
        requested: FetchPosition,
        cx: &mut Cx<'_>,
    ) {
        let (partition, epoch, end) =
            (response.partition, response.leader_epoch, response.end_offset);
        if response.error_code != error::NONE {
            return self.handle_partition_error(partition, response.error_code, cx);
        }
        let Some(assigned) = self.assigned.get(&partition) else { return };
        let FetchState::AwaitValidation(position) = assigned.fetch_state else { return };
        if position != requested {
            self.update_partition(partition, cx);
        } else if end < 0 || epoch < 0 {
            self.reset_position(partition, cx);
        } else if end < position.offset.0 {
            self.set_position(partition, Offset(end), LeaderEpoch(epoch), Some(true), cx);
        } else {
            self.set_position(partition, position.offset, position.offset_epoch, None, cx);
        }
    }

    /// Sets the position to fetch from. `reset` is `None` if the position is unchanged.
    fn set_position(
        &mut self,
        partition: i32,
        offset: Offset,
        offset_epoch: LeaderEpoch,
        reset: Option<bool>,
        cx: &mut Cx<'_>,
    ) {
        let validated_epoch = self.client.metadata.leader_epoch(partition);
        let position = FetchPosition { offset, offset_epoch, validated_epoch };
        let assigned = self
            .assigned
            .get_mut(&partition)
            .expect("the caller checked that the partition is assigned");
        assigned.fetch_state = FetchState::Fetching(position);
        if let Some(caller) = &mut self.caller {
            caller.discard(|record| record.partition == partition && record.offset >= offset.0);
        }
        if let Some(reset) = reset {
            let partition = self.partition(partition);
            cx.emit(KafkaClientEvent::PositionSet { partition, offset, reset });
        }
        self.update_partition(partition, cx);
    }
}
