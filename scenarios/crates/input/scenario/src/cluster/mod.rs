//! The `[cluster]` table, and the nodes, topics and versions that it defines.

pub mod classpath;
pub(crate) mod generated_nodes;
pub mod kafka_variant;
pub mod mechanisms;
pub mod quorum_changes;
pub mod section;
pub(crate) mod topic;
pub mod versions;
pub mod zoo_cfg;
