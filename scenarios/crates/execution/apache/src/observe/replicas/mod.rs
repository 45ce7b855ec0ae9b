//! Derives the events of a broker's lifecycle and of its partition replicas, in both modes.
//!
//! | source | events |
//! |---|---|
//! | files | appends, truncations, compaction, checkpoints, deleted replicas |
//! | requests | acknowledgements, KRaft registrations, controlled shutdown, metadata updates |
//! | log messages | roles, ISRs, high watermarks, log start offsets, configs, startup |
//!
//! In these modules, a function that returns `Option<()>` returns `None` if its evidence is
//! malformed or contradicts earlier evidence. This is reported as a gap.

mod batches;
mod configs;
mod control_requests;
mod files;
mod lifecycle;
mod loader;
mod log;
mod missing_offsets;
mod partition;
mod replica_manager;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use broker::event::BrokerEvent;
use history::NodeEvent;
use kafka_wire::id::{Offset, TopicPartition};
use kraft::raft::RaftEvent;
use process::Activity;
use report::rule::Rule;

use super::log_line::LogLine;
use super::observer::{Observed, Observer, Role, log_dirs};
use super::wire::KafkaMessage;
use batches::BatchSplitter;
use lifecycle::Lifecycle;
use missing_offsets::MissingOffsets;
use replica_manager::ReplicaManager;

/// Not listed, because their inputs are inferred or incomplete: `leader-epoch-cache`,
/// `recovered-high-watermark`, `throttle-spares-isr` and `topic-config-takes-effect`.
const INVARIANTS: &[Rule] = &[
    Rule::AcknowledgedBeforeCommitted,
    Rule::AcksOneRecordLost,
    Rule::AssignedLogDeleted,
    Rule::BrokerRejoins,
    Rule::CheckpointAheadOfLog,
    Rule::CommittedRecordLost,
    Rule::CommittedRecordTruncated,
    Rule::CompactionKeepsLatest,
    Rule::ControlledShutdownHandsOver,
    Rule::EpochFencing,
    Rule::FlushBeforeAck,
    Rule::FlushedRecordLost,
    Rule::HighWatermarkOrder,
    Rule::IsrFollowsReplicas,
    Rule::IsrHasCommittedRecords,
    Rule::IsrJoinedTooEarly,
    Rule::LeaderEpochBump,
    Rule::LeaderIsrHasCommittedRecords,
    Rule::LeaderWaitsForIsr,
    Rule::LogHasWhatWasWritten,
    Rule::LogMatching,
    Rule::MetadataReachesBrokers,
    Rule::MinInsyncReplicas,
    Rule::MovedReplicaRemoved,
    Rule::OneLeaderPerEpoch,
    Rule::PartitionGetsLeader,
    Rule::ReadReplicaInSync,
    Rule::ReplicaLagTime,
    Rule::ReplicasAgree,
    Rule::ReplicationFactor,
    Rule::RetentionTime,
    Rule::ServerCrashes,
    Rule::StaleLeaderCommits,
    Rule::TopicsAsRequested,
    Rule::UncommittedRecordDeleted,
];

#[derive(Default)]
pub struct ReplicaObserver {
    /// The current process of each Kafka node.
    processes: BTreeMap<String, (Lifecycle, ReplicaManager)>,
    splitter: BatchSplitter,
    missing_offsets: BTreeMap<String, MissingOffsets>,
}

impl Observer for ReplicaObserver {
    fn invariants(&self) -> &'static [Rule] {
        INVARIANTS
    }

    fn on_activity(&mut self, activity: &Activity, cx: &mut Observed<'_>) {
        let Role::Kafka(config) = cx.role else { return };
        if *activity == Activity::Started {
            let previous = self.processes.remove(cx.node).map(|(_, replicas)| replicas);
            let replicas = ReplicaManager::new(config.clone(), previous, cx.disk);
            self.processes.insert(cx.node.to_owned(), (Lifecycle::default(), replicas));
            self.missing_offsets.entry(cx.node.to_owned()).or_default();
        }
        let Some((lifecycle, replicas)) = self.processes.get_mut(cx.node) else { return };
        lifecycle.on_activity(activity, config, cx);
        replicas.on_activity(activity, &mut self.splitter, cx);
        if let Some(missing_offsets) = self.missing_offsets.get_mut(cx.node) {
            missing_offsets.on_activity(activity, cx.disk);
        }
    }

    fn on_log_line(&mut self, line: &LogLine<'_>, cx: &mut Observed<'_>) {
        let Role::Kafka(config) = cx.role else { return };
        let Some((lifecycle, replicas)) = self.processes.get_mut(cx.node) else { return };
        // Classes move between packages when they are rewritten in Java.
        let class = line.logger.rsplit('.').next().unwrap_or_default();
        let (_, text) = super::text::split_context(line.message);
        let earlier_events = cx.events.len();
        if lifecycle.on_log_message(class, text, config, cx).is_none()
            || replicas.on_log_line(class, line, cx).is_none()
        {
            cx.gaps.push(format!("unexpected log message: {}", line.message));
        }

        let loaded = cx.events[earlier_events..].iter().find_map(|event| match event {
            NodeEvent::Broker(BrokerEvent::LogsLoaded { replicas, .. }) => Some(replicas.to_vec()),
            _ => None,
        });
        let missing_offsets = &self.missing_offsets[cx.node];
        for log in loaded.unwrap_or_default() {
            for log_dir in &log_dirs(config).data {
                missing_offsets.check(log_dir, &log.partition, log.start, cx);
            }
        }
        // The KRaft observer, which runs first, reports the recovery at the first transition.
        if class == "QuorumState" && cx.events.iter().any(is_metadata_recovery) {
            let partition = TopicPartition::new(files::METADATA_TOPIC, 0);
            missing_offsets.check(&log_dirs(config).metadata, &partition, Offset::ZERO, cx);
        }
    }

    fn on_message(&mut self, message: &KafkaMessage, cx: &mut Observed<'_>) {
        let Role::Kafka(config) = cx.role else { return };
        let Some((lifecycle, replicas)) = self.processes.get_mut(cx.node) else { return };
        let result =
            lifecycle.on_message(message, config, cx).and(replicas.on_message(message, cx));
        if let (None, Some(api)) = (result, message.api()) {
            cx.gaps.push(format!("cannot interpret a message of the {api:?} API"));
        }
    }
}

fn is_metadata_recovery(event: &NodeEvent) -> bool {
    matches!(event, NodeEvent::Broker(BrokerEvent::Raft(RaftEvent::Recovered(_))))
}
