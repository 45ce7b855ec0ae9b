//! Simulates an operation without faults, with a failure in each stage, and with a rollback after
//! each stage. Every run is an ordinary scenario. A runbook gate is justified by a run that is
//! worse without it.
//!
//! An operation is a list of stages. Each cell of the results table is a scenario that consists of
//! these stages, one failure, and possibly a rollback. The runbook takes its configuration changes
//! from the same steps, and random runs follow the same stages, so every recommendation has been
//! simulated.

#![allow(missing_docs, reason = "only the CLI uses this crate")]

mod failure;
pub mod plan_report;
mod preflight;
mod trial;

use std::path::Path;

use cluster::{Broker, Cluster, Topic};
use explore::parallel::in_parallel;
use machine::Duration;
use runner::RunObserver;
use scenario::build::{self, Builder, ClientOperation, END, START};
use scenario::cluster_section::ControllerLayout;
use scenario::expect::{ALL_KNOWN, LossCause};
use scenario::kafka_variant::KafkaVariant;
use scenario::roll::TOOLS;
use scenario::{ScenarioError, TargetCluster};
use what_if::SourceCluster;

use crate::plan_report::{
    Cell, FileChange, Gate, OperationReport, Outcome, Row, RunbookStep, ToolResult,
};
pub use explore::runbook::Operation;
use explore::runbook::{COPY, DUAL_WRITE, FINALIZE, Safeguard, Stage, TO_KRAFT, TO_MIGRATION};
use failure::Failure;
use trial::{Direction, Trial, Trials, with_end_criteria};

/// The broker catch-up times, in seconds, that are tested to find the longest one for which each
/// restart tool is safe.
const CATCH_UP_TIMES: [u64; 15] = [0, 2, 5, 10, 15, 20, 30, 45, 60, 75, 90, 105, 120, 180, 300];
/// The number of seeds for the fault-free operation. The worst result is reported.
const SEEDS: u64 = 3;

pub struct PlanOptions<'a> {
    /// One of [`TOOLS`].
    pub tool: &'a str,
    /// The broker catch-up time; `None` to use the cluster's.
    pub catch_up_time: Option<Duration>,
    pub kafka_variant: Option<KafkaVariant>,
    /// The number of controllers that a migration adds, unless the input files define them.
    pub controllers: u64,
    pub seed: u64,
    /// Where the scenarios will be saved.
    pub directory: &'a Path,
    /// Receives the number of finished runs and the total for the current phase.
    pub on_progress: &'a (dyn Fn(usize, usize) + Sync),
}

/// Simulates the operation on the cluster and builds its report.
///
/// # Errors
/// The operation does not apply to the cluster.
pub fn rehearse(
    source: &SourceCluster,
    operation: &Operation,
    options: &PlanOptions<'_>,
) -> Result<OperationReport, ScenarioError> {
    let (trials, whole) = prepare(source, operation, options)?;
    let fault_free = Trial {
        stage: 0,
        failure: Failure::None,
        direction: Direction::Forward,
        tool: options.tool,
        safeguards: Safeguard::DOCUMENTED.into(),
        catch_up_time: options.catch_up_time.unwrap_or(whole.hardware.catch_up_time),
        disables_dns_cache: false,
        seed: options.seed,
    };
    let stages = trials.runbook(&fault_free).stages();
    let planner = Planner { trials, stages, fault_free, options };
    let (steps, rollback_steps) = planner.runbook()?;
    let partitions =
        |cluster: &Cluster| cluster.topics.iter().map(|topic| topic.partitions as u64).sum();
    let mut report = OperationReport {
        operation: describe(operation),
        tool: options.tool.to_owned(),
        catch_up_time: planner.fault_free.catch_up_time.as_micros(),
        partitions: partitions(&whole),
        simulated_partitions: partitions(&planner.trials.cluster),
        blockers: preflight::blockers(operation, &whole),
        notes: preflight::notes(operation, &whole),
        fault_free: named(
            "fault-free",
            planner.trials.with_safety_criteria(planner.worst_of_seeds(&planner.fault_free)),
        ),
        point_of_no_return: planner
            .stages
            .iter()
            .find(|stage| stage.id == FINALIZE)
            .map(|stage| stage.title.clone()),
        rows: Vec::new(),
        tools: Vec::new(),
        gates: Vec::new(),
        steps: Vec::new(),
        rollback_steps: Vec::new(),
    };
    if report.fault_free.stops.is_none() {
        report.rows = planner.rows();
        report.gates = planner.gates();
        (report.steps, report.rollback_steps) = (steps, rollback_steps);
    }
    if let Some(kafka_variant) = options.kafka_variant {
        report.notes.push(format!(
            "the simulation assumes a completed upgrade to {kafka_variant}, including the \
             protocol version. The runbook does not cover that upgrade"
        ));
    }
    if *operation == Operation::Restart {
        report.tools = in_parallel(&TOOLS, options.on_progress, |tool| planner.try_tool(tool));
    } else if options.tool != TOOLS[0] {
        report.tools = vec![planner.try_tool(options.tool)];
    }
    Ok(report)
}

