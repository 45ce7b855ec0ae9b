//! Guarantees to producers and consumers: acknowledged records are at the reported offset, and
//! consumed records do not change.

use kafka_wire::id::Offset;
use scenario::expect::LossCause;

use super::committed_records::PermissibleLosses;
use crate::check::{Check, CheckContext, PermissibleLoss};
use crate::global_state::kafka::{
    ClientBatch, ConsumedBatch, KafkaState, PartitionKey, StateChange,
};

/// PR-1: acknowledged records are at the offset that the producer was given.
///
/// Applications store offsets in databases and other topics. To break it: return the offset after
/// the batch.
pub struct AckedOffset;

impl Check for AckedOffset {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let kafka = &cx.state.kafka;
        match change {
            StateChange::AckReceived { batch, was_sent: false, .. } => {
                let (who, number, at) = describe(batch, kafka);
                cx.fail(format!(
                    "{who} is told that its batch {number} is at {at}, but no leader has \
                     acknowledged it there"
                ));
            }
            StateChange::AckSent { at, base, last, is_in_log: false, .. } => {
                let who = kafka.describe_replica(*at);
                cx.fail(format!("{who} acknowledges {base}..{last}, which it does not have"));
            }
            _ => {}
        }
    }
}

/// PR-3: the records of a producer are in the order in which they were sent, if it sends one
/// request at a time (`max.in.flight.requests.per.connection=1`).
///
/// To break it: put a failed batch behind those that wait, and send it again later.
pub struct ProducerOrder;

impl Check for ProducerOrder {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let StateChange::AckReceived { batch, overtaken_by: Some(later), .. } = change else {
            return;
        };
        if cx.state.kafka.client(batch.client).keeps_order {
            let (who, number, at) = describe(batch, &cx.state.kafka);
            cx.fail(format!("the batch {number} of {who} is at {at}, behind its batch {later}"));
        }
    }
}

/// PR-2: the log has every acknowledged batch of an idempotent producer once, and in the order in
/// which they were sent.
///
/// To break it: append a batch again when its producer repeats it.
pub struct OnceInOrder;

impl Check for OnceInOrder {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let StateChange::NotOnceInOrder { batch, copies } = change else { return };
        let (who, number, at) = describe(batch, &cx.state.kafka);
        cx.fail(match copies {
            2.. => {
                format!("{who} is idempotent, but its batch {number} is in the log {copies} times")
            }
            _ => format!("{who} is idempotent, but its batch {number} is out of order, at {at}"),
        });
    }
}

/// PR-4: after an error that means that nothing was appended, nothing was appended.
///
/// Producers rely on it when they give up or send again. To break it: append first, and count the
/// in-sync replicas afterwards.
///
/// Only for first attempts: of a batch that was sent before, the earlier attempt may have
/// succeeded.
pub struct RefusedBatches;

impl Check for RefusedBatches {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let StateChange::AppendedThoughRefused { batch, error } = change else { return };
        let (who, number, at) = describe(batch, &cx.state.kafka);
        let error = kafka_wire::error::name(*error);
        cx.fail(format!("{who} gets {error} for its batch {number}, which is at {at}"));
    }
}

/// The producer, the number of the batch and its position (`orders-0:7`).
fn describe<'a>(batch: &ClientBatch, kafka: &'a KafkaState) -> (&'a str, u64, String) {
    let name = &kafka.partition(batch.partition).name;
    (&kafka.client(batch.client).name, batch.number, format!("{name}:{}", batch.base))
}

/// CR-1: a consumer gets only records below a high watermark, and starts no further.
///
/// What is above it may still be truncated. To break it: let consumers read up to the log end.
pub struct ReadBelowHighWatermark;

impl Check for ReadBelowHighWatermark {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let (client, partition, what, last) = match *change {
            StateChange::Consumed(ConsumedBatch { client, partition, last, .. }) => {
                (client, partition, "gets", last)
            }
            StateChange::PositionSet { client, partition, offset } => {
                (client, partition, "continues behind", Offset(offset.0 - 1))
            }
            _ => return,
        };
        let partition = cx.state.kafka.partition(partition);
        let (name, committed) = (&partition.name, partition.max_high_watermark);
        if last >= committed {
            let who = &cx.state.kafka.client(client).name;
            cx.fail(format!(
                "{who} {what} {name}:{last}, but no high watermark was above {committed}"
            ));
        }
    }
}

