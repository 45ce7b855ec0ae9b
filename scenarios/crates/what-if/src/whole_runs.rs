//! Runs failures on the cluster with all its nodes, for results that depend on real node names and
//! counts, such as alerts.
//!
//! The analysis covers every placement and every coordinator, but a run has only one of each. So
//! each run also lists the outages that the analysis found and that its own clients may not see.

use std::collections::BTreeSet;
use std::path::Path;

use cluster::Cluster;
use machine::Duration;

use report::run::{InferredOutage, Run};
use report::time::{Micros, duration};
use runner::RunObserver;
use scenario::{Scenario, ScenarioError, plan};

use crate::QuestionRunner;
use crate::answer::Answer;
use crate::experiment::CoordinatedClient;
use crate::generator::Expected;
use crate::matrix::{Column, LossOutcome, Prominence, SubjectKind, ToleranceMatrix, Unit};
use crate::outages::ClientWork;
use crate::question::{FailureMode, Question};
use crate::source::SourceCluster;
use crate::tolerance::FULL_PARTITIONS_MAX;

/// The number of further seeds to try if no run has a lasting outage that the analysis found.
const EXTRA_SEEDS: u64 = 8;

/// One failure and its run.
pub struct WholeRun {
    /// The failure in words, such as `Loss of kafka-1`.
    pub name: String,
    pub scenario: Scenario,
    pub cluster: Cluster,
    pub run: Run,
    pub inferred_outages: Vec<InferredOutage>,
}

/// What the analysis found for one failure.
#[derive(Default)]
struct Findings {
    /// Whether writes to a topic stop for good.
    stops_a_topic: bool,
    /// The outages of groups, transactions and admin commands, each with its length if it ends.
    services: Vec<(SubjectKind, Option<Duration>)>,
    /// Groups and transactions, if they work before the failure.
    coordinators: Vec<SubjectKind>,
}

/// Runs the failure of an answer, with the seed that has the worst outages.
///
/// # Errors
/// The question is invalid for this cluster.
pub fn run_whole(
    question: &Question,
    source: &SourceCluster,
    answer: &Answer,
) -> Result<WholeRun, ScenarioError> {
    let mut findings = Findings::default();
    for outage in &answer.outages {
        let length = outage.duration_ms.map(|(_, longest)| Duration::from_millis(longest));
        findings.stops_a_topic |= outage.work == ClientWork::Produce && length.is_none();
        if outage.work == ClientWork::Admin {
            findings.services.push((SubjectKind::Metadata, length));
        }
    }
    for effect in &answer.coordinators {
        findings.coordinators.extend((!effect.never_works).then_some(effect.kind));
        findings.add_service(effect.kind, effect.stops.is_some(), effect.longest_outage_ms);
    }
    run_worst_seed(question, source, &findings)
}

impl Findings {
    fn add_service(&mut self, kind: SubjectKind, stops: bool, outage_ms: u64) {
        if stops || outage_ms > 0 {
            let length = (!stops).then_some(Duration::from_millis(outage_ms));
            self.services.push((kind, length));
        }
    }

    fn of_loss(matrix: &ToleranceMatrix, column: usize, loss: &LossOutcome) -> Self {
        let mut findings = Self::default();
        for row in &matrix.rows {
            let subjects = || row.subjects.iter().map(|index| &matrix.subjects[*index]);
            let stops = loss.impacts.iter().any(|impact| {
                !impact.reject_writes.is_empty() && subjects().any(|it| it.name == impact.subject)
            });
            let kind = matrix.subjects[row.subjects[0]].kind;
            if kind == SubjectKind::Topic {
                findings.stops_a_topic |= stops;
                continue;
            }
            if kind != SubjectKind::Metadata && row.cells[0].stop_writing == 0 {
                findings.coordinators.push(kind);
            }
            let outage_ms = row.cells[column].write_pause_ms.min(loss.longest_outage_ms);
            findings.add_service(kind, stops, outage_ms);
        }
        findings
    }
}

/// Orders runs by their lasting outages, and then by the total length of the others.
fn severity(run: &Run) -> (usize, u64) {
    let outages = &run.impact.outages;
    let lengths = outages.iter().filter_map(|it| Some(it.to?.micros() - it.from.micros()));
    (outages.iter().filter(|outage| outage.to.is_none()).count(), lengths.sum())
}

