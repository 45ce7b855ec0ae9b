//! Partition assignment by the leader of a classic group (`RangeAssignor`,
//! `CooperativeStickyAssignor`), and the subscription and assignment messages that members exchange
//! through the coordinator (`ConsumerProtocol`).

use bytes::Bytes;
use kafka_wire::codec::{Codec, Encoding, Reader};
use kafka_wire::messages::TopicName;
use machine::{SortedMap, SortedSet};

const ENCODING: Encoding = Encoding { version: 2, is_flexible: false };

kafka_wire::message_structs! {
    struct TopicPartitions {
        topic: TopicName,
        partitions: Vec<i32>,
    }

    struct Subscription {
        version: i16 = ENCODING.version,
        topics: Vec<TopicName>,
        user_data: Option<Bytes>,
        owned_partitions: Vec<TopicPartitions>,
        generation: i32,
    }

    struct Assignment {
        version: i16 = ENCODING.version,
        partitions: Vec<TopicPartitions>,
        user_data: Option<Bytes>,
    }
}

fn encode(message: &impl Codec) -> Bytes {
    let mut bytes = Vec::new();
    message.write(&mut bytes, ENCODING);
    bytes.into()
}

fn decode<T: Codec + Default>(bytes: &Bytes) -> T {
    T::read(&mut Reader::new(bytes.clone(), ENCODING)).unwrap_or_default()
}

fn of_topic(topic: &TopicName, partitions: &SortedSet<i32>) -> Vec<TopicPartitions> {
    vec![TopicPartitions { topic: topic.clone(), partitions: partitions.to_vec() }]
}

fn numbers(topics: Vec<TopicPartitions>) -> SortedSet<i32> {
    topics.into_iter().flat_map(|topic| topic.partitions).collect()
}

/// What a member reports to the group leader: the partitions that it keeps during the rebalance,
/// and the generation in which they were assigned.
#[derive(Debug, Default)]
pub struct Claim {
    pub owned: SortedSet<i32>,
    pub generation: i32,
}

impl Claim {
    pub fn encode(&self, topic: &TopicName) -> Bytes {
        encode(&Subscription {
            topics: vec![topic.clone()],
            owned_partitions: of_topic(topic, &self.owned),
            generation: self.generation,
            ..Subscription::default()
        })
    }

    pub fn decode(bytes: &Bytes) -> Self {
        let subscription: Subscription = decode(bytes);
        Self { owned: numbers(subscription.owned_partitions), generation: subscription.generation }
    }
}

pub fn encode_assignment(topic: &TopicName, partitions: &SortedSet<i32>) -> Bytes {
    encode(&Assignment { partitions: of_topic(topic, partitions), ..Assignment::default() })
}

pub fn decode_assignment(bytes: &Bytes) -> SortedSet<i32> {
    numbers(decode::<Assignment>(bytes).partitions)
}

/// Assigns each member an equal range of consecutive partitions. If there is a remainder, the first
/// members get one extra partition each.
pub fn range(members: usize, partitions: usize) -> Vec<SortedSet<i32>> {
    let mut unassigned = 0..;
    let share = |index| partitions / members + usize::from(index < partitions % members);
    (0..members).map(|index| unassigned.by_ref().take(share(index)).collect()).collect()
}

/// Members keep their partitions as far as a balanced assignment allows. A partition that must move
/// stays unassigned until its owner has rejoined without it (KIP-429).
pub fn cooperative_sticky(members: &[Claim], partitions: usize) -> Vec<SortedSet<i32>> {
    // If two members claim a partition, the member with the later generation owns it.
    let mut owners: SortedMap<i32, usize> = SortedMap::new();
    for (index, member) in members.iter().enumerate() {
        for partition in
            member.owned.iter().filter(|number| (number.unsigned_abs() as usize) < partitions)
        {
            let owner = owners.entry(*partition).or_insert(index);
            if members[*owner].generation < member.generation {
                *owner = index;
            }
        }
    }
    let mut assignments: Vec<SortedSet<i32>> = vec![SortedSet::new(); members.len()];
    for (partition, owner) in &owners {
        assignments[*owner].insert(*partition);
    }
    let Some(each) = partitions.checked_div(members.len()) else { return assignments };
    let mut extras = partitions % members.len();
    for kept in &mut assignments {
        let gets_extra = kept.len() > each && extras > 0;
        extras -= usize::from(gets_extra);
        *kept = kept.iter().copied().take(each + usize::from(gets_extra)).collect();
    }
    let kept: SortedSet<i32> = assignments.iter().flatten().copied().collect();
    let mut counts: Vec<usize> = assignments.iter().map(|assignment| assignment.len()).collect();
    for partition in (0..).take(partitions).filter(|partition| !kept.contains(partition)) {
        let index = (0..members.len())
            .min_by_key(|index| counts[*index])
            .expect("the group has at least one member");
        counts[index] += 1;
        if owners.get(&partition).is_none_or(|owner| *owner == index) {
            assignments[index].insert(partition);
        }
    }
    assignments
}

#[cfg(test)]
mod tests {
    use super::*;

    /// For any initial ownership, no member is assigned a partition that another member still owns,
    /// and the second rebalance assigns all partitions evenly without revoking any.
    #[test]
    fn a_cooperative_group_is_balanced_after_two_rebalances() {
        const PARTITIONS: usize = 5;
        for members in 1..=3_usize {
            for case in 0..(members + 1).pow(PARTITIONS as u32) {
                let owner = |partition: i32| {
                    case / (members + 1).pow(partition.unsigned_abs()) % (members + 1)
                };
                let owned_by = |member| {
                    (0..).take(PARTITIONS).filter(|partition| owner(*partition) == member).collect()
                };
                let rebalance = |owned: &[SortedSet<i32>]| {
                    let claims =
                        owned.iter().map(|owned| Claim { owned: owned.clone(), generation: 1 });
                    cooperative_sticky(&claims.collect::<Vec<_>>(), PARTITIONS)
                };
                let first = rebalance(&(0..members).map(owned_by).collect::<Vec<_>>());
                let second = rebalance(&first);
                for member in 0..members {
                    assert!(
                        first[member]
                            .iter()
                            .all(|partition| [member, members].contains(&owner(*partition)))
                    );
                    assert!(first[member].is_subset(&second[member]), "{first:?} {second:?}");
                    assert!(second[member].len().abs_diff(PARTITIONS / members) <= 1);
                }
                let mut all: Vec<_> = second.iter().flatten().copied().collect();
                all.sort_unstable();
                assert_eq!(all, [0, 1, 2, 3, 4]);
            }
        }
    }
}
