//! Records what guests do. That shows where two runs of one seed diverge, and what a guest did
//! before a fault.

use std::cell::Cell;
use std::fmt;
use std::hash::{DefaultHasher, Hasher};
use std::panic::Location;

use machine::Instant;
use world::RevertedFile;
use world::guests::GuestRun;

use crate::calls::Call;
use crate::process::Process;
use crate::state::RunState;

pub(crate) type Place = &'static Location<'static>;

thread_local! {
    pub(crate) static IS_RECORDED: Cell<bool> = const { Cell::new(false) };
}

#[derive(Debug, PartialEq)]
pub(crate) struct Entry {
    pub guest: String,
    /// An index into [`RunState::processes`].
    pub process: Option<usize>,
    pub is_restarted: bool,
    pub at: Instant,
    pub action: Action,
}

#[derive(Debug, PartialEq)]
pub(crate) enum Action {
    Call {
        call: Call,
        point_before: Option<String>,
        result: CallResult,
    },
    Note {
        text: String,
        place: Option<Place>,
    },
    /// A step fires here.
    Halt,
    /// The process has ended.
    End,
    Reverted(RevertedFile),
}

#[derive(Debug, PartialEq)]
pub(crate) enum CallResult {
    /// The call is in progress, or was cancelled.
    Pending,
    /// The call has returned without doing anything.
    Empty,
    /// `entries` is the length of the journal at that moment.
    Returned { at: Instant, point: String, description: String, entries: usize },
}

/// Records what power losses have discarded so far.
pub(crate) fn note_reverted_files(run: &mut dyn GuestRun) {
    RunState::with(|state| {
        let mut journal = state.journal.borrow_mut();
        let Some(entries) = journal.as_mut() else { return };
        for guest in &state.setup.nodes {
            entries.extend(run.take_reverted_files(guest.node).into_iter().map(|file| Entry {
                guest: guest.name.clone(),
                process: None,
                is_restarted: false,
                at: file.at,
                action: Action::Reverted(file),
            }));
        }
    });
}

impl Process {
    fn add_entry(&self, action: impl FnOnce() -> Action) -> Option<usize> {
        // Only destructors still run in such a process.
        if !self.calls.is_observed || self.has_noted_end {
            return None;
        }
        RunState::with(|run| {
            let mut journal = run.journal.borrow_mut();
            let entries = journal.as_mut()?;
            entries.push(Entry {
                guest: self.guest.name.clone(),
                process: Some(self.id.0),
                is_restarted: self.is_restarted,
                at: run.now.get(),
                action: action(),
            });
            Some(entries.len() - 1)
        })
    }

    /// Records an action at which no fault can be aimed.
    pub fn note(&self, text: impl FnOnce() -> String, place: Option<Place>) {
        self.add_entry(|| Action::Note { text: text(), place });
    }

    pub fn note_halt(&self) {
        self.add_entry(|| Action::Halt);
    }

    pub fn note_end(&mut self) {
        self.add_entry(|| Action::End);
        self.has_noted_end = true;
    }

    /// Returns the index of the entry, if the run is recorded.
    pub fn note_call(&self, call: &Call, point_before: Option<String>) -> Option<usize> {
        let result = CallResult::Pending;
        self.add_entry(|| Action::Call { call: call.clone(), point_before, result })
    }

    /// `returned` is the point after the call and its description, unless it has done nothing.
    pub fn note_result(&self, entry: Option<usize>, returned: Option<(String, String)>) {
        RunState::with(|run| {
            let mut journal = run.journal.borrow_mut();
            let Some((index, journal)) = entry.zip(journal.as_mut()) else { return };
            let entries = journal.len();
            if let Action::Call { result, .. } = &mut journal[index].action {
                *result = returned.map_or(CallResult::Empty, |(point, description)| {
                    CallResult::Returned { at: run.now.get(), point, description, entries }
                });
            }
        });
    }
}

/// The actions of the guests in one run, each with its time.
#[derive(Debug)]
pub struct Journal(pub(crate) Vec<Entry>);

impl Journal {
    /// Records the run that `run` executes on this thread. Recording does not change it.
    pub fn record<R>(run: impl FnOnce() -> R) -> (R, Self) {
        IS_RECORDED.set(true);
        let result = run();
        (result, Self(RunState::try_with(|run| run.journal.take()).flatten().unwrap_or_default()))
    }

