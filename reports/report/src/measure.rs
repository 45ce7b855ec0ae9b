//! Finds the subjects that a report explains, and measures a subject in another run.

use std::time::Duration;

use crate::impact::{LockHandover, PartitionOutage, QuorumOutage, Stall, StallKind};
use crate::rule::Rule;
use crate::run::{Outage, Run, Symptom, Violation};
use crate::style::format_length;
use crate::subject::{Amount, NOTABLE, Subject};
use crate::time::Period;

/// A report that explained more subjects would not fit a screen.
const LEADING_MAX: usize = 3;

impl Subject {
    /// A noun phrase that identifies the subject in `run`. It has a time if there are similar ones.
    pub fn noun(self, run: &Run) -> String {
        self.kind(run) + &self.qualifier(run)
    }

    /// Like [`Self::noun`], for what is left in a re-run. An election may be all that is left of a
    /// quorum loss.
    pub fn noun_in_rerun(self, run: &Run) -> String {
        match self {
            Self::QuorumOutage(_) => format!("leaderless period{}", self.qualifier(run)),
            _ => self.noun(run),
        }
    }

    /// The time of the subject, if that is needed to tell it from similar ones.
    fn qualifier(self, run: &Run) -> String {
        let period = self.period(run);
        let is_unique = if let Self::NodeFailure(index) = self {
            let failures = &run.impact.node_failures;
            failures.iter().filter(|other| other.node == failures[index].node).count() == 1
        } else {
            self.similar_periods(run, run).iter().flatten().all(|other| other.overlaps(period))
        };
        let from = format_length(period.from);
        match period.to {
            _ if is_unique => String::new(),
            Some(to) if to < period.from + 5 * NOTABLE => format!(" at {from}"),
            Some(to) => format!(" between {from} and {}", format_length(to)),
            None => format!(" after {from}"),
        }
    }

    /// The violation that the subject refers to, if it is not a part of the impact.
    pub fn violation(self, run: &Run) -> Option<&Violation> {
        match self {
            Self::Violation(index) => Some(&run.violations[index]),
            Self::KnownIssue(index) => Some(&run.accepted[index]),
            _ => None,
        }
    }

    fn kind(self, run: &Run) -> String {
        let impact = &run.impact;
        match self {
            Self::Violation(index) => format!("{} failure", run.violations[index].invariant),
            Self::Outage(index) if impact.outages[index].symptom == Symptom::NoMemberReads => {
                format!("outage of {}", impact.outages[index].victim())
            }
            Self::Outage(index) => format!("outage of {}", impact.outages[index].client),
            Self::QuorumOutage(index) if impact.quorum_outages[index].voters.could_elect => {
                "leaderless period".to_owned()
            }
            Self::QuorumOutage(_) => "quorum loss".to_owned(),
            Self::ControllerOutage(_) => "controller outage".to_owned(),
            Self::Partition(index) => format!("outage of {}", impact.partitions[index].partition),
            Self::CommitOutage(_) => "commit outage".to_owned(),
            Self::LockHandover(_) => "lock handover".to_owned(),
            Self::SharedLock(_) => "second lock holder".to_owned(),
            Self::NodeFailure(index) => {
                format!("exit of {}", impact.node_failures[index].node)
            }
            Self::FailedOperation(index) => {
                format!("failure of step `{}`", impact.failed_operations[index].step)
            }
            Self::KnownIssue(_) => "known issue".to_owned(),
            Self::Stall(index) => stall_noun(&impact.stalls[index]),
            Self::ExpiredSessions => "expired sessions".to_owned(),
            Self::SeparateEnsembles => "extra ensembles".to_owned(),
            Self::LostRecords => "lost records".to_owned(),
            Self::SkippedRecords => "skipped records".to_owned(),
            Self::DuplicatedRecords => "duplicates".to_owned(),
            Self::RedeliveredRecords => "redelivered records".to_owned(),
        }
    }

    /// When the subject occurs in `run`. Totals, such as the lost records, cover the whole run.
    pub fn period(self, run: &Run) -> Period {
        let impact = &run.impact;
        match self {
            Self::Violation(index) => moment(run.violations[index].at),
            Self::KnownIssue(index) => moment(run.accepted[index].at),
            Self::Stall(index) => impact.stalls[index].period,
            Self::Outage(index) => impact.outages[index].period(),
            Self::QuorumOutage(index) => impact.quorum_outages[index].period,
            Self::ControllerOutage(index) => impact.controller_outages[index],
            Self::Partition(index) => impact.partitions[index].period(),
            Self::CommitOutage(index) => impact.commit_outages[index].period,
            Self::LockHandover(index) => impact.lock_handovers[index].period,
            Self::SharedLock(index) => {
                let LockHandover { period, released_at, .. } = impact.lock_handovers[index];
                Period { from: period.to.unwrap_or(period.from), to: released_at }
            }
            Self::NodeFailure(index) => moment(impact.node_failures[index].at),
            Self::FailedOperation(index) => impact.failed_operations[index].period,
            Self::ExpiredSessions
            | Self::SeparateEnsembles
            | Self::LostRecords
            | Self::SkippedRecords
            | Self::DuplicatedRecords
            | Self::RedeliveredRecords => Period { from: Duration::ZERO, to: None },
        }
    }

