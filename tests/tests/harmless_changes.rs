//! A negligible fault must not disable any invariant: every scenario in `tests/corpus/failing`
//! still violates its invariant after such a fault is added.
//!
//! `REHEARSAL_SAMPLE=all` runs every scenario with every fault.

use std::fs;

use machine::{Duration, Instant};
use runner::Case;
use scenario::action::{Action, ActionKind, DiskAction};
use scenario::plan::{self, Plan, PlannedStep, Trigger};
use scenario::selector::Selector;
use tests::{corpus, invariant_named, sample, sample_number, stem};

/// An added fault shifts the scenario's timing, so the violation may need a different seed.
const SEEDS_MAX: u64 = 200;

/// A sample contains one in this many scenarios.
const PERIOD: usize = 9;

const MILLISECOND: Duration = Duration::from_millis(1);

/// The negligible faults. A fault that is only negligible when brief is paired with an action that
/// reverts it after a millisecond.
fn negligible_faults() -> Vec<(ActionKind, Option<ActionKind>)> {
    let micros = Duration::from_micros;
    let disk = ActionKind::Disk;
    vec![
        (disk(DiskAction::SyncLatency { bounds: Some((micros(1_000), micros(4_001))) }), None),
        (ActionKind::ClockJump { by: 1_000 }, None),
        (ActionKind::Latency { bounds: Some((micros(250), micros(751))) }, None),
        (ActionKind::ClockDrift { ppm: 1 }, None),
        (disk(DiskAction::LyingSync { on: true }), Some(disk(DiskAction::LyingSync { on: false }))),
        (ActionKind::ServiceTime { per_input: micros(1), per_byte_nanos: 0 }, None),
        (ActionKind::ClockJump { by: -1_000 }, None),
        (ActionKind::PacketLoss { per_million: 1 }, None),
        (ActionKind::Pause, Some(ActionKind::Resume)),
        (disk(DiskAction::Stall), Some(disk(DiskAction::Resume))),
        (ActionKind::Isolate, Some(ActionKind::Reconnect)),
        (disk(DiskAction::Slow { reads: true, writes: true, latency: micros(1) }), None),
    ]
}

/// Adds a fault on the node with index `number`, before the scenario's own steps start.
fn add_fault(plan: &mut Plan, kind: &ActionKind, undo: Option<&ActionKind>, number: usize) {
    let nodes: Vec<_> = plan.cluster_nodes().cloned().collect();
    let has_peers = matches!(kind, ActionKind::Latency { .. } | ActionKind::PacketLoss { .. });
    let action = |kind: &ActionKind| Action {
        change: None,
        directory: None,
        kind: kind.clone(),
        targets: Selector::Nodes(vec![nodes[number % nodes.len()].clone()]),
        peers: has_peers.then(|| Selector::Nodes(nodes.clone())),
    };
    let step = PlannedStep {
        id: "negligible".to_owned(),
        repetition: 1,
        trigger: Trigger::At(Instant::ZERO + Duration::from_millis(900)),
        action: action(kind),
        undo: undo.map(|undo| (MILLISECOND, action(undo))),
        is_best_effort: true,
    };
    plan.steps.push(step);
}

#[test]
#[ignore = "full suite"]
fn a_negligible_fault_does_not_mask_violations() {
    let faults = negligible_faults();
    let mut hidden = Vec::new();
    let files = corpus("failing").into_iter().enumerate();
    for (index, path) in sample(files, PERIOD) {
        let source = fs::read_to_string(&path).expect("the scenario file is readable");
        let scenario = scenario::parse(&source, stem(&path)).expect("the scenario is valid");
        let cluster = scenario.build_cluster(None).expect("the scenario defines its own cluster");
        let numbers = match sample_number() {
            // The remainder has selected the scenario, so the quotient selects its fault.
            Some(sample) => vec![index + sample / PERIOD % faults.len()],
            None => (index..index + faults.len()).collect(),
        };
        for number in numbers {
            let (kind, undo) = &faults[number % faults.len()];
            let fails = |seed| {
                let mut plan = plan::make_plan(&scenario, &cluster, seed);
                add_fault(&mut plan, kind, undo.as_ref(), number);
                let run = Case::of_plan(plan, &cluster).run();
                run.violations
                    .iter()
                    .any(|violation| violation.invariant == invariant_named(stem(&path)))
            };
            if !scenario.seed.into_iter().chain(1..=SEEDS_MAX).any(fails) {
                hidden.push(format!("{}: {kind} on node {number}", stem(&path)));
            }
        }
    }
    assert!(hidden.is_empty(), "{}", hidden.join("\n"));
}
