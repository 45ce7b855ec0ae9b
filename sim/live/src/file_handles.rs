//! A file handle budget shared by all nodes in this program.
//!
//! To a machine, a file that cannot be opened looks like a disk failure. Unbounded uses (accepted
//! connections and in-progress syncs) are therefore capped at half of the limit. The other half is
//! for listeners, outgoing connections, and the one file that each node has open during a disk
//! call.

use std::sync::LazyLock;

use tokio::sync::{Semaphore, SemaphorePermit};

/// The highest file handle limit to request.
const HANDLES_MAX: usize = 1 << 20;

static BUDGET: LazyLock<Semaphore> = LazyLock::new(|| Semaphore::new(raise_limit() / 2));

/// A permit to keep one file or socket open.
pub(super) type HandlePermit = SemaphorePermit<'static>;

/// Raises this program's file handle limit as far as permitted.
pub(super) fn initialise() {
    LazyLock::force(&BUDGET);
}

pub(super) fn try_acquire() -> Option<HandlePermit> {
    BUDGET.try_acquire().ok()
}

/// Returns the new limit.
#[cfg(unix)]
fn raise_limit() -> usize {
    use nix::sys::resource::{Resource::RLIMIT_NOFILE, getrlimit, setrlimit};
    let Ok((soft, hard)) = getrlimit(RLIMIT_NOFILE) else { return HANDLES_MAX };
    // macOS allows fewer handles than its reported hard limit.
    let mut limit = hard.min(HANDLES_MAX as _);
    while limit > soft && setrlimit(RLIMIT_NOFILE, limit, hard).is_err() {
        limit = soft.max(limit / 2);
    }
    limit as usize
}

#[cfg(not(unix))]
fn raise_limit() -> usize {
    HANDLES_MAX
}
