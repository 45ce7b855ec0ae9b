//! Random faults: sweeps that are interrupted or divided, and failures that are saved, repeated,
//! explained and reduced.

use std::io::Read;

use super::{assert_has, command, json_lines, rehearsal, scenario};

/// Three ZooKeeper servers with a defect: a read may miss the last write.
const STALE_READS: &str = r#"
name = "stale"
duration = "20s"

[cluster]
zookeeper = 3
zookeeper-mechanisms = { injected-defects = ["serves-stale-reads"] }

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

/// Without the defect, and without the bug by which a kill can lose a DIFF before ZooKeeper 3.9.3.
fn healthy() -> String {
    let defect = r#"injected-defects = ["serves-stale-reads"]"#;
    STALE_READS.replace(defect, r#"synchronisation = "diff-sync""#)
}

#[test]
fn the_parts_of_a_sweep_add_up_to_the_whole() {
    let (folder, file) = scenario(&healthy());
    let database = |name: &str| folder.path().join(name).display().to_string();
    let whole = rehearsal(&["sweep", &file, "--seeds", "1..9"]);
    assert_has(&whole.out, &["PASS  0 of 9 runs failed: under 28 % per run, at 95 % confidence"]);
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
fn a_killed_sweep_continues_without_losing_or_repeating_a_seed() {
    let (folder, file) = scenario(&healthy());
    let database = folder.path().join("sweep.sqlite").display().to_string();
    let args = ["sweep", &file, "--seeds", "1..60", "--jobs", "1", "--database", &database];
    let mut first = command(&args).spawn().expect("it starts");
    while std::fs::metadata(&database).map_or(0, |file| file.len()) == 0 {
        std::thread::yield_now();
    }
    first.kill().expect("it is still at work");
    first.wait().expect("it was killed");
    let again = rehearsal(&args);
    assert_eq!(again.code, Some(3));
    assert_has(&again.err, &["already holds a sweep", "--resume"]);
    let resumed = rehearsal(&[&args[..], &["--resume"]].concat());
    assert_has(&resumed.out, &["0 of 60 runs failed"]);
    std::fs::write(&file, healthy().replace("10s", "11s")).expect("it is writable");
    let changed = rehearsal(&[&args[..], &["--resume"]].concat());
    assert_has(&changed.err, &["`stale` has changed since the sweep began"]);
}

#[test]
fn a_failure_is_saved_repeated_explained_and_reduced() {
    let (folder, file) = scenario(STALE_READS);
    let path = |name: &str| folder.path().join(name).display().to_string();
    let saved = path("saved.toml");
    let shrunk = path("shrunk.toml");
    let found = rehearsal(&["run", &file, "--chaos", "--seed", "3", "--save", &saved]);
    assert_eq!(found.code, Some(1), "{}", found.out);
    assert_has(&found.out, &["consistent-znode-reads", "--chaos"]);

    let replayed = rehearsal(&["run", &saved]);
    assert_eq!(replayed.code, Some(1));
    assert_has(&replayed.err, &["is the run that was saved"]);
    let explained = rehearsal(&["explain", &saved]);
    assert_has(&explained.err, &["first shrunk"]);
    assert_has(&explained.out, &["Why consistent-znode-reads failed", "caused by   no step"]);

    let reduced = rehearsal(&["shrink", &saved, "--save", &shrunk, "--json"]);
    assert_eq!(json_lines(&reduced.out)[0]["steps"], 0);
    assert_has(&reduced.err, &["still fails with 0 of"]);
    assert_eq!(rehearsal(&["run", &shrunk, "--twice"]).code, Some(1));
    let mut text = String::new();
    let file = std::fs::File::open(&shrunk).and_then(|mut file| file.read_to_string(&mut text));
    file.expect("it was written");
    let clients = text.matches("[[clients]]").count();
    assert!(clients == 1 && !text.contains("timeline"), "{text}");

    let other = text.replace("fingerprint = \"", "fingerprint = \"0");
    std::fs::write(&shrunk, other).expect("it is writable");
    let changed = rehearsal(&["run", &shrunk, "--twice"]);
    assert_eq!(changed.code, Some(4), "{}", changed.out);
    assert_has(&changed.err, &["is not the run that was saved"]);
}

/// Every use of chance has a random stream of its own.
#[test]
fn without_one_fault_everything_before_it_stays_the_same() {
    let timeline = |steps: &str| {
        healthy().replace("[chaos]", &format!("[timeline]\nsteps = [{steps}]\n[chaos]"))
    };
    let first = r#"{ id = "a", at = "6s", do = "kill", nodes = "any 1 of zk-*" }"#;
    let second = r#"{ id = "b", at = "12s", do = "pause", nodes = "any 1 of zk-*" }"#;
    let (_both_folder, both) = scenario(&timeline(&format!("{first}, {second}")));
    let (_one_folder, one) = scenario(&timeline(first));
    let events_before_12_s = |file: &str| {
        let trace = format!("{file}.jsonl");
        rehearsal(&["run", file, "--seed", "5", "--trace", &trace]);
        let mut steps = json_lines(&std::fs::read_to_string(trace).expect("it was written"));
        steps.retain(|step| step["at"].as_u64().is_some_and(|at| at < 12_000_000));
        steps
    };
    let events = events_before_12_s(&both);
    assert!(events.len() > 100 && events == events_before_12_s(&one));
}

#[test]
fn a_known_behaviour_is_named_and_fails_only_if_it_is_denied() {
    let lost = include_str!("../../../../failing/recovery--min-isr-changed-without-a-leader.toml");
    let (folder, file) = scenario(lost);
    let refused = rehearsal(&["run", &file]);
    assert_eq!(refused.code, Some(1));
    assert_has(&refused.out, &["Known behaviour: min-isr-change-erases-elr", "To accept it"]);

    std::fs::write(&file, format!("{lost}known = [\"min-isr-change-erases-elr\"]\n"))
        .expect("it is writable");
    let path = |name: &str| folder.path().join(name).display().to_string();
    let junit = path("junit.xml");
    let markdown = path("sweep.md");
    let twice = ["run", &file, "--seeds", "1..2"];
    let passed = rehearsal(&[&twice[..], &["--junit", &junit, "--markdown", &markdown]].concat());
    assert_eq!(passed.code, Some(0), "{}", passed.out);
    let read = |path| std::fs::read_to_string(path).expect("it was written");
    for text in [passed.out, read(&junit), read(&markdown)] {
        let facts = ["min-isr-change-erases-elr", "maybeClearElr", "seen on real Kafka 4.1.2"];
        assert_has(&text, &facts);
    }
    let denied = rehearsal(&[&twice[..], &["--deny", "known"]].concat());
    assert_eq!(denied.code, Some(1));
    assert_has(&denied.out, &["2 runs: 2 failed", "--seed 1 --deny known"]);
}

#[test]
fn a_shrunk_run_on_imported_files_runs_in_another_directory() {
    let (folder, file) = scenario(STALE_READS);
    let shrunk = folder.path().join("shrunk.toml").display().to_string();
    let cluster = "../../clusters/wurstmeister-corrected/docker-compose.yml";
    let mut shrink =
        command(&["shrink", &file, "--chaos", "--save", &shrunk, "--cluster", cluster]);
    let reduced = shrink.current_dir(env!("CARGO_MANIFEST_DIR")).output().expect("it starts");
    assert_has(&String::from_utf8_lossy(&reduced.stderr), &["still fails"]);
    let replayed = command(&["run", &shrunk, "--twice"]).current_dir(folder.path()).output();
    assert_eq!(replayed.expect("it starts").status.code(), Some(1));
}
