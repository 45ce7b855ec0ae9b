//! Replaces a file so that a power loss leaves either its old or its new content.

use bytes::Bytes;

use crate::{Context, Disk, DiskError, Event, Input, Ticket, parent_dir};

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
