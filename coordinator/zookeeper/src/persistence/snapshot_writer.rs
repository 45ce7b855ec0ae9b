//! Writes a snapshot of the live tree in chunks. The snapshot may or may not include transactions
//! applied in the meantime; replaying the log corrects that.
//!
//! A snapshot that need not be synced is written to its final name, as in ZooKeeper: a crash leaves
//! a truncated file, which recovery skips. A snapshot that must be synced (after a leader's tree
//! was installed) is written to a temporary name, synced and renamed, as since ZOOKEEPER-2872, so
//! that it never replaces a valid snapshot before it is valid itself. Its directory is synced as
//! well.

use adler2::Adler32;
use bytes::Bytes;
use locales::phrase;

use super::data_paths::{CHUNK_LEN, DataPaths};
use super::disk_task::{OrPause, Pause, remove_file};
use super::file_snap;
use crate::data_tree::DataTree;
use crate::data_tree::snapshot::TreeSerializer;
use crate::event::Cx;
use crate::id::Zxid;

pub(super) struct SnapshotWriter {
    directory: String,
    path: String,
    /// The path being written: either `path` or a temporary name.
    temporary_path: String,
    serializer: TreeSerializer,
    sync_to_disk: bool,
    checksum: Adler32,
    stage: SnapshotPhase,
}

enum SnapshotPhase {
    /// Removes an older file with the same name.
    RemoveOld,
    /// Writes these bytes. The flag is true for the last chunk.
    Write(Bytes, bool),
    /// Serialises the next chunk of the tree.
    Read,
    Sync,
    Rename,
    SyncDirectory,
    Done,
}

impl SnapshotWriter {
    pub fn new(paths: &DataPaths, tree: &DataTree, sync_to_disk: bool) -> Self {
        let serializer = TreeSerializer::begin(tree);
        let path = paths.snapshot_path(serializer.zxid());
        let temporary_path = if sync_to_disk { format!("{path}.tmp") } else { path.clone() };
        let directory = paths.snap_dir.clone();
        let checksum = Adler32::new();
        let stage = SnapshotPhase::RemoveOld;
        Self { directory, path, temporary_path, serializer, sync_to_disk, checksum, stage }
    }

    /// Creates a writer that writes nothing, for a snapshot that already exists.
    pub fn already_written(paths: &DataPaths, tree: &DataTree) -> Self {
        Self { stage: SnapshotPhase::Done, ..Self::new(paths, tree, false) }
    }

    /// Continues with the current state of the tree. Returns the zxid in the snapshot's name when
    /// it is complete.
    pub fn advance(&mut self, tree: &DataTree, cx: &mut Cx) -> Result<Zxid, Pause> {
        let what = phrase!("disk-write-snapshot", "writing a snapshot");
        let syncing = phrase!("disk-sync-snapshot", "syncing a snapshot");
        loop {
            self.stage = match &self.stage {
                SnapshotPhase::RemoveOld => {
                    remove_file(&self.temporary_path, what, cx)?;
                    let header = file_snap::file_header();
                    self.checksum.write_slice(&header);
                    SnapshotPhase::Write(header, false)
                }
                SnapshotPhase::Write(bytes, last) => {
                    cx.disk().append(&self.temporary_path, bytes).or_pause(what)?;
                    if !*last {
                        self.stage = SnapshotPhase::Read;
                        return Err(Pause::Yielded);
                    }
                    if self.sync_to_disk { SnapshotPhase::Sync } else { SnapshotPhase::Done }
                }
                SnapshotPhase::Read => match self.serializer.next_chunk(tree, CHUNK_LEN) {
                    Some(slice) => {
                        self.checksum.write_slice(&slice);
                        SnapshotPhase::Write(slice, false)
                    }
                    None => SnapshotPhase::Write(file_snap::tail(self.checksum.checksum()), true),
                },
                SnapshotPhase::Sync => {
                    self.stage = SnapshotPhase::Rename;
                    return Err(Pause::sync_file(&self.temporary_path, syncing, cx));
                }
                SnapshotPhase::Rename => {
                    cx.disk().rename(&self.temporary_path, &self.path).or_pause(what)?;
                    SnapshotPhase::SyncDirectory
                }
                SnapshotPhase::SyncDirectory => {
                    self.stage = SnapshotPhase::Done;
                    return Err(Pause::sync_directory(&self.directory, syncing, cx));
                }
                SnapshotPhase::Done => return Ok(self.serializer.zxid()),
            };
        }
    }
}
