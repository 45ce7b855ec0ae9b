//! The assignors of the coordinator (`UniformAssignor`, `RangeAssignor`). Members get as many
//! partitions as in Kafka, and keep as many. Which ones move depends there on the order of hashes.

use kafka_wire::id::Uuid;
use machine::{SortedMap, SortedSet};

/// The id of a topic and the number of a partition.
pub type PartitionId = (Uuid, i32);
pub type Assignment = SortedSet<PartitionId>;

/// What an assignor knows of a member.
pub struct Subscriber {
    pub topics: SortedSet<Uuid>,
    /// Its last target.
    pub assignment: Assignment,
}

/// Replaces the assignments of the `members`. `topics` has the number of partitions of each topic.
pub fn assign(assignor: &str, topics: &SortedMap<Uuid, i32>, members: &mut [Subscriber]) {
    if assignor == "range" {
        assign_ranges(topics, members);
    } else {
        assign_uniformly(topics, members);
    }
}

/// Of each topic, its members get consecutive partitions, and the first ones one more.
fn assign_ranges(topics: &SortedMap<Uuid, i32>, members: &mut [Subscriber]) {
    members.iter_mut().for_each(|member| member.assignment.clear());
    for (&topic, &count) in topics {
        let mut subscribers: Vec<_> =
            members.iter_mut().filter(|it| it.topics.contains(&topic)).collect();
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

/// Members keep their partitions, unless another one that could have them has two fewer.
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
            let to = least_loaded(*partition, members).expect("its owner is subscribed");
            let load = members[*owner].assignment.len();
            // Only from those with the most, so that no more partitions move than necessary.
            let mut rivals = members.iter().filter(|it| it.topics == members[*owner].topics);
            if members[to].assignment.len() + 2 <= load
                && rivals.all(|it| it.assignment.len() <= load)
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

    /// Members join one after the other, and then leave.
    #[test]
    fn each_partition_has_one_owner_and_few_move() {
        let topics = SortedMap::from([(Uuid(1), 7), (Uuid(2), 5)]);
        let new =
            || Subscriber { topics: [Uuid(1), Uuid(2)].into(), assignment: Assignment::new() };
        for assignor in ["uniform", "range"] {
            let mut members = Vec::new();
            for size in (1..=14).chain((1..14).rev()) {
                members.resize_with(size, new);
                let before: Vec<_> = members.iter().map(|it| it.assignment.clone()).collect();
                assign(assignor, &topics, &mut members);
                let loads: Vec<_> = members.iter().map(|it| it.assignment.len()).collect();
                let all: Assignment = members.iter().flat_map(|it| it.assignment.clone()).collect();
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
