//! Determines which of a log's oldest segments have expired (`Log.deleteOldSegments`). Only
//! complete, committed segments expire; [`Log`] deletes them.

use super::Log;
use super::log_segment::LogSegment;
use crate::mechanism::InjectedDefect;

/// Why a segment expires. The rules are applied in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RetentionRule {
    /// Older than `retention.ms`.
    Time,
    /// Without it, the log still has at least `retention.bytes`.
    Size,
    /// It ends before the log start offset.
    LogStart,
}

impl RetentionRule {
    pub const ALL: [Self; 3] = [Self::Time, Self::Size, Self::LogStart];

    /// The number of oldest segments that have expired. `uncommitted` is an injected defect:
    /// records up to the log end are treated as committed.
    pub fn count_expired(self, log: &Log, uncommitted: bool, now_ms: i64) -> usize {
        let committed = if uncommitted { log.log_end_offset } else { log.high_watermark };
        let size: u64 = log.segments.iter().map(|segment| segment.size).sum();
        let mut excess = log.config.retention_bytes.map_or(0, |limit| size.saturating_sub(limit));
        let mut is_expired = |segment: &LogSegment, next: Option<&LogSegment>| match self {
            Self::LogStart => next.is_some_and(|next| next.base_offset <= log.log_start_offset),
            _ if !log.config.deletes_old_records() => false,
            Self::Time => log.config.retention.is_some_and(|limit| {
                let uses_first = log.has_defect(InjectedDefect::RetentionUsesFirstTimestamp);
                let first = segment.rolling_based_timestamp.filter(|_| uses_first);
                let age = now_ms.saturating_sub(first.unwrap_or(segment.largest_timestamp()));
                let limit = match log.has_defect(InjectedDefect::RetentionCountsSeconds) {
                    true => limit.as_millis() / 1_000,
                    false => limit.as_millis(),
                };
                age > i64::try_from(limit).unwrap_or(i64::MAX)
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
            let is_shifted =
                index > 0 && log.has_defect(InjectedDefect::RetentionChecksPreviousSegment);
            let segment = if is_shifted { &log.segments[index - 1] } else { segment };
            if end > committed || is_empty_active || !is_expired(segment, next) {
                break;
            }
            count += 1;
        }
        count
    }
}
