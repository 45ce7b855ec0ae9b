//! Conditions, which are used in step triggers and in expectations.
//!
//! ```text
//! condition = all { "or" all }          all = not { "and" not }          not = [ "not" ] one
//! one       = zk.quorum | selector "is" [ "not" ] ( state | selector | "nobody" )
//!           | session(client) "is" [ "not" ] state
//!           | lock(client) "is" [ "not" ] "held" | topic(name) "exists"
//!           | done(step) | migration "is" phase | believed(condition)
//!           | number compared number | ( condition )
//! number    = 42 | zk.epoch [ as seen by server ] | selector.size | count( selector is state )
//!           | acked(client) | failed(client) | events(client) | expirations(client)
//!           | ( duplicated | reordered | commits | aborts | reprocessed )(client)
//!           | consumed(client) | assigned(client) | lost(topic) | controller-epoch
//!           | ( leader-epoch(partition) | high-watermark(partition) | log-end(partition) )
//!             [ as seen by broker ]
//!           | ( metadata.high-watermark | metadata.log-end ) [ as seen by node ]
//!           | offline-partitions | under-replicated-partitions | reassigning-partitions
//!           | ( sum | min | max )(KafkaMetric) [ as seen by nodes ]
//!           | zk-write-lag | zk-brokers | kraft-epoch
//!           | ( lag | generation | members | redelivered | skipped | rejected-commits )(group)
//! ```
//! `controller.quorum` and `controller.epoch` are aliases for `zk.quorum` and `zk.epoch`.
//!
//! `A is …` is true if A selects at least one node and the state applies to all of them. `A is not
//! …` is true if A selects at least one node and the state applies to none of them. `A is nobody`
//! is true if A selects no node. The counts of several clients are added up, and a topic name
//! selects all clients that use the topic. For Kafka clients, `acked`, `failed`, `consumed` and
//! `lost` count records. If a number does not exist, such as the high watermark of a partition
//! without a leader, a comparison with it is false in a trigger and unknown in an expectation.

use kafka_wire::id::TopicPartition;
use machine::{Metric, MetricSource};
use report::diagnostic_code::ScenarioCode::{self, InvalidCondition, UnknownRole, UnknownState};
use serde::{Deserialize, Serialize};
use zookeeper::client::SessionState;

use crate::expression::cluster_query::{
    ClusterQuery, GroupMetric, MigrationMetric, MigrationPhase, ProducerMetric,
};
use crate::expression::selector::{self, NameKind, NodeState, QuorumName, Selector};
use crate::syntax::file_context::{FileContext, Located, Span, is_in_file};
use crate::syntax::lexer::{Lexer, Parse, SyntaxError, is_word, parse_text};

/// A condition together with its text in the scenario.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatedCondition {
    pub text: Located<String>,
    pub condition: Condition,
}

impl From<Condition> for StatedCondition {
    fn from(condition: Condition) -> Self {
        Self { text: condition.to_string().into(), condition }
    }
}

/// A condition that is evaluated at a point in time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Condition {
    /// The ZooKeeper servers or KRaft controllers have a leader with a quorum.
    Quorum(QuorumName),
    Not(Box<Condition>),
    /// The condition is true of the metadata and the nodes' own roles, even if they are outdated.
    Believed(Box<Condition>),
    All(Vec<Condition>),
    Any(Vec<Condition>),
    Is {
        selector: Selector,
        negated: bool,
        predicate: Predicate,
    },
    TopicExists(String),
    /// The step with this id has run, and the tool that it invoked succeeded.
    Done(String),
    Migration(MigrationPhase),
    Compare {
        left: NumericExpr,
        operator: ComparisonOperator,
        right: NumericExpr,
    },
}

/// What can follow `is` in a condition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Predicate {
    Role(NodeState),
    OneOf(Selector),
    /// The client's session is in this state.
    Session(SessionState),
    /// The client holds its lock.
    HoldsLock,
}

