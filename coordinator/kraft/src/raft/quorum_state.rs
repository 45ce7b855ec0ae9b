//! The state of a replica in its epoch, with its timer and its vote (`QuorumState`).
//!
//! ```text
//!              timeout               pre-votes              votes           shutdown,
//! Unattached ──────────► Prospective ─────────► Candidate ───────► Leader ──────────► Resigned
//! Follower   ◄──────────             ◄───────── epoch + 1                 no majority    │
//!          lost, timeout               timeout                                   timeout ▼
//!                                                                     Unattached, epoch + 1
//! ```
//!
//! Without pre-vote (3.9), every timeout causes a transition to Candidate; a candidate that times
//! out backs off first. In any state, a higher epoch causes a transition to Follower, or to
//! Unattached if its leader is unknown. Observers use only those two states. The candidate backoff
//! that still existed in 4.0 is not simulated.
//!
//! As in Kafka, the timer runs on the wall clock: it expires when the clock jumps forward, and
//! stalls after a backward jump.

use std::sync::Arc;

use kafka_wire::id::{BrokerId, LeaderEpoch, Offset, Uuid};
use machine::{Countdowns, Duration, Instant, Tally, Timeout, WallTime, defect, invariant};

use super::batch::OffsetAndEpoch;
use super::config::RaftConfig;
use super::event::{RaftContext, RaftEvent, RaftRole};
use super::io_queue::IoQueue;
use super::leader_state::LeaderState;
use super::metadata_log::MetadataLog;
use super::quorum_state_store::{ElectionState, QUORUM_STATE_FILE};
use super::storage::partition_dir;
use super::voter_set::{ReplicaKey, VoterSet};
use crate::mechanism::PreVote;

/// The base unit of the candidate election backoff.
const ELECTION_BACKOFF_BASE_MS: u64 = 100;

pub enum EpochState {
    Unattached,
    Prospective(EpochElection),
    Candidate(EpochElection),
    Leader(LeaderState),
    Follower(FollowerState),
    /// `acknowledged` holds the addresses that have responded to EndQuorumEpoch.
    Resigned {
        preferred_successors: Vec<ReplicaKey>,
        acknowledged: Vec<Arc<str>>,
    },
}

#[derive(Default)]
pub struct FollowerState {
    pub has_fetched: bool,
    /// The snapshot that is being fetched, and its bytes so far.
    pub fetching_snapshot: Option<(OffsetAndEpoch, Vec<u8>)>,
}

/// The responses to a round of vote or pre-vote requests.
#[derive(Default)]
pub struct EpochElection {
    pub granted: Vec<BrokerId>,
    pub rejected: Vec<BrokerId>,
    /// The number of consecutive elections, including this one.
    retries: u32,
    is_backing_off: bool,
    /// Whether any voter runs a release without pre-vote, in which case the election starts
    /// immediately (KIP-996).
    pub has_voter_without_pre_vote: bool,
}

impl EpochElection {
    pub fn is_won(&self, voters: &VoterSet) -> bool {
        voters.has_majority(|id| self.granted.contains(&id))
    }

    fn may_stand(&self, voters: &VoterSet) -> bool {
        self.is_won(voters) || self.has_voter_without_pre_vote
    }

    pub fn is_lost(&self, voters: &VoterSet) -> bool {
        !voters.has_majority(|id| !self.rejected.contains(&id))
    }

    pub fn needs_response_from(&self, id: BrokerId, voters: &VoterSet) -> bool {
        let has_responded = self.granted.contains(&id) || self.rejected.contains(&id);
        !has_responded && !self.is_backing_off && !self.is_lost(voters)
    }
}

/// A state transition.
pub enum RaftTransition {
    Unattached(LeaderEpoch),
    /// An unattached or prospective replica grants its vote.
    Voted(ReplicaKey),
    Prospective,
    Candidate,
    Leader,
    /// The replica becomes a follower, given the epoch, the leader and its address.
    Follower(LeaderEpoch, BrokerId, Arc<str>),
    Resigned,
}

