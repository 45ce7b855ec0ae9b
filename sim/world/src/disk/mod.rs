//! A node's simulated disk: the page cache that calls operate on, and the state that survives a
//! power loss.
//!
//! File contents are stored once, with an undo log of the changes that are not yet durable
//! ([`file`]). The directory tree is stored twice, cached and durable, along with the pending
//! operations ([`directory`]). A sync covers the changes made before it was *requested*, and takes
//! effect when it completes. A power loss keeps a random prefix of each file's unsynced changes,
//! and a random prefix of the disk's unsynced directory operations.
//!
//! Reads and syncs take time ([`Hardware`]). Writes only change the page cache.
//!
//! As on ext4, where directory operations share one journal, any completed sync makes all earlier
//! directory operations durable. The `LoseRenames` fault changes this: syncing a file then only
//! persists the file's own creation and the directories created so far. Renames and removals need a
//! sync of their directory, and a power loss before that reverts them. For a guest, an operation
//! that becomes durable takes the earlier ones on, above or below its path with it.

mod chunked_bytes;
mod compression;
mod directory;
mod file;
mod power_loss;
mod slow_disk;
mod space;
mod write_back;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use machine::{
    DiskAccess, DiskError, Input, Rng, RngKey, SortedMap, Ticket, parent_dir, path_below,
};

pub(crate) use self::chunked_bytes::RecentChunks;
use self::directory::{Directory, DirectoryOp};
use self::file::File;
pub use self::power_loss::RevertedFile;
use self::slow_disk::SlowDisk;
use self::space::Space;
use self::write_back::WriteBack;
use crate::event_queue::{Cause, Queue, QueuedEvent};
use crate::fault::DiskFault;
use crate::hardware::Hardware;

/// Identifies a file independently of its name.
type FileId = u64;

/// A read returns `WouldBlock` only if the disk is busy for longer than this, in µs. A process that
/// reads a large file in small pieces therefore does not block on each piece.
const READ_AHEAD_MICROS: u64 = 1_000;
/// The equivalent threshold for unstored (size-only) transfers, so that disk and network transfers
/// overlap.
const UNSTORED_BACKLOG_MICROS: u64 = 50_000;

/// One disk of a node. It outlives the node's processes.
pub(crate) struct SimDisk {
    node: u32,
    /// Identifies the disk within its node.
    number: u32,
    files: SortedMap<FileId, Box<File>>,
    /// Shared by all disks in the simulation.
    pub(crate) recent_chunks: RecentChunks,
    last_read: RefCell<LastRead>,
    /// Files not accessed since power-on, whose content is therefore not in the page cache.
    uncached: BTreeSet<FileId>,
    directory: Directory,
    /// The sequence number of the last change. A sync covers all changes up to the value at the
    /// time of its request.
    last_change: u64,
    next_file: FileId,
    write_back: WriteBack,
    /// Changes up to this sequence number are durable, even if [`File::commit`] has not been called
    /// for them yet.
    written_back: u64,
    sync_latency_min: u64,
    sync_latency_max: u64,
    hardware: Hardware,
    /// The time at which all requested transfers complete.
    busy_until: u64,
    /// The read position in each file that existed when the process started, or `None` if the
    /// process has not opened the file yet.
    unread: BTreeMap<FileId, Option<u64>>,
    slow: Option<SlowDisk>,
    is_stalled: bool,
    space: Space,
    fail_writes: bool,
    fail_syncs: bool,
    lying_sync: bool,
    lose_renames: bool,
    torn_tail: bool,
    /// See [`crate::World::assume_worst_power_loss`].
    is_worst_case: bool,
    sync_requests: BTreeMap<u32, SyncRequest>,
    last_request: u32,
    latency_rng: Rng,
    /// Determines which data is damaged by power loss and bit rot.
    pub(crate) damage_rng: Rng,
    /// The incarnation of the node's current or most recent process.
    incarnation: u64,
    last_ticket: u64,
    /// The current process's calls that returned `WouldBlock`, and the steps that made them.
    blocked: Vec<(Ticket, Cause)>,
    /// The files that power losses have changed, until an observer takes them.
    pub(crate) reverted: Vec<RevertedFile>,
}

