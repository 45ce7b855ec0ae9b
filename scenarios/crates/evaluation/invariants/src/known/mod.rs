//! Recognises known Kafka and ZooKeeper issues by their causes.
//!
//! ```text
//! event that triggers a known issue ─► a cause, on one partition, client or node
//! violation with its anomaly ────────► a cause on the same subject that still holds, if any
//! ```
//!
//! A cause never suppresses a violation. The violation is always reported, with or without the name
//! of a known issue, so a different bug that violates the same invariant elsewhere stays visible.
//!
//! Events come from the code under test, so they are not sufficient evidence. The run must also
//! include an affected release and one of the issue's triggers, which the runner reports.

mod connections;
mod controller;
mod coordinators;
mod directories;
mod eligible_replicas;
mod migration;
mod producers;
mod quorum;
mod registrations;
mod replicas;
mod transactions;
mod zookeeper;

use std::sync::Arc;

use ::zookeeper::release::ZooKeeperRelease;
use broker::event::BrokerEvent;
use history::kafka::{ObservedPartition, PartitionKey, StateChange};
use history::{History, NodeEvent, Service, WorldQuery};
use kafka_client::event::KafkaClientEvent;
use kafka_wire::error::ErrorCode;
use kafka_wire::id::{Offset, TopicPartition};
use kafka_wire::release::KafkaRelease;
use machine::{SortedMap, SortedSet};
use report::run::Symptom;
use scenario::known_issue::{IssueTrigger, KnownIssue};
use world::NodeId;

use crate::anomaly::Anomaly;
use crate::detection::Subject;
use crate::invariant::InvariantFailure;
use connections::ConnectionCauses;
use controller::ControllerCauses;
use coordinators::CoordinatorCauses;
use directories::DirectoryCauses;
use eligible_replicas::EligibleReplicaCauses;
use producers::ProducerCauses;
use registrations::RegistrationCauses;
use replicas::ReplicaCauses;
use transactions::{Participant, TransactionCauses};
use zookeeper::ZooKeeperCauses;

/// Tracks where known issues have been triggered in a run.
#[derive(Debug, Default)]
pub struct KnownCauses {
    /// The releases that nodes have run so far.
    kafka_releases: Vec<&'static KafkaRelease>,
    zookeeper_releases: Vec<&'static ZooKeeperRelease>,
    triggers: SortedSet<IssueTrigger>,
    connections: ConnectionCauses,
    controller: ControllerCauses,
    coordinators: CoordinatorCauses,
    directories: DirectoryCauses,
    eligible_replicas: EligibleReplicaCauses,
    producers: ProducerCauses,
    registrations: RegistrationCauses,
    replicas: ReplicaCauses,
    transactions: TransactionCauses,
    zookeeper: ZooKeeperCauses,
    /// The transactional producer id of each client that has one.
    producer_ids: SortedMap<NodeId, i64>,
    /// The member that was last assigned each partition in a group, or `None` if that member has
    /// since exited.
    owners: SortedMap<(Arc<str>, TopicPartition), Option<NodeId>>,
    /// The members that received UNSTABLE_OFFSET_COMMIT because their group's offsets are in an
    /// open transaction.
    awaiting_stable_offsets: SortedMap<NodeId, Arc<str>>,
    /// The processes that have initialised their transactions.
    initialized: SortedSet<NodeId>,
    /// The producers whose transactional id expired while a known issue blocked them.
    expired_producers: SortedMap<NodeId, KnownIssue>,
    /// The partitions that were added to existing topics.
    added_partitions: SortedSet<TopicPartition>,
    /// The known issues that have corrupted data, each with the affected partition, or `None` for
    /// the metadata.
    corruptions: Vec<(KnownIssue, Option<PartitionKey>)>,
}

impl KnownCauses {
    pub fn new(zookeeper_releases: Vec<&'static ZooKeeperRelease>) -> Self {
        Self { zookeeper_releases, ..Self::default() }
    }

