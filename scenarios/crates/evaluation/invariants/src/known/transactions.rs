//! Known transaction issues: transactions that hang because a marker or the coordinator's record
//! was lost, and transactions that are ended by a delayed request.

use std::sync::Arc;

use broker::event::{BrokerEvent, TransactionState};
use broker::topic_names::TRANSACTION_STATE;
use history::KafkaState;
use history::kafka::{BatchKey, PartitionKey, StateChange};
use kafka_wire::id::{Offset, ProducerIdAndEpoch, TopicPartition, TransactionResult};
use machine::{SortedMap, SortedSet};
use scenario::known_issue::KnownIssue;
use world::NodeId;

/// A producer id and one partition in its transaction.
pub(super) type Participant = (i64, PartitionKey);

#[derive(Debug, Default)]
pub(super) struct TransactionCauses {
    /// The (producer id, partition) pairs of transactions that coordinators have stored but not
    /// completed.
    unfinished: SortedSet<Participant>,
    /// The entries of `unfinished` that a coordinator knows only from loading a log tail, which may
    /// not be committed.
    only_loaded: SortedSet<Participant>,
    /// The former entries of `unfinished` that a coordinator did not find when it loaded the log
    /// before it was confirmed as the leader. A loss of records is detected only afterwards.
    not_loaded: SortedSet<Participant>,
    /// For each producer id, its partition of `__transaction_state` and the end of that log when
    /// its state was last committed. A loss that starts there or later leaves the state intact.
    stored_before: SortedMap<i64, (i32, Offset)>,
    /// The participants that were unfinished when their producer's state was lost, or that one
    /// coordinator loaded from an uncommitted log tail and the next did not find. An entry is
    /// removed when a coordinator again has the participant in an ongoing transaction.
    forgotten: SortedSet<Participant>,
    /// The entries of `forgotten` whose transaction a coordinator completed without writing a
    /// marker to the partition.
    left_open: SortedSet<Participant>,
    /// The participants whose marker a coordinator skipped, although the topic existed.
    skipped: SortedSet<Participant>,
    /// The EndTxn requests that producers have abandoned and that may still be in flight.
    abandoned_ends: Vec<(ProducerIdAndEpoch, TransactionResult)>,
    /// The producers that have sent EndTxn since they last added a partition to a transaction.
    ending: SortedSet<i64>,
    /// The indices of the transactions that were ended by an abandoned request.
    ended_by_duplicate: SortedSet<usize>,
    /// The indices of the transactions that were open when an unregistered coordinator repeated the
    /// markers of an earlier one.
    ended_by_stale_marker: SortedSet<usize>,
    /// The transactional id of each producer id.
    ids: SortedMap<i64, Arc<str>>,
    /// The producer id and epoch that the coordinator last stored or loaded, keyed by transactional
    /// id.
    producers: SortedMap<Arc<str>, ProducerIdAndEpoch>,
    /// The value of `producers` before `__transaction_state` last lost records.
    producers_before_loss: SortedMap<Arc<str>, ProducerIdAndEpoch>,
}

impl TransactionCauses {
    pub fn producer_of(&self, transactional_id: &Arc<str>) -> Option<ProducerIdAndEpoch> {
        self.producers.get(transactional_id).copied()
    }

    /// Whether a transactional id's producer epoch had already been used before
    /// `__transaction_state` lost records.
    pub fn has_reused_epoch(&self, transactional_id: &Arc<str>) -> bool {
        let Some(before) = self.producers_before_loss.get(transactional_id) else { return false };
        let Some(now) = self.producer_of(transactional_id) else { return false };
        now.id == before.id && now.epoch <= before.epoch
    }

    /// Returns `true` if the coordinator has lost track of a producer id's open transaction. It
    /// then rejects requests to end the transaction.
    pub fn is_forgotten(&self, producer: i64) -> bool {
        self.forgotten.iter().any(|(id, _)| *id == producer)
    }

    pub fn end_sent(&mut self, producer: ProducerIdAndEpoch) {
        self.ending.insert(producer.id);
    }

    pub fn end_abandoned(&mut self, producer: ProducerIdAndEpoch, result: TransactionResult) {
        self.abandoned_ends.push((producer, result));
    }

