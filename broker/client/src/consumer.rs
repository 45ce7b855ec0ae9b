//! A consumer of one topic, alone or as a member of a group. It looks up the starting offsets,
//! fetches from the leaders in incremental sessions (KIP-227), verifies every batch, and validates
//! its position after a leader change (KIP-320).
//!
//! After an error a partition waits for `retry.backoff.ms` (the Java client fetches again at once).

mod aborted_transactions;
mod consumer_coordinator;
mod fetch_session;
use std::sync::Arc;

use kafka_wire::Api;
use kafka_wire::error::ErrorCode;
use kafka_wire::fetch::{FetchResponse, PartitionData};
use kafka_wire::id::{BrokerId, LeaderEpoch, Offset, TopicPartition};
use kafka_wire::messages as m;
use kafka_wire::messages::StrBytes;
use kafka_wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_wire::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use kafka_wire::{Request, Response, error, record_batch};
use machine::{Duration, Input, Instant, SortedMap, SortedSet, defect};

use crate::event::{KafkaClientEvent, OffsetCommit, RequestFailure};
use crate::metadata::Metadata;
use crate::network_client::{NetworkClient, NetworkClientConfig, NetworkEvent};
use crate::pipeline::Pipeline;
use crate::{ClientConfig, ConsumerConfig, Cx, KafkaClientView, errors};
pub use aborted_transactions::AbortedTransactions;
use consumer_coordinator::{
    CommittedOffset, ConsumerCoordinator, GroupRequest, coordinator_connection,
};
use fetch_session::FetchSessionHandler;

/// `max.in.flight.requests.per.connection`
const IN_FLIGHT_MAX: usize = 100;

/// How often [`KafkaClientEvent::FetchedNothing`] is emitted for a partition, at most.
const EMPTY_FETCH_INTERVAL: Duration = Duration::from_millis(100);

/// A request, with the partitions that wait for the response.
#[derive(Debug)]
enum ConsumerRequest {
    Fetch,
    ListOffsets(Vec<i32>),
    OffsetForLeaderEpoch(Vec<i32>),
    Group(GroupRequest),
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
    /// The starting offset is to be requested; `reset` if the partition had a position before.
    AwaitReset { reset: bool },
    /// The leader has changed: the position is to be validated.
    AwaitValidation(FetchPosition),
    /// Has a valid position.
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
    backoff_until: Instant,
    /// Whether the last request for it has failed.
    has_failed: bool,
    /// When an event last told that a fetch of it has succeeded.
    fetched_at: Instant,
}

impl AssignedPartition {
    const NEW: Self = Self {
        fetch_state: FetchState::AwaitReset { reset: false },
        session_broker: None,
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
    /// Partitions that are backing off after an error, by the end of their back-off.
    backing_off: SortedSet<(Instant, i32)>,
    group: Option<ConsumerCoordinator>,
    pipeline: Option<Box<Pipeline>>,
}

impl Consumer {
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
        let group = config.group.clone().map(|group| {
            ConsumerCoordinator::new(group, topic.clone(), client, config.retry_backoff)
        });
        Self {
            topic: m::TopicName(topic),
            pipeline: config.output.as_ref().map(|it| Box::new(Pipeline::new(client, it, cx))),
            group,
            client: NetworkClient::new(network, metadata),
            assigned: SortedMap::new(),
            sessions: SortedMap::new(),
            awaiting_reset: SortedSet::new(),
            awaiting_validation: SortedSet::new(),
            backing_off: SortedSet::new(),
            config,
        }
    }