fn describe(operation: &Operation) -> String {
    match operation {
        Operation::Restart => "the rolling restart".to_owned(),
        Operation::Set(_) => "the configuration change".to_owned(),
        Operation::Upgrade(release) => format!("the upgrade to {release}"),
        Operation::Replace(node) => format!("the replacement of {node}"),
        Operation::Remove(node) => format!("the removal of {node}"),
        Operation::Migrate => "the migration to KRaft".to_owned(),
    }
}

/// Prepares the operation's trial runs on a scaled-down cluster. Also returns the full cluster with
/// all its topics.
fn prepare<'a>(
    source: &SourceCluster,
    operation: &'a Operation,
    options: &PlanOptions<'_>,
) -> Result<(Trials<'a>, Cluster), ScenarioError> {
    let mut base = source.scenario("plan", options.directory);
    base.duration = Duration::from_secs(1).into();
    // Failures are injected into individual nodes, even if nodes share a machine.
    base.hosts.clear();
    base.cluster_section.kafka_variant =
        options.kafka_variant.or(base.cluster_section.kafka_variant);
    // If this Kafka version is only approximated, the preflight checks and notes report it.
    let stated_version = base.source.take_approximated_kafka();
    let target = source.imported.clone().map_or(TargetCluster::FromScenario, TargetCluster::from);
    let mut whole = target.resolve(&base)?;
    if whole.topics.is_empty() {
        whole.topics.clone_from(&source.cluster.topics);
    }
    if options.kafka_variant.is_some() || stated_version.is_some() {
        whole.kafka_nodes_mut().for_each(|node| node.stated_version = stated_version);
    }
    check_fits(operation, &whole)
        .map_err(|(message, help)| ScenarioError::new("", message, &help))?;

    let section = &mut base.cluster_section;
    if *operation == Operation::Migrate && !whole.is_migrating() {
        section.migrate_to = Some((options.controllers, ControllerLayout::default()).into());
    }
    section.retain_topics(|_| false);
    section.has_only_own_topics = true;
    let topics = preflight::reduced_topics(&whole);
    for topic in &topics {
        let entry = build::topic(&topic.name).replicas(topic.assignment.values().cloned());
        let entry =
            topic.config.iter().fold(entry, |entry, (key, value)| entry.config(key, &**value));
        section.topics.push(Topic::from(entry).into());
    }
    let mut scenario = Builder::from(base)
        .expect(build::known_issue(ALL_KNOWN))
        .expect(build::outage(ClientOperation::new("produce", "*")).may_begin(START..=END));
    for (number, topic) in (1..).zip(&topics) {
        let load = build::produce(&topic.name).rate(topic.assignment.len().div_ceil(8) as u64);
        scenario = scenario.client(build::client(&format!("producer-{number}")).does(load));
        for cause in
            [LossCause::UncleanElection, LossCause::LostDiskData, LossCause::ExternalDamage]
        {
            scenario = scenario.expect(build::allowed_loss(&topic.name, cause));
        }
    }
    let base = scenario.try_into()?;
    let cluster = target.resolve(&base)?;
    Ok((Trials { operation, base, cluster, target }, whole))
}

