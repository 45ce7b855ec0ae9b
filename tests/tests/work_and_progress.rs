//! Cases on both sides of the line between an outage and slowness, and of what `recovers` and
//! retention count.

use explore::diagnosis;
use report::impact::DELETED_EARLY;
use report::run::{Run, Symptom, Verdict};
use report::style::Style;
use runner::{Case, RunObserver};
use tests::run_source;

const KRAFT: &str = "controllers = 1\nbrokers = 3\n\
     topics = [{ name = 't', replicas = [[1, 2, 3]], min-insync-replicas = 2 }]";
const PRODUCER: &str = "{ id = 'p', produce = { topic = 't', rate = '1/s' } }";
const MEMBER: &str = "{ id = 'c', consume = { topic = 't', group-id = 'g' } }";

fn source(cluster: &str, clients: &[&str], steps: &str, expect: &str) -> String {
    let clients = clients.join(", ");
    format!(
        "name = 'test'\nduration = '100s'\nclients = [{clients}]\n[cluster]\n{cluster}\n\
         [timeline]\nsteps = [{steps}]\n[expect]\n{expect}"
    )
}

fn run(cluster: &str, clients: &[&str], steps: &str, expect: &str) -> Run {
    run_source(&source(cluster, clients, steps, expect), "test", 1)
}

fn report(run: &Run) -> String {
    render::text::short(run, &Style { colour: false, width: 400 })
}

fn longest_outage_secs(run: &Run) -> u64 {
    run.impact.outages.iter().map(|outage| run.length_of(outage).as_secs()).max().unwrap_or(0)
}

#[test]
fn the_wait_for_a_first_write_is_an_outage() {
    let late = "{ id = 'p', start = '21s', produce = { topic = 't' } }";
    let stall = "{ at = '20s', do = 'stall-disk', nodes = 'kafka-2', for = '12s' }";
    let run = run(KRAFT, &[late], stall, "max-outage = '5s'");
    assert_eq!(run.verdict, Verdict::Fail);
    assert!((10..=11).contains(&longest_outage_secs(&run)), "{}", report(&run));
}

#[test]
fn the_wait_for_a_first_assignment_is_an_outage() {
    let cluster = "zookeeper = 1\nbrokers = 3\nkafka-version = '2.8'\n\
         kafka-config = { 'min.insync.replicas' = 2, 'offsets.topic.replication.factor' = 1, \
         'offsets.topic.num.partitions' = 1 }\ntopics = [{ name = 't', replication-factor = 3 }]";
    let repair = "{ at = '30s', do = 'reassign-partitions', topic = '__consumer_offsets', \
                  replicas = [[1, 2, 3]] }";
    let run = run(cluster, &[PRODUCER, MEMBER], repair, "max-outage = '5s'");
    assert_eq!(run.verdict, Verdict::Fail);
    assert!(longest_outage_secs(&run) >= 27, "{}", report(&run));
}

#[test]
fn a_groups_outage_spans_the_restart_of_its_only_member() {
    let kill = "{ at = '20s', do = 'kill', nodes = 'c', for = '18s' }";
    let run = run(KRAFT, &[PRODUCER, MEMBER], kill, "max-outage = '30s'");
    assert_eq!(run.verdict, Verdict::Fail);
    let [outage] = &run.impact.outages[..] else { panic!("{}", report(&run)) };
    assert_eq!((outage.symptom, outage.from.as_secs()), (Symptom::NoMemberReads, 20));
    assert!(longest_outage_secs(&run) >= 40, "{}", report(&run));
}

#[test]
fn a_limit_is_untested_if_an_absence_and_an_outage_exceed_it_together() {
    let steps = "{ at = '20s', do = 'kill', nodes = 'p', for = '6s' }, \
                 { at = '25s', do = 'stall-disk', nodes = 'kafka-2', for = '7s' }";
    let verdict = |limit| run(KRAFT, &[PRODUCER], steps, limit).verdict;
    assert_eq!(verdict("max-outage = '8s'"), Verdict::Inconclusive);
    assert_eq!(verdict("max-outage = '13s'"), Verdict::Pass);
}

#[test]
fn a_slow_link_is_slowness_and_delays_the_recovery() {
    let slow = "{ id = 'slow', at = '20s', do = 'latency', from = 'kafka-1', to = 'kafka-3', \
                latency = '600ms', for = '50s' }";
    let limited = run(KRAFT, &[PRODUCER], slow, "max-outage = '15s'");
    let text = report(&limited);
    assert_eq!(limited.verdict, Verdict::Pass, "{text}");
    assert!(limited.length_of(&limited.impact.slow_periods[0]).as_secs() >= 45, "{text}");
    assert!(text.contains("Producer p had delays of up to "), "{text}");

    let recovering = run(KRAFT, &[PRODUCER], slow, "recovers = '30s after slow'");
    assert_eq!(recovering.verdict, Verdict::Fail);
}

