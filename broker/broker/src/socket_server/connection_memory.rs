//! The memory that external clients hold in one server: requests that have not arrived completely,
//! and responses that they have not read.
//!
//! Kafka has no limit by default, and sends records from the page cache. Here, fetches get fewer
//! records as the memory fills up, and beyond the limit the largest holder is disconnected.

use machine::{Conn, SortedMap};

/// What all connections may hold, besides one request of the largest size.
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

    /// The connection to close and its bytes, while the limit is exceeded. Those that have not
    /// logged in go first.
    pub fn largest_beyond_limit(
        &self,
        is_stranger: impl Fn(Conn) -> bool,
    ) -> Option<(Conn, usize)> {
        if self.total <= self.limit {
            return None;
        }
        self.held
            .iter()
            .map(|(conn, bytes)| (*conn, *bytes))
            .max_by_key(|(conn, bytes)| (is_stranger(*conn), *bytes))
    }

    /// The limit for the records of the next fetch. It leaves room for others.
    pub fn fetch_bytes_max(&self) -> i32 {
        let half = self.limit.saturating_sub(self.total) / 2;
        i32::try_from(half.max(FETCH_BYTES_MIN)).unwrap_or(i32::MAX)
    }
}
