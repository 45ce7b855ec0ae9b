//! The APIs that are served from the metadata cache and ZooKeeper: Metadata and FindCoordinator
//! (which may create topics), CreateTopics, DeleteTopics, CreatePartitions, and the config and ACL
//! APIs (`AdminManager`).
//!
//! A request occupies its request handler until ZooKeeper has replied to all its operations. Then
//! it may be delayed, without a handler, until the metadata cache reflects the result.

mod acls;
mod admin_request;
mod alter_configs;
mod create_partitions;
mod create_topics;
mod delete_topics;
mod describe_cluster;
mod describe_configs;
mod find_coordinator;
mod list_config_resources;
mod replica_assignment;
mod topic_metadata;
use std::sync::Arc;

use kafka_wire::id::BrokerId;
use kafka_wire::messages::create_topics_request::CreatableTopic;
use kafka_wire::{ApiError, Request, Response, error};
use machine::{Duration, Instant, SortedMap};
use zookeeper::wire::client::Response as ZkResponse;

use crate::config::{ConfigResource, KafkaConfig};
use crate::event::BrokerContext;
use crate::metadata_cache::MetadataCache;
use crate::replica::RequestId;
use crate::zk::{CallContext, Continuation, RequestOwner, ZkCall, ZkError};
use admin_request::{AdminRequest, ResourceResult, Responder};

pub use acls::TOPIC_OPERATIONS;
pub use admin_request::{
    AdminDependencies, AutoCreatedTopic, Operation, OperationResult, RequestContext, TopicStore,
    error_and_message,
};
pub use alter_configs::{ConfigChanges, apply_changes};
pub use create_topics::{created_topic_configs, requested_config};
pub use delete_topics::topics_to_delete;
pub use describe_cluster::{EndpointType, describe_cluster};
pub use describe_configs::ConfigHelper;

/// The outputs of the admin manager, which the broker handles.
#[derive(Clone, Debug, PartialEq)]
pub enum AdminOutput {
    Response(RequestId, Response),
    /// The request waits for the metadata cache and releases its request handler.
    Delayed(RequestId),
    CreateTopic(CreatableTopic),
}

pub struct AdminManager {
    config: Arc<KafkaConfig>,
    last_zk_request: u64,
    /// Requests waiting for a ZooKeeper reply, keyed by ZooKeeper request number.
    awaiting_zk: SortedMap<u64, (PendingRequest, Continuation<OperationResult, ApiError>)>,
    /// Requests waiting for the metadata cache, with their deadlines.
    delayed: Vec<(PendingRequest, Instant)>,
    outputs: Vec<AdminOutput>,
    reported_too_few_brokers: [Option<u32>; 2],
}

struct PendingRequest {
    id: RequestId,
    timeout_ms: Option<i32>,
    respond: Responder,
    /// The resource whose operation is in progress.
    current: String,
    operations: std::vec::IntoIter<(String, Operation)>,
    results: Vec<ResourceResult>,
}

impl AdminManager {
    pub fn new(config: &KafkaConfig) -> Self {
        Self {
            config: Arc::new(config.clone()),
            last_zk_request: 0,
            awaiting_zk: SortedMap::new(),
            delayed: Vec::new(),
            outputs: Vec::new(),
            reported_too_few_brokers: [None; 2],
        }
    }

    pub fn wake_at(&self) -> Option<Instant> {
        self.delayed.iter().map(|(_, deadline)| *deadline).min()
    }

    pub fn has_outputs(&self) -> bool {
        !self.outputs.is_empty()
    }

    pub fn take_outputs(&mut self) -> Vec<AdminOutput> {
        std::mem::take(&mut self.outputs)
    }

