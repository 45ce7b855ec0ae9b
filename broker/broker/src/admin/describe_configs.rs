//! DescribeConfigs (`ConfigHelper`): returns the value and synonyms of each config of a topic or of
//! this broker. For a broker, only the keys in `config/keys.rs` and dynamically set keys are
//! described. Config documentation is not included.

use kafka_wire::messages as m;
use kafka_wire::{ApiError, error};
use m::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResult, DescribeConfigsSynonym,
};

use super::admin_request::{
    AdminRequest, OperationResult, RequestContext, TopicConfigOverrides, done,
};
use crate::config::definition::ConfigType;
use crate::config::keys::broker_key;
use crate::config::{ConfigResource, DynamicBrokerConfig, KafkaConfig, broker_keys_of, is_dynamic};

/// `ConfigSource`
const TOPIC_CONFIG: i8 = 1;
const DYNAMIC_BROKER_CONFIG: i8 = 2;
const DYNAMIC_DEFAULT_BROKER_CONFIG: i8 = 3;
const STATIC_BROKER_CONFIG: i8 = 4;
const DEFAULT_CONFIG: i8 = 5;

/// Broker config synonyms, in order of precedence (`brokerConfigSynonyms`).
const SYNONYMS: [&[&str]; 4] = [
    &["log.roll.ms", "log.roll.hours"],
    &["log.roll.jitter.ms", "log.roll.jitter.hours"],
    &["log.retention.ms", "log.retention.minutes", "log.retention.hours"],
    &["log.flush.interval.ms", "log.flush.scheduler.interval.ms"],
];

pub fn describe_configs(
    body: m::DescribeConfigsRequest,
    context: &RequestContext<'_, '_>,
) -> AdminRequest {
    let operations = body.resources.iter().map(|resource| {
        let operation = match ConfigResource::parse(resource.resource_type, &resource.resource_name)
        {
            Ok(ConfigResource::Topic(topic))
                if context.metadata_cache.topics.contains_key(&*topic) =>
            {
                context.store.read_config(&topic)
            }
            _ => done(OperationResult::Done),
        };
        (resource.resource_name.to_string(), operation)
    });
    AdminRequest {
        operations: operations.collect(),
        timeout_ms: None,
        respond: Box::new(move |results, config, cache| {
            let read_topic = |index: usize, _: &str| match &results[index].1 {
                Ok(OperationResult::Config(own)) => Ok(own),
                Ok(_) => Err(error::UNKNOWN_TOPIC_OR_PARTITION.into()),
                Err(error) => Err(error.clone()),
            };
            let helper = ConfigHelper { config, dynamic: &cache.broker_config };
            helper.describe(&body, read_topic).into()
        }),
    }
}

/// The configs of one broker or controller.
#[derive(Clone, Copy)]
pub struct ConfigHelper<'a> {
    pub config: &'a KafkaConfig,
    pub dynamic: &'a DynamicBrokerConfig,
}

