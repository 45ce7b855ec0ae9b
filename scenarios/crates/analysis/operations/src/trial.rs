//! One run of an operation: builds its scenario and extracts its outcome.

use cluster::{Cluster, PlatformKind, Topic};
use explore::runbook::{DUAL_WRITE, FINALIZE, FINISHED, Operation, Runbook, Safeguard, Stage};
use machine::Duration;
use report::impact::Impact;
use report::known::ViolationKind;
use report::run::{Run, StepEffect};
use report::style::format_length;
use report::style::pluralize;
use report::time::Micros;
use runner::Case;
use runner::RunObserver;
use scenario::action::ActionKind;
use scenario::build::{self, Builder, ClientOperation, END, START, time_of};
use scenario::cluster_query::MigrationPhase;
use scenario::condition::{ClientMetric, Condition, NumericExpr};
use scenario::expect::{ALL_KNOWN, LossCause};
use scenario::selector::{NodeState, Selector};
use scenario::{Scenario, ScenarioError, TargetCluster};
use what_if::ScaleModel;

use crate::durability::PreservedSetting;
use crate::failure::{FAILURE, Failure, FailureTiming, HEALED, MISTYPED_KEY, weakest_pair};
use crate::outcome::{OUTAGE_MAX, TrialOutcome, WorstImpact};
use crate::request::PlanRequest;
use crate::tool::Tool;

/// The ids of the marker steps before the operation and around a rollback.
const BEGIN: &str = "begin";
const GIVEN_UP: &str = "given-up";
const LEADER_LOST: &str = "leader-lost";
/// The time allowed for restarting one node, in addition to its catch-up time.
const NODE_TIME: Duration = Duration::from_secs(40);
/// The extra run time allowed for an injected failure.
const FAILURE_TIME: Duration = Duration::from_secs(420);
/// The time allowed for recovery at the end of the run.
const RECOVERY_TIME: Duration = Duration::from_secs(120);
/// When the operation begins if there is no producer to wait for.
const START_WITHOUT_PRODUCERS: Duration = Duration::from_secs(20);
/// The time between the first acknowledged record and the first step.
const WARM_UP_TIME: Duration = Duration::from_secs(3);
/// The time allowed for a stopped node to leave every ISR.
const ISR_EXIT_TIME: Duration = Duration::from_secs(15);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    Forward,
    /// Rolls the operation back after the trial's stage, and then kills a leader.
    Rollback,
    RollbackAndRetry,
}

#[derive(Clone, Debug)]
pub struct Trial {
    /// An index into the stages.
    pub stage: usize,
    pub failure: Failure,
    pub moment: FailureTiming,
    pub direction: Direction,
    pub tool: Tool,
    pub safeguards: Vec<Safeguard>,
    pub catch_up_time: Duration,
    /// How long a pod's name keeps resolving to its old address.
    pub dns_cache: Duration,
    pub seed: u64,
}

impl Trial {
    fn time_allowed_for(&self, stages: &[Stage]) -> Duration {
        let nodes: usize = stages.iter().map(|stage| stage.rolled.len().max(1)).sum();
        (NODE_TIME + self.catch_up_time).saturating_mul(nodes as u64)
    }
}

/// An operation, restricted to the stages that the user's platform and versions have.
pub struct Procedure<'a> {
    operation: &'a Operation,
    /// The settings that are made cluster-wide before the first stage.
    pub preserved: &'a [PreservedSetting],
    /// Whether a restarted node gets a new address.
    pub has_pods: bool,
    /// Whether a cloud provider owns the controllers and performs upgrades.
    is_managed: bool,
    is_patch_upgrade: bool,
    /// The node that is replaced or removed, if it is already down.
    dead_node: Option<&'a str>,
}

impl<'a> Procedure<'a> {
    pub fn new(
        request: &'a PlanRequest,
        operation: &'a Operation,
        preserved: &'a [PreservedSetting],
        cluster: &Cluster,
        tool: Tool,
    ) -> Self {
        let platform = &cluster.platform.kind;
        Self {
            operation,
            preserved,
            // A snapshot does not reveal the platform, but the user's choice of tool does.
            has_pods: platform.has_pods()
                || (*platform == PlatformKind::Machines && tool.needs_kubernetes()),
            is_managed: *platform == PlatformKind::Msk,
            is_patch_upgrade: request.is_patch_upgrade(cluster),
            dead_node: request.subject().filter(|node| cluster.state.down.contains(*node)),
        }
    }

