//! Reads, writes and polls. The kernel performs the I/O, but the scheduler handles all blocking.

use super::call::{SystemCall, int};
use super::memory::{UserBytes, output};
use super::supervisor::escape;
use super::{clock, datagrams, network, paths, random, reports, scheduler};
use crate::linux::*;
use crate::protocol::NEVER;
use crate::syscall::{integer_syscall, syscall};

/// `/dev/random` and `/dev/urandom`.
const RANDOM_DEVICES: [u64; 2] = [0x108, 0x109];

/// Handles any call that reads from the descriptor in its first argument. `flags` are `recv` flags.
pub fn read(call: SystemCall, flags: i64) -> i64 {
    let [fd, buffer, length, ..] = call.arguments();
    let status = status(fd);
    match i64::from(status.mode) & S_IFMT {
        S_IFREG => call.run(),
        S_IFCHR if call.number() == SYS_READ && RANDOM_DEVICES.contains(&status.device) => {
            // SAFETY: This is the buffer of a `read`.
            random::fill(unsafe { UserBytes::new(buffer, length) })
        }
        _ if call.number() == SYS_RECVFROM && flags & (MSG_WAITALL | MSG_PEEK) == MSG_WAITALL => {
            // SAFETY: The call is a `recvfrom`.
            unsafe { transfer_all(call, flags, SO_RCVTIMEO) }
        }
        _ => {
            let result = transfer(call, flags, SO_RCVTIMEO);
            reports::after_read(call, result);
            result
        }
    }
}

/// Handles any call that writes to the descriptor in its first argument. `flags` are `send` flags.
pub fn write(call: SystemCall, flags: i64) -> i64 {
    if let Some(result) = datagrams::send(call) {
        return result;
    }
    reports::before_write(call);
    let fd = call.arguments()[0];
    if is_regular_file(fd) {
        return paths::write(call, fd);
    }
    match call.number() {
        // SAFETY: The call is a `write` or `sendto`.
        SYS_WRITE | SYS_SENDTO => unsafe { transfer_all(call, flags, SO_SNDTIMEO) },
        _ => transfer(call, flags, SO_SNDTIMEO),
    }
}

pub fn is_regular_file(fd: i64) -> bool {
    i64::from(status(fd).mode) & S_IFMT == S_IFREG
}

fn status(fd: i64) -> FileStatus {
    let mut status = FileStatus::default();
    // SAFETY: `FileStatus` has the layout of `struct stat`.
    unsafe { syscall(SYS_FSTAT, [fd, output(&mut status)]) };
    status
}

/// # Safety
/// The second and third arguments of `call` are a buffer and its length.
unsafe fn transfer_all(call: SystemCall, flags: i64, timeout_option: i64) -> i64 {
    let [_, buffer, length, ..] = call.arguments();
    let mut done = 0;
    loop {
        // SAFETY: This is the remainder of the same buffer.
        let rest = unsafe { call.with(1, buffer + done).with(2, length - done) };
        let result = transfer(rest, flags, timeout_option);
        done += result.max(0);
        if result <= 0 || done >= length {
            return if done > 0 { done } else { result };
        }
        scheduler::notify();
    }
}

fn transfer(call: SystemCall, flags: i64, timeout_option: i64) -> i64 {
    let fd = call.arguments()[0];
    let mode = integer_syscall(SYS_FCNTL, [fd, F_GETFL]);
    if mode < 0 || mode & O_NONBLOCK != 0 || flags & MSG_DONTWAIT != 0 {
        return call.run();
    }
    let timeout: [i64; 2] = network::option(fd, timeout_option);
    let deadline = if timeout == [0, 0] { NEVER } else { clock::after_timeval(Some(timeout)) };
    let attempt = || {
        let mode = integer_syscall(SYS_FCNTL, [fd, F_GETFL]);
        integer_syscall(SYS_FCNTL, [fd, F_SETFL, mode | O_NONBLOCK]);
        let result = call.run();
        integer_syscall(SYS_FCNTL, [fd, F_SETFL, mode]);
        (result != -EAGAIN).then_some(result)
    };
    scheduler::poll(deadline, attempt).unwrap_or(-EAGAIN)
}

/// # Safety
/// `call` is a `poll` or `ppoll`.
pub unsafe fn poll(call: SystemCall, deadline: i64) -> i64 {
    let [fds, count, ..] = call.arguments();
    // SAFETY: This is the program's own array, with its length.
    until_ready(deadline, || unsafe { syscall(SYS_POLL, [fds, count, 0]) })
}

/// # Safety
/// `call` is an `epoll_wait`, `epoll_pwait` or `epoll_pwait2`.
pub unsafe fn epoll_wait(call: SystemCall, deadline: i64) -> i64 {
    let [fd, events, count, ..] = call.arguments();
    // SAFETY: This is the program's own array, with its length.
    until_ready(deadline, || unsafe { syscall(SYS_EPOLL_WAIT, [fd, events, count, 0]) })
}

/// # Safety
/// `call` is a `select` or `pselect6`.
pub unsafe fn select(call: SystemCall, deadline: i64) -> i64 {
    let [count, read, write, except, ..] = call.arguments();
    if !(0..=1_024).contains(&int(count)) {
        escape!("calls `select` with more than 1,024 descriptors");
    }
    // Each attempt overwrites the sets.
    let bytes = (int(count) + 7) / 8;
    let sets = [read, write, except].map(|set| {
        // SAFETY: Each set pointer is null or points to at least `count` bits.
        let set = unsafe { UserBytes::new(set, bytes) };
        let mut original = [0_u8; 128];
        set.read(&mut original);
        (set, original)
    });
    until_ready(deadline, || {
        sets.iter().for_each(|(set, original)| set.write(0, original));
        // SAFETY: These are the program's own sets, and a `timeval`.
        unsafe { syscall(SYS_SELECT, [count, read, write, except, output(&mut [0_i64; 2])]) }
    })
}

fn until_ready(deadline: i64, count_ready: impl Fn() -> i64) -> i64 {
    scheduler::poll(deadline, || Some(count_ready()).filter(|&count| count != 0)).unwrap_or(0)
}
