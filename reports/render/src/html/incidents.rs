//! The incidents of a run as the page lists them, each with the chains of conditions that were seen
//! while it lasted.

use std::cmp::Reverse;

use locales::{Message, message};
use report::condition::{Phase, SAMPLE_INTERVAL};
use report::impact::{Impact, PartitionState, QuorumKind, StallKind};
use report::incident::{Incident, IncidentKind, IncidentSubject};
use report::run::{Run, Symptom};
use report::run_data;
use report::subject::Subject;
use report::time::Micros;
use serde::Serialize;

/// The kinds of incidents, from the most harmful to the least.
const BY_HARM: [IncidentKind; 14] = [
    IncidentKind::SharedLock,
    IncidentKind::Outage,
    IncidentKind::CommitOutage,
    IncidentKind::QuorumOutage,
    IncidentKind::Partition,
    IncidentKind::NodeFailure,
    IncidentKind::ControllerOutage,
    IncidentKind::FailedOperation,
    IncidentKind::StaleReads,
    IncidentKind::Stall,
    IncidentKind::ExpiredSession,
    IncidentKind::Slowness,
    IncidentKind::BlockedOperation,
    IncidentKind::LockHandover,
];

/// An incident of the run. Times are in µs.
#[derive(Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS), ts(rename = "Incident"))]
pub struct ShownIncident {
    #[cfg_attr(feature = "typescript", ts(type = "string"))]
    pub kind: IncidentKind,
    /// `outage of p1`
    #[cfg_attr(feature = "typescript", ts(type = "Localizable"))]
    pub label: Message,
    /// The name of what it happened to; empty for the whole cluster.
    #[serde(skip)]
    pub subject: String,
    /// What waits, and its name; `None` if there is nothing to point at.
    pub waiter: Option<(Waiter, String)>,
    /// The operation of a client that is unavailable: `session(w1)`.
    #[serde(skip)]
    pub operation: Option<String>,
    pub from: u64,
    /// `None` if it lasts until the end of the run.
    pub to: Option<u64>,
    pub causes: Vec<Cause>,
}

/// What can be stuck. A quorum is named `zookeeper` or `kraft`.
#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
#[serde(rename_all = "lowercase")]
pub enum Waiter {
    Node,
    Group,
    Partition,
    Quorum,
}

/// A chain of conditions, each of which explains the one before it.
#[derive(Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Cause {
    /// The first and the last time at which the chain was seen.
    from: u64,
    last_seen: u64,
    /// The time of the next sample, which no longer showed the chain.
    until: u64,
    #[cfg_attr(feature = "typescript", ts(type = "Array<Localizable>"))]
    chain: Vec<Message>,
}

impl ShownIncident {
    pub fn lasts_at(&self, time: u64) -> bool {
        self.from <= time && self.to.is_none_or(|to| time < to)
    }
}

/// All incidents, ranked by harm: by kind, then those that never end, and then the longest.
pub fn incidents(run: &Run) -> Vec<ShownIncident> {
    let mut all = Vec::from_iter(run.impact.incidents());
    all.sort_by_key(|Incident { kind, period, .. }| {
        let rank = BY_HARM.iter().position(|ranked| ranked == kind);
        (rank, period.to.is_some(), Reverse(period.length(run.end())))
    });
    let shown = all.iter().map(|incident| ShownIncident {
        kind: incident.kind,
        label: label(incident, &run.impact),
        subject: subject_name(incident, &run.impact).to_owned(),
        waiter: waiter(incident, &run.impact).map(|(waiter, name)| (waiter, name.to_owned())),
        operation: incident
            .unavailable
            .clone()
            .filter(|_| incident.kind != IncidentKind::QuorumOutage),
        from: incident.period.from.micros(),
        to: incident.period.to.map(Micros::micros),
        causes: Subject::from(incident).phases(run).iter().map(|it| cause(it, run)).collect(),
    });
    shown.collect()
}

fn cause(phase: &Phase, run: &Run) -> Cause {
    let last_seen = phase.period.to.unwrap_or(run.end());
    Cause {
        from: phase.period.from.micros(),
        last_seen: last_seen.micros(),
        until: (last_seen + SAMPLE_INTERVAL).micros(),
        chain: phase.chain.iter().map(run_data::condition_message).collect(),
    }
}

