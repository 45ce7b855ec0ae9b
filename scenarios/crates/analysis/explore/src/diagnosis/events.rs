//! Chooses the few events of a run's timeline that show best what happened to a subject. The
//! choice is a heuristic, but every event is one that a node reported.

use std::time::Duration;

use report::diagnosis::{Diagnosis, ObservedEvent, Subject};
use report::impact::StallKind;
use report::incident::{IncidentKind as Kind, IncidentSubject};
use report::run::{Run, Symptom, Work};
use report::run_data;
use report::subject::NOTABLE;
use report::time::{Micros, duration};
use report::timeline::{Aspect, TimelineEntry, TimelineKind};

/// The maximum number of node events for one subject.
const EVENTS_MAX: usize = 3;
/// Events within this many µs count as simultaneous.
pub(super) const SAME_MOMENT: u64 = 100_000;

/// Which event of a type is shown. An event is passed over if one with its message has been chosen.
#[derive(Clone, Copy)]
enum Pick {
    First(Aspect),
    Last(Aspect),
}

/// The events for a subject, most informative first.
fn picks(subject: Subject, run: &Run) -> &'static [Pick] {
    use Aspect::*;
    use Pick::{First, Last};
    const PARTITION: &[Pick] = &[
        First(Error),
        First(UncleanElection),
        Last(LogsRecovered),
        Last(SessionExpired),
        First(CannotConnect),
        Last(LeaderChanged),
        First(IsrBlocked),
        First(IsrChanged),
        Last(ControllerElected),
        First(ClientRejected),
    ];
    const GROUP: &[Pick] = &[
        First(Error),
        First(MemberLost),
        Last(PartitionsAssigned),
        First(RebalanceStarted),
        First(CannotConnect),
        First(SessionExpired),
        Last(LeaderChanged),
    ];
    // The first reason is often only that the leader has gone. The second says why no other lasts.
    const QUORUM: &[Pick] = &[
        First(Error),
        First(CannotConnect),
        First(QuorumLost),
        Last(QuorumElected),
        First(QuorumLost),
        First(SnapshotSent),
        First(VotesRequested),
    ];
    const NODE: &[Pick] = &[
        First(Error),
        Last(LogsRecovered),
        First(Error),
        First(ClientRejected),
        First(CannotConnect),
        First(FollowerDropped),
        Last(SnapshotSent),
        First(QuorumLost),
        First(SessionExpired),
        First(PeerUnavailable),
    ];

    match subject {
        Subject::Incident(kind @ (Kind::Outage | Kind::Slowness), index) => {
            let outage = run.impact.client_period(kind, index);
            match (outage.work, outage.symptom) {
                (Work::ZooKeeper, _) => &[
                    First(Error),
                    First(ClientRejected),
                    First(CannotConnect),
                    First(QuorumLost),
                    Last(QuorumElected),
                    First(SessionExpired),
                ],
                (_, Symptom::NotInGroup | Symptom::NoMemberReads) => GROUP,
                (_, Symptom::ReadsLate) if outage.group.is_some() => GROUP,
                _ => PARTITION,
            }
        }
        Subject::Incident(Kind::Stall, index) => match run.impact.stalls[index].kind {
            StallKind::Replica => &[First(Error), First(CannotConnect), First(PeerUnavailable)],
            kind if kind.is_node() => NODE,
            StallKind::Roll => &[Last(Waiting)],
            _ => &[Last(Waiting), First(Error), First(CannotConnect)],
        },
        Subject::Incident(Kind::QuorumOutage, _) => QUORUM,
        Subject::Incident(Kind::ControllerOutage, _) => &[
            First(ClientRejected),
            First(CannotConnect),
            First(SessionExpired),
            Last(ControllerElected),
        ],
        Subject::Incident(Kind::LockHandover | Kind::SharedLock, _) => {
            &[First(LockReleased), Last(SessionExpired)]
        }
        Subject::ExpiredSessions => {
            &[First(SessionExpired), First(QuorumLost), First(Disconnected)]
        }
        Subject::SeparateEnsembles => &[First(QuorumElected)],
        Subject::LostRecords => &[
            First(UncleanElection),
            First(Truncated),
            First(LeaderChanged),
            First(IsrChanged),
            First(Error),
        ],
        Subject::SkippedRecords => &[First(Deleted), Last(OffsetReset), First(Truncated)],
        Subject::DuplicatedRecords => &[First(LeaderChanged)],
        Subject::RedeliveredRecords => {
            &[First(Deleted), First(MemberLost), Last(PartitionsAssigned)]
        }
        Subject::Incident(Kind::CommitOutage, _) => &[First(Error), First(MemberLost)],
        Subject::Incident(Kind::NodeFailure | Kind::FailedOperation, _) => {
            &[First(Error), First(CannotConnect), First(PeerUnavailable)]
        }
        _ => PARTITION,
    }
}

