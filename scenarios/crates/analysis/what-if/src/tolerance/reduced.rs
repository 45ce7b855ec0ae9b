//! A run on a scaled-down cluster that represents one kind of failure. Its cluster has all voters,
//! a few brokers of each kind, and one partition of each kind with dedicated clients.

use std::path::Path;

use broker::mechanism::IsrWrite;
use cluster::{CapturedState, Cluster, MIN_IN_SYNC, Origin, Property, Topic};
use explore::diagnosis;
use history::waits::OUTAGE_MIN;
use kafka_wire::id::TopicPartition;
use kafka_wire::topic_names::{CONSUMER_OFFSETS, TRANSACTION_STATE};
use machine::{Duration, Instant, SortedMap};
use report::run::Run;
use runner::Case;
use runner::{RunObserver, SimWorldQuery};
use scenario::ScenarioError;
use scenario::build::{ClientOperation, END, START, outage};
use scenario::client::Acks;
use scenario::plan::make_plan;
use zookeeper::quorum::majority_of;

use super::kinds::{LossKind, NodeKinds, PartitionKind, ReplicaAfterFailure};
use crate::QuestionRunner;
use crate::error::WhatIfError;
use crate::experiment::{CoordinatedClient, Experiment, LostNodes, free_name};
use crate::generator::{COMMIT_INTERVAL, Expected};
use crate::matrix::{Reason, SubjectKind};
use crate::measurement::{MeasuredWait, Measurement};
use crate::outages::waits_of_admin_commands;
use crate::question::{FailureMode, Question};
use crate::source::SourceCluster;

/// The topic that groups consume from and transactions produce to. Its only replica is placed on a
/// surviving broker if possible.
pub const OTHER_TOPIC: &str = "other-topic";
/// Records per second for each partition.
const RATE: usize = 3;
/// An outage longer than this may have been cut short by the end of the run.
const LONG_PAUSE_MS: u64 = 39_000;
/// A client that commits nothing in this final period of the run counts as unable to commit.
const LAST_COMMIT_WITHIN: Duration = Duration::from_secs(5);
/// The first id to try for a broker that stands in for out-of-sync replicas.
const FIRST_STOPPED_BROKER_ID: i32 = 900;

/// The impact of a failure on one operation. Greater values are worse.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum OperationImpact {
    /// The operation recovers automatically. Holds the longest outage in ms, or 0 if there is none.
    Pauses(u64),
    Stops,
}

impl OperationImpact {
    /// The length of the outage if the operation recovers, and otherwise 0.
    pub fn pause_ms(self) -> u64 {
        match self {
            Self::Pauses(ms) => ms,
            Self::Stops => 0,
        }
    }
}

/// The worst entry of a cell of the matrix. Greater values are worse.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CellResult {
    /// The longest outage is rounded up, as in the cell.
    Recovers {
        seconds: u64,
    },
    SendsFail,
    Down,
    Lost,
}

/// Orders outcomes. Greater values are worse.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct OutcomeRank {
    pub result: CellResult,
    write: OperationImpact,
    read: OperationImpact,
}

/// The worst-case impact of a failure on one kind of partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartitionOutcome {
    pub write: OperationImpact,
    pub read: OperationImpact,
    pub loses_records: bool,
    /// Whether the partition's producer fails to deliver records.
    pub gives_up: bool,
    /// Why the partition is unavailable, if it is.
    pub reason: Reason,
    /// A sentence on the part of the outcome that is inferred, because the run cannot show it.
    pub inference: Option<&'static str>,
}

impl PartitionOutcome {
    fn of_writes(write: OperationImpact, reason: Reason) -> Self {
        Self {
            write,
            read: OperationImpact::Pauses(0),
            loses_records: false,
            gives_up: false,
            reason,
            inference: None,
        }
    }

