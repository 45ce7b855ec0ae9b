//! Plans a maintenance operation: decides whether it is safe, and writes its runbook.
//!
//! ```text
//! Request ─► stages ─┬─► states, evaluated by what-if on the real topics ─┬─► verdict
//!                    ├─► runs of the whole operation on a scale model ────┘
//!                    └─► runbook
//! ```
//!
//! The states show what is unavailable while each node is down, and which fault tolerance is lost.
//! The runs show what depends on timing: whether the tool moves on too early, what a failure in
//! each stage of a migration does, and whether the rollback works. Every run is an ordinary
//! scenario. A runbook gate is justified by a run that is worse without it.

#![allow(missing_docs, reason = "only the CLI uses this crate")]

mod capacity;
mod durability;
mod error;
mod failure;
mod findings;
mod outcome;
mod plan_report;
mod planner;
mod preflight;
mod presentation;
mod request;
pub mod runbook;
mod settings;
mod states;
mod strimzi_releases;
#[cfg(test)]
mod tests;
mod tool;
mod trial;

use std::path::Path;

use cluster::{Cluster, Fact, Version};
use explore::parallel::in_parallel;
use explore::runbook::{FINALIZE, Operation, Safeguard};
use machine::Duration;
use runner::Case;
use runner::RunObserver;
use scenario::cluster_section::ControllerLayout;
use scenario::kafka_variant::KafkaVariant;
use scenario::{Scenario, TargetCluster, record};
use what_if::{CapacityInputs, OnRunsFinished, SourceCluster};

pub use error::PlanError;
pub use outcome::TrialOutcome;
pub use plan_report::OperationReport;
pub use request::PlanRequest;
pub use tool::Tool;

use findings::Findings;
use planner::Planner;
use runbook::{Runbook, Writer};
use states::States;
use trial::{Procedure, Trials};

/// The runs of the whole operation add at most this many brokers.
const SIMULATED_NEW_BROKERS: usize = 2;

pub struct PlanOptions<'a> {
    /// The tool that the verdict is about; `None` for the one that the platform implies.
    pub tool: Option<Tool>,
    /// Whether to simulate failures, rollbacks and skipped gates. They do not affect the verdict.
    pub injects_failures: bool,
    /// Whether the user declares that nodes keep their data, where the input does not show it.
    pub has_persistent_storage: bool,
    /// The broker catch-up time; `None` to use the cluster's.
    pub catch_up_time: Option<Duration>,
    /// How long a pod's old address stays in DNS caches; `None` to use the cluster's.
    pub dns_cache: Option<Duration>,
    /// A version to assume instead of the one in the files, and its model.
    pub kafka_version: Option<(Version, KafkaVariant)>,
    pub capacity: CapacityInputs,
    /// The throttle of a reassignment, in bytes per second; `None` to choose one.
    pub throttle: Option<u64>,
    pub seed: u64,
    /// Where the scenarios will be saved.
    pub directory: &'a Path,
    /// Receives the number of finished runs and the total for the current phase.
    pub on_progress: OnRunsFinished<'a>,
}

