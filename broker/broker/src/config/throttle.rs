//! Replication throttle configs (KIP-73): a rate per broker and a list of throttled replicas per
//! topic.

use kafka_wire::id::BrokerId;

use super::endpoint::split_list;

pub const LEADER_THROTTLED_RATE: &str = "leader.replication.throttled.rate";
pub const FOLLOWER_THROTTLED_RATE: &str = "follower.replication.throttled.rate";
pub(super) const LEADER_THROTTLED_REPLICAS: &str = "leader.replication.throttled.replicas";
pub(super) const FOLLOWER_THROTTLED_REPLICAS: &str = "follower.replication.throttled.replicas";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum ThrottledReplicas {
    #[default]
    None,
    All,
    /// Pairs of partition number and broker id.
    Listed(Vec<(i32, BrokerId)>),
}

impl ThrottledReplicas {
    /// Parses `*` or a list such as `0:1,0:2`.
    pub(super) fn parse(value: &str) -> Self {
        let replica = |item: &str| {
            let (partition, broker) = item.split_once(':')?;
            Some((partition.parse().ok()?, BrokerId(broker.parse().ok()?)))
        };
        match value {
            "" => Self::None,
            "*" => Self::All,
            _ => Self::Listed(split_list(value).filter_map(replica).collect()),
        }
    }

    #[inline]
    pub fn contains(&self, partition: i32, broker: BrokerId) -> bool {
        match self {
            Self::None => false,
            Self::All => true,
            Self::Listed(replicas) => replicas.contains(&(partition, broker)),
        }
    }
}
