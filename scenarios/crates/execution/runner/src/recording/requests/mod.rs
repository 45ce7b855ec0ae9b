//! Records the requests of a run with their responses. Like a client's debug log, it shows what the
//! sender saw: a response that was lost on the way is missing.

mod description;
mod kafka;
mod zookeeper;

use std::ops::RangeInclusive;
use std::sync::Arc;

use bytes::Bytes;
use history::NodeEvent;
use kafka_proxy::frames::TopicNames;
use machine::{CloseReason, Duration, Input, Instant, Peer, SortedMap};
use report::requests::{Exchange, RequestLog};
use world::{NodeId, Output, Step};

use crate::deploy::Deployment;
use crate::recording::client_connection::{ClientConnection, ConnectionEnd, Header};
use description::{Body, Describer, SentRequest};

/// A response that takes longer than this is not similar to a prompt one. It exceeds the usual wait
/// of a fetch without records.
const SLOW_RESPONSE: Duration = Duration::from_secs(1);
/// The maximum number of exchanges in an HTML report.
const REPORTED_EXCHANGES_MAX: usize = 3_000;

/// Which requests to record.
#[derive(Clone, Debug)]
pub struct RequestFilter {
    /// The period in which a request must have been in flight.
    pub period: RangeInclusive<Instant>,
    /// The senders or receivers; empty for all.
    pub nodes: Vec<String>,
    /// The partitions, such as `orders-0`, or whole topics; empty for all.
    pub partitions: Vec<String>,
    /// The API names, in any case; empty for all.
    pub apis: Vec<String>,
    /// Whether one exchange stands for the similar ones that follow it.
    pub merges_repeats: bool,
    pub exchanges_max: usize,
}

impl RequestFilter {
    /// All requests, in a size that suits an HTML report.
    pub fn for_report() -> Self {
        Self {
            period: Instant::ZERO..=Instant::NEVER,
            nodes: Vec::new(),
            partitions: Vec::new(),
            apis: Vec::new(),
            merges_repeats: true,
            exchanges_max: REPORTED_EXCHANGES_MAX,
        }
    }

    /// Whether one of [`Self::partitions`] is this partition or its topic.
    pub fn selects_partition(&self, partition: &str) -> bool {
        let topic = partition.rsplit_once('-').map(|(topic, _)| topic);
        self.partitions.iter().any(|wanted| wanted == partition || Some(&**wanted) == topic)
    }
}

/// A request that awaits its response.
struct PendingRequest {
    sent: Instant,
    body: Body,
    header: Option<Header>,
}

/// The connection that a node opened to a server.
struct Connection {
    server: String,
    started: Instant,
    is_open: bool,
    is_zookeeper: bool,
    frames: ClientConnection<PendingRequest>,
}

/// How an exchange ended.
enum Ending {
    Response(Body),
    NoResponseExpected,
    Failure(&'static str),
}

/// Exchanges with the same key can be merged.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ExchangeKey {
    sender: NodeId,
    server: String,
    api: &'static str,
}

/// The last exchange between two nodes with one API, which may stand for later ones.
struct LastExchange {
    index: usize,
    is_slow: bool,
}

pub(crate) struct RequestRecorder {
    filter: RequestFilter,
    log: RequestLog,
    connections: SortedMap<ConnectionEnd, Connection>,
    /// The last known listener at each address, as resolved by each node.
    listeners: SortedMap<(NodeId, Arc<str>), (NodeId, &'static str)>,
    last_exchanges: SortedMap<ExchangeKey, LastExchange>,
    topics: TopicNames,
}

impl RequestRecorder {
    pub fn new(filter: RequestFilter) -> Self {
        Self {
            filter,
            log: RequestLog::default(),
            connections: SortedMap::new(),
            listeners: SortedMap::new(),
            last_exchanges: SortedMap::new(),
            topics: TopicNames::default(),
        }
    }

    pub fn on_step(&mut self, step: &Step<NodeEvent>, deployment: &Deployment) {
        let key = |conn: &_| ConnectionEnd::new(step, *conn);
        match &step.input {
            Input::Opened { conn, peer } if !matches!(peer, Peer::Accepted { .. }) => {
                if let Some(connection) = self.connections.get_mut(&key(conn)) {
                    connection.is_open = true;
                    // A successful attempt has no exchange, but ends the series of failed ones.
                    self.last_exchanges.remove(&ExchangeKey {
                        sender: step.node,
                        server: connection.server.clone(),
                        api: Body::CONNECT.api,
                    });
                }
            }
            Input::Received { conn, bytes } => self.received(key(conn), bytes, step.at, deployment),
            Input::Closed { conn, reason } => {
                self.closed(key(conn), describe_close(*reason), Some(step.at), deployment);
            }
            _ => {}
        }

        for output in &step.outputs {
            match output {
                Output::Connecting { conn, address } => {
                    self.connecting(key(conn), address, step.at, deployment);
                }
                Output::Sent { conn, bytes } => self.sent(key(conn), bytes, step.at, deployment),
                Output::Closed { conn } | Output::Aborted { conn } => {
                    let reason = "the sender closed the connection";
                    self.closed(key(conn), reason, Some(step.at), deployment);
                }
                _ => {}
            }
        }
    }

