//! Typical wrong solutions of stage 5. Each replaces one method of the reference solution.

use std::collections::BTreeSet;
use std::marker::PhantomData;

use lab::support::Value;
use lab::support::kafka::*;

use super::reference::{PartitionLeader, ReplicaFetcher};

type FetchResult = Result<FetchResponse, ErrorCode>;

/// The default methods are those of the reference solution.
pub trait Mistake: 'static {
    fn append(
        leader: &mut PartitionLeader,
        partition: &mut Partition,
        value: Value,
    ) -> Result<Offset, ErrorCode> {
        leader.append(partition, value)
    }

    fn can_acknowledge(leader: &PartitionLeader, partition: &Partition, offset: Offset) -> bool {
        leader.can_acknowledge(partition, offset)
    }

    fn read(leader: &PartitionLeader, partition: &Partition, offset: Offset) -> Vec<Record> {
        leader.read(partition, offset)
    }

    fn fetch(
        leader: &mut PartitionLeader,
        partition: &mut Partition,
        request: FetchRequest,
    ) -> FetchResult {
        leader.handle_fetch(partition, request)
    }

    fn expand(leader: &mut PartitionLeader, partition: &mut Partition, follower: BrokerId) {
        leader.maybe_expand_isr(partition, follower);
    }

    fn shrink(leader: &mut PartitionLeader, partition: &mut Partition) {
        leader.maybe_shrink_isr(partition);
    }

    fn advance(leader: &mut PartitionLeader, partition: &mut Partition) {
        leader.maybe_advance_high_watermark(partition);
    }

    fn become_follower(_: &mut Partition) {}

    fn fetch_request(partition: &Partition) -> FetchRequest {
        ReplicaFetcher.fetch_request(partition)
    }

    fn handle_response(partition: &mut Partition, epoch: Epoch, response: FetchResponse) {
        ReplicaFetcher.handle_response(partition, epoch, response);
    }
}

pub struct LeaderWith<M>(PartitionLeader, PhantomData<M>);

impl<M: Mistake> Leader for LeaderWith<M> {
    fn new(partition: &mut Partition) -> Self {
        Self(PartitionLeader::new(partition), PhantomData)
    }

    fn append(&mut self, partition: &mut Partition, value: Value) -> Result<Offset, ErrorCode> {
        M::append(&mut self.0, partition, value)
    }

    fn can_acknowledge(&self, partition: &Partition, offset: Offset) -> bool {
        M::can_acknowledge(&self.0, partition, offset)
    }

    fn read(&self, partition: &Partition, offset: Offset) -> Vec<Record> {
        M::read(&self.0, partition, offset)
    }

    fn handle_fetch(&mut self, partition: &mut Partition, request: FetchRequest) -> FetchResult {
        M::fetch(&mut self.0, partition, request)
    }

    fn maybe_expand_isr(&mut self, partition: &mut Partition, follower: BrokerId) {
        M::expand(&mut self.0, partition, follower);
    }

    fn maybe_shrink_isr(&mut self, partition: &mut Partition) {
        M::shrink(&mut self.0, partition);
    }

    fn maybe_advance_high_watermark(&mut self, partition: &mut Partition) {
        M::advance(&mut self.0, partition);
    }
}

pub struct FollowerWith<M>(PhantomData<M>);

impl<M: Mistake> Follower for FollowerWith<M> {
    fn new(partition: &mut Partition) -> Self {
        M::become_follower(partition);
        Self(PhantomData)
    }

    fn fetch_request(&self, partition: &Partition) -> FetchRequest {
        M::fetch_request(partition)
    }

    fn handle_response(
        &mut self,
        partition: &mut Partition,
        epoch: Epoch,
        response: FetchResponse,
    ) {
        M::handle_response(partition, epoch, response);
    }
}

/// Advances the high watermark to what the leader and these brokers have.
fn advance_with(leader: &PartitionLeader, partition: &mut Partition, ids: &BTreeSet<BrokerId>) {
    let followers = ids.iter().filter_map(|id| leader.followers.get(id));
    let ends = followers.map(|follower| follower.log_end_offset);
    let committed = ends.fold(partition.log_end_offset(), Offset::min);
    partition.set_high_watermark(committed.max(partition.high_watermark()));
}

fn has_min_isr(partition: &Partition) -> bool {
    partition.isr().len() >= MIN_INSYNC_REPLICAS
}

fn propose_with(partition: &mut Partition, follower: BrokerId) {
    let mut isr = partition.isr();
    isr.insert(follower);
    partition.propose_isr(isr);
}

// Producers and consumers

/// This is `acks=1`.
pub struct AcknowledgesAtOnce;

impl Mistake for AcknowledgesAtOnce {
    fn can_acknowledge(_: &PartitionLeader, _: &Partition, _: Offset) -> bool {
        true
    }
}

