//! Loads topic configs from ZooKeeper (`DynamicConfigManager`). They are read at startup, after a
//! notification in `/config/changes`, and before the broker hosts a new partition (because topic
//! creation does not write a notification).
//!
//! Broker configs are only read after a notification. Unlike in Kafka, those notifications never
//! expire, so that a starting broker finds them. Client and user configs are not modelled.

use std::collections::VecDeque;
use std::sync::Arc;

use machine::{SortedMap, SortedSet};
use zookeeper::wire::client::{Request, Response};

use crate::config::{ConfigResource, DynamicBrokerConfig, KafkaConfig, TopicConfig};
use crate::event::BrokerContext;
use crate::zk::requests::{data_and_stat, delete, get_children, get_data, write};
use crate::zk::znode::{self, CONFIG_CHANGES, TOPICS};
use crate::zk::{KafkaZkClient, RequestOwner, ZkError};

/// Notifications older than this are deleted by any broker that reads them.
const CHANGE_EXPIRATION_MS: i64 = 15 * 60 * 1_000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DynamicConfigEvent {
    /// All requested configs are loaded.
    ConfigsLoaded,
    /// All existing notifications were processed.
    ChangesProcessed,
    /// `unclean` is true if a topic override enables unclean leader election.
    TopicConfigChanged { topic: String, unclean: bool },
    /// The dynamic broker config changed, so topic defaults may have changed.
    BrokerConfigChanged(DynamicBrokerConfig),
}

#[derive(Clone, Debug)]
enum ConfigRequest {
    ListTopics,
    GetTopicConfig { topic: String, is_changed: bool },
    GetBrokerConfig(ConfigResource),
    ListChanges,
    GetChange { number: i64 },
    DeleteChange,
}

impl ConfigRequest {
    /// Whether this request must complete before [`DynamicConfigEvent::ConfigsLoaded`] is emitted.
    fn is_loading(&self) -> bool {
        matches!(self, Self::ListTopics | Self::GetTopicConfig { is_changed: false, .. })
    }
}

#[derive(Clone, Debug)]
pub struct DynamicConfigManager {
    config: Arc<KafkaConfig>,
    broker_config: DynamicBrokerConfig,
    /// The config overrides of each loaded topic.
    topic_overrides: SortedMap<String, SortedMap<String, String>>,
    pending_requests: VecDeque<ConfigRequest>,
    last_executed_change: i64,
    /// Notification creation times in ms on ZooKeeper's clock, keyed by sequence number.
    change_times_ms: SortedMap<i64, i64>,
    loading: bool,
    processing_changes: bool,
}

impl DynamicConfigManager {
    pub fn new(config: Arc<KafkaConfig>) -> Self {
        Self {
            config,
            broker_config: DynamicBrokerConfig::default(),
            topic_overrides: SortedMap::new(),
            pending_requests: VecDeque::new(),
            last_executed_change: -1,
            change_times_ms: SortedMap::new(),
            loading: false,
            processing_changes: false,
        }
    }

    /// The configs of all topics that are loaded.
    pub fn topic_configs(&self) -> SortedMap<String, TopicConfig> {
        self.topic_overrides.keys().map(|topic| (topic.clone(), self.topic_config(topic))).collect()
    }

    pub fn topic_config(&self, topic: &str) -> TopicConfig {
        let none = SortedMap::new();
        self.broker_config
            .topic_config(self.topic_overrides.get(topic).unwrap_or(&none), &self.config)
    }

    /// Reads the configs of all topics. Completion is signalled by
    /// [`DynamicConfigEvent::ConfigsLoaded`].
    pub fn load_all(&mut self, zk_client: &mut KafkaZkClient, cx: &mut BrokerContext<'_>) {
        self.send(ConfigRequest::ListTopics, get_children(TOPICS, false), zk_client, cx);
    }

    /// Returns whether the configs of these topics are loaded. Topics with new partitions are
    /// always reloaded. If the result is false, [`DynamicConfigEvent::ConfigsLoaded`] signals
    /// completion.
    pub fn ensure_loaded<'a>(
        &mut self,
        topics: impl Iterator<Item = (&'a str, bool)>,
        zk_client: &mut KafkaZkClient,
        cx: &mut BrokerContext<'_>,
    ) -> bool {
        let is_unknown = |topic: &str| !self.topic_overrides.contains_key(topic);
        let missing: SortedSet<_> =
            topics.filter(|(topic, is_new)| *is_new || is_unknown(topic)).collect();
        for (topic, _) in &missing {
            self.read_topic_config(topic, false, zk_client, cx);
        }
        missing.is_empty()
    }

    pub fn remove_topic(&mut self, topic: &str) {
        self.topic_overrides.remove(topic);
    }

    /// Processes new notifications and sets the watch again. Call it in every new session, and when
    /// the watch fires.
    pub fn process_notifications(
        &mut self,
        zk_client: &mut KafkaZkClient,
        cx: &mut BrokerContext<'_>,
    ) {
        self.send(ConfigRequest::ListChanges, get_children(CONFIG_CHANGES, true), zk_client, cx);
    }

