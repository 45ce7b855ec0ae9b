//! Connections, the request queue and request handlers, from the clients' perspective.

use std::collections::VecDeque;

use kafka_wire::Api;
use kafka_wire::release::table;
use kafka_wire::{correlation_id, decode_response, encode_request};
use machine::testing::MachineHarness;
use machine::{CloseReason, Instant, Machine, Ticket};

use super::*;
use crate::mechanism::Mechanisms;

/// A machine with only a socket server. Tests send commands as `DiskReady` inputs with special
/// tickets. Most commands apply to the oldest active request.
struct Probe {
    server: SocketServer,
    active: VecDeque<RequestId>,
}

const START: u64 = 0;
const RESPOND: u64 = 1;
const DELAY: u64 = 2;
const COMPLETE_WITHOUT_RESPONSE: u64 = 3;
const CLOSE: u64 = 4;

impl Machine for Probe {
    type Event = BrokerEvent;
    type View = ();

    fn handle(&mut self, input: Input, cx: &mut BrokerContext<'_>) {
        match input {
            Input::Booted => self.server.bind(cx).expect("every address is free"),
            Input::DiskReady { ticket: Ticket(START) } => self.server.start_processing_requests(cx),
            Input::DiskReady { ticket: Ticket(DELAY) } => {
                self.server.release_handler(*self.active.front().expect("a request is active"));
            }
            Input::DiskReady { ticket: Ticket(order) } => {
                let id = self.active.pop_front().expect("a request is active");
                match order {
                    RESPOND => {
                        let response = m::ControlledShutdownResponse::default();
                        self.server.send_response(id, &response.into(), cx);
                    }
                    COMPLETE_WITHOUT_RESPONSE => self.server.complete_without_response(id, cx),
                    _ => self.server.close_connection(id, cx),
                }
            }
            Input::Stop => self.server.shutdown(cx),
            input => self.server.handle(&input, cx),
        }
        while let Some(request) = self.server.next_request(cx) {
            self.active.push_back(request.id);
        }
        self.server.report_free_handlers(cx);
    }

    fn wake_at(&self) -> Option<Instant> {
        None
    }

    fn view(&self) {}
}

/// A server with two handlers and room for one request in the queue.
struct Harness(MachineHarness<Probe>);

impl Harness {
    fn new() -> Self {
        let properties = [
            ("broker.id", "1"),
            ("zookeeper.connect", "zk:2181"),
            ("num.io.threads", "2"),
            ("queued.max.requests", "1"),
            ("socket.request.max.bytes", "1000"),
        ];
        let properties = properties.map(|(key, value)| (key.to_owned(), value.to_owned()));
        let release = table::V2_5;
        let (config, _) =
            KafkaConfig::from_properties(&properties, release, Mechanisms::of(release))
                .expect("the settings are valid");
        let server = SocketServer::new(&config, ApiVersionRanges::for_release(release));
        let active = VecDeque::new();
        let mut harness = MachineHarness::new(Probe { server, active });
        harness.boot();
        Self(harness)
    }

    fn started() -> Self {
        let mut harness = Self::new();
        harness.order(START);
        harness
    }

    fn order(&mut self, order: u64) {
        self.0.deliver(Input::DiskReady { ticket: Ticket(order) });
    }

    fn connect(&mut self) -> Conn {
        self.0.accept("listener-0", "client")
    }

    fn active(&self) -> usize {
        self.0.machine().active.len()
    }

    /// The correlation ids of the responses on a connection.
    fn responses(&self, conn: Conn) -> Vec<i32> {
        let sent = self.0.sent(conn);
        sent.iter().filter_map(|frame| correlation_id(&frame.slice(4..))).collect()
    }
}

fn request(correlation_id: i32) -> Bytes {
    let body = m::ControlledShutdownRequest::default();
    encode_request(&body.into(), 3, correlation_id, "client")
}

#[test]
fn requests_on_one_connection_are_processed_sequentially() {
    let mut harness = Harness::new();
    let conn = harness.connect();
    harness.0.receive(conn, [request(1), request(2), request(3)].concat());
    assert_eq!(harness.active(), 0, "the broker is not registered yet");
    harness.order(START);
    assert_eq!(harness.active(), 1);
    harness.order(RESPOND);
    harness.order(COMPLETE_WITHOUT_RESPONSE);
    assert_eq!(harness.active(), 1);
    harness.order(RESPOND);
    assert_eq!(harness.responses(conn), [1, 3]);
}

