//! The system calls that take a path. The working directory is `/`, and there are no links.

use std::path::PathBuf;

use bytes::Bytes;
use machine::{WallTime, parent_dir, path_below};
use nix::errno::Errno;
use nix::libc;

use super::descriptors::{Fd, Object, OpenFile, Storage};
use super::files::resized;
use super::host::Attributes;
use super::kernel::{CallError, CallResult, Kernel};
use crate::activity::Activity;

pub const USER_ID: i64 = 1_000;
/// The modification time of every file that the process has not written: 2020-01-01.
const INSTALLED_AT: WallTime = WallTime::from_micros(1_577_836_800_000_000);

pub enum Entry {
    Device(Object),
    File(Storage),
    /// A directory, with its real path if it is mounted.
    Directory(Option<PathBuf>),
}

impl Kernel<'_, '_> {
    /// Reads a path that may be relative to `directory`, and normalises it.
    pub fn path_at(&mut self, directory: Fd, address: i64) -> CallResult<String> {
        let mut path =
            if address == 0 { String::new() } else { self.memory.read_string(address)? };
        if directory != libc::AT_FDCWD && !path.starts_with('/') {
            let (Object::Directory { path: base, .. } | Object::File(OpenFile { path: base, .. })) =
                self.state.descriptors.object(directory)?
            else {
                return Err(Errno::ENOTDIR.into());
            };
            path = format!("{base}/{path}");
        }
        let mut names = Vec::new();
        for name in path.split('/') {
            match name {
                "" | "." => {}
                ".." => _ = names.pop(),
                _ => names.push(name),
            }
        }
        Ok(format!("/{}", names.join("/")))
    }

    pub fn look_up(&mut self, path: &str) -> Result<Entry, Errno> {
        if self.contents().file_len(path).is_some() {
            return Ok(Entry::File(Storage::Disk));
        }
        if let Some(bytes) = self.host.generated_file(path) {
            return Ok(Entry::File(Storage::Memory(bytes)));
        }
        if let Some(real) = self.host.mounts.real_path(path) {
            if real.is_dir() {
                return Ok(Entry::Directory(Some(real)));
            }
            let file = self.host.mounts.open(&real).map_err(|_| Errno::ENOENT)?;
            return Ok(Entry::File(Storage::Mounted(file)));
        }
        match path {
            "/dev/null" => Ok(Entry::Device(Object::Null)),
            "/dev/random" | "/dev/urandom" => Ok(Entry::Device(Object::Random)),
            "/tmp" | "/proc" | "/proc/self" => Ok(Entry::Directory(None)),
            _ if self.contents().is_dir(path) || self.host.mounts.has_mount_below(path) => {
                Ok(Entry::Directory(None))
            }
            _ => Err(Errno::ENOENT),
        }
    }

    pub fn open(&mut self, path: String, flags: i32) -> CallResult {
        let has = |flag: i32| flags & flag == flag;
        let is_writable = flags & libc::O_ACCMODE != libc::O_RDONLY;
        if has(libc::O_DSYNC) {
            return Err(CallError::Unsupported(format!("opens `{path}` with O_SYNC")));
        }
        let entry = match self.look_up(&path) {
            Ok(_) if has(libc::O_CREAT | libc::O_EXCL) => return Err(Errno::EEXIST.into()),
            Err(_) if has(libc::O_CREAT) => {
                self.prepare_parent(&path)?;
                self.cx.disk().append(&path, &[])?;
                let new = Attributes { modified: Some(self.cx.wall_time()), sparse_len: 0 };
                self.host.attributes.update(&path, |attributes| *attributes = new);
                self.report(Activity::Created { path: path.clone() });
                Entry::File(Storage::Disk)
            }
            entry => entry?,
        };
        let object = match entry {
            Entry::Directory(_) if is_writable => return Err(Errno::EISDIR.into()),
            Entry::Directory(real) => {
                let mut names = self.contents().entries(&path);
                let mounted = real.iter().flat_map(std::fs::read_dir).flatten().flatten();
                names.extend(mounted.filter_map(|entry| entry.file_name().into_string().ok()));
                names.sort();
                Object::Directory { path, unread: names.into() }
            }
            _ if has(libc::O_DIRECTORY) => return Err(Errno::ENOTDIR.into()),
            Entry::Device(device) => device,
            Entry::File(Storage::Memory(_) | Storage::Mounted(_)) if is_writable => {
                return Err(Errno::EROFS.into());
            }
            Entry::File(storage) => {
                if is_writable && has(libc::O_TRUNC) {
                    self.set_length(&path, 0)?;
                }
                Object::File(OpenFile {
                    path,
                    storage,
                    position: 0,
                    is_append: has(libc::O_APPEND),
                })
            }
        };
        Ok(self.state.descriptors.open(object, false).into())
    }

