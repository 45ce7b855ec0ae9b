//! A Kafka version together with its metadata mode, ZooKeeper or KRaft, such as `3.9-kraft`.

use std::fmt;
use std::str::FromStr;

use cluster::Cluster;
use kafka_wire::release::KafkaRelease;

use crate::cluster::versions;

/// A modelled Kafka release and its metadata mode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KafkaVariant {
    pub version: &'static KafkaRelease,
    pub is_kraft: bool,
}

impl KafkaVariant {
    /// The variant used by a cluster that sets `controllers` but no version.
    pub const KRAFT: Self = Self { version: KafkaRelease::LATEST, is_kraft: true };

    /// All simulated variants, with the ZooKeeper-mode variants first.
    pub fn all() -> impl Iterator<Item = Self> {
        let zookeeper = KafkaRelease::all().map(|version| Self { version, is_kraft: false });
        let kraft = KafkaRelease::all().map(|version| Self { version, is_kraft: true });
        zookeeper.chain(kraft).filter(|kafka_variant| kafka_variant.is_simulated())
    }

    /// The variant of the cluster's first Kafka node; `None` if the cluster only has ZooKeeper
    /// servers.
    pub fn of(cluster: &Cluster) -> Option<Self> {
        let node = cluster.brokers.first().or(cluster.controllers.first())?;
        Some(Self { version: node.release, is_kraft: cluster.is_kraft() })
    }

    /// `kraft` or `zookeeper`.
    pub fn mode(self) -> &'static str {
        if self.is_kraft { "kraft" } else { "zookeeper" }
    }

    /// Whether this combination of version and mode is simulated. Kafka 4.0 removed ZooKeeper mode,
    /// and KRaft mode is simulated for 3.9 and later.
    pub fn is_simulated(self) -> bool {
        if self.is_kraft { self.version.has_kraft() } else { self.version.has_zookeeper }
    }
}

impl fmt::Display for KafkaVariant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.version.name(), self.mode())
    }
}

impl FromStr for KafkaVariant {
    type Err = String;

    /// Parses a Kafka version with an optional mode: `4.1`, `2.8.2`, `3.7.1-kraft`. Kafka 3 needs
    /// the mode, because it supports both.
    fn from_str(name: &str) -> Result<Self, String> {
        let (number, mode) = name.trim().split_once('-').unwrap_or((name.trim(), ""));
        let is_kraft = match mode {
            "kraft" => Some(true),
            "zookeeper" => Some(false),
            "" if number.starts_with("3.") && versions::kafka_model(number, true).is_some() => {
                return Err(format!(
                    "Kafka {number} has two modes: write {number}-zookeeper or {number}-kraft"
                ));
            }
            "" => versions::kafka_model(number, false).map(|model| !model.has_zookeeper),
            _ => None,
        };
        let variant = is_kraft.and_then(|is_kraft| {
            Some(Self { version: versions::kafka_model(number, is_kraft)?, is_kraft })
        });
        variant.filter(|variant| variant.is_simulated()).ok_or_else(|| {
            let models: Vec<_> = Self::all().map(|variant| variant.to_string()).collect();
            format!(
                "use an Apache Kafka version, such as 4.1, 2.8.2 or 3.7.1-kraft; it is simulated \
                 as one of these releases: {}",
                models.join(", ")
            )
        })
    }
}
