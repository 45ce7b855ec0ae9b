//! Generates the scenario for a what-if question.

use std::path::Path;

use cluster::MIN_IN_SYNC;
use cluster::{ClientSettings, Property, Topic};
use kafka_wire::topic_names::{CONSUMER_OFFSETS, TRANSACTION_STATE};
use machine::{Duration, SortedMap, SortedSet};
use scenario::build::{
    self, Builder, Consumer, Expectation, Producer, Window, allowed_loss, client, create_topic,
    heal_all, partition, produce, stop, time_of, write,
};
use scenario::client::{ConsumerWorkload, ProducerWorkload};
use scenario::client_properties::ClientProperties;
use scenario::condition::{Condition, NumericExpr};
use scenario::expect::LossCause;
use scenario::selector::{NodeState, Selector};
use scenario::time::DurationRange;
use scenario::{Scenario, ScenarioError};

use super::experiment::{ADMIN_DELAY, Experiment, LOSS_WINDOW, PlannedLoss, TestTopic};
use super::question::{FailureMode, Question};
use super::source::SourceCluster;

/// The id of the step after which followers fall behind.
pub const BEHIND_STEP: &str = "behind";

/// Typical process startup times.
const ZOOKEEPER_START_TIME: DurationRange = seconds(2, 3);
const BROKER_START_TIME: DurationRange = seconds(2, 18);

const fn seconds(min: u64, max: u64) -> DurationRange {
    DurationRange { min: Some(Duration::from_secs(min)), max: Some(Duration::from_secs(max)) }
}

/// The expectations of a scenario.
#[derive(Clone, Debug, Default)]
pub struct Expected {
    /// The description of the scenario.
    pub description: String,
    pub entries: Vec<Expectation>,
    /// The exit code of each admin command; `None` if it differs between runs.
    pub exits: Vec<Option<i32>>,
}

impl Expected {
    /// Allows all data loss that Kafka's guarantees permit, so that lost records are counted but
    /// not reported as violations.
    pub fn every_loss(experiment: &Experiment) -> Self {
        let coordinated = experiment.coordinated.iter().flat_map(|client| {
            let state = if client.is_transactional { TRANSACTION_STATE } else { CONSUMER_OFFSETS };
            [state, &*client.topic]
        });
        let tested = experiment.topics.iter().map(|TestTopic { topic, .. }| &*topic.name);
        let topics: SortedSet<&str> = tested.chain(coordinated).collect();
        let losses = topics
            .into_iter()
            .flat_map(|topic| LossCause::ALL.map(|(_, cause)| allowed_loss(topic, cause)));
        Self { entries: losses.collect(), ..Self::default() }
    }
}

/// Generates the scenario for a question. It will be stored in `directory`.
///
/// # Errors
/// The client settings in the cluster's files are invalid.
pub fn generate(
    name: &str,
    directory: &Path,
    question: &Question,
    source: &SourceCluster,
    experiment: &Experiment,
    expected: &Expected,
) -> Result<Scenario, ScenarioError> {
    let mut base = source.scenario(name, directory);
    let section = &mut base.cluster_section;
    let added = experiment.topics.iter().filter(|tested| tested.is_added);
    section.topics.extend(added.map(|tested| added_topic(&tested.topic).into()));

    if question.nodes_return() {
        // KRaft controllers keep the scenario language's default startup time.
        if !experiment.is_kraft() {
            section.hardware.zookeeper_start_time.get_or_insert(ZOOKEEPER_START_TIME);
        }
        section.hardware.broker_start_time.get_or_insert(BROKER_START_TIME);
    }

    let scenario =
        Builder::from(base).description(&expected.description).duration(experiment.duration);
    let scenario = add_clients(scenario, question, experiment, &source.cluster.clients)?;
    let scenario = add_steps(scenario, question, experiment, expected);
    expected.entries.iter().cloned().fold(scenario, Builder::expect).try_into()
}

