//! Records what the application's processes sent, received and printed. Evaluation happens in
//! `verdict`.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use kafka_wire::id::Offset;
use machine::{Duration, Instant};
use report::application::{ClientProfile, OutputLine};
use report::time::duration;
use scenario::application::Application;
use scenario::application_io::{CallAction, CallFault};

use crate::call::{CallKind, CallSummary};
use crate::client_bugs::{ClientBug, ClientBugDetector};
use crate::http::HttpRequest;
use crate::ids;
use crate::results::{ResultItem, Sink};

/// Long enough for two auto-commits.
pub(crate) const HANG_TIME: Duration = Duration::from_secs(12);
const OUTAGE_TIME: Duration = Duration::from_secs(60);
/// The maximum number of output lines kept. The oldest are dropped first.
const OUTPUT_LINES_MAX: usize = 5_000;

#[derive(Default)]
pub struct Journal {
    /// The processes, in start order.
    pub processes: Vec<ProcessRecord>,
    pub client: ClientProfile,
    /// The reason why the run cannot continue, phrased to follow the application's name.
    pub problem: Option<String>,
    /// Whether `problem` was caused by an operation that the simulated clock does not support.
    pub has_escaped: bool,
    /// The last time that the application first fetched, mentioned or committed some input.
    pub last_progress_at: Instant,
    /// When the application was sent the final SIGTERM.
    pub stopped_at: Option<Instant>,
    /// The time of the current simulation step.
    pub(crate) now: Instant,
    /// The highest id of any input so far, or 0.
    pub last_id: u64,
    pub network: NetworkUse,
    pub calls: CallLog,
    /// Whether SIGTERM ended a wrapper process instead of reaching the application.
    pub(crate) has_missed_sigterm: bool,
    /// The topics and HTTP calls that the application wrote to, but that are not verified.
    pub(crate) unverified_sinks: BTreeSet<Sink>,
    pub(crate) idempotence: Idempotence,
    /// What the `results` commands printed before the application started.
    pub(crate) initial_rows: Vec<ResultItem>,
    pub consumption: Consumption,
    pub results: ResultLog,
    /// Whether the application wrote to a file, a database or a topic that is not verified.
    pub(crate) has_other_storage: bool,
    pub(crate) output: VecDeque<OutputLine>,
    pub(crate) printed_lines: u64,
}

/// What the application fetched, and the offsets that it committed.
#[derive(Default)]
pub struct Consumption {
    /// The offset after the last batch that the application received from each input partition.
    pub fetched_until: BTreeMap<i32, Offset>,
    /// The time of the application's first fetch from each input partition.
    pub first_fetches: BTreeMap<i32, Instant>,
    /// The process and the offset of the last fetch from each input partition.
    pub(crate) last_fetches: BTreeMap<i32, (usize, Offset)>,
    /// The processes that have received each input batch, by partition and base offset.
    pub(crate) readers: BTreeMap<(i32, Offset), Vec<usize>>,
    /// The topics besides the input that the application fetched from.
    pub(crate) other_inputs: BTreeSet<String>,
    pub(crate) has_asked_for_log_end: bool,
    /// The highest offset that the application has tried to commit for each input partition.
    pub(crate) highest_commits: BTreeMap<i32, Offset>,
    /// The successful non-transactional offset commits for the input topic.
    pub(crate) commits: Vec<Commit>,
    /// The offset commits that got no response, and may have been applied.
    pub(crate) commits_in_doubt: Vec<Commit>,
    /// The last offset sent in a transaction, keyed by input partition.
    pub(crate) transactional_offsets: BTreeMap<i32, Offset>,
    /// Whether the application sent offsets to a transaction without its group generation
    /// (KIP-447).
    pub(crate) has_unfenced_commit: bool,
}

