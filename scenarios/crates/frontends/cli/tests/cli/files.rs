//! Commands for scenario files: `check`, `fmt`, `explain` and `schema`; and JSON diagnostics.

use serde_json::Value;

use super::{STEADY, assert_has, json_lines, rehearsal, scenario};

/// A valid scenario that causes a warning.
fn with_warning() -> String {
    STEADY.replace("zk.quorum", "zk.followers.size > 3")
}

#[test]
fn check_reports_errors_and_warnings() {
    let output = rehearsal(&["check", "steady-state", "scenarios/library/lose-the-leader.toml"]);
    assert_eq!((output.code, output.out.as_str()), (Some(0), ""));
    assert_eq!(output.err, "2 scenarios: no errors, no warnings\n");

    let (_directory, file) = scenario(&with_warning());
    let output = rehearsal(&["check", &file]);
    assert_eq!(output.code, Some(0), "warnings are not errors");
    assert_has(&output.out, &["W0601", "scenario.toml:9:31", "is never true", "between 0 and 3"]);
    assert_eq!(
        output.err,
        "1 scenario: no errors, 1 warning\nfor details, run: rehearsal explain W0601\n"
    );

    let (_directory, file) = scenario(&STEADY.replace("zk.quorum", "zk-4 is up"));
    let output = rehearsal(&["check", &file, "no-such-file.toml"]);
    assert_eq!(output.code, Some(3));
    assert_has(&output.out, &["E0301", "did you mean", "no-such-file.toml"]);
    assert_has(&output.err, &["2 scenarios: 2 errors, no warnings", "explain E0301"]);
}

#[test]
fn check_reports_json() {
    let (_directory, file) = scenario(&STEADY.replace("zk.quorum", "zk-4 is up and zk-5 is up"));
    let output = rehearsal(&["check", "--json", &file, "missing.toml"]);
    assert_eq!((output.code, output.err.as_str()), (Some(3), ""));
    let found = json_lines(&output.out);
    assert_eq!(found.len(), 3);
    assert_eq!(found[0]["code"], "E0301");
    assert_eq!(found[0]["severity"], "error");
    assert_eq!(found[0]["file"], file);
    assert_eq!((&found[0]["line"], &found[0]["column"]), (&9.into(), &31.into()));
    assert_eq!(found[0]["end"], serde_json::json!({ "line": 9, "column": 35 }));
    assert_eq!(found[0]["label"], "unknown node");
    assert!(found[0]["help"].as_str().is_some_and(|help| help.contains("`zk-1`")));
    assert_eq!(found[1]["column"], 46);
    assert_eq!(found[2]["file"], "missing.toml");
}

#[test]
fn a_run_prints_warnings() {
    let (_directory, file) = scenario(&with_warning());
    let output = rehearsal(&["run", &file, "--json"]);
    assert_eq!(output.code, Some(1), "{}", output.out);
    assert!(output.err.starts_with("warning["), "{}", output.err);
    assert_eq!(json_lines(&output.out).len(), 1);
    let (_directory, file) = scenario(&STEADY.replace("every", "evry"));
    let output = rehearsal(&["run", &file, "--json"]);
    assert_eq!(output.code, Some(3));
    assert_eq!(json_lines(&output.out)[0]["code"], "E0101");
}

#[test]
fn a_code_is_explained() {
    let output = rehearsal(&["explain", "e0107"]);
    assert_eq!((output.code, output.err.as_str()), (Some(0), ""));
    assert_has(&output.out, &["E0107 (error): unsupported version", "Wrong:", "Right:"]);
    let output = rehearsal(&["explain"]);
    assert_has(&output.out, &["\nE0504  ", "\nW0601  ", "\nZ02    ", "\nK22    "]);
    let output = rehearsal(&["explain", "E1007"]);
    assert_eq!((output.code, output.out.as_str()), (Some(3), ""));
    assert_has(
        &output.err,
        &[
            "no scenario, diagnostic code, invariant or known issue named `E1007`",
            "did you mean",
            "`E0107`",
        ],
    );
}

#[test]
fn files_are_formatted() {
    let (_directory, file) = scenario(STEADY);
    let output = rehearsal(&["fmt", "--check", &file]);
    assert_eq!((output.code, output.out), (Some(1), format!("{file}\n")));
    assert_eq!(std::fs::read_to_string(&file).expect("the file exists"), STEADY);
    assert_eq!(rehearsal(&["fmt", &file]).code, Some(0));
    let text = std::fs::read_to_string(&file).expect("the file exists");
    assert_has(&text, &["name        = \"steady\"\ndescription = ", "eventually = [{ condition"]);
    let output = rehearsal(&["fmt", "--check", &file]);
    assert_eq!((output.code, output.out.as_str()), (Some(0), ""));
    let (_directory, file) = scenario("name = \"x");
    let output = rehearsal(&["fmt", &file]);
    assert_eq!(output.code, Some(3));
    assert_has(&output.err, &["E0001", "scenario.toml:1:"]);
}

#[test]
fn the_schema_is_json() {
    let output = rehearsal(&["schema"]);
    let schema: Value = serde_json::from_str(&output.out).expect("the output is JSON");
    assert_eq!(schema["$schema"], "https://json-schema.org/draft/2020-12/schema");
}

#[test]
#[ignore = "full suite"]
fn explanations_are_json_on_request() {
    let output = rehearsal(&["explain", "Z02", "exactly-once", "stray-leader", "--json"]);
    let kinds: Vec<_> = json_lines(&output.out).iter().map(|entry| entry["kind"].clone()).collect();
    assert_eq!(kinds, ["code", "invariant", "known-issue"]);
    let output = rehearsal(&["explain", "lose-the-leader-broker-2-5", "--seed", "42", "--json"]);
    assert_eq!(json_lines(&output.out)[0]["explanation"]["events"][0]["message"], "kill kafka-1");
}

#[test]
fn checking_a_scenario_does_not_vouch_for_its_cluster_files() {
    let cluster = "scenarios/clusters/confluent-localhost-lists/docker-compose.yml";
    assert_eq!(rehearsal(&["check", cluster]).code, Some(1));
    let output = rehearsal(&["check", "lose-two-of-three-zookeepers", cluster]);
    assert_has(&output.err, &["1 scenario: ", "the cluster configuration was not checked"]);
}
