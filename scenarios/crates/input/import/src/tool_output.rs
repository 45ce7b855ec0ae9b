//! Parses the output of `kafka-metadata-quorum describe` and `kafka-configs --describe`. Together
//! with `kafka-topics --describe`, this is enough to describe a cluster.

use broker::config::{PROTOCOL_VERSION, is_broker_key, topic_keys};
use cluster::{Broker, Cluster, Fact, PlatformKind, Property};
use machine::{SortedMap, SortedSet};
use report::finding_code::FindingCode;
use report::origin::{Location, Origin};

use super::Source;
use super::conflicts::{
    CONFLICT_HELP, add_unknown_inheritance, compare_cluster_ids, compare_settings,
    is_settled_by_listing,
};
use super::declared::{
    ASSUMED_QUORUM_SIZE, DeclaredCluster, DeclaredNode, DeclaredRole, is_generated_key,
};
use super::image::DetectedVersion;
use super::imported::ListedController;
use super::importer::Importer;
use super::topics::TopicDrafts;

/// A voter that has not fetched for this many milliseconds is considered down.
pub const VOTER_SILENCE_MS: i64 = 5_000;

/// The combined contents of all tool output files.
#[derive(Default)]
pub(super) struct ToolOutput {
    pub topics: TopicDrafts,
    voters: SortedSet<i32>,
    active_controller: Option<i32>,
    cluster_id: Option<String>,
    /// The last fetch timestamp in milliseconds, keyed by voter id.
    last_fetches: SortedMap<i32, i64>,
    /// Whether the quorum status shows a voter that has been lagging for a long time.
    has_silent_voter: bool,
    observers: SortedSet<i32>,
    /// Broker settings, keyed by broker id. The key `None` holds the cluster-wide defaults.
    broker_settings: SortedMap<Option<i32>, Vec<Property>>,
    /// The brokers for which the output lists all settings, not only the dynamic ones.
    fully_described: SortedSet<i32>,
    dynamic_settings: SortedSet<String>,
    /// The default of `inter.broker.protocol.version`, which is the release of the software.
    version: Option<DetectedVersion>,
    /// Whether the topic listing has the `TopicId` column (added in Kafka 2.8) and the `Elr` column
    /// (added in 3.7).
    has_topic_ids: bool,
    has_eligible_replicas: bool,
    location: Location,
}

/// The entity that the following config lines belong to.
enum ConfigSection {
    None,
    Broker(Option<i32>),
    Topic(String),
}

/// Whether a line can only come from one of Kafka's tools.
pub(super) fn is_tool_output(line: &str) -> bool {
    let line = line.trim_start();
    line.starts_with("Topic:")
        || line.starts_with("CurrentVoters:")
        || (line.starts_with("NodeId") && line.contains("LogEndOffset"))
        || section_of(line).is_some()
}

/// Parses a section header: `Dynamic configs for topic orders are:`, `All configs for broker 1
/// are:`.
fn section_of(line: &str) -> Option<ConfigSection> {
    let (_, entity) = line.strip_suffix(" are:")?.split_once(" configs for ")?;
    Some(match entity.split_once(' ')? {
        ("topic", name) => ConfigSection::Topic(name.to_owned()),
        ("brokers", _) => ConfigSection::Broker(None),
        ("broker", id) => ConfigSection::Broker(Some(id.parse().ok()?)),
        _ => ConfigSection::None,
    })
}

/// The ids in `[1,2,3]`, or in the JSON that the tool prints since Kafka 3.9.
fn node_ids(list: &str) -> Vec<i32> {
    let nodes: Vec<serde_json::Value> = serde_json::from_str(list).unwrap_or_default();
    let ids = nodes.iter().filter_map(|node| node.get("id").unwrap_or(node).as_i64());
    ids.filter_map(|id| i32::try_from(id).ok()).collect()
}

