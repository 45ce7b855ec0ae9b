//! Resolves the paths of one program, whose files are either real, private to the run, or in its
//! own temporary directory.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io;
use std::os::unix::fs::FileTypeExt;
use std::path::{Component, Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};

use nix::libc;
use preload::protocol::PathAccess;

use crate::driver::FileUse;
use crate::private_files::{PrivateFiles, RUN_DIRECTORY};

/// `TMPDIR`. As in a new container, it is empty each time the program starts.
pub const TEMP_DIRECTORY: &str = "/rehearsal/tmp";
/// As on Linux.
const LINKS_MAX: u32 = 40;

pub struct FileView {
    private: Arc<Mutex<PrivateFiles>>,
    /// The real location of [`TEMP_DIRECTORY`].
    pub temp: PathBuf,
    /// The target of each real path that was looked up, if it is a symbolic link.
    links: BTreeMap<OsString, Option<PathBuf>>,
    pub used: FileUse,
}

pub struct Resolved {
    /// The absolute path as the program sees it, without symbolic links.
    pub path: PathBuf,
    /// The path to pass to the kernel.
    pub real: PathBuf,
}

fn is_kernel_path(path: &Path) -> bool {
    ["/proc", "/dev", "/sys"].iter().any(|directory| path.starts_with(directory))
        && path != "/dev"
        && !path.starts_with("/dev/shm")
}

/// Converts a path of process `pid` to one that means the same in this process.
pub fn seen_from_outside(path: &Path, pid: u32) -> PathBuf {
    match path.strip_prefix("/proc/self").or(path.strip_prefix("/proc/thread-self")) {
        Ok(rest) => Path::new("/proc").join(pid.to_string()).join(rest),
        Err(_) => path.to_owned(),
    }
}

/// Kernel files cannot be copied. A process may change only its own entries in `/proc`, and write
/// to streams such as `/dev/null`. That excludes disks, kernel settings and other processes.
fn is_kernel_access_allowed(path: &Path, access: PathAccess, pid: u32) -> bool {
    use PathAccess::*;
    let path = seen_from_outside(path, pid);
    match access {
        Open | OpenLink | Inspect | InspectLink => true,
        // The call fails with `EEXIST`, which `mkdir -p` expects.
        Create => path.exists(),
        Modify | Overwrite if path.starts_with(format!("/proc/{pid}")) => true,
        Modify | Overwrite => path
            .metadata()
            .is_ok_and(|file| file.file_type().is_char_device() || file.file_type().is_fifo()),
        Remove | Rename | Replace => false,
    }
}

impl FileView {
    pub fn new(private: Arc<Mutex<PrivateFiles>>, temp: PathBuf) -> io::Result<Self> {
        let view = Self { private, temp, links: BTreeMap::new(), used: FileUse::default() };
        std::fs::create_dir_all(view.private().run_directory())?;
        std::fs::create_dir(&view.temp)?;
        Ok(view)
    }

    fn private(&self) -> MutexGuard<'_, PrivateFiles> {
        self.private.lock().expect("no thread panics while it holds the lock")
    }

    /// The path under which the program knows a real path.
    pub fn name_of(&self, real: &Path) -> PathBuf {
        if let Ok(rest) = real.strip_prefix(&self.temp) {
            return Path::new(TEMP_DIRECTORY).join(rest);
        }
        Path::new("/").join(real.strip_prefix(self.private().root()).unwrap_or(real))
    }

    /// Whether the file is private to the run, and survives a restart of the program.
    pub fn is_shared(&self, path: &Path) -> bool {
        path != RUN_DIRECTORY
            && !path.starts_with(TEMP_DIRECTORY)
            && self.private().is_redirected(path)
    }

    /// The location of a path that is redirected.
    pub fn redirection(&self, path: &Path) -> Option<PathBuf> {
        if let Ok(rest) = path.strip_prefix(TEMP_DIRECTORY) {
            return Some(self.temp.join(rest));
        }
        let private = self.private();
        private.is_redirected(path).then(|| private.copy_of(path))
    }

    /// Prepares an absolute path for an access by process `pid`.
    pub fn resolve(&mut self, path: &Path, access: PathAccess, pid: u32) -> io::Result<Resolved> {
        use PathAccess::*;
        let follows_last = matches!(access, Inspect | Open | Modify | Overwrite);
        let path = self.follow_links(self.name_of(path), follows_last, pid, 0)?;
        if is_kernel_path(&path) {
            if !is_kernel_access_allowed(&path, access, pid) {
                return Err(io::Error::from_raw_os_error(libc::EACCES));
            }
        } else if self.redirection(&path).is_none() {
            let existing = || path.symlink_metadata().ok();
            match access {
                Open | OpenLink if self.private().has_changed_entries(&path) => {
                    self.private().complete_listing(&path)?;
                    self.used.has_shared_files = true;
                    return Ok(Resolved { real: self.private().copy_of(&path), path });
                }
                Open | OpenLink => self.used.opened.push(path.clone()),
                Inspect | InspectLink => self.used.inspected.push(path.clone()),
                Create if existing().is_some() => self.used.inspected.push(path.clone()),
                // New attributes of a directory go to an empty stand-in, to avoid copying a tree.
                Modify | Overwrite if existing().is_some_and(|file| file.is_dir()) => {
                    let real = self.private().copy_of(&path);
                    std::fs::create_dir_all(&real)?;
                    return Ok(Resolved { real, path });
                }
                // The call fails because the directory is not empty, so a listing is enough.
                Remove | Replace if self.private().has_real_entries(&path) => {
                    self.private().complete_listing(&path)?;
                    return Ok(Resolved { real: self.private().copy_of(&path), path });
                }
                Modify | Overwrite | Create | Remove | Rename | Replace => {
                    self.private().redirect(&path)?
                }
            }
        }
        self.used.has_shared_files |= self.is_shared(&path);
        Ok(Resolved { real: self.redirection(&path).unwrap_or_else(|| path.clone()), path })
    }

    fn follow_links(
        &mut self,
        path: PathBuf,
        follows_last: bool,
        pid: u32,
        depth: u32,
    ) -> io::Result<PathBuf> {
        if depth > LINKS_MAX {
            return Err(io::Error::from_raw_os_error(libc::ELOOP));
        }
        let mut resolved = PathBuf::new();
        let mut components = path.components();
        while let Some(component) = components.next() {
            if component == Component::ParentDir {
                resolved.pop();
                continue;
            }
            resolved.push(component);
            let is_last = components.as_path().as_os_str().is_empty();
            if is_last && !follows_last {
                break;
            }
            if let Some(target) = self.link_target(&resolved, pid) {
                resolved.pop();
                resolved.push(target);
                resolved.extend(components);
                return self.follow_links(resolved, follows_last, pid, depth + 1);
            }
        }
        Ok(resolved)
    }

    fn link_target(&mut self, path: &Path, pid: u32) -> Option<PathBuf> {
        if is_kernel_path(path) {
            // Links such as `/proc/self/cwd` lead back to ordinary files, so they must not be left
            // to the kernel. The other links stay among kernel files, or name no file: `pipe:[7]`.
            let target = seen_from_outside(path, pid).read_link().ok()?;
            if target.is_absolute() && seen_from_outside(&target, pid).exists() {
                return Some(self.name_of(&target));
            }
            return None;
        }
        match self.redirection(path) {
            Some(real) => real.read_link().ok(),
            None => self.links.entry(path.into()).or_insert_with(|| path.read_link().ok()).clone(),
        }
    }
}