    pub fn runbook<'r>(
        &'r self,
        cluster: &'r Cluster,
        tool: Tool,
        safeguards: &'r [Safeguard],
    ) -> Runbook<'r> {
        let Self { operation, has_pods, .. } = *self;
        Runbook { operation, cluster, tool: tool.model(), has_pods, safeguards }
    }

    /// Whether even the first stage cannot be rolled back.
    pub fn is_irreversible(&self) -> bool {
        self.is_managed && matches!(self.operation, Operation::Upgrade(_))
    }

    pub fn stages(&self, runbook: &Runbook<'_>) -> Vec<Stage> {
        let mut stages = self.without_managed_nodes(runbook.stages(), runbook.cluster);
        stages.retain(|stage| stage.id != FINALIZE || !(self.is_managed || self.is_patch_upgrade));
        stages
    }

    /// See [`Runbook::rollback_steps`].
    pub fn rollback(
        &self,
        runbook: &Runbook<'_>,
        stage: &str,
        formatted_broker: Option<&str>,
    ) -> Option<Vec<Stage>> {
        if self.is_irreversible() {
            return None;
        }
        let stages = runbook.rollback_steps(stage, formatted_broker)?;
        Some(self.without_managed_nodes(stages, runbook.cluster))
    }

    fn without_managed_nodes(&self, mut stages: Vec<Stage>, cluster: &Cluster) -> Vec<Stage> {
        if self.is_managed {
            let controllers = &cluster.controllers;
            stages
                .retain(|stage| controllers.iter().all(|node| !stage.rolled.contains(&node.name)));
        }
        stages
    }
}

/// The state shared by all trials of an operation.
pub struct Trials<'a> {
    pub procedure: &'a Procedure<'a>,
    /// A scenario without steps, and its scaled-down cluster.
    base: Scenario,
    pub cluster: Cluster,
    target: TargetCluster,
    model: ScaleModel,
}

impl<'a> Trials<'a> {
    /// Scales `base` down as `model` says, and gives each stand-in topic a producer. `whole` is the
    /// cluster of `base`.
    pub fn new(
        procedure: &'a Procedure<'a>,
        mut base: Scenario,
        target: TargetCluster,
        whole: &Cluster,
        mut model: ScaleModel,
    ) -> Result<Self, ScenarioError> {
        // The operation does not cause an outage that the dead node has already caused.
        let dead = whole
            .brokers
            .iter()
            .find(|broker| Some(&*broker.name) == procedure.dead_node)
            .and_then(cluster::Broker::id);
        model.stand_ins.retain(|stand_in| {
            let topic = &stand_in.topic;
            topic.assignment[&0].iter().all(|id| Some(*id) != dead)
                || topic.replication_factor as usize > whole.min_insync_replicas(topic)
        });

        let section = &mut base.cluster_section;
        section.retain_topics(|_| false);
        section.has_only_own_topics = true;
        section.left_out.extend(model.left_out.iter().cloned().map(Into::into));
        let topics = model.stand_ins.iter().map(|stand_in| &stand_in.topic);
        section.topics.extend(topics.clone().map(|topic| Topic::clone(topic).into()));

        let mut scenario = Builder::from(base)
            .expect(build::known_issue(ALL_KNOWN))
            .expect(build::outage(ClientOperation::new("produce", "*")).may_begin(START..=END));
        for (number, topic) in (1..).zip(topics) {
            let load = build::produce(&topic.name).rate(1);
            scenario = scenario.client(build::client(&format!("producer-{number}")).does(load));
            for cause in
                [LossCause::UncleanElection, LossCause::LostDiskData, LossCause::ExternalDamage]
            {
                scenario = scenario.expect(build::allowed_loss(&topic.name, cause));
            }
        }

        let base = scenario.try_into()?;
        let cluster = target.resolve(&base)?;
        Ok(Self { procedure, base, cluster, target, model })
    }

