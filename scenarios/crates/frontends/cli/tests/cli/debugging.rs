//! Tests the logs, requests, metrics and state of a run, and `--alerts`.

use serde_json::{Value, json};

use super::consistency::assert_matches_schema;
use super::{assert_has, command, json_lines, rehearsal, run, scenario};

const LEADER_KILLED: &str = r#"
name     = "leader-killed"
duration = "30s"
clients  = [{ id = "p", produce = { topic = "t" } }, { id = "c", consume = { topic = "t", group-id = "g" } }]
timeline.steps = [{ at = "10s", do = "kill", nodes = "kafka-1" }]
expect.outage  = [{ operation = "produce(p)", may-begin = "0s..end" }, { operation = "consume(c)", may-begin = "0s..end" }]

[cluster]
controllers = 1
brokers     = 3
topics      = [{ name = "t", replicas = [[1, 2, 3], [2, 3, 1]] }]
"#;
const NO_CONTROLLERS: &str = "scenarios/alerts/lose-the-controllers.toml";
const FIRST_DRAFT: &str = "scenarios/alerts/first-draft.yaml";

/// The objects that a successful command prints, checked against the schema.
fn objects(line: &str) -> Vec<Value> {
    let output = run(command(&Vec::from_iter(line.split(' '))).arg("--json"));
    assert_eq!(output.code, Some(0), "{line}: {}{}", output.out, output.err);
    let objects = json_lines(&output.out);
    assert!(!objects.is_empty(), "{line} prints nothing");
    for object in objects.iter().take(3) {
        assert_matches_schema(object);
    }
    objects
}

#[test]
fn logs_and_requests_are_filtered_by_node_partition_and_time() {
    let (_directory, file) = scenario(LEADER_KILLED);
    let filter = "--node kafka-2 --partition t-0 --from 15s --to 25s";
    let lines = objects(&format!("explain {file} --show logs {filter}"));
    for line in lines.iter().filter(|line| line["logger"] != "rehearsal") {
        assert_eq!((&line["node"], &line["partition"]), (&json!("kafka-2"), &json!("t-0")));
        assert!(line["at"].as_f64().is_some_and(|at| (15.0..=25.0).contains(&at)), "{line}");
    }
    assert!(lines.iter().any(|line| line["logger"] == "state.change.logger"), "{lines:?}");

    let requests = objects(&format!("explain {file} --show requests --api produce {filter}"));
    assert!(requests.iter().all(|it| it["api"] == "Produce" && it["to"] == "kafka-2"));
    let is_acknowledged = |it: &Value| it["response"].is_string() && it["errors"] == json!([]);
    assert!(requests.iter().any(is_acknowledged), "{requests:?}");

    for (option, known) in [("--node", "kafka-1"), ("--partition", "t")] {
        let output = rehearsal(&["explain", &file, "--show", "logs", option, "typo"]);
        assert_eq!(output.code, Some(3));
        assert_has(&output.err, &["`typo`", known]);
    }
}

