//! What a hosted process does with its output, its connections and its disk.

use bytes::Bytes;
use machine::Conn;

/// An action of a hosted process. Actions are reported in program order, each right after it has
/// taken effect and before the process continues.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Activity {
    /// The process is about to run for the first time.
    Started,
    /// The process received SIGTERM.
    Stopping,
    /// A line of standard output.
    Printed(String),
    /// A line of standard error.
    Logged(String),
    /// The process started to connect to `host:port`.
    Connecting { conn: Conn, address: String },
    /// The process accepted a connection on its port `port`.
    Accepted { conn: Conn, port: u16 },
    /// The process wrote to a socket. The stream may be split at any point.
    Sent { conn: Conn, bytes: Bytes },
    /// The process read from a socket, which may be long after the bytes arrived.
    Received { conn: Conn, bytes: Bytes },
    /// The process closed a socket.
    Closed { conn: Conn },
    /// The process created an empty file.
    Created { path: String },
    /// The process wrote to a file. Zeros that only preallocate space are not stored or reported.
    Wrote { path: String, offset: u64, bytes: Bytes },
    /// The process shortened a file to `length` bytes.
    Truncated { path: String, length: u64 },
    /// The process renamed a file or directory.
    Renamed { from: String, to: String },
    /// The process removed a file or an empty directory.
    Removed { path: String },
    /// A sync succeeded. It covers the first `length` bytes of a file; 0 for a directory.
    Synced { path: String, length: u64 },
    /// All threads are blocked. This is the last activity of each simulation step.
    Idle,
}