    /// The DNS cache time in the `[cluster]` table, if any.
    pub fn stated_dns_cache(&self) -> Option<Duration> {
        self.base.cluster_section.hardware.dns_cache
    }

    /// Says how the runs differ from the whole cluster.
    pub fn describe_scale(&self, whole: &Cluster) -> String {
        let brokers = match self.cluster.brokers.len() {
            count if count == whole.brokers.len() => String::new(),
            count => format!("{count} of the {} brokers, ", whole.brokers.len()),
        };
        format!(
            "runs of the whole operation use {brokers}{} with worst-case placement, and no \
             existing data, so real failovers take longer",
            pluralize(self.model.stand_ins.len() as u64, "stand-in topic", "stand-in topics")
        )
    }

    pub fn runbook<'t>(&'t self, trial: &'t Trial) -> Runbook<'t> {
        self.procedure.runbook(&self.cluster, trial.tool, &trial.safeguards)
    }

    /// Returns the scenario and a description of its failure, or `None` if the trial needs a
    /// rollback and there is none.
    pub fn scenario(&self, trial: &Trial) -> Option<(Scenario, String)> {
        let runbook = self.runbook(trial);
        let mut stages = self.procedure.stages(&runbook);
        let (failure, description) =
            trial.failure.inject(&runbook, &mut stages[..=trial.stage], trial.moment);
        let stage = stages[trial.stage].clone();

        let finished = Stage::new(FINISHED, "", build::nothing()).once(Condition::done(HEALED));
        let mut steps = self.first_steps();
        let mut survivors = Selector::Brokers;
        let mut back = Vec::new();
        if trial.direction == Direction::Forward {
            // The cluster stays in dual-write mode until the failure is over.
            if stage.id == DUAL_WRITE {
                stages.insert(
                    trial.stage + 1,
                    Stage::new("waited", "", build::nothing()).once(Condition::done(HEALED)),
                );
            }
            stages.push(finished);
        } else {
            let formatted = if trial.failure == Failure::Disk {
                Some(&*weakest_pair(&runbook, &stage).1.name)
            } else {
                None
            };
            back = self.procedure.rollback(&runbook, &stage.id, formatted)?;
            if let Some(node) = trial.failure.broken_node(&self.cluster, &stage) {
                let revival = back[0].revival(node, MISTYPED_KEY);
                back.insert(0, revival);
            }
            stages.truncate(trial.stage + 1);
            if trial.direction == Direction::RollbackAndRetry {
                for mut again in runbook.stages() {
                    again.id += "-again";
                    back.push(again);
                }
            } else if let Some(topic) =
                self.cluster.topics.last().filter(|topic| topic.replication_factor > 1)
            {
                let kill = build::kill(Selector::leader(&topic.name, 0));
                back.push(Stage::new(LEADER_LOST, "", kill));
                survivors = Selector::Brokers.without(Selector::victims(LEADER_LOST));
            }
            back.push(finished);
            // The operator starts the rollback when the stage finishes or times out.
            let stage_timeout = trial.time_allowed_for(&stages[trial.stage..]).max(RECOVERY_TIME);
            steps.push(
                build::nothing().id(GIVEN_UP).at(time_of(HEALED) + stage_timeout).best_effort(true),
            );
        }

        if let Operation::Remove(name) = self.procedure.operation {
            survivors = Selector::Brokers.without(Selector::node(name));
        }

        steps.extend(runbook.chain(Condition::done(BEGIN), &stages));
        steps.extend(failure);
        let starts_rollback =
            Condition::done(HEALED).and(Condition::done(&stage.id).or(Condition::done(GIVEN_UP)));
        steps.extend(runbook.chain(starts_rollback, &back));
        steps.extend(runbook.standing_steps());

        let recovery_time = RECOVERY_TIME + trial.catch_up_time;
        let duration = trial.time_allowed_for(&stages)
            + trial.time_allowed_for(&back)
            + FAILURE_TIME
            + recovery_time;

        let mut base = Scenario { seed: Some(trial.seed), ..self.base.clone() };
        base.cluster_section.hardware.catch_up_time = Some(trial.catch_up_time);
        if self.procedure.has_pods {
            base.cluster_section.hardware.dns_cache = Some(trial.dns_cache);
        }

        let nodes = Selector::union([Selector::Servers.without(Selector::Brokers), survivors]);
        let scenario = Builder::from(base)
            .description(&format!("{}: {description}.", stage.title))
            .duration(duration)
            .steps(steps)
            .expect(
                build::recovers(recovery_time, time_of(FINISHED))
                    .nodes(nodes)
                    .ends_run(true)
                    .into_phase(Vec::new()),
            );
        Some((scenario.try_into().expect("each step has exactly one trigger"), description))
    }

