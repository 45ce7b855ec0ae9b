//! Runs failures on the cluster with all its nodes, for results that depend on real node names and
//! counts, such as alerts.
//!
//! The analysis covers every placement and every coordinator, but a run has only one of each. So
//! each run also lists the outages that the analysis found and that its own clients may not see.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use cluster::Cluster;
use machine::Duration;
use runner::Case;

use report::run::{InferredOutage, Run, Work};
use report::time::{Micros, duration};
use runner::RunObserver;
use scenario::Scenario;

use crate::QuestionRunner;
use crate::answer::Answer;
use crate::error::WhatIfError;
use crate::experiment::{CoordinatedClient, Experiment};
use crate::generator::Expected;
use crate::matrix::{Column, LossOutcome, Prominence, SubjectKind, ToleranceMatrix, Unit};
use crate::outages::{ClientWork, list_topics};
use crate::question::{FailureMode, Question};
use crate::source::SourceCluster;
use crate::tolerance::FULL_PARTITIONS_MAX;

/// The number of further seeds to try if no run has a lasting outage that the analysis found.
const EXTRA_SEEDS: u64 = 8;
/// An outage up to this length is a failover.
const FAILOVER_MAX: Duration = Duration::from_secs(20);
const GROUP: &str = "a consumer group";
const TRANSACTIONS: &str = "a transactional producer";

/// One failure and its run.
pub struct WholeRun {
    /// The failure in words, such as `Loss of kafka-1`.
    pub name: String,
    pub scenario: Scenario,
    pub cluster: Cluster,
    pub run: Run,
    pub inferred_outages: Vec<InferredOutage>,
    /// What each generated client stands for, by client id.
    pub operations: BTreeMap<String, String>,
    /// Whether nodes are stopped before the failure, because the input shows them as down.
    pub starts_degraded: bool,
}

/// What the analysis found for one failure.
#[derive(Default)]
struct LossFindings {
    /// The topics to which writes stop for as long as the nodes are down.
    stopped_topics: BTreeSet<String>,
    /// The outages of groups, transactions and admin commands. Each has a length, unless it lasts
    /// for as long as the nodes are down.
    services: Vec<(SubjectKind, Option<Duration>)>,
    /// Groups and transactions, if they work before the failure.
    coordinators: Vec<SubjectKind>,
}

/// A failure that was chosen from the analysis to be run.
struct WorstCase {
    name: String,
    selector: String,
    how: FailureMode,
    findings: LossFindings,
}

/// Runs the failure of an answer, with the seed that has the worst outages.
///
/// # Errors
/// The question is invalid for this cluster.
pub fn run_whole(
    question: &Question,
    source: &SourceCluster,
    answer: &Answer,
) -> Result<WholeRun, WhatIfError> {
    let mut findings = LossFindings::default();
    for outage in &answer.outages {
        let length = outage.duration_ms.map(|(_, longest)| Duration::from_millis(longest));
        if outage.work == ClientWork::Produce && length.is_none() {
            findings.stopped_topics.extend(outage.topics.iter().cloned());
        }
        if outage.work == ClientWork::Admin {
            findings.services.push((SubjectKind::Metadata, length));
        }
    }

    for effect in &answer.coordinators {
        if !effect.never_works {
            findings.coordinators.push(effect.kind);
        }
        findings.add_service(effect.kind, effect.stops.is_some(), effect.longest_outage_ms);
    }

    run_worst_seed(question, source, &findings, &question.lose.join(", then "))
}

impl LossFindings {
    fn add_service(&mut self, kind: SubjectKind, stops: bool, outage_ms: u64) {
        if stops {
            self.services.push((kind, None));
        } else if outage_ms > 0 {
            self.services.push((kind, Some(Duration::from_millis(outage_ms))));
        }
    }

