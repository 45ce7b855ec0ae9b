//! The disk interface for machines, backed by the page cache. A call takes effect immediately,
//! fails, or returns [`DiskError::WouldBlock`]. A blocked call changes nothing and can be retried
//! after [`crate::Input::DiskReady`] arrives with the same ticket.
//!
//! The page cache survives a process exit. A power loss keeps only the synced data and a prefix of
//! the unsynced changes.

use std::fmt;

use bytes::Bytes;
use serde::Serialize;

/// Identifies a pending disk request. Unique within one process of a node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(transparent)]
pub struct Ticket(pub u64);

impl fmt::Debug for Ticket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "t{}", self.0)
    }
}

/// Why a disk call failed. A failed call changes nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum DiskError {
    /// Retry the call after [`crate::Input::DiskReady`] arrives with this ticket.
    WouldBlock(Ticket),
    /// The disk is full (ENOSPC).
    NoSpace,
    /// The device failed (EIO).
    Io,
    /// The device reported corrupt data.
    Corrupt,
    /// No such file or directory.
    NotFound,
}

impl DiskError {
    /// The text of the error on Linux, which Java puts into its `IOException`.
    pub fn text(self) -> &'static str {
        match self {
            Self::WouldBlock(_) => "Resource temporarily unavailable",
            Self::NoSpace => "No space left on device",
            Self::Io | Self::Corrupt => "Input/output error",
            Self::NotFound => "No such file or directory",
        }
    }
}

/// The direction of a transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskAccess {
    /// A read from the disk.
    Read,
    /// A write to the disk.
    Write,
}

/// The files and directories of one node, named by absolute paths such as `/data/version-2/log.1`.
pub trait Disk {
    /// Creates a directory and its parents; succeeds if it exists.
    fn create_dir(&mut self, path: &str) -> Result<(), DiskError>;
    /// Lists the entries of a directory as sorted names (not paths).
    fn list(&mut self, path: &str) -> Result<Vec<String>, DiskError>;
    /// The length of a file in bytes.
    fn len(&mut self, path: &str) -> Result<u64, DiskError>;
    /// Appends to a file, creating it if necessary. The parent directory must exist.
    fn append(&mut self, path: &str, bytes: &[u8]) -> Result<(), DiskError>;
    /// Writes to an existing file. `offset` must not exceed the file's length.
    fn write(&mut self, path: &str, offset: u64, bytes: &[u8]) -> Result<(), DiskError>;
    /// Reads up to `length` bytes starting at `offset`. Returns fewer bytes at the end of the file,
    /// and none beyond it.
    fn read(&mut self, path: &str, offset: u64, length: usize) -> Result<Bytes, DiskError>;
    /// Shortens a file to `length`, if it is longer.
    fn truncate(&mut self, path: &str, length: u64) -> Result<(), DiskError>;
    /// Renames a file, replacing any file that has the new name.
    fn rename(&mut self, from: &str, to: &str) -> Result<(), DiskError>;
    /// Removes a file.
    fn remove(&mut self, path: &str) -> Result<(), DiskError>;
    /// Atomically renames a directory to a name that is not in use. Only real processes on a
    /// simulated disk need this call, so it fails by default.
    fn rename_dir(&mut self, _from: &str, _to: &str) -> Result<(), DiskError> {
        Err(DiskError::Io)
    }
    /// Removes an empty directory. Like [`Self::rename_dir`], it fails by default.
    fn remove_dir(&mut self, _path: &str) -> Result<(), DiskError> {
        Err(DiskError::Io)
    }
    /// Announces that the records from `offset` to the end of a file are about to be discarded,
    /// although no one asked to delete them. A disk that holds a user's data saves a copy outside
    /// the node's directories. Never blocks.
    fn back_up(&mut self, _path: &str, _offset: u64) -> Result<(), DiskError> {
        Ok(())
    }
    /// The current contents of a simulated disk, or `None` for any other disk.
    fn contents(&self) -> Option<&dyn DiskContents> {
        None
    }
    /// Starts an fsync of a file. Completion is reported by [`crate::Input::Synced`].
    fn sync(&mut self, path: &str) -> Ticket;
    /// Starts an fsync of a directory, which makes creations, renames and removals in it durable.
    fn sync_dir(&mut self, path: &str) -> Ticket;
    /// Consumes simulated disk bandwidth for `count` bytes without storing any data. Returns
    /// `WouldBlock` while earlier transfers are in progress, so a count of 0 just waits for them.
    fn transfer_unstored(&mut self, _access: DiskAccess, _count: u64) -> Result<(), DiskError> {
        Ok(())
    }
    /// Makes an existing file occupy `count` bytes of simulated disk space in addition to its
    /// content, replacing any earlier count. Never blocks.
    fn allocate_unstored(&mut self, _path: &str, _count: u64) -> Result<(), DiskError> {
        Ok(())
    }
}

/// A read-only view of a simulated disk. Its calls take no time and are not affected by faults.
pub trait DiskContents {
    /// The length of a file in bytes, or `None` if there is no such file.
    fn file_len(&self, path: &str) -> Option<u64>;
    /// Up to `length` bytes starting at `offset`, or `None` if there is no such file.
    fn bytes(&self, path: &str, offset: u64, length: usize) -> Option<Bytes>;
    /// Whether `path` is a directory.
    fn is_dir(&self, path: &str) -> bool;
    /// The sorted names in a directory. Empty if there is no such directory.
    fn entries(&self, path: &str) -> Vec<String>;
}

/// The part of `path` that follows `directory`: `/c` for `/a/b/c` and `/a/b`, or an empty string
/// for the directory itself. Returns `None` for a path outside the directory.
pub fn path_below<'a>(path: &'a str, directory: &str) -> Option<&'a str> {
    path.strip_prefix(directory).filter(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// The directory that contains `path`.
pub fn parent_dir(path: &str) -> &str {
    match path.rsplit_once('/') {
        None | Some(("", _)) => "/",
        Some((directory, _)) => directory,
    }
}
