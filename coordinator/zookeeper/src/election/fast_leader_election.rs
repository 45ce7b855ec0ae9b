//! The election algorithm (`FastLeaderElection`).
//!
//! ```text
//!   Idle ── look_for_leader ──► Looking ── a quorum agrees ──► Decided
//!                                  ▲                              │
//!                                  └─────── look_for_leader ──────┘
//!
//! While looking:
//!                  a quorum has our vote                 200 ms without a better vote
//!   Collecting ───────────────────────────► Finalising ─────────────────────────────► decided
//!       │ ▲                                     │
//!       │ └──────── a better candidate ─────────┘
//!       └── a quorum follows a leader that itself reports LEADING ──► decided
//! ```
//!
//! With more than three servers, an election may fail. Servers that are not yet in the LOOKING
//! state ignore votes, and votes are not resent for 200 ms. If a better candidate's vote arrives
//! just as the others are about to decide, only some of them follow the old candidate, which then
//! waits for a quorum until `initLimit` expires (ZOOKEEPER-3109). Since 3.6, the system property
//! `zookeeper.leader.maxTimeToWaitForEpoch` can shorten this wait. It is off by default and is not
//! simulated.

use std::collections::VecDeque;

use machine::{Conn, Duration, Input, Instant, ListenError, Peer, SortedMap, Tally, defect};

use super::quorum_cnx_manager::QuorumCnxManager;
use super::votes::{NO_CANDIDATE, ReceivedVotes, Vote};
use crate::config::QuorumPeerConfig;
use crate::event::{Cx, QuorumPeerEvent};
use crate::id::{Epoch, ServerId, Zxid};
use crate::quorum::Voters;
use crate::wire::election_message::{Notification, ServerState};

/// `RECV_CAPACITY`: the number of notifications buffered while the server is not LOOKING. Older
/// notifications are dropped.
const RECV_CAPACITY: usize = 100;

/// `finalizeWait`: how long to wait for a better candidate before deciding. Also the initial
/// notification timeout.
const FINALIZE_WAIT: Duration = Duration::from_millis(200);

/// `maxNotificationInterval`: the maximum wait before votes are resent.
const MAX_NOTIFICATION_INTERVAL: Duration = Duration::from_secs(60);

/// The maximum number of replies to votes from earlier rounds between two timeouts.
const MAX_REPLIES: u32 = 20;

/// A server's leader election component. It lives as long as the process, because followers and
/// leaders also respond to notifications.
#[derive(Debug)]
pub struct FastLeaderElection {
    me: ServerId,
    is_observer: bool,
    checks_leader_in_round: bool,
    address: String,
    voters: Voters,
    cnx_manager: QuorumCnxManager,
    recv_queue: VecDeque<(ServerId, Notification)>,
    phase: ElectionPhase,
    elected: Option<ServerId>,
}

#[derive(Debug)]
enum ElectionPhase {
    Idle,
    Looking(LookForLeader),
    Decided { vote: Vote, round: u64 },
}

impl FastLeaderElection {
    /// Panics if the server is not a member of the ensemble.
    pub fn new(config: &QuorumPeerConfig, voters: &Voters) -> Self {
        let own = config.servers.get(&config.id);
        let own = own.expect("a server of an ensemble has its own server.N line");
        Self {
            me: config.id,
            is_observer: own.is_observer,
            checks_leader_in_round: config.release.checks_leader_in_round,
            address: format!("{}:{}", own.host, own.election_port),
            voters: voters.clone(),
            cnx_manager: QuorumCnxManager::new(config),
            recv_queue: VecDeque::new(),
            phase: ElectionPhase::Idle,
            elected: None,
        }
    }

    /// Opens the election port, which stays open as long as the process runs.
    ///
    /// # Errors
    /// Fails if the port is already in use.
    pub fn open_port(&mut self, cx: &mut Cx) -> Result<(), ListenError> {
        cx.listen("election", &self.address)
    }

    /// Starts a new round in which the server votes for itself, with its last logged zxid and
    /// current epoch. An observer starts without a candidate.
    pub fn look_for_leader(&mut self, last_zxid: Zxid, current_epoch: Epoch, cx: &mut Cx) {
        let own = if self.is_observer {
            Vote { leader: NO_CANDIDATE, zxid: Zxid::ZERO, epoch: Epoch(0) }
        } else {
            Vote { leader: self.me, zxid: last_zxid, epoch: current_epoch }
        };
        let round = self.round().saturating_add(1);
        cx.emit(QuorumPeerEvent::LookingForLeader { round });
        let search = LookForLeader::new(own, round, self.checks_leader_in_round, cx.now());
        self.phase = ElectionPhase::Looking(search);
        self.perform(ElectionAction::SendNotifications, cx);
        self.process_recv_queue(cx);
    }