    /// Handles a reply. Replies arrive in the order of the requests.
    pub fn handle_reply(
        &mut self,
        reply: Result<Response, ZkError>,
        zk_client: &mut KafkaZkClient,
        cx: &mut BrokerContext<'_>,
        events: &mut Vec<DynamicConfigEvent>,
    ) {
        let Some(request) = self.pending_requests.pop_front() else { return };
        if reply == Err(ZkError::SessionExpired) {
            // A notification may be partially processed, so the next session rereads all
            // notifications.
            self.last_executed_change = -1;
        }
        match (request, &reply) {
            (ConfigRequest::ListTopics, Ok(Response::Children { children })) => {
                for topic in children {
                    self.read_topic_config(topic, false, zk_client, cx);
                }
            }
            (ConfigRequest::GetTopicConfig { topic, is_changed }, _) => {
                events.extend(self.update_topic_config(topic, is_changed, &reply));
            }
            (ConfigRequest::GetBrokerConfig(resource), Ok(Response::Data { data, .. })) => {
                let values = data.as_deref().and_then(znode::config_from_json).unwrap_or_default();
                events.extend(self.update_broker_config(&resource, values));
            }
            (ConfigRequest::ListChanges, Ok(Response::Children { children })) => {
                self.process_changes(children, zk_client, cx);
            }
            (ConfigRequest::GetChange { number }, Ok(Response::Data { data, stat })) => {
                match data.as_deref().and_then(znode::config_change_from_json) {
                    Some(ConfigResource::Topic(topic)) => {
                        self.change_times_ms.insert(number, stat.ctime);
                        self.read_topic_config(&topic, true, zk_client, cx);
                    }
                    Some(ConfigResource::Broker(id)) if id != self.config.id => {}
                    Some(resource) => {
                        let request = get_data(znode::resource_config_path(&resource), false);
                        self.send(ConfigRequest::GetBrokerConfig(resource), request, zk_client, cx);
                    }
                    None => {
                        self.change_times_ms.insert(number, stat.ctime);
                    }
                }
            }
            _ => {}
        }
        if self.loading && !self.pending_requests.iter().any(ConfigRequest::is_loading) {
            self.loading = false;
            events.push(DynamicConfigEvent::ConfigsLoaded);
        }
        if self.processing_changes && self.pending_requests.is_empty() {
            self.processing_changes = false;
            events.push(DynamicConfigEvent::ChangesProcessed);
        }
    }

    fn update_topic_config(
        &mut self,
        topic: String,
        is_changed: bool,
        reply: &Result<Response, ZkError>,
    ) -> Option<DynamicConfigEvent> {
        if *reply == Err(ZkError::SessionExpired) {
            return None;
        }
        let own = data_and_stat(reply).and_then(|(json, _)| znode::config_from_json(json));
        let own = own.unwrap_or_default();
        let unclean = own.get("unclean.leader.election.enable").is_some_and(|on| on == "true");
        let is_valid = self.config.topic_defaults.with_overrides(&own).is_ok();
        let current = self.topic_overrides.entry(topic.clone()).or_default();
        // Kafka logs invalid configs and keeps the previous ones.
        if is_valid {
            *current = own;
        }
        is_changed.then_some(DynamicConfigEvent::TopicConfigChanged { topic, unclean })
    }

    /// Invalid values, which a tool may have written, are ignored.
    fn update_broker_config(
        &mut self,
        resource: &ConfigResource,
        mut values: SortedMap<String, String>,
    ) -> Option<DynamicConfigEvent> {
        values.retain(|name, value| {
            let alone = SortedMap::from([(name.clone(), value.clone())]);
            DynamicBrokerConfig::validate(&alone, &self.config).is_ok()
        });
        let DynamicBrokerConfig { own, cluster } = &mut self.broker_config;
        let current = if *resource == ConfigResource::Cluster { cluster } else { own };
        if *current == values {
            return None;
        }
        *current = values;
        Some(DynamicConfigEvent::BrokerConfigChanged(self.broker_config.clone()))
    }

    fn process_changes(
        &mut self,
        notifications: &[Arc<str>],
        zk_client: &mut KafkaZkClient,
        cx: &mut BrokerContext<'_>,
    ) {
        let number = |name: &Arc<str>| name.strip_prefix("config_change_")?.parse::<i64>().ok();
        let numbers: SortedSet<_> = notifications.iter().filter_map(number).collect();
        let path = |number| format!("{}{number:010}", znode::config_change_prefix());
        self.change_times_ms.retain(|number, _| numbers.contains(number));
        let oldest = cx.wall_time().as_millis() - CHANGE_EXPIRATION_MS;
        let expired = self.change_times_ms.extract_if(|_, created| *created < oldest);
        for (number, _) in expired.collect::<Vec<_>>() {
            self.send(ConfigRequest::DeleteChange, write(delete(path(number))), zk_client, cx);
        }
        for number in numbers.range(self.last_executed_change + 1..) {
            let request = get_data(path(*number), false);
            self.last_executed_change = *number;
            self.send(ConfigRequest::GetChange { number: *number }, request, zk_client, cx);
        }
    }

    fn read_topic_config(
        &mut self,
        topic: &str,
        is_changed: bool,
        zk_client: &mut KafkaZkClient,
        cx: &mut BrokerContext<'_>,
    ) {
        let request = ConfigRequest::GetTopicConfig { topic: topic.to_owned(), is_changed };
        self.send(request, get_data(znode::config_path(topic), false), zk_client, cx);
    }

    fn send(
        &mut self,
        config_request: ConfigRequest,
        request: Request,
        zk_client: &mut KafkaZkClient,
        cx: &mut BrokerContext<'_>,
    ) {
        self.loading |= config_request.is_loading();
        self.processing_changes |= matches!(config_request, ConfigRequest::ListChanges);
        self.pending_requests.push_back(config_request);
        zk_client.submit(RequestOwner::DynamicConfig, request, cx);
    }
}
