//! Collects the results of a run in progress: the timeline, executed steps, violations and coverage
//! marks.

use machine::{Instant, SortedSet};
use reports::run::{ExecutedStep, Violation};
use reports::timeline::{Timeline, TimelineEntry, TimelineKind};
use scenario::action::ActionKind;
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
        let created = plan.steps.iter().filter_map(|step| match &step.action.kind {
            ActionKind::Admin(admin) => admin.command.topic(),
            _ => None,
        });
        let topics = plan.topics.iter().map(|topic| topic.name.as_str()).chain(created);
        Self {
            timeline: Timeline::new(topics.map(str::to_owned)),
            differences: plan.is_moved.then(Vec::new),
            ..Self::default()
        }
    }

    /// Adds a line about something that happens in the current step.
    pub(super) fn add_line(
        &mut self,
        at: Instant,
        kind: TimelineKind,
        node: &str,
        message: String,
    ) {
        let (at, node, step) = (at.as_micros(), node.to_owned(), self.timeline.current_step());
        self.timeline.add(TimelineEntry { at, kind, node, message, step, rule: None });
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
        let trail = self.timeline.lead_up(step, at.as_micros(), &message, TRAIL_LENGTH);
        let preceding_steps = trail.into_iter().map(trail_line).collect();
        self.add_line(at, TimelineKind::Violation, check, message.clone());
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
