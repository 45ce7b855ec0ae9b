//! The playground: a scenario combined with the actions that a user performs in the web UI.
//!
//! No state is kept between actions. Each action becomes a step or a client in a new scenario,
//! which is re-run from the start. The same seed reproduces the same history, so the user can fork
//! the run at any point, and the saved file replays exactly what was on screen.

use std::path::PathBuf;

use cluster::Cluster;
use machine::{Duration, Instant, SortedSet};
use report::run::{InconclusiveKind, Run, Verdict};
use runner::{Case, RunObserver, TrafficWindow};
use scenario::action::ActionKind;
use scenario::build::{self, Builder, ClientOperation, END, START, Step, client, consume, produce};
use scenario::expect::Expectations;
use scenario::kafka_variant::KafkaVariant;
use scenario::selector::Selector;
use scenario::step::StepTime;
use scenario::time::{Anchor, TimePoint};
use scenario::{Scenario, ScenarioError, TargetCluster, move_to_variant, record};
use serde::{Deserialize, Serialize};

use crate::error::PlaygroundError;

/// The maximum number of minutes by which a run can be extended. Every action re-runs the whole
/// scenario.
const EXTRA_MINUTES_MAX: u64 = 60;

/// A base scenario to which the user can apply actions.
#[derive(Clone, Debug)]
pub struct Playground {
    /// The scenario without any user actions.
    pub scenario: Scenario,
    /// The cluster that the scenario runs on.
    pub cluster: Cluster,
    /// The cluster files, if an imported cluster replaces the scenario's own.
    pub imported: Vec<PathBuf>,
}

/// The user's changes to the base scenario of a [`Playground`].
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Fork {
    /// The number of minutes added to the scenario's duration.
    pub extra_minutes: u64,
    /// The user's actions, each with its time in µs.
    pub actions: Vec<(u64, ManualAction)>,
}

impl Fork {
    /// The number of actions applied to the cluster. Producing and consuming do not count.
    pub fn moves(&self) -> usize {
        use ManualAction::{Consume, Produce};
        self.actions
            .iter()
            .filter(|(_, action)| !matches!(action, Produce(..) | Consume(_)))
            .count()
    }
}

/// An action that the user performs in the web UI.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ManualAction {
    /// A step verb, such as `kill`, and its target node.
    Node(String, String),
    /// Drops all packets from the first node to the second.
    Partition(String, String),
    /// Restores connectivity between two nodes in both directions.
    Heal(String, String),
    /// Disconnects a broker from ZooKeeper or the KRaft controllers until its session expires.
    ExpireSession(String),
    /// A new producer sends one record to a topic, with these `acks`.
    Produce(String, String),
    /// A new consumer reads a topic from the beginning.
    Consume(String),
    /// Delays all messages from the first node to the second, including those in flight.
    Hold(String, String),
    /// Delivers the held messages from the first node to the second, and ends the hold.
    Release(String, String),
}

impl Playground {
    /// Creates a fault-free scenario with clients that generate load. It uses the cluster imported
    /// from `files`, or three ZooKeeper servers and three brokers by default.
    ///
    /// # Errors
    /// A topic is invalid for the cluster.
    pub fn of_cluster(files: &[PathBuf], imported: Option<Cluster>) -> Result<Self, ScenarioError> {
        let names: Vec<_> = files.iter().map(|file| file.display().to_string()).collect();
        let brokers = imported.as_ref().map_or(3, |cluster| cluster.brokers.len());
        let orders = build::topic("orders").replication_factor(brokers.min(3) as i16);
        let own_topic = imported.as_ref().and_then(|cluster| cluster.user_topics().next());
        let section = match &imported {
            None => build::cluster().zookeepers(3).brokers(3).topic(orders.min_insync_replicas(2)),
            Some(_) if brokers == 0 || own_topic.is_some() => build::cluster().from_files(names),
            Some(_) => build::cluster().from_files(names).topic(orders),
        };

        let topic = own_topic.map_or("orders", |topic| &topic.name);
        let builder =
            Builder::new("playground").duration(Duration::from_secs(120)).cluster(section);
        let builder = match brokers {
            0 if imported.as_ref().is_some_and(Cluster::is_kraft) => builder,
            0 => builder
                .client(client("w1").does(build::write("/app").every(Duration::from_millis(200)))),
            _ => builder
                .client(client("p1").does(produce(topic).rate(5)))
                .client(client("c1").does(consume(topic))),
        };

        let scenario = builder.try_into()?;
        let cluster = imported.map(TargetCluster::from).unwrap_or_default().resolve(&scenario)?;
        Ok(Self { scenario, cluster, imported: Vec::new() })
    }