impl ToolOutput {
    pub fn read(importer: &mut Importer<'_>, sources: &[&Source]) -> Self {
        let mut output = Self::default();
        if let Some(first) = sources.first() {
            output.location = Location::line(&first.name, 1);
        }
        for source in sources {
            output.has_topic_ids |= source.text.contains("TopicId:");
            output.has_eligible_replicas |= source.text.contains("Elr:");
            let earlier = std::mem::take(&mut output.voters);
            output.read_file(importer, source);
            if !earlier.is_empty() && !output.voters.is_empty() && earlier != output.voters {
                let location = Location::line(&source.name, 1);
                importer.unknown(
                    Fact::Nodes,
                    &location,
                    "two outputs list different voters",
                    CONFLICT_HELP,
                );
            }
            output.voters.extend(earlier);
        }
        output
    }

    fn read_file(&mut self, importer: &mut Importer<'_>, source: &Source) {
        let mut start = importer.add_file(&source.name, &source.text);
        let mut section = ConfigSection::None;
        let is_about_quorum =
            source.text.contains("CurrentVoters:") || source.text.contains("LogEndOffset");

        for line in source.text.split_inclusive('\n') {
            let content = line.trim();
            let first = start + (line.len() - line.trim_start().len());
            let span = first..first + content.len();
            start += line.len();
            if content.is_empty() || content.starts_with(['#', '$', '>']) {
                continue;
            }
            if content.starts_with("Error while executing") || content.contains("Exception:") {
                let message = "the tool has failed, so its output is incomplete";
                return importer.refuse(
                    FindingCode::IncompleteFiles,
                    &span,
                    message,
                    "",
                    "run it again",
                );
            }
            if self.topics.read_line(importer, content, &span) || self.read_quorum_line(content) {
                continue;
            }
            if let Some(next) = section_of(content) {
                if let ConfigSection::Broker(Some(id)) = next
                    && content.starts_with("All ")
                {
                    self.fully_described.insert(id);
                }
                section = next;
                continue;
            }

            let setting = content.split(" sensitive=").next().and_then(|pair| pair.split_once('='));
            match (&section, setting) {
                (_, Some((_, "null" | ""))) => {}
                (ConfigSection::Topic(name), Some((key, value))) => {
                    self.topics.set_config(importer, name, key, value, &span);
                }
                (ConfigSection::Broker(id), Some((key, value))) if is_broker_key(key) => {
                    if content.contains("{DYNAMIC_") {
                        self.dynamic_settings.insert(key.to_owned());
                    }
                    if let Some((_, default)) =
                        content.split_once(&format!("DEFAULT_CONFIG:{PROTOCOL_VERSION}="))
                    {
                        self.version = DetectedVersion::parse(default);
                    }
                    let property =
                        Property::new(key, value, Origin::Observed(importer.location(&span)));
                    let settings = self.broker_settings.entry(*id).or_default();
                    if settings.iter().any(|line| line.key == key && line.value != property.value) {
                        let message = format!("a broker is listed with two values of `{key}`");
                        importer.unknown(
                            Fact::Setting(key.to_owned()),
                            &span,
                            message,
                            CONFLICT_HELP,
                        );
                    }
                    settings.push(property);
                }
                (ConfigSection::Broker(_), Some(_)) => {}
                _ if is_about_quorum => {}
                _ => {
                    importer.ignore("", content, "", &span, "not `kafka-topics --describe` output")
                }
            }
        }
    }

