//! A system call that the program has made, and how such calls are intercepted.

use crate::linux::*;
use crate::syscall::{rehearsal_syscall, syscall};

unsafe extern "C" {
    /// Continues with the [`SignalContext`] at the stack pointer.
    pub fn rehearsal_sigreturn();
    fn rehearsal_syscalls_end();
}

/// From now on the program's calls raise SIGSYS, until `fork` or `execve`. False if unsupported.
pub fn intercept() -> bool {
    let start = rehearsal_syscall as *const () as i64;
    let end = rehearsal_syscalls_end as *const () as i64;
    // SAFETY: The kernel only compares addresses with this range, and the selector is null.
    unsafe { syscall(SYS_PRCTL, [PR_SET_SYSCALL_USER_DISPATCH, 1, start, end - start]) == 0 }
}

/// A call that is valid to make: the program has made it, or the runtime has changed it validly.
#[derive(Clone, Copy)]
pub struct SystemCall {
    number: i64,
    arguments: [i64; 6],
}

impl SystemCall {
    /// # Safety
    /// The program has made this call, and waits for its result while the value is used.
    pub unsafe fn new(number: i64, arguments: [i64; 6]) -> Self {
        Self { number, arguments }
    }

    pub fn number(self) -> i64 {
        self.number
    }

    pub fn arguments(self) -> [i64; 6] {
        self.arguments
    }

    /// Passes it to the kernel.
    pub fn run(self) -> i64 {
        // SAFETY: `new` and `with` require that the call is valid.
        unsafe { syscall(self.number, self.arguments) }
    }

    /// The same call with one argument replaced.
    ///
    /// # Safety
    /// The changed call meets the requirements of [`syscall`] while the value is used.
    pub unsafe fn with(mut self, index: usize, value: i64) -> Self {
        self.arguments[index] = value;
        self
    }
}

/// An argument of type `int`, whose register has an undefined upper half.
pub fn int(argument: i64) -> i64 {
    (argument as i32).into()
}
