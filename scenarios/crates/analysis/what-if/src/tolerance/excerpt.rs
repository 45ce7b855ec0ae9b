//! Removes the placeholder topics and clients from the report of a scaled-down run. They only serve
//! to measure other cells, and their outages would read as the user's own.

use std::collections::BTreeMap;

use report::diagnosis::Subject;
use report::incident::IncidentKind;
use report::run::{Outage, Run};
use report::run_data;

/// Incidents are identified by their index, so removing one changes the subjects of the others.
#[derive(Default)]
struct Renumbering(BTreeMap<Subject, Option<Subject>>);

impl Renumbering {
    fn retain<T>(&mut self, kind: IncidentKind, all: &mut Vec<T>, is_kept: impl Fn(&T) -> bool) {
        for (index, incident) in std::mem::take(all).into_iter().enumerate() {
            let mut renumbered = None;
            if is_kept(&incident) {
                renumbered = Some(Subject::Incident(kind, all.len()));
                all.push(incident);
            }
            self.0.insert(Subject::Incident(kind, index), renumbered);
        }
    }

    /// Returns `None` if the subject was removed.
    fn apply(&self, subject: Subject) -> Option<Subject> {
        self.0.get(&subject).copied().unwrap_or(Some(subject))
    }
}

/// Keeps only these partitions and clients, with their incidents. The logs, the metrics and the
/// verdict still cover the whole run.
pub fn keep_only(run: &mut Run, partitions: &[String], clients: &[String]) {
    let impact = &mut run.impact;
    let is_kept = |outage: &Outage| clients.contains(&outage.client);
    let mut subjects = Renumbering::default();
    subjects.retain(IncidentKind::Outage, &mut impact.outages, is_kept);
    subjects.retain(IncidentKind::Slowness, &mut impact.slow_periods, is_kept);
    subjects.retain(IncidentKind::CommitOutage, &mut impact.commit_outages, |outage| {
        clients.contains(&outage.member)
    });
    subjects.retain(IncidentKind::Partition, &mut impact.partitions, |outage| {
        partitions.contains(&outage.partition)
    });
    subjects.retain(IncidentKind::Stall, &mut impact.stalls, |stall| {
        stall.partition.as_ref().is_none_or(|partition| partitions.contains(partition))
    });
    for (kind, operations) in [
        (IncidentKind::FailedOperation, &mut impact.failed_operations),
        (IncidentKind::BlockedOperation, &mut impact.blocked_operations),
    ] {
        subjects.retain(kind, operations, |operation| clients.contains(&operation.step));
    }

    let topics = partitions.iter().filter_map(|partition| partition.rsplit_once('-'));
    let lost_in_all_topics = impact.lost_records();
    impact.lost.retain(|loss| topics.clone().any(|(topic, _)| topic == loss.topic));
    impact.may_have_lost.retain(|partition| partitions.contains(partition));
    impact.phases = std::mem::take(&mut impact.phases)
        .into_iter()
        .filter_map(|(subject, phases)| Some((subjects.apply(subject)?, phases)))
        .collect();
    run.diagnoses.retain_mut(|diagnosis| {
        let Some(subject) = subjects.apply(diagnosis.subject) else { return false };
        diagnosis.subject = subject;
        true
    });

    run.clients.retain(|client| clients.contains(&client.id));
    let has_other_losses = run.impact.lost_records() < lost_in_all_topics;
    let Some(recording) = run_data::recording_mut(run) else { return };
    recording.clients.retain(|client| clients.contains(&client.name));
    let removed = recording.partitions.extract_if(.., |it| !partitions.contains(&it.name));
    let removed = Vec::from_iter(removed.map(|partition| partition.name));
    if has_other_losses {
        // At most one of the remaining partitions belongs to a user topic.
        let own = recording.partitions.iter().find(|partition| !partition.is_internal);
        recording.lost = own.map(|partition| partition.lost.clone()).unwrap_or_default();
    }
    for periods in [&mut run.exemptions, &mut run.exempt_periods] {
        periods.retain(|period| period.subject.as_ref().is_none_or(|it| !removed.contains(it)));
    }
}
