//! Derives verdicts from findings. No other code produces [`Verdict::Pass`].

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::finding::{
    Expectation, ExpectationStatus, InconclusiveKind, InconclusiveReason, Violation,
};
use crate::style::{Paint, format_seconds};

/// The overall result of a run, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Verdict {
    /// No invariant was violated, and all expectations were met.
    Pass,
    /// Nothing failed, but the run deviated from the scenario, or an expectation could not be
    /// evaluated. For example, a step never fired or had no effect.
    Inconclusive,
    /// An invariant was violated, or an expectation was not met.
    Fail,
}

impl Verdict {
    /// A failure outweighs whatever could not be evaluated, and a pass needs neither.
    pub fn of(has_failure: bool, has_unevaluated_part: bool) -> Self {
        if has_failure {
            Self::Fail
        } else if has_unevaluated_part {
            Self::Inconclusive
        } else {
            Self::Pass
        }
    }

    /// Whether this is [`Self::Pass`].
    pub fn is_pass(self) -> bool {
        self == Self::Pass
    }

    /// `PASS`, `INCONCLUSIVE` or `FAIL`.
    pub fn word(self) -> &'static str {
        match self {
            Self::Pass => "PASS",
            Self::Inconclusive => "INCONCLUSIVE",
            Self::Fail => "FAIL",
        }
    }

    /// The colour of the word in a terminal.
    pub fn paint(self) -> Paint {
        match self {
            Self::Pass => Paint::Success,
            Self::Inconclusive => Paint::Warning,
            Self::Fail => Paint::Failure,
        }
    }
}

/// What the cluster's files, an invariant, an expectation, an engine, a guest or an application
/// contributes to the verdict of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Finding {
    /// A violated rule, which fails the run.
    Violation(Violation),
    /// A violation that a known issue caused, and that the scenario accepts.
    Accepted(Violation),
    /// The result of an expectation.
    Expectation(Expectation),
    /// A reason why the run cannot pass.
    Inconclusive(InconclusiveReason),
    /// The engine could not simulate or observe a process, so the history may be wrong from then
    /// on. Only earlier violations still fail the run.
    UnreliableHistory {
        /// The first time at which that happened.
        since: Duration,
        /// What happened, with its time.
        reason: String,
    },
}

/// The verdict of a run, with everything from which it was derived.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Conclusion {
    /// The overall result.
    pub verdict: Verdict,
    /// Whether the run reached the end of its scenario without being aborted.
    #[serde(rename = "complete")]
    pub is_complete: bool,
    /// The violated invariants and unmet expectations that fail the run.
    pub violations: Vec<Violation>,
    /// Violations caused by known issues that the scenario accepts. They do not fail the run.
    pub accepted: Vec<Violation>,
    /// The reasons why the run cannot pass even if it has no violations.
    pub inconclusive_reasons: Vec<InconclusiveReason>,
    /// The result of each expectation.
    pub expectations: Vec<Expectation>,
}

impl Conclusion {
    /// Derives the verdict of a run that ended at `end`.
    ///
    /// A run passes only if it is complete, no rule was violated, every expectation was evaluated
    /// and met, and no other finding makes it inconclusive.
    pub fn of(findings: Vec<Finding>, is_complete: bool, end: Duration) -> Self {
        let mut violations = Vec::new();
        let mut accepted = Vec::new();
        let mut expectations = Vec::new();
        let mut reasons = Vec::new();
        let mut unreliable = Vec::new();
        for finding in findings {
            match finding {
                Finding::Violation(violation) => violations.push(violation),
                Finding::Accepted(violation) => accepted.push(violation),
                Finding::Expectation(expectation) => expectations.push(expectation),
                Finding::Inconclusive(reason) => reasons.push(reason),
                Finding::UnreliableHistory { since, reason } => unreliable.push((since, reason)),
            }
        }

        for (since, reason) in unreliable {
            let mut messages = vec![reason];
            messages.extend(withdraw_failures(since, &mut violations, &mut expectations));
            reasons.splice(
                0..0,
                messages.into_iter().map(|text| InconclusiveKind::RealCluster.with(text)),
            );
        }
        // A missing class stops all processes, which causes the other reasons.
        if reasons.iter().any(|reason| reason.kind == InconclusiveKind::MissingClass) {
            reasons.retain(|reason| reason.kind == InconclusiveKind::MissingClass);
        }

        let mut missing = Vec::new();
        if !is_complete {
            let message = format!("the run was aborted at {}", format_seconds(end));
            missing.push(InconclusiveKind::RunAborted.with(message));
        }
        let mut has_failure = !violations.is_empty();
        for Expectation { status, condition, explanation, .. } in &expectations {
            match status {
                ExpectationStatus::Held => {}
                ExpectationStatus::Violated => has_failure = true,
                ExpectationStatus::NotEvaluated => {
                    let message = format!("`{condition}`: {explanation}");
                    missing.push(InconclusiveKind::ExpectationNotEvaluated.with(message));
                }
            }
        }
        // The findings of an earlier conclusion include these reasons.
        missing.retain(|reason| !reasons.contains(reason));
        reasons.append(&mut missing);

        Self {
            verdict: Verdict::of(has_failure, !reasons.is_empty()),
            is_complete,
            violations,
            accepted,
            inconclusive_reasons: reasons,
            expectations,
        }
    }