/// A number that can be compared.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NumericExpr {
    Literal(u64),
    /// The epoch of the last established quorum leader, or the highest epoch of these servers.
    Epoch {
        quorum: QuorumName,
        seen_by: Option<Box<Selector>>,
    },
    /// The high watermark or log end offset of the metadata log: on the leader, or the highest
    /// among the `seen_by` nodes.
    MetadataOffset {
        is_log_end: bool,
        seen_by: Option<Box<Selector>>,
    },
    /// The number of selected nodes.
    Size(Selector),
    /// The number of selected nodes to which the predicate applies.
    Count(Selector, Predicate),
    /// The sum of a counter over these clients.
    ClientTotal(ClientMetric, Selector),
    /// The number of acknowledged records in this topic that are missing from the current leaders'
    /// logs.
    Lost(String),
    GroupMetric(GroupMetric, String),
    ControllerEpoch,
    Migration(MigrationMetric),
    /// A partition metric: on the leader, or the highest value among the `seen_by` brokers.
    PartitionMetric {
        metric: PartitionMetric,
        partition: TopicPartition,
        seen_by: Option<Box<Selector>>,
    },
    /// The number of partitions without a registered leader.
    OfflinePartitions,
    /// The number of partitions with fewer in-sync replicas than replicas.
    UnderReplicatedPartitions,
    /// The number of partitions with a reassignment in progress.
    ReassigningPartitions,
    /// One of Kafka's own metrics, aggregated over the running nodes that report it.
    NodeMetric {
        aggregation: Aggregation,
        metric: Metric,
        seen_by: Option<Box<Selector>>,
    },
}

/// How the values of several nodes are combined.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Aggregation {
    Sum,
    Min,
    Max,
}

impl Aggregation {
    pub(crate) const ALL: [(&str, Self); 3] =
        [("sum", Self::Sum), ("min", Self::Min), ("max", Self::Max)];
}

/// The metrics that a condition can use: Kafka's own, except three. Error counts need labels, the
/// metadata lag grows between the events at which conditions are evaluated, and the quorum's leader
/// can be negative, which numbers in conditions cannot.
pub fn condition_metrics() -> impl Iterator<Item = Metric> {
    Metric::ALL.iter().copied().filter(|metric| {
        matches!(metric.source(), MetricSource::MBean(_) | MetricSource::Attribute(_))
            && !matches!(
                metric,
                Metric::Errors | Metric::LastAppliedRecordLag | Metric::CurrentLeader
            )
    })
}

