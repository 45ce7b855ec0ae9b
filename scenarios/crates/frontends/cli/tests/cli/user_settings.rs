//! Every setting that the user wrote is honoured, irrelevant, or prevents a PASS.

use super::{Finished, assert_has, rehearsal, scenario};

fn flat(output: &Finished) -> String {
    Vec::from_iter(output.out.split_whitespace().chain(output.err.split_whitespace())).join(" ")
}

/// Runs a producer and a consumer. The arguments add to the tables and to the file.
fn run(cluster: &str, produce: &str, consume: &str, rest: &str, options: &[&str]) -> Finished {
    let (_directory, file) = scenario(&format!(
        "name = 'settings'\nduration = '12s'\n{rest}
        expect.finally = ['failed(shop) = 0']
        clients = [
          {{ id = 'shop', produce = {{ topic = 'orders', rate = '5/s'{produce} }} }},
          {{ id = 'billing', consume = {{ topic = 'orders', group-id = 'g'{consume} }} }},
        ]
        [cluster]\ncontrollers = 1\nbrokers = 3\ntopics = [{{ name = 'orders' }}]\n{cluster}"
    ));
    rehearsal(&[&["run", &file], options].concat())
}

#[test]
fn a_setting_that_the_model_lacks_prevents_a_pass_until_it_is_ignored() {
    let step = "timeline.steps = [{ at = '5s', do = 'alter-config', topic = 'orders', config = { 'message.timestamp.type' = 'LogAppendTime' } }]";
    let unclean =
        "kafka-version = '3.8.1'\nkafka-config = { 'unclean.leader.election.enable' = true }";
    for (name, cluster, produce, consume, rest) in [
        ("max.connections", "kafka-config = { 'max.connections' = 1 }", "", "", ""),
        ("authorizer.class.name", "kafka-config = { 'authorizer.class.name' = 'a.B' }", "", "", ""),
        ("unclean.leader.election.enable", unclean, "", "", ""),
        ("reconnect.backoff.ms", "", ", config = { 'reconnect.backoff.ms' = 9000 }", "", ""),
        ("enable.auto.commit", "", "", ", config = { 'enable.auto.commit' = false }", ""),
        ("message.timestamp.type", "", "", "", step),
    ] {
        let output = run(cluster, produce, consume, rest, &[]);
        assert_eq!(output.code, Some(2), "{name}: {}", flat(&output));
        assert_has(&flat(&output), &[&format!("--ignore-setting {name}"), "--engine apache"]);

        let by_option = run(cluster, produce, consume, rest, &["--ignore-setting", name]);
        let by_key =
            run(&format!("{cluster}\nignore-settings = ['{name}']"), produce, consume, rest, &[]);
        assert_eq!((by_option.code, by_key.code), (Some(0), Some(0)), "{}", flat(&by_option));
    }
}

#[test]
fn defaults_and_irrelevant_settings_pass() {
    let cluster = "kafka-config = { 'num.network.threads' = 9, 'max.connections' = 2147483647 }";
    let produce = ", config = { 'client.id' = 'a', 'ssl.key.password' = 'b' }";
    let output = run(cluster, produce, ", config = { 'enable.auto.commit' = true }", "", &[]);
    assert_eq!(output.code, Some(0), "{}", flat(&output));
}

#[test]
fn a_record_above_max_request_size_is_not_sent() {
    let with = |bytes: u32| {
        run(
            "",
            &format!(", bytes = {bytes}, config = {{ 'max.request.size' = 1000 }}"),
            "",
            "",
            &[],
        )
    };
    assert_eq!((with(900).code, with(1000).code), (Some(0), Some(1)));
}

#[test]
fn kafka_4_rejects_timestamps_from_the_future() {
    let jump = "timeline.steps = [{ at = '6s', do = 'clock-jump', nodes = 'shop', by = '+2h' }]";
    let on = |version| run(&format!("kafka-version = '{version}'"), "", "", jump, &[]).code;
    assert_eq!((on("3.9"), on("4.1")), (Some(0), Some(1)));
}

#[test]
fn a_report_on_kafka_2_says_when_it_assumes_acks_all() {
    let says = |version: &str, produce| {
        let (_directory, file) = scenario(&format!(
            "name = 'acks'\nduration = '12s'
            clients = [{{ id = 'shop', produce = {{ topic = 'orders'{produce} }} }}]
            [cluster]\nzookeeper = 1\nbrokers = 1\nkafka-version = '{version}'
            topics = [{{ name = 'orders' }}]"
        ));
        flat(&rehearsal(&["run", &file])).contains("default of acks=1")
    };
    assert!(says("2.8", ""));
    assert!(!says("2.8", ", acks = 'all'") && !says("2.8", ", config = { acks = 'all' }"));
    assert!(!says("2.8", ", idempotent = true") && !says("3.9", ""));
}