    /// Reads a line of `describe --status` or `describe --replication` that names nodes.
    fn read_quorum_line(&mut self, line: &str) -> bool {
        let words: Vec<&str> = line.split_whitespace().collect();
        if let [id, .., fetched, _, "Leader" | "Follower"] = words[..]
            && let (Ok(id), Ok(fetched)) = (id.parse(), fetched.parse())
        {
            self.last_fetches.insert(id, fetched);
        }
        if let ["ClusterId:", id] = words[..] {
            self.cluster_id = Some(id.to_owned());
        }
        if let ["MaxFollowerLagTimeMs:", time] = words[..] {
            self.has_silent_voter = !matches!(time.parse::<i64>(), Ok(0..=VOTER_SILENCE_MS));
        }

        if let Some(list) = line.strip_prefix("CurrentVoters:") {
            self.voters.extend(node_ids(list));
        } else if let Some(list) = line.strip_prefix("CurrentObservers:") {
            self.observers.extend(node_ids(list));
        } else if let ["LeaderId:", id] | [id, .., "Leader"] = words[..] {
            self.active_controller = id.parse().ok();
            if let Some(id @ 0..) = self.active_controller {
                self.voters.insert(id);
            }
        } else if let [id, .., "Follower"] = words[..] {
            if let Ok(id) = id.parse() {
                self.voters.insert(id);
            }
        } else if let [id, .., "Observer"] = words[..] {
            if let Ok(id) = id.parse() {
                self.observers.insert(id);
            }
        } else {
            return false;
        }
        true
    }

    /// A broker's settings. A broker that is missing from the output gets the settings of the first
    /// described broker, except for the rack.
    fn settings_of(&self, id: i32) -> Vec<Property> {
        let mut settings = self.broker_settings.get(&None).cloned().unwrap_or_default();
        if let Some(described) = self.broker_settings.get(&Some(id)) {
            settings.extend(described.iter().cloned());
        } else if let Some((_, first)) = self.broker_settings.iter().find(|(id, _)| id.is_some()) {
            settings.extend(first.iter().filter(|line| line.key != "broker.rack").cloned());
        }
        settings
    }

    /// Builds the cluster from tool output alone. Returns `None` if the output mentions no broker.
    pub fn import(&self, importer: &mut Importer<'_>) -> Option<Cluster> {
        let mut brokers = self.topics.broker_ids();
        brokers.extend(self.observers.iter().chain(self.broker_settings.keys().flatten()).copied());
        let settings = self.settings_of(*brokers.first()?);
        let setting = |key: &str| Some(&*settings.iter().rfind(|line| line.key == key)?.value);

        let has_roles = setting("process.roles").is_some_and(|roles| !roles.is_empty());
        let connect = setting("zookeeper.connect").filter(|_| !has_roles);
        let servers = connect.map(|list| list.split(',').count());
        let listed = ListedController::all(&setting).into_iter().filter_map(|voter| voter.id);
        let voters: Vec<i32> = if self.voters.is_empty() && servers.is_none() {
            listed.collect()
        } else {
            self.voters.iter().copied().collect()
        };

        let is_kraft = !voters.is_empty() || has_roles || (servers.is_none() && self.has_topic_ids);
        // A configured protocol version is only a lower bound.
        let pinned = setting(PROTOCOL_VERSION).and_then(DetectedVersion::parse);
        let written = self.version.or(pinned.map(DetectedVersion::as_assumed));
        let version = written.unwrap_or(match (is_kraft, self.has_topic_ids) {
            (true, _) if self.has_eligible_replicas => DetectedVersion::ASSUMED_KAFKA,
            (false, false) => DetectedVersion::assumed(2, 5, 0),
            _ => DetectedVersion::assumed(3, 9, 1),
        });

        let location = &self.location;
        let mut declared = DeclaredCluster::new(version, location.clone());
        let ids: SortedSet<i32> = brokers.iter().chain(&voters).copied().collect();
        for id in ids {
            let (prefix, role) = match (brokers.contains(&id), voters.contains(&id)) {
                (true, true) => ("kafka", DeclaredRole::Combined),
                (true, false) => ("kafka", DeclaredRole::Broker),
                (false, _) => ("controller", DeclaredRole::Controller),
            };
            let node = DeclaredNode::new(format!("{prefix}-{id}"), id, role, location);
            declared.nodes.push(DeclaredNode { settings: self.settings_of(id), ..node });
        }

        if voters.is_empty() {
            let role = if is_kraft { DeclaredRole::Controller } else { DeclaredRole::ZooKeeper };
            declared.add_quorum(role, servers.unwrap_or(ASSUMED_QUORUM_SIZE));
        }
        if self.voters.is_empty() {
            let (fact, help) = match servers {
                Some(_) => (Fact::Quorum, "pass the configuration files of all nodes too"),
                // The brokers themselves may be the voters.
                None => {
                    (Fact::Nodes, "add the output of `kafka-metadata-quorum describe --status`")
                }
            };
            importer.unknown(fact, location, "the input does not describe the quorum", help);
        }
        if declared.nodes.iter().any(|node| !node.role.is_broker()) {
            let message = "brokers do not report the timeouts of controllers or ZooKeeper servers";
            let help = "pass the configuration files of all nodes too";
            importer.unknown(Fact::QuorumSettings, location, message, help);
        }
        if brokers.iter().any(|id| !self.fully_described.contains(id)) {
            let message = "the input does not have the settings of every broker";
            let help = "add the output of `kafka-configs --describe --all --entity-type brokers`";
            importer.unknown(Fact::Settings, location, message, help);
        }
        Some(declared.build(importer))
    }

