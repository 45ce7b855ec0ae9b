//! Known issues in the Java client that make it wait for an unavailable broker although other
//! brokers could serve it.

use history::{History, WorldQuery};
use kafka_client::event::KafkaClientEvent;
use kafka_wire::id::{BrokerId, TopicPartition};
use machine::{Duration, Instant, SortedMap, SortedSet};
use scenario::known_issue::KnownIssue;
use world::NodeId;

/// The default `socket.connection.setup.timeout.ms`. Shorter waits are normal.
const SETUP_TIMEOUT: Duration = Duration::from_secs(10);
/// The default `metadata.max.age.ms`.
const METADATA_MAX_AGE: Duration = Duration::from_secs(300);
/// The maximum time that a client needs to connect, join its group and catch up after a wait.
const RESUME_TIME: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct ConnectionCauses {
    clients: SortedMap<NodeId, ClientConnections>,
}

#[derive(Debug, Default)]
struct ClientConnections {
    /// The connection attempts in progress.
    attempts: SortedMap<BrokerId, ConnectionAttempt>,
    /// For each node, the last connection attempt that had no timeout and took longer than the
    /// default timeout.
    long_attempts: SortedMap<BrokerId, EndedWait>,
    /// The brokers that did not respond to the last connection attempt within the shortest timeout.
    silent_brokers: SortedSet<BrokerId>,
    metadata_wait: Option<MetadataWait>,
    /// The last wait for metadata that was caused by a known issue.
    last_metadata_wait: Option<EndedWait>,
    /// The brokers whose send buffers are full. Cleared when the client receives new metadata.
    full_buffers: SortedSet<BrokerId>,
    /// The partition leaders according to the client's metadata.
    leaders: Vec<(TopicPartition, BrokerId)>,
    last_metadata: Option<ReceivedMetadata>,
    /// The coordinator with a pending JoinGroup request, and its incarnation.
    join: Option<(NodeId, u64)>,
}

#[derive(Debug)]
struct ReceivedMetadata {
    at: Instant,
    from: BrokerId,
    partitions: u32,
}

#[derive(Debug)]
struct ConnectionAttempt {
    began: Instant,
    has_timeout: bool,
    is_awaited_for_metadata: bool,
    /// Whether a metadata request has ever waited for this attempt. A process may have both a
    /// consumer and a producer, so the flag stays set when either of them receives metadata.
    was_awaited_for_metadata: bool,
}

/// A period during which a client's metadata requests were waiting for connections to open.
#[derive(Debug)]
struct MetadataWait {
    since: Instant,
    has_timeout: bool,
    attempts: u32,
    /// Whether the first attempt is to a broker for which an earlier attempt timed out.
    follows_failed_attempt: bool,
    last_attempt_ended: Instant,
}

#[derive(Clone, Copy, Debug)]
struct EndedWait {
    issue: KnownIssue,
    at: Instant,
}

impl EndedWait {
    fn explain(&self, now: Instant) -> Option<KnownIssue> {
        if now <= self.at + RESUME_TIME { Some(self.issue) } else { None }
    }
}

impl ConnectionAttempt {
    fn explain(&self, now: Instant) -> Option<KnownIssue> {
        if self.has_timeout || now <= self.began + SETUP_TIMEOUT {
            return None;
        }
        Some(KnownIssue::NoConnectionTimeout)
    }
}

impl MetadataWait {
    fn explain(&self, now: Instant) -> Option<KnownIssue> {
        if now <= self.since + SETUP_TIMEOUT {
            None
        } else if !self.has_timeout {
            Some(KnownIssue::NoConnectionTimeout)
        } else if self.attempts > 1 || self.follows_failed_attempt {
            Some(KnownIssue::SilentBrokersBlockMetadata)
        } else {
            None
        }
    }
}