    /// Like [`Self::of_cluster`], for a scenario with only its `[cluster]` and `[hosts]` tables.
    /// `imported` is the cluster of the files that it lists.
    ///
    /// # Errors
    /// The tables are invalid, or list files although nothing was imported.
    pub fn of_cluster_table(
        tables: Scenario,
        imported: Option<Cluster>,
    ) -> Result<Self, ScenarioError> {
        let path = &tables.source.file;
        let cluster = tables.build_cluster(imported.clone()).ok_or_else(|| needs_files(path))?;
        let load = Self::of_cluster(&[path.into()], Some(cluster))?.scenario;

        let Scenario { mut cluster_section, hosts, source, .. } = tables;
        cluster_section.topics.extend(load.cluster_section.topics.iter().cloned());
        Self::of_imported(Scenario { cluster_section, hosts, source, ..load }, imported)
    }

    /// Switches the cluster to another Kafka version and mode.
    ///
    /// # Errors
    /// The scenario uses a feature that this version or mode does not support.
    pub fn on_kafka(self, kafka_variant: KafkaVariant) -> Result<Self, ScenarioError> {
        let scenario = move_to_variant(&self.scenario, &self.cluster, kafka_variant)?;
        let is_imported = !self.imported.is_empty() || scenario.build_cluster(None).is_none();
        let target = if is_imported { self.cluster.into() } else { TargetCluster::FromScenario };
        Ok(Self { cluster: target.resolve(&scenario)?, scenario, imported: self.imported })
    }

    /// Parses a scenario that defines its own cluster.
    ///
    /// # Errors
    /// The scenario is invalid or references cluster files.
    pub fn of_scenario(source: &str, path: &str) -> Result<Self, ScenarioError> {
        Self::new(scenario::parse(source, path)?)
    }

    pub(crate) fn new(scenario: Scenario) -> Result<Self, ScenarioError> {
        Self::of_imported(scenario, None)
    }

    /// Takes a scenario, and the cluster of the files that it lists. No file is read.
    ///
    /// # Errors
    /// The scenario is invalid for the cluster, or lists files although nothing was imported.
    pub fn of_imported(
        scenario: Scenario,
        imported: Option<Cluster>,
    ) -> Result<Self, ScenarioError> {
        reject_application(&scenario)?;
        if imported.is_none() && scenario.build_cluster(None).is_none() {
            return Err(needs_files(&scenario.source.file));
        }
        let cluster = imported.map(TargetCluster::from).unwrap_or_default().resolve(&scenario)?;
        Ok(Self { scenario, cluster, imported: Vec::new() })
    }

    /// Runs a fork. Returns the run and the scenario file that replays it.
    ///
    /// # Errors
    /// An action is invalid for the scenario, or the run would be too long.
    pub fn run(
        &self,
        fork: &Fork,
        seed: u64,
        observer: &mut RunObserver<'_>,
    ) -> Result<(Run, String), PlaygroundError> {
        let scenario = self.scenario_to_run(fork)?;
        let run = Case::new(&scenario, &self.cluster, seed).run_with(observer);
        let saved = record::record(&scenario, &self.cluster, &run, &self.imported);
        Ok((run, record::saved_text(&saved)))
    }

    /// Runs a fork for the web UI, which shows its report and its verdict. Returns the run and the
    /// scenario that replays it. Steps that the actions have made pointless do not count against
    /// the verdict.
    ///
    /// # Errors
    /// The same as for [`Self::run`].
    pub fn run_with_report(
        &self,
        fork: &Fork,
        seed: u64,
        traffic: TrafficWindow,
        on_progress: &dyn Fn(Instant),
    ) -> Result<(Run, Scenario), PlaygroundError> {
        let execute = |scenario: &Scenario| {
            let case = Case::new(scenario, &self.cluster, seed);
            let mut on_progress = on_progress;
            let observer = RunObserver {
                traffic: Some(traffic),
                on_progress: Some(&mut on_progress),
                ..RunObserver::default()
            };
            case.run_with(&mut observer.with_report(case.plan()))
        };
        let mut scenario = self.scenario_to_run(fork)?;
        let mut run = execute(&scenario);

        if run.verdict == Verdict::Inconclusive
            && !fork.actions.is_empty()
            && has_step_reason(&run)
            && self.steps_work_without_actions(fork, seed)?
            && let relaxed = relax_steps(&scenario, &run)
            && relaxed.check(&self.cluster).is_empty()
        {
            let again = execute(&relaxed);
            // The user has seen the events, and only the reasons about steps may go away.
            if again.fingerprint == run.fingerprint && other_reasons(&again).eq(other_reasons(&run))
            {
                (scenario, run) = (relaxed, again);
            }
        }
        let saved = record::record(&scenario, &self.cluster, &run, &self.imported);
        Ok((run, saved))
    }

