//! The first step of a write on the leader (`PrepRequestProcessor`): validates the write, and
//! converts it into a transaction.
//!
//! Writes are prepared before earlier ones are committed, so they are checked against the tree
//! *and* the outstanding changes. A write that fails becomes [`Txn::Error`] and still gets a zxid.
//! Session validity and ownership are checked elsewhere.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use machine::{SortedMap, SortedSet, defect};

use crate::config::QuorumPeerConfig;
use crate::data_tree::{DataTree, path};
use crate::error_code;
use crate::id::{SessionId, Zxid};
use crate::server::acl::{check_acl, fixup_acl, perms};
use crate::txn::{Acl, EphemeralType, Identity, Txn, TxnHeader};
use crate::wire::client::{CreateFlags, Request};

/// Tracks changes that are proposed but not yet applied, to the extent that later writes depend on
/// them.
#[derive(Clone, Debug, Default)]
pub struct PrepRequestProcessor {
    /// The latest outstanding change of each path.
    outstanding_changes_for_path: SortedMap<Arc<str>, ChangeRecord>,
    /// All outstanding changes, in zxid order.
    outstanding_changes: VecDeque<(Zxid, Arc<str>)>,
}

/// A znode after an outstanding transaction; `None` if it will be deleted.
#[derive(Clone, Debug, PartialEq, Eq)]
struct ChangeRecord {
    zxid: Zxid,
    node: Option<PendingNode>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct PendingNode {
    version: i32,
    cversion: i32,
    aversion: i32,
    owner: SessionId,
    children: usize,
    acl: Arc<[Acl]>,
}

impl PrepRequestProcessor {
    /// Converts a write into the transaction to propose under `header`, and records its changes as
    /// outstanding. Zxids must increase from call to call.
    pub fn prepare(
        &mut self,
        tree: &DataTree,
        header: &TxnHeader,
        request: &Request,
        identities: &[Identity],
        config: &QuorumPeerConfig,
    ) -> Txn {
        let mut cx = PrepareContext {
            processor: self,
            tree,
            header,
            identities,
            config,
            replaced_changes: Vec::new(),
        };
        match request {
            Request::Multi(parts) => Txn::Multi(cx.multi(parts)),
            Request::CreateSession { timeout_ms } => Txn::CreateSession { timeout_ms: *timeout_ms },
            Request::CloseSession => {
                cx.close_session();
                Txn::CloseSession
            }
            single => cx.prepare_single(single).unwrap_or_else(|code| Txn::Error { code }),
        }
    }

    /// Removes the outstanding changes up to `zxid`, which have been applied to the tree.
    pub fn remove_committed(&mut self, zxid: Zxid) {
        while let Some((changed, path)) =
            self.outstanding_changes.pop_front_if(|(changed, _)| *changed <= zxid)
        {
            let latest = self.outstanding_changes_for_path.get(&path);
            if latest.is_some_and(|latest| latest.zxid == changed) {
                self.outstanding_changes_for_path.remove(&path);
            }
        }
    }

    /// The number of outstanding changes.
    pub fn outstanding(&self) -> usize {
        self.outstanding_changes.len()
    }
}

/// The state of a write that is being prepared.
struct PrepareContext<'a> {
    processor: &'a mut PrepRequestProcessor,
    tree: &'a DataTree,
    header: &'a TxnHeader,
    /// The identities of the client that submitted the write.
    identities: &'a [Identity],
    config: &'a QuorumPeerConfig,
    /// The previous outstanding change of each path that this write has changed.
    replaced_changes: Vec<(Arc<str>, Option<ChangeRecord>)>,
}

