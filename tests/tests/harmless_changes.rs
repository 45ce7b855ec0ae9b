//! A fault of negligible size switches no check off: every scenario in `scenarios/failing` still
//! fails by its check with one added.
//!
//! `REHEARSAL_SEEDS=1..50 cargo test --test main harmless_changes` tries every fault on every file.

use std::fs;

use machine::{Duration, Instant};
use runner::RunObserver;
use scenario::action::{Action, ActionKind, DiskAction};
use scenario::plan::{self, Plan, Step, Trigger};
use scenario::selector::Selector;
use tests::{check_named, is_thorough, scenarios, stem};

/// A fault shifts the timing of a story, so it may need another seed.
const SEEDS_MAX: u64 = 200;

const MILLISECOND: Duration = Duration::from_millis(1);

/// Faults, each with the action that ends it after a millisecond if it would not be negligible
/// otherwise.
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
        (ActionKind::Loss { per_million: 1 }, None),
        (ActionKind::Pause, Some(ActionKind::Resume)),
        (disk(DiskAction::Stall), Some(disk(DiskAction::Resume))),
        (ActionKind::Isolate, Some(ActionKind::Rejoin)),
        (disk(DiskAction::Slow { reads: true, writes: true, latency: micros(1) }), None),
    ]
}

/// Adds a fault of the node with this number, before the story begins.
fn add_fault(plan: &mut Plan, kind: &ActionKind, undo: Option<&ActionKind>, number: usize) {
    let nodes: Vec<_> = plan.cluster_nodes().cloned().collect();
    let has_peers = matches!(kind, ActionKind::Latency { .. } | ActionKind::Loss { .. });
    let action = |kind: &ActionKind| Action {
        change: None,
        kind: kind.clone(),
        targets: Selector::Nodes(vec![nodes[number % nodes.len()].clone()]),
        peers: has_peers.then(|| Selector::Nodes(nodes.clone())),
    };
    let step = Step {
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
fn a_negligible_fault_hides_no_failure() {
    let faults = negligible_faults();
    let mut hidden = Vec::new();
    let files = scenarios("failing").into_iter().enumerate();
    for (index, path) in files.step_by(if is_thorough() { 1 } else { 9 }) {
        let source = fs::read_to_string(&path).expect("a scenario file is text");
        let script = scenario::parse(&source, stem(&path)).expect("it is valid");
        let cluster = script.build_cluster(None).expect("it defines its own cluster");
        let count = if is_thorough() { faults.len() } else { 1 };
        for number in index..index + count {
            let (kind, undo) = &faults[number % faults.len()];
            let fails = |seed| {
                let mut plan = plan::make_plan(&script, &cluster, seed);
                add_fault(&mut plan, kind, undo.as_ref(), number);
                let run = runner::run(&plan, &cluster, &mut RunObserver::default());
                run.violations.iter().any(|one| one.check == check_named(stem(&path)))
            };
            if !script.seed.into_iter().chain(1..=SEEDS_MAX).any(fails) {
                hidden.push(format!("{}: {kind} on node {number}", stem(&path)));
            }
        }
    }
    assert!(hidden.is_empty(), "{}", hidden.join("\n"));
}
