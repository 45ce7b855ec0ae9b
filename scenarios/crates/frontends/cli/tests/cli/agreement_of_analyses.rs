//! `what-if`, `plan` and `test` judge errors and unknown values in a cluster's files as `run` does,
//! and each of their formats has the verdict of the exit code.

use std::fs;
use std::path::Path;

use rehearsal::Verdict::{self, Fail, Inconclusive, Pass};
use serde_json::Value;

use super::{Finished, assert_has, command, json_lines, run};

const TOPICS: &str = "Topic: t\tPartitionCount: 1\tReplicationFactor: 3\tConfigs:
\tTopic: t\tPartition: 0\tLeader: 1\tReplicas: 1,2,3\tIsr: 1,2,3
";

/// Writes three brokers. The last one makes the files deserve `verdict`.
fn write_cluster(directory: &Path, verdict: Verdict) {
    let mut compose = "services:\n".to_owned();
    for id in 1..=3 {
        let host = if (id, verdict) == (3, Fail) { "localhost".into() } else { format!("k{id}") };
        let min_isr = if (id, verdict) == (3, Inconclusive) { "${AGREEMENT_UNSET}" } else { "2" };
        compose += &format!(
            "  k{id}:
    image: apache/kafka:4.4.0
    environment:
      KAFKA_NODE_ID: {id}
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@k1:9093,2@k2:9093,3@k3:9093
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://{host}:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
      KAFKA_MIN_INSYNC_REPLICAS: {min_isr}
"
        );
    }
    fs::write(directory.join("compose.yml"), compose).expect("the file is written");
    fs::write(directory.join("topics.txt"), TOPICS).expect("the file is written");
}

fn run_in(directory: &Path, line: &str) -> Finished {
    let words = shlex::split(line).expect("the quotes match");
    run(command(&Vec::from_iter(words.iter().map(String::as_str))).current_dir(directory))
}

/// The worst verdict in the lines of `--json`. A cluster's files with errors have no such key.
fn json_verdict(out: &str) -> Option<Verdict> {
    let lines = json_lines(out);
    let words = lines.iter().flat_map(|line| [&line["verdict"], &line["gate"]["verdict"]]);
    let words = words.chain(lines.iter().map(|line| &line["after"]["verdict"]));
    let verdicts = words.filter_map(|word| serde_json::from_value(Value::clone(word)).ok());
    verdicts.chain(lines.iter().any(|line| line["type"] == "cluster").then_some(Fail)).max()
}

fn assert_all_formats_say(directory: &Path, line: &str, verdict: Verdict) {
    println!("{verdict:?}: {line}");
    let code = [Pass, Fail, Inconclusive].iter().position(|each| *each == verdict);
    let code = code.map(|code| code as i32);
    let text = run_in(directory, &line.replace("OUTPUT", "--junit report.xml"));
    assert_eq!(text.code, code, "{}{}", text.out, text.err);
    let json = run_in(directory, &line.replace("OUTPUT", "--json"));
    assert_eq!((json.code, json_verdict(&json.out)), (code, Some(verdict)), "{}", json.out);

    let read = |name| fs::read_to_string(directory.join(name)).expect("the report exists");
    let junit = read("report.xml");
    assert_eq!(junit.contains("failures=\"0\" errors=\"0\""), verdict == Pass, "{junit}");
    let mut reports = vec![text.out];
    reports.extend(line.contains("report.md").then(|| read("report.md")));
    // Without a gate, an analysis that passes only describes the cluster.
    if verdict != Pass || line.contains("--must-survive") {
        for report in reports {
            // The answer to a question starts with that question.
            let mut lines = report.lines().filter(|line| !line.starts_with("What if"));
            assert_has(lines.next().unwrap_or_default(), &[verdict.word()]);
        }
        if line.contains("report.html") {
            let page = read("report.html");
            let title = ["Passed", "Failed", "Inconclusive"][code.unwrap_or_default() as usize];
            assert!(page.contains(&format!(">{title}<")) && !page.contains("· Passed</title>"));
        }
    }
}

#[test]
#[ignore = "full suite"]
fn what_if_and_plan_agree_with_run_about_the_files() {
    for verdict in [Pass, Inconclusive, Fail] {
        let directory = tempfile::tempdir().expect("a temporary directory");
        write_cluster(directory.path(), verdict);
        for line in [
            "what-if FILES --seed 1 --lose k1 OUTPUT",
            "what-if FILES --seed 1 --lose 'any broker' OUTPUT --markdown report.md",
            "what-if FILES --seed 1 --lose 'any broker' --before FILES OUTPUT",
            "what-if FILES --seed 1 --must-survive 'any broker' OUTPUT --markdown report.md",
            "plan restart FILES --no-failures OUTPUT",
        ] {
            let line = line.replace("FILES", "compose.yml topics.txt");
            assert_all_formats_say(directory.path(), &line, verdict);
        }
    }
}

#[test]
#[ignore = "full suite"]
fn a_failed_gate_leads_every_format() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    write_cluster(directory.path(), Pass);
    let rules = "groups: [{ name: g, rules: [{ alert: Never, expr: 'up > 9' }] }]";
    fs::write(directory.path().join("rules.yml"), rules).expect("the file is written");
    for gate in [
        "--must-survive 'any 2 brokers' --markdown report.md",
        "--must-survive 'any broker' --markdown report.md ALERTS",
        "--lose k1,k2 ALERTS",
    ] {
        let gate = gate.replace("ALERTS", "--alerts rules.yml --metric-names strimzi --must-alert");
        let line =
            format!("what-if compose.yml topics.txt --seed 1 {gate} OUTPUT --html report.html");
        assert_all_formats_say(directory.path(), &line, Fail);
    }
}

#[test]
fn a_comparison_with_an_unknown_setting_is_inconclusive() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    fs::create_dir(directory.path().join("old")).expect("the directory is writable");
    write_cluster(&directory.path().join("old"), Inconclusive);
    write_cluster(directory.path(), Pass);
    let line = "what-if compose.yml --topic t:1:3 --seed 1 --lose 'any broker' --before old/compose.yml OUTPUT";
    assert_all_formats_say(directory.path(), line, Inconclusive);
}

#[test]
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
fn test_agrees_with_run_about_an_error_in_the_files() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    write_cluster(directory.path(), Fail);
    let line = "test compose.yml --input in --output out OUTPUT --markdown report.md -- sleep 999";
    assert_all_formats_say(directory.path(), line, Fail);
}

#[test]
fn a_plan_saves_runs_that_replay_identically() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let directory = directory.path();
    write_cluster(directory, Pass);
    let plan = run_in(directory, "plan restart compose.yml topics.txt --no-failures --save out");
    assert_eq!(plan.code, Some(0), "{}{}", plan.out, plan.err);
    let files = fs::read_dir(directory.join("out")).expect("the plan was saved");
    let mut files = Vec::from_iter(files.map(|file| file.expect("it is readable").path()));
    files.retain(|file| file.extension().is_some_and(|extension| extension == "toml"));
    assert!(!files.is_empty());
    for file in files {
        let replay = run_in(directory, &format!("run {} --json", file.display()));
        assert_eq!(json_lines(&replay.out)[0]["saved_run"]["replay"], "identical");
    }
}
