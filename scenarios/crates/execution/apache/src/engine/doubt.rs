//! Keeps a limit or failure of the engine from being reported as a result about Kafka.

use machine::Instant;
use report::run::{ExpectationStatus, InconclusiveKind, Run, Violation};
use report::time::Micros;

/// The first moment at which a process could not be simulated, or its activity could not be
/// interpreted. From then on, the history may be wrong.
pub struct Doubt {
    pub since: Instant,
    pub reason: String,
}

impl Doubt {
    /// Makes the run inconclusive, unless an invariant was violated earlier.
    pub fn apply_to(&self, run: &mut Run) {
        // Outages and expectations depend on the whole run, whatever their times are.
        let doubtful = Vec::from_iter(run.violations.extract_if(.., |violation| {
            violation.at.micros() >= self.since.as_micros() || violation.is_expectation()
        }));
        let mut reasons = vec![format!("at {}, {}", self.since, self.reason)];
        if let Some(Violation { invariant, message, .. }) = doubtful.first() {
            reasons.push(format!(
                "this may or may not explain the failure of `{invariant}`: {message}"
            ));
        }
        let reasons = reasons.into_iter().map(|reason| InconclusiveKind::RealCluster.with(reason));
        run.inconclusive_reasons.splice(0..0, reasons);
        for expectation in &mut run.expectations {
            if expectation.status == ExpectationStatus::Violated {
                expectation.status = ExpectationStatus::NotEvaluated;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use report::run::Verdict;

    use super::*;

    #[test]
    fn a_doubt_prevents_a_pass_and_keeps_only_earlier_violations() {
        let verdicts = |source: &str| {
            let scenario = scenario::parse(source, "test").expect("the scenario parses");
            let cluster = scenario.build_cluster(None).expect("the cluster is defined inline");
            let plan = scenario::plan::make_plan(&scenario, &cluster, 1);
            let run = runner::run(&plan, &cluster, &mut runner::RunObserver::default());
            [Instant::ZERO, Instant::ZERO + plan.duration].map(|since| {
                let mut run = run.clone();
                Doubt { since, reason: String::new() }.apply_to(&mut run);
                run.conclude();
                run.verdict
            })
        };
        let passing = include_str!(
            "../../../../../../tests/corpus/real/known/eligible-without-log--control.toml"
        );
        let failing =
            include_str!("../../../../../../tests/corpus/real/known/eligible-without-log.toml");
        assert_eq!(verdicts(passing), [Verdict::Inconclusive; 2]);
        assert_eq!(verdicts(failing), [Verdict::Inconclusive, Verdict::Fail]);
    }
}
