//! The directory tree in two versions, cached and durable, and the pending operations that separate
//! them.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Bound;
use std::sync::Arc;

use hashbrown::HashTable;
use hashbrown::hash_table::Entry;
use machine::{parent_dir, path_below};
use twox_hash::XxHash3_64;

use super::FileId;

/// A directory operation. It has no effect if the path refers to a different file by the time it is
/// applied.
#[derive(Clone, Debug)]
pub(super) enum DirectoryOp {
    Create { path: Arc<str>, file: FileId },
    Rename { from: Arc<str>, to: Arc<str>, file: FileId },
    Remove { path: Arc<str>, file: FileId },
    MakeDir { path: Arc<str> },
    RenameDir { from: Arc<str>, to: Arc<str> },
    RemoveDir { path: Arc<str> },
}

#[derive(Clone, Default)]
struct DirectoryView {
    files: BTreeMap<Arc<str>, FileId>,
    dirs: BTreeSet<Arc<str>>,
    /// The number of names (hard links) of each file.
    links: BTreeMap<FileId, u32>,
}

impl DirectoryView {
    /// Applies an operation. Returns the file that was unlinked, if any.
    fn apply(&mut self, op: DirectoryOp) -> Option<FileId> {
        match op {
            DirectoryOp::Create { path, file } => self.link(path, file),
            DirectoryOp::Rename { from, to, file } if self.files.get(&from) == Some(&file) => {
                self.unlink(&from);
                self.link(to, file)
            }
            DirectoryOp::Remove { path, file } if self.files.get(&path) == Some(&file) => {
                self.unlink(&path)
            }
            DirectoryOp::Rename { file, .. } | DirectoryOp::Remove { file, .. } => Some(file),
            DirectoryOp::MakeDir { path } => {
                self.dirs.insert(path);
                None
            }
            DirectoryOp::RenameDir { from, to } => {
                let moved = |path: Arc<str>| match path_below(&path, &from) {
                    Some(rest) => format!("{to}{rest}").into(),
                    None => path,
                };
                self.dirs = std::mem::take(&mut self.dirs).into_iter().map(moved).collect();
                let files = std::mem::take(&mut self.files).into_iter();
                self.files = files.map(|(path, file)| (moved(path), file)).collect();
                None
            }
            DirectoryOp::RemoveDir { path } => {
                self.dirs.remove(&path);
                // The removal of these files may not have been durable yet.
                let inside = self.files.keys().filter(|file| path_below(file, &path).is_some());
                for file in inside.cloned().collect::<Vec<_>>() {
                    self.unlink(&file);
                }
                None
            }
        }
    }

    /// Links `path` to `file`. Returns the file that `path` previously referred to.
    fn link(&mut self, path: Arc<str>, file: FileId) -> Option<FileId> {
        *self.links.entry(file).or_insert(0) += 1;
        self.files.insert(path, file).inspect(|before| self.remove_link(*before))
    }

    fn unlink(&mut self, path: &str) -> Option<FileId> {
        self.files.remove(path).inspect(|file| self.remove_link(*file))
    }

    fn remove_link(&mut self, file: FileId) {
        if let Some(links) = self.links.get_mut(&file) {
            *links -= 1;
            if *links == 0 {
                self.links.remove(&file);
            }
        }
    }
}

const RECENT_FILES: usize = 6;

#[derive(Default)]
pub(super) struct Directory {
    cached: DirectoryView,
    /// A hash index of the files in `cached`. Comparing thousands of long paths with a common
    /// prefix would cost more than the disk call itself. Its iteration order is never used.
    index: HashTable<(Arc<str>, FileId)>,
    /// Recent lookups, keyed by the memory address of the caller's path string. Like a file
    /// descriptor, this avoids a lookup, but the path is still compared.
    recent: RefCell<Vec<(usize, Arc<str>, FileId)>>,
    durable: DirectoryView,
    pending_ops: VecDeque<(u64, DirectoryOp)>,
}

#[inline]
fn hash(path: &str) -> u64 {
    XxHash3_64::oneshot(path.as_bytes())
}

