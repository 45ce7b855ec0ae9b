//! Random fault injection: replaces the timeline of a scenario with one that is generated from a
//! seed.
//!
//! ```text
//! 0s      10s                              40s            90s later, or the longest timeout
//! |-start-|-faults, one after another------|-healed: everything not lost permanently
//!                                            must recover, then the run ends
//! ```
//!
//! Seeds vary more than the order of faults ("swarm testing", Groce et al., ISSTA 2012). Each seed
//! first selects which fault types are enabled, how many nodes they affect, and how long they last.
//! For example, a run with only short pauses finds bugs that a mix of all fault types would mask.
//!
//! That mix searches generated clusters for violated invariants. On a user's cluster, the faults
//! are limited to failure domains by default, and nothing is allowed that the user does not allow.
//!
//! The result is an ordinary scenario, which can be run, saved and shrunk like any other.

mod aimed;
mod apache;
mod budget;
mod client_options;
mod dense_cluster;
mod dense_faults;
mod faults;
mod focused;
mod guests;
mod mix;
mod operations;
mod property;
mod quiet_phase;
mod requests;
mod workload;

pub use guests::end_of_guest_faults;

use std::borrow::Cow;

use cluster::{Cluster, Version};
use machine::{Duration, Rng, RngKey, SortedMap, SortedSet};
use report::style::pluralize;
use report::sweep_scope::SweepScope;
use scenario::build::{self, Builder, kill, start, time_of};
use scenario::chaos::{ChaosFault, ChaosSection};
use scenario::client::{Acks, ClientEntry};
use scenario::cluster_section::ServerSource;
use scenario::condition::Condition;
use scenario::expect::{ALL_KNOWN, LossCause};
use scenario::kafka_variant::KafkaVariant;
use scenario::selector::{Role, Selector};
use scenario::{Scenario, ScenarioError, ScenarioNames};
use world::guests::CallPoint;

use crate::runbook::{FINISHED, Operation};
use budget::FaultBudget;
use faults::{COORDINATOR_FAULTS, FaultGenerator, MAINTENANCE_FAULTS, Timeline};
use mix::RunKind;
use property::RunRequirements;
use workload::default_scenario;

/// The earliest time of a fault. Clients have started by then.
pub(crate) const FIRST_FAULT_AT: Duration = Duration::from_secs(10);
/// The default of `lasts`.
const FAULT_TIME: Duration = Duration::from_secs(30);
/// The interval at which dead processes are restarted after the faults, as a service manager would
/// do.
const RESTART_INTERVAL: Duration = Duration::from_secs(5);
/// The number of restart attempts during a migration. It is limited because a rollback stops the
/// controllers, which must then stay down.
const RESTARTS_BEFORE_ROLLBACK: u64 = 5;
/// The final part of the recovery window, in which servers are not restarted so that a crash loop
/// is detected.
const UNSUPERVISED_TIME: Duration = Duration::from_secs(20);
/// The step after which no more faults are injected.
const HEALED: &str = "healed";
/// The steps that restart dead servers and clients after [`HEALED`], and servers after an
/// operation.
pub(crate) const RESTARTED: [&str; 3] = ["restarted", "clients-restarted", "restarted-again"];
/// The id prefix of steps that permanently remove a node.
pub(crate) const LOST: &str = "lost-";

/// The cluster and workload for which random scenarios are generated.
#[derive(Clone, Debug)]
pub enum ChaosSource {
    /// The cluster and the clients of a scenario.
    Scenario(Box<Scenario>, Box<Cluster>),
    /// The cluster that these files describe, with generated clients.
    Files(Vec<String>, Box<Cluster>, Option<KafkaVariant>),
    /// Three ZooKeeper servers and three brokers, with generated clients.
    Default,
    /// Like `Default`, but for this Kafka version and mode. In KRaft mode, the seed also determines
    /// the quorum's type and size.
    KafkaVariant(KafkaVariant),
    /// The runs of `KafkaVariant` for some seeds, and small clusters with focused or dense faults
    /// for the others. This is what `sweep` runs without a file.
    Portfolio(KafkaVariant),
    /// Short runs of small clusters for this release on the Apache engine, with settings and faults
    /// that the model lacks.
    Apache(KafkaVariant, Version),
}

