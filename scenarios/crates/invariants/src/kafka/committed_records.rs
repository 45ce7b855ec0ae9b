//! Committed records are never lost or truncated: every replica that can be elected has them.
use std::collections::VecDeque;
use std::sync::Arc;

use history::MetadataOwner;
use history::kafka::{
    BrokerKey, ClientKey, KafkaState, ObservedPartition, ObservedReplica, PartitionKey, ReplicaKey,
    ReplicaRole, StateChange,
};
use kafka_wire::id::{BrokerId, LeaderEpoch, Offset, TopicPartition};
use locales::{Phrase, message, phrase};
use machine::{Duration, Instant, SortedMap};
use scenario::expect::LossCause;

use crate::anomaly::Anomaly;
use crate::check::{Check, CheckContext, PermissibleLoss, declare_check};
use crate::detection::{Detection, Subject, WrongAge};
use crate::skip::SkipReason;

/// Losses that a scenario may allow: the number of records by topic and cause, and when the first
/// one was noticed.
#[derive(Default)]
pub(super) struct PermissibleLosses(SortedMap<(Arc<str>, LossCause), (u64, Instant)>);

impl PermissibleLosses {
    pub(super) fn add(&mut self, topic: &Arc<str>, cause: LossCause, records: u64, at: Instant) {
        self.0.entry((topic.clone(), cause)).or_insert((0, at)).0 += records;
    }

    /// `what` completes a sentence that starts with "3 records of orders".
    pub(super) fn take(&mut self, what: Phrase) -> Vec<PermissibleLoss> {
        let losses = std::mem::take(&mut self.0).into_iter();
        let losses = losses.map(|((topic, cause), (records, first_detected_at))| {
            let id = cause.keyword();
            let why = cause.phrase();
            let message =
                message!("records-lost", "{records} records of {topic} {@what} ({id}: {@why})");
            PermissibleLoss { topic, cause, records, first_detected_at, message }
        });
        losses.collect()
    }
}

/// Whether a partition with committed records has had more than one leader epoch.
fn has_had_election(partition: &ObservedPartition) -> bool {
    partition.max_high_watermark > Offset::ZERO
        && partition.state.as_ref().is_some_and(|state| state.leader_epoch > LeaderEpoch(0))
}

declare_check! {
    /// This is the purpose of acks=all. To break it: respond to a producer before the followers
    /// have its records, and lose the leader; truncate to high watermarks (KAFKA-1211); add a
    /// replica to the ISR that lacks committed records (KAFKA-7128); or count fetches of earlier
    /// epochs (KAFKA-6880).
    ///
    /// Losses that Kafka's rules allow (an unclean election, the election of an in-sync replica
    /// that had lost its disk's content) are reported with their cause.
    LeaderCompleteness {
        name: "committed-record-lost",
        rule: "A new leader has all records that were acknowledged with acks=all.",
        subscription: Kafka(RecordsLost { .. }),
    }
}

#[derive(Default)]
pub struct LeaderCompleteness {
    losses: PermissibleLosses,
}

impl Check for LeaderCompleteness {
    fn finish(&mut self, cx: &mut CheckContext<'_>) {
        cx.mark_evaluated_if(cx.state.kafka.partitions.iter().any(has_had_election));
    }

    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let StateChange::RecordsLost { index, records } = change else { return };
        let loss = &cx.state.kafka.losses()[*index];
        match loss.cause {
            Some(LossCause::AcksOne) => {}
            Some(cause) => self.losses.add(&loss.topic, cause, *records, loss.detected_at),
            None => {
                let leader = loss.leader;
                let records = loss.records;
                let topic = &loss.topic;
                let partition = loss.partition;
                let first = loss.first_offset;
                let last = loss.last_offset;
                let name = TopicPartition::new(topic.clone(), partition);
                cx.fail_with(
                    Anomaly::LeaderLacksRecords(leader, name),
                    message!(
                        "leader-lacks-records",
                        "broker {leader} leads {topic}-{partition} without {records} \
                             acknowledged records (offsets {first}..{last}), and no loss rule \
                             explains it"
                    ),
                );
            }
        }
    }

    fn permissible_losses(&mut self) -> Vec<PermissibleLoss> {
        self.losses.take(phrase!("loss-after-acks-all", "were lost after acks=all"))
    }
}

