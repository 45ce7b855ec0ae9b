//! Guests: a user's own async code, run inside the simulation with madsim's tokio-compatible API.
//!
//! The simulator and madsim share one clock. Guests run until all of them are blocked. Time then
//! advances to the next guest timer or the next simulator event, whichever comes first. A guest's
//! requests take effect at its current time, rounded up to the microsecond. Guests connect to
//! simulated listeners over the simulated network.
//!
//! madsim only simulates when built with `--cfg madsim`. This crate is empty unless the `madsim`
//! feature is enabled.

#[cfg(feature = "madsim")]
mod network;
#[cfg(feature = "madsim")]
mod runtime;

#[cfg(feature = "madsim")]
pub use {
    madsim::{rand, task, time},
    network::{GuestMachine, GuestNetwork, GuestStream},
    runtime::{GuestDriver, GuestFuture, GuestProgram, GuestRuntime},
};

#[cfg(all(feature = "madsim", not(madsim)))]
compile_error!(
    "guests need `--cfg madsim`. Add this line to .cargo/config.toml:
    target.'cfg(all())'.rustflags = [\"--cfg\", \"madsim\"]
If the line is already there, unset the RUSTFLAGS environment variable, which overrides it."
);
