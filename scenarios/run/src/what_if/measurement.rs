//! Measures one run of an experiment from the events of all nodes and the final history.

use broker::event::{BrokerEvent, StateChangeReason};
use broker::mechanism::HighWatermarkUnderMinIsr;
use checks::NodeEvent;
use checks::history::{History, Service, waits};
use cluster::Cluster;
use kafka_client::event::{AdminCommandResult, KafkaClientEvent, RequestFailure};
use kafka_wire::id::{BrokerId, TopicPartition};
use kraft::controller::ControllerEvent;
use kraft::raft::{RaftEvent, RaftRole};
use machine::{Duration, Instant, SortedMap, SortedSet};
use reports::not_simulated::NotSimulated;
use reports::run::{Outage, Run};
use scenario::plan::{Plan, Trigger};
use sim::world::NodeId;
use zookeeper::event::{ClientCnxnEvent, QuorumPeerEvent};
use zookeeper::id::SessionId;
use zookeeper::quorum::majority_of;

use super::experiment::Experiment;
use super::question::FailureMode::{Kill, Restart, Stop};
use crate::deploy::Deployment;
use crate::runner::SimWorldQuery;

/// A client must have worked at least this long before the first loss to count as working.
const STARTED_BEFORE_LOSS: Duration = Duration::from_secs(2);

/// A time in which a partition did not work for a client; without an end if it lasted to the end of
/// the run.
pub type Wait = (Instant, Option<Instant>);

/// The measurements of one run. Partitions are those of the tested topics.
#[derive(Clone, Debug, Default)]
pub struct Measurement {
    pub seed: u64,
    /// Failed checks with their messages. Interruptions and losses are measured separately.
    pub violations: Vec<(String, String)>,
    /// How the run differs from the question: steps without effect, topics that were not created.
    pub inconclusive_reasons: Vec<String>,
    pub not_simulated: Vec<NotSimulated>,
    /// When each step fired, and the nodes to which it was applied.
    pub steps: SortedMap<String, (Instant, Vec<String>)>,
    pub first_loss_at: Instant,
    pub returned_at: Option<Instant>,
    /// Clients that worked before the first loss.
    pub started_clients: SortedSet<String>,
    /// How long producers waited for partitions after the first loss.
    pub produce_waits: SortedMap<TopicPartition, Vec<Wait>>,
    /// The same for consumers.
    pub consume_waits: SortedMap<TopicPartition, Vec<Wait>>,
    /// The errors after which the producer retried or gave up, each with its last occurrence.
    pub failures: SortedMap<TopicPartition, SortedMap<RequestFailure, Instant>>,
    /// The number of acknowledged records.
    pub acknowledged: u64,
    /// The number of records that the producers failed to deliver.
    pub given_up: u64,
    pub outages: Vec<Outage>,
    pub isr_changes: SortedMap<TopicPartition, Vec<IsrChange>>,
    /// Expired broker sessions: the time and the broker.
    pub expired_sessions: Vec<(Instant, String)>,
    /// When a KRaft controller became active, and whether the one before it had handed over.
    pub activations: Vec<(Instant, bool)>,
    /// Whether the losses left no majority of the KRaft voters, even if they came back.
    pub has_lost_majority: bool,
    /// Whether the lost nodes neither answer nor close their connections.
    pub are_losses_silent: bool,
    /// The size of the ISR below which nothing is committed, by topic (KAFKA-15583).
    pub isr_needed_to_commit: SortedMap<String, usize>,
    /// The negotiated session timeout of each broker, in ms.
    pub session_timeouts: SortedMap<String, u64>,
    /// The results of admin commands by step id, each with its end.
    pub admins: SortedMap<String, (Instant, AdminCommandResult)>,
    /// The number of lost records by topic and by the rule that allows the loss (`acks=1`, `E2`);
    /// the rule is empty if there is none.
    pub lost: SortedMap<(String, &'static str), u64>,
    /// Nodes that refused to start: the time, the node and the reason.
    pub refused_starts: Vec<(Instant, String, String)>,
    pub final_state: FinalState,
}

/// A new ISR.
#[derive(Clone, Debug)]
pub struct IsrChange {
    pub at: Instant,
    pub isr: Vec<BrokerId>,
    /// The controller's reason for the change; `None` if the leader changed the ISR.
    pub decision: Option<StateChangeReason>,
}

/// The state of the cluster at the end of a run.
#[derive(Clone, Debug, Default)]
pub struct FinalState {
    pub at: Instant,
    /// Whether the ensemble used by the brokers, or their controllers, have a leader with a quorum.
    pub quorum: bool,
    pub voters: usize,
    /// ZooKeeper servers or KRaft voters.
    pub servers_up: Vec<String>,
    /// More than one if the servers are not configured as one ensemble.
    pub ensembles: usize,
    /// Brokers that are running and serving.
    pub brokers_up: Vec<String>,
    /// The leader of each partition, if it is running.
    pub leaders: SortedMap<TopicPartition, Option<String>>,
    /// Leaders that are not running but still registered and unfenced.
    pub dead_leaders: SortedMap<TopicPartition, String>,
    pub isr: SortedMap<TopicPartition, Vec<String>>,
    pub replicas: SortedMap<TopicPartition, Vec<String>>,
    /// The number of partitions, of all topics, whose leader is not registered.
    pub offline_partitions: usize,
}

/// Records the measurements during a run.
pub struct MeasurementRecorder<'e> {
    experiment: &'e Experiment,
    cluster: &'e Cluster,
    /// Whether the last active controller has resigned for a shutdown.
    has_resigned: bool,
    /// Whether brokers commit nothing with fewer than `min.insync.replicas` in sync.
    needs_min_isr: bool,
    measurement: Measurement,
    session_owners: SortedMap<SessionId, String>,
}

