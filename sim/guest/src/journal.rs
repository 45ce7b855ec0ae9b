//! Records what guests do. That shows where two runs of one seed diverge, what a guest did before a
//! fault, and which calls a fault can be aimed at.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::hash::{DefaultHasher, Hasher};
use std::panic::Location;

use machine::Instant;
use world::RevertedFile;
use world::guests::{CallPoint, GuestRun, Visit};

use crate::calls::Call;
use crate::process::Process;
use crate::state::RunState;

/// The most visits of a point that differ in what preceded them.
const CONTEXTS_MAX: usize = 4;
/// Of the visits of a point at one time, those from this one on count as alike.
const ORDINAL_MAX: usize = 3;
/// The most objects of one call, which may use a random name each time.
const OBJECTS_MAX: usize = 4;

type Place = &'static Location<'static>;

thread_local! {
    pub(crate) static IS_RECORDED: Cell<bool> = const { Cell::new(false) };
}

#[derive(Debug, PartialEq)]
pub(crate) struct Entry {
    guest: String,
    /// An index into [`RunState::processes`].
    process: Option<usize>,
    is_restarted: bool,
    at: Instant,
    action: Action,
}

#[derive(Debug, PartialEq)]
enum Action {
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
enum CallResult {
    /// The call is in progress, or was cancelled.
    Pending,
    /// The call has returned without doing anything.
    Empty,
    /// `entries` is the length of the journal at that moment.
    Returned { visit: Visit, description: String, entries: usize },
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
                    let visit = Visit { at: run.now.get(), point, has_unsynced_name: false };
                    CallResult::Returned { visit, description, entries }
                });
            }
        });
    }
}

/// The actions of the guests in one run, each with its time.
#[derive(Debug)]
pub struct Journal(Vec<Entry>);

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

        let reverted = self.0.iter().filter(|entry| {
            entry.guest == guest && entry.at == until && matches!(entry.action, Action::Reverted(_))
        });
        lines.extend(reverted.map(|entry| entry.line(end, until)));
        lines
    }

    /// The first action that differs, as it is in each of the two runs.
    pub fn first_difference(&self, other: &Self) -> Option<[String; 2]> {
        let mut indices = 0..self.0.len().max(other.0.len());
        let index = indices.find(|index| self.0.get(*index) != other.0.get(*index))?;
        Some([self, other].map(|run| match run.0.get(index) {
            Some(entry) => entry.line(usize::MAX, Instant::NEVER),
            None => "no further action".to_owned(),
        }))
    }

    /// The points before and after the calls, in the order in which they were first reached. Their
    /// visits are before `until`.
    pub fn call_points(&self, until: Instant) -> Vec<CallPoint> {
        let mut points = Points::default();
        let mut previous = BTreeMap::new();
        let mut renames = BTreeMap::new();
        let mut opened = BTreeSet::new();
        for entry in self.0.iter().filter(|entry| entry.is_shown()) {
            let context = previous.insert(entry.process, entry.context());
            let Action::Call { call, point_before, result } = &entry.action else { continue };
            let renamed: &mut bool = renames.entry(entry.process).or_default();
            let before = point_before
                .clone()
                .map(|point| (true, Visit { at: entry.at, point, has_unsynced_name: *renamed }));
            let after = match result {
                CallResult::Returned { visit, .. } => {
                    *renamed = match call.operation {
                        "create" | "create or truncate" | "mkdir" => true,
                        // An existing file is opened like this for each append.
                        "create or open" if opened.insert((entry.process, &call.object)) => true,
                        "rename" | "remove" | "rmdir" => {
                            opened.retain(|(process, _)| *process != entry.process);
                            true
                        }
                        "sync" => false,
                        _ => *renamed,
                    };
                    Some((false, Visit { has_unsynced_name: *renamed, ..visit.clone() }))
                }
                CallResult::Pending | CallResult::Empty => None,
            };
            for (is_before, visit) in before.into_iter().chain(after) {
                if let Some(visits) = points.visits_of(entry, call, is_before)
                    && visit.at < until
                {
                    visits.add(context, visit);
                }
            }
        }
        let points = points.all.into_iter();
        points.map(|(point, visits)| CallPoint { visits: visits.chosen(), ..point }).collect()
    }
}

