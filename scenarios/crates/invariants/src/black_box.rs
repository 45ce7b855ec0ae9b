//! The checks from outside. The model of the crate `guarantees` finds what contradicts Kafka's
//! promises, and knows nothing of faults. These checks give its findings their names and
//! subjects.

use std::sync::Arc;

use broker::event::GroupEvent;
use guarantees::{Finding, Guarantee, Subject};
use history::kafka::{BatchInfo, BrokerKey, ClientKey, KafkaState, ReplicaRole, StateChange};
use kafka_client::Command;
use kafka_client::cluster_contents::{ClusterContents, Visibility};
use kafka_wire::id::{Offset, TopicPartition};
use machine::{Duration, Instant, SortedMap};

use crate::anomaly::Anomaly;
use crate::check::{Check, CheckContext, declare_check};
use crate::detection::{self, Detection};
use crate::kafka::groups::durable_partition;
use crate::skip::SkipReason;

/// The group of a finding, if its state is stored durably.
fn durable_group<'a>(finding: &'a Finding, cx: &CheckContext<'_>) -> Option<&'a Arc<str>> {
    let Subject::Group(group) = &finding.subject else { return None };
    durable_partition(group, cx).map(|_| group)
}

/// What a finding depends on.
fn subjects(finding: &Finding, kafka: &KafkaState) -> Vec<detection::Subject> {
    use detection::Subject as Needed;
    let key = |name: &TopicPartition| kafka.find_partition_key(&name.topic, name.partition);
    let mut subjects = Vec::new();
    // Whether a client that the model does not see could have caused it.
    let needs_all_requests = match &finding.subject {
        Subject::Record(name, offset) if finding.guarantee == Guarantee::Records => {
            subjects.extend(key(name).map(|key| Needed::record(key, *offset)));
            finding.is_about_unknown_records
        }
        Subject::Record(name, offset) => {
            subjects.extend(key(name).map(|key| Needed::records_from(key, *offset)));
            finding.guarantee != Guarantee::Transactions
        }
        Subject::Group(group) => {
            let state = Needed::group(group, kafka);
            // A lost commit has lasting effects on the output.
            let whole = state.as_ref().and_then(Needed::partition).map(Needed::whole_log);
            subjects.extend(if finding.guarantee == Guarantee::ExactlyOnce {
                whole
            } else {
                state
            });
            !kafka.readers.iter().any(|reader| reader.is_group && reader.name == *group)
        }
        Subject::Topic(topic) => {
            let numbers = finding.absent_partitions.clone();
            let absent = Needed::AbsentPartitions { topic: topic.clone(), numbers };
            return vec![absent, Needed::Requests];
        }
        Subject::Config(..) | Subject::Partition(_) => return vec![Needed::Requests],
    };
    subjects.extend(needs_all_requests.then_some(Needed::Requests));
    for (name, offset) in &finding.records {
        subjects.extend(key(name).map(|key| Needed::records_from(key, *offset)));
    }
    if !matches!(finding.guarantee, Guarantee::Records | Guarantee::Membership) {
        subjects.extend(Needed::all_transactional_ids(kafka));
    }
    subjects
}

fn report(finding: &Finding, anomaly: Option<Anomaly>, cx: &mut CheckContext<'_>) {
    let kafka = &cx.state.kafka;
    // acks=1 guarantees nothing across a change of the leader. `acks-one-record-lost` covers that.
    if let Subject::Record(name, _) = &finding.subject
        && finding.is_about_acks_one
        && let epoch = kafka.leader_epoch(&name.topic, name.partition)
        && cx.skips(name, &[(epoch.is_none_or(|it| it.0 > 0), SkipReason::UnreplicatedWrite)])
    {
        return;
    }
    let detection = Detection::new(finding.message.clone()).about(subjects(finding, kafka));
    let mut detection = Detection { location: finding.detected_at, ..detection.with(anomaly) };
    if let Some(early) = finding.early_by {
        let partitions = detection.subjects.iter().filter_map(detection::Subject::partition);
        let mut clocks = detection::clocks_of(partitions, kafka);
        clocks.extend(kafka.clients.iter().map(|client| client.node));
        detection =
            detection.off_by(early, clocks, Instant::ZERO).with_age(detection::WrongAge::TooHigh);
    }
    cx.report(detection);
}

