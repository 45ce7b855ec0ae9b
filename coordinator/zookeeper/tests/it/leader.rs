//! Leader tests: discovery, synchronisation, broadcast and loss of the quorum.

use bytes::Bytes;
use insta::assert_snapshot;
use machine::Conn;
use zookeeper::id::{Epoch, ServerId, SessionId, Zxid};
use zookeeper::mechanism::Mechanisms;
use zookeeper::opcode;
use zookeeper::server::session_tracker::first_session_id;
use zookeeper::wire::quorum_packet::{LeaderRequest, QuorumPacket};

use crate::server_harness::{ServerHarness, create, zxid};

/// Server 3 of three, elected as leader.
fn elected() -> ServerHarness {
    let mut server = ServerHarness::new(3, 3, Mechanisms::default());
    server.elect(3, Zxid::ZERO);
    server.text();
    server
}

/// Server 3 of three, established as the leader with followers 2 and 1.
fn established() -> (ServerHarness, Conn, Conn) {
    let mut server = elected();
    let second = join(&mut server, 2);
    let first = join(&mut server, 1);
    server.text();
    (server, second, first)
}

/// Runs a follower's handshake, from FOLLOWERINFO to the NEWLEADER ACK.
fn join(server: &mut ServerHarness, id: u64) -> Conn {
    let conn = server.connect_follower(id, 0);
    server.receive(conn, ack_epoch(Zxid::ZERO));
    ack(server, conn, 1, 0);
    conn
}

fn ack_epoch(last_zxid: Zxid) -> QuorumPacket {
    QuorumPacket::AckEpoch { current_epoch: Some(Epoch(0)), last_zxid }
}

fn ack(server: &mut ServerHarness, conn: Conn, epoch: u32, counter: u32) {
    server.receive(conn, QuorumPacket::Ack { zxid: zxid(epoch, counter) });
}

#[test]
fn from_the_election_to_the_first_client() {
    let mut server = elected();
    server.harness.comment("discovery: 2 completes a quorum, 1 comes later");
    let second = server.connect_follower(2, 4);
    let first = server.connect_follower(1, 0);
    server.receive(first, ack_epoch(Zxid::ZERO));
    server.receive(second, ack_epoch(Zxid::ZERO));
    server.harness.comment("both are synchronised and acknowledge");
    ack(&mut server, second, 5, 0);
    ack(&mut server, first, 5, 0);
    assert_snapshot!(server.text());
}

#[test]
fn a_follower_that_is_ahead_is_rejected() {
    let mut server = elected();
    let second = server.connect_follower(2, 0);
    server.receive(second, ack_epoch(zxid(0, 7)));
    let first = server.connect_follower(1, 0);
    server.receive(first, ack_epoch(Zxid::ZERO));
    assert_snapshot!(server.text());
}

#[test]
fn a_write_is_committed_by_a_quorum() {
    let (server, second, first) = established();
    let mut server = server.with_manual_sync();
    let client = server.connect_client();
    ack(&mut server, second, 1, 1);
    server.harness.comment("two followers are a quorum without the leader's own disk");
    ack(&mut server, first, 1, 1);
    server.request(client, &[(1, create("/a", 0))]);
    server
        .harness
        .comment("the leader's disk and one follower also form a quorum")
        .complete_syncs();
    ack(&mut server, second, 1, 2);
    assert_snapshot!(server.text());
}

#[test]
fn a_session_that_moved_loses_its_old_connection() {
    let (mut server, second, first) = established();
    let client = server.connect_client();
    ack(&mut server, second, 1, 1);
    server.text();
    let session = first_session_id(ServerId(3), 1_600_000_000_000);
    let revalidate = LeaderRequest::Revalidate { session, timeout_ms: 6_000 };
    server.receive(first, QuorumPacket::LeaderRequest(revalidate));
    server.request(client, &[(1, create("/too-late", 0))]);
    ack(&mut server, second, 1, 2);
    assert_snapshot!(server.text());
}

#[test]
fn a_late_follower_receives_missing_and_outstanding_transactions() {
    let mut server = elected();
    let second = join(&mut server, 2);
    let client = server.connect_client();
    ack(&mut server, second, 1, 1);
    let mut server = server.with_manual_sync();
    server.request(client, &[(1, create("/in-progress", 0))]);
    server.text();
    let first = server.connect_follower(1, 0);
    server.receive(first, ack_epoch(Zxid::ZERO));
    server.harness.comment("committed while 1 is being synchronised: 1 also receives the commit");
    ack(&mut server, second, 1, 2);
    server.harness.complete_syncs();
    ack(&mut server, first, 1, 0);
    ack(&mut server, first, 1, 2);
    assert_snapshot!(server.text());
}

#[test]
fn a_leader_without_a_quorum_steps_down_within_a_tick() {
    let (mut server, second, first) = established();
    server.wait(1_000);
    let ping = QuorumPacket::Ping { zxid: zxid(1, 0), touch_table: Some(Vec::new()) };
    server.receive(second, ping.clone());
    server.receive(first, ping);
    server.wait(1_000);
    server.reset(first);
    server.harness.comment("one follower is enough");
    server.wait(2_000);
    server.reset(second);
    server.wait(2_000);
    assert_snapshot!(server.text());
}

#[test]
fn a_pending_sync_is_dropped_when_its_follower_disconnects() {
    let (server, second, first) = established();
    let mut server = server.with_manual_sync();
    server.connect_client();
    let sync = |cxid| {
        let session = SessionId(7);
        let opcode = opcode::SYNC;
        let body = Bytes::new();
        let identities = [].into();
        let request = LeaderRequest::Request { session, cxid, opcode, body, identities };
        QuorumPacket::LeaderRequest(request)
    };
    server.receive(first, sync(1));
    server.reset(first);
    let again = join(&mut server, 1);
    server.text();
    ack(&mut server, second, 1, 1);
    server.harness.complete_syncs();
    let text = server.text();
    assert!(text.contains("commits 0x100000001"), "{text}");
    assert!(!text.contains("sends Sync"), "{text}");
    server.receive(again, sync(2));
    assert!(server.text().contains("sends Sync"));
}
