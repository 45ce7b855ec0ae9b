//! The system calls that apply to any kind of descriptor.

use bytes::{Bytes, BytesMut};
use nix::errno::Errno;
use nix::libc;

use super::descriptors::{Fd, Object, OpenFile, Socket};
use super::kernel::{CallError, CallResult, Kernel, Wait};
use super::memory::Buffer;
use crate::activity::Activity;

/// Tells a drive how long the data of a file will live.
const F_SET_RW_HINT: i32 = 1_036;

impl Kernel<'_, '_> {
    pub fn would_block<T>(&mut self, fd: Fd) -> CallResult<T> {
        if self.state.descriptors.description(fd)?.is_nonblocking {
            return Err(Errno::EAGAIN.into());
        }
        Err(CallError::Blocked(Wait::UNTIL_READY))
    }

    pub fn read(&mut self, fd: Fd, buffers: &[Buffer], offset: Option<u64>) -> CallResult {
        let limit: usize = buffers.iter().map(|buffer| buffer.length).sum();
        let bytes = match self.state.descriptors.object(fd)? {
            Object::File(_) | Object::Directory { .. } => self.read_file(fd, offset, limit)?,
            Object::Socket(_) => self.receive(fd, limit)?,
            Object::StandardInput if self.host.input.is_empty() => self.would_block(fd)?,
            Object::StandardInput => self.host.input.split_to(limit.min(self.host.input.len())),
            Object::Pipe { received, peer: Some(_) } if received.is_empty() => {
                self.would_block(fd)?
            }
            Object::Pipe { received, .. } => received.split_to(limit.min(received.len())).freeze(),
            Object::EventFd(0) => self.would_block(fd)?,
            Object::EventFd(count) => Bytes::copy_from_slice(&std::mem::take(count).to_ne_bytes()),
            Object::Random => {
                let rng = self.cx.rng("/dev/urandom");
                (0..limit).map(|_| rng.next_u64() as u8).collect()
            }
            Object::Null => Bytes::new(),
            Object::Output { .. } | Object::Epoll(_) => return Err(Errno::EINVAL.into()),
        };
        let mut rest = bytes.clone();
        for buffer in buffers {
            self.memory.write(buffer.address, &rest.split_to(buffer.length.min(rest.len())))?;
        }
        Ok(bytes.len() as i64)
    }

    pub fn write(&mut self, fd: Fd, buffers: &[Buffer], offset: Option<u64>) -> CallResult {
        let mut bytes = Vec::new();
        for buffer in buffers {
            bytes.append(&mut self.memory.read(buffer.address, buffer.length)?);
        }
        self.write_bytes(fd, bytes.into(), offset)
    }

    fn write_bytes(&mut self, fd: Fd, bytes: Bytes, offset: Option<u64>) -> CallResult {
        let length = bytes.len() as i64;
        match self.state.descriptors.object(fd)? {
            _ if length == 0 => {}
            Object::File(_) | Object::Directory { .. } => self.write_file(fd, offset, bytes)?,
            Object::Socket(_) => return self.send(fd, bytes),
            Object::Output { is_error, line } => {
                let activity = if *is_error { Activity::Logged } else { Activity::Printed };
                line.extend_from_slice(&bytes);
                let end = line.iter().rposition(|byte| *byte == b'\n').map_or(0, |last| last + 1);
                let text = String::from_utf8_lossy(line.drain(..end).as_slice()).into_owned();
                text.lines().for_each(|line| self.report(activity(line.to_owned())));
            }
            &mut Object::Pipe { peer, .. } => {
                match peer.and_then(|peer| self.state.descriptors.by_id(peer)) {
                    Some(Object::Pipe { received, .. }) => received.extend_from_slice(&bytes),
                    _ => return Err(Errno::EPIPE.into()),
                }
            }
            Object::EventFd(count) => {
                let added = u64::from_ne_bytes(*bytes.first_chunk().ok_or(Errno::EINVAL)?);
                *count = count.saturating_add(added);
            }
            Object::Null | Object::Random => {}
            Object::StandardInput | Object::Epoll(_) => return Err(Errno::EINVAL.into()),
        }
        Ok(length)
    }

