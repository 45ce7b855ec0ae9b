//! Lints: warnings about scenarios that are valid but probably a mistake.
//!
//! A lint must be true for every run; there are no heuristics. Errors that prevent a scenario from
//! running are reported by [`crate::parse`] and [`Scenario::check`].

mod constant_conditions;
mod impossible_expectations;
mod ineffective_racks;
mod ineffective_steps;
mod not_simulated;
mod selector_bounds;

use cluster::Cluster;
use cluster::diagnostic::Diagnostic;
use report::not_simulated::NotSimulated;

use crate::Scenario;
use crate::file_context::FileContext;
use crate::names::ScenarioNames;
use crate::references::{self, NameReference};
use crate::step_times::StepTimes;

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

    /// What matters for this scenario on this cluster, and is not simulated.
    pub fn not_simulated(&self, cluster: &Cluster) -> Vec<NotSimulated> {
        let found = self.with_lint_context(cluster, not_simulated::find);
        found.into_iter().map(|one| one.value).collect()
    }

    /// The same as warnings. They are not part of [`Self::lint`], because reports repeat them.
    pub fn not_simulated_warnings(&self, cluster: &Cluster) -> Vec<Diagnostic> {
        self.with_lint_context(cluster, |lint| {
            for one in not_simulated::find(lint) {
                lint.cx.warn("W0611", &one.span, format!("not simulated: {}", one.value));
            }
            lint.cx.take_sorted()
        })
    }

    fn with_lint_context<T>(
        &self,
        cluster: &Cluster,
        action: impl FnOnce(&LintContext<'_>) -> T,
    ) -> T {
        let script = &*self.with_members();
        action(&LintContext {
            cx: &FileContext::of(&self.source),
            script,
            references: &references::of_scenario(self),
            cluster,
            names: &ScenarioNames::new(script, cluster),
            step_times: &StepTimes::new(script),
        })
    }
}

/// The information available before a run.
struct LintContext<'s> {
    cx: &'s FileContext,
    /// With the members of its groups.
    script: &'s Scenario,
    references: &'s [NameReference],
    cluster: &'s Cluster,
    names: &'s ScenarioNames,
    step_times: &'s StepTimes<'s>,
}
