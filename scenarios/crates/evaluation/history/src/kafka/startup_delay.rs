//! How long a client's first success takes on a ready cluster, because of how both are configured.

use kafka_wire::topic_names::{CONSUMER_OFFSETS, TRANSACTION_STATE};
use machine::Duration;

use super::{KafkaState, ObservedKafkaClient};

/// The first request for a topic creates it, and the client retries until it has leaders.
const TOPIC_CREATION_TIME: Duration = Duration::from_secs(2);

/// On the wall clock, a client's process first has to load its classes.
const JVM_START_TIME: Duration = Duration::from_secs(10);

impl KafkaState {
    /// See [`crate::waits::Wait::startup_delay`].
    pub(super) fn startup_delay(&self, client: &ObservedKafkaClient) -> Duration {
        let topics = [
            client.topic.as_deref(),
            client.output_topic.as_deref(),
            client.group.as_ref().map(|_| CONSUMER_OFFSETS),
            client.transactional_id.as_ref().map(|_| TRANSACTION_STATE),
        ];
        let mut delay = self.join_delay(client);
        if !topics.into_iter().flatten().all(|topic| self.topic_exists(topic)) {
            delay = delay + TOPIC_CREATION_TIME;
        }
        if self.real_logs.is_some() {
            delay = delay + JVM_START_TIME;
        }
        delay
    }

    /// A new classic group waits for `group.initial.rebalance.delay.ms`, and once more if another
    /// member joins meanwhile (`InitialDelayedJoin`). Other members learn of a join at their next
    /// heartbeat. With KIP-848, the new member then gets its partitions at its own next heartbeat.
    fn join_delay(&self, client: &ObservedKafkaClient) -> Duration {
        if client.group.is_none() {
            return Duration::ZERO;
        }
        let members = self.clients.iter().filter(|other| other.group == client.group).count();
        let limits = &self.limits;
        match (client.config.has_consumer_protocol, members) {
            (true, 1) => limits.group_heartbeat_interval,
            (true, _) => limits.group_heartbeat_interval.saturating_mul(2),
            (false, 1) => limits.initial_rebalance_delay,
            (false, _) => limits
                .initial_rebalance_delay
                .saturating_mul(2)
                .max(client.config.heartbeat_interval),
        }
    }
}
