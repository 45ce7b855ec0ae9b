//! Tests what-if results and checks that the generated scenarios pass.

use std::path::Path;

use import::{Source, import_sources};
use machine::Duration;
use report::run::Verdict;
use report::style::Style;
use scenario::client::Acks;
use scenario::kafka_variant::KafkaVariant;

use super::answer::describe_cluster;
use super::experiment::choose_topics;
use super::source::relative_path;
use super::{
    Answer, FailureMode, Question, ToleranceAnalyzer, ToleranceOptions, answer, needs_tolerance,
    scenario_name, source_of_files, source_of_toml,
};
use crate::error::WhatIfError;
use crate::matrix::{SubjectKind, ToleranceMatrix};

/// Three brokers and three ZooKeeper servers on three hosts.
const THREE: &str = r#"
[cluster]
zookeeper     = 3
brokers       = 3
kafka-version = "2.5"
topics = [{ name = "orders", partitions = 3, replication-factor = 3, min-insync-replicas = 2 }]

[hosts]
h1 = ["zk-1", "kafka-1"]
h2 = ["zk-2", "kafka-2"]
h3 = ["zk-3", "kafka-3"]
"#;

const ONE_ZOOKEEPER: &str = r#"
[cluster]
zookeeper     = 1
brokers       = 3
kafka-version = "2.5"
topics = [{ name = "orders", partitions = 1, replication-factor = 3, min-insync-replicas = 2 }]
"#;

/// A topic with the defaults of automatic topic creation: a single replica.
const ONE_REPLICA: &str = r#"
[cluster]
zookeeper     = 3
brokers       = 3
kafka-version = "2.3"
topics        = [{ name = "orders", partitions = 3, replication-factor = 1 }]
"#;

/// No topics, and the offsets topic replication factor from Kafka's sample `server.properties`.
const AS_SHIPPED: &str = r#"
[cluster]
zookeeper    = 1
brokers      = 3
kafka-config = { "offsets.topic.replication.factor" = 1 }
"#;

const ZOOKEEPER_ALONE: &str = "[cluster]\nzookeeper = 5\nzookeeper-version = \"3.4.14\"\n";

fn lose(selectors: &[&str]) -> Question {
    let lose = selectors.iter().map(|selector| (*selector).to_owned()).collect();
    Question { lose, seeds: 1..=2, ..Question::default() }
}

fn ask(cluster: &str, question: &Question) -> Result<Answer, WhatIfError> {
    let source = source_of_toml(cluster, "cluster.toml").expect("the cluster can be read");
    answer(question, &source, Path::new(""), &scenario_name(question))
}

fn tolerance(cluster: &str, question: &Question) -> ToleranceMatrix {
    let source = source_of_toml(cluster, "cluster.toml").expect("the cluster can be read");
    assert!(needs_tolerance(question, &source).expect("the question is valid"), "{question:?}");
    let options = ToleranceOptions::default();
    let mut analyzer = ToleranceAnalyzer::new(question, &options, &|_, _| {});
    let mut tolerance = analyzer.tolerance(&source).expect("the question is valid");
    analyzer.add_fixes(&source, &mut tolerance).expect("the question is valid");
    tolerance
}

/// Asserts that the answer contains these parts in this order, and that the generated scenario
/// passes with this seed and with another one.
fn assert_answer(cluster: &str, question: Question, parts: &[&str]) {
    let answer = ask(cluster, &question).expect("the question is valid");
    assert_eq!(answer.verdict, Verdict::Pass, "{}", answer.scenario);
    rehearsal::Scenario::parse(&answer.scenario)
        .expect("the scenario parses")
        .seed(9)
        .assert_holds();
    let text = answer.render(&Style { colour: false, width: 500 });
    let mut rest = text.as_str();
    for part in parts {
        let place =
            rest.find(part).unwrap_or_else(|| panic!("no `{part}` in the rest of:\n{text}"));
        rest = &rest[place + part.len()..];
    }
}

