//! Tests of diagnostics. Each section of `mistakes.txt` contains an invalid scenario and the
//! expected diagnostics. Each diagnostic code has an incorrect example, which must trigger it, and
//! a corrected example, which must be valid.

use cluster::diagnostic::codes::{Rule, all_rules};
use machine::SortedSet;
use report::diagnostic_code::DiagnosticCode;
use scenario::{Diagnostic, Span, parse, render};

use super::assert_file;

const CLUSTER: &str = "brokers = 3
topics = [{ name = \"orders\", partitions = 2, replication-factor = 3, min-insync-replicas = 2 }]";

const CLIENTS: &str = r#"
[[clients]]
id = "p1"
produce = { topic = "orders", rate = "200/s" }

[[clients]]
id = "c1"
consume = { topic = "orders" }

[[clients]]
id = "w1"
write = { path = "/app" }
"#;

/// All diagnostics of a scenario, including warnings.
fn reported(source: &str) -> Vec<Diagnostic> {
    parse(source, "test.toml").map_or_else(
        |found| found,
        |scenario| {
            let cluster = scenario.build_cluster(None).expect("the cluster is defined inline");
            let not_simulated = scenario.not_simulated_warnings(&cluster);
            let commands = Vec::from_iter(scenario.commands_warning());
            [commands, scenario.lint(&cluster), not_simulated].concat()
        },
    )
}

/// Builds the scenario of a section. Lines with the prefix `cluster: `, `client: `, `step: ` or
/// `expect: ` are inserted in that part of a template; lines with `file: ` are the whole file.
fn scenario_of(section: &str) -> String {
    let lines = |key: &str| {
        let lines = section.lines().filter_map(|line| line.strip_prefix(key)?.strip_prefix(": "));
        lines.map(|line| format!("{line}\n")).collect::<String>()
    };
    let cluster = lines("cluster");
    let client = lines("client");
    let file = lines("file");
    if !file.is_empty() {
        return file;
    }
    let clients = if !client.is_empty() {
        format!("[[clients]]\nid = \"p1\"\n{client}")
    } else if cluster.is_empty() {
        CLIENTS.to_string()
    } else {
        String::new()
    };
    let cluster = if cluster.is_empty() { CLUSTER } else { &cluster };
    let steps = lines("step").replace("}\n", "},\n");
    let expect = lines("expect");
    format!(
        "name = \"test\"\nduration = \"60s\"\n[cluster]\nzookeeper = 3\n{cluster}\n[hosts]\n\
         h1 = [\"zk-1\", \"zk-2\"]\n{clients}\n[timeline]\nsteps = [\n{steps}]\n[expect]\n{expect}"
    )
}

/// Formats a diagnostic on one line: code, location and message, then labels, related locations and
/// help.
fn on_one_line(diagnostic: &Diagnostic) -> String {
    let at = |span: &Span| match diagnostic.source.get(span.clone()).unwrap_or_default() {
        long if long.len() > 40 || long.contains('\n') => "…".to_string(),
        text => text.to_string(),
    };
    let label =
        Some(&diagnostic.label).filter(|label| *label != "here").map(|label| format!("; {label}"));
    let related =
        diagnostic.related.iter().map(|(span, label)| format!("; ‹{}› {label}", at(span)));
    let help = diagnostic.help.iter().map(|help| format!("; help: {help}"));
    let details: String = label.into_iter().chain(related).chain(help).collect();
    format!("> {} ‹{}› {}{details}\n", diagnostic.code, at(&diagnostic.span), diagnostic.message)
}

#[test]
fn invalid_scenarios_produce_the_expected_diagnostics() {
    let section = |section: &str| {
        let input = section.lines().filter(|line| !line.starts_with('>')).collect::<Vec<_>>();
        let input = input.join("\n");
        let found: String = reported(&scenario_of(&input)).iter().map(on_one_line).collect();
        format!("{input}\n{found}")
    };
    let sections = include_str!("mistakes.txt").split("\n\n").map(section);
    assert_file("tests/it/mistakes.txt", &sections.collect::<Vec<_>>().join("\n"));
}

/// Completes an example to a full scenario by adding the required keys that it lacks.
pub fn complete_scenario(example: &str) -> String {
    let lines: Vec<_> =
        example.lines().map(|line| line.strip_prefix("    ").unwrap_or(line)).collect();
    let has = |start: &str| lines.iter().any(|line| line.starts_with(start));
    let mut text = String::from("name = \"example\"\n");
    if !has("duration") {
        text.push_str("duration = \"60s\"\n");
    }
    text.push_str(&(lines.join("\n") + "\n"));
    if !has("[cluster]") {
        text.push_str("\n[cluster]\nzookeeper = 3\nbrokers = 3\n");
        text.push_str("topics = [{ name = \"orders\", partitions = 3, replication-factor = 3 }]\n");
    }
    if !has("[[clients]]") {
        if !has("[cluster]") || lines.iter().any(|line| line.contains("name = \"orders\"")) {
            text.push_str("\n[[clients]]\nid = \"p1\"\nproduce = { topic = \"orders\" }\n");
        }
        if !has("controllers") {
            text.push_str("\n[[clients]]\nid = \"w1\"\nwrite = { path = \"/app\" }\n");
        }
    }
    text
}

/// The rules behind all of the scenario language's diagnostic codes.
pub fn scenario_rules() -> impl Iterator<Item = Rule> {
    all_rules().filter(|rule| matches!(rule.code, DiagnosticCode::Scenario(_)))
}

#[test]
fn wrong_examples_trigger_their_rule_and_right_examples_are_valid() {
    let mut wrong = String::new();
    for rule in scenario_rules() {
        let found = reported(&complete_scenario(rule.wrong));
        let codes: SortedSet<_> = found
            .iter()
            .map(|diagnostic| (diagnostic.code, diagnostic.severity.as_str()))
            .collect();
        if codes != SortedSet::from([(rule.code, rule.severity)]) {
            wrong += &format!("{}: the wrong example triggers {codes:?}\n", rule.code);
        }
        let found = reported(&complete_scenario(rule.right));
        if !found.is_empty() {
            wrong +=
                &format!("{}: the right example is invalid\n{}", rule.code, render(&found, false));
        }
    }
    assert!(wrong.is_empty(), "{wrong}");
}
