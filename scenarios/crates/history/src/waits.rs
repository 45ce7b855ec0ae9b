//! How long the application of a client has waited, and the one definition of an interruption.
//!
//! A record waits from `send` until it is acknowledged, wherever it lies meanwhile. One that fails
//! waits on until the next acknowledgement of its partition. A consumer waits for each record that
//! a leader has appended to a partition that it knows, and for each fetch that fails or is overdue.
//! Nobody waits while the client's own process is paused or killed, but one that exits with an
//! error waits until it is started again. If a member of a group is gone, another one waits for its
//! partitions.
//!
//! A client is **interrupted** during every wait that fails or is longer than
//! [`INTERRUPTION_MIN`] beyond what the settings ask for. Such waits are one interruption if less
//! than `STABLE_TIME` lies between them. Only the first success of a process may take longer: see
//! `Wait::tolerance`.

use machine::{Duration, Instant};
use report::run::Symptom;

use super::faults::Faults;

/// Longer waits are interruptions.
pub const INTERRUPTION_MIN: Duration = Duration::from_secs(1);

/// An interruption that begins within this time after another one continues it.
const STABLE_TIME: Duration = Duration::from_secs(5);

/// How long the first success may take in an undisturbed cluster, which may still be creating its
/// internal topics.
const STARTUP_TIME: Duration = Duration::from_secs(30);

/// How long it takes to join a new group (`group.initial.rebalance.delay.ms` is 3 s).
const JOIN_TIME: Duration = Duration::from_secs(5);

/// Shorter waits that succeed are not recorded.
const RECORDED_MIN: Duration = Duration::from_millis(100);

/// A time, with the step of the simulated world that is being handled.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Moment {
    pub at: Instant,
    pub step: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Wait {
    /// An index into the partitions of the history; `None` if it is about none of them.
    pub partition: Option<usize>,
    pub symptom: Symptom,
    pub from: Instant,
    /// `None` if the client is still waiting.
    pub to: Option<Moment>,
    /// Whether it began before the first success of the process.
    pub is_startup: bool,
    /// How long the settings make it wait: `linger.ms`, or the length of a transaction.
    pub configured: Duration,
}

impl Wait {
    pub fn length(&self, now: Instant) -> Duration {
        self.to.map_or(now, |to| to.at).duration_since(self.from)
    }

    /// Whether it has failed or is too long, if the start of a process is no excuse.
    pub fn is_overdue(&self, now: Instant) -> bool {
        self.symptom.is_failure() || self.length(now) > self.configured + INTERRUPTION_MIN
    }

    pub fn is_interruption(&self, faults: &Faults, now: Instant) -> bool {
        self.symptom.is_failure()
            || self.length(now) > self.configured + self.tolerance(faults, now)
    }

    /// A process that starts may wait for a cluster that does so, too, but not for one that is
    /// broken.
    fn tolerance(&self, faults: &Faults, now: Instant) -> Duration {
        if !self.is_startup {
            return INTERRUPTION_MIN;
        }
        let is_disrupted = faults.was_cluster_disrupted(self.from, self.from + self.length(now));
        match (is_disrupted, self.to) {
            (false, Some(_)) => STARTUP_TIME,
            (true, _) if self.symptom != Symptom::NotInGroup => INTERRUPTION_MIN,
            _ => JOIN_TIME,
        }
    }
}

/// The waits of one client that have ended.
#[derive(Clone, Debug, Default)]
pub struct WaitLog {
    /// `None` while the process is paused or down.
    running_since: Option<Instant>,
    /// The first success of the process.
    worked_at: Option<Instant>,
    /// The last success of this process or an earlier one.
    last_success_at: Option<Instant>,
    ended: Vec<Wait>,
    /// `linger.ms` of a producer.
    pub(super) linger: Duration,
    /// How long the transactions stay open whose records a `read_committed` consumer reads.
    pub(super) transaction_time: Duration,
}

