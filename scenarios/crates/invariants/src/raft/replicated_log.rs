//! Checks of the metadata log: what is committed, and that it stays.

use history::kafka::StateChange;
use history::raft::RaftReplica;
use kafka_wire::id::{BrokerId, Offset};
use kraft::controller::ControllerEvent;
use kraft::metadata::{MetadataDelta, MetadataImage, MetadataRecord};
use kraft::raft::{RaftEvent, RaftRole};
use locales::{Message, message};
use machine::{SortedMap, SortedSet};

use crate::anomaly::Anomaly;
use crate::check::{Check, CheckContext, RaftCheck, RaftReplicaEvent, declare_check};
use crate::skip::SkipReason;

declare_check! {
    /// A new leader has all committed records (LeaderCompleteness, Durability).
    ///
    /// To break it: vote without comparing logs. Kafka itself breaks it if a voter of a static
    /// quorum returns with an empty disk, and votes before it has caught up, or if an only voter
    /// loses power.
    QuorumLeaderCompleteness {
        name: "committed-metadata-lost",
        rule: "A new leader of the quorum has all committed metadata.",
        subscription: Raft,
    }
}

#[derive(Default)]
pub struct QuorumLeaderCompleteness;

impl Check for QuorumLeaderCompleteness {
    fn on_raft_event(&mut self, event: RaftReplicaEvent<'_>, cx: &mut CheckContext<'_>) {
        let raft = &cx.state.raft;
        let leader = event.replica;
        let committed = raft.committed();
        let end = leader.end();
        let epoch = leader.epoch;
        let is_elected =
            matches!(event.kind, RaftEvent::Transitioned { role: RaftRole::Leader, .. });
        cx.mark_evaluated_if(is_elected && committed.offset > Offset::ZERO);
        let mut message = match event.kind {
            RaftEvent::Transitioned { role: RaftRole::Leader, .. }
                if epoch > committed.epoch && !raft.contains(end, committed) =>
            {
                message!(
                    "raft-leader-incomplete",
                    "leads epoch {epoch} with a log up to {end}, but {committed} is committed"
                )
            }
            RaftEvent::HighWatermarkMoved(_) if raft.has_lost_metadata() => {
                message!("raft-committed-replaced", "replaces committed metadata in epoch {epoch}")
            }
            RaftEvent::Recovered(_) if raft.has_lost_metadata() => {
                let id = leader.id;
                let message = message!(
                    "raft-committed-not-recovered",
                    "node {id} recovers up to {end}, but had committed {committed}"
                );
                return cx.fail_with(Anomaly::UnflushedCommitLost, message);
            }
            _ => return,
        };
        if let Some((_, damaged)) = raft.controllers().find(|(_, it)| it.is_damaged) {
            message = message!(
                "raft-after-disk-loss",
                "{@message}; node {id} had lost data from its disk",
                id = damaged.id
            );
        }
        cx.fail(message!("node-violation", "node {id} {@what}", id = leader.id, what = message));
    }
}

declare_check! {
    /// A majority of the leader's current voters has flushed what it commits
    /// (MajorityReachedHighWatermark). Kafka makes one exception: an only voter commits first.
    ///
    /// To break it: fetch before the flush.
    MajorityReachedHighWatermark {
        name: "metadata-on-a-majority",
        rule: "Committed metadata is on the disks of a majority of the voters.",
        subscription: Raft,
        suspended_by: [LostMetadata],
    }
}

#[derive(Default)]
pub struct MajorityReachedHighWatermark;

impl RaftCheck for MajorityReachedHighWatermark {
    fn violation(
        &mut self,
        event: RaftReplicaEvent<'_>,
        cx: &mut CheckContext<'_>,
    ) -> Option<Message> {
        let raft = &cx.state.raft;
        let leader = event.replica;
        let (RaftEvent::HighWatermarkMoved(offset), true) = (event.kind, leader.leads()) else {
            return None;
        };
        cx.mark_evaluated();
        let committed = raft.prefix(leader.end(), *offset);
        let has_flushed = |voter: &RaftReplica| {
            raft.contains(voter.flushed, committed)
                || (voter.id == leader.id && leader.voters.len() == 1)
        };
        if raft.is_majority(&leader.voters, &|_, voter| has_flushed(voter)) {
            return None;
        }
        let may_have_been_durable =
            raft.is_majority(&leader.voters, &|_, voter| voter.is_damaged || has_flushed(voter));
        (!cx.skips(&"the quorum", &[(may_have_been_durable, SkipReason::LostData)])).then(|| {
            message!(
                "raft-commit-not-flushed",
                "commits {committed}, which no majority has flushed"
            )
        })
    }
}

