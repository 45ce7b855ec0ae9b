//! The partitions that an incremental fetch reads without listing them (KIP-227).

use kafka_wire::fetch::{FetchPartition, FetchRequest};

/// The session on one connection. A client starts a new session after it reconnects.
#[derive(Default)]
pub struct FetchSession(Vec<FetchPartition>);

impl FetchSession {
    /// Updates the session, and makes `request` list all of its partitions.
    pub fn add_implied_partitions(&mut self, request: &mut FetchRequest) {
        let listed = request.partitions.iter().map(|one| (&one.topic, one.topic_id, one.partition));
        let forgotten =
            request.forgotten.iter().map(|one| (&one.topic, one.topic_id, one.partition));
        let replaced = Vec::from_iter(listed.chain(forgotten));
        let is_incremental = request.session_epoch > 0;
        self.0.retain(|old| {
            is_incremental && !replaced.contains(&(&old.topic, old.topic_id, old.partition))
        });
        request.partitions.extend(self.0.drain(..));
        self.0.extend_from_slice(&request.partitions);
    }
}
