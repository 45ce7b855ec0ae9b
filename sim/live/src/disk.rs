//! The disk of a live node: ordinary file operations under one directory, with syncs on background
//! threads.
//!
//! Paths that contain `..` are rejected. Calls take effect immediately in the operating system's
//! page cache. Writes return [`DiskError::WouldBlock`] only on a slow disk, and succeed when
//! retried.

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};
use std::path::{Component, Path, PathBuf};

use bytes::Bytes;
use machine::{Disk, DiskError, Input, Ticket};
use tokio::sync::mpsc::Sender;
use tokio::task::{spawn_blocking, spawn_local};

use super::faults::FaultReceiver;
use super::file_handles;

pub(super) struct LiveDisk {
    root: PathBuf,
    inbox: Sender<Input>,
    last_ticket: u64,
    faults: FaultReceiver,
    /// Whether the machine may be retrying calls that blocked on a slow disk.
    has_waited: bool,
    /// Whether writes block during the current input.
    is_slow: bool,
}

impl LiveDisk {
    /// Creates a disk rooted at `root`. Sync completions are sent to `inbox`.
    pub(super) fn new(root: PathBuf, inbox: Sender<Input>, faults: FaultReceiver) -> Self {
        Self { root, inbox, last_ticket: 0, faults, has_waited: false, is_slow: false }
    }

    /// Tracks whether this input may retry blocked calls. Machines retry either when the disk
    /// responds or in a wake-up that follows.
    pub(super) fn begin_input(&mut self, input: &Input) {
        self.has_waited = match input {
            Input::DiskReady { .. } | Input::Synced { .. } => true,
            Input::Woke => self.has_waited,
            _ => false,
        };
        self.is_slow = !self.has_waited && !self.faults.get().disk_delay.is_zero();
    }

    fn next_ticket(&mut self) -> Ticket {
        self.last_ticket += 1;
        Ticket(self.last_ticket)
    }

    /// Sends the machine the input that `answer` resolves to, with an added delay if the disk is
    /// slow.
    fn spawn_answer(&self, answer: impl Future<Output = Input> + 'static) {
        let inbox = self.inbox.clone();
        let faults = self.faults.clone();
        let delay = self.faults.get().disk_delay;
        spawn_local(async move {
            let input = answer.await;
            if !delay.is_zero() {
                let healed = faults.wait_while(|faults| faults.disk_delay >= delay);
                // Wait for the delay or until the fault is cleared, whichever comes first.
                let _ = tokio::time::timeout(delay, healed).await;
            }
            // The process may have ended.
            let _ = inbox.send(input).await;
        });
    }

    fn block_if_slow(&mut self) -> Result<(), DiskError> {
        if !self.is_slow {
            return Ok(());
        }
        let ticket = self.next_ticket();
        self.spawn_answer(async move { Input::DiskReady { ticket } });
        Err(DiskError::WouldBlock(ticket))
    }

    fn host_path(&self, path: &str) -> Result<PathBuf, DiskError> {
        let mut full = self.root.clone();
        for component in Path::new(path).components() {
            match component {
                Component::Normal(name) => full.push(name),
                Component::RootDir | Component::CurDir => {}
                Component::ParentDir | Component::Prefix(_) => return Err(DiskError::Io),
            }
        }
        Ok(full)
    }

    /// Opens the file now, so that a later rename or removal does not matter.
    fn spawn_sync(&mut self, path: &str, is_expected: fn(&fs::Metadata) -> bool) -> Ticket {
        let ticket = self.next_ticket();
        let opened = self.host_path(path).and_then(|full| {
            let file = File::open(full).map_err(disk_error)?;
            let metadata = file.metadata().map_err(disk_error)?;
            if is_expected(&metadata) { Ok(file) } else { Err(DiskError::NotFound) }
        });
        let sync = move || opened?.sync_all().map_err(disk_error);
        match file_handles::try_acquire() {
            Some(permit) => self.spawn_answer(async move {
                let result = spawn_blocking(sync).await.unwrap_or(Err(DiskError::Io));
                drop(permit);
                Input::Synced { ticket, result }
            }),
            // No file handle is available to keep the file open, so sync on the node's own thread.
            None => self.spawn_answer(std::future::ready(Input::Synced { ticket, result: sync() })),
        }
        ticket
    }

