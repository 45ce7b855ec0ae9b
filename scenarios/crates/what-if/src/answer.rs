//! The answer to a question: which operations are interrupted and for how long, what keeps working,
//! which records are lost, and which settings decide that.

use cluster::{Cluster, Origin};
use explore::diagnosis::rules::{self, MIN_IN_SYNC, UNCLEAN_ELECTION};
use machine::{SortedMap, SortedSet};
use report::diagnosis::{DecidingSetting, Remedy};
use report::not_simulated::NotSimulated;
use report::run::{Verdict, Violation};
use scenario::Scenario;
use scenario::client::Acks;
use scenario::expect::LossCause;
use serde::Serialize;

use super::experiment::{Experiment, PlannedLoss, TestTopic, is_state_reproducible};
use super::interruptions::{self, ClientWork, Interruption, Operation, list_topics};
use super::measurement::{FinalState, Measurement};
use super::question::{FailureMode, Question};
use crate::matrix::{Row, Survey};

/// Clients that keep working may notice waits from this length on.
const NOTICED_WAIT_MS: u64 = 200;

/// The answer to a question.
#[derive(Clone, Debug, Serialize)]
pub struct Answer {
    /// The nodes that are lost, in order.
    pub losses: Vec<NodeLoss>,
    /// How the nodes fail.
    pub how: FailureMode,
    /// When the nodes come back, in seconds after the first loss; `None` for never.
    pub return_after_seconds: Option<u64>,
    /// A short description of the cluster.
    pub cluster: String,
    /// Short descriptions of the topics. Those with the same settings share one.
    pub topics: Vec<String>,
    /// The interrupted operations, and for how long.
    pub interruptions: Vec<Interruption>,
    /// Operations that kept working, with the longest wait if clients may notice it.
    pub uninterrupted: Vec<String>,
    /// Operations that did not work even before the loss.
    pub never_started: Vec<String>,
    /// What becomes of consumer groups and of transactions.
    pub coordinators: Vec<CoordinatorEffect>,
    /// What happens instead if the nodes are pods, and only their processes are lost.
    pub with_restart_of_pods: Option<String>,
    /// What the answer rests on, besides the files.
    pub assumptions: Vec<String>,
    /// The nodes that are stopped before the loss, because the files show them down or out of sync.
    pub already_down: Vec<String>,
    /// Whether the files show a state from which the runs do not start.
    pub ignores_state: bool,
    /// Acknowledged, lost and unavailable records.
    pub records: RecordCounts,
    /// The settings that decide the outcome.
    pub deciding_settings: Vec<DecidingSetting>,
    /// Changes that shorten the worst interruption, as tried with the first seed.
    pub remedies: Vec<Remedy>,
    /// The topic of that interruption; `None` for ZooKeeper's own clients.
    pub remedied_topic: Option<String>,
    /// Warnings, the most severe first.
    pub warnings: Vec<String>,
    /// Where real Kafka would behave differently.
    pub not_simulated: Vec<NotSimulated>,
    /// The first and the last seed.
    pub seeds: (u64, u64),
    /// How long the cluster was observed after the last event.
    pub observed_seconds: u64,
    /// The verdict of the generated scenario with the first seed.
    pub verdict: Verdict,
    /// The generated scenario file.
    pub scenario: String,
    /// The same as a value.
    #[serde(skip)]
    pub(super) script: Scenario,
}

/// What a loss does to all consumer groups, or to all transactions.
#[derive(Clone, Debug, Serialize)]
pub struct CoordinatorEffect {
    /// `consumer groups` or `transactions`
    pub subject: String,
    /// Which of them stop and why; `None` if all go on.
    pub stops: Option<String>,
    /// Whether they do not work even before the loss.
    pub never_works: bool,
    /// The longest pause of those that go on.
    pub longest_pause_ms: u64,
}