/// Per-client counters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ClientMetric {
    /// Successful operations.
    Acked,
    /// Failed operations.
    Failed,
    /// Watch events.
    Events,
    /// Expired sessions.
    Expirations,
    /// Consumed records.
    Consumed,
    /// Records that a retry appended again.
    Duplicated,
    /// Partitions assigned to the consumer.
    Assigned,
    Producer(ProducerMetric),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PartitionMetric {
    LeaderEpoch,
    HighWatermark,
    LogEndOffset,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ComparisonOperator {
    Less,
    AtMost,
    Equal,
    Unequal,
    AtLeast,
    More,
}

impl Condition {
    /// Whether the condition needs to know more about any of these nodes than whether it runs.
    pub fn needs_roles_of(&self, nodes: &[String]) -> bool {
        match self {
            Self::Not(inner) | Self::Believed(inner) => inner.needs_roles_of(nodes),
            Self::All(parts) | Self::Any(parts) => {
                parts.iter().any(|part| part.needs_roles_of(nodes))
            }
            Self::Is {
                selector: Selector::Nodes(_),
                predicate: Predicate::Role(NodeState::Up | NodeState::Down),
                ..
            } => false,
            _ => {
                let mut is_found = false;
                self.clone().visit_selectors(&mut |selector| is_found |= selector.may_match(nodes));
                is_found
            }
        }
    }

    /// `done(step)`
    pub fn done(step: &str) -> Self {
        Self::Done(step.to_owned())
    }

    /// `self and other`
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        let parts = [self, other].into_iter().flat_map(|part| match part {
            Self::All(parts) => parts,
            single => vec![single],
        });
        Self::All(parts.collect())
    }

    /// `self or other`
    #[must_use]
    pub fn or(self, other: Self) -> Self {
        Self::Any(vec![self, other])
    }

    /// `not self`
    #[must_use]
    pub fn negated(self) -> Self {
        match self {
            Self::Not(inner) => *inner,
            condition => Self::Not(Box::new(condition)),
        }
    }

    /// Whether the condition is currently true.
    ///
    /// # Panics
    /// If a selector contains patterns. They are resolved when the plan is made.
    pub fn is_true(&self, cluster: &dyn ClusterQuery) -> bool {
        match self {
            Self::Quorum(_) => cluster.has_quorum(),
            Self::Not(inner) => !inner.is_true(cluster),
            Self::Believed(inner) => inner.is_true(cluster),
            Self::All(parts) => parts.iter().all(|part| part.is_true(cluster)),
            Self::Any(parts) => parts.iter().any(|part| part.is_true(cluster)),
            Self::Is { selector, negated, predicate } => {
                let nodes = selector.resolve(cluster);
                !nodes.is_empty()
                    && nodes.iter().all(|node| predicate.is_true_of(node, cluster) != *negated)
            }
            Self::TopicExists(topic) => cluster.topic_exists(topic),
            Self::Done(step) => cluster.is_done(step),
            Self::Migration(phase) => cluster.migration_phase() == Some(*phase),
            Self::Compare { .. } => self.compare(cluster) == Some(true),
        }
    }

    /// The result of a comparison; `None` for other conditions, and if a number has no value.
    pub fn compare(&self, cluster: &dyn ClusterQuery) -> Option<bool> {
        let Self::Compare { left, operator, right } = self else { return None };
        let (left, right) = (left.value(cluster)?, right.value(cluster)?);
        Some(match operator {
            ComparisonOperator::Less => left < right,
            ComparisonOperator::AtMost => left <= right,
            ComparisonOperator::Equal => left == right,
            ComparisonOperator::Unequal => left != right,
            ComparisonOperator::AtLeast => left >= right,
            ComparisonOperator::More => left > right,
        })
    }

    /// Whether the condition, or one of its parts, is a lower bound on a growing total. Such a
    /// bound stays true during any outage.
    pub fn is_progress_bound(&self) -> bool {
        use ComparisonOperator::{AtLeast, AtMost, Less, More, Unequal};
        match self {
            Self::All(parts) | Self::Any(parts) => parts.iter().any(Self::is_progress_bound),
            Self::Compare {
                left: total,
                operator: AtLeast | More,
                right: NumericExpr::Literal(_),
            }
            | Self::Compare {
                left: NumericExpr::Literal(_),
                operator: AtMost | Less,
                right: total,
            }
            | Self::Compare { left: total, operator: Unequal, right: NumericExpr::Literal(0) } => {
                total.is_progress()
            }
            _ => false,
        }
    }

    /// The current values of the parts that make the condition true or false, for a message:
    /// `acked(p1) is 187`. Empty if they would only repeat the result.
    /// `offline-partitions` is read from `actual`.
    pub fn deciding_values(
        &self,
        cluster: &dyn ClusterQuery,
        actual: &dyn ClusterQuery,
    ) -> Vec<String> {
        match self {
            Self::Not(inner) => inner.deciding_values(cluster, actual),
            Self::Believed(inner) => inner.deciding_values(cluster, cluster),
            Self::All(parts) | Self::Any(parts) => {
                let result = self.is_true(actual);
                let mut values = Vec::new();
                for part in parts.iter().filter(|part| part.is_true(actual) == result) {
                    let of_part = part.deciding_values(cluster, actual);
                    if of_part.is_empty() {
                        values.push(format!("`{part}` is {result}"));
                    }
                    values.extend(of_part);
                }
                values
            }
            Self::Compare { left, right, .. } => {
                let mut values = Vec::new();
                for number in [left, right] {
                    let value = match number {
                        NumericExpr::Literal(_) => continue,
                        NumericExpr::OfflinePartitions => Some(actual.offline_partition_count()),
                        _ => number.value(cluster),
                    };
                    values.push(match value {
                        Some(value) => format!("{number} is {value}"),
                        None => format!("{number} has no value"),
                    });
                }
                values
            }
            Self::Is { selector, predicate, .. } => {
                let mut values = Vec::from_iter(describe_selection(selector, cluster));
                match predicate {
                    Predicate::OneOf(those) => values.extend(describe_selection(those, cluster)),
                    Predicate::Session(_) => {
                        for client in selector.resolve(cluster) {
                            let state = Predicate::Session(cluster.session_state(&client));
                            values.push(format!("session({client}) is {state}"));
                        }
                    }
                    Predicate::Role(_) | Predicate::HoldsLock => {}
                }
                values
            }
            Self::Migration(_) => Vec::from_iter(
                cluster.migration_phase().map(|phase| Self::Migration(phase).to_string()),
            ),
            Self::Quorum(_) | Self::TopicExists(_) | Self::Done(_) => Vec::new(),
        }
    }

    /// Calls `visit` with a mutable reference to every selector in the condition.
    pub fn visit_selectors(&mut self, visit: &mut dyn FnMut(&mut Selector)) {
        match self {
            Self::Quorum(_) | Self::TopicExists(_) | Self::Done(_) | Self::Migration(_) => {}
            Self::Not(inner) | Self::Believed(inner) => inner.visit_selectors(visit),
            Self::All(parts) | Self::Any(parts) => {
                for part in parts {
                    part.visit_selectors(visit);
                }
            }
            Self::Is { selector, predicate, .. } => {
                visit(selector);
                predicate.visit_selectors(visit);
            }
            Self::Compare { left, right, .. } => {
                left.visit_selectors(visit);
                right.visit_selectors(visit);
            }
        }
    }
}

