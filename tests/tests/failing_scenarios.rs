//! Every check can fail: `scenarios/failing` contains a scenario for each of them. (`determinism`
//! tests that the library passes.)
//!
//! To run the library with more seeds: `cargo run --release -- run --seeds 1..50
//! scenarios/library/*.toml`.

use std::fs;
use std::time::Duration;

use explore::chaos::ChaosSource;
use report::run::Verdict;
use runner::check_list;
use tests::{check_named, problems, root, run_scenario, scenarios, stem};

#[test]
fn every_failing_scenario_fails_the_check_it_is_named_after() {
    let mut wrong = Vec::new();
    for path in scenarios("failing") {
        let name = stem(&path);
        let check = check_named(stem(&path));
        let run = run_scenario(&path, 1);
        // A planted defect must not pass for a known behaviour of Kafka.
        let is_planted = fs::read_to_string(&path).is_ok_and(|it| it.contains("injected-defects"));
        let mut violations = run.violations.iter().filter(|one| one.check == check);
        let caught = violations.any(|one| !is_planted || one.kind.known().is_none());
        if run.verdict != Verdict::Fail || !caught {
            wrong.push(format!("{name}: {check} did not fail\n{}", problems(&run)));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn random_faults_leave_out_members_that_the_timeline_would_add() {
    let path = root().join("scenarios/library/more-members-than-partitions.toml");
    let (script, cluster) = tests::load(&path);
    let source = ChaosSource::Scenario(script.into(), cluster.into());
    for seed in 1..=12 {
        let (drawn, _) = source.draw(seed).expect("all its nodes exist");
        let text = drawn.to_toml();
        assert!(text.contains("add-members") || !text.contains("worker-3"), "{text}");
    }
}

#[test]
fn every_check_has_a_failing_scenario() {
    let failing = scenarios("failing");
    let checks = check_list::invariants().map(|check| check.name);
    let has_scenario = |name: &str| failing.iter().any(|path| check_named(stem(path)) == name);
    let missing: Vec<_> = checks.filter(|name| !has_scenario(name)).collect();
    assert!(missing.is_empty(), "{missing:?}");
}

/// Broker 4 is in sync for `orders`, and fetches it together with the backlog of `big`.
#[test]
fn a_slow_reassignment_fails_no_check() {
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
    assert_eq!(run.verdict, Verdict::Pass, "{}", problems(&run));
    assert!(run.clients.iter().any(|client| client.longest_wait > Duration::from_secs(6)));
}