impl CoordinatorEffect {
    pub(super) fn of(row: &Row, survey: &Survey) -> Self {
        let subject = &survey.subjects[row.subjects[0]];
        let losses = survey.columns.iter().flat_map(|column| &column.losses);
        let damage = losses.flat_map(|loss| &loss.damage).filter(|one| one.subject == subject.name);
        let worst = damage
            .filter(|one| !one.refuse_writes.is_empty())
            .rev()
            .max_by_key(|one| one.refuse_writes.len());
        Self {
            subject: survey.title(row),
            stops: worst.map(|damage| survey.describe_stop(damage)),
            never_works: row.cells[0].stop_writing > 0,
            longest_pause_ms: row
                .cells
                .iter()
                .map(|cell| cell.write_pause_ms)
                .max()
                .unwrap_or_default(),
        }
    }
}

/// Nodes that are lost at the same time.
#[derive(Clone, Debug, Serialize)]
pub struct NodeLoss {
    /// The id of the step.
    pub step: String,
    /// The nodes as named in the question.
    pub selector: String,
    /// The nodes that the selector matched in the first run.
    pub nodes: Vec<String>,
    /// All different matches: `kafka-1`, `kafka-3`.
    #[serde(skip)]
    pub(super) matches: Vec<Vec<String>>,
    /// When the nodes are lost, in seconds after the first loss.
    pub after_seconds: u64,
}

/// Acknowledged, lost and unavailable records.
#[derive(Clone, Debug, Default, Serialize)]
pub struct RecordCounts {
    /// The number of acknowledged records in all runs.
    pub acknowledged: u64,
    /// The minimum and maximum number of records lost in one run, by the rule that allows the loss
    /// (`acks=1`, `E2`).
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
}

impl Answer {
    /// Summarises the measurements. The verdict and the scenario are added later.
    pub(super) fn new(
        question: &Question,
        cluster: &Cluster,
        experiment: &Experiment,
        runs: &[Measurement],
    ) -> Self {
        let acks = question.acks;
        let (interruptions, mut deciding_settings) =
            interruptions::find_interruptions(acks, experiment, runs);
        let victims = victims(experiment, runs);
        let lost_broker = cluster.brokers.iter().any(|broker| victims.contains(&broker.name));
        let lost_server = cluster.zookeepers.iter().any(|server| victims.contains(&server.name))
            || cluster.controllers.iter().any(|one| victims.contains(&one.name));
        let records = RecordCounts::new(runs, acks != Acks::All && lost_broker);
        let stops_broker =
            lost_broker && matches!(question.how, FailureMode::Stop | FailureMode::Restart);
        if stops_broker && deciding_settings.iter().all(|one| *one == rules::no_obstacle()) {
            let effect = "other brokers take over before this one stops";
            deciding_settings.push(rules::fact("controlled.shutdown.enable=true", effect));
        } else if deciding_settings.is_empty() && lost_server {
            let end = &runs[0].final_state;
            let left = format!("{} are left", end.servers_up.len());
            deciding_settings.push(rules::quorum(end.owner, end.voters, &left, cluster));
        }
        deciding_settings.splice(..0, settings_that_lose(&records, acks, experiment, cluster));

        let (started, never_started): (Vec<Operation>, Vec<_>) =
            Operation::all(experiment).iter().partition(|one| one.had_started(experiment, runs));
        let name = |topic: usize| experiment.topics[topic].topic.name.clone();
        let is_interrupted = |one: &Operation| {
            let is_it = |interruption: &Interruption| {
                interruption.work == one.work
                    && one.topic.is_none_or(|topic| interruption.topics.contains(&name(topic)))
            };
            interruptions.iter().any(is_it)
        };
        let uninterrupted: Vec<_> =
            started.into_iter().filter(|one| !is_interrupted(one)).collect();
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
            cluster: describe_cluster(cluster),
            topics: describe_topics(&experiment.topics),
            uninterrupted: describe_operations(acks, &uninterrupted, experiment, runs),
            never_started: describe_operations(acks, &never_started, experiment, &[]),
            interruptions,
            coordinators: Vec::new(),
            with_restart_of_pods: None,
            assumptions: assumptions(cluster),
            already_down: experiment.down.clone().map(|(nodes, _)| nodes).unwrap_or_default(),
            ignores_state: !is_state_reproducible(cluster),
            records,
            deciding_settings,
            remedies: Vec::new(),
            remedied_topic: None,
            warnings,
            not_simulated: runs[0]
                .not_simulated
                .iter()
                .filter(|one| **one != NotSimulated::StateOfCluster)
                .cloned()
                .collect(),
            seeds: (*question.seeds.start(), *question.seeds.end()),
            observed_seconds: experiment.observed_for.as_micros() / 1_000_000,
            verdict: Verdict::Pass,
            scenario: String::new(),
            script: Scenario::default(),
        }
    }
}

