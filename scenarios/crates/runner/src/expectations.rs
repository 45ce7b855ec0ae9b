//! Evaluates the expectations of a scenario after every state change and at the end of the run.

use invariants::CheckFailure;
use machine::{Duration, Instant};
use report::failure_id::FailureReason;
use report::run::{Expectation, InconclusiveKind, InconclusiveReason};
use report::time::duration;
use scenario::Located;
use scenario::plan::{Plan, WindowedCondition};
use scenario::time::{TimePoint, Window};

use crate::check_list::EXPECT;
use crate::cluster_view::ClusterView;

#[derive(Debug)]
pub struct ExpectationTracker {
    /// When each `eventually` became true.
    fulfilled: Vec<Option<Instant>>,
    /// When each `never`, and then each `always`, was violated.
    violated: Vec<Option<Instant>>,
}

#[derive(Debug, Default)]
pub struct ExpectationResults {
    pub expectations: Vec<Expectation>,
    pub failed: Vec<CheckFailure>,
    /// Expectations that could not be judged, with the reason.
    pub undecided: Vec<InconclusiveReason>,
}

/// Conditions that must be true or false throughout a window, each with its keyword and the
/// required value.
fn throughout(plan: &Plan) -> impl Iterator<Item = (&WindowedCondition, &str, bool)> {
    let never = plan.expectations.never.iter().map(|one| (one, "never", false));
    never.chain(plan.expectations.always.iter().map(|one| (one, "always", true)))
}

impl ExpectationTracker {
    pub fn new(plan: &Plan) -> Self {
        Self {
            fulfilled: vec![None; plan.expectations.eventually.len()],
            violated: vec![None; throughout(plan).count()],
        }
    }

    /// The times at which windows begin and end. Windows relative to a step that has not fired yet
    /// are omitted.
    pub fn evaluation_times(plan: &Plan, fired: impl Fn(&str) -> Option<Instant>) -> Vec<Instant> {
        let windows = plan.expectations.eventually.iter().chain(throughout(plan).map(|one| one.0));
        let moments = windows.flat_map(|(_, window)| [&window.value.from, &window.value.to]);
        moments.filter_map(|moment| plan.time_of(moment, &fired)).collect()
    }

    /// Evaluates all expectations that apply now. Returns new violations.
    pub fn check_now(&mut self, now: Instant, view: &ClusterView<'_>) -> Vec<CheckFailure> {
        let eventually = &view.plan.expectations.eventually;
        for (fulfilled, (expected, Located { value: window, .. })) in
            self.fulfilled.iter_mut().zip(eventually)
        {
            if fulfilled.is_none()
                && is_in_window(now, window, view)
                && expected.condition.is_true(view)
            {
                *fulfilled = Some(now);
            }
        }
        let mut failed = Vec::new();
        let expected = self.violated.iter_mut().zip(throughout(view.plan));
        for (violated, ((expected, Located { value: window, .. }), keyword, required)) in expected {
            if violated.is_none()
                && is_in_window(now, window, view)
                && expected.condition.is_true(view) != required
            {
                *violated = Some(now);
                let explanation = format!("it is {} ({window})", !required);
                failed.push(unmet(keyword, &expected.text, &explanation));
            }
        }
        failed
    }

    /// Whether there is anything for [`Self::check_now`] to check.
    pub fn has_conditions(&self) -> bool {
        !self.fulfilled.is_empty() || !self.violated.is_empty()
    }

    /// Judges all expectations at the end of the run.
    pub fn evaluate(&self, view: &ClusterView<'_>) -> ExpectationResults {
        let mut results = ExpectationResults::default();
        let eventually = &view.plan.expectations.eventually;
        for (fulfilled, (expected, Located { value: window, .. })) in
            self.fulfilled.iter().zip(eventually)
        {
            let text = &expected.text;
            let (held, explanation) = match (fulfilled, time_of(&window.from, view)) {
                (Some(at), Some(from)) => {
                    let after = Duration::from_millis(at.duration_since(from).as_millis());
                    (Some(true), format!("true at {at}, {after} into {window}"))
                }
                (Some(at), None) => (Some(true), format!("true at {at}")),
                (None, None) => {
                    let message = format!("`{text}`: {window} never began");
                    results.undecided.push(InconclusiveKind::ExpectationNotEvaluated.with(message));
                    (None, format!("{window} never began"))
                }
                (None, Some(_)) => {
                    let explanation = format!("not true in {window}");
                    results.failed.push(unmet("eventually", text, &explanation));
                    (Some(false), explanation)
                }
            };
            let after = fulfilled.zip(time_of(&window.from, view));
            let after = after.map(|(at, from)| duration(at.duration_since(from).as_micros()));
            let condition = format!("eventually {text}");
            let mut expectation = Expectation::new(condition, held, explanation);
            expectation.is_eventual = true;
            expectation.after = after;
            results.expectations.push(expectation);
        }
        for (violated, ((expected, Located { value: window, .. }), keyword, _)) in
            self.violated.iter().zip(throughout(view.plan))
        {
            let explanation = match violated {
                Some(at) => format!("violated at {at}"),
                None => format!("held ({window})"),
            };
            results.push(keyword, &expected.text, Some(violated.is_none()), explanation);
        }
        for expected in &view.plan.expectations.finally {
            let held = expected.condition.is_true(view);
            let explanation = format!("{held} at the end");
            if !held {
                results.failed.push(unmet("finally", &expected.text, &explanation));
            }
            results.push("finally", &expected.text, Some(held), explanation);
        }
        results
    }
}

impl ExpectationResults {
    fn push(&mut self, keyword: &str, text: &str, held: Option<bool>, explanation: String) {
        let condition = format!("{keyword} {text}");
        self.expectations.push(Expectation::new(condition, held, explanation));
    }
}

/// Each expectation of a scenario is a separate reason.
fn unmet(keyword: &str, condition: &str, explanation: &str) -> CheckFailure {
    let expectation = format!("{keyword} `{condition}`");
    let message = format!("{expectation}: {explanation}");
    CheckFailure::new(&EXPECT, FailureReason::named(expectation), message)
}

fn time_of(moment: &TimePoint, view: &ClusterView<'_>) -> Option<Instant> {
    view.plan.time_of(moment, |step| view.last_fired_at(step))
}

/// A window without a known end is open: the step that ends it has not fired yet.
fn is_in_window(now: Instant, window: &Window, view: &ClusterView<'_>) -> bool {
    time_of(&window.from, view).is_some_and(|from| from <= now)
        && time_of(&window.to, view).is_none_or(|to| now <= to)
}
