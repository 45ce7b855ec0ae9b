//! Committed records are never lost or truncated: every replica that can be elected has them.
use std::sync::Arc;

use history::MetadataOwner;
use history::kafka::retention::{APPEND_GROUPING, is_before_retention};
use history::kafka::{
    BrokerKey, KafkaState, ObservedPartition, ObservedReplica, PartitionKey, ReplicaKey,
    ReplicaRole, StateChange,
};
use kafka_wire::id::{BrokerId, LeaderEpoch, Offset, TopicPartition};
use locales::{Phrase, message, phrase};
use machine::{Instant, SortedMap};
use scenario::expect::LossCause;

use crate::detection::{Detection, Subject, WrongAge};
use crate::exemption_reason::ExemptionReason;
use crate::invariant::{Invariant, InvariantContext, PermissibleLoss, declare_invariant};

/// Losses that a scenario may allow: the number of lost records and the time of first detection,
/// keyed by topic and cause.
#[derive(Default)]
pub(super) struct PermissibleLosses(SortedMap<(Arc<str>, LossCause), (u64, Instant)>);

impl PermissibleLosses {
    pub(super) fn add(&mut self, topic: &Arc<str>, cause: LossCause, records: u64, at: Instant) {
        let (total, _) = self.0.entry((topic.clone(), cause)).or_insert((0, at));
        *total += records;
    }

    /// `what` completes a sentence that starts with "3 records of orders".
    pub(super) fn take(&mut self, what: Phrase) -> Vec<PermissibleLoss> {
        let losses = std::mem::take(&mut self.0).into_iter().map(
            |((topic, cause), (records, first_detected_at))| {
                let id = cause.keyword();
                let why = cause.phrase();
                let message = message!(
                    "records-lost",
                    "records in topic {topic} {@what} ({records} in total; {id}: {@why})"
                );
                PermissibleLoss { topic, cause, records, first_detected_at, message }
            },
        );
        losses.collect()
    }
}

/// Whether a partition with committed records has had more than one leader epoch.
fn has_had_election(partition: &ObservedPartition) -> bool {
    partition.max_high_watermark > Offset::ZERO
        && partition.state.as_ref().is_some_and(|state| state.leader_epoch > LeaderEpoch(0))
}

declare_invariant! {
    /// This is the durability guarantee of acks=all. Example bugs: the leader acknowledges records
    /// before the followers have them, and then fails; replicas truncate to the high watermark
    /// (KAFKA-1211); a replica that lacks committed records is added to the ISR (KAFKA-7128); the
    /// leader counts fetches from earlier epochs (KAFKA-6880).
    ///
    /// Losses that Kafka's design permits are reported with their cause, such as
    /// `unclean-election`, or `disk-loss` if the elected in-sync replica had lost data from its
    /// disk.
    LeaderCompleteness {
        id: CommittedRecordLost,
        rule: "A new leader has all records that were acknowledged with acks=all.",
        subscription: Kafka(RecordsLost { .. }),
    }
}

#[derive(Default)]
pub struct LeaderCompleteness {
    losses: PermissibleLosses,
}

impl Invariant for LeaderCompleteness {
    fn finish(&mut self, cx: &mut InvariantContext<'_>) {
        cx.mark_evaluated_if(cx.state.kafka.partitions.iter().any(has_had_election));
    }

    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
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
                cx.fail_in(
                    name,
                    message!(
                        "leader-lacks-records",
                        "broker {leader} is the leader of {topic}-{partition} but is missing \
                         acknowledged records ({records} in total, from offset {first} to \
                         {last}); Kafka does not permit data loss in this situation"
                    ),
                );
            }
        }
    }

    fn permissible_losses(&mut self) -> Vec<PermissibleLoss> {
        self.losses.take(phrase!("loss-after-commit", "were lost after they were committed"))
    }
}

