//! Log truncation (`Log.truncateTo`, `Log.truncateFullyAndStartAt`).
//!
//! Segments are deleted newest first, so that a crash during truncation leaves a prefix of the log.
//! After `WouldBlock`, the log is consistent but the truncation may be partial. Retry the call to
//! complete it.

use std::collections::VecDeque;

use kafka_wire::id::Offset;
use machine::{DiskError, defect};

use super::files::{DELETED_FILE_SUFFIX, ignore_not_found};
use super::log_segment::{LogSegment, NO_TIMESTAMP};
use super::{Log, LogError};
use crate::event::{BrokerContext, BrokerEvent};

impl Log {
    /// Removes all records at or after `to`, and their epochs. A batch that contains `to` is
    /// removed completely.
    pub fn truncate_to(&mut self, to: Offset, cx: &mut BrokerContext<'_>) -> Result<(), DiskError> {
        if to >= self.log_end_offset {
            return Ok(());
        }
        let first = self.segments.front().expect("a log always has a segment").base_offset;
        if to < first {
            return self.truncate_fully_and_start_at(to, cx);
        }
        let mut end = self.log_end_offset;
        let mut result = Ok(());
        while result.is_ok() && self.active_segment().base_offset > to {
            result = self.delete_last_segment(cx).map(|base| end = base);
        }
        let result = result.and_then(|()| self.truncate_active_segment(to, cx));
        let result = result.map(|truncated| end = truncated);
        self.lower_log_end_offset(end, cx);
        self.assert_offsets(cx);
        self.check_disk_result(result)
    }

    /// Removes an epoch in which this replica was leader but appended no records. If the replica
    /// fetched with that epoch, its leader would report a diverging log indefinitely.
    pub fn remove_empty_epoch(&mut self, cx: &mut BrokerContext<'_>) {
        self.truncate_leader_epochs(cx);
    }

    /// Removes all records and restarts the log at this offset.
    pub fn truncate_fully_and_start_at(
        &mut self,
        at: Offset,
        cx: &mut BrokerContext<'_>,
    ) -> Result<(), DiskError> {
        let mut end = self.log_end_offset;
        let mut result = self.run_file_operations(cx);
        while result.is_ok() && self.segments.len() > 1 {
            result = self.delete_last_segment(cx).map(|base| end = base);
        }
        let result = result.and_then(|()| self.replace_only_segment(at, cx)).map(|()| end = at);
        self.lower_log_end_offset(end, cx);
        self.check_disk_result(result)?;
        self.log_end_offset = at;
        self.high_watermark = at;
        self.update_log_start_offset(at, cx);
        if self.leader_epoch_cache.clear() {
            self.write_leader_epochs(cx);
        }
        self.producer_state_manager.clear(at);
        self.delete_producer_snapshots(|_| true, cx);
        self.flush_requested_offset = at;
        self.recovery_point = at;
        self.pending_flushes.clear();
        self.manager_work.truncated = true;
        self.assert_offsets(cx);
        Ok(())
    }

    /// Returns the new log end offset.
    fn delete_last_segment(&mut self, cx: &mut BrokerContext<'_>) -> Result<Offset, DiskError> {
        let path = self.active_segment().path.clone();
        ignore_not_found(cx.disk().back_up(&path, 0))?;
        ignore_not_found(cx.disk().rename(&path, &format!("{path}{DELETED_FILE_SUFFIX}")))?;
        let last = self.segments.pop_back().expect("a log always has a segment");
        self.delete_segment_files(&last, cx);
        Ok(last.base_offset)
    }

