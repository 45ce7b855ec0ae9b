//! Reports errors in a cluster's configuration files as violations of a run.

use std::time::Duration;

use cluster::Cluster;
use report::known::ViolationKind;
use report::run::{Run, Violation};

/// Inserts the errors in the cluster's files before all other violations, so that the run cannot
/// pass.
pub fn add_cluster_errors(run: &mut Run, cluster: &Cluster) {
    let errors = cluster.simulated_errors();
    let violations = errors.map(|finding| {
        let rule = "The configuration files describe a working cluster.".to_owned();
        let message = format!("{} ({})", finding.message, finding.location);
        Violation::new(
            finding.rule.to_string(),
            rule,
            Duration::ZERO,
            message,
            ViolationKind::Scenario,
        )
    });
    run.violations.splice(0..0, violations);
    run.conclude();
}
