//! Plans the runs that answer a question: the topics and their clients, when nodes are lost, and
//! how long the cluster is observed.

use std::fmt;

use broker::config::KafkaConfig;
use broker::mechanism::Mechanisms;
use cluster::{Broker, Cluster, Topic};
use explore::diagnosis::rules::MIN_IN_SYNC;
use kafka_wire::topic_names::partition_for;
use machine::{Duration, SortedMap, SortedSet};
use scenario::selector::Selector;
use scenario::{ParsedSelector, ScenarioError};

use super::question::{FailureMode, Question};

/// The earliest time of the first loss. By then the brokers have started, and topics and clients
/// exist.
const FIRST_LOSS_AT: Duration = Duration::from_secs(20);
/// The same if some brokers never start, because the setup waits for them.
const LATE_FIRST_LOSS_AT: Duration = Duration::from_secs(50);
/// Each seed draws the moment of the first loss from this much time. It is longer than the
/// intervals of ticks, heartbeats and fetches, so that the loss meets them in any phase.
pub(super) const LOSS_WINDOW: Duration = Duration::from_secs(10);
/// How long a broker may take to start. It only matters if nodes come back.
const START_TIME_MAX: Duration = Duration::from_secs(18);
/// The minimum and maximum default observation time.
const OBSERVATION_SECONDS: (u64, u64) = (40, 300);
/// The minimum observation time. Clients do not notice a failure in less time.
const OBSERVATION_MIN: Duration = Duration::from_secs(5);
/// How long after each loss an admin command starts, and how long before the end it gives up.
pub(super) const ADMIN_DELAY: Duration = Duration::from_secs(1);
/// How long the restart of one node may take in a rolling restart. A controlled shutdown without a
/// controller alone takes 15 s.
const RESTART_TIME: Duration = Duration::from_secs(45);
/// The maximum number of partitions of an assumed topic: more would show the same.
const PARTITIONS_MAX: i32 = 12;
/// How long nodes that are down in the files get to stop, and clients then to start.
const STOP_TIME: Duration = Duration::from_secs(20);
const CLIENT_START_TIME: Duration = Duration::from_secs(10);
/// The number of records per second for all topics together, and the minimum for each.
const RATES: (usize, usize) = (50, 3);

/// The part of an experiment that does not depend on the seed. Times count from the first loss.
#[derive(Clone, Debug)]
pub struct Experiment {
    /// Empty if the cluster has no brokers.
    pub topics: Vec<TestTopic>,
    /// When the first loss may strike at the earliest, from the start of the run.
    pub first_loss_at: Duration,
    /// Contains at least one loss.
    pub losses: Vec<PlannedLoss>,

    pub returns_after: Option<Duration>,
    /// The id of the step that brings the nodes back.
    pub return_step: String,
    pub admin_steps: Vec<AdminStep>,
    /// How long to observe after the last event.
    pub observed_for: Duration,
    pub duration: Duration,
    /// A ZooKeeper client that writes; `None` with KRaft.
    pub session: Option<String>,
    /// The records per second of each producer.
    pub rate: usize,
    /// The nodes that are down before the loss, and when they are stopped.
    pub down: Option<(Vec<String>, Duration)>,
    pub clients_start_at: Duration,
    pub coordinated: Vec<CoordinatedClient>,
}

/// A member of a group, or a transactional producer, whose coordinator leads a certain partition.
#[derive(Clone, Debug)]
pub struct CoordinatedClient {
    /// Also the id of its group or of its transactions.
    pub name: String,
    pub is_transactional: bool,
    /// The topic that it reads or writes.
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
            .expect("the numbers do not end")
    }
}

/// A topic, and the names of its clients. They differ from the names of all nodes.
#[derive(Clone, Debug)]
pub struct TestTopic {
    pub topic: Topic,
    /// Whether the topic is added by the scenario.
    pub is_added: bool,
    pub producer: String,
    /// Consumes the topic from its beginning.
    pub consumer: String,
}

impl TestTopic {
    /// The replication factor and `min.insync.replicas`, which decide how a topic behaves.
    pub fn replication(&self) -> (i16, Option<&String>) {
        (self.topic.replication_factor, self.topic.config.get(MIN_IN_SYNC))
    }
}

#[derive(Clone, Debug)]
pub enum LostNodes {
    /// The text of an option, and its meaning.
    Written(String, ParsedSelector),
    /// May be empty.
    Named(Vec<String>),
}

