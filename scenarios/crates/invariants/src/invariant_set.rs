//! Calls the checks of a run. A run has millions of events, so each check is only called for those
//! to which it has subscribed.

use std::cell::Cell;
use std::mem::{Discriminant, discriminant};

use broker::event::BrokerEvent;
use guarantees::{ClientId, KafkaModel, Subject};
use history::kafka::ObservedPartition;
use history::kafka::StateChange::{self, Appended, HighWatermarkMoved};
use history::{History, KafkaState, NodeEvent, WorldQuery};
use kafka_client::event::KafkaClientEvent;
use kafka_wire::id::BrokerId;
use machine::{Duration, Instant};
use report::failure_id::FailureReason;
use world::NodeId;

use crate::check::{
    Check, CheckContext, CheckDefinition, CheckFailure, CheckProgress, ClientEvent, ClientReply,
    PermissibleLoss, RaftReplicaEvent, ServerEvent, Subscription,
};
use crate::exemption::UsedExemption;
use crate::metadata_loss;
use crate::registry::ALL_CHECKS;
use crate::skip::Skip;
use crate::stability::{StabilityTracker, UnsettledPartitions};
use crate::suspension::{Suspension, SuspensionCause, SuspensionLog};
use crate::timers::{ConditionTimers, OpenCondition};

/// A check with the state that it has in one run.
struct RunningCheck {
    definition: &'static CheckDefinition,
    check: Box<dyn Check>,
}

/// How often [`Check::on_tick`] is called.
const TICK_INTERVAL: Duration = Duration::from_millis(500);

/// An answer to a read-back that violates a rule, unless its broker was only behind.
pub struct OutdatedAnswer {
    pub failure: CheckFailure,
    subject: Subject,
}

impl OutdatedAnswer {
    /// Whether both are about the same rule and subject.
    pub fn is_like(&self, other: &Self) -> bool {
        self.failure.check == other.failure.check && self.subject == other.subject
    }
}

/// All checks of a run, in the order in which they are called.
pub struct CheckSet {
    checks: Vec<RunningCheck>,
    /// One for each of `checks`.
    progress: Vec<CheckProgress>,
    on_server_event: CheckIndexSet,
    on_client_event: CheckIndexSet,
    on_raft_event: CheckIndexSet,
    /// The checks for each kind of change. Computed when that kind first occurs.
    on_change: Vec<(ChangeKind, CheckIndexSet)>,
    stability: StabilityTracker,
    model: KafkaModel,
    /// Of the last read-back: the brokers that have answered, and what they may not know yet.
    read_brokers: Vec<BrokerId>,
    outdated_answers: Vec<OutdatedAnswer>,
    unsettled: UnsettledPartitions,
    suspensions: SuspensionLog,
    used_exemptions: Vec<UsedExemption>,
    /// The checks that are no longer called once metadata is lost.
    need_metadata: CheckIndexSet,
    next_tick_at: Instant,
    /// How many replacements of the committed history the checks know of.
    replacements: u64,
    replaced_quorums: u64,
}

/// The variant of a change, and whether it is an append or a high watermark of a follower.
type ChangeKind = (Discriminant<StateChange>, bool);

/// Indices of checks, one bit for each.
#[derive(Clone, Copy, Debug, Default)]
struct CheckIndexSet([u64; ALL_CHECKS.len().div_ceil(64)]);

impl FromIterator<usize> for CheckIndexSet {
    fn from_iter<T: IntoIterator<Item = usize>>(indices: T) -> Self {
        let mut set = Self::default();
        for index in indices {
            set.0[index / 64] |= 1 << (index % 64);
        }
        set
    }
}

impl CheckIndexSet {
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
                visit(word * 64 + bits.trailing_zeros() as usize);
                bits &= bits - 1;
            }
        }
    }
}

impl CheckSet {
    /// The checks from outside get their findings from `model`.
    pub fn with_model(definitions: &'static [CheckDefinition], model: KafkaModel) -> Self {
        Self { model, ..Self::new(definitions) }
    }

