//! Black-box invariants. The model in the `guarantees` crate finds client observations that
//! contradict Kafka's guarantees, and is unaware of faults. These invariants give each finding a
//! name and identify the partitions, nodes or records that it depends on (its subjects).

use std::sync::Arc;

use broker::event::GroupEvent;
use guarantees::{Finding, FindingSubject, Guarantee};
use history::kafka::{BatchInfo, BrokerKey, ClientKey, KafkaState, ReplicaRole, StateChange};
use kafka_client::Command;
use kafka_client::cluster_contents::{ClusterContents, Visibility};
use kafka_wire::id::Offset;
use machine::{Duration, Instant, SortedMap};

use crate::detection::{self, Detection, Subject};
use crate::exemption_reason::ExemptionReason;
use crate::invariant::{Invariant, InvariantContext, declare_invariant};
use crate::kafka::groups::durable_partition;

/// Returns the finding's consumer group, if the group's state is stored durably.
fn durable_group<'a>(finding: &'a Finding, cx: &InvariantContext<'_>) -> Option<&'a Arc<str>> {
    let FindingSubject::Group(group) = &finding.subject else { return None };
    durable_partition(group, cx).map(|_| group)
}

/// Returns the subjects that a finding depends on.
fn subjects(finding: &Finding, kafka: &KafkaState) -> Vec<Subject> {
    let mut subjects = Vec::new();
    // True if a client that the model does not observe could have caused the finding.
    let needs_all_requests = match &finding.subject {
        FindingSubject::Record(name, offset) if finding.guarantee == Guarantee::Records => {
            if let Some(key) = kafka.find_partition_key(&name.topic, name.partition) {
                subjects.push(Subject::record(key, *offset));
            }
            finding.is_about_unknown_records
        }
        FindingSubject::Record(name, offset) => {
            if let Some(key) = kafka.find_partition_key(&name.topic, name.partition) {
                subjects.push(Subject::records_from(key, *offset));
            }
            finding.guarantee != Guarantee::Transactions
        }
        FindingSubject::Group(group) => {
            if let Some(state) = Subject::group(group, kafka) {
                let partition = state.partition().expect("a group is stored in a partition");
                // A member's session rests on the log since its last accepted heartbeat, even if
                // other members have formed the group anew since then.
                if let Some(since) = finding.promised_at {
                    subjects.push(Subject::Log { partition, since });
                }
                // A lost offset commit has lasting effects on the output, so exactly-once findings
                // depend on the whole log.
                if finding.guarantee == Guarantee::ExactlyOnce {
                    subjects.push(Subject::whole_log(partition));
                } else {
                    subjects.push(state);
                }
            }
            !kafka.readers.iter().any(|reader| reader.is_group && reader.name == *group)
        }
        FindingSubject::Topic(topic) => {
            let numbers = finding.absent_partitions.clone();
            let absent = Subject::AbsentPartitions { topic: topic.clone(), numbers };
            return vec![absent, Subject::Requests];
        }
        FindingSubject::Config(..) | FindingSubject::Partition(_) => {
            return vec![Subject::Requests];
        }
    };

    if needs_all_requests {
        subjects.push(Subject::Requests);
    }
    for (name, offset) in &finding.records {
        if let Some(key) = kafka.find_partition_key(&name.topic, name.partition) {
            subjects.push(Subject::records_from(key, *offset));
        }
    }
    if !matches!(finding.guarantee, Guarantee::Records | Guarantee::Membership) {
        subjects.extend(Subject::all_transactional_ids(kafka));
    }
    subjects
}

