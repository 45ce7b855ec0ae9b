//! Tests for admin API responses and the znodes that those APIs write.

use kafka_wire::id::BrokerId;
use kafka_wire::release::{KafkaRelease, table};
use kafka_wire::{Response, error, messages as m};
use m::create_topics_request::{CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig};
use world::Fault;

use super::harness::{Cluster, call, topic_name};

fn new_topic(name: &str, partitions: i32, factor: i16) -> CreatableTopic {
    CreatableTopic::default()
        .with_name(topic_name(name))
        .with_num_partitions(partitions)
        .with_replication_factor(factor)
}

fn create(topics: Vec<CreatableTopic>) -> m::CreateTopicsRequest {
    m::CreateTopicsRequest::default().with_topics(topics).with_timeout_ms(30_000)
}

fn ids(ids: &[i32]) -> Vec<m::BrokerId> {
    ids.iter().map(|id| m::BrokerId(*id)).collect()
}

/// Three brokers with a topic `first-test` and a second topic whose name collides with `my.topic`.
fn cluster(release: &'static KafkaRelease) -> Cluster {
    let settings = [("log.retention.hours", "1"), ("num.partitions", "2")];
    let mut cluster = Cluster::start(release, 3, &settings);
    cluster.create_topic("first-test", &[&[2, 3, 1], &[3, 1, 2], &[1, 2, 3]]);
    cluster.create_topic("my_topic", &[&[1]]);
    cluster.run(1);
    cluster.take_writes();
    cluster
}

fn create_invalid_topics(cluster: &mut Cluster) -> String {
    let with_config = |key: &str, value: &str| {
        let entry = CreatableTopicConfig::default()
            .with_name(key.to_owned().into())
            .with_value(Some(value.to_owned().into()));
        new_topic("new", 1, 1).with_configs(vec![entry])
    };
    let assigned = |partitions: &[(i32, &[i32])], count: i32| {
        let assignments = partitions.iter().map(|(partition, replicas)| {
            CreatableReplicaAssignment::default()
                .with_partition_index(*partition)
                .with_broker_ids(ids(replicas))
        });
        new_topic("new", count, count as i16).with_assignments(assignments.collect())
    };
    let requests = [
        create(vec![new_topic("first-test", 1, 1)]),
        create(vec![new_topic("new", 1, 4)]),
        create(vec![new_topic("new", 0, 1)]),
        create(vec![new_topic("new", 1, 0)]),
        create(vec![new_topic("defaults", -1, -1)]),
        create(vec![new_topic("new", i32::MAX, 1)]),
        create(vec![new_topic("", 1, 1)]),
        create(vec![new_topic("..", 1, 1)]),
        create(vec![new_topic("bad/name", 1, 1)]),
        create(vec![new_topic(&"x".repeat(250), 1, 1)]),
        create(vec![new_topic("my.topic", 1, 1)]),
        create(vec![new_topic("my_topic", 1, 1)]),
        create(vec![new_topic("twice", 1, 1), new_topic("twice", 2, 1)]),
        create(vec![with_config("min.isr", "2")]),
        create(vec![with_config("retention.ms", "week")]),
        create(vec![assigned(&[(0, &[1])], 1)]),
        create(vec![assigned(&[(0, &[1, 1])], -1)]),
        create(vec![assigned(&[(0, &[1]), (1, &[1, 2])], -1)]),
        create(vec![assigned(&[(1, &[1])], -1)]),
        create(vec![new_topic("valid", 1, 3)]).with_validate_only(true),
    ];
    let outcomes = requests.map(|request| cluster.outcome(1, request, 3));
    outcomes.join("\n").replace(&"x".repeat(250), "xxx…")
}