    /// The periods of `other` that correspond to this subject of `run`, and overlap it. Returns
    /// `None` for a subject that is counted instead.
    pub fn periods_in(self, run: &Run, other: &Run) -> Option<Vec<Period>> {
        let mut periods = self.similar_periods(run, other)?;
        let period = self.period(run);
        periods.retain(|other| other.overlaps(period));

        Some(periods)
    }

    fn similar_periods(self, run: &Run, other: &Run) -> Option<Vec<Period>> {
        let (original, impact) = (&run.impact, &other.impact);
        Some(match self {
            Self::Outage(index) => impact
                .outages
                .iter()
                .filter(|outage| has_same_victim(outage, &original.outages[index]))
                .map(Outage::period)
                .collect(),
            Self::QuorumOutage(index) => {
                let kind = original.quorum_outages[index].kind;
                impact
                    .quorum_outages
                    .iter()
                    .filter(|outage| outage.kind == kind)
                    .map(|outage| outage.period)
                    .collect()
            }
            Self::ControllerOutage(_) => impact.controller_outages.clone(),
            Self::Stall(index) => {
                let Stall { kind, name, .. } = &original.stalls[index];
                impact
                    .stalls
                    .iter()
                    .filter(|stall| stall.kind == *kind && stall.name == *name)
                    .map(|stall| stall.period)
                    .collect()
            }
            Self::Partition(index) => {
                let name = &original.partitions[index].partition;
                impact
                    .partitions
                    .iter()
                    .filter(|outage| outage.partition == *name)
                    .map(PartitionOutage::period)
                    .collect()
            }
            Self::CommitOutage(index) => {
                let group = &original.commit_outages[index].group;
                impact
                    .commit_outages
                    .iter()
                    .filter(|outage| outage.group == *group)
                    .map(|outage| outage.period)
                    .collect()
            }
            Self::LockHandover(index) => {
                let path = &original.lock_handovers[index].path;
                impact
                    .lock_handovers
                    .iter()
                    .filter(|lock| lock.path == *path)
                    .map(|lock| lock.period)
                    .collect()
            }
            _ => return None,
        })
    }

    /// The time in all of `other` that periods like this subject of `run` cover. Returns `None` for
    /// a subject that is counted instead.
    pub fn total_in(self, run: &Run, other: &Run) -> Option<Duration> {
        Some(covered_time(self.similar_periods(run, other)?, other.end()))
    }

    /// How much of this subject of `run` occurs in `other`, which may be `run` itself. For a
    /// period, this is the length of the longest of [`Self::periods_in`].
    pub fn amount_in(self, run: &Run, other: &Run) -> Amount {
        if let Some(periods) = self.periods_in(run, other) {
            let lengths = periods.iter().map(|period| period.length(other.end()));
            return Amount::Seconds(lengths.max().unwrap_or_default());
        }

        let impact = &other.impact;
        Amount::Count(match self {
            _ if let Some(original) = self.violation(run) => u64::from(
                other
                    .violations
                    .iter()
                    .chain(&other.accepted)
                    .any(|other| is_same_failure(other, original)),
            ),
            Self::NodeFailure(index) => {
                let original = &run.impact.node_failures[index];
                let similar = impact.node_failures.iter().filter(|other| {
                    other.node == original.node && original.has_error(&other.error)
                });
                similar.map(|failure| failure.count).sum()
            }
            Self::FailedOperation(index) => {
                let step = &run.impact.failed_operations[index].step;
                impact.failed_operations.iter().filter(|other| other.step == *step).count() as u64
            }
            Self::SharedLock(_) => {
                impact.lock_handovers.iter().filter(|lock| lock.has_two_holders()).count() as u64
            }
            Self::ExpiredSessions => impact.expired_sessions.len() as u64,
            Self::SeparateEnsembles => impact.separate_ensembles.len().saturating_sub(1) as u64,
            Self::LostRecords => impact.lost_records() + impact.never_stored.values().sum::<u64>(),
            Self::SkippedRecords => impact.skipped,
            Self::DuplicatedRecords => impact.duplicated,
            Self::RedeliveredRecords => impact.redelivered,
            _ => unreachable!("the other subjects are periods"),
        })
    }
}