declare_invariant! {
    /// A record acknowledged with acks=1 is lost only if it had not reached all in-sync replicas
    /// when its leader was replaced.
    ///
    /// A producer that uses acks=1 accepts this risk. These losses have the cause `acks=1`, and a
    /// scenario must explicitly allow them. Records below the high watermark are covered by
    /// `committed-record-lost`. To reproduce such a loss, disconnect a leader from ZooKeeper and
    /// keep producing to it with acks=1.
    AcksOne {
        id: AcksOneRecordLost,
        rule: "Records acknowledged with acks=1 are lost only above the high watermark.",
        subscription: Kafka(RecordsLost { .. }),
    }
}

#[derive(Default)]
pub struct AcksOne {
    losses: PermissibleLosses,
}

impl Invariant for AcksOne {
    fn finish(&mut self, cx: &mut InvariantContext<'_>) {
        let kafka = &cx.state.kafka;
        let elected = kafka.partitions.iter().filter(|partition| has_had_election(partition));
        let mut clients = elected.flat_map(|partition| &partition.clients);
        cx.mark_evaluated_if(clients.any(|client| kafka.client(*client).config.needs_only_leader));
    }

    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let StateChange::RecordsLost { index, records } = change else { return };
        let loss = &cx.state.kafka.losses()[*index];
        if loss.cause == Some(LossCause::AcksOne) {
            self.losses.add(&loss.topic, LossCause::AcksOne, *records, loss.detected_at);
        }
    }

    fn permissible_losses(&mut self) -> Vec<PermissibleLoss> {
        self.losses.take(phrase!("loss-after-acks-one", "were lost after they were acknowledged"))
    }
}

declare_invariant! {
    /// Every record below the leader's high watermark is in the log of every replica in the ISR and
    /// in the ELR (the eligible leader replicas), as stored in the cluster metadata.
    ///
    /// Any of these replicas may become the leader, and the others would then truncate the records
    /// that it lacks. Example bugs: a fetch from another epoch advances the high watermark
    /// (KAFKA-6880); a replica that lacks committed records is added to the ISR (KAFKA-7128). Up to
    /// Kafka 2.6, the invariant is also violated if ZooKeeper applies an ISR expansion but the
    /// reply is lost along with the leader's session (KIP-497).
    ///
    /// Evaluated when the high watermark advances, when the ISR changes, and when a broker becomes
    /// leader. A replica is skipped if it lost data from its disk while it was in the ISR, or if a
    /// reassignment has replaced it.
    IsrCompleteness {
        id: IsrHasCommittedRecords,
        rule: "Every replica in the ISR has all records below the high watermark.",
        subscription: Kafka(
            HighWatermarkMoved { as_leader: true, .. }
                | RoleChanged(..)
                | LeaderIsrChanged(_)
                | PartitionStateChanged { .. }
        ),
        exemptions: [RevivedRecords],
        exempt_during: [LostMetadata],
    }
}

#[derive(Default)]
pub struct IsrCompleteness;

impl Invariant for IsrCompleteness {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let kafka = &cx.state.kafka;
        let Some(CommittedEnd { at, to, .. }) = committed_up_to(change, kafka) else { return };
        let partition = kafka.partition(at.partition);
        // The ELR may list a broker that a reassignment has removed.
        let eligible = partition
            .elr
            .iter()
            .filter(|key| partition.assigned_replicas.contains(&kafka.broker(**key).id));
        for member in partition.isr.iter().chain(eligible) {
            let replica = partition.replicas.get(member.index());
            let lost = replica.and_then(|replica| replica.lost_range);
            check_records(*member, at, to, lost.is_some_and(|lost| lost.still_in_isr), cx);
        }
    }
}

declare_invariant! {
    /// This is the same rule as `isr-has-committed-records`, applied to the leader's in-memory ISR
    /// instead of the ISR stored in the cluster metadata.
    LeaderIsrCompleteness {
        id: LeaderIsrHasCommittedRecords,
        rule: "Every replica in the leader's ISR has all records below the high watermark.",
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

impl Invariant for LeaderIsrCompleteness {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let kafka = &cx.state.kafka;
        let Some(CommittedEnd { at, to, leader }) = committed_up_to(change, kafka) else { return };
        for member in &leader.isr_keys {
            let replica = kafka.partition(at.partition).replicas.get(member.index());
            if let Some(replica) = replica {
                check_records(*member, at, to, replica.lost_range.is_some(), cx);
            }
        }
    }
}

/// A confirmed leader, and the offset up to which its records are committed.
struct CommittedEnd<'a> {
    at: ReplicaKey,
    leader: &'a ObservedReplica,
    to: Offset,
}

