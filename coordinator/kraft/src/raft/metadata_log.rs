//! The segments and snapshots of `__cluster_metadata-0` (`KafkaMetadataLog`), and the voter sets in
//! them (`VoterSetHistory`).
//!
//! The log is small, so it is read from disk only at startup. It starts at offset 0 or at the end
//! of a snapshot.

use std::sync::Arc;

use bytes::Bytes;
use kafka_wire::id::{LeaderEpoch, Offset, Uuid};
use machine::defect;

use super::batch::{EncodedBatch, OffsetAndEpoch};
use super::batch_list::BatchList;
use super::config::RaftConfig;
use super::control_record::read_voters;
use super::event::RaftEvent;
use super::io_queue::{FileOperation, IoQueue};
use super::snapshot::RaftSnapshot;
use super::storage::{StoredMetadata, partition_dir};
use super::voter_set::{VoterNode, VoterSet};

/// A producer snapshot without producers: the version, the checksum and the number of entries.
const EMPTY_PRODUCER_SNAPSHOT: &[u8] = &[0, 1, 0x48, 0x67, 0x4b, 0xc7, 0, 0, 0, 0];

/// A segment file, which contains at least one batch.
struct MetadataSegment {
    path: Arc<str>,
    base_offset: Offset,
    size: u64,
    first_timestamp: i64,
}

/// How the end of a follower's log relates to this log.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum ValidOffsetAndEpoch {
    Valid,
    /// The last epoch that both logs may have in common ends here.
    Diverging(OffsetAndEpoch),
    /// The follower needs this snapshot.
    Snapshot(OffsetAndEpoch),
}

pub struct MetadataLog {
    config: Arc<RaftConfig>,
    dir: Arc<str>,
    segments: Vec<MetadataSegment>,
    /// The batches of all segments.
    batches: BatchList,
    /// The snapshots, oldest first.
    snapshots: Vec<RaftSnapshot>,
    start: OffsetAndEpoch,
    static_voters: VoterSet,
    /// Voter sets, ordered by record offset. A snapshot's voter set has the snapshot's last offset.
    voter_history: Vec<(Offset, VoterSet)>,
    /// The offset up to which voter sets have been read. As in Kafka, a truncation does not rewind
    /// it (`KRaftControlRecordStateMachine.nextOffset`).
    voters_read_to: Offset,
    /// The offset of the last producer snapshot that this process wrote.
    producer_snapshot_offset: Offset,
}

impl MetadataLog {
    pub fn new(config: Arc<RaftConfig>) -> Self {
        let voters = config.quorum.voters.iter();
        let voters = voters.map(|(id, address)| VoterNode::new(*id, Uuid::ZERO, address));
        Self {
            dir: partition_dir(&config),
            segments: Vec::new(),
            batches: BatchList::default(),
            snapshots: Vec::new(),
            start: OffsetAndEpoch::default(),
            static_voters: VoterSet::new(voters.collect()),
            voter_history: Vec::new(),
            voters_read_to: Offset::ZERO,
            producer_snapshot_offset: Offset::ZERO,
            config,
        }
    }

    /// Recovers the log, keeping the batches up to the first invalid or missing one.
    pub fn recover(&mut self, stored: StoredMetadata, io: &mut IoQueue) -> Result<(), String> {
        for path in &stored.producer_snapshots {
            io.file(path, FileOperation::Remove);
        }
        for (id, bytes) in stored.snapshots {
            let snapshot = RaftSnapshot::read(id, bytes);
            self.snapshots.push(snapshot.ok_or(format!("the snapshot at {id} is corrupt"))?);
        }
        let first_offset = stored.segments.first().map_or(Offset::ZERO, |(offset, _)| *offset);
        self.start.offset = first_offset;
        for (base_offset, mut bytes) in stored.segments {
            let path = self.segment_path(base_offset);
            let length = bytes.len() as u64;
            let mut first_timestamp = None;
            let mut size = 0;
            while let Some(batch) = self.next_batch(&mut bytes) {
                size += batch.bytes.len() as u64;
                first_timestamp.get_or_insert(batch.header.max_timestamp);
                self.batches.push(batch);
            }
            let Some(first_timestamp) = first_timestamp else {
                io.file(&path, FileOperation::Remove);
                continue;
            };
            if size < length {
                io.file(&path, FileOperation::Truncate(size));
            }
            self.segments.push(MetadataSegment { path, base_offset, size, first_timestamp });
        }
        if first_offset > Offset::ZERO {
            let oldest =
                self.snapshots.iter().position(|snapshot| snapshot.id.offset >= first_offset);
            let missing = format!("no snapshot covers the metadata below offset {first_offset}");
            self.delete_before_snapshot(oldest.ok_or(missing)?, io);
        }
        if self.latest_snapshot().is_some_and(|latest| latest.id > self.end()) {
            self.truncate_to_latest_snapshot(io);
        }
        self.read_voter_history();
        Ok(())
    }

