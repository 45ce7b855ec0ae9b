//! The fault search for a scenario's guests or application.

use render::search::Search;

use crate::{Scenario, ScenarioError, ScenarioFailure};

impl Scenario {
    /// Injects faults at the calls that your code makes, one run for each, and stops at the first
    /// failure. Requires the feature `guests` or `application`.
    ///
    /// - **Guests:** each server is killed, powered off, paused or cut off, or its disk fails,
    ///   before and after each call to a file, a socket or a client. That includes the calls of its
    ///   recovery. The scenario's own steps are part of every run, and each seed is searched.
    /// - **An application** is tested as by `rehearsal test`, with the first seed. If the scenario
    ///   has steps, only those are run. `scenarios/examples/rdkafka-service` has a complete test.
    ///
    /// # Errors
    /// The run or the search whose verdict is not [`crate::Verdict::Pass`], or
    /// [`FailureKind::Invalid`](crate::FailureKind::Invalid) if the scenario has no such code, is
    /// invalid for its cluster, or has guests and random faults.
    #[track_caller]
    pub fn search(&self) -> Result<Search, ScenarioFailure> {
        #[cfg(feature = "guests")]
        if self.guests.engine().is_some() {
            if self.is_chaos {
                let message = "`search` chooses its own faults, so it cannot follow `chaos`";
                let help = "remove `chaos()`, or call `assert_holds()` instead of `search()`";
                return Err(ScenarioError::in_setup(message).with_help(help).at_caller().into());
            }
            return self.search_guests();
        }
        #[cfg(feature = "application")]
        if self.scenario.application.is_some() {
            return self.search_application();
        }
        self.cluster()?;
        let error = ScenarioError::in_setup("`search` needs a guest or an application");
        Err(error
            .with_help("to inject random faults into a cluster, use `chaos()`")
            .at_caller()
            .into())
    }
}
