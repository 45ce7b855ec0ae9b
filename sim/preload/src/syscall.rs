//! Raw system calls that bypass libc. These are the only calls that the kernel does not redirect to
//! the runtime.

use crate::linux::*;

core::arch::global_asm!(
    ".globl rehearsal_syscall, rehearsal_sigreturn, rehearsal_syscalls_end",
    ".hidden rehearsal_syscall, rehearsal_sigreturn, rehearsal_syscalls_end",
    "rehearsal_syscall:",
    "mov rax, [rsp + 8]; mov r10, rcx; syscall; ret",
    ".globl rehearsal_sigaltstack",
    ".hidden rehearsal_sigaltstack",
    "rehearsal_sigaltstack:",
    "mov rdx, rsp; xor esp, esp; mov rax, 131; syscall; mov rsp, rdx; ret",
    "rehearsal_sigreturn:",
    "mov rax, 15; syscall; ud2",
    "rehearsal_syscalls_end:",
);

unsafe extern "C" {
    pub fn rehearsal_syscall(a: i64, b: i64, c: i64, d: i64, e: i64, f: i64, number: i64) -> i64;
}

/// Returns the result, or a negative error number.
///
/// # Safety
/// Each argument that the call takes as an address must be valid for what the kernel does with it,
/// and the call must not invalidate memory or thread state that is still in use.
pub unsafe fn syscall<const N: usize>(number: i64, arguments: [i64; N]) -> i64 {
    let [a, b, c, d, e, f] = core::array::from_fn(|i| arguments.get(i).copied().unwrap_or(0));
    // SAFETY: The assembly above follows the C calling convention, and the caller guarantees that
    // the call itself is valid.
    unsafe { rehearsal_syscall(a, b, c, d, e, f, number) }
}

/// Makes a call that takes only integers, and so cannot touch the memory of this process.
///
/// # Panics
/// If `number` is not on the list of integer-only calls.
pub fn integer_syscall<const N: usize>(number: i64, arguments: [i64; N]) -> i64 {
    assert!(match number {
        SYS_CLOSE | SYS_CLOSE_RANGE | SYS_DUP2 | SYS_SOCKET => true,
        SYS_EXIT_GROUP | SYS_GETPGRP | SYS_GETPID | SYS_GETPPID | SYS_KILL | SYS_PERSONALITY
        | SYS_TKILL => true,
        SYS_FCNTL => matches!(arguments[1], F_DUPFD_CLOEXEC | F_GETFL | F_SETFL | F_SETPIPE_SZ),
        _ => false,
    });
    // SAFETY: No call in the list above takes an address.
    unsafe { syscall(number, arguments) }
}

/// Creates a file in memory, and returns its descriptor.
pub fn memfd_create(name: &core::ffi::CStr) -> i64 {
    // SAFETY: The kernel reads a C string.
    unsafe { syscall(SYS_MEMFD_CREATE, [input(name), MFD_CLOEXEC]) }
}

/// The address of an input argument, which the kernel reads.
pub fn input<T: ?Sized>(value: &T) -> i64 {
    core::ptr::from_ref(value).expose_provenance() as i64
}