    /// Takes the election result: this server's id if it leads, or the id of the leader to follow.
    /// Each result is returned only once.
    pub fn take_elected(&mut self) -> Option<ServerId> {
        self.elected.take()
    }

    /// Called when this server's leader is established in `epoch`. The server's vote then carries
    /// this epoch, so that all members send the same vote to joining servers, regardless of when
    /// they themselves joined (ZOOKEEPER-1732). Does nothing while the server is LOOKING.
    pub fn update_election_vote(&mut self, epoch: Epoch) {
        if let ElectionPhase::Decided { vote, .. } = &mut self.phase {
            vote.epoch = epoch;
        }
    }

    /// Whether this connection belongs to the election.
    pub fn owns(&self, conn: Conn) -> bool {
        self.cnx_manager.owns(conn)
    }

    /// Handles election inputs and ignores all others.
    pub fn handle(&mut self, input: &Input, cx: &mut Cx) {
        match input {
            Input::Opened { conn, peer: Peer::Accepted { listener: "election", .. } } => {
                self.cnx_manager.accepted(*conn, cx);
            }
            Input::Opened { conn, peer: Peer::Connected } => self.cnx_manager.opened(*conn, cx),
            Input::Received { conn, bytes } => {
                for (sender, notification) in self.cnx_manager.received(*conn, bytes, cx) {
                    self.receive(sender, notification, cx);
                }
            }
            Input::Drained { conn } => self.cnx_manager.drained(*conn, cx),
            Input::Closed { conn, .. } => self.cnx_manager.closed(*conn, cx),
            Input::Woke => {
                self.cnx_manager.woke(cx);
                if let ElectionPhase::Looking(search) = &mut self.phase {
                    let action = search.check_timeout(cx.now());
                    self.perform(action, cx);
                    self.process_recv_queue(cx);
                }
            }
            _ => {}
        }
    }

    pub fn wake_at(&self) -> Option<Instant> {
        let search = match &self.phase {
            ElectionPhase::Looking(search) => Some(search.deadline),
            ElectionPhase::Idle | ElectionPhase::Decided { .. } => None,
        };
        search.into_iter().chain(self.cnx_manager.wake_at()).min()
    }

    /// The current candidate and its vote count; `None` unless the server is LOOKING.
    pub fn tally(&self) -> Option<Tally> {
        let ElectionPhase::Looking(search) = &self.phase else { return None };
        let votes = search.received_votes.supporters(search.vote, search.round).count();
        Some(Tally { candidate: search.vote.leader.0.cast_signed(), votes, is_pre_vote: false })
    }

    /// The logical clock: the current or last round; 0 before the first election.
    fn round(&self) -> u64 {
        match &self.phase {
            ElectionPhase::Idle => 0,
            ElectionPhase::Looking(search) => search.round,
            ElectionPhase::Decided { round, .. } => *round,
        }
    }

    fn receive(&mut self, sender: ServerId, notification: Notification, cx: &mut Cx) {
        let is_looking = notification.state == ServerState::Looking;
        let is_voter = self.voters.contains(sender);
        let needs_reply = match &mut self.phase {
            ElectionPhase::Idle => false,
            ElectionPhase::Looking(search) if is_voter => {
                is_looking && notification.round < search.round && search.may_reply()
            }
            // A non-voting server gets an immediate reply, regardless of its round.
            ElectionPhase::Looking(_) | ElectionPhase::Decided { .. } => is_looking,
        };
        if needs_reply {
            self.cnx_manager.send(sender, self.notification().encode(), cx);
        }
        if !is_voter {
            return;
        }
        if !matches!(self.phase, ElectionPhase::Decided { .. }) {
            if self.recv_queue.len() == RECV_CAPACITY {
                self.recv_queue.pop_front();
            }
            self.recv_queue.push_back((sender, notification));
            self.process_recv_queue(cx);
        }
    }

    fn process_recv_queue(&mut self, cx: &mut Cx) {
        while let ElectionPhase::Looking(search) = &mut self.phase
            && let Some((sender, notification)) = self.recv_queue.pop_front()
        {
            defect!(cx, AlwaysVotesForItself if sender != self.me => continue);
            defect!(cx, Zookeeper1732 if notification.state != ServerState::Looking => {
                let key = |vote: &Notification| (vote.round, vote.zxid);
                search.received_votes.out_of_election.retain(|_, vote| key(vote) == key(&notification));
            });
            let action = search.process_notification(sender, notification, &self.voters, cx.now());
            self.perform(action, cx);
        }
    }

