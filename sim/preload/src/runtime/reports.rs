//! Delays a thread that is about to report completed work.
//!
//! Computation and file I/O take no simulated time. Without this delay no other thread could run
//! during such work, and a commit that races with it would always lose.

use super::call::{SystemCall, int};
use super::memory::{Global, UserBytes, UserPtr};
use super::scheduler::{self, Wait};
use super::supervisor::{self, now_us};
use crate::linux::*;
use crate::protocol::{REPORT_PREFIX, RequestKind};

/// Whether the process has read a report from a pipe. If so, it only relays reports, like `tee`.
static IS_RELAY: Global<bool> = Global::new(false);

pub fn after_read(call: SystemCall, result: i64) {
    let [_, buffer, length, ..] = call.arguments();
    if call.number() != SYS_READ {
        return;
    }
    // SAFETY: This is the start of the buffer of a `read`.
    if unsafe { UserBytes::new(buffer, result.min(length)) }.contains(REPORT_PREFIX) {
        IS_RELAY.set(true);
    }
}

pub fn before_write(call: SystemCall) {
    let [fd, buffer, length, ..] = call.arguments();
    let is_report = match call.number() {
        _ if int(fd) > 2 || IS_RELAY.get() => false,
        // SAFETY: This is the buffer of a `write`.
        SYS_WRITE => unsafe { UserBytes::new(buffer, length) }.contains(REPORT_PREFIX),
        // SAFETY: `writev` takes an array of `length` pairs, each a buffer and its length.
        SYS_WRITEV => (0..int(length)).any(|index| unsafe {
            let part = UserPtr::<[i64; 2]>::new(buffer + index * size_of::<[i64; 2]>() as i64);
            part.read()
                .is_some_and(|[start, bytes]| UserBytes::new(start, bytes).contains(REPORT_PREFIX))
        }),
        _ => false,
    };
    if is_report {
        let deadline = now_us() + supervisor::request(RequestKind::Report, 0);
        scheduler::wait(Wait { deadline, futex: None, polls: false });
    }
}