pub struct QuorumState {
    config: Arc<RaftConfig>,
    local: ReplicaKey,
    election: ElectionState,
    leader_address: Option<Arc<str>>,
    /// The wall-clock deadline of the election, fetch or check-quorum timeout.
    deadline: Instant,
    is_timer_stalled: bool,
    high_watermark: Option<Offset>,
    pub state: EpochState,
}

fn wall_clock(cx: &RaftContext<'_>) -> Instant {
    Instant::from_micros(cx.wall_time().as_micros())
}

impl QuorumState {
    pub fn new(config: Arc<RaftConfig>) -> Self {
        Self {
            local: ReplicaKey { id: config.node_id, directory_id: Uuid::ZERO },
            election: ElectionState::default(),
            leader_address: None,
            deadline: Instant::NEVER,
            is_timer_stalled: false,
            high_watermark: None,
            state: EpochState::Unattached,
            config,
        }
    }

    /// Resumes in the stored epoch. A former leader does not resume leadership: it may have lost
    /// records that followers have, and would then write different records with the same offsets
    /// and epoch.
    pub fn initialize(
        &mut self,
        directory_id: Uuid,
        stored: ElectionState,
        log: &MetadataLog,
        io: &mut IoQueue,
        cx: &mut RaftContext<'_>,
    ) {
        self.local.directory_id = directory_id;
        self.election = stored;
        self.leader_address = stored.leader.and_then(|leader| log.voters().address(leader));
        self.start_election_timer(cx);
        if stored.epoch < log.end().epoch {
            self.enter_epoch(log.end().epoch);
        } else if stored.leader == Some(self.local.id) {
            self.state = self.resigned(log);
            defect!(self.config.mechanisms, RestartsAsLeader => {
                self.state = EpochState::Leader(LeaderState::new(self.local, Offset::ZERO));
            });
        } else if self.leader_address.is_some() {
            self.state = EpochState::Follower(FollowerState::default());
            self.start_timer(self.config.quorum.fetch_timeout, cx);
        } else if stored.leader.is_none()
            && stored.voted.is_some_and(|voted| voted.matches(self.local))
            && self.is_voter(log)
        {
            self.state = EpochState::Candidate(self.new_election());
        }
        self.store(log, io);
        self.report(log, io);
    }

    pub fn local(&self) -> ReplicaKey {
        self.local
    }

    pub fn epoch(&self) -> LeaderEpoch {
        self.election.epoch
    }

    pub fn leader_id(&self) -> Option<BrokerId> {
        self.election.leader
    }

    pub fn leader_address(&self) -> Option<&Arc<str>> {
        self.leader_address.as_ref()
    }

    pub fn high_watermark(&self) -> Option<Offset> {
        self.high_watermark
    }

    /// Advances the high watermark, and returns whether it changed.
    pub fn advance_high_watermark(&mut self, offset: Offset, io: &mut IoQueue) -> bool {
        let is_higher = offset > self.high_watermark.unwrap_or(Offset::ZERO);
        if is_higher {
            self.high_watermark = Some(offset);
            io.emit(RaftEvent::HighWatermarkMoved(offset));
        }
        is_higher
    }

    pub fn role(&self) -> RaftRole {
        match self.state {
            EpochState::Unattached => RaftRole::Unattached,
            EpochState::Prospective(_) => RaftRole::Prospective,
            EpochState::Candidate(_) => RaftRole::Candidate,
            EpochState::Leader(_) => RaftRole::Leader,
            EpochState::Follower(_) => RaftRole::Follower,
            EpochState::Resigned { .. } => RaftRole::Resigned,
        }
    }

    pub fn is_voter(&self, log: &MetadataLog) -> bool {
        self.config.is_controller && log.voters().contains(self.local)
    }

    pub fn has_pre_vote(&self) -> bool {
        self.config.mechanisms.pre_vote == PreVote::On
    }

    pub fn remaining_time(&self, cx: &RaftContext<'_>) -> Duration {
        self.deadline.duration_since(wall_clock(cx).min(self.deadline))
    }

