//! Kills a partition leader in three setups: with acks=all, with acks=1, and when the leader is
//! also the controller.
//!
//! Measured from the kill: the broker's znode was deleted after 6065, 6197 and 6187 ms (session
//! timeout 6 s), the new leader was elected 64, 51 and 710 ms later, and requests were acknowledged
//! again 7139, 6497 and 8246 ms after the kill.

use broker::event::{BrokerEvent, StateChangeReason};
use kafka_client::event::KafkaClientEvent;
use kafka_wire::id::{BrokerId, LeaderEpoch, TopicPartition};

use super::measured_run::{MeasuredRun, is_near, scenario};

/// The time from the kill until the broker's znode was deleted, in ms (mean of the three
/// measurements).
const EXPIRED_MS: u64 = 6_150;
/// The minimum and maximum time without an acknowledgement, in ms.
const GAPS_MS: (u64, u64) = (6_356, 8_222);
/// The maximum time from the restarted broker's registration until it rejoins the ISR, in ms.
const IN_SYNC_MS: u64 = 5_520;

/// Broker 3 starts first and is therefore the controller. The producer uses `t-0`. The killed
/// broker is a follower of `u-0`.
fn scenario_killing(victim: u32, replicas: &str, acks: &str) -> String {
    let topics = format!(
        "topics = [{{ name = \"t\", partitions = 1, replication-factor = 3, replicas = \
         [{replicas}] }}, {{ name = \"u\", partitions = 1, replication-factor = 3, replicas = \
         [[2, 1, 3]] }}]"
    );
    let rest = format!(
        r#"
[[clients]]
id      = "p1"
produce = {{ topic = "t", every = "10ms", acks = {acks} }}

[timeline]
steps = [
  {{ id = "hold", at = "10ms", do = "kill", nodes = "kafka-1, kafka-2" }},
  {{ id = "go", at = "1s..3s", do = "start", nodes = "kafka-1, kafka-2" }},
  {{ id = "down", at = "12s..16s", do = "kill", nodes = "kafka-{victim}" }},
  {{ id = "back", at = "down + 16s", do = "start", nodes = "kafka-{victim}" }},
]

[expect]
outage = [
  {{ operation = "produce(p1)", begins = "down..down + 1s", ends = "down + 4s..down + 13s" }},
]
"#
    );
    scenario(3, 45, &topics, &rest)
}

/// Runs the test with eight seeds. The session expiry time depends on the phase of the ZooKeeper
/// tick, but its mean must match the measurement.
fn check_runs(victim: u32, replicas: &str, acks: &str, check: impl Fn(&MeasuredRun)) {
    let runs = (1..=8).map(|seed| {
        let run = MeasuredRun::of(&scenario_killing(victim, replicas, acks), seed);
        check_times(&run, victim);
        check(&run);
        expired_at(&run, victim) - run.step("down")
    });
    let expired: Vec<u64> = runs.collect();
    let mean = expired.iter().sum::<u64>() / expired.len() as u64;
    assert!(is_near(mean, EXPIRED_MS), "sessions expired after {expired:?} µs");
}

/// The time at which the killed broker's registration was deleted.
fn expired_at(run: &MeasuredRun, victim: u32) -> u64 {
    let values = run.values(&format!("/brokers/ids/{victim}"));
    let deleted = values.iter().find(|(at, value)| value.is_none() && *at > run.step("down"));
    deleted.expect("the broker's session expired").0
}

fn check_times(run: &MeasuredRun, victim: u32) {
    let down = run.step("down");
    let back = run.step("back");
    let description = run.describe();
    let (from, to) = run.longest_gap(down - 1_000_000);
    assert!(from < down + 150_000, "acks must stop when the leader dies\n{description}");
    assert!(to > expired_at(run, victim), "acks must resume after session expiry\n{description}");
    // In the measured setup, a session with a 6 s timeout expired 4 to 8 s after the broker's last
    // heartbeat.
    let min = GAPS_MS.0 * 800 - 1_000_000;
    let max = GAPS_MS.1 * 1_200;
    assert!((min..=max).contains(&(to - from)), "a gap of {} µs\n{description}", to - from);
    let mut registrations = run.values(&format!("/brokers/ids/{victim}")).into_iter();
    let registered = registrations.find(|(at, value)| *at > back && value.is_some());
    let registered = registered.expect("the broker re-registered").0;
    let states = run.values("/brokers/topics/t/partitions/0/state");
    let in_sync = states.last().expect("the partition state znode exists").0;
    let allowed = registered + 1..=registered + IN_SYNC_MS * 1_200;
    assert!(allowed.contains(&in_sync), "in sync at {in_sync}, not {allowed:?}\n{description}");
    let is_failure = |event| matches!(event, &KafkaClientEvent::DeliveryFailed { .. });
    assert!(!run.clients.since(0).any(|(.., event)| is_failure(event)), "a producer saw an error");
}

