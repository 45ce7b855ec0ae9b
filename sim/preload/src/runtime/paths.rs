//! Lets the supervisor redirect each path to the run's private files, and fail or interrupt each
//! change to a file.

use super::call::{SystemCall, int};
use super::memory::{c_bytes, format};
use super::scheduler::{self, Wait};
use super::supervisor::{self, Text, now_us};
use crate::linux::*;
use crate::protocol::{CRASH_AFTERWARDS, PathAccess, Request, RequestKind};
use crate::syscall::input;

/// The replacements for the first and second path of a call.
static PATHS: [Text; 2] = [const { Text::new() }; 2];

/// The position of a path among the arguments of a call.
#[derive(Clone, Copy)]
enum Position {
    /// The path is relative to the working directory.
    Plain(usize),
    /// The path is relative to the directory in the preceding argument.
    At(usize),
}

fn open_access(flags: i64) -> PathAccess {
    if flags & O_DIRECTORY != 0 || flags & (O_ACCMODE | O_CREAT | O_TRUNC) == 0 {
        if flags & O_NOFOLLOW == 0 { PathAccess::Open } else { PathAccess::OpenLink }
    } else if flags & (O_EXCL | O_TRUNC) != 0 {
        PathAccess::Overwrite
    } else {
        PathAccess::Modify
    }
}

fn paths_of(call: SystemCall) -> Option<(PathAccess, &'static [Position])> {
    use PathAccess::*;
    use Position::*;
    let [_, b, c, d, e, _] = call.arguments();
    let inspect = |flags| if flags & AT_SYMLINK_NOFOLLOW == 0 { Inspect } else { InspectLink };
    Some(match call.number() {
        SYS_OPEN => (open_access(b), &[Plain(0)]),
        SYS_OPENAT => (open_access(c), &[At(1)]),
        SYS_STAT | SYS_ACCESS | SYS_CHDIR | SYS_STATFS => (Inspect, &[Plain(0)]),
        SYS_GETXATTR | SYS_LISTXATTR => (Inspect, &[Plain(0)]),
        SYS_INOTIFY_ADD_WATCH => (Inspect, &[Plain(1)]),
        SYS_FACCESSAT | SYS_FACCESSAT2 => (Inspect, &[At(1)]),
        SYS_NEWFSTATAT => (inspect(d), &[At(1)]),
        SYS_STATX => (inspect(c), &[At(1)]),
        SYS_LSTAT | SYS_READLINK | SYS_LGETXATTR | SYS_LLISTXATTR => (InspectLink, &[Plain(0)]),
        SYS_READLINKAT => (InspectLink, &[At(1)]),
        SYS_CREAT | SYS_TRUNCATE => (Overwrite, &[Plain(0)]),
        SYS_CHMOD | SYS_CHOWN | SYS_LCHOWN | SYS_UTIME | SYS_UTIMES => (Modify, &[Plain(0)]),
        SYS_SETXATTR | SYS_LSETXATTR | SYS_REMOVEXATTR | SYS_LREMOVEXATTR => (Modify, &[Plain(0)]),
        SYS_FCHMODAT | SYS_FCHMODAT2 | SYS_FCHOWNAT | SYS_UTIMENSAT => (Modify, &[At(1)]),
        SYS_FUTIMESAT => (Modify, &[At(1)]),
        SYS_MKDIR | SYS_MKNOD => (Create, &[Plain(0)]),
        SYS_MKDIRAT | SYS_MKNODAT => (Create, &[At(1)]),
        SYS_SYMLINK => (Create, &[Plain(1)]),
        SYS_SYMLINKAT => (Create, &[At(2)]),
        SYS_UNLINK | SYS_RMDIR => (Remove, &[Plain(0)]),
        SYS_UNLINKAT => (Remove, &[At(1)]),
        SYS_RENAME | SYS_LINK => (Rename, &[Plain(0), Plain(1)]),
        // Otherwise the new name would be a hard link to the real target of a symbolic link.
        SYS_LINKAT if e & AT_SYMLINK_FOLLOW != 0 => (Modify, &[At(1), At(3)]),
        SYS_RENAMEAT | SYS_RENAMEAT2 | SYS_LINKAT => (Rename, &[At(1), At(3)]),
        _ => return None,
    })
}

/// Executes any call, with its paths redirected.
pub fn run(mut call: SystemCall) -> i64 {
    let Some((mut access, positions)) = paths_of(call) else { return call.run() };
    let arguments = call.arguments();
    let mut decision = 0;
    for (position, replacement) in positions.iter().zip(&PATHS) {
        let (directory, index) = match *position {
            Position::Plain(index) => (AT_FDCWD, index),
            Position::At(index) => (int(arguments[index - 1]), index),
        };
        // SAFETY: According to `paths_of`, the argument is null or a C string.
        let path = unsafe { c_bytes(arguments[index]) };
        if path.is_empty() {
            // With `AT_EMPTY_PATH`, the call applies to a descriptor, which may be of a real file.
            if matches!(access, PathAccess::Inspect | PathAccess::InspectLink) {
                continue;
            }
            return -ENOENT;
        }
        let mut request = Request::new(RequestKind::Path, directory);
        request.arguments[0] = core::mem::replace(&mut access, PathAccess::Replace) as i64;
        let reply = supervisor::exchange_into(request, path, replacement);
        if reply.text_bytes > 0 {
            // SAFETY: The text is a C string, and no other thread runs before the call is made.
            call = unsafe { call.with(index, replacement.address()) };
        }
        if reply.value != 0 {
            decision = reply.value;
        }
    }
    run_as_decided(call, decision)
}

/// Changes the attributes of a descriptor through its path, so that the change is redirected too.
pub fn change_attributes(call: SystemCall) -> i64 {
    let [fd, b, c, d, e, f] = call.arguments();
    let text = format::<32>(format_args!("/proc/self/fd/{}", int(fd)));
    let path = input(&text);
    let (number, arguments) = match call.number() {
        SYS_FCHMOD => (SYS_CHMOD, [path, b, c, d, e, f]),
        SYS_FCHOWN => (SYS_CHOWN, [path, b, c, d, e, f]),
        SYS_FSETXATTR => (SYS_SETXATTR, [path, b, c, d, e, f]),
        SYS_FREMOVEXATTR => (SYS_REMOVEXATTR, [path, b, c, d, e, f]),
        SYS_UTIMENSAT if b == 0 => (SYS_UTIMENSAT, [AT_FDCWD, path, c, 0, 0, 0]),
        _ => return run(call),
    };
    // SAFETY: Each of these calls takes the same arguments as the original, except for the path.
    run(unsafe { SystemCall::new(number, arguments) })
}

/// Executes a call that changes the regular file `fd`.
pub fn write(call: SystemCall, fd: i64) -> i64 {
    run_as_decided(call, supervisor::request(RequestKind::Write, int(fd)))
}

fn run_as_decided(call: SystemCall, decision: i64) -> i64 {
    match decision {
        ..0 => return decision,
        0 => return call.run(),
        CRASH_AFTERWARDS => _ = call.run(),
        hang_us => {
            let deadline = now_us() + hang_us;
            while scheduler::wait(Wait { deadline, futex: None, polls: false }) == -EINTR {}
        }
    }
    supervisor::request(RequestKind::Crash, 0)
}
