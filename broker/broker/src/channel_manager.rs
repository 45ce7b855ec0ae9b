//! Delivers control requests: one queue per broker with one request in flight, retried until the
//! broker responds or is gone (`ControllerChannelManager`, `RequestSendThread`). A broker receives
//! its requests in order and without gaps, but may receive one twice.
//!
//! Transaction markers use the same channels (`InterBrokerSendThread`) but are not retried here,
//! because partition leadership may have moved in the meantime.

use std::collections::VecDeque;
use std::mem::take;

use bytes::Bytes;
use kafka_wire::api_versions::ApiVersionRanges;
use kafka_wire::id::{BrokerId, ControllerEpoch};
use kafka_wire::{Request, Response};
use machine::{Conn, Duration, FrameDecoder, Input, Instant, SortedMap};

use crate::config::KafkaConfig;
use crate::event::{BrokerContext, BrokerEvent};

/// The backoff before reconnecting after a failure.
const BACKOFF: Duration = Duration::from_millis(100);

const MAX_RESPONSE_BYTES: usize = 100 * 1024 * 1024;

/// A broker's response, with its request.
pub type ControlResponse = (BrokerId, Request, Response);

/// The connections of one controller or transaction coordinator to all brokers.
#[derive(Debug)]
pub struct ChannelManager {
    /// The controller epoch. Only set for a controller in ZooKeeper mode.
    epoch: Option<ControllerEpoch>,
    client_id: String,
    versions: ApiVersionRanges,
    /// `controller.socket.timeout.ms` or `request.timeout.ms`
    timeout: Duration,
    /// Whether a request is resent after a disconnect. Only controllers do this.
    retries_requests: bool,
    channels: SortedMap<BrokerId, BrokerChannel>,
    conns: SortedMap<Conn, BrokerId>,
}

#[derive(Debug)]
struct BrokerChannel {
    address: String,
    /// Requests not yet completed; the first one may be in flight.
    queue: VecDeque<Request>,
    state: ChannelState,
    correlation_id: i32,
}

/// ```text
/// Disconnected ──► Connecting ──► Connected
///       ▲              │              │
///       └── Backoff ◄──┴──────────────┘
/// ```
#[derive(Debug)]
enum ChannelState {
    Disconnected,
    Connecting {
        conn: Conn,
        until: Instant,
    },
    /// `in_flight`: the correlation id of the request in flight, and the deadline for its response.
    Connected {
        conn: Conn,
        frames: FrameDecoder,
        in_flight: Option<(i32, Instant)>,
    },
    Backoff {
        until: Instant,
    },
}

impl ChannelState {
    fn conn(&self) -> Option<Conn> {
        match self {
            Self::Connecting { conn, .. } | Self::Connected { conn, .. } => Some(*conn),
            Self::Disconnected | Self::Backoff { .. } => None,
        }
    }

    fn deadline(&self) -> Option<Instant> {
        match self {
            Self::Connecting { until, .. } | Self::Backoff { until } => Some(*until),
            Self::Connected { in_flight, .. } => in_flight.map(|(_, until)| until),
            Self::Disconnected => None,
        }
    }
}

impl ChannelManager {
    pub fn for_controller(config: &KafkaConfig, epoch: ControllerEpoch) -> Self {
        Self {
            epoch: Some(epoch),
            client_id: config.id.to_string(),
            versions: ApiVersionRanges::for_release(config.inter_node_release),
            timeout: config.controller_socket_timeout,
            retries_requests: true,
            channels: SortedMap::new(),
            conns: SortedMap::new(),
        }
    }

    /// `purpose` becomes part of the client id.
    pub fn for_transactions(config: &KafkaConfig, purpose: &str) -> Self {
        Self {
            epoch: None,
            client_id: format!("broker-{}-{purpose}", config.id),
            timeout: config.request_timeout,
            retries_requests: false,
            ..Self::for_controller(config, ControllerEpoch::default())
        }
    }

    pub fn for_controller_registration(config: &KafkaConfig) -> Self {
        let versions = ApiVersionRanges::for_controller(config.inter_node_release);
        Self { epoch: None, versions, ..Self::for_controller(config, ControllerEpoch::default()) }
    }

    /// The number of incomplete requests for a broker, if it has a channel.
    pub fn queued(&self, broker: BrokerId) -> Option<usize> {
        self.channels.get(&broker).map(|channel| channel.queue.len())
    }

    pub fn owns(&self, conn: Conn) -> bool {
        self.conns.contains_key(&conn)
    }

