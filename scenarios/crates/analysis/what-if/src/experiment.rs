//! Plans the runs for a what-if question: the topics and their clients, when nodes fail, and how
//! long the cluster is observed.

use std::fmt;

use broker::mechanism::Mechanisms;
use cluster::MIN_IN_SYNC;
use cluster::{Cluster, Topic};
use kafka_wire::topic_names::partition_for;
use machine::{Duration, SortedMap, SortedSet};
use scenario::selector::Selector;
use scenario::{ParsedSelector, ScenarioError};

use super::question::{FailureMode, Question};
use crate::error::WhatIfError;
use crate::matrix::DEFAULT_TOPIC;

/// The earliest time of the first failure. By then the brokers have started, and topics and clients
/// exist.
const FIRST_LOSS_AT: Duration = Duration::from_secs(20);
/// Replaces [`FIRST_LOSS_AT`] if some brokers never start, because the setup waits for them.
const LATE_FIRST_LOSS_AT: Duration = Duration::from_secs(50);
/// The window in which each seed picks the time of the first failure. It is longer than the tick,
/// heartbeat and fetch intervals, so the failure can occur in any phase of them.
pub(super) const LOSS_WINDOW: Duration = Duration::from_secs(10);
/// The maximum broker startup time. Only relevant if nodes return.
const START_TIME_MAX: Duration = Duration::from_secs(18);
/// The minimum and maximum default observation time.
const DEFAULT_OBSERVATION_MIN_SECONDS: u64 = 40;
const DEFAULT_OBSERVATION_MAX_SECONDS: u64 = 300;
/// The minimum time between two failures.
const GAP_MIN_SECONDS: u64 = 25;
/// How long to keep observing after a replica has left the ISR, and after a session has expired.
const AFTER_ISR_SHRINK_SECONDS: u64 = 15;
const AFTER_SESSION_EXPIRY_SECONDS: u64 = 20;
/// The minimum observation time. Clients need at least this much time to notice a failure.
const OBSERVATION_MIN: Duration = Duration::from_secs(5);
/// The delay between each failure and its admin command. It is also the margin between the
/// command's timeout and the end of the run.
pub(super) const ADMIN_DELAY: Duration = Duration::from_secs(1);
/// The time allowed for each node in a rolling restart. Without a controller, the controlled
/// shutdown alone takes 15 s.
const RESTART_TIME: Duration = Duration::from_secs(45);
/// The maximum partition count of an assumed topic. More partitions would not change the result.
const PARTITIONS_MAX: i32 = 12;
/// The time allowed for stopping the nodes that the input files show as down.
const STOP_TIME: Duration = Duration::from_secs(20);
/// The time allowed for clients to start, once the nodes that the input files show as down have
/// been stopped.
const CLIENT_START_TIME: Duration = Duration::from_secs(10);
/// The total produce rate across all topics and the minimum per topic, in records per second.
const TOTAL_RATE: usize = 50;
const TOPIC_RATE_MIN: usize = 3;

/// The seed-independent part of an experiment. Times are relative to the first failure.
#[derive(Clone, Debug)]
pub struct Experiment {
    /// Empty if the cluster has no brokers.
    pub topics: Vec<TestTopic>,
    /// The earliest time of the first failure, relative to the start of the run.
    pub first_loss_at: Duration,
    /// The planned failures. Never empty.
    pub losses: Vec<PlannedLoss>,

    pub returns_after: Option<Duration>,
    /// The id of the step that brings the nodes back.
    pub return_step: String,
    pub admin_steps: Vec<AdminStep>,
    /// How long to observe after the last event.
    pub observed_for: Duration,
    /// Whether the brokers' session and replica lag timeouts expire during the observation.
    pub outlasts_timeouts: bool,
    pub duration: Duration,
    /// The name of the ZooKeeper client that writes during the run; `None` in KRaft mode.
    pub session: Option<String>,
    /// The rate of each producer, in records per second.
    pub rate: usize,
    /// The nodes that are down before the first failure, and when they are stopped.
    pub down: Option<(Vec<String>, Duration)>,
    pub clients_start_at: Duration,
    pub coordinated: Vec<CoordinatedClient>,
}

/// A consumer group member or transactional producer whose coordinator is the leader of a chosen
/// partition of the internal topic.
#[derive(Clone, Debug)]
pub struct CoordinatedClient {
    /// The client name, which is also its group id or transactional id.
    pub name: String,
    pub is_transactional: bool,
    /// The topic that the client consumes from or produces to.
    pub topic: String,
    pub starts_at: Duration,
}