declare_check! {
    /// A record acknowledged with acks=1 is lost only if it had not reached all in-sync replicas
    /// when its leader was replaced.
    ///
    /// A producer with acks=1 accepts that risk. These losses have the cause `acks=1`, and a
    /// scenario must allow them. Records below the high watermark are covered by
    /// `committed-record-lost`. To reproduce it: disconnect a leader from ZooKeeper and continue to
    /// produce to it with acks=1.
    AcksOne {
        name: "acks-one-record-lost",
        rule: "Records acknowledged with acks=1 are lost only above the high watermark.",
        subscription: Kafka(RecordsLost { .. }),
    }
}

#[derive(Default)]
pub struct AcksOne {
    losses: PermissibleLosses,
}

impl Check for AcksOne {
    fn finish(&mut self, cx: &mut CheckContext<'_>) {
        let kafka = &cx.state.kafka;
        let mut elected = kafka.partitions.iter().filter(|it| has_had_election(it));
        let has_acks_one = |client: &ClientKey| kafka.client(*client).needs_only_leader;
        cx.mark_evaluated_if(elected.any(|partition| partition.clients.iter().any(has_acks_one)));
    }

    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let StateChange::RecordsLost { index, records } = change else { return };
        let loss = &cx.state.kafka.losses()[*index];
        if loss.cause == Some(LossCause::AcksOne) {
            self.losses.add(&loss.topic, LossCause::AcksOne, *records, loss.detected_at);
        }
    }

    fn permissible_losses(&mut self) -> Vec<PermissibleLoss> {
        self.losses.take(phrase!("loss-after-acks-one", "were lost after acks=1"))
    }
}

declare_check! {
    /// Everything below the leader's high watermark is in the logs of all replicas in the ISR,
    /// and in the ELR.
    ///
    /// Any of them may become the leader and would make the others truncate the rest. To break it:
    /// let a fetch from another epoch advance the high watermark (KAFKA-6880), or add a replica to
    /// the ISR that lacks committed records (KAFKA-7128). Up to 2.6, it also breaks if ZooKeeper
    /// adds a replica and the reply is lost together with the leader's session (KIP-497).
    ///
    /// Also judged when the ISR changes, and when a leader begins. The exceptions are a replica
    /// that lost the content of its disk while it was in the ISR, and one that a reassignment has
    /// replaced.
    IsrCompleteness {
        name: "isr-has-committed-records",
        rule: "All replicas in the stored ISR have everything below the high watermark.",
        subscription: Kafka(
            HighWatermarkMoved { as_leader: true, .. }
                | RoleChanged(..)
                | LeaderIsrChanged(_)
                | PartitionStateChanged { .. }
        ),
        exemptions: [RevivedRecords],
        suspended_by: [LostMetadata],
    }
}

#[derive(Default)]
pub struct IsrCompleteness;

impl Check for IsrCompleteness {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let kafka = &cx.state.kafka;
        let Some((at, to, _)) = committed_up_to(change, kafka) else { return };
        let partition = kafka.partition(at.partition);
        let is_assigned = |key: &&_| partition.assigned_replicas.contains(&kafka.broker(**key).id);
        for member in partition.isr.iter().chain(partition.elr.iter().filter(is_assigned)) {
            let replica = partition.replicas.get(member.index());
            let lost = replica.and_then(|replica| replica.lost_range);
            check_records(*member, at, to, lost.is_some_and(|lost| lost.still_in_isr), cx);
        }
    }
}

declare_check! {
    /// The same for the ISR that the leader itself uses.
    LeaderIsrCompleteness {
        name: "leader-isr-has-committed-records",
        rule: "All replicas in the leader's ISR have everything below the high watermark.",
        subscription: Kafka(
            HighWatermarkMoved { as_leader: true, .. }
                | RoleChanged(..)
                | LeaderIsrChanged(_)
                | PartitionStateChanged { .. }
        ),
        exemptions: [RevivedRecords],
    }
}

