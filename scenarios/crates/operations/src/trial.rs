//! One run of an operation: its scenario, and what came of it.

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
use crate::plan_report::{Harm, INTERRUPTION_MAX, Outcome};

/// The ids of the steps before the operation, and after a rollback.
const BEGIN: &str = "begin";
const GIVEN_UP: &str = "given-up";
const LEADER_LOST: &str = "leader-lost";
/// For the restart of one node, besides its start and its catching up.
const NODE_TIME: Duration = Duration::from_secs(40);
/// For a failure, and for the recovery at the end.
const FAILURE_TIME: Duration = Duration::from_secs(420);
const RECOVERY_TIME: Duration = Duration::from_secs(120);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    Forward,
    /// After its stage, the operation is undone. Then a leader is lost.
    Back,
    BackAndAgain,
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
    /// Whether the name of a pod leads to its new address at once.
    pub has_fresh_names: bool,
    pub seed: u64,
}

/// What all trials of an operation share.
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

    /// The scenario, and its failure in words. `None` if there is no way back to try.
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
            back = runbook.way_back(&stage.id, formatted)?;
            stages.truncate(trial.stage + 1);
            if trial.direction == Direction::BackAndAgain {
                let again = runbook.stages().into_iter();
                back.extend(again.map(|mut stage| {
                    stage.id += "-again";
                    stage
                }));
            } else if let Some(topic) =
                self.cluster.topics.last().filter(|it| it.replication_factor > 1)
            {
                let kill = build::kill(Selector::leader(&topic.name, 0));
                back.push(Stage::new(LEADER_LOST, "", kill));
                survivors = Selector::Brokers.without(Selector::victims(LEADER_LOST));
            }
            back.push(finished);
            // The operator turns back when the stage has ended, or does not end.
            let patience = length_of(&stages[trial.stage..]).max(RECOVERY_TIME);
            steps.push(
                build::nothing().id(GIVEN_UP).at(time_of(HEALED) + patience).best_effort(true),
            );
        }
        if let Operation::Remove(name) = self.operation {
            survivors = Selector::Brokers.without(Selector::node(name));
        }
        steps.extend(runbook.chain(Condition::done(BEGIN), &stages));
        steps.extend(failure);
        let turns_back = healed().and(Condition::done(&stage.id).or(Condition::done(GIVEN_UP)));
        steps.extend(runbook.chain(turns_back, &back));
        steps.extend(runbook.standing_steps());

        let recovery_time = RECOVERY_TIME + trial.catch_up_time;
        let duration = length_of(&stages) + length_of(&back) + FAILURE_TIME + recovery_time;
        let mut base = Scenario { seed: Some(trial.seed), ..self.base.clone() };
        base.cluster_section.catch_up_time = Some(trial.catch_up_time);
        if trial.has_fresh_names {
            base.cluster_section.dns_cache = Some(Duration::ZERO);
        }
        let nodes = Selector::union([Selector::Servers.without(Selector::Brokers), survivors]);
        let scenario = Builder::from(base)
            .about(&format!("{}: {description}.", stage.title))
            .duration(duration)
            .steps(steps)
            .expect(build::recovers(recovery_time, time_of(FINISHED)).nodes(nodes).ends_run(true));
        Some((scenario.try_into().expect("each step has one time"), description))
    }

    /// Adds the criteria of [`Outcome::is_safe`] to the scenario as expectations, so that running
    /// it gives the verdict of the plan. The outcome is safe only if that run passes.
    pub fn with_safety_criteria(&self, outcome: Outcome) -> Outcome {
        let mut outcome = with_end_criteria(outcome);
        let mut scenario = outcome.scenario;
        for outage in &mut scenario.expect.outages {
            outage.lasts.max = Some(Duration::from_micros(INTERRUPTION_MAX));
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
            let cluster = self.target.resolve(&outcome.scenario).expect("it has been run");
            let plan = make_plan(&outcome.scenario, &cluster, outcome.seed);
            let run = runner::run(&plan, &cluster, &mut RunObserver::default());
            if run.verdict != Verdict::Pass {
                let violations = run.violations.iter().map(|it| it.message.clone());
                outcome.violation = violations
                    .chain(run.inconclusive_reasons.iter().map(ToString::to_string))
                    .next();
            }
        }
        outcome
    }

    pub fn run(&self, trial: &Trial<'_>) -> Option<Outcome> {
        let (script, description) = self.scenario(trial)?;
        let cluster = self.target.resolve(&script);
        let cluster = cluster.expect("the operation was checked when its runbook was written");
        let plan = make_plan(&script, &cluster, trial.seed);
        let (run, deployment) =
            runner::run_with_deployment(&plan, &cluster, &mut RunObserver::default());
        let kafka = &deployment.history.kafka;
        let (harm, partition) = worst_harm(&run.impact);
        let end = deployment.history.now.as_micros();
        let time_of = |id: &str| run.steps.iter().find(|step| step.id == id).map(|step| step.at);
        let last_roll =
            script.steps.iter().rev().find_map(|step| deployment.unfinished_rolls.get(&*step.id));
        let phase = kafka.migration.as_ref().map(|it| it.phase(&kafka.metadata));
        let is_too_late =
            trial.direction == Direction::Back && phase == Some(MigrationPhase::Finalized);
        let stops = is_too_late.then(|| "the migration has become final".to_owned());
        let stops = stops.or_else(|| failed_tool(&script, &run)).or_else(|| {
            let gate = || {
                if time_of(FAILURE).is_some() {
                    "a gate stays closed"
                } else {
                    "it does not get that far"
                }
                .to_owned()
            };
            time_of(FINISHED)
                .is_none()
                .then(|| last_roll.map_or_else(gate, |status| format!("the roll {status}")))
        });
        let mut script = Builder::from(script);
        if is_too_late {
            let is_final = Condition::Migration(MigrationPhase::Finalized);
            script = script.expect(build::finally(is_final.negated()));
        }
        let mut known = Vec::new();
        for violation in &run.accepted {
            if let ViolationKind::Known(it) = &violation.kind
                && !known.contains(&**it)
            {
                known.push((**it).clone());
            }
        }
        Some(Outcome {
            name: String::new(),
            seed: trial.seed,
            failure: description,
            harm,
            partition,
            longest_interruption: longest_interruption(&run, end),
            stays_interrupted: run.impact.has_lasting_outage(),
            brokers_down: kafka.brokers.iter().filter(|it| !it.is_serving).count(),
            stops,
            violation: run.violations.first().map(|it| format!("{}: {}", it.check, it.message)),
            known,
            scenario: script.try_into().expect("only an expectation was added"),
        })
    }
}

