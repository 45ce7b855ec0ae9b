//! Tests for dynamic broker configs in ZooKeeper and KRaft mode.

use kafka_wire::produce::{PartitionProduceData, ProduceRequest};
use kafka_wire::record_batch::{Record, build_batch};
use kafka_wire::release::table;
use kafka_wire::{error, messages as m};
use kraft::metadata::{BROKER_RESOURCE, TOPIC_RESOURCE};
use world::Fault;

use super::admin::{alter, describe};
use super::harness::{Cluster, call, topic_name};

/// Replaces a broker's configs, or the cluster-wide defaults if `name` is empty. Returns the
/// outcome.
fn set(cluster: &mut Cluster, name: &str, configs: &[(&str, &str)]) -> String {
    let broker = name.parse().unwrap_or(1);
    let outcome = cluster.outcome(broker, alter(BROKER_RESOURCE, name, configs), 1);
    cluster.run(1);
    outcome.trim_start().to_owned()
}

/// Whether broker 2 accepts a batch of about 70 bytes for the topic `t`.
fn accepts_batch(cluster: &mut Cluster) -> bool {
    let records = build_batch(&[Record { timestamp: 0, key: None, value: None }]);
    let data = PartitionProduceData { topic: topic_name("t"), records, ..Default::default() };
    let request = ProduceRequest { acks: 1, partitions: vec![data].into(), ..Default::default() };
    let code = call!(cluster, 2, Produce 7, request).partitions[0].error_code;
    assert!(matches!(code, error::NONE | error::MESSAGE_TOO_LARGE), "{}", error::name(code));
    code == error::NONE
}

#[test]
fn config_precedence_is_topic_then_broker_then_cluster() {
    for release in [table::V2_5, table::V4_0] {
        let cluster = &mut Cluster::start(release, 2, &[]);
        cluster.create_topic("t", &[&[2]]);
        assert_eq!(set(cluster, "", &[("message.max.bytes", "10")]), "NONE");
        assert!(!accepts_batch(cluster));
        assert_eq!(set(cluster, "1", &[("message.max.bytes", "2000")]), "1 NONE");
        assert!(!accepts_batch(cluster));
        assert_eq!(set(cluster, "2", &[("message.max.bytes", "1000")]), "2 NONE");
        assert!(accepts_batch(cluster));
        cluster.outcome(1, alter(TOPIC_RESOURCE, "t", &[("max.message.bytes", "20")]), 1);
        assert!(!accepts_batch(cluster.run(1)));

        let request = describe(TOPIC_RESOURCE, "t", Some(&["max.message.bytes"]));
        let entry = call!(cluster, 2, DescribeConfigs 2, request).results[0].configs.remove(0);
        let values =
            entry.synonyms.iter().map(|synonym| (synonym.source, synonym.value.as_deref()));
        assert_eq!(
            values.collect::<Vec<_>>(),
            [(1, Some("20")), (2, Some("1000")), (3, Some("10")), (5, Some("1048588"))]
        );
    }
}

/// In ZooKeeper mode, a topic config change purges notifications that are 15 minutes old.
#[test]
fn a_restarted_broker_loads_old_dynamic_configs() {
    for release in [table::V2_5, table::V4_4] {
        let cluster = &mut Cluster::start(release, 2, &[]);
        cluster.create_topic("t", &[&[2]]);
        assert_eq!(set(cluster, "2", &[("message.max.bytes", "10")]), "2 NONE");
        cluster.run(1000).outcome(1, alter(TOPIC_RESOURCE, "t", &[]), 1);
        let node = cluster.run(1).node(2);
        cluster.apply(&Fault::Kill { node });
        cluster.run(30).apply(&Fault::Boot { node });
        assert!(!accepts_batch(cluster.run(10)));
    }
}

#[test]
fn unclean_elections_can_be_enabled_for_the_whole_cluster() {
    for release in [table::V2_5, table::V4_4] {
        let cluster = &mut Cluster::start(release, 3, &[]);
        cluster.create_topic("t", &[&[3, 2]]);
        for broker in [2, 3] {
            let node = cluster.node(broker);
            cluster.apply(&Fault::Kill { node });
            cluster.run(30);
        }
        let node = cluster.node(2);
        cluster.apply(&Fault::Boot { node });
        assert_eq!(cluster.run(10).view(2).leader_count, 0);
        let configs = [("unclean.leader.election.enable", "true"), ("min.insync.replicas", "1")];
        assert_eq!(set(cluster, "", &configs), "NONE");
        // A KRaft controller checks for unclean leader elections every five minutes.
        assert_eq!(cluster.run(300).view(2).leader_count, 1);
    }
}

#[test]
fn setting_the_cluster_min_isr_always_clears_eligible_leaders() {
    let eligible = |cluster: &mut Cluster| {
        let request = m::DescribeTopicPartitionsRequest::default();
        let mut topics = call!(cluster, 1, DescribeTopicPartitions 0, request).topics;
        topics.remove(0).partitions.remove(0).eligible_leader_replicas.unwrap_or_default()
    };
    let cluster = &mut Cluster::start(table::V4_4, 2, &[]);
    cluster.create_topic("t", &[&[1, 2]]);
    set(cluster, "", &[("min.insync.replicas", "2")]);
    let node = cluster.node(2);
    cluster.apply(&Fault::Kill { node });
    assert_eq!(eligible(cluster.run(15)), [m::BrokerId(2)]);
    set(cluster, "", &[("min.insync.replicas", "2")]);
    assert_eq!(eligible(cluster), []);
}

#[test]
fn forbidden_and_unmodelled_config_changes_are_rejected() {
    let cluster = &mut Cluster::start(table::V4_4, 1, &[]);
    let changes = [
        ("", "log.retention.hours", "1"),
        ("", "log.retention.ms", "soon"),
        ("", "num.io.threads", "9"),
        ("", "log.preallocate", "true"),
        ("1", "leader.replication.throttled.rate", "1000"),
        ("1", "min.insync.replicas", "2"),
        ("1", "key.of.a.plugin", "1"),
        ("", "log.retention.ms", "1"),
    ];
    let outcomes = changes.map(|(name, key, value)| set(cluster, name, &[(key, value)]));
    insta::assert_snapshot!(outcomes.join("\n"), @r"
    INVALID_REQUEST: Cannot update these configs dynamically: [log.retention.hours]
    INVALID_REQUEST: Invalid value soon for configuration log.retention.ms: Not a number of type LONG
    INVALID_REQUEST: Changing these configs at run time is not simulated: [num.io.threads]
    INVALID_REQUEST: Changing these configs at run time is not simulated: [log.preallocate]
    1 NONE
    1 INVALID_CONFIG: Broker-level min.insync.replicas cannot be altered while ELR is enabled.
    1 NONE
    INVALID_CONFIG: Cluster-level min.insync.replicas cannot be removed while ELR is enabled.
    ");
}

#[test]
fn brokers_and_topics_are_listed_as_resources() {
    let mut cluster = Cluster::start(table::V4_4, 2, &[]);
    cluster.create_topic("t", &[&[2]]);
    let types = vec![TOPIC_RESOURCE, BROKER_RESOURCE];
    let request = m::ListConfigResourcesRequest::default().with_resource_types(types);
    let listed = call!(cluster.run(1), 2, ListConfigResources 1, request).config_resources;
    assert_eq!(
        listed.iter().map(|resource| &*resource.resource_name).collect::<Vec<_>>(),
        ["1", "2", "t"]
    );
}
