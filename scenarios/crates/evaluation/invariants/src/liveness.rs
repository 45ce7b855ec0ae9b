//! Liveness invariants with their own time limits, which are derived from the configuration. They
//! cover what the recovery phase cannot see: progress during other faults, and stale state that
//! looks healthy. Do not add one for a condition that the `recovery` invariant already requires.

use history::ObservedServerState;
use history::kafka::{
    BrokerKey, KafkaState, ObservedPartition, PartitionKey, PendingBatch, ReplicaRole,
};
use kafka_wire::id::{BrokerId, ControllerEpoch};
use locales::{message, phrase};
use machine::{Duration, Instant, SortedMap, SortedSet};
use world::NodeId;

use crate::exemption_reason::ExemptionReason;
use crate::invariant::{Invariant, InvariantContext, declare_invariant};

declare_invariant! {
    /// A partition with a live in-sync or eligible replica has a leader, provided that ZooKeeper or
    /// the controller quorum is available.
    ///
    /// Example bug: the leader election for one partition blocks the elections for all others.
    ///
    /// Not evaluated while the controller or the elected broker is running but disconnected from
    /// some of the other nodes.
    ///
    /// The time limit is the sum of the failed broker's session timeout, two ZooKeeper ticks, one
    /// inter-broker request timeout (the first request may be sent on a dead connection), and 5 s.
    PartitionLeader {
        id: PartitionGetsLeader,
        rule: "A partition with a live in-sync replica gets a leader within a time limit.",
        subscription: Ticks,
        exempt_during: [Faulted, LostMetadata],
    }
}

#[derive(Default)]
pub struct PartitionLeader;

impl Invariant for PartitionLeader {
    fn on_tick(&mut self, cx: &mut InvariantContext<'_>) {
        let state = cx.state;
        let kafka = &cx.state.kafka;
        let stability = cx.stability;
        let limit = kafka.limits.max_failover_time() + kafka.limits.socket_timeout;

        for (index, partition) in cx.unsettled.iter(kafka) {
            let leader = partition.confirmed_leader;
            if leader.is_some_and(|leader| kafka.broker(leader).is_serving && is_up(leader, cx)) {
                continue;
            }

            // The ELR may list a broker that a reassignment has removed.
            let eligible = partition
                .elr
                .iter()
                .filter(|key| partition.assigned_replicas.contains(&kafka.broker(**key).id));
            let mut candidates = partition.isr.iter().chain(eligible);
            // The timer does not run while only an unclean election is possible.
            if candidates.clone().all(|key| stability.broker_stable_for(*key, state).is_none()) {
                cx.pause((index, 0), &partition.name);
                continue;
            }

            let elected = partition.state.as_ref().map_or(BrokerId::NONE, |state| state.leader);
            // The timer also does not run while the controller cannot notify the elected broker.
            let mut involved = kafka.controller().into_iter().chain([elected]);
            if involved.any(|id| is_cut_off(id, cx)) {
                cx.pause((index, 0), &partition.name);
                continue;
            }

            let applies = kafka.controller().is_none_or(|id| is_stable_or_down(id, limit, cx))
                && is_stable_or_down(elected, limit, cx)
                && stability.partition_stable_for(partition, state) > Some(limit)
                && candidates.any(|member| is_stable(*member, limit, cx));
            if cx.has_exceeded((index, 0), &partition.name, limit, applies) {
                let name = &partition.name;
                cx.fail_in(
                    name.clone(),
                    message!(
                        "no-partition-leader",
                        "{name} had no leader for {limit}, although an in-sync replica was \
                         healthy"
                    ),
                );
            }
        }
    }
}

fn is_up(broker: BrokerKey, cx: &InvariantContext<'_>) -> bool {
    cx.world.is_up(cx.state.kafka.broker(broker).node)
}

fn is_stable(broker: BrokerKey, limit: Duration, cx: &InvariantContext<'_>) -> bool {
    cx.stability.broker_stable_for(broker, cx.state).is_some_and(|stable| stable > limit)
}

