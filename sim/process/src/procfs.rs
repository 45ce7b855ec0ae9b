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

/// Returns the process itself or, if it is a shell that would not forward SIGTERM, the programs
/// that it runs.
pub fn behind_shells(pid: u32) -> Vec<u32> {
    let children = read(pid, &format!("task/{pid}/children"));
    if children.is_empty() || !is_shell(pid) || catches_sigterm(pid) {
        return vec![pid];
    }
    children.split_whitespace().flat_map(str::parse).flat_map(behind_shells).collect()
}

fn is_shell(pid: u32) -> bool {
    let program = fs::read_link(format!("/proc/{pid}/exe")).unwrap_or_default();
    ["sh", "bash", "dash", "zsh", "ksh", "busybox"].iter().any(|shell| program.ends_with(shell))
}

fn catches_sigterm(pid: u32) -> bool {
    const SIGTERM_BIT: u64 = 1 << 14;
    let status = read(pid, "status");
    let caught = status.lines().find_map(|line| line.strip_prefix("SigCgt:")).unwrap_or_default();
    u64::from_str_radix(caught.trim(), 16).is_ok_and(|signals| signals & SIGTERM_BIT != 0)
}