    fn once_running(&self, step: build::Step) -> build::Step {
        if self.model.stand_ins.is_empty() {
            return step.at(START_WITHOUT_PRODUCERS);
        }
        step.when(NumericExpr::total(ClientMetric::Acked, ["*"]).exceeds(0)).after(WARM_UP_TIME)
    }

    /// Waits until the producers work, and until a node that is already down has left every ISR.
    /// Then sets the preserved settings.
    fn first_steps(&self) -> Vec<build::Step> {
        let begin = match self.procedure.preserved {
            [] => build::nothing(),
            settings => {
                let config = settings.iter().map(|setting| (setting.key, &*setting.value));
                build::alter_cluster_config(config).general()
            }
        };
        let begin = begin.id(BEGIN);
        let Some(node) = self.procedure.dead_node else { return vec![self.once_running(begin)] };
        vec![
            self.once_running(build::stop(Selector::node(node)).id("already-down")),
            begin.when(Selector::node(node).is(NodeState::Down)).after(ISR_EXIT_TIME),
        ]
    }

    /// Adds the criteria of [`TrialOutcome::is_safe`] to the scenario as expectations, so that
    /// running it gives the same verdict as `plan`. The outcome is safe only if that run passes.
    pub fn with_safety_criteria(&self, outcome: TrialOutcome) -> TrialOutcome {
        let mut outcome = with_end_criteria(outcome);
        for outage in &mut outcome.scenario.expect.outages {
            outage.lasts.max = Some(Duration::from_micros(OUTAGE_MAX.micros()));
        }

        if outcome.is_safe() {
            let cluster =
                self.target.resolve(&outcome.scenario).expect("the scenario has already run");
            let run =
                Case::new(&outcome.scenario, &cluster, outcome.seed).ignoring_cluster_files().run();
            if !run.verdict.is_pass() {
                let length = longest_outage(&run);
                let violations = run.violations.iter().map(|violation| match length {
                    // Each wait is short, or the outcome would not have been safe.
                    Some(length) if violation.is_about_outages() => {
                        format!("one delay follows another for {}", format_length(length.micros()))
                    }
                    _ => violation.message.clone(),
                });
                outcome.violation = violations
                    .chain(run.inconclusive_reasons.iter().map(ToString::to_string))
                    .next()
                    .map(|text| self.model.with_real_names(&text));
            }
        }
        outcome
    }

    /// The real topics that a topic of the scale model stands for.
    pub fn real_name(&self, topic: &str) -> String {
        self.model.real_name(topic)
    }

