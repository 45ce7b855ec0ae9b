//! One step: an input, the machine's outputs and events, and the earlier step that caused it.

use std::sync::Arc;

use bytes::Bytes;
use machine::{Conn, DiskError, Input, Instant, Ticket, as_hex};
use serde::Serialize;

use crate::fault::NodeId;
use crate::panics::Panic;

/// One input handled by one node. Its vectors are reused: copy what you need before the next step.
#[derive(Clone, Debug)]
pub struct Step<E> {
    /// Counts from 1.
    pub id: u64,
    /// The world's time.
    pub at: Instant,
    /// The node that handled the input.
    pub node: NodeId,
    /// Which of the node's processes, counted from 1.
    pub incarnation: u64,
    /// The input.
    pub input: Input,
    /// What the machine did, in order.
    pub outputs: Vec<Output>,
    /// The machine's events, in order.
    pub events: Vec<E>,
    /// The step that caused this one: the send of received bytes, the step that set an expired
    /// timer, the request of a completed sync, the connect of an opened connection. `None` if the
    /// cause is a fault or the start.
    pub cause: Option<u64>,
    /// The panic that ended the process, if the machine panicked.
    pub panicked: Option<Box<Panic>>,
}

/// An effect of a machine on the outside world.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "kind")]
#[allow(missing_docs, reason = "the variants say what their fields are")]
pub enum Output {
    /// Bytes were queued.
    Sent {
        conn: Conn,
        #[serde(serialize_with = "as_hex")]
        bytes: Bytes,
    },
    /// A connection was started.
    Connecting { conn: Conn, address: Arc<str> },
    /// A listener was opened.
    Listening { listener: &'static str, address: Arc<str> },
    /// A listener was closed.
    ListenerClosed { listener: &'static str },
    /// A connection was closed.
    Closed { conn: Conn },
    /// A connection was reset.
    Aborted { conn: Conn },
    /// A directory was created.
    DirectoryCreated { path: Arc<str> },
    /// `len` bytes at `offset`.
    Wrote { path: Arc<str>, offset: u64, len: u64 },
    /// `len` bytes at `offset`, the end of the file.
    Appended { path: Arc<str>, offset: u64, len: u64 },
    /// `len` is the new length.
    Truncated { path: Arc<str>, len: u64 },
    /// A file was renamed.
    Renamed { from: Arc<str>, to: Arc<str> },
    /// A file was removed.
    Removed { path: Arc<str> },
    /// A sync was requested.
    SyncRequested { ticket: Ticket, path: Arc<str> },
    /// A disk call failed. (`NotFound` is an ordinary answer and is not listed.)
    DiskFailed { path: Arc<str>, error: DiskError },
    /// The process ended.
    Exited { code: i32, reason: Arc<str> },
}
