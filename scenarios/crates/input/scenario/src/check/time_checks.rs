//! Validates the times of a scenario: nothing after its end, no window that ends before it begins,
//! and no quorum expected after the loss of a majority.
//!
//! Times that are valid but probably unintended are reported by [`crate::check::lint`].

use report::diagnostic_code::ScenarioCode::{
    CircularTimes, ExpectationAfterEnd, QuorumNeverRestored, ReversedOutage, ReversedWindow,
    StepAfterEnd,
};

use crate::Scenario;
use crate::check::names::ScenarioNames;
use crate::check::step_times::StepTimes;
use crate::cluster::section::ServerSource;
use crate::expect::{ExpectedOutage, OutageEnd};
use crate::expression::condition::Condition;
use crate::expression::selector::Selector;
use crate::syntax::file_context::{DiagnosticBuilder, FileContext, Located, Span};
use crate::syntax::time::Window;
use crate::timeline::action::ActionKind;
use crate::timeline::step::{StepEntry, StepTime};
use machine::SortedSet;

/// Checks the times of all steps and expectations.
pub fn check(scenario: &Scenario, cx: &FileContext) {
    let checker = TimeChecker { scenario, times: &StepTimes::new(scenario), cx };
    for step in &scenario.steps {
        checker.check_step(step);
    }
    checker.check_expectations();
    checker.check_lost_quorum();
}

struct TimeChecker<'s> {
    scenario: &'s Scenario,
    times: &'s StepTimes<'s>,
    cx: &'s FileContext,
}

impl<'s> TimeChecker<'s> {
    fn check_step(&self, step: &'s StepEntry) {
        // If the time of a step is unknown, it depends on a condition or on itself.
        let cycle = self.times.dependency_cycle(step);
        // A cycle is reported once, at its first step.
        let first = self
            .scenario
            .steps
            .iter()
            .find(|other| cycle.iter().any(|member| member.id == other.id));
        if first.is_some_and(|first| first.id == step.id) {
            let message = format!("the time of step `{}` depends on itself", step.id.value);
            let mut report = self
                .cx
                .error(CircularTimes, step.when.span(), message)
                .label("circular reference")
                .help("give one of these steps an absolute time, such as `10s`");
            for other in &cycle[1..] {
                report = report.also(other.when.span(), "through this step");
            }
        }

        let mut span = step.when.span().clone();
        if let StepTime::At(window) = &step.when {
            self.check_order(window);
            span = self.end_of(&span);
        }
        if self.times.first_firing(&step.id).is_some_and(|time| time.latest >= self.times.end) {
            let message = format!("step `{}` may be due after the end of the run", step.id.value);
            let report = self.cx.error(StepAfterEnd, &span, message).label("too late");
            self.label_end_of_run(report).help("increase `duration`, or schedule the step earlier");
        }
    }

