//! Dispatches events to invariants. A run has millions of events, so each invariant receives only
//! the events that it subscribes to.

use std::cell::Cell;
use std::mem::{Discriminant, discriminant};

use broker::event::BrokerEvent;
use guarantees::{ClientId, FindingSubject, KafkaModel};
use history::kafka::ObservedPartition;
use history::kafka::StateChange::{self, Appended, HighWatermarkMoved};
use history::{History, KafkaState, NodeEvent, RealEvent, WorldQuery};
use kafka_client::event::KafkaClientEvent;
use kafka_wire::id::BrokerId;
use machine::{Duration, Instant};
use report::failure_id::FailureReason;
use report::rule::Rule;
use world::NodeId;

use crate::exempt_period::ExemptPeriodLog;
use crate::exemption::Exemption;
use crate::exemption_reason::ExemptionReason;
use crate::invariant::{
    ClientEvent, ClientReply, Invariant, InvariantContext, InvariantDefinition, InvariantFailure,
    InvariantProgress, PermissibleLoss, RaftReplicaEvent, ServerEvent, Subscription,
};
use crate::metadata_loss;
use crate::registry::{ALL_INVARIANTS, JVM_INVARIANTS};
use crate::stability::{StabilityTracker, UnsettledPartitions};
use crate::timers::{ConditionTimers, OpenCondition};

/// An invariant and its state in the current run.
struct RunningInvariant {
    definition: &'static InvariantDefinition,
    invariant: Box<dyn Invariant>,
}

/// How often [`Invariant::on_tick`] is called.
const TICK_INTERVAL: Duration = Duration::from_millis(500);

/// A read-back response that either violates an invariant or came from a broker that was merely
/// lagging.
pub struct StaleResponse {
    pub failure: InvariantFailure,
    subject: FindingSubject,
}

impl StaleResponse {
    /// Returns `true` if both responses concern the same invariant and subject.
    pub fn is_like(&self, other: &Self) -> bool {
        self.failure.invariant == other.failure.invariant && self.subject == other.subject
    }
}

/// All invariants of a run, in evaluation order.
pub struct InvariantSet {
    invariants: Vec<RunningInvariant>,
    /// The evaluation status of each entry in `invariants`.
    progress: Vec<InvariantProgress>,
    on_server_event: InvariantIndexSet,
    on_client_event: InvariantIndexSet,
    on_raft_event: InvariantIndexSet,
    /// The subscribers for each kind of state change, computed when that kind first occurs.
    on_change: Vec<(ChangeKind, InvariantIndexSet)>,
    stability: StabilityTracker,
    model: KafkaModel,
    /// The brokers that responded to the last read-back. `stale_responses` holds their responses
    /// that may be stale.
    read_brokers: Vec<BrokerId>,
    stale_responses: Vec<StaleResponse>,
    unsettled: UnsettledPartitions,
    exempt_periods: ExemptPeriodLog,
    /// The invariants that are disabled once metadata is lost.
    need_metadata: InvariantIndexSet,
    next_tick_at: Instant,
    /// The number of times that the committed history was replaced, counting only replacements that
    /// have been handled.
    replacements: u64,
    replaced_quorums: u64,
}

/// What a [`Subscription::Kafka`] predicate may depend on.
#[derive(Clone, Copy, PartialEq, Eq)]
struct ChangeKind {
    variant: Discriminant<StateChange>,
    /// Whether the change is an append or a high watermark update on a follower.
    is_on_follower: bool,
}

const WORD_BITS: usize = u64::BITS as usize;

/// A bit set of invariant indices.
#[derive(Clone, Copy, Debug, Default)]
struct InvariantIndexSet([u64; (ALL_INVARIANTS.len() + JVM_INVARIANTS.len()).div_ceil(WORD_BITS)]);

impl FromIterator<usize> for InvariantIndexSet {
    fn from_iter<T: IntoIterator<Item = usize>>(indices: T) -> Self {
        let mut set = Self::default();
        for index in indices {
            set.0[index / WORD_BITS] |= 1 << (index % WORD_BITS);
        }
        set
    }
}

