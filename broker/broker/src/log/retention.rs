//! Determines which of a log's oldest segments have expired (`Log.deleteOldSegments`). Only
//! complete, committed segments expire; [`Log`] deletes them.

use machine::defect;

use super::Log;
use super::log_segment::LogSegment;
use crate::event::BrokerContext;

/// Why a segment expires. The rules are applied in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RetentionRule {
    /// The segment is older than `retention.ms`.
    Time,
    /// The log would still hold at least `retention.bytes` without the segment.
    Size,
    /// The segment ends before the log start offset.
    LogStart,
}

impl RetentionRule {
    pub const ALL: [Self; 3] = [Self::Time, Self::Size, Self::LogStart];

    /// The number of oldest segments that have expired.
    pub fn count_expired(self, log: &Log, cx: &BrokerContext<'_>) -> usize {
        let now_ms = cx.wall_time().as_millis();
        let mut committed = log.high_watermark;
        defect!(cx, DeletesUncommitted => committed = log.log_end_offset);
        let size: u64 = log.segments.iter().map(|segment| segment.size).sum();
        let mut excess = log.config.retention_bytes.map_or(0, |limit| size.saturating_sub(limit));
        let mut is_expired = |segment: &LogSegment, next: Option<&LogSegment>| match self {
            Self::LogStart => next.is_some_and(|next| next.base_offset <= log.log_start_offset),
            _ if !log.config.deletes_old_records() => false,
            Self::Time => log.config.retention.is_some_and(|mut limit| {
                defect!(cx, RetentionCountsSeconds => limit = limit.divided_by(1_000));
                let age = now_ms.saturating_sub(segment.largest_timestamp());
                age > i64::try_from(limit.as_millis()).unwrap_or(i64::MAX)
            }),
            Self::Size => {
                let expired = log.config.retention_bytes.is_some_and(|limit| size >= limit)
                    && excess >= segment.size;
                excess -= if expired { segment.size } else { 0 };
                expired
            }
        };
        let mut count = 0;
        for (index, segment) in log.segments.iter().enumerate() {
            let next = log.segments.get(index + 1);
            let end = next.map_or(log.log_end_offset, |next| next.base_offset);
            let is_empty_active = next.is_none() && segment.size == 0;
            if end > committed || is_empty_active || !is_expired(segment, next) {
                break;
            }
            count += 1;
        }
        count
    }
}
