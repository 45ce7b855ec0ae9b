//! Lints: warnings about scenarios that are valid but probably not what was intended.
//!
//! A warning must hold for every run; there are no heuristics. Errors that prevent a scenario from
//! running are reported by [`crate::parse`] and [`Scenario::check`].

mod constant_conditions;
mod impossible_expectations;
mod ineffective_racks;
mod ineffective_steps;
mod not_simulated;
mod selector_bounds;

use cluster::Cluster;
use cluster::diagnostic::Diagnostic;
use report::diagnostic_code::ScenarioCode::UnsimulatedFeature;
use report::not_simulated::NotSimulated;

use crate::Scenario;
use crate::check::names::ScenarioNames;
use crate::check::references::{self, NameReference};
use crate::check::step_times::StepTimes;
use crate::syntax::file_context::FileContext;

impl Scenario {
    /// Returns the warnings about this scenario on this cluster, ordered by location. The scenario
    /// must have passed [`Self::check`].
    pub fn lint(&self, cluster: &Cluster) -> Vec<Diagnostic> {
        self.with_lint_context(cluster, |lint| {
            if !self.cluster_section.is_moved_to(cluster) {
                constant_conditions::check(lint);
            }
            ineffective_racks::check(lint);
            ineffective_steps::check(lint);
            impossible_expectations::check(lint);
            lint.cx.take_sorted()
        })
    }

    /// The features that are relevant to this scenario on this cluster but are not simulated.
    pub fn not_simulated(&self, cluster: &Cluster) -> Vec<NotSimulated> {
        let found = self.with_lint_context(cluster, not_simulated::find);
        found.into_iter().map(|gap| gap.value).collect()
    }

    /// [`Self::not_simulated`] as warnings. They are not part of [`Self::lint`], because run
    /// reports already list them.
    pub fn not_simulated_warnings(&self, cluster: &Cluster) -> Vec<Diagnostic> {
        self.with_lint_context(cluster, |lint| {
            for gap in not_simulated::find(lint) {
                lint.cx.warn(
                    UnsimulatedFeature,
                    &gap.span,
                    format!("not simulated: {}", gap.value),
                );
            }
            lint.cx.take_sorted()
        })
    }

    fn with_lint_context<T>(
        &self,
        cluster: &Cluster,
        action: impl FnOnce(&LintContext<'_>) -> T,
    ) -> T {
        let scenario = &*self.with_members();
        action(&LintContext {
            cx: &FileContext::of(&self.source),
            scenario,
            references: &references::of_scenario(self),
            cluster,
            names: &ScenarioNames::new(scenario, cluster),
            step_times: &StepTimes::new(scenario),
        })
    }
}

/// The information available before a run.
struct LintContext<'s> {
    cx: &'s FileContext,
    /// The scenario, with consumer groups expanded into their members.
    scenario: &'s Scenario,
    references: &'s [NameReference],
    cluster: &'s Cluster,
    names: &'s ScenarioNames,
    step_times: &'s StepTimes<'s>,
}
