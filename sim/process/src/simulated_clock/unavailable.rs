//! Stands in for this folder where there is no simulated clock.

use std::io;

use crate::driver::{Escape, State};
use crate::launch::Launch;
use crate::sandbox::Sandbox;

pub fn spawn(_: Launch, _: &Sandbox) -> io::Result<State> {
    let reason = if cfg!(feature = "simulated-clock") {
        "does not run on x86-64 Linux with glibc"
    } else {
        "is tested by a build without the feature `simulated-clock`"
    };
    Ok(State::Refused(Escape(reason.to_owned())))
}