    fn of_loss(matrix: &ToleranceMatrix, column: usize, loss: &LossOutcome) -> Self {
        let mut findings = Self::default();
        let stopped = loss.impacts.iter().filter(|impact| !impact.reject_writes.is_empty());
        let stopped = BTreeSet::from_iter(stopped.map(|impact| &*impact.subject));

        for row in &matrix.rows {
            let mut stopped = row
                .subjects
                .iter()
                .map(|index| &*matrix.subjects[*index].name)
                .filter(|name| stopped.contains(name));
            let kind = matrix.subjects[row.subjects[0]].kind;
            if kind == SubjectKind::Topic {
                findings.stopped_topics.extend(stopped.map(str::to_owned));
                continue;
            }

            if kind != SubjectKind::Metadata && row.cells[0].stop_writing == 0 {
                findings.coordinators.push(kind);
            }
            // The cell covers all failures of the column, and the loss covers all subjects, so both
            // are upper bounds.
            let outage_ms = row.cells[column].write_pause_ms.min(loss.longest_outage_ms);
            findings.add_service(kind, stopped.next().is_some(), outage_ms);
        }
        findings
    }
}

/// Orders runs by their lasting outages, and then by the total length of the others.
fn severity(run: &Run) -> (usize, u64) {
    let outages = &run.impact.outages;
    let lengths = outages.iter().filter_map(|outage| Some((outage.to? - outage.from).micros()));
    (outages.iter().filter(|outage| outage.to.is_none()).count(), lengths.sum())
}

fn time_of_step(run: &Run, id: &str) -> Option<std::time::Duration> {
    run.steps.iter().find(|step| step.id == id).map(|step| step.at)
}

/// The topics that stop in the analysis, but not in the run.
fn missing_topics<'f>(
    findings: &'f LossFindings,
    experiment: &Experiment,
    run: &Run,
) -> Vec<&'f str> {
    let returns_at = time_of_step(run, &experiment.return_step);
    let mut stopped_producers = BTreeSet::new();
    for outage in run.impact.outages.iter().filter(|outage| outage.work == Work::Produce) {
        let lasts_while_down = outage.to.is_none_or(|to| returns_at.is_some_and(|at| to >= at));
        if lasts_while_down || experiment.is_restart() {
            stopped_producers.insert(&outage.client);
        }
    }

    let stopped: BTreeSet<&str> = experiment
        .topics
        .iter()
        .filter(|tested| stopped_producers.contains(&tested.producer))
        .map(|tested| &*tested.topic.name)
        .collect();
    findings
        .stopped_topics
        .iter()
        .filter(|topic| !stopped.contains(topic.as_str()))
        .map(String::as_str)
        .collect()
}

/// The outages in the analysis that the run's clients may not have seen.
fn inferred_outages(
    findings: &LossFindings,
    experiment: &Experiment,
    run: &Run,
) -> Vec<InferredOutage> {
    let last_loss = experiment.losses.iter().rev().find_map(|loss| time_of_step(run, &loss.id));
    let from = last_loss.unwrap_or(run.end());
    let returns_at = time_of_step(run, &experiment.return_step);
    let longest =
        run.impact.outages.iter().filter_map(|outage| Some(outage.to? - outage.from)).max();

    let mut outages = Vec::new();
    for (kind, length) in &findings.services {
        let is_failover = length.is_some_and(|length| length <= FAILOVER_MAX);
        let length = length.map(|length| duration(length.as_micros()));
        // A failover that the run's own clients also see says nothing new.
        if is_failover && length <= longest {
            continue;
        }

        let operation = match kind {
            SubjectKind::Groups => GROUP,
            SubjectKind::Transactions => TRANSACTIONS,
            SubjectKind::Topic | SubjectKind::Metadata => "the admin API",
        };
        // After several failures, it is not known when an outage began that has ended by itself.
        let is_timed = experiment.losses.len() == 1 || length.is_none();
        outages.push(InferredOutage {
            operation: operation.to_owned(),
            from,
            to: length.map(|length| from + length).or(returns_at),
            is_reproduced: is_timed && !experiment.is_restart(),
        });
    }

    let missing = missing_topics(findings, experiment, run);
    if !missing.is_empty() {
        let operation = format!("produce to {}", list_topics(&missing));
        outages.push(InferredOutage { operation, from, to: returns_at, is_reproduced: false });
    }
    outages
}

