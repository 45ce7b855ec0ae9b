//! A broker's connection to ZooKeeper: the state of its session, and its requests and replies.

use std::collections::BTreeMap;
use std::sync::Arc;

use broker::event::BrokerEvent;
use bytes::Bytes;
use locales::phrase;
use machine::FrameDecoder;
use zookeeper::event::ClientCnxnEvent;
use zookeeper::id::SessionId;
use zookeeper::jute::Malformed;
use zookeeper::wire::client::{
    ConnectRequest, ConnectResponse, MAX_REPLY_FRAME, ReplyHeader, Request, RequestHeader,
    Response, WatcherEvent, error_code, xid,
};

use crate::observe::observer::Observed;

/// The length and the protocol version of a `ConnectRequest`. No Kafka request starts like this.
pub const HANDSHAKE_PREFIX: &[u8] = &[0, 0, 0, 45, 0, 0, 0, 0];

pub struct ZkConnection {
    server: Arc<str>,
    requests: FrameDecoder,
    replies: FrameDecoder,
    /// The session that the broker asked to resume.
    requested: Option<SessionId>,
    in_flight: BTreeMap<i32, Request>,
    is_connected: bool,
    is_closing: bool,
    pub has_timed_out: bool,
}

impl ZkConnection {
    pub fn new(server: &str) -> Self {
        Self {
            server: server.into(),
            requests: FrameDecoder::new(MAX_REPLY_FRAME),
            replies: FrameDecoder::new(MAX_REPLY_FRAME),
            requested: None,
            in_flight: BTreeMap::new(),
            is_connected: false,
            is_closing: false,
            has_timed_out: false,
        }
    }

    /// Returns the requests that `bytes` complete.
    pub fn sent(&mut self, bytes: &Bytes) -> Result<Vec<Request>, Malformed> {
        self.requests.push(bytes);
        let mut requests = Vec::new();
        while let Some(frame) = self.requests.next_frame().map_err(|_| Malformed("length"))? {
            if self.requested.is_none() {
                self.requested = Some(ConnectRequest::decode(frame)?.session);
                continue;
            }
            let (header, body) = RequestHeader::split(frame)?;
            let request = Request::decode(header.opcode, body)?;
            self.is_closing |= request == Request::CloseSession;
            self.in_flight.insert(header.xid, request.clone());
            requests.push(request);
        }
        Ok(requests)
    }

    /// Returns the responses that `bytes` complete, with their requests. A failed request has no
    /// response, unless it is a multi.
    pub fn received(
        &mut self,
        bytes: &Bytes,
        cx: &mut Observed<'_>,
    ) -> Result<Vec<(Request, Response)>, Malformed> {
        self.replies.push(bytes);
        let mut responses = Vec::new();
        while let Some(frame) = self.replies.next_frame().map_err(|_| Malformed("length"))? {
            if !self.is_connected {
                cx.emit(BrokerEvent::Session(self.on_handshake(ConnectResponse::decode(frame)?)));
                continue;
            }

            let (header, body) = ReplyHeader::split(frame)?;
            if header.xid == xid::NOTIFICATION {
                let WatcherEvent { event_type, path, .. } = WatcherEvent::decode(body)?;
                cx.emit(BrokerEvent::Session(ClientCnxnEvent::WatchFired { event_type, path }));
            } else if let Some(request) = self.in_flight.remove(&header.xid)
                && header.err == error_code::OK
            {
                let response = Response::decode(request.opcode(), body)?;
                responses.push((request, response));
            }
        }
        Ok(responses)
    }

    fn on_handshake(&mut self, response: ConnectResponse) -> ClientCnxnEvent {
        let requested = self.requested.unwrap_or_default();
        let Ok(timeout_ms @ 1..) = u64::try_from(response.timeout_ms) else {
            return ClientCnxnEvent::SessionExpired { session: requested };
        };
        self.is_connected = true;
        ClientCnxnEvent::Connected {
            session: response.session,
            timeout_ms,
            new_session: response.session != requested,
            server: self.server.clone(),
        }
    }

    pub fn closed(self, cx: &mut Observed<'_>) {
        let reason = if self.has_timed_out {
            phrase!("zk-client-read-timeout", "read timeout")
        } else {
            phrase!("zk-client-closed", "closed by the server")
        };
        if self.is_connected && !self.is_closing {
            cx.emit(BrokerEvent::Session(ClientCnxnEvent::Disconnected(reason)));
        }
    }
}
