//! The window evaluator. An obligation is one occurrence of an expectation's window. It receives
//! the value of the expectation's condition over time, and decides from that alone.

use machine::{Duration, Instant};

use crate::windows::Interval;

/// What must happen within a window.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Requirement {
    /// The condition is met at every moment.
    Throughout,
    /// The condition was not met before the fault, and is met at some moment.
    Reached,
    /// The condition was met before the fault, so the first moments prove nothing. It must be met
    /// at the deadline, or be lost and met again before the next fault.
    Restored,
}

/// The value of a condition since some moment.
#[derive(Clone, Debug)]
pub(crate) struct Reading {
    pub at: Instant,
    /// `None` if it is unknown.
    pub is_met: Option<bool>,
    /// Whether the value is unknown in a way that a later value makes up for.
    pub is_provisional: bool,
    /// The values that decide the condition, or the reason why it is unknown. It may be empty.
    pub details: String,
}

#[derive(Clone, Debug)]
pub(crate) enum Decision {
    /// The condition has been met since this time.
    Held(Instant),
    Violated(Reading),
    /// There is no evidence, for this reason.
    NotEvaluated(String),
}

#[derive(Debug)]
pub(crate) struct Obligation {
    pub interval: Interval,
    pub requirement: Requirement,
    pub decision: Option<Decision>,
    last: Option<Reading>,
    /// Whether the condition has been unmet or unknown within the window.
    was_disturbed: bool,
    /// The first unknown value that no later value makes up for.
    gap: Option<Reading>,
}

impl Obligation {
    pub fn new(interval: Interval, requirement: Requirement) -> Self {
        Self { interval, requirement, decision: None, last: None, was_disturbed: false, gap: None }
    }

    pub fn is_active(&self, now: Instant) -> bool {
        self.decision.is_none() && self.interval.from <= now
    }

    fn has_closed(&self, now: Instant) -> bool {
        self.interval.to.is_some_and(|to| to < now)
    }

    /// Takes the current value of the condition. `details` is only called if it is needed.
    pub fn observe(
        &mut self,
        now: Instant,
        is_met: Option<bool>,
        is_provisional: bool,
        details: impl FnOnce() -> String,
    ) {
        if !self.is_active(now) {
            return;
        }
        if self.has_closed(now) {
            return self.observe_after_deadline(now, is_met);
        }

        let is_deadline = self.interval.to == Some(now);
        if let Some(last) = &self.last {
            let is_same = (last.is_met, last.is_provisional) == (is_met, is_provisional);
            // A message quotes the values at the deadline.
            if is_same && !(is_deadline && is_met == Some(false)) {
                return;
            }
            // The step that closes a window does not take away the evidence from before it.
            if is_deadline && is_met.is_none() {
                return;
            }
        }

        let details = if is_met == Some(true) { String::new() } else { details() };
        let reading = Reading { at: now, is_met, is_provisional, details };
        self.was_disturbed |= is_met != Some(true);

        match (self.requirement, is_met) {
            (Requirement::Throughout, Some(false)) => {
                self.decision = Some(Decision::Violated(reading.clone()));
            }
            (Requirement::Throughout, None) if !is_provisional && self.gap.is_none() => {
                self.gap = Some(reading.clone());
            }
            (Requirement::Reached, Some(true)) => self.decision = Some(Decision::Held(now)),
            _ => {}
        }
        self.last = Some(reading);
    }

    /// A condition that was met throughout its window is watched until the next fault, because the
    /// deadline may have passed before the effect of the last one showed.
    fn observe_after_deadline(&mut self, now: Instant, is_met: Option<bool>) {
        if self.requirement != Requirement::Restored || self.was_disturbed || self.last.is_none() {
            self.close();
        } else if is_met == Some(false) {
            self.decision = Some(Decision::NotEvaluated(format!(
                "it was still true from before the fault at the deadline, and became false at \
                 {now}; use a later deadline"
            )));
        }
    }

    /// Must be called before another fault is injected. Its effects do not count against a recovery
    /// that has been observed.
    pub fn before_fault(&mut self, now: Instant) {
        let is_met = self.last.as_ref().is_some_and(|last| last.is_met == Some(true));
        let is_due = self.interval.to.is_some_and(|to| to <= now);
        if self.requirement == Requirement::Restored && (is_due || is_met && self.was_disturbed) {
            self.close();
        }
    }

    /// Decides on the readings so far, unless the obligation is decided already.
    pub fn close(&mut self) -> &Decision {
        self.decision.get_or_insert_with(|| match self.gap.take().or(self.last.take()) {
            None => Decision::NotEvaluated("its window is empty".to_owned()),
            Some(Reading { is_met: Some(true), at, .. }) => Decision::Held(at),
            Some(Reading { is_met: None, at, details, .. }) => {
                Decision::NotEvaluated(format!("at {at}, {details}"))
            }
            Some(unmet) => Decision::Violated(unmet),
        })
    }

    /// Decides at the end of the run.
    pub fn finish(&mut self, end: Instant) -> &Decision {
        self.before_fault(end);
        if self.decision.is_none() && self.interval.to.is_none_or(|to| end < to) {
            let edge = if self.last.is_some() { "end" } else { "start" };
            let why = format!("the run ended at {end}, before the {edge} of its window");
            self.decision = Some(Decision::NotEvaluated(why));
        }
        self.close()
    }
}

/// Orders decisions from best to worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum DecisionRank {
    HeldAfter(Duration),
    NotEvaluated,
    Violated,
}

/// Decides all obligations of an expectation, and returns the worst with its index: the first that
/// was violated or not evaluated, or else the one that took longest.
pub(crate) fn worst(obligations: &mut [Obligation], end: Instant) -> Option<(usize, Decision)> {
    let mut worst = None;
    let mut worst_rank = None;
    for (index, obligation) in obligations.iter_mut().enumerate() {
        let from = obligation.interval.from;
        let decision = obligation.finish(end);
        let rank = match decision {
            Decision::Held(at) => DecisionRank::HeldAfter(at.duration_since(from)),
            Decision::NotEvaluated(_) => DecisionRank::NotEvaluated,
            Decision::Violated(_) => DecisionRank::Violated,
        };
        if worst_rank.is_none_or(|worst_rank| rank > worst_rank) {
            worst_rank = Some(rank);
            worst = Some((index, decision.clone()));
        }
    }
    worst
}
