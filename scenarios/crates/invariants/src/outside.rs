//! The checks from outside. The model of the crate `guarantees` finds what contradicts Kafka's
//! promises, and knows nothing of faults. These checks give its findings their names, and leave
//! out those that a fault excuses.

use std::sync::Arc;

use broker::event::GroupEvent;
use broker::topic_names::TRANSACTION_STATE;
use guarantees::{Finding, Guarantee, Subject};
use history::kafka::{BatchInfo, BrokerKey, ClientKey, ReplicaRole, StateChange};
use kafka_client::Command;
use machine::{Duration, Instant, SortedMap};

use crate::anomaly::Anomaly;
use crate::check::{Check, CheckContext, declare_check};
use crate::exemption::{Exemption, Scope};
use crate::kafka::groups::intact_partition;

/// Whether the model has not seen all requests, or the cluster has forgotten what it was asked.
fn is_model_incomplete(cx: &CheckContext<'_>) -> bool {
    cx.is_metadata_lost()
        || cx.is_exempt(Exemption::ForeignBrokers, Scope::Cluster)
        || cx.is_exempt(Exemption::Guests, Scope::Cluster)
}

/// Whether one of the partitions that `is_involved` names by topic and number has lost records.
fn is_damaged(is_involved: impl Fn(&str, i32) -> bool, cx: &CheckContext<'_>) -> bool {
    let kafka = &cx.state.kafka;
    kafka.partition_keys().any(|key| {
        let name = &kafka.partition(key).name;
        is_involved(&name.topic, name.partition)
            && (cx.is_exempt(Exemption::LostRecords, Scope::Partition(key))
                || cx.is_exempt(Exemption::CorruptDisk, Scope::Partition(key)))
    })
}

fn is_log_damaged(finding: &Finding, cx: &CheckContext<'_>) -> bool {
    let Subject::Record(name, _) = &finding.subject else { return false };
    // `acks-one-record-lost` judges what a new leader lacks.
    let has_changed_leader =
        cx.state.kafka.leader_epoch(&name.topic, name.partition).is_none_or(|epoch| epoch.0 > 0);
    finding.is_about_acks_one && has_changed_leader
        || is_damaged(|topic, number| topic == &*name.topic && number == name.partition, cx)
}

fn is_transaction_log_damaged(cx: &CheckContext<'_>) -> bool {
    is_damaged(|topic, _| topic == TRANSACTION_STATE, cx)
}

/// The group of a finding, if the partition that stores it has kept all its records.
fn intact_group<'a>(finding: &'a Finding, cx: &CheckContext<'_>) -> Option<&'a Arc<str>> {
    let Subject::Group(group) = &finding.subject else { return None };
    intact_partition(group, cx).map(|_| group)
}

fn report(finding: &Finding, anomaly: Option<Anomaly>, cx: &mut CheckContext<'_>) {
    if is_model_incomplete(cx) {
        return;
    }
    if let Some(early) = finding.early_by {
        let kafka = &cx.state.kafka;
        let brokers = kafka.brokers.iter().map(|broker| broker.node);
        let nodes: Vec<_> = brokers.chain(kafka.clients.iter().map(|client| client.node)).collect();
        if cx.do_clocks_explain(&nodes, Instant::ZERO, early) {
            return;
        }
    }
    cx.fail_at(finding.detected_at, anomaly, finding.message.clone());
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
        exemptions: [LostMetadata, ForeignBrokers, Guests],
    }
}

#[derive(Default)]
pub struct ReplicationFactor;

impl Check for ReplicationFactor {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let StateChange::AssignmentChanged { topic, was, now } = change else { return };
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
        exemptions: [LostMetadata, ForeignBrokers, Guests],
    }
}

#[derive(Default)]
pub struct TopicsAsRequested;

impl Check for TopicsAsRequested {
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
        exemptions: [ClockMoved, CorruptDisk, LostRecords, LostMetadata, ForeignBrokers, Guests],
    }
}

#[derive(Default)]
pub struct LogHasWhatWasWritten;

impl Check for LogHasWhatWasWritten {
    fn on_finding(&mut self, finding: &Finding, cx: &mut CheckContext<'_>) {
        if finding.guarantee == Guarantee::Records && !is_log_damaged(finding, cx) {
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
        exemptions: [ClockMoved, CorruptDisk, LostRecords, LostMetadata, ForeignBrokers, Guests],
    }
}

#[derive(Default)]
pub struct CompactionKeepsLatest;

impl Check for CompactionKeepsLatest {
    fn on_finding(&mut self, finding: &Finding, cx: &mut CheckContext<'_>) {
        let anomaly = match (finding.guarantee, &finding.subject) {
            (Guarantee::LatestValues, _) => None,
            (Guarantee::DeletedKeys, Subject::Record(name, tombstone)) => {
                Some(Anomaly::TombstoneMissing(name.clone(), *tombstone))
            }
            _ => return,
        };
        if !is_log_damaged(finding, cx) && !is_transaction_log_damaged(cx) {
            report(finding, anomaly, cx);
        }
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
        exemptions: [CorruptDisk, LostRecords, LostMetadata, ForeignBrokers, Guests],
    }
}

#[derive(Default)]
pub struct ExactlyOnce;

impl Check for ExactlyOnce {
    fn on_finding(&mut self, finding: &Finding, cx: &mut CheckContext<'_>) {
        let applies = match finding.guarantee {
            Guarantee::Transactions => {
                !is_log_damaged(finding, cx) && !is_transaction_log_damaged(cx)
            }
            Guarantee::ExactlyOnce => {
                intact_group(finding, cx).is_some() && !is_damaged(|_, _| true, cx)
            }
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
        exemptions: [ClockMoved, CorruptDisk, LostRecords, LostMetadata, ForeignBrokers, Guests],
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
        let Some(group) = intact_group(finding, cx) else { return };
        let partition = cx.state.kafka.offsets_partition(group).expect("it is intact");
        let leaders = partition.replicas.iter().filter(|it| it.role == ReplicaRole::Leading);
        let may_be_undeleted = leaders.count() > 1
            || self.tombstones.get(group).is_some_and(|it| !partition.committed.has_records(it));
        if finding.guarantee == Guarantee::DeletedOffsets && may_be_undeleted {
            return;
        }
        if !is_transaction_log_damaged(cx) {
            report(finding, None, cx);
        }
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
        exemptions: [ClockMoved, CorruptDisk, LostRecords, LostMetadata, ForeignBrokers, Guests],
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
        let Some(group) = intact_group(finding, cx) else { return };
        if let Some((topic, generations)) = &finding.contested
            && let Some(epochs) = self.epochs_at_deletion.get(topic)
            && epochs.get(group).is_some_and(|epoch| generations.contains(epoch))
        {
            return;
        }
        let session = self.session_timeouts.get(group).copied().unwrap_or_default();
        if self.misled_at.get(group).is_none_or(|at| *at + session < cx.state.now) {
            let is_rejected = finding.contested.is_none();
            report(finding, is_rejected.then(|| Anomaly::MemberRejected(group.clone())), cx);
        }
    }
}
