//! Every file that the user wrote is honoured, however it was saved, or prevents a PASS.

use std::fs;
use std::path::Path;

use super::{Finished, STEADY, assert_has, command, run};

const GATE: &str = "--topic t:1:3 --seed 1 --must-survive broker";

/// Three nodes that survive the loss of one unless the variable `MIN_ISR` is 3.
fn compose() -> String {
    let mut text = "services:\n".to_owned();
    for id in 1..=3 {
        text += &format!(
            "  k{id}:
    image: apache/kafka:4.4.0
    env_file: [kafka.env]
    environment:
      KAFKA_NODE_ID: {id}
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://k{id}:9092
"
        );
    }
    text
}

const KAFKA_ENV: &str = "KAFKA_PROCESS_ROLES=broker,controller
KAFKA_CONTROLLER_QUORUM_VOTERS=1@k1:9093,2@k2:9093,3@k3:9093
KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER
KAFKA_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093
KAFKA_MIN_INSYNC_REPLICAS=${MIN_ISR:-2}
";
const PROPERTIES: &str = "process.roles=broker,controller
node.id=1
controller.quorum.voters=1@localhost:9093
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://localhost:9092,CONTROLLER://:9093
broker.rack=a
";
const TOPICS: &str =
    "Topic: orders\tPartitionCount: 1\tReplicationFactor: 3\tConfigs: min.insync.replicas=3
\tTopic: orders\tPartition: 0\tLeader: 1\tReplicas: 1,2,3\tIsr: 1,2,3
";

fn project(files: &[(&str, &[u8])]) -> tempfile::TempDir {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let compose = compose();
    let usual = [("compose.yaml", compose.as_bytes()), ("kafka.env", KAFKA_ENV.as_bytes())];
    for (name, bytes) in usual.iter().chain(files) {
        let path = directory.path().join(name);
        fs::create_dir_all(path.parent().expect("it has a directory")).expect("it is writable");
        fs::write(path, bytes).expect("the file is written");
    }
    directory
}

fn run_in(directory: &Path, line: &str) -> Finished {
    let words = line.split(' ').map(|word| if word == "broker" { "any broker" } else { word });
    run(command(&Vec::from_iter(words)).current_dir(directory))
}

fn utf16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

/// The ways in which people save a file. Each keeps its line numbers.
fn as_people_save_it(text: &str, has_comments: bool) -> Vec<Vec<u8>> {
    let crlf = text.replace('\n', "\r\n");
    let mut files = vec![
        format!("\u{feff}{text}").into_bytes(),
        utf16(&format!("\u{feff}{crlf}")),
        crlf.into_bytes(),
        text.trim_end().into(),
        format!("{}\n\n", text.replace('\n', "  \n")).into_bytes(),
    ];
    if has_comments {
        files.push([text.as_bytes(), b"# ge\xe4ndert\n"].concat());
        files.push([text.as_bytes(), b"# \xbf\xee\xbf\xb5 \x81\x41\n"].concat());
    }
    files
}

#[test]
fn a_file_as_people_save_it_gives_the_result_of_the_clean_one() {
    let compose = compose();
    let strict = "services:\n  k1:\n    environment:\n      KAFKA_MIN_INSYNC_REPLICAS: 3\n";
    let zoo_cfg = "tickTime=2000\ndataDir=/data\nclientPort=2181\n";
    let check = "check compose.yaml --settings";
    for (name, text, line, word) in [
        ("compose.yaml", &*compose, check, "k3"),
        (".env", "MIN_ISR=3\n", check, "min.insync.replicas"),
        ("kafka.env", KAFKA_ENV, check, "min.insync.replicas"),
        ("compose.override.yml", strict, check, "compose.override.yml"),
        ("topics.txt", TOPICS, "check compose.yaml topics.txt", "orders"),
        ("producer.properties", "acks=1\n", "check compose.yaml producer.properties", "acks"),
        ("server.properties", PROPERTIES, "check server.properties --settings", "node.id"),
        ("zoo.cfg", zoo_cfg, "check zoo.cfg --settings", "tickTime"),
        ("steady.toml", STEADY, "run steady.toml --quiet", "PASS"),
    ] {
        let result = |bytes: &[u8]| {
            let output = run_in(project(&[(name, bytes)]).path(), line);
            (output.code, output.out, output.err)
        };
        let clean = result(text.as_bytes());
        assert_has(&clean.1, &[word]);
        for bytes in as_people_save_it(text, name != "topics.txt") {
            assert_eq!(result(&bytes), clean, "{name}: {}", bytes.escape_ascii());
        }
    }
}

