//! Rehearses an operation: undisturbed, with a failure in each stage, and undone after each. Every
//! run is an ordinary scenario. A gate is justified by a run that is worse without it.
//!
//! An operation is a list of stages. Each cell of its table is a scenario that consists of these
//! stages, one failure, and possibly a rollback. The runbook takes its configuration changes from
//! the same steps, and random runs follow the same stages, so everything that is recommended has
//! been simulated.

#![allow(missing_docs, reason = "it only serves the command")]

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
use scenario::platform::Platform;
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

/// The times to catch up that are tried for the limit of a tool, in seconds.
const CATCH_UP_TIMES: [u64; 15] = [0, 2, 5, 10, 15, 20, 30, 45, 60, 75, 90, 105, 120, 180, 300];
/// The undisturbed operation is played with so many seeds, and the worst counts.
const SEEDS: u64 = 3;

pub struct PlanOptions<'a> {
    /// One of [`TOOLS`].
    pub tool: &'a str,
    /// `None` for that of the cluster.
    pub catch_up_time: Option<Duration>,
    pub platform: Option<Platform>,
    /// Of a migration, unless the files have them.
    pub controllers: u64,
    pub seed: u64,
    /// Where the scenarios will be saved.
    pub folder: &'a Path,
    /// Called with the number of runs that are done, and that of all in this part.
    pub on_progress: &'a (dyn Fn(usize, usize) + Sync),
}

