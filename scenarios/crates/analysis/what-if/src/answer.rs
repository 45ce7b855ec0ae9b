//! The result of a what-if question: which operations are unavailable and for how long, which stay
//! available, which records are lost, and which settings determine that.

use std::path::Path;

use cluster::{Cluster, MIN_IN_SYNC, Origin, UNCLEAN_ELECTION};
use machine::{SortedMap, SortedSet};
use report::finding_code::FindingCode;
use report::not_simulated::NotSimulated;
use report::run::{Verdict, Violation};
use scenario::Scenario;
use scenario::client::Acks;
use scenario::expect::LossCause;
use serde::Serialize;

use super::experiment::{Experiment, TestTopic, is_state_reproducible};
use super::measurement::{FinalState, Measurement};
use super::outages::{self, ClientWork, OperationOutage, TopicOperation, list_topics};
use super::question::{FailureMode, Question};
use super::source::SourceCluster;
use crate::matrix::{MatrixRow, SubjectKind, ToleranceMatrix};

/// The shortest delay that is reported for an operation without an outage.
const NOTICED_WAIT_MS: u64 = 200;

/// The result of a what-if [`Question`].
#[derive(Clone, Debug, Serialize)]
pub struct Answer {
    /// The node failures, in order.
    pub losses: Vec<NodeLoss>,
    /// How the nodes fail.
    pub how: FailureMode,
    /// When the nodes return, in seconds after the first failure; `None` for never.
    pub return_after_seconds: Option<u64>,
    /// A short description of the cluster.
    pub cluster: String,
    /// Short topic descriptions. Topics with the same settings share a description.
    pub topics: Vec<String>,
    /// The client outages and their durations.
    pub outages: Vec<OperationOutage>,
    /// Operations that stayed available, with their longest delay if it is noticeable.
    pub unaffected: Vec<String>,
    /// Operations that did not work even before the failure.
    pub never_started: Vec<String>,
    /// The impact on consumer groups and on transactions.
    pub coordinators: Vec<CoordinatorEffect>,
    /// The alternative outcome if the nodes are pods and Kubernetes restarts them.
    pub with_restart_of_pods: Option<String>,
    /// Assumptions made in addition to the input files.
    pub assumptions: Vec<String>,
    /// Nodes stopped before the failure because the input files show them as down or out of sync.
    pub already_down: Vec<String>,
    /// Whether the input files describe a degraded state that the runs cannot reproduce.
    pub ignores_state: bool,
    /// Whether the result depends on defaults that stand in for unknown values.
    #[serde(skip)]
    pub(super) has_placeholders: bool,
    /// Acknowledged, lost and unavailable records.
    pub records: RecordCounts,
    /// The settings under which records were lost or are at risk.
    pub loss_settings: Vec<LossSetting>,
    /// What happened to the quorum with the first seed, if it was lost or had no voter to spare.
    pub quorum: Option<String>,
    /// Changes that reduce the worst impact, each with its measured effect and its trade-off.
    pub mitigations: Vec<String>,
    /// Whether the brokers' timeouts expired during the observation. If not, an outage that lasts
    /// to its end may still be temporary.
    pub outlasts_timeouts: bool,
    /// Warnings, the most severe first.
    pub warnings: Vec<String>,
    /// Features of the cluster that are not simulated, so real Kafka may behave differently.
    pub not_simulated: Vec<NotSimulated>,
    /// The first and the last seed.
    pub seeds: (u64, u64),
    /// How long the cluster was observed after the last event.
    pub observed_seconds: u64,
    /// FAIL if any seed violated an invariant. Otherwise, the verdict from running the generated
    /// scenario with the first seed.
    pub verdict: Verdict,
    /// The generated scenario file.
    pub scenario: String,
    /// The generated scenario in parsed form.
    #[serde(skip)]
    pub(super) parsed: Scenario,
}

