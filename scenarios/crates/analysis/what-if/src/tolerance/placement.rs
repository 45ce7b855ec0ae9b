//! Chooses brokers for replicas: to fix a weakness, to empty a broker, and to fill a new one.

use std::cmp::Reverse;

use cluster::{Broker, Cluster};
use machine::{SortedMap, SortedSet};

use crate::matrix::Move;
use crate::source::SourceCluster;

/// One replica of a partition.
#[derive(Clone, Copy)]
struct Replica {
    /// An index into the topics of the cluster.
    topic: usize,
    partition: i32,
    broker: i32,
    /// In bytes; 0 if unknown.
    size: u64,
}

/// All replicas with a known broker, largest first. Those of equal size alternate between topics.
fn replicas_by_size(cluster: &Cluster) -> Vec<Replica> {
    let mut all = Vec::new();
    for (index, topic) in cluster.topics.iter().enumerate() {
        for (&partition, brokers) in &topic.assignment {
            let size = topic.sizes.get(&partition).copied().unwrap_or_default();
            all.extend(brokers.iter().map(|&broker| Replica {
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
    for replica in replicas_by_size(cluster).into_iter().filter(|one| ids.contains(&one.broker)) {
        let others = mover.others(replica);
        if let Some(successor) = mover.placer.best_broker(&others, &unavailable, replica.size) {
            mover.relocate(replica, successor);
        }
    }
    mover.finish(source)
}

/// Moves replicas from the other brokers to `receivers`, until they have their share first of the
/// bytes and then of the replicas. No partition moves more than one replica, and a replica leaves
/// its failure domain only for one that the partition does not use yet.
pub fn fill_brokers(source: &SourceCluster, receivers: &[i32]) -> (SourceCluster, Vec<Move>) {
    let mut mover = Mover::new(source);
    let mut replicas = replicas_by_size(&source.cluster);
    replicas.retain(|replica| !receivers.contains(&replica.broker));
    let bytes = |placer: &Placer, id: i32| placer.bytes.get(&id).copied().unwrap_or_default();
    let count = |placer: &Placer, id: i32| placer.load.get(&id).copied().unwrap_or_default() as u64;
    mover.level(&replicas, receivers, &bytes, &|replica, _, _| Some(replica.size));
    replicas.sort_by_key(|replica| replica.size);
    mover.level(&replicas, receivers, &count, &|replica, placer, receiver| {
        let keeps_balance = bytes(placer, receiver) + replica.size <= bytes(placer, replica.broker);
        (replica.size == 0 || keeps_balance).then_some(1)
    });
    mover.balance_leaders();
    mover.finish(source)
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
    fn others(&self, replica: Replica) -> Vec<i32> {
        let all = &self.cluster.topics[replica.topic].assignment[&replica.partition];
        all.iter().copied().filter(|id| *id != replica.broker).collect()
    }

    fn relocate(&mut self, replica: Replica, to: i32) {
        let Replica { topic, partition, broker: from, size } = replica;
        let old = self.cluster.topics[topic].assignment[&partition].iter();
        let new = old.map(|id| if *id == from { to } else { *id }).collect();
        self.cluster.reassign(topic, partition, new);
        self.placer.remove(from, size);
        self.placer.add(to, size);
        *self.moved.entry((topic, partition)).or_default() += 1;
    }

    /// Repeatedly moves a replica from the most loaded broker to the least loaded receiver, unless
    /// the receiver would overtake it. `weight` is what a replica adds to a receiver's load, or
    /// `None` if it must not move there.
    fn level(
        &mut self,
        replicas: &[Replica],
        receivers: &[i32],
        load: &dyn Fn(&Placer, i32) -> u64,
        weight: &dyn Fn(Replica, &Placer, i32) -> Option<u64>,
    ) {
        // The gap between two brokers only narrows, so a rejected replica is not tried again.
        let donors: SortedSet<i32> = replicas.iter().map(|replica| replica.broker).collect();
        let mut untried = SortedMap::new();
        for &donor in donors.iter() {
            let own = Vec::from_iter(replicas.iter().filter(|replica| replica.broker == donor));
            untried.extend(receivers.iter().map(|id| ((*id, donor), own.clone().into_iter())));
        }
        while let Some(&(receiver, donor)) = untried
            .keys()
            .min_by_key(|(to, from)| (load(&self.placer, *to), Reverse(load(&self.placer, *from))))
        {
            let gap = load(&self.placer, donor).saturating_sub(load(&self.placer, receiver));
            let is_suitable = |replica: &&Replica| {
                let others = self.others(**replica);
                let is_same_domain = self.placer.count_beside(&[donor], receiver) == 1;
                weight(**replica, &self.placer, receiver).is_some_and(|w| w > 0 && 2 * w <= gap)
                    && !self.moved.contains_key(&(replica.topic, replica.partition))
                    && !others.contains(&receiver)
                    && (is_same_domain || self.placer.count_beside(&others, receiver) == 0)
            };
            let candidates = untried.get_mut(&(receiver, donor)).expect("it is one of the keys");
            match candidates.find(is_suitable) {
                Some(replica) => self.relocate(*replica, receiver),
                None => _ = untried.remove(&(receiver, donor)),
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
                let weight = topic.sizes.get(&partition).copied().unwrap_or_default().max(1);
                if self.moved.contains_key(&(index, partition)) {
                    moved.push((Reverse(weight), index, partition, replicas.clone()));
                } else if let Some(leader) = replicas.first() {
                    *led.entry(*leader).or_default() += weight;
                }
            }
        }
        moved.sort();
        for (Reverse(weight), topic, partition, mut replicas) in moved {
            let least = (0..replicas.len()).min_by_key(|place| led.get(&replicas[*place]).copied());
            replicas.swap(0, least.unwrap_or_default());
            *led.entry(replicas[0]).or_default() += weight;
            self.cluster.reassign(topic, partition, replicas);
        }
    }

    fn finish(self, source: &SourceCluster) -> (SourceCluster, Vec<Move>) {
        let describe = |(&(index, partition), &copies): (&(usize, i32), &usize)| {
            let topic = &self.cluster.topics[index];
            let replicas = topic.assignment[&partition].clone();
            Move { topic: topic.name.to_string(), partition, replicas, copies }
        };
        let moves = self.moved.iter().map(describe).collect();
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
            domain_of.extend(broker.id().map(|id| (id, domain)));
        }
        let mut load: SortedMap<i32, usize> = domain_of.keys().map(|id| (*id, 0)).collect();
        let mut bytes: SortedMap<i32, u64> = SortedMap::new();
        for replica in replicas_by_size(cluster) {
            *load.entry(replica.broker).or_default() += 1;
            *bytes.entry(replica.broker).or_default() += replica.size;
        }
        let disk = |broker: &Broker| Some((broker.id()?, cluster.volume_of(broker)?.usable));
        let running =
            cluster.brokers.iter().filter(|node| !cluster.state.down.contains(&node.name));
        let disk_sizes = running.map(disk).collect::<Option<_>>().unwrap_or_default();
        Self { domain_of, load, bytes, disk_sizes, has_zones }
    }

    /// The smallest replication factor, at least `factor`, that can leave `needed` replicas after
    /// the loss of any one failure domain.
    pub fn factor_for(&self, factor: usize, needed: usize) -> Option<usize> {
        let mut sizes: SortedMap<&String, usize> = SortedMap::new();
        self.domain_of.values().for_each(|domain| *sizes.entry(domain).or_default() += 1);
        let fits = |count: &usize| {
            sizes.values().map(|size| (*size).min(count - needed)).sum::<usize>() >= *count
        };
        (factor.max(needed + 1)..=self.domain_of.len()).find(fits)
    }

    /// The number of `replicas` in the same failure domain as the broker.
    fn count_beside(&self, replicas: &[i32], broker: i32) -> usize {
        let domain = self.domain_of.get(&broker);
        replicas.iter().filter(|other| self.domain_of.get(*other) == domain).count()
    }

    /// The broker for a replica of `size` bytes: in the failure domain that has the fewest of
    /// `replicas`, the one with the emptiest disk or, without a size, with the fewest replicas.
    fn best_broker(&self, replicas: &[i32], excluded: &[i32], size: u64) -> Option<i32> {
        let brokers = self.domain_of.keys().copied();
        let free = brokers.filter(|id| !replicas.contains(id) && !excluded.contains(id));
        let fullness = |id: &i32| {
            let bytes = u128::from(self.bytes.get(id).copied().unwrap_or_default() + size);
            (bytes << 32) / u128::from(self.disk_sizes.get(id).copied().unwrap_or(1).max(1))
        };
        free.min_by_key(|id| {
            (self.count_beside(replicas, *id), (size > 0).then(|| fullness(id)), self.load[id])
        })
    }

    /// Chooses new replicas for a partition, keeping as many of the current ones as possible,
    /// especially the preferred leader.
    pub fn place(&mut self, replicas: &[i32], needed: usize, size: u64) -> Option<Vec<i32>> {
        let factor = self.factor_for(replicas.len(), needed)?;
        let mut placed: Vec<i32> = Vec::new();
        for id in replicas.iter().filter(|id| self.domain_of.contains_key(*id)) {
            if self.count_beside(&placed, *id) < factor - needed {
                placed.push(*id);
            }
        }
        while placed.len() < factor {
            placed.push(self.best_broker(&placed, &[], size)?);
        }
        placed.iter().for_each(|id| self.add(*id, size));
        replicas.iter().for_each(|id| self.remove(*id, size));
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