fn waiter<'r>(incident: &Incident<'r>, impact: &'r Impact) -> Option<(Waiter, &'r str)> {
    Some(match (incident.kind, incident.subject) {
        (kind @ (IncidentKind::Outage | IncidentKind::Slowness), _) => {
            let outage = impact.client_period(kind, incident.index);
            match &outage.group {
                Some(group) if outage.symptom == Symptom::NoMemberReads => (Waiter::Group, group),
                _ => (Waiter::Node, &outage.client),
            }
        }
        (IncidentKind::CommitOutage, _) => {
            (Waiter::Node, &impact.commit_outages[incident.index].member)
        }
        (_, IncidentSubject::Node(name) | IncidentSubject::Client { id: name, .. }) => {
            (Waiter::Node, name)
        }
        // The run does not ask why an internal partition is unavailable.
        (_, IncidentSubject::Partition(name)) if !name.starts_with("__") => {
            (Waiter::Partition, name)
        }
        (IncidentKind::ControllerOutage, _)
        | (_, IncidentSubject::Quorum(QuorumKind::ZooKeeper)) => (Waiter::Quorum, "zookeeper"),
        (_, IncidentSubject::Quorum(QuorumKind::KRaft)) => (Waiter::Quorum, "kraft"),
        _ => return None,
    })
}

fn subject_name<'r>(incident: &Incident<'r>, impact: &'r Impact) -> &'r str {
    match incident.subject {
        IncidentSubject::Cluster | IncidentSubject::Quorum(_) => "",
        IncidentSubject::Topic(name)
        | IncidentSubject::Partition(name)
        | IncidentSubject::Lock(name)
        | IncidentSubject::Step(name) => name,
        _ => waiter(incident, impact).map_or("", |(_, name)| name),
    }
}

fn label(incident: &Incident<'_>, impact: &Impact) -> Message {
    let name = subject_name(incident, impact);
    match incident.kind {
        IncidentKind::QuorumOutage => match impact.quorum_outages[incident.index].kind {
            QuorumKind::ZooKeeper => message!("incident-zookeeper", "no ZooKeeper leader"),
            QuorumKind::KRaft => message!("incident-kraft", "no active controller"),
        },
        IncidentKind::ControllerOutage => message!("incident-controller", "no controller"),
        IncidentKind::NodeFailure => message!("incident-exit", "exit of {name}"),
        IncidentKind::Outage => message!("incident-outage", "outage of {name}"),
        IncidentKind::Slowness => message!("incident-slowness", "slowness of {name}"),
        IncidentKind::Partition => match impact.partitions[incident.index].state {
            PartitionState::Offline => message!("incident-offline", "{name} offline"),
            _ => message!("incident-under-min-isr", "{name} under min ISR"),
        },
        IncidentKind::CommitOutage => message!("incident-commits", "commit outage of {name}"),
        IncidentKind::Stall => stall_label(impact.stalls[incident.index].kind, name),
        IncidentKind::FailedOperation => message!("incident-failed", "failure of step {name}"),
        IncidentKind::BlockedOperation => message!("incident-blocked", "wait of step {name}"),
        IncidentKind::StaleReads => message!("incident-stale-reads", "stale reads of {name}"),
        IncidentKind::LockHandover => message!("incident-handover", "handover of {name}"),
        IncidentKind::SharedLock => message!("incident-shared-lock", "two holders of {name}"),
        IncidentKind::ExpiredSession => message!("incident-expiry", "expired session of {name}"),
    }
}

fn stall_label(kind: StallKind, name: &str) -> Message {
    match kind {
        StallKind::QuorumMember | StallKind::Broker | StallKind::Roll => {
            message!("incident-stall", "stall of {name}")
        }
        StallKind::Startup => message!("incident-startup", "long startup of {name}"),
        StallKind::Shutdown => message!("incident-shutdown", "long shutdown of {name}"),
        StallKind::Replica => message!("incident-replica", "stall of a replica of {name}"),
        StallKind::Reassignment => message!("incident-reassignment", "long reassignment of {name}"),
        StallKind::Deletion => message!("incident-deletion", "long deletion of {name}"),
        StallKind::Migration | StallKind::DualWrite => {
            message!("incident-migration", "stall of the migration")
        }
    }
}
