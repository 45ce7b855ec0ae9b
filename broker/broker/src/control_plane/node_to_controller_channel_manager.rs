//! A queue of requests for the controller, with one in flight (`NodeToControllerChannelManager`).
//!
//! The manager keeps using a controller until the connection fails or the response is
//! NOT_CONTROLLER. It then looks up the controller again and retries the request, unless the
//! request has expired.

use std::collections::VecDeque;

use kafka_wire::api_versions::ApiVersionRanges;
use kafka_wire::{Request, Response, decode_response, encode_request, error};
use machine::{Conn, Duration, FrameDecoder, Input, Instant, SortedMap};

use crate::config::KafkaConfig;
use crate::event::BrokerContext;
use crate::kafka_broker::KafkaBroker;

const RECONNECT_BACKOFF: Duration = Duration::from_millis(50);
/// `socket.connection.setup.timeout.ms`
const CONNECTION_SETUP_TIMEOUT: Duration = Duration::from_secs(10);
/// `socket.connection.setup.timeout.max.ms`
const CONNECTION_SETUP_TIMEOUT_MAX: Duration = Duration::from_secs(30);

/// Looks up `host:port` of the controller.
pub type ControllerNodeProvider<'a> = &'a dyn Fn(&KafkaBroker) -> Option<String>;

pub struct NodeToControllerChannelManager {
    pub versions: ApiVersionRanges,
    /// `None` if requests are retried indefinitely.
    retry_timeout: Option<Duration>,
    request_timeout: Duration,
    /// Queued requests with their expiry times. The first one may be in flight.
    queue: VecDeque<(Request, Option<Instant>)>,
    connection: Option<(Conn, FrameDecoder)>,
    /// The address and deadline of the current connection attempt.
    connecting: Option<(String, Instant)>,
    /// Consecutive failed attempts by address. Each doubles the connection setup timeout
    /// (`ClusterConnectionStates.disconnected`).
    failed_attempts: SortedMap<String, u32>,
    /// When the request times out, or the backoff ends.
    deadline: Option<Instant>,
    correlation_id: i32,
    response: Option<Response>,
}

impl NodeToControllerChannelManager {
    pub fn new(config: &KafkaConfig, retry_timeout: Option<Duration>) -> Self {
        let timeout = config.controller_socket_timeout;
        Self {
            versions: ApiVersionRanges::for_release(config.inter_node_release),
            retry_timeout,
            request_timeout: retry_timeout.map_or(timeout, |retry| retry.min(timeout)),
            queue: VecDeque::new(),
            connection: None,
            connecting: None,
            failed_attempts: SortedMap::new(),
            deadline: None,
            correlation_id: 0,
            response: None,
        }
    }

    pub fn is_idle(&self) -> bool {
        self.queue.is_empty()
    }

    pub fn wake_at(&self) -> Option<Instant> {
        let (_, expiry) = self.queue.front()?;
        self.deadline.or(*expiry)
    }

    /// Queues a request, which [`Self::poll`] sends.
    pub fn send_request(&mut self, request: Request, now: Instant) {
        self.queue.push_back((request, self.retry_timeout.map(|timeout| now + timeout)));
    }

    /// Handles inputs from the controller connection and ignores all others.
    pub fn handle(&mut self, input: &Input, cx: &mut BrokerContext<'_>) {
        let Some((own, frames)) = &mut self.connection else { return };
        match input {
            Input::Opened { conn, .. } if conn == own => {
                self.deadline = None;
                if let Some((address, _)) = self.connecting.take() {
                    self.failed_attempts.remove(&address);
                }
            }
            Input::Closed { conn, .. } if conn == own => {
                self.connection = None;
                self.disconnect(cx);
            }
            Input::Received { conn, bytes } if conn == own => {
                frames.push(bytes);
                let Some(frame) = frames.next_frame().transpose() else { return };
                let frame = frame
                    .ok()
                    .filter(|frame| kafka_wire::correlation_id(frame) == Some(self.correlation_id));
                let response = frame.zip(self.queue.front()).and_then(|(frame, (request, _))| {
                    decode_response(frame, request.api(), self.versions.latest(request.api())).ok()
                });
                match response.filter(|response| !is_not_controller(response)) {
                    None => self.disconnect(cx),
                    response => {
                        self.response = response;
                        self.deadline = None;
                    }
                }
            }
            _ => {}
        }
    }

