//! Signal handlers and masks. The program can neither handle nor block SIGSYS.
//!
//! The mask and the alternate stack of a thread are part of its [`SignalContext`], from which the
//! kernel restores them when the thread returns to the program.

use super::call::{SystemCall, int};
use super::memory::{UserPtr, output};
use crate::linux::*;
use crate::syscall::{input, integer_syscall, syscall};

pub const fn bit(signal: i64) -> u64 {
    1 << (signal - 1)
}

pub fn members(set: u64) -> impl Iterator<Item = i64> {
    let highest = i64::from(u64::BITS - set.leading_zeros());
    (1..=highest).filter(move |&signal| set & bit(signal) != 0)
}

/// # Safety
/// `call` is an `rt_sigaction`.
pub unsafe fn sigaction(call: SystemCall) -> i64 {
    let [signal, new, old, ..] = call.arguments();
    if int(signal) == SIGSYS {
        // SAFETY: The pointer to the old action is null or points to a valid `SignalAction`.
        unsafe { UserPtr::new(old) }.write(SignalAction::default());
        return 0;
    }
    // SAFETY: The pointer to the new action is null or points to a valid `SignalAction`.
    let Some(mut action) = unsafe { UserPtr::<SignalAction>::new(new) }.read() else {
        return call.run();
    };
    action.mask &= !bit(SIGSYS);
    // SAFETY: This is the program's own action with a different mask.
    unsafe { call.with(1, input(&action)) }.run()
}

pub fn sigprocmask(
    how: i64,
    new: Option<u64>,
    old: UserPtr<u64>,
    context: &mut SignalContext,
) -> i64 {
    let before = context.mask;
    if let Some(new) = new {
        let set = new & !bit(SIGSYS);
        context.mask = match int(how) {
            SIG_BLOCK => before | set,
            SIG_UNBLOCK => before & !set,
            SIG_SETMASK => set,
            _ => return -EINVAL,
        };
    }
    old.write(before);
    0
}

unsafe extern "C" {
    /// `sigaltstack` with a null stack pointer, because the handler may be running on the alternate
    /// stack, which the kernel would then refuse to change.
    fn rehearsal_sigaltstack(new: i64, old: i64) -> i64;
}

/// # Safety
/// `call` is a `sigaltstack`.
pub unsafe fn sigaltstack(call: SystemCall, context: &mut SignalContext) -> i64 {
    let [new, old, ..] = call.arguments();
    // SAFETY: Each pointer is null or points to a `stack_t`, which has three words. Signals are
    // blocked, so nothing uses the stack pointer.
    unsafe {
        let result = rehearsal_sigaltstack(new, old);
        rehearsal_sigaltstack(0, output(&mut context.alternate_stack));
        result
    }
}

/// Runs `work` with only `mask` blocked. The handlers of other pending signals run first.
pub fn with_mask<T>(mask: u64, work: impl FnOnce() -> T) -> T {
    set_mask(mask & !bit(SIGSYS));
    let result = work();
    set_mask(u64::MAX);
    result
}

fn set_mask(mask: u64) {
    // SAFETY: The kernel reads the 8 bytes of `mask`.
    unsafe { syscall(SYS_RT_SIGPROCMASK, [SIG_SETMASK, input(&mask), 0, 8]) };
}

/// Makes signals pending for the next thread that returns to the program.
pub fn raise(set: u64) {
    for signal in members(set) {
        integer_syscall(SYS_TKILL, [integer_syscall(SYS_GETPID, []), signal]);
    }
}

/// The pending signals that are not ignored.
pub fn pending() -> u64 {
    let mut set = 0_u64;
    // SAFETY: The kernel writes the 8 bytes of `set`.
    unsafe { syscall(SYS_RT_SIGPENDING, [output(&mut set), 8]) };
    let has_effect = |signal: &i64| match action(*signal).handler {
        SIG_DFL => ![SIGCHLD, SIGCONT, SIGURG, SIGWINCH].contains(signal),
        handler => handler != SIG_IGN,
    };
    members(set).filter(has_effect).map(bit).sum()
}

/// Whether a call should be restarted after handling the pending signals that are not in `mask`.
pub fn should_restart(mask: u64) -> bool {
    members(pending() & !mask).all(|signal| action(signal).flags & SA_RESTART != 0)
}

fn action(signal: i64) -> SignalAction {
    let mut action = SignalAction::default();
    // SAFETY: The kernel writes a `SignalAction`, and changes nothing.
    unsafe { syscall(SYS_RT_SIGACTION, [signal, 0, output(&mut action), 8]) };
    action
}
