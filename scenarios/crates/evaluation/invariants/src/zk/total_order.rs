//! All servers deliver the same transactions in the same order and have the same data tree. Clients
//! can read from any server, so the trees must not differ at the same zxid.

use history::{History, ObservedZkServer};
use locales::{Message, message};
use machine::SortedMap;
use world::NodeId;
use zookeeper::event::QuorumPeerEvent;
use zookeeper::id::Zxid;
use zookeeper::txn::TxnLogEntry;

use super::server_name;
use crate::invariant::{Invariant, InvariantContext, ServerEvent, declare_invariant};

declare_invariant! {
    /// Servers that delivered the same zxid have the same transaction content and the same data
    /// tree, whether they obtained it from the log, a snapshot or the leader.
    ///
    /// Example bug: a follower omits one transaction of a DIFF from its log and then restarts (as
    /// in ZOOKEEPER-4925).
    PrefixConsistency {
        id: ZooKeeperTreesAgree,
        rule: "Servers that applied the same transactions have the same data tree.",
        subscription: Servers,
    }
}

#[derive(Default)]
pub struct PrefixConsistency {
    delivered: SortedMap<(usize, Zxid), FirstDelivery>,
    /// The tree digest for each history and the first server that had it, keyed by ensemble and
    /// history fingerprint.
    trees: SortedMap<(usize, u64), (u64, NodeId)>,
    fuzzy_snapshots: SortedMap<NodeId, FuzzySnapshot>,
}

struct FirstDelivery {
    digest: u64,
    tree: u64,
    by: NodeId,
}

/// A fuzzy snapshot may contain transactions that are later than the zxid in its name. If the log
/// after the snapshot was lost, the tree can be compared only once those transactions have been
/// reapplied.
#[derive(Debug, Default)]
pub(super) struct FuzzySnapshot {
    applied: Zxid,
    until: Zxid,
}

impl FuzzySnapshot {
    /// Whether, after this event, the data tree reflects exactly the transactions up to the last
    /// one applied.
    pub(super) fn is_exact_after(&mut self, event: &QuorumPeerEvent) -> bool {
        match event {
            QuorumPeerEvent::Applied { record, .. } => {
                self.applied = self.applied.max(record.header.zxid);
                record.header.zxid >= self.until
            }
            QuorumPeerEvent::SnapshotInstalled { zxid, .. } => {
                *self = Self { applied: *zxid, until: Zxid::ZERO };
                true
            }
            QuorumPeerEvent::Recovered { last_zxid, .. } => {
                if *last_zxid < self.applied {
                    self.until = self.until.max(self.applied);
                }
                self.applied = *last_zxid;
                *last_zxid >= self.until
            }
            _ => true,
        }
    }
}

impl Invariant for PrefixConsistency {
    fn on_server_event(&mut self, event: ServerEvent<'_>, cx: &mut InvariantContext<'_>) {
        let (QuorumPeerEvent::Applied { tree_digest, .. }
        | QuorumPeerEvent::SnapshotInstalled { tree_digest, .. }
        | QuorumPeerEvent::Recovered { tree_digest, .. }) = event.kind
        else {
            return;
        };
        let ServerEvent { node, server, kind } = event;
        if !self.fuzzy_snapshots.entry(node).or_default().is_exact_after(kind) {
            return;
        }

        let name = &server.name;
        let tree = *tree_digest;
        if let QuorumPeerEvent::Applied { record, .. } = kind {
            let zxid = record.header.zxid;
            let digest = record.digest;
            let history = (server.ensemble, server.history.fingerprint_at(zxid));
            self.trees.entry(history).or_insert((tree, node));
            let delivery = FirstDelivery { digest, tree, by: node };
            let first = self.delivered.entry((server.ensemble, zxid)).or_insert(delivery);
            cx.mark_evaluated_if(first.by != node);
            let other = server_name(cx.state, first.by);
            if first.digest != digest {
                cx.fail(message!(
                    "transactions-differ",
                    "{name} and {other} apply different transactions as {zxid}"
                ));
            } else if first.tree != tree {
                cx.fail(message!(
                    "trees-differ",
                    "{name} and {other} have different trees after {zxid}"
                ));
            }
            return;
        }

        let last = server.last_zxid();
        let history = (server.ensemble, server.history.fingerprint_at(last));
        let (first, by) = *self.trees.entry(history).or_insert((tree, node));
        if first != tree {
            let other = server_name(cx.state, by);
            cx.fail(message!(
                "loaded-tree-differs",
                "{name} and {other} have different data trees after loading the same \
                 transactions up to {last}"
            ));
        }
    }
}

declare_invariant! {
    /// Every server delivers the committed transactions in the same order and without gaps.
    ///
    /// Replicas stay identical only if they apply transactions in the same order. If two
    /// transactions are swapped, conditional updates have different results. Example bug: a
    /// follower that has received two commits applies the second one first (as in ZOOKEEPER-962).
    TotalOrder {
        id: ZabTotalOrder,
        rule: "All servers deliver the committed transactions in the same order.",
        subscription: Servers,
    }
}

#[derive(Default)]
pub struct TotalOrder {
    positions: SortedMap<NodeId, AppliedPosition>,
}

#[derive(Clone, Copy, Default)]
struct AppliedPosition {
    last: Zxid,
    /// After a role change, more of the log may have been applied without an event.
    may_be_further: bool,
}