    pub fn has_segments(&self) -> bool {
        !self.segments.is_empty()
    }

    /// Kafka writes this file when it recovers or closes the log. Only its size matters: recovery
    /// fails on a full disk, unless it has just deleted an older file.
    pub fn write_producer_snapshot(&mut self, io: &mut IoQueue) {
        let end = self.end().offset;
        if self.has_segments() && end > self.producer_snapshot_offset {
            self.producer_snapshot_offset = end;
            let path = format!("{}/{:020}.snapshot", self.dir, end.0).into();
            io.file(&path, FileOperation::Append(Bytes::from_static(EMPTY_PRODUCER_SNAPSHOT)));
        }
    }

    /// Deletes all segments, but no snapshot.
    pub fn delete_segments(self, io: &mut IoQueue) {
        for segment in self.segments.iter().rev() {
            io.file(&segment.path, FileOperation::Remove);
        }
        io.emit(RaftEvent::RecoveryDeletedLog);
    }

    fn read_voter_history(&mut self) {
        self.voters_read_to = self.end().offset;
        let latest = self.snapshots.last();
        let from = latest.map_or(Offset::ZERO, |latest| latest.id.offset);
        let first = latest.and_then(|latest| Some((Offset(from.0 - 1), latest.voters.clone()?)));
        let later = self.batches_from(from).filter_map(|batch| read_voters(&batch));
        self.voter_history = first.into_iter().chain(later).collect();
        defect!(self.config.mechanisms, RecoversVotersOfSnapshot => self.voter_history.truncate(1));
    }

    fn segment_path(&self, base_offset: Offset) -> Arc<str> {
        format!("{}/{:020}.log", self.dir, base_offset.0).into()
    }

    /// Takes the first batch from `bytes`, if it is valid and continues the log.
    fn next_batch(&self, bytes: &mut Bytes) -> Option<EncodedBatch> {
        let batch = EncodedBatch::split_from(bytes)?;
        let end = self.end();
        (batch.header.base_offset == end.offset && batch.end().epoch >= end.epoch).then_some(batch)
    }

    pub fn start_offset(&self) -> Offset {
        self.start.offset
    }

    pub fn end(&self) -> OffsetAndEpoch {
        self.batches.last().map_or(self.start, EncodedBatch::end)
    }

    pub fn batches_from(&self, offset: Offset) -> impl Iterator<Item = EncodedBatch> {
        self.batches.starting_at(offset)
    }

    fn batch_at(&self, offset: Offset) -> Option<EncodedBatch> {
        self.batches_from(offset).next()
    }

    /// Reads whole batches, committed or not, until their total size reaches `max_bytes`.
    pub fn read(&self, offset: Offset, max_bytes: usize) -> Bytes {
        if let Some(only) = self.batches.last().filter(|last| last.header.base_offset == offset) {
            return only.bytes.clone();
        }
        let mut bytes = Vec::new();
        for batch in self.batches_from(offset) {
            if bytes.len() >= max_bytes {
                break;
            }
            bytes.extend_from_slice(&batch.bytes);
        }
        bytes.into()
    }

    /// The end offset of this epoch or, if the log does not contain it, of the latest earlier
    /// epoch.
    pub fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> OffsetAndEpoch {
        self.batches.end_of_epoch(epoch).unwrap_or(self.start)
    }

    /// `ReplicatedLog.validateOffsetAndEpoch`. A follower with an empty log gets a snapshot if
    /// there is one.
    pub fn validate(&self, follower: OffsetAndEpoch) -> ValidOffsetAndEpoch {
        let is_before_start = follower.epoch < self.start.epoch
            || (follower.offset <= self.start.offset && follower != self.start);
        let mut shared = self.end_offset_for_epoch(follower.epoch);
        defect!(self.config.mechanisms, ComparesOnlyOffsets => {
            shared = OffsetAndEpoch { epoch: follower.epoch, ..self.end() };
        });
        match self.latest_snapshot() {
            Some(latest) if is_before_start || follower.offset == Offset::ZERO => {
                ValidOffsetAndEpoch::Snapshot(latest.id)
            }
            _ if shared < follower => ValidOffsetAndEpoch::Diverging(shared),
            _ => ValidOffsetAndEpoch::Valid,
        }
    }

