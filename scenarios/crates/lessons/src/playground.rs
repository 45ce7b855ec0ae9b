//! A scenario with what somebody has done to it by hand, on the web page.
//!
//! Nothing is kept between two actions. Each one becomes a step or a client of a new scenario,
//! which runs from the beginning. The same seed gives the same past, so every moment can be a fork,
//! and what was seen on the screen is exactly what the saved file does.

use std::path::PathBuf;

use cluster::Cluster;
use machine::{Duration, SortedSet};
use report::run::Run;
use runner::{RunObserver, add_cluster_errors};
use scenario::action::ActionKind;
use scenario::build::{self, Builder, ClientOperation, END, START, Step, client, consume, produce};
use scenario::expect::Expectations;
use scenario::platform::Platform;
use scenario::selector::Selector;
use scenario::step::StepTime;
use scenario::time::{Anchor, TimePoint};
use scenario::{Scenario, ScenarioError, TargetCluster, move_to_platform, plan, record};
use serde::Deserialize;

/// By how many minutes a run can be extended. Each action repeats all of it.
const EXTRA_MINUTES_MAX: u64 = 60;

/// A scenario to act on.
#[derive(Clone, Debug)]
pub struct Playground {
    /// The scenario without any action.
    pub script: Scenario,
    /// The cluster that it runs on.
    pub cluster: Cluster,
    /// The files of that cluster, if it replaces the scenario's own.
    pub imported: Vec<PathBuf>,
}

/// How a run differs from the scenario of its [`Playground`].
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Fork {
    /// How much longer than its scenario it runs.
    pub extra_minutes: u64,
    /// What was done, each with its time in µs.
    pub actions: Vec<(u64, ManualAction)>,
}

impl Fork {
    /// How often something was done to the cluster. Being a client is free.
    pub fn moves(&self) -> usize {
        let is_client =
            |it: &ManualAction| matches!(it, ManualAction::Produce(..) | ManualAction::Consume(_));
        self.actions.iter().filter(|(_, action)| !is_client(action)).count()
    }
}

/// Something that is done by hand.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ManualAction {
    /// A verb of the scenario language, and the node that it is applied to.
    Node(String, String),
    /// Drops the packets from the first node to the second.
    Cut(String, String),
    /// Repairs both directions between two nodes.
    Heal(String, String),
    /// Keeps a broker from ZooKeeper for longer than its session lasts.
    ExpireSession(String),
    /// A new producer sends one record to a topic, with these `acks`.
    Produce(String, String),
    /// A new consumer reads a topic from the beginning.
    Consume(String),
}