/// Says which nodes a selector matches, unless the selector is just their names.
fn describe_selection(selector: &Selector, cluster: &dyn ClusterQuery) -> Option<String> {
    let nodes = selector.resolve(cluster);
    let nodes = if nodes.is_empty() { "nobody".into() } else { nodes.join(", ") };
    let text = selector.to_string();
    if text == nodes { None } else { Some(format!("{text} is {nodes}")) }
}

impl Selector {
    /// `self is state`
    pub fn is(self, state: NodeState) -> Condition {
        Condition::Is { selector: self, negated: false, predicate: Predicate::Role(state) }
    }
}

impl Predicate {
    fn is_true_of(&self, node: &str, cluster: &dyn ClusterQuery) -> bool {
        match self {
            Self::Role(role) => cluster.has_role(node, *role),
            Self::OneOf(those) => those.resolve(cluster).iter().any(|name| name == node),
            Self::Session(state) => cluster.session_state(node) == *state,
            Self::HoldsLock => cluster.holds_lock(node),
        }
    }

    fn visit_selectors(&mut self, visit: &mut dyn FnMut(&mut Selector)) {
        if let Self::OneOf(those) = self {
            visit(those);
        }
    }
}

impl NumericExpr {
    /// The sum of a counter over the clients with these names or patterns.
    pub fn total<N: Into<String>>(
        metric: ClientMetric,
        clients: impl IntoIterator<Item = N>,
    ) -> Self {
        let kind =
            if metric.needs_session() { NameKind::ClientWithSession } else { NameKind::Client };
        Self::ClientTotal(metric, clients_named(kind, clients))
    }

    /// `self = number`
    pub fn equals(self, number: u64) -> Condition {
        self.compared(ComparisonOperator::Equal, number)
    }

    /// `self > number`
    pub fn exceeds(self, number: u64) -> Condition {
        self.compared(ComparisonOperator::More, number)
    }

    /// `self operator number`
    pub fn compared(self, operator: ComparisonOperator, number: u64) -> Condition {
        Condition::Compare { left: self, operator, right: Self::Literal(number) }
    }

    fn is_progress(&self) -> bool {
        match self {
            Self::ClientTotal(metric, _) => *metric != ClientMetric::Assigned,
            Self::GroupMetric(metric, _) => {
                !matches!(metric, GroupMetric::Lag | GroupMetric::Members)
            }
            Self::PartitionMetric { seen_by, .. }
            | Self::Epoch { seen_by, .. }
            | Self::MetadataOffset { seen_by, .. } => seen_by.is_none(),
            Self::ControllerEpoch => true,
            _ => false,
        }
    }

    /// The current value; `None` if it does not exist.
    pub fn value(&self, cluster: &dyn ClusterQuery) -> Option<u64> {
        Some(match self {
            Self::Literal(number) => *number,
            Self::Epoch { seen_by: None, .. } => cluster.epoch(),
            Self::Epoch { seen_by: Some(observers), .. } => {
                let observers = observers.resolve(cluster);
                observers.iter().map(|server| cluster.epoch_seen_by(server)).max().unwrap_or(0)
            }
            Self::MetadataOffset { is_log_end, seen_by } => {
                let nodes = match seen_by {
                    Some(nodes) => nodes.resolve(cluster),
                    None => vec![cluster.leader()?],
                };
                let offsets = nodes.iter().filter_map(|node| cluster.metadata_offsets(node));
                offsets.map(|(committed, end)| if *is_log_end { end } else { committed }).max()?
            }
            Self::Size(selector) => selector.resolve(cluster).len() as u64,
            Self::Count(selector, predicate) => {
                let nodes = selector.resolve(cluster);
                nodes.iter().filter(|node| predicate.is_true_of(node, cluster)).count() as u64
            }
            Self::ClientTotal(metric, clients) => {
                let clients = clients.resolve(cluster);
                clients.iter().map(|client| metric.value(client, cluster)).sum()
            }
            Self::Lost(topic) => cluster.lost_records(topic),
            Self::GroupMetric(metric, group) => return cluster.group_metric(group, *metric),
            Self::Migration(metric) => return cluster.migration_metric(*metric),
            Self::ControllerEpoch => return cluster.controller_epoch(),
            Self::PartitionMetric { metric, partition, seen_by: None } => {
                return metric.value(partition, None, cluster);
            }
            Self::PartitionMetric { metric, partition, seen_by: Some(observers) } => {
                let observers = observers.resolve(cluster);
                observers
                    .iter()
                    .filter_map(|node| metric.value(partition, Some(node), cluster))
                    .max()?
            }
            Self::NodeMetric { aggregation, metric, seen_by } => {
                let nodes = seen_by.as_ref().map(|nodes| nodes.resolve(cluster));
                let values = cluster.metric_values(*metric, nodes.as_deref()).into_iter();
                let combine = match aggregation {
                    Aggregation::Sum => i64::saturating_add,
                    Aggregation::Min => i64::min,
                    Aggregation::Max => i64::max,
                };
                return values.reduce(combine)?.try_into().ok();
            }
            Self::OfflinePartitions => cluster.offline_partition_count(),
            Self::UnderReplicatedPartitions => cluster.under_replicated_partition_count(),
            Self::ReassigningPartitions => {
                let partitions = cluster.partitions();
                partitions.iter().filter_map(|partition| cluster.adding_replicas(partition)).count()
                    as u64
            }
        })
    }

