//! Named deadlines of one machine or component.

use std::collections::BTreeMap;

use crate::Instant;

/// A set of named deadlines. A machine returns the earliest from [`crate::Machine::wake_at`].
#[derive(Clone, Debug)]
pub struct Timers<K> {
    deadlines: BTreeMap<K, Instant>,
    /// The earliest deadline, cached because it is read after every input.
    next: Option<Instant>,
}

impl<K: Ord + Clone> Timers<K> {
    /// Creates an empty set of timers.
    pub fn new() -> Self {
        Self { deadlines: BTreeMap::new(), next: None }
    }

    /// Sets or moves a deadline.
    pub fn set(&mut self, name: K, at: Instant) {
        let before = self.deadlines.insert(name, at);
        self.next = Some(self.next.map_or(at, |next| next.min(at)));
        self.removed(before);
    }

    /// Removes a deadline.
    pub fn clear(&mut self, name: &K) {
        let before = self.deadlines.remove(name);
        self.removed(before);
    }

    fn removed(&mut self, deadline: Option<Instant>) {
        if deadline.is_some() && deadline == self.next {
            self.next = self.deadlines.values().min().copied();
        }
    }

    /// Returns the deadline for `name`, if set.
    pub fn deadline(&self, name: &K) -> Option<Instant> {
        self.deadlines.get(name).copied()
    }

    /// The earliest deadline.
    pub fn next_deadline(&self) -> Option<Instant> {
        self.next
    }

    /// Removes the earliest deadline that is due at `now` and returns its name. Ties go to the
    /// smallest name. Call this repeatedly until it returns `None`.
    pub fn pop_expired(&mut self, now: Instant) -> Option<K> {
        let next = self.next.filter(|at| *at <= now)?;
        let (name, _) = self.deadlines.iter().find(|(_, at)| **at == next)?;
        let name = name.clone();
        self.clear(&name);
        Some(name)
    }
}

impl<K: Ord + Clone> Default for Timers<K> {
    fn default() -> Self {
        Self::new()
    }
}
