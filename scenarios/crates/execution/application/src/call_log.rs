//! Records the application's calls to its dependencies, and decides which of them are faulted.

use std::collections::{BTreeMap, BTreeSet};

use machine::{Duration, Instant};
use report::application::ClientProfile;
use report::style::format_length;
use scenario::application_io::{CallAction, CallFault};

use crate::call::{CallKind, CallSummary};

/// Long enough for two auto-commits.
pub(crate) const HANG_TIME: Duration = Duration::from_secs(12);
/// Longer than five minutes, which is a common limit for timeouts and retries.
const OUTAGE_TIME_MAX: Duration = Duration::from_secs(310);
/// Long enough to open a circuit breaker, but not for a consumer to be removed from its group.
const SHORT_OUTAGE_TIME: Duration = Duration::from_secs(20);
/// The limit for the faults that are variations of an outage or of a blocked call.
const VARIATION_TIME_MAX: Duration = Duration::from_secs(70);
/// Short enough for SIGTERM to arrive before a few retries are exhausted.
const SIGTERM_DELAY: Duration = Duration::from_millis(500);
/// The default `group.consumer.session.timeout.ms`, which does not appear in any request.
const DEFAULT_SESSION_MS: i32 = 45_000;

/// A duration long enough for a consumer group to reassign a silent instance's partitions.
pub fn beyond_session(client: &ClientProfile) -> Duration {
    let session = client.session_timeout_ms.unwrap_or(DEFAULT_SESSION_MS).unsigned_abs();
    Duration::from_millis(session.into()) + Duration::from_secs(8)
}

#[derive(Default)]
pub struct CallLog {
    /// The calls and file changes since the application started working.
    pub records: Vec<CallRecord>,
    /// The names of the calls before that.
    pub(crate) startup_names: BTreeSet<String>,
    /// The index of the last call that contained each input id.
    pub(crate) last_by_input: BTreeMap<String, usize>,
    /// The number of calls with each name.
    counts: BTreeMap<String, u64>,
    /// When each process last sent a PostgreSQL CancelRequest.
    pub(crate) cancelled_at: BTreeMap<usize, Instant>,
    /// The faults whose calls have not been made yet.
    pub pending: Vec<CallFault>,
    pub injected: Vec<InjectedFault>,
}

pub struct CallRecord {
    pub(crate) name: String,
    pub(crate) kind: CallKind,
    /// The position among the calls with this name, counted from 1.
    pub(crate) nth: u64,
    pub(crate) process: usize,
    pub at: Instant,
    pub(crate) fault: Option<CallAction>,
    /// The input that this call, or the last one with an id, refers to.
    pub(crate) input: Option<u64>,
}

pub struct InjectedFault {
    pub(crate) fault: CallFault,
    /// The index of the call that started the fault.
    pub(crate) record: usize,
    pub(crate) process: usize,
    target: String,
    pub at: Instant,
    /// Moves to an earlier time if the application gives up.
    pub until: Instant,
    last_signal: Option<Signal>,
}

/// What the runner must do to an instance as part of a call fault.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Signal {
    Pause,
    Resume,
    Stop,
    Restart,
}

/// Replaces a fault that this kind of call cannot have with a plain failure.
fn applicable(action: CallAction, kind: &CallKind) -> CallAction {
    use CallAction::*;
    match action {
        KillBefore | KillAfter | Hang | LoseResponse | Outage | ShortOutage => action,
        _ if kind.is_file() => Fail,
        _ if action.status().is_some() && *kind != CallKind::Http => Fail,
        _ => action,
    }
}

fn time_limit(action: CallAction, client: &ClientProfile) -> Duration {
    use CallAction::*;
    match action {
        KillBefore | KillAfter | Fail | Deadlock | LoseResponse => Duration::ZERO,
        Status400 | Status429 | Status500 => Duration::ZERO,
        Hang | OutageThenKill => HANG_TIME,
        Pause => beyond_session(client),
        ShortOutage => SHORT_OUTAGE_TIME,
        RespondLate | RepeatFail | RepeatDeadlock => VARIATION_TIME_MAX,
        Block | Outage | OutageThenStop | Repeat429 | Repeat500 => OUTAGE_TIME_MAX,
    }
}

