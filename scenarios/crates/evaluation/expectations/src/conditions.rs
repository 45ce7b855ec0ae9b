//! Evaluates `eventually`, `always`, `never` and `finally` while the run is in progress.

use locales::{Message, message};
use machine::{Duration, Instant};
use report::run::ExpectationKind;
use report::run::ExpectationStatus::{Held, NotEvaluated, Violated};
use report::time::duration;
use scenario::action::ActionKind;
use scenario::condition::StatedCondition;
use scenario::plan::{Plan, PlannedStep};
use scenario::time::{Anchor, TimePoint, Window};

use crate::obligation::{self, Decision, Obligation, Reading, Requirement};
use crate::truth::{ClusterState, Truth};
use crate::windows::{FiringTimes, Interval};
use crate::{ExpectationResults, UnmetExpectation};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Quantifier {
    Eventually,
    Never,
    Always,
    Finally,
}

impl Quantifier {
    fn keyword(self) -> &'static str {
        match self {
            Self::Eventually => "eventually",
            Self::Never => "never",
            Self::Always => "always",
            Self::Finally => "finally",
        }
    }
}

/// The conditions of a scenario, with what has been observed of each.
#[derive(Debug)]
pub struct ConditionTracker {
    conditions: Vec<TrackedCondition>,
    has_windows: bool,
    has_had_fault: bool,
}

#[derive(Debug)]
struct TrackedCondition {
    quantifier: Quantifier,
    stated: StatedCondition,
    window: Window,
    /// The rolling restart at which the window begins.
    roll: Option<String>,
    /// One for each occurrence of the window so far.
    obligations: Vec<Obligation>,
    /// The obligations before this index are decided.
    first_open: usize,
    /// Whether the window begins with the run, and the condition has not had a value yet.
    awaits_first_value: bool,
    is_reported: bool,
}

impl ConditionTracker {
    pub fn new(plan: &Plan) -> Self {
        let expect = &plan.expectations;
        let mut conditions = Vec::new();
        for (quantifier, entries) in [
            (Quantifier::Eventually, &expect.eventually),
            (Quantifier::Never, &expect.never),
            (Quantifier::Always, &expect.always),
        ] {
            for (stated, window) in entries {
                conditions.push(TrackedCondition::new(quantifier, stated, window, plan));
            }
        }
        let has_windows = !conditions.is_empty();
        let end = Window { from: TimePoint::END, to: TimePoint::END };
        for stated in &expect.finally {
            conditions.push(TrackedCondition::new(Quantifier::Finally, stated, &end, plan));
        }
        Self { conditions, has_windows, has_had_fault: false }
    }

    /// The times at which [`Self::observe`] must be called even if nothing happens. `fired` returns
    /// the time of a step's latest firing.
    pub fn evaluation_times(plan: &Plan, fired: impl Fn(&str) -> Option<Instant>) -> Vec<Instant> {
        let expect = &plan.expectations;
        let entries = expect.eventually.iter().chain(&expect.never).chain(&expect.always);
        let points = entries.flat_map(|(_, window)| [&window.value.from, &window.value.to]);
        points.filter_map(|point| plan.time_of(point, &fired)).collect()
    }

    /// Whether [`Self::observe`] has anything to do.
    #[inline]
    pub fn has_windows(&self) -> bool {
        self.has_windows
    }

    /// Must be called when a step is about to take effect. `firings` and `state` already know its
    /// time and its victims.
    pub fn before_step(
        &mut self,
        step: &PlannedStep,
        now: Instant,
        firings: &FiringTimes,
        plan: &Plan,
        state: ClusterState<'_>,
    ) {
        let is_fault = step.action.kind.is_disturbance();
        for tracked in &mut self.conditions {
            if is_fault {
                tracked.before_fault(now, !self.has_had_fault, state);
            }
            tracked.update_obligations(firings, plan, state);
            if tracked.window.to == TimePoint::of_step(&step.id) {
                tracked.close_before_step(now);
            }
        }
        self.has_had_fault |= is_fault;
    }

    /// Must be called after every state change. Returns the `always` and `never` conditions that
    /// this change violates.
    pub fn observe(&mut self, now: Instant, state: ClusterState<'_>) -> Vec<UnmetExpectation> {
        self.conditions.iter_mut().filter_map(|tracked| tracked.observe(now, state)).collect()
    }

    /// Decides every condition. `state` is `None` if the run was aborted.
    pub fn finish(
        &mut self,
        end: Instant,
        state: Option<ClusterState<'_>>,
        results: &mut ExpectationResults,
    ) {
        for tracked in &mut self.conditions {
            if let Some(state) = state {
                tracked.reach_end(end);
                if let Some(unmet) = tracked.observe(end, state) {
                    results.unmet.push(unmet);
                }
            }
            tracked.finish(end, results);
        }
    }
}

