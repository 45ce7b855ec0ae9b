//! Sessions expire correctly: not before their timeout, and together with their ephemeral znodes.
//! Locks and group membership rely on this.

use history::{History, ObservedZkServer};
use locales::{message, phrase};
use machine::{Duration, Instant, SortedMap, SortedSet};
use world::NodeId;
use zookeeper::error_code;
use zookeeper::event::{ClientCnxnEvent, Operation, OperationOutcome, QuorumPeerEvent};
use zookeeper::id::{Epoch, ServerId, SessionId};
use zookeeper::txn::{Txn, TxnHeader};

use super::total_order::FuzzySnapshot;
use super::txn_error;
use crate::detection::Detection;
use crate::invariant::{
    ClientEvent, ClientReply, Invariant, InvariantContext, ServerEvent, declare_invariant,
};

declare_invariant! {
    /// When a session ends, all its ephemeral znodes are deleted on every server. While the session
    /// is alive, ZooKeeper deletes none of them.
    ///
    /// An ephemeral znode that is not deleted is a lock that no client can release. Example bug: a
    /// follower applies closeSession without deleting the session's ephemeral znodes.
    ///
    /// `consistent-znode-reads` verifies that ephemeral znodes are not deleted too early: in the
    /// committed state they are deleted only by a request or when the session is closed, and all
    /// replies are compared with that state.
    Ephemerals {
        id: EphemeralsEndWithSession,
        rule: "Ephemeral znodes are deleted with their session, on every server.",
        subscription: ZooKeeper,
    }
}

#[derive(Default)]
pub struct Ephemerals {
    fuzzy_snapshots: SortedMap<NodeId, FuzzySnapshot>,
}

impl Invariant for Ephemerals {
    fn on_server_event(&mut self, event: ServerEvent<'_>, cx: &mut InvariantContext<'_>) {
        let snapshot = self.fuzzy_snapshots.entry(event.node).or_default();
        let is_exact = snapshot.is_exact_after(event.kind);
        let QuorumPeerEvent::Applied { record, ephemerals_removed, .. } = event.kind else {
            return;
        };

        let committed = cx.state.committed_state(event.server);
        let zxid = record.header.zxid;
        let session = record.header.session;
        // A transaction that differs from the committed one is reported by `zab-total-order`.
        let is_committed = committed.digest(zxid) == Some(record.digest);
        if !is_exact || !is_committed || !matches!(record.txn, Txn::CloseSession) {
            return;
        }

        let all = committed.ephemerals_removed.get(&zxid).copied().unwrap_or_default();
        cx.mark_evaluated_if(all > 0);
        if all != *ephemerals_removed {
            let name = &event.server.name;
            cx.fail(message!(
                "ephemerals-kept",
                "{name} closes session {session} but does not delete all of the session's \
                 ephemeral znodes ({ephemerals_removed} of {all} deleted)"
            ));
        }
    }

    fn on_reply(&mut self, reply: &ClientReply<'_>, cx: &mut InvariantContext<'_>) {
        if shows_closed_ephemeral(reply) {
            cx.fail(message!(
                "closed-ephemeral-read",
                "a reply shows an ephemeral znode from a closed session ({reply})",
                reply = reply.describe()
            ));
        }
    }
}

/// Whether a read returns an ephemeral znode whose session was already closed.
pub(super) fn shows_closed_ephemeral(reply: &ClientReply<'_>) -> bool {
    let (
        Operation::GetData { path, .. } | Operation::Exists { path, .. },
        OperationOutcome::Data { mzxid, .. } | OperationOutcome::Exists { mzxid, .. },
    ) = (reply.operation, reply.outcome)
    else {
        return false;
    };
    let Some(shown) = reply.committed.znode_at(path, *mzxid) else { return false };
    let closed =
        reply.committed.sessions.get(&shown.ephemeral_owner).and_then(|(_, closed)| *closed);
    closed.is_some_and(|closed| closed <= reply.zxid)
        && reply.committed.znode_at(path, reply.zxid).is_none()
}

