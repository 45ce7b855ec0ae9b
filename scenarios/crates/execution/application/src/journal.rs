//! Records what the application's processes sent, received and printed. Evaluation happens in
//! `verdict`.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use kafka_wire::id::{Offset, TopicPartition};
use machine::Instant;
use report::activity::Operation;
use report::application::{ClientProfile, OutputLine};
use report::time::duration;
use scenario::application::Application;
use scenario::application_io::CallAction;

use crate::call::CallSummary;
use crate::call_log::{CallLog, Signal};
use crate::client_bugs::{ClientBug, ClientBugDetector};
use crate::http::HttpRequest;
use crate::ids;
use crate::results::{ResultItem, Sink};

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
    /// The id of the first input after the faults, once they have ended.
    pub first_final_id: Option<u64>,
    pub network: NetworkUse,
    pub calls: CallLog,
    /// The process and the time of each Produce and OffsetCommit request, and of the first request
    /// of any other API.
    pub(crate) requests: BTreeMap<Operation, Vec<(usize, Instant)>>,
    dead_letters: Option<String>,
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
    pub fetched_until: BTreeMap<TopicPartition, Offset>,
    /// The time of the application's first fetch from each input partition.
    pub first_fetches: BTreeMap<TopicPartition, Instant>,
    /// The process and the offset of the last fetch from each input partition.
    pub(crate) last_fetches: BTreeMap<TopicPartition, (usize, Offset)>,
    /// The processes that have received each input batch, by partition and base offset.
    pub(crate) readers: BTreeMap<(TopicPartition, Offset), Vec<usize>>,
    /// The topics besides the input that the application fetched from.
    pub(crate) other_inputs: BTreeSet<String>,
    /// The topics whose log end offset the application has requested.
    pub(crate) log_end_requests: BTreeSet<String>,
    /// The topics of each group, with the time at which it first read or committed their offsets.
    pub groups: BTreeMap<String, BTreeMap<String, Instant>>,
    /// The highest offset that each group has tried to commit for each input partition.
    pub(crate) highest_commits: BTreeMap<(String, TopicPartition), Offset>,
    /// The successful non-transactional offset commits for the input topics.
    pub(crate) commits: Vec<Commit>,
    /// The offset commits that got no response, and may have been applied.
    pub(crate) commits_in_doubt: Vec<Commit>,
    /// The last offset sent in a transaction, keyed by input partition.
    pub(crate) transactional_offsets: BTreeMap<TopicPartition, Offset>,
    /// Whether the application sent offsets to a transaction without its group generation
    /// (KIP-447).
    pub(crate) has_unfenced_commit: bool,
}

impl Consumption {
    pub(crate) fn add_group(&mut self, group: &str, topic: &str, now: Instant) {
        self.groups.entry(group.to_owned()).or_default().entry(topic.to_owned()).or_insert(now);
    }

    pub(crate) fn groups_of(&self, topic: &str) -> Vec<&str> {
        let groups = self.groups.iter().filter(|(_, topics)| topics.contains_key(topic));
        groups.map(|(group, _)| group.as_str()).collect()
    }

    /// Whether several groups consume the topic. Neither a fetch nor a result shows its group.
    pub(crate) fn is_shared(&self, topic: &str) -> bool {
        self.groups_of(topic).len() > 1
    }

    /// The offset up to which every group of the topic has tried to commit.
    pub(crate) fn committed_by_all(&self, partition: &TopicPartition) -> Option<&Offset> {
        let groups = self.groups_of(&partition.topic).into_iter();
        groups
            .map(|group| self.highest_commits.get(&(group.to_owned(), partition.clone())))
            .min()?
    }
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

/// The HTTP calls that can be repeated without duplicating a result.
#[derive(Default)]
pub(crate) struct Idempotence {
    /// The HTTP calls that use PUT or DELETE, and may therefore be repeated.
    pub(crate) sinks: BTreeSet<Sink>,
    /// The idempotency key with which each input was sent, if an earlier call had the same key.
    pub(crate) repeated_keys: BTreeMap<String, String>,
    /// An idempotency key with which different requests were sent.
    pub(crate) shared_key: Option<String>,
    /// The last request for each resource, and for each idempotency key.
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
    pub group: String,
    pub partition: TopicPartition,
    pub offset: Offset,
}

impl ProcessRecord {
    pub(crate) fn was_killed(&self) -> bool {
        self.ended_at.is_some() && self.exit.is_none()
    }
}

impl Journal {
    pub(crate) fn new(application: &Application) -> Self {
        Self {
            calls: CallLog::new(application.process.call_faults.clone()),
            dead_letters: application.results.dead_letters.clone(),
            ..Self::default()
        }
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
        if !has_started {
            self.calls.startup_names.insert(call.name.clone());
        }
        if !has_started || self.stopped_at.is_some() {
            return None;
        }

        let ids = ids::find(request, self.last_id);
        let input = ids.first().copied();
        for id in ids {
            if self.calls.last_by_input.insert(id.to_string(), self.calls.records.len()).is_none() {
                self.last_progress_at = now;
            }
        }
        self.end_abandoned_faults(now);
        self.calls.add(process, target, call, input, &self.client, now)
    }

