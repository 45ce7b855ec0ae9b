//! Records what each node's log contains: the identity of all entries, and the values of those that
//! are written around the start of the traffic window. See [`report::log_contents`].

mod tree;
mod values;
pub(crate) mod znodes;

use std::collections::BTreeMap;
use std::ops::Range;

use broker::event::BrokerEvent;
use history::kafka::{BatchInfo, DiskDamage, StateChange};
use history::{History, NodeEvent};
use kafka_client::event::KafkaClientEvent;
use kafka_wire::id::{LeaderEpoch, Offset, TopicPartition};
use kraft::metadata::MetadataRecord;
use kraft::raft::{OffsetAndEpoch, RaftEvent};
use machine::Instant;
use report::log_contents::{EntryKind, EntryValue, LogSpan, SpanValue};
use report::recording::Track;
use world::{NodeId, World};
use zookeeper::event::QuorumPeerEvent;
use zookeeper::id::Zxid;

use crate::deploy::Node;
use crate::recording::traffic::TrafficWindow;
use tree::{LogTree, ObservedBatch};

/// The number of values from before the traffic window, which all logs share equally.
const EARLIER_VALUES_MAX: usize = 200;
/// A replicated write takes at least this many messages, so the values last as long as the traffic.
const MESSAGES_PER_VALUE: usize = 6;

/// A replicated log. Ensembles and partitions have the same indices as in the history.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum LogId {
    Ensemble(usize),
    Metadata,
    Partition(usize),
}

pub(crate) struct LogRecorder {
    trees: BTreeMap<LogId, LogTree>,
    window_start: Instant,
    values_left: usize,
    producers: BTreeMap<TopicPartition, ProducedRecords>,
}

/// Numbers the records that producers have sent to one partition.
#[derive(Default)]
struct ProducedRecords {
    counts: BTreeMap<NodeId, u64>,
    /// The number of each batch's first record, by producer, incarnation and batch number. A batch
    /// keeps it if a new producer epoch changes its checksum.
    first_numbers: BTreeMap<(NodeId, u64, u64), u64>,
    by_checksum: BTreeMap<u32, (NodeId, u64)>,
}

impl LogRecorder {
    pub fn new(window: Option<TrafficWindow>) -> Self {
        Self {
            trees: BTreeMap::new(),
            window_start: window.map_or(Instant::NEVER, |window| window.from),
            values_left: window.map_or(0, |window| window.messages_max / MESSAGES_PER_VALUE),
            producers: BTreeMap::new(),
        }
    }

    /// Records an event that has already been applied to `history`. Returns `true` if a quorum
    /// member's log may have changed in another way than by an append.
    pub fn on_event(
        &mut self,
        node: NodeId,
        event: &NodeEvent,
        history: &History,
        world: &World<Node>,
    ) -> bool {
        for change in &history.kafka.changes {
            self.on_change(change, history, world);
        }
        match event {
            NodeEvent::ZooKeeper(event) => return self.on_server_event(node, event, history),
            NodeEvent::Broker(BrokerEvent::Raft(event)) => {
                return self.on_raft_event(node, event, history);
            }
            NodeEvent::Broker(BrokerEvent::LogsLoaded { .. }) => self.copy_replicas(node, history),
            NodeEvent::Broker(BrokerEvent::TransactionalAppend {
                partition,
                base,
                marker: Some(result),
                ..
            }) => {
                let key = history.kafka.find_partition_key(&partition.topic, partition.partition);
                if let Some(key) = key {
                    let log = LogId::Partition(key.index());
                    let value = values::of_marker(*result);
                    self.describe(history.now, log, node, base.0..base.0 + 1, value);
                }
            }
            NodeEvent::KafkaClient(KafkaClientEvent::Produced {
                partition,
                batch,
                records,
                crc,
                ..
            }) if self.values_left > 0 => {
                let produced = self.producers.entry(partition.clone()).or_default();
                let count = produced.counts.entry(node).or_default();
                let key = (node, world.incarnation(node), *batch);
                let first = *produced.first_numbers.entry(key).or_insert(*count + 1);
                *count = (*count).max(first + u64::from(*records) - 1);
                produced.by_checksum.insert(*crc, (node, first));
            }
            _ => {}
        }
        false
    }

    /// Records the logs that a wipe has emptied, for which no node emits an event.
    pub fn on_wipe(&mut self, node: NodeId, history: &History) {
        self.copy_txns(node, Zxid::ZERO, history);
        self.copy_replicas(node, history);
        for (node, replica) in history.raft.controllers() {
            if replica.log_end == Offset::ZERO {
                self.tree(LogId::Metadata).replace(history.now, node, 0, 0, []);
            }
        }
    }

