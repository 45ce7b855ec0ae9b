//! Determines the nodes, topics and configs for `up`. Command-line options override cluster files.
//! `up` always chooses the addresses and directories itself.

use std::path::PathBuf;

use broker::config::{broker_keys_of, has_broker_key, is_broker_key};
use clap::{Args, ValueHint};
use cluster::{Broker, Cluster};
use import::ImportOptions;
use kafka_wire::release::KafkaRelease;
use local_cluster::error::UpError;
use local_cluster::ready::NewTopic;
use local_cluster::security_settings::is_security_key;
use local_cluster::settings::{ClusterSettings, Properties, properties};
use machine::{SortedMap, SortedSet};
use scenario::kafka_variant::KafkaVariant;

use crate::options::KafkaVersionArgs;
use crate::{diagnostics, load};

#[derive(Args, Debug)]
pub struct SettingsArgs {
    #[command(flatten)]
    kafka_version: KafkaVersionArgs,
    /// Number of KRaft controllers [default: 3]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=99))]
    #[arg(conflicts_with = "zookeepers")]
    controllers: Option<u16>,
    /// Number of ZooKeeper servers, instead of KRaft controllers. A single server runs standalone
    /// [default: 3 in ZooKeeper mode]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=99))]
    zookeepers: Option<u16>,
    /// Number of brokers. Use 0 to start only the controllers or ZooKeeper [default: 3]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(0..=99))]
    brokers: Option<u16>,
    /// Id of the first broker. The other brokers use consecutive ids
    #[arg(long, value_name = "ID", default_value_t = 1, conflicts_with = "cluster")]
    first_broker_id: u16,
    /// Comma-separated racks, assigned to the brokers round-robin
    #[arg(long, value_name = "RACK,…", value_delimiter = ',')]
    racks: Vec<String>,
    /// Set a server.properties config on all brokers and controllers. Can be repeated
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_setting)]
    pub set: Vec<(String, String)>,
    /// Take the Kafka version, nodes, configs and topics from these cluster files
    #[arg(long, value_name = "FILE", num_args = 1.., value_hint = ValueHint::FilePath)]
    cluster: Vec<PathBuf>,
    /// Create a topic if it does not exist. Can be repeated
    #[arg(long = "topic", value_name = "NAME[:PARTITIONS[:REPLICAS]]")]
    #[arg(value_parser = NewTopic::parse)]
    topics: Vec<NewTopic>,
    /// Create the topics defined in this scenario or Compose file, ignoring everything else in it
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    topics_from: Option<PathBuf>,
    #[command(flatten)]
    read: load::ReadArgs,
}

fn parse_setting(text: &str) -> Result<(String, String), String> {
    let (key, value) =
        text.split_once('=').ok_or("expected KEY=VALUE, such as num.partitions=3")?;
    Ok((key.trim().to_owned(), value.to_owned()))
}

const NODES_DEFAULT: u16 = 3;

/// The keys that `up` sets itself, each with the options that control it. A key that ends in a dot
/// is a prefix.
const RESERVED_KEYS: [(&[&str], &str); 6] = [
    (
        &[
            "advertised.",
            "control.plane.listener.name",
            "controller.listener.names",
            "host.name",
            "inter.broker.listener.name",
            "listener.",
            "listeners",
            "port",
        ],
        "--host, --kafka-port and --advertised-host",
    ),
    (&["broker.id", "broker.id.generation.enable", "node.id"], "--first-broker-id"),
    (&["log.dir", "log.dirs", "metadata.log.dir"], "--data"),
    (
        &[
            "controller.quorum.bootstrap.servers",
            "controller.quorum.voters",
            "process.roles",
            "zookeeper.connect",
        ],
        "--controllers or --zookeepers",
    ),
    (&["security.inter.broker.protocol", "ssl."], "--tls"),
    (&["sasl."], "--user"),
];

/// The options to use instead of a key that `up` sets itself.
fn options_for(key: &str) -> Option<&'static str> {
    for (names, options) in RESERVED_KEYS {
        if names.iter().any(|name| key == *name || (name.ends_with('.') && key.starts_with(name))) {
            return Some(options);
        }
    }
    None
}

/// The properties of a node, except those that `up` sets itself.
fn unreserved_properties(node: &Broker) -> Properties {
    let lines = node.properties.iter().filter(|line| options_for(&line.key).is_none());
    lines.map(|line| (line.key.clone(), line.value.to_string())).collect()
}

