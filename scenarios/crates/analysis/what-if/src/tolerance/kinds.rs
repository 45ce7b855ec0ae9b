//! Groups nodes, failures and partitions into equivalence classes (*kinds*), so that each kind is
//! simulated only once.
//!
//! - Nodes are equivalent if they differ only in name, id, address and rack.
//! - Failures are equivalent if they affect the same number of nodes of each kind. Losing more
//!   brokers than a partition has replicas makes no further difference to that partition.
//! - Within a failure, partitions are equivalent if they have the same settings, their leaders are
//!   affected in the same way, and the same number of their followers are affected.

use cluster::{Broker, Cluster, MIN_IN_SYNC, Topic, UNCLEAN_ELECTION, is_node_specific_key};
use kafka_wire::topic_names::{CONSUMER_OFFSETS, TRANSACTION_STATE};
use machine::{Duration, SortedMap, SortedSet};
use report::finding_code::FindingCode;

use super::losses::Loss;
use crate::experiment::absent_nodes;
use crate::matrix::SubjectKind;
use crate::question::FailureMode;

/// The topic configs that determine how a failure affects a partition.
const DECIDING_KEYS: [&str; 4] = ["flush.messages", "flush.ms", MIN_IN_SYNC, UNCLEAN_ELECTION];
/// In a misconfigured cluster of up to this many nodes, every node is simulated individually.
const DISTINCT_NODES_MAX: usize = 12;
/// Replicas beyond this number are ignored.
const REPLICAS_MAX: usize = 64;

/// The nodes of a cluster, in the order of [`Cluster::nodes`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeKinds {
    pub names: Vec<String>,
    /// The broker id of each node that is a broker.
    pub ids: Vec<Option<i32>>,
    /// The nodes of each kind. Brokers that are down belong to no kind, unless they are voters.
    pub members: Vec<Vec<usize>>,
    pub kind_of: Vec<Option<usize>>,
    /// Whether the nodes of each kind are voters.
    are_voters: Vec<bool>,
    /// The release and settings of each node. Results are only reused while these stay the same.
    signatures: Vec<String>,
}

fn signature(node: &Broker) -> String {
    let settings: SortedMap<&str, &str> = node
        .properties
        .iter()
        .filter(|line| !is_node_specific_key(&line.key))
        .map(|line| (&*line.key, &*line.value))
        .collect();
    let roles = (node.is_broker(), node.is_controller());
    format!(
        "{} {roles:?} {:?} {:?} {settings:?}",
        node.release, node.container, node.startup_failure
    )
}

/// Whether every ZooKeeper server has one vote and every broker is configured with all servers.
fn is_symmetric_ensemble(cluster: &Cluster) -> bool {
    !cluster
        .zookeepers
        .iter()
        .flat_map(|server| &server.properties)
        .any(|line| line.key.starts_with("group.") || line.value.contains("observer"))
        && cluster
            .brokers
            .iter()
            .all(|broker| broker.list("zookeeper.connect").count() == cluster.zookeepers.len())
}

struct NodeProfile {
    /// Equal for equivalent nodes.
    signature: String,
    is_voter: bool,
    broker_id: Option<i32>,
}

/// The profile of each node, in the order of [`Cluster::nodes`].
fn node_profiles(cluster: &Cluster) -> Vec<NodeProfile> {
    let mut profiles = Vec::new();
    let is_symmetric = is_symmetric_ensemble(cluster);
    for server in &cluster.zookeepers {
        let times: Vec<_> = server
            .properties
            .iter()
            .filter(|line| line.key.ends_with("Time") || line.key.ends_with("Limit"))
            .map(|line| &line.value)
            .collect();
        let signature = if is_symmetric { format!("{times:?}") } else { server.name.clone() };
        profiles.push(NodeProfile { signature, is_voter: true, broker_id: None });
    }

    for node in cluster.kafka_nodes() {
        profiles.push(NodeProfile {
            signature: signature(node),
            is_voter: node.is_controller(),
            broker_id: if node.is_broker() { node.id() } else { None },
        });
    }
    profiles
}