    /// The entries that a batch of a partition is.
    pub fn span_of(&self, partition: usize, batch: &BatchInfo) -> LogSpan {
        let batch = observed(batch);
        let branch = self.trees.get(&LogId::Partition(partition)).and_then(|tree| tree.find(batch));
        LogSpan { from: batch.from, to: batch.to, branch, epoch: branch.map(|_| batch.epoch) }
    }

    pub fn take_log(&mut self, log: LogId, node: NodeId) -> Track<Vec<LogSpan>> {
        self.tree(log).logs.remove(&node).unwrap_or_default()
    }

    pub fn take_values(&mut self, log: LogId) -> Vec<SpanValue> {
        std::mem::take(&mut self.tree(log).values).into()
    }

    fn tree(&mut self, log: LogId) -> &mut LogTree {
        self.trees.entry(log).or_default()
    }

    /// Records the value of entries that are in `node`'s log.
    fn describe(
        &mut self,
        now: Instant,
        log: LogId,
        node: NodeId,
        entries: Range<i64>,
        value: EntryValue,
    ) {
        if self.values_left == 0 {
            return;
        }
        // Internal partitions have no values, and there is usually one quorum.
        let share = EARLIER_VALUES_MAX / (self.producers.len() + 1);
        let tree = self.trees.entry(log).or_default();
        let Some(branch) = tree.span_at(node, entries.start).and_then(|span| span.branch) else {
            return;
        };
        let new = SpanValue { branch, from: entries.start, to: entries.end, value };
        match tree.values.back_mut() {
            Some(last) if is_continued_by(last, &new) => last.to = new.to,
            _ => tree.values.push_back(new),
        }
        if now < self.window_start {
            let excess = tree.values.len().saturating_sub(share);
            tree.values.drain(..excess);
        } else {
            self.values_left -= 1;
        }
    }

    // -- ZooKeeper

    fn on_server_event(
        &mut self,
        node: NodeId,
        event: &QuorumPeerEvent,
        history: &History,
    ) -> bool {
        let first_changed = match event {
            QuorumPeerEvent::Logged { zxid, .. } => *zxid,
            QuorumPeerEvent::Applied { record, .. } => record.header.zxid,
            QuorumPeerEvent::Recovered { .. }
            | QuorumPeerEvent::Truncated { .. }
            | QuorumPeerEvent::SnapshotInstalled { .. } => Zxid::ZERO,
            _ => return false,
        };
        self.copy_txns(node, first_changed, history);
        first_changed == Zxid::ZERO
    }

    /// Copies a server's transactions from the history, beginning with `first`.
    fn copy_txns(&mut self, node: NodeId, first: Zxid, history: &History) {
        let Some(server) = history.servers.get(&node) else { return };
        let log = LogId::Ensemble(server.ensemble);
        let start = server.history.partition_point(|txn| txn.zxid < first);
        let tree = self.trees.entry(log).or_default();
        let mut batches = Vec::new();
        let mut new_values = Vec::new();
        for (from, txn) in (start as i64..).zip(&server.history[start..]) {
            let epoch = i64::from(txn.zxid.epoch().0);
            let batch = ObservedBatch { from, to: from + 1, epoch, checksum: txn.digest };
            batches.push(batch);
            if self.values_left > 0
                && tree.find(batch).is_none()
                && let Some(record) =
                    history.ensembles[server.ensemble].proposal(txn.zxid, txn.digest)
            {
                new_values.push((from, values::of_txn(&record.txn)));
            }
        }
        tree.replace(history.now, node, start as i64, server.history.len() as i64, batches);
        for (index, value) in new_values {
            self.describe(history.now, log, node, index..index + 1, value);
        }
    }

    // -- the metadata log

    fn on_raft_event(&mut self, node: NodeId, event: &RaftEvent, history: &History) -> bool {
        let now = history.now;
        let replica = history.raft.replica(node).filter(|replica| replica.config.is_controller);
        let Some(replica) = replica else { return false };
        match event {
            RaftEvent::AppendedAsLeader { batch, crc } => {
                let base = batch.base_offset.0;
                let previous = self.tree(LogId::Metadata).span_at(node, base - 1);
                let previous_epoch = previous.map_or(Some(0), |span| span.epoch);
                let begins_epoch =
                    previous_epoch.is_some_and(|epoch| epoch < i64::from(batch.epoch.0));
                self.append_metadata(now, node, batch.end(), *crc);
                if self.values_left == 0 {
                    return false;
                }
                // Events omit control records, but an elected leader always begins with this one.
                if begins_epoch && batch.records.is_empty() && replica.leads() {
                    let value = values::plain(EntryKind::Data, "LeaderChange");
                    self.describe(now, LogId::Metadata, node, base..base + 1, value);
                }
                for (offset, bytes) in (base..).zip(&batch.records) {
                    let Ok(record) = MetadataRecord::decode(bytes) else { continue };
                    let value = values::of_metadata(&record);
                    self.describe(now, LogId::Metadata, node, offset..offset + 1, value);
                }
            }
            RaftEvent::AppendedAsFollower { end, crc } => {
                self.append_metadata(now, node, *end, *crc)
            }
            RaftEvent::VotersChanged { voters, appended_at: Some(offset) } => {
                let value = values::of_voters(voters);
                self.describe(now, LogId::Metadata, node, offset.0..offset.0 + 1, value);
            }
            RaftEvent::Recovered(_)
            | RaftEvent::Truncated { .. }
            | RaftEvent::SnapshotFetched(_) => {
                let end = replica.end();
                self.tree(LogId::Metadata).move_end(now, node, end.offset.0, end.epoch.0.into());
                return true;
            }
            _ => {}
        }
        false
    }

