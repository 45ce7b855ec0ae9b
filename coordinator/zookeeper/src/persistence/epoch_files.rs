//! The epoch files: `acceptedEpoch`, the last epoch this server accepted from a leader, and
//! `currentEpoch`, the epoch of the leader whose history it has.
//!
//! Each write replaces the whole file. Writes are executed one at a time, in the order requested.

use std::collections::VecDeque;

use locales::phrase;
use machine::{AtomicFileWrite, AtomicWriteState, DiskError, Input};

use super::data_paths::DataPaths;
use super::disk_task::{OrPause, Pause};
use crate::event::{Cx, QuorumPeerEvent};
use crate::id::Epoch;
use crate::mechanism::EpochFile;

/// The length of the largest epoch in decimal digits, plus a margin for a line ending.
const MAX_FILE_LEN: usize = 32;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EpochKind {
    Accepted,
    Current,
}

#[derive(Clone, Debug)]
pub(super) struct EpochFileWriter {
    paths: DataPaths,
    mechanism: EpochFile,
    /// Pending writes. The first one is in progress.
    queue: VecDeque<(EpochKind, Epoch)>,
    writing: Option<AtomicFileWrite>,
}

impl EpochFileWriter {
    pub fn new(paths: DataPaths, mechanism: EpochFile) -> Self {
        Self { paths, mechanism, queue: VecDeque::new(), writing: None }
    }

    /// Queues a write, which [`Self::advance`] executes.
    pub fn write(&mut self, kind: EpochKind, epoch: Epoch) {
        self.queue.push_back((kind, epoch));
    }

    pub fn is_idle(&self) -> bool {
        self.queue.is_empty()
    }

    /// Makes as much progress as the disk allows; `input` may be the input that the writer is
    /// waiting for. Returns an epoch that is now on disk, or the error that cancelled all queued
    /// writes. Call this until it returns `None`, passing the input only on the first call.
    pub fn advance(
        &mut self,
        input: Option<&Input>,
        cx: &mut Cx,
    ) -> Option<Result<(EpochKind, Epoch), DiskError>> {
        let (kind, epoch) = *self.queue.front()?;
        let state = match (&mut self.writing, input) {
            (Some(write), Some(input)) => write.handle(input, cx),
            (Some(write), None) => write.state(),
            (None, _) => {
                let path = match kind {
                    EpochKind::Accepted => self.paths.accepted_epoch_path(),
                    EpochKind::Current => self.paths.current_epoch_path(),
                };
                let sync_directory = self.mechanism == EpochFile::RenameAndSyncDirectory;
                let write = AtomicFileWrite::new(path, epoch.to_string(), sync_directory);
                self.writing.insert(write).advance(cx)
            }
        };
        let result = match state {
            AtomicWriteState::Done => Ok((kind, epoch)),
            AtomicWriteState::Failed(error) => Err(error),
            _ => return None,
        };
        self.writing = None;
        self.queue.pop_front();
        if result.is_err() {
            // The queued writes must not be executed without this one.
            self.queue.clear();
        } else if self.mechanism == EpochFile::Rename {
            cx.emit(QuorumPeerEvent::EpochRenameLeftUnsynced { epoch });
        }
        Some(result)
    }
}

/// Reads the number in an epoch file. Returns `None` if the file does not exist.
pub(super) fn read(path: &str, cx: &mut Cx) -> Result<Option<Epoch>, Pause> {
    let bytes = match cx.disk().read(path, 0, MAX_FILE_LEN) {
        Err(DiskError::NotFound) => return Ok(None),
        disk_result => disk_result.or_pause(phrase!("disk-read-epoch", "reading an epoch file"))?,
    };
    let number = std::str::from_utf8(&bytes).ok().and_then(|text| text.trim().parse().ok());
    let epoch = number.ok_or_else(|| Pause::unreadable(format!("{path} is not a number")))?;
    Ok(Some(Epoch(epoch)))
}