    pub fn on_event(&mut self, node: NodeId, event: &BrokerEvent, kafka: &KafkaState) {
        if let BrokerEvent::MarkerSkipped { transactional_id, partition } = event
            && kafka.topic_exists(&partition.topic)
            && let Some(producer) = self.producer_of(transactional_id)
            && let Some(key) = kafka.find_partition_key(&partition.topic, partition.partition)
        {
            self.skipped.insert((producer.id, key));
        }
        if let BrokerEvent::TransactionStateChanged {
            transactional_id,
            state: TransactionState::Prepare(_),
            is_loaded: true,
            ..
        } = event
            && kafka.broker_on(node).is_some_and(|broker| !broker.has_joined())
            && let Some(latest) = kafka.transactions.ids.get(transactional_id)
            && latest.state == TransactionState::Ongoing
            && let Some(producer) = latest.producer
            && let Some(transaction) = kafka.transactions.current(producer)
        {
            self.ended_by_stale_marker.insert(transaction);
        }
    }

    pub fn on_change(&mut self, change: &StateChange, kafka: &KafkaState) {
        match change {
            StateChange::TransactionStored(stored) => {
                let producer = stored.producer.id;
                self.ids.insert(producer, stored.id.clone());
                self.producers.insert(stored.id.clone(), stored.producer);

                match stored.state {
                    _ if stored.is_loaded => {}
                    TransactionState::Ongoing => {
                        self.ending.remove(&producer);
                    }
                    TransactionState::Prepare(result)
                        if !self.ending.contains(&producer)
                            && self.abandoned_ends.contains(&(stored.producer, result)) =>
                    {
                        if let Some(transaction) = kafka.transactions.current(stored.producer) {
                            self.ended_by_duplicate.insert(transaction);
                        }
                    }
                    _ => {}
                }

                let state_log =
                    kafka.transaction_state_partition(&stored.id).map(|key| kafka.partition(key));
                if stored.is_loaded {
                    if state_log.is_some_and(|log| log.confirmed_leader != Some(stored.by)) {
                        let missing = self.unfinished.iter().filter(|(id, partition)| {
                            *id == producer && !stored.partitions.contains(partition)
                        });
                        self.not_loaded.extend(missing.copied());
                    }
                    self.forgotten
                        .extend(self.only_loaded.iter().copied().filter(|(id, _)| *id == producer));
                    let loaded = stored.partitions.iter().map(|partition| (producer, *partition));
                    self.only_loaded.extend(
                        loaded.filter(|participant| !self.unfinished.contains(participant)),
                    );
                } else {
                    self.only_loaded.retain(|(id, _)| *id != producer);
                    self.not_loaded.retain(|(id, _)| *id != producer);
                    if let Some(log) = state_log
                        && let Some(replica) = log.replica(stored.by)
                    {
                        self.stored_before
                            .insert(producer, (log.name.partition, replica.log.end()));
                    }
                }

                self.unfinished.retain(|(id, _)| *id != producer);
                if matches!(stored.state, TransactionState::Ongoing | TransactionState::Prepare(_))
                {
                    for partition in &stored.partitions {
                        self.unfinished.insert((producer, *partition));
                        if stored.state == TransactionState::Ongoing {
                            self.forgotten.remove(&(producer, *partition));
                        }
                    }
                } else {
                    self.left_open
                        .extend(self.forgotten.iter().copied().filter(|(id, _)| *id == producer));
                }
            }
            StateChange::RecordsLost { index, .. } => {
                let loss = &kafka.losses()[*index];
                if *loss.topic == *TRANSACTION_STATE && loss.cause.is_some() {
                    let is_state_lost = |(producer, _): &Participant| {
                        self.stored_before.get(producer).is_some_and(|(partition, end)| {
                            *partition == loss.partition && loss.first_offset < *end
                        })
                    };
                    let open = self.unfinished.iter().chain(self.not_loaded.iter());
                    self.forgotten.extend(open.copied().filter(is_state_lost));
                    self.producers_before_loss.clone_from(&self.producers);
                }
            }
            _ => {}
        }
    }

    /// Returns the known issue if the transaction that starts at `first` will get no marker.
    pub fn explain_hanging(
        &self,
        participant: Participant,
        first: Offset,
        kafka: &KafkaState,
    ) -> Option<KnownIssue> {
        if self.forgotten.contains(&participant) || has_lost_marker(participant, first, kafka) {
            return Some(KnownIssue::HangingTransaction);
        }
        self.explain_missing_marker(participant)
    }

    pub fn explain_missing_marker(&self, participant: Participant) -> Option<KnownIssue> {
        self.skipped.contains(&participant).then_some(KnownIssue::MarkerSkipped)
    }