    /// Records that a broker or controller started with this release.
    pub fn note_release(&mut self, release: &'static KafkaRelease) {
        self.kafka_releases.push(release);
    }

    pub fn note_triggers(&mut self, triggers: &[IssueTrigger]) {
        self.triggers.extend(triggers.iter().copied());
    }

    /// Returns `true` if the run has included an affected release and one of the issue's triggers.
    fn is_possible(&self, issue: KnownIssue) -> bool {
        let description = issue.description();
        description.releases.include_any(&self.kafka_releases, &self.zookeeper_releases)
            && description.triggers.iter().any(|trigger| self.triggers.contains(trigger))
    }

    /// Must be called for every event, after the history is updated and before the invariants are
    /// evaluated.
    #[inline(always)]
    pub fn on_event(&mut self, node: NodeId, event: &NodeEvent, history: &History) {
        match event {
            // Fast path: nearly all events are of these types.
            NodeEvent::Broker(
                BrokerEvent::Appended { .. }
                | BrokerEvent::HighWatermarkUpdated { .. }
                | BrokerEvent::ProduceAcknowledged { .. },
            )
            | NodeEvent::KafkaClient(
                KafkaClientEvent::Offered { .. }
                | KafkaClientEvent::Produced { .. }
                | KafkaClientEvent::Sent { .. }
                | KafkaClientEvent::Acknowledged { .. }
                | KafkaClientEvent::Consumed { .. }
                | KafkaClientEvent::FetchedNothing { .. },
            ) => {}
            _ => self.on_other_event(node, event, history),
        }
    }

    #[inline(never)]
    fn on_other_event(&mut self, node: NodeId, event: &NodeEvent, history: &History) {
        let kafka = &history.kafka;
        match event {
            NodeEvent::ZooKeeper(event) => self.zookeeper.on_event(node, event),
            NodeEvent::KafkaClient(KafkaClientEvent::PartitionsAssigned {
                group,
                partitions,
                ..
            }) => {
                self.awaiting_stable_offsets.remove(&node);
                for name in partitions.iter() {
                    self.owners.insert((group.clone(), name.clone()), Some(node));
                }
            }
            NodeEvent::KafkaClient(KafkaClientEvent::TransactionsInitialized {
                producer, ..
            }) => {
                self.producer_ids.insert(node, producer.id);
                self.expired_producers.remove(&node);
                self.initialized.insert(node);
            }
            NodeEvent::KafkaClient(KafkaClientEvent::EndTxnAbandoned { producer, result }) => {
                self.transactions.end_abandoned(*producer, *result);
            }
            NodeEvent::KafkaClient(KafkaClientEvent::EndTxnSent { producer }) => {
                self.transactions.end_sent(*producer);
            }
            NodeEvent::KafkaClient(KafkaClientEvent::GroupRequestRejected {
                group,
                code,
                by,
                ..
            }) => {
                self.coordinators.request_rejected(group, *code, *by, history);
                if *code == ErrorCode::UNSTABLE_OFFSET_COMMIT {
                    self.awaiting_stable_offsets.insert(node, group.clone());
                }
            }
            NodeEvent::KafkaClient(event) => self.connections.on_event(node, event, history),
            NodeEvent::Broker(BrokerEvent::Controller(event)) => {
                self.controller.on_quorum_controller_event(event);
            }
            NodeEvent::Broker(BrokerEvent::TransactionalIdExpired { transactional_id }) => {
                for client in &kafka.clients {
                    if client.transactional_id.as_ref() == Some(transactional_id)
                        && let Some(cause) =
                            self.connections.explain_attempt(client.node, history.now)
                    {
                        self.expired_producers.insert(client.node, cause);
                    }
                }
            }
            NodeEvent::Broker(event) if kafka.broker_on(node).is_some() => {
                self.controller.on_event(event, kafka);
                self.producers.on_event(node, event, kafka);
                self.registrations.on_event(node, event, kafka);
                self.replicas.on_event(node, event, kafka);
                self.transactions.on_event(node, event, kafka);
                if let BrokerEvent::IsrUpdated { partition, .. }
                | BrokerEvent::BecameLeader { partition, .. } = event
                    && let Some(min_isr) = self.replicas.min_isr(partition, node)
                {
                    self.eligible_replicas.isr_updated(partition, min_isr, kafka);
                }
            }
            _ => {}
        }

        for change in &kafka.changes {
            self.controller.on_change(change, kafka);
            self.directories.on_change(change);
            self.eligible_replicas.on_change(change, kafka);
            self.producers.on_change(change, kafka);
            self.registrations.on_change(change, kafka);
            self.transactions.on_change(change, kafka);

            match change {
                StateChange::TopicRemoved(topic) => {
                    self.replicas.topic_removed(topic);
                    self.owners.retain(|(_, name), _| name.topic != *topic);
                    self.added_partitions.retain(|name| name.topic != *topic);
                }
                StateChange::AssignmentChanged { topic, was, now } if !was.is_empty() => {
                    for number in now.keys().filter(|number| !was.contains_key(*number)) {
                        self.added_partitions.insert(TopicPartition::new(topic.clone(), *number));
                    }
                }
                _ => {}
            }
        }
    }