impl Directory {
    #[inline]
    pub(super) fn find(&self, path: &str) -> Option<FileId> {
        let recent = self.recent.borrow();
        if let Some((_, name, file)) = recent.iter().find(|(at, ..)| *at == path.as_ptr().addr())
            && **name == *path
        {
            return Some(*file);
        }
        drop(recent);
        self.find_in_index(path)
    }

    fn find_in_index(&self, path: &str) -> Option<FileId> {
        let (name, file) = self.index.find(hash(path), |(name, _)| **name == *path)?;
        let mut recent = self.recent.borrow_mut();
        recent.truncate(RECENT_FILES - 1);
        recent.insert(0, (path.as_ptr().addr(), Arc::clone(name), *file));
        Some(*file)
    }

    /// Updates the index entry for `path`.
    fn update_index(&mut self, path: &Arc<str>) {
        self.recent.get_mut().clear();
        let hash_of = |(name, _): &(Arc<str>, FileId)| hash(name);
        let known = self.index.entry(hash(path), |(name, _)| name == path, hash_of);
        match (known, self.cached.files.get(path)) {
            (known, Some(file)) => _ = known.insert((Arc::clone(path), *file)),
            (Entry::Occupied(gone), None) => _ = gone.remove(),
            (Entry::Vacant(_), None) => {}
        }
    }

    pub(super) fn has_dir(&self, path: &str) -> bool {
        path == "/" || self.cached.dirs.contains(path)
    }

    pub(super) fn files(&self) -> impl Iterator<Item = (&str, FileId)> {
        self.cached.files.iter().map(|(path, file)| (&**path, *file))
    }

    pub(super) fn list(&self, path: &str) -> Option<Vec<String>> {
        if !self.has_dir(path) {
            return None;
        }
        let prefix = if path == "/" { path.to_owned() } else { format!("{path}/") };
        let below = (Bound::Excluded(prefix.as_str()), Bound::Unbounded);
        let files = self.cached.files.range::<str, _>(below).map(|(name, _)| name);
        let dirs = self.cached.dirs.range::<str, _>(below);
        let inside = |name: &&Arc<str>| name.starts_with(&prefix);
        let all = files.take_while(inside).chain(dirs.take_while(inside));
        let names = all.map(|name| &name[prefix.len()..]).filter(|name| !name.contains('/'));
        let mut names: Vec<String> = names.map(str::to_owned).collect();
        names.sort();
        Some(names)
    }

    pub(super) fn create_dir(&mut self, number: u64, path: &str) {
        let mut missing = Vec::new();
        let mut path = path.trim_end_matches('/');
        while !path.is_empty() && path != "/" && !self.has_dir(path) {
            missing.push(path);
            path = parent_dir(path);
        }
        for path in missing.into_iter().rev() {
            self.change(number, DirectoryOp::MakeDir { path: path.into() });
        }
    }

    pub(super) fn change(&mut self, number: u64, op: DirectoryOp) {
        self.cached.apply(op.clone());
        match &op {
            DirectoryOp::Create { path, .. } | DirectoryOp::Remove { path, .. } => {
                self.update_index(path)
            }
            DirectoryOp::Rename { from, to, .. } => {
                self.update_index(from);
                self.update_index(to);
            }
            DirectoryOp::RenameDir { .. } => self.rebuild_index(),
            DirectoryOp::MakeDir { .. } | DirectoryOp::RemoveDir { .. } => {}
        }
        self.pending_ops.push_back((number, op));
    }

    /// Whether the link from `path` to `file` is guaranteed to survive power loss.
    pub(super) fn is_durable(&self, path: &str, file: FileId) -> bool {
        self.durable.files.get(path) == Some(&file)
            && !self.pending_ops.iter().any(|(_, op)| match op {
                DirectoryOp::Rename { from, to, file: moved } => {
                    (**from == *path && *moved == file) || (**to == *path && *moved != file)
                }
                DirectoryOp::Remove { path: removed, file: gone } => {
                    **removed == *path && *gone == file
                }
                DirectoryOp::Create { path: made, file: new } => **made == *path && *new != file,
                DirectoryOp::RenameDir { from, .. } => path_below(path, from).is_some(),
                DirectoryOp::MakeDir { .. } | DirectoryOp::RemoveDir { .. } => false,
            })
    }

