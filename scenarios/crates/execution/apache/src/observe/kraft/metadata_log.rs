//! A copy of one process's `__cluster_metadata-0`, which follows the process's file operations.
//! Each batch is read once, so later disk corruption is not mistaken for a truncation.

use bytes::Buf;
use kafka_wire::id::Offset;
use kraft::raft::{EncodedBatch, OffsetAndEpoch, RaftSnapshot, ReplicaKey, VoterSet, read_voters};
use machine::DiskContents;

use super::unreadable::Unreadable;
use crate::observe::observer::read_from;

#[derive(Default)]
pub struct MetadataLogCopy {
    batches: Vec<StoredBatch>,
    pub latest_snapshot: Option<RaftSnapshot>,
}

struct StoredBatch {
    batch: EncodedBatch,
    /// The path of the segment, and the position of the batch's end in that file.
    segment: String,
    end_position: u64,
    is_synced: bool,
}

fn keys_of(voters: &VoterSet) -> Box<[ReplicaKey]> {
    voters.nodes().iter().map(|voter| voter.key).collect()
}

impl MetadataLogCopy {
    /// Reads a directory that Kafka has just recovered. Returns the ids of its snapshots.
    pub fn load(
        &mut self,
        dir: &str,
        disk: &dyn DiskContents,
    ) -> Result<Vec<OffsetAndEpoch>, Unreadable> {
        let names = disk.entries(dir);
        for name in names.iter().filter(|name| name.ends_with(".log")) {
            let path = format!("{dir}/{name}");
            for batch in self.unread_batches(&path, disk)? {
                self.append(&path, batch);
            }
            self.synced(&path, u64::MAX);
        }
        let snapshots = names.iter().filter_map(|name| Some((RaftSnapshot::id_of(name)?, name)));
        if let Some((id, name)) = snapshots.clone().max() {
            self.add_snapshot(id, &format!("{dir}/{name}"), disk)?;
        }
        Ok(snapshots.map(|(id, _)| id).collect())
    }

    pub fn end(&self) -> OffsetAndEpoch {
        let end = self.batches.last().map(|stored| stored.batch.end());
        end.unwrap_or_default().max(self.snapshot_end())
    }

    fn snapshot_end(&self) -> OffsetAndEpoch {
        self.latest_snapshot.as_ref().map(|snapshot| snapshot.id).unwrap_or_default()
    }

    pub fn batches_from(&self, offset: Offset) -> impl DoubleEndedIterator<Item = &EncodedBatch> {
        let first = self.batches.partition_point(|stored| stored.batch.end().offset <= offset);
        self.batches[first..].iter().map(|stored| &stored.batch)
    }

    /// The latest voter set, committed or not. `None` in a static quorum.
    pub fn voters(&self) -> Option<Box<[ReplicaKey]>> {
        match self.batches_from(self.snapshot_end().offset).rev().find_map(read_voters) {
            Some((_, voters)) => Some(keys_of(&voters)),
            None => self.latest_snapshot.as_ref()?.voters.as_ref().map(keys_of),
        }
    }

    fn segment_size(&self, segment: &str) -> u64 {
        let last = self.batches.iter().rfind(|stored| stored.segment == segment);
        last.map_or(0, |stored| stored.end_position)
    }

    /// The complete batches of a segment that have not been passed to [`Self::append`] yet.
    pub fn unread_batches(
        &self,
        segment: &str,
        disk: &dyn DiskContents,
    ) -> Result<Vec<EncodedBatch>, Unreadable> {
        let mut bytes = read_from(disk, segment, self.segment_size(segment));
        let batches = std::iter::from_fn(|| EncodedBatch::split_from(&mut bytes)).collect();
        // Only an incomplete batch may remain. A batch's length follows its 8-byte base offset.
        let length = bytes.try_get_i64().and_then(|_| bytes.try_get_u32());
        if length.is_ok_and(|length| length as usize <= bytes.len()) {
            return Err(Unreadable::File(segment.to_owned()));
        }
        Ok(batches)
    }

    pub fn append(&mut self, segment: &str, batch: EncodedBatch) {
        let end_position = self.segment_size(segment) + batch.bytes.len() as u64;
        let segment = segment.to_owned();
        self.batches.push(StoredBatch { batch, segment, end_position, is_synced: false });
    }

    /// Records a sync of the first `length` bytes. Returns whether the whole log is now durable.
    pub fn synced(&mut self, segment: &str, length: u64) -> bool {
        for stored in self.batches.iter_mut().filter(|stored| !stored.is_synced) {
            stored.is_synced = stored.segment == segment && stored.end_position <= length;
        }
        self.batches.iter().all(|stored| stored.is_synced)
    }

    pub fn truncate(&mut self, segment: &str, length: u64) {
        self.batches.retain(|stored| stored.segment != segment || stored.end_position <= length);
    }

    /// A snapshot beyond the end of the log replaces the log.
    pub fn add_snapshot(
        &mut self,
        id: OffsetAndEpoch,
        path: &str,
        disk: &dyn DiskContents,
    ) -> Result<(), Unreadable> {
        let snapshot = RaftSnapshot::read(id, read_from(disk, path, 0));
        let snapshot = snapshot.ok_or_else(|| Unreadable::File(path.to_owned()))?;
        if id > self.end() {
            self.batches.clear();
        }
        if id >= self.snapshot_end() {
            self.latest_snapshot = Some(snapshot);
        }
        Ok(())
    }
}
