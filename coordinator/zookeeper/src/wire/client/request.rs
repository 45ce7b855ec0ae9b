//! Client requests. Fields hold their raw wire values, and only the format is validated.

use std::sync::Arc;

use bytes::Bytes;

use crate::id::Zxid;
use crate::jute::{InputArchive, Malformed, OutputArchive, ReadError};
use crate::opcode;
use crate::txn::Acl;

/// A request without its header. Each `version` is the expected version, or −1 to match any.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Creates a znode and returns its path, including any sequential suffix. See [`CreateFlags`]
    /// for the flags.
    Create { path: Arc<str>, data: Option<Bytes>, acl: Arc<[Acl]>, flags: i32 },
    /// Like `Create`, but returns the path and the stat (3.5).
    Create2 { path: Arc<str>, data: Option<Bytes>, acl: Arc<[Acl]>, flags: i32 },
    /// Creates a container znode (3.5.1), with `flags` set to 4. Returns the path and the stat.
    CreateContainer { path: Arc<str>, data: Option<Bytes>, acl: Arc<[Acl]>, flags: i32 },
    /// Creates a TTL znode (3.5.3), with `flags` set to 5, or to 6 for a sequential znode.
    CreateTtl { path: Arc<str>, data: Option<Bytes>, acl: Arc<[Acl]>, flags: i32, ttl_ms: i64 },
    /// The leader's own request to delete a container or TTL znode.
    DeleteContainer { path: Arc<str> },
    /// Deletes a znode that has no children.
    Delete { path: Arc<str>, version: i32 },
    /// The stat of a znode. The watch is also set if the znode does not exist.
    Exists { path: Arc<str>, watch: bool },
    /// The data of a znode.
    GetData { path: Arc<str>, watch: bool },
    /// Replaces the data of a znode.
    SetData { path: Arc<str>, data: Option<Bytes>, version: i32 },
    /// The access control list of a znode.
    GetAcl { path: Arc<str> },
    /// Replaces the access control list; `version` is the expected version of the list.
    SetAcl { path: Arc<str>, acl: Arc<[Acl]>, version: i32 },
    /// The names of the children.
    GetChildren { path: Arc<str>, watch: bool },
    /// The names of the children, and the znode's own stat.
    GetChildren2 { path: Arc<str>, watch: bool },
    /// Inside a multi: the znode must have this data version.
    Check { path: Arc<str>, version: i32 },
    /// Waits until this server has applied everything the leader has proposed.
    Sync { path: Arc<str> },
    /// A sequence of `create`, `delete`, `setData` and `check` operations, executed atomically.
    Multi(Vec<Request>),
    /// Keeps the session alive.
    Ping,
    /// Opens a session; sent only between servers.
    CreateSession { timeout_ms: i32 },
    /// Closes the session.
    CloseSession,
    /// Authenticates the client; `kind` is always 0.
    Auth { kind: i32, scheme: Arc<str>, auth: Option<Bytes> },
    /// Re-registers the client's watches after a reconnection, given the last zxid it saw. Watches
    /// that a later change would have triggered fire immediately. `exist` lists watches on missing
    /// znodes.
    SetWatches {
        relative_zxid: Zxid,
        data: Vec<Arc<str>>,
        exist: Vec<Arc<str>>,
        child: Vec<Arc<str>>,
    },
    /// Like `SetWatches`, since 3.6. `paths` holds the data, exist, child, persistent and
    /// persistent recursive watches.
    SetWatches2 { relative_zxid: Zxid, paths: Box<[Vec<Arc<str>>; 5]> },
    /// Sets a persistent watch (3.6): `mode` is 0, or 1 for a recursive one.
    AddWatch { path: Arc<str>, mode: i32 },
    /// Checks whether the client has a watch of this type (3.5): 1 children, 2 data, 3 any, 4
    /// persistent, 5 recursive.
    CheckWatches { path: Arc<str>, watcher_type: i32 },
    /// Removes the client's watches of this type. The types are the same as for `CheckWatches`.
    RemoveWatches { path: Arc<str>, watcher_type: i32 },
    /// Lists the session's ephemeral znodes whose paths start with this prefix (3.6).
    GetEphemerals { prefix: Arc<str> },
    /// Counts all descendants of a znode (3.6).
    GetAllChildrenNumber { path: Arc<str> },
    /// Several `getData` and `getChildren` operations, each of which can fail independently (3.6).
    MultiRead(Vec<Request>),
    /// The identities of the client (3.7).
    WhoAmI,
    /// An operation that is not supported here.
    Unknown { opcode: i32 },
}