fn client_operations(experiment: &Experiment) -> BTreeMap<String, String> {
    let mut operations = BTreeMap::new();
    for tested in &experiment.topics {
        let topic = tested.topic.name.as_str();
        operations.insert(tested.producer.clone(), format!("produce to {topic}"));
        operations.insert(tested.consumer.clone(), format!("consume from {topic}"));
    }
    for client in &experiment.coordinated {
        let operation = if client.is_transactional { TRANSACTIONS } else { GROUP };
        operations.insert(client.name.clone(), operation.to_owned());
    }
    if let Some(session) = &experiment.session {
        operations.insert(session.clone(), "ZooKeeper".to_owned());
    }
    operations
}

/// `lost` describes the failed nodes, for the name of the run.
fn run_worst_seed(
    question: &Question,
    source: &SourceCluster,
    findings: &LossFindings,
    lost: &str,
) -> Result<WholeRun, WhatIfError> {
    let runner = QuestionRunner { source, directory: Path::new(""), name: "what-if" };
    let mut experiment = runner.experiment(question, false)?;
    // These steps create topics that the real cluster does not have, which could raise alerts.
    experiment.admin_steps.clear();

    // Alerts count the partitions of the internal topics too, which exist only once they are used.
    if let Some(tested) = experiment.topics.first() {
        for kind in &findings.coordinators {
            let is_transactional = *kind == SubjectKind::Transactions;
            experiment.coordinated.push(CoordinatedClient {
                name: CoordinatedClient::name_for(is_transactional, 0, 1),
                is_transactional,
                topic: tested.topic.name.to_string(),
                starts_at: experiment.clients_start_at,
            });
        }
    }

    let (scenario, cluster) =
        runner.scenario(question, &experiment, &Expected::every_loss(&experiment))?;
    let run_seed = |seed| {
        Case::new(&scenario, &cluster, seed).run_for_final_state(&mut RunObserver::default()).0
    };

    let (first, last) = question.seeds.clone().into_inner();
    let mut run = run_seed(first);
    let mut missing = missing_topics(findings, &experiment, &run).len();
    for seed in (first..=last.saturating_add(EXTRA_SEEDS)).skip(1) {
        // The extra seeds are tried only while the run stops none of the expected topics.
        if seed > last && missing < findings.stopped_topics.len().max(1) {
            break;
        }
        let other = run_seed(seed);
        let other_missing = missing_topics(findings, &experiment, &other).len();
        if other_missing < missing
            || (other_missing == missing && severity(&other) > severity(&run))
        {
            missing = other_missing;
            run = other;
        }
    }

    let inferred_outages = inferred_outages(findings, &experiment, &run);
    let event = match question.how {
        FailureMode::Wipe => "Loss of the disk of",
        FailureMode::Restart => "Rolling restart of",
        _ => "Loss of",
    };
    let name = format!("{event} {lost}");
    let operations = client_operations(&experiment);
    let starts_degraded = experiment.down.is_some();
    Ok(WholeRun { name, scenario, cluster, run, inferred_outages, operations, starts_degraded })
}

/// The worst loss of a column, and as many others as are needed to affect each kind of subject
/// that any loss in the column affects.
fn worst_losses<'m>(matrix: &ToleranceMatrix, column: &'m Column) -> Vec<&'m LossOutcome> {
    let mut losses = Vec::from_iter(&column.losses);
    losses.sort_by_key(|loss| Reverse((loss.impacts.len(), loss.longest_outage_ms)));
    let mut worst = Vec::from_iter(losses.first().copied());

    for kind in
        [SubjectKind::Topic, SubjectKind::Groups, SubjectKind::Transactions, SubjectKind::Metadata]
    {
        let subjects = matrix.subjects.iter().filter(|subject| subject.kind == kind);
        let names = BTreeSet::from_iter(subjects.map(|subject| &subject.name));
        let stops = |loss: &&LossOutcome| {
            loss.impacts
                .iter()
                .any(|impact| !impact.reject_writes.is_empty() && names.contains(&impact.subject))
        };
        if !worst.iter().any(stops) {
            worst.extend(losses.iter().copied().find(stops));
        }
    }
    worst
}

