//! File names and small file operations for a log directory. Every operation can be retried after
//! `WouldBlock`.

use bytes::Bytes;
use kafka_wire::id::{Offset, TopicPartition};
use machine::{DiskError, Rng};

use crate::event::BrokerContext;

/// The suffix of a deleted replica's directory.
const DELETE_DIR_SUFFIX: &str = "-delete";
/// The suffix of a deleted file.
pub(super) const DELETED_FILE_SUFFIX: &str = ".deleted";
pub(super) const LEADER_EPOCH_CHECKPOINT: &str = "leader-epoch-checkpoint";
/// The file that holds the topic id (KIP-516).
pub(super) const PARTITION_METADATA: &str = "partition.metadata";
/// Not a Kafka file. Records how many bytes of the partition's pre-existing data the replica has.
pub(super) const OLD_BYTES_FILE: &str = "old-bytes";
/// The marker file that a clean shutdown leaves behind.
pub(super) const CLEAN_SHUTDOWN_FILE: &str = ".kafka_cleanshutdown";
/// Marks the directory of a deleted replica until all files have been moved into it. Kafka renames
/// the whole directory; here its files are renamed one by one.
pub(super) const UNFINISHED_RENAME_FILE: &str = ".unfinished";

const MAX_FILE_NAME_LENGTH: usize = 255;

/// Builds a path such as `DIR/00000000000000001024.log`.
pub(super) fn segment_path(dir: &str, base: Offset, extension: &str) -> String {
    [dir, "/", &base.file_name_prefix(), ".", extension].concat()
}

/// Parses the base offset and extension from a segment file name.
pub(super) fn parse_segment_file(name: &str) -> Option<(Offset, &str)> {
    let (digits, extension) = name.split_once('.')?;
    let is_number = digits.len() == 20 && digits.bytes().all(|digit| digit.is_ascii_digit());
    let base = is_number.then(|| digits.parse().ok()).flatten()?;
    Some((Offset(base), extension))
}

/// Parses a log directory name of the form `topic-partition`.
pub(super) fn parse_log_dir(name: &str) -> Option<TopicPartition> {
    // The metadata log belongs to the Raft client.
    if name == "__cluster_metadata-0" {
        return None;
    }
    name.parse().ok()
}

/// Parses a deleted log's directory name, which has the form `topic-partition.<32 hex
/// digits>-delete`.
pub(super) fn parse_deleted_log_dir(name: &str) -> Option<TopicPartition> {
    let (name, unique) = name.strip_suffix(DELETE_DIR_SUFFIX)?.rsplit_once('.')?;
    let is_unique = unique.len() == 32 && unique.bytes().all(|digit| digit.is_ascii_hexdigit());
    is_unique.then(|| parse_log_dir(name)).flatten()
}

/// A new name for the directory of a deleted replica, with a random UUID (`Log.logDeleteDirName`).
pub(super) fn log_delete_dir_name(of: &TopicPartition, rng: &mut Rng) -> String {
    let high = rng.next_u64() & !0xf000 | 0x4000;
    let low = rng.next_u64() & !(0xc << 60) | 0x8 << 60;
    let suffix = format!("-{}.{high:016x}{low:016x}{DELETE_DIR_SUFFIX}", of.partition);
    let topic = &of.topic[..of.topic.len().min(MAX_FILE_NAME_LENGTH - suffix.len())];
    format!("{topic}{suffix}")
}

/// A file operation whose result no caller waits for.
#[derive(Clone, Debug)]
pub(super) enum FileOperation {
    Rename {
        from: String,
        to: String,
    },
    Remove(String),
    /// Creates or replaces a file with this content.
    WriteProducerSnapshot(String, Bytes),
}

impl FileOperation {
    pub fn run(&self, cx: &mut BrokerContext<'_>) -> Result<(), DiskError> {
        ignore_not_found(match self {
            Self::Rename { from, to } => cx.disk().rename(from, to),
            Self::Remove(path) => cx.disk().remove(path),
            Self::WriteProducerSnapshot(path, content) => {
                create_empty_file(path, cx).and_then(|()| cx.disk().append(path, content))
            }
        })
    }
}

/// For removals and renames: treats a missing file as success.
pub(super) fn ignore_not_found(result: Result<(), DiskError>) -> Result<(), DiskError> {
    match result {
        Err(DiskError::NotFound) => Ok(()),
        result => result,
    }
}

/// Creates an empty file, or truncates an existing one.
pub(super) fn create_empty_file(path: &str, cx: &mut BrokerContext<'_>) -> Result<(), DiskError> {
    match cx.disk().truncate(path, 0) {
        Err(DiskError::NotFound) => cx.disk().append(path, &[]),
        result => result,
    }
}

/// The content of a small file; empty if it does not exist or is corrupt.
pub(super) fn read_whole_file(
    path: &str,
    cx: &mut BrokerContext<'_>,
) -> Result<Option<Bytes>, DiskError> {
    let read = cx
        .disk()
        .len(path)
        .and_then(|length| cx.disk().read(path, 0, usize::try_from(length).unwrap_or(usize::MAX)));
    match read {
        Err(DiskError::NotFound | DiskError::Corrupt) => Ok(None),
        read => read.map(Some),
    }
}

/// The files and directories in a directory; empty if it does not exist.
pub(super) fn list_dir(path: &str, cx: &mut BrokerContext<'_>) -> Result<Vec<String>, DiskError> {
    match cx.disk().list(path) {
        Err(DiskError::NotFound) => Ok(Vec::new()),
        names => names,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_names_round_trip() {
        assert_eq!(parse_segment_file("00000000000000001024.log"), Some((Offset(1024), "log")));
        assert_eq!(parse_segment_file("1024.log"), None);
        let deleted = parse_segment_file("00000000000000001024.log.deleted");
        assert_eq!(deleted, Some((Offset(1024), "log.deleted")));
        assert_eq!(parse_log_dir("a-b-12"), Some(TopicPartition::new("a-b", 12)));
        assert_eq!(parse_log_dir("a-"), None);
        let mut rng = Rng::for_key(1, "n", 0, machine::RngKey { component: 0, purpose: "names" });
        let name = log_delete_dir_name(&TopicPartition::new("a-b", 12), &mut rng);
        assert_eq!(parse_deleted_log_dir(&name), Some(TopicPartition::new("a-b", 12)));
        assert_eq!(parse_log_dir(&name), None);
    }
}
