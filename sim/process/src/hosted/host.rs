//! The configuration of a simulated host: its names and its read-only files.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Write};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use machine::{WallTime, path_below};

/// The address of the first name in [`Host::known_names`]. It exists only in the simulation.
const FIRST_ADDRESS: Ipv4Addr = Ipv4Addr::new(198, 18, 0, 1);
/// The paths that the dynamic loader needs.
const SYSTEM_LIBRARIES: [&str; 5] =
    ["/etc/ld.so.cache", "/lib", "/lib64", "/usr/lib", "/usr/lib64"];

/// The environment of one hosted process.
#[derive(Clone, Default)]
pub struct Host {
    /// The host name, which should be one of `known_names`.
    pub name: String,
    /// The names that resolve on this host. They are listed in `/etc/hosts`.
    pub known_names: Vec<String>,
    /// The listener name to use for a port. Other ports get generated names.
    pub listener_names: BTreeMap<u16, &'static str>,
    /// The target of `/proc/self/exe`, which is a path in `mounts`.
    pub executable: String,
    pub mounts: Arc<Mounts>,
    /// Read-only files that are not on the disk, such as configuration files, keyed by path.
    pub files: BTreeMap<String, Bytes>,
    /// The bytes on standard input, which never ends.
    pub input: Bytes,
    /// Must be shared by all successive processes of a node.
    pub attributes: FileAttributes,
    /// Receives one line for each completed system call.
    pub trace: Option<Rc<RefCell<dyn Write>>>,
}

impl Host {
    /// Unknown names map to the loopback address.
    pub(super) fn address_of(&self, name: &str) -> Ipv4Addr {
        let index = self.known_names.iter().position(|known| known == name);
        index.map_or(Ipv4Addr::LOCALHOST, |index| (FIRST_ADDRESS.to_bits() + index as u32).into())
    }

    pub(super) fn name_of(&self, address: Ipv4Addr) -> String {
        let index = address.to_bits().wrapping_sub(FIRST_ADDRESS.to_bits()) as usize;
        self.known_names.get(index).cloned().unwrap_or_else(|| address.to_string())
    }

    pub(super) fn generated_file(&self, path: &str) -> Option<Bytes> {
        match path {
            "/etc/hosts" => {
                let line = |name: &String| format!("{} {name}\n", self.address_of(name));
                let lines: String = self.known_names.iter().map(line).collect();
                Some(format!("127.0.0.1 localhost\n{lines}").into())
            }
            "/etc/passwd" => Some("user:x:1000:1000::/:/bin/false\n".into()),
            // Java needs this for `Files.getFileStore`, which DescribeLogDirs calls.
            "/proc/mounts" => Some("/dev/root / ext4 rw 0 0\n".into()),
            "/etc/nsswitch.conf" => Some("passwd: files\ngroup: files\nhosts: files\n".into()),
            _ => {
                let fixed = preload::protocol::host_file(path).map(Bytes::from);
                fixed.or_else(|| self.files.get(path).cloned())
            }
        }
    }
}

/// Real files and directories that a process may read, under paths that are the same on every
/// machine. Their times, owners, inodes, symbolic links and directory order are hidden.
#[derive(Default)]
pub struct Mounts {
    pub(super) targets: BTreeMap<String, PathBuf>,
    used_paths: Mutex<BTreeSet<PathBuf>>,
    /// Shared by all processes, which would otherwise exceed this program's descriptor limit.
    open_files: Mutex<BTreeMap<PathBuf, Arc<File>>>,
}

impl Mounts {
    /// Mounts each real path at the given absolute path, in addition to the system's libraries.
    pub fn new(targets: impl IntoIterator<Item = (String, PathBuf)>) -> Self {
        let system = SYSTEM_LIBRARIES.map(|path| (path.to_owned(), path.into()));
        Self { targets: targets.into_iter().chain(system).collect(), ..Self::default() }
    }

    /// These mounts and further ones.
    #[must_use]
    pub fn with(&self, targets: Vec<(String, PathBuf)>) -> Self {
        Self::new(self.targets.clone().into_iter().chain(targets))
    }

    pub(super) fn real_path(&self, path: &str) -> Option<PathBuf> {
        let real = self.targets.iter().find_map(|(mount_point, target)| {
            let rest = path_below(path, mount_point)?;
            Some(rest.strip_prefix('/').map_or_else(|| target.clone(), |rest| target.join(rest)))
        })?;
        self.used_paths.lock().expect("inserting does not panic").insert(real.clone());
        Some(real)
    }

    /// The real paths that any process has looked up, whether or not they exist.
    pub(super) fn used_paths(&self) -> BTreeSet<PathBuf> {
        self.used_paths.lock().expect("inserting does not panic").clone()
    }

    pub(super) fn has_mount_below(&self, directory: &str) -> bool {
        self.targets.keys().any(|mount_point| path_below(mount_point, directory).is_some())
    }

    pub(super) fn open(&self, path: &Path) -> io::Result<Arc<File>> {
        let mut files = self.open_files.lock().expect("opening a file does not panic");
        if !files.contains_key(path) {
            files.insert(path.to_owned(), Arc::new(File::open(path)?));
        }
        Ok(files[path].clone())
    }
}

/// The file attributes that the simulated disk does not store, keyed by path.
#[derive(Clone, Default)]
pub struct FileAttributes(Rc<RefCell<BTreeMap<String, Attributes>>>);

#[derive(Clone, Copy, Default)]
pub(super) struct Attributes {
    pub modified: Option<WallTime>,
    /// The length of a sparse file. The bytes that follow its stored contents read as zeros.
    pub sparse_len: u64,
}

impl FileAttributes {
    pub(super) fn get(&self, path: &str) -> Attributes {
        self.0.borrow().get(path).copied().unwrap_or_default()
    }

    pub(super) fn update(&self, path: &str, change: impl FnOnce(&mut Attributes)) {
        change(self.0.borrow_mut().entry(path.to_owned()).or_default());
    }

    /// Keeps the old entries too, because a power loss may undo the rename.
    pub(super) fn rename(&self, from: &str, to: &str) {
        let mut all = self.0.borrow_mut();
        let moved = all.iter().filter_map(|(path, attributes)| {
            Some((format!("{to}{}", path_below(path, from)?), *attributes))
        });
        let moved: Vec<_> = moved.collect();
        all.extend(moved);
    }
}
