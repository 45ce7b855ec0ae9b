//! Finds the calls and requests of a run at which a fault search can inject a further fault.

use std::collections::BTreeSet;

use kafka_wire::Api;
use machine::{Duration, Instant};
use report::activity::{Activity, Occurrence, Operation, RequestSite, Site};
use report::application::CallSite;
use scenario::application::Application;

use crate::call::CallKind;
use crate::call_log::CallRecord;
use crate::journal::Journal;
use crate::observation::InputRecord;
use crate::reasons;

/// No run ends within this time of its last progress.
const IDLE_AFTER: Duration = Duration::from_secs(1);

pub fn call_site(call: &CallRecord) -> CallSite {
    let kind = &call.kind;
    let mut site =
        CallSite::new(call.name.clone(), call.nth, kind.is_file(), kind.is_row_statement());
    site.is_http = *kind == CallKind::Http;
    site.may_write = !matches!(kind, CallKind::Control | CallKind::Select);
    site
}

/// The name that SQLite's log would have if `name` were a change to its database or shared memory.
/// Those only repeat what is committed in the log.
pub fn write_ahead_log(name: &str) -> String {
    format!("{}-wal", name.trim_end_matches("-shm"))
}

/// The last request of this operation that the process's instance had sent at `at`.
fn request_site(
    operation: &Operation,
    process: usize,
    at: Instant,
    journal: &Journal,
) -> RequestSite {
    let node = &journal.processes[process].node;
    let requests = journal.requests.get(operation).into_iter().flatten();
    let until_then = requests
        .filter(|(sender, sent_at)| *sent_at <= at && journal.processes[*sender].node == *node);
    RequestSite { node: node.clone(), nth: until_then.count().max(1) as u64 }
}

fn occurrences(application: &Application, journal: &Journal) -> Vec<Occurrence> {
    let first_restart = application.process.instances as usize;
    let mut found = Vec::new();
    let mut add = |operation, site, process: usize, at: Instant| {
        let is_after_restart = process >= first_restart;
        let is_idle = at > journal.last_progress_at + IDLE_AFTER
            || journal.stopped_at.is_some_and(|stopped_at| at >= stopped_at);
        found.push(Occurrence { operation, site, is_after_restart, is_idle });
    };

    for (operation, requests) in &journal.requests {
        let (process, at) = requests[0];
        let site = RequestSite { node: journal.processes[process].node.clone(), nth: 1 };
        add(operation.clone(), Site::Request(site), process, at);
    }

    if let Some(topic) = &application.results.dead_letters {
        let produce = Operation::Produce(topic.clone());
        for (id, result) in &journal.results.by_id {
            if let Some(write) = result.writes.iter().find(|write| *write.topic == **topic)
                && let Ok(id) = id.parse()
            {
                let site = request_site(&produce, write.process, write.at, journal);
                add(Operation::DeadLetter(id), Site::Request(site), write.process, write.at);
            }
        }
    }

    let calls = &journal.calls;
    let names = BTreeSet::from_iter(calls.records.iter().map(|call| &call.name));
    let mut seen = BTreeSet::new();
    for call in &calls.records {
        let name = call.name.clone();
        let operation = if call.process >= first_restart && calls.startup_names.contains(&name) {
            Operation::StartupCall(name)
        } else {
            Operation::Call(name)
        };
        if seen.insert(operation.clone()) && !names.contains(&write_ahead_log(&call.name)) {
            add(operation, Site::Call(call_site(call)), call.process, call.at);
        }
    }
    found
}

fn retry(journal: &Journal) -> Option<CallSite> {
    let injected = journal.calls.injected.last()?;
    let (faulted, later) = journal.calls.records[injected.record..].split_first()?;
    let retry = later.iter().find(|call| {
        call.name == faulted.name && call.process == faulted.process && call.input == faulted.input
    });
    retry.map(call_site)
}

/// The further a commit is ahead of its result, the more likely a crash is to lose that result.
fn early_commit(inputs: &[InputRecord], journal: &Journal) -> Option<RequestSite> {
    let mut earliest = None;
    let mut longest = Duration::ZERO;
    for input in inputs {
        if let Some(result) = journal.results.by_id.get(&input.id)
            && let Some(completed_at) = result.completed_at
            && let Some(commit) = reasons::first_commit_past(input, journal)
            && commit.sent_at + longest < completed_at
        {
            longest = completed_at.duration_since(commit.sent_at);
            earliest = Some(commit);
        }
    }
    let commit = earliest?;
    let operation = Operation::Request(Api::OffsetCommit.name());
    Some(request_site(&operation, commit.process, commit.sent_at, journal))
}

pub fn describe(application: &Application, inputs: &[InputRecord], journal: &Journal) -> Activity {
    let mut activity = Activity::default();
    activity.occurrences = occurrences(application, journal);
    activity.retry = retry(journal);
    activity.early_commit = early_commit(inputs, journal);
    activity
}
