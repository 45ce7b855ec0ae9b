//! Waiting requests of any type: [`Purgatory`] for delayed requests, which do not occupy a request
//! handler, and [`BlockedRequests`] for those that keep theirs.
use std::ops::RangeInclusive;

use kafka_wire::Partitions;
use machine::{Instant, SortedMap, SortedSet, Ticket};

use super::{BlockedOn, RequestId};

/// Delayed requests of type `T` (`DelayedOperationPurgatory`). Each has a deadline and a list of
/// watched keys.
#[derive(Debug)]
pub(super) struct Purgatory<K, T> {
    requests: SortedMap<RequestId, DelayedRequest<K, T>>,
    /// No request expires before this time. Completing a request early does not update it.
    next_deadline: Instant,
    watchers: SortedSet<(K, RequestId)>,
}

#[derive(Debug)]
struct DelayedRequest<K, T> {
    deadline: Instant,
    keys: Partitions<K>,
    request: T,
}

impl<K, T> Default for Purgatory<K, T> {
    fn default() -> Self {
        Self {
            requests: SortedMap::new(),
            next_deadline: Instant::NEVER,
            watchers: SortedSet::new(),
        }
    }
}

impl<K: Ord + Copy, T> Purgatory<K, T> {
    pub fn insert(&mut self, id: RequestId, deadline: Instant, keys: Partitions<K>, request: T) {
        self.next_deadline = self.next_deadline.min(deadline);
        self.watchers.extend(keys.iter().map(|key| (*key, id)));
        self.requests.insert(id, DelayedRequest { deadline, keys, request });
    }

    pub fn get(&self, id: RequestId) -> Option<&T> {
        self.requests.get(&id).map(|delayed| &delayed.request)
    }

    pub fn get_mut(&mut self, id: RequestId) -> Option<&mut T> {
        self.requests.get_mut(&id).map(|delayed| &mut delayed.request)
    }

    #[inline(always)]
    pub fn remove(&mut self, id: RequestId) -> Option<T> {
        let DelayedRequest { keys, request, .. } = self.requests.remove(&id)?;
        for &key in &keys {
            self.watchers.remove(&(key, id));
        }
        Some(request)
    }

    /// Removes and returns the first watched key in this range. The request itself is not removed.
    pub fn pop_watcher(&mut self, keys: RangeInclusive<K>) -> Option<(K, RequestId)> {
        let first = (*keys.start(), RequestId(0));
        let watcher = *self.watchers.range(first..).next().filter(|(key, _)| key <= keys.end())?;
        self.watchers.remove(&watcher);
        Some(watcher)
    }

    pub fn next_deadline(&self) -> Option<Instant> {
        Some(self.next_deadline).filter(|at| *at != Instant::NEVER)
    }

    /// Removes and returns the next expired deadline. The request itself is not removed.
    pub fn pop_expired(&mut self, now: Instant) -> Option<RequestId> {
        if now < self.next_deadline {
            return None;
        }
        self.next_deadline = Instant::NEVER;
        let (id, first) = self.requests.iter_mut().min_by_key(|(_, request)| request.deadline)?;
        self.next_deadline = first.deadline;
        (first.deadline <= now).then(|| {
            first.deadline = Instant::NEVER;
            *id
        })
    }

    /// Removes and returns all requests.
    pub fn drain(&mut self) -> impl Iterator<Item = T> + use<K, T> {
        std::mem::take(self).requests.into_values().map(|delayed| delayed.request)
    }
}

/// Requests that keep their request handler until they can continue.
#[derive(Debug)]
pub(super) struct BlockedRequests<T> {
    on_isr_update: SortedMap<RequestId, T>,
    on_disk: SortedMap<Ticket, Vec<T>>,
}

impl<T> Default for BlockedRequests<T> {
    fn default() -> Self {
        Self { on_isr_update: SortedMap::new(), on_disk: SortedMap::new() }
    }
}

impl<T> BlockedRequests<T> {
    pub fn insert(&mut self, id: RequestId, request: T, blocked_on: BlockedOn) {
        match blocked_on {
            BlockedOn::IsrUpdate => drop(self.on_isr_update.insert(id, request)),
            BlockedOn::Disk(ticket) => self.on_disk.entry(ticket).or_default().push(request),
        }
    }

    /// Removes and returns all requests that wait for an ISR update, in the order of their arrival.
    pub fn take_after_isr_update(&mut self) -> impl Iterator<Item = T> + use<T> {
        std::mem::take(&mut self.on_isr_update).into_values()
    }

    pub fn take_ready(&mut self, ticket: Ticket) -> Vec<T> {
        self.on_disk.remove(&ticket).unwrap_or_default()
    }
}
