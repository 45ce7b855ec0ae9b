//! CreateTopics (`AdminManager.createTopics`, `AdminZkClient.createTopicWithAssignment`) and
//! automatic topic creation.
use std::sync::Arc;

use kafka_wire::Api;
use kafka_wire::id::Uuid;
use kafka_wire::messages as m;
use kafka_wire::release::KafkaRelease;
use kafka_wire::{ApiError, error};
use m::create_topics_request::CreatableTopic;
use m::create_topics_response::{CreatableTopicConfigs, CreatableTopicResult};
use machine::{SortedMap, defect};
use zookeeper::error_code::{NO_NODE, NODE_EXISTS};

use super::admin_request::{
    AdminRequest, AutoCreatedTopic, Operation, OperationResult, RequestContext, ResourceResult,
    TopicConfigOverrides, controller_operations, done, error_and_message, failed,
    registered_brokers, set_or_create_config, write_znode, zk_failed,
};
use super::describe_configs::ConfigHelper;
use super::replica_assignment::{
    AssignmentStart, BrokerMetadata, RackAwareMode, ReplicaAssignment, assign_replicas_to_brokers,
    validate_replica_assignment,
};
use crate::config::KafkaConfig;
use crate::event::{BrokerContext, BrokerEvent};
use crate::topic_names::{self, CONSUMER_OFFSETS};
use crate::zk::ZkError::ErrorCode;
use crate::zk::requests::{children, create, exists, get_children};
use crate::zk::{ZkCall, znode};

pub fn create_topics(
    body: &m::CreateTopicsRequest,
    context: &mut RequestContext<'_, '_>,
) -> AdminRequest {
    let version = context.version;
    let validate_only = body.validate_only;
    let operations = controller_operations(
        &body.topics,
        |topic| topic.name.as_str(),
        "Found multiple entries for this topic.",
        context,
        |topic, context| {
            let mut config = requested_config(topic, context.config)?;
            defect!(context.cx, CreatesTopicWithoutConfigs => config.clear());
            let assignment = requested_assignment(topic, context)?;
            let name = topic.name.to_string();
            let release = context.config.release;
            let id = new_topic_id(release, context.cx);
            Ok(NewTopic { name, id, config, assignment, validate_only, release }.create())
        },
    );
    AdminRequest {
        operations,
        timeout_ms: (!validate_only).then_some(body.timeout_ms),
        respond: Box::new(move |results, config, cache| {
            let topics = results.into_iter().map(|result| {
                let id = if result.1.is_ok() { cache.topic_id(&result.0) } else { Uuid::ZERO };
                let configs = ConfigHelper { config, dynamic: &cache.broker_config };
                topic_result(result, version, configs).with_topic_id(id)
            });
            m::CreateTopicsResponse::default().with_topics(topics.collect()).into()
        }),
    }
}

pub fn requested_config(
    topic: &CreatableTopic,
    config: &KafkaConfig,
) -> Result<TopicConfigOverrides, ApiError> {
    let invalid = |message| ApiError::new(error::INVALID_CONFIG, message);
    let mut overrides = SortedMap::new();
    for entry in &topic.configs {
        let null =
            || invalid(format!("Null value not supported for topic configs : {}", &*entry.name));
        let value = entry.value.as_deref().ok_or_else(null)?;
        // A string this long would not fit in a DescribeConfigs response.
        if i16::try_from(value.len()).is_err() {
            return Err(invalid("A config value is longer than 32767 bytes.".to_owned()));
        }
        overrides.insert(entry.name.to_string(), value.to_owned());
    }
    config.check_topic_config(&overrides).map_err(invalid)?;
    Ok(overrides)
}

fn requested_assignment(
    topic: &CreatableTopic,
    context: &mut RequestContext<'_, '_>,
) -> Result<ReplicaAssignment, ApiError> {
    let partitions = topic.num_partitions;
    let factor = i32::from(topic.replication_factor);
    if topic.assignments.is_empty() {
        let config = context.config;
        // Since 2.4 (KIP-464), -1 means the broker's default.
        let has_defaults = config.release.has_api(Api::CreateTopics, 4);
        let or_default = |value, default| if value == -1 && has_defaults { default } else { value };
        let live = context.metadata_cache.brokers.iter();
        let brokers = live.map(|(id, (_, rack))| BrokerMetadata { id: *id, rack: rack.clone() });
        assign_new_topic(
            &brokers.collect::<Vec<_>>(),
            or_default(partitions, config.num_partitions),
            or_default(factor, config.replication_factor.into()),
            RackAwareMode::Enforced,
            context.cx,
        )
    } else if factor != -1 || partitions != -1 {
        let message = "Both numPartitions or replicationFactor and replicasAssignments were set. \
                       Both cannot be used at the same time.";
        Err(ApiError::new(error::INVALID_REQUEST, message))
    } else {
        let assignments = topic.assignments.iter();
        Ok(assignments
            .map(|assignment| (assignment.partition_index, assignment.broker_ids.clone()))
            .collect())
    }
}

