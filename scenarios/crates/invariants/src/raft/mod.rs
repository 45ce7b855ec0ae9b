//! Checks of the KRaft quorum. Where one has a name in Kafka's `RaftEventSimulationTest` or in Jack
//! Vanlightly's TLA+ models of KIP-853 and KIP-996, its documentation gives that name.
//!
//! They end when committed metadata is lost, which `committed-metadata-lost` reports unless an
//! operator has forced it or the disks of a majority were damaged.

pub mod elections;
pub mod quorum_liveness;
pub mod replicated_log;