impl LostNodes {
    /// `option` names the origin of `text` in errors.
    fn parse(text: &str, option: &str) -> Result<Self, ScenarioError> {
        Ok(match text.trim() {
            "" => Self::Named(Vec::new()),
            text => Self::Written(text.to_owned(), ParsedSelector::parse(text, option)?),
        })
    }

    /// `None` if nothing is lost.
    pub fn selector(&self) -> Option<Selector> {
        match self {
            Self::Written(_, parsed) => Some(parsed.selector.clone()),
            Self::Named(names) => (!names.is_empty()).then(|| Selector::nodes(names)),
        }
    }

    /// Empty for a selector of the user, which only a run resolves.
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
    /// The id of the step.
    pub id: String,
    pub nodes: LostNodes,
    pub after: Duration,
    /// In a rolling restart, the id of the step that starts the node again. The next node follows
    /// when this one is back.
    pub restart_step: Option<String>,
    /// Whether the node is a broker. Only used in a rolling restart.
    pub is_broker: bool,
}

/// An admin command that creates a topic. There is one after each loss; it waits until it succeeds.
#[derive(Clone, Debug)]
pub struct AdminStep {
    pub id: String,
    pub topic: String,
    pub after: Duration,
    pub timeout: Duration,
}

impl Experiment {
    /// `restarted` are the nodes of a rolling restart, in order. `is_late` delays the first loss,
    /// for clusters in which some brokers never start.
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
            return Err(ScenarioError::new("", "no node is lost", help));
        }
        if cluster.is_kraft() && cluster.brokers.is_empty() {
            let message = "there are only controllers, and the question is what clients notice";
            return Err(ScenarioError::new("", message, "give the files of the brokers too"));
        }
        let free = |name: &str, number| free_name(&numbered(name, number), cluster);
        let topic = |(number, (topic, is_added)): (u64, (Topic, bool))| TestTopic {
            topic,
            is_added,
            producer: free("producer", number),
            consumer: free("consumer", number),
        };
        let topics: Vec<_> = (1..).zip(choose_topics(question, cluster)?).map(topic).collect();
        let (gap, observed_for) = observation_times(cluster);
        let observed_for = question.observe_for.unwrap_or(observed_for);
        if observed_for < OBSERVATION_MIN {
            let help = format!("give --for at least {OBSERVATION_MIN}");
            return Err(ScenarioError::new("", "the time to observe is too short", &help));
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
            let help = format!("give --back more than {last}");
            return Err(ScenarioError::new("", "they come back before the last loss", &help));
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
            duration: first_loss_at + LOSS_WINDOW + end + observed_for,
            session: (!cluster.is_kraft()).then_some(session),
        })
    }

    pub fn observe_longer(&mut self, by: Duration) {
        self.observed_for = self.observed_for + by;
        self.duration = self.duration + by;
    }

    /// The ids of the steps to which times are relative: the losses, and the return.
    pub fn anchor_steps(&self) -> impl Iterator<Item = &str> {
        let losses = self.losses.iter().map(|loss| loss.id.as_str());
        losses.chain(self.returns_after.map(|_| self.return_step.as_str()))
    }

    pub fn is_kraft(&self) -> bool {
        self.session.is_none()
    }

    /// Whether nodes are restarted one after another.
    pub fn is_restart(&self) -> bool {
        self.losses[0].restart_step.is_some()
    }
}

/// The nodes that are down, and the brokers of which no replica is in sync.
pub fn absent_nodes(cluster: &Cluster) -> Vec<String> {
    let mut assigned = SortedSet::new();
    let mut in_sync = SortedSet::new();
    for topic in &cluster.topics {
        let states = cluster.state.partitions.get(&topic.name);
        for (number, replicas) in &topic.assignment {
            let state = states.and_then(|states| states.get(number));
            assigned.extend(replicas.iter().copied());
            in_sync.extend(state.map_or(replicas, |state| &state.isr).iter().copied());
        }
    }
    // A voter may well be up, however far its replicas are behind.
    let is_behind = |one: &&Broker| {
        !one.is_controller()
            && one.id().is_some_and(|id| assigned.contains(&id) && !in_sync.contains(&id))
    };
    let mut nodes = cluster.state.down.clone();
    nodes.extend(cluster.brokers.iter().filter(is_behind).map(|one| one.name.clone()));
    nodes.into_iter().collect()
}

