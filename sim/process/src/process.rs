//! A program from its start to its end, on either clock.

use std::io;

use machine::{Duration, Instant, WallTime};

use crate::connections::Connections;
use crate::driver::{Escape, State};
use crate::effect::{Effect, Socket};
use crate::launch::{Clock, Launch};
use crate::sandbox::Sandbox;
use crate::{real_clock, simulated_clock};

/// When to run again if a socket or the pipe for the output may have been full.
const RETRY_INTERVAL: Duration = Duration::from_millis(2);

/// Dropping it kills the program with all its children.
pub struct Process {
    state: State,
    connections: Connections,
    now: Instant,
}

impl Process {
    /// Starts the program in the current directory. Fails if it cannot be executed. If it cannot
    /// have the simulated clock, the first `run` gives [`Effect::Escaped`].
    pub fn spawn(launch: Launch, sandbox: &Sandbox) -> io::Result<Self> {
        if launch.command.is_empty() {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, "the command is empty"));
        }
        let state = match launch.ports.clock {
            Clock::Real => real_clock::spawn(launch, sandbox)?,
            Clock::Simulated => simulated_clock::spawn(launch, sandbox)?,
        };
        Ok(Self { state, connections: Connections::default(), now: Instant::ZERO })
    }

    /// On the simulated clock, sets the time and lets the threads run until all wait. On the real
    /// clock, sleeps until it is `now`. May be called before [`Self::wake_at`].
    pub fn run(&mut self, now: Instant, wall: WallTime) -> Vec<Effect> {
        self.now = now;
        let (mut group, mut driver) = match std::mem::replace(&mut self.state, State::Ended) {
            State::Refused(Escape(reason)) => return vec![Effect::Escaped(reason)],
            State::Running(group, driver) => (group, driver),
            State::Ended => return Vec::new(),
        };
        self.connections.flush();
        // Read in the opposite order of the report, so that nothing overtakes what came before it.
        let end = match driver.run(now, wall, &mut group, &mut self.connections) {
            Ok(code) => code.map(|code| Effect::Exited { code }),
            Err(Escape(reason)) => Some(Effect::Escaped(reason)),
        };
        let traffic = self.connections.receive();
        let mut lines = group.output.lines();

        if end.is_some() {
            lines.extend(group.kill());
        } else {
            self.state = State::Running(group, driver);
        }
        lines.into_iter().map(Effect::Printed).chain(traffic).chain(end).collect()
    }

    /// When `run` is due, if nothing else happens.
    pub fn wake_at(&self) -> Option<Instant> {
        match &self.state {
            State::Refused(_) => Some(self.now),
            State::Running(group, driver) => {
                let is_full = group.output.was_busy() || self.connections.were_busy();
                Instant::earliest([driver.wake_at(), is_full.then(|| self.now + RETRY_INTERVAL)])
            }
            State::Ended => None,
        }
    }

    /// Takes any number of bytes, which the next calls of `run` deliver.
    pub fn send(&mut self, socket: Socket, bytes: &[u8]) {
        self.connections.send(socket, bytes);
    }

    /// Closes the connection after what was sent. Ignores unknown sockets.
    pub fn close(&mut self, socket: Socket) {
        self.connections.close(socket);
    }

    /// Sends SIGTERM. On the simulated clock it arrives in the next `run`.
    pub fn terminate(&mut self) {
        if let State::Running(group, _) = &self.state {
            group.terminate();
        }
    }

    /// `run` must not be called until `resume`.
    pub fn pause(&self) {
        if let State::Running(group, driver) = &self.state {
            driver.pause(group);
        }
    }

    pub fn resume(&self) {
        if let State::Running(group, driver) = &self.state {
            driver.resume(group);
        }
    }

    /// Sends SIGKILL, and returns the lines that were not yet reported.
    pub fn kill(&mut self) -> Vec<String> {
        match std::mem::replace(&mut self.state, State::Ended) {
            State::Running(group, _driver) => group.kill(),
            State::Refused(_) | State::Ended => Vec::new(),
        }
    }
}
