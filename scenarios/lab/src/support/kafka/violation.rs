//! The ways in which a replica can be wrong, worded for the student.

use std::collections::BTreeSet;
use std::fmt::{self, Display};
use std::time::Duration;

use rehearsal::guest::now;

use super::partition::{BrokerId, Epoch, MIN_INSYNC_REPLICAS, Offset, Record};
use crate::support::history::seconds;

/// How a broker has shown that it considers a record committed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum CommitKind {
    Acknowledged,
    Consumed,
    /// The consumer could read the record at any time.
    HighWatermark,
}

#[derive(Clone, Copy)]
pub(super) struct Commit {
    pub broker: BrokerId,
    pub kind: CommitKind,
    pub record: Record,
    pub offset: Offset,
    at: Duration,
}

impl Commit {
    pub fn now(broker: BrokerId, kind: CommitKind, record: Record, offset: Offset) -> Self {
        Self { broker, kind, record, offset, at: now() }
    }
}

impl Display for Commit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { broker, kind, record, offset, at } = self;
        let verb = match kind {
            CommitKind::Acknowledged => "acknowledged",
            CommitKind::Consumed => "let the consumer read",
            CommitKind::HighWatermark => "moved its high watermark past",
        };
        write!(f, "At {} s, broker-{broker} {verb} {record} at offset {offset}", seconds(*at))
    }
}

/// A committed record that a member of the controller's ISR, or of a proposed one, lacks.
pub(super) struct MissingRecord {
    pub commit: Commit,
    pub broker: BrokerId,
    /// What that broker has at the offset instead.
    pub found: Option<Record>,
    /// The controller's ISR.
    pub isr: BTreeSet<BrokerId>,
}

impl Display for MissingRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { commit, broker, found, isr } = self;
        match found {
            Some(other) => write!(f, "{commit}, but broker-{broker} has {other} there. ")?,
            None => write!(f, "{commit}, but broker-{broker} does not have it. ")?,
        }
        if isr.contains(broker) {
            write!(f, "The controller can elect broker-{broker} from its ISR {isr:?}")?;
        } else {
            write!(
                f,
                "The controller can add broker-{broker} to the ISR as proposed, and elect it"
            )?;
        }
        write!(f, ". The record would then be lost.")
    }
}

/// What a broker should have waited for before it committed a record.
pub(super) enum Awaited {
    Isr,
    Proposal,
    Leader,
}

pub(super) enum Violation {
    EarlyCommit { missing: MissingRecord, awaited: Awaited },
    UncommittedRead { missing: MissingRecord, high_watermark: Offset },
    EarlyExpansion(MissingRecord),
    TruncatedCommitted(MissingRecord),
    CountedTruncated { commit: Commit, broker: BrokerId },
    ServedDivergedFollower { follower: BrokerId, offset: Offset, epoch: Epoch },
    Diverged { commit: Commit, broker: BrokerId, record: Record },
    TooFewCopies(Commit),
    AppendedUnderMinIsr { isr: BTreeSet<BrokerId> },
    ServedOtherEpoch { request: Epoch, own: Epoch },
    AppliedStaleResponse { response: Epoch, own: Epoch },
    WrongAppend { expected: Record, offset: Offset },
    WrongRead { offset: Offset },
    WrongCopy { offset: Offset },
}

impl Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::EarlyCommit { missing, awaited } => {
                let advice = match awaited {
                    Awaited::Isr => {
                        "Wait for every member of the ISR, until the controller removes it"
                    }
                    Awaited::Proposal => "Wait for the members of a proposed ISR too",
                    Awaited::Leader => "A follower's high watermark must not pass the leader's",
                };
                write!(f, "committed too early. {missing} {advice}")
            }
            Self::UncommittedRead { missing, high_watermark } => write!(
                f,
                "read too early. {missing} Consumers must stay below the high watermark, \
                 {high_watermark}"
            ),
            Self::EarlyExpansion(missing) => write!(
                f,
                "proposed too early. {missing} To join the ISR, a follower needs every committed \
                 record, including those that an earlier leader may have committed"
            ),
            Self::TruncatedCommitted(missing) => write!(
                f,
                "truncated too much. {missing} Remove only the records that the leader lacks; a \
                 follower's high watermark can be behind"
            ),
            Self::CountedTruncated { commit, broker } => write!(
                f,
                "counted a truncated record. {commit}, but broker-{broker} has truncated it. \
                 Either broker-{broker} removed more than its leader lacks, or a leader relied on \
                 broker-{broker} too early"
            ),
            Self::ServedDivergedFollower { follower, offset, epoch } => write!(
                f,
                "logs diverged. The leader replied `Records` to broker-{follower}, which has a \
                 record of epoch {epoch} at offset {offset}. The leader has no such record, so the \
                 follower must truncate first. Compare the epochs, and reply `Diverging`"
            ),
            Self::Diverged { commit, broker, record } => write!(
                f,
                "logs diverged. {commit}, but broker-{broker} has {record} there, below its high \
                 watermark. A follower's log must be a copy of the start of the leader's"
            ),
            Self::TooFewCopies(commit) => write!(
                f,
                "too few replicas. {commit}, which no other broker has. Nothing is committed while \
                 the ISR is smaller than min.insync.replicas, {MIN_INSYNC_REPLICAS}"
            ),
            Self::AppendedUnderMinIsr { isr } => write!(
                f,
                "too few replicas. The leader accepted a record although its ISR {isr:?} is \
                 smaller than min.insync.replicas, {MIN_INSYNC_REPLICAS}. Return NotEnoughReplicas"
            ),
            Self::ServedOtherEpoch { request, own } => write!(
                f,
                "wrong epoch. The leader of epoch {own} served a fetch of epoch {request}. That \
                 follower may truncate for another leader, so its offset proves nothing. Return an \
                 error"
            ),
            Self::AppliedStaleResponse { response, own } => write!(
                f,
                "wrong epoch. A follower in epoch {own} applied a late response from the leader of \
                 epoch {response}, whose log may differ from the new leader's. Ignore that response"
            ),
            Self::WrongAppend { expected, offset } => write!(
                f,
                "wrong record. `append` returned offset {offset}, but the log does not have \
                 {expected} there. Append the value with the current leader epoch"
            ),
            Self::WrongCopy { offset } => write!(
                f,
                "wrong record. The follower did not append the leader's records unchanged, from \
                 offset {offset} on"
            ),
            Self::WrongRead { offset } => write!(
                f,
                "wrong record. `read` did not return the log's records from offset {offset} on"
            ),
        }
    }
}
