//! Transactions: what a leader proposes and all servers log and apply.
//!
//! They are serialised in jute as ZooKeeper's `TxnHeader` followed by the transaction, both in the
//! log and in PROPOSAL. The framing of log entries is in [`crate::persistence`].

use std::sync::Arc;

use bytes::Bytes;
use serde::Serialize;
use twox_hash::XxHash3_64;

use crate::id::{SessionId, Zxid};
use crate::jute::{InputArchive, Malformed, OutputArchive, ReadError};
use crate::opcode;

/// The maximum number of entries in an ACL.
const MAX_ACL_ENTRIES: i32 = 65_536;

/// The session that submitted a transaction, and the transaction's position in the total order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct TxnHeader {
    pub session: SessionId,
    /// The client's request id.
    pub cxid: i32,
    pub zxid: Zxid,
    /// The leader's wall-clock time at proposal, in ms since the Unix epoch.
    pub time_ms: i64,
}

/// The change made by a transaction. Its outcome is already decided: applying it needs no further
/// checks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum Txn {
    /// Creates a znode.
    Create {
        /// The full path, including a sequential suffix.
        path: Arc<str>,
        /// `None` is Java's null, which clients can distinguish from empty data.
        data: Option<Bytes>,
        acl: Arc<[Acl]>,
        ephemeral: EphemeralType,
        /// The total number of children ever created under the parent, including this one.
        parent_cversion: i32,
    },
    /// Deletes a znode.
    Delete { path: Arc<str> },
    /// Replaces the data of a znode; `version` is the new data version.
    SetData { path: Arc<str>, data: Option<Bytes>, version: i32 },
    /// Replaces an access control list; `version` is the new version of the list.
    SetAcl { path: Arc<str>, acl: Arc<[Acl]>, version: i32 },
    /// Inside a multi: the znode had this version.
    Check { path: Arc<str>, version: i32 },
    /// Opens a session with its negotiated timeout.
    CreateSession { timeout_ms: i32 },
    /// Closes a session and deletes its ephemeral znodes.
    CloseSession,
    /// A write that failed: it has a zxid and changes nothing. Clients receive the error code.
    Error { code: i32 },
    /// Several transactions with one zxid. If one is an error, all are.
    Multi(Vec<Txn>),
}

/// Whether and when the server deletes a znode automatically.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum EphemeralType {
    /// Never; the znode is persistent.
    Void,
    /// When the session that created it ends.
    Normal,
    /// When its last child has been deleted (ZOOKEEPER-2163).
    Container,
    /// When it has no children, and its data has not changed for the TTL (ZOOKEEPER-2169).
    Ttl { ms: i64 },
}

impl EphemeralType {
    pub const MAX_TTL_MS: i64 = (1 << 40) - 1;
    const CONTAINER_OWNER: i64 = i64::MIN;
    const TTL_OWNER: i64 = -1 << 56;

    /// Decodes the type from the `ephemeralOwner` field.
    pub fn of_owner(owner: SessionId) -> Self {
        match owner.0 {
            0 => Self::Void,
            Self::CONTAINER_OWNER => Self::Container,
            bits if bits & !Self::MAX_TTL_MS == Self::TTL_OWNER => {
                Self::Ttl { ms: bits & Self::MAX_TTL_MS }
            }
            _ => Self::Normal,
        }
    }

    /// The `ephemeralOwner` of a znode that `session` creates.
    pub fn to_owner(self, session: SessionId) -> SessionId {
        match self {
            Self::Void => SessionId::NONE,
            Self::Normal => session,
            Self::Container => SessionId(Self::CONTAINER_OWNER),
            Self::Ttl { ms } => SessionId(Self::TTL_OWNER | (ms & Self::MAX_TTL_MS)),
        }
    }

    /// Whether the znode belongs to a session.
    pub fn is_ephemeral(self) -> bool {
        self == Self::Normal
    }
}

