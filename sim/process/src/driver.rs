//! The clock-specific part of running a program.

use std::io;

use machine::{Instant, WallTime};

use crate::connections::Connections;
use crate::process_group::ProcessGroup;

/// The reason a program cannot run on the simulated clock, as a verb phrase such as "sends UDP".
pub struct Escape(pub String);

impl From<io::Error> for Escape {
    fn from(error: io::Error) -> Self {
        Self(format!("cannot be controlled: {error}"))
    }
}

pub enum State {
    /// The program was not started. The first `run` reports why.
    Refused(Escape),
    Running(ProcessGroup, Box<dyn Driver>),
    Ended,
}

pub trait Driver {
    /// Runs the program until `now` and registers the connections that it opens. Returns the exit
    /// code if it has exited.
    fn run(
        &mut self,
        now: Instant,
        wall: WallTime,
        group: &mut ProcessGroup,
        connections: &mut Connections,
    ) -> Result<Option<i32>, Escape>;

    fn wake_at(&self) -> Option<Instant>;

    fn pause(&self, _: &ProcessGroup) {}

    fn resume(&self, _: &ProcessGroup) {}
}
