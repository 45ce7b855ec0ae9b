//! Words each kind of incident.

use std::time::Duration;

use report::impact::{CommitOutage, LockHandover, QuorumKind, QuorumOutage, Stall, StallKind};
use report::run::{Outage, Symptom, Work};
use report::style::{first_names, format_length};
use report::time::Period;

use crate::rows::{how_long, length_text};

/// Similar facts that start within this time of each other share a row.
pub(crate) const SIMULTANEOUS: Duration = Duration::from_secs(5);
pub(crate) const NAMES_MAX: usize = 3;

/// A period starts only when a commit is due, and ends when the member rejoins, even without one.
pub(crate) fn missed_commits(outage: &CommitOutage) -> &'static str {
    if outage.period.to.is_some() { "had overdue offset commits" } else { "committed no offsets" }
}

/// Describes stalls of one kind, without their length.
pub(crate) fn stall_text(stalls: &[&Stall]) -> String {
    let who = names(stalls.iter().map(|stall| stall.name.clone()));
    let was = if stalls.iter().all(|stall| stall.name == stalls[0].name) { "was" } else { "were" };
    match stalls[0].kind {
        StallKind::QuorumMember => {
            format!("{who} {was} running but not in sync with the quorum's leader")
        }
        StallKind::Broker => format!("{who} {was} running but not among the live brokers"),
        StallKind::Startup => format!("{who} did not finish starting"),
        StallKind::Shutdown => format!("{who} {was} shutting down"),
        StallKind::Replica => {
            let mut partitions = Vec::from_iter(stalls.iter().flat_map(|stall| &stall.partition));
            // The list is cut short, so internal partitions go last.
            partitions.sort_by_key(|partition| partition.starts_with("__"));
            format!("{who} was running but not in the ISR of {}", first_names(&partitions, 2))
        }
        StallKind::Reassignment => format!("the reassignment of {who} was in progress"),
        StallKind::Deletion => format!("the deletion of {who} was in progress"),
        StallKind::Roll => format!("rolling restart `{who}` made no progress"),
        StallKind::Migration => "the migration to KRaft did not reach dual write".to_owned(),
        StallKind::DualWrite => "ZooKeeper lagged behind the KRaft controller's changes".to_owned(),
    }
}

pub(crate) fn distinct(all: impl Iterator<Item = String>) -> Vec<String> {
    let mut found = Vec::new();
    for name in all {
        if !found.contains(&name) {
            found.push(name);
        }
    }
    found
}

pub(crate) fn names(all: impl Iterator<Item = String>) -> String {
    let mut names = distinct(all);
    names.sort();
    first_names(&names, NAMES_MAX)
}

/// `for 9 s`, `for up to 9 s` or `until the end`.
pub(crate) fn how_long_at_most(periods: impl Iterator<Item = Period>) -> String {
    let mut lengths = Vec::new();
    for period in periods {
        let Some(to) = period.to else { return "until the end".to_owned() };
        lengths.push(to - period.from);
    }
    let longest = length_text(lengths.iter().copied().max().unwrap_or_default());
    let is_uniform = lengths.iter().all(|length| length_text(*length) == longest);
    format!("for {}{longest}", if is_uniform { "" } else { "up to " })
}

