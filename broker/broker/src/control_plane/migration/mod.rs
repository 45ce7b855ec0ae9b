//! The controller side of the ZooKeeper to KRaft migration (KIP-866), as in Kafka 3.9.2. The
//! [`driver`] copies the metadata read by the [`zk_reader`] into the metadata log. It then passes
//! each change to the [`zk_writer`], followed by the [`propagator`] for ZooKeeper-mode brokers.
//!
//! Not simulated: ACLs, quotas, SCRAM credentials and delegation tokens.

mod driver;
mod propagator;
mod zk_reader;
mod zk_writer;

pub use driver::KRaftMigrationDriver;
pub use propagator::FULL_REQUEST;
