//! Replica logs are consistent with each other, survive restarts, and match their checkpoints.
use std::sync::Arc;

use broker::event::CheckpointKind;
use history::kafka::{
    BrokerKey, DiskDamage, KafkaState, ObservedReplica, OpenedReplica, PartitionKey, ReplicaKey,
    ReplicaRole, StateChange,
};
use kafka_wire::id::{LeaderEpoch, Offset, TopicPartition};
use locales::{Message, message, phrase};
use machine::{Instant, SortedMap, SortedSet};

use crate::detection::{Detection, Subject};
use crate::exemption_reason::ExemptionReason;
use crate::invariant::{Invariant, InvariantContext, declare_invariant};

declare_invariant! {
    /// All replicas hold the same records below their high watermarks.
    ///
    /// Otherwise the records that a consumer reads depend on which replica is the leader. Example
    /// bugs: a follower keeps records that its new leader does not have; a follower queries the end
    /// offset of an epoch only once (KAFKA-6361).
    ///
    /// A replica is compared with the committed records when its high watermark advances, because
    /// it has finished truncating by then. A leader that has not yet learned that it was replaced
    /// is not evaluated. A batch whose epoch was changed by disk corruption counts as the same
    /// batch.
    ReplicaAgreement {
        id: ReplicasAgree,
        rule: "Replicas hold the same records below their high watermarks.",
        subscription: Kafka(Diverged { .. }),
    }
}

#[derive(Default)]
pub struct ReplicaAgreement;

impl Invariant for ReplicaAgreement {
    fn finish(&mut self, cx: &mut InvariantContext<'_>) {
        let is_any_replicated = cx.state.kafka.partitions.iter().any(|partition| {
            partition
                .replicas
                .iter()
                .filter(|replica| replica.max_high_watermark > Offset::ZERO)
                .count()
                > 1
        });
        cx.mark_evaluated_if(is_any_replicated);
    }

    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let StateChange::Diverged { at, from } = change else { return };
        let kafka = &cx.state.kafka;
        let partition = kafka.partition(at.partition);
        let Some(replica) = partition.replica(at.broker) else { return };
        let newest = partition.state.as_ref().map(|state| state.leader_epoch);
        let follows =
            matches!(replica.role, ReplicaRole::Following(_)) && Some(replica.epoch) == newest;

        let corrupt = replica.log.containing(*from);
        let corrupt =
            corrupt.is_some_and(|batch| kafka.may_have_corrupt_epoch(at.partition, batch));
        // A leader cannot determine the end offset of an epoch that retention has deleted. The
        // follower deletes that epoch's records after its next fetch.
        let first_kept = replica.log.containing(partition.deleted_before);
        let leader = partition.leader_replica();
        let is_deleted = *from < partition.deleted_before
            && first_kept.is_none_or(|batch| {
                partition.committed.has_records(batch)
                    || follows && leader.is_some_and(|leader| leader.log.has_records(batch))
            });
        let reasons = [
            (corrupt, ExemptionReason::CorruptDisk),
            (is_deleted, ExemptionReason::RemovedRecords),
        ];

        if (follows || partition.confirmed_leader == Some(at.broker))
            && !cx.skips(&partition.name, &reasons)
        {
            let who = kafka.describe_replica(*at);
            cx.fail_in(
                partition.name.clone(),
                message!(
                    "replica-diverged",
                    "{who} diverges from the committed records at offset {from}"
                ),
            );
        }
    }
}

declare_invariant! {
    /// Each offset is written once per epoch, by that epoch's only leader. Otherwise consumers may
    /// permanently see different records at the same offset. Example bug: a former leader appends
    /// in the new leader's epoch.
    LogMatching {
        id: LogMatching,
        rule: "Batches with the same epoch and offset are identical on all replicas.",
        subscription: Kafka(Appended { .. }),
    }
}

#[derive(Default)]
pub struct LogMatching;

impl Invariant for LogMatching {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let StateChange::Appended { at, batch, as_leader } = change else { return };
        cx.mark_evaluated_if(!as_leader);
        let kafka = &cx.state.kafka;
        let partition = kafka.partition(at.partition);
        let base = batch.base_offset;
        let epoch = batch.epoch;

        let conflicts = partition.replicas.iter().enumerate().find(|(index, replica)| {
            *index != at.broker.index()
                && replica.log.end() > base
                && replica
                    .log
                    .containing(base)
                    .is_some_and(|other| other.epoch == epoch && other != batch)
        });