    pub fn run(&self, trial: &Trial) -> Option<TrialOutcome> {
        let (scenario, description) = self.scenario(trial)?;
        let cluster =
            self.target.resolve(&scenario).expect("the request was checked against the cluster");
        // The preflight checks report the errors and unknown values in the cluster's files.
        let case = Case::new(&scenario, &cluster, trial.seed).ignoring_cluster_files();
        let (run, deployment) = case.run_with_deployment(&mut RunObserver::default());

        let kafka = &deployment.history.kafka;
        let (impact, partition) = worst_impact(&run.impact);
        let last_roll =
            scenario.steps.iter().rev().find_map(|step| deployment.unfinished_rolls.get(&*step.id));
        let phase = kafka.migration.as_ref().map(|migration| migration.phase(&kafka.metadata));
        let is_too_late =
            trial.direction == Direction::Rollback && phase == Some(MigrationPhase::Finalized);
        let stops = if is_too_late {
            Some("the migration is already finalised".to_owned())
        } else {
            why_unfinished(&scenario, &run, last_roll)
        };

        // Make the saved scenario fail for the same reason.
        let mut scenario = Builder::from(scenario);
        if is_too_late {
            let is_final = Condition::Migration(MigrationPhase::Finalized);
            scenario = scenario.expect(build::finally(is_final.negated()));
        }

        let mut known = Vec::new();
        for violation in &run.accepted {
            if let ViolationKind::Known(issue) = &violation.kind
                && !known.contains(&**issue)
            {
                known.push((**issue).clone());
            }
        }

        Some(TrialOutcome {
            name: String::new(),
            seed: trial.seed,
            failure: description,
            is_fault_free: trial.failure == Failure::None,
            impact,
            affected: self.model.real_name(&partition),
            longest_outage: longest_producer_wait(&run),
            stays_unavailable: run.impact.has_lasting_outage(),
            unavailable_topics: (run.impact.outages.iter())
                .filter(|outage| outage.to.is_none() || run.length_of(outage) > OUTAGE_MAX)
                .filter_map(|outage| outage.topic.clone())
                .collect(),
            brokers_down: kafka.brokers.iter().filter(|broker| !broker.is_serving).count(),
            stops: stops.map(|text| self.model.with_real_names(&text)),
            violation: run
                .violations
                .first()
                .map(|violation| format!("{}: {}", violation.invariant, violation.message))
                .map(|text| self.model.with_real_names(&text)),
            known,
            scenario: scenario.try_into().expect("only an expectation was added"),
        })
    }
}

/// Makes the scenario fail where the plan reports a violation: on a known issue or on data loss. If
/// the operation does not finish, the recovery phase never starts.
pub fn with_end_criteria(mut outcome: TrialOutcome) -> TrialOutcome {
    outcome.scenario.expect.known.clear();
    outcome.scenario.expect.denies_data_loss = true;
    outcome
}

fn longest_outage(run: &Run) -> Option<std::time::Duration> {
    run.impact.outages.iter().map(|outage| run.length_of(outage)).max()
}

/// The longest outage, or the longest wait in a slow period.
fn longest_producer_wait(run: &Run) -> std::time::Duration {
    let waits = run.impact.slow_periods.iter().filter_map(|slow| slow.longest_wait);
    waits.chain(longest_outage(run)).max().unwrap_or_default()
}

/// Why the operation did not finish; `None` if it did. `last_roll` is the status of the last
/// rolling restart that is still unfinished.
fn why_unfinished(scenario: &Scenario, run: &Run, last_roll: Option<&String>) -> Option<String> {
    if let Some(failure) = failed_tool(scenario, run) {
        return Some(failure);
    }
    if run.steps.iter().any(|step| step.id == FINISHED) {
        return None;
    }
    let is_injected = run.steps.iter().any(|step| step.id == FAILURE);
    Some(match last_roll {
        Some(status) => format!("the rolling restart {status}"),
        None if is_injected => "a runbook gate never passes".to_owned(),
        None => "the operation stalls before the planned failure is injected".to_owned(),
    })
}

/// Describes the first tool that failed. The ZooKeeper shell is exempt, because it fails if there
/// is nothing to delete.
fn failed_tool(scenario: &Scenario, run: &Run) -> Option<String> {
    for executed in &run.steps {
        let StepEffect::Unknown(why) = &executed.effect else { continue };
        let is_shell = scenario.steps.iter().any(|step| {
            *step.id == *executed.id && matches!(step.action.kind, ActionKind::ZooKeeperShell(_))
        });
        if !is_shell {
            return Some(format!("{}: {why}", executed.action));
        }
    }
    None
}

/// The worst impact, and the topic or partition that it affects.
fn worst_impact(impact: &Impact) -> (WorstImpact, String) {
    if let Some(loss) = impact.data_losses().next().or(impact.lost.first()) {
        return (WorstImpact::LostRecords, loss.topic.clone());
    }
    let Some(lowest) = &impact.lowest_redundancy else { return (WorstImpact::None, String::new()) };
    let partition = lowest.partition.as_deref().unwrap_or("the whole cluster");
    (WorstImpact::Degraded(lowest.state), partition.to_owned())
}
