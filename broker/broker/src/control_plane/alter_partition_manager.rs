//! Sends leaders' ISR proposals to the controller (`DefaultAlterPartitionManager`, KIP-497). At
//! most one request is in flight, and the next request batches all proposals made in the meantime.

use kafka_wire::id::TopicPartition;
use kafka_wire::messages as m;
use kafka_wire::{Api, Response, error};
use m::alter_partition_request::{BrokerState, PartitionData, TopicData};
use machine::{Duration, Instant, SortedMap};

use super::node_to_controller_channel_manager::{
    ControllerNodeProvider, NodeToControllerChannelManager,
};
use crate::config::KafkaConfig;
use crate::event::BrokerContext;
use crate::kafka_broker::KafkaBroker;
use crate::replica::{IsrProposal, IsrUpdateResult};

const RETRY_BACKOFF: Duration = Duration::from_millis(50);

pub struct AlterPartitionManager {
    pub channel: NodeToControllerChannelManager,
    unsent: SortedMap<TopicPartition, IsrProposal>,
    in_flight: Vec<IsrProposal>,
    retry_at: Option<Instant>,
}

impl AlterPartitionManager {
    pub fn new(config: &KafkaConfig) -> Self {
        let channel = NodeToControllerChannelManager::new(config, None);
        Self { channel, unsent: SortedMap::new(), in_flight: Vec::new(), retry_at: None }
    }

    pub fn wake_at(&self) -> Option<Instant> {
        self.retry_at.or(self.channel.wake_at())
    }

    pub fn submit(&mut self, proposal: IsrProposal) {
        self.unsent.insert(proposal.partition.clone(), proposal);
    }

    /// Returns whether a response was handled.
    pub fn poll(
        &mut self,
        controller: ControllerNodeProvider<'_>,
        broker: &mut KafkaBroker,
        cx: &mut BrokerContext<'_>,
    ) -> bool {
        self.retry_at.take_if(|at| *at <= cx.now());
        if !self.unsent.is_empty() && self.channel.is_idle() && self.retry_at.is_none() {
            self.in_flight = std::mem::take(&mut self.unsent).into_values().collect();
            self.channel.send_request(self.build_request(broker).into(), cx.now());
        }
        let Some(Some(Response::AlterPartition(response))) =
            self.channel.poll(controller, broker, cx)
        else {
            return false;
        };
        for proposal in std::mem::take(&mut self.in_flight) {
            if let Some(result) = result_of(&proposal, &response) {
                broker.complete_isr_update(&proposal, result, cx);
            } else if broker.replica_manager.is_pending(&proposal) {
                self.retry_at = Some(cx.now() + RETRY_BACKOFF);
                self.submit(proposal);
            }
        }
        true
    }

    fn build_request(&self, broker: &KafkaBroker) -> m::AlterPartitionRequest {
        let version = self.channel.versions.latest(Api::AlterPartition);
        let partition = |proposal: &IsrProposal| {
            let mut data = PartitionData::default()
                .with_partition_index(proposal.partition.partition)
                .with_leader_epoch(proposal.leader_epoch.0)
                .with_partition_epoch(proposal.partition_epoch);
            for (id, epoch) in &proposal.isr {
                let state = BrokerState::default().with_broker_id(*id);
                match version {
                    ..3 => data.new_isr.push(state.broker_id),
                    3.. => data.new_isr_with_epochs.push(state.with_broker_epoch(epoch.0)),
                }
            }
            data
        };
        let topics = self.in_flight.chunk_by(|left, right| {
            (&left.partition.topic, left.topic_id) == (&right.partition.topic, right.topic_id)
        });
        let topics = topics.map(|proposals| {
            TopicData::default()
                .with_topic_name(m::TopicName(proposals[0].partition.topic.to_string().into()))
                .with_topic_id(proposals[0].topic_id)
                .with_partitions(proposals.iter().map(partition).collect())
        });
        m::AlterPartitionRequest::default()
            .with_broker_id(broker.config.id)
            .with_broker_epoch(broker.epoch().0)
            .with_topics(topics.collect())
    }
}

/// Returns `None` if the proposal must be resent (`Partition.handleAlterPartitionError`).
fn result_of(
    proposal: &IsrProposal,
    response: &m::AlterPartitionResponse,
) -> Option<IsrUpdateResult> {
    let topics = response.topics.iter().filter(|topic| match topic.topic_name.as_str() {
        "" => proposal.topic_id == topic.topic_id,
        name => *name == *proposal.partition.topic,
    });
    let mut partitions = topics.flat_map(|topic| &topic.partitions);
    let found =
        partitions.find(|partition| partition.partition_index == proposal.partition.partition)?;
    Some(match found.error_code {
        error::NONE if found.leader_epoch == proposal.leader_epoch.0 => {
            IsrUpdateResult::Committed { partition_epoch: found.partition_epoch }
        }
        // NEW_LEADER_ELECTED means that the ISR change completed a reassignment.
        error::NONE | error::NEW_LEADER_ELECTED => IsrUpdateResult::Superseded,
        error::INELIGIBLE_REPLICA | error::OPERATION_NOT_ATTEMPTED => IsrUpdateResult::NotApplied,
        error::FENCED_LEADER_EPOCH
        | error::INVALID_UPDATE_VERSION
        | error::INVALID_REQUEST
        | error::UNKNOWN_TOPIC_ID
        | error::UNKNOWN_TOPIC_OR_PARTITION => IsrUpdateResult::Rejected,
        _ => return None,
    })
}
