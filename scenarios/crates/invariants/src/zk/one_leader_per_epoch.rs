//! Leaders and epochs of an ensemble. The epoch is the upper half of a zxid, so two leaders in one
//! epoch could assign the same zxid to different transactions.

use history::{History, ObservedServerState, ObservedZkServer};
use locales::{Message, message};
use machine::{SortedMap, SortedSet};
use world::NodeId;
use zookeeper::event::QuorumPeerEvent;
use zookeeper::id::{Epoch, Zxid};

use super::server_name;
use crate::anomaly::Anomaly;
use crate::check::{Check, CheckContext, ServerEvent, declare_check};

declare_check! {
    /// To break it: let half of the voters be a quorum, and split four servers in the middle.
    OneLeaderAtATime {
        name: "one-zookeeper-leader-at-a-time",
        rule: "Two servers never lead in the same epoch at the same time.",
        subscription: Servers,
    }
}

#[derive(Default)]
pub struct OneLeaderAtATime;

impl Check for OneLeaderAtATime {
    fn on_server_event(&mut self, event: ServerEvent<'_>, cx: &mut CheckContext<'_>) {
        let (QuorumPeerEvent::DiscoveryCompleted { epoch, .. }
        | QuorumPeerEvent::LeaderEstablished { epoch, .. }) = event.kind
        else {
            return;
        };
        cx.mark_evaluated();
        for (node, other) in cx.state.members(event.server.ensemble) {
            if let ObservedServerState::Leading { epoch: theirs, .. } = other.state
                && theirs == *epoch
                && node != event.node
            {
                let name = &event.server.name;
                let other = &other.name;
                cx.fail(message!(
                    "zab-two-leaders",
                    "{name} and {other} both lead in epoch {epoch}"
                ));
            }
        }
    }
}

declare_check! {
    /// An epoch has only one leader, which is established only once.
    ///
    /// To break it without violating `one-zookeeper-leader-at-a-time`: run the two halves of the
    /// ensemble one after the other.
    OneLeaderEver {
        name: "one-zookeeper-leader-per-epoch",
        rule: "An epoch has only one leader, ever.",
        subscription: Servers,
    }
}

#[derive(Default)]
pub struct OneLeaderEver {
    leaders: SortedMap<(usize, Epoch), NodeId>,
}

impl Check for OneLeaderEver {
    fn on_server_event(&mut self, event: ServerEvent<'_>, cx: &mut CheckContext<'_>) {
        let QuorumPeerEvent::LeaderEstablished { epoch, .. } = event.kind else { return };
        let name = &event.server.name;
        cx.mark_evaluated();
        if let Some(first) = self.leaders.insert((event.server.ensemble, *epoch), event.node) {
            cx.fail(if first == event.node {
                message!(
                    "zab-epoch-led-twice",
                    "{name} becomes leader of epoch {epoch} for the second time"
                )
            } else {
                let first = server_name(cx.state, first);
                message!(
                    "zab-epoch-reused",
                    "{name} becomes leader of epoch {epoch}, which {first} has led before"
                )
            });
        }
    }
}

declare_check! {
    /// The epochs on a server's disk never decrease, and a server in an epoch has the history
    /// with which that epoch began.
    ///
    /// Elections compare epochs first. A server that forgets its accepted epoch may support an old
    /// leader. A server with an epoch but without its history wins against those that have it.
    ///
    /// To break it: let a power loss undo the rename of `acceptedEpoch`. Or write `currentEpoch`
    /// before the transactions of that epoch are on disk, and lose power in between
    /// (ZOOKEEPER-4643).
    EpochOrder {
        name: "zookeeper-epoch-order",
        rule: "Epochs on disk never decrease, and each comes with its history.",
        subscription: Servers,
    }
}

#[derive(Default)]
pub struct EpochOrder {
    persisted: SortedMap<NodeId, PersistedEpochs>,
    /// The last transaction of each leader at the start of its epoch, and the fingerprint up to it.
    initial_histories: SortedMap<(usize, Epoch), (Zxid, u64)>,
}

#[derive(Default)]
struct PersistedEpochs {
    wipes: u64,
    accepted: Epoch,
    current: Epoch,
    /// A leader replaces part of the history that belongs to `current`, before the new epoch is
    /// written.
    is_history_changing: bool,
}

