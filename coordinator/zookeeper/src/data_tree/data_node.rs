//! One znode: its data, its access control list, its children and its stat.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use serde::Serialize;
use twox_hash::XxHash3_64;

use crate::id::{SessionId, Zxid};
use crate::jute::{InputArchive, OutputArchive, ReadError};
use crate::txn::{Acl, EphemeralType};

/// The znode metadata stored in a snapshot (`StatPersisted`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct StatPersisted {
    /// The zxid of the transaction that created the znode.
    pub czxid: Zxid,
    /// The zxid of the last transaction that set the znode's data.
    pub mzxid: Zxid,
    /// The creation time, in ms since the Unix epoch on the leader's clock.
    pub ctime: i64,
    /// The time of the last data change, in ms since the Unix epoch on the leader's clock.
    pub mtime: i64,
    /// The number of changes to the znode's data.
    pub version: i32,
    /// The total number of children ever created by transactions. Clients see a different number:
    /// [`Stat::cversion`].
    pub cversion: i32,
    /// The number of changes to the znode's ACL.
    pub aversion: i32,
    /// The owning session if the znode is ephemeral; otherwise its [`EphemeralType`].
    pub ephemeral_owner: SessionId,
    /// The zxid of the last transaction that created or deleted a child. Initially equal to
    /// `czxid`.
    pub pzxid: Zxid,
}

impl StatPersisted {
    pub fn ephemeral_type(&self) -> EphemeralType {
        EphemeralType::of_owner(self.ephemeral_owner)
    }

    pub(super) fn read(r: &mut InputArchive) -> Result<Self, ReadError> {
        Ok(Self {
            czxid: r.zxid()?,
            mzxid: r.zxid()?,
            ctime: r.long()?,
            mtime: r.long()?,
            version: r.int()?,
            cversion: r.int()?,
            aversion: r.int()?,
            ephemeral_owner: SessionId(r.long()?),
            pzxid: r.zxid()?,
        })
    }

    pub(super) fn write(&self, out: &mut OutputArchive) {
        out.zxid(self.czxid).zxid(self.mzxid).long(self.ctime).long(self.mtime);
        out.int(self.version).int(self.cversion).int(self.aversion);
        out.long(self.ephemeral_owner.0).zxid(self.pzxid);
    }
}

/// The znode metadata that clients see (`Stat`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Stat {
    /// See [`StatPersisted::czxid`].
    pub czxid: Zxid,
    /// See [`StatPersisted::mzxid`].
    pub mzxid: Zxid,
    /// See [`StatPersisted::ctime`].
    pub ctime: i64,
    /// See [`StatPersisted::mtime`].
    pub mtime: i64,
    /// The number of changes to the znode's data.
    pub version: i32,
    /// The number of changes to the znode's children, calculated as twice the number of creations
    /// minus the current number of children. It is −1 for `/zookeeper`, whose child was not created
    /// by a transaction.
    pub cversion: i32,
    /// The number of changes to the znode's ACL.
    pub aversion: i32,
    /// The owning session if the znode is ephemeral; `NONE` if it is persistent.
    pub ephemeral_owner: SessionId,
    /// The data length in bytes; 0 for null.
    pub data_length: i32,
    pub num_children: i32,
    /// See [`StatPersisted::pzxid`].
    pub pzxid: Zxid,
}

impl Stat {
    /// # Errors
    /// Fails if the input is truncated.
    pub fn read(r: &mut InputArchive) -> Result<Self, ReadError> {
        Ok(Self {
            czxid: r.zxid()?,
            mzxid: r.zxid()?,
            ctime: r.long()?,
            mtime: r.long()?,
            version: r.int()?,
            cversion: r.int()?,
            aversion: r.int()?,
            ephemeral_owner: SessionId(r.long()?),
            data_length: r.int()?,
            num_children: r.int()?,
            pzxid: r.zxid()?,
        })
    }

    pub fn write<'a>(&self, out: &'a mut OutputArchive) -> &'a mut OutputArchive {
        out.zxid(self.czxid).zxid(self.mzxid).long(self.ctime).long(self.mtime);
        out.int(self.version).int(self.cversion).int(self.aversion).long(self.ephemeral_owner.0);
        out.int(self.data_length).int(self.num_children).zxid(self.pzxid)
    }
}