/// The cached result of the last read. A partition's followers and consumers read the same records
/// in quick succession and share this copy.
#[derive(Default)]
struct LastRead {
    file: FileId,
    offset: u64,
    bytes: Bytes,
}

/// What a sync makes durable.
enum SyncTarget {
    File(FileId),
    Directory(Arc<str>),
    Missing,
    /// Not a sync: the process is waiting to retry a call, usually a read.
    Read,
}

/// A sync in progress. It continues even if the requesting process exits.
struct SyncRequest {
    ticket: Ticket,
    incarnation: u64,
    cause: Cause,
    target: SyncTarget,
    covers_up_to: u64,
    /// The sync fell due during a stall and completes once the stall ends.
    is_stalled: bool,
}

impl SimDisk {
    pub(crate) fn new(seed: u64, node: u32, name: &str) -> Self {
        let rng = |purpose| Rng::for_key(seed, name, 0, RngKey { component: 0, purpose });
        Self {
            node,
            number: 0,
            files: SortedMap::new(),
            recent_chunks: RecentChunks::default(),
            last_read: RefCell::default(),
            uncached: BTreeSet::new(),
            directory: Directory::default(),
            last_change: 0,
            next_file: 0,
            write_back: WriteBack::default(),
            written_back: 0,
            sync_latency_min: 1_000,
            sync_latency_max: 4_000,
            hardware: Hardware::default(),
            busy_until: 0,
            unread: BTreeMap::new(),
            slow: None,
            is_stalled: false,
            space: Space::default(),
            fail_writes: false,
            fail_syncs: false,
            lying_sync: false,
            lose_renames: false,
            torn_tail: false,
            is_worst_case: false,
            sync_requests: BTreeMap::new(),
            last_request: 0,
            latency_rng: rng("disk latency"),
            damage_rng: rng("disk damage"),
            incarnation: 0,
            last_ticket: 0,
            blocked: Vec::new(),
            reverted: Vec::new(),
        }
    }

    /// Another disk of the same node, speed and size, which is empty and has no faults.
    pub(crate) fn sibling(&self, seed: u64, name: &str, number: u32) -> Self {
        let mut disk = Self::new(seed, self.node, name);
        disk.number = number;
        disk.hardware = self.hardware;
        disk.recent_chunks = self.recent_chunks.clone();
        disk.space.size = self.space.size;
        disk
    }

    /// Creates a durable directory, regardless of faults.
    pub(crate) fn create_mount_point(&mut self, directory: &str) {
        let number = self.next_change();
        self.directory.create_dir(number, directory);
        self.commit_directory(number, |op| {
            matches!(op, DirectoryOp::MakeDir { path } if path_below(directory, path).is_some())
        });
    }

    pub(crate) fn start_process(&mut self, incarnation: u64) {
        self.incarnation = incarnation;
        // Tickets are unique across the disks of a node.
        self.last_ticket = u64::from(self.number) << 48;
        if self.hardware.disk_speed != 0 {
            self.unread = self.files.keys().map(|id| (*id, None)).collect();
        }
    }

    pub(crate) fn set_hardware(&mut self, hardware: Hardware) {
        self.hardware = hardware;
    }

    /// Queues a transfer of `bytes` bytes and returns its completion time.
    fn transfer(&mut self, bytes: u64, now: u64) -> u64 {
        let micros = bytes.saturating_mul(1_000_000).checked_div(self.hardware.disk_speed);
        self.busy_until = self.busy_until.max(now) + micros.unwrap_or(0);
        self.busy_until
    }

    pub(crate) fn end_process(&mut self) {
        self.blocked.clear();
    }

    /// Whether the disk accepts writes, responds within 10 ms and completes syncs within a second.
    pub(crate) fn is_healthy(&self) -> bool {
        let has_space = self.space.is_sufficient();
        let is_fast = self.slow.as_ref().is_none_or(|slow| slow.settings().2.as_micros() <= 10_000);
        self.works() && self.sync_latency_max <= 1_000_000 && has_space && is_fast
    }

