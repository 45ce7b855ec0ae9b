//! A request to the admin manager. Each request consists of one operation per resource (such as a
//! topic) and a function that builds the response.
use std::sync::Arc;

use kafka_wire::id::BrokerId;
use kafka_wire::messages::StrBytes;
use kafka_wire::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use kafka_wire::{ApiError, Response, error};
use kafka_wire::{messages as m, topic_names};
use machine::SortedMap;
use zookeeper::error_code::{self, NO_NODE, NODE_EXISTS};
use zookeeper::wire::client::{MAX_REQUEST_FRAME, MultiOp, Response as ZkResponse};

use super::replica_assignment::{BrokerMetadata, ReplicaAssignment};
use crate::config::KafkaConfig;
use crate::event::BrokerContext;
use crate::metadata_cache::MetadataCache;
use crate::zk::ZkError::ErrorCode;
use crate::zk::requests::{children, create, set_data, write};
use crate::zk::{KafkaZkClient, ZkCall, ZkError, znode};

/// The parts of the broker that the admin manager can use while it handles an input.
pub struct AdminDependencies<'a> {
    pub zk_client: &'a mut KafkaZkClient,
    pub metadata_cache: &'a MetadataCache,
    /// If false, topic creation and deletion fail with NOT_CONTROLLER.
    pub is_controller: bool,
    /// Whether automatic topic creation is forwarded to the controller, as it is during a
    /// migration.
    pub forwards_creation: bool,
}

/// The control plane operations that Metadata, FindCoordinator and DescribeConfigs requests need.
pub trait TopicStore {
    /// The number of brokers that can host replicas of a new topic.
    fn usable_brokers(&self, metadata: &MetadataCache) -> usize;
    fn create_topic(&mut self, topic: AutoCreatedTopic) -> Operation;
    /// Reads a topic's config overrides. The operation yields [`OperationResult::Config`].
    fn read_config(&self, topic: &str) -> Operation;
}

/// A topic that is created automatically because a client requested it.
pub struct AutoCreatedTopic {
    pub name: String,
    pub partitions: i32,
    pub factor: i32,
    pub overrides: TopicConfigOverrides,
}

impl AutoCreatedTopic {
    /// Adds the topic to `to_create`, which is forwarded to the controller. The client has to
    /// retry.
    pub fn forward(self, to_create: &mut Vec<CreatableTopic>) -> Operation {
        if topic_names::topic_name_error(&self.name).is_some() {
            return Operation::Done(Err(error::INVALID_TOPIC_EXCEPTION.into()));
        }
        let configs = self.overrides.into_iter().map(|(name, value)| {
            CreatableTopicConfig::default().with_name(name.into()).with_value(Some(value.into()))
        });
        to_create.push(
            CreatableTopic::default()
                .with_name(m::TopicName(self.name.into()))
                .with_num_partitions(self.partitions)
                .with_replication_factor(i16::try_from(self.factor).unwrap_or(i16::MAX))
                .with_configs(configs.collect()),
        );
        Operation::Done(Err(error::UNKNOWN_TOPIC_OR_PARTITION.into()))
    }
}

/// The broker state that is available when request handling starts.
pub struct RequestContext<'a, 'c> {
    pub version: i16,
    pub config: &'a Arc<KafkaConfig>,
    pub metadata_cache: &'a MetadataCache,
    pub is_controller: bool,
    pub store: &'a mut dyn TopicStore,
    /// For each internal topic, the number of live brokers in the last report that there were too
    /// few to create the topic.
    pub reported_too_few_brokers: &'a mut [Option<u32>; 2],
    pub cx: &'a mut BrokerContext<'c>,
}

/// The result of the operation on one resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OperationResult {
    Done,
    /// A topic was created or partitions were added. Holds the full replica assignment and, for a
    /// new topic, the config overrides.
    Partitions(ReplicaAssignment, TopicConfigOverrides),
    /// The topic's config overrides.
    Config(TopicConfigOverrides),
}

pub type TopicConfigOverrides = SortedMap<String, String>;

/// The ZooKeeper requests for one resource.
pub type Operation = ZkCall<OperationResult, ApiError>;

pub fn done(result: OperationResult) -> Operation {
    ZkCall::Done(Ok(result))
}

pub fn failed(code: i16, message: impl Into<String>) -> Operation {
    ZkCall::Done(Err(ApiError::new(code, message)))
}

/// Fails the operation with a ZooKeeper error that has no corresponding Kafka error.
pub fn zk_failed(error: ZkError) -> Operation {
    let message = match error {
        ZkError::ErrorCode(code) => format!("ZooKeeper: {}", error_code::describe(code)),
        ZkError::SessionExpired => {
            "Session expired either before or while waiting for connection".to_owned()
        }
    };
    failed(error::UNKNOWN_SERVER_ERROR, message)
}

