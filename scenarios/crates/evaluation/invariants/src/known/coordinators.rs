//! Known issues caused by group coordinators that keep responding because they have not learned
//! that they were replaced.

use std::sync::Arc;

use history::kafka::ReplicaRole;
use history::{History, KafkaState};
use kafka_wire::error::ErrorCode;
use kafka_wire::id::BrokerId;
use machine::Instant;
use scenario::known_issue::KnownIssue;

#[derive(Debug, Default)]
pub(super) struct CoordinatorCauses {
    /// The group and time of the last rejection, if it came from a replaced coordinator that did
    /// not know the member.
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
        self.outdated_rejection = if is_cause { Some((group.clone(), history.now)) } else { None };
    }

    pub fn explain_rejection(&self, group: &Arc<str>, now: Instant) -> Option<KnownIssue> {
        let (rejected_group, rejected_at) = self.outdated_rejection.as_ref()?;
        if rejected_group != group || *rejected_at != now {
            return None;
        }
        Some(KnownIssue::OldCoordinatorRejectsMember)
    }
}

/// Returns `true` if a broker still acts as leader of a group's offsets partition although the
/// controller has revoked its leadership.
fn is_old_coordinator(id: BrokerId, group: &Arc<str>, kafka: &KafkaState) -> bool {
    let Some(partition) = kafka.offsets_partition(group) else { return false };
    let name = &partition.name;
    let replica = kafka.broker_by_id(id).and_then(|broker| partition.replica(broker));
    kafka.leader(&name.topic, name.partition) != Some(id)
        && replica.is_some_and(|replica| replica.role == ReplicaRole::Leading)
}