#[derive(Default)]
pub struct LeaderIsrCompleteness;

impl Check for LeaderIsrCompleteness {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let kafka = &cx.state.kafka;
        let Some((at, to, leader)) = committed_up_to(change, kafka) else { return };
        for member in &leader.isr_keys {
            let replica = kafka.partition(at.partition).replicas.get(member.index());
            if let Some(replica) = replica {
                check_records(*member, at, to, replica.lost_range.is_some(), cx);
            }
        }
    }
}

/// The high watermark of a confirmed leader, if it or the ISR has changed.
#[inline]
fn committed_up_to<'a>(
    change: &StateChange,
    kafka: &'a KafkaState,
) -> Option<(ReplicaKey, Offset, &'a ObservedReplica)> {
    let at = match *change {
        StateChange::HighWatermarkMoved { at, as_leader: true, .. }
        | StateChange::LeaderIsrChanged(at) => at,
        StateChange::RoleChanged(at, role) if role.is_leader => at,
        StateChange::PartitionStateChanged { partition, .. } => {
            ReplicaKey { broker: kafka.partition(partition).confirmed_leader?, partition }
        }
        _ => return None,
    };
    let partition = kafka.partition(at.partition);
    if partition.confirmed_leader != Some(at.broker) {
        return None;
    }
    let leader = kafka.replica(at)?;
    // A new leader may not know yet what the previous one has committed.
    Some((at, leader.high_watermark.max(partition.committed.end()), leader))
}

declare_check! {
    /// All others may still be truncated. To break it: answer a request for several partitions when
    /// the first of them is replicated.
    CommittedAcks {
        name: "acknowledged-before-committed",
        rule: "With acks=all, only committed records are acknowledged.",
        subscription: Kafka(AckSent { .. }),
    }
}

#[derive(Default)]
pub struct CommittedAcks;

impl Check for CommittedAcks {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let StateChange::AckSent { at, last, is_all: true, .. } = *change else { return };
        let kafka = &cx.state.kafka;
        let Some(replica) = kafka.replica(at) else { return };
        cx.mark_evaluated();
        let committed = replica.max_high_watermark;
        if last >= committed {
            let who = kafka.describe_replica(at);
            cx.fail(message!(
                "ack-above-watermark",
                "{who} acknowledges {last} with acks=all, but its high watermark was at most \
                     {committed}"
            ));
        }
    }
}

declare_check! {
    /// A leader adds a follower to the ISR only if the follower is in the leader's epoch and has
    /// all committed records.
    ///
    /// A replica of an older epoch may still have to truncate its log. To break it: accept its
    /// fetches (KAFKA-6880, KAFKA-9338), or compare it with a high watermark that is behind
    /// (KAFKA-7128).
    JoiningReplicas {
        name: "isr-joined-too-early",
        rule: "Replicas join the ISR in the leader's epoch, with all committed records.",
        subscription: Kafka(IsrExpansionRequested { .. }),
    }
}

#[derive(Default)]
pub struct JoiningReplicas;

