//! Collects the results of a run in progress: the timeline, executed steps, violations and coverage
//! marks.

use machine::{Instant, SortedSet};
use reports::run::{ExecutedStep, Violation};
use reports::timeline::{Timeline, TimelineEntry, TimelineKind};

use scenario::plan::Plan;

use crate::check_list::{self, CheckDescription};

/// The number of timeline entries that are shown with a violation.
const TRAIL_LENGTH: usize = 12;
/// The maximum number of reported violations per check.
const VIOLATIONS_PER_CHECK: usize = 3;

#[derive(Default)]
pub(super) struct RunLog {
    pub timeline: Timeline,
    pub steps: Vec<ExecutedStep>,
    pub violations: Vec<Violation>,
    /// Unmet expectations, if the scenario is written for another platform.
    pub differences: Option<Vec<String>>,
    pub marks: SortedSet<&'static str>,
}

impl RunLog {
    pub(super) fn new(plan: &Plan) -> Self {
        Self { differences: plan.is_moved.then(Vec::new), ..Self::default() }
    }

    /// Adds a line about something that happens in the current step.
    pub(super) fn add_line(
        &mut self,
        at: Instant,
        kind: TimelineKind,
        node: &str,
        message: String,
    ) {
        let entry = TimelineEntry::new(at.as_micros(), kind, node, message);
        self.add_entry(entry);
    }

    pub(super) fn add_entry(&mut self, entry: TimelineEntry) {
        self.timeline.add(TimelineEntry { step: self.timeline.current_step(), ..entry });
    }

    /// Steps that changed nothing are no faults: they lead to nothing, and decide nothing.
    pub(super) fn mark_idle_steps(&mut self) {
        let entries = self.timeline.entries_mut().filter(|entry| entry.kind == TimelineKind::Fault);
        for (entry, step) in entries.zip(&self.steps) {
            if !step.had_effect() {
                entry.kind = TimelineKind::IdleStep;
                entry.targets.clear();
            }
        }
    }

    /// An expectation of the scenario is not met.
    pub(super) fn add_unmet(&mut self, at: Instant, message: String, is_event: bool) {
        match &mut self.differences {
            Some(differences) => differences.push(message),
            None => self.add_violation(&check_list::EXPECT, at, message, is_event),
        }
    }

    /// `is_event`: whether the current step has violated the rule, and not the passing of time.
    pub(super) fn add_violation(
        &mut self,
        check: &CheckDescription,
        at: Instant,
        message: String,
        is_event: bool,
    ) {
        let CheckDescription { name: check, rule, .. } = *check;
        if self.violations.iter().filter(|one| one.check == check).count() >= VIOLATIONS_PER_CHECK {
            return;
        }
        let step = is_event.then(|| self.timeline.current_step());
        let trail = self.timeline.lead_up(step, at.as_micros(), None, TRAIL_LENGTH);
        let preceding_steps =
            trail.into_iter().map(|index| trail_line(&self.timeline[index])).collect();
        let entry =
            TimelineEntry::new(at.as_micros(), TimelineKind::Violation, check, message.clone());
        self.timeline.add(TimelineEntry { step: step.unwrap_or(0), ..entry });
        self.violations.push(Violation {
            check: check.to_owned(),
            property: rule.to_owned(),
            at: at.as_micros(),
            message,
            preceding_steps,
        });
    }
}

fn trail_line(line: &TimelineEntry) -> String {
    let (at, mark) = (Instant::from_micros(line.at), line.kind.mark());
    format!("{at} {mark} {} {}", line.node, line.message)
}
