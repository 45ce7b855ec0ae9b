//! Runs scenario files on clusters: deterministic, checked and reproducible.
//!
//! ```text
//! file ─► scenario::parse ─► scenario ─► plan::make_plan(seed) ─► plan ─► deploy ─► world
//!      ─► runner ─► events ─► history ─► checks ─► Run { verdict, fingerprint, timeline, … }
//! ```
//!
//! In tests, start with [`Scenario`].

#![warn(missing_docs)]

pub mod accept;
pub mod build;
pub mod chaos;
pub mod check_list;
pub mod deploy;
pub mod diagnosis;
pub mod inspect;
pub mod lesson;
pub mod playground;
pub mod record;
pub mod runner;
mod scenario_error;
pub mod shrink;
mod target_cluster;
pub mod testing;
pub mod what_if;

pub use cluster::Cluster;
pub use rehearsal_macros::tests;
pub use reports::run::{Run, Verdict};
pub use scenario::platform::Platform;
pub use scenario_error::{ScenarioError, render_diagnostics};
pub use target_cluster::{TargetCluster, add_cluster_errors, move_to_platform};
pub use testing::{ClusterState, PassedRuns, Scenario, ScenarioFailure, Sim, TimedOut};

/// The API for [`Scenario::guest`] programs: [`Net`](guest::Net), and madsim's time, tasks and
/// randomness. Requires the feature `guests` and `--cfg madsim`.
#[cfg(feature = "guests")]
pub mod guest {
    pub use ::guest::{GuestStream, rand, task, time};

    pub use crate::testing::{GuestOutcome, Net};
}
