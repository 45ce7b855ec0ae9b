//! Sends requests to the supervisor. The clocks change only with its replies.

use super::memory::{Global, UserBytes, UserPtr, format, output, until_zero};
use crate::linux::*;
use crate::protocol::{
    CONTROL_FD, DATA_ADDRESS, LISTENER_PATH, Message, Reply, ReplyKind, Request, RequestKind,
    TEXT_BYTES_MAX, UNIX_ADDRESS_BYTES,
};
use crate::syscall::{input, integer_syscall, syscall};

static LAST_REPLY: Global<Reply> = Global::new(Reply::at(0, 0));

/// The text of the last reply that had one.
pub static TEXT: Text = Text::new();

/// Room for the text of a reply, which is stored as a C string.
pub struct Text(Global<[u8; TEXT_BYTES_MAX + 1]>);

impl Text {
    pub const fn new() -> Self {
        Self(Global::new([0; TEXT_BYTES_MAX + 1]))
    }

    pub fn address(&self) -> i64 {
        self.0.as_ptr().expose_provenance() as i64
    }

    fn receive(&self, length: i64) {
        assert!(length as usize <= TEXT_BYTES_MAX);
        // SAFETY: The text and its terminator fit in the buffer.
        unsafe {
            syscall(SYS_RECVFROM, [CONTROL_FD, self.address(), length, MSG_WAITALL]);
            UserPtr::new(self.address() + length).write(0_u8);
        }
    }
}

pub fn now_us() -> i64 {
    LAST_REPLY.get().now_us
}

pub fn wall_us() -> i64 {
    LAST_REPLY.get().wall_us
}

pub fn request(kind: RequestKind, value: i64) -> i64 {
    request_with_text(kind, value, &[])
}

pub fn request_with_text(kind: RequestKind, value: i64, text: &[u8]) -> i64 {
    exchange(Request::new(kind, value), text).value
}

pub fn exchange(request: Request, text: &[u8]) -> Reply {
    exchange_into(request, text, &TEXT)
}

/// Sends a wait request, and makes any system calls that the supervisor asks for in the meantime.
pub fn wait(request: Request) -> Reply {
    const ARGUMENT_BYTES: i64 = size_of::<[i64; 6]>() as i64;
    let mut reply = exchange(request, &[]);
    while reply.kind == ReplyKind::Execute {
        let data = TEXT.address() + ARGUMENT_BYTES;
        let resolve = |argument: i64| match argument.wrapping_sub(DATA_ADDRESS) {
            offset @ 0..1_024 => data + offset,
            _ => argument,
        };
        let mut updated = [0; 128];
        // SAFETY: The text starts with the arguments. The supervisor is trusted to send valid
        // calls.
        let result = unsafe {
            let arguments = UserPtr::new(TEXT.address()).read().unwrap_or([0; 6]);
            let result = syscall(reply.value, arguments.map(resolve));
            UserBytes::new(data, reply.text_bytes - ARGUMENT_BYTES).read(&mut updated);
            result
        };
        reply = exchange(Request::new(RequestKind::Executed, result), &updated);
    }
    reply
}

pub fn exchange_into(request: Request, text: &[u8], reply_text: &Text) -> Reply {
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
    let reply = Reply::decode(message);
    if reply.text_bytes > 0 {
        reply_text.receive(reply.text_bytes);
    }
    LAST_REPLY.set(reply);
    reply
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
    let address =
        format::<UNIX_ADDRESS_BYTES>(format_args!("{}\0{path}", char::from(AF_UNIX as u8)));
    // SAFETY: Both calls only read `address`.
    unsafe { syscall(call as i64, [fd, input(&address), address.len() as i64]) }
}

pub fn report_escape(reason: core::fmt::Arguments) -> ! {
    let reason = format::<512>(reason);
    loop {
        request_with_text(RequestKind::Escape, 0, until_zero(&reason));
    }
}

/// Terminates the program because it cannot be simulated. The reason is a verb phrase, such as
/// "sends UDP".
macro_rules! escape {
    ($($reason:tt)*) => { $crate::runtime::supervisor::report_escape(format_args!($($reason)*)) };
}
pub(super) use escape;
