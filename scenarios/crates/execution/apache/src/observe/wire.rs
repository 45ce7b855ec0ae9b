//! Splits the connections of one process into Kafka requests and responses.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use bytes::Bytes;
use kafka_proxy::connection_decoder::ConnectionDecoder;
use kafka_proxy::frames;
use kafka_wire::error::{self, ErrorCode};
use kafka_wire::{Api, DecodedRequest, Request, Response};
use machine::Conn;
use process::Activity;

/// The default of `socket.request.max.bytes`.
const FRAME_BYTES_MAX: usize = 100 << 20;

/// A request, or a response together with its request. Frames have no length prefix.
pub struct KafkaMessage {
    pub conn: Conn,
    /// Whether the observed process accepted the connection, and so sends the responses.
    pub is_server: bool,
    request: Rc<RequestFrame>,
    /// `None` if this message is the request.
    pub response_frame: Option<Bytes>,
    response: OnceCell<Option<Response>>,
}

struct RequestFrame {
    frame: Bytes,
    decoded: OnceCell<Option<DecodedRequest>>,
}

impl KafkaMessage {
    fn new(
        conn: Conn,
        is_server: bool,
        request: Rc<RequestFrame>,
        response_frame: Option<Bytes>,
    ) -> Self {
        Self { conn, is_server, request, response_frame, response: OnceCell::new() }
    }

    fn expects_response(&self) -> bool {
        // Only Produce can go without a response, so other requests need not be decoded.
        self.api() != Some(Api::Produce) || self.request().is_none_or(frames::expects_response)
    }

    pub fn request_frame(&self) -> &Bytes {
        &self.request.frame
    }

    /// `None` for an API that `kafka_wire` does not define.
    pub fn api(&self) -> Option<Api> {
        Api::of(i16::from_be_bytes(*self.request.frame.first_chunk()?))
    }

    /// It follows the API key, the version and the correlation id.
    pub fn client_id(&self) -> Option<&str> {
        let (length, rest) = self.request.frame.get(8..)?.split_first_chunk()?;
        str::from_utf8(rest.get(..usize::try_from(i16::from_be_bytes(*length)).ok()?)?).ok()
    }

    /// The request and its header, or `None` if it cannot be decoded.
    pub fn decoded_request(&self) -> Option<&DecodedRequest> {
        self.request.decoded.get_or_init(|| frames::decode_request(&self.request.frame)).as_ref()
    }

    pub fn request(&self) -> Option<&Request> {
        Some(&self.decoded_request()?.body)
    }

    /// `None` if this message is a request or cannot be decoded.
    pub fn response(&self) -> Option<&Response> {
        let decode =
            || frames::decode_response(self.response_frame.as_ref()?, self.decoded_request()?);
        self.response.get_or_init(decode).as_ref()
    }

    /// The errors anywhere in [`Self::response`].
    pub fn errors(&self) -> Option<BTreeSet<ErrorCode>> {
        let mut errors = BTreeSet::new();
        let fields = self.response()?.to_value(self.decoded_request()?.version);
        fields.for_each_error_code(&mut |code| {
            if code != error::NONE {
                errors.insert(ErrorCode(code));
            }
        });
        Some(errors)
    }
}

struct Connection {
    is_server: bool,
    decoder: ConnectionDecoder<Rc<RequestFrame>>,
}

/// The connections of one process that use the Kafka protocol.
#[derive(Default)]
pub struct KafkaConnections(BTreeMap<Conn, Connection>);

impl KafkaConnections {
    pub fn open(&mut self, conn: Conn, is_server: bool) {
        let decoder = ConnectionDecoder::with_limits(FRAME_BYTES_MAX, FRAME_BYTES_MAX);
        self.0.insert(conn, Connection { is_server, decoder });
    }

    /// Returns the messages that `activity` completes.
    pub fn messages(&mut self, activity: &Activity) -> Vec<KafkaMessage> {
        let (conn, bytes, is_received) = match activity {
            Activity::Sent { conn, bytes } => (*conn, bytes, false),
            Activity::Received { conn, bytes } => (*conn, bytes, true),
            Activity::Closed { conn } => {
                self.0.remove(conn);
                return Vec::new();
            }
            _ => return Vec::new(),
        };

        let Some(connection) = self.0.get_mut(&conn) else { return Vec::new() };
        let is_server = connection.is_server;
        let mut messages = Vec::new();

        // A server receives requests, and a client sends them.
        if is_received == is_server {
            connection.decoder.push_from_client(bytes);
            while let Ok(Some(frame)) = connection.decoder.next_request() {
                let id = frames::request_correlation_id(&frame);
                let request = Rc::new(RequestFrame { frame, decoded: OnceCell::new() });
                let message = KafkaMessage::new(conn, is_server, request.clone(), None);
                if message.expects_response() {
                    connection.decoder.expect_response(id, request);
                }
                messages.push(message);
            }
        } else {
            connection.decoder.push_from_server(bytes);
            while let Some((frame, request)) = connection.decoder.next_response() {
                if let Some(request) = request {
                    messages.push(KafkaMessage::new(conn, is_server, request, Some(frame)));
                }
            }
        }
        messages
    }
}
