//! The externally visible actions of a program.

use bytes::Bytes;

/// Identifies a connection within one process. The program's own connections are numbered from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Socket(pub u64);

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// The program opened a connection. `connect` succeeds immediately, as it would through a
    /// proxy. `address` is `host:port`, where loopback is `localhost`, or the path of a Unix
    /// socket.
    Connected { socket: Socket, address: String },
    /// The program listens on a TCP port. Only reported on the simulated clock.
    Listening { port: u16 },
    /// The program sent a UDP datagram, which was dropped.
    DroppedDatagram { port: u16 },
    /// SIGTERM ended a process that has children, which did not receive the signal.
    SignalNotForwarded,
    /// The program sent bytes. The stream may be split at any point.
    Sent { socket: Socket, bytes: Bytes },
    /// The program closed a connection. Not reported for sockets that the caller has closed.
    Closed { socket: Socket },
    /// A line of stdout or stderr, truncated to 2,000 bytes. It is reported before any bytes that
    /// were sent after it.
    Printed(String),
    /// The program exited and its children were killed. No further effects follow. If a signal
    /// terminated it, `code` is 128 plus the signal number.
    Exited { code: i32 },
    /// The program cannot run on the simulated clock and was killed. No further effects follow. The
    /// reason is a verb phrase: "is a 32-bit program".
    Escaped(String),
}
