//! One run of an operation: builds its scenario and extracts its outcome.

use cluster::Cluster;
use explore::runbook::{DUAL_WRITE, FINISHED, Operation, Runbook, Safeguard, Stage};
use kafka_wire::id::TopicPartition;
use machine::Duration;
use report::impact::{Impact, Redundancy};
use report::known::ViolationKind;
use report::run::{Outage, Run, StepEffect, Verdict};
use report::time::Micros;
use runner::RunObserver;
use scenario::action::ActionKind;
use scenario::build::{self, Builder, END, time_of};
use scenario::cluster_query::MigrationPhase;
use scenario::condition::{ClientMetric, Condition, NumericExpr};
use scenario::plan::make_plan;
use scenario::selector::{NodeState, Role, Selector};
use scenario::{Scenario, TargetCluster};

use super::failure::{FAILURE, Failure, HEALED, weakest_pair};
use crate::plan_report::{ImpactLevel, OUTAGE_MAX, Outcome};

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

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    Forward,
    /// Rolls the operation back after the trial's stage, and then kills a leader.
    Rollback,
    RollbackAndRetry,
}

#[derive(Clone, Debug)]
pub struct Trial<'a> {
    /// An index into the stages.
    pub stage: usize,
    pub failure: Failure,
    pub direction: Direction,
    pub tool: &'a str,
    pub safeguards: Vec<Safeguard>,
    pub catch_up_time: Duration,
    /// Whether a pod's name resolves to its new address immediately.
    pub disables_dns_cache: bool,
    pub seed: u64,
}

/// The state shared by all trials of an operation.
pub struct Trials<'a> {
    pub operation: &'a Operation,
    /// A scenario without steps, and its cluster.
    pub base: Scenario,
    pub cluster: Cluster,
    pub target: TargetCluster,
}