fn report(finding: &Finding, cx: &mut InvariantContext<'_>) {
    let kafka = &cx.state.kafka;
    // acks=1 guarantees nothing across a leader change. `acks-one-record-lost` covers that case.
    if let FindingSubject::Record(name, _) = &finding.subject
        && finding.is_about_acks_one
        && let epoch = kafka.leader_epoch(&name.topic, name.partition)
        && cx.skips(
            name,
            &[(epoch.is_none_or(|epoch| epoch.0 > 0), ExemptionReason::UnreplicatedWrite)],
        )
    {
        return;
    }

    let detection = Detection::new(finding.message.clone()).about(subjects(finding, kafka));
    let partition = match &finding.subject {
        FindingSubject::Partition(name) | FindingSubject::Record(name, _) => Some(name.clone()),
        _ => None,
    };
    let mut detection = Detection { location: finding.detected_at, partition, ..detection };
    if let Some(early) = finding.early_by {
        let partitions = detection.subjects.iter().filter_map(Subject::partition);
        let mut clocks = detection::clocks_of(partitions, kafka);
        clocks.extend(kafka.clients.iter().map(|client| client.node));
        detection =
            detection.off_by(early, clocks, Instant::ZERO).with_age(detection::WrongAge::TooHigh);
    }
    cx.report(detection);
}

declare_invariant! {
    /// The requested number is the replication factor specified at topic creation, or the broker
    /// default for automatically created topics, including internal topics (KIP-115). Added
    /// partitions get the same number of replicas as the first partition (KIP-195). A reassignment
    /// sets a new replication factor; while it is in progress, the partition has both the old and
    /// the new replicas.
    ///
    /// A partition with too few replicas works normally until the first broker fails. Example bugs:
    /// added partitions get only one replica; the offsets topic is created with only as many
    /// replicas as there are live brokers.
    ///
    /// Evaluated whenever replicas are assigned, and against the metadata that each broker returns
    /// when a client reads back all topics.
    ReplicationFactor {
        id: ReplicationFactor,
        rule: "Every partition has the requested number of replicas.",
        subscription: Kafka(AssignmentChanged { .. }),
        exemptions: [ForeignBrokers, Guests],
        exempt_during: [LostMetadata],
    }
}

#[derive(Default)]
pub struct ReplicationFactor;

impl Invariant for ReplicationFactor {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let StateChange::AssignmentChanged { topic, was, now } = change else { return };
        cx.mark_evaluated();
        for (number, replicas) in now.iter() {
            if was.get(number) != Some(replicas)
                && let Some(finding) = cx.model.evaluate_replicas(topic, *number, replicas)
            {
                self.on_finding(&finding, cx);
                return;
            }
        }
    }

    fn on_finding(&mut self, finding: &Finding, cx: &mut InvariantContext<'_>) {
        if finding.guarantee == Guarantee::ReplicationFactor {
            report(finding, cx);
        }
    }
}

declare_invariant! {
    /// When a client reads back all topics, every broker reports the topics that were created and
    /// not deleted, with the requested partitions, replica assignments and configs. Each partition
    /// is spread across racks (KIP-36), and a reassigned partition is on its target brokers once
    /// they are in sync (KIP-455).
    ///
    /// Example bug: metadata snapshots omit topic configs.
    TopicsAsRequested {
        id: TopicsAsRequested,
        rule: "The topics that clients see match what the operator requested.",
        subscription: Ticks,
        exemptions: [NoLiveReplica, ForeignBrokers, Guests],
        exempt_during: [LostMetadata],
    }
}

#[derive(Default)]
pub struct TopicsAsRequested;

impl Invariant for TopicsAsRequested {
    fn on_read_back(&mut self, contents: &ClusterContents, cx: &mut InvariantContext<'_>) {
        cx.mark_evaluated_if(contents.topics.values().any(|topics| !topics.is_empty()));
    }

    fn on_finding(&mut self, finding: &Finding, cx: &mut InvariantContext<'_>) {
        if matches!(finding.guarantee, Guarantee::Topics | Guarantee::Reassignment) {
            report(finding, cx);
        }
    }
}

