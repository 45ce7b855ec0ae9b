//! A heuristic summary of a subject's circumstances, which selects the changes to try. It is
//! never reported.

use machine::SortedSet;
use report::diagnosis::Subject;
use report::impact::{PartitionState, StallKind};
use report::incident::IncidentKind as Kind;
use report::run::{Outage, Run, Symptom, Work};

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

/// The signs of the subject itself. An outage or a failure also has those of the impact at the same
/// time.
pub(super) fn of(subject: Subject, run: &Run) -> Signs {
    match subject {
        Subject::Violation(_) | Subject::KnownIssue(_) => only(Sign::Violation),
        Subject::Incident(Kind::Stall, index) => of_stall(run.impact.stalls[index].kind),
        Subject::ExpiredSessions => only(Sign::ExpiredSession),
        Subject::SeparateEnsembles => only(Sign::SeparateEnsembles),
        Subject::LostRecords => only(Sign::Lost),
        Subject::SkippedRecords => only(Sign::Skipped),
        Subject::DuplicatedRecords => only(Sign::Duplicated),
        Subject::RedeliveredRecords => only(Sign::Redelivered),
        Subject::Incident(kind @ (Kind::Outage | Kind::Slowness), index) => {
            with_impact(of_outage(run.impact.client_period(kind, index)), subject, run)
        }
        Subject::Incident(Kind::CommitOutage, _) => {
            with_impact(only(Sign::NoCommits), subject, run)
        }
        Subject::Incident(Kind::LockHandover, _) => {
            with_impact(only(Sign::LockHandover), subject, run)
        }
        Subject::Incident(Kind::SharedLock, _) => with_impact(only(Sign::SharedLock), subject, run),
        _ => with_impact(Signs::new(), subject, run),
    }
}

fn only(sign: Sign) -> Signs {
    Signs::from_iter([sign])
}

fn of_stall(kind: StallKind) -> Signs {
    match kind {
        StallKind::QuorumMember => only(Sign::StalledVoter),
        StallKind::Startup | StallKind::Broker => only(Sign::StalledBroker),
        StallKind::Replica | StallKind::Reassignment => only(Sign::StalledReplica),
        _ => Signs::new(),
    }
}

fn of_outage(outage: &Outage) -> Signs {
    let mut signs = match outage.work {
        Work::Produce => Signs::from_iter([Sign::Outage, Sign::Producing]),
        Work::Consume => Signs::from_iter([Sign::Outage, Sign::Consuming]),
        _ => only(Sign::ZooKeeperClientOutage),
    };
    if outage.is_brief() && outage.work != Work::ZooKeeper {
        signs.insert(Sign::BriefOutage);
    }
    if matches!(outage.symptom, Symptom::Fails | Symptom::Exited) {
        signs.insert(Sign::Rejected);
    }
    signs
}

/// Adds the signs of what happened to the cluster up to and during the subject's period.
fn with_impact(mut signs: Signs, subject: Subject, run: &Run) -> Signs {
    let impact = &run.impact;
    let period = subject.period(run);

    for outage in impact.quorum_outages.iter().filter(|outage| outage.period.overlaps(period)) {
        for voters in [&outage.voters, &outage.longest_phase.voters] {
            signs.insert(if voters.could_elect { Sign::NoLeader } else { Sign::NoMajority });
        }
    }
    let end = period.to.unwrap_or(run.end());
    for failure in impact.node_failures.iter().filter(|failure| failure.at <= end) {
        signs.insert(Sign::NodeFailure);
        if failure.is_startup {
            signs.insert(Sign::FailedStart);
        }
    }

    // Nothing that happens to brokers and partitions affects a quorum.
    if matches!(subject, Subject::Incident(Kind::QuorumOutage, _)) {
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
