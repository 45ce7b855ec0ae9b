//! A consumer group member (`ConsumerGroupMember`, `CurrentAssignmentBuilder`).
//!
//! ```text
//!            the target omits owned partitions          the member revokes them
//!   Stable ────────────────────────────────► Unrevoked ─────────────────────► Unreleased
//!     ▲                                                                           │
//!     └─────────────── other members release its target partitions ───────────────┘
//! ```
//! A member advances to the target assignment's epoch once it has revoked all partitions that are
//! not in its target assignment.

use kafka_wire::id::Uuid;
use kafka_wire::{ApiError, error};
use machine::{Instant, SortedMap, SortedSet};
use regex_lite::Regex;

use super::assignors::{Assignment, PartitionId};
use super::records::{CurrentAssignmentValue, MemberMetadataValue, StoredPartitions};

/// The member epoch that a static member sends to leave temporarily. Other members leave with -1.
pub const STATIC_LEAVE_EPOCH: i32 = -2;

/// A member's reconciliation state. The discriminants are the values stored in records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum MemberState {
    #[default]
    Stable = 0,
    Unrevoked = 1,
    Unreleased = 2,
}

#[derive(Debug, Default)]
pub struct ConsumerGroupMember {
    pub metadata: MemberMetadataValue,
    /// The compiled `topic_regex`.
    pub pattern: Option<Regex>,
    pub current: CurrentAssignment,
    pub target: Assignment,
    pub session_deadline: Option<Instant>,
    /// The deadline for the member to release its revoked partitions.
    pub rebalance_deadline: Option<Instant>,
}

/// A member's current assignment, with the epoch in which each partition was assigned.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CurrentAssignment {
    pub epoch: i32,
    pub previous_epoch: i32,
    pub state: MemberState,
    pub assigned: SortedMap<PartitionId, i32>,
    pub pending_revocation: SortedMap<PartitionId, i32>,
}

/// Groups sorted partitions by topic.
pub fn by_topic<'a>(
    partitions: impl IntoIterator<Item = &'a PartitionId>,
) -> Vec<(Uuid, Vec<i32>)> {
    let mut topics: Vec<(Uuid, Vec<i32>)> = Vec::new();
    for &(topic, number) in partitions {
        match topics.last_mut() {
            Some((last, numbers)) if *last == topic => numbers.push(number),
            _ => topics.push((topic, vec![number])),
        }
    }
    topics
}

impl ConsumerGroupMember {
    pub fn is_subscribed_to(&self, topic: &str) -> bool {
        self.metadata.topic_names.iter().any(|name| name == topic)
            || self.pattern.as_ref().is_some_and(|pattern| pattern.is_match(topic))
    }
}

impl CurrentAssignment {
    pub fn to_value(&self) -> CurrentAssignmentValue {
        let stored = |epochs: &SortedMap<PartitionId, i32>| {
            let topics = by_topic(epochs.keys()).into_iter().map(|(topic_id, partitions)| {
                let topic_epochs =
                    partitions.iter().map(|number| epochs[&(topic_id, *number)]).collect();
                StoredPartitions { topic_id, partitions, assignment_epochs: Some(topic_epochs) }
            });
            topics.collect()
        };
        CurrentAssignmentValue {
            epoch: self.epoch,
            previous_epoch: self.previous_epoch,
            state: self.state as i8,
            assigned: stored(&self.assigned),
            pending_revocation: stored(&self.pending_revocation),
        }
    }

    pub fn from_value(value: &CurrentAssignmentValue) -> Self {
        let with_epochs = |topics: &[StoredPartitions]| {
            let mut partitions = SortedMap::new();
            for topic in topics {
                for (index, number) in topic.partitions.iter().enumerate() {
                    let epoch =
                        topic.assignment_epochs.as_ref().and_then(|epochs| epochs.get(index));
                    partitions.insert((topic.topic_id, *number), *epoch.unwrap_or(&value.epoch));
                }
            }
            partitions
        };
        Self {
            epoch: value.epoch,
            previous_epoch: value.previous_epoch,
            state: match value.state {
                1 => MemberState::Unrevoked,
                2 => MemberState::Unreleased,
                _ => MemberState::Stable,
            },
            assigned: with_epochs(&value.assigned),
            pending_revocation: with_epochs(&value.pending_revocation),
        }
    }

