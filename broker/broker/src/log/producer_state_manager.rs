//! The idempotent producer state of a log (`ProducerStateManager`, KIP-98): each producer's epoch
//! and most recent batches. A leader uses it to detect duplicate and missing batches. The
//! producers' open transactions determine the last stable offset.
//!
//! The state is derived from the batches in the log, so every replica has it. It is saved in
//! `<offset>.snapshot` files, which contain the last batch of each producer. After a restart, or a
//! truncation that removes all retained batches of a producer, the newest snapshot is loaded and
//! the later batches are replayed. With transactions, this happens after every truncation.

use std::collections::VecDeque;
use std::ops::Range;

use bytes::{Buf, BufMut, Bytes};
use kafka_wire::id::{LeaderEpoch, Offset, ProducerIdAndEpoch, TopicPartition, TransactionResult};
use kafka_wire::messages::describe_producers_response::ProducerState;
use kafka_wire::record_batch::{EndTransactionMarker, RecordBatchHeader};
use machine::{DiskError, Duration, SortedMap};

use super::files::{ignore_not_found, read_whole_file, segment_path};
use super::index::AbortedTxn;
use super::log_segment::LogSegment;
use super::{AppendOrigin, LogError};
use crate::event::{BrokerContext, BrokerEvent};

/// The number of batches retained per producer, which is also a producer's limit on in-flight
/// requests.
const BATCHES_RETAINED: usize = 5;
/// The maximum number of producers. Kafka has no limit, so a client can exhaust a real broker's
/// memory with fabricated producer ids.
const PRODUCERS_MAX: usize = 1 << 16;

const SNAPSHOT_VERSION: i16 = 1;
/// The size of the snapshot header: version, checksum and entry count.
const SNAPSHOT_HEADER_BYTES: usize = 10;
const SNAPSHOT_ENTRY_BYTES: usize = 46;
/// The checksum covers everything from this position onwards.
const SNAPSHOT_ENTRIES_OFFSET: usize = 6;

pub struct ProducerStateManager {
    /// Producer state, keyed by producer id.
    producers: SortedMap<i64, ProducerStateEntry>,
    /// The first offsets of the transactions that are open, or whose marker is not committed yet,
    /// each with the offset of that marker (`ongoingTxns`, `unreplicatedTxns`).
    unstable: SortedMap<Offset, Option<Offset>>,
    /// Set when a truncation may have reopened transactions. Cleared when the state is reloaded.
    pub has_unknown_transactions: bool,
    /// The state includes all batches before this offset. `None`: the newest snapshot has to be
    /// loaded first.
    end: Option<Offset>,
    /// Snapshot file sizes, keyed by offset.
    pub snapshots: SortedMap<Offset, u64>,
    /// Whether a producer's state is dropped with its last record, and an unknown producer must
    /// start at sequence number 0 (up to 2.3). Since 2.4 (KAFKA-7190) the state is kept until it
    /// expires, and since 2.5 (KIP-360) an unknown producer may start at any sequence number.
    pub forgets_deleted: bool,
    /// Whether the first batch of a transaction needs a verification (KIP-890).
    pub requires_verification: bool,
    /// Verification state, keyed by producer id.
    verifications: SortedMap<i64, VerificationStateEntry>,
    last_guard: u64,
}

/// Identifies a verification. A marker invalidates the guard, so a batch is rejected if its
/// transaction ended while the verification was in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VerificationGuard(u64);

/// The first batch of a producer's transaction in a partition.
#[derive(Clone, Copy, Debug)]
pub struct FirstBatch {
    pub producer: ProducerIdAndEpoch,
    pub sequence: i32,
    /// True with transaction version 2, where each transaction has its own epoch.
    pub has_own_epoch: bool,
    /// Whether the sequence number must be 0 if the producer has no batches in this log.
    pub must_be_first: bool,
}