        if let Some((other, _)) = conflicts {
            let who = &kafka.broker(at.broker).name;
            let other = &kafka.brokers[other].name;
            let name = &partition.name;
            cx.fail_in(
                name.clone(),
                message!(
                    "batches-differ",
                    "{who} and {other} have different batches of epoch {epoch} at \
                     {name}:{base}"
                ),
            );
        }
    }
}

declare_invariant! {
    /// Batch epochs never decrease within a log, and the leader epoch cache contains the start
    /// offset of each epoch.
    ///
    /// Followers use the cache to decide where to truncate. If it is wrong, they keep diverging
    /// records or lose committed ones. Example bug: a replica appends a late batch from a replaced
    /// leader.
    ///
    /// Epochs that were changed by disk corruption are ignored: the checksum does not cover them,
    /// so they spread to replicas that fetch the batch.
    LeaderEpochOrder {
        id: LeaderEpochCache,
        rule: "Epochs never decrease within a log, and the epoch cache records where each one \
             starts.",
        subscription: Kafka(ReplicaOpened(..) | Appended { .. } | Truncated { .. }),
    }
}

#[derive(Default)]
pub struct LeaderEpochOrder;

impl Invariant for LeaderEpochOrder {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        cx.mark_evaluated_if(matches!(change, StateChange::Appended { .. }));
        match change {
            StateChange::Appended { at, .. } => {
                if let Some(message) = epoch_decreases(*at, cx) {
                    cx.fail_in(cx.state.kafka.partition(at.partition).name.clone(), message);
                }
            }
            StateChange::Truncated { at, to, last_epoch_start: Some(start), .. } if start >= to => {
                let who = cx.state.kafka.describe_replica(*at);
                cx.fail(message!(
                    "epoch-cache-not-truncated",
                    "{who} truncates to offset {to}, but keeps an epoch that starts at offset \
                     {start}"
                ));
            }
            StateChange::ReplicaOpened(at, opened) => {
                if let Some(detection) = epoch_cache_mismatch(*at, opened, cx) {
                    cx.report(detection);
                }
            }
            _ => {}
        }
    }
}

fn epoch_decreases(at: ReplicaKey, cx: &mut InvariantContext<'_>) -> Option<Message> {
    let kafka = &cx.state.kafka;
    let log = &kafka.replica(at)?.log;
    let before = log.get(log.len().checked_sub(2)?)?;
    let last = log.last()?;
    let was = before.epoch;
    let now = last.epoch;
    let base = last.base_offset;
    if now >= was || now == LeaderEpoch::UNKNOWN {
        return None;
    }

    let is_corrupt = kafka.may_have_corrupt_epoch(at.partition, last)
        || kafka.may_have_corrupt_epoch(at.partition, before);
    let name = &kafka.partition(at.partition).name;
    if cx.skips(name, &[(is_corrupt, ExemptionReason::CorruptDisk)]) {
        return None;
    }

    let who = kafka.describe_replica(at);
    let message = message!(
        "batch-epoch-decreased",
        "{who} appends a batch with epoch {now} at offset {base}, after a batch with epoch \
         {was}"
    );
    Some(message)
}

fn epoch_cache_mismatch(
    at: ReplicaKey,
    opened: &OpenedReplica,
    cx: &mut InvariantContext<'_>,
) -> Option<Detection> {
    let kafka = &cx.state.kafka;
    let cache = &opened.recovered.epochs;
    let ascends = cache.is_sorted_by(|entry, next| entry.0 < next.0 && entry.1 < next.1);
    // After a crash, the log start offset may move back. The leader epoch cache no longer covers
    // the records that reappear.
    let deleted_before = kafka.partition(at.partition).deleted_before;
    let wrong =
        opened.epochs.iter().enumerate().filter(|(_, (_, start))| *start >= deleted_before).find(
            |(index, (epoch, start))| {
                let cached = cache.iter().find(|(cached, _)| cached == epoch);
                // The first epoch may have started before the part of the log that is compared.
                cached.is_none_or(|(_, cached)| cached != start && *index != 0)
            },
        );

    let who = kafka.describe_replica(at);
    let message = match wrong {
        _ if !ascends => message!(
            "epoch-cache-unsorted",
            "the epoch cache of {who} is not in ascending order: {cache}",
            cache = describe_epoch_cache(cache)
        ),
        Some((_, (epoch, start))) => {
            message!(
                "epoch-cache-wrong",
                "on {who}, epoch {epoch} starts at offset {start}, but the epoch cache is {cache}",
                cache = describe_epoch_cache(cache)
            )
        }
        None => return None,
    };

    let mut batches = kafka.replica(at)?.log.from_index(0).iter();
    let corrupt = opened.disk_damage > DiskDamage::PowerLoss
        || batches.any(|batch| kafka.may_have_corrupt_epoch(at.partition, batch));
    let name = &kafka.partition(at.partition).name;
    if cx.skips(name, &[(corrupt, ExemptionReason::CorruptDisk)]) {
        return None;
    }
    Some(Detection::new(message).in_partition(name.clone()))
}

