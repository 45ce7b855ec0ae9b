//! A Kafka server as a plain state machine: a broker, a KRaft controller, or both.
//!
//! [`kafka_process::KafkaProcess`] is one process. Its broker stores records ([`log`]), replicates
//! them ([`replica`]), coordinates consumer groups and transactions (`coordinator`), and serves
//! requests (`socket_server`, `admin`). It receives metadata and requests metadata changes through
//! its `control_plane`, which is either ZooKeeper ([`zk`]) with an embedded controller, or KRaft.
//! Differences between versions are switches in [`mechanism`].
//!
//! # The path of a produce request
//!
//! A producer sends a batch with `acks=all`. The producer's code is in the `kafka-client` crate.
//!
//! 1. The producer sends the request. `Producer::generate_batch` (`producer.rs`) simulates the
//!    application that calls `send`, and adds the records to the `RecordAccumulator`.
//!    `Producer::drain` groups the batches that are ready by leader, `Producer::send` builds the
//!    ProduceRequest, and `NetworkClient::send` writes it to the connection with `cx.send_with`.
//! 2. The network delivers the request. The simulated TCP connection (`sim/world/src/tcp`)
//!    carries the bytes to the leader, which gets them as `Input::Received`.
//! 3. The broker reads the request. `KafkaBroker::handle` (`kafka_broker.rs`) passes the input
//!    to `SocketServer::handle` (`socket_server.rs`). `read_request` decodes the frame, puts the
//!    request into the queue and mutes the connection. `KafkaProcess::handle` (`kafka_process.rs`)
//!    takes it out with `SocketServer::next_request` as soon as one of the `num.io.threads`
//!    handlers is free.
//! 4. The request is dispatched. `KafkaBroker::handle_request` (`kafka_broker/kafka_apis.rs`) calls
//!    `ReplicaManager::produce`.
//! 5. The leader appends the batch. `ReplicaManager::append_to_local_log`
//!    (`replica/replica_manager.rs`) asks `Partition::check_append` (`replica/partition.rs`)
//!    whether this broker is the leader and has enough in-sync replicas.
//!    `Partition::append_records_to_leader` calls `Log::append_as_leader` (`log/mod.rs`), which
//!    assigns offsets and writes to the page cache with `cx.disk()`.
//! 6. The request is delayed. The followers do not have the records yet, so
//!    `DelayedProduce::await_acks` (`replica/delayed_produce.rs`) returns the high watermarks to
//!    wait for. The request goes into the `Purgatory` (`replica/purgatory.rs`) under these keys,
//!    and `ReplicaEvent::Delayed` releases its request handler.
//! 7. The followers fetch. The append also completes each follower's delayed fetch:
//!    `ReplicaManager::try_complete_fetch` sends the records. On the follower,
//!    `ReplicaFetcher::process_partition_data` (`replica/replica_fetcher.rs`) calls
//!    `Log::append_as_follower`, and `build_fetch_request` fetches from the new log end offset.
//! 8. The high watermark advances. That next fetch reports the follower's log end offset:
//!    `ReplicaManager::fetch` leads to `Partition::update_follower_fetch_state` and
//!    `Partition::maybe_increment_leader_hw`. The new value comes from `committed_offset`
//!    (`replica/high_watermark.rs`).
//! 9. The leader responds. `ReplicaManager::complete_committed_produces` takes the request out
//!    of the purgatory, `DelayedProduce::response` builds the response, and
//!    `SocketServer::send_response` sends it.
//! 10. The producer is done. `Producer::handle_produce_response` completes the batch and emits
//!     `KafkaClientEvent::Acknowledged`. From now on, the invariant `committed-record-lost` fails
//!     if a new leader lacks the records.
//!
//! Coordinators append to their internal topics along the same path from step 5, and so do
//! transaction markers. Every replica derives open and aborted transactions from its log
//! (`log/producer_state_manager.rs`). With transaction version 2, which the producer's request
//! versions select, a leader contacts the coordinator before the first append
//! (`kafka_broker/transactional_writes.rs`).
//!
//! # One broker, two control planes
//!
//! The produce path is the same in ZooKeeper mode and KRaft mode. A `KafkaBroker` is owned by a
//! `ControlPlane`, which is a `ZkServer` or a `KafkaRaftServer`. The control plane fills the
//! `MetadataCache` and sends `PartitionCommand`s to the `ReplicaManager`. The broker replies with
//! `BrokerOutput`s: a new ISR, a producer id request, or a client's request to change metadata.
//! Differences between versions, such as AlterPartition or truncation on fetch, are mechanisms and
//! do not depend on the control plane.
//!
//! The migration is not a third control plane. A `ZkServer` in migration mode also has a quorum
//! observer, and a KRaft controller also has the migration driver (`control_plane/migration`),
//! which reuses the ZooKeeper controller's code to send control requests.
//!
//! `ControllerServer` (`controller_server.rs`) passes a request to the `kraft` crate, appends the
//! resulting records, and responds when they are committed.
//!
//! # External clients
//!
//! In `rehearsal up`, connections that the process did not open itself are *external*. Only
//! external connections are subject to SASL authentication, the memory limit and the rejection of
//! inter-broker requests (`socket_server`). A simulation has no external connections. The SASL
//! mechanisms are in the `rehearsal-cli` crate, so that the library needs no cryptography.
//!
//! `LogValidator` modifies batches only if `applies_record_configs` is set, which is the case in
//! `rehearsal up`. Simulated runs leave it unset, because their invariants identify a batch by its
//! checksum.

mod admin;
mod channel_manager;
pub mod config;
mod control_plane;
mod controller_server;
mod coordinator;
pub mod event;
mod kafka_broker;
pub mod kafka_process;
pub mod log;
pub mod mechanism;
pub mod metadata_cache;
pub mod migration_event;
pub mod replica;
pub mod sasl;
mod socket_server;
mod wire_lists;
pub mod zk;
mod zk_controller;

pub use controller_server::report_metadata_change;
pub use coordinator::records as coordinator_records;
pub use coordinator::{GroupMemberStatus, GroupPhase, GroupStatus};
pub use kafka_wire::{defect, topic_names};
pub use socket_server::{Authenticator, Step as AuthenticationStep};
