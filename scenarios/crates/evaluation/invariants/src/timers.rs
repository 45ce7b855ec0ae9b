//! The timers of one invariant, which track how long each condition that must clear within a time
//! limit has been true.

use std::fmt::Display;

use machine::{Duration, Instant, SortedMap};

/// Identifies a condition within its invariant, for example by a partition and a broker.
pub(crate) type ConditionKey = (usize, usize);

/// Conditions are sampled at each tick. A condition that is not reported during a tick has cleared.
#[derive(Debug, Default)]
pub(crate) struct ConditionTimers(SortedMap<ConditionKey, Timer>);

#[derive(Debug)]
struct Timer {
    subject: String,
    first_seen: Instant,
    last_seen: Instant,
    /// The start of the measured interval, moved forward by the length of each pause.
    since: Instant,
    paused_at: Option<Instant>,
    /// Whether the current pause is long enough to reset Kafka's own timeouts.
    restarts: bool,
    /// Whether the timer has ever run. If not, the fact that the condition cleared proves nothing.
    has_run: bool,
    /// Whether a fault prevented the condition from being reported at the last tick.
    is_blocked: bool,
    is_reported: bool,
    limit: Duration,
    /// The total elapsed time that timer resets have discarded.
    discarded: Duration,
}

/// Long faults reset a condition's timer. Once these resets have discarded more than this multiple
/// of the time limit, they may be hiding a violation, and the condition is undecidable.
const DISCARDED_LIMITS_MAX: u64 = 2;

/// A condition that had neither cleared nor exceeded its time limit when the run ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenCondition {
    /// The node, partition, group or transactional id.
    pub subject: String,
    pub since: Instant,
    /// Whether a fault paused the timer. If not, the run was too short.
    pub is_blocked: bool,
    /// Whether faults reset the timer so often that they may be hiding a violation.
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

    /// Must be called at every tick at which the condition is true. Returns `true` only on the
    /// first call at which the condition has been true for `limit` and `applies` is set.
    pub fn has_exceeded(
        &mut self,
        key: ConditionKey,
        subject: &dyn Display,
        limit: Duration,
        applies: bool,
        now: Instant,
    ) -> bool {
        let timer = self.seen(key, subject, now);
        if timer.restarts
            && let Some(paused_at) = timer.paused_at
        {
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

    /// Must be called instead of [`Self::has_exceeded`] while a node that the condition depends on
    /// is faulted. The timer resets if the fault lasts longer than `brief`.
    pub fn pause(
        &mut self,
        key: ConditionKey,
        subject: &dyn Display,
        brief: Duration,
        now: Instant,
    ) {
        let timer = self.seen(key, subject, now);
        let paused_at = *timer.paused_at.get_or_insert(now);
        timer.restarts |= now.duration_since(paused_at) > brief;
        timer.is_blocked = true;
    }

    /// Resets a condition's timer because a process that it depends on has restarted.
    pub fn process_restarted(&mut self, key: ConditionKey, now: Instant) {
        if let Some(timer) = self.0.get_mut(&key) {
            timer.paused_at.get_or_insert(now);
            timer.restarts = true;
        }
    }

    /// Rearms a condition whose violation was exempted, so that it is reported again at the next
    /// tick.
    pub fn rearm(&mut self, key: ConditionKey) {
        if let Some(timer) = self.0.get_mut(&key) {
            timer.is_reported = false;
        }
    }

    /// Returns how long a condition has been true, excluding pauses.
    pub fn held_for(&self, key: ConditionKey, now: Instant) -> Duration {
        self.0
            .get(&key)
            .map_or(Duration::ZERO, |timer| now.duration_since(timer.counted_since(now)))
    }

    /// Resets all timers.
    pub fn restart(&mut self) {
        self.0.clear();
    }

    /// Removes the conditions that were not true at this tick. Returns `true` if any of them
    /// cleared after its timer had started.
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
            // Because of TCP backoff, a connection can stay silent for up to twice the length of
            // the fault.
            Some(at) => (self.since + now.duration_since(at).saturating_mul(2)).min(now),
            None => self.since,
        }
    }
}
