//! The error that a test reports when a scenario fails.

use std::fmt;

use report::run::{InconclusiveKind, Run, Verdict};
use report::style::pluralize;
use report::verdict::Finding;

use crate::ScenarioError;
use crate::explanation::{Explanation, explain, footer};
use crate::test_case::TestCase;

/// Why a scenario did not pass. `{}` and `{:?}` show the short report with its cause, the command
/// that replays the seed, and the paths of the shrunk scenario and the HTML report. These files are
/// in `target/rehearsal`, or in the directory that `REHEARSAL_OUT` names.
#[must_use]
#[derive(Clone)]
pub struct ScenarioFailure {
    kind: FailureKind,
    text: String,
    shrunk_steps: Option<usize>,
}

/// The reason why a scenario did not pass.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum FailureKind {
    /// This run failed or was inconclusive.
    Run(Box<Run>),
    /// All runs passed, but none reached this coverage point, which `sometimes` requires.
    PointNotReached(String),
    /// All runs passed, but in most of them the guest clients finished before the first fault.
    WorkloadNotFaulted,
    /// A [`Sim`](crate::Sim) reached its timeout or the end of the scenario while the test waited.
    TimedOut,
    /// This fault search failed or was inconclusive.
    #[cfg(feature = "application")]
    Search(Box<render::search::Search>),
    /// The scenario, its cluster, its seeds or an argument of a `Sim` method is invalid.
    Invalid(ScenarioError),
}

impl ScenarioFailure {
    pub(crate) fn new(kind: FailureKind, text: String) -> Self {
        Self { kind, text, shrunk_steps: None }
    }

    pub(crate) fn of_run(case: &TestCase, run: Run) -> Self {
        let Explanation { text, shrunk_steps } = explain(case, &run);
        Self { kind: FailureKind::Run(Box::new(run)), text, shrunk_steps }
    }

    /// The failure of a run that passed, but cannot be replayed.
    pub(crate) fn not_repeated(case: &TestCase, run: Run, divergence: &str) -> Self {
        let reason = InconclusiveKind::NotDeterministic.with(divergence.into());
        let run = run.with_finding(Finding::Inconclusive(reason));
        let title = format!("INCONCLUSIVE  {}  seed {}", run.scenario, run.seed);
        let text = format!("{title}\n{divergence}\n{}", footer(case));
        Self::new(FailureKind::Run(Box::new(run)), text)
    }

    /// Says how many seeds passed before this failure.
    pub(crate) fn after(mut self, passed: usize) -> Self {
        if passed > 0 {
            self.text +=
                &format!("{} passed before this one.\n", pluralize(passed as u64, "seed", "seeds"));
        }
        self
    }

    /// The reason why the scenario did not pass.
    pub fn kind(&self) -> &FailureKind {
        &self.kind
    }

    /// The failed run, if there is one.
    pub fn run(&self) -> Option<&Run> {
        match &self.kind {
            FailureKind::Run(run) => Some(run),
            #[cfg(feature = "application")]
            FailureKind::Search(search) => Some(&search.run).filter(|run| !run.verdict.is_pass()),
            _ => None,
        }
    }

    /// The number of steps in the shrunk scenario, if the failure could be shrunk.
    pub fn shrunk_steps(&self) -> Option<usize> {
        self.shrunk_steps
    }

    /// The seed of the failed run, if there is one.
    pub fn seed(&self) -> Option<u64> {
        self.run().map(|run| run.seed)
    }

    /// Returns `true` if an invariant or an expectation was violated, and `false` if the run was
    /// inconclusive or could not be started.
    pub fn is_broken(&self) -> bool {
        #[cfg(feature = "application")]
        if let FailureKind::Search(search) = &self.kind {
            return search.verdict == Verdict::Fail;
        }
        self.run().is_some_and(|run| run.verdict == Verdict::Fail)
    }
}

impl From<ScenarioError> for ScenarioFailure {
    fn from(error: ScenarioError) -> Self {
        let text = error.to_string();
        Self::new(FailureKind::Invalid(error), text)
    }
}

impl fmt::Display for ScenarioFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl fmt::Debug for ScenarioFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "\n{self}")
    }
}

impl std::error::Error for ScenarioFailure {}

/// Unlike `expect`, this prints nothing but the failure.
#[track_caller]
pub(crate) fn or_panic<T>(result: Result<T, ScenarioFailure>) -> T {
    match result {
        Ok(value) => value,
        Err(failure) => panic!("{failure}"),
    }
}