impl Check for EpochOrder {
    fn on_server_event(&mut self, event: ServerEvent<'_>, cx: &mut CheckContext<'_>) {
        let ServerEvent { node, server, kind } = event;
        match kind {
            QuorumPeerEvent::DiscoveryCompleted { epoch, .. } => {
                let last = server.last_zxid();
                let history = (last, server.history.fingerprint_at(last));
                self.initial_histories.insert((server.ensemble, *epoch), history);
            }
            QuorumPeerEvent::FollowerSyncStarted { follower, mode, .. } if *mode != "DIFF" => {
                if let Some(follower) = cx.state.node_by_server_id(server.ensemble, *follower) {
                    self.persisted.entry(follower).or_default().is_history_changing = true;
                }
            }
            QuorumPeerEvent::FollowerServing { .. } | QuorumPeerEvent::LeaderEstablished { .. } => {
                let name = &server.name;
                let last = server.last_zxid();
                let current = server.current_epoch;
                if last.epoch() > current {
                    cx.fail(message!(
                        "zab-epoch-behind-history",
                        "{name} serves in epoch {current}, but has {last}"
                    ));
                }
            }
            QuorumPeerEvent::Recovered { .. } => {
                self.check_epochs_kept(node, server, cx);
                self.check_initial_history(node, server, cx);
                self.update(node, server, cx);
            }
            QuorumPeerEvent::AcceptedEpochPersisted { .. } => self.update(node, server, cx),
            QuorumPeerEvent::CurrentEpochPersisted { .. } => {
                self.persisted.entry(node).or_default().is_history_changing = false;
                self.update(node, server, cx);
            }
            _ => {}
        }
    }
}

impl EpochOrder {
    /// The server has recovered from disk: the epochs must be unchanged, unless the disk was wiped.
    fn check_epochs_kept(
        &mut self,
        node: NodeId,
        server: &ObservedZkServer,
        cx: &mut CheckContext<'_>,
    ) {
        let before = self.persisted.entry(node).or_default();
        if before.wipes != server.wipe_count {
            *before = PersistedEpochs { wipes: server.wipe_count, ..PersistedEpochs::default() };
        }
        let name = &server.name;
        let accepted = server.accepted_epoch;
        let current = server.current_epoch;
        if accepted < before.accepted {
            let was = before.accepted;
            cx.fail_with(
                Anomaly::EpochForgotten(node, was),
                message!(
                    "zab-accepted-epoch-lost",
                    "{name} had accepted epoch {was} and recovers epoch {accepted}"
                ),
            );
        }
        if current < before.current {
            let was = before.current;
            cx.fail_with(
                Anomaly::EpochForgotten(node, was),
                message!(
                    "zab-current-epoch-lost",
                    "{name} was in epoch {was} and recovers epoch {current}"
                ),
            );
        }
        before.accepted = accepted;
        before.current = current;
    }

    fn check_initial_history(
        &self,
        node: NodeId,
        server: &ObservedZkServer,
        cx: &mut CheckContext<'_>,
    ) {
        let epoch = server.current_epoch;
        let changing = self.persisted.get(&node).is_some_and(|one| one.is_history_changing);
        if let Some((first, fingerprint)) = self.initial_histories.get(&(server.ensemble, epoch))
            && server.history.fingerprint_at(*first) != *fingerprint
            && !changing
        {
            let name = &server.name;
            let last = server.last_zxid();
            cx.fail_with(
                Anomaly::EpochWithoutHistory(node, epoch, *first),
                message!(
                    "zab-epoch-without-history",
                    "{name} recovers epoch {epoch} with a history up to {last}, but that epoch \
                     started with a history up to {first}"
                ),
            );
        }
    }

    fn update(&mut self, node: NodeId, server: &ObservedZkServer, cx: &mut CheckContext<'_>) {
        let before = self.persisted.entry(node).or_default();
        let name = &server.name;
        let accepted = server.accepted_epoch;
        let current = server.current_epoch;
        cx.mark_evaluated();
        if accepted < before.accepted || current < before.current {
            cx.fail(message!(
                "zab-epoch-decreased",
                "{name} goes back to accepted epoch {accepted}, current {current}"
            ));
        }
        if current > accepted {
            cx.fail(message!(
                "zab-epoch-not-accepted",
                "{name} is in epoch {current}, but has only accepted {accepted}"
            ));
        }
        before.accepted = accepted;
        before.current = current;
    }
}

declare_check! {
    /// A server promises an epoch once, and only when it is on its disk. A leader serves only
    /// when a quorum has entered its epoch.
    ///
    /// Otherwise a server may forget the promise in a crash, and promise the same epoch to another
    /// leader. To break it: send the message while the file is still being written. The same holds
    /// for `currentEpoch` and the acknowledgement of NEWLEADER (ZOOKEEPER-1282).
    EpochPromises {
        name: "zookeeper-epoch-promise",
        rule: "An epoch is promised once, and counts only when it is on disk.",
        subscription: Servers,
    }
}