impl CoordinatedClient {
    /// Finds a name that hashes to `partition` of `partitions`.
    pub fn name_for(is_transactional: bool, partition: i32, partitions: i32) -> String {
        let prefix = if is_transactional { "transactions" } else { "group" };
        (1..)
            .map(|number| format!("{prefix}-{number}"))
            .find(|name| partition_for(name, partitions) == partition)
            .expect("some name hashes to every partition")
    }
}

/// A tested topic and the names of its clients. Client names never collide with node names.
#[derive(Clone, Debug)]
pub struct TestTopic {
    pub topic: Topic,
    /// Whether the topic is added by the scenario.
    pub is_added: bool,
    pub producer: String,
    /// The consumer, which starts from the earliest offset.
    pub consumer: String,
}

impl TestTopic {
    /// The replication factor and `min.insync.replicas`, which determine the topic's availability.
    pub fn replication(&self) -> (i16, Option<&String>) {
        (self.topic.replication_factor, self.topic.config.get(MIN_IN_SYNC))
    }
}

#[derive(Clone, Debug)]
pub enum LostNodes {
    /// A command-line argument and the selector parsed from it.
    Written(String, Box<ParsedSelector>),
    /// Explicit node names. The list may be empty.
    Named(Vec<String>),
}

impl LostNodes {
    /// Parses a selector. Errors refer to the command-line option `option`.
    fn parse(text: &str, option: &str) -> Result<Self, ScenarioError> {
        Ok(match text.trim() {
            "" => Self::Named(Vec::new()),
            text => Self::Written(text.to_owned(), ParsedSelector::parse(text, option)?.into()),
        })
    }

    /// Returns `None` if no node fails.
    pub fn selector(&self) -> Option<Selector> {
        match self {
            Self::Written(_, parsed) => Some(parsed.selector.clone()),
            Self::Named(names) if names.is_empty() => None,
            Self::Named(names) => Some(Selector::nodes(names)),
        }
    }

    /// The explicit node names. Empty for a user-supplied selector, which is resolved at run time.
    pub fn names(&self) -> &[String] {
        match self {
            Self::Written(..) => &[],
            Self::Named(names) => names,
        }
    }
}

impl fmt::Display for LostNodes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Written(text, _) => f.write_str(text),
            Self::Named(names) => f.write_str(&names.join(", ")),
        }
    }
}

#[derive(Clone, Debug)]
pub struct PlannedLoss {
    /// The id of the scenario step that injects the failure.
    pub id: String,
    pub nodes: LostNodes,
    pub after: Duration,
    /// In a rolling restart, the id of the step that starts the node again. The next node is
    /// stopped once this node has rejoined.
    pub restart_step: Option<String>,
    /// Whether the node is a broker. Only used in a rolling restart.
    pub is_broker: bool,
}

/// An admin command that creates a topic. One runs after each failure and retries until it succeeds
/// or times out.
#[derive(Clone, Debug)]
pub struct AdminStep {
    pub id: String,
    pub topic: String,
    pub after: Duration,
    pub timeout: Duration,
}