/// Asserts the full sequence of partition states: controller epoch, leader, leader epoch and ISR.
#[track_caller]
fn check_states(run: &MeasuredRun, topic: &str, expected: &[(i32, i32, i32, &str)]) {
    let values = run.values(&format!("/brokers/topics/{topic}/partitions/0/state"));
    let states: Vec<_> =
        values.into_iter().map(|(_, value)| value.expect("never deleted")).collect();
    let json = expected.iter().map(|(controller_epoch, leader, leader_epoch, isr)| {
        format!(
            r#"{{"controller_epoch":{controller_epoch},"leader":{leader},"version":1,"leader_epoch":{leader_epoch},"isr":[{isr}]}}"#
        )
    });
    assert_eq!(states, json.collect::<Vec<_>>(), "{}", run.describe());
}

/// Asserts that every broker's leader epoch cache has two entries for `t-0`, and that the second
/// starts at the new leader's log end offset.
fn check_epoch_cache(run: &MeasuredRun, leader: &str, epoch: i32) {
    let t = TopicPartition::new("t", 0);
    let start = run.brokers.since(0).find_map(|(_, broker, event)| match event {
        BrokerEvent::BecameLeader { partition, epoch: since, log_end, .. }
            if broker == leader && *partition == t && since.0 == epoch =>
        {
            Some(log_end.0)
        }
        _ => None,
    });
    let text = format!("0\n2\n0 0\n{epoch} {}\n", start.expect("the new leader took over"));
    for broker in ["kafka-1", "kafka-2", "kafka-3"] {
        assert_eq!(run.text_file(broker, "t-0/leader-epoch-checkpoint"), text, "{broker}");
    }
}

/// The controller detects the failure, elects a leader and informs the brokers. Only then does it
/// process partitions that merely lost a follower.
fn check_order(run: &MeasuredRun) {
    let down = run.step("down");
    let t = TopicPartition::new("t", 0);
    let first = |broker: &str, is_match: &dyn Fn(&BrokerEvent) -> bool| {
        let at = run.brokers.first(broker, down, is_match);
        at.unwrap_or_else(|| panic!("an event is missing\n{}", run.describe()))
    };
    let noticed = first("kafka-3", &|event| {
        matches!(event, BrokerEvent::BrokersChanged { new, dead, bounced }
            if new.is_empty() && **dead == [BrokerId(1)] && bounced.is_empty())
    });
    let decided = first("kafka-3", &|event| {
        matches!(event, BrokerEvent::LeaderAndIsrWritten { partition, reason, .. }
            if *partition == t && *reason == StateChangeReason::Offline)
    });
    let leads = first("kafka-2", &|event| {
        matches!(event, BrokerEvent::BecameLeader { partition, epoch: LeaderEpoch(1), .. }
            if *partition == t)
    });
    let follows = first("kafka-3", &|event| {
        matches!(event, BrokerEvent::BecameFollower { partition, leader: BrokerId(2), .. }
            if *partition == t)
    });
    let shrunk = first("kafka-3", &|event| {
        matches!(event, BrokerEvent::LeaderAndIsrWritten { reason, .. }
            if *reason == StateChangeReason::ReplicaOffline)
    });
    let is_request = |event: &BrokerEvent| {
        matches!(
            event,
            BrokerEvent::ControlRequestSent { to: BrokerId(2), api: "LeaderAndIsr", .. }
        )
    };
    let expired = expired_at(run, 1);
    let order = [expired, noticed, decided, leads.min(follows), shrunk];
    assert!(order.is_sorted(), "{order:?}\n{}", run.describe());
    assert!(first("kafka-3", &is_request) >= decided, "{}", run.describe());
    let (_, acknowledged) = run.longest_gap(down - 1_000_000);
    assert!(acknowledged > leads.max(follows), "{}", run.describe());
    let requests = run.brokers.since(expired).filter(|(at, broker, event)| {
        *at <= expired + 1_000_000 && *broker == "kafka-3" && is_request(event)
    });
    assert_eq!(requests.count(), 2, "one for leaders, one for followers\n{}", run.describe());
    // The real controller needed less than 0.1 s.
    assert!(leads.max(follows) - expired < 100_000, "{}", run.describe());
}

