//! Why a record is lost, repeated or late, as far as the wire shows it.

use kafka_wire::error;
use kafka_wire::id::Offset;
use machine::{Duration, Instant};
use report::style::{format_length, pluralize};

use crate::journal::{Commit, Journal, ProcessRecord, Write, WriteState};

/// Several times `retry.backoff.max.ms`.
const RETRY_TIME_MAX: Duration = Duration::from_secs(5);

pub struct Reason {
    pub text: String,
    pub remedy: Option<&'static str>,
}

/// A record of the input topic.
pub struct InputRecord {
    pub id: String,
    pub partition: i32,
    pub offset: Offset,
    /// The base offset of its batch.
    pub batch: Offset,
}

impl InputRecord {
    fn is_before(&self, commit: &Commit) -> bool {
        commit.partition == self.partition && commit.offset > self.offset
    }
}

fn reason(text: String, remedy: &'static str) -> Reason {
    Reason { text, remedy: Some(remedy) }
}

fn time(at: Instant) -> String {
    format_length(at.as_micros())
}

/// `; then it was killed`
fn its_end(process: &ProcessRecord) -> String {
    match process.exit {
        None if process.got_sigterm => {
            "; then it got SIGTERM, and was killed after its grace period".to_owned()
        }
        None => "; then it was killed".to_owned(),
        Some(_) if process.got_sigterm => "; then it got SIGTERM and exited".to_owned(),
        Some((_, code)) => format!("; then it exited with code {code}"),
    }
}

fn answer_to(write: &Write) -> String {
    match write.state {
        WriteState::Refused(code) => format!("got {}", error::name(code)),
        _ => "got no answer".to_owned(),
    }
}

fn has_failed(write: &Write) -> bool {
    matches!(write.state, WriteState::Unanswered | WriteState::Refused(_))
}

pub fn first_commit_past<'j>(input: &InputRecord, journal: &'j Journal) -> Option<&'j Commit> {
    journal.commits.iter().find(|it| input.is_before(it))
}

/// What the attempts to write a result say about its loss.
fn of_writes(id: &str, journal: &Journal) -> Option<Reason> {
    let last = journal.writes_of(id).last()?;
    let node = &journal.processes[last.process].node;
    let sent = format!(
        "{node} sent record {id} to {}-{} at {}",
        last.topic,
        last.partition,
        time(last.at)
    );
    let had_time_to_retry = last.state != WriteState::Unanswered
        && journal.processes[last.process].ended_at > Some(last.at + RETRY_TIME_MAX);
    let has_gone_on = journal.results.values().flat_map(|it| &it.writes).any(|later| {
        later.process == last.process
            && later.partition == last.partition
            && later.at > last.at
            && (had_time_to_retry || later.state == WriteState::Acknowledged)
    });
    Some(match last.state {
        WriteState::Acknowledged if last.acks == 0 => reason(
            format!("{sent} with acks=0, and never learned that it did not arrive"),
            "acks=all",
        ),
        WriteState::Acknowledged if last.acks == 1 => reason(
            format!(
                "{sent} with acks=1: its leader acknowledged it, and the next leader lacked it"
            ),
            "acks=all",
        ),
        WriteState::Acknowledged => Reason {
            text: format!("{sent} with acks=all, and it was acknowledged: the cluster has lost it"),
            remedy: None,
        },
        WriteState::Aborted => reason(
            format!("{sent}, aborted the transaction, and did not send it again"),
            "after an abort, seek back to the committed offsets",
        ),
        _ if has_failed(last) && has_gone_on => reason(
            format!("{sent}, {}, and went on without sending it again", answer_to(last)),
            "allow retries; after a delivery error or a flush that has timed out, do not go on",
        ),
        _ => return None,
    })
}

