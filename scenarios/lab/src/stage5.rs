//! Stage 5: a Kafka partition. Test it with `cargo test stage5_lagging_follower`, and then with
//! `cargo test stage5_leader_changes`. It uses nothing from the earlier stages.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::support::Value;
use crate::support::kafka::*;

/// What the leader knows about a follower.
pub struct FollowerState {
    /// The follower has all of the leader's records before this offset.
    pub log_end_offset: Offset,
    /// When the follower last had the leader's whole log.
    pub last_caught_up: Duration,
}

pub struct PartitionLeader {
    /// The log end offset when this leader took over.
    pub epoch_start_offset: Offset,
    /// Both other brokers, whether or not they are in the ISR.
    pub followers: BTreeMap<BrokerId, FollowerState>,
}

impl Leader for PartitionLeader {
    fn new(partition: &mut Partition) -> Self {
        let mut followers = BTreeMap::new();
        for id in partition.other_brokers() {
            followers.insert(id, FollowerState { log_end_offset: 0, last_caught_up: now() });
        }
        Self { epoch_start_offset: partition.log_end_offset(), followers }
    }

    /// Handles a produce request with `acks=all`, and returns the offset of the new record.
    fn append(&mut self, partition: &mut Partition, value: Value) -> Result<Offset, ErrorCode> {
        todo!("stage 5: append a record, unless the ISR is too small")
    }

    /// Once this is true, the record must survive the election of any member of the ISR.
    fn can_acknowledge(&self, partition: &Partition, offset: Offset) -> bool {
        todo!("stage 5: decide whether the record at this offset is committed")
    }

    fn read(&self, partition: &Partition, offset: Offset) -> Vec<Record> {
        todo!("stage 5: return the records from this offset on that a consumer may see")
    }

    /// The request can be from another epoch, or from a follower whose log has diverged.
    fn handle_fetch(
        &mut self,
        partition: &mut Partition,
        request: FetchRequest,
    ) -> Result<FetchResponse, ErrorCode> {
        todo!("stage 5: note how far the follower is, and send it the records that it lacks")
    }

    /// Called whenever `handle_fetch` has returned `Records` to this follower.
    fn maybe_expand_isr(&mut self, partition: &mut Partition, follower: BrokerId) {
        todo!("stage 5: propose an ISR with this follower, if it has caught up")
    }

    /// Called every 100 ms.
    fn maybe_shrink_isr(&mut self, partition: &mut Partition) {
        todo!("stage 5: propose an ISR without the followers that lag")
    }

    /// Called after every request, timer and message from the controller.
    fn maybe_advance_high_watermark(&mut self, partition: &mut Partition) {
        todo!("stage 5: commit the records that enough replicas have")
    }
}

pub struct ReplicaFetcher;

impl Follower for ReplicaFetcher {
    fn new(partition: &mut Partition) -> Self {
        Self
    }

    fn fetch_request(&self, partition: &Partition) -> FetchRequest {
        todo!("stage 5: ask for the records after the end of this log")
    }

    /// The response is from the leader of `leader_epoch`, which may have been replaced since.
    fn handle_response(
        &mut self,
        partition: &mut Partition,
        leader_epoch: Epoch,
        response: FetchResponse,
    ) {
        todo!("stage 5: append the leader's records, or truncate")
    }
}
