//! A client that reads back the entire contents of a cluster, as an operator could with the Kafka
//! tools.
//!
//! ```text
//!   any bootstrap server   Metadata
//!   every broker           Metadata of all topics ─► ListGroups ─► OffsetFetch of each group
//!   then one broker        DescribeConfigs
//!   and every leader       ListOffsets ─► Fetch, read_committed ─► Fetch, read_uncommitted
//! ```
//! It does not retry requests or evaluate the results. Anything that it cannot read is omitted.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use kafka_wire::fetch::{FetchPartition, FetchRequest, PartitionData};
use kafka_wire::id::{BrokerId, Offset, TopicPartition};
use kafka_wire::messages as m;
use kafka_wire::messages::StrBytes;
use kafka_wire::messages::describe_configs_request::DescribeConfigsResource;
use kafka_wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_wire::record_batch::{self, RecordBatchHeader};
use kafka_wire::{Request, Response, error, topic_names};
use machine::{Duration, Input, Instant, SortedMap, SortedSet};

use crate::cluster_contents::{
    ClusterContents, FetchedBatch, FetchedLog, KeyedRecord, PartitionInfo, Visibility,
};
use crate::consumer::AbortedTransactions;
use crate::event::{AdminCommandResult, KafkaClientEvent};
use crate::metadata::Metadata;
use crate::network_client::{NetworkClient, NetworkClientConfig, NetworkEvent};
use crate::{AdminConfig, ClientConfig, Cx};

/// Brokers that do not respond within this time are skipped.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// `max.partition.fetch.bytes`. A quarter of the default, so that a response also arrives in time
/// over a slow network.
const FETCH_BYTES_MAX: i32 = 1 << 18;

/// The special ListOffsets timestamps for the earliest and latest offsets.
const EARLIEST: i64 = -2;
const LATEST: i64 = -1;

/// The resource type of a topic in DescribeConfigs.
const TOPIC: i8 = 2;

#[derive(Clone, Debug)]
enum Call {
    FindBrokers,
    DescribeTopics,
    ListGroups,
    FetchOffsets(Arc<str>),
    DescribeConfigs,
    /// A new leader rejects this request until its high watermark has caught up (KIP-207).
    FindLogEnd(TopicPartition),
    FindLogStart(TopicPartition),
    /// A broker that has not become the leader of an offsets partition omits its groups from
    /// ListGroups without an error.
    VerifyLeader(TopicPartition),
    Fetch {
        partition: TopicPartition,
        offset: Offset,
        read_committed: bool,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    FindingBrokers,
    /// Committed offsets are read before the logs, so the logs contain every record that those
    /// offsets cover.
    ReadingMetadata,
    ReadingLogs,
}

#[derive(Debug)]
pub struct ReadBack {
    step_id: Arc<str>,
    keeps_payloads: bool,
    client: NetworkClient<Call>,
    phase: Phase,
    /// Pending calls, keyed by broker. The first call stays queued until its response arrives.
    calls: SortedMap<BrokerId, VecDeque<Call>>,
    in_flight: SortedSet<BrokerId>,
    /// When to abandon the calls of this phase if no broker responds.
    deadline: Instant,
    contents: ClusterContents,
    /// The highest leader epoch that any broker has reported, and its leader.
    leaders: SortedMap<TopicPartition, (i32, BrokerId)>,
    /// The logs that have not been read to the end yet.
    unfinished: SortedMap<TopicPartition, FetchedLog>,
    /// The partitions for which a fetch returned no records before the end of the readable log.
    stalled: SortedSet<TopicPartition>,
}

impl ReadBack {
    pub fn new(client: &ClientConfig, config: AdminConfig, cx: &mut Cx<'_>) -> Self {
        cx.emit(KafkaClientEvent::AdminCommandStarted {
            id: config.step_id.clone(),
            command: config.command.into(),
        });
        let network = NetworkClientConfig {
            client_id: client.id.clone(),
            release: client.release,
            request_timeout: REQUEST_TIMEOUT,
            in_flight_max: 1,
        };
        let metadata = Metadata::new(None, client, REQUEST_TIMEOUT, REQUEST_TIMEOUT);
        let calls = metadata.brokers().keys().map(|id| (*id, [Call::FindBrokers].into()));
        Self {
            step_id: config.step_id,
            keeps_payloads: config.keeps_payloads,
            calls: calls.collect(),
            client: NetworkClient::new(network, metadata),
            phase: Phase::FindingBrokers,
            in_flight: SortedSet::new(),
            deadline: cx.now() + REQUEST_TIMEOUT,
            contents: ClusterContents::default(),
            leaders: SortedMap::new(),
            unfinished: SortedMap::new(),
            stalled: SortedSet::new(),
        }
    }

