//! Chooses brokers for replicas: to fix a weakness, to empty a broker, and to fill a new one.

use std::cmp::Reverse;

use cluster::{Broker, Cluster};
use machine::{SortedMap, SortedSet};

use crate::matrix::Move;
use crate::source::SourceCluster;

/// One replica of a partition.
#[derive(Clone, Copy)]
struct PlacedReplica {
    /// An index into the topics of the cluster.
    topic: usize,
    partition: i32,
    broker: i32,
    /// In bytes; 0 if unknown.
    size: u64,
}

/// All replicas with a known broker, largest first. Those of equal size alternate between topics.
fn replicas_by_size(cluster: &Cluster) -> Vec<PlacedReplica> {
    let mut all = Vec::new();
    for (index, topic) in cluster.topics.iter().enumerate() {
        for (&partition, brokers) in &topic.assignment {
            let size = topic.sizes.get(&partition).copied().unwrap_or_default();
            all.extend(brokers.iter().map(|&broker| PlacedReplica {
                topic: index,
                partition,
                broker,
                size,
            }));
        }
    }
    all.sort_by_key(|replica| (Reverse(replica.size), replica.partition));
    all
}

/// Moves every replica off these brokers, and returns the new state and the moves. No other replica
/// moves, and each new replica takes the old one's place in the list, so only the partitions that
/// preferred one of these brokers get a new preferred leader. A replica stays where it is if no
/// running broker is free to take it.
pub fn drain_brokers(source: &SourceCluster, ids: &[i32]) -> (SourceCluster, Vec<Move>) {
    let mut mover = Mover::new(source);
    let cluster = &source.cluster;
    let down = cluster.brokers.iter().filter(|broker| cluster.state.down.contains(&broker.name));
    let unavailable: Vec<i32> = down.filter_map(Broker::id).chain(ids.iter().copied()).collect();

    for replica in replicas_by_size(cluster) {
        if !ids.contains(&replica.broker) {
            continue;
        }
        let others = mover.others(replica);
        if let Some(successor) = mover.placer.best_broker(&others, &unavailable, replica.size) {
            mover.relocate(replica, successor);
        }
    }
    mover.finish(source)
}

/// Moves replicas from the other brokers to `receivers`, until they have their share first of the
/// bytes and then of the replicas. No partition moves more than one replica, and a replica leaves
/// its failure domain only for one that the partition does not use yet. A partition without a spare
/// replica keeps its zones, or the loss of another zone would start to cause an outage.
pub fn fill_brokers(source: &SourceCluster, receivers: &[i32]) -> (SourceCluster, Vec<Move>) {
    let mut mover = Mover::new(source);
    let mut replicas = replicas_by_size(&source.cluster);
    replicas.retain(|replica| !receivers.contains(&replica.broker));
    mover.level(&replicas, receivers, Balance::Bytes);
    // The smallest replicas disturb the balance of the bytes least.
    replicas.sort_by_key(|replica| replica.size);
    mover.level(&replicas, receivers, Balance::Replicas);
    mover.balance_leaders();
    mover.finish(source)
}

/// The quantity to even out between brokers.
#[derive(Clone, Copy)]
enum Balance {
    Bytes,
    Replicas,
}

/// Applies moves to a copy of a cluster.
struct Mover {
    cluster: Cluster,
    placer: Placer,
    /// The number of moved replicas, keyed by topic index and partition.
    moved: SortedMap<(usize, i32), usize>,
}

impl Mover {
    fn new(source: &SourceCluster) -> Self {
        Self {
            cluster: source.cluster.clone(),
            placer: Placer::new(source),
            moved: SortedMap::new(),
        }
    }

    /// The brokers of the other replicas of the same partition.
    fn others(&self, replica: PlacedReplica) -> Vec<i32> {
        let all = &self.cluster.topics[replica.topic].assignment[&replica.partition];
        all.iter().copied().filter(|id| *id != replica.broker).collect()
    }

    fn relocate(&mut self, replica: PlacedReplica, to: i32) {
        let PlacedReplica { topic, partition, broker: from, size } = replica;
        let new = self.cluster.topics[topic].assignment[&partition]
            .iter()
            .map(|id| if *id == from { to } else { *id })
            .collect();
        self.cluster.reassign(topic, partition, new);
        self.placer.remove(from, size);
        self.placer.add(to, size);
        *self.moved.entry((topic, partition)).or_default() += 1;
    }

