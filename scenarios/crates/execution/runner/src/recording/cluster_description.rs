//! The state of a running cluster, in the layout of Kafka's describe tools. It shows the committed
//! metadata even when the real tool could not reach a broker or the controller.

use history::MetadataOwner;
use history::kafka::{KafkaState, ReplicaRole};
use kafka_wire::id::{BrokerId, TopicPartition};
use report::run::Table;
use scenario::cluster_query::KafkaQuery;

use crate::deploy::Deployment;
use crate::observation::cluster_view::{ClusterView, SimWorldQuery};
use crate::observation::scraper::latest_offset;
use crate::recording::summary;

/// The state of a cluster at one moment. Tables without rows are empty for this cluster or filter.
#[derive(Clone, Debug)]
pub struct ClusterDescription {
    /// One table each for the ZooKeeper servers, controllers and brokers.
    pub nodes: Vec<Table>,
    /// The output of `kafka-topics --describe`.
    pub topics: String,
    /// The output of `kafka-metadata-quorum describe --replication`, without its timestamps.
    pub quorum: Table,
    /// The output of `kafka-consumer-groups --describe --all-groups`.
    pub groups: Table,
    /// Each replica as its own broker sees it. No Kafka tool shows this.
    pub replicas: Table,
}

/// Selects the partitions and nodes to describe.
pub struct DescriptionFilter<'a> {
    pub has_partition: &'a dyn Fn(&TopicPartition) -> bool,
    pub has_node: &'a dyn Fn(&str) -> bool,
}

impl ClusterView<'_> {
    /// Describes the current state. A partition is shown only if a selected node has a replica.
    pub fn describe(&self, filter: &DescriptionFilter<'_>) -> ClusterDescription {
        ClusterDescription {
            nodes: summary::final_state(self.plan, self.deployment),
            topics: summary::describe_topics(self.deployment, &|partition| {
                (filter.has_partition)(partition)
                    && self.replicas(partition).iter().any(|broker| (filter.has_node)(broker))
            }),
            quorum: quorum(self.deployment),
            groups: groups(self.deployment, filter),
            replicas: replicas(self.deployment, filter),
        }
    }
}

fn table(columns: &[&str], rows: Vec<Vec<String>>) -> Table {
    Table { columns: columns.iter().map(|column| (*column).to_owned()).collect(), rows }
}

fn or_dash(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

fn comma_separated(ids: &[BrokerId]) -> String {
    Vec::from_iter(ids.iter().map(BrokerId::to_string)).join(",")
}

fn quorum(deployment: &Deployment) -> Table {
    let Deployment { history, world, controllers, brokers, .. } = deployment;
    let columns = ["NodeId", "DirectoryId", "LogEndOffset", "Lag", "Status"];
    if history.kafka.metadata_owner() != MetadataOwner::KRaft {
        return table(&columns, Vec::new());
    }

    let raft = &history.raft;
    let leader = raft.leader(&SimWorldQuery(world));
    let leader_end = leader.and_then(|node| raft.replica(node)).map(|replica| replica.log_end.0);
    let voters = raft.voters();

    let mut rows = Vec::new();
    for node in controllers.iter().chain(brokers) {
        let Some(replica) = raft.replica(*node) else { continue };
        let status = if leader == Some(*node) {
            "Leader"
        } else if voters.contains(node) {
            "Follower"
        } else {
            "Observer"
        };
        let lag = leader_end.map(|end| end - replica.log_end.0);
        let directory = replica.directory_id.to_string();
        rows.push(vec![
            replica.id.to_string(),
            directory,
            replica.log_end.to_string(),
            or_dash(lag),
            status.to_owned(),
        ]);
    }
    table(&columns, rows)
}

fn groups(deployment: &Deployment, filter: &DescriptionFilter<'_>) -> Table {
    let kafka = &deployment.history.kafka;
    let mut rows = Vec::new();
    for (group, name, offset) in kafka.groups.committed_offsets() {
        let Some(key) = kafka.find_partition_key(&name.topic, name.partition) else { continue };
        let end = latest_offset(kafka.partition(key), deployment);
        let mut members =
            kafka.clients.iter().filter(|client| client.group.as_ref() == Some(group));
        let owner = members.find(|client| client.is_assigned(key));
        if (filter.has_partition)(name) {
            rows.push(vec![
                group.to_string(),
                name.topic.to_string(),
                name.partition.to_string(),
                offset.to_string(),
                or_dash(end),
                or_dash(end.map(|end| end - offset.0)),
                or_dash(owner.map(|client| &client.name)),
            ]);
        }
    }
    table(
        &["GROUP", "TOPIC", "PARTITION", "CURRENT-OFFSET", "LOG-END-OFFSET", "LAG", "CLIENT-ID"],
        rows,
    )
}

fn replicas(deployment: &Deployment, filter: &DescriptionFilter<'_>) -> Table {
    let kafka: &KafkaState = &deployment.history.kafka;
    let mut partitions =
        Vec::from_iter(kafka.active_partitions().map(|(_, partition)| &partition.name));
    partitions.retain(|name| (filter.has_partition)(name));
    partitions.sort();

    let mut rows = Vec::new();
    for name in partitions {
        for broker in kafka.brokers.iter().filter(|broker| (filter.has_node)(&broker.name)) {
            let replica = kafka.replica_on(broker.node, &name.topic, name.partition);
            let Some(replica) = replica.filter(|replica| replica.exists) else { continue };
            let role = match replica.role {
                _ if deployment.world.machine(broker.node).is_none() => "down".to_owned(),
                ReplicaRole::Leading => "leader".to_owned(),
                ReplicaRole::Following(leader) if leader.is_some() => format!("follows {leader}"),
                ReplicaRole::Following(_) | ReplicaRole::None => "no leader".to_owned(),
            };
            rows.push(vec![
                name.to_string(),
                broker.name.clone(),
                role,
                replica.epoch.to_string(),
                replica.log_start.to_string(),
                replica.high_watermark.to_string(),
                replica.log.end().to_string(),
                or_dash(replica.isr.as_deref().map(comma_separated)),
            ]);
        }
    }
    table(
        &["PARTITION", "BROKER", "ROLE", "EPOCH", "LOG-START", "HIGH-WATERMARK", "LOG-END", "ISR"],
        rows,
    )
}
