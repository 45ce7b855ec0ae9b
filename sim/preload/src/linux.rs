//! Linux x86-64 constants and structures, defined here because the shared object has no
//! dependencies.

macro_rules! constants {
    ($($name:ident = $value:literal,)*) => { $(pub const $name: i64 = $value;)* };
}

constants! {
    // System calls
    SYS_ACCEPT = 43, SYS_ACCEPT4 = 288, SYS_ACCESS = 21, SYS_ALARM = 37, SYS_ARCH_PRCTL = 158,
    SYS_BIND = 49, SYS_BRK = 12, SYS_CLOCK_GETTIME = 228, SYS_CLOCK_NANOSLEEP = 230, SYS_CLONE = 56,
    SYS_CLONE3 = 435, SYS_CLOSE = 3, SYS_CLOSE_RANGE = 436, SYS_CONNECT = 42, SYS_DUP2 = 33,
    SYS_EPOLL_PWAIT = 281, SYS_EPOLL_PWAIT2 = 441, SYS_EPOLL_WAIT = 232, SYS_EXECVE = 59,
    SYS_EXECVEAT = 322, SYS_EXIT = 60, SYS_EXIT_GROUP = 231, SYS_FCNTL = 72, SYS_FDATASYNC = 75,
    SYS_FORK = 57, SYS_FSTAT = 5, SYS_FSYNC = 74, SYS_FUTEX = 202, SYS_FUTEX_WAITV = 449,
    SYS_GETPEERNAME = 52, SYS_GETPGID = 121, SYS_GETPGRP = 111, SYS_GETPID = 39, SYS_GETPPID = 110,
    SYS_GETPRIORITY = 140, SYS_GETRANDOM = 318, SYS_GETRUSAGE = 98, SYS_GETSID = 124,
    SYS_GETSOCKNAME = 51, SYS_GETSOCKOPT = 55, SYS_GETTID = 186, SYS_GETTIMEOFDAY = 96,
    SYS_IOCTL = 16, SYS_IO_SETUP = 206, SYS_IO_URING_SETUP = 425, SYS_KILL = 62, SYS_MADVISE = 28,
    SYS_MEMFD_CREATE = 319, SYS_MMAP = 9, SYS_MPROTECT = 10, SYS_MREMAP = 25, SYS_MUNMAP = 11,
    SYS_NANOSLEEP = 35, SYS_OPEN = 2, SYS_OPENAT = 257, SYS_PAUSE = 34, SYS_PERSONALITY = 135,
    SYS_PIDFD_OPEN = 434, SYS_POLL = 7, SYS_PPOLL = 271, SYS_PRCTL = 157, SYS_PSELECT6 = 270,
    SYS_PWRITE64 = 18, SYS_READ = 0, SYS_READV = 19, SYS_RECVFROM = 45, SYS_RECVMSG = 47,
    SYS_RSEQ = 334, SYS_RT_SIGACTION = 13, SYS_RT_SIGPENDING = 127, SYS_RT_SIGPROCMASK = 14,
    SYS_RT_SIGRETURN = 15, SYS_RT_SIGSUSPEND = 130, SYS_RT_SIGTIMEDWAIT = 128,
    SYS_SCHED_GETAFFINITY = 204, SYS_SCHED_GETPARAM = 143, SYS_SCHED_GETSCHEDULER = 145,
    SYS_SCHED_SETAFFINITY = 203, SYS_SCHED_SETSCHEDULER = 144, SYS_SCHED_YIELD = 24,
    SYS_SELECT = 23, SYS_SENDFILE = 40, SYS_SENDMMSG = 307, SYS_SENDMSG = 46, SYS_SENDTO = 44,
    SYS_SETITIMER = 38, SYS_SETPGID = 109, SYS_SETPRIORITY = 141, SYS_SETSID = 112,
    SYS_SETSOCKOPT = 54, SYS_SET_ROBUST_LIST = 273, SYS_SIGALTSTACK = 131, SYS_SOCKET = 41,
    SYS_SPLICE = 275, SYS_SYNC_FILE_RANGE = 277, SYS_SYSINFO = 99, SYS_TGKILL = 234, SYS_TIME = 201,
    SYS_TIMERFD_SETTIME = 286, SYS_TIMER_SETTIME = 223, SYS_TIMES = 100, SYS_TKILL = 200,
    SYS_UNAME = 63, SYS_VFORK = 58, SYS_WAIT4 = 61, SYS_WAITID = 247, SYS_WRITE = 1,
    SYS_WRITEV = 20,

    // Errors
    EAGAIN = 11, ECONNREFUSED = 111, EINTR = 4, EINVAL = 22, ENOENT = 2, ENOSYS = 38,
    ENOTCONN = 107, ESRCH = 3, ETIMEDOUT = 110,

    // Signals
    SA_RESTART = 0x10000000, SA_RESTORER = 0x4000000, SA_SIGINFO = 4, SIGCHLD = 17, SIGCONT = 18,
    SIGKILL = 9, SIGSTOP = 19, SIGSYS = 31, SIGURG = 23, SIGWINCH = 28, SIG_BLOCK = 0, SIG_DFL = 0,
    SIG_IGN = 1, SIG_SETMASK = 2, SIG_UNBLOCK = 1, SS_DISABLE = 2,

    // Sockets
    AF_INET = 2, AF_INET6 = 10, AF_UNIX = 1, MSG_DONTWAIT = 64, MSG_PEEK = 2, MSG_WAITALL = 256,
    SOCK_STREAM = 1, SOL_SOCKET = 1, SO_DOMAIN = 39, SO_MAX_PACING_RATE = 47, SO_RCVTIMEO = 20,
    SO_REUSEPORT = 15, SO_SNDTIMEO = 21,

    // Files
    CLOSE_RANGE_CLOEXEC = 4, F_DUPFD_CLOEXEC = 1030, F_GETFL = 3, F_SETFL = 4, F_SETPIPE_SZ = 1031,
    MAP_ANONYMOUS = 0x20, MAP_PRIVATE = 2, MAP_SHARED = 1, MFD_CLOEXEC = 1, O_NONBLOCK = 0x800,
    O_PATH = 0x200000, S_IFCHR = 0x2000, S_IFMT = 0xf000, S_IFREG = 0x8000, X_OK = 1,

    // Clocks, threads and processes
    ADDR_NO_RANDOMIZE = 0x40000, ARCH_GET_FS = 0x1003, ARCH_SET_FS = 0x1002, CLOCK_MONOTONIC = 1,
    CLOCK_REALTIME = 0, CLOCK_REALTIME_COARSE = 5, CLOCK_TAI = 11, CLONE_CHILD_CLEARTID = 0x200000,
    CLONE_CHILD_SETTID = 0x1000000, CLONE_PARENT = 0x8000, CLONE_PARENT_SETTID = 0x100000,
    CLONE_THREAD = 0x10000, FUTEX_CLOCK_REALTIME = 256, FUTEX_PRIVATE_FLAG = 128, FUTEX_WAIT = 0,
    FUTEX_WAIT_BITSET = 9, FUTEX_WAKE = 1, FUTEX_WAKE_BITSET = 10,
    PR_SET_SYSCALL_USER_DISPATCH = 59, TIMER_ABSTIME = 1, WNOHANG = 1,
}