    /// Makes progress on the oldest request. Returns its response, or `Some(None)` if it has
    /// expired.
    #[inline]
    pub fn poll(
        &mut self,
        controller: ControllerNodeProvider<'_>,
        broker: &KafkaBroker,
        cx: &mut BrokerContext<'_>,
    ) -> Option<Option<Response>> {
        let (_, expiry) = self.queue.front()?;
        self.poll_oldest(*expiry, controller, broker, cx)
    }

    #[inline(never)]
    fn poll_oldest(
        &mut self,
        expiry: Option<Instant>,
        controller: ControllerNodeProvider<'_>,
        broker: &KafkaBroker,
        cx: &mut BrokerContext<'_>,
    ) -> Option<Option<Response>> {
        let now = cx.now();
        // A connection attempt outlives the request that started it.
        if self.deadline.take_if(|at| *at <= now).is_some()
            && self.connection.is_some()
            && self.connecting.is_none()
        {
            self.disconnect(cx);
        }
        let is_in_flight = self.deadline.is_some() && self.connection.is_some();
        if self.response.is_some() || !is_in_flight && expiry.is_some_and(|at| at <= now) {
            self.queue.pop_front();
            return Some(self.response.take());
        }
        match (&self.connection, &self.connecting) {
            _ if self.deadline.is_some() => {}
            (None, _) => {
                let address = controller(broker)?;
                let failures = self.failed_attempts.get(&address).copied().unwrap_or(0);
                let timeout = CONNECTION_SETUP_TIMEOUT.saturating_mul(1 << failures.min(2));
                let until = now + timeout.min(CONNECTION_SETUP_TIMEOUT_MAX);
                let frames = FrameDecoder::new(broker.config.request_bytes_max);
                self.connection = Some((cx.connect(&address), frames));
                self.connecting = Some((address, until));
                self.deadline = Some(until.min(now + self.request_timeout));
            }
            (Some(_), Some((address, until))) => {
                if now < *until && controller(broker).is_none_or(|current| current == *address) {
                    self.deadline = Some((now + self.request_timeout).min(*until));
                } else {
                    self.disconnect(cx);
                }
            }
            (Some((conn, _)), None) => {
                let request = &self.queue[0].0;
                let client_id = broker.config.id.to_string();
                let version = self.versions.latest(request.api());
                self.correlation_id = self.correlation_id.wrapping_add(1);
                cx.send(*conn, encode_request(request, version, self.correlation_id, &client_id));
                self.deadline = Some(now + self.request_timeout);
            }
        }
        None
    }

    fn disconnect(&mut self, cx: &mut BrokerContext<'_>) {
        if let Some((address, _)) = self.connecting.take() {
            *self.failed_attempts.entry(address).or_insert(0) += 1;
        }
        if let Some((conn, _)) = self.connection.take() {
            cx.close(conn);
        }
        self.deadline = Some(cx.now() + RECONNECT_BACKOFF);
    }
}

fn is_not_controller(response: &Response) -> bool {
    let code = match response {
        Response::BrokerRegistration(body) => body.error_code,
        Response::BrokerHeartbeat(body) => body.error_code,
        Response::AllocateProducerIds(body) => body.error_code,
        Response::AssignReplicasToDirs(body) => body.error_code,
        Response::Envelope(body) => body.error_code,
        Response::AlterPartition(body) => {
            let partitions = body.topics.iter().flat_map(|topic| &topic.partitions);
            let mut codes = partitions.map(|partition| partition.error_code);
            codes.find(|code| *code == error::NOT_CONTROLLER).unwrap_or(body.error_code)
        }
        _ => error::NONE,
    };
    code == error::NOT_CONTROLLER
}
