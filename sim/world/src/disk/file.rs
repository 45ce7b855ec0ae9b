//! A file's content, with an undo log of the changes that a power loss may revert.

use std::collections::VecDeque;

use bytes::Bytes;
use machine::Rng;

use super::chunked_bytes::{ChunkedBytes, RecentChunks};

/// Which of a file's unsynced changes survive a power loss. `tears` is about the last of them, and
/// only applies to an append.
#[derive(Clone, Copy)]
pub(super) enum Survivors {
    None,
    /// Only truncations. A file system records one like a name, ahead of the data.
    Truncation,
    All {
        tears: bool,
    },
    RandomPrefix {
        may_tear: bool,
    },
}

#[derive(Default)]
pub(super) struct File {
    bytes: ChunkedBytes,
    /// Changes that are not durable, oldest first.
    undo: VecDeque<Undo>,
    /// The length of the prefix that no pending change has touched.
    durable_prefix: usize,
    /// The disk space that the file occupies in addition to its content.
    pub(super) unstored: u64,
}

struct Undo {
    number: u64,
    change: Change,
}

/// A change and the data needed to undo it.
enum Change {
    /// An append, with the previous length.
    Appended { from: usize },
    /// An overwrite, with the previous bytes and length.
    Wrote { offset: usize, before: Box<Bytes>, len: usize },
    /// A truncation, with the bytes that were removed.
    Truncated { to: usize, tail: Box<Bytes> },
}

impl Change {
    /// The first byte that the change touched.
    fn first_byte(&self) -> usize {
        match self {
            Self::Appended { from } => *from,
            Self::Wrote { offset, .. } => *offset,
            Self::Truncated { to, .. } => *to,
        }
    }
}

impl File {
    pub(super) fn new(recent: RecentChunks) -> Self {
        Self { bytes: ChunkedBytes::new(recent), ..Self::default() }
    }

    pub(super) fn len(&self) -> u64 {
        self.bytes.len() as u64
    }

    pub(super) fn occupied(&self) -> u64 {
        self.len() + self.unstored
    }

    /// The length of the prefix that is guaranteed to survive power loss, given that changes up to
    /// `durable` are durable.
    pub(super) fn durable_len(&self, durable: u64) -> u64 {
        match self.undo.front() {
            None => self.len(),
            Some(first) if first.number > durable => self.durable_prefix as u64,
            Some(_) => {
                let open = self.undo.iter().skip_while(|undo| undo.number <= durable);
                open.map(|undo| undo.change.first_byte() as u64).min().unwrap_or(self.len())
            }
        }
    }

    pub(super) fn read(&self, offset: u64, length: usize) -> Bytes {
        let start = usize::try_from(offset).unwrap_or(usize::MAX).min(self.bytes.len());
        let end = start.saturating_add(length).min(self.bytes.len());
        self.bytes.read(start..end)
    }

    pub(super) fn append(&mut self, number: u64, bytes: &[u8]) {
        self.push_undo(number, Change::Appended { from: self.bytes.len() });
        self.bytes.append(bytes);
    }

    pub(super) fn write(&mut self, number: u64, offset: usize, bytes: &[u8]) {
        let len = self.bytes.len();
        let end = offset + bytes.len();
        let before = self.bytes.read(offset..end.min(len)).into();
        self.bytes.write(offset, bytes);
        self.push_undo(number, Change::Wrote { offset, before, len });
    }

    pub(super) fn truncate(&mut self, number: u64, to: usize) {
        let tail = self.bytes.read(to..self.bytes.len()).into();
        self.bytes.truncate(to);
        self.push_undo(number, Change::Truncated { to, tail });
    }

    fn push_undo(&mut self, number: u64, change: Change) {
        let first = change.first_byte();
        self.durable_prefix =
            if self.undo.is_empty() { first } else { self.durable_prefix.min(first) };
        self.undo.push_back(Undo { number, change });
    }

    /// Marks changes up to `number` as durable.
    pub(super) fn commit(&mut self, number: u64) {
        if self.undo.front().is_some_and(|undo| undo.number <= number) {
            self.forget_changes(number);
        }
    }

    #[cold]
    fn forget_changes(&mut self, number: u64) {
        while self.undo.front().is_some_and(|undo| undo.number <= number) {
            self.undo.pop_front();
        }
        self.durable_prefix =
            self.undo.iter().map(|undo| undo.change.first_byte()).min().unwrap_or(0);
    }

    pub(super) fn flip(&mut self, bit: u64) {
        self.bytes.flip((bit / 8) as usize, 1 << (bit % 8));
    }

    /// The number of the last change that is not durable. The creation of an empty file is none.
    pub(super) fn last_unsynced(&self) -> Option<u64> {
        let last = self.undo.iter().rfind(|undo| match &undo.change {
            Change::Appended { from } => *from < self.bytes.len(),
            Change::Wrote { .. } => true,
            Change::Truncated { tail, .. } => !tail.is_empty(),
        });
        last.map(|undo| undo.number)
    }

    /// Simulates a power loss. A prefix of the changes survives, and the last surviving change may
    /// be torn if it is an append.
    pub(super) fn power_loss(&mut self, survivors: Survivors, damage: &mut Rng) {
        if self.undo.is_empty() {
            return;
        }
        let (kept, tears) = match survivors {
            Survivors::None | Survivors::Truncation => (0, false),
            Survivors::All { tears } => (self.undo.len(), tears),
            Survivors::RandomPrefix { may_tear } => {
                (damage.between(0, self.undo.len() as u64) as usize, may_tear)
            }
        };
        let mut shortest = usize::MAX;
        while self.undo.len() > kept {
            let undo = self.undo.pop_back().expect("the undo log is longer than the kept prefix");
            if let Change::Truncated { to, .. } = undo.change {
                shortest = shortest.min(to);
            }
            self.revert(undo.change);
        }
        if matches!(survivors, Survivors::Truncation) {
            self.bytes.truncate(shortest.min(self.bytes.len()));
        }
        if let Some(Undo { change: Change::Appended { from }, .. }) = self.undo.back()
            && tears
        {
            self.tear(*from, matches!(survivors, Survivors::All { .. }), damage);
        }
        self.undo.clear();
    }

    fn revert(&mut self, change: Change) {
        match change {
            Change::Appended { from } => self.bytes.truncate(from),
            Change::Wrote { offset, before, len } => {
                self.bytes.truncate(len);
                self.bytes.write(offset, &before);
            }
            Change::Truncated { tail, .. } => self.bytes.append(&tail),
        }
    }

    /// Simulates a torn write for the append at `from`: the appended data is truncated, gets a
    /// zero-filled hole, or stays intact.
    fn tear(&mut self, from: usize, is_certain: bool, damage: &mut Rng) {
        let from = from as u64;
        let end = self.bytes.len() as u64;
        if from == end {
            return;
        }
        match damage.below(if is_certain { 2 } else { 3 }) {
            0 => self.bytes.truncate(damage.between(from, end - 1) as usize),
            1 => {
                let start = damage.between(from, end - 1);
                let stop = damage.between(start + 1, end);
                self.bytes.write(start as usize, &vec![0; (stop - start) as usize]);
            }
            _ => {}
        }
    }
}
