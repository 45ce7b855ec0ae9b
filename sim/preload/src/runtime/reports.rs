//! Holds up a thread that is about to report its work as done.
//!
//! Computing and files take no time here. Without this wait no other thread could overtake such
//! work, and a commit that races with it would always lose.

use super::call::{SystemCall, int};
use super::memory::{Global, bytes, load};
use super::scheduler::{self, Wait};
use super::supervisor::{self, now_us};
use crate::linux::*;
use crate::protocol::{REPORT_PREFIX, RequestKind};

/// Whether the process has read a report from a pipe. Like `tee`, it only passes them on.
static IS_RELAY: Global<bool> = Global::new(false);

fn has_report([buffer, length]: [i64; 2]) -> bool {
    bytes(buffer, length).windows(REPORT_PREFIX.len()).any(|it| it == REPORT_PREFIX)
}

pub fn after_read(call: SystemCall, result: i64) {
    if call.number == SYS_READ && has_report([call.arguments[1], result]) {
        IS_RELAY.set(true);
    }
}

pub fn before_write(call: SystemCall) {
    let [fd, buffer, length, ..] = call.arguments;
    let part = |index| load(buffer + index * size_of::<[i64; 2]>() as i64);
    let is_report = match call.number {
        _ if int(fd) > 2 || IS_RELAY.get() => false,
        SYS_WRITE => has_report([buffer, length]),
        SYS_WRITEV => (0..int(length)).map(part).any(has_report),
        _ => false,
    };
    if is_report {
        let deadline = now_us() + supervisor::request(RequestKind::Report, 0);
        scheduler::wait(Wait { deadline, futex: None, polls: false });
    }
}
