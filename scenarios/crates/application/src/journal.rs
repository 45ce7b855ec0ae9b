//! Records what the application's processes sent, received and printed. Evaluation happens in
//! `verdict`.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use kafka_wire::id::Offset;
use machine::Instant;
use report::application::{ClientProfile, OutputLine};
use report::time::duration;

use crate::client_bugs::{ClientBug, ClientBugDetector};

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
    /// The time of the application's first fetch from each input partition.
    pub first_fetches: BTreeMap<i32, Instant>,
    /// The last time that any result was acknowledged or reported. `last_new_result_at` ignores
    /// duplicates.
    pub last_result_at: Option<Instant>,
    pub last_new_result_at: Instant,

    /// The number of distinct results that were acknowledged or reported as done.
    pub completed_results: u64,
    /// The offset after the last batch that the application received from each input partition.
    pub fetched_until: BTreeMap<i32, Offset>,
    pub(crate) results: BTreeMap<String, ResultRecord>,
    /// The keys of `results`, in the order in which the application first sent or reported them.
    pub(crate) ids_in_order: Vec<String>,
    /// The ids reported with `rehearsal: done`.
    pub(crate) effects: Vec<String>,
    /// The successful non-transactional offset commits for the input topic.
    pub(crate) commits: Vec<Commit>,
    /// The offset commits that got no response, and may have been applied.
    pub(crate) commits_in_doubt: Vec<Commit>,
    /// The last offset sent in a transaction, keyed by input partition.
    pub(crate) transactional_offsets: BTreeMap<i32, Offset>,
    /// The processes that have received each input batch, by partition and base offset.
    pub(crate) readers: BTreeMap<(i32, Offset), Vec<usize>>,
    pub(crate) has_asked_for_log_end: bool,
    /// Whether the application wrote to a topic that is not verified.
    pub(crate) has_other_output: bool,
    /// Whether the application sent offsets to a transaction without its group generation
    /// (KIP-447).
    pub(crate) has_unfenced_commit: bool,
    pub(crate) output: VecDeque<OutputLine>,
    pub(crate) printed_lines: u64,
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
    /// Whether nothing more is expected for this input: its result is complete, or was in flight
    /// when its process ended.
    pub fn is_settled(&self, id: &str) -> bool {
        let Some(result) = self.results.get(id) else { return false };
        let is_in_doubt = |write: &Write| {
            self.processes[write.process].ended_at.is_some()
                && matches!(write.state, WriteState::Unanswered | WriteState::InTransaction)
        };
        result.completed_at.is_some() || result.writes.last().is_some_and(is_in_doubt)
    }

    pub fn is_completed(&self, id: &str) -> bool {
        self.results.get(id).is_some_and(|result| result.completed_at.is_some())
    }

    /// A client library bug that stalled a process until the end of the run.
    pub(crate) fn client_bug(&self) -> Option<&'static ClientBug> {
        let last_by_node: BTreeMap<_, _> =
            self.processes.iter().map(|process| (&process.node, process)).collect();
        let mut running = last_by_node.into_values().filter(|process| process.got_sigterm);
        running.find_map(|process| process.client_bugs.cause_of_stall())
    }

    pub(crate) fn writes_of(&self, id: &str) -> &[Write] {
        self.results.get(id).map_or(&[], |result| &result.writes)
    }

    pub(crate) fn result_mut(&mut self, id: &str) -> &mut ResultRecord {
        self.results.entry(id.to_owned()).or_insert_with(|| {
            self.ids_in_order.push(id.to_owned());
            ResultRecord::default()
        })
    }

    pub(crate) fn complete(&mut self, id: &str, now: Instant) {
        self.last_result_at = Some(now);
        if !self.is_completed(id) {
            self.result_mut(id).completed_at = Some(now);
            self.completed_results += 1;
            self.last_new_result_at = now;
        }
    }

    /// Records a `rehearsal: WORD ID` report. Returns whether `word` is a known keyword.
    pub(crate) fn report(&mut self, process: usize, word: &str, id: &str, now: Instant) -> bool {
        let claim = match word {
            "accepted" => Claim::Accepted,
            "sent" => Claim::Sent,
            "failed" => Claim::Failed,
            "done" => {
                self.effects.push(id.to_owned());
                self.complete(id, now);
                return true;
            }
            _ => return false,
        };
        let known = self.result_mut(id).claims.entry(process).or_insert(claim);
        // The delivery callback can run before the `accepted` line that follows `send`.
        if claim != Claim::Accepted {
            *known = claim;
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
