//! The client connections of one server: handshake, sessions, and the order of replies.
//!
//! ```text
//!                  ConnectRequest                session created or still open
//! AwaitingConnectRequest ------> OpeningSession ------------------------------> Open ---> (closed)
//! ```
//!
//! Requests on a connection get their replies in arrival order, so a read waits for earlier writes.
//! Requests that only the leader can handle are forwarded immediately as [`LeaderRequest`]s; their
//! results return through [`ServerCnxnFactory::txn_applied`] and the `finish_…` methods.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use machine::{Conn, FrameDecoder, FrameTooLong, Instant, SortedMap, defect};

use super::acl;
use super::final_request_processor::{self, reply_frame};
use super::server_stats::{LastResponse, ServerStats};
use super::session_tracker::generate_password;
use super::zk_database::ZkDatabase;
use crate::config::QuorumPeerConfig;
use crate::data_tree::{ProcessTxnResult, TxnEffect, WatchedEvent};
use crate::event::{Cx, QuorumPeerEvent};
use crate::id::{SessionId, Zxid};
use crate::txn::{Identity, Txn, TxnLogEntry};
use crate::wire::client::{
    ConnectRequest, ConnectResponse, MAX_REQUEST_FRAME, Request, RequestHeader, Response,
    WatcherEvent,
};
use crate::wire::quorum_packet::{LeaderRequest, MAX_IDENTITIES};
use crate::{error_code, opcode};

/// A client's requests are throttled while its unread replies exceed this size in bytes.
const THROTTLE_BYTES: usize = 2 << 20;
/// A connection is closed if its queued bytes exceed this limit. Throttling is not enough, because
/// watch events, and reads that are followed by a write, cannot be delayed.
const QUEUED_BYTES_MAX: usize = 32 << 20;

/// All client connections of a server.
#[derive(Debug)]
pub struct ServerCnxnFactory {
    config: QuorumPeerConfig,
    cnxns: SortedMap<Conn, ServerCnxn>,
    by_session: SortedMap<SessionId, Conn>,
    touch_table: SortedMap<SessionId, i32>,
    leader_requests: VecDeque<LeaderRequest>,
    /// Connections whose session has just been opened: the frames after their handshake are read
    /// next.
    newly_opened: Vec<Conn>,
    next_session_id: SessionId,
    serving: bool,
    /// Whether the server serves reads without a quorum (`ReadOnlyZooKeeperServer`). In this mode,
    /// sessions are local and end with their connections.
    read_only: bool,
    stats: ServerStats,
    /// A four-letter word that is waiting to be executed.
    command: Option<(Conn, String)>,
}

#[derive(Debug)]
pub(super) struct ServerCnxn {
    frames: FrameDecoder,
    pub remote_host: Arc<str>,
    identities: Arc<[Identity]>,
    state: CnxnState,
    pending_requests: VecDeque<PendingRequest>,
    pub stats: ServerStats,
    /// The wall-clock time at which the connection was established.
    pub established_ms: i64,
    pub last_response: LastResponse,
}

impl ServerCnxn {
    /// The session and its timeout in ms, once it is open.
    pub fn session(&self) -> Option<(SessionId, i32)> {
        match self.state {
            CnxnState::Open { session, timeout_ms } => Some((session, timeout_ms)),
            _ => None,
        }
    }

