//! Wherever a scenario holds a password, nothing that a command writes contains it, and the saved
//! run replays with the same fingerprint.

use std::path::Path;

use crate::{command, json_lines, run, scenario};

/// Every secret starts with this.
const MARKER: &str = "hunter";

/// A scenario that fails, with a secret in every place that the model accepts.
const SCENARIO: &str = r#"
name     = "secrets"
duration = "50s"

[cluster]
QUORUM
brokers = 1
topics  = [{ name = "orders", replication-factor = 1 }]

[cluster.kafka-config]
"ssl.keystore.password"                  = "hunter-2"
"listener.name.a.plain.sasl.jaas.config" = 'PlainLoginModule required user_ann="hunter-3";'
"delegation.token.secret.key"            = "hunter-4"

[[clients]]
id      = "shop"
produce = { topic = "orders", rate = "5/s", config = { "ssl.key.password" = "hunter-5", "interceptor.classes" = "a.B", "audit.service.token" = "hunter-6" } }

[[clients]]
id      = "billing"
consume = { topic = "orders", config = { "sasl.jaas.config" = 'a required password="hunter-7";', "metric.reporters" = "a.C", "audit.service.url" = "https://me:hunter-8@audit" } }

[timeline]
steps = [
  { at = "15s", do = "restart", nodes = "kafka-1" },
  { at = "30s", do = "alter-config", cluster-wide = true, config = { "ssl.truststore.password" = "hunter-10" }, best-effort = true },
]

[expect]
never = ["kafka-1 is down"]
"#;

const QUORUMS: [&str; 2] =
    ["controllers = 1\ncontroller-config = { 'ssl.key.password' = 'hunter-13' }", "zookeeper = 1"];

/// Runs a command line in the directory, and checks its output. Returns its stdout.
fn run_in(directory: &Path, line: &str) -> String {
    let output = run(command(&Vec::from_iter(line.split(' '))).current_dir(directory));
    assert!(matches!(output.code, Some(0 | 1)), "{line}: {}{}", output.out, output.err);
    assert_no_secret(line, &format!("{}{}", output.out, output.err));
    output.out
}

fn assert_no_secret(name: &str, text: &str) {
    let Some(at) = text.find(MARKER) else { return };
    let context = &text[text.floor_char_boundary(at.saturating_sub(100))..at];
    panic!("{name} has a secret after: {context}");
}

fn assert_no_secret_in_files(directory: &Path) {
    for entry in std::fs::read_dir(directory).expect("the directory exists").flatten() {
        let path = entry.path();
        if path.is_dir() {
            assert_no_secret_in_files(&path);
        } else if entry.file_name() != "scenario.toml" {
            let bytes = std::fs::read(&path).expect("the file is readable");
            assert_no_secret(&path.display().to_string(), &String::from_utf8_lossy(&bytes));
        }
    }
}

#[test]
fn no_output_has_a_password_and_the_saved_run_replays() {
    for quorum in QUORUMS {
        let (directory, _) = scenario(&SCENARIO.replace("QUORUM", quorum));
        let directory = directory.path();
        let fingerprint = |line: &str| {
            let runs = json_lines(&run_in(directory, line));
            runs.iter().find_map(|run| run["fingerprint"].as_str().map(str::to_owned))
        };
        let reports = "--html run.html --junit run.xml --markdown run.md";
        let original =
            fingerprint(&format!("run scenario.toml --json --save saved.toml {reports}"));
        assert!(original.is_some());
        assert_eq!(fingerprint("run saved.toml --json"), original);

        run_in(directory, "run scenario.toml --verbose");
        run_in(directory, "explain scenario.toml");
        run_in(directory, "shrink scenario.toml --save shrunk.toml");
        run_in(directory, "shrink scenario.toml --rust");
        run_in(
            directory,
            "sweep scenario.toml --seeds 1..2 --json --findings found --database runs.db",
        );
        assert_no_secret_in_files(directory);
    }
}