impl ChaosSource {
    /// Says what the runs are checked for, and under which faults.
    ///
    /// # Errors
    /// Returns an error if the `[chaos]` table does not fit the cluster.
    pub fn scope(&self) -> Result<SweepScope, ScenarioError> {
        let mut scope = SweepScope {
            faults: "any number of nodes at a time, some of them permanently".to_owned(),
            ..SweepScope::default()
        };
        let (base, cluster) = match self {
            Self::Scenario(base, cluster) => (&**base, cluster),
            Self::Files(files, cluster, kafka_variant) => {
                (&default_scenario(files, Some(cluster), *kafka_variant, false, 1)?, cluster)
            }
            _ => return Ok(scope),
        };

        let property = RunRequirements::of(base, cluster);
        let section = base.chaos.clone().unwrap_or_default();
        let names = ScenarioNames::new(base, cluster);
        if !base.guests.is_empty() {
            scope.faults = "any guests, and one node of the cluster at a time".to_owned();
        } else if let Some(budget) = FaultBudget::new(base, &section, &property, &names, cluster)? {
            scope.faults = budget.to_string();
        } else if let Some(nodes) = nodes_at_once(base, &section, cluster) {
            scope.faults = format!("up to {} at a time", pluralize(nodes, "node", "nodes"));
        } else {
            scope.faults = "any combination that [chaos] allows, and permanent losses".to_owned();
        }

        scope.has_own_clients = matches!(self, Self::Scenario(..));
        scope.expectations = property.claims;
        scope.not_applicable = property.not_applicable;
        scope.sometimes.clone_from(&base.expect.sometimes);
        Ok(scope)
    }

    /// Generates the random scenario for `seed`, and its cluster.
    ///
    /// # Errors
    /// Returns an error if the `[chaos]` table or an imported topic does not fit the cluster.
    pub fn generate(&self, seed: u64) -> Result<(Scenario, Cluster), ScenarioError> {
        self.generate_with_calls(seed, &[])
    }

    /// Like [`Self::generate`], but also aims faults at these calls of the scenario's guests.
    ///
    /// # Errors
    /// Those of [`Self::generate`].
    pub fn generate_with_calls(
        &self,
        seed: u64,
        calls: &[CallPoint],
    ) -> Result<(Scenario, Cluster), ScenarioError> {
        if let Self::Portfolio(kafka_variant) = self
            && mix::kind_of(seed) == RunKind::General
        {
            return Self::KafkaVariant(*kafka_variant).generate(seed);
        }

        let upgrade = match self {
            Self::KafkaVariant(kafka_variant) => {
                operations::for_generated_cluster(*kafka_variant, seed)
            }
            _ => None,
        };
        let (operation, variant_before) = upgrade.unzip();

        let generated = |files, imported: Option<&Cluster>, kafka_variant| {
            let migrates = operation == Some(Operation::Migrate);
            let mut base = default_scenario(files, imported, kafka_variant, migrates, seed)?;
            let cluster = base.build_cluster(imported.cloned());
            let cluster = cluster.expect("the scenario has imported or generated nodes");
            client_options::vary(&mut base.clients, &cluster, imported.is_none(), seed);
            Ok::<_, ScenarioError>((Cow::Owned(base), cluster))
        };
        let (base, cluster) = match self {
            Self::Scenario(base, cluster) => (Cow::Borrowed(&**base), (**cluster).clone()),
            Self::Files(files, imported, kafka_variant) => {
                generated(files, Some(imported), *kafka_variant)?
            }
            Self::Portfolio(kafka_variant) => {
                let base = match mix::kind_of(seed) {
                    RunKind::Focused(number) => focused::scenario(number, *kafka_variant, seed)?,
                    RunKind::Dense(number) => {
                        dense_cluster::scenario(number, *kafka_variant, seed)?
                    }
                    RunKind::General => unreachable!("these seeds were handled above"),
                };
                let cluster = base.build_cluster(None).expect("the nodes are generated");
                (Cow::Owned(base), cluster)
            }
            Self::Apache(kafka_variant, version) => {
                let mut base = apache::scenario(*kafka_variant, *version, seed)?;
                let cluster = base.build_cluster(None).expect("the nodes are generated");
                client_options::vary(&mut base.clients, &cluster, true, seed);
                (Cow::Owned(base), cluster)
            }
            Self::Default => generated(&[], None, None)?,
            Self::KafkaVariant(kafka_variant) => {
                generated(&[], None, variant_before.or(Some(*kafka_variant)))?
            }
        };

        let mut section = base.chaos.clone().unwrap_or_default();
        if matches!(self, Self::Default | Self::KafkaVariant(_)) {
            section.faults = survivable_faults();
            section.faults.extend(workload::destructive_operations(seed));
        }
        if operation == Some(Operation::Migrate) {
            section.lasts = Some(Duration::from_secs(60));
        }
        let operation = match operation {
            None if cluster.is_migrating() => Some(Operation::Migrate),
            chosen => chosen,
        };

        let scenario =
            Scenario::try_from(generate(&base, section, &cluster, operation, self, calls, seed)?)?;
        let problems = scenario.check(&cluster);
        if problems.is_empty() { Ok((scenario, cluster)) } else { Err(problems.into()) }
    }
}

