//! A run that a test controls step by step.

use std::fmt;
use std::time::Duration;

use cluster::Cluster;
use machine::Instant;
use report::run::Run;
use runner::add_cluster_errors;
use runner::cluster_view::ClusterView;
use runner::interactive::InteractiveRun;
use scenario::action::ActionKind;
use scenario::step::StepEntry;
use scenario::{Scenario, plan};

use crate::ScenarioError;
use crate::build::{self, Builder, Step};
use crate::cluster_state::ClusterState;

/// How long a test waits for a condition by default.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(60);

/// A run in progress. Simulated time advances only when you call methods on this type. The
/// scenario's own steps are executed as their times are reached.
///
/// ```
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// use rehearsal::{Scenario, Verdict, build::*};
///
/// let scenario = Scenario::builder("step-by-step")
///     .duration(secs(40))
///     .cluster(cluster().controllers(1).brokers(3).topic(topic("orders").replication_factor(3)))
///     .client(client("shop").does(produce("orders").rate(5)))
///     .build()?;
/// let mut sim = scenario.start(1)?;
/// sim.run_until("acked(shop) > 10")?;
/// sim.kill("leader(orders-0)");
/// sim.run_until("leader(orders-0) is up and leader-epoch(orders-0) > 0")?;
/// let run = sim.finish();
/// assert_eq!(run.verdict, Verdict::Pass);
/// assert_eq!(run.impact.outages[0].operation, "produce(shop)");
/// # Ok(())
/// # }
/// ```
pub struct Sim {
    run: InteractiveRun,
    scenario: Scenario,
    cluster: Cluster,
    seed: u64,
    timeout: Duration,
}

/// A condition did not become true in time. The message includes the state of the cluster.
#[derive(Clone, PartialEq, Eq)]
pub struct TimedOut {
    /// The description of the condition in the error message.
    condition: String,
    waited: Duration,
    has_scenario_ended: bool,
    cluster_state: String,
}

impl Sim {
    pub(crate) fn new(
        run: InteractiveRun,
        scenario: Scenario,
        cluster: Cluster,
        seed: u64,
    ) -> Self {
        Self { run, scenario, cluster, seed, timeout: DEFAULT_TIMEOUT }
    }

    /// Sets how long to wait for a condition, in simulated time. The default is 60 s.
    pub fn set_timeout(&mut self, timeout: Duration) {
        self.timeout = timeout;
    }

