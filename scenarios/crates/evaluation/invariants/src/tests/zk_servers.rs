//! Tests for the ZooKeeper replication invariants.

use std::sync::Arc;

use history::DiskDamage;
use world::NodeId;
use zookeeper::event::QuorumPeerEvent;
use zookeeper::id::{Epoch, ServerId, SessionId, Zxid};
use zookeeper::txn::{Txn, TxnHeader, TxnLogEntry};

use super::InvariantHarness;

fn z(epoch: u32, counter: u32) -> Zxid {
    Zxid::new(Epoch(epoch), counter)
}

fn record(zxid: Zxid) -> Arc<TxnLogEntry> {
    let header = TxnHeader { session: SessionId(1), cxid: 0, zxid, time_ms: 0 };
    Arc::new(TxnLogEntry::new(header, Txn::CloseSession))
}

/// Three servers of one ensemble; each transaction takes ten bytes of a log.
struct Ensemble(InvariantHarness);

impl Ensemble {
    /// Creates three servers whose logs are synced up to these lengths.
    fn new(durable: [u64; 3]) -> Self {
        let mut harness =
            InvariantHarness::new(&[("committed-write-lost", "zookeeper-epoch-promise")], 1..=3);
        harness.world.durable = (1..).map(NodeId).zip(durable).collect();
        Self(harness)
    }

    fn event(&mut self, server: u32, event: QuorumPeerEvent) {
        self.0.server_event(server, event);
    }

    #[track_caller]
    fn expect(&mut self, invariants: &[&str]) {
        self.0.expect(invariants);
    }

    fn log(&mut self, server: u32, zxids: &[Zxid]) {
        for zxid in zxids.iter().copied() {
            let digest = record(zxid).digest;
            let end_offset = u64::from(zxid.counter()) * 10;
            let event = QuorumPeerEvent::Logged { zxid, digest, file: "log".into(), end_offset };
            self.event(server, event);
        }
    }

    fn recover(&mut self, server: u32, snapshot: Zxid, log: &[Zxid], tree_digest: u64, epoch: u32) {
        let replayed = log.iter().map(|zxid| (*zxid, record(*zxid).digest)).collect();
        let event = QuorumPeerEvent::Recovered {
            snapshot,
            replayed,
            last_zxid: log.last().copied().unwrap_or(snapshot),
            tree_digest,
            accepted_epoch: Epoch(epoch),
            current_epoch: Epoch(epoch),
        };
        self.event(server, event);
    }

    fn enter_epoch(&mut self, server: u32, epoch: u32) {
        let epoch = Epoch(epoch);
        self.event(server, QuorumPeerEvent::AcceptedEpochPersisted { epoch });
        self.event(server, QuorumPeerEvent::CurrentEpochPersisted { epoch });
    }

    fn lead(&mut self, server: u32, epoch: u32) {
        self.enter_epoch(server, epoch);
        let epoch = Epoch(epoch);
        let last_zxid = self.0.state.servers[&NodeId(server)].last_zxid();
        self.event(server, QuorumPeerEvent::DiscoveryCompleted { epoch, last_zxid });
        self.event(server, QuorumPeerEvent::LeaderEstablished { epoch, last_zxid });
    }

    fn follow(&mut self, server: u32, leader: u64, epoch: u32) {
        self.enter_epoch(server, epoch);
        let leader = ServerId(leader);
        let epoch = Epoch(epoch);
        self.event(server, QuorumPeerEvent::FollowerServing { leader, epoch });
    }

    /// Server 1 proposes and commits a transaction that these servers acknowledge.
    fn commit(&mut self, zxid: Zxid, acknowledged_by: &[u32]) {
        self.event(1, QuorumPeerEvent::Proposed(record(zxid)));
        for server in acknowledged_by {
            self.log(*server, &[zxid]);
            self.event(*server, QuorumPeerEvent::Acknowledged { zxid });
        }
        self.event(1, QuorumPeerEvent::Committed { zxid });
    }

    fn deliver(&mut self, server: u32, zxid: Zxid, tree_digest: u64) {
        let record = record(zxid);
        let ephemerals_removed = 0;
        self.event(server, QuorumPeerEvent::Applied { record, tree_digest, ephemerals_removed });
    }
}

#[test]
fn a_power_loss_loses_only_unsynced_transactions() {
    let mut zk = Ensemble::new([20, 0, 0]);
    zk.log(1, &[z(1, 1), z(1, 2), z(1, 3), z(1, 4)]);
    zk.recover(1, Zxid::ZERO, &[z(1, 1), z(1, 2), z(1, 3)], 0, 1);
    zk.expect(&[]);
    zk.recover(1, Zxid::ZERO, &[z(1, 1)], 0, 1);
    zk.expect(&["zookeeper-recovers-history"]);
    // A gap in the history.
    zk.log(1, &[z(1, 2), z(1, 3)]);
    zk.recover(1, Zxid::ZERO, &[z(1, 1), z(1, 3)], 0, 1);
    zk.expect(&["zookeeper-recovers-history"]);
}

#[test]
fn epochs_are_lost_only_with_the_whole_disk() {
    let mut zk = Ensemble::new([0; 3]);
    zk.enter_epoch(1, 4);
    zk.log(1, &[z(4, 1)]);
    zk.0.state.disk_damaged(NodeId(1), DiskDamage::Wiped, "");
    zk.recover(1, Zxid::ZERO, &[], 0, 0);
    zk.expect(&[]);
    zk.enter_epoch(1, 5);
    zk.recover(1, Zxid::ZERO, &[], 0, 4);
    // One violation each for the accepted epoch and the current epoch.
    zk.expect(&["zookeeper-epoch-order", "zookeeper-epoch-order"]);
}

