//! The error that a test reports when a scenario fails.

use std::fmt;
use std::path::PathBuf;

use render::{html, text};
use report::run::{Run, Verdict};
use report::style::{Style, pluralize};

use crate::ScenarioError;
use crate::seeds::{SEED_VARIABLE, SEEDS_VARIABLE};

/// Describes why a scenario failed. `{}` and `{:?}` show the verdict, the first failure with the
/// events before it, and the commands that reproduce the run.
#[derive(Clone)]
pub struct ScenarioFailure {
    pub(crate) kind: FailureKind,
    pub(crate) text: String,
}

/// The reason why a scenario did not pass.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum FailureKind {
    /// This run failed or was inconclusive.
    Run(Box<Run>),
    /// All runs passed, but none reached this coverage point, which `sometimes` requires.
    PointNotReached(String),
    /// This fault search failed or was inconclusive.
    #[cfg(feature = "application")]
    Search(Box<render::search::Search>),
    /// Nothing was run: the scenario, its cluster or its seeds are invalid.
    Invalid(ScenarioError),
}

impl ScenarioFailure {
    /// Creates the failure for `run`, which followed `passed` passing runs. `command` reproduces it
    /// outside the test.
    pub(crate) fn new(run: Run, command: Option<String>, passed: usize) -> Self {
        let commands: Vec<_> = std::iter::once(run.reproduce.clone()).chain(command).collect();
        let mut text = text::failure(&run, &commands, &Style::default());
        if passed > 0 {
            let seeds = pluralize(passed as u64, "seed", "seeds");
            text = format!("{seeds} passed before this one:\n{text}");
        }
        if let (Some(directory), Some(page)) = (report_directory(), html::page(&run)) {
            let path = directory.join(format!("{}-{}.html", run.scenario, run.seed));
            let written =
                std::fs::create_dir_all(&directory).and_then(|()| std::fs::write(&path, page));
            let path = path.display();
            text.push_str(&match written {
                Ok(()) => format!("\nHTML report: {path}\n"),
                Err(error) => format!("\nThe report {path} could not be written: {error}\n"),
            });
        }
        Self { kind: FailureKind::Run(Box::new(run)), text }
    }

    pub(crate) fn point_not_reached(coverage_point: &str, runs: usize) -> Self {
        let text = format!(
            "INCONCLUSIVE  none of {runs} runs reached the coverage point \
             `{coverage_point}`\nThe scenario expects at least one run to reach it. Try more \
             seeds ({SEEDS_VARIABLE}=1..500), or fix the scenario.\n"
        );
        Self { kind: FailureKind::PointNotReached(coverage_point.to_owned()), text }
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
            FailureKind::Search(search) => {
                Some(&search.run).filter(|run| run.verdict != Verdict::Pass)
            }
            FailureKind::PointNotReached(_) | FailureKind::Invalid(_) => None,
        }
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
        Self { text: error.to_string(), kind: FailureKind::Invalid(error) }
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

/// The directory for HTML reports of failed tests, if `REHEARSAL_HTML` is set.
pub(crate) fn report_directory() -> Option<PathBuf> {
    std::env::var_os("REHEARSAL_HTML").map(PathBuf::from)
}

/// The command that reruns the current test with this seed.
pub(crate) fn rerun_command(seed: u64) -> String {
    let thread = std::thread::current();
    let test = thread.name().filter(|name| *name != "main");
    let test = test.map(|test| format!(" {test}")).unwrap_or_default();
    format!("{SEED_VARIABLE}={seed} cargo test{test}")
}