impl NodeKinds {
    pub fn new(cluster: &Cluster) -> Self {
        let names: Vec<String> = cluster.nodes().map(|(name, _)| name.to_owned()).collect();
        let hosts: SortedSet<&str> = cluster.nodes().map(|(_, host)| host).collect();
        // Shared hosts and configuration errors can make nodes with equal settings behave
        // differently.
        let is_irregular = cluster.simulated_errors().next().is_some()
            || hosts.len() < names.len()
            || cluster.findings.iter().any(|finding| {
                matches!(
                    finding.rule,
                    FindingCode::WrongVoterList
                        | FindingCode::UnreachableControllers
                        | FindingCode::UnformattedStorage
                )
            });
        let is_distinct = is_irregular && names.len() <= DISTINCT_NODES_MAX;

        let mut kinds = Self {
            names,
            ids: Vec::new(),
            members: Vec::new(),
            kind_of: Vec::new(),
            are_voters: Vec::new(),
            signatures: Vec::new(),
        };

        let mut by_signature: SortedMap<String, usize> = SortedMap::new();
        for (node, profile) in node_profiles(cluster).into_iter().enumerate() {
            let NodeProfile { signature, is_voter, broker_id } = profile;
            kinds.ids.push(broker_id);
            kinds.signatures.push(signature.clone());

            let is_down = cluster.state.down.contains(&kinds.names[node]);
            if is_down && !is_voter {
                kinds.kind_of.push(None);
                continue;
            }

            // A node's index is unique, so it gives the node a kind of its own.
            let signature = if is_distinct || is_down { node.to_string() } else { signature };
            let kind = *by_signature.entry(signature).or_insert(kinds.members.len());
            if kind == kinds.members.len() {
                kinds.members.push(Vec::new());
                kinds.are_voters.push(is_voter);
            }
            kinds.members[kind].push(node);
            kinds.kind_of.push(Some(kind));
        }
        kinds
    }

    /// Classifies a failure. `width` is the largest replica count of any partition.
    pub fn kind_of_loss(&self, loss: &Loss, width: usize) -> LossKind {
        let mut nodes = Vec::with_capacity(self.members.len());
        for (kind, members) in self.members.iter().enumerate() {
            let lost = loss.nodes.iter().filter(|node| self.kind_of[**node] == Some(kind)).count();
            // The quorum depends on every voter. Of the other brokers, a partition uses at most
            // `width` that fail and `width` that survive.
            let kept =
                if self.are_voters[kind] { members.len() } else { members.len().min(2 * width) };
            let left = (members.len() - lost).min(kept - lost.min(width).min(kept));
            nodes.push(NodeCounts { lost: kept - left, left });
        }
        LossKind { how: loss.how, return_after: loss.return_after, nodes }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LossKind {
    pub how: FailureMode,
    pub return_after: Option<Duration>,
    /// The failed and surviving node counts, indexed by node kind.
    pub nodes: Vec<NodeCounts>,
}

/// The number of failed and surviving nodes of one kind in a reduced run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct NodeCounts {
    pub lost: usize,
    pub left: usize,
}

/// The state of a replica after a failure. The number in a variant is the node kind of the
/// replica's broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ReplicaAfterFailure {
    Lost(usize),
    Left(usize),
    /// The replica was already out of sync before the failure.
    Behind,
}

/// What the partitions of a topic have in common.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TopicKind {
    pub subject: SubjectKind,
    pub config: Vec<(String, String)>,
}

