//! Queries a cluster with ApiVersions, Metadata, DescribeQuorum, DescribeConfigs, DescribeLogDirs
//! and ListGroups. Only the first two must succeed.

use std::collections::BTreeMap;

use cluster::{MIN_IN_SYNC, UNCLEAN_ELECTION};
use import::{VOTER_SILENCE_MS, is_simulated_setting};
use kafka_wire::error::CLUSTER_AUTHORIZATION_FAILED;
use kafka_wire::messages as m;
use kafka_wire::messages::StrBytes;
use kafka_wire::messages::describe_configs_request::DescribeConfigsResource;
use kafka_wire::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResult,
};
use kafka_wire::messages::describe_quorum_request::{PartitionData, TopicData};

use crate::connection::{Connection, error_name};
use crate::snapshot::{Broker, DiskSpace, Partition, Settings, Snapshot, Topic, Voter};
use crate::{ClientConfig, Error};

/// `ConfigResource.Type`
const TOPIC_RESOURCE: i8 = 2;
const BROKER_RESOURCE: i8 = 4;
/// `DescribeConfigsResponse.ConfigSource`
const DYNAMIC_TOPIC_CONFIG: i8 = 1;
const DYNAMIC_BROKER_CONFIG: i8 = 2;
const DYNAMIC_DEFAULT_BROKER_CONFIG: i8 = 3;
const DEFAULT_CONFIG: i8 = 5;
const TOPICS_PER_REQUEST: usize = 500;
/// The number of ZooKeeper servers or KRaft voters to assume if the cluster does not list them.
const ASSUMED_QUORUM_SIZE: usize = 3;
const FIRST_ASSUMED_VOTER_ID: i32 = 9_001;

/// Maps the highest supported `metadata.version` level to the Kafka release (`MetadataVersion`).
const RELEASES: [(i16, &str); 12] = [
    (7, "3.3"),
    (8, "3.4"),
    (11, "3.5"),
    (14, "3.6"),
    (19, "3.7"),
    (20, "3.8"),
    (21, "3.9"),
    (25, "4.0"),
    (27, "4.1"),
    (29, "4.2"),
    (30, "4.3"),
    (i16::MAX, "4.4"),
];

impl Snapshot {
    /// Takes a snapshot through the first bootstrap broker that responds. Reports progress through
    /// `on_progress`.
    ///
    /// # Errors
    /// Fails if no bootstrap broker returns the cluster metadata.
    pub fn take(
        bootstrap: &[String],
        config: &ClientConfig,
        on_progress: &dyn Fn(&str),
    ) -> Result<Self, Error> {
        let mut attempt = Err(Error::without_help("no bootstrap server was given"));
        for address in bootstrap {
            on_progress(&format!("querying {address}"));
            attempt = Connection::open(address.trim(), config).and_then(|mut connection| {
                let request = m::MetadataRequest::default().with_topics(None);
                Ok((connection.ask(&request)?, connection))
            });
            if attempt.is_ok() {
                break;
            }
        }
        let (metadata, mut first) = attempt?;

        let mut reader = SnapshotReader::default();
        reader.add_metadata(metadata);
        reader.read_topic_settings(&mut first);

        let brokers = reader
            .snapshot
            .brokers
            .iter()
            .filter_map(|(id, broker)| Some((*id, broker.address.clone()?)));
        for (id, address) in brokers.collect::<Vec<_>>() {
            on_progress(&format!("querying broker {id}"));
            match Connection::open(&address, config) {
                Ok(mut connection) => reader.read_broker(id, &mut connection),
                Err(error) => reader.fail(Part::Broker, id.to_string(), error.message),
            }
        }

        reader.read_quorum(&mut first);
        reader.read_version(&first);
        Ok(reader.finish())
    }
}

/// A part of the snapshot that the cluster may fail to provide.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Part {
    Broker,
    BrokerSettings,
    TopicSettings,
    Sizes,
    Groups,
}

/// A [`Part`] that could not be read.
struct ReadFailure {
    /// The affected brokers or topics.
    names: Vec<String>,
    /// The first error.
    reason: String,
}

