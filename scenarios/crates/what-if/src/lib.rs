//! Answers questions about a cluster ("what if I lose zk-2 and zk-3?") by generating and running a
//! scenario.
//!
//! ```text
//! Question, SourceCluster ──► Experiment ──► scenario ──► runs ──► Measurement
//! Measurement ─┬─► Answer
//!              └─► expectations ──► the scenario to keep
//! ```
//!
//! The scenario first runs without expectations, with several seeds. The measurements become the
//! answer, and the expectations of the generated scenario. This scenario is then run once more, to
//! verify that it passes.
//!
//! Questions about many losses or a large cluster are answered by a [`Surveyor`], which runs such
//! experiments on a reduced cluster.
//!
//! It groups equivalent nodes, losses and partitions (`survey/kinds.rs`), simulates a reduced
//! cluster for each group of losses (`survey/reduced.rs`), and multiplies the results
//! (`survey/tally.rs`). The number of runs therefore does not grow with the cluster. The result is
//! plain data ([`matrix`]), from which the verdict, the page and the CI gate are derived. A fix
//! changes the cluster, which is then analysed again.

mod answer;

mod expected_bounds;
mod experiment;
mod generator;
mod interruptions;
pub mod matrix;
mod measurement;
mod question;

mod source;
mod survey;
#[cfg(test)]
mod tests;
mod text;

use std::path::Path;

use cluster::Cluster;
use explore::diagnosis;
use history::{History, NodeEvent};
use kafka_client::event::KafkaClientEvent;
use kafka_wire::topic_names::{CONSUMER_OFFSETS, TRANSACTION_STATE};
use machine::{Duration, Instant, SortedMap};
use report::diagnosis::{Diagnosis, Subject};
use report::run::{Run, Verdict};
use runner::check_list::PANIC;
use runner::{RunObserver, add_cluster_errors};
use scenario::selector::Selector;
use scenario::{Scenario, ScenarioError, ScenarioNames, plan};

pub use answer::{Answer, CoordinatorEffect, NodeLoss, RecordCounts};
pub use interruptions::{AffectedPartitions, ClientWork, Interruption};
pub use question::{FailureMode, Question, TopicSpec, parse_acks, parse_duration};
pub use report::diagnosis::DecidingSetting;
pub use source::{SourceCluster, read_source, source_of_files, source_of_toml};
pub use survey::{Progress, SurveyOptions, Surveyor, needs_survey};

use experiment::{Experiment, LostNodes, TestTopic};
use generator::Expected;
use measurement::Measurement;

/// The seeds of a table of losses, unless others are asked for.
pub const SURVEY_SEEDS: std::ops::RangeInclusive<u64> = 1..=2;

/// The replication lag used to measure how many records acks=1 may lose.
pub const FOLLOWERS_BEHIND: Duration = Duration::from_secs(5);

/// Answers a question about a cluster. The generated scenario is called `name` and will be stored
/// in `folder`.
///
/// # Errors
/// The question is invalid for this cluster.
pub fn answer(
    question: &Question,
    source: &SourceCluster,
    folder: &Path,
    name: &str,
) -> Result<Answer, ScenarioError> {
    let runner = QuestionRunner { source, folder, name };
    let first = *question.seeds.start();
    let (experiment, runs) = runner.run_all(question)?;
    let mut answer = Answer::new(question, &source.cluster, &experiment, &runs);
    if answer.records.is_at_risk && question.followers_behind.is_none() {
        let behind = Question { followers_behind: Some(FOLLOWERS_BEHIND), ..question.clone() };
        let experiment = runner.experiment(&behind, false)?;
        let measurement = runner.measure(&behind, &experiment, first)?;
        answer.records.lost_if_behind = Some(measurement.lost.values().sum());
    }
    runner.add_coordinators(question, &mut answer)?;
    runner.add_restart_of_pods(question, &experiment, &mut answer)?;
    let mut expected = expected_bounds::expected(question, &experiment, &runs);
    expected.about = answer.question_text();
    let (mut script, cluster) = runner.scenario(question, &experiment, &expected)?;
    script.seed = Some(first).filter(|seed| *seed != 1);
    answer.script = script.clone();
    let partitions: i32 = experiment.topics.iter().map(|tested| tested.topic.partitions).sum();
    if partitions > survey::FULL_PARTITIONS_MAX {
        // It takes too long to run such a scenario again, and once more for each remedy.
        let has_failed = runs.iter().any(|run| !run.violations.is_empty());
        answer.verdict = if has_failed { Verdict::Fail } else { Verdict::Pass };
        answer.scenario =
            format!("{}{}", answer.as_comment(&question.command_line), script.to_toml());
        return Ok(answer);
    }

    let plan = plan::make_plan(&script, &cluster, first);
    let mut run = diagnosis::run(&plan, &cluster, &mut RunObserver::default());
    add_cluster_errors(&mut run, &cluster);
    // A run that an assertion has ended has measured nothing.
    let has_panicked =
        runs.iter().flat_map(|run| &run.violations).any(|one| one.check == PANIC.name);
    answer.verdict = if has_panicked { Verdict::Fail } else { run.verdict };
    remove_refuted_settings(&mut answer, &run.diagnoses);
    let main = run.main_subject().and_then(|subject| run.diagnosis(subject));
    if let Some(Diagnosis { subject: Subject::Outage(index), remedies, .. }) = main {
        answer.remedies.clone_from(remedies);
        answer.remedied_topic.clone_from(&run.impact.outages[*index].topic);
    }
    // A replay then notices if the files give another cluster.
    let script = Scenario { seed: Some(first), fingerprint: Some(run.fingerprint), ..script };
    answer.scenario = format!("{}{}", answer.as_comment(&question.command_line), script.to_toml());
    Ok(answer)
}

