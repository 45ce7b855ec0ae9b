//! Observes the KRaft quorum: the Raft replica of every controller and broker, the quorum
//! controller, and the migration from ZooKeeper.

mod controller;
mod metadata_changes;
mod metadata_log;
mod migration;
mod replica;
#[cfg(test)]
mod tests;
mod unreadable;

use std::collections::BTreeMap;

use broker::event::BrokerEvent;
use kraft::raft::RaftEvent;
use process::Activity;
use report::rule::Rule;

use super::log_line::LogLine;
use super::observer::{Observed, Observer, Role};
use super::wire::KafkaMessage;
use controller::ControllerObserver;
use migration::MigrationObserver;
use replica::ReplicaObserver;

/// `metadata-image-matches-log` is missing because a process does not reveal its metadata image.
const INVARIANTS: &[Rule] = &[
    Rule::OneQuorumLeaderPerEpoch,
    Rule::OneVotePerEpoch,
    Rule::CommittedMetadataLost,
    Rule::MetadataOnAMajority,
    Rule::MetadataHighWatermark,
    Rule::MetadataLogMatching,
    Rule::CommittedMetadataTruncated,
    Rule::MetadataSnapshotAtLogStart,
    Rule::OneVoterChangeAtATime,
    Rule::PreVoteMajority,
    Rule::StableQuorumLeader,
    Rule::IsolatedQuorumLeaderResigns,
    Rule::QuorumMakesProgress,
    Rule::VoterCatchesUp,
    Rule::BrokerFencedEarly,
    Rule::ControllerAnswersAfterCommit,
    Rule::PartitionEpochFencing,
    // The rest are evaluated on committed metadata.
    Rule::LeaderInIsr,
    Rule::LeaderFromIsr,
    Rule::EpochFencing,
    Rule::NewestControllerDecides,
    Rule::ReplicaPlacement,
    Rule::PartitionsKeepReplicas,
    Rule::ReassignmentKeepsOldReplicas,
    Rule::FencedBrokerInIsr,
    Rule::EligibleReplicasAreComplete,
    Rule::EligibleReplicasStay,
    Rule::BrokerEpochs,
    Rule::BootstrapRecordsOnce,
    Rule::AdminCommandTakesEffect,
    Rule::AdminOperationCompletes,
    Rule::PreferredLeaderReturns,
    Rule::MigrationCopiesEverything,
    Rule::DualWriteKeepsUp,
    Rule::FinalizedAfterBrokers,
    Rule::RollbackKeepsMetadata,
];

#[derive(Default)]
pub struct KRaftObserver {
    /// The latest process of each node, if that process has a metadata log.
    processes: BTreeMap<String, KRaftProcess>,
}

struct KRaftProcess {
    replica: ReplicaObserver,
    controller: Option<ControllerObserver>,
    migration: Option<MigrationObserver>,
}

impl KRaftProcess {
    fn new(role: &Role) -> Option<Self> {
        let Role::Kafka(config) = role else { return None };
        let raft = config.raft_config();
        if config.roles.is_none() && config.migration.is_none() {
            return None;
        }
        Some(Self {
            controller: if raft.is_controller { Some(ControllerObserver::default()) } else { None },
            migration: config.migration.map(|_| MigrationObserver::new(config)),
            replica: ReplicaObserver::new(raft),
        })
    }

    /// Emits the replica's new events, together with the controller events that they imply.
    fn emit_raft_events(&mut self, observed: &mut Observed<'_>) {
        for event in self.replica.take_events() {
            match (&event, &mut self.controller) {
                (RaftEvent::HighWatermarkMoved(offset), Some(controller)) => {
                    controller.commit(*offset, self.replica.log(), observed);
                }
                _ => observed.emit(BrokerEvent::Raft(event)),
            }
        }
    }
}

impl Observer for KRaftObserver {
    fn invariants(&self) -> &'static [Rule] {
        INVARIANTS
    }

    fn on_activity(&mut self, activity: &Activity, observed: &mut Observed<'_>) {
        if *activity == Activity::Started {
            match KRaftProcess::new(observed.role) {
                Some(process) => self.processes.insert(observed.node.to_owned(), process),
                None => self.processes.remove(observed.node),
            };
        }
        let Some(process) = self.processes.get_mut(observed.node) else { return };
        if let Err(gap) = process.replica.on_activity(activity, observed) {
            observed.gaps.push(gap.to_string());
        }
        process.emit_raft_events(observed);
        if let (Activity::Idle, Some(controller)) = (activity, &mut process.controller) {
            controller.on_idle(observed);
        }
    }

    fn on_log_line(&mut self, line: &LogLine<'_>, observed: &mut Observed<'_>) {
        let Some(process) = self.processes.get_mut(observed.node) else { return };
        if let Err(gap) = process.replica.on_log_line(line, observed) {
            observed.gaps.push(gap.to_string());
        }
        if let Some(controller) = &mut process.controller
            && let Err(gap) = controller.on_log_line(line, observed)
        {
            observed.gaps.push(gap.to_string());
        }
        if let Some(migration) = &mut process.migration
            && let Err(gap) = migration.on_log_line(line, observed)
        {
            observed.gaps.push(gap.to_string());
        }
        process.emit_raft_events(observed);
    }

    fn on_message(&mut self, message: &KafkaMessage, observed: &mut Observed<'_>) {
        let Some(process) = self.processes.get_mut(observed.node) else { return };
        let Some(controller) = &mut process.controller else { return };
        if !message.is_server {
            return;
        }
        let result = controller.on_message(message, observed);
        if let Err(gap) = result.and(process.replica.on_message(message)) {
            observed.gaps.push(gap.to_string());
        }
        process.emit_raft_events(observed);
    }
}
