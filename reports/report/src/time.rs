//! Converts between the [`Duration`]s used in results, the microseconds used by the simulation and
//! its recordings, and the seconds used in JSON.

use std::time::Duration;

use serde::{Serialize, Serializer};

/// A time that can be expressed in microseconds. A `u64` is taken to be in microseconds already.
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

/// An alias of [`Duration::from_micros`], for modules in which `Duration` refers to the simulator's
/// own type.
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

pub fn optional_seconds<S: Serializer>(time: &Option<Duration>, to: S) -> Result<S::Ok, S::Error> {
    time.map(as_seconds).serialize(to)
}

/// A time in milliseconds, or a container of such times.
pub trait Millis {
    /// Returns the same structure with every time converted to seconds.
    fn in_seconds(&self) -> impl Serialize;
}

impl Millis for u64 {
    fn in_seconds(&self) -> impl Serialize {
        *self as f64 / 1e3
    }
}

impl Millis for i32 {
    fn in_seconds(&self) -> impl Serialize {
        f64::from(*self) / 1e3
    }
}

impl<T: Millis> Millis for (T, T) {
    fn in_seconds(&self) -> impl Serialize {
        (self.0.in_seconds(), self.1.in_seconds())
    }
}

impl<T: Millis> Millis for Option<T> {
    fn in_seconds(&self) -> impl Serialize {
        self.as_ref().map(T::in_seconds)
    }
}

/// Writes milliseconds as seconds in JSON.
pub fn millis_as_seconds<S: Serializer>(time: &impl Millis, to: S) -> Result<S::Ok, S::Error> {
    time.in_seconds().serialize(to)
}

/// A period of simulated time. Its bounds are serialised as seconds since the start of the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
pub struct Period {
    /// The start of the period.
    #[serde(serialize_with = "seconds")]
    pub from: Duration,
    /// The end of the period; `None` if it lasted until the end of the run.
    #[serde(serialize_with = "optional_seconds")]
    pub to: Option<Duration>,
}

impl Period {
    /// The length of the period in a run that ends at `end`.
    pub fn length(self, end: Duration) -> Duration {
        self.to.unwrap_or(end).saturating_sub(self.from)
    }

    /// Whether the periods have a moment in common.
    pub fn overlaps(self, other: Self) -> bool {
        self.to.is_none_or(|to| other.from <= to) && other.to.is_none_or(|to| self.from <= to)
    }
}

/// The time that the periods cover, in a run that ends at `end`.
pub fn covered_time(mut periods: Vec<Period>, end: Duration) -> Duration {
    periods.sort_by_key(|period| period.from);
    let mut covered = Duration::ZERO;
    let mut counted_to = Duration::ZERO;
    for period in periods {
        let to = period.to.unwrap_or(end).max(counted_to);
        covered += to.saturating_sub(period.from.max(counted_to));
        counted_to = to;
    }
    covered
}