    /// Returns the new log end offset.
    fn truncate_active_segment(
        &mut self,
        to: Offset,
        cx: &mut BrokerContext<'_>,
    ) -> Result<Offset, DiskError> {
        let active = self.active_segment();
        assert!(active.base_offset <= to, "{}: later segments are deleted first", self.partition);
        let (size, end) = match active.translate_offset(to, cx).map_err(to_disk_error)? {
            Some((at, batch)) => (at, to.min(batch.base_offset.max(active.base_offset))),
            None => (active.size, to),
        };
        let max_timestamp_and_offset = match size {
            0 => (NO_TIMESTAMP, active.base_offset),
            size => active.max_timestamp_before(end, size, cx).map_err(to_disk_error)?,
        };
        if size < active.size {
            cx.disk().back_up(&active.path, size)?;
            cx.disk().truncate(&active.path, size)?;
        }
        let now = cx.wall_time().as_millis();
        let active = self.active_segment_mut();
        active.update_after_truncation(end, size, max_timestamp_and_offset, now);
        let written = active.write_indexes(cx);
        self.check_disk_result(written).ok();
        Ok(end)
    }

    fn replace_only_segment(
        &mut self,
        at: Offset,
        cx: &mut BrokerContext<'_>,
    ) -> Result<(), DiskError> {
        let only = self.active_segment();
        if only.base_offset == at {
            return self.truncate_active_segment(at, cx).map(drop);
        }
        let segment = LogSegment::with_jitter(&self.dir, at, &self.config, cx);
        segment.create_files(cx)?;
        let path = &only.path;
        ignore_not_found(cx.disk().back_up(path, 0))?;
        ignore_not_found(cx.disk().rename(path, &format!("{path}{DELETED_FILE_SUFFIX}")))?;
        for old in std::mem::replace(&mut self.segments, VecDeque::from([segment])) {
            self.delete_segment_files(&old, cx);
        }
        Ok(())
    }

    /// Removes the epochs that start at or after the log end offset.
    fn truncate_leader_epochs(&mut self, cx: &mut BrokerContext<'_>) {
        defect!(cx, KeepsEpochsOfTruncatedRecords => return);
        if self.leader_epoch_cache.truncate_from_end(self.log_end_offset) {
            self.write_leader_epochs(cx);
        }
    }

    /// Lowers the log end offset to `end`, if it is higher, and updates all state that refers to
    /// the removed records.
    fn lower_log_end_offset(&mut self, end: Offset, cx: &mut BrokerContext<'_>) {
        let from = self.log_end_offset;
        let high_watermark = self.high_watermark;
        if end >= from {
            return;
        }
        self.log_end_offset = end;
        self.high_watermark = high_watermark.min(end);
        self.first_dirty_offset = self.first_dirty_offset.min(end);
        self.removals += 1;
        // Unless the truncation is synced, a power loss can restore the removed records. Kafka does
        // not sync it.
        let synced = self.active_segment().base_offset.min(end);
        self.recovery_point = self.recovery_point.min(synced);
        self.flush_requested_offset = self.flush_requested_offset.min(synced);
        for flush in &mut self.pending_flushes {
            flush.up_to_offset = flush.up_to_offset.min(synced);
        }
        self.sync_segments(self.segments.len(), end, cx);
        self.manager_work.truncated = true;
        self.leader_epoch_cache.log_truncated();
        self.truncate_leader_epochs(cx);
        self.producer_state_manager.truncate_to(end);
        self.delete_producer_snapshots(|offset| offset > end, cx);
        self.take_producer_snapshot(cx);
        if self.log_start_offset > end {
            self.update_log_start_offset(end, cx);
        }
        self.load_unknown_transactions(cx);
        let partition = self.partition.clone();
        let last_epoch_start = self.leader_epoch_cache.entries().last().map(|(_, start)| *start);
        cx.emit(BrokerEvent::Truncated {
            partition,
            to: end,
            from,
            high_watermark,
            last_epoch_start,
        });
    }
}

/// Invalid batches are treated as disk corruption.
fn to_disk_error(error: LogError) -> DiskError {
    match error {
        LogError::Disk(error) => error,
        _ => DiskError::Corrupt,
    }
}
