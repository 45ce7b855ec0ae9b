//! A scenario with what somebody has done to it by hand, on the web page.
//!
//! Nothing is kept between two actions. Each one becomes a step or a client of a new scenario file,
//! which runs from the beginning. The same seed gives the same past, so every moment can be a fork,
//! and what was seen on the screen is exactly what the saved file does.

use std::path::PathBuf;

use broker::mechanism::Mechanisms;
use cluster::Cluster;
use machine::{Duration, SortedSet};
use report::run::Run;
use runner::{RunObserver, add_cluster_errors};
use scenario::build::{self, Builder, Step, Value, client, consume, produce};
use scenario::platform::Platform;
use scenario::step::StepTime;
use scenario::time::{Anchor, TimePoint, Window};
use scenario::{ScenarioError, ScenarioFile, TargetCluster, move_to_platform, plan, record};
use serde::Deserialize;

/// By how many minutes a run can be extended. Each action repeats all of it.
const EXTRA_MINUTES_MAX: u64 = 60;

/// A scenario to act on.
#[derive(Clone, Debug)]
pub struct Playground {
    /// The scenario without any action.
    pub script: ScenarioFile,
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
        let orders = build::topic("orders").replication_factor(brokers.min(3) as u32);
        let own_topic = imported.as_ref().and_then(|cluster| cluster.user_topics().next());
        let section = match &imported {
            None => build::cluster().zookeepers(3).brokers(3).topic(orders.min_insync_replicas(2)),
            Some(_) if brokers == 0 || own_topic.is_some() => build::cluster().from(names),
            Some(_) => build::cluster().from(names).topic(orders),
        };
        let topic = own_topic.map_or("orders", |topic| &topic.name);
        let scenario = Builder::new("playground").duration("120s").cluster(section);
        let scenario = match brokers {
            0 if imported.as_ref().is_some_and(Cluster::is_kraft) => scenario,
            0 => scenario.client(client("w1").does(build::write("/app").every("200ms"))),
            _ => scenario
                .client(client("p1").does(produce(topic).rate("5/s").acks("all")))
                .client(client("c1").does(consume(topic))),
        };
        let script = scenario::parse(&scenario.to_toml(), "playground")?;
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
        let script = parse_without_application(source, path)?;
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
        let file = record::record(&script, &self.cluster, &run, &self.imported);
        Ok((run, file))
    }

    pub(crate) fn script_of(&self, fork: &Fork) -> Result<ScenarioFile, ScenarioError> {
        if fork.actions.is_empty() && fork.extra_minutes == 0 {
            return Ok(self.script.clone());
        }
        if fork.extra_minutes > EXTRA_MINUTES_MAX {
            let message = format!("a run can be extended by {EXTRA_MINUTES_MAX} minutes at most");
            return Err(ScenarioError::new("", message, "save it, and raise its `duration`"));
        }
        let duration = self.script.duration.value + Duration::from_secs(60 * fork.extra_minutes);
        let mut scenario = record::portable(&self.script, &self.imported)
            .about(&format!("What was done by hand to {}.", self.script.name.value))
            .duration(duration.to_string());
        self.pin_steps(&mut scenario);
        for (at, action) in &fork.actions {
            let at = Duration::from_micros(*at).to_string();
            let is_free =
                |id: &String| scenario.clients.iter().all(|one| one.text("id") != Some(id));
            let id = (1..).map(|number| format!("you-{number}")).find(is_free);
            let you = client(&id.expect("there are more numbers than clients")).start(&*at);
            // A click may meet any state.
            let by_hand = |step: Step| step.at(&*at).best_effort(true);
            scenario = match action {
                ManualAction::Node(verb, node) => {
                    scenario.step(by_hand(build::step(verb).nodes(&**node)))
                }
                ManualAction::Cut(from, to) => {
                    scenario.step(by_hand(build::cut(from, to).one_way(true)))
                }
                ManualAction::Heal(from, to) => scenario.step(by_hand(build::heal(from, to))),
                ManualAction::ExpireSession(node) => {
                    let no_session = format!("`{node}` is not a broker that can have a session");
                    let step = self.expire_session(node);
                    scenario.step(by_hand(step.ok_or(ScenarioError::new("", no_session, ""))?))
                }
                ManualAction::Produce(topic, acks) => {
                    let acks = acks.parse::<i32>().map_or(Value::from(&**acks), Value::from);
                    scenario.client(you.does(produce(topic).acks(acks).batches(1)))
                }
                ManualAction::Consume(topic) => scenario.client(you.does(consume(topic))),
            };
        }
        let text = self.without_expectations(scenario).to_toml();
        let script = parse_without_application(&text, &self.script.file)?;
        let problems = script.check(&self.cluster);
        if problems.is_empty() { Ok(script) } else { Err(problems.into()) }
    }

    /// Keeps steps such as `end - 5s` at their times when the run gets longer.
    fn pin_steps(&self, scenario: &mut Builder) {
        let end = self.script.duration.as_micros();
        let pinned = |point: &TimePoint| match point.anchor {
            Anchor::End => TimePoint::after_start(Duration::from_micros(point.at(end))),
            _ => point.clone(),
        };
        for (step, written) in self.script.steps.iter().zip(&mut scenario.steps) {
            if let (Some((from, to)), Value::Table(written)) = (step.when.first_window(), written) {
                let key = if matches!(step.when, StepTime::At(_)) { "at" } else { "starting" };
                written.set(key, Window { from: pinned(from), to: pinned(to) }.to_string());
            }
        }
    }

    /// The author's expectations are about another run. Only the allowed losses still apply.
    fn without_expectations(&self, mut scenario: Builder) -> Builder {
        for step in &mut scenario.steps {
            if let Value::Table(step) = step
                && step.0.iter().any(|(key, _)| key.starts_with("expect-"))
            {
                step.0.retain(|(key, _)| !key.starts_with("expect-"));
                step.set("best-effort", true);
            }
        }
        if let Some(losses) = std::mem::take(&mut scenario.expect).remove("allowed-losses") {
            scenario.expect.set("allowed-losses", losses);
            // With an `[expect]` table, every interruption must be expected.
            let is_used = |work: &&str| scenario.clients.iter().any(|one| one.contains(work));
            let mut works: SortedSet<_> =
                ["produce", "consume"].into_iter().filter(is_used).collect();
            for client in &self.script.clients {
                works.insert(client.work.keyword());
                works.extend(client.work.topic().is_none().then_some("session"));
            }
            for work in works {
                let outage = build::outage(&format!("{work}(*)"));
                scenario = scenario.expect(outage.may_begin("start..end"));
            }
        }
        scenario
    }

    /// A session only expires in silence. A broker that shares its host with a ZooKeeper server
    /// cannot be cut off from it, and is paused instead.
    fn expire_session(&self, name: &str) -> Option<Step> {
        let Cluster { brokers, zookeepers, .. } = &self.cluster;
        let broker = brokers.iter().find(|broker| broker.name == name)?;
        if let Some(controller) =
            self.cluster.controllers.iter().chain(brokers).find(|node| node.is_controller())
        {
            let timeout = controller.config(Mechanisms::default()).ok()?.0.broker_session_timeout;
            let step = if self.cluster.controllers.iter().any(|node| node.host == broker.host) {
                build::pause(name)
            } else {
                build::cut(name, "controllers")
            };
            // A combined node may have to be replaced as the active controller first.
            return Some(step.lasting((timeout + Duration::from_secs(6)).to_string()));
        }
        let timeout = broker.config(Mechanisms::default()).ok()?.0.zookeeper_session_timeout;
        let configs =
            zookeepers.iter().flat_map(|it| it.config(it.release, it.release.mechanisms()));
        let two_ticks = configs.map(|(config, _)| config.tick_time).max()?.saturating_mul(2);
        let step = if zookeepers.iter().any(|server| server.host == broker.host) {
            build::pause(name)
        } else {
            build::cut(name, "zk.servers")
        };
        // A session lasts at least two ticks, and the leader looks for expired ones once per tick.
        Some(step.lasting((timeout.max(two_ticks) + two_ticks).to_string()))
    }
}

/// Scenarios come here from links and lessons, which must not be able to execute a command.
fn parse_without_application(source: &str, path: &str) -> Result<ScenarioFile, ScenarioError> {
    let script = scenario::parse(source, path)?;
    if script.application.is_some() {
        let help = "if you trust its command, use `rehearsal run FILE --html report.html`";
        return Err(ScenarioError::new(path, "a page does not run an [application]", help));
    }
    Ok(script)
}