    pub fn outstanding_requests(&self) -> usize {
        self.pending_requests.len()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CnxnState {
    AwaitingConnectRequest,
    OpeningSession { session: SessionId, timeout_ms: i32, read_only: Option<bool> },
    Open { session: SessionId, timeout_ms: i32 },
}

/// A request that is awaiting its reply.
#[derive(Clone, Debug)]
struct PendingRequest {
    xid: i32,
    request: Request,
    /// Whether the request is waiting only for earlier requests, not for a commit or a sync.
    ready: bool,
    received_at: Instant,
}

impl ServerCnxnFactory {
    /// `next_session_id` is the first session id this server assigns.
    pub fn new(config: QuorumPeerConfig, next_session_id: SessionId) -> Self {
        Self {
            config,
            cnxns: SortedMap::new(),
            by_session: SortedMap::new(),
            touch_table: SortedMap::new(),
            leader_requests: VecDeque::new(),
            newly_opened: Vec::new(),
            next_session_id,
            serving: false,
            read_only: false,
            stats: ServerStats::default(),
            command: None,
        }
    }

    pub fn start_serving(&mut self) {
        self.serving = true;
    }

    pub fn is_serving(&self) -> bool {
        self.serving
    }

    pub fn start_serving_read_only(&mut self) {
        self.read_only = true;
    }

    pub fn is_read_only(&self) -> bool {
        self.read_only
    }

    pub(super) fn connections(&self) -> &SortedMap<Conn, ServerCnxn> {
        &self.cnxns
    }

    pub(super) fn stats(&self) -> &ServerStats {
        &self.stats
    }

    pub(super) fn reset_stats(&mut self) {
        self.stats = ServerStats::default();
    }

    pub(super) fn reset_connection_stats(&mut self) {
        self.cnxns.values_mut().for_each(|cnxn| cnxn.stats = ServerStats::default());
    }

    /// Takes the four-letter word that [`Self::received`] detected, if any.
    pub fn take_command(&mut self) -> Option<(Conn, String)> {
        self.command.take()
    }

    pub(super) fn respond_to_command(
        &mut self,
        conn: Conn,
        text: String,
        db: &mut ZkDatabase,
        cx: &mut Cx,
    ) {
        self.stats.packets_sent += 1;
        cx.send(conn, text);
        cx.close(conn);
        self.closed(conn, db);
    }

    /// Closes all connections. The sessions stay open, and the clients connect to other servers.
    pub fn stop_serving(&mut self, db: &mut ZkDatabase, cx: &mut Cx) {
        for conn in self.cnxns.keys() {
            close_or_abort(*conn, cx);
        }
        db.tree.watches = Default::default();
        *self = Self::new(self.config.clone(), self.next_session_id);
    }

    pub fn owns(&self, conn: Conn) -> bool {
        self.cnxns.contains_key(&conn)
    }

    /// Sessions that were active since the last call, with their timeouts in ms.
    pub fn take_touch_table(&mut self) -> SortedMap<SessionId, i32> {
        std::mem::take(&mut self.touch_table)
    }

    /// The next request that only the leader can handle.
    pub fn next_leader_request(
        &mut self,
        db: &mut ZkDatabase,
        cx: &mut Cx,
    ) -> Option<LeaderRequest> {
        if self.leader_requests.is_empty() {
            // Real clients send SetWatches and Auth before the ConnectResponse arrives.
            for conn in std::mem::take(&mut self.newly_opened) {
                self.read_frames(conn, db, cx);
            }
        }
        self.leader_requests.pop_front()
    }

    /// The number of connections, and the number of requests waiting for a reply.
    pub fn counts(&self) -> (usize, usize) {
        (self.cnxns.len(), self.cnxns.values().map(|cnxn| cnxn.pending_requests.len()).sum())
    }

    pub fn opened(&mut self, conn: Conn, remote_host: Arc<str>, cx: &mut Cx) {
        let limit = self.config.max_client_cnxns;
        let same_host = self.cnxns.values().filter(|cnxn| cnxn.remote_host == remote_host);
        if limit > 0 && same_host.count() as u64 >= limit {
            cx.emit(QuorumPeerEvent::ClientRefused("too many connections from one address"));
            return cx.close(conn);
        }
        let frames = FrameDecoder::new(MAX_REQUEST_FRAME);
        let state = CnxnState::AwaitingConnectRequest;
        let identities = acl::authenticate("ip", &[], &remote_host).into_iter().collect();
        let pending_requests = VecDeque::new();
        let opcode = opcode::CREATE_SESSION;
        let at_ms = cx.now().as_micros() / 1_000;
        let cnxn = ServerCnxn {
            frames,
            remote_host,
            identities,
            state,
            pending_requests,
            stats: ServerStats::default(),
            established_ms: cx.wall_time().as_millis(),
            last_response: LastResponse { opcode, cxid: 0, zxid: Zxid::ZERO, at_ms },
        };
        self.cnxns.insert(conn, cnxn);
    }

    /// Handles a closed connection. The session stays open until it expires or its client
    /// reconnects.
    pub fn closed(&mut self, conn: Conn, db: &mut ZkDatabase) {
        if let Some(cnxn) = self.cnxns.remove(&conn)
            && let CnxnState::Open { session, .. } = cnxn.state
            && self.by_session.get(&session) == Some(&conn)
        {
            self.by_session.remove(&session);
        }
        db.tree.watches.remove_watcher(conn);
    }

    fn close_cnxn(&mut self, conn: Conn, db: &mut ZkDatabase, cx: &mut Cx) {
        close_or_abort(conn, cx);
        self.closed(conn, db);
    }

    fn refuse(&mut self, conn: Conn, why: &'static str, db: &mut ZkDatabase, cx: &mut Cx) {
        cx.emit(QuorumPeerEvent::ClientRefused(why));
        self.close_cnxn(conn, db, cx);
    }

    pub fn received(&mut self, conn: Conn, bytes: &Bytes, db: &mut ZkDatabase, cx: &mut Cx) {
        let Some(cnxn) = self.cnxns.get_mut(&conn) else { return };
        cnxn.frames.push(bytes);
        if cnxn.frames.buffered_len() > QUEUED_BYTES_MAX {
            return self.refuse(conn, "too many of its requests are waiting", db, cx);
        }
        self.read_frames(conn, db, cx);
    }

    /// Called when the client has read its pending replies.
    pub fn drained(&mut self, conn: Conn, db: &mut ZkDatabase, cx: &mut Cx) {
        self.reply_to_ready_requests(conn, db, cx);
        self.read_frames(conn, db, cx);
    }

    fn send(&mut self, conn: Conn, frame: Bytes, db: &mut ZkDatabase, cx: &mut Cx) {
        let Some(cnxn) = self.cnxns.get_mut(&conn) else { return };
        if cx.queued_bytes(conn) > QUEUED_BYTES_MAX {
            return self.refuse(conn, "it does not read its replies", db, cx);
        }
        cnxn.stats.packets_sent += 1;
        self.stats.packets_sent += 1;
        cx.send(conn, frame);
    }

    fn send_response(
        &mut self,
        conn: Conn,
        pending: &PendingRequest,
        zxid: Zxid,
        result: Result<Response, i32>,
        db: &mut ZkDatabase,
        cx: &mut Cx,
    ) {
        let Some(cnxn) = self.cnxns.get_mut(&conn) else { return };
        let at_ms = cx.now().as_micros() / 1_000;
        let latency_ms = at_ms - pending.received_at.as_micros() / 1_000;
        cnxn.stats.latency_ms.add(latency_ms);
        self.stats.latency_ms.add(latency_ms);
        // Pings and other requests with reserved xids do not update the last cxid.
        let cxid = if pending.xid < 0 { cnxn.last_response.cxid } else { pending.xid };
        cnxn.last_response = LastResponse { opcode: pending.request.opcode(), cxid, zxid, at_ms };
        self.send(conn, reply_frame(pending.xid, zxid, result), db, cx);
    }

    /// Reads request frames. Nothing is read while the session is being opened
    /// (NIOServerCnxn.disableRecv).
    fn read_frames(&mut self, conn: Conn, db: &mut ZkDatabase, cx: &mut Cx) {
        while let Some(cnxn) = self.cnxns.get_mut(&conn)
            && !matches!(cnxn.state, CnxnState::OpeningSession { .. })
            && cnxn.frames.buffered_len() > 0
            && !is_throttled(conn, cx)
        {
            let Some(frame) = cnxn.frames.next_frame().transpose() else { return };
            cnxn.stats.packets_received += 1;
            self.stats.packets_received += 1;
            let is_first = cnxn.state == CnxnState::AwaitingConnectRequest;
            let result = match frame {
                Ok(body) if is_first => self.process_connect_request(conn, body, db, cx),
                Ok(body) => self.process_packet(conn, body, db, cx),
                Err(FrameTooLong { announced })
                    if is_first && announced.to_be_bytes().iter().all(u8::is_ascii_lowercase) =>
                {
                    let word = announced.to_be_bytes().into_iter().map(char::from).collect();
                    self.command = Some((conn, word));
                    return;
                }
                Err(_) => Err("a client frame"),
            };
            if let Err(what) = result {
                cx.emit(QuorumPeerEvent::MalformedMessage(what));
                self.close_cnxn(conn, db, cx);
            }
        }
    }

    fn process_connect_request(
        &mut self,
        conn: Conn,
        body: Bytes,
        db: &mut ZkDatabase,
        cx: &mut Cx,
    ) -> Result<(), &'static str> {
        let request = ConnectRequest::decode(body).map_err(|_| "a ConnectRequest")?;
        // Only a quorum knows whether a global session is still open.
        let may_read = self.read_only
            && request.read_only == Some(true)
            && !db.tree.sessions().contains_key(&request.session);
        if !self.serving && !may_read {
            self.refuse(conn, "not serving", db, cx);
            return Ok(());
        }
        if request.last_zxid_seen > db.last_zxid() {
            self.refuse(conn, "it has seen a newer zxid", db, cx);
            return Ok(());
        }
        let ms = |span: machine::Duration| i32::try_from(span.as_millis()).unwrap_or(i32::MAX);
        let min = self.config.min_session_timeout;
        let max = self.config.max_session_timeout;
        let timeout_ms = request.timeout_ms.max(ms(min)).min(ms(max));
        let is_new = request.session == SessionId::NONE;
        let session = if is_new { self.next_session_id } else { request.session };
        let cnxn = self.cnxns.get_mut(&conn).expect("the caller checked that the entry exists");
        let read_only = request.read_only;
        cnxn.state = CnxnState::OpeningSession { session, timeout_ms, read_only };
        if is_new {
            self.next_session_id = SessionId(session.0.wrapping_add(1));
        }
        if self.read_only {
            self.complete_handshake(conn, is_new, db, cx);
        } else if is_new {
            let body = Bytes::copy_from_slice(&timeout_ms.to_be_bytes());
            let cxid = 0;
            let opcode = opcode::CREATE_SESSION;
            let identities = [].into();
            let request = LeaderRequest::Request { session, cxid, opcode, body, identities };
            self.leader_requests.push_back(request);
        } else if request.password[..] != generate_password(session) {
            self.complete_handshake(conn, false, db, cx);
        } else {
            // Close any older connection first, so that a write still pending on it cannot follow
            // the revalidation (`ZooKeeperServer.processConnectRequest`).
            if let Some(older) = self.by_session.get(&session).copied() {
                self.close_cnxn(older, db, cx);
            }
            self.leader_requests.push_back(LeaderRequest::Revalidate { session, timeout_ms });
        }
        Ok(())
    }

    /// Called when the session has been created, or when the leader has reported whether it is
    /// still open.
    pub fn finish_session_init(
        &mut self,
        session: SessionId,
        valid: bool,
        db: &mut ZkDatabase,
        cx: &mut Cx,
    ) {
        let opens = |state: &CnxnState| match state {
            CnxnState::OpeningSession { session: opening, .. } => *opening == session,
            _ => false,
        };
        if let Some((conn, _)) = self.cnxns.iter().find(|(_, cnxn)| opens(&cnxn.state)) {
            self.complete_handshake(*conn, valid, db, cx);
        }
    }

    fn complete_handshake(&mut self, conn: Conn, valid: bool, db: &mut ZkDatabase, cx: &mut Cx) {
        let state = self.cnxns.get(&conn).map(|cnxn| cnxn.state);
        let Some(CnxnState::OpeningSession { session, timeout_ms, read_only }) = state else {
            return;
        };
        if !valid {
            cx.emit(QuorumPeerEvent::ExpiredSessionRejected { session });
            cx.send(conn, ConnectResponse::expired(read_only).frame());
            return self.close_cnxn(conn, db, cx);
        }
        // The client has abandoned an older connection of this session, which this server has not
        // noticed yet.
        if let Some(older) = self.by_session.insert(session, conn)
            && older != conn
        {
            self.close_cnxn(older, db, cx);
        }
        let cnxn = self.cnxns.get_mut(&conn).expect("looked up above");
        cnxn.state = CnxnState::Open { session, timeout_ms };
        self.touch_table.insert(session, timeout_ms);
        let password = Bytes::copy_from_slice(&generate_password(session));
        let protocol_version = 0;
        let read_only = read_only.map(|_| self.read_only);
        let response =
            ConnectResponse { protocol_version, timeout_ms, session, password, read_only };
        self.send(conn, response.frame(), db, cx);
        self.newly_opened.push(conn);
    }

    fn process_packet(
        &mut self,
        conn: Conn,
        body: Bytes,
        db: &mut ZkDatabase,
        cx: &mut Cx,
    ) -> Result<(), &'static str> {
        let cnxn = self.cnxns.get_mut(&conn).expect("the caller checked that the entry exists");
        let CnxnState::Open { session, timeout_ms } = cnxn.state else {
            return Err("a request before the session was open");
        };
        let (RequestHeader { xid, opcode }, body) =
            RequestHeader::split(body).map_err(|_| "a request header")?;
        let request = Request::decode(opcode, body.clone()).map_err(|_| "a request")?;
        self.touch_table.insert(session, timeout_ms);
        defect!(cx, PingsDoNotTouchSession if request == Request::Ping => {
            self.touch_table.remove(&session);
        });
        if let Request::Auth { scheme, auth, .. } = &request {
            let credentials = auth.as_deref().unwrap_or_default();
            let has_room = cnxn.identities.len() < MAX_IDENTITIES as usize;
            let identity = if has_room {
                acl::authenticate(scheme, credentials, &cnxn.remote_host)
            } else {
                None
            };
            let Some(identity) = identity else {
                cx.send(conn, reply_frame(xid, Zxid::ZERO, Err(error_code::AUTH_FAILED)));
                self.refuse(conn, "its authentication failed", db, cx);
                return Ok(());
            };
            let known = cnxn.identities.iter().filter(|known| **known != identity).cloned();
            cnxn.identities = known.chain([identity.clone()]).collect();
        }
        let is_sync = matches!(request, Request::Sync { .. });
        let ready = self.read_only || !needs_leader(&request);
        if !ready {
            // The leader does not need the path of a sync.
            let body = if is_sync { Bytes::new() } else { body };
            let cxid = xid;
            let identities = cnxn.identities.clone();
            let request = LeaderRequest::Request { session, cxid, opcode, body, identities };
            self.leader_requests.push_back(request);
        }
        cnxn.pending_requests.push_back(PendingRequest {
            xid,
            request,
            ready,
            received_at: cx.now(),
        });
        self.reply_to_ready_requests(conn, db, cx);
        Ok(())
    }