impl<'e> MeasurementRecorder<'e> {
    pub fn new(experiment: &'e Experiment, plan: &Plan, cluster: &'e Cluster) -> Self {
        let first = plan.steps.iter().find(|step| step.id == experiment.losses[0].id);
        let first_loss_at = match first.map(|step| &step.trigger) {
            Some(Trigger::At(at)) => *at,
            _ => unreachable!("the first loss has a time"),
        };
        let measurement = Measurement { seed: plan.seed, first_loss_at, ..Measurement::default() };
        let session_owners = Default::default();
        let needs_min_isr = cluster.brokers.iter().any(|one| {
            plan.kafka_mechanisms(one.mechanisms()).high_watermark_under_min_isr
                == HighWatermarkUnderMinIsr::Stays
        });
        Self {
            experiment,
            cluster,
            has_resigned: false,
            needs_min_isr,
            measurement,
            session_owners,
        }
    }

    pub fn record(&mut self, at: Instant, node: &str, event: &NodeEvent) {
        match event {
            NodeEvent::KafkaClient(event) => self.record_client(at, node, event),
            NodeEvent::Broker(event) => self.record_broker(at, node, event),
            NodeEvent::ZooKeeperClient(ClientCnxnEvent::Completed { .. }) => {
                self.record_success(at, node);
            }
            NodeEvent::ZooKeeper(QuorumPeerEvent::SessionExpired { session, .. }) => {
                let owner = self.session_owners.get(session);
                let expired = owner.map(|owner| (at, owner.clone()));
                self.measurement.expired_sessions.extend(expired);
            }
            NodeEvent::ZooKeeper(QuorumPeerEvent::StartupFailed(why)) => {
                self.measurement.refused_starts.push((at, node.to_owned(), why.clone()));
            }
            _ => {}
        }
    }

    fn record_success(&mut self, at: Instant, client: &str) {
        let measurement = &mut self.measurement;
        let started = &mut measurement.started_clients;
        if at + STARTED_BEFORE_LOSS < measurement.first_loss_at && !started.contains(client) {
            started.insert(client.to_owned());
        }
    }

    fn record_client(&mut self, at: Instant, client: &str, event: &KafkaClientEvent) {
        match event {
            KafkaClientEvent::Acknowledged { .. } | KafkaClientEvent::Consumed { .. } => {
                self.record_success(at, client);
            }
            KafkaClientEvent::Retrying { partition, reason, .. }
            | KafkaClientEvent::DeliveryFailed { partition, reason, .. } => {
                let failures = self.measurement.failures.entry(partition.clone()).or_default();
                failures.insert(*reason, at);
            }
            KafkaClientEvent::AdminCommandFinished { id, result } => {
                self.measurement.admins.insert(id.to_string(), (at, result.clone()));
            }
            _ => {}
        }
    }

