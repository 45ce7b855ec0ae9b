//! Signal handlers and masks. The program can neither handle nor block SIGSYS.
//!
//! The mask and the alternate stack of a thread are part of its [`SignalContext`], from which the
//! kernel restores them when the thread returns to the program.

use super::call::{SystemCall, int};
use super::memory::{load, output, store};
use crate::linux::*;
use crate::syscall::{input, syscall};

pub const fn bit(signal: i64) -> u64 {
    1 << (signal - 1)
}

pub fn members(set: u64) -> impl Iterator<Item = i64> {
    let highest = i64::from(u64::BITS - set.leading_zeros());
    (1..=highest).filter(move |&signal| set & bit(signal) != 0)
}

pub fn sigaction(call: SystemCall) -> i64 {
    let [signal, new, old, ..] = call.arguments;
    if int(signal) == SIGSYS {
        store(old, SignalAction::default());
        return 0;
    }
    if new == 0 {
        return call.run();
    }
    let mut action: SignalAction = load(new);
    action.mask &= !bit(SIGSYS);
    call.with(1, input(&action)).run()
}

pub fn sigprocmask(call: SystemCall, context: &mut SignalContext) -> i64 {
    let [how, new, old, ..] = call.arguments;
    let before = context.mask;
    if new != 0 {
        let set = load::<u64>(new) & !bit(SIGSYS);
        context.mask = match int(how) {
            SIG_BLOCK => before | set,
            SIG_UNBLOCK => before & !set,
            SIG_SETMASK => set,
            _ => return -EINVAL,
        };
    }
    store(old, before);
    0
}

pub fn sigaltstack(call: SystemCall, context: &mut SignalContext) -> i64 {
    let result = call.run();
    syscall(SYS_SIGALTSTACK, [0, output(&mut context.alternate_stack)]);
    result
}

/// Runs `work` with only `mask` blocked. The handlers of other pending signals run first.
pub fn with_mask<T>(mask: u64, work: impl FnOnce() -> T) -> T {
    syscall(SYS_RT_SIGPROCMASK, [SIG_SETMASK, input(&(mask & !bit(SIGSYS))), 0, 8]);
    let result = work();
    syscall(SYS_RT_SIGPROCMASK, [SIG_SETMASK, input(&u64::MAX), 0, 8]);
    result
}

/// Makes signals pending for the next thread that returns to the program.
pub fn raise(set: u64) {
    for signal in members(set) {
        syscall(SYS_TKILL, [syscall(SYS_GETPID, []), signal]);
    }
}

/// The pending signals that have an effect.
pub fn pending() -> u64 {
    let mut set = 0;
    syscall(SYS_RT_SIGPENDING, [output(&mut set), 8]);
    let has_effect = |signal: &i64| match action(*signal).handler {
        SIG_DFL => ![SIGCHLD, SIGCONT, SIGURG, SIGWINCH].contains(signal),
        handler => handler != SIG_IGN,
    };
    members(set).filter(has_effect).map(bit).sum()
}

/// Whether a call is to be repeated after the pending signals outside of `mask`.
pub fn should_restart(mask: u64) -> bool {
    members(pending() & !mask).all(|signal| action(signal).flags & SA_RESTART != 0)
}

fn action(signal: i64) -> SignalAction {
    let mut action = SignalAction::default();
    syscall(SYS_RT_SIGACTION, [signal, 0, output(&mut action), 8]);
    action
}