/// One operation in a multi.
pub type MultiOp = Request;

/// The flags of a create.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CreateFlags {
    /// The znode is deleted when its session ends.
    pub ephemeral: bool,
    /// The znode name gets a monotonically increasing suffix.
    pub sequential: bool,
}

impl CreateFlags {
    /// Returns `None` for containers and TTL znodes, which have their own request types.
    pub const fn from_wire(flags: i32) -> Option<Self> {
        match flags {
            0..=3 => Some(Self { ephemeral: flags & 1 != 0, sequential: flags & 2 != 0 }),
            _ => None,
        }
    }

    pub const fn to_wire(self) -> i32 {
        self.ephemeral as i32 | (self.sequential as i32) << 1
    }
}

impl Request {
    pub fn opcode(&self) -> i32 {
        match self {
            Self::Create { .. } => opcode::CREATE,
            Self::Create2 { .. } => opcode::CREATE2,
            Self::Delete { .. } => opcode::DELETE,
            Self::Exists { .. } => opcode::EXISTS,
            Self::GetData { .. } => opcode::GET_DATA,
            Self::SetData { .. } => opcode::SET_DATA,
            Self::GetAcl { .. } => opcode::GET_ACL,
            Self::SetAcl { .. } => opcode::SET_ACL,
            Self::GetChildren { .. } => opcode::GET_CHILDREN,
            Self::GetChildren2 { .. } => opcode::GET_CHILDREN2,
            Self::Check { .. } => opcode::CHECK,
            Self::Sync { .. } => opcode::SYNC,
            Self::Multi(_) => opcode::MULTI,
            Self::Ping => opcode::PING,
            Self::CreateSession { .. } => opcode::CREATE_SESSION,
            Self::CloseSession => opcode::CLOSE_SESSION,
            Self::Auth { .. } => opcode::AUTH,
            Self::SetWatches { .. } => opcode::SET_WATCHES,
            Self::CreateContainer { .. } => opcode::CREATE_CONTAINER,
            Self::CreateTtl { .. } => opcode::CREATE_TTL,
            Self::DeleteContainer { .. } => opcode::DELETE_CONTAINER,
            Self::SetWatches2 { .. } => opcode::SET_WATCHES2,
            Self::AddWatch { .. } => opcode::ADD_WATCH,
            Self::CheckWatches { .. } => opcode::CHECK_WATCHES,
            Self::RemoveWatches { .. } => opcode::REMOVE_WATCHES,
            Self::GetEphemerals { .. } => opcode::GET_EPHEMERALS,
            Self::GetAllChildrenNumber { .. } => opcode::GET_ALL_CHILDREN_NUMBER,
            Self::MultiRead(_) => opcode::MULTI_READ,
            Self::WhoAmI => opcode::WHO_AM_I,
            Self::Unknown { opcode } => *opcode,
        }
    }

    /// Whether the request goes through the leader and gets a zxid.
    pub fn is_write(&self) -> bool {
        matches!(
            self,
            Self::Create { .. }
                | Self::Create2 { .. }
                | Self::CreateContainer { .. }
                | Self::CreateTtl { .. }
                | Self::Delete { .. }
                | Self::SetData { .. }
                | Self::SetAcl { .. }
                | Self::Multi(_)
                | Self::CloseSession
        )
    }

