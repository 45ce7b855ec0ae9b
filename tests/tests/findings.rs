//! Regression tests for the runs saved in `scenarios/findings`, which had an incorrect or
//! unexplained result.

use report::run::Verdict;
use tests::{problems, run_scenario, scenarios, stem};

/// These findings simulate more than ten minutes each.
const LONG: [&str; 3] = [
    "leader-of-recreated-topic-in-hybrid-mode",
    "producer-connects-to-an-old-coordinator",
    "transactional-id-expires-during-connect",
];

fn assert_fixed_findings_pass(is_selected: impl Fn(&str) -> bool) {
    for path in scenarios("findings/fixed").iter().filter(|path| is_selected(stem(path))) {
        let run = run_scenario(path, 1);
        assert_eq!(run.verdict, Verdict::Pass, "{}: {}", stem(path), problems(&run));
    }
}

#[test]
fn fixed_findings_pass() {
    assert_fixed_findings_pass(|name| !LONG.contains(&name));
}

#[test]
#[ignore = "full suite"]
fn long_fixed_findings_pass() {
    assert_fixed_findings_pass(|name| LONG.contains(&name));
}

#[test]
fn former_false_passes_do_not_pass() {
    for path in scenarios("findings/false-passes") {
        assert_ne!(run_scenario(&path, 1).verdict, Verdict::Pass, "{}", stem(&path));
    }
}

/// If an open finding starts to pass, it was either fixed or masked by an unrelated change. Find
/// out which.
#[test]
#[ignore = "full suite"]
fn open_findings_do_not_pass() {
    for path in scenarios("findings/open") {
        assert_ne!(run_scenario(&path, 1).verdict, Verdict::Pass, "{}", stem(&path));
    }
}