#[test]
fn an_unreadable_side_file_never_turns_a_failure_into_a_pass() {
    let strict =
        (1..=3).map(|id| format!("  k{id}: {{ environment: [KAFKA_MIN_INSYNC_REPLICAS=3] }}\n"));
    let strict = format!("services:\n{}", String::from_iter(strict));
    let kafka_env = KAFKA_ENV.replace(":-2", ":-3");
    let line = format!("what-if compose.yaml {GATE}");
    assert_eq!(run_in(project(&[]).path(), &line).code, Some(0));
    for (name, text) in
        [(".env", "MIN_ISR=3\n"), ("kafka.env", &kafka_env), ("compose.override.yml", &strict)]
    {
        assert_eq!(
            run_in(project(&[(name, text.as_bytes())]).path(), &line).code,
            Some(1),
            "{name}"
        );

        let directory = project(&[(name, &utf16(text))]);
        let without_mark = run_in(directory.path(), &line);
        // A link to itself cannot be opened, even by root.
        let path = directory.path().join(name);
        fs::remove_file(&path).expect("the file exists");
        std::os::unix::fs::symlink(&path, &path).expect("the directory is writable");
        for output in [without_mark, run_in(directory.path(), &line)] {
            assert_eq!(output.code, Some(3), "{name}: {}", output.out);
            assert_has(&output.err, &[&format!("cannot read `{name}`")]);
        }
    }
}

#[test]
fn an_undecodable_value_is_an_error_only_if_it_is_used() {
    let with = |line: &[u8]| {
        let directory = project(&[("server.properties", &[PROPERTIES.as_bytes(), line].concat())]);
        run_in(directory.path(), "check server.properties")
    };
    assert_eq!(with(b"ssl.key.password=f\xfcr\n").code, with(b"").code);
    let rack = with(b"broker.rack=Z\xfcrich\n");
    assert_eq!(rack.code, Some(3));
    assert_has(&rack.err, &["server.properties", "line 7 is not valid UTF-8"]);
}

#[test]
fn a_file_is_not_rewritten_without_its_undecodable_comments() {
    let text = [STEADY.as_bytes(), b"# ge\xe4ndert\n"].concat();
    let directory = project(&[("steady.toml", &text)]);
    assert_has(&run_in(directory.path(), "fmt steady.toml").err, &["not valid UTF-8"]);
    assert_eq!(fs::read(directory.path().join("steady.toml")).expect("the file exists"), text);
}

#[test]
fn samples_are_text_unless_they_are_declared_binary() {
    let directory = project(&[("samples.jsonl", b"{\"a\": 1}\n{\"a\": \"\xbf\xee\"}\n")]);
    let output = run_in(directory.path(), "test --input in --samples samples.jsonl -- true");
    assert_eq!(output.code, Some(3));
    assert_has(&output.err, &["line 2", "--binary-sample"]);
}

#[test]
fn what_compose_would_read_besides_is_read_or_unknown() {
    let included = compose();
    for (files, code, word) in [
        (&[(".env", "MIN_ISR=\"2\" # as in production\nPRICE=5$\n")][..], 0, "PASS"),
        (&[(".env", "MIN_ISR=${SITE:-2}\n")], 1, "min.insync.replicas"),
        (&[(".env", "COMPOSE_FILE=compose.yaml:production.yaml\n")], 2, "production.yaml"),
        (&[(".env", "MIN ISR=3\n")], 2, "line 1 of `.env`"),
        (
            &[
                ("compose.yaml", "include: [kafka/compose.yaml]\n"),
                ("kafka/compose.yaml", &included),
                ("kafka/kafka.env", KAFKA_ENV),
                ("kafka/.env", "MIN_ISR=3\n"),
            ],
            2,
            "kafka/.env",
        ),
    ] {
        let files = Vec::from_iter(files.iter().map(|(name, text)| (*name, text.as_bytes())));
        let directory = project(&files);
        let words = ["what-if", "compose.yaml", "--topic", "t:1:3", "--must-survive", "any broker"];
        let output = run(command(&words).current_dir(directory.path()).env("SITE", "3"));
        assert_eq!(output.code, Some(code), "{files:?}\n{}{}", output.out, output.err);
        assert_has(&Vec::from_iter(output.out.split_whitespace()).join(" "), &[word]);
    }
}