    /// Checks that an entry may be created. Built-in directories are put on the disk on demand.
    fn prepare_parent(&mut self, path: &str) -> CallResult<()> {
        let parent = parent_dir(path);
        match self.look_up(parent)? {
            Entry::Directory(None) if self.contents().is_dir(parent) => Ok(()),
            Entry::Directory(None) if path_below(parent, "/proc").is_none() => {
                Ok(self.cx.disk().create_dir(parent)?)
            }
            Entry::Directory(_) => Err(Errno::EROFS.into()),
            _ => Err(Errno::ENOTDIR.into()),
        }
    }

    pub fn make_directory(&mut self, path: &str) -> CallResult {
        if self.look_up(path).is_ok() {
            return Err(Errno::EEXIST.into());
        }
        self.prepare_parent(path)?;
        self.cx.disk().create_dir(path)?;
        Ok(0)
    }

    pub fn remove(&mut self, path: String, is_directory: bool) -> CallResult {
        match self.look_up(&path)? {
            Entry::Directory(_) if !is_directory => return Err(Errno::EISDIR.into()),
            Entry::Directory(_) if !self.contents().entries(&path).is_empty() => {
                return Err(Errno::ENOTEMPTY.into());
            }
            Entry::Directory(_) => self.cx.disk().remove_dir(&path)?,
            _ if is_directory => return Err(Errno::ENOTDIR.into()),
            _ => {
                let contents = self.contents().bytes(&path, 0, usize::MAX).ok_or(Errno::EROFS)?;
                self.cx.disk().remove(&path)?;
                self.keep_open_file(&path, &contents);
            }
        }
        self.report(Activity::Removed { path });
        Ok(0)
    }

    /// Keeps a deleted file readable through its open descriptors.
    fn keep_open_file(&mut self, path: &str, contents: &Bytes) {
        self.state.mappings.retain(|mapping| mapping.path != path);
        for object in self.state.descriptors.objects() {
            if let Object::File(file @ OpenFile { storage: Storage::Disk, .. }) = object
                && file.path == path
            {
                let length = self.host.attributes.get(path).sparse_len.max(contents.len() as u64);
                file.storage = Storage::Memory(resized(contents, length).into());
            }
        }
    }

    pub fn rename(&mut self, from: String, to: String) -> CallResult {
        match self.look_up(&from)? {
            _ if from == to => return Ok(0),
            Entry::Directory(_) => {
                if self.look_up(&to).is_ok() {
                    self.remove(to.clone(), true)?;
                }
                self.cx.disk().rename_dir(&from, &to)?;
            }
            _ => {
                let replaced = self.contents().bytes(&to, 0, usize::MAX);
                self.cx.disk().rename(&from, &to)?;
                self.keep_open_file(&to, &replaced.unwrap_or_default());
            }
        }
        self.host.attributes.rename(&from, &to);
        let open = self.state.descriptors.objects().filter_map(|object| match object {
            Object::File(OpenFile { path, .. }) | Object::Directory { path, .. } => Some(path),
            _ => None,
        });
        for path in open.chain(self.state.mappings.iter_mut().map(|mapping| &mut mapping.path)) {
            if let Some(rest) = path_below(path, &from) {
                *path = format!("{to}{rest}");
            }
        }
        self.report(Activity::Renamed { from, to });
        Ok(0)
    }

