//! Records what guests do, to find where two runs of the same seed diverge.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fmt;
use std::hash::{DefaultHasher, Hasher};

use world::NodeId;
use world::guests::GuestNode;

use crate::state;

thread_local! {
    /// `None` unless the run is being recorded.
    static LINES: RefCell<Option<Vec<Entry>>> = const { RefCell::new(None) };
}

#[derive(Debug, PartialEq)]
struct Entry {
    node: NodeId,
    text: String,
}

/// The actions of the guests in one run, each with its time.
#[derive(Debug)]
pub struct Journal(Vec<Entry>);

impl Journal {
    /// Records the run that `run` executes on this thread. Recording does not change it.
    pub fn record<R>(run: impl FnOnce() -> R) -> (R, Self) {
        LINES.set(Some(Vec::new()));
        (run(), Self(LINES.take().expect("recordings are not nested")))
    }

    /// The last action of each guest, in order.
    pub fn last_actions(&self) -> Vec<&str> {
        let mut seen = BTreeSet::new();
        let last = Vec::from_iter(self.0.iter().rev().filter(|entry| seen.insert(entry.node)));
        last.into_iter().rev().map(|entry| entry.text.as_str()).collect()
    }

    /// The first action that differs, as it is in each of the two runs.
    pub fn first_difference<'a>(&'a self, other: &'a Self) -> Option<[&'a str; 2]> {
        let mut indices = 0..self.0.len().max(other.0.len());
        let index = indices.find(|index| self.0.get(*index) != other.0.get(*index))?;
        Some(
            [self, other].map(|run| {
                run.0.get(index).map_or("no further action", |entry| entry.text.as_str())
            }),
        )
    }
}

pub(crate) fn add(guest: &GuestNode, action: fmt::Arguments<'_>) {
    LINES.with_borrow_mut(|lines| {
        if let Some(lines) = lines {
            let text = format!("{:10.6} s  {} {action}", state::now().as_secs_f64(), guest.name);
            lines.push(Entry { node: guest.node, text });
        }
    });
}

/// Displays bytes briefly, but so that different bytes look different.
pub(crate) struct Payload<'a>(pub &'a [u8]);

impl fmt::Display for Payload<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const SHOWN_MAX: usize = 32;
        let bytes = self.0;
        if bytes.len() <= SHOWN_MAX && bytes.iter().all(|byte| matches!(byte, b' '..=b'~' | b'\n'))
        {
            return write!(f, "\"{}\"", bytes.escape_ascii());
        }
        let mut hasher = DefaultHasher::new();
        hasher.write(bytes);
        write!(f, "{} bytes (hash {:08x})", bytes.len(), hasher.finish() as u32)
    }
}
