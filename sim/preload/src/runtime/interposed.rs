//! Replaces the functions of libc that get their answer without a system call.
//!
//! Only C code calls them, which passes each [`UserPtr`] as the manual of the function requires.

use core::arch::asm;

use super::clock::Time;
use super::memory::{UserBytes, UserPtr};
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
extern "C" fn clock_gettime(clock: i32, result: UserPtr<Time>) -> i32 {
    charge();
    clock::clock_gettime(clock.into(), result) as i32
}

#[unsafe(no_mangle)]
extern "C" fn timespec_get(result: UserPtr<Time>, base: i32) -> i32 {
    clock_gettime(CLOCK_REALTIME as i32, result);
    base
}

#[unsafe(no_mangle)]
extern "C" fn gettimeofday(result: UserPtr<Time>, timezone: UserPtr<[i32; 2]>) -> i32 {
    charge();
    clock::gettimeofday(result, timezone) as i32
}

#[unsafe(no_mangle)]
extern "C" fn time(result: UserPtr<i64>) -> i64 {
    charge();
    clock::time(result)
}

/// # Safety
/// `buffer` has room for `length` bytes.
#[unsafe(no_mangle)]
unsafe extern "C" fn getrandom(buffer: i64, length: i64, _flags: u32) -> i64 {
    // SAFETY: The caller vouches for the buffer.
    random::fill(unsafe { UserBytes::new(buffer, length) })
}

#[unsafe(no_mangle)]
extern "C" fn sched_getcpu() -> i32 {
    0
}

/// Ignores the caller's state. librdkafka derives that from addresses, which depend on the size of
/// the environment, and then chooses brokers and delays with it.
#[unsafe(no_mangle)]
extern "C" fn rand_r(_state: i64) -> i32 {
    random::next() as i32 & i32::MAX
}
