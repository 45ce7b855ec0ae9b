//! Serialises the tree: sessions, access control lists and znodes, exactly as in a snapshot file
//! between header and checksum, and as sent after SNAP.
//!
//! A snapshot is written in chunks while transactions continue to be applied ([`TreeSerializer`]).
//! It is fuzzy, and becomes exact when the transactions after [`TreeSerializer::zxid`] are replayed
//! over it. Two details, both allowed by the format, ensure this. First, znodes created after the
//! snapshot started are omitted, because the replay creates them. Second, a znode is written
//! together with its ephemeral children, so if their session is closed in the meantime, the replay
//! finds them and updates the parent's `pzxid` (real servers before 3.6 lose this update,
//! ZOOKEEPER-3145). Files, checksums and the signature at the end of the wire format are handled
//! elsewhere.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};

use super::{DataNode, DataTree, StatPersisted, path};
use crate::id::{SessionId, Zxid};
use crate::jute::{InputArchive, Malformed, OutputArchive, ReadError, take_whole};
use crate::txn::Acl;

/// The id of the ACL `world:anyone` with all permissions, which is not in the ACL table.
const OPEN_UNSAFE_ACL_ID: i64 = -1;
/// The path that marks the end of the znodes.
const END_OF_NODES: &str = "/";

/// A snapshot being written.
#[derive(Clone, Debug)]
pub struct TreeSerializer {
    zxid: Zxid,
    acls: BTreeMap<Arc<[Acl]>, i64>,
    cursor: Cursor,
}

#[derive(Clone, Debug)]
enum Cursor {
    Start,
    After(Arc<str>),
    Done,
}

impl TreeSerializer {
    /// Starts a snapshot of the current state of `tree`.
    pub fn begin(tree: &DataTree) -> Self {
        let mut acls = BTreeMap::new();
        let open = Acl::open_acl_unsafe();
        for (_, node) in tree.iter().filter(|(_, node)| *node.acl() != open) {
            let next_id = acls.len() as i64 + 1;
            acls.entry(node.acl().clone()).or_insert(next_id);
        }
        Self { zxid: tree.last_zxid(), acls, cursor: Cursor::Start }
    }

    /// The last transaction that is certain to be included. Later ones must be replayed.
    pub fn zxid(&self) -> Zxid {
        self.zxid
    }

    /// Returns the next chunk, with enough znodes to reach `target` bytes, or `None` after the last
    /// chunk. The first chunk also contains all sessions. Znodes are written in their current
    /// state.
    pub fn next_chunk(&mut self, tree: &DataTree, target: usize) -> Option<Bytes> {
        let mut out = OutputArchive::new();
        let mut next = match &self.cursor {
            Cursor::Done => return None,
            Cursor::Start => {
                self.write_sessions_and_acls(tree, &mut out);
                Some(Arc::<str>::from("/"))
            }
            Cursor::After(path) => tree.next_in_preorder(path),
        };
        while let Some(path) = next {
            self.write_with_ephemeral_children(&path, tree, &mut out);
            if out.written() >= target {
                self.cursor = Cursor::After(path);
                return Some(out.finish());
            }
            next = tree.next_in_preorder(&path);
        }
        out.string(END_OF_NODES);
        self.cursor = Cursor::Done;
        Some(out.finish())
    }

    /// Writes a znode with its ephemeral children. Ephemeral znodes are skipped, because they were
    /// written with their parent.
    fn write_with_ephemeral_children(&self, path: &str, tree: &DataTree, out: &mut OutputArchive) {
        let is_ephemeral = |stat: &StatPersisted| stat.ephemeral_type().is_ephemeral();
        let node = tree.get(path).expect("the walk visits existing znodes");
        if is_ephemeral(node.stat_persisted()) || node.stat_persisted().czxid > self.zxid {
            return;
        }
        self.write_node(path, node, out);
        for name in node.children() {
            let path = path::join(path, name);
            let child = tree.get(&path).expect("a parent lists existing children");
            if is_ephemeral(child.stat_persisted()) && child.stat_persisted().czxid <= self.zxid {
                self.write_node(&path, child, out);
            }
        }
    }

    fn write_sessions_and_acls(&self, tree: &DataTree, out: &mut OutputArchive) {
        let sessions: Vec<_> = tree.sessions().iter().collect();
        out.vector(&sessions, |out, (session, timeout_ms)| out.long(session.0).int(**timeout_ms));
        let mut acls: Vec<_> = self.acls.iter().collect();
        acls.sort_by_key(|(_, id)| **id);
        out.vector(&acls, |out, (acl, id)| Acl::write_list(acl, out.long(**id)));
    }

