//! Reads process information from Linux's `/proc`. Results are empty on other systems.

use std::fs;

/// Reads `/proc/<pid>/<file>`. Returns an empty string if the process is gone.
pub fn read(pid: u32, file: &str) -> String {
    let bytes = fs::read(format!("/proc/{pid}/{file}")).unwrap_or_default();
    String::from_utf8_lossy(&bytes).into_owned()
}

/// The processes that were started with `variable`, given as `NAME=value`.
pub fn with_variable(variable: &str) -> Vec<u32> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let pids = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    pids.filter(|&pid| read(pid, "environ").split('\0').any(|entry| entry == variable)).collect()
}

pub fn has_children(pid: u32) -> bool {
    !read(pid, &format!("task/{pid}/children")).is_empty()
}

pub fn catches_sigterm(pid: u32) -> bool {
    const SIGTERM_BIT: u64 = 1 << 14;
    let status = read(pid, "status");
    let caught = status.lines().find_map(|line| line.strip_prefix("SigCgt:")).unwrap_or_default();
    u64::from_str_radix(caught.trim(), 16).is_ok_and(|signals| signals & SIGTERM_BIT != 0)
}
