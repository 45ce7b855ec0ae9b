//! KRaft quorum invariants. If an invariant has a counterpart in Kafka's `RaftEventSimulationTest`
//! or in Jack Vanlightly's TLA+ models of KIP-853 and KIP-996, its documentation names the
//! counterpart.
//!
//! Evaluation stops once committed metadata is lost. `committed-metadata-lost` reports that loss,
//! unless an operator forced it or a majority of the disks were damaged.

pub mod elections;
pub mod quorum_liveness;
pub mod replicated_log;