    pub fn rank(&self) -> OutcomeRank {
        let result = match self.write.max(self.read) {
            _ if self.loses_records => CellResult::Lost,
            OperationImpact::Stops => CellResult::Down,
            _ if self.gives_up => CellResult::SendsFail,
            OperationImpact::Pauses(ms) => CellResult::Recovers { seconds: ms.div_ceil(1_000) },
        };
        OutcomeRank { result, write: self.write, read: self.read }
    }

    /// Whether clients notice the failure at all.
    pub fn has_impact(&self) -> bool {
        self.write.max(self.read) > OperationImpact::Pauses(0)
            || self.loses_records
            || self.gives_up
    }

    /// Whether a client is blocked for long although the partition's state does not explain it.
    fn is_unexplained(&self) -> bool {
        let unexplained = match self.reason {
            Reason::Other => self.write.max(self.read),
            Reason::TooFewInSync => self.read,
            _ => return false,
        };
        unexplained > OperationImpact::Pauses(LONG_PAUSE_MS)
    }

    pub fn worse(self, other: Self) -> Self {
        Self {
            write: self.write.max(other.write),
            read: self.read.max(other.read),
            loses_records: self.loses_records || other.loses_records,
            gives_up: self.gives_up || other.gives_up,
            reason: if other.write > self.write { other.reason } else { self.reason },
            inference: self.inference.or(other.inference),
        }
    }
}

/// The results of one run.
pub struct Outcomes {
    /// One outcome per partition kind, in the same order.
    pub partitions: Vec<PartitionOutcome>,
    /// The outcome for admin commands, or for ZooKeeper clients if there are no brokers.
    pub metadata: PartitionOutcome,
    /// Invariant violations and other reasons to doubt the run.
    pub inconclusive_reasons: Vec<String>,
    pub not_simulated: Vec<String>,
}

impl Outcomes {
    /// The outcome for the partition kind at `position` or, without one, for the metadata.
    pub fn at(&self, position: Option<usize>) -> PartitionOutcome {
        position.map_or(self.metadata, |position| self.partitions[position])
    }
}

/// The failed and surviving nodes of a run, by node kind.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChosenNodes {
    lost: Vec<Vec<usize>>,
    left: Vec<Vec<usize>>,
}

impl ChosenNodes {
    /// Sorts the nodes of each kind by `rank`. The first nodes fail.
    pub fn new<K: Ord>(nodes: &NodeKinds, loss: &LossKind, rank: impl Fn(usize) -> K) -> Self {
        let mut chosen = Self { lost: Vec::new(), left: Vec::new() };
        for (members, counts) in nodes.members.iter().zip(&loss.nodes) {
            let mut members = members[..counts.lost + counts.left].to_vec();
            members.sort_by_key(|node| rank(*node));
            chosen.left.push(members.split_off(counts.lost));
            chosen.lost.push(members);
        }
        chosen
    }

    /// Chooses the nodes that actually fail and those that host the partition's replicas, plus as
    /// many other nodes as each kind needs.
    pub fn exactly(nodes: &NodeKinds, loss: &LossKind, lost: &[usize], replicas: &[usize]) -> Self {
        let mut chosen = Self { lost: Vec::new(), left: Vec::new() };
        assert_eq!(nodes.members.len(), loss.nodes.len(), "a failure has counts for each kind");
        for (members, counts) in nodes.members.iter().zip(&loss.nodes) {
            let mut members = members.clone();
            members.sort_by_key(|node| {
                replicas.iter().position(|replica| replica == node).unwrap_or(usize::MAX)
            });
            let (gone, left): (Vec<usize>, Vec<usize>) =
                members.iter().partition(|node| lost.contains(node));
            chosen.lost.push(gone.into_iter().take(counts.lost).collect());
            chosen.left.push(left.into_iter().take(counts.left).collect());
        }
        chosen
    }
}