    /// Clears a client's state when it exits, because its next process starts with new connections
    /// and batches.
    pub fn process_exited(&mut self, node: NodeId, history: &History) {
        self.connections.process_exited(node);
        self.awaiting_stable_offsets.remove(&node);
        self.initialized.remove(&node);
        for owner in self.owners.values_mut() {
            if *owner == Some(node) {
                *owner = None;
            }
        }
        self.producers.process_exited(node, &history.kafka);
    }

    /// Records that a known issue explains this violation, and where the issue corrupted data, if
    /// anywhere.
    pub fn note_violation(
        &mut self,
        cause: KnownIssue,
        failure: &InvariantFailure,
        history: &History,
    ) {
        let Some(anomaly) = failure.anomaly.as_ref().filter(|anomaly| anomaly.corrupts_data())
        else {
            return;
        };

        let kafka = &history.kafka;
        let named = anomaly.partition().and_then(|name| Subject::named(name, kafka));
        let places = if named.is_some() || matches!(anomaly, Anomaly::TransactionSplit(_)) {
            failure.subjects.iter().chain(&named).map(Subject::partition).collect()
        } else {
            // Any other anomaly is a corruption of the metadata.
            vec![None]
        };

        for place in places {
            if !self.corruptions.contains(&(cause, place)) {
                self.corruptions.push((cause, place));
            }
        }
    }

    /// Returns the known issue whose data corruption explains a violation involving these subjects
    /// (nodes, partitions or records). A consumer reads its partitions independently, so the issue
    /// explains a stalled consumer only if every partition that it is waiting for is corrupted.
    pub fn consequence_of(
        &self,
        anomaly: Option<&Anomaly>,
        subjects: &[Subject],
        history: &History,
    ) -> Option<KnownIssue> {
        let kafka = &history.kafka;
        if let Some(Anomaly::Unavailable(node)) = anomaly
            && kafka
                .client_on(*node)
                .is_some_and(|client| client.is_consumer() && client.output_topic.is_none())
        {
            let waits = history.open_waits(*node, Service::Operations).into_iter();
            for wait in waits.filter(|wait| wait.is_overdue(history.now)) {
                let Some(index) = wait.partition else { continue };
                let awaited = Subject::named(&kafka.partitions[index].name, kafka);
                // One awaited partition that is intact leaves the stall unexplained.
                self.corruption_of(awaited.as_slice())?;
            }
        }

        self.corruption_of(subjects)
    }

