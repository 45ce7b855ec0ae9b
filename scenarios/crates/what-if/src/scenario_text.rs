//! Generates the scenario that answers a question.

use std::path::Path;

use cluster::diagnostic::Diagnostic;
use cluster::{ClientSettings, Property, Topic};
use explore::diagnosis::rules::MIN_IN_SYNC;
use machine::{Duration, SortedMap};
use scenario::ScenarioError;
use scenario::build::{
    self, Builder, ExpectEntry, Table, WorkloadEntry, client, consume, create_topic, cut, produce,
    step, toml_string, write,
};
use scenario::client::Acks;
use scenario::expect::LossCause;

use super::experiment::{ADMIN_DELAY, Experiment, LOSS_WINDOW, PlannedLoss, TestTopic};
use super::question::{FailureMode, Question};
use super::source::SourceCluster;

/// The step after which followers fall behind.
pub const BEHIND_STEP: &str = "behind";

/// How long processes take to start on ordinary machines.
const START_TIMES: [(&str, &str); 2] =
    [("zookeeper-start-time", "2s..3s"), ("broker-start-time", "2s..18s")];

/// A scenario file, and the parts of it that were given on the command line.
#[derive(Clone, Debug)]
pub struct ScenarioText {
    pub text: String,
    /// Command-line options with their values.
    inputs: Vec<(&'static str, String)>,
}

/// The expectations of a scenario.
#[derive(Clone, Debug, Default)]
pub struct Expected {
    /// The description of the scenario.
    pub about: String,
    pub entries: Vec<ExpectEntry>,
    /// The exit code of each admin command; `None` if it differs between runs.
    pub exits: Vec<Option<i32>>,
}

impl Expected {
    /// Allows every loss that Kafka's rules permit, so that losses are counted but not reported as
    /// violations.
    pub fn every_loss(experiment: &Experiment) -> Self {
        let topics = experiment.topics.iter();
        let losses = topics.flat_map(|TestTopic { topic, .. }| {
            LossCause::ALL.map(|(_, cause)| allowed_loss(&topic.name, cause))
        });
        Self { entries: losses.collect(), ..Self::default() }
    }
}

pub fn allowed_loss(topic: &str, cause: LossCause) -> ExpectEntry {
    build::allowed_loss(&format!("acked({topic})"), cause.keyword())
}

impl ScenarioText {
    /// Generates the scenario for a question. It will be stored in `folder`.
    pub fn new(
        name: &str,
        folder: &Path,
        question: &Question,
        source: &SourceCluster,
        experiment: &Experiment,
        expected: &Expected,
    ) -> Self {
        let mut section = source.section(folder);
        for tested in experiment.topics.iter().filter(|tested| tested.is_added) {
            section.push("topics", topic_table(&tested.topic));
        }
        // Controllers have the default of the language.
        let start_times = START_TIMES.into_iter().skip(experiment.is_kraft().into());
        if question.nodes_return() {
            for (key, time) in start_times {
                if !section.0.iter().any(|(known, _)| known == key) {
                    section.set(key, time);
                }
            }
        }
        let mut scenario = scenario::build::Builder::new(name)
            .about(&expected.about)
            .duration(experiment.duration.to_string())
            .cluster(build::Cluster { table: section });
        let mut inputs = Vec::new();
        for (name, nodes) in &source.hosts.0 {
            scenario = scenario.host(name, nodes.clone());
        }
        let options = std::iter::once("--lose").chain(std::iter::repeat("--then"));
        inputs.extend(options.zip(experiment.losses.iter().map(|loss| loss.selector.clone())));
        scenario = add_steps(
            add_clients(scenario, question, experiment, &source.cluster.clients),
            question,
            experiment,
            expected,
        );
        scenario = expected.entries.iter().cloned().fold(scenario, Builder::expect);
        Self { text: scenario.to_toml(), inputs }
    }

