//! Tracks when a client application waits, and when it makes progress.
//!
//! A record waits from `send` until it is acknowledged, wherever it is in the meantime. If it
//! fails, the wait continues until the next acknowledgement in its partition. A consumer waits for
//! each record that a leader appends to a partition that the consumer knows about, and for each
//! fetch that fails or is overdue. No wait accrues while the client's own process is paused or
//! killed, but a client that exits with an error waits until it is restarted. A group's wait for a
//! partition that no member reads is attributed to one member, and outlasts that member's process.
//!
//! [`crate::outages`] divides the waits into outages and slowness.

use machine::{Duration, Instant, SortedMap};
use report::run::Symptom;

/// A shorter wait, or a shorter time without progress, is normal.
pub const OUTAGE_MIN: Duration = Duration::from_secs(1);

/// Successful waits shorter than this are not recorded.
const RECORDED_MIN: Duration = Duration::from_millis(100);

/// A point in time, and the simulation step that was being handled at that time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Moment {
    pub at: Instant,
    pub step: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Wait {
    /// An index into the history's partitions, or `None` if the wait does not concern a partition.
    pub partition: Option<usize>,
    pub symptom: Symptom,
    pub from: Instant,
    /// The end of the wait, or `None` if the client is still waiting.
    pub to: Option<Moment>,
    /// If the wait began before the first success: the delay that the configuration imposes on a
    /// start, such as `group.initial.rebalance.delay.ms`.
    pub startup_delay: Option<Duration>,
    /// The delay that the configuration itself imposes: `linger.ms`, or the duration of a
    /// transaction.
    pub configured: Duration,
}

impl Wait {
    pub fn length(&self, now: Instant) -> Duration {
        self.to.map_or(now, |to| to.at).duration_since(self.from)
    }

    /// The end of the wait, or [`Instant::NEVER`].
    pub(super) fn end(&self) -> Instant {
        self.to.map_or(Instant::NEVER, |to| to.at)
    }

    /// Whether the wait failed, or is too long for a client that is at work.
    pub fn is_overdue(&self, now: Instant) -> bool {
        self.symptom.is_failure() || self.length(now) > self.configured + OUTAGE_MIN
    }

    /// Whether the wait failed, or is too long even for a client that is starting.
    pub fn is_excessive(&self, now: Instant) -> bool {
        self.symptom.is_failure() || self.length(now) > self.longest_normal()
    }

    pub(super) fn longest_normal(&self) -> Duration {
        self.configured + self.startup_delay.unwrap_or_default() + OUTAGE_MIN
    }
}

/// When a client made progress, in one partition or in any.
#[derive(Clone, Debug, Default)]
pub(super) struct Progress {
    /// The gaps of more than [`OUTAGE_MIN`] between one progress and the next, in order.
    pub gaps: Vec<(Instant, Moment)>,
    /// This is in the future while the application is processing records.
    pub last_at: Instant,
}

impl Progress {
    #[inline]
    fn made(&mut self, now: Moment) {
        if self.last_at + OUTAGE_MIN < now.at {
            self.gaps.push((self.last_at, now));
        }
        self.last_at = self.last_at.max(now.at);
    }
}

/// The completed waits of one client.
#[derive(Clone, Debug, Default)]
pub struct WaitLog {
    /// When the process started or resumed, or `None` while it is paused or down.
    running_since: Option<Instant>,
    /// The time of the current process's first success.
    worked_at: Option<Instant>,
    /// The time of the last success in this or an earlier process.
    last_success_at: Option<Instant>,
    pub has_ever_exited: bool,
    ended: Vec<Wait>,
    progress: Progress,
    progress_by_partition: SortedMap<usize, Progress>,
    /// See [`Wait::startup_delay`].
    pub(super) startup_delay: Duration,
    /// A producer's `linger.ms`.
    pub(super) linger: Duration,
    /// For a `read_committed` consumer, how long the transactions that it reads stay open.
    pub(super) transaction_time: Duration,
}

