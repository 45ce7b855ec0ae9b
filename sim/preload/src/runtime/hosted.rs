//! Forwards the system calls of a hosted process to the supervisor.
//!
//! Only memory, threads, signals and clocks stay in the process. It has no real descriptors, so it
//! cannot observe the real host, and `fork` copies all of its state.

use super::call::{SystemCall, int};
use super::memory::{Global, format};
use super::scheduler::{self, Wait};
use super::supervisor::{self, escape};
use crate::linux::*;
use crate::protocol::{NEVER, ReplyKind, Request, RequestKind};
use crate::syscall::{input, integer_syscall, syscall};

pub static IS_HOSTED: Global<bool> = Global::new(false);

/// Returns `None` if the call is handled as in any other process.
pub fn emulate(call: SystemCall) -> Option<i64> {
    if !IS_HOSTED.get() {
        return None;
    }
    let arguments = call.arguments();
    match call.number() {
        SYS_MMAP if arguments[3] & MAP_ANONYMOUS == 0 => Some(map_file(arguments)),
        SYS_MUNMAP => {
            // The supervisor saves the contents of a mapped file first.
            while forward(SYS_MUNMAP, arguments) == -EINTR {}
            None
        }
        SYS_MMAP | SYS_MPROTECT | SYS_MREMAP | SYS_MADVISE | SYS_BRK => None,
        SYS_CLOCK_GETTIME | SYS_GETTIMEOFDAY | SYS_TIME | SYS_NANOSLEEP | SYS_CLOCK_NANOSLEEP => {
            None
        }
        SYS_CLONE if arguments[0] & CLONE_THREAD != 0 => None,
        SYS_CLONE3 | SYS_EXIT | SYS_FUTEX | SYS_GETTID | SYS_GETPID | SYS_SCHED_YIELD => None,
        SYS_RSEQ | SYS_SET_ROBUST_LIST | SYS_SCHED_GETAFFINITY | SYS_SETPRIORITY => None,
        SYS_TGKILL | SYS_RT_SIGACTION | SYS_RT_SIGPROCMASK | SYS_SIGALTSTACK | SYS_PAUSE => None,
        SYS_GETRANDOM | SYS_SYSINFO | SYS_GETRUSAGE | SYS_TIMES => None,
        number => Some(forward(number, arguments)),
    }
}

/// The supervisor accesses the call's buffers directly, while this thread waits for the result.
fn forward(number: i64, arguments: [i64; 6]) -> i64 {
    let thread = scheduler::current();
    let request = Request {
        thread: thread.number.get(),
        arguments,
        ..Request::new(RequestKind::Call, number)
    };
    let reply = supervisor::exchange(request, &[]);
    if reply.kind != ReplyKind::Blocked {
        return reply.value;
    }
    scheduler::wait(Wait { deadline: NEVER, futex: None, polls: false });
    thread.call_result.take().unwrap_or_else(|| {
        supervisor::exchange(Request { kind: RequestKind::Cancel, ..request }, &[]);
        -EINTR
    })
}

/// Maps a real file directly. A simulated file becomes anonymous memory that the supervisor fills.
fn map_file([address, length, protection, flags, fd, offset]: [i64; 6]) -> i64 {
    let map = |extra_flags: i64, fd: i64, offset: i64| {
        let flags = flags & !MAP_SHARED | MAP_PRIVATE | extra_flags;
        // SAFETY: The program has asked for a mapping with this address, length and protection.
        unsafe { syscall(SYS_MMAP, [address, length, protection, flags, fd, offset]) }
    };
    let supervisor_fd = supervisor::request(RequestKind::RealFile, int(fd));
    if supervisor_fd < 0 {
        let start = map(MAP_ANONYMOUS, -1, 0);
        if start < 0 {
            return start;
        }
        return forward(SYS_MMAP, [start, length, protection, flags, fd, offset]);
    }
    let supervisor = integer_syscall(SYS_GETPPID, []);
    let path = format::<64>(format_args!("/proc/{supervisor}/fd/{supervisor_fd}"));
    // SAFETY: The kernel reads a C string.
    let real_fd = unsafe { syscall(SYS_OPEN, [input(&path), 0]) };
    if real_fd < 0 {
        escape!("cannot open a file through /proc (os error {})", -real_fd);
    }
    let start = map(0, real_fd, offset);
    integer_syscall(SYS_CLOSE, [real_fd]);
    start
}
