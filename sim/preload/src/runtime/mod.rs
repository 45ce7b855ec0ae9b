//! The shared object: it takes over the system calls of the process in which it is loaded.
//!
//! With Linux's *syscall user dispatch*, each system call raises SIGSYS, also those inside libc.
//! The handler emulates the calls that wait, tell the time or give randomness, and passes the rest
//! on. It can interrupt any function of libc, so nothing here allocates or takes a lock.
//!
//! # Safety
//!
//! The runtime trusts the program as libc does: the addresses in a system call are what that call
//! requires. The trust enters in `dispatch` and `interposed`. From there an address travels as a
//! `UserPtr` or `UserBytes`, or inside a `SystemCall` to an `unsafe fn` that names the calls it
//! accepts. No safe function dereferences an integer.

mod call;
mod clock;
mod dispatch;
mod files;
mod host;
mod interposed;
mod io;
mod memory;
mod network;
mod processes;
mod random;
mod reports;
mod scheduler;
mod signals;
mod supervisor;
mod threads;

use self::call::rehearsal_sigreturn;
use self::supervisor::escape;
use crate::linux::*;
use crate::syscall::{input, integer_syscall, syscall};

#[used]
#[unsafe(link_section = ".init_array")]
static CONSTRUCTOR: extern "C" fn() = start;

extern "C" fn start() {
    if integer_syscall(SYS_PERSONALITY, [u32::MAX.into()]) & ADDR_NO_RANDOMIZE == 0 {
        escape!("has random addresses, because this system refuses `personality`");
    }
    // No other signal interrupts the handler: they arrive when a thread returns to the program.
    let action = SignalAction {
        handler: dispatch::handle_sigsys as *const () as i64,
        flags: SA_SIGINFO | SA_RESTORER,
        restorer: rehearsal_sigreturn as *const () as i64,
        mask: !0,
    };
    // SAFETY: The kernel reads a `SignalAction`, whose handler has the signature for SA_SIGINFO.
    unsafe { syscall(SYS_RT_SIGACTION, [SIGSYS, input(&action), 0, 8]) };
    processes::start();
}

#[cfg(shared_object)]
#[panic_handler]
fn panic(panic: &core::panic::PanicInfo) -> ! {
    escape!("meets a defect of the simulated clock, which {panic}")
}
