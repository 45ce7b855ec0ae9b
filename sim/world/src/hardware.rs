//! Simulated hardware speeds.

use machine::{Duration, WorkTime};

/// The speed of links, disks and processes. All are unlimited by default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Hardware {
    /// Bytes per second from one host to another; 0 for no limit.
    pub link_speed: u64,
    /// Bytes per second that a host can send in total, and receive in total; 0 for no limit.
    pub host_speed: u64,
    /// Disk read and write throughput in bytes per second; 0 for no limit. The limit also applies
    /// the first time a process reads a file from the page cache, because the process has to
    /// validate and parse the content.
    pub disk_speed: u64,
    /// How long a process takes to open a file that existed when it started.
    pub file_open_time: Duration,
    /// The processing time of a process's internal tasks.
    pub work_time: WorkTime,
}