/// How many nodes of a user's cluster may be faulty at once, if there are no failure domains.
fn nodes_at_once(base: &Scenario, section: &ChaosSection, cluster: &Cluster) -> Option<u64> {
    let is_default = section.domain.is_none() && budget::needs_general_mix(base, cluster);
    section.at_once.or(is_default.then_some(1))
}

/// The default kinds of faults, unless they are limited to failure domains.
fn survivable_faults() -> Vec<ChaosFault> {
    ChaosFault::ALL
        .into_iter()
        .map(|(_, fault)| fault)
        .filter(|fault| !fault.destroys_data() && !fault.needs_jvm())
        .collect()
}

fn generate(
    base: &Scenario,
    mut section: ChaosSection,
    cluster: &Cluster,
    operation: Option<Operation>,
    source: &ChaosSource,
    calls: &[CallPoint],
    seed: u64,
) -> Result<Builder, ScenarioError> {
    let written_names = ScenarioNames::new(base, cluster);
    if let Some(nodes) = &section.nodes
        && written_names.static_nodes(nodes).is_none()
    {
        let message = format!("`{nodes}` depends on the run, but faults are chosen before it");
        let help = "use names, patterns, hosts, zones, `brokers` or `controllers` in `nodes`";
        return Err(ScenarioError::in_file("[chaos]", message).with_help(help));
    }

    let is_own = matches!(source, ChaosSource::Scenario(..) | ChaosSource::Files(..));
    let lists_faults = is_own && !section.faults.is_empty();
    let property = RunRequirements::of(base, cluster);
    if !base.guests.is_empty() {
        return guests::generate(base, section, &property, cluster, calls, seed);
    }
    let mut budget = None;
    if is_own {
        budget = FaultBudget::new(base, &section, &property, &written_names, cluster)?;
        section.at_once = nodes_at_once(base, &section, cluster);
    }
    if let Some(budget) = &budget {
        section.faults.clone_from(&budget.faults);
    }
    choose_fault_kinds(&mut section, base, cluster)?;

    // Removing the timeline also removes the topics and group members that its steps create.
    let declared =
        Scenario { seed: Some(seed), fingerprint: None, saved_by: None, ..base.without_timeline() };
    let base = &*declared.with_members();
    let names = ScenarioNames::new(base, cluster);

    let episodes = budget.as_ref().map(|budget| budget.episodes(seed)).unwrap_or_default();
    let is_dense =
        matches!((source, mix::kind_of(seed)), (ChaosSource::Portfolio(_), RunKind::Dense(_)));
    let healed_at = match episodes.last() {
        _ if is_dense => dense_faults::healed_at(cluster),
        Some(last) => last.end(),
        None => FIRST_FAULT_AT + section.lasts.unwrap_or(FAULT_TIME),
    };

    let mut swarm = Swarm::new(base, &section, &names, seed);
    swarm.is_budgeted = !lists_faults && budget.is_none();
    let is_apache = matches!(source, ChaosSource::Apache(..));
    if is_apache || matches!(source, ChaosSource::Portfolio(_)) || budget.is_some() {
        swarm.focus_on(section.faults, &names);
    }
    if is_apache {
        // The faults have half the usual time, and a listed topic deletion always takes place.
        swarm.count = swarm.count.div_ceil(2);
        swarm.deleted_topic = deleted_topic(base, &swarm.faults);
        swarm.faults.retain(|fault| *fault != ChaosFault::DeleteTopic);
    }
    let voters = match base.cluster_section.source {
        ServerSource::Controllers { voters, .. } => names.servers.len().min(voters as usize),
        _ => names.servers.len(),
    };
    let operation = match operation {
        None if swarm.has_roll => Some(Operation::Restart),
        chosen => chosen,
    };

    // Applications under test and maintenance operations need every node to come back.
    let lost = if base.application.is_some() || operation.is_some() || budget.is_some() || is_dense
    {
        Vec::new()
    } else {
        // A loss doubles the cost of a short run, which must wait for every timeout to detect it.
        swarm.choose_lost_nodes(&names, voters, if is_apache { 12 } else { 3 })
    };
    let generator = FaultGenerator::new(&swarm, &names, cluster, &base.clients, healed_at);
    let Timeline { mut faults, replaced_disk } = match budget {
        Some(_) => budget::timeline(&episodes, &generator, &names, cluster.is_kraft()),
        None if is_dense => dense_faults::timeline(&swarm, &generator, &names, cluster),
        None => generator.generate(&lost),
    };
    if is_apache {
        faults.extend(apache::faults(&swarm, &names, base, cluster, &lost));
    }

    let kinds: SortedSet<&str> = faults.iter().map(|fault| fault.kind).collect();
    // A node can also be lost permanently through a power loss.
    if kinds.contains(ChaosFault::PowerLoss.keyword()) {
        swarm.faults.push(ChaosFault::PowerLoss);
    }
    let kinds = kinds.into_iter().collect::<Vec<_>>().join(", ");

    // The recovery phase restarts every node that is not lost permanently.
    let nodes = Selector::nodes(names.cluster_nodes().filter(|node| !lost.contains(node)));
    let restart_dead = start(nodes.clone()).best_effort(true);
    let recovery_time = quiet_phase::recovery_time(&base.clients, cluster);
    let restarts = if cluster.is_migrating() {
        RESTARTS_BEFORE_ROLLBACK
    } else {
        restarts_in(recovery_time.saturating_sub(UNSUPERVISED_TIME))
    };
    let mut quiet_time = recovery_time + RESTART_INTERVAL;
    if operation.is_some() {
        quiet_time = quiet_time + operations::time_limit(cluster);
    }

    let mut scenario = Builder::from(declared.clone())
        .description(&format!("Random faults generated from seed {seed}: {kinds}."))
        .duration(healed_at + quiet_time)
        .steps(faults.into_iter().map(|fault| fault.step))
        .step(restart_dead.clone().id(HEALED).at(healed_at))
        .step(repeat_after(HEALED, restart_dead.clone().id(RESTARTED[0]), restarts));

    let deleted_topic = swarm.deleted_topic.as_ref().map(|(topic, _)| topic.name.as_str());
    let mut new_clients = Vec::new();
    // Probes would change the totals that the expectations read.
    if base.application.is_none() && property.claims.is_empty() {
        for (name, client) in quiet_phase::new_clients(
            &base.clients,
            deleted_topic,
            healed_at + Duration::from_secs(1),
        ) {
            scenario = scenario.client(client);
            new_clients.push(name);
        }
    }

    let so_far = Scenario::try_from(scenario.clone())?;
    let supervised =
        quiet_phase::supervised_clients(&so_far, cluster, healed_at + RESTART_INTERVAL);
    if !supervised.is_empty() {
        let restart = start(Selector::nodes(&supervised)).best_effort(true);
        scenario =
            scenario.step(repeat_after(HEALED, restart.id(RESTARTED[1]), restarts_in(quiet_time)));
    }

    // With an operation, the time for recovery starts only once that has finished.
    let (last_step, nodes) = match &operation {
        None => (HEALED, nodes),
        Some(operation) => {
            let rng = &mut stream(seed, "migration");
            scenario = scenario.steps(operations::steps(
                operation,
                cluster,
                replaced_disk.as_deref(),
                rng,
            ));
            if !cluster.is_migrating() {
                scenario =
                    scenario.step(repeat_after(FINISHED, restart_dead.id(RESTARTED[2]), restarts));
            }
            if !new_clients.is_empty() {
                let renewed =
                    kill(Selector::nodes(&new_clients)).lasting(Duration::from_millis(10));
                scenario = scenario.step(renewed.when(Condition::done(FINISHED)).best_effort(true));
            }
            (FINISHED, Selector::union([Selector::Servers, Selector::Brokers]))
        }
    };

    // With an operation, the duration is a generous time limit that no run needs to use up.
    let goes_on = swarm.is_long_run && operation.is_none();
    let recovery = build::recovers(recovery_time, time_of(last_step))
        .nodes(nodes)
        .ends_run(!goes_on && property.allows_early_end(healed_at));
    let scenario = property.add_to(scenario.try_into()?, last_step, healed_at, &lost);
    let scenario = scenario.expect(recovery.into_phase(new_clients));
    Ok(if is_own { scenario } else { relax_invariants(scenario, base, &swarm) })
}

