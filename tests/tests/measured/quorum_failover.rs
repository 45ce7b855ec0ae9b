//! Compares elections among three controllers with measurements of Kafka 3.9.0 with default
//! settings.

use broker::event::BrokerEvent;
use kraft::raft::{RaftEvent, RaftRole};

use super::measured_run::{MeasuredRun, is_near, seeds};

/// The Raft state transitions after the fault, as µs since the fault, new role and epoch.
fn transitions(verb: &str, nodes: &str, seconds: u32, seed: u64) -> Vec<(u64, RaftRole, i32)> {
    let scenario = format!(
        r#"name = "recorded"
duration = "{seconds}s"
cluster = {{ controllers = 3, kafka-version = "3.9" }}
timeline.steps = [{{ id = "down", at = "8s..9s", do = "{verb}", nodes = "{nodes}" }}]"#
    );
    let run = MeasuredRun::of(&scenario, seed);
    let down = run.step("down");
    let transitions = run.brokers.since(down).filter_map(|(at, _, event)| match event {
        BrokerEvent::Raft(RaftEvent::Transitioned { role, election, .. }) => {
            Some((at - down, *role, election.epoch.0))
        }
        _ => None,
    });
    transitions.collect()
}

/// The time and epoch of the first successful election.
fn election(transitions: &[(u64, RaftRole, i32)]) -> (u64, i32) {
    let elected = transitions.iter().find(|(_, role, _)| *role == RaftRole::Leader);
    elected.map(|(at, _, epoch)| (*at, *epoch)).expect("a leader is elected")
}

/// Eight failovers took 2.805, 2.970, 3.026, 3.214, 3.246, 3.295, 3.370 and 4.688 s. Each time,
/// both survivors became candidates within 72 ms, between 1.54 and 1.92 s after the kill.
#[test]
fn the_first_vote_after_a_crash_is_split() {
    let failover = |seed| {
        let all = transitions("kill", "controller.leader", 18, seed);
        let [(first, RaftRole::Candidate, split), (second, RaftRole::Candidate, _), ..] = all[..]
        else {
            panic!("seed {seed}: {all:?}");
        };
        let (elected, epoch) = election(&all);
        let is_split = second - first < 72_000 && epoch > split;
        assert!(is_split && is_near(first, 1_730), "seed {seed}: {all:?}");
        elected
    };
    let mut times: Vec<_> = seeds().map(failover).collect();
    times.sort_unstable();
    let [min, lower, median, upper, max] =
        [0, 1, 2, 3, 4].map(|n| times[(times.len() - 1) * n / 4]);
    assert!(is_near(min, 2_805) && max <= 4_688 * 1_200, "{times:?}");
    assert!(median.abs_diff(3_230_000) < 300_000, "{times:?}");
    // The interquartile range of the measured times is 0.33 s.
    assert!((165_000..660_000).contains(&(upper - lower)), "{times:?}");
}

/// Two measured handovers took 0.218 and 0.547 s, with one candidate each. The simulation can be
/// faster, because its handover time depends on a generic model of processing time.
#[test]
fn a_resigning_leader_nominates_its_successor() {
    for seed in seeds() {
        let all = transitions("stop", "controller.leader", 11, seed);
        let candidates = all.iter().filter(|(_, role, _)| *role == RaftRole::Candidate).count();
        let is_in_time = (100_000..=650_000).contains(&election(&all).0);
        assert!(candidates == 1 && is_in_time, "seed {seed}: {all:?}");
    }
}

/// Starting from epoch 1, the real controller reached epochs 25, 50, 74, 98 and 122 after one, two,
/// three, four and five minutes.
#[test]
fn a_lone_controller_increments_its_epoch_indefinitely() {
    for seed in seeds() {
        let all =
            transitions("kill", "controller.leader, any 1 of controller.followers", 310, seed);
        for (minute, recorded) in (1..).zip([24, 49, 73, 97, 121]) {
            let raised = all.iter().filter(|(at, ..)| *at <= minute * 60_000_000).count();
            assert!(raised.abs_diff(recorded) <= 5, "seed {seed}: {raised} in {minute} min");
        }
    }
}
