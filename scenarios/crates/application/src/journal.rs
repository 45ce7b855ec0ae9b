//! What the processes of an application have sent, received and printed. It judges nothing.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use kafka_wire::id::Offset;
use machine::Instant;
use report::application::{ClientProfile, OutputLine};
use report::time::duration;

use crate::client_bugs::{ClientBug, ClientBugDetector};

/// How many of the last lines are kept.
const OUTPUT_LINES_MAX: usize = 5_000;

#[derive(Default)]
pub struct Journal {
    /// In the order in which they were started.
    pub processes: Vec<ProcessRecord>,
    pub client: ClientProfile,
    /// Why the run cannot go on, as a predicate of the application.
    pub problem: Option<String>,
    /// Whether that problem is one of the simulated clock.
    pub has_escaped: bool,
    /// When it first asked for records of each partition of its input.
    pub first_fetches: BTreeMap<i32, Instant>,
    /// When a result was last acknowledged or reported: any, and one that it did not have before.
    pub last_result_at: Option<Instant>,
    pub last_new_result_at: Instant,

    pub(crate) results: BTreeMap<String, ResultRecord>,
    /// The ids of those, in the order in which it first sent or named them.
    pub(crate) ids_in_order: Vec<String>,
    /// The ids of `rehearsal: done`.
    pub(crate) effects: Vec<String>,
    /// Of offsets of its input, outside of transactions.
    pub(crate) commits: Vec<Commit>,
    /// The same for those that have had no answer, and may have been executed.
    pub(crate) commits_in_doubt: Vec<Commit>,
    /// By partition of its input: the last offset that it has put into a transaction.
    pub(crate) transactional_offsets: BTreeMap<i32, Offset>,
    /// The processes that have received each input batch, by partition and base offset.
    pub(crate) readers: BTreeMap<(i32, Offset), Vec<usize>>,
    pub(crate) has_asked_for_log_end: bool,
    /// Whether it has written to a topic that is not judged.
    pub(crate) has_other_output: bool,
    /// Whether it has put offsets into a transaction without its generation (KIP-447).
    pub(crate) has_unfenced_commit: bool,
    pub(crate) output: VecDeque<OutputLine>,
    pub(crate) printed_lines: u64,
}

#[derive(Default)]
pub struct ProcessRecord {
    pub node: String,
    /// `None` while it runs, and if it was killed.
    pub exit: Option<(Instant, i32)>,
    /// The time of its last input, once it has exited or was killed.
    pub(crate) ended_at: Option<Instant>,
    pub(crate) got_sigterm: bool,
    pub(crate) was_paused: bool,
    /// When it told its coordinator that it leaves, before any SIGTERM.
    pub(crate) left_group_at: Option<Instant>,
    /// The API and the code of the last error in a response to Produce, OffsetCommit or EndTxn.
    pub(crate) last_error: Option<(&'static str, i16)>,
    pub(crate) client_bugs: ClientBugDetector,
}

#[derive(Default)]
pub(crate) struct ResultRecord {
    pub writes: Vec<Write>,
    /// When the program first knew that the result is there.
    pub completed_at: Option<Instant>,
    /// What each process has last said about it.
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
    /// Appended, and the program has not learned how the transaction has ended.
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
    /// Whether nothing more is to be expected for this input: its result is there, or was on its
    /// way when its process ended.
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

    /// A bug of its library that has held a process until the end of the run.
    pub(crate) fn client_bug(&self) -> Option<&'static ClientBug> {
        let last_by_node: BTreeMap<_, _> = self.processes.iter().map(|it| (&it.node, it)).collect();
        let mut running = last_by_node.into_values().filter(|it| it.got_sigterm);
        running.find_map(|it| it.client_bugs.cause_of_stall())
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
            self.last_new_result_at = now;
        }
    }

    /// Takes `rehearsal: WORD ID`. Returns whether the word is one of ours.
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
        // A callback can be quicker than the line after `send`.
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
