//! Uses the application's Kafka requests to infer why a record was lost, duplicated or reordered.

use kafka_wire::error;
use machine::{Duration, Instant};
use report::style::{format_length, pluralize};
use scenario::application_io::CallAction;

use crate::call::CallKind;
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

/// The commit after which every group that consumes the input's topic was past the input.
pub fn first_commit_past<'j>(input: &InputRecord, journal: &'j Journal) -> Option<&'j Commit> {
    let mut behind = journal.consumption.groups_of(&input.partition.topic);
    for commit in journal.consumption.commits.iter().filter(|commit| input.is_before(commit)) {
        behind.retain(|group| *group != commit.group);
        if behind.is_empty() {
            return Some(commit);
        }
    }
    None
}

/// Whether the last process to read the partition started after the record, and never received it.
/// If several groups consume the topic, a fetch does not show that.
pub fn was_skipped(input: &InputRecord, journal: &Journal) -> bool {
    if journal.consumption.is_shared(&input.partition.topic) {
        return false;
    }
    let Some((process, position)) = journal.consumption.last_fetches.get(&input.partition) else {
        return false;
    };
    let readers = journal.consumption.readers.get(&(input.partition.clone(), input.batch));
    *position > input.offset && readers.is_none_or(|readers| !readers.contains(process))
}

fn writes_to<'j>(sink: Option<&Sink>, id: &str, journal: &'j Journal) -> Vec<&'j Write> {
    let writes = journal.writes_of(id).iter();
    match sink {
        Some(sink) => writes.filter(|write| sink.to_string() == *write.topic).collect(),
        None => writes.collect(),
    }
}

/// What the application saw of a faulted call, unless the fault only interrupted its process.
fn symptom(action: CallAction) -> Option<String> {
    use CallAction::*;
    Some(match (action, action.status()) {
        (KillBefore | KillAfter | Hang | Pause, _) => return None,
        (_, Some(status)) => format!("got status {status}"),
        (Block, _) => "was blocked".to_owned(),
        (RespondLate, _) => "had its response delayed".to_owned(),
        _ => "failed".to_owned(),
    })
}

fn is_unavailable(action: CallAction) -> bool {
    use CallAction::*;
    matches!(action, Fail | RepeatFail | Outage | ShortOutage | OutageThenKill | OutageThenStop)
}

/// Explains a loss by a call that had failed in the committing process before `commit`.
fn from_failed_call(id: &str, commit: &Commit, journal: &Journal) -> Option<Reason> {
    let failed = journal.calls.records.iter().filter(|call| {
        call.process == commit.process
            && call.at <= commit.sent_at
            && call.fault.and_then(symptom).is_some()
    });
    // The last call for the record itself takes precedence.
    let call = failed.max_by_key(|call| call.input == id.parse::<u64>().ok())?;
    // If the record's own call succeeded, the commit may have been right, as with an outbox.
    let own = journal.calls.last_by_input.get(id).map(|index| &journal.calls.records[*index]);
    let is_unrelated = call.input != id.parse().ok() && own.is_some_and(|own| own.fault.is_none());
    let node = committer(commit, journal);
    let mut what = format!("`{}` {} at {}", call.name, symptom(call.fault?)?, time(call.at));
    if call.kind == CallKind::Http && is_unavailable(call.fault?) {
        what += " with status 503";
    }
    let committed = format!("committed past record {id} at {}", time(commit.sent_at));

    let write = journal.writes_of(id).iter().rfind(|write| write.process == commit.process);
    if let Some(write) = write.filter(|write| write.at >= call.at && has_failed(write)) {
        let Write { topic, partition, .. } = write;
        let response = response_to(write);
        return Some(reason(
            format!(
                "{what}. The write to {topic}-{partition} then {response}, but {node} {committed}"
            ),
            "commit only after that write is acknowledged, and stop if it fails",
        ));
    }
    let advice =
        "commit a record only after its call succeeds: wait, retry, or exit without committing";
    let mitigation = if is_unrelated { None } else { Some(advice) };
    Some(Reason { text: format!("{what}, but {node} {committed}"), mitigation })
}

