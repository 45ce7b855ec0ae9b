//! Parses the paths of Kafka's znodes.
use std::sync::Arc;

use broker::zk::znode::Reassignments;
use kafka_wire::id::{BrokerId, Offset};
use machine::{Instant, SortedMap};

use super::state_change::Assignment;

/// A topic in ZooKeeper.
#[derive(Clone, Debug, Default)]
pub struct ObservedTopic {
    /// Whether `/brokers/topics/T` exists.
    pub exists: bool,
    pub assignment: Arc<Assignment>,
    pub reassignments: Reassignments,
    /// `None` without `/config/topics/T`.
    pub config: Option<SortedMap<String, String>>,
    /// When the config of the existing topic was changed last.
    pub config_changed_at: Option<Instant>,
    /// On KRaft, where its last change is in the metadata log.
    pub config_offset: Option<Offset>,
    /// Whether brokers are told of this config: by the metadata log, or in `/config/changes`.
    pub is_config_announced: bool,
    pub deletions: u32,
}

impl ObservedTopic {
    /// The replicas of a partition, without those that a reassignment is removing.
    pub fn target_replicas(&self, partition: i32) -> Vec<BrokerId> {
        let mut replicas = self.assignment.get(&partition).cloned().unwrap_or_default();
        if let Some(ongoing) = self.reassignments.get(&partition) {
            replicas.retain(|id| !ongoing.removing.contains(id));
        }
        replicas
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum KafkaZnode<'a> {
    Controller,
    ControllerEpoch,
    Broker(BrokerId),
    Topic(&'a str),
    PartitionState(&'a str, i32),
    Config(&'a str),
    ConfigChange,
    Deletion(&'a str),
}

impl<'a> KafkaZnode<'a> {
    pub(super) fn from_path(path: &'a str, chroot: &str) -> Option<Self> {
        let parts: Vec<&str> = path.strip_prefix(chroot)?.strip_prefix('/')?.split('/').collect();
        Some(match parts[..] {
            ["controller"] => Self::Controller,
            ["controller_epoch"] => Self::ControllerEpoch,
            ["brokers", "ids", id] => Self::Broker(BrokerId(id.parse().ok()?)),
            ["brokers", "topics", topic] => Self::Topic(topic),
            ["brokers", "topics", topic, "partitions", number, "state"] => {
                Self::PartitionState(topic, number.parse().ok()?)
            }
            ["config", "topics", topic] => Self::Config(topic),
            ["config", "changes", _] => Self::ConfigChange,
            ["admin", "delete_topics", topic] => Self::Deletion(topic),
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recognises_paths_below_the_chroot() {
        let cases = [
            ("/kafka/controller_epoch", "/kafka", Some(KafkaZnode::ControllerEpoch)),
            ("/brokers/ids/2", "", Some(KafkaZnode::Broker(BrokerId(2)))),
            ("/brokers/ids/2", "/kafka", None),
            ("/brokers/topics/t", "", Some(KafkaZnode::Topic("t"))),
            ("/brokers/topics/t/partitions", "", None),
            ("/brokers/topics/t/partitions/3/state", "", Some(KafkaZnode::PartitionState("t", 3))),
        ];
        for (path, chroot, expected) in cases {
            assert_eq!(KafkaZnode::from_path(path, chroot), expected, "{path} below {chroot}");
        }
    }
}
