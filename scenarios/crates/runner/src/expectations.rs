//! Evaluates a scenario's conditions after every state change and at the end of the run. A
//! condition holds only if it was evaluated, and only for the part of its window that the run
//! covered.

use invariants::InvariantFailure;
use locales::{Message, message};
use machine::{Duration, Instant};
use report::failure_id::FailureReason;
use report::run::{Expectation, ExpectationKind, ExpectationStatus};
use report::time::duration;
use scenario::condition::{NumericExpr, StatedCondition};
use scenario::plan::{Plan, WindowedCondition};
use scenario::time::{Anchor, TimePoint, Window};

use crate::cluster_view::ClusterView;
use crate::invariant_list::EXPECT;

#[derive(Debug)]
pub struct ExpectationTracker {
    eventually: Vec<Observations>,
    /// The observations for each `never` condition, followed by those for each `always` condition.
    throughout: Vec<Observations>,
}

/// The observations of one condition within its window.
#[derive(Clone, Debug, Default)]
struct Observations {
    was_evaluated: bool,
    /// When an `eventually` became true, or a `never` or an `always` was violated.
    decided_at: Option<Instant>,
    /// The actual values when the condition was violated, or when an `eventually` window closed.
    values: String,
    /// The unknown value that left the condition undecided at its last evaluation.
    unknown: Option<NumericExpr>,
    /// Whether any evaluation so far had all its values.
    had_values: bool,
    /// When no node first reported one of Kafka's metrics. Its real value could have been anything.
    gap: Option<(Instant, NumericExpr)>,
}

#[derive(Debug, Default)]
pub struct ExpectationResults {
    pub expectations: Vec<Expectation>,
    pub failed: Vec<InvariantFailure>,
}

/// Conditions that must be true or false throughout a window, each with its keyword and the
/// required value.
fn throughout(plan: &Plan) -> impl Iterator<Item = (&WindowedCondition, &str, bool)> {
    let never = plan.expectations.never.iter().map(|condition| (condition, "never", false));
    never.chain(plan.expectations.always.iter().map(|condition| (condition, "always", true)))
}

impl ExpectationTracker {
    pub fn new(plan: &Plan) -> Self {
        Self {
            eventually: vec![Observations::default(); plan.expectations.eventually.len()],
            throughout: vec![Observations::default(); throughout(plan).count()],
        }
    }

    /// The times at which windows begin and end. Windows relative to a step that has not fired yet
    /// are omitted.
    pub fn evaluation_times(plan: &Plan, fired: impl Fn(&str) -> Option<Instant>) -> Vec<Instant> {
        let windows =
            plan.expectations.eventually.iter().chain(throughout(plan).map(|entry| entry.0));
        let moments = windows.flat_map(|(_, window)| [&window.value.from, &window.value.to]);
        moments.filter_map(|moment| plan.time_of(moment, &fired)).collect()
    }

    /// Evaluates all expectations that apply now. Returns new violations.
    pub fn check_now(&mut self, now: Instant, view: &ClusterView<'_>) -> Vec<InvariantFailure> {
        let eventually = self.eventually.iter_mut().zip(&view.plan.expectations.eventually);
        for (seen, (expected, window)) in eventually {
            if seen.decided_at.is_none() && is_in_window(now, window, view) {
                seen.was_evaluated = true;
                let is_true = expected.condition.is_true(view);
                seen.unknown =
                    is_true.then(|| expected.condition.unknown_value(view)).flatten().cloned();
                if is_true && seen.unknown.is_none() {
                    seen.decided_at = Some(now);
                } else if time_of(&window.to, view) == Some(now) {
                    seen.values = actual_values(expected, view);
                }
            }
        }
        let mut failed = Vec::new();
        let throughout = self.throughout.iter_mut().zip(throughout(view.plan));
        for (seen, ((expected, window), keyword, required)) in throughout {
            if seen.decided_at.is_none() && is_in_window(now, window, view) {
                let is_first = !std::mem::replace(&mut seen.was_evaluated, true);
                let lacks_metric = || {
                    let unknown = expected.condition.unknown_value(view);
                    matches!(unknown, Some(NumericExpr::NodeMetric { .. }))
                };
                if expected.condition.is_true(view) != required && !lacks_metric() {
                    seen.decided_at = Some(now);
                    seen.values = actual_values(expected, view);
                    let (window, values) = (&window.value, &seen.values);
                    let why = if required {
                        message!("condition-false", "it is false ({window}){values}")
                    } else {
                        message!("condition-true", "it is true ({window}){values}")
                    };
                    failed.push(unmet(keyword, &expected.text, &why));
                } else if is_first || time_of(&window.to, view) != Some(now) {
                    // A value that becomes unknown only because of the step that closes the window
                    // does not invalidate the whole window.
                    seen.unknown = expected.condition.unknown_value(view).cloned();
                    seen.had_values |= seen.unknown.is_none();
                    // No node reports anything until the cluster has started.
                    if let Some(metric @ NumericExpr::NodeMetric { .. }) = &seen.unknown
                        && (seen.had_values || time_of(&window.from, view) != Some(Instant::ZERO))
                    {
                        seen.gap.get_or_insert_with(|| (now, metric.clone()));
                    }
                }
            }
        }
        failed
    }

    /// Whether there is anything for [`Self::check_now`] to check.
    pub fn has_conditions(&self) -> bool {
        !self.eventually.is_empty() || !self.throughout.is_empty()
    }

