//! Intercepts and represents the program's system calls.

use crate::linux::*;
use crate::syscall::{rehearsal_syscall, syscall};

unsafe extern "C" {
    /// Resumes execution from the [`SignalContext`] at the stack pointer.
    pub fn rehearsal_sigreturn();
    fn rehearsal_syscalls_end();
}

/// Makes the program's system calls raise SIGSYS, until the next `fork` or `execve`. Returns
/// `false` if the kernel does not support this.
pub fn intercept() -> bool {
    let start = rehearsal_syscall as *const () as i64;
    let end = rehearsal_syscalls_end as *const () as i64;
    // SAFETY: The kernel only compares addresses with this range, and the selector is null.
    unsafe { syscall(SYS_PRCTL, [PR_SET_SYSCALL_USER_DISPATCH, 1, start, end - start]) == 0 }
}

/// A system call that is safe to execute: either the program made it, or the runtime derived it
/// from such a call in a valid way.
#[derive(Clone, Copy)]
pub struct SystemCall {
    number: i64,
    arguments: [i64; 6],
}

impl SystemCall {
    /// # Safety
    /// The program must have made this call, and must stay blocked on it while the value is in use.
    pub unsafe fn new(number: i64, arguments: [i64; 6]) -> Self {
        Self { number, arguments }
    }

    pub fn number(self) -> i64 {
        self.number
    }

    pub fn arguments(self) -> [i64; 6] {
        self.arguments
    }

    /// Executes the call in the kernel.
    pub fn run(self) -> i64 {
        // SAFETY: `new` and `with` require that the call is valid.
        unsafe { syscall(self.number, self.arguments) }
    }

    /// The same call with one argument replaced.
    ///
    /// # Safety
    /// The modified call must meet the requirements of [`syscall`] while the value is in use.
    pub unsafe fn with(mut self, index: usize, value: i64) -> Self {
        self.arguments[index] = value;
        self
    }
}

/// Sign-extends an `int` argument, because the upper half of its register is undefined.
pub fn int(argument: i64) -> i64 {
    (argument as i32).into()
}
