//! Differential testing: runs a scenario on real Apache Kafka and compares the result with the
//! simulation.
//!
//! ```text
//! Plan ─┬─ executor, real processes ─► Observation ─► RealRecording ─┬─► Comparison ─► text
//!       └─ runner, many seeds ───────► Observations ─────────────────┘
//! ```
//!
//! Only the executor needs Java. A recording is plain data and can be compared again at any time.
//!
//! Real runs use the same runner as simulated runs. It executes the plan on the wall clock, with
//! placeholders instead of simulated nodes. The plan's faults are applied to real processes, whose
//! behaviour comes back as events: the output of Kafka's clients, and the metadata log or ZooKeeper
//! transaction log, decoded from the servers' files. Selectors, expectations, outages and the
//! invariants in `REAL_RUN_INVARIANTS` therefore mean the same in both kinds of run. Only the
//! `Observation`s of the runs are compared.

pub mod comparison;
pub mod executor;
pub mod migration;
pub mod observation;
pub mod recording;
pub mod reproducible;
pub mod text;
