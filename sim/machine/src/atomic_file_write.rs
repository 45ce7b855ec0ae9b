//! Replaces a file so that a power loss leaves either its old or its new content.

use bytes::Bytes;

use crate::{Context, Disk, DiskError, Event, Input, Ticket, parent_dir};

/// Replaces a small file atomically: writes a temporary file, syncs it, renames it, and (if
/// requested) syncs the directory.
///
/// Each step waits for disk I/O, so pass every input to [`Self::handle`] until the write completes.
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
    /// The next step is to write the temporary file.
    Write,
    /// A disk call blocked and must be retried when this ticket is ready.
    Blocked(Ticket),
    /// The temporary file is being synced.
    Syncing(Ticket),
    /// The next step is to rename the temporary file.
    Rename,
    /// The directory is being synced.
    SyncingDirectory(Ticket),
    /// The new content is in place.
    Done,
    /// A disk call failed; the old content is in place.
    Failed(DiskError),
}

impl AtomicFileWrite {
    /// Prepares to replace the content of `path` with `bytes`. If `sync_directory` is set, the
    /// write completes only once the rename is durable too.
    pub fn new(path: impl Into<String>, bytes: impl Into<Bytes>, sync_directory: bool) -> Self {
        let path = path.into();
        let bytes = bytes.into();
        Self { path, bytes, sync_directory, state: AtomicWriteState::Write }
    }

    /// The current state.
    pub fn state(&self) -> AtomicWriteState {
        self.state
    }

    /// Advances the write until it has to wait for the disk. Call this once to start the write.
    pub fn advance<E: Event>(&mut self, cx: &mut Context<'_, E>) -> AtomicWriteState {
        while matches!(self.state, AtomicWriteState::Write | AtomicWriteState::Rename) {
            self.state = self.next_state(cx.disk()).unwrap_or_else(|error| match error {
                DiskError::WouldBlock(ticket) => AtomicWriteState::Blocked(ticket),
                error => AtomicWriteState::Failed(error),
            });
        }
        self.state
    }

    /// Advances the write if `input` is the disk completion that it is waiting for.
    pub fn handle<E: Event>(&mut self, input: &Input, cx: &mut Context<'_, E>) -> AtomicWriteState {
        use AtomicWriteState::{Blocked, Done, Failed, Rename, Syncing, SyncingDirectory, Write};
        self.state = match (self.state, input) {
            // Restarting the write is safe, because the temporary file is removed first.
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
