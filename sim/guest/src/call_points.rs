//! Finds the moments of a recorded run at which a fault can be aimed.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use machine::Instant;
use world::guests::{CallPoint, Visit};

use crate::calls::Call;
use crate::journal::{Action, CallResult, Entry, Journal, Place};

/// The most visits of a point that differ in what preceded them.
const CONTEXTS_MAX: usize = 4;
/// Of the visits of a point at one time, those from this one on count as alike.
const ORDINAL_MAX: usize = 3;
/// The most objects of one call, which may use a random name each time.
const OBJECTS_MAX: usize = 4;

impl Journal {
    /// The points before and after the calls, in the order in which they were first reached. Their
    /// visits are before `until`.
    pub fn call_points(&self, until: Instant) -> Vec<CallPoint> {
        let mut points = Points::default();
        let mut previous = BTreeMap::new();
        let mut names: BTreeMap<_, UnsyncedNames<'_>> = BTreeMap::new();
        for entry in self.0.iter().filter(|entry| entry.is_shown()) {
            let context = previous.insert(entry.process, context_of(entry));
            let Action::Call { call, point_before, result } = &entry.action else { continue };
            let names = names.entry(entry.process).or_default();
            let visit = |at, point: &String, unsynced_name_since| Visit {
                at,
                point: point.clone(),
                unsynced_name_since,
                next_disk_call: None,
            };
            let mut before =
                point_before.as_ref().map(|point| visit(entry.at, point, names.since()));
            let mut after = None;
            if let CallResult::Returned { at, point, entries, .. } = result {
                if call.is_disk_call {
                    names.apply(call, entry.at);
                    if let Some(before) = &mut before {
                        before.next_disk_call = self.next_disk_call(entry.process, *entries);
                    }
                }
                after = Some(visit(*at, point, names.since()));
            }

            for (is_before, visit) in [(true, before), (false, after)] {
                if let Some(visit) = visit
                    && let Some(visits) = points.visits_of(entry, call, is_before)
                    && visit.at < until
                {
                    visits.add(context, visit);
                }
            }
        }
        let points = points.all.into_iter();
        points.map(|(point, visits)| CallPoint { visits: visits.chosen(), ..point }).collect()
    }

    /// The time and the point before the first disk call of a process from this index on.
    fn next_disk_call(&self, process: Option<usize>, from: usize) -> Option<(Instant, String)> {
        let mut later = self.0[from..].iter().filter(|entry| entry.process == process);
        later.find_map(|entry| match &entry.action {
            Action::Call { call, point_before, .. } if call.is_disk_call => {
                Some((entry.at, point_before.clone()?))
            }
            _ => None,
        })
    }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum NameChange {
    Creation,
    Truncation,
    /// A rename or a removal.
    Move,
}

/// The names and lengths that a process has changed, and that POSIX does not promise to keep yet.
#[derive(Default)]
struct UnsyncedNames<'j> {
    /// When each change was first made.
    changes: BTreeMap<(&'j Path, NameChange), Instant>,
    /// The paths that the process has opened, and that therefore exist.
    opened: BTreeSet<&'j Path>,
}

impl<'j> UnsyncedNames<'j> {
    fn since(&self) -> Option<Instant> {
        self.changes.values().min().copied()
    }

    fn apply(&mut self, call: &'j Call, at: Instant) {
        let path = Path::new(call.renames_to.as_ref().unwrap_or(&call.object));
        let change = match call.operation {
            // An existing file is opened like this for each append.
            "create or open" if !self.opened.insert(path) => return,
            "create" | "create or open" | "mkdir" => NameChange::Creation,
            "create or truncate" | "truncate" => NameChange::Truncation,
            "rename" | "remove" | "rmdir" => {
                self.opened.clear();
                NameChange::Move
            }
            "sync" => return self.sync(path),
            _ => return,
        };
        self.changes.entry((path, change)).or_insert(at);
    }

    fn sync(&mut self, synced: &Path) {
        self.changes.retain(|(path, change), _| match change {
            // The sync of a file also keeps its creation, and that of its directories.
            NameChange::Creation => path.parent() != Some(synced) && !synced.starts_with(path),
            NameChange::Truncation => *path != synced,
            NameChange::Move => path.parent() != Some(synced),
        });
    }
}

/// What identifies the code that made an entry.
type Context = (&'static str, Option<Place>);

fn context_of(entry: &Entry) -> Context {
    match &entry.action {
        Action::Call { call, .. } => (call.operation, Some(call.place)),
        Action::Note { place, .. } => ("", *place),
        Action::Halt | Action::End | Action::Reverted(_) => ("", None),
    }
}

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
        let key = (context, ordinal.min(ORDINAL_MAX), visit.unsynced_name_since.is_some());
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
