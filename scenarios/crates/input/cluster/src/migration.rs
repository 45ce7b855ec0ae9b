//! Node configuration for each phase of a ZooKeeper to KRaft migration, following the Kafka 3.9
//! documentation.

use broker::config::{MIGRATION_ENABLE, PROTOCOL_VERSION};
use report::origin::Origin;
use serde::{Deserialize, Serialize};

use crate::model::{Broker, Cluster, Property};
use crate::values::PropertyValue;

const CONNECT: &str = "zookeeper.connect";
const PROTOCOL_MAP: &str = "listener.security.protocol.map";
const LISTENER_NAMES: &str = "controller.listener.names";
const AUTHORIZER: &str = "authorizer.class.name";
const ZK_AUTHORIZER: &str = "kafka.security.authorizer.AclAuthorizer";
const KRAFT_AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
const QUORUM_KEYS: [&str; 3] =
    ["controller.quorum.voters", "controller.quorum.bootstrap.servers", LISTENER_NAMES];
/// Kafka's default for `reserved.broker.max.id`.
pub const RESERVED_BROKER_MAX_ID: i32 = 1000;

/// The metadata mode that a node is configured for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MetadataMode {
    /// ZooKeeper mode. Applies only to brokers.
    ZooKeeper,
    /// A ZooKeeper-mode broker or a controller with `zookeeper.metadata.migration.enable` set.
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

    /// Reconfigures `node` for this mode. `cluster` must hold the original configuration of all
    /// nodes.
    pub fn apply_to(self, node: &mut Broker, cluster: &Cluster, origin: &Origin) {
        let Some(controller) = cluster.migration_controller() else { return };
        let line = |key: &str, value: &str| Property::new(key, value, origin.clone());
        let id = node.id().unwrap_or(-1);

        if self == Self::KRaft {
            node.properties.retain(|property| !is_only_for_zookeeper(&property.key));
            node.set(line("node.id", &id.to_string()));
        } else if node.property(CONNECT).is_none() {
            // Restore the ZooKeeper settings. The node's original connect string, if it had one,
            // replaces the controller's.
            if let Some(connect) = controller.property(CONNECT) {
                node.set(connect.clone());
            }
            for original in cluster.kafka_nodes() {
                if original.name != node.name {
                    continue;
                }
                for property in &original.properties {
                    if is_only_for_zookeeper(&property.key) {
                        node.set(property.clone());
                    }
                }
            }
        }

        node.properties.retain(|property| property.key != MIGRATION_ENABLE);
        if self == Self::Migration {
            node.set(line(MIGRATION_ENABLE, "true"));
        }
        if node.is_controller() {
            return;
        }

        // The rest applies only to brokers: a controller keeps its id, role and quorum.
        node.has_generated_id = false;
        node.properties.retain(|property| !QUORUM_KEYS.contains(&&*property.key));
        if self == Self::KRaft {
            node.set(line("process.roles", "broker"));
        } else {
            node.properties
                .retain(|property| !matches!(&*property.key, "process.roles" | "node.id"));
            node.set(line("broker.id", &id.to_string()));
            // With id generation enabled, `reserved.broker.max.id` would forbid this id.
            if id > RESERVED_BROKER_MAX_ID {
                node.set(line("broker.id.generation.enable", "false"));
            }
        }

        adapt_authorizer(node);
        if self != Self::ZooKeeper {
            add_quorum(node, controller, origin);
        }
    }
}

/// Switches to the built-in authorizer for the node's mode, because each supports only ZooKeeper or
/// only KRaft.
pub fn adapt_authorizer(node: &mut Broker) {
    let authorizer = if node.is_kraft() { KRAFT_AUTHORIZER } else { ZK_AUTHORIZER };
    for line in node.properties.iter_mut().filter(|line| line.key == AUTHORIZER) {
        if [ZK_AUTHORIZER, KRAFT_AUTHORIZER].contains(&line.value.trim()) {
            line.value = PropertyValue::new(authorizer);
        }
    }
}

fn add_quorum(broker: &mut Broker, controller: &Broker, origin: &Origin) {
    for property in QUORUM_KEYS.iter().filter_map(|key| controller.property(key)) {
        broker.set(Property::new(&property.key, &property.value, origin.clone()));
    }
    let mut map: Vec<String> = broker.list(PROTOCOL_MAP).map(str::to_owned).collect();
    if map.is_empty() {
        map = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"]
            .map(|protocol| format!("{protocol}:{protocol}"))
            .into();
    }
    for name in controller.list(LISTENER_NAMES).map(|name| format!("{name}:")) {
        if !map.iter().any(|entry| entry.starts_with(&name)) {
            let mapping = controller.list(PROTOCOL_MAP).find(|entry| entry.starts_with(&name));
            map.push(mapping.map_or(format!("{name}PLAINTEXT"), str::to_owned));
        }
    }
    broker.set(Property::new(PROTOCOL_MAP, &map.join(","), origin.clone()));
}

pub fn is_only_for_zookeeper(key: &str) -> bool {
    ["zookeeper.", "broker.id", "reserved.broker.", "control.plane.", PROTOCOL_VERSION]
        .iter()
        .any(|start| key.starts_with(start))
}

/// The migration phase that a cluster's configuration files represent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FilesPhase {
    /// At least one broker does not have the migration enabled yet.
    BeforeCopy,
    Hybrid,
    DualWrite,
    /// At least one controller no longer has the migration enabled.
    Finalizing,
}

impl FilesPhase {
    /// Returns `None` if no controller has the migration enabled.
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
                "waiting to copy the metadata: a ZooKeeper-mode broker remains the controller \
                 until migration is enabled on all brokers. Rollback is still possible"
            }
            Self::Hybrid => {
                "in the hybrid phase: the KRaft controller is active and also writes to \
                 ZooKeeper, while brokers are still in ZooKeeper mode. Rollback is still \
                 possible"
            }
            Self::DualWrite => {
                "in the dual-write phase: all brokers use KRaft, and the controller still writes \
                 to ZooKeeper. Rollback is still possible"
            }
            Self::Finalizing => {
                "being finalised: rollback is impossible once a controller with the migration \
                 disabled has become active"
            }
        }
    }
}
