//! Records how many records are lost at each time, which ones, and who had produced them. The
//! losses themselves are the history's, as are those of the run's impact.

use std::collections::BTreeMap;

use history::kafka::{BatchInfo, ObservedPartition};
use history::{History, NodeEvent};
use kafka_client::event::KafkaClientEvent;
use kafka_wire::id::Offset;
use machine::Instant;
use report::log_contents::LogSpan;
use report::recording::{Client, Loss, Partition, Recording};
use world::NodeId;

use super::logs::LogRecorder;
use crate::observation::impact;

#[derive(Default)]
pub(super) struct LossRecorder {
    acknowledgements: Vec<Acknowledgement>,
    /// The number of batches of each of the history's losses that `partitions` has.
    known_batches: Vec<usize>,
    /// By the index of the partition in the history.
    partitions: BTreeMap<usize, LostBatches>,
}

/// A producer's receipt of an acknowledgement.
struct Acknowledgement {
    base: Offset,
    crc: u32,
    producer: NodeId,
    at: Instant,
}

#[derive(Default)]
struct LostBatches {
    /// By branch and base offset.
    batches: BTreeMap<(Option<usize>, Offset), (BatchInfo, LogSpan)>,
    /// A batch that is lost again counts again.
    records: i64,
    end: Offset,
    /// What decided the last sample: `records`, the partition's leader changes, and how much of the
    /// offsets up to `end` was committed.
    sampled: (i64, u64, Offset),
}

impl LossRecorder {
    pub fn on_event(&mut self, now: Instant, producer: NodeId, event: &NodeEvent) {
        if let NodeEvent::KafkaClient(KafkaClientEvent::Acknowledged { base, crc, .. }) = *event {
            self.acknowledgements.push(Acknowledgement { base, crc, producer, at: now });
        }
    }

    /// Adds the values for the recording's last sample.
    pub fn sample(&mut self, history: &History, logs: &LogRecorder, recording: &mut Recording) {
        let sample = recording.samples.len() - 1;
        let mut total = 0;
        for loss in impact::losses(&history.kafka).into_iter().filter(|it| !it.is_internal) {
            total += loss.records.cast_signed();
            let start = recording.loss_starts.entry((loss.topic, loss.cause));
            start.or_insert(recording.samples[sample]);
        }
        recording.lost.set(sample, total);

        let losses = history.kafka.losses();
        self.known_batches.resize(losses.len(), 0);
        for (loss, known) in losses.iter().zip(&mut self.known_batches) {
            for (partition, batch, _) in &loss.batches[*known..] {
                let lost = self.partitions.entry(partition.index()).or_default();
                let span = logs.span_of(partition.index(), batch);
                lost.batches.insert((span.branch, batch.base_offset), (*batch, span));
                lost.records += i64::from(batch.count);
                lost.end = lost.end.max(batch.next_offset());
            }
            *known = loss.batches.len();
        }

        for (&index, lost) in &mut self.partitions {
            let observed = &history.kafka.partitions[index];
            let committed = observed.committed.end().min(lost.end);
            let state = (lost.records, observed.leader_changes, committed);
            if let Some(partition) = recording.partitions.get_mut(index)
                && std::mem::replace(&mut lost.sampled, state) != state
            {
                let came_back = observed.reappeared_batches().map(|batch| i64::from(batch.count));
                partition.came_back.set(sample, came_back.sum());
                partition.lost.set(sample, lost.records);
                partition.missing.set(recording.samples[sample], lost.missing(observed));
            }
        }
    }

    /// Lists the losses. The partitions must have the same indices as in the history, and
    /// `client_nodes` those of the clients.
    pub fn finish(self, history: &History, client_nodes: &[NodeId], recording: &mut Recording) {
        if history.kafka.losses().is_empty() {
            return;
        }
        let receipts = self.acknowledgements.iter().map(|it| ((it.base, it.crc), it));
        let receipts = BTreeMap::from_iter(receipts);
        let clients: BTreeMap<&NodeId, &Client> =
            client_nodes.iter().zip(&recording.clients).collect();

        let mut rows = BTreeMap::new();
        for loss in history.kafka.losses() {
            let cause = loss.cause.map(|cause| cause.keyword());
            for (partition, batch, lost_at) in &loss.batches {
                let at = lost_at.as_micros();
                let (from, to) = (batch.base_offset.0, batch.next_offset().0);
                let row = rows.entry((partition.index(), batch.epoch, cause)).or_insert(Loss {
                    at,
                    until: at,
                    from,
                    to,
                    records: 0,
                    cause,
                    producers: Vec::new(),
                    acknowledged: None,
                });
                (row.until, row.from, row.to) = (at, row.from.min(from), row.to.max(to));
                row.records += u64::from(batch.count);

                let Some(receipt) = receipts.get(&(batch.base_offset, batch.crc)) else { continue };
                let at = receipt.at.as_micros();
                let (first, last) = row.acknowledged.unwrap_or((at, at));
                row.acknowledged = Some((first.min(at), last.max(at)));
                if let Some(client) = clients.get(&receipt.producer)
                    && !row.producers.contains(&client.name)
                {
                    row.producers.push(client.name.clone());
                }
            }
        }

        for ((index, ..), row) in rows {
            if let Some(Partition { losses, .. }) = recording.partitions.get_mut(index) {
                let position = losses.partition_point(|earlier| earlier.at <= row.at);
                losses.insert(position, row);
            }
        }
    }
}

impl LostBatches {
    /// The entries that have not come back, in as few spans as possible.
    fn missing(&self, partition: &ObservedPartition) -> Vec<LogSpan> {
        let mut spans: Vec<LogSpan> = Vec::new();
        for (batch, span) in self.batches.values() {
            if partition.committed_copy(batch).is_some() {
                continue;
            }
            match spans.last_mut() {
                Some(last) if last.branch == span.branch && last.to == span.from => {
                    last.to = span.to;
                }
                _ => spans.push(*span),
            }
        }
        spans
    }
}
