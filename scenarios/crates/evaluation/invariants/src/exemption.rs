//! Decides whether a violation is exempt. Invariants only detect violations and report them as a
//! [`Detection`].
//!
//! An exemption applies only if the invariant declares it and an injected fault affected one of the
//! violation's subjects (the nodes, partitions or records involved) during the relevant interval.
//! Reports list the exemptions that were applied.

use broker::topic_names::{CONSUMER_OFFSETS, is_internal};
use history::faults::FaultKind;
use history::kafka::{KafkaState, PartitionKey};
use history::{History, MetadataOwner};
use machine::{Duration, Instant};
use scenario::expect::LossCause;
use world::NodeId;

use crate::detection::{ClockError, Detection, Scope, Subject, WrongAge};
use crate::exemption_reason::ExemptionReason;

/// An interval in which a subject was not judged, and the reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exemption {
    pub reason: ExemptionReason,
    pub subject: Scope,
    pub from: Instant,
    /// `None` if the interval has not ended.
    pub to: Option<Instant>,
}

impl Exemption {
    pub(crate) fn is_for(&self, reason: ExemptionReason, subject: &Scope) -> bool {
        self.reason == reason && self.subject == *subject
    }
}

/// A sync that was ignored or has failed may complete up to this long after the fault has ended.
const SYNC_TIME_MAX: Duration = Duration::from_secs(1);

impl ExemptionReason {
    /// Returns the node or partition whose fault explains the violation, if this exemption applies.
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
                Subject::Disk { node, at } if had_disk_errors(node, at, history) => {
                    Some(Scope::Node(node))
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
                // The exemption applies only if it explains every absent partition.
                let mut first = None;
                for number in numbers {
                    let key = kafka.find_partition_key(topic, *number)?;
                    if !cannot_initialize(key, history) {
                        return None;
                    }
                    first.get_or_insert(key);
                }
                first.map(Scope::Partition)
            }),
            Self::IncompatibleNode => subjects.find_map(|subject| match *subject {
                Subject::Crash(index) if history.crashes[index].is_incompatible => {
                    Some(Scope::Node(history.crashes[index].node))
                }
                _ => None,
            }),
            Self::DeletedTopic => subjects.find_map(|subject| match *subject {
                Subject::Positions { reader, partition }
                    if kafka.readers[reader].has_read_deleted_topic =>
                {
                    Some(Scope::Partition(partition))
                }
                _ => None,
            }),
            Self::ForeignBrokers if kafka.has_foreign_brokers => Some(Scope::Cluster),
            Self::Guests
                if history.has_guests && detection.subjects.contains(&Subject::Requests) =>
            {
                Some(Scope::Cluster)
            }
            Self::ForeignBrokers | Self::Guests => None,
            _ => unreachable!("`{}` is not a fault that an invariant can declare", self.name()),
        }
    }
}

/// Returns the first exemption in `declared` that applies to a violation, and the node or partition
/// whose fault explains the violation.
pub(crate) fn find(
    declared: &[ExemptionReason],
    detection: &Detection,
    history: &History,
) -> Option<(ExemptionReason, Scope)> {
    declared
        .iter()
        .find_map(|exemption| Some((*exemption, exemption.explains(detection, history)?)))
}

/// Returns the node whose clock shifted the most, if the combined shift of all clocks is at least
/// as large as the error.
fn moved_clock(error: &ClockError, history: &History) -> Option<Scope> {
    let History { faults, now, .. } = history;
    let shifts = |since| {
        error.clocks.iter().map(move |node| (faults.clock_shift(*node, since, *now), *node))
    };

    let (possible, (_, node)) = match error.age {
        None => {
            let sum = shifts(error.since).fold(Duration::ZERO, |sum, (shift, _)| sum + shift);
            (sum, shifts(error.since).max()?)
        }
        Some(age) => {
            let errors = faults.age_errors(&error.clocks, error.since, *now);
            let possible = match age {
                WrongAge::TooHigh => errors.too_high,
                WrongAge::TooLow => errors.too_low,
            };
            (possible, shifts(Instant::ZERO).max()?)
        }
    };

    if possible == Duration::ZERO || possible < error.size {
        return None;
    }
    Some(Scope::Node(node))
}

fn had_disk_errors(node: NodeId, at: Instant, history: &History) -> bool {
    let since = history.faults.running_time_before(node, at, SYNC_TIME_MAX);
    history.faults.has_disk_errors_since(node, since)
}

fn ignored_syncs(node: NodeId, at: Instant, history: &History) -> bool {
    history
        .faults
        .between(at - SYNC_TIME_MAX, at)
        .any(|fault| fault.node == node && fault.kind == FaultKind::IgnoredSyncs)
}

/// Returns `true` if the subject depends on records that were on a disk when the disk was
/// corrupted. This stops applying once all replicas have deleted those records.
fn may_be_corrupt(subject: &Subject, kafka: &KafkaState) -> bool {
    match subject {
        Subject::Records { partition, offsets } => {
            offsets.start < kafka.partition(*partition).corrupt_before
        }
        Subject::Log { partition, .. } => {
            let partition = kafka.partition(*partition);
            // Only a coordinator reads an internal topic.
            let was_read = !is_internal(&partition.name.topic)
                || partition
                    .corrupt_replicas
                    .iter()
                    .any(|broker| partition.leaders.contains(broker));
            let mut replicas = partition.replicas.iter();
            was_read
                && replicas
                    .any(|replica| replica.exists && replica.log_start < partition.corrupt_before)
        }
        _ => false,
    }
}

/// Returns `true` if the subject is affected by data loss that Kafka's design permits.
fn is_tainted(subject: &Subject, kafka: &KafkaState) -> bool {
    match subject {
        Subject::Records { partition, offsets } => kafka
            .partition(*partition)
            .taints()
            .any(|taint| taint.offsets.start < offsets.end && offsets.start < taint.offsets.end),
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

/// Returns `true` if faults keep all brokers of a new partition unregistered. In that case no
/// broker is notified of the partition
/// (`ZkPartitionStateMachine.initializeLeaderAndIsrForPartitions`).
fn cannot_initialize(key: PartitionKey, history: &History) -> bool {
    let kafka = &history.kafka;
    let partition = kafka.partition(key);
    kafka.metadata_owner() == MetadataOwner::ZooKeeper
        && partition.state.is_none()
        && !partition.assigned_replicas.is_empty()
        && partition.assigned_replicas.iter().all(|id| {
            let Some(node) = kafka.node_of(*id) else { return false };
            !kafka.is_registered(node) && history.faults.active_on(node).next().is_some()
        })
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

/// Records an exemption at one moment, or extends the one with the same reason and subject.
pub(crate) fn record(
    all: &mut Vec<Exemption>,
    reason: ExemptionReason,
    subject: Scope,
    now: Instant,
) {
    match all.iter_mut().find(|earlier| earlier.is_for(reason, &subject)) {
        Some(earlier) => earlier.to = Some(now),
        None => all.push(Exemption { reason, subject, from: now, to: Some(now) }),
    }
}