/// One kind of failure applied to several kinds of partitions. Partitions of the same internal
/// topic must have the same settings and replica count.
#[derive(Clone, Copy)]
pub struct ReducedRun<'a> {
    pub source: &'a SourceCluster,
    pub question: &'a Question,
    pub nodes: &'a NodeKinds,
    pub loss: &'a LossKind,
    pub kinds: &'a [PartitionKind],
    /// The position of a kind whose topic has a real name instead of a placeholder, and that name.
    pub real_name: Option<(usize, &'a str)>,
    /// Whether the run only illustrates its single partition kind. It then needs no admin command,
    /// and its group member needs records to commit.
    pub is_illustration: bool,
}

/// The inputs for generating a run's scenario.
#[derive(Clone)]
pub struct Setup {
    source: SourceCluster,
    pub question: Question,
    pub experiment: Experiment,
    /// The partition that represents each partition kind.
    pub partitions: Vec<TopicPartition>,
}

impl Setup {
    fn runner(&self) -> QuestionRunner<'_> {
        QuestionRunner { source: &self.source, directory: Path::new(""), name: "what-if" }
    }

    /// The names of the clients that show the outcome for the partition kind at `position` or,
    /// without one, for the metadata.
    pub fn clients_at(&self, position: Option<usize>) -> Vec<String> {
        let Experiment { admin_steps, session, topics, .. } = &self.experiment;
        let Some(position) = position else {
            if admin_steps.is_empty() {
                return Vec::from_iter(session.clone());
            }
            return admin_steps.iter().map(|admin| admin.id.clone()).collect();
        };
        let TopicPartition { topic, partition } = &self.partitions[position];
        if let Some(tested) = topics.iter().find(|tested| *tested.topic.name == **topic) {
            return vec![tested.producer.clone(), tested.consumer.clone()];
        }
        let count = partition_count(&self.partitions, topic);
        vec![CoordinatedClient::name_for(**topic == *TRANSACTION_STATE, *partition, count)]
    }

    /// Replays the measured run with a recording, for the HTML report. With `finds_causes`, the run
    /// is also diagnosed, which takes one re-run per step.
    pub fn record(
        &self,
        seed: u64,
        description: String,
        finds_causes: bool,
    ) -> Result<Run, WhatIfError> {
        let experiment = &self.experiment;
        let mut expected = Expected { description, ..Expected::every_loss(experiment) };
        let has_topics = !experiment.topics.is_empty();
        let has_group = experiment.coordinated.iter().any(|client| !client.is_transactional);
        let has_transactions = experiment.coordinated.iter().any(|client| client.is_transactional);
        for (work, is_performed) in [
            ("produce", has_topics || has_transactions),
            ("consume", has_topics || has_group),
            ("commit", has_group),
            ("session", !experiment.is_kraft()),
            ("write", !experiment.is_kraft()),
        ] {
            if is_performed {
                let any_time = outage(ClientOperation::new(work, "*")).may_begin(START..=END);
                expected.entries.push(any_time.into());
            }
        }

        let (scenario, cluster) = self.runner().scenario(&self.question, experiment, &expected)?;
        let reproduce_command = self.question.command_line.clone();
        let case = Case::new(&scenario, &cluster, seed).ignoring_cluster_files();
        let observer = RunObserver { reproduce_command, ..RunObserver::default() };
        // One page embeds dozens of these runs, and requests would be most of its size.
        let mut observer = RunObserver { requests: None, ..observer.with_report(case.plan()) };
        if !finds_causes {
            return Ok(case.run_with(&mut observer));
        }
        Ok(diagnosis::run_without_experiments(&case, &mut observer))
    }
}