impl TopicKind {
    pub fn of(topic: &Topic) -> Self {
        let subject = match &*topic.name {
            CONSUMER_OFFSETS => SubjectKind::Groups,
            TRANSACTION_STATE => SubjectKind::Transactions,
            _ => SubjectKind::Topic,
        };
        let config = topic.config.iter().filter(|(key, _)| DECIDING_KEYS.contains(&key.as_str()));
        Self { subject, config: config.map(|(key, value)| (key.clone(), value.clone())).collect() }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PartitionKind {
    pub topic: TopicKind,
    /// The replicas, leader first.
    pub replicas: Vec<ReplicaAfterFailure>,
}

/// The state of a partition before the failure.
#[derive(Clone, Debug)]
struct Placement {
    /// The partition number, or `None` for any partition of a topic with unknown placement.
    number: Option<i32>,
    /// The nodes that host the in-sync replicas, leader first.
    in_sync: Vec<usize>,
    /// An index into [`Partitions::shapes`].
    shape: usize,
}

impl Placement {
    fn after_failure(
        &self,
        topic: usize,
        is_lost: impl Fn(usize) -> bool,
    ) -> PartitionAfterFailure {
        assert!(self.in_sync.len() <= REPLICAS_MAX, "each replica needs a bit in the mask");

        let mut lost = 0_u64;
        for (place, &node) in self.in_sync.iter().enumerate() {
            if is_lost(node) {
                lost |= 1 << place;
            }
        }
        PartitionAfterFailure { topic, number: self.number, shape: self.shape, lost }
    }
}

#[derive(Clone, Copy)]
struct PartitionAfterFailure {
    /// An index into [`Partitions::topics`].
    topic: usize,
    number: Option<i32>,
    shape: usize,
    /// The lost replicas, as a bitmask over [`Placement::in_sync`].
    lost: u64,
}

/// The partitions of all analysed topics.
pub struct Partitions<'a> {
    nodes: &'a NodeKinds,
    /// The partitions of each topic; empty for a topic with unknown placement.
    placed: Vec<Vec<Placement>>,
    /// For each node, the placed partitions that lose a replica if only this node fails.
    by_node: Vec<Vec<PartitionAfterFailure>>,
    /// For each shape, its placed partitions as indices into `placed`.
    by_shape: Vec<Vec<(usize, usize)>>,
    /// The topics with unknown placement, grouped by their kind and replication factor.
    unplaced: Vec<Vec<usize>>,
    topics: &'a [Topic],
    /// The brokers, by rack.
    racks: Vec<Vec<usize>>,
    /// The brokers that are down or not in any ISR.
    away: Vec<usize>,
    spreads_evenly: bool,
    /// The partition kinds before any failure.
    shapes: Vec<PartitionKind>,
    shape_ids: SortedMap<PartitionKind, usize>,
    /// For each shape, maps a bitmask of lost replicas to an index into `kinds`.
    kind_ids: Vec<Vec<(u64, usize)>>,
    pub kinds: Vec<PartitionKind>,
}

impl<'a> Partitions<'a> {
    pub fn new(cluster: &Cluster, topics: &'a [Topic], nodes: &'a NodeKinds) -> Self {
        // The brokers come last among the nodes.
        let first_broker = nodes.names.len() - cluster.brokers.len();
        let running: Vec<usize> = (first_broker..nodes.names.len())
            .filter(|node| !cluster.state.down.contains(&nodes.names[*node]))
            .collect();
        let node_of: SortedMap<i32, usize> =
            running.iter().filter_map(|node| Some((nodes.ids[*node]?, *node))).collect();

        let mut racks: SortedMap<Option<&str>, Vec<usize>> = SortedMap::new();
        let absent = absent_nodes(cluster);
        let mut away = Vec::new();
        for (node, broker) in (first_broker..).zip(&cluster.brokers) {
            racks.entry(broker.rack()).or_default().push(node);
            if absent.contains(&broker.name) {
                away.push(node);
            }
        }
        let racks: Vec<Vec<usize>> = racks.into_values().collect();
        let spreads_evenly =
            cluster.is_kraft() || racks.iter().all(|rack| rack.len() == racks[0].len());

        let mut partitions = Self {
            nodes,
            placed: Vec::new(),
            by_node: vec![Vec::new(); nodes.names.len()],
            by_shape: Vec::new(),
            unplaced: Vec::new(),
            topics,
            racks,
            away,
            spreads_evenly,
            shapes: Vec::new(),
            shape_ids: SortedMap::new(),
            kind_ids: Vec::new(),
            kinds: Vec::new(),
        };

        let mut unplaced: SortedMap<(TopicKind, i16), Vec<usize>> = SortedMap::new();
        for (index, topic) in topics.iter().enumerate() {
            let states = cluster.state.partitions.get(topic.name.as_str());
            let mut placed = Vec::new();
            for (number, replicas) in &topic.assignment {
                let mut ids = replicas.clone();
                if let Some(state) = states.and_then(|states| states.get(number)) {
                    ids.retain(|id| state.isr.contains(id));
                    ids.sort_by_key(|id| state.leader != Some(*id));
                }
                let in_sync = ids.iter().filter_map(|id| node_of.get(id).copied()).collect();
                let placement = partitions.placement(topic, Some(*number), in_sync, replicas.len());
                for &node in &placement.in_sync {
                    let partition = placement.after_failure(index, |other| other == node);
                    partitions.by_node[node].push(partition);
                }
                partitions.by_shape[placement.shape].push((index, placed.len()));
                placed.push(placement);
            }
            if placed.is_empty() {
                let key = (TopicKind::of(topic), topic.replication_factor);
                unplaced.entry(key).or_default().push(index);
            }
            partitions.placed.push(placed);
        }
        partitions.unplaced = unplaced.into_values().collect();
        partitions
    }

