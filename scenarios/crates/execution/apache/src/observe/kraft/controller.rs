//! Derives the [`ControllerEvent`]s of one process from its log lines, the requests that it
//! receives, and the records that it commits.

use broker::event::BrokerEvent;
use kafka_proxy::frames;
use kafka_wire::id::{BrokerId, ControllerEpoch, LeaderEpoch, Offset, TopicPartition};
use kafka_wire::messages::AlterPartitionReassignmentsRequest;
use kafka_wire::{Api, Malformed, Request, Response, error};
use kraft::controller::{ControllerEvent, MetadataChange};
use kraft::metadata::{MetadataDelta, MetadataRecord};
use kraft::raft::RaftEvent;

use super::metadata_changes::MetadataReplay;
use super::metadata_log::MetadataLogCopy;
use super::unreadable::{Unreadable, number_after};
use crate::observe::log_line::LogLine;
use crate::observe::observer::Observed;
use crate::observe::wire::KafkaMessage;

#[derive(Default)]
pub struct ControllerObserver {
    active_epoch: Option<LeaderEpoch>,
    /// The result of the committed records below `next_offset`.
    metadata: MetadataReplay,
    next_offset: Offset,
    /// The heartbeats of this step. They may wait in the controller's queue behind the expiry of
    /// their session, so they count only once the process is idle.
    renewals: Vec<ControllerEvent>,
}

impl ControllerObserver {
    pub fn on_log_line(
        &mut self,
        line: &LogLine<'_>,
        observed: &mut Observed<'_>,
    ) -> Result<(), Unreadable> {
        let text = line.message;
        let event = if !line.logger.starts_with("org.apache.kafka.controller.") {
            return Ok(());
        } else if text.contains("Becoming the active controller") {
            let epoch = LeaderEpoch(number_after(text, "at epoch ")?);
            self.active_epoch = Some(epoch);
            self.metadata.expired_sessions.clear();
            ControllerEvent::Activated { epoch }
        } else if let Some(epoch) = self.active_epoch.take_if(|_| text.contains("Renouncing ")) {
            ControllerEvent::Renounced { epoch }
        } else if text.contains("because its session has timed out") {
            let broker = BrokerId(number_after(text, "Fencing broker ")?);
            self.metadata.expired_sessions.insert(broker);
            ControllerEvent::SessionExpired(broker)
        } else {
            return Ok(());
        };
        observed.emit(BrokerEvent::Controller(event));
        Ok(())
    }

    pub fn on_idle(&mut self, observed: &mut Observed<'_>) {
        for event in self.renewals.drain(..) {
            observed.emit(BrokerEvent::Controller(event));
        }
    }