    /// Handles an input and returns the client's next wake-up time.
    pub fn handle(&mut self, input: &Input, cx: &mut Cx<'_>) -> Instant {
        for event in self.client.handle(input, cx) {
            if let NetworkEvent::ResponseReceived { node, tag, response } = event
                && self.in_flight.remove(&node)
            {
                self.deadline = cx.now() + REQUEST_TIMEOUT;
                self.calls.entry(node).or_default().pop_front();
                self.handle_response(node, tag, *response, cx);
            }
        }
        loop {
            self.give_up_silent_brokers(cx.now());
            if !self.calls.is_empty() {
                break;
            }
            if self.phase != Phase::ReadingMetadata {
                self.finish(cx);
                return Instant::NEVER;
            }
            self.phase = Phase::ReadingLogs;
            self.deadline = cx.now() + REQUEST_TIMEOUT;
            self.add_calls_for_topics();
        }
        self.send_calls(cx);
        self.deadline
    }

    fn give_up_silent_brokers(&mut self, now: Instant) {
        self.calls.retain(|node, calls| {
            let has_failed = self.deadline <= now || self.client.is_unavailable(*node, now);
            if has_failed && !calls.is_empty() {
                self.in_flight.remove(node);
                if self.phase == Phase::ReadingMetadata {
                    self.contents.has_all_groups = false;
                }
            }
            !has_failed && !calls.is_empty()
        });
    }

    fn add_calls_for_topics(&mut self) {
        let Some((first, topics)) = self.contents.topics.iter().next() else { return };
        self.calls.entry(*first).or_default().push_back(Call::DescribeConfigs);
        for (topic, partitions) in topics {
            for PartitionInfo { number, leader, .. } in partitions {
                let name = TopicPartition::new(topic.clone(), *number);
                if topic_names::is_internal(topic) {
                    self.contents.has_all_groups &= self.contents.topics.contains_key(leader);
                    if self.contents.has_all_groups && **topic == *topic_names::CONSUMER_OFFSETS {
                        self.calls.entry(*leader).or_default().push_back(Call::VerifyLeader(name));
                    }
                    continue;
                }
                let (_, leader) = self.leaders[&name];
                if self.contents.topics.contains_key(&leader) {
                    self.calls.entry(leader).or_default().push_back(Call::FindLogEnd(name));
                }
            }
        }
    }

    fn send_calls(&mut self, cx: &mut Cx<'_>) {
        for (node, calls) in &self.calls {
            if !self.in_flight.contains(node) && self.client.is_ready(*node, cx) {
                let request = self.request(&calls[0]);
                self.client.send(*node, &request, Some(calls[0].clone()), cx);
                self.in_flight.insert(*node);
            }
        }
    }

    fn request(&self, call: &Call) -> Request {
        match call {
            Call::FindBrokers => m::MetadataRequest::default().with_topics(Some(Vec::new())).into(),
            Call::DescribeTopics => m::MetadataRequest::default().with_topics(None).into(),
            Call::ListGroups => m::ListGroupsRequest::default().into(),
            Call::FetchOffsets(group) => {
                // An offset is outdated while a committed transaction awaits its marker.
                let request = m::OffsetFetchRequest::default().with_require_stable(true);
                request.with_topics(None).with_group_id(m::GroupId(text(group))).into()
            }
            Call::DescribeConfigs => {
                let topics = self.contents.topics.values().take(1).flat_map(SortedMap::keys);
                let resources = topics.map(|topic| {
                    DescribeConfigsResource::default()
                        .with_resource_type(TOPIC)
                        .with_resource_name(text(topic))
                        .with_configuration_keys(None)
                });
                m::DescribeConfigsRequest::default().with_resources(resources.collect()).into()
            }
            Call::FindLogStart(name) | Call::FindLogEnd(name) | Call::VerifyLeader(name) => {
                let timestamp = if matches!(call, Call::FindLogEnd(_)) { LATEST } else { EARLIEST };
                let partition = ListOffsetsPartition::default()
                    .with_partition_index(name.partition)
                    .with_timestamp(timestamp);
                let topic = ListOffsetsTopic::default()
                    .with_name(m::TopicName(text(&name.topic)))
                    .with_partitions(vec![partition]);
                let request = m::ListOffsetsRequest::default().with_replica_id(BrokerId::NONE);
                request.with_topics(vec![topic]).into()
            }
            Call::Fetch { partition, offset, read_committed } => {
                let partition = FetchPartition {
                    topic: m::TopicName(text(&partition.topic)),
                    partition: partition.partition,
                    fetch_offset: *offset,
                    max_bytes: FETCH_BYTES_MAX,
                    ..FetchPartition::default()
                };
                let isolation_level = i8::from(*read_committed);
                let partitions = [partition].into();
                FetchRequest { isolation_level, partitions, ..FetchRequest::default() }.into()
            }
        }
    }

