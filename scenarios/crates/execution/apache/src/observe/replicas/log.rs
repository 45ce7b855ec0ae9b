//! The log of one replica. Its contents come from the segment files. Its high watermark and start
//! offset exist only in memory, and come from the messages of `UnifiedLog`.

use std::collections::BTreeSet;

use broker::event::BrokerEvent;
use bytes::Bytes;
use cluster::LogDirs;
use history::{NodeEvent, RealEvent};
use kafka_wire::id::{LeaderEpoch, Offset, TopicPartition};
use kafka_wire::record_batch::{EndTransactionMarker, split_batches};
use machine::{DiskContents, parent_dir};

use super::batches::{BatchSplitter, TrackedBatch, is_tracked_whole};
use super::files;
use crate::observe::observer::Observed;
use crate::observe::text::value_after;

pub struct Log {
    pub partition: TopicPartition,
    pub dir: String,
    pub start: Offset,
    pub end: Offset,
    pub high_watermark: Offset,
    /// Whether Kafka has logged a high watermark, as it does before the replica's first role.
    pub is_traced: bool,
    /// The producer ID and offset of each transaction marker that the replica has appended as the
    /// leader, and not yet committed.
    pub pending_markers: Vec<(i64, Offset)>,
    /// The start of a batch that is not completely written yet.
    partial_batch: Bytes,
    /// A truncation that Kafka has announced, but that has not reached the files yet.
    truncation: Option<Truncation>,
    /// The producers whose batches have been in the log since it was loaded.
    producers: BTreeSet<i64>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Truncation {
    To(Offset),
    FullyAndStartAt(Offset),
}

impl Log {
    pub fn new(log_dir: &str, partition: TopicPartition) -> Self {
        Self {
            dir: format!("{log_dir}/{partition}"),
            partition,
            start: Offset::ZERO,
            end: Offset::ZERO,
            high_watermark: Offset::ZERO,
            is_traced: false,
            pending_markers: Vec::new(),
            partial_batch: Bytes::new(),
            truncation: None,
            producers: BTreeSet::new(),
        }
    }

    pub fn is_in(&self, log_dir: &str) -> bool {
        parent_dir(&self.dir) == log_dir
    }

    /// See [`RealEvent::ReplicaLocated`].
    pub fn report_location(&self, dirs: &LogDirs, is_skipped: bool, cx: &mut Observed<'_>) {
        if dirs.all().len() > 1 {
            let partition = self.partition.clone();
            let directory = parent_dir(&self.dir).into();
            cx.emit(NodeEvent::Real(RealEvent::ReplicaLocated {
                partition,
                directory,
                is_skipped,
            }));
        }
    }

    /// Called for a log that is loaded or created. An offline directory may hold an older replica
    /// of the same partition, but the history has only one for each broker.
    pub fn check_is_only_copy(&self, dirs: &LogDirs, cx: &mut Observed<'_>) {
        for other in dirs.data.iter().filter(|dir| !self.is_in(dir)) {
            let copy = format!("{other}/{}", self.partition);
            if !files::segments(cx.disk, &copy).is_empty() {
                cx.gaps.push(format!("it has both {} and {copy}", self.dir));
            }
        }
    }

    /// Reads the recovered segments, and returns their epochs with their start offsets. The leader
    /// epoch checkpoint is not used, because Kafka updates it asynchronously.
    pub fn scan(&mut self, disk: &dyn DiskContents) -> Vec<(LeaderEpoch, Offset)> {
        let mut epochs = Vec::new();
        for base in files::segments(disk, &self.dir) {
            for header in files::headers(disk, &files::segment_path(&self.dir, base)) {
                self.producers.insert(header.producer_id);
                epochs.push((header.partition_leader_epoch, header.base_offset));
            }
        }
        epochs.dedup_by_key(|(epoch, _)| *epoch);
        epochs
    }

    pub fn segment_written(
        &mut self,
        bytes: &Bytes,
        as_leader: bool,
        splitter: &mut BatchSplitter,
        cx: &mut Observed<'_>,
    ) -> Option<()> {
        let partition = &self.partition;
        // A write may end within a batch, whose start is then kept for the next write.
        self.partial_batch = [&self.partial_batch[..], bytes].concat().into();
        for (header, bytes) in split_batches(&self.partial_batch).ok()? {
            self.partial_batch = self.partial_batch.slice(header.size..);
            self.end = header.next_offset();
            let epoch = header.partition_leader_epoch;
            for TrackedBatch { base, last, crc } in splitter.split(partition, &header, &bytes)? {
                let is_new_producer = self.producers.insert(header.producer_id);
                if as_leader && is_new_producer && header.base_sequence > 0 {
                    cx.emit(BrokerEvent::UnknownProducerAccepted {
                        partition: partition.clone(),
                        crc,
                    });
                }

                cx.emit(BrokerEvent::Appended {
                    partition: partition.clone(),
                    epoch,
                    base,
                    last,
                    crc,
                    as_leader,
                });
                if as_leader && header.is_transactional() {
                    let marker = EndTransactionMarker::read(&header, &bytes);
                    if marker.is_some() {
                        self.pending_markers.push((header.producer_id, base));
                    }
                    cx.emit(BrokerEvent::TransactionalAppend {
                        partition: partition.clone(),
                        base,
                        crc,
                        producer: header.producer(),
                        marker: marker.map(|marker| marker.result),
                    });
                }
            }
        }
        Some(())
    }