    pub fn wake_at(&self) -> Option<Instant> {
        self.channels.values().filter_map(|channel| channel.state.deadline()).min()
    }

    /// Adds a channel. It connects when there is a request to send.
    pub fn add_broker(&mut self, broker: BrokerId, address: String) {
        let queue = VecDeque::new();
        let state = ChannelState::Disconnected;
        self.channels.insert(broker, BrokerChannel { address, queue, state, correlation_id: 0 });
    }

    /// Closes a channel and drops its requests.
    pub fn remove_broker(&mut self, broker: BrokerId, cx: &mut BrokerContext<'_>) {
        let Some(channel) = self.channels.remove(&broker) else { return };
        if let Some(conn) = channel.state.conn() {
            self.conns.remove(&conn);
            cx.close(conn);
        }
    }

    pub fn close_all(&mut self, cx: &mut BrokerContext<'_>) {
        for conn in take(&mut self.conns).into_keys() {
            cx.close(conn);
        }
        self.channels.clear();
    }

    /// Queues a request for a broker.
    pub fn send_request(&mut self, to: BrokerId, request: Request, cx: &mut BrokerContext<'_>) {
        let Some(channel) = self.channels.get_mut(&to) else { return };
        channel.queue.push_back(request);
        self.send_next(to, cx);
    }

    /// Handles connection events and timeouts for all channels.
    pub fn handle(
        &mut self,
        input: &Input,
        cx: &mut BrokerContext<'_>,
        responses: &mut Vec<ControlResponse>,
    ) {
        match input {
            Input::Opened { conn, .. } => {
                let Some(broker) = self.conns.get(conn).copied() else { return };
                if let Some(channel) = self.channels.get_mut(&broker) {
                    let frames = FrameDecoder::new(MAX_RESPONSE_BYTES);
                    channel.state =
                        ChannelState::Connected { conn: *conn, frames, in_flight: None };
                }
                self.send_next(broker, cx);
            }
            Input::Received { conn, bytes } => {
                let Some(broker) = self.conns.get(conn).copied() else { return };
                self.read_response(broker, bytes, cx, responses);
            }
            Input::Closed { conn, .. } => {
                let Some(broker) = self.conns.remove(conn) else { return };
                self.back_off(broker, cx);
            }
            Input::Woke => self.handle_timeouts(cx),
            _ => {}
        }
    }

    fn handle_timeouts(&mut self, cx: &mut BrokerContext<'_>) {
        let now = cx.now();
        let is_due = |state: &ChannelState| state.deadline().is_some_and(|until| until <= now);
        let due = self.channels.iter().filter(|(_, channel)| is_due(&channel.state));
        let due: Vec<_> = due.map(|(id, channel)| (*id, channel.state.conn())).collect();
        for (broker, conn) in due {
            match conn {
                Some(conn) => self.abort(broker, conn, cx),
                None => {
                    if let Some(channel) = self.channels.get_mut(&broker) {
                        channel.state = ChannelState::Disconnected;
                    }
                    self.send_next(broker, cx);
                }
            }
        }
    }

    /// Handles a closed connection: reconnects after a backoff if there is a request to send.
    fn back_off(&mut self, broker: BrokerId, cx: &mut BrokerContext<'_>) {
        let Some(channel) = self.channels.get_mut(&broker) else { return };
        if !self.retries_requests {
            channel.queue.pop_front();
        }
        channel.state = if channel.queue.is_empty() {
            ChannelState::Disconnected
        } else {
            ChannelState::Backoff { until: cx.now() + BACKOFF }
        };
    }

    /// Connects or sends the next queued request, depending on the channel's state.
    fn send_next(&mut self, broker: BrokerId, cx: &mut BrokerContext<'_>) {
        let Some(channel) = self.channels.get_mut(&broker) else { return };
        let Some(request) = channel.queue.front() else { return };
        let until = cx.now() + self.timeout;
        match &mut channel.state {
            ChannelState::Disconnected => {
                let conn = cx.connect(&channel.address);
                self.conns.insert(conn, broker);
                channel.state = ChannelState::Connecting { conn, until };
            }
            ChannelState::Connected { conn, in_flight: in_flight @ None, .. } => {
                let api = request.api();
                let correlation_id = channel.correlation_id;
                channel.correlation_id = correlation_id.wrapping_add(1);
                let version = self.versions.latest(api);
                let frame =
                    kafka_wire::encode_request(request, version, correlation_id, &self.client_id);
                if let Some(controller_epoch) = self.epoch {
                    let to = broker;
                    let api = api.name();
                    cx.emit(BrokerEvent::ControlRequestSent { to, controller_epoch, api });
                }
                cx.send(*conn, frame);
                *in_flight = Some((correlation_id, until));
            }
            _ => {}
        }
    }

