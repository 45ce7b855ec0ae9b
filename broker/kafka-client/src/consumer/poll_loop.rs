//! The application of a consumer: it calls `poll`, gets at most `max.poll.records`, and processes
//! them before it polls again. What is fetched in the meantime waits in a buffer (`FetchBuffer`).

use std::collections::VecDeque;

use bytes::Bytes;
use kafka_wire::fetch::PartitionData;
use kafka_wire::id::Offset;
use machine::{Duration, Instant};

use super::aborted_transactions::AbortedTransactions;

/// The records of one partition that the application has not got yet.
#[derive(Debug)]
pub struct CompletedFetch {
    pub partition: i32,
    /// They are dropped if this is no longer the position.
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
    /// When it is done with the records of the last `poll`.
    pub busy_until: Instant,
    /// When the last `poll` returned; `None` during a call.
    away_since: Option<Instant>,
}

impl PollLoop {
    pub fn is_busy(&self, now: Instant) -> bool {
        now < self.busy_until
    }

    pub fn set_polling(&mut self, is_polling: bool, now: Instant) {
        self.away_since = if is_polling { None } else { self.away_since.or(Some(now)) };
    }

    /// When the application will not have polled for `interval`.
    pub fn poll_deadline(&self, interval: Duration) -> Instant {
        self.away_since.map_or(Instant::NEVER, |since| since + interval)
    }
}