impl Check for JoiningReplicas {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let StateChange::IsrExpansionRequested { at, joining } = *change else { return };
        let kafka = &cx.state.kafka;
        let partition = kafka.partition(at.partition);
        let Some(leader) = partition.replica(at.broker) else { return };
        let is_deleted = kafka.topics_to_be_deleted.contains(&partition.name.topic);
        if partition.confirmed_leader != Some(at.broker) {
            return;
        }
        cx.mark_evaluated_if(!is_deleted);
        let committed = leader.high_watermark.max(partition.committed.end());
        let who = kafka.describe_replica(at);
        let name = &kafka.broker(joining).name;
        // The last fetch of a process may arrive after its end.
        let running = partition.replica(joining).filter(|it| it.role != ReplicaRole::None);
        let epoch = running.map_or(leader.epoch, |replica| replica.epoch);
        if epoch >= leader.epoch && partition.has_all_of(joining, leader, committed)
            || cx.skips(&partition.name, &[(is_deleted, SkipReason::BeingRemoved)])
        {
            return;
        }
        if epoch < leader.epoch {
            let newest = leader.epoch;
            let anomaly =
                Anomaly::JoinsInOldEpoch(kafka.broker(joining).node, partition.name.clone());
            cx.fail_with(
                anomaly,
                message!(
                    "isr-adds-stale-epoch",
                    "{who} in epoch {newest} adds {name} of epoch {epoch} to the ISR"
                ),
            );
        } else {
            cx.fail(message!(
                "isr-adds-lagging",
                "{who} adds {name} to the ISR, although that replica has not reached the \
                     committed offset {committed}"
            ));
        }
    }
}

/// Fails unless `member` has what the leader `at` has below `to`.
#[inline(always)]
fn check_records(
    member: BrokerKey,
    at: ReplicaKey,
    to: Offset,
    has_lost_data: bool,
    cx: &mut CheckContext<'_>,
) {
    let kafka = &cx.state.kafka;
    let partition = kafka.partition(at.partition);
    let Some(leader) = partition.replica(at.broker) else { return };
    if member == at.broker || to <= leader.log_start {
        return;
    }
    cx.mark_evaluated_if(!has_lost_data);
    if !partition.has_all_of(member, leader, to)
        && !skips_replica(member, partition, has_lost_data, cx)
    {
        report_missing_records(member, at, to, cx);
    }
}

/// Whether a replica need not have the committed records.
#[cold]
pub(super) fn skips_replica(
    broker: BrokerKey,
    partition: &ObservedPartition,
    has_lost_data: bool,
    cx: &mut CheckContext<'_>,
) -> bool {
    let is_removed = cx.state.kafka.is_being_removed(partition, broker);
    let reasons = [(has_lost_data, SkipReason::LostData), (is_removed, SkipReason::BeingRemoved)];
    cx.skips(&partition.name, &reasons)
}

#[cold]
fn report_missing_records(
    member: BrokerKey,
    at: ReplicaKey,
    to: Offset,
    cx: &mut CheckContext<'_>,
) {
    let kafka = &cx.state.kafka;
    let partition = kafka.partition(at.partition);
    let who = kafka.describe_replica(at);
    let name = &kafka.broker(member).name;
    let end = partition.replica(member).map_or(Offset::ZERO, |replica| replica.log.end());
    let status = if partition.elr.contains(&member) {
        phrase!("in-elr", "in the ELR")
    } else {
        phrase!("in-isr", "in the ISR")
    };
    let message = message!(
        "watermark-above-replica",
        "{who} has high watermark {to}, but the log of {name} ({@status}) ends at {end}"
    );
    let anomaly =
        Anomaly::ElectableWithoutRecords(kafka.broker(member).node, partition.name.clone());
    let missing = Subject::MissingRecords { leader: at, on: member, end: to };
    cx.report(Detection::new(message).about([missing]).with(anomaly));
}

declare_check! {
    /// A high watermark never decreases while the leader stays the same, and lies between the
    /// start and the end of the log.
    ///
    /// Consumers read up to the high watermark, so records below it must remain readable. To break
    /// it: let the leader use the smallest log end offset of its followers without considering its
    /// previous high watermark.
    HighWatermarkOrder {
        name: "high-watermark-order",
        rule: "The high watermark never goes back under one leader, and is inside the log.",
        subscription: Kafka(RoleChanged(..) | HighWatermarkMoved { .. }),
    }
}

#[derive(Default)]
pub struct HighWatermarkOrder;

