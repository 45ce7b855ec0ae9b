//! Computes the [`Impact`] of a run from its history. This is the only place that counts outages
//! and losses.

use broker::topic_names;
use history::kafka::{ObservedBroker, ObservedPartition, ReplicaRole};
use history::waits::OUTAGE_MIN;
use history::{History, KafkaState, WorldQuery};
use invariants::InvariantSet;
use kafka_wire::id::TopicPartition;

use machine::{Instant, SortedMap, SortedSet};

use history::faults::FaultKind;
use report::impact::{
    ABORTED_AFTER_COMMIT, DELETED_EARLY, Impact, NO_COPY_LEFT, PartitionOutage, PartitionState,
    RecordLoss, UNEXPLAINED_LOSS,
};
use report::run::{ClientSummary, Outage, ReaderSummary};
use report::time::duration;
use report::timeline::Timeline;
use scenario::expect::LossCause;
use scenario::plan::Plan;
use world::NodeId;

use crate::observation::change_times::TimelineCursor;

/// Samples partition availability at each invariant tick.
#[derive(Debug, Default)]
pub(crate) struct PartitionLog {
    /// The state and start time of each ongoing partition outage, keyed by partition index.
    open: SortedMap<usize, (PartitionState, Instant)>,
    ended: Vec<PartitionOutage>,
    cursor: TimelineCursor,
    /// The fewest running in-sync replicas beyond the minimum; negative if there were too few.
    fewest_spare_replicas: Option<i64>,
}

impl PartitionLog {
    pub fn sample(
        &mut self,
        invariants: &InvariantSet,
        history: &History,
        world: &dyn WorldQuery,
        timeline: &Timeline,
    ) {
        let kafka = &history.kafka;
        let times = self.cursor.advance(timeline, history.now);
        let mut open = SortedMap::new();
        let isolated = isolated_brokers(history, world);
        let suspects: Vec<_> = if isolated.is_empty() {
            invariants.unsettled_partitions(kafka).collect()
        } else {
            kafka.active_partitions().collect()
        };

        for (index, partition) in suspects {
            if partition.state.is_none()
                || kafka.topics_to_be_deleted.contains(&partition.name.topic)
            {
                continue;
            }

            let running = partition
                .isr
                .iter()
                .filter(|member| world.is_up(kafka.broker(**member).node))
                .count();
            self.note_in_sync_replicas(partition, running, kafka);
            let state = if !has_running_leader(
                partition,
                self.is_offline(index),
                &isolated,
                kafka,
                world,
            ) {
                PartitionState::Offline
            } else if partition.isr.len() < kafka.effective_min_isr(partition) {
                PartitionState::UnderMinIsr
            } else {
                continue;
            };

            let since = match self.open.get(&index) {
                Some(&(before, since)) if before == state => since,
                _ => times.of(partition, kafka),
            };
            open.insert(index, (state, since));
        }

        // End the periods of the partitions that have recovered or changed their state.
        for (index, period) in std::mem::replace(&mut self.open, open) {
            if self.open.get(&index) != Some(&period) {
                let to = times.of(&kafka.partitions[index], kafka);
                if let Some(outage) = outage(index, period, Some(to), history) {
                    self.ended.push(outage);
                }
            }
        }
    }

    /// The number of partitions without a running leader. The moment that a healthy broker needs to
    /// take over a partition does not count.
    pub fn offline_count(&self, history: &History, world: &dyn WorldQuery) -> u64 {
        let kafka = &history.kafka;
        let isolated = isolated_brokers(history, world);
        let mut count = 0;
        for (index, partition) in kafka.partitions.iter().enumerate() {
            let Some(state) = &partition.state else { continue };
            if has_running_leader(partition, self.is_offline(index), &isolated, kafka, world)
                || !kafka.topic_exists(&partition.name.topic)
                || kafka.topics_to_be_deleted.contains(&partition.name.topic)
            {
                continue;
            }
            let successor = kafka.broker_by_id(state.leader).map(|key| kafka.broker(key));
            let is_handover = successor.is_some_and(|broker| can_serve(broker, &isolated, world));
            let is_overdue = self.open.get(&index).is_some_and(|(state, since)| {
                *state == PartitionState::Offline
                    && *since + OUTAGE_MIN.divided_by(2) <= history.now
            });
            if !is_handover || is_overdue {
                count += 1;
            }
        }
        count
    }

