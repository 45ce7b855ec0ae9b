//! DescribeConfigs, AlterConfigs and IncrementalAlterConfigs. Topic configs are stored in
//! ZooKeeper; broker configs are those the broker was started with. Dynamic broker configs
//! (KIP-226) are not modelled.

use std::collections::BTreeSet;
use std::sync::Arc;

use kafka_wire::error;
use kafka_wire::messages as m;
use kafka_wire::messages::StrBytes;
use m::alter_configs_request::AlterConfigsResource;
use m::alter_configs_response::AlterConfigsResourceResponse;
use m::describe_configs_request::DescribeConfigsResource;
use m::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResult, DescribeConfigsSynonym,
};
use m::incremental_alter_configs_request::AlterableConfig;
use machine::SortedMap;
use zookeeper::error_code::{NO_NODE, NODE_EXISTS};

use super::admin_request::{
    AdminRequest, Operation, OperationResult, RequestContext, TopicConfigOverrides, done,
    error_and_message, failed, set_or_create_config, write_znode, zk_failed,
};
use crate::config::keys::{BROKER_KEYS, broker_key};
use crate::config::{KafkaConfig, TOPIC_KEYS, topic_key};
use crate::event::BrokerEvent;
use crate::topic_names;
use crate::zk::ZkError::ErrorCode;
use crate::zk::requests::{create, create_sequential, data_and_stat, get_data};
use crate::zk::{ZkCall, znode};

/// `ConfigResource.Type`
const TOPIC: i8 = 2;
const BROKER: i8 = 4;

/// `ConfigSource`
const TOPIC_CONFIG: i8 = 1;
const DYNAMIC_DEFAULT_BROKER_CONFIG: i8 = 3;
const STATIC_BROKER_CONFIG: i8 = 4;
const DEFAULT_CONFIG: i8 = 5;

/// `AlterConfigOp.OpType`
const SET: i8 = 0;
const DELETE: i8 = 1;
const APPEND: i8 = 2;
const SUBTRACT: i8 = 3;

/// Far more changes of one resource than it has configs. A real broker has no limit.
pub const CHANGES_MAX: usize = 1000;

pub fn describe_configs(
    body: &m::DescribeConfigsRequest,
    context: &RequestContext<'_, '_>,
) -> AdminRequest {
    let version = context.version;
    let with_synonyms = body.include_synonyms;
    let resources = body.resources.iter();
    let operations =
        resources.clone().map(|one| (one.resource_name.to_string(), describe(one, context)));
    let wanted: Vec<_> =
        resources.map(|one| (one.resource_type, one.configuration_keys.clone())).collect();
    AdminRequest {
        operations: operations.collect(),
        timeout_ms: None,
        respond: Box::new(move |results, config, _| {
            let results = results.into_iter().zip(wanted).map(|((name, result), (kind, keys))| {
                let (code, message) = error_and_message(&result);
                let entries = match result {
                    Ok(OperationResult::Config(own, defaults)) => {
                        let mut entries = topic_config_entries(&own, config);
                        entries.iter_mut().for_each(|entry| entry.inherit(&defaults));
                        entries
                    }
                    // An empty name means the cluster-wide defaults of brokers, which are always
                    // empty here.
                    Ok(_) if !name.is_empty() => broker_config_entries(config),
                    _ => Vec::new(),
                };
                let is_wanted = |entry: &ConfigEntry| {
                    keys.as_ref().is_none_or(|keys| keys.iter().any(|key| **key == *entry.name))
                };
                let entries = entries.into_iter().filter(is_wanted);
                DescribeConfigsResult::default()
                    .with_error_code(code)
                    .with_error_message(message)
                    .with_resource_type(kind)
                    .with_resource_name(name.into())
                    .with_configs(entries.map(|it| it.describe(version, with_synonyms)).collect())
            });
            m::DescribeConfigsResponse::default().with_results(results.collect()).into()
        }),
    }
}