fn is_stable_or_down(id: BrokerId, limit: Duration, cx: &InvariantContext<'_>) -> bool {
    cx.state.kafka.broker_by_id(id).is_none_or(|key| is_stable(key, limit, cx) || !is_up(key, cx))
}

/// Whether a broker is running but unavailable.
fn is_cut_off(id: BrokerId, cx: &InvariantContext<'_>) -> bool {
    let Some(key) = cx.state.kafka.broker_by_id(id) else { return false };
    is_up(key, cx) && cx.stability.broker_stable_for(key, cx.state).is_none()
}

/// The client and partition pairs (with the leader, if relevant) that are healthy, each with the
/// time at which it became healthy.
#[derive(Default)]
struct HealthyPairs(SortedMap<ClientPartitionLeader, Instant>);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct ClientPartitionLeader {
    client: usize,
    partition: PartitionKey,
    leader: BrokerKey,
}

impl HealthyPairs {
    /// Replaces the set of healthy pairs. The timer resets for any pair that is missing from an
    /// update.
    fn update(&mut self, now: Instant, pairs: impl Iterator<Item = ClientPartitionLeader>) {
        let before = std::mem::take(&mut self.0);
        self.0 = pairs.map(|pair| (pair, before.get(&pair).copied().unwrap_or(now))).collect();
    }

    /// Returns `true` if a request has been pending for at least `limit` while the pair was
    /// healthy.
    fn has_waited(
        &self,
        pair: ClientPartitionLeader,
        sent: Instant,
        limit: Duration,
        now: Instant,
    ) -> bool {
        self.0.get(&pair).is_some_and(|since| now.duration_since(sent.max(*since)) >= limit)
    }
}

/// The pending batches of healthy producers, each with its producer's index.
fn pending_batches(cx: &InvariantContext<'_>) -> impl Iterator<Item = (usize, PendingBatch)> {
    let kafka = &cx.state.kafka;
    let world = cx.world;
    let healthy =
        kafka.clients.iter().enumerate().filter(|(_, client)| world.is_healthy(client.node));
    healthy.flat_map(|(index, client)| client.pending_batches().map(move |batch| (index, *batch)))
}

/// The distinct producer and partition pairs in [`pending_batches`].
fn awaited_partitions(cx: &InvariantContext<'_>) -> SortedSet<(usize, PartitionKey)> {
    pending_batches(cx).map(|(client, batch)| (client, batch.partition)).collect()
}

fn is_catching_up(
    broker: NodeId,
    partition: &ObservedPartition,
    cx: &InvariantContext<'_>,
) -> bool {
    cx.state.transfers.is_catching_up(broker, Some(&partition.name), cx.state.now)
}

declare_invariant! {
    /// A registered broker is a leader or follower, in the latest leader epoch, of every partition
    /// assigned to it.
    ///
    /// A broker that is stuck in an old epoch appears healthy but does not replicate (KAFKA-9839).
    /// Example bug: a broker drops requests that arrive before it learns of its own registration.
    ///
    /// The time limit is the sum of the failover time (the session timeout, two ZooKeeper ticks and
    /// 5 s) for the broker's previous incarnation, one inter-broker request timeout, and 10 s to
    /// load logs.
    BrokerRejoin {
        id: BrokerRejoins,
        rule: "A registered broker resumes replication within a time limit.",
        subscription: Ticks,
        exempt_during: [Faulted, IncompatibleNode, LostMetadata],
    }
}

#[derive(Default)]
pub struct BrokerRejoin;

const LOG_LOADING_TIME: Duration = Duration::from_secs(10);

