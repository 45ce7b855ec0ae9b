//! Compares the capacity calculation with simulations of small clusters, and checks the properties
//! of generated reassignments.

use import::Source;
use machine::SortedSet;
use proptest::prelude::*;
use proptest::sample::subsequence;
use report::run::Run;
use runner::Case;

use super::{CapacityInputs, LoadModel, WriteRate};
use crate::source::{SourceCluster, source_of_files, source_of_toml};
use crate::tolerance::{drain_brokers, fill_brokers};

/// A producer with this many batches per second, each of about 10 KB.
fn producer(batches: u64) -> String {
    format!(
        "[[clients]]\nid = 'shop'\n\
         produce = {{ topic = 't', rate = '{batches}/s', bytes = 9930, acks = '1' }}\n"
    )
}

fn writing(batches: u64) -> CapacityInputs {
    let rate = WriteRate { topics: None, bytes_per_second: batches * 10_000 };
    CapacityInputs { write_rates: vec![rate], fan_out: Some(0), ..CapacityInputs::default() }
}

fn cluster(table: &str) -> (String, SourceCluster) {
    let table = format!("[cluster]\ncontrollers = 1\n{table}\n");
    let source = source_of_toml(&table, "cluster.toml").expect("the table is valid");
    (table, source)
}

fn model(source: &SourceCluster, inputs: &CapacityInputs, absent: &[i32]) -> LoadModel {
    LoadModel::new(&source.cluster, inputs, absent).expect("the inputs are valid")
}

fn simulate(seconds: u64, rest: &str) -> Run {
    let text = format!("name = 'capacity'\nduration = '{seconds}s'\n{rest}");
    let scenario = scenario::parse(&text, "capacity").expect("the scenario is valid");
    let cluster = scenario.build_cluster(None).expect("the scenario defines its cluster");
    Case::new(&scenario, &cluster, 1).run()
}

/// The second at which the step `over` fires.
fn end_of(run: &Run) -> Option<u64> {
    run.steps.iter().find(|step| step.id == "over").map(|step| step.at.as_secs())
}

#[track_caller]
fn assert_close(predicted: Option<u64>, simulated: Option<u64>) {
    let (Some(left), Some(right)) = (predicted, simulated) else {
        return assert_eq!(predicted, simulated);
    };
    assert!(left.abs_diff(right) * 100 <= right * 15, "predicted {left} s, simulated {right} s");
}

#[test]
fn a_disk_fills_when_predicted_unless_retention_limits_it() {
    for (retention, fills) in [(-1, true), (5_000_000, false)] {
        let (table, source) = cluster(&format!(
            "brokers = 2\ndisk-size = '100MB'\n\
             kafka-config = {{ 'log.retention.bytes' = {retention}, \
                               'log.segment.bytes' = 1048576 }}\n\
             topics = [{{ name = 't', replicas = [[1, 2], [2, 1]], size = '45MB' }}]"
        ));
        let disks = model(&source, &writing(10), &[]).disks("now").expect("the sizes are known");
        let steps = "[timeline]\nsteps = [\
            { id = 'up', at = '5s', do = 'nothing' },\
            { id = 'over', when = 'done(up) and kafka-1 is down', do = 'nothing', \
              best-effort = true }]";
        let run = simulate(130, &format!("{table}{}{steps}", producer(10)));
        assert_eq!(disks.full_in.is_some(), fills, "{}", disks.description);
        assert_close(disks.full_in, end_of(&run));
    }
}