impl InjectedFault {
    /// What the fault does to a later call while it lasts.
    fn effect_on(&self, target: &str, name: &str) -> Option<CallAction> {
        use CallAction::*;
        match self.fault.action {
            Outage | ShortOutage | OutageThenKill | OutageThenStop if self.target == target => {
                Some(Outage)
            }
            Block | RepeatFail | RepeatDeadlock | Repeat429 | Repeat500
                if self.fault.call == name =>
            {
                Some(self.fault.action)
            }
            _ => None,
        }
    }

    /// Returns each signal once, when it is due.
    pub(crate) fn take_signal(&mut self, now: Instant) -> Option<Signal> {
        let is_active = now < self.until;
        self.last_signal = Some(match (self.fault.action, self.last_signal) {
            (CallAction::Pause, None) if is_active => Signal::Pause,
            (CallAction::OutageThenStop, None) if is_active && now >= self.at + SIGTERM_DELAY => {
                Signal::Stop
            }
            (_, Some(Signal::Pause)) if !is_active => Signal::Resume,
            (_, Some(Signal::Stop)) if !is_active => Signal::Restart,
            _ => return None,
        });
        self.last_signal
    }

    /// `has_exited` is whether the process ended without being killed.
    pub(crate) fn describe(&self, has_exited: bool) -> String {
        let has_missed_signal = match self.fault.action {
            CallAction::Hang | CallAction::OutageThenKill => has_exited,
            CallAction::Pause | CallAction::OutageThenStop => self.last_signal.is_none(),
            _ => false,
        };
        let suffix = if has_missed_signal { " (the process ended before the signal)" } else { "" };
        format!("{} at {}{suffix}", self.fault, format_length(self.at.as_micros()))
    }
}

impl CallLog {
    pub(crate) fn new(pending: Vec<CallFault>) -> Self {
        Self { pending, ..Self::default() }
    }

    /// Records a call to the dependency `target`, and returns the fault to apply to it.
    pub(crate) fn add(
        &mut self,
        process: usize,
        target: &str,
        call: &CallSummary,
        input: Option<u64>,
        client: &ClientProfile,
        now: Instant,
    ) -> Option<CallAction> {
        let CallSummary { name, kind } = call.clone();
        let count = self.counts.entry(name.clone()).or_default();
        *count += 1;
        let nth = *count;

        let mut action = self.active(now).find_map(|injected| injected.effect_on(target, &name));
        let due = self.pending.iter().position(|fault| fault.call == name && fault.nth == nth);
        if let Some(index) = due {
            let mut fault = self.pending.remove(index);
            fault.action = applicable(fault.action, &kind);
            action = Some(fault.action);
            self.injected.push(InjectedFault {
                until: now + time_limit(fault.action, client),
                fault,
                record: self.records.len(),
                process,
                target: target.to_owned(),
                at: now,
                last_signal: None,
            });
        }

        // A call without an id, such as COMMIT, belongs to the input of the previous call.
        let input = input.or(self.records.last().and_then(|call| call.input));
        self.records.push(CallRecord { name, kind, nth, process, at: now, fault: action, input });
        action
    }

    /// The faults that still last, starting with the latest.
    fn active(&self, now: Instant) -> impl Iterator<Item = &InjectedFault> {
        self.injected.iter().rev().filter(move |injected| now < injected.until)
    }

    /// When the active faults of this kind end, if there are any.
    pub(crate) fn end_of(&self, action: CallAction, now: Instant) -> Option<Instant> {
        let matching = self.active(now).filter(|injected| injected.fault.action == action);
        matching.map(|injected| injected.until).max()
    }
}
