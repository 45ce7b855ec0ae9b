//! Tests of the admin tools' exact output and retry duration.

use kafka_wire::id::{BrokerId, TopicPartition};
use kafka_wire::messages as m;
use kafka_wire::messages::StrBytes;
use kafka_wire::messages::create_partitions_response::CreatePartitionsTopicResult;
use kafka_wire::messages::create_topics_response::CreatableTopicResult;
use kafka_wire::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResult,
};
use kafka_wire::messages::elect_leaders_response::{PartitionResult, ReplicaElectionResult};
use kafka_wire::release::{KafkaRelease, table};
use kafka_wire::{Api, Response, error};
use machine::{Duration, SortedMap};

use super::scripted::{KafkaClientHarness, metadata, name, tool};
use crate::Command;
use crate::describe::{self, PartitionDescription, TopicDescription};

fn create(topic: &str, partitions: i32, replication_factor: i16) -> Command {
    Command::CreateTopic {
        topic: topic.into(),
        partitions,
        replication_factor,
        assignment: SortedMap::new(),
        config: SortedMap::new(),
    }
}

/// Runs a command. After the metadata exchange, each of `responses` is sent for the oldest pending
/// request. Returns the output and the exit code.
fn run(
    release: &'static KafkaRelease,
    command: Command,
    responses: Vec<Response>,
) -> (String, i32) {
    let mut test = KafkaClientHarness::new(release, tool(command));
    if !responses.is_empty() {
        let mut conns = vec![test.accept_with_metadata(metadata(&[]))];
        for response in responses {
            if conns.iter().all(|conn| test.open(*conn).is_empty()) {
                conns.push(test.accept_connection());
            }
            let conn = conns.iter().find(|conn| !test.open(**conn).is_empty());
            test.respond(*conn.expect("a request is pending"), response);
        }
    }
    let text = test.harness.take_transcript();
    let exit = text.lines().rev().find_map(|line| line.trim().strip_prefix("exits "));
    let exit = exit.and_then(|line| line.split(':').next()?.parse().ok());
    let exit = exit.unwrap_or_else(|| panic!("the tool has not exited:\n{text}"));
    (test.harness.machine().printed().to_owned(), exit)
}

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

fn created(code: i16, message: Option<&str>) -> Response {
    let result = CreatableTopicResult::default().with_name(name("first-test"));
    let result = result.with_error_code(code).with_error_message(message.map(text));
    m::CreateTopicsResponse::default().with_topics(vec![result]).into()
}

fn described(release: &'static KafkaRelease) -> String {
    let partition = |partition: i32, replicas: [i32; 3]| PartitionDescription {
        partition,
        leader: Some(BrokerId(replicas[0])),
        replicas: replicas.map(BrokerId).to_vec(),
        isr: replicas.map(BrokerId).to_vec(),
        ..PartitionDescription::default()
    };
    let partitions =
        vec![partition(0, [2, 3, 1]), partition(1, [3, 1, 2]), partition(2, [1, 2, 3])];
    let topic = TopicDescription { topic: "first-test".into(), partitions, ..Default::default() };
    describe::topics(release, &[topic])
}

#[test]
fn describe_output_matches_2_3_and_2_5() {
    let rows = "\tTopic: first-test\tPartition: 0\tLeader: 2\tReplicas: 2,3,1\tIsr: 2,3,1\n\
                \tTopic: first-test\tPartition: 1\tLeader: 3\tReplicas: 3,1,2\tIsr: 3,1,2\n\
                \tTopic: first-test\tPartition: 2\tLeader: 1\tReplicas: 1,2,3\tIsr: 1,2,3\n";
    let header = "Topic:first-test\tPartitionCount:3\tReplicationFactor:3\tConfigs:\n";
    assert_eq!(described(table::V2_3), format!("{header}{rows}"));
    let header = "Topic: first-test\tPartitionCount: 3\tReplicationFactor: 3\tConfigs: \n";
    assert_eq!(described(table::V2_5), format!("{header}{rows}"));
}

