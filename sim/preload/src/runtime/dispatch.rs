//! The SIGSYS handler and the table of emulated system calls.

use super::call::{SystemCall, int, rehearsal_sigreturn};
use super::memory::{UserBytes, UserPtr};
use super::scheduler::{self, CALL_WORK};
use super::supervisor::escape;
use super::threads::with_signal_mask;
use super::{
    clock, datagrams, files, host, hosted, io, network, paths, processes, random, signals, threads,
};
use crate::linux::*;
use crate::protocol::NEVER;

/// The number of output bytes that count as one unit of work. This throttles output floods.
const PRINTED_BYTES_PER_WORK: i64 = 16;
const SYSCALL_INSTRUCTION_BYTES: i64 = 2;

/// # Safety
/// Only the kernel calls this, with the context of a thread that has made a system call.
pub unsafe extern "C" fn handle_sigsys(_signal: i32, _info: i64, context: &mut SignalContext) {
    let SignalContext { rax: number, rdi, rsi, rdx, r10, r8, r9, .. } = *context;
    if number == SYS_RT_SIGRETURN {
        // One of the program's signal handlers is returning. Reissue the call from an address that
        // is not intercepted.
        context.rip = rehearsal_sigreturn as *const () as i64;
        return;
    }
    // SAFETY: These are the registers of the call, whose thread continues when the handler returns.
    let call = unsafe { SystemCall::new(number, [rdi, rsi, rdx, r10, r8, r9]) };
    scheduler::current().mask.set(context.mask);
    let result = hosted::emulate(call).unwrap_or_else(|| emulate(call, context));
    // In a hosted process, only the threads that wait for a shared futex poll.
    let may_end_poll = match number {
        SYS_FUTEX => rsi & FUTEX_PRIVATE_FLAG == 0,
        SYS_CLOCK_GETTIME | SYS_NANOSLEEP | SYS_SCHED_YIELD => false,
        _ => !hosted::IS_HOSTED.get(),
    };
    if may_end_poll {
        scheduler::notify();
    }
    if result != -EINTR {
        scheduler::charge(work(call, result));
    }
    threads::raise_signals(context.mask);
    if result == -EINTR && is_restartable(call) && signals::should_restart(context.mask) {
        context.rip -= SYSCALL_INSTRUCTION_BYTES;
    } else {
        context.rax = result;
    }
}

