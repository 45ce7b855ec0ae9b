//! What can be seen of a run from outside. The same code observes real runs and simulated ones.
//! Times are in ms from the start of the run.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use cluster::Cluster;
use history::kafka::StateChange;
use history::{History, KafkaState, MetadataOwner, NodeEvent, ObservedServerState};
use kafka_client::event::KafkaClientEvent;
use kafka_wire::id::{BrokerId, ControllerEpoch, TopicPartition};
use kafka_wire::release::KafkaRelease;
use kafka_wire::topic_names;
use kraft::metadata::{MetadataDelta, MetadataImage};
use report::run::{ExpectationStatus, Run, Verdict};
use report::time::Micros;
use runner::RunObserver;
use runner::check_list::{EXPECT, OUTAGE};
use scenario::action::ActionKind;
use scenario::admin::AdminToolCommand;
use scenario::plan::Plan;
use serde::{Deserialize, Serialize};
use zookeeper::id::Epoch;

use crate::migration::{MigrationFact, MigrationObserver};

/// The default of `broker.heartbeat.interval.ms`, and of ZooKeeper's `tickTime`.
const HEARTBEAT_INTERVAL: machine::Duration = machine::Duration::from_secs(2);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observation {
    pub verdict: Verdict,
    pub failures: Vec<Failure>,
    /// Why the run is inconclusive.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub doubts: Vec<String>,
    /// Expectations that were not met, and fail nothing because they are of another platform.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unmet: Vec<String>,
    pub end: u64,
    pub steps: Vec<ObservedStep>,
    pub changes: Vec<Change>,
    pub clients: Vec<ClientBooks>,
}

/// A check or an expectation that has failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    pub check: String,
    pub message: String,
    /// Which of the scenario's expectations was not met, if it is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expectation: Option<String>,
    /// The known behaviour that explains it. Only a simulation can tell.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub known: Option<String>,
}

impl Failure {
    /// Whether it is a promise of Kafka that was broken, and not an expectation of the scenario.
    pub fn is_broken_guarantee(&self) -> bool {
        !matches!(&*self.check, "expect" | "outage")
    }

