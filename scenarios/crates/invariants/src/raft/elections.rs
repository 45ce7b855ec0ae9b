//! Checks of epochs, votes and voter sets.

use kafka_wire::id::{BrokerId, LeaderEpoch, Offset};
use kraft::mechanism::PreVote;
use kraft::raft::{OffsetAndEpoch, RaftEvent, RaftRole, ReplicaKey};
use locales::{Message, message};
use machine::{SortedMap, SortedSet};

use crate::check::{CheckContext, RaftCheck, RaftReplicaEvent, declare_check};
use crate::skip::SkipReason;

/// Each with its epoch, its candidate and its voter.
type GrantedVotes = SortedSet<(LeaderEpoch, BrokerId, BrokerId)>;

declare_check! {
    /// An epoch is led once, by a candidate for which a majority has voted (SingleLeader,
    /// ElectionSafety, ValidVotesRecv). Otherwise an offset and an epoch would not identify a
    /// record.
    ///
    /// To break it: let a leader go on after a restart.
    SingleQuorumLeader {
        name: "one-quorum-leader-per-epoch",
        rule: "An epoch of the quorum has one leader, elected by a majority.",
        subscription: Raft,
        suspended_by: [LostMetadata],
    }
}

#[derive(Default)]
pub struct SingleQuorumLeader {
    leaders: SortedMap<LeaderEpoch, BrokerId>,
    votes: GrantedVotes,
}

impl RaftCheck for SingleQuorumLeader {
    fn violation(
        &mut self,
        event: RaftReplicaEvent<'_>,
        cx: &mut CheckContext<'_>,
    ) -> Option<Message> {
        let RaftEvent::Transitioned { .. } = event.kind else { return None };
        let replica = event.replica;
        let id = event.replica.id;
        let epoch = event.replica.epoch;
        self.votes.extend(replica.voted.map(|candidate| (epoch, candidate, id)));
        if !replica.leads() {
            return None;
        }
        cx.mark_evaluated();
        if let Some(first) = self.leaders.insert(epoch, id) {
            return Some(message!(
                "raft-two-leaders",
                "leads epoch {epoch}, which node {first} has led before"
            ));
        }
        let raft = &cx.state.raft;
        (!raft.is_majority(&replica.voters, &|_, it| self.votes.contains(&(epoch, id, it.id))))
            .then(|| {
                message!(
                    "raft-leader-without-votes",
                    "leads epoch {epoch} without the votes of a majority"
                )
            })
    }
}

declare_check! {
    /// The epoch of a replica never decreases and it votes once in each, also across restarts
    /// (MonotonicEpoch). Observers do not stand for election (ValidRolesAndStates).
    ///
    /// To break it: do not write votes to `quorum-state`.
    DurableElectionState {
        name: "one-vote-per-epoch",
        rule: "Epochs never decrease, and a controller votes once in each.",
        subscription: Raft,
        suspended_by: [LostMetadata],
    }
}

#[derive(Default)]
pub struct DurableElectionState;

impl RaftCheck for DurableElectionState {
    fn violation(
        &mut self,
        event: RaftReplicaEvent<'_>,
        cx: &mut CheckContext<'_>,
    ) -> Option<Message> {
        let RaftReplicaEvent { before, replica, kind } = event;
        if let RaftEvent::VoteGranted { candidate, epoch } = *kind {
            return ((replica.epoch, replica.voted) != (epoch, Some(candidate))).then(|| {
                message!(
                    "raft-vote-not-stored",
                    "grants {candidate} a vote in epoch {epoch} that is not stored"
                )
            });
        }
        let RaftEvent::Transitioned { role, .. } = kind else { return None };
        cx.mark_evaluated();
        // Once the leader of an epoch is known, a vote in it may be dropped.
        let has_found_leader = replica.voted.is_none() && replica.leader != before.leader;
        let stands = matches!(role, RaftRole::Prospective | RaftRole::Candidate);
        if stands && !replica.is_one_of(&replica.voters) {
            return Some(message!(
                "raft-candidate-not-voter",
                "becomes a candidate although it is not a voter"
            ));
        }
        let violation = if replica.epoch < before.epoch {
            message!(
                "raft-epoch-decreased",
                "went back from epoch {old} to {new}",
                old = before.epoch,
                new = replica.epoch
            )
        } else {
            let voted = before.voted.filter(|_| replica.epoch == before.epoch)?;
            if replica.voted == Some(voted) || has_found_leader {
                return None;
            }
            message!(
                "raft-vote-lost",
                "has lost its vote for {voted} in epoch {epoch}",
                epoch = replica.epoch
            )
        };
        let has_lost_state = replica.is_damaged && before.state.is_none();
        let node = format_args!("node {}", replica.id);
        (!cx.skips(&node, &[(has_lost_state, SkipReason::LostData)])).then_some(violation)
    }
}

declare_check! {
    /// A leader adds or removes one voter at a time, and only when it has committed the last
    /// change and a record of its own epoch. So the majorities of consecutive sets overlap
    /// (KIP-853). It acknowledges a change when that is committed. Every replica uses the last
    /// voters in its log.
    ///
    /// To break it: accept a second change while the first one waits.
    SingleVoterChanges {
        name: "one-voter-change-at-a-time",
        rule: "The voters change one at a time, and through the log.",
        subscription: Raft,
        suspended_by: [LostMetadata],
    }
}