/// The impact of a failure on all consumer groups or on all transactions.
#[derive(Clone, Debug, Serialize)]
pub struct CoordinatorEffect {
    /// Either `consumer groups` or `transactions`.
    pub subject: String,
    #[serde(skip)]
    pub(super) kind: SubjectKind,
    /// Which groups or transactions become unavailable, and why; `None` if all recover.
    pub stops: Option<String>,
    /// Whether the groups or transactions are unavailable even before the failure.
    pub never_works: bool,
    /// The longest outage among the groups or transactions that recover.
    #[serde(rename = "longest_outage", serialize_with = "report::time::millis_as_seconds")]
    pub longest_outage_ms: u64,
}

impl CoordinatorEffect {
    pub(super) fn of(row: &MatrixRow, tolerance: &ToleranceMatrix) -> Self {
        let subject = &tolerance.subjects[row.subjects[0]];
        let impacts = tolerance
            .columns
            .iter()
            .flat_map(|column| &column.losses)
            .flat_map(|loss| &loss.impacts)
            .filter(|impacts| impacts.subject == subject.name);
        // `max_by_key` returns the last of equal elements, so `rev` makes the first one win.
        let worst = impacts
            .filter(|impacts| !impacts.reject_writes.is_empty())
            .rev()
            .max_by_key(|impacts| impacts.reject_writes.len());

        Self {
            subject: tolerance.title(row),
            kind: subject.kind,
            stops: worst.map(|impacts| tolerance.describe_stop(impacts)),
            // The first column is the current state, without a failure.
            never_works: row.cells[0].stop_writing > 0,
            longest_outage_ms: row
                .cells
                .iter()
                .map(|cell| cell.write_pause_ms)
                .max()
                .unwrap_or_default(),
        }
    }
}

/// Nodes that fail at the same time.
#[derive(Clone, Debug, Serialize)]
pub struct NodeLoss {
    /// The id of the scenario step that injects the failure.
    pub step: String,
    /// The nodes as named in the question.
    pub selector: String,
    /// The nodes that the selector matched in the first run.
    pub nodes: Vec<String>,
    /// Each distinct set of nodes that the selector matched across the runs.
    #[serde(skip)]
    pub(super) matches: Vec<Vec<String>>,
    /// When the nodes fail, in seconds after the first failure.
    pub after_seconds: u64,
}

/// Acknowledged, lost and unavailable records.
#[derive(Clone, Debug, Default, Serialize)]
pub struct RecordCounts {
    /// The number of acknowledged records in all runs.
    pub acknowledged: u64,
    /// The minimum and maximum number of records lost in one run, keyed by the rule that allows the
    /// loss (`acks=1`, `disk-loss`).
    pub lost: SortedMap<String, (u64, u64)>,
    /// The maximum number of records lost in one run, by topic.
    pub lost_by_topic: SortedMap<String, u64>,
    /// The number of records lost if the followers lag by 5 s; `None` if not measured.
    pub lost_if_behind: Option<u64>,
    /// Whether acks is not `all` and a broker was lost.
    pub is_at_risk: bool,
    /// The number of records that the producers failed to deliver, in all runs.
    pub given_up: u64,
    /// The maximum number of partitions without a leader at the end. Their records cannot be read.
    pub offline_partitions: usize,
    /// Whether further records may be lost, which the runs could not show.
    pub may_have_lost: bool,
}