    pub(crate) fn works(&self) -> bool {
        !self.is_stalled && !self.fail_writes && !self.fail_syncs
    }

    fn ensure_writable(&self) -> Result<(), DiskError> {
        if self.fail_writes { Err(DiskError::Io) } else { Ok(()) }
    }

    pub(crate) fn is_full(&self) -> bool {
        self.space.is_exhausted()
    }

    pub(crate) fn is_stalled(&self) -> bool {
        self.is_stalled
    }

    pub(crate) fn set_size(&mut self, size: u64) {
        self.space.size = Some(size);
    }

    /// Makes directory operations durable, and deletes files that have no links left.
    fn commit_directory(&mut self, covers_up_to: u64, chosen: impl Fn(&DirectoryOp) -> bool) {
        let numbers = (self.is_worst_case && self.lose_renames)
            .then(|| self.directory.with_predecessors(covers_up_to, &chosen));
        let is_committed = |number, op: &DirectoryOp| match &numbers {
            Some(numbers) => numbers.contains(&number),
            None => chosen(op),
        };
        for file in self.directory.commit(covers_up_to, is_committed) {
            if !self.directory.is_linked(file) {
                self.files.remove(&file);
                self.uncached.remove(&file);
            }
        }
    }

    /// Models the kernel's write-back of old changes. Called on every access. Nothing becomes
    /// durable on a device that is failing, stalled or ignoring syncs.
    #[inline]
    pub(crate) fn write_back(&mut self, now_micros: u64) {
        let is_time = self.write_back.check(now_micros, self.last_change);
        if is_time && self.works() && !self.lying_sync {
            self.write_back_expired();
        }
    }

    #[cold]
    fn write_back_expired(&mut self) {
        let Some(covers) = self.write_back.take_expired() else { return };
        self.written_back = covers;
        let strict = self.lose_renames;
        self.commit_directory(covers, |op| {
            !strict || !matches!(op, DirectoryOp::Rename { .. } | DirectoryOp::Remove { .. })
        });
    }

    fn next_change(&mut self) -> u64 {
        self.last_change += 1;
        self.last_change
    }

    /// Prepares to modify a file. Returns the change's sequence number and the file.
    #[inline(always)]
    fn begin_change(&mut self, id: FileId) -> (u64, &mut File) {
        let number = self.next_change();
        let file = self.files.get_mut(&id).expect("every directory entry refers to a file");
        file.commit(self.written_back);
        (number, file)
    }

    fn find(&self, path: &str) -> Result<FileId, DiskError> {
        self.directory.find(path).ok_or(DiskError::NotFound)
    }
}

/// The disk calls that machines make. Each starts with [`SimDisk::access`] or
/// [`SimDisk::access_cached`].
impl SimDisk {
    /// Returns `WouldBlock` with a new ticket while the disk is stalled.
    #[inline]
    pub(crate) fn access(&mut self, queue: &Queue) -> Result<(), DiskError> {
        self.write_back(queue.now());
        if !self.is_stalled {
            return Ok(());
        }
        let ticket = self.next_ticket();
        self.blocked.push((ticket, queue.step));
        Err(DiskError::WouldBlock(ticket))
    }

    /// Reading a file needs the disk only if its content is not in the page cache.
    #[inline]
    pub(crate) fn access_cached(&mut self, path: &str, queue: &Queue) -> Result<(), DiskError> {
        if self.is_stalled && self.is_cached(path) {
            return Ok(());
        }
        self.access(queue)?;
        if !self.uncached.is_empty()
            && let Some(id) = self.directory.find(path)
        {
            self.uncached.remove(&id);
        }
        Ok(())
    }

