//! The disk as a machine sees it, through the page cache. A call either takes effect at once,
//! fails, or returns [`DiskError::WouldBlock`]: then nothing has changed, and the call may be
//! repeated after [`Input::DiskReady`] with the same ticket.
//!
//! The page cache survives the end of a process. After power loss, what was synced and a prefix of
//! the rest are left.

use bytes::Bytes;
use serde::Serialize;

use crate::{Context, Event, Input, Ticket};

/// Why a disk call failed. A failed call changes nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum DiskError {
    /// Repeat the call after [`Input::DiskReady`] with this ticket.
    WouldBlock(Ticket),
    /// The disk is full (ENOSPC).
    NoSpace,
    /// The device failed (EIO).
    Io,
    /// The device reports damaged data.
    Corrupt,
    /// No such file or directory.
    NotFound,
}

/// The direction of a transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskAccess {
    /// From the disk.
    Read,
    /// To the disk.
    Write,
}

/// The files and directories of one node, named by absolute paths such as `/data/version-2/log.1`.
pub trait Disk {
    /// Creates a directory and its parents; succeeds if it exists.
    fn create_dir(&mut self, path: &str) -> Result<(), DiskError>;
    /// The sorted names (not paths) in a directory.
    fn list(&mut self, path: &str) -> Result<Vec<String>, DiskError>;
    /// The length of a file in bytes.
    fn len(&mut self, path: &str) -> Result<u64, DiskError>;
    /// Appends to a file, and creates it if it does not exist (its directory must).
    fn append(&mut self, path: &str, bytes: &[u8]) -> Result<(), DiskError>;
    /// Writes into an existing file at an offset up to its length.
    fn write(&mut self, path: &str, offset: u64, bytes: &[u8]) -> Result<(), DiskError>;
    /// Up to `length` bytes from `offset`; fewer at the end of the file, none beyond it.
    fn read(&mut self, path: &str, offset: u64, length: usize) -> Result<Bytes, DiskError>;
    /// Shortens a file to `length`, if it is longer.
    fn truncate(&mut self, path: &str, length: u64) -> Result<(), DiskError>;
    /// Renames a file, replacing any file that has the new name.
    fn rename(&mut self, from: &str, to: &str) -> Result<(), DiskError>;
    /// Removes a file.
    fn remove(&mut self, path: &str) -> Result<(), DiskError>;
    /// Makes a file's bytes durable; answered by [`Input::Synced`].
    fn sync(&mut self, path: &str) -> Ticket;
    /// Makes a directory's names (creations, renames, removals) durable.
    fn sync_dir(&mut self, path: &str) -> Ticket;
    /// Keeps a simulated disk busy with bytes that are only counted. Returns `WouldBlock` while it
    /// is busy with earlier ones, so a count of 0 only waits for these.
    fn transfer_unstored(&mut self, _access: DiskAccess, _count: u64) -> Result<(), DiskError> {
        Ok(())
    }
}

/// The directory that contains `path`.
pub fn parent_dir(path: &str) -> &str {
    match path.rsplit_once('/') {
        None | Some(("", _)) => "/",
        Some((directory, _)) => directory,
    }
}

/// Replaces a small file atomically: writes a temporary file, syncs it, renames it, and (if
/// requested) syncs the directory.
///
/// Each step waits for the disk: pass every input to [`Self::handle`] until it is done.
#[derive(Clone, Debug)]
pub struct AtomicFileWrite {
    path: String,
    bytes: Bytes,
    sync_directory: bool,
    state: AtomicWriteState,
}

/// The state of an [`AtomicFileWrite`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AtomicWriteState {
    /// The temporary file is to be written.
    Write,
    /// A call is to be repeated when this ticket is ready.
    Blocked(Ticket),
    /// The temporary file is being synced.
    Syncing(Ticket),
    /// The temporary file is to be renamed.
    Rename,
    /// The directory is being synced.
    SyncingDirectory(Ticket),
    /// The new content is in place.
    Done,
    /// A call failed; the old content is in place.
    Failed(DiskError),
}

impl AtomicFileWrite {
    /// Replaces the content of `path` by `bytes`. With `sync_directory`, the rename itself is
    /// durable before the write is done.
    pub fn new(path: impl Into<String>, bytes: impl Into<Bytes>, sync_directory: bool) -> Self {
        let path = path.into();
        let bytes = bytes.into();
        Self { path, bytes, sync_directory, state: AtomicWriteState::Write }
    }

    /// The current state.
    pub fn state(&self) -> AtomicWriteState {
        self.state
    }

    /// Continues as far as the disk permits. Call it once to start the write.
    pub fn advance<E: Event>(&mut self, cx: &mut Context<'_, E>) -> AtomicWriteState {
        while matches!(self.state, AtomicWriteState::Write | AtomicWriteState::Rename) {
            self.state = self.next_state(cx.disk()).unwrap_or_else(|error| match error {
                DiskError::WouldBlock(ticket) => AtomicWriteState::Blocked(ticket),
                error => AtomicWriteState::Failed(error),
            });
        }
        self.state
    }

    /// Handles an input, which may be the one it waits for, and continues.
    pub fn handle<E: Event>(&mut self, input: &Input, cx: &mut Context<'_, E>) -> AtomicWriteState {
        use AtomicWriteState::{Blocked, Done, Failed, Rename, Syncing, SyncingDirectory, Write};
        self.state = match (self.state, input) {
            // Writing again from the start is safe: the temporary file is removed first.
            (Blocked(waited), Input::DiskReady { ticket }) if waited == *ticket => Write,
            (Syncing(waited), Input::Synced { ticket, result }) if waited == *ticket => {
                result.map_or_else(Failed, |()| Rename)
            }
            (SyncingDirectory(waited), Input::Synced { ticket, result }) if waited == *ticket => {
                result.map_or_else(Failed, |()| Done)
            }
            (state, _) => state,
        };
        self.advance(cx)
    }

    fn next_state(&self, disk: &mut dyn Disk) -> Result<AtomicWriteState, DiskError> {
        let temporary = format!("{}.tmp", self.path);
        if self.state == AtomicWriteState::Write {
            match disk.remove(&temporary) {
                Ok(()) | Err(DiskError::NotFound) => {}
                Err(error) => return Err(error),
            }
            disk.append(&temporary, &self.bytes)?;
            return Ok(AtomicWriteState::Syncing(disk.sync(&temporary)));
        }
        disk.rename(&temporary, &self.path)?;
        Ok(if self.sync_directory {
            AtomicWriteState::SyncingDirectory(disk.sync_dir(parent_dir(&self.path)))
        } else {
            AtomicWriteState::Done
        })
    }
}