fn emulate(call: SystemCall, context: &mut SignalContext) -> i64 {
    let [a, b, c, d, e, f] = call.arguments();
    // SAFETY: Each arm interprets the arguments as the Linux man pages define them, and passes a
    // call only to an `unsafe fn` that is documented to accept it. The pointers are used before the
    // call returns, and `with` replaces only process ids.
    unsafe {
        match call.number() {
            // Time
            SYS_CLOCK_GETTIME => clock::clock_gettime(a, UserPtr::new(b)),
            SYS_GETTIMEOFDAY => clock::gettimeofday(UserPtr::new(a), UserPtr::new(b)),
            SYS_TIME => clock::time(UserPtr::new(a)),
            SYS_NANOSLEEP => threads::sleep(clock::after(read(a)), UserPtr::new(b)),
            SYS_CLOCK_NANOSLEEP if b & TIMER_ABSTIME != 0 => {
                threads::sleep(clock::at(a, read(c)), UserPtr::NULL)
            }
            SYS_CLOCK_NANOSLEEP => threads::sleep(clock::after(read(c)), UserPtr::new(d)),
            SYS_ALARM if int(a) != 0 => unsupported("alarm"),
            SYS_SETITIMER if read::<[i64; 4]>(b).is_some_and(|timer| timer != [0; 4]) => {
                unsupported("setitimer")
            }
            SYS_TIMER_SETTIME => unsupported("timer_settime"),
            SYS_TIMERFD_SETTIME => unsupported("timerfd_settime"),

            // Threads
            SYS_CLONE if a & CLONE_THREAD != 0 => threads::clone(call, context),
            SYS_ARCH_PRCTL if int(a) == ARCH_SET_FS => {
                scheduler::current().thread_pointer.set(b);
                call.run()
            }
            SYS_EXIT => threads::exit(call),
            SYS_FUTEX => threads::futex(call),
            SYS_GETTID => threads::id(scheduler::current()),
            SYS_SCHED_YIELD => {
                scheduler::yield_now();
                0
            }
            SYS_RSEQ | SYS_SET_ROBUST_LIST => 0,
            SYS_SCHED_SETAFFINITY | SYS_SCHED_SETSCHEDULER | SYS_SETPRIORITY => 0,
            SYS_SCHED_GETPARAM | SYS_SCHED_GETSCHEDULER => call.with(0, 0).run(),
            SYS_GETPRIORITY => call.with(1, 0).run(),

            // Processes
            SYS_CLONE => processes::fork(a, b, UserPtr::new(d), context),
            SYS_FORK | SYS_VFORK => processes::fork(0, 0, UserPtr::NULL, context),
            SYS_EXECVE => processes::execve(call, context),
            SYS_WAIT4 => processes::wait4(call),
            SYS_WAITID => processes::waitid(call),
            SYS_GETPPID | SYS_GETPGRP => processes::related_id(call),
            SYS_GETPID | SYS_GETPGID | SYS_GETSID | SYS_SETSID => processes::id(),
            SYS_SETPGID => 0,
            // A snapshot needs all of the memory.
            SYS_MADVISE if int(c) == MADV_DONTFORK => 0,
            SYS_MADVISE if int(c) == MADV_WIPEONFORK => -EINVAL,

            // Signals
            SYS_KILL => processes::kill(int(a), int(b)),
            SYS_TKILL => threads::kill(int(a), int(b)),
            SYS_TGKILL => threads::kill(int(b), int(c)),
            SYS_RT_SIGACTION => signals::sigaction(call),
            SYS_RT_SIGPROCMASK => signals::sigprocmask(a, read(b), UserPtr::new(c), context),
            SYS_SIGALTSTACK => signals::sigaltstack(call, context),
            SYS_RT_SIGTIMEDWAIT => threads::sigtimedwait(call),
            SYS_RT_SIGSUSPEND => with_signal_mask(read(a), || threads::sleep(NEVER, UserPtr::NULL)),
            SYS_PAUSE => threads::sleep(NEVER, UserPtr::NULL),

            // Input and output
            SYS_READ | SYS_READV => io::read(call, 0),
            SYS_RECVFROM => datagrams::receive(a, e, f, || io::read(call, d)),
            SYS_RECVMSG => datagrams::receive(a, read(b).unwrap_or(0), b + 8, || io::read(call, c)),
            SYS_PWRITE64 | SYS_PWRITEV | SYS_PWRITEV2 | SYS_FTRUNCATE => paths::write(call, a),
            SYS_WRITE | SYS_WRITEV | SYS_SENDFILE => io::write(call, 0),
            SYS_SENDTO | SYS_SENDMMSG => io::write(call, d),
            SYS_SENDMSG => io::write(call, c),
            SYS_POLL => io::poll(call, clock::after_ms(c)),
            SYS_PPOLL => with_signal_mask(read(d), || io::poll(call, clock::after(read(c)))),
            SYS_EPOLL_WAIT => io::epoll_wait(call, clock::after_ms(d)),
            SYS_EPOLL_PWAIT => {
                with_signal_mask(read(e), || io::epoll_wait(call, clock::after_ms(d)))
            }
            SYS_EPOLL_PWAIT2 => {
                with_signal_mask(read(e), || io::epoll_wait(call, clock::after(read(d))))
            }
            SYS_SELECT => io::select(call, clock::after_timeval(read(e))),
            SYS_PSELECT6 => with_signal_mask(read(f).and_then(|mask| read(mask)), || {
                io::select(call, clock::after(read(e)))
            }),

            // Sockets and files
            SYS_SOCKET => network::socket(call),
            SYS_SOCKETPAIR => network::socket_pair(call, UserPtr::new(d)),
            SYS_BIND => network::bind(call),
            SYS_CONNECT => network::connect(call),
            SYS_ACCEPT | SYS_ACCEPT4 => network::accept(call, |call| io::read(call, 0)),
            SYS_LISTEN | SYS_GETSOCKNAME | SYS_GETPEERNAME => network::configure(call),
            SYS_GETSOCKOPT | SYS_SETSOCKOPT => network::configure(call),
            SYS_OPEN => files::open(call, 0),
            SYS_OPENAT => files::open(call, 1),
            SYS_CLOSE | SYS_FCNTL | SYS_IOCTL if files::is_reserved(a) => 0,
            SYS_IOCTL if !files::is_stream_request(b) => -ENOTTY,
            SYS_FCHMOD | SYS_FCHOWN | SYS_FSETXATTR | SYS_FREMOVEXATTR | SYS_UTIMENSAT => {
                paths::change_attributes(call)
            }
            SYS_CLOSE_RANGE => files::close_range(call),
            // Syncing is unnecessary, because only the program can crash, never its host.
            SYS_FSYNC | SYS_FDATASYNC | SYS_SYNC_FILE_RANGE => 0,

            // Host information
            SYS_GETRANDOM => random::fill(UserBytes::new(a, b)),
            SYS_SCHED_GETAFFINITY => host::sched_getaffinity(UserPtr::new(c)),
            SYS_SYSINFO => host::sysinfo(UserPtr::new(a)),
            SYS_UNAME => host::uname(call, UserPtr::new(a + host::NODE_NAME_OFFSET)),
            SYS_GETRUSAGE => answer(UserPtr::new(b), ResourceUsage::default()),
            SYS_TIMES => answer(UserPtr::new(a), [0_i64; 4]),

            // Programs fall back to other calls when these are missing, as on older kernels.
            SYS_CLONE3 | SYS_EXECVEAT | SYS_PIDFD_OPEN | SYS_FUTEX_WAITV => -ENOSYS,
            SYS_IO_URING_SETUP | SYS_IO_SETUP | SYS_SPLICE | SYS_OPENAT2 => -ENOSYS,
            // Calls that are newer than this table may take paths.
            number if number > SYS_FCHMODAT2 || number == SYS_OPEN_BY_HANDLE_AT => -ENOSYS,

            // If any other call blocks, the supervisor reports it by name.
            _ => paths::run(call),
        }
    }
}