    fn record_broker(&mut self, at: Instant, broker: &str, event: &BrokerEvent) {
        match event {
            BrokerEvent::Session(ClientCnxnEvent::Connected { session, timeout_ms, .. }) => {
                self.session_owners.insert(*session, broker.to_owned());
                self.measurement.session_timeouts.insert(broker.to_owned(), *timeout_ms);
            }
            BrokerEvent::Controller(ControllerEvent::BrokerFenced {
                broker: id,
                is_expired: true,
            }) => {
                let owner = self.cluster.brokers.iter().find(|one| one.id() == Some(id.0));
                self.measurement.expired_sessions.extend(owner.map(|one| (at, one.name.clone())));
            }
            BrokerEvent::Raft(RaftEvent::Transitioned { role: RaftRole::Resigned, .. }) => {
                self.has_resigned = matches!(self.experiment.how, Stop | Restart);
            }
            BrokerEvent::Controller(ControllerEvent::Activated { .. }) => {
                self.measurement.activations.push((at, std::mem::take(&mut self.has_resigned)));
            }
            BrokerEvent::StartupFailed(why) => {
                self.measurement.refused_starts.push((at, broker.to_owned(), why.clone()));
            }
            BrokerEvent::LeaderAndIsrWritten { partition, isr, reason, .. } => {
                self.record_isr(at, partition, isr, Some(*reason));
            }
            BrokerEvent::IsrUpdated { partition, isr, .. } => {
                self.record_isr(at, partition, isr, None);
            }
            _ => {}
        }
    }

    fn record_isr(
        &mut self,
        at: Instant,
        partition: &TopicPartition,
        isr: &[BrokerId],
        decision: Option<StateChangeReason>,
    ) {
        let changes = self.measurement.isr_changes.entry(partition.clone()).or_default();
        changes.push(IsrChange { at, isr: isr.to_vec(), decision });
    }

    /// Adds the final state at the end of the run.
    pub fn finish(self, run: &Run, deployment: &Deployment) -> Measurement {
        let Self { experiment, mut measurement, needs_min_isr, .. } = self;
        let history = &deployment.history;
        let kafka = &history.kafka;
        let since = measurement.first_loss_at;
        let kafka_clients = run.clients.iter().filter(|one| one.operation.starts_with("produce("));
        (measurement.acknowledged, measurement.given_up) =
            kafka_clients.fold((0, 0), |(acknowledged, given_up), one| {
                (acknowledged + one.acknowledged, given_up + one.given_up + one.refused)
            });
        let failed =
            run.violations.iter().filter(|one| one.check != "outage" && one.check != "expect");
        measurement.violations =
            failed.map(|one| (one.check.clone(), one.message.clone())).collect();
        measurement.are_losses_silent = !matches!(experiment.how, Kill | Stop | Restart);
        measurement.inconclusive_reasons.clone_from(&run.inconclusive_reasons);
        measurement.not_simulated.clone_from(&run.not_simulated);
        measurement.outages = run.outages.clone();
        let steps = run.steps.iter();
        let steps = steps
            .map(|step| (step.id.clone(), (Instant::from_micros(step.at), step.nodes.clone())));
        measurement.steps = steps.collect();
        measurement.returned_at = measurement.steps.get(&experiment.return_step).map(|(at, _)| *at);
        let voters = deployment.history.raft.voters();
        let losses = experiment.losses.iter().filter_map(|loss| measurement.steps.get(&loss.id));
        let victims: SortedSet<_> = losses.flat_map(|(_, nodes)| nodes).collect();
        let lost = victims.iter().filter(|name| voters.contains(&deployment.nodes[**name])).count();
        let at_once = if experiment.is_restart() { lost.min(1) } else { lost };
        measurement.has_lost_majority = voters.len() - at_once < majority_of(voters.len());
        for topic in &experiment.topics {
            if needs_min_isr {
                let (name, replicas) = (&topic.topic.name, topic.topic.replication_factor as usize);
                let needed = kafka.min_insync_replicas(name).min(replicas);
                measurement.isr_needed_to_commit.insert(name.clone(), needed);
            }
            let client = |name: &String| kafka.clients.iter().find(|client| client.name == *name);
            let waits = |name| client(name).map(|client| waits_of(client.node, history, since));
            measurement.produce_waits.extend(waits(&topic.producer).into_iter().flatten());
            measurement.consume_waits.extend(waits(&topic.consumer).into_iter().flatten());
        }
        for loss in kafka.losses() {
            let rule = loss.cause.map_or("", |cause| cause.keyword());
            *measurement.lost.entry((loss.topic.to_string(), rule)).or_default() += loss.records;
        }
        let is_tested =
            |name: &str| experiment.topics.iter().any(|tested| tested.topic.name == name);
        measurement.final_state = FinalState::of(deployment, is_tested);
        if measurement.returned_at.is_none() && !experiment.is_restart() {
            // Paused and isolated servers still have their processes.
            measurement.final_state.servers_up.retain(|name| !victims.contains(name));
        }
        measurement
    }
}