    fn write_node(&self, path: &str, node: &DataNode, out: &mut OutputArchive) {
        // The path of the root is written as an empty string.
        out.string(if path == "/" { "" } else { path }).buffer(node.data().map(|data| &data[..]));
        // An ACL that was set after the snapshot started has no id. The replay sets it again.
        out.long(self.acls.get(node.acl()).copied().unwrap_or(OPEN_UNSAFE_ACL_ID));
        node.stat_persisted().write(out);
    }
}

/// Serialises a complete tree in one step.
pub fn encode(tree: &DataTree) -> Bytes {
    TreeSerializer::begin(tree).next_chunk(tree, usize::MAX).expect("nothing was written yet")
}

/// Reads a snapshot incrementally from chunks of any length.
#[derive(Clone, Debug)]
pub struct TreeDeserializer {
    tree: DataTree,
    acls: BTreeMap<i64, Arc<[Acl]>>,
    section: Section,
    pending: BytesMut,
}

/// The section of the snapshot that is read next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Section {
    SessionCount,
    Sessions { left: i32 },
    AclCount,
    Acls { left: i32 },
    Nodes,
    End,
}

impl TreeDeserializer {
    pub fn new() -> Self {
        let acls = BTreeMap::from([(OPEN_UNSAFE_ACL_ID, Acl::open_acl_unsafe())]);
        let tree = DataTree::default();
        let pending = BytesMut::new();
        Self { tree, acls, section: Section::SessionCount, pending }
    }

    /// Reads the next chunk and returns whether the end was reached. Errors are not recoverable.
    pub fn push(&mut self, piece: &[u8]) -> Result<bool, Malformed> {
        let mut pending = std::mem::take(&mut self.pending);
        pending.extend_from_slice(piece);
        while !self.is_done() && take_whole(&mut pending, |r| self.read_item(r))?.is_some() {}
        self.pending = pending;
        Ok(self.is_done())
    }

    /// Reads one item. Changes nothing if the item is incomplete.
    fn read_item(&mut self, r: &mut InputArchive) -> Result<(), ReadError> {
        self.section = match self.section {
            Section::SessionCount => Section::Sessions { left: r.count(i32::MAX)? },
            Section::Sessions { left: 0 } => Section::AclCount,
            Section::Sessions { left } => {
                let session = SessionId(r.long()?);
                let timeout_ms = r.int()?;
                self.tree.sessions.insert(session, timeout_ms);
                Section::Sessions { left: left - 1 }
            }
            Section::AclCount => Section::Acls { left: r.count(i32::MAX)? },
            Section::Acls { left: 0 } => Section::Nodes,
            Section::Acls { left } => {
                let id = r.long()?;
                let acl = Acl::read_list(r)?;
                self.acls.insert(id, acl);
                Section::Acls { left: left - 1 }
            }
            Section::Nodes | Section::End => match r.str()? {
                END_OF_NODES => Section::End,
                path => {
                    let data = r.buffer()?;
                    let acl = r.long()?;
                    let stat = StatPersisted::read(r)?;
                    let acl = self.acls.get(&acl).cloned();
                    let acl = acl.ok_or(ReadError::Malformed("access control list of a znode"))?;
                    self.insert_node(path, DataNode::new(data, acl, stat))?;
                    Section::Nodes
                }
            },
        };
        Ok(())
    }

    /// Inserts a znode. Parents must precede their children.
    fn insert_node(&mut self, path: &str, node: DataNode) -> Result<(), ReadError> {
        let is_valid = match path::split(path) {
            None => path.is_empty(),
            Some((parent, name)) => {
                path.starts_with('/') && !name.is_empty() && self.tree.get(parent).is_some()
            }
        };
        let path = if path.is_empty() { "/" } else { path };
        if !is_valid || self.tree.get(path).is_some() {
            return Err(ReadError::Malformed("path of a znode"));
        }
        self.tree.insert_node(path.into(), node);
        Ok(())
    }

    /// Whether the end was reached.
    pub fn is_done(&self) -> bool {
        self.section == Section::End
    }

    /// The bytes after the end of the snapshot.
    pub fn remaining(&self) -> &[u8] {
        &self.pending
    }

    /// Returns the tree, as of `zxid`.
    pub fn finish(mut self, zxid: Zxid) -> Result<DataTree, Malformed> {
        if !self.is_done() || self.tree.nodes.is_empty() {
            return Err(Malformed("truncated snapshot"));
        }
        self.tree.last_zxid = zxid;
        Ok(self.tree)
    }
}

impl Default for TreeDeserializer {
    fn default() -> Self {
        Self::new()
    }
}