fn added_topic(topic: &Topic) -> Topic {
    let mut added = build::topic(&topic.name)
        .partitions(topic.partitions)
        .replication_factor(topic.replication_factor);
    if let Some(min) = topic.config.get(MIN_IN_SYNC).and_then(|min| min.parse().ok()) {
        added = added.min_insync_replicas(min);
    }
    added.try_into().expect("the name is that of a topic")
}

/// The client settings that determine how a failure affects clients.
const PRODUCER_KEYS: [&str; 8] = [
    "delivery.timeout.ms",
    "enable.idempotence",
    "linger.ms",
    "max.in.flight.requests.per.connection",
    "metadata.max.age.ms",
    "request.timeout.ms",
    "retries",
    "retry.backoff.ms",
];
const CONSUMER_KEYS: [&str; 4] =
    ["client.rack", "isolation.level", "metadata.max.age.ms", "request.timeout.ms"];
const MEMBER_KEYS: [&str; 3] = ["group.protocol", "heartbeat.interval.ms", "session.timeout.ms"];

/// Above this number of topics, producers send small records to save memory. Record size does not
/// affect the result.
const MANY_TOPICS: usize = 100;
/// The time between two writes of the ZooKeeper client.
const SESSION_WRITE_INTERVAL: Duration = Duration::from_millis(200);

/// The commit interval of the group members that test whether offset commits work.
pub const COMMIT_INTERVAL: Duration = Duration::from_millis(500);

/// Returns the settings with the given keys.
fn select(keys: &[&str], settings: &SortedMap<String, Property>) -> ClientProperties {
    let mut properties = ClientProperties::default();
    for key in keys {
        if let Some(setting) = settings.get(*key) {
            properties.set(key, &setting.value);
        }
    }
    properties
}

fn add_group(properties: &mut ClientProperties, group: &str, settings: &ClientSettings) {
    for (name, value) in select(&MEMBER_KEYS, &settings.consumer).iter() {
        properties.set(name, value);
    }
    properties.set("group.id", group);
}

fn add_clients(
    mut scenario: Builder,
    question: &Question,
    experiment: &Experiment,
    settings: &ClientSettings,
) -> Result<Builder, ScenarioError> {
    let rate = experiment.rate as u64;
    for (index, TestTopic { topic, producer, consumer, .. }) in experiment.topics.iter().enumerate()
    {
        let lines = select(&PRODUCER_KEYS, &settings.producer);
        let writes = Producer::from(ProducerWorkload::with_properties(&topic.name, &lines)?);
        let writes = writes.rate(rate).acks(question.acks);
        let writes = if experiment.topics.len() > MANY_TOPICS { writes.bytes(10) } else { writes };

        let mut properties = select(&CONSUMER_KEYS, &settings.consumer);
        // A simulated group can read only one topic, so only the first topic's consumer joins the
        // group.
        if index == 0
            && let Some(group) = settings.consumer.get("group.id")
        {
            add_group(&mut properties, &group.value.to_string(), settings);
        }
        let reads = Consumer::from(ConsumerWorkload::with_properties(&topic.name, &properties)?);

        scenario = scenario
            .client(client(producer).start(experiment.clients_start_at).does(writes))
            .client(client(consumer).start(experiment.clients_start_at).does(reads));
    }

    for coordinated in &experiment.coordinated {
        let topic = &coordinated.topic;
        let entry = client(&coordinated.name).start(coordinated.starts_at);
        scenario = scenario.client(if coordinated.is_transactional {
            entry.does(produce(topic).rate(rate).transactional())
        } else {
            let mut properties = ClientProperties::default();
            add_group(&mut properties, &coordinated.name, settings);
            let member = Consumer::from(ConsumerWorkload::with_properties(topic, &properties)?);
            entry.does(member.commit_interval(COMMIT_INTERVAL))
        });
    }

    let Some(session) = &experiment.session else { return Ok(scenario) };
    Ok(scenario.client(client(session).does(write("/rehearsal").every(SESSION_WRITE_INTERVAL))))
}