impl ConfigHelper<'_> {
    /// `read_topic` takes a resource's index and name, and returns the topic's config overrides.
    pub fn describe<'t>(
        self,
        request: &m::DescribeConfigsRequest,
        read_topic: impl Fn(usize, &str) -> Result<&'t TopicConfigOverrides, ApiError>,
    ) -> m::DescribeConfigsResponse {
        let mut response = m::DescribeConfigsResponse::default();
        for (index, requested) in request.resources.iter().enumerate() {
            let resource = ConfigResource::parse(requested.resource_type, &requested.resource_name);
            let entries =
                resource.and_then(|resource| match resource.check_broker(self.config.id)? {
                    ConfigResource::Topic(topic) => {
                        Ok(self.topic_entries(read_topic(index, &topic)?))
                    }
                    ConfigResource::Broker(_) => Ok(self.broker_entries()),
                    ConfigResource::Cluster => Ok(self.cluster_entries()),
                });
            let mut result = DescribeConfigsResult::default()
                .with_resource_type(requested.resource_type)
                .with_resource_name(requested.resource_name.clone());
            match entries {
                Ok(entries) => result.configs = entries,
                Err(ApiError { code, message }) => {
                    result.error_code = code;
                    result.error_message = Some(message.unwrap_or_default().into());
                }
            }
            if let Some(keys) =
                requested.configuration_keys.as_ref().filter(|keys| !keys.is_empty())
            {
                result.configs.retain(|entry| keys.contains(&entry.name));
            }
            if !request.include_synonyms {
                result.configs.iter_mut().for_each(|entry| entry.synonyms = Vec::new());
            }
            response.results.push(result);
        }
        response
    }

    /// All config entries of a topic with the given overrides.
    pub fn topic_entries(self, own: &TopicConfigOverrides) -> Vec<DescribeConfigsResourceResult> {
        let inherited = self.dynamic.topic_config(&TopicConfigOverrides::new(), self.config);
        let entries = self.config.topic_keys().map(|key| {
            let own = own.get(key.name);
            let mut synonyms = key.broker_key.map(|name| self.synonyms(name)).unwrap_or_default();
            if let Some(value) = own {
                synonyms.insert(0, synonym(key.name, value, TOPIC_CONFIG));
            }
            let value = own.cloned().or_else(|| inherited.get(key.name));
            entry(key.name, value, Some(key.setting().oldest().config_type), synonyms)
        });
        entries.collect()
    }

    fn broker_entries(self) -> Vec<DescribeConfigsResourceResult> {
        let mut names: Vec<&str> = broker_keys_of(self.config.release).collect();
        let own = self.dynamic.own.keys();
        let cluster_keys =
            self.dynamic.cluster.keys().filter(|key| !self.dynamic.own.contains_key(*key));
        names.extend(
            own.chain(cluster_keys).map(String::as_str).filter(|key| broker_key(key).is_none()),
        );
        names.into_iter().map(|name| broker_entry(name, self.synonyms(name))).collect()
    }

    fn cluster_entries(self) -> Vec<DescribeConfigsResourceResult> {
        let entries = self.dynamic.cluster.iter().map(|(name, value)| {
            broker_entry(name, vec![synonym(name, value, DYNAMIC_DEFAULT_BROKER_CONFIG)])
        });
        entries.collect()
    }

    /// The values of a broker config and its synonyms, in order of precedence. As in Kafka, the
    /// list starts at the key itself, so `log.retention.ms` has no values if only
    /// `log.retention.hours` is set.
    fn synonyms(self, name: &str) -> Vec<DescribeConfigsSynonym> {
        let alone = [name];
        let names = SYNONYMS.into_iter().find(|names| names.contains(&name)).unwrap_or(&alone);
        let mut found = Vec::new();
        for source in DYNAMIC_BROKER_CONFIG..=DEFAULT_CONFIG {
            for name in names {
                let value = match source {
                    DYNAMIC_BROKER_CONFIG => self.dynamic.own.get(*name).map(String::as_str),
                    DYNAMIC_DEFAULT_BROKER_CONFIG => {
                        self.dynamic.cluster.get(*name).map(String::as_str)
                    }
                    STATIC_BROKER_CONFIG => self.config.static_value(name),
                    _ => self.config.default_value(name),
                };
                found.extend(value.map(|value| synonym(name, value, source)));
            }
        }
        found.into_iter().skip_while(|synonym| *synonym.name != *name).collect()
    }
}

fn broker_entry(
    name: &str,
    synonyms: Vec<DescribeConfigsSynonym>,
) -> DescribeConfigsResourceResult {
    let key = broker_key(name);
    let value = synonyms.first().and_then(|first| first.value.as_deref()).map(str::to_owned);
    let mut entry = entry(name, value, key.map(|key| key.setting.oldest().config_type), synonyms);
    entry.read_only = !is_dynamic(name);
    // An unknown key may belong to a plugin and hold a password.
    if key.is_none() && entry.read_only {
        entry.is_sensitive = true;
        entry.value = None;
        entry.synonyms.iter_mut().for_each(|synonym| synonym.value = None);
    }
    entry
}

fn entry(
    name: &str,
    value: Option<String>,
    config_type: Option<ConfigType>,
    synonyms: Vec<DescribeConfigsSynonym>,
) -> DescribeConfigsResourceResult {
    let source = synonyms.first().map_or(DEFAULT_CONFIG, |first| first.source);
    DescribeConfigsResourceResult::default()
        .with_name(name.to_owned().into())
        .with_value(value.map(Into::into))
        .with_is_default(source == DEFAULT_CONFIG)
        .with_config_source(source)
        .with_synonyms(synonyms)
        .with_config_type(config_type.map_or(0, |config_type| config_type as i8))
        .with_documentation(None)
}

fn synonym(name: &str, value: &str, source: i8) -> DescribeConfigsSynonym {
    DescribeConfigsSynonym::default()
        .with_name(name.to_owned().into())
        .with_value(Some(value.to_owned().into()))
        .with_source(source)
}
