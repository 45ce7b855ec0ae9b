//! Transactions that hang because a disk has lost a marker or the coordinator's record of them, and
//! the partitions that an open transaction needs in order to end.

use std::sync::Arc;

use broker::event::TransactionState;
use broker::topic_names::{TRANSACTION_STATE, partition_for};
use kafka_wire::id::{Offset, TopicPartition};
use machine::{SortedMap, SortedSet};
use scenario::known_behaviour::KnownBehaviour;
use sim::world::NodeId;

use crate::history::KafkaState;
use crate::history::kafka::{PartitionKey, StateChange};

/// A producer id, and a partition of its transaction.
type Participant = (i64, PartitionKey);

#[derive(Debug, Default)]
pub(super) struct TransactionCauses {
    /// What coordinators have stored and not completed.
    unfinished: SortedSet<Participant>,
    /// What was unfinished when `__transaction_state` lost records, until a coordinator has it
    /// again.
    forgotten: SortedSet<Participant>,
    /// The transactional id of each producer id.
    ids: SortedMap<i64, Arc<str>>,
}

impl TransactionCauses {
    pub fn on_change(&mut self, change: &StateChange, kafka: &KafkaState) {
        match change {
            StateChange::TransactionStored(stored) => {
                let producer = stored.producer.id;
                self.ids.insert(producer, stored.id.clone());
                self.unfinished.retain(|(id, _)| *id != producer);
                if matches!(stored.state, TransactionState::Ongoing | TransactionState::Prepare(_))
                {
                    for partition in &stored.partitions {
                        self.unfinished.insert((producer, *partition));
                        self.forgotten.remove(&(producer, *partition));
                    }
                }
            }
            StateChange::RecordsLost { index, .. } => {
                let loss = &kafka.losses()[*index];
                if *loss.topic == *TRANSACTION_STATE && loss.cause.is_some() {
                    self.forgotten.extend(self.unfinished.iter().copied());
                }
            }
            _ => {}
        }
    }

    /// Whether a consumer has reached a transaction that hangs.
    pub fn explain_wait(
        &self,
        client: NodeId,
        name: &TopicPartition,
        kafka: &KafkaState,
    ) -> Option<KnownBehaviour> {
        let is_cause = reached_transactions(client, name, kafka).any(|(participant, first)| {
            self.forgotten.contains(&participant) || has_lost_marker(participant, first, kafka)
        });
        is_cause.then_some(KnownBehaviour::HangingTransaction)
    }

    /// The partitions without which the transaction of a producer cannot end.
    pub fn needed_partitions(&self, producer: i64, kafka: &KafkaState) -> Vec<TopicPartition> {
        let own = self.unfinished.iter().filter(|(id, _)| *id == producer);
        let mut needed: Vec<_> = own.map(|(_, key)| kafka.partition(*key).name.clone()).collect();
        if let Some(id) = self.ids.get(&producer)
            && let Some(topic) = kafka.topics.get(TRANSACTION_STATE)
            && let Ok(count @ 1..) = i32::try_from(topic.assignment.len())
        {
            needed.push(TopicPartition::new(TRANSACTION_STATE, partition_for(id, count)));
        }
        needed
    }
}

/// The open transactions that hold up a consumer with `read_committed`, with their first offsets.
pub(super) fn reached_transactions(
    client: NodeId,
    name: &TopicPartition,
    kafka: &KafkaState,
) -> impl Iterator<Item = (Participant, Offset)> {
    let find = || {
        let consumer = kafka.client_on(client).filter(|client| client.reads_committed)?;
        let key = kafka.find_partition_key(&name.topic, name.partition)?;
        let (_, position) = consumer.positions().find(|(partition, _)| *partition == key)?;
        let open = kafka.transactions.open_in(key, &kafka.partition(key).leader_replica()?.log);
        let reached = open.into_iter().filter(move |(_, first)| *first <= position);
        Some(reached.map(move |(producer, first)| ((producer, key), first)))
    };
    find().into_iter().flatten()
}

/// Whether the transaction that is open from `first` on had a marker, which a leader has lost in a
/// way that Kafka allows.
fn has_lost_marker((producer, key): Participant, first: Offset, kafka: &KafkaState) -> bool {
    let Some(marker) = kafka.transactions.next_marker(producer, key, first) else { return false };
    kafka.partition(key).loss_events.iter().any(|loss| loss.from_offset <= marker)
}