impl Playground {
    /// A cluster on which nothing fails, with clients that keep it busy: the one imported from
    /// `files`, or else three ZooKeeper servers and three brokers.
    ///
    /// # Errors
    /// A topic does not fit the cluster.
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
        let scenario =
            Builder::new("playground").duration(Duration::from_secs(120)).cluster(section);
        let scenario = match brokers {
            0 if imported.as_ref().is_some_and(Cluster::is_kraft) => scenario,
            0 => scenario
                .client(client("w1").does(build::write("/app").every(Duration::from_millis(200)))),
            _ => scenario
                .client(client("p1").does(produce(topic).rate(5)))
                .client(client("c1").does(consume(topic))),
        };
        let script = scenario.try_into()?;
        let cluster = imported.map(TargetCluster::from).unwrap_or_default().resolve(&script)?;
        Ok(Self { script, cluster, imported: Vec::new() })
    }

    /// The same with its cluster moved to a platform.
    ///
    /// # Errors
    /// The scenario needs something that the platform does not have.
    pub fn on_platform(self, platform: Platform) -> Result<Self, ScenarioError> {
        let script = move_to_platform(&self.script, &self.cluster, platform)?;
        let is_imported = !self.imported.is_empty() || script.build_cluster(None).is_none();
        let target = if is_imported { self.cluster.into() } else { TargetCluster::FromScenario };
        Ok(Self { cluster: target.resolve(&script)?, script, imported: self.imported })
    }

    /// A scenario that defines its own cluster.
    ///
    /// # Errors
    /// It is invalid, or needs files.
    pub fn of_scenario(source: &str, path: &str) -> Result<Self, ScenarioError> {
        Self::new(scenario::parse(source, path)?)
    }

    pub(crate) fn new(script: Scenario) -> Result<Self, ScenarioError> {
        reject_application(&script)?;
        let path = &script.source.file;
        if script.build_cluster(None).is_none() {
            let help = "give it a cluster of its own, or run it with `rehearsal ui`";
            return Err(ScenarioError::new(
                path,
                "this scenario reads its cluster from files",
                help,
            ));
        }
        let cluster = TargetCluster::FromScenario.resolve(&script)?;
        Ok(Self { script, cluster, imported: Vec::new() })
    }

    /// Runs a fork. Returns the run, and the scenario file that repeats it.
    ///
    /// # Errors
    /// An action does not fit the scenario, or the run would be too long.
    pub fn run(
        &self,
        fork: &Fork,
        seed: u64,
        observer: &mut RunObserver<'_>,
    ) -> Result<(Run, String), ScenarioError> {
        let script = self.script_of(fork)?;
        let plan = plan::make_plan(&script, &self.cluster, seed);
        let mut run = runner::run(&plan, &self.cluster, observer);
        add_cluster_errors(&mut run, &self.cluster);
        let file =
            record::saved_text(&record::record(&script, &self.cluster, &run, &self.imported));
        Ok((run, file))
    }

    pub(crate) fn script_of(&self, fork: &Fork) -> Result<Scenario, ScenarioError> {
        if fork.actions.is_empty() && fork.extra_minutes == 0 {
            return Ok(self.script.clone());
        }
        if fork.extra_minutes > EXTRA_MINUTES_MAX {
            let message = format!("a run can be extended by {EXTRA_MINUTES_MAX} minutes at most");
            return Err(ScenarioError::new("", message, "save it, and raise its `duration`"));
        }
        let duration = self.script.duration.value + Duration::from_secs(60 * fork.extra_minutes);
        let mut base = record::portable(&self.script, &self.cluster, &self.imported);
        reject_application(&base)?;
        pin_steps(&mut base);
        let numbered = (1..).map(|number| format!("you-{number}"));
        let mut free_ids =
            numbered.filter(|id| self.script.clients.iter().all(|own| *own.id != *id));
        let mut scenario = Builder::from(base)
            .about(&format!("What was done by hand to {}.", self.script.name.value))
            .duration(duration);
        for (at, action) in &fork.actions {
            let at = Duration::from_micros(*at);
            let mut you =
                || client(&free_ids.next().expect("there are more numbers than clients")).start(at);
            // A click may meet any state.
            let by_hand = |step: Step| step.at(at).best_effort(true);
            let invalid = |message: String| ScenarioError::new("", message, "");
            let node = |name: &String| Selector::node(name);
            scenario = match action {
                ManualAction::Node(verb, name) => {
                    let step = build::step(verb, node(name));
                    let unknown = || invalid(format!("`{verb}` cannot be done to a node"));
                    scenario.step(by_hand(step.ok_or_else(unknown)?))
                }
                ManualAction::Cut(from, to) => {
                    scenario.step(by_hand(build::cut_one_way(node(from), node(to))))
                }
                ManualAction::Heal(from, to) => {
                    scenario.step(by_hand(build::heal(node(from), node(to))))
                }
                ManualAction::ExpireSession(name) => {
                    let no_session =
                        || invalid(format!("`{name}` is not a broker that can have a session"));
                    scenario.step(by_hand(self.expire_session(name).ok_or_else(no_session)?))
                }
                ManualAction::Produce(topic, acks) => {
                    let acks = what_if::parse_acks(acks).map_err(|help| {
                        ScenarioError::new("", format!("`acks` cannot be `{acks}`"), &help)
                    })?;
                    scenario.client(you().does(produce(topic).acks(acks).batches(1)))
                }
                ManualAction::Consume(topic) => scenario.client(you().does(consume(topic))),
            };
        }
        let script = without_expectations(scenario.try_into()?)?;
        let problems = script.check(&self.cluster);
        if problems.is_empty() { Ok(script) } else { Err(problems.into()) }
    }

    /// A session only expires in silence. A broker that shares its host with a ZooKeeper server
    /// cannot be cut off from it, and is paused instead.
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
                build::cut(Selector::node(name), Selector::Controllers)
            };
            // A combined node may have to be replaced as the active controller first.
            return Some(step.lasting(timeout + Duration::from_secs(6)));
        }
        let timeout = broker.config(broker.mechanisms()).ok()?.0.zookeeper_session_timeout;
        let configs =
            zookeepers.iter().flat_map(|it| it.config(it.release, it.release.mechanisms()));
        let two_ticks = configs.map(|(config, _)| config.tick_time).max()?.saturating_mul(2);
        let step = if zookeepers.iter().any(|server| server.host == broker.host) {
            build::pause(Selector::node(name))
        } else {
            build::cut(Selector::node(name), Selector::Servers)
        };
        // A session lasts at least two ticks, and the leader looks for expired ones once per tick.
        Some(step.lasting(timeout.max(two_ticks) + two_ticks))
    }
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
            StepTime::Condition { .. } | StepTime::Mark { .. } | StepTime::Request { .. } => {}
        }
    }
}

/// The author's expectations are about another run. Only the allowed losses still apply.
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
    let Expectations { allowed_losses, allows_metadata_loss, .. } =
        std::mem::take(&mut scenario.expect);
    if allowed_losses.is_empty() && !allows_metadata_loss {
        return Ok(scenario);
    }
    scenario.expect = Expectations {
        are_given: true,
        allowed_losses,
        allows_metadata_loss,
        ..Expectations::default()
    };
    // With an `[expect]` table, every outage must be expected.
    let mut works = SortedSet::new();
    for client in &scenario.clients {
        works.insert(client.work.keyword());
        works.extend(client.work.topic().is_none().then_some("session"));
    }
    let any_time = |work| build::outage(ClientOperation::new(work, "*")).may_begin(START..=END);
    works.into_iter().map(any_time).fold(Builder::from(scenario), Builder::expect).try_into()
}

/// Scenarios come here from links and lessons, which must not be able to execute a command.
fn reject_application(script: &Scenario) -> Result<(), ScenarioError> {
    if script.application.is_none() {
        return Ok(());
    }
    let help = "if you trust its command, use `rehearsal run FILE --html report.html`";
    Err(ScenarioError::new(&script.source.file, "a page does not run an [application]", help))
}