#[derive(Default)]
pub struct EpochPromises {
    /// By server, the number of times that its disk was wiped, and epoch.
    promised: SortedSet<(NodeId, u64, Epoch)>,
    entered: SortedSet<(NodeId, Epoch)>,
}

impl Check for EpochPromises {
    fn on_server_event(&mut self, event: ServerEvent<'_>, cx: &mut CheckContext<'_>) {
        let ServerEvent { node, server, kind } = event;
        let name = &server.name;
        let accepted = server.accepted_epoch;
        match *kind {
            QuorumPeerEvent::EpochPromised { epoch } => {
                cx.mark_evaluated();
                if accepted < epoch {
                    cx.fail(message!(
                        "zab-accepted-epoch-not-stored",
                        "{name} acknowledges epoch {epoch}, but has {accepted} on disk"
                    ));
                } else if !self.promised.insert((node, server.wipe_count, epoch)) {
                    cx.fail(message!(
                        "zab-epoch-accepted-twice",
                        "{name} acknowledges epoch {epoch} for the second time"
                    ));
                }
            }
            QuorumPeerEvent::CurrentEpochPersisted { epoch } => {
                self.entered.insert((node, epoch));
            }
            QuorumPeerEvent::LeaderEstablished { epoch, .. }
                if self.promised.contains(&(node, server.wipe_count, epoch)) =>
            {
                let members = cx.state.members(server.ensemble);
                let entered = members.filter(|(other, _)| self.entered.contains(&(*other, epoch)));
                if !cx.state.voters(server.ensemble).is_quorum(entered.map(|(_, one)| one.sid)) {
                    cx.fail(message!(
                        "zab-serves-too-early",
                        "{name} serves before a quorum has entered epoch {epoch}"
                    ));
                }
            }
            QuorumPeerEvent::NewLeaderAcked { epoch, .. } if server.current_epoch < epoch => {
                let stored = server.current_epoch;
                cx.fail(message!(
                    "zab-current-epoch-not-stored",
                    "{name} enters epoch {epoch}, but has {stored} on disk"
                ));
            }
            _ => {}
        }
    }
}

declare_check! {
    /// Before its first proposal, a leader has every transaction that any server delivered in an
    /// older epoch.
    ///
    /// A leader derives its proposals from its data tree: versions, sequence numbers and sessions.
    /// To break it: elect the leader by server id alone.
    PrimaryIntegrity {
        name: "zab-primary-integrity",
        rule: "A new leader has everything that was delivered in older epochs.",
        subscription: Servers,
    }
}

#[derive(Default)]
pub struct PrimaryIntegrity {
    /// By zxid: the digest, and the first serving server that delivered it.
    delivered: SortedMap<(usize, Zxid), (u64, NodeId)>,
    proposing: SortedMap<(usize, Epoch), NodeId>,
}

impl Check for PrimaryIntegrity {
    fn on_server_event(&mut self, event: ServerEvent<'_>, cx: &mut CheckContext<'_>) {
        let ServerEvent { node, server, kind } = event;
        match kind {
            QuorumPeerEvent::Applied { record, .. } if server.is_serving() => {
                let key = (server.ensemble, record.header.zxid);
                self.delivered.entry(key).or_insert((record.digest, node));
            }
            QuorumPeerEvent::Proposed(record) => {
                let epoch = record.header.zxid.epoch();
                if self.proposing.insert((server.ensemble, epoch), node) != Some(node) {
                    cx.mark_evaluated_if(!self.delivered.is_empty());
                    cx.fail(self.missing_delivered(epoch, server, cx.state));
                }
            }
            _ => {}
        }
    }
}

impl PrimaryIntegrity {
    fn missing_delivered(
        &self,
        epoch: Epoch,
        leader: &ObservedZkServer,
        state: &History,
    ) -> Option<Message> {
        let older = (leader.ensemble, Zxid::ZERO)..(leader.ensemble, Zxid::new(epoch, 0));
        let mut missing = self.delivered.range(older).filter(|((_, zxid), (digest, _))| {
            leader.entry(*zxid).is_none_or(|entry| entry.digest != *digest)
        });
        let ((_, zxid), (_, by)) = missing.next_back()?;
        let name = &leader.name;
        let by = server_name(state, *by);
        let last = leader.last_zxid();
        Some(message!(
            "zab-proposes-with-gap",
            "{name} starts to propose in epoch {epoch} with a history up to {last} that \
                 lacks {zxid}, which {by} has applied"
        ))
    }
}
