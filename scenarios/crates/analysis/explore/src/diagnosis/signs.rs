//! A heuristic summary of a subject's circumstances, which selects the changes to try first. It is
//! never reported.

use machine::SortedSet;
use report::diagnosis::Subject;
use report::impact::PartitionState;
use report::run::{Run, Symptom, Work};
use report::service::StallKind;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Sign {
    Violation,
    /// A Kafka client has an outage.
    Outage,
    /// The client waits for a few seconds at most.
    BriefOutage,
    /// The client is a producer.
    Producing,
    /// The client is a consumer.
    Consuming,
    /// The client's requests fail, or it exits.
    Rejected,
    ZooKeeperClientOutage,
    NoLeader,
    /// Too few voters are up and connected.
    NoMajority,
    NoController,
    Offline,
    UnderMinIsr,
    NoCommits,
    LockHandover,
    SharedLock,
    /// A process has exited with an error.
    NodeFailure,
    /// A server has exited before it started to serve.
    FailedStart,
    /// A ZooKeeper server or a controller is not in sync with its leader.
    StalledVoter,
    /// A broker is not among the live brokers.
    StalledBroker,
    /// A replica does not join the ISR.
    StalledReplica,
    ExpiredSession,
    SeparateEnsembles,
    Lost,
    Skipped,
    Duplicated,
    Redelivered,
}

pub(super) type Signs = SortedSet<Sign>;

/// The sign of the subject itself, and those of the impact at the same time.
pub(super) fn of(subject: Subject, run: &Run) -> Signs {
    let only_sign = match subject {
        Subject::Violation(_) | Subject::KnownIssue(_) => Some(Sign::Violation),
        Subject::Stall(index) => match run.impact.stalls[index].kind {
            StallKind::QuorumMember => Some(Sign::StalledVoter),
            StallKind::Startup | StallKind::Broker => Some(Sign::StalledBroker),
            StallKind::Replica | StallKind::Reassignment => Some(Sign::StalledReplica),
            _ => return Signs::new(),
        },
        Subject::ExpiredSessions => Some(Sign::ExpiredSession),
        Subject::SeparateEnsembles => Some(Sign::SeparateEnsembles),
        Subject::LostRecords => Some(Sign::Lost),
        Subject::SkippedRecords => Some(Sign::Skipped),
        Subject::DuplicatedRecords => Some(Sign::Duplicated),
        Subject::RedeliveredRecords => Some(Sign::Redelivered),
        _ => None,
    };
    if let Some(sign) = only_sign {
        return Signs::from_iter([sign]);
    }
    let impact = &run.impact;
    let period = subject.period(run);
    let mut signs = Signs::new();
    match subject {
        Subject::Outage(index) => {
            let outage = &impact.outages[index];
            signs.extend(match outage.work {
                Work::Produce => vec![Sign::Outage, Sign::Producing],
                Work::Consume => vec![Sign::Outage, Sign::Consuming],
                _ => vec![Sign::ZooKeeperClientOutage],
            });
            if outage.is_brief() && outage.work != Work::ZooKeeper {
                signs.insert(Sign::BriefOutage);
            }
            if matches!(outage.symptom, Symptom::Fails | Symptom::Exited) {
                signs.insert(Sign::Rejected);
            }
        }
        Subject::CommitOutage(_) => _ = signs.insert(Sign::NoCommits),
        Subject::LockHandover(_) => _ = signs.insert(Sign::LockHandover),
        Subject::SharedLock(_) => _ = signs.insert(Sign::SharedLock),
        _ => {}
    }
    for outage in impact.quorum_outages.iter().filter(|outage| outage.period.overlaps(period)) {
        signs.insert(if outage.voters.could_elect { Sign::NoLeader } else { Sign::NoMajority });
    }
    let end = period.to.unwrap_or(run.end());
    for failure in impact.node_failures.iter().filter(|failure| failure.at <= end) {
        signs.insert(Sign::NodeFailure);
        if failure.is_startup {
            signs.insert(Sign::FailedStart);
        }
    }
    // Nothing that happens to brokers and partitions affects a quorum.
    if matches!(subject, Subject::QuorumOutage(_)) {
        return signs;
    }
    if impact.controller_outages.iter().any(|outage| outage.overlaps(period)) {
        signs.insert(Sign::NoController);
    }
    for outage in impact.partitions.iter().filter(|outage| outage.period().overlaps(period)) {
        let is_offline = outage.state == PartitionState::Offline;
        signs.insert(if is_offline { Sign::Offline } else { Sign::UnderMinIsr });
    }
    if impact.expired_sessions.iter().any(|session| session.at <= end) {
        signs.insert(Sign::ExpiredSession);
    }
    signs
}