impl Invariant for BrokerRejoin {
    fn on_tick(&mut self, cx: &mut InvariantContext<'_>) {
        let state = cx.state;
        let kafka = &cx.state.kafka;
        let stability = cx.stability;
        let limits = &kafka.limits;
        let limit = limits.max_failover_time() + limits.socket_timeout + LOG_LOADING_TIME;

        let mut assigned: SortedMap<BrokerId, Vec<(usize, &ObservedPartition)>> = SortedMap::new();
        for (place, partition) in cx.unsettled.iter(kafka) {
            for id in &partition.assigned_replicas {
                assigned.entry(*id).or_default().push((place, partition));
            }
        }

        for (index, broker) in kafka.brokers.iter().enumerate() {
            if !broker.is_serving
                || !kafka.is_registered(broker.node)
                || kafka.is_too_old(broker.node)
            {
                continue;
            }
            let name = &broker.name;
            let stable =
                stability.stable_for(broker.node, state).is_some_and(|duration| duration >= limit);
            let controlled = stable && stability.has_stable_controller(limit, state);
            for &(place, partition) in assigned.get(&broker.id).into_iter().flatten() {
                let replica = partition.replicas.get(index);
                let newest = partition.state.as_ref().map(|state| state.leader_epoch);
                let has_current_role = replica.is_some_and(|replica| {
                    replica.role != ReplicaRole::None && Some(replica.epoch) >= newest
                });
                if has_current_role {
                    continue;
                }

                let applies =
                    controlled && stability.stable_leader(partition, limit, state).is_some();
                if cx.has_exceeded((index, place), &partition.name, limit, applies) {
                    let partition = &partition.name;
                    let old = replica.filter(|replica| replica.role != ReplicaRole::None);
                    cx.fail_in(
                        partition.clone(),
                        match old.map(|replica| replica.epoch) {
                            None => {
                                message!(
                                    "replica-without-role",
                                    "{name} neither leads nor follows {partition} after \
                                     {limit}"
                                )
                            }
                            Some(epoch) => {
                                message!(
                                    "replica-in-old-epoch",
                                    "{name} is still in epoch {epoch} of {partition} after \
                                     {limit}"
                                )
                            }
                        },
                    );
                }
            }
        }
    }
}

declare_invariant! {
    /// A dead follower is removed from the ISR.
    ///
    /// While a dead replica is in the ISR, no acks=all request succeeds. Example bug: brokers that
    /// stop sending heartbeats are never fenced.
    ///
    /// The time limit is the sum of the session timeout, two ZooKeeper ticks, one inter-broker
    /// request timeout and 5 s.
    IsrMembership {
        id: IsrFollowsReplicas,
        rule: "Followers leave the ISR when they die.",
        subscription: Ticks,
        exempt_during: [Faulted, LostMetadata],
    }
}

#[derive(Default)]
pub struct IsrMembership;

impl Invariant for IsrMembership {
    fn on_tick(&mut self, cx: &mut InvariantContext<'_>) {
        let state = cx.state;
        let kafka = &cx.state.kafka;
        let stability = cx.stability;
        let limit = kafka.limits.max_failover_time() + kafka.limits.socket_timeout;
        let is_controlled = stability.has_stable_controller(limit, state);

        for (place, partition) in cx.unsettled.iter(kafka) {
            // The last member may stay in the ISR even if it is dead.
            if partition.isr.len() <= 1 {
                continue;
            }
            for member in &partition.isr {
                let broker = kafka.broker(*member);
                if cx.world.is_up(broker.node) {
                    continue;
                }
                let (who, name) = (&broker.name, &partition.name);
                let applies =
                    is_controlled && stability.partition_stable_for(partition, state) > Some(limit);
                if cx.has_exceeded((place, member.index()), name, limit, applies) {
                    cx.fail_in(
                        name.clone(),
                        message!("dead-in-isr", "{who} is dead but still in the ISR of {name}"),
                    );
                }
            }
        }
    }
}

declare_invariant! {
    /// A produce request receives a prompt response if the leader and its ISR are healthy and the
    /// ISR is large enough.
    ///
    /// Up to Kafka 2.6, an ISR change that is waiting for ZooKeeper blocks produce requests, so
    /// ZooKeeper must also be available. Example bug: a request is lost in the purgatory.
    ///
    /// The time limit is the maximum wait of a follower fetch plus 5 s. It starts when the request
    /// was sent, when the leader responded to the previous request, or when all preconditions were
    /// met, whichever is latest.
    ///
    /// A broker responds to the requests on a connection in order, so a producer's requests to a
    /// leader are not evaluated while any of them depends on an unhealthy in-sync replica. They are
    /// also not evaluated while any of them depends on an in-sync replica that is replicating
    /// another partition's backlog from the same leader, as in a reassignment. That replica fetches
    /// both partitions together, and a 10 MiB response may take longer than the limit.
    ///
    /// A transactional request also depends on the transaction coordinator, which the leader
    /// contacts before the first append (KIP-890). A request to a failed coordinator has to time
    /// out, even if a new coordinator has been elected in the meantime. The leader has one request
    /// in flight per coordinator (`AddPartitionsToTxnManager`), so a transaction that is blocked in
    /// this way also delays the others that have the same leader and coordinator.
    ProduceResponse {
        id: LeaderAnswersProducer,
        rule: "A leader with enough in-sync replicas responds to producers promptly.",
        subscription: Ticks,
        exempt_during: [Faulted, CatchingUp, LostMetadata],
    }
}