declare_check! {
    /// That is the number given when its topic was created, or the broker's default for a topic
    /// that it creates by itself, including the internal ones (KIP-115). Partitions that are added
    /// get as many as the first one (KIP-195). A reassignment sets the number anew, and while it
    /// lasts there are the old replicas and the new ones.
    ///
    /// With too few replicas, everything works until the first broker fails. To break it: give
    /// added partitions one replica, or create the offsets topic on the brokers that are alive.
    ///
    /// Judged whenever replicas are assigned, and in what every broker tells a read-back.
    ReplicationFactor {
        name: "replication-factor",
        rule: "Every partition has as many replicas as were asked for.",
        subscription: Kafka(AssignmentChanged { .. }),
        exemptions: [ForeignBrokers, Guests],
        suspended_by: [LostMetadata],
    }
}

#[derive(Default)]
pub struct ReplicationFactor;

impl Check for ReplicationFactor {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let StateChange::AssignmentChanged { topic, was, now } = change else { return };
        cx.mark_evaluated();
        let mut changed =
            now.iter().filter(|(number, replicas)| was.get(*number) != Some(replicas));
        let judge =
            |(number, replicas): (&i32, &Vec<_>)| cx.model.judge_replicas(topic, *number, replicas);
        if let Some(finding) = changed.find_map(judge) {
            self.on_finding(&finding, cx);
        }
    }

    fn on_finding(&mut self, finding: &Finding, cx: &mut CheckContext<'_>) {
        if finding.guarantee == Guarantee::ReplicationFactor {
            let anomaly = match &finding.subject {
                Subject::Partition(name) => Some(Anomaly::ReplicationFactorDiffers(name.clone())),
                _ => None,
            };
            report(finding, anomaly, cx);
        }
    }
}

declare_check! {
    /// Every broker tells a read-back of the topics that were created and not deleted, with the
    /// requested partitions, brokers and configs. A partition is spread over the racks (KIP-36),
    /// and a reassigned one is on its new brokers once they are in sync (KIP-455).
    ///
    /// To break it: leave the configs of topics out of a snapshot of the metadata.
    TopicsAsRequested {
        name: "topics-as-requested",
        rule: "Clients find the topics as operators have asked for them.",
        subscription: Ticks,
        exemptions: [NoLiveReplica, ForeignBrokers, Guests],
        suspended_by: [LostMetadata],
    }
}

#[derive(Default)]
pub struct TopicsAsRequested;

impl Check for TopicsAsRequested {
    fn on_read_back(&mut self, contents: &ClusterContents, cx: &mut CheckContext<'_>) {
        cx.mark_evaluated_if(contents.topics.values().any(|topics| !topics.is_empty()));
    }

    fn on_finding(&mut self, finding: &Finding, cx: &mut CheckContext<'_>) {
        match (finding.guarantee, &finding.subject) {
            (Guarantee::Topics, Subject::Config(topic, key)) => {
                report(finding, Some(Anomaly::ConfigDiffers(topic.clone(), key.clone())), cx);
            }
            (Guarantee::Topics, _) => report(finding, None, cx),
            (Guarantee::Reassignment, Subject::Partition(name)) => {
                report(finding, Some(Anomaly::ReassignmentUnfinished(name.clone())), cx);
            }
            _ => {}
        }
    }
}

declare_check! {
    /// A read-back finds every batch that was acknowledged with acks=all at its offset, unless it
    /// is old enough, or the log large enough, for retention. It finds no batch that was not sent
    /// to the partition, no more copies than were sent, and nothing from before the deletion of the
    /// topic.
    ///
    /// To break it: let a fetch pass over the first batch of a segment.
    LogHasWhatWasWritten {
        name: "log-has-what-was-written",
        rule: "A log has the acknowledged records, and only records that were sent to it.",
        subscription: Ticks,
        exemptions: [ClockMoved, CorruptDisk, LostRecords, ForeignBrokers, Guests],
        suspended_by: [LostMetadata],
    }
}

#[derive(Default)]
pub struct LogHasWhatWasWritten;

impl Check for LogHasWhatWasWritten {
    fn on_read_back(&mut self, contents: &ClusterContents, cx: &mut CheckContext<'_>) {
        cx.mark_evaluated_if(contents.logs.values().any(|log| !log.batches.is_empty()));
    }

    fn on_finding(&mut self, finding: &Finding, cx: &mut CheckContext<'_>) {
        if finding.guarantee == Guarantee::Records {
            report(finding, None, cx);
        }
    }
}

