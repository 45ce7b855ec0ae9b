//! Finds offsets that are missing between the segments of a recovered log. The history describes a
//! replica by its first and last offset, so the other invariants cannot see them.

use std::collections::BTreeSet;

use history::{JvmFailure, JvmSymptom, NodeEvent, RealEvent};
use kafka_wire::id::{Offset, TopicPartition};
use machine::DiskContents;
use process::Activity;

use super::files;
use crate::observe::observer::Observed;

/// Follows the segments of one node, across its restarts.
#[derive(Default)]
pub struct MissingOffsets {
    /// The base and end offsets of the segments after which Kafka itself may have left a gap.
    before_intended_gaps: BTreeSet<(TopicPartition, Offset, Offset)>,
}

impl MissingOffsets {
    pub fn on_activity(&mut self, activity: &Activity, disk: &dyn DiskContents) {
        self.before_intended_gaps.extend(match activity {
            Activity::Created { path } => rolled_before_gap(path, disk),
            Activity::Renamed { to, .. } => compacted(to, disk),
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
            if first > last || self.before_intended_gaps.contains(&(partition.clone(), base, end)) {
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
}

/// The predecessor of a new segment, if the roll skips offsets. A follower does that when it copies
/// a compacted log.
fn rolled_before_gap(
    new_path: &str,
    disk: &dyn DiskContents,
) -> Option<(TopicPartition, Offset, Offset)> {
    let (dir, name) = new_path.rsplit_once('/')?;
    let new_base = files::segment_base(name)?;
    let base = files::segments(disk, dir).into_iter().rfind(|base| *base < new_base)?;
    let end = segment_end(&files::segment_path(dir, base), base, disk)?;
    if end >= new_base {
        return None;
    }
    Some((partition_of(dir)?, base, end))
}

/// The segment that the cleaner has completed, if `path` is its swap file.
fn compacted(path: &str, disk: &dyn DiskContents) -> Option<(TopicPartition, Offset, Offset)> {
    let (dir, name) = path.strip_suffix(".swap")?.rsplit_once('/')?;
    let base = files::segment_base(name)?;
    Some((partition_of(dir)?, base, segment_end(path, base, disk)?))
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
