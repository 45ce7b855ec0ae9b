//! The server-side assignors (`UniformAssignor`, `RangeAssignor`). Each member receives and retains
//! the same number of partitions as in Kafka. The specific partitions that move may differ, because
//! in Kafka that depends on hash order.

use kafka_wire::id::Uuid;
use machine::{SortedMap, SortedSet};

/// A topic id and a partition number.
pub type PartitionId = (Uuid, i32);
pub type Assignment = SortedSet<PartitionId>;

/// An assignor's view of a group member.
pub struct Subscriber {
    pub topics: SortedSet<Uuid>,
    /// The member's previous target assignment.
    pub assignment: Assignment,
}

/// Replaces the assignments of the `members`. `topics` holds the partition count of each topic.
pub fn assign(assignor: &str, topics: &SortedMap<Uuid, i32>, members: &mut [Subscriber]) {
    if assignor == "range" {
        assign_ranges(topics, members);
    } else {
        assign_uniformly(topics, members);
    }
}

/// For each topic, assigns consecutive partition ranges to its subscribers. The first members each
/// receive one extra partition if the count does not divide evenly.
fn assign_ranges(topics: &SortedMap<Uuid, i32>, members: &mut [Subscriber]) {
    members.iter_mut().for_each(|member| member.assignment.clear());
    for (&topic, &count) in topics {
        let mut subscribers: Vec<_> =
            members.iter_mut().filter(|member| member.topics.contains(&topic)).collect();
        let mut next = 0;
        let mut members_left = subscribers.len() as u32;
        for member in &mut subscribers {
            let share = (count - next).unsigned_abs().div_ceil(members_left).cast_signed();
            member.assignment.extend((next..next + share).map(|number| (topic, number)));
            next += share;
            members_left -= 1;
        }
    }
}

/// A member keeps a partition unless another eligible member has at least two fewer partitions.
fn assign_uniformly(topics: &SortedMap<Uuid, i32>, members: &mut [Subscriber]) {
    let mut owners = SortedMap::new();
    for (index, Subscriber { topics: subscribed, assignment }) in members.iter_mut().enumerate() {
        assignment.retain(|(topic, number)| {
            subscribed.contains(topic) && topics.get(topic).is_some_and(|count| number < count)
        });
        owners.extend(assignment.iter().map(|partition| (*partition, index)));
    }
    let all = topics.iter().flat_map(|(topic, count)| (0..*count).map(|number| (*topic, number)));
    let unowned: Vec<_> = all.filter(|partition| !owners.contains_key(partition)).collect();
    for partition in unowned {
        if let Some(to) = least_loaded(partition, members) {
            members[to].assignment.insert(partition);
            owners.insert(partition, to);
        }
    }
    let mut has_moved = true;
    while std::mem::take(&mut has_moved) {
        for (partition, owner) in &mut owners {
            let to = least_loaded(*partition, members)
                .expect("a partition's owner subscribes to its topic");
            let load = members[*owner].assignment.len();
            // Take partitions only from the most loaded members, to minimise partition movement.
            let mut peers = members.iter().filter(|member| member.topics == members[*owner].topics);
            if members[to].assignment.len() + 2 <= load
                && peers.all(|peer| peer.assignment.len() <= load)
            {
                members[*owner].assignment.remove(partition);
                members[to].assignment.insert(*partition);
                *owner = to;
                has_moved = true;
            }
        }
    }
}

fn least_loaded((topic, _): PartitionId, members: &[Subscriber]) -> Option<usize> {
    let subscribed = (0..members.len()).filter(|index| members[*index].topics.contains(&topic));
    subscribed.min_by_key(|index| members[*index].assignment.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Members join one by one and then leave.
    #[test]
    fn each_partition_has_one_owner_and_movement_is_minimal() {
        let topics = SortedMap::from([(Uuid(1), 7), (Uuid(2), 5)]);
        let new =
            || Subscriber { topics: [Uuid(1), Uuid(2)].into(), assignment: Assignment::new() };
        for assignor in ["uniform", "range"] {
            let mut members = Vec::new();
            for size in (1..=14).chain((1..14).rev()) {
                members.resize_with(size, new);
                let before: Vec<_> =
                    members.iter().map(|member| member.assignment.clone()).collect();
                assign(assignor, &topics, &mut members);
                let loads: Vec<_> = members.iter().map(|member| member.assignment.len()).collect();
                let all: Assignment =
                    members.iter().flat_map(|member| member.assignment.clone()).collect();
                assert_eq!((all.len(), loads.iter().sum()), (12, 12), "{assignor}");
                if assignor == "uniform" {
                    assert!(
                        loads
                            .iter()
                            .all(|load| [12 / size, 12_usize.div_ceil(size)].contains(load))
                    );
                    for (old, member) in before.iter().zip(&members) {
                        assert!(
                            old.is_subset(&member.assignment) || member.assignment.is_subset(old)
                        );
                    }
                }
            }
        }
    }
}