    fn open_existing(&self, path: &str) -> Result<File, DiskError> {
        let file = OpenOptions::new().read(true).write(true).open(self.host_path(path)?);
        file.map_err(disk_error)
    }
}

impl Disk for LiveDisk {
    fn create_dir(&mut self, path: &str) -> Result<(), DiskError> {
        self.block_if_slow()?;
        fs::create_dir_all(self.host_path(path)?).map_err(disk_error)
    }

    fn list(&mut self, path: &str) -> Result<Vec<String>, DiskError> {
        let mut names = Vec::new();
        for entry in fs::read_dir(self.host_path(path)?).map_err(disk_error)? {
            let name = entry.map_err(disk_error)?.file_name();
            names.push(name.to_string_lossy().into_owned());
        }
        names.sort();
        Ok(names)
    }

    fn len(&mut self, path: &str) -> Result<u64, DiskError> {
        let metadata = fs::metadata(self.host_path(path)?).map_err(disk_error)?;
        if metadata.is_file() { Ok(metadata.len()) } else { Err(DiskError::NotFound) }
    }

    fn append(&mut self, path: &str, bytes: &[u8]) -> Result<(), DiskError> {
        self.block_if_slow()?;
        let file = OpenOptions::new().append(true).create(true).open(self.host_path(path)?);
        file.map_err(disk_error)?.write_all(bytes).map_err(disk_error)
    }

    fn write(&mut self, path: &str, offset: u64, bytes: &[u8]) -> Result<(), DiskError> {
        self.block_if_slow()?;
        let mut file = self.open_existing(path)?;
        if offset > file.metadata().map_err(disk_error)?.len() {
            return Err(DiskError::Io);
        }
        file.seek(SeekFrom::Start(offset)).map_err(disk_error)?;
        file.write_all(bytes).map_err(disk_error)
    }

    fn read(&mut self, path: &str, offset: u64, length: usize) -> Result<Bytes, DiskError> {
        let mut file = File::open(self.host_path(path)?).map_err(disk_error)?;
        file.seek(SeekFrom::Start(offset)).map_err(disk_error)?;
        let mut bytes = Vec::new();
        file.take(length as u64).read_to_end(&mut bytes).map_err(disk_error)?;
        Ok(bytes.into())
    }

    fn truncate(&mut self, path: &str, length: u64) -> Result<(), DiskError> {
        self.block_if_slow()?;
        let file = self.open_existing(path)?;
        if length < file.metadata().map_err(disk_error)?.len() {
            file.set_len(length).map_err(disk_error)?;
        }
        Ok(())
    }

    fn rename(&mut self, from: &str, to: &str) -> Result<(), DiskError> {
        self.block_if_slow()?;
        fs::rename(self.host_path(from)?, self.host_path(to)?).map_err(disk_error)
    }

    fn remove(&mut self, path: &str) -> Result<(), DiskError> {
        self.block_if_slow()?;
        fs::remove_file(self.host_path(path)?).map_err(disk_error)
    }

    fn sync(&mut self, path: &str) -> Ticket {
        self.spawn_sync(path, fs::Metadata::is_file)
    }

    fn sync_dir(&mut self, path: &str) -> Ticket {
        self.spawn_sync(path, fs::Metadata::is_dir)
    }
}

fn disk_error(error: io::Error) -> DiskError {
    match error.kind() {
        ErrorKind::NotFound | ErrorKind::NotADirectory => DiskError::NotFound,
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => DiskError::NoSpace,
        _ => DiskError::Io,
    }
}
