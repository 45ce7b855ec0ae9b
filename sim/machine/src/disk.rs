//! The disk as a machine sees it, through the page cache. A call either takes effect at once,
//! fails, or returns [`DiskError::WouldBlock`]: then nothing has changed, and the call may be
//! repeated after [`crate::Input::DiskReady`] with the same ticket.
//!
//! The page cache survives the end of a process. After power loss, what was synced and a prefix of
//! the rest are left.

use std::fmt;

use bytes::Bytes;
use serde::Serialize;

/// A pending disk request, unique within one process of a node.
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
    /// Repeat the call after [`crate::Input::DiskReady`] with this ticket.
    WouldBlock(Ticket),
    /// The disk is full (ENOSPC).
    NoSpace,
    /// The device failed (EIO).
    Io,
    /// The device reports damaged data.
    Corrupt,
    /// No such file or directory.
    NotFound,
}

/// The direction of a transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskAccess {
    /// From the disk.
    Read,
    /// To the disk.
    Write,
}

/// The files and directories of one node, named by absolute paths such as `/data/version-2/log.1`.
pub trait Disk {
    /// Creates a directory and its parents; succeeds if it exists.
    fn create_dir(&mut self, path: &str) -> Result<(), DiskError>;
    /// The sorted names (not paths) in a directory.
    fn list(&mut self, path: &str) -> Result<Vec<String>, DiskError>;
    /// The length of a file in bytes.
    fn len(&mut self, path: &str) -> Result<u64, DiskError>;
    /// Appends to a file, and creates it if it does not exist (its directory must).
    fn append(&mut self, path: &str, bytes: &[u8]) -> Result<(), DiskError>;
    /// Writes into an existing file at an offset up to its length.
    fn write(&mut self, path: &str, offset: u64, bytes: &[u8]) -> Result<(), DiskError>;
    /// Up to `length` bytes from `offset`; fewer at the end of the file, none beyond it.
    fn read(&mut self, path: &str, offset: u64, length: usize) -> Result<Bytes, DiskError>;
    /// Shortens a file to `length`, if it is longer.
    fn truncate(&mut self, path: &str, length: u64) -> Result<(), DiskError>;
    /// Renames a file, replacing any file that has the new name.
    fn rename(&mut self, from: &str, to: &str) -> Result<(), DiskError>;
    /// Removes a file.
    fn remove(&mut self, path: &str) -> Result<(), DiskError>;
    /// Makes a file's bytes durable; answered by [`crate::Input::Synced`].
    fn sync(&mut self, path: &str) -> Ticket;
    /// Makes a directory's names (creations, renames, removals) durable.
    fn sync_dir(&mut self, path: &str) -> Ticket;
    /// Keeps a simulated disk busy with bytes that are only counted. Returns `WouldBlock` while it
    /// is busy with earlier ones, so a count of 0 only waits for these.
    fn transfer_unstored(&mut self, _access: DiskAccess, _count: u64) -> Result<(), DiskError> {
        Ok(())
    }
}

/// The directory that contains `path`.
pub fn parent_dir(path: &str) -> &str {
    match path.rsplit_once('/') {
        None | Some(("", _)) => "/",
        Some((directory, _)) => directory,
    }
}