impl PrepareContext<'_> {
    /// Errors are the codes that clients receive.
    fn prepare_single(&mut self, request: &Request) -> Result<Txn, i32> {
        match request {
            Request::Create { path, data, acl, flags }
            | Request::Create2 { path, data, acl, flags } => {
                let flags = CreateFlags::from_wire(*flags);
                self.create(
                    path,
                    data,
                    acl,
                    flags.map(|flags| (flags.ephemeral.into(), flags.sequential)),
                )
            }
            Request::CreateContainer { path, data, acl, flags } => self.create(
                path,
                data,
                acl,
                (*flags == 4).then_some((EphemeralType::Container, false)),
            ),
            Request::CreateTtl { path, data, acl, flags, ttl_ms }
                if self.config.extended_types_enabled =>
            {
                let is_valid = matches!((*flags, *ttl_ms), (5 | 6, 1..=EphemeralType::MAX_TTL_MS));
                let mode = (EphemeralType::Ttl { ms: *ttl_ms }, *flags == 6);
                self.create(path, data, acl, is_valid.then_some(mode))
            }
            Request::DeleteContainer { path } => self.delete_container(path),
            Request::Delete { path, version } => self.delete(path, *version),
            Request::SetData { path, data, version } => {
                let mut node = self.get_record_for_path(path)?;
                let mut permission = perms::WRITE;
                defect!(self.config.mechanisms, ReadersMayWrite => permission = perms::READ);
                check_acl(&node.acl, permission, self.identities)?;
                node.version = check_and_inc_version(node.version, *version)?;
                let path = path.clone();
                let data = data.clone();
                let version = node.version;
                self.add_change_record(&path, Some(node));
                Ok(Txn::SetData { path, data, version })
            }
            Request::SetAcl { path, acl, version } => {
                let acl = fixup_acl(acl, self.identities)?;
                let mut node = self.get_record_for_path(path)?;
                check_acl(&node.acl, perms::ADMIN, self.identities)?;
                node.aversion = check_and_inc_version(node.aversion, *version)?;
                node.acl = acl.clone();
                let path = path.clone();
                let version = node.aversion;
                self.add_change_record(&path, Some(node));
                Ok(Txn::SetAcl { path, acl, version })
            }
            Request::Check { path, version } => {
                let node = self.get_record_for_path(path)?;
                check_acl(&node.acl, perms::READ, self.identities)?;
                let mut expected = *version;
                defect!(self.config.mechanisms, CheckIgnoresVersion => expected = -1);
                check_and_inc_version(node.version, expected)?;
                Ok(Txn::Check { path: path.clone(), version: node.version })
            }
            _ => Err(error_code::UNIMPLEMENTED),
        }
    }

    /// Validates a create in the same order as the real server, because the order determines which
    /// error clients see. `mode` holds the znode type and whether it is sequential, or `None` for
    /// invalid flags.
    fn create(
        &mut self,
        requested: &Arc<str>,
        data: &Option<Bytes>,
        acl: &Arc<[Acl]>,
        mode: Option<(EphemeralType, bool)>,
    ) -> Result<Txn, i32> {
        if requested.contains('\0') {
            return Err(error_code::BAD_ARGUMENTS);
        }
        let slash = requested.rfind('/').ok_or(error_code::BAD_ARGUMENTS)?;
        let mut acl = fixup_acl(acl, self.identities)?;
        let parent_path: Arc<str> = requested[..slash.max(1)].into();
        let mut parent = self.get_record_for_path(&parent_path)?;
        check_acl(&parent.acl, perms::CREATE, self.identities)?;
        defect!(self.config.mechanisms, CreateInheritsParentAcl => acl = parent.acl.clone());
        let (ephemeral, is_sequential) = mode.ok_or(error_code::BAD_ARGUMENTS)?;
        let mut suffix = parent.cversion;
        defect!(self.config.mechanisms, SequenceCountsChildren => suffix = parent.children as i32);
        let path = if is_sequential {
            format!("{requested}{suffix:010}").into()
        } else {
            requested.clone()
        };
        path::validate(&path).map_err(|_| error_code::BAD_ARGUMENTS)?;
        if self.get_record_for_path(&path).is_ok() {
            return Err(error_code::NODE_EXISTS);
        }
        if EphemeralType::of_owner(parent.owner).is_ephemeral() {
            return Err(error_code::NO_CHILDREN_FOR_EPHEMERALS);
        }
        parent.cversion = parent.cversion.wrapping_add(1);
        parent.children += 1;
        let parent_cversion = parent.cversion;
        let owner = ephemeral.to_owner(self.header.session);
        self.add_change_record(&parent_path, Some(parent));
        let version = 0;
        let cversion = 0;
        let aversion = 0;
        let children = 0;
        let node = PendingNode { version, cversion, aversion, owner, children, acl: acl.clone() };
        self.add_change_record(&path, Some(node));
        Ok(Txn::Create { path, data: data.clone(), acl, ephemeral, parent_cversion })
    }

    fn delete(&mut self, path: &Arc<str>, version: i32) -> Result<Txn, i32> {
        let built_in = matches!(&**path, "/" | "/zookeeper" | "/zookeeper/quota");
        if built_in || path.contains('\0') {
            return Err(error_code::BAD_ARGUMENTS);
        }
        let (parent_path, _) = path::split(path).ok_or(error_code::BAD_ARGUMENTS)?;
        let parent = self.get_record_for_path(parent_path)?;
        let node = self.get_record_for_path(path)?;
        check_acl(&parent.acl, perms::DELETE, self.identities)?;
        check_and_inc_version(node.version, version)?;
        if node.children > 0 {
            return Err(error_code::NOT_EMPTY);
        }
        self.record_deletion(path);
        Ok(Txn::Delete { path: path.clone() })
    }

    /// Deletes an expired container that was selected from the tree. If it has an outstanding
    /// change, it is left until the next container check.
    fn delete_container(&mut self, path: &Arc<str>) -> Result<Txn, i32> {
        if self.processor.outstanding_changes_for_path.contains_key(path) {
            return Err(error_code::BAD_VERSION);
        }
        self.get_record_for_path(path)?;
        self.record_deletion(path);
        Ok(Txn::Delete { path: path.clone() })
    }

    /// Prepares a multi. If an operation fails, all operations become errors: code 0 for earlier
    /// ones, the actual code for the failed one, and −2 for later ones. (Real servers log the
    /// earlier operations unchanged, and convert them when they apply the transaction.)
    fn multi(&mut self, parts: &[Request]) -> Vec<Txn> {
        let mut txns = Vec::with_capacity(parts.len());
        for part in parts {
            match self.prepare_single(part) {
                Ok(txn) => txns.push(txn),
                Err(code) => {
                    defect!(self.config.mechanisms, PartialMulti => {
                        txns.resize(parts.len(), Txn::Error { code });
                        break;
                    });
                    self.rollback_pending_changes();
                    txns.fill(Txn::Error { code: error_code::OK });
                    txns.push(Txn::Error { code });
                    let code = error_code::RUNTIME_INCONSISTENCY;
                    txns.resize(parts.len(), Txn::Error { code });
                    break;
                }
            }
        }
        txns
    }

    /// Deletes the session's ephemeral znodes, both in the tree and in outstanding creates, except
    /// those already being deleted. Their parents' child counts are decremented, so the parents can
    /// be deleted immediately. Before 3.4.7, such a parent could become impossible to delete
    /// (ZOOKEEPER-1878).
    fn close_session(&mut self) {
        let session = self.header.session;
        let mut owned: SortedSet<Arc<str>> = self.tree.ephemerals_of(session).cloned().collect();
        for (path, change) in &self.processor.outstanding_changes_for_path {
            match &change.node {
                Some(node) if node.owner == session => owned.insert(path.clone()),
                _ => owned.remove(path),
            };
        }
        owned.iter().for_each(|path| self.record_deletion(path));
    }

    fn record_deletion(&mut self, path: &Arc<str>) {
        if let Some((parent_path, _)) = path::split(path)
            && let Ok(mut parent) = self.get_record_for_path(parent_path)
        {
            parent.children = parent.children.saturating_sub(1);
            self.add_change_record(&parent_path.into(), Some(parent));
        }
        self.add_change_record(path, None);
    }

    /// The znode as it will be after all outstanding changes.
    fn get_record_for_path(&self, path: &str) -> Result<PendingNode, i32> {
        if let Some(change) = self.processor.outstanding_changes_for_path.get(path) {
            return change.node.clone().ok_or(error_code::NO_NODE);
        }
        let node = self.tree.get(path).ok_or(error_code::NO_NODE)?;
        let stat = node.stat_persisted();
        Ok(PendingNode {
            version: stat.version,
            cversion: stat.cversion,
            aversion: stat.aversion,
            owner: stat.ephemeral_owner,
            children: node.children().len(),
            acl: node.acl().clone(),
        })
    }

    fn add_change_record(&mut self, path: &Arc<str>, node: Option<PendingNode>) {
        let PrepRequestProcessor { outstanding_changes_for_path, outstanding_changes, .. } =
            &mut *self.processor;
        let zxid = self.header.zxid;
        let before = outstanding_changes_for_path.insert(path.clone(), ChangeRecord { zxid, node });
        outstanding_changes.push_back((zxid, path.clone()));
        self.replaced_changes.push((path.clone(), before));
    }

    /// Reverts every change of this write, including changes to parent znodes (ZOOKEEPER-1624).
    fn rollback_pending_changes(&mut self) {
        while let Some((path, before)) = self.replaced_changes.pop() {
            match before {
                Some(change) => self.processor.outstanding_changes_for_path.insert(path, change),
                None => self.processor.outstanding_changes_for_path.remove(&path),
            };
            self.processor.outstanding_changes.pop_back();
        }
    }
}

/// Checks the version against `expected` (−1 matches any version), and returns the next version.
fn check_and_inc_version(current: i32, expected: i32) -> Result<i32, i32> {
    if expected != -1 && expected != current {
        return Err(error_code::BAD_VERSION);
    }
    Ok(current.wrapping_add(1))
}

#[cfg(test)]
mod tests;