    /// The partitions that are offline or under min ISR, as indices into the history's.
    pub fn unavailable(&self) -> impl Iterator<Item = (usize, PartitionState)> {
        self.open.iter().map(|(index, (state, _))| (*index, *state))
    }

    fn is_offline(&self, index: usize) -> bool {
        matches!(self.open.get(&index), Some((PartitionState::Offline, _)))
    }

    fn note_in_sync_replicas(
        &mut self,
        partition: &ObservedPartition,
        count: usize,
        kafka: &KafkaState,
    ) {
        let spare = count as i64 - kafka.effective_min_isr(partition) as i64;
        self.fewest_spare_replicas = Some(self.fewest_spare_replicas.unwrap_or(spare).min(spare));
    }

    fn finish(mut self, history: &History, impact: &mut Impact) {
        // Partitions that were healthy throughout have never been sampled.
        let kafka = &history.kafka;
        for (_, partition) in kafka.active_partitions() {
            if partition.state.is_some() {
                self.note_in_sync_replicas(partition, partition.isr.len(), kafka);
            }
        }
        let mut all = self.ended;
        all.extend(
            self.open.into_iter().filter_map(|(index, open)| outage(index, open, None, history)),
        );
        all.sort_by_key(|outage| outage.from);
        // A partition that was unavailable had no margin, whatever its ISR was.
        let spare = if all.is_empty() { self.fewest_spare_replicas } else { None };
        impact.margin.in_sync_replicas = spare.and_then(|spare| spare.try_into().ok());
        impact.partitions = all;
    }
}

/// The running brokers that no client or admin tool can reach.
pub(crate) fn isolated_brokers(history: &History, world: &dyn WorldQuery) -> Vec<NodeId> {
    let kafka = &history.kafka;
    let mut isolated = Vec::new();
    for node in kafka.brokers.iter().map(|broker| broker.node) {
        if history.faults.active_on(node).any(|fault| matches!(fault, FaultKind::Cut(_)))
            && !kafka.clients.is_empty()
            && kafka.clients.iter().all(|client| !world.can_reach(client.node, node))
        {
            isolated.push(node);
        }
    }
    isolated
}

/// A leader serves clients even if it has not learnt of the latest metadata, unless it is isolated
/// or does not accept connections yet. A replaced leader that comes back does not end an outage.
fn has_running_leader(
    partition: &ObservedPartition,
    was_offline: bool,
    isolated: &[NodeId],
    kafka: &KafkaState,
    world: &dyn WorldQuery,
) -> bool {
    if let Some(leader) = partition.confirmed_leader
        && can_serve(kafka.broker(leader), isolated, world)
    {
        return true;
    }
    kafka.brokers.iter().zip(&partition.replicas).any(|(broker, replica)| {
        let is_elected = partition.state.as_ref().is_some_and(|state| state.leader == broker.id);
        replica.exists
            && replica.role == ReplicaRole::Leading
            && can_serve(broker, isolated, world)
            && (is_elected || !was_offline)
    })
}

fn can_serve(broker: &ObservedBroker, isolated: &[NodeId], world: &dyn WorldQuery) -> bool {
    broker.is_serving && world.is_up(broker.node) && !isolated.contains(&broker.node)
}

/// Returns `None` if the period is still too short to count as an outage.
fn outage(
    index: usize,
    (state, from): (PartitionState, Instant),
    to: Option<Instant>,
    history: &History,
) -> Option<PartitionOutage> {
    if to.unwrap_or(history.now) < from + OUTAGE_MIN {
        return None;
    }
    let name = history.kafka.partitions[index].name.to_string();
    let mut outage = PartitionOutage::new(name, state, duration(from.as_micros()));
    outage.to = to.map(|to| duration(to.as_micros()));
    Some(outage)
}

