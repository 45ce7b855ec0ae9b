//! The one place that exempts a violation. Invariants only detect, and report a [`Detection`].
//!
//! An exemption applies only if its invariant declares it, and if an injected fault has affected
//! one of the violation's subjects within its interval. Reports list the exemptions that were used.

use broker::topic_names::{CONSUMER_OFFSETS, is_internal};
use history::faults::FaultKind;
use history::kafka::{KafkaState, PartitionKey};
use history::{History, MetadataOwner};
use machine::{Duration, Instant};
use scenario::expect::LossCause;
use world::NodeId;

use crate::detection::{ClockError, Detection, Scope, Subject, WrongAge};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Exemption {
    ClockMoved,
    IgnoredSyncs,
    DiskErrors,
    CorruptDisk,
    LostRecords,
    RevivedRecords,
    NoLiveReplica,
    IncompatibleNode,
    DeletedTopic,
    ForeignBrokers,
    Guests,
}

/// A sync that was ignored or has failed may complete up to this long after the fault has ended.
const SYNC_TIME_MAX: Duration = Duration::from_secs(1);

impl Exemption {
    pub fn name(self) -> &'static str {
        match self {
            Self::ClockMoved => "clock-moved",
            Self::IgnoredSyncs => "ignored-syncs",
            Self::DiskErrors => "disk-errors",
            Self::CorruptDisk => "corrupt-disk",
            Self::LostRecords => "lost-records",
            Self::RevivedRecords => "revived-records",
            Self::NoLiveReplica => "no-live-replica",
            Self::IncompatibleNode => "incompatible-node",
            Self::DeletedTopic => "deleted-topic",
            Self::ForeignBrokers => "foreign-brokers",
            Self::Guests => "guests",
        }
    }

    /// Why it applies, as a clause about its node or partition.
    pub fn reason(self) -> &'static str {
        match self {
            Self::ClockMoved => "its clock had been changed by enough to explain the difference",
            Self::IgnoredSyncs => "its disk ignored syncs",
            Self::DiskErrors => "its disk was full, failing or corrupt",
            Self::CorruptDisk => "these records were on a disk that has corrupted data",
            Self::LostRecords => "it had lost records on which the invariant depends",
            Self::RevivedRecords => {
                "its new leader still had records that the previous one had lost"
            }
            Self::NoLiveReplica => {
                "its brokers are away, so a controller on ZooKeeper has not given it a first state"
            }
            Self::IncompatibleNode => "its release or its settings do not fit the metadata",
            Self::DeletedTopic => "its group may have offsets of a deleted topic with this name",
            Self::ForeignBrokers => "clients may reach the brokers of another cluster",
            Self::Guests => {
                "a request of a test's own program, which no model sees, may explain it"
            }
        }
    }

    /// The node or partition whose fault explains a violation.
    fn explains(self, detection: &Detection, history: &History) -> Option<Scope> {
        let kafka = &history.kafka;
        let mut subjects = detection.subjects.iter();
        match self {
            Self::ClockMoved => moved_clock(detection.clock_error.as_ref()?, history),
            Self::IgnoredSyncs => subjects.find_map(|subject| match *subject {
                Subject::Disk { node, at } if ignored_syncs(node, at, history) => {
                    Some(Scope::Node(node))
                }
                _ => None,
            }),
            Self::DiskErrors => subjects.find_map(|subject| match *subject {
                Subject::Disk { node, at } => {
                    let since = at - SYNC_TIME_MAX;
                    history.faults.has_disk_errors_since(node, since).then_some(Scope::Node(node))
                }
                _ => None,
            }),
            Self::CorruptDisk => subjects
                .find(|subject| may_be_corrupt(subject, kafka))?
                .partition()
                .map(Scope::Partition),
            Self::LostRecords => subjects
                .find(|subject| is_tainted(subject, kafka))?
                .partition()
                .map(Scope::Partition),
            Self::RevivedRecords => subjects
                .find(|subject| lacks_only_revived_records(subject, kafka) == Some(true))?
                .partition()
                .map(Scope::Partition),
            Self::NoLiveReplica => subjects.find_map(|subject| {
                let Subject::AbsentPartitions { topic, numbers } = subject else { return None };
                let keys = numbers.iter().map(|number| {
                    kafka
                        .find_partition_key(topic, *number)
                        .filter(|key| cannot_begin(*key, history))
                });
                keys.collect::<Option<Vec<_>>>()?.first().copied().map(Scope::Partition)
            }),
            Self::IncompatibleNode => subjects.find_map(|subject| {
                let Subject::Crash(index) = *subject else { return None };
                let crash = &history.crashes[index];
                crash.is_incompatible.then_some(Scope::Node(crash.node))
            }),
            Self::DeletedTopic => subjects.find_map(|subject| {
                let Subject::Positions { reader, partition } = *subject else { return None };
                kafka.readers[reader].has_read_deleted_topic.then_some(Scope::Partition(partition))
            }),
            Self::ForeignBrokers => kafka.has_foreign_brokers.then_some(Scope::Cluster),
            Self::Guests => {
                let applies = history.has_guests && subjects.any(|it| *it == Subject::Requests);
                applies.then_some(Scope::Cluster)
            }
        }
    }
}

