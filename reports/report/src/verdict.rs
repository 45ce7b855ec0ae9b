//! Derives the verdict of a run from its evidence. No other code sets the verdict.

use crate::run::{ExpectationStatus, InconclusiveKind, Run, Verdict};
use crate::style::format_seconds;

impl Run {
    /// Whether the run was stopped at the memory limit. A replay would stop at another time.
    pub fn has_exceeded_memory(&self) -> bool {
        self.inconclusive_reasons.iter().any(|reason| reason.kind == InconclusiveKind::MemoryLimit)
    }

    /// Sets [`Run::verdict`] from the other fields. Call it again after adding evidence.
    ///
    /// A run passes only if it is complete, no invariant was violated, every expectation was
    /// evaluated and met, and no other reason makes it inconclusive. An accepted known issue does
    /// not count as a violation. Missing evidence is added to [`Run::inconclusive_reasons`].
    pub fn conclude(&mut self) {
        let mut missing = Vec::new();
        if !self.is_complete {
            let message = format!("the run was aborted at {}", format_seconds(self.end()));
            missing.push(InconclusiveKind::RunAborted.with(message));
        }

        let mut has_failed = !self.violations.is_empty();
        for expectation in &self.expectations {
            match expectation.status {
                ExpectationStatus::Held => {}
                ExpectationStatus::Violated => has_failed = true,
                ExpectationStatus::NotEvaluated => {
                    let message =
                        format!("`{}`: {}", expectation.condition, expectation.explanation);
                    missing.push(InconclusiveKind::ExpectationNotEvaluated.with(message));
                }
            }
        }

        // An earlier call may have added the same reasons.
        missing.retain(|reason| !self.inconclusive_reasons.contains(reason));
        self.inconclusive_reasons.append(&mut missing);

        self.verdict = if has_failed {
            Verdict::Fail
        } else if self.inconclusive_reasons.is_empty() {
            Verdict::Pass
        } else {
            Verdict::Inconclusive
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::{Expectation, ExpectationKind};

    fn verdict(is_complete: bool, statuses: &[ExpectationStatus]) -> Verdict {
        let expectation = |status: &ExpectationStatus| {
            Expectation::new(ExpectationKind::Condition, "a".into(), *status, "b".into())
        };
        let mut run = Run::new("test".to_owned(), 1);
        run.is_complete = is_complete;
        run.expectations = statuses.iter().map(expectation).collect();
        run.conclude();
        let reasons = run.inconclusive_reasons.clone();
        run.conclude();
        assert_eq!(run.inconclusive_reasons, reasons);
        run.verdict
    }

    #[test]
    fn only_a_complete_run_whose_expectations_held_passes() {
        use ExpectationStatus::{Held, NotEvaluated, Violated};
        assert_eq!(verdict(true, &[Held]), Verdict::Pass);
        assert_eq!(verdict(false, &[Held]), Verdict::Inconclusive);
        assert_eq!(verdict(true, &[Held, NotEvaluated]), Verdict::Inconclusive);
        assert_eq!(verdict(false, &[NotEvaluated, Violated]), Verdict::Fail);
    }
}
