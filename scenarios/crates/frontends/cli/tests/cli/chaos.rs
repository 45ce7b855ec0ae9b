//! Random faults: interrupting and sharding sweeps, and saving, replaying, explaining and shrinking
//! failures.

use std::io::Read;

use super::{assert_has, command, json_lines, rehearsal, scenario};

/// Three ZooKeeper servers with an injected bug that lets a read miss the latest write.
const STALE_READS: &str = r#"
name = "stale"
duration = "20s"

[cluster]
zookeeper = 3
zookeeper-mechanisms = { injected-bugs = ["serves-stale-reads"] }

[[clients]]
id = "w1"
write = { path = "/app", every = "100ms" }

[[clients]]
id = "l1"
lock = { path = "/lock" }

[chaos]
faults = ["kill", "pause"]
lasts = "10s"
"#;

/// The same scenario without the injected bug, and without the real bug in ZooKeeper before 3.9.3
/// that can lose a DIFF sync when a server is killed.
fn healthy() -> String {
    let injected_bug = r#"injected-bugs = ["serves-stale-reads"]"#;
    STALE_READS.replace(injected_bug, r#"synchronisation = "diff-sync""#)
}

#[test]
fn a_sweep_reports_the_errors_in_the_cluster_files() {
    let cluster = "scenarios/clusters/debezium-one-id/docker-compose.yml";
    assert_has(&rehearsal(&["sweep", cluster, "--seeds", "1..1"]).out, &["FAIL", "K10"]);
}

#[test]
#[ignore = "full suite"]
fn a_resumed_sweep_does_not_count_runs_under_two_names() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let database = directory.path().join("sweep.db").display().to_string();
    let args = ["sweep", "lose-the-leader-broker", "--seeds", "1..1", "--database", &database];
    rehearsal(&args);
    let resumed = rehearsal(&[&args[..], &["--resume", "--kafka-version", "4.4-kraft"]].concat());
    assert_has(&resumed.err, &["which this sweep does not include"]);
}

#[test]
fn combined_shards_match_an_unsharded_sweep() {
    let (directory, file) = scenario(&healthy());
    let database = |name: &str| directory.path().join(name).display().to_string();
    let whole = rehearsal(&["sweep", &file, "--seeds", "1..9"]);
    assert_has(
        &whole.out,
        &["PASS  0 of 9 runs failed (failure rate below 29 % at 95 % confidence)"],
    );
    let parts = [("1/2", database("a")), ("2/2", database("b"))];
    for (part, database) in &parts {
        let ran = rehearsal(&[
            "sweep",
            &file,
            "--seeds",
            "1..9",
            "--shard",
            part,
            "--database",
            database,
        ]);
        assert_eq!(ran.code, Some(0), "{}", ran.err);
    }
    let combined = rehearsal(&["sweep", "--combine", &parts[0].1, &parts[1].1]);
    assert_eq!(combined.out.lines().next(), whole.out.lines().next());
    let json = rehearsal(&["sweep", "--combine", &parts[0].1, &parts[1].1, "--json"]);
    let json = &json_lines(&json.out)[0];
    assert_eq!((&json["verdict"], &json["runs"]), (&"pass".into(), &9.into()));

    let half = rehearsal(&["sweep", "--combine", &parts[0].1, &parts[0].1]);
    assert_has(&half.out, &["INCONCLUSIVE  0 of 5 runs failed; shard 2/2 is missing"]);
    let short = database("c");
    rehearsal(&["sweep", &file, "--seeds", "1..9999", "--time-limit", "1ms", "--database", &short]);
    let unfinished = rehearsal(&["sweep", "--combine", &parts[0].1, &parts[1].1, &short]);
    assert_has(&unfinished.out, &["INCONCLUSIVE", "is unfinished"]);
}

#[test]
#[ignore = "full suite"]
fn a_killed_sweep_resumes_without_losing_or_duplicating_seeds() {
    let (directory, file) = scenario(&healthy());
    let database = directory.path().join("sweep.sqlite").display().to_string();
    let args = ["sweep", &file, "--seeds", "1..60", "--jobs", "1", "--database", &database];
    let mut first = command(&args).spawn().expect("the command starts");
    while std::fs::metadata(&database).map_or(0, |file| file.len()) == 0 {
        std::thread::yield_now();
    }
    first.kill().expect("the process is still running");
    first.wait().expect("the process exits");
    let again = rehearsal(&args);
    assert_eq!(again.code, Some(3));
    assert_has(&again.err, &["already contains a sweep", "--resume"]);
    let resumed = rehearsal(&[&args[..], &["--resume"]].concat());
    assert_has(&resumed.out, &["0 of 60 runs failed"]);
    std::fs::write(&file, healthy().replace("10s", "11s")).expect("the file is writable");
    let changed = rehearsal(&[&args[..], &["--resume"]].concat());
    assert_has(&changed.err, &["`stale` or its options have changed since the sweep started"]);
}

