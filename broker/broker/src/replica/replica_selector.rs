//! Selects a consumer's preferred read replica (`RackAwareReplicaSelector`, KIP-392).

use kafka_wire::id::{BrokerId, Offset};

use super::isr::LeaderState;
use crate::metadata_cache::MetadataCache;

/// Of the in-sync followers in the consumer's rack whose logs contain the fetch offset, the one
/// with the highest log end offset. `None` if there is none, or if the leader is in that rack.
pub(super) fn preferred_read_replica(
    rack: &str,
    fetch_offset: Offset,
    leader: &LeaderState,
    metadata: &MetadataCache,
) -> Option<BrokerId> {
    let is_in_rack = |id: BrokerId| {
        metadata
            .brokers
            .get(&id)
            .is_some_and(|(_, broker_rack)| broker_rack.as_deref() == Some(rack))
    };
    let is_leader = |id: &&BrokerId| leader.follower(**id).is_none();
    if leader.isr.iter().filter(is_leader).any(|id| is_in_rack(*id)) {
        return None;
    }
    let followers = leader.isr.iter().filter_map(|id| leader.follower(*id));
    let candidates = followers.filter(|follower| {
        is_in_rack(follower.id)
            && (follower.log_start_offset..=follower.log_end_offset).contains(&fetch_offset)
    });
    candidates
        .max_by_key(|follower| (follower.log_end_offset, follower.id))
        .map(|follower| follower.id)
}