    /// Handles the response to the in-flight request and sends the next request. An unexpected
    /// response closes the connection.
    fn read_response(
        &mut self,
        broker: BrokerId,
        bytes: &Bytes,
        cx: &mut BrokerContext<'_>,
        responses: &mut Vec<ControlResponse>,
    ) {
        let Some(BrokerChannel { queue, state, .. }) = self.channels.get_mut(&broker) else {
            return;
        };
        let ChannelState::Connected { conn, frames, in_flight } = state else { return };
        frames.push(bytes);
        let frame = match frames.next_frame() {
            Ok(None) => return,
            frame => frame.ok().flatten(),
        };
        let expected = in_flight.take().map(|(correlation_id, _)| correlation_id);
        let response = frame.zip(queue.front()).and_then(|(frame, request)| {
            let api = request.api();
            let is_expected = expected.is_some() && kafka_wire::correlation_id(&frame) == expected;
            let version = self.versions.latest(api);
            is_expected.then(|| kafka_wire::decode_response(frame, api, version).ok())?
        });
        match response {
            Some(response) => {
                let request =
                    queue.pop_front().expect("the in-flight request is first in the queue");
                responses.push((broker, request, response));
                self.send_next(broker, cx);
            }
            None => {
                let conn = *conn;
                self.abort(broker, conn, cx);
            }
        }
    }

    fn abort(&mut self, broker: BrokerId, conn: Conn, cx: &mut BrokerContext<'_>) {
        self.conns.remove(&conn);
        cx.abort(conn);
        self.back_off(broker, cx);
    }
}

#[cfg(test)]
mod tests {
    use kafka_wire::messages as m;
    use kafka_wire::release::table;
    use machine::Machine;
    use machine::testing::MachineHarness;

    use super::*;
    use crate::mechanism::Mechanisms;

    /// A test process that sends one request to broker 2.
    struct Probe {
        channels: ChannelManager,
        responses: Vec<ControlResponse>,
    }

    impl Machine for Probe {
        type Event = BrokerEvent;
        type View = ();

        fn handle(&mut self, input: Input, cx: &mut BrokerContext<'_>) {
            if input == Input::Booted {
                self.channels.add_broker(BrokerId(2), "kafka-2:9092".to_owned());
                self.channels.send_request(
                    BrokerId(2),
                    m::UpdateMetadataRequest::default().into(),
                    cx,
                );
            }
            self.channels.handle(&input, cx, &mut self.responses);
        }

        fn wake_at(&self) -> Option<Instant> {
            self.channels.wake_at()
        }

        fn view(&self) {}
    }

    #[test]
    fn a_request_is_retried_after_an_invalid_response() {
        let properties = [("broker.id", "1"), ("zookeeper.connect", "zk:2181")];
        let properties = properties.map(|(key, value)| (key.to_owned(), value.to_owned()));
        let (config, _) =
            KafkaConfig::from_properties(&properties, table::V2_5, Mechanisms::of(table::V2_5))
                .expect("the settings are valid");
        let channels = ChannelManager::for_controller(&config, ControllerEpoch(1));
        let mut harness = MachineHarness::new(Probe { channels, responses: Vec::new() });
        harness.boot();
        let last =
            |harness: &MachineHarness<Probe>| harness.connects().last().map(|(conn, _)| *conn);
        // An invalid frame, a wrong correlation id, and a missing body.
        let invalid = [&[0xff_u8; 16][..], &[0, 0, 0, 4, 0, 0, 0, 9], &[0, 0, 0, 4, 0, 0, 0, 2]];
        for bytes in invalid {
            let conn = last(&harness).expect("the channel should connect");
            harness.connected(conn).receive(conn, bytes.to_vec()).advance(BACKOFF);
            assert_ne!(last(&harness), Some(conn));
            assert!(harness.machine().responses.is_empty());
        }
        let conn = last(&harness).expect("the channel should connect");
        harness.connected(conn);
        let response = m::UpdateMetadataResponse::default().into();
        let version =
            ApiVersionRanges::for_release(table::V2_5).latest(kafka_wire::Api::UpdateMetadata);
        harness.receive(conn, kafka_wire::encode_response(&response, version, 3));
        assert_eq!(harness.machine().responses.len(), 1);
        assert_eq!(harness.machine().wake_at(), None);
    }
}