    pub fn segment_created(&mut self, base: Offset, cx: &mut Observed<'_>) {
        if self.truncation.take_if(|next| *next == Truncation::FullyAndStartAt(base)).is_some() {
            self.lower_end(base, cx);
            self.end = base;
            self.move_start(base, cx);
        } else if base > Offset::ZERO {
            cx.emit(BrokerEvent::SegmentRolled { partition: self.partition.clone(), base });
        }
    }

    /// Called when a segment is shortened or deleted. A truncation may take several such steps,
    /// and the process may be killed between them.
    pub fn segment_shrunk(&mut self, cx: &mut Observed<'_>) {
        let Some(Truncation::To(target)) = self.truncation else { return };
        let Some(end) = files::log_end(cx.disk, &self.dir) else { return };
        // In a compacted log, the last remaining batch may end before the target.
        self.lower_end(end.max(target), cx);
        if end <= target {
            self.truncation = None;
            if target < self.start {
                self.move_start(target, cx);
            }
        }
    }

    pub fn on_log_message(
        &mut self,
        text: &str,
        as_leader: bool,
        cx: &mut Observed<'_>,
    ) -> Option<()> {
        let partition = self.partition.clone();
        if text.starts_with("Setting high watermark") {
            let offset = Offset(value_after(text, "offset=")?);
            self.is_traced = true;
            if std::mem::replace(&mut self.high_watermark, offset) != offset {
                cx.emit(BrokerEvent::HighWatermarkUpdated { partition, offset, as_leader });
            }
        } else if text.starts_with("Truncating to offset") {
            self.truncation = Some(Truncation::To(Offset(value_after(text, "offset ")?)));
        } else if text.starts_with("Truncate and start at offset") {
            let start = Offset(value_after(text, "offset ")?);
            self.truncation = Some(Truncation::FullyAndStartAt(start));
        } else if text.starts_with("Increment") && !text.contains("local log start") {
            let start = Offset(value_after(text, "log start offset to ")?);
            if text.ends_with("delete records request") {
                cx.emit(BrokerEvent::RecordsDeleted { partition, before: start });
            }
            self.move_start(start, cx);
        }
        Some(())
    }

    /// Called when the cleaner is about to replace the segments with base offsets `first..=last`.
    pub fn cleaned(&self, first: Offset, last: Offset, cx: &mut Observed<'_>) {
        let segments = files::segments(cx.disk, &self.dir);
        let mut before = Vec::new();
        for base in segments.iter().filter(|base| (first..=last).contains(base)) {
            before.extend(files::headers(cx.disk, &files::segment_path(&self.dir, *base)));
        }
        let cleaned_path = format!("{}.cleaned", files::segment_path(&self.dir, first));
        let after = files::headers(cx.disk, &cleaned_path);
        let mut rewritten = Vec::new();
        for new in after.iter().filter(|new| is_tracked_whole(&self.partition, new)) {
            if let Ok(index) = before.binary_search_by_key(&new.base_offset, |old| old.base_offset)
                && before[index].crc != new.crc
            {
                rewritten.push((new.base_offset, before[index].crc, new.crc));
            }
        }
        cx.emit(BrokerEvent::LogCleaned {
            partition: self.partition.clone(),
            end: segments.into_iter().find(|base| *base > last).unwrap_or(self.end),
            bytes_before: before.iter().map(|header| header.size as u64).sum(),
            bytes_after: after.iter().map(|header| header.size as u64).sum(),
            rewritten: rewritten.into(),
        });
    }

    fn lower_end(&mut self, to: Offset, cx: &mut Observed<'_>) {
        if to < self.end {
            cx.emit(BrokerEvent::Truncated {
                partition: self.partition.clone(),
                to,
                from: self.end,
                high_watermark: self.high_watermark,
                last_epoch_start: None,
            });
            self.end = to;
            self.high_watermark = self.high_watermark.min(to);
        }
    }

    fn move_start(&mut self, offset: Offset, cx: &mut Observed<'_>) {
        self.start = offset;
        self.high_watermark = self.high_watermark.max(offset);
        cx.emit(BrokerEvent::LogStartOffsetUpdated { partition: self.partition.clone(), offset });
    }
}