    /// All paths in the request, including those in the operations of a multi.
    pub(crate) fn paths_mut(&mut self) -> Vec<&mut Arc<str>> {
        match self {
            Self::Create { path, .. }
            | Self::Create2 { path, .. }
            | Self::Delete { path, .. }
            | Self::Exists { path, .. }
            | Self::GetData { path, .. }
            | Self::SetData { path, .. }
            | Self::GetAcl { path }
            | Self::SetAcl { path, .. }
            | Self::GetChildren { path, .. }
            | Self::GetChildren2 { path, .. }
            | Self::Check { path, .. }
            | Self::CreateContainer { path, .. }
            | Self::CreateTtl { path, .. }
            | Self::AddWatch { path, .. }
            | Self::CheckWatches { path, .. }
            | Self::RemoveWatches { path, .. }
            | Self::GetAllChildrenNumber { path }
            | Self::Sync { path } => vec![path],
            Self::Multi(parts) | Self::MultiRead(parts) => {
                parts.iter_mut().flat_map(Self::paths_mut).collect()
            }
            Self::SetWatches { data, exist, child, .. } => {
                data.iter_mut().chain(exist).chain(child).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Decodes what follows the header of a request with this opcode. An opcode that clients cannot
    /// send gives [`Request::Unknown`].
    ///
    /// # Errors
    /// The bytes are not a valid request of this type.
    pub fn decode(opcode: i32, body: Bytes) -> Result<Self, Malformed> {
        let r = &mut InputArchive::new(&body);
        Ok(match opcode {
            opcode::CREATE
            | opcode::CREATE2
            | opcode::CREATE_CONTAINER
            | opcode::CREATE_TTL
            | opcode::DELETE
            | opcode::SET_DATA => Self::read_multi_part(opcode, r)?,
            opcode::EXISTS => Self::Exists { path: r.string()?, watch: r.bool()? },
            opcode::GET_DATA | opcode::GET_CHILDREN => Self::read_multi_read_part(opcode, r)?,
            opcode::GET_ACL => Self::GetAcl { path: r.string()? },
            opcode::SET_ACL => {
                Self::SetAcl { path: r.string()?, acl: Acl::read_list(r)?, version: r.int()? }
            }
            opcode::GET_CHILDREN2 => Self::GetChildren2 { path: r.string()?, watch: r.bool()? },
            opcode::SYNC => Self::Sync { path: r.string()? },
            opcode::MULTI => Self::Multi(read_multi(r, Self::read_multi_part)?),
            opcode::PING => Self::Ping,
            opcode::CLOSE_SESSION => Self::CloseSession,
            opcode::AUTH => Self::Auth { kind: r.int()?, scheme: r.string()?, auth: r.buffer()? },
            opcode::SET_WATCHES => Self::SetWatches {
                relative_zxid: r.zxid()?,
                data: r.vector(InputArchive::string)?,
                exist: r.vector(InputArchive::string)?,
                child: r.vector(InputArchive::string)?,
            },
            opcode::SET_WATCHES2 => {
                let relative_zxid = r.zxid()?;
                let mut list = || r.vector(InputArchive::string);
                let paths = Box::new([list()?, list()?, list()?, list()?, list()?]);
                Self::SetWatches2 { relative_zxid, paths }
            }
            opcode::ADD_WATCH => Self::AddWatch { path: r.string()?, mode: r.int()? },
            opcode::CHECK_WATCHES => {
                Self::CheckWatches { path: r.string()?, watcher_type: r.int()? }
            }
            opcode::REMOVE_WATCHES => {
                Self::RemoveWatches { path: r.string()?, watcher_type: r.int()? }
            }
            opcode::GET_EPHEMERALS => Self::GetEphemerals { prefix: r.string()? },
            opcode::GET_ALL_CHILDREN_NUMBER => Self::GetAllChildrenNumber { path: r.string()? },
            opcode::MULTI_READ => Self::MultiRead(read_multi(r, Self::read_multi_read_part)?),
            opcode::WHO_AM_I => Self::WhoAmI,
            opcode => Self::Unknown { opcode },
        })
    }

    fn read_multi_read_part(opcode: i32, r: &mut InputArchive) -> Result<Self, ReadError> {
        let path = r.string()?;
        let watch = r.bool()?;
        match opcode {
            opcode::GET_DATA => Ok(Self::GetData { path, watch }),
            opcode::GET_CHILDREN => Ok(Self::GetChildren { path, watch }),
            _ => Err(ReadError::Malformed("type of operation in a multiRead")),
        }
    }

    fn read_multi_part(opcode: i32, r: &mut InputArchive) -> Result<Self, ReadError> {
        let path = r.string()?;
        Ok(match opcode {
            opcode::CREATE | opcode::CREATE2 | opcode::CREATE_CONTAINER | opcode::CREATE_TTL => {
                let data = r.buffer()?;
                let acl = Acl::read_list(r)?;
                let flags = r.int()?;
                match opcode {
                    opcode::CREATE => Self::Create { path, data, acl, flags },
                    opcode::CREATE2 => Self::Create2 { path, data, acl, flags },
                    opcode::CREATE_CONTAINER => Self::CreateContainer { path, data, acl, flags },
                    _ => Self::CreateTtl { path, data, acl, flags, ttl_ms: r.long()? },
                }
            }
            opcode::DELETE => Self::Delete { path, version: r.int()? },
            opcode::SET_DATA => Self::SetData { path, data: r.buffer()?, version: r.int()? },
            opcode::CHECK => Self::Check { path, version: r.int()? },
            _ => return Err(ReadError::Malformed("type of operation in a multi")),
        })
    }

    /// The request body, in the same form that a follower forwards to its leader.
    pub fn body(&self) -> Bytes {
        let mut out = OutputArchive::new();
        self.write(&mut out);
        out.finish()
    }

    /// Encodes the whole frame, with `xid` in its header.
    pub fn frame(&self, xid: i32) -> Bytes {
        let mut out = OutputArchive::framed();
        self.write(out.int(xid).int(self.opcode()));
        out.frame()
    }

    fn write<'a>(&self, out: &'a mut OutputArchive) -> &'a mut OutputArchive {
        match self {
            Self::Create { path, data, acl, flags }
            | Self::Create2 { path, data, acl, flags }
            | Self::CreateContainer { path, data, acl, flags } => {
                Acl::write_list(acl, out.string(path).buffer(data.as_deref())).int(*flags)
            }
            Self::CreateTtl { path, data, acl, flags, ttl_ms } => {
                Acl::write_list(acl, out.string(path).buffer(data.as_deref()));
                out.int(*flags).long(*ttl_ms)
            }
            Self::DeleteContainer { path } => out.raw(path.as_bytes()),
            Self::AddWatch { path, mode } => out.string(path).int(*mode),
            Self::CheckWatches { path, watcher_type }
            | Self::RemoveWatches { path, watcher_type } => out.string(path).int(*watcher_type),
            Self::SetWatches2 { relative_zxid, paths } => {
                paths.iter().fold(out.zxid(*relative_zxid), |out, list| out.strings(list))
            }
            Self::Delete { path, version } | Self::Check { path, version } => {
                out.string(path).int(*version)
            }
            Self::Exists { path, watch }
            | Self::GetData { path, watch }
            | Self::GetChildren { path, watch }
            | Self::GetChildren2 { path, watch } => out.string(path).bool(*watch),
            Self::SetData { path, data, version } => {
                out.string(path).buffer(data.as_deref()).int(*version)
            }
            Self::GetAcl { path }
            | Self::Sync { path }
            | Self::GetEphemerals { prefix: path }
            | Self::GetAllChildrenNumber { path } => out.string(path),
            Self::SetAcl { path, acl, version } => {
                Acl::write_list(acl, out.string(path)).int(*version)
            }
            Self::Multi(parts) | Self::MultiRead(parts) => {
                for part in parts {
                    part.write(out.int(part.opcode()).bool(false).int(-1));
                }
                out.int(-1).bool(true).int(-1)
            }
            Self::Ping | Self::CloseSession | Self::WhoAmI | Self::Unknown { .. } => out,
            Self::CreateSession { timeout_ms } => out.int(*timeout_ms),
            Self::Auth { kind, scheme, auth } => {
                out.int(*kind).string(scheme).buffer(auth.as_deref())
            }
            Self::SetWatches { relative_zxid, data, exist, child } => {
                out.zxid(*relative_zxid).strings(data).strings(exist).strings(child)
            }
        }
    }
}

/// Reads the operations of a multi, each preceded by a `{type, done, err}` header, until a header
/// has `done` set.
pub(super) fn read_multi<T>(
    r: &mut InputArchive,
    part: impl Fn(i32, &mut InputArchive) -> Result<T, ReadError>,
) -> Result<Vec<T>, ReadError> {
    let mut parts = Vec::new();
    loop {
        let opcode = r.int()?;
        let done = r.bool()?;
        let _err = r.int()?;
        if done {
            return Ok(parts);
        }
        parts.push(part(opcode, r)?);
    }
}
