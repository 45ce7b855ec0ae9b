//! The externally observable behaviour of a run. The same code observes real and simulated runs.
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
use report::rule::Rule;
use report::run::{InconclusiveKind, InconclusiveReason};
use report::run::{Run, Verdict};
use report::time::Micros;
use runner::Case;
use runner::{Engine, RunObserver};
use scenario::action::ActionKind;
use scenario::admin::AdminToolCommand;
use scenario::plan::Plan;
use serde::{Deserialize, Serialize};
use zookeeper::id::Epoch;

use crate::migration::{MigrationFact, MigrationObserver};

/// The default of `broker.heartbeat.interval.ms`, and of ZooKeeper's `tickTime`.
const HEARTBEAT_INTERVAL: machine::Duration = machine::Duration::from_secs(2);
const MICROS_PER_MS: u64 = 1_000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observation {
    pub verdict: Verdict,
    pub failures: Vec<Failure>,
    /// Why the run is inconclusive.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub inconclusive_reasons: Vec<String>,
    /// Unmet expectations that do not fail the run, because they were written for another Kafka
    /// version or mode.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unmet: Vec<String>,
    pub end: u64,
    pub steps: Vec<ObservedStep>,
    pub changes: Vec<ObservedChange>,
    pub clients: Vec<RecordAccounting>,
}

/// A violated invariant or an unmet expectation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    /// The name of the rule, which an older recording may spell differently.
    pub invariant: String,
    pub message: String,
    /// The unmet expectation; `None` for an invariant violation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expectation: Option<String>,
    /// The known issue that explains the failure. Runs on the wall clock cannot identify it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub known: Option<String>,
}

impl Failure {
    /// Whether the failure violates a Kafka guarantee, as opposed to a scenario expectation.
    pub fn is_broken_guarantee(&self) -> bool {
        !matches!(Rule::named(&self.invariant), Some(Rule::Expect | Rule::Outage))
    }

