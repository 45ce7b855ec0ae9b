//! The disk of a live node: ordinary file operations under one directory, with syncs on background
//! threads.
//!
//! Paths that contain `..` are rejected. Calls take effect immediately in the operating system's
//! page cache. Writes return [`DiskError::WouldBlock`] only on a slow disk, and succeed when
//! retried.
//!
//! Machines imitate how real servers react to disk errors, which includes deleting data. So after
//! the first I/O error, the disk rejects every call and the process ends. Its files stay as a crash
//! at that moment would have left them.

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};
use std::path::{Component, Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::{SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use machine::{Disk, DiskError, Input, Ticket, parent_dir};
use tokio::sync::mpsc::Sender;
use tokio::task::{spawn_blocking, spawn_local};

use super::faults::FaultReceiver;
use super::file_handles;

/// Where [`Disk::back_up`] saves its copies.
const BACKUP_DIRECTORY: &str = "/truncated";

/// An I/O error of the real file system.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiskFailure {
    /// The file or directory that could not be accessed.
    pub path: PathBuf,
    /// The operating system's message, such as `No space left on device (os error 28)`.
    pub cause: String,
    /// Whether the disk is full or a quota is exhausted.
    pub is_full: bool,
}

impl std::fmt::Display for DiskFailure {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "cannot access `{}`: {}", self.path.display(), self.cause)
    }
}

pub(super) struct LiveDisk {
    root: PathBuf,
    /// Shared with the threads that sync.
    failure: Arc<OnceLock<DiskFailure>>,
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
        let failure = Arc::default();
        Self { root, failure, inbox, last_ticket: 0, faults, has_waited: false, is_slow: false }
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

    /// The first I/O error of this process.
    pub(super) fn failure(&self) -> Option<&DiskFailure> {
        self.failure.get()
    }

    /// Runs an operation on the real file of `path`, unless the disk has failed.
    fn access<T>(
        &self,
        path: &str,
        operation: impl FnOnce(&Path) -> io::Result<T>,
    ) -> Result<T, DiskError> {
        if self.failure().is_some() {
            return Err(DiskError::Io);
        }
        let full = self.host_path(path)?;
        operation(&full).map_err(|error| record_failure(&self.failure, &full, &error))
    }

    /// Opens the file now, so that a later rename or removal does not matter.
    fn spawn_sync(&mut self, path: &str, is_expected: fn(&fs::Metadata) -> bool) -> Ticket {
        let ticket = self.next_ticket();
        let opened = self.access(path, |full| {
            let file = File::open(full)?;
            if !is_expected(&file.metadata()?) {
                return Err(ErrorKind::NotFound.into());
            }
            Ok((file, full.to_owned()))
        });
        let failure = self.failure.clone();
        let sync = move || {
            let (file, full) = opened?;
            file.sync_all().map_err(|error| record_failure(&failure, &full, &error))
        };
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

    /// Opens a file for writing, and returns its length too.
    fn open_existing(&self, path: &str) -> Result<(File, u64), DiskError> {
        self.access(path, |full| {
            let file = OpenOptions::new().write(true).open(full)?;
            let length = file.metadata()?.len();
            Ok((file, length))
        })
    }
}

impl Disk for LiveDisk {
    fn create_dir(&mut self, path: &str) -> Result<(), DiskError> {
        self.block_if_slow()?;
        self.access(path, |full| fs::create_dir_all(full))
    }

    fn list(&mut self, path: &str) -> Result<Vec<String>, DiskError> {
        self.access(path, |full| {
            let mut names = Vec::new();
            for entry in fs::read_dir(full)? {
                names.push(entry?.file_name().to_string_lossy().into_owned());
            }
            names.sort();
            Ok(names)
        })
    }

    fn len(&mut self, path: &str) -> Result<u64, DiskError> {
        let metadata = self.access(path, |full| fs::metadata(full))?;
        if metadata.is_file() { Ok(metadata.len()) } else { Err(DiskError::NotFound) }
    }

    fn append(&mut self, path: &str, bytes: &[u8]) -> Result<(), DiskError> {
        self.block_if_slow()?;
        self.access(path, |full| {
            OpenOptions::new().append(true).create(true).open(full)?.write_all(bytes)
        })
    }

    fn write(&mut self, path: &str, offset: u64, bytes: &[u8]) -> Result<(), DiskError> {
        self.block_if_slow()?;
        let (mut file, length) = self.open_existing(path)?;
        if offset > length {
            return Err(DiskError::Io);
        }
        self.access(path, |_| {
            file.seek(SeekFrom::Start(offset))?;
            file.write_all(bytes)
        })
    }

    fn read(&mut self, path: &str, offset: u64, length: usize) -> Result<Bytes, DiskError> {
        self.access(path, |full| {
            let mut file = File::open(full)?;
            file.seek(SeekFrom::Start(offset))?;
            let mut bytes = Vec::new();
            file.take(length as u64).read_to_end(&mut bytes)?;
            Ok(bytes.into())
        })
    }

    fn truncate(&mut self, path: &str, length: u64) -> Result<(), DiskError> {
        self.block_if_slow()?;
        let (file, current) = self.open_existing(path)?;
        self.access(path, |_| if length < current { file.set_len(length) } else { Ok(()) })
    }

    fn rename(&mut self, from: &str, to: &str) -> Result<(), DiskError> {
        self.block_if_slow()?;
        let to = self.host_path(to)?;
        self.access(from, |from| fs::rename(from, to))
    }

    fn remove(&mut self, path: &str) -> Result<(), DiskError> {
        self.block_if_slow()?;
        self.access(path, |full| fs::remove_file(full))
    }

    fn back_up(&mut self, path: &str, offset: u64) -> Result<(), DiskError> {
        if self.len(path)? <= offset {
            return Ok(());
        }
        // The same segment can be truncated several times.
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let copy = format!("{BACKUP_DIRECTORY}{path}.{}", now.as_micros());
        let mut original = self.access(path, |full| File::open(full))?;
        self.access(parent_dir(&copy), |full| fs::create_dir_all(full))?;
        self.access(&copy, |full| {
            original.seek(SeekFrom::Start(offset))?;
            io::copy(&mut original, &mut File::create_new(full)?)?;
            tracing::warn!("saved truncated records in `{}`", full.display());
            Ok(())
        })
    }

    fn sync(&mut self, path: &str) -> Ticket {
        self.spawn_sync(path, fs::Metadata::is_file)
    }

    fn sync_dir(&mut self, path: &str) -> Ticket {
        self.spawn_sync(path, fs::Metadata::is_dir)
    }
}

/// Records an error as the disk's failure, unless it only says that a file does not exist.
fn record_failure(failure: &OnceLock<DiskFailure>, path: &Path, error: &io::Error) -> DiskError {
    let kind = error.kind();
    if matches!(kind, ErrorKind::NotFound | ErrorKind::NotADirectory) {
        return DiskError::NotFound;
    }
    let is_full = matches!(kind, ErrorKind::StorageFull | ErrorKind::QuotaExceeded);
    failure.get_or_init(|| DiskFailure {
        path: path.to_owned(),
        cause: error.to_string(),
        is_full,
    });
    if is_full { DiskError::NoSpace } else { DiskError::Io }
}
