//! One of three ZooKeeper servers is killed under load: first a follower, then the leader. Produce
//! requests do not need ZooKeeper, so producers are not affected, and brokers keep their sessions.

use broker::event::BrokerEvent;
use kafka_client::event::KafkaClientEvent;
use zookeeper::event::QuorumPeerEvent;
use zookeeper::id::{Epoch, ServerId};

use super::measured_run::{MeasuredRun, scenario};

/// The longest measured gap between acknowledgements, in ms, in the follower test and in the leader
/// test. Neither gap coincided with the kill.
const GAPS_MS: [u64; 2] = [128, 348];
/// The minimum and maximum time from killing the leader until a new leader is serving, in ms.
const ELECTED_MS: [u64; 2] = [500, 1_250];
/// The time from killing the leader until the last broker reconnects, in ms.
const RECONNECTED_MS: u64 = 3_082;
/// The time a restarted server takes to serve as a follower, in ms, excluding process startup.
const SERVES_MS: u64 = 250;

/// Kills a server and restarts it after `back`. Asserts that sessions, registrations and leaders do
/// not change, and that producers are not affected.
fn kill(victim: &str, back: &str, seed: u64, gap_ms: u64) -> MeasuredRun {
    let topics = r#"topics = [{ name = "t", partitions = 1, replication-factor = 3 }]"#;
    let rest = format!(
        r#"
[[clients]]
id      = "p1"
produce = {{ topic = "t", every = "5ms", acks = "all" }}

[timeline]
steps = [
  {{ id = "down", at = "10s..14s", do = "kill", nodes = "{victim}" }},
  {{ id = "back", at = "down + {back}", do = "start", nodes = "{victim}" }},
]
"#
    );
    let run = MeasuredRun::of(&scenario(3, 42, topics, &rest), seed);
    let down = run.step("down");
    let description = run.describe();
    let open = run.committed().sessions.values().filter(|(_, closed)| closed.is_none());
    assert_eq!(open.count(), 3, "{description}");
    let changed = run.transactions().into_iter().any(|(at, _, what)| {
        at >= down && (what.contains("session") || what.contains("/brokers/ids"))
    });
    assert!(!changed, "a session was opened or closed\n{description}");
    let is_failure = |event: &KafkaClientEvent| {
        matches!(event, KafkaClientEvent::DeliveryFailed { .. } | KafkaClientEvent::Retrying { .. })
    };
    assert!(!run.clients.since(0).any(|(.., event)| is_failure(event)), "{description}");
    let (from, to) = run.longest_gap(0);
    assert!(to - from <= gap_ms * 1_000, "no acknowledgement from {from} to {to}");
    let is_change = |event: &BrokerEvent| {
        matches!(
            event,
            BrokerEvent::BrokersChanged { .. }
                | BrokerEvent::ControllerElected { .. }
                | BrokerEvent::LeaderAndIsrWritten { .. }
                | BrokerEvent::IsrUpdateRequested { .. }
        )
    };
    assert!(!run.brokers.since(down).any(|(.., event)| is_change(event)), "{description}");
    run
}

/// The restarted server is synchronised with a DIFF and serves as a follower.
fn check_rejoin(run: &MeasuredRun, victim: &str, leader: &str) {
    let back = run.step("back");
    let is_looking =
        |event: &QuorumPeerEvent| matches!(event, QuorumPeerEvent::LookingForLeader { .. });
    let looking = run.servers.first(victim, back, is_looking).expect("the server enters LOOKING");
    let sid = ServerId(victim.trim_start_matches("zk-").parse().expect("servers are numbered"));
    let is_diff = |event: &QuorumPeerEvent| {
        matches!(event, QuorumPeerEvent::FollowerSyncStarted { follower, mode: "DIFF", .. }
            if *follower == sid)
    };
    let diff = run.servers.first(leader, back, is_diff).expect("the leader sends a DIFF");
    let is_serving =
        |event: &QuorumPeerEvent| matches!(event, QuorumPeerEvent::FollowerServing { .. });
    let serving =
        run.servers.first(victim, back, is_serving).expect("the server becomes a follower");
    assert!([looking, diff, serving].is_sorted(), "{}", run.describe());
    assert!(serving - looking <= SERVES_MS * 1_200, "{}", run.describe());
}

