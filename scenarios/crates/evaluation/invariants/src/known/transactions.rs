//! Known transaction issues: a marker or the coordinator's record of a transaction is lost, or a
//! delayed request ends the wrong transaction.

use std::sync::Arc;

use broker::event::{BrokerEvent, TransactionState};
use broker::topic_names::TRANSACTION_STATE;
use history::KafkaState;
use history::kafka::{PartitionKey, ReceivedAck, StateChange, StoredTransaction};
use kafka_client::event::KafkaClientEvent;
use kafka_wire::id::{ProducerIdAndEpoch, TransactionResult};
use machine::{SortedMap, SortedSet};
use scenario::expect::LossCause;
use scenario::known_issue::KnownIssue;
use world::NodeId;

#[derive(Debug, Default)]
pub(super) struct TransactionCauses {
    ids: SortedMap<Arc<str>, StoredId>,
    /// Whether `__transaction_state` has lost committed records.
    has_lost_state: bool,
    /// Whether a coordinator has since handed out a producer epoch for the second time.
    pub has_reused_epoch: bool,
    /// The EndTxn requests that producers have abandoned and that may still be in flight.
    abandoned_ends: Vec<(ProducerIdAndEpoch, TransactionResult)>,
    /// The producers that have sent EndTxn since they last added a partition to a transaction.
    ending: SortedSet<i64>,
}

/// What coordinators have stored or loaded for a transactional id.
#[derive(Debug)]
struct StoredId {
    producer: ProducerIdAndEpoch,
    /// The highest epoch that this producer id has had.
    highest_epoch: i16,
    /// The partitions of the unfinished transaction.
    partitions: Vec<PartitionKey>,
    /// Those that a coordinator knows only from loading a log tail, which may not be committed.
    only_loaded: Vec<PartitionKey>,
}

impl TransactionCauses {
    pub fn on_client_event(&mut self, event: &KafkaClientEvent) {
        match event {
            KafkaClientEvent::EndTxnAbandoned { producer, result } => {
                self.abandoned_ends.push((*producer, *result));
            }
            KafkaClientEvent::EndTxnSent { producer } => {
                self.ending.insert(producer.id);
            }
            _ => {}
        }
    }

    pub fn on_event(
        &self,
        node: NodeId,
        event: &BrokerEvent,
        kafka: &KafkaState,
    ) -> Option<KnownIssue> {
        match event {
            BrokerEvent::MarkerSkipped { partition, .. }
                if kafka.topic_exists(&partition.topic) =>
            {
                Some(KnownIssue::MarkerSkipped)
            }
            // A coordinator that has not started yet resumes an earlier transaction.
            BrokerEvent::TransactionStateChanged {
                transactional_id,
                producer,
                state,
                is_loaded: true,
                ..
            } if !kafka.broker_on(node)?.is_serving => {
                let latest = kafka.transactions.ids.get(transactional_id)?;
                let repeats_marker = matches!(state, TransactionState::Prepare(_))
                    && latest.state == TransactionState::Ongoing
                    && !kafka.broker_on(node)?.has_joined();
                let was = self.ids.get(transactional_id)?.producer;
                let has_old_epoch = was.id == producer.id && producer.epoch < was.epoch;
                (repeats_marker || has_old_epoch).then_some(KnownIssue::UnregisteredBrokerLeads)
            }
            _ => None,
        }
    }

    pub fn on_change(&mut self, change: &StateChange, kafka: &KafkaState) -> Option<KnownIssue> {
        match change {
            StateChange::TransactionStored(stored) => {
                self.late_end(stored, kafka).or(self.forgotten_state(stored))
            }
            // The leader has mistaken a new batch for the retry of an old one.
            StateChange::AckReceived(ReceivedAck { batch, crc, .. }) if self.has_reused_epoch => {
                let is_stored = kafka.partition(batch.partition).was_acked(batch.base, *crc);
                (!is_stored).then_some(KnownIssue::ProducerEpochReused)
            }
            StateChange::RecordsLost { index, .. } => {
                let loss = &kafka.losses()[*index];
                // Kafka writes markers and transaction state with acks=all.
                loss.cause.filter(|cause| *cause != LossCause::AcksOne)?;
                let is_state = *loss.topic == *TRANSACTION_STATE;
                self.has_lost_state |= is_state;
                let key = kafka.find_partition_key(&loss.topic, loss.partition)?;
                let has_marker = self.ids.values().any(|StoredId { producer, .. }| {
                    kafka.transactions.next_marker(producer.id, key, loss.first_offset).is_some()
                });
                (is_state || has_marker).then_some(KnownIssue::HangingTransaction)
            }
            _ => None,
        }
    }

    /// Detects that an abandoned EndTxn ends a transaction that its producer has not ended so.
    fn late_end(&mut self, stored: &StoredTransaction, kafka: &KafkaState) -> Option<KnownIssue> {
        match stored.state {
            _ if stored.is_loaded => None,
            TransactionState::Ongoing => {
                self.ending.remove(&stored.producer.id);
                None
            }
            TransactionState::Prepare(result) => {
                let current = kafka.transactions.current(stored.producer);
                let requested =
                    current.and_then(|it| kafka.transactions.transactions[it].requested);
                let is_contradicted = requested.is_some_and(|requested| requested != result);
                let is_late = (is_contradicted || !self.ending.contains(&stored.producer.id))
                    && self.abandoned_ends.contains(&(stored.producer, result));
                is_late.then_some(KnownIssue::LateEndOfTransaction)
            }
            _ => None,
        }
    }

    /// Detects that a coordinator lacks a partition or an epoch that its predecessor had.
    fn forgotten_state(&mut self, stored: &StoredTransaction) -> Option<KnownIssue> {
        let StoredTransaction { producer, is_loaded, .. } = *stored;
        let is_open =
            matches!(stored.state, TransactionState::Ongoing | TransactionState::Prepare(_));
        let partitions = if is_open { stored.partitions.clone() } else { Vec::new() };
        let mut now = StoredId {
            producer,
            highest_epoch: producer.epoch,
            partitions,
            only_loaded: Vec::new(),
        };
        let mut issue = None;
        if let Some(was) = self.ids.get(&stored.id).filter(|was| was.producer.id == producer.id) {
            now.highest_epoch = was.highest_epoch.max(producer.epoch);
            if is_loaded {
                now.only_loaded.clone_from(&now.partitions);
                now.only_loaded
                    .retain(|key| !was.partitions.contains(key) || was.only_loaded.contains(key));
                if was.only_loaded.iter().any(|key| !now.partitions.contains(key)) {
                    issue = Some(KnownIssue::HangingTransaction);
                }
            } else if self.has_lost_state
                && producer != was.producer
                && producer.epoch <= was.highest_epoch
            {
                self.has_reused_epoch = true;
            }
        }
        self.ids.insert(stored.id.clone(), now);
        issue
    }
}