#[test]
fn a_directory_stands_for_its_cluster_files() {
    let directory = project(&[
        ("topics.txt", TOPICS.as_bytes()),
        ("notes.txt", b"nothing"),
        ("servers/kafka-1/server.properties", PROPERTIES.as_bytes()),
        ("servers/kafka-1/log4j.properties", b"log4j.rootLogger=INFO\n"),
    ]);
    for (name, files) in
        [(".", "./compose.yaml ./topics.txt"), ("servers", "servers/kafka-1/server.properties")]
    {
        let findings = |files| {
            let output = run_in(directory.path(), &format!("check {files} --json"));
            let report: serde_json::Value = serde_json::from_str(&output.out).expect("it is JSON");
            (output.code, report["findings"].clone(), report["settings"].clone())
        };
        assert!(findings(name).1.is_array());
        assert_eq!(findings(name), findings(files));
    }
}

#[test]
fn a_scenario_on_the_users_cluster_tests_their_topics_and_settings() {
    let scenario = "name = 'gate'\nduration = '40s'
        clients = [{ id = 'shop', produce = { topic = 'orders', rate = '5/s' } }]
        timeline.steps = [{ at = '10s', do = 'stop', nodes = 'kafka-2' }]
        expect.max-outage = '15s'
        [cluster]\ncontrollers = 3\nbrokers = 3\n";
    let own_topic =
        "topics = [{ name = 'orders', replication-factor = 3, min-insync-replicas = 2 }]";
    let own_setting = "topics = [{ name = 'orders', replication-factor = 3 }]
        kafka-config = { 'min.insync.replicas' = 2 }";
    for (table, side_file, word) in [
        (own_topic, ("topics.txt", TOPICS), "scenario's topic orders"),
        ("", ("topics.txt", TOPICS), "min.insync.replicas"),
        (own_setting, (".env", "MIN_ISR=3"), "scenario's min.insync.replicas"),
    ] {
        let text = format!("{scenario}{table}");
        let directory =
            project(&[("gate.toml", text.as_bytes()), (side_file.0, side_file.1.as_bytes())]);
        let output = run_in(directory.path(), "run gate.toml --save saved.toml --cluster .");
        assert_eq!(output.code, Some(1), "{table}\n{}{}", output.out, output.err);
        assert_has(&Vec::from_iter(output.out.split_whitespace()).join(" "), &[word]);
        let replay = run_in(directory.path(), "run saved.toml --quiet");
        assert_eq!(replay.code, Some(1));
        assert_has(&replay.err, &["matches the saved run"]);
    }
}

#[test]
fn a_client_file_that_disagrees_with_the_scenario_prevents_a_pass() {
    let scenario = "name = 'gate'\nduration = '10s'
        clients = [{ id = 'shop', produce = { topic = 'orders', rate = '5/s' } }]
        expect.finally = ['lost(orders) = 0']
        cluster = { controllers = 3, brokers = 3, topics = [{ name = 'orders', replication-factor = 3 }] }";
    for (line, code) in [("acks=1", 2), ("retries=0", 2), ("acks=all", 0), ("client.id=a", 0)] {
        let files = [("gate.toml", scenario.as_bytes()), ("producer.properties", line.as_bytes())];
        let directory = project(&files);
        let command = "run gate.toml --cluster compose.yaml producer.properties";
        let output = run_in(directory.path(), command);
        assert_eq!(output.code, Some(code), "{line}\n{}{}", output.out, output.err);
    }
}

#[test]
fn an_error_in_another_service_does_not_stop_an_analysis() {
    let text = compose() + "  cache: { image: 'bitnami/redis:7.2' }\n";
    let directory = project(&[("compose.yaml", text.as_bytes())]);
    assert_eq!(run_in(directory.path(), &format!("what-if compose.yaml {GATE}")).code, Some(0));
}