impl InvariantIndexSet {
    fn union(self, other: Self) -> Self {
        Self(std::array::from_fn(|word| self.0[word] | other.0[word]))
    }

    fn without(self, other: Self) -> Self {
        Self(std::array::from_fn(|word| self.0[word] & !other.0[word]))
    }

    /// Visits the indices in order.
    #[inline(always)]
    fn for_each(self, mut visit: impl FnMut(usize)) {
        for (word, mut bits) in self.0.into_iter().enumerate() {
            while bits != 0 {
                visit(word * WORD_BITS + bits.trailing_zeros() as usize);
                // Clear the lowest set bit.
                bits &= bits - 1;
            }
        }
    }
}

impl InvariantSet {
    /// Creates a set whose black-box invariants receive their findings from `model`.
    pub fn with_model(
        definitions: impl IntoIterator<Item = &'static InvariantDefinition>,
        model: KafkaModel,
    ) -> Self {
        Self { model, ..Self::new(definitions) }
    }

    pub(crate) fn new(definitions: impl IntoIterator<Item = &'static InvariantDefinition>) -> Self {
        let invariants: Vec<_> = definitions
            .into_iter()
            .map(|definition| RunningInvariant { definition, invariant: (definition.new)() })
            .collect();
        let progress = invariants.iter().map(|running| InvariantProgress {
            description: &running.definition.description,
            is_evaluated: Cell::new(false),
            timers: ConditionTimers::default(),
            skips: Vec::new(),
            exempted: Vec::new(),
        });

        Self {
            progress: progress.collect(),
            on_server_event: indices(&invariants, |subscription| {
                matches!(subscription, Subscription::Servers | Subscription::ZooKeeper)
            }),
            on_client_event: indices(&invariants, |subscription| {
                matches!(subscription, Subscription::Clients | Subscription::ZooKeeper)
            }),
            on_raft_event: indices(&invariants, |subscription| {
                matches!(subscription, Subscription::Raft)
            }),
            need_metadata: (0..invariants.len())
                .filter(|index| {
                    let causes = invariants[*index].definition.description.exempt_during;
                    causes.contains(&ExemptionReason::LostMetadata)
                })
                .collect(),
            invariants,
            on_change: Vec::new(),
            stability: StabilityTracker::default(),
            model: KafkaModel::default(),
            read_brokers: Vec::new(),
            stale_responses: Vec::new(),
            unsettled: UnsettledPartitions::default(),
            exempt_periods: ExemptPeriodLog::default(),
            next_tick_at: Instant::ZERO,
            replacements: 0,
            replaced_quorums: 0,
        }
    }

    #[inline]
    fn subscribers(&mut self, change: &StateChange) -> InvariantIndexSet {
        let is_on_follower = matches!(
            change,
            Appended { as_leader: false, .. } | HighWatermarkMoved { as_leader: false, .. }
        );
        let kind = ChangeKind { variant: discriminant(change), is_on_follower };
        if let Some((_, subscribers)) = self.on_change.iter().rfind(|(seen, _)| *seen == kind) {
            return *subscribers;
        }
        self.add_kind(kind, change)
    }

    #[cold]
    fn add_kind(&mut self, kind: ChangeKind, change: &StateChange) -> InvariantIndexSet {
        let subscribers = indices(&self.invariants, |subscription| match subscription {
            Subscription::Kafka(filter) => filter(change),
            _ => false,
        });
        self.on_change.push((kind, subscribers));
        subscribers
    }

    fn subscribers_of_all(&mut self, changes: &[StateChange]) -> InvariantIndexSet {
        changes
            .iter()
            .fold(InvariantIndexSet::default(), |all, change| all.union(self.subscribers(change)))
    }