    pub fn append_as_leader(&mut self, built: Bytes, epoch: LeaderEpoch, io: &mut IoQueue) {
        let batch = EncodedBatch::at(built, self.end().offset, epoch);
        let decoded = Box::new(batch.decode());
        let crc = batch.header.crc;
        self.append(batch, RaftEvent::AppendedAsLeader { batch: decoded, crc }, io);
    }

    /// Appends fetched records. The first invalid batch and everything after it are ignored and
    /// fetched again.
    pub fn append_as_follower(&mut self, mut records: Bytes, epoch: LeaderEpoch, io: &mut IoQueue) {
        while let Some(batch) = self.next_batch(&mut records)
            && batch.end().epoch <= epoch
        {
            let event = RaftEvent::AppendedAsFollower { end: batch.end(), crc: batch.header.crc };
            self.append(batch, event, io);
        }
    }

    fn append(&mut self, batch: EncodedBatch, event: RaftEvent, io: &mut IoQueue) {
        let end = self.end();
        let base_offset = batch.header.base_offset;
        assert!(
            base_offset == end.offset && batch.end().epoch >= end.epoch,
            "a batch from offset {base_offset} to {} does not continue the log at {end}",
            batch.end()
        );
        let size = batch.bytes.len() as u64;
        let timestamp = batch.header.max_timestamp;
        let config = &self.config.quorum;
        let must_roll = self.segments.last().is_none_or(|active| {
            let age_ms = timestamp.saturating_sub(active.first_timestamp);
            active.size + size > config.segment_bytes
                || age_ms > config.segment_time.as_millis() as i64
        });
        if must_roll {
            self.flush(io);
            let first_timestamp = timestamp;
            let path = self.segment_path(base_offset);
            self.segments.push(MetadataSegment { path, base_offset, size: 0, first_timestamp });
        }
        let active = self.segments.last_mut().expect("an empty log has rolled");
        active.size += size;
        io.file(&active.path, FileOperation::Append(batch.bytes.clone()));
        let is_leader = matches!(event, RaftEvent::AppendedAsLeader { .. });
        io.emit(event);
        if let Some((offset, voters)) = read_voters(&batch) {
            if batch.end().offset > self.voters_read_to {
                let is_own_change = is_leader && voters != *self.voters();
                self.voter_history.push((offset, voters));
                self.report_voters(is_own_change.then_some(offset), io);
            } else if voters != *self.voters() {
                io.emit(RaftEvent::VotersSkipped(offset));
            }
        }
        self.voters_read_to = self.voters_read_to.max(batch.end().offset);
        self.batches.push(batch);
    }

    pub fn flush(&self, io: &mut IoQueue) {
        if let Some(active) = self.segments.last() {
            io.file(&active.path, FileOperation::Sync);
        }
        io.emit(RaftEvent::Flushed);
    }

    pub fn truncate_to(&mut self, offset: Offset, io: &mut IoQueue) {
        self.remove_from(offset, io);
        let end = self.end();
        io.emit(RaftEvent::Truncated { end });
        self.voter_history.retain(|(offset, _)| *offset < end.offset);
        self.report_voters(None, io);
    }

    fn remove_from(&mut self, offset: Offset, io: &mut IoQueue) {
        while let Some(batch) = self.batches.pop_after(offset) {
            let active = self.segments.last_mut().expect("every batch is in a segment");
            active.size -= batch.bytes.len() as u64;
            if let Some(empty) = self.segments.pop_if(|active| active.size == 0) {
                io.file(&empty.path, FileOperation::Remove);
                io.file(&self.dir, FileOperation::SyncDir);
            }
        }
        if let Some(active) = self.segments.last() {
            io.file(&active.path, FileOperation::Truncate(active.size));
        }
    }

    /// The latest voter set in the log, committed or not. If the log has none, the configured
    /// voters.
    pub fn voters(&self) -> &VoterSet {
        self.voter_history.last().map_or(&self.static_voters, |(_, voters)| voters)
    }

    /// The offset of the latest voter set: -1 for the bootstrap snapshot, `None` in a static
    /// quorum.
    pub fn voters_offset(&self) -> Option<Offset> {
        self.voter_history.last().map(|(offset, _)| *offset)
    }