#[test]
fn stopping_a_follower_is_not_logged_as_an_election() {
    let (_directory, file) = scenario(&LEADER_KILLED.replace(r#""kill""#, r#""stop""#));
    let output = rehearsal(&["explain", &file, "--show", "logs", "--from", "10s"]);
    assert_has(
        &output.out,
        &["elects broker 2 as leader of t-0", "sets the ISR of t-1 to [2,3] (l"],
    );
    assert!(!output.out.contains("as leader of t-1"), "{}", output.out);
}

#[test]
fn the_state_and_the_metrics_change_when_the_broker_is_fenced() {
    let (_directory, file) = scenario(LEADER_KILLED);
    for (at, leader, fenced) in [("12s", "Leader: 1", 0), ("25s", "Leader: 2", 1)] {
        let state = &objects(&format!("explain {file} --show state --partition t-0 --at {at}"))[0];
        assert_has(state["topics"].as_str().expect("it is text"), &["Partition: 0", leader]);
        let metrics = objects(&format!("explain {file} --show metrics --at {at}"));
        let series = metrics.iter().find(|series| series["metric"] == "FencedBrokerCount");
        assert_eq!(series.expect("the controller reports it")["values"][0]["value"], fenced);
    }
}

#[test]
fn rust_log_selects_loggers_and_does_not_change_the_report() {
    let (_directory, file) = scenario(LEADER_KILLED);
    let with = |filter| run(command(&["run", &file, "--quiet"]).env("RUST_LOG", filter));
    let logged = with("state.change=info");
    assert_eq!(logged.out, rehearsal(&["run", &file, "--quiet"]).out);
    assert_has(&logged.err, &["INFO", "kafka-2", "t-0"]);
    assert!(logged.err.lines().all(|line| line.contains("state.change.logger")), "{}", logged.err);
    assert_eq!(with("kafka=loud").code, Some(3));
}

#[test]
fn exported_metrics_have_the_vendors_names_and_the_users_labels() {
    let (_directory, file) = scenario(LEADER_KILLED);
    let options = "--metrics - --metric-names confluent --label host={node} --scrape-interval 5s";
    let text = run(command(&["run", &file]).args(options.split(' '))).out;
    let values = |name: &str, node: &str| {
        let is_wanted = |line: &&str| line.starts_with(name) && line.contains(node);
        let values = text.lines().filter(is_wanted).filter_map(|line| line.split_once("} "));
        Vec::from_iter(values.map(|(_, value)| value))
    };
    assert_eq!(values("up{", "host=\"kafka-1\"").last(), Some(&"0 30.000"));
    let shrinks = "kafka_server_replicamanager_isrshrinkspersec{";
    assert_eq!(values(shrinks, "host=\"kafka-2\"").last(), Some(&"0 30.000"));
    assert!(values(shrinks, "host=\"kafka-1\"").len() <= 3, "a dead broker reports nothing");
    assert!(text.ends_with("# EOF\n"));
}

#[test]
fn alerts_without_promtool_give_an_installation_hint() {
    let output = run(command(&["run", NO_CONTROLLERS, "--alerts", FIRST_DRAFT]).env("PATH", ""));
    assert_eq!((output.code, output.out.as_str()), (Some(3), ""));
    assert_has(&output.err, &["promtool", "install prometheus"]);
}

fn alert_names(firings: &Value) -> Vec<&str> {
    let firings = firings.as_array().expect("it is a list").iter();
    let mut names = Vec::from_iter(firings.filter_map(|firing| firing["alert"].as_str()));
    names.sort_unstable();
    names.dedup();
    names
}

fn alert_report(line: &str) -> Value {
    let report = objects(line).pop().expect("there is output");
    assert_eq!(assert_matches_schema(&report), "alerts");
    report
}

#[test]
#[ignore = "full suite"]
fn alerts_report_silent_outages_and_noise() {
    let draft = alert_report(&format!("run {NO_CONTROLLERS} --alerts {FIRST_DRAFT}"));
    assert_eq!(draft["cases"][0]["outages"][0]["alerts"], json!([]));
    assert_eq!(alert_names(&draft["rolling_restart"]), ["UnderReplicatedPartitions"]);
    assert_eq!(draft["cases"][0]["outages"][0]["detection"], "silent");

    let rules = "scenarios/alerts/corrected.yaml";
    let corrected = alert_report(&format!("run {NO_CONTROLLERS} --alerts {rules}"));
    assert_eq!(corrected["cases"][0]["outages"][0]["alerts"], json!(["NoActiveController"]));
    // The controllers die at 30 s, and the rule waits for 30 s after the next scrape.
    let from = corrected["cases"][0]["firings"][0]["from"].as_f64().expect("it is a time");
    assert!((60.0..=75.0).contains(&from), "{from}");
    assert_eq!((&corrected["healthy"], &corrected["rolling_restart"]), (&json!([]), &json!([])));
}

#[test]
#[ignore = "full suite"]
fn a_rule_that_cannot_work_never_counts_as_detecting_an_outage() {
    let (_directory, rules) = scenario(
        r#"
kind: PrometheusRule
spec:
  groups:
    - name: kafka
      rules:
        - { alert: Always, expr: "kafka_server_kafkaserver_brokerstate == 3" }
        - { alert: Absent, expr: "absent(container_last_seen)" }
        - { alert: OtherLabel, expr: 'up{env="prod"} == 0' }
    - { name: late, query_offset: 5m, rules: [{ alert: Late, expr: "up == 0" }] }
    - { name: limited, limit: 1, rules: [{ alert: Limited, expr: "up == 0" }] }
"#,
    );
    let line = format!("run {NO_CONTROLLERS} --alerts {rules}");
    let report = alert_report(&line);
    assert_eq!(alert_names(&report["not_evaluated"]), ["Absent", "Late", "Limited", "OtherLabel"]);
    assert_eq!(alert_names(&report["healthy"]), ["Always"]);
    assert_eq!(report["cases"][0]["outages"][0]["alerts"], json!([]));
    let labelled = alert_report(&format!("{line} --label env=prod"));
    assert_eq!(labelled["cases"][0]["outages"][0]["alerts"], json!(["OtherLabel"]));
}

/// The exit code of a command with one alert for each expression. JSON and JUnit must agree.
fn alert_gate(line: &str, expressions: &[&str]) -> i32 {
    let rules = Vec::from_iter(expressions.iter().map(|it| json!({ "alert": "A", "expr": it })));
    let (directory, rules) = scenario(&json!({ "groups": [{ "rules": rules }] }).to_string());
    let junit = directory.path().join("junit.xml");
    let line = format!("{line} --alerts {rules} --json --junit {}", junit.display());
    let output = rehearsal(&Vec::from_iter(line.split(' ')));
    let code = output.code.expect("the command exits");

    let verdict = ["pass", "fail", "inconclusive"][code as usize];
    let mut lines = json_lines(&output.out);
    if line.starts_with("run ") && code != 0 {
        assert_eq!(lines.pop().expect("the result of all runs comes last")["verdict"], verdict);
    }
    let report = lines.pop().expect("there is output");
    assert_eq!(assert_matches_schema(&report), "alerts", "{report}");
    assert_eq!(report["gate"]["verdict"], verdict);
    let junit = std::fs::read_to_string(junit).expect("the report was written");
    assert_eq!(junit.contains("<failure"), code != 0, "{junit}");
    assert_eq!(junit.contains(" no alert."), code == 1, "{junit}");
    code
}

#[test]
#[ignore = "full suite"]
fn the_alert_gate_passes_and_fails_only_on_evidence() {
    let active = "kafka_controller_kafkacontroller_activecontrollercount";
    let either: &str = &format!("(sum({active} or {active}_value) or vector(0)) < 1");
    let pattern: &str = &format!("absent({{__name__=~'{active}(_value)?'}})");
    let quiet = "{__name__=~'up|kafka_server_kafkaserver_brokerstate'} > 9";
    let other_label = "kafka_network_requestmetrics_errors_total{env='prod'}";

    let assumed = format!("run {NO_CONTROLLERS} --must-alert");
    assert_eq!(alert_gate(&assumed, &[either]), 2);
    let line = format!("{assumed} --metric-names strimzi");
    for (expressions, code) in [
        ([either, "disk_free < 1"], 0),
        ([quiet, pattern], 0),
        ([quiet, "vector(1)"], 1),
        ([quiet, "up >= 0"], 2),
        ([quiet, "up == 0 unless maintenance"], 2),
        ([quiet, other_label], 2),
    ] {
        assert_eq!(alert_gate(&line, &expressions), code, "{expressions:?}");
    }

    // The only outage is a failover, and a gate without an outage proves nothing.
    let (_directory, file) = scenario(LEADER_KILLED);
    assert_eq!(alert_gate(&format!("run {file} --must-alert=1m"), &["up == 0"]), 2);
    let (_other_directory, cluster) = scenario("[cluster]\ncontrollers = 1\nbrokers = 1");
    for options in ["--seed 1", "--seed 1 --lose controllers"] {
        assert_eq!(alert_gate(&format!("what-if {cluster} {options} --must-alert"), &[quiet]), 1);
    }
}

#[test]
#[ignore = "full suite"]
fn what_if_creates_no_topic_that_could_raise_an_alert() {
    let (_directory, cluster) = scenario(
        "[cluster]\ncontrollers = 3\nbrokers = 3\ntopics = [{ name = 't', replicas = [[1, 2]] }]",
    );
    let (_other_directory, rules) = scenario(
        "groups: [{ name: g, rules: [
           { alert: Idle, for: 20s, expr:
             'changes(kafka_topic_partition_current_offset{topic!~\"__.*\"}[1m]) == 0' },
           { alert: Down, expr: 'up == 0' }] }]",
    );
    let report =
        alert_report(&format!("what-if {cluster} --lose kafka-3 --seed 1 --alerts {rules}"));
    assert_eq!(report["healthy"], json!([]));
    assert_eq!(alert_names(&report["cases"][0]["firings"]), ["Down"]);
}