/// A failure of DescribeQuorum.
struct QuorumFailure {
    error: Error,
    /// Kafka's error code, if the response had one.
    code: Option<i16>,
}

impl From<Error> for QuorumFailure {
    fn from(error: Error) -> Self {
        Self { error, code: None }
    }
}

#[derive(Default)]
struct SnapshotReader {
    snapshot: Snapshot,
    failures: BTreeMap<Part, ReadFailure>,
    /// Broker configs that are not written to the snapshot but identify the kind of cluster.
    zookeeper_connect: Option<String>,
    static_voters: Option<String>,
    /// The default of `inter.broker.protocol.version`, whatever value is configured.
    protocol_version: Option<String>,
    has_several_log_dirs: bool,
}

fn ids(list: &[m::BrokerId]) -> Vec<i32> {
    list.iter().map(|id| id.0).collect()
}

fn describe(
    connection: &mut Connection,
    kind: i8,
    names: &[String],
) -> Result<Vec<DescribeConfigsResult>, Error> {
    let resources = names.iter().map(|name| {
        DescribeConfigsResource::default()
            .with_resource_type(kind)
            .with_resource_name(StrBytes::from_string(name.clone()))
            .with_configuration_keys(None)
    });
    let request = m::DescribeConfigsRequest::default()
        .with_resources(resources.collect())
        .with_include_synonyms(kind == BROKER_RESOURCE);
    Ok(connection.ask(&request)?.results)
}

/// Whether a topic inherits a durability setting that differs from Apache Kafka's default.
fn is_inherited_durability(entry: &DescribeConfigsResourceResult) -> bool {
    let default = match entry.name.as_str() {
        MIN_IN_SYNC => "1",
        UNCLEAN_ELECTION => "false",
        _ => return false,
    };
    entry.config_source != DYNAMIC_TOPIC_CONFIG && entry.value.as_deref() != Some(default)
}

/// Returns the configs that match `is_wanted`, have a value and are not sensitive.
fn settings(
    result: &DescribeConfigsResult,
    is_wanted: fn(&DescribeConfigsResourceResult) -> bool,
) -> Settings {
    result
        .configs
        .iter()
        .filter(|entry| !entry.is_sensitive && !cluster::secrets::is_secret(&entry.name))
        .filter(|entry| is_wanted(entry))
        .filter_map(|entry| Some((entry.name.to_string(), entry.value.as_ref()?.to_string())))
        .collect()
}

/// The default of a config, which is the last of its synonyms.
fn default_of(result: &DescribeConfigsResult, key: &str) -> Option<String> {
    let entry = result.configs.iter().find(|entry| entry.name.as_str() == key)?;
    let default = entry.synonyms.iter().find(|synonym| synonym.source == DEFAULT_CONFIG)?;
    Some(default.value.as_ref()?.to_string())
}

impl SnapshotReader {
    fn fail(&mut self, part: Part, name: String, reason: String) {
        let failure =
            self.failures.entry(part).or_insert(ReadFailure { names: Vec::new(), reason });
        failure.names.push(name);
    }

    /// Adds the metadata response. A broker that hosts replicas but is not listed is considered
    /// down.
    fn add_metadata(&mut self, metadata: m::MetadataResponse) {
        let snapshot = &mut self.snapshot;
        snapshot.cluster_id = metadata.cluster_id.unwrap_or_default().to_string();

        for broker in metadata.brokers {
            let host = if broker.host.contains(':') {
                format!("[{}]", broker.host)
            } else {
                broker.host.to_string()
            };
            let address = Some(format!("{host}:{}", broker.port));
            let rack = broker.rack.map(|rack| rack.to_string());
            snapshot
                .brokers
                .insert(broker.node_id.0, Broker { address, rack, ..Broker::default() });
        }

        for mut described in
            metadata.topics.into_iter().filter(|topic| !topic.partitions.is_empty())
        {
            described.partitions.sort_by_key(|partition| partition.partition_index);
            let mut topic = Topic::default();
            for partition in &described.partitions {
                let replicas = ids(&partition.replica_nodes);
                for id in &replicas {
                    snapshot.brokers.entry(*id).or_default();
                }
                let leader = Some(partition.leader_id.0).filter(|id| *id >= 0);
                topic.partitions.push(Partition {
                    leader,
                    replicas,
                    isr: ids(&partition.isr_nodes),
                    bytes: None,
                });
            }
            snapshot.topics.insert(described.name.unwrap_or_default().to_string(), topic);
        }
    }

