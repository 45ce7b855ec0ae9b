//! Opening and closing files. All files are real, except those that describe the host.

use super::call::{SystemCall, int};
use super::memory::string;
use super::{host, paths};
use crate::linux::*;
use crate::protocol::{CONTROL_FD, LAST_FD, host_file};
use crate::syscall::{input, memfd_create, syscall};

/// # Safety
/// `call` is an `open` or `openat` whose path is the argument at `path_index`.
pub unsafe fn open(call: SystemCall, path_index: usize) -> i64 {
    // SAFETY: The path is a C string.
    let path = unsafe { string(call.arguments()[path_index]) };
    if host::is_hidden(path) {
        return -ENOENT;
    }
    if let Some(content) = host_file(path).or(host::resolver_file(path)) {
        let fd = memfd_create(c"host");
        // SAFETY: The kernel reads `content`.
        unsafe { syscall(SYS_PWRITE64, [fd, input(content), content.len() as i64, 0]) };
        return fd;
    }
    paths::run(call)
}

/// Whether an `ioctl` request is for terminals, pipes or sockets. Those of file systems can change
/// a real file through a read-only descriptor.
pub fn is_stream_request(request: i64) -> bool {
    const TERMINAL: u8 = b'T';
    const SOCKET: u8 = 0x89;
    matches!((request >> 8) as u8, TERMINAL | SOCKET)
}

/// Whether `fd` is reserved for the runtime. Programs often close every descriptor before starting
/// a child process.
pub fn is_reserved(fd: i64) -> bool {
    (CONTROL_FD..=LAST_FD).contains(&int(fd))
}

/// # Safety
/// `call` is a `close_range`.
pub unsafe fn close_range(call: SystemCall) -> i64 {
    let [first, last, ..] = call.arguments().map(|fd| i64::from(fd as u32));
    // An empty subrange fails harmlessly.
    // SAFETY: Both subranges are within the range that the program is closing.
    unsafe {
        call.with(1, last.min(CONTROL_FD - 1)).run();
        call.with(0, first.max(LAST_FD + 1)).run();
    }
    0
}
