//! The error that a test reports when a scenario fails.

use std::fmt;
use std::sync::{Arc, OnceLock};

use report::run::{InconclusiveKind, Run, Verdict};
use report::style::pluralize;
use report::verdict::Finding;

use crate::ScenarioError;
use crate::explanation::{Explanation, explain, footer, report};
use crate::test_case::TestCase;

/// Why a scenario did not pass.
///
/// `{}` shows what failed and the command that replays it. `{:?}` and `{:#}` also shrink the
/// scenario and find the cause, which takes many more runs, and save the shrunk scenario and an
/// HTML report in `target/rehearsal`, or in the directory that `REHEARSAL_OUT` names.
#[must_use]
#[derive(Clone)]
pub struct ScenarioFailure {
    kind: FailureKind,
    text: Text,
    /// The last line, which says what has passed before.
    progress: String,
}

#[derive(Clone)]
enum Text {
    Complete(String),
    /// The case of [`FailureKind::Run`], which is explained on demand.
    Lazy(Arc<(TestCase, OnceLock<Explanation>)>),
}

/// The reason why a scenario did not pass.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum FailureKind {
    /// This run failed or was inconclusive.
    Run(Box<Run>),
    /// All runs passed, but none reached this coverage point, which `sometimes` or a replayed
    /// step requires.
    PointNotReached(String),
    /// All runs passed, but in most of them the guest clients finished before the first fault.
    WorkloadNotFaulted,
    /// A [`Sim`](crate::Sim) reached its timeout or the end of the scenario while the test waited.
    TimedOut,
    /// This search of an application failed, or this search was inconclusive as a whole.
    #[cfg(any(feature = "application", feature = "guests"))]
    Search(Box<render::search::Search>),
    /// The scenario, its cluster, its seeds or an argument of a `Sim` method is invalid.
    Invalid(ScenarioError),
}

impl ScenarioFailure {
    pub(crate) fn new(kind: FailureKind, text: String) -> Self {
        Self { kind, text: Text::Complete(text), progress: String::new() }
    }

    pub(crate) fn of_run(case: &TestCase, run: Run) -> Self {
        let text = Text::Lazy(Arc::new((case.without_log(), OnceLock::new())));
        Self { kind: FailureKind::Run(Box::new(run)), text, progress: String::new() }
    }

    fn explanation(&self) -> Option<&Explanation> {
        let Text::Lazy(lazy) = &self.text else { return None };
        let (case, explanation) = &**lazy;
        let run = self.run()?;
        Some(explanation.get_or_init(|| explain(case, run)))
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
    pub(crate) fn after(self, passed: usize) -> Self {
        self.after_passed(passed, "seed", "seeds")
    }

    /// Says how many runs of a search passed before this failure.
    #[cfg(feature = "guests")]
    pub(crate) fn after_runs(self, passed: usize) -> Self {
        self.after_passed(passed, "run", "runs")
    }

    fn after_passed(mut self, passed: usize, one: &str, many: &str) -> Self {
        if passed > 0 {
            let count = pluralize(passed as u64, one, many);
            self.progress = format!("{count} passed before this one.\n");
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
            #[cfg(any(feature = "application", feature = "guests"))]
            FailureKind::Search(search) => Some(&search.run).filter(|run| !run.verdict.is_pass()),
            _ => None,
        }
    }

    /// The number of steps in the shrunk scenario, if the failure could be shrunk.
    pub fn shrunk_steps(&self) -> Option<usize> {
        self.explanation()?.shrunk_steps
    }

    /// The seed of the failed run, if there is one.
    pub fn seed(&self) -> Option<u64> {
        self.run().map(|run| run.seed)
    }

    /// Returns `true` if an invariant or an expectation was violated, and `false` if the run was
    /// inconclusive or could not be started.
    pub fn is_broken(&self) -> bool {
        #[cfg(any(feature = "application", feature = "guests"))]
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
        match &self.text {
            Text::Complete(text) => f.write_str(text)?,
            Text::Lazy(_) if f.alternate() => {
                f.write_str(&self.explanation().expect("the failure has a run").text)?;
            }
            // proptest formats the error of every case that it tries.
            Text::Lazy(lazy) => {
                f.write_str(&report(self.run().expect("the failure has a run")))?;
                f.write_str(&footer(&lazy.0))?;
                writeln!(
                    f,
                    "For the cause and the report, `unwrap` this or print it with `{{:#}}`."
                )?;
            }
        }
        f.write_str(&self.progress)
    }
}

impl fmt::Debug for ScenarioFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "\n{self:#}")
    }
}

impl std::error::Error for ScenarioFailure {}

/// Unlike `expect`, this prints nothing but the failure.
#[track_caller]
pub(crate) fn or_panic<T>(result: Result<T, ScenarioFailure>) -> T {
    match result {
        Ok(value) => value,
        // The explanation runs guests, whose panics need the hook that this one would hold.
        Err(failure) => {
            let text = format!("{failure:#}");
            panic!("{text}")
        }
    }
}