    fn append_metadata(&mut self, now: Instant, node: NodeId, end: OffsetAndEpoch, crc: u32) {
        let tree = self.tree(LogId::Metadata);
        let from = tree.end(node);
        let to = end.offset.0;
        let batch = ObservedBatch { from, to, epoch: end.epoch.0.into(), checksum: crc.into() };
        tree.replace(now, node, from, to, [batch]);
    }

    // -- partitions

    fn on_change(&mut self, change: &StateChange, history: &History, world: &World<Node>) {
        match change {
            StateChange::Appended { at, batch, as_leader } => {
                self.copy_batches(
                    at.partition.index(),
                    at.broker.index(),
                    Some(batch.base_offset),
                    history,
                );
                let name = &history.kafka.partition(at.partition).name;
                if *as_leader
                    && let Some(produced) = self.producers.get(name)
                    && let Some(&(producer, number)) = produced.by_checksum.get(&batch.crc)
                {
                    let mut value = values::plain(EntryKind::Data, world.name_of(producer));
                    value.number = Some(number);
                    let log = LogId::Partition(at.partition.index());
                    let node = history.kafka.broker(at.broker).node;
                    let entries = batch.base_offset.0..batch.next_offset().0;
                    self.describe(history.now, log, node, entries, value);
                }
            }
            StateChange::Truncated { at, .. }
            | StateChange::LogStartMoved { at, .. }
            | StateChange::RoleChanged(at, _)
            | StateChange::ReplicaDeleted(at) => {
                self.copy_batches(at.partition.index(), at.broker.index(), None, history)
            }
            _ => {}
        }
    }

    fn copy_replicas(&mut self, node: NodeId, history: &History) {
        if let Some(broker) = history.kafka.brokers.iter().position(|broker| broker.node == node) {
            for partition in 0..history.kafka.partitions.len() {
                self.copy_batches(partition, broker, None, history);
            }
        }
    }

    /// Copies the end of a replica's log from the history. An append may overwrite older batches.
    fn copy_batches(
        &mut self,
        partition: usize,
        broker: usize,
        appended_at: Option<Offset>,
        history: &History,
    ) {
        let Some(replica) = history.kafka.partitions[partition].replicas.get(broker) else {
            return;
        };
        let log = &replica.log;
        let node = history.kafka.brokers[broker].node;
        let tree = self.tree(LogId::Partition(partition));
        // The history keeps a wiped log until the broker has loaded the new disk.
        let name = &history.kafka.partitions[partition].name;
        if history.kafka.brokers[broker].damage_to(name) == DiskDamage::Wiped {
            return tree.replace(history.now, node, 0, 0, []);
        }
        // A follower that restarts its log at a later offset keeps none of its batches.
        let kept = if log.is_empty() { 0 } else { tree.end(node) };
        let from = kept.min(appended_at.unwrap_or(log.end()).0);
        let batches = log
            .from_index(log.index_of(Offset(from)))
            .iter()
            .filter(|batch| batch.epoch != LeaderEpoch::UNKNOWN)
            .map(observed);
        tree.replace(history.now, node, from, log.end().0, batches);
    }
}

fn observed(batch: &BatchInfo) -> ObservedBatch {
    ObservedBatch {
        from: batch.base_offset.0,
        to: batch.next_offset().0,
        epoch: batch.epoch.0.into(),
        checksum: batch.crc.into(),
    }
}

/// Whether `next` has the same producer's next records, so that one value can describe both.
fn is_continued_by(last: &SpanValue, next: &SpanValue) -> bool {
    let Some(number) = last.value.number else { return false };
    last.branch == next.branch
        && last.to == next.from
        && last.value.text == next.value.text
        && next.value.number == Some(number + last.to.abs_diff(last.from))
}
