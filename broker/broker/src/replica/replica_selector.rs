//! Which replica a consumer is to read from (`RackAwareReplicaSelector`, KIP-392).

use kafka_wire::id::{BrokerId, Offset};

use super::isr::LeaderState;
use crate::metadata_cache::MetadataCache;

/// The in-sync follower in the consumer's rack that has the fetch offset and the longest log.
/// `None` if there is none, or if the leader is in that rack.
pub(super) fn preferred_read_replica(
    rack: &str,
    fetch_offset: Offset,
    leader: &LeaderState,
    metadata: &MetadataCache,
) -> Option<BrokerId> {
    let is_in_rack =
        |id: BrokerId| metadata.brokers.get(&id).is_some_and(|(_, it)| it.as_deref() == Some(rack));
    let is_leader = |id: &&BrokerId| leader.follower(**id).is_none();
    if leader.isr.iter().filter(is_leader).any(|id| is_in_rack(*id)) {
        return None;
    }
    let followers = leader.isr.iter().filter_map(|id| leader.follower(*id));
    let candidates = followers.filter(|it| {
        is_in_rack(it.id) && (it.log_start_offset..=it.log_end_offset).contains(&fetch_offset)
    });
    candidates.max_by_key(|it| (it.log_end_offset, it.id)).map(|it| it.id)
}
