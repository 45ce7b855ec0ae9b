//! Reads, writes and syncs of open files.

use std::os::unix::fs::FileExt;

use bytes::Bytes;
use nix::errno::Errno;
use nix::libc;

use super::descriptors::{Fd, Object, OpenFile, Storage};
use super::host::Attributes;
use super::kernel::{CallError, CallResult, Kernel, Wait};
use crate::activity::Activity;

impl Kernel<'_, '_> {
    /// The length of a file without its sparse end.
    pub fn stored_length(&mut self, path: &str) -> u64 {
        self.contents().file_len(path).unwrap_or(0)
    }

    pub fn file_length(&mut self, path: &str, storage: &Storage) -> u64 {
        match storage {
            Storage::Disk => {
                self.stored_length(path).max(self.host.attributes.get(path).sparse_len)
            }
            Storage::Mounted(file) => file.metadata().map_or(0, |metadata| metadata.len()),
            Storage::Memory(bytes) => bytes.len() as u64,
        }
    }

    /// Reads at `offset`, or else at the file's position, which then advances.
    pub fn read_file(&mut self, fd: Fd, offset: Option<u64>, limit: usize) -> CallResult<Bytes> {
        let OpenFile { path, storage, position, .. } = self.state.descriptors.file(fd)?.clone();
        let start = offset.unwrap_or(position);
        let length = limit.min(self.file_length(&path, &storage).saturating_sub(start) as usize);
        let mut bytes = vec![0; length];
        match storage {
            _ if length == 0 => {}
            Storage::Disk => {
                let stored = self.cx.disk().read(&path, start, length)?;
                bytes[..stored.len()].copy_from_slice(&stored);
            }
            Storage::Mounted(file) => file.read_exact_at(&mut bytes, start).map_err(|error| {
                CallError::Unsupported(format!("cannot read `{path}`: {error}"))
            })?,
            Storage::Memory(all) => bytes.copy_from_slice(&all[start as usize..][..length]),
        }
        if offset.is_none() {
            self.state.descriptors.file(fd)?.position += length as u64;
        }
        Ok(bytes.into())
    }

    /// Writes at `offset`, or else at the file's position, which then advances.
    pub fn write_file(&mut self, fd: Fd, offset: Option<u64>, bytes: Bytes) -> CallResult<()> {
        let OpenFile { path, storage, position, is_append } =
            self.state.descriptors.file(fd)?.clone();
        let start =
            if is_append { self.file_length(&path, &storage) } else { offset.unwrap_or(position) };
        let end = start + bytes.len() as u64;
        match storage {
            Storage::Disk => self.write_to_disk(path, start, bytes)?,
            Storage::Mounted(_) => return Err(Errno::EBADF.into()),
            Storage::Memory(old) => {
                let mut new = resized(&old, end.max(old.len() as u64));
                new[start as usize..end as usize].copy_from_slice(&bytes);
                self.state.descriptors.file(fd)?.storage = Storage::Memory(new.into());
            }
        }
        if offset.is_none() {
            self.state.descriptors.file(fd)?.position = end;
        }
        Ok(())
    }

    pub fn write_to_disk(&mut self, path: String, offset: u64, bytes: Bytes) -> CallResult<()> {
        let stored = self.stored_length(&path);
        if offset < stored {
            self.cx.disk().write(&path, offset, &bytes)?;
        } else if offset > stored && bytes.iter().all(|byte| *byte == 0) {
            let end = offset + bytes.len() as u64;
            self.host.attributes.update(&path, |file| file.sparse_len = file.sparse_len.max(end));
            return Ok(());
        } else {
            let hole = vec![0; (offset - stored) as usize];
            self.cx.disk().append(&path, &[&hole[..], &bytes].concat())?;
        }
        self.host.attributes.update(&path, |file| file.modified = Some(self.cx.wall_time()));
        self.report(Activity::Wrote { path, offset, bytes });
        Ok(())
    }

    pub fn seek(&mut self, fd: Fd, offset: i64, whence: i32) -> CallResult {
        let OpenFile { path, storage, position, .. } = self.state.descriptors.file(fd)?.clone();
        let origin = match whence {
            libc::SEEK_SET => 0,
            libc::SEEK_CUR => position,
            libc::SEEK_END => self.file_length(&path, &storage),
            _ => return Err(Errno::EINVAL.into()),
        };
        let position = origin.checked_add_signed(offset).ok_or(Errno::EINVAL)?;
        self.state.descriptors.file(fd)?.position = position;
        Ok(position as i64)
    }

    pub fn truncate(&mut self, fd: Fd, length: u64) -> CallResult {
        let OpenFile { path, storage, .. } = self.state.descriptors.file(fd)?;
        match storage {
            Storage::Disk => {
                let path = path.clone();
                self.set_length(&path, length)?;
            }
            Storage::Memory(bytes) => *bytes = resized(bytes, length).into(),
            Storage::Mounted(_) => return Err(Errno::EINVAL.into()),
        }
        Ok(0)
    }

    pub fn set_length(&mut self, path: &str, length: u64) -> CallResult<()> {
        self.save_mapping(path)?;
        let stored = self.stored_length(path);
        if length < stored {
            self.cx.disk().truncate(path, length)?;
            self.report(Activity::Truncated { path: path.to_owned(), length });
        }
        let sparse_len = if length > stored { length } else { 0 };
        let new = Attributes { modified: Some(self.cx.wall_time()), sparse_len };
        self.host.attributes.update(path, |attributes| *attributes = new);
        Ok(())
    }

    pub fn sync(&mut self, fd: Fd) -> CallResult {
        match self.state.descriptors.object(fd)? {
            Object::File(OpenFile { path, storage: Storage::Disk, .. })
            | Object::Directory { path, .. } => {
                let path = path.clone();
                self.sync_path(path)
            }
            _ => Ok(0),
        }
    }

    /// Blocks the thread until [`machine::Input::Synced`] delivers the result.
    pub fn sync_path(&mut self, path: String) -> CallResult {
        self.save_mapping(&path)?;
        let length = self.contents().file_len(&path);
        let ticket = if length.is_some() {
            self.cx.disk().sync(&path)
        } else if self.contents().is_dir(&path) {
            self.cx.disk().sync_dir(&path)
        } else {
            return Ok(0);
        };
        self.state.syncs.insert(ticket, Activity::Synced { path, length: length.unwrap_or(0) });
        Err(CallError::Blocked(Wait::Disk(ticket)))
    }
}

/// Copies `bytes`, truncated or padded with zeros.
pub fn resized(bytes: &[u8], length: u64) -> Vec<u8> {
    let mut copy = bytes.to_vec();
    copy.resize(length as usize, 0);
    copy
}