fn describe_epoch_cache(cache: &[(LeaderEpoch, Offset)]) -> String {
    let entries = cache.iter().map(|(epoch, start)| format!("epoch {epoch} at offset {start}"));
    format!("[{}]", Vec::from_iter(entries).join(", "))
}

declare_invariant! {
    /// Recovery leaves a log unchanged, except after a power loss, when the recovered log is a
    /// prefix that contains every flushed record. A recovered log never ends in the middle of a
    /// batch.
    ///
    /// Killing a process loses no data, because the page cache survives. Example bugs: recovery
    /// keeps a torn batch; recovery trusts a checkpoint that was ahead of the disk.
    ///
    /// A recovery point that equals the replica's current or an earlier log start offset does not
    /// imply that anything was flushed, because deleting records advances the recovery point
    /// without an fsync. Nor does one within the last truncation or a deleted replica, because both
    /// are checkpointed afterwards (`LogManager.truncateTo`, `asyncDelete`).
    LogRecovery {
        id: FlushedRecordLost,
        rule: "A recovered log contains every flushed record.",
        subscription: Kafka(
            ReplicaOpened(..)
                | LogStartMoved { .. }
                | Truncated { .. }
                | ReplicaDeleted(_)
                | CheckpointWritten { .. }
        ),
    }
}

#[derive(Default)]
pub struct LogRecovery {
    /// The offsets that each replica has removed in its last truncation since it was opened.
    truncations: SortedMap<(PartitionKey, BrokerKey), (Offset, Offset)>,
    /// For each replica that was deleted since its broker's last power loss, the recovery points
    /// that its successor has checkpointed. Any other one on the disk is the deleted replica's.
    successors: SortedMap<(PartitionKey, BrokerKey), SortedSet<Offset>>,
    outdated: Vec<OutdatedRecoveryPoint>,
    /// All log start offsets so far. Each one also advanced the recovery point
    /// (`UnifiedLog.updateLogStartOffset`).
    log_starts: SortedSet<(PartitionKey, BrokerKey, Offset)>,
}

/// A recovery point that was beyond the end of its log. A broker leaves one behind if it fails
/// between a truncation and the next checkpoint.
struct OutdatedRecoveryPoint {
    at: ReplicaKey,
    point: Offset,
    log_end: Offset,
}

impl Invariant for LogRecovery {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        if let StateChange::LogStartMoved { at, to, .. } = *change {
            self.log_starts.insert((at.partition, at.broker, to));
        }
        if let StateChange::Truncated { at, was, to, .. } = *change {
            self.truncations.insert((at.partition, at.broker), (to, was));
        }
        if let StateChange::ReplicaDeleted(at) = *change {
            self.successors.insert((at.partition, at.broker), SortedSet::new());
        }
        if let StateChange::CheckpointWritten { by, kind: CheckpointKind::RecoveryPoint, offsets } =
            change
        {
            for ((partition, broker), points) in self.successors.iter_mut() {
                let partition = cx.state.kafka.partition(*partition);
                let Some(replica) = partition.replica(*by).filter(|_| broker == by) else {
                    continue;
                };
                // A checkpoint that began before the deletion still has the old point.
                let own = offsets.iter().find(|(name, _)| *name == partition.name);
                points.extend(own.map(|(_, point)| *point).filter(|it| *it <= replica.max_log_end));
            }
        }