/// Checks that the operation applies to the cluster. The error holds a message and a hint.
fn check_fits(operation: &Operation, cluster: &Cluster) -> Result<(), (String, String)> {
    let reject = |message: &str, help: &str| Err((message.to_owned(), help.to_owned()));
    let Some(first) = cluster.brokers.first() else {
        return reject("the cluster has no brokers", "pass the broker files as well");
    };
    let release = first.release;
    match operation {
        Operation::Remove(_) | Operation::Upgrade(_) if cluster.is_migrating() => reject(
            "this operation cannot be simulated during a migration",
            "finish the migration first; see `plan migrate`",
        ),
        Operation::Replace(name) | Operation::Remove(name) => {
            let nodes = cluster
                .kafka_nodes()
                .filter(|node| node.is_broker() || matches!(operation, Operation::Replace(_)));
            let names: Vec<_> = nodes.map(|node| &*node.name).collect();
            if !names.contains(&name.as_str()) {
                reject(
                    &format!("`{name}` is not a valid node for this operation"),
                    &format!("choose one of {}", names.join(", ")),
                )
            } else if cluster.brokers.len() == 1 && first.name == *name {
                reject(&format!("{name} is the only broker"), "all records would be lost")
            } else {
                Ok(())
            }
        }
        Operation::Migrate if cluster.is_kraft() => {
            reject("the cluster already uses KRaft", "there is nothing to migrate")
        }
        Operation::Migrate if !release.has_kraft() => reject(
            &format!("Kafka {release} cannot migrate: upgrade it to 3.9 first"),
            "`--kafka-version 3.9-zookeeper` simulates the cluster after that upgrade",
        ),
        Operation::Upgrade(to) if !cluster.is_kraft() && !to.has_zookeeper => reject(
            &format!("Kafka {to} does not support ZooKeeper"),
            "migrate to KRaft first; see `plan migrate`",
        ),
        Operation::Upgrade(_) if !release.broker.has_topic_ids => reject(
            "an upgrade from a release before 2.8 is not simulated",
            "use `plan restart` to simulate the rolling restarts",
        ),
        Operation::Upgrade(to)
            if !kafka_wire::release::KafkaRelease::all()
                .skip_while(|known| *known != release)
                .skip(1)
                .any(|later| later == *to) =>
        {
            reject(
                &format!("the cluster is simulated as Kafka {release}"),
                "choose a later release, or use `plan restart` to simulate the rolling restarts \
                 of an upgrade to this release",
            )
        }
        _ => Ok(()),
    }
}

fn named(name: &str, outcome: Outcome) -> Outcome {
    Outcome { name: name.to_owned(), ..outcome }
}

struct Planner<'a> {
    trials: Trials<'a>,
    stages: Vec<Stage>,
    fault_free: Trial<'a>,
    options: &'a PlanOptions<'a>,
}

