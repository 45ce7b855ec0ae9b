//! The single definition of an outage: time in which a client has work and makes no progress.
//!
//! Excessive waits that follow each other closely form an *episode*. Its outages are the parts in
//! which a partition, or the whole client, made no progress, or in which operations kept failing.
//! The rest of it is slowness.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use machine::{Duration, Instant};
use report::run::Symptom;

use crate::waits::{Moment, OUTAGE_MIN, Progress, Wait, WaitLog};

/// A wait that starts within this time after an episode belongs to it.
const STABLE_TIME: Duration = Duration::from_secs(5);

/// An episode or an outage of one client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WaitingPeriod {
    pub from: Instant,
    /// The end of the period, or `None` if it is ongoing.
    pub to: Option<Moment>,
    /// The waits that make up the period, ordered by start time.
    pub waits: Vec<Wait>,
}

impl WaitingPeriod {
    pub fn length(&self, now: Instant) -> Duration {
        self.end().min(now).duration_since(self.from)
    }

    fn end(&self) -> Instant {
        self.to.map_or(Instant::NEVER, |to| to.at)
    }

    /// The symptom that the application noticed: the most severe symptom that lasted at least half
    /// as long as the longest-lasting one. An exit is always reported.
    pub fn symptom(&self, now: Instant) -> Symptom {
        let mut times = BTreeMap::new();
        for wait in &self.waits {
            times.entry(wait.symptom).or_insert_with(|| self.time_with(wait.symptom, now));
        }
        let longest = times.values().copied().max().unwrap_or_default();

        // A member that waits for its assignment has only seen the end of its group's outage.
        let of_member = times.get(&Symptom::NotInGroup).copied().unwrap_or_default();
        if times.get(&Symptom::NoMemberReads).is_some_and(|time| *time > of_member + OUTAGE_MIN) {
            times.remove(&Symptom::NotInGroup);
        }
        let noticed = times.into_iter().find(|(symptom, time)| {
            *symptom == Symptom::Exited || time.saturating_mul(2) >= longest
        });
        noticed.expect("a period has at least one wait").0
    }

    /// How long the client had this symptom. Overlapping waits count once.
    fn time_with(&self, symptom: Symptom, now: Instant) -> Duration {
        let mut sum = Duration::ZERO;
        let mut counted_to = self.from;
        for wait in self.waits.iter().filter(|wait| wait.symptom == symptom) {
            let end = (wait.from + wait.length(now)).max(counted_to);
            sum = sum + end.duration_since(wait.from.max(counted_to));
            counted_to = end;
        }
        sum
    }

    fn is_excessive(&self, now: Instant) -> bool {
        let length = self.length(now);
        self.waits.iter().any(|wait| wait.symptom.is_failure() || length > wait.longest_normal())
    }

    /// The outages in this episode of the client that has `log`, ordered by start time. Outages in
    /// different partitions can overlap.
    pub fn outages(&self, log: &WaitLog, now: Instant) -> Vec<Self> {
        let mut by_partition: BTreeMap<Option<usize>, Vec<Wait>> = BTreeMap::new();
        for wait in without_overlaps(&self.waits) {
            by_partition.entry(wait.partition).or_default().push(wait);
            // A busy application makes progress in its partitions only.
            if wait.partition.is_some() && wait.symptom != Symptom::ReadsLate {
                by_partition.entry(None).or_default().push(wait);
            }
        }

        let never = Progress::default();
        let mut outages = Vec::new();
        for (partition, waits) in by_partition {
            let progress = log.progress(partition).unwrap_or(&never);
            outages.extend(without_progress(&waits, partition, progress, now));
        }
        outages.retain(|outage| outage.is_excessive(now));
        join_simultaneous(join_failures(outages), now)
    }
}

/// Merges one client's waits into episodes, in order.
pub fn episodes(waits: impl IntoIterator<Item = Wait>, now: Instant) -> Vec<WaitingPeriod> {
    merge(waits.into_iter().filter(|wait| wait.is_excessive(now)).collect(), STABLE_TIME)
}