    /// The last actions of a guest before a step at this time, oldest first, and what a power loss
    /// then discarded.
    pub fn last_actions(&self, guest: &str, until: Instant, count: usize) -> Vec<String> {
        let is_later = |entry: &Entry| match entry.action {
            Action::Halt | Action::End => entry.guest == guest && entry.at >= until,
            Action::Reverted(_) => false,
            _ => entry.at > until,
        };
        let end = self.0.iter().position(is_later).unwrap_or(self.0.len());
        let own = self.0[..end].iter().filter(|entry| entry.guest == guest && entry.is_shown());
        let mut lines = Vec::from_iter(own.rev().take(count).map(|entry| entry.line(end, until)));
        lines.reverse();
        // A call has the time of its return, which may follow the calls of other tasks.
        lines.sort_by_key(|(at, _)| *at);

        let reverted = self.0.iter().filter(|entry| {
            entry.guest == guest && entry.at == until && matches!(entry.action, Action::Reverted(_))
        });
        lines.extend(reverted.map(|entry| entry.line(end, until)));
        lines.into_iter().map(|(_, line)| line).collect()
    }

    /// The first action that differs, as it is in each of the two runs.
    pub fn first_difference(&self, other: &Self) -> Option<[String; 2]> {
        let mut indices = 0..self.0.len().max(other.0.len());
        let index = indices.find(|index| self.0.get(*index) != other.0.get(*index))?;
        Some([self, other].map(|run| match run.0.get(index) {
            Some(entry) => entry.line(usize::MAX, Instant::NEVER).1,
            None => "no further action".to_owned(),
        }))
    }
}

impl Entry {
    pub fn is_shown(&self) -> bool {
        !matches!(
            self.action,
            Action::Call { result: CallResult::Empty, .. } | Action::Halt | Action::Reverted(_)
        )
    }

    /// Describes the entry as it was at `now`, when the journal had this length. Also returns the
    /// time with which the line begins.
    fn line(&self, length: usize, now: Instant) -> (Instant, String) {
        let (at, text, place) = match &self.action {
            Action::Call { call, result, .. } => {
                let (at, result) = match result {
                    CallResult::Returned { at, description, entries, .. }
                        if *entries <= length && *at <= now =>
                    {
                        (*at, description.as_str())
                    }
                    CallResult::Empty => (self.at, "returned nothing"),
                    _ => (self.at, "still waiting, or cancelled"),
                };
                let colon = if result.is_empty() { "" } else { ": " };
                (at, format!("{} {}{colon}{result}", call.operation, call.object), Some(call.place))
            }
            Action::Note { text, place } => (self.at, text.clone(), *place),
            Action::Halt => (self.at, "is hit by a step".to_owned(), None),
            Action::End => (self.at, "goes down".to_owned(), None),
            Action::Reverted(file) => {
                return (self.at, format!("{}  {}", time(self.at), discarded(file)));
            }
        };
        let place = place.map(|at| format!("  ({}:{})", at.file(), at.line())).unwrap_or_default();
        (at, format!("{}  {} {text}{place}", time(at), self.guest))
    }
}

fn time(at: Instant) -> String {
    format!("{:10.6} s", std::time::Duration::from_micros(at.as_micros()).as_secs_f64())
}

fn discarded(RevertedFile { path, len_before, len_after, .. }: &RevertedFile) -> String {
    match (len_before, len_after) {
        (Some(before), Some(after)) if before == after => {
            format!("the power loss changed the contents of {path}")
        }
        (Some(before), Some(after)) => {
            format!("the power loss left {path} with {after} bytes instead of {before}")
        }
        (_, None) => format!("the power loss removed {path}"),
        (None, Some(after)) => format!("the power loss brought back {path}, with {after} bytes"),
    }
}

/// Displays bytes briefly, but so that different bytes look different.
pub struct Payload<'a>(pub &'a [u8]);

impl fmt::Display for Payload<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const SHOWN_MAX: usize = 40;
        const BINARY_MAX: usize = 8;
        let bytes = self.0;
        let is_text = |byte: &u8| matches!(byte, b' '..=b'~' | b'\n' | b'\r');
        let text_len = bytes.iter().take_while(|byte| is_text(byte)).take(SHOWN_MAX).count();
        if text_len == bytes.len() {
            return write!(f, "\"{}\"", bytes.escape_ascii());
        }
        if bytes.len() <= BINARY_MAX {
            return write!(f, "{bytes:02x?}");
        }
        if text_len > BINARY_MAX {
            write!(f, "\"{}\"…, ", bytes[..text_len].escape_ascii())?;
        }
        let mut hasher = DefaultHasher::new();
        hasher.write(bytes);
        write!(f, "{} bytes (hash {:08x})", bytes.len(), hasher.finish() as u32)
    }
}
