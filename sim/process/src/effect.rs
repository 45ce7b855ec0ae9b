//! What a program does, as seen from outside.

use bytes::Bytes;

/// A connection of one process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Socket(pub u64);

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// `connect` succeeds at once, as through a proxy.
    Connected { socket: Socket, port_index: usize },
    /// The next part of the stream, cut anywhere.
    Sent { socket: Socket, bytes: Bytes },
    /// By the program. Not reported for a socket that the caller has closed.
    Closed { socket: Socket },
    /// A line of stdout or stderr, cut to 2,000 bytes. It comes before the bytes that were sent
    /// after it.
    Printed(String),
    /// The last effect; the children are killed. After a signal, `code` is 128 plus its number.
    Exited { code: i32 },
    /// Why the program cannot run on the simulated clock, as a predicate: "connects to
    /// 127.0.0.1:5432". The last effect; the program is killed.
    Escaped(String),
}