fn describe(resource: &DescribeConfigsResource, context: &RequestContext<'_, '_>) -> Operation {
    let name = resource.resource_name.as_str();
    let id = context.config.id;
    let message = match resource.resource_type {
        TOPIC => {
            if let Some(message) = topic_names::topic_name_error(name) {
                return failed(error::INVALID_TOPIC_EXCEPTION, message);
            }
            if !context.metadata_cache.topics.contains_key(name) {
                return ZkCall::Done(Err(error::UNKNOWN_TOPIC_OR_PARTITION.into()));
            }
            return context.store.read_config(name);
        }
        BROKER if name.is_empty() || name.parse() == Ok(id.0) => {
            return done(OperationResult::Done);
        }
        BROKER if name.parse::<i32>().is_err() => {
            format!("Broker id must be an integer, but it is: {name}")
        }
        BROKER => {
            format!("Unexpected broker id, expected {id} or empty string, but received {name}")
        }
        other => format!("Unsupported resource type: {other}"),
    };
    failed(error::INVALID_REQUEST, message)
}

pub fn read_topic_config(
    topic: &str,
    then: impl FnOnce(TopicConfigOverrides) -> Operation + Send + 'static,
) -> Operation {
    let topic: Arc<str> = topic.into();
    ZkCall::request(get_data(znode::config_path(&topic), false), |reply, context| {
        let own = data_and_stat(&reply).and_then(|(json, _)| znode::config_from_json(json));
        match reply {
            Err(error) if error != ErrorCode(NO_NODE) => zk_failed(error),
            _ => {
                let own = own.unwrap_or_default();
                context.cx.emit(BrokerEvent::ConfigRead { topic, read: own.clone().into() });
                then(own)
            }
        }
    })
}

/// One config, as returned to clients.
pub struct ConfigEntry {
    pub name: &'static str,
    pub value: Option<String>,
    pub source: i8,
    read_only: bool,
    /// The possible sources of the value, in order of precedence: key, value, source.
    synonyms: Vec<(&'static str, String, i8)>,
}

impl ConfigEntry {
    /// A dynamic default of the cluster comes after the topic's own value, and before all others.
    fn inherit(&mut self, defaults: &TopicConfigOverrides) {
        if let Some(value) = defaults.get(self.name) {
            let place = usize::from(self.source == TOPIC_CONFIG);
            self.synonyms.insert(place, (self.name, value.clone(), DYNAMIC_DEFAULT_BROKER_CONFIG));
            self.value = Some(self.synonyms[0].1.clone());
            self.source = self.synonyms[0].2;
        }
    }

