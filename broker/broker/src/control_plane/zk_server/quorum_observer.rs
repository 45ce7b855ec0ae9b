//! The KRaft components of a ZooKeeper-mode broker during a migration. The broker registers with
//! the quorum and sends heartbeats. It fetches the metadata log only to track the leader and the
//! end offset (`OffsetTrackingListener`), and serves requests without waiting for any of this.

use kafka_wire::id::{BrokerEpoch, Offset, Uuid};
use kraft::raft::{KafkaRaftClient, RaftOutput};
use machine::{Input, Instant};

use crate::control_plane::broker_lifecycle_manager::{BrokerLifecycleManager, BrokerState};
use crate::event::{BrokerContext, BrokerEvent};
use crate::kafka_broker::KafkaBroker;

pub struct QuorumObserver {
    raft: KafkaRaftClient,
    last_offset: Offset,
    lifecycle_manager: BrokerLifecycleManager,
}

impl QuorumObserver {
    pub fn start(broker: &KafkaBroker, directory: Uuid, cx: &mut BrokerContext<'_>) -> Self {
        let mut config = broker.config.raft_config();
        config.format.cluster_id.clone_from(&broker.metadata_cache.cluster_id);
        config.zk_broker_directory = Some(directory);
        let mut observer = Self {
            raft: KafkaRaftClient::new(config),
            last_offset: Offset::UNKNOWN,
            lifecycle_manager: BrokerLifecycleManager::start(
                broker,
                directory,
                BrokerEpoch::UNKNOWN,
                cx,
            ),
        };
        observer.handle(&Input::Booted, cx);
        observer
    }

    pub fn controller_address(&self) -> Option<String> {
        self.raft.leader_address().map(str::to_owned)
    }

    pub fn begin_controlled_shutdown(&mut self, now: Instant) {
        self.lifecycle_manager.begin_controlled_shutdown(now);
    }

    pub fn may_shut_down(&self) -> bool {
        self.lifecycle_manager.state() == BrokerState::ShuttingDown
    }

    pub fn wake_at(&self) -> Option<Instant> {
        Instant::earliest([self.raft.wake_at(), self.lifecycle_manager.wake_at()])
    }

    /// Ignores inputs that belong to other components.
    pub fn handle(&mut self, input: &Input, cx: &mut BrokerContext<'_>) {
        cx.with_component("raft", BrokerEvent::Raft, |cx| self.raft.handle(input, cx));
        self.lifecycle_manager.channel.handle(input, cx);
    }

    /// Returns whether the caller must poll again.
    pub fn poll(&mut self, broker: &mut KafkaBroker, cx: &mut BrokerContext<'_>) -> bool {
        while let Some(output) = self.raft.next_output() {
            match output {
                RaftOutput::Commit(batch) => self.last_offset = batch.last_offset,
                RaftOutput::LoadSnapshot { id, .. } => self.last_offset = Offset(id.offset.0 - 1),
                RaftOutput::FatalFault(reason) => broker.exit(1, &reason, cx),
                _ => {}
            }
        }
        let manager = &mut self.lifecycle_manager;
        if manager.state() == BrokerState::Recovery && !manager.is_ready_to_unfence() {
            manager.set_ready_to_unfence(cx.now());
        }
        let controller = &|_: &KafkaBroker| self.raft.leader_address().map(str::to_owned);
        broker.has_exited || manager.poll(self.last_offset, controller, broker, cx)
    }
}
