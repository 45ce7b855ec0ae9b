//! `rehearsal what-if` on compose files.

use super::{assert_has, json_lines, rehearsal};

/// Three ZooKeeper servers and three brokers, configured correctly.
pub const CORRECTED: &str = "scenarios/clusters/wurstmeister-corrected/docker-compose.yml";
/// The same with three standalone ZooKeeper servers instead of an ensemble.
const MISTAKEN: &str = "scenarios/clusters/wurstmeister-three-by-mistake/docker-compose.yml";

#[test]
fn the_answer_comes_without_the_scenario_which_can_be_kept() {
    let folder = tempfile::tempdir().expect("a folder");
    let kept = folder.path().join("two-zookeepers.toml").display().to_string();
    let args = ["what-if", CORRECTED, "--lose", "zk-2, zk-3", "--seed", "1"];
    let output = rehearsal(&[&args[..], &["--save", &kept]].concat());
    assert_eq!(output.code, Some(0), "{}", output.err);
    assert_has(
        &output.out,
        &[
            "What if zk-2, zk-3 (zookeeper-2, zookeeper-3) are killed?",
            "interrupted    admin commands: from the loss on",
            "keeps working  produce to orders (acks=all); consume orders",
            "docker-compose.yml:20",
        ],
    );
    assert!(!output.out.contains("[cluster]"), "{}", output.out);
    let run = rehearsal(&["run", "--quiet", "--seed", "3", &kept]);
    assert!(run.out.starts_with("PASS  two-zookeepers"), "{}{}", run.out, run.err);
    let shown = rehearsal(&[&args[..], &["--show"]].concat());
    assert_has(&shown.out, &["# Written by `rehearsal what-if", "[cluster]\nfrom = [\"scenarios/"]);
}

#[test]
fn json_is_one_object() {
    let args = ["what-if", CORRECTED, "--lose", "leader(orders-0)", "--seed", "1", "--json"];
    let output = rehearsal(&args);
    assert_eq!(output.code, Some(0), "{}", output.err);
    let answer = &json_lines(&output.out)[0];
    assert_eq!(answer["verdict"], "pass");
    let produce = &answer["interruptions"][0];
    assert_eq!(produce["operation"], "produce to orders (acks=all)");
    let longest = produce["duration_ms"][1].as_u64().expect("a number");
    assert!((12_000..24_000).contains(&longest), "{produce}");
    assert_eq!(answer["deciding_settings"][0]["setting"], "zookeeper.session.timeout.ms=18000");
}

#[test]
fn files_with_errors_are_answered_and_exit_1() {
    let output = rehearsal(&["what-if", MISTAKEN, "--lose", "zk-1", "--seed", "1"]);
    assert_eq!(output.code, Some(1), "{}{}", output.out, output.err);
    assert_has(&output.out, &["the files have errors (", "Z01"]);
}

#[test]
fn errors_that_no_simulation_shows_are_named_too() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("compose.yml").display().to_string();
    let text = "services:\n  keeper:\n    image: bitnami/zookeeper:3.8\n    \
                environment: [ALLOW_ANONYMOUS_LOGIN=yes]\n";
    std::fs::write(&file, text).expect("it can be written");
    let markdown = folder.path().join("answer.md");
    for option in [&format!("--markdown={}", markdown.display()), "--lose=keeper"] {
        let output = rehearsal(&["what-if", &file, "--seed", "1", option]);
        assert_eq!(output.code, Some(1), "{}{}", output.out, output.err);
        assert_has(&output.out, &["the files have errors (V03)"]);
    }
    assert_has(&std::fs::read_to_string(markdown).expect("it was written"), &["(V03)"]);
}
