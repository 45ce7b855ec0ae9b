//! States the impact of one run, with one row for each fact or group of similar facts.

use std::cmp::Reverse;
use std::time::Duration;

use report::impact::{
    ACKS_ONE_LOSS, CommitOutage, NodeFailure, PartitionOutage, PartitionState, Stall, StallKind,
};
use report::rule::Rule;
use report::run::{
    AllowedMetadataLoss, ClientSummary, InconclusiveKind, Outage, ReaderSummary, Run, Work,
};
use report::style::{first_names, format_length, format_seconds, group_digits};
use report::subject::{NOTABLE, Subject};
use report::time::Micros;

use crate::incidents::{
    NAMES_MAX, SIMULTANEOUS, client_outage, distinct, how_long_at_most, lock_handover,
    missed_commits, names, quorum_outage, stall_text,
};
use crate::rows::{Row, how_long};

/// An unacknowledged record up to this age, in µs, is considered to be still in flight.
const IN_FLIGHT_MICROS: u64 = 1_000_000;

/// A row with a time. If there are too many, those with the lowest rank are kept, and then the
/// longest.
struct ImpactFact {
    at: Duration,
    length: Duration,
    text: String,
    rank: Rank,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    /// One of the run's leading subjects.
    Leading,
    Lasting,
    Other,
    Detail,
}

/// The impact in chronological order, followed by the totals.
pub fn impact_rows(run: &Run) -> Vec<Row> {
    main_impact_rows(run, usize::MAX).0
}

/// Like [`impact_rows`], but at most `limit` rows have a time. Also returns how many were omitted.
pub(crate) fn main_impact_rows(run: &Run, limit: usize) -> (Vec<Row>, usize) {
    let mut facts = ImpactFacts { run, leading: run.leading_subjects(), all: Vec::new() };
    facts.quorums();
    facts.node_failures();
    facts.client_outages();
    facts.partitions();
    facts.commits();
    facts.stalls();
    facts.operations_and_sessions();

    // The index keeps simultaneous facts in the order from cause to effect.
    let mut all: Vec<_> = facts.all.into_iter().enumerate().collect();
    // Rank and length decide which facts are shown, and time decides their order.
    all.sort_by_key(|(_, fact)| (fact.rank, Reverse(fact.length)));
    let omitted = all.split_off(all.len().min(limit)).len();
    all.sort_by_key(|(index, fact)| (fact.at, *index));
    let mut rows: Vec<Row> = all.into_iter().map(|(_, fact)| Row::at(fact.at, fact.text)).collect();

    if !run.impact.separate_ensembles.is_empty() {
        let ensembles = run.impact.separate_ensembles.iter().map(|servers| servers.join(", "));
        let ensembles = Vec::from_iter(ensembles).join("] [");
        let text = format!("the ZooKeeper servers do not form one ensemble: [{ensembles}]");
        rows.insert(0, Row::new("", text));
    }

    if let Some(text) = records(run) {
        rows.push(Row::new("records", text));
    }
    if let Some(text) = run.impact.unknown_loss_text() {
        rows.push(Row::new("", text));
    }
    match &run.metadata_loss {
        Some(loss) if loss.at.is_some() => rows.push(Row::new("", metadata_loss(loss))),
        _ if run.impact.lost_metadata && !run.impact.metadata_has_intact_copy => {
            rows.push(Row::new("", "committed metadata was lost".to_owned()));
        }
        _ => {}
    }
    if let Some(text) = margin(run) {
        rows.push(Row::new("margin", text));
    }
    (rows, omitted)
}

struct ImpactFacts<'r> {
    run: &'r Run,
    leading: Vec<Subject>,
    all: Vec<ImpactFact>,
}