/// Returns the confirmed leader and its high watermark, if this change affects the high watermark
/// or the ISR.
#[inline]
fn committed_up_to<'a>(change: &StateChange, kafka: &'a KafkaState) -> Option<CommittedEnd<'a>> {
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
    // A new leader may not yet know how far its predecessor had committed.
    Some(CommittedEnd { at, leader, to: leader.high_watermark.max(partition.committed.end()) })
}

declare_invariant! {
    /// Uncommitted records may still be truncated. Example bug: the leader responds to a
    /// multi-partition produce request as soon as the first partition is replicated.
    CommittedAcks {
        id: AcknowledgedBeforeCommitted,
        rule: "With acks=all, only committed records are acknowledged.",
        subscription: Kafka(AckSent { .. }),
    }
}

#[derive(Default)]
pub struct CommittedAcks;

impl Invariant for CommittedAcks {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let StateChange::AckSent { at, last, is_all: true, .. } = *change else { return };
        let kafka = &cx.state.kafka;
        let Some(replica) = kafka.replica(at) else { return };
        cx.mark_evaluated();
        let committed = replica.max_high_watermark;
        if last >= committed {
            let who = kafka.describe_replica(at);
            cx.fail(message!(
                "ack-above-watermark",
                "{who} acknowledges offset {last} with acks=all, but its high watermark was at \
                 most {committed}"
            ));
        }
    }
}

declare_invariant! {
    /// A leader adds a follower to the ISR only if the follower is in the leader's epoch and has
    /// all committed records.
    ///
    /// A replica in an older epoch may still have to truncate its log. Example bugs: the leader
    /// accepts fetches from such a replica (KAFKA-6880, KAFKA-9338); the leader compares the
    /// follower's position with a stale high watermark (KAFKA-7128).
    JoiningReplicas {
        id: IsrJoinedTooEarly,
        rule: "A replica joins the ISR only in the leader's epoch and with all committed records.",
        subscription: Kafka(IsrExpansionRequested { .. }),
    }
}

#[derive(Default)]
pub struct JoiningReplicas;

impl Invariant for JoiningReplicas {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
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
        // A follower's last fetch may arrive after its process has exited.
        let running =
            partition.replica(joining).filter(|replica| replica.role != ReplicaRole::None);
        let epoch = running.map_or(leader.epoch, |replica| replica.epoch);
        if epoch >= leader.epoch && partition.has_all_of(joining, leader, committed) {
            return;
        }
        // In KRaft mode, the next process's registration takes the replica out of the ISR again.
        let has_lost_since_fetch = kafka.metadata_owner() == MetadataOwner::KRaft
            && !kafka.broker(joining).has_joined()
            && partition
                .replicas
                .get(joining.index())
                .is_some_and(|replica| replica.lost_range.is_some_and(|lost| lost.to >= committed));
        let reasons = [
            (is_deleted, ExemptionReason::BeingRemoved),
            (has_lost_since_fetch, ExemptionReason::LostRecords),
        ];
        if cx.skips(&partition.name, &reasons) {
            return;
        }