/// The operations with a lasting outage in any case, each with its alerts.
fn lasting_outages(report: &Value) -> Vec<(&str, &Value)> {
    let cases = report["cases"].as_array().expect("it is a list");
    let outages = cases.iter().flat_map(|case| case["outages"].as_array().expect("it is a list"));
    let mut lasting = Vec::new();
    for outage in outages.filter(|outage| outage["to"].is_null()) {
        let others = outage["other_operations"].as_array().expect("it is a list");
        for operation in others.iter().chain([&outage["operation"]]) {
            lasting.push((operation.as_str().expect("it is text"), &outage["alerts"]));
        }
    }
    lasting
}

#[test]
#[ignore = "full suite"]
fn what_if_tests_alerts_against_every_kind_of_outage_that_it_reports() {
    let (_directory, cluster) = scenario(
        "[cluster]\ncontrollers = 1\nbrokers = 4\n\
         kafka-config = { 'offsets.topic.replication.factor' = 1, \
         'offsets.topic.num.partitions' = 4 }\n\
         topics = [{ name = 't', partitions = 1, replication-factor = 1 }]",
    );
    let (_other_directory, rules) = scenario(
        "groups: [{ name: g, rules: [{ alert: Offline, expr:
           'kafka_controller_kafkacontroller_offlinepartitionscount > 0' }] }]",
    );
    let offline = json!(["Offline"]);
    // The topic's only replica is on another broker with each seed.
    let report = alert_report(&format!("what-if {cluster} --lose kafka-2 --alerts {rules}"));
    let outages = lasting_outages(&report);
    assert!(outages.contains(&("produce to t", &offline)), "{report}");
    assert!(outages.contains(&("a consumer group", &offline)), "{report}");
    let listed = report["cases"][0]["outages"].as_array().expect("it is a list");
    assert_eq!(listed.iter().filter(|outage| outage["to"].is_null()).count(), 1, "{report}");

    let silent = ("the admin API", &json!([]));
    let line = format!("what-if {cluster} --lose controllers --seed 1 --alerts {rules}");
    assert!(lasting_outages(&alert_report(&line)).contains(&silent));
    let table = alert_report(&format!("what-if {cluster} --alerts {rules}"));
    for outage in [silent, ("produce to t", &offline), ("a consumer group", &offline)] {
        assert!(lasting_outages(&table).contains(&outage), "{outage:?}: {table}");
    }
}

