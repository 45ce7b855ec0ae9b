//! A client's connections, its requests in flight, and the metadata that it has received.

use std::collections::{BTreeMap, VecDeque};

use kafka_client::event::KafkaClientEvent::{self, *};
use kafka_client::event::RequestFailure;
use kafka_client::{ClientConfig, coordinator_connection};
use kafka_proxy::frames::{TopicNames, expects_response};
use kafka_wire::id::{BrokerId, TopicPartition, Uuid};
use kafka_wire::{Api, Request, Response, messages as m};
use machine::{Conn, Instant};

use crate::clients::parts_of;
use crate::observe::wire::KafkaMessage;

/// A request that a client has just sent, or whose response it has just read.
pub struct Exchange<'a> {
    pub conn: Conn,
    pub correlation_id: i32,
    /// `NONE` for a bootstrap address that no metadata has listed.
    pub broker: BrokerId,
    pub sent_at: Instant,
    pub request: &'a Request,
    pub response: Option<&'a Response>,
    pub names: &'a TopicNames,
}

impl Exchange<'_> {
    pub fn partition(&self, topic: &str, id: Uuid, number: i32) -> TopicPartition {
        TopicPartition::new(self.names.resolve(topic, id), number)
    }
}

#[derive(Default)]
pub struct Network {
    connections: BTreeMap<Conn, Connection>,
    /// Keyed by `host:port`.
    brokers: BTreeMap<String, BrokerId>,
    names: TopicNames,
    /// The group coordinator that the client has just found, and will connect to next.
    new_coordinator: Option<BrokerId>,
}

struct Connection {
    address: String,
    /// The client's node id for this connection, until the first response arrives.
    attempt: Option<BrokerId>,
    /// The unanswered requests with their send times, oldest first.
    in_flight: VecDeque<(Api, Instant)>,
}

impl Network {
    fn broker_at(&self, address: &str) -> BrokerId {
        self.brokers.get(address).copied().unwrap_or(BrokerId::NONE)
    }

    pub fn open(
        &mut self,
        conn: Conn,
        address: &str,
        config: &ClientConfig,
        events: &mut Vec<KafkaClientEvent>,
    ) {
        let broker = self.broker_at(address);
        let coordinator = self.new_coordinator.take_if(|id| *id == broker);
        let to = coordinator.map_or(broker, coordinator_connection);
        let has_timeout = config.release.clients.has_connection_setup_timeout;
        events.push(ConnectionAttemptBegan { to, has_timeout });
        let address = address.to_owned();
        let in_flight = VecDeque::new();
        self.connections.insert(conn, Connection { address, attempt: Some(to), in_flight });
    }

    /// Returns why the requests in flight on this connection have failed.
    pub fn close(
        &mut self,
        conn: Conn,
        config: &ClientConfig,
        now: Instant,
        events: &mut Vec<KafkaClientEvent>,
    ) -> RequestFailure {
        let Some(closed) = self.connections.remove(&conn) else {
            return RequestFailure::Disconnected;
        };
        events.extend(closed.attempt.map(|to| ConnectionAttemptEnded { to }));
        if closed.in_flight.iter().any(|(api, _)| *api == Api::JoinGroup) {
            events.push(JoinGroupEnded);
        }
        let has_timed_out = closed.in_flight.front().is_some_and(|&(api, sent_at)| {
            let timeout = match parts_of(config) {
                (_, Some(consumer)) if api != Api::Produce => consumer.request_timeout,
                (Some(producer), _) => producer.request_timeout,
                _ => return false,
            };
            now >= sent_at + timeout
        });
        if has_timed_out { RequestFailure::TimedOut } else { RequestFailure::Disconnected }
    }

    /// Returns `None` if the message cannot be decoded.
    pub fn on_message<'a>(
        &'a mut self,
        message: &'a KafkaMessage,
        now: Instant,
        events: &mut Vec<KafkaClientEvent>,
    ) -> Option<Exchange<'a>> {
        let conn = message.conn;
        let connection = self.connections.get_mut(&conn)?;
        let request = message.request()?;
        let mut sent_at = now;
        if message.response_frame.is_some() {
            events.extend(connection.attempt.take().map(|to| ConnectionAttemptEnded { to }));
            (_, sent_at) = connection.in_flight.pop_front()?;
            self.learn(request, message.response()?);
        } else if expects_response(request) {
            connection.in_flight.push_back((request.api(), now));
        }
        let broker = self.broker_at(&self.connections.get(&conn)?.address);
        let response = message.response();
        // The client ignores a response without brokers.
        if let Some(Response::Metadata(body)) = response
            && !body.brokers.is_empty()
        {
            report_metadata(body, broker, events);
        }
        let correlation_id = message.decoded_request()?.correlation_id;
        let names = &self.names;
        Some(Exchange { conn, correlation_id, broker, sent_at, request, response, names })
    }

    /// Records the topic ids and broker addresses in a response.
    fn learn(&mut self, request: &Request, response: &Response) {
        self.names.learn(response);
        let mut add = |id, host: &str, port| _ = self.brokers.insert(format!("{host}:{port}"), id);
        match (request, response) {
            (_, Response::Metadata(body)) => {
                body.brokers.iter().for_each(|node| add(node.node_id, &node.host, node.port));
            }
            (_, Response::Produce(body)) => {
                body.node_endpoints.iter().for_each(|node| add(node.id, &node.host, node.port));
            }
            (_, Response::Fetch(body)) => {
                body.node_endpoints.iter().for_each(|node| add(node.id, &node.host, node.port));
            }
            (Request::FindCoordinator(asked), Response::FindCoordinator(body)) => {
                let (id, host, port) = match body.coordinators.first() {
                    Some(node) => (node.node_id, &node.host, node.port),
                    None => (body.node_id, &body.host, body.port),
                };
                add(id, host, port);
                let is_for_group = asked.key_type == 0;
                if is_for_group && id.0 >= 0 {
                    self.new_coordinator = Some(id);
                }
            }
            _ => {}
        }
    }
}

/// An event describes one topic, but a producer that commits offsets also looks up its input.
fn report_metadata(body: &m::MetadataResponse, from: BrokerId, events: &mut Vec<KafkaClientEvent>) {
    let brokers = || body.brokers.iter().map(|broker| broker.node_id).collect();
    if body.topics.is_empty() {
        events.push(MetadataReceived { from, brokers: brokers(), count: 0, leaders: [].into() });
    }
    for topic in &body.topics {
        let name = topic.name.as_ref().map_or("", |name| name.as_str());
        let online = topic.partitions.iter().filter(|entry| entry.leader_id != BrokerId::NONE);
        let leaders = online
            .map(|entry| (TopicPartition::new(name, entry.partition_index), entry.leader_id))
            .collect();
        let count = topic.partitions.len() as u32;
        events.push(MetadataReceived { from, brokers: brokers(), count, leaders });
    }
}