fn restarts_in(time: Duration) -> u64 {
    time.as_millis() / RESTART_INTERVAL.as_millis()
}

/// Repeats `restart` at every [`RESTART_INTERVAL`] after the step `step_id`.
fn repeat_after<K>(step_id: &str, restart: build::Step<K>, times: u64) -> build::Step<K> {
    restart.every(RESTART_INTERVAL).times(times).starting(time_of(step_id) + RESTART_INTERVAL)
}

/// Fills in the default kinds of faults, and removes those that do not suit the scenario.
fn choose_fault_kinds(
    section: &mut ChaosSection,
    base: &Scenario,
    cluster: &Cluster,
) -> Result<(), ScenarioError> {
    if section.faults.is_empty() {
        section.faults = survivable_faults();
    }
    // If it is the only kind, it stays, so that the error below can name what it needs.
    if missing_precondition(ChaosFault::ChangeVoters, base, cluster).is_some()
        && section.faults.len() > 1
    {
        section.faults.retain(|fault| *fault != ChaosFault::ChangeVoters);
    }

    let mut missing = Vec::new();
    for fault in &section.faults {
        if let Some(precondition) = missing_precondition(*fault, base, cluster) {
            missing.push(format!("`{}` needs {precondition}", fault.keyword()));
        }
    }
    if missing.len() == section.faults.len() {
        let message = format!("none of the faults applies to this cluster: {}", missing.join("; "));
        return Err(ScenarioError::in_file("[chaos]", message)
            .with_help("add other fault types to `faults`"));
    }

    if base.application.is_some() && base.chaos.is_none() {
        // Omit power loss and disk replacement, which can make Kafka lose acknowledged records,
        // whatever the application does.
        section
            .faults
            .retain(|fault| ![ChaosFault::PowerLoss, ChaosFault::ReplaceDisk].contains(fault));
    }
    Ok(())
}

