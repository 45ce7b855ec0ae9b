//! Lints: warnings about scenarios that are valid but probably a mistake.
//!
//! A lint must be true for every run; there are no heuristics. Errors that prevent a scenario from
//! running are reported by [`crate::parse`] and [`ScenarioFile::check`].

mod constant_conditions;
mod impossible_expectations;
mod ineffective_steps;
mod selector_bounds;

use cluster::Cluster;
use cluster::diagnostic::Diagnostic;

use crate::ScenarioFile;
use crate::file_context::FileContext;
use crate::names::ScenarioNames;
use crate::step_times::StepTimes;

impl ScenarioFile {
    /// Returns the warnings about this scenario on this cluster, ordered by location. The scenario
    /// must have passed [`Self::check`].
    pub fn lint(&self, cluster: &Cluster) -> Vec<Diagnostic> {
        let lint = LintContext {
            cx: &FileContext::new(&self.file, &self.source),
            script: self,
            cluster,
            names: &ScenarioNames::new(self, cluster),
            step_times: &StepTimes::new(self),
        };
        if !self.cluster_section.is_moved_to(cluster) {
            constant_conditions::check(&lint);
        }
        ineffective_steps::check(&lint);
        impossible_expectations::check(&lint);
        lint.cx.take_sorted()
    }
}

/// The information available before a run.
struct LintContext<'s> {
    cx: &'s FileContext,
    script: &'s ScenarioFile,
    cluster: &'s Cluster,
    names: &'s ScenarioNames,
    step_times: &'s StepTimes<'s>,
}
