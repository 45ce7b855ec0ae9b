//! The start offsets of leader epochs in a replica's log (`LeaderEpochFileCache`, KIP-101), and the
//! file that contains them.
//!
//! Epochs and offsets are strictly increasing. The file is replaced after each change. Entries lost
//! in a crash are restored from the batches during recovery.

use bytes::Bytes;
use kafka_wire::id::{LeaderEpoch, Offset};
use machine::{DiskError, Input, Ticket};

use super::checkpoint_file::{self, CheckpointFile};
use crate::event::BrokerContext;

#[derive(Clone, Debug)]
pub(super) struct LeaderEpochCache {
    entries: Vec<(LeaderEpoch, Offset)>,
    file: CheckpointFile,
}

impl LeaderEpochCache {
    /// An empty cache for this file.
    pub fn new(path: String) -> Self {
        Self { entries: Vec::new(), file: CheckpointFile::new(path) }
    }

    /// Loads the content of the file; a corrupt one is treated as empty.
    pub fn load(&mut self, text: &[u8]) {
        let parse_entry = |line: &str| {
            let (epoch, start) = line.split_once(' ')?;
            Some((LeaderEpoch(epoch.parse().ok()?), Offset(start.parse().ok()?)))
        };
        for (epoch, start) in checkpoint_file::parse_lines(text, parse_entry).unwrap_or_default() {
            self.assign(epoch, start);
        }
    }

    pub fn entries(&self) -> &[(LeaderEpoch, Offset)] {
        &self.entries
    }

    pub fn latest_epoch(&self) -> Option<LeaderEpoch> {
        self.entries.last().map(|(epoch, _)| *epoch)
    }

    /// Adds an epoch with this start offset, unless it is already the latest. Like the methods
    /// below, returns whether the cache changed.
    pub fn assign(&mut self, epoch: LeaderEpoch, start: Offset) -> bool {
        if self.entries.last().is_some_and(|last| last.0 == epoch && last.1 <= start) {
            return false;
        }
        self.entries.retain(|entry| entry.0 < epoch && entry.1 < start);
        self.entries.push((epoch, start));
        true
    }

    /// Adds the epochs of a recovered segment that are above the latest (`LogSegment.recover`).
    ///
    /// Kafka replaces the file before it appends an epoch's first batch (`UnifiedLog.append`), but
    /// the model does not wait for that. So this also adds a missing epoch if the next higher one
    /// has no batch in this segment.
    pub fn recover(&mut self, epochs: &[(LeaderEpoch, Offset)]) -> bool {
        let mut has_changed = false;
        for &(epoch, start) in epochs {
            let is_missing = match self.entries.iter().find(|entry| entry.0 >= epoch) {
                // The cache does not cover batches before the log start offset.
                Some(next) => {
                    self.entries[0].1 <= start && epochs.iter().all(|stored| stored.0 != next.0)
                }
                None => true,
            };
            if is_missing {
                has_changed |= self.assign(epoch, start);
            }
        }
        has_changed
    }

    /// Removes the epochs that start at or after the new log end offset.
    pub fn truncate_from_end(&mut self, end: Offset) -> bool {
        let before = self.entries.len();
        self.entries.retain(|entry| entry.1 < end);
        self.entries.len() != before
    }

    /// Removes the epochs that end at or before the new log start offset, and moves the start of
    /// the first remaining epoch to that offset.
    pub fn truncate_from_start(&mut self, start: Offset) -> bool {
        let before = self.entries.partition_point(|entry| entry.1 <= start);
        if before == 0 || (before == 1 && self.entries[0].1 == start) {
            return false;
        }
        self.entries.drain(..before - 1);
        self.entries[0].1 = start;
        true
    }

    pub fn clear(&mut self) -> bool {
        !std::mem::take(&mut self.entries).is_empty()
    }

    /// The largest epoch not above the requested one, and its end offset; `(UNKNOWN, UNKNOWN)` if
    /// undefined.
    pub fn end_offset_for(&self, requested: LeaderEpoch, log_end: Offset) -> (LeaderEpoch, Offset) {
        const UNDEFINED: (LeaderEpoch, Offset) = (LeaderEpoch::UNKNOWN, Offset::UNKNOWN);
        if requested == LeaderEpoch::UNKNOWN {
            return UNDEFINED;
        }
        if self.latest_epoch() == Some(requested) {
            return (requested, log_end);
        }
        let above = self.entries.partition_point(|entry| entry.0 <= requested);
        match (above.checked_sub(1), self.entries.get(above)) {
            (_, None) => UNDEFINED,
            (None, Some(next)) => (requested, next.1),
            (Some(index), Some(next)) => (self.entries[index].0, next.1),
        }
    }

    /// The content of the file.
    pub fn to_bytes(&self) -> Bytes {
        let lines = self.entries.iter().map(|(epoch, start)| format!("{epoch} {start}"));
        checkpoint_file::format_lines(lines)
    }

    /// After a truncation, epochs can begin below the checkpointed recovery point, where recovery
    /// does not look for them.
    pub fn log_truncated(&mut self) {
        self.file.sync_renames();
    }

    /// Replaces the file.
    pub fn write(&mut self, cx: &mut BrokerContext<'_>) -> Result<(), DiskError> {
        self.file.replace(self.to_bytes(), None, cx)
    }

    /// Continues replacing the checkpoint file. The input may be the awaited disk response.
    pub fn continue_write(
        &mut self,
        input: &Input,
        cx: &mut BrokerContext<'_>,
    ) -> Result<(), DiskError> {
        self.file.handle(input, cx)
    }

    /// The ticket of the disk operation that the checkpoint write is waiting for.
    pub fn ticket(&self) -> Option<Ticket> {
        self.file.ticket()
    }
}
