//! The control socket of one process.

use std::io::{self, ErrorKind, Read, Write};
use std::os::fd::AsRawFd;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};

use preload::protocol::{Message, Reply, ReplyKind, Request, RequestKind, TEXT_BYTES_MAX};

use super::watchdog::{self, CHECK_INTERVAL, Watchdog};
use crate::cancellation::Cancellation;
use crate::driver::Escape;

/// Creates the listener in a process's directory, and returns it with its path.
pub fn listen(dir: &Path) -> io::Result<(UnixListener, PathBuf)> {
    // The full path may be too long for a Unix socket address.
    let open_dir = std::fs::File::open(dir)?;
    let listener = UnixListener::bind(format!("/proc/self/fd/{}/listener", open_dir.as_raw_fd()))?;
    listener.set_nonblocking(true)?;
    Ok((listener, dir.join("listener")))
}

/// The target of a process's descriptor, or its working directory for `AT_FDCWD`.
pub fn link(pid: u32, fd: i64) -> io::Result<PathBuf> {
    if fd == preload::linux::AT_FDCWD {
        return std::fs::read_link(format!("/proc/{pid}/cwd"));
    }
    std::fs::read_link(format!("/proc/{pid}/fd/{fd}"))
}

fn check_cancelled(cancellation: Option<&Cancellation>) -> Result<(), Escape> {
    if cancellation.is_some_and(Cancellation::is_cancelled) {
        return Err(Escape("was cancelled".to_owned()));
    }
    Ok(())
}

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

    pub fn reply_with_text(&mut self, reply: Reply, text: &[u8]) {
        // A path of this length is still too long for the kernel.
        let text = &text[..text.len().min(TEXT_BYTES_MAX)];
        let header = Reply { text_bytes: text.len() as i64, ..reply }.encode();
        let _ = self.socket.write_all(&[header.as_flattened(), text].concat());
    }

    /// Makes a system call in a blocked process. Returns the result and the start of the updated
    /// `data`. See [`ReplyKind::Execute`].
    pub fn execute(
        &mut self,
        number: i64,
        arguments: &[i64],
        data: &[u8],
    ) -> io::Result<(i64, Vec<u8>)> {
        let mut text: Vec<_> = arguments.iter().flat_map(|word| word.to_ne_bytes()).collect();
        text.resize(size_of::<[i64; 6]>(), 0);
        text.extend(data);
        let reply = Reply { kind: ReplyKind::Execute, value: number, ..Reply::at(0, 0) };
        self.reply_with_text(reply, &text);
        let (result, data) = self.receive().ok().flatten().ok_or(ErrorKind::UnexpectedEof)?;
        if result.value < 0 {
            return Err(io::Error::from_raw_os_error(-result.value as i32));
        }
        Ok((result.value, data))
    }

    /// Like [`Self::execute`], for a call without data.
    pub fn call(&mut self, number: i64, arguments: &[i64]) -> io::Result<i64> {
        Ok(self.execute(number, arguments, &[])?.0)
    }

    /// Copies a process whose threads are all blocked. The copy is about to send `Start`.
    pub fn duplicate(&mut self, listener: &UnixListener) -> Result<Self, Escape> {
        self.reply(Reply { kind: ReplyKind::Duplicate, ..Reply::at(0, 0) });
        let Some((Request { kind: RequestKind::Fork, value: pid, .. }, _)) = self.receive()? else {
            return Err(Escape("cannot be copied".to_owned()));
        };
        let copy = Self::new(pid as u32, listener.accept()?.0)?;
        self.reply(Reply::at(0, 0));
        self.receive()?;
        Ok(copy)
    }

    /// The next request with its text, or `None` once the process is dead.
    pub fn receive(&mut self) -> Result<Option<(Request, Vec<u8>)>, Escape> {
        self.receive_unless(None)
    }

    /// Like [`Self::receive`], but fails once `cancellation` is cancelled.
    pub fn receive_unless(
        &mut self,
        cancellation: Option<&Cancellation>,
    ) -> Result<Option<(Request, Vec<u8>)>, Escape> {
        check_cancelled(cancellation)?;
        let mut message = Message::default();
        let mut watchdog = Watchdog::default();
        // A request is written atomically, so a timeout cannot lose part of it.
        while let Err(error) = self.socket.read_exact(message.as_flattened_mut()) {
            if error.kind() != ErrorKind::WouldBlock {
                watchdog::wait_until_dead(self.pid)?;
                return Ok(None);
            }
            check_cancelled(cancellation)?;
            watchdog.check(self.pid)?;
        }
        let request = Request::decode(message).ok_or(io::Error::from(ErrorKind::InvalidData))?;
        let mut text = vec![0; request.text_bytes];
        self.socket.read_exact(&mut text)?;
        Ok(Some((request, text)))
    }
}
