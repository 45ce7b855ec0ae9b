//! Tracks which commits and leader changes the server has been notified of (`ListenerContext`), and
//! when it should write a snapshot (`SnapshotGenerator`).

use kafka_wire::id::Offset;
use machine::{Duration, Instant, invariant};

use super::config::RaftConfig;
use super::event::{LeaderAndEpoch, RaftEvent, RaftOutput};
use super::io_queue::IoQueue;
use super::metadata_log::MetadataLog;

#[derive(Default)]
pub struct ListenerContext {
    next_offset: Offset,
    last_leader_change: LeaderAndEpoch,
    bytes_since_snapshot: u64,
    last_snapshot_at: Option<Instant>,
}

impl ListenerContext {
    pub fn next_offset(&self) -> Offset {
        self.next_offset
    }

    /// Delivers everything below the high watermark to the listener.
    pub fn update_progress(
        &mut self,
        high_watermark: Offset,
        log: &MetadataLog,
        config: &RaftConfig,
        now: Instant,
        io: &mut IoQueue,
    ) {
        if self.next_offset < high_watermark {
            self.catch_up(high_watermark, log, config, now, io);
        }
    }

    #[inline(never)]
    fn catch_up(
        &mut self,
        high_watermark: Offset,
        log: &MetadataLog,
        config: &RaftConfig,
        now: Instant,
        io: &mut IoQueue,
    ) {
        if (self.next_offset == Offset::ZERO || self.next_offset < log.start_offset())
            && let Some(snapshot) = log.latest_snapshot()
        {
            let id = snapshot.id;
            let records = snapshot.records.clone();
            io.emit(RaftEvent::SnapshotLoaded(id));
            io.output(RaftOutput::LoadSnapshot { id, records });
            self.next_offset = id.offset;
            self.bytes_since_snapshot = 0;
            self.last_snapshot_at = None;
        }
        let batches = log.batches_from(self.next_offset);
        for batch in batches.take_while(|batch| batch.end().offset <= high_watermark) {
            invariant!(
                config.mechanisms,
                batch.header.base_offset <= self.next_offset,
                "the records from offset {} to {} are never applied",
                self.next_offset,
                batch.header.base_offset
            );
            io.output(RaftOutput::Commit(batch.decode()));
            self.next_offset = batch.end().offset;
            self.bytes_since_snapshot += batch.bytes.len() as u64;
            let interval = config.quorum.snapshot_max_interval;
            let age = now.duration_since(*self.last_snapshot_at.get_or_insert(now));
            let is_due = self.bytes_since_snapshot >= config.quorum.snapshot_max_bytes
                || (interval != Duration::ZERO && age >= interval);
            if is_due && self.next_offset == high_watermark {
                io.output(RaftOutput::SnapshotDue(batch.end()));
                self.bytes_since_snapshot = 0;
                self.last_snapshot_at = Some(now);
            }
        }
    }

    pub fn update_leader(&mut self, leader: LeaderAndEpoch, io: &mut IoQueue) {
        if std::mem::replace(&mut self.last_leader_change, leader) != leader {
            io.output(RaftOutput::LeaderChange(leader));
        }
    }
}