        if epoch < leader.epoch {
            let newest = leader.epoch;
            cx.fail_in(
                partition.name.clone(),
                message!(
                    "isr-adds-stale-epoch",
                    "{who} adds {name} to the ISR in leader epoch {newest}, although {name} is \
                     still in epoch {epoch}"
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

/// Reports a violation unless `member` has all records that the leader `at` has below offset `to`.
#[inline(always)]
fn check_records(
    member: BrokerKey,
    at: ReplicaKey,
    to: Offset,
    has_lost_data: bool,
    cx: &mut InvariantContext<'_>,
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

/// Returns `true` if a replica is not required to have the committed records, and records that the
/// invariant skipped it.
#[cold]
pub(super) fn skips_replica(
    broker: BrokerKey,
    partition: &ObservedPartition,
    has_lost_data: bool,
    cx: &mut InvariantContext<'_>,
) -> bool {
    let is_removed = cx.state.kafka.is_being_removed(partition, broker);
    let reasons = [
        (has_lost_data, ExemptionReason::LostRecords),
        (is_removed, ExemptionReason::BeingRemoved),
    ];
    cx.skips(&partition.name, &reasons)
}

#[cold]
fn report_missing_records(
    member: BrokerKey,
    at: ReplicaKey,
    to: Offset,
    cx: &mut InvariantContext<'_>,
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
    let message = if end < to {
        message!(
            "watermark-above-replica",
            "{who} has high watermark {to}, but the log of {name} ({@status}) ends at {end}"
        )
    } else {
        message!(
            "watermark-above-divergence",
            "{who} has high watermark {to}, but {name} ({@status}) has different records below it"
        )
    };

    let missing = Subject::MissingRecords { leader: at, on: member, end: to };
    cx.report(Detection::new(message).about([missing]).in_partition(partition.name.clone()));
}

declare_invariant! {
    /// The high watermark never decreases while the leader stays the same, and always lies between
    /// the log start offset and the log end offset.
    ///
    /// Consumers read up to the high watermark, so records below it must remain readable. Example
    /// bug: the leader uses the smallest log end offset of its followers without considering its
    /// previous high watermark.
    HighWatermarkOrder {
        id: HighWatermarkOrder,
        rule: "The high watermark never decreases under the same leader, and stays within the log.",
        subscription: Kafka(RoleChanged(..) | HighWatermarkMoved { .. }),
    }
}

#[derive(Default)]
pub struct HighWatermarkOrder;

impl Invariant for HighWatermarkOrder {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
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
                "the high watermark {to} of {who} is outside the log ({start} to {end})"
            ));
        }

        if let StateChange::HighWatermarkMoved { was, as_leader: true, .. } = *change
            && to < was
        {
            let who = kafka.describe_replica(at);
            cx.fail(message!(
                "watermark-decreased",
                "the high watermark of {who} decreases from {was} to {to} in epoch {epoch}"
            ));
        }
    }
}

declare_invariant! {
    /// An in-sync replica never truncates committed records, unless they were lost in a way that
    /// Kafka's design permits.
    ///
    /// Example bug: a follower truncates to its local high watermark, which always lags slightly
    /// behind the leader's (KAFKA-1211).
    CommittedTruncation {
        id: CommittedRecordTruncated,
        rule: "In-sync replicas never truncate committed records.",
        subscription: Kafka(Truncated { .. }),
        exempt_during: [LostMetadata],
    }
}

#[derive(Default)]
pub struct CommittedTruncation;

impl Invariant for CommittedTruncation {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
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

        let mut truncated = committed
            .from_index(committed.index_of(*to))
            .iter()
            .take_while(|batch| batch.base_offset < *was);
        if truncated.any(|batch| partition.loss_cause(batch).is_none())
            && !skips_replica(at.broker, partition, lost_data, cx)
        {
            let who = kafka.describe_replica(*at);
            cx.fail(message!(
                "committed-truncated",
                "{who} is in sync but truncates its log from offset {was} to {to}, although \
                 records are committed up to offset {end}"
            ));
        }
    }
}

declare_invariant! {
    /// The leader's in-memory ISR includes every member of the ISR stored in the cluster metadata.
    ///
    /// Otherwise records could be committed that a future leader does not have. Example bug: the
    /// leader removes a slow follower from its ISR without updating ZooKeeper.
    MaximalIsr {
        id: LeaderWaitsForIsr,
        rule: "A leader waits for every replica that the cluster metadata lists in the ISR.",
        subscription: Kafka(LeaderIsrChanged(_) | PartitionStateChanged { .. }),
        exempt_during: [LostMetadata],
    }
}

#[derive(Default)]
pub struct MaximalIsr {
    /// The final ISR of each past leader epoch.
    last_isrs: SortedMap<(PartitionKey, LeaderEpoch), Vec<BrokerId>>,
}

impl Invariant for MaximalIsr {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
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

