//! The nodes, configs and topics of a local cluster.

use std::path::PathBuf;

use machine::SortedMap;
use scenario::kafka_variant::KafkaVariant;

use crate::ready::NewTopic;

pub type Properties = SortedMap<String, String>;

pub fn properties(settings: &[(&str, &str)]) -> Properties {
    settings.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
}

/// The cluster to start, without its addresses.
pub struct ClusterSettings {
    pub kafka_variant: KafkaVariant,
    /// The number of controllers or ZooKeeper servers.
    pub servers: u16,
    /// The configs shared by all controllers.
    pub controller: Properties,
    /// Broker configs, keyed by broker id.
    pub brokers: SortedMap<i32, Properties>,
    pub topics: Vec<NewTopic>,
    /// Warnings about parts of the cluster files that were ignored.
    pub warnings: Vec<String>,
    /// All files that were read.
    pub input_files: Vec<PathBuf>,
}
