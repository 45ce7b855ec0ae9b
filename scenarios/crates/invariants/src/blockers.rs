//! What stands in the way of a client that waits: the state of the cluster that has to change
//! before the client can go on. It is looked up at every tick while a client waits, and kept with
//! the time in which it held. Diagnoses turn it into the rule or setting that decided.

use broker::event::TransactionState;
use history::faults::FaultKind;
use history::kafka::{BrokerKey, ObservedKafkaClient, ObservedPartition, PartitionKey};
use history::waits::Wait;
use history::{History, MetadataOwner, Service, WorldQuery};
use kafka_client::event::RequestFailure;
use kafka_wire::error::ErrorCode;
use machine::{Duration, Instant, SortedMap};
use report::run::Symptom;
use world::NodeId;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Obstacle {
    /// No majority of the voters runs and is connected. `first` is one of those that run.
    NoQuorum {
        running: usize,
        voters: usize,
        first: Option<NodeId>,
    },
    /// There is a majority, and it has to elect a leader or a controller. `is_silent`: a voter has
    /// failed without closing its connections.
    Election {
        is_silent: bool,
    },
    NoBroker,
    /// The partition does not exist.
    NoPartition,
    /// The broker with the only replica is away.
    OnlyReplica,
    /// The brokers of all its replicas are away.
    NoReplica,
    /// Some replica is there, but none that may be elected.
    NoInSyncReplica,
    /// Too few of the in-sync replicas are there. `configured` is `min.insync.replicas`, and
    /// `refuses` is false if it only keeps records from being committed (KAFKA-15583).
    NotEnoughReplicas {
        in_sync: usize,
        configured: usize,
        refuses: bool,
    },
    /// This broker is away, and counts as alive until its session ends.
    BrokerSession(NodeId),
    /// This broker is needed, and has refused to start because of its old session.
    FormerSession(NodeId),
    /// This broker is needed, and is not serving yet.
    BrokerStarts(NodeId),
    /// The brokers that could lead do not reach the quorum.
    CutFromQuorum,
    /// This broker is registered and could lead, but the partition stays without a leader.
    NotElected(NodeId),
    /// A follower has stopped fetching, and is still in the ISR.
    ReplicaLag,
    /// The client cannot reach this node, which the cluster counts on.
    Unreachable(NodeId),
    /// The client or a broker looks for this node at its former address.
    OldAddress(NodeId),
    /// This node, its disk or its links are slow or broken.
    SlowNode(NodeId),
    /// The cluster is ready, and the client waits for a node that will not answer.
    RequestTimeout,
    /// The leader rejects the client's records with this error.
    Rejected(ErrorCode),
    /// All brokers in the client's metadata are down.
    KnownBrokersLost,
    /// A step drops, delays or refuses requests of the client.
    RequestFault,
    /// A member of the group is gone, and keeps its partitions until its session ends.
    MemberSession,
    /// The client has exited with an error.
    ClientExited,
    /// A disk with a replica has corrupted data.
    CorruptRecords,
    Rebalance,
    /// The application has not polled for `max.poll.interval.ms`, and reads its records again.
    PollInterval,
    /// The application is still processing earlier records.
    BusyApplication,
    /// The consumer reads from this follower, which has left the ISR.
    StaleReadReplica(NodeId),
    /// The leader sends the consumer to this follower, which is in sync and out of its reach.
    UnreachableReadReplica(NodeId),
    /// The coordinator does not let the consumer into its group, because of a setting.
    RefusedByGroup(ErrorCode),
    /// A `read_committed` consumer waits for the end of a transaction.
    OpenTransaction,
    /// Nothing in the cluster: the client backs off, looks for the leader, or catches up.
    None,
}

/// The errors with which a group refuses a member for as long as the settings stay.
const REFUSALS_OF_GROUPS: [ErrorCode; 4] = [
    ErrorCode::INVALID_SESSION_TIMEOUT,
    ErrorCode::GROUP_MAX_SIZE_REACHED,
    ErrorCode::UNSUPPORTED_ASSIGNOR,
    ErrorCode::UNSUPPORTED_VERSION,
];