        // A KRaft controller shrinks the ISR within an epoch, and the leader finds out later.
        let may_learn_late = kafka.metadata_owner() == MetadataOwner::KRaft;
        if let Some(last) = self.last_isrs.get(&(at.partition, leader.epoch))
            && let Some(isr) = leader.isr.as_deref()
            && isr != last
            && !(may_learn_late && last.iter().all(|id| isr.contains(id)))
        {
            let who = kafka.describe_replica(*at);
            cx.fail(message!(
                "unstored-isr",
                "{who} was replaced as leader, and uses an ISR that was never stored in the \
                 cluster metadata"
            ));
        }

        if partition.confirmed_leader != Some(at.broker) {
            return;
        }
        cx.mark_evaluated();
        if let Some(member) = partition.isr.iter().find(|key| !leader.isr_keys.contains(key)) {
            let who = kafka.describe_replica(*at);
            let name = &kafka.broker(*member).name;
            cx.fail(message!(
                "isr-shrunk-locally",
                "{who} has removed {name} from its local ISR without updating the cluster \
                 metadata"
            ));
        }
    }
}

declare_invariant! {
    /// A batch is acknowledged with acks=all only if at least `min.insync.replicas` replicas were
    /// in sync when it was committed.
    ///
    /// The setting guarantees that the batch survives the loss of all but one of those replicas.
    /// Example bug: the leader counts the in-sync replicas only when the request arrives.
    ///
    /// A leader is skipped if it may not have received a change to the setting yet, or to the
    /// replica count, which caps the setting from Kafka 3.7. It is also skipped if it is adding the
    /// missing replica to the ISR and that replica has the batch, because Kafka counts such a
    /// replica (`Partition.checkEnoughReplicasReachOffset`). In ZooKeeper mode, a leader learns of
    /// a completed reassignment before it is stored, and then applies the cap of the target
    /// replicas.
    MinInSyncReplicas {
        id: MinInsyncReplicas,
        rule: "acks=all requires at least `min.insync.replicas` in-sync replicas.",
        subscription: Kafka(
            RoleChanged(..) | LeaderIsrChanged(_) | LogConfigured(..) | AckSent { .. }
                | IsrExpansionRequested { .. }
        ),
    }
}

#[derive(Default)]
pub struct MinInSyncReplicas {
    /// Each leader's high watermark when its current ISR and config took effect. Records committed
    /// before then may be acknowledged later, together with records for other partitions.
    committed_before: SortedMap<(PartitionKey, BrokerKey), Offset>,
    /// The follower that each leader has asked to add to its current ISR.
    joining: SortedMap<(PartitionKey, BrokerKey), BrokerKey>,
}

impl Invariant for MinInSyncReplicas {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let kafka = &cx.state.kafka;
        let (at, last) = match *change {
            StateChange::RoleChanged(at, role) if role.is_leader => (at, None),
            StateChange::LeaderIsrChanged(at) | StateChange::LogConfigured(at, _) => (at, None),
            StateChange::AckSent { at, last, is_all: true, .. } => (at, Some(last)),
            StateChange::IsrExpansionRequested { at, joining } => {
                self.joining.insert((at.partition, at.broker), joining);
                return;
            }
            _ => return,
        };

        let Some(leader) = kafka.replica(at) else { return };
        let key = (at.partition, at.broker);
        let Some(last) = last else {
            self.committed_before.insert(key, leader.high_watermark);
            self.joining.remove(&key);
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
            let partition = kafka.partition(at.partition);
            let joining = self.joining.get(&key).and_then(|broker| partition.replica(*broker));
            let suffices =
                in_sync + 1 == needed && joining.is_some_and(|follower| follower.log.end() > last);
            let target = partition.reassignment_target.as_ref();
            let is_shrinking = kafka.limits.is_min_isr_capped
                && target.is_some_and(|target| {
                    leader.replica_count == Some(target.len() as u32) && in_sync >= target.len()
                });
            let reasons = [
                (is_shrinking, ExemptionReason::BeingRemoved),
                (!kafka.knows_new_replicas(at), ExemptionReason::NewConfig),
                (suffices, ExemptionReason::PendingIsrChange),
            ];
            if cx.skips(&partition.name, &reasons) {
                return;
            }

            let who = kafka.describe_replica(at);
            cx.fail(message!(
                "ack-under-min-isr",
                "{who} acknowledges offset {last} with acks=all and an ISR size of {in_sync}, but \
                 min.insync.replicas is {needed}"
            ));
        }
    }
}

