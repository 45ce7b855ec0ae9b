//! The time limits of one invariant: for how long each condition that must end has been true.

use std::fmt::Display;

use machine::{Duration, Instant, SortedMap};

/// Identifies a condition within its invariant, for example by a partition and a broker.
pub(crate) type ConditionKey = (usize, usize);

/// Conditions are sampled at ticks. One that is not mentioned during a tick has ended.
#[derive(Debug, Default)]
pub(crate) struct ConditionTimers(SortedMap<ConditionKey, Timer>);

#[derive(Debug)]
struct Timer {
    subject: String,
    first_seen: Instant,
    last_seen: Instant,
    /// The start of the time that counts, moved forward by every pause.
    since: Instant,
    paused_at: Option<Instant>,
    /// Whether the current pause is so long that Kafka's own timeouts restart.
    restarts: bool,
    /// Whether the limit has ever been counted. Otherwise the end of the condition shows nothing.
    has_run: bool,
    /// Whether a fault kept it from being reported at the last tick.
    is_blocked: bool,
    is_reported: bool,
    limit: Duration,
    /// The time that had counted before its restarts.
    discarded: Duration,
}

/// A condition is undecidable once faults have discarded this many times its limit.
const DISCARDED_LIMITS_MAX: u64 = 2;

/// A condition that had neither ended nor violated its time limit when the run ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenCondition {
    /// The node, partition, group or transactional id.
    pub subject: String,
    pub since: Instant,
    /// Whether a fault has stopped its time limit. Otherwise the run was too short.
    pub is_blocked: bool,
    /// Whether repeated faults have restarted its limit so often that they may hide a violation.
    pub is_undecidable: bool,
}

impl ConditionTimers {
    fn seen(&mut self, key: ConditionKey, subject: &dyn Display, now: Instant) -> &mut Timer {
        let timer = self.0.entry(key).or_insert_with(|| Timer {
            subject: subject.to_string(),
            first_seen: now,
            last_seen: now,
            since: now,
            paused_at: None,
            restarts: false,
            has_run: false,
            is_blocked: false,
            is_reported: false,
            limit: Duration::ZERO,
            discarded: Duration::ZERO,
        });
        timer.last_seen = now;
        timer
    }

    /// Must be called at every tick at which the condition is true. Returns `true` once: when the
    /// condition has been true for `limit`, and `applies` is set.
    pub fn has_exceeded(
        &mut self,
        key: ConditionKey,
        subject: &dyn Display,
        limit: Duration,
        applies: bool,
        now: Instant,
    ) -> bool {
        let timer = self.seen(key, subject, now);
        if let Some(paused_at) = timer.paused_at.filter(|_| timer.restarts) {
            timer.discarded = timer.discarded + paused_at.duration_since(timer.since);
        }
        timer.limit = limit;
        timer.since = timer.counted_since(now);
        timer.is_reported &= !timer.restarts;
        timer.paused_at = None;
        timer.restarts = false;
        timer.has_run = true;
        let is_overdue = now.duration_since(timer.since) >= limit;
        timer.is_blocked = is_overdue && !applies;
        let exceeded = is_overdue && applies && !timer.is_reported;
        timer.is_reported |= exceeded;
        exceeded
    }

    /// Must be called instead of [`Self::has_exceeded`] while a node that the condition needs has a
    /// fault. Its time restarts if that lasts for longer than `brief`.
    pub fn pause(
        &mut self,
        key: ConditionKey,
        subject: &dyn Display,
        brief: Duration,
        now: Instant,
    ) {
        let timer = self.seen(key, subject, now);
        timer.restarts |= now.duration_since(*timer.paused_at.get_or_insert(now)) > brief;
        timer.is_blocked = true;
    }

    /// A process that a condition needs has restarted, and so does the time of that condition.
    pub fn process_restarted(&mut self, key: ConditionKey, now: Instant) {
        if let Some(timer) = self.0.get_mut(&key) {
            timer.paused_at.get_or_insert(now);
            timer.restarts = true;
        }
    }

    /// The violation of a condition was exempted, so it is reported again at the next tick.
    pub fn rearm(&mut self, key: ConditionKey) {
        self.0.get_mut(&key).into_iter().for_each(|timer| timer.is_reported = false);
    }

    /// For how long a condition has been true, without its pauses.
    pub fn held_for(&self, key: ConditionKey, now: Instant) -> Duration {
        self.0.get(&key).map_or(Duration::ZERO, |it| now.duration_since(it.counted_since(now)))
    }

    /// Gives all conditions their whole time again.
    pub fn restart(&mut self) {
        self.0.clear();
    }

    /// Removes the conditions that were not true at this tick. Returns whether one of them has
    /// ended within a limit that was running.
    #[inline]
    pub fn end_tick(&mut self, now: Instant) -> bool {
        let mut has_ended = false;
        if !self.0.is_empty() {
            self.0.retain(|_, timer| {
                has_ended |= timer.last_seen != now && timer.has_run;
                timer.last_seen == now
            });
        }
        has_ended
    }

    pub fn open_conditions(&self) -> impl Iterator<Item = OpenCondition> {
        self.0.values().filter(|timer| !timer.is_reported).map(|timer| OpenCondition {
            subject: timer.subject.clone(),
            since: timer.first_seen,
            is_blocked: timer.is_blocked || timer.discarded > Duration::ZERO,
            is_undecidable: timer.discarded > timer.limit.saturating_mul(DISCARDED_LIMITS_MAX),
        })
    }
}

impl Timer {
    fn counted_since(&self, now: Instant) -> Instant {
        match self.paused_at {
            Some(_) if self.restarts => now,
            // TCP backs off, so a connection can stay silent for as long again.
            Some(at) => (self.since + now.duration_since(at).saturating_mul(2)).min(now),
            None => self.since,
        }
    }
}