    /// Completes a sync, once everything that the leader had proposed at the time of the request
    /// has been applied.
    pub fn finish_sync(&mut self, session: SessionId, cxid: i32, db: &mut ZkDatabase, cx: &mut Cx) {
        let Some(&conn) = self.by_session.get(&session) else { return };
        let Some(cnxn) = self.cnxns.get_mut(&conn) else { return };
        let is_sync = |pending: &&mut PendingRequest| {
            pending.xid == cxid && !pending.ready && matches!(pending.request, Request::Sync { .. })
        };
        if let Some(sync) = cnxn.pending_requests.iter_mut().find(is_sync) {
            sync.ready = true;
        }
        self.reply_to_ready_requests(conn, db, cx);
    }

    /// Replies to requests in order, up to the first one that is waiting for the leader. Reads from
    /// a slow client are delayed, unless they would then see a write that the client sent after
    /// them.
    fn reply_to_ready_requests(&mut self, conn: Conn, db: &mut ZkDatabase, cx: &mut Cx) {
        while let Some(ServerCnxn { pending_requests, .. }) = self.cnxns.get_mut(&conn)
            && pending_requests.front().is_some_and(|first| first.ready)
            && (!is_throttled(conn, cx) || pending_requests.iter().any(|later| !later.ready))
            && let Some(pending) = pending_requests.pop_front()
        {
            let mut result = self.process_read(conn, &pending.request, db, cx);
            defect!(cx, ServesStaleReads => {
                if matches!(&result, Ok(Response::Stat(stat)) if stat.czxid == db.last_zxid()) {
                    result = Err(error_code::NO_NODE);
                }
            });
            let mut zxid = db.last_zxid();
            defect!(cx, ReadRepliesOmitZxid => zxid = Zxid::ZERO);
            self.send_response(conn, &pending, zxid, result, db, cx);
            if matches!(pending.request, Request::CloseSession) {
                self.close_cnxn(conn, db, cx);
            }
        }
    }

