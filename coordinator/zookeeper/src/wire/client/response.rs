//! Server responses. A reply header with an error has no response body. A failed multi reports its
//! errors in the per-operation results.

use std::sync::Arc;

use bytes::Bytes;

use super::request::read_multi;
use super::{ReplyHeader, Stat};
use crate::jute::{InputArchive, Malformed, OutputArchive, ReadError};
use crate::opcode;
use crate::txn::{Acl, Identity};

/// One response, without its header.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Response {
    /// create: the full path, including the sequential suffix.
    Create { path: Arc<str> },
    /// create2: the full path, including the sequential suffix.
    Create2 { path: Arc<str>, stat: Stat },
    /// exists, setData, setACL.
    Stat(Stat),
    /// getData; `None` is null.
    Data { data: Option<Bytes>, stat: Stat },
    /// getChildren: names without the parent's path, in no particular order. getEphemerals: paths.
    Children { children: Vec<Arc<str>> },
    /// getChildren2: with the znode's own stat.
    Children2 { children: Vec<Arc<str>>, stat: Stat },
    /// getACL.
    Acl { acl: Arc<[Acl]>, stat: Stat },
    /// sync: the path of the request.
    Sync { path: Arc<str> },
    /// multi: one result per operation. If one result is an error, all are.
    Multi(Vec<MultiResult>),
    /// multiRead: [`Self::Data`], [`Self::Children`] or an error code for each operation.
    MultiRead(Vec<Result<Response, i32>>),
    /// getAllChildrenNumber: the count. addWatch: always 0.
    Number(i32),
    /// whoAmI: the client's identities, without password digests.
    WhoAmI(Vec<Identity>),
    /// delete, ping, closeSession, auth, setWatches: only the header.
    Empty,
}

/// The result of one operation in a multi.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MultiResult {
    /// The full path, including the sequential suffix.
    Create { path: Arc<str> },
    /// The full path, including the sequential suffix, and the stat of the new znode.
    Create2 { path: Arc<str>, stat: Stat },
    /// The znode was deleted.
    Delete,
    /// The data was set.
    SetData { stat: Stat },
    /// The znode had the expected version.
    Check,
    /// The multi failed. The code is 0 for operations before the failed one, and −2 for those after
    /// it.
    Error { code: i32 },
}

impl Response {
    /// Decodes what follows the header of a successful reply to a request with this opcode. Unknown
    /// opcodes give [`Response::Empty`].
    ///
    /// # Errors
    /// The bytes are not a valid response of this type.
    pub fn decode(opcode: i32, body: Bytes) -> Result<Self, Malformed> {
        Ok(Self::read(opcode, &mut InputArchive::new(&body))?)
    }

    fn read(opcode: i32, r: &mut InputArchive) -> Result<Self, ReadError> {
        Ok(match opcode {
            opcode::CREATE => Self::Create { path: r.string()? },
            opcode::CREATE2 | opcode::CREATE_CONTAINER | opcode::CREATE_TTL => {
                Self::Create2 { path: r.string()?, stat: Stat::read(r)? }
            }
            opcode::EXISTS | opcode::SET_DATA | opcode::SET_ACL => Self::Stat(Stat::read(r)?),
            opcode::GET_DATA => Self::Data { data: r.buffer()?, stat: Stat::read(r)? },
            opcode::GET_CHILDREN | opcode::GET_EPHEMERALS => {
                Self::Children { children: r.vector(InputArchive::string)? }
            }
            opcode::GET_CHILDREN2 => {
                Self::Children2 { children: r.vector(InputArchive::string)?, stat: Stat::read(r)? }
            }
            opcode::GET_ACL => Self::Acl { acl: Acl::read_list(r)?, stat: Stat::read(r)? },
            opcode::SYNC => Self::Sync { path: r.string()? },
            opcode::MULTI => Self::Multi(read_multi(r, MultiResult::read)?),
            opcode::MULTI_READ => Self::MultiRead(read_multi(r, |opcode, r| match opcode {
                opcode::GET_DATA | opcode::GET_CHILDREN => Self::read(opcode, r).map(Ok),
                _ => r.int().map(Err),
            })?),
            opcode::GET_ALL_CHILDREN_NUMBER | opcode::ADD_WATCH => Self::Number(r.int()?),
            opcode::WHO_AM_I => {
                Self::WhoAmI(r.vector(|r| Ok(Identity { scheme: r.string()?, id: r.string()? }))?)
            }
            _ => Self::Empty,
        })
    }

    /// The whole frame, with this header.
    pub fn frame(&self, header: &ReplyHeader) -> Bytes {
        let mut out = header.begin();
        self.write(&mut out);
        out.frame()
    }

    fn write<'a>(&self, out: &'a mut OutputArchive) -> &'a mut OutputArchive {
        match self {
            Self::Create { path } | Self::Sync { path } => out.string(path),
            Self::Create2 { path, stat } => stat.write(out.string(path)),
            Self::Stat(stat) => stat.write(out),
            Self::Data { data, stat } => stat.write(out.buffer(data.as_deref())),
            Self::Children { children } => out.strings(children),
            Self::Children2 { children, stat } => stat.write(out.strings(children)),
            Self::Acl { acl, stat } => stat.write(Acl::write_list(acl, out)),
            Self::Multi(results) => {
                for result in results {
                    result.write(out);
                }
                out.int(-1).bool(true).int(-1)
            }
            Self::MultiRead(results) => {
                for result in results {
                    let is_data = matches!(result, Ok(Self::Data { .. }));
                    let opcode = if is_data { opcode::GET_DATA } else { opcode::GET_CHILDREN };
                    match result {
                        Ok(response) => response.write(out.int(opcode).bool(false).int(0)),
                        Err(code) => MultiResult::Error { code: *code }.write(out),
                    };
                }
                out.int(-1).bool(true).int(-1)
            }
            Self::Number(number) => out.int(*number),
            Self::WhoAmI(all) => {
                out.vector(all, |out, identity| out.string(&identity.scheme).string(&identity.id))
            }
            Self::Empty => out,
        }
    }
}

impl MultiResult {
    fn read(opcode: i32, r: &mut InputArchive) -> Result<Self, ReadError> {
        Ok(match opcode {
            opcode::CREATE => Self::Create { path: r.string()? },
            opcode::CREATE2 => Self::Create2 { path: r.string()?, stat: Stat::read(r)? },
            opcode::DELETE => Self::Delete,
            opcode::SET_DATA => Self::SetData { stat: Stat::read(r)? },
            opcode::CHECK => Self::Check,
            opcode::ERROR => Self::Error { code: r.int()? },
            _ => return Err(ReadError::Malformed("type of result in a multi")),
        })
    }

    fn write<'a>(&self, out: &'a mut OutputArchive) -> &'a mut OutputArchive {
        let (opcode, err) = match self {
            Self::Create { .. } => (opcode::CREATE, 0),
            Self::Create2 { .. } => (opcode::CREATE2, 0),
            Self::Delete => (opcode::DELETE, 0),
            Self::SetData { .. } => (opcode::SET_DATA, 0),
            Self::Check => (opcode::CHECK, 0),
            Self::Error { code } => (opcode::ERROR, *code),
        };
        out.int(opcode).bool(false).int(err);
        match self {
            Self::Create { path } => out.string(path),
            Self::Create2 { path, stat } => stat.write(out.string(path)),
            Self::SetData { stat } => stat.write(out),
            Self::Error { code } => out.int(*code),
            Self::Delete | Self::Check => out,
        }
    }
}
