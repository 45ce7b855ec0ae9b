//! When a partition's records were created, and how far its replicas have deleted them.

use std::ops::Range;

use kafka_wire::id::Offset;
use machine::Instant;

#[derive(Clone, Debug, Default)]
pub(super) struct RetentionLog {
    pub appends: Vec<AppendGroup>,
    /// The highest log start offset of any replica.
    pub highest_start: Offset,
    /// The highest log start offset of any leader.
    pub leader_start: Offset,
    /// The offsets that retention has deleted on a leader.
    pub expired: Vec<Range<Offset>>,
    /// The acknowledged records among them that were younger than `retention.ms`.
    pub deleted_early: u64,
}

/// Records that were appended at about the same time. The times are those of the first record.
#[derive(Clone, Debug)]
pub(super) struct AppendGroup {
    pub end: Offset,
    pub appended_at: Instant,
    /// Retention is measured from this time. It is zero unless a simulated producer sent the
    /// record.
    pub created_at: Instant,
}

impl RetentionLog {
    /// The groups that end in `offsets`.
    pub fn groups(&self, offsets: &Range<Offset>) -> &[AppendGroup] {
        let [from, to] = [offsets.start, offsets.end]
            .map(|offset| self.appends.partition_point(|group| group.end <= offset));
        &self.appends[from.min(to)..to]
    }

    /// Records a replica's log start offset. If it has deleted records that no other replica had
    /// deleted, returns the creation time of the newest.
    pub fn replica_starts_at(&mut self, start: Offset) -> Option<Instant> {
        let groups = self.groups(&(self.highest_start..start));
        let newest = groups.iter().map(|group| group.created_at).max();
        self.highest_start = self.highest_start.max(start);
        newest
    }
}