    fn process_read(
        &mut self,
        conn: Conn,
        request: &Request,
        db: &mut ZkDatabase,
        cx: &mut Cx,
    ) -> Result<Response, i32> {
        let mut restored = match request {
            Request::CloseSession => return Ok(Response::Empty),
            _ if self.read_only && needs_leader(request) => return Err(error_code::NOT_READ_ONLY),
            Request::SetWatches { relative_zxid, data, exist, child } => {
                Some((relative_zxid, [data, exist, child]))
            }
            Request::SetWatches2 { relative_zxid, paths } => {
                Some((relative_zxid, [&paths[0], &paths[1], &paths[2]]))
            }
            _ => None,
        };
        defect!(cx, ForgetsWatches => restored = None);
        if let Some((relative_zxid, paths)) = restored {
            let mut seen = *relative_zxid;
            defect!(cx, SetWatchesMissesChanges => seen = db.last_zxid());
            defect!(cx, SetWatchesFiresAll => seen = Zxid::ZERO);
            for event in db.tree.set_watches(conn, seen, paths.map(Vec::as_slice)) {
                self.send(conn, event_frame(event), db, cx);
            }
        }
        let cnxn = self.cnxns.get(&conn).ok_or(error_code::CONNECTION_LOSS)?;
        let (session, _) = cnxn.session().expect("requests are read once the session is open");
        let result =
            final_request_processor::process_read(request, session, &cnxn.identities, &db.tree);
        final_request_processor::update_watches(request, &result, conn, &mut db.tree.watches)?;
        result
    }

