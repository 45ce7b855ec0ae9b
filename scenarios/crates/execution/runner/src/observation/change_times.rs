//! Dates the changes that a periodic sample finds. Samples are far apart while the cluster is idle,
//! but such a change leaves an entry in the timeline.

use std::collections::BTreeMap;

use history::KafkaState;
use history::kafka::ObservedPartition;
use machine::Instant;
use report::timeline::{Timeline, TimelineEntry, TimelineKind};

/// How much of the timeline the earlier samples have covered.
#[derive(Debug, Default)]
pub(crate) struct TimelineCursor(usize);

/// The timeline entries between two samples.
pub(crate) struct ChangeTimes<'t> {
    last_of_partitions: BTreeMap<&'t str, Instant>,
    steps: Vec<&'t TimelineEntry>,
    /// The time of the last entry, or else of the second sample.
    pub last: Instant,
}

impl TimelineCursor {
    pub fn advance<'t>(&mut self, timeline: &'t Timeline, now: Instant) -> ChangeTimes<'t> {
        let mut times =
            ChangeTimes { last_of_partitions: BTreeMap::new(), steps: Vec::new(), last: now };
        for entry in timeline[self.0..].iter().filter(|entry| entry.step > 0) {
            times.last = Instant::from_micros(entry.at);
            if entry.kind == TimelineKind::Fault {
                times.steps.push(entry);
            }
            if let Some(partition) = &entry.partition {
                times.last_of_partitions.insert(partition, times.last);
            }
        }
        self.0 = timeline.len();
        times
    }
}

impl ChangeTimes<'_> {
    /// The time of the last entry about a partition or of the first step on its leader, whichever
    /// is later.
    pub fn of(&self, partition: &ObservedPartition, kafka: &KafkaState) -> Instant {
        let last_entry_at =
            self.last_of_partitions.get(partition.name.to_string().as_str()).copied();
        let leader = partition.state.as_ref().and_then(|state| kafka.broker_by_id(state.leader));
        let step = leader.and_then(|leader| {
            self.steps.iter().find(|step| step.targets.contains(&kafka.broker(leader).name))
        });
        last_entry_at.max(step.map(|step| Instant::from_micros(step.at))).unwrap_or(self.last)
    }
}
