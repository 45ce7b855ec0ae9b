//! The members of groups. An accepted heartbeat promises one its place for a session (KIP-345), and
//! with it the partitions that it has not given up (KIP-429, KIP-848).

use std::sync::Arc;

use kafka_client::event::KafkaClientEvent;
use kafka_wire::error::ErrorCode;
use kafka_wire::id::TopicPartition;
use locales::{Message, Phrase, message, phrase};
use machine::{Instant, SortedMap};

use crate::ClientId;
use crate::finding::{Finding, Guarantee, Subject};

#[derive(Debug, Default)]
pub struct Members(SortedMap<ClientId, Member>);

#[derive(Debug, Default)]
struct Member {
    /// Until when its heartbeats keep it in its group.
    session_end: Instant,
    assignment: Option<Assignment>,
    /// What it would mean if its last commit were acknowledged.
    foreign_commit: Option<Finding>,
}

#[derive(Debug)]
struct Assignment {
    group: Arc<str>,
    generation: i32,
    partitions: Vec<TopicPartition>,
}

impl Members {
    pub fn process_ended(&mut self, client: ClientId) {
        self.0.remove(&client);
    }

    /// Returns the guarantees that an event contradicts.
    pub fn observe(
        &mut self,
        now: Instant,
        client: ClientId,
        event: &KafkaClientEvent,
    ) -> Vec<Finding> {
        use KafkaClientEvent::*;
        match event {
            HeartbeatAccepted { session_left } => {
                self.member(client).session_end = now + *session_left
            }
            JoinGroupSent { .. }
            | PollTimerExpired { .. }
            | ConsumerFailed { .. }
            | LeaveGroupSent => {
                self.end_session(client);
            }
            GroupRequestRejected { code: ErrorCode::FENCED_MEMBER_EPOCH, .. } => {
                // It has missed two answers in a row.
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
                        "a member of group {group} gets {code}, {left} before the end of its \
                             session"
                    );
                    return vec![finding(group, message).early_by(left)];
                }
            }
            PartitionsRevoked { partitions, .. } => {
                if let Some(assignment) = &mut self.member(client).assignment {
                    assignment.partitions.retain(|it| !partitions.contains(it));
                }
            }
            PartitionsAssigned { group, generation, partitions } => {
                let assignment = Assignment {
                    group: group.clone(),
                    generation: *generation,
                    partitions: partitions.to_vec(),
                };
                // One of an earlier generation has been on its way for long.
                let is_earlier = |other: i32| other < *generation;
                let found = self.owned_by_other(
                    client,
                    &assignment,
                    is_earlier,
                    phrase!("verb-is-assigned", "is assigned"),
                    now,
                );
                self.member(client).assignment = Some(assignment);
                return Vec::from_iter(found);
            }
            CommitSent(commit) if !commit.is_transactional => {
                let partitions = commit.offsets.iter().map(|(it, _)| it.clone()).collect();
                let claimed = Assignment {
                    group: commit.group.clone(),
                    generation: commit.generation,
                    partitions,
                };
                let is_later = |other: i32| other > commit.generation;
                self.member(client).foreign_commit = self.owned_by_other(
                    client,
                    &claimed,
                    is_later,
                    phrase!("verb-commits", "commits an offset for"),
                    now,
                );
            }
            CommitAcknowledged => return Vec::from_iter(self.member(client).foreign_commit.take()),
            _ => {}
        }
        Vec::new()
    }

    fn member(&mut self, client: ClientId) -> &mut Member {
        self.0.entry(client).or_default()
    }

    /// Returns until when the session was promised.
    fn end_session(&mut self, client: ClientId) -> Instant {
        let member = self.member(client);
        member.assignment = None;
        std::mem::take(&mut member.session_end)
    }

    /// Whether another member, in a generation that `counts`, is promised one of these partitions.
    fn owned_by_other(
        &self,
        client: ClientId,
        claimed: &Assignment,
        counts: impl Fn(i32) -> bool,
        verb: Phrase,
        now: Instant,
    ) -> Option<Finding> {
        let mut others = self.0.iter().filter(|(id, it)| **id != client && it.session_end > now);
        others.find_map(|(_, other)| {
            let Assignment { group, generation, partitions } = other.assignment.as_ref()?;
            if *group != claimed.group || !counts(*generation) {
                return None;
            }
            let partition = partitions.iter().find(|it| claimed.partitions.contains(it))?;
            let message = message!(
                "partition-owned-twice",
                "a member of group {group} {@verb} {partition}, which another member has not \
                     revoked"
            );
            let generations =
                claimed.generation.min(*generation)..claimed.generation.max(*generation);
            let mut found = finding(group, message).early_by(other.session_end.duration_since(now));
            found.contested = Some((partition.topic.clone(), generations));
            Some(found)
        })
    }
}

#[track_caller]
fn finding(group: &Arc<str>, message: Message) -> Finding {
    Finding::new(Guarantee::Membership, Subject::Group(group.clone()), message)
}
