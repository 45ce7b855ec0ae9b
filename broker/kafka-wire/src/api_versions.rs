//! The API versions that clients, brokers and controllers support.
use machine::SortedMap;

use crate::Api;
use crate::release::KafkaRelease;

/// The lowest and highest version of each API, as in ApiVersions responses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApiVersionRanges {
    pub ranges: SortedMap<Api, (i16, i16)>,
}

impl ApiVersionRanges {
    /// All API versions that a release can send, limited to those that are simulated.
    pub fn for_release(release: &'static KafkaRelease) -> Self {
        Self::matching(release, |_| true)
    }

    /// The APIs that a broker serves in ZooKeeper mode, where it may also be the controller.
    pub fn for_zookeeper_broker(release: &'static KafkaRelease) -> Self {
        Self::matching(release, |api| {
            api < Api::DescribeQuorum
                || matches!(
                    api,
                    Api::AlterPartition
                        | Api::DescribeCluster
                        | Api::DescribeProducers
                        | Api::DescribeTransactions
                        | Api::ListTransactions
                        | Api::ConsumerGroupHeartbeat
                        | Api::ConsumerGroupDescribe
                        | Api::AllocateProducerIds
                )
        })
    }

    pub fn for_kraft_broker(release: &'static KafkaRelease) -> Self {
        Self::matching(release, |api| {
            !api.is_for_controller()
                && !(Api::LeaderAndIsr..=Api::ControlledShutdown).contains(&api)
        })
    }

    /// The APIs that a KRaft controller serves, in addition to the Raft quorum APIs.
    pub fn for_controller(release: &'static KafkaRelease) -> Self {
        Self::matching(release, |api| match api {
            Api::DescribeQuorum | Api::AddRaftVoter | Api::RemoveRaftVoter => false,
            Api::ApiVersions | Api::DescribeConfigs | Api::DescribeCluster => true,
            _ => api.is_for_controller() || api.is_forwarded(),
        })
    }

    fn matching(release: &'static KafkaRelease, is_wanted: fn(Api) -> bool) -> Self {
        let range = |api: &Api| {
            let range = release.api_versions.range(*api)?;
            is_wanted(*api).then_some((*api, range))
        };
        Self { ranges: Api::ALL.iter().filter_map(range).collect() }
    }

    pub fn supports(&self, api: Api, version: i16) -> bool {
        // A linear search is fast, because Produce and Fetch are the first entries.
        let range = self.ranges.iter().find(|(known, _)| **known == api);
        range.is_some_and(|(_, (low, high))| (*low..=*high).contains(&version))
    }

    /// The highest version, used between brokers of the same release.
    pub fn latest(&self, api: Api) -> i16 {
        self.ranges.get(&api).map_or(0, |(_, high)| *high)
    }
}

impl Api {
    /// Whether a KRaft broker forwards this API to the active controller (KIP-590).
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
                | Self::UpdateFeatures
                | Self::UnregisterBroker
                | Self::UnregisterController
                | Self::DescribeQuorum
                | Self::AddRaftVoter
                | Self::RemoveRaftVoter
        )
    }

    /// Whether this API is sent only by cluster nodes, and only to a controller.
    pub const fn is_for_controller(self) -> bool {
        matches!(
            self,
            Self::AlterPartition
                | Self::Envelope
                | Self::BrokerRegistration
                | Self::BrokerHeartbeat
                | Self::AllocateProducerIds
                | Self::ControllerRegistration
                | Self::AssignReplicasToDirs
        )
    }
}

#[cfg(test)]
mod tests {
    use super::ApiVersionRanges;
    use crate::Api;
    use crate::release::table;

    #[test]
    fn releases_support_different_versions() {
        let [old, new] = [table::V2_3, table::V2_5].map(ApiVersionRanges::for_release);
        assert!(new.supports(Api::ElectLeaders, 2) && !old.supports(Api::ElectLeaders, 1));
        assert!(!new.supports(Api::Produce, 9) && !new.supports(Api::Produce, -1));
        let changed: Vec<_> =
            Api::ALL.iter().filter(|api| old.latest(**api) != new.latest(**api)).collect();
        assert_eq!(changed.len(), 28);
        assert!(new.supports(Api::OffsetDelete, 0) && !old.supports(Api::OffsetDelete, 0));
        assert!(old.supports(Api::OffsetCommit, 1) && !old.supports(Api::OffsetCommit, 0));
    }
}