#[test]
fn describe_prints_topic_configs_and_missing_leaders() {
    let setting = |name: &str, value: &str, source: i8| {
        DescribeConfigsResourceResult::default()
            .with_name(text(name))
            .with_value(Some(text(value)))
            .with_config_source(source)
    };
    let configs =
        DescribeConfigsResult::default().with_resource_name(text("orders")).with_configs(vec![
            setting("min.insync.replicas", "2", 1),
            setting("retention.ms", "604800000", 5),
            setting("unclean.leader.election.enable", "true", 1),
        ]);
    let scripted_responses = vec![
        metadata(&[(1, 0)]).into(),
        m::DescribeConfigsResponse::default().with_results(vec![configs]).into(),
        metadata(&[(-1, 0)]).into(),
    ];
    let command = Command::DescribeTopic { topic: Some("orders".into()) };
    let (output, exit) = run(table::V2_3, command, scripted_responses);
    let expected = "Topic:orders\tPartitionCount:1\tReplicationFactor:2\t\
                    Configs:min.insync.replicas=2,unclean.leader.election.enable=true\n\
                    \tTopic: orders\tPartition: 0\tLeader: none\tReplicas: 1,2\tIsr: 1,2\n";
    assert_eq!((output.as_str(), exit), (expected, 0));
}

#[test]
fn create_topic_output_matches_the_real_tools() {
    let warning = "WARNING: Due to limitations in metric names, topics with a period ('.') or \
                   underscore ('_') could collide. To avoid issues it is best to use either, but \
                   not both.\nCreated topic my_topic.x.\n";
    let timeout = "Error while executing topic command : \
                   org.apache.kafka.common.errors.TimeoutException: The request timed out.\n";
    for (release, topic, code, expected) in [
        (table::V2_3, "first-test", error::NONE, ""),
        (table::V2_5, "first-test", error::NONE, "Created topic first-test.\n"),
        (table::V2_5, "my_topic.x", error::NONE, warning),
        (table::V2_5, "first-test", error::REQUEST_TIMED_OUT, timeout),
    ] {
        let responses = vec![metadata(&[(1, 0)]).into(), created(code, None)];
        let (output, exit) = run(release, create(topic, 3, 3), responses);
        assert!(output.starts_with(expected) && output.is_empty() == expected.is_empty());
        assert_eq!(exit, i32::from(code != error::NONE));
    }
}

#[test]
fn creating_an_existing_topic_is_an_illegal_argument() {
    let scripted_responses = vec![metadata(&[(1, 0)]).into()];
    let (output, exit) = run(table::V2_3, create("orders", 3, 3), scripted_responses);
    let expected = "Error while executing topic command : Topic orders already exists\n\
                    [2020-09-13 12:26:40,000] ERROR \
                    java.lang.IllegalArgumentException: Topic orders already exists\n \
                    (kafka.admin.TopicCommand$)\n";
    assert_eq!((output.as_str(), exit), (expected, 1));
}

#[test]
fn controller_errors_are_wrapped_in_an_execution_exception() {
    let message = "Replication factor: 4 larger than available brokers: 3.";
    let rejection = created(error::INVALID_REPLICATION_FACTOR, Some(message));
    let scripted_responses = vec![metadata(&[(1, 0)]).into(), rejection];
    let (output, exit) = run(table::V2_3, create("first-test", 3, 4), scripted_responses);
    let class = "org.apache.kafka.common.errors.InvalidReplicationFactorException";
    let expected = format!(
        "Error while executing topic command : {class}: {message}\n\
         [2020-09-13 12:26:40,000] ERROR \
         java.util.concurrent.ExecutionException: {class}: {message}\n\
         Caused by: {class}: {message}\n (kafka.admin.TopicCommand$)\n"
    );
    assert_eq!((output, exit), (expected, 1));
}

#[test]
fn the_broker_error_message_is_printed() {
    let message = "Topic currently has 6 partitions, which is higher than the requested 2.";
    let result = CreatePartitionsTopicResult::default()
        .with_name(name("orders"))
        .with_error_code(error::INVALID_PARTITIONS)
        .with_error_message(Some(text(message)));
    let rejection = m::CreatePartitionsResponse::default().with_results(vec![result]);
    let command = Command::AddPartitions { topic: "orders".into(), partitions: 2 };
    let scripted_responses = vec![metadata(&[(1, 0)]).into(), rejection.into()];
    let (output, exit) = run(table::V2_3, command, scripted_responses);
    let first = format!(
        "Error while executing topic command : \
         org.apache.kafka.common.errors.InvalidPartitionsException: {message}"
    );
    assert_eq!((output.lines().next(), exit), (Some(first.as_str()), 1));
}

#[test]
fn a_topic_that_does_not_exist_cannot_be_described_or_deleted() {
    let command = || Command::DeleteTopic { topic: "gone".into() };
    let (output, exit) = run(table::V2_3, command(), vec![metadata(&[(1, 0)]).into()]);
    let first = "Error while executing topic command : Topics in [] does not exist";
    assert_eq!((output.lines().next(), exit), (Some(first), 1));
    let (output, _) = run(table::V2_5, command(), vec![metadata(&[(1, 0)]).into()]);
    let first = "Error while executing topic command : Topic 'gone' does not exist as expected";
    assert_eq!(output.lines().next(), Some(first));
}

