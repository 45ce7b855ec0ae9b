//! The leader's session table (`SessionTrackerImpl`): the open sessions, their expiry times, and
//! the server that each client is connected to.
//!
//! Expiry times are rounded up to ticks: a session touched at `now` expires at `((now + timeout) /
//! tick + 1) * tick`, so between `timeout` and `timeout + tick` after the last touch. All times are
//! in ms on the clock chosen by [`crate::mechanism::SessionClock`].

use crate::error_code::{SESSION_EXPIRED, SESSION_MOVED};
use crate::id::{ServerId, SessionId};
use machine::{SortedMap, SortedSet};

/// All open sessions of an ensemble.
#[derive(Clone, Debug)]
pub struct SessionTracker {
    tick_ms: u64,
    sessions_by_id: SortedMap<SessionId, TrackedSession>,
    /// The expiry time of each session that is not closing, earliest first.
    expiry_queue: SortedSet<(u64, SessionId)>,
}

#[derive(Clone, Debug)]
struct TrackedSession {
    timeout_ms: u64,
    expires_at_ms: u64,
    touched_at_ms: u64,
    owner: Option<ServerId>,
    closing: bool,
}

/// A session that has just expired.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExpiredSession {
    pub session: SessionId,
    /// How long the session was inactive.
    pub idle_ms: u64,
    pub timeout_ms: u64,
}

impl SessionTracker {
    pub fn new(tick_ms: u64) -> Self {
        let sessions_by_id = SortedMap::new();
        let expiry_queue = SortedSet::new();
        Self { tick_ms: tick_ms.max(1), sessions_by_id, expiry_queue }
    }

    /// Adds a new session, or one that a new leader takes over. It expires after its full timeout
    /// from now.
    pub fn add_session(&mut self, session: SessionId, timeout_ms: u64, now_ms: u64) {
        self.remove_session(session);
        let expires_at_ms = self.round_to_next_interval(now_ms + timeout_ms);
        let touched_at_ms = now_ms;
        let owner = None;
        let closing = false;
        let tracked = TrackedSession { timeout_ms, expires_at_ms, touched_at_ms, owner, closing };
        self.sessions_by_id.insert(session, tracked);
        self.expiry_queue.insert((expires_at_ms, session));
    }

    /// Postpones the expiry. Returns false if the session is unknown or closing.
    pub fn touch_session(&mut self, session: SessionId, now_ms: u64) -> bool {
        let Some(timeout_ms) = self.timeout_ms(session) else { return false };
        let expires_at_ms = self.round_to_next_interval(now_ms + timeout_ms);
        let tracked = self.sessions_by_id.get_mut(&session).expect("looked up above");
        tracked.touched_at_ms = now_ms;
        if expires_at_ms > tracked.expires_at_ms {
            self.expiry_queue.remove(&(tracked.expires_at_ms, session));
            self.expiry_queue.insert((expires_at_ms, session));
            tracked.expires_at_ms = expires_at_ms;
        }
        true
    }

    /// Returns the sessions that have expired, which are now closing.
    pub fn take_expired(&mut self, now_ms: u64) -> Vec<ExpiredSession> {
        let mut expired = Vec::new();
        while let Some((_, session)) = self.expiry_queue.first().filter(|(at, _)| *at <= now_ms) {
            let session = *session;
            let tracked =
                self.sessions_by_id.get(&session).expect("the queue contains only open sessions");
            let idle_ms = now_ms.saturating_sub(tracked.touched_at_ms);
            expired.push(ExpiredSession { session, idle_ms, timeout_ms: tracked.timeout_ms });
            self.set_session_closing(session);
        }
        expired
    }

    /// When each open session expires.
    pub fn expiries_ms(&self) -> impl Iterator<Item = (u64, SessionId)> {
        self.expiry_queue.iter().copied()
    }

    /// When the next session expires.
    pub fn next_expiry_ms(&self) -> Option<u64> {
        self.expiry_queue.first().map(|(at, _)| *at)
    }

    /// Checks whether `owner` may submit a request for `session`. The first server to do so becomes
    /// the owner.
    ///
    /// # Errors
    /// [`SESSION_EXPIRED`] or [`SESSION_MOVED`].
    pub fn check_session(&mut self, session: SessionId, owner: ServerId) -> Result<(), i32> {
        let tracked = self.sessions_by_id.get_mut(&session).filter(|tracked| !tracked.closing);
        let current = *tracked.ok_or(SESSION_EXPIRED)?.owner.get_or_insert(owner);
        if current == owner { Ok(()) } else { Err(SESSION_MOVED) }
    }

