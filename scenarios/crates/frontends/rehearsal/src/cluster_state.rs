//! The global state of a running cluster. Nodes and clients are identified by name.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use history::MetadataOwner;
use history::kafka::KafkaState;
use kafka_wire::id::TopicPartition;
use runner::cluster_view::ClusterView;
use scenario::client::ClientWorkload;
use scenario::cluster_query::{ClusterQuery, KafkaQuery};
use scenario::selector::NodeState;

/// The global state of a running cluster, independent of any single node's view. Kafka metadata is
/// the state committed in ZooKeeper or by the KRaft controllers.
///
/// # Panics
/// A method that takes the name of a node or client panics if the name is unknown, so that a typo
/// cannot make an assertion pass.
pub struct ClusterState<'a>(pub(crate) &'a ClusterView<'a>);

impl ClusterState<'_> {
    fn kafka(&self) -> &KafkaState {
        &self.0.deployment.history.kafka
    }

    #[track_caller]
    fn assert_node(&self, name: &str) {
        assert_known("node", name, self.0.deployment.nodes.keys().map(String::as_str));
    }

    #[track_caller]
    fn assert_client(&self, name: &str) {
        assert_known("client", name, self.0.plan.clients.iter().map(|client| client.id.as_str()));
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
    #[track_caller]
    pub fn is_fenced(&self, broker: &str) -> bool {
        assert_known("broker", broker, self.0.plan.brokers.iter().map(String::as_str));
        self.0.has_role(broker, NodeState::Fenced)
    }

    /// The eligible leader replicas of a partition (KIP-966).
    pub fn elr(&self, topic: &str, partition: i32) -> Vec<String> {
        self.0.elr(&TopicPartition::new(topic, partition), false)
    }

    /// The active controller, if there is one.
    pub fn controller(&self) -> Option<String> {
        self.0.controller()
    }

    /// The registered brokers, in the order in which the cluster defines them.
    pub fn registered_brokers(&self) -> Vec<String> {
        self.0.plan.brokers.iter().filter(|name| self.0.is_registered(name)).cloned().collect()
    }

    /// Whether this topic exists.
    pub fn topic_exists(&self, topic: &str) -> bool {
        self.0.topic_exists(topic)
    }

    /// The leader of a partition.
    pub fn leader(&self, topic: &str, partition: i32) -> Option<String> {
        self.0.partition_leader(&TopicPartition::new(topic, partition))
    }

    /// The leader epoch of a partition.
    pub fn leader_epoch(&self, topic: &str, partition: i32) -> Option<i32> {
        self.kafka().leader_epoch(topic, partition).map(|epoch| epoch.0)
    }

    /// The ISR of a partition, in the order stored in the cluster metadata.
    pub fn isr(&self, topic: &str, partition: i32) -> Vec<String> {
        self.0.isr(&TopicPartition::new(topic, partition))
    }

    /// The replicas of a partition; the first one is the preferred leader.
    pub fn replicas(&self, topic: &str, partition: i32) -> Vec<String> {
        self.0.replicas(&TopicPartition::new(topic, partition))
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
    ///
    /// # Panics
    /// If the cluster does not declare the topic, and the topic has never existed.
    #[track_caller]
    pub fn lost_records(&self, topic: &str) -> u64 {
        let declared = self.0.plan.topics.iter().map(|topic| topic.name.as_str());
        let created = self.kafka().partitions.iter().map(|partition| &*partition.name.topic);
        assert_known("topic", topic, declared.chain(created));
        self.0.lost_records(topic)
    }

    /// Whether a node's process is running and not paused.
    #[track_caller]
    pub fn is_up(&self, node: &str) -> bool {
        self.assert_node(node);
        self.0.has_role(node, NodeState::Up)
    }

    /// Whether a ZooKeeper server is serving clients.
    #[track_caller]
    pub fn is_serving(&self, server: &str) -> bool {
        self.assert_node(server);
        self.0.has_role(server, NodeState::Serving)
    }

    /// The number of a client's operations that were acknowledged. For a producer, this counts
    /// batches.
    #[track_caller]
    pub fn acked(&self, client: &str) -> u64 {
        self.assert_client(client);
        self.0.acked(client)
    }

    /// The number of a client's operations that failed. For a producer, this counts batches.
    #[track_caller]
    pub fn failed(&self, client: &str) -> u64 {
        self.assert_client(client);
        self.0.failed(client)
    }

    /// The number of records that a consumer has received.
    #[track_caller]
    pub fn consumed(&self, client: &str) -> u64 {
        let clients = self.0.plan.clients.iter();
        let consumers = clients.filter(|client| matches!(client.work, ClientWorkload::Consume(_)));
        assert_known("consumer", client, consumers.map(|client| client.id.as_str()));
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
            .filter(|node| !self.0.has_role(node, NodeState::Up))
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

#[track_caller]
fn assert_known<'n>(kind: &str, name: &str, known: impl Iterator<Item = &'n str> + Clone) {
    assert!(
        known.clone().any(|other| other == name),
        "no {kind} `{name}` in this run; known {kind}s: {}",
        join(BTreeSet::from_iter(known.map(str::to_owned)))
    );
}

fn join(names: impl IntoIterator<Item = String>) -> String {
    let names = Vec::from_iter(names);
    if names.is_empty() { "none".to_owned() } else { names.join(", ") }
}