        let StateChange::ReplicaOpened(at, opened) = change else { return };
        let point = opened.recovered.recovery_point;
        let end = opened.recovered.end;
        let outdated = self.outdated.iter().rfind(|entry| entry.at == *at && entry.point == point);
        let is_log_start = self.log_starts.contains(&(at.partition, at.broker, point));
        let own_points = self.successors.get(&(at.partition, at.broker));
        let is_inherited = own_points.is_some_and(|points| !points.contains(&point));
        if opened.disk_damage != DiskDamage::Undamaged {
            // Whatever has survived is on the disk.
            self.successors.remove(&(at.partition, at.broker));
        }
        let flushed = match outdated {
            Some(outdated) => outdated.log_end,
            None if is_log_start || is_inherited => Offset::ZERO,
            None => point,
        };
        let flushed = match self.truncations.remove(&(at.partition, at.broker)) {
            Some((to, was)) if point <= was => flushed.min(to),
            _ => flushed,
        };
        if end < point {
            self.outdated.push(OutdatedRecoveryPoint { at: *at, point, log_end: end });
        }

        let is_damaged = opened.disk_damage > DiskDamage::PowerLoss;
        cx.mark_evaluated_if(opened.was_known && !is_damaged);
        let name = &cx.state.kafka.partition(at.partition).name;
        if let Some(what) = recovery_error(opened, flushed)
            && !cx.skips(name, &[(is_damaged, ExemptionReason::LostRecords)])
        {
            let who = cx.state.kafka.describe_replica(*at);
            cx.fail(message!("replica-violation", "{who} {@what}"));
        }
    }
}

fn recovery_error(opened: &OpenedReplica, flushed: Offset) -> Option<Message> {
    let was = opened.previous_log_end;
    let now = opened.recovered.end;
    let most = opened.max_log_end;
    if !opened.was_known {
        return None;
    }

    if opened.disk_damage == DiskDamage::Undamaged || opened.clean_shutdown {
        if now == was {
            return None;
        }
        let how = if opened.clean_shutdown {
            phrase!("after-clean-shutdown", "shut down cleanly")
        } else {
            phrase!("after-kill", "was killed without a power loss")
        };
        return Some(message!(
            "log-end-changed",
            "{@how}: its log ended at {was} and now ends at {now}"
        ));
    }

    let flushed = flushed.min(was);
    if now > was.max(most) {
        Some(message!(
            "recovered-too-much",
            "recovers up to offset {now}, but its log never extended beyond {most}"
        ))
    } else if now < flushed {
        Some(message!(
            "recovered-too-little",
            "recovers only up to offset {now}, but had flushed up to {flushed}"
        ))
    } else if !opened.ends_at_batch_boundary {
        Some(message!(
            "recovered-mid-batch",
            "recovers up to offset {now}, which is inside a batch"
        ))
    } else {
        None
    }
}

declare_invariant! {
    /// Every checkpointed high watermark was actually reached, and every checkpointed recovery
    /// point and log start offset is within the log. All segments before a recovery point are
    /// synced to disk.
    ///
    /// After a crash, checkpoints are trusted without verification. Example bug: the broker
    /// checkpoints offsets that have not been flushed yet.
    ///
    /// The first checkpoint to complete after a truncation may have started before it, so its
    /// recovery point is not compared with the segments written since. Likewise, the first
    /// checkpoint after a replica is deleted may contain the deleted replica's high watermark.
    Checkpoints {
        id: CheckpointAheadOfLog,
        rule: "Checkpoints are never ahead of the log.",
        subscription: Kafka(CheckpointWritten { .. } | Truncated { .. } | ReplicaDeleted(_)),
        exemptions: [IgnoredSyncs],
    }
}

#[derive(Default)]
pub struct Checkpoints {
    last: SortedMap<(BrokerKey, CheckpointKind), CheckedCheckpoint>,
    /// The replicas that were truncated since the last recovery point checkpoint.
    truncated: Vec<ReplicaKey>,
    /// The replicas that were deleted since the last high watermark checkpoint.
    deleted: Vec<ReplicaKey>,
}

#[derive(Default)]
struct CheckedCheckpoint {
    offsets: Arc<[(TopicPartition, Offset)]>,
    topology_version: u64,
    /// The replicas of recreated topics that the broker had at the time of the checkpoint, with
    /// each topic's deletion count.
    recreated: SortedMap<TopicPartition, u32>,
}

