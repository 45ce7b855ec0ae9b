//! The replicated state: znodes and sessions after all transactions up to [`DataTree::last_zxid`].
//! Also the watches of this server's clients, which are local.
//!
//! [`DataTree::process_txn`] applies transactions whose outcome is already decided
//! ([`crate::server::prep_request_processor`]). They can be replayed over a snapshot that already
//! contains some of their effects. Permissions are not checked here, and quotas are not modelled
//! (`/zookeeper/quota` is an ordinary znode).

mod data_node;
pub mod path;
pub mod snapshot;
mod watch_manager;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use machine::Conn;

use crate::error_code;
use crate::id::{SessionId, Zxid};
use crate::txn::{Acl, EphemeralType, Txn, TxnHeader};

pub use data_node::{DataNode, Stat, StatPersisted};
pub use watch_manager::{EventType, WatchKind, WatchManager, WatchedEvent};

/// All znodes, the ephemerals of each session, the open sessions, and the watches. The default tree
/// is completely empty, for loading a snapshot into it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DataTree {
    nodes: BTreeMap<Arc<str>, DataNode>,
    pub(crate) ephemerals: BTreeMap<SessionId, BTreeSet<Arc<str>>>,
    /// Container and TTL znodes.
    containers: BTreeSet<Arc<str>>,
    sessions: BTreeMap<SessionId, i32>,
    last_zxid: Zxid,
    digest: u64,
    pub watches: WatchManager,
}

/// The effects of an applied transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProcessTxnResult {
    /// The effect, or the error code if this is an error transaction. A multi is always `Ok`.
    pub outcome: Result<TxnEffect, i32>,
    /// The watches that fired, in order.
    pub fired: Vec<(Conn, WatchedEvent)>,
    /// The number of ephemeral znodes deleted with their session.
    pub ephemerals_removed: u32,
}

/// The result of a transaction, for the client that submitted it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TxnEffect {
    /// A znode was created. The path includes its sequential suffix.
    Created { path: Arc<str>, stat: Stat },
    /// A znode was deleted.
    Deleted,
    /// The data or the access control list was set.
    Changed(Stat),
    /// A version was checked, or a session opened or closed.
    Done,
    /// One result per operation. If any operation failed, none took effect and every result is an
    /// error code.
    Multi(Vec<Result<TxnEffect, i32>>),
}

impl DataTree {
    /// The initial tree of a server: `/`, `/zookeeper` and `/zookeeper/quota`, which no transaction
    /// created.
    pub fn new() -> Self {
        let mut tree = Self::default();
        for path in ["/", "/zookeeper", "/zookeeper/quota"] {
            let data = Some(Bytes::new());
            let acl = Acl::open_acl_unsafe();
            tree.insert_node(path.into(), DataNode::new(data, acl, StatPersisted::default()));
        }
        tree
    }

    pub fn get(&self, path: &str) -> Option<&DataNode> {
        self.nodes.get(path)
    }

    /// The stat of the znode at `path`.
    pub fn stat(&self, path: &str) -> Option<Stat> {
        self.get(path).map(DataNode::stat)
    }

    /// The names of the znode's children in ascending order; `None` if the znode does not exist.
    pub fn children(&self, path: &str) -> Option<impl Iterator<Item = &Arc<str>>> {
        self.get(path).map(|node| node.children().iter())
    }

    /// All znodes, sorted lexicographically by path.
    pub fn iter(&self) -> impl Iterator<Item = (&Arc<str>, &DataNode)> {
        self.nodes.iter()
    }

    /// The number of znodes, including the three built-in ones.
    pub fn node_count(&self) -> usize {
        self.nodes.len()
    }

    /// The ephemeral znodes of a session, in ascending order.
    pub fn ephemerals_of(&self, session: SessionId) -> impl Iterator<Item = &Arc<str>> {
        self.ephemerals.get(&session).into_iter().flatten()
    }

    pub fn has_containers(&self) -> bool {
        !self.containers.is_empty()
    }

