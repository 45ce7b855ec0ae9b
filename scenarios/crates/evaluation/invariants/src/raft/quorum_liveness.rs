//! Liveness invariants for the controller quorum, with time limits derived from its configuration.
//! They do not apply to a controller whose timer is stalled because its clock was set back.

use history::raft::RaftReplica;
use kraft::raft::RaftRole;
use locales::message;
use machine::Duration;
use world::NodeId;

use crate::exempt_period::is_too_slow_to_vote;
use crate::invariant::{Invariant, InvariantContext, declare_invariant};

/// The time allowed for fetches that were in flight when a leader lost its majority.
const IN_FLIGHT_FETCH_TIME: Duration = Duration::from_secs(5);
/// The time limits for a commit and for a voter's replication, in election rounds.
const COMMIT_ROUNDS_MAX: u64 = 5;
const CATCH_UP_ROUNDS_MAX: u64 = 2;

fn is_fast(node: NodeId, cx: &InvariantContext<'_>) -> bool {
    cx.world.is_healthy(node) && !is_too_slow_to_vote(node, cx.state)
}

/// The longest time from the loss of a leader to the end of the first election.
fn election_round(replica: &RaftReplica) -> Duration {
    let config = &replica.config.quorum;
    config.fetch_timeout
        + config.request_timeout
        + config.election_timeout.saturating_mul(2)
        + config.election_backoff_max
}

declare_invariant! {
    /// A leader that a majority of the voters cannot reach resigns (KAFKA-15489). Otherwise brokers
    /// on its side of a network partition never look for its successor.
    ///
    /// Example bug: the leader does not implement check-quorum.
    ///
    /// The time limit is twice the check-quorum timeout, plus 5 s for fetches that were in flight.
    IsolatedQuorumLeader {
        id: IsolatedQuorumLeaderResigns,
        rule: "A quorum leader that loses its majority resigns within a time limit.",
        subscription: Ticks,
        exempt_during: [Faulted],
    }
}

#[derive(Default)]
pub struct IsolatedQuorumLeader;

impl Invariant for IsolatedQuorumLeader {
    fn on_tick(&mut self, cx: &mut InvariantContext<'_>) {
        let raft = &cx.state.raft;
        let world = cx.world;
        for (node, leader) in raft.controllers().filter(|(_, replica)| replica.leads()) {
            let has_majority = raft.is_majority(&leader.voters, &|other, _| {
                other == node || (world.is_up(other) && world.can_reach(other, node))
            });
            if has_majority || leader.is_timer_stalled || !world.is_healthy(node) {
                continue;
            }

            let limit = leader.config.quorum.check_quorum_timeout().saturating_mul(2)
                + IN_FLIGHT_FETCH_TIME;
            // The high watermark is part of the key, so every commit starts a new timer.
            let progress = (node.0 as usize, leader.high_watermark.unwrap_or_default().0 as usize);
            if cx.has_exceeded(progress, &format_args!("node {}", leader.id), limit, true) {
                cx.fail(message!(
                    "raft-leader-without-majority",
                    "node {id} still leads after {limit} without a majority",
                    id = leader.id
                ));
            }
        }
    }
}

declare_invariant! {
    /// If the running controllers are healthy, connected and form a majority, they elect a leader
    /// (EventuallyLeaderElected), and the leader commits the records that it appends
    /// (ValuesEventuallyAcked, ReconfigurationNotStuck).
    ///
    /// Example bug: a failed election is never retried.
    ///
    /// The time limit is five election rounds. Controllers that have never had any metadata do not
    /// count, because their configuration may prevent them from forming a quorum.
    QuorumProgress {
        id: QuorumMakesProgress,
        rule: "A connected majority of voters elects a leader and commits within a time limit.",
        subscription: Ticks,
        exempt_during: [Faulted, SlowQuorum, LostMetadata],
    }
}

#[derive(Default)]
pub struct QuorumProgress {
    /// The total number of controller starts as of the last tick.
    starts: u64,
}