/// Evaluates the operation on the cluster and builds its report.
///
/// # Errors
/// The operation does not apply to the cluster.
pub fn rehearse(
    source: &SourceCluster,
    request: &PlanRequest,
    options: &PlanOptions<'_>,
) -> Result<OperationReport, PlanError> {
    let mut source = source.clone();
    if let Some((_, variant)) = options.kafka_version {
        source.move_to(variant);
    }
    let (base, cluster) = starting_point(&source, request, options)?;
    let operation = request.to_operation(&cluster)?;

    let platform = &cluster.platform;
    // An operator adds, replaces or removes a node by hand on every platform.
    let implied = if request.is_rolling() { Tool::of(platform) } else { Tool::Runbook };
    let tool = options.tool.unwrap_or(implied);
    let mut findings = Findings::default();
    preflight::check(request, &cluster, tool, &mut findings);
    if !options.has_persistent_storage {
        preflight::review_platform(request, &cluster, &mut findings);
    }
    // A parallel deployment is a blocker, so the runs show the operation once that is fixed.
    let tool = if tool.restarts_all_at_once(request) { Tool::CpAnsibleRolling } else { tool };

    let states = States::new(&source, &cluster, request, &operation, &mut findings);
    let procedure = Procedure::new(request, &operation, &states.preserved, &cluster, tool);
    let stages = procedure.stages(&procedure.runbook(&cluster, tool, &Safeguard::ALL));
    let stopped: Vec<String> = stages.iter().flat_map(|stage| stage.rolled.clone()).collect();
    let capacity = capacity::check(request, &states, &stopped, options, &mut findings)?;
    if request.is_rolling() {
        findings.notes.extend(capacity::describe_grace_period(&cluster, tool));
    }
    if matches!(operation, Operation::Add(_)) && states.moves().is_empty() {
        findings.notes.push(
            "the plan moves no replica. It can move only those that the input lists, and a \
             partition keeps its zones unless it has more replicas than `min.insync.replicas`"
                .to_owned(),
        );
    }

    let subject = match &operation {
        Operation::Add(receivers) if cluster.new_nodes.is_empty() => Some(&*receivers[0]),
        _ => request.subject(),
    };
    let (state_report, model) =
        states.evaluate(&stages, subject, options.seed, options.on_progress, &mut findings)?;

    let trials = Trials::new(&procedure, base, target_of(&source), &cluster, model)?;
    findings.notes.push(trials.describe_scale(&cluster));
    let known_time = Some(cluster.hardware.catch_up_time).filter(|time| *time > Duration::ZERO);
    let catch_up_time = options.catch_up_time.or(known_time);
    let planner = Planner::new(&trials, tool, catch_up_time.unwrap_or_default(), options);

    let runbook_tool = match request {
        _ if !request.is_rolling() => implied,
        // cp-ansible's own migration playbook is not simulated.
        PlanRequest::Migrate { .. } if Tool::of(platform) != Tool::Strimzi => Tool::Runbook,
        _ => tool.for_runbook(platform),
    };
    let is_scripted =
        tool.has_tested_commands(platform) && cluster.unknown(&Fact::Platform).is_none();
    let copy = capacity.copy.clone();
    let writer = Writer::new(request, &cluster, runbook_tool, is_scripted, states.moves(), copy);
    let mut report = OperationReport {
        operation: request.describe(),
        cluster: preflight::describe_cluster(&cluster),
        catch_up_ms: catch_up_time.map(Duration::as_millis),
        findings,
        states: state_report,
        capacity,
        tools: planner.try_tools(&[tool, runbook_tool]),
        rows: Vec::new(),
        rollback: None,
        gates: Vec::new(),
        runbook: write_runbook(writer, &procedure, &cluster, runbook_tool),
    };

    report.review_unknown_times();
    // The runbook's own tool may be safe where the one that the verdict is about is not.
    if report.tools.last().is_some_and(|own| !report.is_safe_with(&own.outcome)) {
        report.runbook.stop_until_fixed(&report.states.fixes);
    }
    if options.injects_failures && report.fault_free().stops.is_none() {
        if operation == Operation::Migrate {
            report.rows = planner.rows();
        } else if runbook_tool == Tool::Runbook {
            // How the other tools recover from a failed roll is not simulated.
            report.rollback = planner.rollback(request);
        }
        report.gates = planner.gates(request);
    }
    Ok(report)
}

fn target_of(source: &SourceCluster) -> TargetCluster {
    source.imported.clone().map_or(TargetCluster::FromScenario, TargetCluster::from)
}

