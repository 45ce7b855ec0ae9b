//! How a leader treats its followers: which it throttles, and to which it sends consumers.

use history::kafka::{KafkaState, ReplicaKey, StateChange};
use kafka_wire::id::BrokerId;
use locales::message;

use crate::check::{Check, CheckContext, declare_check};

/// Whether a follower is in the ISR that the leader `at` knows to be stored.
fn is_in_sync(follower: BrokerId, at: ReplicaKey, kafka: &KafkaState) -> Option<bool> {
    Some(kafka.replica(at)?.isr.as_deref()?.contains(&follower))
}

declare_check! {
    /// A replication throttle holds back only followers that are out of sync (KIP-73,
    /// `ReplicaManager.shouldLeaderThrottle`).
    ///
    /// Otherwise a reassignment delays every record with acks=all. To break it: throttle all
    /// followers of a listed partition.
    ThrottledFollowers {
        name: "throttle-spares-isr",
        rule: "A leader throttles only followers that are not in its ISR.",
        subscription: Kafka(FollowerThrottled { .. }),
    }
}

#[derive(Default)]
pub struct ThrottledFollowers;

impl Check for ThrottledFollowers {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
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

declare_check! {
    /// A leader sends a consumer only to a follower that is in sync (KIP-392, KAFKA-14372).
    ///
    /// The consumer stays there for `metadata.max.age.ms`, and gets no new records from a follower
    /// that does not replicate. To break it: choose by the rack alone.
    ReadReplicas {
        name: "read-replica-in-sync",
        rule: "Consumers are sent only to followers that are in sync.",
        subscription: Kafka(ReadReplicaSelected { .. }),
    }
}

#[derive(Default)]
pub struct ReadReplicas;

impl Check for ReadReplicas {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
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