fn recreated_replicas(broker: BrokerKey, kafka: &KafkaState) -> SortedMap<TopicPartition, u32> {
    let mut recreated = SortedMap::new();
    for (_, partition) in kafka.active_partitions() {
        if partition.deletions > 0
            && partition.replica(broker).is_some_and(|replica| replica.exists)
        {
            recreated.insert(partition.name.clone(), partition.deletions);
        }
    }
    recreated
}

/// Removes a broker's replicas from the list, and returns their partitions.
fn take_replicas_on<'a>(
    broker: BrokerKey,
    replicas: &mut Vec<ReplicaKey>,
    kafka: &'a KafkaState,
) -> Vec<&'a TopicPartition> {
    let taken = replicas.extract_if(.., |at| at.broker == broker);
    taken.map(|at| &kafka.partition(at.partition).name).collect()
}

impl Invariant for Checkpoints {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        match change {
            StateChange::Truncated { at, .. } => self.truncated.push(*at),
            StateChange::ReplicaDeleted(at) => self.deleted.push(*at),
            _ => {}
        }

        let StateChange::CheckpointWritten { by, kind, offsets } = change else { return };
        let kafka = &cx.state.kafka;
        let mut truncated = Vec::new();
        let mut deleted = Vec::new();
        match kind {
            CheckpointKind::RecoveryPoint => {
                truncated = take_replicas_on(*by, &mut self.truncated, kafka)
            }
            CheckpointKind::HighWatermark => {
                deleted = take_replicas_on(*by, &mut self.deleted, kafka)
            }
            CheckpointKind::LogStart => {}
        }

        let topology_version = kafka.topology_version();
        let recreated = recreated_replicas(*by, kafka);
        let now = CheckedCheckpoint { offsets: offsets.clone(), topology_version, recreated };
        let before = self.last.insert((*by, *kind), now).unwrap_or_default();
        // While the set of replicas is unchanged, the upper bounds on checkpointed offsets only
        // increase, so an earlier result remains valid.
        let still_true =
            *kind != CheckpointKind::LogStart && before.topology_version == topology_version;

        for (index, entry) in offsets.iter().enumerate() {
            if still_true && before.offsets.get(index) == Some(entry) {
                continue;
            }
            let (name, offset) = entry;
            let partition = kafka.find_partition(&name.topic, name.partition);
            // A topic may be deleted and recreated while a checkpoint for the old topic is still
            // being written. The following checkpoint is for the new topic.
            let partition = partition.filter(|partition| {
                partition.deletions == before.recreated.get(name).copied().unwrap_or(0)
            });
            let Some(partition) = partition else { continue };
            let Some(replica) = partition.replica(*by) else { continue };
            cx.mark_evaluated();

            let (what, limit) = match kind {
                CheckpointKind::HighWatermark if deleted.contains(&name) => {
                    (phrase!("high-watermark", "high watermark"), partition.max_high_watermark)
                }
                CheckpointKind::HighWatermark => {
                    (phrase!("high-watermark", "high watermark"), replica.max_high_watermark)
                }
                CheckpointKind::RecoveryPoint => {
                    (phrase!("recovery-point", "recovery point"), replica.max_log_end)
                }
                CheckpointKind::LogStart => {
                    (phrase!("log-start-offset", "log start offset"), replica.log_start)
                }
            };
            if *offset > limit {
                let who = &kafka.broker(*by).name;
                cx.fail(message!(
                    "checkpoint-too-high",
                    "{who} checkpoints the {@what} {offset} for {name}, but the actual value is \
                     at most {limit}"
                ));
            } else if *kind == CheckpointKind::RecoveryPoint
                && !truncated.contains(&name)
                && let Some(message) = unsynced_segment(*by, name, *offset, replica, cx)
            {
                let disk = Subject::Disk { node: kafka.broker(*by).node, at: cx.state.now };
                cx.report(Detection::new(message).about([disk]));
            }
        }

        // Some entries were checked leniently, so the next checkpoint cannot reuse these results.
        if !truncated.is_empty() || !deleted.is_empty() {
            self.last.remove(&(*by, *kind));
        }
    }
}