#[derive(Default)]
pub struct ProduceResponse {
    /// When each leader was last unable to reach a client's transaction coordinator, keyed by
    /// client and leader.
    coordinator_missed_at: SortedMap<(usize, BrokerKey), Instant>,
    /// The oldest pending request, keyed by client and broker.
    oldest_requests: SortedMap<(usize, BrokerId), OldestRequest>,
    healthy_pairs: HealthyPairs,
}

struct OldestRequest {
    sent_at: Instant,
    /// The pending batches that were sent at that time. After a reconnection, they are in several
    /// requests, so a response may only reduce their number.
    batches: usize,
    oldest_since: Instant,
}

const RESPONSE_SLACK: Duration = Duration::from_secs(5);

impl ProduceResponse {
    fn update_oldest_requests(&mut self, cx: &InvariantContext<'_>) {
        let before = std::mem::take(&mut self.oldest_requests);
        for (client, batch) in pending_batches(cx) {
            let Some((sent, to)) = batch.last_sent else { continue };
            let request = OldestRequest { sent_at: sent, batches: 0, oldest_since: cx.state.now };
            let oldest = self.oldest_requests.entry((client, to)).or_insert(request);
            if sent < oldest.sent_at {
                (oldest.sent_at, oldest.batches) = (sent, 0);
            }
            oldest.batches += usize::from(sent == oldest.sent_at);
        }
        for (key, oldest) in &mut self.oldest_requests {
            if let Some(previous) = before.get(key)
                && previous.sent_at == oldest.sent_at
                && previous.batches <= oldest.batches
            {
                oldest.oldest_since = previous.oldest_since;
            }
        }
    }

    /// Whether a batch has waited for `limit` without a response from a healthy leader.
    fn is_stuck(
        &self,
        client: usize,
        batch: &PendingBatch,
        limit: Duration,
        cx: &InvariantContext<'_>,
    ) -> bool {
        let kafka = &cx.state.kafka;
        let Some((sent, to)) = batch.last_sent else { return false };
        let Some(oldest) = self.oldest_requests.get(&(client, to)) else { return false };
        let Some(leader) = kafka.broker_by_id(to) else { return false };
        let pair = ClientPartitionLeader { client, partition: batch.partition, leader };

        // A request that a broker received before a power loss can only time out.
        sent >= kafka.broker(leader).registered_at
            && self.healthy_pairs.has_waited(
                pair,
                sent.max(oldest.oldest_since),
                limit,
                cx.state.now,
            )
    }
}

