//! Broker sessions (`BrokerHeartbeatManager`), which exist only in the active controller's memory,
//! and the state transitions that heartbeats trigger.
//!
//! ```text
//! Fenced ─replayed own registration─► Unfenced ─wants shutdown, has leaders─► ControlledShutdown
//!    ▲                                   │                                     │ all brokers saw
//!    └──────── session expires ──────────┤                                     ▼ the new leaders
//!                                        └─wants shutdown, has no leaders─► ShutdownNow
//! ```

use kafka_wire::id::{BrokerId, Offset};
use kafka_wire::messages::BrokerHeartbeatRequest;
use machine::{Countdowns, Instant, SortedMap, Timeout};

use crate::metadata::MetadataImage;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum BrokerControlState {
    Fenced,
    Unfenced,
    ControlledShutdown,
    /// Fenced, and allowed to stop.
    ShutdownNow,
}

struct BrokerHeartbeatState {
    expires_at: Instant,
    /// The offset of the last metadata record that the broker has applied.
    metadata_offset: Offset,
    /// The offset of the last record that moved leadership away from the broker.
    controlled_shutdown_offset: Option<Offset>,
}

#[derive(Default)]
pub struct BrokerHeartbeatManager {
    sessions: SortedMap<BrokerId, BrokerHeartbeatState>,
}

impl BrokerHeartbeatManager {
    /// Starts or renews a session.
    pub fn touch(&mut self, broker: BrokerId, metadata_offset: Offset, expires_at: Instant) {
        let controlled_shutdown_offset = self.controlled_shutdown_offset(broker);
        let state =
            BrokerHeartbeatState { expires_at, metadata_offset, controlled_shutdown_offset };
        self.sessions.insert(broker, state);
    }

    pub fn remove(&mut self, broker: BrokerId) {
        self.sessions.remove(&broker);
    }

    pub fn has_valid_session(&self, broker: BrokerId, now: Instant) -> bool {
        self.sessions.get(&broker).is_some_and(|session| now < session.expires_at)
    }

    pub fn list_countdowns(&self, countdowns: &mut Countdowns) {
        for (broker, session) in &self.sessions {
            countdowns.add(Timeout::BrokerSession(broker.0), session.expires_at);
        }
    }

    /// The session that expires first.
    pub fn next_expiry(&self) -> Option<(Instant, BrokerId)> {
        self.sessions.iter().map(|(id, session)| (session.expires_at, *id)).min()
    }

    fn controlled_shutdown_offset(&self, broker: BrokerId) -> Option<Offset> {
        self.sessions.get(&broker)?.controlled_shutdown_offset
    }

    pub fn set_controlled_shutdown_offset(&mut self, broker: BrokerId, offset: Option<Offset>) {
        if let Some(session) = self.sessions.get_mut(&broker) {
            session.controlled_shutdown_offset = offset;
        }
    }

    /// The state of a registered broker before and after a heartbeat (`calculateNextBrokerState`).
    pub fn transition(
        &self,
        request: &BrokerHeartbeatRequest,
        is_caught_up: bool,
        image: &MetadataImage,
    ) -> (BrokerControlState, BrokerControlState) {
        use BrokerControlState::{ControlledShutdown, Fenced, ShutdownNow, Unfenced};
        let broker = request.broker_id;
        let leads = || image.partitions().any(|(_, partition)| partition.leader == broker);
        if let Some(offset) = self.controlled_shutdown_offset(broker) {
            let is_unaware = |(id, other): (&BrokerId, &BrokerHeartbeatState)| {
                other.metadata_offset < offset
                    && other.controlled_shutdown_offset.is_none()
                    && !image.brokers[id].fenced
            };
            let waits = leads() || self.sessions.iter().any(is_unaware);
            return (ControlledShutdown, if waits { ControlledShutdown } else { ShutdownNow });
        }
        let current = if image.brokers[&broker].fenced { Fenced } else { Unfenced };
        let next = match (current, request.want_shut_down, request.want_fence) {
            (Unfenced, true, false) if leads() => ControlledShutdown,
            (_, true, _) => ShutdownNow,
            (_, false, false) if current == Unfenced || is_caught_up => Unfenced,
            _ => Fenced,
        };
        (current, next)
    }
}
