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
}

pub type Message = [[u8; 8]; 3];

pub struct Request {
    pub kind: RequestKind,
    pub value: i64,
    /// The length of the text that follows.
    pub text_bytes: usize,
}

impl Request {
    pub fn encode(&self) -> Message {
        [self.kind as i64, self.value, self.text_bytes as i64].map(i64::to_ne_bytes)
    }

    pub fn decode(message: Message) -> Option<Self> {
        use RequestKind::*;
        let [kind, value, text_bytes] = message.map(i64::from_ne_bytes);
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
        ];
        let kind = kinds.into_iter().find(|known| *known as i64 == kind)?;
        Some(Self { kind, value, text_bytes: text_bytes.try_into().ok()? })
    }
}

#[derive(Clone, Copy)]
pub struct Reply {
    pub value: i64,
    pub now_us: i64,
    pub wall_us: i64,
}

impl Reply {
    pub fn encode(&self) -> Message {
        [self.value, self.now_us, self.wall_us].map(i64::to_ne_bytes)
    }

    pub fn decode(message: Message) -> Self {
        let [value, now_us, wall_us] = message.map(i64::from_ne_bytes);
        Self { value, now_us, wall_us }
    }
}