    /// Returns the results at the end of the run. `is_complete` is set if the run reached the end
    /// of the scenario.
    pub fn evaluate(&self, view: &ClusterView<'_>, is_complete: bool) -> ExpectationResults {
        use ExpectationStatus::{Held, NotEvaluated, Violated};
        let mut results = ExpectationResults::default();
        let expected = &view.plan.expectations;
        for (seen, (expected, window)) in self.eventually.iter().zip(&expected.eventually) {
            let window = &window.value;
            let from = time_of(&window.from, view);
            let after = seen.decided_at.zip(from).map(|(at, from)| at.duration_since(from));
            let (status, explanation) = if let Some(at) = seen.decided_at {
                let after = Duration::from_millis(after.unwrap_or_default().as_millis());
                (Held, format!("true at {at}, {after} into {window}"))
            } else if let Some(why) = seen.why_incomplete(window, view, is_complete) {
                (NotEvaluated, why)
            } else {
                let explanation = message!(
                    "condition-never-true",
                    "not true in the window {window}{values}",
                    values = seen.values
                );
                results.failed.push(unmet("eventually", &expected.text, &explanation));
                (Violated, explanation.to_string())
            };
            let text = format!("eventually {}", expected.text);
            let mut result =
                Expectation::new(ExpectationKind::Eventually, text, status, explanation);
            result.after = after.map(|after| duration(after.as_micros()));
            results.expectations.push(result);
        }
        let throughout = self.throughout.iter().zip(throughout(view.plan));
        for (seen, ((expected, window), keyword, _)) in throughout {
            let (status, explanation) = if let Some(at) = seen.decided_at {
                (Violated, format!("violated at {at}{}", seen.values))
            } else if let Some(why) = seen.why_incomplete(window, view, is_complete) {
                (NotEvaluated, why)
            } else {
                (Held, format!("held ({})", window.value))
            };
            results.push(keyword, &expected.text, status, explanation);
        }
        for expected in &expected.finally {
            let (status, explanation) = if !is_complete {
                (NotEvaluated, "the run ended early".to_owned())
            } else if expected.condition.is_true(view) {
                match expected.condition.unknown_value(view) {
                    Some(number) => (NotEvaluated, format!("{number} is unknown at the end")),
                    None => (Held, "true at the end".to_owned()),
                }
            } else {
                let explanation = message!(
                    "condition-false-at-end",
                    "the condition is false at the end of the run{values}",
                    values = actual_values(expected, view)
                );
                results.failed.push(unmet("finally", &expected.text, &explanation));
                (Violated, explanation.to_string())
            };
            results.push("finally", &expected.text, status, explanation);
        }
        results
    }
}

impl Observations {
    /// Returns the reason why the condition could not be evaluated over its whole window, if any.
    fn why_incomplete(
        &self,
        window: &Window,
        view: &ClusterView<'_>,
        is_complete: bool,
    ) -> Option<String> {
        let end = view.deployment.world.now();
        let has_closed = time_of(&window.to, view).is_some_and(|to| to <= end)
            || is_complete && is_end_of_run(&window.to, view.plan);
        if !self.was_evaluated {
            Some(format!("the run ended at {end} without entering {window}"))
        } else if !has_closed {
            Some(format!("the run ended at {end}, before the end of {window}"))
        } else if let Some((at, metric)) = &self.gap {
            Some(format!("{metric} is unknown at {at}, because no running node reports it"))
        } else {
            let number = self.unknown.as_ref()?;
            Some(format!("{number} is unknown at the end of {window}"))
        }
    }
}

/// Returns `true` if a time point is `end`, which precedes `duration` if the run stops once the
/// cluster has recovered.
fn is_end_of_run(point: &TimePoint, plan: &Plan) -> bool {
    point.anchor == Anchor::End
        && plan.time_of(point, |_| None) == Some(Instant::ZERO + plan.duration)
}

impl ExpectationResults {
    fn push(&mut self, keyword: &str, text: &str, status: ExpectationStatus, explanation: String) {
        let text = format!("{keyword} {text}");
        let expectation = Expectation::new(ExpectationKind::Condition, text, status, explanation);
        self.expectations.push(expectation);
    }
}

/// Formats the values that determine a condition's result, as a suffix for a message.
fn actual_values(expected: &StatedCondition, view: &ClusterView<'_>) -> String {
    let values = expected.condition.deciding_values(view);
    if values.is_empty() { String::new() } else { format!(": {}", values.join(", ")) }
}

/// Creates the failure for an unmet expectation. Each expectation has its own failure reason.
fn unmet(keyword: &str, condition: &str, explanation: &Message) -> InvariantFailure {
    let expectation = format!("{keyword} `{condition}`");
    let message = Message::join([Message::verbatim(&expectation), explanation.clone()], ": ");
    InvariantFailure::new(&EXPECT, FailureReason::named(expectation), message)
}

fn time_of(moment: &TimePoint, view: &ClusterView<'_>) -> Option<Instant> {
    view.plan.time_of(moment, |step| view.last_fired_at(step))
}

/// Returns `true` if `now` is within the window. If the step that ends the window has not fired
/// yet, the window is still open.
fn is_in_window(now: Instant, window: &Window, view: &ClusterView<'_>) -> bool {
    time_of(&window.from, view).is_some_and(|from| from <= now)
        && time_of(&window.to, view).is_none_or(|to| now <= to)
}
