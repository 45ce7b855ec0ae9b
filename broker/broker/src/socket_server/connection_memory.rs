//! Tracks the memory that external clients use in one server: partially received requests and
//! unread responses.
//!
//! Kafka has no limit by default, and sends records directly from the page cache. This server
//! returns fewer records per fetch as memory fills up, and disconnects the client that uses the
//! most memory once the limit is exceeded.

use machine::{Conn, SortedMap};

/// The memory limit for all connections together, in addition to one maximum-size request.
const SHARED_BYTES: usize = 64 << 20;

/// A response of this size fits into the buffers of a socket.
const FETCH_BYTES_MIN: usize = 256 * 1024;

#[derive(Debug)]
pub(super) struct ConnectionMemory {
    limit: usize,
    total: usize,
    held: SortedMap<Conn, usize>,
}

impl ConnectionMemory {
    pub fn new(max_request_bytes: usize) -> Self {
        Self { limit: max_request_bytes + SHARED_BYTES, total: 0, held: SortedMap::new() }
    }

    pub fn set(&mut self, conn: Conn, bytes: usize) {
        let before =
            if bytes > 0 { self.held.insert(conn, bytes) } else { self.held.remove(&conn) };
        self.total = self.total + bytes - before.unwrap_or(0);
    }

    /// If the limit is exceeded, returns the connection to close and its memory usage.
    /// Unauthenticated connections are closed first.
    pub fn largest_beyond_limit(
        &self,
        is_unauthenticated: impl Fn(Conn) -> bool,
    ) -> Option<(Conn, usize)> {
        if self.total <= self.limit {
            return None;
        }
        self.held
            .iter()
            .map(|(conn, bytes)| (*conn, *bytes))
            .max_by_key(|(conn, bytes)| (is_unauthenticated(*conn), *bytes))
    }

    /// The record size limit for the next fetch, which leaves room for other connections.
    pub fn fetch_bytes_max(&self) -> i32 {
        let half = self.limit.saturating_sub(self.total) / 2;
        i32::try_from(half.max(FETCH_BYTES_MIN)).unwrap_or(i32::MAX)
    }
}
