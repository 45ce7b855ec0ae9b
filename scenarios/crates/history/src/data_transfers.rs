//! Brokers that are busy with the old data of their partitions, or held back by a throttle. How
//! long that takes depends on sizes and speeds, and not on any timeout.

use broker::event::BrokerEvent;
use machine::{Duration, Instant, SortedMap, SortedSet};
use world::NodeId;

use super::kafka::KafkaState;

/// A follower that has neither copied old data nor met a throttle for this long is judged again.
const PAUSE_MAX: Duration = Duration::from_secs(10);

#[derive(Clone, Debug, Default)]
pub struct DataTransfers {
    recovering: SortedSet<NodeId>,
    catching_up_until: SortedMap<NodeId, Instant>,
}

impl DataTransfers {
    #[inline]
    pub(super) fn apply(
        &mut self,
        now: Instant,
        node: NodeId,
        event: &BrokerEvent,
        kafka: &KafkaState,
    ) {
        match event {
            BrokerEvent::OldBytesRecovered { .. } => {
                self.recovering.insert(node);
            }
            BrokerEvent::LogsLoaded { .. } => {
                self.recovering.remove(&node);
            }
            BrokerEvent::OldBytesCopied { .. } => {
                self.catching_up_until.insert(node, now + PAUSE_MAX);
            }
            BrokerEvent::ReplicationThrottled { follower, .. } => {
                if let Some(follower) = kafka.node_of(*follower) {
                    self.catching_up_until.insert(follower, now + PAUSE_MAX);
                }
            }
            _ => {}
        }
    }

    pub(super) fn process_exited(&mut self, node: NodeId) {
        self.recovering.remove(&node);
        self.catching_up_until.remove(&node);
    }

    pub fn is_recovering(&self, node: NodeId) -> bool {
        self.recovering.contains(&node)
    }

    pub fn is_catching_up(&self, node: NodeId, now: Instant) -> bool {
        self.catching_up_until.get(&node).is_some_and(|until| now < *until)
    }
}
