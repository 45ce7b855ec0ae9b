//! Emulates UDP. The supervisor receives every datagram, and may respond to it, as it does to a DNS
//! query. The socket is a Unix socket that is connected to itself, and holds the responses.

use super::call::{SystemCall, int};
use super::memory::{UserBytes, UserPtr};
use super::network::{self, InternetSocket, SizedResult};
use super::supervisor::{self, TEXT};
use crate::linux::*;
use crate::protocol::{Request, RequestKind};
use crate::syscall::syscall;

/// The size of a `struct mmsghdr`, and the offset of its `msg_len`.
const MESSAGE_BYTES: i64 = 64;
const SENT_LENGTH_OFFSET: i64 = 56;

fn udp_socket(fd: i64) -> Option<InternetSocket> {
    InternetSocket::of(fd).filter(|socket| socket.is_udp())
}

/// Whether the call sends to a Unix socket by name, which would bypass `connect`.
fn has_unix_address(call: SystemCall) -> bool {
    let [_, header, _, _, address, length] = call.arguments();
    // SAFETY: A `msghdr` starts with an address and its length, and an address with its family.
    unsafe {
        let [address, length] = match call.number() {
            SYS_SENDTO => [address, length],
            SYS_SENDMSG | SYS_SENDMMSG => UserPtr::new(header).read().unwrap_or([0; 2]),
            _ => return false,
        };
        int(length) > 2 && UserPtr::<u16>::new(address).read() == Some(AF_UNIX as u16)
    }
}

/// Handles a call that writes to the descriptor in its first argument, if that is a UDP socket.
pub fn send(call: SystemCall) -> Option<i64> {
    let [fd, b, c, _, e, f] = call.arguments();
    let Some(socket) = udp_socket(fd) else { return has_unix_address(call).then_some(-ENOENT) };
    let send = |data: UserBytes, address: UserBytes| {
        let port = network::read_address(address).map_or(socket.peer_port, |peer| peer.port());
        let mut start = [0; 512];
        data.read(&mut start);
        let request = Request::new(RequestKind::Datagram, port.into());
        let reply = supervisor::exchange(request, &start[..data.length().min(start.len())]);
        if reply.text_bytes > 0 {
            // SAFETY: The kernel reads the text of the reply.
            unsafe { syscall(SYS_SENDTO, [fd, TEXT.address(), reply.text_bytes, MSG_DONTWAIT]) };
        }
        data.length() as i64
    };
    // SAFETY: The arguments are interpreted as the man pages define them. A `msghdr` starts with an
    // address, its length, and a pointer to pairs of a buffer and its length.
    unsafe {
        let first_part = |parts| {
            let [buffer, length] = UserPtr::<[i64; 2]>::new(parts).read().unwrap_or_default();
            UserBytes::new(buffer, length)
        };
        let send_message = |header| {
            let [address, length, parts] = UserPtr::new(header).read().unwrap_or([0_i64; 3]);
            send(first_part(parts), UserBytes::new(address, int(length)))
        };
        Some(match call.number() {
            SYS_WRITE => send(UserBytes::new(b, c), UserBytes::new(0, 0)),
            SYS_WRITEV => send(first_part(b), UserBytes::new(0, 0)),
            SYS_SENDTO => send(UserBytes::new(b, c), UserBytes::new(e, int(f))),
            SYS_SENDMSG => send_message(b),
            SYS_SENDMMSG => {
                for header in (0..int(c)).map(|index| b + index * MESSAGE_BYTES) {
                    UserPtr::new(header + SENT_LENGTH_OFFSET).write(send_message(header) as u32);
                }
                int(c)
            }
            _ => -EINVAL,
        })
    }
}

/// Runs `read`, and reports the name server as the sender if the socket is a UDP socket.
///
/// # Safety
/// `address` and `length` meet the requirements of [`SizedResult::new`].
pub unsafe fn receive(fd: i64, address: i64, length: i64, read: impl FnOnce() -> i64) -> i64 {
    if address == 0 {
        return read();
    }
    // SAFETY: The caller guarantees that both addresses are valid.
    let sender = unsafe { SizedResult::new(address, length) };
    let result = read();
    if let Some(socket) = udp_socket(fd).filter(|_| result >= 0) {
        socket.store_address(53, sender);
    }
    result
}
