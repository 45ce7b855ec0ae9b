//! Detects a process that will never return control to the supervisor.
//!
//! Detection is based on process state and CPU time. On an overloaded machine a process is runnable
//! or waiting for the disk, which never triggers the watchdog, however long it takes.

use std::thread;
use std::time::Duration;

use nix::libc;

use crate::driver::Escape;
use crate::procfs;

pub const CHECK_INTERVAL: Duration = Duration::from_millis(100);
const MAX_BLOCKED_CHECKS: u32 = if cfg!(test) { 5 } else { 30 };
const MAX_CPU_SECONDS: u64 = if cfg!(test) { 1 } else { 20 };
const TICKS_PER_SECOND: u64 = 100;

/// Watches one process until its next request.
#[derive(Default)]
pub struct Watchdog {
    first_cpu_ticks: Option<u64>,
    blocked_checks: u32,
}

impl Watchdog {
    pub fn check(&mut self, pid: u32) -> Result<(), Escape> {
        let Some((state, cpu_ticks)) = state_and_cpu_ticks(pid) else {
            return Ok(());
        };
        let first_cpu_ticks = *self.first_cpu_ticks.get_or_insert(cpu_ticks);
        if cpu_ticks >= first_cpu_ticks + MAX_CPU_SECONDS * TICKS_PER_SECOND {
            return Err(Escape(format!(
                "spins: it computes for {MAX_CPU_SECONDS} s without waiting or reading the clock"
            )));
        }
        self.blocked_checks = if "STZ".contains(state) { self.blocked_checks + 1 } else { 0 };
        if self.blocked_checks >= MAX_BLOCKED_CHECKS {
            return Err(Escape(format!("blocks in {}, which is not simulated", current_call(pid))));
        }
        Ok(())
    }
}

/// Waits until an exiting process has closed all its files.
pub fn wait_until_dead(pid: u32) -> Result<(), Escape> {
    const INTERVAL: Duration = Duration::from_micros(100);
    let mut watchdog = Watchdog::default();
    loop {
        for _ in 0..CHECK_INTERVAL.as_micros() / INTERVAL.as_micros() {
            if state_and_cpu_ticks(pid).is_none_or(|(state, _)| state == 'Z') {
                return Ok(());
            }
            thread::sleep(INTERVAL);
        }
        watchdog.check(pid)?;
    }
}

fn state_and_cpu_ticks(pid: u32) -> Option<(char, u64)> {
    let stat = procfs::read(pid, "stat");
    let (_, fields) = stat.rsplit_once(") ")?;
    let user_and_system = fields.split(' ').skip(11).take(2).flat_map(str::parse::<u64>);
    Some((fields.chars().next()?, user_and_system.sum()))
}

fn current_call(pid: u32) -> String {
    let call = procfs::read(pid, "syscall");
    let name = match call.split(' ').next().and_then(|number| number.parse().ok()) {
        Some(libc::SYS_flock) => "flock",
        Some(libc::SYS_fcntl) => "fcntl",
        Some(libc::SYS_ioctl) => "ioctl",
        Some(libc::SYS_open | libc::SYS_openat) => "open",
        Some(libc::SYS_semop | libc::SYS_semtimedop) => "semop",
        Some(libc::SYS_msgrcv) => "msgrcv",
        Some(libc::SYS_recvmmsg) => "recvmmsg",
        Some(number) => return format!("system call {number}"),
        None => return "a system call".to_owned(),
    };
    format!("`{name}`")
}