    pub fn list_countdowns(&self, countdowns: &mut Countdowns) {
        let timeout = match self.state {
            EpochState::Leader(_) => Timeout::Majority,
            EpochState::Follower(_) => Timeout::Leader,
            _ => Timeout::Election,
        };
        if let EpochState::Prospective(votes) | EpochState::Candidate(votes) = &self.state {
            countdowns.tally = Some(Tally {
                candidate: self.local.id.0.into(),
                votes: votes.granted.len(),
                is_pre_vote: self.role() == RaftRole::Prospective,
            });
        }
        countdowns.add_on_wall_clock(timeout, WallTime::from_micros(self.deadline.as_micros()));
    }

    /// Emits an event when the timer has more time left than any configured timeout, and again when
    /// the stall ends.
    pub fn report_stalled_timer(&mut self, io: &mut IoQueue, cx: &RaftContext<'_>) {
        let config = &self.config.quorum;
        let remaining = self.remaining_time(cx);
        let longest = config.check_quorum_timeout().max(config.election_timeout.saturating_mul(2));
        let is_stalled = remaining > longest + config.election_backoff_max;
        if std::mem::replace(&mut self.is_timer_stalled, is_stalled) != is_stalled {
            io.emit(RaftEvent::TimerStalled(is_stalled.then_some(remaining)));
        }
    }

    pub fn start_timer(&mut self, timeout: Duration, cx: &RaftContext<'_>) {
        self.deadline = wall_clock(cx) + timeout;
    }

    /// Restarts the timer after a fetch. Kafka's `Timer` never sees time move backwards.
    pub fn extend_timer(&mut self, timeout: Duration, cx: &RaftContext<'_>) {
        self.deadline = self.deadline.max(wall_clock(cx) + timeout);
    }

    fn start_election_timer(&mut self, cx: &mut RaftContext<'_>) {
        let least_ms = self.config.quorum.election_timeout.as_millis().max(1);
        let timeout_ms = least_ms + cx.rng("election timeout").below(least_ms);
        self.start_timer(Duration::from_millis(timeout_ms), cx);
    }

    /// The transition that the timer or the election results now require. A replica that is
    /// shutting down does not start an election.
    pub fn due_transition(
        &mut self,
        log: &MetadataLog,
        is_shutting_down: bool,
        cx: &mut RaftContext<'_>,
    ) -> Option<RaftTransition> {
        if matches!(self.state, EpochState::Leader(_)) {
            return None;
        }
        let voters = log.voters();
        let is_voter = self.is_voter(log);
        let has_pre_vote = self.has_pre_vote();
        let has_expired = !is_shutting_down && self.remaining_time(cx) == Duration::ZERO;
        defect!(self.config.mechanisms, LeadsWithoutVotes if is_voter && has_expired => {
            if matches!(self.state, EpochState::Follower(_)) {
                return Some(RaftTransition::Leader);
            }
        });
        defect!(self.config.mechanisms, NeverRepeatsElection => {
            if matches!(&self.state, EpochState::Candidate(votes) if !votes.is_won(voters)) {
                return None;
            }
        });
        match &mut self.state {
            EpochState::Prospective(votes) if votes.may_stand(voters) => {
                Some(RaftTransition::Candidate)
            }
            EpochState::Prospective(votes) => {
                defect!(self.config.mechanisms, StaysProspective => return None);
                defect!(self.config.mechanisms, StandsWithoutPreVotes if has_expired => {
                    return Some(RaftTransition::Candidate);
                });
                (has_expired || votes.is_lost(voters)).then(|| {
                    match self.election.leader.zip(self.leader_address.clone()) {
                        Some((id, address)) => RaftTransition::Follower(self.epoch(), id, address),
                        None => RaftTransition::Unattached(self.epoch()),
                    }
                })
            }
            EpochState::Candidate(votes) if votes.is_won(voters) => Some(RaftTransition::Leader),
            EpochState::Candidate(votes) if !has_pre_vote && !votes.is_backing_off => {
                if !has_expired && !votes.is_lost(voters) {
                    return None;
                }
                votes.is_backing_off = true;
                let steps = cx.rng("election backoff").below(1 << votes.retries.min(21));
                let backoff = Duration::from_millis(ELECTION_BACKOFF_BASE_MS * steps);
                self.start_timer(backoff.min(self.config.quorum.election_backoff_max), cx);
                self.due_transition(log, is_shutting_down, cx)
            }
            // Even the only voter follows a leader that is removing itself.
            EpochState::Follower { .. } if !has_expired => None,
            _ if is_voter && voters.is_only_voter(self.local) && !is_shutting_down => {
                Some(RaftTransition::Candidate)
            }
            _ if !has_expired => None,
            EpochState::Resigned { .. } if has_pre_vote || !is_voter => {
                Some(RaftTransition::Unattached(self.next_epoch()))
            }
            _ if !is_voter => None,
            _ if has_pre_vote => Some(RaftTransition::Prospective),
            _ => Some(RaftTransition::Candidate),
        }
    }