#[test]
#[ignore = "full suite"]
fn a_throttled_move_takes_as_long_as_predicted() {
    let (table, source) = cluster(
        "brokers = 4\ntopics = [{ name = 't', replicas = [[1, 2, 4], [1, 4, 2]], size = '100MB' }]",
    );
    let (drained, moves) = drain_brokers(&source, &[4]);
    let targets = Vec::from_iter(moves.iter().map(|one| &one.replicas));
    for (batches, throttle) in [(1, 2_000_000), (20, 2_000_000), (20, 550_000)] {
        let inputs = writing(batches);
        let after = model(&drained, &inputs, &[4]);
        let estimate =
            model(&source, &inputs, &[]).estimate_move(&after, &moves, Some(throttle), true);
        let steps = format!(
            "[timeline]\nsteps = [\
             {{ id = 'move', at = '10s', do = 'reassign-partitions', topic = 't', \
                replicas = {targets:?}, throttle = {throttle} }},\
             {{ id = 'over', when = 'done(move) and reassigning-partitions = 0', do = 'nothing', \
                best-effort = true }}]"
        );
        let run = simulate(250, &format!("{table}{}{steps}", producer(batches)));
        assert_close(estimate.duration, end_of(&run).map(|end| end - 10));
    }
}

/// Runbooks rely on this. Kafka 4.4 stalled a producer for 13 s in such a move.
#[test]
#[ignore = "full suite"]
fn a_throttled_move_stalls_writes_only_if_it_removes_a_replica() {
    let (table, _) = cluster(
        "brokers = 4\ntopics = [\
         { name = 'bulk', replicas = [[1, 2, 3], [1, 2, 3]], size = '200MB' },\
         { name = 't', replicas = [[1, 2, 3]], size = '5MB' }]",
    );
    for (replicas, stalls) in [("[1, 2, 4]", true), ("[1, 2, 3, 4]", false)] {
        let command = "do = 'reassign-partitions', throttle = 2000000";
        let rest = format!(
            "[[clients]]\nid = 'p'\nproduce = {{ topic = 't', rate = '10/s' }}\n\
             [timeline]\nsteps = [\
             {{ at = '10s', {command}, topic = 'bulk', replicas = [{replicas}, {replicas}] }},\
             {{ at = '11s', {command}, topic = 't', replicas = [{replicas}] }}]"
        );
        let outages = simulate(120, &format!("{table}{rest}")).impact.outages;
        assert_eq!(!outages.is_empty(), stalls, "{outages:?}");
    }
}

#[test]
#[ignore = "full suite"]
fn a_network_is_overloaded_after_a_failure_when_predicted() {
    let (table, source) = cluster(
        "brokers = 3\nhost-speed = 1000000\n\
         topics = [{ name = 't', replicas = [[1, 2], [2, 3], [3, 1]] }]",
    );
    let readers =
        (1..=3).map(|id| format!("[[clients]]\nid = 'c{id}'\nconsume = {{ topic = 't' }}\n"));
    let readers: String = readers.collect();
    // Without broker 1, broker 2 sends one third of the writes four times, and one three times.
    for (batches, is_overloaded) in [(36, false), (50, true)] {
        let model = model(&source, &CapacityInputs { fan_out: Some(3), ..writing(batches) }, &[]);
        assert!(model.network_now("now").is_some_and(|now| !now.is_exceeded));
        let after = model.worst_network(&[("kafka-1", vec![1])], &str::to_owned);
        assert_eq!(after.map(|after| after.is_exceeded), Some(is_overloaded));
        let steps = "[timeline]\nsteps = [{ at = '10s', do = 'stop', nodes = 'kafka-1' }]";
        let run = simulate(120, &format!("{table}{}{readers}{steps}", producer(batches)));
        let is_behind = run.impact.episodes().iter().any(|episode| episode.to.is_none());
        assert_eq!(is_behind, is_overloaded, "{:?}", run.impact.episodes());
    }
}

#[test]
fn a_new_broker_leads_only_its_share_of_the_partitions() {
    let replicas = |first: i32| (0..3).map(|place| (first + place) % 6 + 1).collect();
    let partitions = Vec::from_iter((0..42).map(|first| (replicas(first), 100)));
    let (after, _) = fill_brokers(&snapshot(&partitions, 1), &[7]);
    for id in 1..=7 {
        let led = after.cluster.topics[0].assignment.values().filter(|ids| ids[0] == id).count();
        assert!((4..=8).contains(&led), "broker {id} leads {led}");
    }
}