    /// Otherwise the scenario itself has a mistake, which no action excuses.
    fn steps_work_without_actions(&self, fork: &Fork, seed: u64) -> Result<bool, PlaygroundError> {
        let untouched = Fork { extra_minutes: fork.extra_minutes, actions: Vec::new() };
        let (run, _) = self.run(&untouched, seed, &mut RunObserver::default())?;
        Ok(!has_step_reason(&run))
    }

    fn scenario_to_run(&self, fork: &Fork) -> Result<Scenario, PlaygroundError> {
        let mut scenario = self.scenario_with(fork)?;
        if !fork.actions.is_empty() || fork.extra_minutes > 0 {
            // The user has asked for another run than the saved one.
            scenario.fingerprint = None;
        }
        Ok(scenario)
    }

    pub(crate) fn scenario_with(&self, fork: &Fork) -> Result<Scenario, PlaygroundError> {
        if fork.actions.is_empty() && fork.extra_minutes == 0 {
            return Ok(self.scenario.clone());
        }
        if fork.extra_minutes > EXTRA_MINUTES_MAX {
            return Err(PlaygroundError::ExtensionTooLong { minutes_max: EXTRA_MINUTES_MAX });
        }

        let duration = self.scenario.duration.value + Duration::from_secs(60 * fork.extra_minutes);
        let mut base = record::portable(&self.scenario, &self.cluster, &self.imported);
        reject_application(&base)?;
        pin_steps(&mut base);

        let mut free_ids = (1..)
            .map(|number| format!("you-{number}"))
            .filter(|id| self.scenario.clients.iter().all(|client| *client.id != *id));
        let mut builder = Builder::from(base)
            .description(&format!(
                "{} with actions added in the playground.",
                self.scenario.name.value
            ))
            .duration(duration);

        for (at, action) in &fork.actions {
            let at = Duration::from_micros(*at);
            let mut next_client =
                || client(&free_ids.next().expect("there are more numbers than clients")).start(at);
            builder = match action {
                ManualAction::Node(verb, name) => {
                    let Some(step) = build::step(verb, Selector::node(name)) else {
                        return Err(PlaygroundError::UnknownAction { verb: verb.clone() });
                    };
                    builder.step(by_hand(step, at))
                }
                ManualAction::Partition(from, to) => {
                    let step = build::partition_one_way(Selector::node(from), Selector::node(to));
                    builder.step(by_hand(step, at))
                }
                ManualAction::Heal(from, to) => {
                    builder.step(by_hand(build::heal(Selector::node(from), Selector::node(to)), at))
                }
                ManualAction::Hold(from, to) => {
                    builder.step(by_hand(build::hold(Selector::node(from), Selector::node(to)), at))
                }
                ManualAction::Release(from, to) => {
                    let step = build::release(Selector::node(from), Selector::node(to));
                    builder.step(by_hand(step, at))
                }
                ManualAction::ExpireSession(name) => {
                    let Some(step) = self.expire_session(name) else {
                        return Err(PlaygroundError::NoSession { name: name.clone() });
                    };
                    builder.step(by_hand(step, at))
                }
                ManualAction::Produce(topic, acks) => {
                    let acks = what_if::parse_acks(acks).map_err(|cause| {
                        PlaygroundError::InvalidAcks { acks: acks.clone(), cause }
                    })?;
                    builder.client(next_client().does(produce(topic).acks(acks).batches(1)))
                }
                ManualAction::Consume(topic) => builder.client(next_client().does(consume(topic))),
            };
        }

        let scenario = without_expectations(builder.try_into()?)?;
        let problems = scenario.check(&self.cluster);
        if problems.is_empty() {
            Ok(scenario)
        } else {
            Err(PlaygroundError::Input(problems.into()))
        }
    }

    /// Returns a step that blocks a broker's heartbeats until its session expires. A broker that
    /// shares a host with a ZooKeeper server or controller cannot be partitioned from it, so it is
    /// paused instead.
    fn expire_session(&self, name: &str) -> Option<Step> {
        let Cluster { brokers, zookeepers, .. } = &self.cluster;
        let broker = brokers.iter().find(|broker| broker.name == name)?;

        if let Some(controller) =
            self.cluster.controllers.iter().chain(brokers).find(|node| node.is_controller())
        {
            let timeout = controller.config(controller.mechanisms()).ok()?.0.broker_session_timeout;
            let step = if self.cluster.controllers.iter().any(|node| node.host == broker.host) {
                build::pause(Selector::node(name))
            } else {
                build::partition(Selector::node(name), Selector::Controllers)
            };
            // If a combined node is the active controller, a controller failover must happen first.
            return Some(step.lasting(timeout + Duration::from_secs(6)));
        }

        let timeout = broker.config(broker.mechanisms()).ok()?.0.zookeeper_session_timeout;
        let configs = zookeepers
            .iter()
            .flat_map(|server| server.config(server.release, server.release.mechanisms()));
        let two_ticks = configs.map(|(config, _)| config.tick_time).max()?.saturating_mul(2);
        let step = if zookeepers.iter().any(|server| server.host == broker.host) {
            build::pause(Selector::node(name))
        } else {
            build::partition(Selector::node(name), Selector::Servers)
        };
        // The minimum session timeout is two ticks, and the leader checks for expired sessions once
        // per tick.
        Some(step.lasting(timeout.max(two_ticks) + two_ticks))
    }
}

