//! A run that a test controls step by step.

use std::panic::Location;
use std::time::Duration;

use machine::Instant;
use report::run::Run;
use runner::interactive::{InteractiveRun, StopCondition};
use scenario::action::ActionKind;
use scenario::build::{self, Builder, ConditionArg, Nodes, Step};
use scenario::step::StepEntry;
use scenario::{Scenario, plan};

use crate::explanation::footer;
use crate::failure::or_panic;
use crate::test_case::TestCase;
use crate::{ClusterState, FailureKind, ScenarioError, ScenarioFailure};

/// How long a test waits for a condition by default.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(60);

/// A run in progress. Simulated time advances only when you call methods on this type. The
/// scenario's own steps are executed as their times are reached.
///
/// ```
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// use rehearsal::{Scenario, build::*};
///
/// let scenario = Scenario::builder("step-by-step")
///     .duration(secs(40))
///     .cluster(cluster().controllers(1).brokers(3).topic(topic("orders").replication_factor(3)))
///     .client(client("shop").does(produce("orders").rate(5)))
///     .build()?;
/// let mut sim = scenario.start(1)?;
/// sim.run_until(acked("shop").above(10))?;
/// let dead = sim.kill(leader("orders", 0))?;
/// sim.run_until(leader("orders", 0).is_not(dead))?;
/// assert_eq!(sim.finish().impact.outages[0].operation, "produce(shop)");
/// # Ok(())
/// # }
/// ```
///
/// # Errors
/// A violation, a timeout or an invalid argument ends the run. The call returns it, and so does
/// every later call.
///
/// # Panics
/// Dropping a `Sim` is like [`Self::finish`]: it evaluates the rest of the scenario, and panics
/// unless the run passes. To test for a failure, end with [`Self::expect_violation`].
#[must_use]
pub struct Sim {
    /// Its scenario includes the steps that the test has performed, so that it can be replayed.
    case: TestCase,
    state: SimState,
    timeout: Duration,
}

enum SimState {
    Running(Box<InteractiveRun>),
    Failed(ScenarioFailure),
    /// The result has been taken.
    Concluded,
}

impl Sim {
    pub(crate) fn new(case: TestCase) -> Self {
        Self { state: SimState::Running(Box::new(case.start())), case, timeout: DEFAULT_TIMEOUT }
    }

    /// Sets how long to wait for a condition, in simulated time. The default is 60 s.
    pub fn set_timeout(&mut self, timeout: Duration) {
        self.timeout = timeout;
    }

