//! The part of running a program that depends on the clock.

use std::io;

use machine::{Instant, WallTime};

use crate::connections::Connections;
use crate::process_group::ProcessGroup;

/// Why a program cannot run on the simulated clock, as a predicate.
pub struct Escape(pub String);

impl From<io::Error> for Escape {
    fn from(error: io::Error) -> Self {
        Self(format!("cannot be controlled: {error}"))
    }
}

pub enum State {
    /// Not started. The first `run` tells why.
    Refused(Escape),
    Running(ProcessGroup, Box<dyn Driver>),
    Ended,
}

pub trait Driver {
    /// Lets the program run until `now`, and adds the connections that it opens. Returns its exit
    /// code if it has ended.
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