#[test]
#[ignore = "full suite"]
fn an_outage_that_no_run_has_is_untested() {
    let directory = tempfile::tempdir().expect("a temporary directory can be created");
    let snapshot = directory.path().join("cluster.yaml");
    let text = "rehearsal-snapshot: 2\nkafka-version: '4.1'\ncontrollers: [{ id: 101 }]\n\
        brokers: [{ id: 1 }, { id: 2 }, { id: 3 }]\nsettings: { min.insync.replicas: '2' }\n\
        topics:\n- name: degraded\n  partitions:\n  \
        - { leader: 1, replicas: [1, 2, 3], isr: [1, 2] }\n  \
        - { leader: 3, replicas: [3, 1, 2], isr: [3, 1, 2] }\n\
        - { name: single, partitions: [{ leader: 2, replicas: [2], isr: [2] }] }";
    std::fs::write(&snapshot, text).expect("the directory is writable");
    let (_directory, rules) =
        scenario("groups: [{ name: g, rules: [{ alert: A, expr: up == 0 }] }]");
    let untested = |options: &str| {
        let line = format!("what-if {} {options} --seed 1 --alerts {rules}", snapshot.display());
        let report = alert_report(&line);
        let outages = report["cases"][0]["outages"].as_array().expect("it is a list");
        let untested = outages.iter().filter(|outage| outage["is_tested"] == false);
        let mut found = Vec::new();
        for outage in untested {
            let others = outage["other_operations"].as_array().expect("it is a list");
            let operations = others.iter().chain([&outage["operation"]]);
            found.extend(operations.map(|it| (it.clone(), outage["alerts"].clone())));
        }
        found
    };
    assert_eq!(untested("--lose kafka-2"), [(json!("produce to degraded"), json!([]))]);
    let admin = (json!("the admin API"), json!([]));
    assert!(untested("--lose controllers --then kafka-1 --back 60s").contains(&admin));
}

