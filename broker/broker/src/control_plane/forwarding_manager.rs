//! Requests that a broker sends to the controller on behalf of clients, over a single channel:
//! forwarded client requests (`ForwardingManager`, KIP-590), automatic topic creation
//! (`AutoTopicCreationManager`) and producer id allocation (`RPCProducerIdManager`, KIP-730).

use std::collections::VecDeque;

use bytes::Bytes;
use kafka_wire::messages as m;
use kafka_wire::{Api, Request, Response, decode_response, encode_request, error};
use m::create_topics_request::CreatableTopic;
use machine::Duration;

use super::node_to_controller_channel_manager::{
    ControllerNodeProvider, NodeToControllerChannelManager,
};
use crate::admin::{ConfigChanges, topics_to_delete};
use crate::config::KafkaConfig;
use crate::event::BrokerContext;
use crate::kafka_broker::KafkaBroker;
use crate::replica::RequestId;

const RETRY_TIMEOUT: Duration = Duration::from_secs(60);
/// `User:ANONYMOUS`, as serialized by `DefaultKafkaPrincipalBuilder`.
const ANONYMOUS: &[u8] = b"\0\0\x05User\x0aANONYMOUS\0\0";

pub struct ForwardingManager {
    pub channel: NodeToControllerChannelManager,
    /// One completion handler per request in the channel.
    handlers: VecDeque<CompletionHandler>,
}

enum CompletionHandler {
    /// A client's request, with its version.
    Forwarded(RequestId, Box<Request>, i16),
    AutoTopicCreation(m::TopicName),
    ProducerIds,
}

impl ForwardingManager {
    pub fn new(config: &KafkaConfig) -> Self {
        let channel = NodeToControllerChannelManager::new(config, Some(RETRY_TIMEOUT));
        Self { channel, handlers: VecDeque::new() }
    }

    pub fn forward_request(
        &mut self,
        id: RequestId,
        request: Box<Request>,
        version: i16,
        cx: &BrokerContext<'_>,
    ) {
        self.channel.send_request(envelope(&request, version), cx.now());
        self.handlers.push_back(CompletionHandler::Forwarded(id, request, version));
    }

    /// The result is ignored, because clients retry until the topic exists.
    pub fn create_topic(
        &mut self,
        topic: CreatableTopic,
        config: &KafkaConfig,
        cx: &BrokerContext<'_>,
    ) {
        use CompletionHandler::AutoTopicCreation;
        if self
            .handlers
            .iter()
            .any(|handler| matches!(handler, AutoTopicCreation(of) if *of == topic.name))
        {
            return;
        }
        self.handlers.push_back(AutoTopicCreation(topic.name.clone()));
        let request = m::CreateTopicsRequest::default()
            .with_topics(vec![topic])
            .with_timeout_ms(i32::try_from(config.request_timeout.as_millis()).unwrap_or(i32::MAX));
        let version = self.channel.versions.latest(Api::CreateTopics);
        self.channel.send_request(envelope(&request.into(), version), cx.now());
    }

    pub fn allocate_producer_ids(&mut self, broker: &KafkaBroker, cx: &BrokerContext<'_>) {
        let request = m::AllocateProducerIdsRequest::default()
            .with_broker_id(broker.config.id)
            .with_broker_epoch(broker.epoch().0);
        self.channel.send_request(request.into(), cx.now());
        self.handlers.push_back(CompletionHandler::ProducerIds);
    }

    /// Returns whether a request was completed.
    pub fn poll(
        &mut self,
        controller: ControllerNodeProvider<'_>,
        broker: &mut KafkaBroker,
        cx: &mut BrokerContext<'_>,
    ) -> bool {
        let Some(response) = self.channel.poll(controller, broker, cx) else { return false };
        match self.handlers.pop_front().expect("every request has a handler") {
            CompletionHandler::Forwarded(id, request, version) => {
                let response = match response {
                    Some(Response::Envelope(envelope)) => {
                        let frame = envelope.response_data.unwrap_or_default();
                        decode_response(frame, request.api(), version)
                            .map_err(|_| error::UNKNOWN_SERVER_ERROR)
                    }
                    _ => Err(error::REQUEST_TIMED_OUT),
                };
                let response = response.unwrap_or_else(|code| error_response(&request, code));
                broker.socket_server.send_response(id, &response, cx);
            }
            CompletionHandler::AutoTopicCreation(_) => {}
            CompletionHandler::ProducerIds => {
                let block = match response {
                    Some(Response::AllocateProducerIds(block))
                        if block.error_code == error::NONE =>
                    {
                        let start = block.producer_id_start.0;
                        start..start.saturating_add(block.producer_id_len.into())
                    }
                    _ => 0..0,
                };
                broker.add_producer_ids(block, cx);
            }
        }
        true
    }
}

/// Wraps a request in an Envelope. The client's id and address do not matter, because authorization
/// is not simulated.
fn envelope(request: &Request, version: i16) -> Request {
    m::EnvelopeRequest::default()
        .with_request_data(encode_request(request, version, 0, "").slice(4..))
        .with_request_principal(Some(Bytes::from_static(ANONYMOUS)))
        .with_client_host_address(Bytes::from_static(&[0; 4]))
        .into()
}

/// The response to a forwarded request that failed as a whole (`getErrorResponse`).
fn error_response(request: &Request, code: i16) -> Response {
    /// Builds one result per resource, copying the given fields from the request.
    macro_rules! each {
        ($kind:ident.$results:ident, $all:expr, |$requested:ident| $($to:ident = $from:expr),*) => {{
            let mut response = m::$kind::default();
            response.$results.resize_with($all.len(), Default::default);
            for (result, $requested) in response.$results.iter_mut().zip(&$all) {
                result.error_code = code;
                result.error_message = None;
                $(result.$to = $from.clone().into();)*
            }
            response.into()
        }};
    }
    macro_rules! whole {
        ($kind:ident) => {
            m::$kind::default().with_error_code(code).with_error_message(None).into()
        };
    }
    let failures = std::iter::repeat(Err::<(), _>(code.into()));
    match request {
        Request::CreateTopics(body) => {
            each!(CreateTopicsResponse.topics, body.topics, |requested| name = requested.name)
        }
        Request::DeleteTopics(body) => {
            each!(
                DeleteTopicsResponse.responses,
                topics_to_delete(body),
                |requested| name = requested.name,
                topic_id = requested.topic_id
            )
        }
        Request::CreatePartitions(body) => {
            each!(CreatePartitionsResponse.results, body.topics, |requested| name = requested.name)
        }
        Request::AlterConfigs(body) => ConfigChanges::from(body).response(failures),
        Request::IncrementalAlterConfigs(body) => ConfigChanges::from(body).response(failures),
        Request::ElectLeaders(_) => m::ElectLeadersResponse::default().with_error_code(code).into(),
        Request::AlterPartitionReassignments(_) => whole!(AlterPartitionReassignmentsResponse),
        Request::ListPartitionReassignments(_) => whole!(ListPartitionReassignmentsResponse),
        Request::DescribeQuorum(_) => whole!(DescribeQuorumResponse),
        Request::AddRaftVoter(_) => whole!(AddRaftVoterResponse),
        Request::RemoveRaftVoter(_) => whole!(RemoveRaftVoterResponse),
        Request::UpdateFeatures(_) => whole!(UpdateFeaturesResponse),
        Request::UnregisterBroker(_) => whole!(UnregisterBrokerResponse),
        Request::UnregisterController(_) => whole!(UnregisterControllerResponse),
        other => unreachable!("{} is not forwarded", other.api().name()),
    }
}