impl Experiment {
    /// Plans an experiment. `restarted` lists the nodes of a rolling restart, in order. `is_late`
    /// delays the first failure, for clusters in which some brokers never start.
    ///
    /// # Errors
    /// The question is invalid for this cluster.
    pub fn new(
        question: &Question,
        cluster: &Cluster,
        restarted: &[String],
        is_late: bool,
    ) -> Result<Self, WhatIfError> {
        if question.lose.iter().all(|selector| selector.trim().is_empty()) {
            return Err(WhatIfError::NoNodeSelected);
        }
        if cluster.is_kraft() && cluster.brokers.is_empty() {
            return Err(WhatIfError::OnlyControllers);
        }

        let mut topics = Vec::new();
        for (number, (topic, is_added)) in (1..).zip(choose_topics(question, cluster)?) {
            let producer = free_name(&numbered("producer", number), cluster);
            let consumer = free_name(&numbered("consumer", number), cluster);
            topics.push(TestTopic { topic, is_added, producer, consumer });
        }

        let (gap, needed) = observation_times(cluster);
        let longest = Duration::from_secs(DEFAULT_OBSERVATION_MAX_SECONDS);
        let observed_for = question.observe_for.unwrap_or(needed.min(longest));
        if observed_for < OBSERVATION_MIN {
            return Err(WhatIfError::ObservationTooShort { min: OBSERVATION_MIN });
        }

        let losses = match question.how {
            FailureMode::Restart => plan_restarts(restarted, cluster),
            _ => plan_losses(&question.lose, gap, cluster)?,
        };
        let last = losses.last().map_or(Duration::ZERO, |loss| loss.after);
        let returns_after = question.returns_after();
        if returns_after.is_some_and(|after| after <= last) {
            return Err(WhatIfError::ReturnTooEarly { last_failure: last });
        }

        let session = free_name("session", cluster);
        check_no_client_lost(&question.lose, &topics, &session)?;

        let end = match question.how {
            FailureMode::Restart => last + RESTART_TIME,
            _ => returns_after.unwrap_or(last),
        };
        let admin_steps = plan_admin_steps(&losses, end + observed_for, cluster);
        let return_step = free_name("back", cluster);

        let mut start = if is_late { LATE_FIRST_LOSS_AT } else { FIRST_LOSS_AT };
        if question.nodes_return() {
            start = start + START_TIME_MAX;
        }
        let mut down = None;
        let mut clients_start_at = Duration::ZERO;
        let absent = absent_nodes(cluster);
        if !absent.is_empty() {
            // Clients start after these nodes have stopped, so that they see only the new failure.
            down = Some((absent, start));
            clients_start_at = start + STOP_TIME;
            start = clients_start_at + CLIENT_START_TIME;
        }
        let first_loss_at = start + question.followers_behind.unwrap_or(Duration::ZERO);

        Ok(Self {
            rate: (TOTAL_RATE / topics.len().max(1)).max(TOPIC_RATE_MIN),
            down,
            clients_start_at,
            coordinated: Vec::new(),
            topics,
            first_loss_at,
            losses,

            returns_after,
            return_step,
            admin_steps,
            observed_for,
            outlasts_timeouts: observed_for >= needed,
            duration: first_loss_at + LOSS_WINDOW + end + observed_for,
            session: if cluster.is_kraft() { None } else { Some(session) },
        })
    }

    pub fn observe_longer(&mut self, by: Duration) {
        self.observed_for = self.observed_for + by;
        self.duration = self.duration + by;
    }

    /// The ids of the steps that reported times are relative to: the failures and the nodes'
    /// return.
    pub fn anchor_steps(&self) -> impl Iterator<Item = &str> {
        let losses = self.losses.iter().map(|loss| loss.id.as_str());
        losses.chain(self.returns_after.map(|_| self.return_step.as_str()))
    }

    /// Describes a client by its work, because its name means nothing to the user.
    pub fn describe_client(&self, name: &str) -> String {
        for TestTopic { topic, producer, consumer, .. } in &self.topics {
            if producer == name {
                return format!("writes to {}", topic.name);
            }
            if consumer == name {
                return format!("reads from {}", topic.name);
            }
        }
        let is_session = self.session.as_deref() == Some(name);
        if is_session { "ZooKeeper operations".to_owned() } else { name.to_owned() }
    }

    pub fn is_kraft(&self) -> bool {
        self.session.is_none()
    }

    /// Whether the experiment is a rolling restart.
    pub fn is_restart(&self) -> bool {
        self.losses[0].restart_step.is_some()
    }
}

/// One failure for each selector, `gap` apart.
fn plan_losses(
    selectors: &[String],
    gap: Duration,
    cluster: &Cluster,
) -> Result<Vec<PlannedLoss>, ScenarioError> {
    let mut losses = Vec::new();
    for (number, text) in (1..).zip(selectors) {
        losses.push(PlannedLoss {
            id: free_name(&numbered("lost", number), cluster),
            nodes: LostNodes::parse(text, if number == 1 { "--lose" } else { "--then" })?,
            after: gap.saturating_mul(number - 1),
            restart_step: None,
            is_broker: false,
        });
    }
    Ok(losses)
}

fn plan_restarts(nodes: &[String], cluster: &Cluster) -> Vec<PlannedLoss> {
    let mut losses = Vec::new();
    for (number, node) in (1..).zip(nodes) {
        losses.push(PlannedLoss {
            id: free_name(&numbered("stopped", number), cluster),
            nodes: LostNodes::Named(vec![node.clone()]),
            after: RESTART_TIME.saturating_mul(number - 1),
            restart_step: Some(free_name(&numbered("started", number), cluster)),
            is_broker: cluster.brokers.iter().any(|broker| broker.name == *node),
        });
    }
    losses
}