impl Check for HighWatermarkOrder {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let kafka = &cx.state.kafka;
        let (at, to) = match *change {
            StateChange::HighWatermarkMoved { at, to, .. } => (at, to),
            StateChange::RoleChanged(at, role) if role.is_leader => (at, role.high_watermark),
            _ => return,
        };
        let Some(replica) = kafka.replica(at) else { return };
        cx.mark_evaluated();
        let start = replica.log_start;
        let end = replica.log.end();
        let epoch = replica.epoch;
        if to < start || to > end {
            let who = kafka.describe_replica(at);
            cx.fail(message!(
                "watermark-outside-log",
                "{who}: high watermark {to} is outside of the log ({start} to {end})"
            ));
        }
        if let StateChange::HighWatermarkMoved { was, as_leader: true, .. } = *change
            && to < was
        {
            let who = kafka.describe_replica(at);
            cx.fail(message!(
                "watermark-decreased",
                "{who}: high watermark goes back from {was} to {to} in epoch {epoch}"
            ));
        }
    }
}

declare_check! {
    /// An in-sync replica never truncates committed records, unless an exception applies to those
    /// records.
    ///
    /// To break it: truncate to the local high watermark, which always lags slightly behind
    /// (KAFKA-1211).
    CommittedTruncation {
        name: "committed-record-truncated",
        rule: "In-sync replicas never truncate committed records.",
        subscription: Kafka(Truncated { .. }),
        suspended_by: [LostMetadata],
    }
}

#[derive(Default)]
pub struct CommittedTruncation;

impl Check for CommittedTruncation {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let StateChange::Truncated { at, was, to, .. } = change else { return };
        let kafka = &cx.state.kafka;
        let partition = kafka.partition(at.partition);
        let committed = &partition.committed;
        let lost_data = kafka.replica(*at).is_none_or(|replica| replica.lost_range.is_some());
        let end = committed.end();
        let is_in_sync = partition.isr.contains(&at.broker);
        cx.mark_evaluated_if(is_in_sync && !lost_data);
        if *to >= end || to >= was || !is_in_sync {
            return;
        }
        let truncated = committed.from_index(committed.index_of(*to)).iter();
        let mut truncated = truncated.take_while(|batch| batch.base_offset < *was);
        if truncated.any(|one| partition.loss_cause(one).is_none())
            && !skips_replica(at.broker, partition, lost_data, cx)
        {
            let who = kafka.describe_replica(*at);
            cx.fail(message!(
                "committed-truncated",
                "{who} is in sync and truncates from {was} to {to}, although {end} is \
                     committed"
            ));
        }
    }
}

declare_check! {
    /// The ISR that a leader uses includes at least all members of the ISR in ZooKeeper.
    ///
    /// Otherwise records are committed although a possible future leader does not have them. To
    /// break it: let the leader remove a slow follower without updating ZooKeeper.
    MaximalIsr {
        name: "leader-waits-for-isr",
        rule: "A leader waits for every replica in the stored ISR.",
        subscription: Kafka(LeaderIsrChanged(_) | PartitionStateChanged { .. }),
        suspended_by: [LostMetadata],
    }
}

#[derive(Default)]
pub struct MaximalIsr {
    /// The last ISR of each epoch that has ended.
    last_isrs: SortedMap<(PartitionKey, LeaderEpoch), Vec<BrokerId>>,
}

impl Check for MaximalIsr {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        if let StateChange::PartitionStateChanged { partition, was, now } = change {
            self.last_isrs.remove(&(*partition, now.leader_epoch));
            if let Some(was) = was.as_ref().filter(|was| was.leader_epoch < now.leader_epoch) {
                self.last_isrs.insert((*partition, was.leader_epoch), was.isr.to_vec());
            }
        }
        let StateChange::LeaderIsrChanged(at) = change else { return };
        let kafka = &cx.state.kafka;
        let partition = kafka.partition(at.partition);
        let Some(leader) = partition.replica(at.broker) else { return };
        if let Some(last) = self.last_isrs.get(&(at.partition, leader.epoch))
            && let Some(isr) = leader.isr.as_deref()
            && isr != last
            // A KRaft controller shrinks the ISR within an epoch, and the leader learns it late.
            && !(kafka.metadata_owner() == MetadataOwner::KRaft && last.iter().all(|id| isr.contains(id)))
        {
            let who = kafka.describe_replica(*at);
            cx.fail(message!(
                "unstored-isr",
                "{who} was replaced, and uses an ISR that was never stored"
            ));
        }
        if partition.confirmed_leader != Some(at.broker) {
            return;
        }
        cx.mark_evaluated();
        if let Some(one) = partition.isr.iter().find(|one| !leader.isr_keys.contains(one)) {
            let who = kafka.describe_replica(*at);
            let name = &kafka.broker(*one).name;
            cx.fail(message!(
                "isr-shrunk-locally",
                "{who} has removed {name} from its ISR, but the stored ISR still has it"
            ));
        }
    }
}

