//! The part of a server that is the same in every role: its configuration, database and clients.

use std::sync::Arc;

use machine::defect;

use crate::config::QuorumPeerConfig;
use crate::event::{Cx, QuorumPeerEvent};
use crate::mechanism::SessionClock;
use crate::quorum::Voters;
use crate::server::server_cnxn::ServerCnxnFactory;
use crate::server::session_tracker;
use crate::server::zk_database::ZkDatabase;
use crate::txn::TxnLogEntry;

pub struct ZooKeeperServer {
    pub config: QuorumPeerConfig,
    pub voters: Voters,
    pub db: ZkDatabase,
    pub cnxn_factory: ServerCnxnFactory,
}

impl ZooKeeperServer {
    pub fn new(config: QuorumPeerConfig, mut wall_ms: i64) -> Self {
        defect!(config.mechanisms, ReusesSessionIds => wall_ms = 0);
        let first_session = session_tracker::first_session_id(config.id, wall_ms);
        Self {
            voters: config.voters(),
            db: ZkDatabase::new(&config),
            cnxn_factory: ServerCnxnFactory::new(config.clone(), first_session),
            config,
        }
    }

    /// Applies a committed transaction. This is the only place where transactions become visible:
    /// the tree changes, watches fire, and the submitting client gets its reply.
    pub fn process_txn(&mut self, entry: &Arc<TxnLogEntry>, cx: &mut Cx) {
        defect!(cx, KeepsEphemerals if entry.txn == crate::txn::Txn::CloseSession => {
            self.db.tree.ephemerals.remove(&entry.header.session);
        });
        let result = self.db.process_txn(entry);
        cx.emit(QuorumPeerEvent::Applied {
            record: entry.clone(),
            tree_digest: self.db.tree().digest(),
            ephemerals_removed: result.ephemerals_removed,
        });
        self.cnxn_factory.txn_applied(entry, result, &mut self.db, cx);
    }

    /// The current time of the clock that measures session timeouts, in ms.
    pub fn session_clock_ms(&self, cx: &Cx) -> u64 {
        match self.config.mechanisms.session_clock {
            SessionClock::Wall => cx.wall_time().as_micros() / 1_000,
            SessionClock::Monotonic => cx.now().as_micros() / 1_000,
        }
    }
}