/// Writes one `server.properties` for each set of lines, and returns the directory.
fn brokers(lines: &[&str]) -> tempfile::TempDir {
    let directory = tempfile::tempdir().expect("a temporary directory");
    for (id, lines) in lines.iter().enumerate() {
        let text = format!("broker.id={id}\nzookeeper.connect=zk:2181\nlog.dirs=/data\n{lines}\n");
        let file = directory.path().join(format!("server-{id}.properties"));
        std::fs::write(file, text).expect("the file is written");
    }
    directory
}

#[test]
fn a_release_rejects_a_later_protocol_version() {
    let directory = brokers(&["listeners=PLAINTEXT://a:9092\ninter.broker.protocol.version=3.5"]);
    let rejects = |version: &str| {
        let file = directory.path().join("scenario.toml");
        let text = format!(
            "name = 'pinned'\nduration = '9s'
            cluster = {{ from = ['server-0.properties'], kafka-version = '{version}' }}"
        );
        std::fs::write(&file, text).expect("the file is written");
        let output = flat(&rehearsal(&["run", &file.display().to_string()]));
        assert!(!output.contains("no Kafka version specified"), "{output}");
        output.contains("Version 3.5 is not a valid version")
    };
    assert_eq!(["2.8", "3.4", "3.5"].map(rejects), [true, true, false]);

    let (_directory, file) = scenario(
        "name = 'inline'\nduration = '9s'\n[cluster]\nzookeeper = 1\nbrokers = 1
        kafka-version = '3.4'\nkafka-config = { 'inter.broker.protocol.version' = '3.5' }",
    );
    assert_has(&flat(&rehearsal(&["run", &file])), &["Version 3.5 is not a valid version"]);
}

#[test]
fn check_does_not_pass_brokers_that_cannot_reach_each_other() {
    let check = |second| {
        let directory = brokers(&["listeners=PLAINTEXT://a:9092", second]);
        rehearsal(&["check", &directory.path().display().to_string()]).code
    };
    assert_eq!(check("listeners=PLAINTEXT://b:9092"), Some(0));
    assert_ne!(check("listeners=SSL://b:9092\nsecurity.inter.broker.protocol=SSL"), Some(0));

    let (_directory, file) = scenario(
        "name = 'growth'\nduration = '9s'\ncluster = { controllers = 1, brokers = 1, add-brokers = 1 }",
    );
    assert_eq!(rehearsal(&["check", "--settings", &file]).code, Some(0), "a new broker stays down");
}

#[test]
fn settings_are_checked_against_the_named_release() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let file = &directory.path().join("kafka.yaml").display().to_string();
    let write = |version: &str| {
        let text = format!(
            "apiVersion: kafka.strimzi.io/v1beta2\nkind: Kafka\nmetadata: {{ name: shop }}
spec:
  kafka:
    version: {version}
    config: {{ log.segment.bytes: 524288, log.message.downconversion.enable: false }}
---
apiVersion: kafka.strimzi.io/v1beta2\nkind: KafkaNodePool
metadata: {{ name: pool, labels: {{ strimzi.io/cluster: shop }} }}
spec: {{ replicas: 3, roles: [broker, controller], storage: {{ type: persistent-claim }} }}\n"
        );
        std::fs::write(file, text).expect("the file is written");
    };
    write("4.1.0");
    let check = rehearsal(&["check", file]);
    assert_eq!(check.code, Some(1));
    assert_has(
        &flat(&check),
        &["at least 1048576", "4.1 has no setting `log.message.downconversion"],
    );

    write("3.9.0");
    assert_eq!(rehearsal(&["check", file]).code, Some(0));
    for args in [
        &["what-if", file, "--kafka-version", "4.1", "--seed", "1"][..],
        &["plan", "upgrade", file, "--to", "4.1", "--no-failures"],
    ] {
        let output = rehearsal(args);
        assert_eq!(output.code, Some(1), "{}", flat(&output));
        assert_has(&flat(&output), &["at least 1048576"]);
    }
}