    /// `listener` is the name of the listener that the client connected to.
    pub fn handle_request(
        &mut self,
        id: RequestId,
        request: Request,
        version: i16,
        listener: &str,
        dependencies: &mut AdminDependencies<'_>,
        cx: &mut BrokerContext<'_>,
    ) {
        let AdminDependencies { metadata_cache, is_controller, .. } = *dependencies;
        let config = &self.config;
        let reported_too_few_brokers = &mut self.reported_too_few_brokers;
        let mut store =
            ZkTopicStore { config, forwarded: dependencies.forwards_creation.then(Vec::new) };
        let context = &mut RequestContext {
            store: &mut store,
            version,
            config,
            metadata_cache,
            is_controller,
            reported_too_few_brokers,
            cx,
        };
        let AdminRequest { operations, timeout_ms, respond } =
            begin_request(request, listener, context);
        self.outputs.extend(store.forwarded.into_iter().flatten().map(AdminOutput::CreateTopic));
        let current = String::new();
        let operations = operations.into_iter();
        let results = Vec::new();
        let pending = PendingRequest { id, timeout_ms, respond, current, operations, results };
        self.advance(pending, None, dependencies, cx);
    }

    pub fn zk_reply(
        &mut self,
        number: u64,
        reply: Result<ZkResponse, ZkError>,
        dependencies: &mut AdminDependencies<'_>,
        cx: &mut BrokerContext<'_>,
    ) {
        let Some((request, continuation)) = self.awaiting_zk.remove(&number) else { return };
        let session = dependencies.zk_client.session();
        let metadata_cache = dependencies.metadata_cache;
        let operation = continuation(reply, &mut CallContext { session, metadata_cache, cx });
        self.advance(request, Some(operation), dependencies, cx);
    }

    /// Executes operations until one blocks on ZooKeeper. After the last operation, sends the
    /// response or waits for the metadata cache.
    fn advance(
        &mut self,
        mut request: PendingRequest,
        mut operation: Option<Operation>,
        dependencies: &mut AdminDependencies<'_>,
        cx: &mut BrokerContext<'_>,
    ) {
        loop {
            match operation.take() {
                Some(ZkCall::Done(result)) => {
                    request.results.push((std::mem::take(&mut request.current), result));
                }
                Some(ZkCall::Request(zk_request, continuation)) => {
                    self.last_zk_request += 1;
                    let owner = RequestOwner::Admin(self.last_zk_request);
                    dependencies.zk_client.submit(owner, zk_request, cx);
                    self.awaiting_zk.insert(self.last_zk_request, (request, continuation));
                    return;
                }
                None => {}
            }
            let Some((name, next)) = request.operations.next() else { break };
            request.current = name;
            operation = Some(next);
        }
        match request.timeout_ms {
            Some(timeout_ms) if timeout_ms > 0 && !request.is_visible(dependencies) => {
                self.outputs.push(AdminOutput::Delayed(request.id));
                let timeout = Duration::from_millis(timeout_ms.unsigned_abs().into());
                self.delayed.push((request, cx.now() + timeout));
            }
            _ => self.respond(request, dependencies),
        }
    }

    /// Responds to requests whose results are in the metadata cache, or whose timeout has passed.
    pub fn complete_delayed(&mut self, dependencies: &AdminDependencies<'_>, now: Instant) {
        let is_complete = |(request, deadline): &mut (PendingRequest, _)| {
            *deadline <= now || request.is_visible(dependencies)
        };
        for (request, _) in self.delayed.extract_if(.., is_complete).collect::<Vec<_>>() {
            self.respond(request, dependencies);
        }
    }

    fn respond(&mut self, request: PendingRequest, dependencies: &AdminDependencies<'_>) {
        let PendingRequest { id, timeout_ms, respond, mut results, .. } = request;
        if let Some(timeout_ms) = timeout_ms {
            for (name, result) in &mut results {
                let is_visible = is_visible(name, result, dependencies.metadata_cache);
                if result.is_ok() && !(timeout_ms > 0 && is_visible) {
                    *result = Err(error::REQUEST_TIMED_OUT.into());
                }
            }
        }
        let response = respond(results, &self.config, dependencies.metadata_cache);
        self.outputs.push(AdminOutput::Response(id, response));
    }
}

