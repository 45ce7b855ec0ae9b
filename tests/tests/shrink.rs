//! The scenario that `shrink` writes must run, and must fail in the same way as the original run.

use std::fs;

use cluster::Cluster;
use explore::chaos::ChaosSource;
use explore::shrink::shrink;
use rehearsal::{Run, TargetCluster, Verdict};
use runner::Case;
use scenario::Scenario;
use tests::{root, seeds_or};

fn load(source: &str, file: &str) -> (Scenario, Cluster) {
    let scenario =
        scenario::parse(source, file).unwrap_or_else(|_| panic!("invalid scenario:\n{source}"));
    let cluster = TargetCluster::FromScenario.resolve(&scenario);
    (scenario, cluster.unwrap_or_else(|error| panic!("{error}\n{source}")))
}

fn run(scenario: &Scenario, cluster: &Cluster, seed: u64) -> Run {
    Case::new(scenario, cluster, seed).run()
}

/// Shrinks a run, then runs the result as if it were a file in another directory. Returns the
/// shrunk scenario's source.
fn assert_same_failure(scenario: &Scenario, cluster: &Cluster, seed: u64) -> String {
    let before = run(scenario, cluster, seed);
    let before = before.main_violation().expect("the run has a violation");
    let text =
        shrink(scenario, cluster, seed, &mut |_| {}).expect("the run fails").scenario.to_toml();
    let (scenario, cluster) = load(&text, "elsewhere/shrunk.toml");
    let after = run(&scenario, &cluster, scenario.seed.expect("the shrunk scenario has a seed"));
    assert_eq!(
        (after.verdict, Some(&after.fingerprint)),
        (Verdict::Fail, scenario.fingerprint.as_ref())
    );
    let after = after.main_violation().expect("the run fails");
    assert_eq!(after.identity(), before.identity(), "{text}");
    text
}

#[test]
#[ignore = "full suite"]
fn shrinking_preserves_the_failure_of_an_injected_bug() {
    for seed in seeds_or(1..=2) {
        let (mut scenario, _) =
            ChaosSource::Default.generate(seed).expect("the default cluster needs no files");
        let mechanisms = &mut scenario.cluster_section.kafka_mechanisms;
        mechanisms.set("injected-bugs", "answers-wrong-offset").expect("the injected bug exists");
        let cluster = scenario.build_cluster(None).expect("the scenario defines its own cluster");
        assert_same_failure(&scenario, &cluster, seed);
    }
}

#[test]
fn shrinking_preserves_an_accepted_known_issue() {
    let path =
        root().join("tests/corpus/failing/isr-has-committed-records--removed-replica-in-elr.toml");
    let source = fs::read_to_string(path).expect("the scenario file is readable")
        + "known-issues = [\"*\"]\n";
    let (scenario, cluster) = load(&source, "known");
    assert_same_failure(&scenario, &cluster, 1);
}

/// The scenario declares the topic, but once the cluster is built, the topic is indistinguishable
/// from an imported one.
#[test]
fn shrinking_removes_a_topic_and_its_expectations_from_an_imported_cluster() {
    let source = r#"
        name = "imported"
        duration = "20s"
        [cluster]
        from = ["kraft-apache-dedicated/docker-compose.yml"]
        topics = [{ name = "orders", replication-factor = 3 }]
        [expect]
        allowed-losses = [{ records = "acked(orders)", rule = "disk-loss" }]
        finally = ["offline-partitions = 1"]
    "#;
    let file = root().join("scenarios/clusters/imported.toml").display().to_string();
    let (scenario, cluster) = load(source, &file);
    assert!(!assert_same_failure(&scenario, &cluster, 1).contains("orders"));
}
