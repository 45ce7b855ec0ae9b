//! A client's connections, its requests in flight, and the metadata that it has received.

use std::collections::{BTreeMap, VecDeque};

use kafka_client::event::KafkaClientEvent::{self, *};
use kafka_client::event::RequestFailure;
use kafka_client::{ClientConfig, coordinator_connection};
use kafka_proxy::frames::{TopicNames, expects_response};
use kafka_wire::id::{BrokerId, TopicPartition, Uuid};
use kafka_wire::{Api, Request, Response, messages as m};
use machine::{Conn, Duration, Instant};

use crate::clients::parts_of;
use crate::observe::wire::KafkaMessage;

/// The default `retry.backoff.max.ms`, after which a client that needs metadata tries to get it.
const METADATA_BACKOFF_MAX: Duration = Duration::from_secs(1);

/// The `key_type` of a FindCoordinator request for a group.
const GROUP_KEY_TYPE: i8 = 0;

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
    /// When a connection was lost, which makes a client refresh its metadata, until it asks.
    needs_metadata_since: Option<Instant>,
}

#[derive(Default)]
struct Connection {
    address: String,
    /// The client's node id for this connection, until the first response arrives.
    attempt: Option<BrokerId>,
    /// The unanswered requests with their send times, oldest first.
    in_flight: VecDeque<(Api, Instant)>,
    /// Whether `MetadataAwaitsConnection` has been reported for the attempt.
    is_awaited: bool,
    /// Whether this step's last write ended in the middle of a request.
    has_partial_write: bool,
}

impl Network {
    fn broker_at(&self, address: &str) -> BrokerId {
        self.brokers.get(address).copied().unwrap_or(BrokerId::NONE)
    }

    fn add_broker(&mut self, id: BrokerId, host: &str, port: i32) {
        self.brokers.insert(format!("{host}:{port}"), id);
    }

    fn has_connection_to(&self, address: &str) -> bool {
        self.connections.values().any(|open| open.address == address)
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
        let connection = Connection { address, attempt: Some(to), ..Connection::default() };
        self.connections.insert(conn, connection);
    }

    /// Called before [`Self::on_message`], if the write completes a request.
    pub fn on_write(&mut self, conn: Conn) {
        self.connections.entry(conn).and_modify(|open| open.has_partial_write = true);
    }

    /// Reports the waits of an idle client that are the causes of known issues.
    pub fn report_waits(
        &mut self,
        config: &ClientConfig,
        now: Instant,
        events: &mut Vec<KafkaClientEvent>,
    ) {
        let (producer, _) = parts_of(config);
        let has_acks_zero = producer.is_some_and(|producer| producer.acks == 0);
        let awaits_metadata =
            self.needs_metadata_since.is_some_and(|since| now > since + METADATA_BACKOFF_MAX)
                && self.brokers.keys().any(|address| !self.has_connection_to(address));
        for open in self.connections.values_mut() {
            let Some(&to) = self.brokers.get(&open.address) else { continue };
            if std::mem::take(&mut open.has_partial_write) && has_acks_zero {
                events.push(SendBufferFilled { to });
            }
            if awaits_metadata && open.attempt == Some(to) && !open.is_awaited {
                open.is_awaited = true;
                events.push(MetadataAwaitsConnection { to });
            }
        }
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

        self.needs_metadata_since.get_or_insert(now);
        if let Some(to) = closed.attempt {
            events.push(ConnectionAttemptEnded { to });
        }
        if closed.in_flight.iter().any(|(api, _)| *api == Api::JoinGroup) {
            events.push(JoinGroupEnded);
        }

        // The close counts as a timeout if the oldest request was overdue.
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
        connection.has_partial_write = false;
        if request.api() == Api::Metadata {
            self.needs_metadata_since = None;
        }

        let mut sent_at = now;
        if message.response_frame.is_some() {
            if let Some(to) = connection.attempt.take() {
                events.push(ConnectionAttemptEnded { to });
            }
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
        match (request, response) {
            (_, Response::Metadata(body)) => {
                for node in &body.brokers {
                    self.add_broker(node.node_id, &node.host, node.port);
                }
            }
            (_, Response::Produce(body)) => {
                for node in &body.node_endpoints {
                    self.add_broker(node.id, &node.host, node.port);
                }
            }
            (_, Response::Fetch(body)) => {
                for node in &body.node_endpoints {
                    self.add_broker(node.id, &node.host, node.port);
                }
            }
            (Request::FindCoordinator(asked), Response::FindCoordinator(body)) => {
                let (id, host, port) = match body.coordinators.first() {
                    Some(node) => (node.node_id, &node.host, node.port),
                    None => (body.node_id, &body.host, body.port),
                };
                if id == BrokerId::NONE {
                    return;
                }
                self.add_broker(id, host, port);
                if asked.key_type == GROUP_KEY_TYPE {
                    self.new_coordinator = Some(id);
                }
            }
            _ => {}
        }
    }
}

/// An event describes one topic, but a producer that commits offsets also looks up its input.
fn report_metadata(body: &m::MetadataResponse, from: BrokerId, events: &mut Vec<KafkaClientEvent>) {
    let broker_ids = body.brokers.iter().map(|broker| broker.node_id);
    if body.topics.is_empty() {
        let brokers = broker_ids.clone().collect();
        events.push(MetadataReceived { from, brokers, count: 0, leaders: [].into() });
    }
    for topic in &body.topics {
        let name = topic.name.as_ref().map_or("", |name| name.as_str());
        let online = topic.partitions.iter().filter(|entry| entry.leader_id != BrokerId::NONE);
        let leaders = online
            .map(|entry| (TopicPartition::new(name, entry.partition_index), entry.leader_id))
            .collect();
        let count = topic.partitions.len() as u32;
        let brokers = broker_ids.clone().collect();
        events.push(MetadataReceived { from, brokers, count, leaders });
    }
}