impl TrackedCondition {
    fn new(quantifier: Quantifier, stated: &StatedCondition, window: &Window, plan: &Plan) -> Self {
        let requirement = match quantifier {
            Quantifier::Eventually => Requirement::Reached,
            _ => Requirement::Throughout,
        };

        let mut obligations = Vec::new();
        if quantifier != Quantifier::Finally {
            for interval in FiringTimes::default().intervals(window, plan) {
                obligations.push(Obligation::new(open_ended(interval, window), requirement));
            }
        }

        // A window that opens with a rolling restart has to wait for its last restart.
        let roll = plan.steps.iter().find(|step| {
            matches!(step.action.kind, ActionKind::Roll(_))
                && window.from.anchor == Anchor::Step(step.id.clone())
        });
        Self {
            quantifier,
            stated: stated.clone(),
            roll: roll.map(|step| step.id.clone()),
            window: window.clone(),
            obligations,
            first_open: 0,
            awaits_first_value: window.from == TimePoint::START,
            is_reported: false,
        }
    }

    /// What a window requires, given the state just before a step.
    fn requirement(&self, before: ClusterState<'_>) -> Requirement {
        if self.quantifier != Quantifier::Eventually {
            Requirement::Throughout
        } else if Truth::of(&self.stated.condition, before) == Truth::Known(true) {
            Requirement::Restored
        } else {
            Requirement::Reached
        }
    }

    fn before_fault(&mut self, now: Instant, is_first: bool, state: ClusterState<'_>) {
        if self.quantifier != Quantifier::Eventually {
            return;
        }

        if matches!(self.window.from.anchor, Anchor::Step(_)) {
            for obligation in &mut self.obligations[self.first_open..] {
                obligation.before_fault(now);
            }
            return;
        }

        // A window that names no step is about every fault before its deadline. What happened
        // during startup is no evidence, and each fault puts a true condition at stake again.
        let requirement = self.requirement(state);
        assert_eq!(self.obligations.len(), 1, "a window that begins at no step occurs once");
        let obligation = &mut self.obligations[0];
        if obligation.interval.to.is_some_and(|to| to <= now) {
            obligation.before_fault(now);
        } else if is_first || requirement == Requirement::Restored {
            *obligation = after_step(&self.stated, obligation.interval, requirement);
            self.first_open = 0;
        }
    }

    /// A window that ends at a step does not include the effect of that step.
    fn close_before_step(&mut self, now: Instant) {
        for obligation in &mut self.obligations[self.first_open..] {
            if obligation.interval.from < now && obligation.interval.to == Some(now) {
                obligation.close();
            }
        }
    }

    /// Opens and ends the windows that depend on the latest firing.
    fn update_obligations(&mut self, firings: &FiringTimes, plan: &Plan, state: ClusterState<'_>) {
        if self.quantifier == Quantifier::Finally {
            return;
        }
        for (index, interval) in firings.intervals(&self.window, plan).into_iter().enumerate() {
            let interval = open_ended(interval, &self.window);
            if let Some(obligation) = self.obligations.get_mut(index) {
                obligation.interval = interval;
                continue;
            }
            let obligation = after_step(&self.stated, interval, self.requirement(state));
            self.obligations.push(obligation);
        }
    }

    fn observe(&mut self, now: Instant, state: ClusterState<'_>) -> Option<UnmetExpectation> {
        while self.obligations.get(self.first_open)?.decision.is_some() {
            self.first_open += 1;
        }
        if self.is_reported || !self.obligations[self.first_open].is_active(now) {
            return None;
        }

        let condition = &self.stated.condition;
        let truth = Truth::of(condition, state);
        let is_met = match self.quantifier {
            Quantifier::Never => truth.value().map(|value| !value),
            _ => truth.value(),
        };
        self.awaits_first_value &= matches!(truth, Truth::Missing(_) | Truth::Empty(_));
        let is_provisional = self.awaits_first_value || matches!(truth, Truth::Unsettled(_));

        for index in self.first_open..self.obligations.len() {
            let obligation = &mut self.obligations[index];
            // Nothing has started at time zero, so `not zk.quorum` is true without any fault.
            if now == Instant::ZERO
                && is_met == Some(true)
                && obligation.requirement == Requirement::Reached
            {
                obligation.requirement = Requirement::Restored;
            }

            // Until a rolling restart is done, its next restart may make the condition false again.
            if let Some(roll) = &self.roll
                && obligation.requirement == Requirement::Restored
                && is_met == Some(true)
                && !state.actual.is_done(roll)
            {
                obligation.observe(now, None, false, || format!("step `{roll}` has not finished"));
                continue;
            }

            obligation.observe(now, is_met, is_provisional, || truth.details(condition, state));
            if matches!(self.quantifier, Quantifier::Always | Quantifier::Never)
                && let Some(Decision::Violated(reading)) = obligation.decision.clone()
            {
                self.is_reported = true;
                return Some(self.unmet(now, self.violation(index, &reading)));
            }
        }
        None
    }