/// If a fault type can have no effect in this scenario, returns the missing precondition.
fn missing_precondition(
    fault: ChaosFault,
    base: &Scenario,
    cluster: &Cluster,
) -> Option<&'static str> {
    use ChaosFault::*;
    let has_group = base.clients.iter().any(|client| client.work.group().is_some());
    let (is_met, precondition) = match fault {
        ChangeVoters => {
            let is_dynamic = cluster
                .all_controllers()
                .any(|node| node.list("controller.quorum.voters").next().is_none());
            (is_dynamic, "a dynamic KRaft quorum")
        }
        ForceStandalone => (!cluster.controllers.is_empty(), "a dedicated controller"),
        UnregisterBroker => (cluster.is_kraft() && cluster.brokers.len() > 1, "two KRaft brokers"),
        ReplaceDisk => {
            (cluster.brokers.iter().any(|node| !node.is_controller()), "a dedicated broker")
        }
        ExpireSession | ElectLeaders | CreateTopic | Describe | UncleanElection | Roll => {
            (!cluster.brokers.is_empty(), "a broker")
        }
        AlterConfig | AddPartitions | ReassignPartitions | DeleteTopic => {
            (!cluster.topics.is_empty() || !base.cluster_section.topics.is_empty(), "a topic")
        }
        ChangeMembers | DeleteGroup => (has_group, "a consumer group"),
        ClientFailure => {
            let has_transactions = base.clients.iter().any(is_transactional);
            (has_group || has_transactions, "a consumer group or a transactional producer")
        }
        FailRequests => {
            (base.clients.iter().any(|client| client.work.topic().is_some()), "a Kafka client")
        }
        _ => return None,
    };
    if is_met { None } else { Some(precondition) }
}