    /// Reads each topic's config overrides. Inherited values belong to the brokers, so that a
    /// planned change to a broker setting reaches the same topics as in the real cluster.
    fn read_topic_settings(&mut self, connection: &mut Connection) {
        let names: Vec<String> = self.snapshot.topics.keys().cloned().collect();
        for names in names.chunks(TOPICS_PER_REQUEST) {
            let results = match describe(connection, TOPIC_RESOURCE, names) {
                Ok(results) => results,
                Err(error) => {
                    for name in names {
                        self.fail(Part::TopicSettings, name.clone(), error.message.clone());
                    }
                    continue;
                }
            };
            for result in results {
                let name = result.resource_name.to_string();
                if let Some(error) = error_name(result.error_code) {
                    self.fail(Part::TopicSettings, name, error);
                } else if let Some(topic) = self.snapshot.topics.get_mut(&name) {
                    topic.settings = Some(settings(&result, |entry| {
                        entry.config_source == DYNAMIC_TOPIC_CONFIG
                    }));
                    self.snapshot.inherited.extend(settings(&result, is_inherited_durability));
                }
            }
        }
    }

    fn read_broker(&mut self, id: i32, connection: &mut Connection) {
        let results = [
            (Part::BrokerSettings, self.read_broker_settings(id, connection)),
            (Part::Sizes, self.read_sizes(id, connection)),
            (Part::Groups, self.read_groups(connection)),
        ];
        for (part, result) in results {
            if let Err(error) = result {
                self.fail(part, id.to_string(), error.message);
            }
        }
    }

    fn read_broker_settings(&mut self, id: i32, connection: &mut Connection) -> Result<(), Error> {
        for result in describe(connection, BROKER_RESOURCE, &[id.to_string()])? {
            check(result.error_code)?;
            let mut all = settings(&result, |entry| {
                entry.value.as_ref().is_some_and(|value| !value.is_empty())
            });
            // A KRaft broker ignores a `zookeeper.connect` that is left from before its migration.
            let is_kraft = all.contains_key("process.roles");
            self.zookeeper_connect = all.remove("zookeeper.connect").filter(|_| !is_kraft);
            self.static_voters = all.remove("controller.quorum.voters");
            self.protocol_version = default_of(&result, "inter.broker.protocol.version");
            self.has_several_log_dirs |= all.get("log.dirs").is_some_and(|list| list.contains(','));
            let overrides = settings(&result, |entry| {
                entry.config_source != DEFAULT_CONFIG && is_simulated_setting(&entry.name)
            });
            self.snapshot.brokers.entry(id).or_default().settings = Some(overrides);
            let dynamic = settings(&result, |entry| {
                matches!(entry.config_source, DYNAMIC_BROKER_CONFIG | DYNAMIC_DEFAULT_BROKER_CONFIG)
                    && is_simulated_setting(&entry.name)
            });
            self.snapshot.dynamic_settings.extend(dynamic.into_keys());
        }
        Ok(())
    }

