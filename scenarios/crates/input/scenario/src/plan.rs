//! Plans: all actions of a run with their times or triggers, after every random choice has been
//! resolved.
//!
//! A plan can be printed, saved as JSON, minimised and replayed. It can be run without parsing any
//! text; the original text is only kept for reports. [`make_plan`] replaces patterns with names,
//! time windows with times, and random choices (`any 2 of`) with a random ranking of the nodes.
//! Every choice has its own random stream, derived from the step and the purpose, so removing a
//! step does not change the choices of other steps.

use cluster::{Broker, Cluster, Topic};
use kafka_client::{ClientConfig, ClientKind};
use kafka_proxy::RequestPattern;
use kafka_wire::id::TopicPartition;
use machine::{Duration, Instant, Rng, RngKey, SortedMap};
use report::not_simulated::NotSimulated;
use serde::{Deserialize, Serialize};

pub use crate::expect::{Expectations, ExpectedOutage, WindowedCondition};
pub use crate::expression::condition::StatedCondition as PlannedCondition;

use crate::Scenario;
use crate::application::Application;
use crate::check::names::ScenarioNames;
use crate::clients::client::{ClientEntry, ClientWorkload, KnownServers};
use crate::clients::java::JavaProgram;
use crate::cluster::classpath::ClasspathEntry;
use crate::cluster::section::{KRaftOverrides, KafkaOverrides, ZooKeeperOverrides, client_address};
use crate::expression::selector::Selector;
use crate::syntax::time::{Anchor, TimePoint};
use crate::timeline::action::{Action, ActionKind};
use crate::timeline::admin::{AdminAction, AdminToolCommand};
use crate::timeline::step::{StepEntry, StepTime};
use crate::timeline::tool::Tool;