#[test]
fn lasting_outages_are_listed_before_temporary_ones() {
    let cluster = r#"
[cluster]
controllers  = 3
brokers      = 3
kafka-config = { "log.dirs" = "/a,/b" }
topics       = [{ name = "orders", replicas = [[1, 2, 3]] }, { name = "single", replicas = [[1]] }]
"#;
    assert_answer(
        cluster,
        Question { seeds: 1..=3, ..lose(&["kafka-1"]) },
        &[
            "?\nStill unavailable at the end of the run: topic single. Unavailable for up to ",
            " s: topic orders.\n",
            "unavailable    consume from single",
            "unavailable    produce to orders",
            "not simulated  multiple `log.dirs`",
        ],
    );
}

#[test]
#[ignore = "full suite"]
fn lost_zookeepers() {
    assert_answer(
        THREE,
        lose(&["zk-2, zk-3"]),
        &[
            "What if zk-2, zk-3 are killed?\nStill unavailable at the end of the run: admin \
             commands and ",
            "\n3 ZooKeeper servers, 3 brokers (Kafka 2.5); orders: 3 partitions",
            "unavailable    admin commands: from the failure onwards (TimeoutException)",
            "unavailable    ZooKeeper operations: from the failure until an operator intervenes",
            "available      produce to orders (acks=all); consume from orders\n",
            "records lost   0 of ",
            "quorum         no quorum until the end: down to 1 of 3 voters",
            "mitigation     5 ZooKeeper servers instead of 3",
            "warning        a further broker failure",
        ],
    );
    assert_answer(
        THREE,
        lose(&["zk-2, zk-3", "leader(orders-0)"]),
        &[
            ", followed by leader(orders-0) (",
            ") 30 s later?",
            "produce to orders (acks=all), all partitions: from the second failure until an \
             operator",
            "consume from orders, all partitions: from the second failure until",
            "; 1 partition offline and unreadable",
        ],
    );
    // The other leaders block on ZooKeeper when they try to remove the dead follower from the ISR.
    let question = lose(&["zk-2, zk-3", "leader(orders-0)"]);
    assert_answer(
        THREE,
        Question { acks: Acks::Leader, ..question },
        &[
            "produce to orders (acks=1), partition 0 (1 of 3): from the second failure until an \
             operator",
            "produce to orders (acks=1), partitions 1, 2 (2 of 3): from 3",
            " s after the second failure until an operator intervenes",
        ],
    );
    assert_answer(
        THREE,
        lose(&["zk-1"]),
        &["available      produce", "ZooKeeper operations", "one more ZooKeeper"],
    );
    assert_answer(
        ONE_ZOOKEEPER,
        lose(&["zk-1"]),
        &["unavailable", "available      produce", "\n  mitigation  "],
    );
    let question = Question { how: FailureMode::Isolate, ..lose(&["zk.leader"]) };
    assert_answer(
        ZOOKEEPER_ALONE,
        question,
        &[
            "What if zk.leader (zk-5) is isolated from the network?\n",
            "\n5 ZooKeeper servers (3.4.14)\n",
            "unavailable    ZooKeeper operations: for 11.",
            "syncLimit=2 instead of 5",
        ],
    );
}

#[test]
#[ignore = "full suite"]
fn lost_leaders() {
    let leader = || lose(&["leader(orders-0)"]);
    assert_answer(
        THREE,
        leader(),
        &[
            "What if leader(orders-0) (kafka-",
            "produce to orders (acks=all), all partitions: for 1",
            " s after the failure",
            "consume from orders, all partitions: for 1",
            "available      ZooKeeper operations",
            "zookeeper.session.timeout.ms=9000 instead of 18000",
            "the ISR is at the minimum (min.insync.replicas=2)",
        ],
    );
    let acks_1 = || Question { acks: Acks::Leader, ..leader() };
    assert_answer(
        THREE,
        acks_1(),
        &[
            "produce to orders (acks=1), partition 0 (1 of 3): for 1",
            "records lost   0 of",
            "with a follower lag of 5 s (--behind 5s): 8",
            "setting        acks=1",
        ],
    );
    let behind = Some(Duration::from_secs(5));
    assert_answer(
        THREE,
        Question { followers_behind: behind, ..acks_1() },
        &["records lost   8", " per run (allowed by acks=1"],
    );
    assert_answer(
        ONE_REPLICA,
        leader(),
        &[
            "produce to orders (acks=all), partition 0 (1 of 3): from the failure until an \
             operator intervenes",
            "; 1 partition offline and unreadable",
            "replication-factor=3 for topic orders instead of 1",
        ],
    );
}