/// The results that the application sent or reported.
#[derive(Default)]
pub struct ResultLog {
    pub(crate) by_id: BTreeMap<String, ResultRecord>,
    /// The keys of `by_id`, in the order in which the application first sent or reported them.
    pub(crate) ids_in_order: Vec<String>,
    /// The results that a broker or an HTTP service has acknowledged, and the `done` reports.
    pub acknowledged: Vec<ResultItem>,
    /// The number of distinct results that were acknowledged or reported as done.
    pub completed: u64,
    /// The last time that any result was acknowledged or reported. `last_new_at` ignores
    /// duplicates.
    pub last_at: Option<Instant>,
    pub last_new_at: Instant,
}

/// The application's calls to its dependencies, and the fault in one of them.
#[derive(Default)]
pub struct CallLog {
    /// The calls and file changes since the application started working.
    pub records: Vec<CallRecord>,
    /// The index of the last call that contained each input id.
    pub(crate) last_by_input: BTreeMap<String, usize>,
    /// The fault to inject.
    pending_fault: Option<PendingFault>,
    pub injected: Option<InjectedFault>,
}

/// The HTTP calls that can be repeated without duplicating a result.
#[derive(Default)]
pub(crate) struct Idempotence {
    /// The HTTP calls that use PUT or DELETE, and may therefore be repeated.
    pub(crate) sinks: BTreeSet<Sink>,
    /// The idempotency key with which each input was sent, if an earlier call had the same key.
    pub(crate) repeated_keys: BTreeMap<String, String>,
    /// The last body that was sent to each resource with PUT or DELETE, and the idempotency keys.
    calls: BTreeMap<String, Vec<u8>>,
}

/// The ports that the application opened, and the traffic that was rejected or redirected.
#[derive(Default)]
pub struct NetworkUse {
    /// When the application first listened on each TCP port.
    pub listening_since: BTreeMap<u16, Instant>,
    /// The undeclared addresses that the application connected to, each with a description.
    pub(crate) refused: BTreeMap<String, String>,
    /// The addresses of other Kafka clusters and registries, which the simulation has replaced.
    pub(crate) redirected: BTreeSet<String>,
    pub(crate) dropped_udp_ports: BTreeSet<u16>,
    pub(crate) rejected_apis: BTreeSet<String>,
}

pub struct CallRecord {
    pub(crate) name: String,
    pub(crate) kind: CallKind,
    pub(crate) process: usize,
    pub at: Instant,
    pub(crate) fault: Option<CallAction>,
    /// The input that this call, or the last one with an id, refers to.
    pub(crate) input: Option<u64>,
}

struct PendingFault {
    fault: CallFault,
    /// The number of calls so far with the name in `fault`.
    matching_calls: u64,
}

pub struct InjectedFault {
    pub(crate) fault: CallFault,
    pub(crate) call_kind: CallKind,
    pub(crate) process: usize,
    target: String,
    pub at: Instant,
    pub until: Instant,
}

