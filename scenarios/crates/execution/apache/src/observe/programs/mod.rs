//! Tells the black-box checks what `java` clients, tools and the plug-ins of servers request.

mod admin;
mod responses;

use std::collections::BTreeMap;

use history::{NodeEvent, ProgramEvent, RealEvent, RequestId, SentRecord};
use kafka_proxy::frames::{self, TopicNames};
use kafka_wire::id::{Offset, ProducerIdAndEpoch, TopicPartition, TransactionResult};
use kafka_wire::produce::{ProduceRequest, ProduceResponse};
use kafka_wire::record_batch::{RecordBatchHeader, decompress_records};
use kafka_wire::{Api, Request, Response, error};
use machine::Conn;
use process::Activity;
use report::rule::Rule;

use super::observer::{Observed, Observer, Role};
use super::offsets::commit_of;
use super::wire::KafkaMessage;
use crate::clients::batch_of;

/// The requests that can change topics, records, group offsets or a consumer group's members.
const DECODED_APIS: [Api; 17] = [
    Api::Produce,
    Api::EndTxn,
    Api::OffsetCommit,
    Api::TxnOffsetCommit,
    Api::Metadata,
    Api::CreateTopics,
    Api::DeleteTopics,
    Api::CreatePartitions,
    Api::AlterPartitionReassignments,
    Api::AlterConfigs,
    Api::IncrementalAlterConfigs,
    Api::ElectLeaders,
    Api::DeleteRecords,
    Api::DeleteGroups,
    Api::OffsetDelete,
    Api::JoinGroup,
    Api::ConsumerGroupHeartbeat,
];

/// The unanswered requests on one connection, by correlation id.
#[derive(Default)]
struct InFlight {
    records: BTreeMap<i32, Vec<SentRecord>>,
    other_requests: BTreeMap<i32, RequestId>,
}

#[derive(Default)]
pub struct ProgramObserver {
    /// The Kafka connections of programs and plug-ins, by node.
    connections: BTreeMap<String, BTreeMap<Conn, InFlight>>,
    decoder: Decoder,
    has_streams_group: bool,
}

#[derive(Default)]
struct Decoder {
    names: TopicNames,
    records_sent: u64,
    last_request: RequestId,
    events: Vec<ProgramEvent>,
}

impl Observer for ProgramObserver {
    fn invariants(&self) -> &'static [Rule] {
        &[]
    }

    fn on_activity(&mut self, activity: &Activity, observed: &mut Observed<'_>) {
        if *activity == Activity::Started {
            self.connections.insert(observed.node.to_owned(), BTreeMap::new());
        }
    }

    fn on_message(&mut self, message: &KafkaMessage, observed: &mut Observed<'_>) {
        let Some(api) = message.api() else { return };
        let Some(connections) = self.connections.get_mut(observed.node) else { return };
        if message.is_server {
            // A broker writes to a dead-letter topic without asking for its id.
            if api == Api::CreateTopics
                && let Some(response) = message.response()
            {
                self.decoder.names.learn(response);
            }
            return;
        }

        self.has_streams_group |= api == Api::StreamsGroupHeartbeat;
        // Unlike other protocols, Kafka clients start with ApiVersions.
        if api == Api::ApiVersions && is_from_program(message, observed.role) {
            connections.entry(message.conn).or_default();
        }
        let decoded = match (api, connections.get_mut(&message.conn)) {
            (Api::Envelope, _) if self.has_streams_group => self.decoder.on_envelope(message),
            (_, Some(in_flight)) if DECODED_APIS.contains(&api) => {
                self.decoder.on_message(message, in_flight)
            }
            _ => return,
        };
        if decoded.is_none() {
            observed.gaps.push(format!("its {api:?} message cannot be interpreted"));
        }
        for event in self.decoder.events.drain(..) {
            if admin::sets_log_append_time(&event) {
                observed.gaps.push("it sets `LogAppendTime`, which is not supported".to_owned());
            }
            observed.emit(NodeEvent::Real(RealEvent::Program(Box::new(event))));
        }
    }
}

/// The topics that a server asks for by itself must still match its configuration. It then uses
/// its node id as the client id.
fn is_from_program(message: &KafkaMessage, role: &Role) -> bool {
    match role {
        Role::Java(_) => true,
        Role::Kafka(_) => message.client_id().is_some_and(|id| id.parse::<i32>().is_err()),
        Role::Client(_) | Role::ZooKeeper(_) => false,
    }
}