fn begin_request(
    request: Request,
    listener: &str,
    context: &mut RequestContext<'_, '_>,
) -> AdminRequest {
    match request {
        Request::Metadata(body) => topic_metadata::metadata(&body, listener, context),
        Request::DescribeCluster(body) => AdminRequest::with_fixed_response(
            describe_cluster::describe_brokers(&body, listener, context.metadata_cache),
        ),
        Request::FindCoordinator(body) => {
            find_coordinator::find_coordinator(&body, listener, context)
        }
        Request::CreateTopics(body) => create_topics::create_topics(&body, context),
        Request::CreatePartitions(body) => create_partitions::create_partitions(&body, context),
        Request::DeleteTopics(body) => delete_topics::delete_topics(&body, context),
        Request::DescribeConfigs(body) => describe_configs::describe_configs(body, context),
        Request::AlterConfigs(body) => alter_configs::alter_configs((&body).into(), context),
        Request::IncrementalAlterConfigs(body) => {
            alter_configs::alter_configs((&body).into(), context)
        }
        Request::ListConfigResources(body) => {
            AdminRequest::with_fixed_response(list_config_resources::list_config_resources(
                &body,
                context.version,
                context.metadata_cache,
            ))
        }
        Request::DescribeAcls(_) => acls::describe_acls(),
        Request::CreateAcls(body) => acls::create_acls(&body),
        Request::DeleteAcls(body) => acls::delete_acls(&body),
        other => unreachable!("{} is handled elsewhere", other.api().name()),
    }
}

/// Responds to a read-only request immediately, using a store that never blocks.
pub fn respond_immediately(
    request: Request,
    listener: &str,
    context: &mut RequestContext<'_, '_>,
) -> Response {
    let AdminRequest { operations, respond, .. } = begin_request(request, listener, context);
    let results = operations.into_iter().map(|(name, operation)| match operation {
        ZkCall::Done(result) => (name, result),
        ZkCall::Request(..) => unreachable!("the store never blocks"),
    });
    respond(results.collect(), context.config, context.metadata_cache)
}

struct ZkTopicStore<'a> {
    config: &'a Arc<KafkaConfig>,
    /// The topics to forward to the controller for creation, or `None` if this broker creates
    /// topics itself.
    forwarded: Option<Vec<CreatableTopic>>,
}

impl TopicStore for ZkTopicStore<'_> {
    fn usable_brokers(&self, metadata: &MetadataCache) -> usize {
        metadata.brokers.len()
    }

    fn create_topic(&mut self, topic: AutoCreatedTopic) -> Operation {
        match &mut self.forwarded {
            Some(forwarded) => topic.forward(forwarded),
            None => create_topics::create_topic(topic, self.config.clone()),
        }
    }

    fn read_config(&self, topic: &str) -> Operation {
        alter_configs::read_configs(ConfigResource::Topic(topic.to_owned()), |own| {
            ZkCall::Done(Ok(OperationResult::Config(own)))
        })
    }
}

impl PendingRequest {
    fn is_visible(&self, dependencies: &AdminDependencies<'_>) -> bool {
        let mut results = self.results.iter();
        results.all(|(name, result)| is_visible(name, result, dependencies.metadata_cache))
    }
}

/// Whether the metadata cache reflects a result: all partitions have leaders, or the topic no
/// longer exists.
fn is_visible(
    name: &str,
    result: &Result<OperationResult, ApiError>,
    metadata: &MetadataCache,
) -> bool {
    match result {
        Err(_) => true,
        Ok(OperationResult::Partitions(partitions, _)) => partitions.keys().all(|partition| {
            let known = metadata.partition_metadata(name, *partition);
            known.is_some_and(|known| known.leader != BrokerId::NONE)
        }),
        Ok(_) => !metadata.topics.contains_key(name),
    }
}
