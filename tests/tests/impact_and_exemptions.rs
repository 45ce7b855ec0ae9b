//! Regression tests for incorrect verdicts. They cover the impact that clients observe and the
//! exemptions that a fault grants.

use report::run::{Run, Symptom, Verdict};
use report::style::Style;
use tests::{problems, run_source};

/// Runs a scenario on Kafka 4.1. `rest` is appended to its `[cluster]` table.
fn run(seconds: u32, rest: &str, seed: u64) -> Run {
    let head = format!("name = 'test'\nduration = '{seconds}s'\n[cluster]\ncontrollers = 3\n");
    run_source(&(head + rest), "test", seed)
}

fn short_report(run: &Run) -> String {
    render::text::short(run, &Style { colour: false, width: 400 })
}

#[test]
fn records_buffered_for_a_dead_broker_count_as_waiting() {
    let rest = r#"
        brokers = 3
        topics = [{ name = "t", replicas = [[1]] }]
        [[clients]]
        id = "p"
        produce = { topic = "t", rate = "1000/s", acks = "all" }
        [timeline]
        steps = [{ at = "6s..10s", do = "kill", nodes = "kafka-1" }]"#;
    for seed in 1..=6 {
        let run = run(20, rest, seed);
        let ([outage], [p]) = (&run.impact.outages[..], &run.clients[..]) else {
            panic!("seed {seed}")
        };
        assert!(outage.to.is_none() && outage.from.abs_diff(run.steps[0].at).as_millis() < 100);
        assert_eq!(p.offered, p.acknowledged + p.waiting);
        // The oldest record may have been sent just before the last acknowledgement arrived.
        assert!((p.oldest_waiting - (run.end() - outage.from)).as_millis() < 10);
    }
}

#[test]
fn a_producer_backlog_is_an_outage_and_expired_records_are_reported() {
    let rest = r#"
        brokers = 2
        topics = [{ name = "t", replicas = [[1], [2]] }]
        [[clients]]
        id = "p"
        produce = { topic = "t", rate = "50/s", bytes = 10000, delivery-timeout = "31s" }
        [timeline]
        steps = [{ at = "10s", do = "service-time", nodes = "kafka-2", per-input = "150ms" }]"#;
    let run = run(90, rest, 1);
    let p = &run.clients[0];
    assert!(p.expired > 0 && p.longest_wait.as_secs() >= 31, "{p:?}");
    assert!(run.impact.outages.iter().any(|outage| outage.to.is_none()));
    assert!(short_report(&run).contains("expired"), "{}", short_report(&run));
}

const NEW_PARTITIONS: &str = r#"
    brokers = 3
    kafka-config = { "offsets.topic.num.partitions" = 1 }
    topics = [{ name = "t", partitions = 1 }]
    [[clients]]
    id = "p"
    produce = { topic = "t", rate = "2/s" }
    [[clients]]
    id = "c"
    start = "100s"
    consume = { topic = "t", group-id = "g", from = "latest" }
    [timeline]
    steps = [{ at = "150s", do = "add-partitions", topic = "t", partitions = 2 }]"#;

/// The producer learns of the second partition after 300 s, and the consumer 100 s later.
#[test]
fn records_of_a_new_partition_are_unread_until_the_group_skips_them() {
    let before = run(390, NEW_PARTITIONS, 1);
    assert!(
        before.readers[0].unread > 60 && before.readers[0].skipped == 0,
        "{:?}",
        before.readers
    );
    assert!(
        short_report(&before).contains("unread in new partitions"),
        "{}",
        short_report(&before)
    );
    let after = run(430, NEW_PARTITIONS, 1);
    let g = &after.readers[0];
    assert!(g.skipped > 60 && g.committed == g.read + g.skipped + g.unread, "{g:?}");
    assert!(short_report(&after).contains("skipped by group g"), "{}", short_report(&after));
}

#[test]
fn a_consumer_does_not_wait_for_records_that_were_truncated() {
    let rest = r#"
        brokers = 3
        topics = [{ name = "t", replicas = [[1, 2, 3]] }]
        [[clients]]
        id = "p"
        produce = { topic = "t", rate = "200/s", acks = 1 }
        [[clients]]
        id = "c"
        consume = { topic = "t" }
        [timeline]
        steps = [{ at = "10s", do = "pause", nodes = "kafka-1", for = "20s" }]"#;
    let run = run(60, rest, 1);
    let ends: Vec<_> = run.impact.outages.iter().map(|outage| outage.to).collect();
    assert!(!ends.is_empty() && ends.iter().all(|to| to.is_some_and(|to| to.as_secs() < 32)));
}