#[derive(Default)]
pub struct SingleVoterChanges {
    last_changes: SortedMap<LeaderEpoch, Offset>,
    /// The voters of each change, by the end of its batch.
    written: Vec<(OffsetAndEpoch, Box<[ReplicaKey]>)>,
}

impl RaftCheck for SingleVoterChanges {
    fn violation(
        &mut self,
        event: RaftReplicaEvent<'_>,
        cx: &mut CheckContext<'_>,
    ) -> Option<Message> {
        let replica = event.replica;
        match event.kind {
            RaftEvent::VotersChanged { voters, appended_at: Some(offset) } => {
                cx.mark_evaluated_if(replica.leads() && !event.before.voters.is_empty());
                self.written.push((replica.end(), voters.clone()));
                replica.leads().then(|| self.change_violation(event, *offset))?
            }
            RaftEvent::VotersChanged { voters, .. } => {
                let raft = &cx.state.raft;
                let log = replica.end();
                let (end, last) = self.written.iter().rfind(|(end, _)| raft.contains(log, *end))?;
                (voters != last).then(|| {
                    message!("raft-voters-ignored", "does not use the voters in its log at {end}")
                })
            }
            RaftEvent::VoterChangeAcknowledged => {
                let offset = *self.last_changes.get(&replica.epoch)?;
                (replica.high_watermark <= Some(offset)).then(|| {
                    message!(
                        "raft-voters-acknowledged-early",
                        "acknowledges the uncommitted voter change at offset {offset}"
                    )
                })
            }
            _ => None,
        }
    }
}

impl SingleVoterChanges {
    fn change_violation(&mut self, event: RaftReplicaEvent<'_>, offset: Offset) -> Option<Message> {
        let leader = event.replica;
        let voters = &event.replica.voters;
        let old = &event.before.voters;
        let shared = voters.iter().filter(|voter| old.contains(voter)).count();
        if leader.high_watermark <= self.last_changes.insert(leader.epoch, offset) {
            return Some(message!(
                "raft-voter-changes-overlap",
                "changes the voters at offset {offset} before the previous change is committed"
            ));
        }
        (voters.len() + old.len() - 2 * shared > 1).then(|| {
            message!("raft-several-voters-changed", "changes several voters at offset {offset}")
        })
    }
}

/// Whether a replica has just begun an election, and all its voters have pre-vote.
fn stands_after_pre_vote(event: RaftReplicaEvent<'_>, cx: &CheckContext<'_>) -> bool {
    let raft = &cx.state.raft;
    matches!(event.kind, RaftEvent::Transitioned { role: RaftRole::Candidate, .. })
        && event.before.state.is_some()
        && event.replica.config.mechanisms.pre_vote == PreVote::On
        && (raft.voters().into_iter().filter_map(|node| raft.replica(node)))
            .all(|it| it.config.mechanisms.pre_vote == PreVote::On)
}

declare_check! {
    /// With pre-vote, only a voter with the pre-votes of a majority begins an election. So the
    /// epoch stands still while no majority is connected (KIP-996).
    ///
    /// To break it: become a candidate when the pre-vote times out.
    PreVoteMajority {
        name: "pre-vote-majority",
        rule: "With pre-vote, no election begins without a majority.",
        subscription: Raft,
        suspended_by: [LostMetadata],
    }
}

#[derive(Default)]
pub struct PreVoteMajority {
    pre_votes: GrantedVotes,
}

impl RaftCheck for PreVoteMajority {
    fn violation(
        &mut self,
        event: RaftReplicaEvent<'_>,
        cx: &mut CheckContext<'_>,
    ) -> Option<Message> {
        let RaftReplicaEvent { before, replica, kind } = event;
        if let RaftEvent::PreVoteGranted { candidate, epoch } = kind {
            self.pre_votes.insert((*epoch, *candidate, replica.id));
        }
        let stands = stands_after_pre_vote(event, cx);
        cx.mark_evaluated_if(stands);
        let is_premature = stands
            && !cx.state.raft.is_majority(&replica.voters, &|_, it| {
                it.id == replica.id || self.pre_votes.contains(&(before.epoch, replica.id, it.id))
            });
        is_premature.then(|| {
            message!(
                "raft-epoch-without-pre-votes",
                "starts epoch {epoch} without the pre-votes of a majority",
                epoch = replica.epoch
            )
        })
    }
}

declare_check! {
    /// With pre-vote, nobody begins an election if the leader and its fetching followers have
    /// been a majority ever since it asked for pre-votes (StableLeadership, here in every run).
    ///
    /// To break it: let followers grant pre-votes.
    StableLeadership {
        name: "stable-quorum-leader",
        rule: "With pre-vote, a leader stays while a majority fetches from it.",
        subscription: Raft,
        suspended_by: [LostMetadata],
    }
}

#[derive(Default)]
pub struct StableLeadership;

impl RaftCheck for StableLeadership {
    fn violation(
        &mut self,
        event: RaftReplicaEvent<'_>,
        cx: &mut CheckContext<'_>,
    ) -> Option<Message> {
        let before = event.before;
        let stands = stands_after_pre_vote(event, cx);
        cx.mark_evaluated_if(stands && before.epoch > LeaderEpoch(0));
        let is_disruptive = stands
            && cx.state.raft.is_majority(&before.voters, &|_, it| {
                it.appends_since.is_some_and(|since| since < before.state_since)
            });
        is_disruptive.then(|| {
            message!(
                "raft-leader-disrupted",
                "ends epoch {epoch}, whose leader still has a majority",
                epoch = before.epoch
            )
        })
    }
}