declare_invariant! {
    /// A session does not expire until its timeout has elapsed since the leader last received a
    /// heartbeat for it, or since the leader was established. Only an established leader or a
    /// standalone server expires sessions. A healthy leader expires a session within one tick of
    /// its timeout, and never expires the session of a client that has a healthy connection to a
    /// server. The leader closes every expired session, and no server keeps a dead client's session
    /// alive.
    ///
    /// A session that expires early takes locks away from a healthy client, and a wrong clock can
    /// affect all clients simultaneously (ZOOKEEPER-1366). To reproduce this, set the wall clock of
    /// a ZooKeeper 3.4.6 leader forward.
    ///
    /// Times are measured with the leader's monotonic clock, with a 1% tolerance for rounding.
    SessionExpiry {
        id: SessionExpiresOnTime,
        rule: "A session expires after its timeout, neither earlier nor much later.",
        subscription: Servers,
        exemptions: [ClockMoved],
        exempt_during: [Faulted],
    }
}

#[derive(Default)]
pub struct SessionExpiry {
    leaders: SortedMap<NodeId, LeaderSessions>,
    /// When each client, or any of the servers, last had a fault or a bad connection.
    faulted_at: SortedMap<NodeId, Instant>,
}

struct LeaderSessions {
    leads_since: Instant,
    /// When the leader was last paused or had a slow disk.
    faulted_at: Instant,
    last_heard: SortedMap<SessionId, Instant>,
    /// How long the leader has kept receiving heartbeats for sessions whose client processes have
    /// exited.
    heard_after_exit: SortedMap<SessionId, Duration>,
    /// The sessions that the leader has expired but not yet closed, with their expiry times.
    expired: Vec<(SessionId, Instant)>,
}

impl LeaderSessions {
    /// Records a heartbeat, and returns `true` if the client cannot have sent it. A dead client's
    /// last packets may arrive arbitrarily late, but they do not keep arriving.
    fn is_false_heartbeat(
        &mut self,
        session: SessionId,
        now: Instant,
        server: &ObservedZkServer,
        state: &History,
    ) -> bool {
        let before = self.last_heard.insert(session, now).unwrap_or(now);
        if !state.abandoned_sessions.contains(&session) {
            return false;
        }
        let timeouts_ms = &state.committed_state(server).session_timeouts_ms;
        let Some(timeout_ms) = timeouts_ms.get(&session) else { return false };
        let limit = Duration::from_millis(*timeout_ms) + LATE_HEARTBEATS;
        let heard = self.heard_after_exit.entry(session).or_insert(Duration::ZERO);
        let is_reported = *heard > limit;
        *heard = *heard + now.duration_since(before).min(HEARTBEAT_SPAN);
        *heard > limit && !is_reported
    }
}

/// The tolerance for heartbeat latency over healthy links, and for faults that occur between two
/// invariant ticks.
const HEARTBEAT_DELAY: Duration = Duration::from_secs(4);
/// The maximum duration that a single heartbeat adds to `heard_after_exit`.
const HEARTBEAT_SPAN: Duration = Duration::from_secs(1);
/// How long after the session timeout a dead client's heartbeats may still arrive over slow links.
const LATE_HEARTBEATS: Duration = Duration::from_secs(10);
/// The tolerance for leader pauses that occur between two invariant ticks.
const EXPIRY_SLACK: Duration = Duration::from_secs(1);
/// The part of its timeout that must pass before a session expires. The rest allows for rounding.
const IDLE_PER_MILLE_MIN: u64 = 990;

/// Whether a client, all servers, and all links between them are healthy.
fn is_fault_free(client: NodeId, cx: &InvariantContext<'_>) -> bool {
    let involved = cx.state.servers.keys().copied().chain([client]);
    involved.clone().all(|node| {
        cx.world.is_healthy(node)
            && involved.clone().all(|other| cx.world.has_healthy_link(node, other))
    })
}

impl Invariant for SessionExpiry {
    fn on_tick(&mut self, cx: &mut InvariantContext<'_>) {
        for (node, client) in &cx.state.clients {
            if client.session != SessionId::NONE && !is_fault_free(*node, cx) {
                self.faulted_at.insert(*node, cx.state.now);
            }
        }

        let state = cx.state;
        for (node, leader) in &mut self.leaders {
            if !cx.world.is_healthy(*node) {
                leader.faulted_at = cx.world.clock(*node).unwrap_or(cx.state.now);
            }
            while let Some((session, _)) =
                leader.expired.pop_if(|(_, at)| *at + EXPIRY_SLACK < state.now)
            {
                let server = &state.servers[node];
                if server.is_serving()
                    && !state.committed_state(server).closing_sessions.contains(&session)
                {
                    cx.fail(message!(
                        "expired-session-open",
                        "{server} does not close the expired session {session}",
                        server = server.name
                    ));
                }
            }
        }
    }