impl SettingsArgs {
    pub fn resolve(&self) -> Result<ClusterSettings, UpError> {
        let options =
            ImportOptions { brokers: self.brokers.map(usize::from), ..self.read.options() };
        let imported = load::load_cluster(&self.cluster, &options)
            .inspect_err(diagnostics::print_error)
            .map_err(|_| "cannot import the cluster files")?;
        let mut settings = match &imported {
            Some(cluster) => self.imported_settings(cluster)?,
            None => self.default_settings()?,
        };

        let lines = self.set.iter().filter(|(key, _)| !is_security_key(key));
        for (key, _) in lines.clone() {
            check_key(key, settings.kafka_variant.version)?;
        }
        for node in settings.brokers.values_mut().chain([&mut settings.controller]) {
            // All brokers stop together, so no broker could take over leadership.
            node.entry("controlled.shutdown.enable".to_owned()).or_insert("false".to_owned());
            node.extend(lines.clone().cloned());
        }
        for (broker, rack) in settings.brokers.values_mut().zip(self.racks.iter().cycle()) {
            broker.insert("broker.rack".to_owned(), rack.clone());
        }

        let brokers = settings.brokers.len();
        let other = self.topics_source()?;
        let files = other.iter().chain(&imported).flat_map(|cluster| &cluster.source_files);
        settings.input_files = files.chain(&self.topics_from).cloned().collect();
        for topic in other.iter().chain(&imported).flat_map(Cluster::user_topics) {
            // The first definition of a topic wins: the command line, then `--topics-from`, then
            // the cluster files.
            if settings.topics.iter().all(|given| topic.name != given.name) {
                settings.topics.push(NewTopic::of(topic));
            }
        }

        for NewTopic { name, replicas, .. } in &settings.topics {
            let needed = replicas.unwrap_or(1);
            if usize::from(needed) > brokers {
                return Err(format!("topic `{name}` needs --brokers {needed} or more").into());
            }
        }
        Ok(settings)
    }

    fn default_settings(&self) -> Result<ClusterSettings, UpError> {
        let count = self.brokers.unwrap_or(NODES_DEFAULT);
        let replicas = count.clamp(1, 3);
        let shared = properties(&[
            ("default.replication.factor", &replicas.to_string()),
            ("offsets.topic.replication.factor", &replicas.to_string()),
            ("transaction.state.log.replication.factor", &replicas.to_string()),
            // This lets a two-broker cluster tolerate one failure.
            ("transaction.state.log.min.isr", &replicas.div_ceil(2).to_string()),
            // As in Kafka's sample `server.properties`, the first rebalance does not wait for more
            // members.
            ("group.initial.rebalance.delay.ms", "0"),
        ]);

        let ids = (i32::from(self.first_broker_id)..).take(count.into());
        Ok(ClusterSettings {
            kafka_variant: self.kafka_variant(None)?,
            servers: self.controllers.or(self.zookeepers).unwrap_or(NODES_DEFAULT),
            brokers: ids.map(|id| (id, shared.clone())).collect(),
            controller: shared,
            topics: self.topics.clone(),
            warnings: Vec::new(),
            input_files: Vec::new(),
        })
    }

    fn imported_settings(&self, cluster: &Cluster) -> Result<ClusterSettings, UpError> {
        let mut brokers = SortedMap::new();
        for broker in &cluster.brokers {
            let id = broker.id().filter(|id| *id >= 0 && !brokers.contains_key(id));
            let Some(id) = id else {
                let message =
                    format!("{} has no unique broker id in the cluster files", broker.name);
                return Err(UpError::new(
                    message,
                    "run `rehearsal check` on the files for details",
                ));
            };
            brokers.insert(id, unreserved_properties(broker));
        }
        if self.brokers.is_some_and(|count| usize::from(count) != brokers.len()) {
            let message = format!("the broker count in the cluster files is {}", brokers.len());
            return Err(UpError::new(message, "omit --brokers"));
        }

        let voters = u16::try_from(cluster.voters().len()).unwrap_or(u16::MAX).max(1);
        let controller = cluster.all_controllers().next().or(cluster.brokers.first());
        Ok(ClusterSettings {
            kafka_variant: self.kafka_variant(KafkaVariant::of(cluster))?,
            servers: self.controllers.or(self.zookeepers).unwrap_or(voters),
            controller: controller.map(unreserved_properties).unwrap_or_default(),
            brokers,
            topics: self.topics.clone(),
            warnings: differences_from(cluster),
            input_files: Vec::new(),
        })
    }

