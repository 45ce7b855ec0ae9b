//! What `shrink` writes runs, and fails in the same way as the run from which it was made.

use std::fs;

use cluster::Cluster;
use explore::chaos::ChaosSource;
use explore::shrink::shrink;
use rehearsal::{Run, TargetCluster, Verdict};
use runner::RunObserver;
use scenario::{Scenario, plan};
use tests::{root, seeds_or};

fn load(source: &str, file: &str) -> (Scenario, Cluster) {
    let script = scenario::parse(source, file).unwrap_or_else(|_| panic!("not valid:\n{source}"));
    let cluster = TargetCluster::FromScenario.resolve(&script);
    (script, cluster.unwrap_or_else(|error| panic!("{error}\n{source}")))
}

fn run(script: &Scenario, cluster: &Cluster, seed: u64) -> Run {
    runner::run(&plan::make_plan(script, cluster, seed), cluster, &mut RunObserver::default())
}

/// Shrinks a run, and runs the result as a file in another directory. Returns its text.
fn assert_same_failure(script: &Scenario, cluster: &Cluster, seed: u64) -> String {
    let before = run(script, cluster, seed);
    let before = before.main_violation().expect("the run has a violation");
    let text = shrink(script, cluster, seed, &mut |_| {}).expect("it fails").scenario.to_toml();
    let (script, cluster) = load(&text, "elsewhere/shrunk.toml");
    let after = run(&script, &cluster, script.seed.expect("it has its seed"));
    assert_eq!(
        (after.verdict, Some(&after.fingerprint)),
        (Verdict::Fail, script.fingerprint.as_ref())
    );
    let after = after.main_violation().expect("it fails");
    assert_eq!(after.identity(), before.identity(), "{text}");
    text
}

#[test]
fn random_runs_with_a_defect() {
    for seed in seeds_or(1..=2) {
        let (mut script, _) = ChaosSource::Default.draw(seed).expect("the default needs no files");
        let mechanisms = &mut script.cluster_section.kafka_mechanisms;
        mechanisms.set("injected-defects", "answers-wrong-offset").expect("the defect exists");
        let cluster = script.build_cluster(None).expect("it defines its own cluster");
        assert_same_failure(&script, &cluster, seed);
    }
}

#[test]
fn a_run_that_passes_with_a_known_behaviour() {
    let path =
        root().join("scenarios/failing/isr-has-committed-records--eligible-without-a-log.toml");
    let source = fs::read_to_string(path).expect("it is text") + "known = [\"*\"]\n";
    let (script, cluster) = load(&source, "known");
    assert_same_failure(&script, &cluster, 1);
}

/// The topic is the scenario's, but looks like one of the imported cluster once that is built.
#[test]
fn an_imported_cluster_loses_a_topic_and_what_is_expected_of_it() {
    let source = r#"
        name = "imported"
        duration = "20s"
        [cluster]
        from = ["kraft-apache-dedicated/docker-compose.yml"]
        topics = [{ name = "orders", replication-factor = 3 }]
        [expect]
        allowed-losses = [{ records = "acked(orders)", rule = "E2" }]
        finally = ["offline-partitions = 1"]
    "#;
    let file = root().join("scenarios/clusters/imported.toml").display().to_string();
    let (script, cluster) = load(source, &file);
    assert!(!assert_same_failure(&script, &cluster, 1).contains("orders"));
}
