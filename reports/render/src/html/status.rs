//! States what has gone wrong up to each time of a run, and who is affected at that time.

use std::collections::BTreeSet;

use locales::{Message, message};
use report::incident::IncidentKind;
use report::recording::Recording;
use report::rule::Rule;
use report::run::{Run, Violation};
use report::style::listed_names;
use report::time::Micros;

use super::findings::is_expectation;
use super::incidents::ShownIncident;

/// The number of operations that a status names before it counts the rest.
const NAMES_MAX: usize = 6;

/// Each status, with the time in µs from which it applies.
pub fn statuses(
    run: &Run,
    recording: &Recording,
    incidents: &[ShownIncident],
) -> Vec<(u64, Message)> {
    let lost = Vec::from_iter(recording.lost.changes(&recording.samples));
    let first_samples = recording.clients.iter().filter_map(|client| client.done.first_change());
    let first_served = first_samples.min().map(|sample| recording.samples[sample]);
    // There can be thousands of partitions, and the outages of their clients say what matters.
    let incidents = incidents.iter().filter(|incident| incident.kind != IncidentKind::Partition);
    let incidents = Vec::from_iter(incidents);

    let mut times = BTreeSet::from([0]);
    times.extend(first_served);
    times.extend(lost.chunk_by(|a, b| (a.1 > 0) == (b.1 > 0)).map(|alike| alike[0].0));
    times.extend(run.violations.iter().chain(&run.accepted).map(|it| it.at.micros()));
    times.extend(incidents.iter().flat_map(|it| [Some(it.from), it.to]).flatten());

    let mut statuses: Vec<(u64, Message)> = Vec::new();
    for time in times {
        let mut sentences = Vec::from_iter(failure(run, time));
        if recording.lost.at(&recording.samples, time) > 0 {
            sentences.push(message!("status-lost", "Acknowledged records were lost."));
        }
        let ongoing = Vec::from_iter(incidents.iter().copied().filter(|it| it.lasts_at(time)));
        sentences.extend(affected_clients(&ongoing));
        if sentences.is_empty() {
            let is_unserved =
                !recording.clients.is_empty() && first_served.is_none_or(|first| time < first);
            sentences.push(without_impact(&ongoing, is_unserved));
        }

        let status = Message::join(sentences, " ");
        if statuses.last().is_none_or(|(_, last)| *last != status) {
            statuses.push((time, status));
        }
    }
    statuses
}

/// The worst violation up to `time`, or else a known issue that the scenario accepts.
fn failure(run: &Run, time: u64) -> Option<Message> {
    let is_past = |violation: &&Violation| violation.at.micros() <= time;
    let violations = run.violations.iter().filter(is_past);
    match violations.min_by_key(|violation| is_expectation(violation.invariant)) {
        Some(violation) if violation.is_file_error() => {
            Some(message!("status-file-errors", "The cluster's files have errors."))
        }
        Some(violation) if is_expectation(violation.invariant) => {
            Some(message!("status-expectation", "An expectation was not met."))
        }
        Some(Violation { invariant: Rule::Guest | Rule::Panic, .. }) => {
            Some(message!("status-failed", "The run failed."))
        }
        Some(Violation { invariant, .. }) => {
            Some(message!("status-invariant", "The invariant {invariant} was violated."))
        }
        None => {
            let issue = run.accepted.iter().filter(is_past).find_map(|it| it.kind.known())?;
            let name = &issue.name;
            Some(message!("status-known-issue", "The known issue {name} occurred."))
        }
    }
}

fn affected_clients(ongoing: &[&ShownIncident]) -> Vec<Message> {
    let mut sentences = Vec::new();
    let of_kind = |kind| ongoing.iter().filter(move |incident| incident.kind == kind);
    if of_kind(IncidentKind::SharedLock).next().is_some() {
        sentences.push(message!("status-shared-lock", "Two clients hold the same lock."));
    }

    let operations = ongoing.iter().filter_map(|incident| incident.operation.as_deref());
    if let Some(names) = listed(operations) {
        sentences.push(message!("status-outage", "Outage: {@names}."));
    }
    let waiters = |kind| listed(of_kind(kind).filter_map(|it| Some(&*it.waiter.as_ref()?.1)));
    if let Some(names) = waiters(IncidentKind::StaleReads) {
        sentences.push(message!("status-stale-reads", "Stale reads: {@names}."));
    }
    if sentences.is_empty()
        && let Some(names) = waiters(IncidentKind::Slowness)
    {
        sentences.push(message!("status-slow", "Slow: {@names}."));
    }
    sentences
}

fn listed<'n>(names: impl Iterator<Item = &'n str>) -> Option<Message> {
    let names = Vec::from_iter(BTreeSet::from_iter(names));
    (!names.is_empty()).then(|| listed_names(&names, NAMES_MAX))
}

fn without_impact(ongoing: &[&ShownIncident], is_unserved: bool) -> Message {
    match ongoing.first() {
        _ if is_unserved => message!("status-unserved", "No client has been served yet."),
        Some(ShownIncident { label, .. }) => {
            message!("status-only-cluster", "No client has an outage so far: {@label}.")
        }
        None => message!("status-healthy", "No client has an outage."),
    }
}
