//! Tests the runs in `tests/corpus` that must pass, or that must not pass.

use std::collections::BTreeSet;
use std::fs;

use report::run::Verdict;
use tests::{corpus, problems, root, run_scenario, run_source, stem};

/// These runs simulate more than ten minutes each.
const LONG: [&str; 3] = [
    "leader-of-recreated-topic-in-hybrid-mode",
    "producer-connects-to-an-old-coordinator",
    "transactional-id-expires-during-connect",
];

fn assert_no_false_alarm(is_selected: impl Fn(&str) -> bool) {
    for path in corpus("no-false-alarm").iter().filter(|path| is_selected(stem(path))) {
        let run = run_scenario(path, 1);
        assert_eq!(run.verdict, Verdict::Pass, "{}: {}", stem(path), problems(&run));
    }
}

#[test]
#[ignore = "full suite"]
fn correct_runs_raise_no_alarm() {
    assert_no_false_alarm(|name| !LONG.contains(&name));
}

#[test]
#[ignore = "full suite"]
fn long_correct_runs_raise_no_alarm() {
    assert_no_false_alarm(|name| LONG.contains(&name));
}

/// With three voters, the first election of this seed leads to `truncation-hides-voter-change`.
#[test]
fn a_dynamic_quorum_of_the_library_forms_without_a_known_issue() {
    let path = root().join("scenarios/library/forced-recovery-from-stale-controller.toml");
    let run = run_scenario(&path, 2_700_915);
    assert_eq!(run.verdict, Verdict::Pass, "{}", problems(&run));
}

/// What an invariant tolerates in these runs must not cover a bug in the same run.
#[test]
#[ignore = "full suite"]
fn a_bug_beside_a_tolerated_behaviour_is_found() {
    let cases = [
        (
            "paused-leader-completes-an-old-epoch",
            206_650,
            "skips-transaction-in-diff",
            "committed-write-lost",
        ),
        (
            "power-fails-just-after-a-truncation",
            101_104,
            "recovery-drops-last-batch",
            "flushed-record-lost",
        ),
        (
            "unclean-leader-is-never-confirmed",
            304_085,
            "answers-wrong-offset",
            "idempotent-once-in-order",
        ),
        (
            "deposed-leader-acknowledges-after-its-successor",
            5_043_948,
            "appends-repeated-batches",
            "idempotent-once-in-order",
        ),
        (
            "unregistered-leader-reuses-lost-offset",
            23_001,
            "acknowledges-before-replication",
            "acknowledged-before-committed",
        ),
        (
            "unclean-leader-is-an-epoch-behind",
            206_300,
            "commits-without-followers",
            "leader-isr-has-committed-records",
        ),
        (
            "records-of-a-resumed-epoch-are-revived",
            20_007_926,
            "commits-without-followers",
            "isr-has-committed-records",
        ),
        ("resent-batch-is-revived", 2, "appends-repeated-batches", "idempotent-once-in-order"),
        (
            "last-fetch-arrives-after-a-power-loss",
            9,
            "admits-followers-early",
            "isr-joined-too-early",
        ),
        (
            "recovery-point-outlives-its-replica",
            22_012_560,
            "recovery-drops-last-batch",
            "flushed-record-lost",
        ),
        (
            "isr-write-arrives-after-the-session-expired",
            22_012_089,
            "commits-without-followers",
            "isr-has-committed-records",
        ),
        (
            "offset-commit-awaits-its-marker",
            5_038_745,
            "loads-no-offsets",
            "group-commits-and-owners",
        ),
    ];
    for (name, seed, bug, invariant) in cases {
        let path = root().join(format!("tests/corpus/no-false-alarm/{name}.toml"));
        let source = fs::read_to_string(path).expect("the scenario exists");
        let system = if source.contains("\nbrokers ") { "kafka" } else { "zookeeper" };
        let injected = format!("[cluster]\n{system}-mechanisms = {{ injected-bugs = ['{bug}'] }}");
        let lines = source.lines().filter(|line| !line.starts_with("seed "));
        let source = Vec::from_iter(lines).join("\n").replace("[cluster]", &injected);
        let run = run_source(&source, name, seed);
        let is_found = run.violations.iter().any(|violation| violation.invariant == invariant);
        assert!(is_found, "{name}: {}", problems(&run));
    }
}

/// Lists the verdict of each scenario, with its first violation of each invariant or else its
/// reasons for being inconclusive.
fn results_in(directory: &str) -> String {
    let mut text = String::new();
    for path in corpus(directory) {
        let run = run_scenario(&path, 1);
        assert_ne!(run.verdict, Verdict::Pass, "{}", stem(&path));
        text += &format!("{}: {:?}\n", stem(&path), run.verdict);
        let mut invariants = BTreeSet::new();
        for violation in &run.violations {
            if invariants.insert(&violation.invariant) {
                text += &format!("  {}: {}\n", violation.invariant, violation.message);
            }
        }
        if run.verdict == Verdict::Inconclusive {
            for reason in &run.inconclusive_reasons {
                text += &format!("  {reason}\n");
            }
        }
    }
    text
}

#[test]
fn runs_that_must_not_pass_have_their_exact_results() {
    insta::assert_snapshot!("false_passes", results_in("no-false-pass"));
}