    /// Loads part of a file if this process has not read it yet. Returns `WouldBlock` with a new
    /// ticket while the disk is busy.
    pub(crate) fn load(
        &mut self,
        path: &str,
        offset: u64,
        length: usize,
        queue: &mut Queue,
    ) -> Result<(), DiskError> {
        if self.unread.is_empty() || self.is_stalled {
            return Ok(());
        }
        let Some(id) = self.directory.find(path) else { return Ok(()) };
        let Some(read) = self.unread.get_mut(&id) else { return Ok(()) };
        let len = self.files[&id].len();
        let end = offset.saturating_add(length as u64).min(len);
        let bytes = end.saturating_sub(read.unwrap_or(0).max(offset));
        let is_open = read.is_some();
        if is_open && bytes == 0 {
            return Ok(());
        }
        *read = Some(end.max(read.unwrap_or(0)));
        if end == len {
            self.unread.remove(&id);
        }
        if !is_open {
            self.busy_until =
                self.busy_until.max(queue.now()) + self.hardware.file_open_time.as_micros();
        }
        let ready_at = self.transfer(bytes, queue.now());
        if ready_at <= queue.now() + READ_AHEAD_MICROS {
            return Ok(());
        }
        self.block_until(ready_at, queue)
    }

    /// Returns `WouldBlock` with a new ticket until a slow disk responds.
    #[inline(always)]
    pub(crate) fn wait_if_slow(
        &mut self,
        access: DiskAccess,
        queue: &mut Queue,
    ) -> Result<(), DiskError> {
        match self.slow.as_mut().and_then(|slow| slow.blocked_until(access, queue.now())) {
            Some(ready_at) => self.block_until(ready_at, queue),
            None => Ok(()),
        }
    }

    pub(crate) fn transfer_unstored(
        &mut self,
        access: DiskAccess,
        count: u64,
        queue: &mut Queue,
    ) -> Result<(), DiskError> {
        self.access(queue)?;
        if self.busy_until > queue.now() + UNSTORED_BACKLOG_MICROS {
            return self.block_until(self.busy_until, queue);
        }
        self.wait_if_slow(access, queue)?;
        self.transfer(count, queue.now());
        Ok(())
    }

    pub(crate) fn allocate_unstored(&mut self, path: &str, count: u64) -> Result<(), DiskError> {
        let id = self.find(path)?;
        let file = self.files.get_mut(&id).expect("every directory entry refers to a file");
        self.space.reserve(count.saturating_sub(file.unstored))?;
        self.space.release(file.unstored.saturating_sub(count));
        file.unstored = count;
        Ok(())
    }

    #[cold]
    fn block_until(&mut self, ready_at: u64, queue: &mut Queue) -> Result<(), DiskError> {
        let ticket = self.next_ticket();
        let request = self.add_request(ticket, SyncTarget::Read, queue);
        queue.push(ready_at, self.completion_of(request));
        Err(DiskError::WouldBlock(ticket))
    }

    /// A missing file counts as uncached, because the kernel has to read the directory.
    fn is_cached(&self, path: &str) -> bool {
        self.directory.find(path).is_some_and(|id| !self.uncached.contains(&id))
    }

    fn next_ticket(&mut self) -> Ticket {
        self.last_ticket += 1;
        Ticket(self.last_ticket)
    }

    pub(crate) fn create_dir(&mut self, path: &str) -> Result<(), DiskError> {
        self.ensure_writable()?;
        let number = self.next_change();
        self.directory.create_dir(number, path);
        Ok(())
    }

    pub(crate) fn list(&self, path: &str) -> Result<Vec<String>, DiskError> {
        self.directory.list(path).ok_or(DiskError::NotFound)
    }

    pub(crate) fn len(&self, path: &str) -> Result<u64, DiskError> {
        Ok(self.files[&self.find(path)?].len())
    }

    /// Appends to a file and returns its previous length.
    pub(crate) fn append(&mut self, path: &str, bytes: &[u8]) -> Result<u64, DiskError> {
        self.ensure_writable()?;
        let found = self.directory.find(path);
        if found.is_none() && !self.directory.has_dir(parent_dir(path)) {
            return Err(DiskError::NotFound);
        }
        self.space.reserve(bytes.len() as u64)?;
        let id = found.unwrap_or_else(|| {
            self.next_file += 1;
            let file = self.next_file;
            let number = self.next_change();
            self.files.insert(file, Box::new(File::new(self.recent_chunks.clone())));
            self.directory.change(number, DirectoryOp::Create { path: path.into(), file });
            file
        });
        let (number, file) = self.begin_change(id);
        let before = file.len();
        file.append(number, bytes);
        Ok(before)
    }

