//! The system calls for thread creation, exit, sleep and synchronisation.

use super::call::{SystemCall, int, rehearsal_sigreturn};
use super::clock::Time;
use super::memory::UserPtr;
use super::scheduler::{self, Thread, Wait};
use super::supervisor::{escape, now_us};
use super::{clock, processes, signals};
use crate::linux::*;
use crate::syscall::input;

/// Sleeps up to this length only yield. The JVM sleeps briefly in many garbage collections, so the
/// number of collections would otherwise shift all later times.
const MAX_YIELD_US: i64 = 10;

pub fn id(thread: &Thread) -> i64 {
    processes::id() + thread.number.get()
}

/// Creates a thread that starts as if returning from the handler, with a copy of the caller's
/// context.
///
/// # Safety
/// `call` is a `clone` with `CLONE_THREAD`, and `context` is the calling thread's context.
pub unsafe fn clone(call: SystemCall, context: &SignalContext) -> i64 {
    let [flags, stack, parent_id, child_id, thread_pointer, _] = call.arguments();
    let alternate_stack = [0, SS_DISABLE, 0];
    let copy = (stack - 2 * size_of::<SignalContext>() as i64) & !15;
    let registers =
        SignalContext { rax: 0, rsp: stack, float_state: 0, alternate_stack, ..*context };
    // SAFETY: The program has given this stack to the new thread, and `rehearsal_sigreturn`
    // continues with the context at the stack pointer.
    let thread = unsafe {
        UserPtr::new(copy).write(registers);
        scheduler::spawn(rehearsal_sigreturn as *const () as i64, copy, thread_pointer)
    };
    let exit_futex = if flags & CLONE_CHILD_CLEARTID != 0 { child_id } else { 0 };
    // SAFETY: With this flag, the program keeps the id valid until the thread has exited.
    thread.exit_futex.set(unsafe { UserPtr::new(exit_futex) });
    if flags & CLONE_PARENT_SETTID != 0 {
        // SAFETY: With this flag, the argument points to a thread id.
        unsafe { UserPtr::new(parent_id) }.write(id(thread) as i32);
    }
    id(thread)
}

pub fn exit(call: SystemCall) -> i64 {
    if scheduler::threads().count() == 1 {
        return call.run();
    }
    let futex = scheduler::current().exit_futex.get();
    futex.write(0);
    scheduler::wake(futex.address(), 1);
    scheduler::notify();
    scheduler::exit()
}

/// # Safety
/// `call` is a `futex`.
pub unsafe fn futex(call: SystemCall) -> i64 {
    let [address, operation, value, timeout, ..] = call.arguments();
    let is_shared = operation & FUTEX_PRIVATE_FLAG == 0;
    let is_realtime = operation & FUTEX_CLOCK_REALTIME != 0;
    // SAFETY: This is only called for the operations that wait, whose timeout is a `timespec`.
    let timeout = || unsafe { UserPtr::<Time>::new(timeout) }.read();
    let deadline = match int(operation) & !(FUTEX_PRIVATE_FLAG | FUTEX_CLOCK_REALTIME) {
        FUTEX_WAIT => clock::after(timeout()),
        FUTEX_WAIT_BITSET if is_realtime => clock::at(CLOCK_REALTIME, timeout()),
        FUTEX_WAIT_BITSET => clock::at(CLOCK_MONOTONIC, timeout()),
        FUTEX_WAKE | FUTEX_WAKE_BITSET => {
            let woken = scheduler::wake(address, int(value).max(1));
            // A busy thread might be holding a lock every time it pauses, so yield now that it has
            // released one.
            if woken > 0 && scheduler::is_busy() {
                scheduler::yield_now();
            }
            return woken;
        }
        other => escape!("calls `futex` with operation {other}, which is not simulated"),
    };
    // SAFETY: A futex is a 32-bit integer.
    let futex = unsafe { UserPtr::<i32>::new(address) };
    let has_changed = || futex.read() != Some(value as i32);
    if has_changed() {
        return -EAGAIN;
    }
    if is_shared {
        // Another process cannot wake this thread, but it changes the futex value before trying to,
        // so poll the value.
        return scheduler::poll(deadline, || has_changed().then_some(0)).unwrap_or(-ETIMEDOUT);
    }
    scheduler::wait(Wait { deadline, futex: Some(address), polls: false })
}

pub fn sleep(deadline: i64, remaining: UserPtr<Time>) -> i64 {
    if deadline <= now_us() + MAX_YIELD_US {
        scheduler::yield_now();
        return 0;
    }
    if scheduler::wait(Wait { deadline, futex: None, polls: false }) != -EINTR {
        return 0;
    }
    remaining.write(clock::remaining(deadline));
    -EINTR
}

pub fn kill(thread_id: i64, signal: i64) -> i64 {
    // libc cached the real id of the main thread before the runtime started.
    let is_main = thread_id == processes::INITIAL_REAL_ID.get();
    let thread_id = if is_main { processes::id() } else { thread_id };
    let Some(thread) = scheduler::threads().find(|thread| id(thread) == thread_id) else {
        return -ESRCH;
    };
    if signal != 0 {
        thread.signals.update(|set| set | signals::bit(signal));
        scheduler::interrupt(thread, signals::bit(signal));
    }
    0
}

/// Raises the signals that were sent to the current thread, except those in `mask`.
pub fn raise_signals(mask: u64) {
    let sent = &scheduler::current().signals;
    signals::raise(sent.replace(sent.get() & mask) & !mask);
}

/// Runs `wait` with the signal mask `mask`, if there is one, as `ppoll` does.
pub fn with_signal_mask(mask: Option<u64>, wait: impl FnOnce() -> i64) -> i64 {
    let Some(mask) = mask else { return wait() };
    scheduler::current().mask.set(mask);
    raise_signals(mask);
    let result = if signals::pending() & !mask == 0 { wait() } else { -EINTR };
    if result == -EINTR {
        raise_signals(mask);
        signals::with_mask(mask, || ());
    }
    result
}

/// # Safety
/// `call` is an `rt_sigtimedwait`.
pub unsafe fn sigtimedwait(call: SystemCall) -> i64 {
    let [set, _, timeout, ..] = call.arguments();
    // SAFETY: The call takes a signal set, and null or a `timespec`.
    let (set, timeout) = unsafe { (UserPtr::<u64>::new(set), UserPtr::<Time>::new(timeout)) };
    let attempt = || {
        raise_signals(!set.read().unwrap_or(0));
        // SAFETY: The new timeout is a `timespec` that outlives the call.
        Some(unsafe { call.with(2, input(&[0_i64; 2])).run() }).filter(|&result| result != -EAGAIN)
    };
    scheduler::poll(clock::after(timeout.read()), attempt).unwrap_or(-EAGAIN)
}
