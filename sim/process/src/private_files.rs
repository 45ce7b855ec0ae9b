//! A copy-on-write view of the file system, which all processes of one run share.
//!
//! Before a program changes a file, the file is copied into the sandbox, and from then on its path
//! is redirected to the copy. Runs therefore neither see each other's files nor change the user's.
//! Unlike an overlay mount, this needs no privileges.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::os;

/// The path at which a program on the simulated clock finds [`PrivateFiles::run_directory`].
pub const RUN_DIRECTORY: &str = "/rehearsal";

/// All paths are absolute, have no symbolic links, and are named as the program sees them.
pub struct PrivateFiles {
    /// The directory that holds the copies, each under its full path.
    root: PathBuf,
    /// The paths that are redirected, with everything below them. A path without a copy is deleted.
    redirected: BTreeSet<PathBuf>,
}

impl PrivateFiles {
    pub(crate) fn new(root: PathBuf) -> Self {
        Self { root, redirected: [RUN_DIRECTORY.into()].into() }
    }

    /// The real location of a directory for the caller's own files. The caller creates it.
    pub fn run_directory(&self) -> PathBuf {
        self.copy_of(RUN_DIRECTORY.as_ref())
    }

    pub fn root(&self) -> &Path {
        &self.root
    }

    pub fn copy_of(&self, path: &Path) -> PathBuf {
        self.root.join(path.strip_prefix("/").unwrap_or(path))
    }

    pub fn is_redirected(&self, path: &Path) -> bool {
        path.ancestors().any(|ancestor| self.redirected.contains(ancestor))
    }

    /// The redirected paths below a directory.
    fn below<'a>(&'a self, directory: &'a Path) -> impl Iterator<Item = &'a PathBuf> {
        let later =
            self.redirected.range::<Path, _>((Bound::Excluded(directory), Bound::Unbounded));
        later.take_while(move |path| path.starts_with(directory))
    }

    /// Whether the program may have added or removed an entry of this real directory.
    pub fn has_changed_entries(&self, directory: &Path) -> bool {
        self.below(directory).any(|path| path.parent() == Some(directory) && path != RUN_DIRECTORY)
    }

    /// Whether the path is a real directory with an entry that the program has not changed.
    pub fn has_real_entries(&self, path: &Path) -> bool {
        let mut entries = fs::read_dir(path).into_iter().flatten().flatten();
        !path.is_symlink() && entries.any(|entry| !self.redirected.contains(&entry.path()))
    }

    /// Redirects a path that the program is about to change.
    pub fn redirect(&mut self, path: &Path) -> io::Result<()> {
        let parent = path.parent().ok_or(io::ErrorKind::PermissionDenied)?;
        parent.metadata()?;
        fs::create_dir_all(self.copy_of(parent))?;
        if path.symlink_metadata().is_ok() {
            copy_tree(path, &self.copy_of(path), &|path| {
                path == self.root || self.redirected.contains(path)
            })?;
        }
        self.redirected.insert(path.to_owned());
        Ok(())
    }

    /// Makes the copy of a real directory list its unchanged entries too, by adding empty
    /// placeholders. A placeholder is never opened, because its path is not redirected.
    pub fn complete_listing(&self, directory: &Path) -> io::Result<()> {
        fs::create_dir_all(self.copy_of(directory))?;
        for entry in fs::read_dir(directory)? {
            let path = entry?.path();
            if self.redirected.contains(&path) {
                continue;
            }
            if path.is_dir() {
                fs::create_dir_all(self.copy_of(&path))?;
            } else {
                fs::write(self.copy_of(&path), "")?;
            }
        }
        Ok(())
    }
}

/// Copies files, directories and symbolic links, and omits everything else.
pub(crate) fn copy_tree(from: &Path, to: &Path, skips: &dyn Fn(&Path) -> bool) -> io::Result<()> {
    let kind = from.symlink_metadata()?.file_type();
    if kind.is_dir() {
        fs::create_dir_all(to)?;
        for entry in fs::read_dir(from)? {
            let entry = entry?;
            if !skips(&entry.path()) {
                copy_tree(&entry.path(), &to.join(entry.file_name()), skips)?;
            }
        }
        return Ok(());
    }
    // There may be a placeholder.
    let _ = fs::remove_file(to).or_else(|_| fs::remove_dir(to));
    if kind.is_symlink() {
        os::symlink(&from.read_link()?, to)?;
    } else if kind.is_file() {
        fs::copy(from, to)?;
    }
    Ok(())
}