    pub fn is_reconciled_to(&self, epoch: i32) -> bool {
        self.state == MemberState::Stable && self.epoch == epoch
    }

    /// The epoch in which a partition was assigned to the member, if the member still owns the
    /// partition.
    pub fn epoch_of(&self, partition: &PartitionId) -> Option<i32> {
        self.assigned.get(partition).or_else(|| self.pending_revocation.get(partition)).copied()
    }

    /// Validates a heartbeat's member epoch (`throwIfConsumerGroupMemberEpochIsInvalid`). The
    /// member may have missed the response with its new epoch, which is tolerated if no partitions
    /// were revoked. `owned` is the set of partitions listed in the heartbeat.
    pub fn check_epoch(&self, received: i32, owned: Option<&Assignment>) -> Result<(), ApiError> {
        let keeps_all = owned.is_some_and(|owned| {
            owned.iter().all(|partition| self.assigned.contains_key(partition))
        });
        if received == self.epoch
            || received < self.epoch && received == self.previous_epoch && keeps_all
        {
            return Ok(());
        }
        let relation = if received > self.epoch { "greater" } else { "smaller" };
        let message = format!(
            "The consumer group member has a {relation} member epoch ({received}) than the one \
             known by the group coordinator ({}). The member must abandon all its partitions and \
             rejoin.",
            self.epoch
        );
        Err(ApiError::new(error::FENCED_MEMBER_EPOCH, message))
    }

    /// Computes the next step towards the target assignment. `owned` is `None` if the heartbeat
    /// does not list the member's partitions. `is_taken` returns whether another member owns a
    /// partition.
    pub fn reconcile(
        &self,
        target_epoch: i32,
        target: &Assignment,
        owned: Option<&Assignment>,
        is_taken: impl Fn(&PartitionId) -> bool,
    ) -> Self {
        if self.is_reconciled_to(target_epoch)
            || self.state == MemberState::Unrevoked && owns_any(owned, &self.pending_revocation)
        {
            return self.clone();
        }
        let mut assigned = self.assigned.clone();
        let revoked: SortedMap<_, _> =
            assigned.extract_if(|partition, _| !target.contains(partition)).collect();
        let previous_epoch = self.epoch;
        if !revoked.is_empty() && owns_any(owned, &revoked) {
            let state = MemberState::Unrevoked;
            return Self {
                epoch: self.epoch,
                previous_epoch,
                state,
                assigned,
                pending_revocation: revoked,
            };
        }
        let mut state = MemberState::Stable;
        for partition in target.iter().filter(|partition| !self.assigned.contains_key(partition)) {
            if is_taken(partition) {
                state = MemberState::Unreleased;
            } else {
                assigned.insert(*partition, target_epoch);
            }
        }
        Self {
            epoch: target_epoch,
            previous_epoch,
            state,
            assigned,
            pending_revocation: SortedMap::new(),
        }
    }

    /// Revokes the partitions of topics to which the member no longer subscribes, without waiting
    /// for a new target assignment (`updateCurrentAssignment`).
    pub fn keep_only(&mut self, topics: &SortedSet<Uuid>, owned: Option<&Assignment>) {
        let revoked: SortedMap<_, _> =
            self.assigned.extract_if(|(topic, _), _| !topics.contains(topic)).collect();
        if !revoked.is_empty() && owns_any(owned, &revoked) {
            self.state = MemberState::Unrevoked;
            self.pending_revocation.extend(revoked);
        }
    }
}

fn owns_any(owned: Option<&Assignment>, partitions: &SortedMap<PartitionId, i32>) -> bool {
    owned.is_none_or(|owned| owned.iter().any(|partition| partitions.contains_key(partition)))
}