    /// Calls `read` with the current cluster state and returns its result.
    pub fn inspect<R>(&self, read: impl FnOnce(&ClusterState<'_>) -> R) -> R {
        read(&ClusterState(&self.run.view()))
    }

    /// The simulated time since the start of the run.
    pub fn now(&self) -> Duration {
        Duration::from_micros(self.run.now().as_micros())
    }

    /// Advances the simulation until `is_true` returns `true`. The closure is called after every
    /// event.
    ///
    /// # Errors
    /// The condition did not become true in time, or the scenario ended first.
    pub fn step_until(
        &mut self,
        mut is_true: impl FnMut(&ClusterState<'_>) -> bool,
    ) -> Result<(), TimedOut> {
        self.advance_until("the condition", &mut |view| is_true(&ClusterState(view)))
    }

    /// Advances the simulation until a condition is true. The condition is written as in a scenario
    /// file, for example `leader(orders-0) is kafka-2 and zk.quorum`.
    ///
    /// # Errors
    /// The errors of [`Self::step_until`].
    ///
    /// # Panics
    /// If the condition is invalid or refers to something unknown.
    #[track_caller]
    pub fn run_until(&mut self, condition: &str) -> Result<(), TimedOut> {
        let scenario = self.scenario.with_condition(condition.into(), &self.cluster);
        let scenario = scenario.unwrap_or_else(|error| panic!("{}", ScenarioError::from(error)));
        let expectations = plan::make_plan(&scenario, &self.cluster, self.seed).expectations;
        let wanted = &expectations.finally[0].condition;
        self.advance_until(&format!("`{condition}`"), &mut |view| wanted.is_true(view))
    }

    /// Advances the simulation by `span`, but not beyond the end of the scenario.
    pub fn run_for(&mut self, span: Duration) {
        self.run.run_until(self.after(span), &mut |_| false);
    }

    /// Executes this step immediately, ignoring its scheduled time, and returns the affected nodes.
    /// [`crate::build`] has a function for every action.
    ///
    /// # Errors
    /// The step is invalid.
    pub fn perform<Kind>(&mut self, step: Step<Kind>) -> Result<Vec<String>, ScenarioError> {
        let scenario = Builder::from(self.scenario.clone()).step(step.immediately());
        let scenario = Scenario::try_from(scenario)?;
        check_can_be_added(scenario.steps.last().expect("the step was just added"))?;
        let problems = scenario.check(&self.cluster);
        if !problems.is_empty() {
            return Err(problems.into());
        }
        let mut plan = plan::make_plan(&scenario, &self.cluster, self.seed);
        self.scenario = scenario;
        let step = plan.steps.pop().expect("the step that was added comes last");
        Ok(self.run.run_step(step))
    }

    /// Runs the rest of the scenario and returns the evaluated run.
    pub fn finish(self) -> Run {
        let mut run = self.run.finish();
        add_cluster_errors(&mut run, &self.cluster);
        // The test may have added steps since the plan was made.
        run.not_simulated = self.scenario.not_simulated(&self.cluster);
        run
    }

    fn after(&self, span: Duration) -> Instant {
        let micros = u64::try_from(span.as_micros()).unwrap_or(u64::MAX);
        Instant::from_micros(self.run.now().as_micros().saturating_add(micros))
    }

    fn advance_until(
        &mut self,
        what: &str,
        is_true: &mut dyn FnMut(&ClusterView<'_>) -> bool,
    ) -> Result<(), TimedOut> {
        let started_at = self.now();
        if self.run.run_until(self.after(self.timeout), is_true) {
            return Ok(());
        }
        Err(TimedOut {
            condition: what.to_owned(),
            waited: self.now() - started_at,
            has_scenario_ended: self.run.now() >= self.run.end_time(),
            cluster_state: self.inspect(|state| state.to_string()),
        })
    }
}

/// Rejects steps that must be planned before the run starts.
fn check_can_be_added(step: &StepEntry) -> Result<(), ScenarioError> {
    let message = match step.action.kind {
        ActionKind::AddMembers { .. } => "cannot add clients to a run in progress",
        ActionKind::Request { .. } => {
            "cannot add a step that waits for a request to a run in progress"
        }
        _ => return Ok(()),
    };
    Err(ScenarioError::in_setup(message)
        .with_help("add the step to the scenario's timeline instead"))
}

macro_rules! actions {
    ($($(#[$description:meta])* $name:ident($($side:ident),+);)*) => {
        impl Sim {
            $($(#[$description])*
            ///
            /// # Panics
            /// If the selector is invalid or refers to something unknown.
            #[track_caller]
            pub fn $name(&mut self, $($side: &str),+) -> Vec<String> {
                self.perform(build::$name($($side),+)).unwrap_or_else(|error| panic!("{error}"))
            })*
        }
    };
}

actions! {
    /// Kills these nodes (SIGKILL). `nodes` is a list of names or selectors, such as
    /// `leader(orders-0)` or `any 2 of zk-*`.
    kill(nodes);
    /// Shuts down these nodes gracefully (SIGTERM).
    stop(nodes);
    /// Starts nodes that are down.
    start(nodes);
    /// Pauses these nodes (SIGSTOP).
    pause(nodes);
    /// Resumes paused nodes.
    resume(nodes);
    /// Powers off the hosts that run these nodes.
    power_loss(nodes);
    /// Disconnects the nodes from all others.
    isolate(nodes);
    /// Reconnects isolated nodes.
    reconnect(nodes);
    /// Creates a network partition between two sets of nodes.
    partition(from, to);
    /// Heals the network partition between two sets of nodes.
    heal(from, to);
}

impl TimedOut {
    /// How long the test waited, in simulated time.
    pub fn waited(&self) -> Duration {
        self.waited
    }

    /// Whether the scenario has reached its end, so that a longer timeout would not help.
    pub fn has_scenario_ended(&self) -> bool {
        self.has_scenario_ended
    }

    /// The [`ClusterState`] when the wait ended, as text.
    pub fn cluster_state(&self) -> &str {
        &self.cluster_state
    }
}

impl fmt::Display for TimedOut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { condition, waited, has_scenario_ended, cluster_state } = self;
        let waited = waited.as_secs_f64();
        let over = if *has_scenario_ended { ", and the scenario has ended" } else { "" };
        write!(f, "{condition} did not become true within {waited:.3} s{over}\n{cluster_state}")
    }
}

impl fmt::Debug for TimedOut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "\n{self}")
    }
}

impl std::error::Error for TimedOut {}
