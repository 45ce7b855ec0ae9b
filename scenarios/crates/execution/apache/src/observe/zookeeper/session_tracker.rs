//! The sessions on a server: their handshakes, heartbeats and expiry.

use std::collections::{BTreeMap, BTreeSet};

use machine::{Conn, FrameDecoder, Instant};
use process::Activity;
use zookeeper::event::QuorumPeerEvent;
use zookeeper::id::SessionId;
use zookeeper::wire::client::{ConnectRequest, ConnectResponse, MAX_REQUEST_FRAME};

use crate::observe::observer::Observed;

const LENGTH_PREFIX_BYTES: usize = 4;

struct ServerCnxn {
    requests: FrameDecoder,
    /// The session that the client asked to resume.
    requested: Option<SessionId>,
    /// The session in the server's response.
    granted: Option<SessionId>,
}

#[derive(Default)]
pub struct SessionTracker {
    connections: BTreeMap<Conn, ServerCnxn>,
    /// Set while the server is an established leader or a standalone server.
    pub leads_since: Option<Instant>,
    /// The heartbeats read in this step. They count at its end, because another thread may expire
    /// a session between the read and the renewal.
    pub touched: BTreeSet<SessionId>,
    last_heard: BTreeMap<SessionId, Instant>,
    /// Expiries that wait for [`Self::report_expiry`].
    expiries: BTreeMap<SessionId, QuorumPeerEvent>,
}

impl SessionTracker {
    pub fn accept(&mut self, conn: Conn) {
        let requests = FrameDecoder::new(MAX_REQUEST_FRAME);
        self.connections.insert(conn, ServerCnxn { requests, requested: None, granted: None });
    }

    pub fn on_activity(&mut self, activity: &Activity, cx: &mut Observed<'_>) {
        match activity {
            Activity::Received { conn, bytes } => {
                let Some(cnxn) = self.connections.get_mut(conn) else { return };
                cnxn.requests.push(bytes);
                while let Ok(Some(frame)) = cnxn.requests.next_frame() {
                    if cnxn.requested.is_none()
                        && let Ok(request) = ConnectRequest::decode(frame)
                    {
                        cnxn.requested = Some(request.session);
                    }
                    if let Some(session) = cnxn.granted {
                        self.touched.insert(session);
                    }
                }
            }
            Activity::Sent { conn, bytes } => {
                let Some(cnxn) = self.connections.get_mut(conn) else { return };
                let (Some(session), None) = (cnxn.requested, cnxn.granted) else { return };
                let frame = bytes.slice(bytes.len().min(LENGTH_PREFIX_BYTES)..);
                let Ok(response) = ConnectResponse::decode(frame) else {
                    return cx.gaps.push("cannot decode a ConnectResponse".to_owned());
                };

                cnxn.granted = Some(response.session);
                // A server rejects an expired session with a timeout of zero.
                if response.timeout_ms > 0 {
                    self.touched.insert(session);
                } else if !self.expiries.contains_key(&session) {
                    cx.emit(QuorumPeerEvent::ExpiredSessionRejected { session });
                }
            }
            Activity::Closed { conn } => {
                self.connections.remove(conn);
            }
            Activity::Idle => {
                for session in std::mem::take(&mut self.touched) {
                    let is_open =
                        session != SessionId::NONE && !self.expiries.contains_key(&session);
                    if is_open && self.leads_since.is_some() {
                        self.last_heard.insert(session, cx.now);
                        cx.emit(QuorumPeerEvent::SessionTouched { session });
                    }
                }
            }
            _ => {}
        }
    }

    pub fn expired(&mut self, session: SessionId, timeout_ms: u64, now: Instant) {
        let heard = self.last_heard.remove(&session).max(self.leads_since).unwrap_or(now);
        let idle_ms = now.duration_since(heard).as_millis();
        self.expiries
            .insert(session, QuorumPeerEvent::SessionExpired { session, idle_ms, timeout_ms });
    }

    pub fn report_expiry(&mut self, session: SessionId, cx: &mut Observed<'_>) {
        if let Some(event) = self.expiries.remove(&session) {
            cx.emit(event);
        }
    }

    pub fn role_lost(&mut self) {
        self.leads_since = None;
        self.expiries.clear();
    }
}