    fn read_sizes(&mut self, id: i32, connection: &mut Connection) -> Result<(), Error> {
        let response = connection.ask(&m::DescribeLogDirsRequest::default().with_topics(None))?;
        check(response.error_code)?;
        // Before Kafka 3.2, an unauthorised client gets an empty response instead of an error.
        if response.results.is_empty() {
            return Err(Error::without_help("empty response"));
        }
        if let [only] = &response.results[..]
            && only.total_bytes > 0
            && only.usable_bytes >= 0
        {
            let disk = DiskSpace { total_bytes: only.total_bytes, free_bytes: only.usable_bytes };
            self.snapshot.brokers.entry(id).or_default().disk = Some(disk);
        }
        let missing = self.snapshot.missing_topics.get_or_insert_default();
        for described in response.results.iter().flat_map(|directory| &directory.topics) {
            let Some(topic) = self.snapshot.topics.get_mut(described.name.as_str()) else {
                // The metadata log is never listed as a topic.
                if described.name.as_str() != "__cluster_metadata" {
                    missing.insert(described.name.to_string());
                }
                continue;
            };
            for replica in &described.partitions {
                let index = usize::try_from(replica.partition_index).unwrap_or(usize::MAX);
                if let Some(partition) = topic.partitions.get_mut(index) {
                    partition.bytes = partition.bytes.max(Some(replica.partition_size));
                }
            }
        }
        Ok(())
    }

    fn read_groups(&mut self, connection: &mut Connection) -> Result<(), Error> {
        let response = connection.ask(&m::ListGroupsRequest::default())?;
        check(response.error_code)?;
        let groups = response
            .groups
            .iter()
            .map(|group| (group.group_id.to_string(), group.group_state.to_string()));
        self.snapshot.groups.extend(groups);
        Ok(())
    }

    fn read_quorum(&mut self, connection: &mut Connection) {
        let has_kraft = connection.version_of::<m::DescribeQuorumRequest>().is_some()
            && self.zookeeper_connect.is_none();
        if !has_kraft {
            self.assume_zookeepers();
        } else if let Err(failure) = self.read_voters(connection) {
            self.assume_voters(failure);
        }
    }

    fn assume_zookeepers(&mut self) {
        if let Some(connect) = &self.zookeeper_connect {
            let without_chroot = connect.split('/').next().unwrap_or_default();
            self.snapshot.zookeepers = without_chroot.split(',').map(str::to_owned).collect();
        } else {
            self.snapshot.zookeepers = vec!["unknown".to_owned(); ASSUMED_QUORUM_SIZE];
        }
        self.snapshot
            .unread
            .push("the state of the ZooKeeper servers, which are not queried".to_owned());
    }

    /// Fills in the quorum after DescribeQuorum has failed.
    fn assume_voters(&mut self, QuorumFailure { error, code }: QuorumFailure) {
        let listed = self.static_voters.iter().flat_map(|list| list.split(','));
        let mut voters: Vec<i32> =
            listed.filter_map(|entry| entry.split('@').next()?.trim().parse().ok()).collect();
        if voters.is_empty() {
            voters = (FIRST_ASSUMED_VOTER_ID..)
                .filter(|id| !self.snapshot.brokers.contains_key(id))
                .take(ASSUMED_QUORUM_SIZE)
                .collect();
        }

        // A broker times out if the quorum is down, but rejects an unauthorised client immediately.
        let is_down = if code == Some(CLUSTER_AUTHORIZATION_FAILED) { None } else { Some(true) };
        self.snapshot.unread.push(format!("the quorum ({error})"));
        if is_down.is_some() {
            let text = "the quorum did not respond, so all its voters count as down";
            self.snapshot.assumed.push(text.to_owned());
        }
        self.snapshot.controllers =
            voters.into_iter().map(|id| (id, Voter { is_active: false, is_down })).collect();
    }

    fn read_voters(&mut self, connection: &mut Connection) -> Result<(), QuorumFailure> {
        let topic = TopicData::default()
            .with_topic_name(m::TopicName("__cluster_metadata".into()))
            .with_partitions(vec![PartitionData::default()]);
        let response =
            connection.ask(&m::DescribeQuorumRequest::default().with_topics(vec![topic]))?;
        check_quorum(response.error_code)?;
        let quorum = response.topics.iter().flat_map(|topic| &topic.partitions).next();
        let quorum = quorum.ok_or_else(|| Error::without_help("empty response"))?;
        check_quorum(quorum.error_code)?;

        // The timestamps are from the leader's clock, so the latest one stands for the present.
        let now = quorum
            .current_voters
            .iter()
            .map(|voter| voter.last_fetch_timestamp)
            .max()
            .unwrap_or_default();
        for voter in &quorum.current_voters {
            let is_active = voter.replica_id == quorum.leader_id;
            let is_down =
                !is_active && voter.last_fetch_timestamp < now.saturating_sub(VOTER_SILENCE_MS);
            self.snapshot
                .controllers
                .insert(voter.replica_id.0, Voter { is_active, is_down: Some(is_down) });
        }

        Ok(())
    }