#[test]
fn invalid_topics_are_rejected_with_kafka_error_messages() {
    let mut cluster = cluster(table::V2_3);
    insta::assert_snapshot!(create_invalid_topics(&mut cluster), @r#"
    first-test TOPIC_ALREADY_EXISTS: Topic 'first-test' already exists.
    new INVALID_REPLICATION_FACTOR: Replication factor: 4 larger than available brokers: 3.
    new INVALID_PARTITIONS: Number of partitions must be larger than 0.
    new INVALID_REPLICATION_FACTOR: Replication factor must be larger than 0.
    defaults INVALID_PARTITIONS: Number of partitions must be larger than 0.
    new INVALID_PARTITIONS: 2147483647 partitions do not fit into a znode
     INVALID_TOPIC_EXCEPTION: Topic name is illegal, it can't be empty
    .. INVALID_TOPIC_EXCEPTION: Topic name cannot be "." or ".."
    bad/name INVALID_TOPIC_EXCEPTION: Topic name "bad/name" is illegal, it contains a character other than ASCII alphanumerics, '.', '_' and '-'
    xxx… INVALID_TOPIC_EXCEPTION: Topic name is illegal, it can't be longer than 249 characters, topic name: xxx…
    my.topic INVALID_TOPIC_EXCEPTION: Topic 'my.topic' collides with existing topics: my_topic
    my_topic TOPIC_ALREADY_EXISTS: Topic 'my_topic' already exists.
    twice INVALID_REQUEST: Found multiple entries for this topic.
    new INVALID_CONFIG: Unknown topic config name: min.isr
    new INVALID_CONFIG: Invalid value week for configuration retention.ms: Not a number of type LONG
    new INVALID_REQUEST: Both numPartitions or replicationFactor and replicasAssignments were set. Both cannot be used at the same time.
    new INVALID_REPLICA_ASSIGNMENT: Duplicate replica assignment found: 0 -> 1, 1
    new INVALID_REPLICA_ASSIGNMENT: All partitions should have the same number of replicas
    new INVALID_REPLICA_ASSIGNMENT: partitions should be a consecutive 0-based integer sequence
    valid NONE
    "#);
    assert_eq!(cluster.take_writes(), "");
    let hasty = create(vec![new_topic("hasty", 1, 1)]).with_timeout_ms(0);
    assert_eq!(cluster.outcome(1, hasty, 3), "hasty REQUEST_TIMED_OUT");
    assert!(cluster.take_writes().contains("create /brokers/topics/hasty "));
}

#[test]
fn a_new_topic_is_reported_when_it_has_leaders() {
    let mut cluster = cluster(table::V2_5);
    let Some(Response::CreateTopics(body)) =
        cluster.request(1, create(vec![new_topic("orders", -1, 2)]), 5)
    else {
        panic!("expected a CreateTopics response")
    };
    let topic = &body.topics[0];
    let counts = (topic.error_code, topic.num_partitions, topic.replication_factor);
    assert_eq!(counts, (error::NONE, 2, 2));
    let topic =
        m::metadata_request::MetadataRequestTopic::default().with_name(Some(topic_name("orders")));
    let request = m::MetadataRequest::default().with_topics(Some(vec![topic]));
    let Some(Response::Metadata(body)) = cluster.request(1, request, 8) else {
        panic!("expected a Metadata response")
    };
    let partitions = body.topics[0].partitions.iter();
    assert!(
        partitions
            .clone()
            .all(|partition| partition.error_code == error::NONE && partition.leader_id.0 > 0)
    );
    let brokers: Vec<_> =
        body.brokers.iter().map(|broker| (broker.node_id.0, &*broker.host, broker.port)).collect();
    assert_eq!(brokers, [(1, "kafka-1", 9092), (2, "kafka-2", 9092), (3, "kafka-3", 9092)]);
    assert_eq!((body.controller_id.0, body.cluster_id.map(|id| id.len())), (1, Some(22)));
    // If none of a topic's replicas is on a live broker, the topic has no leader and the request
    // times out.
    cluster.apply(&Fault::Kill { node: cluster.node(3) });
    let assignment = CreatableReplicaAssignment::default().with_broker_ids(ids(&[3]));
    let topic = new_topic("lonely", -1, -1).with_assignments(vec![assignment]);
    cluster.run(60);
    assert_eq!(cluster.outcome(1, create(vec![topic]), 3), "lonely REQUEST_TIMED_OUT");
}

fn extend(topic: &str, count: i32, assignments: Option<&[&[i32]]>) -> m::CreatePartitionsRequest {
    let assignment = |replicas: &&[i32]| {
        m::create_partitions_request::CreatePartitionsAssignment::default()
            .with_broker_ids(ids(replicas))
    };
    let topic = m::create_partitions_request::CreatePartitionsTopic::default()
        .with_name(topic_name(topic))
        .with_count(count)
        .with_assignments(assignments.map(|all| all.iter().map(assignment).collect()));
    m::CreatePartitionsRequest::default().with_topics(vec![topic]).with_timeout_ms(1_000)
}

fn create_invalid_partitions(cluster: &mut Cluster) -> String {
    let requests = [
        extend("first-test", 2, None),
        extend("first-test", 3, None),
        extend("second-test", 3, None),
        extend("bad/name", 3, None),
        extend("first-test", 4, Some(&[&[1, 2, 9]])),
        extend("first-test", 4, Some(&[&[1, 2, 3], &[1, 2, 3]])),
        extend("first-test", 4, Some(&[&[1, 2, 2]])),
        extend("first-test", 4, Some(&[&[1, 2]])),
    ];
    requests.map(|request| cluster.outcome(1, request, 1)).join("\n")
}

#[test]
fn added_partitions_are_assigned_starting_at_the_first_broker_of_partition_0() {
    let mut cluster = cluster(table::V2_3);
    insta::assert_snapshot!(create_invalid_partitions(&mut cluster), @r#"
    first-test INVALID_PARTITIONS: Topic currently has 3 partitions, which is higher than the requested 2.
    first-test INVALID_PARTITIONS: Topic already has 3 partitions.
    second-test UNKNOWN_TOPIC_OR_PARTITION: The topic 'second-test' does not exist.
    bad/name INVALID_TOPIC_EXCEPTION: Topic name "bad/name" is illegal, it contains a character other than ASCII alphanumerics, '.', '_' and '-'
    first-test INVALID_REPLICA_ASSIGNMENT: Unknown broker(s) in replica assignment: 9.
    first-test INVALID_REPLICA_ASSIGNMENT: Increasing the number of partitions by 1 but 2 assignments provided.
    first-test INVALID_REPLICA_ASSIGNMENT: Duplicate brokers not allowed in replica assignment: 1, 2, 2 for partition id 3.
    first-test INVALID_REPLICA_ASSIGNMENT: Inconsistent replication factor between partitions, partition 0 has 3 while partitions [3] have replication factors [2], respectively.
    "#);
    assert_eq!(cluster.take_writes(), "");
    assert_eq!(cluster.outcome(1, extend("first-test", 6, None), 1), "first-test NONE");
    let partitions = r#"{"4":[3,1,2],"5":[1,2,3],"1":[3,1,2],"0":[2,3,1],"2":[1,2,3],"3":[2,3,1]}"#;
    let expected = format!(r#"{{"version":1,"partitions":{partitions}}}"#);
    assert_eq!(cluster.znode("/brokers/topics/first-test"), Some(expected));
    assert_eq!(cluster.outcome(2, extend("first-test", 7, None), 1), "first-test NOT_CONTROLLER");
}

#[test]
fn topics_are_deleted_by_the_controller_if_that_is_enabled() {
    let delete = |topic: &str| {
        let names = vec![topic_name(topic)];
        m::DeleteTopicsRequest::default().with_topic_names(names).with_timeout_ms(5_000)
    };
    let mut cluster = cluster(table::V2_5);
    assert_eq!(cluster.outcome(1, delete("unknown"), 3), "unknown UNKNOWN_TOPIC_OR_PARTITION");
    assert_eq!(cluster.outcome(2, delete("my_topic"), 3), "my_topic NOT_CONTROLLER");
    assert_eq!(cluster.outcome(1, delete("my_topic"), 3), "my_topic NONE");
    cluster.run(5);
    assert_eq!(cluster.znode("/brokers/topics/my_topic"), None);
    let mut cluster = Cluster::start(table::V2_3, 1, &[("delete.topic.enable", "false")]);
    cluster.create_topic("t", &[&[1]]);
    assert_eq!(cluster.outcome(1, delete("t"), 3), "t TOPIC_DELETION_DISABLED");
    assert_eq!(cluster.outcome(1, delete("t"), 2), "t INVALID_REQUEST");
}

pub fn alter(kind: i8, name: &str, configs: &[(&str, &str)]) -> m::AlterConfigsRequest {
    let entry = |(key, value): &(&str, &str)| {
        m::alter_configs_request::AlterableConfig::default()
            .with_name((*key).to_owned().into())
            .with_value(Some((*value).to_owned().into()))
    };
    let resource = m::alter_configs_request::AlterConfigsResource::default()
        .with_resource_type(kind)
        .with_resource_name(name.to_owned().into())
        .with_configs(configs.iter().map(entry).collect());
    m::AlterConfigsRequest::default().with_resources(vec![resource])
}

pub fn describe(kind: i8, name: &str, keys: Option<&[&str]>) -> m::DescribeConfigsRequest {
    let keys = keys.map(|keys| keys.iter().map(|key| (*key).to_owned().into()).collect());
    let resource = m::describe_configs_request::DescribeConfigsResource::default()
        .with_resource_type(kind)
        .with_resource_name(name.to_owned().into())
        .with_configuration_keys(keys);
    m::DescribeConfigsRequest::default().with_resources(vec![resource]).with_include_synonyms(true)
}

#[test]
fn topic_configs_can_be_changed_and_described() {
    let mut cluster = cluster(table::V2_3);
    let own = [("min.insync.replicas", "2"), ("unclean.leader.election.enable", "true")];
    assert_eq!(cluster.outcome(1, alter(2, "first-test", &own), 1), "first-test NONE");
    insta::assert_snapshot!(cluster.take_writes(), @r#"
    set /config/topics/first-test {"version":1,"config":{"min.insync.replicas":"2","unclean.leader.election.enable":"true"}}
    create /config/changes/config_change_0000000000 {"version":2,"entity_path":"topics/first-test"}
    "#);
    let mut entries = |kind, name: &str, keys: Option<&[&str]>| {
        let Some(Response::DescribeConfigs(body)) =
            cluster.request(1, describe(kind, name, keys), 2)
        else {
            panic!("expected a DescribeConfigs response")
        };
        let entries = body.results[0].configs.iter().map(|entry| {
            let value =
                |value: &Option<_>| value.as_deref().map_or("null".to_owned(), str::to_owned);
            let synonyms: Vec<_> = entry
                .synonyms
                .iter()
                .map(|synonym| {
                    format!("{} {}={}", synonym.source, &*synonym.name, value(&synonym.value))
                })
                .collect();
            let read_only = if entry.read_only { " read-only" } else { "" };
            let name = &*entry.name;
            let value = value(&entry.value);
            let source = entry.config_source;
            format!("{name}={value} from {source}{read_only} {synonyms:?}")
        });
        entries.collect::<Vec<_>>()
    };
    let keys = ["min.insync.replicas", "segment.bytes", "retention.ms", "cleanup.policy"];
    insta::assert_snapshot!(entries(2, "first-test", Some(&keys)).join("\n"), @r#"
    cleanup.policy=delete from 5 ["5 log.cleanup.policy=delete"]
    min.insync.replicas=2 from 1 ["1 min.insync.replicas=2", "5 min.insync.replicas=1"]
    retention.ms=3600000 from 5 []
    segment.bytes=1073741824 from 5 ["5 log.segment.bytes=1073741824"]
    "#);
    let keys = ["log.retention.hours", "broker.id", "num.io.threads", "fetch.max.bytes"];
    insta::assert_snapshot!(entries(4, "1", Some(&keys)).join("\n"), @r#"
    broker.id=1 from 4 read-only ["4 broker.id=1", "5 broker.id=-1"]
    num.io.threads=8 from 5 ["5 num.io.threads=8"]
    log.retention.hours=1 from 4 read-only ["4 log.retention.hours=1", "5 log.retention.hours=168"]
    "#);
    assert_eq!(entries(2, "first-test", None).len(), 26);
}

#[test]
fn each_release_describes_its_own_topic_configs_with_their_types() {
    for (release, count) in [(table::V2_8, 26), (table::V3_9, 36), (table::V4_1, 33)] {
        let request = describe(2, "my_topic", None);
        let configs =
            call!(cluster(release), 2, DescribeConfigs 4, request).results.remove(0).configs;
        assert_eq!(configs.len(), count, "{release}");
        let type_of = |name| Some(configs.iter().find(|config| &*config.name == name)?.config_type);
        assert_eq!(type_of("message.format.version").is_some(), release.has_zookeeper);
        assert_eq!(type_of("retention.ms"), Some(5));
    }
}

#[test]
fn invalid_configs_are_rejected_with_kafka_error_messages() {
    let mut cluster = cluster(table::V2_5);
    let outcomes = [
        cluster.outcome(1, alter(2, "other", &[]), 1),
        cluster.outcome(1, alter(2, "bad/name", &[]), 1),
        cluster.outcome(1, alter(2, "my_topic", &[("min.isr", "2")]), 1),
        cluster.outcome(1, alter(2, "my_topic", &[("min.insync.replicas", "0")]), 1),
        cluster.outcome(1, alter(4, "2", &[]), 1),
        cluster.outcome(1, alter(2, "my_topic", &[]).with_validate_only(true), 1),
        cluster.outcome(1, describe(2, "other", None), 2),
        cluster.outcome(1, describe(4, "2", None), 2),
        cluster.outcome(1, describe(4, "x", None), 2),
        cluster.outcome(1, describe(9, "x", None), 2),
    ];
    insta::assert_snapshot!(outcomes.join("\n"), @r#"
    other UNKNOWN_TOPIC_OR_PARTITION: The topic 'other' does not exist.
    bad/name INVALID_TOPIC_EXCEPTION: Topic name "bad/name" is illegal, it contains a character other than ASCII alphanumerics, '.', '_' and '-'
    my_topic INVALID_CONFIG: Unknown topic config name: min.isr
    my_topic INVALID_REQUEST: Invalid config value for resource ConfigResource(type=TOPIC, name='my_topic'): Invalid value 0 for configuration min.insync.replicas: Value must be at least 1
    2 INVALID_REQUEST: Unexpected broker id, expected 1 or empty string, but received 2
    my_topic NONE
    other UNKNOWN_TOPIC_OR_PARTITION
    2 INVALID_REQUEST: Unexpected broker id, expected 1 or empty string, but received 2
    x INVALID_REQUEST: Broker id must be an integer, but it is: x
    x INVALID_REQUEST: Only topic and broker configs are simulated, not resource type 9.
    "#);
    assert_eq!(cluster.take_writes(), "");
}

#[test]
fn a_kraft_controller_rejects_the_same_requests() {
    let [on_zookeeper, on_kraft] = [table::V2_5, table::V4_1].map(|release| {
        let cluster = &mut cluster(release);
        let outcomes = [
            create_invalid_topics(cluster),
            create_invalid_partitions(cluster),
            cluster.outcome(2, alter(2, "other", &[]), 1),
            cluster.outcome(2, alter(2, "my_topic", &[("min.isr", "2")]), 1),
            cluster.outcome(2, alter(2, "my_topic", &[("min.insync.replicas", "0")]), 1),
            cluster.outcome(2, alter(4, "2", &[("log.retention.hours", "1")]), 1),
            cluster.outcome(1, extend("valid", 2, None), 1),
            cluster.outcome(1, extend("first-test", 4, None).with_validate_only(true), 1),
            cluster.outcome(1, extend("first-test", 4, None), 1),
        ];
        let lines = outcomes.iter().flat_map(|outcome| outcome.lines());
        lines.filter_map(|line| Some(line.split(':').next()?.to_owned())).collect::<Vec<_>>()
    });
    let different =
        on_kraft.iter().zip(&on_zookeeper).filter(|(kraft, zookeeper)| kraft != zookeeper);
    assert_eq!(
        different.map(|(on_kraft, _)| on_kraft).collect::<Vec<_>>(),
        ["new POLICY_VIOLATION", "bad/name UNKNOWN_TOPIC_OR_PARTITION", "my_topic INVALID_CONFIG"]
    );
}

/// In ZooKeeper mode, this topic's replication factor would exceed the number of available brokers.
#[test]
fn a_kraft_controller_assigns_replicas_to_fenced_brokers() {
    let mut cluster = Cluster::start(table::V4_1, 3, &[]);
    cluster.apply(&Fault::Kill { node: cluster.node(3) });
    assert_eq!(cluster.run(12).outcome(2, create(vec![new_topic("t", 4, 3)]), 7), "t NONE");
    let all = m::MetadataRequest::default().with_topics(None);
    let partitions = call!(cluster.run(1), 2, Metadata 8, all).topics.remove(0).partitions;
    assert!(
        partitions
            .iter()
            .all(|partition| partition.replica_nodes[2].0 == 3 && partition.isr_nodes.len() == 2)
    );
    assert_eq!(partitions.iter().filter(|partition| partition.leader_id.0 == 1).count(), 2);
}

#[test]
fn metadata_requests_create_missing_topics() {
    let mut cluster = cluster(table::V2_5);
    let metadata = |names: &[&str]| {
        let topic = |name: &&str| {
            m::metadata_request::MetadataRequestTopic::default().with_name(Some(topic_name(name)))
        };
        m::MetadataRequest::default().with_topics(Some(names.iter().map(topic).collect()))
    };
    let names = ["new", "first-test", "bad/name", "__consumer_offsets", "new"];
    insta::assert_snapshot!(cluster.outcome(1, metadata(&names), 8), @r"
    first-test NONE
    new LEADER_NOT_AVAILABLE
    bad/name INVALID_TOPIC_EXCEPTION
    __consumer_offsets LEADER_NOT_AVAILABLE
    ");
    cluster.run(5);
    assert_eq!(cluster.outcome(1, metadata(&["new"]), 8), "new NONE");
    let without_auto_creation = metadata(&["other"]).with_allow_auto_topic_creation(false);
    assert_eq!(cluster.outcome(1, without_auto_creation, 4), "other UNKNOWN_TOPIC_OR_PARTITION");
    assert_eq!(cluster.znode("/brokers/topics/other"), None);
    // In version 0, an empty topic list means all topics.
    assert_eq!(cluster.outcome(1, metadata(&[]), 1), "");
    assert_eq!(cluster.outcome(1, metadata(&[]), 0).lines().count(), 4);
    assert_eq!(cluster.view(1).known_controller, Some(BrokerId(1)));
}

#[test]
fn incremental_changes_keep_the_other_configs() {
    use m::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
    let mut cluster = cluster(table::V2_5);
    let set = 0;
    let delete = 1;
    let append = 2;
    let subtract = 3;
    let requests: [&[(i8, &str, &str)]; 8] = [
        &[(set, "retention.ms", "5")],
        &[(append, "cleanup.policy", "compact")],
        &[(subtract, "cleanup.policy", "delete"), (delete, "retention.ms", "")],
        &[(append, "retention.ms", "5")],
        &[(set, "retention.ms", "5"), (delete, "retention.ms", "")],
        &[(set, "retention", "5")],
        &[(9, "retention.ms", "5")],
        &[(set, "", ""); 1001],
    ];
    let outcomes = requests.map(|changes| {
        let configs = changes.iter().map(|(operation, name, value)| {
            AlterableConfig::default()
                .with_config_operation(*operation)
                .with_name(name.to_string().into())
                .with_value(Some(value.to_string().into()))
        });
        let resource = AlterConfigsResource::default()
            .with_resource_type(2)
            .with_resource_name("my_topic".into())
            .with_configs(configs.collect());
        let request = m::IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
        let result = call!(cluster, 2, IncrementalAlterConfigs 1, request).responses.remove(0);
        match result.error_message {
            Some(message) => format!("{}: {}", error::name(result.error_code), &*message),
            None => cluster.znode("/config/topics/my_topic").expect("the config znode exists"),
        }
    });
    insta::assert_snapshot!(outcomes.join("\n"), @r#"
    {"version":1,"config":{"retention.ms":"5"}}
    {"version":1,"config":{"cleanup.policy":"delete,compact","retention.ms":"5"}}
    {"version":1,"config":{"cleanup.policy":"compact"}}
    INVALID_REQUEST: Config value append is not allowed for config key: retention.ms
    INVALID_REQUEST: Error due to duplicate config keys : retention.ms
    INVALID_CONFIG: Unknown topic config name: retention
    INVALID_REQUEST: Unknown config operation: 9
    INVALID_REQUEST: More than 1000 configs.
    "#);
    // The error message quotes the name, and would not fit into the response.
    let outcome = cluster.outcome(1, alter(2, &"x".repeat(32_767), &[]), 1);
    assert!(outcome.contains("INVALID_TOPIC_EXCEPTION"));
}

#[test]
fn log_sizes_are_described_and_offsets_are_found_by_timestamp() {
    use kafka_wire::produce::{PartitionProduceData, ProduceRequest};
    use kafka_wire::record_batch::{
        RECORD_BATCH_OVERHEAD, Record, RecordBatchHeader, build_batch, with_records,
    };
    use m::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
    let mut cluster = cluster(table::V4_4);
    let topic = topic_name("my_topic");
    let records =
        build_batch(&[10, 30, 20].map(|timestamp| Record { timestamp, key: None, value: None }));
    // Compressed with gzip, whose code is 1 in the attributes.
    let mut batch = records.to_vec();
    batch[22] |= 1;
    let header = RecordBatchHeader::read(&batch).expect("the batch has a valid header");
    let records = with_records(&header, &batch, &batch[RECORD_BATCH_OVERHEAD..], 3);
    let size = records.len() as i64;
    let data =
        PartitionProduceData { topic: topic.clone(), partition: 0, records, ..Default::default() };
    cluster.request(
        1,
        ProduceRequest { acks: 1, partitions: vec![data].into(), ..Default::default() },
        7,
    );

    let single_topic = m::describe_log_dirs_request::DescribableLogDirTopic::default()
        .with_topic(topic.clone())
        .with_partitions(vec![0, 0, 7]);
    for (topics, expected) in [(None, vec![0, 0, 0, size]), (Some(vec![single_topic]), vec![size])]
    {
        let request = m::DescribeLogDirsRequest::default().with_topics(topics);
        let dir = call!(cluster, 1, DescribeLogDirs 1, request).results.remove(0);
        let sizes = dir
            .topics
            .iter()
            .flat_map(|topic| &topic.partitions)
            .map(|partition| partition.partition_size);
        assert_eq!((&*dir.log_dir, sizes.collect()), ("/data", expected));
    }
    let mut search = |times: &[i64], version| {
        let partitions = times
            .iter()
            .map(|timestamp| ListOffsetsPartition::default().with_timestamp(*timestamp));
        let topic = ListOffsetsTopic::default()
            .with_name(topic.clone())
            .with_partitions(partitions.collect());
        let request = m::ListOffsetsRequest::default().with_topics(vec![topic]);
        let Some(Response::ListOffsets(body)) = cluster.request(1, request, version) else {
            panic!("expected a ListOffsets response")
        };
        let found = &body.topics[0].partitions[0];
        if found.error_code == error::NONE {
            Ok((found.offset, found.timestamp))
        } else {
            Err(found.error_code)
        }
    };
    assert_eq!(search(&[0], 5), Ok((0, 10)));
    assert_eq!(search(&[20], 5), Ok((1, 30)));
    assert_eq!(search(&[31], 5), Ok((-1, -1)));
    let max_timestamp = -3;
    assert_eq!(search(&[max_timestamp], 7), Ok((1, 30)));
    assert_eq!(search(&[max_timestamp], 6), Err(error::UNSUPPORTED_VERSION));
    let earliest_local = -4;
    assert_eq!(search(&[earliest_local], 8), Ok((0, -1)));
    let latest_tiered = -5;
    assert_eq!(search(&[latest_tiered], 9), Ok((-1, -1)));
    assert_eq!(search(&[0, 20], 9), Err(error::INVALID_REQUEST));
}

#[test]
fn a_replica_can_only_move_to_its_current_directory() {
    use m::alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic};
    let mut cluster = cluster(table::V2_5);
    let topic = AlterReplicaLogDirTopic::default()
        .with_name(topic_name("my_topic"))
        .with_partitions(vec![0]);
    for (broker, path, expected) in [
        (1, "/data", error::NONE),
        (1, "/other", error::LOG_DIR_NOT_FOUND),
        (2, "/data", error::REPLICA_NOT_AVAILABLE),
    ] {
        let dir =
            AlterReplicaLogDir::default().with_path(path.into()).with_topics(vec![topic.clone()]);
        let request = m::AlterReplicaLogDirsRequest::default().with_dirs(vec![dir]);
        let response = call!(cluster, broker, AlterReplicaLogDirs 1, request);
        assert_eq!(response.results[0].partitions[0].error_code, expected);
    }
}

#[test]
fn acl_requests_fail_without_an_authorizer() {
    let mut cluster = Cluster::start(table::V2_5, 1, &[]);
    let create = m::CreateAclsRequest::default().with_creations(vec![Default::default()]);
    let delete = m::DeleteAclsRequest::default().with_filters(vec![Default::default()]);
    let codes = [
        call!(cluster, 1, DescribeAcls 2, m::DescribeAclsRequest::default()).error_code,
        call!(cluster, 1, CreateAcls 1, create).results[0].error_code,
        call!(cluster, 1, DeleteAcls 0, delete).filter_results[0].error_code,
    ];
    assert_eq!(codes, [error::SECURITY_DISABLED; 3]);
    cluster.create_topic("t", &[&[1]]);
    let request = m::MetadataRequest::default()
        .with_topics(None)
        .with_include_topic_authorized_operations(true)
        .with_include_cluster_authorized_operations(true);
    let body = call!(cluster, 1, Metadata 9, request);
    assert_eq!(body.topics[0].topic_authorized_operations, 3576);
    assert_eq!(body.cluster_authorized_operations, 8096);
}

/// Sends each request once with all bytes set to 0 and once with all bytes set to 1, where that is
/// a valid encoding.
#[test]
fn every_advertised_version_is_served() {
    let mut cluster = Cluster::start(table::V2_5, 1, &[]);
    let versions = kafka_wire::api_versions::ApiVersionRanges::for_release(table::V2_5);
    for range in call!(cluster, 1, ApiVersions 0, m::ApiVersionsRequest::default()).api_keys {
        // This Produce request has acks=0, so there is no response.
        if range.api_key == 0 {
            continue;
        }
        for version in range.min_version..=range.max_version {
            let header = [range.api_key, version, 0, 0, 0].map(i16::to_be_bytes).concat();
            let decoded = [0, 1].into_iter().find_map(|byte| {
                let frame = [&header[..], &[byte; 100]].concat();
                kafka_wire::decode_request(frame.into(), &versions).ok()
            });
            let request = decoded.unwrap_or_else(|| panic!("{range:?} {version}")).body;
            assert!(cluster.request(1, request, version).is_some(), "{range:?} {version}");
        }
    }
}
