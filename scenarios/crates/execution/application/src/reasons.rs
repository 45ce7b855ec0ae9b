//! Uses the application's Kafka requests to infer why a record was lost, duplicated or reordered.

use kafka_wire::error;
use machine::{Duration, Instant};
use report::style::{format_length, pluralize};
use scenario::application_io::CallAction;

use crate::journal::{Commit, Journal, ProcessRecord, Write, WriteState};
use crate::observation::InputRecord;
use crate::results::Sink;

/// How long a producer is given to retry a failed write: several times `retry.backoff.max.ms`.
const RETRY_TIME_MAX: Duration = Duration::from_secs(5);
/// How long an application may take to exit after it has closed its consumer.
const EXIT_TIME_MAX: Duration = Duration::from_secs(1);

pub struct Reason {
    pub text: String,
    pub mitigation: Option<&'static str>,
}

impl InputRecord {
    fn is_before(&self, commit: &Commit) -> bool {
        commit.partition == self.partition && commit.offset > self.offset
    }
}

fn reason(text: String, mitigation: &'static str) -> Reason {
    Reason { text, mitigation: Some(mitigation) }
}

fn time(at: Instant) -> String {
    format_length(at.as_micros())
}

/// Describes how a process ended, as a suffix: `; then it was killed`.
fn exit_description(process: &ProcessRecord) -> String {
    match process.exit {
        None if process.got_sigterm => {
            "; then it received SIGTERM and was killed after the grace period".to_owned()
        }
        None => "; then it was killed".to_owned(),
        Some(_) if process.got_sigterm => "; then it received SIGTERM and exited".to_owned(),
        Some((_, code)) => format!("; then it exited with code {code}"),
    }
}

fn response_to(write: &Write) -> String {
    match write.state {
        WriteState::Refused(code) => format!("got {}", error::name(code)),
        _ => "got no response".to_owned(),
    }
}

fn has_failed(write: &Write) -> bool {
    matches!(write.state, WriteState::Unanswered | WriteState::Refused(_))
}

pub fn first_commit_past<'j>(input: &InputRecord, journal: &'j Journal) -> Option<&'j Commit> {
    journal.consumption.commits.iter().find(|commit| input.is_before(commit))
}

/// Whether the last process to read the partition started after the record, and never received it.
pub fn was_skipped(input: &InputRecord, journal: &Journal) -> bool {
    let Some((process, position)) = journal.consumption.last_fetches.get(&input.partition) else {
        return false;
    };
    let readers = journal.consumption.readers.get(&(input.partition, input.batch));
    *position > input.offset && readers.is_none_or(|readers| !readers.contains(process))
}

fn writes_to<'j>(sink: Option<&Sink>, id: &str, journal: &'j Journal) -> Vec<&'j Write> {
    let writes = journal.writes_of(id).iter();
    match sink {
        Some(sink) => writes.filter(|write| sink.to_string() == *write.topic).collect(),
        None => writes.collect(),
    }
}

/// Explains a loss by the fault that was injected into a call. `commit` is the first one that was
/// past the lost record.
fn from_call_fault(id: &str, commit: &Commit, journal: &Journal) -> Option<Reason> {
    let injected = journal.calls.injected.as_ref()?;
    let node = &journal.processes[injected.process].node;
    let call = &injected.fault.call;
    let at = time(injected.at);
    let is_committed_by_victim = commit.process == injected.process;

    Some(match injected.fault.action {
        CallAction::Fail | CallAction::Deadlock | CallAction::Outage | CallAction::LoseResponse
            if is_committed_by_victim && commit.sent_at >= injected.at =>
        {
            reason(
                format!(
                    "`{call}` failed at {at}, but {node} committed past record {id} at {}",
                    time(commit.sent_at)
                ),
                "retry a failed call until it succeeds, or exit without committing the record",
            )
        }
        _ if is_committed_by_victim && injected.call_kind.is_file() => reason(
            format!("{node} was interrupted at `{call}` at {at}, and has committed record {id}"),
            "commit only after writing, and replace a file by renaming a complete copy",
        ),
        _ if is_committed_by_victim => return None,
        _ => reason(
            format!(
                "{node} was interrupted at `{call}` at {at}. Record {id} was delivered again, and \
                 was committed without its result"
            ),
            "if the application deduplicates, store the marker and the result in one transaction",
        ),
    })
}

