//! Converts requests into transactions: checks sessions, prepares changes, assigns zxids and counts
//! acknowledgements.
//!
//! Used by a leader and by a standalone server. A leader also sends the proposals to its followers.
use std::sync::Arc;

use bytes::Bytes;
use locales::phrase;
use machine::{Countdowns, Duration, Instant, SortedMap, Timeout, WallTime, defect, invariant};

use super::RoleLost;
use super::outstanding_proposals::OutstandingProposals;
use crate::event::{Cx, QuorumPeerEvent};
use crate::id::{ServerId, SessionId, Zxid};
use crate::mechanism::SessionClock;
use crate::server::prep_request_processor::PrepRequestProcessor;
use crate::server::session_tracker::SessionTracker;
use crate::server::zookeeper_server::ZooKeeperServer;
use crate::txn::{Identity, Txn, TxnHeader, TxnLogEntry};
use crate::wire::client::Request;
use crate::{error_code, opcode};

/// A pending sync: the server its client is connected to, the session and the cxid.
pub type LearnerSyncRequest = (ServerId, SessionId, i32);

/// The client that sent a request.
#[derive(Clone, Debug)]
pub struct RequestAuthor {
    pub session: SessionId,
    /// The client's request id.
    pub cxid: i32,
    pub identities: Arc<[Identity]>,
}

#[derive(Debug)]
pub struct ProposalRequestProcessor {
    prep_processor: PrepRequestProcessor,
    session_tracker: SessionTracker,
    proposals: OutstandingProposals,
    last_proposed: Zxid,
    /// Pending syncs, keyed by the transaction that they are waiting for.
    pending_syncs: SortedMap<Zxid, Vec<LearnerSyncRequest>>,
    /// When the next session expires, on the node's monotonic clock.
    session_expiry_at: Option<Instant>,
    /// The next run of the `ContainerManager`, while there are container or TTL znodes.
    container_check_at: Option<Instant>,
}

impl ProposalRequestProcessor {
    /// Takes over the sessions of the tree. Each expires after its full timeout from now.
    pub fn new(last_proposed: Zxid, server: &ZooKeeperServer, cx: &Cx) -> Self {
        let mut session_tracker = SessionTracker::new(server.config.tick_time.as_millis());
        let now_ms = server.session_clock_ms(cx);
        for (session, timeout_ms) in server.db.tree().sessions() {
            let mut timeout_ms = u64::try_from(*timeout_ms).unwrap_or_default();
            defect!(cx, InheritedSessionsExpireLate => timeout_ms *= 2);
            session_tracker.add_session(*session, timeout_ms, now_ms);
        }
        Self {
            prep_processor: PrepRequestProcessor::default(),
            session_tracker,
            proposals: OutstandingProposals::default(),
            last_proposed,
            pending_syncs: SortedMap::new(),
            session_expiry_at: None,
            container_check_at: None,
        }
    }

    pub fn last_proposed(&self) -> Zxid {
        self.last_proposed
    }

    /// Transactions that are proposed and not committed.
    pub fn uncommitted(&self) -> impl Iterator<Item = &Arc<TxnLogEntry>> {
        self.proposals.iter()
    }

    pub fn list_countdowns(&self, server: &ZooKeeperServer, countdowns: &mut Countdowns) {
        for (expiry_ms, session) in self.session_tracker.expiries_ms() {
            let timeout = Timeout::ZooKeeperSession(session.0.cast_unsigned());
            let expiry = expiry_ms * 1_000;
            match server.config.mechanisms.session_clock {
                SessionClock::Monotonic => countdowns.add(timeout, Instant::from_micros(expiry)),
                SessionClock::Wall => {
                    countdowns.add_on_wall_clock(timeout, WallTime::from_micros(expiry));
                }
            }
        }
    }

    /// When [`Self::expire`] is due.
    pub fn wake_at(&self) -> Option<Instant> {
        self.session_expiry_at.into_iter().chain(self.container_check_at).min()
    }

    pub fn touch_session(&mut self, session: SessionId, server: &ZooKeeperServer, cx: &mut Cx) {
        if self.session_tracker.touch_session(session, server.session_clock_ms(cx)) {
            cx.emit(QuorumPeerEvent::SessionTouched { session });
        }
    }

