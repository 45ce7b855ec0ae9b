//! The global state of a running cluster. Brokers are identified by id, and nodes and clients by
//! name.

use std::fmt;
use std::time::Duration;

use history::MetadataOwner;
use history::kafka::KafkaState;
use kafka_wire::id::{BrokerId, TopicPartition};
use runner::cluster_view::ClusterView;
use scenario::cluster_query::{ClusterQuery, KafkaQuery};
use scenario::selector::NodeState;

/// The global state of a running cluster, independent of any single node's view. Kafka metadata is
/// the state committed in ZooKeeper or by the KRaft controllers.
pub struct ClusterState<'a>(pub(crate) &'a ClusterView<'a>);

impl ClusterState<'_> {
    fn kafka(&self) -> &KafkaState {
        &self.0.deployment.history.kafka
    }

    /// The simulated time since the start of the run.
    pub fn now(&self) -> Duration {
        Duration::from_micros(self.0.deployment.world.now().as_micros())
    }

    /// Whether the ZooKeeper servers or KRaft controllers have a leader with a quorum.
    pub fn has_quorum(&self) -> bool {
        self.0.has_quorum()
    }

    /// The ZooKeeper leader, if it has a quorum. Returns `None` in KRaft mode.
    pub fn zookeeper_leader(&self) -> Option<String> {
        if self.0.metadata_owner() == MetadataOwner::ZooKeeper {
            self.quorum_leader()
        } else {
            None
        }
    }

    /// The ZooKeeper leader or the active KRaft controller, if it has a quorum.
    pub fn quorum_leader(&self) -> Option<String> {
        ClusterQuery::leader(self.0)
    }

    /// The epoch of the most recent quorum leader, or 0 before the first election.
    pub fn quorum_epoch(&self) -> u64 {
        self.0.epoch()
    }

    /// The names of the voting ZooKeeper servers or KRaft controllers.
    pub fn voters(&self) -> Vec<String> {
        self.0.voters().cloned().collect()
    }

    /// Whether the controller has fenced a broker, or its ZooKeeper session has ended.
    pub fn is_fenced(&self, broker: &str) -> bool {
        self.0.has_role(broker, NodeState::Fenced)
    }

    /// The eligible leader replicas of a partition (KIP-966).
    pub fn elr(&self, topic: &str, partition: i32) -> Vec<i32> {
        numbers(self.kafka().elr(topic, partition))
    }

    /// The node id of the active controller, if there is one.
    pub fn controller(&self) -> Option<i32> {
        self.0.controller().and(self.kafka().controller()).map(|id| id.0)
    }

    /// The ids of the registered brokers, in ascending order.
    pub fn registered_brokers(&self) -> Vec<i32> {
        self.kafka().registrations.current.iter().map(|id| id.0).collect()
    }

    /// Whether this topic exists.
    pub fn topic_exists(&self, topic: &str) -> bool {
        self.0.topic_exists(topic)
    }

    /// The leader of a partition.
    pub fn leader(&self, topic: &str, partition: i32) -> Option<i32> {
        self.kafka().leader(topic, partition).map(|id| id.0)
    }

    /// The leader epoch of a partition.
    pub fn leader_epoch(&self, topic: &str, partition: i32) -> Option<i32> {
        self.kafka().leader_epoch(topic, partition).map(|epoch| epoch.0)
    }

    /// The ISR of a partition, in the order stored in the cluster metadata.
    pub fn isr(&self, topic: &str, partition: i32) -> Vec<i32> {
        numbers(self.kafka().isr(topic, partition))
    }

    /// The replicas of a partition; the first one is the preferred leader.
    pub fn replicas(&self, topic: &str, partition: i32) -> Vec<i32> {
        numbers(self.kafka().replicas(topic, partition))
    }

    /// The high watermark of a partition's leader.
    pub fn high_watermark(&self, topic: &str, partition: i32) -> Option<u64> {
        self.0.high_watermark(&TopicPartition::new(topic, partition))
    }

    /// The log end offset of a partition's leader.
    pub fn log_end_offset(&self, topic: &str, partition: i32) -> Option<u64> {
        self.0.log_end_offset(&TopicPartition::new(topic, partition))
    }

    /// The number of acknowledged records in a topic that are missing from the current leaders.
    pub fn lost_records(&self, topic: &str) -> u64 {
        self.0.lost_records(topic)
    }

    /// Whether a node's process is running and not paused.
    pub fn is_up(&self, node: &str) -> bool {
        self.0.has_role(node, NodeState::Up)
    }

    /// Whether a ZooKeeper server is serving clients.
    pub fn is_serving(&self, server: &str) -> bool {
        self.0.has_role(server, NodeState::Serving)
    }

    /// The number of a client's operations that were acknowledged. For a producer, this counts
    /// batches.
    pub fn acked(&self, client: &str) -> u64 {
        self.0.acked(client)
    }

    /// The number of a client's operations that failed. For a producer, this counts batches.
    pub fn failed(&self, client: &str) -> u64 {
        self.0.failed(client)
    }

    /// The number of records that a consumer has received.
    pub fn consumed(&self, client: &str) -> u64 {
        self.0.consumed_records(client)
    }
}

impl fmt::Display for ClusterState<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let plan = self.0.plan;
        let kind = match self.0.metadata_owner() {
            MetadataOwner::ZooKeeper => "zookeeper",
            MetadataOwner::KRaft => "controllers",
        };
        let leader = self.quorum_leader().unwrap_or_else(|| "none".to_owned());
        writeln!(f, "{kind:<11} leader with a quorum: {leader}")?;

        let down: Vec<_> = plan
            .cluster_nodes()
            .chain(&plan.guests)
            .filter(|node| !self.is_up(node))
            .cloned()
            .collect();
        if !down.is_empty() {
            writeln!(f, "down        {}", down.join(", "))?;
        }
        if !plan.brokers.is_empty() {
            let registered = join(self.registered_brokers());
            writeln!(
                f,
                "brokers     registered {registered}; controller {}",
                join(self.controller())
            )?;
        }

        for partition in self.0.partitions() {
            let topic = &*partition.topic;
            let number = partition.partition;
            let leader = join(self.leader(topic, number));
            let isr = join(self.isr(topic, number));
            writeln!(f, "{:<10}  leader {leader}; in sync {isr}", partition.to_string())?;
        }

        for client in &plan.clients {
            let acked = self.acked(&client.id);
            let failed = self.failed(&client.id);
            writeln!(f, "{:<10}  acknowledged {acked}, failed {failed}", client.id)?;
        }
        Ok(())
    }
}

fn numbers(ids: impl IntoIterator<Item = BrokerId>) -> Vec<i32> {
    ids.into_iter().map(|id| id.0).collect()
}

fn join(ids: impl IntoIterator<Item = i32>) -> String {
    let ids: Vec<_> = ids.into_iter().map(|id| id.to_string()).collect();
    if ids.is_empty() { "none".to_owned() } else { ids.join(", ") }
}