#[test]
fn a_query_does_not_move_the_recovery_deadline() {
    let cluster = KRAFT.replace("replicas = 2", "replicas = 2, size = '5GB'");
    let steps = "{ at = '10s', do = 'wipe', nodes = 'kafka-3' }, \
                 { at = '25s', do = 'start', nodes = 'kafka-3' }, \
                 { at = '78s', do = 'describe-topic', topic = 't' }";
    assert_eq!(run(&cluster, &[PRODUCER], steps, "recovers = '15s'").verdict, Verdict::Fail);
}

#[test]
fn the_controller_need_not_be_one_of_the_nodes_that_must_recover() {
    let cluster = "zookeeper = 3\nbrokers = 3\ntopics = [{ name = 't', replicas = [[2, 1, 3]] }]";
    let step = "{ id = 'bounce', at = '10s', do = 'restart', nodes = 'zk-1' }";
    for broker in ["kafka-1", "kafka-2", "kafka-3"] {
        let expect = format!("recovers = {{ within = '80s', nodes = 'zk-*, {broker}' }}");
        let run = run(cluster, &[], step, &expect);
        assert_eq!(run.verdict, Verdict::Pass, "{}", report(&run));
    }
}

fn with_retention(retention_ms: u32, steps: &str) -> Run {
    let cluster = format!(
        "zookeeper = 1\nbrokers = 1\nkafka-version = '3.9'\n\
         kafka-config = {{ 'log.retention.check.interval.ms' = 5000 }}\n\
         topics = [{{ name = 't', config = {{ 'retention.ms' = {retention_ms} }} }}]"
    );
    let producer = "{ id = 'p', produce = { topic = 't', batches = 20 } }";
    let late = "{ id = 'c', start = '80s', consume = { topic = 't' } }";
    run(&cluster, &[producer, late, &late.replace("'c'", "'d'")], steps, "no-data-loss = true")
}

#[test]
fn records_that_a_clock_jump_deletes_are_lost() {
    let jump = "{ at = '50s', do = 'clock-jump', nodes = 'kafka-1', by = '+2h', for = '15s' }";
    let run = with_retention(3_600_000, jump);
    assert_eq!(run.verdict, Verdict::Fail);
    assert_eq!((run.impact.lost_records(), &*run.impact.lost[0].cause), (20, DELETED_EARLY));
}

#[test]
fn records_that_expire_unread_are_reported() {
    let run = with_retention(20_000, "");
    assert_eq!((run.verdict, run.impact.lost_records()), (Verdict::Pass, 0));
    assert!(report(&run).contains("20 deleted by retention before a consumer read them"));
}

#[test]
fn a_success_between_failed_writes_ends_no_outage() {
    let producer = "{ id = 'p', produce = { topic = 't', rate = '100/s', bytes = 10000, \
                    in-flight = 1, buffer-memory = 200000, max-block = '10ms' } }";
    let slow = "{ at = '20s', do = 'latency', from = 'kafka-1', to = 'kafka-3', \
                latency = '200ms', for = '20s' }";
    let run = run(KRAFT, &[producer], slow, "max-outage = '5s'");
    assert_eq!(run.verdict, Verdict::Fail);
    assert!((18..=21).contains(&longest_outage_secs(&run)), "{}", report(&run));
}

#[test]
fn a_rebalance_ends_no_outage() {
    let cluster = format!("{KRAFT}\nkafka-config = {{ 'offsets.topic.num.partitions' = 1 }}");
    let second = "{ id = 'a', start = '40s', consume = { topic = 't', group-id = 'g' } }";
    let cut = "{ at = '20s', do = 'partition', from = 'a, c', to = 'kafka-1', for = '40s' }";
    let cut_and_kill = format!("{cut}, {{ at = '48s', do = 'kill', nodes = 'c' }}");
    for (seed, steps) in (1..=4).flat_map(|seed| [(seed, cut), (seed, &cut_and_kill)]) {
        let source = source(&cluster, &[PRODUCER, MEMBER, second], steps, "max-outage = '30s'");
        let run = run_source(&source, "test", seed);
        assert_eq!(run.verdict, Verdict::Fail, "{}", report(&run));
    }
}

