//! The kernel state of a hosted process, and the types that all system calls share.

use std::collections::BTreeMap;
use std::convert::Infallible;

use bytes::{Bytes, BytesMut};
use machine::{Conn, Context, DiskContents, DiskError, Instant, Ticket};
use nix::errno::Errno;

use super::descriptors::{Descriptors, Object, ObjectId, Socket, Storage};
use super::host::Host;
use super::memory::Memory;
use crate::activity::Activity;

/// Why a system call has no successful result.
pub enum CallError {
    Failed(Errno),
    Blocked(Wait),
    Exited(i32),
    /// The call is not simulated. Holds a verb phrase, such as "uses edge-triggered epoll".
    Unsupported(String),
}

/// What a blocked call is waiting for.
#[derive(Clone, Copy, PartialEq)]
pub enum Wait {
    /// Any change. The call is retried whenever all threads are blocked, and returns 0 once the
    /// timeout has passed. A negative timeout never passes.
    Readiness {
        timeout_ms: i32,
    },
    Disk(Ticket),
}

impl Wait {
    pub const UNTIL_READY: Self = Self::Readiness { timeout_ms: -1 };
}

impl Default for Wait {
    fn default() -> Self {
        Self::UNTIL_READY
    }
}

impl From<Errno> for CallError {
    fn from(error: Errno) -> Self {
        Self::Failed(error)
    }
}

impl From<DiskError> for CallError {
    fn from(error: DiskError) -> Self {
        match error {
            DiskError::WouldBlock(ticket) => Self::Blocked(Wait::Disk(ticket)),
            DiskError::NoSpace => Errno::ENOSPC.into(),
            DiskError::Io | DiskError::Corrupt => Errno::EIO.into(),
            DiskError::NotFound => Errno::ENOENT.into(),
        }
    }
}

pub type CallResult<T = i64> = Result<T, CallError>;

/// A writable, shared mapping of a whole file on the disk.
#[derive(Clone)]
pub struct Mapping {
    pub path: String,
    pub address: i64,
    pub length: u64,
}

#[derive(Clone, Default)]
pub struct KernelState {
    pub descriptors: Descriptors,
    pub sockets: BTreeMap<Conn, ObjectId>,
    /// The bytes written during this step. They are sent together, which saves simulation steps.
    pub unsent: BTreeMap<Conn, BytesMut>,
    /// When each send buffer that a short write has filled has room again.
    pub full_until: BTreeMap<Conn, Instant>,
    pub mappings: Vec<Mapping>,
    /// What to report when each sync in progress succeeds.
    pub syncs: BTreeMap<Ticket, Activity>,
    pub ports_assigned: u16,
}

impl KernelState {
    pub fn with_standard_streams() -> Self {
        let mut state = Self::default();
        state.descriptors.open(Object::StandardInput, false);
        for is_error in [false, true] {
            state.descriptors.open(Object::Output { is_error, line: Vec::new() }, false);
        }
        state
    }

    /// All that a copy of the process keeps on another host, without its connections and its disk.
    pub fn detached(self) -> Descriptors {
        let mut descriptors = self.descriptors;
        for object in descriptors.objects() {
            match object {
                Object::Socket(socket) => *socket = Socket::closed(),
                Object::File(file) if matches!(file.storage, Storage::Disk) => {
                    file.storage = Storage::Memory(Bytes::new());
                }
                _ => {}
            }
        }
        descriptors
    }
}

/// Executes system calls during one simulation step. A blocked call is executed again later, so it
/// must have no effect that would be wrong to repeat.
pub struct Kernel<'a, 'c> {
    pub state: &'a mut KernelState,
    pub host: &'a mut Host,
    pub memory: &'a Memory,
    pub cx: &'a mut Context<'c, Infallible>,
    pub observer: &'a mut dyn FnMut(&Activity, &dyn DiskContents),
}

impl Kernel<'_, '_> {
    pub fn report(&mut self, activity: Activity) {
        let disk = self.cx.disk().contents().expect("a hosted process has a simulated disk");
        (self.observer)(&activity, disk);
    }

    pub fn contents(&mut self) -> &dyn DiskContents {
        self.cx.disk().contents().expect("a hosted process has a simulated disk")
    }
}