    /// The invariant name, or the expectation text without the observed value.
    fn subject(&self) -> &str {
        self.expectation.as_deref().unwrap_or(&self.invariant)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObservedStep {
    pub at: u64,
    pub id: String,
    /// A description of the action, such as `kill kafka-1`.
    pub action: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObservedChange {
    pub at: u64,
    /// What changed: a partition, a broker, an admin step, `controller`, `ZooKeeper leader`, or the
    /// subject of a [`MigrationFact`].
    pub subject: String,
    pub fact: Fact,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Fact {
    /// The new state of a partition whose replica assignment the scenario specifies.
    State(PartitionState),
    /// A partition without a specified replica assignment was created. Its placement is random, so
    /// its state is not compared.
    Created,
    Deleted,
    /// A broker registered in ZooKeeper or was unfenced.
    Registered,
    Fenced,
    /// A controller or ZooKeeper leader was elected in a new epoch.
    Elected,
    Exits(i32),
    Migration(MigrationFact),
    // The remaining facts describe a client at the end of the run and have no timestamp.
    LosesRecords,
    WritesDuplicates,
    GetsError(String),
    StaysUnavailable,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PartitionState {
    /// The leader's broker id, or -1 for none.
    pub leader: i32,
    pub epoch: i32,
    /// The ISR, sorted by broker id. The ELR is sorted too.
    pub isr: Vec<i32>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub elr: Vec<i32>,
    pub replicas: Vec<i32>,
}

/// One client's record counts, errors and outages.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RecordAccounting {
    /// The operation name, such as `produce(shop)`.
    pub name: String,
    pub acknowledged: u64,
    pub read: u64,
    pub lost: u64,
    /// The number of records written more than once.
    pub duplicated: u64,
    /// The errors with which sends failed.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub errors: BTreeSet<String>,
    pub outages: Vec<ObservedOutage>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObservedOutage {
    pub from: u64,
    /// The end of the outage; `None` if it lasts to the end of the run.
    pub to: Option<u64>,
}

impl RecordAccounting {
    pub fn facts(&self) -> Vec<Fact> {
        let mut facts = Vec::new();
        if self.lost > 0 {
            facts.push(Fact::LosesRecords);
        }
        if self.duplicated > 0 {
            facts.push(Fact::WritesDuplicates);
        }
        facts.extend(self.errors.iter().cloned().map(Fact::GetsError));
        if self.outages.iter().any(|outage| outage.to.is_none()) {
            facts.push(Fact::StaysUnavailable);
        }
        facts
    }
}

impl Observation {
    /// Simulates a plan with a different simulation seed. The steps keep their times and random
    /// choices.
    pub fn of_simulation(plan: &Plan, cluster: &Cluster, seed: u64) -> Self {
        let mut plan = Plan { seed, ..plan.clone() };
        // A simulated run may stop early at an accepted known issue, but the real run does not.
        plan.expectations.known.clear();
        // Real servers start before the run, so their heartbeats have arbitrary phases.
        let mut cluster = cluster.clone();
        cluster.hardware.start_spread = HEARTBEAT_INTERVAL;
        Self::on_engine(&Engine::MODEL, &plan, &cluster, &mut |_| {})
    }

    /// Runs a plan on the simulated clock. `on_progress` receives the simulated time.
    pub fn on_engine(
        engine: &Engine,
        plan: &Plan,
        cluster: &Cluster,
        on_progress: &mut dyn FnMut(machine::Instant),
    ) -> Self {
        let mut on_progress = |at| on_progress(at);
        let mut observer = Observer::new(plan);
        let mut on_event = |node: &str, event: &NodeEvent, history: &History| {
            observer.on_event(node, event, history);
        };
        let mut callbacks = RunObserver {
            on_event: Some(&mut on_event),
            on_progress: Some(&mut on_progress),
            ..RunObserver::default()
        };
        let run = Case::of_plan(plan.clone(), cluster).on(engine).run_with(&mut callbacks);
        observer.finish(&run)
    }

    /// Adds the findings of a simulated run that concern its inputs, and therefore any run of its
    /// scenario: the cluster's files, and whether it is still the saved run.
    pub fn add_findings_about_inputs(&mut self, run: &Run) {
        for error in run.violations.iter().rev().filter(|violation| violation.is_file_error()) {
            let (invariant, message) = (error.invariant.to_string(), error.message.clone());
            if self.failures.iter().all(|failure| failure.invariant != invariant) {
                self.failures
                    .insert(0, Failure { invariant, message, expectation: None, known: None });
            }
            self.verdict = Verdict::Fail;
        }
        for InconclusiveReason { kind, message, .. } in &run.inconclusive_reasons {
            if matches!(kind, InconclusiveKind::UnknownInput | InconclusiveKind::SavedRunDiffers)
                && !self.inconclusive_reasons.contains(message)
            {
                self.inconclusive_reasons.push(message.clone());
                self.verdict = self.verdict.max(Verdict::Inconclusive);
            }
        }
    }

    /// The facts about each subject, in order.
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

    /// Whether this run can explain every failure of the real run. Invariants that inspect broker
    /// internals detect a violated guarantee earlier and under a different name, so a violation of
    /// any invariant counts as an explanation.
    pub fn accounts_for_failures_of(&self, real: &Self) -> bool {
        if self.breaks_guarantee() {
            return true;
        }
        real.failures.iter().all(|failure| {
            self.failures.iter().any(|simulated| simulated.subject() == failure.subject())
        })
    }

    /// The failure to report first.
    pub fn main_failure(&self) -> Option<&Failure> {
        self.failures.iter().find(|failure| failure.is_broken_guarantee()).or(self.failures.first())
    }

    /// Sets the replica assignment of the plan's declared topics to their initial assignment in
    /// this run.
    pub fn pin_replicas(&self, plan: &mut Plan) {
        for topic in plan.topics.iter_mut().filter(|topic| topic.assignment.is_empty()) {
            let assignment: Option<_> = (0..topic.partitions)
                .map(|number| Some((number, self.initial_replicas(&topic.name, number)?)))
                .collect();
            topic.assignment = assignment.unwrap_or_default();
        }
    }

    fn initial_replicas(&self, topic: &str, partition: i32) -> Option<Vec<i32>> {
        let name = TopicPartition::new(topic, partition).to_string();
        match &self.changes.iter().find(|change| change.subject == name)?.fact {
            Fact::State(state) => Some(state.replicas.clone()),
            _ => None,
        }
    }
}

/// Collects an [`Observation`] from the events of a run.
pub struct Observer {
    /// The partitions whose replicas are set by the scenario or by [`Observation::pin_replicas`].
    placed: BTreeSet<TopicPartition>,
    /// Whether the scenario's expectations were written for another Kafka version or mode.
    is_moved: bool,
    tool_steps: BTreeSet<String>,
    /// Replays the metadata log record by record. The history keeps only the result of each batch.
    image: MetadataImage,
    partitions: BTreeMap<TopicPartition, Fact>,
    registered: BTreeSet<BrokerId>,
    controller_epoch: ControllerEpoch,
    zookeeper_epoch: Epoch,
    migration: MigrationObserver,
    changes: Vec<ObservedChange>,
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

        let mut placed = BTreeSet::new();
        for topic in topics {
            for number in 0..topic.partitions {
                placed.insert(TopicPartition::new(&*topic.name, number));
            }
        }

        Self {
            placed,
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
        let at = history.now.as_micros() / MICROS_PER_MS;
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
                self.note_controller(at, &history.kafka);
                self.note_brokers(at, &history.kafka);
                self.note_partition_changes(at, &history.kafka);
                for (subject, fact) in self.migration.on_event(event, &history.kafka) {
                    self.add(at, subject.to_owned(), Fact::Migration(fact));
                }
            }
        }
    }

    fn add(&mut self, at: u64, subject: String, fact: Fact) {
        self.changes.push(ObservedChange { at, subject, fact });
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

    fn note_controller(&mut self, at: u64, kafka: &KafkaState) {
        // A migration has two controller epochs, so its elections are recorded as `/controller`
        // facts.
        if kafka.migration.is_none() && kafka.controller_epoch() > self.controller_epoch {
            self.controller_epoch = kafka.controller_epoch();
            self.add(at, "controller".to_owned(), Fact::Elected);
        }
    }

    fn note_brokers(&mut self, at: u64, kafka: &KafkaState) {
        for broker in &kafka.brokers {
            if kafka.is_id_registered(broker.id) {
                if self.registered.insert(broker.id) {
                    self.add(at, broker.name.clone(), Fact::Registered);
                }
            } else if self.registered.remove(&broker.id) {
                self.add(at, broker.name.clone(), Fact::Fenced);
            }
        }
    }

    fn note_partition_changes(&mut self, at: u64, kafka: &KafkaState) {
        let is_kraft = kafka.metadata_owner() == MetadataOwner::KRaft;
        for change in &kafka.changes {
            match change {
                StateChange::RecordCommitted(_, record) => {
                    let mut delta = MetadataDelta::default();
                    self.image.replay(record, &mut delta);
                    for name in delta.partitions {
                        let partition =
                            self.image.partition(&name).expect("a changed partition exists");
                        let state = PartitionState {
                            leader: partition.leader.0,
                            epoch: partition.leader_epoch.0,
                            isr: sorted(&partition.isr),
                            elr: sorted(&partition.elr),
                            replicas: partition.replicas.iter().map(|id| id.0).collect(),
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
        let partition =
            kafka.find_partition(&name.topic, name.partition).expect("a changed partition exists");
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
        let mut steps = Vec::new();
        for step in run.steps.iter().filter(|step| step.had_effect()) {
            steps.push(ObservedStep {
                at: step.at.micros() / MICROS_PER_MS,
                id: step.id.clone(),
                action: step.action.clone(),
            });
        }

        // A real cluster starts before the run, so ignore startup events.
        let first_step_at = steps.first().map_or(u64::MAX, |step| step.at);
        self.changes.retain(|change| {
            change.at >= first_step_at || matches!(change.fact, Fact::State(_) | Fact::Created)
        });

        let violations = run.violations.iter().chain(&run.accepted);
        let mut failures = Vec::from_iter(violations.map(|violation| Failure {
            invariant: violation.invariant.to_string(),
            message: violation.message.clone(),
            expectation: if violation.invariant == Rule::Expect {
                Some(violation.reason.as_str().to_owned())
            } else {
                None
            },
            known: violation.kind.known().map(|known| known.name.clone()),
        }));
        failures.dedup_by(|failure, earlier| {
            failure.invariant == earlier.invariant && failure.is_broken_guarantee()
        });

        // On another Kafka version or mode, the expectations do not apply. They are used only to
        // compare the real and simulated runs.
        let unmet: Vec<_> = failures
            .extract_if(.., |failure| self.is_moved && !failure.is_broken_guarantee())
            .map(|failure| failure.message)
            .collect();

        // The verdict must not depend on those expectations either.
        let mut verdict = run.verdict;
        if self.is_moved {
            let mut rules = run.violations.iter().map(|violation| violation.invariant);
            let has_failure = rules.any(|rule| !matches!(rule, Rule::Expect | Rule::Outage));
            verdict = Verdict::of(has_failure, !run.inconclusive_reasons.is_empty());
        }

        let clients = run.clients.iter().map(|client| self.accounting(client, run)).collect();
        Observation {
            verdict,
            failures,
            inconclusive_reasons: run
                .inconclusive_reasons
                .iter()
                .map(ToString::to_string)
                .collect(),
            unmet,
            end: run.end().micros() / MICROS_PER_MS,
            steps,
            changes: self.changes,
            clients,
        }
    }

    fn accounting(&self, client: &report::run::ClientSummary, run: &Run) -> RecordAccounting {
        let name = &client.operation;
        // A single late response can split an outage, so only whole episodes are comparable.
        let outages = run.impact.episodes().into_iter().filter(|outage| outage.operation == *name);
        let outages = outages.map(|outage| ObservedOutage {
            from: noticed_at(outage, run).micros() / MICROS_PER_MS,
            to: outage.to.map(|to| to.micros() / MICROS_PER_MS),
        });
        let errors = self.errors.get(&client.id);
        RecordAccounting {
            name: name.clone(),
            acknowledged: client.acknowledged,
            read: client.read,
            lost: client.lost,
            duplicated: client.duplicated,
            errors: errors.cloned().unwrap_or_default(),
            outages: outages.collect(),
        }
    }
}

fn sorted(ids: &[BrokerId]) -> Vec<i32> {
    let mut ids: Vec<_> = ids.iter().map(|id| id.0).collect();
    ids.sort_unstable();
    ids
}

fn comma_separated(ids: &[i32]) -> String {
    Vec::from_iter(ids.iter().map(i32::to_string)).join(",")
}

impl fmt::Display for Fact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::State(state) => state.fmt(f),
            Self::Created => f.write_str("is created"),
            Self::Deleted => f.write_str("is deleted"),
            Self::Registered => f.write_str("becomes live"),
            Self::Fenced => f.write_str("is no longer live"),
            Self::Elected => f.write_str("is elected"),
            Self::Exits(code) => write!(f, "exits with code {code}"),
            Self::Migration(fact) => fact.fmt(f),
            Self::LosesRecords => f.write_str("loses acknowledged records"),
            Self::WritesDuplicates => f.write_str("writes duplicate records"),
            Self::GetsError(error) => write!(f, "fails to deliver records: {error}"),
            Self::StaysUnavailable => f.write_str("is still unavailable at the end"),
        }
    }
}

/// Formats the state as `leader 2, epoch 1, ISR [2,3], replicas [1,2,3]`.
impl fmt::Display for PartitionState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.leader {
            ..0 => f.write_str("no leader")?,
            leader => write!(f, "leader {leader}")?,
        }
        write!(
            f,
            ", epoch {}, ISR [{}], replicas [{}]",
            self.epoch,
            comma_separated(&self.isr),
            comma_separated(&self.replicas)
        )?;
        if !self.elr.is_empty() {
            write!(f, ", ELR [{}]", comma_separated(&self.elr))?;
        }
        Ok(())
    }
}

/// A recording has what each client noticed, and a client that is down notices nothing.
fn noticed_at(outage: &report::run::Outage, run: &Run) -> std::time::Duration {
    let steps = run.steps.iter().filter(|step| {
        outage.absent_members.contains(&outage.client)
            && step.nodes.contains(&outage.client)
            && outage.to.is_none_or(|to| step.at < to)
    });
    steps.map(|step| step.at).fold(outage.from, Ord::max)
}
