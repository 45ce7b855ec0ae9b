//! Replaces the functions of libc that get their answer without a system call.

use core::arch::asm;

use super::memory::output;
use super::{clock, random, scheduler};
use crate::linux::*;

/// Only the handler of SIGSYS can pause a thread, so a busy one makes a system call.
fn charge() {
    if !scheduler::try_charge(1) {
        // SAFETY: With a null pointer, `time` writes nothing.
        unsafe {
            asm!("syscall", inout("rax") SYS_TIME => _, in("rdi") 0_i64, clobber_abi("C"));
        }
    }
}

#[unsafe(no_mangle)]
extern "C" fn clock_gettime(clock: i32, result: i64) -> i32 {
    charge();
    clock::clock_gettime(clock.into(), result) as i32
}

#[unsafe(no_mangle)]
extern "C" fn timespec_get(result: i64, base: i32) -> i32 {
    clock_gettime(CLOCK_REALTIME as i32, result);
    base
}

#[unsafe(no_mangle)]
extern "C" fn gettimeofday(result: i64, timezone: i64) -> i32 {
    charge();
    clock::gettimeofday(result, timezone) as i32
}

#[unsafe(no_mangle)]
extern "C" fn time(result: i64) -> i64 {
    charge();
    clock::time(result)
}

#[unsafe(no_mangle)]
extern "C" fn getrandom(buffer: i64, length: i64, _flags: u32) -> i64 {
    random::fill(buffer, length)
}

#[unsafe(no_mangle)]
extern "C" fn sched_getcpu() -> i32 {
    0
}

/// Ignores the caller's state. librdkafka derives that from addresses, which depend on the size of
/// the environment, and then chooses brokers and delays with it.
#[unsafe(no_mangle)]
extern "C" fn rand_r(_state: i64) -> i32 {
    let mut value = 0_i32;
    random::fill(output(&mut value), 4);
    value & i32::MAX
}
