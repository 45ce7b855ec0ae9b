//! What can happen to a machine, and the handles that inputs refer to.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use serde::{Serialize, Serializer};

use crate::{DiskError, Ticket};

/// One end of a connection, unique within one process of a node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(transparent)]
pub struct Conn(pub u64);

/// How a new connection came about.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Peer {
    /// This machine called [`crate::Context::connect`].
    Connected,
    /// A peer connected to a listener of this machine.
    Accepted {
        /// The name given to [`crate::Context::listen`].
        listener: &'static str,
        /// The source address without its port, as `maxClientCnxns` counts it.
        from: Arc<str>,
    },
}

/// Why a connection is closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub enum CloseReason {
    /// Connecting failed: nothing listens on this port.
    Refused,
    /// Connecting failed: this node's host cannot resolve the name.
    UnknownHost,
    /// TCP gave up connecting or sending.
    TimedOut,
    /// The peer died or aborted; bytes in flight may be lost.
    Reset,
    /// The peer closed the connection after sending everything.
    EndOfStream,
}

/// Why a listener could not be opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListenError {
    /// Another listener on this host has the port.
    AddressInUse,
    /// The address does not belong to this host, or does not parse.
    AddressNotAvailable,
}

/// One thing that happens to a machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "kind")]
#[allow(missing_docs, reason = "the variants say what their fields are")]
pub enum Input {
    /// The process starts. The disk is as the previous process left it.
    Booted,
    /// A connection is open.
    Opened { conn: Conn, peer: Peer },
    /// The next bytes of a connection, never empty. Framing is up to the machine.
    Received {
        conn: Conn,
        #[serde(serialize_with = "as_hex")]
        bytes: Bytes,
    },
    /// A connection that was full ([`crate::Context::is_full`]) accepts more bytes.
    Drained { conn: Conn },
    /// The connection is closed and its handle is invalid.
    Closed { conn: Conn, reason: CloseReason },
    /// A sync has ended; the bytes are durable if it succeeded.
    Synced { ticket: Ticket, result: Result<(), DiskError> },
    /// The call that failed with [`DiskError::WouldBlock`] and this ticket may be repeated.
    DiskReady { ticket: Ticket },
    /// The time of [`crate::Machine::wake_at`] may have come: check the clock.
    Woke,
    /// SIGTERM: shut down cleanly.
    Stop,
}

/// Serializes the length of `bytes` and at most the first 64 bytes in hexadecimal.
///
/// # Errors
/// The serializer's.
pub fn as_hex<S: Serializer>(bytes: &Bytes, serializer: S) -> Result<S::Ok, S::Error> {
    let hex: String = bytes.iter().take(64).map(|byte| format!("{byte:02x}")).collect();
    (bytes.len(), hex).serialize(serializer)
}

impl fmt::Debug for Conn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "c{}", self.0)
    }
}