/// A scenario that is ready to run on one cluster with one seed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    pub scenario: String,
    /// The scenario's description.
    pub description: String,
    pub seed: u64,
    pub duration: Duration,
    pub is_kraft: bool,
    /// Whether the scenario was written for another Kafka version or mode.
    pub is_moved: bool,
    /// The ZooKeeper servers or KRaft controllers, in the order in which the cluster defines them.
    /// Combined nodes are also brokers.
    pub servers: Vec<String>,
    /// The brokers, in the order in which the cluster defines them.
    pub brokers: Vec<String>,
    /// The topics that are created before the clients start.
    pub topics: Vec<Topic>,
    /// The names of the topics whose creation may fail.
    pub best_effort_topics: Vec<String>,
    /// The nodes on each host. They lose power together.
    pub hosts: SortedMap<String, Vec<String>>,
    /// Overrides for the ZooKeeper servers' version-specific behaviours (mechanisms).
    pub mechanisms: ZooKeeperOverrides,
    /// Overrides for the brokers' version-specific behaviours (mechanisms).
    pub kafka_mechanisms: KafkaOverrides,
    pub kraft_mechanisms: KRaftOverrides,
    /// The feature levels with which KRaft nodes are formatted.
    #[serde(default, skip_serializing_if = "SortedMap::is_empty")]
    pub features: SortedMap<String, u16>,
    /// The plug-ins of the servers, producers and consumers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub jars: Vec<ClasspathEntry>,
    /// The clients with a built-in workload.
    pub clients: Vec<Client>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub java_clients: Vec<JavaClient>,
    /// The names of the guest programs that a test adds.
    pub guests: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub application: Option<Application>,
    /// All steps. The repetitions of a step share its id.
    pub steps: Vec<PlannedStep>,
    /// The ids of disabled steps, which fire but have no effect. They are used to compare the run
    /// with and without a step. Other steps can still refer to their times and nodes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<String>,
    /// The `times` of each step with `every`. [`Self::steps`] has only the repetitions that can
    /// fit.
    #[serde(default, skip_serializing_if = "SortedMap::is_empty")]
    pub repetitions: SortedMap<String, u64>,
    pub expectations: Expectations,
    pub not_simulated: Vec<NotSimulated>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Client {
    /// The client's name, which is also the name of its node and its host.
    pub id: String,
    pub work: ClientWorkload,
    /// Not used by producers and consumers.
    pub session_timeout: Duration,
    /// The connect string, including the chroot. Empty for producers and consumers.
    pub connect: String,
    /// `bootstrap.servers`. Empty for ZooKeeper clients.
    pub bootstrap: Vec<String>,
    /// The start time; `None` if a step starts the client.
    pub start: Option<Instant>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JavaClient {
    pub id: String,
    pub program: JavaProgram,
    pub start: Instant,
}

impl Client {
    /// The client's settings for this Kafka version; `None` for a ZooKeeper client.
    pub fn kafka_config(
        &self,
        release: &'static kafka_wire::release::KafkaRelease,
    ) -> Option<ClientConfig> {
        let kind = match &self.work {
            ClientWorkload::Produce(produce) => ClientKind::Producer(produce.config(release)),
            ClientWorkload::Consume(consume) => {
                ClientKind::Consumer(consume.config(&self.id, release))
            }
            _ => return None,
        };
        let id = self.id.clone();
        let bootstrap = self.bootstrap.clone();
        let start_delay = Duration::ZERO;
        let injected_bugs = Default::default();
        Some(ClientConfig { id, bootstrap, release, start_delay, kind, injected_bugs })
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlannedStep {
    /// The id of the step in the scenario.
    pub id: String,
    /// The repetition number, starting at 1.
    pub repetition: u64,
    pub trigger: Trigger,
    pub action: Action,
    /// The action that undoes the step, and the delay before it.
    pub undo: Option<(Duration, Action)>,
    /// Whether the step is allowed to have no effect.
    pub is_best_effort: bool,
}

/// The trigger of a step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Trigger {
    At(Instant),
    /// `offset` µs after the first firing of another step.
    After {
        step: String,
        offset: u64,
    },
    /// When a condition becomes true.
    When {
        condition: Box<PlannedCondition>,
        /// The delay after the condition became true.
        after: Duration,
        /// The maximum number of firings. The step fires each time the condition becomes true
        /// again.
        times: u64,
    },
    /// Fires when a node first reaches this coverage point between `from` and `to`, delayed by
    /// `after`.
    OnPoint {
        name: String,
        from: Instant,
        to: Instant,
        after: Duration,
    },
    /// Fires when one of these clients sends a matching request or is about to receive its
    /// response, delayed by `after`.
    OnRequest {
        pattern: RequestPattern,
        clients: Vec<String>,
        after: Duration,
    },
}

impl Plan {
    /// Every `jars` list.
    pub fn classpaths(&self) -> Vec<&[ClasspathEntry]> {
        let mut lists = vec![self.jars.as_slice()];
        lists.extend(self.java_clients.iter().map(|client| client.program.jars.as_slice()));
        lists
    }

    /// Whether there are guests or `java` clients, whose waits and duplicates are not observed.
    pub fn has_custom_clients(&self) -> bool {
        !self.guests.is_empty() || !self.java_clients.is_empty()
    }

    /// Whether the scenario lists the outages that it allows, and does not allow all of them.
    pub fn forbids_unlisted_outages(&self) -> bool {
        let expectations = &self.expectations;
        let is_unrestricted = |client: &Client| {
            expectations.is_probe(&client.id)
                || expectations.outages.iter().any(|outage| {
                    outage.allows_anything()
                        && outage.work == client.work.keyword()
                        && outage.clients.contains(&client.id)
                })
        };
        expectations.lists_outages && !self.clients.iter().all(is_unrestricted)
    }

    /// All servers and brokers, without duplicates.
    pub fn cluster_nodes(&self) -> impl Iterator<Item = &String> {
        self.servers.iter().filter(|server| !self.brokers.contains(server)).chain(&self.brokers)
    }

    /// All nodes on the hosts of these nodes, ordered by host. They lose power together.
    pub fn nodes_on_same_hosts(&self, nodes: &[String]) -> Vec<String> {
        self.hosts
            .values()
            .filter(|residents| residents.iter().any(|node| nodes.contains(node)))
            .flatten()
            .cloned()
            .collect()
    }

    /// Whether all nodes behave as their versions do, without mechanism overrides or injected bugs.
    pub fn is_faithful(&self) -> bool {
        self.mechanisms.is_empty()
            && self.kafka_mechanisms.is_empty()
            && self.kraft_mechanisms.is_empty()
    }

    /// Whether a step gives a node another list of ZooKeeper servers or KRaft voters.
    pub fn changes_voter_lists(&self) -> bool {
        let mut changes = self.steps.iter().filter_map(|step| step.action.change.as_ref());
        changes.any(|change| change.changes_voters())
            || self.tools().any(|tool| tool.uses_zookeeper() && tool.has_argument("reconfig"))
    }

    /// The tools of the `run-tool` steps.
    pub fn tools(&self) -> impl Iterator<Item = &Tool> {
        self.steps.iter().filter_map(|step| step.action.kind.tool())
    }

    /// Applies the plan's overrides to `base`, the mechanisms of a ZooKeeper server's version.
    pub fn mechanisms(
        &self,
        base: zookeeper::mechanism::Mechanisms,
    ) -> zookeeper::mechanism::Mechanisms {
        self.mechanisms.apply_to(base)
    }

    /// Applies the plan's overrides to `base`, the mechanisms of a broker's version.
    pub fn kafka_mechanisms(
        &self,
        base: broker::mechanism::Mechanisms,
    ) -> broker::mechanism::Mechanisms {
        self.kafka_mechanisms.apply_to(base)
    }

    /// Converts a point in time to an instant; `None` if its step has not fired. `fired` returns
    /// the time at which a step fired.
    pub fn time_of(
        &self,
        point: &TimePoint,
        fired: impl Fn(&str) -> Option<Instant>,
    ) -> Option<Instant> {
        let anchor = match &point.anchor {
            Anchor::Start => 0,
            Anchor::End => self.duration.as_micros(),
            Anchor::Step(step) => fired(step)?.as_micros(),
        };
        Some(Instant::from_micros(point.at(anchor)))
    }
}

/// The maximum number of repetitions of a step in a plan.
const REPETITIONS_MAX: u64 = 10_000;
/// The default number of keys that a producer writes to a compacted topic.
const COMPACTED_TOPIC_KEYS: u32 = 100;

/// Makes the plan of a scenario on a cluster. The scenario must have passed
/// [`Scenario::check`]. The result is deterministic.
pub fn make_plan(scenario: &Scenario, cluster: &Cluster, seed: u64) -> Plan {
    let not_simulated = scenario.not_simulated(cluster);
    let scenario = &*scenario.with_members();
    let names = ScenarioNames::new(scenario, cluster);

    let mut planner = Planner {
        scenario,
        names: &names,
        broker_addresses: cluster.brokers.iter().map(Broker::client_address).collect(),
        controller_addresses: cluster
            .all_controllers()
            .filter_map(Broker::controller_address)
            .collect(),
        seed,
        step_times: SortedMap::new(),
    };
    planner.find_step_times();

    let mut clients = Vec::new();
    let mut java_clients = Vec::new();
    for client in &scenario.clients {
        match client.work.java() {
            None => clients.push(planner.client(client, cluster)),
            Some(program) => java_clients.push(JavaClient {
                id: client.id.value.clone(),
                program: program.clone(),
                start: Instant::ZERO + client.start.unwrap_or_default(),
            }),
        }
    }

    Plan {
        scenario: scenario.name.value.clone(),
        description: scenario.description.clone(),
        seed,
        duration: scenario.duration.value,
        is_kraft: cluster.is_kraft(),
        is_moved: scenario.cluster_section.is_moved_to(cluster),
        servers: names.servers.clone(),
        brokers: names.brokers.clone(),
        topics: cluster.topics.iter().map(|topic| planned_topic(topic, scenario)).collect(),
        best_effort_topics: scenario.cluster_section.best_effort_topics.clone(),
        hosts: power_groups(scenario, &names),
        mechanisms: scenario.cluster_section.zookeeper_mechanisms.clone(),
        kafka_mechanisms: scenario.cluster_section.kafka_mechanisms.clone(),
        kraft_mechanisms: scenario.cluster_section.kraft_mechanisms.clone(),
        features: scenario.cluster_section.features.clone(),
        jars: scenario.cluster_section.jars.clone(),
        clients,
        java_clients,
        guests: names.guests.clone(),
        application: scenario.application.as_deref().cloned(),
        steps: scenario.steps.iter().flat_map(|step| planner.step(step)).collect(),
        left_out: Vec::new(),
        repetitions: scenario
            .steps
            .iter()
            .filter_map(|step| match step.when {
                StepTime::Every { times, .. } => Some((step.id.value.clone(), times?)),
                _ => None,
            })
            .collect(),
        expectations: planner.expectations(),
        not_simulated,
    }
}

/// An imported topic can be tiered only if the scenario supplies a storage plug-in.
fn planned_topic(topic: &Topic, scenario: &Scenario) -> Topic {
    let section = &scenario.cluster_section;
    let planned = topic.without_tiering();
    let keeps_tiering = planned.config != topic.config
        && (!section.jars.is_empty() || section.topics.iter().any(|own| own.name == topic.name));
    if keeps_tiering { topic.clone() } else { planned }
}

/// Groups nodes by host. `[hosts]` takes precedence, and all other nodes keep their hosts from the
/// cluster.
pub fn power_groups(scenario: &Scenario, names: &ScenarioNames) -> SortedMap<String, Vec<String>> {
    let placed = scenario.hosts.values().flatten().flat_map(|pattern| names.nodes(pattern));
    let placed: Vec<_> = placed.collect();
    let mut hosts = names.hosts.clone();
    for (host, nodes) in &mut hosts {
        if !scenario.hosts.contains_key(host) {
            nodes.retain(|node| !placed.contains(node));
        }
    }
    hosts.retain(|_, nodes| !nodes.is_empty());
    hosts
}

struct Planner<'n> {
    scenario: &'n Scenario,
    names: &'n ScenarioNames,
    /// The addresses of all brokers.
    broker_addresses: Vec<String>,
    /// The addresses of all controllers, for `--bootstrap-controller`.
    controller_addresses: Vec<String>,
    seed: u64,
    /// The first firing of each step in µs, except for steps that depend on a condition.
    step_times: SortedMap<&'n str, u64>,
}

impl<'n> Planner<'n> {
    fn rng(&self, owner: &str, purpose: &'static str) -> Rng {
        let component = twox_hash::XxHash3_64::oneshot(owner.as_bytes());
        Rng::for_key(self.seed, "plan", 0, RngKey { component, purpose })
    }

    fn client(&self, client: &ClientEntry, cluster: &Cluster) -> Client {
        let mut connect = String::new();
        let mut bootstrap = Vec::new();
        match &client.servers {
            KnownServers::BootstrapServers(addresses) => bootstrap.clone_from(addresses),
            KnownServers::All if client.work.topic().is_some() => {
                bootstrap.clone_from(&self.broker_addresses);
            }
            KnownServers::All => connect.clone_from(&cluster.connect_string),
            KnownServers::ConnectString(written) => connect.clone_from(written),
            KnownServers::Selected(servers) => {
                let chosen = self.resolve_names(servers, &client.id).resolve_names();
                let servers =
                    cluster.zookeepers.iter().filter(|server| chosen.contains(&server.name));
                connect = servers.map(client_address).collect::<Vec<_>>().join(",");
            }
        }

        let mut work = client.work.clone();
        let producer = match &mut work {
            ClientWorkload::Produce(produce) => Some(produce),
            ClientWorkload::Consume(consume) => consume.output.as_deref_mut(),
            _ => None,
        };
        if let Some(produce) = producer
            && cluster.is_compacted(&produce.topic)
        {
            // Brokers reject records without keys on a compacted topic.
            produce.keys.get_or_insert(COMPACTED_TOPIC_KEYS);
        }

        Client {
            id: client.id.value.clone(),
            work,
            session_timeout: client.session_timeout,
            connect,
            bootstrap,
            start: client.start.map(|start| Instant::ZERO + start),
        }
    }

    /// Determines when each step first fires. A step with a relative time is resolved after the
    /// step that it refers to.
    fn find_step_times(&mut self) {
        loop {
            let before = self.step_times.len();
            for step in &self.scenario.steps {
                if !self.step_times.contains_key(step.id.as_str())
                    && let Some(at) = self.first_time(step)
                {
                    self.step_times.insert(&step.id, at);
                }
            }
            if self.step_times.len() == before {
                return;
            }
        }
    }

    fn first_time(&self, step: &StepEntry) -> Option<u64> {
        match &step.when {
            StepTime::At(window) => {
                let from = self.time_of(&window.from)?;
                let to = self.time_of(&window.to)?;
                Some(self.rng(&step.id, "when").between(from, to.max(from)))
            }
            StepTime::Every { first, .. } => self.time_of(first),
            StepTime::Condition { .. }
            | StepTime::CoveragePoint { .. }
            | StepTime::Request { .. } => None,
        }
    }

    fn time_of(&self, point: &TimePoint) -> Option<u64> {
        let anchor = match &point.anchor {
            Anchor::Start => 0,
            Anchor::End => self.scenario.duration.as_micros(),
            Anchor::Step(step) => *self.step_times.get(step.as_str())?,
        };
        Some(point.at(anchor))
    }

    /// The planned repetitions of a step.
    fn step(&self, step: &StepEntry) -> Vec<PlannedStep> {
        let id = &step.id.value;
        let trigger = match &step.when {
            StepTime::At(window) => self.trigger(id, &window.from, &window.to, 0),
            StepTime::Every { period, first, times } => {
                let mut planned = Vec::new();
                for repetition in 1..=self.repetitions(first, period.value, *times) {
                    let later = period.saturating_mul(repetition - 1).as_micros();
                    let trigger = self.trigger(id, first, first, later);
                    planned.push(self.repetition(step, repetition, trigger));
                }
                return planned;
            }
            StepTime::CoveragePoint { name, window, after } => {
                let name = name.value.clone();
                Trigger::OnPoint { name, from: window.start, to: window.end, after: *after }
            }
            StepTime::Request { request, after } => {
                let from = request.from.as_deref().unwrap_or("*");
                let clients = self.names.senders_of(from, request.api.default_senders());
                let pattern = request.pattern.clone();
                Trigger::OnRequest { pattern, clients, after: *after }
            }
            StepTime::Condition { condition, after, times } => {
                let condition = Box::new(self.condition(condition, id));
                Trigger::When { condition, after: *after, times: *times }
            }
        };
        vec![self.repetition(step, 1, trigger)]
    }

    fn repetition(&self, step: &StepEntry, repetition: u64, trigger: Trigger) -> PlannedStep {
        let id = &step.id.value;
        // Each repetition has its own random stream, so that it can choose other nodes.
        let action = self.action(&step.action, &format!("{id}#{repetition}"));
        let undo = step.undo_after.and_then(|after| Some((after, action.undo(id)?)));
        let is_best_effort = step.is_best_effort;
        PlannedStep { id: id.clone(), repetition, trigger, undo, action, is_best_effort }
    }

    /// The number of repetitions of a step before the end of the run.
    fn repetitions(&self, first: &TimePoint, period: Duration, times: Option<u64>) -> u64 {
        // If the first time depends on a condition, the step may fire right from the start.
        let first = self.time_of(first).unwrap_or(0);
        let left = self.scenario.duration.as_micros().saturating_sub(first);
        let fit = left.div_ceil(period.as_micros().max(1));
        times.unwrap_or(u64::MAX).min(fit).min(REPETITIONS_MAX)
    }

    fn trigger(&self, id: &str, from: &TimePoint, to: &TimePoint, later: u64) -> Trigger {
        if let Some(at) = self.step_times.get(id) {
            return Trigger::At(Instant::from_micros(at.saturating_add(later)));
        }
        let Anchor::Step(step) = &from.anchor else {
            unreachable!("a step with an absolute time is in `step_times`")
        };
        let low = u64::try_from(from.offset).unwrap_or(0);
        let high = if to.anchor == from.anchor { u64::try_from(to.offset).unwrap_or(0) } else { 0 };
        let offset = self.rng(id, "when").between(low, high.max(low)).saturating_add(later);
        Trigger::After { step: step.clone(), offset }
    }

    fn action(&self, action: &Action, owner: &str) -> Action {
        let mut kind = action.kind.clone();
        if let ActionKind::Admin(admin) = &mut kind {
            self.expand_admin(admin);
        }
        let peers = action.peers.as_ref();
        let peers = peers.map(|peers| self.resolve_names(peers, &format!("{owner}/to")));
        Action {
            kind,
            targets: self.resolve_names(&action.targets, owner),
            peers,
            change: action.change.clone(),
            directory: action.directory.clone(),
        }
    }

    /// Fills in the defaults of an admin command: all brokers, and all partitions of its topic.
    fn expand_admin(&self, admin: &mut AdminAction) {
        if admin.bootstrap.is_empty() {
            let is_about_quorum =
                admin.command.changes_voters() || admin.command == AdminToolCommand::DescribeQuorum;
            admin.bootstrap.clone_from(if is_about_quorum {
                &self.controller_addresses
            } else {
                &self.broker_addresses
            });
        }
        if let AdminToolCommand::ReassignPartitions { topic, replicas, .. } = &mut admin.command
            && replicas.is_empty()
        {
            replicas.extend(self.partition_numbers(topic).map(|number| (number, None)));
        }
        if let AdminToolCommand::ElectLeaders { topic, partitions, .. } = &mut admin.command
            && let Some(topic) = topic.take()
        {
            let all = self
                .partition_numbers(&topic)
                .map(|number| TopicPartition::new(topic.as_str(), number));
            *partitions = Some(all.collect());
        }
    }

    fn partition_numbers(&self, topic: &str) -> std::ops::Range<i32> {
        0..self.names.topics.get(topic).copied().flatten().unwrap_or(1)
    }

    /// Replaces the patterns in a selector with names, and its random choices with node rankings.
    fn resolve_names(&self, selector: &Selector, owner: &str) -> Selector {
        self.resolve_names_in(selector, owner, &mut 0)
    }

    fn starts_late(&self, node: &str) -> bool {
        let clients = &self.scenario.clients;
        clients.iter().any(|client| *client.id == node && client.start != Some(Duration::ZERO))
    }

    /// Shuffles `names` for the next random choice of `owner`, which has made `choices` so far.
    fn shuffled(&self, names: Vec<String>, owner: &str, choices: &mut u32) -> Vec<String> {
        *choices += 1;
        let mut rng = self.rng(&format!("{owner}/{choices}"), "which");
        // Adding a client that starts later must not change the random order of the other nodes.
        let (late, mut ranking): (Vec<_>, Vec<_>) =
            names.into_iter().partition(|name| self.starts_late(name));
        rng.shuffle(&mut ranking);
        for client in late {
            ranking.insert(rng.between(0, ranking.len() as u64) as usize, client);
        }
        ranking
    }

    fn resolve_names_in(&self, selector: &Selector, owner: &str, choices: &mut u32) -> Selector {
        selector.map(&mut |part| match part {
            Selector::AnyHosts { count, pattern } => {
                let mut hosts = self.shuffled(self.names.hosts(pattern), owner, choices);
                hosts.truncate(usize::try_from(*count).unwrap_or(usize::MAX));
                Some(Selector::Nodes(self.names.on_hosts(&hosts)))
            }
            Selector::Any { count, selector, .. } => {
                // The selector may depend on the run, so all nodes are ranked.
                let ranking = self.shuffled(self.names.all(), owner, choices);
                let selector = Box::new(self.resolve_names_in(selector, owner, choices));
                Some(Selector::Any { count: *count, selector, ranking })
            }
            part => self.names.named(part).map(Selector::Nodes),
        })
    }

    fn condition(&self, stated: &PlannedCondition, owner: &str) -> PlannedCondition {
        let mut stated = stated.clone();
        stated.condition.visit_selectors(&mut |part| *part = self.resolve_names(part, owner));
        stated
    }

    fn expectations(&self) -> Expectations {
        let mut expect = self.scenario.expect.clone();
        let windows =
            expect.eventually.iter_mut().chain(&mut expect.never).chain(&mut expect.always);
        for stated in windows.map(|(stated, _)| stated).chain(&mut expect.finally) {
            *stated = self.condition(stated, "promise");
        }
        for outage in &mut expect.outages {
            outage.clients = self.clients_with_workload(outage);
        }
        for recovery in expect.recovery_goals_mut() {
            recovery.nodes = self.resolve_names(&recovery.nodes, "recovers");
        }
        expect
    }

    /// The clients that an expected outage names and that run its workload. For `session`, all
    /// clients with a session.
    fn clients_with_workload(&self, outage: &ExpectedOutage) -> Vec<String> {
        let mut chosen: Vec<String> = Vec::new();
        for id in outage.clients.iter().flat_map(|pattern| self.names.clients(pattern)) {
            if self
                .scenario
                .clients
                .iter()
                .any(|client| *client.id == id && performs(client, &outage.work))
                && !chosen.contains(&id)
            {
                chosen.push(id);
            }
        }
        chosen
    }
}

/// Whether a client performs the operation that an expected outage names.
fn performs(client: &ClientEntry, operation: &str) -> bool {
    match operation {
        "session" => client.work.is_zookeeper(),
        "commit" => client.work.group().is_some(),
        work => client.work.keyword() == work,
    }
}