    /// The container and TTL znodes that may be deleted (`ContainerManager.getCandidates`). A
    /// container that has never had a child is kept.
    pub fn expired_containers(&self, wall_ms: i64) -> impl Iterator<Item = &Arc<str>> {
        self.containers.iter().filter(move |path| {
            let node = &self.nodes[*path];
            let stat = node.stat_persisted();
            node.children().is_empty()
                && match stat.ephemeral_type() {
                    EphemeralType::Ttl { ms } => wall_ms.saturating_sub(stat.mtime) > ms,
                    _ => stat.cversion > 0,
                }
        })
    }

    /// The number of descendants of `path`.
    pub fn all_children_number(&self, path: &str) -> usize {
        let prefix = path::join(path, "");
        let after = self.nodes.range::<str, _>((Bound::Excluded(&*prefix), Bound::Unbounded));
        after.take_while(|(path, _)| path.starts_with(&*prefix)).count()
    }

    /// The open sessions with their timeouts in ms.
    pub fn sessions(&self) -> &BTreeMap<SessionId, i32> {
        &self.sessions
    }

    /// The zxid of the last applied transaction or, just after loading a snapshot, the zxid at
    /// which that snapshot was started.
    pub fn last_zxid(&self) -> Zxid {
        self.last_zxid
    }

    /// Advances the last zxid without a transaction: for NEWLEADER, or an installed snapshot.
    pub fn advance_last_zxid(&mut self, zxid: Zxid) {
        self.last_zxid = self.last_zxid.max(zxid);
    }

    /// A digest of all znodes, independent of their history: the wrapping sum over their paths,
    /// data, access control lists and stats.
    pub fn digest(&self) -> u64 {
        self.digest
    }

    /// The next path after `path` in pre-order traversal, with children in ascending order; `None`
    /// at the end. `path` itself may have been deleted.
    pub fn next_in_preorder(&self, path: &str) -> Option<Arc<str>> {
        if let Some(child) = self.get(path).and_then(|node| node.children().first()) {
            return Some(path::join(path, child));
        }
        let mut path = path;
        while let Some((parent, name)) = path::split(path) {
            if let Some(sibling) = self.get(parent).and_then(|node| node.child_after(name)) {
                return Some(path::join(parent, sibling));
            }
            path = parent;
        }
        None
    }

    // -- watches

    /// Re-registers the watches of a reconnected client. Watches that would have fired after
    /// `relative_zxid` are not registered; their events are returned instead, in the order data,
    /// exists, child. A znode that was deleted and recreated is reported as changed to a data watch
    /// and as created to an exists watch.
    pub fn set_watches(
        &mut self,
        watcher: Conn,
        relative_zxid: Zxid,
        [data, exist, child]: [&[Arc<str>]; 3],
    ) -> Vec<WatchedEvent> {
        let mut missed = Vec::new();
        let mut miss = |event_type, path: &Arc<str>| {
            missed.push(WatchedEvent { event_type, path: path.clone() });
        };
        for path in data {
            match self.nodes.get(path).map(|node| node.stat_persisted().mzxid) {
                None => miss(EventType::NodeDeleted, path),
                Some(mzxid) if mzxid > relative_zxid => miss(EventType::NodeDataChanged, path),
                Some(_) => self.watches.add_watch(WatchKind::Data, path, watcher),
            }
        }
        for path in exist {
            match self.nodes.get(path) {
                Some(_) => miss(EventType::NodeCreated, path),
                None => self.watches.add_watch(WatchKind::Data, path, watcher),
            }
        }
        for path in child {
            match self.nodes.get(path).map(|node| node.stat_persisted().pzxid) {
                None => miss(EventType::NodeDeleted, path),
                Some(pzxid) if pzxid > relative_zxid => miss(EventType::NodeChildrenChanged, path),
                Some(_) => self.watches.add_watch(WatchKind::Children, path, watcher),
            }
        }
        missed
    }

    // -- changes