declare_invariant! {
    /// Reading the log back returns every batch that was acknowledged with acks=all, at its
    /// acknowledged offset, unless time-based or size-based retention may have deleted it. The log
    /// contains no batch that was not sent to the partition, no more copies of a batch than were
    /// sent, and no records from a deleted topic with the same name.
    ///
    /// Example bug: a fetch skips the first batch of a segment.
    LogHasWhatWasWritten {
        id: LogHasWhatWasWritten,
        rule: "A log contains all acknowledged records, and only records that were sent to it.",
        subscription: Ticks,
        exemptions: [ClockMoved, CorruptDisk, LostRecords, ForeignBrokers, Guests],
        exempt_during: [LostMetadata],
    }
}

#[derive(Default)]
pub struct LogHasWhatWasWritten;

impl Invariant for LogHasWhatWasWritten {
    fn on_read_back(&mut self, contents: &ClusterContents, cx: &mut InvariantContext<'_>) {
        cx.mark_evaluated_if(contents.logs.values().any(|log| !log.batches.is_empty()));
    }

    fn on_finding(&mut self, finding: &Finding, cx: &mut InvariantContext<'_>) {
        if finding.guarantee == Guarantee::Records {
            report(finding, cx);
        }
    }
}

declare_invariant! {
    /// Reading back a compacted topic returns the latest committed record for each key, with its
    /// original offset and value. Every record is retained for `min.compaction.lag.ms`, and every
    /// tombstone for `delete.retention.ms`. Once a tombstone is removed, all earlier values for its
    /// key are removed too. A transaction marker is retained as long as any of the transaction's
    /// records.
    ///
    /// Applications restore their state from compacted topics. Example bug: the log cleaner keeps
    /// the first record for each key instead of the last.
    CompactionKeepsLatest {
        id: CompactionKeepsLatest,
        rule: "Compaction keeps the latest value of each key and does not remove tombstones early.",
        subscription: Ticks,
        exemptions: [ClockMoved, CorruptDisk, LostRecords, ForeignBrokers, Guests],
        exempt_during: [LostMetadata],
    }
}

#[derive(Default)]
pub struct CompactionKeepsLatest;

impl Invariant for CompactionKeepsLatest {
    fn on_read_back(&mut self, contents: &ClusterContents, cx: &mut InvariantContext<'_>) {
        let kafka = &cx.state.kafka;
        let mut read = contents
            .logs
            .keys()
            .filter_map(|name| kafka.find_partition(&name.topic, name.partition));
        cx.mark_evaluated_if(read.any(|partition| partition.cleaned_before > Offset::ZERO));
    }

    fn on_finding(&mut self, finding: &Finding, cx: &mut InvariantContext<'_>) {
        if matches!(finding.guarantee, Guarantee::LatestValues | Guarantee::DeletedKeys) {
            report(finding, cx);
        }
    }
}

declare_invariant! {
    /// Reading a log back with `read_committed` returns the transactions that their producers
    /// committed, and no others (KIP-98). If input offsets are committed in the same transaction as
    /// the output, each input record before the committed offset has exactly one output record
    /// (KIP-447).
    ///
    /// Example bug: the offsets in an aborted transaction take effect.
    ///
    /// Input may be reprocessed if the group's offsets were deleted or out of range. Before Kafka
    /// 2.5, it may also be reprocessed by a member that has lost its partition.
    ExactlyOnce {
        id: ExactlyOnce,
        rule: "With transactions, every input has exactly one committed output.",
        subscription: Ticks,
        exemptions: [CorruptDisk, LostRecords, ForeignBrokers, Guests],
        exempt_during: [OffsetsNotDurable, LostMetadata],
    }
}

#[derive(Default)]
pub struct ExactlyOnce;

impl Invariant for ExactlyOnce {
    fn on_read_back(&mut self, contents: &ClusterContents, cx: &mut InvariantContext<'_>) {
        let mut batches = contents.logs.values().flat_map(|log| &log.batches);
        cx.mark_evaluated_if(batches.any(|batch| batch.visibility == Visibility::Marker));
    }

    fn on_finding(&mut self, finding: &Finding, cx: &mut InvariantContext<'_>) {
        let applies = match finding.guarantee {
            Guarantee::Transactions => true,
            Guarantee::ExactlyOnce => durable_group(finding, cx).is_some(),
            _ => false,
        };
        if applies {
            report(finding, cx);
        }
    }
}