    pub(crate) fn write(&mut self, path: &str, offset: u64, bytes: &[u8]) -> Result<(), DiskError> {
        self.ensure_writable()?;
        let id = self.find(path)?;
        let len = self.files[&id].len();
        if offset > len {
            return Err(DiskError::Io);
        }
        self.space.reserve((offset + bytes.len() as u64).saturating_sub(len))?;
        self.forget_last_read();
        let (number, file) = self.begin_change(id);
        file.write(number, offset as usize, bytes);
        Ok(())
    }

    pub(crate) fn read(&self, path: &str, offset: u64, length: usize) -> Result<Bytes, DiskError> {
        let id = self.find(path)?;
        let mut last = self.last_read.borrow_mut();
        let end = offset.saturating_add(length as u64);
        let last_end = last.offset + last.bytes.len() as u64;
        if last.file == id && last.offset <= offset && offset < end && end <= last_end {
            let range = (offset - last.offset) as usize..(end - last.offset) as usize;
            return Ok(last.bytes.slice(range));
        }
        *last = LastRead { file: id, offset, bytes: self.files[&id].read(offset, length) };
        Ok(last.bytes.clone())
    }

    /// Invalidates the read cache. Called when bytes that may have been read are modified.
    fn forget_last_read(&mut self) {
        *self.last_read.get_mut() = LastRead::default();
    }

    /// Truncates a file and returns its new length.
    pub(crate) fn truncate(&mut self, path: &str, length: u64) -> Result<u64, DiskError> {
        self.ensure_writable()?;
        let id = self.find(path)?;
        self.forget_last_read();
        let (number, file) = self.begin_change(id);
        let cut = file.len().saturating_sub(length);
        if cut > 0 {
            file.truncate(number, length as usize);
        }
        let len = file.len();
        self.space.release(cut);
        Ok(len)
    }

    pub(crate) fn rename(&mut self, from: &str, to: &str) -> Result<(), DiskError> {
        self.ensure_writable()?;
        let file = self.find(from)?;
        if !self.directory.has_dir(parent_dir(to)) {
            return Err(DiskError::NotFound);
        }
        if from != to {
            self.space
                .release(self.find(to).map_or(0, |replaced| self.files[&replaced].occupied()));
            let number = self.next_change();
            let op = DirectoryOp::Rename { from: from.into(), to: to.into(), file };
            self.directory.change(number, op);
        }
        Ok(())
    }

    pub(crate) fn remove(&mut self, path: &str) -> Result<(), DiskError> {
        self.ensure_writable()?;
        let file = self.find(path)?;
        self.space.release(self.files[&file].occupied());
        let number = self.next_change();
        self.directory.change(number, DirectoryOp::Remove { path: path.into(), file });
        Ok(())
    }

    pub(crate) fn rename_dir(&mut self, from: &str, to: &str) -> Result<(), DiskError> {
        self.ensure_writable()?;
        if !self.directory.has_dir(from) || !self.directory.has_dir(parent_dir(to)) {
            return Err(DiskError::NotFound);
        }
        if self.directory.has_dir(to) || self.find(to).is_ok() {
            return Err(DiskError::Io);
        }
        let number = self.next_change();
        self.directory.change(number, DirectoryOp::RenameDir { from: from.into(), to: to.into() });
        Ok(())
    }

    pub(crate) fn remove_dir(&mut self, path: &str) -> Result<(), DiskError> {
        self.ensure_writable()?;
        if !self.list(path)?.is_empty() {
            return Err(DiskError::Io);
        }
        let number = self.next_change();
        self.directory.change(number, DirectoryOp::RemoveDir { path: path.into() });
        Ok(())
    }

