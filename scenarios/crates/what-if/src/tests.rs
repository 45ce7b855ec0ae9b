//! Answers to questions. The generated scenarios must pass.

use std::path::Path;

use import::{Source, import_sources};
use machine::Duration;
use report::diagnosis::{Cause, Diagnosis, Subject};
use report::run::Verdict;
use report::style::Style;
use scenario::ScenarioError;
use scenario::client::Acks;

use super::source::relative_path;
use super::{
    Answer, FailureMode, Question, SurveyOptions, Surveyor, answer, needs_survey, scenario_name,
    source_of_toml,
};
use crate::matrix::{SubjectKind, Survey};

/// Three brokers and three servers on three hosts.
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

/// No topics, and the offsets topic of the `server.properties` that Kafka is shipped with.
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

fn ask(cluster: &str, question: &Question) -> Result<Answer, ScenarioError> {
    let source = source_of_toml(cluster, "cluster.toml").expect("the cluster can be read");
    answer(question, &source, Path::new(""), &scenario_name(question))
}

fn survey(cluster: &str, question: &Question) -> Survey {
    let source = source_of_toml(cluster, "cluster.toml").expect("the cluster can be read");
    assert!(needs_survey(question, &source).expect("it can be asked"), "{question:?}");
    let options = SurveyOptions::default();
    let mut surveyor = Surveyor::new(question, &options, &|_, _| {});
    let mut survey = surveyor.survey(&source).expect("it can be asked");
    surveyor.add_fixes(&source, &mut survey).expect("it can be asked");
    survey
}

/// Asserts that the answer contains these parts in this order, and that the generated scenario
/// passes with this seed and with another one.
fn assert_answer(cluster: &str, question: Question, parts: &[&str]) {
    let answer = ask(cluster, &question).expect("it can be asked");
    assert_eq!(answer.verdict, Verdict::Pass, "{}", answer.scenario);
    rehearsal::Scenario::parse(&answer.scenario).expect("it is a scenario").seed(9).assert_holds();
    let text = answer.render(&Style { colour: false, width: 500 });
    let mut rest = text.as_str();
    for part in parts {
        let place =
            rest.find(part).unwrap_or_else(|| panic!("no `{part}` in the rest of:\n{text}"));
        rest = &rest[place + part.len()..];
    }
}

#[test]
fn what_lasts_comes_before_what_passes() {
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
            "?\nStill interrupted at the end: clients of single; interrupted for up to ",
            " s: clients of orders.\n",
            "interrupted    consume single",
            "interrupted    produce to orders",
            "not simulated  several `log.dirs`",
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
            "What if zk-2, zk-3 are killed?\nStill interrupted at the end: admin commands, and ",
            "\n3 ZooKeepers, 3 brokers of Kafka 2.5; orders: 3 partitions",
            "interrupted    admin commands: from the loss on (TimeoutException)",
            "interrupted    ZooKeeper for its own clients: from the loss on, until somebody repairs it",
            "keeps working  produce to orders (acks=all); consume orders\n",
            "records lost   none of ",
            "decided by     server.1 to server.3",
            "warning        without a quorum",
        ],
    );
    assert_answer(
        THREE,
        lose(&["zk-2, zk-3", "leader(orders-0)"]),
        &[
            ", and leader(orders-0) (",
            ") 30 s later?",
            "produce to orders (acks=all), all partitions: from the second loss on, until somebody",
            "consume orders, all partitions: from the second loss on",
            "but 1 of the partitions cannot be read",
        ],
    );
    // The other leaders wait for ZooKeeper when they want to remove the dead follower from the ISR.
    let question = lose(&["zk-2, zk-3", "leader(orders-0)"]);
    assert_answer(
        THREE,
        Question { acks: Acks::Leader, ..question },
        &[
            "produce to orders (acks=1), partition 0 of 3: from the second loss on, until somebody",
            "produce to orders (acks=1), partitions 1, 2 of 3: beginning 3",
            " s after the second loss, until somebody repairs it",
        ],
    );
    assert_answer(
        THREE,
        lose(&["zk-1"]),
        &["keeps working  produce", "ZooKeeper for its own", "one more ZooKeeper"],
    );
    assert_answer(
        ONE_ZOOKEEPER,
        lose(&["zk-1"]),
        &["interrupted", "keeps working  produce", "decided by"],
    );
    let question = Question { how: FailureMode::Isolate, ..lose(&["zk.leader"]) };
    assert_answer(
        ZOOKEEPER_ALONE,
        question,
        &[
            "What if zk.leader (zk-5) is disconnected from all others?\n",
            "\n5 ZooKeepers\n",
            "interrupted    ZooKeeper for its own clients: for 11.",
            "syncLimit=5 × tickTime=2000",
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
            " s after the loss",
            "consume orders, all partitions: for 1",
            "keeps working  ZooKeeper for its own clients",
            "zookeeper.session.timeout.ms=18000",
            "only min.insync.replicas=2 replicas are in sync",
        ],
    );
    let acks_1 = || Question { acks: Acks::Leader, ..leader() };
    assert_answer(
        THREE,
        acks_1(),
        &[
            "produce to orders (acks=1), partition 0 of 3: for 1",
            "records lost   none of",
            "if followers are 5 s behind: 8",
            "decided by     acks=1",
        ],
    );
    let behind = Some(Duration::from_secs(5));
    assert_answer(
        THREE,
        Question { followers_behind: behind, ..acks_1() },
        &["records lost   8", " per run, allowed by acks=1"],
    );
    assert_answer(
        ONE_REPLICA,
        leader(),
        &[
            "produce to orders (acks=all), partition 0 of 3: from the loss on, until somebody repairs it",
            "but 1 of the partitions cannot be read",
            "replication-factor=1",
        ],
    );
}

