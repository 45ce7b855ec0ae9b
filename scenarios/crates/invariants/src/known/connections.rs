//! Known behaviours of the Java client: times in which it waits for a broker that is gone, although
//! others could serve it.

use history::{History, WorldQuery};
use kafka_client::event::KafkaClientEvent;
use kafka_wire::id::{BrokerId, TopicPartition};
use machine::{Duration, Instant, SortedMap, SortedSet};
use scenario::known_behaviour::KnownBehaviour;
use world::NodeId;

/// The default of `socket.connection.setup.timeout.ms`. A shorter wait is an ordinary one.
const SETUP_TIMEOUT: Duration = Duration::from_secs(10);
/// The default of `metadata.max.age.ms`.
const METADATA_MAX_AGE: Duration = Duration::from_secs(300);
/// After a wait, a client needs up to this time to connect, join its group and catch up.
const RESUME_TIME: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct ConnectionCauses {
    clients: SortedMap<NodeId, ClientConnections>,
}

#[derive(Debug, Default)]
struct ClientConnections {
    /// The attempts to connect that are in progress.
    attempts: SortedMap<BrokerId, Attempt>,
    /// For each node, the last attempt without a timeout that took longer than one would allow.
    long_attempts: SortedMap<BrokerId, EndedWait>,
    /// The brokers that have not answered the last attempt within the shortest timeout.
    silent_brokers: SortedSet<BrokerId>,
    metadata_wait: Option<MetadataWait>,
    /// The last wait for metadata that a known behaviour has caused.
    last_metadata_wait: Option<EndedWait>,
    /// The brokers whose send buffers are full, until the client has new metadata.
    full_buffers: SortedSet<BrokerId>,
    /// According to its metadata.
    leaders: Vec<(TopicPartition, BrokerId)>,
    last_metadata: Option<ReceivedMetadata>,
    /// The coordinator that has not answered JoinGroup yet, and its incarnation.
    join: Option<(NodeId, u64)>,
}

#[derive(Debug)]
struct ReceivedMetadata {
    at: Instant,
    from: BrokerId,
    partitions: u32,
}

#[derive(Debug)]
struct Attempt {
    began: Instant,
    has_timeout: bool,
    is_awaited_for_metadata: bool,
    /// Stays when the other one of a consumer and a producer in one process gets its metadata.
    was_awaited_for_metadata: bool,
}

/// The time in which a client has chosen connections that were not open yet for its metadata.
#[derive(Debug)]
struct MetadataWait {
    since: Instant,
    has_timeout: bool,
    attempts: u32,
    /// Whether its first attempt is to a broker that has let an earlier one time out.
    follows_failed_attempt: bool,
    last_attempt_ended: Instant,
}

#[derive(Clone, Copy, Debug)]
struct EndedWait {
    behaviour: KnownBehaviour,
    at: Instant,
}

impl EndedWait {
    fn explain(&self, now: Instant) -> Option<KnownBehaviour> {
        (now <= self.at + RESUME_TIME).then_some(self.behaviour)
    }
}

impl Attempt {
    fn explain(&self, now: Instant) -> Option<KnownBehaviour> {
        let is_cause = !self.has_timeout && now > self.began + SETUP_TIMEOUT;
        is_cause.then_some(KnownBehaviour::NoConnectionTimeout)
    }
}

impl MetadataWait {
    fn explain(&self, now: Instant) -> Option<KnownBehaviour> {
        if now <= self.since + SETUP_TIMEOUT {
            None
        } else if self.has_timeout {
            (self.attempts > 1 || self.follows_failed_attempt)
                .then_some(KnownBehaviour::SilentBrokersBlockMetadata)
        } else {
            Some(KnownBehaviour::NoConnectionTimeout)
        }
    }
}

impl ClientConnections {
    fn explain_metadata_wait(&self, now: Instant) -> Option<KnownBehaviour> {
        let wait = self.metadata_wait.as_ref()?;
        let is_waiting = self.attempts.values().any(|attempt| attempt.is_awaited_for_metadata)
            || now <= wait.last_attempt_ended + RESUME_TIME;
        if is_waiting { wait.explain(now) } else { None }
    }
}