#[test]
fn empty_fetch_responses_are_not_reported_as_read_failures() {
    let rest = r#"
        brokers = 2
        topics = [{ name = "t", replicas = [[1, 2]], min-insync-replicas = 2 }]
        [[clients]]
        id = "p"
        produce = { topic = "t", acks = 1 }
        [[clients]]
        id = "c"
        consume = { topic = "t" }
        [timeline]
        steps = [{ at = "10s", do = "stop", nodes = "kafka-2" }]"#;
    let run = run(30, rest, 1);
    let outage = run.impact.outages.iter().find(|outage| outage.operation == "consume(c)");
    assert_eq!(
        outage.map(|outage| (outage.symptom, outage.to)),
        Some((Symptom::NothingCommitted, None))
    );
}

/// Runs a scenario with one topic on three brokers, a producer with the given settings, the
/// `others` clients, and one step at 15 s.
fn run_with(producer: &str, others: &str, step: &str) -> Run {
    let rest = format!(
        "brokers = 3\ntopics = [{{ name = 't', replicas = [[1, 2, 3], [2, 3, 1]] }}]\n\
         [[clients]]\nid = 'p'\nproduce = {{ topic = 't', {producer} }}\n{others}\n\
         [timeline]\nsteps = [{{ at = '15s', {step} }}]"
    );
    run(80, &rest, 1)
}

const GROUP: &str = "[[clients]]\nid = 'c'\nconsume = { topic = 't', group-id = 'g', members = 2 }";

#[test]
fn a_group_outage_lasts_until_a_failed_members_partitions_are_consumed_again() {
    for fault in ["kill", "pause", "isolate"] {
        let run = run_with("rate = '20/s'", GROUP, &format!("do = '{fault}', nodes = 'c-1'"));
        let [outage] = &run.impact.outages[..] else { panic!("{fault}: {:?}", run.impact.outages) };
        let to = outage.to.expect("the other member takes over");
        assert!(outage.from.as_secs() < 16 && (55..70).contains(&to.as_secs()), "{outage:?}");
    }
}

#[test]
fn records_lost_with_acks_0_are_reported() {
    let reader = "[[clients]]\nid = 'c'\nconsume = { topic = 't' }";
    let run = run_with("rate = '20/s', acks = 0", reader, "do = 'isolate', nodes = 'kafka-1'");
    let p = &run.clients[0];
    let c = &run.readers[0];
    // Records sent in the last second may still be in flight.
    let stored = p.acknowledged - p.never_arrived;
    assert!(p.never_arrived > 100 && (c.committed..=c.committed + 20).contains(&stored));
    assert!(
        short_report(&run).contains("sent with acks=0 and never stored"),
        "{}",
        short_report(&run)
    );
}

#[test]
fn the_outage_of_a_fenced_producer_does_not_end_when_it_exits() {
    let settings = "transactional = true, transaction-timeout = '10s'";
    let run = run_with(settings, "", "do = 'isolate', nodes = 'p', for = '30s'");
    let last = run.impact.outages.last().expect("the isolated producer has an outage");
    assert_eq!((last.symptom, last.to), (Symptom::Exited, None));
}

#[test]
fn configured_delays_are_not_outages() {
    let reader =
        "[[clients]]\nid = 'c'\nconsume = { topic = 't', isolation-level = 'read_committed' }";
    for settings in ["linger = '2s'", "transactional = true, commit-after = '3s'"] {
        let run = run_with(settings, reader, "do = 'describe-topic', topic = 't'");
        assert!(run.impact.outages.is_empty(), "{settings}: {:?}", run.impact.outages);
    }
}

#[test]
fn a_client_that_starts_after_the_end_makes_the_run_inconclusive() {
    let late = "[[clients]]\nid = 'c'\nstart = '200s'\nconsume = { topic = 't' }";
    let run = run_with("rate = '1/s'", late, "do = 'describe-topic', topic = 't'");
    assert_eq!(run.verdict, Verdict::Inconclusive);
}

/// The quorum leader is killed at 8 s, and an injected bug prevents the election of a new one.
fn without_elections(slow_disk: &str) -> Run {
    let rest = format!(
        r#"
        kafka-version = "3.9"
        kraft-mechanisms = {{ injected-bugs = ["never-repeats-election"] }}
        [timeline]
        steps = [
          {{ do = "slow-fsync", nodes = "controllers", {slow_disk} }},
          {{ at = "8s", do = "kill", nodes = "controller.leader" }},
        ]"#
    );
    run(50, &rest, 1)
}