/// Explains a loss by the faults that were injected into calls. `commit` is the first one that was
/// past the lost record.
fn from_call_fault(id: &str, commit: &Commit, journal: &Journal) -> Option<Reason> {
    let injected = journal.calls.injected.last()?;
    let node = &journal.processes[injected.process].node;
    let call = &injected.fault.call;
    let at = time(injected.at);
    let is_committed_by_victim = commit.process == injected.process;

    if let Some(reason) = from_failed_call(id, commit, journal) {
        Some(reason)
    } else if is_committed_by_victim && journal.calls.records[injected.record].kind.is_file() {
        Some(reason(
            format!("{node} was interrupted at `{call}` at {at}, and has committed record {id}"),
            "commit only after writing, and replace a file by renaming a complete copy",
        ))
    } else if is_committed_by_victim || commit.sent_at < injected.at {
        None
    } else {
        Some(reason(
            format!(
                "{node} was interrupted at `{call}` at {at}. Record {id} was delivered again, and \
                 was committed without its result"
            ),
            "if the application deduplicates, store the marker and the result in one transaction",
        ))
    }
}

/// Explains a missing result of an input whose acknowledged records are all among the `stored`.
pub fn unsent_result(
    id: &str,
    sink: Option<&Sink>,
    stored: usize,
    journal: &Journal,
) -> Option<Reason> {
    let writes = writes_to(sink, id, journal);
    let acknowledged = writes.iter().filter(|write| write.state == WriteState::Acknowledged);
    if acknowledged.count() > stored || writes.last()?.state != WriteState::Acknowledged {
        return None;
    }
    let text = format!(
        "every acknowledged result of record {id} is stored, but it has another one without faults"
    );
    Some(Reason { text, mitigation: None })
}

