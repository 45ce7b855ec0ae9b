//! What the Kafka and ZooKeeper handles have in common.

use std::time::Duration;

use machine::{Context, Event, Level};
use world::guests::GuestEvent;

/// The duration of a call that cannot succeed. If it took no time, a loop that retries it would
/// stop the simulated clock.
pub(super) const CALL_TIME_MIN: Duration = Duration::from_millis(1);

/// Converts a timeout to whole milliseconds, within the range of a Java `int` and above zero.
pub(super) fn timeout_of(timeout: Duration) -> machine::Duration {
    let millis = timeout.max(CALL_TIME_MIN).as_millis().min(i32::MAX as u128);
    machine::Duration::from_millis(millis as u64)
}

/// Reports a client's events as log lines and coverage points of its guest.
pub(super) fn report_events(events: &[impl Event], cx: &mut Context<'_, GuestEvent>) {
    for event in events {
        if event.level() >= Level::Info {
            cx.emit(GuestEvent::Logged { level: event.level(), text: event.to_string() });
        }
        if let Some(point) = event.coverage_point() {
            cx.emit(GuestEvent::Reached(point));
        }
    }
}
