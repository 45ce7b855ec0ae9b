//! The metrics that operators monitor: their names and definitions, and the samples of one scrape.
//!
//! A machine reports its metrics on request, from the same state that drives its behaviour. It
//! therefore reports what it believes, which may be out of date.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::time::WallTime;

/// Who reports a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetricSource {
    /// A Kafka process, in the MBean with this prefix and the property `name=NAME`.
    MBean(&'static str),
    /// A Kafka process, as an attribute of this MBean.
    Attribute(&'static str),
    /// Prometheus or an exporter, which observes the cluster from outside.
    Exporter,
    /// The simulator. A real cluster has no such metric.
    Simulator,
}

/// Whether a metric is a current value or a total since its process started.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "these are Prometheus' terms")]
pub enum MetricKind {
    Gauge,
    Counter,
}

macro_rules! metrics {
    ($($source:expr => {$($variant:ident $name:literal $kind:ident $description:literal)*})*) => {
        /// A metric that the simulation can report.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        pub enum Metric {$($(#[doc = $description] $variant,)*)*}

        impl Metric {
            /// All metrics, grouped by source.
            pub const ALL: &[Self] = &[$($(Self::$variant,)*)*];

            /// The name in JMX or, for a metric that Kafka does not report itself, in Prometheus.
            pub fn name(self) -> &'static str {
                match self { $($(Self::$variant => $name,)*)* }
            }

            /// Who reports the metric.
            pub fn source(self) -> MetricSource {
                use MetricSource::*;
                match self { $($(Self::$variant)|* => $source,)* }
            }

            /// Whether the metric is a gauge or a counter.
            pub fn kind(self) -> MetricKind {
                match self { $($(Self::$variant => MetricKind::$kind,)*)* }
            }

            /// The metric's definition, in one sentence.
            pub fn description(self) -> &'static str {
                match self { $($(Self::$variant => $description,)*)* }
            }
        }
    };
}

metrics! {
    MBean("kafka.server:type=ReplicaManager") => {
        UnderReplicatedPartitions "UnderReplicatedPartitions" Gauge
            "Partitions that this broker leads whose ISR is smaller than the replication factor."
        UnderMinIsrPartitionCount "UnderMinIsrPartitionCount" Gauge
            "Partitions that this broker leads whose ISR is smaller than min.insync.replicas."
        AtMinIsrPartitionCount "AtMinIsrPartitionCount" Gauge
            "Partitions that this broker leads whose ISR size equals min.insync.replicas."
        IsrShrinks "IsrShrinksPerSec" Counter
            "ISR shrinks that this broker proposed. Removals by the controller are not counted."
        IsrExpands "IsrExpandsPerSec" Counter
            "ISR expansions that this broker proposed."
        LeaderCount "LeaderCount" Gauge
            "Partitions that this broker leads."
        PartitionCount "PartitionCount" Gauge
            "Partitions of which this broker hosts a replica."
        PartitionsWithLateTransactions "PartitionsWithLateTransactionsCount" Gauge
            "Partitions with a transaction idle for transaction.max.timeout.ms plus 5 minutes."
    }
    MBean("kafka.cluster:type=Partition") => {
        UnderMinIsr "UnderMinIsr" Gauge
            "1 if this broker leads the partition and its ISR is smaller than min.insync.replicas."
        LastStableOffsetLag "LastStableOffsetLag" Gauge
            "The replica's high watermark minus its last stable offset."
    }
    MBean("kafka.server:type=ReplicaFetcherManager") => {
        MaxLag "MaxLag" Gauge
            "The most records by which a follower on this broker lagged in its last fetch."
    }
    MBean("kafka.log:type=LogManager") => {
        OfflineLogDirectoryCount "OfflineLogDirectoryCount" Gauge
            "Failed log directories. A broker exits when its only directory fails."
    }
    MBean("kafka.server:type=KafkaServer") => {
        BrokerState "BrokerState" Gauge
            "1 starting, 2 in recovery, 3 running, 6 in controlled shutdown, 7 shutting down."
    }
    MBean("kafka.network:type=RequestMetrics") => {
        Errors "ErrorsPerSec" Counter
            "Error codes in responses, including NONE, by request type."
    }
    MBean("kafka.server:type=SessionExpireListener") => {
        ZooKeeperExpires "ZooKeeperExpiresPerSec" Counter
            "Expired ZooKeeper sessions of this broker."
    }
    Attribute("kafka.server:type=broker-metadata-metrics") => {
        LastAppliedRecordLag "last-applied-record-lag-ms" Gauge
            "The age of the last metadata record that this broker applied, in ms."
    }
    MBean("kafka.controller:type=KafkaController") => {
        ActiveControllerCount "ActiveControllerCount" Gauge
            "1 if this node believes that it is the active controller."
        OfflinePartitionsCount "OfflinePartitionsCount" Gauge
            "Partitions without a leader. In KRaft mode, every controller reports its own count."
        ActiveBrokerCount "ActiveBrokerCount" Gauge
            "Brokers that are registered and not fenced."
        FencedBrokerCount "FencedBrokerCount" Gauge
            "Brokers that are registered but fenced."
        PreferredReplicaImbalanceCount "PreferredReplicaImbalanceCount" Gauge
            "Partitions whose leader is not their first replica."
    }
    MBean("kafka.controller:type=ControllerStats") => {
        UncleanLeaderElections "UncleanLeaderElectionsPerSec" Counter
            "Elections of a leader that may lack committed records."
    }
    Attribute("kafka.server:type=raft-metrics") => {
        CurrentLeader "current-leader" Gauge
            "The id of the metadata log's leader as known to this node, or -1."
        CurrentEpoch "current-epoch" Gauge
            "The epoch of the metadata log as known to this node."
    }
    Exporter => {
        Up "up" Gauge
            "1 if the node can be scraped, 0 if it is down or paused."
        Brokers "kafka_brokers" Gauge
            "Brokers in the cluster's metadata."
        InSyncReplicas "kafka_topic_partition_in_sync_replica" Gauge
            "The size of the partition's ISR."
        IsUnderReplicated "kafka_topic_partition_under_replicated_partition" Gauge
            "1 if the ISR is smaller than the list of replicas, which includes added replicas."
        CurrentOffset "kafka_topic_partition_current_offset" Gauge
            "The partition's high watermark. Absent while its leader is unavailable."
        GroupOffset "kafka_consumergroup_current_offset" Gauge
            "The group's committed offset. Absent while its coordinator is unavailable."
        GroupLag "kafka_consumergroup_lag" Gauge
            "The high watermark minus the committed offset. Absent while either is unavailable."
        ZooKeeperUp "zk_up" Gauge
            "1 if the ZooKeeper server responds."
        ZooKeeperLeader "zk_server_leader" Gauge
            "1 if the ZooKeeper server is the leader, and also if it is not serving."
    }
    Simulator => {
        ClientAcknowledged "rehearsal_client_acknowledged_total" Counter
            "The producer's acknowledged records, or the ZooKeeper client's successful operations."
        ClientConsumed "rehearsal_client_consumed_total" Counter
            "Distinct records that the consumer has read."
        ClientFailed "rehearsal_client_failed_total" Counter
            "Records or operations that failed permanently."
        ClientRetries "rehearsal_client_retries_total" Counter
            "Batches that the producer had to retry, and failed fetches of the consumer."
        ClientLatency "rehearsal_client_latency_ms" Gauge
            "The producer's longest wait since the last scrape, including unacknowledged records."
        ClientLag "rehearsal_client_lag" Gauge
            "Committed offsets beyond the position that the group or consumer has reached."
        ApplicationConsumed "rehearsal_application_consumed_offset" Gauge
            "The offset up to which the application has fetched, summed over its input partitions."
        ApplicationAcknowledged "rehearsal_application_acknowledged_results" Gauge
            "Distinct results that were acknowledged, or that the application reported as done."
        ApplicationCommitted "rehearsal_application_committed_offset" Gauge
            "The application's committed offset, summed over its input partitions."
    }
}

