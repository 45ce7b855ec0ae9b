//! The protocol between the runtime and its supervisor. Each process has a control socket on which
//! it sends a [`Request`] and then blocks until the [`Reply`] arrives.

/// The file descriptors that every process inherits. Paths based on them are identical in every
/// run.
pub const CONTROL_FD: i64 = 1000;
pub const LIBRARY_PATH: &str = "/proc/self/fd/1001";
/// The supervisor's Unix socket, for connections and for the control sockets of children.
pub const LISTENER_PATH: &str = "/proc/self/fd/1002";
pub const SANDBOX_PATH: &str = "/proc/self/fd/1003";
pub const LAST_FD: i64 = 1003;

pub const NEVER: i64 = i64::MAX;

/// The prefix of the line that a program prints to report a completed unit of work.
pub const REPORT_PREFIX: &[u8] = b"rehearsal: done";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestKind {
    /// The first request after `fork` or `execve`, even a failed one. Returns a seed.
    Start,
    /// All threads are blocked. `value` is the earliest deadline.
    Wait,
    /// Like `Wait`, but nothing visible to another process has happened since the previous wait.
    WaitAgain,
    /// A connection to port `value` is pending on the listener.
    Connect,
    /// The control socket of child process `value` is pending on the listener. Returns the child's
    /// simulated process id.
    Fork,
    /// The process is about to execute the file named in the request text. Returns 1 if that file
    /// may run without the runtime.
    Execute,
    /// Process `value` was sent SIGKILL. Returns once it has exited.
    Kill,
    /// Translates process id `value`. Unknown ids are returned unchanged.
    SimulatedPid,
    RealPid,
    /// A thread is about to print [`REPORT_PREFIX`]. Returns the number of microseconds to delay
    /// it.
    Report,
    /// The program cannot be simulated. The request text gives the reason.
    Escape,
    /// A thread of a hosted process makes the system call with the number `value`.
    Call,
    /// A signal has interrupted the thread's blocked call.
    Cancel,
    /// Returns the supervisor's own descriptor for the hosted descriptor `value`, or -1 if the
    /// file is simulated.
    RealFile,
}

pub type Message = [[u8; 8]; 10];

#[derive(Clone, Copy)]
pub struct Request {
    pub kind: RequestKind,
    pub value: i64,
    /// The length of the text that follows.
    pub text_bytes: usize,
    /// The thread's number, for `Call` and `Cancel`.
    pub thread: i64,
    /// The arguments of a `Call`.
    pub arguments: [i64; 6],
}

impl Request {
    pub fn new(kind: RequestKind, value: i64) -> Self {
        Self { kind, value, text_bytes: 0, thread: 0, arguments: [0; 6] }
    }

    pub fn encode(&self) -> Message {
        let [a, b, c, d, e, f] = self.arguments;
        [self.kind as i64, self.value, self.text_bytes as i64, self.thread, a, b, c, d, e, f]
            .map(i64::to_ne_bytes)
    }

    pub fn decode(message: Message) -> Option<Self> {
        use RequestKind::*;
        let [kind, value, text_bytes, thread, arguments @ ..] = message.map(i64::from_ne_bytes);
        let kinds = [
            Start,
            Wait,
            WaitAgain,
            Connect,
            Fork,
            Execute,
            Kill,
            SimulatedPid,
            RealPid,
            Report,
            Escape,
            Call,
            Cancel,
            RealFile,
        ];
        let kind = kinds.into_iter().find(|known| *known as i64 == kind)?;
        Some(Self { kind, value, text_bytes: text_bytes.try_into().ok()?, thread, arguments })
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum ReplyKind {
    Value,
    /// In reply to `Start`: the process is *hosted*, which means that the supervisor implements
    /// all its files and sockets.
    Hosted,
    /// In reply to `Call`: the result will follow in a `Completed` reply.
    Blocked,
    /// In reply to a wait: `value` is the result of the blocked call of `thread`.
    Completed,
    /// In reply to a wait: copy the process with all its threads. The original sends `Fork`, the
    /// copy sends `Start`, and then both wait again.
    Duplicate,
}

#[derive(Clone, Copy)]
pub struct Reply {
    pub kind: ReplyKind,
    pub value: i64,
    pub thread: i64,
    pub now_us: i64,
    pub wall_us: i64,
}

impl Reply {
    /// A reply that only sets the clocks.
    pub const fn at(now_us: i64, wall_us: i64) -> Self {
        Self { kind: ReplyKind::Value, value: 0, thread: 0, now_us, wall_us }
    }

    pub fn encode(&self) -> Message {
        [self.kind as i64, self.value, self.thread, self.now_us, self.wall_us, 0, 0, 0, 0, 0]
            .map(i64::to_ne_bytes)
    }

    pub fn decode(message: Message) -> Self {
        use ReplyKind::*;
        let [kind, value, thread, now_us, wall_us, ..] = message.map(i64::from_ne_bytes);
        let kind = [Value, Hosted, Blocked, Completed, Duplicate][kind as usize];
        Self { kind, value, thread, now_us, wall_us }
    }
}

/// Returns fake content for files that would reveal the real host's size or load.
pub fn host_file(path: &str) -> Option<&'static str> {
    Some(match path {
        "/sys/devices/system/cpu/online" | "/sys/devices/system/cpu/possible" => "0-1\n",
        "/proc/loadavg" => "0.00 0.00 0.00 1/1 1\n",
        "/proc/meminfo" => {
            "MemTotal: 8388608 kB\nMemFree: 8388608 kB\nMemAvailable: 8388608 kB\n\
             Buffers: 0 kB\nCached: 0 kB\nSwapTotal: 0 kB\nSwapFree: 0 kB\n"
        }
        "/proc/stat" => {
            "cpu  0 0 0 2 0 0 0 0 0 0\ncpu0 0 0 0 1 0 0 0 0 0 0\ncpu1 0 0 0 1 0 0 0 0 0 0\n\
             ctxt 0\nbtime 0\n"
        }
        _ => return None,
    })
}
