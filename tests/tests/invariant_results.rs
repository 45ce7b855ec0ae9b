//! An invariant is reported as held only if the run met its precondition.

use std::collections::BTreeSet;

use explore::chaos::ChaosSource;
use report::rule::Rule;
use report::run::Run;
use report::style::Style;
use runner::Case;
use runner::invariant_list;
use scenario::kafka_variant::KafkaVariant;
use tests::{corpus, run_scenario, run_source, scenarios};

fn run(seconds: u32, rest: &str) -> Run {
    let cluster = "controllers = 1\nbrokers = 2\ntopics = [{ name = 't', replicas = [[1, 2]] }]";
    run_source(
        &format!("name = 'x'\nduration = '{seconds}s'\n[cluster]\n{cluster}\n{rest}"),
        "x",
        1,
    )
}

#[test]
fn an_invariant_is_evaluated_only_if_its_precondition_is_met() {
    let producer = "[[clients]]\nid = 'p'\nproduce = { topic = 't' }\n";
    let failover = "[timeline]\nsteps = [{ at = '8s', do = 'stop', nodes = 'kafka-1' }]";
    let runs = [run(12, ""), run(12, producer), run(12, &format!("{producer}{failover}"))];
    for (invariant, expected) in [
        (Rule::OneQuorumLeaderPerEpoch, [true, true, true]),
        (Rule::AcknowledgedOffset, [false, true, true]),
        (Rule::CommittedRecordLost, [false, false, true]),
        (Rule::TransactionIsAtomic, [false, false, false]),
        (Rule::ZabTotalOrder, [false, false, false]),
    ] {
        assert_eq!(
            runs.each_ref().map(|run| run.invariants.held.contains(&invariant)),
            expected,
            "{invariant}"
        );
        let not_evaluated =
            runs.each_ref().map(|run| !run.invariants.not_evaluated.contains(&invariant));
        assert_eq!(not_evaluated, expected, "{invariant}");
    }
}

#[test]
fn a_time_limit_that_is_paused_at_the_end_is_reported_with_its_subject() {
    let run = run(30, "[timeline]\nsteps = [{ at = '8s', do = 'kill', nodes = 'brokers' }]");
    let paused =
        run.exempt_periods.iter().find(|period| period.invariants == ["partition-gets-leader"]);
    let paused = paused.expect("t-0 has no leader");
    assert_eq!((paused.exemption, paused.subject.as_deref()), ("time-limit-paused", Some("t-0")));
    assert_eq!((paused.from.as_secs(), paused.to), (8, None));
}

#[test]
fn an_allowed_loss_still_counts_as_a_violation() {
    let rest = "[[clients]]\nid = 'p'\nproduce = { topic = 't', acks = 1 }\n[timeline]\nsteps = [\
        { at = '8s', do = 'partition', from = 'kafka-1', to = 'kafka-2' }, \
        { at = '10s', do = 'kill', nodes = 'kafka-1' }]\n[expect]\n\
        outage = [{ operation = 'produce(p)', may-begin = '0s..end' }]\n\
        allowed-losses = [{ records = 'acked(t)', rule = 'acks=1' }]";
    let run = run(30, rest);
    assert_eq!(
        (run.violations.len(), &run.invariants.violated[..]),
        (0, &[Rule::AcksOneRecordLost][..])
    );
}

#[test]
#[ignore = "full suite"]
fn every_invariant_holds_in_some_scenario() {
    let mut missing: BTreeSet<_> =
        invariant_list::invariants().map(|invariant| invariant.id).collect();
    let paths = [corpus("failing"), scenarios("library")].concat();
    let generated = (1..=200).map(|seed| {
        let source = ChaosSource::KafkaVariant(KafkaVariant::KRAFT);
        let (scenario, cluster) = source.generate(seed).expect("the scenario is valid");
        Case::new(&scenario, &cluster, seed).run()
    });
    for run in paths.iter().map(|path| run_scenario(path, 1)).chain(generated) {
        missing.retain(|invariant| !run.invariants.held.contains(invariant));
        if missing.is_empty() {
            return;
        }
    }
    panic!("never marked as evaluated: {missing:?}");
}

#[test]
fn a_skipped_subject_is_reported_with_its_interval_and_reason() {
    let rest = "[timeline]\nsteps = [\
        { at = '8s', do = 'create-topic', topic = 'moved', replicas = [[2]] }, \
        { at = '9s', do = 'stop', nodes = 'kafka-1', for = '1s' }, \
        { at = '25s', do = 'partition', from = 'kafka-1', to = 'kafka-2' }, \
        { at = '26s', do = 'reassign-partitions', topic = 'moved', replicas = [[1]] }]";
    let run = run(35, rest);
    let skip = run.exempt_periods.iter().find(|period| period.exemption == "reassignment");
    let skip = skip.expect("kafka-1 does not lead t-0, while another partition is moved");
    assert_eq!(skip.invariants, ["preferred-leader-returns"]);
    assert_eq!((skip.subject.as_deref(), skip.from.as_secs()), (Some("kafka-1"), 26));
}

#[test]
fn an_invariant_that_skips_a_subject_is_only_partly_evaluated() {
    // After a disk wipe, a node cannot know which quorum epoch it had persisted.
    let run_with = |fault: &str| {
        let steps = format!(
            "[timeline]\nsteps = [{{ at = '8s', do = '{fault}', nodes = 'kafka-2' }}, \
             {{ at = '20s', do = 'start', nodes = 'kafka-2' }}]"
        );
        run(30, &steps)
    };
    let invariant = Rule::OneVotePerEpoch;
    assert!(run_with("kill").invariants.held.contains(&invariant));
    let skipped = run_with("wipe");
    assert!(skipped.invariants.partly_evaluated.contains(&invariant), "{:?}", skipped.invariants);
    let report = render::text::short(&skipped, &Style { colour: false, width: 400 });
    assert!(report.contains("more in part") && report.contains(invariant.as_str()), "{report}");
}