    /// Infers the Kafka version, which no request reports. A broker supports `metadata.version`
    /// levels up to that of its own release. In ZooKeeper mode, the default inter-broker protocol
    /// version is that of the release.
    fn read_version(&mut self, connection: &Connection) {
        let versions = &connection.versions;
        self.snapshot.features = versions
            .finalized_features
            .iter()
            .map(|feature| (feature.name.to_string(), feature.max_version_level))
            .collect();
        let supported = versions
            .supported_features
            .iter()
            .find(|feature| feature.name.as_str() == "metadata.version");
        let protocol = self.protocol_version.as_deref().and_then(|text| text.split('-').next());
        let by_level = if self.snapshot.controllers.is_empty() {
            None
        } else {
            supported.and_then(|feature| release_of_level(feature.max_version))
        };
        self.snapshot.kafka_version = by_level.or(protocol).map(str::to_owned);
        if self.snapshot.kafka_version.is_none() {
            self.snapshot.unread.push("the Kafka version".to_owned());
        }
    }

    fn finish(mut self) -> Snapshot {
        for (part, ReadFailure { names, reason }) in self.failures {
            let brokers = if names.len() == 1 { "broker" } else { "brokers" };
            let names = import::join_names(&names);
            let what = match part {
                Part::Broker => format!("the configs, sizes and groups of {brokers}"),
                Part::BrokerSettings => format!("the configs of {brokers}"),
                Part::TopicSettings => "the topic configs of".to_owned(),
                Part::Sizes => format!("the log sizes on {brokers}"),
                Part::Groups => format!("the consumer groups on {brokers}"),
            };
            self.snapshot.unread.push(format!("{what} {names} ({reason})"));
        }

        let missing = Vec::from_iter(self.snapshot.missing_topics.iter().flatten());
        if !missing.is_empty() {
            self.snapshot.unread.push(format!(
                "topics that the user may not describe, or that were just created or deleted: {}",
                import::join_names(&missing)
            ));
        }
        if self.has_several_log_dirs {
            self.snapshot.assumed.push(
                "brokers have several `log.dirs`: assuming that they fail together, as one disk"
                    .to_owned(),
            );
        }
        self.snapshot
    }
}

fn release_of_level(level: i16) -> Option<&'static str> {
    RELEASES.iter().find(|(highest, _)| level <= *highest).map(|(_, name)| *name)
}

fn check(error_code: i16) -> Result<(), Error> {
    match error_name(error_code) {
        Some(name) => Err(Error::without_help(name)),
        None => Ok(()),
    }
}

fn check_quorum(error_code: i16) -> Result<(), QuorumFailure> {
    check(error_code).map_err(|error| QuorumFailure { error, code: Some(error_code) })
}

#[cfg(test)]
mod tests {
    use kafka_wire::error::REQUEST_TIMED_OUT;

    use super::*;

    fn voters_down_after(error_code: i16) -> Vec<Option<bool>> {
        let mut reader = SnapshotReader::default();
        reader.assume_voters(check_quorum(error_code).expect_err("the code is an error"));
        reader.snapshot.controllers.values().map(|voter| voter.is_down).collect()
    }

    #[test]
    fn unread_voters_are_down_unless_the_client_is_unauthorised() {
        assert_eq!(voters_down_after(CLUSTER_AUTHORIZATION_FAILED), [None; ASSUMED_QUORUM_SIZE]);
        assert_eq!(voters_down_after(REQUEST_TIMED_OUT), [Some(true); ASSUMED_QUORUM_SIZE]);
    }
}
