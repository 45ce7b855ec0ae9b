//! Models a slow disk that serves calls in rounds. The first call starts a round, later calls join
//! it, and all of them succeed when retried at the end of the round. A request that needs several
//! calls therefore waits only once.

use machine::{DiskAccess, Duration};

pub(super) struct SlowDisk {
    reads: bool,
    writes: bool,
    latency: Duration,
    round_ends_at: Option<u64>,
    /// The time of the first call after the last round ended. All calls made at that instant
    /// succeed.
    answers_at: Option<u64>,
}

impl SlowDisk {
    pub fn new(reads: bool, writes: bool, latency: Duration) -> Self {
        Self { reads, writes, latency, round_ends_at: None, answers_at: None }
    }

    pub fn settings(&self) -> (bool, bool, Duration) {
        (self.reads, self.writes, self.latency)
    }

    /// The added latency for this kind of access, in µs.
    pub fn latency_of(&self, access: DiskAccess) -> u64 {
        let is_slow = match access {
            DiskAccess::Read => self.reads,
            DiskAccess::Write => self.writes,
        };
        if is_slow { self.latency.as_micros() } else { 0 }
    }

    /// The time at which a call must be retried, or `None` if it succeeds now.
    pub fn blocked_until(&mut self, access: DiskAccess, now: u64) -> Option<u64> {
        let latency = self.latency_of(access);
        if latency == 0 {
            return None;
        }
        if self.round_ends_at.take_if(|at| *at <= now).is_some() {
            self.answers_at = Some(now);
        }
        if self.answers_at == Some(now) {
            return None;
        }
        Some(*self.round_ends_at.get_or_insert(now + latency))
    }
}