    /// Returns the Kafka version from `--kafka-version` or the cluster files. Fails if its mode
    /// conflicts with `--controllers` or `--zookeepers`.
    fn kafka_variant(&self, imported: Option<KafkaVariant>) -> Result<KafkaVariant, String> {
        // Cluster files imply no Kafka version only if they have no Kafka nodes.
        let is_zookeeper_alone = !self.cluster.is_empty();
        match self.kafka_version.variant().or(imported) {
            None if self.zookeepers.is_some() || is_zookeeper_alone => {
                Ok(KafkaVariant { version: KafkaRelease::LAST_WITH_ZOOKEEPER, is_kraft: false })
            }
            None => Ok(KafkaVariant::KRAFT),
            Some(kafka_variant) if kafka_variant.is_kraft && self.zookeepers.is_some() => {
                Err(format!("{kafka_variant} does not use ZooKeeper; use --controllers"))
            }
            Some(kafka_variant) if !kafka_variant.is_kraft && self.controllers.is_some() => {
                Err(format!("{kafka_variant} has no KRaft controllers; use --zookeepers"))
            }
            Some(kafka_variant) => Ok(kafka_variant),
        }
    }

    /// Loads the cluster given with `--topics-from`.
    fn topics_source(&self) -> Result<Option<Cluster>, String> {
        let Some(file) = &self.topics_from else { return Ok(None) };
        let name = file.to_string_lossy();
        let options = self.read.options();
        let cluster = if name.ends_with(".toml") {
            load::load_scenario(&name, None, &options).map(|loaded| Some(loaded.cluster))
        } else {
            load::load_cluster(std::slice::from_ref(file), &options)
        };
        let cluster = cluster
            .inspect_err(diagnostics::print_error)
            .map_err(|_| format!("cannot read topics from `{name}`"))?;
        let cluster = cluster.filter(|cluster| cluster.user_topics().next().is_some());
        cluster.map(Some).ok_or_else(|| format!("`{name}` has no topics"))
    }
}

/// Validates a key passed with `--set`.
fn check_key(key: &str, release: &'static KafkaRelease) -> Result<(), UpError> {
    if let Some(options) = options_for(key) {
        return Err(UpError::new(format!("`up` sets `{key}` itself"), format!("use {options}")));
    }
    if has_broker_key(key, release) {
        return Ok(());
    }
    let message = format!("Kafka {release} has no broker setting `{key}`");
    let help = if is_broker_key(key) {
        Some("it exists in other Kafka versions; see --kafka-version".to_owned())
    } else if let Some(default) = broker::config::broker_key_of_topic_key(key) {
        Some(format!("this is a topic config; its broker default is set with `{default}`"))
    } else {
        cluster::did_you_mean(key, broker_keys_of(release))
    };
    Err(UpError { message, help })
}

/// Describes how the started cluster differs from the cluster files.
fn differences_from(cluster: &Cluster) -> Vec<String> {
    let mut warnings = Vec::new();
    let lines = cluster.kafka_nodes().flat_map(|node| &node.properties);
    let written = lines.filter(|line| line.origin.location().is_some()).map(|line| &*line.key);
    let replaced: SortedSet<&str> =
        written.filter(|key| !key.ends_with(".id") && options_for(key).is_some()).collect();
    if !replaced.is_empty() {
        let keys = replaced.into_iter().collect::<Vec<_>>().join(", ");
        warnings.push(format!(
            "addresses, directories, TLS and SASL are set by command-line options; ignoring \
             these keys in the cluster files: {keys}"
        ));
    }

    if cluster.brokers.iter().any(Broker::is_controller) {
        warnings.push("the controllers run as dedicated nodes, not combined with brokers".into());
    }
    if !cluster.zookeepers.is_empty() {
        warnings.push("ZooKeeper settings in the cluster files are ignored".to_owned());
    }
    if cluster.user_topics().any(|topic| !topic.assignment.is_empty()) {
        warnings.push("replica assignments in the cluster files are ignored".to_owned());
    }
    warnings
}