/// A znode. Only the tree that contains it can modify it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DataNode {
    data: Option<Bytes>,
    acl: Arc<[Acl]>,
    stat_persisted: StatPersisted,
    children: BTreeSet<Arc<str>>,
    digest: u64,
}

impl DataNode {
    pub(super) fn new(data: Option<Bytes>, acl: Arc<[Acl]>, stat_persisted: StatPersisted) -> Self {
        Self { data, acl, stat_persisted, children: BTreeSet::new(), digest: 0 }
    }

    /// `None` is Java's null, which clients can distinguish from empty data.
    pub fn data(&self) -> Option<&Bytes> {
        self.data.as_ref()
    }

    pub fn acl(&self) -> &Arc<[Acl]> {
        &self.acl
    }

    pub fn stat_persisted(&self) -> &StatPersisted {
        &self.stat_persisted
    }

    /// The names of the znode's children.
    pub fn children(&self) -> &BTreeSet<Arc<str>> {
        &self.children
    }

    /// The stat as clients see it.
    pub fn stat(&self) -> Stat {
        let saturating = |items: usize| i32::try_from(items).unwrap_or(i32::MAX);
        let num_children = saturating(self.children.len());
        let StatPersisted { czxid, mzxid, ctime, mtime, version, .. } = self.stat_persisted;
        let StatPersisted { cversion, aversion, ephemeral_owner, pzxid, .. } = self.stat_persisted;
        let cversion = cversion.wrapping_mul(2).wrapping_sub(num_children);
        let is_ephemeral = self.stat_persisted.ephemeral_type().is_ephemeral();
        let ephemeral_owner = if is_ephemeral { ephemeral_owner } else { SessionId::NONE };
        let data_length = self.data.as_ref().map_or(0, |data| saturating(data.len()));
        Stat {
            czxid,
            mzxid,
            ctime,
            mtime,
            version,
            cversion,
            aversion,
            ephemeral_owner,
            data_length,
            num_children,
            pzxid,
        }
    }

    /// The znode's contribution to [`super::DataTree::digest`], as of the last
    /// [`Self::update_digest`].
    pub(super) fn digest(&self) -> u64 {
        self.digest
    }

    pub(super) fn update_digest(&mut self, path: &str) -> u64 {
        let mut out = OutputArchive::new();
        Acl::write_list(&self.acl, out.string(path).buffer(self.data.as_deref()));
        self.stat_persisted.write(&mut out);
        self.digest = XxHash3_64::oneshot(&out.finish());
        self.digest
    }

    pub(super) fn child_after(&self, name: &str) -> Option<&Arc<str>> {
        self.children.range::<str, _>((Bound::Excluded(name), Bound::Unbounded)).next()
    }

    pub(super) fn add_child(&mut self, name: &str) {
        self.children.insert(name.into());
    }

    pub(super) fn remove_child(&mut self, name: &str) {
        self.children.remove(name);
    }

    pub(super) fn set_data(&mut self, data: Option<Bytes>, version: i32, zxid: Zxid, time: i64) {
        self.data = data;
        self.stat_persisted =
            StatPersisted { version, mzxid: zxid, mtime: time, ..self.stat_persisted };
    }

    pub(super) fn set_acl(&mut self, acl: Arc<[Acl]>, version: i32) {
        self.acl = acl;
        self.stat_persisted.aversion = version;
    }

    /// Counts a created child. The count never decreases, and the zxid changes only when the count
    /// does, so replaying a creation that the snapshot already contains changes nothing
    /// (ZOOKEEPER-1269, 3249).
    pub(super) fn record_child_created(&mut self, cversion: i32, zxid: Zxid) {
        // The count wraps around, as Java's does.
        if cversion.wrapping_sub(self.stat_persisted.cversion) > 0 {
            self.stat_persisted = StatPersisted { cversion, pzxid: zxid, ..self.stat_persisted };
        }
    }

    pub(super) fn record_child_deleted(&mut self, zxid: Zxid) {
        self.stat_persisted.pzxid = self.stat_persisted.pzxid.max(zxid);
    }
}