    /// Starts new exchanges for the errors after a scenario step, which may be their cause.
    pub fn on_scenario_step(&mut self) {
        let exchanges = &self.log.exchanges;
        self.last_exchanges.retain(|_, last| exchanges[last.index].errors.is_empty());
    }

    fn connecting(
        &mut self,
        key: ConnectionEnd,
        address: &Arc<str>,
        now: Instant,
        deployment: &Deployment,
    ) {
        let world = &deployment.world;
        let resolved = (key.node, address.clone());
        let listener = world.listener_at(key.node, address);

        // If nothing listens there now, assume the node that last did.
        let listener = listener.or_else(|| self.listeners.get(&resolved).copied());
        if let Some(listener) = listener {
            self.listeners.insert(resolved, listener);
        }

        // ZooKeeper servers exchange one-way messages with each other, not requests.
        if deployment.servers.contains(&key.node) {
            return;
        }

        let server = match listener {
            Some((node, _)) => Some(node),
            None => only_node_at(key.node, address, deployment),
        };
        // Guests have their own protocols, and an unknown server of a guest may be another guest.
        if deployment.guests.contains(&server.unwrap_or(key.node)) {
            return;
        }
        let is_zookeeper = server.is_some_and(|node| deployment.servers.contains(&node));
        let connection = Connection {
            server: server.map_or(&**address, |node| world.name_of(node)).to_owned(),
            started: now,
            is_open: false,
            is_zookeeper,
            frames: if is_zookeeper {
                ClientConnection::zookeeper()
            } else {
                ClientConnection::kafka()
            },
        };
        self.connections.insert(key, connection);
    }

    fn sent(&mut self, key: ConnectionEnd, bytes: &Bytes, now: Instant, deployment: &Deployment) {
        let Some(connection) = self.connections.get_mut(&key) else { return };
        let mut unanswered = Vec::new();
        connection.frames.decoder.push_from_client(bytes);
        while let Some(frame) = connection.frames.next_request() {
            let decoded = if connection.is_zookeeper {
                zookeeper::request(frame)
            } else {
                kafka::request(frame.bytes)
            };
            let Some(SentRequest { id, body, header, expects_response }) = decoded else {
                continue;
            };
            let request = PendingRequest { sent: now, body, header };
            if expects_response {
                connection.frames.decoder.expect_response(id, request);
            } else {
                unanswered.push(request);
            }
        }

        for PendingRequest { sent, body, .. } in unanswered {
            let server = self.connections[&key].server.clone();
            let ending = Ending::NoResponseExpected;
            self.add(key.node, server, (sent, Some(now)), &body, &ending, deployment);
        }
    }

    fn received(
        &mut self,
        key: ConnectionEnd,
        bytes: &Bytes,
        now: Instant,
        deployment: &Deployment,
    ) {
        let Some(connection) = self.connections.get_mut(&key) else { return };
        let mut answered = Vec::new();
        connection.frames.decoder.push_from_server(bytes);
        while let Some((frame, request)) = connection.frames.next_response() {
            let Some(request) = request else { continue };
            let value = match request.header {
                Some(header) => kafka::response(frame.bytes, header, &mut self.topics),
                None => zookeeper::response(frame),
            };
            let ending = match value {
                Some(value) => Ending::Response(Body { value, ..request.body }),
                None => Ending::Failure("the response is malformed"),
            };
            answered.push((request, ending));
        }

        for (PendingRequest { sent, body, .. }, ending) in answered {
            let server = self.connections[&key].server.clone();
            self.add(key.node, server, (sent, Some(now)), &body, &ending, deployment);
        }
    }

    fn closed(
        &mut self,
        key: ConnectionEnd,
        reason: &'static str,
        now: Option<Instant>,
        deployment: &Deployment,
    ) {
        let Some(Connection { server, started, is_open, frames, .. }) =
            self.connections.remove(&key)
        else {
            return;
        };
        let ending = Ending::Failure(reason);
        if !is_open {
            self.add(key.node, server, (started, now), &Body::CONNECT, &ending, deployment);
            return;
        }
        for PendingRequest { sent, body, .. } in frames.decoder.into_in_flight() {
            self.add(key.node, server.clone(), (sent, now), &body, &ending, deployment);
        }
    }

