//! Access to ZooKeeper: the client ([`KafkaZkClient`]), Kafka's znodes and their JSON ([`znode`]),
//! and operations that consist of several requests (`ZkCall`).

mod kafka_zk_client;
mod map_order;
pub(crate) mod requests;
mod zk_call;
mod zk_isr_manager;
pub mod znode;
pub mod zookeeper_shell;

pub use kafka_zk_client::{KafkaZkClient, RequestOwner, ZkClientEvent, ZkError};
pub(crate) use zk_call::{CallContext, Continuation, ZkCall, ZkReply};
pub use zk_isr_manager::ZkIsrManager;