    /// Evaluates the invariants for an event that has already been applied to the history.
    #[inline(always)]
    pub fn on_event(
        &mut self,
        node: NodeId,
        event: &NodeEvent,
        state: &History,
        world: &dyn WorldQuery,
    ) -> Vec<InvariantFailure> {
        match (event, &state.kafka.changes[..]) {
            (NodeEvent::Broker(BrokerEvent::Raft(_)), _) => {
                self.on_any_event(node, event, state, world)
            }
            (NodeEvent::Broker(_) | NodeEvent::KafkaClient(_), []) => Vec::new(),
            // Fast path: most events cause exactly one state change.
            (NodeEvent::Broker(_) | NodeEvent::KafkaClient(_), [change]) => {
                let wanted = self.subscribers(change);
                self.call(wanted, state, world, |invariant, cx| invariant.on_change(change, cx))
            }
            _ => self.on_any_event(node, event, state, world),
        }
    }

    /// Discards the state of the selected invariants after their history was replaced.
    fn reset_invariants(&mut self, is_selected: fn(&InvariantDefinition) -> bool) {
        for running in &mut self.invariants {
            if is_selected(running.definition) {
                running.invariant = (running.definition.new)();
            }
        }
    }

    #[inline]
    fn reset_if_history_replaced(&mut self, state: &History) {
        if self.replacements != state.metadata_wipes.replacements() {
            self.replacements = state.metadata_wipes.replacements();
            self.reset_invariants(metadata_loss::restarts);
        }
        if let Some(migration) = &state.kafka.migration
            && self.replaced_quorums != migration.replaced_quorums
        {
            self.replaced_quorums = migration.replaced_quorums;
            self.reset_invariants(metadata_loss::remembers_quorum);
        }
    }

    #[inline(never)]
    fn on_any_event(
        &mut self,
        node: NodeId,
        event: &NodeEvent,
        state: &History,
        world: &dyn WorldQuery,
    ) -> Vec<InvariantFailure> {
        self.reset_if_history_replaced(state);

        match event {
            NodeEvent::ZooKeeper(kind) => {
                let server = state.servers.get(&node);
                self.dispatch(self.on_server_event, state, world, |invariant, cx| {
                    if let Some(server) = server {
                        invariant.on_server_event(ServerEvent { node, server, kind }, cx);
                    }
                })
            }
            NodeEvent::ZooKeeperClient(kind) => {
                let event = ClientEvent { node, kind };
                let reply = ClientReply::from_event(event, state);
                self.dispatch(self.on_client_event, state, world, |invariant, cx| {
                    invariant.on_client_event(event, cx);
                    if let Some(reply) = &reply {
                        invariant.on_reply(reply, cx);
                    }
                })
            }
            NodeEvent::Broker(BrokerEvent::Raft(kind)) => {
                let states = state.raft.before.as_ref().zip(state.raft.replica(node));
                self.dispatch(self.on_raft_event, state, world, |invariant, cx| {
                    if let Some((before, replica)) = states {
                        invariant.on_raft_event(RaftReplicaEvent { before, replica, kind }, cx);
                    }
                })
            }
            NodeEvent::Real(RealEvent::Program(event)) => {
                self.model.observe_program(state.now, event);
                Vec::new()
            }
            NodeEvent::Real(RealEvent::Failed(failure)) => {
                self.call(self.all(), state, world, |invariant, cx| {
                    invariant.on_jvm_failure(failure, cx)
                })
            }
            _ if state.kafka.changes.is_empty() => Vec::new(),
            _ => self.dispatch(InvariantIndexSet::default(), state, world, |_, _| {}),
        }
    }

    /// Delivers an event, and then the state changes that it caused, to each invariant that
    /// subscribes to any of them.
    #[inline(always)]
    fn dispatch(
        &mut self,
        event_subscribers: InvariantIndexSet,
        state: &History,
        world: &dyn WorldQuery,
        deliver_event: impl Fn(&mut dyn Invariant, &mut InvariantContext<'_>),
    ) -> Vec<InvariantFailure> {
        if state.kafka.changes.is_empty() {
            return self.call(event_subscribers, state, world, deliver_event);
        }

        let wanted = event_subscribers.union(self.subscribers_of_all(&state.kafka.changes));
        self.call(wanted, state, world, |invariant, cx| {
            deliver_event(invariant, cx);
            for change in &cx.state.kafka.changes {
                cx.change = Some(change);
                invariant.on_change(change, cx);
            }
        })
    }

    /// Records that a Kafka client process started and will use these topics.
    pub fn kafka_client_started<'a>(
        &mut self,
        node: NodeId,
        topics: impl Iterator<Item = &'a str>,
    ) {
        self.model.client_started(ClientId(node.0), topics);
    }

