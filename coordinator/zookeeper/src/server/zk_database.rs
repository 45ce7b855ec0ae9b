//! The replicated state of one server (`ZKDatabase`): the tree, the last committed transactions,
//! and the files that store them.

use std::collections::VecDeque;
use std::sync::Arc;

use machine::{Duration, Input};

use crate::config::QuorumPeerConfig;
use crate::data_tree::{DataTree, ProcessTxnResult};
use crate::event::Cx;
use crate::id::{Epoch, Zxid};
use crate::persistence::{COMMIT_LOG_COUNT, Storage, StorageConfig, StorageEvent};
use crate::txn::TxnLogEntry;

pub struct ZkDatabase {
    pub(crate) tree: DataTree,
    committed_log: VecDeque<Arc<TxnLogEntry>>,
    /// The transaction log, the snapshots and the epoch files.
    pub storage: Storage,
    accepted_epoch: Epoch,
    current_epoch: Epoch,
}

impl ZkDatabase {
    /// An empty database. Call [`Storage::recover`] first.
    pub fn new(config: &QuorumPeerConfig) -> Self {
        let storage = Storage::new(StorageConfig {
            data_dir: config.data_dir.clone(),
            data_log_dir: config.data_log_dir.clone(),
            snap_count: config.snap_count,
            snap_retain_count: config.snap_retain_count,
            purge_interval: Duration::from_secs(3600).saturating_mul(config.purge_interval_hours),
            force_sync: config.force_sync,
            mechanisms: config.mechanisms.clone(),
        });
        let tree = DataTree::new();
        let committed_log = VecDeque::new();
        Self { tree, committed_log, storage, accepted_epoch: Epoch(0), current_epoch: Epoch(0) }
    }

    pub fn tree(&self) -> &DataTree {
        &self.tree
    }

    /// The last committed transactions, for followers that lag behind.
    pub fn committed_log(&self) -> &VecDeque<Arc<TxnLogEntry>> {
        &self.committed_log
    }

    /// This server's last zxid, which it also uses in leader elections.
    pub fn last_zxid(&self) -> Zxid {
        self.tree.last_zxid()
    }

    /// The last epoch accepted from a leader (`acceptedEpoch`).
    pub fn accepted_epoch(&self) -> Epoch {
        self.accepted_epoch
    }

    /// The epoch of the leader whose history this server has (`currentEpoch`).
    pub fn current_epoch(&self) -> Epoch {
        self.current_epoch
    }

    pub fn handle(&mut self, input: &Input, cx: &mut Cx) {
        self.storage.handle(input, &self.tree, cx);
    }

    /// Returns the next completed disk operation, after updating the database with any recovered
    /// state or persisted epoch. This happens in every role.
    pub fn next_event(&mut self) -> Option<StorageEvent> {
        let mut event = self.storage.next_event()?;
        match &mut event {
            StorageEvent::Recovered(recovered) => {
                self.tree = std::mem::take(&mut recovered.tree);
                self.committed_log = std::mem::take(&mut recovered.committed_log);
                self.accepted_epoch = recovered.accepted_epoch;
                self.current_epoch = recovered.current_epoch;
            }
            StorageEvent::AcceptedEpochPersisted { epoch } => self.accepted_epoch = *epoch,
            StorageEvent::CurrentEpochPersisted { epoch } => self.current_epoch = *epoch,
            _ => {}
        }
        Some(event)
    }

    /// Applies a transaction to the tree, without notifying clients: see
    /// [`super::zookeeper_server::ZooKeeperServer::process_txn`].
    pub fn process_txn(&mut self, entry: &Arc<TxnLogEntry>) -> ProcessTxnResult {
        self.committed_log.push_back(entry.clone());
        if self.committed_log.len() > COMMIT_LOG_COUNT {
            self.committed_log.pop_front();
        }
        self.tree.process_txn(&entry.header, &entry.txn)
    }

    /// Sets the last zxid to that of NEWLEADER, which is not a transaction.
    pub fn begin_epoch(&mut self, epoch: Epoch) {
        self.tree.advance_last_zxid(Zxid::new(epoch, 0));
    }

    /// Replaces the tree with the leader's. The caller must then take a snapshot of it.
    pub fn install_snapshot(&mut self, tree: DataTree, cx: &mut Cx) {
        self.tree = tree;
        self.committed_log.clear();
        self.storage.reset_after_install(self.tree.last_zxid(), cx);
    }

    /// Starts a snapshot of the tree, which is synced if `synced` is true.
    pub fn take_snapshot(&mut self, synced: bool, cx: &mut Cx) {
        self.storage.take_snapshot(&self.tree, synced, cx);
    }
}