#[test]
fn without_a_free_handler_requests_wait_in_their_order() {
    let mut harness = Harness::started();
    let conns: Vec<_> = (0..5).map(|_| harness.connect()).collect();
    for (number, conn) in (1..).zip(&conns) {
        // Two requests get a handler, one is queued, and the others are not even read.
        harness.0.receive(*conn, request(number));
    }
    assert_eq!(harness.active(), 2);
    assert!(harness.0.take_transcript().contains("all 2 request handlers are busy"));
    harness.order(DELAY);
    assert_eq!(harness.active(), 3);
    for (number, conn) in (1..).zip(&conns) {
        harness.order(RESPOND);
        assert_eq!(harness.responses(*conn), [number]);
    }
    assert!(harness.0.take_transcript().contains("has a free request handler again"));
}

#[test]
fn a_request_keeps_its_handler_after_its_connection_closes() {
    let mut harness = Harness::started();
    let [a, b, c] = [(); 3].map(|()| harness.connect());
    harness.0.receive(a, request(1)).receive(b, request(2)).closed(a, CloseReason::Reset);
    harness.0.receive(c, request(3));
    assert_eq!(harness.active(), 2);
    for order in [RESPOND, CLOSE, RESPOND] {
        harness.order(order);
    }
    assert_eq!([a, b, c].map(|conn| harness.responses(conn)), [vec![], vec![], vec![3]]);
}

#[test]
fn invalid_requests_close_the_connection() {
    let mut harness = Harness::started();
    let frames: [&[u8]; 4] = [
        &[0, 0, 4, 0],                                       // too long
        &[0xff, 0xff, 0xff, 0xff],                           // a negative length
        &[0, 0, 0, 0],                                       // empty
        &[0, 0, 0, 10, 0, 7, 0, 99, 0, 0, 0, 1, 0xff, 0xff], // an unknown version
    ];
    for frame in frames {
        let conn = harness.connect();
        harness.0.take_transcript();
        harness.0.receive(conn, Bytes::copy_from_slice(frame));
        assert!(harness.0.take_transcript().contains("closes"), "{frame:?}");
    }
    assert_eq!(harness.active(), 0);
}

#[test]
fn a_newer_client_receives_the_supported_versions() {
    let mut harness = Harness::started();
    let conn = harness.connect();
    let newer = [0, 0, 0, 12, 0, 18, 0, 99, 0, 0, 0, 7, 0xff, 0xff, 0, 0];
    harness.0.receive(conn, Bytes::copy_from_slice(&newer));
    harness
        .0
        .receive(conn, encode_request(&m::ApiVersionsRequest::default().into(), 2, 8, "client"));
    let response = |index: usize, version| {
        let frame = harness.0.sent(conn)[index].slice(4..);
        match decode_response(frame, Api::ApiVersions, version) {
            Ok(Response::ApiVersions(response)) => response,
            other => panic!("{other:?}"),
        }
    };
    let first = response(0, 0);
    let second = response(1, 2);
    assert_eq!(first.error_code, error::UNSUPPORTED_VERSION);
    let keys: Vec<_> = first.api_keys.iter().map(|api| (api.api_key, api.max_version)).collect();
    assert_eq!(keys, [(18, 3)]);
    assert_eq!(
        (second.error_code, second.api_keys.len()),
        (error::NONE, ApiVersionRanges::for_release(table::V2_5).ranges.len())
    );
}

#[test]
fn a_broker_that_stops_closes_listeners_and_connections() {
    let mut harness = Harness::started();
    let conn = harness.connect();
    harness.0.receive(conn, request(1)).take_transcript();
    harness.0.deliver(Input::Stop);
    harness.order(RESPOND);
    let transcript = harness.0.take_transcript();
    assert!(transcript.contains("no longer listens listener-0"), "{transcript}");
    assert!(transcript.contains(&format!("{conn:?} closes")), "{transcript}");
    assert!(harness.responses(conn).is_empty());
}

#[test]
fn a_pipelining_client_gets_backpressure() {
    let mut harness = Harness::started();
    let conn = harness.connect();
    harness.0.receive(conn, request(1));
    let ahead = READ_AHEAD_BYTES_MAX / request(2).len() + 1;
    let transcript = harness.0.receive(conn, request(2).repeat(ahead)).take_transcript();
    assert!(transcript.ends_with("stops reading\n"), "{transcript}");
    for _ in 0..ahead {
        harness.order(RESPOND);
    }
    assert!(!harness.0.take_transcript().contains("reading"), "a request is still active");
    harness.order(RESPOND);
    assert!(harness.0.take_transcript().ends_with("resumes reading\n"));
    assert_eq!(harness.responses(conn).len(), 1 + ahead);
}