declare_invariant! {
    /// The coordinator returns only offsets that the group has committed, so a group never resumes
    /// beyond the records it has read. Reading the offsets back returns the latest commit. The
    /// offsets of a deleted group stay deleted (KIP-229).
    ///
    /// Example bug: a new coordinator ignores the tombstones in its log.
    ///
    /// The coordinator acknowledges a group deletion before the tombstones are replicated
    /// (`GroupMetadataManager.cleanupGroupMetadata`), so a deletion is not evaluated if its
    /// tombstones were never replicated.
    GroupOffsetsAsCommitted {
        id: GroupOffsetsAsCommitted,
        rule: "A group's offsets are the ones it last committed, and a deleted group has none.",
        subscription: Kafka(GroupChanged { .. } | CommandStarted(..) | CommandSucceeded(_)),
        exemptions: [ClockMoved, CorruptDisk, LostRecords, ForeignBrokers, Guests],
        exempt_during: [OffsetsNotDurable, LostMetadata],
    }
}

#[derive(Default)]
pub struct GroupOffsetsAsCommitted {
    /// The group that each admin client is deleting.
    deletions: SortedMap<ClientKey, Arc<str>>,
    /// The broker that last removed each group's offsets.
    removed_by: SortedMap<Arc<str>, BrokerKey>,
    /// For each group, the last batch in the coordinator's log when the deletion succeeded.
    tombstones: SortedMap<Arc<str>, BatchInfo>,
}

impl Invariant for GroupOffsetsAsCommitted {
    fn on_read_back(&mut self, contents: &ClusterContents, cx: &mut InvariantContext<'_>) {
        cx.mark_evaluated_if(contents.offsets.values().any(|offsets| !offsets.is_empty()));
    }

    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        match change {
            StateChange::CommandStarted(tool, command) => {
                if let Command::DeleteGroup { group } = &**command {
                    self.deletions.insert(*tool, group.as_str().into());
                }
            }
            StateChange::GroupChanged { by, group, event } => {
                if let GroupEvent::OffsetsRemoved { .. } = **event {
                    self.removed_by.insert(group.clone(), *by);
                }
            }
            StateChange::CommandSucceeded(tool) => {
                if let Some(group) = self.deletions.remove(tool)
                    && let Some(by) = self.removed_by.remove(&group)
                    && let Some(partition) = cx.state.kafka.offsets_partition(&group)
                    && let Some(last) = partition.replica(by).and_then(|replica| replica.log.last())
                {
                    self.tombstones.insert(group, *last);
                }
            }
            _ => {}
        }
    }

    fn on_finding(&mut self, finding: &Finding, cx: &mut InvariantContext<'_>) {
        if !matches!(finding.guarantee, Guarantee::GroupOffsets | Guarantee::DeletedOffsets) {
            return;
        }

        let Some(group) = durable_group(finding, cx) else { return };
        let partition = cx
            .state
            .kafka
            .offsets_partition(group)
            .expect("a durable group has an offsets partition");
        let leaders =
            partition.replicas.iter().filter(|replica| replica.role == ReplicaRole::Leading);
        let is_unreplicated =
            self.tombstones.get(group).is_some_and(|batch| !partition.committed.has_records(batch));
        let reasons = [
            (leaders.count() > 1, ExemptionReason::ReplacedCoordinator),
            (is_unreplicated, ExemptionReason::UnreplicatedWrite),
        ];

        if finding.guarantee == Guarantee::DeletedOffsets && cx.skips(group, &reasons) {
            return;
        }
        report(finding, cx);
    }
}