pub fn lost_result(lost: &[&InputRecord], topic: &str, journal: &Journal) -> Reason {
    let first = lost[0];
    let id = &first.id;
    if let Some(reason) = of_writes(id, journal) {
        return reason;
    }
    let readers = journal.readers.get(&(first.partition, first.batch)).cloned().unwrap_or_default();
    let commits = journal.commits.iter().chain(&journal.commits_in_doubt);
    let commit = commits.filter(|it| first.is_before(it)).min_by_key(|it| it.sent_at);
    let successor = commit.map_or(journal.processes.len() - 1, |it| it.process);
    if journal.has_asked_for_log_end && !readers.contains(&successor) {
        let node = &journal.processes[successor].node;
        let text = format!("{node} started at the end of the log, behind record {id}");
        return reason(text, "auto.offset.reset=earliest");
    }
    let Some(commit) = commit else {
        let text = format!("it went on after record {id} without a result for it");
        return Reason { text, remedy: None };
    };
    let process = &journal.processes[commit.process];
    let has_tried = journal.writes_of(id).iter().any(|it| it.process == commit.process);
    if !has_tried && readers.first().is_some_and(|it| *it != commit.process) {
        let text = format!(
            "an earlier process read record {id}, and neither finished nor committed it; {} wrote \
             no result for it either, and committed past it at {}",
            process.node,
            time(commit.sent_at)
        );
        return reason(
            text,
            "if it remembers what it has seen, let it do so only after the result",
        );
    }
    let mut early = early_commit(commit, lost, topic, journal);
    if commit.process + 1 < journal.processes.len() {
        early.text += &its_end(process);
    } else if journal.writes_of(id).is_empty() {
        early.text += &format!("; it never tried to write one for record {id}");
        early.remedy = Some(
            "commit only what is done. If it skips such records on purpose, give it `samples` that \
             all have a result",
        );
    }
    early
}

pub fn early_commit(
    commit: &Commit,
    inputs: &[&InputRecord],
    topic: &str,
    journal: &Journal,
) -> Reason {
    let Commit { process, sent_at, partition, offset } = *commit;
    let covered = inputs.iter().filter(|it| it.partition == partition && it.offset < offset);
    let text = format!(
        "{} committed offset {offset} of {topic}-{partition} at {}, while {} not yet acknowledged",
        journal.processes[process].node,
        time(sent_at),
        pluralize(covered.count() as u64, "result before it was", "results before it were"),
    );
    if !journal.effects.is_empty() {
        return reason(text, "commit only what it has reported as done, and nothing automatically");
    }
    reason(
        text,
        "commit only after the results are acknowledged: not automatically (enable.auto.commit), \
         nor on the way out, nor after a flush that has timed out",
    )
}

/// For a record that this process has announced.
pub fn lost_record(id: &str, process: usize, journal: &Journal) -> Reason {
    of_writes(id, journal).unwrap_or_else(|| {
        let process = &journal.processes[process];
        let node = &process.node;
        reason(
            format!(
                "{node} announced record {id}, which no broker had acknowledged{}",
                its_end(process)
            ),
            "flush the producer before the exit, and take a record as sent only after its \
             acknowledgement",
        )
    })
}

/// A write that failed, and that the same process repeated without idempotence.
fn retry(id: &str, journal: &Journal) -> Option<Reason> {
    let mut pairs = journal.writes_of(id).windows(2);
    let failed = &pairs.rfind(|it| has_failed(&it[0]) && it[0].process == it[1].process)?[0];
    let text = format!(
        "{} sent record {id} at {}, {}, and sent it again with enable.idempotence=false",
        journal.processes[failed.process].node,
        time(failed.at),
        answer_to(failed)
    );
    (!journal.client.is_idempotent).then(|| reason(text, "enable.idempotence=true"))
}

/// Whether its transactions have ended at the last record of a partition, instead of behind it.
fn commits_one_short(inputs: &[InputRecord], journal: &Journal) -> bool {
    journal.transactional_offsets.iter().any(|(partition, offset)| {
        let last = inputs.iter().rfind(|it| it.partition == *partition);
        last.is_some_and(|it| it.offset == *offset && journal.is_completed(&it.id))
    })
}