    fn handle_response(&mut self, node: BrokerId, call: Call, response: Response, cx: &mut Cx<'_>) {
        match (call, response) {
            (Call::FindBrokers, Response::Metadata(response)) => self.brokers_found(&response, cx),
            (Call::DescribeTopics, Response::Metadata(response)) => {
                self.topics_described(node, &response);
            }
            (Call::ListGroups, Response::ListGroups(response)) => {
                self.contents.has_all_groups &= response.error_code == error::NONE;
                for group in response.groups.iter().map(|group| group.group_id.as_str()) {
                    if self.is_coordinator_offline(node, group) {
                        self.contents.has_all_groups = false;
                    } else {
                        let calls = self.calls.entry(node).or_default();
                        calls.push_back(Call::FetchOffsets(group.into()));
                    }
                }
            }
            (Call::FetchOffsets(group), Response::OffsetFetch(response)) => {
                self.offsets_fetched(group, &response);
            }
            (Call::DescribeConfigs, Response::DescribeConfigs(response)) => {
                for topic in
                    response.results.iter().filter(|result| result.error_code == error::NONE)
                {
                    let configs = topic.configs.iter().filter_map(|config| {
                        Some((config.name.to_string(), config.value.as_ref()?.to_string()))
                    });
                    let name = topic.resource_name.as_str().into();
                    self.contents.configs.insert(name, configs.collect());
                }
            }
            (Call::VerifyLeader(_), Response::ListOffsets(response)) => {
                self.contents.has_all_groups &= listed_offset(&response).is_some();
            }
            (Call::FindLogEnd(partition), Response::ListOffsets(response)) => {
                if listed_offset(&response).is_some() {
                    self.calls.entry(node).or_default().push_front(Call::FindLogStart(partition));
                }
            }
            (Call::FindLogStart(partition), Response::ListOffsets(response)) => {
                if let Some(offset) = listed_offset(&response) {
                    let log = FetchedLog { start: offset, end: offset, batches: Vec::new() };
                    self.unfinished.insert(partition.clone(), log);
                    let call = Call::Fetch { partition, offset, read_committed: true };
                    self.calls.entry(node).or_default().push_front(call);
                }
            }
            (Call::Fetch { partition, read_committed, .. }, Response::Fetch(response)) => {
                if let Some(data) = response.partitions.first()
                    && let Some(call) = self.records_fetched(partition, read_committed, data, cx)
                {
                    self.calls.entry(node).or_default().push_front(call);
                }
            }
            _ => unreachable!("a response always has the same API as its request"),
        }
    }

    fn brokers_found(&mut self, response: &m::MetadataResponse, cx: &mut Cx<'_>) {
        if !self.client.metadata.update(response, cx.now()) {
            return;
        }
        self.phase = Phase::ReadingMetadata;
        self.contents.has_all_groups = true;
        self.in_flight.clear();
        self.calls.clear();
        for broker in &response.brokers {
            let id = broker.node_id;
            self.contents.racks.extend(broker.rack.as_ref().map(|rack| (id, rack.to_string())));
            self.calls.insert(id, [Call::DescribeTopics, Call::ListGroups].into());
        }
    }

    /// Whether this broker knows that the group's `__consumer_offsets` partition has no leader. If
    /// the broker was the last leader, it may still list the group, but no client would be directed
    /// to it.
    fn is_coordinator_offline(&self, node: BrokerId, group: &str) -> bool {
        let topics = self.contents.topics.get(&node);
        let offsets = topics.and_then(|topics| topics.get(topic_names::CONSUMER_OFFSETS));
        offsets.filter(|partitions| !partitions.is_empty()).is_some_and(|partitions| {
            let number = topic_names::partition_for(group, partitions.len() as i32);
            partitions
                .iter()
                .any(|partition| partition.number == number && partition.leader == BrokerId::NONE)
        })
    }

    fn topics_described(&mut self, node: BrokerId, response: &m::MetadataResponse) {
        let topics = self.contents.topics.entry(node).or_default();
        for topic in response.topics.iter().filter(|topic| topic.error_code == error::NONE) {
            let Some(name) = &topic.name else { continue };
            for partition in &topic.partitions {
                let reported = (partition.leader_epoch, partition.leader_id);
                let name = TopicPartition::new(name.as_str(), partition.partition_index);
                let newest = self.leaders.entry(name).or_insert(reported);
                *newest = reported.max(*newest);
            }
            let partitions = topic.partitions.iter().map(|partition| PartitionInfo {
                number: partition.partition_index,
                leader: partition.leader_id,
                replicas: partition.replica_nodes.clone(),
                isr: partition.isr_nodes.clone(),
            });
            topics.insert(name.as_str().into(), partitions.collect());
        }
    }