#[test]
#[ignore = "full suite"]
fn neither_startup_errors_nor_a_new_leader_raise_an_alert() {
    let (_directory, rules) = scenario(
        "groups: [{ name: g, rules: [{ alert: Negative, expr: 'kafka_consumergroup_lag < 0' },
           { alert: Errors, for: 30s, expr:
             'sum(rate(kafka_network_requestmetrics_errors_total{error!=\"NONE\"}[2m])) > 0' }] }]",
    );
    let source = LEADER_KILLED.replace("30s", "60s").replace("10s", "40s");
    let source = source
        .replace("\"kafka-1\"", "'kafka-1, kafka-2'")
        .replace("t\" } }", "t\", rate = '50/s' } }");
    let (_other_directory, file) =
        scenario(&source.replace("]] }", "]], min-insync-replicas = 2 }"));
    let report = alert_report(&format!("run {file} --alerts {rules}"));
    assert_eq!(report["healthy"], json!([]));
    assert_eq!(alert_names(&report["cases"][0]["firings"]), ["Errors"]);
}

#[test]
#[ignore = "full suite"]
fn the_rolling_restart_waits_for_slow_brokers_and_targets_must_differ() {
    let (_directory, file) = scenario(&format!("{LEADER_KILLED}broker-stop-time = '40s'"));
    let (_other_directory, rules) = scenario(
        "groups: [{ name: g, rules: [{ alert: TwoDown, expr: 'sum(1 - up) > 1' },
           { alert: NoCopy, expr: 'kafka_topic_partition_in_sync_replica < 2' }] }]",
    );
    let report = alert_report(&format!("run {file} --alerts {rules}"));
    assert_eq!(report["rolling_restart"], json!([]));
    assert!(report["notes"][0].as_str().is_some_and(|note| note.ends_with(": NoCopy")), "{report}");

    let same = ["instance", "pod", "kubernetes_pod_name"].map(|name| format!("--label={name}=x"));
    let output = run(command(&["run", &file, "--alerts", &rules]).args(same));
    assert_eq!(output.code, Some(3));
    assert_has(&output.err, &["the same series"]);
}

#[test]
#[ignore = "full suite"]
fn an_outage_that_ends_after_the_scenario_gets_no_credit_for_later_alerts() {
    let (_directory, file) = scenario(&LEADER_KILLED.replace("30s", "15s"));
    let report = alert_report(&format!("run {file} --alerts scenarios/alerts/corrected.yaml"));
    assert_eq!(alert_names(&report["cases"][0]["firings"]), ["UnderReplicatedPartitions"]);
    let outage = &report["cases"][0]["outages"][0];
    assert!(outage["to"].as_f64().is_some_and(|to| to < 25.0), "{outage}");
    assert_eq!(outage["alerts"], json!([]));
}

#[test]
#[ignore = "full suite"]
fn rules_see_a_healthy_past() {
    let (_directory, rules) = scenario(
        r#"
groups:
  - name: kafka
    rules:
      - { alert: Fewer, expr: "kafka_brokers < kafka_brokers offset 4m", for: 15s }
      - { alert: MostlyDown, expr: "avg_over_time(up[4m]) < 0.6" }
      - alert: Idle
        expr: changes(kafka_topic_partition_current_offset{topic="t"}[1m]) == 0
      - alert: Reset
        expr: resets(kafka_topic_partition_current_offset{topic="t"}[1m]) > 0
"#,
    );
    let source =
        LEADER_KILLED.replace("30s", "70s").replace("\"kafka-1\"", "'kafka-1', for = '50s'");
    let (_other_directory, file) = scenario(&source);
    let report = alert_report(&format!("run {file} --alerts {rules}"));
    assert_eq!(report["healthy"], json!([]));
    assert_eq!(alert_names(&report["cases"][0]["firings"]), ["Fewer"]);
}
