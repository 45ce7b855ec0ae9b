//! Decides how a follower truncates its log before fetching, using one of Kafka's three truncation
//! mechanisms. These functions have no side effects.
//!
//! ```text
//!   start ─┬─► truncate (no epoch known, or by high watermark) ──────────────────────► fetch
//!          └─► ask the leader where the latest epoch ends ──► truncate ─┬────────────► fetch
//!                                  ▲                                    │
//!                                  └── the epochs differ (KIP-279) ◄────┘
//! ```
//! Sources: KIP-101, KIP-279, `AbstractFetcherThread.getOffsetTruncationState`.
//! [`super::replica_fetcher`] executes the decisions.

use kafka_wire::id::{LeaderEpoch, Offset};

use crate::mechanism::Truncation;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TruncationStart {
    TruncateTo(Offset),
    /// Request the end offset of this epoch from the leader.
    FetchEpochEndOffset(LeaderEpoch),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct OffsetTruncationState {
    pub offset: Offset,
    /// If false, the follower sends another request for the latest epoch that remains after
    /// truncating.
    pub truncation_completed: bool,
}

/// The first truncation step for a follower whose latest epoch is `latest`.
pub(super) fn start_truncation(
    mechanism: Truncation,
    latest: Option<LeaderEpoch>,
    high_watermark: Offset,
    log_end: Offset,
) -> TruncationStart {
    match latest {
        Some(epoch) if mechanism != Truncation::ByHighWatermark => {
            TruncationStart::FetchEpochEndOffset(epoch)
        }
        _ => TruncationStart::TruncateTo(high_watermark.min(log_end)),
    }
}

/// The step after the leader's response, which contains an epoch (`UNKNOWN` before KIP-279) and its
/// end offset (`UNKNOWN` if the leader does not know it). `end_of` looks up an epoch in the
/// follower's own log.
pub(super) fn offset_truncation_state(
    high_watermark: Offset,
    epoch: LeaderEpoch,
    end: Offset,
    end_of: impl FnOnce(LeaderEpoch) -> (LeaderEpoch, Offset),
    log_end: Offset,
) -> OffsetTruncationState {
    let (offset, truncation_completed) = if end == Offset::UNKNOWN {
        (high_watermark, true)
    } else if epoch == LeaderEpoch::UNKNOWN {
        (end, true)
    } else {
        match end_of(epoch) {
            (LeaderEpoch::UNKNOWN, _) | (_, Offset::UNKNOWN) => (end, true),
            (own_epoch, own_end) if own_epoch == epoch => (own_end.min(end), true),
            (_, own_end) => (own_end, false),
        }
    };
    OffsetTruncationState { offset: offset.min(log_end), truncation_completed }
}

/// The offset at which a follower resumes after OFFSET_OUT_OF_RANGE, given the leader's current log
/// start and end offsets (`AbstractFetcherThread.fetchOffsetAndTruncate`). This is the leader's end
/// offset if it is before the follower's end offset, or the leader's start offset if it is after
/// the follower's end offset. Otherwise, the leader has appended records in the meantime and the
/// follower keeps its log (KAFKA-2143).
pub(super) fn offset_after_out_of_range(
    own_end: Offset,
    leader_start: Offset,
    leader_end: Offset,
) -> Offset {
    if leader_end < own_end { leader_end } else { leader_start.max(own_end) }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const ALL: [Truncation; 3] =
        [Truncation::ByHighWatermark, Truncation::ByLeaderEpoch, Truncation::ByLeaderEpochRepeated];

    /// A log as a list of records (epoch and value), with its leader epoch cache.
    #[derive(Clone, Debug, Default)]
    struct Log {
        records: Vec<(i32, u32)>,
        epochs: Vec<(i32, i64)>,
    }

    impl Log {
        fn new(records: &[(i32, u32)]) -> Self {
            let mut log = Self::default();
            records.iter().for_each(|record| log.append(*record));
            log
        }

        fn end(&self) -> Offset {
            Offset(self.records.len() as i64)
        }

        fn append(&mut self, record: (i32, u32)) {
            if self.epochs.last().is_none_or(|(epoch, _)| *epoch < record.0) {
                self.begin_epoch(record.0);
            }
            self.records.push(record);
        }

        fn begin_epoch(&mut self, epoch: i32) {
            let end = self.end().0;
            self.epochs.retain(|(known, start)| *known < epoch && *start < end);
            self.epochs.push((epoch, end));
        }

        fn truncate(&mut self, to: Offset) {
            self.records.truncate(usize::try_from(to.0).expect("offsets are positive"));
            self.epochs.retain(|(_, start)| *start < to.0);
        }

        /// `LeaderEpochFileCache.endOffsetFor`
        fn end_offset_for(&self, requested: LeaderEpoch) -> (LeaderEpoch, Offset) {
            if self.epochs.last().is_some_and(|(epoch, _)| *epoch == requested.0) {
                return (requested, self.end());
            }
            let Some((_, end)) = self.epochs.iter().find(|(epoch, _)| *epoch > requested.0) else {
                return (LeaderEpoch::UNKNOWN, Offset::UNKNOWN);
            };
            let below = self.epochs.iter().rev().find(|(epoch, _)| *epoch <= requested.0);
            (below.map_or(requested, |(epoch, _)| LeaderEpoch(*epoch)), Offset(*end))
        }

        /// Truncates this log as a follower of `leader` would. Returns whether the logs are then
        /// consistent.
        fn follow(&mut self, leader: &Self, mechanism: Truncation, high_watermark: i64) -> bool {
            let high_watermark = Offset(high_watermark);
            loop {
                let latest = self.epochs.last().map(|(epoch, _)| LeaderEpoch(*epoch));
                let end = self.end();
                let epoch = match start_truncation(mechanism, latest, high_watermark, end) {
                    TruncationStart::TruncateTo(to) => {
                        self.truncate(to);
                        break;
                    }
                    TruncationStart::FetchEpochEndOffset(epoch) => epoch,
                };
                let (mut leader_epoch, leader_end) = leader.end_offset_for(epoch);
                if mechanism != Truncation::ByLeaderEpochRepeated {
                    leader_epoch = LeaderEpoch::UNKNOWN;
                }
                let end_of = |epoch| self.end_offset_for(epoch);
                let state =
                    offset_truncation_state(high_watermark, leader_epoch, leader_end, end_of, end);
                self.truncate(state.offset);
                if state.truncation_completed {
                    break;
                }
            }
            leader.records.starts_with(&self.records)
        }
    }

    /// KIP-101, scenario 1: a follower restarts with a committed record above its high watermark.
    #[test]
    fn a_committed_record_above_the_high_watermark_survives_a_restart() {
        for mechanism in ALL {
            let leader = Log::new(&[(0, 1), (0, 2)]);
            let mut follower = leader.clone();
            follower.follow(&leader, mechanism, 1);
            let is_lost = follower.end() < leader.end();
            assert_eq!(is_lost, mechanism == Truncation::ByHighWatermark, "{mechanism:?}");
        }
    }

    /// KIP-101, scenario 2: after a power loss, the replica with the shorter log becomes the
    /// leader.
    #[test]
    fn records_of_an_earlier_leader_are_removed() {
        for mechanism in ALL {
            let leader = Log::new(&[(0, 1), (1, 3)]);
            let agree = Log::new(&[(0, 1), (0, 2)]).follow(&leader, mechanism, 2);
            assert_eq!(agree, mechanism != Truncation::ByHighWatermark, "{mechanism:?}");
        }
    }

    /// KIP-279 (KAFKA-6361): each replica leads while the other is offline, then the first replica
    /// leads again.
    #[test]
    fn fast_leader_changes_need_multiple_epoch_requests() {
        for mechanism in ALL {
            let mut leader = Log::new(&[(0, 1), (1, 2)]);
            leader.begin_epoch(3);
            let agree = Log::new(&[(0, 1), (2, 3), (2, 4)]).follow(&leader, mechanism, 1);
            assert_eq!(agree, mechanism != Truncation::ByLeaderEpoch, "{mechanism:?}");
        }
    }

    #[test]
    fn out_of_range_keeps_records_that_the_leader_may_still_have() {
        for (own_end, start, end, continues_at) in
            [(10, 0, 7, 7), (10, 12, 20, 12), (10, 0, 20, 10), (10, 10, 10, 10)]
        {
            let at = offset_after_out_of_range(Offset(own_end), Offset(start), Offset(end));
            assert_eq!(at, Offset(continues_at), "{own_end} {start}..{end}");
        }
    }

    proptest! {
        /// The property holds for both clean and unclean elections.
        #[test]
        fn repeated_requests_leave_no_divergence(
            epochs in prop::collection::vec((0_usize..3, 0_u32..4, 0_usize..3, 0_usize..5), 1..12),
        ) {
            let mut logs = [Log::default(), Log::default(), Log::default()];
            let mut value = 0;
            for (epoch, (leader, appended, follower, copied)) in (0..).zip(epochs) {
                logs[leader].begin_epoch(epoch);
                for _ in 0..appended {
                    value += 1;
                    logs[leader].append((epoch, value));
                }
                if follower != leader {
                    let leader = logs[leader].clone();
                    let follower = &mut logs[follower];
                    prop_assert!(follower.follow(&leader, Truncation::ByLeaderEpochRepeated, 0));
                    let missing = leader.records.iter().skip(follower.records.len());
                    missing.take(copied).for_each(|record| follower.append(*record));
                }
            }
        }
    }
}