/// Explains why an HTTP request has no result.
pub fn lost_request(id: &str, sink: Option<&Sink>, is_accepted: bool, journal: &Journal) -> Reason {
    if !is_accepted {
        return reason(
            format!("request {id} did not succeed, but a part of its results was stored"),
            "store all results in one transaction, and publish events from an outbox table",
        );
    }
    if let Some(reason) = from_writes(id, sink, journal) {
        return reason;
    }
    reason(
        format!(
            "the service responded to request {id} with success, but its result was not stored"
        ),
        "respond only after the result is acknowledged, and with an error if that fails",
    )
}

/// Explains why a result was lost, based on the attempts to write it.
fn from_writes(id: &str, sink: Option<&Sink>, journal: &Journal) -> Option<Reason> {
    let last = *writes_to(sink, id, journal).last()?;
    let node = &journal.processes[last.process].node;
    let sent = format!(
        "{node} sent record {id} to {}-{} at {}",
        last.topic,
        last.partition,
        time(last.at)
    );

    let had_time_to_retry = last.state != WriteState::Unanswered
        && journal.processes[last.process].ended_at > Some(last.at + RETRY_TIME_MAX);
    let has_continued =
        journal.results.by_id.values().flat_map(|result| &result.writes).any(|later| {
            later.process == last.process
                && later.topic == last.topic
                && later.partition == last.partition
                && later.at > last.at
                && (had_time_to_retry || later.state == WriteState::Acknowledged)
        });

    Some(match last.state {
        WriteState::Acknowledged if let Some(sequence) = last.reused_sequence => reason(
            format!(
                "{sent} with sequence number {sequence}, which its client library had already used \
                 for other records. The broker discarded the batch as a duplicate"
            ),
            "upgrade the client library, or avoid concurrent sends to one partition",
        ),
        WriteState::Acknowledged if last.acks == 0 => reason(
            format!("{sent} with acks=0, so it could not detect that the record was not stored"),
            "acks=all",
        ),
        WriteState::Acknowledged if last.acks == 1 => reason(
            format!(
                "{sent} with acks=1. The leader acknowledged the record, but the next leader did \
                 not have it"
            ),
            "acks=all",
        ),
        WriteState::Acknowledged => Reason {
            text: format!(
                "{sent} with acks=all. The cluster acknowledged the record and then lost it"
            ),
            mitigation: None,
        },
        WriteState::Aborted => reason(
            format!("{sent}, aborted the transaction, and did not resend the record"),
            "after an abort, seek back to the committed offsets",
        ),
        _ if has_failed(last) && has_continued => reason(
            format!("{sent}, {}, gave up, and continued", response_to(last)),
            "retry for longer, and stop processing after a delivery error or a flush timeout",
        ),
        _ => return None,
    })
}

