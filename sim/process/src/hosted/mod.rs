//! Runs a server on a simulated host: its sockets use the node's TCP stack, and its files are on
//! the node's disk.
//!
//! A *hosted* process forwards its system calls to this module, which implements the part of Linux
//! that a JVM needs on top of a [`machine::Context`]. Any other call ends the process with an
//! error. The process sees no real file except those in its read-only [`Mounts`].
//!
//! ```text
//! Input ─► HostedProcess ─► runs the threads until all are blocked
//!                               │ system calls
//!                               ▼
//!                            Kernel ─► Context (TCP, disk) and the caller's observer (Activity)
//! ```

mod child;
mod descriptors;
mod dispatch;
mod files;
mod host;
mod hosted_process;
mod image;
mod io;
mod kernel;
mod mappings;
mod memory;
mod paths;
mod polling;
mod snapshot_file;
mod sockets;
mod trace;

pub use host::{FileAttributes, Host, Mounts};
pub use hosted_process::{HostedProcess, Snapshot, Termination};
pub use nix::sys::signal::Signal;
pub use snapshot_file::SnapshotFile;