    /// The check, or the expectation without what was found instead.
    fn subject(&self) -> &str {
        self.expectation.as_deref().unwrap_or(&self.check)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObservedStep {
    pub at: u64,
    pub id: String,
    /// `kill kafka-1`
    pub action: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    pub at: u64,
    /// A partition, a broker, a step with a tool, `controller`, `ZooKeeper leader`, or that of a
    /// [`MigrationFact`].
    pub subject: String,
    pub fact: Fact,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Fact {
    /// Of a partition whose replicas the scenario knows.
    State(PartitionState),
    /// Of any other partition. Where the controller puts it is left to chance.
    Created,
    Deleted,
    /// In ZooKeeper, or unfenced.
    Registered,
    Fenced,
    /// In a new epoch.
    Elected,
    Exits(i32),
    Migration(MigrationFact),
    // The others are known of a client at the end, and have no time.
    LosesRecords,
    WritesDuplicates,
    GetsError(String),
    StaysInterrupted,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PartitionState {
    /// -1 for none.
    pub leader: i32,
    pub epoch: i32,
    /// Sorted, as is the ELR.
    pub isr: Vec<i32>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub elr: Vec<i32>,
    pub replicas: Vec<i32>,
}

/// Numbers of records.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClientBooks {
    /// `produce(shop)`
    pub name: String,
    pub acknowledged: u64,
    pub read: u64,
    pub lost: u64,
    /// Written more than once.
    pub duplicated: u64,
    /// The errors with which records were given up.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub errors: BTreeSet<String>,
    pub interruptions: Vec<Interruption>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Interruption {
    pub from: u64,
    /// `None` if it lasts to the end.
    pub to: Option<u64>,
}

impl ClientBooks {
    pub fn facts(&self) -> Vec<Fact> {
        let mut facts = Vec::new();
        facts.extend((self.lost > 0).then_some(Fact::LosesRecords));
        facts.extend((self.duplicated > 0).then_some(Fact::WritesDuplicates));
        facts.extend(self.errors.iter().cloned().map(Fact::GetsError));
        let stays = self.interruptions.iter().any(|it| it.to.is_none());
        facts.extend(stays.then_some(Fact::StaysInterrupted));
        facts
    }
}

impl Observation {
    /// Simulates a plan with another seed for the world. Its steps keep their times and choices.
    pub fn of_simulation(plan: &Plan, cluster: &Cluster, seed: u64) -> Self {
        let mut plan = Plan { seed, ..plan.clone() };
        // A run that accepts a behaviour may end with it, and the real one does not.
        plan.expectations.known.clear();
        // Real servers have started before the run, and their heartbeats are in any phase.
        let mut cluster = cluster.clone();
        cluster.hardware.start_spread = HEARTBEAT_INTERVAL;
        let mut observer = Observer::new(&plan);
        let mut on_event = |node: &str, event: &NodeEvent, history: &History| {
            observer.on_event(node, event, history);
        };
        let mut callbacks = RunObserver { on_event: Some(&mut on_event), ..RunObserver::default() };
        let run = runner::run(&plan, &cluster, &mut callbacks);
        observer.finish(&run)
    }

    /// By subject: its facts in their order.
    pub fn facts(&self) -> BTreeMap<&str, Vec<Fact>> {
        let mut facts: BTreeMap<&str, Vec<Fact>> = BTreeMap::new();
        for change in &self.changes {
            facts.entry(&change.subject).or_default().push(change.fact.clone());
        }
        facts.extend(self.clients.iter().map(|client| (&*client.name, client.facts())));
        facts
    }

    pub fn breaks_guarantee(&self) -> bool {
        self.failures.iter().any(Failure::is_broken_guarantee)
    }

    /// Whether this run fails if the real one does, and for a reason that can be the same. Checks
    /// that look into a broker see a broken guarantee earlier, and under another name.
    pub fn accounts_for_failures_of(&self, real: &Self) -> bool {
        let has =
            |failure: &Failure| self.failures.iter().any(|it| it.subject() == failure.subject());
        self.breaks_guarantee() || real.failures.iter().all(has)
    }

    /// The failure to tell first.
    pub fn main_failure(&self) -> Option<&Failure> {
        self.failures.iter().find(|it| it.is_broken_guarantee()).or(self.failures.first())
    }

    /// Gives the declared topics of a plan the replicas that they had at first in this run.
    pub fn pin_replicas(&self, plan: &mut Plan) {
        for topic in plan.topics.iter_mut().filter(|topic| topic.assignment.is_empty()) {
            let first = |number| {
                let name = TopicPartition::new(&*topic.name, number).to_string();
                match &self.changes.iter().find(|change| change.subject == name)?.fact {
                    Fact::State(state) => Some((number, state.replicas.clone())),
                    _ => None,
                }
            };
            let assignment: Option<_> = (0..topic.partitions).map(first).collect();
            topic.assignment = assignment.unwrap_or_default();
        }
    }
}

/// Collects an [`Observation`] from the events of a run.
pub struct Observer {
    /// The partitions whose replicas the scenario gives, or [`Observation::pin_replicas`] can.
    placed: BTreeSet<TopicPartition>,
    /// Whether the scenario's expectations are those of another platform.
    is_moved: bool,
    tool_steps: BTreeSet<String>,
    /// Follows the log record by record. The history has only the result of each batch.
    image: MetadataImage,
    partitions: BTreeMap<TopicPartition, Fact>,
    registered: BTreeSet<BrokerId>,
    controller_epoch: ControllerEpoch,
    zookeeper_epoch: Epoch,
    migration: MigrationObserver,
    changes: Vec<Change>,
    errors: BTreeMap<String, BTreeSet<String>>,
}

impl Observer {
    pub fn new(plan: &Plan) -> Self {
        let mut topics: Vec<_> = plan.topics.iter().collect();
        let mut tool_steps = BTreeSet::new();
        for step in &plan.steps {
            let ActionKind::Admin(admin) = &step.action.kind else { continue };
            tool_steps.insert(step.id.clone());
            if let AdminToolCommand::CreateTopic(topic) = &admin.command
                && !topic.assignment.is_empty()
            {
                topics.push(topic);
            }
        }
        let partitions = |topic: &cluster::Topic| {
            Vec::from_iter((0..topic.partitions).map(|it| TopicPartition::new(&*topic.name, it)))
        };
        Self {
            placed: topics.into_iter().flat_map(partitions).collect(),
            is_moved: plan.is_moved,
            tool_steps,
            image: MetadataImage::default(),
            partitions: BTreeMap::new(),
            registered: BTreeSet::new(),
            controller_epoch: ControllerEpoch::default(),
            zookeeper_epoch: Epoch::default(),
            migration: MigrationObserver::default(),
            changes: Vec::new(),
            errors: BTreeMap::new(),
        }
    }

    pub fn on_event(&mut self, node: &str, event: &NodeEvent, history: &History) {
        let at = history.now.as_micros() / 1_000;
        match event {
            NodeEvent::KafkaClient(KafkaClientEvent::DeliveryFailed { reason, .. }) => {
                self.errors
                    .entry(node.to_owned())
                    .or_default()
                    .insert(reason.message(KafkaRelease::LATEST).to_string());
            }
            NodeEvent::KafkaClient(KafkaClientEvent::AdminCommandFinished { result, .. })
                if self.tool_steps.contains(node) =>
            {
                self.add(at, format!("step {node}"), Fact::Exits(result.exit_code));
            }
            NodeEvent::KafkaClient(_) => {}
            _ => {
                self.note_zookeeper_leader(at, history);
                self.note_metadata(at, &history.kafka);
                for (subject, fact) in self.migration.on_event(event, &history.kafka) {
                    self.add(at, subject.to_owned(), Fact::Migration(fact));
                }
            }
        }
    }

    fn add(&mut self, at: u64, subject: String, fact: Fact) {
        self.changes.push(Change { at, subject, fact });
    }

    fn note_zookeeper_leader(&mut self, at: u64, history: &History) {
        for server in history.servers.values() {
            if let ObservedServerState::Leading { epoch, established: true } = server.state
                && epoch > self.zookeeper_epoch
            {
                self.zookeeper_epoch = epoch;
                self.add(at, "ZooKeeper leader".to_owned(), Fact::Elected);
            }
        }
    }

    fn note_metadata(&mut self, at: u64, kafka: &KafkaState) {
        // A migration has two epochs. Its elections are facts of `/controller`.
        if kafka.migration.is_none() && kafka.controller_epoch() > self.controller_epoch {
            self.controller_epoch = kafka.controller_epoch();
            self.add(at, "controller".to_owned(), Fact::Elected);
        }
        for broker in &kafka.brokers {
            if kafka.is_id_registered(broker.id) {
                if self.registered.insert(broker.id) {
                    self.add(at, broker.name.clone(), Fact::Registered);
                }
            } else if self.registered.remove(&broker.id) {
                self.add(at, broker.name.clone(), Fact::Fenced);
            }
        }
        let is_kraft = kafka.metadata_owner() == MetadataOwner::KRaft;
        for change in &kafka.changes {
            match change {
                StateChange::RecordCommitted(_, record) => {
                    let mut delta = MetadataDelta::default();
                    self.image.replay(record, &mut delta);
                    for name in delta.partitions {
                        let it = self.image.partition(&name).expect("it has changed");
                        let state = PartitionState {
                            leader: it.leader.0,
                            epoch: it.leader_epoch.0,
                            isr: sorted(&it.isr),
                            elr: sorted(&it.elr),
                            replicas: it.replicas.iter().map(|id| id.0).collect(),
                        };
                        self.note_partition(at, &name, state);
                    }
                }
                StateChange::PartitionStateChanged { partition, .. } if !is_kraft => {
                    self.note_znodes(at, &kafka.partition(*partition).name, kafka);
                }
                StateChange::AssignmentChanged { topic, now, .. } if !is_kraft => {
                    for number in now.keys() {
                        self.note_znodes(at, &TopicPartition::new(topic.clone(), *number), kafka);
                    }
                }
                StateChange::TopicRemoved(topic) => {
                    let removed = self.partitions.extract_if(.., |name, _| name.topic == *topic);
                    for (name, _) in Vec::from_iter(removed) {
                        self.placed.remove(&name);
                        self.add(at, name.to_string(), Fact::Deleted);
                    }
                }
                _ => {}
            }
        }
    }

    fn note_znodes(&mut self, at: u64, name: &TopicPartition, kafka: &KafkaState) {
        let partition = kafka.find_partition(&name.topic, name.partition).expect("it has changed");
        let Some(state) = &partition.state else { return };
        let state = PartitionState {
            leader: state.leader.0,
            epoch: state.leader_epoch.0,
            isr: sorted(&state.isr),
            elr: Vec::new(),
            replicas: partition.assigned_replicas.iter().map(|id| id.0).collect(),
        };
        self.note_partition(at, name, state);
    }

    fn note_partition(&mut self, at: u64, name: &TopicPartition, state: PartitionState) {
        let fact = if self.placed.contains(name) { Fact::State(state) } else { Fact::Created };
        if fact == Fact::Created && topic_names::is_internal(&name.topic) {
            return;
        }
        if self.partitions.insert(name.clone(), fact.clone()).as_ref() != Some(&fact) {
            self.add(at, name.to_string(), fact);
        }
    }

    pub fn finish(mut self, run: &Run) -> Observation {
        let step = |step: &report::run::ExecutedStep| ObservedStep {
            at: step.at.micros() / 1_000,
            id: step.id.clone(),
            action: step.action.clone(),
        };
        let steps: Vec<_> = run.steps.iter().filter(|it| it.had_effect()).map(step).collect();
        // A real cluster has started before its run.
        let first_step_at = steps.first().map_or(u64::MAX, |step| step.at);
        self.changes.retain(|change| {
            change.at >= first_step_at || matches!(change.fact, Fact::State(_) | Fact::Created)
        });
        let violations = run.violations.iter().chain(&run.accepted);
        let mut failures = Vec::from_iter(violations.map(|violation| Failure {
            check: violation.check.clone(),
            message: violation.message.clone(),
            expectation:
                (violation.check == "expect").then(|| violation.reason.as_str().to_owned()),
            known: violation.kind.known().map(|known| known.name.clone()),
        }));
        failures.dedup_by(|one, earlier| one.check == earlier.check && one.is_broken_guarantee());
        // Only the two runs are compared then, not each with expectations that fit neither.
        let unmet = failures.extract_if(.., |it| self.is_moved && !it.is_broken_guarantee());
        let unmet: Vec<_> = unmet.map(|failure| failure.message).collect();
        let mut run = run.clone();
        if self.is_moved {
            run.violations.retain(|it| it.check != EXPECT.name && it.check != OUTAGE.name);
            run.expectations.retain(|it| it.status != ExpectationStatus::Violated);
            run.conclude();
        }
        let run = &run;
        let clients = run.clients.iter().map(|client| self.books(client, run)).collect();
        Observation {
            verdict: run.verdict,
            failures,
            doubts: run.inconclusive_reasons.iter().map(ToString::to_string).collect(),
            unmet,
            end: run.end().micros() / 1_000,
            steps,
            changes: self.changes,
            clients,
        }
    }

    fn books(&self, client: &report::run::ClientSummary, run: &Run) -> ClientBooks {
        let name = &client.operation;
        let outages = run.impact.outages.iter().filter(|outage| outage.operation == *name);
        let interruptions = outages.map(|outage| Interruption {
            from: outage.from.micros() / 1_000,
            to: outage.to.map(|to| to.micros() / 1_000),
        });
        let errors = self.errors.get(&client.id);
        ClientBooks {
            name: name.clone(),
            acknowledged: client.acknowledged,
            read: client.read,
            lost: client.lost,
            duplicated: client.duplicated,
            errors: errors.cloned().unwrap_or_default(),
            interruptions: interruptions.collect(),
        }
    }
}

fn sorted(ids: &[BrokerId]) -> Vec<i32> {
    let mut ids: Vec<_> = ids.iter().map(|id| id.0).collect();
    ids.sort_unstable();
    ids
}

impl fmt::Display for Fact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::State(state) => state.fmt(f),
            Self::Created => f.write_str("is created"),
            Self::Deleted => f.write_str("is deleted"),
            Self::Registered => f.write_str("is registered"),
            Self::Fenced => f.write_str("is fenced"),
            Self::Elected => f.write_str("is elected"),
            Self::Exits(code) => write!(f, "exits {code}"),
            Self::Migration(fact) => fact.fmt(f),
            Self::LosesRecords => f.write_str("loses acknowledged records"),
            Self::WritesDuplicates => f.write_str("writes records twice"),
            Self::GetsError(error) => write!(f, "gives up records: {error}"),
            Self::StaysInterrupted => f.write_str("is interrupted at the end"),
        }
    }
}

/// `leader 2, epoch 1, ISR 2,3 of 1,2,3`
impl fmt::Display for PartitionState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list = |ids: &[i32]| match ids {
            [] => "none".to_owned(),
            ids => Vec::from_iter(ids.iter().map(i32::to_string)).join(","),
        };
        match self.leader {
            ..0 => f.write_str("no leader")?,
            leader => write!(f, "leader {leader}")?,
        }
        write!(f, ", epoch {}, ISR {} of {}", self.epoch, list(&self.isr), list(&self.replicas))?;
        if !self.elr.is_empty() {
            write!(f, ", ELR {}", list(&self.elr))?;
        }
        Ok(())
    }
}