    /// Ends the windows that last until the end of the run.
    fn reach_end(&mut self, end: Instant) {
        if self.quantifier == Quantifier::Finally {
            let interval = Interval { from: end, to: None };
            self.obligations.push(Obligation::new(interval, Requirement::Throughout));
        }
        if self.window.to == TimePoint::END {
            for obligation in &mut self.obligations {
                obligation.interval.to = Some(end);
            }
        }
    }

    fn finish(&mut self, end: Instant, results: &mut ExpectationResults) {
        let kind = self.kind();
        let text = format!("{} {}", self.quantifier.keyword(), self.stated.text);

        let Some((index, decision)) = obligation::worst(&mut self.obligations, end) else {
            let why = match self.quantifier {
                Quantifier::Finally => "the run ended early".to_owned(),
                _ => format!("the run ended at {end} without entering {}", self.window),
            };
            return results.add(kind, text, NotEvaluated, &why);
        };

        let window = &self.window;
        match (decision, self.quantifier) {
            (Decision::NotEvaluated(why), _) => results.add(kind, text, NotEvaluated, &why),
            (Decision::Violated(reading), Quantifier::Always | Quantifier::Never) => {
                let why = format!("violated at {}{}", reading.at, suffix(&reading));
                results.add(kind, text, Violated, &why);
            }
            (Decision::Violated(reading), _) => {
                let why = self.violation(index, &reading);
                results.add(kind, text, Violated, &why.to_string());
                results.unmet.push(self.unmet(reading.at, why));
            }
            (Decision::Held(at), Quantifier::Eventually) => {
                let after = at.duration_since(self.obligations[index].interval.from);
                let rounded = Duration::from_millis(after.as_millis());
                results.add(kind, text, Held, &format!("true at {at}, {rounded} into {window}"));
                let added = results.expectations.last_mut().expect("it was just added");
                added.after = Some(duration(after.as_micros()));
            }
            (Decision::Held(_), Quantifier::Finally) => {
                results.add(kind, text, Held, "true at the end");
            }
            (Decision::Held(_), _) => results.add(kind, text, Held, &format!("held ({window})")),
        }
    }

    fn kind(&self) -> ExpectationKind {
        match self.quantifier {
            Quantifier::Eventually => ExpectationKind::Eventually,
            _ => ExpectationKind::Condition,
        }
    }

    /// Says how the obligation with this index was violated.
    fn violation(&self, index: usize, reading: &Reading) -> Message {
        let values = suffix(reading);
        let window = match index {
            0 => self.window.to_string(),
            _ => format!("{}, repetition {}", self.window, index + 1),
        };
        match self.quantifier {
            Quantifier::Always => message!("condition-false", "it is false ({window}){values}"),
            Quantifier::Never => message!("condition-true", "it is true ({window}){values}"),
            Quantifier::Eventually => {
                message!("condition-late", "it is false at the deadline ({window}){values}")
            }
            Quantifier::Finally => message!(
                "condition-false-at-end",
                "the condition is false at the end of the run{values}"
            ),
        }
    }

    fn unmet(&self, at: Instant, why: Message) -> UnmetExpectation {
        let expectation = format!("{} `{}`", self.quantifier.keyword(), self.stated.text);
        UnmetExpectation::new(self.kind(), expectation, at, why)
    }
}

/// A run can end before or after its `duration`, so `end` is only known once it is reached.
fn open_ended(interval: Interval, window: &Window) -> Interval {
    if window.to == TimePoint::END { Interval { to: None, ..interval } } else { interval }
}

fn suffix(reading: &Reading) -> String {
    if reading.details.is_empty() { String::new() } else { format!(": {}", reading.details) }
}

/// The obligation that a step opens.
fn after_step(
    stated: &StatedCondition,
    interval: Interval,
    requirement: Requirement,
) -> Obligation {
    let mut obligation = Obligation::new(interval, requirement);
    if requirement == Requirement::Restored && stated.condition.is_progress_bound() {
        let why = "it was true before the step, and the total never decreases; use a \
                   higher number, or `max-outage`";
        obligation.decision = Some(Decision::NotEvaluated(why.to_owned()));
    }
    obligation
}
