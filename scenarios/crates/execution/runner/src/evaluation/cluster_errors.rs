//! Reports errors in a cluster's configuration files as violations of a run.

use std::time::Duration;

use cluster::{Cluster, Fact};
use report::known::ViolationKind;
use report::rule::Rule;
use report::run::{InconclusiveKind, Run, Violation};

/// Inserts the errors in the cluster's files before all other violations, so that the run cannot
/// pass. Nor can it pass with a placeholder for a setting that affects failures.
pub fn add_cluster_errors(run: &mut Run, cluster: &Cluster) {
    let errors = cluster.simulated_errors();
    let violations = errors.map(|finding| {
        let rule = "The configuration files describe a working cluster.".to_owned();
        let message = format!("{} ({})", finding.message, finding.location);
        Violation::new(
            Rule::FileError(finding.rule),
            rule,
            Duration::ZERO,
            message,
            ViolationKind::Scenario,
        )
    });
    run.violations.splice(0..0, violations);
    for unknown in &cluster.unknowns {
        let matters = match &unknown.fact {
            Fact::Settings | Fact::Topic(_) => true,
            Fact::Setting(key) => cluster.may_affect_failures(key),
            // A scenario is about the nodes, topics and clients that it names.
            _ => false,
        };
        let reason = InconclusiveKind::UnknownInput.with(unknown.to_string());
        if matters && !run.inconclusive_reasons.contains(&reason) {
            run.inconclusive_reasons.push(reason);
        }
    }
    run.conclude();
}
