//! Leader election tests with one real server and scripted peers.

use bytes::Bytes;
use insta::assert_snapshot;
use machine::testing::MachineHarness;
use machine::{CloseReason, Conn, Context, Duration, Input, Instant, Machine, Ticket};
use zookeeper::election::FastLeaderElection;
use zookeeper::event::QuorumPeerEvent;
use zookeeper::id::{Epoch, ServerId, Zxid};
use zookeeper::mechanism::Mechanisms;
use zookeeper::quorum::Voters;
use zookeeper::release::{ZooKeeperRelease, table};
use zookeeper::wire::election_message::{InitialMessage, Notification, ServerState};

use crate::server_harness::zxid;
use crate::{config, streams};

/// A server that only takes part in elections. [`Input::Stop`] makes it start a new election, and
/// [`Input::DiskReady`] with ticket n signals that its leader is established in epoch n.
pub struct Elector {
    pub election: FastLeaderElection,
    pub last_zxid: Zxid,
}

impl Elector {
    /// Creates server `me` in an ensemble of `servers` servers, with this last zxid.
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

/// Starts server `me` with `transactions` transactions in epoch 1 (0 for an empty history).
fn server(me: u64, servers: u64, transactions: u32) -> MachineHarness<Elector> {
    let mut server = MachineHarness::new(Elector::new(me, servers, history(transactions)))
        .render_with(streams::renderer());
    server.boot();
    server
}

fn history(transactions: u32) -> Zxid {
    if transactions > 0 { zxid(1, transactions) } else { Zxid::ZERO }
}

/// A vote for `leader`, which has `transactions` transactions in epoch 1.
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
    server.comment("a server with a smaller id accepts the connection, which stays open");
    server.connected(first).receive(first, vote(Looking, 1, 5, 1));
    server.comment("1 has more transactions: two of three vote for it").advance(millis(150));
    server.comment("3 accepts, connects back, and agrees");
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
    server.comment("2 itself reports LEADING, regardless of the zxid in its vote");
    server.receive(second, vote(Leading, 2, 3, 7)).advance(millis(1_000));
    assert_snapshot!(server.take_transcript());
}

#[test]
fn a_leader_must_declare_its_own_leadership() {
    let mut server = server(1, 3, 1);
    let second = connect(&mut server, 2);
    let third = connect(&mut server, 3);
    server.take_transcript();
    server.comment("2 and 3 form a quorum, but 3 does not report LEADING");
    server.receive(second, vote(Following, 3, 1, 4)).receive(third, vote(Following, 3, 1, 4));
    server.comment("now 3 reports LEADING").receive(third, vote(Leading, 3, 1, 4));
    assert_snapshot!(server.take_transcript());
}

/// Servers 1 and 2 of five vote for 5. Returns whether 1 decides on this notification from 5.
fn decides_on(notification: Bytes, release: &'static ZooKeeperRelease) -> bool {
    let mut config = config::server(1, 5, release.mechanisms());
    config.release = release;
    let election = FastLeaderElection::new(&config, &Voters::majority((1..=5).map(ServerId)));
    let mut server = MachineHarness::new(Elector { election, last_zxid: history(1) });
    server.boot();
    let second = connect(&mut server, 2);
    let fifth = connect(&mut server, 5);
    server.receive(second, vote(Looking, 5, 1, 1)).receive(fifth, notification);
    server.machine().election.tally().is_none()
}

#[test]
fn since_3_6_a_leader_of_the_same_round_completes_a_quorum_of_looking_servers() {
    assert!(decides_on(vote(Leading, 5, 1, 1), table::V3_6_3));
    assert!(!decides_on(vote(Leading, 5, 1, 1), table::V3_4_14));
    assert!(!decides_on(vote(Following, 5, 1, 1), table::V3_6_3));
    assert!(!decides_on(vote(Leading, 5, 1, 2), table::V3_6_3));
}

#[test]
fn votes_from_an_earlier_round_do_not_elect_a_leader() {
    let mut server = server(3, 3, 1);
    let first = server.connects()[0].0;
    let second = server.connects()[1].0;
    server.connected(first).connected(second).take_transcript();
    server.comment("this server was their leader in round 4, before it restarted");
    server.receive(first, vote(Following, 3, 1, 4)).receive(second, vote(Following, 3, 1, 4));
    server.comment("they start a new election: now this server may lead");
    server.receive(first, vote(Looking, 1, 1, 5)).receive(first, vote(Looking, 3, 1, 5));
    server.advance(millis(200));
    assert_snapshot!(server.take_transcript());
}

