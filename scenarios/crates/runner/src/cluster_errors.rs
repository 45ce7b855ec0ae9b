//! How errors in a cluster's files affect a run.

use cluster::Cluster;
use report::known::ViolationKind;
use report::run::{Run, Verdict, Violation};

/// Inserts the errors in the cluster's files before all other violations, so that the run cannot
/// pass.
pub fn add_cluster_errors(run: &mut Run, cluster: &Cluster) {
    let errors = cluster.simulated_errors();
    let violations = errors.map(|finding| Violation {
        check: finding.rule.to_owned(),
        property: "The cluster's files describe a cluster that works.".to_owned(),
        at: 0,
        message: format!("{} ({})", finding.message, finding.location),
        kind: ViolationKind::Scenario,
        preceding_steps: Vec::new(),
    });
    run.violations.splice(0..0, violations);
    if !run.violations.is_empty() {
        run.verdict = Verdict::Fail;
    }
}