#[test]
fn a_rate_for_an_unknown_topic_is_an_error() {
    let (_, source) = cluster("brokers = 1\ntopics = [{ name = 'orders' }]");
    let rate = WriteRate { topics: Some("order".to_owned()), bytes_per_second: 1 };
    let inputs = CapacityInputs { write_rates: vec![rate], ..CapacityInputs::default() };
    let error = LoadModel::new(&source.cluster, &inputs, &[]).err().map(|error| error.to_string());
    assert!(error.is_some_and(|error| error.contains("there is no topic `order`")));
}

#[test]
fn an_option_needs_the_input_that_it_is_compared_with() {
    let (_, source) = cluster("brokers = 1\ntopics = [{ name = 'a' }, { name = 'b' }]");
    let missing = |inputs: CapacityInputs| model(&source, &inputs, &[]).missing_inputs().concat();
    let network = CapacityInputs { network: Some(1), ..CapacityInputs::default() };
    let write_rates = vec![WriteRate { topics: Some("a".to_owned()), bytes_per_second: 1 }];
    assert!(missing(network.clone()).contains("--write-rate"));
    assert!(missing(CapacityInputs { write_rates, ..network }).contains("--write-rate"));
    assert!(missing(CapacityInputs { disk_size: Some(1), ..writing(1) }).contains("snapshot"));
    assert_eq!(missing(CapacityInputs { network: Some(1), ..writing(1) }), "");
    assert_eq!(missing(CapacityInputs::default()), "");
}

/// Six brokers with replicas and up to three without, in three racks.
fn snapshot(partitions: &[(Vec<i32>, u64)], added: i32) -> SourceCluster {
    let mut text = "rehearsal-snapshot: 2\nkafka-version: '4.1'\nbrokers:\n".to_owned();
    text.extend((1..=6 + added).map(|id| format!("- {{ id: {id}, rack: z{} }}\n", id % 3)));
    text += "controllers: [{ id: 100 }]\ntopics:\n- name: t\n  partitions:\n";
    text.extend(partitions.iter().map(|(ids, bytes)| {
        format!("  - {{ leader: {}, replicas: {ids:?}, isr: {ids:?}, bytes: {bytes} }}\n", ids[0])
    }));
    source_of_files(&[Source { name: "cluster.yaml".to_owned(), text }]).expect("it is valid")
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, ..ProptestConfig::default() })]

    #[test]
    fn filling_new_brokers_keeps_the_racks_and_narrows_the_spread(
        partitions in prop::collection::vec(
            (subsequence(Vec::from_iter(1..=6), 1..=3).prop_shuffle(), 0..1_000_u64),
            30..60,
        ),
        added in 1..=3,
    ) {
        let receivers = Vec::from_iter(7..=6 + added);
        let (after, moves) = fill_brokers(&snapshot(&partitions, added), &receivers);
        let assignment = &after.cluster.topics[0].assignment;
        let racks = |ids: &[i32]| ids.iter().map(|id| id % 3).collect::<SortedSet<_>>().len();
        let mut bytes = [[0; 10]; 2];
        let mut changed = 0;
        for ((old, size), new) in partitions.iter().zip(assignment.values()) {
            let moved = Vec::from_iter(new.iter().filter(|id| !old.contains(id)));
            prop_assert!(moved.len() <= 1 && moved.iter().all(|to| receivers.contains(to)));
            prop_assert!(old.len() == new.len() && racks(new) >= racks(old), "{old:?} {new:?}");
            // Another rack's failure must not start to affect a partition without a spare replica.
            prop_assert!(old.len() > 1 || old[0] % 3 == new[0] % 3, "{old:?} {new:?}");
            changed += moved.len();
            old.iter().for_each(|id| bytes[0][*id as usize] += size);
            new.iter().for_each(|id| bytes[1][*id as usize] += size);
        }
        prop_assert_eq!(moves.len(), changed);
        prop_assert!(bytes[1].iter().max() <= bytes[0].iter().max());
        let average = bytes[1].iter().sum::<u64>() / (6 + added as u64);
        prop_assert!(receivers.iter().all(|id| bytes[1][*id as usize] > average / 3), "{bytes:?}");
    }
}
