//! Sends requests to the supervisor. The clocks change only with its replies.

use core::ffi::CStr;

use super::memory::{Global, format, output};
use crate::linux::*;
use crate::protocol::{CONTROL_FD, LISTENER_PATH, Message, Reply, Request, RequestKind};
use crate::syscall::{input, integer_syscall, syscall};

static LAST_REPLY: Global<Reply> = Global::new(Reply::at(0, 0));

pub fn now_us() -> i64 {
    LAST_REPLY.get().now_us
}

pub fn wall_us() -> i64 {
    LAST_REPLY.get().wall_us
}

pub fn request(kind: RequestKind, value: i64) -> i64 {
    request_with_text(kind, value, "")
}

pub fn request_with_text(kind: RequestKind, value: i64, text: &str) -> i64 {
    exchange(Request::new(kind, value), text).value
}

pub fn exchange(request: Request, text: &str) -> Reply {
    const BYTES: i64 = size_of::<Message>() as i64;
    let mut message = Request { text_bytes: text.len(), ..request }.encode();
    let parts = [[input(&message), BYTES], [input(text), text.len() as i64]];
    // SAFETY: The kernel reads `message` and `text`, each with its length.
    unsafe { syscall(SYS_WRITEV, [CONTROL_FD, input(&parts), 2]) };
    // SAFETY: The kernel writes at most the bytes of `message`.
    if unsafe { syscall(SYS_READ, [CONTROL_FD, output(&mut message), BYTES]) } != BYTES {
        // The supervisor is gone.
        integer_syscall(SYS_EXIT_GROUP, [1]);
    }
    LAST_REPLY.set(Reply::decode(message));
    LAST_REPLY.get()
}

/// Copies the process and gives the copy its own control socket. `flags` are `clone` flags that
/// share nothing. Returns `None` in the copy, and the reply to `Fork` in the original.
pub fn fork(flags: i64) -> Option<i64> {
    assert!(flags & !CLONE_PARENT == 0);
    let control = integer_syscall(SYS_SOCKET, [AF_UNIX, SOCK_STREAM]);
    if connect(control) < 0 {
        return Some(-EAGAIN);
    }
    // SAFETY: The process has one kernel thread, so the child gets a consistent copy.
    let child = unsafe { syscall(SYS_CLONE, [flags | SIGCHLD]) };
    if child < 0 {
        report_escape(format_args!("cannot fork (os error {})", -child));
    }
    if child == 0 {
        integer_syscall(SYS_DUP2, [control, CONTROL_FD]);
    }
    integer_syscall(SYS_CLOSE, [control]);
    (child > 0).then(|| request(RequestKind::Fork, child))
}

/// Connects a Unix socket to the supervisor's listener.
pub fn connect(fd: i64) -> i64 {
    with_unix_address(AddressCall::Connect, fd, format_args!("{LISTENER_PATH}"))
}

/// The calls that take a socket and an address.
#[derive(Clone, Copy)]
#[repr(i64)]
pub enum AddressCall {
    Bind = SYS_BIND,
    Connect = SYS_CONNECT,
}

pub fn with_unix_address(call: AddressCall, fd: i64, path: core::fmt::Arguments) -> i64 {
    let address = format::<64>(format_args!("{}\0{path}", char::from(AF_UNIX as u8)));
    // SAFETY: Both calls only read `address`.
    unsafe { syscall(call as i64, [fd, input(&address), address.len() as i64]) }
}

pub fn report_escape(reason: core::fmt::Arguments) -> ! {
    let reason = format::<512>(reason);
    let reason =
        CStr::from_bytes_until_nul(&reason).unwrap_or_default().to_str().unwrap_or_default();
    loop {
        request_with_text(RequestKind::Escape, 0, reason);
    }
}

/// Terminates the program because it cannot be simulated. The reason is a verb phrase, such as
/// "sends UDP".
macro_rules! escape {
    ($($reason:tt)*) => { $crate::runtime::supervisor::report_escape(format_args!($($reason)*)) };
}
pub(super) use escape;
