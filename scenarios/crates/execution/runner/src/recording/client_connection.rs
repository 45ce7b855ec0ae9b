//! What the request log and the traffic recording share to follow a connection to a Kafka listener
//! or to ZooKeeper's client port.

use bytes::Bytes;
use history::NodeEvent;
use kafka_proxy::connection_decoder::ConnectionDecoder;
use kafka_wire::Api;
use kafka_wire::quorum::QuorumRequestHeader;
use machine::Conn;
use world::{NodeId, Step};

/// One end of a connection. A handle is unique only within one process.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ConnectionEnd {
    pub node: NodeId,
    pub incarnation: u64,
    pub conn: Conn,
}

impl ConnectionEnd {
    pub fn new(step: &Step<NodeEvent>, conn: Conn) -> Self {
        Self { node: step.node, incarnation: step.incarnation, conn }
    }
}

/// What is needed to decode the response to a request on a Kafka listener.
#[derive(Clone, Copy)]
pub(super) enum Header {
    Kafka(Api, i16),
    Raft(QuorumRequestHeader),
}

pub(super) struct Frame {
    pub bytes: Bytes,
    /// Whether this is ZooKeeper's `ConnectRequest` or `ConnectResponse`.
    pub is_handshake: bool,
}

/// Adds ZooKeeper's handshake, the first frame in each direction, to a [`ConnectionDecoder`]. After
/// the handshake, ZooKeeper's xid serves as the correlation id.
pub(super) struct ClientConnection<T> {
    pub decoder: ConnectionDecoder<T>,
    awaits_connect_request: bool,
    awaits_connect_response: bool,
}

impl<T> ClientConnection<T> {
    pub fn kafka() -> Self {
        Self {
            decoder: ConnectionDecoder::default(),
            awaits_connect_request: false,
            awaits_connect_response: false,
        }
    }

    pub fn zookeeper() -> Self {
        Self {
            decoder: ConnectionDecoder::default(),
            awaits_connect_request: true,
            awaits_connect_response: true,
        }
    }

    pub fn next_request(&mut self) -> Option<Frame> {
        let bytes = self.decoder.next_request().ok()??;
        Some(Frame { bytes, is_handshake: std::mem::take(&mut self.awaits_connect_request) })
    }

    pub fn next_response(&mut self) -> Option<(Frame, Option<T>)> {
        let is_handshake = self.awaits_connect_response;
        let (bytes, note) = if is_handshake {
            // The handshake has no xid.
            self.decoder.next_response_in_order()?
        } else {
            self.decoder.next_response()?
        };
        self.awaits_connect_response = false;
        Some((Frame { bytes, is_handshake }, note))
    }
}