/// Returns a violation if the last rolled segment that ends at or before the recovery point is not
/// synced.
fn unsynced_segment(
    by: BrokerKey,
    name: &TopicPartition,
    recovery_point: Offset,
    replica: &ObservedReplica,
    cx: &InvariantContext<'_>,
) -> Option<Message> {
    let broker = cx.state.kafka.broker(by);
    let mut complete = replica.segments.windows(2).filter(|pair| pair[1] <= recovery_point);
    let [base, end] = *complete.next_back()? else { return None };
    // Advancing the log start offset also advances the recovery point (`Log.updateLogStartOffset`).
    if end <= replica.log_start || !is_unsynced(by, name, base, cx) {
        return None;
    }

    let who = &broker.name;
    Some(message!(
        "checkpoint-not-synced",
        "{who} checkpoints the recovery point {recovery_point} for {name}, but offsets \
         {base} to {end} are not synced"
    ))
}

fn is_unsynced(
    by: BrokerKey,
    name: &TopicPartition,
    base: Offset,
    cx: &InvariantContext<'_>,
) -> bool {
    let broker = cx.state.kafka.broker(by);
    let path =
        |suffix| format!("{}/{name}/{}.{suffix}", broker.log_dir_of(name), base.file_name_prefix());
    // While the cleaner replaces a segment, a power loss leaves the old file or the new one.
    cx.world.has_unsynced_data(broker.node, &path("log"))
        && cx.world.durable_len(broker.node, &path("swap")).is_none()
}

declare_invariant! {
    /// With `log.flush.interval.messages=1`, acknowledged records are on the leader's disk and,
    /// with acks=all, on the disks of all in-sync replicas.
    ///
    /// Example bug: the broker does not wait for the fsync. Only the last batch of a log is
    /// evaluated, and only in the first leader epoch and before the broker's first restart: on a
    /// leader change, a replica does not wait for an fsync that is in progress, and after a restart
    /// it does not sync data that is still in the page cache.
    FlushBeforeAck {
        id: FlushBeforeAck,
        rule: "If brokers flush after every record, acknowledged records are on disk.",
        subscription: Kafka(AckSent { .. } | Appended { .. }),
        exemptions: [IgnoredSyncs],
    }
}

#[derive(Default)]
pub struct FlushBeforeAck {
    /// Violations that are not confirmed yet. The disk is inspected only after a simulation step,
    /// and that step may already have appended the next batch.
    suspected: Vec<UnsyncedAck>,
}

struct UnsyncedAck {
    replica: ReplicaKey,
    at: Instant,
    message: Message,
}

impl Invariant for FlushBeforeAck {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        if let StateChange::Appended { at, .. } = change {
            self.suspected.retain(|ack| ack.replica != *at || ack.at != cx.state.now);
        }

        let StateChange::AckSent { at, last, is_all, .. } = *change else { return };
        let kafka = &cx.state.kafka;
        let partition = kafka.partition(at.partition);
        let Some(leader) = partition.replica(at.broker) else { return };
        if !kafka.limits.flushes_every_batch || !kafka.flushes_every_batch(&partition.name.topic) {
            return;
        }

        let name = &partition.name;
        let topic = kafka.topics.get(&name.topic);
        let has_changed = leader.epoch > LeaderEpoch(0)
            || topic.is_none_or(|topic| topic.config_changed_at.is_some());

        for member in leader.isr_keys.iter().filter(|member| is_all || **member == at.broker) {
            let Some(replica) = partition.replica(*member) else { continue };
            let need_not_wait = has_changed || kafka.broker(*member).incarnation > 1;
            cx.mark_evaluated_if(!need_not_wait);
            let base = replica.segments.last().copied().unwrap_or_default();
            if base <= last
                && replica.log.end() == Offset(last.0 + 1)
                && is_unsynced(*member, name, base, cx)
                && !cx.skips(name, &[(need_not_wait, ExemptionReason::SyncInProgress)])
            {
                let who = kafka.describe_replica(at);
                let name = &kafka.broker(*member).name;
                let message = message!(
                    "ack-before-flush",
                    "{who} acknowledges offset {last} before {name} has synced it"
                );
                let replica = ReplicaKey { broker: *member, ..at };
                self.suspected.push(UnsyncedAck { replica, at: cx.state.now, message });
            }
        }
    }

    fn on_tick(&mut self, cx: &mut InvariantContext<'_>) {
        for UnsyncedAck { replica, at, message } in self.suspected.drain(..) {
            let node = cx.state.kafka.broker(replica.broker).node;
            cx.report(Detection::new(message).about([Subject::Disk { node, at }]));
        }
    }
}

