//! Formats system calls for the trace that shows where two runs diverge.

use nix::libc;

use super::memory::Memory;

const SHOWN_BYTES: usize = 120;

/// Describes a completed call. Memory addresses are omitted, because they may differ between two
/// runs that behave identically.
pub fn describe(number: i64, [a, b, _, d, ..]: [i64; 6], result: i64, memory: &Memory) -> String {
    let fd = a as i32;
    let path =
        |name, address| format!("{name}({})", memory.read_string(address).unwrap_or_default());
    let transfer = |name| {
        let bytes = memory.read(b, result.max(0) as usize).unwrap_or_default();
        let shown = bytes[..bytes.len().min(SHOWN_BYTES)].escape_ascii();
        format!("{name}({fd}, \"{shown}\", hash {:x})", twox_hash::XxHash3_64::oneshot(&bytes))
    };
    let call = match number {
        libc::SYS_mmap => return "mmap".to_owned(),
        libc::SYS_read | libc::SYS_pread64 => transfer("read"),
        libc::SYS_write | libc::SYS_pwrite64 => transfer("write"),
        libc::SYS_openat => path("open", b),
        libc::SYS_newfstatat => path("stat", b),
        libc::SYS_stat | libc::SYS_lstat => path("stat", a),
        libc::SYS_readlink => path("readlink", a),
        libc::SYS_access => path("access", a),
        libc::SYS_rename => path("rename", a),
        libc::SYS_unlink => path("unlink", a),
        libc::SYS_epoll_wait => format!("epoll_wait({fd}, {} ms)", d as i32),
        libc::SYS_writev => format!("writev({fd})"),
        libc::SYS_fsync | libc::SYS_fdatasync => format!("fsync({fd})"),
        libc::SYS_close => format!("close({fd})"),
        _ => format!("system call {number}"),
    };
    format!("{call} = {result}")
}
