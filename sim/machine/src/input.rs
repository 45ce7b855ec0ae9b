//! The inputs that a machine receives, and the handles that they refer to.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use serde::{Serialize, Serializer};

use crate::{DiskError, Ticket};

/// One end of a connection, unique within one process of a node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(transparent)]
pub struct Conn(pub u64);

/// How a connection was established.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Peer {
    /// This machine called [`crate::Context::connect`].
    Connected,
    /// A peer connected to a listener of this machine.
    Accepted {
        /// The name given to [`crate::Context::listen`].
        listener: &'static str,
        /// The source address without the port, as used by `maxClientCnxns`.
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
    /// The connection attempt or a send timed out at the TCP level.
    TimedOut,
    /// The peer died or aborted; bytes in flight may be lost.
    Reset,
    /// The peer closed the connection after sending everything.
    EndOfStream,
}

/// Why a listener could not be opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListenError {
    /// Another listener on this host is using the port.
    AddressInUse,
    /// The address is malformed or does not belong to this host.
    AddressNotAvailable,
}

/// An input to a machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "kind")]
#[allow(missing_docs, reason = "the variant docs describe the fields")]
pub enum Input {
    /// The process has started. The disk is as the previous process left it.
    Booted,
    /// A connection was established.
    Opened { conn: Conn, peer: Peer },
    /// Bytes arrived on a connection. Framing is up to the machine. `bytes` is never empty, except
    /// to report [`crate::Context::shutdown`] to a node that allows half-closed connections.
    Received {
        conn: Conn,
        #[serde(serialize_with = "as_hex")]
        bytes: Bytes,
    },
    /// A full connection (see [`crate::Context::is_full`]) can accept more bytes.
    Drained { conn: Conn },
    /// The connection is closed and its handle is invalid.
    Closed { conn: Conn, reason: CloseReason },
    /// A sync completed. If it succeeded, the data is durable.
    Synced { ticket: Ticket, result: Result<(), DiskError> },
    /// The call that returned [`DiskError::WouldBlock`] with this ticket can be retried.
    DiskReady { ticket: Ticket },
    /// The deadline from [`crate::Machine::wake_at`] may have passed. Wake-ups can be spurious, so
    /// check the clock.
    Woke,
    /// SIGTERM: shut down cleanly.
    Stop,
}

/// Serializes the length of `bytes` and at most the first 64 bytes in hexadecimal.
///
/// # Errors
/// Returns any error from the serializer.
pub fn as_hex<S: Serializer>(bytes: &Bytes, serializer: S) -> Result<S::Ok, S::Error> {
    let hex: String = bytes.iter().take(64).map(|byte| format!("{byte:02x}")).collect();
    (bytes.len(), hex).serialize(serializer)
}

impl fmt::Debug for Conn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "c{}", self.0)
    }
}