    fn perform(&mut self, action: ElectionAction, cx: &mut Cx) {
        match action {
            ElectionAction::Nothing => {}
            ElectionAction::Requeue(sender, notification) => {
                self.recv_queue.push_back((sender, notification));
            }
            ElectionAction::SendNotifications => {
                let Notification { leader, zxid, round, peer_epoch, .. } = self.notification();
                let epoch = peer_epoch.unwrap_or_default();
                cx.emit(QuorumPeerEvent::VoteChanged { leader, zxid, epoch, round });
                self.send_notifications(cx);
            }
            ElectionAction::ResendOrReconnect if self.cnx_manager.have_delivered() => {
                self.send_notifications(cx);
            }
            ElectionAction::ResendOrReconnect => self.cnx_manager.connect_all(cx),
            ElectionAction::Decided(vote) => {
                let leader = vote.leader;
                let round = self.round();
                assert!(
                    matches!(self.phase, ElectionPhase::Looking(_)),
                    "a second decision in round {round}"
                );
                assert!(
                    self.voters.contains(leader),
                    "server {leader} is elected, but is not a voter"
                );
                self.recv_queue.clear();
                self.phase = ElectionPhase::Decided { vote, round };
                self.elected = Some(leader);
                cx.emit(QuorumPeerEvent::Elected { leader, round });
            }
        }
    }

    /// Sends the vote to all voters, including this server: its own vote is counted like any other.
    fn send_notifications(&mut self, cx: &mut Cx) {
        let notification = self.notification();
        for voter in self.voters.iter() {
            if voter == self.me {
                self.recv_queue.push_back((voter, notification));
            } else {
                self.cnx_manager.send(voter, notification.encode(), cx);
            }
        }
    }

    fn notification(&self) -> Notification {
        let (state, vote) = match &self.phase {
            ElectionPhase::Idle => {
                let zxid = Zxid::ZERO;
                let epoch = Epoch(0);
                (ServerState::Looking, Vote { leader: self.me, zxid, epoch })
            }
            ElectionPhase::Looking(search) => (ServerState::Looking, search.vote),
            ElectionPhase::Decided { vote, .. } if vote.leader == self.me => {
                (ServerState::Leading, *vote)
            }
            ElectionPhase::Decided { vote, .. } if self.is_observer => {
                (ServerState::Observing, *vote)
            }
            ElectionPhase::Decided { vote, .. } => (ServerState::Following, *vote),
        };
        let Vote { leader, zxid, epoch } = vote;
        Notification { state, leader, zxid, round: self.round(), peer_epoch: Some(epoch) }
    }
}

/// The reaction to a notification or to a timeout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ElectionAction {
    Nothing,
    /// Send the new vote to all voters.
    SendNotifications,
    /// No notification arrived before the timeout: resend the vote, or connect to the missing
    /// servers.
    ResendOrReconnect,
    /// A notification that changes the vote arrived while the vote was being finalised. Process it
    /// again after all notifications received before it.
    Requeue(ServerId, Notification),
    /// The election is over.
    Decided(Vote),
}

/// The state of one election on one server: `FastLeaderElection.lookForLeader` as a state machine.
#[derive(Debug)]
struct LookForLeader {
    initial_vote: Vote,
    vote: Vote,
    /// The logical clock.
    round: u64,
    received_votes: ReceivedVotes,
    checks_leader_in_round: bool,
    phase: SearchPhase,
    notification_timeout: Duration,
    deadline: Instant,
    /// The number of replies to votes from earlier rounds since the last timeout.
    replies: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SearchPhase {
    Collecting,
    Finalising,
}

impl LookForLeader {
    fn new(initial_vote: Vote, round: u64, checks_leader_in_round: bool, now: Instant) -> Self {
        Self {
            initial_vote,
            vote: initial_vote,
            round,
            received_votes: ReceivedVotes::default(),
            checks_leader_in_round,
            phase: SearchPhase::Collecting,
            notification_timeout: FINALIZE_WAIT,
            deadline: now + FINALIZE_WAIT,
            replies: 0,
        }
    }

    /// Limits replies to votes from earlier rounds. A peer that does not count this server's votes
    /// never joins its round, so the two would otherwise reply to each other forever.
    fn may_reply(&mut self) -> bool {
        self.replies += 1;
        self.replies <= MAX_REPLIES
    }