    /// Touches the sessions of this server's own clients, and schedules the next expiry. Called
    /// after each input.
    pub fn touch_local_sessions(&mut self, server: &mut ZooKeeperServer, cx: &mut Cx) {
        for session in server.cnxn_factory.take_touch_table().into_keys() {
            self.touch_session(session, server, cx);
        }
        if server.db.tree().has_containers() {
            self.container_check_at
                .get_or_insert(cx.now() + server.config.container_check_interval);
        }
        self.session_expiry_at =
            self.session_tracker.next_expiry_ms().map(|expiry_ms| {
                match server.config.mechanisms.session_clock {
                    SessionClock::Monotonic => Instant::from_micros(expiry_ms * 1_000),
                    SessionClock::Wall => {
                        let wait_ms = expiry_ms.saturating_sub(server.session_clock_ms(cx));
                        cx.now() + Duration::from_millis(wait_ms)
                    }
                }
            });
    }

    /// Returns whether a session is still open after its client has moved to `owner`. If so, the
    /// session is touched and its owner is updated.
    pub fn revalidate_session(
        &mut self,
        session: SessionId,
        owner: ServerId,
        server: &ZooKeeperServer,
        cx: &mut Cx,
    ) -> bool {
        let mut is_open = self.session_tracker.timeout_ms(session).is_some();
        defect!(cx, RevalidatesClosedSessions => is_open = true);
        if is_open {
            cx.emit(QuorumPeerEvent::SessionRevalidated { session, server: owner });
            self.touch_session(session, server, cx);
            defect!(cx, RevalidationKeepsOwner => return true);
            self.session_tracker.set_owner(session, owner);
        }
        is_open
    }

    /// Converts a request into a transaction with the next zxid; a request that fails becomes an
    /// error transaction. The caller sends it to the followers and then logs it.
    ///
    /// # Errors
    /// Fails if the epoch's zxids are exhausted, in which case a new epoch must start
    /// (ZOOKEEPER-1277).
    pub fn submit_request(
        &mut self,
        author: RequestAuthor,
        opcode: i32,
        body: Bytes,
        owner: ServerId,
        server: &ZooKeeperServer,
        cx: &mut Cx,
    ) -> Result<Arc<TxnLogEntry>, RoleLost> {
        let RequestAuthor { session, cxid, identities } = author;
        let used_up = RoleLost(phrase!("zab-zxid-rollover", "the zxid counter has rolled over"));
        let mut zxid = self.last_proposed.next().ok_or(used_up)?;
        defect!(cx, SkipsZxids => zxid = zxid.next().unwrap_or(zxid));
        let mut header = TxnHeader { session, cxid, zxid, time_ms: cx.wall_time().as_millis() };
        defect!(cx, StampsMonotonicTime => {
            header.time_ms = (cx.now().as_micros() / 1_000).cast_signed();
        });
        let txn = match self.check_and_decode(session, owner, opcode, body, server, cx) {
            Ok(request) => {
                let tree = server.db.tree();
                let config = &server.config;
                self.prep_processor.prepare(tree, &header, &request, &identities, config)
            }
            Err(code) => Txn::Error { code },
        };
        self.last_proposed = zxid;
        let entry = Arc::new(TxnLogEntry::new(header, txn));
        invariant!(
            cx,
            self.proposals.last_zxid() < Some(zxid),
            "{zxid} is not proposed in zxid order"
        );
        cx.emit(QuorumPeerEvent::Proposed(entry.clone()));
        self.proposals.add_proposal(entry.clone());
        Ok(entry)
    }

    /// Proposes to close each session that has expired, and to delete expired containers.
    ///
    /// # Errors
    /// See [`Self::submit_request`].
    pub fn expire(
        &mut self,
        server: &ZooKeeperServer,
        cx: &mut Cx,
    ) -> Result<Vec<Arc<TxnLogEntry>>, RoleLost> {
        let mut proposals = Vec::new();
        for expired in self.session_tracker.take_expired(server.session_clock_ms(cx)) {
            let session = expired.session;
            let idle_ms = expired.idle_ms;
            let timeout_ms = expired.timeout_ms;
            cx.emit(QuorumPeerEvent::SessionExpired { session, idle_ms, timeout_ms });
            defect!(cx, ClosesOneSessionPerTick if !proposals.is_empty() => continue);
            let opcode = opcode::CLOSE_SESSION;
            let body = Bytes::new();
            let owner = server.config.id;
            let author = RequestAuthor { session, cxid: 0, identities: [].into() };
            proposals.push(self.submit_request(author, opcode, body, owner, server, cx)?);
        }
        if self.container_check_at.take_if(|at| *at <= cx.now()).is_some() {
            for path in server.db.tree().expired_containers(cx.wall_time().as_millis()) {
                let request = Request::DeleteContainer { path: path.clone() };
                let opcode = request.opcode();
                let body = request.body();
                let owner = server.config.id;
                let author =
                    RequestAuthor { session: SessionId::NONE, cxid: 0, identities: [].into() };
                proposals.push(self.submit_request(author, opcode, body, owner, server, cx)?);
            }
        }
        Ok(proposals)
    }

