//! Kafka's znodes: their paths and their JSON, byte for byte as written by brokers of 2.3 and 2.5
//! (`kafka.zk.ZkData`). Parsers accept fields in any order and ignore unknown ones.
use std::fmt::Write;
use std::ops::Range;
use std::sync::Arc;

use kafka_wire::id::{BrokerId, ControllerEpoch, LeaderEpoch, TopicPartition, Uuid};
use kafka_wire::release::KafkaRelease;
use machine::SortedMap;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::map_order;
use crate::config::{ConfigResource, Endpoint};
use crate::event::Reassignment;

pub const BROKER_IDS: &str = "/brokers/ids";
pub const TOPICS: &str = "/brokers/topics";
pub const CONTROLLER: &str = "/controller";
/// The epoch of the latest controller, as a decimal number.
pub const CONTROLLER_EPOCH: &str = "/controller_epoch";
pub const MIGRATION: &str = "/migration";
pub const BROKER_CONFIGS: &str = "/config/brokers";
pub const CLUSTER_ID: &str = "/cluster/id";
pub const DELETE_TOPICS: &str = "/admin/delete_topics";
pub const PREFERRED_REPLICA_ELECTION: &str = "/admin/preferred_replica_election";
/// Leaders report changed ISRs here.
pub const ISR_CHANGE_NOTIFICATION: &str = "/isr_change_notification";
/// Brokers report failed log directories here.
pub const LOG_DIR_EVENT_NOTIFICATION: &str = "/log_dir_event_notification";
pub const CONFIG_CHANGES: &str = "/config/changes";
pub const TOPIC_CONFIGS: &str = "/config/topics";
pub const LATEST_PRODUCER_ID_BLOCK: &str = "/latest_producer_id_block";

/// The znodes that every broker creates at startup, in this order (`ZkData.PersistentZkPaths`).
pub const PERSISTENT_ZK_PATHS: [&str; 13] = [
    "/consumers",
    BROKER_IDS,
    TOPICS,
    CONFIG_CHANGES,
    DELETE_TOPICS,
    "/brokers/seqid",
    ISR_CHANGE_NOTIFICATION,
    LATEST_PRODUCER_ID_BLOCK,
    LOG_DIR_EVENT_NOTIFICATION,
    TOPIC_CONFIGS,
    "/config/clients",
    "/config/users",
    BROKER_CONFIGS,
];

pub fn broker_path(broker: BrokerId) -> Arc<str> {
    format!("{BROKER_IDS}/{broker}").into()
}

pub fn topic_path(topic: &str) -> Arc<str> {
    format!("{TOPICS}/{topic}").into()
}

pub fn partitions_path(topic: &str) -> Arc<str> {
    format!("{TOPICS}/{topic}/partitions").into()
}

pub fn partition_path(TopicPartition { topic, partition }: &TopicPartition) -> Arc<str> {
    format!("{TOPICS}/{topic}/partitions/{partition}").into()
}

pub fn state_path(TopicPartition { topic, partition }: &TopicPartition) -> Arc<str> {
    format!("{TOPICS}/{topic}/partitions/{partition}/state").into()
}

pub fn config_path(topic: &str) -> Arc<str> {
    format!("{TOPIC_CONFIGS}/{topic}").into()
}

pub fn resource_config_path(resource: &ConfigResource) -> Arc<str> {
    format!("/config/{}", entity_path(resource)).into()
}

pub fn delete_path(topic: &str) -> Arc<str> {
    format!("{DELETE_TOPICS}/{topic}").into()
}

/// The path prefix of a config change notification. ZooKeeper appends a ten-digit sequence number.
pub fn config_change_prefix() -> Arc<str> {
    format!("{CONFIG_CHANGES}/config_change_").into()
}

/// The path prefix of an ISR change notification. ZooKeeper appends a ten-digit sequence number.
pub fn isr_change_prefix() -> Arc<str> {
    format!("{ISR_CHANGE_NOTIFICATION}/isr_change_").into()
}

fn parse<T: DeserializeOwned>(json: &[u8]) -> Option<T> {
    serde_json::from_slice(json).ok()
}

/// The data of `/brokers/topics/T/partitions/P/state`. Without a leader, `leader` is `NONE`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct TopicPartitionState {
    pub controller_epoch: ControllerEpoch,
    pub leader: BrokerId,
    pub leader_epoch: LeaderEpoch,
    pub isr: Vec<BrokerId>,
}