declare_invariant! {
    /// A leader that deletes records above its high watermark makes its followers skip records that
    /// were never committed (KAFKA-5634). Example bug: retention deletes by age alone while a
    /// follower is lagging.
    CommittedRetention {
        id: UncommittedRecordDeleted,
        rule: "Retention never deletes uncommitted records.",
        subscription: Kafka(LogStartMoved { .. }),
    }
}

#[derive(Default)]
pub struct CommittedRetention;

impl Invariant for CommittedRetention {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let StateChange::LogStartMoved { at, high_watermark, to, .. } = *change else { return };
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

declare_invariant! {
    /// Retention deletes records only once they are at least `retention.ms` old, or if the log
    /// still has `retention.bytes` without them. This applies to the leader and in-sync followers.
    ///
    /// A consumer that was offline for less than the retention time must not miss any records.
    /// Example bug: the broker confuses milliseconds with seconds.
    ///
    /// The log's size is estimated generously from the simulated producers' records. Not evaluated
    /// if the config has just changed, or if the broker's clock is wrong.
    RetentionTime {
        id: RetentionTime,
        rule: "Retention never deletes records early.",
        subscription: Kafka(LogStartMoved { .. }),
        exemptions: [ClockMoved],
    }
}

#[derive(Default)]
pub struct RetentionTime;

impl Invariant for RetentionTime {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let StateChange::LogStartMoved { at, to, newest: Some(newest), .. } = *change else {
            return;
        };
        let kafka = &cx.state.kafka;
        let now = cx.state.now;
        let age = now.duration_since(newest);

        let partition = kafka.partition(at.partition);
        let leads = kafka.replica(at).is_some_and(|replica| replica.role == ReplicaRole::Leading);
        let moved = partition.replicas.iter().filter(|replica| replica.log_start >= to);
        let follows_another_replica = !leads && moved.count() > 1;
        if partition.requested_log_start == Some(to) || follows_another_replica {
            return;
        }

        let retention = kafka.retention(&partition.name.topic);
        let may_be_older =
            (cx.state.has_guests || cx.state.has_program_records) && newest == Instant::ZERO;
        let reasons = [
            (may_be_older && retention.is_some(), ExemptionReason::UnknownTimestamp),
            (kafka.may_exceed_retention_bytes(at, to), ExemptionReason::RetentionBytes),
            (!leads && !partition.isr.contains(&at.broker), ExemptionReason::OutOfSyncFollower),
        ];
        cx.mark_evaluated_if(reasons.iter().all(|(applies, _)| !applies));

        if retention.is_none_or(|limit| is_before_retention(age, limit))
            && !cx.skips(&partition.name, &reasons)
            && !skips_new_config(at, cx)
        {
            let who = kafka.describe_replica(at);
            let message = message!(
                "early-retention",
                "{who} deletes the records before offset {to} when they are only {age} \
                         old, but retention.ms is {retention}",
                retention = retention.map_or("-1".to_owned(), |limit| limit.to_string())
            );
            let Some(retention) = retention else { return cx.fail(message) };
            let early = retention.saturating_sub(age + APPEND_GROUPING);
            // A record's age is the broker's clock minus the producer's timestamp.
            let mut clocks: Vec<_> = kafka.clients.iter().map(|client| client.node).collect();
            clocks.push(kafka.broker(at.broker).node);
            let detection = Detection::new(message).off_by(early, clocks, now - age);
            cx.report(detection.with_age(WrongAge::TooHigh));
        }
    }
}

/// Returns `true` if a broker may still be using the topic's previous config, and records that the
/// invariant was skipped.
fn skips_new_config(at: ReplicaKey, cx: &mut InvariantContext<'_>) -> bool {
    let kafka = &cx.state.kafka;
    let name = &kafka.partition(at.partition).name;
    cx.skips(
        name,
        &[(!kafka.knows_topic_config(at.broker, &name.topic), ExemptionReason::NewConfig)],
    )
}