/// Each seed picks a different time in the window.
fn loss_window(from: Duration) -> Window {
    Window::from(from..=from + LOSS_WINDOW)
}

/// The condition under which a rolling restart moves on from a restarted node.
fn has_rejoined(node: Selector, is_broker: bool, is_kraft: bool) -> Condition {
    if is_broker {
        node.is(NodeState::Registered).and(NumericExpr::UnderReplicatedPartitions.equals(0))
    } else if is_kraft {
        node.clone().is(NodeState::Following).or(node.is(NodeState::Leading))
    } else {
        node.is(NodeState::Serving)
    }
}

fn add_steps(
    mut scenario: Builder,
    question: &Question,
    experiment: &Experiment,
    expected: &Expected,
) -> Builder {
    let how = question.how;
    let first_loss = &experiment.losses[0].id;
    if let Some((nodes, at)) = &experiment.down {
        scenario = scenario.step(stop(Selector::nodes(nodes)).id("already-down").at(*at));
    }

    let mut first_at = loss_window(experiment.first_loss_at);
    if let Some(behind) = question.followers_behind {
        let at = loss_window(experiment.first_loss_at.saturating_sub(behind));
        // Best effort, because a single broker has no followers.
        let lag = partition(Selector::Brokers, Selector::Brokers).id(BEHIND_STEP).best_effort(true);
        // The extra second keeps replication blocked until after the failure.
        scenario = scenario.step(lag.at(at).lasting(behind + Duration::from_secs(1)));
        first_at = (time_of(BEHIND_STEP) + behind).into();
    }

    let mut previous: Option<&PlannedLoss> = None;
    for loss in &experiment.losses {
        // If no node fails, use a no-op step so that other times can still be relative to it.
        let step = loss.nodes.selector().map(|nodes| how.fail(nodes));
        let step = step.unwrap_or_else(|| heal_all().best_effort(true)).id(&loss.id);
        scenario = scenario.step(match previous {
            None => step.at(first_at.clone()),
            Some(PlannedLoss { restart_step: None, .. }) => {
                step.at(time_of(first_loss) + loss.after)
            }
            Some(PlannedLoss { restart_step: Some(started), is_broker, .. }) => {
                let is_back =
                    has_rejoined(Selector::victims(started), *is_broker, experiment.is_kraft());
                step.when(is_back).after(Duration::from_secs(2))
            }
        });

        if let Some(id) = &loss.restart_step
            && let Some(nodes) = loss.nodes.selector()
        {
            let is_down = Selector::victims(&loss.id).is(NodeState::Down);
            let start = how.undo(nodes).id(id).when(is_down).after(Duration::from_secs(1));
            scenario = scenario.step(start);
        }
        previous = Some(loss);
    }

    if let Some(back) = experiment.returns_after {
        let nodes = if how == FailureMode::PowerLoss {
            // Powering a host on restarts all nodes on it.
            let quorum =
                if experiment.is_kraft() { Selector::Controllers } else { Selector::Servers };
            Selector::union([quorum, Selector::Brokers])
        } else {
            Selector::union(experiment.losses.iter().map(|loss| Selector::victims(&loss.id)))
        };
        scenario = scenario
            .step(how.undo(nodes).id(&experiment.return_step).at(time_of(first_loss) + back));
    }

    for (number, admin) in experiment.admin_steps.iter().enumerate() {
        // Restarts fire on conditions, so their times relative to the first one are not known.
        let at = match experiment.losses.get(number).filter(|loss| loss.restart_step.is_some()) {
            Some(loss) => time_of(&loss.id) + ADMIN_DELAY,
            None => time_of(first_loss) + admin.after,
        };
        let step = create_topic(build::topic(&admin.topic)).id(&admin.id).timeout(admin.timeout);
        let exit = expected.exits.get(number).copied().flatten();
        scenario = scenario.step(match exit.and_then(|code| u8::try_from(code).ok()) {
            Some(code) => step.at(at).expect_exit(code),
            None => step.at(at).best_effort(true),
        });
    }
    scenario
}
