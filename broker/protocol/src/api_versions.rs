//! Releases of Kafka, and the API versions that their brokers support.
use std::fmt;

use machine::SortedMap;
use serde::{Deserialize, Serialize};

use super::Api;

/// A release of Kafka: its behaviour and its defaults.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Preset {
    /// 2.3.0.
    #[serde(rename = "2.3")]
    V2_3,
    /// 2.5.0.
    #[serde(rename = "2.5")]
    V2_5,
    /// 2.5 with known defects fixed: the broker epochs of 2.5.1, and ISR updates that do not block.
    #[default]
    #[serde(rename = "fixed")]
    Fixed,
    /// 2.8.2, on ZooKeeper.
    #[serde(rename = "2.8")]
    V2_8,
    /// 3.9.0, the last release with ZooKeeper.
    #[serde(rename = "3.9")]
    V3_9,
    /// 4.0.0.
    #[serde(rename = "4.0")]
    V4_0,
    /// 4.1.0.
    #[serde(rename = "4.1")]
    V4_1,
}

impl Preset {
    pub const ALL: [Self; 7] =
        [Self::V2_3, Self::V2_5, Self::Fixed, Self::V2_8, Self::V3_9, Self::V4_0, Self::V4_1];

    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|preset| preset.name() == name)
    }

    pub const fn name(self) -> &'static str {
        match self {
            Self::V2_3 => "2.3",
            Self::V2_5 => "2.5",
            Self::Fixed => "fixed",
            Self::V2_8 => "2.8",
            Self::V3_9 => "3.9",
            Self::V4_0 => "4.0",
            Self::V4_1 => "4.1",
        }
    }

    pub fn supports_zookeeper(self) -> bool {
        self <= Self::V3_9
    }

    /// The early access of 2.8 is not simulated.
    pub fn supports_kraft(self) -> bool {
        self >= Self::V3_9
    }

    /// Features that are not simulated. Every report lists them.
    pub fn not_modelled(self) -> &'static [&'static str] {
        const FEATURES: [&str; 6] = [
            "quotas, ACLs, TLS and SASL",
            "tiered storage",
            "leader hints for clients (KIP-951)",
            "verified transactions (KIP-890)",
            "the new group coordinator (KIP-848)",
            "the removal of old API versions (KIP-896)",
        ];
        match self {
            Self::V2_3 | Self::V2_5 | Self::Fixed | Self::V2_8 => &FEATURES[..1],
            Self::V3_9 => &FEATURES[..4],
            Self::V4_0 | Self::V4_1 => &FEATURES,
        }
    }
}

/// The version for reports: `fixed` is not one that people know.
impl fmt::Display for Preset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if *self == Self::Fixed { "2.5 (repaired)" } else { self.name() })
    }
}

/// The lowest and highest version of each API, as in ApiVersions responses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApiVersionRanges {
    pub ranges: SortedMap<Api, (i16, i16)>,
}

impl ApiVersionRanges {
    /// All that a release can send. Real releases have more APIs, and since 2.8 later versions.
    pub fn for_preset(preset: Preset) -> Self {
        Self::matching(preset, |_| true)
    }

    /// What a broker answers in a cluster with ZooKeeper, where it may be the controller.
    pub fn for_zookeeper_broker(preset: Preset) -> Self {
        Self::matching(preset, |api| {
            api < Api::DescribeQuorum
                || matches!(
                    api,
                    Api::AlterPartition | Api::DescribeCluster | Api::AllocateProducerIds
                )
        })
    }

    pub fn for_kraft_broker(preset: Preset) -> Self {
        Self::matching(preset, |api| {
            !api.is_for_controller()
                && !(Api::LeaderAndIsr..=Api::ControlledShutdown).contains(&api)
        })
    }

    /// What a KRaft controller answers, besides the requests of its quorum.
    pub fn for_controller(preset: Preset) -> Self {
        Self::matching(preset, |api| match api {
            Api::DescribeQuorum | Api::AddRaftVoter | Api::RemoveRaftVoter => false,
            _ => api == Api::ApiVersions || api.is_for_controller() || api.is_forwarded(),
        })
    }

