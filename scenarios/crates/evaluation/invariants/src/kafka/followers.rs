//! Invariants on which followers a leader throttles and which it selects as read replicas.

use history::kafka::{KafkaState, ReplicaKey, StateChange};
use kafka_wire::id::BrokerId;
use locales::message;

use crate::invariant::{Invariant, InvariantContext, declare_invariant};

/// Whether a follower is in the committed ISR, as known to the leader `at`.
fn is_in_sync(follower: BrokerId, at: ReplicaKey, kafka: &KafkaState) -> Option<bool> {
    Some(kafka.replica(at)?.isr.as_deref()?.contains(&follower))
}

declare_invariant! {
    /// A replication throttle applies only to followers that are out of sync (KIP-73,
    /// `ReplicaManager.shouldLeaderThrottle`).
    ///
    /// Otherwise a reassignment delays every acks=all write. Example bug: the leader throttles all
    /// followers of a partition in the throttled replica list.
    ThrottledFollowers {
        id: ThrottleSparesIsr,
        rule: "A leader throttles only followers that are not in its ISR.",
        subscription: Kafka(FollowerThrottled { .. }),
    }
}

#[derive(Default)]
pub struct ThrottledFollowers;

impl Invariant for ThrottledFollowers {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let StateChange::FollowerThrottled { at, follower } = *change else { return };
        let Some(is_in_sync) = is_in_sync(follower, at, &cx.state.kafka) else { return };
        cx.mark_evaluated();
        if is_in_sync {
            let who = cx.state.kafka.describe_replica(at);
            cx.fail(message!(
                "isr-member-throttled",
                "{who} throttles broker {follower}, which is in sync"
            ));
        }
    }
}

declare_invariant! {
    /// A leader selects a follower as a consumer's preferred read replica only if the follower is
    /// in sync (KIP-392, KAFKA-14372).
    ///
    /// The consumer keeps using that replica for `metadata.max.age.ms`, and receives no new records
    /// from a follower that is not replicating. Example bug: the leader selects the replica by rack
    /// alone.
    ReadReplicas {
        id: ReadReplicaInSync,
        rule: "Consumers are redirected only to in-sync followers.",
        subscription: Kafka(ReadReplicaSelected { .. }),
    }
}

#[derive(Default)]
pub struct ReadReplicas;

impl Invariant for ReadReplicas {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let StateChange::ReadReplicaSelected { at, follower } = *change else { return };
        let Some(is_in_sync) = is_in_sync(follower, at, &cx.state.kafka) else { return };
        cx.mark_evaluated();
        if !is_in_sync {
            let who = cx.state.kafka.describe_replica(at);
            cx.fail(message!(
                "read-replica-out-of-sync",
                "{who} redirects a consumer to broker {follower}, which is out of sync"
            ));
        }
    }
}
