//! Runs failures on the cluster with all its nodes, for results that depend on real node names and
//! counts, such as alerts.

use std::collections::BTreeSet;
use std::path::Path;

use cluster::Cluster;
use report::run::Run;
use runner::RunObserver;
use scenario::{Scenario, ScenarioError, plan};

use crate::QuestionRunner;
use crate::generator::Expected;
use crate::matrix::{Prominence, ToleranceMatrix, Unit};
use crate::question::{FailureMode, Question};
use crate::source::SourceCluster;
use crate::tolerance::FULL_PARTITIONS_MAX;

/// One failure and its run.
pub struct WholeRun {
    /// The failure in words, such as `Loss of kafka-1`.
    pub name: String,
    pub scenario: Scenario,
    pub cluster: Cluster,
    pub run: Run,
}

/// Runs the question with its first seed.
///
/// # Errors
/// The question is invalid for this cluster.
pub fn run_whole(question: &Question, source: &SourceCluster) -> Result<WholeRun, ScenarioError> {
    let runner = QuestionRunner { source, directory: Path::new(""), name: "what-if" };
    let mut experiment = runner.experiment(question, false)?;
    // These steps create topics that the real cluster does not have, which could raise alerts.
    experiment.admin_steps.clear();
    let (scenario, cluster) =
        runner.scenario(question, &experiment, &Expected::every_loss(&experiment))?;
    let plan = plan::make_plan(&scenario, &cluster, *question.seeds.start());
    let (run, _) = runner::run_for_final_state(&plan, &cluster, &mut RunObserver::default());
    let event = match question.how {
        FailureMode::Wipe => "Loss of the disk of",
        FailureMode::Restart => "Rolling restart of",
        _ => "Loss of",
    };
    let name = format!("{event} {}", question.lose.join(", then "));
    Ok(WholeRun { name, scenario, cluster, run })
}

/// Runs the worst failure of each column of the table, and the loss of all KRaft controllers or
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
    for column in &matrix.columns {
        let class = &column.class;
        if class.prominence != Prominence::Usual || class.size == 0 || class.is_one(Unit::Pod) {
            continue;
        }
        let worst = column
            .losses
            .iter()
            .rev()
            .max_by_key(|loss| (loss.impacts.len(), loss.longest_outage_ms));
        let Some(worst) = worst else { continue };
        affected.extend(worst.impacts.iter().take(1).map(|impact| impact.subject.to_string()));
        let how = if class.is_one(Unit::Disk) { FailureMode::Wipe } else { question.how };
        failures.push((worst.name.clone(), worst.nodes.join(", "), how));
    }
    let cluster = &source.cluster;
    if question.lose.is_empty() {
        let (name, voters) = if cluster.is_kraft() {
            ("all controllers", "controllers")
        } else {
            ("all ZooKeeper servers", "zk.servers")
        };
        failures.push((name.to_owned(), voters.to_owned(), question.how));
    }
    let (source, note) = with_fewer_topics(source, &affected);
    let mut runs = Vec::new();
    for (name, nodes, how) in failures {
        let question = Question { lose: vec![nodes.clone()], how, ..question.clone() };
        let mut whole = run_whole(&question, &source)?;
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
