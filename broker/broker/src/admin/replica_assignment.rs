//! Assigns the replicas of new partitions to brokers (`kafka.admin.AdminUtils`): evenly, and across
//! racks if the brokers have them (KIP-36).

use kafka_wire::id::BrokerId;
use kafka_wire::{ApiError, error};
use machine::{SortedMap, SortedSet};

/// The replicas of each partition, preferred leader first.
pub type ReplicaAssignment = SortedMap<i32, Vec<BrokerId>>;

/// An assignment with more replicas than this would exceed the size limit of the topic's znode.
const MAX_REPLICAS: i64 = 400_000;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct BrokerMetadata {
    pub id: BrokerId,
    pub rack: Option<String>,
}

/// How to handle a cluster in which only some brokers have a rack.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RackAwareMode {
    /// Fail the assignment.
    Enforced,
    /// Ignore racks.
    Safe,
}

/// Where the assignment starts: at a random broker for a new topic, at the first broker of
/// partition 0 for additional partitions.
#[derive(Clone, Copy, Debug)]
pub struct AssignmentStart {
    pub start_index: u32,
    pub next_replica_shift: u32,
    pub start_partition_id: i32,
}

/// `AdminUtils.assignReplicasToBrokers`. The brokers are sorted by id.
pub fn assign_replicas_to_brokers(
    brokers: &[BrokerMetadata],
    partitions: i32,
    replication_factor: i32,
    start: AssignmentStart,
    racks: RackAwareMode,
) -> Result<ReplicaAssignment, ApiError> {
    let available = brokers.len();
    let with_rack = brokers.iter().filter(|broker| broker.rack.is_some()).count();
    let (code, message) = if partitions <= 0 {
        let message = "Number of partitions must be larger than 0.";
        (error::INVALID_PARTITIONS, message.to_owned())
    } else if replication_factor <= 0 {
        let message = "Replication factor must be larger than 0.";
        (error::INVALID_REPLICATION_FACTOR, message.to_owned())
    } else if replication_factor as usize > available {
        let factor = format!("Replication factor: {replication_factor}");
        let message = format!("{factor} larger than available brokers: {available}.");
        (error::INVALID_REPLICATION_FACTOR, message)
    } else if i64::from(partitions) * i64::from(replication_factor) > MAX_REPLICAS {
        let message = format!("{partitions} partitions do not fit into a znode");
        (error::INVALID_PARTITIONS, message)
    } else if with_rack > 0 && with_rack < available && racks == RackAwareMode::Enforced {
        let message = "Not all brokers have rack information for replica rack aware assignment.";
        (error::UNKNOWN_SERVER_ERROR, message.to_owned())
    } else {
        let brokers = if with_rack == available {
            rack_alternated_brokers(brokers)
        } else {
            brokers.iter().map(|broker| (broker.id, None)).collect()
        };
        return Ok(assign(&brokers, partitions, replication_factor as usize, start));
    };
    Err(ApiError::new(code, message))
}

/// Leaders are assigned round-robin. Followers are placed on the brokers after the leader, with a
/// shift that increases each round. A broker is skipped if its rack already has a replica and
/// another rack has none.
fn assign(
    brokers: &[(BrokerId, Option<&str>)],
    partitions: i32,
    replication_factor: usize,
    start: AssignmentStart,
) -> ReplicaAssignment {
    let count = brokers.len() as u64;
    let racks = brokers.iter().map(|(_, rack)| rack).collect::<SortedSet<_>>().len();
    let mut shift = u64::from(start.next_replica_shift);
    let mut assignment = ReplicaAssignment::new();
    let first = start.start_partition_id.max(0);
    for partition in (first..).take(usize::try_from(partitions).unwrap_or_default()) {
        let number = u64::from(partition.unsigned_abs());
        if number > 0 && number % count == 0 {
            shift += 1;
        }
        let leader = (number + u64::from(start.start_index)) % count;
        let (id, rack) = brokers[leader as usize];
        let mut replicas = vec![id];
        let mut used_racks = SortedSet::from([rack]);
        let mut distance = shift * racks as u64;
        while replicas.len() < replication_factor {
            let (id, rack) = brokers[((leader + 1 + distance % (count - 1)) % count) as usize];
            distance += 1;
            let is_rack_free = !used_racks.contains(&rack) || used_racks.len() == racks;
            if is_rack_free && !replicas.contains(&id) {
                used_racks.insert(rack);
                replicas.push(id);
            }
        }
        assignment.insert(partition, replicas);
    }
    assignment
}

/// The first broker of each rack, then the second of each, and so on
/// (`getRackAlternatedBrokerList`).
fn rack_alternated_brokers(brokers: &[BrokerMetadata]) -> Vec<(BrokerId, Option<&str>)> {
    let mut racks: SortedMap<_, Vec<BrokerId>> = SortedMap::new();
    for broker in brokers {
        racks.entry(broker.rack.as_deref()).or_default().push(broker.id);
    }
    let rounds = racks.values().map(Vec::len).max().unwrap_or_default();
    let round = |round| racks.iter().filter_map(move |(rack, ids)| Some((*ids.get(round)?, *rack)));
    (0..rounds).flat_map(round).collect()
}

