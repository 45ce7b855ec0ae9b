//! The results of runs and inspections as plain data, and the text primitives that diagnostics
//! share with reports. This crate does not depend on Kafka or ZooKeeper; `render` formats its types.

pub mod application;
pub mod diagnosis;
pub mod inspect;
pub mod known;
pub mod not_simulated;
pub mod origin;
pub mod run;
pub mod story;
pub mod style;
pub mod timeline;
pub mod traffic;
pub mod why;
