//! One run of an operation: its scenario, and what came of it.

use cluster::Cluster;
use explore::runbook::{DUAL_WRITE, FINISHED, Operation, Runbook, Safeguard, Stage};
use history::kafka::StateChange;
use history::{History, NodeEvent};
use machine::Duration;
use report::known::ViolationKind;
use report::run::{Run, StepEffect};
use runner::RunObserver;
use scenario::build::{self, Builder, Table};
use scenario::cluster_query::MigrationPhase;
use scenario::plan::make_plan;
use scenario::{ScenarioError, ScenarioFile, TargetCluster};

use super::failure::{FAILURE, Failure, HEALED, weakest_pair};
use crate::plan_report::{Harm, Outcome};

/// The ids of the steps before the operation, and after a rollback.
const BEGIN: &str = "begin";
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
    pub base: Builder,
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
    pub fn scenario(&self, trial: &Trial<'_>) -> Option<(Builder, String)> {
        let runbook = self.runbook(trial);
        let mut stages = runbook.stages();
        let (failure, story) = trial.failure.inject(&runbook, &mut stages[..=trial.stage]);
        let stage = stages[trial.stage].clone();
        let time_of = |stages: &[Stage]| {
            let nodes: usize = stages.iter().map(|stage| stage.rolled.len().max(1)).sum();
            (NODE_TIME + trial.catch_up_time).saturating_mul(nodes as u64)
        };
        let healed = format!("done({HEALED})");
        let finished = Stage::new(FINISHED, "", build::nothing()).once(&healed);
        let mut steps = vec![build::nothing().id(BEGIN).when("acked(*) > 0").after("3s")];
        let mut survivors = "brokers".to_owned();
        let mut back = Vec::new();
        if trial.direction == Direction::Forward {
            if stage.id == DUAL_WRITE {
                stages.insert(
                    trial.stage + 1,
                    Stage::new("waited", "", build::nothing()).once(&healed),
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
                back.extend(
                    again.map(|stage| Stage { id: format!("{}-again", stage.id), ..stage }),
                );
            } else if let Some(topic) =
                self.cluster.topics.last().filter(|it| it.replication_factor > 1)
            {
                let kill = build::kill(&format!("leader({}-0)", topic.name));
                back.push(Stage::new(LEADER_LOST, "", kill));
                survivors = format!("brokers - victims({LEADER_LOST})");
            }
            back.push(finished);
            // The operator turns back when the stage has ended, or does not end.
            let patience = time_of(&stages[trial.stage..]).max(RECOVERY_TIME);
            steps.push(
                build::nothing()
                    .id("given-up")
                    .at(format!("{HEALED} + {patience}"))
                    .best_effort(true),
            );
        }
        if let Operation::Remove(name) = self.operation {
            survivors = format!("brokers - {name}");
        }
        steps.extend(runbook.chain(&format!("done({BEGIN})"), &stages));
        steps.extend(failure);
        steps.extend(
            runbook.chain(&format!("{healed} and (done({}) or done(given-up))", stage.id), &back),
        );
        steps.extend(runbook.standing_steps());

        let recovery_time = RECOVERY_TIME + trial.catch_up_time;
        let duration = time_of(&stages) + time_of(&back) + FAILURE_TIME + recovery_time;
        let mut scenario = self
            .base
            .clone()
            .duration(duration.to_string())
            .with("seed", trial.seed)
            .about(&format!("{}: {story}.", stage.title));
        scenario.cluster.set("catch-up-time", trial.catch_up_time.to_string());
        if trial.has_fresh_names {
            scenario.cluster.set("dns-cache", "0s");
        }
        let mut recovers = Table::default();
        recovers.set("within", format!("{recovery_time} after {FINISHED}"));
        recovers.set("nodes", format!("(zk.servers - brokers), ({survivors})"));
        recovers.set("ends-run", true);
        scenario.expect.set("recovers", recovers);
        Some((steps.into_iter().fold(scenario, Builder::step), story))
    }

    pub fn parse(&self, scenario: &str) -> Result<(ScenarioFile, Cluster), ScenarioError> {
        let script = scenario::parse(scenario, "plan.toml")?;
        let cluster = self.target.resolve(&script)?;
        Ok((script, cluster))
    }

    pub fn run(&self, trial: &Trial<'_>) -> Option<Outcome> {
        let (scenario, story) = self.scenario(trial)?;
        let scenario = scenario.to_toml();
        let (script, cluster) =
            self.parse(&scenario).unwrap_or_else(|error| panic!("a trial is valid: {error}"));
        let mut worst = (Harm::None, String::new());
        let on_event =
            &mut |_: &str, _: &NodeEvent, history: &History| note_harm(history, &mut worst);
        let mut observer = RunObserver { on_event: Some(on_event), ..RunObserver::default() };
        let (run, deployment) = runner::run_with_deployment(
            &make_plan(&script, &cluster, trial.seed),
            &cluster,
            &mut observer,
        );
        let kafka = &deployment.history.kafka;
        if let Some(loss) = kafka.losses().first() {
            worst = (Harm::LostRecords, format!("{}-{}", loss.topic, loss.partition));
        }
        let end = deployment.history.now.as_micros();
        let time_of = |id: &str| run.steps.iter().find(|step| step.id == id).map(|step| step.at);
        let last_roll =
            script.steps.iter().rev().find_map(|step| deployment.unfinished_rolls.get(&*step.id));
        let phase = kafka.migration.as_ref().map(|it| it.phase(&kafka.metadata));
        let is_too_late =
            trial.direction == Direction::Back && phase == Some(MigrationPhase::Finalized);
        let stops = is_too_late.then(|| "the migration has become final".to_owned());
        let stops = stops.or_else(|| failed_tool(&run)).or_else(|| {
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
            failure: story,
            harm: worst.0,
            partition: worst.1,
            longest_interruption: longest_interruption(&run, end),
            stays_interrupted: run.outages.iter().any(|it| it.to.is_none()),
            brokers_down: kafka.brokers.iter().filter(|it| !it.is_serving).count(),
            stops,
            violation: run.violations.first().map(|it| format!("{}: {}", it.check, it.message)),
            known,
            scenario,
        })
    }
}

