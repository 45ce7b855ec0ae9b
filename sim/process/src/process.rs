//! Manages the lifecycle of a program on either the real or the simulated clock.

use std::io;
use std::path::Path;

use machine::{Duration, Instant, WallTime};

use crate::connections::Connections;
use crate::driver::{Escape, FileUse, Snapshot, State};
use crate::effect::{Effect, Socket};
use crate::launch::{Clock, Launch};
use crate::sandbox::Sandbox;
use crate::{os, procfs, real_clock, simulated_clock};

/// The delay before running again if a socket or the output pipe may have been full.
const RETRY_INTERVAL: Duration = Duration::from_millis(2);

/// A running program. Dropping it kills the program and all its children.
pub struct Process {
    state: State,
    connections: Connections,
    now: Instant,
    /// The files that the program used in the last `run`.
    file_use: FileUse,
}

impl Process {
    /// Starts the program in the current directory, and fails if it cannot be executed. If it
    /// cannot run on the simulated clock, the first `run` returns [`Effect::Escaped`].
    pub fn spawn(launch: Launch, sandbox: &Sandbox) -> io::Result<Self> {
        if launch.command.is_empty() {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, "the command is empty"));
        }
        let state = match launch.ports.clock {
            Clock::Real => real_clock::spawn(launch, sandbox)?,
            Clock::Simulated => simulated_clock::spawn(launch, sandbox)?,
        };
        Ok(Self {
            state,
            connections: Connections::default(),
            now: Instant::ZERO,
            file_use: FileUse::default(),
        })
    }

    /// On the simulated clock, sets the time and runs the threads until all are blocked. On the
    /// real clock, sleeps until `now`. May be called before [`Self::wake_at`].
    pub fn run(&mut self, now: Instant, wall: WallTime) -> Vec<Effect> {
        self.now = now;
        let (mut group, mut driver) = match std::mem::replace(&mut self.state, State::Ended) {
            State::Refused(Escape(reason)) => return vec![Effect::Escaped(reason)],
            State::Running(group, driver) => (group, driver),
            State::Ended => return Vec::new(),
        };
        self.connections.flush();
        // Effects are collected in the reverse of the order in which they are reported, so that
        // none overtakes an earlier one.
        let end = match driver.run(now, wall, &mut group, &mut self.connections) {
            Ok(code) => code.map(|code| Effect::Exited { code }),
            Err(Escape(reason)) => Some(Effect::Escaped(reason)),
        };
        self.file_use = driver.take_file_use();
        let traffic = self.connections.receive();
        let mut lines = group.output.lines();

        if end.is_some() {
            lines.extend(group.kill());
        } else {
            self.state = State::Running(group, driver);
        }
        lines.into_iter().map(Effect::Printed).chain(traffic).chain(end).collect()
    }

    /// The time at which `run` should next be called if nothing else happens.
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

    /// Queues any number of bytes for delivery by subsequent calls to `run`.
    pub fn send(&mut self, socket: Socket, bytes: &[u8]) {
        self.connections.send(socket, bytes);
    }

    /// Closes the connection once the queued bytes are delivered. Ignores unknown sockets.
    pub fn close(&mut self, socket: Socket) {
        self.connections.close(socket);
    }

    /// Connects to a port of a program on the simulated clock. If the program does not listen
    /// there, the next `run` reports `socket` as closed.
    pub fn connect(&mut self, socket: Socket, port: u16) {
        let State::Running(group, driver) = &self.state else { return };
        match driver.connect(group, port) {
            Some(stream) => self.connections.insert(socket, stream),
            None => self.connections.report(Effect::Closed { socket }),
        }
    }

    /// Sends SIGTERM to the first process only, like `docker stop` with `--init`. On the simulated
    /// clock it arrives in the next `run`.
    pub fn terminate(&mut self) {
        if let State::Running(group, _) = &self.state {
            if procfs::has_children(group.id()) && !procfs::catches_sigterm(group.id()) {
                self.connections.report(Effect::SignalNotForwarded);
            }
            os::signal(group.id(), os::TERMINATE);
        }
    }

    pub(crate) fn take_file_use(&mut self) -> FileUse {
        std::mem::take(&mut self.file_use)
    }

    pub(crate) fn snapshot(&mut self, store: &Path) -> Option<Box<dyn Snapshot>> {
        let State::Running(group, driver) = &mut self.state else { return None };
        let open = self.connections.idle_sockets().filter(|_| group.output.is_between_lines())?;
        driver.snapshot(group, open, self.connections.count, store)
    }

    pub(crate) fn restore(
        snapshot: &mut dyn Snapshot,
        launch: Launch,
        sandbox: &Sandbox,
    ) -> Option<Self> {
        let (state, connections) = snapshot.restore(launch, sandbox).ok()?;
        Some(Self { state, connections, now: Instant::ZERO, file_use: FileUse::default() })
    }

    /// Pauses the program. `run` must not be called until `resume`.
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