pub fn duplicate(id: &str, inputs: &[InputRecord], journal: &Journal) -> Reason {
    if let Some(reason) = retry(id, journal) {
        return reason;
    }
    let writes = journal.writes_of(id);
    let [first, .., last] = writes else {
        let text = format!("it reported record {id} as done more than once");
        return reason(
            text,
            "store the id or the offset together with the effect, and skip repeats",
        );
    };
    let node = |write: &Write| &journal.processes[write.process].node;
    let text = format!(
        "{} wrote record {id} at {}, and {} again at {}",
        node(first),
        time(first.at),
        node(last),
        time(last.at)
    );
    let is_transactional = journal.client.transactional_id.is_some();
    let has_input = !journal.first_fetches.is_empty();
    if is_transactional && !journal.commits.is_empty() {
        let text = format!("{text}: its offsets are committed outside the transaction");
        reason(text, "sendOffsetsToTransaction, with enable.auto.commit=false")
    } else if commits_one_short(inputs, journal) {
        let text = format!("{text}: it commits the offset of the last record that it has handled");
        reason(text, "commit that offset plus one")
    } else if journal.has_unfenced_commit && node(first) != node(last) {
        let text =
            format!("{text}: its transactions name no generation, so a zombie is not fenced");
        reason(text, "give sendOffsetsToTransaction the group metadata of the consumer (KIP-447)")
    } else if has_input && !is_transactional {
        let text = format!("{text}: it uses no transactions");
        reason(text, "write results and offsets in one transaction, or promise at least once")
    } else {
        Reason { text, remedy: None }
    }
}

pub fn late_result(id: &str, journal: &Journal) -> Reason {
    retry(id, journal).unwrap_or_else(|| {
        let writes = journal.writes_of(id);
        let succeeded_at = writes.iter().find(|it| !has_failed(it)).map(|it| it.at);
        let was_overtaken = |first: &&Write| {
            journal.results.values().flat_map(|it| &it.writes).any(|other| {
                other.partition == first.partition
                    && !has_failed(other)
                    && first.at <= other.at
                    && Some(other.at) < succeeded_at
            })
        };
        let text = match writes.first().filter(was_overtaken) {
            Some(write) => format!("record {id} {}, and later ones went ahead", answer_to(write)),
            None => format!("it finished record {id} after a later one"),
        };
        Reason { text, remedy: None }
    })
}

pub fn aborted_input(journal: &Journal) -> Reason {
    if journal.client.reads_committed == Some(true) {
        let text = "it asks for read_committed, but its client has not dropped them".to_owned();
        return Reason { text, remedy: None };
    }
    let text = "it fetches with isolation.level=read_uncommitted".to_owned();
    reason(text, "isolation.level=read_committed")
}

pub fn no_progress(journal: &Journal) -> Reason {
    if let Some(bug) = journal.client_bug() {
        return reason(bug.description.to_owned(), bug.remedy);
    }
    // A program that closes its consumer leaves as well, but exits then.
    let has_stayed = |process: &&ProcessRecord| {
        let Some(left_at) = process.left_group_at else { return false };
        !process.was_paused
            && process.exit.is_none_or(|(at, _)| at > left_at + Duration::from_secs(1))
    };
    if let Some(process) = journal.processes.iter().find(has_stayed)
        && let Some(interval) = journal.client.max_poll_interval_ms
        && journal.last_result_at > process.left_group_at
    {
        let text = format!(
            "{} left its group and worked on, as a consumer does that has not polled for \
             max.poll.interval.ms={interval}",
            process.node
        );
        return reason(text, "lower max.poll.records, or raise max.poll.interval.ms");
    }
    let last = journal.processes.last().expect("it has started");
    let node = &last.node;
    let mut text = match last.exit {
        Some((at, code)) if !last.got_sigterm => {
            format!("{node} gave up: it exited with code {code} at {}", time(at))
        }
        _ if journal.last_result_at > Some(journal.last_new_result_at) => {
            format!("{node} only repeats earlier records")
        }
        _ => format!("{node} runs, but has stopped working"),
    };
    if let Some((api, code)) = last.last_error {
        text += &format!("; its last error was {} for {api}", error::name(code));
    }
    Reason { text, remedy: None }
}
