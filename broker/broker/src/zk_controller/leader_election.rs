//! Elects the leader of a partition: the algorithms of Kafka's partition state machine as pure
//! functions (`PartitionLeaderElectionAlgorithms`). Candidates are tried in the order of the
//! assignment, preferred leader first.

use kafka_wire::id::{BrokerId, ControllerEpoch, LeaderEpoch};

use crate::event::StateChangeReason;
use crate::zk::znode::TopicPartitionState;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ElectionStrategy {
    /// The leader is offline, or there was none. `unclean_allowed` means that the client allows any
    /// live replica, regardless of the topic config.
    Offline { unclean_allowed: bool },
    /// Elect the preferred leader.
    Preferred,
    /// The leader is shutting down.
    ControlledShutdown,
    /// The leader is not among the replicas after a reassignment.
    Reassign,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ElectionResult {
    pub leader: BrokerId,
    pub isr: Vec<BrokerId>,
    /// The brokers that receive the new state.
    pub live_replicas: Vec<BrokerId>,
    pub reason: StateChangeReason,
}

impl ElectionResult {
    pub fn next_state(
        &self,
        old: &TopicPartitionState,
        controller_epoch: ControllerEpoch,
    ) -> TopicPartitionState {
        let leader = self.leader;
        let leader_epoch = next_epoch(old.leader_epoch);
        TopicPartitionState { controller_epoch, leader, leader_epoch, isr: self.isr.clone() }
    }
}

pub fn next_epoch(epoch: LeaderEpoch) -> LeaderEpoch {
    LeaderEpoch(epoch.0.saturating_add(1))
}

fn select(ids: &[BrokerId], is_wanted: impl Fn(BrokerId) -> bool) -> Vec<BrokerId> {
    ids.iter().copied().filter(|id| is_wanted(*id)).collect()
}

/// Elects the first live replica in the ISR. If there is none and `unclean` elections are allowed,
/// elects the first live replica, which becomes the only ISR member.
pub fn elect_for_offline_partition(
    assignment: &[BrokerId],
    isr: &[BrokerId],
    unclean: bool,
    online: impl Fn(BrokerId) -> bool,
) -> Option<ElectionResult> {
    let live_replicas = select(assignment, &online);
    let (leader, isr, reason) = match live_replicas.iter().find(|id| isr.contains(id)) {
        Some(leader) => (*leader, select(isr, online), StateChangeReason::Offline),
        None if unclean => {
            let leader = *live_replicas.first()?;
            (leader, vec![leader], StateChangeReason::Unclean)
        }
        None => return None,
    };
    Some(ElectionResult { leader, isr, live_replicas, reason })
}

/// Elects the preferred leader if it is live and in sync.
pub fn elect_preferred_replica(
    assignment: &[BrokerId],
    isr: &[BrokerId],
    online: impl Fn(BrokerId) -> bool,
) -> Option<ElectionResult> {
    let leader = *assignment.first().filter(|id| online(**id) && isr.contains(id))?;
    let isr = isr.to_vec();
    let live_replicas = assignment.to_vec();
    Some(ElectionResult { leader, isr, live_replicas, reason: StateChangeReason::Preferred })
}

/// Elects the first of the target replicas that is live and in sync. The ISR does not change.
pub fn elect_for_reassignment(
    target: &[BrokerId],
    isr: &[BrokerId],
    online: impl Fn(BrokerId) -> bool,
) -> Option<ElectionResult> {
    let leader = *target.iter().find(|id| online(**id) && isr.contains(id))?;
    let reason = StateChangeReason::Reassignment;
    Some(ElectionResult { leader, isr: isr.to_vec(), live_replicas: target.to_vec(), reason })
}

/// Elects the first live replica in the ISR that is not shutting down. Those that are shutting down
/// leave the ISR.
pub fn elect_for_controlled_shutdown(
    assignment: &[BrokerId],
    isr: &[BrokerId],
    online_or_shutting_down: impl Fn(BrokerId) -> bool,
    shutting_down: impl Fn(BrokerId) -> bool,
) -> Option<ElectionResult> {
    let live_replicas = select(assignment, online_or_shutting_down);
    let isr = select(isr, |id| !shutting_down(id));
    let leader = *live_replicas.iter().find(|id| isr.contains(id))?;
    let reason = StateChangeReason::ControlledShutdown;
    Some(ElectionResult { leader, isr, live_replicas, reason })
}

/// The partition state after an offline replica is removed from the ISR; `None` if the replica is
/// not in the ISR. The last member is never removed, so that the ISR is not empty. If the replica
/// was the leader, the partition has no leader.
pub fn remove_from_isr(
    state: &TopicPartitionState,
    replica: BrokerId,
    controller_epoch: ControllerEpoch,
) -> Option<TopicPartitionState> {
    let TopicPartitionState { leader, leader_epoch, isr, .. } = state;
    isr.contains(&replica).then(|| TopicPartitionState {
        controller_epoch,
        leader: if *leader == replica { BrokerId::NONE } else { *leader },
        leader_epoch: next_epoch(*leader_epoch),
        isr: if isr.len() > 1 { select(isr, |id| id != replica) } else { isr.clone() },
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn ids(ids: &[i32]) -> Vec<BrokerId> {
        ids.iter().copied().map(BrokerId).collect()
    }

    fn state(leader: i32, isr: &[i32]) -> TopicPartitionState {
        let controller_epoch = ControllerEpoch(1);
        let leader_epoch = LeaderEpoch(4);
        TopicPartitionState {
            controller_epoch,
            leader: BrokerId(leader),
            leader_epoch,
            isr: ids(isr),
        }
    }

    #[test]
    fn elections_follow_assignment_order() {
        use StateChangeReason::*;
        let assignment = ids(&[3, 1, 2]);
        let elect = |strategy, isr: &[i32], offline: &[i32]| {
            let isr = ids(isr);
            let online = |id: BrokerId| !offline.contains(&id.0);
            let result = match strategy {
                Offline => elect_for_offline_partition(&assignment, &isr, false, online),
                Unclean => elect_for_offline_partition(&assignment, &isr, true, online),
                Preferred => elect_preferred_replica(&assignment, &isr, online),
                // Broker 3 is shutting down.
                _ => elect_for_controlled_shutdown(&assignment, &isr, online, |id| id.0 == 3),
            }?;
            let plain = |ids: Vec<BrokerId>| ids.into_iter().map(|id| id.0).collect::<Vec<_>>();
            Some((result.leader.0, plain(result.isr), plain(result.live_replicas), result.reason))
        };
        let cases = [
            (
                Offline,
                [2, 3, 1].as_slice(),
                [3].as_slice(),
                Some((1, vec![2, 1], vec![1, 2], Offline)),
            ),
            (Offline, &[3], &[3], None),
            (Unclean, &[3], &[3], Some((1, vec![1], vec![1, 2], Unclean))),
            (Unclean, &[3], &[1, 2, 3], None),
            (Preferred, &[2, 3, 1], &[], Some((3, vec![2, 3, 1], vec![3, 1, 2], Preferred))),
            (Preferred, &[2, 3, 1], &[3], None),
            (ControlledShutdown, &[3, 2], &[1], Some((2, vec![2], vec![3, 2], ControlledShutdown))),
            (ControlledShutdown, &[3, 2], &[1, 2], None),
        ];
        for (strategy, isr, offline, expected) in cases {
            assert_eq!(elect(strategy, isr, offline), expected, "{strategy:?} {isr:?} {offline:?}");
        }
    }

    #[test]
    fn the_last_in_sync_replica_stays_in_the_isr() {
        let without_3 = |leader, isr: &[i32]| {
            let state = remove_from_isr(&state(leader, isr), BrokerId(3), ControllerEpoch(2))?;
            assert_eq!((state.leader_epoch, state.controller_epoch.0), (LeaderEpoch(5), 2));
            Some((state.leader.0, state.isr))
        };
        assert_eq!(without_3(3, &[3]), Some((-1, ids(&[3]))));
        assert_eq!(without_3(1, &[3, 1]), Some((1, ids(&[1]))));
        assert_eq!(without_3(1, &[1, 2]), None);
    }

    proptest! {
        /// `leader-in-isr` and `leader-from-isr`: the leader is in the ISR, and the ISR is a
        /// non-empty subset of the assignment. In a clean election, the new leader was in the
        /// previous ISR.
        #[test]
        fn every_election_keeps_the_isr_valid(
            size in 1..6_i32,
            in_sync in 1..64_u32,
            live in 0..64_u32,
            stopping in 0..64_u32,
            unclean: bool,
        ) {
            let bit = |set: u32, id: BrokerId| set >> id.0 & 1 == 1;
            let assignment: Vec<_> = (0..size).map(BrokerId).collect();
            let isr = select(&assignment, |id| bit(in_sync, id));
            prop_assume!(!isr.is_empty());
            let online = |id: BrokerId| bit(live, id) && !bit(stopping, id);
            let is_live = |id| bit(live, id);
            let results = [
                elect_for_offline_partition(&assignment, &isr, unclean, online),
                elect_preferred_replica(&assignment, &isr, online),
                elect_for_controlled_shutdown(&assignment, &isr, is_live, |id| bit(stopping, id)),
            ];
            for elected in results.into_iter().flatten() {
                prop_assert!(online(elected.leader));
                prop_assert!(elected.isr.contains(&elected.leader));
                prop_assert!(elected.isr.iter().all(|id| assignment.contains(id)));
                if elected.reason == StateChangeReason::Unclean {
                    prop_assert!(unclean && !isr.iter().any(|id| online(*id)));
                } else {
                    prop_assert!(elected.isr.iter().all(|id| isr.contains(id)));
                }
            }
            let old = TopicPartitionState { isr, ..state(0, &[]) };
            for replica in &assignment {
                let Some(without) = remove_from_isr(&old, *replica, ControllerEpoch(2)) else {
                    continue;
                };
                prop_assert!(!without.isr.is_empty());
                prop_assert!(without.leader_epoch > old.leader_epoch);
                prop_assert!(!without.leader.is_some() || without.isr.contains(&without.leader)
                    || !old.isr.contains(&old.leader));
            }
        }
    }
}