    /// Requests a sync of a file or directory.
    pub(crate) fn sync(&mut self, path: &str, is_dir: bool, queue: &mut Queue) -> Ticket {
        let ticket = self.next_ticket();
        let target = if !is_dir {
            self.directory.find(path).map_or(SyncTarget::Missing, SyncTarget::File)
        } else if self.directory.has_dir(path) {
            SyncTarget::Directory(path.into())
        } else {
            SyncTarget::Missing
        };
        let request = self.add_request(ticket, target, queue);
        if !self.is_stalled {
            self.schedule_sync(request, queue);
        }
        ticket
    }

    fn add_request(&mut self, ticket: Ticket, target: SyncTarget, queue: &Queue) -> u32 {
        let request = SyncRequest {
            ticket,
            incarnation: self.incarnation,
            cause: queue.step,
            target,
            covers_up_to: self.last_change,
            is_stalled: self.is_stalled,
        };
        self.last_request += 1;
        self.sync_requests.insert(self.last_request, request);
        self.last_request
    }
}

/// Syncs in progress.
impl SimDisk {
    fn completion_of(&self, request: u32) -> QueuedEvent {
        QueuedEvent::SyncDone { node: self.node, disk: self.number, request }
    }

    fn schedule_sync(&mut self, request: u32, queue: &mut Queue) {
        let latency = self.latency_rng.between(self.sync_latency_min, self.sync_latency_max);
        let written_at = match self.sync_requests[&request].target {
            SyncTarget::File(id) if self.hardware.disk_speed != 0 => {
                let file = self.files.get(&id);
                let dirty = file.map_or(0, |file| file.len() - file.durable_len(self.written_back));
                self.transfer(dirty, queue.now())
            }
            _ => queue.now(),
        };
        let delay = self.slow.as_ref().map_or(0, |slow| slow.latency_of(DiskAccess::Write));
        queue.push(written_at + latency + delay, self.completion_of(request));
    }

    /// Completes a sync unless the disk is stalled. If the requesting process is still running,
    /// returns the input to deliver and the step that requested the sync.
    pub(crate) fn sync_done(&mut self, id: u32) -> Option<(Input, Cause)> {
        if self.is_stalled {
            self.sync_requests.get_mut(&id)?.is_stalled = true;
            return None;
        }
        let request = self.sync_requests.remove(&id)?;
        let input = match request.target {
            SyncTarget::Read => Input::DiskReady { ticket: request.ticket },
            _ => Input::Synced { ticket: request.ticket, result: self.complete_sync(&request) },
        };
        (request.incarnation == self.incarnation).then_some((input, request.cause))
    }

    fn complete_sync(&mut self, request: &SyncRequest) -> Result<(), DiskError> {
        if self.fail_syncs {
            return Err(DiskError::Io);
        }
        if self.lying_sync {
            return Ok(());
        }
        let strict = self.lose_renames;
        let covers = request.covers_up_to;
        match &request.target {
            SyncTarget::Missing => return Err(DiskError::NotFound),
            SyncTarget::Read => {}
            SyncTarget::File(id) => {
                if let Some(file) = self.files.get_mut(id) {
                    file.commit(covers);
                }
                self.commit_directory(covers, |op| match op {
                    DirectoryOp::Create { file, .. } => !strict || file == id,
                    DirectoryOp::MakeDir { .. }
                    | DirectoryOp::RenameDir { .. }
                    | DirectoryOp::RemoveDir { .. } => true,
                    DirectoryOp::Rename { .. } | DirectoryOp::Remove { .. } => !strict,
                });
            }
            SyncTarget::Directory(dir) => {
                self.commit_directory(covers, |op| !strict || op.is_in(dir));
            }
        }
        Ok(())
    }
}