impl Trials<'_> {
    pub fn runbook<'t>(&'t self, trial: &'t Trial<'_>) -> Runbook<'t> {
        Runbook {
            operation: self.operation,
            cluster: &self.cluster,
            tool: trial.tool,
            safeguards: &trial.safeguards,
        }
    }

    /// Returns the scenario and a description of its failure, or `None` if the trial needs a
    /// rollback and there is none.
    pub fn scenario(&self, trial: &Trial<'_>) -> Option<(Scenario, String)> {
        let runbook = self.runbook(trial);
        let mut stages = runbook.stages();
        let (failure, description) = trial.failure.inject(&runbook, &mut stages[..=trial.stage]);
        let stage = stages[trial.stage].clone();
        let length_of = |stages: &[Stage]| {
            let nodes: usize = stages.iter().map(|stage| stage.rolled.len().max(1)).sum();
            (NODE_TIME + trial.catch_up_time).saturating_mul(nodes as u64)
        };
        let healed = || Condition::done(HEALED);
        let finished = Stage::new(FINISHED, "", build::nothing()).once(healed());
        let is_running = NumericExpr::total(ClientMetric::Acked, ["*"]).exceeds(0);
        let mut steps =
            vec![build::nothing().id(BEGIN).when(is_running).after(Duration::from_secs(3))];
        let mut survivors = Selector::Brokers;
        let mut back = Vec::new();
        if trial.direction == Direction::Forward {
            if stage.id == DUAL_WRITE {
                stages.insert(
                    trial.stage + 1,
                    Stage::new("waited", "", build::nothing()).once(healed()),
                );
            }
            stages.push(finished);
        } else {
            let formatted =
                (trial.failure == Failure::Disk).then(|| &*weakest_pair(&runbook, &stage).1.name);
            back = runbook.rollback_steps(&stage.id, formatted)?;
            stages.truncate(trial.stage + 1);
            if trial.direction == Direction::RollbackAndRetry {
                let again = runbook.stages().into_iter();
                back.extend(again.map(|mut stage| {
                    stage.id += "-again";
                    stage
                }));
            } else if let Some(topic) =
                self.cluster.topics.last().filter(|topic| topic.replication_factor > 1)
            {
                let kill = build::kill(Selector::leader(&topic.name, 0));
                back.push(Stage::new(LEADER_LOST, "", kill));
                survivors = Selector::Brokers.without(Selector::victims(LEADER_LOST));
            }
            back.push(finished);
            // The operator starts the rollback when the stage finishes or times out.
            let stage_timeout = length_of(&stages[trial.stage..]).max(RECOVERY_TIME);
            steps.push(
                build::nothing().id(GIVEN_UP).at(time_of(HEALED) + stage_timeout).best_effort(true),
            );
        }
        if let Operation::Remove(name) = self.operation {
            survivors = Selector::Brokers.without(Selector::node(name));
        }
        steps.extend(runbook.chain(Condition::done(BEGIN), &stages));
        steps.extend(failure);
        let starts_rollback =
            healed().and(Condition::done(&stage.id).or(Condition::done(GIVEN_UP)));
        steps.extend(runbook.chain(starts_rollback, &back));
        steps.extend(runbook.standing_steps());

        let recovery_time = RECOVERY_TIME + trial.catch_up_time;
        let duration = length_of(&stages) + length_of(&back) + FAILURE_TIME + recovery_time;
        let mut base = Scenario { seed: Some(trial.seed), ..self.base.clone() };
        base.cluster_section.catch_up_time = Some(trial.catch_up_time);
        if trial.disables_dns_cache {
            base.cluster_section.dns_cache = Some(Duration::ZERO);
        }
        let nodes = Selector::union([Selector::Servers.without(Selector::Brokers), survivors]);
        let scenario = Builder::from(base)
            .description(&format!("{}: {description}.", stage.title))
            .duration(duration)
            .steps(steps)
            .expect(build::recovers(recovery_time, time_of(FINISHED)).nodes(nodes).ends_run(true));
        Some((scenario.try_into().expect("each step has exactly one trigger"), description))
    }

    /// Adds the criteria of [`Outcome::is_safe`] to the scenario as expectations, so that running
    /// it gives the same verdict as `plan`. The outcome is safe only if that run passes.
    pub fn with_safety_criteria(&self, outcome: Outcome) -> Outcome {
        let mut outcome = with_end_criteria(outcome);
        let mut scenario = outcome.scenario;
        for outage in &mut scenario.expect.outages {
            outage.lasts.max = Some(Duration::from_micros(OUTAGE_MAX));
        }
        let all_are_down = Selector::Brokers.is(NodeState::Down);
        let mut conditions = vec![NumericExpr::OfflinePartitions.equals(0), all_are_down.negated()];
        for topic in &self.cluster.topics {
            for (number, replicas) in &topic.assignment {
                let needed = self.cluster.min_insync_replicas(topic).min(replicas.len());
                let needed = if replicas.len() > 2 { needed.max(2) } else { needed };
                let isr = Selector::role(Role::Isr(TopicPartition::new(&*topic.name, *number)));
                let has_enough = NumericExpr::Size(isr).exceeds(needed.saturating_sub(1) as u64);
                conditions.extend((needed > 1).then_some(has_enough));
            }
        }
        let scenario =
            conditions.into_iter().fold(Builder::from(scenario), |scenario, condition| {
                scenario.expect(build::always(condition).during(time_of(BEGIN)..=END))
            });
        outcome.scenario = scenario.try_into().expect("only expectations were added");
        if outcome.is_safe() {
            let cluster =
                self.target.resolve(&outcome.scenario).expect("the scenario has already run");
            let plan = make_plan(&outcome.scenario, &cluster, outcome.seed);
            let run = runner::run(&plan, &cluster, &mut RunObserver::default());
            if run.verdict != Verdict::Pass {
                let violations = run.violations.iter().map(|violation| violation.message.clone());
                outcome.violation = violations
                    .chain(run.inconclusive_reasons.iter().map(ToString::to_string))
                    .next();
            }
        }
        outcome
    }

    pub fn run(&self, trial: &Trial<'_>) -> Option<Outcome> {
        let (scenario, description) = self.scenario(trial)?;
        let cluster = self.target.resolve(&scenario);
        let cluster = cluster.expect("the operation was checked when its runbook was written");
        let plan = make_plan(&scenario, &cluster, trial.seed);
        let (run, deployment) =
            runner::run_with_deployment(&plan, &cluster, &mut RunObserver::default());
        let kafka = &deployment.history.kafka;
        let (impact, partition) = worst_impact(&run.impact);
        let end = deployment.history.now.as_micros();
        let time_of = |id: &str| run.steps.iter().find(|step| step.id == id).map(|step| step.at);
        let last_roll =
            scenario.steps.iter().rev().find_map(|step| deployment.unfinished_rolls.get(&*step.id));
        let phase = kafka.migration.as_ref().map(|migration| migration.phase(&kafka.metadata));
        let is_too_late =
            trial.direction == Direction::Rollback && phase == Some(MigrationPhase::Finalized);
        let stops = is_too_late.then(|| "the migration is already finalised".to_owned());
        let stops = stops.or_else(|| failed_tool(&scenario, &run)).or_else(|| {
            let gate = || {
                if time_of(FAILURE).is_some() {
                    "a runbook gate never passes"
                } else {
                    "the operation stalls before the planned failure is injected"
                }
                .to_owned()
            };
            time_of(FINISHED).is_none().then(|| {
                last_roll.map_or_else(gate, |status| format!("the rolling restart {status}"))
            })
        });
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
        Some(Outcome {
            name: String::new(),
            seed: trial.seed,
            failure: description,
            impact,
            partition,
            longest_outage: longest_outage(&run, end),
            stays_unavailable: run.impact.has_lasting_outage(),
            brokers_down: kafka.brokers.iter().filter(|broker| !broker.is_serving).count(),
            stops,
            violation: run
                .violations
                .first()
                .map(|violation| format!("{}: {}", violation.invariant, violation.message)),
            known,
            scenario: scenario.try_into().expect("only an expectation was added"),
        })
    }
}