    /// Findings that lead to this conclusion.
    pub fn findings(&self) -> Vec<Finding> {
        let mut findings = Vec::from_iter(self.violations.iter().cloned().map(Finding::Violation));
        findings.extend(self.accepted.iter().cloned().map(Finding::Accepted));
        findings.extend(self.expectations.iter().cloned().map(Finding::Expectation));
        findings.extend(self.inconclusive_reasons.iter().cloned().map(Finding::Inconclusive));
        findings
    }

    /// Whether the run was stopped at the memory limit. A replay would stop at another time.
    pub fn has_exceeded_memory(&self) -> bool {
        self.inconclusive_reasons.iter().any(|reason| reason.kind == InconclusiveKind::MemoryLimit)
    }
}

/// Removes the failures that depend on the history from `since` on, and describes the first.
fn withdraw_failures(
    since: Duration,
    violations: &mut Vec<Violation>,
    expectations: &mut [Expectation],
) -> Option<String> {
    // Outages and expectations depend on the whole run, whatever their times are.
    for expectation in expectations {
        if expectation.status == ExpectationStatus::Violated {
            expectation.status = ExpectationStatus::NotEvaluated;
        }
    }
    let withdrawn = Vec::from_iter(violations.extract_if(.., |violation| {
        !violation.is_file_error() && (violation.at >= since || violation.is_expectation())
    }));
    let Violation { invariant, message, .. } = withdrawn.first()?;
    Some(format!("this may or may not explain the failure of `{invariant}`: {message}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::finding::ExpectationKind;
    use crate::finding_code::FindingCode;
    use crate::known::ViolationKind;
    use crate::rule::Rule;

    fn verdict(is_complete: bool, findings: &[Finding]) -> Verdict {
        let conclusion = Conclusion::of(findings.to_vec(), is_complete, Duration::ZERO);
        assert_eq!(Conclusion::of(conclusion.findings(), is_complete, Duration::ZERO), conclusion);
        conclusion.verdict
    }

    fn expectation(status: ExpectationStatus) -> Finding {
        let kind = ExpectationKind::Condition;
        Finding::Expectation(Expectation::new(kind, "a".into(), status, "b".into()))
    }

    fn violation(rule: Rule, seconds: u64) -> Finding {
        let (at, kind) = (Duration::from_secs(seconds), ViolationKind::Scenario);
        Finding::Violation(Violation::new(rule, String::new(), at, String::new(), kind))
    }

    #[test]
    fn only_a_complete_run_whose_expectations_held_passes() {
        use ExpectationStatus::{Held, NotEvaluated, Violated};
        assert_eq!(verdict(true, &[Held].map(expectation)), Verdict::Pass);
        assert_eq!(verdict(false, &[Held].map(expectation)), Verdict::Inconclusive);
        assert_eq!(verdict(true, &[Held, NotEvaluated].map(expectation)), Verdict::Inconclusive);
        assert_eq!(verdict(false, &[NotEvaluated, Violated].map(expectation)), Verdict::Fail);
    }

    #[test]
    fn an_unreliable_history_prevents_a_pass_and_keeps_only_earlier_violations() {
        let since = |seconds| Finding::UnreliableHistory {
            since: Duration::from_secs(seconds),
            reason: String::new(),
        };
        let unmet = expectation(ExpectationStatus::Violated);
        for finding in [violation(Rule::LeaderInIsr, 5), violation(Rule::Outage, 1), unmet] {
            assert_eq!(verdict(true, &[finding, since(5)]), Verdict::Inconclusive);
        }
        assert_eq!(verdict(true, &[since(5)]), Verdict::Inconclusive);
        assert_eq!(verdict(true, &[violation(Rule::LeaderInIsr, 4), since(5)]), Verdict::Fail);
        let file_error = violation(Rule::FileError(FindingCode::AdvertisedLocalhost), 0);
        assert_eq!(verdict(true, &[file_error, since(0)]), Verdict::Fail);
    }
}
