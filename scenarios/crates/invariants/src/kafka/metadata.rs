//! What brokers tell clients about partitions.

use std::sync::Arc;

use history::kafka::{BrokerKey, StateChange};
use kafka_wire::id::BrokerId;
use kafka_wire::partition_map::PartitionMap;
use machine::{Duration, Instant, SortedMap};

use crate::anomaly::Anomaly;
use crate::check::{Check, CheckContext, declare_check};

declare_check! {
    /// Once nothing changes any more, every broker tells clients the leaders and the ISRs that
    /// ZooKeeper has.
    ///
    /// To break it: let the controller keep changes to itself.
    ///
    /// The limit: a failover, one request timeout between brokers, and the time in which leaders
    /// collect their changes of ISRs.
    MetadataPropagation {
        name: "metadata-reaches-brokers",
        rule: "All brokers learn of new leaders and ISRs in time.",
        subscription: Kafka(MetadataUpdated(..)),
        exemptions: [Disturbed, LostMetadata],
    }
}

#[derive(Default)]
pub struct MetadataPropagation {
    /// By broker and incarnation.
    caches: SortedMap<(BrokerKey, u64), PartitionMap<CachedLeader>>,
    topology_version: u64,
    /// `None` once this version was judged.
    changed_at: Option<Instant>,
}

/// A leader and its ISR.
type CachedLeader = (BrokerId, Arc<[BrokerId]>);

/// 5 s without a change and 2.5 s until the next look, also on a slow clock.
const PROPAGATION_TIME: Duration = Duration::from_secs(15);

impl Check for MetadataPropagation {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let StateChange::MetadataUpdated(by, partitions) = change else { return };
        let cache = self.caches.entry((*by, cx.state.kafka.broker(*by).incarnation)).or_default();
        for (name, leader, isr) in &**partitions {
            cache.insert(name, (*leader, isr.clone()));
        }
    }

    fn on_tick(&mut self, cx: &mut CheckContext<'_>) {
        let state = cx.state;
        let kafka = &cx.state.kafka;
        if self.topology_version != kafka.topology_version() {
            self.topology_version = kafka.topology_version();
            self.changed_at = Some(state.now);
        }
        let limit = kafka.limits.max_failover_time() + kafka.limits.socket_timeout;
        let stability = cx.stability;
        let is_stable = |key| stability.broker_stable_for(key, state).is_some_and(|it| it > limit);
        if self.changed_at.is_none_or(|at| state.now < at + PROPAGATION_TIME)
            || !stability.has_stable_controller(limit, state)
        {
            return;
        }
        self.changed_at = None;
        for ((key, incarnation), cache) in &self.caches {
            let broker = kafka.broker(*key);
            let is_current = broker.incarnation == *incarnation && kafka.is_registered(broker.node);
            if !is_current || !is_stable(*key) {
                continue;
            }
            let outdated = kafka.active_partitions().filter(|(_, partition)| {
                let Some(truth) = &partition.state else { return false };
                let is_true = |(leader, isr): &CachedLeader| {
                    *leader == truth.leader
                        && isr.len() == truth.isr.len()
                        && isr.iter().all(|member| truth.isr.contains(member))
                };
                partition.confirmed_leader.is_some_and(is_stable)
                    && !cache.get(&partition.name).is_some_and(is_true)
            });
            for (_, partition) in outdated {
                let who = &broker.name;
                let name = &partition.name;
                let anomaly = Anomaly::OutdatedMetadata(broker.node, name.clone());
                cx.fail_with(
                    anomaly,
                    format!("{who} still does not know the leader and the ISR of {name}"),
                );
            }
        }
    }
}
