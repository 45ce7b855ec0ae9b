//! The interface of invariant checks: the methods they implement and the state they can read.

use std::cell::Cell;
use std::fmt::Display;
use std::sync::Arc;

use guarantees::{Finding, KafkaModel};
use history::kafka::StateChange;
use history::raft::RaftReplica;
use history::{CommittedState, History, ObservedZkClient, ObservedZkServer, WorldQuery};
use kafka_client::cluster_contents::ClusterContents;
use kraft::raft::RaftEvent;
use locales::{Message, message};
use machine::{Duration, Instant};
use report::failure_id::FailureReason;
use scenario::expect::LossCause;
use world::NodeId;
use zookeeper::event::{ClientCnxnEvent, Operation, OperationOutcome, QuorumPeerEvent};
use zookeeper::id::{SessionId, Zxid};

use crate::anomaly::Anomaly;
use crate::detection::{Detection, Subject};
use crate::exemption::{self, Exemption, UsedExemption};
use crate::skip::{Skip, SkipReason};
use crate::stability::{StabilityTracker, UnsettledPartitions};
use crate::suspension::SuspensionCause;
use crate::timers::{ConditionKey, ConditionTimers};

/// What reports and documents say about a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CheckDescription {
    /// `committed-record-lost`
    pub name: &'static str,
    /// The rule in one sentence.
    pub rule: &'static str,
    /// Why it matters, how to break it, and its limits. Paragraphs end with an empty line.
    pub explanation: &'static str,
    /// The faults that can explain a violation.
    pub exemptions: &'static [Exemption],
    /// When it is not evaluated.
    pub suspended_by: &'static [SuspensionCause],
}

impl CheckDescription {
    /// The paragraphs of the explanation, each as one line.
    pub fn paragraphs(&self) -> impl Iterator<Item = String> {
        let as_line = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
        self.explanation.split("\n\n").map(as_line)
    }
}

/// A check as `declare_check!` declares it.
pub struct CheckDefinition {
    pub description: CheckDescription,
    pub(crate) subscription: Subscription,
    pub(crate) new: fn() -> Box<dyn Check>,
}

/// The events for which a check is called. All checks get findings, ticks and the end.
pub(crate) enum Subscription {
    /// Events of ZooKeeper servers.
    Servers,
    /// Events of ZooKeeper clients, and replies to them.
    Clients,
    /// Events of ZooKeeper servers and clients, and replies to clients.
    ZooKeeper,
    /// Events of replicas of the metadata log.
    Raft,
    /// Changes for which the function returns `true`. It must only depend on their variant, and on
    /// whether a leader or a follower has made them.
    Kafka(fn(&StateChange) -> bool),
    /// No events.
    Ticks,
}

