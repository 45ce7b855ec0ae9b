//! Overrides the library functions that complete without a system call.
//!
//! They are only called from C code, which passes each [`UserPtr`] as the function's man page
//! requires.

use core::arch::asm;

use super::clock::Time;
use super::memory::{UserBytes, UserPtr};
use super::{clock, random, scheduler};
use crate::linux::*;

/// Charges one unit of work. Only the SIGSYS handler can pause a thread, so a busy thread is forced
/// to make a system call.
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
/// `buffer` must have room for `length` bytes.
#[unsafe(no_mangle)]
unsafe extern "C" fn getrandom(buffer: i64, length: i64, _flags: u32) -> i64 {
    // SAFETY: The caller guarantees that the buffer is valid.
    random::fill(unsafe { UserBytes::new(buffer, length) })
}

#[unsafe(no_mangle)]
extern "C" fn sched_getcpu() -> i32 {
    0
}

/// Ignores the caller's state. librdkafka seeds that state from memory addresses, which depend on
/// the size of the environment, and then uses it to choose brokers and delays.
#[unsafe(no_mangle)]
extern "C" fn rand_r(_state: i64) -> i32 {
    random::next() as i32 & i32::MAX
}

/// `std::random_device::_M_getval` would use RDRAND. RocksDB derives its ids from it.
#[unsafe(export_name = "_ZNSt13random_device9_M_getvalEv")]
extern "C" fn random_device_value(_device: i64) -> u32 {
    random::next() as u32
}
