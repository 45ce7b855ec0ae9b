//! Typed forms of step references, and of the common selectors and conditions.

use std::ops::Not;

use kafka_wire::id::TopicPartition;

use super::support::Errors;
use super::{ConditionArg, Nodes, Step};
use crate::expression::condition::{
    ClientMetric, ComparisonOperator, Condition, NumericExpr, PartitionMetric, Predicate,
};
use crate::expression::selector::{NodeState, QuorumName, Role, Selector};
use crate::syntax::time::TimePoint;

/// Refers to a step: either its id, or a [`Step`] that has one.
pub trait StepRef {
    /// The id of the step.
    ///
    /// # Panics
    /// If this is a [`Step`] without a [`Step::id`].
    #[track_caller]
    fn step_id(&self) -> &str;
}

impl StepRef for str {
    fn step_id(&self) -> &str {
        self
    }
}

impl StepRef for String {
    fn step_id(&self) -> &str {
        self
    }
}

impl<Kind> StepRef for Step<Kind> {
    fn step_id(&self) -> &str {
        self.id.as_deref().expect("cannot refer to a step without an id; add `.id(\"name\")` to it")
    }
}

/// The time at which a step fires: `time_of(&down) + secs(5)`.
#[track_caller]
pub fn time_of(step: &(impl StepRef + ?Sized)) -> TimePoint {
    TimePoint::of_step(step.step_id())
}

/// The nodes to which a step was applied when it last fired.
#[track_caller]
pub fn victims(step: &(impl StepRef + ?Sized)) -> Nodes {
    Selector::victims(step.step_id()).into()
}

/// True once a step has run, and its admin tool or rolling restart has succeeded.
#[track_caller]
pub fn done(step: &(impl StepRef + ?Sized)) -> ConditionArg {
    Condition::done(step.step_id()).into()
}

/// The leader of a partition.
pub fn leader(topic: &str, partition: i32) -> Nodes {
    Selector::leader(topic, partition).into()
}

/// The replicas of a partition, except its leader.
pub fn followers(topic: &str, partition: i32) -> Nodes {
    Selector::followers(TopicPartition::new(topic, partition)).into()
}

/// The in-sync replicas of a partition.
pub fn isr(topic: &str, partition: i32) -> Nodes {
    Selector::role(Role::Isr(TopicPartition::new(topic, partition))).into()
}

/// The active controller. In ZooKeeper mode, this is a broker.
pub fn controller() -> Nodes {
    Selector::role(Role::Controller).into()
}

/// The leader of the ZooKeeper servers or KRaft controllers, if it has a quorum (`zk.leader`).
pub fn quorum_leader() -> Nodes {
    Selector::role(Role::QuorumLeader).into()
}

/// The coordinator of a consumer group.
pub fn coordinator(group: &str) -> Nodes {
    Selector::role(Role::Coordinator(group.to_owned())).into()
}

/// All brokers.
pub fn brokers() -> Nodes {
    Selector::Brokers.into()
}

/// The broker with this `broker.id` or `node.id`.
pub fn broker(id: i32) -> Nodes {
    Selector::Broker(id).into()
}

/// All KRaft controllers, or the ZooKeeper servers of a cluster that has none.
pub fn controllers() -> Nodes {
    Selector::Controllers.into()
}

/// All ZooKeeper servers, or the KRaft controllers of a cluster that has none (`zk.servers`).
pub fn zookeepers() -> Nodes {
    Selector::Servers.into()
}

/// `count` of these nodes, chosen by the seed.
// The name `any` would conflict with proptest's prelude.
pub fn any_of(count: u64, nodes: impl Into<Nodes>) -> Nodes {
    Nodes(nodes.into().0.map(|nodes| nodes.any(count)))
}

impl Nodes {
    /// These nodes and the `others`.
    pub fn union(self, others: impl Into<Self>) -> Self {
        Self(combine(self.0, others.into().0, |these, others| Selector::union([these, others])))
    }

    /// These nodes, except the `others`.
    pub fn without(self, others: impl Into<Self>) -> Self {
        Self(combine(self.0, others.into().0, Selector::without))
    }

    /// The number of these nodes.
    pub fn size(&self) -> Number {
        Number(self.0.clone().map(NumericExpr::Size))
    }

    /// True if there is at least one such node, and all of them are running and not paused.
    pub fn is_up(&self) -> ConditionArg {
        ConditionArg(self.0.clone().map(|nodes| nodes.is(NodeState::Up).into()))
    }