    fn on_server_event(&mut self, event: ServerEvent<'_>, cx: &mut InvariantContext<'_>) {
        let ServerEvent { node, server, kind } = event;
        let now = cx.world.clock(node).unwrap_or(cx.state.now);
        match kind {
            QuorumPeerEvent::LeaderEstablished { .. } | QuorumPeerEvent::StandaloneStarted => {
                let sessions = LeaderSessions {
                    leads_since: now,
                    faulted_at: now,
                    last_heard: SortedMap::new(),
                    heard_after_exit: SortedMap::new(),
                    expired: Vec::new(),
                };
                self.leaders.insert(node, sessions);
            }
            QuorumPeerEvent::SessionCreated { session, .. }
            | QuorumPeerEvent::SessionTouched { session } => {
                if let Some(leader) = self.leaders.get_mut(&node)
                    && leader.is_false_heartbeat(*session, now, server, cx.state)
                {
                    let name = &server.name;
                    cx.fail(message!(
                        "dead-session-kept",
                        "{name} keeps session {session} alive, but its client is dead"
                    ));
                }
            }
            QuorumPeerEvent::SessionExpired { session, timeout_ms, .. } => {
                cx.mark_evaluated();
                let negotiated = cx.state.committed_state(server).session_timeouts_ms.get(session);
                let timeout_ms = *negotiated.unwrap_or(timeout_ms);
                let name = &server.name;
                let leader = if server.leads() { self.leaders.get_mut(&node) } else { None };
                let Some(leader) = leader else {
                    return cx.fail(message!(
                        "follower-expires-session",
                        "{name} expires session {session} but is not the leader"
                    ));
                };

                let mut owners =
                    cx.state.clients.iter().filter(|(_, client)| client.session == *session);
                let timeout = Duration::from_millis(timeout_ms);
                // A session that missed heartbeats during a fault may still expire one timeout
                // after the fault ends.
                let fault_free_since = cx.state.now - (timeout.saturating_mul(2) + HEARTBEAT_DELAY);
                // A client pings after a third of the timeout.
                if let Some((owner, client)) =
                    owners.find(|(_, client)| client.server_node.is_some())
                    && self.faulted_at.get(owner).is_none_or(|at| *at < fault_free_since)
                    && timeout >= server.ensemble_config.tick_time + HEARTBEAT_DELAY
                {
                    let client = &client.name;
                    let message = message!(
                        "connected-session-expired",
                        "{name} expires the session of {client}, although that client is connected"
                    );
                    let error = timeout.divided_by(3);
                    cx.report(Detection::new(message).off_by(
                        error,
                        [node, *owner],
                        fault_free_since,
                    ));
                }

                leader.expired.push((*session, cx.state.now));
                let heard = leader.last_heard.remove(session);
                let idle = now.duration_since(heard.unwrap_or(leader.leads_since));
                let limit = Duration::from_millis(timeout_ms) + server.ensemble_config.tick_time;
                let watched = idle.min(now.duration_since(leader.faulted_at));
                let late = watched.saturating_sub(limit + EXPIRY_SLACK);
                let is_late = late > Duration::ZERO;
                // A thousandth of a millisecond is a microsecond.
                let is_early = idle.as_micros() < timeout_ms * IDLE_PER_MILLE_MIN;
                if is_late || is_early {
                    let since = if heard.is_some() {
                        phrase!("since-heartbeat", "its last heartbeat")
                    } else {
                        phrase!("since-election", "becoming leader")
                    };
                    let mut detection = Detection::new(message!(
                        "session-expired-early",
                        "{name} expires session {session} {idle} after {@since}, but its timeout \
                         is {timeout_ms} ms"
                    ));
                    if is_late {
                        detection = detection.off_by(late, [node], Instant::ZERO);
                    }
                    cx.report(detection);
                }
            }
            _ => {}
        }
    }
}