    /// Returns the known issue, if any, that corrupted data on which these subjects (nodes,
    /// partitions or records) depend. Every subject depends on the metadata.
    fn corruption_of(&self, subjects: &[Subject]) -> Option<KnownIssue> {
        let found = self.corruptions.iter().find(|(_, place)| {
            place.is_none() || subjects.iter().any(|subject| subject.partition() == *place)
        });
        found.map(|(cause, _)| *cause)
    }

    /// Whether a client's metadata names a partition's actual leader.
    pub fn knows_leader(&self, client: NodeId, partition: &ObservedPartition) -> bool {
        let leader = partition.state.as_ref().map(|state| state.leader);
        self.connections.believed_leader(client, &partition.name) == leader
    }

    /// Returns the known issue that caused a currently observed anomaly, if any.
    pub fn explain(
        &self,
        anomaly: &Anomaly,
        history: &History,
        world: &dyn WorldQuery,
    ) -> Option<KnownIssue> {
        CauseSearch { causes: self, history, world }.explain(anomaly)
    }
}

/// Traces an anomaly back to its cause: from a client to the partitions that it needs, and from
/// those partitions to their replicas and the controller. Each method returns the known issue
/// responsible, if any.
#[derive(Clone, Copy)]
struct CauseSearch<'a> {
    causes: &'a KnownCauses,
    history: &'a History,
    world: &'a dyn WorldQuery,
}

