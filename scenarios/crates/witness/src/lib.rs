//! Real Apache Kafka as the witness of the simulation.
//!
//! ```text
//! Plan ─ playable ─┬─ player, on real processes ─► Observation ─► Recording ─┬─► Comparison ─► text
//!                  └─ runner, with many seeds ───► Observations ─────────────┘
//! ```
//! Only the player needs Java. A recording is data, and can be compared again at any time.

pub mod comparison;
pub mod migration;
pub mod observation;
pub mod playable;
pub mod player;
pub mod recording;
pub mod text;