#[test]
#[ignore = "full suite"]
fn a_run_that_ends_sooner_has_not_done_less_work() {
    let kill = "{ at = '15s', do = 'kill', nodes = 'c', for = '3s' }";
    let expect = "recovers = { within = '70s', ends-run = true }";
    let scenario = scenario::parse(&source(KRAFT, &[PRODUCER, MEMBER], kill, expect), "test");
    let scenario = scenario.expect("the scenario parses");
    let cluster = scenario.build_cluster(None).expect("the scenario defines its own cluster");
    let run = diagnosis::run(&Case::new(&scenario, &cluster, 1), &mut RunObserver::default());
    assert!(report(&run).contains("session.timeout.ms=22500 for consumers"), "{}", report(&run));
}

#[test]
fn acknowledged_records_without_a_copy_are_lost_even_if_they_were_not_committed() {
    let producer = "{ id = 'p', produce = { topic = 't', rate = '5/s', acks = 1, batches = 100 } }";
    let run_with = |fault: &str| {
        let steps = format!(
            "{{ at = '10s', do = 'stop', nodes = 'kafka-2, kafka-3' }}, \
             {{ at = '25s', do = '{fault}', nodes = 'kafka-1' }}"
        );
        run(KRAFT, &[producer], &steps, "no-data-loss = true")
    };
    let wiped = run_with("wipe");
    assert_eq!(wiped.verdict, Verdict::Fail);
    assert!((55..=70).contains(&wiped.impact.lost_records()), "{}", report(&wiped));
    assert_eq!(run_with("power-loss").verdict, Verdict::Inconclusive);
    assert_eq!(run_with("kill").verdict, Verdict::Pass);
}

#[test]
fn only_a_successor_on_the_same_topic_replaces_a_fenced_producer() {
    let cluster = "controllers = 1\nbrokers = 3\ntopics = [{ name = 't' }, { name = 'u' }]";
    let first = "{ id = 'p', produce = { topic = 't', rate = '1/s', transactional-id = 'x' } }";
    let second = first.replace("'p'", "'q', start = '20s'");
    let verdict = |second: &str| run(cluster, &[first, second], "", "max-outage = '10s'").verdict;
    assert_eq!(verdict(&second), Verdict::Pass);
    assert_eq!(verdict(&second.replace("'t'", "'u'")), Verdict::Fail);
    let pipeline = "{ id = 'q', start = '20s', consume = { topic = 't', group-id = 'g', \
                    output = { topic = 'u', transactional-id = 'x' } } }";
    assert_eq!(verdict(pipeline), Verdict::Fail);
}

#[test]
fn a_transaction_that_times_out_excuses_no_wait() {
    let stuck = "{ id = 'x', produce = { topic = 't', rate = '1/s', transactional = true, \
                 commit-after = '80s', transaction-timeout = '30s' } }";
    let reader = "{ id = 'c', consume = { topic = 't', isolation-level = 'read_committed' } }";
    let run = run(KRAFT, &[stuck, PRODUCER, reader], "", "max-outage = '20s'");
    let mut outages = run.impact.outages.iter();
    assert!(outages.any(|outage| outage.client == "c" && outage.is_rejected), "{}", report(&run));
}

#[test]
fn a_transaction_that_commits_on_schedule_is_no_outage_even_across_a_rebalance() {
    let member = MEMBER.replace("'g'", "'g', isolation-level = 'read_committed'");
    let second = member.replace("'c'", "'a', start = '50s'");
    for times in ["commit-after = '30s'", "commit-after = '5s', transaction-timeout = '5s'"] {
        let producer = PRODUCER.replace("'1/s'", &format!("'2/s', transactional = true, {times}"));
        let run = run(KRAFT, &[&producer, &member, &second], "", "");
        let mut outages = run.impact.outages.iter();
        let is_late =
            outages.any(|outage| outage.client != "p" && run.length_of(outage).as_secs() > 4);
        assert!(!is_late, "{}", report(&run));
    }
}

#[test]
fn a_deletion_in_zookeeper_neither_loses_records_nor_hides_a_loss() {
    let cluster = KRAFT.replace("controllers = 1\nbrokers = 3", "zookeeper = 1\nbrokers = 4");
    let producer = "{ id = 'p', produce = { topic = 't', rate = '5/s', acks = 1, batches = 100 } }";
    let lost = |steps: &str| {
        let steps = format!(
            "{{ at = '10s', do = 'stop', nodes = 'kafka-2, kafka-3' }}, \
             {{ at = '50s', do = 'delete-topic', topic = 't' }}, {steps}"
        );
        run(&cluster, &[producer], &steps, "").impact.lost_records()
    };
    assert_eq!(lost(""), 0);
    let wipe = "{ at = '25s', do = 'wipe', nodes = 'kafka-1' }";
    assert!((55..=70).contains(&lost(wipe)));
    let start = "{ at = '70s', do = 'start', nodes = 'kafka-1, kafka-2, kafka-3' }";
    assert_eq!(lost(&format!("{wipe}, {start}")), lost(wipe));
}