#[derive(Clone, Copy, Debug)]
struct VerificationStateEntry {
    guard: VerificationGuard,
    /// The batch with the lowest sequence number in the latest epoch. Later batches must not
    /// overtake it.
    first: FirstBatch,
    is_verified: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct ProducerStateEntry {
    epoch: i16,
    /// The retained batches, oldest first. Empty if this epoch has only markers.
    batches: VecDeque<BatchMetadata>,
    /// The timestamp of the last batch or marker, in milliseconds since the Unix epoch.
    last_timestamp: i64,
    /// The coordinator epoch of the last marker, or `UNKNOWN` if there is none.
    coordinator_epoch: LeaderEpoch,
    current_txn_first_offset: Option<Offset>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct BatchMetadata {
    last_sequence: i32,
    last_offset: Offset,
    offset_delta: i32,
}

impl BatchMetadata {
    /// The snapshot placeholder for a producer without batches.
    const NONE: Self = Self { last_sequence: -1, last_offset: Offset::UNKNOWN, offset_delta: 0 };

    fn new(header: &RecordBatchHeader) -> Self {
        Self {
            last_sequence: add_to_sequence(header.base_sequence, header.last_offset_delta),
            last_offset: header.last_offset(),
            offset_delta: header.last_offset_delta,
        }
    }
}

/// Sequence numbers wrap around to 0 (`DefaultRecordBatch.incrementSequence`).
fn add_to_sequence(sequence: i32, count: i32) -> i32 {
    sequence.wrapping_add(count) & i32::MAX
}

impl ProducerStateManager {
    /// Creates the state for an empty log that starts at `start`.
    pub fn new(start: Offset) -> Self {
        Self {
            producers: SortedMap::new(),
            unstable: SortedMap::new(),
            has_unknown_transactions: false,
            end: Some(start),
            snapshots: SortedMap::new(),
            forgets_deleted: false,
            requires_verification: false,
            verifications: SortedMap::new(),
            last_guard: 0,
        }
    }

    /// Creates the state for a log with these snapshot files. Call `load` to read them.
    pub fn from_snapshots(snapshots: SortedMap<Offset, u64>) -> Self {
        Self { end: None, snapshots, ..Self::new(Offset::ZERO) }
    }

    /// Whether the state includes all batches of the log.
    pub fn is_loaded(&self, log_end: Offset) -> bool {
        self.end == Some(log_end) && !self.has_unknown_transactions
    }

    // -- transactions

    /// `UnifiedLog.maybeStartTransactionVerification`; `None` if the transaction is already open.
    pub fn start_verification(
        &mut self,
        batch: FirstBatch,
    ) -> Result<Option<VerificationGuard>, LogError> {
        let ProducerIdAndEpoch { id, epoch } = batch.producer;
        if self.producers.get(&id).is_some_and(|known| epoch < known.epoch) {
            return Err(LogError::InvalidProducerEpoch);
        }
        if self.has_ongoing_transaction(batch.producer) {
            return Ok(None);
        }
        if self.verifications.len() >= PRODUCERS_MAX {
            self.verifications.pop_first();
        }
        self.last_guard += 1;
        let guard = VerificationGuard(self.last_guard);
        let new = VerificationStateEntry { guard, first: batch, is_verified: false };
        let entry = self.verifications.entry(id).or_insert(new);
        let first = &mut entry.first;
        if epoch > first.producer.epoch
            || epoch == first.producer.epoch && batch.sequence < first.sequence
        {
            *first = batch;
        }
        Ok(Some(entry.guard))
    }

    /// The coordinator has confirmed that this partition is in the transaction.
    pub fn complete_verification(&mut self, producer_id: i64, guard: VerificationGuard) {
        if let Some(entry) = self.verifications.get_mut(&producer_id) {
            entry.is_verified = entry.guard == guard;
        }
    }

    pub fn has_ongoing_transaction(&self, producer: ProducerIdAndEpoch) -> bool {
        let known = self.producers.get(&producer.id);
        known.is_some_and(|entry| {
            entry.epoch == producer.epoch && entry.current_txn_first_offset.is_some()
        })
    }

    /// Lists the active producers for DescribeProducers.
    pub fn active_producers(&self) -> Vec<ProducerState> {
        let described = self.producers.iter().map(|(id, known)| ProducerState {
            producer_id: (*id).into(),
            producer_epoch: known.epoch.into(),
            last_sequence: known.batches.back().unwrap_or(&BatchMetadata::NONE).last_sequence,
            last_timestamp: known.last_timestamp,
            coordinator_epoch: known.coordinator_epoch.0,
            current_txn_start_offset: known.current_txn_first_offset.unwrap_or(Offset::UNKNOWN).0,
        });
        described.collect()
    }

    /// The timestamp of the last write of the open transaction that started first.
    pub fn oldest_transaction_timestamp(&self) -> Option<i64> {
        let open = self.producers.values().filter(|entry| entry.current_txn_first_offset.is_some());
        open.min_by_key(|entry| entry.current_txn_first_offset).map(|entry| entry.last_timestamp)
    }

    /// Enforces the KIP-890 requirements on the first batch of a transaction.
    fn check_verification(
        &self,
        header: &RecordBatchHeader,
        origin: AppendOrigin,
    ) -> Result<(), LogError> {
        let producer = ProducerIdAndEpoch { id: header.producer_id, epoch: header.producer_epoch };
        if header.is_control() || self.has_ongoing_transaction(producer) {
            return Ok(());
        }
        let entry = self.verifications.get(&producer.id);
        if self.requires_verification && entry.is_none_or(|entry| !entry.is_verified) {
            return Err(LogError::InvalidTxnState);
        }
        let is_new = self.producers.get(&producer.id).is_none_or(|entry| entry.batches.is_empty());
        let is_too_early = entry.is_some_and(|VerificationStateEntry { first, .. }| {
            header.base_sequence > first.sequence
                || first.must_be_first && is_new && header.base_sequence != 0
        });
        if is_too_early && origin == AppendOrigin::Client {
            return Err(LogError::OutOfOrderSequence);
        }
        Ok(())
    }

    // -- batches

    /// Validates a batch before a leader appends it (`ProducerAppendInfo.append`). If it duplicates
    /// one of the producer's retained batches, returns the first and last offset of the original.
    pub fn check_batch(
        &self,
        header: &RecordBatchHeader,
        batch: &[u8],
        origin: AppendOrigin,
    ) -> Result<Option<(Offset, Offset)>, LogError> {
        if header.producer_id < 0 {
            return Ok(None);
        }
        let duplicate = self.check_producer(header, batch, origin)?;
        if duplicate.is_none() && header.is_transactional() {
            self.check_verification(header, origin)?;
        }
        Ok(duplicate)
    }

    fn check_producer(
        &self,
        header: &RecordBatchHeader,
        batch: &[u8],
        origin: AppendOrigin,
    ) -> Result<Option<(Offset, Offset)>, LogError> {
        let epoch = header.producer_epoch;
        let first = header.base_sequence;
        let Some(known) = self.producers.get(&header.producer_id) else {
            let may_begin = first == 0 || !self.forgets_deleted;
            let is_accepted =
                header.is_control() || may_begin && self.unstable.len() < PRODUCERS_MAX;
            return if is_accepted { Ok(None) } else { Err(LogError::UnknownProducerId) };
        };
        if epoch < known.epoch {
            return Err(LogError::InvalidProducerEpoch);
        }
        if origin == AppendOrigin::Coordinator {
            let marker = EndTransactionMarker::read(header, batch);
            let is_fenced =
                marker.is_some_and(|marker| marker.coordinator_epoch < known.coordinator_epoch);
            return if is_fenced { Err(LogError::CoordinatorFenced) } else { Ok(None) };
        }
        if known.current_txn_first_offset.is_some() && !header.is_transactional() {
            return Err(LogError::InvalidTxnState);
        }
        let new = BatchMetadata::new(header);
        let is_duplicate = |batch: &&BatchMetadata| {
            (batch.last_sequence, batch.offset_delta) == (new.last_sequence, new.offset_delta)
        };
        let next = match known.batches.back() {
            Some(last) if epoch == known.epoch => {
                if let Some(batch) = known.batches.iter().find(is_duplicate) {
                    let first = batch.last_offset.0 - i64::from(batch.offset_delta);
                    return Ok(Some((Offset(first), batch.last_offset)));
                }
                add_to_sequence(last.last_sequence, 1)
            }
            _ => 0,
        };
        if first == next { Ok(None) } else { Err(LogError::OutOfOrderSequence) }
    }

    /// Updates the state with a batch that was appended or read from the log. `bytes` starts with
    /// the batch. Returns the transaction that the batch aborts, if any.
    #[inline]
    pub(super) fn update(
        &mut self,
        header: &RecordBatchHeader,
        bytes: &[u8],
    ) -> Option<AbortedTxn> {
        self.end = Some(header.next_offset());
        if header.producer_id < 0 {
            return None;
        }
        self.update_producer(header, bytes)
    }

    fn update_producer(&mut self, header: &RecordBatchHeader, bytes: &[u8]) -> Option<AbortedTxn> {
        let RecordBatchHeader { producer_id, producer_epoch: epoch, base_offset, .. } = *header;
        if header.is_transactional()
            && let Some(VerificationStateEntry { first, .. }) = self.verifications.get(&producer_id)
        {
            // With transaction version 2, a marker carries the next transaction's epoch.
            let is_for_next =
                first.has_own_epoch && header.is_control() && first.producer.epoch == epoch;
            if !is_for_next {
                self.verifications.remove(&producer_id);
            }
        }
        if self.producers.len() >= PRODUCERS_MAX
            && !self.producers.contains_key(&producer_id)
            && let Some((&idle, _)) =
                self.producers.iter().find(|(_, entry)| entry.current_txn_first_offset.is_none())
        {
            self.producers.remove(&idle);
        }
        let entry = self.producers.entry(producer_id).or_insert_with(|| ProducerStateEntry {
            epoch,
            batches: VecDeque::new(),
            last_timestamp: header.max_timestamp,
            coordinator_epoch: LeaderEpoch::UNKNOWN,
            current_txn_first_offset: None,
        });
        entry.last_timestamp = header.max_timestamp;
        if entry.epoch != epoch {
            entry.epoch = epoch;
            entry.batches.clear();
        }
        if !header.is_control() {
            if entry.batches.len() == BATCHES_RETAINED {
                entry.batches.pop_front();
            }
            entry.batches.push_back(BatchMetadata::new(header));
            if header.is_transactional() && entry.current_txn_first_offset.is_none() {
                entry.current_txn_first_offset = Some(base_offset);
                self.unstable.insert(base_offset, None);
            }
            return None;
        }
        let marker = EndTransactionMarker::read(header, bytes)?;
        entry.coordinator_epoch = marker.coordinator_epoch;
        let first_offset = entry.current_txn_first_offset.take()?;
        self.unstable.insert(first_offset, Some(base_offset));
        (marker.result == TransactionResult::Abort).then(|| {
            let open = self.unstable.iter().find(|(_, marker)| marker.is_none());
            let last_stable_offset = open.map_or(header.next_offset(), |(first, _)| *first);
            AbortedTxn { producer_id, first_offset, last_offset: base_offset, last_stable_offset }
        })
    }

    /// Whether this batch is needed to rebuild its producer's state. That is true for the
    /// producer's last data batch, and for a marker in an epoch without data batches
    /// (`Log.lastRecordsOfActiveProducers`).
    pub fn is_last_batch(&self, header: &RecordBatchHeader) -> bool {
        self.producers.get(&header.producer_id).is_some_and(|known| match known.batches.back() {
            Some(last) => last.last_offset == header.last_offset(),
            None => header.is_control() && header.producer_epoch == known.epoch,
        })
    }

    /// The first offset of the earliest transaction whose marker is not committed.
    pub fn first_unstable_offset(&self) -> Option<Offset> {
        let first = self.unstable.first_key_value().map(|(first, _)| *first);
        if self.has_unknown_transactions { Some(Offset::ZERO) } else { first }
    }

    pub fn on_high_watermark_updated(&mut self, high_watermark: Offset) {
        self.unstable.retain(|_, marker| marker.is_none_or(|at| at >= high_watermark));
    }

    /// Removes producers whose last batch is older than `transactional.id.expiration.ms`, unless
    /// they have an open transaction.
    pub fn remove_expired(&mut self, now_ms: i64, expiration: Duration) {
        let expiration = i64::try_from(expiration.as_millis()).unwrap_or(i64::MAX);
        self.producers.retain(|_, producer| {
            producer.current_txn_first_offset.is_some()
                || now_ms.saturating_sub(producer.last_timestamp) < expiration
        });
    }

    /// Whether a batch continues the sequence of an unknown producer.
    #[inline]
    pub fn continues_unknown_producer(&self, header: &RecordBatchHeader) -> bool {
        header.producer_id >= 0
            && header.base_sequence > 0
            && !self.producers.contains_key(&header.producer_id)
    }

    /// Handles the deletion of all records before this offset. Returns whether any producer was
    /// removed.
    pub fn truncate_head(&mut self, log_start: Offset) -> bool {
        let known = self.producers.len();
        if self.forgets_deleted {
            self.producers.retain(|_, producer| {
                let is_retained =
                    producer.batches.back().is_some_and(|last| last.last_offset >= log_start);
                if !is_retained && let Some(first) = producer.current_txn_first_offset {
                    self.unstable.remove(&first);
                }
                is_retained
            });
        }
        self.producers.len() < known
    }

    /// Handles the truncation of all records at or after this offset.
    pub fn truncate_to(&mut self, log_end: Offset) {
        if self.end.is_none_or(|end| end <= log_end) {
            return;
        }
        let mut is_complete = true;
        for producer in self.producers.values_mut() {
            while producer.batches.pop_back_if(|last| last.last_offset >= log_end).is_some() {}
            is_complete &= !producer.batches.is_empty();
            self.has_unknown_transactions |= producer.current_txn_first_offset.is_some()
                || producer.coordinator_epoch != LeaderEpoch::UNKNOWN;
        }
        self.end = (is_complete && !self.has_unknown_transactions).then_some(log_end);
    }

    /// Handles a full truncation, after which the log restarts at this offset.
    pub fn clear(&mut self, log_end: Offset) {
        self.producers.clear();
        self.unstable.clear();
        self.end = Some(log_end);
        self.has_unknown_transactions = false;
    }

    // -- load

    /// Rebuilds the state (`Log.loadProducerState`): loads the newest valid snapshot if necessary,
    /// and replays the later batches. No batch at or after `without_producers` is from an
    /// idempotent producer. The transaction indexes are complete before `indexed`, and later
    /// aborted transactions are added to them. Retry after `WouldBlock`.
    pub(super) fn load(
        &mut self,
        partition: &TopicPartition,
        segments: &mut VecDeque<LogSegment>,
        log_range: Range<Offset>,
        without_producers: Option<Offset>,
        indexed: Offset,
        cx: &mut BrokerContext<'_>,
    ) -> Result<(), DiskError> {
        let Range { start: log_start, end: log_end } = log_range;
        let from = match self.end {
            Some(end) => end,
            None => {
                let snapshot = self.load_snapshot(segments, log_start, indexed.min(log_end), cx)?;
                let partition = partition.clone();
                cx.emit(BrokerEvent::ProducerStateLoaded { partition, snapshot, log_start });
                snapshot.unwrap_or(log_start)
            }
        };
        self.end = Some(from);
        if without_producers.is_none_or(|start| from < start) {
            let first = segments.partition_point(|segment| segment.base_offset <= from);
            for segment in segments.range_mut(first.saturating_sub(1)..) {
                let position = segment.position_at_or_before(from);
                let mut aborted = Vec::new();
                let scanned = segment.scan_batches(position, cx, |_, header, bytes| {
                    if self.end.is_none_or(|end| header.last_offset() >= end) {
                        aborted.extend(self.update(header, bytes));
                        // As in a snapshot, only open transactions are unstable.
                        self.on_high_watermark_updated(log_end);
                    }
                    false
                });
                let last = segment.txn_index.entries().last().map(|last| last.last_offset);
                aborted.retain(|txn| txn.last_offset >= indexed && Some(txn.last_offset) > last);
                aborted.into_iter().for_each(|txn| segment.txn_index.push(txn));
                if let Err(LogError::Disk(error)) = scanned {
                    return Err(error);
                }
            }
        }
        self.end = Some(log_end);
        self.has_unknown_transactions = false;
        Ok(())
    }

    /// Returns the offset of the snapshot, if there is one. Deletes corrupt snapshots.
    fn load_snapshot(
        &mut self,
        segments: &VecDeque<LogSegment>,
        log_start: Offset,
        log_end: Offset,
        cx: &mut BrokerContext<'_>,
    ) -> Result<Option<Offset>, DiskError> {
        self.producers.clear();
        self.unstable.clear();
        let is_in_range = |offset: &&Offset| **offset > log_start && **offset <= log_end;
        while let Some(offset) = self.snapshots.keys().rev().find(is_in_range).copied() {
            let dir = segments.front().and_then(|segment| segment.path.rsplit_once('/'));
            let path = segment_path(dir.map_or("", |(dir, _)| dir), offset, "snapshot");
            let bytes = read_whole_file(&path, cx)?;
            if let Some(producers) = bytes.and_then(parse_snapshot) {
                let open = producers.values().filter_map(|entry| entry.current_txn_first_offset);
                self.unstable = open.map(|first| (first, None)).collect();
                self.producers = producers;
                return Ok(Some(offset));
            }
            ignore_not_found(cx.disk().remove(&path))?;
            self.snapshots.remove(&offset);
        }
        Ok(None)
    }

    /// The content of a snapshot file (`ProducerStateManager.writeSnapshot`).
    pub fn to_snapshot(&self) -> Bytes {
        let mut entries = Vec::with_capacity(4 + self.producers.len() * SNAPSHOT_ENTRY_BYTES);
        entries.put_i32(self.producers.len() as i32);
        for (id, producer) in &self.producers {
            let last = producer.batches.back().unwrap_or(&BatchMetadata::NONE);
            entries.put_i64(*id);
            entries.put_i16(producer.epoch);
            entries.put_i32(last.last_sequence);
            entries.put_i64(last.last_offset.0);
            entries.put_i32(last.offset_delta);
            entries.put_i64(producer.last_timestamp);
            entries.put_i32(producer.coordinator_epoch.0);
            entries.put_i64(producer.current_txn_first_offset.unwrap_or(Offset::UNKNOWN).0);
        }
        let mut bytes = Vec::with_capacity(SNAPSHOT_ENTRIES_OFFSET + entries.len());
        bytes.put_i16(SNAPSHOT_VERSION);
        bytes.put_u32(crc32c::crc32c(&entries));
        bytes.put_slice(&entries);
        bytes.into()
    }
}

/// The producers in a snapshot file; `None` if it is corrupt.
fn parse_snapshot(mut bytes: Bytes) -> Option<SortedMap<i64, ProducerStateEntry>> {
    if bytes.len() < SNAPSHOT_HEADER_BYTES {
        return None;
    }
    let version = bytes.get_i16();
    let crc = bytes.get_u32();
    if version != SNAPSHOT_VERSION || crc != crc32c::crc32c(&bytes) {
        return None;
    }
    let count = usize::try_from(bytes.get_i32()).ok()?;
    if count.checked_mul(SNAPSHOT_ENTRY_BYTES) != Some(bytes.len()) {
        return None;
    }
    let mut producers = SortedMap::new();
    for _ in 0..count {
        let id = bytes.get_i64();
        let epoch = bytes.get_i16();
        let batch = BatchMetadata {
            last_sequence: bytes.get_i32(),
            last_offset: Offset(bytes.get_i64()),
            offset_delta: bytes.get_i32(),
        };
        let entry = ProducerStateEntry {
            epoch,
            batches: (batch.last_offset >= Offset::ZERO).then_some(batch).into_iter().collect(),
            last_timestamp: bytes.get_i64(),
            coordinator_epoch: LeaderEpoch(bytes.get_i32()),
            current_txn_first_offset: Some(Offset(bytes.get_i64())).filter(|first| first.0 >= 0),
        };
        producers.insert(id, entry);
    }
    Some(producers)
}
