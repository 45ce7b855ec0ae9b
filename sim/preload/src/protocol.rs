//! How the runtime and its supervisor talk. Each process has a control socket, on which it sends a
//! [`Request`] and stands still until the [`Reply`].

/// The descriptors that every process inherits. Paths through them are the same in every run.
pub const CONTROL_FD: i64 = 1000;
pub const LIBRARY_PATH: &str = "/proc/self/fd/1001";
/// The supervisor's Unix socket, for connections and for the control sockets of children.
pub const LISTENER_PATH: &str = "/proc/self/fd/1002";
pub const SANDBOX_PATH: &str = "/proc/self/fd/1003";
pub const LAST_FD: i64 = 1003;

pub const NEVER: i64 = i64::MAX;

/// With this a program says that it has done a piece of work.
pub const REPORT_PREFIX: &[u8] = b"rehearsal: done";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestKind {
    /// The first request after `fork` or `execve`, even a failed one. Returns a seed.
    Start,
    /// All threads wait, the first of them until `value`.
    Wait,
    /// As `Wait`, but nothing has happened since the last one that another process could notice.
    WaitAgain,
    /// A connection to the port `value` waits at the listener.
    Connect,
    /// The control socket of the child `value` waits at the listener. Returns its simulated id.
    Fork,
    /// The process is about to execute the file that the text names. Returns 1 if that may run
    /// without the runtime.
    Execute,
    /// The process `value` was sent SIGKILL. Returns when it is dead.
    Kill,
    /// Translates the process id `value`. An unknown one is returned as it is.
    SimulatedPid,
    RealPid,
    /// A thread is about to print [`REPORT_PREFIX`]. Returns for how many microseconds it waits.
    Report,
    /// The text says why the program cannot be simulated.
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
        let kind = kinds.into_iter().find(|it| *it as i64 == kind)?;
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
