//! Every invariant can be violated: `tests/corpus/failing` contains a scenario for each. (The
//! `determinism` module tests that the library scenarios pass.)
//!
//! To run the library with more seeds: `cargo run --release -- run --seeds 1..50
//! scenarios/library/*.toml`.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use explore::chaos::ChaosSource;
use report::run::Verdict;
use runner::invariant_list;
use tests::{corpus, invariant_named, problems, root, run_scenario, run_source, stem};

#[test]
fn every_invariant_is_violated_by_its_first_scenario() {
    let mut paths = corpus("failing");
    paths.dedup_by_key(|path| invariant_named(stem(path)).to_owned());
    assert_violate_their_invariants(paths);
}

#[test]
#[ignore = "full suite"]
fn every_failing_scenario_violates_the_invariant_it_is_named_after() {
    assert_violate_their_invariants(corpus("failing"));
}

/// The invariant skips the segments that the cleaner has replaced, but not the later ones.
#[test]
#[ignore = "full suite"]
fn an_early_recovery_point_is_caught_in_a_compacted_log() {
    let source = include_str!(
        "../corpus/failing/checkpoint-ahead-of-log--advances-recovery-point-before-sync.toml"
    );
    let source = source
        .replace("= 5000 }", "= 5000, 'cleanup.policy' = 'compact' }")
        .replace("= 500 }", "= 500, 'log.cleaner.backoff.ms' = 5000 }")
        .replace("acks = ", "keys = 5, acks = ");
    let run = run_source(&source, "test", 1);
    assert!(run.coverage_points.iter().any(|point| point == "log-compacted"));
    assert_eq!(run.violations[0].invariant, "checkpoint-ahead-of-log");
}

fn assert_violate_their_invariants(paths: Vec<PathBuf>) {
    let mut failures = Vec::new();
    for path in paths {
        let name = stem(&path);
        let invariant = invariant_named(stem(&path));
        let run = run_scenario(&path, 1);
        // An injected bug must not be classified as a known Kafka issue.
        let has_injected_bug =
            fs::read_to_string(&path).is_ok_and(|source| source.contains("injected-bugs"));
        let mut violations =
            run.violations.iter().filter(|violation| violation.invariant == invariant);
        let caught =
            violations.any(|violation| !has_injected_bug || violation.kind.known().is_none());
        if run.verdict != Verdict::Fail || !caught {
            failures.push(format!("{name}: {invariant} was not violated\n{}", problems(&run)));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn random_faults_do_not_target_members_that_were_never_added() {
    let path = root().join("scenarios/library/more-members-than-partitions.toml");
    let (scenario, cluster) = tests::load(&path);
    let source = ChaosSource::Scenario(scenario.into(), cluster.into());
    for seed in 1..=12 {
        let (generated, _) = source.generate(seed).expect("all referenced nodes exist");
        let text = generated.to_toml();
        assert!(text.contains("add-members") || !text.contains("worker-3"), "{text}");
    }
}

#[test]
fn every_invariant_has_a_failing_scenario() {
    let failing = corpus("failing");
    let invariants = invariant_list::invariants().map(|invariant| invariant.id);
    let has_scenario = |name: &str| failing.iter().any(|path| invariant_named(stem(path)) == name);
    let missing: Vec<_> = invariants.filter(|name| !has_scenario(name.as_str())).collect();
    assert!(missing.is_empty(), "{missing:?}");
}

/// Broker 4 is in the ISR of `orders`, and fetches that topic together with the backlog of `big`.
#[test]
fn a_slow_reassignment_violates_no_invariant() {
    let each = |replicas: &str| format!("[{}]", [replicas; 12].join(", "));
    let before = each("[1, 2, 3]");
    let after = each("[1, 2, 4]");
    let source = format!(
        r#"
        name = "slow-reassignment"
        duration = "60s"
        [cluster]
        zookeeper = 1
        brokers = 4
        link-speed = 1250000
        topics = [{{ name = "big", replicas = {before} }}, {{ name = "orders", replicas = [[1, 2, 4]] }}]
        [[clients]]
        id = "filler"
        produce = {{ topic = "big", rate = "10/s", bytes = 40000 }}
        [[clients]]
        id = "shop"
        produce = {{ topic = "orders" }}
        [timeline]
        steps = [{{ at = "45s", do = "reassign-partitions", topic = "big", replicas = {after} }}]
        "#
    );
    let run = tests::run_source(&source, "slow-reassignment", 1);
    assert_eq!(tests::allowing_outages(&run).verdict, Verdict::Pass, "{}", problems(&run));
    assert!(run.clients.iter().any(|client| client.longest_wait > Duration::from_secs(6)));
}