    /// Called after a committed transaction is applied. Fires watches, replies to the submitting
    /// client, then replies to later requests that were waiting for the transaction.
    pub fn txn_applied(
        &mut self,
        entry: &TxnLogEntry,
        result: ProcessTxnResult,
        db: &mut ZkDatabase,
        cx: &mut Cx,
    ) {
        self.stats.proposal_size.add(entry.bytes.len() as u64);
        for (watcher, event) in result.fired {
            self.send(watcher, event_frame(event), db, cx);
        }
        let session = entry.header.session;
        match entry.txn {
            Txn::CreateSession { .. } => self.finish_session_init(session, true, db, cx),
            Txn::CloseSession => self.session_closed(entry, db, cx),
            _ => self.answer_write(entry, result.outcome, db, cx),
        }
    }

    /// Replies to the client that submitted a write, if it is connected to this server.
    pub fn answer_write(
        &mut self,
        entry: &TxnLogEntry,
        outcome: Result<TxnEffect, i32>,
        db: &mut ZkDatabase,
        cx: &mut Cx,
    ) {
        let Some(&conn) = self.by_session.get(&entry.header.session) else { return };
        let Some(cnxn) = self.cnxns.get_mut(&conn) else { return };
        // Commits arrive in the order of the session's writes, so the request is the first in the
        // queue.
        let is_author = |first: &mut PendingRequest| {
            !first.ready && first.request.is_write() && first.xid == entry.header.cxid
        };
        let Some(author) = cnxn.pending_requests.pop_front_if(is_author) else { return };
        if outcome == Err(error_code::SESSION_MOVED) {
            // This error closes the connection, because the client has moved to another server
            // (ZOOKEEPER-710).
            return self.refuse(conn, "its session has moved to another server", db, cx);
        }
        let mut response = final_request_processor::write_response(&author.request, outcome);
        defect!(cx, AnswersRequestedPath => {
            if let Request::Create { path, .. } = &author.request {
                response = response.map(|_| Response::Create { path: path.clone() });
            }
        });
        self.send_response(conn, &author, entry.header.zxid, response, db, cx);
        self.reply_to_ready_requests(conn, db, cx);
    }