impl ReducedRun<'_> {
    /// Chooses the nodes that fail. With `loses_leaders`, the active controller and the ZooKeeper
    /// leader are among them where possible; otherwise they are spared.
    pub fn choose_nodes(&self, seed: u64, loses_leaders: bool) -> Result<ChosenNodes, WhatIfError> {
        let leaders = self.find_leaders(seed)?;
        // `false` sorts first, and the first nodes fail.
        Ok(ChosenNodes::new(self.nodes, self.loss, |node| {
            leaders.contains(&self.nodes.names[node]) != loses_leaders
        }))
    }

    /// Runs the simulation. Also returns the setup with which it can be replayed.
    pub fn measure(
        &self,
        chosen: &ChosenNodes,
        seed: u64,
    ) -> Result<(Outcomes, Setup), WhatIfError> {
        let mut setup = self.setup(chosen)?;
        let mut outcomes = self.outcomes(&setup, seed)?;
        if outcomes.metadata == PartitionOutcome::of_writes(OperationImpact::Stops, Reason::Other) {
            outcomes.metadata.write = self.later_admin_command(setup.clone(), seed)?;
            if outcomes.metadata.write != OperationImpact::Stops {
                outcomes.metadata.inference = Some(
                    "The command in this run times out. The outage lasts until a later command \
                     succeeds, which another run shows.",
                );
            }
        }

        if self.question.observe_for.is_some()
            || !outcomes.partitions.iter().any(PartitionOutcome::is_unexplained)
        {
            return Ok((outcomes, setup));
        }

        // A client is blocked for no apparent reason. Recovery may take several timeouts, so
        // observe the cluster for longer.
        let longer = setup.experiment.observed_for.saturating_mul(3);
        setup.experiment.observe_longer(longer);
        Ok((Outcomes { metadata: outcomes.metadata, ..self.outcomes(&setup, seed)? }, setup))
    }

    /// Retries the admin command later. A command sent to an unresponsive node times out, but a
    /// later command may succeed.
    fn later_admin_command(
        &self,
        mut setup: Setup,
        seed: u64,
    ) -> Result<OperationImpact, ScenarioError> {
        let delay = setup.experiment.observed_for;
        setup.experiment.observe_longer(delay);
        for admin in &mut setup.experiment.admin_steps {
            admin.after = admin.after + delay;
        }
        Ok(match self.outcomes(&setup, seed)?.metadata.write {
            OperationImpact::Pauses(ms) => OperationImpact::Pauses(delay.as_millis() + ms),
            OperationImpact::Stops => OperationImpact::Stops,
        })
    }

    fn outcomes(&self, setup: &Setup, seed: u64) -> Result<Outcomes, ScenarioError> {
        let run = setup.runner().measure(&setup.question, &setup.experiment, seed)?;

        // The client impact of a known Kafka issue is measured like any other impact.
        let mut inconclusive_reasons: Vec<String> = run
            .violations
            .iter()
            .filter(|violation| violation.kind.known().is_none())
            .map(|violation| format!("{}: {}", violation.invariant, violation.message))
            .collect();
        if self.loss.nodes.iter().any(|counts| counts.lost > 0) {
            inconclusive_reasons.extend(run.inconclusive_reasons.iter().cloned());
        }

        let mut outcomes = Outcomes {
            partitions: self
                .kinds
                .iter()
                .zip(&setup.partitions)
                .map(|(kind, partition)| outcome_of(kind, partition, setup, &run))
                .collect(),
            metadata: outcome_for_metadata(&setup.experiment, &run),
            inconclusive_reasons,
            not_simulated: run.not_simulated.iter().map(ToString::to_string).collect(),
        };

        // Wiping a majority of voters loses all topics, so invariant violations are the expected
        // result.
        let voters = setup.source.cluster.voters();
        let wiped = setup.experiment.losses[0]
            .nodes
            .names()
            .iter()
            .filter(|node| voters.contains(&node.as_str()))
            .count();
        if self.loss.how == FailureMode::Wipe && wiped >= majority_of(voters.len()) {
            outcomes.inconclusive_reasons.clear();
            for outcome in outcomes.partitions.iter_mut().chain([&mut outcomes.metadata]) {
                outcome.loses_records = true;
                outcome.inference =
                    Some("A majority of the voters lose their disks, which loses all topics.");
            }
        }
        Ok(outcomes)
    }

    /// Finds the leaders at the time of the failure. They depend on the seed but not on topics or
    /// clients, so this runs the same cluster without topics or clients until the time of the
    /// failure.
    fn find_leaders(&self, seed: u64) -> Result<Vec<String>, WhatIfError> {
        let mut setup = self.setup(&ChosenNodes::new(self.nodes, self.loss, |_| ()))?;
        setup.experiment.topics.clear();
        setup.experiment.coordinated.clear();

        let runner = setup.runner();
        let (scenario, cluster) =
            runner.scenario(&setup.question, &setup.experiment, &Expected::default())?;
        let mut plan = make_plan(&scenario, &cluster, seed);
        plan.topics.clear();
        plan.duration = setup.experiment.first_loss_at.saturating_sub(Duration::from_secs(1));
        let (_, deployment) =
            Case::of_plan(plan, &cluster).run_for_final_state(&mut RunObserver::default());

        let history = &deployment.history;
        let world = &deployment.world;
        let of_ensemble = history.leader(history.kafka.ensemble, &SimWorldQuery(world));
        let leaders = history.kafka.controller_node().into_iter().chain(of_ensemble);
        Ok(leaders.map(|node| world.name_of(node).to_owned()).collect())
    }

    fn setup(&self, chosen: &ChosenNodes) -> Result<Setup, WhatIfError> {
        let mut cluster = self.cluster_with(chosen);
        let stopped_ids = self.add_stopped_brokers(&mut cluster);
        let mut partitions = Vec::new();
        for (position, kind) in self.kinds.iter().enumerate() {
            let name = match (kind.topic.subject, self.real_name) {
                (SubjectKind::Groups, _) => CONSUMER_OFFSETS.to_owned(),
                (SubjectKind::Transactions, _) => TRANSACTION_STATE.to_owned(),
                (_, Some((named, name))) if named == position => name.to_owned(),
                _ => format!("kind-{}", position + 1),
            };
            let replicas = self.broker_ids(kind, chosen, &stopped_ids);
            partitions.push(add_partition(&mut cluster, &name, &kind.topic.config, replicas));
        }

        let mut running = chosen
            .left
            .iter()
            .chain(&chosen.lost)
            .flatten()
            .filter(|node| !cluster.state.down.contains(&self.nodes.names[**node]));
        let needs_other_topic = self.kinds.is_empty()
            || self.kinds.iter().any(|kind| kind.topic.subject != SubjectKind::Topic);
        if needs_other_topic && let Some(id) = running.find_map(|node| self.nodes.ids[*node]) {
            add_partition(
                &mut cluster,
                OTHER_TOPIC,
                &[(MIN_IN_SYNC.to_owned(), "1".to_owned())],
                vec![id],
            );
        }

        // The internal topics have one partition per kind, and the brokers must map groups and
        // transactions to that many.
        for (key, topic) in [
            ("offsets.topic.num.partitions", CONSUMER_OFFSETS),
            ("transaction.state.log.num.partitions", TRANSACTION_STATE),
        ] {
            let count = partition_count(&partitions, topic).max(1);
            for broker in &mut cluster.brokers {
                broker.set(Property::new(key, &count.to_string(), origin()));
            }
        }

        let lost = chosen.lost.iter().flatten().map(|node| self.nodes.names[*node].clone());
        let question = Question {
            // Only a placeholder: the experiment's nodes are replaced below.
            lose: vec!["brokers".to_owned()],
            how: self.loss.how,
            return_after: self.loss.return_after,
            topic: None,
            ..self.question.clone()
        };
        let mut experiment =
            Experiment::new(&question, &cluster, &[], cluster.simulated_errors().next().is_some())?;
        experiment.losses[0].nodes = LostNodes::Named(lost.collect());
        experiment.rate = RATE;
        experiment.topics.retain(|tested| {
            tested.topic.name != OTHER_TOPIC || self.kinds.is_empty() || self.is_illustration
        });
        if self.is_illustration {
            experiment.admin_steps.clear();
        }

        for (kind, partition) in self.kinds.iter().zip(&partitions) {
            if kind.topic.subject == SubjectKind::Topic {
                continue;
            }
            let is_transactional = kind.topic.subject == SubjectKind::Transactions;
            experiment.coordinated.push(CoordinatedClient {
                name: CoordinatedClient::name_for(
                    is_transactional,
                    partition.partition,
                    partition_count(&partitions, &partition.topic),
                ),
                is_transactional,
                topic: OTHER_TOPIC.to_owned(),
                starts_at: experiment.clients_start_at,
            });
        }

        Ok(Setup { source: self.source.with_cluster(cluster), question, experiment, partitions })
    }

    /// The cluster without its topics, and without the brokers that were not chosen.
    fn cluster_with(&self, chosen: &ChosenNodes) -> Cluster {
        let whole = &self.source.cluster;
        let kept: Vec<&String> = chosen
            .lost
            .iter()
            .chain(&chosen.left)
            .flatten()
            .map(|node| &self.nodes.names[*node])
            .collect();
        let mut clients = whole.clients.clone();
        clients.consumer.remove("group.id");
        let down = whole.state.down.iter().filter(|node| kept.contains(node)).cloned().collect();

        let mut cluster = Cluster {
            hosts: whole.hosts.clone(),
            published_ports: whole.published_ports.clone(),
            zookeepers: whole.zookeepers.clone(),
            connect_string: whole.connect_string.clone(),
            controllers: whole.controllers.clone(),
            brokers: whole
                .brokers
                .iter()
                .filter(|broker| kept.contains(&&broker.name))
                .cloned()
                .collect(),
            hardware: whole.hardware,
            findings: whole.errors().cloned().collect(),
            state: CapturedState { down, ..CapturedState::default() },
            clients,
            ..Cluster::default()
        };

        // The failure already includes every node that shares a machine.
        for host in &mut cluster.hosts {
            host.machine = None;
        }
        cluster
    }

    /// Adds stopped brokers to stand in for out-of-sync replicas, and returns their ids.
    fn add_stopped_brokers(&self, cluster: &mut Cluster) -> Vec<i32> {
        let count = self
            .kinds
            .iter()
            .map(|kind| {
                kind.replicas
                    .iter()
                    .filter(|replica| **replica == ReplicaAfterFailure::Behind)
                    .count()
            })
            .max()
            .unwrap_or_default();
        let whole = &self.source.cluster;
        let ids: Vec<i32> = (FIRST_STOPPED_BROKER_ID..)
            .filter(|id| whole.kafka_nodes().all(|node| node.id() != Some(*id)))
            .take(count)
            .collect();

        for (number, id) in (1..).zip(&ids) {
            let name = free_name(&format!("behind-{number}"), cluster);
            let model = &whole.brokers[0];
            cluster.hosts.push(whole.host_beside(&model.host, &name));
            cluster.brokers.push(model.like(&name, *id, &origin()));
            cluster.state.down.insert(name);
        }
        ids
    }

    fn broker_ids(&self, kind: &PartitionKind, chosen: &ChosenNodes, stopped: &[i32]) -> Vec<i32> {
        let mut ids = Vec::new();
        for (place, replica) in kind.replicas.iter().enumerate() {
            // Replicas in the same state need different brokers.
            let before = kind.replicas[..place].iter().filter(|other| *other == replica).count();
            ids.push(match *replica {
                ReplicaAfterFailure::Lost(of) => {
                    self.nodes.ids[chosen.lost[of][before]].unwrap_or(-1)
                }
                ReplicaAfterFailure::Left(of) => {
                    self.nodes.ids[chosen.left[of][before]].unwrap_or(-1)
                }
                ReplicaAfterFailure::Behind => stopped[before],
            });
        }
        ids
    }
}

