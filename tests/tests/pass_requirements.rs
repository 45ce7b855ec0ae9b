//! Tests runs that must not pass even though no invariant is violated, and the messages that
//! explain why.

use history::{History, NodeEvent};
use kafka_client::event::KafkaClientEvent;
use report::run::{ExpectationStatus, InconclusiveKind, Run, Verdict};
use runner::RunObserver;
use tests::{problems, run_source};

/// Runs a scenario with three brokers, a topic replicated on all three, and a producer.
fn run(seconds: u32, cluster: &str, steps: &str, expect: &str) -> Run {
    let source = format!(
        "name = 'test'\nduration = '{seconds}s'\n\
         [cluster]\nbrokers = 3\ntopics = [{{ name = 't', replicas = [[1, 2, 3]] }}]\n{cluster}\n\
         [[clients]]\nid = 'p'\nproduce = {{ topic = 't', rate = '2/s', acks = 1 }}\n\
         [timeline]\nsteps = [{steps}]\n[expect]\n{expect}"
    );
    run_source(&source, "test", 1)
}

const KRAFT: &str = "controllers = 1";
const ANY_OUTAGE: &str = "outage = [{ operation = 'produce(p)', may-begin = '0s..end' }]";

fn recovery(seconds: u32, cluster: &str, steps: &str, recovers: &str) -> Run {
    run(seconds, cluster, steps, &format!("{ANY_OUTAGE}\nrecovery-phase = {{ {recovers} }}"))
}

#[track_caller]
fn assert_verdict(run: &Run, verdict: Verdict, part: &str) {
    let problems = problems(run);
    assert!(run.verdict == verdict && problems.contains(part), "{:?}: {problems}", run.verdict);
}

#[test]
fn a_run_that_ends_unrecovered_inside_the_recovery_window_is_inconclusive() {
    let steps = "{ id = 'x', when = 'acked(p) > 9', do = 'kill', nodes = 'brokers' }";
    let run = recovery(30, KRAFT, steps, "within = '60s after x'");
    assert_verdict(&run, Verdict::Inconclusive, "kafka-1 is not serving");
}

#[test]
fn recovery_does_not_count_before_the_fault_is_detected() {
    let steps = "{ id = 'x', at = '10s', do = 'isolate', nodes = 'kafka-3' }";
    for ends_run in [false, true] {
        for within in ["3s", "30s"] {
            let recovers = format!("within = '{within} after x', ends-run = {ends_run}");
            let run = recovery(45, KRAFT, steps, &recovers);
            assert_verdict(&run, Verdict::Fail, "kafka-3 is");
        }
    }
    let others = "within = '4s after x', nodes = 'controllers, kafka-1, kafka-2'";
    let run = recovery(15, KRAFT, steps, others);
    assert_verdict(&run, Verdict::Inconclusive, "before a timeout could detect");
}

#[test]
fn a_harmless_lasting_fault_and_a_later_step_do_not_prevent_a_recovery() {
    let partition = "{ id = 'x', at = '10s', do = 'partition', from = 'kafka-2', to = 'kafka-3' }";
    assert_verdict(&recovery(60, KRAFT, partition, "within = '5s after x'"), Verdict::Pass, "");
    let steps = "{ id = 'x', at = '10s', do = 'pause', nodes = 'kafka-2', for = '1s' }, \
                 { at = '20s', do = 'kill', nodes = 'kafka-3' }";
    assert_verdict(&recovery(45, KRAFT, steps, "within = '30s after x'"), Verdict::Pass, "");
}

#[test]
fn a_minority_of_the_voters_does_not_recover() {
    let steps = "{ id = 'x', at = '10s', do = 'kill', nodes = 'controller-1, controller-2' }";
    let recovers = "within = '10s after x', nodes = 'controller-3, brokers'";
    let run = recovery(25, "controllers = 3", steps, recovers);
    assert_verdict(&run, Verdict::Inconclusive, "cannot recover");
}

#[test]
fn a_recreated_topic_exempts_its_producer_only_until_first_use() {
    let cluster = "zookeeper = 1\nkafka-config = { 'auto.create.topics.enable' = false }";
    let steps = "{ at = '10s', do = 'delete-topic', topic = 't' }, \
                 { at = '13s', do = 'create-topic', topic = 't', replicas = [[1, 2, 3]] }, \
                 { id = 'x', at = '60s', do = 'partition', from = 'p', to = 'kafka-1' }";
    let run = recovery(85, cluster, steps, "within = '20s after x'");
    assert_verdict(&run, Verdict::Fail, "produce(p) is unavailable");
}

#[test]
fn an_isolated_client_is_not_a_known_issue() {
    let steps = "{ id = 'x', at = '10s', do = 'isolate', nodes = 'p' }";
    let expect = format!(
        "{ANY_OUTAGE}\nrecovery-phase = {{ within = '90s after x' }}\n\
                 known-issues = ['*']"
    );
    let run = run(105, KRAFT, steps, &expect);
    assert_verdict(&run, Verdict::Fail, "produce(p) cannot reach the cluster");
    assert_eq!(run.accepted, []);
}

#[test]
fn an_unfinished_reassignment_prevents_recovery() {
    let steps = "{ at = '10s', do = 'partition', from = 'kafka-1', to = 'kafka-3' }, \
                 { id = 'x', at = '11s', do = 'reassign-partitions', topic = 't', \
                 replicas = [[1, 2]] }, \
                 { id = 'y', at = '15s', do = 'reassign-partitions', topic = 't', \
                 replicas = [[1, 3]] }";
    let run = recovery(30, KRAFT, steps, "within = '10s after y'");
    assert_verdict(&run, Verdict::Fail, "kafka-3 is not in sync for t-0");
    let without_target = "within = '10s after y', nodes = 'controllers, kafka-1, kafka-2'";
    let run = self::run(30, KRAFT, steps, &format!("recovers = {{ {without_target} }}"));
    assert_verdict(&run, Verdict::Fail, "t-0 is still being reassigned");
}