/// The chosen events and the step that ended the fault, in order.
pub(super) fn of(diagnosis: &Diagnosis, run: &Run) -> Vec<ObservedEvent> {
    let mut events = Vec::new();
    for index in indices(diagnosis, run) {
        let entry = &run_data::timeline(run)[index];
        let node = if entry.is_event() { Some(entry.node.clone()) } else { None };
        events.push(ObservedEvent {
            at: duration(entry.at),
            node,
            message: entry.message.to_string(),
        });
    }
    events
}

/// Like [`of`], as sorted indices into the timeline.
pub(super) fn indices(diagnosis: &Diagnosis, run: &Run) -> Vec<usize> {
    let timeline = run_data::timeline(run);
    if diagnosis.subject.violation(run).is_some() {
        let mut found = diagnosis.chain.clone();
        found.retain(|index| {
            timeline[*index].aspect.is_some() && !is_first_election(&timeline[*index], run)
        });
        return found.split_off(found.len().saturating_sub(EVENTS_MAX));
    }

    let period = diagnosis.subject.period(run);
    let causes = diagnosis.steps().into_iter().map(|index| run.steps[index].at);
    let from = causes.min().unwrap_or(period.from.saturating_sub(NOTABLE));
    // What an earlier process reported says nothing about an exit or a replica's stall.
    let from = match diagnosis.subject {
        Subject::Incident(Kind::NodeFailure, index) => {
            let node = &run.impact.node_failures[index].node;
            let last =
                run.steps.iter().rfind(|step| step.at <= period.from && step.nodes.contains(node));
            last.map_or(from, |step| step.at.max(from))
        }
        Subject::Incident(Kind::Stall, index)
            if run.impact.stalls[index].kind == StallKind::Replica =>
        {
            period.from.saturating_sub(NOTABLE)
        }
        _ => from,
    };
    let to = period.to.unwrap_or(Duration::MAX);

    let mut window = Vec::new();
    for (index, entry) in timeline.iter().enumerate() {
        // A wrong address is reported only once, which may be long before it does any harm.
        let is_wrong_address =
            entry.aspect == Some(Aspect::CannotConnect) && diagnosis.steps().is_empty();
        let at = duration(entry.at);
        if (from <= at || is_wrong_address) && at <= to && concerns(entry, diagnosis.subject, run) {
            window.push(index);
        }
    }

    let mut found: Vec<usize> = Vec::new();
    for pick in picks(diagnosis.subject, run) {
        found.extend(choose(*pick, &window, &found, timeline));
    }
    found.truncate(EVENTS_MAX);

    // The last later step on a causing node, such as a restart, may be what ended the period.
    if period.to.is_some_and(|to| to > period.from) {
        let during = window.iter().filter(|index| duration(timeline[**index].at) > period.from);
        found.extend(during.rev().find(|index| follows_cause(&timeline[**index], diagnosis, run)));
    }
    found.sort_unstable();
    found
}

fn choose(
    pick: Pick,
    window: &[usize],
    chosen: &[usize],
    timeline: &[TimelineEntry],
) -> Option<usize> {
    let (Pick::First(aspect) | Pick::Last(aspect)) = pick;
    let mut chosen = chosen.iter().map(|index| &timeline[*index]);
    let mut matching = window.iter().copied().filter(|index| {
        let entry = &timeline[*index];
        entry.aspect == Some(aspect) && chosen.clone().all(|other| other.message != entry.message)
    });
    let index = match pick {
        Pick::First(_) => matching.next()?,
        Pick::Last(_) => matching.next_back()?,
    };
    if aspect != Aspect::IsrChanged {
        return Some(index);
    }

    // The controller removes dead replicas one by one, and a change of leader states the ISR too.
    let last = matching.rfind(|other| is_same_change(&timeline[*other], &timeline[index]));
    if chosen.any(|other| is_same_change(other, &timeline[index])) {
        return None;
    }
    Some(last.unwrap_or(index))
}