impl Invariant for ProduceResponse {
    fn on_tick(&mut self, cx: &mut InvariantContext<'_>) {
        let state = cx.state;
        let kafka = &cx.state.kafka;
        let stability = cx.stability;
        let world = cx.world;
        // A follower that contacts a new leader too early backs off, and delays acks=all.
        let slack = RESPONSE_SLACK.max(kafka.limits.replica_fetch_backoff.saturating_mul(2));
        let limit = kafka.limits.replica_fetch_wait_max + slack;
        let failover = kafka.limits.max_failover_time() + kafka.limits.socket_timeout;

        // Find the connections on which a late response is not the leader's fault.
        let mut queued = producers_behind_backlogs(cx);
        let mut without_coordinator = SortedSet::new();
        let blocked_channels = blocked_coordinator_channels(cx);
        for (index, batch) in pending_batches(cx) {
            let partition = kafka.partition(batch.partition);
            let Some(leader) = partition.confirmed_leader else { continue };
            let can_commit = partition.isr.len() >= kafka.effective_min_isr(partition)
                && partition.isr.iter().all(|member| {
                    stability.replica_stable_for(*member, partition, state) > Some(failover)
                        && !is_catching_up(kafka.broker(*member).node, partition, cx)
                });
            if !can_commit {
                queued.insert((index, leader));
            }

            if is_coordinator_unreachable(index, leader, cx)
                || coordinator_of(index, kafka)
                    .is_some_and(|to| blocked_channels.contains(&(leader, to)))
            {
                self.coordinator_missed_at.insert((index, leader), state.now);
            }
            if let Some(missed_at) = self.coordinator_missed_at.get(&(index, leader))
                && batch.last_sent.is_some_and(|(sent, _)| sent <= *missed_at)
            {
                without_coordinator.insert((index, leader));
            }
        }

        // Track how long each remaining client and leader have been healthy.
        let pairs = awaited_partitions(cx).into_iter().filter_map(|(index, key)| {
            let client = kafka.clients[index].node;
            let partition = kafka.partition(key);
            let (leader, replica) = stability.stable_leader(partition, failover, state)?;
            let is_healthy = !replica.isr_update_pending
                && !queued.contains(&(index, leader))
                && !without_coordinator.contains(&(index, leader))
                && partition.isr.len() >= kafka.effective_min_isr(partition)
                && world.has_healthy_connection(client, kafka.broker(leader).node)
                && !world.is_retransmitting(client, kafka.broker(leader).node);
            if !is_healthy {
                return None;
            }
            Some(ClientPartitionLeader { client: index, partition: key, leader })
        });

        self.healthy_pairs.update(state.now, pairs);
        cx.mark_evaluated_if(!self.healthy_pairs.0.is_empty());
        self.update_oldest_requests(cx);

        for (index, client) in kafka.clients.iter().enumerate() {
            // Late requests that are not evaluated must appear in the report.
            for batch in client.pending_batches() {
                let partition = kafka.partition(batch.partition);
                if batch.last_sent.is_some_and(|(sent, _)| sent + limit < state.now)
                    && let Some((leader, replica)) =
                        stability.stable_leader(partition, failover, state)
                {
                    let key = (index, leader);
                    cx.skips(
                        &client.name,
                        &[
                            (queued.contains(&key), ExemptionReason::QueuedRequest),
                            (
                                without_coordinator.contains(&key),
                                ExemptionReason::UnavailableCoordinator,
                            ),
                            (replica.isr_update_pending, ExemptionReason::PendingIsrChange),
                        ],
                    );
                }
            }

            for batch in client.pending_batches() {
                if !self.is_stuck(index, batch, limit, cx) {
                    continue;
                }
                // The limit has passed already. The timer only prevents a report at every tick.
                let condition = (index, batch.partition.index());
                if cx.has_exceeded(condition, &client.name, Duration::ZERO, true) {
                    let who = &client.name;
                    let name = &kafka.partition(batch.partition).name;
                    cx.fail_in(
                        name.clone(),
                        message!(
                            "leader-not-responding",
                            "{who} gets no response from the healthy leader of {name}"
                        ),
                    );
                }
            }
        }
    }
}

fn coordinator_of(client: usize, kafka: &KafkaState) -> Option<BrokerKey> {
    kafka.transaction_partition(&kafka.clients[client])?.confirmed_leader
}

/// Returns the (leader, transaction coordinator) pairs for which a pending batch depends on a
/// response that the coordinator cannot give.
fn blocked_coordinator_channels(cx: &InvariantContext<'_>) -> SortedSet<(BrokerKey, BrokerKey)> {
    let kafka = &cx.state.kafka;
    let mut blocked = SortedSet::new();
    for (client, batch) in pending_batches(cx) {
        if let Some(leader) = kafka.partition(batch.partition).confirmed_leader
            && let Some(coordinator) = coordinator_of(client, kafka)
            && is_coordinator_unreachable(client, leader, cx)
        {
            blocked.insert((leader, coordinator));
        }
    }
    blocked
}