/// CR-2: the offsets that a consumer receives only increase, unless its position is changed.
///
/// To break it: send a batch twice.
pub struct ConsumerOrder;

impl Check for ConsumerOrder {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let StateChange::Consumed(batch) = change else { return };
        let ConsumedBatch { client, partition, base, last, position, .. } = batch;
        if let Some(position) = position.filter(|position| last < position) {
            let kafka = &cx.state.kafka;
            let (who, name) = (&kafka.client(*client).name, &kafka.partition(*partition).name);
            cx.fail(format!("{who} gets {name}:{base}..{last}, although it was at {position}"));
        }
    }
}

/// CR-5: a consumer skips no committed record, unless retention has deleted it.
///
/// To break it: advance the position by what a response contains, and drop the response.
pub struct ConsumerGaps;

impl Check for ConsumerGaps {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let StateChange::Consumed(batch) = change else { return };
        let ConsumedBatch { client, partition, base, skipped: Some(skipped), .. } = batch else {
            return;
        };
        let kafka = &cx.state.kafka;
        let (who, name) = (&kafka.client(*client).name, &kafka.partition(*partition).name);
        cx.fail(format!("{who} gets {name}:{base} without {skipped}, which is committed"));
    }
}

/// CR-6: a consumer starts at the beginning or at the end of a log, and keeps its position unless
/// records were deleted or lost.
///
/// After a reset it skips or repeats records. To break it: answer OFFSET_OUT_OF_RANGE for an offset
/// that exists. Members of groups start where the group has committed, and are not judged.
pub struct ConsumerPositions;

impl Check for ConsumerPositions {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let (StateChange::PositionSet { client, partition: key, offset }
        | StateChange::PositionRejected { client, partition: key, offset }) = *change
        else {
            return;
        };
        let kafka = &cx.state.kafka;
        let (client, partition) = (kafka.client(client), kafka.partition(key));
        let may_have_changed = !partition.loss_events.is_empty()
            || partition.deletions > 0
            || kafka.may_have_lost_metadata
            || partition.replicas.iter().any(|replica| replica.lost_range.is_some());
        let is_retained = partition.replicas.iter().all(|replica| replica.log_start < offset);
        if may_have_changed || !is_retained || client.assigned_partitions > 0 {
            return;
        }
        let (who, name) = (&client.name, &partition.name);
        let end = client.committed_at_start.get(key.index()).copied().unwrap_or_default();
        if matches!(change, StateChange::PositionRejected { .. }) {
            cx.fail(format!("{who} must give up its position {name}:{offset}, which exists"));
        } else if offset < end && !kafka.topic_exists("__transaction_state") {
            // With transactions, the end may be the last stable offset.
            cx.fail(format!("{who} starts at {name}:{offset}, but the end was already {end}"));
        }
    }
}

/// CR-3: once a record was consumed at an offset, all consumers read the same record there.
///
/// Otherwise two systems fed from the same topic diverge permanently. To break it: allow an unclean
/// leader election, or let the last in-sync replica lose the content of its disk. A scenario must
/// explicitly allow both.
#[derive(Default)]
pub struct RepeatableReads {
    losses: PermissibleLosses,
}

impl Check for RepeatableReads {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let StateChange::Consumed(batch) = change else { return };
        let ConsumedBatch { client, partition, last, differs_at: Some(from), .. } = batch else {
            return;
        };
        let kafka = &cx.state.kafka;
        let name = &kafka.partition(*partition).name;
        if let Some(cause) = loss_cause(*partition, *last, kafka) {
            let records = u64::try_from(last.0 - from.0 + 1).unwrap_or_default();
            self.losses.add(&name.topic, cause, records, cx.state.now);
        } else {
            let who = &kafka.client(*client).name;
            cx.fail(format!("{who} gets other records at {name}:{from} than were consumed before"));
        }
    }

    fn permissible_losses(&mut self) -> Vec<PermissibleLoss> {
        self.losses.take("changed after they were consumed")
    }
}

/// The event that may have replaced the records up to this offset.
fn loss_cause(partition: PartitionKey, last: Offset, kafka: &KafkaState) -> Option<LossCause> {
    let events = kafka.partition(partition).loss_events.iter().rev();
    let cause = events.filter(|one| one.from_offset <= last).map(|one| one.cause).next();
    cause.or(kafka.may_have_lost_metadata.then_some(LossCause::ExternalDamage))
}
