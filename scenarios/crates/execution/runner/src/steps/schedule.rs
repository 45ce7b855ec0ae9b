//! The schedule of a run: when clients start, steps are executed or undone, and expectations are
//! evaluated.

use machine::{Instant, SortedMap};
use scenario::action::Action;
use scenario::plan::{Plan, PlannedStep, Trigger};
use world::NodeId;

use crate::observation::cluster_view::ClusterView;

#[derive(Clone, Debug)]
pub(crate) enum ScheduledAction {
    StartClient(NodeId),
    /// Docker restarts a container that has exited.
    RestartContainer(NodeId),
    /// Docker kills the process with this incarnation if `docker stop` has not ended it.
    KillContainer(NodeId, u64),
    /// The broker process with this incarnation must be serving by now.
    ProbeLiveness(NodeId, u64),
    /// Executes the step with this index in the plan.
    RunStep(usize),
    /// Undoes the step with this index.
    UndoStep(usize, Box<Action>),
    /// Starts a node whose previous process was still stopping when a step started it.
    StartAfterExit(NodeId),
    /// An expectation's time window begins or ends.
    Evaluate,
    PollUserCode,
    /// Continues the `roll` of the step with this index.
    PollRoll(usize),
    /// A request fault with a `for` duration ends.
    RequestFaultEnds,
}

/// Orders actions by time, then by insertion. Evaluations come last, so that a window that begins
/// with a step or its end sees the effect.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ScheduleKey {
    at: Instant,
    is_evaluation: bool,
    id: u64,
}

#[derive(Default)]
pub(crate) struct Schedule {
    due: SortedMap<ScheduleKey, ScheduledAction>,
    next_id: u64,
    /// Steps that wait for a condition.
    triggers: SortedMap<usize, ConditionTrigger>,
    /// Steps that wait for a coverage point.
    awaiting_point: Vec<usize>,
}

#[derive(Default)]
struct ConditionTrigger {
    was_true: bool,
    fire_count: u64,
}

impl Schedule {
    /// Adds all steps of a plan that depend on a time or a condition.
    pub(crate) fn add_steps(&mut self, plan: &Plan) {
        for (index, step) in plan.steps.iter().enumerate() {
            match &step.trigger {
                Trigger::At(at) => self.add(*at, ScheduledAction::RunStep(index)),
                Trigger::When { .. } => {
                    self.triggers.insert(index, ConditionTrigger::default());
                }
                Trigger::OnPoint { .. } => self.awaiting_point.push(index),
                Trigger::After { .. } | Trigger::OnRequest { .. } => {}
            }
        }
    }

    pub(crate) fn add(&mut self, at: Instant, action: ScheduledAction) {
        let is_evaluation = matches!(action, ScheduledAction::Evaluate);
        self.due.insert(ScheduleKey { at, is_evaluation, id: self.next_id }, action);
        self.next_id += 1;
    }

    pub(crate) fn next_at(&self) -> Option<Instant> {
        self.due.first_key_value().map(|(key, _)| key.at)
    }

    pub(crate) fn pop(&mut self) -> Option<ScheduledAction> {
        self.due.pop_first().map(|(_, action)| action)
    }

    /// Schedules and returns the steps that were waiting for this coverage point.
    pub(crate) fn mark_reached<'p>(
        &mut self,
        coverage_point: &str,
        now: Instant,
        plan: &'p Plan,
    ) -> Vec<&'p PlannedStep> {
        let mut triggered = Vec::new();
        for index in std::mem::take(&mut self.awaiting_point) {
            let step = &plan.steps[index];
            match &step.trigger {
                Trigger::OnPoint { name, from, to, after }
                    if name == coverage_point && (*from..*to).contains(&now) =>
                {
                    self.add(now + *after, ScheduledAction::RunStep(index));
                    triggered.push(step);
                }
                _ => self.awaiting_point.push(index),
            }
        }
        triggered
    }

    /// Whether any step, or the end of a step, is still scheduled.
    pub(crate) fn has_pending_steps(&self) -> bool {
        self.due.values().any(|action| {
            matches!(
                action,
                ScheduledAction::RunStep(_)
                    | ScheduledAction::UndoStep(..)
                    | ScheduledAction::RequestFaultEnds
                    | ScheduledAction::PollRoll(_)
            )
        })
    }

    pub(crate) fn has_triggers(&self) -> bool {
        !self.triggers.is_empty()
    }

    /// Schedules steps whose conditions have become true.
    pub(crate) fn check_triggers(&mut self, now: Instant, view: &ClusterView<'_>) {
        let mut due = Vec::new();
        for (index, waiting) in &mut self.triggers {
            let Trigger::When { condition, after, times } = &view.plan.steps[*index].trigger else {
                continue;
            };
            if waiting.fire_count >= *times {
                continue;
            }
            let is_true = condition.condition.is_true(view);
            if is_true && !waiting.was_true {
                waiting.fire_count += 1;
                due.push((now + *after, *index));
            }
            waiting.was_true = is_true;
        }
        for (at, index) in due {
            self.add(at, ScheduledAction::RunStep(index));
        }
    }
}