#[test]
fn a_server_joins_a_newer_round_and_replies_to_an_older_one() {
    let mut server = server(1, 3, 3);
    let second = connect(&mut server, 2);
    server.deliver(Input::Stop).take_transcript();
    server.receive(second, vote(Looking, 2, 9, 1));
    server.comment("in a new round, the server chooses between that vote and its own initial vote");
    server.receive(second, vote(Looking, 2, 1, 6));
    assert_snapshot!(server.take_transcript());
}

#[test]
fn votes_with_different_zxids_or_rounds_do_not_form_a_quorum() {
    let mut server = server(1, 5, 1);
    let peers: Vec<Conn> = (2..=5).map(|id| connect(&mut server, id)).collect();
    server.take_transcript();
    server.receive(peers[3], vote(Looking, 5, 4, 3)).receive(peers[0], vote(Looking, 5, 3, 3));
    server.receive(peers[1], vote(Looking, 5, 4, 2)).receive(peers[2], vote(Following, 5, 4, 1));
    server.comment("two of five agree").advance(millis(199));
    server.comment("a third vote completes the quorum").receive(peers[0], vote(Looking, 5, 4, 3));
    server.advance(millis(200));
    assert_snapshot!(server.take_transcript());
}

#[test]
fn a_follower_replies_only_to_looking_servers() {
    let mut server = server(1, 3, 0);
    let second = connect(&mut server, 2);
    server.receive(second, vote(Looking, 2, 0, 1)).advance(millis(250)).take_transcript();
    server.comment("2 was elected and is established in epoch 1; 3 joins late");
    server.deliver(Input::DiskReady { ticket: Ticket(1) });
    let third = connect(&mut server, 3);
    server.receive(third, vote(Looking, 3, 0, 1)).receive(second, vote(Leading, 2, 0, 1));
    assert_snapshot!(server.take_transcript());
}

#[test]
fn the_server_with_the_larger_id_connects() {
    let mut server = server(2, 3, 0);
    server.comment("1 connects during an outgoing attempt to 1, which is retried when it fails");
    let first = connect(&mut server, 1);
    assert!(!server.machine().election.owns(first));
    let call = server.connects()[0].0;
    server.closed(call, CloseReason::Refused);
    let first = server.connects().last().expect("the server reconnects").0;
    server.connected(first);
    server.comment("1 restarts and connects: this server connects back instead");
    connect(&mut server, 1);
    server.comment("3 accepts a connection, reads this server's id, and connects back");
    let third = server.connects()[1].0;
    server.connected(third);
    connect(&mut server, 3);
    server.comment("3 reconnects: the last message is resent");
    connect(&mut server, 3);
    server.comment("an unknown server, and a connection from this server itself");
    connect(&mut server, 9);
    connect(&mut server, 2);
    assert_snapshot!(server.take_transcript());
}

#[test]
fn the_newest_message_is_queued_and_the_last_one_is_resent() {
    let mut server = server(3, 3, 0);
    let second = server.connects()[1].0;
    server.connected(second).comment("a newer vote replaces the one queued for 1");
    server.receive(second, vote(Looking, 2, 5, 1));
    let first = server.connects()[0].0;
    server
        .connected(first)
        .comment("1 disconnects, and is reconnected when there is a new message");
    server.closed(first, CloseReason::Reset).receive(second, vote(Looking, 2, 6, 1));
    server.comment(
        "2 disconnects after a vote was sent; it connects again and this server connects back",
    );
    server.closed(second, CloseReason::Reset);
    connect(&mut server, 2);
    let second = server.connects().last().expect("the server connects back to 2").0;
    server.connected(second);
    assert_snapshot!(server.take_transcript());
}

#[test]
fn the_notification_timeout_doubles_without_replies() {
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
            let wake = server.machine().wake_at().expect("the server is in an election");
            server.advance(wake.duration_since(server.now()));
        }
        called_at.push(server.now());
    }
    let waits = called_at.windows(2).map(|pair| pair[1].duration_since(pair[0]).to_string());
    let waits = waits.collect::<Vec<_>>().join(" ");
    assert_snapshot!(waits, @"0.2s 0.4s 0.8s 1.6s 3.2s 6.4s 12.8s 25.6s 51.2s 60s 60s 60s");
}

#[test]
fn stalled_outgoing_and_incoming_connections_time_out() {
    let mut server = server(1, 2, 0);
    let silent = server.accept("election", "somebody");
    server.advance(Duration::from_secs(6));
    assert!(!server.machine().election.owns(silent));
    assert_snapshot!(server.take_transcript());
}

#[test]
fn malformed_messages_close_the_connection() {
    let mut server = server(1, 2, 0);
    let second = connect(&mut server, 2);
    server.receive(second, vote(Looking, 2, 1, 1)).take_transcript();
    server.receive(second, vec![0x7f; 9]);
    let caller = server.accept("election", "somebody");
    server.receive(caller, vec![0xff; 20]);
    assert_snapshot!(server.take_transcript());
}
