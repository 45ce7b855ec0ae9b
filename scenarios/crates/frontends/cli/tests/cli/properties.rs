//! `sweep FILE` searches for a fault that breaks the file's expectations.

use super::{Finished, assert_has, command, json_lines, rehearsal, run, scenario};

const TEXTBOOK: &str = "
name = 'orders'
duration = '60s'
clients = [
  { id = 'shop', produce = { topic = 'orders', rate = '2/s', acks = 'all' } },
  { id = 'worker', consume = { topic = 'orders', group-id = 'billing' } },
]
timeline.steps = [{ id = 'down', at = '20s', do = 'kill', nodes = 'kafka-1' }]
[cluster]
controllers = 3
combined = true
topics = [{ name = 'orders', replication-factor = 3, min-insync-replicas = 2 }]
kafka-config = { 'offsets.topic.num.partitions' = 1, 'offsets.topic.replication.factor' = 3 }
[expect]
no-data-loss = true
max-outage = '60s'
finally = ['victims(down) is down']
";

/// Sweeps a scenario in its own temporary directory.
fn sweep(text: &str, options: &[&str]) -> (tempfile::TempDir, Finished) {
    let (directory, file) = scenario(text);
    let finished = run(command(&["sweep", &file]).args(options).current_dir(&directory));
    (directory, finished)
}

#[test]
#[ignore = "full suite"]
fn a_sweep_continues_without_an_unsupported_scenario_but_does_not_pass() {
    let (_directory, other) = scenario(
        "name = 'other'\nduration = '9s'\n\
         cluster = { controllers = 1, brokers = 1, features = { 'group.version' = 0 } }",
    );
    let (_, swept) = sweep(TEXTBOOK, &[&other, "--seed", "1"]);
    assert_eq!(swept.code, Some(2), "{}", swept.out);
    assert_has(&swept.out, &["0 of 1 run failed", "Not run: other"]);
}

#[test]
fn a_passing_sweep_says_what_it_tested() {
    let (_, swept) = sweep(TEXTBOOK, &["--seeds", "1..5"]);
    assert_eq!(swept.code, Some(0), "{}", swept.out);
    let parts = [
        "Property        no-data-loss; max-outage 60s\n",
        "Faults          one host at a time (of 3)",
        "Not applicable  finally victims(down) is down",
        "had an outage (first: seed 1)",
    ];
    assert_has(&swept.out, &parts);
}

#[test]
#[ignore = "full suite"]
fn each_classic_weakness_gives_a_counterexample_with_one_fault() {
    for (weak, mitigation) in [
        (
            TEXTBOOK.replace("factor = 3, min-insync-replicas = 2", "factor = 1"),
            "replication-factor=3",
        ),
        (TEXTBOOK.replace("'all'", "1"), "acks=all"),
        (TEXTBOOK.replace("replicas = 2", "replicas = 3"), "min.insync.replicas=2"),
        (TEXTBOOK.replace("replicas = 2", "replicas = 1").replace("= 3", "= 2"), "3 controllers"),
        (TEXTBOOK.replace("factor' = 3", "factor' = 1"), "offsets.topic.replication.factor=3"),
    ] {
        let (directory, swept) = sweep(&weak, &["--json", "--html", "sweep.html"]);
        assert_eq!(swept.code, Some(1), "{weak}{}", swept.err);
        let [_, found] = &json_lines(&swept.out)[..] else { panic!("{}", swept.out) };
        let page = std::fs::read_to_string(directory.path().join("sweep.html")).expect("a page");
        assert_has(&page, &["<dt>replay</dt>", "<h2>Counterexample"]);

        let file = directory.path().join(found["file"].as_str().expect("it was saved"));
        let saved = std::fs::read_to_string(&file).expect("the file exists");
        assert_eq!(saved.matches(" for = ").count(), 1, "{saved}");
        let replay = rehearsal(&["run", "--verbose", &file.display().to_string()]);
        assert_eq!(replay.code, Some(1), "{saved}");
        assert_has(
            &replay.out,
            &[mitigation, found["run"]["fingerprint"].as_str().expect("a fingerprint")],
        );
    }
}