    pub fn read_link(&mut self, path: &str, buffer: i64, capacity: usize) -> CallResult {
        if path != "/proc/self/exe" {
            self.look_up(path)?;
            return Err(Errno::EINVAL.into());
        }
        let length = self.host.executable.len().min(capacity);
        self.memory.write(buffer, &self.host.executable.as_bytes()[..length])?;
        Ok(length as i64)
    }

    /// `times` is null or points to an access time and a modification time, whose fractions have
    /// `units_per_us` units per microsecond.
    pub fn set_times(&mut self, path: &str, times: i64, units_per_us: i64) -> CallResult {
        self.look_up(path)?;
        let fraction =
            if times == 0 { libc::UTIME_NOW } else { self.memory.read_word(times + 24)? };
        let modified = match fraction {
            libc::UTIME_OMIT => return Ok(0),
            libc::UTIME_NOW => self.cx.wall_time(),
            _ => {
                let whole = self.memory.read_word(times + 16)?.saturating_mul(1_000_000);
                WallTime::from_micros(whole.saturating_add(fraction / units_per_us).max(0) as u64)
            }
        };
        self.host.attributes.update(path, |attributes| attributes.modified = Some(modified));
        Ok(0)
    }

    pub fn stat(&mut self, path: &str, result: i64) -> CallResult {
        let entry = self.look_up(path)?;
        self.write_status(path, &entry, result)
    }

    pub fn fstat(&mut self, fd: Fd, result: i64) -> CallResult {
        let (path, entry) = match self.state.descriptors.object(fd)? {
            Object::File(file) => (file.path.clone(), Entry::File(file.storage.clone())),
            Object::Directory { path, .. } => (path.clone(), Entry::Directory(None)),
            _ => (String::new(), Entry::Device(Object::Null)),
        };
        self.write_status(&path, &entry, result)
    }

    /// Writes a `struct stat`.
    fn write_status(&mut self, path: &str, entry: &Entry, result: i64) -> CallResult {
        let (kind, size) = match entry {
            Entry::Device(_) => (libc::S_IFCHR, 0),
            Entry::Directory(_) => (libc::S_IFDIR, 4_096),
            Entry::File(storage) => (libc::S_IFREG, self.file_length(path, storage) as i64),
        };
        let mode_and_user = i64::from(kind | 0o755) | USER_ID << 32;
        let head = [1, inode(path), 1, mode_and_user, USER_ID, 0, size, 4_096, size / 512];
        self.memory.write_words(result, head)?;
        let micros = self.host.attributes.get(path).modified.unwrap_or(INSTALLED_AT).as_micros();
        let time = [micros / 1_000_000, micros % 1_000_000 * 1_000].map(u64::to_ne_bytes);
        self.memory.write(result + size_of_val(&head) as i64, &time.as_flattened().repeat(3))?;
        Ok(0)
    }

    /// Writes as many `struct linux_dirent64` as fit.
    pub fn read_directory(&mut self, fd: Fd, buffer: i64, capacity: usize) -> CallResult {
        const HEADER_BYTES: usize = 19;
        let Object::Directory { path, unread } = self.state.descriptors.object(fd)? else {
            return Err(Errno::ENOTDIR.into());
        };
        let size = |name: &str| (HEADER_BYTES + name.len() + 1).next_multiple_of(8);
        let mut bytes = Vec::new();
        while let Some(name) = unread.pop_front_if(|name| bytes.len() + size(name) <= capacity) {
            let end = bytes.len() + size(&name);
            bytes.extend(inode(&format!("{path}/{name}")).to_ne_bytes());
            bytes.extend(end.to_ne_bytes());
            bytes.extend((size(&name) as u16).to_ne_bytes());
            bytes.push(libc::DT_UNKNOWN);
            bytes.extend(name.as_bytes());
            bytes.resize(end, 0);
        }
        self.memory.write(buffer, &bytes)?;
        Ok(bytes.len() as i64)
    }
}

fn inode(path: &str) -> i64 {
    (twox_hash::XxHash3_64::oneshot(path.as_bytes()) >> 1) as i64
}
