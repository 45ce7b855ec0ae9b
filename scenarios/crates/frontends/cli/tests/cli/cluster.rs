//! The output and exit codes of `rehearsal check`, and the options for importing cluster files.

use std::path::Path;

use serde_json::Value;

use super::{STEADY, assert_has, command, rehearsal, root, run, scenario};

#[test]
fn a_valid_cluster_passes() {
    let output =
        rehearsal(&["check", "scenarios/clusters/wurstmeister-corrected/docker-compose.yml"]);
    assert_eq!((output.code, output.err.as_str()), (Some(0), ""), "{}", output.out);
    assert!(output.out.starts_with("OK: no errors found"), "{}", output.out);
    assert_has(
        &output.out,
        &[
            "Can brokers reach each other at their advertised addresses?",
            "Kafka runs as a single cluster with 3 brokers",
        ],
    );
    assert!(!output.out.contains("min.insync.replicas"), "settings are shown on request");
    assert!(!output.out.contains('\u{1b}'), "colour is only used on terminals");
    let widest = output.out.lines().map(|line| line.chars().count()).max();
    assert!(widest <= Some(100), "{widest:?} columns");
}

#[test]
fn a_cluster_with_an_error_exits_1() {
    let file = "scenarios/clusters/wurstmeister-with-listeners/docker-compose.yml";
    let output = rehearsal(&["check", file, "--seed", "2"]);
    assert_eq!((output.code, output.err.as_str()), (Some(1), ""));
    assert_has(&output.out, &["3 standalone servers", "error Z02", "error K06", "help:"]);
}

#[test]
fn brokers_in_separate_clusters_are_not_told_to_lower_the_replication_factor_first() {
    let output = rehearsal(&["check", "scenarios/clusters/chroots/docker-compose.yml"]);
    assert_has(&output.out, &["warning K14", "if all brokers should form one cluster, fix that"]);
}

#[test]
fn json_output_is_one_object() {
    let file = "scenarios/clusters/debezium-one-id/docker-compose.yml";
    let output = rehearsal(&["check", file, "--json"]);
    assert_eq!((output.code, output.err.as_str()), (Some(1), ""));
    assert_eq!(output.out.lines().count(), 1);
    let inspection: Value = serde_json::from_str(&output.out).expect("the output is JSON");
    assert_eq!(inspection["exits"].as_array().map(Vec::len), Some(2));
    let rules =
        inspection["findings"].as_array().expect("a list").iter().map(|finding| &finding["rule"]);
    assert!(rules.clone().any(|rule| rule == "K10"), "{:?}", rules.collect::<Vec<_>>());
    let sections = inspection["settings"].as_array().expect("a list");
    let keys = |version: &str| {
        let section = sections
            .iter()
            .find(|section| section["version"] == version)
            .expect("the section exists");
        section["settings"].as_array().expect("a list").len()
    };
    assert!(keys("Kafka 2.5") > 200, "every setting is listed: {}", keys("Kafka 2.5"));
}

#[test]
fn settings_are_shown_on_request() {
    let file = "scenarios/clusters/plain-three-and-three/kafka-1/server.properties";
    let servers = "scenarios/clusters/plain-three-and-three/zk-1/zoo.cfg";
    let relevant = rehearsal(&["check", file, servers, "--settings"]).out;
    assert_has(&relevant, &["min.insync.replicas", "tickTime", "server.properties:"]);
    assert!(!relevant.contains("log.cleaner.threads"), "{relevant}");
    let all = rehearsal(&["check", file, servers, "--settings", "--all"]).out;
    assert_has(&all, &["log.cleaner.threads", "jute.maxbuffer"]);
}

#[test]
fn settings_inspects_the_cluster_of_a_scenario() {
    let (_directory, file) = scenario(STEADY);
    let output = rehearsal(&["check", &file, "--settings"]);
    assert_eq!((output.code, output.err.as_str()), (Some(0), ""), "{}", output.out);
    assert_has(&output.out, &["ZooKeeper runs as one ensemble of 3 servers"]);
}

#[test]
fn a_compose_file_is_read_from_stdin() {
    let path = root().join("scenarios/clusters/confluent-three/docker-compose.yml");
    let file = std::fs::File::open(path).expect("the file exists");
    let output = run(command(&["check", "-"]).stdin(file));
    assert_eq!((output.code, output.err.as_str()), (Some(0), ""), "{}", output.out);
    assert_has(&output.out, &["Kafka runs as a single cluster with 3 brokers"]);
}