#[test]
#[ignore = "full suite"]
fn an_unexplained_violation_has_its_own_exit_code_and_is_saved() {
    // After an error, a follower waits for longer than the recovery phase lasts.
    let slow = TEXTBOOK
        .replace("combined = true", "brokers = 3")
        .replace("kafka-config = {", "kafka-config = { 'replica.fetch.backoff.ms' = 600000,")
        .replace("[cluster]", "chaos = { faults = ['stop'], nodes = 'kafka-1' }\n[cluster]")
        .replace("max-outage = '60s'", "");
    let (directory, swept) =
        sweep(&slow, &["--seed", "5", "--findings", "found", "--shrink-time", "0s"]);
    assert_eq!(swept.code, Some(5), "{}", swept.out);
    let saved = swept.err.lines().find_map(|line| line.strip_prefix("  saved "));
    let replay = ["run", "--quiet", "--twice", saved.expect("the finding was saved")];
    assert_eq!(run(command(&replay).current_dir(&directory)).code, Some(1));
}

#[test]
#[ignore = "full suite"]
fn the_recovery_phase_waits_for_a_slow_shutdown() {
    let slow = TEXTBOOK
        .replace("combined = true", "brokers = 3\nbroker-stop-time = '3m'")
        .replace("[cluster]", "chaos = { faults = ['stop'], nodes = 'kafka-1' }\n[cluster]")
        .replace("max-outage = '60s'", "");
    let (_directory, swept) = sweep(&slow, &["--seed", "5"]);
    assert_eq!(swept.code, Some(0), "{}", swept.out);
}

#[test]
#[ignore = "full suite"]
fn the_verdict_line_of_every_command_mentions_a_loss() {
    let lossy = "tests/corpus/no-false-alarm/resent-batch-is-revived.toml";
    assert_has(&run(&mut command(&["explain", lossy])).out, &["PASS", "lost: "]);
    let unknown = "tests/corpus/no-false-pass/all-replicas-lose-power.toml";
    let both = run(&mut command(&["run", unknown, "--seeds", "1..2"]));
    assert_has(&both.out, &["2 runs may have lost records"]);
}

#[test]
#[ignore = "full suite"]
fn a_counterexample_never_replaces_a_file_of_the_user() {
    let weak = TEXTBOOK.replace("'60s'\nfinally", "'1s'\nfinally");
    let (directory, file) = scenario(&weak);
    let mine = directory.path().join("orders-seed-1.toml");
    std::fs::write(&mine, "mine").expect("the directory is writable");
    for (options, code) in [(&["--save", "orders-seed-1.toml"][..], 3), (&[], 1)] {
        let swept =
            run(command(&["sweep", &file, "--seed", "1"]).args(options).current_dir(&directory));
        assert_eq!(swept.code, Some(code), "{}", swept.err);
        assert_eq!(std::fs::read_to_string(&mine).expect("the file exists"), "mine");
    }
}

#[test]
fn faults_cannot_be_limited_to_a_role() {
    let (_, swept) = sweep(&format!("{TEXTBOOK}[chaos]\nnodes = 'controller.followers'"), &[]);
    assert_eq!(swept.code, Some(3));
    assert_has(&swept.err, &["depends on the run"]);
}

#[test]
fn a_sweep_that_tests_none_of_the_expectations_is_inconclusive() {
    let text = TEXTBOOK.replace("no-data-loss = true\nmax-outage = '60s'", "");
    let (_, swept) = sweep(&text, &["--seed", "1"]);
    assert_eq!(swept.code, Some(2), "{}", swept.out);
    assert_has(&swept.out, &["no expectation applies"]);
}