declare_check! {
    /// In a compacted topic, a read-back finds the latest committed record of each key, at its
    /// offset and with its value. Every record stays for `min.compaction.lag.ms`, and a tombstone
    /// for `delete.retention.ms`. When a tombstone is gone, so are all values before it. The marker
    /// of a transaction stays as long as any of its records.
    ///
    /// Applications restore their state from such topics. To break it: let the cleaner keep the
    /// first record of each key instead of the last.
    CompactionKeepsLatest {
        name: "compaction-keeps-latest",
        rule: "Compaction keeps the latest value of each key, and a tombstone for its time.",
        subscription: Ticks,
        exemptions: [ClockMoved, CorruptDisk, LostRecords, ForeignBrokers, Guests],
        suspended_by: [LostMetadata],
    }
}

#[derive(Default)]
pub struct CompactionKeepsLatest;

impl Check for CompactionKeepsLatest {
    fn on_read_back(&mut self, contents: &ClusterContents, cx: &mut CheckContext<'_>) {
        let kafka = &cx.state.kafka;
        let mut read =
            contents.logs.keys().filter_map(|it| kafka.find_partition(&it.topic, it.partition));
        cx.mark_evaluated_if(read.any(|partition| partition.cleaned_before > Offset::ZERO));
    }

    fn on_finding(&mut self, finding: &Finding, cx: &mut CheckContext<'_>) {
        let anomaly = match (finding.guarantee, &finding.subject) {
            (Guarantee::LatestValues, _) => None,
            (Guarantee::DeletedKeys, Subject::Record(name, tombstone)) => {
                Some(Anomaly::TombstoneMissing(name.clone(), *tombstone))
            }
            _ => return,
        };
        report(finding, anomaly, cx);
    }
}

declare_check! {
    /// A read-back with `read_committed` gets the transactions that their producers have committed,
    /// and no others (KIP-98). If the offsets of an input are committed in the transactions of its
    /// output, each input before them has exactly one output (KIP-447).
    ///
    /// To break it: let the offsets of an aborted transaction take effect.
    ///
    /// Input may be processed again after its offsets were deleted or out of range, and before
    /// Kafka 2.5 by a member that has lost its partition.
    ExactlyOnce {
        name: "exactly-once",
        rule: "With transactions, every input has exactly one committed output.",
        subscription: Ticks,
        exemptions: [CorruptDisk, LostRecords, ForeignBrokers, Guests],
        suspended_by: [OffsetsNotDurable, LostMetadata],
    }
}

#[derive(Default)]
pub struct ExactlyOnce;

impl Check for ExactlyOnce {
    fn on_read_back(&mut self, contents: &ClusterContents, cx: &mut CheckContext<'_>) {
        let mut batches = contents.logs.values().flat_map(|log| &log.batches);
        cx.mark_evaluated_if(batches.any(|batch| batch.visibility == Visibility::Marker));
    }

    fn on_finding(&mut self, finding: &Finding, cx: &mut CheckContext<'_>) {
        let applies = match finding.guarantee {
            Guarantee::Transactions => true,
            Guarantee::ExactlyOnce => durable_group(finding, cx).is_some(),
            _ => false,
        };
        if applies {
            report(finding, None, cx);
        }
    }
}

declare_check! {
    /// A member is only told an offset that its group has committed, so a group never starts beyond
    /// what it has read. A read-back finds the latest commit. The offsets of a deleted group stay
    /// deleted (KIP-229).
    ///
    /// To break it: let a new coordinator ignore the tombstones in its log.
    ///
    /// The coordinator answers a deletion before its tombstones are replicated
    /// (`GroupMetadataManager.cleanupGroupMetadata`). So a deletion is not judged if they were not.
    GroupOffsetsAsCommitted {
        name: "group-offsets-as-committed",
        rule: "A group has the offsets that it has committed last, and none once it is deleted.",
        subscription: Kafka(GroupChanged { .. } | CommandStarted(..) | CommandSucceeded(_)),
        exemptions: [ClockMoved, CorruptDisk, LostRecords, ForeignBrokers, Guests],
        suspended_by: [OffsetsNotDurable, LostMetadata],
    }
}

