//! Models the processing time of a JVM, as opposed to the time it spends waiting.

use crate::{Duration, Rng};

/// The duration of one task, in which a thread starts or wakes up, loads classes, takes locks and
/// writes log lines. Protocol code only counts tasks ([`crate::Context::work_time`]) and does not
/// hard-code their durations.
///
/// Work time is only charged where it decides a race: on role changes, and when services start or
/// stop. Each task's duration is the smaller of two uniform samples, so long tasks are rarer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WorkTime {
    /// The minimum duration of one task.
    pub shortest: Duration,
    /// The maximum duration of one task.
    pub longest: Duration,
}

impl WorkTime {
    /// Estimated from the logs of real brokers on a shared machine, where a hand-off between
    /// threads takes up to 70 ms.
    pub const TYPICAL: Self =
        Self { shortest: Duration::from_millis(5), longest: Duration::from_millis(70) };

    /// The number of tasks to start or stop a service with all its threads.
    pub const SERVICE: u32 = 10;

    pub(crate) fn draw(self, rng: &mut Rng) -> Duration {
        let mut even = || rng.between(self.shortest.as_micros(), self.longest.as_micros());
        Duration::from_micros(even().min(even()))
    }
}
