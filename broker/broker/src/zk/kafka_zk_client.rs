//! Sends the broker's requests to ZooKeeper (`KafkaZkClient.retryRequestsUntilConnected`). A
//! request that fails with a connection loss is retried on the next connection of the same session.
//! A write may therefore be executed twice, and callers wait for as long as ZooKeeper is
//! unavailable.

use std::collections::VecDeque;
use std::sync::Arc;

use machine::{Conn, Duration, Input, Instant};
use zookeeper::client::{ClientCnxn, ClientError, ConnectString, SessionEvent};
use zookeeper::error_code;
use zookeeper::id::SessionId;
use zookeeper::wire::client::{Request, Response};

use crate::event::{BrokerContext, BrokerEvent};

/// The component that sent a request, with the component's own request number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RequestOwner {
    /// Startup, registration and shutdown.
    Server(u64),
    Controller(u64),
    /// ISR updates.
    ReplicaManager(u64),
    /// Client requests that read or write ZooKeeper.
    Admin(u64),
    DynamicConfig,
}

/// Why a ZooKeeper request failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ZkError {
    /// One of [`zookeeper::error_code`].
    ErrorCode(i32),
    /// The session expired. Requests are not retried in the next session.
    SessionExpired,
}

impl ZkError {
    pub(crate) fn describe(self, path: &str) -> String {
        match self {
            Self::ErrorCode(error) => format!("{} for {path}", error_code::describe(error)),
            Self::SessionExpired => format!("session expired for {path}"),
        }
    }
}

/// An event that the broker must handle.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ZkClientEvent {
    Connected {
        new_session: bool,
    },
    /// The session expired, and all its requests fail with [`ZkError::SessionExpired`]. A new
    /// session starts immediately, and new requests wait until it is `Connected`.
    Expired,
    /// Replies arrive in the order of the requests.
    Reply {
        owner: RequestOwner,
        result: Result<Response, ZkError>,
    },
    /// `kind`: 1 created, 2 deleted, 3 data changed, 4 children changed. The path does not include
    /// the chroot.
    WatchFired {
        kind: i32,
        path: Arc<str>,
    },
    /// The session was closed as requested.
    Closed,
}

/// The ZooKeeper client of one broker.
#[derive(Clone, Debug)]
pub struct KafkaZkClient {
    session: ClientCnxn,
    max_in_flight_requests: usize,
    /// Outstanding requests, oldest first.
    pending: VecDeque<(RequestOwner, Request)>,
    /// The number of pending requests, starting with the oldest, that were sent on the current
    /// connection.
    in_flight: usize,
    /// When the session was closed by [`Self::close`].
    closed_at: Option<Instant>,
    session_events: Vec<SessionEvent>,
}

impl KafkaZkClient {
    pub fn new(connect: ConnectString, timeout: Duration, max_in_flight_requests: usize) -> Self {
        Self {
            session: ClientCnxn::new(connect, timeout),
            max_in_flight_requests: max_in_flight_requests.max(1),
            pending: VecDeque::new(),
            in_flight: 0,
            closed_at: None,
            session_events: Vec::new(),
        }
    }

    /// Starts the first session.
    pub fn start(&mut self, cx: &mut BrokerContext<'_>) {
        self.closed_at = None;
        cx.with_component("zk", BrokerEvent::Session, |cx| self.session.start(cx));
    }

    /// Sends a request. Exactly one [`ZkClientEvent::Reply`] follows, never within this call.
    pub fn submit(&mut self, owner: RequestOwner, request: Request, cx: &mut BrokerContext<'_>) {
        self.pending.push_back((owner, request));
        self.send_pending(cx);
    }

    /// Closes the session: [`ZkClientEvent::Closed`] follows. Later requests fail.
    pub fn close(&mut self, cx: &mut BrokerContext<'_>) {
        self.closed_at = Some(cx.now());
        cx.with_component("zk", BrokerEvent::Session, |cx| self.session.close(cx));
    }

    pub fn owns(&self, conn: Conn) -> bool {
        self.session.owns(conn)
    }

    pub fn is_connected(&self) -> bool {
        self.session.is_connected()
    }

    /// The session id, or `NONE` if there is no session.
    pub fn session(&self) -> SessionId {
        self.session.session_id()
    }

    pub fn wake_at(&self) -> Option<Instant> {
        match self.closed_at {
            Some(at) if !self.pending.is_empty() && self.in_flight == 0 => Some(at),
            _ => self.session.wake_at(),
        }
    }

    pub fn handle(
        &mut self,
        input: &Input,
        cx: &mut BrokerContext<'_>,
        events: &mut Vec<ZkClientEvent>,
    ) {
        let mut session_events = std::mem::take(&mut self.session_events);
        cx.with_component("zk", BrokerEvent::Session, |cx| {
            self.session.handle(input, cx, &mut session_events)
        });
        for event in session_events.drain(..) {
            self.handle_session_event(event, cx, events);
        }
        self.session_events = session_events;
        if self.closed_at.is_some() && !self.is_connected() {
            self.expire_pending(events);
        }
        self.send_pending(cx);
    }

    fn handle_session_event(
        &mut self,
        event: SessionEvent,
        cx: &mut BrokerContext<'_>,
        events: &mut Vec<ZkClientEvent>,
    ) {
        match event {
            SessionEvent::Connected { new_session, .. } => {
                events.push(ZkClientEvent::Connected { new_session });
            }
            SessionEvent::Disconnected => {}
            SessionEvent::Expired => {
                events.push(ZkClientEvent::Expired);
                self.expire_pending(events);
                cx.with_component("zk", BrokerEvent::Session, |cx| self.session.start(cx));
            }
            SessionEvent::WatchFired { event_type: kind, path } => {
                events.push(ZkClientEvent::WatchFired { kind, path });
            }
            SessionEvent::Closed => {
                self.expire_pending(events);
                events.push(ZkClientEvent::Closed);
            }
            SessionEvent::Reply { result, .. } => {
                let result = match result {
                    Ok(response) => Ok(response),
                    Err(ClientError::ServerError(code)) => Err(ZkError::ErrorCode(code)),
                    // All requests in flight fail together, and will be retried.
                    Err(ClientError::ConnectionLoss) => return self.in_flight = 0,
                    // All requests of the session have already failed.
                    Err(ClientError::SessionExpired) => return,
                };
                assert!(self.in_flight > 0, "received a reply without an in-flight request");
                self.in_flight -= 1;
                let (owner, _) = self.pending.pop_front().expect("requests in flight are pending");
                events.push(ZkClientEvent::Reply { owner, result });
            }
        }
    }

    fn expire_pending(&mut self, events: &mut Vec<ZkClientEvent>) {
        self.in_flight = 0;
        let result = || Err(ZkError::SessionExpired);
        let owners = self.pending.drain(..).map(|(owner, _)| owner);
        events.extend(owners.map(|owner| ZkClientEvent::Reply { owner, result: result() }));
    }

    /// Sends as many requests as the in-flight limit allows. A request is passed to the session
    /// client only when it can be sent immediately.
    fn send_pending(&mut self, cx: &mut BrokerContext<'_>) {
        let allowed = self.pending.len().min(self.max_in_flight_requests);
        if self.in_flight >= allowed || self.closed_at.is_some() || !self.is_connected() {
            return;
        }
        for (_, request) in self.pending.range(self.in_flight..allowed) {
            let request = request.clone();
            cx.with_component("zk", BrokerEvent::Session, |cx| {
                self.session.queue_packet(0, request, cx)
            });
        }
        self.in_flight = allowed;
    }
}