impl From<bool> for EphemeralType {
    fn from(is_ephemeral: bool) -> Self {
        if is_ephemeral { Self::Normal } else { Self::Void }
    }
}

/// One entry of an access control list.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Acl {
    /// READ 1, WRITE 2, CREATE 4, DELETE 8, ADMIN 16.
    pub perms: i32,
    /// `world`, `auth`, `digest`, `ip`.
    pub scheme: Arc<str>,
    pub id: Arc<str>,
}

/// A client's identity under one authentication scheme (`org.apache.zookeeper.data.Id`).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Identity {
    /// `ip`, `digest`.
    pub scheme: Arc<str>,
    pub id: Arc<str>,
}

impl Acl {
    /// `world:anyone` with all permissions (`ZooDefs.Ids.OPEN_ACL_UNSAFE`).
    pub fn open_acl_unsafe() -> Arc<[Self]> {
        Arc::new([Self { perms: 31, scheme: "world".into(), id: "anyone".into() }])
    }

    /// Reads an ACL. Null is read as empty.
    pub fn read_list(r: &mut InputArchive) -> Result<Arc<[Self]>, ReadError> {
        let entries = (0..r.count(MAX_ACL_ENTRIES)?)
            .map(|_| Ok(Self { perms: r.int()?, scheme: r.string()?, id: r.string()? }));
        entries.collect()
    }

    pub fn write_list<'a>(list: &[Self], out: &'a mut OutputArchive) -> &'a mut OutputArchive {
        out.vector(list, |out, acl| out.int(acl.perms).string(&acl.scheme).string(&acl.id))
    }
}

/// A transaction with its serialised form: encoded once and shared.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TxnLogEntry {
    pub header: TxnHeader,
    pub txn: Txn,
    /// Header and transaction in jute, as logged and as sent in PROPOSAL.
    #[serde(skip)]
    pub bytes: Bytes,
    /// The XXH3 of `bytes`: equal zxids must have equal digests on all servers.
    pub digest: u64,
}

impl TxnLogEntry {
    pub fn new(header: TxnHeader, txn: Txn) -> Self {
        let mut out = OutputArchive::new();
        out.long(header.session.0).int(header.cxid).zxid(header.zxid);
        txn.write(out.long(header.time_ms).int(txn.opcode()));
        let bytes = out.finish();
        let digest = XxHash3_64::oneshot(&bytes);
        Self { header, txn, bytes, digest }
    }

    /// Decodes a transaction that occupies all of `bytes`, without copying its data. Bytes after a
    /// closeSession are ignored, because 3.6 and later list the paths to delete there.
    pub fn decode(bytes: Bytes) -> Result<Self, Malformed> {
        let r = &mut InputArchive::new(&bytes);
        let session = SessionId(r.long()?);
        let cxid = r.int()?;
        let zxid = r.zxid()?;
        let header = TxnHeader { session, cxid, zxid, time_ms: r.long()? };
        let txn = match r.int()? {
            opcode::MULTI => Txn::Multi(r.vector(Txn::read_multi_part)?),
            opcode::CREATE_SESSION => Txn::CreateSession { timeout_ms: r.int()? },
            opcode::CLOSE_SESSION => Txn::CloseSession,
            code => Txn::read(code, r)?,
        };
        if r.remaining() > 0 && txn != Txn::CloseSession {
            return Err(Malformed("end of transaction"));
        }
        let digest = XxHash3_64::oneshot(&bytes);
        Ok(Self { header, txn, bytes, digest })
    }
}

