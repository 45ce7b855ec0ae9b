//! AlterConfigs, which replaces all configs of a topic or broker, and IncrementalAlterConfigs
//! (KIP-339), which leaves unlisted configs unchanged. In ZooKeeper mode, any broker can write the
//! new configs and the change notification.

use std::collections::BTreeSet;
use std::sync::Arc;

use kafka_wire::messages as m;
use kafka_wire::{ApiError, Response, error};
use m::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use machine::SortedMap;
use zookeeper::error_code::{NO_NODE, NODE_EXISTS};

use super::admin_request::{
    AdminRequest, Operation, OperationResult, RequestContext, done, error_and_message, failed,
    set_or_create_config, write_znode, zk_failed,
};
use crate::config::definition::{ConfigType, Setting};
use crate::config::keys::broker_key;
use crate::config::{ConfigResource, DynamicBrokerConfig, KafkaConfig};
use crate::event::BrokerEvent;
use crate::zk::ZkError::ErrorCode;
use crate::zk::requests::{create, create_sequential, data_and_stat, get_data};
use crate::zk::{ZkCall, znode};

/// `AlterConfigOp.OpType`
const SET: i8 = 0;
const DELETE: i8 = 1;
const APPEND: i8 = 2;
const SUBTRACT: i8 = 3;

/// The maximum number of changes per resource, far more than any resource has configs. A real
/// broker has no limit.
const CHANGES_MAX: usize = 1000;

type Configs = SortedMap<String, String>;

/// An AlterConfigs or IncrementalAlterConfigs request.
pub struct ConfigChanges {
    pub resources: Vec<AlterConfigsResource>,
    pub is_incremental: bool,
    pub validate_only: bool,
}

impl From<&m::AlterConfigsRequest> for ConfigChanges {
    fn from(request: &m::AlterConfigsRequest) -> Self {
        let resources = request.resources.iter().map(|resource| {
            let changes = resource.configs.iter().map(|entry| {
                AlterableConfig::default()
                    .with_name(entry.name.clone())
                    .with_value(entry.value.clone())
            });
            AlterConfigsResource::default()
                .with_resource_type(resource.resource_type)
                .with_resource_name(resource.resource_name.clone())
                .with_configs(changes.collect())
        });
        let validate_only = request.validate_only;
        Self { resources: resources.collect(), is_incremental: false, validate_only }
    }
}

impl From<&m::IncrementalAlterConfigsRequest> for ConfigChanges {
    fn from(request: &m::IncrementalAlterConfigsRequest) -> Self {
        let validate_only = request.validate_only;
        Self { resources: request.resources.clone(), is_incremental: true, validate_only }
    }
}

impl ConfigChanges {
    /// Builds the response from one result per resource.
    pub fn response<T>(&self, results: impl Iterator<Item = Result<T, ApiError>>) -> Response {
        macro_rules! response {
            ($kind:ident) => {{
                let mut response = m::$kind::default();
                response.responses.resize_with(self.resources.len(), Default::default);
                let entries = response.responses.iter_mut().zip(&self.resources);
                for ((resource_response, resource), result) in entries.zip(results) {
                    resource_response.resource_type = resource.resource_type;
                    resource_response.resource_name = resource.resource_name.clone();
                    (resource_response.error_code, resource_response.error_message) =
                        error_and_message(&result);
                }
                response.into()
            }};
        }
        if self.is_incremental {
            response!(IncrementalAlterConfigsResponse)
        } else {
            response!(AlterConfigsResponse)
        }
    }
}

/// Returns the configs with the changes applied (`prepareIncrementalConfigs`). An unset list config
/// starts from its default value. Kafka failed in that case before KAFKA-9644.
pub fn apply_changes(
    mut configs: Configs,
    changes: &[AlterableConfig],
    resource: &ConfigResource,
    broker: &KafkaConfig,
) -> Result<Configs, ApiError> {
    let invalid = |message| Err(ApiError::new(error::INVALID_REQUEST, message));
    if changes.len() > CHANGES_MAX {
        return invalid(format!("More than {CHANGES_MAX} configs."));
    }
    let mut seen = BTreeSet::new();
    for change in changes {
        let name = change.name.as_str();
        if !seen.insert(name) {
            return invalid(format!("Error due to duplicate config keys : {name}"));
        }
        let old = configs.remove(name);
        let new = match (change.config_operation, change.value.as_deref()) {
            (DELETE, _) => continue,
            (_, None) => return invalid(format!("Null value not supported for : {name}")),
            (SET, Some(value)) => value.to_owned(),
            (operation @ (APPEND | SUBTRACT), Some(items)) => {
                let Some(default) = default_of_list(name, resource, broker) else {
                    let verb = if operation == APPEND { "append" } else { "subtract" };
                    let message =
                        format!("Config value {verb} is not allowed for config key: {name}");
                    return Err(ApiError::new(broker.release.broker.invalid_config_error, message));
                };
                change_list(&old.unwrap_or(default), items, operation == APPEND)
            }
            (other, _) => return invalid(format!("Unknown config operation: {other}")),
        };
        // A string this long would not fit in a DescribeConfigs response.
        if i16::try_from(new.len().max(name.len())).is_err() {
            return invalid("A config value is longer than 32767 bytes.".to_owned());
        }
        configs.insert(name.to_owned(), new);
    }
    Ok(configs)
}