    /// Returns when the consumer needs the next input.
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
        while let Some((at, partition)) = self.backing_off.first().copied()
            && at <= cx.now()
        {
            self.backing_off.pop_first();
            self.update_partition(partition, cx);
            has_changed = true;
        }
        let mut pipeline_at = Instant::NEVER;
        if let Some(pipeline) = &mut self.pipeline {
            pipeline_at = pipeline.handle(input, cx);
            has_changed = !pipeline.is_blocked(cx.now());
        }
        self.poll_group(cx);
        if has_changed && self.group.as_ref().is_none_or(ConsumerCoordinator::may_consume) {
            self.send_requests(cx);
        }
        self.client.maybe_update_metadata(cx);
        let backoff_ends = self.backing_off.first().map_or(Instant::NEVER, |(at, _)| *at);
        let group = self.group.as_ref().map_or(Instant::NEVER, |group| group.wake_at(cx.now()));
        backoff_ends.min(group).min(pipeline_at).min(self.client.wake_at())
    }

    /// Ends the consumer. A member of a group first commits its positions and leaves. Returns
    /// whether that takes time.
    pub fn close(&mut self) -> bool {
        self.group.iter_mut().for_each(ConsumerCoordinator::close);
        self.group.is_some() && !self.is_closed()
    }

    pub fn is_closed(&self) -> bool {
        self.group.as_ref().is_some_and(ConsumerCoordinator::has_left)
            && self.pipeline.as_ref().is_none_or(|it| it.is_flushed())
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
            ..output.unwrap_or_default()
        }
    }

    fn partition(&self, partition: i32) -> TopicPartition {
        TopicPartition { topic: Arc::clone(&self.config.topic), partition }
    }

    /// Handles new partitions, new leaders and later epochs.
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
            // `KafkaConsumer.partitionsFor` until the topic exists. A member may also have got a
            // partition of which this broker has not heard yet.
            self.client.metadata.request_update();
        }
        for (partition, epoch) in known {
            let assigned = self.assigned.entry(partition).or_insert(AssignedPartition::NEW);
            if let FetchState::Fetching(position) = &mut assigned.fetch_state
                && position.validated_epoch < epoch
            {
                if position.offset_epoch == LeaderEpoch::UNKNOWN {
                    position.validated_epoch = epoch;
                } else {
                    assigned.fetch_state = FetchState::AwaitValidation(*position);
                }
            }
            self.update_partition(partition, cx);
        }
    }

    /// Adds a partition to the session or the request that its state requires.
    fn update_partition(&mut self, partition: i32, cx: &mut Cx<'_>) {
        let Some(assigned) = self.assigned.get_mut(&partition) else { return };
        let leader = self.client.metadata.leader(partition);
        if leader.is_none() {
            self.client.metadata.request_update();
        }
        let is_backing_off = assigned.backoff_until > cx.now();
        let is_fetching = matches!(assigned.fetch_state, FetchState::Fetching(_));
        let broker = if is_fetching && !is_backing_off { leader } else { None };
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
            self.backing_off.insert((assigned.backoff_until, partition));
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

/// The membership in a group.
impl Consumer {
    /// Sends the requests to the coordinator that are due.
    fn poll_group(&mut self, cx: &mut Cx<'_>) {
        let Some(group) = &mut self.group else { return };
        group.rejoin_for_new_partitions(self.client.metadata.partitions().len());
        if let Some(coordinator) = group.coordinator() {
            if group.is_silent(cx.now()) {
                self.client.disconnect(coordinator, cx);
            }
            if self.client.is_unavailable(coordinator, cx.now()) {
                group.coordinator_failed(cx.now());
            }
        }
        let is_processing =
            self.pipeline.as_ref().is_some_and(|it| !it.is_flushed() || it.is_blocked(cx.now()));
        while let Some(request) = group.next_request(cx.now()) {
            let node = match request {
                GroupRequest::FindCoordinator => self.client.least_loaded_node(cx),
                // The leader of the group has to know the partitions.
                GroupRequest::JoinGroup if self.client.metadata.partitions().is_empty() => {
                    self.client.metadata.request_update();
                    None
                }
                GroupRequest::JoinGroup | GroupRequest::OffsetCommit | GroupRequest::LeaveGroup
                    if is_processing =>
                {
                    None
                }
                _ => group.coordinator(),
            };
            let Some(node) = node.filter(|node| self.client.is_ready(*node, cx)) else { return };
            let positions = self.assigned.iter().filter_map(|(partition, assigned)| {
                let position = assigned.fetch_state.position()?;
                Some((*partition, (position.offset, position.offset_epoch)))
            });
            let positions: Vec<_> = positions.collect();
            let mut body = group.build(request, &positions, cx.now());
            if let Request::OffsetCommit(commit) = &body {
                let name = |number| TopicPartition::new(self.config.topic.clone(), number);
                let offsets =
                    positions.iter().map(|(number, (offset, _))| (name(*number), *offset));
                cx.emit(KafkaClientEvent::CommitSent(Box::new(OffsetCommit {
                    group: commit.group_id.as_str().into(),
                    generation: commit.generation_id_or_member_epoch,
                    is_transactional: false,
                    offsets: offsets.collect(),
                })));
            }
            if let Request::OffsetFetch(fetch) = &mut body {
                // The previous owner may still have offsets in a transaction (KIP-447).
                fetch.require_stable =
                    self.pipeline.is_some() && group.release.has_api(Api::OffsetFetch, 7);
            }
            if request == GroupRequest::JoinGroup {
                cx.emit(KafkaClientEvent::JoinGroupSent { to: coordinator_connection(node) });
            }
            self.client.send(node, &body, Some(ConsumerRequest::Group(request)), cx);
        }
    }

    fn handle_group_response(
        &mut self,
        request: GroupRequest,
        response: Response,
        cx: &mut Cx<'_>,
    ) {
        let Some(group) = &mut self.group else { return };
        if let Response::FindCoordinator(body) = &response
            && body.error_code == error::NONE
        {
            let node = body.node_id;
            let address = format!("{}:{}", &*body.host, body.port);
            self.client.metadata.set_coordinator(coordinator_connection(node), address);
        }
        let partitions = self.client.metadata.partitions().len();
        if let Some(assignment) = group.handle_response(request, response, partitions, cx) {
            let generation = group.generation;
            if let Some(pipeline) = &mut self.pipeline {
                pipeline.membership = Some(group.membership());
            }
            self.replace_assignment(generation, assignment, cx);
        }
    }

    /// Continues with these partitions at their committed offsets. Without one, the position is
    /// reset (`auto.offset.reset`).
    fn replace_assignment(
        &mut self,
        generation: i32,
        assignment: Vec<(i32, Option<CommittedOffset>)>,
        cx: &mut Cx<'_>,
    ) {
        let previous = std::mem::take(&mut self.assigned);
        for (&partition, assigned) in &previous {
            let broker = assigned.session_broker;
            if let Some(session) = broker.and_then(|broker| self.sessions.get_mut(&broker)) {
                session.remove(partition);
            }
        }
        self.awaiting_reset.clear();
        self.awaiting_validation.clear();
        self.backing_off.clear();
        if let Some(group) = &self.config.group {
            for (partition, committed) in &assignment {
                cx.emit(KafkaClientEvent::OffsetFetched {
                    group: group.id.clone(),
                    partition: self.partition(*partition),
                    offset: committed.map_or(Offset::UNKNOWN, |(offset, _)| offset),
                });
            }
            let partitions = assignment.iter().map(|(partition, _)| self.partition(*partition));
            let group = group.id.clone();
            let partitions = partitions.collect();
            cx.emit(KafkaClientEvent::PartitionsAssigned { group, generation, partitions });
        }
        for (partition, committed) in assignment {
            // The next fetch that succeeds must still end the failure, even without records.
            let has_failed = previous.get(&partition).is_some_and(|it| it.has_failed);
            self.assigned
                .insert(partition, AssignedPartition { has_failed, ..AssignedPartition::NEW });
            match committed {
                Some((offset, epoch)) => {
                    self.set_position(partition, offset, epoch, Some(false), cx);
                }
                None => self.update_partition(partition, cx),
            }
        }
    }
}

/// Requests.
impl Consumer {
    fn send_requests(&mut self, cx: &mut Cx<'_>) {
        if !self.awaiting_reset.is_empty() || !self.awaiting_validation.is_empty() {
            self.update_fetch_positions(cx);
        }
        self.send_fetches(cx);
    }

    fn update_fetch_positions(&mut self, cx: &mut Cx<'_>) {
        for (leader, partitions) in self.group_by_ready_leader(&self.awaiting_reset.clone(), cx) {
            self.awaiting_reset.retain(|partition| !partitions.contains(partition));
            let request = self.list_offsets(&partitions);
            let tag = ConsumerRequest::ListOffsets(partitions);
            self.client.send(leader, &request, Some(tag), cx);
        }
        let awaiting_validation = self.awaiting_validation.clone();
        for (leader, partitions) in self.group_by_ready_leader(&awaiting_validation, cx) {
            self.awaiting_validation.retain(|partition| !partitions.contains(partition));
            let request = self.offset_for_leader_epoch(&partitions);
            let tag = ConsumerRequest::OffsetForLeaderEpoch(partitions);
            self.client.send(leader, &request, Some(tag), cx);
        }
    }

    fn send_fetches(&mut self, cx: &mut Cx<'_>) {
        let Self { sessions, client, assigned, .. } = self;
        for (node, session) in sessions {
            if session.is_idle() && client.is_ready(*node, cx) {
                let position = |partition: i32| {
                    let position = assigned.get(&partition)?.fetch_state.position()?;
                    Some((position.offset, position.validated_epoch))
                };
                let request = session.build_request(&self.topic, &self.config, position);
                client.send(*node, &request.into(), Some(ConsumerRequest::Fetch), cx);
            }
        }
    }

    /// Groups partitions by their leaders. Leaders that are not ready are left out.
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

    fn offset_for_leader_epoch(&self, partitions: &[i32]) -> Request {
        let partitions = partitions.iter().filter_map(|partition| {
            let position = self.assigned.get(partition)?.fetch_state.position()?;
            let current = self.client.metadata.leader_epoch(*partition);
            let partition = OffsetForLeaderPartition::default().with_partition(*partition);
            let partition = partition.with_current_leader_epoch(current.0);
            Some(partition.with_leader_epoch(position.offset_epoch.0))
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
            (ConsumerRequest::ListOffsets(mut partitions), Response::ListOffsets(response)) => {
                for answer in response.topics.iter().flat_map(|topic| &topic.partitions) {
                    let partition = answer.partition_index;
                    if let Some(at) = partitions.iter().position(|asked| *asked == partition) {
                        partitions.swap_remove(at);
                        let epoch = answer.leader_epoch;
                        self.handle_offset(partition, answer.error_code, epoch, answer.offset, cx);
                    }
                }
                self.back_off_all(partitions, cx);
            }
            (
                ConsumerRequest::OffsetForLeaderEpoch(mut partitions),
                Response::OffsetForLeaderEpoch(response),
            ) => {
                for answer in response.topics.iter().flat_map(|topic| &topic.partitions) {
                    let partition = answer.partition;
                    if let Some(at) = partitions.iter().position(|asked| *asked == partition) {
                        partitions.swap_remove(at);
                        let epoch = answer.leader_epoch;
                        let end = answer.end_offset;
                        self.handle_epoch_end(partition, answer.error_code, epoch, end, cx);
                    }
                }
                self.back_off_all(partitions, cx);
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
                self.group.iter_mut().for_each(|it| it.handle_failure(request, cx));
            }
            ConsumerRequest::Fetch => {
                self.fetch_failed(node, reason, cx);
                if let Some(session) = self.sessions.get_mut(&node) {
                    session.handle_error();
                }
            }
            ConsumerRequest::ListOffsets(partitions)
            | ConsumerRequest::OffsetForLeaderEpoch(partitions) => {
                for partition in &partitions {
                    self.partition_failed(*partition, reason, cx);
                }
                self.back_off_all(partitions, cx);
            }
        }
    }

    /// A fetch request to this broker has failed, and with it all partitions of the session.
    fn fetch_failed(&mut self, node: BrokerId, reason: RequestFailure, cx: &mut Cx<'_>) {
        let of_broker = self.assigned.iter().filter(|(_, one)| one.session_broker == Some(node));
        for partition in of_broker.map(|(partition, _)| *partition).collect::<Vec<_>>() {
            self.partition_failed(partition, reason, cx);
        }
    }

    fn partition_failed(&mut self, partition: i32, reason: RequestFailure, cx: &mut Cx<'_>) {
        // A rebalance may have taken it away while the request was in flight.
        let Some(assigned) = self.assigned.get_mut(&partition) else { return };
        assigned.has_failed = true;
        cx.emit(KafkaClientEvent::FetchFailed { partition: self.partition(partition), reason });
    }

    /// Reports the partitions for which a successful response had no records.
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
                    cx.emit(KafkaClientEvent::FetchedNothing { partition });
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
        // During a rebalance `poll` returns nothing: these records would miss the last commit.
        if self.group.as_ref().is_some_and(|group| !group.may_consume()) {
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
                match data.error_code {
                    error::NONE => self.handle_records(node, partition, *position, data, cx),
                    code => self.handle_partition_error(partition, code, cx),
                }
            }
        }
        self.fetch_succeeded(node, cx);
    }

    /// Consumes the batches of one partition in order, up to the first corrupt one. Batches below
    /// the position are skipped. A batch that occurs twice in one response is consumed twice: the
    /// Java client would hide it, but no broker may send it, and check `consumer-order` must detect
    /// it.
    fn handle_records(
        &mut self,
        node: BrokerId,
        partition: i32,
        mut position: FetchPosition,
        data: &PartitionData,
        cx: &mut Cx<'_>,
    ) {
        if data.records.is_empty() {
            return;
        }
        let before = position.offset;
        let mut rest = &data.records[..];
        let mut corrupt = None;
        let mut aborted = AbortedTransactions::of(data);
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
            let is_hidden = aborted.hides(&header, bytes);
            defect!(cx, ConsumerDropsBatchAfterError if position.offset == before => {
                if self.assigned[&partition].has_failed {
                    position.offset = header.next_offset();
                    continue;
                }
            });
            let partition = self.partition(partition);
            let crc = header.crc;
            if !is_hidden && let Some(pipeline) = &mut self.pipeline {
                let records =
                    record_batch::read_records(&data.records.slice_ref(bytes)).unwrap_or_default();
                let offsets = records.iter().map(|(offset, _)| *offset);
                pipeline.consumed(&partition, offsets.filter(|offset| *offset >= before));
            }
            let records = if is_hidden { 0 } else { header.record_count.unsigned_abs() };
            cx.emit(KafkaClientEvent::Consumed { partition, base, last, crc, records });
            position.offset = position.offset.max(header.next_offset());
            position.offset_epoch = header.partition_leader_epoch;
        }
        if position.offset != before {
            let assigned = self.assigned.get_mut(&partition).expect("it is being fetched");
            assigned.fetch_state = FetchState::Fetching(position);
            assigned.fetched_at = cx.now();
            if let Some(session) = self.sessions.get_mut(&node) {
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
    }

    fn handle_partition_error(&mut self, partition: i32, code: i16, cx: &mut Cx<'_>) {
        self.partition_failed(partition, RequestFailure::Error(ErrorCode(code)), cx);
        if code == error::OFFSET_OUT_OF_RANGE {
            return self.reset_position(partition, cx);
        }
        let is_outdated =
            [error::OFFSET_NOT_AVAILABLE, error::UNKNOWN_LEADER_EPOCH].contains(&code);
        if is_outdated || errors::is_invalid_metadata(code) {
            self.client.metadata.request_update();
        }
        self.back_off(partition, cx);
    }

    /// The position is out of range: requests the starting offset again.
    fn reset_position(&mut self, partition: i32, cx: &mut Cx<'_>) {
        let Some(assigned) = self.assigned.get_mut(&partition) else { return };
        assigned.fetch_state = FetchState::AwaitReset { reset: true };
        self.update_partition(partition, cx);
    }

    /// Handles a starting offset and its epoch.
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
    /// read. If the epoch is unknown, the position is reset.
    fn handle_epoch_end(
        &mut self,
        partition: i32,
        code: i16,
        epoch: i32,
        end: i64,
        cx: &mut Cx<'_>,
    ) {
        if code != error::NONE {
            return self.handle_partition_error(partition, code, cx);
        }
        let Some(assigned) = self.assigned.get(&partition) else { return };
        let FetchState::AwaitValidation(position) = assigned.fetch_state else { return };
        if end < 0 || epoch < 0 {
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
        let assigned = self.assigned.get_mut(&partition).expect("the caller has found it");
        assigned.fetch_state = FetchState::Fetching(position);
        if let Some(reset) = reset {
            let partition = self.partition(partition);
            cx.emit(KafkaClientEvent::PositionSet { partition, offset, reset });
        }
        self.update_partition(partition, cx);
    }
}