    pub(crate) fn new(definitions: impl IntoIterator<Item = &'static CheckDefinition>) -> Self {
        let start = |definition: &'static CheckDefinition| RunningCheck {
            definition,
            check: (definition.new)(),
        };
        let checks: Vec<_> = definitions.into_iter().map(start).collect();
        let progress = checks.iter().map(|one| CheckProgress {
            description: &one.definition.description,
            is_evaluated: Cell::new(false),
            timers: ConditionTimers::default(),
            skips: Vec::new(),
        });
        Self {
            progress: progress.collect(),
            on_server_event: indices(&checks, |sees| {
                matches!(sees, Subscription::Servers | Subscription::ZooKeeper)
            }),
            on_client_event: indices(&checks, |sees| {
                matches!(sees, Subscription::Clients | Subscription::ZooKeeper)
            }),
            on_raft_event: indices(&checks, |sees| matches!(sees, Subscription::Raft)),
            need_metadata: (0..checks.len())
                .filter(|index| {
                    let causes = checks[*index].definition.description.suspended_by;
                    causes.contains(&SuspensionCause::LostMetadata)
                })
                .collect(),
            used_exemptions: Vec::new(),
            checks,
            on_change: Vec::new(),
            stability: StabilityTracker::default(),
            model: KafkaModel::default(),
            read_brokers: Vec::new(),
            outdated_answers: Vec::new(),
            unsettled: UnsettledPartitions::default(),
            suspensions: SuspensionLog::default(),
            next_tick_at: Instant::ZERO,
            replacements: 0,
            replaced_quorums: 0,
        }
    }

    #[inline]
    fn subscribers(&mut self, change: &StateChange) -> CheckIndexSet {
        let of_follower = matches!(
            change,
            Appended { as_leader: false, .. } | HighWatermarkMoved { as_leader: false, .. }
        );
        let kind = (discriminant(change), of_follower);
        if let Some((_, known)) = self.on_change.iter().rfind(|(known, _)| *known == kind) {
            return *known;
        }
        self.add_kind(kind, change)
    }

    #[cold]
    fn add_kind(&mut self, kind: ChangeKind, change: &StateChange) -> CheckIndexSet {
        let sees = |sees: &Subscription| matches!(sees, Subscription::Kafka(sees) if sees(change));
        let subscribers = indices(&self.checks, sees);
        self.on_change.push((kind, subscribers));
        subscribers
    }

    fn subscribers_of_all(&mut self, changes: &[StateChange]) -> CheckIndexSet {
        changes.iter().fold(CheckIndexSet::default(), |all, it| all.union(self.subscribers(it)))
    }

    /// Runs the checks for an event. The history already includes it.
    #[inline(always)]
    pub fn on_event(
        &mut self,
        node: NodeId,
        event: &NodeEvent,
        state: &History,
        world: &dyn WorldQuery,
    ) -> Vec<CheckFailure> {
        match (event, &state.kafka.changes[..]) {
            (NodeEvent::Broker(BrokerEvent::Raft(_)), _) => {
                self.on_any_event(node, event, state, world)
            }
            (NodeEvent::Broker(_) | NodeEvent::KafkaClient(_), []) => Vec::new(),
            // The usual event.
            (NodeEvent::Broker(_) | NodeEvent::KafkaClient(_), [change]) => {
                let wanted = self.subscribers(change);
                self.call(wanted, state, world, |check, cx| check.on_change(change, cx))
            }
            _ => self.on_any_event(node, event, state, world),
        }
    }

    #[inline(never)]
    fn on_any_event(
        &mut self,
        node: NodeId,
        event: &NodeEvent,
        state: &History,
        world: &dyn WorldQuery,
    ) -> Vec<CheckFailure> {
        if self.replacements != state.metadata_wipes.replacements() {
            self.replacements = state.metadata_wipes.replacements();
            for one in self.checks.iter_mut().filter(|it| metadata_loss::restarts(it.definition)) {
                one.check = (one.definition.new)();
            }
        }
        if let Some(migration) = &state.kafka.migration
            && self.replaced_quorums != migration.replaced_quorums
        {
            self.replaced_quorums = migration.replaced_quorums;
            for one in
                self.checks.iter_mut().filter(|it| metadata_loss::remembers_quorum(it.definition))
            {
                one.check = (one.definition.new)();
            }
        }
        let on_event = match event {
            NodeEvent::ZooKeeper(_) => self.on_server_event,
            NodeEvent::ZooKeeperClient(_) => self.on_client_event,
            NodeEvent::Broker(BrokerEvent::Raft(_)) => self.on_raft_event,
            _ if state.kafka.changes.is_empty() => return Vec::new(),
            _ => CheckIndexSet::default(),
        };
        let wanted = on_event.union(self.subscribers_of_all(&state.kafka.changes));
        let server = match event {
            NodeEvent::ZooKeeper(kind) => state.servers.get(&node).map(|server| (server, kind)),
            _ => None,
        };
        let client = match event {
            NodeEvent::ZooKeeperClient(kind) => Some(ClientEvent { node, kind }),
            _ => None,
        };
        if let Some((server, kind)) = server
            && state.kafka.changes.is_empty()
        {
            let event = ServerEvent { node, server, kind };
            return self.call(on_event, state, world, |check, cx| check.on_server_event(event, cx));
        }
        let raft = match (event, &state.raft.before, state.raft.replica(node)) {
            (NodeEvent::Broker(BrokerEvent::Raft(kind)), Some(before), Some(replica)) => {
                Some(RaftReplicaEvent { before, replica, kind })
            }
            _ => None,
        };
        if let Some(event) = raft
            && state.kafka.changes.is_empty()
        {
            return self.call(on_event, state, world, |check, cx| check.on_raft_event(event, cx));
        }
        let reply = client.and_then(|event| ClientReply::from_event(event, state));
        self.call(wanted, state, world, |check, cx| {
            if let Some((server, kind)) = server {
                check.on_server_event(ServerEvent { node, server, kind }, cx);
            }
            if let Some(event) = client {
                check.on_client_event(event, cx);
            }
            if let Some(event) = raft {
                check.on_raft_event(event, cx);
            }
            if let Some(reply) = &reply {
                check.on_reply(reply, cx);
            }
            for change in &cx.state.kafka.changes {
                cx.change = Some(change);
                check.on_change(change, cx);
            }
        })
    }

    /// A process of a Kafka client starts. It is going to use these topics.
    pub fn kafka_client_started<'a>(
        &mut self,
        node: NodeId,
        topics: impl Iterator<Item = &'a str>,
    ) {
        self.model.client_started(ClientId(node.0), topics);
    }

    /// Feeds the model, and runs the checks from outside for what it finds.
    #[inline]
    pub fn on_kafka_client_event(
        &mut self,
        node: NodeId,
        event: &KafkaClientEvent,
        state: &History,
        world: &dyn WorldQuery,
    ) -> Vec<CheckFailure> {
        if let KafkaClientEvent::ReadBack(contents) = event {
            self.read_brokers = contents.topics.keys().copied().collect();
            self.outdated_answers.clear();
            self.call(self.all(), state, world, |check, cx| check.on_read_back(contents, cx));
        }
        let mut failures = Vec::new();
        for finding in self.model.observe(state.now, ClientId(node.0), event) {
            for failure in self.call(self.all(), state, world, |it, cx| it.on_finding(&finding, cx))
            {
                if finding.may_be_outdated {
                    let subject = finding.subject.clone();
                    self.outdated_answers.push(OutdatedAnswer { failure, subject });
                } else {
                    failures.push(failure);
                }
            }
        }
        failures
    }

    pub fn take_outdated_answers(&mut self) -> Vec<OutdatedAnswer> {
        std::mem::take(&mut self.outdated_answers)
    }

    /// For how long the controller and all brokers that have answered the last read-back have been
    /// healthy and connected; `None` if one of them is not.
    pub fn read_brokers_stable_for(
        &mut self,
        state: &History,
        world: &dyn WorldQuery,
    ) -> Option<Duration> {
        self.stability.update(state, world);
        let brokers = self.read_brokers.iter().map(|id| state.kafka.node_of(*id));
        let nodes = brokers.chain([state.kafka.controller_node()]);
        nodes.map(|node| self.stability.stable_for(node?, state)).min().flatten()
    }

    #[inline]
    pub fn is_tick_due(&self, now: Instant) -> bool {
        now >= self.next_tick_at
    }

    /// Calls `Check::on_tick` if a tick is due.
    #[inline]
    pub fn on_time_advanced(
        &mut self,
        state: &History,
        world: &dyn WorldQuery,
    ) -> Vec<CheckFailure> {
        if !self.is_tick_due(state.now) {
            return Vec::new();
        }
        self.next_tick_at = state.now + TICK_INTERVAL;
        self.stability.update(state, world);
        self.unsettled.update(&state.kafka, world);
        self.suspensions.update(state, world);
        self.call(self.all(), state, world, |check, cx| {
            check.on_tick(cx);
            let has_ended = cx.timers().end_tick(state.now);
            cx.mark_evaluated_if(has_ended);
        })
    }

    /// Calls `Check::finish` at the end of the run.
    pub fn finish(&mut self, state: &History, world: &dyn WorldQuery) -> Vec<CheckFailure> {
        self.call(self.all(), state, world, |check, cx| check.finish(cx))
    }

    fn all(&self) -> CheckIndexSet {
        (0..self.checks.len()).collect()
    }

    /// Calls these checks and collects their violations.
    #[inline(always)]
    fn call(
        &mut self,
        wanted: CheckIndexSet,
        state: &History,
        world: &dyn WorldQuery,
        call: impl Fn(&mut dyn Check, &mut CheckContext<'_>),
    ) -> Vec<CheckFailure> {
        let wanted = if state.kafka.may_have_lost_metadata {
            wanted.without(self.need_metadata)
        } else {
            wanted
        };
        let stability = &self.stability;
        let unsettled = &self.unsettled;
        let mut cx = CheckContext {
            state,
            model: &self.model,
            world,
            stability,
            unsettled,
            failures: Vec::new(),
            index: 0,
            progress: &mut self.progress,
            change: None,
            used_exemptions: &mut self.used_exemptions,
        };
        let checks = &mut self.checks[..];
        wanted.for_each(|index| {
            cx.index = index;
            call(&mut *checks[index].check, &mut cx);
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

    /// The names of the invariants whose premise the run has met.
    pub fn evaluated(&self) -> impl Iterator<Item = &'static str> {
        self.progress.iter().filter(|it| it.is_evaluated.get()).map(|it| it.description.name)
    }

    /// The conditions whose time limits are undecided, each with the name of its invariant.
    pub fn open_conditions(&self) -> impl Iterator<Item = (&'static str, OpenCondition)> {
        self.progress.iter().flat_map(|progress| {
            progress.timers.open_conditions().map(|open| (progress.description.name, open))
        })
    }

    /// The subjects that were skipped, each with the name of its invariant.
    pub fn skips(&self) -> impl Iterator<Item = (&'static str, &Skip)> {
        let all = self.progress.iter();
        all.flat_map(|progress| progress.skips.iter().map(|skip| (progress.description.name, skip)))
    }

    /// The exemptions that have kept violations from being reported, in order.
    pub fn used_exemptions(&self) -> &[UsedExemption] {
        &self.used_exemptions
    }

    /// When checks did not apply, in order, each with the names of these checks.
    pub fn suspensions(&self) -> Vec<(Suspension, Vec<&'static str>)> {
        let with_checks = |suspension: Suspension| {
            let checks = self.checks.iter().map(|one| &one.definition.description);
            let checks = checks.filter(|check| check.suspended_by.contains(&suspension.cause));
            let names = checks.map(|check| check.name).collect();
            (suspension, names)
        };
        self.suspensions.all().into_iter().map(with_checks).collect()
    }

    /// Violations that Kafka's own rules allow, each with its cause.
    pub fn permissible_losses(&mut self) -> Vec<(CheckFailure, PermissibleLoss)> {
        let losses = self.checks.iter_mut().flat_map(|one| {
            let check = &one.definition.description;
            one.check.permissible_losses().into_iter().map(move |loss| {
                let reason = FailureReason::named(loss.cause.keyword());
                (CheckFailure::new(check, reason, loss.message.clone()), loss)
            })
        });
        losses.collect()
    }
}

fn indices(checks: &[RunningCheck], wanted: impl Fn(&Subscription) -> bool) -> CheckIndexSet {
    checks
        .iter()
        .enumerate()
        .filter(|(_, one)| wanted(&one.definition.subscription))
        .map(|(index, _)| index)
        .collect()
}