/// Merges the waits that are less than `distance` apart.
fn merge(mut waits: Vec<Wait>, distance: Duration) -> Vec<WaitingPeriod> {
    waits.sort_by_key(|wait| wait.from);
    let mut all: Vec<WaitingPeriod> = Vec::new();
    for wait in waits {
        match all.last_mut() {
            Some(last) if last.to.is_none_or(|to| wait.from < to.at + distance) => {
                last.to = later(last.to, wait.to);
                last.waits.push(wait);
            }
            _ => all.push(WaitingPeriod { from: wait.from, to: wait.to, waits: vec![wait] }),
        }
    }
    all
}

fn later(end: Option<Moment>, other: Option<Moment>) -> Option<Moment> {
    Some(end?.max(other?))
}

/// Replaces the overlapping waits of a queue with one wait. Failures end at a progress, so they
/// are not joined with the failures that start there.
fn without_overlaps(waits: &[Wait]) -> Vec<Wait> {
    let mut waits = waits.to_vec();
    let kind = |wait: &Wait| (wait.partition, wait.symptom, wait.startup_delay);
    waits.sort_by_key(|wait| (kind(wait), wait.from));
    waits.dedup_by(|next, kept| {
        let overlaps = kind(next) == kind(kept) && next.from < kept.end();
        if overlaps {
            kept.to = later(kept.to, next.to);
        }
        overlaps
    });
    waits
}

/// The periods in which `waits` fall into the gaps of the progress in `partition`.
fn without_progress(
    waits: &[Wait],
    partition: Option<usize>,
    progress: &Progress,
    now: Instant,
) -> Vec<WaitingPeriod> {
    let mut by_gap: BTreeMap<Instant, Vec<Wait>> = BTreeMap::new();
    for wait in waits {
        let first = progress.gaps.partition_point(|(_, to)| to.at <= wait.from);
        let ended = progress.gaps[first..].iter().map(|(from, to)| (*from, Some(*to)));
        let ongoing = (progress.last_at < now).then_some((progress.last_at, None));

        let mut is_in_gap = false;
        for (from, to) in ended.chain(ongoing).take_while(|(from, _)| *from < wait.end()) {
            let to = to.into_iter().chain(wait.to).min();
            by_gap.entry(from).or_default().push(Wait { from: from.max(wait.from), to, ..*wait });
            is_in_gap = true;
        }
        // A failure is an outage even if the next success follows at once.
        if !is_in_gap && wait.symptom.is_failure() && wait.partition == partition {
            by_gap.entry(wait.from).or_default().push(*wait);
        }
    }
    by_gap.into_values().flat_map(|waits| merge(waits, OUTAGE_MIN)).collect()
}

/// A success does not end an outage if the next operation fails within [`STABLE_TIME`].
fn join_failures(outages: Vec<WaitingPeriod>) -> Vec<WaitingPeriod> {
    let (mut failing, others): (Vec<_>, Vec<_>) = outages
        .into_iter()
        .partition(|outage| outage.waits.iter().any(|wait| wait.symptom == Symptom::Fails));
    failing.sort_by_key(|outage| outage.from);
    failing.dedup_by(|next, kept| {
        let continues = kept.to.is_none_or(|to| next.from < to.at + STABLE_TIME);
        if continues {
            kept.to = later(kept.to, next.to);
            kept.waits.append(&mut next.waits);
        }
        continues
    });
    failing.extend(others);
    failing
}

/// Adds each outage to a longer one that covers it, give or take [`OUTAGE_MIN`]. The longer outage
/// keeps its times.
fn join_simultaneous(mut outages: Vec<WaitingPeriod>, now: Instant) -> Vec<WaitingPeriod> {
    outages.sort_by_key(|outage| Reverse((outage.length(now), outage.end())));
    // None of these covers another, so the one that starts last also ends last.
    let mut joined: BTreeMap<Instant, WaitingPeriod> = BTreeMap::new();
    for outage in outages {
        let latest_start = outage.end().min(outage.from + OUTAGE_MIN);
        match joined.range_mut(..=latest_start).next_back() {
            Some((_, longer))
                if longer.to.is_none_or(|to| {
                    (outage.from < to.at || outage.from == longer.from)
                        && outage.end() <= to.at + OUTAGE_MIN
                }) =>
            {
                longer.waits.extend(outage.waits);
            }
            _ => {
                joined.insert(outage.from, outage);
            }
        }
    }

    let mut outages = Vec::from_iter(joined.into_values());
    for outage in &mut outages {
        outage.waits.sort_by_key(|wait| wait.from);
    }
    outages
}
