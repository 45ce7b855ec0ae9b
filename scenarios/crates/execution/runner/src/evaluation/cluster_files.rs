//! The findings about a cluster's configuration files, which apply to every run on it.

use std::time::Duration;

use cluster::{Cluster, Fact};
use report::known::ViolationKind;
use report::rule::Rule;
use report::run::{InconclusiveKind, Violation};
use report::verdict::Finding;

/// An error in the files fails a run. Nor can a run pass with a placeholder for a setting that
/// affects failures.
pub(crate) fn findings(cluster: &Cluster) -> Vec<Finding> {
    let mut findings = Vec::new();
    for error in cluster.simulated_errors() {
        findings.push(Finding::Violation(Violation::new(
            Rule::FileError(error.rule),
            "The configuration files describe a working cluster.".to_owned(),
            Duration::ZERO,
            format!("{} ({})", error.message, error.location),
            ViolationKind::Scenario,
        )));
    }
    for unknown in &cluster.unknowns {
        let matters = match &unknown.fact {
            Fact::Settings | Fact::Topic(_) | Fact::UnusedClientSetting => true,
            Fact::Setting(key) => cluster.may_affect_failures(key),
            // A scenario is about the nodes, topics and clients that it names.
            _ => false,
        };
        let finding =
            Finding::Inconclusive(InconclusiveKind::UnknownInput.with(unknown.to_string()));
        if matters && !findings.contains(&finding) {
            findings.push(finding);
        }
    }
    findings
}

/// A run on the model cannot pass with a setting that the model lacks.
pub(crate) fn unmodelled_settings(cluster: &Cluster) -> Vec<Finding> {
    let unmodelled = cluster.unknowns.iter().filter(|it| matches!(it.fact, Fact::Unmodelled(_)));
    let reasons =
        unmodelled.map(|unknown| InconclusiveKind::NotSimulated.with(unknown.to_string()));
    reasons.map(Finding::Inconclusive).collect()
}