    fn offsets_fetched(&mut self, group: Arc<str>, response: &m::OffsetFetchResponse) {
        if response.error_code != error::NONE {
            self.contents.has_all_groups = false;
            return;
        }
        let offsets = self.contents.offsets.entry(group).or_default();
        for topic in &response.topics {
            let mut partitions = topic.partitions.iter();
            self.contents.has_all_groups &= partitions.all(|it| it.error_code == error::NONE);
            for partition_response in
                topic.partitions.iter().filter(|partition| partition.committed_offset >= 0)
            {
                let partition =
                    TopicPartition::new(topic.name.as_str(), partition_response.partition_index);
                offsets.insert(partition, Offset(partition_response.committed_offset));
            }
        }
    }

    /// Returns the next call for this partition, unless its log is complete or cannot be read.
    fn records_fetched(
        &mut self,
        partition: TopicPartition,
        read_committed: bool,
        data: &PartitionData,
        cx: &mut Cx<'_>,
    ) -> Option<Call> {
        let mut log = self
            .unfinished
            .remove(&partition)
            .expect("the log start offset was looked up before the fetch");
        if data.error_code != error::NONE {
            return None;
        }
        let requested = log.end;
        let mut aborted = AbortedTransactions::of(data);
        for (header, bytes) in record_batch::split_batches(&data.records).ok()? {
            let is_hidden = aborted.hides(&header, &bytes);
            let visibility = if header.is_control() {
                Visibility::Marker
            } else if is_hidden {
                Visibility::Aborted
            } else if read_committed {
                Visibility::Committed
            } else {
                Visibility::Unstable
            };
            if header.last_offset() >= requested {
                let mut batch = fetched_batch(&header, &bytes, visibility, cx);
                if self.keeps_payloads {
                    batch.payload = Some(Box::new(bytes));
                }
                log.batches.push(batch);
                log.end = header.next_offset();
            }
        }
        let offset = log.end;
        let has_advanced = offset > requested;
        let end = if read_committed { data.last_stable_offset } else { data.high_watermark };
        if !has_advanced && offset < end {
            self.stalled.insert(partition.clone());
        }
        if offset >= data.high_watermark || !has_advanced && !read_committed {
            log.end = offset.max(data.high_watermark);
            self.contents.logs.insert(partition, log);
            return None;
        }
        self.unfinished.insert(partition.clone(), log);
        Some(Call::Fetch { partition, offset, read_committed: read_committed && has_advanced })
    }

    fn finish(&mut self, cx: &mut Cx<'_>) {
        let mut contents = std::mem::take(&mut self.contents);
        // A slow or throttled remote read returns no records and no error (`DelayedRemoteFetch`).
        // An empty response therefore shows a gap only if the log is known to be local.
        for partition in &self.stalled {
            let may_be_tiered = contents.configs.get(&partition.topic).is_none_or(|configs| {
                configs.get("remote.storage.enable").is_some_and(|value| value == "true")
            });
            if may_be_tiered {
                contents.logs.remove(partition);
            }
        }
        contents.wall_ms = cx.wall_time().as_millis();
        let exit_code = i32::from(!contents.unread_partitions().is_empty() || contents.is_empty());
        let output = format!("{contents}\n").into();
        cx.emit(KafkaClientEvent::ReadBack(Arc::new(contents)));
        let result = AdminCommandResult { exit_code, output, exception: None };
        cx.emit(KafkaClientEvent::AdminCommandFinished { id: self.step_id.clone(), result });
        cx.exit(exit_code, "the command has ended");
    }
}

fn listed_offset(response: &m::ListOffsetsResponse) -> Option<Offset> {
    let mut partition_responses = response.topics.iter().flat_map(|topic| &topic.partitions);
    partition_responses
        .find(|partition| partition.error_code == error::NONE)
        .map(|partition_response| Offset(partition_response.offset))
}

fn fetched_batch(
    header: &RecordBatchHeader,
    bytes: &Bytes,
    visibility: Visibility,
    cx: &mut Cx<'_>,
) -> FetchedBatch {
    FetchedBatch {
        base: header.base_offset,
        last: header.last_offset(),
        crc: header.crc,
        is_valid: header.is_valid_with(bytes, |bytes| cx.crc32c(bytes)),
        records: header.record_count.unsigned_abs(),
        size: bytes.len(),
        payload: None,
        visibility,
        keyed_records: KeyedRecord::all_of(header, bytes).into(),
    }
}

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}
