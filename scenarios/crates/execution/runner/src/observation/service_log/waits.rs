//! Breaks the waits of each client down by partition.

use history::outages::{self, WaitingPeriod};
use history::waits;
use history::{History, Service};
use machine::{Instant, SortedMap};
use report::impact::{ClientWaits, Wait};
use report::run::Symptom;
use report::time::{Period, duration};
use world::NodeId;

pub(super) fn of(client: NodeId, history: &History) -> ClientWaits {
    let mut by_partition: SortedMap<Option<usize>, Vec<waits::Wait>> = SortedMap::new();
    for wait in history.waits(client, Service::Operations) {
        by_partition.entry(wait.partition).or_default().push(wait);
    }

    let mut found = ClientWaits::default();
    for (partition, all) in by_partition {
        let mut merged = delays(&all, history);
        merged.extend(outages::episodes(all, history.now).iter().map(outage));
        match partition.map(|index| &history.kafka.partitions[index].name) {
            Some(name) => found.by_partition.entry(name.to_string()).or_default().extend(merged),
            None => found.other = merged,
        }
    }
    found
}

/// The waits that are no outages. `all` is ordered by end time.
fn delays(all: &[waits::Wait], history: &History) -> Vec<Wait> {
    let now = history.now;
    let mut kept: Vec<&waits::Wait> = Vec::new();
    for wait in all.iter().filter(|wait| !wait.is_excessive(now)) {
        // With a long `linger.ms`, every batch has a delay, but only the longest ones matter.
        while kept.pop_if(|earlier| earlier.length(now) <= wait.length(now)).is_some() {}
        kept.push(wait);
    }
    kept.iter().map(|wait| Wait::delay(period(wait.from, wait.to.map(|to| to.at)))).collect()
}

fn outage(outage: &WaitingPeriod) -> Wait {
    let mut breaks = Vec::new();
    let mut waited_until = outage.from;
    for wait in &outage.waits {
        if waited_until < wait.from {
            breaks.push(period(waited_until, Some(wait.from)));
        }
        waited_until = wait.to.map_or(Instant::NEVER, |to| to.at).max(waited_until);
    }

    let mut open = outage.waits.iter().filter(|wait| wait.to.is_none());
    Wait {
        period: period(outage.from, outage.to.map(|to| to.at)),
        is_outage: true,
        cannot_read: open.any(|wait| wait.symptom == Symptom::CannotRead),
        breaks,
    }
}

fn period(from: Instant, to: Option<Instant>) -> Period {
    Period { from: duration(from.as_micros()), to: to.map(|to| duration(to.as_micros())) }
}
