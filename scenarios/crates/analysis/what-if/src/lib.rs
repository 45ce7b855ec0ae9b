//! Answers what-if questions about a cluster ("what if I lose zk-2 and zk-3?") by generating and
//! running a scenario.
//!
//! ```text
//! Question, SourceCluster ──► Experiment ──► scenario ──► runs ──► Measurement
//! Measurement ─┬─► Answer
//!              └─► expectations ──► the saved scenario
//! ```
//!
//! The scenario first runs without expectations, with several seeds. The measurements provide both
//! the answer and the expectations of the generated scenario. This scenario is then run once more,
//! to verify that it passes.
//!
//! Questions about many failures or a large cluster go to a [`ToleranceAnalyzer`], which runs such
//! experiments on a scaled-down cluster. In this crate, a *loss* is a set of nodes that fail
//! together.
//!
//! The analyzer groups equivalent nodes, failures and partitions (`tolerance/kinds.rs`), simulates
//! a scaled-down cluster for each group of failures (`tolerance/reduced.rs`), and scales the
//! results up (`tolerance/tally.rs`). The number of runs therefore does not grow with the cluster.
//! The result is plain data ([`matrix`]), from which the verdict, the HTML report and the CI gate
//! are derived. Fixes are verified by applying them to the cluster and analysing it again.

mod answer;
mod capacity;
mod error;
mod expected_bounds;
mod experiment;
mod file_errors;
mod generator;
pub mod matrix;
mod measurement;
mod outages;
mod question;

mod source;
#[cfg(test)]
mod tests;
mod text;
mod tolerance;
mod whole_runs;

use std::path::Path;

use cluster::Cluster;
use explore::diagnosis;
use history::{History, NodeEvent};
use kafka_client::event::KafkaClientEvent;
use kafka_wire::topic_names::{CONSUMER_OFFSETS, TRANSACTION_STATE};
use machine::{Duration, Instant, SortedMap};
use render::{diagnosis_rows, incidents};
use report::finding_code::FindingCode;
use report::run::{Run, Verdict};
use runner::{Case, RunObserver};
use scenario::record;
use scenario::selector::Selector;
use scenario::{Scenario, ScenarioError, ScenarioNames, plan};

pub use answer::{Answer, CoordinatorEffect, NodeLoss, RecordCounts};
pub use capacity::{CapacityInputs, LoadModel, MoveEstimate, WriteRate};
pub use error::WhatIfError;
pub use file_errors::FileErrors;
pub use outages::{AffectedPartitions, ClientWork, OperationOutage};
pub use question::{FailureMode, Question, TopicSpec, parse_acks, parse_duration};
pub use source::{SourceCluster, read_source, source_of_files, source_of_toml};
pub use tolerance::{
    OnRunsFinished, ScaleModel, StandIn, ToleranceAnalyzer, ToleranceOptions, drain_brokers,
    fill_brokers, needs_tolerance,
};
pub use whole_runs::{WholeRun, run_whole, run_worst_cases};

use experiment::{Experiment, LostNodes};
use generator::Expected;
use measurement::Measurement;

/// The default seeds for a fault-tolerance analysis.
pub const TOLERANCE_SEEDS: std::ops::RangeInclusive<u64> = 1..=2;

/// The replication lag used to measure how many records acks=1 may lose.
pub const FOLLOWERS_BEHIND: Duration = Duration::from_secs(5);

/// Answers a question about a cluster. The generated scenario is called `name` and will be stored
/// in `directory`.
///
/// # Errors
/// The question is invalid for this cluster.
pub fn answer(
    question: &Question,
    source: &SourceCluster,
    directory: &Path,
    name: &str,
) -> Result<Answer, WhatIfError> {
    let runner = QuestionRunner { source, directory, name };
    let first = *question.seeds.start();
    let (experiment, runs) = runner.run_all(question)?;
    let mut answer = Answer::new(question, source, &experiment, &runs);

    if answer.records.is_at_risk && question.followers_behind.is_none() {
        let behind = Question { followers_behind: Some(FOLLOWERS_BEHIND), ..question.clone() };
        let experiment = runner.experiment(&behind, false)?;
        let measurement = runner.measure(&behind, &experiment, first)?;
        answer.records.lost_if_behind = Some(measurement.lost.values().sum());
    }

    runner.add_coordinators(question, &mut answer)?;
    runner.add_restart_of_pods(question, &experiment, &mut answer)?;

    // Turn the measurements into expectations, and check that the scenario meets them.
    let mut expected = expected_bounds::expected(question, &experiment, &runs);
    expected.description = answer.question_text();
    let (mut scenario, cluster) = runner.scenario(question, &experiment, &expected)?;
    scenario.seed = if first == 1 { None } else { Some(first) };
    answer.parsed = scenario.clone();

    let partitions: i32 = experiment.topics.iter().map(|tested| tested.topic.partitions).sum();
    let case = Case::new(&scenario, &cluster, first);
    let mut run = if partitions > tolerance::FULL_PARTITIONS_MAX {
        // A scenario this large would take too long to rerun for each mitigation.
        case.run()
    } else {
        diagnosis::run(&case, &mut RunObserver::default())
    };

    // `run` covers only the first seed.
    let has_failed = runs.iter().any(|run| !run.violations.is_empty());
    answer.verdict = run.verdict.max(Verdict::of(has_failed, !answer.never_started.is_empty()));
    let lost_quorum = run.impact.quorum_outages.iter().find(|outage| !outage.voters.could_elect);
    answer.quorum = lost_quorum.map(incidents::quorum_outage);
    if run.impact.margin.voters == Some(0) {
        answer.quorum = Some("it has no voter to spare, so one more failure loses it".to_owned());
    }
    // A mitigation names the client whose outage it shortens.
    for outage in &mut run.impact.outages {
        outage.client = experiment.describe_client(&outage.client);
    }
    answer.has_placeholders = answer.verdict == Verdict::Inconclusive
        && cluster.findings.iter().any(|finding| finding.rule == FindingCode::UnknownValue);
    if let Some(main) = run.diagnoses.first().filter(|_| !answer.has_placeholders) {
        answer.mitigations = main
            .mitigations()
            .map(|experiment| diagnosis_rows::experiment_text(experiment, main, &run))
            .collect();
    }

    // The fingerprint lets a replay detect that the files now describe a different cluster.
    let scenario = record::saved(scenario, &cluster, first, Some(run.fingerprint), None);
    answer.scenario =
        format!("{}{}", answer.as_comment(&question.command_line), scenario.to_toml());
    Ok(answer)
}