    fn matching(preset: Preset, is_wanted: fn(Api) -> bool) -> Self {
        let range = |api: &Api| {
            let highest = match preset {
                Preset::V2_3 => latest_versions(*api).0,
                Preset::V2_5 | Preset::Fixed => latest_versions(*api).1,
                Preset::V2_8 => later_versions(*api).0,
                Preset::V3_9 | Preset::V4_0 | Preset::V4_1 => highest_version(*api),
            };
            (highest != ABSENT && is_wanted(*api))
                .then_some((*api, (earliest_version(*api), highest)))
        };
        Self { ranges: Api::ALL.iter().filter_map(range).collect() }
    }

    pub fn supports(&self, api: Api, version: i16) -> bool {
        // Produce and Fetch come first.
        let range = self.ranges.iter().find(|(known, _)| **known == api);
        range.is_some_and(|(_, (low, high))| (*low..=*high).contains(&version))
    }

    /// The highest version, used between brokers of the same release.
    pub fn latest(&self, api: Api) -> i16 {
        self.ranges.get(&api).map_or(0, |(_, high)| *high)
    }
}

/// The highest version of an API that a release does not have.
const ABSENT: i16 = -1;

/// Version 0 of two APIs keeps offsets in ZooKeeper, which is not supported here.
const fn earliest_version(api: Api) -> i16 {
    match api {
        Api::OffsetCommit | Api::OffsetFetch => 1,
        _ => 0,
    }
}

/// The highest versions in 2.3.0 and in 2.5.0 (`clients/src/main/resources/common/message` at both
/// tags).
const fn latest_versions(api: Api) -> (i16, i16) {
    match api {
        Api::Produce => (7, 8),
        Api::Fetch => (11, 11),
        Api::ListOffsets => (5, 5),
        Api::Metadata => (8, 9),
        Api::LeaderAndIsr => (2, 4),
        Api::StopReplica => (1, 2),
        Api::UpdateMetadata => (5, 6),
        Api::ControlledShutdown => (2, 3),
        Api::OffsetCommit => (7, 8),
        Api::OffsetFetch => (5, 7),
        Api::FindCoordinator => (2, 3),
        Api::JoinGroup => (5, 7),
        Api::Heartbeat => (3, 4),
        Api::LeaveGroup => (2, 4),
        Api::SyncGroup => (3, 5),
        Api::DescribeGroups => (3, 5),
        Api::ListGroups => (2, 3),
        Api::ApiVersions => (2, 3),
        Api::CreateTopics => (3, 5),
        Api::DeleteTopics => (3, 4),
        Api::InitProducerId => (1, 3),
        Api::DeleteRecords | Api::AddPartitionsToTxn | Api::AddOffsetsToTxn | Api::EndTxn => (1, 1),
        Api::WriteTxnMarkers => (0, 0),
        Api::TxnOffsetCommit => (2, 3),
        Api::OffsetForLeaderEpoch => (3, 3),
        Api::DescribeConfigs => (2, 2),
        Api::AlterConfigs => (1, 1),
        Api::CreatePartitions => (1, 2),
        Api::DeleteGroups => (1, 2),
        Api::ElectLeaders => (0, 2),
        Api::DescribeAcls | Api::CreateAcls | Api::DeleteAcls => (1, 2),
        Api::DescribeLogDirs => (1, 1),
        Api::IncrementalAlterConfigs => (0, 1),
        Api::AlterPartitionReassignments | Api::ListPartitionReassignments => (ABSENT, 0),
        Api::OffsetDelete => (ABSENT, 0),
        _ => (ABSENT, ABSENT),
    }
}

/// The highest simulated versions in 2.8, and since 3.9. Clients of these releases negotiate the
/// versions of 2.5 for the other APIs.
const fn later_versions(api: Api) -> (i16, i16) {
    match api {
        Api::Fetch => (12, 12),
        Api::Metadata => (11, 12),
        Api::LeaderAndIsr | Api::DeleteTopics => (5, 5),
        Api::UpdateMetadata | Api::CreateTopics => (7, 7),
        Api::ApiVersions => (3, 4),
        Api::AlterConfigs => (2, 2),
        Api::CreatePartitions => (3, 3),
        Api::AlterPartition => (0, 3),
        Api::DescribeCluster => (0, 1),
        Api::DescribeQuorum => (ABSENT, 2),
        Api::BrokerRegistration => (ABSENT, 4),
        Api::BrokerHeartbeat => (ABSENT, 1),
        _ if latest_versions(api).1 == ABSENT => (ABSENT, 0),
        _ => (latest_versions(api).1, latest_versions(api).1),
    }
}