impl ClientConnections {
    fn explain_metadata_wait(&self, now: Instant) -> Option<KnownIssue> {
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
                let attempt = ConnectionAttempt {
                    began: now,
                    has_timeout,
                    is_awaited_for_metadata: false,
                    was_awaited_for_metadata: false,
                };
                client.attempts.insert(to, attempt);
            }
            KafkaClientEvent::ConnectionAttemptEnded { to } => {
                // In a consume-transform-produce client, the consumer and the producer may both
                // have connected to this broker.
                let Some(attempt) = client.attempts.remove(&to) else { return };
                if now > attempt.began + SETUP_TIMEOUT {
                    client.silent_brokers.insert(to);
                } else {
                    client.silent_brokers.remove(&to);
                }
                if let Some(issue) = attempt.explain(now) {
                    client.long_attempts.insert(to, EndedWait { issue, at: now });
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
                if let Some(issue) = client.explain_metadata_wait(now) {
                    client.last_metadata_wait = Some(EndedWait { issue, at: now });
                }

                client.metadata_wait = None;
                client.full_buffers.clear();
                for attempt in client.attempts.values_mut() {
                    attempt.is_awaited_for_metadata = false;
                }

                // In a consume-transform-produce client, the consumer and the producer each request
                // metadata for their own topic.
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
                let coordinator =
                    history.kafka.broker_by_id(to).map(|key| history.kafka.broker(key));
                client.join = coordinator.map(|broker| (broker.node, broker.incarnation));
            }
            KafkaClientEvent::SendBufferFilled { to } => {
                client.full_buffers.insert(to);
            }
            KafkaClientEvent::JoinGroupEnded => client.join = None,
            _ => {}
        }
    }

    pub fn process_exited(&mut self, node: NodeId) {
        self.clients.remove(&node);
    }

    /// Returns a client's partitions and their leaders, according to the client's metadata.
    pub fn believed_leaders(&self, client: NodeId) -> &[(TopicPartition, BrokerId)] {
        self.clients.get(&client).map_or(&[], |client| &client.leaders)
    }

    pub fn believed_leader(&self, client: NodeId, name: &TopicPartition) -> Option<BrokerId> {
        self.believed_leaders(client)
            .iter()
            .find(|(partition, _)| partition == name)
            .map(|(_, leader)| *leader)
    }

    pub fn metadata_source(&self, client: NodeId) -> Option<BrokerId> {
        Some(self.clients.get(&client)?.last_metadata.as_ref()?.from)
    }

    /// Returns the known issue that blocks a client completely, if any.
    pub fn explain_wait(
        &self,
        node: NodeId,
        history: &History,
        world: &dyn WorldQuery,
    ) -> Option<KnownIssue> {
        let client = self.clients.get(&node)?;
        let now = history.now;
        if let Some((coordinator, incarnation)) = client.join
            && let Some(broker) = history.kafka.broker_on(coordinator)
            && (broker.incarnation != incarnation
                || !world.is_up(coordinator)
                || !world.can_reach(coordinator, node))
        {
            return Some(KnownIssue::JoinWaitsForDeadCoordinator);
        }

        // A group member has a dedicated connection to its coordinator, with a node id that no
        // broker uses.
        let to_coordinator = client
            .attempts
            .iter()
            .find(|(to, _)| to.0 >= 0 && history.kafka.broker_by_id(**to).is_none());

        // If no broker is reachable, the wait is not the client's fault.
        let has_alternative = history.kafka.brokers.iter().any(|broker| {
            world.is_up(broker.node)
                && world.can_reach(node, broker.node)
                && world.can_reach(broker.node, node)
        });
        if !has_alternative {
            return None;
        }

        to_coordinator
            .and_then(|(_, attempt)| attempt.explain(now))
            .or_else(|| client.explain_metadata_wait(now))
            .or_else(|| client.last_metadata_wait?.explain(now))
    }

    /// Returns the known issue if any of a client's connection attempts is stalled.
    pub fn explain_attempt(&self, client: NodeId, now: Instant) -> Option<KnownIssue> {
        self.clients.get(&client)?.attempts.values().find_map(|attempt| attempt.explain(now))
    }

    /// Returns the known issue if a client's connection attempt to broker `to` is stalled.
    pub fn explain_attempt_to(
        &self,
        client: NodeId,
        to: BrokerId,
        now: Instant,
    ) -> Option<KnownIssue> {
        self.clients.get(&client)?.attempts.get(&to)?.explain(now)
    }

    /// Returns the known issue if a client is stalled opening a connection that it needed for a
    /// metadata request.
    pub fn explain_metadata_attempt(&self, client: NodeId, now: Instant) -> Option<KnownIssue> {
        self.clients
            .get(&client)?
            .attempts
            .values()
            .filter(|attempt| attempt.was_awaited_for_metadata)
            .find_map(|attempt| attempt.explain(now))
    }

    /// Returns the known issue if a partition is missing from the client's metadata, and the
    /// metadata has not expired yet.
    pub fn explain_unknown_partition(
        &self,
        client: NodeId,
        name: &TopicPartition,
        now: Instant,
    ) -> Option<KnownIssue> {
        let metadata = self.clients.get(&client)?.last_metadata.as_ref()?;
        // Partitions are numbered from 0. A client that knows none has a different problem.
        let is_missing =
            metadata.partitions > 0 && metadata.partitions <= name.partition.unsigned_abs();
        if !is_missing || now > metadata.at + METADATA_MAX_AGE {
            return None;
        }
        Some(KnownIssue::NewPartitionsUnnoticed)
    }

    /// Returns the known issue that prevents a client from using the broker that it believes is the
    /// partition's leader, or the follower that this broker redirected it to.
    pub fn explain_partition_wait(
        &self,
        node: NodeId,
        name: &TopicPartition,
        history: &History,
    ) -> Option<KnownIssue> {
        let client = self.clients.get(&node)?;
        let broker = self.believed_leader(node, name)?;
        let is_replaced = history.kafka.leader(&name.topic, name.partition) != Some(broker);
        if is_replaced && client.full_buffers.contains(&broker) {
            return Some(KnownIssue::AcksZeroMissesNewLeader);
        }
        let key = history.kafka.find_partition_key(&name.topic, name.partition);
        let follower =
            key.and_then(|key| history.kafka.client_on(node)?.read_replica(key, history.now));
        let source = follower.unwrap_or(broker);
        let current = client.attempts.get(&source).and_then(|attempt| attempt.explain(history.now));
        current.or_else(|| client.long_attempts.get(&source)?.explain(history.now))
    }
}