    fn visit_selectors(&mut self, visit: &mut dyn FnMut(&mut Selector)) {
        match self {
            Self::Epoch { seen_by: Some(selector), .. }
            | Self::MetadataOffset { seen_by: Some(selector), .. }
            | Self::NodeMetric { seen_by: Some(selector), .. }
            | Self::PartitionMetric { seen_by: Some(selector), .. } => visit(selector),
            Self::Size(selector) | Self::ClientTotal(_, selector) => visit(selector),
            Self::Count(selector, predicate) => {
                visit(selector);
                predicate.visit_selectors(visit);
            }
            _ => {}
        }
    }
}

impl ClientMetric {
    pub(crate) const ALL: [(&str, Self); 11] = [
        ("acked", Self::Acked),
        ("failed", Self::Failed),
        ("events", Self::Events),
        ("expirations", Self::Expirations),
        ("consumed", Self::Consumed),
        ("duplicated", Self::Duplicated),
        ("assigned", Self::Assigned),
        ("reordered", Self::Producer(ProducerMetric::Reordered)),
        ("commits", Self::Producer(ProducerMetric::Commits)),
        ("aborts", Self::Producer(ProducerMetric::Aborts)),
        ("reprocessed", Self::Producer(ProducerMetric::Reprocessed)),
    ];

    fn value(self, client: &str, cluster: &dyn ClusterQuery) -> u64 {
        match self {
            Self::Acked => cluster.acked(client),
            Self::Failed => cluster.failed(client),
            Self::Events => cluster.watch_events(client),
            Self::Expirations => cluster.expirations(client),
            Self::Consumed => cluster.consumed_records(client),
            Self::Duplicated => cluster.duplicated_records(client),
            Self::Assigned => cluster.assigned_partitions(client),
            Self::Producer(metric) => cluster.producer_metric(client, metric),
        }
    }

    /// Whether only clients with a ZooKeeper session have this counter.
    fn needs_session(self) -> bool {
        matches!(self, Self::Events | Self::Expirations)
    }
}

impl PartitionMetric {
    pub(crate) const ALL: [(&str, Self); 3] = [
        ("leader-epoch", Self::LeaderEpoch),
        ("high-watermark", Self::HighWatermark),
        ("log-end", Self::LogEndOffset),
    ];

    fn value(
        self,
        partition: &TopicPartition,
        seen_by: Option<&str>,
        cluster: &dyn ClusterQuery,
    ) -> Option<u64> {
        match (self, seen_by) {
            (Self::LeaderEpoch, None) => cluster.leader_epoch(partition),
            (Self::LeaderEpoch, Some(node)) => cluster.leader_epoch_seen_by(partition, node),
            (Self::HighWatermark, None) => cluster.high_watermark(partition),
            (Self::HighWatermark, Some(node)) => cluster.high_watermark_seen_by(partition, node),
            (Self::LogEndOffset, None) => cluster.log_end_offset(partition),
            (Self::LogEndOffset, Some(node)) => cluster.log_end_offset_seen_by(partition, node),
        }
    }
}

