//! The one place that exempts a violation. Invariants only detect, and report a [`Detection`].
//!
//! An exemption applies only if its invariant declares it, and if an injected fault has affected
//! one of the violation's subjects within its interval. Reports list the exemptions that were used.

use broker::topic_names::CONSUMER_OFFSETS;
use history::History;
use history::faults::FaultKind;
use history::kafka::{KafkaState, PartitionKey};
use machine::{Duration, Instant};
use scenario::expect::LossCause;
use world::NodeId;

use crate::detection::{ClockError, Detection, Scope, Subject};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Exemption {
    ClockMoved,
    IgnoredSyncs,
    DiskErrors,
    CorruptDisk,
    LostRecords,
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
    let shift =
        |node: &NodeId| (history.faults.clock_shift(*node, error.since, history.now), *node);
    let shifts = error.clocks.iter().map(shift);
    let sum = shifts.clone().fold(Duration::ZERO, |sum, (shift, _)| sum + shift);
    let (_, node) = shifts.max()?;
    (sum > Duration::ZERO && sum >= error.size).then_some(Scope::Node(node))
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
            partition.replicas.iter().any(|it| it.exists && it.log_start < partition.corrupt_before)
        }
        Subject::Disk { .. } | Subject::Requests => false,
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
        Subject::Disk { .. } | Subject::Requests => false,
    }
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
