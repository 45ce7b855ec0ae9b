//! The one interface between a broker and whoever coordinates its cluster, with its two sides.
//!
//! | the broker | [`ZkServer`] | [`KafkaRaftServer`] |
//! |---|---|---|
//! | is alive | an ephemeral znode | a registration and heartbeats |
//! | learns its roles | LeaderAndIsr, StopReplica | the metadata log |
//! | learns metadata and configs | UpdateMetadata, watches | the metadata log |
//! | changes an ISR | a znode; AlterPartition since 2.7 | AlterPartition |
//! | gets producer ids | a znode; AllocateProducerIds since 3.0 | AllocateProducerIds |
//! | changes topics for clients | znodes | forwarded to the controller |
//! | shuts down | ControlledShutdown | heartbeats |
//!
//! In a [`migration`], a KRaft controller also does the work of the one on the left.
//!
//! Nothing outside this folder asks which side it has, except for the validation of the config.

mod alter_partition_manager;
mod broker_lifecycle_manager;
mod forwarding_manager;
mod kafka_raft_server;
mod migration;
mod node_to_controller_channel_manager;
mod zk_server;

use kafka_wire::id::BrokerId;
use machine::{Countdowns, Input, Instant};

use crate::config::KafkaConfig;
use crate::event::BrokerContext;
use crate::kafka_broker::{BrokerOutput, KafkaBroker};
use kafka_raft_server::KafkaRaftServer;
use zk_server::ZkServer;

/// Owns a broker: starts and stops it, tells it what it has to know, and does what it asks for.
pub trait ControlPlane: Send {
    fn broker(&self) -> &KafkaBroker;
    fn broker_mut(&mut self) -> &mut KafkaBroker;

    /// Handles any input but those of the broker's own connections.
    fn handle(&mut self, input: &Input, cx: &mut BrokerContext<'_>);
    fn handle_output(&mut self, output: BrokerOutput, cx: &mut BrokerContext<'_>);
    /// Does what follows from the calls above. Returns whether it has to be called again.
    fn poll(&mut self, cx: &mut BrokerContext<'_>) -> bool;
    fn wake_at(&self) -> Option<Instant>;

    fn state_name(&self) -> &'static str;
    fn is_registered(&self) -> bool;
    fn is_controller(&self) -> bool;
    fn known_controller(&self) -> Option<BrokerId>;
    /// Lists the timeouts of a controller.
    fn list_countdowns(&self, _: &mut Countdowns) {}
}

/// `Kafka.buildServer`
///
/// # Errors
/// The setting with which the process cannot start.
pub fn for_config(config: &KafkaConfig) -> Result<Box<dyn ControlPlane>, String> {
    match (config.roles, config.zookeeper_connect.parse()) {
        (Some(roles), _) => Ok(Box::new(KafkaRaftServer::new(config, roles))),
        (None, Ok(connect)) => Ok(Box::new(ZkServer::new(config, connect))),
        (None, Err(_)) => Err(format!("zookeeper.connect={}", config.zookeeper_connect)),
    }
}