#[derive(Default)]
pub struct ProcessRecord {
    pub node: String,
    /// The exit time and code; `None` while the process is running, or if it was killed.
    pub exit: Option<(Instant, i32)>,
    /// When the process last received a simulator input. Set once it has exited or been killed.
    pub(crate) ended_at: Option<Instant>,
    pub(crate) got_sigterm: bool,
    pub(crate) was_paused: bool,
    /// The time at which the process left its consumer group, if it did so before any SIGTERM.
    pub(crate) left_group_at: Option<Instant>,
    /// The API name and error code of the last Produce, OffsetCommit or EndTxn response that had an
    /// error.
    pub(crate) last_error: Option<(&'static str, i16)>,
    pub(crate) client_bugs: ClientBugDetector,
}

#[derive(Default)]
pub(crate) struct ResultRecord {
    pub writes: Vec<Write>,
    /// The time at which the result was first acknowledged or reported as done.
    pub completed_at: Option<Instant>,
    /// The sinks in which a result is complete.
    sinks: BTreeSet<Sink>,
    /// The status that each process last reported for the result.
    pub claims: BTreeMap<usize, Claim>,
}

/// One attempt to write a result.
pub(crate) struct Write {
    pub process: usize,
    pub at: Instant,
    pub topic: Arc<str>,
    pub partition: i32,
    pub acks: i16,
    /// The batch's sequence number, if the producer had already used it for other records.
    pub reused_sequence: Option<i32>,
    pub state: WriteState,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum WriteState {
    Unanswered,
    Refused(i16),
    /// Appended, but the application does not know the outcome of the transaction yet.
    InTransaction,
    Aborted,
    Acknowledged,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Claim {
    Accepted,
    Sent,
    Failed,
}

#[derive(PartialEq, Eq)]
pub(crate) struct Commit {
    pub process: usize,
    pub sent_at: Instant,
    pub partition: i32,
    pub offset: Offset,
}

impl ProcessRecord {
    pub(crate) fn was_killed(&self) -> bool {
        self.ended_at.is_some() && self.exit.is_none()
    }
}

impl Journal {
    pub(crate) fn new(fault: Option<CallFault>) -> Self {
        let pending_fault = fault.map(|fault| PendingFault { fault, matching_calls: 0 });
        Self { calls: CallLog { pending_fault, ..CallLog::default() }, ..Self::default() }
    }

    /// Called before an input is sent.
    pub fn add_input(&mut self, id: u64) {
        self.last_id = self.last_id.max(id);
    }

    /// Records a call to the dependency `target`, and returns the fault to apply to it.
    pub(crate) fn add_call(
        &mut self,
        process: usize,
        target: &str,
        call: &CallSummary,
        request: &[u8],
        now: Instant,
    ) -> Option<CallAction> {
        let has_started = self.last_id > 0 || !self.results.by_id.is_empty();
        if !has_started || self.stopped_at.is_some() {
            return None;
        }

        // An outage affects every call to its target, not only the one that started it.
        let mut action = None;
        if let Some(injected) = &self.calls.injected
            && injected.fault.action == CallAction::Outage
            && injected.target == target
            && now < injected.until
        {
            action = Some(CallAction::Outage);
        }

        if let Some(pending) = &mut self.calls.pending_fault
            && pending.fault.call == call.name
        {
            pending.matching_calls += 1;
        }
        let due =
            self.calls.pending_fault.take_if(|pending| pending.matching_calls >= pending.fault.nth);
        if let Some(PendingFault { fault, .. }) = due {
            assert!(self.calls.injected.is_none(), "a run has at most one call fault");
            action = Some(fault.action);
            let until = match fault.action {
                CallAction::Hang => now + HANG_TIME,
                CallAction::Outage => now + OUTAGE_TIME,
                _ => now,
            };
            self.calls.injected = Some(InjectedFault {
                fault,
                call_kind: call.kind.clone(),
                process,
                target: target.to_owned(),
                at: now,
                until,
            });
        }

        let ids = ids::find(request, self.last_id);
        // A call without an id, such as COMMIT, belongs to the input of the previous call.
        let input = ids.first().copied().or(self.calls.records.last().and_then(|call| call.input));
        for id in ids {
            if self.calls.last_by_input.insert(id.to_string(), self.calls.records.len()).is_none() {
                self.last_progress_at = now;
            }
        }
        self.calls.records.push(CallRecord {
            name: call.name.clone(),
            kind: call.kind.clone(),
            process,
            at: now,
            fault: action,
            input,
        });
        action
    }

    /// Whether the injected fault is in one of this process's calls.
    pub(crate) fn has_fault_in(&self, process: usize) -> bool {
        self.calls.injected.as_ref().is_some_and(|injected| injected.process == process)
    }

    /// Records a successful HTTP call, unless it only reads or is an idempotent repetition.
    pub(crate) fn add_http_result(
        &mut self,
        name: &str,
        request: &HttpRequest,
        application: &Application,
        now: Instant,
    ) {
        let HttpRequest { method, path, body, idempotency_key, .. } = request;
        let result = ResultItem::of_request(name, request, self.last_id);
        if ["GET", "HEAD", "OPTIONS"].contains(&method.as_str())
            || !application.has_input()
            || !result.sink.is_verified(application)
        {
            self.unverified_sinks.insert(result.sink);
            return;
        }

        let calls = &mut self.idempotence.calls;
        let is_repetition = match idempotency_key {
            Some(key) => calls.insert(format!("{name} {key}"), Vec::new()).is_some(),
            None if method == "PUT" || method == "DELETE" => {
                self.idempotence.sinks.insert(result.sink.clone());
                calls.insert(format!("{name} {path}"), body.clone()).as_ref() == Some(body)
            }
            None => false,
        };

        if !is_repetition {
            self.complete(result, now);
        } else if let Some(key) = idempotency_key {
            self.idempotence
                .repeated_keys
                .extend(result.ids.into_iter().map(|id| (id, key.clone())));
        }
    }

    /// Whether the application has held back a result until the final SIGTERM.
    pub(crate) fn has_results_after_stop(&self) -> bool {
        self.stopped_at.is_some_and(|at| self.results.last_new_at > at)
    }

    /// Whether the application may repeat a result long after it is complete: it does not know that
    /// a call has succeeded, or it may publish from an outbox or a retry topic.
    pub fn may_repeat_later(&self) -> bool {
        let action = self.calls.injected.as_ref().map(|injected| injected.fault.action);
        let has_queue = self.has_other_storage || !self.consumption.other_inputs.is_empty();
        matches!(action, Some(CallAction::KillAfter | CallAction::LoseResponse))
            || has_queue && !self.results.acknowledged.is_empty()
    }

    pub fn is_completed(&self, id: &str) -> bool {
        self.results.by_id.get(id).is_some_and(|result| result.completed_at.is_some())
    }

    /// A client library bug that stalled a process until the end of the run.
    pub(crate) fn client_bug(&self) -> Option<&'static ClientBug> {
        let last_by_node: BTreeMap<_, _> =
            self.processes.iter().map(|process| (&process.node, process)).collect();
        let mut running = last_by_node.into_values().filter(|process| process.got_sigterm);
        running.find_map(|process| process.client_bugs.cause_of_stall())
    }

    pub(crate) fn writes_of(&self, id: &str) -> &[Write] {
        self.results.by_id.get(id).map_or(&[], |result| &result.writes)
    }

    pub(crate) fn result_mut(&mut self, id: &str) -> &mut ResultRecord {
        self.results.by_id.entry(id.to_owned()).or_insert_with(|| {
            self.results.ids_in_order.push(id.to_owned());
            ResultRecord::default()
        })
    }

    pub(crate) fn complete(&mut self, result: ResultItem, now: Instant) {
        self.results.last_at = Some(now);
        for id in &result.ids {
            if !self.is_completed(id) {
                self.results.completed += 1;
            }
            let record = self.result_mut(id);
            record.completed_at.get_or_insert(now);
            if record.sinks.insert(result.sink.clone()) {
                self.results.last_new_at = now;
                self.last_progress_at = now;
            }
        }
        self.results.acknowledged.push(result);
    }

    /// Records a `rehearsal: WORD ID` report. Returns whether `word` is a known keyword.
    pub(crate) fn report(&mut self, process: usize, word: &str, id: &str, now: Instant) -> bool {
        let claim = match word {
            "accepted" => Claim::Accepted,
            "sent" => Claim::Sent,
            "failed" => Claim::Failed,
            "done" => {
                self.client.has_reports = true;
                self.complete(ResultItem::of_line(Sink::Reports, id, self.last_id), now);
                return true;
            }
            _ => return false,
        };
        let recorded = self.result_mut(id).claims.entry(process).or_insert(claim);
        // The delivery callback can run before the `accepted` line that follows `send`.
        if claim != Claim::Accepted {
            *recorded = claim;
        }
        true
    }

    pub(crate) fn print(&mut self, process: usize, text: String, now: Instant) {
        if self.output.len() == OUTPUT_LINES_MAX {
            self.output.pop_front();
        }
        let node = self.processes[process].node.clone();
        self.output.push_back(OutputLine::new(duration(now.as_micros()), node, text));
        self.printed_lines += 1;
    }
}