impl Planner<'_> {
    fn worst_of_seeds(&self, trial: &Trial<'_>) -> Outcome {
        let outcomes = (0..SEEDS).rev().filter_map(|later| {
            self.trials.run(&Trial { seed: trial.seed + later, ..trial.clone() })
        });
        outcomes.max_by_key(Outcome::severity).expect("a forward trial always has a scenario")
    }

    fn rows(&self) -> Vec<Row> {
        let columns = Failure::columns(&self.trials.cluster);
        let stages = (0..self.stages.len()).filter(|index| !self.stages[*index].title.is_empty());
        let jobs: Vec<_> = stages
            .clone()
            .flat_map(|stage| columns.iter().map(move |failure| (stage, *failure)))
            .collect();
        let cells = in_parallel(&jobs, self.options.on_progress, |&(stage, failure)| {
            let name = format!("{}--{}", self.stages[stage].id, failure.name());
            let trial = Trial { stage, failure, ..self.fault_free.clone() };
            let forward = self.trials.run(&trial).expect("a forward trial always has a scenario");
            let rollback = self.trials.run(&Trial { direction: Direction::Rollback, ..trial });
            Cell {
                column: failure.name(),
                forward: named(&name, with_end_criteria(forward)),
                rollback: rollback
                    .map(|outcome| named(&format!("{name}--rollback"), with_end_criteria(outcome))),
            }
        });
        let rows = stages.zip(cells.chunks(columns.len()));
        rows.map(|(stage, cells)| Row {
            step: self.stages[stage].title.clone(),
            cells: cells.to_vec(),
        })
        .collect()
    }

    /// Finds the longest broker catch-up time for which the tool is safe, assuming that a tool that
    /// is unsafe for one catch-up time is also unsafe for longer ones.
    fn try_tool(&self, tool: &str) -> ToolResult {
        let trial = Trial { tool, ..self.fault_free.clone() };
        let is_safe = |seconds, disables_dns_cache| {
            let catch_up_time = Duration::from_secs(seconds);
            self.worst_of_seeds(&Trial { catch_up_time, disables_dns_cache, ..trial.clone() })
                .is_safe()
        };
        let needs_fresh_names = !is_safe(0, false) && is_safe(0, true);
        let safe = CATCH_UP_TIMES.partition_point(|seconds| is_safe(*seconds, needs_fresh_names));
        let worst = self.worst_of_seeds(&trial);
        ToolResult {
            tool: tool.to_owned(),
            outcome: named(&format!("by-{tool}"), self.trials.with_safety_criteria(worst)),
            safe_up_to_seconds: CATCH_UP_TIMES[..safe].last().copied(),
            needs_fresh_names,
            has_limit: safe < CATCH_UP_TIMES.len(),
        }
    }

    fn with_all_safeguards(&self) -> Trial<'_> {
        Trial { tool: TOOLS[0], safeguards: Safeguard::ALL.into(), ..self.fault_free.clone() }
    }

    /// The last stage before the point of no return.
    fn last_reversible(&self) -> usize {
        self.stages.iter().rposition(|stage| stage.id != FINALIZE).unwrap_or(0)
    }

    fn gates(&self) -> Vec<Gate> {
        let guarded = self.with_all_safeguards();
        let rollback = self
            .trials
            .runbook(&guarded)
            .rollback_steps(&self.stages[self.last_reversible()].id, None);
        let mut used = Vec::from(Safeguard::ALL);
        used.retain(|safeguard| {
            self.stages
                .iter()
                .chain(rollback.iter().flatten())
                .any(|stage| stage.safeguards.contains(safeguard))
        });
        in_parallel(&used, self.options.on_progress, |safeguard| {
            let (rule, command) = safeguard.describe();
            let without = self
                .justify(*safeguard)
                .map(|outcome| self.trials.with_safety_criteria(outcome))
                .map(|outcome| {
                    named(&format!("without-gate-{}", *safeguard as usize + 1), outcome)
                });
            Gate { rule, command, without }
        })
    }

    /// Finds a run that is worse without the safeguard than with it.
    fn justify(&self, safeguard: Safeguard) -> Option<Outcome> {
        use Direction::{Forward, Rollback, RollbackAndRetry};
        let mut with = self.with_all_safeguards();
        let stage;
        (stage, with.failure, with.direction) = match safeguard {
            Safeguard::InSync => {
                with.catch_up_time = with.catch_up_time.max(Duration::from_secs(20));
                (&*self.stages[0].id, Failure::None, Forward)
            }
            Safeguard::Moved => (&*self.stages[0].id, Failure::Broker, Forward),
            Safeguard::ControllerFlag => (TO_KRAFT, Failure::WrongFile, Rollback),
            Safeguard::Copied => (TO_MIGRATION, Failure::ForgottenBroker, Forward),
            Safeguard::NoZkBrokers => (TO_KRAFT, Failure::ForgottenBroker, Forward),
            Safeguard::NoWriteLag => (COPY, Failure::BrokerWithoutZooKeeper, Rollback),
            Safeguard::RaisedEpoch => (DUAL_WRITE, Failure::ControllerQuorum, Rollback),
            Safeguard::ForgottenMigration => (COPY, Failure::None, RollbackAndRetry),
            Safeguard::OldDiskFormat => (DUAL_WRITE, Failure::Disk, Rollback),
        };
        with.stage = self.stages.iter().position(|candidate| candidate.id == stage)?;
        (with.seed..with.seed + SEEDS).find_map(|seed| {
            let mut trial = Trial { seed, ..with.clone() };
            let guarded = self.trials.run(&trial)?;
            trial.safeguards.retain(|other| *other != safeguard);
            let mut without = self.trials.run(&trial).filter(|without| {
                without.severity() > guarded.severity()
                    || without.known.iter().any(|issue| !guarded.known.contains(issue))
            })?;
            if safeguard == Safeguard::InSync {
                without.failure = format!("a broker needs {} to catch up", trial.catch_up_time);
            }
            Some(without)
        })
    }

    /// The forward steps, and the rollback steps from the last reversible stage.
    fn runbook(&self) -> Result<(Vec<RunbookStep>, Vec<RunbookStep>), ScenarioError> {
        let mut trial = self.with_all_safeguards();
        let forward = self.describe_stages(&trial, &self.stages)?;
        trial.stage = self.last_reversible();
        trial.direction = Direction::Rollback;
        let rollback =
            self.trials.runbook(&trial).rollback_steps(&self.stages[trial.stage].id, None);
        Ok((forward, self.describe_stages(&trial, &rollback.unwrap_or_default())?))
    }

    /// Describes the stages for the runbook. The configuration changes come from the trial's
    /// scenario.
    fn describe_stages(
        &self,
        trial: &Trial<'_>,
        stages: &[Stage],
    ) -> Result<Vec<RunbookStep>, ScenarioError> {
        let Some((scenario, _)) = self.trials.scenario(trial) else { return Ok(Vec::new()) };
        let first = self.trials.target.resolve(&scenario)?;
        let mut nodes: Vec<Broker> = first.kafka_nodes().cloned().collect();
        let mut described = Vec::new();
        for step in scenario::plan::make_plan(&scenario, &first, 1).steps {
            let mut files = Vec::new();
            if step.id == explore::runbook::START_CONTROLLERS {
                files.extend(
                    first
                        .controllers
                        .iter()
                        .map(|node| file_change(&Broker::new("", node.release), node)),
                );
            }
            if let Some(change) = &step.action.change {
                let targets = step.action.targets.resolve_names();
                for node in nodes.iter_mut().filter(|node| targets.contains(&node.name)) {
                    let before = node.clone();
                    change.apply_to(node, &first, &step.id);
                    files.push(file_change(&before, node));
                }
            }
            if let Some(stage) =
                stages.iter().find(|stage| stage.id == step.id && !stage.title.is_empty())
            {
                let gates =
                    stage.safeguards.iter().map(|safeguard| safeguard.describe().0).collect();
                described.push(RunbookStep {
                    title: stage.title.clone(),
                    gates,
                    files,
                    restarts: stage.rolled.clone(),
                    command: stage.command.clone(),
                });
            }
        }
        Ok(described)
    }
}