#[test]
fn truncated_transactions_do_not_reappear_from_a_snapshot() {
    let mut zk = Ensemble::new([0; 3]);
    zk.log(2, &[z(1, 1), z(1, 2), z(1, 3)]);
    zk.event(2, QuorumPeerEvent::SnapshotTaken { zxid: z(1, 3), file: "snapshot".into() });
    zk.event(2, QuorumPeerEvent::Truncated { last_kept: z(1, 2) });
    zk.recover(2, z(1, 3), &[], 0, 1);
    zk.expect(&["zookeeper-recovers-history"]);
    assert_eq!(zk.0.state.servers[&NodeId(2)].last_zxid(), z(1, 3));
    // New transactions must not be confused with the truncated ones.
    zk.lead(1, 2);
    zk.event(1, QuorumPeerEvent::Proposed(record(z(2, 1))));
    zk.event(2, QuorumPeerEvent::Truncated { last_kept: z(1, 2) });
    zk.deliver(2, z(2, 1), 0);
    zk.recover(2, z(2, 1), &[], 0, 2);
    zk.expect(&[]);
}

#[test]
fn an_installed_snapshot_counts_once_it_is_on_disk() {
    let mut zk = Ensemble::new([99; 3]);
    zk.lead(1, 1);
    zk.commit(z(1, 1), &[1, 2]);
    zk.log(2, &[z(1, 2)]);
    zk.commit(z(1, 3), &[1, 3]);
    // The leader also skipped a zxid, which is not the subject of this test.
    zk.expect(&["zab-primary-order"]);
    let leader = ServerId(1);
    let zxid = z(1, 3);
    let installed = QuorumPeerEvent::SnapshotInstalled { leader, zxid, tree_digest: 0 };
    zk.event(2, installed.clone());
    zk.recover(2, Zxid::ZERO, &[z(1, 1), z(1, 2)], 7, 1);
    zk.expect(&[]);
    zk.event(2, installed);
    zk.event(2, QuorumPeerEvent::SnapshotTaken { zxid, file: "snapshot".into() });
    zk.recover(2, Zxid::ZERO, &[z(1, 1), z(1, 2)], 7, 1);
    zk.expect(&["zookeeper-recovers-history"]);
}

#[test]
fn a_commit_must_be_durable_on_a_quorum() {
    let mut zk = Ensemble::new([20, 10, 0]);
    zk.lead(1, 1);
    zk.commit(z(1, 1), &[1, 2]);
    zk.expect(&[]);
    zk.commit(z(1, 2), &[1, 2]);
    zk.expect(&["zookeeper-sync-before-ack", "committed-write-lost"]);
}

#[test]
fn only_serving_servers_must_not_apply_uncommitted_transactions() {
    let mut zk = Ensemble::new([99; 3]);
    zk.lead(1, 1);
    zk.commit(z(1, 1), &[1, 2]);
    zk.event(1, QuorumPeerEvent::Proposed(record(z(1, 2))));
    zk.log(1, &[z(1, 2)]);
    // Server 3 synchronises and applies everything that its leader has. The next leader need not
    // have those transactions.
    zk.deliver(3, z(1, 1), 0);
    zk.deliver(3, z(1, 2), 0);
    zk.lead(2, 2);
    zk.event(2, QuorumPeerEvent::Proposed(record(z(2, 1))));
    zk.expect(&[]);
    zk.follow(3, 2, 2);
    zk.expect(&["zab-total-order"]);
    zk.deliver(3, z(2, 1), 0);
    zk.expect(&["zab-total-order"]);
}

#[test]
fn an_epoch_requires_its_initial_history_except_during_resynchronisation() {
    let mut zk = Ensemble::new([0; 3]);
    zk.log(1, &[z(1, 1), z(1, 2)]);
    zk.log(2, &[z(1, 1), z(1, 2)]);
    zk.lead(1, 2);
    zk.enter_epoch(2, 2);
    zk.recover(2, Zxid::ZERO, &[z(1, 1)], 0, 2);
    zk.expect(&["zookeeper-epoch-order"]);
    let event = QuorumPeerEvent::FollowerSyncStarted {
        follower: ServerId(2),
        mode: "TRUNC",
        follower_last_zxid: z(1, 2),
        leader_last_zxid: z(1, 1),
    };
    zk.event(3, event);
    zk.recover(2, Zxid::ZERO, &[z(1, 1)], 0, 2);
    zk.expect(&[]);
}

#[test]
fn a_snapshot_may_contain_later_transactions() {
    let mut zk = Ensemble::new([99; 3]);
    zk.lead(1, 1);
    zk.follow(2, 1, 1);
    for (counter, tree) in [(1, 10), (2, 20), (3, 30)] {
        zk.commit(z(1, counter), &[1, 3]);
        zk.deliver(1, z(1, counter), tree);
        zk.deliver(2, z(1, counter), tree);
    }
    // The log is lost. The snapshot was started after the first transaction and contains parts of
    // the third.
    zk.recover(2, z(1, 1), &[], 11, 1);
    zk.deliver(2, z(1, 2), 21);
    zk.deliver(2, z(1, 3), 30);
    zk.expect(&[]);
    zk.recover(2, z(1, 1), &[z(1, 2), z(1, 3)], 31, 1);
    zk.expect(&["zookeeper-trees-agree"]);
}