#[test]
fn altered_configs_are_merged_with_existing_configs() {
    let has = DescribeConfigsResourceResult::default()
        .with_name(text("retention.ms"))
        .with_value(Some(text("1000")))
        .with_config_source(1);
    let has = DescribeConfigsResult::default()
        .with_resource_name(text("first-test"))
        .with_configs(vec![has]);
    let altered = m::alter_configs_response::AlterConfigsResourceResponse::default();
    let scripted_responses = vec![
        m::DescribeConfigsResponse::default().with_results(vec![has]).into(),
        m::AlterConfigsResponse::default().with_responses(vec![altered]).into(),
    ];
    let command = Command::AlterConfig {
        topic: "first-test".into(),
        config: [("min.insync.replicas".to_owned(), "2".to_owned())].into(),
    };
    let (output, exit) = run(table::V2_3, command, scripted_responses);
    let expected = "Completed Updating config for entity: topic 'first-test'.\n";
    assert_eq!((output.as_str(), exit), (expected, 0));
}

#[test]
fn elections_report_each_result() {
    let part =
        |id: i32, code: i16| PartitionResult::default().with_partition_id(id).with_error_code(code);
    let results = vec![
        part(0, error::NONE),
        part(1, error::ELECTION_NOT_NEEDED),
        part(2, error::PREFERRED_LEADER_NOT_AVAILABLE)
            .with_error_message(Some(text("no live one"))),
    ];
    let topic = ReplicaElectionResult::default().with_topic(name("orders"));
    let response = m::ElectLeadersResponse::default()
        .with_replica_election_results(vec![topic.with_partition_result(results)]);
    let command = Command::ElectLeaders { partitions: None, unclean: false };
    let (output, exit) = run(table::V2_5, command, vec![response.into()]);
    assert_eq!(exit, 1);
    insta::assert_snapshot!(output);
}

#[test]
fn the_tool_retries_with_the_new_controller() {
    let mut test = KafkaClientHarness::new(table::V2_5, tool(create("first-test", 1, 1)));
    test.accept_with_metadata(metadata(&[]));
    test.respond_to_metadata(metadata(&[(1, 0)]));
    let controller = test.connection_with_request(Api::CreateTopics);
    test.respond(controller, created(error::NOT_CONTROLLER, None));
    test.harness.advance(Duration::from_millis(90));
    test.respond_to_metadata(metadata(&[]).with_controller_id(m::BrokerId(2)));
    test.harness.advance(Duration::from_millis(100));
    let controller = test.connection_with_request(Api::CreateTopics);
    test.respond(controller, created(error::NONE, None));
    assert_eq!(test.harness.machine().printed(), "Created topic first-test.\n");
    assert_eq!(test.harness.connects().last().map(|(_, to)| to.as_str()), Some("kafka-2:9092"));
}

/// The output of a tool when there are no brokers, or when the brokers never respond.
fn output_after_timeout(release: &'static KafkaRelease, command: Command, brokers: bool) -> String {
    let mut test = KafkaClientHarness::new(release, tool(command));
    if brokers {
        test.accept_with_metadata(metadata(&[]));
        test.accept_connection();
    }
    for _ in 0..125 {
        test.harness.advance(Duration::from_secs(1));
    }
    test.harness.machine().printed().to_owned()
}

#[test]
fn timeout_output_matches_each_release() {
    let elect = |partitions| Command::ElectLeaders { partitions, unclean: false };
    let named = Some(vec![TopicPartition::new("orders", 0), TopicPartition::new("orders", 1)]);
    let mut output = String::new();
    for release in [table::V2_3, table::V2_5] {
        let list = || Command::DescribeTopic { topic: None };
        output.push_str(&format!(
            "## {release:?}: nobody\n{}",
            output_after_timeout(release, list(), false)
        ));
        output.push_str(&format!(
            "## {release:?}: no answer\n{}",
            output_after_timeout(release, list(), true)
        ));
        output.push_str(&format!(
            "## {release:?}: all\n{}",
            output_after_timeout(release, elect(None), false)
        ));
        let some = output_after_timeout(release, elect(named.clone()), false);
        output.push_str(&format!("## {release:?}: named\n{some}"));
    }
    insta::assert_snapshot!(output);
}