impl CauseSearch<'_> {
    fn explain(&self, anomaly: &Anomaly) -> Option<KnownIssue> {
        self.recognise(anomaly).filter(|issue| self.causes.is_possible(*issue))
    }

    fn recognise(&self, anomaly: &Anomaly) -> Option<KnownIssue> {
        let Self { causes, history, world } = *self;
        let kafka = &self.history.kafka;
        match anomaly {
            Anomaly::Unavailable(client) => self
                .stopped_client(*client)
                .or_else(|| self.every_wait(*client))
                .or_else(|| self.blocked_pipeline(*client))
                .or_else(|| self.unknown_topic(*client))
                .or_else(|| self.records_to_former_leader(*client)),
            Anomaly::MarkerMissing(name, producer) => {
                let partition = kafka.find_partition_key(&name.topic, name.partition)?;
                causes.transactions.explain_missing_marker((*producer, partition))
            }
            Anomaly::TransactionOpen(producer) => self.blocked_transaction(*producer),
            Anomaly::TransactionSplit(transaction) => {
                let client = kafka.client(kafka.transactions.transactions[*transaction].client);
                let producer = *causes.producer_ids.get(&client.node)?;
                causes.transactions.explain_split(*transaction, producer, kafka)
            }
            Anomaly::AckedWithoutAppend(client, _) => {
                let id = kafka.client_on(*client)?.transactional_id.as_ref()?;
                causes.transactions.has_reused_epoch(id).then_some(KnownIssue::ProducerEpochReused)
            }
            Anomaly::ProducerFailed(client) => {
                if causes.transactions.is_forgotten(*causes.producer_ids.get(client)?) {
                    return Some(KnownIssue::HangingTransaction);
                }
                causes.expired_producers.get(client).copied()
            }
            Anomaly::MemberRejected(group) => {
                causes.coordinators.explain_rejection(group, history.now)
            }
            Anomaly::LeaderSilent(client, name) => self.silent_leader(*client, name),
            _ => causes
                .eligible_replicas
                .explain(anomaly, kafka)
                .or_else(|| migration::explain(anomaly, kafka))
                .or_else(|| causes.controller.explain(anomaly, kafka))
                .or_else(|| causes.directories.explain(anomaly, kafka))
                .or_else(|| causes.replicas.explain(anomaly, kafka))
                .or_else(|| causes.producers.explain(anomaly))
                .or_else(|| causes.zookeeper.explain(anomaly, history))
                .or_else(|| quorum::explain(anomaly, history, world))
                .or_else(|| causes.registrations.explain(anomaly, kafka)),
        }
    }

    /// Explains why a client is completely blocked: it has no connection, or its group or
    /// transaction depends on an unavailable partition.
    fn stopped_client(&self, client: NodeId) -> Option<KnownIssue> {
        let Self { causes, history, world } = *self;
        let observed = history.kafka.client_on(client)?;
        let blocking = history.kafka.partitions_blocking(observed);
        causes
            .connections
            .explain_wait(client, history, world)
            .or_else(|| blocking.iter().find_map(|partition| self.unavailable(&partition.name)))
            .or_else(|| {
                let producer =
                    causes.transactions.producer_of(observed.transactional_id.as_ref()?)?;
                causes.transactions.explain_refused_marker(producer.id, &history.kafka)
            })
            .or_else(|| self.unstable_offsets(causes.awaiting_stable_offsets.get(&client)?))
            .or_else(|| self.uninitialized_producer(client))
            .or_else(|| {
                let kafka = &history.kafka;
                let log = &kafka.transaction_partition(observed)?.name;
                let coordinator = kafka.leader(&log.topic, log.partition)?;
                causes.connections.explain_attempt_to(client, coordinator, history.now)
            })
    }

    /// Explains why a group member is waiting for its committed offsets, if any member is.
    fn unstable_offsets(&self, group: &Arc<str>) -> Option<KnownIssue> {
        if !self.causes.awaiting_stable_offsets.values().any(|awaited| awaited == group) {
            return None;
        }
        let open = self.causes.transactions.offset_transactions(group, &self.history.kafka)?;
        self.open_transactions(&open)
    }

    /// Explains why a process has not initialised its transactions. Until it does, a
    /// consume-transform-produce client consumes nothing.
    fn uninitialized_producer(&self, client: NodeId) -> Option<KnownIssue> {
        let is_transactional = self.history.kafka.client_on(client)?.transactional_id.is_some();
        if !is_transactional || self.causes.initialized.contains(&client) {
            return None;
        }
        self.causes.connections.explain_metadata_attempt(client, self.history.now)
    }

    /// Explains why a consume-transform-produce client is blocked. Such a client consumes nothing
    /// while an output batch is unacknowledged. Its producer may be waiting for metadata even
    /// though its consumer receives metadata.
    fn blocked_pipeline(&self, client: NodeId) -> Option<KnownIssue> {
        let kafka = &self.history.kafka;
        let pipeline = kafka.client_on(client).filter(|client| client.output_topic.is_some())?;
        pipeline.pending_batches().find_map(|batch| {
            self.wait(client, &kafka.partition(batch.partition).name).or_else(|| {
                self.causes.connections.explain_metadata_attempt(client, self.history.now)
            })
        })
    }

    /// If known issues explain everything that the client is waiting for, returns the first of
    /// those issues.
    fn every_wait(&self, client: NodeId) -> Option<KnownIssue> {
        let kafka = &self.history.kafka;
        let mut first = None;
        let waits = self.history.open_waits(client, Service::Operations);
        for wait in waits.iter().filter(|wait| wait.is_overdue(self.history.now)) {
            // Each `?` gives up at a wait that no known issue explains.
            let issue = match (wait.partition, wait.symptom) {
                (Some(index), Symptom::NoMemberReads)
                    if self.is_left_out(client, &kafka.partitions[index].name) =>
                {
                    KnownIssue::NewPartitionsUnnoticed
                }
                (Some(index), Symptom::NoMemberReads) => {
                    let name = &kafka.partitions[index].name;
                    self.wait(client, name).or_else(|| self.owner_wait(client, name))?
                }
                (Some(index), _) => self.wait(client, &kafka.partitions[index].name)?,
                // `send` and transaction completion wait for the preceding batches.
                (None, Symptom::SendBlocks | Symptom::Stalls) => continue,
                // A newly started consumer has not reached any partition yet.
                (None, Symptom::CannotRead) => self
                    .causes
                    .connections
                    .believed_leaders(client)
                    .iter()
                    .find_map(|(name, _)| self.wait(client, name))?,
                (None, _) => return None,
            };
            first.get_or_insert(issue);
        }

        // A transactional producer with no pending batch is waiting for its coordinator.
        first.or_else(|| self.causes.connections.explain_attempt(client, self.history.now))
    }

    /// Explains why the group member that owns a partition is not consuming it.
    fn owner_wait(&self, client: NodeId, name: &TopicPartition) -> Option<KnownIssue> {
        let group = self.history.kafka.client_on(client)?.group.as_ref()?;
        if let Some(cause) = self.unstable_offsets(group) {
            return Some(cause);
        }
        let owner = (*self.causes.owners.get(&(group.clone(), name.clone()))?)?;
        self.stopped_client(owner).or_else(|| self.wait(owner, name))
    }

    /// Explains why an acks=0 producer's records are not stored although the producer is not
    /// blocked.
    fn records_to_former_leader(&self, client: NodeId) -> Option<KnownIssue> {
        let History { kafka, now, .. } = self.history;
        let producer = kafka.client_on(client)?;
        let losing = kafka.partitions_losing_records(producer, producer.started_at, *now);
        if losing.is_empty()
            || losing.iter().any(|key| self.causes.knows_leader(client, kafka.partition(*key)))
        {
            return None;
        }
        Some(KnownIssue::AcksZeroMissesNewLeader)
    }

    /// Explains why a client's metadata lists no partitions for its topic: none of the partitions
    /// has a leader.
    fn unknown_topic(&self, client: NodeId) -> Option<KnownIssue> {
        let kafka = &self.history.kafka;
        let topic = kafka.client_on(client)?.topic.as_ref()?;
        let leaders = self.causes.connections.believed_leaders(client);
        if leaders.iter().any(|(name, _)| name.topic == *topic) {
            return None;
        }
        let mut first = None;
        for number in kafka.topics.get(topic)?.assignment.keys() {
            let name = TopicPartition::new(topic.clone(), *number);
            let issue = self.explain(&Anomaly::NoLeader(name))?;
            first.get_or_insert(issue);
        }
        first
    }

    /// Returns `true` if a static member may have received an assignment that predates an added
    /// partition.
    fn is_left_out(&self, client: NodeId, name: &TopicPartition) -> bool {
        let member = self.history.kafka.client_on(client).filter(|client| client.is_static());
        let Some(group) = member.and_then(|member| member.group.clone()) else { return false };
        self.causes.added_partitions.contains(name)
            && !self.causes.owners.contains_key(&(group, name.clone()))
    }

    /// Explains why a client is waiting for a partition.
    fn wait(&self, client: NodeId, name: &TopicPartition) -> Option<KnownIssue> {
        let Self { causes, history, .. } = *self;
        let kafka = &self.history.kafka;
        let believed_leader = causes.connections.believed_leader(client, name);
        self.unavailable(name)
            .or_else(|| self.silent_leader(client, name))
            .or_else(|| causes.producers.explain_wait(client, name, kafka))
            .or_else(|| {
                self.open_transactions(&transactions::reached_transactions(client, name, kafka)?)
            })
            .or_else(|| causes.connections.explain_partition_wait(client, name, history))
            .or_else(|| causes.controller.explain_stray_leader(believed_leader?, name, kafka))
            .or_else(|| {
                self.explain(&Anomaly::NoCurrentRole(
                    kafka.node_of(believed_leader?)?,
                    name.clone(),
                ))
            })
            .or_else(|| self.outdated_leader(client, name))
            .or_else(|| causes.connections.explain_unknown_partition(client, name, history.now))
    }

    /// Explains why a client has a stale leader: that broker, or the broker that supplied the
    /// client's metadata, no longer receives metadata updates.
    fn outdated_leader(&self, client: NodeId, name: &TopicPartition) -> Option<KnownIssue> {
        let Self { causes, history, world } = *self;
        let kafka = &self.history.kafka;
        let believed = causes.connections.believed_leader(client, name);
        let involved = believed.into_iter().chain(causes.connections.metadata_source(client));
        let mut nodes = involved.filter_map(|id| kafka.node_of(id));
        let is_cause = believed != kafka.leader(&name.topic, name.partition)
            && nodes.any(|node| quorum::is_ahead(node, history, world));
        is_cause.then_some(KnownIssue::BrokerAheadOfQuorum)
    }

    /// Explains why a leader does not respond to a producer. A broker handles the requests on a
    /// connection in order, so a batch for any partition that it leads can block all others.
    fn silent_leader(&self, client: NodeId, name: &TopicPartition) -> Option<KnownIssue> {
        let kafka = &self.history.kafka;
        let leader = kafka.leader(&name.topic, name.partition)?;
        let pending = kafka.client_on(client)?.pending_batches();
        let names = pending.map(|batch| &kafka.partition(batch.partition).name);
        names
            .filter(|pending| kafka.leader(&pending.topic, pending.partition) == Some(leader))
            .find_map(|pending| self.uncommitted(pending))
    }

    /// Explains why one of these transactions, each with its first offset, stays open.
    fn open_transactions(&self, open: &[(Participant, Offset)]) -> Option<KnownIssue> {
        let kafka = &self.history.kafka;
        let hanging = open.iter().find_map(|(participant, first)| {
            self.causes.transactions.explain_hanging(*participant, *first, kafka)
        });
        hanging.or_else(|| {
            open.iter().find_map(|((producer, _), _)| self.blocked_transaction(*producer))
        })
    }

    fn blocked_transaction(&self, producer: i64) -> Option<KnownIssue> {
        let kafka = &self.history.kafka;
        let transactions = &self.causes.transactions;
        let needed = kafka.partitions_of_transaction(transactions.id_of(producer)?);
        let unavailable =
            needed.iter().find_map(|key| self.unavailable(&kafka.partition(*key).name));
        unavailable.or_else(|| transactions.explain_refused_marker(producer, kafka))
    }

    /// Explains why a partition is unavailable to all clients.
    fn unavailable(&self, name: &TopicPartition) -> Option<KnownIssue> {
        self.explain(&Anomaly::NoLeader(name.clone()))
            .or_else(|| self.uncommitted(name))
            .or_else(|| self.too_few_in_sync(name))
    }

    /// If known issues keep so many replicas out of the ISR that fewer than `min.insync.replicas`
    /// remain, returns the first of those issues.
    fn too_few_in_sync(&self, name: &TopicPartition) -> Option<KnownIssue> {
        let kafka = &self.history.kafka;
        let partition = kafka.find_partition(&name.topic, name.partition)?;
        let isr = &partition.state.as_ref()?.isr;
        let replicas = &partition.assigned_replicas;
        let missing = replicas.iter().filter(|id| !isr.contains(id));
        let causes: Vec<_> = missing
            .filter_map(|id| self.explain(&Anomaly::NotInIsr(kafka.node_of(*id)?, name.clone())))
            .collect();
        let is_cause = replicas.len() - causes.len() < kafka.effective_min_isr(partition);
        if is_cause { causes.first().copied() } else { None }
    }

    /// Explains why a partition's leader cannot commit records.
    fn uncommitted(&self, name: &TopicPartition) -> Option<KnownIssue> {
        let causes = self.causes;
        let kafka = &self.history.kafka;
        let controller_cause = causes
            .controller
            .explain_uncommitted(name, kafka)
            .or_else(|| migration::stuck_partition(name, kafka.migration.as_deref()?, kafka));
        controller_cause.or_else(|| causes.replicas.explain_uncommitted(name, kafka))
    }
}
