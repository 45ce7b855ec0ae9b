//! Applies broker events about replicas: logs, high watermarks, roles and ISRs.

use broker::event::BrokerEvent;
use kafka_wire::id::{LeaderEpoch, Offset};

use super::batches::{AckLevel, BatchInfo};
use super::partition::AckedRecords;
use super::{BrokerKey, KafkaState, ReplicaKey, ReplicaRole, RoleChange, StateChange};

impl KafkaState {
    /// Applies changes to a replica's log.
    #[inline(always)]
    pub(super) fn on_log_event(&mut self, by: BrokerKey, event: &BrokerEvent) {
        let now = self.now;
        match event {
            BrokerEvent::LogConfigured { partition, config } => {
                let at = self.replica_key(by, partition);
                self.changes.push(StateChange::LogConfigured(at, config.clone()));
            }
            BrokerEvent::Checkpointed { kind, offsets } => {
                let kind = *kind;
                let offsets = offsets.clone();
                self.changes.push(StateChange::CheckpointWritten { by, kind, offsets });
            }
            BrokerEvent::Appended { partition, epoch, base, last, crc, as_leader } => {
                let at = self.replica_key(by, partition);
                let as_leader = *as_leader;
                let crc = self.partition(at.partition).original_crc(*base, *crc);
                let batch = BatchInfo::new(*base, *last, crc, *epoch);
                self.partitions[at.partition.index()].appended(by, batch);
                self.brokers[by.index()].first_append_at.get_or_insert(now);

                // Once another broker is the leader, records appended by a former leader will never
                // be read.
                let confirmed = self.partition(at.partition).confirmed_leader;
                if as_leader && confirmed.is_none_or(|leader| leader == by) {
                    for client in &self.partitions[at.partition.index()].clients {
                        let client = &mut self.clients[usize::from(client.0)];
                        client.appended(at.partition, batch.next_offset(), now);
                    }
                    self.note_orphan(at.partition);
                }
                if as_leader {
                    self.note_append_time(at.partition, &batch);
                }
                self.changes.push(StateChange::Appended { at, batch, as_leader });
            }
            BrokerEvent::HighWatermarkUpdated { partition, offset, as_leader } => {
                let at = self.replica_key(by, partition);
                self.high_watermark_moved(at, *offset, *as_leader);
            }
            BrokerEvent::ProduceAcknowledged { partition, epoch, base, last, acks, in_sync } => {
                let at = self.replica_key(by, partition);
                let base = *base;
                let last = *last;
                let level = AckLevel::from_acks(*acks, *in_sync);
                let partition = &mut self.partitions[at.partition.index()];
                if *epoch == LeaderEpoch::UNKNOWN || partition.replica(by).is_none() {
                    let leader = partition.confirmed_leader.unwrap_or(by);
                    let lost = partition.late_ack_sent(by, base, last, level);
                    return self.record_losses(at.partition, leader, lost);
                }

                let AckedRecords { is_in_log, lost, leader } =
                    partition.ack_sent(by, base, last, level);
                self.record_losses(at.partition, leader, lost);
                let is_all = *acks == -1;
                self.changes.push(StateChange::AckSent { at, base, last, is_all, is_in_log });
            }
            BrokerEvent::Truncated { partition, to, last_epoch_start, .. } => {
                let at = self.replica_key(by, partition);
                let to = *to;
                let was = self.partitions[at.partition.index()].truncated(by, to);
                let last_epoch_start = *last_epoch_start;
                self.changes.push(StateChange::Truncated { at, was, to, last_epoch_start });
            }
            BrokerEvent::RecordsDeleted { partition, before } => {
                let key = self.key_or_insert(partition);
                self.partitions[key.index()].requested_log_start = Some(*before);
            }
            BrokerEvent::LogStartOffsetUpdated { partition, offset } => {
                let at = self.replica_key(by, partition);
                let to = *offset;
                let partition = &mut self.partitions[at.partition.index()];
                let high_watermark = partition.log_start_moved(by, to);
                let newest = partition.retention.replica_starts_at(to);
                self.changes.push(StateChange::LogStartMoved { at, high_watermark, to, newest });
                self.note_expired_records(at.partition);
            }
            BrokerEvent::LogCleaned { partition, end, rewritten, .. } => {
                let at = self.replica_key(by, partition);
                self.partitions[at.partition.index()].cleaned(*end, rewritten);
                // The cleaner has synced its output, which replaces these segments.
                self.replica_mut(at).segments.retain(|base| base >= end);
            }
            BrokerEvent::SegmentRolled { partition, base } => {
                let at = self.replica_key(by, partition);
                self.replica_mut(at).segments.push(*base);
            }
            _ => unreachable!("not a log event"),
        }
    }

