//! Tests which violations `shrink` and `sweep` treat as the same failure.

use report::batch::{Batch, SweptRun};
use report::failure_id::FailureId;
use report::run::Run;
use tests::{problems, root, run_scenario, run_source};

fn run(rest: &str) -> Run {
    let head = "name = 'test'\nduration = '30s'\ncluster = { controllers = 1, brokers = 3 }\n";
    run_source(&format!("{head}{rest}"), "test", 1)
}

fn never_restarted(node: &str) -> Run {
    run(&format!(
        "timeline = {{ steps = [{{ id = 'down', at = '5s', do = 'kill', nodes = '{node}' }}] }}
         expect = {{ recovery-phase = {{ within = '20s after down' }} }}"
    ))
}

fn identity(run: &Run) -> FailureId {
    run.main_violation().expect("the run fails").identity()
}

#[test]
fn recovery_failures_differ_by_reason_and_not_by_node() {
    let runs = ["kafka-1", "kafka-2", "controller-1"].map(never_restarted);
    assert!(runs.iter().all(|run| run.violations[0].invariant == "recovery"));
    assert_eq!(identity(&runs[0]), identity(&runs[1]));
    assert_ne!(identity(&runs[0]), identity(&runs[2]));

    let mut sweep = Batch::default();
    runs.iter().for_each(|run| sweep.add(&SweptRun::from(run)));
    assert_eq!(
        render::sweep::github_annotations(&sweep).lines().count(),
        2,
        "one line for each group"
    );
}

#[test]
fn expectations_that_differ_only_in_a_number_are_different_failures() {
    let expecting = |count| run(&format!("expect.finally = ['offline-partitions = {count}']"));
    assert_ne!(identity(&expecting(1)), identity(&expecting(2)));
}

/// The ZooKeeper server loses both its accepted epoch and its current epoch.
#[test]
fn two_ways_to_violate_one_invariant_are_different_failures() {
    let file = "tests/corpus/failing/zookeeper-epoch-order--accepted-epoch-lost-on-power-loss.toml";
    let run = run_scenario(&root().join(file), 1);
    let [accepted, current, ..] = &run.violations[..] else { panic!("{}", problems(&run)) };
    assert_eq!((&accepted.invariant, &accepted.kind), (&current.invariant, &current.kind));
    assert_ne!(accepted.identity(), current.identity());
}
