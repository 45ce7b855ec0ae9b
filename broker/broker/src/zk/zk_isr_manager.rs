//! Writes the ISRs that leaders propose to their state znodes (`ZkIsrManager`,
//! `ReplicationUtils.updateLeaderAndIsr`).
//!
//! ```text
//!            request                  BADVERSION           ZooKeeper has the requested state
//!   old ISR ─────────► Writing ─────────────────► ReadingBack ─────────────────► new ISR
//!                         │ written                   │ ZooKeeper has another state
//!                         └─────► new ISR             └────► old ISR, until the next leader epoch
//! ```
//! If the session ends first, the state is read back in the next session. Until the result is
//! known, records are committed only when the members of both ISRs have them.
//!
//! Before Kafka 2.7, the partition is blocked until the update is complete
//! ([`crate::mechanism::IsrWrite::Blocking`]). If the session ends first, the update is abandoned.
//! The ISR in ZooKeeper may then include a follower that the leader does not wait for.

use std::sync::Arc;

use machine::{SortedMap, defect};
use zookeeper::error_code::BAD_VERSION;
use zookeeper::wire::client::{Request, Response};

use super::kafka_zk_client::{KafkaZkClient, RequestOwner, ZkError};
use super::requests::{get_data, set_data};
use super::znode::{self, TopicPartitionState};
use crate::config::KafkaConfig;
use crate::event::BrokerContext;
use crate::mechanism::IsrWrite;
use crate::replica::{IsrProposal, IsrUpdateResult, ReplicaManager};

pub struct ZkIsrManager {
    config: Arc<KafkaConfig>,
    /// Pending proposals, keyed by ZooKeeper request number.
    pending: SortedMap<u64, IsrProposal>,
    last_request: u64,
}

impl ZkIsrManager {
    pub fn new(config: Arc<KafkaConfig>) -> Self {
        Self { config, pending: SortedMap::new(), last_request: 0 }
    }

    pub fn submit(
        &mut self,
        proposal: IsrProposal,
        replicas: &mut ReplicaManager,
        zk_client: &mut KafkaZkClient,
        cx: &mut BrokerContext<'_>,
    ) {
        if !zk_client.is_connected() {
            replicas.expect_long_wait(&proposal, cx.now());
        }
        let mut version = proposal.partition_epoch;
        defect!(cx, WritesIsrUnconditionally => version = -1);
        let request = set_data(
            znode::state_path(&proposal.partition),
            self.state_of(&proposal).to_json(),
            version,
        );
        self.send(request, proposal, zk_client, cx);
    }

    /// Returns the result of a proposal, once it is known.
    pub fn handle_reply(
        &mut self,
        number: u64,
        reply: Result<Response, ZkError>,
        replicas: &ReplicaManager,
        zk_client: &mut KafkaZkClient,
        cx: &mut BrokerContext<'_>,
    ) -> Option<(IsrProposal, IsrUpdateResult)> {
        let proposal =
            self.pending.remove(&number).filter(|proposal| replicas.is_pending(proposal))?;
        let mechanisms = &self.config.mechanisms;
        defect!(cx, Kafka1382 if matches!(reply, Err(ZkError::ErrorCode(_))) => {
            return Some((proposal, IsrUpdateResult::Rejected));
        });
        let result = match reply {
            Ok(Response::Stat(stat)) => {
                IsrUpdateResult::Committed { partition_epoch: stat.version }
            }
            Err(ZkError::SessionExpired) if mechanisms.isr_write == IsrWrite::Blocking => {
                IsrUpdateResult::Abandoned
            }
            // The update may have been written even though its reply was lost (KAFKA-1382).
            Err(ZkError::ErrorCode(BAD_VERSION) | ZkError::SessionExpired) => {
                let request = get_data(znode::state_path(&proposal.partition), false);
                self.send(request, proposal, zk_client, cx);
                return None;
            }
            Ok(Response::Data { data, stat }) => {
                let stored = data.as_deref().and_then(TopicPartitionState::from_json);
                let new = self.state_of(&proposal);
                let old = TopicPartitionState { isr: proposal.old_isr.clone(), ..new };
                if stored == Some(new) {
                    IsrUpdateResult::Committed { partition_epoch: stat.version }
                } else if stored == Some(old) {
                    IsrUpdateResult::NotApplied
                } else {
                    IsrUpdateResult::Rejected
                }
            }
            Ok(_) | Err(ZkError::ErrorCode(_)) => IsrUpdateResult::Rejected,
        };
        Some((proposal, result))
    }

    fn state_of(&self, proposal: &IsrProposal) -> TopicPartitionState {
        TopicPartitionState {
            controller_epoch: proposal.controller_epoch,
            leader: self.config.id,
            leader_epoch: proposal.leader_epoch,
            isr: proposal.isr.iter().map(|(id, _)| *id).collect(),
        }
    }

    fn send(
        &mut self,
        request: Request,
        proposal: IsrProposal,
        zk_client: &mut KafkaZkClient,
        cx: &mut BrokerContext<'_>,
    ) {
        self.last_request += 1;
        self.pending.insert(self.last_request, proposal);
        zk_client.submit(RequestOwner::ReplicaManager(self.last_request), request, cx);
    }
}