/// States how many voters were left, and what could not be done meanwhile.
pub fn quorum_outage(outage: &QuorumOutage) -> String {
    let QuorumOutage { kind, period, voters, worst_at, serves_kafka } = outage;
    let (length, all) = (how_long(*period), voters.configured);
    if voters.could_elect {
        let quorum = match kind {
            QuorumKind::ZooKeeper => "ZooKeeper had no leader",
            QuorumKind::KRaft => "the controller quorum had no established leader",
        };
        return match voters.up {
            _ if all == 1 => format!("{quorum} {length}, although its only voter was running"),
            up if up < all => format!("{quorum} {length}, with at least {up} of {all} voters up"),
            up => format!("{quorum} {length}, with {up} of {all} voters up"),
        };
    }

    let mut left = if voters.connected < voters.up {
        format!("down to {} of {all} connected voters", voters.connected)
    } else {
        format!("down to {} of {all} voters", voters.up)
    };
    if *worst_at >= period.from + SIMULTANEOUS {
        left += &format!(" at {}", format_length(*worst_at));
    }
    let needed = match voters.needed {
        Some(needed) => format!("{needed} needed"),
        None => "too few for the groups in zoo.cfg".to_owned(),
    };
    let blocked =
        if *serves_kafka { "no leader or topic could change" } else { "no write was possible" };
    let others = match &voters.non_voters[..] {
        [] => String::new(),
        nodes => format!(" ({} ran, but had no vote)", first_names(nodes, NAMES_MAX)),
    };
    format!("no quorum {length}: {left}{others}, {needed}; {blocked}")
}

/// Describes similar outages that start at about the same time.
pub(crate) fn client_outage(outages: &[&Outage]) -> String {
    let first = outages[0];
    let victims = distinct(outages.iter().map(|outage| outage.victim()));
    let who = match (victims.len(), first.work) {
        (1, _) => first.victim(),
        _ if first.symptom == Symptom::NoMemberReads => first_names(&victims, NAMES_MAX),
        (_, work) => {
            let noun = match work {
                Work::Produce => "producers",
                Work::Consume => "consumers",
                _ => "clients",
            };
            format!("{noun} {}", names(outages.iter().map(|outage| outage.client.clone())))
        }
    };

    let partitions = names(outages.iter().flat_map(|outage| outage.partitions.iter().cloned()));
    let place = if partitions.is_empty() { partitions } else { format!(" on {partitions}") };
    let absent = names(outages.iter().flat_map(|outage| outage.absent_members.iter().cloned()));
    let what = match first.symptom {
        _ if first.work == Work::ZooKeeper => "could not use ZooKeeper".to_owned(),
        _ if first.is_closing => "was closing".to_owned(),
        Symptom::Exited => "was down".to_owned(),
        Symptom::Fails => format!("had failed writes{place}"),
        Symptom::SendBlocks => "blocked in send()".to_owned(),
        Symptom::NotInGroup => "waited for an assignment".to_owned(),
        Symptom::NoMemberReads if absent.is_empty() => format!("had no reader{place}"),
        Symptom::NoMemberReads => {
            format!("had no reader{place}, after {absent} had stopped or paused,")
        }
        Symptom::NothingCommitted => "got no new records".to_owned(),
        Symptom::ReadsLate => format!("lagged{place}"),
        _ => format!("stalled{place}"),
    };

    let length = how_long_at_most(outages.iter().map(|outage| outage.period()));
    let errors = distinct(outages.iter().flat_map(|outage| outage.errors.iter().cloned()));
    let mut text = format!("{who} {what} {length}");
    let stretches: Option<Vec<_>> = outages.iter().map(|outage| outage.longest_stretch).collect();
    if let Some(longest) = stretches.and_then(|all| all.into_iter().max()) {
        text =
            format!("{who} {what} on and off {length}, at most {} at a time", length_text(longest));
    }

    if !errors.is_empty() {
        let more = if errors.len() > NAMES_MAX { ", …" } else { "" };
        text += &format!(" ({}{more})", errors[..errors.len().min(NAMES_MAX)].join(", "));
    }
    if first.is_rejected {
        text += ": NOT EXPECTED";
    }
    text
}

pub(crate) fn lock_handover(handover: &LockHandover) -> String {
    let LockHandover { path, holder, successor, period, released_at } = handover;
    let acquired_at = period.to.unwrap_or(period.from);
    if !handover.has_two_holders() {
        let length = length_text(acquired_at - period.from);
        return format!("lock {path} passed from {holder} to {successor} after {length}");
    }
    let overlap = how_long(Period { from: acquired_at, to: *released_at });
    format!("{successor} acquired lock {path} while {holder} relied on it: BOTH held it {overlap}")
}