#[test]
fn an_assumed_topic_is_also_on_the_lost_broker() {
    assert_answer(
        AS_SHIPPED,
        lose(&["kafka-1"]),
        &[
            "orders: 3 partitions, replication factor 1 (assumed",
            ": from the loss on, until somebody repairs it\n",
            "replication-factor=1",
        ],
    );
}

#[test]
fn groups_depend_on_the_offsets_topic() {
    for (selector, stop) in [("kafka-1", true), ("zk-1", false)] {
        let question = Question { seeds: 1..=1, ..lose(&[selector]) };
        let groups = &ask(AS_SHIPPED, &question).expect("it can be asked").coordinators[0];
        assert_eq!((&*groups.subject, groups.stops.is_some()), ("consumer groups", stop));
    }
    let table = survey(AS_SHIPPED, &lose(&["any 1 of brokers"])).to_markdown(None);
    assert!(table.contains("raise offsets.topic.replication.factor to 2"), "{table}");
}

#[test]
#[ignore = "full suite"]
fn planned_stops() {
    assert_answer(
        THREE,
        Question { how: FailureMode::Stop, ..lose(&["leader(orders-0)"]) },
        &["is stopped?", "controlled.shutdown.enable=true"],
    );
    let restart = |who| Question { how: FailureMode::Restart, ..lose(&[who]) };
    assert_answer(
        THREE,
        restart("brokers"),
        &[
            "What if brokers (kafka-1, kafka-2, kafka-3) are restarted one after another?",
            "records lost   none of",
        ],
    );
    // Nobody else has the records while a broker starts.
    assert_answer(
        ONE_REPLICA,
        restart("kafka-2"),
        &[
            "What if kafka-2 is restarted?",
            "produce to orders (acks=all), partition",
            " s at a restart",
            "consume orders, partition",
            "replication-factor=1",
        ],
    );
    let error = ask(THREE, &restart("leader(orders-0)")).expect_err("the leader changes");
    assert_eq!(
        error.diagnostics()[0].message,
        "`leader(orders-0)` may change while nodes are restarted"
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
            "produce to orders (acks=all), all partitions: from the loss on, until",
            "keeps working  ZooKeeper for its own clients",
            "but 3 of the partitions",
        ],
    );
    let return_after = Some(Duration::from_secs(30));
    assert_answer(
        THREE,
        Question { how: FailureMode::PowerLoss, return_after, ..lose(&["brokers"]) },
        &[
            "are without power, and back 30 s later?",
            "produce to orders (acks=all), all partitions: from the loss to the end",
            "ZooKeeper for its own clients: for 3",
            "zookeeper.session.timeout.ms=18000",
        ],
    );
    let return_after = Some(Duration::from_secs(50));
    assert_answer(
        THREE,
        Question { return_after, ..lose(&["kafka-1, kafka-2"]) },
        &[
            "produce to orders (acks=all), all partitions: for ",
            "consume orders, all partitions: for 1",
            "min.insync.replicas=2",
        ],
    );
    assert_answer(
        THREE,
        lose(&["host(h2), host(h3)"]),
        &[
            "(zk-2, kafka-2, zk-3, kafka-3)",
            "consume orders, all partitions: from the loss on",
            "admin commands",
            "but 2 of the partitions",
        ],
    );
}

