//! The speed of machines.

use machine::{Duration, WorkTime};

/// The speed of links, disks and processes. By default, none has a limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Hardware {
    /// Bytes per second from one host to another; 0 for no limit.
    pub link_speed: u64,
    /// Bytes per second that a host sends to all others, and receives from them; 0 for no limit.
    pub host_speed: u64,
    /// Bytes per second that a disk reads and writes; 0 for no limit. A process that reads a file
    /// for the first time is also slowed down to this speed if the file is in the page cache,
    /// because it checks and parses the content.
    pub disk_speed: u64,
    /// How long a process takes to open a file that existed when it started.
    pub file_open_time: Duration,
    /// How long a process needs for work of its own.
    pub work_time: WorkTime,
}