/// The user can click in any cluster state, so the step may have no effect.
fn by_hand(step: Step, at: Duration) -> Step {
    step.at(at).best_effort(true)
}

fn is_about_steps(kind: &InconclusiveKind) -> bool {
    use InconclusiveKind::{
        RollUnfinished, StepFailed, StepHadNoEffect, StepIncomplete, StepNotExecuted,
    };
    matches!(kind, RollUnfinished | StepFailed | StepHadNoEffect | StepIncomplete | StepNotExecuted)
}

fn has_step_reason(run: &Run) -> bool {
    run.inconclusive_reasons.iter().any(|reason| is_about_steps(&reason.kind))
}

fn other_reasons(run: &Run) -> impl Iterator<Item = &InconclusiveKind> {
    run.inconclusive_reasons.iter().map(|reason| &reason.kind).filter(|kind| !is_about_steps(kind))
}

/// The user's actions can make scripted steps pointless, such as the start of a node that the user
/// has already started. Returns the scenario with best-effort steps, and without those that never
/// fired.
fn relax_steps(scenario: &Scenario, run: &Run) -> Scenario {
    let mut relaxed = scenario.clone();
    relaxed.steps.retain(|step| run.steps.iter().any(|executed| executed.id == *step.id));
    for step in &mut relaxed.steps {
        let is_idle = run.steps.iter().any(|it| it.id == *step.id && !it.had_effect());
        // A best-effort step would not wait for a stopping process before it starts it.
        let waits = matches!(step.action.kind, ActionKind::Start | ActionKind::Stop);
        step.is_best_effort |= is_idle || !waits;
    }
    relaxed
}

/// Keeps steps such as `end - 5s` at their times when the run gets longer.
fn pin_steps(scenario: &mut Scenario) {
    let end = scenario.duration.as_micros();
    let pin = |point: &mut TimePoint| {
        if point.anchor == Anchor::End {
            *point = TimePoint::after_start(Duration::from_micros(point.at(end)));
        }
    };
    for step in &mut scenario.steps {
        match &mut step.when {
            StepTime::At(window) => {
                pin(&mut window.value.from);
                pin(&mut window.value.to);
            }
            StepTime::Every { first, .. } => pin(first),
            StepTime::Condition { .. }
            | StepTime::CoveragePoint { .. }
            | StepTime::Request { .. } => {}
        }
    }
}

/// Removes the author's expectations, which do not apply to a modified run. Only the allowed losses
/// and known issues are kept.
fn without_expectations(mut scenario: Scenario) -> Result<Scenario, ScenarioError> {
    for step in &mut scenario.steps {
        if let ActionKind::Admin(admin) = &mut step.action.kind
            && (admin.expect_exit.is_some() || !admin.expected_output.is_empty())
        {
            admin.expect_exit = None;
            admin.expected_output.clear();
            step.is_best_effort = true;
        }
    }

    let Expectations { allowed_losses, allows_metadata_loss, known, .. } =
        std::mem::take(&mut scenario.expect);
    scenario.expect =
        Expectations { allowed_losses, allows_metadata_loss, known, ..Expectations::default() };

    // A student may leave the cluster broken at the end.
    let mut works = SortedSet::new();
    for client in &scenario.clients {
        works.insert(client.work.keyword());
        if client.work.topic().is_none() {
            works.insert("session");
        }
    }
    let mut builder = Builder::from(scenario);
    for work in works {
        builder =
            builder.expect(build::outage(ClientOperation::new(work, "*")).may_begin(START..=END));
    }
    builder.try_into()
}

fn needs_files(path: &str) -> ScenarioError {
    let help = "add those files too, or open the scenario with `rehearsal ui`";
    ScenarioError::in_file(path, "this scenario reads its cluster from files").with_help(help)
}

/// Rejects scenarios with an `[application]`, because shared links and lessons must not be able to
/// execute commands.
fn reject_application(scenario: &Scenario) -> Result<(), ScenarioError> {
    if scenario.application.is_none() {
        return Ok(());
    }
    let help =
        "if you trust its command, use `rehearsal run FILE --allow-commands --html report.html`";
    Err(ScenarioError::in_file(
        &scenario.source.file,
        "the web UI cannot run a scenario with an [application]",
    )
    .with_help(help))
}
