//! The active controller (KIP-631). It manages brokers, topics and partitions, and writes each
//! decision to the metadata log as records.
//!
//! A standby controller has no state other than the image of the committed records. When it becomes
//! the Raft leader, a [`QuorumController`] starts from a copy of that image. When it loses
//! leadership, the `QuorumController` is dropped together with all uncommitted state.

mod broker_heartbeat_manager;
mod cluster_control_manager;
pub mod configuration_control_manager;
mod controller_event;
mod feature_control_manager;
mod metadata_writer;
mod partition_change_builder;
mod quorum_controller;
pub mod replication_control_manager;
mod striped_replica_placer;
pub mod topic_control;

pub use cluster_control_manager::{
    allocate_producer_ids, register_controller, unregister_controller,
};
pub use controller_event::{BrokerIds, ControllerEvent, StateChangeReason};
pub use feature_control_manager::{
    KRAFT_VERSION, METADATA_VERSION, default_features, feature_level_record, supported_features,
    write_elr_safety_records,
};
pub use metadata_writer::{MetadataChange, MetadataWriter, QuorumControllerConfig};
pub use quorum_controller::QuorumController;