fn run_worst_seed(
    question: &Question,
    source: &SourceCluster,
    findings: &Findings,
) -> Result<WholeRun, ScenarioError> {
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
                topic: tested.topic.name.clone(),
                starts_at: experiment.clients_start_at,
            });
        }
    }
    let (scenario, cluster) =
        runner.scenario(question, &experiment, &Expected::every_loss(&experiment))?;
    let run_seed = |seed| {
        let plan = plan::make_plan(&scenario, &cluster, seed);
        runner::run_for_final_state(&plan, &cluster, &mut RunObserver::default()).0
    };
    let stops_a_topic = |run: &Run| {
        let mut lasting = run.impact.outages.iter().filter(|outage| outage.to.is_none());
        lasting.any(|outage| {
            experiment
                .topics
                .iter()
                .any(|it| outage.operation == format!("produce({})", it.producer))
        })
    };
    let (first, last) = question.seeds.clone().into_inner();
    let mut run = run_seed(first);
    for seed in (first..=last.saturating_add(EXTRA_SEEDS)).skip(1) {
        if seed > last && (!findings.stops_a_topic || stops_a_topic(&run)) {
            break;
        }
        let other = run_seed(seed);
        if (stops_a_topic(&other), severity(&other)) > (stops_a_topic(&run), severity(&run)) {
            run = other;
        }
    }

    let is_loss = |id: &str| experiment.losses.iter().any(|loss| loss.id == id);
    let last_loss = run.steps.iter().rfind(|step| is_loss(&step.id));
    let from = last_loss.map_or(run.end(), |step| step.at);
    let inferred = |operation: &str, length: Option<Duration>, is_reproduced| InferredOutage {
        operation: operation.to_owned(),
        from,
        to: length.map(|length| from + duration(length.as_micros())),
        is_reproduced,
    };
    let longest = run.impact.outages.iter().filter_map(|it| Some(it.to? - it.from)).max();
    let mut inferred_outages = Vec::new();
    for (kind, length) in &findings.services {
        // A failover that the run's own clients also see says nothing new.
        if length.is_some_and(|length| Some(duration(length.as_micros())) <= longest) {
            continue;
        }
        let operation = match kind {
            SubjectKind::Groups => "a consumer group",
            SubjectKind::Transactions => "a transactional producer",
            SubjectKind::Topic | SubjectKind::Metadata => "the admin API",
        };
        inferred_outages.push(inferred(operation, *length, true));
    }
    if findings.stops_a_topic && !stops_a_topic(&run) {
        inferred_outages.push(inferred("a topic (in a case that no run reproduced)", None, false));
    }
    let event = match question.how {
        FailureMode::Wipe => "Loss of the disk of",
        FailureMode::Restart => "Rolling restart of",
        _ => "Loss of",
    };
    let name = format!("{event} {}", question.lose.join(", then "));
    Ok(WholeRun { name, scenario, cluster, run, inferred_outages })
}

/// The worst loss of a column, and as many others as are needed to affect each kind of subject
/// that any loss in the column affects.
fn worst_losses<'m>(matrix: &ToleranceMatrix, column: &'m Column) -> Vec<&'m LossOutcome> {
    let mut losses = Vec::from_iter(&column.losses);
    losses.sort_by_key(|loss| std::cmp::Reverse((loss.impacts.len(), loss.longest_outage_ms)));
    let mut worst = Vec::from_iter(losses.first().copied());
    for kind in
        [SubjectKind::Topic, SubjectKind::Groups, SubjectKind::Transactions, SubjectKind::Metadata]
    {
        let subjects = matrix.subjects.iter().filter(|subject| subject.kind == kind);
        let names = BTreeSet::from_iter(subjects.map(|subject| &subject.name));
        let stops = |loss: &&LossOutcome| {
            let mut impacts = loss.impacts.iter();
            impacts.any(|it| !it.reject_writes.is_empty() && names.contains(&it.subject))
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
) -> Result<(Vec<WholeRun>, Option<String>), ScenarioError> {
    let mut failures = Vec::new();
    let mut affected = BTreeSet::new();
    for (index, column) in matrix.columns.iter().enumerate() {
        let class = &column.class;
        if class.prominence != Prominence::Usual || class.size == 0 || class.is_one(Unit::Pod) {
            continue;
        }
        for worst in worst_losses(matrix, column) {
            let stopped = worst.impacts.iter().min_by_key(|it| it.reject_writes.is_empty());
            affected.extend(stopped.map(|impact| impact.subject.to_string()));
            let how = if class.is_one(Unit::Disk) { FailureMode::Wipe } else { question.how };
            let findings = Findings::of_loss(matrix, index, worst);
            failures.push((worst.name.clone(), worst.nodes.join(", "), how, findings));
        }
    }
    let cluster = &source.cluster;
    if question.lose.is_empty() {
        let (name, voters) = if cluster.is_kraft() {
            ("all controllers", "controllers")
        } else {
            ("all ZooKeeper servers", "zk.servers")
        };
        let findings = Findings {
            stops_a_topic: false,
            services: vec![(SubjectKind::Metadata, question.returns_after())],
            coordinators: failures.first().map(|it| it.3.coordinators.clone()).unwrap_or_default(),
        };
        failures.push((name.to_owned(), voters.to_owned(), question.how, findings));
    }
    let (source, note) = with_fewer_topics(source, &affected);
    let first = *question.seeds.start();
    let mut runs = Vec::new();
    for (name, nodes, how, findings) in failures {
        let lose = vec![nodes.clone()];
        let question = Question { lose, how, seeds: first..=first, ..question.clone() };
        let mut whole = run_worst_seed(&question, &source, &findings)?;
        whole.name = whole.name.replace(&nodes, &name);
        runs.push(whole);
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
    topics.sort_by_key(|topic| (!preferred.contains(&topic.name), topic.partitions));
    let mut partitions = 0;
    let dropped = topics.iter().enumerate().filter(|(index, topic)| {
        partitions += topic.partitions;
        *index > 0 && partitions > FULL_PARTITIONS_MAX
    });
    let dropped = BTreeSet::from_iter(dropped.map(|(_, topic)| &topic.name));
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