impl WaitLog {
    /// Records that the process started, or resumed after a pause.
    pub(super) fn runs(&mut self, now: Instant) {
        self.running_since.get_or_insert(now);
    }

    /// Records that the process was paused or exited. `open` lists its open waits.
    pub(super) fn stops(&mut self, open: Vec<Wait>, now: Moment) {
        self.close(open, now);
        self.running_since = None;
        for progress in self.progress_by_partition.values_mut() {
            progress.last_at = progress.last_at.min(now.at);
        }
    }

    /// Records that work was completed, or that a consumer found that it has none.
    #[inline]
    pub(super) fn progressed(&mut self, partition: Option<usize>, now: Moment) {
        self.progress.made(now);
        if let Some(partition) = partition {
            self.progress_by_partition.entry(partition).or_default().made(now);
        }
    }

    /// Records that the application processes records, and needs no more from this partition.
    pub(super) fn keeps_busy(&mut self, partition: usize, busy_for: Duration, now: Moment) {
        let progress = self.progress_by_partition.entry(partition).or_default();
        progress.made(now);
        progress.last_at = now.at + busy_for;
    }

    /// The progress in a partition or, for `None`, in any. Returns `None` if there has been none.
    pub(super) fn progress(&self, partition: Option<usize>) -> Option<&Progress> {
        match partition {
            Some(partition) => self.progress_by_partition.get(&partition),
            None => Some(&self.progress),
        }
    }

    pub(super) fn last_progress_at(&self, partition: usize) -> Instant {
        self.progress(Some(partition)).map_or(Instant::ZERO, |progress| progress.last_at)
    }

    pub(super) fn close(&mut self, open: impl IntoIterator<Item = Wait>, now: Moment) {
        self.ended.extend(open.into_iter().map(|wait| Wait { to: Some(now), ..wait }));
    }

    pub(super) fn process_exited(&mut self) {
        self.has_ever_exited = true;
        self.worked_at = None;
    }

    pub(super) fn succeeded(&mut self, now: Instant) {
        self.worked_at.get_or_insert(now);
        self.last_success_at = Some(now);
    }

    pub fn running_since(&self) -> Option<Instant> {
        self.running_since
    }

    pub fn is_running(&self) -> bool {
        self.running_since.is_some()
    }

    /// The time of the current process's first success.
    pub fn worked_at(&self) -> Option<Instant> {
        self.worked_at
    }

    pub fn has_worked(&self) -> bool {
        self.worked_at.is_some()
    }

    pub fn has_ever_worked(&self) -> bool {
        self.last_success_at.is_some()
    }

    pub fn last_success_at(&self) -> Option<Instant> {
        self.last_success_at
    }

    /// Starts timing a period in which the client is blocked, or returns `None` if the process is
    /// not running.
    pub(super) fn open(
        &self,
        partition: Option<usize>,
        symptom: Symptom,
        since: Instant,
    ) -> Option<Wait> {
        let from = since.max(self.running_since?);
        let startup_delay = self.worked_at.is_none_or(|at| from < at).then_some(self.startup_delay);
        let configured = match symptom {
            Symptom::Stalls if partition.is_some() => self.linger,
            Symptom::NothingCommitted | Symptom::ReadsLate => self.transaction_time,
            _ => Duration::ZERO,
        };
        Some(Wait { partition, symptom, from, to: None, startup_delay, configured })
    }

    /// Records that the client was permanently rejected. From now on, time spent waiting counts as
    /// an outage rather than as startup time.
    pub(super) fn was_refused(&mut self) {
        self.worked_at = self.worked_at.or(self.running_since);
    }

    #[inline]
    pub(super) fn end(
        &mut self,
        partition: Option<usize>,
        symptom: Symptom,
        since: Instant,
        now: Moment,
    ) {
        if (since + RECORDED_MIN < now.at || symptom.is_failure())
            && let Some(wait) = self.open(partition, symptom, since)
        {
            self.ended.push(Wait { to: Some(now), ..wait });
        }
    }

    pub fn ended(&self) -> &[Wait] {
        &self.ended
    }
}