impl ImpactFacts<'_> {
    /// Adds a row about these subjects.
    fn add(&mut self, subjects: &[Subject], rank: Rank, text: String) {
        assert!(!subjects.is_empty(), "a row takes its time from its subjects");
        let periods: Vec<_> = subjects.iter().map(|subject| subject.period(self.run)).collect();
        let at = periods.iter().map(|period| period.from).min().unwrap_or_default();
        let rank = if subjects.iter().any(|subject| self.leading.contains(subject)) {
            Rank::Leading
        } else if rank == Rank::Other && periods.iter().any(|period| period.to.is_none()) {
            Rank::Lasting
        } else {
            rank
        };
        let length =
            periods.iter().map(|period| period.length(self.run.end())).max().unwrap_or_default();
        self.all.push(ImpactFact { at, length, text, rank });
    }

    fn quorums(&mut self) {
        let impact = &self.run.impact;
        for (index, outage) in impact.quorum_outages.iter().enumerate() {
            let rank = if outage.voters.could_elect { Rank::Detail } else { Rank::Other };
            let mut text = quorum_outage(outage);
            let has_two_quorums = self.run.kafka_version.is_some() && !outage.serves_kafka;
            if has_two_quorums || !impact.separate_ensembles.is_empty() {
                text = format!("{}: {text}", first_names(&outage.voters.nodes, NAMES_MAX));
            }
            self.add(&[Subject::QuorumOutage(index)], rank, text);
        }
        for (index, period) in impact.controller_outages.iter().enumerate() {
            let text =
                format!("no controller {}, so no partition could fail over", how_long(*period));
            self.add(&[Subject::ControllerOutage(index)], Rank::Other, text);
        }
    }

    fn node_failures(&mut self) {
        let failures = &self.run.impact.node_failures;
        for group in groups(failures, are_similar_failures) {
            let first = &failures[group[0]];
            let last = failures[group[group.len() - 1]].at;
            let nodes = names(group.iter().map(|index| failures[*index].node.clone()));
            let verb = if first.is_startup { "failed to start" } else { "exited" };
            let times = match group.iter().map(|index| failures[*index].count).sum::<u64>() {
                count if count == group.len() as u64 && last >= first.at + NOTABLE => {
                    format!(" (the last at {})", format_length(last))
                }
                count if count == group.len() as u64 => String::new(),
                count => format!(" ({count} times in all)"),
            };
            let is_same = group.iter().all(|index| failures[*index].error == first.error);
            let whose = if is_same { String::new() } else { format!("; {}", first.node) };

            let subjects: Vec<_> = group.into_iter().map(Subject::NodeFailure).collect();
            let text = format!("{nodes} {verb}{times}{whose}: {}", first.error);
            self.add(&subjects, Rank::Lasting, text);
        }
    }

    fn client_outages(&mut self) {
        let run = self.run;
        let outages = &run.impact.outages;
        for group in groups(outages, are_similar_client_outages) {
            let members: Vec<&Outage> = group.iter().map(|index| &outages[*index]).collect();
            let rank = if members[0].is_rejected {
                Rank::Lasting
            } else if members.iter().all(|outage| outage.is_brief()) {
                Rank::Detail
            } else {
                Rank::Other
            };
            let subjects: Vec<_> = group.into_iter().map(Subject::Outage).collect();
            self.add(&subjects, rank, client_outage(&members));
        }
    }

    fn partitions(&mut self) {
        let outages = &self.run.impact.partitions;
        for group in groups(outages, are_similar_partition_outages) {
            let members = group.iter().map(|index| &outages[*index]);
            let (internal, of_users): (Vec<_>, Vec<_>) =
                members.clone().partition(|outage| outage.partition.starts_with("__"));
            // Internal partitions are named only if no others are affected.
            let shown = if of_users.is_empty() { &internal } else { &of_users };
            let mut partitions = names(shown.iter().map(|outage| outage.partition.clone()));
            if !of_users.is_empty() && !internal.is_empty() {
                partitions += &format!(" (and {} internal)", internal.len());
            }

            let state = match outages[group[0]].state {
                PartitionState::Offline => "had no working leader",
                _ => "had fewer in-sync replicas than min.insync.replicas",
            };
            let mut periods = members.map(PartitionOutage::period);
            let length = how_long_at_most(periods.clone());
            let is_short = periods.all(|period| period.length(self.run.end()) < SIMULTANEOUS);
            let rank = if of_users.is_empty() || is_short { Rank::Detail } else { Rank::Other };

            let subjects: Vec<_> = group.iter().copied().map(Subject::Partition).collect();
            self.add(&subjects, rank, format!("{partitions} {state} {length}"));
        }
    }

    fn commits(&mut self) {
        let outages = &self.run.impact.commit_outages;
        for group in groups(outages, are_similar_commit_outages) {
            let members = distinct(group.iter().map(|index| outages[*index].member.clone()));
            let times = match group.len() {
                count if count == members.len() => String::new(),
                count => format!(" ({count} times in all)"),
            };
            let text = format!(
                "{} of group {} {} {}{times}",
                first_names(&members, NAMES_MAX),
                outages[group[0]].group,
                missed_commits(&outages[group[0]]),
                how_long_at_most(group.iter().map(|index| outages[*index].period)),
            );
            let subjects: Vec<_> = group.into_iter().map(Subject::CommitOutage).collect();
            let is_long = subjects.iter().any(|subject| self.run.outlasts_client_outages(*subject));
            self.add(&subjects, if is_long { Rank::Other } else { Rank::Detail }, text);
        }
    }

    fn stalls(&mut self) {
        let stalls = &self.run.impact.stalls;
        for group in groups(stalls, are_similar_stalls) {
            let members: Vec<&Stall> = group.iter().map(|index| &stalls[*index]).collect();
            let length = how_long_at_most(members.iter().map(|stall| stall.period));
            let subjects: Vec<_> = group.into_iter().map(Subject::Stall).collect();
            self.add(&subjects, Rank::Other, format!("{} {length}", stall_text(&members)));
        }
    }

    fn operations_and_sessions(&mut self) {
        let impact = &self.run.impact;
        for (index, operation) in impact.failed_operations.iter().enumerate() {
            let result = match &operation.error {
                Some(error) => format!("failed: {error}"),
                None => "had not finished by the end".to_owned(),
            };
            let text = format!("{} {result}", operation.action);
            self.add(&[Subject::FailedOperation(index)], Rank::Lasting, text);
        }

        for (index, handover) in impact.lock_handovers.iter().enumerate() {
            let subject = if handover.has_two_holders() {
                Subject::SharedLock(index)
            } else {
                Subject::LockHandover(index)
            };
            self.add(&[subject], Rank::Other, lock_handover(handover));
        }

        let sessions = &impact.expired_sessions;
        for group in groups(sessions, |a, b| b.at - a.at < SIMULTANEOUS) {
            let nodes = names(group.iter().map(|index| sessions[*index].node.clone()));
            let noun = if group.len() == 1 { "session" } else { "sessions" };
            let mut text = format!("the {noun} of {nodes} expired");
            let last = sessions[group[group.len() - 1]].at;
            if last >= sessions[group[0]].at + NOTABLE {
                text += &format!(", the last at {}", format_length(last));
            }
            self.all.push(ImpactFact {
                at: sessions[group[0]].at,
                length: Duration::ZERO,
                text,
                rank: Rank::Other,
            });
        }
    }
}

