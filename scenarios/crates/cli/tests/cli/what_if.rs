//! `rehearsal what-if` on compose files.

use super::{assert_has, json_lines, rehearsal};

/// Three ZooKeeper servers and three brokers, configured correctly.
pub const CORRECTED: &str = "scenarios/clusters/wurstmeister-corrected/docker-compose.yml";
/// The same with three standalone ZooKeeper servers instead of an ensemble.
const MISTAKEN: &str = "scenarios/clusters/wurstmeister-three-by-mistake/docker-compose.yml";
/// Six brokers in three zones. `invoices` does not survive zone a, and `payments` no broker.
const SNAPSHOT: &str = "scenarios/clusters/snapshot-three-zones/cluster.yaml";

#[test]
#[ignore = "full suite"]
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

#[test]
#[ignore = "full suite"]
fn the_gate_fails_until_the_fixes_are_applied() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = |name: &str| folder.path().join(name).display().to_string();
    let ask = |args: &[&str]| rehearsal(&[&["what-if", "--seed", "1", SNAPSHOT], args].concat());
    let failed = ask(&["--must-survive", "any zone"]);
    assert_eq!(failed.code, Some(1), "{}{}", failed.out, failed.err);
    assert_has(&failed.out, &["FAIL", "zone(a)", "invoices: writing stops on partition 0 of 2"]);
    assert_eq!(ask(&["--must-survive", "any zone", "--only-topics", "ord*"]).code, Some(0));
    let pause = ["--must-survive", "any zone", "--only-topics", "orders", "--longest-pause", "3s"];
    assert_eq!(ask(&pause).code, Some(1));

    let fixed = ask(&["--lose", "any zone", "--fix", &path(""), "--html", &path("page.html")]);
    assert_has(&fixed.out, &["invoices: spread the replicas over the zones (1 replica to copy)"]);
    assert_has(&std::fs::read_to_string(path("page.html")).expect("a page"), &["Mend first"]);
    let (moves, script) = (path("reassignment.json"), path("configs.sh"));
    let passed = ask(&[&moves, &script, "--must-survive", "any zone"]);
    assert_eq!(passed.code, Some(0), "{}{}", passed.out, passed.err);
    let compared = ask(&[&moves, "--lose", "any zone", "--before", SNAPSHOT]);
    assert_has(&compared.out, &["only before, writing stops for invoices if you lose any zone"]);
}

#[test]
fn a_baseline_allows_what_is_known_and_what_is_better_but_nothing_worse() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = |name: &str| folder.path().join(name).display().to_string();
    let gate = ["--seed", "1", "--must-survive", "any zone", "--baseline", &path("known.json")];
    let ask = |args: &[&str]| rehearsal(&[&["what-if", SNAPSHOT], args, &gate].concat());
    assert_eq!(ask(&[]).code, Some(3), "there is no baseline yet");
    assert_eq!(ask(&["--update-baseline"]).code, Some(0));
    for (partition, replicas, code) in [(0, "[1, 3, 2]", 0), (1, "[3, 6, 5]", 1)] {
        let entry =
            format!(r#""topic": "invoices", "partition": {partition}, "replicas": {replicas}"#);
        let moves = format!(r#"{{"version": 1, "partitions": [{{{entry}}}]}}"#);
        std::fs::write(path("moves.json"), moves).expect("it can be written");
        let output = ask(&[&path("moves.json")]);
        assert_eq!(output.code, Some(code), "{}{}", output.out, output.err);
    }
}

#[test]
fn a_broker_may_be_restarted_unless_a_partition_needs_it() {
    let ask = |node| rehearsal(&["what-if", SNAPSHOT, "--seed", "1", "--may-restart", node]);
    let refused = ask("kafka-2");
    assert_eq!(refused.code, Some(1));
    assert_has(&refused.out, &["NO", "payments: writing stops on its only partition"]);
    let allowed = ask("kafka-1");
    assert_eq!(allowed.code, Some(0), "{}", allowed.out);
}

#[test]
fn the_headline_does_not_merge_topics_that_different_losses_stop() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("cluster.toml");
    let cluster = "[cluster]\ncontrollers = 1\nbrokers = 2\ntopics = [\
                   { name = 'strict', replicas = [[1, 2]], min-insync-replicas = 2 }, \
                   { name = 'single', replicas = [[1]] }]";
    std::fs::write(&file, cluster).expect("it is writable");
    let output = rehearsal(&["what-if", &file.display().to_string(), "--lose", "any broker"]);
    let words = output.out.split_whitespace().collect::<Vec<_>>().join(" ");
    assert_has(&words, &["for single if you lose kafka-1, and for strict if you lose any broker"]);
}
