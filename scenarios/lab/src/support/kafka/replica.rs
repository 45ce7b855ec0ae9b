//! The two roles of a replica, which stage 5 implements.

use super::message::{ErrorCode, FetchRequest, FetchResponse};
use super::partition::{BrokerId, Epoch, Offset, Partition, Record};
use crate::support::message::Value;

/// The leader of the partition, for one leader epoch.
pub trait Leader: 'static {
    /// Called when the broker becomes the leader of a new epoch, or restarts as the leader.
    fn new(partition: &mut Partition) -> Self;

    /// Handles a produce request with `acks=all`, and returns the offset of the new record.
    fn append(&mut self, partition: &mut Partition, value: Value) -> Result<Offset, ErrorCode>;

    /// Whether the producer may now be told that its record is safe.
    fn can_acknowledge(&self, partition: &Partition, offset: Offset) -> bool;

    /// Returns the records from `offset` on that a consumer may see.
    fn read(&self, partition: &Partition, offset: Offset) -> Vec<Record>;

    /// Handles a follower's fetch.
    fn handle_fetch(
        &mut self,
        partition: &mut Partition,
        request: FetchRequest,
    ) -> Result<FetchResponse, ErrorCode>;

    /// Called whenever `handle_fetch` has returned `Records` to this follower.
    fn maybe_expand_isr(&mut self, partition: &mut Partition, follower: BrokerId);

    /// Called every 100 ms.
    fn maybe_shrink_isr(&mut self, partition: &mut Partition);

    /// Called after every request, timer and message from the controller.
    fn maybe_advance_high_watermark(&mut self, partition: &mut Partition);
}

/// A follower of the partition, for one leader epoch.
pub trait Follower: 'static {
    /// Called when the broker becomes a follower in a new epoch, or restarts as a follower.
    fn new(partition: &mut Partition) -> Self;

    /// Called at the start, and whenever the previous fetch of this epoch has ended.
    fn fetch_request(&self, partition: &Partition) -> FetchRequest;

    /// Handles a response from the leader of `leader_epoch`, which may be an earlier epoch.
    fn handle_response(
        &mut self,
        partition: &mut Partition,
        leader_epoch: Epoch,
        response: FetchResponse,
    );
}
