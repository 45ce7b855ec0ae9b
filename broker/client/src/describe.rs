//! The output of `kafka-topics --describe` in Kafka 2.3 and 2.5.

use std::fmt::Write as _;

use kafka_wire::api_versions::Preset;
use kafka_wire::id::BrokerId;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TopicDescription {
    pub topic: String,
    /// Configs that are not defaults, in the order of the output.
    pub configs: Vec<(String, String)>,
    /// In ascending order.
    pub partitions: Vec<PartitionDescription>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionDescription {
    pub partition: i32,
    pub leader: Option<BrokerId>,
    /// The preferred leader first.
    pub replicas: Vec<BrokerId>,
    pub isr: Vec<BrokerId>,
}

/// 2.5 has a space after the colons in a topic's line, 2.3 has none.
pub fn topics(preset: Preset, topics: &[TopicDescription]) -> String {
    let mut text = String::new();
    for topic in topics {
        let configs: Vec<String> =
            topic.configs.iter().map(|(key, value)| format!("{key}={value}")).collect();
        let blank = match preset {
            Preset::V2_3 => "",
            _ => " ",
        };
        let replication_factor = topic.partitions.first().map_or(0, |first| first.replicas.len());
        writeln!(
            text,
            "Topic:{blank}{}\tPartitionCount:{blank}{}\tReplicationFactor:{blank}{}\tConfigs:{blank}{}",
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
                "\tTopic: {}\tPartition: {}\tLeader: {leader}\tReplicas: {}\tIsr: {}",
                topic.topic,
                partition.partition,
                ids(&partition.replicas),
                ids(&partition.isr),
            )
            .expect("writing to a string cannot fail");
        }
    }
    text
}

fn ids(brokers: &[BrokerId]) -> String {
    let ids: Vec<String> = brokers.iter().map(ToString::to_string).collect();
    ids.join(",")
}