/// Runs the worst failures of each column of the table, and the loss of all KRaft controllers or
/// ZooKeeper servers. Also returns a note if topics had to be left out.
///
/// # Errors
/// The question is invalid for this cluster.
pub fn run_worst_cases(
    question: &Question,
    source: &SourceCluster,
    matrix: &ToleranceMatrix,
) -> Result<(Vec<WholeRun>, Option<String>), WhatIfError> {
    let mut failures = Vec::new();
    let mut affected = BTreeSet::new();
    for (index, column) in matrix.columns.iter().enumerate() {
        let class = &column.class;
        if class.prominence != Prominence::Usual || class.size == 0 || class.is_one(Unit::Pod) {
            continue;
        }
        for worst in worst_losses(matrix, column) {
            // Prefer a subject that rejects writes, because `false` sorts first.
            if let Some(impact) =
                worst.impacts.iter().min_by_key(|impact| impact.reject_writes.is_empty())
            {
                affected.insert(impact.subject.to_string());
            }
            let how = if class.is_one(Unit::Disk) { FailureMode::Wipe } else { question.how };
            let findings = LossFindings::of_loss(matrix, index, worst);
            failures.push(WorstCase {
                name: worst.name.clone(),
                selector: worst.nodes.join(", "),
                how,
                findings,
            });
        }
    }

    let cluster = &source.cluster;
    if question.lose.is_empty() {
        let (name, voters) = if cluster.is_kraft() {
            ("all controllers", "controllers")
        } else {
            ("all ZooKeeper servers", "zk.servers")
        };
        let findings = LossFindings {
            stopped_topics: BTreeSet::new(),
            services: vec![(SubjectKind::Metadata, None)],
            coordinators: failures
                .first()
                .map(|case| case.findings.coordinators.clone())
                .unwrap_or_default(),
        };
        failures.push(WorstCase {
            name: name.to_owned(),
            selector: voters.to_owned(),
            how: question.how,
            findings,
        });
    }

    let (source, note) = with_fewer_topics(source, &affected);
    let first = *question.seeds.start();
    let mut runs = Vec::new();
    for WorstCase { name, selector, how, findings } in failures {
        let lose = vec![selector];
        let question = Question { lose, how, seeds: first..=first, ..question.clone() };
        runs.push(run_worst_seed(&question, &source, &findings, &name)?);
    }
    Ok((runs, note))
}

/// Keeps as many topics as can be simulated quickly, starting with the `preferred` ones.
fn with_fewer_topics(
    source: &SourceCluster,
    preferred: &BTreeSet<String>,
) -> (SourceCluster, Option<String>) {
    let mut topics = Vec::from_iter(source.cluster.user_topics());
    let all = topics.len();
    topics.sort_by_key(|topic| (!preferred.contains(topic.name.as_str()), topic.partitions));

    let mut partitions = 0;
    let mut dropped = BTreeSet::new();
    for (index, topic) in topics.iter().enumerate() {
        partitions += topic.partitions;
        // The first topic is kept however large it is.
        if index > 0 && partitions > FULL_PARTITIONS_MAX {
            dropped.insert(&topic.name);
        }
    }
    if dropped.is_empty() {
        return (source.clone(), None);
    }

    let mut cluster = source.cluster.clone();
    cluster.topics.retain(|topic| !dropped.contains(&topic.name));
    let note = format!(
        "these runs have only {} of the {all} topics, so they count fewer partitions than the real \
         cluster would, and may have fewer outages",
        all - dropped.len()
    );
    (source.in_state(cluster), Some(note))
}