#[test]
#[ignore = "full suite"]
fn what_if_states_nothing_about_unknown_replication() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let file = &directory.path().join("main.tf").display().to_string();
    let text = r#"variable "subnets" {}
        resource "aws_msk_cluster" "events" {
          kafka_version          = "3.9.x"
          number_of_broker_nodes = 3
          broker_node_group_info { client_subnets = var.subnets }
        }"#;
    std::fs::write(file, text).expect("the file is written");
    let output = rehearsal(&["what-if", file, "--seed", "1"]);
    assert_eq!(output.code, Some(2));
    assert_has(&flat(&output), &["replication is unknown"]);
    assert!(
        !flat(&output).contains("records are lost if") && !output.out.contains("raise"),
        "{}",
        output.out
    );
}

/// Runs `what-if` on three brokers whose only unknown value is that of this variable.
fn what_if_without(variable: &str, options: &[&str]) -> (Option<i32>, String) {
    let broker = |id| {
        format!(
            "  kafka-{id}:
    image: apache/kafka:4.1.0
    environment:
      KAFKA_NODE_ID: {id}
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka-{id}:9092
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093
      {variable}: ${{UNSET}}\n"
        )
    };
    let directory = tempfile::tempdir().expect("a temporary directory");
    let file = &directory.path().join("compose.yml").display().to_string();
    let text = format!("services:\n{}", [1, 2, 3].map(broker).concat());
    std::fs::write(file, text).expect("the file is written");
    let output = rehearsal(&[&["what-if", file, "--seed", "1"], options].concat());
    (output.code, flat(&output))
}

#[test]
#[ignore = "full suite"]
fn what_if_presents_no_default_as_the_unknown_value() {
    let (_, text) = what_if_without("KAFKA_MIN_INSYNC_REPLICAS", &["--topic", "orders:3:3"]);
    assert_has(&text, &["how topic orders and consumer groups would fare"]);
    let (_, text) = what_if_without("KAFKA_TRANSACTION_STATE_LOG_MIN_ISR", &[]);
    assert_has(&text, &["how transactions would fare"]);

    let timeout = "KAFKA_BROKER_SESSION_TIMEOUT_MS";
    let (_, text) = what_if_without(timeout, &["--topic", "orders:3:3:2"]);
    assert_has(&text, &["with outages of unknown length"]);
    let gate = ["--topic", "orders:3:3:2", "--must-survive", "any broker", "--max-outage", "8s"];
    assert_eq!(what_if_without(timeout, &gate).0, Some(2));

    let (_, text) = what_if_without("KAFKA_DEFAULT_REPLICATION_FACTOR", &["--lose", "kafka-1"]);
    assert_has(&text, &["assumes Kafka's defaults for unknown values"]);
    assert!(!text.contains("mitigation"), "{text}");
}

#[test]
#[ignore = "full suite"]
fn a_failed_plan_leads_with_its_fix_and_its_runbook_stops() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let saved = directory.path().display().to_string();
    let cluster = "scenarios/clusters/snapshot-three-zones/cluster.yaml";
    let output = rehearsal(&["plan", "restart", cluster, "--save", &saved]);
    assert_eq!(output.code, Some(1));
    assert_has(&flat(&output), &["even if nothing fails. fix first", "min.insync.replicas"]);
    let runbook = std::fs::read_to_string(directory.path().join("runbook.md")).expect("it exists");
    assert_has(&runbook, &["1. Stop until the plan passes", "Result of skipping this gate"]);
}

#[test]
fn a_value_that_kafka_rejects_is_an_error_even_if_the_setting_is_irrelevant() {
    for (cluster, produce) in [
        ("kafka-config = { 'num.network.threads' = 0 }", ""),
        ("kafka-config = { 'socket.send.buffer.bytes' = '1MB' }", ""),
        ("", ", config = { 'compression.type' = 'bogus' }"),
    ] {
        let output = run(cluster, produce, "", "", &[]);
        assert_eq!(output.code, Some(3), "{cluster}{produce}: {}", flat(&output));
        assert_has(&flat(&output), &["would not start"]);
    }
}

#[test]
fn a_topic_config_that_the_release_has_removed_is_an_error() {
    let (_directory, file) = scenario(
        "name = 'removed'\nduration = '5s'\n[cluster]\ncontrollers = 1\nbrokers = 1
        topics = [{ name = 't', config = { 'message.format.version' = '2.8' } }]",
    );
    for command in [&["check"][..], &["what-if"], &["plan", "restart"]] {
        let output = rehearsal(&[command, &[&file]].concat());
        assert_has(&flat(&output), &["Unknown topic config name"]);
    }
}
