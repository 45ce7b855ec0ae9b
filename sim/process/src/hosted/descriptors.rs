//! The descriptor table of a hosted process, and the objects that descriptors refer to.

use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::fd::AsRawFd;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use machine::Conn;
use nix::errno::Errno;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};

pub type Fd = i32;

/// Identifies an open file description, which `dup` shares. Never reused.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ObjectId(usize);

#[derive(Clone, Serialize, Deserialize)]
pub enum Object {
    StandardInput,
    /// Standard output or standard error, with its unfinished line.
    Output {
        is_error: bool,
        line: Vec<u8>,
    },
    Null,
    Random,
    File(OpenFile),
    /// `unread` holds the entries that `getdents` has not returned yet.
    Directory {
        path: String,
        unread: VecDeque<String>,
    },
    Socket(#[serde(skip, default = "Socket::closed")] Socket),
    /// One end of a pipe or socket pair.
    Pipe {
        received: BytesMut,
        peer: Option<ObjectId>,
    },
    EventFd(u64),
    Epoll(BTreeMap<Fd, Interest>),
}

#[derive(Clone, Serialize, Deserialize)]
pub struct OpenFile {
    pub path: String,
    pub storage: Storage,
    pub position: u64,
    pub is_append: bool,
}

#[derive(Clone, Serialize, Deserialize)]
pub enum Storage {
    Disk,
    #[serde(serialize_with = "save_real_path", deserialize_with = "open_real_path")]
    Mounted(Arc<File>),
    /// A generated file, or one that was deleted while it was open.
    Memory(Bytes),
}

fn save_real_path<S: Serializer>(file: &Arc<File>, serializer: S) -> Result<S::Ok, S::Error> {
    match std::fs::read_link(format!("/proc/self/fd/{}", file.as_raw_fd())) {
        Ok(path) => path.serialize(serializer),
        Err(error) => Err(ser::Error::custom(error)),
    }
}

fn open_real_path<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Arc<File>, D::Error> {
    File::open(String::deserialize(deserializer)?).map(Arc::new).map_err(de::Error::custom)
}

#[derive(Clone)]
pub struct Socket {
    pub state: SocketState,
    pub local: SocketAddrV4,
    pub peer: Option<SocketAddrV4>,
    /// The connection, which is kept after it has closed.
    pub conn: Option<Conn>,
    pub received: BytesMut,
    /// How many bytes short writes have left for the process to write again.
    pub rejected_bytes: usize,
    /// The error that the next call reports.
    pub error: Option<Errno>,
    /// Integer options, keyed by level and name. They have no effect.
    pub options: BTreeMap<(i32, i32), [u8; 4]>,
}

#[derive(Clone, PartialEq)]
pub enum SocketState {
    New,
    Listening {
        name: &'static str,
        backlog: VecDeque<ObjectId>,
    },
    Connecting,
    Established,
    /// The peer has closed the connection. As in TCP, one more write succeeds.
    PeerClosed,
    Closed,
}

impl Socket {
    /// What every socket becomes in a snapshot.
    pub fn closed() -> Self {
        Self { state: SocketState::Closed, ..Self::default() }
    }
}

impl Default for Socket {
    fn default() -> Self {
        Self {
            state: SocketState::New,
            local: SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0),
            peer: None,
            conn: None,
            received: BytesMut::new(),
            rejected_bytes: 0,
            error: None,
            options: BTreeMap::new(),
        }
    }
}

/// A registration with an epoll instance.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct Interest {
    pub object: ObjectId,
    pub events: i32,
    pub user_data: [u8; 8],
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Description {
    pub object: Object,
    pub is_nonblocking: bool,
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Descriptors {
    table: Vec<Option<ObjectId>>,
    /// Indexed by [`ObjectId`], because polling looks up many objects in every step.
    descriptions: Vec<Option<Box<Description>>>,
}

impl Descriptors {
    /// Adds an object that has no descriptor yet.
    pub fn create(&mut self, object: Object, is_nonblocking: bool) -> ObjectId {
        self.descriptions.push(Some(Box::new(Description { object, is_nonblocking })));
        ObjectId(self.descriptions.len() - 1)
    }

    pub fn destroy(&mut self, id: ObjectId) -> Option<Object> {
        Some(self.descriptions[id.0].take()?.object)
    }

    pub fn get(&self, id: ObjectId) -> Option<&Object> {
        Some(&self.descriptions[id.0].as_ref()?.object)
    }

    /// Gives the object the lowest free descriptor.
    pub fn assign(&mut self, id: ObjectId) -> Fd {
        let fd = self.table.iter().position(Option::is_none).unwrap_or(self.table.len());
        self.set(fd, id);
        fd as Fd
    }

    pub fn open(&mut self, object: Object, is_nonblocking: bool) -> Fd {
        let id = self.create(object, is_nonblocking);
        self.assign(id)
    }

    pub fn set(&mut self, fd: usize, id: ObjectId) {
        self.table.resize(self.table.len().max(fd + 1), None);
        self.table[fd] = Some(id);
    }

    /// Frees a descriptor. Returns its object if no other descriptor refers to it.
    pub fn release(&mut self, fd: Fd) -> Result<Option<Object>, Errno> {
        let id = self.id(fd)?;
        self.table[fd as usize] = None;
        if self.table.contains(&Some(id)) {
            return Ok(None);
        }
        Ok(self.destroy(id))
    }

    pub fn id(&self, fd: Fd) -> Result<ObjectId, Errno> {
        self.table.get(fd as usize).copied().flatten().ok_or(Errno::EBADF)
    }

    pub fn description(&mut self, fd: Fd) -> Result<&mut Description, Errno> {
        let id = self.id(fd)?;
        self.descriptions[id.0].as_deref_mut().ok_or(Errno::EBADF)
    }

    pub fn object(&mut self, fd: Fd) -> Result<&mut Object, Errno> {
        Ok(&mut self.description(fd)?.object)
    }

    pub fn by_id(&mut self, id: ObjectId) -> Option<&mut Object> {
        Some(&mut self.descriptions[id.0].as_mut()?.object)
    }

    pub fn objects(&mut self) -> impl Iterator<Item = &mut Object> {
        self.descriptions.iter_mut().flatten().map(|description| &mut description.object)
    }

    pub fn file(&mut self, fd: Fd) -> Result<&mut OpenFile, Errno> {
        match self.object(fd)? {
            Object::File(file) => Ok(file),
            Object::Directory { .. } => Err(Errno::EISDIR),
            _ => Err(Errno::ESPIPE),
        }
    }

    pub fn socket(&mut self, fd: Fd) -> Result<&mut Socket, Errno> {
        match self.object(fd)? {
            Object::Socket(socket) => Ok(socket),
            _ => Err(Errno::ENOTSOCK),
        }
    }
}
