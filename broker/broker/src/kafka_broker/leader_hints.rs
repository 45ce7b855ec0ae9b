//! Leader hints (KIP-951): a broker that rejects a produce or fetch request because it is not the
//! leader includes the known leader and its address in the response. This saves the client a
//! metadata request.

use kafka_wire::produce::{CurrentLeader, NodeEndpoint};
use kafka_wire::{Response, error};

use super::KafkaBroker;

fn is_rejected_fetch(code: i16) -> bool {
    matches!(code, error::NOT_LEADER_OR_FOLLOWER | error::FENCED_LEADER_EPOCH)
}

#[inline(always)]
pub(super) fn needs_leader_hints(response: &Response) -> bool {
    match response {
        Response::Produce(body) => body
            .partitions
            .iter()
            .any(|partition| partition.error_code == error::NOT_LEADER_OR_FOLLOWER),
        Response::Fetch(body) => {
            body.partitions.iter().any(|partition| is_rejected_fetch(partition.error_code))
        }
        _ => false,
    }
}

impl KafkaBroker {
    /// `listener` is the listener that the client connected to. Older response versions omit the
    /// hints.
    pub(super) fn add_leader_hints(&self, response: &mut Response, listener: &str) {
        match response {
            Response::Produce(body) => {
                for partition in &mut body.partitions {
                    if partition.error_code == error::NOT_LEADER_OR_FOLLOWER {
                        let endpoints = &mut body.node_endpoints;
                        let leader =
                            self.hint(&partition.topic, partition.partition, listener, endpoints);
                        partition.details_mut().current_leader = Some(leader);
                    }
                }
            }
            Response::Fetch(body) => {
                for partition in body
                    .partitions
                    .iter_mut()
                    .filter(|partition| is_rejected_fetch(partition.error_code))
                {
                    let endpoints = &mut body.node_endpoints;
                    partition.current_leader =
                        Some(self.hint(&partition.topic, partition.partition, listener, endpoints));
                }
            }
            _ => {}
        }
    }

    /// Also adds the leader to the `endpoints`, if it is alive.
    fn hint(
        &self,
        topic: &str,
        partition: i32,
        listener: &str,
        endpoints: &mut Vec<NodeEndpoint>,
    ) -> CurrentLeader {
        let leader = self.replica_manager.current_leader(topic, partition, &self.metadata_cache);
        if !endpoints.iter().any(|known| known.id == leader.id)
            && let Some((listeners, rack)) = self.metadata_cache.brokers.get(&leader.id)
            && let Some(endpoint) = listeners.iter().find(|endpoint| endpoint.name == listener)
        {
            endpoints.push(NodeEndpoint {
                id: leader.id,
                host: endpoint.host.clone().into(),
                port: endpoint.port.into(),
                rack: rack.clone().map(Into::into),
            });
        }
        leader
    }
}