fn partition_count(partitions: &[TopicPartition], topic: &str) -> i32 {
    partitions.iter().filter(|partition| *partition.topic == *topic).count() as i32
}

fn origin() -> Origin {
    Origin::Derived("the scaled-down cluster".to_owned())
}

/// Adds a partition, creating its topic if necessary.
fn add_partition(
    cluster: &mut Cluster,
    name: &str,
    config: &[(String, String)],
    replicas: Vec<i32>,
) -> TopicPartition {
    if cluster.topics.iter().all(|topic| topic.name != name) {
        cluster.topics.push(Topic {
            name: name.parse().expect("the name is that of a topic, or generated"),
            partitions: 0,
            replication_factor: replicas.len() as i16,
            assignment: SortedMap::new(),
            sizes: SortedMap::new(),
            config: config.iter().cloned().collect(),
        });
    }

    let topic =
        cluster.topics.iter_mut().find(|topic| topic.name == name).expect("the topic was added");
    topic.assignment.insert(topic.partitions, replicas);
    topic.partitions += 1;
    TopicPartition::new(name, topic.partitions - 1)
}

/// The worst effect among the waits. A wait that outlasts the observation counts as permanent.
fn effect_of<'w>(waits: impl Iterator<Item = &'w MeasuredWait>) -> OperationImpact {
    let mut longest_ms = 0;
    for wait in waits.filter(|wait| wait.is_long_outage()) {
        let Some(to) = wait.to else { return OperationImpact::Stops };
        longest_ms = longest_ms.max(to.duration_since(wait.from).as_millis());
    }
    OperationImpact::Pauses(longest_ms)
}

