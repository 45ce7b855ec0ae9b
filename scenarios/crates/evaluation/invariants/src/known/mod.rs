//! Recognises known Kafka and ZooKeeper issues by their causes, whatever their symptoms.
//!
//! | cause | example | what counts as after it |
//! |---|---|---|
//! | a *mark*: an event that does lasting damage | a coordinator skips a marker | every later violation |
//! | a *stall*: a state in which servers wait needlessly | a follower throttles itself | the time limits that expire while it lasts |
//! | a stall of one client | it waits for a dead coordinator | that client's or its group's failure to recover |
//!
//! Nothing traces a violation back to a cause, so a cause must be rare. It can hide another bug,
//! but only in the runs that meet it, and sweeps count those.

mod clients;
mod controller;
mod metadata_log;
mod migration;
mod producers;
mod quorum;
mod replicas;
mod stalled_replicas;
mod transactions;
mod zookeeper;

use ::zookeeper::release::ZooKeeperRelease;
use broker::event::BrokerEvent;
use history::kafka::ObservedPartition;
use history::{History, NodeEvent, WorldQuery};
use kafka_client::event::KafkaClientEvent;
use kafka_wire::release::KafkaRelease;
use machine::Instant;
use report::rule::Rule;
use scenario::known_issue::KnownIssue;
use world::NodeId;

use clients::ClientCauses;
use controller::ControllerCauses;
use metadata_log::MetadataCauses;
use producers::ProducerCauses;
use replicas::ReplicaCauses;
use stalled_replicas::ReplicaStalls;
use transactions::TransactionCauses;
use zookeeper::ZooKeeperCauses;

/// The invariants that only require progress, and that a stall can therefore violate.
const LIVENESS: [Rule; 10] = [
    Rule::AdminOperationCompletes,
    Rule::BrokerRejoins,
    Rule::DualWriteKeepsUp,
    Rule::IsrFollowsReplicas,
    Rule::LeaderAnswersProducer,
    Rule::MetadataReachesBrokers,
    Rule::PartitionGetsLeader,
    Rule::PreferredLeaderReturns,
    Rule::Recovery,
    Rule::TransactionEndsInTime,
];

/// The first occurrence of a known issue's cause in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MetCause {
    pub issue: KnownIssue,
    /// For a stall, the time at which it first explained a violation.
    pub at: Instant,
    /// Whether the cause is a mark, so that the rest of the run counts as after it.
    pub is_lasting: bool,
}

/// Tracks the causes of known issues in a run.
#[derive(Debug, Default)]
pub struct KnownCauses {
    /// The releases that nodes have run so far.
    kafka_releases: Vec<&'static KafkaRelease>,
    zookeeper_releases: Vec<&'static ZooKeeperRelease>,
    has_controller_without_migration_flag: bool,
    met: Vec<MetCause>,
    clients: ClientCauses,
    controller: ControllerCauses,
    metadata: MetadataCauses,
    producers: ProducerCauses,
    replicas: ReplicaCauses,
    stalls: ReplicaStalls,
    transactions: TransactionCauses,
    zookeeper: ZooKeeperCauses,
}

impl KnownCauses {
    pub fn new(zookeeper_releases: Vec<&'static ZooKeeperRelease>) -> Self {
        Self { zookeeper_releases, ..Self::default() }
    }

    /// Records that a broker or controller started with this release.
    pub fn note_release(&mut self, release: &'static KafkaRelease) {
        self.kafka_releases.push(release);
    }

    /// Records that a controller started without `zookeeper.metadata.migration.enable`.
    pub fn note_controller_without_migration_flag(&mut self) {
        self.has_controller_without_migration_flag = true;
    }

    /// The causes that the run has met, in order.
    pub fn met(&mut self, history: &History) -> &[MetCause] {
        for issue in migration::damage(&history.kafka, self.has_controller_without_migration_flag) {
            self.mark(Some(issue), history);
        }
        &self.met
    }

    /// The known issues that a violation of `rule` now comes after, the most specific one first.
    /// `client` is set if the violation is that this client has not recovered.
    pub fn preceding(
        &mut self,
        rule: Rule,
        client: Option<NodeId>,
        history: &History,
        world: &dyn WorldQuery,
    ) -> Vec<KnownIssue> {
        self.mark(controller::forgotten_isr_member(&history.kafka), history);
        let marks = self.met(history).iter().rev().filter(|cause| cause.is_lasting);
        let marks = Vec::from_iter(marks.map(|cause| cause.issue));

        let mut stalls = Vec::new();
        if LIVENESS.contains(&rule) {
            stalls.extend(quorum::stall(history, world));
            stalls.extend(quorum::replaced_registration(&history.kafka));
            stalls.extend(migration::stall(&history.kafka));
            stalls.extend(self.zookeeper.stall());
            stalls.extend(self.stalls.stall(&history.kafka));
        }
        for member in client.into_iter().flat_map(|client| with_its_group(client, history)) {
            let leaders = self.clients.believed_leaders(member);
            stalls.extend(self.controller.stray_leader(leaders, &history.kafka));
            stalls.extend(self.clients.stall(member, history, world));
            stalls.extend(self.producers.stall(member, &history.kafka));
        }
        stalls.retain(|issue| self.affects_releases(*issue));
        for &issue in &stalls {
            self.add(MetCause { issue, at: history.now, is_lasting: false });
        }
        [stalls, marks].concat()
    }