declare_check! {
    /// A high watermark only rises, inside the log (MonotonicHighWatermark). A leader's is in its
    /// own epoch, and so above that of all earlier leaders.
    ///
    /// To break it: commit records of earlier epochs by counting their replicas.
    MonotonicHighWatermark {
        name: "metadata-high-watermark",
        rule: "The high watermark of the metadata only rises, in the leader's own epoch.",
        subscription: Raft,
        suspended_by: [LostMetadata],
    }
}

#[derive(Default)]
pub struct MonotonicHighWatermark;

impl RaftCheck for MonotonicHighWatermark {
    fn violation(
        &mut self,
        event: RaftReplicaEvent<'_>,
        cx: &mut CheckContext<'_>,
    ) -> Option<Message> {
        let RaftEvent::HighWatermarkMoved(offset) = *event.kind else { return None };
        let replica = event.replica;
        cx.mark_evaluated();
        let old = event.before.high_watermark.unwrap_or_default();
        let end = replica.end();
        let epoch = replica.epoch;
        if !(old..=end.offset).contains(&offset) {
            return Some(message!(
                "raft-watermark-invalid",
                "moves its high watermark from {old} to {offset}, with a log up to {end}"
            ));
        }
        (replica.leads() && cx.state.raft.prefix(end, offset).epoch != epoch).then(|| {
            message!(
                "raft-commit-of-old-epoch",
                "commits offset {offset} without a record of its epoch {epoch}"
            )
        })
    }
}

declare_check! {
    /// A follower appends a batch as its leader wrote it, and after the same records
    /// (LogMatching). What it takes for committed is committed (ConsistentCommittedData).
    ///
    /// To break it: ignore the last epoch in fetches.
    MetadataLogMatching {
        name: "metadata-log-matching",
        rule: "Metadata logs with the same record are the same up to that record.",
        subscription: Raft,
        suspended_by: [LostMetadata],
    }
}

#[derive(Default)]
pub struct MetadataLogMatching;

impl RaftCheck for MetadataLogMatching {
    fn violation(
        &mut self,
        event: RaftReplicaEvent<'_>,
        cx: &mut CheckContext<'_>,
    ) -> Option<Message> {
        let raft = &cx.state.raft;
        let before = event.before.end();
        cx.mark_evaluated_if(matches!(event.kind, RaftEvent::AppendedAsFollower { .. }));
        match *event.kind {
            RaftEvent::AppendedAsFollower { end, crc } => (raft.written_batch(end)
                != Some((before, crc)))
            .then(|| {
                message!("raft-log-diverged", "diverges from its leader: {end} follows {before}")
            }),
            RaftEvent::HighWatermarkMoved(offset) => {
                let applied = raft.prefix(before, offset);
                (!raft.is_committed(applied)).then(|| {
                    message!("raft-uncommitted-applied", "applies the uncommitted {applied}")
                })
            }
            _ => None,
        }
    }
}

declare_check! {
    /// A replica never truncates below its high watermark (KAFKA-12460), and finds what it had
    /// flushed of that after a restart.
    ///
    /// To break it: empty the log when it has diverged.
    CommittedMetadataStays {
        name: "committed-metadata-truncated",
        rule: "No node removes metadata that it knows to be committed.",
        subscription: Raft,
        suspended_by: [LostMetadata],
    }
}

#[derive(Default)]
pub struct CommittedMetadataStays;

impl RaftCheck for CommittedMetadataStays {
    fn violation(
        &mut self,
        event: RaftReplicaEvent<'_>,
        cx: &mut CheckContext<'_>,
    ) -> Option<Message> {
        let before = event.before;
        let end = event.replica.log_end;
        let kept = match event.kind {
            RaftEvent::Truncated { .. } | RaftEvent::SnapshotFetched(_) => before.high_watermark?,
            RaftEvent::Recovered(_) => before.high_watermark?.min(before.flushed.offset),
            _ => return None,
        };
        let has_lost_data = before.is_damaged && matches!(event.kind, RaftEvent::Recovered(_));
        cx.mark_evaluated_if(!has_lost_data);
        let node = format_args!("node {}", before.id);
        (end < kept && !cx.skips(&node, &[(has_lost_data, SkipReason::LostData)])).then(|| {
            message!(
                "raft-committed-truncated",
                "has lost the committed offsets from {end} to {kept}"
            )
        })
    }
}