/// What an answer rests on.
pub(super) fn assumptions(cluster: &Cluster) -> Vec<String> {
    let releases = cluster.findings.iter().filter(|finding| finding.rule == "V01");
    cluster.assumptions().chain(releases).map(|finding| finding.message.clone()).collect()
}

/// The operations in words, one for each kind.
fn describe_operations(
    acks: Acks,
    operations: &[Operation],
    experiment: &Experiment,
    runs: &[Measurement],
) -> Vec<String> {
    let works: SortedSet<ClientWork> = operations.iter().map(|one| one.work).collect();
    let describe = |work| {
        let of_work = || operations.iter().filter(move |one| one.work == work);
        let topics = of_work().filter_map(|one| Some(&experiment.topics[one.topic?].topic));
        let names: Vec<_> = topics.map(|topic| topic.name.as_str()).collect();
        let text = work.description(acks, &names);
        match of_work().map(|one| one.longest_wait_ms(experiment, runs)).max() {
            Some(wait) if wait >= NOTICED_WAIT_MS => {
                format!("{text}, waiting up to {}.{} s", wait / 1_000, wait % 1_000 / 100)
            }
            _ => text,
        }
    };
    works.into_iter().map(describe).collect()
}

/// The losses with the nodes that they hit. A rolling restart counts as one.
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
    let loss = |loss: &PlannedLoss| {
        let nodes = |run: &Measurement| {
            run.steps.get(&loss.id).map(|(_, nodes)| nodes.clone()).unwrap_or_default()
        };
        let matches: SortedSet<_> = runs.iter().map(nodes).collect();
        NodeLoss {
            step: loss.id.clone(),
            selector: loss.nodes.to_string(),
            nodes: nodes(&runs[0]),
            matches: matches.into_iter().collect(),
            after_seconds: loss.after.as_micros() / 1_000_000,
        }
    };
    experiment.losses.iter().map(loss).collect()
}

/// All nodes that were lost in any run.
fn victims(experiment: &Experiment, runs: &[Measurement]) -> SortedSet<String> {
    let steps = runs
        .iter()
        .flat_map(|run| experiment.losses.iter().filter_map(|loss| run.steps.get(&loss.id)));
    steps.flat_map(|(_, nodes)| nodes.iter().cloned()).collect()
}

/// The settings by which acknowledged records are or may be lost.
fn settings_that_lose(
    records: &RecordCounts,
    acks: Acks,
    experiment: &Experiment,
    cluster: &Cluster,
) -> Vec<DecidingSetting> {
    let mut settings = Vec::new();
    if records.is_at_risk {
        let written = cluster.clients.producer.get("acks").map(|line| line.origin.clone());
        let origin = written.or(Some(Origin::Derived("set by the producer".to_owned())));
        let (setting, effect) = match acks {
            Acks::None => ("acks=0", "the producer does not learn that records have not arrived"),
            _ => ("acks=1", "records that followers had not fetched are lost with the leader"),
        };
        settings.push(rules::fact(setting, effect).with_origin(origin));
    }
    let timeout = cluster.clients.producer.get("delivery.timeout.ms");
    if let (Some(line), 1..) = (timeout, records.given_up) {
        let effect = "the producer gives up a record after this time, with a TimeoutException";
        let setting = rules::fact(format!("{}={}", line.key, line.value), effect);
        settings.push(setting.with_origin(Some(line.origin.clone())));
    }
    let mut topics = experiment.topics.iter();
    if records.lost.contains_key(LossCause::UncleanElection.keyword())
        && let Some(tested) = topics.find(|it| records.lost_by_topic.contains_key(&it.topic.name))
    {
        let effect =
            "a replica that was not in sync leads: the records that it did not have are lost";
        settings.push(topic_setting(UNCLEAN_ELECTION, tested, cluster).decides(effect));
    }
    settings
}

