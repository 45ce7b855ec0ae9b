//! Notifies the controller of ISR changes made by leaders on this broker: one
//! `isr_change_notification` for several changes (`ReplicaManager.maybePropagateIsrChanges`). The
//! controller reads the new states itself and sends them to all brokers.

use kafka_wire::id::TopicPartition;
use machine::{Duration, Instant, SortedSet};
use zookeeper::wire::client::Request;

use crate::zk::requests::{create_sequential, write};
use crate::zk::znode;

const CHECK_INTERVAL: Duration = Duration::from_millis(2_500);
/// Propagation is postponed while the latest ISR change is more recent than this.
const ISR_CHANGE_PROPAGATION_BLACK_OUT: Duration = Duration::from_millis(5_000);
/// If nothing has been propagated for this interval, changes are propagated despite the blackout.
const ISR_CHANGE_PROPAGATION_INTERVAL: Duration = Duration::from_millis(60_000);

#[derive(Clone, Debug, Default)]
pub struct IsrChangeNotifier {
    isr_changes: SortedSet<TopicPartition>,
    /// The changes in a notification that ZooKeeper has not confirmed yet.
    in_flight: SortedSet<TopicPartition>,
    last_isr_change: Instant,
    last_isr_propagation: Instant,
    next_check: Instant,
}

impl IsrChangeNotifier {
    /// Starts the periodic checks.
    pub fn start(&mut self, now: Instant) {
        self.last_isr_propagation = now;
        self.next_check = now;
    }

    pub fn record_isr_change(&mut self, partition: TopicPartition, now: Instant) {
        if self.isr_changes.is_empty() && self.next_check < now {
            self.schedule_next_check(now);
        }
        self.isr_changes.insert(partition);
        self.last_isr_change = now;
    }

    fn schedule_next_check(&mut self, now: Instant) {
        let past = now.duration_since(self.next_check).as_micros() / CHECK_INTERVAL.as_micros();
        self.next_check += CHECK_INTERVAL.saturating_mul(past + 1);
    }

    pub fn wake_at(&self) -> Option<Instant> {
        (!self.isr_changes.is_empty()).then_some(self.next_check)
    }

    /// The notification that is due now, if any.
    pub fn maybe_propagate_isr_changes(&mut self, now: Instant) -> Option<Request> {
        if self.isr_changes.is_empty() || now < self.next_check {
            return None;
        }
        self.schedule_next_check(now);
        let is_due = self.last_isr_change + ISR_CHANGE_PROPAGATION_BLACK_OUT < now
            || self.last_isr_propagation + ISR_CHANGE_PROPAGATION_INTERVAL < now;
        if !is_due || !self.in_flight.is_empty() {
            return None;
        }
        self.last_isr_propagation = now;
        self.in_flight = std::mem::take(&mut self.isr_changes);
        let json = znode::partitions_json(&self.in_flight);
        Some(write(create_sequential(znode::isr_change_prefix(), json)))
    }

    /// Handles the result of writing the notification. If it failed, the changes are reported
    /// again.
    pub fn handle_reply(&mut self, is_written: bool) {
        let changes = std::mem::take(&mut self.in_flight);
        if !is_written {
            self.isr_changes.extend(changes);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn notifications_are_debounced_for_at_most_a_minute() {
        /// Given the times of ISR changes, returns the times at which they are propagated, in
        /// seconds.
        fn reported(changes: impl Iterator<Item = u64>) -> Vec<u64> {
            let mut notifier = IsrChangeNotifier::default();
            notifier.start(Instant::ZERO);
            let mut changes = changes.peekable();
            let mut reported = Vec::new();
            for second in 0..200 {
                let now = Instant::from_micros(second * 1_000_000);
                if changes.next_if_eq(&second).is_some() {
                    let partition = TopicPartition::new("orders", second as i32 % 2);
                    notifier.record_isr_change(partition, now);
                }
                if notifier.wake_at().is_some_and(|at| at <= now)
                    && notifier.maybe_propagate_isr_changes(now).is_some()
                {
                    notifier.handle_reply(true);
                    reported.push(second);
                }
            }
            reported
        }
        assert_eq!(reported([10, 11, 14].into_iter()), [20]);
        assert_eq!(reported(0..150), [63, 125, 155]);
    }
}