/// An outage also spans short waits that follow each other. Unless a producer has given up, its
/// longest wait tells more.
fn longest_interruption(run: &Run, end: u64) -> u64 {
    let outage = run.outages.iter().map(|it| it.to.unwrap_or(end) - it.from).max().unwrap_or(0);
    if run.clients.iter().any(|client| client.refused + client.given_up > 0) {
        return outage;
    }
    outage.min(run.clients.iter().map(|client| client.longest_wait).max().unwrap_or(0))
}

/// A shell may fail, if it has nothing to delete.
fn failed_tool(run: &Run) -> Option<String> {
    run.steps
        .iter()
        .filter(|step| !step.id.starts_with("delete-") && step.id != "raise-epoch")
        .find_map(|step| match &step.effect {
            StepEffect::Unknown(why) => Some(format!("{}: {why}", step.action)),
            _ => None,
        })
}

fn note_harm(history: &History, worst: &mut (Harm, String)) {
    let kafka = &history.kafka;
    // With ZooKeeper, nobody is left then to record it.
    if worst.0 < Harm::Offline && kafka.brokers.iter().all(|broker| broker.is_stopping) {
        *worst = (Harm::Offline, "the whole cluster".to_owned());
    }
    for change in &kafka.changes {
        let StateChange::PartitionStateChanged { partition, now, was: Some(_) } = change else {
            continue;
        };
        let partition = kafka.partition(*partition);
        let harm = if !now.leader.is_some() {
            Harm::Offline
        } else if now.isr.len() < kafka.effective_min_isr(partition) {
            Harm::UnderMinIsr
        } else if now.isr.len() == 1 && partition.assigned_replicas.len() > 2 {
            Harm::OneReplica
        } else {
            Harm::None
        };
        if harm > worst.0 {
            *worst = (harm, partition.name.to_string());
        }
    }
}