#[test]
fn an_assumed_topic_is_also_on_the_lost_broker() {
    assert_answer(
        AS_SHIPPED,
        lose(&["kafka-1"]),
        &[
            "a-default-topic: 3 partitions, replication factor 1 (assumed",
            ": from the failure until an operator intervenes\n",
            "replication-factor=3 for topic a-default-topic instead of 1",
        ],
    );
}

#[test]
#[ignore = "full suite"]
fn groups_depend_on_the_offsets_topic() {
    for (selector, stop) in [("kafka-1", true), ("zk-1", false)] {
        let question = Question { seeds: 1..=1, ..lose(&[selector]) };
        let groups = &ask(AS_SHIPPED, &question).expect("the question is valid").coordinators[0];
        assert_eq!((&*groups.subject, groups.stops.is_some()), ("consumer groups", stop));
    }
    let matrix = tolerance(AS_SHIPPED, &lose(&["any 1 of brokers"]));
    let table = matrix.markdown_document(None).to_markdown();
    assert!(table.contains("raise offsets.topic.replication.factor to 2"), "{table}");
}

#[test]
#[ignore = "full suite"]
fn controlled_shutdowns_and_rolling_restarts() {
    assert_answer(
        THREE,
        Question { how: FailureMode::Stop, ..lose(&["leader(orders-0)"]) },
        &["is stopped?", "Unavailable for up to 1.0 s"],
    );
    let restart = |who| Question { how: FailureMode::Restart, ..lose(&[who]) };
    assert_answer(
        THREE,
        restart("brokers"),
        &[
            "What if brokers (kafka-1, kafka-2, kafka-3) are restarted one at a time?",
            "records lost   0 of",
        ],
    );
    // With one replica, a partition is unavailable while its broker restarts.
    assert_answer(
        ONE_REPLICA,
        restart("kafka-2"),
        &[
            "What if kafka-2 is restarted?",
            "produce to orders (acks=all), partition",
            " s during a restart",
            "consume from orders, partition",
            "replication-factor=3 for topic orders instead of 1",
        ],
    );
    let error = ask(THREE, &restart("leader(orders-0)")).expect_err("the leader changes");
    assert_eq!(
        error.to_string(),
        "the nodes that `leader(orders-0)` selects may change during a rolling restart"
    );
}

#[test]
#[ignore = "full suite"]
fn lost_brokers_and_hosts() {
    assert_answer(
        THREE,
        lose(&["brokers"]),
        &[
            "What if brokers (kafka-1, kafka-2, kafka-3) are killed?",
            "produce to orders (acks=all), all partitions: from the failure until",
            "available      ZooKeeper operations",
            "; 3 partitions offline",
        ],
    );
    let return_after = Some(Duration::from_secs(30));
    assert_answer(
        THREE,
        Question { how: FailureMode::PowerLoss, return_after, ..lose(&["brokers"]) },
        &[
            "are hit by a power failure, and brought back 30 s later?",
            "produce to orders (acks=all), all partitions: from the failure to the end",
            "ZooKeeper operations: for 3",
            "kafka-1 fails to start: /brokers/ids/1 exists",
        ],
    );
    let return_after = Some(Duration::from_secs(50));
    assert_answer(
        THREE,
        Question { return_after, ..lose(&["kafka-1, kafka-2"]) },
        &[
            "produce to orders (acks=all), all partitions: for ",
            "consume from orders, all partitions: for 1",
            "min.insync.replicas=1 for topic orders instead of 2",
        ],
    );
    assert_answer(
        THREE,
        lose(&["host(h2), host(h3)"]),
        &[
            "(zk-2, kafka-2, zk-3, kafka-3)",
            "consume from orders, all partitions: from the failure until",
            "admin commands",
            "; 2 partitions offline",
        ],
    );
}