pub(crate) fn of(
    plan: &Plan,
    history: &History,
    outages: Vec<Outage>,
    partitions: PartitionLog,
    clients: &[ClientSummary],
    readers: &[ReaderSummary],
) -> Impact {
    let kafka = &history.kafka;
    let mut impact = Impact::default();
    impact.outages = outages;
    impact.lost = losses(kafka);
    impact.expired_unread = kafka.expired_unread();

    for (_, partition) in kafka.active_partitions() {
        if impact.data_losses().any(|loss| *loss.topic == *partition.name.topic) {
            for batch in partition.reappeared_batches() {
                impact.reappeared += batch.next_offset().0.abs_diff(batch.base_offset.0);
            }
        }
    }

    let mut lost = SortedSet::new();
    for topic in &plan.topics {
        for (&number, &bytes) in &topic.sizes {
            let name = TopicPartition::new(&*topic.name, number);
            if bytes > 0 && history.transfers.has_lost_old_data(&name) {
                lost.insert(name);
            }
        }
    }
    impact.lost_old_data = lost.iter().map(ToString::to_string).collect();

    impact.had_log_gap = history.has_log_gap;
    impact.lost_metadata = history.has_lost_metadata();
    impact.metadata_has_intact_copy = kafka.migration.is_none() && history.raft.has_intact_copy();
    for (_, partition) in kafka.active_partitions() {
        if !topic_names::is_internal(&partition.name.topic)
            && kafka.may_have_lost_records(partition)
        {
            impact.may_have_lost.push(partition.name.to_string());
        }
    }

    for client in clients.iter().filter(|client| !plan.expectations.is_probe(&client.id)) {
        if client.never_arrived > 0 {
            let topic = client.topic.clone().unwrap_or_default();
            *impact.never_stored.entry(topic).or_default() += client.never_arrived;
        }
        let is_producer = client.offered > 0;
        if is_producer {
            impact.duplicated += client.duplicated;
        }
    }
    for client in &kafka.clients {
        impact.duplicated += kafka.reprocessed_records(client.node);
    }
    for reader in readers.iter().filter(|reader| !plan.expectations.is_probe(&reader.name)) {
        impact.skipped += reader.skipped;
        impact.redelivered += reader.redelivered;
    }

    partitions.finish(history, &mut impact);
    impact.lowest_redundancy.clone_from(&kafka.lowest_redundancy);
    impact.isr_shrinks = kafka.partitions.iter().map(|partition| partition.isr_shrinks).sum();
    impact.leader_changes = kafka.partitions.iter().map(|partition| partition.leader_changes).sum();
    impact
}

pub(crate) fn losses(kafka: &KafkaState) -> Vec<RecordLoss> {
    let mut counts: SortedMap<(&str, &str), u64> = SortedMap::new();
    for loss in kafka.losses() {
        let cause = loss.cause.map_or(UNEXPLAINED_LOSS, |cause| cause.keyword());
        *counts.entry((&loss.topic, cause)).or_default() += loss.records;
    }
    for (topic, records) in kafka.losses_without_copy() {
        *counts.entry((topic, NO_COPY_LEFT)).or_default() += records;
    }
    for (topic, records) in kafka.aborted_after_commit() {
        *counts.entry((topic, ABORTED_AFTER_COMMIT)).or_default() += records;
    }
    for (topic, records) in kafka.deleted_early() {
        *counts.entry((topic, DELETED_EARLY)).or_default() += records;
    }
    for (topic, records) in &kafka.lost.with_metadata {
        *counts.entry((topic, LossCause::ExternalDamage.keyword())).or_default() += records;
    }
    let mut losses = Vec::new();
    for ((topic, cause), records) in counts {
        let is_internal = topic_names::is_internal(topic);
        losses.push(RecordLoss::new(topic.to_owned(), is_internal, cause.to_owned(), records));
    }
    losses
}