/// Declares a type as a check, with its name, its rule, its [`Subscription`], its [`Exemption`]s
/// and its [`SuspensionCause`]s. The documentation becomes the explanation that users read.
macro_rules! declare_check {
    (
        $(#[doc = $line:literal])+
        $check:ident {
            name: $name:literal,
            rule: $rule:literal,
            subscription: $subscription:ident $(($changes:pat $(,)?))?,
            $(exemptions: [$($exemption:ident),+],)?
            $(suspended_by: [$($cause:ident),+],)?
        }
    ) => {
        impl $check {
            $(#[doc = $line])+
            pub const DEFINITION: $crate::check::CheckDefinition = $crate::check::CheckDefinition {
                description: $crate::check::CheckDescription {
                    name: $name,
                    rule: $rule,
                    explanation: concat!($($line, "\n"),+),
                    exemptions: &[$($($crate::exemption::Exemption::$exemption),+)?],
                    suspended_by: &[$($($crate::suspension::SuspensionCause::$cause),+)?],
                },
                subscription: $crate::check::Subscription::$subscription $((|change| {
                    use ::history::kafka::StateChange::*;
                    matches!(change, $changes)
                }))?,
                new: || Box::new($check::default()),
            };
        }
    };
}
pub(crate) use declare_check;

/// An invariant together with the state it needs. Each method is called after the history was
/// updated. A check only implements the methods that it needs.
pub trait Check {
    fn on_server_event(&mut self, _event: ServerEvent<'_>, _cx: &mut CheckContext<'_>) {}

    fn on_client_event(&mut self, _event: ClientEvent<'_>, _cx: &mut CheckContext<'_>) {}

    /// A ZooKeeper client received a reply. Called after [`Self::on_client_event`].
    fn on_reply(&mut self, _reply: &ClientReply<'_>, _cx: &mut CheckContext<'_>) {}

    fn on_raft_event(&mut self, _event: RaftReplicaEvent<'_>, _cx: &mut CheckContext<'_>) {}

    fn on_change(&mut self, _change: &StateChange, _cx: &mut CheckContext<'_>) {}

    /// What a client has seen contradicts the model. Called for all checks.
    fn on_finding(&mut self, _finding: &Finding, _cx: &mut CheckContext<'_>) {}

    /// A client has read the cluster back, and the model has compared that. Called for all checks.
    fn on_read_back(&mut self, _contents: &ClusterContents, _cx: &mut CheckContext<'_>) {}

    /// Called twice per simulated second, for everything that must happen within a time limit.
    fn on_tick(&mut self, _cx: &mut CheckContext<'_>) {}

    /// Called at the end of the run.
    fn finish(&mut self, _cx: &mut CheckContext<'_>) {}

    /// Violations that Kafka's own rules allow. Called once after [`Self::finish`]. They fail the
    /// run unless the scenario allows this topic to lose records for this cause.
    fn permissible_losses(&mut self) -> Vec<PermissibleLoss> {
        Vec::new()
    }
}

/// A check that only needs the events of the KRaft quorum.
pub trait RaftCheck {
    /// What the replica has done wrong, as a predicate.
    fn violation(
        &mut self,
        event: RaftReplicaEvent<'_>,
        cx: &mut CheckContext<'_>,
    ) -> Option<Message>;
}

impl<T: RaftCheck> Check for T {
    fn on_raft_event(&mut self, event: RaftReplicaEvent<'_>, cx: &mut CheckContext<'_>) {
        let violation = self.violation(event, cx);
        cx.fail(
            violation
                .map(|what| message!("node-violation", "node {id} {@what}", id = event.replica.id)),
        );
    }
}

/// An event of a replica of the metadata log, with that replica before and after it.
#[derive(Clone, Copy)]
pub struct RaftReplicaEvent<'a> {
    pub before: &'a RaftReplica,
    pub replica: &'a RaftReplica,
    pub kind: &'a RaftEvent,
}

/// What a check can read, and where it reports violations.
pub struct CheckContext<'a> {
    pub state: &'a History,
    pub model: &'a KafkaModel,
    pub world: &'a dyn WorldQuery,
    pub stability: &'a StabilityTracker,
    pub unsettled: &'a UnsettledPartitions,
    pub(crate) failures: Vec<CheckFailure>,
    /// The index of the check that is being called.
    pub(crate) index: usize,
    pub(crate) progress: &'a mut [CheckProgress],
    /// The change that it is being called for, if the event has caused several.
    pub(crate) change: Option<&'a StateChange>,
    pub(crate) used_exemptions: &'a mut Vec<UsedExemption>,
}

/// What a run has shown about one invariant so far.
pub(crate) struct CheckProgress {
    pub description: &'static CheckDescription,
    pub is_evaluated: Cell<bool>,
    pub timers: ConditionTimers,
    pub skips: Vec<Skip>,
}

impl CheckContext<'_> {
    /// Records that the run has met the premise of the invariant, so that it could have been
    /// violated here. An invariant that never calls this is reported as not evaluated.
    #[inline]
    pub fn mark_evaluated(&self) {
        self.progress[self.index].is_evaluated.set(true);
    }

    #[inline]
    pub fn mark_evaluated_if(&self, is_premise_met: bool) {
        if is_premise_met {
            self.mark_evaluated();
        }
    }

    /// The time limits of the invariant. A condition that ends in time marks it as evaluated.
    pub(crate) fn timers(&mut self) -> &mut ConditionTimers {
        &mut self.progress[self.index].timers
    }

    /// See [`ConditionTimers::has_exceeded`].
    pub(crate) fn has_exceeded(
        &mut self,
        key: ConditionKey,
        subject: &dyn Display,
        limit: Duration,
        applies: bool,
    ) -> bool {
        let now = self.state.now;
        self.timers().has_exceeded(key, subject, limit, applies, now)
    }

    /// See [`ConditionTimers::pause`].
    pub(crate) fn pause(&mut self, key: ConditionKey, subject: &dyn Display) {
        let state = self.state;
        self.timers().pause(key, subject, state.kafka.limits.brief_fault_time(), state.now);
    }

    /// Whether one of these reasons applies to a suspected violation. The first that does is
    /// recorded, so that the report lists the subject as not evaluated.
    #[cold]
    pub(crate) fn skips(&mut self, subject: &dyn Display, reasons: &[(bool, SkipReason)]) -> bool {
        let Some(&(_, reason)) = reasons.iter().find(|(applies, _)| *applies) else { return false };
        let now = self.state.now;
        let subject = subject.to_string();
        let skips = &mut self.progress[self.index].skips;
        match skips.iter_mut().find(|skip| skip.reason == reason && skip.subject == subject) {
            Some(skip) => skip.last_at = now,
            None => skips.push(Skip { reason, subject, first_at: now, last_at: now }),
        }
        true
    }

    /// Reports a violation, if `message` is `Some`. Each call site is a separate
    /// [`FailureReason`], so report different ways to violate an invariant in different statements.
    #[inline]
    #[track_caller]
    pub fn fail(&mut self, message: impl Into<Option<Message>>) {
        if let Some(message) = message.into() {
            self.report(Detection::new(message));
        }
    }

    /// Reports a violation that a known behaviour of Kafka may explain.
    #[track_caller]
    pub fn fail_with(&mut self, anomaly: Anomaly, message: Message) {
        self.report(Detection::new(message).with(anomaly));
    }

    /// Reports a violation. Returns `false` if it is exempted.
    #[cold]
    pub(crate) fn report(&mut self, mut detection: Detection) -> bool {
        let kafka = &self.state.kafka;
        if detection.subjects.is_empty() {
            let named = detection.anomaly.as_ref().and_then(Anomaly::partition);
            let changed = || Subject::of_change(self.change.or(kafka.changes.first())?, kafka);
            detection.subjects.extend(named.map_or_else(changed, |it| Subject::named(it, kafka)));
        }
        let check = self.progress[self.index].description;
        if let Some((exemption, scope)) = exemption::find(check.exemptions, &detection, self.state)
        {
            let now = self.state.now;
            let used =
                UsedExemption { exemption, scope, check: check.name, first_at: now, last_at: now };
            exemption::record(self.used_exemptions, used);
            return false;
        }
        let Detection { message, location, anomaly, subjects, .. } = detection;
        let reason = FailureReason::detected_at(location);
        self.failures.push(CheckFailure { check, reason, message, anomaly, subjects });
        true
    }
}

/// A violated rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckFailure {
    pub check: &'static CheckDescription,
    pub reason: FailureReason,
    pub message: Message,
    /// `None` if no known behaviour leads to a violation of this kind.
    pub anomaly: Option<Anomaly>,
    pub subjects: Vec<Subject>,
}

impl CheckFailure {
    /// A failure that no known behaviour explains.
    pub fn new(check: &'static CheckDescription, reason: FailureReason, message: Message) -> Self {
        Self { check, reason, message, anomaly: None, subjects: Vec::new() }
    }
}

/// An event of a ZooKeeper server.
#[derive(Clone, Copy)]
pub struct ServerEvent<'a> {
    pub node: NodeId,
    pub server: &'a ObservedZkServer,
    pub kind: &'a QuorumPeerEvent,
}

/// An event of a ZooKeeper client.
#[derive(Clone, Copy)]
pub struct ClientEvent<'a> {
    pub node: NodeId,
    pub kind: &'a ClientCnxnEvent,
}

/// The last reply to a ZooKeeper client, from a server that is part of the simulation.
pub struct ClientReply<'a> {
    pub node: NodeId,
    pub client: &'a ObservedZkClient,
    pub session: SessionId,
    pub ensemble: usize,
    pub committed: &'a CommittedState,
    pub op: u64,
    pub operation: &'a Operation,
    pub zxid: Zxid,
    pub outcome: &'a OperationOutcome,
}

