//! A simulation step: one input, the resulting outputs and events, and the earlier step that caused
//! it.

use std::sync::Arc;

use bytes::Bytes;
use machine::{Conn, DiskError, Input, Instant, Ticket, as_hex};
use serde::Serialize;

use crate::fault::NodeId;
use crate::panics::Panic;

/// One input handled by one node. The vectors are reused, so copy what you need before the next
/// step.
#[derive(Clone, Debug)]
pub struct Step<E> {
    /// The step number, starting at 1.
    pub id: u64,
    /// The world time.
    pub at: Instant,
    /// The node that handled the input.
    pub node: NodeId,
    /// The process number within the node, starting at 1.
    pub incarnation: u64,
    /// The input.
    pub input: Input,
    /// What the machine did, in order.
    pub outputs: Vec<Output>,
    /// The machine's events, in order.
    pub events: Vec<E>,
    /// The step that caused this one, for example by sending the received bytes, setting the
    /// expired timer, requesting the completed sync or initiating the connection. `None` if the
    /// cause is a fault or startup.
    pub cause: Option<u64>,
    /// The panic that ended the process, if the machine panicked.
    pub panicked: Option<Box<Panic>>,
}

/// An effect of a machine on the outside world.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "kind")]
#[allow(missing_docs, reason = "the variant docs describe the fields")]
pub enum Output {
    /// Bytes were queued.
    Sent {
        conn: Conn,
        #[serde(serialize_with = "as_hex")]
        bytes: Bytes,
    },
    /// A connection attempt was started.
    Connecting { conn: Conn, address: Arc<str> },
    /// A listener was opened.
    Listening { listener: &'static str, address: Arc<str> },
    /// A listener was closed.
    ListenerClosed { listener: &'static str },
    /// A connection was closed.
    Closed { conn: Conn },
    /// One direction of a connection was closed.
    ShutDown { conn: Conn },
    /// A connection was reset.
    Aborted { conn: Conn },
    /// A directory was created.
    DirectoryCreated { path: Arc<str> },
    /// `len` bytes were written at `offset`.
    Wrote { path: Arc<str>, offset: u64, len: u64 },
    /// `len` bytes were appended at `offset`, the previous end of the file.
    Appended { path: Arc<str>, offset: u64, len: u64 },
    /// A file was truncated to `len` bytes.
    Truncated { path: Arc<str>, len: u64 },
    /// A file was renamed.
    Renamed { from: Arc<str>, to: Arc<str> },
    /// A file was removed.
    Removed { path: Arc<str> },
    /// A sync was requested.
    SyncRequested { ticket: Ticket, path: Arc<str> },
    /// A disk call failed. `NotFound` is a normal result and is not recorded.
    DiskFailed { path: Arc<str>, error: DiskError },
    /// The process exited.
    Exited { code: i32, reason: Arc<str> },
}