/// A time in which a client waited because of an obstacle.
#[derive(Clone, Copy, Debug)]
pub struct ObstacleInterval {
    pub obstacle: Obstacle,
    /// The partition in which the obstacle lies: that of a coordinator, or the one waited for.
    pub found_in: Option<usize>,
    pub from: Instant,
    /// When it was last seen.
    pub to: Instant,
}

/// Shorter waits are not looked into.
const WAIT_MIN: Duration = Duration::from_millis(100);

/// By client and by the partition for which it waited.
#[derive(Debug, Default)]
pub struct ObstacleLog {
    intervals: SortedMap<(NodeId, Option<usize>), Vec<ObstacleInterval>>,
    updated_at: Instant,
}

impl ObstacleLog {
    pub fn update(&mut self, history: &History, world: &dyn WorldQuery) {
        let survey = Survey { history, world };
        let now = history.now;
        let kafka_clients = history.kafka.clients.iter().map(|client| client.node);
        for node in history.clients.keys().copied().chain(kafka_clients) {
            let mut waits = history.open_waits(node, Service::Operations);
            waits.extend(history.open_waits(node, Service::Session));
            waits.retain(|wait| wait.length(now) > WAIT_MIN);
            waits.sort_by_key(|wait| (wait.partition, wait.symptom));
            waits.dedup_by_key(|wait| wait.partition);
            for wait in waits {
                let (obstacle, found_in) = survey.obstacle(node, &wait);
                let intervals = self.intervals.entry((node, wait.partition)).or_default();
                match intervals.last_mut() {
                    Some(last) if last.obstacle == obstacle && last.to >= self.updated_at => {
                        last.to = now;
                    }
                    _ => {
                        let from = wait.from.max(self.updated_at);
                        intervals.push(ObstacleInterval { obstacle, found_in, from, to: now });
                    }
                }
            }
        }
        self.updated_at = now;
    }

    /// The obstacles of a client from `from` to `to`: in one partition, or else in all.
    pub fn between(
        &self,
        client: NodeId,
        partition: Option<usize>,
        from: Instant,
        to: Instant,
    ) -> impl Iterator<Item = ObstacleInterval> {
        let last = partition.or(Some(usize::MAX));
        let all = self.intervals.range((client, partition)..=(client, last));
        let within = all.flat_map(|(_, all)| all).filter(move |it| it.from <= to && from <= it.to);
        within.map(move |it| ObstacleInterval { from: it.from.max(from), to: it.to.min(to), ..*it })
    }
}

/// What a client needs of a partition.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Need {
    Leader,
    /// The high watermark has to advance.
    Commits,
    /// It writes with acks=all.
    FullAcks,
}

struct Survey<'a> {
    history: &'a History,
    world: &'a dyn WorldQuery,
}