/// The cluster-wide metrics, with their keywords.
pub(crate) const CLUSTER_NUMBERS: [(&str, NumericExpr); 4] = [
    ("controller-epoch", NumericExpr::ControllerEpoch),
    ("offline-partitions", NumericExpr::OfflinePartitions),
    ("under-replicated-partitions", NumericExpr::UnderReplicatedPartitions),
    ("reassigning-partitions", NumericExpr::ReassigningPartitions),
];

/// The error code for invalid conditions.
const CODE: ScenarioCode = InvalidCondition;

pub fn parse(text: Located<String>, cx: &FileContext) -> Option<StatedCondition> {
    let condition = parse_text(&text, cx, CODE, parse_or)?;
    Some(StatedCondition { text, condition })
}

/// The location of each comparison, in source order. Here, a comparison is any part of a condition
/// that is not built from other conditions with `and`, `or`, `not` or parentheses. `source` is the
/// text of the whole file.
pub fn comparison_spans(stated: &StatedCondition, source: &str) -> Vec<Span> {
    if !is_in_file(&stated.text.span) {
        return Vec::new();
    }
    // A condition does not keep these locations, so it is parsed again.
    let cx = FileContext::new("", source);
    let Ok(mut lexer) = Lexer::new(&stated.text, &cx) else { return Vec::new() };
    match parse_or(&mut lexer) {
        Ok(_) => lexer.comparisons,
        Err(SyntaxError) => Vec::new(),
    }
}

fn parse_or(lexer: &mut Lexer<'_>) -> Parse<Condition> {
    lexer.nested(|lexer| {
        let mut parts = vec![parse_and(lexer)?];
        while lexer.take_if("or") {
            parts.push(parse_and(lexer)?);
        }
        Ok(if parts.len() == 1 { parts.swap_remove(0) } else { Condition::Any(parts) })
    })
}

fn parse_and(lexer: &mut Lexer<'_>) -> Parse<Condition> {
    let mut parts = vec![parse_not(lexer)?];
    while lexer.take_if("and") {
        parts.push(parse_not(lexer)?);
    }
    Ok(if parts.len() == 1 { parts.swap_remove(0) } else { Condition::All(parts) })
}

fn parse_not(lexer: &mut Lexer<'_>) -> Parse<Condition> {
    let mut negated = false;
    while lexer.take_if("not") {
        negated = !negated;
    }
    let condition = parse_primary(lexer)?;
    Ok(if negated { Condition::Not(Box::new(condition)) } else { condition })
}

fn parse_primary(lexer: &mut Lexer<'_>) -> Parse<Condition> {
    if lexer.take_call("believed") {
        let inner = parse_or(lexer)?;
        lexer.expect(")", CODE)?;
        return Ok(Condition::Believed(Box::new(inner)));
    }
    // The token after the closing parenthesis shows whether the parentheses enclose a selector or a
    // condition.
    let is_selector = matches!(lexer.after_parenthesis(), "is" | ".size" | "-" | ",");
    if !is_selector && lexer.take_if("(") {
        let inner = parse_or(lexer)?;
        lexer.expect(")", CODE)?;
        return Ok(inner);
    }
    let first = lexer.position();
    let comparison = parse_comparison_or_state(lexer)?;
    let span = lexer.span_since(first);
    lexer.comparisons.push(span);
    Ok(comparison)
}

/// Reports a function at the start of a condition that is neither a metric nor a selector.
fn report_unknown_function(lexer: &mut Lexer<'_>) -> SyntaxError {
    let Ok(name) = lexer.take_word("a metric or a selector", CODE) else { return SyntaxError };
    let functions = (["lost", "count", "done", "topic", "session", "lock", "believed"].into_iter())
        .chain(ClientMetric::ALL.map(|(name, _)| name))
        .chain(GroupMetric::ALL.map(|(name, _)| name))
        .chain(PartitionMetric::ALL.map(|(name, _)| name))
        .chain(Aggregation::ALL.map(|(name, _)| name))
        .chain(selector::SELECTOR_FUNCTIONS);
    let message = format!("unknown metric or selector `{}(…)`", name.value);
    lexer.cx.error(UnknownRole, &name.span, message).suggest(&name, functions);
    SyntaxError
}