impl Invariant for QuorumProgress {
    fn on_tick(&mut self, cx: &mut InvariantContext<'_>) {
        let raft = &cx.state.raft;
        let world = cx.world;
        let running = || raft.controllers().filter(|(node, _)| world.is_up(*node));
        let Some(round) = running().map(|(_, replica)| election_round(replica)).max() else {
            return;
        };
        let leader = raft.leader(world).and_then(|node| raft.replica(node));
        cx.mark_evaluated_if(raft.high_watermark().0 > 0);

        // The high watermark is part of the key, so every commit starts a new timer.
        let progress = (0, raft.high_watermark().0 as usize);
        let starts =
            cx.state.kafka.controllers.iter().map(|controller| controller.incarnation).sum();
        if self.starts != starts {
            self.starts = starts;
            let now = cx.state.now;
            cx.timers().process_restarted(progress, now);
        }
        if leader.is_some_and(|leader| leader.log_end <= raft.high_watermark()) {
            return;
        }

        let can_progress = running().all(|(node, replica)| {
            is_fast(node, cx)
                && replica.state.is_some()
                && replica.log_end.0 > 0
                && running().all(|(peer, _)| node == peer || world.has_healthy_link(node, peer))
        }) && raft.election_blocker(&|node| world.is_up(node)).is_none();
        let limit = round.saturating_mul(COMMIT_ROUNDS_MAX);
        if !can_progress {
            cx.pause(progress, &"the quorum");
        } else if cx.has_exceeded(progress, &"the quorum", limit, true) {
            cx.fail(message!(
                "raft-no-commits",
                "a healthy majority of the voters has committed nothing for {limit}"
            ));
        }
    }
}

declare_invariant! {
    /// A healthy voter that is connected to the leader receives the committed records
    /// (NotStuckInProspective). Once it has the leader's log, it also has the leader's voter set
    /// (KIP-853).
    ///
    /// Example bug: a voter stays in the prospective state after it loses its pre-vote.
    ///
    /// The time limit is two election rounds.
    VoterCatchUp {
        id: VoterCatchesUp,
        rule: "A voter that can reach the leader catches up within a time limit.",
        subscription: Ticks,
        exempt_during: [Faulted, SlowQuorum, LostMetadata],
    }
}

#[derive(Default)]
pub struct VoterCatchUp;

impl Invariant for VoterCatchUp {
    fn on_tick(&mut self, cx: &mut InvariantContext<'_>) {
        let raft = &cx.state.raft;
        let world = cx.world;
        let leader = raft.leader(world).filter(|leader| is_fast(*leader, cx));
        for (node, voter) in raft.controllers() {
            if let Some(leading) = leader.and_then(|leader| raft.replica(leader))
                && voter.state == Some(RaftRole::Follower)
                && voter.config.quorum.voters.is_empty()
                && voter.end() == leading.end()
                && voter.voters != leading.voters
            {
                cx.fail(message!(
                    "raft-voters-differ",
                    "node {id} has the leader's log, but a different voter set",
                    id = voter.id
                ));
                return;
            }

            let lags = (1..raft.high_watermark().0).contains(&voter.log_end.0)
                && voter.state.is_some()
                && raft.voters().contains(&node);
            if !lags {
                continue;
            }

            let can_replicate = !voter.is_timer_stalled
                && is_fast(node, cx)
                && leader.is_some_and(|leader| world.has_healthy_connection(node, leader));
            // The log end offset is part of the key, so any progress starts a new timer.
            let progress = (node.0 as usize, voter.log_end.0 as usize);
            let limit = election_round(voter).saturating_mul(CATCH_UP_ROUNDS_MAX);
            let who = format_args!("node {}", voter.id);
            if !can_replicate {
                cx.pause(progress, &who);
            } else if cx.has_exceeded(progress, &who, limit, true) {
                cx.fail(message!(
                    "raft-follower-stuck",
                    "{who} can reach the leader, but has replicated nothing for {limit}"
                ));
            }
        }
    }
}
