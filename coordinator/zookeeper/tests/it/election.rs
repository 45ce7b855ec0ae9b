//! One server looks for a leader; the others are simulated by the test.

use bytes::Bytes;
use insta::assert_snapshot;
use machine::testing::MachineHarness;
use machine::{CloseReason, Conn, Context, Duration, Input, Instant, Machine, Ticket};
use zookeeper::election::FastLeaderElection;
use zookeeper::event::QuorumPeerEvent;
use zookeeper::id::{Epoch, ServerId, Zxid};
use zookeeper::mechanism::Mechanisms;
use zookeeper::quorum::Voters;
use zookeeper::wire::election_message::{InitialMessage, Notification, ServerState};

use crate::server_harness::zxid;
use crate::{config, streams};

/// A server that only takes part in elections. [`Input::Stop`] makes it look for a leader again,
/// and [`Input::DiskReady`] with ticket n says that its leader is established in epoch n.
pub struct Elector {
    pub election: FastLeaderElection,
    pub last_zxid: Zxid,
}

impl Elector {
    /// Server `me` of an ensemble of this size, with this last transaction.
    pub fn new(me: u64, servers: u64, last_zxid: Zxid) -> Self {
        let config = config::server(me, servers, Mechanisms::default());
        let voters = Voters::majority((1..=servers).map(ServerId));
        Self { election: FastLeaderElection::new(&config, &voters), last_zxid }
    }
}

impl Machine for Elector {
    type Event = QuorumPeerEvent;
    type View = ();

    fn handle(&mut self, input: Input, cx: &mut Context<'_, QuorumPeerEvent>) {
        if input == Input::Booted {
            self.election.open_port(cx).expect("the port is free");
        }
        match input {
            Input::Booted | Input::Stop => {
                self.election.look_for_leader(self.last_zxid, self.last_zxid.epoch(), cx);
            }
            Input::DiskReady { ticket } => {
                self.election.update_election_vote(Epoch(ticket.0 as u32));
            }
            other => self.election.handle(&other, cx),
        }
    }

    fn wake_at(&self) -> Option<Instant> {
        self.election.wake_at()
    }

    fn view(&self) {}
}

/// A booted server `me`, with this many transactions of epoch 1 (0: an empty history).
fn server(me: u64, servers: u64, transactions: u32) -> MachineHarness<Elector> {
    let mut server = MachineHarness::new(Elector::new(me, servers, history(transactions)))
        .render_with(streams::renderer());
    server.boot();
    server
}

fn history(transactions: u32) -> Zxid {
    if transactions > 0 { zxid(1, transactions) } else { Zxid::ZERO }
}

/// A vote for `leader`, which has this many transactions of epoch 1.
fn vote(state: ServerState, leader: u64, transactions: u32, round: u64) -> Bytes {
    let leader = ServerId(leader);
    let zxid = history(transactions);
    Notification { state, leader, zxid, round, peer_epoch: Some(zxid.epoch()) }.encode()
}

use ServerState::{Following, Leading, Looking};

