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
    syscall(SYS_PRCTL, [PR_SET_SYSCALL_USER_DISPATCH, 1, start, end - start]) == 0
}

#[derive(Clone, Copy)]
pub struct SystemCall {
    pub number: i64,
    pub arguments: [i64; 6],
}

impl SystemCall {
    /// Passes it to the kernel.
    pub fn run(self) -> i64 {
        syscall(self.number, self.arguments)
    }

    /// The same call with one argument replaced.
    pub fn with(mut self, index: usize, value: i64) -> Self {
        self.arguments[index] = value;
        self
    }
}

/// An argument of type `int`, whose register has an undefined upper half.
pub fn int(argument: i64) -> i64 {
    (argument as i32).into()
}
