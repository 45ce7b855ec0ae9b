//! Runs that were once judged wrongly: what the application saw, and what a fault may excuse.

use report::run::{Run, Symptom, Verdict};
use report::style::Style;
use tests::{problems, run_source};

/// A run on Kafka 4.1. `rest` continues the table `[cluster]`.
fn run(seconds: u32, rest: &str, seed: u64) -> Run {
    let head = format!("name = 'test'\nduration = '{seconds}s'\n[cluster]\ncontrollers = 3\n");
    run_source(&(head + rest), "test", seed)
}

fn answer(run: &Run) -> String {
    render::text::answer(run, &Style { colour: false, width: 400 })
}

#[test]
fn records_that_linger_behind_a_dead_broker_are_waiting() {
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
        assert_eq!(p.oldest_waiting, run.end() - outage.from);
    }
}

#[test]
fn a_backlog_in_the_producer_is_an_interruption_and_its_expired_records_are_told() {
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
    assert!(answer(&run).contains("expired"), "{}", answer(&run));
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
    consume = { topic = "t", group = "g", from = "end" }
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
    assert!(answer(&before).contains("unread in new partitions"), "{}", answer(&before));
    let after = run(430, NEW_PARTITIONS, 1);
    let g = &after.readers[0];
    assert!(g.skipped > 60 && g.committed == g.read + g.skipped + g.unread, "{g:?}");
    assert!(answer(&after).contains("auto.offset.reset=latest"), "{}", answer(&after));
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
fn fetches_that_come_back_empty_are_not_failures_to_read() {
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
    assert_eq!(outage.map(|it| (it.symptom, it.to)), Some((Symptom::NothingCommitted, None)));
}

/// One topic on three brokers, a producer with these settings, other clients, and a step at 15 s.
fn run_with(producer: &str, others: &str, step: &str) -> Run {
    let rest = format!(
        "brokers = 3\ntopics = [{{ name = 't', replicas = [[1, 2, 3], [2, 3, 1]] }}]\n\
         [[clients]]\nid = 'p'\nproduce = {{ topic = 't', {producer} }}\n{others}\n\
         [timeline]\nsteps = [{{ at = '15s', {step} }}]"
    );
    run(80, &rest, 1)
}

const GROUP: &str = "[[clients]]\nid = 'c'\nconsume = { topic = 't', group = 'g', members = 2 }";

#[test]
fn a_group_is_interrupted_until_the_partitions_of_a_lost_member_are_read_again() {
    for fault in ["kill", "pause", "isolate"] {
        let run = run_with("rate = '20/s'", GROUP, &format!("do = '{fault}', nodes = 'c-1'"));
        let [outage] = &run.impact.outages[..] else { panic!("{fault}: {:?}", run.impact.outages) };
        let to = outage.to.expect("the other member takes over");
        assert!(outage.from.as_secs() < 16 && (55..70).contains(&to.as_secs()), "{outage:?}");
    }
}

#[test]
fn what_acks_0_sends_into_the_void_is_told() {
    let reader = "[[clients]]\nid = 'c'\nconsume = { topic = 't' }";
    let run = run_with("rate = '20/s', acks = 0", reader, "do = 'isolate', nodes = 'kafka-1'");
    let p = &run.clients[0];
    let c = &run.readers[0];
    // What was sent in the last second may still arrive.
    let stored = p.acknowledged - p.never_arrived;
    assert!(p.never_arrived > 100 && (c.committed..=c.committed + 20).contains(&stored));
    assert!(answer(&run).contains("sent with acks=0 and never stored"), "{}", answer(&run));
}

#[test]
fn a_producer_that_is_fenced_for_good_does_not_recover_by_exiting() {
    let settings = "transactional = true, transaction-timeout = '10s'";
    let run = run_with(settings, "", "do = 'isolate', nodes = 'p', for = '30s'");
    let last = run.impact.outages.last().expect("it was cut off");
    assert_eq!((last.symptom, last.to), (Symptom::Exited, None));
}

#[test]
fn waits_that_the_settings_ask_for_are_no_interruptions() {
    let reader =
        "[[clients]]\nid = 'c'\nconsume = { topic = 't', isolation-level = 'read_committed' }";
    for settings in ["linger = '2s'", "transactional = true, commit-after = '3s'"] {
        let run = run_with(settings, reader, "do = 'describe-topic', topic = 't'");
        assert!(run.impact.outages.is_empty(), "{settings}: {:?}", run.impact.outages);
    }
}

#[test]
fn a_client_that_misses_the_story_makes_the_run_inconclusive() {
    let late = "[[clients]]\nid = 'c'\nstart = '200s'\nconsume = { topic = 't' }";
    let run = run_with("rate = '1/s'", late, "do = 'describe-topic', topic = 't'");
    assert_eq!(run.verdict, Verdict::Inconclusive);
}

/// With a defect, the quorum finds no leader after 8 s.
fn without_elections(slow_disk: &str) -> Run {
    let rest = format!(
        r#"
        kafka-version = "3.9"
        kraft-mechanisms = {{ injected-defects = ["never-repeats-election"] }}
        [timeline]
        steps = [
          {{ do = "slow-fsync", nodes = "controllers", {slow_disk} }},
          {{ at = "8s", do = "kill", nodes = "controller.leader" }},
        ]"#
    );
    run(50, &rest, 1)
}

#[test]
fn a_slow_disk_excuses_by_its_size_and_while_it_lasts() {
    let small = without_elections(r#"at = "1s", min = "1ms", max = "4ms""#);
    assert_eq!(small.verdict, Verdict::Fail);
    assert!(small.suspensions.iter().all(|it| it.exemption != "slow-quorum"));

    let large = without_elections(r#"at = "3s", min = "900ms", max = "900ms", for = "1s""#);
    let slow = large.suspensions.iter().filter(|it| it.exemption == "slow-quorum");
    let ends: Vec<_> = slow.map(|it| it.to).collect();
    assert!(
        ends.len() == 3 && ends.iter().all(|to| to.is_some_and(|to| to.as_micros() <= 5_000_000))
    );

    let lasting = without_elections(r#"at = "7900ms", min = "900ms", max = "900ms""#);
    assert_eq!(lasting.verdict, Verdict::Pass, "{}", problems(&lasting));
    assert!(answer(&lasting).contains("elections can time out"), "{}", answer(&lasting));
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
    assert_eq!(problems(&run(120, rest, 1)), "");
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
        consume = { topic = "t", group = "g", metadata-max-age = "1s", output = { topic = "u" } }
        [timeline]
        steps = [
          { at = "10s", do = "stop", nodes = "kafka-4" },
          { at = "15s", do = "add-partitions", topic = "t", partitions = 2 },
        ]"#;
    assert_eq!(problems(&run(40, rest, 1)), "");
}

#[test]
fn a_consumer_follows_the_lower_epoch_of_a_topic_that_is_created_again() {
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
fn a_partition_that_has_lost_its_last_marker_still_refuses_those_of_earlier_epochs() {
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
        known = ["hanging-transaction"]
        recovers = { within = "60s after dark" }
        outage = [{ operation = "produce(*)", may-begin = "0s..end" }]
        allowed-losses = [
          { records = "acked(__transaction_state)", rule = "E2" },
          { records = "acked(t)", rule = "E2" },
        ]"#;
    let run = run(80, rest, 6);
    assert_eq!(run.verdict, Verdict::Pass, "{}", problems(&run));
    assert!(run.accepted.iter().any(|it| it.check == "recovery"));
}
