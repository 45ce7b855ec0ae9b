//! The files of a cluster in each phase of its migration from ZooKeeper to KRaft, as the
//! documentation of Kafka 3.9 has them.

use broker::config::{MIGRATION_ENABLE, PROTOCOL_VERSION};
use report::origin::Origin;
use serde::{Deserialize, Serialize};

use crate::model::{Broker, Cluster, Property};

const CONNECT: &str = "zookeeper.connect";
const PROTOCOL_MAP: &str = "listener.security.protocol.map";
const LISTENER_NAMES: &str = "controller.listener.names";
const AUTHORIZER: &str = "authorizer.class.name";
const ZK_AUTHORIZER: &str = "kafka.security.authorizer.AclAuthorizer";
const KRAFT_AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
const QUORUM_KEYS: [&str; 3] =
    ["controller.quorum.voters", "controller.quorum.bootstrap.servers", LISTENER_NAMES];

/// What the file of one node says about its metadata.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MetadataMode {
    /// Only for brokers.
    ZooKeeper,
    /// A broker on ZooKeeper, or a controller, with `zookeeper.metadata.migration.enable`.
    Migration,
    KRaft,
}

impl MetadataMode {
    pub const ALL: [Self; 3] = [Self::ZooKeeper, Self::Migration, Self::KRaft];

    pub fn name(self) -> &'static str {
        match self {
            Self::ZooKeeper => "zookeeper",
            Self::Migration => "migration",
            Self::KRaft => "kraft",
        }
    }

    pub fn of(node: &Broker) -> Self {
        if node.has_migration_flag() && node.is_kraft() == node.is_controller() {
            Self::Migration
        } else if node.is_kraft() {
            Self::KRaft
        } else {
            Self::ZooKeeper
        }
    }

    /// Edits the file of a node of `cluster`, which has the files from before any edit.
    pub fn apply_to(self, node: &mut Broker, cluster: &Cluster, origin: &Origin) {
        let Some(controller) = cluster.migration_controller() else { return };
        let line = |key: &str, value: &str| Property::new(key, value, origin.clone());
        let id = node.id().unwrap_or(-1);
        if self == Self::KRaft {
            node.properties.retain(|it| !is_only_for_zookeeper(&it.key));
            node.set(line("node.id", &id.to_string()));
        } else if node.property(CONNECT).is_none() {
            let first = cluster
                .kafka_nodes()
                .filter(|it| it.name == node.name)
                .flat_map(|it| &it.properties);
            let lines: Vec<_> = first.filter(|it| is_only_for_zookeeper(&it.key)).collect();
            controller
                .property(CONNECT)
                .into_iter()
                .chain(lines)
                .for_each(|it| node.set(it.clone()));
        }
        node.properties.retain(|it| it.key != MIGRATION_ENABLE);
        if self == Self::Migration {
            node.set(line(MIGRATION_ENABLE, "true"));
        }
        if node.is_controller() {
            return;
        }
        node.has_generated_id = false;
        node.properties.retain(|it| !QUORUM_KEYS.contains(&&*it.key));
        if self == Self::KRaft {
            node.set(line("process.roles", "broker"));
        } else {
            node.properties.retain(|it| !matches!(&*it.key, "process.roles" | "node.id"));
            node.set(line("broker.id", &id.to_string()));
            // Otherwise `reserved.broker.max.id` forbids it.
            if id > 1000 {
                node.set(line("broker.id.generation.enable", "false"));
            }
        }
        adapt_authorizer(node);
        if self != Self::ZooKeeper {
            add_quorum(node, controller, origin);
        }
    }
}

/// Each of Kafka's own authorizers works with only one kind of metadata.
pub fn adapt_authorizer(node: &mut Broker) {
    let own = if node.is_kraft() { KRAFT_AUTHORIZER } else { ZK_AUTHORIZER };
    for line in node.properties.iter_mut().filter(|line| line.key == AUTHORIZER) {
        if [ZK_AUTHORIZER, KRAFT_AUTHORIZER].contains(&line.value.trim()) {
            own.clone_into(&mut line.value);
        }
    }
}

fn add_quorum(broker: &mut Broker, controller: &Broker, origin: &Origin) {
    for known in QUORUM_KEYS.iter().filter_map(|key| controller.property(key)) {
        broker.set(Property::new(&known.key, &known.value, origin.clone()));
    }
    let mut map: Vec<String> = broker.list(PROTOCOL_MAP).map(str::to_owned).collect();
    if map.is_empty() {
        map = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"]
            .map(|it| format!("{it}:{it}"))
            .into();
    }
    for name in controller.list(LISTENER_NAMES).map(|name| format!("{name}:")) {
        if !map.iter().any(|entry| entry.starts_with(&name)) {
            let known = controller.list(PROTOCOL_MAP).find(|entry| entry.starts_with(&name));
            map.push(known.map_or(format!("{name}PLAINTEXT"), str::to_owned));
        }
    }
    broker.set(Property::new(PROTOCOL_MAP, &map.join(","), origin.clone()));
}

pub fn is_only_for_zookeeper(key: &str) -> bool {
    ["zookeeper.", "broker.id", "reserved.broker.", "control.plane.", PROTOCOL_VERSION]
        .iter()
        .any(|start| key.starts_with(start))
}

/// How far the files of a cluster are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FilesPhase {
    /// Some broker lacks the flag.
    BeforeCopy,
    Hybrid,
    DualWrite,
    /// Some controller lacks the flag.
    Finalizing,
}

impl FilesPhase {
    /// `None` if no controller has the flag.
    pub fn of(cluster: &Cluster) -> Option<Self> {
        cluster.migration_controller()?;
        Some(match cluster.brokers.iter().map(MetadataMode::of).min() {
            None | Some(MetadataMode::ZooKeeper) => Self::BeforeCopy,
            _ if !cluster.controllers.iter().all(Broker::has_migration_flag) => Self::Finalizing,
            Some(MetadataMode::Migration) => Self::Hybrid,
            Some(MetadataMode::KRaft) => Self::DualWrite,
        })
    }

    pub fn describe(self) -> &'static str {
        match self {
            Self::BeforeCopy => {
                "before the copy: a broker is the controller until all of them have the migration \
                switched on. There is still a way back"
            }
            Self::Hybrid => {
                "in hybrid mode: KRaft has taken over and also writes to ZooKeeper, and brokers \
                are still in ZooKeeper mode. There is still a way back"
            }
            Self::DualWrite => {
                "in dual write: all brokers use KRaft, which also writes to ZooKeeper. There is \
                still a way back"
            }
            Self::Finalizing => {
                "being finalized: there is no way back once a controller without the flag has \
                been active"
            }
        }
    }
}
