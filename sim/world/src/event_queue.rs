//! The world's clock and event queue. Events are ordered by time and then by sequence number, so
//! events in the same microsecond run in the order in which they were scheduled.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use machine::{CloseReason, Input};

/// One end of a TCP connection; the other end is `id ^ 1`.
pub(crate) type SocketId = u32;

/// The number of the step that caused an event, or 0 if there is none (for a fault or at startup).
pub(crate) type Cause = u64;

/// An input for a node.
pub(crate) struct NodeInput {
    pub(crate) node: u32,
    pub(crate) input: Input,
    pub(crate) cause: Cause,
}

/// A schedulable event. An event is stale and ignored if its generation, flight or token has
/// changed since it was scheduled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum QueuedEvent {
    /// The first segment of this socket's queue reaches the peer's host.
    SegmentArrived { socket: SocketId, flight: u32 },
    /// The retransmission timer of this socket expires.
    RetransmissionTimeout { socket: SocketId, token: u32 },
    /// The SYN reaches the other host.
    Syn { socket: SocketId, generation: u32 },
    /// The response to the SYN (SYN-ACK or RST) reaches this socket.
    SynAck { socket: SocketId, generation: u32 },
    /// The SYN is retransmitted.
    SynRetry { socket: SocketId, generation: u32 },
    /// An RST reaches this socket.
    Reset { socket: SocketId, generation: u32, cause: Cause },
    /// The host cannot resolve the name.
    ConnectFailed { socket: SocketId, generation: u32, reason: CloseReason },
    /// This socket learns that the peer has read what was queued.
    Drained { socket: SocketId, generation: u32, cause: Cause },
    /// A socket asks whether its peer, whose reader is behind, still exists.
    WindowProbe { socket: SocketId, generation: u32 },
    /// A node's wake-up timer may be due.
    WakeDue { node: u32, token: u32 },
    /// The node can handle the first input in its inbox.
    ServiceDone { node: u32, token: u32 },
    /// A sync completes.
    SyncDone { node: u32, disk: u32, request: u32 },
}

/// The capacity of the sorted list of imminent events.
const SOON_MAX: usize = 32;

/// The time and sequence number. Keys are unique, so events themselves are never compared.
type EventKey = (u64, u64);

/// The scheduled events, the world's time, and the step that is being handled.
#[derive(Default)]
pub(crate) struct Queue {
    /// The imminent events, latest first. Most events are due soon after they are scheduled, and
    /// inserting them here costs a third as much as a heap insertion.
    soon: Vec<(EventKey, QueuedEvent)>,
    /// All events after those in `soon`.
    later: BinaryHeap<Reverse<(EventKey, QueuedEvent)>>,
    sequence: u64,
    now: u64,
    /// The current step, or 0 between steps.
    pub(crate) step: Cause,
}

impl Queue {
    /// The world time, in µs.
    #[inline]
    pub(crate) fn now(&self) -> u64 {
        self.now
    }

    pub(crate) fn advance_to(&mut self, at: u64) {
        self.now = at;
    }

    /// Schedules `event` for `at` (µs of world time).
    #[inline(always)]
    pub(crate) fn push(&mut self, at: u64, event: QueuedEvent) {
        self.sequence += 1;
        let key = (at, self.sequence);
        if self.soon.len() == SOON_MAX {
            self.spill();
        }
        if self.soon.first().is_none_or(|((last, _), _)| *last <= at) {
            return self.push_later(key, event);
        }
        // The new event has the highest sequence number, so comparing times is enough.
        let mut place = self.soon.len();
        self.soon.push((key, event));
        let soon = &mut self.soon[..=place];
        while place > 0 && soon[place - 1].0.0 <= at {
            soon[place] = soon[place - 1];
            place -= 1;
        }
        soon[place] = (key, event);
    }

    pub(crate) fn next_at(&self) -> Option<u64> {
        let later = || self.later.peek().map(|Reverse((key, _))| *key);
        let next = self.soon.last().map(|(key, _)| *key).or_else(later);
        next.map(|(at, _)| at)
    }

    /// Takes the next event if it is due by `limit`, and advances the clock to the event's time.
    #[inline]
    pub(crate) fn pop(&mut self, limit: u64) -> Option<QueuedEvent> {
        if self.soon.is_empty() {
            self.refill();
        }
        let ((at, _), event) = self.soon.pop_if(|((at, _), _)| *at <= limit)?;
        self.now = at;
        Some(event)
    }

    #[inline(never)]
    fn push_later(&mut self, key: EventKey, event: QueuedEvent) {
        self.later.push(Reverse((key, event)));
    }

    #[cold]
    fn spill(&mut self) {
        self.later.extend(self.soon.drain(..SOON_MAX / 2).map(Reverse));
    }

    #[cold]
    fn refill(&mut self) {
        let next = std::iter::from_fn(|| self.later.pop());
        self.soon.extend(next.take(SOON_MAX / 2).map(|Reverse(event)| event));
        self.soon.reverse();
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::{Queue, QueuedEvent};

    proptest! {
        #[test]
        fn events_are_ordered_by_time_then_insertion(
            changes in prop::collection::vec((0..3, 0..200_u64), 1..400),
        ) {
            let mut queue = Queue::default();
            let mut plain = BTreeMap::new();
            for (number, (kind, delay)) in (0..).zip(changes) {
                if kind > 0 {
                    let event = QueuedEvent::WakeDue { node: number, token: 0 };
                    queue.push(queue.now() + delay, event);
                    plain.insert((queue.now() + delay, number), event);
                    continue;
                }
                let limit = queue.now() + delay;
                let due = plain.first_key_value().filter(|((at, _), _)| *at <= limit);
                let due = due.map(|(key, event)| (*key, *event));
                prop_assert_eq!(queue.next_at(), plain.keys().next().map(|(at, _)| *at));
                prop_assert_eq!(queue.pop(limit), due.map(|(_, event)| event));
                if let Some((key, _)) = due {
                    prop_assert_eq!(queue.now(), key.0);
                    plain.remove(&key);
                }
            }
        }
    }
}