/// The first of `declared` that applies to a violation, with the node or partition whose fault
/// explains it.
pub(crate) fn find(
    declared: &[Exemption],
    detection: &Detection,
    history: &History,
) -> Option<(Exemption, Scope)> {
    declared.iter().find_map(|it| Some((*it, it.explains(detection, history)?)))
}

/// The clock that has moved most, if all together have moved by at least the error.
fn moved_clock(error: &ClockError, history: &History) -> Option<Scope> {
    let History { faults, now, .. } = history;
    let shifts =
        |since| error.clocks.iter().map(move |it| (faults.clock_shift(*it, since, *now), *it));
    let (possible, (_, node)) = match error.age {
        None => {
            let sum = shifts(error.since).fold(Duration::ZERO, |sum, (shift, _)| sum + shift);
            (sum, shifts(error.since).max()?)
        }
        Some(age) => {
            let [too_high, too_low] = faults.age_errors(&error.clocks, error.since, *now);
            let possible = if matches!(age, WrongAge::TooHigh) { too_high } else { too_low };
            (possible, shifts(Instant::ZERO).max()?)
        }
    };
    (possible > Duration::ZERO && possible >= error.size).then_some(Scope::Node(node))
}

fn ignored_syncs(node: NodeId, at: Instant, history: &History) -> bool {
    let mut recent = history.faults.between(at - SYNC_TIME_MAX, at);
    recent.any(|fault| fault.node == node && fault.kind == FaultKind::IgnoredSyncs)
}

/// Whether the subject needs records that were on a disk when that corrupted data. It ends when all
/// replicas have deleted them.
fn may_be_corrupt(subject: &Subject, kafka: &KafkaState) -> bool {
    match subject {
        Subject::Records { partition, offsets } => {
            offsets.start < kafka.partition(*partition).corrupt_before
        }
        Subject::Log { partition, .. } => {
            let partition = kafka.partition(*partition);
            // Only a coordinator reads an internal topic.
            let was_read = !is_internal(&partition.name.topic)
                || partition.corrupt_replicas.iter().any(|it| partition.leaders.contains(it));
            let mut replicas = partition.replicas.iter();
            was_read && replicas.any(|it| it.exists && it.log_start < partition.corrupt_before)
        }
        _ => false,
    }
}

/// Whether a loss that Kafka's rules allow overlaps the subject.
fn is_tainted(subject: &Subject, kafka: &KafkaState) -> bool {
    match subject {
        Subject::Records { partition, offsets } => {
            let mut taints = kafka.partition(*partition).taints();
            taints.any(|it| it.offsets.start < offsets.end && offsets.start < it.offsets.end)
        }
        Subject::Log { partition, since } => {
            kafka.partition(*partition).taints().any(|taint| taint.until >= *since)
                || has_lost_unreplicated_commits(*partition, *since, kafka)
        }
        _ => false,
    }
}

fn lacks_only_revived_records(subject: &Subject, kafka: &KafkaState) -> Option<bool> {
    let Subject::MissingRecords { leader, on, end } = *subject else { return None };
    let partition = kafka.partition(leader.partition);
    let leader = partition.replica(leader.broker)?;
    Some(partition.has_all_of(on, leader, partition.revived_from(leader, end)?))
}

/// Whether faults keep all brokers of a new partition unregistered. Nobody hears of it then
/// (`ZkPartitionStateMachine.initializeLeaderAndIsrForPartitions`).
fn cannot_begin(key: PartitionKey, history: &History) -> bool {
    let kafka = &history.kafka;
    let partition = kafka.partition(key);
    let is_away =
        |node| !kafka.is_registered(node) && history.faults.active_on(node).next().is_some();
    kafka.metadata_owner() == MetadataOwner::ZooKeeper
        && partition.state.is_none()
        && !partition.assigned_replicas.is_empty()
        && partition.assigned_replicas.iter().all(|id| kafka.node_of(*id).is_some_and(is_away))
}

/// With `offsets.commit.required.acks=1`, a clean election can lose commits.
fn has_lost_unreplicated_commits(key: PartitionKey, since: Instant, kafka: &KafkaState) -> bool {
    let name = &kafka.partition(key).name;
    !kafka.limits.replicates_commits
        && *name.topic == *CONSUMER_OFFSETS
        && kafka.losses().iter().any(|loss| {
            (&loss.topic, loss.partition) == (&name.topic, name.partition)
                && loss.cause == Some(LossCause::AcksOne)
                && loss.detected_at >= since
        })
}

/// The violations of one invariant that one fault has explained.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UsedExemption {
    pub exemption: Exemption,
    pub scope: Scope,
    pub check: &'static str,
    /// When the first and the last of them were detected.
    pub first_at: Instant,
    pub last_at: Instant,
}

/// Records a use, together with earlier ones for the same invariant and scope.
pub(crate) fn record(used: &mut Vec<UsedExemption>, new: UsedExemption) {
    let key = |it: &UsedExemption| (it.exemption, it.scope, it.check);
    match used.iter_mut().find(|earlier| key(earlier) == key(&new)) {
        Some(earlier) => earlier.last_at = new.last_at,
        None => used.push(new),
    }
}