/// Two single-broker clusters whose configuration contains secrets.
const TWO_CLUSTERS: &str = r#"
services:
  keeper-a: { image: "zookeeper:${RELEASE}", environment: { ADMIN_PASSWORD: hunter2 } }
  keeper-b: { image: "zookeeper:${RELEASE}" }
  source:
    image: confluentinc/cp-kafka:5.5.0
    environment: &broker
      KAFKA_BROKER_ID: 1
      KAFKA_ZOOKEEPER_CONNECT: keeper-a:2181
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://source:9092
      KAFKA_SSL_KEY_PASSWORD: hunter2
      KAFKA_OPTS: -Dproxy=http://me:hunter2@proxy/
  target:
    image: confluentinc/cp-kafka:5.5.0
    environment:
      <<: *broker
      KAFKA_ZOOKEEPER_CONNECT: keeper-b:2181
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://target:9092
"#;

#[test]
#[ignore = "full suite"]
fn only_selects_a_cluster_and_secrets_are_masked() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let path = directory.path().join("compose.yml");
    std::fs::write(&path, TWO_CLUSTERS).expect("the file is written");
    let file = path.display().to_string();
    let release = ["--env", "RELEASE=3.6.3"];
    let with = |words: &[&str]| rehearsal(&[words, &release].concat());
    let output = with(&["check", &file]);
    assert_eq!((output.code, output.err.as_str()), (Some(0), ""), "{}", output.out);
    assert_has(&output.out, &["2 Kafka clusters: source; target", "--only source"]);
    let question = ["what-if", &file, "--lose", "keeper-b", "--seed", "1"];
    let output = with(&question);
    assert_eq!((output.code, output.out.as_str()), (Some(3), ""));
    assert_has(&output.err, &["several Kafka clusters", "`--only source` or `--only target`"]);
    let output = with(&[&question[..], &["--only", "target", "--show"]].concat());
    assert_eq!((output.code, output.err.as_str()), (Some(0), ""), "{}", output.out);
    assert_has(&output.out, &["1 ZooKeeper server (3.6.3), 1 broker", "only      = \"target\""]);
    for options in [&["--json"][..], &["--settings", "--all"]] {
        let output = with(&[&["check", &file][..], options].concat());
        assert_has(&output.out, &["******"]);
        assert!(!output.out.contains("hunter2"), "{}", output.out);
    }
    std::fs::write(&path, TWO_CLUSTERS.replace("hunter2", "a$hunter2"))
        .expect("the file was written");
    let output = with(&["check", &file]);
    assert_has(&output.out, &["in this secret"]);
    assert!(!output.out.contains("hunter2"), "{}", output.out);
}

