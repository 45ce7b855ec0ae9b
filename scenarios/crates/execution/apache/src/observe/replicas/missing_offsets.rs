//! Finds offsets that are missing between the segments of a recovered log. The history describes a
//! replica by its first and last offset, so the other invariants cannot see them.

use history::{JvmFailure, JvmSymptom, NodeEvent, RealEvent};
use kafka_wire::id::{Offset, TopicPartition};
use machine::DiskContents;
use process::Activity;

use super::files;
use crate::observe::observer::Observed;

/// Follows the segments of one node, across its restarts.
#[derive(Default)]
pub struct MissingOffsets {
    /// The gaps that Kafka itself has left.
    intended: Vec<Gap>,
}

/// The offsets between two neighbouring segments.
struct Gap {
    partition: TopicPartition,
    from: Offset,
    to: Offset,
}

impl MissingOffsets {
    pub fn on_activity(&mut self, activity: &Activity, disk: &dyn DiskContents) {
        self.intended.extend(match activity {
            Activity::Created { path } => skipped_by_roll(path, disk),
            Activity::Renamed { from, to } if from.ends_with(".swap") => compacted(to, disk),
            _ => None,
        });
    }

    /// Reports the first gap above `log_start` in a log that Kafka has just recovered.
    pub fn check(
        &self,
        log_dir: &str,
        partition: &TopicPartition,
        log_start: Offset,
        cx: &mut Observed<'_>,
    ) {
        let dir = format!("{log_dir}/{partition}");
        for pair in files::segments(cx.disk, &dir).windows(2) {
            let (base, next_base) = (pair[0], pair[1]);
            let Some(end) = segment_end(&files::segment_path(&dir, base), base, cx.disk) else {
                continue;
            };
            let (first, last) = (end.max(log_start).0, next_base.0 - 1);
            if first > last || self.is_intended(partition, end, next_base) {
                continue;
            }
            let message = format!(
                "{} has loaded {partition} without offsets {first} to {last}, and will not fetch \
                 them, because it has a later segment",
                cx.node
            );
            let identity = "between segments".to_owned();
            let failure = JvmFailure { symptom: JvmSymptom::LogGap, identity, message };
            return cx.emit(NodeEvent::Real(RealEvent::Failed(failure.into())));
        }
    }

    fn is_intended(&self, partition: &TopicPartition, from: Offset, to: Offset) -> bool {
        let mut gaps = self.intended.iter().filter(|gap| gap.partition == *partition);
        gaps.any(|gap| gap.from == from && to <= gap.to)
    }
}

/// The gap before a new segment. A follower skips offsets when it copies a compacted log.
fn skipped_by_roll(new_path: &str, disk: &dyn DiskContents) -> Option<Gap> {
    let (dir, name) = new_path.rsplit_once('/')?;
    let new_base = files::segment_base(name)?;
    let base = files::segments(disk, dir).into_iter().rfind(|base| *base < new_base)?;
    gap_between(dir, base, new_base, disk)
}

/// The gap after a segment that the cleaner has swapped in. The segments that it replaces are gone.
fn compacted(path: &str, disk: &dyn DiskContents) -> Option<Gap> {
    let (dir, name) = path.rsplit_once('/')?;
    let base = files::segment_base(name)?;
    let next_base = files::segments(disk, dir).into_iter().find(|next| *next > base)?;
    gap_between(dir, base, next_base, disk)
}

fn gap_between(dir: &str, base: Offset, next_base: Offset, disk: &dyn DiskContents) -> Option<Gap> {
    let end = segment_end(&files::segment_path(dir, base), base, disk)?;
    if end >= next_base {
        return None;
    }
    Some(Gap { partition: partition_of(dir)?, from: end, to: next_base })
}

/// Parses a path that ends in `TOPIC-N` or `TOPIC-N.ID-future`.
fn partition_of(dir: &str) -> Option<TopicPartition> {
    let (_, name) = dir.rsplit_once('/')?;
    match name.strip_suffix(files::FUTURE_SUFFIX) {
        Some(with_id) => with_id.rsplit_once('.')?.0.parse().ok(),
        None => name.parse().ok(),
    }
}

/// Returns `None` for a corrupt segment, whose end is unknown.
fn segment_end(path: &str, base: Offset, disk: &dyn DiskContents) -> Option<Offset> {
    let headers = files::headers(disk, path);
    let size = headers.iter().map(|header| header.size as u64).sum();
    if disk.file_len(path) != Some(size) {
        return None;
    }
    Some(headers.last().map_or(base, |last| last.next_offset()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observe::test_node::Files;

    #[test]
    fn a_gap_from_compaction_does_not_excuse_a_wider_one() {
        let cleaned = "/kafka/t-0/00000000000000000000.log";
        let next = "/kafka/t-0/00000000000000000010.log";
        let disk = Files([(cleaned, Vec::new()), (next, Vec::new())].into());
        let swap = Activity::Renamed { from: format!("{cleaned}.swap"), to: cleaned.into() };
        let mut missing = MissingOffsets::default();
        missing.on_activity(&swap, &disk);

        let partition = TopicPartition::new("t", 0);
        assert!(missing.is_intended(&partition, Offset(0), Offset(10)));
        assert!(!missing.is_intended(&partition, Offset(0), Offset(20)));
    }
}