/// Parses a condition that contains no other conditions.
fn parse_comparison_or_state(lexer: &mut Lexer<'_>) -> Parse<Condition> {
    if lexer.take_call("done") {
        let step = lexer.take_word("a step id", CODE)?;
        lexer.cx.mention(&step, &step.span);
        lexer.expect(")", CODE)?;
        return Ok(Condition::Done(step.to_string()));
    }
    if lexer.take_keyword("migration") {
        lexer.expect("is", CODE)?;
        return parse_keyword(&MigrationPhase::ALL, "a migration phase", lexer)
            .map(Condition::Migration);
    }
    if let Some(quorum) = take_quorum_word("zk.quorum", "controller.quorum", lexer) {
        return Ok(Condition::Quorum(quorum));
    }
    if lexer.take_call("topic") {
        let topic = lexer.take_topic(CODE)?;
        lexer.expect("exists", CODE)?;
        return Ok(Condition::TopicExists(topic));
    }

    if let Some(left) = parse_number(lexer)? {
        return parse_comparison(left, lexer);
    }

    for word in ["session", "lock"] {
        if lexer.take_call(word) {
            let selector = clients_named(NameKind::ClientWithSession, parse_clients(lexer)?);
            let negated = parse_is(lexer)?;
            let predicate = if word == "lock" {
                parse_keyword(&[("held", Predicate::HoldsLock)], "`held`", lexer)?
            } else {
                let states =
                    SessionState::ALL.map(|(word, state)| (word, Predicate::Session(state)));
                parse_keyword(&states, "a session state", lexer)?
            };
            return Ok(Condition::Is { selector, negated, predicate });
        }
    }

    let is_call = is_word(lexer.peek()) && lexer.peek_second() == "(";
    if is_call && !selector::SELECTOR_FUNCTIONS.contains(&lexer.peek()) {
        return Err(report_unknown_function(lexer));
    }

    // All other conditions start with a selector.
    let selector = selector::parse_union(lexer)?;
    if lexer.take_if(".size") {
        return parse_comparison(NumericExpr::Size(selector), lexer);
    }

    let negated = parse_is(lexer)?;
    if lexer.take_if("nobody") {
        let operator = if negated { ComparisonOperator::More } else { ComparisonOperator::Equal };
        let left = NumericExpr::Size(selector);
        let right = NumericExpr::Literal(0);
        return Ok(Condition::Compare { left, operator, right });
    }
    Ok(Condition::Is { selector, negated, predicate: parse_predicate(lexer)? })
}

/// Consumes `zk_word` or `controller_word`, if one of them is next.
fn take_quorum_word(
    zk_word: &str,
    controller_word: &str,
    lexer: &mut Lexer<'_>,
) -> Option<QuorumName> {
    if lexer.take_if(zk_word) {
        return Some(QuorumName::Zk);
    }
    if lexer.take_keyword(controller_word) {
        return Some(QuorumName::Controller);
    }
    None
}

/// Parses `is` or `is not`. Returns `true` for `is not`.
fn parse_is(lexer: &mut Lexer<'_>) -> Parse<bool> {
    lexer.expect("is", CODE)?;
    Ok(lexer.take_if("not"))
}

fn parse_predicate(lexer: &mut Lexer<'_>) -> Parse<Predicate> {
    if let Some((word, state)) = NodeState::ALL.iter().find(|(word, _)| *word == lexer.peek()) {
        if state.is_only_on_kraft() {
            lexer.take_keyword(word)
        } else {
            lexer.take_if(word)
        };
        return Ok(Predicate::Role(*state));
    }
    selector::parse_union(lexer).map(Predicate::OneOf)
}

fn parse_keyword<T: Clone>(words: &[(&str, T)], what: &str, lexer: &mut Lexer<'_>) -> Parse<T> {
    let found = lexer.peek();
    if let Some((word, value)) = words.iter().find(|(word, _)| *word == found) {
        lexer.take_if(word);
        return Ok(value.clone());
    }
    if found.is_empty() {
        return Err(lexer.expected(what, CODE));
    }
    let message = format!("expected {what}, found `{found}`");
    let report = lexer.cx.error(UnknownState, &lexer.span_since(lexer.position()), message);
    report.suggest(found, words.iter().map(|(word, _)| *word));
    Err(SyntaxError)
}

/// Parses `w1, w2)`: the clients after an opening parenthesis.
fn parse_clients(lexer: &mut Lexer<'_>) -> Parse<Vec<String>> {
    let names = selector::parse_clients(lexer)?;
    lexer.expect(")", CODE)?;
    Ok(names)
}

fn clients_named<N: Into<String>>(kind: NameKind, names: impl IntoIterator<Item = N>) -> Selector {
    Selector::Union(names.into_iter().map(|name| Selector::Named(kind, name.into())).collect())
}

