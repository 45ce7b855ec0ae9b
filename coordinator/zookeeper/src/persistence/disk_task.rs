//! Disk tasks that span several inputs. They run in small steps, wait for the disk, and finish with
//! a result or an error.
//!
//! Each task is a state machine. It advances its stage only after a call succeeds, so a call that
//! returned [`DiskError::WouldBlock`] can always be retried.

use locales::Phrase;
use machine::{DiskError, Input, Ticket};

use crate::event::Cx;

/// Why a task failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum StorageError {
    /// This disk operation failed.
    Failed(Phrase, DiskError),
    /// The files are invalid, for the given reason.
    Unreadable(String),
}

/// Why a task returned before completing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Pause {
    /// The task finished one step. It continues at the next wake-up, which is due immediately.
    Yielded,
    /// The disk is stalled. The call is retried when this ticket is ready.
    Blocked(Ticket),
    /// A sync is in progress. The phrase describes its purpose.
    Syncing(Ticket, Phrase),
    Failed(StorageError),
}

impl Pause {
    pub fn unreadable(why: impl Into<String>) -> Self {
        Self::Failed(StorageError::Unreadable(why.into()))
    }

    pub fn sync_file(path: &str, what: Phrase, cx: &mut Cx) -> Self {
        Self::Syncing(cx.disk().sync(path), what)
    }

    pub fn sync_directory(path: &str, what: Phrase, cx: &mut Cx) -> Self {
        Self::Syncing(cx.disk().sync_dir(path), what)
    }
}

/// Converts the error of a disk call into a pause.
pub(super) trait OrPause<T> {
    /// `what` describes the operation.
    fn or_pause(self, what: Phrase) -> Result<T, Pause>;
}

impl<T> OrPause<T> for Result<T, DiskError> {
    fn or_pause(self, what: Phrase) -> Result<T, Pause> {
        self.map_err(|error| match error {
            DiskError::WouldBlock(ticket) => Pause::Blocked(ticket),
            error => Pause::Failed(StorageError::Failed(what, error)),
        })
    }
}

/// Removes a file if it exists.
pub(super) fn remove_file(path: &str, what: Phrase, cx: &mut Cx) -> Result<(), Pause> {
    match cx.disk().remove(path) {
        Err(DiskError::NotFound) => Ok(()),
        disk_result => disk_result.or_pause(what),
    }
}

/// A task in progress, and what it is waiting for.
#[derive(Clone, Debug)]
pub(super) struct DiskTask<W> {
    task: W,
    pause: Pause,
}

impl<W> DiskTask<W> {
    /// Creates a task that starts at the next wake-up.
    pub fn new(task: W) -> Self {
        Self { task, pause: Pause::Yielded }
    }

    /// Whether the task needs an immediate wake-up.
    pub fn has_yielded(&self) -> bool {
        self.pause == Pause::Yielded
    }

    /// Continues the task in `slot` if it was waiting for `input`. The slot is emptied when the
    /// task ends.
    pub fn resume<T>(
        slot: &mut Option<Self>,
        input: &Input,
        advance: impl FnOnce(&mut W) -> Result<T, Pause>,
    ) -> Option<Result<T, StorageError>> {
        let running = slot.as_mut()?;
        let disk_result = match (&running.pause, input) {
            (Pause::Yielded, Input::Woke) => Ok(()),
            (Pause::Blocked(waited), Input::DiskReady { ticket }) if waited == ticket => Ok(()),
            (Pause::Syncing(waited, what), Input::Synced { ticket, result })
                if waited == ticket =>
            {
                result.or_pause(*what)
            }
            _ => return None,
        };
        let result = match disk_result.and_then(|()| advance(&mut running.task)) {
            Ok(result) => Ok(result),
            Err(Pause::Failed(error)) => Err(error),
            Err(pause) => {
                running.pause = pause;
                return None;
            }
        };
        *slot = None;
        Some(result)
    }
}
