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
        let creators = &deployment.admin_tools.topic_creators;
        let next = match *self {
            Self::Done => return None,
            Self::WaitingForBrokers => {
                if now < Instant::ZERO + BROKER_START_TIMEOUT && is_starting(deployment) {
                    return None;
                }
                0
            }
            Self::CreatingTopics(first) => {
                let tools = round(creators, first);
                if tools.iter().any(|tool| deployment.world.exit_of(*tool).is_none()) {
                    return None;
                }
                first + tools.len()
            }
        };

        if next == creators.len() {
            *self = Self::Done;
            return Some(SetupStep::StartClients);
        }
        *self = Self::CreatingTopics(next);
        Some(SetupStep::CreateTopics(round(creators, next).to_vec()))
    }
}

/// The topic creators of the round that begins at this index.
fn round(creators: &[NodeId], first: usize) -> &[NodeId] {
    let end = first + creators.len().div_ceil(ROUNDS_MAX);
    &creators[first..end.min(creators.len())]
}

fn is_starting(deployment: &Deployment) -> bool {
    let migration = deployment.history.kafka.migration.as_ref();
    let awaits_kraft = deployment.begins_after_copy
        && migration.is_some_and(|migration| !migration.is_dual_writing);
    awaits_kraft || deployment.brokers.iter().any(|node| is_awaited(*node, deployment))
}

/// Whether a broker is expected to serve clients soon, but does not yet.
fn is_awaited(node: NodeId, deployment: &Deployment) -> bool {
    let Deployment { history, world, new_nodes, .. } = deployment;
    let Some(broker) = history.kafka.broker_on(node) else { return false };
    if new_nodes.contains(&node) || world.exit_of(node).is_some() {
        return false;
    }
    // A KRaft broker opens its ports only after it has been unfenced.
    let listens = history.raft.replica(node).is_none() || broker.is_serving;
    !listens || !history.kafka.is_registered(node)
}