impl Answer {
    /// Summarises the measurements. The verdict and the scenario are added later.
    pub(super) fn new(
        question: &Question,
        source: &SourceCluster,
        experiment: &Experiment,
        runs: &[Measurement],
    ) -> Self {
        assert!(!runs.is_empty(), "an answer needs at least one run");

        let cluster = &source.cluster;
        let acks = question.acks;
        let outages = outages::find_outages(acks, experiment, runs);
        let victims = victims(experiment, runs);
        let lost_broker = cluster.brokers.iter().any(|broker| victims.contains(&broker.name));
        let records = RecordCounts::new(runs, acks != Acks::All && lost_broker);
        let loss_settings = loss_settings(&records, acks, experiment, cluster);

        let mut unaffected = Vec::new();
        let mut never_started = Vec::new();
        for operation in TopicOperation::all(experiment) {
            if !operation.had_started(experiment, runs) {
                never_started.push(operation);
            } else if !outages.iter().any(|outage| outage.affects(operation, experiment)) {
                unaffected.push(operation);
            }
        }

        let mut warnings = find_warnings(acks, experiment, runs, cluster);
        if question.how == FailureMode::Wipe && lost_broker {
            warnings.push(format!("not simulated: {}", super::question::COPYING_TIME));
        }

        Self {
            losses: node_losses(question, experiment, runs),
            how: question.how,
            return_after_seconds: question
                .returns_after()
                .map(|after| after.as_micros() / 1_000_000),
            cluster: describe_cluster(source),
            topics: describe_topics(&experiment.topics),
            unaffected: describe_operations(acks, &unaffected, experiment, runs),
            never_started: describe_operations(acks, &never_started, experiment, &[]),
            outages,
            coordinators: Vec::new(),
            with_restart_of_pods: None,
            assumptions: assumptions(cluster),
            already_down: experiment.down.clone().map(|(nodes, _)| nodes).unwrap_or_default(),
            ignores_state: !is_state_reproducible(cluster),
            has_placeholders: false,
            records,
            loss_settings,
            quorum: None,
            outlasts_timeouts: experiment.outlasts_timeouts,
            mitigations: Vec::new(),
            warnings,
            not_simulated: runs[0]
                .not_simulated
                .iter()
                // Omit the features for which the answer has its own warnings.
                .filter(|feature| {
                    !matches!(
                        feature,
                        NotSimulated::StateOfCluster | NotSimulated::ContainerRestartFailure
                    )
                })
                .cloned()
                .collect(),
            seeds: (*question.seeds.start(), *question.seeds.end()),
            observed_seconds: experiment.observed_for.as_micros() / 1_000_000,
            // Until the scenario of the answer has run.
            verdict: Verdict::Inconclusive,
            scenario: String::new(),
            parsed: Scenario::default(),
        }
    }
}

/// The assumptions that were made when importing the cluster.
pub(super) fn assumptions(cluster: &Cluster) -> Vec<String> {
    let releases = cluster.findings.iter().filter(|finding| finding.rule.is_approximated_version());
    cluster.assumptions().chain(releases).map(|finding| finding.message.clone()).collect()
}

/// Describes the operations, with one entry per operation type.
fn describe_operations(
    acks: Acks,
    operations: &[TopicOperation],
    experiment: &Experiment,
    runs: &[Measurement],
) -> Vec<String> {
    let works: SortedSet<ClientWork> = operations.iter().map(|operation| operation.work).collect();
    let mut descriptions = Vec::new();
    for work in works {
        let mut names = Vec::new();
        let mut wait_ms = 0;
        for operation in operations.iter().filter(|operation| operation.work == work) {
            if let Some(topic) = operation.topic {
                names.push(experiment.topics[topic].topic.name.as_str());
            }
            wait_ms = wait_ms.max(operation.longest_wait_ms(experiment, runs));
        }

        let mut text = work.description(acks, &names);
        if wait_ms >= NOTICED_WAIT_MS {
            text +=
                &format!(", with delays of up to {}.{} s", wait_ms / 1_000, wait_ms % 1_000 / 100);
        }
        descriptions.push(text);
    }
    descriptions
}

/// Lists the failures with the affected nodes. A rolling restart counts as one failure.
fn node_losses(
    question: &Question,
    experiment: &Experiment,
    runs: &[Measurement],
) -> Vec<NodeLoss> {
    let first = &experiment.losses[0];
    if experiment.is_restart() {
        let nodes: Vec<_> =
            experiment.losses.iter().flat_map(|loss| loss.nodes.names()).cloned().collect();
        let step = first.id.clone();
        let selector = question.lose.join(", ");
        let matches = vec![nodes.clone()];
        return vec![NodeLoss { step, selector, nodes, matches, after_seconds: 0 }];
    }

    let mut losses = Vec::new();
    for loss in &experiment.losses {
        let matches: SortedSet<_> =
            runs.iter().map(|run| run.nodes_of(&loss.id).to_vec()).collect();
        losses.push(NodeLoss {
            step: loss.id.clone(),
            selector: loss.nodes.to_string(),
            nodes: runs[0].nodes_of(&loss.id).to_vec(),
            matches: matches.into_iter().collect(),
            after_seconds: loss.after.as_micros() / 1_000_000,
        });
    }
    losses
}