pub struct AcknowledgesAtHighWatermark;

impl Mistake for AcknowledgesAtHighWatermark {
    fn can_acknowledge(_: &PartitionLeader, partition: &Partition, offset: Offset) -> bool {
        offset <= partition.high_watermark()
    }
}

pub struct AppendsUnderMinIsr;

impl Mistake for AppendsUnderMinIsr {
    fn append(
        _: &mut PartitionLeader,
        partition: &mut Partition,
        value: Value,
    ) -> Result<Offset, ErrorCode> {
        Ok(partition.append(Record { value, epoch: partition.leader_epoch() }))
    }
}

pub struct AppendsInLastEpoch;

impl Mistake for AppendsInLastEpoch {
    fn append(
        _: &mut PartitionLeader,
        partition: &mut Partition,
        value: Value,
    ) -> Result<Offset, ErrorCode> {
        Ok(partition.append(Record { value, epoch: partition.last_epoch() }))
    }
}

pub struct ReadsAboveHighWatermark;

impl Mistake for ReadsAboveHighWatermark {
    fn read(_: &PartitionLeader, partition: &Partition, offset: Offset) -> Vec<Record> {
        partition.read(offset..partition.log_end_offset())
    }
}

pub struct ReadsFromStart;

impl Mistake for ReadsFromStart {
    fn read(leader: &PartitionLeader, partition: &Partition, _: Offset) -> Vec<Record> {
        leader.read(partition, 0)
    }
}

pub struct ReadsNothing;

impl Mistake for ReadsNothing {
    fn read(_: &PartitionLeader, _: &Partition, _: Offset) -> Vec<Record> {
        Vec::new()
    }
}

// The high watermark

pub struct CommitsWithMajority;

impl Mistake for CommitsWithMajority {
    fn advance(leader: &mut PartitionLeader, partition: &mut Partition) {
        let fastest = leader.followers.iter().max_by_key(|(_, follower)| follower.log_end_offset);
        let (&id, _) = fastest.expect("there are followers");
        advance_with(leader, partition, &[id].into());
    }
}

pub struct WaitsForAllReplicas;

impl Mistake for WaitsForAllReplicas {
    fn advance(leader: &mut PartitionLeader, partition: &mut Partition) {
        advance_with(leader, partition, &leader.followers.keys().copied().collect());
    }
}

pub struct CommitsUnderMinIsr;

impl Mistake for CommitsUnderMinIsr {
    fn advance(leader: &mut PartitionLeader, partition: &mut Partition) {
        advance_with(leader, partition, &(&partition.isr() | &partition.proposed_isr()));
    }
}

/// Acts on its proposal before the controller has accepted it.
pub struct ShrinksWithoutController;

impl Mistake for ShrinksWithoutController {
    fn advance(leader: &mut PartitionLeader, partition: &mut Partition) {
        let proposed = partition.proposed_isr();
        let isr = if proposed.is_empty() { partition.isr() } else { proposed };
        if has_min_isr(partition) && isr.len() >= MIN_INSYNC_REPLICAS {
            advance_with(leader, partition, &isr);
        }
    }
}

pub struct IgnoresProposedMembers;

impl Mistake for IgnoresProposedMembers {
    fn advance(leader: &mut PartitionLeader, partition: &mut Partition) {
        if has_min_isr(partition) {
            advance_with(leader, partition, &partition.isr());
        }
    }
}

// The ISR

pub struct NeverShrinks;

impl Mistake for NeverShrinks {
    fn shrink(_: &mut PartitionLeader, _: &mut Partition) {}
}

pub struct NeverExpands;

impl Mistake for NeverExpands {
    fn expand(_: &mut PartitionLeader, _: &mut Partition, _: BrokerId) {}
}

pub struct ExpandsAtFirstFetch;

impl Mistake for ExpandsAtFirstFetch {
    fn expand(_: &mut PartitionLeader, partition: &mut Partition, follower: BrokerId) {
        propose_with(partition, follower);
    }
}

/// KAFKA-7128
pub struct ExpandsBeforeEpochStart;

impl Mistake for ExpandsBeforeEpochStart {
    fn expand(leader: &mut PartitionLeader, partition: &mut Partition, follower: BrokerId) {
        if leader.followers[&follower].log_end_offset >= partition.high_watermark() {
            propose_with(partition, follower);
        }
    }
}

// Epochs and truncation

pub struct ServesAnyEpoch;

impl Mistake for ServesAnyEpoch {
    fn fetch(
        leader: &mut PartitionLeader,
        partition: &mut Partition,
        request: FetchRequest,
    ) -> FetchResult {
        let current_leader_epoch = partition.leader_epoch();
        leader.handle_fetch(partition, FetchRequest { current_leader_epoch, ..request })
    }
}

