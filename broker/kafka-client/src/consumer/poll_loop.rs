//! The consumer application's poll loop: it calls `poll`, receives at most `max.poll.records`
//! records, and processes them before polling again. Records fetched in the meantime are buffered
//! (`FetchBuffer`).

use std::collections::VecDeque;

use bytes::Bytes;
use kafka_wire::fetch::PartitionData;
use kafka_wire::id::Offset;
use machine::{Duration, Instant};

use super::aborted_transactions::AbortedTransactions;

/// Fetched records from one partition that have not been delivered to the application yet.
#[derive(Debug)]
pub struct CompletedFetch {
    pub partition: i32,
    /// The expected position. The records are discarded if the consumer's position differs.
    pub offset: Offset,
    pub records: Bytes,
    pub aborted: AbortedTransactions,
}

impl CompletedFetch {
    pub fn new(offset: Offset, data: &PartitionData) -> Self {
        let aborted = AbortedTransactions::of(data);
        Self { partition: data.partition, offset, records: data.records.clone(), aborted }
    }
}

#[derive(Debug, Default)]
pub struct PollLoop {
    pub buffer: VecDeque<CompletedFetch>,
    /// When the application finishes processing the records from the last `poll`.
    pub busy_until: Instant,
    /// When the last `poll` returned; `None` while the application is in `poll`.
    away_since: Option<Instant>,
}

impl PollLoop {
    pub fn is_busy(&self, now: Instant) -> bool {
        now < self.busy_until
    }

    pub fn set_polling(&mut self, is_polling: bool, now: Instant) {
        self.away_since = if is_polling { None } else { self.away_since.or(Some(now)) };
    }

    /// The time at which the application will have gone `interval` without polling.
    pub fn poll_deadline(&self, interval: Duration) -> Instant {
        self.away_since.map_or(Instant::NEVER, |since| since + interval)
    }
}