impl Survey<'_> {
    fn obstacle(&self, node: NodeId, wait: &Wait) -> (Obstacle, Option<usize>) {
        match self.history.kafka.client_on(node) {
            None => (self.for_zookeeper_client(node), None),
            Some(client) if client.topic.is_none() => (self.for_admin_tool(node), None),
            Some(_) if self.world.has_request_fault(node) => (Obstacle::RequestFault, None),
            Some(client) => self.for_kafka_client(client, wait),
        }
    }

    fn for_zookeeper_client(&self, node: NodeId) -> Obstacle {
        let client = &self.history.clients[&node];
        let servers = || client.server_addresses.values().copied();
        let Some(first) = servers().find_map(|it| self.history.servers.get(&it)) else {
            return Obstacle::None;
        };
        let Some(leader) = self.history.leader(first.ensemble, self.world) else {
            return self.without_zookeeper_leader(first.ensemble);
        };
        let is_usable =
            |server| self.is_connected(node, server) && self.is_connected(server, leader);
        match client.server_node.or(client.last_tried) {
            Some(server) if !servers().any(is_usable) => Obstacle::Unreachable(server),
            Some(server) if !is_usable(server) => Obstacle::RequestTimeout,
            server => {
                let involved: Vec<_> = server.into_iter().chain([leader, node]).collect();
                self.slow_node(&involved).unwrap_or(Obstacle::None)
            }
        }
    }

    fn for_admin_tool(&self, node: NodeId) -> Obstacle {
        if !self.history.kafka.brokers.iter().any(|broker| self.world.is_up(broker.node)) {
            return Obstacle::NoBroker;
        }
        let mut nodes = self.history.faults.cluster_nodes().iter();
        let has_silent_node =
            nodes.any(|other| self.is_silent(*other) || !self.world.can_reach(node, *other));
        let otherwise = if has_silent_node { Obstacle::RequestTimeout } else { Obstacle::None };
        self.without_controller().unwrap_or(otherwise)
    }

    /// A slow node does not explain a wait for a dead member, a rebalance or an idle transaction.
    fn for_kafka_client(
        &self,
        client: &ObservedKafkaClient,
        wait: &Wait,
    ) -> (Obstacle, Option<usize>) {
        let found = self.first_obstacle(client, wait, &|_| true);
        let Obstacle::SlowNode(slow) = found.0 else { return found };
        let other = self.first_obstacle(client, wait, &|it| !matches!(it, Obstacle::SlowNode(_)));
        let is_better = match other.0 {
            Obstacle::MemberSession => true,
            Obstacle::Rebalance => self.world.is_healthy(slow),
            Obstacle::OpenTransaction => {
                self.world.is_healthy(slow) && self.has_old_transaction(wait)
            }
            _ => false,
        };
        if is_better { other } else { found }
    }

    /// Whether a transaction has been idle for as long as a wait has lasted.
    fn has_old_transaction(&self, wait: &Wait) -> bool {
        let mut ids = self.history.kafka.transactions.ids.values();
        ids.any(|id| id.state == TransactionState::Ongoing && id.changed_at <= wait.from)
    }

    fn first_obstacle(
        &self,
        client: &ObservedKafkaClient,
        wait: &Wait,
        counts: &dyn Fn(&Obstacle) -> bool,
    ) -> (Obstacle, Option<usize>) {
        let in_partition =
            |partition, need| self.in_partition(partition, client.node, need).filter(counts);
        let kafka = &self.history.kafka;
        let need = match wait.symptom {
            Symptom::Exited => return (Obstacle::ClientExited, None),
            Symptom::CannotRead | Symptom::NotInGroup | Symptom::NoMemberReads => Need::Leader,
            Symptom::NothingCommitted | Symptom::ReadsLate => Need::Commits,
            _ if client.needs_only_leader => Need::Leader,
            _ => Need::FullAcks,
        };
        if self.is_being_replaced(client) {
            return (Obstacle::MemberSession, wait.partition);
        }
        let own = wait.partition.map(|index| &kafka.partitions[index]);
        let key = own.and_then(|it| kafka.find_partition_key(&it.name.topic, it.name.partition));
        let own_obstacle = own.and_then(|partition| in_partition(partition, need));
        if let Some(obstacle) = own_obstacle {
            return (obstacle, wait.partition);
        }
        if !kafka.brokers.iter().any(|broker| self.world.is_up(broker.node)) {
            return (Obstacle::NoBroker, None);
        }
        for partition in self.coordinating_partitions(client, need) {
            if let Some(obstacle) = in_partition(partition, Need::FullAcks) {
                let key = kafka.find_partition_key(&partition.name.topic, partition.name.partition);
                return (obstacle, key.map(|key| key.index()));
            }
        }
        // `send` and the start of a consumer can be held up by any partition of the topic.
        if own.is_none() {
            let all = kafka.active_partitions();
            let mut of_topic = all.filter(|(_, it)| Some(&it.name.topic) == client.topic.as_ref());
            let found = of_topic
                .find_map(|(index, partition)| Some((in_partition(partition, need)?, Some(index))));
            if let Some(found) = found {
                return found;
            }
        }
        let leader = own.and_then(|partition| Some(partition.state.as_ref()?.leader));
        let is_instance_taken = wait.symptom == Symptom::NotInGroup
            && client.last_error == Some(RequestFailure::Error(ErrorCode::UNRELEASED_INSTANCE_ID));
        let obstacle = if client.poll_timer_expired_at.is_some_and(|at| at >= wait.from) {
            Obstacle::PollInterval
        } else if wait.symptom == Symptom::ReadsLate && client.busy_until >= self.history.now {
            Obstacle::BusyApplication
        } else if let Some(obstacle) = key.and_then(|key| self.at_read_replica(client, key)) {
            obstacle
        } else if let Some(RequestFailure::Error(code)) = client.last_error
            && wait.symptom == Symptom::NotInGroup
            && REFUSALS_OF_GROUPS.contains(&code)
        {
            Obstacle::RefusedByGroup(code)
        } else if let Some(group) = &client.group
            && kafka.groups.is_rebalancing(group)
        {
            if kafka.groups.has_dead_member(group, self.history.now) {
                return (Obstacle::MemberSession, wait.partition);
            }
            Obstacle::Rebalance
        } else if wait.symptom == Symptom::NoMemberReads || is_instance_taken {
            Obstacle::MemberSession
        } else if client.is_consumer() && own.is_some_and(|it| it.may_be_corrupt) {
            Obstacle::CorruptRecords
        } else if client.reads_committed && wait.symptom == Symptom::NothingCommitted {
            Obstacle::OpenTransaction
        } else if need != Need::Commits
            && key.zip(leader).is_some_and(|(key, to)| client.awaits_other_broker(key, to))
            && self.was_any_broker_silent(client.node, wait.from)
            && (client.positions().any(|(known, _)| Some(known) == key)
                || !client.is_consumer()
                || wait.length(self.history.now) <= client.request_timeout)
        {
            Obstacle::RequestTimeout
        } else if client.topic.as_ref().is_some_and(|topic| !kafka.topic_exists(topic)) {
            self.without_controller().unwrap_or(Obstacle::NoPartition)
        } else if let Some(RequestFailure::Error(code)) = client.last_error
            && wait.symptom == Symptom::Fails
        {
            Obstacle::Rejected(code)
        } else if let Some(known) = client.known_brokers.as_ref().filter(|it| !it.is_empty())
            && !known.iter().filter_map(|id| kafka.node_of(*id)).any(|it| self.world.is_up(it))
            && client.waits.has_worked()
        {
            Obstacle::KnownBrokersLost
        } else {
            Obstacle::None
        };
        (obstacle, wait.partition)
    }

    fn at_read_replica(&self, client: &ObservedKafkaClient, key: PartitionKey) -> Option<Obstacle> {
        let kafka = &self.history.kafka;
        let follower = kafka.broker_by_id(client.read_replica(key, self.history.now)?)?;
        let node = kafka.broker(follower).node;
        let is_connected = self.is_connected(client.node, node);
        if !kafka.partition(key).isr.contains(&follower) {
            is_connected.then_some(Obstacle::StaleReadReplica(node))
        } else if !self.is_there(follower) {
            Some(Obstacle::BrokerSession(node))
        } else {
            (!is_connected).then_some(Obstacle::UnreachableReadReplica(node))
        }
    }

    /// Whether a member of a group reaches no broker, while another one could take over.
    fn is_being_replaced(&self, client: &ObservedKafkaClient) -> bool {
        let kafka = &self.history.kafka;
        let is_connected = |it: &ObservedKafkaClient| {
            kafka.brokers.iter().any(|broker| self.is_connected(it.node, broker.node))
        };
        let mut members = kafka.clients.iter().filter(|it| it.group == client.group);
        client.group.is_some()
            && !is_connected(client)
            && members.any(|other| other.is_at_work() && is_connected(other))
    }

    /// The partitions whose leaders coordinate the client's group and transactions.
    fn coordinating_partitions(
        &self,
        client: &ObservedKafkaClient,
        need: Need,
    ) -> Vec<&ObservedPartition> {
        let kafka = &self.history.kafka;
        if need == Need::Commits {
            return Vec::new();
        }
        let offsets = client.group.as_ref().and_then(|group| kafka.offsets_partition(group));
        offsets.into_iter().chain(kafka.transaction_partition(client)).collect()
    }

    /// What lasts comes before what passes: a session timeout decides nothing if no other replica
    /// could take over after it.
    fn in_partition(
        &self,
        partition: &ObservedPartition,
        client: NodeId,
        need: Need,
    ) -> Option<Obstacle> {
        let kafka = &self.history.kafka;
        let Some(state) = &partition.state else {
            return Some(self.without_controller().unwrap_or(Obstacle::NoPartition));
        };
        let node = |key: &BrokerKey| kafka.broker(*key).node;
        let leader = kafka.broker_by_id(state.leader);
        let serving =
            leader.filter(|key| self.is_there(*key) && partition.confirmed_leader == Some(*key));

        let is_unclean = kafka.allows_unclean_election(&partition.name);
        let replicas: Vec<_> =
            partition.assigned_replicas.iter().filter_map(|id| kafka.broker_by_id(*id)).collect();
        let present: Vec<_> = replicas.iter().copied().filter(|key| self.is_there(*key)).collect();
        let can_lead = |key: &BrokerKey| is_unclean || partition.is_electable(*key);
        if serving.is_none() && !present.iter().any(can_lead) {
            let candidates: Vec<_> = replicas.iter().copied().filter(can_lead).collect();
            return Some(self.returning_broker(&candidates).unwrap_or_else(|| {
                if !kafka.brokers.iter().any(|broker| self.world.is_up(broker.node)) {
                    Obstacle::NoBroker
                } else if partition.assigned_replicas.len() == 1 {
                    Obstacle::OnlyReplica
                } else if present.is_empty() {
                    Obstacle::NoReplica
                } else {
                    Obstacle::NoInSyncReplica
                }
            }));
        }

        let running: Vec<_> = present.iter().map(node).collect();
        if let Some(moved) = self.sought_at_old_address(partition, client, &running) {
            return Some(Obstacle::OldAddress(moved));
        }

        let follows = |key: &&BrokerKey| {
            self.is_there(**key) && serving.is_none_or(|it| self.is_connected(node(&it), node(key)))
        };
        let in_sync = partition.isr.iter().filter(follows).count();
        let needs_minimum =
            need == Need::FullAcks || need == Need::Commits && kafka.limits.is_min_isr_capped;
        if needs_minimum && in_sync > 0 && in_sync < kafka.effective_min_isr(partition) {
            let configured = kafka.min_insync_replicas(&partition.name.topic);
            let refuses = need == Need::FullAcks;
            let refused = replicas.iter().find(|key| kafka.broker(**key).has_met_former_session);
            return Some(match refused {
                Some(key) => Obstacle::FormerSession(node(key)),
                None => Obstacle::NotEnoughReplicas { in_sync, configured, refuses },
            });
        }

        let Some(leader) = serving else {
            let away = leader.filter(|key| {
                kafka.is_id_registered(kafka.broker(*key).id) && !self.is_there(*key)
            });
            return self
                .without_controller()
                .or(away.map(|key| Obstacle::BrokerSession(node(&key))))
                .or_else(|| {
                    let quorum = self.history.quorum_leader(self.world)?;
                    let mut candidates = present.iter().filter(|it| can_lead(it)).map(node);

                    candidates
                        .all(|it| !self.is_connected(it, quorum))
                        .then_some(Obstacle::CutFromQuorum)
                })
                .or_else(|| {
                    let mut candidates = present.iter().filter(|it| can_lead(it)).map(node);
                    let ready = candidates.find(|it| kafka.is_registered(*it));
                    ready.filter(|_| leader.is_none()).map(Obstacle::NotElected)
                });
        };
        let leader_node = node(&leader);
        if !self.is_connected(client, leader_node) {
            return Some(Obstacle::Unreachable(leader_node));
        }
        // Up to Kafka 2.6 a leader does nothing while it waits for ZooKeeper to change an ISR.
        let is_frozen = partition.replica(leader).is_some_and(|it| it.isr_update_pending)
            || kafka.broker(leader).has_no_free_handler;
        if is_frozen && let Some(obstacle) = self.without_quorum() {
            return Some(obstacle);
        }
        let mut involved = vec![client, leader_node];
        if need != Need::Leader {
            if let Some(silent) = partition.isr.iter().find(|key| !follows(key)) {
                let limits = &kafka.limits;
                let expires =
                    !self.is_there(*silent) && limits.session_timeout <= limits.replica_lag_max.0;
                let waits_for =
                    if expires { self.without_controller() } else { self.without_quorum() };
                let rule = if expires {
                    Obstacle::BrokerSession(node(silent))
                } else {
                    Obstacle::ReplicaLag
                };
                return Some(waits_for.unwrap_or(rule));
            }
            involved.extend(partition.isr.iter().map(node));
        }
        self.slow_node(&involved)
    }

    /// The leader or the active controller, if enough replicas are `running` and its new address is
    /// what keeps them or the client from it.
    fn sought_at_old_address(
        &self,
        partition: &ObservedPartition,
        client: NodeId,
        running: &[NodeId],
    ) -> Option<NodeId> {
        let kafka = &self.history.kafka;
        let needed = kafka.effective_min_isr(partition);
        let is_sought = |node: &NodeId| {
            running.iter().chain([&client]).any(|it| self.world.has_old_address(*it, *node))
        };
        let leader = partition.confirmed_leader.map(|key| kafka.broker(key).node);
        let needs_controller = leader.is_none() || partition.isr.len() < needed;
        let controller = kafka.controller_node().filter(|_| needs_controller);
        leader.into_iter().chain(controller).find(is_sought).filter(|_| running.len() >= needed)
    }

    /// Whether a broker serves and keeps its session. One that is cut off from the quorum goes on
    /// serving as long as it reaches other brokers that are not.
    fn is_there(&self, key: BrokerKey) -> bool {
        let broker = self.history.kafka.broker(key);
        let mut others =
            self.history.faults.cluster_nodes().iter().filter(|it| **it != broker.node);
        let is_cut = |other: &NodeId| {
            !self.world.can_reach(broker.node, *other) || !self.world.can_reach(*other, broker.node)
        };
        // The nodes on its own side of a network partition, as in its rack, do not count.
        let quorum = self.history.quorum_leader(self.world);
        let is_beside = |other: &NodeId| quorum.is_some_and(|it| !self.world.can_reach(*other, it));
        let mut is_isolated =
            || others.clone().any(is_cut) && others.all(|other| is_cut(other) || is_beside(other));
        self.world.is_up(broker.node) && broker.is_serving && !is_isolated()
    }

    /// One of these brokers that has been started again, and does not serve.
    fn returning_broker(&self, keys: &[BrokerKey]) -> Option<Obstacle> {
        let kafka = &self.history.kafka;
        keys.iter().map(|key| kafka.broker(*key)).find_map(|broker| {
            if broker.has_met_former_session {
                return Some(Obstacle::FormerSession(broker.node));
            }
            let starts = self.world.is_up(broker.node) && !broker.is_serving && !broker.is_stopping;
            let awaits_session = broker.broker_epoch.is_none() && kafka.is_id_registered(broker.id);
            let own = if awaits_session { Obstacle::BrokerSession } else { Obstacle::BrokerStarts };
            starts.then(|| self.without_quorum().unwrap_or(own(broker.node)))
        })
    }

    /// Why no controller can decide anything.
    fn without_controller(&self) -> Option<Obstacle> {
        let kafka = &self.history.kafka;
        self.without_quorum().or_else(|| {
            let Some(node) = kafka.controller_node() else {
                return Some(Obstacle::Election { is_silent: false });
            };
            let key = kafka.broker_by_id(kafka.controller()?)?;
            let is_away = kafka.metadata_owner() == MetadataOwner::ZooKeeper && !self.is_there(key);
            is_away.then_some(Obstacle::BrokerSession(node))
        })
    }

    fn without_quorum(&self) -> Option<Obstacle> {
        if self.history.quorum_leader(self.world).is_some() {
            return None;
        }
        Some(match self.history.kafka.metadata_owner() {
            MetadataOwner::ZooKeeper => self.without_zookeeper_leader(self.history.kafka.ensemble),
            MetadataOwner::KRaft => {
                let voters = self.history.raft.voters();
                let count = self.history.raft.voter_count();
                self.without_leader(&voters, count, &|group| 2 * group.len() > count)
            }
        })
    }

    fn without_zookeeper_leader(&self, ensemble: usize) -> Obstacle {
        let rule = self.history.voters(ensemble);
        let members = self.history.members(ensemble).filter(|(_, it)| rule.contains(it.sid));
        let voters: Vec<_> = members.map(|(node, _)| node).collect();
        let is_quorum =
            |group: &[NodeId]| rule.is_quorum(group.iter().map(|it| self.history.servers[it].sid));
        self.without_leader(&voters, rule.len(), &is_quorum)
    }

    fn without_leader(
        &self,
        voters: &[NodeId],
        count: usize,
        is_quorum: &dyn Fn(&[NodeId]) -> bool,
    ) -> Obstacle {
        let group_of = |node: &NodeId| -> Vec<NodeId> {
            voters.iter().copied().filter(|other| self.is_connected(*node, *other)).collect()
        };
        let largest = voters.iter().map(group_of).max_by_key(Vec::len).unwrap_or_default();
        if !is_quorum(&largest) {
            return Obstacle::NoQuorum {
                running: largest.len(),
                voters: count,
                first: largest.first().copied(),
            };
        }
        let broken = largest.iter().find(|node| !self.world.is_healthy(**node));
        broken.map_or_else(
            || Obstacle::Election { is_silent: voters.iter().any(|node| self.is_silent(*node)) },
            |node| Obstacle::SlowNode(*node),
        )
    }

    fn slow_node(&self, involved: &[NodeId]) -> Option<Obstacle> {
        let faults = &self.history.faults;
        let broken = involved.iter().find(|node| !self.world.is_healthy(**node));
        let slow = || involved.iter().rfind(|node| faults.is_slow(**node, involved));
        broken.or_else(slow).map(|node| Obstacle::SlowNode(*node))
    }

    fn is_connected(&self, one: NodeId, other: NodeId) -> bool {
        let world = self.world;
        world.is_up(one)
            && world.is_up(other)
            && world.can_reach(one, other)
            && world.can_reach(other, one)
    }

    fn is_silent(&self, node: NodeId) -> bool {
        self.history.faults.active_on(node).any(silences)
    }

    /// Whether a request that the client has sent since then may have got no answer.
    fn was_any_broker_silent(&self, client: NodeId, since: Instant) -> bool {
        let mut faults = self.history.faults.between(since, self.history.now);
        faults.any(|fault| {
            silences(fault.kind)
                && (fault.node == client || self.history.kafka.broker_on(fault.node).is_some())
        })
    }
}

/// Whether peers learn of the fault only by a timeout.
fn silences(kind: FaultKind) -> bool {
    matches!(
        kind,
        FaultKind::Paused | FaultKind::PowerLoss | FaultKind::Cut(_) | FaultKind::OldAddress
    )
}