/// All nodes that failed in any run.
fn victims(experiment: &Experiment, runs: &[Measurement]) -> SortedSet<String> {
    let mut victims = SortedSet::new();
    for run in runs {
        for loss in &experiment.losses {
            victims.extend(run.nodes_of(&loss.id).iter().cloned());
        }
    }
    victims
}

/// A setting under which records were lost or are at risk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LossSetting {
    /// The setting and its value: `acks=1`.
    pub setting: String,
    /// Where the value was set, if it is in the input files.
    pub origin: Option<Origin>,
    /// What Kafka does with this value.
    pub effect: &'static str,
}

impl std::fmt::Display for LossSetting {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let origin = self.origin.as_ref().map(|origin| format!(" ({})", origin.short()));
        write!(f, "{}{}: {}", self.setting, origin.unwrap_or_default(), self.effect)
    }
}

fn loss_settings(
    records: &RecordCounts,
    acks: Acks,
    experiment: &Experiment,
    cluster: &Cluster,
) -> Vec<LossSetting> {
    let mut settings = Vec::new();
    if records.is_at_risk {
        let origin = cluster.clients.producer.get("acks").map(|line| line.origin.clone());
        let (setting, effect) = match acks {
            Acks::None => ("acks=0", "the producer is not notified of undelivered records"),
            _ => ("acks=1", "records not yet replicated are lost when the leader fails"),
        };
        settings.push(LossSetting { setting: setting.to_owned(), origin, effect });
    }

    if records.given_up > 0
        && let Some(line) = cluster.clients.producer.get("delivery.timeout.ms")
    {
        settings.push(LossSetting {
            setting: format!("{}={}", line.key, line.value),
            origin: Some(line.origin.clone()),
            effect: "a send fails with a TimeoutException after this time",
        });
    }

    let mut topics = experiment.topics.iter().map(|tested| &tested.topic);
    if records.lost.contains_key(LossCause::UncleanElection.keyword())
        && let Some(topic) =
            topics.find(|topic| records.lost_by_topic.contains_key(topic.name.as_str()))
        && let (value, Some(origin)) = topic_setting(UNCLEAN_ELECTION, topic, cluster)
    {
        settings.push(LossSetting {
            setting: format!("{UNCLEAN_ELECTION}={value}"),
            origin: Some(origin),
            effect: "an out-of-sync replica becomes leader, and the records that it lacks are lost",
        });
    }

    settings
}

/// A topic's value for a setting, with its origin unless it is Kafka's default.
fn topic_setting(key: &str, topic: &cluster::Topic, cluster: &Cluster) -> (String, Option<Origin>) {
    if let Some(value) = topic.config.get(key) {
        return (value.clone(), Some(Origin::Derived(format!("topic {}", topic.name))));
    }
    let node = cluster.deciding_node(key).expect("topics need brokers");
    match node.property(key) {
        Some(line) => (line.value.to_string(), Some(line.origin.clone())),
        None => {
            let default = broker::config::broker_key_default(key, node.release);
            (default.unwrap_or_default().to_owned(), None)
        }
    }
}

fn min_in_sync(topic: &TestTopic, cluster: &Cluster) -> Option<usize> {
    topic_setting(MIN_IN_SYNC, &topic.topic, cluster).0.parse().ok()
}

/// The fewest and the most records that one run lost. `is_counted` receives a topic and a rule.
fn lost_range(runs: &[Measurement], is_counted: impl Fn(&str, &str) -> bool) -> (u64, u64) {
    let mut totals = Vec::new();
    for run in runs {
        totals.push(
            run.lost
                .iter()
                .filter(|((topic, rule), _)| is_counted(topic, rule))
                .map(|(_, records)| records)
                .sum(),
        );
    }
    outages::range(&totals).unwrap_or_default()
}

