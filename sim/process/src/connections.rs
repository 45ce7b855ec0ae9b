//! The simulator's ends of a program's connections. All operations are non-blocking.

use std::collections::BTreeMap;
use std::io::{ErrorKind, Read, Write};

use bytes::{Buf, BytesMut};

use crate::effect::{Effect, Socket};

/// The read limit per connection and call. It exceeds the kernel's buffer size, so no data is lost
/// when the program exits.
const MAX_READ_BYTES: u64 = 16 * 1024 * 1024;

pub trait Stream: Read + Write {
    /// Shuts the socket down. Dropping it is not enough, because a child process being spawned by
    /// another thread briefly holds a copy.
    fn shut_down(&self);
}

struct Connection {
    stream: Box<dyn Stream>,
    unsent: BytesMut,
    is_closing: bool,
}

#[derive(Default)]
pub struct Connections {
    open: BTreeMap<Socket, Connection>,
    /// The number of connections that the program has opened.
    pub count: u64,
    /// Whether the last call to `receive` read any bytes.
    has_received: bool,
    effects: Vec<Effect>,
}

impl Connections {
    /// `stream` must be non-blocking.
    pub fn add(&mut self, stream: Box<dyn Stream>, address: String) -> Socket {
        self.count += 1;
        let socket = Socket(self.count);
        self.insert(socket, stream);
        self.report(Effect::Connected { socket, address });
        socket
    }

    pub fn insert(&mut self, socket: Socket, stream: Box<dyn Stream>) {
        self.open.insert(socket, Connection { stream, unsent: BytesMut::new(), is_closing: false });
    }

    /// Adds an effect to the result of the next `receive`.
    pub fn report(&mut self, effect: Effect) {
        self.effects.push(effect);
    }

    pub fn send(&mut self, socket: Socket, bytes: &[u8]) {
        if let Some(connection) = self.open.get_mut(&socket)
            && !connection.is_closing
        {
            connection.unsent.extend_from_slice(bytes);
        }
    }

    pub fn close(&mut self, socket: Socket) {
        if let Some(connection) = self.open.get_mut(&socket) {
            connection.is_closing = true;
        }
    }

    /// Whether either side may be waiting for socket buffer space. A few small writes can fill a
    /// buffer.
    pub fn were_busy(&self) -> bool {
        self.has_received || self.open.values().any(|connection| !connection.unsent.is_empty())
    }

    /// The open connections, or `None` if any of them has data to deliver.
    pub fn idle_sockets(&self) -> Option<Vec<Socket>> {
        let sockets = self.open.iter();
        sockets
            .map(|(socket, connection)| connection.unsent.is_empty().then_some(*socket))
            .collect()
    }

    /// Writes as much as the sockets accept.
    pub fn flush(&mut self) {
        self.open.retain(|_, Connection { stream, unsent, is_closing }| {
            while !unsent.is_empty() {
                match stream.write(unsent) {
                    Ok(written) => unsent.advance(written),
                    Err(error) if error.kind() == ErrorKind::WouldBlock => return true,
                    // The program has closed its end, which `receive` reports.
                    Err(_) => unsent.clear(),
                }
            }
            if *is_closing {
                stream.shut_down();
            }
            !*is_closing
        });
    }

    /// Returns the program's socket activity since the last call.
    pub fn receive(&mut self) -> Vec<Effect> {
        let mut effects = std::mem::take(&mut self.effects);
        self.open.retain(|&socket, connection| {
            let mut bytes = Vec::new();
            let is_open =
                match (&mut connection.stream).take(MAX_READ_BYTES).read_to_end(&mut bytes) {
                    Ok(length) => length as u64 == MAX_READ_BYTES,
                    Err(error) => error.kind() == ErrorKind::WouldBlock,
                };
            if !connection.is_closing && !bytes.is_empty() {
                effects.push(Effect::Sent { socket, bytes: bytes.into() });
            }
            if !connection.is_closing && !is_open {
                effects.push(Effect::Closed { socket });
            }
            if !is_open {
                connection.stream.shut_down();
            }
            is_open
        });
        self.has_received = !effects.is_empty();
        effects
    }
}