#[test]
fn a_slow_disk_exemption_depends_on_its_latency_and_duration() {
    let small = without_elections(r#"at = "1s", min = "1ms", max = "4ms""#);
    assert_eq!(small.verdict, Verdict::Fail);
    assert!(small.exempt_periods.iter().all(|period| period.exemption != "slow-quorum"));

    let large = without_elections(r#"at = "3s", min = "900ms", max = "900ms", for = "1s""#);
    let slow = large.exempt_periods.iter().filter(|period| period.exemption == "slow-quorum");
    let ends: Vec<_> = slow.map(|period| period.to).collect();
    assert!(
        ends.len() == 3 && ends.iter().all(|to| to.is_some_and(|to| to.as_micros() <= 5_000_000))
    );

    let lasting = without_elections(r#"at = "7900ms", min = "900ms", max = "900ms""#);
    assert_eq!(lasting.verdict, Verdict::Pass, "{}", problems(&lasting));
    assert!(
        short_report(&lasting).contains("slow enough for elections to time out"),
        "{}",
        short_report(&lasting)
    );
}

#[test]
fn a_batch_may_wait_for_a_coordinator_that_cannot_store_its_transaction() {
    let rest = r#"
        brokers = 3
        kafka-config = { "transaction.state.log.num.partitions" = 1 }
        topics = [
          { name = "t", replicas = [[1]] },
          { name = "__transaction_state", replicas = [[2, 3]], min-insync-replicas = 2 },
        ]
        [[clients]]
        id = "p"
        produce = { topic = "t", rate = "1/s", transactional = true, commit-after = "10ms" }
        [timeline]
        steps = [{ at = "10s", do = "kill", nodes = "kafka-3" }]"#;
    assert_eq!(problems(&tests::allowing_outages(&run(120, rest, 1))), "");
}

#[test]
fn a_member_that_waits_for_its_output_cannot_join_for_new_partitions() {
    let rest = r#"
        brokers = 4
        kafka-config = { "offsets.topic.num.partitions" = 1 }
        topics = [{ name = "t", replicas = [[1]] }, { name = "u", replicas = [[4]] }]
        [[clients]]
        id = "p"
        produce = { topic = "t" }
        [[clients]]
        id = "c"
        consume = { topic = "t", group-id = "g", metadata-max-age = "1s", output = { topic = "u" } }
        [timeline]
        steps = [
          { at = "10s", do = "stop", nodes = "kafka-4" },
          { at = "15s", do = "add-partitions", topic = "t", partitions = 2 },
        ]"#;
    assert_eq!(problems(&tests::allowing_outages(&run(40, rest, 1))), "");
}

#[test]
fn a_consumer_accepts_the_lower_epoch_of_a_recreated_topic() {
    let rest = r#"
        brokers = 2
        topics = [{ name = "t", replicas = [[1, 2]] }]
        [[clients]]
        id = "p"
        produce = { topic = "t", rate = "10/s" }
        [[clients]]
        id = "c"
        consume = { topic = "t" }
        [timeline]
        steps = [
          { at = "10s", do = "stop", nodes = "kafka-1", for = "3s" },
          { at = "20s", do = "delete-topic", topic = "t" },
        ]
        [expect]
        finally = ["consumed(c) > 400"]
        outage = [
          { operation = "consume(*)", may-begin = "0s..end" },
          { operation = "produce(*)", may-begin = "0s..end" },
        ]"#;
    assert_eq!(problems(&run(50, rest, 1)), "");
}

#[test]
fn a_partition_that_lost_its_last_marker_still_rejects_markers_from_earlier_epochs() {
    let rest = r#"
        brokers = 1
        topics = [
          { name = "t", replicas = [[1]] },
          { name = "__transaction_state", replicas = [[1]], min-insync-replicas = 1 },
        ]
        kafka-config = { "transaction.state.log.num.partitions" = 1 }
        [[clients]]
        id = "p"
        [clients.produce]
        topic = "t"
        transactional = true
        commit-after = "1s"
        transaction-timeout = "5s"
        [timeline]
        steps = [
          { id = "dark", at = "17s", do = "power-loss", nodes = "brokers", for = "2s" },
          { at = "17s", do = "kill", nodes = "p", for = "2s" },
        ]
        [expect]
        known-issues = ["hanging-transaction"]
        recovery-phase = { within = "60s after dark" }
        outage = [{ operation = "produce(*)", may-begin = "0s..end" }]
        allowed-losses = [
          { records = "acked(__transaction_state)", rule = "disk-loss" },
          { records = "acked(t)", rule = "disk-loss" },
        ]"#;
    let run = run(80, rest, 6);
    assert_eq!(run.verdict, Verdict::Pass, "{}", problems(&run));
    assert!(run.accepted.iter().any(|violation| violation.invariant == "recovery"));
}
