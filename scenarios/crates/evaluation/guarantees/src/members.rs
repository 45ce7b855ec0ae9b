//! Models consumer group membership. An accepted heartbeat guarantees membership for one session
//! timeout (KIP-345), along with ownership of the partitions that the member has not revoked
//! (KIP-429, KIP-848).

use std::sync::Arc;

use kafka_client::event::KafkaClientEvent;
use kafka_wire::error::ErrorCode;
use kafka_wire::id::TopicPartition;
use locales::{Message, Phrase, message, phrase};
use machine::{Instant, SortedMap};

use crate::ClientId;
use crate::finding::{Finding, FindingSubject, Guarantee};

#[derive(Debug, Default)]
pub struct Members(SortedMap<ClientId, GroupMember>);

#[derive(Debug, Default)]
struct GroupMember {
    /// The time until which the member's heartbeats keep it in the group.
    session_end: Instant,
    /// When the heartbeat that promised this session was accepted.
    heartbeat_at: Instant,
    /// Whether another client has the same `group.instance.id` and may replace this one at any
    /// time.
    is_replaceable: bool,
    assignment: Option<OwnedPartitions>,
    /// The finding to report if the member's last commit is acknowledged.
    foreign_commit: Option<Finding>,
}

#[derive(Debug)]
struct OwnedPartitions {
    group: Arc<str>,
    generation: i32,
    partitions: Vec<TopicPartition>,
}

impl Members {
    pub fn process_ended(&mut self, client: ClientId) {
        self.0.remove(&client);
    }

    /// Ends the guarantees for a member whose `group.instance.id` another client also uses.
    pub fn instance_id_shared(&mut self, client: ClientId) {
        self.end_session(client);
        self.member(client).is_replaceable = true;
    }

    /// Records a client event. Returns the guarantee violations that it reveals.
    pub fn observe(
        &mut self,
        now: Instant,
        client: ClientId,
        event: &KafkaClientEvent,
    ) -> Vec<Finding> {
        use KafkaClientEvent::*;
        match event {
            HeartbeatAccepted { session_left } if !self.member(client).is_replaceable => {
                self.member(client).heartbeat_at = now;
                self.member(client).session_end = now + *session_left;
            }
            JoinGroupSent { .. }
            | PollTimerExpired { .. }
            | ConsumerFailed { .. }
            | LeaveGroupSent => {
                self.end_session(client);
            }
            GroupRequestRejected { code: ErrorCode::FENCED_MEMBER_EPOCH, .. } => {
                // This error means that the member missed two responses in a row.
                self.end_session(client);
            }
            GroupRequestRejected {
                group,
                code: code @ (ErrorCode::UNKNOWN_MEMBER_ID | ErrorCode::FENCED_INSTANCE_ID),
                ..
            } => {
                let end = self.end_session(client);
                if end > now {
                    let left = end.duration_since(now);
                    let message = message!(
                        "member-evicted-early",
                        "a member of group {group} gets {code}, although its session does not \
                         expire for another {left}"
                    );
                    let promised_at = Some(self.member(client).heartbeat_at);
                    return vec![Finding { promised_at, ..finding(group, message).early_by(left) }];
                }
            }
            PartitionsRevoked { partitions, .. } => {
                if let Some(assignment) = &mut self.member(client).assignment {
                    assignment.partitions.retain(|owned| !partitions.contains(owned));
                }
            }
            PartitionsAssigned { group, generation, partitions } => {
                let assignment = OwnedPartitions {
                    group: group.clone(),
                    generation: *generation,
                    partitions: partitions.to_vec(),
                };
                // Only owners from earlier generations count. If the other owner's generation is
                // later, this assignment was merely delayed.
                let found = self.owned_by_other(
                    client,
                    &assignment,
                    |other| other < *generation,
                    phrase!("verb-is-assigned", "is assigned"),
                    now,
                );
                self.member(client).assignment = Some(assignment);
                return Vec::from_iter(found);
            }
            CommitSent(commit) if !commit.is_transactional => {
                let partitions =
                    commit.offsets.iter().map(|(partition, _)| partition.clone()).collect();
                let claimed = OwnedPartitions {
                    group: commit.group.clone(),
                    generation: commit.generation,
                    partitions,
                };
                self.member(client).foreign_commit = self.owned_by_other(
                    client,
                    &claimed,
                    |other| other > commit.generation,
                    phrase!("verb-commits", "commits an offset for"),
                    now,
                );
            }
            CommitAcknowledged => return Vec::from_iter(self.member(client).foreign_commit.take()),
            _ => {}
        }
        Vec::new()
    }

    fn member(&mut self, client: ClientId) -> &mut GroupMember {
        self.0.entry(client).or_default()
    }

    /// Ends the member's session and returns the time until which its membership was guaranteed.
    fn end_session(&mut self, client: ClientId) -> Instant {
        let member = self.member(client);
        member.assignment = None;
        std::mem::take(&mut member.session_end)
    }

    /// Reports a finding if another member, in a generation for which `counts` returns `true`,
    /// still owns one of the claimed partitions.
    fn owned_by_other(
        &self,
        client: ClientId,
        claimed: &OwnedPartitions,
        counts: impl Fn(i32) -> bool,
        verb: Phrase,
        now: Instant,
    ) -> Option<Finding> {
        self.0.iter().filter(|(id, member)| **id != client && member.session_end > now).find_map(
            |(_, other)| {
                let OwnedPartitions { group, generation, partitions } =
                    other.assignment.as_ref()?;
                if *group != claimed.group || !counts(*generation) {
                    return None;
                }
                let partition =
                    partitions.iter().find(|owned| claimed.partitions.contains(owned))?;

                let message = message!(
                    "partition-owned-twice",
                    "a member of group {group} {@verb} {partition}, which another member has not \
                 revoked"
                );
                let generations =
                    claimed.generation.min(*generation)..claimed.generation.max(*generation);
                let mut found =
                    finding(group, message).early_by(other.session_end.duration_since(now));
                found.contested = Some((partition.topic.clone(), generations));
                Some(found)
            },
        )
    }
}

#[track_caller]
fn finding(group: &Arc<str>, message: Message) -> Finding {
    Finding::new(Guarantee::Membership, FindingSubject::Group(group.clone()), message)
}