/// `struct ucontext`: the state of a thread that was interrupted by a signal.
#[derive(Clone, Copy)]
#[repr(C)]
pub struct SignalContext {
    pub flags_and_link: [i64; 2],
    pub alternate_stack: [i64; 3],
    pub r8: i64,
    pub r9: i64,
    pub r10: i64,
    pub r11_to_r15: [i64; 5],
    pub rdi: i64,
    pub rsi: i64,
    pub rbp_and_rbx: [i64; 2],
    pub rdx: i64,
    pub rax: i64,
    pub rcx: i64,
    pub rsp: i64,
    pub rip: i64,
    pub other_registers: [i64; 6],
    pub float_state: i64,
    pub reserved: [i64; 8],
    pub mask: u64,
}

/// The kernel's `struct sigaction`.
#[derive(Clone, Copy, Default)]
#[repr(C)]
pub struct SignalAction {
    pub handler: i64,
    pub flags: i64,
    pub restorer: i64,
    pub mask: u64,
}

/// `struct stat`.
#[derive(Default)]
#[repr(C)]
pub struct FileStatus {
    pub identity: [u64; 3],
    pub mode: u32,
    pub owner: [u32; 3],
    pub device: u64,
    pub sizes_and_times: [u64; 12],
}

/// `struct rusage`.
pub type ResourceUsage = [i64; 18];
