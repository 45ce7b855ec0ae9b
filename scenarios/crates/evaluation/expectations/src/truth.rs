//! Evaluates a condition at one moment, in three-valued logic.

use scenario::cluster_query::ClusterQuery;
use scenario::condition::{ClientMetric, Condition, NumericExpr, Predicate};
use scenario::selector::{NodeState, Selector};

/// The state of a cluster at one moment, from two perspectives.
#[derive(Clone, Copy)]
pub struct ClusterState<'a> {
    /// What the metadata records, and which roles the nodes believe that they have.
    pub believed: &'a dyn ClusterQuery,
    /// The same without the outdated entries, such as a dead broker that is still in an ISR.
    pub actual: &'a dyn ClusterQuery,
}

/// The value of a condition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Truth<'c> {
    Known(bool),
    /// This number has no value.
    Missing(&'c NumericExpr),
    /// The condition asks whether these nodes have failed, and there are none.
    Empty(&'c Selector),
    /// This total may be higher than is known so far. A later value settles it.
    Unsettled(&'c NumericExpr),
    /// The result of this part depends on an outdated belief.
    Outdated(&'c Condition),
}

impl<'c> Truth<'c> {
    pub fn of(condition: &'c Condition, state: ClusterState<'_>) -> Self {
        match condition {
            Condition::Not(inner) => match Self::of(inner, state) {
                Self::Known(value) => Self::Known(!value),
                unknown => unknown,
            },
            Condition::All(parts) => Self::of_parts(parts, false, state),
            Condition::Any(parts) => Self::of_parts(parts, true, state),
            Condition::Believed(inner) => {
                Self::of(inner, ClusterState { actual: state.believed, ..state })
            }
            Condition::Compare { left, right, .. } => {
                Self::of_comparison(condition, left, right, state)
            }
            // Both "is down" and "is not" with any other role ask about a failure.
            Condition::Is { selector, negated, predicate: Predicate::Role(role) }
                if *negated != (*role == NodeState::Down)
                    && selector.resolve(state.believed).is_empty() =>
            {
                Self::Empty(selector)
            }
            Condition::Is { .. } => Self::of_both_perspectives(condition, state),
            Condition::Quorum(_)
            | Condition::TopicExists(_)
            | Condition::Done(_)
            | Condition::Migration(_) => Self::Known(condition.is_true(state.believed)),
        }
    }

    /// One part with the `decisive` value determines the result, even if others are unknown.
    fn of_parts(parts: &'c [Condition], decisive: bool, state: ClusterState<'_>) -> Self {
        let mut result = Self::Known(!decisive);
        for part in parts {
            match Self::of(part, state) {
                Self::Known(value) if value == decisive => return Self::Known(decisive),
                Self::Known(_) => {}
                // It must not hide a part that will never be settled.
                Self::Unsettled(_) if result.value().is_none() => {}
                unknown => result = unknown,
            }
        }
        result
    }

    fn of_comparison(
        condition: &'c Condition,
        left: &'c NumericExpr,
        right: &'c NumericExpr,
        state: ClusterState<'_>,
    ) -> Self {
        let ClusterState { believed, actual } = state;
        for (number, other) in [(left, right), (right, left)] {
            // Further losses cannot change the result once the count exceeds the other side.
            if let NumericExpr::Lost(topic) = number
                && actual.may_have_lost_records(topic)
                && number.value(actual) <= other.value(actual)
            {
                return Self::Unsettled(number);
            }
        }

        let Some(value) = condition.compare(actual) else {
            return Self::Missing(if left.value(actual).is_none() { left } else { right });
        };
        if (is_belief(left) || is_belief(right)) && condition.compare(believed) != Some(value) {
            return Self::Outdated(condition);
        }
        Self::Known(value)
    }

    fn of_both_perspectives(condition: &'c Condition, state: ClusterState<'_>) -> Self {
        let value = condition.is_true(state.believed);
        if value == condition.is_true(state.actual) {
            Self::Known(value)
        } else {
            Self::Outdated(condition)
        }
    }

    pub fn value(self) -> Option<bool> {
        match self {
            Self::Known(value) => Some(value),
            Self::Missing(_) | Self::Empty(_) | Self::Unsettled(_) | Self::Outdated(_) => None,
        }
    }

    /// The values that decide the condition, or the reason why it is unknown. It may be empty.
    pub fn details(self, condition: &Condition, state: ClusterState<'_>) -> String {
        match self {
            Self::Known(_) => condition.deciding_values(state.believed, state.actual).join(", "),
            Self::Missing(number) => format!("{number} has no value"),
            Self::Empty(selector) => format!("{selector} is nobody"),
            Self::Unsettled(number) => format!("{number} is unknown"),
            Self::Outdated(part) => format!(
                "`{part}` rests on a state that does not reflect a failure yet; if you mean that \
                 state, put the condition in `believed(…)`"
            ),
        }
    }
}

/// Whether a number counts entries that can be outdated.
fn is_belief(number: &NumericExpr) -> bool {
    matches!(
        number,
        NumericExpr::Size(_)
            | NumericExpr::Count(..)
            | NumericExpr::UnderReplicatedPartitions
            | NumericExpr::GroupMetric(..)
            | NumericExpr::ClientTotal(ClientMetric::Expirations, _)
    )
}
