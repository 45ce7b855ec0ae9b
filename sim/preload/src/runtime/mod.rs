//! The shared object, which intercepts the system calls of the process that loads it.
//!
//! With Linux's *syscall user dispatch*, every system call raises SIGSYS, including those made
//! inside libc. The handler emulates calls that block, read the clock or return random data, and
//! forwards the rest to the kernel. It can interrupt any libc function, so nothing here allocates
//! or takes a lock.
//!
//! # Safety
//!
//! Like libc, the runtime trusts the program to pass valid addresses to system calls. These
//! addresses enter through `dispatch` and `interposed`. From there they are passed as a `UserPtr`
//! or `UserBytes`, or inside a `SystemCall` to an `unsafe fn` that documents which calls it
//! accepts. No safe function dereferences an integer.

mod call;
mod clock;
mod datagrams;
mod dispatch;
mod files;
mod host;
mod hosted;
mod interposed;
mod io;
mod loader;
mod memory;
mod network;
mod paths;
mod processes;
mod random;
mod reports;
mod scheduler;
mod signals;
mod supervisor;
mod threads;

use self::call::rehearsal_sigreturn;
use self::loader::InitialStack;
use self::supervisor::{TEXT, escape};
use crate::linux::*;
use crate::protocol::ReplyKind;
use crate::syscall::{input, integer_syscall, syscall};

#[used]
#[unsafe(link_section = ".init_array")]
static CONSTRUCTOR: unsafe extern "C" fn(i32, i64, i64) = start;

/// # Safety
/// Only the dynamic loader calls this, with `argc`, `argv` and `envp`.
unsafe extern "C" fn start(_count: i32, arguments: i64, environment: i64) {
    if integer_syscall(SYS_PERSONALITY, [u32::MAX.into()]) & ADDR_NO_RANDOMIZE == 0 {
        escape!(
            "runs with address randomisation, because this system denies the `personality` call"
        );
    }
    let reply = processes::start();
    let handler_stack = if reply.kind == ReplyKind::SmallStacks { SA_ONSTACK } else { 0 };
    // Other signals cannot interrupt the handler. They are delivered when a thread returns to the
    // program.
    let action = SignalAction {
        handler: dispatch::handle_sigsys as *const () as i64,
        flags: SA_SIGINFO | SA_RESTORER | handler_stack,
        restorer: rehearsal_sigreturn as *const () as i64,
        mask: !0,
    };
    // SAFETY: The kernel reads a `SignalAction`, whose handler has the signature for SA_SIGINFO.
    unsafe { syscall(SYS_RT_SIGACTION, [SIGSYS, input(&action), 0, 8]) };
    if reply.kind == ReplyKind::Hosted {
        return;
    }
    // SAFETY: No code has run yet that could have replaced the arrays.
    let stack = unsafe { InitialStack::new(arguments, environment) };
    stack.make_deterministic();
    if reply.text_bytes > 0 {
        // SAFETY: The text is a C string.
        loader::run(unsafe { syscall(SYS_OPEN, [TEXT.address(), 0]) }, stack);
    }
}

#[cfg(shared_object)]
#[panic_handler]
fn panic(panic: &core::panic::PanicInfo) -> ! {
    escape!("hit a bug in the simulated clock runtime: {panic}")
}