fn is_transactional(client: &ClientEntry) -> bool {
    client.work.producer().is_some_and(|producer| producer.transactions.is_some())
}

/// Tells the invariants to allow known issues, and the losses that Kafka's design permits for these
/// faults. This is only for generated clusters.
fn relax_invariants(mut scenario: Builder, base: &Scenario, swarm: &Swarm) -> Builder {
    let mut losses = SortedSet::new();
    for client in &base.clients {
        let Some(topic) = client.work.topic() else { continue };
        let mut causes = swarm.allowed_losses();
        if client.work.producer().is_some_and(|producer| producer.acks != Acks::All) {
            causes.push(LossCause::AcksOne);
        }
        for cause in causes {
            let offsets = client.work.group().map(|_| broker::topic_names::CONSUMER_OFFSETS);
            let topics = client.work.written_topics().chain([topic]).chain(offsets);
            losses.extend(topics.map(|topic| (topic, cause)));
        }
    }
    for (topic, cause) in losses {
        scenario = scenario.expect(build::allowed_loss(topic, cause));
    }

    let destroys_metadata = [ChaosFault::Wipe, ChaosFault::BitRot, ChaosFault::ForceStandalone];
    if destroys_metadata.iter().any(|fault| swarm.faults.contains(fault)) {
        scenario = scenario.expect(build::allowed_metadata_loss());
    }
    scenario.expect(build::known_issue(ALL_KNOWN))
}

/// The swarm configuration: the per-seed choices that apply to all faults.
struct Swarm {
    seed: u64,
    /// The fault types enabled for this seed.
    faults: Vec<ChaosFault>,
    /// The enabled fault types that last throughout.
    jvm_faults: Vec<ChaosFault>,
    /// The nodes that faults can target.
    nodes: Vec<String>,
    /// The clients whose failure a coordinator has to handle.
    coordinated_clients: Vec<String>,
    /// A client that fails at about the same time as its coordinator, and a selector for that
    /// coordinator.
    client_and_coordinator: Option<(String, Selector)>,
    /// The consumer groups, each with the members that run from the start.
    groups: SortedMap<String, Vec<String>>,
    has_transactions: bool,
    may_fail_clients: bool,
    /// The topic to delete, if any, and the clients that use it.
    deleted_topic: Option<(cluster::Topic, Vec<String>)>,
    /// Whether faults are also injected at coverage points.
    is_aimed: bool,
    /// The maximum number of nodes that are faulty at the same time.
    at_once: u64,
    /// The number of faults.
    count: u64,
    /// The minimum and maximum duration of a fault.
    lasts: (Duration, Duration),
    /// Whether a broker is also stopped while two others are partitioned from each other.
    splits_successors: bool,
    /// Whether faults come in bursts, so that they interrupt transitions in progress.
    is_burst: bool,
    /// Whether a fault may affect several servers or brokers simultaneously, like a rack failure.
    is_correlated: bool,
    /// Whether the controller is also partitioned while it has requests to send.
    hits_controller: bool,
    /// Whether the run continues after recovery, to exercise invariants with long time limits.
    is_long_run: bool,
    /// Whether an operator also changes a topic while one of its brokers is down.
    has_maintenance: bool,
    /// Whether a rolling restart of the brokers runs during the faults.
    has_roll: bool,
    /// Whether faults may target clients. Setting `nodes` in the `[chaos]` table disables this.
    may_hit_clients: bool,
    /// Whether request faults also hit the requests that brokers send.
    fails_server_requests: bool,
    /// Whether faults stay within what Kafka can survive: they spare the last copy of a record, and
    /// set no clock back by longer than the recovery takes.
    is_budgeted: bool,
}

