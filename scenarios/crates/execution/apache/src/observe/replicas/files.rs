//! Reads the files of a log directory.

use bytes::Bytes;
use kafka_wire::id::{Offset, TopicPartition, Uuid};
use kafka_wire::record_batch::{RECORD_BATCH_OVERHEAD, RecordBatchHeader};
use machine::DiskContents;

pub const METADATA_TOPIC: &str = "__cluster_metadata";
/// Marks the copy of a replica that is being moved to another directory (KIP-113).
pub const FUTURE_SUFFIX: &str = "-future";
pub const HIGH_WATERMARKS: &str = "replication-offset-checkpoint";
pub const RECOVERY_POINTS: &str = "recovery-point-offset-checkpoint";
pub const LOG_START_OFFSETS: &str = "log-start-offset-checkpoint";

/// The base offset in the name of a segment file.
pub fn segment_base(name: &str) -> Option<Offset> {
    name.strip_suffix(".log")?.parse().ok().map(Offset)
}

pub fn segment_path(dir: &str, base: Offset) -> String {
    format!("{dir}/{}.log", base.file_name_prefix())
}

/// The base offsets of a partition's segments, in ascending order.
pub fn segments(disk: &dyn DiskContents, dir: &str) -> Vec<Offset> {
    disk.entries(dir).iter().filter_map(|name| segment_base(name)).collect()
}

/// The batch headers of a segment, up to the first one that is malformed.
pub fn headers(disk: &dyn DiskContents, path: &str) -> Vec<RecordBatchHeader> {
    let mut headers = Vec::new();
    let mut position = 0;
    while let Some(bytes) = disk.bytes(path, position, RECORD_BATCH_OVERHEAD)
        && let Ok(header) = RecordBatchHeader::read(&bytes)
    {
        position += header.size as u64;
        headers.push(header);
    }
    headers
}

/// The offset at which the last segment ends, or `None` if there is no segment.
pub fn log_end(disk: &dyn DiskContents, dir: &str) -> Option<Offset> {
    let base = segments(disk, dir).pop()?;
    Some(headers(disk, &segment_path(dir, base)).last().map_or(base, |last| last.next_offset()))
}

/// The entries of an offset checkpoint. Empty if there is no such file.
pub fn checkpoint(disk: &dyn DiskContents, path: &str) -> Vec<(TopicPartition, Offset)> {
    let bytes = read(disk, path).unwrap_or_default();
    String::from_utf8_lossy(&bytes).lines().filter_map(checkpoint_entry).collect()
}

/// Parses `TOPIC PARTITION OFFSET`. Returns `None` for the lines with the version and the count.
fn checkpoint_entry(line: &str) -> Option<(TopicPartition, Offset)> {
    let mut words = line.split(' ');
    let partition = TopicPartition::new(words.next()?, words.next()?.parse().ok()?);
    Some((partition, Offset(words.next()?.parse().ok()?)))
}

pub fn topic_id(disk: &dyn DiskContents, dir: &str) -> Option<Uuid> {
    let bytes = read(disk, &format!("{dir}/partition.metadata"))?;
    Uuid::parse(str::from_utf8(&bytes).ok()?.split_once("topic_id:")?.1.trim())
}

fn read(disk: &dyn DiskContents, path: &str) -> Option<Bytes> {
    disk.bytes(path, 0, usize::try_from(disk.file_len(path)?).ok()?)
}
