//! Runs an unmodified program as a node. The caller supplies time and bytes, and receives
//! [`Effect`]s.
//!
//! On the real [`Clock`], a [`Process`] runs freely and the caller keeps pace with it. On the
//! simulated clock it only runs inside [`Process::run`], and the same seed produces the same
//! effects. This crate has no Kafka-specific code.

mod activity;
mod cached_process;
mod cancellation;
mod connections;
mod driver;
mod effect;
#[cfg(all(
    feature = "simulated-clock",
    target_os = "linux",
    target_arch = "x86_64",
    target_env = "gnu"
))]
pub mod hosted;
mod launch;
pub mod os;
mod output;
mod private_files;
mod process;
mod process_group;
mod procfs;
mod real_clock;
mod sandbox;
#[cfg_attr(
    not(all(
        feature = "simulated-clock",
        target_os = "linux",
        target_arch = "x86_64",
        target_env = "gnu"
    )),
    path = "simulated_clock/unavailable.rs"
)]
mod simulated_clock;
#[cfg(all(test, target_os = "linux"))]
mod tests;

pub use activity::Activity;
pub use cached_process::{CachedProcess, ProcessCache, ProcessInput};
pub use cancellation::Cancellation;
pub use effect::{Effect, Socket};
pub use launch::{Clock, FileFault, FileObserver, FileOperation, Launch, Ports};
pub use os::cpu_time_of_children;
pub use private_files::{PrivateFiles, RUN_DIRECTORY};
pub use process::Process;
pub use sandbox::Sandbox;