impl Swarm {
    fn new(base: &Scenario, section: &ChaosSection, names: &ScenarioNames, seed: u64) -> Self {
        let rng = |purpose| stream(seed, purpose);
        let mut faults = subset(&mut rng("kinds"), &section.faults);
        let deleted_topic = deleted_topic(base, &faults);
        let has_roll = faults.contains(&ChaosFault::Roll)
            && !names.brokers.is_empty()
            && base.application.is_none()
            && (faults.len() == 1 || rng("roll").random_ratio(1, 6));
        // These occur at most once per run, so they are not generated like the other faults.
        let jvm_faults = Vec::from_iter(faults.extract_if(.., |fault| fault.needs_jvm()));
        faults.retain(|fault| ![ChaosFault::DeleteTopic, ChaosFault::Roll].contains(fault));
        // The generator needs at least one kind to choose from, and this one is harmless.
        if faults.is_empty() {
            faults.push(ChaosFault::Describe);
        }

        let selected = section.nodes.as_ref().and_then(|nodes| names.static_nodes(nodes));
        let mut nodes = selected.unwrap_or_else(|| names.cluster_nodes().cloned().collect());
        let mut nodes_rng = rng("nodes");
        // Repeated faults on a few nodes reach states that evenly spread faults do not.
        if nodes_rng.random_ratio(1, 2) && nodes.len() > 1 {
            nodes_rng.shuffle(&mut nodes);
            nodes.truncate(nodes_rng.between(1, nodes.len() as u64 - 1) as usize);
        }

        let most = section.at_once.unwrap_or(nodes.len() as u64).max(1);
        let longest = section.lasts.unwrap_or(FAULT_TIME);
        let lasts = match rng("lasts").below(3) {
            0 => (Duration::from_millis(10), Duration::from_secs(2)),
            1 => (Duration::from_secs(2), longest),
            _ => (Duration::from_millis(10), longest),
        };

        // Fault combinations choose their own nodes, so they are disabled if the scenario limits
        // the targets.
        let has_free_targets = section.nodes.is_none() && section.at_once.is_none();
        let may_combine = has_free_targets && names.brokers.len() > 1;
        let may_split_successors =
            may_combine && contains_all(&faults, &[ChaosFault::Partition, ChaosFault::Stop]);
        let may_hit_controller =
            may_combine && contains_all(&faults, &[ChaosFault::Partition, ChaosFault::CreateTopic]);
        let may_fail_clients = contains_all(&section.faults, &COORDINATOR_FAULTS);
        let is_long_run = is_long_run(seed);

        let coordinated: Vec<_> = base
            .clients
            .iter()
            .filter(|client| {
                section.nodes.is_none()
                    && (is_transactional(client) || client.work.group().is_some())
            })
            .collect();
        let hits_coordinator =
            may_combine && may_fail_clients && rng("coordinator").random_ratio(2, 3);
        let client = rng("coordinated-client").choose(&coordinated);
        let client = if hits_coordinator { client } else { None };

        let mut groups: SortedMap<_, Vec<_>> = SortedMap::new();
        for client in &coordinated {
            if let Some(group) = client.work.group() {
                groups.entry(group.to_owned()).or_default().push(client.id.value.clone());
            }
        }

        Self {
            client_and_coordinator: client.map(|client| {
                let coordinator = match client.work.group() {
                    Some(group) => Selector::role(Role::Coordinator(group.to_owned())),
                    None => Selector::leader(broker::topic_names::TRANSACTION_STATE, 0),
                };
                (client.id.value.clone(), coordinator)
            }),
            coordinated_clients: coordinated
                .iter()
                .map(|client| client.id.value.clone())
                .chain(names.instances.iter().cloned())
                .collect(),
            hits_controller: may_hit_controller && rng("controller").random_ratio(1, 3),
            is_long_run,
            has_roll: has_roll && has_free_targets,
            may_hit_clients: section.nodes.is_none(),
            fails_server_requests: false,
            is_budgeted: false,
            groups,
            has_transactions: coordinated.iter().copied().any(is_transactional),
            may_fail_clients,
            deleted_topic,
            is_aimed: has_free_targets && rng("aimed").random_ratio(1, 2),
            has_maintenance: may_combine
                && contains_all(&section.faults, &MAINTENANCE_FAULTS)
                && is_long_run
                && rng("maintenance").random_ratio(3, 4),
            seed,
            faults,
            jvm_faults,
            at_once: rng("at-once").between(1, most),
            nodes,
            count: rng("count").between(1, 12),
            lasts,
            splits_successors: may_split_successors && rng("successors").random_ratio(1, 6),
            is_burst: rng("burst").random_ratio(1, 3),
            is_correlated: section.at_once.is_none() && rng("correlated").random_ratio(1, 4),
        }
    }

