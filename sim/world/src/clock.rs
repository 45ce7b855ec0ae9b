//! A node's two clocks as functions of the world's time: a monotonic clock that may drift, and a
//! wall clock that may also jump. The arithmetic uses integers only and is exact in both
//! directions.

use machine::{Instant, WallTime};

/// The start of the simulated wall clock (2024-01-01T00:00:00Z), in µs since the Unix epoch.
pub const CALENDAR_START: u64 = 1_704_067_200_000_000;

const MILLION: i128 = 1_000_000;

/// A node's clocks. The monotonic clock starts at 0 with the world and keeps running across process
/// restarts.
#[derive(Clone, Debug, Default)]
pub(crate) struct NodeClock {
    /// The world time at which the drift last changed, in µs.
    drift_since: u64,
    /// The clock's reading at `drift_since`, in µs.
    reading: u64,
    /// The drift in parts per million. Positive is fast and negative is slow.
    drift_ppm: i64,
    wall_offset_micros: i64,
}

impl NodeClock {
    /// The monotonic clock reading at world time `at`.
    #[inline]
    pub(crate) fn now(&self, at: u64) -> Instant {
        let mut elapsed = at - self.drift_since;
        if self.drift_ppm != 0 {
            elapsed = self.with_drift(elapsed);
        }
        Instant::from_micros(self.reading + elapsed)
    }

    #[cold]
    fn with_drift(&self, micros: u64) -> u64 {
        let ppm = MILLION + i128::from(self.drift_ppm);
        (i128::from(micros) * ppm / MILLION) as u64
    }

    pub(crate) fn drift_ppm(&self) -> i64 {
        self.drift_ppm
    }

    /// The wall clock reading at world time `at`.
    #[inline]
    pub(crate) fn wall_time(&self, at: u64) -> WallTime {
        let steady = CALENDAR_START + self.now(at).as_micros();
        WallTime::from_micros(steady.saturating_add_signed(self.wall_offset_micros))
    }

    /// The first world time at which the monotonic clock shows `moment` or later.
    pub(crate) fn world_time(&self, moment: Instant) -> u64 {
        let mut remaining = moment.as_micros().saturating_sub(self.reading);
        if self.drift_ppm != 0 {
            let ppm = (MILLION + i128::from(self.drift_ppm)) as u128;
            let exact = (u128::from(remaining) * MILLION as u128).div_ceil(ppm);
            remaining = u64::try_from(exact).unwrap_or(u64::MAX);
        }
        self.drift_since.saturating_add(remaining)
    }

    /// Sets the drift to `ppm` parts per million, starting at world time `at`. The clock never runs
    /// slower than 1 % of real time.
    pub(crate) fn set_drift(&mut self, at: u64, ppm: i64) {
        self.reading = self.now(at).as_micros();
        self.drift_since = at;
        self.drift_ppm = ppm.clamp(-990_000, 1_000_000_000);
    }

    pub(crate) fn step_wall_time(&mut self, micros: i64) {
        self.wall_offset_micros = self.wall_offset_micros.saturating_add(micros);
    }
}