    /// Records that the session's client is now connected to `owner`.
    pub fn set_owner(&mut self, session: SessionId, owner: ServerId) {
        if let Some(tracked) = self.sessions_by_id.get_mut(&session) {
            tracked.owner = Some(owner);
        }
    }

    /// Marks the session as closing: later requests fail as if it had expired.
    pub fn set_session_closing(&mut self, session: SessionId) {
        if let Some(tracked) = self.sessions_by_id.get_mut(&session) {
            tracked.closing = true;
            self.expiry_queue.remove(&(tracked.expires_at_ms, session));
        }
    }

    /// Removes a closed session.
    pub fn remove_session(&mut self, session: SessionId) {
        self.set_session_closing(session);
        self.sessions_by_id.remove(&session);
    }

    /// The timeout of a session, if it is open and not closing.
    pub fn timeout_ms(&self, session: SessionId) -> Option<u64> {
        let open = self.sessions_by_id.get(&session).filter(|tracked| !tracked.closing);
        open.map(|tracked| tracked.timeout_ms)
    }

    fn round_to_next_interval(&self, at_ms: u64) -> u64 {
        (at_ms / self.tick_ms + 1) * self.tick_ms
    }
}

/// The password of a session, as generated by `ZooKeeperServer.generatePasswd`: 16 bytes of
/// `java.util.Random`, seeded with the id and a fixed secret.
pub fn generate_password(session: SessionId) -> [u8; 16] {
    const SECRET: i64 = 0xB341_5C00;
    const MULTIPLIER: u64 = 0x5_DEEC_E66D;
    const MASK: u64 = (1 << 48) - 1;
    let mut state = ((session.0 ^ SECRET) as u64 ^ MULTIPLIER) & MASK;
    let mut bytes = [0; 16];
    for word in bytes.as_chunks_mut().0 {
        state = state.wrapping_mul(MULTIPLIER).wrapping_add(0xB) & MASK;
        *word = ((state >> 16) as u32).to_le_bytes();
    }
    bytes
}

/// The first session id of a server started at `wall_ms`: the server's id in the top byte, then the
/// time (`SessionTrackerImpl.initializeNextSession`, with the unsigned shift of 3.4.6:
/// ZOOKEEPER-1622).
pub fn first_session_id(server: ServerId, wall_ms: i64) -> SessionId {
    let time = (((wall_ms as u64) << 24) >> 8) as i64;
    SessionId(time | (server.0 as i64) << 56)
}

#[cfg(test)]
mod tests {
    use super::*;

    const S: SessionId = SessionId(1);

    #[test]
    fn expires_in_the_tick_after_the_timeout() {
        for touched in [0, 1, 999, 1999, 2000, 2001] {
            let mut sessions = SessionTracker::new(2000);
            sessions.add_session(S, 6000, touched);
            let due = sessions.next_expiry_ms().expect("one session");
            assert!(due > touched + 6000 && due <= touched + 8000, "{touched}: {due}");
            assert_eq!(sessions.take_expired(due - 1), []);
            assert_eq!(sessions.take_expired(due).len(), 1);
            assert_eq!(sessions.check_session(S, ServerId(1)), Err(SESSION_EXPIRED));
        }
    }

    #[test]
    fn a_touch_never_shortens_a_session() {
        let mut sessions = SessionTracker::new(1000);
        sessions.add_session(S, 4000, 10_000);
        assert!(sessions.touch_session(S, 12_000));
        assert_eq!(sessions.next_expiry_ms(), Some(17_000));
        assert!(sessions.touch_session(S, 5_000), "a clock may jump back");
        assert_eq!(sessions.next_expiry_ms(), Some(17_000));
    }

    #[test]
    fn a_session_belongs_to_one_server() {
        let mut sessions = SessionTracker::new(1000);
        sessions.add_session(S, 4000, 0);
        assert_eq!(sessions.check_session(S, ServerId(1)), Ok(()));
        assert_eq!(sessions.check_session(S, ServerId(2)), Err(SESSION_MOVED));
        sessions.set_owner(S, ServerId(2));
        assert_eq!(sessions.check_session(S, ServerId(2)), Ok(()));
        sessions.set_session_closing(S);
        assert_eq!(sessions.check_session(S, ServerId(2)), Err(SESSION_EXPIRED));
        assert_eq!(sessions.next_expiry_ms(), None);
    }
}