/// Faults.
impl SimDisk {
    /// Applies a fault. If it ends a stall, returns the blocked calls that can now be retried.
    pub(crate) fn apply(&mut self, fault: &DiskFault, queue: &mut Queue) -> Vec<(Ticket, Cause)> {
        match fault {
            DiskFault::SyncLatency { low, high } => {
                self.sync_latency_min = low.as_micros();
                self.sync_latency_max = high.as_micros().max(self.sync_latency_min);
            }
            DiskFault::Slow { reads, writes, latency } => {
                self.slow = Some(SlowDisk::new(*reads, *writes, *latency));
            }
            DiskFault::Stall => self.is_stalled = true,
            DiskFault::Resume => {
                self.is_stalled = false;
                let mut stalled = Vec::new();
                for (id, request) in &mut self.sync_requests {
                    stalled.extend(std::mem::take(&mut request.is_stalled).then_some(*id));
                }
                stalled.into_iter().for_each(|request| self.schedule_sync(request, queue));
                return std::mem::take(&mut self.blocked);
            }
            DiskFault::Full { free_bytes } => self.space.left_by_fault = Some(*free_bytes),
            DiskFault::FreeSpace => self.space.left_by_fault = None,
            DiskFault::Resize { size } => self.set_size(*size),
            DiskFault::FailWrites => self.fail_writes = true,
            DiskFault::FailSyncs => self.fail_syncs = true,
            DiskFault::Repair => {
                self.fail_writes = false;
                self.fail_syncs = false;
                if self.slow.take().is_some() {
                    // Complete pending requests now. Their originally scheduled events will find no
                    // request.
                    for &request in self.sync_requests.keys() {
                        queue.push(queue.now(), self.completion_of(request));
                    }
                }
            }
            DiskFault::BitRot { path_contains } => self.flip_random_bit(path_contains),
            DiskFault::LyingSync(on) => self.lying_sync = *on,
            DiskFault::LoseRenames(on) => {
                // Renames that are due for write-back are already durable, even on an idle disk.
                self.write_back(queue.now());
                self.lose_renames = *on;
            }
            DiskFault::TornTail(on) => self.torn_tail = *on,
        }
        Vec::new()
    }

    /// Flips one random bit, both in the cache and on the device.
    fn flip_random_bit(&mut self, path_contains: &str) {
        self.forget_last_read();
        let found = self.directory.files().filter(|(path, _)| path.contains(path_contains));
        let found: Vec<FileId> =
            found.map(|(_, id)| id).filter(|id| self.files[id].len() > 0).collect();
        if let Some(id) = self.damage_rng.choose(&found) {
            let file = self.files.get_mut(id).expect("every directory entry refers to a file");
            file.flip(self.damage_rng.below(file.len() * 8));
        }
    }

    pub(crate) fn wipe(&mut self) {
        self.files.clear();
        self.space.clear();
        self.uncached.clear();
        self.directory = Directory::default();
        self.sync_requests.clear();
    }
}

/// Read-only queries for observers.
impl SimDisk {
    /// Whether [`Self::apply`] would change anything.
    pub(crate) fn would_change(&self, fault: &DiskFault) -> bool {
        match fault {
            DiskFault::SyncLatency { low, high } => {
                (self.sync_latency_min, self.sync_latency_max)
                    != (low.as_micros(), high.as_micros())
            }
            DiskFault::Slow { reads, writes, latency } => {
                self.slow.as_ref().is_none_or(|slow| slow.settings() != (*reads, *writes, *latency))
            }
            DiskFault::Stall => !self.is_stalled,
            DiskFault::Resume => self.is_stalled,
            DiskFault::Full { free_bytes } => self.space.left_by_fault != Some(*free_bytes),
            DiskFault::FreeSpace => self.space.left_by_fault.is_some(),
            DiskFault::Resize { size } => self.space.size != Some(*size),
            DiskFault::FailWrites => !self.fail_writes,
            DiskFault::FailSyncs => !self.fail_syncs,
            DiskFault::Repair => self.fail_writes || self.fail_syncs || self.slow.is_some(),
            DiskFault::BitRot { path_contains } => {
                self.files().any(|(path, len)| len > 0 && path.contains(path_contains))
            }
            DiskFault::LyingSync(on) => self.lying_sync != *on,
            DiskFault::LoseRenames(on) => self.lose_renames != *on,
            DiskFault::TornTail(on) => self.torn_tail != *on,
        }
    }

