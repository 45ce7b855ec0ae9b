//! The controller's side of the migration from ZooKeeper (KIP-866), as in Kafka 3.9.2. The
//! [`driver`] copies what the [`zk_reader`] finds into the metadata log. From then on it passes
//! each change to the [`zk_writer`], and then to the [`propagator`] for brokers in ZooKeeper mode.
//!
//! Not simulated: ACLs, quotas, SCRAM credentials and delegation tokens.

mod driver;
mod propagator;
mod zk_reader;
mod zk_writer;

pub use driver::KRaftMigrationDriver;
pub use propagator::FULL_REQUEST;