fn effect_on_commits(commits: &[Instant], run: &Measurement) -> OperationImpact {
    if commits.last().is_none_or(|last| *last + LAST_COMMIT_WITHIN < run.final_state.at) {
        return OperationImpact::Stops;
    }

    let gaps = commits.windows(2).filter(|pair| pair[1] > run.first_loss_at);
    let longest = gaps.map(|pair| pair[1].duration_since(pair[0].max(run.first_loss_at))).max();
    match longest {
        // Commits are periodic, so only a gap beyond their interval can be an outage.
        Some(gap) if gap > COMMIT_INTERVAL + OUTAGE_MIN => OperationImpact::Pauses(gap.as_millis()),
        _ => OperationImpact::Pauses(0),
    }
}

fn outcome_of(
    kind: &PartitionKind,
    partition: &TopicPartition,
    setup: &Setup,
    run: &Measurement,
) -> PartitionOutcome {
    let left = kind
        .replicas
        .iter()
        .filter(|replica| matches!(replica, ReplicaAfterFailure::Left(_)))
        .count();
    let lost = kind
        .replicas
        .iter()
        .filter(|replica| matches!(replica, ReplicaAfterFailure::Lost(_)))
        .count();
    let cluster = &setup.source.cluster;
    let topic = cluster
        .topics
        .iter()
        .find(|topic| *topic.name == *partition.topic)
        .expect("the topic was added");

    let returns_after_power_loss =
        setup.question.how == FailureMode::PowerLoss && setup.question.nodes_return();
    let reason = match (left, lost) {
        (0, 0) => Reason::NoReplica,
        (0, _) if returns_after_power_loss && run.final_state.offline_partitions == 0 => {
            Reason::UnflushedRecordsLost
        }
        (0, _) if kind.replicas.len() == 1 => Reason::OnlyReplica,
        (0, _) => Reason::NoInSyncReplica,
        _ if !run.final_state.quorum => Reason::NoQuorum,
        _ if left < cluster.min_insync_replicas(topic) => Reason::TooFewInSync,
        _ => Reason::Other,
    };

    let has_lost =
        run.lost.iter().any(|((name, _), records)| **name == *partition.topic && *records > 0);
    // The out-of-sync replica would be elected, but its broker is stopped in this run.
    let elects_uncleanly = left == 0
        && lost > 0
        && lost < kind.replicas.len()
        && cluster.allows_unclean_election(topic);
    let reason = if elects_uncleanly { Reason::UncleanElection } else { reason };

    let is_wiped = setup.question.how == FailureMode::Wipe && lost > 0;
    // Re-replication takes seconds here but hours in production, so waiting for it counts as
    // unavailable.
    let waits_for_copy = is_wiped && reason == Reason::TooFewInSync;

    let blocks_handlers = may_block_handlers(setup, run);
    let inference = if elects_uncleanly {
        Some("An unclean election would lose records. This run keeps the lagging replica stopped.")
    } else if blocks_handlers {
        Some("Without ZooKeeper, this Kafka version can block all request handlers under load.")
    } else if waits_for_copy {
        Some("Re-replication takes seconds in this run, but can take hours in production.")
    } else {
        None
    };

    let Some(tested) =
        setup.experiment.topics.iter().find(|tested| tested.topic.name == topic.name)
    else {
        // An internal topic has no producer of its own, so commits show whether it works.
        let is_transactional = kind.topic.subject == SubjectKind::Transactions;
        let name =
            CoordinatedClient::name_for(is_transactional, partition.partition, topic.partitions);
        let write = effect_on_commits(run.commits.get(&name).map_or(&[], Vec::as_slice), run);
        let write = if waits_for_copy || blocks_handlers { OperationImpact::Stops } else { write };
        let loses_records = elects_uncleanly || ((has_lost || is_wiped) && left == 0);
        let outcome = PartitionOutcome::of_writes(write, reason);
        return PartitionOutcome { loses_records, inference, ..outcome };
    };

    let write = if run.started_clients.contains(&tested.producer) {
        effect_of(run.produce_waits.get(partition).into_iter().flatten())
    } else {
        OperationImpact::Stops
    };
    let read = if run.started_clients.contains(&tested.consumer) {
        let waits = run.consume_waits.get(partition).into_iter().flatten();
        // If writes are unavailable, a consumer that sees no new records is not missing any.
        effect_of(waits.filter(|wait| {
            wait.to.is_some() || wait.cannot_read || write != OperationImpact::Stops
        }))
    } else {
        OperationImpact::Stops
    };

    // Without retries, a request during a leader change fails, even if this run sent no request at
    // that moment.
    let never_retries =
        cluster.clients.producer.get("retries").is_some_and(|retries| retries.value == "0");
    let may_give_up = never_retries && matches!(kind.replicas[0], ReplicaAfterFailure::Lost(_));
    let gives_up = may_give_up || run.giving_up.contains(&*tested.producer);
    let inference = inference
        .or(may_give_up.then_some("With retries=0, any send during the leader change fails."));

    let stops = blocks_handlers || (waits_for_copy && setup.question.acks == Acks::All);
    let write = if stops { OperationImpact::Stops } else { write };
    let loses_records = has_lost || elects_uncleanly || (is_wiped && left == 0);
    let read = if blocks_handlers { OperationImpact::Stops } else { read };
    PartitionOutcome { write, read, loses_records, gives_up, reason, inference }
}