impl<'a> ClientReply<'a> {
    /// `None` for events that are not replies, including operations that were lost.
    pub fn from_event(event: ClientEvent<'a>, state: &'a History) -> Option<Self> {
        let ClientCnxnEvent::Completed { op_id, zxid, outcome } = event.kind else { return None };
        if matches!(outcome, OperationOutcome::ConnectionLoss | OperationOutcome::SessionExpired) {
            return None;
        }
        let client = state.clients.get(&event.node)?;
        let server = state.servers.get(&client.server_node?)?;
        let (completed, pending) = client.last_completed.as_ref()?;
        (completed == op_id).then(|| Self {
            node: event.node,
            client,
            session: client.session,
            ensemble: server.ensemble,
            committed: state.committed_state(server),
            op: *op_id,
            operation: &pending.operation,
            zxid: *zxid,
            outcome,
        })
    }

    /// Describes the client, its operation and the reply, for messages.
    pub fn describe(&self) -> String {
        let Self { client, op, operation, zxid, outcome, .. } = self;
        format!("{}: #{op} {operation} at {zxid}: {outcome}", client.name)
    }
}

/// Acknowledged records that were lost in a way that Kafka's rules allow.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PermissibleLoss {
    pub topic: Arc<str>,
    pub cause: LossCause,
    pub records: u64,
    pub first_detected_at: Instant,
    pub message: Message,
}