    /// Ends the lasting faults at which the application has given up. A commit does not show that,
    /// because the input may be waiting in a retry topic.
    fn end_abandoned_faults(&mut self, now: Instant) {
        use CallAction::*;
        for injected in self.calls.injected.iter_mut().filter(|injected| now < injected.until) {
            if injected.fault.action == ShortOutage {
                continue;
            }
            let input = self.calls.records[injected.record].input;
            let result = input.and_then(|id| self.results.by_id.get(&id.to_string()));
            let has_dead_letter = result.iter().flat_map(|result| &result.writes).any(|write| {
                write.at > injected.at && self.dead_letters.as_deref() == Some(&*write.topic)
            });
            let has_signal =
                matches!(injected.fault.action, Hang | Pause | OutageThenKill | OutageThenStop);
            if self.processes[injected.process].ended_at.is_some() || has_dead_letter && !has_signal
            {
                injected.until = now;
            }
        }
    }

    /// Advances the call faults, and returns the signals that are due, each with a node name.
    pub fn poll_call_faults(&mut self, now: Instant) -> Vec<(String, Signal)> {
        self.end_abandoned_faults(now);
        let mut signals = Vec::new();
        for injected in &mut self.calls.injected {
            if let Some(signal) = injected.take_signal(now) {
                signals.push((self.processes[injected.process].node.clone(), signal));
            }
        }
        signals
    }

    /// Describes the faults that were injected into calls.
    pub(crate) fn call_faults(&self) -> Vec<String> {
        let injected = self.calls.injected.iter();
        injected.map(|fault| fault.describe(self.processes[fault.process].exit.is_some())).collect()
    }

    /// Whether a fault was injected into one of this process's calls.
    pub(crate) fn has_fault_in(&self, process: usize) -> bool {
        self.calls.injected.iter().any(|injected| injected.process == process)
    }

    /// Records a successful HTTP call, unless it only reads or is an idempotent repetition.
    pub(crate) fn add_http_result(
        &mut self,
        result: ResultItem,
        request: &HttpRequest,
        application: &Application,
        now: Instant,
    ) {
        let HttpRequest { method, path, body, idempotency_key, .. } = request;
        let name = result.sink.to_string();
        if ["GET", "HEAD", "OPTIONS"].contains(&method.as_str())
            || !application.has_input()
            || !result.sink.is_verified(application)
        {
            self.unverified_sinks.insert(result.sink);
            return;
        }

        let calls = &mut self.idempotence.calls;
        let content = [method.as_bytes(), path.as_bytes(), body].concat();
        let is_repetition = match idempotency_key {
            Some(key) => {
                let earlier = calls.insert(format!("{name} {key}"), content.clone());
                if earlier.as_ref().is_some_and(|earlier| *earlier != content) {
                    self.idempotence.shared_key.get_or_insert_with(|| key.clone());
                }
                earlier.is_some()
            }
            None => {
                let resource = format!("{} {path}", result.sink.store().unwrap_or_default());
                let is_unchanged = calls.insert(resource, content.clone()) == Some(content);
                let is_idempotent = method == "PUT" || method == "DELETE";
                if is_idempotent {
                    self.idempotence.sinks.insert(result.sink.clone());
                }
                is_idempotent && is_unchanged
            }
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
        use CallAction::*;
        let mut actions = self.calls.injected.iter().map(|injected| injected.fault.action);
        let has_queue = self.has_other_storage || !self.consumption.other_inputs.is_empty();
        actions.any(|action| matches!(action, KillAfter | LoseResponse | RespondLate | Pause))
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