fn topic_setting(
    key: &'static str,
    TestTopic { topic, .. }: &TestTopic,
    cluster: &Cluster,
) -> rules::Setting {
    rules::topic_setting(key, &topic.name, topic.config.get(key).map(String::as_str), cluster)
}

fn min_in_sync(topic: &TestTopic, cluster: &Cluster) -> Option<usize> {
    topic_setting(MIN_IN_SYNC, topic, cluster).value.parse().ok()
}

impl RecordCounts {
    fn new(runs: &[Measurement], is_at_risk: bool) -> Self {
        let lost = || runs.iter().flat_map(|run| run.lost.keys());
        let rules: SortedSet<&str> = lost().map(|(_, rule)| *rule).collect();
        let topics: SortedSet<&String> = lost().map(|(topic, _)| topic).collect();
        let range = |is_counted: &dyn Fn(&(String, &str)) -> bool| {
            let lost = |run: &Measurement| {
                run.lost.iter().filter(|(key, _)| is_counted(key)).map(|(_, records)| records).sum()
            };
            let lost = || runs.iter().map(lost);
            (lost().min().unwrap_or(0), lost().max().unwrap_or(0))
        };
        let of_rule = |rule: &str| (rule.to_owned(), range(&|(_, other)| *other == rule));
        let of_topic = |topic: &String| (topic.clone(), range(&|(other, _)| other == topic).1);
        let offline = runs.iter().map(|run| run.final_state.leaderless_partitions());
        Self {
            acknowledged: runs.iter().map(|run| run.acknowledged).sum(),
            lost: rules.into_iter().map(of_rule).collect(),
            lost_by_topic: topics.into_iter().map(of_topic).collect(),
            lost_if_behind: None,
            is_at_risk,
            given_up: runs.iter().map(|run| run.given_up).sum(),
            offline_partitions: offline.max().unwrap_or_default(),
        }
    }
}

impl FinalState {
    /// The number of partitions of the tested topics without a leader.
    fn leaderless_partitions(&self) -> usize {
        self.leaders.values().filter(|leader| leader.is_none()).count()
    }
}

/// A warning if the files of the cluster have errors.
pub(super) fn file_errors(cluster: &Cluster) -> Option<String> {
    let rules: SortedSet<&str> = cluster.errors().map(|finding| finding.rule).collect();
    let rules = rules.into_iter().collect::<Vec<_>>().join(", ");
    (!rules.is_empty()).then(|| format!("the files have errors ({rules}); correct them first"))
}