pub fn lost_result(
    lost: &[&InputRecord],
    sink: Option<&Sink>,
    topic: &str,
    journal: &Journal,
) -> Reason {
    let first = lost[0];
    let id = &first.id;
    if let Some(reason) = from_writes(id, sink, journal) {
        return reason;
    }
    if let (Some(Sink::Http(_)), Some(key)) = (sink, journal.idempotence.repeated_keys.get(id)) {
        let text = format!("record {id} was sent with the idempotency key of another call: {key}");
        return reason(text, "derive the idempotency key from the record");
    }

    let readers = journal
        .consumption
        .readers
        .get(&(first.partition, first.batch))
        .cloned()
        .unwrap_or_default();
    let commits = journal.consumption.commits.iter().chain(&journal.consumption.commits_in_doubt);
    let commit =
        commits.filter(|commit| first.is_before(commit)).min_by_key(|commit| commit.sent_at);
    let successor = commit.map_or(journal.processes.len() - 1, |commit| commit.process);
    if journal.consumption.has_asked_for_log_end && !readers.contains(&successor) {
        let node = &journal.processes[successor].node;
        let text = format!("{node} started consuming at the log end, past record {id}");
        return reason(text, "resume from committed offsets, with auto.offset.reset=earliest");
    }

    let Some(commit) = commit else {
        let text =
            format!("the application moved past record {id} without producing a result for it");
        return Reason { text, mitigation: None };
    };
    if let Some(reason) = from_call_fault(id, commit, journal) {
        return reason;
    }

    let process = &journal.processes[commit.process];
    let writes = writes_to(sink, id, journal);
    let has_tried = writes.iter().any(|write| write.process == commit.process);
    if !has_tried && readers.first().is_some_and(|reader| *reader != commit.process) {
        let text = format!(
            "an earlier process read record {id} but neither finished nor committed it. {} wrote \
             no result for it either, and committed past it at {}",
            process.node,
            time(commit.sent_at)
        );
        return reason(
            text,
            "if the application deduplicates, mark a record as seen only after its result is \
             stored",
        );
    }

    let stored = journal.calls.last_by_input.get(id).map(|index| &journal.calls.records[*index]);
    if let (Some(Sink::Topic(output)), Some(call)) = (sink, stored)
        && call.fault.is_none()
    {
        let node = &journal.processes[call.process].node;
        return reason(
            format!(
                "{node} last used record {id} in `{}` at {}, and the offset was committed, but no \
                 broker acknowledged its result in {output}",
                call.name,
                time(call.at)
            ),
            "commit the offset, or remove the outbox entry, only after the acknowledgement",
        );
    }

    // Without a more specific explanation, the commit came too early.
    let mut early = early_commit(commit, lost, topic, journal);
    if commit.process + 1 < journal.processes.len() {
        early.text += &exit_description(process);
    } else if sink.is_none() && writes.is_empty() && stored.is_none() {
        early.text += &format!("; it never tried to write a result for record {id}");
        early.mitigation = Some(
            "commit only processed records. If the application skips such records intentionally, \
             remove `one-result-per-input`",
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
    let covered =
        inputs.iter().filter(|input| input.partition == partition && input.offset < offset);
    let text = format!(
        "{} committed offset {offset} for {topic}-{partition} at {}, while {} not yet acknowledged",
        journal.processes[process].node,
        time(sent_at),
        pluralize(covered.count() as u64, "earlier result was", "earlier results were"),
    );

    if journal.client.output_requests.is_empty() {
        return reason(
            text,
            "commit a record only after its result is stored; auto-commit does not ensure that",
        );
    }
    reason(
        text,
        "commit only after the results are acknowledged. Disable enable.auto.commit, and do not \
         commit unacknowledged work on shutdown or after a flush timeout",
    )
}

/// Explains the loss of a record that `process` reported as sent.
pub fn lost_record(id: &str, process: usize, journal: &Journal) -> Reason {
    if journal.has_missed_sigterm
        && journal.processes[process].got_sigterm
        && journal.writes_of(id).is_empty()
    {
        return reason(
            format!("record {id} was still buffered when SIGTERM ended the application's wrapper"),
            "start the application with `exec`, and flush the producer on SIGTERM",
        );
    }
    if let Some(reason) = from_writes(id, None, journal) {
        return reason;
    }
    let process = &journal.processes[process];
    let node = &process.node;
    reason(
        format!(
            "{node} reported record {id} as sent, but no broker had acknowledged it{}",
            exit_description(process)
        ),
        "flush the producer before exiting, and treat a record as sent only after it is \
         acknowledged",
    )
}

/// Finds a failed write that the same process retried without idempotence.
fn retry(id: &str, journal: &Journal) -> Option<Reason> {
    if journal.client.is_idempotent {
        return None;
    }
    let failed = &journal
        .writes_of(id)
        .windows(2)
        .rfind(|pair| has_failed(&pair[0]) && pair[0].process == pair[1].process)?[0];
    let text = format!(
        "{} sent record {id} at {}, {}, and retried with enable.idempotence=false",
        journal.processes[failed.process].node,
        time(failed.at),
        response_to(failed)
    );
    Some(reason(text, "enable.idempotence=true"))
}

/// Whether the application's transactions commit the offset of a partition's last record, instead
/// of that offset plus one.
fn commits_one_short(inputs: &[InputRecord], journal: &Journal) -> bool {
    journal.consumption.transactional_offsets.iter().any(|(partition, offset)| {
        let last = inputs.iter().rfind(|input| input.partition == *partition);
        last.is_some_and(|input| input.offset == *offset && journal.is_completed(&input.id))
    })
}

pub fn duplicate(
    id: &str,
    sink: Option<&Sink>,
    inputs: &[InputRecord],
    journal: &Journal,
) -> Reason {
    if let Some(reason) = retry(id, journal) {
        return reason;
    }
    let [first, .., last] = writes_to(sink, id, journal)[..] else {
        let text = format!("the application repeated the side effect of record {id}");
        return reason(
            text,
            "store the id or offset atomically with the side effect, and skip duplicates",
        );
    };

    let first_node = &journal.processes[first.process].node;
    let last_node = &journal.processes[last.process].node;
    let text = format!(
        "{} wrote record {id} at {}, and {} wrote it again at {}",
        first_node,
        time(first.at),
        last_node,
        time(last.at)
    );

    let is_transactional = journal.client.transactional_id.is_some();
    let has_input = !journal.consumption.first_fetches.is_empty();
    if is_transactional && !journal.consumption.commits.is_empty() {
        let text = format!("{text}. Offsets are committed outside the transaction");
        reason(text, "use sendOffsetsToTransaction, with enable.auto.commit=false")
    } else if commits_one_short(inputs, journal) {
        let text =
            format!("{text}. The application commits the offset of the last processed record");
        reason(text, "commit that offset plus one")
    } else if journal.consumption.has_unfenced_commit && first_node != last_node {
        let text = format!(
            "{text}. Transactional offset commits have no group generation, so a zombie is not \
             fenced"
        );
        reason(text, "pass the consumer's group metadata to sendOffsetsToTransaction (KIP-447)")
    } else if has_input && !is_transactional {
        let text = format!("{text}. The application does not use transactions");
        reason(
            text,
            "write results and offsets in one transaction, or guarantee only at-least-once \
             delivery",
        )
    } else {
        Reason { text, mitigation: None }
    }
}

/// The first attempt to write a result, if another write to its partition succeeded in between
/// that attempt and the successful one.
fn overtaken_write<'j>(id: &str, journal: &'j Journal) -> Option<&'j Write> {
    let writes = journal.writes_of(id);
    let first = writes.first()?;
    let successful = writes.iter().find(|write| !has_failed(write))?;
    for other in journal.results.by_id.values().flat_map(|result| &result.writes) {
        if other.partition == first.partition
            && !has_failed(other)
            && (first.at..successful.at).contains(&other.at)
        {
            return Some(first);
        }
    }
    None
}