/// # Safety
/// See [`UserPtr::new`].
unsafe fn read<T: Copy>(address: i64) -> Option<T> {
    // SAFETY: The caller guarantees that the address is valid.
    unsafe { UserPtr::new(address) }.read()
}

/// The work to charge for a call. Only calls that occur in busy loops count. Loading code and
/// allocating memory are free, because they vary between machines.
fn work(call: SystemCall, result: i64) -> i64 {
    let fd = int(call.arguments()[0]);
    match call.number() {
        SYS_READ | SYS_WRITE | SYS_WRITEV if hosted::IS_HOSTED.get() => 0,
        SYS_WRITE | SYS_WRITEV if fd <= 2 => CALL_WORK + result.max(0) / PRINTED_BYTES_PER_WORK,
        SYS_READ | SYS_WRITE | SYS_WRITEV if io::is_regular_file(fd) => 0,
        SYS_CLOCK_GETTIME | SYS_GETTIMEOFDAY | SYS_TIME => 1,
        SYS_NANOSLEEP | SYS_CLOCK_NANOSLEEP | SYS_SCHED_YIELD | SYS_FUTEX => CALL_WORK,
        SYS_POLL | SYS_PPOLL | SYS_SELECT | SYS_PSELECT6 | SYS_CONNECT => CALL_WORK,
        SYS_EPOLL_WAIT | SYS_EPOLL_PWAIT | SYS_EPOLL_PWAIT2 => CALL_WORK,
        _ if is_restartable(call) => CALL_WORK,
        _ => 0,
    }
}

/// Whether the call blocks without a timeout, so that `SA_RESTART` applies to it.
fn is_restartable(call: SystemCall) -> bool {
    match call.number() {
        SYS_READ | SYS_READV | SYS_RECVFROM | SYS_RECVMSG | SYS_ACCEPT | SYS_ACCEPT4 => true,
        SYS_WRITE | SYS_WRITEV | SYS_SENDTO | SYS_SENDMSG | SYS_WAIT4 | SYS_WAITID => true,
        SYS_FUTEX => call.arguments()[3] == 0,
        _ => false,
    }
}

fn answer<T: Copy>(result: UserPtr<T>, value: T) -> i64 {
    result.write(value);
    0
}

fn unsupported(name: &str) -> ! {
    escape!("calls `{name}`, which is not simulated")
}