    pub fn can_grant_vote(&self, candidate: ReplicaKey, is_up_to_date: bool, is_pre: bool) -> bool {
        match &self.state {
            EpochState::Leader(_) => false,
            EpochState::Follower(follower) if follower.has_fetched => {
                defect!(self.config.mechanisms, GrantsPreVotesWhileFetching => return is_pre);
                false
            }
            _ if is_pre => is_up_to_date,
            EpochState::Unattached | EpochState::Prospective(_) => match self.election.voted {
                Some(voted) => {
                    defect!(self.config.mechanisms, GrantsSecondVote if is_up_to_date => {
                        return true;
                    });
                    voted.matches(candidate)
                }
                None => self.election.leader.is_none() && is_up_to_date,
            },
            _ => false,
        }
    }

    pub fn has_voted(&self) -> bool {
        self.election.voted.is_some()
    }

    /// Changes the state, and writes `quorum-state` before the change becomes visible to other
    /// nodes.
    pub fn transition(
        &mut self,
        to: RaftTransition,
        log: &MetadataLog,
        io: &mut IoQueue,
        cx: &mut RaftContext<'_>,
    ) {
        self.assert_legal(&to, log);
        let is_durable = !matches!(to, RaftTransition::Prospective | RaftTransition::Resigned);
        // A candidate that cannot win must not prevent other voters from starting an election, so
        // its higher epoch does not reset their timers.
        let keeps_timer = matches!(to, RaftTransition::Unattached(_))
            && match &self.state {
                EpochState::Unattached | EpochState::Candidate(_) => true,
                EpochState::Prospective(votes) => !votes.is_lost(log.voters()),
                EpochState::Resigned { .. } => self.has_pre_vote(),
                EpochState::Leader(_) | EpochState::Follower(_) => false,
            };
        if !keeps_timer {
            self.start_election_timer(cx);
        }
        match to {
            RaftTransition::Unattached(epoch) => {
                self.enter_epoch(epoch);
                self.state = EpochState::Unattached;
            }
            RaftTransition::Voted(candidate) => self.election.voted = Some(candidate),
            RaftTransition::Prospective => {
                self.state = EpochState::Prospective(self.new_election())
            }
            RaftTransition::Candidate => {
                self.enter_epoch(self.next_epoch());
                self.election.voted = Some(self.local);
                self.state = EpochState::Candidate(self.new_election());
            }
            RaftTransition::Leader => {
                self.election.leader = Some(self.local.id);
                self.election.voted = None;
                let advertised = self.config.advertised_address.as_deref().map(Arc::from);
                self.leader_address = advertised.or(log.voters().address(self.local.id));
                self.state = EpochState::Leader(LeaderState::new(self.local, log.end().offset));
                self.start_timer(self.config.quorum.check_quorum_timeout(), cx);
            }
            RaftTransition::Follower(epoch, leader, address) => {
                self.enter_epoch(epoch);
                if !self.has_pre_vote() {
                    self.election.voted = None;
                }
                self.election.leader = Some(leader);
                self.leader_address = Some(address);
                self.state = EpochState::Follower(FollowerState::default());
                self.start_timer(self.config.quorum.fetch_timeout, cx);
            }
            RaftTransition::Resigned => self.state = self.resigned(log),
        }
        let epoch = self.epoch();
        let log_epoch = log.end().epoch;
        assert!(
            epoch >= log_epoch,
            "epoch {epoch} is older than the log, which has epoch {log_epoch}"
        );
        if is_durable {
            self.store(log, io);
        }
        self.report(log, io);
        // The previous leader may have exposed a higher high watermark than this replica knows.
        if self.role() == RaftRole::Leader {
            self.high_watermark = None;
        }
    }