    fn affects_releases(&self, issue: KnownIssue) -> bool {
        issue.description().releases.include_any(&self.kafka_releases, &self.zookeeper_releases)
    }

    fn mark(&mut self, issue: Option<KnownIssue>, history: &History) {
        if let Some(issue) = issue.filter(|issue| self.affects_releases(*issue)) {
            self.add(MetCause { issue, at: history.now, is_lasting: true });
        }
    }

    fn add(&mut self, cause: MetCause) {
        match self.met.iter_mut().find(|earlier| earlier.issue == cause.issue) {
            Some(earlier) => earlier.is_lasting |= cause.is_lasting,
            None => self.met.push(cause),
        }
    }

    /// Must be called for every event, after the history is updated and before the invariants are
    /// evaluated.
    #[inline(always)]
    pub fn on_event(&mut self, node: NodeId, event: &NodeEvent, history: &History) {
        match event {
            // Fast path: nearly all events are of these types.
            NodeEvent::Broker(BrokerEvent::Appended { .. }) if !self.replicas.watches_appends() => {
            }
            NodeEvent::KafkaClient(KafkaClientEvent::Acknowledged { .. })
                if !self.transactions.has_reused_epoch => {}
            NodeEvent::Broker(
                BrokerEvent::HighWatermarkUpdated { .. } | BrokerEvent::ProduceAcknowledged { .. },
            )
            | NodeEvent::KafkaClient(
                KafkaClientEvent::Offered { .. }
                | KafkaClientEvent::Produced { .. }
                | KafkaClientEvent::Sent { .. }
                | KafkaClientEvent::Consumed { .. }
                | KafkaClientEvent::FetchedNothing { .. },
            ) => {}
            _ => self.on_other_event(node, event, history),
        }
    }

    #[inline(never)]
    fn on_other_event(&mut self, node: NodeId, event: &NodeEvent, history: &History) {
        let kafka = &history.kafka;
        let issue = match event {
            NodeEvent::ZooKeeper(event) => self
                .zookeeper
                .on_event(node, event, history)
                .or(self.controller.undone_config(kafka)),
            NodeEvent::KafkaClient(event) => {
                self.transactions.on_client_event(event);
                self.clients.on_event(node, event, history)
            }
            NodeEvent::Broker(BrokerEvent::TransactionalIdExpired { transactional_id }) => {
                self.clients.expired_while_connecting(transactional_id, history)
            }
            NodeEvent::Broker(BrokerEvent::Raft(_) | BrokerEvent::Controller(_))
            | NodeEvent::Real(_) => quorum::on_event(event, history),
            NodeEvent::Broker(event) if kafka.broker_on(node).is_some() => {
                self.stalls.on_event(node, event, kafka);
                // Every tracker must see the event, so none of these calls may be skipped.
                (self.controller.on_event(event, kafka))
                    .or(self.producers.on_event(node, event, kafka))
                    .or(self.replicas.on_event(node, event, history))
                    .or(self.transactions.on_event(node, event, kafka))
            }
            _ => None,
        };
        self.mark(issue, history);

        for change in &kafka.changes {
            self.clients.on_change(change);
            self.stalls.on_change(change);
            let issues = [
                self.controller.on_change(change, kafka),
                self.metadata.on_change(change, &self.stalls, kafka),
                migration::on_change(change, kafka),
                self.producers.on_change(change, kafka),
                self.replicas.on_change(change, kafka),
                self.transactions.on_change(change, kafka),
            ];
            for issue in issues {
                self.mark(issue, history);
            }
        }
    }

    /// Must be called after the history has recorded the exit.
    pub fn process_exited(&mut self, node: NodeId, history: &History) {
        self.clients.process_exited(node);
        self.mark(quorum::crash(node, history), history);
    }

    /// Whether a client's metadata names a partition's actual leader.
    pub fn knows_leader(&self, client: NodeId, partition: &ObservedPartition) -> bool {
        self.clients.knows_leader(client, partition)
    }
}

/// A client and the other members of its group, since one member stands for the group's outage.
fn with_its_group(client: NodeId, history: &History) -> impl Iterator<Item = NodeId> {
    let group = history.kafka.client_on(client).and_then(|client| client.group.as_ref());
    let others = history.kafka.clients.iter().filter(move |other| {
        other.node != client && group.is_some() && other.group.as_ref() == group
    });
    [client].into_iter().chain(others.map(|other| other.node))
}