    pub(crate) fn is_dir(&self, path: &str) -> bool {
        self.directory.has_dir(path)
    }

    /// The length of the file's prefix that is guaranteed to survive power loss.
    pub(crate) fn durable_len(&self, path: &str) -> Option<u64> {
        let id = self.directory.find(path)?;
        self.directory.is_durable(path, id).then(|| self.files[&id].durable_len(self.written_back))
    }

    /// Whether power loss could shorten this file. False if there is no such file.
    pub(crate) fn has_unsynced_data(&self, path: &str) -> bool {
        let Some(id) = self.directory.find(path) else { return false };
        self.durable_len(path).is_none_or(|durable| durable < self.files[&id].len())
    }

    /// All files and their lengths, ordered by path.
    pub(crate) fn files(&self) -> impl Iterator<Item = (&str, u64)> {
        self.directory.files().map(|(path, id)| (path, self.files[&id].len()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_used_since_power_on_are_cached() {
        let mut disk = SimDisk::new(1, 0, "a");
        disk.create_dir("/d").expect("the disk has free space");
        disk.append("/d/log", b"some").expect("the disk has free space");
        assert!(disk.is_cached("/d/log") && !disk.is_cached("/d/none"));
        (1..=60).for_each(|second| disk.write_back(second * 1_000_000));
        disk.power_loss(60_000_000);
        assert_eq!(disk.len("/d/log"), Ok(4), "the kernel had written it back");
        assert!(!disk.is_cached("/d/log"));
        disk.access_cached("/d/log", &Queue::default()).expect("the disk works");
        assert!(disk.is_cached("/d/log"));
    }

    #[test]
    fn unstored_bytes_occupy_space_until_their_file_is_removed() {
        let mut disk = SimDisk::new(1, 0, "a");
        disk.set_size(10_000_000);
        disk.append("/old", b"12345678").expect("the disk is empty");
        assert_eq!(disk.allocate_unstored("/old", 9_999_990), Ok(()));
        assert!(disk.is_healthy(), "no write has failed yet");
        assert_eq!(disk.append("/new", b"123"), Err(DiskError::NoSpace));
        assert_eq!(disk.append("/new", b"12"), Ok(0));
        disk.rename("/old", "/old.deleted").expect("renaming needs no space");
        assert!(disk.is_full() && !disk.is_healthy());
        disk.remove("/old.deleted").expect("the file exists");
        assert!(!disk.is_full());
        assert_eq!(disk.allocate_unstored("/new", 9_999_998), Ok(()));
        assert_eq!(disk.allocate_unstored("/new", 9_999_999), Err(DiskError::NoSpace));
    }

    #[test]
    fn a_new_process_reads_at_the_speed_of_the_disk() {
        let mut disk = SimDisk::new(1, 0, "a");
        let mut queue = Queue::default();
        let file_open_time = machine::Duration::from_millis(1);
        disk.set_hardware(Hardware {
            disk_speed: 200_000_000,
            file_open_time,
            ..Hardware::default()
        });
        disk.create_dir("/d").expect("the disk has free space");
        disk.append("/d/log", &vec![0; 20_000_000]).expect("the disk has free space");
        let mut read = |disk: &mut SimDisk| {
            for part in 0..20 {
                while disk.load("/d/log", part * 1_000_000, 1_000_000, &mut queue).is_err() {
                    let due = queue.pop(u64::MAX);
                    let Some(QueuedEvent::SyncDone { request, .. }) = due else {
                        panic!("expected the read to complete")
                    };
                    assert!(matches!(disk.sync_done(request), Some((Input::DiskReady { .. }, _))));
                }
            }
            queue.now()
        };
        assert_eq!(read(&mut disk), 0, "the process has written the file itself");
        disk.start_process(2);
        assert_eq!(read(&mut disk), 101_000);
        assert_eq!(read(&mut disk), 101_000, "only the first read takes time");
    }
}