/// Explains why an HTTP request has no result.
pub fn lost_request(id: &str, sink: Option<&Sink>, is_accepted: bool, journal: &Journal) -> Reason {
    if !is_accepted {
        return reason(
            format!("request {id} did not succeed, but a part of its results was stored"),
            "store all results in one transaction, and publish events from an outbox table",
        );
    }
    let write = writes_to(sink, id, journal).pop();
    if !write.is_some_and(has_failed)
        && let Some(reason) = from_writes(id, sink, journal)
    {
        return reason;
    }
    let outcome =
        write.filter(|write| has_failed(write)).map_or("was not stored".to_owned(), response_to);
    reason(
        format!("the service responded to request {id} with success, but its result {outcome}"),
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

/// Lists the commits of all groups, because any of them may have owed the result.
fn from_groups(input: &InputRecord, journal: &Journal) -> Reason {
    let consumption = &journal.consumption;
    let topic = &input.partition.topic;
    let mut text = format!("several groups consume {topic}, and any of them may owe the result");
    for group in consumption.groups_of(topic) {
        let mut commits = consumption.commits.iter().filter(|commit| commit.group == group);
        if let Some(commit) = commits.find(|commit| input.is_before(commit)) {
            let at = time(commit.sent_at);
            text += &format!("; group {group} committed past record {} at {at}", input.id);
        }
    }
    Reason { text, mitigation: None }
}

/// The instance that sent a commit, and its group if the application has several.
fn committer(commit: &Commit, journal: &Journal) -> String {
    let node = &journal.processes[commit.process].node;
    if journal.consumption.groups.len() > 1 {
        return format!("{node} (group {})", commit.group);
    }
    node.clone()
}

pub fn lost_result(lost: &[&InputRecord], sink: Option<&Sink>, journal: &Journal) -> Reason {
    let first = lost[0];
    let id = &first.id;
    if let Some(reason) = from_writes(id, sink, journal) {
        return reason;
    }
    if let (Some(Sink::Http(_)) | None, Some(key)) =
        (sink, journal.idempotence.repeated_keys.get(id))
    {
        let text = format!("record {id} was sent with the idempotency key of another call: {key}");
        return reason(text, "derive the idempotency key from the record");
    }

    let readers = journal
        .consumption
        .readers
        .get(&(first.partition.clone(), first.batch))
        .cloned()
        .unwrap_or_default();
    let commits = journal.consumption.commits.iter().chain(&journal.consumption.commits_in_doubt);
    let commit =
        commits.filter(|commit| first.is_before(commit)).min_by_key(|commit| commit.sent_at);
    let successor = commit.map_or(journal.processes.len() - 1, |commit| commit.process);
    if journal.consumption.log_end_requests.contains(&*first.partition.topic)
        && !readers.contains(&successor)
    {
        let node = &journal.processes[successor].node;
        let text = format!("{node} started consuming at the log end, past record {id}");
        return reason(text, "resume from committed offsets, with auto.offset.reset=earliest");
    }

    let Some(commit) = commit else {
        let text =
            format!("the application moved past record {id} without producing a result for it");
        return Reason { text, mitigation: None };
    };
    if journal.consumption.is_shared(&first.partition.topic) {
        return from_groups(first, journal);
    }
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
            committer(commit, journal),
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
    let mut early = early_commit(commit, lost, journal);
    if commit.process + 1 < journal.processes.len() {
        early.text += &exit_description(process);
    } else if writes.is_empty() && stored.is_none() {
        early.text = format!(
            "{} committed past record {id} at {}, and never sent that result",
            committer(commit, journal),
            time(commit.sent_at)
        );
        early.mitigation = Some(if sink.is_some() {
            "look for code that skips a record, or ignores a failed or expired send"
        } else {
            "commit only processed records. If the application skips such records intentionally, \
             list their sample in the contract's `filtered-samples`"
        });
    }
    early
}

pub fn early_commit(commit: &Commit, inputs: &[&InputRecord], journal: &Journal) -> Reason {
    let Commit { sent_at, partition, offset, .. } = commit;
    let covered = inputs.iter().filter(|input| input.is_before(commit));
    let text = format!(
        "{} committed offset {offset} for {partition} at {}, while {} not yet acknowledged",
        committer(commit, journal),
        time(*sent_at),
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
        !journal.consumption.is_shared(&partition.topic)
            && last.is_some_and(|input| input.offset == *offset && journal.is_completed(&input.id))
    })
}

/// Whether every group that consumes the input's topic commits offsets outside a transaction.
fn commits_directly(input: &InputRecord, journal: &Journal) -> bool {
    let commits = &journal.consumption.commits;
    let groups = journal.consumption.groups_of(&input.partition.topic);
    !groups.is_empty()
        && groups.iter().all(|group| commits.iter().any(|commit| commit.group == *group))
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
    let input = inputs.iter().find(|input| input.id == id);
    if is_transactional && input.is_some_and(|input| commits_directly(input, journal)) {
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
        && journal.client.groups.len() == 1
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

    let has_quit = !last.got_sigterm && matches!(last.exit, Some((_, 0)));
    let restart = "exit with an error, so that the process is restarted. If yours is restarted in \
         any case, set `restart = \"always\"`";
    if let Some(injected) = journal.calls.injected.last()
        && let Some(symptom) = symptom(injected.fault.action)
        && injected.process + 1 == journal.processes.len()
    {
        text += &format!(" after `{}` {symptom}", injected.fault.call);
        let retry = "reconnect and retry after a failed call, or exit with an error";
        return reason(text, if has_quit { restart } else { retry });
    }
    if let Some((api, code)) = last.last_error {
        text += &format!("; its last error was {} in response to {api}", error::name(code));
    }
    Reason { text, mitigation: has_quit.then_some(restart) }
}