declare_invariant! {
    /// A client receives "session expired" only after a server that is allowed to close the session
    /// has started to do so.
    ///
    /// Expiry is final: the client gives up its locks and starts a new session. If the old session
    /// still exists, its ephemeral znodes block that same client. Example bug: a server reports a
    /// session as expired without checking that it was closed. The invariant is also violated if a
    /// client is configured with servers from different ensembles.
    ///
    /// The closeSession transaction need not be committed. A real leader also replies "session
    /// expired" as soon as it has proposed the transaction.
    ExpiredReplies {
        id: LiveSessionReportedExpired,
        rule: "Only closed sessions are reported as expired.",
        subscription: ZooKeeper,
    }
}

#[derive(Default)]
pub struct ExpiredReplies {
    reported: SortedSet<SessionId>,
}

impl Invariant for ExpiredReplies {
    fn on_server_event(&mut self, event: ServerEvent<'_>, cx: &mut InvariantContext<'_>) {
        if let QuorumPeerEvent::ExpiredSessionRejected { session } = event.kind {
            self.on_expiry_reported(Some(event.node), *session, cx);
        }
    }

    fn on_client_event(&mut self, event: ClientEvent<'_>, cx: &mut InvariantContext<'_>) {
        if let ClientCnxnEvent::SessionExpired { session } = event.kind {
            let server = cx.state.clients.get(&event.node).and_then(|client| client.last_tried);
            self.on_expiry_reported(server, *session, cx);
        }
    }

    fn on_reply(&mut self, reply: &ClientReply<'_>, cx: &mut InvariantContext<'_>) {
        if *reply.outcome == OperationOutcome::ServerError(error_code::SESSION_EXPIRED) {
            self.on_expiry_reported(reply.client.server_node, reply.session, cx);
        }
    }
}

impl ExpiredReplies {
    fn on_expiry_reported(
        &mut self,
        server: Option<NodeId>,
        session: SessionId,
        cx: &mut InvariantContext<'_>,
    ) {
        let Some(server) = server.and_then(|node| cx.state.servers.get(&node)) else { return };
        let committed = cx.state.committed_state(server);
        cx.mark_evaluated();
        if committed.closing_sessions.contains(&session) || !self.reported.insert(session) {
            return;
        }

        let elsewhere =
            cx.state.ensembles.iter().any(|ensemble| ensemble.sessions.contains_key(&session));
        let why = if committed.sessions.contains_key(&session) {
            phrase!("session-is-open", "it is still open")
        } else if elsewhere {
            phrase!(
                "session-of-other-ensemble",
                "it belongs to another ensemble, unknown to this server"
            )
        } else {
            phrase!("session-unknown", "there was no such session")
        };
        let name = &server.name;
        cx.fail(message!(
            "wrong-expiry-reported",
            "{name} reports that session {session} has expired, but {@why}"
        ));
    }
}

declare_invariant! {
    /// A session's writes take effect in the order in which the client sent them, and a closed
    /// session can neither write nor be resumed. A server that has closed a session no longer
    /// responds to its client.
    ///
    /// A client that has lost its lock must not be able to change anything. Example bug: the leader
    /// accepts a write that the session's previous server forwards late (ZOOKEEPER-417).
    SessionFencing {
        id: SessionWriteOrder,
        rule: "A session's writes are applied in order, and a closed session cannot be used.",
        subscription: ZooKeeper,
    }
}

#[derive(Default)]
pub struct SessionFencing {
    /// The cxid of each session's last successful write.
    last_cxids: SortedMap<SessionOnLeader, i32>,
    /// Clients that connect to a server that has already closed their session.
    closed: SortedSet<(NodeId, SessionId)>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SessionOnLeader {
    leader: NodeId,
    epoch: Epoch,
    session: SessionId,
}

/// A sentinel cxid for closeSession, which no write may follow.
const CLOSED: i32 = i32::MAX;

impl Invariant for SessionFencing {
    fn on_reply(&mut self, reply: &ClientReply<'_>, cx: &mut InvariantContext<'_>) {
        if let Some((_, Some(closed))) = reply.committed.sessions.get(&reply.session)
            && *closed <= reply.zxid
        {
            cx.fail(message!(
                "reply-in-closed-session",
                "a request completed in a session that was closed at {closed} ({reply})",
                reply = reply.describe()
            ));
        }
    }

