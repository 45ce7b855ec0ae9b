//! Short descriptions of a run, for snapshots and assertion messages.

use std::collections::BTreeSet;
use std::fmt;

use crate::run::{ExpectationStatus, Run, Violation};

impl Run {
    /// A few lines for a snapshot test. They contain no fingerprint, measured time, count or path,
    /// so they only change if the kind of result does.
    ///
    /// ```text
    /// PASS
    /// violations: none
    /// met: finally zk.quorum
    /// outages: KRaft quorum, produce(shop)
    /// lost: none
    /// duplicated: no
    /// ```
    pub fn summary(&self) -> String {
        let mut lines = vec![self.verdict.word().to_owned()];
        lines.push(list("violations", self.violations.iter().map(violation_name)));
        if !self.accepted.is_empty() {
            lines.push(list("accepted", self.accepted.iter().map(violation_name)));
        }
        for expectation in &self.expectations {
            let status = match expectation.status {
                ExpectationStatus::Held => "met",
                ExpectationStatus::Violated => "not met",
                ExpectationStatus::NotEvaluated => "not evaluated",
            };
            lines.push(format!("{status}: {}", expectation.condition));
        }

        let impact = &self.impact;
        lines.push(list("outages", impact.incidents().filter_map(|incident| incident.unavailable)));

        let mut lost: Vec<_> = impact.lost.iter().map(|loss| loss.topic.clone()).collect();
        lost.extend(impact.never_stored.keys().chain(&impact.lost_old_data).cloned());
        lost.extend(impact.may_have_lost.iter().map(|partition| format!("possibly {partition}")));
        if impact.had_log_gap {
            lost.push("possibly records in a gap between segments".to_owned());
        }
        if impact.lost_metadata {
            lost.push("cluster metadata".to_owned());
        }
        lines.push(list("lost", lost));
        let has_duplicates = impact.duplicated > 0 || impact.redelivered > 0;
        lines.push(format!("duplicated: {}", if has_duplicates { "yes" } else { "no" }));
        lines.join("\n")
    }
}

/// The identity of a violation without its reason, which is usually a line of our source code.
fn violation_name(violation: &Violation) -> String {
    match violation.kind.known() {
        Some(issue) => format!("{} ({})", violation.invariant, issue.name),
        None => violation.invariant.to_string(),
    }
}

/// A line with the distinct items, sorted.
fn list(label: &str, items: impl IntoIterator<Item = String>) -> String {
    let items = Vec::from_iter(BTreeSet::from_iter(items));
    if items.is_empty() {
        format!("{label}: none")
    } else {
        format!("{label}: {}", items.join(", "))
    }
}

/// Shows only the verdict and its reasons. [`Run::to_json`] has the details.
impl fmt::Debug for Run {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let violations = Vec::from_iter(self.violations.iter().map(|violation| &violation.message));
        f.debug_struct("Run")
            .field("scenario", &self.scenario)
            .field("seed", &self.seed)
            .field("verdict", &self.verdict)
            .field("fingerprint", &self.fingerprint)
            .field("violations", &violations)
            .field("inconclusive_reasons", &self.inconclusive_reasons)
            .finish_non_exhaustive()
    }
}