    fn placement(
        &mut self,
        topic: &Topic,
        number: Option<i32>,
        mut in_sync: Vec<usize>,
        factor: usize,
    ) -> Placement {
        in_sync.truncate(REPLICAS_MAX);
        let mut replicas = Vec::new();
        for &node in &in_sync {
            let kind = self.nodes.kind_of[node].expect("in-sync replicas are on running nodes");
            replicas.push(ReplicaAfterFailure::Left(kind));
        }
        replicas.resize(factor.min(REPLICAS_MAX), ReplicaAfterFailure::Behind);

        let kind = PartitionKind { topic: TopicKind::of(topic), replicas };
        let shape = *self.shape_ids.entry(kind.clone()).or_insert(self.shapes.len());
        if shape == self.shapes.len() {
            self.shapes.push(kind);
            self.by_shape.push(Vec::new());
            self.kind_ids.push(Vec::new());
        }
        Placement { number, in_sync, shape }
    }

    /// The indices of the partition kinds that occur in this failure.
    pub fn kinds_in(&mut self, loss: &Loss) -> Vec<usize> {
        let mut occurs = Vec::new();
        self.visit(
            loss,
            |_| false,
            |_, _, kind| {
                if occurs.len() <= kind {
                    occurs.resize(kind + 1, false);
                }
                occurs[kind] = true;
            },
        );
        (0..occurs.len()).filter(|kind| occurs[*kind]).collect()
    }

    /// Calls `visit` with the topic index, the partition number, and the index of the partition's
    /// kind in this failure, ordered by topic and number. A topic with unknown placement yields one
    /// partition for each possible kind.
    ///
    /// In a large cluster, most partitions lose no replica. Only one such partition of each kind is
    /// visited, unless `needs_all` is true for the kind.
    pub fn visit(
        &mut self,
        loss: &Loss,
        needs_all: impl Fn(usize) -> bool,
        mut visit: impl FnMut(usize, Option<i32>, usize),
    ) {
        let is_lost = self.lost_nodes(loss);
        let mut partitions: Vec<PartitionAfterFailure> = Vec::new();
        for &node in &loss.nodes {
            partitions.extend_from_slice(&self.by_node[node]);
        }

        for shape in 0..self.by_shape.len() {
            let Some(first) = self.spared(shape, &is_lost).next() else { continue };
            if needs_all(self.kind_of(first)) {
                partitions.extend(self.spared(shape, &is_lost));
            } else {
                partitions.push(first);
            }
        }

        for alike in self.unplaced.clone() {
            let possible = self.possible_placements(alike[0], &is_lost);
            for topic in alike {
                for placement in &possible {
                    partitions.push(placement.after_failure(topic, |node| is_lost[node]));
                }
            }
        }

        // A placed partition has one entry for each replica that it loses.
        partitions.sort_by_key(|partition| (partition.topic, partition.number));
        partitions.dedup_by(|next, kept| {
            let is_same =
                next.number.is_some() && next.number == kept.number && next.topic == kept.topic;
            if is_same {
                kept.lost |= next.lost;
            }
            is_same
        });
        for partition in partitions {
            visit(partition.topic, partition.number, self.kind_of(partition));
        }
    }

    /// The kind and the in-sync replicas of a partition, for each placement that it may have. Empty
    /// if there is no such topic.
    pub fn placements(
        &mut self,
        loss: &Loss,
        topic: usize,
        number: Option<i32>,
    ) -> Vec<(PartitionKind, Vec<usize>)> {
        let is_lost = self.lost_nodes(loss);
        let Some(placed) = self.placed.get(topic) else { return Vec::new() };
        let possible = match placed.iter().find(|known| known.number == number).cloned() {
            Some(known) => vec![known],
            None => self.possible_placements(topic, &is_lost),
        };
        let mut placements = Vec::new();
        for placement in possible {
            let kind = self.kind_of(placement.after_failure(topic, |node| is_lost[node]));
            placements.push((self.kinds[kind].clone(), placement.in_sync));
        }
        placements
    }

