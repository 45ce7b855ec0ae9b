//! The interface between a broker and its control plane, with one implementation for ZooKeeper and
//! one for KRaft.
//!
//! | concern | [`ZkServer`] | [`KafkaRaftServer`] |
//! |---|---|---|
//! | liveness | an ephemeral znode | a registration and heartbeats |
//! | partition roles | LeaderAndIsr, StopReplica | the metadata log |
//! | metadata and configs | UpdateMetadata, watches | the metadata log |
//! | ISR changes | a znode; AlterPartition since 2.7 | AlterPartition |
//! | producer ids | a znode; AllocateProducerIds since 3.0 | AllocateProducerIds |
//! | topic changes | znodes | forwarded to the controller |
//! | controlled shutdown | ControlledShutdown | heartbeats |
//!
//! During a [`migration`], a KRaft controller also performs the ZooKeeper controller's duties.
//!
//! Code outside this module does not depend on which control plane is in use, except for config
//! validation.

mod alter_partition_manager;
mod broker_lifecycle_manager;
mod forwarding_manager;
mod kafka_raft_server;
mod migration;
mod node_to_controller_channel_manager;
mod zk_server;

use kafka_wire::id::BrokerId;
use machine::{Countdowns, Input, Instant, Scrape};

use crate::config::KafkaConfig;
use crate::event::BrokerContext;
use crate::kafka_broker::{BrokerOutput, KafkaBroker};
use kafka_raft_server::KafkaRaftServer;
use zk_server::ZkServer;

/// Owns a broker: starts and stops it, supplies its metadata, and handles its outputs.
pub trait ControlPlane: Send {
    fn broker(&self) -> &KafkaBroker;
    fn broker_mut(&mut self) -> &mut KafkaBroker;

    /// Handles all inputs except those from the broker's own connections.
    fn handle(&mut self, input: &Input, cx: &mut BrokerContext<'_>);
    fn handle_output(&mut self, output: BrokerOutput, cx: &mut BrokerContext<'_>);
    /// Performs the work that results from handling inputs and broker outputs. Returns whether the
    /// caller must poll again.
    fn poll(&mut self, cx: &mut BrokerContext<'_>) -> bool;
    fn wake_at(&self) -> Option<Instant>;

    fn state_name(&self) -> &'static str;
    fn is_registered(&self) -> bool;
    fn is_controller(&self) -> bool;
    fn known_controller(&self) -> Option<BrokerId>;
    /// Adds the metrics of the whole process, including those of its broker.
    fn scrape(&self, scrape: &mut Scrape);
    /// Lists the controller's pending timeouts.
    fn list_countdowns(&self, _: &mut Countdowns) {}
}

/// `Kafka.buildServer`
///
/// # Errors
/// Returns the setting that prevents the process from starting.
pub fn for_config(config: &KafkaConfig) -> Result<Box<dyn ControlPlane>, String> {
    match (config.roles, config.zookeeper_connect.parse()) {
        (Some(roles), _) => Ok(Box::new(KafkaRaftServer::new(config, roles))),
        (None, Ok(connect)) => Ok(Box::new(ZkServer::new(config, connect))),
        (None, Err(_)) => Err(format!("zookeeper.connect={}", config.zookeeper_connect)),
    }
}
