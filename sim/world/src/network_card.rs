//! A host's network card, shared by all its links. Each direction is a FIFO queue.

use std::cell::Cell;

/// A host counts as unhealthy if its queueing delay exceeds this, in µs.
const CONGESTION_MICROS: u64 = 1_000_000;

pub(crate) struct NetworkCard {
    bytes_per_second: u64,
    sending_until: Cell<u64>,
    receiving_until: Cell<u64>,
}

impl NetworkCard {
    pub(crate) fn new(bytes_per_second: u64) -> Self {
        Self { bytes_per_second, sending_until: Cell::new(0), receiving_until: Cell::new(0) }
    }

    /// Queues a transfer on both cards and returns its completion time.
    #[inline(never)]
    pub(crate) fn send_to(&self, receiver: &Self, bytes: u64, now: u64) -> u64 {
        let sent_at = self.enqueue(&self.sending_until, bytes, now);
        sent_at.max(receiver.enqueue(&receiver.receiving_until, bytes, now))
    }

    fn enqueue(&self, busy_until: &Cell<u64>, bytes: u64, now: u64) -> u64 {
        busy_until.set(busy_until.get().max(now) + bytes * 1_000_000 / self.bytes_per_second);
        busy_until.get()
    }

    pub(crate) fn is_congested(&self, now: u64) -> bool {
        self.sending_until.get().max(self.receiving_until.get()) > now + CONGESTION_MICROS
    }
}
