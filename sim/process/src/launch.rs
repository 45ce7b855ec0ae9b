//! Launch settings for a program: its command, its clock, and the ports that it can connect to.

use std::io;
use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;

use machine::Duration;

use crate::cancellation::Cancellation;

const FIRST_SIMULATED_PORT: u16 = 19_092;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Clock {
    Real,
    Simulated,
}

/// The TCP ports on 127.0.0.1 through which one process connects to the caller.
pub struct Ports {
    pub(crate) clock: Clock,
    pub(crate) listeners: Vec<TcpListener>,
    numbers: Vec<u16>,
}

impl Ports {
    /// Allocates `count` ports. On the simulated clock the port numbers are fixed and no socket is
    /// bound.
    pub fn open(clock: Clock, count: usize) -> io::Result<Self> {
        let mut ports = Self { clock, listeners: Vec::new(), numbers: Vec::new() };
        if clock == Clock::Simulated {
            ports.numbers.extend((FIRST_SIMULATED_PORT..).take(count));
            return Ok(ports);
        }
        for _ in 0..count {
            let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
            listener.set_nonblocking(true)?;
            ports.numbers.push(listener.local_addr()?.port());
            ports.listeners.push(listener);
        }
        Ok(ports)
    }

    pub fn numbers(&self) -> &[u16] {
        &self.numbers
    }
}

/// A fault in a change to a file. A crash is reported as exit code 137.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileFault {
    CrashBefore,
    CrashAfter,
    /// The thread blocks for this time, and then the program crashes without making the change.
    Hang(Duration),
    /// The call fails with `ENOSPC`.
    Fail,
}

/// What a program is about to do to a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileOperation {
    Create,
    Write,
    Remove,
    Rename,
}

impl FileOperation {
    pub fn verb(self) -> &'static str {
        match self {
            Self::Create => "create",
            Self::Write => "write",
            Self::Remove => "remove",
            Self::Rename => "rename",
        }
    }
}

/// Is called before the program changes a file that outlives it.
pub type FileObserver = Box<dyn FnMut(FileOperation, &Path) -> Option<FileFault>>;

pub struct Launch {
    /// The program and its arguments.
    pub command: Vec<String>,
    /// Environment variables to add to the inherited environment.
    pub variables: Vec<(String, String)>,
    pub ports: Ports,
    /// Determines thread order, random numbers and the process id on the simulated clock.
    pub seed: u64,
    /// On the simulated clock, the duration of the work that precedes the first `rehearsal: done`
    /// line. Later work then takes a very short time. If `None`, nothing can happen between the
    /// work and its report.
    pub first_report_delay: Option<Duration>,
    /// Only called on the simulated clock.
    pub on_file_change: FileObserver,
    /// On the simulated clock, kills even a busy program, which is reported as an escape.
    pub cancellation: Cancellation,
}