    fn add(
        &mut self,
        sender: NodeId,
        server: String,
        (sent, ended): (Instant, Option<Instant>),
        request: &Body,
        ending: &Ending,
        deployment: &Deployment,
    ) {
        let filter = &self.filter;
        let from = deployment.world.name_of(sender);
        let is_selected = sent <= *filter.period.end()
            && ended.is_none_or(|at| at >= *filter.period.start())
            && (filter.nodes.is_empty()
                || filter.nodes.iter().any(|node| node == from || *node == server))
            && (filter.apis.is_empty()
                || filter.apis.iter().any(|api| api.eq_ignore_ascii_case(request.api)));
        if !is_selected {
            return;
        }

        let response = if let Ending::Response(body) = ending { Some(&body.value) } else { None };
        let describer = Describer { topics: &self.topics, deployment };
        let mut summary = describer.summarise(&request.value, response);
        if !filter.partitions.is_empty()
            && !summary.partitions.iter().any(|partition| filter.selects_partition(partition))
        {
            return;
        }

        if let Ending::Failure(reason) = ending {
            summary.errors.push((*reason).to_owned());
        }
        let is_slow = ended.is_none_or(|at| is_slow(sent, at));
        let is_from_client = deployment.clients.contains(&sender);
        let is_routine = !summary.errors.is_empty()
            || request.is_routine(is_from_client) && !summary.has_divergence;
        let key = ExchangeKey { sender, server, api: request.api };

        // Merge a routine exchange into the previous one if it ended in the same way.
        if filter.merges_repeats
            && is_routine
            && let Some(last) = self.last_exchanges.get(&key)
            && let earlier = &mut self.log.exchanges[last.index]
            && earlier.errors == summary.errors
            && last.is_slow == is_slow
        {
            earlier.repeats += 1;
            earlier.last_sent = sent.as_micros();
            summary.partitions.retain(|partition| !earlier.partitions.contains(partition));
            earlier.partitions.extend(summary.partitions);
            return;
        }

        self.last_exchanges.remove(&key);
        if self.log.exchanges.len() >= filter.exchanges_max {
            self.log.dropped += 1;
            return;
        }

        self.log.exchanges.push(Exchange {
            sent: sent.as_micros(),
            ended: ended.map(Instant::as_micros),
            from: from.to_owned(),
            to: key.server.clone(),
            api: request.api,
            version: request.version,
            partitions: summary.partitions,
            request: describer.describe(&request.value),
            response: response.map(|value| describer.describe(value)),
            errors: summary.errors,
            repeats: 0,
            last_sent: sent.as_micros(),
        });
        if is_routine {
            let index = self.log.exchanges.len() - 1;
            self.last_exchanges.insert(key, LastExchange { index, is_slow });
        }
    }

    /// Ends the log. Requests that were sent just before the end have not failed, and are left out.
    pub fn finish(mut self, end: Instant, deployment: &Deployment) -> RequestLog {
        let world = &deployment.world;
        for key in Vec::from_iter(self.connections.keys().copied()) {
            let is_alive =
                world.incarnation(key.node) == key.incarnation && world.machine(key.node).is_some();
            let connection = self.connections.get_mut(&key).expect("the key was just listed");
            connection.frames.decoder.retain_in_flight(|request| is_slow(request.sent, end));
            // A recent connection attempt has not failed either.
            connection.is_open |= !is_slow(connection.started, end);
            let reason = if is_alive { "the run ended" } else { "the sender's process ended" };
            self.closed(key, reason, None, deployment);
        }
        self.log.exchanges.sort_by_key(|exchange| exchange.sent);
        self.log
    }
}

fn is_slow(sent: Instant, now: Instant) -> bool {
    now.duration_since(sent) > SLOW_RESPONSE
}

/// The node on the host that `client` resolves an address to, unless the host has several.
fn only_node_at(client: NodeId, address: &str, deployment: &Deployment) -> Option<NodeId> {
    let world = &deployment.world;
    let (host, _) = world.resolve(world.host_of(client), address)?;
    let mut nodes = world.nodes().filter(|node| world.host_of(*node) == host);
    match (nodes.next(), nodes.next()) {
        (Some(node), None) => Some(node),
        _ => None,
    }
}

fn describe_close(reason: CloseReason) -> &'static str {
    match reason {
        CloseReason::Refused => "connection refused",
        CloseReason::UnknownHost => "unknown host",
        CloseReason::TimedOut => "connection timed out",
        CloseReason::Reset => "connection reset",
        CloseReason::EndOfStream => "the receiver closed the connection",
    }
}