/// One admin command after each failure. All of them time out shortly before `until`.
fn plan_admin_steps(losses: &[PlannedLoss], until: Duration, cluster: &Cluster) -> Vec<AdminStep> {
    if cluster.brokers.is_empty() {
        return Vec::new();
    }
    let mut steps = Vec::new();
    for (number, loss) in (1..).zip(losses) {
        let after = loss.after + ADMIN_DELAY;
        steps.push(AdminStep {
            id: free_name(&numbered("admin", number), cluster),
            topic: numbered("rehearsal", number),
            after,
            timeout: until.saturating_sub(after + ADMIN_DELAY),
        });
    }
    steps
}

/// The nodes that are down, plus the brokers that have no in-sync replica.
pub fn absent_nodes(cluster: &Cluster) -> Vec<String> {
    let mut assigned = SortedSet::new();
    let mut in_sync = SortedSet::new();
    for topic in &cluster.topics {
        let states = cluster.state.partitions.get(topic.name.as_str());
        for (number, replicas) in &topic.assignment {
            let state = states.and_then(|states| states.get(number));
            assigned.extend(replicas.iter().copied());
            in_sync.extend(state.map_or(replicas, |state| &state.isr).iter().copied());
        }
    }

    let mut nodes = cluster.state.down.clone();
    // A voter may be up even if all its replicas lag.
    for broker in cluster.brokers.iter().filter(|broker| !broker.is_controller()) {
        if broker.id().is_some_and(|id| assigned.contains(&id) && !in_sync.contains(&id)) {
            nodes.insert(broker.name.clone());
        }
    }
    nodes.into_iter().collect()
}

/// Whether the state in the input files can be reproduced by stopping some nodes of a healthy
/// cluster.
pub fn is_state_reproducible(cluster: &Cluster) -> bool {
    let absent = absent_nodes(cluster);
    let absent: Vec<i32> = cluster
        .brokers
        .iter()
        .filter(|broker| absent.contains(&broker.name))
        .filter_map(|broker| broker.id())
        .collect();

    for topic in &cluster.topics {
        // Replica counts differ within a topic only during a reassignment.
        let sizes: SortedSet<usize> = topic.assignment.values().map(Vec::len).collect();
        if sizes.len() > 1 {
            return false;
        }

        let Some(states) = cluster.state.partitions.get(topic.name.as_str()) else { continue };
        for (number, state) in states {
            // Stopping nodes makes the first running replica the leader, and leaves all running
            // replicas in sync.
            let mut running = topic.assignment[number].iter().filter(|id| !absent.contains(id));
            if running.clone().next().copied() != state.leader
                || running.any(|id| !state.isr.contains(id))
            {
                return false;
            }
        }
    }
    true
}

/// Rejects selectors that name a client, because the clients are needed to measure the impact.
fn check_no_client_lost(
    lose: &[String],
    topics: &[TestTopic],
    session: &String,
) -> Result<(), WhatIfError> {
    for word in lose.iter().flat_map(|selector| selector.split(is_name_separator)) {
        let is_client = word == "clients"
            || word == session
            || topics.iter().any(|topic| topic.producer == word || topic.consumer == word);
        if is_client {
            return Err(WhatIfError::ClientSelected { client: word.to_owned() });
        }
    }
    Ok(())
}

fn is_name_separator(letter: char) -> bool {
    !letter.is_ascii_alphanumeric() && !"-_.".contains(letter)
}

fn numbered(name: &str, number: u64) -> String {
    if number == 1 { name.to_owned() } else { format!("{name}-{number}") }
}

/// Returns a name based on `name` that no node, host or topic uses.
pub fn free_name(name: &str, cluster: &Cluster) -> String {
    let is_taken = cluster.zookeepers.iter().any(|server| server.name == name)
        || cluster.kafka_nodes().any(|node| node.name == name)
        || cluster.hosts.iter().any(|host| host.name == name)
        || cluster.topics.iter().any(|topic| topic.name == name);
    if is_taken { free_name(&format!("the-{name}"), cluster) } else { name.to_owned() }
}