fn moment(at: Duration) -> Period {
    Period { from: at, to: Some(at) }
}

fn stall_noun(Stall { kind, name, .. }: &Stall) -> String {
    match kind {
        StallKind::Startup => format!("long startup of {name}"),
        StallKind::QuorumMember | StallKind::Broker => format!("stall of {name}"),
        StallKind::Shutdown => format!("long shutdown of {name}"),
        StallKind::Replica => format!("stall of {name}'s replica"),
        StallKind::Reassignment => "long reassignment".to_owned(),
        StallKind::Deletion => "long deletion".to_owned(),
        StallKind::Roll => format!("stall of `{name}`"),
        StallKind::Migration | StallKind::DualWrite => "stall of the migration".to_owned(),
    }
}

/// The time that the periods cover, in a run that ends at `end`.
fn covered_time(mut periods: Vec<Period>, end: Duration) -> Duration {
    periods.sort_by_key(|period| period.from);
    let mut covered = Duration::ZERO;
    let mut counted_to = Duration::ZERO;
    for period in periods {
        let to = period.to.unwrap_or(end).max(counted_to);
        covered += to.saturating_sub(period.from.max(counted_to));
        counted_to = to;
    }
    covered
}

/// Another run may assign a partition to another member, so a group counts as one victim.
fn has_same_victim(outage: &Outage, other: &Outage) -> bool {
    if outage.group.is_some() {
        return outage.group == other.group && outage.topic == other.topic;
    }
    outage.client == other.client
}

/// An invariant that is violated in another way has not been fixed, but all expectations share one
/// name.
fn is_same_failure(violation: &Violation, other: &Violation) -> bool {
    violation.invariant == other.invariant
        && violation.kind.known() == other.kind.known()
        && (violation.invariant != Rule::Expect || violation.identity() == other.identity())
}

impl Run {
    /// What a report explains, worst first, with at most one subject of each type. A lesser subject
    /// leads only if there is no other.
    pub fn leading_subjects(&self) -> Vec<Subject> {
        let impact = &self.impact;
        let quorum = (0..impact.quorum_outages.len())
            .filter(|index| self.is_notable(&impact.quorum_outages[*index]));
        let commits = self.longest((0..impact.commit_outages.len()).map(Subject::CommitOutage));
        let shared_lock = impact.lock_handovers.iter().position(LockHandover::has_two_holders);
        let handover = match shared_lock {
            Some(_) => None,
            None => self.longest((0..impact.lock_handovers.len()).map(Subject::LockHandover)),
        };
        let quorum = self.longest(quorum.map(Subject::QuorumOutage));
        let outage = self.leading_outage();
        let known_issue =
            self.accepted.iter().position(|violation| violation.kind.known().is_some());

        let worst = [
            self.leading_violation().or(known_issue.map(Subject::KnownIssue)),
            self.if_present(Subject::LostRecords),
            self.if_present(Subject::SeparateEnsembles),
            shared_lock.map(Subject::SharedLock),
            self.if_present(Subject::SkippedRecords),
            outage.filter(|index| !self.is_minor(&impact.outages[*index])).map(Subject::Outage),
            quorum,
            impact.node_failures.first().map(|_| Subject::NodeFailure(0)),
            self.if_present(Subject::DuplicatedRecords),
            handover,
            commits.filter(|subject| self.outlasts_client_outages(*subject)),
        ];
        let mut subjects = Vec::from_iter(worst.into_iter().flatten());

        // These mostly follow from the subjects above, so they lead only if those do not cover
        // them.
        let (nodes, operations): (Vec<_>, Vec<_>) =
            (0..impact.stalls.len()).partition(|index| impact.stalls[*index].kind.is_node());
        let others: [Vec<Subject>; 4] = [
            nodes.into_iter().map(Subject::Stall).collect(),
            self.user_partition_outages(),
            operations.into_iter().map(Subject::Stall).collect(),
            (0..impact.failed_operations.len()).map(Subject::FailedOperation).collect(),
        ];
        for mut candidates in others {
            candidates.retain(|candidate| self.is_independent(*candidate, &subjects));
            subjects.extend(self.longest(candidates.into_iter()));
        }

        if subjects.is_empty() {
            subjects.extend(self.lesser_subject());
        }
        subjects.truncate(LEADING_MAX);
        subjects
    }