    /// Uses all of a few kinds of faults, densely and on every node, instead of a random subset.
    fn focus_on(&mut self, faults: Vec<ChaosFault>, names: &ScenarioNames) {
        self.faults = faults;
        self.nodes = names.cluster_nodes().cloned().collect();
        self.at_once = self.nodes.len() as u64;
        self.count += 4;
        self.is_long_run = false;
        self.fails_server_requests = true;
    }

    /// The targets of a fault that destroys data. The budget is applied when the fault fires.
    fn destructible(&self, nodes: Selector) -> Selector {
        if self.is_budgeted { nodes.without(Selector::role(Role::LastCopies)) } else { nodes }
    }

    /// Chooses the permanently lost nodes, in one of `one_in` seeds. At least one broker and a
    /// majority of the initial voters always remain.
    fn choose_lost_nodes(&self, names: &ScenarioNames, voters: usize, one_in: u64) -> Vec<String> {
        let mut rng = stream(self.seed, "lost");
        if !rng.random_ratio(1, one_in) {
            return Vec::new();
        }

        let servers_max = voters.saturating_sub(1) / 2;
        let brokers_max = names.brokers.len().saturating_sub(1);
        let mut candidates = self.nodes.clone();
        // A program that never comes back could not meet its expectations.
        candidates.retain(|node| !names.java_clients.contains(node));
        rng.shuffle(&mut candidates);

        let mut lost: Vec<String> = Vec::new();
        for node in candidates.into_iter().take(rng.between(1, 2) as usize) {
            let has_room = |group: &[String], max| {
                !group.contains(&node)
                    || lost.iter().filter(|other| group.contains(other)).count() < max
            };
            if has_room(&names.servers, servers_max) && has_room(&names.brokers, brokers_max) {
                lost.push(node);
            }
        }
        lost
    }

    /// The loss rules under which Kafka may lose acks=all records after these faults.
    fn allowed_losses(&self) -> Vec<LossCause> {
        let is_damaged = self.faults.contains(&ChaosFault::ReplaceDisk)
            || self.faults.iter().any(|fault| fault.damages_disks());
        let mut rules = Vec::new();
        if self.faults.contains(&ChaosFault::UncleanElection) {
            rules.push(LossCause::UncleanElection);
        }
        // Kafka does not fsync records before it acknowledges them. If a known issue loses metadata
        // in the same way, that counts as external damage.
        if is_damaged || self.faults.contains(&ChaosFault::PowerLoss) {
            rules.extend([LossCause::LostDiskData, LossCause::ExternalDamage]);
        }
        rules
    }
}

fn contains_all(faults: &[ChaosFault], needed: &[ChaosFault]) -> bool {
    needed.iter().all(|fault| faults.contains(fault))
}

fn deleted_topic(base: &Scenario, faults: &[ChaosFault]) -> Option<(cluster::Topic, Vec<String>)> {
    if !faults.contains(&ChaosFault::DeleteTopic) {
        return None;
    }
    let topic = &base.cluster_section.topics.last()?.value;
    let users = base.clients.iter().filter(|client| {
        client.work.written_topics().chain(client.work.topic()).any(|name| topic.name == name)
    });
    Some((topic.clone(), users.map(|client| client.id.value.clone()).collect()))
}

/// Whether the run for this seed continues after recovery.
fn is_long_run(seed: u64) -> bool {
    stream(seed, "goes-on").random_ratio(1, 12)
}

/// The random stream for one kind of decision.
fn stream(seed: u64, purpose: &'static str) -> Rng {
    Rng::for_key(seed, "chaos", 0, RngKey { component: 0, purpose })
}

/// A random non-empty subset.
fn subset<T: Copy>(rng: &mut Rng, all: &[T]) -> Vec<T> {
    // Each item is included with the same probability: a quarter, a half or three quarters.
    let parts = rng.between(1, 3);
    let mut chosen = Vec::new();
    for item in all {
        if rng.random_ratio(parts, 4) {
            chosen.push(*item);
        }
    }
    if chosen.is_empty() { rng.choose(all).copied().into_iter().collect() } else { chosen }
}