    /// Returns the open transactions in which a group's members have committed offsets, with their
    /// first offsets. `None` if the group's offsets partition has no leader.
    pub fn offset_transactions(
        &self,
        group: &str,
        kafka: &KafkaState,
    ) -> Option<Vec<(Participant, Offset)>> {
        let partition = kafka.offsets_partition(group)?;
        let key = kafka.find_partition_key(&partition.name.topic, partition.name.partition)?;
        let members = kafka.clients.iter().filter(|client| client.group.as_deref() == Some(group));
        let ids: Vec<_> = members.filter_map(|member| member.transactional_id.as_ref()).collect();
        let mut open = kafka.transactions.open_in(key, &partition.leader_replica()?.log);
        open.retain(|producer, _| self.id_of(*producer).is_some_and(|id| ids.contains(&id)));
        Some(open.into_iter().map(|(producer, first)| ((producer, key), first)).collect())
    }

    /// Returns the known issue if a transaction was ended partway through, or if records that were
    /// left open in a partition took on the outcome of the next transaction.
    pub fn explain_split(
        &self,
        transaction: usize,
        producer: i64,
        kafka: &KafkaState,
    ) -> Option<KnownIssue> {
        if self.ended_by_duplicate.contains(&transaction) {
            return Some(KnownIssue::LateEndOfTransaction);
        }

        let split = &kafka.transactions.transactions[transaction];
        let missing_marker = split.committed.into_iter().chain(split.aborted).find_map(
            |BatchKey { partition, .. }| {
                if self.left_open.contains(&(producer, partition)) {
                    return Some(KnownIssue::HangingTransaction);
                }
                self.explain_missing_marker((producer, partition))
            },
        );

        if missing_marker.is_none() && self.ended_by_stale_marker.contains(&transaction) {
            return Some(KnownIssue::UnregisteredBrokerLeads);
        }
        missing_marker
    }

    /// Returns the known issue if the coordinator has lost the epoch with which it fenced a
    /// producer. Partitions then reject its markers, and it stops sending them
    /// (`TransactionMarkerRequestCompletionHandler`).
    pub fn explain_refused_marker(&self, producer: i64, kafka: &KafkaState) -> Option<KnownIssue> {
        let transactional_id = self.id_of(producer)?;
        let stored = self.producer_of(transactional_id)?;
        let state_log = kafka.partition(kafka.transaction_state_partition(transactional_id)?);
        let state = kafka.transactions.ids.get(transactional_id).map(|latest| latest.state);
        let is_ending = matches!(state, Some(TransactionState::Prepare(_)));
        let previous = ProducerIdAndEpoch { epoch: stored.epoch - 1, ..stored };

        let is_rejected =
            self.unfinished.iter().filter(|(id, _)| *id == producer).any(|&(_, key)| {
                let Some(leader) = kafka.partition(key).leader_replica() else { return false };
                let transactions = &kafka.transactions;
                if transactions.fencing_marker(stored, key, &leader.log).is_some() {
                    return true;
                }
                // A retried marker is rejected once the next transaction has started (KIP-1228).
                is_ending
                    && transactions.fencing_marker(previous, key, &leader.log).is_some()
                    && transactions.open_in(key, &leader.log).contains_key(&producer)
            });

        let is_cause = is_rejected && !state_log.loss_events.is_empty();
        is_cause.then_some(KnownIssue::HangingTransaction)
    }

    pub fn id_of(&self, producer: i64) -> Option<&Arc<str>> {
        self.ids.get(&producer)
    }
}

/// Returns the open transactions that block a `read_committed` consumer, with their first offsets.
/// `None` if the client is not such a consumer of this partition, or if there is no leader.
pub(super) fn reached_transactions(
    client: NodeId,
    name: &TopicPartition,
    kafka: &KafkaState,
) -> Option<Vec<(Participant, Offset)>> {
    let consumer = kafka.client_on(client).filter(|client| client.config.reads_committed)?;
    let key = kafka.find_partition_key(&name.topic, name.partition)?;
    let (_, position) = consumer.positions().find(|(partition, _)| *partition == key)?;
    let open = kafka.transactions.open_in(key, &kafka.partition(key).leader_replica()?.log);
    let reached = open.into_iter().filter(|(_, first)| *first <= position);
    Some(reached.map(|(producer, first)| ((producer, key), first)).collect())
}

/// Returns `true` if the open transaction that starts at `first` had a marker that a leader lost in
/// a way that Kafka's design permits.
fn has_lost_marker(participant: Participant, first: Offset, kafka: &KafkaState) -> bool {
    let (producer, key) = participant;
    let Some(marker) = kafka.transactions.next_marker(producer, key, first) else { return false };
    kafka.partition(key).loss_events.iter().any(|loss| loss.from_offset <= marker)
}
