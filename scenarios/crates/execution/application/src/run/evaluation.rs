//! Decides whether a finished run can be evaluated, and turns the application's results into
//! violations and inconclusive reasons.

use invariants::InvariantFailure;
use kafka_client::cluster_contents::Visibility;
use kafka_wire::id::Offset;
use kafka_wire::topic_names;
use locales::Message;
use report::failure_id::FailureReason;
use report::rule::Rule;
use report::run::InconclusiveKind;
use runner::user_code::{FinishedRun, UserCodeResults};

use super::ApplicationRun;
use crate::observation::Observation;
use crate::verdict::{self, RunEnd};

impl ApplicationRun {
    /// Collects the results after the application's topics have been read back. The error is the
    /// reason why the application cannot be evaluated.
    pub(super) fn observe(&self, end: &FinishedRun<'_>) -> Result<Observation, String> {
        let phases = self.phases.borrow();
        let application = &self.setup.application;
        let name = &application.name;
        if let Some(doubt) = &end.doubt {
            return Err(format!("{name} was not evaluated, because {doubt}"));
        }

        let journal = self.setup.journal.borrow();
        if let Some(problem) = journal.problem.as_ref().or(phases.problem.as_ref()) {
            if journal.has_escaped {
                return Err(format!("{name} {problem}. {}", verdict::REAL_CLOCK_HINT));
            }
            return Err(format!("{name} {problem}"));
        }

        let Some(logs) = end.logs.filter(|_| phases.is_done()) else {
            return Err(format!("{name} was not evaluated because of an earlier failure"));
        };
        if application.input.topic.is_some() && phases.offered == 0 {
            return Err("the final input records could not be produced".to_owned());
        }

        let load = self.setup.http_load.borrow();
        if application.input.http.is_some() && load.accepted.is_empty() && !self.is_faulted(end) {
            let response = load.last_error.as_deref().unwrap_or("none");
            return Err(format!("{name} accepted no request. Its last response: {response}"));
        }

        let partitions =
            end.deployment.history.kafka.partitions.iter().map(|partition| &partition.name);
        for partition in partitions.filter(|name| self.setup.uses_topic(&name.topic)) {
            let Some(read) = logs.get(partition) else {
                return Err(format!("{partition} could not be read back"));
            };
            if read.batches.iter().any(|batch| batch.visibility == Visibility::Unstable) {
                return Err(format!("a transaction in {partition} never completed"));
            }
            if Offset(read.batches.iter().map(|batch| i64::from(batch.records)).sum()) != read.end {
                return Err(format!(
                    "retention or compaction removed records from {partition}. If the application \
                     sets their timestamps, note that the simulated date is 1 January 2024"
                ));
            }
        }
        // A `results` command can give up, which writes to the journal.
        drop((journal, load));
        Observation::read(&self.setup, logs)
    }

    fn is_faulted(&self, end: &FinishedRun<'_>) -> bool {
        !end.steps.is_empty() || !self.setup.journal.borrow().calls.injected.is_empty()
    }

    fn missing_topics(&self) -> Vec<String> {
        let client = &self.setup.journal.borrow().client;
        let missing = client.topics.difference(&client.created_topics).filter(|name| {
            !name.is_empty()
                && name.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c))
                && !topic_names::is_internal(name)
                && self.cluster.topics.iter().all(|topic| topic.name != **name)
        });
        missing.cloned().collect()
    }

    pub(super) fn results(&self, end: &FinishedRun<'_>) -> UserCodeResults {
        let missing_topics = self.missing_topics();
        let mut expected = None;
        let observation = self.observe(end).and_then(|observation| {
            if self.options.needs_all_topics && !missing_topics.is_empty() {
                return Err("the cluster lacks some topics".to_owned());
            }
            if self.setup.application.has_input() {
                expected = Some(self.expected_for(&observation, end)?);
            }
            Ok(observation)
        });

        let phases = self.phases.borrow();
        let ending = RunEnd {
            observation: observation.as_ref(),
            expected: expected.as_deref(),
            is_faulted: self.is_faulted(end),
            has_stalled: phases.has_stalled,
            blocker: phases.blocker.clone(),
        };
        let mut output_verdict = verdict::evaluate(&self.setup, &ending);
        if let Some(why) = self.setup.interruption.get() {
            // A cancelled script may have caused any finding, so only the description is kept.
            let ending = RunEnd { observation: Err(why), ..ending };
            return UserCodeResults {
                violations: Vec::new(),
                inconclusive: vec![InconclusiveKind::Cancelled.with(why.clone())],
                report: Some(Box::new(verdict::evaluate(&self.setup, &ending).report)),
            };
        }
        for fault in &self.setup.journal.borrow().calls.pending {
            output_verdict.inconclusive.push(format!("the call was never made: {fault}"));
        }

        // A stall or a crash loop is explained by the last lines instead.
        if let Some((invariant, _)) = output_verdict.violations.first()
            && invariant.id != Rule::ApplicationRecovers
        {
            let call_at = self.setup.journal.borrow().calls.injected.first().map(|fault| fault.at);
            let call_at = call_at.map(|at| report::time::duration(at.as_micros()));
            output_verdict.report.excerpt_from = call_at.or(end.steps.first().map(|step| step.at));
        }

        output_verdict.report.client.missing_topics = missing_topics;

        let violations = output_verdict.violations.into_iter().map(|(invariant, message)| {
            InvariantFailure::new(invariant, FailureReason::default(), Message::Verbatim(message))
        });
        let reasons = output_verdict.inconclusive.into_iter();
        let reasons = reasons.map(|message| InconclusiveKind::Application.with(message));
        let gaps = output_verdict.contract_gaps.into_iter();
        let gaps = gaps.map(|message| InconclusiveKind::Contract.with(message));
        UserCodeResults {
            violations: violations.collect(),
            inconclusive: reasons.chain(gaps).collect(),
            report: Some(Box::new(output_verdict.report)),
        }
    }
}