pub struct AppliesStaleResponses;

impl Mistake for AppliesStaleResponses {
    fn handle_response(partition: &mut Partition, _: Epoch, response: FetchResponse) {
        ReplicaFetcher.handle_response(partition, partition.leader_epoch(), response);
    }
}

/// Finds a divergence only if the follower's log is longer than the leader's.
pub struct ComparesOnlyOffsets;

impl Mistake for ComparesOnlyOffsets {
    fn fetch(
        leader: &mut PartitionLeader,
        partition: &mut Partition,
        request: FetchRequest,
    ) -> FetchResult {
        let last_fetched_epoch = partition.last_epoch();
        leader.handle_fetch(partition, FetchRequest { last_fetched_epoch, ..request })
    }
}

/// The leader never reports a divergence.
pub struct NeverTruncates;

impl Mistake for NeverTruncates {
    fn fetch(
        leader: &mut PartitionLeader,
        partition: &mut Partition,
        request: FetchRequest,
    ) -> FetchResult {
        let fetch_offset = request.fetch_offset.min(partition.log_end_offset());
        ComparesOnlyOffsets::fetch(leader, partition, FetchRequest { fetch_offset, ..request })
    }
}

pub struct IgnoresDivergence;

impl Mistake for IgnoresDivergence {
    fn handle_response(partition: &mut Partition, epoch: Epoch, response: FetchResponse) {
        if let FetchResponse::Records { .. } = response {
            ReplicaFetcher.handle_response(partition, epoch, response);
        }
    }
}

/// As Kafka did before KIP-101.
pub struct TruncatesToHighWatermarkAtOnce;

impl Mistake for TruncatesToHighWatermarkAtOnce {
    fn become_follower(partition: &mut Partition) {
        partition.truncate_to(partition.high_watermark());
    }
}

pub struct TruncatesToHighWatermarkIfDiverging;

impl Mistake for TruncatesToHighWatermarkIfDiverging {
    fn handle_response(partition: &mut Partition, epoch: Epoch, response: FetchResponse) {
        match response {
            FetchResponse::Diverging(_) if epoch == partition.leader_epoch() => {
                partition.truncate_to(partition.high_watermark());
            }
            _ => ReplicaFetcher.handle_response(partition, epoch, response),
        }
    }
}

/// Does not ask where the leader's epoch ends in its own log (KIP-279).
pub struct TruncatesToLeadersOffset;

impl Mistake for TruncatesToLeadersOffset {
    fn handle_response(partition: &mut Partition, epoch: Epoch, response: FetchResponse) {
        match response {
            FetchResponse::Diverging(leader) if epoch == partition.leader_epoch() => {
                partition.truncate_to(leader.end_offset);
            }
            _ => ReplicaFetcher.handle_response(partition, epoch, response),
        }
    }
}

/// Does not notice that the follower's last epoch is missing from the leader's log (KIP-279).
pub struct ComparesOnlyEndOffsets;

impl Mistake for ComparesOnlyEndOffsets {
    fn fetch(
        leader: &mut PartitionLeader,
        partition: &mut Partition,
        request: FetchRequest,
    ) -> FetchResult {
        let last_fetched_epoch = partition.end_offset_for_epoch(request.last_fetched_epoch).epoch;
        leader.handle_fetch(partition, FetchRequest { last_fetched_epoch, ..request })
    }
}

pub struct FollowerKeepsHighWatermark;

impl Mistake for FollowerKeepsHighWatermark {
    fn handle_response(partition: &mut Partition, epoch: Epoch, mut response: FetchResponse) {
        if let FetchResponse::Records { high_watermark, .. } = &mut response {
            *high_watermark = partition.high_watermark();
        }
        ReplicaFetcher.handle_response(partition, epoch, response);
    }
}

pub struct FollowerCommitsItsLog;

impl Mistake for FollowerCommitsItsLog {
    fn handle_response(partition: &mut Partition, epoch: Epoch, response: FetchResponse) {
        ReplicaFetcher.handle_response(partition, epoch, response);
        partition.set_high_watermark(partition.log_end_offset());
    }
}

pub struct FollowerChangesEpochs;

impl Mistake for FollowerChangesEpochs {
    fn handle_response(partition: &mut Partition, epoch: Epoch, mut response: FetchResponse) {
        if let FetchResponse::Records { records, .. } = &mut response {
            for record in records {
                record.epoch = epoch;
            }
        }
        ReplicaFetcher.handle_response(partition, epoch, response);
    }
}

pub struct FetchesFromHighWatermark;

impl Mistake for FetchesFromHighWatermark {
    fn fetch_request(partition: &Partition) -> FetchRequest {
        let fetch_offset = partition.high_watermark();
        FetchRequest { fetch_offset, ..ReplicaFetcher.fetch_request(partition) }
    }
}