/// Makes the scenario fail where the plan reports a violation: on a known issue or on data loss. If
/// the operation does not finish, `recovers` is not evaluated.
pub fn with_end_criteria(mut outcome: Outcome) -> Outcome {
    outcome.scenario.expect.known.clear();
    outcome.scenario.expect.denies_data_loss = true;
    outcome
}

/// The length of the longest outage. An outage can consist of consecutive short waits, so its
/// length is capped at the longest single wait unless a send has failed.
fn longest_outage(run: &Run, end: u64) -> u64 {
    let length = |outage: &Outage| outage.to.map_or(end, Micros::micros) - outage.from.micros();
    let outage = run.impact.outages.iter().map(length).max().unwrap_or(0);
    if run.clients.iter().any(|client| client.rejected + client.given_up > 0) {
        return outage;
    }
    outage.min(run.clients.iter().map(|client| client.longest_wait.micros()).max().unwrap_or(0))
}

/// Describes the first tool that failed. The ZooKeeper shell is exempt, because it fails if there
/// is nothing to delete.
fn failed_tool(scenario: &Scenario, run: &Run) -> Option<String> {
    let is_shell = |id: &str| {
        let mut steps = scenario.steps.iter();
        steps.any(|step| {
            *step.id == *id && matches!(step.action.kind, ActionKind::ZooKeeperShell(_))
        })
    };
    run.steps.iter().filter(|step| !is_shell(&step.id)).find_map(|step| match &step.effect {
        StepEffect::Unknown(why) => Some(format!("{}: {why}", step.action)),
        _ => None,
    })
}

/// The worst impact, and the topic or partition that it affects.
fn worst_impact(impact: &Impact) -> (ImpactLevel, String) {
    if let Some(loss) = impact.data_losses().next().or(impact.lost.first()) {
        return (ImpactLevel::LostRecords, loss.topic.clone());
    }
    let Some(lowest) = &impact.lowest_redundancy else { return (ImpactLevel::None, String::new()) };
    let impact = match lowest.state {
        Redundancy::OneReplica => ImpactLevel::OneReplica,
        Redundancy::UnderMinIsr => ImpactLevel::UnderMinIsr,
        Redundancy::Offline => ImpactLevel::Offline,
    };
    (impact, lowest.partition.clone().unwrap_or_else(|| "the whole cluster".to_owned()))
}
