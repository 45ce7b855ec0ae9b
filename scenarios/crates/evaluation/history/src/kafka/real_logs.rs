//! Tracks the logs of real Kafka: each leader's log end offset, the acknowledged records and, after
//! the run, the log contents. Lost and duplicated records are only detected after the run.
//!
//! A real producer does not report how it batched its records, so each record is treated as a
//! separate batch.

use kafka_client::cluster_contents::{ClusterContents, FetchedLog};
use kafka_wire::id::{BrokerEpoch, Offset, TopicPartition};
use machine::SortedMap;
use world::NodeId;
use zookeeper::txn::TxnLogEntry;

use super::batches::{AckLevel, BatchInfo};
use super::partition::LostRange;
use super::{BrokerKey, KafkaState, NodeRole, PartitionKey, ReceivedAck, StateChange};

#[derive(Clone, Debug, Default)]
pub(super) struct RealLogs {
    /// The leaders' log end offsets.
    ends: SortedMap<PartitionKey, Offset>,
    /// The acknowledgements, each with the leader epoch at the time it was received.
    acks: SortedMap<PartitionKey, Vec<(ReceivedAck, BatchInfo)>>,
}

impl KafkaState {
    /// Marks the run as one whose events come from real Kafka.
    pub fn begin_real_run(&mut self) {
        self.real_logs = Some(RealLogs::default());
    }

    fn real_logs(&mut self) -> &mut RealLogs {
        self.real_logs.as_mut().expect("this is a real run")
    }

    pub(crate) fn real_broker_serves(&mut self, node: NodeId) {
        if let NodeRole::Broker(key) = self.role_of(node) {
            let broker = &mut self.brokers[key.index()];
            broker.is_serving = true;
            broker.broker_epoch = Some(BrokerEpoch::UNKNOWN);
        }
    }

    /// Applies a committed ZooKeeper transaction. A simulated controller reports when it starts a
    /// reassignment, but for real Kafka this must be inferred from the znode.
    pub(crate) fn real_txn_committed(&mut self, entry: &TxnLogEntry) {
        self.apply_committed(entry);

        let mut started = Vec::new();
        for change in &self.changes {
            let StateChange::AssignmentChanged { topic, was, now } = change else { continue };
            let observed = &self.topics[topic];
            for (number, replicas) in now.iter() {
                let Some(before) = was.get(number).filter(|before| *before != replicas) else {
                    continue;
                };
                let change = observed.reassignments.get(number).cloned();
                // With no reassignment in progress, a valid change adds no replica: it reorders the
                // replicas, or completes or cancels a reassignment.
                if change.is_some() || replicas.iter().all(|id| before.contains(id)) {
                    started.push(StateChange::ReassignmentStarted {
                        at: self
                            .find_partition_key(topic, *number)
                            .expect("the partition is assigned"),
                        target: observed.target_replicas(*number).into(),
                        change: change.unwrap_or_default().into(),
                    });
                }
            }
        }

        // Invariants must learn of a reassignment before they see the assignment change.
        self.changes.splice(0..0, started);
    }

    pub(crate) fn real_log_end_moved(&mut self, partition: &TopicPartition, end: Offset) {
        let key = self.key_or_insert(partition);
        let now = self.moment();
        if self.real_logs().ends.insert(key, end).unwrap_or_default() < end {
            for client in &mut self.clients {
                client.appended(key, end, now.at);
            }
            self.note_orphan(key);
        } else {
            for client in &mut self.clients {
                client.truncated(key, end, now);
            }
        }
    }

    pub(super) fn real_ack_received(&mut self, ack: ReceivedAck, acks: i16) {
        let key = ack.batch.partition;
        let Some(state) = self.partition(key).state.clone() else { return };
        let mut batch = BatchInfo::new(ack.batch.base, ack.batch.base, ack.crc, state.leader_epoch);
        batch.acked = AckLevel::from_acks(acks, state.isr.len() as u32);
        self.real_logs().acks.entry(key).or_default().push((ack, batch));
    }

    /// Marks the broker's replicas as lost. This accounts for data loss if it is elected before
    /// leaving the ISR.
    pub(super) fn real_disk_wiped(&mut self, broker: BrokerKey) {
        for partition in
            self.partitions.iter_mut().filter(|partition| partition.is_electable(broker))
        {
            partition.replica_mut(broker).lost_range = Some(LostRange {
                from: Offset::ZERO,
                to: Offset(i64::MAX),
                is_disk_corrupted: false,
                is_disk_replaced: true,
                still_in_isr: true,
            });
        }
    }

    pub(crate) fn real_logs_read(&mut self, contents: &ClusterContents) {
        for (name, log) in &contents.logs {
            let key = self.key_or_insert(name);
            let acks = self.real_logs().acks.remove(&key).unwrap_or_default();
            // It is unknown which incarnation of the topic an offset belongs to.
            if self.partition(key).deletions > 0 {
                continue;
            }
            let policy =
                contents.configs.get(&name.topic).and_then(|configs| configs.get("cleanup.policy"));
            let is_compacted = policy.is_none_or(|policy| policy.contains("compact"));
            self.find_lost_records(key, log, &acks, is_compacted);
            self.find_copies(log, acks);
        }
    }

    fn find_lost_records(
        &mut self,
        key: PartitionKey,
        log: &FetchedLog,
        acks: &[(ReceivedAck, BatchInfo)],
        is_compacted: bool,
    ) {
        // Records above the high watermark exist but cannot be read.
        let log_end = self.real_logs().ends.get(&key).map_or(log.end, |end| log.end.max(*end));
        let mut lost = Vec::new();
        for (_, batch) in acks {
            let offset = batch.base_offset;
            let is_lost = match log.batches.binary_search_by_key(&offset, |found| found.base) {
                Ok(index) if log.batches[index].records > 0 => log.batches[index].crc != batch.crc,
                _ => offset >= log_end || !is_compacted && (log.start..log.end).contains(&offset),
            };
            if is_lost {
                lost.push(*batch);
            }
        }

        let leader =
            self.partition(key).state.as_ref().and_then(|state| self.broker_by_id(state.leader));
        let partition = &mut self.partitions[key.index()];
        partition.deleted_before = log.start;
        let lost = partition.batches_lost(lost, false);
        self.record_losses(key, leader.expect("a partition that was read has a leader"), lost);
    }

    fn find_copies(&mut self, log: &FetchedLog, acks: Vec<(ReceivedAck, BatchInfo)>) {
        let mut copies: SortedMap<u32, u64> = SortedMap::new();
        for batch in &log.batches {
            *copies.entry(batch.crc).or_default() += 1;
        }
        for (mut ack, _) in acks {
            ack.copies = copies.get(&ack.crc).copied().unwrap_or(1);
            self.clients[usize::from(ack.batch.client.0)].counts.duplicated += ack.copies - 1;
            // When a retry is recognised as a duplicate of an old batch, the response has no
            // offset.
            if ack.batch.base != Offset::UNKNOWN {
                self.changes.push(StateChange::AckReceived(ack));
            }
        }
    }
}