fn are_similar_failures(first: &NodeFailure, later: &NodeFailure) -> bool {
    first.is_startup == later.is_startup
        && first.has_error(&later.error)
        && later.at - first.at < SIMULTANEOUS
}

fn are_similar_client_outages(first: &Outage, later: &Outage) -> bool {
    // A ZooKeeper client's session and its requests are interrupted together.
    let has_same_symptom = first.symptom == later.symptom || first.work == Work::ZooKeeper;
    has_same_symptom
        && first.work == later.work
        && first.to.is_none() == later.to.is_none()
        && first.is_rejected == later.is_rejected
        && first.longest_stretch.is_some() == later.longest_stretch.is_some()
        && first.is_closing == later.is_closing
        && later.from - first.from < SIMULTANEOUS
}

fn are_similar_partition_outages(first: &PartitionOutage, later: &PartitionOutage) -> bool {
    first.state == later.state
        && first.to.is_none() == later.to.is_none()
        && later.from - first.from < SIMULTANEOUS
}

fn are_similar_commit_outages(first: &CommitOutage, later: &CommitOutage) -> bool {
    first.group == later.group && first.period.to.is_none() == later.period.to.is_none()
}

fn are_similar_stalls(first: &Stall, later: &Stall) -> bool {
    first.kind == later.kind
        && first.period.to.is_none() == later.period.to.is_none()
        && later.period.from - first.period.from < SIMULTANEOUS
        && (first.kind != StallKind::Replica || first.name == later.name)
}

