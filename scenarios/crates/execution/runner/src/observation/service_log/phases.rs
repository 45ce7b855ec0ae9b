//! Asks at every tick why each waiting client cannot proceed, and divides its outages into phases
//! by the answers.

use history::Service;
use machine::{Duration, Instant, SortedMap};
use report::condition::{Condition, Phase};
use report::time::{Period, duration};
use world::NodeId;

use super::obstacles::Question;
use crate::deploy::Deployment;

/// Most waits end sooner, and need no answer.
const WAIT_MIN: Duration = Duration::from_millis(200);
/// A client may wait for thousands of partitions. Those that it has waited for longest suffice.
const ASKED_MAX: usize = 4;

/// What a client waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Awaited {
    /// An index into the history's partitions, or `None` if the wait concerns no partition.
    Work(Option<usize>),
    OffsetCommit,
}

/// The consecutive ticks at which a chain held.
#[derive(Debug)]
struct Sighting {
    first: Instant,
    last: Instant,
    chain: Vec<Condition>,
}

#[derive(Debug, Default)]
pub(super) struct PhaseLog {
    sightings: SortedMap<NodeId, SortedMap<Awaited, Vec<Sighting>>>,
    sampled_at: Instant,
}

impl PhaseLog {
    /// `late_commits` are the group members with an overdue commit, each with its due time.
    pub fn sample(
        &mut self,
        now: Instant,
        deployment: &Deployment,
        late_commits: impl Iterator<Item = (NodeId, Instant)>,
    ) {
        let history = &deployment.history;
        for &client in &deployment.clients {
            let mut waits = history.open_waits(client, Service::Operations);
            waits.extend(history.open_waits(client, Service::Session));
            waits.retain(|wait| wait.length(now) > wait.configured + WAIT_MIN);
            waits.sort_by_key(|wait| (wait.from, wait.partition));
            for wait in waits.iter().take(ASKED_MAX) {
                let question = Question { deployment, client, waited: wait.length(now) };
                self.note(client, Awaited::Work(wait.partition), question.why(wait), now);
            }
        }
        for (client, due) in late_commits {
            let question = Question { deployment, client, waited: now.duration_since(due) };
            self.note(client, Awaited::OffsetCommit, question.why_no_group_coordinator(), now);
        }
        self.sampled_at = now;
    }

    fn note(&mut self, client: NodeId, what: Awaited, chain: Option<Vec<Condition>>, now: Instant) {
        let Some(chain) = chain else { return };
        let all = self.sightings.entry(client).or_default().entry(what).or_default();
        match all.last_mut() {
            // An older wait for the same partition has been answered already.
            Some(seen) if seen.last == now => {}
            Some(seen) if seen.last == self.sampled_at && seen.chain == chain => seen.last = now,
            _ => all.push(Sighting { first: now, last: now, chain }),
        }
    }

    /// The phases of a client's outage: those of the wait that explains the most of it.
    pub fn of(
        &self,
        client: NodeId,
        outage: Period,
        concerns: impl Fn(Awaited) -> bool,
    ) -> Vec<Phase> {
        let Some(waits) = self.sightings.get(&client) else { return Vec::new() };
        let candidates = waits.iter().filter(|(what, _)| concerns(**what));
        let end = duration(self.sampled_at.as_micros());
        let explained = |phases: &Vec<Phase>| -> std::time::Duration {
            phases.iter().map(|phase| phase.period.length(end)).sum()
        };
        candidates
            .map(|(_, all)| self.within(all, outage))
            .max_by_key(explained)
            .unwrap_or_default()
    }

    /// A chain that was seen only once may have held for a moment, so it is left out.
    fn within(&self, all: &[Sighting], outage: Period) -> Vec<Phase> {
        let time = |at: Instant| duration(at.as_micros());
        let later = &all[all.partition_point(|seen| time(seen.last) <= outage.from)..];
        let during =
            later.iter().take_while(|seen| outage.to.is_none_or(|to| time(seen.first) < to));
        let phases = during.filter(|seen| seen.first < seen.last).map(|seen| {
            let last = (seen.last < self.sampled_at).then(|| time(seen.last));
            let to = last.into_iter().chain(outage.to).min();
            Phase::new(Period { from: time(seen.first).max(outage.from), to }, seen.chain.clone())
        });
        phases.collect()
    }
}