    /// Feeds a client event to the black-box model, and passes the model's findings to the
    /// invariants.
    #[inline]
    pub fn on_kafka_client_event(
        &mut self,
        node: NodeId,
        event: &KafkaClientEvent,
        state: &History,
        world: &dyn WorldQuery,
    ) -> Vec<InvariantFailure> {
        let mut failures = Vec::new();
        match event {
            KafkaClientEvent::ReadBack(contents) => {
                self.read_brokers = contents.topics.keys().copied().collect();
                self.stale_responses.clear();
                failures = self.call(self.all(), state, world, |invariant, cx| {
                    invariant.on_read_back(contents, cx)
                });
            }
            KafkaClientEvent::JoinGroupSent { .. } => {
                self.note_shared_instance_id(node, &state.kafka)
            }
            _ => {}
        }

        for finding in self.model.observe(state.now, ClientId(node.0), event) {
            let violations = self
                .call(self.all(), state, world, |invariant, cx| invariant.on_finding(&finding, cx));
            for failure in violations {
                if finding.may_be_outdated {
                    let subject = finding.subject.clone();
                    self.stale_responses.push(StaleResponse { failure, subject });
                } else {
                    failures.push(failure);
                }
            }
        }
        failures
    }

    /// Running members with the same instance id may fence each other at any time.
    fn note_shared_instance_id(&mut self, node: NodeId, kafka: &KafkaState) {
        let Some(joining) = kafka.client_on(node) else { return };
        for other in &kafka.clients {
            if other.node != node && other.shares_instance_id(joining) && other.waits.is_running() {
                self.model.instance_id_shared(ClientId(node.0));
                self.model.instance_id_shared(ClientId(other.node.0));
            }
        }
    }

    pub fn take_stale_responses(&mut self) -> Vec<StaleResponse> {
        std::mem::take(&mut self.stale_responses)
    }

    /// Returns how long the controller and all brokers that responded to the last read-back have
    /// been healthy and connected, or `None` if any of them is not.
    pub fn read_brokers_stable_for(
        &mut self,
        state: &History,
        world: &dyn WorldQuery,
    ) -> Option<Duration> {
        self.stability.update(state, world);
        let brokers = self.read_brokers.iter().map(|id| state.kafka.node_of(*id));
        let nodes = brokers.chain([state.kafka.controller_node()]);
        // `None` is less than any duration, so one unavailable node makes the result `None`.
        nodes.map(|node| self.stability.stable_for(node?, state)).min().flatten()
    }

    #[inline]
    pub fn is_tick_due(&self, now: Instant) -> bool {
        now >= self.next_tick_at
    }

    /// Calls `Invariant::on_tick` if a tick is due.
    #[inline]
    pub fn on_time_advanced(
        &mut self,
        state: &History,
        world: &dyn WorldQuery,
    ) -> Vec<InvariantFailure> {
        if !self.is_tick_due(state.now) {
            return Vec::new();
        }

        self.next_tick_at = state.now + TICK_INTERVAL;
        self.stability.update(state, world);
        self.unsettled.update(&state.kafka, world);
        self.exempt_periods.update(state, world);

        self.call(self.all(), state, world, |invariant, cx| {
            invariant.on_tick(cx);
            let has_ended = cx.timers().end_tick(state.now);
            cx.mark_evaluated_if(has_ended);
        })
    }

    /// Calls `Invariant::finish` at the end of the run.
    pub fn finish(&mut self, state: &History, world: &dyn WorldQuery) -> Vec<InvariantFailure> {
        self.call(self.all(), state, world, |invariant, cx| invariant.finish(cx))
    }

    fn all(&self) -> InvariantIndexSet {
        (0..self.invariants.len()).collect()
    }

