//! Which build produced a run, and whether a run is the one that its file has saved.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Changes whenever a seed gives another run than before. `tests/tests/determinism.rs` derives it
/// from the fingerprints that the tests compare with.
pub const SIMULATION_REVISION: &str = include_str!("simulation_revision.txt").trim_ascii();

/// A build of `rehearsal`. Builds with the same simulation revision replay each other's runs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Build {
    /// The release, such as `0.3.0`.
    pub version: String,
    /// The simulation revision.
    pub simulation: String,
}

impl Build {
    /// This build.
    pub fn current() -> Self {
        let version = env!("CARGO_PKG_VERSION").to_owned();
        Self { version, simulation: SIMULATION_REVISION.to_owned() }
    }

    /// Whether this build simulates as the current one does.
    pub fn simulates_alike(&self) -> bool {
        self.simulation == SIMULATION_REVISION
    }
}

impl fmt::Display for Build {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "rehearsal {}, simulation {}", self.version, self.simulation)
    }
}

/// How a run compares with the run that its scenario file has saved.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SavedRun {
    /// The saved fingerprint.
    pub fingerprint: String,
    /// The build that saved the run; `None` for version 0.2.0, which did not record it.
    pub build: Option<Build>,
    /// The result of the comparison.
    pub replay: Replay,
    /// The result as a sentence, with the next step if the runs differ.
    pub message: String,
}

/// Whether a replay is the saved run, and if not, why.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Replay {
    /// The fingerprints are equal.
    Identical,
    /// The simulator is the same, and the scenario, the cluster or the user's code is not. That is
    /// how a fix is verified, so the verdict stands.
    InputsChanged,
    /// The run may no longer test what it was saved for, so it cannot pass.
    SimulatorChanged,
}

impl SavedRun {
    /// [`Self::message`], unless the replay is identical.
    pub fn difference(&self) -> Option<&str> {
        if self.replay == Replay::Identical { None } else { Some(&self.message) }
    }
}