    fn on_server_event(&mut self, event: ServerEvent<'_>, cx: &mut InvariantContext<'_>) {
        if let QuorumPeerEvent::StandaloneStarted = event.kind {
            // A standalone server restarts without a new epoch, and may have lost its last
            // proposals.
            self.last_cxids.retain(|key, _| key.leader != event.node);
        }

        let QuorumPeerEvent::Proposed(record) = event.kind else { return };
        let TxnHeader { session, cxid, zxid, .. } = record.header;
        let key = SessionOnLeader { leader: event.node, epoch: zxid.epoch(), session };
        if record.txn == Txn::CloseSession {
            self.last_cxids.insert(key, CLOSED);
            return;
        }
        if cxid <= 0 || txn_error(&record.txn).is_some() {
            return;
        }

        let name = &event.server.name;
        cx.mark_evaluated();
        let last = self.last_cxids.insert(key, cxid);
        if last == Some(CLOSED) || has_closed(event.server, session, cx.state) {
            cx.fail(message!(
                "closed-session-writes",
                "{name} proposes a write of session {session}, which is closed"
            ));
        } else if let Some(last) = last.filter(|last| *last >= cxid) {
            cx.fail(message!(
                "requests-reordered",
                "{name} proposes request {cxid} of session {session} after {last}"
            ));
        }
    }

    fn on_client_event(&mut self, event: ClientEvent<'_>, cx: &mut InvariantContext<'_>) {
        let Some(client) = cx.state.clients.get(&event.node) else { return };
        let name = &client.name;
        let key = (event.node, client.session);
        match event.kind {
            ClientCnxnEvent::Connecting { .. } => {
                let server = client.last_tried.and_then(|node| cx.state.servers.get(&node));
                self.closed.remove(&key);
                if server.is_some_and(|server| has_closed(server, client.session, cx.state)) {
                    self.closed.insert(key);
                }
            }
            ClientCnxnEvent::Connected { session, .. } if self.closed.contains(&key) => {
                cx.fail(message!(
                    "closed-session-resumed",
                    "{name} resumes session {session}, which is closed"
                ));
            }
            _ => {}
        }
    }
}

fn has_closed(server: &ObservedZkServer, session: SessionId, state: &History) -> bool {
    match state.committed_state(server).sessions.get(&session) {
        Some((_, Some(closed))) => *closed <= server.last_processed,
        _ => false,
    }
}

declare_invariant! {
    /// Each session has a unique id, and its client can resume it on any server (Programmer's
    /// Guide, "ZooKeeper Sessions"). Requests are rejected only if they come through a server that
    /// the session has left.
    ///
    /// Two clients with the same session id own each other's locks. Example bug: a server starts
    /// from the same session id after every restart. Session ids are derived from the wall clock,
    /// so a server whose clock was changed may reuse them.
    SessionOwnership {
        id: OneClientPerSession,
        rule: "A session has a unique id and can move to any server.",
        subscription: Servers,
        exemptions: [ClockMoved],
    }
}

#[derive(Default)]
pub struct SessionOwnership {
    /// The server on which each leader last revalidated each session.
    owners: SortedMap<SessionOnLeader, ServerId>,
}

/// The minimum time between two initialisations of a server's session id counter.
const RESTART_TIME_MIN: Duration = Duration::from_millis(100);

impl Invariant for SessionOwnership {
    fn on_server_event(&mut self, event: ServerEvent<'_>, cx: &mut InvariantContext<'_>) {
        let name = &event.server.name;
        cx.mark_evaluated_if(matches!(event.kind, QuorumPeerEvent::SessionCreated { .. }));
        let leader = event.node;
        let epoch = event.server.current_epoch;

        match *event.kind {
            QuorumPeerEvent::SessionCreated { session, .. }
                if cx.state.committed_state(event.server).sessions.contains_key(&session) =>
            {
                let message = message!(
                    "session-id-reused",
                    "{name} opens session {session} for the second time"
                );
                cx.report(Detection::new(message).off_by(
                    RESTART_TIME_MIN,
                    [event.node],
                    Instant::ZERO,
                ));
            }
            QuorumPeerEvent::SessionRevalidated { session, server } => {
                self.owners.insert(SessionOnLeader { leader, epoch, session }, server);
            }
            QuorumPeerEvent::MovedSessionRejected { session, server }
                if self.owners.get(&SessionOnLeader { leader, epoch, session })
                    == Some(&server) =>
            {
                cx.fail(message!(
                    "moved-session-rejected",
                    "{name} rejects session {session} as moved, although server {server} now \
                     owns it"
                ));
            }
            _ => {}
        }
    }
}
