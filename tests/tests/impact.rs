//! The impact of a run is reported whatever its verdict, by one run and by a sweep.

use render::sweep::{SweepSummary, SweptRun};
use report::impact::{NO_COPY_LEFT, PartitionState};
use report::not_simulated::NotSimulated;
use report::run::{Run, Verdict};
use report::style::Style;
use tests::{problems, run_source};

const STYLE: Style = Style { colour: false, width: 400 };

/// `rest` continues the table `[cluster]`.
fn run(seconds: u32, rest: &str, seed: u64) -> Run {
    let head = format!("name = 'test'\nduration = '{seconds}s'\n[cluster]\ncontrollers = 1\n");
    run_source(&(head + rest), "test", seed)
}

fn wiped_replica(step: &str, expect: &str) -> Run {
    let rest = format!(
        "brokers = 2\ntopics = [{{ name = 't', replicas = [[1]] }}]\n\
         [[clients]]\nid = 'p'\nproduce = {{ topic = 't', batches = 20 }}\n\
         [timeline]\nsteps = [{{ at = '8s', do = 'wipe', nodes = 'kafka-1' }}, {step}]\n\
         [expect]\nallowed-losses = [{{ records = 'acked(t)', rule = 'E2' }}]\n{expect}"
    );
    run(40, &rest, 1)
}

#[test]
fn an_allowed_loss_and_one_without_a_leader_are_counted_and_can_be_denied() {
    let restart = "{ at = '20s', do = 'restart', nodes = 'kafka-1' }, \
                   { at = '25s', do = 'elect-leaders', topic = 't', unclean = true, \
                   best-effort = true }";
    for step in ["", restart] {
        let run = wiped_replica(step, "");
        assert_eq!(run.impact.lost_records(), 20, "{:?}", run.impact);
        assert_eq!(run.impact.lost[0].cause == NO_COPY_LEFT, step.is_empty());
        assert!(render::text::answer(&run, &STYLE).contains("20 records lost"));

        let mut sweep = SweepSummary::default();
        sweep.add(&SweptRun::from(&run));
        assert!(sweep.render(&STYLE).contains("1 run lost 20 acknowledged records"));

        let denied = wiped_replica(step, "no-data-loss = true");
        assert!(denied.violations.iter().any(|it| it.check == "data-loss"));
    }
    assert_eq!(wiped_replica("", "").verdict, Verdict::Pass);
}

#[test]
fn partitions_are_unavailable_without_any_client() {
    let rest =
        "brokers = 2\ntopics = [{ name = 't', replicas = [[1, 2]], min-insync-replicas = 2 }]
        [timeline]\nsteps = [{ at = '10s', do = 'kill', nodes = 'kafka-1' }]";
    let run = run(30, rest, 1);
    let [offline, under] = &run.impact.partitions[..] else { panic!("{:?}", run.impact) };
    assert_eq!(
        [offline.state, under.state],
        [PartitionState::Offline, PartitionState::UnderMinIsr]
    );
    assert_eq!((offline.from.as_secs(), offline.to, under.to), (10, Some(under.from), None));
    assert!(render::text::answer(&run, &STYLE).contains("t-0: under min ISR to the end"));
}

#[test]
fn records_that_are_read_again_after_their_offsets_expired_are_reported() {
    let rest = "brokers = 3\ntopics = [{ name = 't' }]
        [cluster.kafka-config]
        'offsets.retention.minutes' = 1
        'offsets.retention.check.interval.ms' = 5000
        'offsets.topic.num.partitions' = 1
        [[clients]]\nid = 'p'\nproduce = { topic = 't', batches = 30 }
        [[clients]]\nid = 'c'\nconsume = { topic = 't', group = 'g' }
        [timeline]\nsteps = [{ at = '20s', do = 'stop', nodes = 'c', for = '75s' }]";
    let text = render::text::answer(&run(110, rest, 1), &STYLE);
    assert!(
        text.contains("30 records delivered again to group g, whose offsets expired"),
        "{text}"
    );
}

#[test]
fn the_first_assignment_of_the_consumer_protocol_is_no_outage() {
    let rest = "brokers = 3\ntopics = [{ name = 't', partitions = 3 }]
        [[clients]]\nid = 'p'\nproduce = { topic = 't' }
        [[clients]]\nid = 'c'
        consume = { topic = 't', group = 'g', protocol = 'consumer', members = 3 }";
    for seed in 1..=4 {
        assert_eq!(run(25, rest, seed).impact.outages, [], "seed {seed}");
    }
    let killed =
        format!("{rest}\n[timeline]\nsteps = [{{ at = '16s', do = 'kill', nodes = 'c-1' }}]");
    let run = run(25, &killed, 1);
    assert!(run.impact.has_lasting_outage(), "{}", problems(&run));
}

#[test]
fn an_ignored_setting_stands_beside_the_verdict() {
    let rest = "brokers = 1\nkafka-config = { 'max.connections' = 1, 'num.network.threads' = 1 }";
    let settings = ["max.connections", "num.network.threads"].map(str::to_owned).to_vec();
    assert_eq!(run(5, rest, 1).not_simulated, [NotSimulated::IgnoredSettings { settings }]);
}

#[test]
fn old_data_is_lost_with_its_last_complete_copy() {
    let wipe_both = |second_at: u32| {
        let rest = format!(
            "brokers = 2\ntopics = [{{ name = 't', replicas = [[1, 2]], size = '1GB' }}]\n\
             [timeline]\nsteps = [{{ at = '8s', do = 'wipe', nodes = 'kafka-2' }}, \
             {{ at = '18s', do = 'restart', nodes = 'kafka-2' }}, \
             {{ at = '{second_at}s', do = 'wipe', nodes = 'kafka-1' }}]\n\
             [expect]\nno-data-loss = true"
        );
        run(second_at + 1, &rest, 1)
    };
    let during_copy = wipe_both(22);
    assert_eq!(during_copy.impact.lost_old_data, ["t-0"]);
    assert!(during_copy.violations.iter().any(|it| it.check == "data-loss"));
    assert_eq!(problems(&wipe_both(90)), "");
}