#[test]
#[ignore = "full suite"]
fn the_generated_scenario_is_readable() {
    let answer = ask(THREE, &lose(&["zk-2, zk-3"])).expect("the question is valid");
    assert!(
        answer
            .scenario
            .starts_with("# Generated by `rehearsal what-if`.\n# What if zk-2, zk-3 are")
    );
    let (_, steps) = answer.scenario.split_once("[timeline]\n").expect("nodes are lost");
    insta::assert_snapshot!(steps, @r#"
    steps = [
      { id = "lost", at = "20s..30s", do = "kill", nodes = "zk-2, zk-3" },
      { id = "admin", at = "lost + 1s", do = "create-topic", topic = "rehearsal", partitions = 1, replication-factor = 1, timeout = "58s", expect-exit = 1 },
    ]

    [expect]
    outage = [
      { operation = "session(session)", begins = "lost..end", ends = "never" },
      { operation = "write(session)", begins = "lost..end", ends = "never" },
      { operation = "produce(producer)", may-begin = "lost..end", ends = "<= end", lasts = "<= 20s" },
      { operation = "consume(consumer)", may-begin = "lost..end", ends = "<= end", lasts = "<= 20s" },
    ]
    finally = ["lost(orders) = 0", "failed(producer) = 0", "offline-partitions = 0", "not zk.quorum"]
    "#);
}

#[test]
fn errors_point_to_the_offending_option() {
    let errors = [
        ("zk-4", None, "--lose:1:1: no node `zk-4` in this scenario"),
        ("leader(orders", None, "--lose:1:8: `orders` is not a partition"),
        ("leader(payments-0)", None, "--lose:1:8: no topic `payments` in this scenario"),
        ("host(h9)", None, "--lose:1:6: no host `h9` in this scenario"),
        ("zone(a)", None, "--lose:1:6: `zone(a)` matches no zone"),
        ("any 4 of hosts", None, "--lose:1:10: cannot choose 4 of `host(*)`, which matches only 3"),
        ("", None, "no node was selected to fail"),
        ("zk-1", Some("orders:6"), "the cluster already has a topic `orders`"),
        ("zk-1, producer", None, "`producer` is a client"),
    ];
    for (selector, topic, expected) in errors {
        let topic = topic.map(|topic: &str| topic.parse().expect("a topic"));
        let error = ask(THREE, &Question { topic, ..lose(&[selector]) }).expect_err(selector);
        let text = match error {
            WhatIfError::Input(error) => {
                let first = &error.diagnostics()[0];
                format!("{}: {first}", first.location())
            }
            error => error.to_string(),
        };
        assert!(text.starts_with(expected), "{text}");
    }
    assert!(ask(THREE, &lose(&["\u{7}\""])).is_err());
}

#[test]
fn a_saved_scenario_has_valid_paths_to_its_cluster_files() {
    let path = |directory: &str, file: &str| relative_path(Path::new(directory), Path::new(file));
    assert_eq!(path("", "docker-compose.yml"), "docker-compose.yml");
    assert_eq!(path("kept", "a/docker-compose.yml"), "../a/docker-compose.yml");
    assert_eq!(path("a/kept", "a/docker-compose.yml"), "../docker-compose.yml");
    assert_eq!(path("kept", "/etc/zoo.cfg"), "/etc/zoo.cfg");
    assert!(path("../kept", "zoo.cfg").ends_with("/zoo.cfg"));
}

#[test]
fn without_a_question_all_losses_are_tried() {
    let topics = r#"topics    = [
  { name = "orders", partitions = 3, replication-factor = 3, min-insync-replicas = 2 },
  { name = "sales", partitions = 1, replication-factor = 3, min-insync-replicas = 2 },
  { name = "logs", replicas = [[1], [2]] },
]"#;
    let (before, rest) = THREE.split_once("topics").expect("the cluster has topics");
    let (_, after) = rest.split_once('\n').expect("the cluster has hosts");
    let cluster = format!("{before}{topics}\n{after}");
    let found = tolerance(&cluster, &Question { seeds: 1..=2, ..Question::default() });
    insta::assert_snapshot!(found.render(false, &Style { colour: false, width: 100 }));
}

