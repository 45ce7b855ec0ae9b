//! Chooses the events that lead from the causes of a diagnosis to its effect.

use std::time::Duration;

use history::waits::INTERRUPTION_MIN;
use report::diagnosis::{Diagnosis, Subject};
use report::recording;
use report::run::{Outage, Run};
use report::time::Micros;
use report::timeline::{TimelineEntry, TimelineKind};

/// The maximum number of events that are looked at, and of those that are told.
const SEARCHED_MAX: usize = 40;
const TOLD_MAX: usize = 7;

/// Events of one node with the same rule within this time in µs are told once.
const SAME_MOMENT: u64 = 100_000;

/// Indices into the timeline, in order: the causing steps, the events, and the effect.
pub(super) fn of(diagnosis: &Diagnosis, run: &Run) -> Vec<usize> {
    let timeline = recording::timeline(run);
    let steps: Vec<_> = diagnosis.steps().into_iter().map(|index| &run.steps[index]).collect();
    let find = |kind, node: &str, at: Duration| {
        let at = at.micros();
        timeline.iter().position(|line| line.kind == kind && line.at == at && line.node == node)
    };
    let mut chain: Vec<_> =
        steps.iter().filter_map(|step| find(TimelineKind::Fault, &step.id, step.at)).collect();
    let first_cause_at = steps.iter().map(|step| step.at.micros()).min();

    let (events, until) = match diagnosis.subject {
        Subject::Violation(index) => {
            let violation = &run.violations[index];
            let entry = find(TimelineKind::Violation, &violation.check, violation.at);
            chain.extend(entry);
            let since = first_cause_at.unwrap_or(0);
            (
                entry.map(|entry| before(&timeline[entry], since, run)).unwrap_or_default(),
                violation.at,
            )
        }
        Subject::Outage(index) => {
            let outage = &run.impact.outages[index];
            let end = outage.to.and_then(|to| find(TimelineKind::Outage, &outage.operation, to));
            chain.extend(find(TimelineKind::Outage, &outage.operation, outage.from));
            chain.extend(end);
            (during(outage, end.map(|end| &timeline[end]), run), outage.to.unwrap_or(run.end()))
        }
    };
    chain.extend(events);

    // What was done later to the nodes of the causes may have ended it.
    let is_hit = |node: &String| steps.iter().any(|step| step.nodes.contains(node));
    let later = timeline.iter().enumerate().filter(|(_, line)| {
        first_cause_at.is_some_and(|at| at < line.at && line.at <= until.micros())
            && line.targets.iter().any(is_hit)
    });
    let mut told = Vec::new();
    for (index, line) in later {
        if told.len() < TOLD_MAX / 2 && !told.contains(&&line.message) {
            told.push(&line.message);
            chain.push(index);
        }
    }
    chain.sort_unstable();
    chain.dedup();
    chain
}

/// What ended an interruption, or else what the cluster did when it began.
fn during(outage: &Outage, end: Option<&TimelineEntry>, run: &Run) -> Vec<usize> {
    let since = outage.from.micros().saturating_sub(INTERRUPTION_MIN.as_micros());
    if let Some(end) = end.filter(|end| end.step > 0) {
        let events = before(end, since, run);
        if !events.is_empty() {
            return events;
        }
    }
    let partition = outage.partitions.first().map(String::as_str);
    let events = recording::timeline(run).iter().enumerate().filter(|(_, line)| {
        line.kind == TimelineKind::KeyEvent
            && (since..=outage.to.map_or(u64::MAX, Micros::micros)).contains(&line.at)
            && line.may_concern(partition)
    });
    let mut events = without_repetitions(events.map(|(index, _)| index).take(SEARCHED_MAX), run);
    events.truncate(TOLD_MAX);
    events
}

/// The last events on the way to an entry. What decided comes before what only followed.
fn before(entry: &TimelineEntry, since: u64, run: &Run) -> Vec<usize> {
    let timeline = recording::timeline(run);
    let partition = entry.partition.as_deref();
    let found = match entry.step {
        0 => timeline.lead_up(None, entry.at, partition, usize::MAX),
        step => timeline.lead_up(Some(step), entry.at, partition, SEARCHED_MAX),
    };
    let is_wanted = |index: &usize| {
        let line = &timeline[*index];
        line.at >= since
            && line.is_event()
            && (entry.step > 0 || line.kind == TimelineKind::KeyEvent)
    };
    let mut found: Vec<_> = found.into_iter().filter(is_wanted).collect();
    found.drain(..found.len().saturating_sub(SEARCHED_MAX));
    let mut events = without_repetitions(found.into_iter(), run);
    events.sort_by_key(|index| (timeline[*index].kind == TimelineKind::KeyEvent, *index));
    events.split_off(events.len().saturating_sub(TOLD_MAX))
}

fn without_repetitions(events: impl Iterator<Item = usize>, run: &Run) -> Vec<usize> {
    let mut told: Vec<usize> = Vec::new();
    for index in events {
        let line = &recording::timeline(run)[index];
        let is_same = |other: &TimelineEntry| {
            let has_same_rule = line.rule.is_some() && other.rule == line.rule;
            other.node == line.node
                && (other.message == line.message
                    || has_same_rule && line.at - other.at <= SAME_MOMENT)
        };
        if !told.iter().any(|other| is_same(&recording::timeline(run)[*other])) {
            told.push(index);
        }
    }
    told
}
