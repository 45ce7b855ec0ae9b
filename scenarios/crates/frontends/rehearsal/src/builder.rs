//! Builds a scenario together with the code of its guests.

#[cfg(feature = "guests")]
use ::guest::{GuestResult, Role};
use scenario::build::{Application, Client, Cluster, Expectation, Step, TimeSpan};

use crate::guest_code::GuestCode;
use crate::{Scenario, ScenarioError};

/// Builds a scenario; see [`Scenario::builder`].
#[derive(Clone, Debug)]
#[must_use]
pub struct Builder {
    parts: scenario::build::Builder,
    guests: GuestCode,
}

/// Generates methods that call those of the scenario language's builder.
macro_rules! parts {
    ($($(#[$about:meta])* $method:ident $(<$generic:ident>)?
        ($($argument:ident: $type:ty),+);)*) => {$(
        $(#[$about])*
        #[track_caller]
        pub fn $method $(<$generic>)? (self, $($argument: $type),+) -> Self {
            Self { parts: self.parts.$method($($argument),+), ..self }
        }
    )*};
}

impl Builder {
    pub(crate) fn new(name: &str) -> Self {
        let parts = scenario::build::Builder::new(name).with_call_sites();
        Self { parts, guests: GuestCode::default() }
    }

    parts! {
        /// A free-text description of the scenario.
        description(text: &str);
        /// How long the scenario runs in simulated time.
        duration(span: impl Into<TimeSpan>);
        /// The cluster to run on. A scenario with guests does not need one.
        cluster(cluster: Cluster);
        /// Adds a machine that hosts these nodes (names or patterns). They lose power together.
        host(name: &str, nodes: impl IntoIterator<Item = impl Into<String>>);
        /// Adds one of the simulator's own clients.
        client(client: Client);
        /// Runs your unmodified program in the scenario, and verifies its results.
        application(application: Application);
        /// Adds a step. Pass a reference to use the step again, as in `time_of(&step)`.
        step<Kind>(step: impl Into<Step<Kind>>);
        /// Adds several steps.
        steps(steps: impl IntoIterator<Item = Step>);
        /// Adds an expectation.
        expect(expectation: impl Into<Expectation>);
    }

    /// Finishes the scenario.
    ///
    /// # Errors
    /// The scenario is invalid. Each error names the affected step, client or topic.
    pub fn build(&self) -> Result<Scenario, ScenarioError> {
        let scenario = scenario::Scenario::try_from(self.parts.clone())?;
        scenario.validate()?;
        let mut scenario = Scenario::new(scenario);
        scenario.guests = self.guests.clone();
        Ok(scenario)
    }
}

/// Your own async code as nodes. See [`crate::guest`] for what it can call.
#[cfg(feature = "guests")]
impl Builder {
    /// Adds code under test, as a node with its own host and disk. `main` is called when the
    /// scenario's topics exist, and again whenever the node is restarted.
    ///
    /// The run fails if any task of the guest panics, or if `main` returns an error. A server need
    /// not finish, so put the assertions that must be reached in a [`Self::guest_client`] or a
    /// [`Self::final_check`]. If `main` does return, the tasks that it has spawned continue.
    pub fn guest_server<F>(self, name: &str, main: impl Fn() -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output: GuestResult> + 'static,
    {
        self.guest(name, Role::Server, main)
    }

    /// Adds a workload. It is like a [`Self::guest_server`], but the run fails unless `main`
    /// returns before the end. By default, random faults affect only its connections.
    pub fn guest_client<F>(self, name: &str, main: impl Fn() -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output: GuestResult> + 'static,
    {
        self.guest(name, Role::Client, main)
    }

    /// Calls `check` at the end of each run, to examine what the guests have recorded in a
    /// [`Shared`](crate::guest::Shared). The run fails if it panics or returns an error.
    #[track_caller]
    pub fn final_check<R: GuestResult>(
        mut self,
        check: impl Fn() -> R + Send + Sync + 'static,
    ) -> Self {
        self.guests.0.add_final_check(check);
        self
    }

    fn guest<F>(
        mut self,
        name: &str,
        role: Role,
        main: impl Fn() -> F + Send + Sync + 'static,
    ) -> Self
    where
        F: Future<Output: GuestResult> + 'static,
    {
        self.guests.0.add(name, role, main);
        Self { parts: self.parts.guest(name), ..self }
    }
}

/// For the other `rehearsal-…` crates. The result declares the guests, but lacks their code.
impl TryFrom<Builder> for scenario::Scenario {
    type Error = ScenarioError;

    fn try_from(builder: Builder) -> Result<Self, ScenarioError> {
        builder.parts.try_into()
    }
}