    fn session_closed(&mut self, entry: &TxnLogEntry, db: &mut ZkDatabase, cx: &mut Cx) {
        let Some(&conn) = self.by_session.get(&entry.header.session) else { return };
        if let Some(cnxn) = self.cnxns.get(&conn)
            && let Some(first) = cnxn.pending_requests.front()
            && first.request == Request::CloseSession
        {
            cx.send(conn, reply_frame(first.xid, entry.header.zxid, Ok(Response::Empty)));
        }
        self.close_cnxn(conn, db, cx);
    }
}

fn needs_leader(request: &Request) -> bool {
    request.is_write() || matches!(request, Request::Sync { .. })
}

fn is_throttled(conn: Conn, cx: &Cx) -> bool {
    cx.queued_bytes(conn) > THROTTLE_BYTES
}

/// Closes the connection, or aborts it so that unread replies are not retained.
fn close_or_abort(conn: Conn, cx: &mut Cx) {
    if is_throttled(conn, cx) { cx.abort(conn) } else { cx.close(conn) }
}

fn event_frame(WatchedEvent { event_type, path }: WatchedEvent) -> Bytes {
    let event_type = event_type as i32;
    let state = WatcherEvent::SYNC_CONNECTED;
    WatcherEvent { event_type, state, path }.frame()
}