/// Returns a scenario without steps, and its whole cluster with the real Kafka versions.
fn starting_point(
    source: &SourceCluster,
    request: &PlanRequest,
    options: &PlanOptions<'_>,
) -> Result<(Scenario, Cluster), PlanError> {
    let mut base = source.scenario("plan", options.directory);
    base.duration = Duration::from_secs(1).into();
    // Failures are injected into individual nodes, even if nodes share a machine.
    base.hosts.clear();

    // The notes report it if this Kafka version is only approximated.
    let approximated = base.source.take_approximated_kafka();
    let requested = options.kafka_version.map(|(version, _)| version).or(approximated);
    let section = &mut base.cluster_section;
    // A version in a `[cluster]` table overrides the one in the imported files.
    let is_in_table = source.imported.is_none()
        || section.kafka_version.is_some()
        || section.kafka_variant.is_some();

    let mut cluster = source.cluster.clone();
    if let PlanRequest::Migrate { controllers } = request
        && cluster.all_controllers().next().is_none()
    {
        section.migrate_to = Some((*controllers, ControllerLayout::default()).into());
        cluster = base.build_cluster(source.imported.clone()).expect("it was built before");
    }

    if let PlanRequest::Add(count @ 1..) = request {
        if !cluster.new_nodes.is_empty() {
            return Err(PlanError::HasUnstartedNodes);
        }
        cluster.add_brokers(*count);
        let section = &mut base.cluster_section;
        section.added_brokers = *count;
        let surplus = cluster.new_nodes.iter().skip(SIMULATED_NEW_BROKERS);
        section.left_out.extend(surplus.cloned().map(Into::into));
    }

    let of_brokers = cluster.brokers.first().and_then(|broker| broker.stated_version);
    let new_nodes = cluster.new_nodes.clone();
    for node in cluster.kafka_nodes_mut() {
        let of_table = if is_in_table { node.release.name().parse().ok() } else { None };
        let inherited = if new_nodes.contains(&node.name) { of_brokers } else { None };
        node.stated_version = requested.or(of_table).or(node.stated_version).or(inherited);
    }
    Ok((base, cluster))
}

/// Writes the runbook from the stages that were simulated, applied to the whole cluster.
fn write_runbook(
    writer: Writer<'_>,
    procedure: &Procedure<'_>,
    cluster: &Cluster,
    tool: Tool,
) -> Runbook {
    let runbook = procedure.runbook(cluster, tool, &Safeguard::ALL);
    let stages = procedure.stages(&runbook);

    let reversible = if procedure.is_irreversible() {
        0
    } else {
        stages.iter().position(|stage| stage.id == FINALIZE).unwrap_or(stages.len())
    };
    let last = stages[..reversible].last();
    let rollback = last.and_then(|stage| procedure.rollback(&runbook, &stage.id, None));
    writer.write(procedure.preserved, &stages, reversible, &rollback.unwrap_or_default())
}

/// The files that `plan --save` writes for one run.
pub struct SavedTrial {
    pub name: String,
    /// The saved run, as TOML.
    pub scenario: String,
    /// The HTML report.
    pub page: String,
}

/// Replays each run, to save it with its fingerprint and its HTML report.
pub fn saved_trials(
    source: &SourceCluster,
    report: &OperationReport,
    options: &PlanOptions<'_>,
) -> Vec<SavedTrial> {
    let target = target_of(source);
    in_parallel(&Vec::from_iter(report.runs()), options.on_progress, |outcome| {
        let file = options.directory.join(format!("{}.toml", outcome.name));
        let cluster = target.resolve(&outcome.scenario).expect("the scenario was run before");
        let case = Case::new(&outcome.scenario, &cluster, outcome.seed);
        let reproduce_command =
            format!("rehearsal run {}", cluster::shell::quote(&file.to_string_lossy()));
        let observer = RunObserver { reproduce_command, ..RunObserver::default() };
        let run = case.run_with(&mut observer.with_report(case.plan()));
        let page = render::html::page(&run).expect("the run was recorded");
        let fingerprint = Some(run.fingerprint.clone());
        let saved = record::saved(outcome.scenario.clone(), &cluster, run.seed, fingerprint, None);
        SavedTrial { name: outcome.name.clone(), scenario: saved.to_toml(), page }
    })
}