#[derive(Default)]
pub struct GroupOffsetsAsCommitted {
    /// By tool: the group that it deletes.
    deletions: SortedMap<ClientKey, Arc<str>>,
    /// By group: the broker that has last removed offsets.
    removed_by: SortedMap<Arc<str>, BrokerKey>,
    /// By group: the last batch in that broker's log when the deletion had succeeded.
    tombstones: SortedMap<Arc<str>, BatchInfo>,
}

impl Check for GroupOffsetsAsCommitted {
    fn on_read_back(&mut self, contents: &ClusterContents, cx: &mut CheckContext<'_>) {
        cx.mark_evaluated_if(contents.offsets.values().any(|offsets| !offsets.is_empty()));
    }

    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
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
                    && let Some(last) = partition.replica(by).and_then(|it| it.log.last())
                {
                    self.tombstones.insert(group, *last);
                }
            }
            _ => {}
        }
    }

    fn on_finding(&mut self, finding: &Finding, cx: &mut CheckContext<'_>) {
        if !matches!(finding.guarantee, Guarantee::GroupOffsets | Guarantee::DeletedOffsets) {
            return;
        }
        let Some(group) = durable_group(finding, cx) else { return };
        let partition = cx.state.kafka.offsets_partition(group).expect("it is durable");
        let leaders = partition.replicas.iter().filter(|it| it.role == ReplicaRole::Leading);
        let is_unreplicated =
            self.tombstones.get(group).is_some_and(|it| !partition.committed.has_records(it));
        let reasons = [
            (leaders.count() > 1, SkipReason::ReplacedCoordinator),
            (is_unreplicated, SkipReason::UnreplicatedWrite),
        ];
        if finding.guarantee == Guarantee::DeletedOffsets && cx.skips(group, &reasons) {
            return;
        }
        report(finding, None, cx);
    }
}

declare_check! {
    /// When a heartbeat is accepted, the member stays in its group for `session.timeout.ms`, also
    /// under the next coordinator, and nobody takes its `group.instance.id` (KIP-345). In that
    /// time no other member gets or commits a partition that it has not given up (KIP-848).
    ///
    /// Otherwise it loses its partitions without a commit, and records are processed twice. To
    /// break it: let a new coordinator load a group without its members.
    ///
    /// A heartbeat promises nothing if a coordinator accepts it that has been replaced, or that is
    /// still loading its groups (`GroupCoordinator.handleHeartbeat`). The consumer protocol
    /// assigns by topic id: a topic that is created again has other partitions of the same names.
    HealthyMemberStays {
        name: "healthy-member-stays",
        rule: "A member whose heartbeats are accepted keeps its place and its partitions.",
        subscription: Kafka(GroupChanged { .. } | TopicRemoved(_)),
        exemptions: [ClockMoved, CorruptDisk, LostRecords, ForeignBrokers, Guests],
        suspended_by: [OffsetsNotDurable, LostMetadata],
    }
}

#[derive(Default)]
pub struct HealthyMemberStays {
    /// By group: the longest session that a member has asked for.
    session_timeouts: SortedMap<Arc<str>, Duration>,
    /// By group: when a heartbeat was last accepted that promises nothing.
    misled_at: SortedMap<Arc<str>, Instant>,
    /// The epoch of each group with the consumer protocol.
    epochs: SortedMap<Arc<str>, i32>,
    /// By topic: these epochs when it was last deleted.
    epochs_at_deletion: SortedMap<Arc<str>, SortedMap<Arc<str>, i32>>,
}

impl Check for HealthyMemberStays {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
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
            GroupEvent::EpochBumped { epoch, .. } => _ = self.epochs.insert(group.clone(), epoch),
            GroupEvent::HeartbeatAcceptedWhileLoading => {
                self.misled_at.insert(group.clone(), cx.state.now);
            }
            GroupEvent::HeartbeatAccepted(_) => {
                cx.mark_evaluated();
                let partition = cx.state.kafka.offsets_partition(group);
                if partition.is_some_and(|it| it.confirmed_leader != Some(*by)) {
                    self.misled_at.insert(group.clone(), cx.state.now);
                }
            }
            _ => {}
        }
    }

    fn on_finding(&mut self, finding: &Finding, cx: &mut CheckContext<'_>) {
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
            (spans_deletion, SkipReason::DeletedTopic),
            (was_misled, SkipReason::ReplacedCoordinator),
        ];
        if !cx.skips(group, &reasons) {
            let is_rejected = finding.contested.is_none();
            report(finding, is_rejected.then(|| Anomaly::MemberRejected(group.clone())), cx);
        }
    }
}
