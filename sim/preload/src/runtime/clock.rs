//! The program's clocks and timeouts. Deadlines are in microseconds on the supervisor's clock.

use super::call::int;
use super::memory::UserPtr;
use super::supervisor::{now_us, wall_us};
use crate::linux::*;
use crate::protocol::NEVER;

/// A `timespec` or `timeval`: whole seconds and a fractional part.
pub type Time = [i64; 2];

const SECOND_US: i64 = 1_000_000;
/// The initial uptime. Programs tend to treat a monotonic time near zero as "never".
const UPTIME_US: i64 = 100_000 * SECOND_US;

fn read_us(clock: i64) -> i64 {
    match int(clock) {
        CLOCK_REALTIME | CLOCK_REALTIME_COARSE | CLOCK_TAI => wall_us(),
        _ => UPTIME_US + now_us(),
    }
}

fn timespec(micros: i64) -> Time {
    [micros / SECOND_US, micros % SECOND_US * 1_000]
}

pub fn clock_gettime(clock: i64, result: UserPtr<Time>) -> i64 {
    result.write(timespec(read_us(clock)));
    0
}

pub fn gettimeofday(result: UserPtr<Time>, timezone: UserPtr<[i32; 2]>) -> i64 {
    result.write([wall_us() / SECOND_US, wall_us() % SECOND_US]);
    timezone.write([0; 2]);
    0
}

pub fn time(result: UserPtr<i64>) -> i64 {
    result.write(wall_us() / SECOND_US);
    wall_us() / SECOND_US
}

/// The time until a deadline, as a `timespec`.
pub fn remaining(deadline: i64) -> Time {
    timespec((deadline - now_us()).max(0))
}

pub fn after_ms(timeout_ms: i64) -> i64 {
    if int(timeout_ms) < 0 { NEVER } else { now_us() + int(timeout_ms) * 1_000 }
}

pub fn after_timeval(timeval: Option<Time>) -> i64 {
    deadline(now_us(), timeval, 1)
}

pub fn after(timespec: Option<Time>) -> i64 {
    deadline(now_us(), timespec, 1_000)
}

pub fn at(clock: i64, timespec: Option<Time>) -> i64 {
    deadline(now_us() - read_us(clock), timespec, 1_000)
}

fn deadline(origin_us: i64, time: Option<Time>, units_per_us: i64) -> i64 {
    let Some([seconds, fraction]) = time else { return NEVER };
    if seconds > u32::MAX.into() {
        return NEVER;
    }
    origin_us + seconds * SECOND_US + (fraction + units_per_us - 1) / units_per_us
}