    /// Adds the listed topics.
    pub fn add_topics(self, importer: &mut Importer<'_>, cluster: &mut Cluster) {
        if !self.topics.is_empty() {
            importer
                .unknowns
                .retain(|unknown| !is_settled_by_listing(&unknown.fact, &cluster.platform));
            self.topics.add_to(importer, cluster);
            add_unknown_inheritance(cluster, topic_keys(), &self.location);
        }
    }

    /// Applies the reported settings and quorum state to nodes imported from other files.
    pub fn apply_to(&self, importer: &mut Importer<'_>, cluster: &mut Cluster) {
        compare_cluster_ids(importer, cluster, self.cluster_id.as_deref());
        // The output does not say when it was taken, so the latest fetch stands for the present.
        let now = self.last_fetches.values().max().copied().unwrap_or_default();
        let mut down = Vec::new();
        for node in cluster.all_controllers() {
            if let Some(id) = node.id()
                && let Some(fetched) = self.last_fetches.get(&id)
                && *fetched < now.saturating_sub(VOTER_SILENCE_MS)
            {
                down.push(node.name.clone());
            }
        }
        let voters = SortedSet::from_iter(cluster.all_controllers().filter_map(Broker::id));
        // Amazon chooses the ids of the controllers.
        if !self.voters.is_empty()
            && self.voters != voters
            && cluster.platform.kind != PlatformKind::Msk
        {
            let message = "the running cluster has other voters than the files";
            importer.unknown(Fact::Nodes, &self.location, message, CONFLICT_HELP);
        }
        if self.has_silent_voter && down.is_empty() {
            let message = "one of the voters is far behind and may be down";
            let help = "add the output of `kafka-metadata-quorum describe --replication`";
            importer.unknown(Fact::Quorum, &self.location, message, help);
        }

        cluster.state.down.extend(down);

        let active = self
            .active_controller
            .and_then(|id| cluster.kafka_nodes().find(|node| node.id() == Some(id)));
        if let Some(node) = active {
            cluster.state.active_controller = Some(node.name.clone());
        }

        cluster.platform.dynamic_settings.extend(self.dynamic_settings.iter().cloned());
        for node in cluster.controllers.iter_mut().chain(&mut cluster.brokers) {
            let declared = node.clone();
            // The cluster-wide defaults come first, so that the broker's settings override them.
            let described =
                [None, node.id()].into_iter().filter_map(|id| self.broker_settings.get(&id));
            for line in described.flatten().filter(|line| !is_generated_key(&line.key)) {
                node.set(line.clone());
            }
            compare_settings(importer, &declared, node, &cluster.platform);
        }
    }
}
