//! `poll` and level-triggered `epoll`. Both use the same event bits.

use nix::errno::Errno;
use nix::libc::{self, EPOLLERR, EPOLLHUP, EPOLLIN, EPOLLOUT};

use super::descriptors::{Fd, Interest, Object, ObjectId, SocketState};
use super::kernel::{CallError, CallResult, Kernel, Wait};

impl Kernel<'_, '_> {
    /// The events in `wanted` that are ready, and any error. A closed object has no events.
    fn ready_events(&self, id: ObjectId, wanted: i32) -> i32 {
        let Some(object) = self.state.descriptors.get(id) else { return 0 };
        let when = |condition: bool, events: i32| if condition { events } else { 0 };
        let events = match object {
            Object::Socket(socket) => match &socket.state {
                SocketState::New => EPOLLOUT | EPOLLHUP,
                SocketState::Listening { backlog, .. } => when(!backlog.is_empty(), EPOLLIN),
                SocketState::Connecting => 0,
                SocketState::Established => {
                    let has_room = |conn| wanted & EPOLLOUT != 0 && !self.is_send_buffer_full(conn);
                    when(!socket.received.is_empty(), EPOLLIN)
                        | when(socket.conn.is_some_and(has_room), EPOLLOUT)
                }
                SocketState::PeerClosed => EPOLLIN | EPOLLOUT,
                SocketState::Closed => {
                    EPOLLIN | EPOLLOUT | EPOLLHUP | when(socket.error.is_some(), EPOLLERR)
                }
            },
            Object::Pipe { peer: None, .. } => EPOLLIN | EPOLLOUT | EPOLLHUP,
            Object::Pipe { received, .. } => EPOLLOUT | when(!received.is_empty(), EPOLLIN),
            Object::EventFd(count) => EPOLLOUT | when(*count > 0, EPOLLIN),
            Object::StandardInput => when(!self.host.input.is_empty(), EPOLLIN),
            _ => EPOLLIN | EPOLLOUT,
        };
        events & (wanted | EPOLLERR | EPOLLHUP)
    }

    /// `entries` points to an array of `struct pollfd`.
    pub fn poll(&mut self, entries: i64, count: usize, timeout_ms: i32) -> CallResult {
        let mut bytes = self.memory.read(entries, 8 * count)?;
        let mut ready = 0;
        for entry in bytes.as_chunks_mut::<8>().0 {
            let [fd @ .., low, high, _, _] = *entry;
            let fd = Fd::from_ne_bytes(fd);
            let events = match self.state.descriptors.id(fd) {
                Ok(id) => self.ready_events(id, i16::from_ne_bytes([low, high]).into()) as i16,
                Err(_) if fd < 0 => 0,
                Err(_) => libc::POLLNVAL,
            };
            entry[6..].copy_from_slice(&events.to_ne_bytes());
            ready += usize::from(events != 0);
        }
        self.memory.write(entries, &bytes)?;
        count_or_block(ready, timeout_ms)
    }

    pub fn epoll_control(&mut self, epoll: Fd, operation: i32, fd: Fd, event: i64) -> CallResult {
        let object = self.state.descriptors.id(fd)?;
        let Object::Epoll(interests) = self.state.descriptors.object(epoll)? else {
            return Err(Errno::EINVAL.into());
        };
        if operation == libc::EPOLL_CTL_DEL {
            interests.remove(&fd).ok_or(Errno::ENOENT)?;
            return Ok(0);
        }
        let [a, b, c, d, user_data @ ..] = self.memory.read_array::<12>(event)?;
        let events = i32::from_ne_bytes([a, b, c, d]);
        if events & (libc::EPOLLET | libc::EPOLLONESHOT) != 0 {
            return Err(CallError::Unsupported("uses edge-triggered or one-shot epoll".to_owned()));
        }
        interests.insert(fd, Interest { object, events, user_data });
        Ok(0)
    }

    pub fn epoll_wait(&self, epoll: Fd, result: i64, limit: usize, timeout_ms: i32) -> CallResult {
        let descriptors = &self.state.descriptors;
        let Some(Object::Epoll(interests)) = descriptors.get(descriptors.id(epoll)?) else {
            return Err(Errno::EINVAL.into());
        };
        let mut bytes = Vec::new();
        let mut ready = 0;
        for interest in interests.values() {
            let events = self.ready_events(interest.object, interest.events);
            if events != 0 && ready < limit {
                bytes.extend(events.to_ne_bytes());
                bytes.extend(interest.user_data);
                ready += 1;
            }
        }
        self.memory.write(result, &bytes)?;
        count_or_block(ready, timeout_ms)
    }
}

fn count_or_block(ready: usize, timeout_ms: i32) -> CallResult {
    if ready == 0 && timeout_ms != 0 {
        return Err(CallError::Blocked(Wait::Readiness { timeout_ms }));
    }
    Ok(ready as i64)
}
