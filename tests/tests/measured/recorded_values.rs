//! Compares the simulation with individual values measured on real clusters. Values that can be
//! written as scenario expectations are in `scenarios/library`.

use broker::event::BrokerEvent;
use kafka_client::event::KafkaClientEvent;
use kafka_wire::id::BrokerId;
use zookeeper::event::QuorumPeerEvent;

use super::measured_run::{MeasuredRun, is_near, seeds};

fn scenario(version: &str, seconds: u32, cluster: &str, rest: &str) -> String {
    format!(
        "name = \"recorded\"\nduration = \"{seconds}s\"\n[cluster]\nzookeeper = 3\nbrokers = 3\n\
         kafka-version = \"{version}\"\n{cluster}\n{rest}\n"
    )
}

/// Runs all seeds and returns one value per run, in ascending order.
fn measure(scenario: &str, mut value: impl FnMut(&MeasuredRun) -> u64) -> Vec<u64> {
    let mut values: Vec<_> = seeds().map(|seed| value(&MeasuredRun::of(scenario, seed))).collect();
    values.sort_unstable();
    values
}

/// A real leader was paused for 20 s. On resuming, it lost 16 of the 40,000 records sent by an
/// acks=1 producer. In another recording, where ISR updates held no lock, it lost all 4,018 queued
/// records.
#[test]
#[ignore = "full suite"]
fn a_paused_leader_loses_the_records_it_accepts_on_resuming() {
    let rest = r#"
[[clients]]
id      = "p1"
produce = { topic = "t", every = "5ms", acks = 1 }
[timeline]
steps = [{ do = "pause", at = "10s..12s", nodes = "leader(t-0)", for = "20s" }]
[expect]
outage         = [{ operation = "produce(p1)", may-begin = "10s..13s", ends = "<= end" }]
allowed-losses = [{ records = "acked(t)", rule = "acks=1" }]
"#;
    let lost = |version, mechanisms: &str| {
        let cluster = format!("topics = [{{ name = 't', replication-factor = 3 }}]\n{mechanisms}");
        measure(&scenario(version, 38, &cluster, rest), |run| {
            run.run.losses.iter().map(|loss| loss.records).sum()
        })
    };
    // The outcome depends on a race. A single recording suggests that a small loss is common, but
    // not that it is the median. About half of the simulated runs have a small loss.
    let is_like_recording = |lost: &[u64]| lost[0] >= 1 && lost[lost.len() / 3] <= 19;
    let few = lost("2.3", "");
    assert!(is_like_recording(&few), "often only in-flight records are lost: {few:?}");
    assert!(few[few.len() - 1] >= 3_214, "sometimes all queued records are lost: {few:?}");
    // The bound still rejects a model in which an ISR update does not block the partition.
    let unblocked = lost("2.3", "kafka-mechanisms = { isr-write = 'non-blocking' }");
    assert!(!is_like_recording(&unblocked), "{unblocked:?}");
    // In Kafka 2.5, followers may lag for 30 s, so the pause does not cause an ISR update.
    let all = lost("2.5", "");
    assert!(all[0] >= 3_214 && all[all.len() - 1] <= 4_822, "{all:?}");
}

/// The admin tools wait for an unreachable controller for 120 s in Kafka 2.3 and 60 s in 2.5.
#[test]
fn admin_tools_time_out_after_the_version_specific_timeout() {
    let rest = r#"
[timeline]
steps = [
  { id = "down", at = "10s..12s", do = "power-loss", nodes = "controller" },
  { id = "create", at = "down + 1s", do = "create-topic", topic = "t", expect-exit = 1 },
]
"#;
    for (version, recorded_ms) in [("2.3", 120_000), ("2.5", 60_000)] {
        let times = measure(&scenario(version, 140, "", rest), |run| {
            let mut events = run.clients.since(0);
            let ended = |event: &KafkaClientEvent| {
                matches!(event, KafkaClientEvent::AdminCommandFinished { .. })
            };
            let (at, ..) = events.find(|(.., event)| ended(event)).expect("the admin tool exited");
            at - run.step("create")
        });
        assert!(
            is_near(times[0], recorded_ms) && is_near(times[times.len() - 1], recorded_ms),
            "{times:?}"
        );
    }
}