impl Txn {
    /// The type code of this transaction, which is the opcode of its request.
    fn opcode(&self) -> i32 {
        match self {
            Self::Create { ephemeral: EphemeralType::Container, .. } => opcode::CREATE_CONTAINER,
            Self::Create { ephemeral: EphemeralType::Ttl { .. }, .. } => opcode::CREATE_TTL,
            Self::Create { .. } => opcode::CREATE,
            Self::Delete { .. } => opcode::DELETE,
            Self::SetData { .. } => opcode::SET_DATA,
            Self::SetAcl { .. } => opcode::SET_ACL,
            Self::Check { .. } => opcode::CHECK,
            Self::Multi(_) => opcode::MULTI,
            Self::CreateSession { .. } => opcode::CREATE_SESSION,
            Self::CloseSession => opcode::CLOSE_SESSION,
            Self::Error { .. } => opcode::ERROR,
        }
    }

    fn write<'a>(&self, out: &'a mut OutputArchive) -> &'a mut OutputArchive {
        match self {
            Self::Create { path, data, acl, ephemeral, parent_cversion } => {
                Acl::write_list(acl, out.string(path).buffer(data.as_deref()));
                match ephemeral {
                    EphemeralType::Container => out.int(*parent_cversion),
                    EphemeralType::Ttl { ms } => out.int(*parent_cversion).long(*ms),
                    _ => out.bool(ephemeral.is_ephemeral()).int(*parent_cversion),
                }
            }
            Self::Delete { path } => out.string(path),
            Self::SetData { path, data, version } => {
                out.string(path).buffer(data.as_deref()).int(*version)
            }
            Self::SetAcl { path, acl, version } => {
                Acl::write_list(acl, out.string(path)).int(*version)
            }
            Self::Check { path, version } => out.string(path).int(*version),
            Self::CreateSession { timeout_ms } => out.int(*timeout_ms),
            Self::CloseSession => out,
            Self::Error { code } => out.int(*code),
            Self::Multi(parts) => out.vector(parts, |out, part| {
                let mut body = OutputArchive::new();
                part.write(&mut body);
                out.int(part.opcode()).buffer(Some(&body.finish()))
            }),
        }
    }

    /// Reads a transaction type that may occur either on its own or in a multi.
    fn read(code: i32, r: &mut InputArchive) -> Result<Self, ReadError> {
        Ok(match code {
            opcode::CREATE | opcode::CREATE2 => Self::Create {
                path: r.string()?,
                data: r.buffer()?,
                acl: Acl::read_list(r)?,
                ephemeral: r.bool()?.into(),
                parent_cversion: r.int()?,
            },
            opcode::CREATE_CONTAINER | opcode::CREATE_TTL => Self::Create {
                path: r.string()?,
                data: r.buffer()?,
                acl: Acl::read_list(r)?,
                parent_cversion: r.int()?,
                ephemeral: match code {
                    opcode::CREATE_TTL => EphemeralType::Ttl { ms: r.long()? },
                    _ => EphemeralType::Container,
                },
            },
            opcode::DELETE | opcode::DELETE_CONTAINER => Self::Delete { path: r.string()? },
            opcode::SET_DATA | opcode::RECONFIG => {
                Self::SetData { path: r.string()?, data: r.buffer()?, version: r.int()? }
            }
            opcode::SET_ACL => {
                Self::SetAcl { path: r.string()?, acl: Acl::read_list(r)?, version: r.int()? }
            }
            opcode::CHECK => Self::Check { path: r.string()?, version: r.int()? },
            opcode::ERROR => Self::Error { code: r.int()? },
            _ => return Err(ReadError::Malformed("type of transaction")),
        })
    }

    /// Reads one operation of a multi. Only operations that clients can request in a multi are
    /// accepted, so multis cannot be nested.
    fn read_multi_part(r: &mut InputArchive) -> Result<Self, ReadError> {
        let code = r.int()?;
        let body = r.buffer()?.unwrap_or_default();
        let body = &mut InputArchive::new(&body);
        let part = Self::read(code, body)?;
        // `DataTree.processTxn` turns the operations of a failed multi into errors but keeps their
        // bytes, and a follower may log them afterwards.
        if body.remaining() > 0 && code != opcode::ERROR {
            return Err(ReadError::Malformed("end of a multi operation"));
        }
        Ok(part)
    }
}
