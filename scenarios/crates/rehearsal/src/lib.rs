//! Failures of a Kafka cluster in `cargo test`: deterministic, checked after every step, and
//! repeatable by seed. The servers are this project's own implementation of Kafka's and ZooKeeper's
//! protocols, on a simulated network, disk and clock.
//!
//! ```
//! # fn main() -> Result<(), rehearsal::ScenarioError> {
//! use rehearsal::{Scenario, build::*};
//!
//! let orders = topic("orders").replication_factor(3).min_insync_replicas(2);
//! let scenario = Scenario::builder("orders-survive-a-broker")
//!     .duration(secs(30))
//!     .cluster(cluster().controllers(3).brokers(3).topic(orders))
//!     .client(client("shop").does(produce("orders").rate(20).acks(Acks::All)))
//!     .step(kill("leader(orders-0)").at(secs(5)))
//!     .build()?;
//! scenario.seeds(1..=2).assert_holds();
//! # Ok(())
//! # }
//! ```
//!
//! | | |
//! |---|---|
//! | [`Scenario`] | a cluster, clients, failures and expectations: from a file, a string or [`build`] |
//! | [`tests!`] | one test for each scenario file of a folder |
//! | [`Sim`] | a run that the test drives step by step |
//! | [`Run`] | the result: verdict, violations, interruptions |
//!
//! This crate follows semantic versioning. The other `rehearsal-…` crates are internal and may
//! change in any release.
//!
//! With many seeds, let Cargo optimise the simulation. That makes the first build several times
//! longer, and each run several times faster:
//!
//! ```toml
//! [profile.dev.package."*"]
//! opt-level = 1
//! ```

#![warn(missing_docs)]

mod cluster_state;
mod failure;
#[cfg(feature = "guests")]
mod guest_program;
mod runnable_scenario;
mod seeds;
mod sim;

#[doc(inline)]
pub use cluster::diagnostic::{Diagnostic, Severity};
pub use rehearsal_macros::tests;
#[doc(inline)]
pub use report::run::{Run, Verdict};
#[doc(inline)]
pub use scenario::{ScenarioError, TargetCluster};

pub use cluster_state::ClusterState;
pub use failure::{FailureKind, ScenarioFailure};
pub use runnable_scenario::{PassedRuns, Scenario};
pub use sim::{Sim, TimedOut};

/// Builds scenarios in Rust.
pub mod build {
    pub use crate::runnable_scenario::Build;
    pub use scenario::build::*;
}

/// The types of the fields of a [`Run`].
pub mod results {
    #[doc(inline)]
    pub use render::search::{PointOutcome, Search, TriedPoint};
    #[doc(inline)]
    pub use report::application::{ApplicationReport, ClientProfile, OutputLine};
    #[doc(inline)]
    pub use report::diagnosis::{
        Cause, CausingStep, DecidingSetting, Diagnosis, Outcome, Reason, Remedy, Subject,
    };
    #[doc(inline)]
    pub use report::failure_id::{FailureId, FailureReason};
    #[doc(inline)]
    pub use report::impact::{
        Impact, LowestRedundancy, PartitionOutage, PartitionState, RecordLoss, Redundancy,
    };
    pub use report::known::{KnownBehaviourInfo, ViolationKind};
    #[doc(inline)]
    pub use report::not_simulated::NotSimulated;
    #[doc(inline)]
    pub use report::origin::{Location, Origin};
    #[doc(inline)]
    pub use report::run::{
        AllowedLoss, AllowedMetadataLoss, ClientSummary, ExecutedStep, Expectation,
        ExpectationKind, ExpectationStatus, InconclusiveKind, InconclusiveReason, Outage,
        ReaderSummary, Statistics, StepEffect, Suspension, Symptom, Table, Violation, Work,
    };
}

/// The API for [`Scenario::guest`] programs: [`Net`](guest::Net), and madsim's time, tasks and
/// randomness. Requires the feature `guests` and `--cfg madsim`.
#[cfg(feature = "guests")]
pub mod guest {
    pub use ::guest::{GuestStream, rand, task, time};

    #[doc(inline)]
    pub use crate::guest_program::{GuestOutcome, Net};
}