fn file_change(before: &Broker, after: &Broker) -> FileChange {
    let only_in = |node: &Broker, other: &Broker| {
        let own = node.properties.iter().filter(|line| {
            other.property(&line.key).is_none_or(|property| property.value != line.value)
        });
        own.map(|line| format!("{}={}", line.key, line.value)).collect()
    };
    FileChange {
        node: after.name.clone(),
        removed: only_in(before, after),
        added: only_in(after, before),
    }
}

/// Renders the HTML report of each run.
pub fn pages<'r>(
    source: &SourceCluster,
    report: &'r OperationReport,
    options: &PlanOptions<'_>,
) -> Vec<(&'r Outcome, String)> {
    in_parallel(&Vec::from_iter(report.runs()), options.on_progress, |outcome| {
        let file = options.directory.join(format!("{}.toml", outcome.name));
        (*outcome, page(source, outcome, format!("rehearsal run {}", file.display())))
    })
}

/// Replays one run and returns its HTML report, which shows `reproduce_command`.
pub fn page(source: &SourceCluster, outcome: &Outcome, reproduce_command: String) -> String {
    let target = source.imported.clone().map_or(TargetCluster::FromScenario, TargetCluster::from);
    let scenario = &outcome.scenario;
    let cluster = target.resolve(scenario).expect("the scenario was run before");
    let plan = scenario::plan::make_plan(scenario, &cluster, outcome.seed);
    let mut observer =
        RunObserver { builds_recording: true, reproduce_command, ..RunObserver::default() };
    render::html::page(&runner::run(&plan, &cluster, &mut observer)).expect("the run was recorded")
}