/// The interruptions of a client after `since` for each of its partitions, and its shorter waits.
fn waits_of(
    node: NodeId,
    history: &History,
    since: Instant,
) -> SortedMap<TopicPartition, Vec<Wait>> {
    let mut by_partition: SortedMap<usize, Vec<waits::Wait>> = SortedMap::new();
    for wait in history.waits(node, Service::Operations) {
        if let Some(partition) = wait.partition.filter(|_| wait.to.is_none_or(|to| to.at > since)) {
            by_partition.entry(partition).or_default().push(wait);
        }
    }
    let of_partition = |(partition, all): (usize, Vec<waits::Wait>)| {
        let short = all.iter().filter(|wait| !wait.is_overdue(history.now));
        let short: Vec<_> = short.map(|wait| (wait.from, wait.to)).collect();
        let long = waits::interruptions(all, &history.faults, history.now);
        let times = long.iter().map(|one| (one.from, one.to)).chain(short);
        let times = times.map(|(from, to)| (from.max(since), to.map(|to| to.at)));
        (history.kafka.partitions[partition].name.clone(), times.collect())
    };
    by_partition.into_iter().map(of_partition).collect()
}

impl FinalState {
    fn of(
        Deployment { history, world, .. }: &Deployment,
        is_tested: impl Fn(&str) -> bool,
    ) -> Self {
        let kafka = &history.kafka;
        let name = |node: NodeId| world.name_of(node).to_owned();
        let is_up = |node: &NodeId| world.is_up(*node);
        let (leader, voters, servers) = if history.ensembles.is_empty() {
            let voters = history.raft.voters();
            (history.raft.leader(&SimWorldQuery(world)), voters.len(), voters)
        } else {
            let members = history.members(kafka.ensemble).map(|(node, _)| node);
            let leader = history.leader(kafka.ensemble, &SimWorldQuery(world));
            (leader, history.voters(kafka.ensemble).len(), members.collect())
        };
        let serving = kafka.brokers.iter().filter(|one| is_up(&one.node) && one.is_serving);
        let names: SortedMap<_, _> =
            kafka.brokers.iter().map(|broker| (broker.id, broker.name.clone())).collect();
        let names_of = |ids: &[BrokerId]| -> Vec<String> {
            ids.iter().filter_map(|id| names.get(id).cloned()).collect()
        };
        let mut state = Self {
            at: world.now(),
            quorum: leader.is_some(),
            voters,
            servers_up: servers.into_iter().filter(is_up).map(name).collect(),
            ensembles: history.ensembles.len(),
            brokers_up: serving.map(|broker| broker.name.clone()).collect(),
            ..Self::default()
        };
        for described in kafka.describe_topics() {
            for partition in &described.partitions {
                let node = kafka.node_of(partition.leader);
                let is_registered = kafka.is_id_registered(partition.leader);
                state.offline_partitions += usize::from(node.is_none() || !is_registered);
                if !is_tested(&described.name) {
                    continue;
                }
                let leader = node.filter(is_up).map(name);
                let key = TopicPartition::new(described.name.as_str(), partition.number);
                if leader.is_none() && is_registered {
                    let dead = names.get(&partition.leader).cloned();
                    state.dead_leaders.extend(dead.map(|name| (key.clone(), name)));
                }
                state.leaders.insert(key.clone(), leader);
                state.isr.insert(key.clone(), names_of(&partition.isr));
                state.replicas.insert(key, names_of(&partition.replicas));
            }
        }
        state
    }
}