/// Writes a znode. Data that exceeds the limit is rejected here: ZooKeeper would close the
/// connection, and Kafka would retry the request forever.
pub fn write_znode(
    operation: MultiOp,
    then: impl FnOnce(Result<(), ZkError>) -> Operation + Send + 'static,
) -> Operation {
    if let MultiOp::Create { data: Some(data), .. } | MultiOp::SetData { data: Some(data), .. } =
        &operation
        && data.len() + 1024 >= MAX_REQUEST_FRAME
    {
        let message = format!("{} bytes do not fit into a znode", data.len());
        return failed(error::UNKNOWN_SERVER_ERROR, message);
    }
    ZkCall::request(write(operation), |reply, _| then(reply.map(drop)))
}

/// Writes the config of a topic or a broker (`setOrCreateEntityConfigs`).
pub fn set_or_create_config(
    path: Arc<str>,
    config: &TopicConfigOverrides,
    then: impl FnOnce() -> Operation + Send + 'static,
) -> Operation {
    let json = znode::config_json(config);
    write_znode(set_data(path.clone(), json.clone(), -1), move |reply| match reply {
        Ok(()) => then(),
        Err(ErrorCode(NO_NODE)) => write_znode(create(path, Some(json)), |reply| match reply {
            Ok(()) | Err(ErrorCode(NODE_EXISTS)) => then(),
            Err(error) => zk_failed(error),
        }),
        Err(error) => zk_failed(error),
    })
}

/// The registered brokers, with their racks from the metadata cache.
pub fn registered_brokers(
    reply: &Result<ZkResponse, ZkError>,
    metadata: &MetadataCache,
) -> Vec<BrokerMetadata> {
    let ids = children(reply);
    let ids = ids.iter().filter_map(|id| id.parse().ok().map(BrokerId));
    let rack = |id| metadata.brokers.get(&id).and_then(|(_, rack)| rack.clone());
    let mut brokers: Vec<_> = ids.map(|id| BrokerMetadata { id, rack: rack(id) }).collect();
    brokers.sort();
    // `1` and `01` are distinct znodes with the same broker id. Replica assignment cannot succeed
    // if a broker is listed twice.
    brokers.dedup();
    brokers
}

/// Builds one operation per topic for a request that only the controller can execute. Duplicate
/// topic names fail.
pub fn controller_operations<'a, T>(
    topics: &'a [T],
    name: impl Fn(&'a T) -> &'a str,
    duplicate_message: &str,
    context: &mut RequestContext<'_, '_>,
    operation: impl Fn(&'a T, &mut RequestContext<'_, '_>) -> Result<Operation, ApiError>,
) -> Vec<(String, Operation)> {
    let mut counts: SortedMap<&str, usize> = SortedMap::new();
    for topic in topics {
        *counts.entry(name(topic)).or_default() += 1;
    }
    let mut operations = Vec::new();
    for topic in topics {
        let operation = match counts.remove(name(topic)) {
            None => continue,
            Some(_) if !context.is_controller => Err(error::NOT_CONTROLLER.into()),
            Some(1) => operation(topic, context),
            Some(_) => Err(ApiError::new(error::INVALID_REQUEST, duplicate_message)),
        };
        operations.push((
            name(topic).to_owned(),
            operation.unwrap_or_else(|error| ZkCall::Done(Err(error))),
        ));
    }
    operations
}

/// The name of a resource, and the result of its operation.
pub type ResourceResult = (String, Result<OperationResult, ApiError>);

pub struct AdminRequest {
    pub operations: Vec<(String, Operation)>,
    /// How long the response may wait, in ms, until the metadata cache reflects the operations.
    /// `None` if it does not wait.
    pub timeout_ms: Option<i32>,
    pub respond: Responder,
}

impl AdminRequest {
    /// Creates a request that has no operations and a fixed response.
    pub fn with_fixed_response(response: impl Into<Response>) -> Self {
        let response = response.into();
        Self { operations: Vec::new(), timeout_ms: None, respond: Box::new(|_, _, _| response) }
    }
}

/// Builds the response from the results, which are in the order of the operations.
pub type Responder =
    Box<dyn FnOnce(Vec<ResourceResult>, &KafkaConfig, &MetadataCache) -> Response + Send>;

/// The error code and message for a response.
pub fn error_and_message<T>(result: &Result<T, ApiError>) -> (i16, Option<StrBytes>) {
    match result {
        Ok(_) => (error::NONE, None),
        Err(ApiError { code, message }) => (*code, message.clone().map(StrBytes::from_string)),
    }
}