impl RecordCounts {
    fn new(runs: &[Measurement], is_at_risk: bool) -> Self {
        let mut lost = SortedMap::new();
        let mut lost_by_topic = SortedMap::new();
        for (topic, rule) in runs.iter().flat_map(|run| run.lost.keys()) {
            lost.entry((*rule).to_owned())
                .or_insert_with(|| lost_range(runs, |_, other| other == *rule));
            lost_by_topic
                .entry(topic.clone())
                .or_insert_with(|| lost_range(runs, |other, _| other == topic).1);
        }

        let offline = runs.iter().map(|run| run.final_state.leaderless_partitions());
        Self {
            acknowledged: runs.iter().map(|run| run.acknowledged).sum(),
            lost,
            lost_by_topic,
            lost_if_behind: None,
            is_at_risk,
            given_up: runs.iter().map(|run| run.given_up).sum(),
            offline_partitions: offline.max().unwrap_or_default(),
            may_have_lost: runs.iter().any(|run| run.unknown_loss.is_some()),
        }
    }
}

impl FinalState {
    /// The number of leaderless partitions in the tested topics.
    fn leaderless_partitions(&self) -> usize {
        self.leaders.values().filter(|leader| leader.is_none()).count()
    }
}

/// Returns a warning if the cluster's configuration files have errors.
pub(super) fn file_errors(cluster: &Cluster) -> Option<String> {
    let rules: SortedSet<&str> = cluster.errors().map(|finding| finding.rule.as_str()).collect();
    if rules.is_empty() {
        return None;
    }
    let rules = rules.into_iter().collect::<Vec<_>>().join(", ");
    Some(format!("the configuration files have errors ({rules}); fix them first"))
}

fn find_warnings(
    acks: Acks,
    experiment: &Experiment,
    runs: &[Measurement],
    cluster: &Cluster,
) -> Vec<String> {
    let mut warnings = Vec::from_iter(file_errors(cluster));
    let unknowns =
        cluster.findings.iter().filter(|finding| finding.rule == FindingCode::UnknownValue);
    warnings.extend(unknowns.map(|finding| format!("{}; {}", finding.message, finding.help)));
    let about_clients =
        cluster.findings.iter().filter(|finding| finding.rule == FindingCode::OneBootstrapServer);
    warnings.extend(about_clients.map(|finding| finding.message.clone()));

    // What went wrong in the runs.
    if let Some(Violation { invariant, message, .. }) =
        runs.iter().flat_map(|run| &run.violations).next()
    {
        warnings.push(format!("invariant {invariant} was violated: {message}"));
    }
    warnings.extend(runs.iter().find_map(|run| run.unknown_loss.clone()));

    if experiment.returns_after.is_some() || experiment.is_restart() {
        let starts_once = cluster
            .findings
            .iter()
            .filter(|finding| finding.rule == FindingCode::ContainerCannotRestart);
        warnings.extend(starts_once.map(|finding| finding.message.clone()));
    }
    if let Some((node, why)) = runs.iter().flat_map(|run| &run.refused_starts).next() {
        warnings.push(format!("{node} fails to start: {why}"));
    }

    let state = &runs[0].final_state;
    if state.ensembles > 1 {
        let count = state.ensembles;
        warnings
            .push(format!("the ZooKeeper servers form {count} separate ensembles instead of one"));
    }

    // A rolling restart waits for each node to rejoin, so a step that never fired points to the
    // node before it.
    let missed = runs.iter().find_map(|run| {
        experiment.losses.iter().position(|loss| !run.steps.contains_key(&loss.id))
    });
    if let Some(missed @ 1..) = missed
        && experiment.is_restart()
    {
        let losses = &experiment.losses;
        let before = &losses[missed - 1].nodes;
        let next = &losses[missed].nodes;
        warnings.push(format!("{before} did not get back in sync, so {next} was not restarted"));
    } else if let Some(run) = runs.iter().find(|run| !run.inconclusive_reasons.is_empty()) {
        warnings.extend(run.inconclusive_reasons.iter().cloned());
    }

    warnings.extend(next_failure_warnings(acks, experiment, state, cluster));
    warnings
}

