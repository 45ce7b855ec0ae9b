//! Metadata: returns the brokers and leaders in the metadata cache
//! (`KafkaApis.handleTopicMetadataRequest`). Topics that do not exist are created if that is
//! allowed.

use kafka_wire::error;
use kafka_wire::id::BrokerId;
use kafka_wire::messages as m;
use kafka_wire::release::KafkaRelease;
use m::metadata_response::{
    MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use machine::SortedSet;

use super::acls::{CLUSTER_OPERATIONS, TOPIC_OPERATIONS};
use super::admin_request::{
    AdminRequest, Operation, RequestContext, ResourceResult, error_and_message,
};
use super::create_topics::{auto_create_topic, create_internal_topic};
use crate::metadata_cache::{MetadataCache, PartitionMetadata};
use crate::topic_names;
use crate::zk::ZkCall;

/// The response contains the broker addresses for `listener`, the listener that the client
/// connected to.
pub fn metadata(
    body: &m::MetadataRequest,
    listener: &str,
    context: &mut RequestContext<'_, '_>,
) -> AdminRequest {
    let version = context.version;
    // In version 0, an empty topic list means all topics.
    let wanted = body.topics.as_deref().filter(|topics| version > 0 || !topics.is_empty());
    let mut operations = Vec::new();
    let mut unknown_ids = Vec::new();
    let existing = wanted.map(|topics| {
        let mut seen = SortedSet::new();
        let mut names = Vec::new();
        for topic in topics {
            if version < 12 || topic.topic_id.is_nil() {
                names.extend(topic.name.as_ref().map(|name| name.to_string()));
            } else if let Some(name) = context.metadata_cache.topic_name(topic.topic_id) {
                names.push(name.to_string());
            } else {
                let unknown = MetadataResponseTopic::default().with_topic_id(topic.topic_id);
                unknown_ids.push(unknown.with_name(None).with_error_code(error::UNKNOWN_TOPIC_ID));
            }
        }
        names.retain(|name| seen.insert(name.clone()));
        let is_known = |name: &String| context.metadata_cache.topics.contains_key(name.as_str());
        let (existing, missing): (Vec<_>, Vec<_>) = names.into_iter().partition(is_known);
        for name in missing {
            let operation = create_if_allowed(&name, body.allow_auto_topic_creation, context);
            operations.push((name, operation));
        }
        existing
    });
    let listener = listener.to_owned();
    let wants_topic_operations = body.include_topic_authorized_operations;
    let wants_cluster_operations = body.include_cluster_authorized_operations;
    AdminRequest {
        operations,
        timeout_ms: None,
        respond: Box::new(move |results, config, cache| {
            let view = ListenerMetadata { cache, listener, version, release: config.release };
            let mut topics: Vec<_> = match &existing {
                None => cache.topics.keys().map(|name| view.topic(name)).collect(),
                Some(existing) => existing.iter().map(|name| view.topic(name)).collect(),
            };
            topics.extend(results.into_iter().map(missing_topic));
            if wants_topic_operations {
                topics
                    .iter_mut()
                    .for_each(|topic| topic.topic_authorized_operations = TOPIC_OPERATIONS);
            }
            topics.extend(unknown_ids);
            let mut response = m::MetadataResponse::default();
            if wants_cluster_operations {
                response.cluster_authorized_operations = CLUSTER_OPERATIONS;
            }
            response
                .with_brokers(view.brokers())
                .with_cluster_id(Some(cache.cluster_id.clone().into()))
                .with_controller_id(cache.controller.unwrap_or(BrokerId::NONE))
                .with_topics(topics)
                .into()
        }),
    }
}

fn create_if_allowed(name: &str, allowed: bool, context: &mut RequestContext<'_, '_>) -> Operation {
    if topic_names::is_internal(name) {
        return create_internal_topic(name, context);
    }
    let allowed = allowed && context.config.auto_create_topics;
    if allowed {
        return auto_create_topic(name.to_owned(), context);
    }
    if context.config.release.broker.validates_unknown_topics
        && topic_names::topic_name_error(name).is_some()
    {
        return ZkCall::Done(Err(error::INVALID_TOPIC_EXCEPTION.into()));
    }
    ZkCall::Done(Err(error::UNKNOWN_TOPIC_OR_PARTITION.into()))
}

/// The response entry for a topic that is not in the metadata cache, either because it was just
/// created and has no leaders yet, or because its creation failed.
fn missing_topic(topic: ResourceResult) -> MetadataResponseTopic {
    let (name, result) = topic;
    let code = match error_and_message(&result).0 {
        error::NONE | error::TOPIC_ALREADY_EXISTS => error::LEADER_NOT_AVAILABLE,
        error::COORDINATOR_NOT_AVAILABLE => error::INVALID_REPLICATION_FACTOR,
        other => other,
    };
    named(&name).with_error_code(code)
}

fn named(topic: &str) -> MetadataResponseTopic {
    MetadataResponseTopic::default()
        .with_name(Some(m::TopicName(topic.to_owned().into())))
        .with_is_internal(topic_names::is_internal(topic))
}

/// The metadata cache, with the addresses for one listener.
struct ListenerMetadata<'a> {
    cache: &'a MetadataCache,
    listener: String,
    version: i16,
    release: &'static KafkaRelease,
}

