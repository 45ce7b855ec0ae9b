//! Known issues in ZooKeeper releases: data that they leave unsynced, and files that they cannot
//! read.

use history::History;
use machine::{SortedMap, SortedSet};
use scenario::known_issue::KnownIssue;
use world::NodeId;
use zookeeper::event::QuorumPeerEvent;
use zookeeper::id::{Epoch, Zxid};

use crate::anomaly::Anomaly;

#[derive(Debug, Default)]
pub(super) struct ZooKeeperCauses {
    servers: SortedMap<NodeId, ServerCauses>,
}

#[derive(Debug, Default)]
struct ServerCauses {
    /// Whether the server's last startup attempt found an empty transaction log.
    has_empty_log: bool,
    /// The last snapshot that the server did not sync.
    unsynced_snapshot: Zxid,
    /// The snapshot from which the server last recovered.
    recovered_snapshot: Zxid,
    /// The epochs that the server entered before it had written the epoch's initial history to
    /// disk.
    early_epochs: SortedSet<Epoch>,
    /// The last zxid up to which the server's log is synced.
    synced_to: Zxid,
    /// The epochs whose files the server renamed without syncing the directory.
    renamed_epochs: SortedSet<Epoch>,
}

impl ZooKeeperCauses {
    pub fn on_event(&mut self, node: NodeId, event: &QuorumPeerEvent) {
        let server = self.servers.entry(node).or_default();
        match *event {
            QuorumPeerEvent::EmptyLogRefused { .. } => server.has_empty_log = true,
            QuorumPeerEvent::Recovered { snapshot, .. } => {
                server.has_empty_log = false;
                server.recovered_snapshot = snapshot;
            }
            QuorumPeerEvent::SnapshotLeftUnsynced { zxid } => server.unsynced_snapshot = zxid,
            QuorumPeerEvent::EpochEnteredEarly { epoch } => {
                server.early_epochs.insert(epoch);
            }
            QuorumPeerEvent::Synced { last_zxid } => server.synced_to = last_zxid,
            QuorumPeerEvent::EpochRenameLeftUnsynced { epoch } => {
                server.renamed_epochs.insert(epoch);
            }
            _ => {}
        }
    }

    pub fn explain(&self, anomaly: &Anomaly, history: &History) -> Option<KnownIssue> {
        let (Anomaly::NotServing(node)
        | Anomaly::HistoryGap(node, _)
        | Anomaly::EpochWithoutHistory(node, ..)
        | Anomaly::EpochForgotten(node, _)) = anomaly
        else {
            return None;
        };

        let server = self.servers.get(node)?;
        let has_lost_power = history.servers.get(node).is_some_and(|server| server.has_lost_power);
        match *anomaly {
            Anomaly::NotServing(_) if server.has_empty_log => {
                Some(KnownIssue::EmptyLogStopsZookeeper)
            }
            Anomaly::HistoryGap(_, zxid) | Anomaly::EpochWithoutHistory(_, _, zxid)
                if has_lost_power && server.was_in_lost_snapshot(zxid) =>
            {
                Some(KnownIssue::UnsyncedSnapshotLost)
            }
            Anomaly::EpochWithoutHistory(_, epoch, first)
                if server.early_epochs.contains(&epoch) && server.synced_to < first =>
            {
                Some(KnownIssue::EpochEnteredBeforeHistory)
            }
            Anomaly::EpochForgotten(_, epoch)
                if has_lost_power && server.renamed_epochs.contains(&epoch) =>
            {
                Some(KnownIssue::EpochRenameUndone)
            }
            _ => None,
        }
    }
}

impl ServerCauses {
    fn was_in_lost_snapshot(&self, zxid: Zxid) -> bool {
        self.recovered_snapshot < zxid && zxid <= self.unsynced_snapshot
    }
}