    /// Applies a transaction. It is harmless to replay a transaction whose effects the tree already
    /// contains or that later transactions have undone: a transaction never changes a znode that is
    /// newer than itself, and the rest of the log undoes the effects again. (Real servers before
    /// 3.6 can fail here if an ephemeral znode of a closed session was replaced, because their
    /// closeSession transaction contains only the owner, not the paths.)
    pub fn process_txn(&mut self, header: &TxnHeader, txn: &Txn) -> ProcessTxnResult {
        let fired = Vec::new();
        let ephemerals_removed = 0;
        let mut cx = ProcessTxnContext { tree: self, header, fired, ephemerals_removed };
        let outcome = cx.apply(txn);
        let ProcessTxnContext { fired, ephemerals_removed, .. } = cx;
        self.advance_last_zxid(header.zxid);
        ProcessTxnResult { outcome, fired, ephemerals_removed }
    }

    /// Adds a znode to its parent, which must exist unless this is the root.
    fn insert_node(&mut self, path: Arc<str>, mut node: DataNode) {
        if let Some((parent, name)) = path::split(&path) {
            self.nodes
                .get_mut(parent)
                .expect("callers check that the parent exists")
                .add_child(name);
        }
        let owner = node.stat_persisted().ephemeral_owner;
        match EphemeralType::of_owner(owner) {
            EphemeralType::Void => {}
            EphemeralType::Normal => {
                self.ephemerals.entry(owner).or_default().insert(path.clone());
            }
            EphemeralType::Container | EphemeralType::Ttl { .. } => {
                self.containers.insert(path.clone());
            }
        }
        self.digest = self.digest.wrapping_add(node.update_digest(&path));
        self.nodes.insert(path, node);
    }

    /// Removes a znode and its descendants. It has descendants only if a log is replayed over a
    /// newer snapshot.
    fn remove_subtree(&mut self, path: &str) {
        if let Some((parent, name)) = path::split(path)
            && let Some(parent) = self.nodes.get_mut(parent)
        {
            parent.remove_child(name);
        }
        let mut doomed = vec![Arc::<str>::from(path)];
        while let Some(path) = doomed.pop() {
            let Some(node) = self.nodes.remove(&path) else { continue };
            self.containers.remove(&path);
            doomed.extend(node.children().iter().map(|name| path::join(&path, name)));
            let owner = node.stat_persisted().ephemeral_owner;
            if let Some(owned) = self.ephemerals.get_mut(&owner) {
                owned.remove(&path);
                if owned.is_empty() {
                    self.ephemerals.remove(&owner);
                }
            }
            self.digest = self.digest.wrapping_sub(node.digest());
        }
    }

    /// Changes a znode and updates the digest.
    fn update_node(&mut self, path: &str, change: impl FnOnce(&mut DataNode)) -> Option<Stat> {
        let node = self.nodes.get_mut(path)?;
        self.digest = self.digest.wrapping_sub(node.digest());
        change(node);
        self.digest = self.digest.wrapping_add(node.update_digest(path));
        Some(node.stat())
    }
}

/// The state of a transaction that is being applied.
struct ProcessTxnContext<'a> {
    tree: &'a mut DataTree,
    header: &'a TxnHeader,
    fired: Vec<(Conn, WatchedEvent)>,
    ephemerals_removed: u32,
}