fn is_same_change(entry: &TimelineEntry, other: &TimelineEntry) -> bool {
    entry.partition == other.partition && entry.at.abs_diff(other.at) < SAME_MOMENT
}

/// Every cluster starts with an election, which explains nothing unless it was slow.
fn is_first_election(entry: &TimelineEntry, run: &Run) -> bool {
    let at = duration(entry.at);
    entry.aspect == Some(Aspect::QuorumElected)
        && run.impact.quorum_outages.iter().all(|outage| at < outage.period.from)
        && run.steps.iter().all(|step| at < step.at)
}

/// Whether an entry may be about the nodes and partitions that the subject involves.
fn concerns(entry: &TimelineEntry, subject: Subject, run: &Run) -> bool {
    let impact = &run.impact;
    if subject != Subject::SeparateEnsembles && is_first_election(entry, run) {
        return false;
    }
    let Some(partition) = &entry.partition else {
        return !entry.is_event() || concerns_nodes(entry, subject, run);
    };
    match subject {
        Subject::Incident(kind @ (Kind::Outage | Kind::Slowness), index)
            if let Some(first) = impact.client_period(kind, index).partitions.first() =>
        {
            first == partition
        }
        Subject::Incident(Kind::Stall, index) => {
            entry.may_concern(impact.stalls[index].partition.as_deref())
        }
        Subject::Incident(Kind::QuorumOutage, _) => false,
        _ if let Some(incident) = subject.incident(run)
            && let IncidentSubject::Partition(name) = incident.subject =>
        {
            name == partition
        }
        Subject::LostRecords if impact.lost_records() > 0 => {
            let topic = partition.rsplit_once('-').map(|(topic, _)| topic);
            impact.data_losses().any(|loss| Some(loss.topic.as_str()) == topic)
        }
        // The names of internal topics start with two underscores.
        _ => !partition.starts_with("__"),
    }
}

fn concerns_nodes(entry: &TimelineEntry, subject: Subject, run: &Run) -> bool {
    let impact = &run.impact;
    match subject {
        Subject::Incident(Kind::QuorumOutage, index) => {
            impact.quorum_outages[index].voters.nodes.contains(&entry.node)
        }
        _ if entry.aspect == Some(Aspect::ControllerElected) => {
            impact.controller_outages.iter().any(|outage| outage.overlaps(subject.period(run)))
        }
        Subject::Incident(Kind::NodeFailure, index) => {
            entry.node == impact.node_failures[index].node
        }
        Subject::Incident(Kind::Stall, index) if impact.stalls[index].kind.is_node() => {
            let name = &impact.stalls[index].name;
            // That others cannot connect to a stalled node is an effect.
            entry.node == *name
                || entry.aspect == Some(Aspect::ClientRejected)
                || entry.peer.as_ref() == Some(name)
                    && entry.aspect != Some(Aspect::PeerUnavailable)
        }
        Subject::Incident(Kind::Stall, index) if entry.aspect == Some(Aspect::Waiting) => {
            let stall = &impact.stalls[index];
            // A rolling restart's entries carry its step id instead of a node, and have no logger.
            entry.node == stall.name || stall.kind == StallKind::Migration && entry.logger.is_some()
        }
        Subject::Incident(Kind::Outage, index) if entry.aspect == Some(Aspect::SessionExpired) => {
            let outage = &impact.outages[index];
            if outage.work == Work::ZooKeeper {
                return entry.peer.as_ref() == Some(&outage.client);
            }
            // The session of a process that has since been replaced has no owner.
            entry.peer.is_some() || outage.from <= duration(entry.at)
        }
        _ => true,
    }
}

/// Whether an entry is another, later step on a node of a causing step, such as its restart.
fn follows_cause(entry: &TimelineEntry, diagnosis: &Diagnosis, run: &Run) -> bool {
    let causes: Vec<_> = diagnosis.steps().into_iter().map(|index| &run.steps[index]).collect();
    entry.kind == TimelineKind::Fault
        && causes.iter().all(|cause| cause.at.micros() < entry.at && cause.id != entry.node)
        && causes.iter().any(|cause| entry.targets.iter().any(|node| cause.nodes.contains(node)))
}