/// Generates and runs the scenarios for a question.
struct QuestionRunner<'q> {
    source: &'q SourceCluster,
    directory: &'q Path,
    name: &'q str,
}

impl QuestionRunner<'_> {
    /// Runs the experiment with all seeds.
    fn run_all(&self, question: &Question) -> Result<(Experiment, Vec<Measurement>), WhatIfError> {
        let mut seeds = question.seeds.clone();
        let first = seeds.next().unwrap_or_default();
        let mut experiment = self.experiment(question, false)?;
        let mut runs = vec![self.measure(question, &experiment, first)?];

        let has_started =
            experiment.topics.iter().any(|topic| runs[0].started_clients.contains(&topic.producer));
        if !experiment.topics.is_empty() && !has_started {
            // Some brokers did not start, and the setup waited for them. Retry with a later first
            // failure.
            experiment = self.experiment(question, true)?;
            runs = vec![self.measure(question, &experiment, first)?];
        }

        for seed in seeds {
            runs.push(self.measure(question, &experiment, seed)?);
        }
        Ok((experiment, runs))
    }

    /// Adds the impact on consumer groups and transactions. All nodes fail simultaneously, except
    /// in a rolling restart.
    fn add_coordinators(
        &self,
        question: &Question,
        answer: &mut Answer,
    ) -> Result<(), WhatIfError> {
        let mut choices = match &answer.losses[..] {
            // A selector may match different nodes with each seed.
            [only] => only.matches.clone(),
            losses => vec![losses.iter().flat_map(|loss| &loss.nodes).cloned().collect()],
        };
        choices.retain(|nodes| !nodes.is_empty());
        let cluster = &self.source.cluster;
        if choices.is_empty() || cluster.brokers.is_empty() || cluster.is_migrating() {
            return Ok(());
        }

        let topics = vec![CONSUMER_OFFSETS.to_owned(), TRANSACTION_STATE.to_owned()];
        let options = ToleranceOptions { topics, ..ToleranceOptions::default() };
        let first = *question.seeds.start();
        let question = Question { seeds: first..=first, ..question.clone() };
        let tolerance = ToleranceAnalyzer::new(&question, &options, &|_, _| {})
            .tolerance_nodes(self.source, &choices)?;
        answer.coordinators =
            tolerance.rows.iter().map(|row| CoordinatorEffect::of(row, &tolerance)).collect();
        Ok(())
    }

    /// If the killed nodes are pods, also measures the outcome when Kubernetes restarts them.
    fn add_restart_of_pods(
        &self,
        question: &Question,
        experiment: &Experiment,
        answer: &mut Answer,
    ) -> Result<(), WhatIfError> {
        let cluster = &self.source.cluster;
        let [loss] = &answer.losses[..] else { return Ok(()) };
        let pods: Option<Vec<_>> =
            loss.nodes.iter().map(|node| cluster.container_of(node)?.pod).collect();
        let Some(pods) = pods else { return Ok(()) };
        let is_of_processes = question.how == FailureMode::Kill
            && !experiment.losses[0].nodes.selector().is_some_and(|nodes| nodes.names_hosts());
        if pods.is_empty() || !is_of_processes || question.nodes_return() {
            return Ok(());
        }

        let keep_data = pods.iter().all(|pod| pod.keeps_data);
        let how = if keep_data { FailureMode::Kill } else { FailureMode::Wipe };
        let question =
            Question { how, return_after: Some(question::POD_RESTART_AFTER), ..question.clone() };
        let (experiment, runs) = self.run_all(&question)?;
        let summary = Answer::new(&question, self.source, &experiment, &runs).summary();

        let disk = if keep_data { "with its disk" } else { "without its data" };
        answer.with_restart_of_pods = Some(format!(
            "if its machine is still up, Kubernetes restarts the pod after about {}, {disk}. In \
             that case: {summary}",
            question::POD_RESTART_AFTER
        ));
        Ok(())
    }

    fn experiment(&self, question: &Question, is_late: bool) -> Result<Experiment, WhatIfError> {
        let cluster = &self.source.cluster;
        if question.how != FailureMode::Restart {
            return Experiment::new(question, cluster, &[], is_late);
        }
        if question.return_after.is_some() {
            return Err(WhatIfError::ReturnInRollingRestart);
        }

        let (names, selectors) = self.selectors(question)?;
        let mut restarted = Vec::new();
        for (selector, text) in selectors.iter().zip(&question.lose) {
            let Some(nodes) = names.static_nodes(selector) else {
                return Err(WhatIfError::DynamicSelectorInRollingRestart {
                    selector: text.clone(),
                });
            };
            // Nodes in combined mode are listed both as servers and as brokers.
            let servers = names.servers.iter().filter(|node| !names.brokers.contains(node));
            let in_order = servers.chain(&names.brokers);
            restarted.extend(in_order.filter(|node| nodes.contains(node)).cloned());
        }
        Experiment::new(question, cluster, &restarted, is_late)
    }

    /// The parsed selectors of the failing nodes, and the names that they may refer to.
    fn selectors(
        &self,
        question: &Question,
    ) -> Result<(ScenarioNames, Vec<Selector>), WhatIfError> {
        let question = Question { how: FailureMode::Stop, return_after: None, ..question.clone() };
        let experiment = Experiment::new(&question, &self.source.cluster, &[], false)?;
        let (scenario, cluster) = self.scenario(&question, &experiment, &Expected::default())?;
        let selectors = experiment
            .losses
            .iter()
            .map(|loss| loss.nodes.selector())
            .map(|nodes| nodes.unwrap_or(Selector::NOBODY));
        Ok((ScenarioNames::new(&scenario, &cluster), selectors.collect()))
    }

    /// Generates and validates the scenario, and returns it with its cluster. Selector errors point
    /// to the command-line option.
    fn scenario(
        &self,
        question: &Question,
        experiment: &Experiment,
        expected: &Expected,
    ) -> Result<(Scenario, Cluster), ScenarioError> {
        let Self { name, directory, source } = *self;
        let scenario =
            generator::generate(name, directory, question, source, experiment, expected)?;
        let cluster = scenario.build_cluster(source.imported.clone());
        let cluster = cluster.expect("a cluster without files is defined inline in the scenario");

        let problems = scenario.check(&cluster);
        if problems.is_empty() {
            return Ok((scenario, cluster));
        }

        // Prefer an error that points at the user's selector to one in the generated scenario.
        for loss in &experiment.losses {
            if let LostNodes::Written(_, selector) = &loss.nodes {
                selector.check(&scenario, &cluster)?;
            }
        }
        Err(problems.into())
    }

    /// Runs the scenario without expectations and measures it.
    fn measure(
        &self,
        question: &Question,
        experiment: &Experiment,
        seed: u64,
    ) -> Result<Measurement, ScenarioError> {
        let (scenario, cluster) =
            self.scenario(question, experiment, &Expected::every_loss(experiment))?;
        let plan = plan::make_plan(&scenario, &cluster, seed);

        let mut commits: SortedMap<String, Vec<Instant>> = SortedMap::new();
        let mut on_event = |client: &str, event: &NodeEvent, history: &History| {
            if let NodeEvent::KafkaClient(
                KafkaClientEvent::CommitAcknowledged | KafkaClientEvent::TransactionEnded { .. },
            ) = event
            {
                commits.entry(client.to_owned()).or_default().push(history.now);
            }
        };

        let mut observer = RunObserver { on_event: Some(&mut on_event), ..RunObserver::default() };
        let (run, deployment) = Case::of_plan(plan, &cluster)
            .ignoring_cluster_files()
            .run_for_final_state(&mut observer);
        Ok(Measurement { commits, ..Measurement::new(experiment, &run, &deployment) })
    }
}

/// Replays the scenario of an answer with the given seed, to build a report.
pub fn run_answer(
    answer: &Answer,
    source: &SourceCluster,
    seed: u64,
    reproduce_command: String,
) -> Run {
    let cluster = answer.parsed.build_cluster(source.imported.clone());
    let cluster = cluster.expect("a cluster without files is defined inline in the scenario");
    let case = Case::new(&answer.parsed, &cluster, seed);
    let observer = RunObserver { reproduce_command, ..RunObserver::default() };
    diagnosis::run(&case, &mut observer.with_report(case.plan()))
}

/// The default scenario name for a question, such as `lose-zk-2-zk-3`.
pub fn scenario_name(question: &Question) -> String {
    let words = format!("lose {}", question.lose.join(" then ")).to_lowercase();
    words
        .split(|letter: char| !letter.is_ascii_alphanumeric())
        .filter(|word| !word.is_empty())
        .take(12)
        .collect::<Vec<_>>()
        .join("-")
}