/// Returns `true` if the client is transactional and the leader cannot get a response from its
/// transaction coordinator. To add a partition to a transaction, the coordinator needs enough
/// in-sync replicas for its own log.
fn is_coordinator_unreachable(client: usize, leader: BrokerKey, cx: &InvariantContext<'_>) -> bool {
    let kafka = &cx.state.kafka;
    let Some(partition) = kafka.transaction_partition(&kafka.clients[client]) else { return false };
    let Some(coordinator) = partition.confirmed_leader else { return true };
    let from = kafka.broker(leader).node;
    let to = kafka.broker(coordinator).node;
    let mut followers = partition.isr.iter().filter(|member| **member != coordinator);
    partition.isr.len() < kafka.effective_min_isr(partition)
        || is_unreachable(from, to, cx)
        || followers.any(|follower| is_unreachable(to, kafka.broker(*follower).node, cx))
}

fn is_unreachable(from: NodeId, to: NodeId, cx: &InvariantContext<'_>) -> bool {
    !cx.world.is_healthy(to)
        || !cx.world.has_healthy_connection(from, to)
        || cx.world.is_retransmitting(from, to)
}

/// Returns the (client, leader) pairs for which a pending batch depends on a follower with a
/// backlog. The client's later requests to that leader are queued behind that batch.
fn producers_behind_backlogs(cx: &InvariantContext<'_>) -> SortedSet<(usize, BrokerKey)> {
    let backlogs = followers_with_backlog(cx);
    let mut found = SortedSet::new();
    if backlogs.is_empty() {
        return found;
    }
    for (client, batch) in pending_batches(cx) {
        let partition = cx.state.kafka.partition(batch.partition);
        if let Some(leader) = partition.confirmed_leader
            && partition.isr.iter().any(|member| backlogs.contains(&(leader, member.index())))
        {
            found.insert((client, leader));
        }
    }
    found
}

/// Returns the (leader, follower) pairs in which the follower is out of sync for one of the
/// leader's partitions and has records to replicate.
fn followers_with_backlog(cx: &InvariantContext<'_>) -> SortedSet<(BrokerKey, usize)> {
    let kafka = &cx.state.kafka;
    let mut found = SortedSet::new();
    for (_, partition) in cx.unsettled.iter(kafka) {
        let Some(leader) = partition.confirmed_leader else { continue };
        let following = ReplicaRole::Following(kafka.broker(leader).id);
        for (index, replica) in partition.replicas.iter().enumerate() {
            if replica.role == following
                && replica.log.end() < partition.committed.end()
                && partition.isr.iter().all(|member| member.index() != index)
            {
                found.insert((leader, index));
            }
        }
    }
    found
}

declare_invariant! {
    /// In-sync preferred replicas become leaders again if more than a tenth of the partitions that
    /// prefer a broker are led by another broker.
    ///
    /// Otherwise, after a rolling restart the broker that was restarted last leads no partitions,
    /// and the broker that was restarted first leads too many. Example bug: automatic leader
    /// rebalancing does not run although it is enabled in the configuration.
    ///
    /// The time limit is one leader imbalance check interval, with no reassignment in progress,
    /// plus 15 s.
    PreferredLeader {
        id: PreferredLeaderReturns,
        rule: "Preferred replicas regain leadership within a time limit.",
        subscription: Ticks,
        exempt_during: [Faulted, LostMetadata],
    }
}

#[derive(Default)]
pub struct PreferredLeader {
    controller_epoch: ControllerEpoch,
}

const REBALANCE_SLACK: Duration = Duration::from_secs(15);