/// Whether stopping some nodes of a healthy cluster gives the state in the files.
pub fn is_state_reproducible(cluster: &Cluster) -> bool {
    let absent = absent_nodes(cluster);
    let brokers = cluster.brokers.iter().filter(|one| absent.contains(&one.name));
    let absent: Vec<i32> = brokers.filter_map(|one| one.id()).collect();
    cluster.topics.iter().all(|topic| {
        // Only a reassignment gives the partitions of a topic different numbers of replicas.
        let sizes: SortedSet<usize> = topic.assignment.values().map(Vec::len).collect();
        let mut states = cluster.state.partitions.get(&topic.name).into_iter().flatten();
        sizes.len() <= 1
            && states.all(|(number, state)| {
                let mut running = topic.assignment[number].iter().filter(|id| !absent.contains(id));
                running.clone().next().copied() == state.leader
                    && running.all(|id| state.isr.contains(id))
            })
    })
}

/// Clients cannot be lost, because the question is how a failure affects them.
fn check_no_client_lost(
    lose: &[String],
    topics: &[TestTopic],
    session: &String,
) -> Result<(), ScenarioError> {
    let is_name = |letter: char| letter.is_ascii_alphanumeric() || "-_.".contains(letter);
    let mut words = lose.iter().flat_map(|selector| selector.split(|letter| !is_name(letter)));
    let is_client = |word: &&str| {
        let mut names = topics.iter().flat_map(|one| [&one.producer, &one.consumer]);
        *word == "clients" || word == session || names.any(|name| name == word)
    };
    words.find(is_client).map_or(Ok(()), |word| {
        let message = format!("`{word}` is a client, and the question is what clients notice");
        Err(ScenarioError::new("", message, "lose nodes of the cluster"))
    })
}

fn numbered(name: &str, number: u64) -> String {
    if number == 1 { name.to_owned() } else { format!("{name}-{number}") }
}

/// A name based on this one that no node, host or topic has.
pub fn free_name(name: &str, cluster: &Cluster) -> String {
    let is_taken = |name: &str| {
        cluster.zookeepers.iter().any(|one| one.name == name)
            || cluster.kafka_nodes().any(|one| one.name == name)
            || cluster.hosts.iter().any(|one| one.name == name)
            || cluster.topics.iter().any(|one| one.name == name)
    };
    if is_taken(name) { free_name(&format!("the-{name}"), cluster) } else { name.to_owned() }
}

/// The time between two losses, and the observation time. Both are long enough for sessions to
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
    let observed = observed.clamp(min, max).next_multiple_of(10);
    (Duration::from_secs(gap), Duration::from_secs(observed))
}

/// The topics that clients use: the requested one, those of the cluster, or a new one. The flag
/// tells whether it is new.
pub fn choose_topics(
    question: &Question,
    cluster: &Cluster,
) -> Result<Vec<(Topic, bool)>, ScenarioError> {
    let existing: Vec<_> = cluster.user_topics().map(|topic| (topic.clone(), false)).collect();
    let spec = match &question.topic {
        None if cluster.brokers.is_empty() => return Ok(Vec::new()),
        Some(spec) if cluster.brokers.is_empty() => {
            let message = format!("there is no broker that could have a topic `{}`", spec.name);
            let help = "leave --topic out to ask about ZooKeeper alone";
            return Err(ScenarioError::new("", message, help));
        }
        None if !existing.is_empty() => return Ok(existing),
        None => "orders".parse().expect("it is a name"),
        Some(spec) => spec.clone(),
    };
    match cluster.topics.iter().find(|topic| topic.name == spec.name) {
        Some(topic) if spec.partitions.is_none() => return Ok(vec![(topic.clone(), false)]),
        Some(_) => {
            let message = format!("the cluster already has a topic `{}`", spec.name);
            let help = format!("ask with --topic {}, without numbers", spec.name);
            return Err(ScenarioError::new("", message, &help));
        }
        None => {}
    }
    // What the cluster itself would create: `default.replication.factor`, `num.partitions`.
    let mut configs = cluster.brokers.iter().map(|one| one.config(Mechanisms::of(one.release)));
    let config = configs.find_map(Result::ok).map(|(config, _)| config);
    let default =
        config.map_or((1, 1), |config| (config.num_partitions, config.replication_factor));
    let replication_factor = spec.replication_factor.unwrap_or(default.1);
    // Chance decides which brokers get the replicas. Unless the question follows a partition,
    // every broker needs one: otherwise its loss may look harmless.
    let brokers = cluster.brokers.len() as i32;
    let of_partition = format!("({}-", spec.name);
    let follows_partition = question.lose.iter().any(|selector| selector.contains(&of_partition));
    let partitions = if follows_partition || i32::from(replication_factor) >= brokers {
        default.0
    } else {
        default.0.max(brokers)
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