/// Two clusters with an unset version variable and node names that start with a digit.
const NUMBERED_CLUSTERS: &str = r#"
x-zk: &zk { image: "zookeeper:${RELEASE:?the version}" }
x-kafka: &kafka { image: "confluentinc/cp-kafka:5.5.0" }
services:
  1zk: *zk
  2zk: *zk
  1kafka:
    <<: *kafka
    environment: { KAFKA_BROKER_ID: 1, KAFKA_ZOOKEEPER_CONNECT: "1zk:2181", KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://1kafka:9092" }
  2:
    <<: *kafka
    environment: { KAFKA_BROKER_ID: 2, KAFKA_ZOOKEEPER_CONNECT: "2zk:2181", KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://2:9092" }
"#;

const DIGITS: &str = r#"
name = "0-digits"
description = "A node has a numeric name."
duration = "60s"
cluster = { from = ["docker-compose.yml"], topics = [{ name = "0-orders", partitions = 1, replication-factor = 1 }] }
hosts = { 1a = ["2zk", "2"] }
clients = [ { id = "1p", produce = { topic = "0-orders" } } ]

[timeline]
steps = [
  { id = "down", at = "20s", do = "kill", nodes = "leader(0-orders-0)", for = "25s" },
]

[expect]
finally = ["2 is up", "host(1a) is up", "leader(0-orders-0) is 2"]
"#;

#[test]
fn import_options_work_in_all_commands() {
    let (directory, file) = scenario(DIGITS);
    let compose = directory.path().join("docker-compose.yml");
    std::fs::write(&compose, NUMBERED_CLUSTERS).expect("the file was written");
    let compose = compose.display().to_string();
    let options = ["--env", "RELEASE=3.6.3", "--only", "2"];
    let output = rehearsal(&["check", &file]);
    assert_eq!(output.code, Some(3));
    assert_has(&output.out, &["required variable RELEASE is missing"]);
    for args in [vec!["check", &file], vec!["check", &compose], vec!["check", &file, "--settings"]]
    {
        let output = rehearsal(&[&args[..], &options].concat());
        assert_eq!(output.code, Some(0), "{args:?}: {}{}", output.out, output.err);
        assert!(!output.out.contains("1kafka"), "{args:?}: {}", output.out);
    }
    let output = rehearsal(&[&["run", &file], &options[..], &["--cluster", &compose]].concat());
    assert_has(&output.out, &["producer 1p"]);
    assert!(!output.out.contains("expect at"), "the expectations hold: {}", output.out);
    let options = options.join(" ");
    let command = format!("rehearsal run {file} --seed 1 {options} --cluster {compose}  # ");
    assert!(output.out.contains(&command), "{}{}", output.out, output.err);
}

#[test]
fn values_of_unknown_settings_are_not_shown() {
    let directory = tempfile::tempdir().expect("a directory");
    let file = directory.path().join("compose.yml").display().to_string();
    let compose = "\
services:
  zk: { image: 'zookeeper:3.5', environment: { VAULT_LOGIN: hunter2 } }
  kafka:
    image: confluentinc/cp-kafka:5.5.0
    environment:
      KAFKA_BROKER_ID: 1
      KAFKA_ZOOKEEPER_CONNECT: zk:2181
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:9092
      KAFKA_RSM_CONFIG_STORAGE_AZURE_CONNECTION_STRING: AccountName=a;AccountKey=hunter2
      KAFKA_PLUGIN_LOGIN: hunter2
      KAFKA_SSL_TRUSTSTORE_PASWORD: hunter2
      KAFKA_SSL_KEYSTORE_TYPE: PKCS12
";
    std::fs::write(&file, compose).expect("the file is writable");
    for option in ["--all", "--json"] {
        let output = rehearsal(&["check", &file, "--settings", option]);
        assert_has(&output.out, &["VAULT_LOGIN", "plugin.login", "zk:2181", "PKCS12"]);
        assert!(!output.out.contains("hunter2"), "{}", output.out);
    }
}

#[test]
fn a_number_beyond_32_bits_is_an_error_with_a_position() {
    for line in [
        "cluster.topics = [{ name = 't', replicas = [[2147483648]] }]",
        "clients = [{ id = 'c', consume = { topic = 't', partitions = [2147483648] } }]",
    ] {
        let start = "name = 'x'\nduration = '1s'\ncluster.controllers = 1\ncluster.brokers = 1";
        let (_directory, file) = scenario(&format!("{start}\n{line}"));
        let output = rehearsal(&["check", &file]);
        assert_eq!(output.code, Some(3));
        assert_has(&output.out, &["is too large", ".toml:5:"]);
    }
}

#[test]
fn inline_private_keys_and_plugin_configs_are_masked() {
    let directory = tempfile::tempdir().expect("a directory");
    let file = directory.path().join("server.properties").display().to_string();
    let text = "broker.id=1\nzookeeper.connect=zk:2181\ninter.broker.protocol.version=3.9\n\
                rsm.config.oss.sk=hunter2\nssl.keystore.key=-----BEGIN PRIVATE KEY-----\n\
                MIIE+hunter2\nhunter2==\n-----END PRIVATE KEY-----\nnum.partitions=7\n";
    std::fs::write(&file, text).expect("the file is writable");
    let output = rehearsal(&["check", &file, "--settings"]);
    assert_has(&output.out, &["rsm.config.oss.sk", "num.partitions"]);
    assert!(!output.out.contains("hunter2"), "{}", output.out);
}

const WITH_VARIABLES: &str = "\
node.id=1
process.roles=broker,controller
listeners=PLAINTEXT://a:9092,CONTROLLER://a:9093
controller.listener.names=CONTROLLER
controller.quorum.voters=1@a:9093
config.providers=env
broker.session.timeout.ms=${env:SESSION}
ssl.truststore.password=${env:STORE}
";

#[test]
#[ignore = "full suite"]
fn saved_scenarios_keep_the_import_options_and_no_secret() {
    let (directory, file) = scenario("name = 'x'\nduration = '15s'\ncluster.controllers = 1");
    let path = |name: &str| directory.path().join(name);
    std::fs::write(path("server.properties"), WITH_VARIABLES).expect("the file is writable");
    std::fs::create_dir_all(path("a/b")).expect("a directory");
    std::os::unix::fs::symlink("a/b", path("link")).expect("a link");
    let run_line = |line: &str| {
        run(command(&line.split(' ').collect::<Vec<_>>()).current_dir(directory.path()))
    };
    let options = "--env SESSION=7000 --env=STORE=hunter2 --brokers 2 --force";
    for line in [
        &format!("run {file} --cluster server.properties"),
        "what-if server.properties --lose kafka-2 --for 15s",
    ] {
        let saved = "link/saved.v2.toml";
        let output = run_line(&format!("{line} {options} --seed 7 --save {saved} --html r.html"));
        assert!(matches!(output.code, Some(0..=2)), "{line}: {}", output.err);
        for name in [saved, "r.html"] {
            let text = std::fs::read_to_string(path(name)).expect("the file was written");
            assert!(!text.contains("hunter2") && !output.out.contains("hunter2"), "{line}: {name}");
        }
        let replay = run_line(&format!("run {saved} --twice"));
        assert_eq!(replay.code, output.code, "{line}: {}{}", replay.out, replay.err);
        assert_has(&replay.out, &["seed 7"]);
        assert_has(&run_line(&format!("check {saved} --settings")).out, &["7000", "kafka-2"]);
    }
}

#[test]
fn the_spelling_of_a_path_does_not_change_the_run() {
    let text = "name = 'x'\nduration = '15s'\ncluster.from = ['server.properties']\n\
                timeline.steps = [{ at = '9s', do = 'kill', nodes = 'kafka-*' }]";
    let (directory, file) = scenario(text);
    let properties = "broker.id=1\nzookeeper.connect=zk:2181\n";
    std::fs::write(directory.path().join("server.properties"), properties)
        .expect("the file is writable");
    std::fs::create_dir(directory.path().join("out")).expect("a directory");
    let name = Path::new(&file).file_name().and_then(|name| name.to_str()).expect("a name");
    let fingerprint = |args: &[&str]| {
        let output = run(command(&["run", "--json"]).args(args).current_dir(directory.path()));
        let run: Value = serde_json::from_str(&output.out).expect(&output.err);
        run["fingerprint"].as_str().expect("the run has a fingerprint").to_owned()
    };
    let first = fingerprint(&[name, "--save", "out/saved.toml"]);
    for path in ["out/saved.toml", &file, &format!("out/../{name}")] {
        assert_eq!(fingerprint(&[path]), first, "{path}");
    }
}

#[test]
fn a_cluster_from_a_pipe_cannot_be_saved() {
    for line in ["run lose-the-leader --cluster -", "what-if - --lose zk-1", "plan restart -"] {
        let args: Vec<_> = line.split(' ').chain(["--save", "/dev/null"]).collect();
        let output = rehearsal(&args);
        assert_eq!(output.code, Some(3), "{line}");
        assert_has(&output.err, &["`-` cannot be read again"]);
    }
}

#[test]
#[ignore = "full suite"]
fn a_scenario_saved_to_stdout_keeps_its_cluster_files_variables_and_fingerprint() {
    let directory = tempfile::tempdir().expect("a directory");
    std::fs::write(directory.path().join("server.properties"), WITH_VARIABLES)
        .expect("the file is writable");
    let mut what_if = command(&["what-if", "server.properties", "--lose", "a", "--for", "15s"]);
    what_if.args(["--seed", "1", "--save", "-"]).envs([("SESSION", "7000"), ("STORE", "hunter2")]);
    let saved = run(what_if.current_dir(&directory)).out;
    assert_has(&saved, &["SESSION = 7000", "fingerprint"]);
    assert!(!saved.contains("hunter2"), "{saved}");
    let (_elsewhere, file) = scenario(&saved);
    let mut again = command(&["run", &file, "--twice", "--allow-read"]);
    let replay = run(again.arg(directory.path()));
    assert_has(&replay.err, &["matches the saved run"]);
    let changed = run(again.args(["--env", "SESSION=8000", "--json"]));
    assert_eq!(changed.code, replay.code);
    assert_has(&changed.out, &["inputs-changed"]);
}