fn parse_comparison(left: NumericExpr, lexer: &mut Lexer<'_>) -> Parse<Condition> {
    let sign = lexer.peek();
    let operator = match sign {
        "<" => ComparisonOperator::Less,
        "<=" => ComparisonOperator::AtMost,
        "=" | "==" => ComparisonOperator::Equal,
        "!=" => ComparisonOperator::Unequal,
        ">=" => ComparisonOperator::AtLeast,
        ">" => ComparisonOperator::More,
        _ => return Err(lexer.expected("one of `<`, `<=`, `=`, `!=`, `>=`, `>`", CODE)),
    };
    lexer.take_if(sign);
    match parse_number(lexer)? {
        Some(right) => Ok(Condition::Compare { left, operator, right }),
        None => Err(lexer.expected("a number", CODE)),
    }
}

/// Parses a numeric expression, if one is next.
fn parse_number(lexer: &mut Lexer<'_>) -> Parse<Option<NumericExpr>> {
    let word = lexer.peek();
    // A node may be called `2`, as in `2 is up`.
    if let Ok(literal) = word.parse()
        && lexer.peek_second() != "is"
    {
        lexer.take_if(word);
        return Ok(Some(NumericExpr::Literal(literal)));
    }

    for (word, is_log_end) in [("metadata.high-watermark", false), ("metadata.log-end", true)] {
        if lexer.take_keyword(word) {
            let seen_by = selector::parse_seen_by(lexer)?;
            return Ok(Some(NumericExpr::MetadataOffset { is_log_end, seen_by }));
        }
    }
    if let Some(quorum) = take_quorum_word("zk.epoch", "controller.epoch", lexer) {
        let seen_by = selector::parse_seen_by(lexer)?;
        return Ok(Some(NumericExpr::Epoch { quorum, seen_by }));
    }
    if lexer.peek_second() == ".size" {
        let selector = selector::parse_union(lexer)?;
        lexer.expect(".size", CODE)?;
        return Ok(Some(NumericExpr::Size(selector)));
    }
    if let Some((word, number)) = CLUSTER_NUMBERS.into_iter().find(|(keyword, _)| *keyword == word)
    {
        lexer.take_if(word);
        return Ok(Some(number));
    }
    for (word, metric) in MigrationMetric::ALL {
        if lexer.take_keyword(word) {
            return Ok(Some(NumericExpr::Migration(metric)));
        }
    }

    if lexer.take_call("count") {
        let selector = selector::parse_union(lexer)?;
        lexer.expect("is", CODE)?;
        let predicate = parse_predicate(lexer)?;
        lexer.expect(")", CODE)?;
        return Ok(Some(NumericExpr::Count(selector, predicate)));
    }
    for (name, aggregation) in Aggregation::ALL {
        if lexer.take_call(name) {
            let metrics = Vec::from_iter(condition_metrics().map(|metric| (metric.name(), metric)));
            let metric = parse_keyword(&metrics, "a Kafka metric", lexer)?;
            lexer.expect(")", CODE)?;
            let seen_by = selector::parse_seen_by(lexer)?;
            return Ok(Some(NumericExpr::NodeMetric { aggregation, metric, seen_by }));
        }
    }

    if Metric::named(word).is_some()
        && ["<", "<=", "=", "==", "!=", ">=", ">"].contains(&lexer.peek_second())
    {
        let name = lexer.take_word("a metric", CODE)?;
        let message = format!("`{word}` has one value per node");
        let help = format!("write `sum({word})`, `min({word})` or `max({word})`");
        lexer.cx.error(CODE, &name.span, message).help(help);
        return Err(SyntaxError);
    }

    if lexer.take_call("lost") {
        return Ok(Some(NumericExpr::Lost(lexer.take_topic(CODE)?)));
    }
    for (name, metric) in GroupMetric::ALL {
        if lexer.take_call(name) {
            return Ok(Some(NumericExpr::GroupMetric(metric, lexer.take_group(CODE)?)));
        }
    }
    for (name, metric) in PartitionMetric::ALL {
        if lexer.take_call(name) {
            let (partition, seen_by) = selector::parse_partition_seen_by(lexer)?;
            return Ok(Some(NumericExpr::PartitionMetric { metric, partition, seen_by }));
        }
    }
    for (name, metric) in ClientMetric::ALL {
        if lexer.take_call(name) {
            return Ok(Some(NumericExpr::total(metric, parse_clients(lexer)?)));
        }
    }
    Ok(None)
}