    /// Calls the selected invariants and collects their violations.
    #[inline(always)]
    fn call(
        &mut self,
        wanted: InvariantIndexSet,
        state: &History,
        world: &dyn WorldQuery,
        call: impl Fn(&mut dyn Invariant, &mut InvariantContext<'_>),
    ) -> Vec<InvariantFailure> {
        let wanted = if state.kafka.may_have_lost_metadata {
            wanted.without(self.need_metadata)
        } else {
            wanted
        };

        let stability = &self.stability;
        let unsettled = &self.unsettled;
        let mut cx = InvariantContext {
            state,
            model: &self.model,
            world,
            stability,
            unsettled,
            failures: Vec::new(),
            index: 0,
            progress: &mut self.progress,
            change: None,
        };

        let invariants = &mut self.invariants[..];
        wanted.for_each(|index| {
            cx.index = index;
            call(&mut *invariants[index].invariant, &mut cx);
        });
        cx.failures
    }

    /// The partitions that were not fully replicated under their preferred leader at the last tick.
    pub fn unsettled_partitions<'a>(
        &'a self,
        kafka: &'a KafkaState,
    ) -> impl Iterator<Item = (usize, &'a ObservedPartition)> {
        self.unsettled.iter(kafka)
    }

    pub fn contains(&self, rule: Rule) -> bool {
        self.progress.iter().any(|progress| progress.description.id == rule)
    }

    /// The invariants whose precondition the run has met.
    pub fn evaluated(&self) -> impl Iterator<Item = Rule> {
        self.progress
            .iter()
            .filter(|progress| progress.is_evaluated.get())
            .map(|progress| progress.description.id)
    }

    /// The conditions that have neither cleared nor exceeded their time limit, each with its
    /// invariant.
    pub fn open_conditions(&self) -> impl Iterator<Item = (Rule, OpenCondition)> {
        self.progress.iter().flat_map(|progress| {
            progress.timers.open_conditions().map(|open| (progress.description.id, open))
        })
    }

    /// The subjects that were skipped, each with its invariant.
    pub fn skips(&self) -> impl Iterator<Item = (Rule, &Exemption)> {
        self.progress
            .iter()
            .flat_map(|progress| progress.skips.iter().map(|skip| (progress.description.id, skip)))
    }

    /// The exemptions that suppressed violations, in order, each with its invariant.
    pub fn used_exemptions(&self) -> Vec<(Rule, &Exemption)> {
        let mut all = Vec::new();
        for progress in &self.progress {
            all.extend(
                progress.exempted.iter().map(|exemption| (progress.description.id, exemption)),
            );
        }
        all.sort_by_key(|(_, exemption)| exemption.from);
        all
    }

    /// The exempt periods in order, each with the invariants that it affects.
    pub fn exempt_periods(&self) -> Vec<(Exemption, Vec<Rule>)> {
        let mut periods = Vec::new();
        for exempt_period in self.exempt_periods.all() {
            let invariants = self
                .invariants
                .iter()
                .map(|running| &running.definition.description)
                .filter(|invariant| invariant.exempt_during.contains(&exempt_period.reason));
            let rules = invariants.map(|invariant| invariant.id).collect();
            periods.push((exempt_period, rules));
        }
        periods
    }

    /// The violations that Kafka's design permits, each with its cause.
    pub fn permissible_losses(&mut self) -> Vec<(InvariantFailure, PermissibleLoss)> {
        let mut losses = Vec::new();
        for running in &mut self.invariants {
            let invariant = &running.definition.description;
            for loss in running.invariant.permissible_losses() {
                let reason = FailureReason::named(loss.cause.keyword());
                losses.push((InvariantFailure::new(invariant, reason, loss.message.clone()), loss));
            }
        }
        losses
    }
}

fn indices(
    invariants: &[RunningInvariant],
    wanted: impl Fn(&Subscription) -> bool,
) -> InvariantIndexSet {
    invariants
        .iter()
        .enumerate()
        .filter(|(_, running)| wanted(&running.definition.subscription))
        .map(|(index, _)| index)
        .collect()
}
