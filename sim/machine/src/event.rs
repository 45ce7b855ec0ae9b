//! Events that machines emit for invariants, timelines and logs.

use std::fmt;

/// The severity of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// Shown only in traces and debug logs.
    Debug,
    /// Shown as one line on the timeline.
    Info,
    /// A transition that clients notice, such as an election, an ISR change or a session expiry.
    Notice,
    /// A problem that the operator should know about or fix, such as an authentication failure or
    /// an ignored config.
    Warning,
}

/// The part of a server or client that an event comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "`logger` names the corresponding classes")]
pub enum Component {
    KafkaBroker,
    BrokerLifecycleManager,
    SocketServer,
    KafkaController,
    StateChange,
    Partition,
    ReplicaManager,
    ReplicaFetcher,
    Log,
    LogManager,
    GroupCoordinator,
    TransactionCoordinator,
    RaftClient,
    QuorumController,
    MigrationDriver,
    QuorumPeer,
    LeaderElection,
    ZooKeeperServer,
    ZooKeeperClient,
    Producer,
    Consumer,
    NetworkClient,
    AdminClient,
    Java,
    Application,
    Simulator,
}

impl Component {
    /// The name of the component's logger in Kafka 3.9 and its ZooKeeper. The last three
    /// components have no real counterpart.
    pub const fn logger(self) -> &'static str {
        match self {
            Self::KafkaBroker => "kafka.server.KafkaBroker",
            Self::BrokerLifecycleManager => "kafka.server.BrokerLifecycleManager",
            Self::SocketServer => "kafka.network.SocketServer",
            Self::KafkaController => "kafka.controller.KafkaController",
            Self::StateChange => "state.change.logger",
            Self::Partition => "kafka.cluster.Partition",
            Self::ReplicaManager => "kafka.server.ReplicaManager",
            Self::ReplicaFetcher => "kafka.server.ReplicaFetcherThread",
            Self::Log => "kafka.log.UnifiedLog",
            Self::LogManager => "kafka.log.LogManager",
            Self::GroupCoordinator => "kafka.coordinator.group.GroupCoordinator",
            Self::TransactionCoordinator => "kafka.coordinator.transaction.TransactionCoordinator",
            Self::RaftClient => "org.apache.kafka.raft.KafkaRaftClient",
            Self::QuorumController => "org.apache.kafka.controller.QuorumController",
            Self::MigrationDriver => "org.apache.kafka.metadata.migration.KRaftMigrationDriver",
            Self::QuorumPeer => "org.apache.zookeeper.server.quorum.QuorumPeer",
            Self::LeaderElection => "org.apache.zookeeper.server.quorum.FastLeaderElection",
            Self::ZooKeeperServer => "org.apache.zookeeper.server.ZooKeeperServer",
            Self::ZooKeeperClient => "org.apache.zookeeper.ClientCnxn",
            Self::Producer => "org.apache.kafka.clients.producer.KafkaProducer",
            Self::Consumer => "org.apache.kafka.clients.consumer.KafkaConsumer",
            Self::NetworkClient => "org.apache.kafka.clients.NetworkClient",
            Self::AdminClient => "org.apache.kafka.clients.admin.KafkaAdminClient",
            Self::Java => "java",
            Self::Application => "application",
            Self::Simulator => "rehearsal",
        }
    }
}

/// A typed record of something that happened on a node. `Display` renders it without a subject
/// (`leads epoch 3`), so that it can follow the node's name.
pub trait Event: Clone + fmt::Debug + fmt::Display {
    /// The severity, which determines whether the event appears on the timeline.
    fn level(&self) -> Level;

    /// The component under whose name the event is logged.
    fn component(&self) -> Component {
        Component::Simulator
    }

    /// The coverage point that this event reaches, if any (`sometimes = ["truncated"]`).
    fn coverage_point(&self) -> Option<&'static str> {
        None
    }
}