/// The default value of a list config, or `None` if the config is not a list.
fn default_of_list(name: &str, resource: &ConfigResource, broker: &KafkaConfig) -> Option<String> {
    let is_list =
        |setting: &Setting| setting.nearest(broker.release.into()).config_type == ConfigType::List;
    if let ConfigResource::Topic(_) = resource {
        broker.topic_keys().find(|key| key.name == name && is_list(key.setting()))?;
        broker.topic_defaults.get(name)
    } else {
        let key = broker_key(name).filter(|key| is_list(key.setting))?;
        key.default(broker.release).map(str::to_owned)
    }
}

fn change_list(list: &str, items: &str, appends: bool) -> String {
    let mut list: Vec<_> = list.split(',').filter(|item| !item.is_empty()).collect();
    if appends {
        let mut seen = BTreeSet::new();
        list.extend(items.split(','));
        list.retain(|item| seen.insert(*item));
    } else {
        let removed: BTreeSet<_> = items.split(',').collect();
        list.retain(|item| !removed.contains(item));
    }
    list.join(",")
}

// -- ZooKeeper mode

pub fn alter_configs(request: ConfigChanges, context: &RequestContext<'_, '_>) -> AdminRequest {
    let operations = request.resources.iter().map(|resource| {
        let operation = alter(resource, &request, context);
        (
            resource.resource_name.to_string(),
            operation.unwrap_or_else(|error| ZkCall::Done(Err(error))),
        )
    });
    AdminRequest {
        operations: operations.collect(),
        timeout_ms: None,
        respond: Box::new(move |results, _, _| {
            request.response(results.into_iter().map(|(_, result)| result))
        }),
    }
}

fn alter(
    requested: &AlterConfigsResource,
    request: &ConfigChanges,
    context: &RequestContext<'_, '_>,
) -> Result<Operation, ApiError> {
    let resource = ConfigResource::parse(requested.resource_type, &requested.resource_name)?;
    let resource = resource.check_broker(context.config.id)?;
    if let ConfigResource::Topic(topic) = &resource
        && !context.metadata_cache.topics.contains_key(topic.as_str())
    {
        let message = format!("The topic '{topic}' does not exist.");
        return Err(ApiError::new(error::UNKNOWN_TOPIC_OR_PARTITION, message));
    }
    let changes = requested.configs.clone();
    let broker = context.config.clone();
    let validate_only = request.validate_only;
    let target = resource.clone();
    let change = move |old| match apply_changes(old, &changes, &target, &broker) {
        Ok(new) => change_configs(&target, &new, validate_only, &broker),
        Err(error) => ZkCall::Done(Err(error)),
    };
    Ok(if request.is_incremental { read_configs(resource, change) } else { change(Configs::new()) })
}

pub fn read_configs(
    resource: ConfigResource,
    then: impl FnOnce(Configs) -> Operation + Send + 'static,
) -> Operation {
    ZkCall::request(get_data(znode::resource_config_path(&resource), false), |reply, context| {
        let own = data_and_stat(&reply).and_then(|(json, _)| znode::config_from_json(json));
        match reply {
            Err(error) if error != ErrorCode(NO_NODE) => zk_failed(error),
            _ => {
                let own = own.unwrap_or_default();
                if let ConfigResource::Topic(topic) = resource {
                    let topic = Arc::from(topic);
                    context.cx.emit(BrokerEvent::ConfigRead { topic, read: own.clone().into() });
                }
                then(own)
            }
        }
    })
}

/// `AdminZkClient.changeConfigs`
fn change_configs(
    resource: &ConfigResource,
    configs: &Configs,
    validate_only: bool,
    broker: &KafkaConfig,
) -> Operation {
    if let ConfigResource::Topic(topic) = resource {
        if let Err(message) = broker.check_topic_config(configs) {
            if configs.keys().any(|name| broker.topic_keys().all(|key| key.name != name)) {
                return failed(error::INVALID_CONFIG, message);
            }
            let resource = format!("ConfigResource(type=TOPIC, name='{topic}')");
            let message = format!("Invalid config value for resource {resource}: {message}");
            return failed(broker.release.broker.invalid_config_error, message);
        }
    } else if let Err(message) = DynamicBrokerConfig::validate(configs, broker) {
        return failed(error::INVALID_REQUEST, message);
    }
    if validate_only {
        return done(OperationResult::Done);
    }
    let notification = znode::config_change_json(resource);
    let write = set_or_create_config(znode::resource_config_path(resource), configs, || {
        write_znode(create(znode::CONFIG_CHANGES, None), |reply| match reply {
            Ok(()) | Err(ErrorCode(NODE_EXISTS)) => {
                let notify = create_sequential(znode::config_change_prefix(), notification);
                write_znode(notify, |reply| match reply {
                    Ok(()) => done(OperationResult::Done),
                    Err(error) => zk_failed(error),
                })
            }
            Err(error) => zk_failed(error),
        })
    });
    if broker.migration.is_none() {
        return write;
    }
    // If a KRaft controller has taken over and this broker does not know yet, the metadata
    // migration would miss a direct write (KAFKA-16539).
    ZkCall::request(get_data(znode::CONTROLLER, false), |reply, _| match data_and_stat(&reply) {
        Some((json, _)) if znode::is_broker_in_control(json) => write,
        _ => failed(error::STALE_CONTROLLER_EPOCH, "Cannot set entity configs directly".to_owned()),
    })
}
