//! Tracks how long a client application waits, and provides the single definition of an outage.
//!
//! A record waits from `send` until it is acknowledged, wherever it is in the meantime. If it
//! fails, the wait continues until the next acknowledgement in its partition. A consumer waits for
//! each record that a leader appends to a partition that the consumer knows about, and for each
//! fetch that fails or is overdue. No wait accrues while the client's own process is paused or
//! killed, but a client that exits with an error waits until it is restarted. If a group member is
//! gone, the wait for its partitions is attributed to another member.
//!
//! A client has an *outage* during every wait that fails, or that exceeds its configured delay by
//! more than [`OUTAGE_MIN`]. Such waits merge into one outage if they are less than `STABLE_TIME`
//! apart. Only a process's first success may take longer: see `Wait::tolerance`.

use machine::{Duration, Instant};
use report::run::Symptom;

use super::faults::Faults;

/// Waits longer than this are outages.
pub const OUTAGE_MIN: Duration = Duration::from_secs(1);

/// An outage that starts within this time after the previous one is merged with it.
const STABLE_TIME: Duration = Duration::from_secs(5);

/// The time allowed for the first success in a fault-free cluster, which may still be creating its
/// internal topics.
const STARTUP_TIME: Duration = Duration::from_secs(30);

/// The time allowed for joining a new group (`group.initial.rebalance.delay.ms` is 3 s).
const JOIN_TIME: Duration = Duration::from_secs(5);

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
    /// Whether the wait started before the process's first success.
    pub is_startup: bool,
    /// The delay that the configuration itself imposes: `linger.ms`, or the duration of a
    /// transaction.
    pub configured: Duration,
}

impl Wait {
    pub fn length(&self, now: Instant) -> Duration {
        self.to.map_or(now, |to| to.at).duration_since(self.from)
    }

    /// Whether the wait failed or is too long, without any allowance for process startup.
    pub fn is_overdue(&self, now: Instant) -> bool {
        self.symptom.is_failure() || self.length(now) > self.configured + OUTAGE_MIN
    }

    pub fn is_outage(&self, faults: &Faults, now: Instant) -> bool {
        self.symptom.is_failure()
            || self.length(now) > self.configured + self.tolerance(faults, now)
    }

    /// The longest acceptable wait. A starting process gets extra time for a cluster that is also
    /// starting, but not for a cluster with faults.
    fn tolerance(&self, faults: &Faults, now: Instant) -> Duration {
        if !self.is_startup {
            return OUTAGE_MIN;
        }
        let to = self.from + self.length(now);
        let is_disrupted = faults.was_cluster_disrupted(self.from, to)
            || faults.were_requests_held_up(self.from, to, OUTAGE_MIN);
        match (is_disrupted, self.to) {
            (false, Some(_)) => STARTUP_TIME,
            (true, _) if self.symptom != Symptom::NotInGroup => OUTAGE_MIN,
            _ => JOIN_TIME,
        }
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
        let is_startup = self.worked_at.is_none_or(|at| from < at);
        let configured = match symptom {
            Symptom::Stalls if partition.is_some() => self.linger,
            Symptom::NothingCommitted | Symptom::ReadsLate => self.transaction_time,
            _ => Duration::ZERO,
        };
        Some(Wait { partition, symptom, from, to: None, is_startup, configured })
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

/// An interval during which a client could not do its work.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientOutage {
    pub from: Instant,
    /// The end of the outage, or `None` if it is ongoing.
    pub to: Option<Moment>,
    /// The waits that make up the outage, ordered by start time.
    pub waits: Vec<Wait>,
}

impl ClientOutage {
    /// The longest part of the outage in which the client was waiting without a break.
    pub fn longest_stretch(&self, now: Instant) -> Duration {
        let (mut from, mut to) = (self.from, self.from);
        let mut longest = Duration::ZERO;
        for wait in &self.waits {
            // A failed request is followed by a pause before the next attempt.
            if wait.from > to + RECORDED_MIN && !wait.symptom.is_failure() {
                from = wait.from;
            }
            to = to.max(wait.from + wait.length(now));
            longest = longest.max(to.duration_since(from));
        }
        longest
    }

    /// The symptom that the application noticed: the most severe symptom that lasted at least half
    /// as long as the longest-lasting one. An exit is always reported.
    pub fn symptom(&self, now: Instant) -> Symptom {
        let mut symptoms: Vec<_> = self.waits.iter().map(|wait| wait.symptom).collect();
        symptoms.sort();
        symptoms.dedup();
        let longest =
            symptoms.iter().map(|symptom| self.time_with(*symptom, now)).max().unwrap_or_default();
        symptoms
            .into_iter()
            .find(|symptom| {
                *symptom == Symptom::Exited
                    || self.time_with(*symptom, now).saturating_mul(2) >= longest
            })
            .expect("an outage has at least one wait")
    }

    /// How long the client had this symptom. Overlapping waits count once.
    fn time_with(&self, symptom: Symptom, now: Instant) -> Duration {
        let mut sum = Duration::ZERO;
        let mut counted_to = self.from;
        for wait in self.waits.iter().filter(|wait| wait.symptom == symptom) {
            let end = (wait.from + wait.length(now)).max(counted_to);
            sum = sum + end.duration_since(wait.from.max(counted_to));
            counted_to = end;
        }
        sum
    }
}

/// Merges one client's waits into outages, in order.
pub fn outages(
    waits: impl IntoIterator<Item = Wait>,
    faults: &Faults,
    now: Instant,
) -> Vec<ClientOutage> {
    let mut waits: Vec<_> = waits.into_iter().filter(|wait| wait.is_outage(faults, now)).collect();
    waits.sort_by_key(|wait| wait.from);
    let mut all: Vec<ClientOutage> = Vec::new();
    for wait in waits {
        match all.last_mut() {
            Some(last) if last.to.is_none_or(|to| wait.from < to.at + STABLE_TIME) => {
                // The outage is ongoing if any of its waits is.
                last.to = last.to.zip(wait.to).map(|(first, other)| first.max(other));
                last.waits.push(wait);
            }
            _ => all.push(ClientOutage { from: wait.from, to: wait.to, waits: vec![wait] }),
        }
    }
    all
}