/// The broker takes 2 to 5 s to start, and then half a second to replicate 60 MB over a 1 Gbit/s
/// link.
#[test]
#[ignore = "full suite"]
fn a_restarted_broker_starts_and_catches_up() {
    let cluster = "topics = [{ name = \"t\", replicas = [[1, 2]] }]";
    let rest = r#"
[[clients]]
id      = "p1"
produce = { topic = "t", rate = "40/s", records = 10, bytes = 10000, acks = 1 }
[timeline]
steps = [
  { id = "stop", at = "6s", do = "stop", nodes = "kafka-2" },
  { id = "back", at = "stop + 15s", do = "start", nodes = "kafka-2" },
]
"#;
    let scenario = scenario("2.5", 32, cluster, rest);
    let mut catch_up_times = Vec::new();
    let start_times = measure(&scenario, |run| {
        let back = run.step("back");
        let is_registered = |event: &BrokerEvent| matches!(event, BrokerEvent::Registered { .. });
        let registered =
            run.brokers.first("kafka-2", back, is_registered).expect("the broker registers");
        let is_in_sync = |event: &BrokerEvent| match event {
            BrokerEvent::IsrUpdated { isr, .. } => isr.contains(&BrokerId(2)),
            _ => false,
        };
        let in_sync = run
            .brokers
            .first("kafka-1", registered, is_in_sync)
            .expect("the broker rejoins the ISR");
        catch_up_times.push(in_sync - registered);
        registered - back
    });
    assert!(
        start_times[0] >= 2_000_000 && start_times[start_times.len() - 1] <= 5_500_000,
        "{start_times:?}"
    );
    assert!(start_times[start_times.len() - 1] - start_times[0] > 2_000_000, "{start_times:?}");
    let is_expected = |micros: &u64| (480_000..=1_500_000).contains(micros);
    assert!(catch_up_times.iter().all(is_expected), "{catch_up_times:?}");
}

/// With five servers, an election occasionally fails, and the next one starts after `initLimit`
/// expires (20 s). See ZOOKEEPER-3109.
#[test]
fn an_election_among_five_servers_may_fail() {
    let scenario = "name = \"five\"\nduration = \"40s\"\n[cluster]\nzookeeper = 5\n[timeline]\n\
                    steps = [{ id = \"down\", at = \"8s..9s\", do = \"kill\", nodes = \
                    \"zk.leader\" }]\n";
    let times = (1..=200).map(|seed| {
        let run = MeasuredRun::of(scenario, seed);
        let is_established =
            |event: &QuorumPeerEvent| matches!(event, QuorumPeerEvent::LeaderEstablished { .. });
        let mut events = run.servers.since(run.step("down"));
        let (at, ..) = events.find(|(.., event)| is_established(event)).expect("there is a leader");
        (at - run.step("down")) / 1_000
    });
    let (first, second): (Vec<_>, Vec<_>) = times.partition(|ms| *ms <= 2_000);
    assert!((1..=10).contains(&second.len()), "{second:?}");
    assert!(second.iter().all(|ms| (20_000..=22_500).contains(ms)), "{second:?}");
    assert!(first.iter().all(|ms| *ms >= 400), "{first:?}");
}

/// These latencies split the votes after zk-5 is isolated. On Apache's code, the first set stalls
/// the election in 3.5.10 but not in 3.6.4, and the second set stalls it in 3.6.4 too.
#[test]
fn only_some_split_votes_stall_an_election_since_3_6() {
    let stalls = |latencies: [(u8, u8, u8); 6], version: &str| {
        let mut scenario = format!(
            r#"name = "split"
            duration = "30s"
            cluster = {{ zookeeper = 5, zookeeper-version = "{version}" }}
            clients = [{{ id = "app", write = {{ path = "/app", every = "1s" }} }}]
            timeline.steps = ["#
        );
        for (from, to, ms) in latencies {
            let link = format!(r#"from = "zk-{from}", to = "zk-{to}", latency = "{ms}ms""#);
            scenario += &format!(r#"{{ at = "5s", do = "latency", {link} }},"#);
        }
        scenario += r#"{ at = "8s", do = "isolate", nodes = "zk-5" }]"#;
        tests::run_source(&scenario, "split", 1).impact.quorum_outages[0].period.to.is_none()
    };
    let first = [(5, 1, 60), (5, 3, 120), (5, 2, 180), (2, 3, 10), (3, 4, 20), (2, 4, 40)];
    assert!(stalls(first, "3.4.14"));
    assert!(!stalls(first, "3.6.3"));
    let second = [(5, 2, 60), (5, 1, 60), (5, 3, 120), (1, 2, 10), (3, 4, 60), (2, 3, 100)];
    assert!(stalls(second, "3.6.3"));
}

/// Kafka 2.3 lets a follower rejoin the ISR while its broker is not registered (KAFKA-9338).
#[test]
#[ignore = "full suite"]
fn a_follower_without_a_session_rejoins_the_isr() {
    let path = tests::root()
        .join("tests/corpus/failing/isr-joined-too-early--follower-joins-with-stale-epoch.toml");
    for seed in seeds() {
        let run = tests::run_scenario(&path, seed);
        let held = run.expectations.iter().all(|expectation| expectation.has_held());
        assert!(held, "seed {seed}: {}", tests::problems(&run));
    }
}