    /// Whether moving the replica narrows the `gap` between its broker and the receiver without
    /// reversing it, and follows the rules of [`fill_brokers`].
    fn is_useful_move(
        &self,
        replica: PlacedReplica,
        receiver: i32,
        balance: Balance,
        gap: u64,
    ) -> bool {
        let placer = &self.placer;
        // A move narrows the gap by twice its amount: one side loses what the other gains.
        let narrows_gap = match balance {
            Balance::Bytes => replica.size > 0 && 2 * replica.size <= gap,
            Balance::Replicas => {
                let keeps_balance =
                    placer.bytes_on(receiver) + replica.size <= placer.bytes_on(replica.broker);
                gap >= 2 && (replica.size == 0 || keeps_balance)
            }
        };
        if !narrows_gap || self.moved.contains_key(&(replica.topic, replica.partition)) {
            return false;
        }

        let others = self.others(replica);
        let is_same_domain = placer.count_beside(&[replica.broker], receiver) == 1;
        let min_isr = self.cluster.min_insync_replicas(&self.cluster.topics[replica.topic]);
        let may_leave_domain = !placer.has_zones || others.len() >= min_isr;
        !others.contains(&receiver)
            && (is_same_domain || may_leave_domain && placer.count_beside(&others, receiver) == 0)
    }

    /// Repeatedly moves a replica from the most loaded broker to the least loaded receiver, unless
    /// the receiver would overtake it.
    fn level(&mut self, replicas: &[PlacedReplica], receivers: &[i32], balance: Balance) {
        // The gap between two brokers only narrows, so a rejected replica is not tried again.
        let donors: SortedSet<i32> = replicas.iter().map(|replica| replica.broker).collect();
        let mut untried = SortedMap::new();
        for &donor in donors.iter() {
            let offered = Vec::from_iter(replicas.iter().filter(|replica| replica.broker == donor));
            untried.extend(receivers.iter().map(|id| ((*id, donor), offered.clone().into_iter())));
        }

        while let Some(&(receiver, donor)) = untried.keys().min_by_key(|(to, from)| {
            (self.placer.load_of(*to, balance), Reverse(self.placer.load_of(*from, balance)))
        }) {
            let gap = self
                .placer
                .load_of(donor, balance)
                .saturating_sub(self.placer.load_of(receiver, balance));
            let candidates = untried.get_mut(&(receiver, donor)).expect("it is one of the keys");
            match candidates.find(|replica| self.is_useful_move(**replica, receiver, balance, gap))
            {
                Some(replica) => self.relocate(*replica, receiver),
                None => {
                    untried.remove(&(receiver, donor));
                }
            }
        }
    }

    /// Gives each moved partition, largest first, the preferred leader that leads the least so far.
    /// Otherwise a receiver could lead everything that it receives.
    fn balance_leaders(&mut self) {
        let mut led: SortedMap<i32, u64> = SortedMap::new();
        let mut moved = Vec::new();
        for (index, topic) in self.cluster.topics.iter().enumerate() {
            for (&partition, replicas) in &topic.assignment {
                // With a weight of at least 1, partitions of unknown size are balanced by count.
                let weight = topic.sizes.get(&partition).copied().unwrap_or_default().max(1);
                if self.moved.contains_key(&(index, partition)) {
                    moved.push((Reverse(weight), (index, partition)));
                } else if let Some(leader) = replicas.first() {
                    *led.entry(*leader).or_default() += weight;
                }
            }
        }

        moved.sort();
        for (Reverse(weight), (topic, partition)) in moved {
            let mut replicas = self.cluster.topics[topic].assignment[&partition].clone();
            let least = (0..replicas.len()).min_by_key(|place| led.get(&replicas[*place]).copied());
            replicas.swap(0, least.unwrap_or_default());
            *led.entry(replicas[0]).or_default() += weight;
            self.cluster.reassign(topic, partition, replicas);
        }
    }

    fn finish(self, source: &SourceCluster) -> (SourceCluster, Vec<Move>) {
        let mut moves = Vec::new();
        for (&(index, partition), &copies) in &self.moved {
            let topic = &self.cluster.topics[index];
            let replicas = topic.assignment[&partition].clone();
            moves.push(Move { topic: topic.name.to_string(), partition, replicas, copies });
        }
        (source.in_state(self.cluster), moves)
    }
}

/// Chooses brokers for replicas.
pub(super) struct Placer {
    /// The failure domain of each broker: its zone, or else its machine.
    domain_of: SortedMap<i32, String>,
    /// The number of replicas on each broker.
    load: SortedMap<i32, usize>,
    /// The bytes on each broker, as far as they are known.
    bytes: SortedMap<i32, u64>,
    /// The usable size of each broker's disk. Empty unless all are known.
    disk_sizes: SortedMap<i32, u64>,
    pub has_zones: bool,
}