/// Regression test for the per-failure results of `any N of ...` questions.
#[test]
#[ignore = "full suite"]
fn every_choice_is_tried() {
    // The number of failure cases, and how many of them block writes and reads.
    let cases = [
        // Each machine hosts a ZooKeeper server and a broker. Client machines do not fail.
        (THREE, "any 1 of host(*)", [3, 0, 0]),
        (THREE, "any 2 of hosts", [3, 3, 3]),
        (THREE, "any 1 of brokers", [3, 0, 0]),
        (THREE, "any 2 of brokers", [3, 3, 0]),
        (THREE, "any 2 of zk-*", [3, 0, 0]),
        (ONE_REPLICA, "any 1 of brokers", [3, 3, 3]),
        (ZOOKEEPER_ALONE, "any 2 of zk-*", [10, 0, 0]),
        (ZOOKEEPER_ALONE, "any 4 of zk-*", [5, 5, 0]),
    ];
    for (cluster, selector, expected) in cases {
        let found = tolerance(cluster, &Question { seeds: 1..=1, ..lose(&[selector]) });
        let has_topic = found.subjects[found.rows[0].subjects[0]].kind == SubjectKind::Topic;
        assert_eq!(has_topic, cluster != ZOOKEEPER_ALONE);
        let cell = &found.rows[0].cells[1];
        let counts = [found.columns[1].losses.len(), cell.stop_writing, cell.stop_reading];
        assert_eq!(counts, expected, "{selector}");
    }
}

/// Builds a `[cluster]` table that imports a directory in `scenarios/clusters`.
fn example(directory: &str) -> String {
    let clusters = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../clusters");
    format!("[cluster]\nfrom = ['{clusters}/{directory}/docker-compose.yml']\n")
}

#[test]
#[ignore = "full suite"]
fn kraft_compose_files_for_five_images() {
    let no_quorum = "unavailable    admin commands: from the failure onwards (TimeoutException)";
    let stops = "from the failure until an operator intervenes";
    assert_answer(
        &example("kraft-apache-dedicated"),
        lose(&["controller.followers"]),
        &[
            "3 controllers, 3 brokers (Kafka 4.1.0)",
            no_quorum,
            "available      produce to a-default-topic (acks=all); consume from a-default-topic\n",
            "no quorum until the end: down to 1 of 3 voters, 2 needed",
        ],
    );
    assert_answer(
        &example("kraft-confluent-combined"),
        lose(&["controller"]),
        &[
            "produce to a-default-topic (acks=all): for 1",
            "broker.session.timeout.ms=4500 instead of 9000",
            "the quorum is lost if one more controller fails",
        ],
    );
    for (directory, node, cause) in [
        ("kraft-bitnami-two", "kafka-1", "down to 1 of 2 voters, 2 needed"),
        ("kraft-debezium-one-voter", "kafka-1", "down to 0 of 1 voters"),
        ("kraft-strimzi-single", "kafka", "down to 0 of 1 voters"),
    ] {
        assert_answer(&example(directory), lose(&[node]), &[stops, no_quorum, cause]);
    }
}

