//! Configures a command to start with the runtime preloaded.

use std::fs::File;
use std::io::{self, Write};
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

use crate::linux::*;
use crate::protocol::{CONTROL_FD, LAST_FD};
use crate::syscall::{input, integer_syscall, memfd_create, syscall};

const LIBRARY: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/libpreload.so"));

/// Injects the runtime into `command` and returns the control socket. `listener` is the path of a
/// Unix socket. The caller must add [`crate::protocol::LIBRARY_PATH`] to `LD_PRELOAD`.
pub fn inject(command: &mut Command, listener: &Path) -> io::Result<UnixStream> {
    let (ours, theirs) = UnixStream::pair()?;
    let open = |path| File::options().read(true).custom_flags(O_PATH as i32).open(path);
    let inherited: [OwnedFd; 3] = [theirs.into(), library()?.into(), open(listener)?.into()];
    // SAFETY: `prepare` only makes system calls, which is allowed between `fork` and `execve`.
    unsafe { command.pre_exec(move || prepare(&inherited)) };
    Ok(ours)
}

/// Uses an in-memory file, because temporary directories are often mounted with `noexec`.
fn library() -> io::Result<File> {
    let fd = check(memfd_create(c"rehearsal"))?;
    // SAFETY: The descriptor is new.
    let mut file = unsafe { File::from_raw_fd(fd as i32) };
    file.write_all(LIBRARY)?;
    Ok(file)
}

fn prepare(inherited: &[OwnedFd; 3]) -> io::Result<()> {
    // If this call is denied, the runtime reports the error.
    integer_syscall(SYS_PERSONALITY, [ADDR_NO_RANDOMIZE]);
    // A run must not depend on ignored signals or open files inherited from the parent process.
    for signal in 1..=64 {
        // SAFETY: The kernel reads a `SignalAction`, which installs no handler.
        unsafe { syscall(SYS_RT_SIGACTION, [signal, input(&SignalAction::default()), 0, 8]) };
    }
    integer_syscall(SYS_CLOSE_RANGE, [3, u32::MAX.into(), CLOSE_RANGE_CLOEXEC]);
    // Duplicate in two steps, because one descriptor may currently have another's target number.
    let copy = |fd: &OwnedFd| {
        integer_syscall(SYS_FCNTL, [fd.as_raw_fd().into(), F_DUPFD_CLOEXEC, LAST_FD + 1])
    };
    for (target, copy) in (CONTROL_FD..).zip(inherited.each_ref().map(copy)) {
        check(integer_syscall(SYS_DUP2, [check(copy)?, target]))?;
    }
    Ok(())
}

fn check(result: i64) -> io::Result<i64> {
    if result < 0 { Err(io::Error::from_raw_os_error(-result as i32)) } else { Ok(result) }
}