impl Invariant for PreferredLeader {
    fn on_tick(&mut self, cx: &mut InvariantContext<'_>) {
        let state = cx.state;
        let kafka = &cx.state.kafka;
        let stability = cx.stability;
        let Some(interval) = kafka.limits.rebalance_interval else { return };
        let limit = interval + REBALANCE_SLACK;
        let controlled = stability.has_stable_controller(limit, state);

        // A new controller starts its own schedule, and no controller rebalances leaders during a
        // reassignment.
        let is_reassigning = kafka.topics.values().any(|topic| !topic.reassignments.is_empty());
        if self.controller_epoch != kafka.controller_epoch() || is_reassigning {
            self.controller_epoch = kafka.controller_epoch();
            cx.timers().restart();
        }

        for (index, broker) in kafka.brokers.iter().enumerate() {
            let mut elsewhere = Vec::new();
            for (_, partition) in cx.unsettled.iter(kafka) {
                if prefers(partition, broker.id)
                    && let Some(stored) = &partition.state
                    && stored.leader != broker.id
                {
                    elsewhere.push(stored);
                }
            }
            if !elsewhere.iter().any(|state| state.isr.contains(&broker.id)) {
                continue;
            }

            let all = kafka
                .active_partitions()
                .filter(|(_, partition)| prefers(partition, broker.id))
                .count();
            let unbalanced =
                elsewhere.len() * 100 > all * kafka.limits.imbalance_percentage as usize;
            let stable =
                stability.stable_for(broker.node, state).is_some_and(|duration| duration > limit);
            let applies = controlled && stable;
            if unbalanced
                && !cx.skips(&broker.name, &[(is_reassigning, ExemptionReason::Reassignment)])
                && cx.has_exceeded((index, 0), &broker.name, limit, applies)
            {
                let name = &broker.name;
                let leads = all - elsewhere.len();
                let message = message!(
                    "leaders-not-balanced",
                    "after {limit}, {name} leads only {leads} of the partitions for which it is \
                     the preferred leader ({all} in total)"
                );
                cx.fail(message);
            }
        }
    }
}

fn prefers(partition: &ObservedPartition, broker: BrokerId) -> bool {
    partition.assigned_replicas.first() == Some(&broker)
}

declare_invariant! {
    /// A ZooKeeper leader that cannot reach a quorum steps down, and a follower that receives
    /// nothing from its leader stops following (`syncLimit`).
    ///
    /// Otherwise their clients would read stale data indefinitely. Example bug: the leader never
    /// counts its followers.
    ///
    /// The time limit is the sum of `initLimit`, `syncLimit` and two ticks, plus 50% to allow for
    /// slow clocks. Both limits are included because both apply to a follower that is being
    /// synchronised.
    IsolatedServer {
        id: IsolatedZooKeeperStepsDown,
        rule: "A ZooKeeper server that loses its quorum steps down within a time limit.",
        subscription: Ticks,
        exempt_during: [Faulted],
    }
}

#[derive(Default)]
pub struct IsolatedServer;

impl Invariant for IsolatedServer {
    fn on_tick(&mut self, cx: &mut InvariantContext<'_>) {
        let state = cx.state;
        let world = cx.world;
        for (node, server) in &state.servers {
            let hears = |other: NodeId| world.is_up(other) && world.can_reach(other, *node);
            let (is_supported, problem) = match server.state {
                ObservedServerState::Leading { established: true, .. } => {
                    let connected = state.members(server.ensemble).filter(|(other, _)| {
                        other == node || (hears(*other) && world.can_reach(*node, *other))
                    });
                    let connected = connected.map(|(_, member)| member.sid);
                    (
                        state.voters_of(server).is_quorum(connected),
                        phrase!("still-leading", "is still leading without a quorum"),
                    )
                }
                ObservedServerState::Following { leader, .. } => {
                    let leader = state.node_by_server_id(server.ensemble, leader);
                    (
                        leader.is_none_or(hears),
                        phrase!("still-following", "is still following without a leader"),
                    )
                }
                _ => continue,
            };
            if is_supported || !world.is_up(*node) {
                continue;
            }

            let config = &server.ensemble_config;
            let ticks = config.init_limit + config.sync_limit + 2;
            let limit = config.tick_time.saturating_mul(ticks * 3 / 2);
            let condition = (node.0 as usize, server.current_epoch.0 as usize);
            if cx.has_exceeded(condition, &server.name, limit, world.is_healthy(*node)) {
                let name = &server.name;
                cx.fail(message!("role-kept", "{name} {@problem} after {limit}"));
            }
        }
    }
}
