//! Tests of a broker's logs and replicas on a faulty disk, and of whole brokers in a simulated
//! cluster.

#[expect(clippy::disallowed_types, reason = "the test reads what its machines have received")]
mod cluster;
mod environment;
mod log;
mod replica;
