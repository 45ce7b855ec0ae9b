//! Converts between the [`Duration`]s of results, the microseconds of the simulation and of its
//! recordings, and the seconds of JSON.

use std::time::Duration;

use serde::{Serialize, Serializer};

/// A time that can be expressed in microseconds. A `u64` is one already.
pub trait Micros: Copy {
    fn micros(self) -> u64;
}

impl Micros for u64 {
    fn micros(self) -> u64 {
        self
    }
}

impl Micros for Duration {
    fn micros(self) -> u64 {
        u64::try_from(self.as_micros()).unwrap_or(u64::MAX)
    }
}

/// [`Duration::from_micros`], for modules in which `Duration` is the type of the simulation.
pub const fn duration(micros: u64) -> Duration {
    Duration::from_micros(micros)
}

/// An `f64` has microsecond precision for the first 285 years. [`Duration::as_secs_f64`] rounds
/// twice, which would print 1.14 as 1.1400000000000001.
fn as_seconds(time: impl Micros) -> f64 {
    time.micros() as f64 / 1e6
}

/// Writes a time as seconds in JSON.
pub fn seconds<S: Serializer>(time: &impl Micros, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_f64(as_seconds(*time))
}

pub(crate) fn optional_seconds<S: Serializer>(
    time: &Option<Duration>,
    to: S,
) -> Result<S::Ok, S::Error> {
    time.map(as_seconds).serialize(to)
}