/// Groups the indices of items that are sorted by time. An item joins the first group whose first
/// item is similar.
fn groups<T>(items: &[T], is_similar: impl Fn(&T, &T) -> bool) -> Vec<Vec<usize>> {
    let mut groups: Vec<Vec<usize>> = Vec::new();
    for (index, item) in items.iter().enumerate() {
        match groups.iter_mut().find(|group| is_similar(&items[group[0]], item)) {
            Some(group) => group.push(index),
            None => groups.push(vec![index]),
        }
    }
    groups
}

/// The record accounting of all producers and consumers; `None` if there was nothing to count.
fn records(run: &Run) -> Option<String> {
    let acknowledged = client_total(run, |client| client.acknowledged);
    let mut parts = missing_records(run);
    if acknowledged == 0 && parts.is_empty() {
        return None;
    }

    let impact = &run.impact;
    let has_loss = !impact.lost.is_empty()
        || !impact.never_stored.is_empty()
        || !impact.lost_old_data.is_empty()
        || impact.unknown_loss_text().is_some()
        || impact.lost_metadata;
    // Only the read-back finds a loss in remote storage.
    let mut reasons = run.inconclusive_reasons.iter();
    let is_unread = reasons.any(|reason| reason.kind == InconclusiveKind::ReadBackFailed);
    // After a violation, nothing reads the logs back.
    if !has_loss
        && !is_unread
        && run.main_violation().is_none_or(|violation| violation.is_about_outages())
    {
        let none = if impact.duplicated == 0 && !run.has_guests {
            "none lost or duplicated"
        } else {
            "none lost"
        };
        parts.insert(0, none.to_owned());
    }
    let whose = if run.has_guests { " to built-in clients" } else { "" };
    parts.insert(0, format!("{} acknowledged{whose}", group_digits(acknowledged)));
    Some(parts.join(", "))
}

/// How many more failures the cluster could have taken.
pub fn margin(run: &Run) -> Option<String> {
    let margin = &run.impact.margin;
    let mut whole = "quorum";
    let mut parts = Vec::new();
    if let Some(count) = margin.voters {
        parts.push(how_many_more(count, "voter"));
    }
    // Without a quorum, no ISR can shrink, so spare replicas would not have helped.
    let has_lost_quorum = run.impact.quorum_outages.iter().any(|outage| !outage.voters.could_elect);
    if let Some(count) = margin.in_sync_replicas
        && !has_lost_quorum
    {
        whole = "cluster";
        parts.push(how_many_more(count, "in-sync replica"));
    }

    if parts.is_empty() {
        return None;
    }
    Some(format!("at worst, the {whole} could lose {}", parts.join(" and ")))
}

fn how_many_more(count: usize, noun: &str) -> String {
    match count {
        0 => format!("no further {noun}"),
        1 => format!("1 more {noun}"),
        count => format!("{count} more {noun}s"),
    }
}

/// Formats an allowed metadata loss: `metadata: lost at 26.549 s (loss allowed by rule
/// external-damage)`.
pub(crate) fn metadata_loss(loss: &AllowedMetadataLoss) -> String {
    let lost =
        loss.at.map_or("not lost".to_owned(), |at| format!("lost at {}", format_seconds(at)));
    let mut text = format!("metadata: {lost} (loss allowed by rule external-damage)");
    if !loss.exempted_invariants.is_empty() {
        text.push_str(&format!("; exempted invariants: {}", Rule::join(&loss.exempted_invariants)));
    }
    text
}