    /// Adds the scenario's `duration` to a diagnostic as a related location.
    fn label_end_of_run<'c>(&self, report: DiagnosticBuilder<'c>) -> DiagnosticBuilder<'c> {
        let end = &self.scenario.duration;
        report.also(&end.span, format!("the run ends at {}", end.value))
    }

    /// The location of a window's end.
    fn end_of(&self, span: &Span) -> Span {
        let text =
            self.scenario.source.text.get(span.clone()).and_then(|text| text.split_once(".."));
        let Some((_, end)) = text else { return span.clone() };
        span.end - end.trim_start().len()..span.end
    }

    fn check_order(&self, window: &Located<Window>) {
        if self.times.is_before(&window.to, &window.from) {
            let message = "this window ends before it begins";
            self.cx
                .error(ReversedWindow, &window.span, message)
                .label("reversed window")
                .help("write the earlier time first");
        }
    }

    fn check_window(&self, window: &Located<Window>) {
        self.check_order(window);
        if self.times.range(&window.to).is_some_and(|time| time.latest > self.times.end) {
            let message = "this expectation cannot be evaluated, because its window extends past \
                 the end of the run";
            let report = self.cx.error(ExpectationAfterEnd, &self.end_of(&window.span), message);
            let report = self.label_end_of_run(report.label("after the end of the run"));
            report.help("increase `duration`, or use an earlier time");
        }
    }

    fn check_expectations(&self) {
        let expect = &self.scenario.expect;
        for (_, window) in expect.eventually.iter().chain(&expect.never).chain(&expect.always) {
            self.check_window(window);
        }
        for recovery in expect.recovery_goals().filter(|recovery| !recovery.follows_last_step) {
            self.check_window(&recovery.within);
        }
        for ExpectedOutage { opens, closes, .. } in &expect.outages {
            self.check_window(opens);
            let OutageEnd::Within(window) = closes else { continue };
            self.check_window(window);
            if self.times.is_before(&window.to, &opens.from) {
                let message = "this outage ends before it begins";
                let report =
                    self.cx.error(ReversedOutage, &window.span, message).label("ends here");
                report.also(&opens.span, "begins here").help("use a later time for `ends`");
            }
        }
    }

    /// Reports an expectation that needs a quorum after a majority was permanently lost. Reports
    /// nothing if any step could restore the majority, or if the scenario defines the voters
    /// itself.
    fn check_lost_quorum(&self) {
        let voting = ["server.", "group.", "weight."];
        if self
            .scenario
            .cluster_section
            .zookeeper_config
            .keys()
            .any(|key| voting.iter().any(|prefix| key.starts_with(prefix)))
        {
            return;
        }
        if let ServerSource::Controllers { layout, .. } = self.scenario.cluster_section.source
            && layout.is_dynamic
        {
            return;
        }

        if self.scenario.steps.iter().any(may_restore_quorum) {
            return;
        }
        let Some(cluster) = self.scenario.build_cluster(None) else { return };
        let names = ScenarioNames::new(self.scenario, &cluster);
        let Some((lost_at, by)) = self.loss_of_quorum(&names) else { return };
        let expect = &self.scenario.expect;
        let late = expect.eventually.iter().filter(|(_, window)| {
            self.times.range(&window.from).is_some_and(|time| time.earliest >= lost_at)
        });
        for stated in late.map(|(stated, _)| stated).chain(&expect.finally) {
            if needs_quorum(&stated.condition) {
                let message = "this condition needs a quorum, but a majority of the voters is \
                     permanently lost";
                let report = self
                    .cx
                    .error(QuorumNeverRestored, &stated.text.span, message)
                    .label("can never be true");
                let report = report.also(&by.span, "the quorum is lost in this step");
                report.help("add a `start`, `resume` or `reconnect` step that restores a majority");
            }
        }
    }

    /// The time by which the ensemble is certain to have lost its quorum, and the step that causes
    /// the loss.
    fn loss_of_quorum(&self, names: &ScenarioNames) -> Option<(u64, &'s StepEntry)> {
        let mut faults = Vec::new();
        for step in &self.scenario.steps {
            if step.action.kind.makes_nodes_unavailable()
                && let Some(time) = self.times.first_firing(&step.id)
            {
                faults.push((time.latest, step));
            }
        }
        faults.sort_by_key(|(at, _)| *at);

        let mut gone: SortedSet<String> = SortedSet::new();
        for (at, step) in faults {
            let mut chosen = 0;
            match &step.action.targets {
                Selector::Any { count, selector, .. } => {
                    let from = names.static_nodes(selector).unwrap_or_default();
                    if from.iter().all(|node| names.servers.contains(node)) {
                        chosen = usize::try_from(*count).unwrap_or(usize::MAX).min(from.len());
                    }
                }
                targets => gone.extend(names.static_nodes(targets).unwrap_or_default()),
            }
            let lost = names.servers.iter().filter(|server| gone.contains(*server)).count();
            // A random choice may pick the servers that are gone already.
            let left = names.servers.len().saturating_sub(lost.max(chosen));
            if left < zookeeper::quorum::majority_of(names.servers.len()) {
                return Some((at, step));
            }
        }
        None
    }
}

fn may_restore_quorum(step: &StepEntry) -> bool {
    use ActionKind::{ForceStandalone, Heal, HealAll, Reconnect, Resume};
    step.undo_after.is_some()
        || step.action.kind.starts_processes()
        || matches!(step.action.kind, Resume | Reconnect | Heal | HealAll | ForceStandalone)
}

fn needs_quorum(condition: &Condition) -> bool {
    match condition {
        Condition::Quorum(_) => true,
        Condition::All(parts) => parts.iter().any(needs_quorum),
        _ => false,
    }
}