impl Placer {
    pub fn new(source: &SourceCluster) -> Self {
        let cluster = &source.cluster;
        let mut zones = cluster.nodes_by_zone();
        zones
            .retain(|_, nodes| cluster.brokers.iter().any(|broker| nodes.contains(&&*broker.name)));
        let has_zones = zones.len() > 1;

        let machines = source.declared_hosts();
        let mut domain_of = SortedMap::new();
        for broker in &cluster.brokers {
            let zone = zones.iter().find(|(_, nodes)| has_zones && nodes.contains(&&*broker.name));
            let machine = machines.iter().find(|(_, nodes)| nodes.contains(&broker.name));
            let machine = machine.map_or(cluster.machine_of(&broker.host), |(name, _)| name);
            let domain =
                zone.map_or(format!("host({machine})"), |(zone, _)| format!("zone({zone})"));
            if let Some(id) = broker.id() {
                domain_of.insert(id, domain);
            }
        }

        let mut load: SortedMap<i32, usize> = domain_of.keys().map(|id| (*id, 0)).collect();
        let mut bytes: SortedMap<i32, u64> = SortedMap::new();
        for replica in replicas_by_size(cluster) {
            *load.entry(replica.broker).or_default() += 1;
            *bytes.entry(replica.broker).or_default() += replica.size;
        }

        let running =
            cluster.brokers.iter().filter(|node| !cluster.state.down.contains(&node.name));
        let disks = running.map(|broker| Some((broker.id()?, cluster.volume_of(broker)?.usable)));
        let disk_sizes = disks.collect::<Option<_>>().unwrap_or_default();
        Self { domain_of, load, bytes, disk_sizes, has_zones }
    }

    /// The smallest replication factor, at least `factor`, that can leave `needed` replicas after
    /// the loss of any one failure domain.
    pub fn factor_for(&self, factor: usize, needed: usize) -> Option<usize> {
        let mut sizes: SortedMap<&String, usize> = SortedMap::new();
        for domain in self.domain_of.values() {
            *sizes.entry(domain).or_default() += 1;
        }
        (factor.max(needed + 1)..=self.domain_of.len()).find(|&count| {
            let per_domain_max = count - needed;
            sizes.values().map(|&size| size.min(per_domain_max)).sum::<usize>() >= count
        })
    }

    fn bytes_on(&self, broker: i32) -> u64 {
        self.bytes.get(&broker).copied().unwrap_or_default()
    }

    fn load_of(&self, broker: i32, balance: Balance) -> u64 {
        match balance {
            Balance::Bytes => self.bytes_on(broker),
            Balance::Replicas => self.load.get(&broker).copied().unwrap_or_default() as u64,
        }
    }

    /// The used share of the broker's disk after adding `size` bytes, as a fixed-point number.
    fn fullness_with(&self, broker: i32, size: u64) -> u128 {
        let disk_size = self.disk_sizes.get(&broker).copied().unwrap_or(1).max(1);
        (u128::from(self.bytes_on(broker) + size) << 32) / u128::from(disk_size)
    }

    /// The number of `replicas` in the same failure domain as the broker.
    fn count_beside(&self, replicas: &[i32], broker: i32) -> usize {
        let domain = self.domain_of.get(&broker);
        replicas.iter().filter(|other| self.domain_of.get(*other) == domain).count()
    }

    /// The broker for a replica of `size` bytes: in the failure domain that has the fewest of
    /// `replicas`, the one with the emptiest disk or, without a size, with the fewest replicas.
    fn best_broker(&self, replicas: &[i32], excluded: &[i32], size: u64) -> Option<i32> {
        self.domain_of
            .keys()
            .copied()
            .filter(|id| !replicas.contains(id) && !excluded.contains(id))
            .min_by_key(|id| {
                let fullness = if size > 0 { self.fullness_with(*id, size) } else { 0 };
                (self.count_beside(replicas, *id), fullness, self.load[id])
            })
    }

    /// Chooses new replicas for a partition, keeping as many of the current ones as possible,
    /// especially the preferred leader.
    pub fn place(&mut self, replicas: &[i32], needed: usize, size: u64) -> Option<Vec<i32>> {
        let factor = self.factor_for(replicas.len(), needed)?;
        let mut placed: Vec<i32> = Vec::new();
        for id in replicas.iter().filter(|id| self.domain_of.contains_key(*id)) {
            // Losing one domain must leave `needed` replicas.
            if self.count_beside(&placed, *id) < factor - needed {
                placed.push(*id);
            }
        }
        while placed.len() < factor {
            placed.push(self.best_broker(&placed, &[], size)?);
        }

        for &id in &placed {
            self.add(id, size);
        }
        for &id in replicas {
            self.remove(id, size);
        }
        Some(placed)
    }

    fn add(&mut self, broker: i32, size: u64) {
        *self.load.entry(broker).or_default() += 1;
        *self.bytes.entry(broker).or_default() += size;
    }

    fn remove(&mut self, broker: i32, size: u64) {
        *self.load.entry(broker).or_insert(1) -= 1;
        *self.bytes.entry(broker).or_insert(size) -= size;
    }
}