    /// `offset` is null or points to the position to read from.
    pub fn send_file(&mut self, to: Fd, from: Fd, offset: i64, limit: usize) -> CallResult {
        let position = self.state.descriptors.file(from)?.position as i64;
        let start = if offset == 0 { position } else { self.memory.read_word(offset)? };
        let bytes = self.read_file(from, Some(start as u64), limit)?;
        let sent = self.write_bytes(to, bytes, None)?;
        if offset == 0 {
            self.seek(from, sent, libc::SEEK_CUR)?;
        }
        self.memory.write_words(offset, [start + sent])?;
        Ok(sent)
    }

    /// Reports the last line of each output stream, if it has no line break.
    pub fn exit(&mut self, code: i32) -> CallResult {
        for fd in [libc::STDOUT_FILENO, libc::STDERR_FILENO] {
            if let Ok(Object::Output { line, .. }) = self.state.descriptors.object(fd)
                && !line.is_empty()
            {
                self.write_bytes(fd, Bytes::from_static(b"\n"), None)?;
            }
        }
        Err(CallError::Exited(code))
    }

    pub fn close(&mut self, fd: Fd) -> CallResult {
        match self.state.descriptors.release(fd)? {
            Some(Object::Socket(socket)) => self.close_socket(socket),
            Some(Object::Pipe { peer: Some(other), .. }) => {
                if let Some(Object::Pipe { peer, .. }) = self.state.descriptors.by_id(other) {
                    *peer = None;
                }
            }
            _ => {}
        }
        Ok(0)
    }

    pub fn duplicate(&mut self, fd: Fd, target: Option<Fd>) -> CallResult {
        let id = self.state.descriptors.id(fd)?;
        let Some(target) = target else { return Ok(self.state.descriptors.assign(id).into()) };
        if target != fd && self.state.descriptors.id(target).is_ok() {
            self.close(target)?;
        }
        self.state.descriptors.set(u16::try_from(target).map_err(|_| Errno::EBADF)?.into(), id);
        Ok(target.into())
    }

    /// Creates a pipe or a socket pair, and writes its two descriptors to `result`.
    pub fn pipe(&mut self, result: i64, flags: i32) -> CallResult {
        let descriptors = &mut self.state.descriptors;
        let end = |peer| Object::Pipe { received: BytesMut::new(), peer };
        let is_nonblocking = flags & libc::O_NONBLOCK != 0;
        let first = descriptors.open(end(None), is_nonblocking);
        let second = descriptors.open(end(descriptors.id(first).ok()), is_nonblocking);
        *descriptors.object(first)? = end(descriptors.id(second).ok());
        self.memory.write(result, [first, second].map(Fd::to_ne_bytes).as_flattened())?;
        Ok(0)
    }

    pub fn fcntl(&mut self, fd: Fd, command: i32, argument: i32) -> CallResult {
        let description = self.state.descriptors.description(fd)?;
        match command {
            libc::F_GETFL if description.is_nonblocking => {
                Ok((libc::O_RDWR | libc::O_NONBLOCK).into())
            }
            libc::F_GETFL => Ok(libc::O_RDWR.into()),
            libc::F_SETFL => {
                description.is_nonblocking = argument & libc::O_NONBLOCK != 0;
                Ok(0)
            }
            // The process has no children, and no other process uses its disk.
            libc::F_GETFD | libc::F_SETFD | libc::F_SETLK | libc::F_SETLKW => Ok(0),
            F_SET_RW_HINT => Ok(0),
            _ => Err(CallError::Unsupported(format!("calls `fcntl` with command {command}"))),
        }
    }

    pub fn ioctl(&mut self, fd: Fd, command: u64, result: i64) -> CallResult {
        let available = match self.state.descriptors.object(fd)? {
            _ if command != libc::FIONREAD => return Err(Errno::ENOTTY.into()),
            Object::Socket(Socket { received, .. }) | Object::Pipe { received, .. } => {
                received.len()
            }
            Object::File(file) => {
                let OpenFile { path, storage, position, .. } = file.clone();
                self.file_length(&path, &storage).saturating_sub(position) as usize
            }
            _ => 0,
        };
        self.memory.write(result, &(available as i32).to_ne_bytes())?;
        Ok(0)
    }
}