    /// Acknowledges the transactions that are on this server's own disk.
    pub fn ack_own_log(&mut self, server: &ZooKeeperServer, cx: &mut Cx) {
        let me = server.config.id;
        let on_disk = server.db.storage.last_synced_zxid();
        while let Some(zxid) = self.proposals.first_not_acked_by(me)
            && zxid <= on_disk
        {
            cx.emit(QuorumPeerEvent::Acknowledged { zxid });
            self.proposals.add_ack(zxid, me);
        }
    }

    /// Records a follower's acknowledgement of a transaction.
    pub fn process_ack(&mut self, zxid: Zxid, follower: ServerId) {
        self.proposals.add_ack(zxid, follower);
    }

    /// Applies the next transaction that a quorum has acknowledged, and returns it with the syncs
    /// that waited for it. Call this until it returns `None`.
    pub fn try_to_commit(
        &mut self,
        server: &mut ZooKeeperServer,
        cx: &mut Cx,
    ) -> Option<(Arc<TxnLogEntry>, Vec<LearnerSyncRequest>)> {
        let entry = self.proposals.try_to_commit(&server.voters)?;
        let zxid = entry.header.zxid;
        let later = self.last_proposed.counter().wrapping_sub(zxid.counter()) as usize;
        invariant!(
            cx,
            later == self.proposals.count(),
            "{zxid} is not committed in zxid order: {} proposals wait, up to {}",
            self.proposals.count(),
            self.last_proposed
        );
        cx.emit(QuorumPeerEvent::Committed { zxid });
        if entry.txn == Txn::CloseSession {
            self.session_tracker.remove_session(entry.header.session);
        }
        server.process_txn(&entry, cx);
        self.prep_processor.remove_committed(zxid);
        defect!(cx, CommitClearsOutstandingChanges => {
            self.prep_processor.remove_committed(self.last_proposed);
        });
        let syncs = self.pending_syncs.remove(&zxid).unwrap_or_default();
        Some((entry, syncs))
    }

    /// Queues a sync until everything proposed so far is applied. Returns true if there is nothing
    /// to wait for.
    pub fn process_sync(&mut self, request: LearnerSyncRequest) -> bool {
        let last = self.proposals.last_zxid();
        last.map(|zxid| self.pending_syncs.entry(zxid).or_default().push(request)).is_none()
    }

    /// Drops the syncs of a lost follower's clients.
    pub fn remove_syncs_of(&mut self, follower: ServerId) {
        for waiting in self.pending_syncs.values_mut() {
            waiting.retain(|(server, ..)| *server != follower);
        }
    }

    fn check_and_decode(
        &mut self,
        session: SessionId,
        owner: ServerId,
        opcode: i32,
        body: Bytes,
        server: &ZooKeeperServer,
        cx: &mut Cx,
    ) -> Result<Request, i32> {
        let malformed = error_code::MARSHALLING_ERROR;
        match opcode {
            opcode::CREATE_SESSION => {
                let body = body[..].try_into().map_err(|_| malformed)?;
                let timeout_ms = i32::from_be_bytes(body);
                let requested_ms = u64::try_from(timeout_ms).unwrap_or_default();
                let now_ms = server.session_clock_ms(cx);
                self.session_tracker.add_session(session, requested_ms, now_ms);
                self.session_tracker.set_owner(session, owner);
                cx.emit(QuorumPeerEvent::SessionCreated { session, timeout_ms: requested_ms });
                Ok(Request::CreateSession { timeout_ms })
            }
            opcode::DELETE_CONTAINER => {
                Ok(Request::DeleteContainer { path: String::from_utf8_lossy(&body).into() })
            }
            opcode::CLOSE_SESSION => {
                self.session_tracker.set_session_closing(session);
                Ok(Request::CloseSession)
            }
            _ => {
                let mut checked = self.session_tracker.check_session(session, owner);
                defect!(cx, AcceptsMovedSessions if checked == Err(error_code::SESSION_MOVED) => {
                    checked = Ok(());
                });
                defect!(cx, AcceptsWritesOfClosedSessions => {
                    if checked == Err(error_code::SESSION_EXPIRED) {
                        checked = Ok(());
                    }
                });
                if checked == Err(error_code::SESSION_MOVED) {
                    cx.emit(QuorumPeerEvent::MovedSessionRejected { session, server: owner });
                }
                checked?;
                Request::decode(opcode, body).map_err(|_| malformed)
            }
        }
    }
}
