//! An ordered queue for the side effects of Kafka's Raft thread.
//!
//! The real thread blocks while it writes and syncs. Here, it updates in-memory state immediately
//! and queues everything else, so a response queued after a sync is sent after that sync completes.
//! The thread handles no messages or timers until the queue is empty. A disk error is fatal,
//! unless it occurs between [`IoQueue::begin_try`] and [`IoQueue::end_try`].

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use machine::{AtomicFileWrite, AtomicWriteState, DiskError, Input, Ticket};

use super::event::{RaftContext, RaftEvent, RaftOutput};

pub enum FileOperation {
    CreateDir,
    Append(Bytes),
    Truncate(u64),
    Remove,
    Sync,
    SyncDir,
}

enum QueuedIo {
    File(Arc<str>, FileOperation),
    Replace(AtomicFileWrite),
    Event(RaftEvent),
    Output(RaftOutput),
    CatchErrors(bool),
}

#[derive(Default)]
pub struct IoQueue {
    queue: VecDeque<QueuedIo>,
    waits_for: Option<Ticket>,
    has_ended: bool,
    catches_errors: bool,
    has_caught_error: bool,
    /// Outputs that have left the queue and are ready for the server.
    pub outputs: VecDeque<RaftOutput>,
}

impl IoQueue {
    pub fn file(&mut self, path: &Arc<str>, operation: FileOperation) {
        self.queue.push_back(QueuedIo::File(path.clone(), operation));
    }

    /// Replaces a file atomically and durably.
    pub fn replace(&mut self, path: String, content: Bytes) {
        self.queue.push_back(QueuedIo::Replace(AtomicFileWrite::new(path, content, true)));
    }

    pub fn emit(&mut self, event: RaftEvent) {
        self.queue.push_back(QueuedIo::Event(event));
    }

    pub fn output(&mut self, output: RaftOutput) {
        self.queue.push_back(QueuedIo::Output(output));
    }

    /// Starts a section in which a disk error only discards the queue.
    pub fn begin_try(&mut self) {
        self.queue.push_back(QueuedIo::CatchErrors(true));
    }

    pub fn end_try(&mut self) {
        self.queue.push_back(QueuedIo::CatchErrors(false));
    }

    /// Returns `true` once after a disk error has discarded the queue.
    pub fn take_caught_error(&mut self) -> bool {
        std::mem::take(&mut self.has_caught_error)
    }

    /// Terminates the thread. Anything queued afterwards is never executed.
    pub fn fail(&mut self, reason: String) {
        self.output(RaftOutput::FatalFault(reason));
    }

    /// Handles a disk error by blocking the thread until the call can be retried, or by terminating
    /// it.
    pub fn handle_error(&mut self, error: DiskError) {
        if let DiskError::WouldBlock(ticket) = error {
            self.waits_for = Some(ticket);
        } else if std::mem::take(&mut self.catches_errors) {
            self.queue.clear();
            self.has_caught_error = true;
        } else {
            self.queue.clear();
            self.fail(format!("the metadata log directory has failed ({error:?})"));
        }
    }

    pub fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    /// Handles a disk input. Returns whether the thread may have been waiting for it.
    pub fn handle(&mut self, input: &Input, ticket: Ticket, cx: &mut RaftContext<'_>) -> bool {
        match (self.waits_for, self.queue.front_mut()) {
            (Some(awaited), _) if awaited == ticket => {
                self.waits_for = None;
                if let Input::Synced { result: Err(error), .. } = input {
                    self.handle_error(*error);
                }
            }
            (None, Some(QueuedIo::Replace(write))) if !self.has_ended => {
                write.handle(input, cx);
            }
            _ => return false,
        }
        true
    }

    /// Executes queued operations as far as the disk allows. Returns whether the thread can
    /// continue.
    pub fn advance(&mut self, cx: &mut RaftContext<'_>) -> bool {
        while self.waits_for.is_none() && !self.has_ended {
            match self.queue.pop_front() {
                None => return true,
                Some(QueuedIo::Event(event)) => cx.emit(event),
                Some(QueuedIo::CatchErrors(is_on)) => self.catches_errors = is_on,
                Some(QueuedIo::Output(output)) => {
                    self.has_ended =
                        matches!(output, RaftOutput::FatalFault(_) | RaftOutput::ShutdownComplete);
                    self.outputs.push_back(output);
                }
                Some(QueuedIo::Replace(mut write)) => match write.advance(cx) {
                    AtomicWriteState::Done => {}
                    AtomicWriteState::Failed(error) => self.handle_error(error),
                    _ => {
                        self.queue.push_front(QueuedIo::Replace(write));
                        break;
                    }
                },
                Some(QueuedIo::File(path, operation)) => {
                    if let Err(error) = self.execute(&path, &operation, cx) {
                        self.queue.push_front(QueuedIo::File(path, operation));
                        self.handle_error(error);
                    }
                }
            }
        }
        false
    }

    fn execute(
        &mut self,
        path: &str,
        operation: &FileOperation,
        cx: &mut RaftContext<'_>,
    ) -> Result<(), DiskError> {
        let disk = cx.disk();
        match operation {
            FileOperation::CreateDir => disk.create_dir(path)?,
            FileOperation::Append(bytes) => disk.append(path, bytes)?,
            FileOperation::Truncate(length) => disk.truncate(path, *length)?,
            FileOperation::Remove => disk.remove(path)?,
            FileOperation::Sync => self.waits_for = Some(disk.sync(path)),
            FileOperation::SyncDir => self.waits_for = Some(disk.sync_dir(path)),
        }
        Ok(())
    }
}