fn check_with_acks(acks: &str) {
    check_runs(1, "[1, 2, 3]", acks, |run| {
        check_states(run, "t", &[(1, 1, 0, "1,2,3"), (1, 2, 1, "2,3"), (1, 2, 1, "2,3,1")]);
        check_states(run, "u", &[(1, 2, 0, "2,1,3"), (1, 2, 1, "2,3"), (1, 2, 1, "2,3,1")]);
        check_epoch_cache(run, "kafka-2", 1);
        check_order(run);
    });
}

#[test]
fn a_leader_fails_with_acks_all() {
    check_with_acks(r#""all""#);
}

#[test]
fn a_leader_fails_with_acks_one() {
    check_with_acks("1");
}

#[test]
fn a_leader_that_is_also_the_controller_fails() {
    check_runs(3, "[3, 1, 2]", r#""all""#, |run| {
        let states = [(1, 3, 0, "3,1,2"), (2, -1, 1, "1,2"), (2, 1, 2, "1,2"), (2, 1, 2, "1,2,3")];
        check_states(run, "t", &states);
        check_epoch_cache(run, "kafka-1", 2);
        let epochs = run.values("/controller_epoch");
        let values: Vec<_> = epochs.iter().filter_map(|(_, value)| value.as_deref()).collect();
        assert_eq!(values, ["0", "1", "2"]);
        let controllers = run.values("/controller");
        let (elected, controller) = controllers.last().expect("there is a controller");
        let controller = controller.as_deref().expect("there is a controller");
        assert!(controller.starts_with(r#"{"version":1,"brokerid":"#), "{controller}");
        assert!(!controller.contains(r#""brokerid":3"#), "{controller}");
        assert_eq!(*elected, epochs[2].0, "both znodes are written in one transaction");
        let states = run.values("/brokers/topics/t/partitions/0/state");
        let order = [run.step("down"), expired_at(run, 3), *elected, states[1].0, states[2].0];
        assert!(order.is_sorted(), "{order:?}\n{}", run.describe());
    });
}

/// Returns the number of duplicate records and of reordered batches. As in the measurement, a
/// record is sent every 2 ms and a batch takes 13 ms. The load runs only as long as necessary.
fn duplicates_and_inversions(idempotent: bool, seed: u64) -> (u64, u64) {
    let rest = format!(
        r#"
[[clients]]
id      = "p1"
start   = "5s"
produce = {{ topic = "t", every = "2ms", batches = 300, idempotent = {idempotent} }}

[timeline]
steps = [
  {{ id = "busy", at = "4s", do = "latency", from = "brokers", to = "brokers", latency = "4ms" }},
  {{ id = "down", at = "5300ms..5500ms", do = "kill", nodes = "leader(t-0)" }},
]
"#
    );
    let topics = r#"topics = [{ name = "t", replication-factor = 3 }]"#;
    let run = MeasuredRun::of(&scenario(3, 17, topics, &rest), seed);
    let producer = run
        .deployment
        .history
        .kafka
        .client_on(run.deployment.nodes["p1"])
        .expect("p1 is a Kafka client");
    assert_eq!(producer.counts.acknowledged, 300, "{}", run.describe());
    (producer.counts.duplicated, producer.producer.reordered_batches)
}

/// Measured: 3 to 8 duplicates and 4 inversions without idempotence, none with it.
#[test]
#[ignore = "full suite"]
fn only_an_idempotent_producer_avoids_duplicates_and_reordering() {
    let runs: Vec<_> = (1..=50).map(|seed| duplicates_and_inversions(false, seed)).collect();
    let (duplicates, inversions) =
        runs.iter().fold((0, 0), |sum, run| (sum.0 + run.0, sum.1 + run.1));
    // The means over 50 seeds must be within 20 % of the measurements.
    assert!((3 * 40..=8 * 60).contains(&duplicates), "{runs:?}");
    assert!((4 * 40..=4 * 60).contains(&inversions), "{runs:?}");
    for seed in 1..=50 {
        assert_eq!(duplicates_and_inversions(true, seed), (0, 0), "seed {seed}");
    }
}