pub(crate) fn reader_name(reader: &ReaderSummary) -> String {
    format!("{} {}", if reader.is_group { "group" } else { "consumer" }, reader.name)
}

/// Lists the records that were not delivered exactly once, regardless of the verdict: `5 expired in
/// the producer`.
fn missing_records(run: &Run) -> Vec<String> {
    let impact = &run.impact;
    let mut parts = Vec::new();
    for loss in &impact.lost {
        let is_allowed =
            run.losses.iter().any(|allowed| allowed.topic == loss.topic && allowed.records > 0);
        let is_denied = !loss.is_internal
            && run
                .violations
                .iter()
                .any(|violation| violation.is_expectation() && !violation.is_about_outages());
        let allowed = if is_allowed && !is_denied { ", allowed by the scenario" } else { "" };
        let records = group_digits(loss.records);
        parts.push(format!("{records} LOST from {} ({}{allowed})", loss.topic, loss.cause));
    }

    let counts = [
        (impact.reappeared, "of them back under a later leader"),
        (
            unnoticed_acknowledgements(run),
            "of them with an acknowledgement that reached no producer",
        ),
        (impact.never_stored.values().sum(), "sent with acks=0 and never stored"),
        (impact.duplicated, "duplicated"),
        (client_total(run, |client| client.rejected), "rejected"),
        (client_total(run, |client| client.expired), "expired in the producer"),
        (client_total(run, |client| client.given_up - client.expired), "abandoned by the producer"),
        (client_total(run, |client| client.stranded), "unacknowledged when the producer exited"),
        (client_total(run, overdue_records), "still pending in the producer"),
        (
            run.readers.iter().map(|reader| reader.unnoticed).sum(),
            "unread in new partitions that consumers have not discovered",
        ),
    ];
    let counts = counts.into_iter().filter(|(count, _)| *count > 0);
    parts.extend(counts.map(|(count, what)| format!("{} {what}", group_digits(count))));

    parts.extend(impact.lost_old_data_text());
    parts.extend(of_readers(run, "skipped by", |reader| reader.skipped));
    parts.extend(of_readers(run, "redelivered to", |reader| reader.redelivered));
    parts
}

/// Sums a count over the Kafka clients.
fn client_total(run: &Run, count: fn(&ClientSummary) -> u64) -> u64 {
    run.clients.iter().filter(|client| client.counts_records).map(count).sum()
}

/// The lost records that a leader acknowledged only after their producer had stopped waiting. The
/// responses that an application receives are not counted, so its runs have none.
pub(crate) fn unnoticed_acknowledgements(run: &Run) -> u64 {
    let is_uncommitted = run.impact.data_losses().all(|loss| loss.cause == ACKS_ONE_LOSS);
    if run.application.is_some() || run.has_guests || !is_uncommitted {
        return 0;
    }
    run.impact.lost_records().saturating_sub(run.clients.iter().map(|client| client.lost).sum())
}

fn overdue_records(client: &ClientSummary) -> u64 {
    if client.oldest_waiting.micros() > IN_FLIGHT_MICROS { client.waiting } else { 0 }
}

/// Sums a count over the readers: `5 skipped by group billing`. Returns `None` for zero.
fn of_readers(run: &Run, what: &str, count: fn(&ReaderSummary) -> u64) -> Option<String> {
    let readers: Vec<_> = run.readers.iter().filter(|reader| count(reader) > 0).collect();
    let who = match readers[..] {
        [] => return None,
        [reader] if reader.offsets_expired => {
            format!("{}, whose offsets expired", reader_name(reader))
        }
        [reader] => reader_name(reader),
        _ => format!("{} consumers or groups", readers.len()),
    };
    Some(format!("{} {what} {who}", group_digits(readers.into_iter().map(count).sum())))
}