    /// Calls `read` with the current cluster state and returns its result.
    ///
    /// # Panics
    /// If the run has failed.
    #[track_caller]
    pub fn inspect<R>(&self, read: impl FnOnce(&ClusterState<'_>) -> R) -> R {
        match &self.state {
            SimState::Running(run) => read(&ClusterState(&run.view())),
            SimState::Failed(failure) => or_panic(Err(failure.clone())),
            SimState::Concluded => unreachable!("concluding consumes the `Sim`"),
        }
    }

    /// The simulated time since the start of the run.
    ///
    /// # Panics
    /// If the run has failed.
    #[track_caller]
    pub fn now(&self) -> Duration {
        self.inspect(|state| state.now())
    }

    /// Advances the simulation until `is_true` returns `true`. The closure is called after every
    /// event.
    #[track_caller]
    pub fn step_until(
        &mut self,
        mut is_true: impl FnMut(&ClusterState<'_>) -> bool,
    ) -> Result<(), ScenarioFailure> {
        self.wait_for("the condition", &mut |view| is_true(&ClusterState(view)))
    }

    /// Advances the simulation until a condition is true, such as `acked("shop").above(10)` or
    /// `"leader(orders-0) is kafka-2 and zk.quorum"`.
    #[track_caller]
    pub fn run_until(&mut self, condition: impl Into<ConditionArg>) -> Result<(), ScenarioFailure> {
        self.running()?;
        let condition: ConditionArg = condition.into();
        let text = format!("`{condition}`");
        let scenario = match self.case.scenario.with_condition(condition, &self.case.cluster) {
            Ok(scenario) => scenario,
            Err(errors) => return Err(self.fail(ScenarioError::from(errors).at_caller().into())),
        };
        let expected = plan::make_plan(&scenario, &self.case.cluster, self.case.seed).expectations;
        self.wait_for(&text, &mut |view| expected.finally[0].condition.is_true(view))
    }

    /// Advances the simulation by `span`, which must not exceed the rest of the scenario.
    #[track_caller]
    pub fn run_for(&mut self, span: Duration) -> Result<(), ScenarioFailure> {
        let run = self.running()?;
        let until = after(run.now(), span);
        run.run_until_or_violation(until, &mut |_| false);
        if self.without_violation()?.now() < until {
            return Err(self.time_out(&format!("the scenario ended before {span:?} had passed")));
        }
        Ok(())
    }

    /// Executes this step immediately, ignoring its scheduled time, and returns the affected nodes.
    /// [`crate::build`] has a function for every action.
    #[track_caller]
    pub fn perform<Kind>(&mut self, step: Step<Kind>) -> Result<Vec<String>, ScenarioFailure> {
        self.running()?;
        let builder = Builder::from(self.case.scenario.clone()).with_call_sites();
        match self.check(builder.step(step.immediately().at(self.now()))) {
            Ok(scenario) => self.case.scenario = scenario,
            Err(error) => return Err(self.fail(error.at_caller().into())),
        }
        // The command would run the file without this step.
        self.case.shell_command = None;
        let mut plan = self.case.case().plan().clone();
        let step = plan.steps.pop().expect("the step that was added comes last");
        let nodes = self.running()?.run_step(step, plan.not_simulated);
        self.without_violation()?;
        Ok(nodes)
    }

    /// Runs the rest of the scenario and returns the evaluated run.
    ///
    /// # Panics
    /// If the run does not pass.
    #[track_caller]
    pub fn finish(mut self) -> Run {
        self.case.caller = Location::caller();
        or_panic(self.conclude())
    }

    /// Like [`Self::finish`], for a test that expects the first violation to be one of this
    /// invariant. The name of an unmet expectation is `expect`, `outage` or `data-loss`.
    ///
    /// # Panics
    /// If the run passes, or fails in another way.
    #[track_caller]
    pub fn expect_violation(mut self, invariant: &str) {
        let Err(failure) = self.conclude() else { panic!("`{invariant}` was not violated") };
        let first = failure.run().and_then(|run| run.violations.first());
        let is_expected = first.is_some_and(|violation| violation.invariant == invariant);
        if !is_expected {
            let text = format!("{failure:#}");
            panic!("expected a violation of `{invariant}`, but got:\n{text}");
        }
    }

    pub(crate) fn has_failed(&self) -> bool {
        matches!(self.state, SimState::Failed(_))
    }

    /// Takes the result of the run. Afterwards, the `Sim` can only be dropped.
    pub(crate) fn conclude(&mut self) -> Result<Run, ScenarioFailure> {
        let run = match std::mem::replace(&mut self.state, SimState::Concluded) {
            SimState::Running(run) if run.has_violation() => run.abort(),
            SimState::Running(run) => run.finish(),
            SimState::Failed(failure) => return Err(failure),
            SimState::Concluded => unreachable!("a run is concluded once"),
        };
        if run.verdict.is_pass() { Ok(run) } else { Err(ScenarioFailure::of_run(&self.case, run)) }
    }

    #[track_caller]
    fn running(&mut self) -> Result<&mut InteractiveRun, ScenarioFailure> {
        self.case.caller = Location::caller();
        match &mut self.state {
            SimState::Running(run) => Ok(run),
            SimState::Failed(failure) => Err(failure.clone()),
            SimState::Concluded => unreachable!("concluding consumes the `Sim`"),
        }
    }

    #[track_caller]
    fn without_violation(&mut self) -> Result<&mut InteractiveRun, ScenarioFailure> {
        if self.running()?.has_violation() {
            self.state = SimState::Failed(self.conclude().expect_err("the run has a violation"));
        }
        self.running()
    }

    fn fail(&mut self, failure: ScenarioFailure) -> ScenarioFailure {
        self.state = SimState::Failed(failure.clone());
        failure
    }

    fn time_out(&mut self, what: &str) -> ScenarioFailure {
        let TestCase { scenario, seed, .. } = &self.case;
        let state = self.inspect(|state| state.to_string());
        let footer = footer(&self.case);
        let text = format!("FAIL  {}  seed {seed}\n{what}\n{state}\n{footer}", scenario.name);
        self.fail(ScenarioFailure::new(FailureKind::TimedOut, text))
    }

    #[track_caller]
    fn wait_for(&mut self, what: &str, is_true: StopCondition<'_>) -> Result<(), ScenarioFailure> {
        let timeout = self.timeout;
        let run = self.running()?;
        let until = after(run.now(), timeout);
        let holds = run.run_until_or_violation(until, is_true);
        let now = self.without_violation()?.now();
        if holds {
            return Ok(());
        }
        let limit = if now < until {
            "before the scenario ended".to_owned()
        } else {
            format!("within {timeout:?}")
        };
        Err(self.time_out(&format!("{what} did not become true {limit}")))
    }

    /// Checks the scenario after a step has been added.
    fn check(&self, builder: Builder) -> Result<Scenario, ScenarioError> {
        let scenario = Scenario::try_from(builder)?;
        check_can_be_added(scenario.steps.last().expect("the step was just added"))?;
        let problems = scenario.check(&self.case.cluster);
        if problems.is_empty() { Ok(scenario) } else { Err(problems.into()) }
    }
}

impl Drop for Sim {
    fn drop(&mut self) {
        match self.state {
            SimState::Concluded => {}
            // The test's own assertion has failed, and its message does not name the seed.
            _ if std::thread::panicking() => eprintln!("Replay: {}", self.case.test_command()),
            _ => drop(or_panic(self.conclude())),
        }
    }
}

fn after(now: Instant, span: Duration) -> Instant {
    let micros = u64::try_from(span.as_micros()).unwrap_or(u64::MAX);
    Instant::from_micros(now.as_micros().saturating_add(micros))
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
        /// Shorthands for [`Self::perform`].
        impl Sim {
            $($(#[$description])*
            #[track_caller]
            pub fn $name(
                &mut self,
                $($side: impl Into<Nodes>),+
            ) -> Result<Vec<String>, ScenarioFailure> {
                self.perform(build::$name($($side),+))
            })*
        }
    };
}

actions! {
    /// Kills these nodes (SIGKILL).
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