impl AppliedPosition {
    fn at(last: Zxid) -> Self {
        Self { last, may_be_further: false }
    }
}

impl Invariant for TotalOrder {
    fn on_server_event(&mut self, event: ServerEvent<'_>, cx: &mut InvariantContext<'_>) {
        let position = self.positions.entry(event.node).or_default();
        match event.kind {
            QuorumPeerEvent::Recovered { last_zxid, .. } => {
                *position = AppliedPosition::at(*last_zxid)
            }
            QuorumPeerEvent::SnapshotInstalled { zxid, .. } => {
                *position = AppliedPosition::at(*zxid)
            }
            QuorumPeerEvent::RoleLost(_) => position.may_be_further = true,
            QuorumPeerEvent::FollowerServing { .. } => {
                cx.fail(uncommitted_in_tree(event.server, cx.state));
            }
            QuorumPeerEvent::Applied { record, .. } => {
                cx.mark_evaluated();
                cx.fail(delivery_error(record, *position, event.server, cx.state));
                *position = AppliedPosition::at(record.header.zxid);
            }
            _ => {}
        }
    }
}

/// Reports an uncommitted transaction in a serving follower's tree. Recovery applies the whole log,
/// so synchronisation must undo transactions that were never committed.
fn uncommitted_in_tree(follower: &ObservedZkServer, state: &History) -> Option<Message> {
    let history = follower.history.iter().map(|entry| entry.zxid);
    let zxid = history
        .take_while(|zxid| *zxid <= follower.last_processed)
        .find(|zxid| state.committed_state(follower).digest(*zxid).is_none())?;
    Some(message!(
        "uncommitted-in-tree",
        "{server} serves a data tree that contains {zxid}, which was never committed",
        server = follower.name
    ))
}

fn delivery_error(
    record: &TxnLogEntry,
    position: AppliedPosition,
    server: &ObservedZkServer,
    state: &History,
) -> Option<Message> {
    let name = &server.name;
    let zxid = record.header.zxid;
    let before = position.last;
    if zxid <= before {
        return Some(message!(
            "applied-out-of-order",
            "{name} applies {zxid} out of order, after {before}"
        ));
    }

    let committed_state = state.committed_state(server);
    if server.is_serving() {
        match committed_state.digest(zxid) {
            None => {
                return Some(message!(
                    "uncommitted-applied",
                    "{name} applies {zxid}, which was never committed"
                ));
            }
            Some(digest) if digest != record.digest => {
                return Some(message!(
                    "wrong-transaction-applied",
                    "{name} applies a transaction at zxid {zxid} that differs from the committed \
                     one"
                ));
            }
            Some(_) => {}
        }
    }

    let next = committed_state.txns.partition_point(|(committed, _)| *committed <= before);
    let (next, _) = committed_state.txns.get(next)?;
    if *next >= zxid || position.may_be_further {
        return None;
    }
    Some(message!("transaction-skipped", "{name} applies {zxid} after {before} and skips {next}"))
}

declare_invariant! {
    /// A leader proposes transactions with consecutive zxids, and no server returns to an older
    /// epoch.
    ///
    /// Followers rely on the order in which proposals arrive, and an acknowledgement covers all
    /// previous transactions. Example bug: the leader sends the second of two queued requests
    /// first.
    PrimaryOrder {
        id: ZabPrimaryOrder,
        rule: "Leaders propose consecutive zxids, and epochs are delivered in order.",
        subscription: Servers,
    }
}

#[derive(Default)]
pub struct PrimaryOrder {
    /// The last proposal of each server in its current role.
    proposed: SortedMap<NodeId, Zxid>,
    delivered: SortedMap<NodeId, Zxid>,
}

impl Invariant for PrimaryOrder {
    fn on_server_event(&mut self, event: ServerEvent<'_>, cx: &mut InvariantContext<'_>) {
        let ServerEvent { node, server, kind } = event;
        let name = &server.name;
        match kind {
            QuorumPeerEvent::LeaderEstablished { epoch, .. } => {
                self.proposed.insert(node, Zxid::new(*epoch, 0));
            }
            QuorumPeerEvent::StandaloneStarted => {
                self.proposed.insert(node, server.last_zxid());
            }
            QuorumPeerEvent::Proposed(record) => {
                let zxid = record.header.zxid;
                cx.mark_evaluated();
                match self.proposed.insert(node, zxid) {
                    Some(before) if before.next() == Some(zxid) => {}
                    Some(before) => cx.fail(message!(
                        "proposed-out-of-order",
                        "{name} proposes the non-consecutive zxid {zxid} after {before}"
                    )),
                    None => cx.fail(message!(
                        "follower-proposes",
                        "{name} proposes {zxid} although it is not the leader"
                    )),
                }
            }
            QuorumPeerEvent::Recovered { last_zxid, .. } => {
                self.delivered.insert(node, *last_zxid);
            }
            QuorumPeerEvent::Applied { record, .. } => {
                let zxid = record.header.zxid;
                let before = self.delivered.insert(node, zxid).unwrap_or_default();
                if zxid.epoch() < before.epoch() {
                    cx.fail(message!(
                        "applied-after-later-epoch",
                        "{name} applies {zxid} after {before}, which is from a later epoch"
                    ));
                }
            }
            _ => {}
        }
    }
}
