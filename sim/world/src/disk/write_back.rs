//! The kernel's own write-back: every [`INTERVAL`] it writes unsynced changes older than
//! [`DIRTY_EXPIRE`] to the device (Linux: `dirty_writeback_centisecs`, `dirty_expire_centisecs`).

use std::collections::VecDeque;

use machine::Duration;

const DIRTY_EXPIRE: Duration = Duration::from_secs(30);
const INTERVAL: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(super) struct WriteBack {
    last_interval: u64,
    /// Each interval and the sequence number of its last change, oldest first.
    dirty: VecDeque<(u64, u64)>,
}

impl WriteBack {
    /// Returns whether a new interval has started, and if so records the last change.
    pub(super) fn check(&mut self, now_micros: u64, last_change: u64) -> bool {
        let interval = now_micros / INTERVAL.as_micros();
        if interval == self.last_interval {
            return false;
        }
        self.dirty.push_back((self.last_interval, last_change));
        self.last_interval = interval;
        true
    }

    /// Takes the sequence number of the most recent change that has newly expired, if any.
    pub(super) fn take_expired(&mut self) -> Option<u64> {
        let is_old = |interval: u64| {
            let age = self.last_interval.saturating_sub(interval + 1);
            INTERVAL.saturating_mul(age) >= DIRTY_EXPIRE
        };
        let old = self.dirty.iter().take_while(|(interval, _)| is_old(*interval)).count();
        self.dirty.drain(..old).next_back().map(|(_, last_change)| last_change)
    }

    pub(super) fn clear(&mut self) {
        self.dirty.clear();
    }
}