    fn describe(self, version: i16, with_synonyms: bool) -> DescribeConfigsResourceResult {
        let mut result = DescribeConfigsResourceResult::default()
            .with_name(StrBytes::from_static_str(self.name))
            .with_value(self.value.map(Into::into))
            .with_read_only(self.read_only);
        if version == 0 {
            result.is_default = self.source == DEFAULT_CONFIG;
        } else {
            result.config_source = self.source;
        }
        if version > 0 && with_synonyms {
            let synonyms = self.synonyms.into_iter().map(|(name, value, source)| {
                DescribeConfigsSynonym::default()
                    .with_name(StrBytes::from_static_str(name))
                    .with_value(Some(value.into()))
                    .with_source(source)
            });
            result.synonyms = synonyms.collect();
        }
        result
    }
}

/// All configs of a topic with these overrides.
pub fn topic_config_entries(own: &TopicConfigOverrides, config: &KafkaConfig) -> Vec<ConfigEntry> {
    let entries = TOPIC_KEYS.iter().map(|key| {
        let brokers = key.broker_key.map(broker_synonyms).unwrap_or_default();
        let own = own.get(key.name).cloned();
        let mut synonyms: Vec<_> =
            own.iter().map(|value| (key.name, value.clone(), TOPIC_CONFIG)).collect();
        synonyms.extend(brokers.iter().filter_map(|broker| {
            Some((*broker, config.originals.get(*broker)?.clone(), STATIC_BROKER_CONFIG))
        }));
        synonyms.extend(brokers.iter().filter_map(|broker| {
            let default = broker_key(broker)?.default(config.release)?;
            Some((*broker, default.to_owned(), DEFAULT_CONFIG))
        }));
        let value = own.or_else(|| config.topic_defaults.get(key.name)).unwrap_or_default();
        let source = synonyms.first().map_or(DEFAULT_CONFIG, |(_, _, source)| *source);
        ConfigEntry { name: key.name, value: Some(value), source, read_only: false, synonyms }
    });
    entries.collect()
}

/// The broker configs that are the default of a topic config, in order of precedence
/// (`DynamicBrokerConfig.brokerConfigSynonyms`).
fn broker_synonyms(broker_key: &'static str) -> Vec<&'static str> {
    match broker_key {
        "log.roll.ms" => vec![broker_key, "log.roll.hours"],
        "log.roll.jitter.ms" => vec![broker_key, "log.roll.jitter.hours"],
        "log.retention.ms" => vec![broker_key, "log.retention.minutes", "log.retention.hours"],
        "log.flush.interval.ms" => vec![broker_key, "log.flush.scheduler.interval.ms"],
        _ => vec![broker_key],
    }
}

fn broker_config_entries(config: &KafkaConfig) -> Vec<ConfigEntry> {
    let entries = BROKER_KEYS.iter().filter(|key| key.exists_in(config.release)).map(|key| {
        let given = config.originals.get(key.name).cloned();
        let default = key.default(config.release).map(str::to_owned);
        let source = if given.is_some() { STATIC_BROKER_CONFIG } else { DEFAULT_CONFIG };
        let synonyms = [(&given, STATIC_BROKER_CONFIG), (&default, DEFAULT_CONFIG)];
        let synonyms = synonyms
            .iter()
            .filter_map(|(value, source)| Some((key.name, value.as_ref()?.clone(), *source)))
            .collect();
        let read_only = !is_dynamic_broker_config(key.name);
        ConfigEntry { name: key.name, value: given.or(default), source, read_only, synonyms }
    });
    entries.collect()
}

/// Whether a real broker could change this config at runtime.
fn is_dynamic_broker_config(name: &str) -> bool {
    let is_topic_default = TOPIC_KEYS.iter().any(|key| key.broker_key == Some(name));
    let others =
        ["num.io.threads", "listeners", "advertised.listeners", "listener.security.protocol.map"];
    (is_topic_default && name != "log.message.format.version") || others.contains(&name)
}

pub fn alter_configs(
    body: &m::AlterConfigsRequest,
    context: &RequestContext<'_, '_>,
) -> AdminRequest {
    let operations = body.resources.iter().map(|resource| {
        (resource.resource_name.to_string(), alter(resource, body.validate_only, context))
    });
    let types: Vec<_> = body.resources.iter().map(|resource| resource.resource_type).collect();
    AdminRequest {
        operations: operations.collect(),
        timeout_ms: None,
        respond: Box::new(|results, _, _| {
            let responses = results.into_iter().zip(types).map(|((name, result), kind)| {
                let (code, message) = error_and_message(&result);
                AlterConfigsResourceResponse::default()
                    .with_error_code(code)
                    .with_error_message(message)
                    .with_resource_type(kind)
                    .with_resource_name(name.into())
            });
            m::AlterConfigsResponse::default().with_responses(responses.collect()).into()
        }),
    }
}

fn alter(
    resource: &AlterConfigsResource,
    validate_only: bool,
    context: &RequestContext<'_, '_>,
) -> Operation {
    let topic = resource.resource_name.as_str();
    if let Some(refusal) =
        refuse_resource(resource.resource_type, topic, resource.configs.len(), context)
    {
        return refusal;
    }
    let mut config = SortedMap::new();
    for entry in &resource.configs {
        let Some(value) = &entry.value else { return invalid(null_value(&entry.name)) };
        config.insert(entry.name.to_string(), value.to_string());
    }
    change_topic_config(topic, config, validate_only, context.config)
}

/// KIP-339: changes the given configs and keeps all others.
pub fn incremental_alter_configs(
    body: m::IncrementalAlterConfigsRequest,
    context: &RequestContext<'_, '_>,
) -> AdminRequest {
    let validate_only = body.validate_only;
    let mut operations = Vec::new();
    let mut responses = Vec::new();
    for resource in body.resources {
        let kind = resource.resource_type;
        let name = resource.resource_name;
        let topic = name.clone();
        let broker = context.config.clone();
        let refusal = refuse_resource(kind, &name, resource.configs.len(), context);
        let operation = refusal.unwrap_or_else(|| {
            read_topic_config(&name, move |own| {
                match apply_changes(own, &resource.configs, &broker) {
                    Ok(config) => change_topic_config(&topic, config, validate_only, &broker),
                    Err(message) => invalid(message),
                }
            })
        });
        operations.push((name.to_string(), operation));
        let response =
            m::incremental_alter_configs_response::AlterConfigsResourceResponse::default();
        responses.push(response.with_resource_type(kind).with_resource_name(name));
    }
    AdminRequest {
        operations,
        timeout_ms: None,
        respond: Box::new(|results, _, _| {
            for (response, (_, result)) in responses.iter_mut().zip(results) {
                (response.error_code, response.error_message) = error_and_message(&result);
            }
            m::IncrementalAlterConfigsResponse::default().with_responses(responses).into()
        }),
    }
}

/// `AdminManager.prepareIncrementalConfigs`. A list that the topic does not override starts as its
/// default; Kafka failed in that case until KAFKA-9644.
pub fn apply_changes(
    mut config: TopicConfigOverrides,
    changes: &[AlterableConfig],
    broker: &KafkaConfig,
) -> Result<TopicConfigOverrides, String> {
    let mut seen = BTreeSet::new();
    for change in changes {
        let name = change.name.as_str();
        if !seen.insert(name) {
            return Err(format!("Error due to duplicate config keys : {name}"));
        }
        let is_list = name == "cleanup.policy" || name.ends_with(".throttled.replicas");
        let old =
            config.remove(name).or_else(|| broker.topic_defaults.get(name)).unwrap_or_default();
        let old = old.split(',').filter(|item| !item.is_empty());
        let new = match (change.config_operation, change.value.as_deref()) {
            (DELETE, _) => continue,
            (_, None) => return Err(null_value(name)),
            (SET, Some(value)) => value.to_owned(),
            (APPEND, Some(value)) if is_list => old.chain([value]).collect::<Vec<_>>().join(","),
            (SUBTRACT, Some(value)) if is_list => {
                let mut kept: BTreeSet<_> = old.clone().collect();
                for item in value.split(',') {
                    kept.remove(&item);
                }
                old.filter(|item| kept.contains(item)).collect::<Vec<_>>().join(",")
            }
            (operation @ (APPEND | SUBTRACT), _) => {
                let verb = if operation == APPEND { "append" } else { "subtract" };
                return Err(format!("Config value {verb} is not allowed for config key: {name}"));
            }
            (other, _) => return Err(format!("Unknown config operation: {other}")),
        };
        config.insert(name.to_owned(), new);
    }
    Ok(config)
}

fn invalid(message: String) -> Operation {
    failed(error::INVALID_REQUEST, message)
}

fn null_value(name: &str) -> String {
    format!("Null value not supported for : {name}")
}

/// The failure for a resource that is not an existing topic, or has too many changes.
fn refuse_resource(
    kind: i8,
    name: &str,
    changes: usize,
    context: &RequestContext<'_, '_>,
) -> Option<Operation> {
    Some(match (kind, topic_names::topic_name_error(name)) {
        _ if changes > CHANGES_MAX => invalid(format!("More than {CHANGES_MAX} configs.")),
        (TOPIC, Some(message)) => failed(error::INVALID_TOPIC_EXCEPTION, message),
        (TOPIC, None) if context.metadata_cache.topics.contains_key(name) => return None,
        (TOPIC, None) => {
            failed(error::UNKNOWN_TOPIC_OR_PARTITION, format!("The topic '{name}' does not exist."))
        }
        (BROKER, _) => invalid("Dynamic configs of brokers are not modelled.".to_owned()),
        _ => invalid(format!(
            "AlterConfigs is only supported for topics and brokers, but resource type is {kind}"
        )),
    })
}

/// `AdminZkClient.changeTopicConfig`
fn change_topic_config(
    topic: &str,
    config: TopicConfigOverrides,
    validate_only: bool,
    broker: &KafkaConfig,
) -> Operation {
    // DescribeConfigs could not return it.
    if config.values().any(|value| i16::try_from(value.len()).is_err()) {
        return invalid("A config value is longer than 32767 bytes.".to_owned());
    }
    if let Err(message) = broker.topic_defaults.with_overrides(&config) {
        if config.keys().any(|name| topic_key(name).is_none()) {
            return failed(error::INVALID_CONFIG, message);
        }
        let resource = format!("ConfigResource(type=TOPIC, name='{topic}')");
        return invalid(format!("Invalid config value for resource {resource}: {message}"));
    }
    if validate_only {
        return done(OperationResult::Done);
    }
    let notification = znode::config_change_json(topic);
    set_or_create_config(topic, &config, || {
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
    })
}