impl ProcessTxnContext<'_> {
    fn apply(&mut self, txn: &Txn) -> Result<TxnEffect, i32> {
        let TxnHeader { session, zxid, time_ms, .. } = *self.header;
        match txn {
            Txn::Create { path, data, acl, ephemeral, parent_cversion } => {
                let stat = StatPersisted {
                    czxid: zxid,
                    mzxid: zxid,
                    pzxid: zxid,
                    ctime: time_ms,
                    mtime: time_ms,
                    ephemeral_owner: ephemeral.to_owner(session),
                    ..StatPersisted::default()
                };
                let node = DataNode::new(data.clone(), acl.clone(), stat);
                self.create(path, node, *parent_cversion)
            }
            Txn::Delete { path } => self.delete(path).map(|()| TxnEffect::Deleted),
            Txn::SetData { path, data, version } => {
                self.find(path, |stat| stat.mzxid <= zxid)?;
                let set =
                    |node: &mut DataNode| node.set_data(data.clone(), *version, zxid, time_ms);
                let stat = self.tree.update_node(path, set).ok_or(error_code::NO_NODE)?;
                self.trigger_watches(EventType::NodeDataChanged, path);
                Ok(TxnEffect::Changed(stat))
            }
            Txn::SetAcl { path, acl, version } => {
                let not_newer = |stat: &StatPersisted| version.wrapping_sub(stat.aversion) >= 0;
                self.find(path, |stat| stat.czxid <= zxid && not_newer(stat))?;
                let stat = self.tree.update_node(path, |node| node.set_acl(acl.clone(), *version));
                stat.map(TxnEffect::Changed).ok_or(error_code::NO_NODE)
            }
            Txn::Check { .. } => Ok(TxnEffect::Done),
            Txn::CreateSession { timeout_ms } => {
                self.tree.sessions.insert(session, *timeout_ms);
                Ok(TxnEffect::Done)
            }
            Txn::CloseSession => {
                self.close_session(session);
                Ok(TxnEffect::Done)
            }
            Txn::Error { code } => Err(*code),
            Txn::Multi(parts) => {
                Ok(TxnEffect::Multi(parts.iter().map(|part| self.apply(part)).collect()))
            }
        }
    }

    fn create(
        &mut self,
        path: &Arc<str>,
        node: DataNode,
        parent_cversion: i32,
    ) -> Result<TxnEffect, i32> {
        let zxid = self.header.zxid;
        // The root has no parent and always exists.
        let (parent, _) = path::split(path).ok_or(error_code::NODE_EXISTS)?;
        self.find(parent, |parent| parent.czxid <= zxid)?;
        // Update the parent even if a fuzzy snapshot already contains the child (ZOOKEEPER-1269).
        self.tree.update_node(parent, |node| node.record_child_created(parent_cversion, zxid));
        if self.tree.get(path).is_some() {
            return Err(error_code::NODE_EXISTS);
        }
        let stat = node.stat();
        self.tree.insert_node(path.clone(), node);
        self.trigger_watches(EventType::NodeCreated, path);
        self.trigger_watches(EventType::NodeChildrenChanged, parent);
        Ok(TxnEffect::Created { path: path.clone(), stat })
    }

    fn delete(&mut self, path: &str) -> Result<(), i32> {
        let (parent, _) = path::split(path).ok_or(error_code::BAD_ARGUMENTS)?;
        let zxid = self.header.zxid;
        self.find(parent, |parent| parent.czxid <= zxid)?;
        // Update the parent even if a fuzzy snapshot no longer contains the child (ZOOKEEPER-3125).
        self.tree.update_node(parent, |node| node.record_child_deleted(zxid));
        self.find(path, |node| node.czxid <= zxid)?;
        self.tree.remove_subtree(path);
        self.trigger_watches(EventType::NodeDeleted, path);
        self.trigger_watches(EventType::NodeChildrenChanged, parent);
        Ok(())
    }

    /// Checks that the znode exists and is not newer than the transaction.
    fn find(&self, path: &str, not_newer: impl Fn(&StatPersisted) -> bool) -> Result<(), i32> {
        let node = self.tree.get(path).filter(|node| not_newer(node.stat_persisted()));
        node.map(|_| ()).ok_or(error_code::NO_NODE)
    }

    fn close_session(&mut self, session: SessionId) {
        self.tree.sessions.remove(&session);
        for path in self.tree.ephemerals.get(&session).cloned().unwrap_or_default() {
            self.ephemerals_removed += u32::from(self.delete(&path).is_ok());
        }
    }

    fn trigger_watches(&mut self, event_type: EventType, path: &str) {
        let watchers = self.tree.watches.trigger(event_type, path);
        let event = |watcher| (watcher, WatchedEvent { event_type, path: path.into() });
        self.fired.extend(watchers.into_iter().map(event));
    }
}

#[cfg(test)]
mod replay_tests;
#[cfg(test)]
mod tests;
