//! Derives the model's events from what Apache's processes send, store and log, so that both
//! engines share the history, the invariants and the report. Kafka's code is not instrumented.

mod clients;
mod coordinators;
mod kraft;
pub mod log_line;
pub mod observer;
mod offsets;
mod replicas;
pub mod wire;
mod zookeeper;

use observer::Observer;

/// The observers of one run, in the order in which they see each activity.
pub fn observers() -> Vec<Box<dyn Observer>> {
    vec![
        Box::<zookeeper::ZooKeeperObserver>::default(),
        Box::<kraft::KRaftObserver>::default(),
        Box::<replicas::ReplicaObserver>::default(),
        Box::<coordinators::CoordinatorObserver>::default(),
        Box::<clients::ClientObserver>::default(),
    ]
}