fn millis(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

/// Another server connects and sends its id.
fn connect(server: &mut MachineHarness<Elector>, id: u64) -> Conn {
    let conn = server.accept("election", &format!("zk{id}"));
    server.receive(conn, InitialMessage { server: ServerId(id), address: None }.encode());
    conn
}

#[test]
fn three_servers_start() {
    let mut server = server(2, 3, 2);
    let first = server.connects()[0].0;
    server.comment("a smaller server accepts the connection, and it stays");
    server.connected(first).receive(first, vote(Looking, 1, 5, 1));
    server.comment("1 has more transactions: two of three vote for it").advance(millis(150));
    server.comment("3 accepts, connects itself, and agrees");
    let third = server.connects()[1].0;
    server.connected(third);
    let third = connect(&mut server, 3);
    server.receive(third, vote(Looking, 3, 1, 1)).receive(third, vote(Looking, 1, 5, 1));
    server.comment("200 ms without a better candidate").advance(millis(200));
    assert_snapshot!(server.take_transcript());
}

#[test]
fn a_better_candidate_replaces_one_that_has_a_quorum() {
    let mut server = server(2, 3, 2);
    let first = server.connects()[0].0;
    server.connected(first).receive(first, vote(Looking, 2, 2, 1)).take_transcript();
    server.comment("two of three vote for this server").advance(millis(199));
    let third = connect(&mut server, 3);
    server
        .receive(third, vote(Looking, 3, 9, 1))
        .comment("now they vote for 3: decided 200 ms later");
    server.advance(millis(400));
    assert_snapshot!(server.take_transcript());
}

#[test]
fn a_late_server_joins_an_established_ensemble() {
    let mut server = server(3, 3, 9);
    let first = server.connects()[0].0;
    let second = server.connects()[1].0;
    server.connected(first).connected(second).take_transcript();
    server.comment("a follower of 2, elected in round 7, is not enough");
    server.receive(first, vote(Following, 2, 4, 7));
    server.comment("2 says itself that it leads, whatever the zxid in its vote");
    server.receive(second, vote(Leading, 2, 3, 7)).advance(millis(1_000));
    assert_snapshot!(server.take_transcript());
}

#[test]
fn a_leader_must_say_itself_that_it_leads() {
    let mut server = server(1, 3, 1);
    let second = connect(&mut server, 2);
    let third = connect(&mut server, 3);
    server.take_transcript();
    server.comment("2 and 3 are a quorum, but 3 does not say that it leads");
    server.receive(second, vote(Following, 3, 1, 4)).receive(third, vote(Following, 3, 1, 4));
    server.comment("now it does").receive(third, vote(Leading, 3, 1, 4));
    assert_snapshot!(server.take_transcript());
}

#[test]
fn votes_of_an_earlier_round_make_no_leader() {
    let mut server = server(3, 3, 1);
    let first = server.connects()[0].0;
    let second = server.connects()[1].0;
    server.connected(first).connected(second).take_transcript();
    server.comment("this server was their leader in round 4, before it restarted");
    server.receive(first, vote(Following, 3, 1, 4)).receive(second, vote(Following, 3, 1, 4));
    server.comment("they look for a leader again: now it may lead");
    server.receive(first, vote(Looking, 1, 1, 5)).receive(first, vote(Looking, 3, 1, 5));
    server.advance(millis(200));
    assert_snapshot!(server.take_transcript());
}

#[test]
fn a_newer_round_is_joined_and_an_older_one_is_answered() {
    let mut server = server(1, 3, 3);
    let second = connect(&mut server, 2);
    server.deliver(Input::Stop).take_transcript();
    server.receive(second, vote(Looking, 2, 9, 1));
    server.comment("in a new round it chooses between that vote and its own first one");
    server.receive(second, vote(Looking, 2, 1, 6));
    assert_snapshot!(server.take_transcript());
}

#[test]
fn votes_with_other_zxids_or_rounds_are_not_one_quorum() {
    let mut server = server(1, 5, 1);
    let peers: Vec<Conn> = (2..=5).map(|id| connect(&mut server, id)).collect();
    server.take_transcript();
    server.receive(peers[3], vote(Looking, 5, 4, 3)).receive(peers[0], vote(Looking, 5, 3, 3));
    server.receive(peers[1], vote(Looking, 5, 4, 2)).receive(peers[2], vote(Following, 5, 4, 1));
    server.comment("two of five agree").advance(millis(199));
    server.comment("with a third they are a quorum").receive(peers[0], vote(Looking, 5, 4, 3));
    server.advance(millis(200));
    assert_snapshot!(server.take_transcript());
}

#[test]
fn a_follower_answers_only_those_who_look_for_a_leader() {
    let mut server = server(1, 3, 0);
    let second = connect(&mut server, 2);
    server.receive(second, vote(Looking, 2, 0, 1)).advance(millis(250)).take_transcript();
    server.comment("2 was elected, and is established in epoch 1; 3 comes late");
    server.deliver(Input::DiskReady { ticket: Ticket(1) });
    let third = connect(&mut server, 3);
    server.receive(third, vote(Looking, 3, 0, 1)).receive(second, vote(Leading, 2, 0, 1));
    assert_snapshot!(server.take_transcript());
}

#[test]
fn the_larger_server_connects() {
    let mut server = server(2, 3, 0);
    server.comment("1 connects while it is called: it is called again when that call fails");
    let first = connect(&mut server, 1);
    assert!(!server.machine().election.owns(first));
    let call = server.connects()[0].0;
    server.closed(call, CloseReason::Refused);
    let first = server.connects().last().expect("it calls again").0;
    server.connected(first);
    server.comment("1 has restarted and connects: it is called instead");
    connect(&mut server, 1);
    server.comment("3 accepts a call: it learns who called, and connects itself");
    let third = server.connects()[1].0;
    server.connected(third);
    connect(&mut server, 3);
    server.comment("3 connects again: the last message is repeated");
    connect(&mut server, 3);
    server.comment("a stranger, and a connection from this server itself");
    connect(&mut server, 9);
    connect(&mut server, 2);
    assert_snapshot!(server.take_transcript());
}

#[test]
fn the_newest_message_waits_and_the_last_one_is_repeated() {
    let mut server = server(3, 3, 0);
    let second = server.connects()[1].0;
    server.connected(second).comment("a newer vote replaces the one that waits for 1");
    server.receive(second, vote(Looking, 2, 5, 1));
    let first = server.connects()[0].0;
    server.connected(first).comment("1 is lost, and called when there is a new message");
    server.closed(first, CloseReason::Reset).receive(second, vote(Looking, 2, 6, 1));
    server.comment("2 is lost after a vote was sent; it connects and is called back");
    server.closed(second, CloseReason::Reset);
    connect(&mut server, 2);
    let second = server.connects().last().expect("2 is called back").0;
    server.connected(second);
    assert_snapshot!(server.take_transcript());
}

#[test]
fn silence_doubles_the_wait() {
    let mut server = server(1, 2, 0);
    let mut refused = 0;
    let mut called_at = vec![server.now()];
    while called_at.len() < 13 {
        let calls = server.connects().to_vec();
        for (conn, _) in &calls[refused..] {
            server.closed(*conn, CloseReason::Refused);
        }
        refused = calls.len();
        while server.connects().len() == refused {
            let wake = server.machine().wake_at().expect("it looks for a leader");
            server.advance(wake.duration_since(server.now()));
        }
        called_at.push(server.now());
    }
    let waits = called_at.windows(2).map(|pair| pair[1].duration_since(pair[0]).to_string());
    let waits = waits.collect::<Vec<_>>().join(" ");
    assert_snapshot!(waits, @"0.2s 0.4s 0.8s 1.6s 3.2s 6.4s 12.8s 25.6s 51.2s 60s 60s 60s");
}

#[test]
fn an_unanswered_call_and_a_silent_caller_are_given_up() {
    let mut server = server(1, 2, 0);
    let silent = server.accept("election", "somebody");
    server.advance(Duration::from_secs(6));
    assert!(!server.machine().election.owns(silent));
    assert_snapshot!(server.take_transcript());
}

#[test]
fn malformed_messages_end_the_connection() {
    let mut server = server(1, 2, 0);
    let second = connect(&mut server, 2);
    server.receive(second, vote(Looking, 2, 1, 1)).take_transcript();
    server.receive(second, vec![0x7f; 9]);
    let caller = server.accept("election", "somebody");
    server.receive(caller, vec![0xff; 20]);
    assert_snapshot!(server.take_transcript());
}