    /// Whether each node is lost.
    fn lost_nodes(&self, loss: &Loss) -> Vec<bool> {
        (0..self.nodes.names.len()).map(|node| loss.nodes.contains(&node)).collect()
    }

    /// The placed partitions of a shape that lose no replica.
    fn spared(
        &self,
        shape: usize,
        is_lost: &[bool],
    ) -> impl Iterator<Item = PartitionAfterFailure> {
        self.by_shape[shape]
            .iter()
            .map(move |&(topic, index)| {
                self.placed[topic][index].after_failure(topic, |node| is_lost[node])
            })
            .filter(|partition| partition.lost == 0)
    }

    fn kind_of(&mut self, partition: PartitionAfterFailure) -> usize {
        let lost = partition.lost;
        let cached = &mut self.kind_ids[partition.shape];
        if let Some((_, kind)) = cached.iter().find(|(bits, _)| *bits == lost) {
            return *kind;
        }

        let mut kind = self.shapes[partition.shape].clone();
        for (place, replica) in kind.replicas.iter_mut().enumerate() {
            if lost & (1 << place) != 0
                && let ReplicaAfterFailure::Left(node_kind) = *replica
            {
                *replica = ReplicaAfterFailure::Lost(node_kind);
            }
        }
        // Keep the surviving replicas in order, because the order determines the next leader.
        kind.replicas[1..].sort_by_key(|state| {
            if let ReplicaAfterFailure::Left(_) = state {
                ReplicaAfterFailure::Left(0)
            } else {
                *state
            }
        });

        cached.push((lost, self.kinds.len()));
        self.kinds.push(kind);
        self.kinds.len() - 1
    }

    /// Generates a placement for each number of lost or absent replicas that Kafka's placement
    /// algorithm allows, with both a lost and a surviving leader. With too few brokers, the topic
    /// has no replicas.
    fn possible_placements(&mut self, topic: usize, is_lost: &[bool]) -> Vec<Placement> {
        let topic = &self.topics[topic];
        let factor = usize::try_from(topic.replication_factor).unwrap_or(1);
        let (gone, left): (Vec<usize>, Vec<usize>) = self
            .racks
            .iter()
            .flatten()
            .partition(|node| is_lost[**node] || self.away.contains(node));
        if factor > gone.len() + left.len() {
            return vec![self.placement(topic, None, Vec::new(), 1)];
        }

        let lost: Vec<usize> =
            gone.iter().copied().filter(|node| !self.away.contains(node)).collect();
        let most_lost = self.most_replicas_on(&lost, factor);
        let most_away = self.most_replicas_on(&self.away, factor);
        let fewest = factor - self.most_replicas_on(&left, factor);

        let mut all = Vec::new();
        for count in fewest..=self.most_replicas_on(&gone, factor) {
            let left = &left[..factor - count];
            for lost_count in count.saturating_sub(most_away)..=count.min(most_lost) {
                let lost = &lost[..lost_count];
                for in_sync in [[lost, left].concat(), [left, lost].concat()] {
                    all.push(self.placement(topic, None, in_sync, factor));
                }
            }
        }
        all
    }

    /// The maximum number of one partition's replicas that Kafka may place on these brokers. Kafka
    /// assigns replicas to racks round-robin (`StripedReplicaPlacer`). In ZooKeeper mode with racks
    /// of different sizes, only the first round is guaranteed
    /// (`AdminUtils.assignReplicasToBrokersRackAware`).
    fn most_replicas_on(&self, brokers: &[usize], factor: usize) -> usize {
        let mut placed = 0;
        let mut found = 0;
        for round in 1.. {
            // Each round gives one replica to every rack that still has a free broker. At worst, it
            // starts with the racks in which that can be one of `brokers`.
            let racks = self.racks.iter().filter(|rack| rack.len() >= round).count();
            let hits = self
                .racks
                .iter()
                .filter(|rack| rack.iter().filter(|node| brokers.contains(node)).count() >= round)
                .count();
            if round > 1 && !self.spreads_evenly {
                return found + (factor - placed).min(brokers.len() - found);
            }
            found += hits.min(factor - placed);
            placed += racks;
            if placed >= factor {
                break;
            }
        }
        found
    }
}