    /// Handles a request to this controller, or its response.
    pub fn on_message(
        &mut self,
        message: &KafkaMessage,
        observed: &mut Observed<'_>,
    ) -> Result<(), Unreadable> {
        match (message.api(), &message.response_frame) {
            (Some(api @ (Api::BrokerHeartbeat | Api::AlterPartition | Api::Envelope)), None) => {
                let request = message.request().ok_or(Unreadable::Message(api.name()))?;
                self.on_request(request, observed);
            }
            // Only this response reveals the offset of its records, as the broker epoch.
            (Some(api @ Api::BrokerRegistration), Some(_)) => {
                let Some(Response::BrokerRegistration(response)) = message.response() else {
                    return Err(Unreadable::Message(api.name()));
                };
                if response.error_code == error::NONE {
                    let offset = Offset(response.broker_epoch);
                    let event = ControllerEvent::WriteAnswered { api: api.name(), offset };
                    observed.emit(BrokerEvent::Controller(event));
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn on_request(&mut self, request: &Request, observed: &mut Observed<'_>) {
        match request {
            Request::AlterPartition(request) => self.metadata.isr_requested(request),
            _ if self.active_epoch.is_none() => {}
            Request::BrokerHeartbeat(request) => {
                let broker = request.broker_id;
                if let Some(registration) = self.metadata.image.brokers.get(&broker)
                    && registration.broker_epoch.0 == request.broker_epoch
                {
                    let metadata_offset = Offset(request.current_metadata_offset);
                    self.renewals.push(ControllerEvent::SessionRenewed { broker, metadata_offset });
                }
            }
            Request::Envelope(envelope) => {
                if let Some(content) = frames::decode_request(&envelope.request_data)
                    && let Request::AlterPartitionReassignments(request) = content.body
                {
                    self.reassignment_requested(&request, observed);
                }
            }
            _ => {}
        }
    }

    /// Known-issue attribution needs `ReassignmentAccepted` before the commit, and so before the
    /// response. A request therefore counts as accepted if its partition and brokers exist.
    fn reassignment_requested(
        &self,
        request: &AlterPartitionReassignmentsRequest,
        observed: &mut Observed<'_>,
    ) {
        let image = &self.metadata.image;
        for topic in &request.topics {
            for wanted in &topic.partitions {
                let partition = TopicPartition::new(topic.name.as_str(), wanted.partition_index);
                if let (Some(was), Some(target)) = (image.partition(&partition), &wanted.replicas)
                    && target.iter().all(|id| image.brokers.contains_key(id))
                {
                    // Kafka keeps the previous list if the new one is empty.
                    let keeps_removing = was.replicas.iter().all(|id| target.contains(id));
                    let keeps_adding = target.iter().all(|id| was.replicas.contains(id));
                    let is_contradicted = (keeps_removing && !was.removing_replicas.is_empty())
                        || (keeps_adding
                            && was.adding_replicas.iter().any(|id| !target.contains(id)));
                    let event = ControllerEvent::ReassignmentAccepted {
                        partition,
                        target: target[..].into(),
                        is_contradicted,
                    };
                    observed.emit(BrokerEvent::Controller(event));
                }
            }
        }
    }

    /// Emits the new high watermark, and this controller's decisions that it commits.
    pub fn commit(&mut self, end: Offset, log: &MetadataLogCopy, observed: &mut Observed<'_>) {
        let mut changes = self.replay(end, log).unwrap_or_else(|error| {
            observed.gaps.push(format!("in the metadata log: {error}"));
            Vec::new()
        });
        let epoch = ControllerEpoch(self.active_epoch.unwrap_or_default().0);
        let emit = &mut |event| observed.emit(event);
        // `partition-epoch-fencing` compares an accepted request with the state before the commit.
        for accepted in changes.extract_if(.., |change| {
            matches!(change, MetadataChange::Event(ControllerEvent::IsrAccepted { .. }))
        }) {
            broker::report_metadata_change(accepted, epoch, emit);
        }
        emit(BrokerEvent::Raft(RaftEvent::HighWatermarkMoved(end)));
        for change in changes {
            broker::report_metadata_change(change, epoch, emit);
        }
    }

    fn replay(
        &mut self,
        end: Offset,
        log: &MetadataLogCopy,
    ) -> Result<Vec<MetadataChange>, Malformed> {
        if let Some(snapshot) = &log.latest_snapshot
            && snapshot.id.offset > self.next_offset
        {
            self.next_offset = snapshot.id.offset;
            let records =
                Vec::from_iter(snapshot.records.iter().filter(|value| is_tracked(value)).cloned());
            self.metadata.image.load_snapshot(&records, &mut MetadataDelta::default())?;
        }

        let mut own_changes = Vec::new();
        for batch in log.batches_from(self.next_offset) {
            if batch.end().offset > end {
                break;
            }
            self.next_offset = batch.end().offset;
            for value in batch.decode().records.iter().filter(|value| is_tracked(value)) {
                let changes = self.metadata.replay(&MetadataRecord::decode(value)?);
                if self.active_epoch == Some(batch.end().epoch) {
                    own_changes.extend(changes);
                }
            }
        }
        Ok(own_changes)
    }
}

/// No invariant depends on quotas, ACLs or credentials. A record's type follows its frame version.
fn is_tracked(record: &[u8]) -> bool {
    const SCRAM_CREDENTIAL: u8 = 11;
    const CLIENT_QUOTA: u8 = 14;
    const ACL: u8 = 18;
    const REMOVE_ACL: u8 = 19;
    const REMOVE_SCRAM_CREDENTIAL: u8 = 22;
    !matches!(
        record,
        [_, SCRAM_CREDENTIAL | CLIENT_QUOTA | ACL | REMOVE_ACL | REMOVE_SCRAM_CREDENTIAL, ..]
    )
}