#[test]
fn losing_a_follower_has_no_impact() {
    for seed in [1, 2, 3] {
        let run = kill("zk-1", "23s", seed, GAPS_MS[0]);
        let is_looking =
            |event: &QuorumPeerEvent| matches!(event, QuorumPeerEvent::LookingForLeader { .. });
        for other in ["zk-2", "zk-3"] {
            let looking = run.servers.first(other, run.step("down"), is_looking);
            assert_eq!(looking, None, "{other} started an election\n{}", run.describe());
        }
        check_rejoin(&run, "zk-1", "zk-3");
    }
}

/// Election times vary across 50 seeds as they do on real servers: a vote may arrive too early to
/// be counted, and a follower may connect before its leader is listening.
#[test]
fn a_new_leader_serves_after_500_to_1250_ms() {
    let since_3_9_3 = "synchronisation = \"diff-sync\"";
    for (version, mechanisms) in [("3.4.14", ""), ("3.6.3", ""), ("3.6.3", since_3_9_3)] {
        let scenario = format!(
            "name = \"crash\"\nduration = \"15s\"\n[cluster]\nzookeeper = 3\n\
             zookeeper-version = \"{version}\"\nzookeeper-mechanisms = {{ {mechanisms} }}\n\
             [timeline]\nsteps = [{{ id = \"down\", at = \"8s..9s\", do = \"kill\", \
             nodes = \"zk.leader\" }}]\n"
        );
        let times = (1..=50).map(|seed| {
            let run = MeasuredRun::of(&scenario, seed);
            let down = run.step("down");
            let established = |event: &QuorumPeerEvent| {
                matches!(event, QuorumPeerEvent::LeaderEstablished { .. })
            };
            let mut since = run.servers.since(down).filter(|(.., event)| established(event));
            let (at, ..) = since.next().expect("a new leader is established");
            (at - down) / 1_000
        });
        let mut times: Vec<u64> = times.collect();
        times.sort_unstable();
        let [low, high] = [ELECTED_MS[0] * 8 / 10, ELECTED_MS[1] * 12 / 10];
        assert!(times[0] >= low && times[42] <= high, "{version}: {times:?}");
        // Up to ZooKeeper 3.4, a refused connection delays the election by one second, or by more
        // if two votes were already lost.
        assert!(times[49] <= high + 250, "{version}: {times:?}");
        assert!(
            times[49] > times[0] + 150,
            "{version}: some votes should arrive too early: {times:?}"
        );
    }
}

#[test]
fn a_new_zookeeper_leader_is_elected_without_impact_to_kafka() {
    for seed in [1, 2, 3] {
        let run = kill("zk-3", "17s", seed, GAPS_MS[1]);
        let down = run.step("down");
        let first = |server: &str, is_match: &dyn Fn(&QuorumPeerEvent) -> bool| {
            let at = run.servers.first(server, down, is_match);
            at.unwrap_or_else(|| panic!("an event is missing\n{}", run.describe()))
        };
        for survivor in ["zk-1", "zk-2"] {
            let looking = first(survivor, &|event| {
                matches!(event, QuorumPeerEvent::LookingForLeader { round: 2 })
            });
            let elected = first(survivor, &|event| {
                matches!(event, QuorumPeerEvent::Elected { leader: ServerId(2), round: 2 })
            });
            // Servers wait 200 ms for a better vote.
            assert!(elected - looking >= 200_000, "{}", run.describe());
        }
        let leads = first("zk-2", &|event| {
            matches!(event, QuorumPeerEvent::LeaderEstablished { epoch: Epoch(2), .. })
        });
        let follows =
            first("zk-1", &|event| matches!(event, QuorumPeerEvent::FollowerServing { .. }));
        let [low, high] = [ELECTED_MS[0] * 800, ELECTED_MS[1] * 1_200];
        assert!((low..=high).contains(&(leads - down)), "{}", run.describe());
        assert!(follows - down <= high, "{}", run.describe());
        let sessions = run.brokers.since(down);
        let sessions = sessions.filter(|(.., event)| matches!(event, BrokerEvent::Session(_)));
        let reconnected = sessions.map(|(at, ..)| at).max().unwrap_or(down);
        assert!(reconnected - down <= RECONNECTED_MS * 1_200, "{}", run.describe());
        check_rejoin(&run, "zk-3", "zk-2");
        let epochs = &run.committed().established_leaders;
        assert_eq!(epochs.last_key_value().map(|(epoch, _)| *epoch), Some(Epoch(2)));
    }
}
