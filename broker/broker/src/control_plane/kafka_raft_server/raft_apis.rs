//! Metadata and admin requests on a KRaft broker (`KafkaApis` with `RaftSupport`). The broker
//! serves read-only requests from its own image, which may be stale, and forwards the rest to the
//! controller.

use kafka_wire::messages as m;
use kafka_wire::{Request, error, topic_names};
use kraft::metadata::MetadataImage;
use m::create_topics_request::CreatableTopic;
use m::describe_topic_partitions_response::{
    Cursor, DescribeTopicPartitionsResponsePartition, DescribeTopicPartitionsResponseTopic,
};
use machine::SortedSet;

use crate::admin::{
    self, AutoCreatedTopic, Operation, OperationResult, RequestContext, TOPIC_OPERATIONS,
    TopicStore,
};
use crate::control_plane::forwarding_manager::ForwardingManager;
use crate::event::BrokerContext;
use crate::kafka_broker::KafkaBroker;
use crate::metadata_cache::MetadataCache;
use crate::socket_server::IncomingRequest;

/// `max.request.partition.size.limit`
const DESCRIBED_PARTITIONS_MAX: i32 = 2000;

pub struct RaftApis {
    pub forwarding_manager: ForwardingManager,
    reported_too_few_brokers: [Option<u32>; 2],
}

impl RaftApis {
    pub fn new(forwarding_manager: ForwardingManager) -> Self {
        Self { forwarding_manager, reported_too_few_brokers: [None; 2] }
    }

    pub fn handle_request(
        &mut self,
        request: IncomingRequest,
        image: &MetadataImage,
        broker: &mut KafkaBroker,
        cx: &mut BrokerContext<'_>,
    ) {
        let IncomingRequest { id, version, listener, body, .. } = request;
        if body.api().is_forwarded() {
            broker.socket_server.release_handler(id);
            return self.forwarding_manager.forward_request(id, body, version, cx);
        }
        broker.name_any_broker_as_controller(cx);
        let mut store = ImageTopicStore { image, to_create: Vec::new() };
        let response = match *body {
            Request::DescribeTopicPartitions(body) => {
                describe_topic_partitions(&body, image, &broker.metadata_cache).into()
            }
            body => {
                let context = &mut RequestContext {
                    version,
                    config: &broker.config,
                    metadata_cache: &broker.metadata_cache,
                    is_controller: false,
                    store: &mut store,
                    reported_too_few_brokers: &mut self.reported_too_few_brokers,
                    cx,
                };
                admin::respond_immediately(body, &listener, context)
            }
        };
        for topic in store.to_create {
            self.forwarding_manager.create_topic(topic, &broker.config, cx);
        }
        broker.socket_server.send_response(id, &response, cx);
    }
}

struct ImageTopicStore<'a> {
    image: &'a MetadataImage,
    to_create: Vec<CreatableTopic>,
}

impl TopicStore for ImageTopicStore<'_> {
    /// The controller also places replicas on fenced brokers.
    fn usable_brokers(&self, _: &MetadataCache) -> usize {
        self.image.brokers.len()
    }

    fn create_topic(&mut self, topic: AutoCreatedTopic) -> Operation {
        topic.forward(&mut self.to_create)
    }

    fn read_config(&self, topic: &str) -> Operation {
        let own = self.image.topics.get(topic).map(|topic| topic.config.clone());
        Operation::Done(Ok(OperationResult::Config(own.unwrap_or_default())))
    }
}

/// `DescribeTopicPartitionsRequestHandler` (KIP-966)
fn describe_topic_partitions(
    request: &m::DescribeTopicPartitionsRequest,
    image: &MetadataImage,
    cache: &MetadataCache,
) -> m::DescribeTopicPartitionsResponse {
    let names: SortedSet<&str> = if request.topics.is_empty() {
        image.topics.keys().map(|name| &**name).collect()
    } else {
        request.topics.iter().map(|topic| topic.name.as_str()).collect()
    };
    let first =
        request.cursor.as_ref().map_or(("", 0), |at| (at.topic_name.as_str(), at.partition_index));
    let mut remaining = request.response_partition_limit.clamp(1, DESCRIBED_PARTITIONS_MAX);
    let mut response = m::DescribeTopicPartitionsResponse::default();
    let is_cursor_elsewhere = !request.topics.is_empty() && !names.contains(first.0);
    if request.cursor.is_some() && (is_cursor_elsewhere || first.1 < 0) {
        let rejected = request.topics.iter().map(|topic| {
            let described = DescribeTopicPartitionsResponseTopic::default();
            described.with_name(Some(topic.name.clone())).with_error_code(error::INVALID_REQUEST)
        });
        return response.with_topics(rejected.collect());
    }
    for name in names.into_iter().filter(|name| *name >= first.0) {
        let wire_name = m::TopicName(name.to_owned().into());
        let mut described = DescribeTopicPartitionsResponseTopic::default()
            .with_name(Some(wire_name.clone()))
            .with_is_internal(topic_names::is_internal(name))
            .with_topic_authorized_operations(TOPIC_OPERATIONS);
        let Some(topic) = image.topics.get(name) else {
            described.error_code = match topic_names::topic_name_error(name) {
                Some(_) => error::INVALID_TOPIC_EXCEPTION,
                None => error::UNKNOWN_TOPIC_OR_PARTITION,
            };
            response.topics.push(described);
            continue;
        };
        for state in topic.partitions.iter().filter(|state| (name, state.partition_id) >= first) {
            if remaining == 0 {
                let cursor = Cursor::default().with_partition_index(state.partition_id);
                response.next_cursor = Some(cursor.with_topic_name(wire_name));
                break;
            }
            remaining -= 1;
            let cached = cache.partition_metadata(name, state.partition_id);
            described.partitions.push(
                DescribeTopicPartitionsResponsePartition::default()
                    .with_partition_index(state.partition_id)
                    .with_leader_id(state.leader)
                    .with_leader_epoch(state.leader_epoch.0)
                    .with_replica_nodes(state.replicas.clone())
                    .with_isr_nodes(state.isr.clone())
                    .with_eligible_leader_replicas(Some(state.elr.clone()))
                    .with_last_known_elr(Some(state.last_known_elr.clone()))
                    .with_offline_replicas(
                        cached
                            .map(|partition| partition.offline_replicas.clone())
                            .unwrap_or_default(),
                    ),
            );
        }
        response.topics.push(described.with_topic_id(topic.id));
        if response.next_cursor.is_some() {
            break;
        }
    }
    response
}
