//! The output of `kafka-topics --describe`.

use std::fmt::Write as _;

use kafka_wire::id::{BrokerId, Uuid};
use kafka_wire::release::{KafkaRelease, ToolWording};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TopicDescription {
    pub topic: String,
    /// The topic id; `ZERO` if unknown.
    pub id: Uuid,
    /// Non-default configs, in output order.
    pub configs: Vec<(String, String)>,
    /// The partitions, in ascending order.
    pub partitions: Vec<PartitionDescription>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PartitionDescription {
    pub partition: i32,
    pub leader: Option<BrokerId>,
    /// The replicas, with the preferred leader first.
    pub replicas: Vec<BrokerId>,
    pub isr: Vec<BrokerId>,
    /// The adding and removing replicas of an ongoing reassignment.
    pub reassignment: Option<(Vec<BrokerId>, Vec<BrokerId>)>,
    /// The eligible leader replicas (ELR) and the last known ELR; `None` in ZooKeeper mode.
    pub elr: Option<(Vec<BrokerId>, Vec<BrokerId>)>,
}

/// Formats the topic descriptions. In the topic line, 2.5 prints a space after each colon and 2.3
/// does not.
pub fn topics(release: &'static KafkaRelease, topics: &[TopicDescription]) -> String {
    let mut text = String::new();
    for topic in topics {
        let configs: Vec<String> =
            topic.configs.iter().map(|(key, value)| format!("{key}={value}")).collect();
        let blank = match release.tools.wording {
            ToolWording::Terse => "",
            ToolWording::Full => " ",
        };
        let replication_factor = topic.partitions.first().map_or(0, |first| {
            let adding = first.reassignment.as_ref().map_or(&[][..], |(adding, _)| adding);
            first.replicas.iter().filter(|id| !adding.contains(id)).count()
        });
        let id = match topic.id {
            Uuid::ZERO => String::new(),
            id => format!("\tTopicId: {id}"),
        };
        writeln!(
            text,
            "Topic:{blank}{}{id}\tPartitionCount:{blank}{}\tReplicationFactor:{blank}{}\t\
             Configs:{blank}{}",
            topic.topic,
            topic.partitions.len(),
            replication_factor,
            configs.join(","),
        )
        .expect("writing to a string cannot fail");
        for partition in &topic.partitions {
            let leader = partition.leader.filter(|leader| leader.0 >= 0);
            let leader = leader.map_or_else(|| "none".into(), |leader| leader.to_string());
            writeln!(
                text,
                "\tTopic: {}\tPartition: {}\tLeader: {leader}\tReplicas: {}\tIsr: {}{}",
                topic.topic,
                partition.partition,
                ids(&partition.replicas),
                ids(&partition.isr),
                later_columns(partition, release),
            )
            .expect("writing to a string cannot fail");
        }
    }
    text
}

fn later_columns(partition: &PartitionDescription, release: &'static KafkaRelease) -> String {
    let moving = partition.reassignment.as_ref().map(|(adding, removing)| {
        format!("\tAdding Replicas: {}\tRemoving Replicas: {}", ids(adding), ids(removing))
    });
    let elr = match &partition.elr {
        _ if !release.tools.describes_elr => String::new(),
        Some((elr, last_known)) => {
            format!("\tElr: {}\tLastKnownElr: {}", ids(elr), ids(last_known))
        }
        None => "\tElr: N/A\tLastKnownElr: N/A".to_owned(),
    };
    moving.unwrap_or_default() + &elr
}

fn ids(brokers: &[BrokerId]) -> String {
    let ids: Vec<String> = brokers.iter().map(ToString::to_string).collect();
    ids.join(",")
}
