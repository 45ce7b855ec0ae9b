//! Follows the segment files of a log while a real server writes, truncates and deletes them.

use std::fs::{self, File};
use std::io::{Read, Seek, SeekFrom};
use std::path::PathBuf;

use bytes::Bytes;
use kafka_wire::id::Offset;
use kraft::raft::EncodedBatch;

pub struct LogTail {
    dir: PathBuf,
    last: Option<LastBatch>,
    end: Option<Offset>,
}

/// The last batch that was read.
struct LastBatch {
    /// The base offset of its segment.
    segment: Offset,
    position: u64,
    bytes: Bytes,
}

impl LogTail {
    pub fn new(dir: PathBuf) -> Self {
        Self { dir, last: None, end: None }
    }

    /// The log end offset at the last poll; `None` if there was no segment.
    pub fn end(&self) -> Option<Offset> {
        self.end
    }

    /// Returns the complete batches written since the last poll. If the most recently read batch
    /// has disappeared, returns the whole log again. Each batch therefore replaces everything
    /// previously read from its offset onwards.
    pub fn poll(&mut self) -> Vec<EncodedBatch> {
        let segments = self.segments();
        let mut batches = Vec::new();
        let mut rest = self.rest_of_last_segment();
        if rest.is_none() {
            self.last = None;
            self.end = None;
        }

        let current = self.last.as_ref().map(|last| last.segment);
        for segment in segments.into_iter().filter(|segment| Some(*segment) >= current) {
            let (mut position, mut bytes) = match rest.take() {
                Some(rest) => rest,
                None => (0, self.read(segment, 0)),
            };
            // An empty segment ends at its base offset.
            self.end = self.end.max(Some(segment));
            while let Some(batch) = EncodedBatch::split_from(&mut bytes) {
                self.last = Some(LastBatch { segment, position, bytes: batch.bytes.clone() });
                self.end = Some(batch.header.next_offset());
                position += batch.bytes.len() as u64;
                batches.push(batch);
            }
        }
        batches
    }

    /// The position and bytes after the last batch read; `None` if that batch no longer exists.
    fn rest_of_last_segment(&self) -> Option<(u64, Bytes)> {
        let last = self.last.as_ref()?;
        let bytes = self.read(last.segment, last.position);
        if !bytes.starts_with(&last.bytes) {
            return None;
        }
        Some((last.position + last.bytes.len() as u64, bytes.slice(last.bytes.len()..)))
    }

    /// The base offsets of the segments, in ascending order.
    fn segments(&self) -> Vec<Offset> {
        let Ok(entries) = fs::read_dir(&self.dir) else { return Vec::new() };
        let mut segments = Vec::new();
        for entry in entries.flatten() {
            if let Some(stem) = entry.file_name().to_string_lossy().strip_suffix(".log")
                && let Ok(base) = stem.parse()
            {
                segments.push(Offset(base));
            }
        }
        segments.sort_unstable();
        segments
    }

    /// Reads a segment from `position`. A file that was just deleted reads as empty.
    fn read(&self, segment: Offset, position: u64) -> Bytes {
        let mut bytes = Vec::new();
        if let Ok(mut file) = File::open(self.dir.join(format!("{:020}.log", segment.0))) {
            let _ = file.seek(SeekFrom::Start(position)).and_then(|_| file.read_to_end(&mut bytes));
        }
        bytes.into()
    }
}

#[cfg(test)]
mod tests {
    use kafka_wire::id::LeaderEpoch;
    use kafka_wire::record_batch::{Record, build_batch};

    use super::*;

    fn batch(offset: i64, epoch: i32) -> Vec<u8> {
        let built = build_batch(&[Record { timestamp: 0, key: None, value: None }]);
        EncodedBatch::at(built, Offset(offset), LeaderEpoch(epoch)).bytes.into()
    }

    #[test]
    fn follows_appends_rolls_and_a_truncation_that_keeps_the_size() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let mut tail = LogTail::new(dir.path().to_owned());
        let mut write = |segment: i64, batches: &[Vec<u8>]| {
            let path = dir.path().join(format!("{segment:020}.log"));
            fs::write(path, batches.concat()).expect("the segment is writable");
            let found = tail
                .poll()
                .into_iter()
                .map(|batch| (batch.header.base_offset.0, batch.end().epoch.0));
            (found.collect::<Vec<_>>(), tail.end().map(|end| end.0))
        };
        let half = batch(1, 1)[..30].to_vec();
        assert_eq!(write(0, &[batch(0, 1), half]), (vec![(0, 1)], Some(1)));
        assert_eq!(write(0, &[batch(0, 1), batch(1, 1)]), (vec![(1, 1)], Some(2)));
        assert_eq!(write(0, &[batch(0, 1), batch(1, 2)]), (vec![(0, 1), (1, 2)], Some(2)));
        assert_eq!(write(2, &[]), (vec![], Some(2)));
        assert_eq!(write(2, &[batch(2, 2)]), (vec![(2, 2)], Some(3)));
    }
}
