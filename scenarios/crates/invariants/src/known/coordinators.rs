//! Group coordinators that have been replaced, and still answer because they have not heard of it.

use std::sync::Arc;

use history::kafka::{ReplicaKey, ReplicaRole};
use history::{History, KafkaState};
use kafka_wire::error::ErrorCode;
use kafka_wire::id::BrokerId;
use machine::Instant;
use scenario::known_behaviour::KnownBehaviour;

#[derive(Debug, Default)]
pub(super) struct CoordinatorCauses {
    /// The group and the time of the last rejection, if an old coordinator did not know the member.
    outdated_rejection: Option<(Arc<str>, Instant)>,
}

impl CoordinatorCauses {
    pub fn request_rejected(
        &mut self,
        group: &Arc<str>,
        code: ErrorCode,
        by: Option<BrokerId>,
        history: &History,
    ) {
        let is_cause = code == ErrorCode::UNKNOWN_MEMBER_ID
            && by.is_some_and(|by| is_old_coordinator(by, group, &history.kafka));
        self.outdated_rejection = is_cause.then(|| (group.clone(), history.now));
    }

    pub fn explain_rejection(&self, group: &Arc<str>, now: Instant) -> Option<KnownBehaviour> {
        let is_cause = self.outdated_rejection == Some((group.clone(), now));
        is_cause.then_some(KnownBehaviour::OldCoordinatorRejectsMember)
    }
}

/// Whether a broker still leads the partition of a group, which the controller has taken from it.
fn is_old_coordinator(id: BrokerId, group: &Arc<str>, kafka: &KafkaState) -> bool {
    let Some(name) = kafka.offsets_partition(group).map(|it| &it.name) else { return false };
    let replica = || {
        let partition = kafka.find_partition_key(&name.topic, name.partition)?;
        kafka.replica(ReplicaKey { broker: kafka.broker_by_id(id)?, partition })
    };
    kafka.leader(&name.topic, name.partition) != Some(id)
        && replica().is_some_and(|it| it.role == ReplicaRole::Leading)
}