/// What identifies the code that made an entry.
type Context = (&'static str, Option<Place>);

/// The points of a journal so far.
#[derive(Default)]
struct Points {
    all: Vec<(CallPoint, Visits)>,
    /// How often the first process of its guest has reached each point.
    first_process_counts: BTreeMap<(String, Place), usize>,
}

impl Points {
    /// Returns `None` if the call has already had [`OBJECTS_MAX`] other objects.
    fn visits_of(&mut self, entry: &Entry, call: &Call, is_before: bool) -> Option<&mut Visits> {
        let name = call.point(&entry.guest, is_before);
        let count = self.first_process_counts.entry((name.clone(), call.place)).or_default();
        *count += usize::from(!entry.is_restarted);
        let is_in_recovery = entry.is_restarted && *count <= 1;

        let alike = Vec::from_iter((0..self.all.len()).filter(|index| {
            let other = &self.all[*index].0;
            (other.place, other.operation, other.is_before, other.is_in_recovery, &other.guest)
                == (call.place, call.operation, is_before, is_in_recovery, &entry.guest)
        }));
        if let Some(index) = alike.iter().find(|index| self.all[**index].0.name == name) {
            return Some(&mut self.all[*index].1);
        }
        if alike.len() == OBJECTS_MAX {
            return None;
        }
        let point = CallPoint {
            name,
            guest: entry.guest.clone(),
            operation: call.operation,
            place: call.place,
            is_before,
            is_disk_call: call.is_disk_call,
            is_in_recovery,
            visits: Vec::new(),
        };
        Some(&mut self.all.push_mut((point, Visits::default())).1)
    }
}

/// The visits of one point.
#[derive(Default)]
struct Visits {
    /// By the previous action, the number of earlier visits at the same time, and whether a name
    /// is at risk.
    by_context: BTreeMap<(Option<Context>, usize, bool), Vec<Visit>>,
    /// The time of the last visit, and the number of visits at that time.
    last: Option<(Instant, usize)>,
}

impl Visits {
    fn add(&mut self, context: Option<Context>, visit: Visit) {
        let ordinal = self.last.filter(|(at, _)| *at == visit.at).map_or(0, |(_, count)| count) + 1;
        self.last = Some((visit.at, ordinal));
        let key = (context, ordinal.min(ORDINAL_MAX), visit.has_unsynced_name);
        self.by_context.entry(key).or_default().push(visit);
    }

    /// The median visit of the most frequent context and of the rarest ones, and then the first.
    fn chosen(self) -> Vec<Visit> {
        let mut contexts = Vec::from_iter(self.by_context.into_values());
        let first = contexts.iter().flatten().min().cloned();
        // Source paths differ between machines, so their order must not matter.
        contexts.sort_by_key(|visits| (visits.len(), visits[0].clone()));
        let most_frequent = contexts.pop();
        let contexts = most_frequent.iter().chain(&contexts).take(CONTEXTS_MAX);
        let mut chosen = Vec::from_iter(contexts.map(|visits| visits[visits.len() / 2].clone()));
        chosen.extend(first.filter(|first| !chosen.contains(first)));
        chosen
    }
}

impl Entry {
    fn is_shown(&self) -> bool {
        !matches!(
            self.action,
            Action::Call { result: CallResult::Empty, .. } | Action::Halt | Action::Reverted(_)
        )
    }

    fn context(&self) -> Context {
        match &self.action {
            Action::Call { call, .. } => (call.operation, Some(call.place)),
            Action::Note { place, .. } => ("", *place),
            Action::Halt | Action::End | Action::Reverted(_) => ("", None),
        }
    }

    /// Describes the entry as it was at `now`, when the journal had this length.
    fn line(&self, length: usize, now: Instant) -> String {
        let (at, text, place) = match &self.action {
            Action::Call { call, result, .. } => {
                let (at, result) = match result {
                    CallResult::Returned { visit, description, entries }
                        if *entries <= length && visit.at <= now =>
                    {
                        (visit.at, description.as_str())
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
            Action::Reverted(file) => return format!("{}  {}", time(self.at), discarded(file)),
        };
        let place = place.map(|at| format!("  ({}:{})", at.file(), at.line())).unwrap_or_default();
        format!("{}  {} {text}{place}", time(at), self.guest)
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
