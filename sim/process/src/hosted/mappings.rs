//! Memory-mapped files on the simulated disk, such as Kafka's indexes.
//!
//! A mapping is private memory, which is saved when the file is synced, resized, unmapped or
//! mapped again. This differs from Linux in three ways: a process that ends loses its unsaved
//! changes, only the newest mapping of a file is saved, and a sparse file must be filled from the
//! start. Kafka's indexes are append-only, and are rebuilt after an unclean shutdown.

use std::os::fd::AsRawFd;

use nix::libc;

use super::descriptors::{Fd, OpenFile, Storage};
use super::kernel::{CallError, CallResult, Kernel, Mapping};

const PAGE_BYTES: u64 = 4_096;

impl Kernel<'_, '_> {
    /// See [`preload::protocol::RequestKind::RealFile`].
    pub fn real_descriptor(&mut self, fd: Fd) -> i64 {
        match self.state.descriptors.file(fd) {
            Ok(OpenFile { storage: Storage::Mounted(file), .. }) => file.as_raw_fd().into(),
            _ => -1,
        }
    }

    /// Fills the memory that the process has allocated for an `mmap` with these arguments.
    pub fn map(
        &mut self,
        [address, length, protection, flags, fd, offset]: [i64; 6],
    ) -> CallResult {
        let OpenFile { path, storage, .. } = self.state.descriptors.file(fd as Fd)?.clone();
        let length = length as u64;
        let is_on_disk = matches!(storage, Storage::Disk);
        let mut filled = length.next_multiple_of(PAGE_BYTES);
        if is_on_disk {
            self.save_mapping(&path)?;
            filled = filled.min(self.stored_length(&path));
        }
        let bytes = self.read_file(fd as Fd, Some(offset as u64), filled as usize)?;
        self.memory.write(address, &bytes)?;
        let is_shared = flags as i32 & libc::MAP_SHARED != 0;
        if is_on_disk && is_shared && protection as i32 & libc::PROT_WRITE != 0 {
            if offset != 0 {
                return Err(CallError::Unsupported(format!("maps a part of `{path}` for writing")));
            }
            self.state.mappings.retain(|mapping| mapping.path != path);
            self.state.mappings.push(Mapping { path, address, length });
        }
        Ok(address)
    }

    fn mapped_at(&self, address: i64) -> Option<String> {
        let contains = |mapping: &&Mapping| {
            (mapping.address..mapping.address + mapping.length as i64).contains(&address)
        };
        self.state.mappings.iter().find(contains).map(|mapping| mapping.path.clone())
    }

    pub fn sync_mapping(&mut self, address: i64) -> CallResult {
        self.mapped_at(address).map_or(Ok(0), |path| self.sync_path(path))
    }

    pub fn unmap(&mut self, address: i64) -> CallResult {
        if let Some(path) = self.mapped_at(address) {
            // As on Linux, `munmap` does not report write errors.
            if let Err(blocked @ CallError::Blocked(_)) = self.save_mapping(&path) {
                return Err(blocked);
            }
            self.state.mappings.retain(|mapping| mapping.path != path);
        }
        Ok(0)
    }

    /// Writes the changes in a file's mapping, if it has one, to the page cache.
    pub fn save_mapping(&mut self, path: &str) -> CallResult<()> {
        let mapping = self.state.mappings.iter().find(|mapping| mapping.path == path);
        let Some(&Mapping { address, length, .. }) = mapping else { return Ok(()) };
        let length = length.min(self.file_length(path, &Storage::Disk)) as usize;
        let old = self.contents().bytes(path, 0, length).unwrap_or_default();
        let mut new = self.memory.read(address, old.len())?;
        loop {
            let count = (length - new.len()).min(PAGE_BYTES as usize);
            let page = self.memory.read(address + new.len() as i64, count)?;
            let Some(last) = page.iter().rposition(|byte| *byte != 0) else { break };
            new.extend(&page[..=last]);
        }
        let unchanged = old.iter().zip(&new).take_while(|(old, new)| old == new).count();
        if unchanged == new.len() {
            return Ok(());
        }
        self.write_to_disk(path.to_owned(), unchanged as u64, new.split_off(unchanged).into())
    }
}
