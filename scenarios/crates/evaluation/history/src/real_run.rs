//! Builds the history from real Kafka, which reveals less than simulated nodes do. A broker's
//! internal view and follower logs are not observable.

use guarantees::ProgramEvent;
use kafka_wire::id::ControllerEpoch;
use world::NodeId;

use super::{History, ObservedServerState};
use crate::real_event::{JvmSymptom, RealEvent, ZkServerMode};

impl History {
    fn apply_program_event(&mut self, event: &ProgramEvent) {
        match event {
            ProgramEvent::Sent(record, _) => {
                self.has_program_records = true;
                if record.acks == 0 {
                    self.acks_zero_program_topics.insert(record.partition.topic.to_string());
                }
            }
            ProgramEvent::Acknowledged { record, offset } => {
                self.kafka.program_record_acked(record, *offset);
            }
            ProgramEvent::TransactionEnded(producer, result) => {
                self.kafka.transaction_confirmed(*producer, *result);
            }
            ProgramEvent::JoinRequested(group) => _ = self.program_groups.insert(group.clone()),
            ProgramEvent::CommandSent(_, command) => self.kafka.command_sent(None, command),
            // What the program reads or skips on behalf of a built-in group is not observed.
            ProgramEvent::OffsetsSent { commit, .. } => {
                self.program_commit_groups.insert(commit.group.to_string());
                let mut groups = self.kafka.readers.iter().filter(|reader| reader.is_group);
                self.has_guests |= groups.any(|group| group.name == commit.group);
            }
            _ => {}
        }
    }

    #[cold]
    pub(super) fn apply_real_event(&mut self, node: NodeId, event: &RealEvent) {
        match event {
            RealEvent::Logged { .. }
            | RealEvent::Printed(_)
            | RealEvent::ShutdownBegan
            | RealEvent::Exited { .. } => {}
            RealEvent::Failed(failure) => self.has_log_gap |= failure.symptom == JvmSymptom::LogGap,
            RealEvent::ReplicaLocated { partition, directory, is_skipped } => {
                self.kafka.replica_located(node, partition, directory, *is_skipped);
            }
            RealEvent::LogDirFailed { directory, .. } => self.kafka.log_dir_failed(node, directory),
            RealEvent::Program(event) => self.apply_program_event(event),
            RealEvent::Serving => self.kafka.real_broker_serves(node),
            RealEvent::MetadataCommitted(batch) => {
                self.raft.real_batch_committed(batch);
                self.kafka.metadata_committed(std::slice::from_ref(batch));
            }
            RealEvent::TxnCommitted(entry) => self.kafka.real_txn_committed(entry),
            RealEvent::ElectionStateChanged { state, voters } => {
                let leads = self.raft.real_election_state_changed(node, *state, voters);
                let controller = self
                    .kafka
                    .controllers
                    .iter_mut()
                    .find(|controller| controller.node == node)
                    .expect("the node is a voter");
                controller.active_epoch =
                    if leads { Some(ControllerEpoch(state.epoch.0)) } else { None };
            }
            RealEvent::ModeChanged(mode) => self.real_mode_changed(node, *mode),
            RealEvent::VotersChanged(voters) => {
                let server = self.servers.get_mut(&node).expect("only servers have voters");
                server.ensemble_config.voters = voters.as_ref().clone();
                server.has_dynamic_voters = true;
            }
            RealEvent::LogEndMoved { partition, end } => {
                self.kafka.real_log_end_moved(partition, *end)
            }
            RealEvent::LogsRead(contents) => self.kafka.real_logs_read(contents),
        }
    }

    /// A follower does not report which leader it follows, so it is assumed to follow the latest
    /// one.
    fn real_mode_changed(&mut self, node: NodeId, mode: ZkServerMode) {
        let server = self.servers.get_mut(&node).expect("only servers have a mode");
        server.state = match mode {
            ZkServerMode::NotServing => ObservedServerState::Looking,
            ZkServerMode::Standalone => ObservedServerState::Standalone,
            ZkServerMode::Leader(epoch) => {
                server.current_epoch = epoch;
                ObservedServerState::Leading { epoch, established: true }
            }
            ZkServerMode::Follower => {
                ObservedServerState::Following { leader: server.sid, epoch: server.current_epoch }
            }
        };

        // A follower's mode does not name its leader, so assume the server with the latest epoch.
        let latest = self.servers.values().map(|server| (server.current_epoch, server.sid)).max();
        let (epoch, leader) = latest.expect("the ensemble includes this server");
        for server in self.servers.values_mut() {
            if matches!(server.state, ObservedServerState::Following { .. }) {
                server.state = ObservedServerState::Following { leader, epoch };
            }
        }
    }
}