declare_invariant! {
    /// When a log is loaded, its high watermark is between its start and end offsets.
    ///
    /// Example bug: the broker uses the checkpointed high watermark although the log has become
    /// shorter (KAFKA-9491).
    RecoveredHighWatermark {
        id: RecoveredHighWatermark,
        rule: "After a restart, every high watermark is within its log.",
        subscription: Kafka(ReplicaOpened(..)),
    }
}

#[derive(Default)]
pub struct RecoveredHighWatermark;

impl Invariant for RecoveredHighWatermark {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let StateChange::ReplicaOpened(at, opened) = change else { return };
        cx.mark_evaluated_if(opened.was_known);
        let log = &opened.recovered;
        let start = log.start;
        let end = log.end;
        let high_watermark = log.high_watermark;
        if high_watermark < start || high_watermark > end {
            let who = cx.state.kafka.describe_replica(*at);
            cx.fail(message!(
                "recovered-watermark-outside-log",
                "{who} starts with high watermark {high_watermark} outside of its log \
                 ({start} to {end})"
            ));
        }
    }
}

declare_invariant! {
    /// Consumers never receive a batch with an invalid checksum, unless a disk was corrupted.
    ///
    /// Brokers do not verify checksums on reads, so a corrupt batch that survives recovery is sent
    /// to clients. Example bug: recovery keeps a torn batch at the end of a log.
    RecordChecksums {
        id: CorruptBatchServed,
        rule: "Consumers never receive corrupt batches.",
        subscription: Kafka(CorruptBatch { .. }),
        exemptions: [CorruptDisk],
    }
}

#[derive(Default)]
pub struct RecordChecksums;

impl Invariant for RecordChecksums {
    fn finish(&mut self, cx: &mut InvariantContext<'_>) {
        cx.mark_evaluated_if(cx.state.kafka.clients.iter().any(|client| client.counts.read > 0));
    }

    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let StateChange::CorruptBatch { client, partition, base } = change else { return };
        let kafka = &cx.state.kafka;
        let who = &kafka.client(*client).name;
        let name = &kafka.partition(*partition).name;
        let message =
            message!("corrupt-batch-consumed", "{who} gets a corrupt batch at {name}:{base}");
        // The offset in a corrupt batch may be wrong as well.
        let position = kafka.client(*client).positions().find(|(key, _)| key == partition);
        let offset = position.map_or(*base, |(_, position)| position.min(*base));
        cx.report(Detection::new(message).about([Subject::record(*partition, offset)]));
    }
}

declare_invariant! {
    /// A broker deletes a log only if the topic is deleted or the partition is reassigned
    /// (`ReplicaDeletionStarted` in the `ReplicaStateMachine`).
    ///
    /// Otherwise the partition has fewer replicas than its replication factor. Example bug: a
    /// broker deletes a replica that it was only asked to stop. A broker may act on a controller
    /// decision long after the controller has reversed it, so partitions that were ever deleted or
    /// reassigned are not evaluated.
    LogDeletion {
        id: AssignedLogDeleted,
        rule: "A broker keeps the logs of the partitions that are assigned to it.",
        subscription: Kafka(ReplicaDeleted(_) | ReassignmentStarted { .. }),
        exempt_during: [LostMetadata],
    }
}

#[derive(Default)]
pub struct LogDeletion {
    reassigned: SortedSet<PartitionKey>,
}

impl Invariant for LogDeletion {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        if let StateChange::ReassignmentStarted { at, .. } = change {
            self.reassigned.insert(*at);
        }

        let StateChange::ReplicaDeleted(at) = change else { return };
        let kafka = &cx.state.kafka;
        let partition = kafka.partition(at.partition);
        let broker = kafka.broker(at.broker);
        let who = &broker.name;
        let name = &partition.name;
        cx.mark_evaluated();

        let reasons = [
            (partition.deletions > 0, ExemptionReason::DeletedTopic),
            (self.reassigned.contains(&at.partition), ExemptionReason::BeingRemoved),
        ];
        if partition.assigned_replicas.contains(&broker.id)
            && !kafka.topics_to_be_deleted.contains(&name.topic)
            && !cx.skips(name, &reasons)
        {
            cx.fail(message!(
                "assigned-log-deleted",
                "{who} deletes its log of {name}, which is still assigned to it"
            ));
        }
    }
}
