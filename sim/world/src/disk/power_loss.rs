//! Decides which unsynced changes survive a power loss, and reports the files that it changed.

use std::collections::{BTreeMap, BTreeSet};

use super::file::Survivors;
use super::{FileId, SimDisk};

/// A path whose contents a power loss has changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RevertedFile {
    /// The time of the power loss.
    pub at: machine::Instant,
    /// The absolute path.
    pub path: String,
    /// The length in bytes before the power loss; `None` if there was no such file.
    pub len_before: Option<u64>,
    /// The length afterwards.
    pub len_after: Option<u64>,
}

impl SimDisk {
    pub(crate) fn assume_worst_power_loss(&mut self) {
        self.is_worst_case = true;
    }

    /// Simulates a power loss, which keeps the synced data and some of the unsynced changes.
    pub(crate) fn power_loss(&mut self, now_micros: u64) {
        self.forget_last_read();
        self.write_back(now_micros);
        let before = self.listing();
        let pending = self.directory.pending_len() as u64;
        let kept = if self.lose_renames || pending == 0 {
            0
        } else if self.is_worst_case {
            pending
        } else {
            self.damage_rng.between(0, pending)
        };
        self.directory.power_loss(kept as usize);
        let named = self.directory.linked_files();
        self.files.retain(|id, _| named.contains(id));
        let mut changed = BTreeSet::new();
        self.files.values_mut().for_each(|file| file.commit(self.written_back));
        let unsynced = Vec::from_iter(self.files.values().filter_map(|file| file.last_unsynced()));
        let latest = unsynced.iter().max().copied();
        for (id, file) in self.files.iter_mut() {
            let survivors = if !self.is_worst_case {
                Survivors::RandomPrefix { may_tear: self.torn_tail }
            } else if self.torn_tail && file.last_unsynced() == latest {
                // A write that overtakes those to other files does its harm if it is intact.
                Survivors::All { tears: unsynced.len() == 1 || self.damage_rng.random_ratio(1, 2) }
            } else if self.lose_renames {
                Survivors::None
            } else {
                Survivors::Truncation
            };
            // Only the reports of guests, whose files are small, name what has changed.
            let contents = self.is_worst_case.then(|| file.read(0, usize::MAX));
            file.power_loss(survivors, &mut self.damage_rng);
            if contents.is_some_and(|before| before != file.read(0, usize::MAX)) {
                changed.insert(*id);
            }
        }

        let after = self.listing();
        let paths = BTreeSet::from_iter(before.keys().chain(after.keys()));
        let reverted = paths.into_iter().filter_map(|path| {
            let (was, now) = (before.get(path), after.get(path));
            let is_changed = was != now || now.is_some_and(|(id, _)| changed.contains(id));
            let [len_before, len_after] = [was, now].map(|file| file.map(|(_, len)| *len));
            let at = machine::Instant::from_micros(now_micros);
            is_changed.then(|| RevertedFile { at, path: path.clone(), len_before, len_after })
        });
        self.reverted.extend(reverted);

        self.space.used = self.files.values().map(|file| file.occupied()).sum();
        self.uncached = self.files.keys().copied().collect();
        self.sync_requests.clear();
        self.blocked.clear();
        self.write_back.clear();
    }

    /// The file at each path, and its length.
    fn listing(&self) -> BTreeMap<String, (FileId, u64)> {
        let files = self.directory.files();
        files.map(|(path, id)| (path.to_owned(), (id, self.files[&id].len()))).collect()
    }
}