#[test]
fn brokers_with_a_local_zookeeper_share_its_machine_whatever_their_directories() {
    for (host, has_zookeeper) in [("localhost", true), ("localhost", false), ("0.0.0.0", true)] {
        let directory = project(&[]);
        let root = directory.path().join("site");
        let write = |name: String, text: String| {
            let path = root.join(name);
            fs::create_dir_all(path.parent().expect("it has one")).expect("it is created");
            fs::write(path, text).expect("it is written");
        };
        for id in 1..=3 {
            let text = format!(
                "broker.id={id}\nlisteners=PLAINTEXT://:909{id}\nlog.dirs=/data/{id}\n\
                 zookeeper.connect={host}:2181\n"
            );
            write(format!("kafka{id}/server.properties"), text);
        }
        if has_zookeeper {
            let text = "dataDir=/data/zk\nclientPort=2181\nadmin.enableServer=false\n";
            write("zookeeper/zookeeper.properties".to_owned(), text.to_owned());
        }
        let output = run_in(directory.path(), "check site");
        let text = Vec::from_iter(output.out.split_whitespace()).join(" ");
        assert_has(&text, &["a single cluster with 3 brokers"]);
        assert!(!has_zookeeper || text.contains("uses 3.5 syntax"), "{text}");
    }
}

#[test]
fn zookeeper_servers_with_one_address_share_a_machine() {
    let directory = project(&[]);
    for id in 1..=3 {
        let text = format!(
            "tickTime=2000\ninitLimit=10\nsyncLimit=5\ndataDir=/data/{id}\nclientPort=218{id}\n\
             server.1=192.0.2.1:2888:3888\nserver.2=192.0.2.1:2889:3889\nserver.3=192.0.2.2:2888:3888\n"
        );
        fs::write(directory.path().join(format!("zookeeper-{id}.cfg")), text)
            .expect("it is written");
    }
    let files = "zookeeper-1.cfg zookeeper-2.cfg zookeeper-3.cfg";
    assert_eq!(run_in(directory.path(), &format!("check {files}")).code, Some(0));
    let words = Vec::from_iter(["what-if", "--must-survive", "any machine"]);
    let words = [&words[..1], &Vec::from_iter(files.split(' ')), &words[1..]].concat();
    assert_eq!(run(command(&words).current_dir(directory.path())).code, Some(1));
}

#[test]
fn an_image_requires_variables_for_a_sasl_or_ssl_listener() {
    for (listener, variable) in
        [("SASL_PLAINTEXT", "KAFKA_OPTS"), ("SSL", "KAFKA_SSL_KEYSTORE_FILENAME")]
    {
        let text = compose().replace("PLAINTEXT://", &format!("{listener}://"));
        let output =
            run_in(project(&[("compose.yaml", text.as_bytes())]).path(), "check compose.yaml");
        assert_eq!(output.code, Some(1));
        assert_has(&output.out, &["K02", variable]);
    }
}

#[test]
fn every_command_checks_the_files_against_the_version_of_the_option() {
    let text = compose().replace("4.4.0", "3.9.0");
    let settings = format!("{KAFKA_ENV}KAFKA_LOG_SEGMENT_BYTES=100000\n");
    let directory = project(&[
        ("compose.yaml", text.as_bytes()),
        ("kafka.env", settings.as_bytes()),
        ("topics.txt", TOPICS.replace("replicas=3", "replicas=2").as_bytes()),
        (
            "idle.toml",
            b"name = 'idle'\nduration = '5s'\ncluster = { controllers = 3, brokers = 3 }",
        ),
    ]);
    let what_if = format!("what-if . {GATE}");
    for command in [&what_if, "plan restart . --no-failures", "run idle.toml --cluster ."] {
        let output = run_in(directory.path(), &format!("{command} --kafka-version 4.1"));
        let text = Vec::from_iter(output.out.split_whitespace()).join(" ");
        assert_eq!(output.code, Some(1), "{command}\n{text}{}", output.err);
        assert_has(&text, &["Kafka 4.1 does not start"]);
    }
}

#[test]
fn nothing_in_a_compose_project_is_dropped() {
    let isolated = "services: { k3: { network_mode: none } }";
    for (name, text, code) in [
        ("dump/topics.out", TOPICS, 1),
        ("app/producer.properties", "acks=1", 1),
        ("compose.override.yaml", isolated, 2),
    ] {
        let directory = project(&[(name, text.as_bytes())]);
        let gate = GATE.replace("t:1:3", if name.ends_with(".out") { "orders" } else { "t:1:3" });
        let output = run_in(directory.path(), &format!("what-if . {gate}"));
        assert_eq!(output.code, Some(code), "{name}\n{}{}", output.out, output.err);
    }
    let directory = project(&[]);
    assert_eq!(run_in(directory.path(), "sweep . --seeds 1..1").code, Some(0));
}