    /// The latest voter set in the log below this offset.
    fn voters_before(&self, end: Offset) -> Option<&VoterSet> {
        self.voter_history.iter().rfind(|(offset, _)| *offset < end).map(|(_, voters)| voters)
    }

    pub fn report_voters(&self, appended_at: Option<Offset>, io: &mut IoQueue) {
        let voters = self.voters().nodes().iter().map(|voter| voter.key).collect();
        io.emit(RaftEvent::VotersChanged { voters, appended_at });
    }

    pub fn snapshots(&self) -> &[RaftSnapshot] {
        &self.snapshots
    }

    /// The latest snapshot, excluding the bootstrap snapshot.
    pub fn latest_snapshot(&self) -> Option<&RaftSnapshot> {
        self.snapshots.last().filter(|latest| latest.id.offset > Offset::ZERO)
    }

    /// Creates a snapshot, unless a later one already exists.
    pub fn create_snapshot(&mut self, id: OffsetAndEpoch, records: Vec<Bytes>, io: &mut IoQueue) {
        if self.snapshots.last().is_none_or(|latest| latest.id < id)
            && let Some(last) = self.batch_at(Offset(id.offset.0 - 1))
        {
            let timestamp = last.header.max_timestamp;
            let listener = &self.config.listener_name;
            let voters = self.voters_before(id.offset).cloned();
            self.add_snapshot(RaftSnapshot::new(id, timestamp, voters, listener, records), io);
            io.emit(RaftEvent::SnapshotCreated(id));
        }
    }

    /// Replaces the log with a snapshot from the leader.
    pub fn install_snapshot(&mut self, snapshot: RaftSnapshot, io: &mut IoQueue) {
        let changes_voters = snapshot.voters.as_ref().is_some_and(|new| new != self.voters());
        self.add_snapshot(snapshot, io);
        self.truncate_to_latest_snapshot(io);
        io.emit(RaftEvent::SnapshotFetched(self.start));
        if self.start.offset > self.voters_read_to {
            self.read_voter_history();
            self.report_voters(None, io);
        } else if changes_voters {
            io.emit(RaftEvent::VotersSkipped(Offset(self.start.offset.0 - 1)));
        }
    }

    fn add_snapshot(&mut self, snapshot: RaftSnapshot, io: &mut IoQueue) {
        io.replace(snapshot.path(&self.dir), snapshot.bytes.clone());
        self.snapshots.push(snapshot);
    }

    fn truncate_to_latest_snapshot(&mut self, io: &mut IoQueue) {
        self.remove_from(Offset::ZERO, io);
        self.delete_before_snapshot(self.snapshots.len() - 1, io);
    }

    /// Advances the log start offset to the snapshot at this index.
    fn delete_before_snapshot(&mut self, index: usize, io: &mut IoQueue) {
        self.start = self.snapshots[index].id;
        while let Some(next) = self.segments.get(1)
            && next.base_offset <= self.start.offset
        {
            self.batches.remove_before(next.base_offset);
            io.file(&self.segments.remove(0).path, FileOperation::Remove);
        }
        for old in self.snapshots.drain(..index) {
            io.file(&old.path(&self.dir).into(), FileOperation::Remove);
        }
    }

    /// Enforces retention by repeatedly deleting the oldest snapshot and the log up to the next
    /// snapshot.
    pub fn clean(&mut self, now_ms: i64, io: &mut IoQueue) {
        while let [oldest, _, ..] = &self.snapshots[..] {
            let config = &self.config.quorum;
            let size = self.segments.iter().map(|segment| segment.size).sum::<u64>()
                + self.snapshots.iter().map(|snapshot| snapshot.bytes.len() as u64).sum::<u64>();
            let age_ms = now_ms.saturating_sub(oldest.timestamp);
            if config.retention_bytes.is_none_or(|limit| size <= limit)
                && config.retention_time.is_none_or(|limit| age_ms <= limit.as_millis() as i64)
            {
                break;
            }
            self.delete_before_snapshot(1, io);
            io.emit(RaftEvent::LogStartMoved(self.start.offset));
        }
        defect!(self.config.mechanisms, DeletesLogWithoutSnapshot => {
            let batches: Vec<_> = self.batches_from(Offset::ZERO).collect();
            self.start = batches.get(batches.len() / 2).map_or(self.start, |at| at.end());
            io.emit(RaftEvent::LogStartMoved(self.start.offset));
        });
    }
}