declare_check! {
    /// A batch is acknowledged with acks=all only if at least `min.insync.replicas` replicas
    /// were in sync when it was committed.
    ///
    /// This is what the setting promises: the batch survives the loss of all but one of them. To
    /// break it: count the in-sync replicas only when the request arrives.
    ///
    /// A leader that may not have learnt of a changed setting yet is not judged.
    MinInSyncReplicas {
        name: "min-insync-replicas",
        rule: "acks=all needs as many in-sync replicas as `min.insync.replicas`.",
        subscription: Kafka(
            RoleChanged(..) | LeaderIsrChanged(_) | LogConfigured(..) | AckSent { .. }
        ),
    }
}

#[derive(Default)]
pub struct MinInSyncReplicas {
    /// The high watermark of each leader when it began to use its ISR and config. What was
    /// committed before may be acknowledged later, together with records for other partitions.
    committed_before: SortedMap<(PartitionKey, BrokerKey), Offset>,
}

impl Check for MinInSyncReplicas {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let kafka = &cx.state.kafka;
        let (at, last) = match *change {
            StateChange::RoleChanged(at, role) if role.is_leader => (at, None),
            StateChange::LeaderIsrChanged(at) | StateChange::LogConfigured(at, _) => (at, None),
            StateChange::AckSent { at, last, is_all: true, .. } => (at, Some(last)),
            _ => return,
        };
        let Some(leader) = kafka.replica(at) else { return };
        let key = (at.partition, at.broker);
        let Some(last) = last else {
            self.committed_before.insert(key, leader.high_watermark);
            return;
        };
        let in_sync = leader.isr_keys.len();
        let needed = kafka.lowest_min_isr(kafka.partition(at.partition));
        cx.mark_evaluated_if(needed > 1);
        if in_sync < needed
            && leader.role == ReplicaRole::Leading
            && self.committed_before.get(&key).is_some_and(|before| last >= *before)
            && !skips_new_config(at, cx)
        {
            let who = kafka.describe_replica(at);
            cx.fail(message!(
                "ack-under-min-isr",
                "{who} acknowledges {last} with acks=all and {in_sync} in-sync replicas, but \
                     min.insync.replicas is {needed}"
            ));
        }
    }
}

declare_check! {
    /// A leader that deletes records above its high watermark makes its followers skip records that
    /// were never committed (KAFKA-5634). To break it: delete by age alone while a follower is
    /// slow.
    CommittedRetention {
        name: "uncommitted-record-deleted",
        rule: "Retention never deletes uncommitted records.",
        subscription: Kafka(LogStartMoved { .. }),
    }
}

#[derive(Default)]
pub struct CommittedRetention;

impl Check for CommittedRetention {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let StateChange::LogStartMoved { at, high_watermark, to } = *change else { return };
        let partition = cx.state.kafka.partition(at.partition);
        let Some(replica) = partition.replica(at.broker) else { return };
        let leads = replica.role == ReplicaRole::Leading;
        let committed = if leads { high_watermark } else { partition.max_high_watermark };
        cx.mark_evaluated();
        if to > committed {
            let who = cx.state.kafka.describe_replica(at);
            cx.fail(message!(
                "log-start-above-watermark",
                "{who} moves its log start offset to {to}, above the high watermark \
                     {committed}"
            ));
        }
    }
}