/// # Errors
/// The operation does not fit the cluster.
pub fn rehearse(
    source: &SourceCluster,
    operation: &Operation,
    options: &PlanOptions<'_>,
) -> Result<OperationReport, ScenarioError> {
    let (trials, whole) = prepare(source, operation, options)?;
    let undisturbed = Trial {
        stage: 0,
        failure: Failure::None,
        direction: Direction::Forward,
        tool: options.tool,
        safeguards: Safeguard::DOCUMENTED.into(),
        catch_up_time: options.catch_up_time.unwrap_or(whole.hardware.catch_up_time),
        has_fresh_names: false,
        seed: options.seed,
    };
    let stages = trials.runbook(&undisturbed).stages();
    let planner = Planner { trials, stages, undisturbed, options };
    let (steps, way_back) = planner.runbook()?;
    let partitions =
        |cluster: &Cluster| cluster.topics.iter().map(|topic| topic.partitions as u64).sum();
    let mut report = OperationReport {
        operation: describe(operation),
        tool: options.tool.to_owned(),
        catch_up_time: planner.undisturbed.catch_up_time.as_micros(),
        partitions: partitions(&whole),
        played_partitions: partitions(&planner.trials.cluster),
        blockers: preflight::blockers(operation, &whole),
        notes: preflight::notes(operation, &whole),
        undisturbed: named(
            "undisturbed",
            planner.trials.with_safety_criteria(planner.worst_of_seeds(&planner.undisturbed)),
        ),
        point_of_no_return: planner
            .stages
            .iter()
            .find(|it| it.id == FINALIZE)
            .map(|it| it.title.clone()),
        rows: Vec::new(),
        tools: Vec::new(),
        gates: Vec::new(),
        steps: Vec::new(),
        way_back: Vec::new(),
    };
    if report.undisturbed.stops.is_none() {
        report.rows = planner.rows();
        report.gates = planner.gates();
        (report.steps, report.way_back) = (steps, way_back);
    }
    if let Some(platform) = options.platform {
        report.notes.push(format!(
            "it is played as after a complete upgrade to {platform}, with the protocol version \
             raised too. That is not in the runbook"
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
        Operation::Set(_) => "the change of settings".to_owned(),
        Operation::Upgrade(release) => format!("the upgrade to {release}"),
        Operation::Replace(node) => format!("the replacement of {node}"),
        Operation::Remove(node) => format!("the removal of {node}"),
        Operation::Migrate => "the migration to KRaft".to_owned(),
    }
}

/// Also returns the cluster with all of its topics.
fn prepare<'a>(
    source: &SourceCluster,
    operation: &'a Operation,
    options: &PlanOptions<'_>,
) -> Result<(Trials<'a>, Cluster), ScenarioError> {
    let mut base = source.scenario("plan", options.folder);
    base.duration = Duration::from_secs(1).into();
    // Trials fail single nodes, whichever machine they share.
    base.hosts.clear();
    base.cluster_section.platform = options.platform.or(base.cluster_section.platform);
    let target = source.imported.clone().map_or(TargetCluster::FromScenario, TargetCluster::from);
    let mut whole = target.resolve(&base)?;
    if whole.topics.is_empty() {
        whole.topics.clone_from(&source.cluster.topics);
    }
    if options.platform.is_some() {
        whole.kafka_nodes_mut().for_each(|node| node.stated_version = None);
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
        .expect(build::known(ALL_KNOWN))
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

/// The error is a message and a hint.
fn check_fits(operation: &Operation, cluster: &Cluster) -> Result<(), (String, String)> {
    let refuse = |message: &str, help: &str| Err((message.to_owned(), help.to_owned()));
    let Some(first) = cluster.brokers.first() else {
        return refuse("the cluster has no brokers", "give their files, too");
    };
    let release = first.release;
    match operation {
        Operation::Remove(_) | Operation::Upgrade(_) if cluster.is_migrating() => {
            refuse("that is not played in the middle of a migration", "`plan migrate` finishes it")
        }
        Operation::Replace(name) | Operation::Remove(name) => {
            let nodes = cluster
                .kafka_nodes()
                .filter(|it| it.is_broker() || matches!(operation, Operation::Replace(_)));
            let names: Vec<_> = nodes.map(|node| &*node.name).collect();
            if !names.contains(&name.as_str()) {
                refuse(
                    &format!("that cannot be done to `{name}`"),
                    &format!("choose one of {}", names.join(", ")),
                )
            } else if cluster.brokers.len() == 1 && first.name == *name {
                refuse(&format!("{name} is the only broker"), "all records would be lost")
            } else {
                Ok(())
            }
        }
        Operation::Migrate if cluster.is_kraft() => {
            refuse("the cluster already uses KRaft", "there is nothing to migrate")
        }
        Operation::Migrate if !release.has_kraft() => refuse(
            &format!("Kafka {release} cannot migrate: upgrade it to 3.9 first"),
            "`--platform kafka-3.9-zookeeper` plays it as after that upgrade",
        ),
        Operation::Upgrade(to) if !cluster.is_kraft() && !to.has_zookeeper => {
            refuse(&format!("Kafka {to} has no ZooKeeper"), "`plan migrate` comes first")
        }
        Operation::Upgrade(_) if !release.broker.has_topic_ids => refuse(
            "an upgrade from a release before 2.8 is not simulated",
            "`plan restart` plays its rolls",
        ),
        Operation::Upgrade(to)
            if !kafka_wire::release::KafkaRelease::all()
                .skip_while(|it| *it != release)
                .skip(1)
                .any(|it| it == *to) =>
        {
            refuse(
                &format!("the cluster is simulated as Kafka {release}"),
                "choose a later release; `plan restart` plays the rolls of an upgrade to this one",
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
    undisturbed: Trial<'a>,
    options: &'a PlanOptions<'a>,
}

impl Planner<'_> {
    fn worst_of_seeds(&self, trial: &Trial<'_>) -> Outcome {
        let outcomes = (0..SEEDS).rev().filter_map(|later| {
            self.trials.run(&Trial { seed: trial.seed + later, ..trial.clone() })
        });
        outcomes.max_by_key(Outcome::severity).expect("there is always a way forward")
    }

    fn rows(&self) -> Vec<Row> {
        let columns = Failure::columns(&self.trials.cluster);
        let stages = (0..self.stages.len()).filter(|index| !self.stages[*index].title.is_empty());
        let jobs: Vec<_> =
            stages.clone().flat_map(|stage| columns.iter().map(move |it| (stage, *it))).collect();
        let cells = in_parallel(&jobs, self.options.on_progress, |&(stage, failure)| {
            let name = format!("{}--{}", self.stages[stage].id, failure.name());
            let trial = Trial { stage, failure, ..self.undisturbed.clone() };
            let forward = self.trials.run(&trial).expect("there is always a way forward");
            let back = self.trials.run(&Trial { direction: Direction::Back, ..trial });
            Cell {
                column: failure.name(),
                forward: named(&name, with_end_criteria(forward)),
                back: back.map(|it| named(&format!("{name}--back"), with_end_criteria(it))),
            }
        });
        let rows = stages.zip(cells.chunks(columns.len()));
        rows.map(|(stage, cells)| Row {
            step: self.stages[stage].title.clone(),
            cells: cells.to_vec(),
        })
        .collect()
    }

    /// Takes it that a tool which fails with one time to catch up also fails with a longer one.
    fn try_tool(&self, tool: &str) -> ToolResult {
        let trial = Trial { tool, ..self.undisturbed.clone() };
        let is_safe = |seconds, has_fresh_names| {
            let catch_up_time = Duration::from_secs(seconds);
            self.worst_of_seeds(&Trial { catch_up_time, has_fresh_names, ..trial.clone() })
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
        Trial { tool: TOOLS[0], safeguards: Safeguard::ALL.into(), ..self.undisturbed.clone() }
    }

    /// The last stage before the point of no return.
    fn last_reversible(&self) -> usize {
        self.stages.iter().rposition(|stage| stage.id != FINALIZE).unwrap_or(0)
    }

    fn gates(&self) -> Vec<Gate> {
        let guarded = self.with_all_safeguards();
        let back =
            self.trials.runbook(&guarded).way_back(&self.stages[self.last_reversible()].id, None);
        let mut used = Vec::from(Safeguard::ALL);
        used.retain(|it| {
            self.stages
                .iter()
                .chain(back.iter().flatten())
                .any(|stage| stage.safeguards.contains(it))
        });
        in_parallel(&used, self.options.on_progress, |safeguard| {
            let (rule, command) = safeguard.describe();
            let without = self
                .justify(*safeguard)
                .map(|it| self.trials.with_safety_criteria(it))
                .map(|it| named(&format!("without-gate-{}", *safeguard as usize + 1), it));
            Gate { rule, command, without }
        })
    }

    /// A run without the safeguard that is worse than the same run with it.
    fn justify(&self, safeguard: Safeguard) -> Option<Outcome> {
        use Direction::{Back, BackAndAgain, Forward};
        let mut with = self.with_all_safeguards();
        let stage;
        (stage, with.failure, with.direction) = match safeguard {
            Safeguard::InSync => {
                with.catch_up_time = with.catch_up_time.max(Duration::from_secs(20));
                (&*self.stages[0].id, Failure::None, Forward)
            }
            Safeguard::Moved => (&*self.stages[0].id, Failure::Broker, Forward),
            Safeguard::ControllerFlag => (TO_KRAFT, Failure::WrongFile, Back),
            Safeguard::Copied => (TO_MIGRATION, Failure::ForgottenBroker, Forward),
            Safeguard::NoZkBrokers => (TO_KRAFT, Failure::ForgottenBroker, Forward),
            Safeguard::NoWriteLag => (COPY, Failure::BrokerWithoutZooKeeper, Back),
            Safeguard::RaisedEpoch => (DUAL_WRITE, Failure::ControllerQuorum, Back),
            Safeguard::ForgottenMigration => (COPY, Failure::None, BackAndAgain),
            Safeguard::OldDiskFormat => (DUAL_WRITE, Failure::Disk, Back),
        };
        with.stage = self.stages.iter().position(|it| it.id == stage)?;
        (with.seed..with.seed + SEEDS).find_map(|seed| {
            let mut trial = Trial { seed, ..with.clone() };
            let guarded = self.trials.run(&trial)?;
            trial.safeguards.retain(|it| *it != safeguard);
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

    /// The steps forward, and those back from the last reversible one.
    fn runbook(&self) -> Result<(Vec<RunbookStep>, Vec<RunbookStep>), ScenarioError> {
        let mut trial = self.with_all_safeguards();
        let forward = self.describe_stages(&trial, &self.stages)?;
        trial.stage = self.last_reversible();
        trial.direction = Direction::Back;
        let back = self.trials.runbook(&trial).way_back(&self.stages[trial.stage].id, None);
        Ok((forward, self.describe_stages(&trial, &back.unwrap_or_default())?))
    }

    /// The changes to the files are those that the scenario of the trial makes.
    fn describe_stages(
        &self,
        trial: &Trial<'_>,
        stages: &[Stage],
    ) -> Result<Vec<RunbookStep>, ScenarioError> {
        let Some((script, _)) = self.trials.scenario(trial) else { return Ok(Vec::new()) };
        let first = self.trials.target.resolve(&script)?;
        let mut nodes: Vec<Broker> = first.kafka_nodes().cloned().collect();
        let mut described = Vec::new();
        for step in scenario::plan::make_plan(&script, &first, 1).steps {
            let mut files = Vec::new();
            if step.id == explore::runbook::START_CONTROLLERS {
                files.extend(
                    first
                        .controllers
                        .iter()
                        .map(|it| file_change(&Broker::new("", it.release), it)),
                );
            }
            if let Some(change) = &step.action.change {
                let targets = step.action.targets.resolve_names();
                for node in nodes.iter_mut().filter(|node| targets.contains(&node.name)) {
                    let was = node.clone();
                    change.apply_to(node, &first, &step.id);
                    files.push(file_change(&was, node));
                }
            }
            if let Some(stage) = stages.iter().find(|it| it.id == step.id && !it.title.is_empty()) {
                let gates = stage.safeguards.iter().map(|it| it.describe().0).collect();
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

fn file_change(was: &Broker, now: &Broker) -> FileChange {
    let only_in = |one: &Broker, other: &Broker| {
        let own = one
            .properties
            .iter()
            .filter(|line| other.property(&line.key).is_none_or(|it| it.value != line.value));
        own.map(|line| format!("{}={}", line.key, line.value)).collect()
    };
    FileChange { node: now.name.clone(), removed: only_in(was, now), added: only_in(now, was) }
}

/// The web page of each run.
pub fn pages<'r>(
    source: &SourceCluster,
    report: &'r OperationReport,
    options: &PlanOptions<'_>,
) -> Vec<(&'r Outcome, String)> {
    let target = source.imported.clone().map_or(TargetCluster::FromScenario, TargetCluster::from);
    in_parallel(&Vec::from_iter(report.runs()), options.on_progress, |outcome| {
        let file = options.folder.join(format!("{}.toml", outcome.name)).display().to_string();
        let script = &outcome.scenario;
        let cluster = target.resolve(script).expect("it has been run");
        let reproduce_command = format!("rehearsal run {file}");
        let mut observer =
            RunObserver { records_story: true, reproduce_command, ..RunObserver::default() };
        let run = runner::run(
            &scenario::plan::make_plan(script, &cluster, outcome.seed),
            &cluster,
            &mut observer,
        );
        (*outcome, render::html::page(&run).expect("it has a story"))
    })
}