fn assign_new_topic(
    brokers: &[BrokerMetadata],
    partitions: i32,
    replication_factor: i32,
    racks: RackAwareMode,
    cx: &mut BrokerContext<'_>,
) -> Result<ReplicaAssignment, ApiError> {
    let mut random_index = || cx.rng("assignment").below(brokers.len().max(1) as u64) as u32;
    let start = AssignmentStart {
        start_index: random_index(),
        next_replica_shift: random_index(),
        start_partition_id: 0,
    };
    let mut assigned =
        assign_replicas_to_brokers(brokers, partitions, replication_factor, start, racks)?;
    defect!(cx, AssignsUnevenly => {
        let first = assigned[&0].clone();
        assigned.values_mut().for_each(|replicas| replicas.clone_from(&first));
    });
    Ok(assigned)
}

/// Creates a topic with the broker's defaults.
pub fn auto_create_topic(name: String, context: &mut RequestContext<'_, '_>) -> Operation {
    let partitions = context.config.num_partitions;
    let factor = context.config.replication_factor.into();
    let overrides = SortedMap::new();
    context.store.create_topic(AutoCreatedTopic { name, partitions, factor, overrides })
}

/// Topics have ids since 2.8 (KIP-516).
fn new_topic_id(release: &'static KafkaRelease, cx: &mut BrokerContext<'_>) -> Uuid {
    if release.broker.has_topic_ids { Uuid::random(cx.rng("topic id")) } else { Uuid::ZERO }
}

/// Creates the offsets topic or the transaction state topic if enough brokers are alive
/// (`KafkaApis.createInternalTopic`). Before 0.11, Kafka lowered the replication factor instead
/// (KIP-115).
pub fn create_internal_topic(name: &str, context: &mut RequestContext<'_, '_>) -> Operation {
    let KafkaConfig { group, transaction, .. } = &**context.config;
    let alive =
        u32::try_from(context.store.usable_brokers(context.metadata_cache)).unwrap_or(u32::MAX);
    let mut overrides = SortedMap::new();
    let mut set =
        |key: &str, value: &dyn ToString| overrides.insert(key.to_owned(), value.to_string());
    set("cleanup.policy", &"compact");
    let [for_groups, for_transactions] = context.reported_too_few_brokers;
    let (partitions, required, too_few, reported) = if name == CONSUMER_OFFSETS {
        set("compression.type", &"producer");
        set("segment.bytes", &group.offsets_topic_segment_bytes);
        let mut required = group.offsets_topic_replication_factor;
        defect!(context.cx, UnderReplicatesOffsetsTopic => {
            required = required.min(alive.cast_signed());
        });
        let too_few = BrokerEvent::TooFewBrokersForOffsetsTopic { alive, required };
        (group.offsets_topic_partitions, required, too_few, for_groups)
    } else {
        set("compression.type", &"uncompressed");
        set("segment.bytes", &transaction.topic_segment_bytes);
        set("min.insync.replicas", &transaction.topic_min_insync_replicas);
        set("unclean.leader.election.enable", &false);
        let required = transaction.topic_replication_factor;
        let too_few = BrokerEvent::TooFewBrokersForTransactionTopic { alive, required };
        (transaction.topic_partitions, required, too_few, for_transactions)
    };
    if i64::from(alive) < i64::from(required) {
        // Report only when the broker count changes. Kafka logs this for every request, which is
        // every 100 ms for each waiting client.
        if reported.replace(alive) != Some(alive) {
            context.cx.emit(too_few);
        }
        return ZkCall::Done(Err(error::COORDINATOR_NOT_AVAILABLE.into()));
    }
    let name = name.to_owned();
    let factor = required;
    context.store.create_topic(AutoCreatedTopic { name, partitions, factor, overrides })
}