impl ConnectionCauses {
    pub fn on_event(&mut self, node: NodeId, event: &KafkaClientEvent, history: &History) {
        let client = self.clients.entry(node).or_default();
        let now = history.now;
        match *event {
            KafkaClientEvent::ConnectionAttemptBegan { to, has_timeout } => {
                let attempt = Attempt {
                    began: now,
                    has_timeout,
                    is_awaited_for_metadata: false,
                    was_awaited_for_metadata: false,
                };
                client.attempts.insert(to, attempt);
            }
            KafkaClientEvent::ConnectionAttemptEnded { to } => {
                // The consumer and the producer of a pipeline may both have connected to it.
                let Some(attempt) = client.attempts.remove(&to) else { return };
                if now > attempt.began + SETUP_TIMEOUT {
                    client.silent_brokers.insert(to);
                } else {
                    client.silent_brokers.remove(&to);
                }
                if let Some(behaviour) = attempt.explain(now) {
                    client.long_attempts.insert(to, EndedWait { behaviour, at: now });
                }
                if attempt.is_awaited_for_metadata
                    && let Some(wait) = &mut client.metadata_wait
                {
                    wait.last_attempt_ended = now;
                }
            }
            KafkaClientEvent::MetadataAwaitsConnection { to } => {
                let Some(attempt) = client.attempts.get_mut(&to) else { return };
                attempt.is_awaited_for_metadata = true;
                attempt.was_awaited_for_metadata = true;
                let wait = client.metadata_wait.get_or_insert(MetadataWait {
                    since: now,
                    has_timeout: attempt.has_timeout,
                    attempts: 0,
                    follows_failed_attempt: client.silent_brokers.contains(&to),
                    last_attempt_ended: now,
                });
                wait.attempts += 1;
            }
            KafkaClientEvent::MetadataReceived { from, count: partitions, ref leaders, .. } => {
                if let Some(behaviour) = client.explain_metadata_wait(now) {
                    client.last_metadata_wait = Some(EndedWait { behaviour, at: now });
                }
                client.metadata_wait = None;
                client.full_buffers.clear();
                client.attempts.values_mut().for_each(|it| it.is_awaited_for_metadata = false);
                // The consumer and the producer of a pipeline each ask for their own topic.
                let topic = leaders.first().map(|(name, _)| &name.topic);
                client.leaders.retain(|(name, _)| topic.is_some_and(|topic| *topic != name.topic));
                client.leaders.extend_from_slice(leaders);
                client.last_metadata = Some(ReceivedMetadata { at: now, from, partitions });
            }
            KafkaClientEvent::LeaderHintFollowed { ref partition, leader } => {
                client.leaders.retain(|(name, _)| name != partition);
                client.leaders.push((partition.clone(), leader));
            }
            KafkaClientEvent::JoinGroupSent { to } => {
                let coordinator = history.kafka.broker_by_id(to).map(|it| history.kafka.broker(it));
                client.join = coordinator.map(|broker| (broker.node, broker.incarnation));
            }
            KafkaClientEvent::SendBufferFilled { to } => _ = client.full_buffers.insert(to),
            KafkaClientEvent::JoinGroupEnded => client.join = None,
            _ => {}
        }
    }

    pub fn process_exited(&mut self, node: NodeId) {
        self.clients.remove(&node);
    }

    /// The partitions of a client with their leaders, according to its metadata.
    pub fn believed_leaders(&self, client: NodeId) -> &[(TopicPartition, BrokerId)] {
        self.clients.get(&client).map_or(&[], |client| &client.leaders)
    }

    pub fn believed_leader(&self, client: NodeId, name: &TopicPartition) -> Option<BrokerId> {
        let mut leaders = self.believed_leaders(client).iter();
        leaders.find(|(partition, _)| partition == name).map(|(_, leader)| *leader)
    }

