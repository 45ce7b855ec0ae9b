//! Real Apache Kafka as the witness of the simulation.
//!
//! ```text
//! Plan ─ playable ─┬─ player, on real processes ─► Observation ─► Recording ─┬─► Comparison ─► text
//!                  └─ runner, with many seeds ───► Observations ─────────────┘
//! ```
//! Only the player needs Java. A recording is data, and can be compared again at any time.
//!
//! There is no second runner. The usual one executes the plan on the wall clock, in a world whose
//! nodes do nothing. Its faults are applied to real processes, and what those do comes back as
//! events: the output of Kafka's clients, and the metadata log or ZooKeeper's log, decoded from the
//! servers' files. Selectors, expectations, outages and the invariants in `CHECKS_OF_REAL_RUNS`
//! therefore mean the same in both kinds of run. Only their `Observation`s are compared.

pub mod comparison;
pub mod migration;
pub mod observation;
pub mod playable;
pub mod player;
pub mod recording;
pub mod text;