fn find_warnings(
    acks: Acks,
    experiment: &Experiment,
    runs: &[Measurement],
    cluster: &Cluster,
) -> Vec<String> {
    let mut warnings = Vec::from_iter(file_errors(cluster));
    let about_clients = cluster.findings.iter().filter(|finding| finding.rule == "K37");
    warnings.extend(about_clients.map(|finding| finding.message.clone()));
    if let Some(Violation { check, message, .. }) =
        runs.iter().flat_map(|run| &run.violations).next()
    {
        warnings.push(format!("check {check} failed: {message}"));
    }
    warnings.extend(runs.iter().find_map(|run| run.unknown_loss.clone()));
    if experiment.returns_after.is_some() || experiment.is_restart() {
        let starts_once = cluster.findings.iter().filter(|finding| finding.rule == "K32");
        warnings.extend(starts_once.map(|finding| finding.message.clone()));
    }
    if let Some((node, why)) = runs.iter().flat_map(|run| &run.refused_starts).next() {
        warnings.push(format!("{node} does not start: {why}"));
    }
    let state = &runs[0].final_state;
    if state.ensembles > 1 {
        let count = state.ensembles;
        warnings.push(format!("the ZooKeepers are {count} separate ensembles, not one"));
    }
    let missed = runs.iter().find_map(|run| {
        let missed = |loss: &&PlannedLoss| !run.steps.contains_key(&loss.id);
        experiment.losses.iter().position(|loss| missed(&loss))
    });
    if let Some(missed @ 1..) = missed
        && experiment.is_restart()
    {
        let losses = &experiment.losses;
        let before = &losses[missed - 1].nodes;
        let next = &losses[missed].nodes;
        warnings.push(format!("{before} did not come back in sync, so {next} was not restarted"));
    } else if let Some(run) = runs.iter().find(|run| !run.inconclusive_reasons.is_empty()) {
        warnings.extend(run.inconclusive_reasons.iter().cloned());
    }
    let Some(TestTopic { topic, .. }) = experiment.topics.first() else { return warnings };
    if !state.quorum && !state.brokers_up.is_empty() {
        warnings.push(format!(
            "without a quorum no leader can be elected: the next broker that is lost takes its \
             partitions down (--then \"leader({}-0)\")",
            topic.name
        ));
    }
    let is_at_limit = |tested: &&TestTopic| {
        let min = min_in_sync(tested, cluster);
        let of_topic = state.isr.iter().filter(|(key, _)| *key.topic == *tested.topic.name);
        let in_sync = || of_topic.clone().map(|(_, isr)| isr.len());
        in_sync().min() == min
            && in_sync().max() > Some(1)
            && usize::try_from(tested.topic.replication_factor).ok() > min
    };
    let at_limit: Vec<_> = experiment.topics.iter().filter(is_at_limit).collect();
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
            "only min.insync.replicas={left} replicas{of_topics} are in sync: one more lost \
             interrupts acks=all"
        ));
    }
    let needed = zookeeper::quorum::majority_of(state.voters);
    if state.quorum && state.voters > needed && state.servers_up.len() == needed {
        let server = if cluster.is_kraft() { "controller" } else { "ZooKeeper" };
        warnings.push(format!("one more {server} lost, and there is no quorum"));
    }
    warnings
}

fn count(number: usize, what: &str) -> String {
    format!("{number} {what}{}", if number == 1 { "" } else { "s" })
}

pub(super) fn describe_cluster(cluster: &Cluster) -> String {
    let controllers = count(cluster.all_controllers().count(), "controller");
    let servers = match cluster.brokers.iter().filter(|one| one.is_controller()).count() {
        _ if !cluster.is_kraft() => count(cluster.zookeepers.len(), "ZooKeeper"),
        0 => controllers,
        _ if cluster.controllers.is_empty() => format!("{controllers} in combined mode"),
        combined => format!("{controllers} ({combined} in combined mode)"),
    };
    let Some(broker) = cluster.brokers.first() else { return servers };
    let brokers = count(cluster.brokers.len(), "broker");
    format!("{servers}, {brokers} of Kafka {}", broker.release)
}

/// Describes the topics. Those with the same settings are named together.
pub fn describe_topics(topics: &[TestTopic]) -> Vec<String> {
    let mut groups: Vec<(String, Vec<&str>)> = Vec::new();
    for TestTopic { topic, is_added, .. } in topics {
        let min = topic.config.get(MIN_IN_SYNC);
        let min = min.map(|min| format!(", min.insync.replicas {min}")).unwrap_or_default();
        let assumed = if *is_added { " (assumed: --topic)" } else { "" };
        let partitions = count(topic.partitions as usize, "partition");
        let factor = topic.replication_factor;
        let settings = format!("{partitions}, replication factor {factor}{min}{assumed}");
        match groups.iter_mut().find(|(known, _)| *known == settings) {
            Some((_, names)) => names.push(&topic.name),
            None => groups.push((settings, vec![&topic.name])),
        }
    }
    let text = |(settings, names): &(String, Vec<&str>)| {
        let each = if names.len() > 1 { "each " } else { "" };
        format!("{}: {each}{settings}", list_topics(names))
    };
    groups.iter().map(text).collect()
}
