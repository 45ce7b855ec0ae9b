//! Finds conditions that are always false (W0601) or always true (W0602), based only on the numbers
//! of nodes and replicas.

use report::diagnostic_code::ScenarioCode::{AlwaysMet, NeverTrue};

use super::LintContext;
use super::selector_bounds::Bounds;
use crate::expression::condition::{
    self, ComparisonOperator, Condition, NumericExpr, Predicate, StatedCondition,
};
use crate::expression::selector::{NodeState, Selector};
use crate::timeline::step::StepTime;

/// The value of a condition, as far as it is known before the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum StaticTruth {
    AlwaysFalse,
    AlwaysTrue,
    Unknown,
}

/// A condition's value as known before the run, and the comparisons that determine it. Each
/// comparison is given by its index in source order, together with a reason.
struct StaticResult {
    truth: StaticTruth,
    reasons: Vec<(usize, String)>,
}

const UNKNOWN: StaticResult = StaticResult { truth: StaticTruth::Unknown, reasons: Vec::new() };

/// How a condition is used.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ConditionUse {
    /// Expected to be true, at some time or always.
    Expected,
    /// Expected never to be true.
    ExpectedNever,
    /// The trigger of a step.
    Trigger,
}

pub(super) fn check(lint: &LintContext<'_>) {
    let expect = &lint.scenario.expect;
    let expected = expect.eventually.iter().chain(&expect.always).map(|(stated, _)| stated);
    for stated in expected.chain(&expect.finally) {
        warn_if_constant(stated, ConditionUse::Expected, lint);
    }
    for (stated, _) in &expect.never {
        warn_if_constant(stated, ConditionUse::ExpectedNever, lint);
    }
    for step in &lint.scenario.steps {
        if let StepTime::Condition { condition, .. } = &step.when {
            warn_if_constant(condition, ConditionUse::Trigger, lint);
        }
    }
}

fn warn_if_constant(stated: &StatedCondition, purpose: ConditionUse, lint: &LintContext<'_>) {
    use ConditionUse::{Expected, ExpectedNever, Trigger};
    use StaticTruth::{AlwaysFalse, AlwaysTrue, Unknown};

    let result = analyze(&stated.condition, &mut 0, lint);
    let (code, message) = match (result.truth, purpose) {
        (Unknown, _) | (AlwaysTrue, Trigger) => return,
        (AlwaysFalse, Expected) => {
            (NeverTrue, "this condition is never true, so every run will fail")
        }
        (AlwaysFalse, Trigger) => {
            (NeverTrue, "this condition is never true, so the step will never run")
        }
        (AlwaysTrue, ExpectedNever) => {
            (NeverTrue, "this condition is always true, so every run will fail")
        }
        (AlwaysTrue, Expected) => {
            (AlwaysMet, "this condition is always true, so the expectation checks nothing")
        }
        (AlwaysFalse, ExpectedNever) => {
            (AlwaysMet, "this condition is never true, so the expectation checks nothing")
        }
    };

    let spans = condition::comparison_spans(stated, &lint.scenario.source.text);
    let mut reasons = result.reasons.into_iter();
    let (first_span, why) = match reasons.next() {
        Some((index, why)) => (spans.get(index), why),
        None => (None, String::new()),
    };
    let mut report = lint.cx.warn(code, first_span.unwrap_or(&stated.text.span), message);
    if !why.is_empty() {
        report = report.label(why);
    }
    for (index, why) in reasons {
        report = report.also(spans.get(index).unwrap_or(&stated.text.span), why);
    }
}

