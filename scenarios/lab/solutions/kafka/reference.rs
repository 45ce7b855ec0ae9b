//! A solution for stage 5.

use std::collections::BTreeMap;
use std::time::Duration;

use lab::support::Value;
use lab::support::kafka::*;

/// What the leader knows about a follower.
pub struct FollowerState {
    pub log_end_offset: Offset,
    pub last_caught_up: Duration,
}

pub struct PartitionLeader {
    /// The log end offset when this leader took over.
    pub epoch_start_offset: Offset,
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

    fn append(&mut self, partition: &mut Partition, value: Value) -> Result<Offset, ErrorCode> {
        if partition.isr().len() < MIN_INSYNC_REPLICAS {
            return Err(ErrorCode::NotEnoughReplicas);
        }
        Ok(partition.append(Record { value, epoch: partition.leader_epoch() }))
    }

    fn can_acknowledge(&self, partition: &Partition, offset: Offset) -> bool {
        offset < partition.high_watermark()
    }

    fn read(&self, partition: &Partition, offset: Offset) -> Vec<Record> {
        partition.read(offset..partition.high_watermark())
    }

    fn handle_fetch(
        &mut self,
        partition: &mut Partition,
        request: FetchRequest,
    ) -> Result<FetchResponse, ErrorCode> {
        if request.current_leader_epoch < partition.leader_epoch() {
            return Err(ErrorCode::FencedLeaderEpoch);
        }
        if request.current_leader_epoch > partition.leader_epoch() {
            return Err(ErrorCode::UnknownLeaderEpoch);
        }
        // One leader writes all records of an epoch, so two logs that have the same epoch at an
        // offset are equal up to there.
        let own = partition.end_offset_for_epoch(request.last_fetched_epoch);
        if own.epoch < request.last_fetched_epoch || own.end_offset < request.fetch_offset {
            return Ok(FetchResponse::Diverging(own));
        }

        let follower = self.followers.get_mut(&request.replica_id).expect("it is a follower");
        follower.log_end_offset = request.fetch_offset;
        if request.fetch_offset == partition.log_end_offset() {
            follower.last_caught_up = now();
        }
        Ok(FetchResponse::Records {
            records: partition.read(request.fetch_offset..partition.log_end_offset()),
            high_watermark: partition.high_watermark(),
        })
    }

    fn maybe_expand_isr(&mut self, partition: &mut Partition, follower: BrokerId) {
        let end = self.followers[&follower].log_end_offset;
        // The previous leader may have committed more than this one's high watermark shows.
        if end >= partition.high_watermark() && end >= self.epoch_start_offset {
            let mut isr = partition.isr();
            isr.insert(follower);
            partition.propose_isr(isr);
        }
    }

    fn maybe_shrink_isr(&mut self, partition: &mut Partition) {
        let mut isr = partition.isr();
        for (id, follower) in &self.followers {
            if follower.log_end_offset < partition.log_end_offset()
                && now() - follower.last_caught_up > REPLICA_LAG_TIME_MAX
            {
                isr.remove(id);
            }
        }
        partition.propose_isr(isr);
    }

    fn maybe_advance_high_watermark(&mut self, partition: &mut Partition) {
        if partition.isr().len() < MIN_INSYNC_REPLICAS {
            return;
        }
        let mut committed = partition.log_end_offset();
        for (id, follower) in &self.followers {
            // The controller may have either of the two ISRs by now.
            if partition.isr().contains(id) || partition.proposed_isr().contains(id) {
                committed = committed.min(follower.log_end_offset);
            }
        }
        if committed > partition.high_watermark() {
            partition.set_high_watermark(committed);
        }
    }
}

pub struct ReplicaFetcher;

impl Follower for ReplicaFetcher {
    fn new(_: &mut Partition) -> Self {
        Self
    }

    fn fetch_request(&self, partition: &Partition) -> FetchRequest {
        FetchRequest {
            replica_id: partition.broker_id(),
            current_leader_epoch: partition.leader_epoch(),
            fetch_offset: partition.log_end_offset(),
            last_fetched_epoch: partition.last_epoch(),
        }
    }

    fn handle_response(
        &mut self,
        partition: &mut Partition,
        leader_epoch: Epoch,
        response: FetchResponse,
    ) {
        if leader_epoch != partition.leader_epoch() {
            return;
        }
        match response {
            FetchResponse::Records { records, high_watermark } => {
                for record in records {
                    partition.append(record);
                }
                partition.set_high_watermark(high_watermark.min(partition.log_end_offset()));
            }
            FetchResponse::Diverging(leader) => {
                // The epoch may end even earlier in this log than in the leader's.
                let own = partition.end_offset_for_epoch(leader.epoch);
                partition.truncate_to(own.end_offset.min(leader.end_offset));
            }
        }
    }
}
