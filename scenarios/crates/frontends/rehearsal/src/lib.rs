//! A deterministic cluster simulator and test harness for Apache Kafka. Use this crate to inject
//! faults into a simulated cluster from `cargo test`. Invariants are checked after every event, and
//! any run can be replayed from its seed. The nodes are an independent implementation of the Kafka
//! and ZooKeeper protocols, running on a simulated network, disk and clock.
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
//!     .step(kill(leader("orders", 0)).at(secs(5)))
//!     .build()?;
//! scenario.seeds(1..=2).assert_holds();
//! # Ok(())
//! # }
//! ```
//!
//! | Item | Purpose |
//! |---|---|
//! | [`Scenario`] | a cluster, clients, faults and expectations, from a file or from [`build`] |
//! | `guest` | sockets, files, clients and assertions for your own async code |
//! | [`Sim`] | a run that the test drives step by step |
//! | [`Run`] | the result of a run: verdict, violations and outages |
//! | [`tests!`] | generates one test per scenario file in a directory |
//!
//! No feature is enabled by default, so that a test compiles only what it uses:
//!
//! | Feature | Purpose |
//! |---|---|
//! | `guests` | runs your async code as nodes, and adds `Scenario::search` |
//! | `axum`, `hyper`, `tonic` | enable `guests`, and let that library use the simulated sockets |
//! | `application` | runs your unmodified program as a node, and adds `Scenario::search` |
//! | `import` | reads the cluster from Compose, properties or Kubernetes files |
//! | `proptest` | adds `strategies`, which generate clusters and faults |
//! | `schemas` | enables `application`, and encodes and decodes its Avro and Protobuf records |
//! | `apache` | runs Apache Kafka's own code instead of the model |
//!
//! `docs/how-to/test-in-rust.md` has the profile settings that make simulations fast.
//!
//! This crate follows semantic versioning. The other `rehearsal-…` crates are internal and may
//! change in any release.

#![warn(missing_docs)]

#[cfg(feature = "application")]
mod application;
mod builder;
mod cluster_state;
mod execution;
mod explanation;
mod failure;
#[cfg(feature = "guests")]
pub mod guest;
#[cfg_attr(not(feature = "guests"), path = "no_guest_code.rs")]
mod guest_code;
#[cfg(feature = "guests")]
mod guest_search;
mod runnable_scenario;
#[cfg(any(feature = "application", feature = "guests"))]
mod search;
mod seeds;
mod sim;
#[cfg(feature = "proptest")]
pub mod strategies;
mod test_case;

#[doc(inline)]
#[cfg(feature = "apache")]
pub use apache::EngineOptions as ApacheOptions;
#[doc(inline)]
#[cfg(feature = "apache")]
pub use cluster::Version;
pub use cluster::diagnostic::{Diagnostic, Severity};
pub use rehearsal_macros::tests;
pub use report::diagnostic_code::DiagnosticCode;
#[doc(inline)]
pub use report::run::{Run, Verdict};
#[doc(inline)]
pub use scenario::{ScenarioError, TargetCluster};

pub use cluster_state::ClusterState;
pub use execution::PassedRuns;
pub use failure::{FailureKind, ScenarioFailure};
pub use runnable_scenario::Scenario;
pub use sim::Sim;

/// Builds scenarios in Rust.
pub mod build {
    pub use crate::builder::Builder;
    pub use scenario::build::*;
}

/// The types that make up a [`Run`].
pub mod results {
    #[doc(inline)]
    #[cfg(any(feature = "application", feature = "guests"))]
    pub use render::search::{PointOutcome, Search, TriedPoint};
    pub use report::activity::{Activity, Occurrence, Operation, RequestSite, Site};
    #[doc(inline)]
    pub use report::application::{ApplicationReport, CallSite, ClientProfile, OutputLine};
    pub use report::change::{Change, SettingScope};
    #[doc(inline)]
    pub use report::condition::{Absence, AbsentNode, Condition, NamedSetting, Phase};
    #[doc(inline)]
    pub use report::diagnosis::{
        Amount, Cause, CausingStep, Diagnosis, Effect, Experiment, Harm, ObservedEvent, Subject,
    };
    #[doc(inline)]
    pub use report::failure_id::{FailureId, FailureReason};
    pub use report::finding_code::FindingCode;
    #[doc(inline)]
    pub use report::impact::*;
    #[doc(inline)]
    pub use report::incident::{Incident, IncidentKind, IncidentSubject};
    pub use report::known::{KnownIssueInfo, ViolationKind};
    #[doc(inline)]
    pub use report::not_simulated::NotSimulated;
    #[doc(inline)]
    pub use report::origin::{Location, Origin};
    #[doc(inline)]
    pub use report::replay::{Build, Replay, SavedRun};
    #[doc(inline)]
    pub use report::rule::Rule;
    #[doc(inline)]
    pub use report::run::{
        AllowedLoss, AllowedMetadataLoss, ClientSummary, ExecutedStep, ExemptPeriod, Expectation,
        ExpectationKind, ExpectationStatus, InconclusiveKind, InconclusiveReason, Outage,
        ReaderSummary, Statistics, StepEffect, Symptom, Table, Violation, Work,
    };
    pub use report::time::Period;
    #[doc(inline)]
    pub use report::verdict::Conclusion;
}