declare_invariant! {
    /// After a heartbeat is accepted, the member stays in its group for `session.timeout.ms`, even
    /// across a coordinator change, and no other member takes over its `group.instance.id`
    /// (KIP-345). During that time, no other member is assigned, or commits offsets for, a
    /// partition that the member has not released (KIP-848).
    ///
    /// Otherwise the member loses its partitions without committing, and records are processed
    /// twice. Example bug: a new coordinator loads a group without its members.
    ///
    /// The guarantee does not apply to a heartbeat accepted by a coordinator that has been replaced
    /// or is still loading its groups (`GroupCoordinator.handleHeartbeat`). The consumer protocol
    /// assigns partitions by topic id, so the partitions of a recreated topic are distinct from the
    /// old partitions with the same names.
    HealthyMemberStays {
        id: HealthyMemberStays,
        rule: "A member whose heartbeats are accepted keeps its membership and its partitions.",
        subscription: Kafka(GroupChanged { .. } | TopicRemoved(_)),
        exemptions: [ClockMoved, CorruptDisk, LostRecords, ForeignBrokers, Guests],
        exempt_during: [OffsetsNotDurable, LostMetadata],
    }
}

#[derive(Default)]
pub struct HealthyMemberStays {
    /// The longest session timeout that any member of each group has requested.
    session_timeouts: SortedMap<Arc<str>, Duration>,
    /// For each group, when a replaced or loading coordinator last accepted a heartbeat.
    misled_at: SortedMap<Arc<str>, Instant>,
    /// The epoch of each group that uses the consumer protocol.
    epochs: SortedMap<Arc<str>, i32>,
    /// The group epochs at the time each topic was last deleted.
    epochs_at_deletion: SortedMap<Arc<str>, SortedMap<Arc<str>, i32>>,
}

impl Invariant for HealthyMemberStays {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        if let StateChange::TopicRemoved(topic) = change {
            self.epochs_at_deletion.insert(topic.clone(), self.epochs.clone());
        }

        let StateChange::GroupChanged { by, group, event } = change else { return };
        match **event {
            GroupEvent::JoinReceived { session_timeout_ms, .. }
            | GroupEvent::MemberJoined { session_timeout_ms, .. } => {
                let longest = self.session_timeouts.entry(group.clone()).or_default();
                *longest =
                    Duration::from_millis(session_timeout_ms.unsigned_abs().into()).max(*longest);
            }
            GroupEvent::EpochBumped { epoch, .. } => {
                self.epochs.insert(group.clone(), epoch);
                // A new coordinator repeats the epochs that its predecessor had not committed.
                let earlier = self.epochs_at_deletion.values_mut();
                for at_deletion in earlier.filter_map(|epochs| epochs.get_mut(group)) {
                    *at_deletion = (epoch - 1).min(*at_deletion);
                }
            }
            GroupEvent::HeartbeatAcceptedWhileLoading => {
                self.misled_at.insert(group.clone(), cx.state.now);
            }
            GroupEvent::HeartbeatAccepted(_) => {
                cx.mark_evaluated();
                let partition = cx.state.kafka.offsets_partition(group);
                if partition.is_some_and(|partition| partition.confirmed_leader != Some(*by)) {
                    self.misled_at.insert(group.clone(), cx.state.now);
                }
            }
            _ => {}
        }
    }

    fn on_finding(&mut self, finding: &Finding, cx: &mut InvariantContext<'_>) {
        if finding.guarantee != Guarantee::Membership {
            return;
        }
        let Some(group) = durable_group(finding, cx) else { return };

        let spans_deletion = finding.contested.as_ref().is_some_and(|(topic, generations)| {
            let epoch = self.epochs_at_deletion.get(topic).and_then(|epochs| epochs.get(group));
            epoch.is_some_and(|epoch| generations.contains(epoch))
        });
        let session = self.session_timeouts.get(group).copied().unwrap_or_default();
        let was_misled = self.misled_at.get(group).is_some_and(|at| cx.state.now <= *at + session);
        let reasons = [
            (spans_deletion, ExemptionReason::DeletedTopic),
            (was_misled, ExemptionReason::ReplacedCoordinator),
        ];

        if !cx.skips(group, &reasons) {
            report(finding, cx);
        }
    }
}