impl Metric {
    /// The metric with this [name](Self::name).
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|metric| metric.name() == name)
    }
}

/// Distinguishes the series of one metric on one node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs, reason = "the fields are named after their labels")]
pub enum MetricLabels {
    None,
    ReplicaFetcher,
    Topic(Arc<str>),
    Partition { topic: Arc<str>, partition: i32 },
    GroupPartition { group: Arc<str>, topic: Arc<str>, partition: i32 },
    Error { request: &'static str, error: String },
}

impl MetricLabels {
    /// The labels' names and values, as in JMX or in the exporter.
    pub fn pairs(&self) -> Vec<(&'static str, String)> {
        match self {
            Self::None => Vec::new(),
            Self::ReplicaFetcher => vec![("clientId", "Replica".to_owned())],
            Self::Topic(topic) => vec![("topic", topic.to_string())],
            Self::Partition { topic, partition } => {
                vec![("topic", topic.to_string()), ("partition", partition.to_string())]
            }
            Self::GroupPartition { group, topic, partition } => vec![
                ("consumergroup", group.to_string()),
                ("topic", topic.to_string()),
                ("partition", partition.to_string()),
            ],
            Self::Error { request, error } => {
                vec![("request", (*request).to_owned()), ("error", error.clone())]
            }
        }
    }
}

/// One value of one series.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the types describe the fields")]
pub struct Sample {
    pub metric: Metric,
    pub labels: MetricLabels,
    pub value: i64,
}

/// The metrics of one node at one moment.
#[derive(Debug)]
pub struct Scrape {
    /// The node's wall clock.
    pub wall_time: WallTime,
    /// Whether to add the metrics that have one series per partition.
    pub has_partitions: bool,
    /// Set by a broker whose followers wait for the scenario's catch-up time instead of fetching.
    /// Such a broker does not know its lag, although a real one would.
    pub is_catching_up: bool,
    /// The samples so far.
    pub samples: Vec<Sample>,
}

impl Scrape {
    /// Creates a scrape without samples.
    pub fn new(wall_time: WallTime, has_partitions: bool) -> Self {
        Self { wall_time, has_partitions, is_catching_up: false, samples: Vec::new() }
    }

    /// Adds a sample without labels. A value beyond `i64::MAX` is clamped.
    pub fn add(&mut self, metric: Metric, value: impl TryInto<i64>) {
        self.add_labelled(metric, MetricLabels::None, value.try_into().unwrap_or(i64::MAX));
    }

    /// Adds a sample with labels.
    pub fn add_labelled(&mut self, metric: Metric, labels: MetricLabels, value: i64) {
        self.samples.push(Sample { metric, labels, value });
    }
}