declare_check! {
    /// Snapshots are committed, and a log starts at one (SnapshotAtLogStart). A leader whose
    /// controller is active loads none (LeaderNeverLoadSnapshot).
    ///
    /// To break it: let retention delete records that no snapshot contains.
    SnapshotAtLogStart {
        name: "metadata-snapshot-at-log-start",
        rule: "A metadata log starts at a snapshot of committed records.",
        subscription: Raft,
        suspended_by: [LostMetadata],
    }
}

#[derive(Default)]
pub struct SnapshotAtLogStart {
    snapshots: SortedSet<(BrokerId, Offset)>,
    /// Whether the last commit of a replica was a leader's, and not its first one.
    is_active: SortedMap<BrokerId, bool>,
}

impl RaftCheck for SnapshotAtLogStart {
    fn violation(
        &mut self,
        event: RaftReplicaEvent<'_>,
        cx: &mut CheckContext<'_>,
    ) -> Option<Message> {
        let before = event.before;
        let node = event.replica.id;
        match event.kind {
            RaftEvent::Recovered(recovered) => {
                self.snapshots.extend(recovered.snapshots.iter().map(|id| (node, id.offset)));
                None
            }
            RaftEvent::HighWatermarkMoved(_) => {
                self.is_active.insert(node, before.leads() && before.high_watermark.is_some());
                None
            }
            RaftEvent::SnapshotCreated(id) | RaftEvent::SnapshotFetched(id) => {
                cx.mark_evaluated();
                self.snapshots.insert((node, id.offset));
                (!cx.state.raft.is_committed(*id)).then(|| {
                    message!("raft-snapshot-uncommitted", "has a snapshot at the uncommitted {id}")
                })
            }
            RaftEvent::SnapshotLoaded(id) if self.is_active.get(&node) == Some(&true) => Some(
                message!("raft-leader-loads-snapshot", "loads the snapshot at {id} while it leads"),
            ),
            RaftEvent::LogStartMoved(start) if !self.snapshots.contains(&(node, *start)) => {
                Some(message!("raft-snapshot-missing", "has no snapshot at its log start {start}"))
            }
            _ => None,
        }
    }
}

declare_check! {
    /// The image of a node is the result of all committed records up to its offset, whichever
    /// snapshots it has loaded (State Machine Safety in the Raft paper). That of a new active
    /// controller has all records of earlier epochs (`RaftClient.Listener.handleLeaderChange`).
    ///
    /// To break it: skip a record after a snapshot. Images are compared when a node writes a
    /// snapshot, activates its controller, or starts its broker.
    StateMachineSafety {
        name: "metadata-image-matches-log",
        rule: "The metadata of every node is the result of the committed records.",
        subscription: Kafka(RecordCommitted(..) | ImageUsed { .. } | ControllerActed { .. }),
        suspended_by: [LostMetadata],
    }
}

#[derive(Default)]
pub struct StateMachineSafety {
    records: Vec<(Offset, MetadataRecord)>,
    /// The result of the first `replayed` records.
    image: MetadataImage,
    replayed: usize,
    /// The end of the last image that was used. An activation follows it at once.
    last_end: Offset,
}

impl StateMachineSafety {
    fn image_at(&mut self, end: Offset) -> &MetadataImage {
        let count = self.records.partition_point(|(offset, _)| *offset < end);
        if count < self.replayed {
            self.image = MetadataImage::default();
            self.replayed = 0;
        }
        for (_, record) in &self.records[self.replayed..count] {
            self.image.replay(record, &mut MetadataDelta::default());
        }
        self.replayed = count;
        &self.image
    }
}

impl Check for StateMachineSafety {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let raft = &cx.state.raft;
        match change {
            StateChange::RecordCommitted(offset, record) => {
                self.records.push((*offset, (**record).clone()));
            }
            StateChange::ImageUsed { node, end, checksum } => {
                cx.mark_evaluated();
                self.last_end = *end;
                if let Some(id) = raft.replica(*node).map(|replica| replica.id)
                    && self.image_at(*end).checksum() != *checksum
                {
                    cx.fail(message!(
                        "raft-image-differs",
                        "the metadata image of node {id} differs from the log at offset {end}"
                    ));
                }
            }
            StateChange::ControllerActed { by, event } => {
                let ControllerEvent::Activated { epoch } = **event else { return };
                let controller = &cx.state.kafka.controllers[*by];
                let next = self.last_end;
                if let Some(replica) = raft.replica(controller.node)
                    && raft.prefix(replica.end(), Offset(next.0 + 1)).epoch < epoch
                {
                    let who = &controller.name;
                    cx.fail(message!(
                        "raft-active-too-early",
                        "{who} is active before it has applied offset {next}"
                    ));
                }
            }
            _ => {}
        }
    }
}
