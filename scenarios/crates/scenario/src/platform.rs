//! Platforms: a version of Kafka, on ZooKeeper or on KRaft (`kafka-3.9-kraft`).

use std::fmt;
use std::str::FromStr;

use cluster::Cluster;
use kafka_wire::release::KafkaRelease;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Platform {
    pub version: &'static KafkaRelease,
    pub is_kraft: bool,
}

impl Platform {
    /// The platform of `controllers = 3` without a version.
    pub const KRAFT: Self = Self { version: KafkaRelease::LATEST, is_kraft: true };

    /// All that are simulated, those on ZooKeeper first.
    pub fn all() -> impl Iterator<Item = Self> {
        let on = |is_kraft| KafkaRelease::all().map(move |version| Self { version, is_kraft });
        [false, true].into_iter().flat_map(on).filter(|platform| platform.is_simulated())
    }

    /// That of the first Kafka node; `None` for ZooKeeper alone.
    pub fn of(cluster: &Cluster) -> Option<Self> {
        let node = cluster.brokers.first().or(cluster.controllers.first())?;
        Some(Self { version: node.release, is_kraft: cluster.is_kraft() })
    }

    /// Kafka 4.0 has removed ZooKeeper. KRaft is simulated from 3.9 on.
    pub fn is_simulated(self) -> bool {
        if self.is_kraft { self.version.has_kraft() } else { self.version.has_zookeeper }
    }
}

impl fmt::Display for Platform {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mode = if self.is_kraft { "kraft" } else { "zookeeper" };
        write!(f, "kafka-{}-{mode}", self.version.name())
    }
}

impl FromStr for Platform {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        Self::all().find(|platform| platform.to_string() == name.trim()).ok_or_else(|| {
            let names: Vec<_> = Self::all().map(|platform| platform.to_string()).collect();
            format!("the platforms are {}", names.join(", "))
        })
    }
}