/// Removes the settings whose change has left every outage as it was.
fn remove_refuted_settings(answer: &mut Answer, diagnoses: &[Diagnosis]) {
    let rules = || diagnoses.iter().flat_map(|it| &it.reasons).map(|reason| &reason.rule);
    let removed = answer.deciding_settings.extract_if(.., |named| {
        diagnoses.iter().any(|it| it.refuted_settings.contains(&named.setting))
            && rules().all(|rule| rule.setting != named.setting)
    });
    if removed.count() > 0 && answer.deciding_settings.is_empty() {
        answer.deciding_settings.extend(rules().next().cloned());
    }
}

/// A question with its context.
struct QuestionRunner<'q> {
    source: &'q SourceCluster,
    folder: &'q Path,
    name: &'q str,
}

impl QuestionRunner<'_> {
    /// Runs the experiment with all seeds.
    fn run_all(
        &self,
        question: &Question,
    ) -> Result<(Experiment, Vec<Measurement>), ScenarioError> {
        let mut seeds = question.seeds.clone();
        let first = seeds.next().unwrap_or_default();
        let mut experiment = self.experiment(question, false)?;
        let mut runs = vec![self.measure(question, &experiment, first)?];
        let has_started = |topic: &TestTopic| runs[0].started_clients.contains(&topic.producer);
        if !experiment.topics.is_empty() && !experiment.topics.iter().any(has_started) {
            // Some brokers did not start, and the setup waited for them: repeat with a later first
            // loss.
            experiment = self.experiment(question, true)?;
            runs = vec![self.measure(question, &experiment, first)?];
        }
        for seed in seeds {
            runs.push(self.measure(question, &experiment, seed)?);
        }
        Ok((experiment, runs))
    }

    /// Adds what the loss does to consumer groups and transactions. All nodes are lost at once,
    /// except in a rolling restart.
    fn add_coordinators(
        &self,
        question: &Question,
        answer: &mut Answer,
    ) -> Result<(), ScenarioError> {
        let all_lost = answer.losses.iter().flat_map(|loss| &loss.nodes);
        let mut choices = vec![all_lost.cloned().collect::<Vec<_>>()];
        if let [only] = &answer.losses[..] {
            choices.clone_from(&only.matches);
        }
        choices.retain(|nodes| !nodes.is_empty());
        let cluster = &self.source.cluster;
        if choices.is_empty() || cluster.brokers.is_empty() || cluster.is_migrating() {
            return Ok(());
        }
        let topics = vec![CONSUMER_OFFSETS.to_owned(), TRANSACTION_STATE.to_owned()];
        let options = SurveyOptions { topics, ..SurveyOptions::default() };
        let first = *question.seeds.start();
        let question = Question { seeds: first..=first, ..question.clone() };
        let survey =
            Surveyor::new(&question, &options, &|_, _| {}).survey_nodes(self.source, &choices)?;
        answer.coordinators =
            survey.rows.iter().map(|row| CoordinatorEffect::of(row, &survey)).collect();
        Ok(())
    }

    /// Kubernetes starts a pod again whose process was killed, so that is measured too.
    fn add_restart_of_pods(
        &self,
        question: &Question,
        experiment: &Experiment,
        answer: &mut Answer,
    ) -> Result<(), ScenarioError> {
        let cluster = &self.source.cluster;
        let [loss] = &answer.losses[..] else { return Ok(()) };
        let pods: Option<Vec<_>> =
            loss.nodes.iter().map(|node| cluster.container_of(node)?.pod).collect();
        let is_of_processes = question.how == FailureMode::Kill
            && !experiment.losses[0].nodes.selector().is_some_and(|nodes| nodes.names_hosts());
        let Some(pods) =
            pods.filter(|pods| !pods.is_empty() && is_of_processes && !question.nodes_return())
        else {
            return Ok(());
        };
        let keep_data = pods.iter().all(|pod| pod.keeps_data);
        let how = if keep_data { FailureMode::Kill } else { FailureMode::Wipe };
        let question =
            Question { how, return_after: Some(question::POD_RESTART_AFTER), ..question.clone() };
        let (experiment, runs) = self.run_all(&question)?;
        let summary = Answer::new(&question, cluster, &experiment, &runs).summary();
        let disk = if keep_data { "with its disk" } else { "without its data" };
        answer.with_restart_of_pods = Some(format!(
            "as long as its machine is there, Kubernetes starts a pod again after about {}, \
             {disk}. Then: {summary}",
            question::POD_RESTART_AFTER
        ));
        Ok(())
    }

    fn experiment(&self, question: &Question, is_late: bool) -> Result<Experiment, ScenarioError> {
        let cluster = &self.source.cluster;
        if question.how != FailureMode::Restart {
            return Experiment::new(question, cluster, &[], is_late);
        }
        if question.return_after.is_some() {
            let message = "restarted nodes come back by themselves";
            return Err(ScenarioError::new("--back", message, "leave --back out"));
        }
        let (names, selectors) = self.selectors(question)?;
        let mut restarted = Vec::new();
        for (selector, text) in selectors.iter().zip(&question.lose) {
            let Some(nodes) = names.static_nodes(selector) else {
                let message = format!("`{text}` may change while nodes are restarted");
                let help = "name the nodes, as in --lose brokers or --lose \"kafka-1, kafka-2\"";
                return Err(ScenarioError::new("--lose", message, help));
            };
            // Nodes in combined mode are in both lists.
            let servers = names.servers.iter().filter(|node| !names.brokers.contains(node));
            let in_order = servers.chain(&names.brokers);
            restarted.extend(in_order.filter(|node| nodes.contains(node)).cloned());
        }
        Experiment::new(question, cluster, &restarted, is_late)
    }

    /// The parsed selectors of the lost nodes, and the names that they may refer to.
    fn selectors(
        &self,
        question: &Question,
    ) -> Result<(ScenarioNames, Vec<Selector>), ScenarioError> {
        let question = Question { how: FailureMode::Stop, return_after: None, ..question.clone() };
        let experiment = Experiment::new(&question, &self.source.cluster, &[], false)?;
        let (script, cluster) = self.scenario(&question, &experiment, &Expected::default())?;
        let selectors = experiment.losses.iter().map(|loss| loss.nodes.selector());
        let selectors = selectors.map(|nodes| nodes.unwrap_or(Selector::NOBODY));
        Ok((ScenarioNames::new(&script, &cluster), selectors.collect()))
    }

    /// The checked scenario and its cluster. Errors in selectors refer to their options.
    fn scenario(
        &self,
        question: &Question,
        experiment: &Experiment,
        expected: &Expected,
    ) -> Result<(Scenario, Cluster), ScenarioError> {
        let Self { name, folder, source } = *self;
        let script = generator::generate(name, folder, question, source, experiment, expected)?;
        let cluster = script.build_cluster(source.imported.clone());
        let cluster = cluster.expect("a cluster without files is written in the scenario itself");
        let problems = script.check(&cluster);
        if problems.is_empty() {
            return Ok((script, cluster));
        }
        for loss in &experiment.losses {
            if let LostNodes::Written(_, selector) = &loss.nodes {
                selector.check(&script, &cluster)?;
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
        let (script, cluster) =
            self.scenario(question, experiment, &Expected::every_loss(experiment))?;
        let plan = plan::make_plan(&script, &cluster, seed);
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
        let (run, deployment) = runner::run_for_final_state(&plan, &cluster, &mut observer);
        Ok(Measurement { commits, ..Measurement::new(experiment, &run, &deployment, &cluster) })
    }
}

/// Repeats a run behind an answer, for a report about it.
pub fn run_answer(
    answer: &Answer,
    source: &SourceCluster,
    seed: u64,
    observer: &mut RunObserver<'_>,
) -> Run {
    let cluster = answer.script.build_cluster(source.imported.clone());
    let cluster = cluster.expect("a cluster without files is written in the scenario itself");
    diagnosis::run(&plan::make_plan(&answer.script, &cluster, seed), &cluster, observer)
}

/// The default name of the scenario for a question: `lose-zk-2-zk-3`.
pub fn scenario_name(question: &Question) -> String {
    let words = format!("lose {}", question.lose.join(" then ")).to_lowercase();
    let words = words.split(|letter: char| !letter.is_ascii_alphanumeric());
    words.filter(|word| !word.is_empty()).take(12).collect::<Vec<_>>().join("-")
}