/// Each method returns `None` if a message cannot be interpreted.
impl Decoder {
    fn on_message(&mut self, message: &KafkaMessage, in_flight: &mut InFlight) -> Option<()> {
        let request = message.request()?;
        let id = message.decoded_request()?.correlation_id;
        let is_response = message.response_frame.is_some();
        match request {
            Request::Produce(_) if is_response => {
                let Response::Produce(response) = message.response()? else { return None };
                self.on_acknowledged(&in_flight.records.remove(&id)?, response);
            }
            Request::Produce(body) => _ = in_flight.records.insert(id, self.on_produce(body)?),
            Request::EndTxn(body) => {
                use TransactionResult::{Abort, Commit};
                let producer =
                    ProducerIdAndEpoch { id: body.producer_id.0, epoch: body.producer_epoch };
                if is_response {
                    let Response::EndTxn(response) = message.response()? else { return None };
                    if response.error_code == error::NONE {
                        let result = if body.committed { Commit } else { Abort };
                        self.events.push(ProgramEvent::TransactionEnded(producer, result));
                    }
                } else if body.committed {
                    self.events.push(ProgramEvent::CommitRequested(producer));
                }
            }
            Request::JoinGroup(_) | Request::ConsumerGroupHeartbeat(_) if is_response => {}
            Request::JoinGroup(body) => {
                self.events.push(ProgramEvent::JoinRequested(body.group_id.to_string()));
            }
            Request::ConsumerGroupHeartbeat(body) => {
                if body.member_epoch == 0 {
                    self.events.push(ProgramEvent::JoinRequested(body.group_id.to_string()));
                }
            }
            _ if is_response => {
                let sent = in_flight.other_requests.remove(&id)?;
                match message.response()? {
                    response @ Response::Metadata(_) => self.names.learn(response),
                    response => {
                        self.events.extend(responses::events_of(sent, response, &self.names))
                    }
                }
            }
            _ => _ = in_flight.other_requests.insert(id, self.on_other_request(request)?),
        }
        Some(())
    }

    fn on_other_request(&mut self, request: &Request) -> Option<RequestId> {
        self.last_request.0 += 1;
        let id = self.last_request;
        if let Some(commit) = commit_of(request, &self.names) {
            let transaction = match request {
                Request::TxnOffsetCommit(body) => {
                    Some(ProducerIdAndEpoch { id: body.producer_id.0, epoch: body.producer_epoch })
                }
                _ => None,
            };
            self.events.push(ProgramEvent::OffsetsSent { request: id, commit, transaction });
        }
        self.events.extend(admin::events_of(id, request, &self.names)?);
        Some(id)
    }

    /// The coordinator of a streams group creates the topics of its topology (KIP-1071).
    fn on_envelope(&mut self, message: &KafkaMessage) -> Option<()> {
        if message.response_frame.is_none()
            && let Request::Envelope(envelope) = message.request()?
            && let Some(inner) = frames::decode_request(&envelope.request_data)
            && inner.body.api() == Api::CreateTopics
        {
            self.on_other_request(&inner.body)?;
        }
        Some(())
    }

    fn on_produce(&mut self, request: &ProduceRequest) -> Option<Vec<SentRecord>> {
        let mut sent = Vec::new();
        for data in request.partitions.iter() {
            let topic = self.names.resolve(&data.topic, data.topic_id);
            if topic.is_empty() {
                return None;
            }
            let header = RecordBatchHeader::read(&data.records).ok()?;
            let producer =
                ProducerIdAndEpoch { id: header.producer_id, epoch: header.producer_epoch };
            for (_, contents) in decompress_records(&data.records).ok()? {
                self.records_sent += 1;
                let record = SentRecord {
                    partition: TopicPartition::new(topic, data.partition),
                    number: self.records_sent,
                    acks: request.acks,
                    transaction: header.is_transactional().then_some(producer),
                };
                self.events.push(ProgramEvent::Sent(record.clone(), batch_of(contents).0));
                sent.push(record);
            }
        }
        Some(sent)
    }

    fn on_acknowledged(&mut self, sent: &[SentRecord], response: &ProduceResponse) {
        for data in response.partitions.iter() {
            if data.error_code != error::NONE || data.base_offset == Offset::UNKNOWN {
                continue;
            }
            let topic = self.names.resolve(&data.topic, data.topic_id);
            let partition = TopicPartition::new(topic, data.partition);
            let records = sent.iter().filter(|record| record.partition == partition).cloned();
            for (offset, record) in (data.base_offset.0..).map(Offset).zip(records) {
                self.events.push(ProgramEvent::Acknowledged { record, offset });
            }
        }
    }
}
