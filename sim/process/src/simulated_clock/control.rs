//! The control socket of one process.

use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::net::UnixStream;

use preload::protocol::{Message, Reply, Request};

use super::watchdog::{self, CHECK_INTERVAL, Watchdog};
use crate::driver::Escape;

pub struct Control {
    pub pid: u32,
    socket: UnixStream,
}

impl Control {
    pub fn new(pid: u32, socket: UnixStream) -> io::Result<Self> {
        socket.set_read_timeout(Some(CHECK_INTERVAL))?;
        Ok(Self { pid, socket })
    }

    pub fn reply(&mut self, reply: Reply) {
        // If the process has died, `receive` reports it.
        let _ = self.socket.write_all(reply.encode().as_flattened());
    }

    /// The next request with its text, or `None` once the process is dead.
    pub fn receive(&mut self) -> Result<Option<(Request, String)>, Escape> {
        let mut message = Message::default();
        let mut watchdog = Watchdog::default();
        // A request is written atomically, so a timeout cannot lose part of it.
        while let Err(error) = self.socket.read_exact(message.as_flattened_mut()) {
            if error.kind() != ErrorKind::WouldBlock {
                watchdog::wait_until_dead(self.pid)?;
                return Ok(None);
            }
            watchdog.check(self.pid)?;
        }
        let request = Request::decode(message).ok_or(io::Error::from(ErrorKind::InvalidData))?;
        let mut text = String::new();
        (&self.socket).take(request.text_bytes as u64).read_to_string(&mut text)?;
        Ok(Some((request, text)))
    }
}
