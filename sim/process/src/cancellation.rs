//! Ends work early, on request or at a wall-clock deadline.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// Tells long-running work when to stop. Once it is cancelled, it stays cancelled.
#[derive(Clone, Default)]
pub struct Cancellation {
    is_requested: Arc<AtomicBool>,
    deadline: Option<Instant>,
}

impl Cancellation {
    /// Cancels this value and all its copies.
    pub fn request(&self) {
        self.is_requested.store(true, Ordering::Relaxed);
    }

    /// Returns a copy that is cancelled `limit` from now at the latest.
    pub fn with_limit(&self, limit: Duration) -> Self {
        let deadlines = [self.deadline, Instant::now().checked_add(limit)];
        Self { deadline: deadlines.into_iter().flatten().min(), ..self.clone() }
    }

    /// Returns a copy whose deadline is later by `extra`.
    pub fn extended_by(&self, extra: Duration) -> Self {
        Self { deadline: self.deadline.and_then(|at| at.checked_add(extra)), ..self.clone() }
    }

    pub fn is_requested(&self) -> bool {
        self.is_requested.load(Ordering::Relaxed)
    }

    pub fn is_cancelled(&self) -> bool {
        self.is_requested() || self.deadline.is_some_and(|at| Instant::now() >= at)
    }
}