/// `next` is the index of the next comparison in source order.
fn analyze(condition: &Condition, next: &mut usize, lint: &LintContext<'_>) -> StaticResult {
    let index = *next;
    let constant = match condition {
        Condition::Believed(inner) => return analyze(inner, next, lint),
        Condition::Not(inner) => {
            let inner = analyze(inner, next, lint);
            let truth = match inner.truth {
                StaticTruth::AlwaysFalse => StaticTruth::AlwaysTrue,
                StaticTruth::AlwaysTrue => StaticTruth::AlwaysFalse,
                StaticTruth::Unknown => StaticTruth::Unknown,
            };
            return StaticResult { truth, ..inner };
        }
        Condition::All(parts) => {
            let results = parts.iter().map(|part| analyze(part, next, lint)).collect();
            let result = combine(results, StaticTruth::AlwaysFalse, StaticTruth::AlwaysTrue);
            let is_known = result.truth != StaticTruth::Unknown;
            return if is_known { result } else { contradiction(parts, index).unwrap_or(result) };
        }
        Condition::Any(parts) => {
            let results = parts.iter().map(|part| analyze(part, next, lint)).collect();
            return combine(results, StaticTruth::AlwaysTrue, StaticTruth::AlwaysFalse);
        }
        Condition::Is { selector, negated, predicate } => {
            analyze_is(selector, *negated, predicate, lint)
                .map(|why| (StaticTruth::AlwaysFalse, why.to_string()))
        }
        Condition::Compare { left, operator, right } => compare(left, *operator, right, lint),
        Condition::Quorum(_)
        | Condition::TopicExists(_)
        | Condition::Done(_)
        | Condition::Migration(_) => None,
    };
    *next += 1;
    constant.map_or(UNKNOWN, |(truth, why)| StaticResult { truth, reasons: vec![(index, why)] })
}

/// Combines the operands of `and` or `or`. A single operand with the value `decisive` determines
/// the result; otherwise all operands must have the value `all`.
fn combine(parts: Vec<StaticResult>, decisive: StaticTruth, all: StaticTruth) -> StaticResult {
    if parts.iter().all(|part| part.truth == all) {
        return StaticResult {
            truth: all,
            reasons: parts.into_iter().flat_map(|part| part.reasons).collect(),
        };
    }
    let decides = parts.into_iter().find(|part| part.truth == decisive);
    decides.unwrap_or(UNKNOWN)
}

/// The number of comparisons in the condition.
fn comparison_count(condition: &Condition) -> usize {
    match condition {
        Condition::Not(inner) | Condition::Believed(inner) => comparison_count(inner),
        Condition::All(parts) | Condition::Any(parts) => parts.iter().map(comparison_count).sum(),
        _ => 1,
    }
}

/// Finds two parts that contradict each other: a condition and its negation, or disjoint ranges of
/// the same number.
fn contradiction(parts: &[Condition], first: usize) -> Option<StaticResult> {
    let mut place = first;
    let mut placed = Vec::new();
    for part in parts {
        placed.push((place, part));
        place += comparison_count(part);
    }
    for (index, (place, part)) in placed.iter().enumerate() {
        for (other_place, other) in &placed[index + 1..] {
            if are_opposed(part, other) {
                let because = vec![
                    (*place, "this comparison".into()),
                    (*other_place, "contradicts this one".into()),
                ];
                return Some(StaticResult { truth: StaticTruth::AlwaysFalse, reasons: because });
            }
        }
    }
    None
}

fn are_opposed(first: &Condition, second: &Condition) -> bool {
    match (first, second) {
        (Condition::Not(inner), _) => **inner == *second,
        (_, Condition::Not(inner)) => **inner == *first,
        (Condition::Is { selector, negated, predicate }, _) => {
            let (selector, predicate) = (selector.clone(), predicate.clone());
            *second == Condition::Is { selector, negated: !negated, predicate }
        }
        _ => {
            let Some((number, range)) = literal_range(first) else { return false };
            let Some((other, other_range)) = literal_range(second) else { return false };
            number == other && range.is_disjoint(other_range)
        }
    }
}

/// The range of numbers that satisfy a comparison with a literal.
fn literal_range(condition: &Condition) -> Option<(&NumericExpr, Bounds)> {
    let Condition::Compare { left, operator, right: NumericExpr::Literal(literal) } = condition
    else {
        return None;
    };
    let (min, max) = match operator {
        ComparisonOperator::Less => (0, literal.checked_sub(1)?),
        ComparisonOperator::AtMost => (0, *literal),
        ComparisonOperator::Equal => (*literal, *literal),
        ComparisonOperator::AtLeast => (*literal, u64::MAX),
        ComparisonOperator::More => (literal.checked_add(1)?, u64::MAX),
        ComparisonOperator::Unequal => return None,
    };
    Some((left, Bounds { min, max }))
}