/// Makes the scenario fail if the plan says that the operation breaks: with a known issue, or with
/// lost records. If the operation does not finish, `recovers` is not evaluated.
pub fn with_end_criteria(mut outcome: Outcome) -> Outcome {
    outcome.scenario.expect.known.clear();
    outcome.scenario.expect.denies_data_loss = true;
    outcome
}

/// An outage also spans short waits that follow each other. Unless a producer has given up, its
/// longest wait tells more.
fn longest_interruption(run: &Run, end: u64) -> u64 {
    let length = |outage: &Outage| outage.to.map_or(end, Micros::micros) - outage.from.micros();
    let outage = run.impact.outages.iter().map(length).max().unwrap_or(0);
    if run.clients.iter().any(|client| client.refused + client.given_up > 0) {
        return outage;
    }
    outage.min(run.clients.iter().map(|client| client.longest_wait.micros()).max().unwrap_or(0))
}

/// A shell may fail, if it has nothing to delete.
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

/// The worst harm, and its topic or partition.
fn worst_harm(impact: &Impact) -> (Harm, String) {
    if let Some(loss) = impact.data_losses().next().or(impact.lost.first()) {
        return (Harm::LostRecords, loss.topic.clone());
    }
    let Some(lowest) = &impact.lowest_redundancy else { return (Harm::None, String::new()) };
    let harm = match lowest.state {
        Redundancy::OneReplica => Harm::OneReplica,
        Redundancy::UnderMinIsr => Harm::UnderMinIsr,
        Redundancy::Offline => Harm::Offline,
    };
    (harm, lowest.partition.clone().unwrap_or_else(|| "the whole cluster".to_owned()))
}