    fn is_notable(&self, outage: &QuorumOutage) -> bool {
        // After a migration, ZooKeeper is switched off.
        let is_retired = !outage.serves_kafka
            && self.kafka_version.is_some()
            && outage.period.to.is_none()
            && !self.impact.has_lasting_outage()
            && self.impact.stalls.iter().all(|stall| stall.period.to.is_some());
        !is_retired && (!outage.voters.could_elect || outage.period.length(self.end()) >= NOTABLE)
    }

    fn is_minor(&self, outage: &Outage) -> bool {
        outage.is_brief() && !outage.is_rejected
    }

    /// Whether a subject starts well before, or lasts well beyond, the client outages and the
    /// leading periods that it meets.
    fn is_independent(&self, subject: Subject, leading: &[Subject]) -> bool {
        if let Subject::Stall(index) = subject
            && self
                .impact
                .node_failures
                .iter()
                .any(|failure| failure.node == self.impact.stalls[index].name)
        {
            return false;
        }

        let period = subject.period(self);
        let widened = Period { from: period.from.saturating_sub(NOTABLE), ..period };
        let is_partition = matches!(subject, Subject::Partition(_));
        let is_node_stall =
            matches!(subject, Subject::Stall(index) if self.impact.stalls[index].kind.is_node());
        let outages =
            self.impact.outages.iter().filter(|outage| is_partition || !self.is_minor(outage));
        let periods = leading.iter().filter_map(|other| other.periods_in(self, self)).flatten();

        periods.chain(outages.map(Outage::period)).all(|other| {
            let starts_well_before = is_node_stall && period.from + 10 * NOTABLE < other.from;
            let lasts_well_beyond = period.length(self.end()) > 2 * other.length(self.end());
            !other.overlaps(widened) || starts_well_before || lasts_well_beyond
        })
    }

    fn user_partition_outages(&self) -> Vec<Subject> {
        let outages = self.impact.partitions.iter().enumerate();
        let of_users = outages.filter(|(_, outage)| !outage.partition.starts_with("__"));
        of_users.map(|(index, _)| Subject::Partition(index)).collect()
    }

    /// The first of [`Self::leading_subjects`].
    pub fn main_subject(&self) -> Option<Subject> {
        self.leading_subjects().first().copied()
    }

    /// Whether a subject lasts well beyond the client outages that it overlaps.
    pub fn outlasts_client_outages(&self, subject: Subject) -> bool {
        let period = subject.period(self);
        let outages = self.impact.outages.iter().map(Outage::period);
        let overlapping = outages.filter(|outage| outage.overlaps(period));
        let longest = overlapping.map(|outage| outage.length(self.end())).max();
        longest.is_none_or(|longest| period.length(self.end()) > 2 * longest)
    }

    fn if_present(&self, subject: Subject) -> Option<Subject> {
        if subject.amount_in(self, self).is_zero() { None } else { Some(subject) }
    }

    fn longest(&self, subjects: impl DoubleEndedIterator<Item = Subject>) -> Option<Subject> {
        // Of equally long subjects, the first is chosen.
        subjects.rev().max_by_key(|subject| {
            let period = subject.period(self);
            (period.to.is_none(), period.length(self.end()))
        })
    }

    fn leading_violation(&self) -> Option<Subject> {
        let main = self.main_violation().filter(|violation| !violation.is_about_outages());
        let main = self.violations.iter().position(|violation| Some(violation) == main);
        let any = self.violations.iter().position(|violation| !violation.is_about_outages());
        main.or(any).map(Subject::Violation)
    }

    /// An outage that fails the run, or else one that lasts until its end, or else the longest.
    /// Kafka clients take precedence over ZooKeeper clients.
    fn leading_outage(&self) -> Option<usize> {
        let outages = self.impact.outages.iter().enumerate().rev();
        let outage = outages.max_by_key(|(_, outage)| {
            (
                outage.is_rejected,
                outage.to.is_none(),
                !self.is_minor(outage),
                outage.topic.is_some(),
                self.length_of(outage),
            )
        });
        outage.map(|(index, _)| index)
    }

    fn lesser_subject(&self) -> Option<Subject> {
        // A client that has lost its session reconnects quickly, but without its ephemeral znodes.
        if !self.impact.expired_sessions.is_empty() && self.impact.controller_outages.is_empty() {
            return Some(Subject::ExpiredSessions);
        }
        if let Some(index) = self.leading_outage() {
            return Some(Subject::Outage(index));
        }
        if self.impact.redelivered > 0 {
            return Some(Subject::RedeliveredRecords);
        }
        let controller = (0..self.impact.controller_outages.len()).map(Subject::ControllerOutage);
        let elections = (0..self.impact.quorum_outages.len()).map(Subject::QuorumOutage);
        self.longest(controller).or_else(|| self.longest(elections))
    }
}