#[test]
#[ignore = "full suite"]
fn consumers_stop_below_min_insync_replicas_since_3_7() {
    assert_answer(
        &THREE.replace("2.5", "3.9"),
        Question { acks: Acks::Leader, ..lose(&["kafka-1, kafka-2"]) },
        &[
            "consume from orders, all partitions: from the failure until an operator intervenes",
            "min.insync.replicas=1 for topic orders instead of 2",
        ],
    );
}

#[test]
fn clients_reach_a_broker_that_only_binds_localhost() {
    let text = "process.roles=broker,controller\nnode.id=1\ncontroller.listener.names=C\n\
                controller.quorum.voters=1@localhost:9093\n\
                listeners=PLAINTEXT://localhost:9092,C://localhost:9093\n";
    let file = Source { name: "server.properties".to_owned(), text: text.to_owned() };
    let mut source =
        source_of_toml(&example("kraft-strimzi-single"), "").expect("the cluster can be read");
    source.cluster = import_sources(&[file]).expect("the file can be imported");
    source.imported = Some(source.cluster.clone());
    let answer = answer(&lose(&["brokers"]), &source, Path::new(""), "local").expect("an answer");
    assert!(answer.never_started.is_empty(), "{:?}", answer.never_started);
}

const KRAFT: &str = "[cluster]\ncontrollers = 1\nbrokers = 3\ntopics = [\
    { name = 'orders', partitions = 1, replication-factor = 3, min-insync-replicas = 2 }]";

#[test]
fn replicas_that_return_are_not_reported_as_lost() {
    let question = Question {
        how: FailureMode::PowerLoss,
        return_after: Some(Duration::from_secs(30)),
        seeds: 1..=1,
        ..lose(&["brokers"])
    };
    let text = ask(KRAFT, &question).expect("the question is valid").render(&Style::default());
    assert!(text.contains("unflushed") && !text.contains("replicas are lost"), "{text}");
}

#[test]
fn the_header_shows_the_stated_version() {
    let source = |name: &str, text: &str| {
        let file = Source { name: name.to_owned(), text: text.to_owned() };
        source_of_files(&[file]).expect("the file is valid")
    };
    let text = "[cluster]\ncontrollers = 1\nbrokers = 1\nkafka-version = '3.7.1'";
    let header = describe_cluster(&source("cluster.toml", text));
    assert_eq!(header, "1 controller, 1 broker (Kafka 3.7.1, simulated as 3.9)");

    let text = "services:\n  keeper:\n    image: zookeeper:3.7.1\n";
    let header = describe_cluster(&source("compose.yml", text));
    assert!(header.starts_with("1 ZooKeeper server (3.7.1, simulated as "), "{header}");

    let text = "process.roles=broker,controller\nnode.id=1\ncontroller.listener.names=C\n\
                controller.quorum.voters=1@k1:9093\nlisteners=PLAINTEXT://k1:9092,C://k1:9093\n";
    let mut unknown = source("server.properties", text);
    assert!(describe_cluster(&unknown).contains("(Kafka version unknown, simulated as "));
    let variant: KafkaVariant = "4.1.1".parse().expect("the version is simulated");
    unknown.move_to(variant);
    unknown.request_kafka("4.1.1", variant.version);
    assert!(describe_cluster(&unknown).ends_with("(Kafka 4.1.1)"));
}

#[test]
fn an_assumed_topic_is_not_presented_as_one_of_the_cluster() {
    let question = Question { seeds: 1..=1, ..lose(&["any broker"]) };
    let text = tolerance(AS_SHIPPED, &question).render(true, &Style { colour: false, width: 500 });
    assert!(text.contains("a topic with the default settings: writes"), "{text}");
    assert!(!text.contains("orders") && !text.contains("1 topic with"), "{text}");

    let source = source_of_toml(AS_SHIPPED, "cluster.toml").expect("the cluster can be read");
    let topics = choose_topics(&lose(&["leader(orders-0)"]), &source.cluster);
    assert_eq!(topics.expect("the question is valid")[0].0.name.as_str(), "orders");
}
