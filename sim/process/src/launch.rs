//! What to start, on which clock, and the ports to which it can connect.

use std::io;
use std::net::{Ipv4Addr, TcpListener};

use machine::Duration;

const FIRST_SIMULATED_PORT: u16 = 19_092;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Clock {
    Real,
    Simulated,
}

/// TCP ports on 127.0.0.1 that lead to the caller, for one process.
pub struct Ports {
    pub(crate) clock: Clock,
    pub(crate) listeners: Vec<TcpListener>,
    numbers: Vec<u16>,
}

impl Ports {
    /// On the simulated clock the numbers are always the same, and nothing is bound.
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

pub struct Launch {
    /// The program and its arguments.
    pub command: Vec<String>,
    /// Added to the inherited environment.
    pub variables: Vec<(String, String)>,
    pub ports: Ports,
    /// Decides the order of threads, random numbers and the process id on the simulated clock.
    pub seed: u64,
    /// On the simulated clock: how long the work before its first `rehearsal: done` takes. Later
    /// work then takes a moment. With `None`, nothing can come between the work and its report.
    pub first_report_delay: Option<Duration>,
}
