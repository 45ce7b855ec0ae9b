//! Guarantees of transactions (KIP-98). They rest on the logs, so they are not judged after a loss
//! of committed records that Kafka's rules allow.

use broker::event::TransactionState;
use kafka_wire::id::TransactionResult::Commit;
use machine::{Duration, SortedSet};

use crate::check::{Check, CheckContext};
use crate::global_state::kafka::{BatchKey, BatchOutcome, KafkaState, StateChange};
use crate::stability::ConditionTimers;

fn fail_unless_data_was_lost(message: String, cx: &mut CheckContext<'_>) {
    let kafka = &cx.state.kafka;
    let is_intact = !kafka.may_have_lost_metadata
        && kafka.partitions.iter().all(|partition| partition.loss_events.is_empty())
        && kafka.brokers.iter().all(|broker| !broker.was_disk_corrupted);
    cx.fail(is_intact.then_some(message));
}

/// `orders-0:7`
fn describe((partition, base, _): BatchKey, kafka: &KafkaState) -> String {
    format!("{}:{base}", kafka.partition(partition).name)
}

/// CR-4: a `read_committed` consumer gets all records of committed transactions, and none of
/// aborted or open ones.
///
/// To break it: let it read beyond the last stable offset, or do not tell it what was aborted.
pub struct ReadCommitted;

impl Check for ReadCommitted {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let StateChange::Filtered { client, batch, is_dropped } = *change else { return };
        let kafka = &cx.state.kafka;
        let partition = kafka.partition(batch.0);
        let what = match (kafka.transactions.outcome(batch, partition), is_dropped) {
            (BatchOutcome::Open, _) if partition.deletions == 0 => "whose transaction is open",
            (BatchOutcome::Aborted, false) => "whose transaction was aborted",
            (BatchOutcome::Marker, false) => "which is a marker",
            (BatchOutcome::Committed, true) if batch.1 >= partition.cleaned_before => {
                "which is committed"
            }
            _ => return,
        };
        let (who, does) = (&kafka.client(client).name, if is_dropped { "drops" } else { "gets" });
        fail_unless_data_was_lost(format!("{who} {does} {}, {what}", describe(batch, kafka)), cx);
    }
}

/// TX-1: the acknowledged batches of a transaction are all committed or all aborted. They are
/// committed only if the producer has asked for it, and always if it was told so.
///
/// To break it: commit a transaction that has timed out. All versions before 4.0 break it if a copy
/// of EndTxn is delayed until the producer's next transaction (KAFKA-17754, KIP-890).
#[derive(Default)]
pub struct Atomicity {
    reported: SortedSet<usize>,
}

impl Check for Atomicity {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let StateChange::TransactionEnded(index) = *change else { return };
        let kafka = &cx.state.kafka;
        let known = &kafka.transactions.transactions[index];
        let (who, at) = (&kafka.client(known.client).name, |batch| describe(batch, kafka));
        let message = match (known.committed, known.aborted) {
            (Some(one), Some(other)) => {
                format!("a transaction of {who} commits {} and aborts {}", at(one), at(other))
            }
            (Some(batch), _) if known.requested != Some(Commit) => {
                format!("{} is committed, but {who} has not asked for that", at(batch))
            }
            (_, Some(batch)) if known.requested == Some(Commit) && known.is_confirmed => {
                format!("{} is aborted, but {who} was told that it is committed", at(batch))
            }
            _ => return,
        };
        if self.reported.insert(index) {
            fail_unless_data_was_lost(message, cx);
        }
    }
}

/// TX-2: a producer cannot commit once its transactional id has a later epoch.
///
/// This makes it safe to replace a process that only seems to be dead. To break it: let the
/// coordinator ignore the epoch in EndTxn.
pub struct ZombieFencing;

impl Check for ZombieFencing {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let StateChange::TransactionEnded(index) = *change else { return };
        let known = &cx.state.kafka.transactions.transactions[index];
        if let (Some(later), Some(Commit), true) =
            (known.fenced_by, known.requested, known.is_confirmed)
        {
            let who = &cx.state.kafka.client(known.client).name;
            fail_unless_data_was_lost(
                format!("{who} commits, although it is fenced by {later}"),
                cx,
            );
        }
    }
}

/// TX-3: in `__transaction_state`, a transactional id keeps its producer id and its epoch only
/// increases, on every coordinator, until the id expires or has used all epochs.
///
/// To break it: lose the latest record of an id when a new coordinator loads or compacts the log.
pub struct ProducerEpochs;

impl Check for ProducerEpochs {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let StateChange::ProducerReplaced { id, was, now } = change else { return };
        let is_later =
            if was.id == now.id { now.epoch > was.epoch } else { was.epoch >= i16::MAX - 1 };
        if !is_later {
            fail_unless_data_was_lost(
                format!("the coordinator of {id} has {now}, after {was}"),
                cx,
            );
        }
    }
}

/// TX-4: every transaction is completed, also if its producer is dead.
///
/// An open one blocks all `read_committed` consumers of its partitions. To break it: let
/// transactions never time out.
///
/// The limit, while all brokers are healthy and all partitions have enough in-sync replicas: the
/// timeout of the transaction, the interval in which that is checked, a failover, and one request
/// timeout between brokers. Not judged once the clock of a broker was wrong.
#[derive(Default)]
pub struct TransactionCompletion {
    overdue: ConditionTimers,
    was_clock_wrong: bool,
}

impl Check for TransactionCompletion {
    fn on_tick(&mut self, cx: &mut CheckContext<'_>) {
        let (state, kafka) = (cx.state, &cx.state.kafka);
        for (index, (id, known)) in kafka.transactions.ids.iter().enumerate() {
            let mut brokers = kafka.brokers.iter().map(|broker| broker.node);
            self.was_clock_wrong |=
                brokers.clone().any(|node| cx.world.clock_error(node) > Duration::from_secs(2));
            let is_stuck =
                matches!(known.state, TransactionState::Ongoing | TransactionState::Prepare(_))
                    && state.now > known.changed_at + known.timeout
                    && brokers.all(|node| cx.stability.stable_for(node, state).is_some())
                    && kafka.active_partitions().all(|(_, it)| {
                        it.confirmed_leader.is_some()
                            && it.isr.len() >= kafka.min_insync_replicas(&it.name.topic)
                    });
            let limit = kafka.limits.transaction_abort_interval
                + kafka.limits.socket_timeout
                + kafka.limits.max_failover_time();
            if is_stuck
                && self.overdue.has_exceeded((index, 0), limit, !self.was_clock_wrong, state.now)
            {
                fail_unless_data_was_lost(
                    format!("the transaction of {id} is open {limit} after its timeout"),
                    cx,
                );
            }
        }
        self.overdue.end_tick(state.now);
    }
}