pub(super) const fn highest_version(api: Api) -> i16 {
    later_versions(api).1
}

impl Api {
    /// Whether a KRaft broker passes it to the active controller (KIP-590).
    pub const fn is_forwarded(self) -> bool {
        matches!(
            self,
            Self::CreateTopics
                | Self::DeleteTopics
                | Self::CreatePartitions
                | Self::AlterConfigs
                | Self::IncrementalAlterConfigs
                | Self::ElectLeaders
                | Self::AlterPartitionReassignments
                | Self::ListPartitionReassignments
                | Self::DescribeQuorum
                | Self::AddRaftVoter
                | Self::RemoveRaftVoter
        )
    }

    const fn is_for_controller(self) -> bool {
        matches!(
            self,
            Self::AlterPartition
                | Self::Envelope
                | Self::BrokerRegistration
                | Self::BrokerHeartbeat
                | Self::AllocateProducerIds
                | Self::ControllerRegistration
        )
    }

    /// The first flexible version (KIP-482), with compact lengths and tagged fields, also in
    /// headers.
    pub const fn flexible_since(self) -> i16 {
        match self {
            Self::Produce => 9,
            Self::Fetch => 12,
            Self::ListOffsets => 6,
            Self::Metadata => 9,
            Self::AddPartitionsToTxn | Self::AddOffsetsToTxn | Self::EndTxn => 3,
            Self::TxnOffsetCommit => 3,
            Self::DeleteRecords => 2,
            Self::WriteTxnMarkers => 1,
            Self::LeaderAndIsr | Self::DeleteTopics => 4,
            Self::OffsetForLeaderEpoch | Self::DescribeConfigs => 4,
            Self::StopReplica | Self::AlterConfigs | Self::InitProducerId => 2,
            Self::CreatePartitions | Self::ElectLeaders => 2,
            Self::DescribeAcls | Self::CreateAcls | Self::DeleteAcls | Self::DescribeLogDirs => 2,
            Self::IncrementalAlterConfigs => 1,
            Self::AlterPartitionReassignments | Self::ListPartitionReassignments => 0,
            Self::UpdateMetadata => 6,
            Self::ControlledShutdown | Self::ApiVersions => 3,
            Self::CreateTopics | Self::DescribeGroups => 5,
            Self::OffsetCommit => 8,
            Self::OffsetFetch | Self::JoinGroup => 6,
            Self::FindCoordinator | Self::ListGroups => 3,
            Self::Heartbeat | Self::LeaveGroup | Self::SyncGroup => 4,
            Self::DeleteGroups => 2,
            Self::OffsetDelete => i16::MAX,
            // All APIs that were added after 2.5.
            _ => 0,
        }
    }

    pub const fn is_flexible(self, version: i16) -> bool {
        version >= self.flexible_since()
    }
}

#[cfg(test)]
mod tests {
    use super::{ApiVersionRanges, Preset};
    use crate::Api;

    #[test]
    fn releases_support_different_versions() {
        let [old, new, fixed, ..] = Preset::ALL.map(ApiVersionRanges::for_preset);
        assert_eq!(new, fixed);
        assert!(new.supports(Api::ElectLeaders, 2) && !old.supports(Api::ElectLeaders, 1));
        assert!(!new.supports(Api::Produce, 9) && !new.supports(Api::Produce, -1));
        let changed: Vec<_> =
            Api::ALL.iter().filter(|api| old.latest(**api) != new.latest(**api)).collect();
        assert_eq!(changed.len(), 27);
        assert!(new.supports(Api::OffsetDelete, 0) && !old.supports(Api::OffsetDelete, 0));
        assert!(old.supports(Api::OffsetCommit, 1) && !old.supports(Api::OffsetCommit, 0));
    }
}
