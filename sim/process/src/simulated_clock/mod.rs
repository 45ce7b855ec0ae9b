//! The simulated clock, implemented as the supervisor of the `preload` crate's library.

pub(crate) mod affinity;
pub(crate) mod control;
mod descriptors;
mod environment;
mod executable;
mod file_view;
mod frozen;
mod names;
mod supervisor;
mod watchdog;

pub use supervisor::spawn;
pub(crate) use supervisor::start;