    /// Asserts the conditions for which Kafka's `transitionTo` methods throw an
    /// `IllegalStateException`.
    fn assert_legal(&self, to: &RaftTransition, log: &MetadataLog) {
        let role = self.role();
        let voters = log.voters();
        let ElectionState { epoch, leader, voted } = self.election;
        match to {
            RaftTransition::Unattached(next) => assert!(
                *next > epoch || (*next == epoch && role == RaftRole::Prospective),
                "{role:?} in epoch {epoch} cannot become unattached in epoch {next}"
            ),
            RaftTransition::Voted(_) => {
                assert!(
                    matches!(role, RaftRole::Unattached | RaftRole::Prospective),
                    "{role:?} cannot grant a vote"
                );
                assert!(voted.is_none(), "a second vote in epoch {epoch}");
                assert!(leader.is_none(), "a vote in epoch {epoch}, which already has a leader");
            }
            RaftTransition::Prospective => {
                assert!(self.is_voter(log), "an observer cannot request pre-votes");
                assert!(
                    matches!(role, RaftRole::Unattached | RaftRole::Follower | RaftRole::Candidate),
                    "{role:?} cannot request pre-votes"
                );
            }
            RaftTransition::Candidate => {
                assert!(self.is_voter(log), "an observer cannot become a candidate");
                assert!(role != RaftRole::Leader, "a leader cannot become a candidate");
                let has_pre_votes = matches!(
                    &self.state,
                    EpochState::Prospective(election) if election.may_stand(voters)
                );
                invariant!(
                    self.config.mechanisms,
                    has_pre_votes || !self.has_pre_vote() || voters.is_only_voter(self.local),
                    "{role:?} cannot become a candidate without a majority of pre-votes"
                );
            }
            RaftTransition::Leader => assert!(
                matches!(&self.state, EpochState::Candidate(votes) if votes.is_won(voters)),
                "{role:?} cannot lead epoch {epoch} without a majority of votes"
            ),
            RaftTransition::Follower(next, id, _) => {
                assert!(*id != self.local.id, "a replica cannot follow itself");
                assert!(*next >= epoch, "the epoch decreases from {epoch} to {next}");
                assert!(
                    *next > epoch || leader.is_none_or(|known| known == *id),
                    "a second leader in epoch {epoch}"
                );
            }
            RaftTransition::Resigned => assert!(role == RaftRole::Leader, "{role:?} cannot resign"),
        }
    }

    fn next_epoch(&self) -> LeaderEpoch {
        LeaderEpoch(self.epoch().0.checked_add(1).expect("a replica halts in the last epoch"))
    }

    fn enter_epoch(&mut self, epoch: LeaderEpoch) {
        if epoch != self.epoch() {
            self.election = ElectionState { epoch, leader: None, voted: None };
            self.leader_address = None;
        }
    }

    fn new_election(&self) -> EpochElection {
        let retries = match &self.state {
            EpochState::Candidate(previous) => previous.retries + 1,
            _ => 1,
        };
        EpochElection { granted: vec![self.local.id], retries, ..EpochElection::default() }
    }

    fn resigned(&self, log: &MetadataLog) -> EpochState {
        let preferred_successors = match &self.state {
            EpochState::Leader(leader) => leader.preferred_successors(log.voters()),
            _ => Vec::new(),
        };
        EpochState::Resigned { preferred_successors, acknowledged: Vec::new() }
    }

    fn store(&self, log: &MetadataLog, io: &mut IoQueue) {
        let mut election = self.election;
        defect!(self.config.mechanisms, ForgetsVote => election.voted = None);
        let static_voters = log.voters_offset().is_none().then(|| log.voters());
        let json = election.to_json(static_voters);
        io.replace(format!("{}/{QUORUM_STATE_FILE}", partition_dir(&self.config)), json.into());
    }

    fn report(&self, log: &MetadataLog, io: &mut IoQueue) {
        let role = self.role();
        let election = Box::new(self.election);
        let is_voter = self.is_voter(log);
        io.emit(RaftEvent::Transitioned { role, election, is_voter });
    }
}