    /// Applies changes to a replica's role, or to the ISR that it uses as leader.
    pub(super) fn on_role_event(&mut self, by: BrokerKey, event: &BrokerEvent) {
        match event {
            BrokerEvent::BecameLeader {
                partition,
                topic_id,
                epoch,
                isr,
                replica_count,
                high_watermark,
                ..
            } => {
                self.retire_late_replica(by, partition, *topic_id);
                let at = self.replica_key(by, partition);
                let isr_keys = self.broker_keys(isr);

                let partition = &mut self.partitions[at.partition.index()];
                partition.max_high_watermark = partition.max_high_watermark.max(*high_watermark);
                let replica = partition.replica_mut(by);
                replica.isr = Some(isr.clone());
                replica.isr_keys = isr_keys;
                replica.replica_count = *replica_count;
                replica.high_watermark = *high_watermark;
                replica.max_high_watermark = replica.max_high_watermark.max(*high_watermark);

                self.role_changed(at, ReplicaRole::Leading, *epoch, *high_watermark);
            }
            BrokerEvent::BecameFollower {
                partition,
                topic_id,
                epoch,
                leader,
                high_watermark,
                ..
            } => {
                self.retire_late_replica(by, partition, *topic_id);
                let at = self.replica_key(by, partition);
                let replica = self.replica_mut(at);
                replica.isr = None;
                replica.isr_keys = Vec::new();
                self.role_changed(at, ReplicaRole::Following(*leader), *epoch, *high_watermark);
            }
            BrokerEvent::ReplicaStopped { partition, deleted: true } => {
                let at = self.replica_key(by, partition);
                self.topology_version += 1;
                if self.partitions[at.partition.index()].replica_deleted(by) != ReplicaRole::None {
                    self.changes.push(StateChange::ReplicaDeleted(at));
                }
                self.retired.replicas.retain(|(on, _), key| (*on, *key) != (by, at.partition));
                let leader = &mut self.partitions[at.partition.index()].confirmed_leader;
                leader.take_if(|leader| *leader == by);
            }
            BrokerEvent::IsrUpdateRequested { partition, isr, .. } => {
                let at = self.replica_key(by, partition);
                let isr = self.broker_keys(isr);
                let current =
                    self.replica(at).map(|replica| &replica.isr_keys[..]).unwrap_or_default();
                if let Some(joining) = isr.into_iter().find(|key| !current.contains(key)) {
                    self.changes.push(StateChange::IsrExpansionRequested { at, joining });
                } else {
                    self.changes.push(StateChange::IsrShrinkRequested(at));
                }
            }
            BrokerEvent::IsrUpdated { partition, isr, .. } => {
                let at = self.replica_key(by, partition);
                let isr_keys = self.broker_keys(isr);
                let replica = self.replica_mut(at);
                replica.isr = Some(isr.clone());
                replica.isr_keys = isr_keys;
                self.changes.push(StateChange::LeaderIsrChanged(at));
            }
            BrokerEvent::IsrUpdatePending { partition }
            | BrokerEvent::IsrUpdateDone { partition } => {
                let at = self.replica_key(by, partition);
                let pending = matches!(event, BrokerEvent::IsrUpdatePending { .. });
                self.replica_mut(at).isr_update_pending = pending;
            }
            _ => unreachable!("not a role or ISR event"),
        }
    }

    fn high_watermark_moved(&mut self, at: ReplicaKey, to: Offset, as_leader: bool) {
        if as_leader && !self.retired.replicas.is_empty() {
            // Clients identify partitions by name, so they cannot tell a deleted topic's partition
            // from its replacement.
            let named = self.key_or_insert(&self.partition(at.partition).name.clone());
            let highest = &mut self.partitions[named.index()].max_high_watermark;
            *highest = to.max(*highest);
        }

        let partition = &mut self.partitions[at.partition.index()];
        let replica = partition.replica_mut(at.broker);
        let was = std::mem::replace(&mut replica.high_watermark, to);
        replica.max_high_watermark = replica.max_high_watermark.max(to);
        self.changes.push(StateChange::HighWatermarkMoved { at, was, to, as_leader });

        if as_leader {
            partition.max_high_watermark = partition.max_high_watermark.max(to);
            if partition.confirmed_leader == Some(at.broker) {
                let lost = partition.advance_committed(at.broker, to);
                self.record_losses(at.partition, at.broker, lost);
            } else {
                partition.stale_leader_committed(at.broker, was..to, self.now);
            }
        }

        let partition = &mut self.partitions[at.partition.index()];
        // Check for divergence only when the high watermark advances. A truncation lowers it, and
        // more truncations may follow.
        if to > was
            && let Some(from) = partition.new_divergence(at.broker, to)
        {
            self.changes.push(StateChange::Diverged { at, from });
        }
    }

    fn role_changed(
        &mut self,
        at: ReplicaKey,
        role: ReplicaRole,
        epoch: LeaderEpoch,
        high_watermark: Offset,
    ) {
        let topic_exists = self.partition(at.partition).state.is_some();
        let replica = self.replica_mut(at);
        let previous_epoch = replica.epoch;
        replica.role = role;
        replica.epoch = previous_epoch.max(epoch);
        replica.isr_update_pending = false;
        let is_leader = role == ReplicaRole::Leading;
        let change = RoleChange { is_leader, epoch, previous_epoch, high_watermark, topic_exists };
        self.changes.push(StateChange::RoleChanged(at, change));
        self.update_confirmed_leader(at.partition);
    }
}
