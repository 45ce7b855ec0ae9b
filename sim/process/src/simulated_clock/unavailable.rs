//! A stub that replaces this module in builds without the simulated clock.

use std::io;

use crate::driver::{Escape, State};
use crate::launch::Launch;
use crate::sandbox::Sandbox;

pub fn spawn(_: Launch, _: &Sandbox) -> io::Result<State> {
    let reason = if cfg!(feature = "simulated-clock") {
        "does not run on x86-64 Linux with glibc"
    } else {
        "is being tested by a build without the `simulated-clock` feature"
    };
    Ok(State::Refused(Escape(reason.to_owned())))
}