pub fn create_topic(topic: AutoCreatedTopic, config: Arc<KafkaConfig>) -> Operation {
    let AutoCreatedTopic { name, partitions, factor, overrides } = topic;
    ZkCall::request(get_children(znode::BROKER_IDS, false), move |reply, context| {
        if let Err(error) = reply {
            return zk_failed(error);
        }
        let brokers = registered_brokers(&reply, context.metadata_cache);
        let racks = RackAwareMode::Safe;
        match assign_new_topic(&brokers, partitions, factor, racks, context.cx) {
            Ok(assignment) => {
                let release = config.release;
                let config = overrides;
                let id = new_topic_id(release, context.cx);
                NewTopic { name, id, config, assignment, validate_only: false, release }.create()
            }
            Err(error) => ZkCall::Done(Err(error)),
        }
    })
}

struct NewTopic {
    name: String,
    id: Uuid,
    config: TopicConfigOverrides,
    assignment: ReplicaAssignment,
    validate_only: bool,
    release: &'static KafkaRelease,
}

impl NewTopic {
    fn create(self) -> Operation {
        if let Some(message) = topic_names::topic_name_error(&self.name) {
            return failed(error::INVALID_TOPIC_EXCEPTION, message);
        }
        let request = exists(znode::topic_path(&self.name), false);
        ZkCall::request(request, |reply, _| match reply {
            Ok(_) => self.already_exists(),
            Err(ErrorCode(NO_NODE)) if topic_names::has_collision_chars(&self.name) => {
                self.check_collisions()
            }
            Err(ErrorCode(NO_NODE)) => self.write(),
            Err(error) => zk_failed(error),
        })
    }

    fn already_exists(self) -> Operation {
        failed(error::TOPIC_ALREADY_EXISTS, format!("Topic '{}' already exists.", self.name))
    }

    fn check_collisions(self) -> Operation {
        ZkCall::request(get_children(znode::TOPICS, false), |reply, _| {
            if let Err(error) = reply {
                return zk_failed(error);
            }
            let topics = children(&reply);
            if topics.iter().any(|name| **name == *self.name) {
                return self.already_exists();
            }
            let collides = |name: &&str| topic_names::has_collision(name, &self.name);
            let colliding: Vec<_> = topics.iter().map(|name| &**name).filter(collides).collect();
            if colliding.is_empty() {
                return self.write();
            }
            let name = &self.name;
            let others = colliding.join(", ");
            let message = format!("Topic '{name}' collides with existing topics: {others}");
            failed(error::INVALID_TOPIC_EXCEPTION, message)
        })
    }

    fn write(self) -> Operation {
        let Self { name, id, config, assignment, validate_only, release } = self;
        if let Some(error) = validate_replica_assignment(&assignment) {
            return ZkCall::Done(Err(error));
        }
        let json = znode::reassigning_topic_json(id, &assignment, &SortedMap::new(), release);
        let created = OperationResult::Partitions(assignment, config.clone());
        if validate_only {
            return done(created);
        }
        set_or_create_config(znode::config_path(&name), &config, move || {
            write_znode(create(znode::topic_path(&name), Some(json)), move |reply| match reply {
                Ok(()) => done(created),
                Err(ErrorCode(NODE_EXISTS)) => {
                    failed(error::TOPIC_ALREADY_EXISTS, format!("topic {name} already exists"))
                }
                Err(error) => zk_failed(error),
            })
        })
    }
}

/// Since version 5 (KIP-525), the response also describes the new topic.
fn topic_result(
    topic: ResourceResult,
    version: i16,
    configs: ConfigHelper<'_>,
) -> CreatableTopicResult {
    let (name, result) = topic;
    let (code, message) = error_and_message(&result);
    let mut response = CreatableTopicResult::default()
        .with_name(m::TopicName(name.into()))
        .with_error_code(code)
        .with_error_message(message)
        .with_num_partitions(-1)
        .with_replication_factor(-1);
    if version >= 5
        && let Ok(OperationResult::Partitions(partitions, overrides)) = &result
    {
        let replicas = partitions.values().next().map_or(0, Vec::len);
        response.num_partitions = i32::try_from(partitions.len()).unwrap_or(i32::MAX);
        response.replication_factor = i16::try_from(replicas).unwrap_or(i16::MAX);
        response.configs = Some(created_topic_configs(overrides, configs));
    }
    response
}

pub fn created_topic_configs(
    overrides: &TopicConfigOverrides,
    configs: ConfigHelper<'_>,
) -> Vec<CreatableTopicConfigs> {
    let entries = configs.topic_entries(overrides).into_iter().map(|entry| {
        CreatableTopicConfigs::default()
            .with_name(entry.name)
            .with_value(entry.value)
            .with_config_source(entry.config_source)
    });
    entries.collect()
}
