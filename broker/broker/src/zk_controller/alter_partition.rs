//! Writes the ISRs that leaders propose (`KafkaController.processAlterPartition`, KIP-497), and
//! sends them to all brokers. The leader epoch does not change.

use kafka_wire::error;
use kafka_wire::id::{BrokerId, LeaderEpoch, TopicPartition};
use kafka_wire::messages as m;
use m::alter_partition_response::{PartitionData, TopicData};
use machine::defect;
use zookeeper::error_code::BAD_VERSION;

use super::ControllerOutput;
use super::controller_context::LeaderIsrAndVersion;
use super::controller_state::{ControllerState, write_result};
use super::partition_state_machine::{check_controller_epoch, set_state};
use crate::event::BrokerEvent;
use crate::replica::RequestId;
use crate::zk::znode::TopicPartitionState;

pub fn process_alter_partition(
    controller: &mut ControllerState,
    id: RequestId,
    request: &m::AlterPartitionRequest,
    version: i16,
) {
    let context = &controller.context;
    let mut response = m::AlterPartitionResponse::default();
    let mut writes = Vec::new();
    let mut changes = Vec::new();
    for topic in &request.topics {
        let topic_name = match version {
            ..2 => Some(topic.topic_name.as_str().into()),
            2.. => context.topic_name(topic.topic_id).cloned(),
        };
        let mut results = TopicData::default()
            .with_topic_name(topic.topic_name.clone())
            .with_topic_id(topic.topic_id);
        for proposed in &topic.partitions {
            let mut result =
                PartitionData::default().with_partition_index(proposed.partition_index);
            let with_epochs = proposed.new_isr_with_epochs.iter().map(|member| &member.broker_id);
            let isr: Vec<_> = with_epochs.chain(&proposed.new_isr).copied().collect();
            let checked = topic_name.clone().ok_or(error::UNKNOWN_TOPIC_ID).and_then(|topic| {
                let name = TopicPartition::new(topic, proposed.partition_index);
                Ok((validate(controller, &name, proposed, &isr, version)?, name))
            });
            match checked {
                Err(code) => result.error_code = code,
                Ok((LeaderIsrAndVersion { state, version }, name)) => {
                    result.leader_id = request.broker_id;
                    result.leader_epoch = proposed.leader_epoch;
                    result.isr = isr.clone();
                    result.partition_epoch = *version;
                    if isr != state.isr || proposed.leader_epoch != state.leader_epoch.0 {
                        let state = TopicPartitionState {
                            controller_epoch: context.epoch,
                            leader: request.broker_id,
                            leader_epoch: LeaderEpoch(proposed.leader_epoch),
                            isr,
                        };
                        let write = set_state(&name, &state, proposed.partition_epoch);
                        writes.push(controller.write(write));
                        changes.push((
                            name,
                            state,
                            response.topics.len(),
                            results.partitions.len(),
                        ));
                    }
                }
            }
            results.partitions.push(result);
        }
        response.topics.push(results);
    }
    controller.event.request(writes, move |controller, replies, cx| {
        let mut written = Vec::new();
        for ((name, state, topic, partition), reply) in changes.into_iter().zip(replies) {
            let result = &mut response.topics[topic].partitions[partition];
            match write_result(reply) {
                Ok(version) => {
                    result.partition_epoch = version;
                    controller.context.put_leadership(&name, state, version);
                    written.push(name);
                }
                // Kafka does not read the znode, although the conflict may be with an earlier
                // attempt of this very write.
                Err(code) => {
                    result.error_code = error::INVALID_UPDATE_VERSION;
                    if code == BAD_VERSION {
                        let isr = state.isr.into();
                        cx.emit(BrokerEvent::IsrWriteConflicted { partition: name, isr });
                    }
                }
            }
        }
        if written.len() < replies.len() {
            check_controller_epoch(controller);
        }
        controller.event.then(move |controller, cx| {
            controller.awaited_event = None;
            controller.outputs.push(ControllerOutput::Response(id, response.into()));
            defect!(cx, KeepsIsrChangesFromBrokers => return);
            if !written.is_empty() {
                controller.send_update_metadata(&written, cx);
            }
        });
    });
}

/// Returns the state that the proposal replaces, or the error code.
fn validate<'a>(
    controller: &'a ControllerState,
    name: &TopicPartition,
    proposed: &m::alter_partition_request::PartitionData,
    isr: &[BrokerId],
    version: i16,
) -> Result<&'a LeaderIsrAndVersion, i16> {
    let context = &controller.context;
    let current = context.partitions.get(name).and_then(|partition| partition.leadership.as_ref());
    let current = current.ok_or(error::UNKNOWN_TOPIC_OR_PARTITION)?;
    let leader_epoch = current.state.leader_epoch.0;
    let is_ahead =
        proposed.leader_epoch > leader_epoch || proposed.partition_epoch > current.version;
    if is_ahead && controller.config.release.broker.rejects_isr_from_later_epoch {
        Err(error::NOT_CONTROLLER)
    } else if proposed.leader_epoch < leader_epoch {
        Err(error::FENCED_LEADER_EPOCH)
    } else if isr == current.state.isr && proposed.leader_epoch == leader_epoch {
        // The response to an earlier attempt was lost.
        Ok(current)
    } else if proposed.partition_epoch < current.version {
        Err(error::INVALID_UPDATE_VERSION)
    } else if version >= 2 && !isr.iter().all(|id| context.is_live(*id)) {
        // KIP-841
        Err(error::INELIGIBLE_REPLICA)
    } else {
        Ok(current)
    }
}