impl ListenerMetadata<'_> {
    fn brokers(&self) -> Vec<MetadataResponseBroker> {
        let brokers = self.cache.brokers.iter().filter_map(|(id, (endpoints, rack))| {
            let endpoint = endpoints.iter().find(|endpoint| endpoint.name == self.listener)?;
            let broker = MetadataResponseBroker::default()
                .with_node_id(*id)
                .with_host(endpoint.host.clone().into())
                .with_port(endpoint.port.into())
                .with_rack(rack.clone().map(Into::into));
            Some(broker)
        });
        brokers.collect()
    }

    fn topic(&self, name: &str) -> MetadataResponseTopic {
        match self.cache.topics.get(name) {
            None => named(name).with_error_code(error::UNKNOWN_TOPIC_OR_PARTITION),
            Some(partitions) => {
                named(name).with_topic_id(self.cache.topic_id(name)).with_partitions(
                    partitions.iter().map(|(id, state)| self.partition(*id, state)).collect(),
                )
            }
        }
    }

    fn partition(&self, id: i32, state: &PartitionMetadata) -> MetadataResponsePartition {
        let replicas = self.visible(&state.replicas);
        let isr = self.visible(&state.isr);
        let is_complete = replicas.len() == state.replicas.len() && isr.len() == state.isr.len();
        let (leader, epoch, code) = if self.has_listener(state.leader) {
            let code = if is_complete { error::NONE } else { error::REPLICA_NOT_AVAILABLE };
            (state.leader, state.epoch.0, code)
        } else {
            // Since version 6, there is a specific error for live leaders without this listener
            // (KAFKA-6546).
            let code = if self.cache.is_alive(state.leader) && self.version >= 6 {
                error::LISTENER_NOT_FOUND
            } else {
                error::LEADER_NOT_AVAILABLE
            };
            let epoch =
                if self.release.broker.reports_epoch_without_leader { state.epoch.0 } else { -1 };
            (BrokerId::NONE, epoch, code)
        };
        MetadataResponsePartition::default()
            .with_partition_index(id)
            .with_error_code(code)
            .with_leader_id(leader)
            .with_leader_epoch(epoch)
            .with_replica_nodes(replicas)
            .with_isr_nodes(isr)
            .with_offline_replicas(self.visible(&state.offline_replicas))
    }

    fn has_listener(&self, id: BrokerId) -> bool {
        self.cache.broker_address(id, &self.listener).is_some()
    }

    /// Version 0 omits replicas that are not alive.
    fn visible(&self, ids: &[BrokerId]) -> Vec<BrokerId> {
        let ids = ids.iter().filter(|id| self.version > 0 || self.has_listener(**id));
        ids.copied().collect()
    }
}
