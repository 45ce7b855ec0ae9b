//! Places the replicas of new partitions (`StripedReplicaPlacer`), round-robin across racks and
//! across the brokers in each rack. Fenced brokers also get replicas, but they come last in their
//! rack and never get a partition's first replica.

use kafka_wire::id::BrokerId;
use machine::{Rng, SortedMap};

use crate::metadata::BrokerRegistration;

/// The unfenced and the fenced brokers in one rack, each list in round-robin order.
type RackBrokers = [Vec<BrokerId>; 2];

/// Returns the replicas for each partition, or the reason why the replication factor cannot be
/// satisfied.
pub fn place(
    brokers: &[&BrokerRegistration],
    partitions: usize,
    replication_factor: usize,
    rng: &mut Rng,
) -> Result<Vec<Vec<BrokerId>>, String> {
    let unfenced = brokers.iter().filter(|broker| !broker.fenced).count();
    if unfenced == 0 {
        return Err("All brokers are currently fenced.".to_owned());
    } else if replication_factor > brokers.len() {
        return Err(format!(
            "The target replication factor of {replication_factor} cannot be reached because only \
             {} broker(s) are registered.",
            brokers.len()
        ));
    }
    let mut by_name: SortedMap<_, RackBrokers> = SortedMap::new();
    for broker in brokers {
        by_name.entry(&broker.rack).or_default()[usize::from(broker.fenced)].push(broker.broker_id);
    }
    let mut racks: Vec<_> = by_name.into_values().collect();
    racks.iter_mut().flatten().for_each(|list| rotate(list, rng.next_u64()));
    rotate(&mut racks, rng.next_u64());
    let mut placements = Vec::new();
    for partition in 1..=partitions {
        placements.push(place_partition(&mut racks, replication_factor));
        rotate(&mut racks, 1);
        // Reshuffle, so that the same replica sets do not repeat.
        if partition % unfenced == 0 && unfenced > 1 {
            rng.shuffle(&mut racks);
            racks.iter_mut().flatten().for_each(|list| rng.shuffle(list));
        }
    }
    Ok(placements)
}

fn place_partition(racks: &mut [RackBrokers], replication_factor: usize) -> Vec<BrokerId> {
    let leader = racks.iter().find_map(|[unfenced, _]| unfenced.first());
    let mut replicas = vec![*leader.expect("not all brokers are fenced")];
    for round in 0..replication_factor {
        let turns = racks.iter().filter_map(|rack| rack.iter().flatten().nth(round));
        replicas.extend(turns.filter(|id| Some(*id) != leader));
    }
    replicas.truncate(replication_factor);
    assert_eq!(replicas.len(), replication_factor, "too few replicas are placed");
    for list in racks.iter_mut().flatten() {
        if list.first().is_some_and(|first| replicas.contains(first)) {
            rotate(list, 1);
        }
    }
    replicas
}

fn rotate<T>(items: &mut [T], steps: u64) {
    items.rotate_left((steps % items.len().max(1) as u64) as usize);
}
