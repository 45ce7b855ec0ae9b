//! The results of runs and inspections as plain data, and the text primitives that diagnostics
//! share with reports. This crate does not depend on Kafka or ZooKeeper. The crate `render` formats
//! its types.
//!
//! Events reach the [`timeline`] as their `Display` text, with the node, the partition, the rule
//! and the targets of a step as separate fields. The events themselves would make this crate depend
//! on every protocol crate.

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