#[test]
fn a_failure_is_saved_replayed_explained_and_shrunk() {
    let (directory, file) = scenario(STALE_READS);
    let path = |name: &str| directory.path().join(name).display().to_string();
    let saved = path("saved.toml");
    let shrunk = path("shrunk.toml");
    let found = rehearsal(&["run", &file, "--chaos", "--seed", "3", "--save", &saved]);
    assert_eq!(found.code, Some(1), "{}", found.out);
    assert_has(&found.out, &["consistent-znode-reads", "--chaos"]);

    let replayed = rehearsal(&["run", &saved]);
    assert_eq!(replayed.code, Some(1));
    assert_has(&replayed.err, &["matches the saved run"]);
    let explained = rehearsal(&["explain", &saved]);
    assert_has(&explained.err, &["The run was first shrunk from"]);
    assert_has(
        &explained.out,
        &["Cause of the consistent-znode-reads failure", "serves clients as a standalone server"],
    );

    let reduced = rehearsal(&["shrink", &saved, "--save", &shrunk, "--json"]);
    assert_eq!(json_lines(&reduced.out)[0]["steps"], 0);
    assert_has(&reduced.err, &[" to 0 steps in "]);
    assert_eq!(rehearsal(&["run", &shrunk, "--twice"]).code, Some(1));
    let mut text = String::new();
    let file = std::fs::File::open(&shrunk).and_then(|mut file| file.read_to_string(&mut text));
    file.expect("the file was written");
    let clients = text.matches("[[clients]]").count();
    assert!(clients == 1 && !text.contains("timeline"), "{text}");

    let other = text.replace("fingerprint = \"", "fingerprint = \"0");
    std::fs::write(&shrunk, other).expect("the file is writable");
    let changed = rehearsal(&["run", &shrunk, "--twice"]);
    assert_eq!(changed.code, Some(4), "{}", changed.out);
    assert_has(&changed.out, &["differs from the saved run", "does not repeat the saved"]);
}

/// Each source of randomness has its own RNG stream.
#[test]
fn removing_a_fault_does_not_change_earlier_events() {
    let timeline = |steps: &str| {
        healthy().replace("[chaos]", &format!("[timeline]\nsteps = [{steps}]\n[chaos]"))
    };
    let first = r#"{ id = "a", at = "6s", do = "kill", nodes = "any 1 of zk-*" }"#;
    let second = r#"{ id = "b", at = "12s", do = "pause", nodes = "any 1 of zk-*" }"#;
    let (_both_directory, both) = scenario(&timeline(&format!("{first}, {second}")));
    let (_one_directory, one) = scenario(&timeline(first));
    let events_before_12_s = |file: &str| {
        let trace = format!("{file}.jsonl");
        rehearsal(&["run", file, "--seed", "5", "--trace", &trace]);
        let mut steps = json_lines(&std::fs::read_to_string(trace).expect("the file was written"));
        steps.retain(|step| step["at"].as_u64().is_some_and(|at| at < 12_000_000));
        steps
    };
    let events = events_before_12_s(&both);
    assert!(events.len() > 100 && events == events_before_12_s(&one));
}

#[test]
#[ignore = "full suite"]
fn a_known_issue_is_named_and_fails_only_if_it_is_denied() {
    let lost = include_str!(
        "../../../../../../tests/corpus/failing/recovery--min-isr-changed-without-a-leader.toml"
    );
    let (directory, file) = scenario(lost);
    let rejected = rehearsal(&["run", &file]);
    assert_eq!(rejected.code, Some(1));
    assert_has(&rejected.out, &["Known issue: min-isr-change-erases-elr", "To accept it"]);

    std::fs::write(&file, format!("{lost}known-issues = [\"min-isr-change-erases-elr\"]\n"))
        .expect("the file is writable");
    let path = |name: &str| directory.path().join(name).display().to_string();
    let junit = path("junit.xml");
    let markdown = path("sweep.md");
    let twice = ["run", &file, "--seeds", "1..2"];
    let passed = rehearsal(&[&twice[..], &["--junit", &junit, "--markdown", &markdown]].concat());
    assert_eq!(passed.code, Some(0), "{}", passed.out);
    let read = |path| std::fs::read_to_string(path).expect("the file was written");
    for text in [passed.out, read(&junit), read(&markdown)] {
        let facts =
            ["min-isr-change-erases-elr", "maybeClearElr", "reproduced on real Kafka 4.1.2"];
        assert_has(&text, &facts);
    }
    let denied = rehearsal(&[&twice[..], &["--deny", "known-issues"]].concat());
    assert_eq!(denied.code, Some(1));
    assert_has(&denied.out, &["2 runs: 2 failed", "--seed 1 --deny known-issues"]);
}

#[test]
fn a_shrunk_run_on_imported_files_runs_in_another_directory() {
    let (directory, file) = scenario(STALE_READS);
    let shrunk = directory.path().join("shrunk.toml").display().to_string();
    let cluster = "../../../clusters/wurstmeister-corrected/docker-compose.yml";
    let mut shrink =
        command(&["shrink", &file, "--chaos", "--save", &shrunk, "--cluster", cluster]);
    let reduced =
        shrink.current_dir(env!("CARGO_MANIFEST_DIR")).output().expect("the command starts");
    assert_has(&String::from_utf8_lossy(&reduced.stderr), &["Shrunk from "]);
    let mut replay = command(&["run", &shrunk, "--twice", "--allow-read"]);
    let replayed = replay.arg(crate::root()).current_dir(directory.path()).output();
    assert_eq!(replayed.expect("the command starts").status.code(), Some(1));
}
