//! Compares simulated brokers and servers with measurements of real ones: Kafka 2.3.0 on ZooKeeper
//! 3.4.6, three of each, with default settings. The order of events, epochs, znodes and files must
//! be identical, except for ids and timestamps. Times that follow from the configuration are also
//! compared, but not those that depend on the speed of the machine.
//!
//! `recorded_values` compares individual measurements from other recordings and versions. The
//! following observations are asserted by library scenarios, for any number of seeds:
//!
//! | recorded | scenario |
//! |---|---|
//! | an append with acks=1 to a healthy partition blocks for 29 s | `one-partition-waits-for-zookeeper` |
//! | a broker that is leaving does not rejoin an ISR | `controlled-shutdown-and-preferred-leader` |
//! | a full disk leaves an empty log, and the server never starts | `disk-full-on-a-zookeeper-server` |

mod consumer_groups;
mod kafka_3_9_brokers;
mod leader_failure;
mod leadership_moves;
mod log_files;
mod measured_run;
mod quorum_failover;
mod recorded_values;
mod znodes;
mod zookeeper_failure;
