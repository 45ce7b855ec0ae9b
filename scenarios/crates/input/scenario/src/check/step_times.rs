//! The times at which steps can fire, as far as they are known before the run.

use crate::Scenario;
use crate::syntax::time::{Anchor, TimePoint};
use crate::timeline::step::StepEntry;
use machine::SortedMap;

/// The bounds of a time that can differ between runs, in µs.
#[derive(Clone, Copy)]
pub struct TimeBounds {
    pub earliest: u64,
    pub latest: u64,
}

/// The earliest and latest time of every step, in µs. Steps that depend on a condition are omitted,
/// as are steps whose times are relative to them.
pub struct StepTimes<'s> {
    /// The end of the run, in µs.
    pub end: u64,
    scenario: &'s Scenario,
    steps: SortedMap<&'s str, TimeBounds>,
}

impl<'s> StepTimes<'s> {
    pub fn new(scenario: &'s Scenario) -> Self {
        let mut times =
            Self { end: scenario.duration.as_micros(), scenario, steps: SortedMap::new() };
        // Each iteration resolves steps that are relative to those resolved before.
        loop {
            let before = times.steps.len();
            for step in &scenario.steps {
                let Some((from, to)) = step.when.first_window() else { continue };
                if let (Some(from), Some(to)) = (times.range(from), times.range(to)) {
                    let bounds = TimeBounds { earliest: from.earliest, latest: to.latest };
                    times.steps.entry(&step.id).or_insert(bounds);
                }
            }
            if times.steps.len() == before {
                return times;
            }
        }
    }

    /// The earliest and latest time of a step's first firing in µs; `None` if it depends on a
    /// condition.
    pub fn first_firing(&self, step: &str) -> Option<TimeBounds> {
        self.steps.get(step).copied()
    }

    /// The earliest and latest time of this point in µs; `None` if it depends on a condition.
    pub fn range(&self, moment: &TimePoint) -> Option<TimeBounds> {
        let anchor = match &moment.anchor {
            Anchor::Start => TimeBounds { earliest: 0, latest: 0 },
            Anchor::End => TimeBounds { earliest: self.end, latest: self.end },
            Anchor::Step(step) => *self.steps.get(step.as_str())?,
        };
        Some(TimeBounds { earliest: moment.at(anchor.earliest), latest: moment.at(anchor.latest) })
    }

    /// Whether `a` is before `b` in every run.
    pub fn is_before(&self, a: &TimePoint, b: &TimePoint) -> bool {
        if a.anchor == b.anchor {
            return a.offset < b.offset;
        }
        match (self.range(a), self.range(b)) {
            (Some(a), Some(b)) => a.latest < b.earliest,
            _ => false,
        }
    }

    /// Whether `step` always fires after the first firing of `other`, because its time is later or
    /// is relative to `other`.
    pub fn is_later(&self, step: &StepEntry, other: &StepEntry) -> bool {
        match (self.first_firing(&step.id), self.first_firing(&other.id)) {
            (Some(time), Some(other_time)) if other_time.latest < time.earliest => true,
            _ => self.depends_on(step, other),
        }
    }

    /// Whether the time of `step` is relative to `other`, directly or through other steps.
    fn depends_on(&self, step: &StepEntry, other: &StepEntry) -> bool {
        let mut at = step;
        // The number of steps bounds the search, in case their times form a cycle.
        for _ in 0..self.scenario.steps.len() {
            let Some((from, _)) = at.when.first_window() else { return false };
            let Anchor::Step(name) = &from.anchor else { return false };
            if from.offset <= 0 {
                return false;
            }
            if *name == other.id.value {
                return true;
            }
            let Some(next) = self.scenario.step(name) else { return false };
            at = next;
        }
        false
    }

    /// The dependency cycle that contains `step`: the time of each step is relative to the next
    /// one, and that of the last to the first. Empty if there is no cycle.
    pub fn dependency_cycle(&self, step: &'s StepEntry) -> Vec<&'s StepEntry> {
        let mut cycle = vec![step];
        while cycle.len() <= self.scenario.steps.len() {
            let at = cycle.last().expect("the cycle starts with the step itself");
            let Some((from, to)) = at.when.first_window() else { return Vec::new() };
            let unknown = [from, to].into_iter().find_map(|point| match &point.anchor {
                Anchor::Step(name) if self.first_firing(name).is_none() => self.scenario.step(name),
                _ => None,
            });
            let Some(next) = unknown else { return Vec::new() };
            if next.id.value == step.id.value {
                return cycle;
            }
            cycle.push(next);
        }
        Vec::new()
    }
}