    pub fn metadata_source(&self, client: NodeId) -> Option<BrokerId> {
        Some(self.clients.get(&client)?.last_metadata.as_ref()?.from)
    }

    /// Why a client can do nothing at all.
    pub fn explain_wait(
        &self,
        node: NodeId,
        history: &History,
        world: &dyn WorldQuery,
    ) -> Option<KnownBehaviour> {
        let client = self.clients.get(&node)?;
        let now = history.now;
        if let Some((coordinator, incarnation)) = client.join
            && let Some(broker) = history.kafka.broker_on(coordinator)
            && (broker.incarnation != incarnation
                || !world.is_up(coordinator)
                || !world.can_reach(coordinator, node))
        {
            return Some(KnownBehaviour::JoinWaitsForDeadCoordinator);
        }
        // A member has a connection of its own to its coordinator, with an id that no broker has.
        let mut attempts = client.attempts.iter();
        let to_coordinator =
            attempts.find(|(to, _)| to.0 >= 0 && history.kafka.broker_by_id(**to).is_none());
        // Without a broker that it could reach, no other client would do better.
        let has_alternative = history.kafka.brokers.iter().any(|broker| {
            world.is_up(broker.node)
                && world.can_reach(node, broker.node)
                && world.can_reach(broker.node, node)
        });
        to_coordinator
            .and_then(|(_, attempt)| attempt.explain(now))
            .or_else(|| client.explain_metadata_wait(now))
            .or_else(|| client.last_metadata_wait?.explain(now))
            .filter(|_| has_alternative)
    }

    /// Whether a client has been opening any connection for long.
    pub fn explain_attempt(&self, client: NodeId, now: Instant) -> Option<KnownBehaviour> {
        self.clients.get(&client)?.attempts.values().find_map(|attempt| attempt.explain(now))
    }

    /// The same for its connection to one broker.
    pub fn explain_attempt_to(
        &self,
        client: NodeId,
        to: BrokerId,
        now: Instant,
    ) -> Option<KnownBehaviour> {
        self.clients.get(&client)?.attempts.get(&to)?.explain(now)
    }

    /// Whether a client has been opening a connection for long, on which it wanted metadata.
    pub fn explain_metadata_attempt(&self, client: NodeId, now: Instant) -> Option<KnownBehaviour> {
        let attempts = self.clients.get(&client)?.attempts.values();
        attempts.filter(|it| it.was_awaited_for_metadata).find_map(|attempt| attempt.explain(now))
    }

    /// Whether a partition is beyond those in the client's metadata, which is not too old yet.
    pub fn explain_unknown_partition(
        &self,
        client: NodeId,
        name: &TopicPartition,
        now: Instant,
    ) -> Option<KnownBehaviour> {
        let metadata = self.clients.get(&client)?.last_metadata.as_ref()?;
        let is_cause = (1..=name.partition.unsigned_abs()).contains(&metadata.partitions)
            && now <= metadata.at + METADATA_MAX_AGE;
        is_cause.then_some(KnownBehaviour::NewPartitionsUnnoticed)
    }

    /// Why a client cannot use the broker that it takes for the leader of a partition, or the
    /// follower to which that has sent it.
    pub fn explain_partition_wait(
        &self,
        node: NodeId,
        name: &TopicPartition,
        history: &History,
    ) -> Option<KnownBehaviour> {
        let client = self.clients.get(&node)?;
        let broker = self.believed_leader(node, name)?;
        let is_replaced = history.kafka.leader(&name.topic, name.partition) != Some(broker);
        if is_replaced && client.full_buffers.contains(&broker) {
            return Some(KnownBehaviour::AcksZeroMissesNewLeader);
        }
        let key = history.kafka.find_partition_key(&name.topic, name.partition);
        let follower = || history.kafka.client_on(node)?.read_replica(key?, history.now);
        let source = follower().unwrap_or(broker);
        let current = client.attempts.get(&source).and_then(|attempt| attempt.explain(history.now));
        current.or_else(|| client.long_attempts.get(&source)?.explain(history.now))
    }
}