/// The time between two failures, and the observation time. Both are long enough for sessions to
/// expire and for unresponsive replicas to leave the ISR, given the settings of the brokers that
/// start.
fn observation_times(cluster: &Cluster) -> (Duration, Duration) {
    let mut session_seconds = 0;
    let mut lag_seconds = 0;
    for node in cluster.kafka_nodes().filter(|node| node.startup_failure.is_none()) {
        let Ok((config, _)) = node.config(Mechanisms::of(node.release)) else { continue };
        let session = match config.roles {
            Some(_) => config.broker_session_timeout + config.quorum.fetch_timeout,
            None => config.zookeeper_session_timeout,
        };
        session_seconds = session_seconds.max(session.as_millis() / 1_000);
        lag_seconds = lag_seconds.max(config.replica_lag_max.as_millis() / 1_000);
    }

    // Timeouts are checked only periodically, so allow half as much again.
    let session_expiry = session_seconds + session_seconds / 2;
    let isr_shrink = lag_seconds + lag_seconds / 2;
    // Both times appear in the answer, so they are rounded up to round numbers.
    let gap =
        session_expiry.next_multiple_of(5).clamp(GAP_MIN_SECONDS, DEFAULT_OBSERVATION_MAX_SECONDS);
    let observed = (isr_shrink + AFTER_ISR_SHRINK_SECONDS)
        .max(session_expiry + AFTER_SESSION_EXPIRY_SECONDS)
        .max(DEFAULT_OBSERVATION_MIN_SECONDS);
    (Duration::from_secs(gap), Duration::from_secs(observed.next_multiple_of(10)))
}

/// Chooses the topics to test: the requested topic, the cluster's topics, or an assumed topic. The
/// flag is true for a topic that the scenario has to create.
pub fn choose_topics(
    question: &Question,
    cluster: &Cluster,
) -> Result<Vec<(Topic, bool)>, WhatIfError> {
    let existing: Vec<_> = cluster.user_topics().map(|topic| (topic.clone(), false)).collect();
    let spec = match &question.topic {
        None if cluster.brokers.is_empty() => return Ok(Vec::new()),
        Some(spec) if cluster.brokers.is_empty() => {
            return Err(WhatIfError::NoBrokerForTopic { topic: spec.name.to_string() });
        }
        None if !existing.is_empty() => return Ok(existing),
        None => {
            // The documented examples, such as `leader(orders-0)`, also work without `--topic`.
            let names_orders = question.lose.iter().any(|selector| selector.contains("(orders-"));
            let name = if names_orders { "orders" } else { DEFAULT_TOPIC };
            name.parse().expect("the topic name is valid")
        }
        Some(spec) => spec.clone(),
    };

    match cluster.topics.iter().find(|topic| topic.name == spec.name) {
        Some(topic) if spec.partitions.is_none() => return Ok(vec![(topic.clone(), false)]),
        Some(_) => {
            return Err(WhatIfError::TopicExists { topic: spec.name.to_string() });
        }
        None => {}
    }

    // Use the cluster's defaults: `default.replication.factor` and `num.partitions`.
    let config = cluster
        .brokers
        .iter()
        .map(|broker| broker.config(Mechanisms::of(broker.release)))
        .find_map(Result::ok)
        .map(|(config, _)| config);
    let default_partitions = config.map_or(1, |config| config.num_partitions);
    let replication_factor =
        spec.replication_factor.unwrap_or_else(|| cluster.default_replication_factor());

    // Replica placement is random. Unless the question selects nodes by partition, every broker
    // needs a replica, or its failure could look harmless.
    let brokers = cluster.brokers.len() as i32;
    let of_partition = format!("({}-", spec.name);
    let follows_partition = question.lose.iter().any(|selector| selector.contains(&of_partition));
    let partitions = if follows_partition || i32::from(replication_factor) >= brokers {
        default_partitions
    } else {
        default_partitions.max(brokers)
    };

    let mut config = SortedMap::new();
    if let Some(min) = spec.min_in_sync {
        config.insert(MIN_IN_SYNC.to_owned(), min.to_string());
    }
    let topic = Topic {
        name: spec.name,
        partitions: spec.partitions.unwrap_or(partitions.min(PARTITIONS_MAX)),
        replication_factor,
        assignment: SortedMap::new(),
        sizes: SortedMap::new(),
        config,
    };
    Ok(vec![(topic, true)])
}