    /// Whether the file is linked in the cache, on the device, or by a pending operation.
    pub(super) fn is_linked(&self, file: FileId) -> bool {
        let named = |view: &DirectoryView| view.links.contains_key(&file);
        let made = |(_, op): &(u64, DirectoryOp)| matches!(op, DirectoryOp::Create { file: f, .. } if *f == file);
        named(&self.cached) || named(&self.durable) || self.pending_ops.iter().any(made)
    }

    /// Makes the selected operations up to `number` durable. Returns the files that were unlinked,
    /// which may now have no links left.
    pub(super) fn commit(
        &mut self,
        number: u64,
        mut chosen: impl FnMut(u64, &DirectoryOp) -> bool,
    ) -> Vec<FileId> {
        let mut lost_name = Vec::new();
        let Self { durable, pending_ops, .. } = self;
        // Fast path: usually all operations are selected.
        while let Some((_, op)) =
            pending_ops.pop_front_if(|(at, op)| *at <= number && chosen(*at, op))
        {
            lost_name.extend(durable.apply(op));
        }
        if pending_ops.front().is_none_or(|(at, _)| *at > number) {
            return lost_name;
        }
        pending_ops.retain(|(at, op)| {
            let take = *at <= number && chosen(*at, op);
            if take {
                lost_name.extend(durable.apply(op.clone()));
            }
            !take
        });
        lost_name
    }

    /// The numbers of the selected operations up to `number`, and of earlier ones on their paths.
    /// Operations refer to paths, so they would miss their files if they were applied in another
    /// order, such as the rename of a directory before one inside it.
    pub(super) fn with_predecessors(
        &self,
        number: u64,
        mut chosen: impl FnMut(&DirectoryOp) -> bool,
    ) -> BTreeSet<u64> {
        let mut numbers = BTreeSet::new();
        let mut paths: Vec<&str> = Vec::new();
        for (at, op) in self.pending_ops.iter().rev().filter(|(at, _)| *at <= number) {
            let precedes = |path: &str| {
                paths.iter().any(|it| path_below(it, path).or(path_below(path, it)).is_some())
            };
            if chosen(op) || op.paths().into_iter().any(precedes) {
                numbers.insert(*at);
                paths.extend(op.paths());
            }
        }
        numbers
    }

    /// All files that are still linked. Called after a power loss.
    pub(super) fn linked_files(&self) -> BTreeSet<FileId> {
        self.cached.files.values().copied().collect()
    }

    pub(super) fn pending_len(&self) -> usize {
        self.pending_ops.len()
    }

    /// Simulates a power loss in which only the first `kept` pending operations survive.
    pub(super) fn power_loss(&mut self, kept: usize) {
        for (_, op) in self.pending_ops.drain(..).take(kept) {
            self.durable.apply(op);
        }
        self.cached = self.durable.clone();
        self.rebuild_index();
    }

    fn rebuild_index(&mut self) {
        self.index.clear();
        self.recent.get_mut().clear();
        for path in self.cached.files.keys().cloned().collect::<Vec<_>>() {
            self.update_index(&path);
        }
    }
}

impl DirectoryOp {
    /// Whether the operation changes this directory.
    pub(super) fn is_in(&self, dir: &str) -> bool {
        self.paths().into_iter().any(|path| parent_dir(path) == dir)
    }

    /// The old and the new path, which only differ for a rename.
    fn paths(&self) -> [&str; 2] {
        match self {
            Self::Create { path, .. }
            | Self::Remove { path, .. }
            | Self::MakeDir { path }
            | Self::RemoveDir { path } => [path, path],
            Self::Rename { from, to, .. } | Self::RenameDir { from, to } => [from, to],
        }
    }
}
