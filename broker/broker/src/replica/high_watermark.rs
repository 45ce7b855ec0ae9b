//! Calculates the high watermark of a partition: the offset after the last committed record. It is
//! stored in the log ([`crate::log::Log::high_watermark`]) and advanced by the partition.

use kafka_wire::id::{BrokerId, Offset};
use machine::{Duration, WallTime};

use super::isr::{FollowerState, LeaderState};

/// The lowest log end offset of the leader, the ISR, and eligible followers that were caught up
/// within `max_lag` and may therefore be about to join the ISR (`Partition.maybeIncrementLeaderHW`,
/// KAFKA-4485). Also returns the follower outside the ISR that determined the offset, if any.
pub(super) fn committed_offset(
    leader: &LeaderState,
    log_end: Offset,
    now: impl Fn() -> WallTime,
    max_lag: Duration,
    is_eligible: impl Fn(&FollowerState) -> bool,
) -> (Offset, Option<BrokerId>) {
    let mut committed = log_end;
    let mut awaited = None;
    for follower in &leader.followers {
        if follower.log_end_offset >= committed {
            continue;
        }
        if leader.is_in_maximal_isr(follower.id) {
            committed = follower.log_end_offset;
            awaited = None;
        } else if !follower.exceeds_max_lag(now(), max_lag) && is_eligible(follower) {
            committed = follower.log_end_offset;
            awaited = Some(follower.id);
        }
    }
    (committed, awaited)
}
