//! Plans the runs for a what-if question: the topics and their clients, when nodes fail, and how
//! long the cluster is observed.

use std::fmt;

use broker::config::KafkaConfig;
use broker::mechanism::Mechanisms;
use cluster::MIN_IN_SYNC;
use cluster::{Broker, Cluster, Topic};
use kafka_wire::topic_names::partition_for;
use machine::{Duration, SortedMap, SortedSet};
use scenario::selector::Selector;
use scenario::{ParsedSelector, ScenarioError};

use super::question::{FailureMode, Question};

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
const OBSERVATION_SECONDS: (u64, u64) = (40, 300);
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
const RATES: (usize, usize) = (50, 3);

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
        let mut names = (1..).map(|number| format!("{prefix}-{number}"));
        names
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
    Written(String, ParsedSelector),
    /// Explicit node names. The list may be empty.
    Named(Vec<String>),
}

impl LostNodes {
    /// Parses a selector. Errors refer to the command-line option `option`.
    fn parse(text: &str, option: &str) -> Result<Self, ScenarioError> {
        Ok(match text.trim() {
            "" => Self::Named(Vec::new()),
            text => Self::Written(text.to_owned(), ParsedSelector::parse(text, option)?),
        })
    }

    /// Returns `None` if no node fails.
    pub fn selector(&self) -> Option<Selector> {
        match self {
            Self::Written(_, parsed) => Some(parsed.selector.clone()),
            Self::Named(names) => (!names.is_empty()).then(|| Selector::nodes(names)),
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
    ) -> Result<Self, ScenarioError> {
        if question.lose.iter().all(|selector| selector.trim().is_empty()) {
            let help =
                "name nodes, as in --lose \"kafka-2, kafka-3\" or --lose \"leader(orders-0)\"";
            return Err(ScenarioError::new("", "no node was selected to fail", help));
        }
        if cluster.is_kraft() && cluster.brokers.is_empty() {
            let message =
                "the cluster has only controllers, so there is no client impact to measure";
            return Err(ScenarioError::new("", message, "pass the broker files as well"));
        }
        let free = |name: &str, number| free_name(&numbered(name, number), cluster);
        let topic = |(number, (topic, is_added)): (u64, (Topic, bool))| TestTopic {
            topic,
            is_added,
            producer: free("producer", number),
            consumer: free("consumer", number),
        };
        let topics: Vec<_> = (1..).zip(choose_topics(question, cluster)?).map(topic).collect();
        let (gap, needed) = observation_times(cluster);
        let longest = Duration::from_secs(OBSERVATION_SECONDS.1);
        let observed_for = question.observe_for.unwrap_or(needed.min(longest));
        if observed_for < OBSERVATION_MIN {
            let help = format!("set --for to at least {OBSERVATION_MIN}");
            return Err(ScenarioError::new("", "the observation period is too short", &help));
        }
        let loss = |(number, text): (u64, &String)| {
            Ok::<_, ScenarioError>(PlannedLoss {
                id: free("lost", number),
                nodes: LostNodes::parse(text, if number == 1 { "--lose" } else { "--then" })?,
                after: gap.saturating_mul(number - 1),
                restart_step: None,
                is_broker: false,
            })
        };
        let restart = |(number, node): (u64, &String)| PlannedLoss {
            id: free("stopped", number),
            nodes: LostNodes::Named(vec![node.clone()]),
            after: RESTART_TIME.saturating_mul(number - 1),
            restart_step: Some(free("started", number)),
            is_broker: cluster.brokers.iter().any(|broker| broker.name == *node),
        };
        let losses: Vec<PlannedLoss> = match question.how {
            FailureMode::Restart => (1..).zip(restarted).map(restart).collect(),
            _ => (1..).zip(&question.lose).map(loss).collect::<Result<_, _>>()?,
        };
        let last = losses.last().map_or(Duration::ZERO, |loss| loss.after);
        let returns_after = question.returns_after();
        if returns_after.is_some_and(|after| after <= last) {
            let help = format!("set --back to more than {last}");
            return Err(ScenarioError::new(
                "",
                "the nodes would return before the last failure",
                &help,
            ));
        }
        let session = free("session", 1);
        check_no_client_lost(&question.lose, &topics, &session)?;
        let end = match question.how {
            FailureMode::Restart => last + RESTART_TIME,
            _ => returns_after.unwrap_or(last),
        };
        let until = end + observed_for;
        let admin_step = |(number, loss): (u64, &PlannedLoss)| AdminStep {
            id: free("admin", number),
            topic: numbered("rehearsal", number),
            after: loss.after + ADMIN_DELAY,
            timeout: until.saturating_sub(loss.after + ADMIN_DELAY + ADMIN_DELAY),
        };
        let admin_steps = if cluster.brokers.is_empty() {
            Vec::new()
        } else {
            (1..).zip(losses.iter()).map(admin_step).collect()
        };
        let return_step = free("back", 1);
        let start = if is_late { LATE_FIRST_LOSS_AT } else { FIRST_LOSS_AT };
        let start = if question.nodes_return() { start + START_TIME_MAX } else { start };
        let down = Some(absent_nodes(cluster))
            .filter(|nodes| !nodes.is_empty())
            .map(|nodes| (nodes, start));
        let (clients_start_at, start) = match down {
            Some(_) => (start + STOP_TIME, start + STOP_TIME + CLIENT_START_TIME),
            None => (Duration::ZERO, start),
        };
        let first_loss_at = start + question.followers_behind.unwrap_or(Duration::ZERO);
        Ok(Self {
            rate: (RATES.0 / topics.len().max(1)).max(RATES.1),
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
            session: (!cluster.is_kraft()).then_some(session),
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

    pub fn is_kraft(&self) -> bool {
        self.session.is_none()
    }

    /// Whether the experiment is a rolling restart.
    pub fn is_restart(&self) -> bool {
        self.losses[0].restart_step.is_some()
    }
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
    // A voter may be up even if all its replicas lag.
    let is_behind = |broker: &&Broker| {
        !broker.is_controller()
            && broker.id().is_some_and(|id| assigned.contains(&id) && !in_sync.contains(&id))
    };
    let mut nodes = cluster.state.down.clone();
    nodes.extend(cluster.brokers.iter().filter(is_behind).map(|broker| broker.name.clone()));
    nodes.into_iter().collect()
}

/// Whether the state in the input files can be reproduced by stopping some nodes of a healthy
/// cluster.
pub fn is_state_reproducible(cluster: &Cluster) -> bool {
    let absent = absent_nodes(cluster);
    let brokers = cluster.brokers.iter().filter(|broker| absent.contains(&broker.name));
    let absent: Vec<i32> = brokers.filter_map(|broker| broker.id()).collect();
    cluster.topics.iter().all(|topic| {
        // Replica counts differ within a topic only during a reassignment.
        let sizes: SortedSet<usize> = topic.assignment.values().map(Vec::len).collect();
        let mut states = cluster.state.partitions.get(topic.name.as_str()).into_iter().flatten();
        sizes.len() <= 1
            && states.all(|(number, state)| {
                let mut running = topic.assignment[number].iter().filter(|id| !absent.contains(id));
                running.clone().next().copied() == state.leader
                    && running.all(|id| state.isr.contains(id))
            })
    })
}

/// Rejects selectors that name a client, because the clients are needed to measure the impact.
fn check_no_client_lost(
    lose: &[String],
    topics: &[TestTopic],
    session: &String,
) -> Result<(), ScenarioError> {
    let is_name = |letter: char| letter.is_ascii_alphanumeric() || "-_.".contains(letter);
    let mut words = lose.iter().flat_map(|selector| selector.split(|letter| !is_name(letter)));
    let is_client = |word: &&str| {
        let mut names = topics.iter().flat_map(|topic| [&topic.producer, &topic.consumer]);
        *word == "clients" || word == session || names.any(|name| name == word)
    };
    words.find(is_client).map_or(Ok(()), |word| {
        let message = format!("`{word}` is a client, and only cluster nodes can fail");
        Err(ScenarioError::new("", message, "select brokers, controllers or ZooKeeper servers"))
    })
}

fn numbered(name: &str, number: u64) -> String {
    if number == 1 { name.to_owned() } else { format!("{name}-{number}") }
}

/// Returns a name based on `name` that no node, host or topic uses.
pub fn free_name(name: &str, cluster: &Cluster) -> String {
    let is_taken = |name: &str| {
        cluster.zookeepers.iter().any(|server| server.name == name)
            || cluster.kafka_nodes().any(|node| node.name == name)
            || cluster.hosts.iter().any(|host| host.name == name)
            || cluster.topics.iter().any(|topic| topic.name == name)
    };
    if is_taken(name) { free_name(&format!("the-{name}"), cluster) } else { name.to_owned() }
}

/// The time between two failures, and the observation time. Both are long enough for sessions to
/// expire and for unresponsive replicas to leave the ISR, given the settings of the brokers that
/// start.
fn observation_times(cluster: &Cluster) -> (Duration, Duration) {
    let brokers = cluster.kafka_nodes().filter(|broker| broker.startup_failure.is_none());
    let config = |broker: &Broker| broker.config(Mechanisms::of(broker.release)).ok();
    let configs: Vec<_> = brokers.filter_map(config).collect();
    let seconds = |of: fn(&KafkaConfig) -> Duration| {
        configs.iter().map(|(config, _)| of(config).as_micros() / 1_000_000).max().unwrap_or(0)
    };
    let session = seconds(|config| match config.roles {
        Some(_) => config.broker_session_timeout + config.quorum.fetch_timeout,
        None => config.zookeeper_session_timeout,
    });
    let lag = seconds(|config| config.replica_lag_max);
    let (min, max) = OBSERVATION_SECONDS;
    let gap = (session + session / 2).max(25).next_multiple_of(5).min(max);
    let observed = (lag + lag / 2 + 15).max(session + session / 2 + 20);
    (Duration::from_secs(gap), Duration::from_secs(observed.max(min).next_multiple_of(10)))
}

/// Chooses the topics to test: the requested topic, the cluster's topics, or an assumed topic. The
/// flag is true for a topic that the scenario has to create.
pub fn choose_topics(
    question: &Question,
    cluster: &Cluster,
) -> Result<Vec<(Topic, bool)>, ScenarioError> {
    let existing: Vec<_> = cluster.user_topics().map(|topic| (topic.clone(), false)).collect();
    let spec = match &question.topic {
        None if cluster.brokers.is_empty() => return Ok(Vec::new()),
        Some(spec) if cluster.brokers.is_empty() => {
            let message = format!("the cluster has no broker to host the topic `{}`", spec.name);
            let help = "remove --topic to analyse only ZooKeeper";
            return Err(ScenarioError::new("", message, help));
        }
        None if !existing.is_empty() => return Ok(existing),
        None => "orders".parse().expect("the topic name is valid"),
        Some(spec) => spec.clone(),
    };
    match cluster.topics.iter().find(|topic| topic.name == spec.name) {
        Some(topic) if spec.partitions.is_none() => return Ok(vec![(topic.clone(), false)]),
        Some(_) => {
            let message = format!("the cluster already has a topic `{}`", spec.name);
            let help = format!("use --topic {} without partition or replica counts", spec.name);
            return Err(ScenarioError::new("", message, &help));
        }
        None => {}
    }
    // Use the cluster's defaults: `default.replication.factor` and `num.partitions`.
    let mut configs =
        cluster.brokers.iter().map(|broker| broker.config(Mechanisms::of(broker.release)));
    let config = configs.find_map(Result::ok).map(|(config, _)| config);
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
    let min_in_sync = spec.min_in_sync;
    let topic = Topic {
        name: spec.name,
        partitions: spec.partitions.unwrap_or(partitions.min(PARTITIONS_MAX)),
        replication_factor,
        assignment: SortedMap::new(),
        sizes: SortedMap::new(),
        config: min_in_sync
            .map(|min| (MIN_IN_SYNC.to_owned(), min.to_string()))
            .into_iter()
            .collect(),
    };
    Ok(vec![(topic, true)])
}
