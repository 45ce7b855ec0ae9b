//! Finds offsets that are missing between the segments of a recovered log. The history describes a
//! replica by its first and last offset, so the other invariants cannot see them.

use std::collections::BTreeSet;
use std::ops::Range;

use broker::event::RecoveredLog;
use cluster::LogDirs;
use history::{JvmFailure, JvmSymptom, NodeEvent, RealEvent};
use kafka_wire::id::{Offset, TopicPartition};
use machine::DiskContents;
use process::Activity;

use super::files;
use crate::observe::observer::Observed;

#[derive(Default)]
pub struct MissingOffsets {
    /// The partitions that any broker has begun to compact. Followers copy the resulting gaps.
    compacted: BTreeSet<TopicPartition>,
}

impl MissingOffsets {
    pub fn on_activity(&mut self, activity: &Activity) {
        if let Activity::Created { path } = activity
            && path.ends_with(".log.cleaned")
            && let Some(Ok(partition)) = path.rsplit('/').nth(1).map(str::parse)
        {
            self.compacted.insert(partition);
        }
    }

    pub fn check(&self, log: &RecoveredLog, dirs: &LogDirs, cx: &mut Observed<'_>) {
        let RecoveredLog { partition, start, .. } = log;
        if self.compacted.contains(partition) {
            return;
        }
        for dir in &dirs.data {
            let Some(gap) = first_gap(cx.disk, &format!("{dir}/{partition}"), *start) else {
                continue;
            };
            let (first, last) = (gap.start.0, gap.end.0 - 1);
            let message = format!(
                "{} has loaded {partition} without offsets {first} to {last}, and will not fetch \
                 them, because it has a later segment",
                cx.node
            );
            let identity = "between segments".to_owned();
            let failure = JvmFailure { symptom: JvmSymptom::LogGap, identity, message };
            cx.emit(NodeEvent::Real(RealEvent::Failed(failure.into())));
        }
    }
}

fn first_gap(disk: &dyn DiskContents, dir: &str, log_start: Offset) -> Option<Range<Offset>> {
    for pair in files::segments(disk, dir).windows(2) {
        let (base, next_base) = (pair[0], pair[1]);
        let path = files::segment_path(dir, base);
        let headers = files::headers(disk, &path);
        // The end of a corrupt segment is unknown.
        if disk.file_len(&path) != Some(headers.iter().map(|header| header.size as u64).sum()) {
            continue;
        }
        let end = headers.last().map_or(base, |last| last.next_offset()).max(log_start);
        if end < next_base {
            return Some(end..next_base);
        }
    }
    None
}