#[test]
fn a_partly_covered_window_is_not_evaluated() {
    let steps = "{ id = 'x', when = 'acked(p) > 9', do = 'nothing' }";
    let expect = "always = [{ condition = 'kafka-1 is up', during = 'x..x + 60s' }]\n\
                  eventually = [{ condition = 'kafka-1 is down', within = '60s after x' }]";
    let run = run(20, KRAFT, steps, expect);
    assert_verdict(&run, Verdict::Inconclusive, "before the end of");
    assert!(
        run.expectations
            .iter()
            .all(|expectation| expectation.status == ExpectationStatus::NotEvaluated)
    );
}

#[test]
fn an_outage_with_a_limit_must_end_and_a_long_one_is_one_failure() {
    let steps = "{ id = 'x', at = '10s', do = 'kill', nodes = 'kafka-1' }";
    let expect =
        |rest| format!("outage = [{{ operation = 'produce(p)', begins = 'x..x + 1s', {rest} }}]");
    let open = run(14, KRAFT, steps, &expect("lasts = '<= 5s'"));
    assert_verdict(&open, Verdict::Inconclusive, "its duration is unknown");
    let long = run(30, KRAFT, steps, &expect("ends = '<= x + 3s'"));
    assert_eq!(long.violations.len(), 1, "{}", problems(&long));
}

#[test]
fn a_failed_condition_shows_the_values_of_its_false_terms() {
    let expect =
        "finally = ['acked(p) > 5000 and offline-partitions = 0', 'leader(t-0) is kafka-2']";
    let run = run(12, KRAFT, "", expect);
    let acknowledged = run.clients[0].acknowledged;
    assert!(
        run.violations[0].message.ends_with(&format!("end of the run: acked(p) is {acknowledged}"))
    );
    assert!(run.violations[1].message.ends_with("end of the run: leader(t-0) is kafka-1"));
}

#[test]
fn a_run_that_ends_with_its_recovery_does_not_skip_steps_silently() {
    let steps = "{ id = 'x', at = '10s', do = 'nothing' }, \
                 { at = '50s', do = 'kill', nodes = 'kafka-1' }";
    let run = recovery(60, KRAFT, steps, "within = '20s after x', ends-run = true");
    assert_eq!(run.inconclusive_reasons[0].kind, InconclusiveKind::StepNotExecuted);
}

/// The known issue causes the topic `scratch` to lose its records at 22 s.
#[test]
fn a_run_continues_after_a_known_issue_that_loses_data() {
    let source = r#"
        name = "test"
        duration = "45s"
        [cluster]
        controllers = 1
        brokers = 4
        kafka-version = "4.1"
        topics = [{ name = "scratch", replicas = [[1, 2, 3]], min-insync-replicas = 3 }]
        [[clients]]
        id = "p"
        produce = { topic = "scratch", rate = "2/s" }
        [timeline]
        steps = [
          { at = "10s", do = "reassign-partitions", topic = "scratch", replicas = [[1, 2]] },
          { at = "14s", do = "stop", nodes = "kafka-2" },
          { at = "17s", do = "partition", from = "kafka-3", to = "kafka-1" },
          { at = "18s", do = "reassign-partitions", topic = "scratch", replicas = [[1, 3]], admin-client = true },
          { at = "22s", do = "kill", nodes = "kafka-1" },
          { at = "40s", do = "kill", nodes = "kafka-4" },
        ]
        [expect]
        known-issues = ["eligible-without-log"]
        outage = [{ operation = "produce(p)", may-begin = "0s..end" }]
        always = ["kafka-4 is up"]"#;
    let run = run_source(source, "test", 1);
    assert_verdict(&run, Verdict::Fail, "expect at 40.000 s");
    assert!(run.is_complete && run.violations.len() == 1 && !run.accepted.is_empty());
}

#[test]
fn an_outage_that_lasts_too_long_is_one_failure_even_if_its_request_preceded_the_fault() {
    let steps = "{ at = '9s', do = 'pause', nodes = 'kafka-1' }, \
                 { id = 'x', at = '9800ms', do = 'kill', nodes = 'kafka-1' }";
    let outage = "{ operation = 'produce(p)', begins = 'x..x + 1s', ends = '<= x + 3s' }";
    let run = run(30, KRAFT, steps, &format!("outage = [{outage}]"));
    assert_verdict(&run, Verdict::Fail, "starts 0s to 1s after step `x`");
    assert_eq!(run.violations.len(), 1, "{}", problems(&run));
}

/// Missing group offsets are a violation only if the list of groups is complete.
#[test]
fn the_read_back_of_a_healthy_cluster_has_all_groups() {
    let source = "name = 'groups'\nduration = '15s'\n\
        cluster = { controllers = 1, brokers = 3, topics = [{ name = 't' }] }\n\
        clients = [{ id = 'c', consume = { topic = 't', group-id = 'g' } }]\n\
        timeline.steps = [{ at = '12s', do = 'read-back' }]";
    let mut has_all_groups = false;
    let mut on_event = |_: &str, event: &NodeEvent, _: &History| {
        if let NodeEvent::KafkaClient(KafkaClientEvent::ReadBack(contents)) = event {
            has_all_groups = contents.has_all_groups;
        }
    };
    let mut observer = RunObserver { on_event: Some(&mut on_event), ..RunObserver::default() };
    tests::run_observed(source, "groups", 1, &mut observer);
    assert!(has_all_groups);
}
