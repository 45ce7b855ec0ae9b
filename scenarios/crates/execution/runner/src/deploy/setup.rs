//! The startup phase of a Kafka cluster: the brokers register, the topics of the scenario are
//! created with real requests, then the Kafka clients start. Faults may already occur
//! during this phase.

use machine::{Duration, Instant};
use world::NodeId;

use crate::deploy::Deployment;

/// Clients start after this time even if some brokers have not registered.
const BROKER_START_TIMEOUT: Duration = Duration::from_secs(30);

/// A follower whose first fetch arrives before its leader is ready waits for
/// `replica.fetch.backoff.ms` (1 s), which also delays the first acks=all requests. Clients start
/// after that.
pub(crate) const FIRST_FETCH_BACKOFF: Duration = Duration::from_secs(2);

/// Topics are created in consecutive rounds, normally one topic per round. If there are more topics
/// than this limit, each round creates several, which bounds the setup time.
const ROUNDS_MAX: usize = 40;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SetupPhase {
    WaitingForBrokers,
    /// Creating the next batch of topics, starting at this index in the plan's topic list.
    CreatingTopics(usize),
    Done,
}

/// The next setup action.
pub(crate) enum SetupStep {
    CreateTopics(Vec<NodeId>),
    StartClients,
}

impl SetupPhase {
    pub(crate) fn new(deployment: &Deployment) -> Self {
        if deployment.brokers.is_empty() { Self::Done } else { Self::WaitingForBrokers }
    }

    /// Advances to the next phase if the current one is complete.
    pub(crate) fn advance(&mut self, now: Instant, deployment: &Deployment) -> Option<SetupStep> {
        let has_exited = |node: NodeId| deployment.world.exit_of(node).is_some();
        let creators = &deployment.admin_tools.topic_creators;
        let round =
            |first: usize| creators.iter().skip(first).take(creators.len().div_ceil(ROUNDS_MAX));
        let next = match *self {
            Self::Done => return None,
            Self::WaitingForBrokers => {
                let kafka = &deployment.history.kafka;
                let is_settled = |node: &NodeId| {
                    let is_observed = kafka.broker_on(*node).is_some();
                    // A KRaft broker opens its ports only after it has been unfenced.
                    let listens = deployment.history.raft.replica(*node).is_none()
                        || kafka.broker_on(*node).is_some_and(|broker| broker.is_serving);
                    !is_observed
                        || deployment.new_nodes.contains(node)
                        || kafka.is_registered(*node) && listens
                        || has_exited(*node)
                };
                let timeout = Instant::ZERO + BROKER_START_TIMEOUT;
                let awaits_kraft = deployment.begins_after_copy
                    && kafka.migration.as_ref().is_some_and(|migration| !migration.is_dual_writing);
                if now < timeout && (awaits_kraft || !deployment.brokers.iter().all(is_settled)) {
                    return None;
                }
                0
            }
            Self::CreatingTopics(first) if round(first).all(|node| has_exited(*node)) => {
                first + round(first).count()
            }
            Self::CreatingTopics(_) => return None,
        };
        if next == creators.len() {
            *self = Self::Done;
            return Some(SetupStep::StartClients);
        }
        *self = Self::CreatingTopics(next);
        Some(SetupStep::CreateTopics(round(next).copied().collect()))
    }
}