/// Validates a new topic's replica assignment and returns the error, if any
/// (`AdminZkClient.validateTopicCreate`).
pub fn validate_replica_assignment(assignment: &ReplicaAssignment) -> Option<ApiError> {
    let sizes: SortedSet<_> = assignment.values().map(Vec::len).collect();
    let message = if sizes.len() != 1 {
        "All partitions should have the same number of replicas".to_owned()
    } else if let Some((partition, ids)) = assignment.iter().find(|(_, ids)| has_duplicates(ids)) {
        let ids = format_broker_ids(ids);
        format!("Duplicate replica assignment found: {partition} -> {ids}")
    } else if !assignment.keys().copied().eq(0..assignment.len() as i32) {
        "partitions should be a consecutive 0-based integer sequence".to_owned()
    } else {
        return None;
    };
    Some(ApiError::new(error::INVALID_REPLICA_ASSIGNMENT, message))
}

pub fn has_duplicates(ids: &[BrokerId]) -> bool {
    ids.iter().collect::<SortedSet<_>>().len() < ids.len()
}

/// Formats broker ids as `1, 2, 3`.
pub fn format_broker_ids(ids: &[BrokerId]) -> String {
    ids.iter().map(BrokerId::to_string).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn assign_plain(
        brokers: i32,
        partitions: i32,
        start: [u32; 2],
        first: i32,
    ) -> ReplicaAssignment {
        let brokers: Vec<_> = (1..=brokers).map(|id| (BrokerId(id), None)).collect();
        let [start_index, next_replica_shift] = start;
        let start = AssignmentStart { start_index, next_replica_shift, start_partition_id: first };
        assign(&brokers, partitions, brokers.len(), start)
    }

    #[test]
    fn replica_assignment_matches_a_real_cluster() {
        let expected = |first| -> ReplicaAssignment {
            let replicas = [[2, 3, 1], [3, 1, 2], [1, 2, 3]].map(|ids| ids.map(BrokerId).to_vec());
            (first..).zip(replicas).collect()
        };
        assert_eq!(assign_plain(3, 3, [1, 0], 0), expected(0));
        // Three more partitions start at the first broker of partition 0, and 3 % 3 = 0 increases
        // the shift once more.
        assert_eq!(assign_plain(3, 3, [1, 1], 3), expected(3));
        assert_eq!(assign_plain(1, 2, [0, 0], 0).len(), 2);
    }

    proptest! {
        /// Each broker leads the same number of partitions, give or take one, and replicas are
        /// spread over as many racks as possible. After complete rounds without racks, every broker
        /// has the same number of replicas.
        #[test]
        fn replicas_are_spread_evenly(
            racks in prop::collection::vec(0..4u8, 1..12),
            has_racks: bool,
            partitions in 1..60,
            start: u32,
            shift: u32,
            factor: prop::sample::Index,
        ) {
            let broker = |(id, rack): (i32, &u8)| {
                let rack = has_racks.then(|| rack.to_string());
                BrokerMetadata { id: BrokerId(id), rack }
            };
            let brokers: Vec<_> = (1..).zip(&racks).map(broker).collect();
            let factor = factor.index(brokers.len()) + 1;
            let start = AssignmentStart {
                start_index: start,
                next_replica_shift: shift,
                start_partition_id: 0,
            };
            let assigned = assign_replicas_to_brokers(
                &brokers, partitions, factor as i32, start, RackAwareMode::Enforced,
            ).expect("there are enough brokers");
            prop_assert_eq!(validate_replica_assignment(&assigned), None);
            let counts = |ids: Vec<BrokerId>| {
                let count = |id: BrokerId| ids.iter().filter(|other| **other == id).count();
                let counts: Vec<_> = brokers.iter().map(|broker| count(broker.id)).collect();
                (counts.iter().max().copied(), counts.iter().min().copied())
            };
            let (most, fewest) = counts(assigned.values().map(|replicas| replicas[0]).collect());
            prop_assert!(most <= fewest.map(|fewest| fewest + 1));
            let rack = |id: &BrokerId| &brokers[id.0 as usize - 1].rack;
            let all_racks: SortedSet<_> = brokers.iter().map(|broker| &broker.rack).collect();
            for replicas in assigned.values() {
                let used: SortedSet<_> = replicas.iter().map(rack).collect();
                prop_assert_eq!(used.len(), all_racks.len().min(factor));
            }
            if !has_racks && (partitions as usize).is_multiple_of(brokers.len()) {
                let (most, fewest) = counts(assigned.values().flatten().copied().collect());
                prop_assert_eq!(most, fewest);
            }
        }
    }
}