impl WaitLog {
    /// The process has started, or continues after a pause.
    pub(super) fn runs(&mut self, now: Instant) {
        self.running_since.get_or_insert(now);
    }

    /// The process is paused or has ended. `open` are its waits.
    pub(super) fn stops(&mut self, open: Vec<Wait>, now: Moment) {
        self.close(open, now);
        self.running_since = None;
    }

    pub(super) fn close(&mut self, open: impl IntoIterator<Item = Wait>, now: Moment) {
        self.ended.extend(open.into_iter().map(|wait| Wait { to: Some(now), ..wait }));
    }

    pub(super) fn process_exited(&mut self) {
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

    /// The first success of the current process.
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

    /// A wait that has not ended; `None` while the process does not run.
    pub(super) fn open(
        &self,
        partition: Option<usize>,
        symptom: Symptom,
        since: Instant,
    ) -> Option<Wait> {
        let from = since.max(self.running_since?);
        let is_startup = self.worked_at.is_none_or(|at| from < at);
        let configured = match symptom {
            Symptom::NoAnswer if partition.is_some() => self.linger,
            Symptom::NothingCommitted | Symptom::ReadsLate => self.transaction_time,
            _ => Duration::ZERO,
        };
        Some(Wait { partition, symptom, from, to: None, is_startup, configured })
    }

    /// The process is refused for good. Its waits are no longer those of a start.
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
        if since + RECORDED_MIN < now.at || symptom.is_failure() {
            let wait = self.open(partition, symptom, since);
            self.ended.extend(wait.map(|wait| Wait { to: Some(now), ..wait }));
        }
    }

    pub fn ended(&self) -> &[Wait] {
        &self.ended
    }
}

/// A time in which a client could not do its work.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Interruption {
    pub from: Instant,
    /// `None` if it lasts.
    pub to: Option<Moment>,
    /// Ordered by their beginning.
    pub waits: Vec<Wait>,
}

impl Interruption {
    /// What the application noticed: the most severe symptom of those that account for half of
    /// the time that the commonest one does. An exit is always told.
    pub fn symptom(&self, now: Instant) -> Symptom {
        let time_of = |symptom: Symptom| {
            let mut sum = Duration::ZERO;
            let mut counted_to = self.from;
            for wait in self.waits.iter().filter(|wait| wait.symptom == symptom) {
                let end = (wait.from + wait.length(now)).max(counted_to);
                sum = sum + end.duration_since(wait.from.max(counted_to));
                counted_to = end;
            }
            sum
        };
        let mut symptoms: Vec<_> = self.waits.iter().map(|wait| wait.symptom).collect();
        symptoms.sort();
        symptoms.dedup();
        let longest = symptoms.iter().map(|symptom| time_of(*symptom)).max().unwrap_or_default();
        let is_common = |symptom: &Symptom| {
            *symptom == Symptom::Exited || time_of(*symptom).saturating_mul(2) >= longest
        };
        symptoms.into_iter().find(is_common).expect("an interruption has a wait")
    }
}

/// The interruptions that these waits of one client amount to, in order.
pub fn interruptions(
    waits: impl IntoIterator<Item = Wait>,
    faults: &Faults,
    now: Instant,
) -> Vec<Interruption> {
    let mut waits: Vec<_> =
        waits.into_iter().filter(|wait| wait.is_interruption(faults, now)).collect();
    waits.sort_by_key(|wait| wait.from);
    let mut all: Vec<Interruption> = Vec::new();
    for wait in waits {
        match all.last_mut() {
            Some(last) if last.to.is_none_or(|to| wait.from < to.at + STABLE_TIME) => {
                last.to = last.to.zip(wait.to).map(|(one, other)| one.max(other));
                last.waits.push(wait);
            }
            _ => all.push(Interruption { from: wait.from, to: wait.to, waits: vec![wait] }),
        }
    }
    all
}