    /// Processes a notification from a voter. Every notification restarts the timeout, even if it
    /// changes nothing.
    fn process_notification(
        &mut self,
        sender: ServerId,
        notification: Notification,
        voters: &Voters,
        now: Instant,
    ) -> ElectionAction {
        let vote = Vote::from(&notification);
        let action = match (self.phase, notification.state) {
            // Only a better candidate matters now; all other notifications are dropped, as in
            // ZooKeeper.
            (SearchPhase::Finalising, _) if self.prefers(vote, voters) => {
                self.phase = SearchPhase::Collecting;
                ElectionAction::Requeue(sender, notification)
            }
            (SearchPhase::Finalising, _) | (_, ServerState::Observing) => ElectionAction::Nothing,
            _ if !voters.contains(notification.leader) => ElectionAction::Nothing,
            (_, ServerState::Looking) => self.process_looking_vote(sender, notification, voters),
            (_, ServerState::Following | ServerState::Leading) => {
                self.process_settled_vote(sender, notification, voters)
            }
        };
        self.deadline = match self.phase {
            SearchPhase::Collecting => now + self.notification_timeout,
            SearchPhase::Finalising => now + FINALIZE_WAIT,
        };
        action
    }

    fn check_timeout(&mut self, now: Instant) -> ElectionAction {
        if now < self.deadline {
            return ElectionAction::Nothing;
        }
        if self.phase == SearchPhase::Finalising {
            assert!(
                self.vote >= self.initial_vote,
                "a server elects a worse candidate than itself"
            );
            return ElectionAction::Decided(self.vote);
        }
        self.replies = 0;
        self.notification_timeout =
            self.notification_timeout.saturating_mul(2).min(MAX_NOTIFICATION_INTERVAL);
        self.deadline = now + self.notification_timeout;
        ElectionAction::ResendOrReconnect
    }

    fn process_looking_vote(
        &mut self,
        sender: ServerId,
        notification: Notification,
        voters: &Voters,
    ) -> ElectionAction {
        let vote = Vote::from(&notification);
        let round = notification.round;
        if round < self.round {
            return ElectionAction::Nothing;
        }
        let is_new_round = round > self.round;
        if is_new_round {
            self.round = round;
            self.received_votes.clear_recv_set();
            self.vote = self.initial_vote;
        }
        let is_better = self.prefers(vote, voters);
        if is_better {
            self.vote = vote;
        }
        self.received_votes.add_vote(sender, notification);
        if self.received_votes.has_quorum(self.vote, self.round, voters) {
            self.phase = SearchPhase::Finalising;
        }
        if is_new_round || is_better {
            ElectionAction::SendNotifications
        } else {
            ElectionAction::Nothing
        }
    }

    /// Whether this vote is better than the current one.
    fn prefers(&self, vote: Vote, voters: &Voters) -> bool {
        voters.may_lead(vote.leader) && vote > self.vote
    }

    /// Processes the vote of a server in the FOLLOWING or LEADING state.
    fn process_settled_vote(
        &mut self,
        sender: ServerId,
        notification: Notification,
        voters: &Voters,
    ) -> ElectionAction {
        let vote = Vote::from(&notification);
        let round = notification.round;
        if round == self.round {
            // The sender took part in this round and has already decided.
            self.received_votes.add_vote(sender, notification);
            let ReceivedVotes { recv_set, out_of_election } = &self.received_votes;
            let votes = if self.checks_leader_in_round { recv_set } else { out_of_election };
            if self.received_votes.has_quorum(vote, round, voters)
                && self.check_leader(votes, &notification)
            {
                return ElectionAction::Decided(vote);
            }
        }
        self.received_votes.add_out_of_election(sender, notification);
        if self.received_votes.has_quorum_out_of_election(&notification, voters)
            && self.check_leader(&self.received_votes.out_of_election, &notification)
        {
            self.round = round;
            return ElectionAction::Decided(vote);
        }
        ElectionAction::Nothing
    }

    /// The leader itself must have declared in `votes` that it is leading. Otherwise a crashed
    /// leader could be followed because others have not noticed the crash. A server never becomes
    /// the leader through votes from another round (`checkLeader`).
    fn check_leader(
        &self,
        votes: &SortedMap<ServerId, Notification>,
        notification: &Notification,
    ) -> bool {
        if notification.leader == self.initial_vote.leader {
            return notification.round == self.round;
        }
        votes.get(&notification.leader).is_some_and(|own| own.state == ServerState::Leading)
    }
}
