//! System calls without libc. These are the only ones that the kernel does not hand to the runtime.

core::arch::global_asm!(
    ".globl rehearsal_syscall, rehearsal_sigreturn, rehearsal_syscalls_end",
    ".hidden rehearsal_syscall, rehearsal_sigreturn, rehearsal_syscalls_end",
    "rehearsal_syscall:",
    "mov rax, [rsp + 8]; mov r10, rcx; syscall; ret",
    "rehearsal_sigreturn:",
    "mov rax, 15; syscall; ud2",
    "rehearsal_syscalls_end:",
);

unsafe extern "C" {
    pub fn rehearsal_syscall(a: i64, b: i64, c: i64, d: i64, e: i64, f: i64, number: i64) -> i64;
}

/// Returns the result, or a negative error number. Addresses must be valid for the call: nearly
/// every line of this crate relies on that, so this private function is not marked `unsafe`.
pub fn syscall<const N: usize>(number: i64, arguments: [i64; N]) -> i64 {
    let [a, b, c, d, e, f] = core::array::from_fn(|i| arguments.get(i).copied().unwrap_or(0));
    unsafe { rehearsal_syscall(a, b, c, d, e, f, number) }
}

/// The address of what the kernel reads.
pub fn input<T: ?Sized>(value: &T) -> i64 {
    core::ptr::from_ref(value).expose_provenance() as i64
}