/// Up to Kafka 2.6, request handlers block when a leader cannot write its ISR to ZooKeeper.
/// Whether a handler remains free for a partition depends on the load on other partitions.
fn may_block_handlers(setup: &Setup, run: &Measurement) -> bool {
    let cluster = &setup.source.cluster;
    !run.final_state.quorum
        && setup.experiment.losses[0]
            .nodes
            .names()
            .iter()
            .any(|node| cluster.brokers.iter().any(|broker| broker.name == *node))
        && cluster
            .brokers
            .iter()
            .any(|broker| broker.mechanisms().isr_write != IsrWrite::AlterPartition)
}

fn outcome_for_metadata(experiment: &Experiment, run: &Measurement) -> PartitionOutcome {
    let (admins, errors): (Vec<MeasuredWait>, Vec<Option<String>>) =
        waits_of_admin_commands(experiment, run).into_iter().unzip();
    let waits = if experiment.admin_steps.is_empty() { &run.session_waits } else { &admins };
    let state = &run.final_state;
    if !state.quorum {
        return PartitionOutcome::of_writes(OperationImpact::Stops, Reason::NoQuorum);
    }
    if errors.iter().flatten().any(|error| error == "TimeoutException") {
        return PartitionOutcome::of_writes(OperationImpact::Stops, Reason::Other);
    }
    PartitionOutcome::of_writes(effect_of(waits.iter()), Reason::Other)
}