pub fn late_result(id: &str, journal: &Journal) -> Reason {
    if let Some(reason) = retry(id, journal) {
        return reason;
    }
    let text = match overtaken_write(id, journal) {
        Some(write) => format!("record {id} {}, and later records overtook it", response_to(write)),
        None => format!("the application finished record {id} after a later one"),
    };
    Reason { text, mitigation: None }
}

pub fn aborted_input(journal: &Journal) -> Reason {
    if journal.client.reads_committed == Some(true) {
        let text = "the application fetches with read_committed, but its client did not drop the \
             aborted records"
            .to_owned();
        return Reason { text, mitigation: None };
    }
    let text = "the application fetches with isolation.level=read_uncommitted".to_owned();
    reason(text, "isolation.level=read_committed")
}

fn has_outlived_membership(process: &ProcessRecord) -> bool {
    let Some(left_at) = process.left_group_at else { return false };
    // An application that closes its consumer also leaves the group, but then exits.
    !process.was_paused && process.exit.is_none_or(|(at, _)| at > left_at + EXIT_TIME_MAX)
}

pub fn no_progress(journal: &Journal) -> Reason {
    if let Some(bug) = journal.client_bug() {
        return reason(bug.description.to_owned(), bug.mitigation);
    }

    if let Some(process) = journal.processes.iter().find(|process| has_outlived_membership(process))
        && let Some(interval) = journal.client.max_poll_interval_ms
        && journal.results.last_at > process.left_group_at
    {
        let text = format!(
            "{} left its group but kept processing, which suggests that it exceeded \
             max.poll.interval.ms={interval}",
            process.node
        );
        return reason(text, "lower max.poll.records, or raise max.poll.interval.ms");
    }

    let last = journal.processes.last().expect("the application has started");
    let node = &last.node;
    let mut text = match last.exit {
        Some((at, code)) if !last.got_sigterm => {
            format!("{node} exited with code {code} at {}", time(at))
        }
        _ if journal.results.last_at > Some(journal.results.last_new_at) => {
            format!("{node} keeps reprocessing earlier records")
        }
        _ => format!("{node} is running but makes no progress"),
    };

    if let Some(injected) = &journal.calls.injected
        && injected.process + 1 == journal.processes.len()
    {
        text += &format!(" after `{}` failed", injected.fault.call);
        return reason(text, "reconnect and retry after a failed call, or exit with an error");
    }
    if let Some((api, code)) = last.last_error {
        text += &format!("; its last error was {} in response to {api}", error::name(code));
    }
    Reason { text, mitigation: None }
}