    /// Moves errors in text from the command line to the option that it came from.
    pub fn relocate(&self, diagnostics: Vec<Diagnostic>) -> ScenarioError {
        let relocate = |diagnostic: Diagnostic| {
            let span = diagnostic.span.clone();
            for (option, value) in &self.inputs {
                let quoted = toml_string(value);
                let mut places = self.text.match_indices(&quoted).map(|(start, _)| start + 1);
                let place =
                    places.find(|start| *start <= span.start && span.end <= start + value.len());
                // Positions only match if the string contains no escapes.
                if let Some(start) = place
                    && quoted.len() == value.len() + 2
                {
                    let file = (*option).to_owned();
                    let source = value.as_str().into();
                    let span = span.start - start..span.end - start;
                    return Diagnostic { file, source, span, ..diagnostic };
                }
            }
            diagnostic
        };
        diagnostics.into_iter().map(relocate).collect::<Vec<_>>().into()
    }
}

fn topic_table(topic: &Topic) -> Table {
    let mut table = Table::default();
    table.set("name", topic.name.as_str());
    table.set("partitions", topic.partitions);
    table.set("replication-factor", topic.replication_factor);
    if let Some(min) = topic.config.get(MIN_IN_SYNC).and_then(|min| min.parse::<i32>().ok()) {
        table.set("min-insync-replicas", min);
    }
    table
}

/// The settings of clients that decide what they notice of a failure.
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

/// With more topics, records are small. Their size decides nothing, and they stay in memory.
const MANY_TOPICS: usize = 100;

/// How often a member of a group commits, if the question is whether it can.
pub const COMMIT_INTERVAL: Duration = Duration::from_millis(500);

fn with_settings(
    mut load: WorkloadEntry,
    keys: &[&str],
    settings: &SortedMap<String, Property>,
) -> WorkloadEntry {
    for key in keys {
        if let Some(line) = settings.get(*key) {
            load = load.config(key, line.value.as_str());
        }
    }
    load
}

fn add_clients(
    mut scenario: Builder,
    question: &Question,
    experiment: &Experiment,
    settings: &ClientSettings,
) -> Builder {
    let rate = format!("{}/s", experiment.rate);
    let starting = |name: &str, at: Duration| match at {
        Duration::ZERO => client(name),
        later => client(name).start(later.to_string()),
    };
    let as_member = |load: WorkloadEntry, group: &str| {
        with_settings(load.group(group), &MEMBER_KEYS, &settings.consumer)
    };
    for (index, TestTopic { topic, producer, consumer, .. }) in experiment.topics.iter().enumerate()
    {
        let writes = produce(&topic.name).rate(rate.as_str());
        let writes = match question.acks {
            Acks::All => writes.acks("all"),
            Acks::Leader => writes.acks(1),
            Acks::None => writes.acks(0),
        };
        let writes = if experiment.topics.len() > MANY_TOPICS { writes.bytes(10) } else { writes };
        let writes = with_settings(writes, &PRODUCER_KEYS, &settings.producer);
        let reads = with_settings(
            consume(&topic.name).from("beginning"),
            &CONSUMER_KEYS,
            &settings.consumer,
        );
        // A simulated group reads one topic.
        let reads = match settings.consumer.get("group.id") {
            Some(group) if index == 0 => as_member(reads, &group.value),
            _ => reads,
        };
        scenario = scenario
            .client(starting(producer, experiment.clients_start_at).does(writes))
            .client(starting(consumer, experiment.clients_start_at).does(reads));
    }
    for one in &experiment.coordinated {
        let load = if one.is_transactional {
            produce(&one.topic).rate(rate.as_str()).transactional(true)
        } else {
            as_member(consume(&one.topic), &one.name).commit_interval(COMMIT_INTERVAL.to_string())
        };
        scenario = scenario.client(starting(&one.name, one.starts_at).does(load));
    }
    let Some(session) = &experiment.session else { return scenario };
    scenario.client(client(session).does(write("/rehearsal").every("200ms")))
}

fn add_steps(
    mut scenario: Builder,
    question: &Question,
    experiment: &Experiment,
    expected: &Expected,
) -> Builder {
    let first = &experiment.losses[0];
    let how = question.how;
    let since = |after: Duration| match after {
        Duration::ZERO => first.id.clone(),
        later => format!("{} + {later}", first.id),
    };
    if let Some((nodes, at)) = &experiment.down {
        scenario = scenario
            .step(step("stop").id("already-down").at(at.to_string()).nodes(nodes.join(", ")));
    }
    // Each seed draws its moment.
    let drawn = |at: Duration| format!("{at}..{}", at + LOSS_WINDOW);
    let mut first_at = drawn(experiment.first_loss_at);
    if let Some(behind) = question.followers_behind {
        let at = drawn(experiment.first_loss_at.saturating_sub(behind));
        // A single broker has no followers.
        let cut = cut("brokers", "brokers").id(BEHIND_STEP).at(at).best_effort(true);
        scenario = scenario.step(cut.lasting((behind + Duration::from_secs(1)).to_string()));
        first_at = format!("{BEHIND_STEP} + {behind}");
    }
    let mut previous: Option<&PlannedLoss> = None;
    for loss in &experiment.losses {
        let step = match loss.selector.as_str() {
            // It changes nothing, and times can be relative to it.
            "" => step("heal").best_effort(true),
            nodes => step(how.verb()).nodes(nodes),
        };
        let step = step.id(loss.id.as_str());
        let started =
            previous.and_then(|previous| Some((previous, previous.restart_step.as_ref()?)));
        scenario = scenario.step(match started {
            None if previous.is_none() => step.at(first_at.as_str()),
            None => step.at(since(loss.after)),
            Some((previous, started)) if previous.is_broker => {
                let is_back = "is registered and under-replicated-partitions = 0";
                step.when(format!("victims({started}) {is_back}")).after("2s")
            }
            Some((_, started)) if experiment.is_kraft() => {
                let node = format!("victims({started})");
                step.when(format!("{node} is following or {node} is leading")).after("2s")
            }
            Some((_, started)) => step.when(format!("victims({started}) is serving")).after("2s"),
        });
        if let Some(id) = &loss.restart_step {
            let is_down = format!("victims({}) is down", loss.id);
            let start = self::step(how.undo_verb()).id(id.as_str()).when(is_down).after("1s");
            scenario = scenario.step(start.nodes(loss.selector.as_str()));
        }
        previous = Some(loss);
    }
    if let Some(back) = experiment.returns_after {
        let victims = experiment.losses.iter().map(|loss| format!("victims({})", loss.id));
        let nodes = match how {
            // Powering a host on restarts all nodes on it.
            FailureMode::PowerLoss if experiment.is_kraft() => "controllers, brokers".to_owned(),
            FailureMode::PowerLoss => "zk.servers, brokers".to_owned(),
            _ => victims.collect::<Vec<_>>().join(", "),
        };
        let step = step(how.undo_verb()).id(experiment.return_step.as_str()).at(since(back));
        scenario = scenario.step(step.nodes(nodes));
    }
    for (number, admin) in experiment.admin_steps.iter().enumerate() {
        let at = match experiment.losses.get(number).filter(|loss| loss.restart_step.is_some()) {
            Some(loss) => format!("{} + {ADMIN_DELAY}", loss.id),
            None => since(admin.after),
        };
        let step = create_topic(&admin.topic).id(admin.id.as_str()).at(at);
        let step = step.partitions(1).replication_factor(1).timeout(admin.timeout.to_string());
        scenario = scenario.step(match expected.exits.get(number).copied().flatten() {
            Some(code) => step.expect_exit(code),
            None => step.best_effort(true),
        });
    }
    scenario
}