/// Warns of what one more failure would do to the cluster in its final `state`.
fn next_failure_warnings(
    acks: Acks,
    experiment: &Experiment,
    state: &FinalState,
    cluster: &Cluster,
) -> Vec<String> {
    let mut warnings = Vec::new();
    let Some(TestTopic { topic, .. }) = experiment.topics.first() else { return warnings };

    if !state.quorum && !state.brokers_up.is_empty() {
        warnings.push(format!(
            "a further broker failure without a quorum was not tested (try --then \"leader({}-0)\")",
            topic.name
        ));
    }

    let at_limit: Vec<_> = experiment
        .topics
        .iter()
        .filter(|tested| has_shrunk_to_min_isr(tested, state, cluster))
        .collect();
    if let Some(first) = at_limit.first()
        && acks == Acks::All
        && state.quorum
        && state.leaderless_partitions() == 0
    {
        let left = min_in_sync(first, cluster).unwrap_or_default();
        let names: Vec<_> = at_limit.iter().map(|tested| tested.topic.name.as_str()).collect();
        let of_topics = if at_limit.len() == experiment.topics.len() {
            String::new()
        } else {
            format!(" of {}", list_topics(&names))
        };
        warnings.push(format!(
            "the ISR{of_topics} is at the minimum (min.insync.replicas={left}): one more replica \
             failure blocks acks=all writes"
        ));
    }

    let needed = zookeeper::quorum::majority_of(state.voters);
    if state.quorum && state.voters > needed && state.servers_up.len() == needed {
        let server = if cluster.is_kraft() { "controller" } else { "ZooKeeper server" };
        warnings.push(format!("the quorum is lost if one more {server} fails"));
    }

    warnings
}

fn has_shrunk_to_min_isr(tested: &TestTopic, state: &FinalState, cluster: &Cluster) -> bool {
    let min = min_in_sync(tested, cluster);
    let isr_sizes = state
        .isr
        .iter()
        .filter(|(key, _)| *key.topic == *tested.topic.name)
        .map(|(_, isr)| isr.len());
    isr_sizes.clone().min() == min
        && isr_sizes.max() > Some(1)
        && usize::try_from(tested.topic.replication_factor).ok() > min
}

fn count(number: usize, what: &str) -> String {
    format!("{number} {what}{}", if number == 1 { "" } else { "s" })
}

pub(super) fn describe_cluster(source: &SourceCluster) -> String {
    let cluster = &source.cluster;
    let controllers = count(cluster.all_controllers().count(), "controller");
    let mut servers = match cluster.brokers.iter().filter(|broker| broker.is_controller()).count() {
        _ if !cluster.is_kraft() => count(cluster.zookeepers.len(), "ZooKeeper server"),
        0 => controllers,
        _ if cluster.controllers.is_empty() => format!("{controllers} in combined mode"),
        combined => format!("{controllers} ({combined} in combined mode)"),
    };
    if !cluster.is_kraft()
        && let Some(version) = cluster.describe_zookeeper_version()
    {
        servers += &format!(" ({version})");
    }

    let stated = source.scenario("", Path::new("")).source.kafka_versions;
    let Some(version) = cluster.describe_kafka_version(stated.requested.or(stated.of_cluster))
    else {
        return servers;
    };
    format!("{servers}, {} (Kafka {version})", count(cluster.brokers.len(), "broker"))
}

/// Describes the topics, grouping those with the same settings.
pub fn describe_topics(topics: &[TestTopic]) -> Vec<String> {
    let mut groups: Vec<(String, Vec<&str>)> = Vec::new();
    for TestTopic { topic, is_added, .. } in topics {
        let min = topic.config.get(MIN_IN_SYNC);
        let min = min.map(|min| format!(", min.insync.replicas {min}")).unwrap_or_default();
        let assumed = if *is_added { " (assumed; override with --topic)" } else { "" };
        let partitions = count(topic.partitions as usize, "partition");
        let factor = topic.replication_factor;
        let settings = format!("{partitions}, replication factor {factor}{min}{assumed}");
        match groups.iter_mut().find(|(known, _)| *known == settings) {
            Some((_, names)) => names.push(&topic.name),
            None => groups.push((settings, vec![&topic.name])),
        }
    }

    let mut descriptions = Vec::new();
    for (settings, names) in groups {
        let each = if names.len() > 1 { "each " } else { "" };
        descriptions.push(format!("{}: {each}{settings}", list_topics(&names)));
    }
    descriptions
}