/// The reason why the condition is always false, if that is known.
fn analyze_is(
    selector: &Selector,
    negated: bool,
    predicate: &Predicate,
    lint: &LintContext<'_>,
) -> Option<&'static str> {
    use NodeState::{Fenced, Following, Frozen, Leading, Looking, Registered, Standalone};

    let candidates = lint.candidates(selector);
    if candidates.is_empty() {
        return Some("this selects no node");
    }

    let can_be = |those: &[String]| candidates.iter().any(|node| those.contains(node));
    match predicate {
        _ if negated => None,
        Predicate::Role(Registered | Fenced | Frozen) if !can_be(&lint.names.brokers) => {
            Some("only brokers can be in this state")
        }
        Predicate::Role(Looking | Following | Leading | Standalone)
            if !can_be(&lint.names.servers) =>
        {
            Some(if lint.cluster.is_kraft() {
                "only controllers can be in this state"
            } else {
                "only ZooKeeper servers can be in this state"
            })
        }
        Predicate::OneOf(those) if lint.candidates(those).is_disjoint(&candidates) => {
            Some("no node can match both selectors")
        }
        _ => None,
    }
}

fn compare(
    left: &NumericExpr,
    operator: ComparisonOperator,
    right: &NumericExpr,
    lint: &LintContext<'_>,
) -> Option<(StaticTruth, String)> {
    let (is_always_true, is_never_true) = {
        let (left, right) = (bounds(left, lint), bounds(right, lint));
        let are_equal = left.min == left.max && left == right;
        match operator {
            ComparisonOperator::Less => (left.max < right.min, left.min >= right.max),
            ComparisonOperator::AtMost => (left.max <= right.min, left.min > right.max),
            ComparisonOperator::Equal => (are_equal, left.is_disjoint(right)),
            ComparisonOperator::Unequal => (left.is_disjoint(right), are_equal),
            ComparisonOperator::AtLeast => (left.min >= right.max, left.max < right.min),
            ComparisonOperator::More => (left.min > right.max, left.max <= right.min),
        }
    };

    let why =
        describe_bounds(left, lint).or_else(|| describe_bounds(right, lint)).unwrap_or_default();
    // Comparisons with a number that does not exist are false, so such a condition is never always
    // true.
    let exist = exists(left) && exists(right);
    if is_never_true {
        Some((StaticTruth::AlwaysFalse, why))
    } else if is_always_true && exist {
        Some((StaticTruth::AlwaysTrue, why))
    } else {
        None
    }
}

/// Returns `None` for a literal, which needs no explanation.
fn describe_bounds(number: &NumericExpr, lint: &LintContext<'_>) -> Option<String> {
    if matches!(number, NumericExpr::Literal(_)) {
        return None;
    }
    Some(match bounds(number, lint) {
        Bounds { min, max } if min == max => format!("the value is always {max}"),
        Bounds { min, max: u64::MAX } => format!("the value is at least {min}"),
        Bounds { min, max } => format!("the value is between {min} and {max}"),
    })
}

fn exists(number: &NumericExpr) -> bool {
    !matches!(
        number,
        NumericExpr::PartitionMetric { .. }
            | NumericExpr::GroupMetric(..)
            | NumericExpr::ControllerEpoch
            | NumericExpr::MetadataOffset { .. }
            | NumericExpr::NodeMetric { .. }
            | NumericExpr::Epoch { .. }
    )
}

/// The minimum and maximum value of a number.
fn bounds(number: &NumericExpr, lint: &LintContext<'_>) -> Bounds {
    match number {
        NumericExpr::Literal(literal) => Bounds { min: *literal, max: *literal },
        NumericExpr::Size(selector) => lint.size_range(selector),
        NumericExpr::Count(selector, _) => Bounds::up_to(lint.size_range(selector).max),
        NumericExpr::OfflinePartitions | NumericExpr::UnderReplicatedPartitions => {
            let counts = lint.names.topics.values().map(|count| u64::try_from((*count)?).ok());
            Bounds::up_to(counts.sum::<Option<u64>>().unwrap_or(u64::MAX))
        }
        _ => Bounds::up_to(u64::MAX),
    }
}