impl TopicPartitionState {
    /// `{"controller_epoch":1,"leader":2,"version":1,"leader_epoch":0,"isr":[2,3,1]}`
    pub fn to_json(&self) -> Vec<u8> {
        let Self { controller_epoch, leader, leader_epoch, isr } = self;
        let isr = json_ids(isr);
        let leader = format!(r#""leader":{leader},"version":1,"leader_epoch":{leader_epoch}"#);
        format!(r#"{{"controller_epoch":{controller_epoch},{leader},"isr":{isr}}}"#).into()
    }

    pub fn from_json(json: &[u8]) -> Option<Self> {
        parse(json)
    }
}

/// The data of `/brokers/ids/N`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerInfo {
    /// The advertised listeners.
    pub endpoints: Vec<Endpoint>,
    /// Security protocols, keyed by listener name.
    pub security_protocols: SortedMap<String, String>,
    /// Milliseconds since the Unix epoch.
    pub timestamp: i64,
    pub rack: Option<String>,
}

impl BrokerInfo {
    /// The endpoint of the listener with this name.
    pub fn endpoint(&self, listener: &str) -> Option<&Endpoint> {
        self.endpoints.iter().find(|endpoint| endpoint.name == listener)
    }

    /// Version 4, with the fields in the order of Kafka's hash map.
    pub fn to_json(&self) -> Vec<u8> {
        let mut names: Vec<&str> =
            self.endpoints.iter().map(|endpoint| endpoint.name.as_str()).collect();
        map_order::sort_as_scala_immutable_map(&mut names, |name| {
            map_order::string_hash_code(name)
        });
        let protocols = json_entries(
            names.into_iter().filter_map(|name| Some((name, self.security_protocols.get(name)?))),
        );
        let endpoints =
            join(self.endpoints.iter().map(|endpoint| json_string(&endpoint.to_string())));
        let rack = self.rack.as_ref().map(|rack| format!(r#","rack":{}"#, json_string(rack)));
        let rack = rack.unwrap_or_default();
        // Old clients support only a single address, which must use PLAINTEXT.
        let is_plain = |endpoint: &&Endpoint| {
            let protocol = self.security_protocols.get(&endpoint.name);
            protocol.is_some_and(|protocol| protocol == "PLAINTEXT")
        };
        let (host, port) = match self.endpoints.iter().find(is_plain) {
            Some(endpoint) => (json_string(&endpoint.host), i32::from(endpoint.port)),
            None => ("null".to_owned(), -1),
        };
        let protocols = format!(r#""listener_security_protocol_map":{{{protocols}}}"#);
        let host = format!(r#""jmx_port":-1,"host":{host},"timestamp":"{}""#, self.timestamp);
        format!(
            r#"{{{protocols},"endpoints":[{endpoints}]{rack},{host},"port":{port},"version":4}}"#
        )
        .into()
    }

    pub fn from_json(json: &[u8]) -> Option<Self> {
        #[derive(Deserialize)]
        struct ZnodeJson {
            endpoints: Vec<String>,
            #[serde(default)]
            listener_security_protocol_map: SortedMap<String, String>,
            #[serde(default)]
            timestamp: String,
            rack: Option<String>,
        }
        let fields: ZnodeJson = parse(json)?;
        let endpoints = fields.endpoints.iter().map(|text| Endpoint::parse(text));
        Some(Self {
            endpoints: endpoints.collect::<Option<_>>()?,
            security_protocols: fields.listener_security_protocol_map,
            timestamp: fields.timestamp.parse().unwrap_or_default(),
            rack: fields.rack,
        })
    }
}

/// The order of partitions in `/brokers/topics/T`. Up to four partitions are in `mutable.HashMap`
/// order. More than four are in the order of Scala's immutable map, keyed by the partition numbers
/// as strings.
fn json_order(partitions: &SortedMap<i32, Vec<BrokerId>>) -> Vec<i32> {
    let mut order: Vec<i32> = partitions.keys().copied().collect();
    map_order::sort_as_scala_mutable_map(&mut order, |partition| *partition as u32);
    map_order::sort_as_scala_immutable_map(&mut order, |partition| {
        map_order::string_hash_code(&partition.to_string())
    });
    order
}

/// The order in which a controller iterates over the partitions read from `/brokers/topics/T`, and
/// therefore creates their znodes.
pub fn partition_iteration_order(
    topic: &str,
    partitions: &SortedMap<i32, Vec<BrokerId>>,
) -> Vec<i32> {
    let mut order = json_order(partitions);
    let topic = map_order::string_hash_code(topic);
    map_order::sort_as_scala_immutable_map(&mut order, |partition| {
        map_order::topic_partition_hash_code(topic, *partition)
    });
    order
}

/// The reassignments of a topic that are in progress, by partition.
pub type Reassignments = SortedMap<i32, Reassignment>;

/// The data of `/brokers/topics/T`.
pub fn topic_json(
    partitions: &SortedMap<i32, Vec<BrokerId>>,
    release: &'static KafkaRelease,
) -> Vec<u8> {
    reassigning_topic_json(Uuid::ZERO, partitions, &Reassignments::new(), release)
}

/// The data of `/brokers/topics/T`, including ongoing reassignments and the topic id unless it is
/// `ZERO`.
pub fn reassigning_topic_json(
    topic_id: Uuid,
    partitions: &SortedMap<i32, Vec<BrokerId>>,
    ongoing: &Reassignments,
    release: &'static KafkaRelease,
) -> Vec<u8> {
    let entry = |id: i32, replicas: &[BrokerId]| format!(r#""{id}":{}"#, json_ids(replicas));
    let partitions = join(json_order(partitions).into_iter().map(|id| entry(id, &partitions[&id])));
    let entries = |part: fn(&Reassignment) -> &[BrokerId]| {
        let listed = ongoing.iter().filter(|(_, reassignment)| !part(reassignment).is_empty());
        join(listed.map(|(id, reassignment)| entry(*id, part(reassignment))))
    };
    let adding = entries(|reassignment| &reassignment.adding);
    let removing = entries(|reassignment| &reassignment.removing);
    let (version, reassignment) = if release.has_reassignment_api() {
        (2, format!(r#","adding_replicas":{{{adding}}},"removing_replicas":{{{removing}}}"#))
    } else {
        (1, String::new())
    };
    if topic_id != Uuid::ZERO {
        let id = format!(r#""topic_id":"{topic_id}""#);
        return format!(r#"{{"partitions":{{{partitions}}},{id}{reassignment},"version":3}}"#)
            .into();
    }
    format!(r#"{{"version":{version},"partitions":{{{partitions}}}{reassignment}}}"#).into()
}

pub fn topic_from_json(json: &[u8]) -> Option<SortedMap<i32, Vec<BrokerId>>> {
    #[derive(Deserialize)]
    struct ZnodeJson {
        partitions: SortedMap<i32, Vec<BrokerId>>,
    }
    parse(json).map(|ZnodeJson { partitions }| partitions)
}

/// `ZERO` if the topic has no id.
pub fn topic_id_from_json(json: &[u8]) -> Uuid {
    #[derive(Deserialize)]
    struct ZnodeJson {
        topic_id: Uuid,
    }
    parse(json).map_or(Uuid::ZERO, |ZnodeJson { topic_id }| topic_id)
}

pub fn reassignments_from_json(json: &[u8]) -> Reassignments {
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct ZnodeJson {
        adding_replicas: SortedMap<i32, Vec<BrokerId>>,
        removing_replicas: SortedMap<i32, Vec<BrokerId>>,
    }
    let fields = parse::<ZnodeJson>(json).unwrap_or_default();
    let mut ongoing = Reassignments::new();
    for (partition, adding) in fields.adding_replicas {
        ongoing.entry(partition).or_default().adding = adding;
    }
    for (partition, removing) in fields.removing_replicas {
        ongoing.entry(partition).or_default().removing = removing;
    }
    ongoing
}

/// `{"version":1,"brokerid":3,"timestamp":"1795210779151"}`
pub fn controller_json(id: BrokerId, timestamp: i64) -> Vec<u8> {
    format!(r#"{{"version":1,"brokerid":{id},"timestamp":"{timestamp}"}}"#).into()
}

/// The data of `/controller` for a KRaft controller, which includes the quorum epoch.
pub fn kraft_controller_json(id: BrokerId, timestamp: i64, epoch: LeaderEpoch) -> Vec<u8> {
    let epoch = format!(r#""kraftControllerEpoch":{epoch}"#);
    format!(r#"{{"version":2,"brokerid":{id},"timestamp":"{timestamp}",{epoch}}}"#).into()
}

/// Returns `None` if a ZooKeeper-mode broker holds `/controller`.
pub fn kraft_epoch_from_json(json: &[u8]) -> Option<LeaderEpoch> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct ZnodeJson {
        kraft_controller_epoch: LeaderEpoch,
    }
    parse::<ZnodeJson>(json).map(|znode| znode.kraft_controller_epoch).filter(|epoch| epoch.0 >= 0)
}

/// Whether the data of `/controller` names a ZooKeeper-mode broker rather than a KRaft controller.
pub fn is_broker_in_control(json: &[u8]) -> bool {
    kraft_epoch_from_json(json).is_none()
}

/// The data of `/migration`: the last metadata record that was written to ZooKeeper, and the
/// controller that wrote it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, serde::Serialize)]
pub struct MigrationZnode {
    version: u8,
    pub kraft_metadata_offset: i64,
    pub kraft_controller_id: BrokerId,
    pub kraft_metadata_epoch: LeaderEpoch,
    pub kraft_controller_epoch: LeaderEpoch,
}

impl MigrationZnode {
    pub const EMPTY: Self = Self {
        version: 0,
        kraft_metadata_offset: -1,
        kraft_controller_id: BrokerId::NONE,
        kraft_metadata_epoch: LeaderEpoch::UNKNOWN,
        kraft_controller_epoch: LeaderEpoch::UNKNOWN,
    };

    /// `initialZkMigrationComplete`. The znode does not record which quorum performed the
    /// migration.
    pub fn is_copied(&self) -> bool {
        self.kraft_metadata_offset > 0
    }

    pub fn to_json(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("a struct of integers can be serialised")
    }

    pub fn from_json(json: &[u8]) -> Option<Self> {
        parse(json)
    }
}

pub fn controller_from_json(json: &[u8]) -> Option<BrokerId> {
    #[derive(Deserialize)]
    struct ZnodeJson {
        brokerid: BrokerId,
    }
    parse(json).map(|ZnodeJson { brokerid }| brokerid)
}

pub fn parse_controller_epoch(text: &[u8]) -> Option<ControllerEpoch> {
    str::from_utf8(text).ok()?.parse().ok().map(ControllerEpoch)
}

/// `{"version":1,"config":{…}}`, with the configs in the order of Java's `Properties`.
pub fn config_json(config: &SortedMap<String, String>) -> Vec<u8> {
    let mut settings: Vec<_> = config.iter().collect();
    map_order::sort_as_java_properties(&mut settings, |(key, _)| map_order::string_hash_code(key));
    format!(r#"{{"version":1,"config":{{{}}}}}"#, json_entries(settings)).into()
}

pub fn config_from_json(json: &[u8]) -> Option<SortedMap<String, String>> {
    #[derive(Deserialize)]
    struct ZnodeJson {
        config: SortedMap<String, String>,
    }
    parse(json).map(|ZnodeJson { config }| config)
}

/// The path of a config below `/config`.
fn entity_path(resource: &ConfigResource) -> String {
    match resource {
        ConfigResource::Topic(topic) => format!("topics/{topic}"),
        ConfigResource::Broker(id) => format!("brokers/{id}"),
        ConfigResource::Cluster => "brokers/<default>".to_owned(),
    }
}

/// A `config_change_N`: `{"version":2,"entity_path":"topics/first-test"}`
pub fn config_change_json(resource: &ConfigResource) -> Vec<u8> {
    let path = json_string(&entity_path(resource));
    format!(r#"{{"version":2,"entity_path":{path}}}"#).into()
}

/// The resource that a `config_change_N` refers to, or `None` for clients and users.
pub fn config_change_from_json(json: &[u8]) -> Option<ConfigResource> {
    #[derive(Deserialize)]
    struct ZnodeJson {
        entity_path: String,
    }
    let ZnodeJson { entity_path } = parse(json)?;
    match entity_path.split_once('/')? {
        ("topics", topic) => Some(ConfigResource::Topic(topic.to_owned())),
        ("brokers", "<default>") => Some(ConfigResource::Cluster),
        ("brokers", id) => Some(ConfigResource::Broker(BrokerId(id.parse().ok()?))),
        _ => None,
    }
}

/// An `isr_change_N`, and the data of `/admin/preferred_replica_election`:
/// `{"version":1,"partitions":[{"topic":"t","partition":0}]}`
pub fn partitions_json<'a>(partitions: impl IntoIterator<Item = &'a TopicPartition>) -> Vec<u8> {
    let partitions = join(partitions.into_iter().map(|TopicPartition { topic, partition }| {
        format!(r#"{{"topic":{},"partition":{partition}}}"#, json_string(topic))
    }));
    format!(r#"{{"version":1,"partitions":[{partitions}]}}"#).into()
}

pub fn partitions_from_json(json: &[u8]) -> Option<Vec<TopicPartition>> {
    #[derive(Deserialize)]
    struct Partition {
        topic: String,
        partition: i32,
    }
    #[derive(Deserialize)]
    struct ZnodeJson {
        partitions: Vec<Partition>,
    }
    let ZnodeJson { partitions } = parse(json)?;
    let partitions = partitions.into_iter();
    Some(partitions.map(|entry| TopicPartition::new(entry.topic, entry.partition)).collect())
}

/// `{"version":"1","id":"igYE2MDXQ1mFXdO2dyHbKg"}`
pub fn cluster_id_json(id: &str) -> Vec<u8> {
    format!(r#"{{"version":"1","id":{}}}"#, json_string(id)).into()
}

pub fn cluster_id_from_json(json: &[u8]) -> Option<String> {
    #[derive(Deserialize)]
    struct ZnodeJson {
        id: String,
    }
    parse(json).map(|ZnodeJson { id }| id)
}

/// The number of producer ids that a broker allocates at a time.
const PRODUCER_ID_BLOCK_SIZE: i64 = 1000;

/// The ids in the block that begins at `start`.
pub fn producer_id_block(start: i64) -> Range<i64> {
    start..start.saturating_add(PRODUCER_ID_BLOCK_SIZE)
}

/// The data of `/latest_producer_id_block` after a broker allocates the block that begins at
/// `start`: `{"version":1,"broker":2,"block_start":"2000","block_end":"2999"}`
pub fn producer_id_block_json(broker: BrokerId, start: i64) -> Vec<u8> {
    let end = start.saturating_add(PRODUCER_ID_BLOCK_SIZE - 1);
    format!(r#"{{"version":1,"broker":{broker},"block_start":"{start}","block_end":"{end}"}}"#)
        .into()
}

/// The start of the block after the latest one.
pub fn next_producer_id_block_start(json: &[u8]) -> Option<i64> {
    #[derive(Deserialize)]
    struct ZnodeJson {
        block_end: String,
    }
    let ZnodeJson { block_end } = parse(json)?;
    block_end.parse::<i64>().ok()?.checked_add(1)
}

fn join(items: impl Iterator<Item = String>) -> String {
    items.collect::<Vec<_>>().join(",")
}

/// `[1,2,3]`
fn json_ids(ids: &[BrokerId]) -> String {
    format!("[{}]", join(ids.iter().map(BrokerId::to_string)))
}

/// `"key":"value",…`
fn json_entries<'a, K: AsRef<str>>(entries: impl IntoIterator<Item = (K, &'a String)>) -> String {
    let entries = entries.into_iter();
    join(
        entries.map(|(key, value)| format!("{}:{}", json_string(key.as_ref()), json_string(value))),
    )
}

/// A quoted string, escaped as Jackson does.
fn json_string(text: &str) -> String {
    let mut json = String::with_capacity(text.len() + 2);
    json.push('"');
    for letter in text.chars() {
        match letter {
            '"' => json.push_str("\\\""),
            '\\' => json.push_str("\\\\"),
            '\n' => json.push_str("\\n"),
            '\r' => json.push_str("\\r"),
            '\t' => json.push_str("\\t"),
            '\u{8}' => json.push_str("\\b"),
            '\u{c}' => json.push_str("\\f"),
            '\0'..='\x1f' => write!(json, "\\u{:04X}", u32::from(letter)).expect("a string"),
            _ => json.push(letter),
        }
    }
    json.push('"');
    json
}

#[cfg(test)]
mod tests;