#[test]
fn the_scenario_to_keep_reads_as_if_somebody_had_written_it() {
    let answer = ask(THREE, &lose(&["zk-2, zk-3"])).expect("it can be asked");
    assert!(
        answer.scenario.starts_with("# Written by `rehearsal what-if`.\n# What if zk-2, zk-3 are")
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
fn errors_are_shown_in_the_options_they_come_from() {
    let errors = [
        ("zk-4", None, "--lose:1:1: no node `zk-4` in this scenario"),
        ("leader(orders", None, "--lose:1:8: `orders` is not a partition"),
        ("leader(payments-0)", None, "--lose:1:8: no topic `payments` in this scenario"),
        ("host(h9)", None, "--lose:1:6: no host `h9` in this scenario"),
        ("zone(a)", None, "--lose:1:6: there is no `zone(a)`"),
        ("any 4 of hosts", None, "--lose:1:10: there are only 3 of `host(*)`, not 4"),
        ("", None, ":1:1: no node is lost"),
        ("zk-1", Some("orders:6"), ":1:1: the cluster already has a topic `orders`"),
        ("zk-1, producer", None, ":1:1: `producer` is a client"),
    ];
    for (selector, topic, expected) in errors {
        let topic = topic.map(|topic: &str| topic.parse().expect("a topic"));
        let error = ask(THREE, &Question { topic, ..lose(&[selector]) }).expect_err(selector);
        let first = &error.diagnostics()[0];
        let text = format!("{}: {first}", first.location());
        assert!(text.starts_with(expected), "{text}");
    }
    assert!(ask(THREE, &lose(&["\u{7}\""])).is_err());
}

#[test]
fn a_kept_scenario_finds_its_files() {
    let path = |folder: &str, file: &str| relative_path(Path::new(folder), Path::new(file));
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
    let (before, rest) = THREE.split_once("topics").expect("it has topics");
    let (_, after) = rest.split_once('\n').expect("it has hosts");
    let cluster = format!("{before}{topics}\n{after}");
    let found = survey(&cluster, &Question { seeds: 1..=2, ..Question::default() });
    insta::assert_snapshot!(found.render(false, &Style { colour: false, width: 100 }));
}

/// What a question with a choice tells about each of its losses. All of these were once wrong.
#[test]
#[ignore = "full suite"]
fn every_choice_is_tried() {
    // The number of losses, and how many of them stop writing and reading.
    let cases = [
        // A machine carries a ZooKeeper and a broker; the machines of clients are not lost.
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
        let found = survey(cluster, &Question { seeds: 1..=1, ..lose(&[selector]) });
        let has_topic = found.subjects[found.rows[0].subjects[0]].kind == SubjectKind::Topic;
        assert_eq!(has_topic, cluster != ZOOKEEPER_ALONE);
        let cell = &found.rows[0].cells[1];
        let counts = [found.columns[1].losses.len(), cell.stop_writing, cell.stop_reading];
        assert_eq!(counts, expected, "{selector}");
    }
}

/// A scenario's `[cluster]` for a folder of `scenarios/clusters`.
fn example(folder: &str) -> String {
    let clusters = concat!(env!("CARGO_MANIFEST_DIR"), "/../../clusters");
    format!("[cluster]\nfrom = ['{clusters}/{folder}/docker-compose.yml']\n")
}

#[test]
#[ignore = "full suite"]
fn kraft_files_of_five_families() {
    let no_quorum = "interrupted    admin commands: from the loss on (TimeoutException)";
    let stops = "from the loss on, until somebody repairs it";
    assert_answer(
        &example("kraft-apache-dedicated"),
        lose(&["controller.followers"]),
        &[
            "3 controllers, 3 brokers of Kafka 4.1",
            no_quorum,
            "keeps working  produce to orders (acks=all); consume orders\n",
            "controller.quorum.voters (docker-compose.yml:8): 2 of 3 controllers are a quorum",
        ],
    );
    assert_answer(
        &example("kraft-confluent-combined"),
        lose(&["controller"]),
        &[
            "produce to orders (acks=all): for 1",
            "decided by     controller.quorum.fetch.timeout.ms=2000",
            "decided by     broker.session.timeout.ms=9000",
            "one more controller lost, and there is no quorum",
        ],
    );
    for (folder, node, cause) in [
        ("kraft-bitnami-two", "kafka-1", "2 of 2 controllers are a quorum, only kafka-0 is left"),
        ("kraft-debezium-one-voter", "kafka-1", "a single voter"),
        ("kraft-strimzi-single", "kafka", "brokers=1: none is left"),
    ] {
        assert_answer(&example(folder), lose(&[node]), &[stops, no_quorum, cause]);
    }
}

#[test]
fn consumers_stop_below_min_insync_replicas_since_3_7() {
    assert_answer(
        &THREE.replace("2.5", "3.9"),
        Question { acks: Acks::Leader, ..lose(&["kafka-1, kafka-2"]) },
        &["until somebody repairs it", "since Kafka 3.7, consumers get no new records"],
    );
}

#[test]
fn clients_reach_a_broker_that_only_binds_localhost() {
    let text = "process.roles=broker,controller\nnode.id=1\ncontroller.listener.names=C\n\
                controller.quorum.voters=1@localhost:9093\n\
                listeners=PLAINTEXT://localhost:9092,C://localhost:9093\n";
    let file = Source { name: "server.properties".to_owned(), text: text.to_owned() };
    let mut source = source_of_toml(&example("kraft-strimzi-single"), "").expect("it can be read");
    source.cluster = import_sources(&[file]).expect("it can be imported");
    source.imported = Some(source.cluster.clone());
    let answer = answer(&lose(&["brokers"]), &source, Path::new(""), "local").expect("an answer");
    assert!(answer.never_started.is_empty(), "{:?}", answer.never_started);
}

const KRAFT: &str = "[cluster]\ncontrollers = 1\nbrokers = 3\ntopics = [\
    { name = 'orders', partitions = 1, replication-factor = 3, min-insync-replicas = 2 }]";

#[test]
fn replicas_that_return_are_not_called_lost() {
    let question = Question {
        how: FailureMode::PowerLoss,
        return_after: Some(Duration::from_secs(30)),
        seeds: 1..=1,
        ..lose(&["brokers"])
    };
    let text = ask(KRAFT, &question).expect("it can be asked").render(&Style::default());
    assert!(text.contains("unflushed") && !text.contains("replicas are lost"), "{text}");
}

#[test]
fn a_setting_that_a_rerun_has_refuted_is_not_named() {
    let question = Question { how: FailureMode::Isolate, seeds: 1..=1, ..lose(&["kafka-1"]) };
    let mut answer = ask(KRAFT, &question).expect("it can be asked");
    let before = answer.deciding_settings.clone();
    let mut diagnosis = Diagnosis::new(Subject::Outage(0), Cause::NotTried);
    diagnosis.refuted_settings.push(before[0].setting.clone());
    super::remove_refuted_settings(&mut answer, &[diagnosis]);
    assert!(before.len() > 1 && answer.deciding_settings == before[1..], "{before:?}");
}