declare_check! {
    /// Retention deletes records only when they are as old as `retention.ms`.
    ///
    /// Consumers that were away for less must find everything. To break it: read milliseconds as
    /// seconds.
    ///
    /// Not judged if records also expire by size, if the config has just changed, or if the clock
    /// of the broker is wrong.
    RetentionTime {
        name: "retention-time",
        rule: "Retention never deletes records before their time.",
        subscription: Kafka(Appended { as_leader: true, .. } | LogStartMoved { .. }),
        exemptions: [ClockMoved],
    }
}

#[derive(Default)]
pub struct RetentionTime {
    /// By partition: the end offsets of appended records, each with the times at which the first
    /// of them was appended and created. Retention counts from the creation.
    appended: Vec<VecDeque<(Offset, Instant, Instant)>>,
}

/// Appends within this interval are treated as one.
const APPEND_GROUPING: Duration = Duration::from_secs(1);
/// The error of the clocks of producers and brokers that needs no excuse.
const CLOCK_ERROR_MAX: Duration = Duration::from_secs(2);

impl Check for RetentionTime {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let kafka = &cx.state.kafka;
        let now = cx.state.now;
        match *change {
            StateChange::Appended { at, ref batch, as_leader: true } => {
                let index = at.partition.index();
                if self.appended.len() <= index {
                    self.appended.resize_with(index + 1, VecDeque::new);
                }
                let appended = &mut self.appended[index];
                let end = batch.next_offset();
                // What an earlier leader had appended from here on is gone.
                while appended.pop_back_if(|(last, ..)| *last > batch.base_offset).is_some() {}
                match appended.back_mut() {
                    Some((last, since, _)) if now.duration_since(*since) < APPEND_GROUPING => {
                        *last = end;
                    }
                    _ => {
                        let clients = kafka.partition(at.partition).clients.iter();
                        let created = clients
                            .flat_map(|key| kafka.client(*key).pending_batches_of(at.partition))
                            .find(|(_, pending)| pending.crc == batch.crc)
                            .map_or(Instant::ZERO, |(_, pending)| pending.offered_at);
                        appended.push_back((end, now, created));
                    }
                }
            }
            StateChange::LogStartMoved { at, to, .. } => {
                let Some(appended) = self.appended.get_mut(at.partition.index()) else { return };
                let mut newest = None;
                while let Some((.., created)) = appended.pop_front_if(|(end, ..)| *end <= to) {
                    newest = newest.max(Some(created));
                }
                let topic = &kafka.partition(at.partition).name.topic;
                let leads = kafka.replica(at).is_some_and(|it| it.role == ReplicaRole::Leading);
                cx.mark_evaluated_if(leads && newest.is_some() && kafka.retention(topic).is_some());
                // The age of a record is the broker's time minus its producer's.
                let clocks =
                    || kafka.clients.iter().map(|it| it.node).chain([kafka.broker(at.broker).node]);
                if leads
                    && let Some(age) = newest.map(|since| now.duration_since(since))
                    && let Some(retention) = kafka.retention(topic)
                    && age + APPEND_GROUPING + CLOCK_ERROR_MAX < retention
                    && !skips_new_config(at, cx)
                {
                    let who = kafka.describe_replica(at);
                    let message = message!(
                        "early-retention",
                        "{who} deletes records before {to} after {age}, but retention.ms is \
                             {retention}"
                    );
                    let early = retention.saturating_sub(age + APPEND_GROUPING);
                    let clocks: Vec<_> = clocks().collect();
                    let detection = Detection::new(message).off_by(early, clocks, now - age);
                    cx.report(detection.with_age(WrongAge::TooHigh));
                }
            }
            _ => {}
        }
    }
}

/// Whether a broker may still act on the previous config of a topic.
fn skips_new_config(at: ReplicaKey, cx: &mut CheckContext<'_>) -> bool {
    let kafka = &cx.state.kafka;
    let name = &kafka.partition(at.partition).name;
    cx.skips(name, &[(!kafka.knows_topic_config(at.broker, &name.topic), SkipReason::NewConfig)])
}