    /// True if there is at least one such node, and none of them is up.
    pub fn is_down(&self) -> ConditionArg {
        ConditionArg(self.0.clone().map(|nodes| nodes.is(NodeState::Down).into()))
    }

    /// True if there is at least one such node, and all of them are among the `others`.
    pub fn is(&self, others: impl Into<Self>) -> ConditionArg {
        self.among(others.into(), false)
    }

    /// True if there is at least one such node, and none of them is among the `others`. In
    /// contrast, `!nodes.is(others)` is also true if there is no such node.
    pub fn is_not(&self, others: impl Into<Self>) -> ConditionArg {
        self.among(others.into(), true)
    }

    fn among(&self, others: Self, negated: bool) -> ConditionArg {
        ConditionArg(combine(self.0.clone(), others.0, |selector, others| {
            Condition::Is { selector, negated, predicate: Predicate::OneOf(others) }.into()
        }))
    }
}

/// A number that changes during a run. Compare it to get a condition: `acked("shop").above(100)`.
#[derive(Clone, Debug)]
#[must_use]
pub struct Number(Result<NumericExpr, Errors>);

/// The number of a client's records or ZooKeeper operations that were acknowledged.
pub fn acked(client: &str) -> Number {
    Number(Ok(NumericExpr::total(ClientMetric::Acked, [client])))
}

/// The number of records that a consumer has received.
pub fn consumed(client: &str) -> Number {
    Number(Ok(NumericExpr::total(ClientMetric::Consumed, [client])))
}

/// The number of acknowledged records in a topic that are missing from the current leaders.
pub fn lost(topic: &str) -> Number {
    Number(Ok(NumericExpr::Lost(topic.to_owned())))
}

/// The leader epoch of a partition.
pub fn leader_epoch(topic: &str, partition: i32) -> Number {
    Number(Ok(NumericExpr::PartitionMetric {
        metric: PartitionMetric::LeaderEpoch,
        partition: TopicPartition::new(topic, partition),
        seen_by: None,
    }))
}

impl Number {
    /// `self = value`
    pub fn equals(self, value: u64) -> ConditionArg {
        self.compared(ComparisonOperator::Equal, value)
    }

    /// `self > value`
    pub fn above(self, value: u64) -> ConditionArg {
        self.compared(ComparisonOperator::More, value)
    }

    /// `self >= value`
    pub fn at_least(self, value: u64) -> ConditionArg {
        self.compared(ComparisonOperator::AtLeast, value)
    }

    /// `self < value`
    pub fn below(self, value: u64) -> ConditionArg {
        self.compared(ComparisonOperator::Less, value)
    }

    /// `self <= value`
    pub fn at_most(self, value: u64) -> ConditionArg {
        self.compared(ComparisonOperator::AtMost, value)
    }

    fn compared(self, operator: ComparisonOperator, value: u64) -> ConditionArg {
        ConditionArg(self.0.map(|number| number.compared(operator, value).into()))
    }
}

/// True if the ZooKeeper servers or KRaft controllers have a leader with a quorum (`zk.quorum`).
pub fn has_quorum() -> ConditionArg {
    Condition::Quorum(QuorumName::Zk).into()
}

impl ConditionArg {
    /// True if both conditions are true.
    pub fn and(self, other: impl Into<Self>) -> Self {
        Self(combine(self.0, other.into().0, |a, b| a.condition.and(b.condition).into()))
    }

    /// True if at least one of the conditions is true.
    pub fn or(self, other: impl Into<Self>) -> Self {
        Self(combine(self.0, other.into().0, |a, b| a.condition.or(b.condition).into()))
    }
}

impl Not for ConditionArg {
    type Output = Self;

    fn not(self) -> Self {
        Self(self.0.map(|stated| stated.condition.negated().into()))
    }
}

/// Applies `operator` to two arguments, or returns the errors of both.
fn combine<T, R>(
    left: Result<T, Errors>,
    right: Result<T, Errors>,
    operator: impl FnOnce(T, T) -> R,
) -> Result<R, Errors> {
    match (left, right) {
        (Ok(left), Ok(right)) => Ok(operator(left, right)),
        (Err(left), Err(right)) => Err([left, right].concat()),
        (Err(errors), Ok(_)) | (Ok(_), Err(errors)) => Err(errors),
    }
}
