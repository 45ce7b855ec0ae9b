//! Follower tests: discovery, synchronisation, broadcast and loss of the leader.

use insta::assert_snapshot;
use machine::{CloseReason, Conn};
use zookeeper::data_tree::DataTree;
use zookeeper::id::{Epoch, ServerId, SessionId, Zxid};
use zookeeper::mechanism::{DatabaseRetention, Mechanisms, Synchronisation};
use zookeeper::release::table;
use zookeeper::server::session_tracker::first_session_id;
use zookeeper::txn::{Acl, Txn, TxnHeader, TxnLogEntry};
use zookeeper::wire::quorum_packet::{PROTOCOL_VERSION, QuorumPacket};

use crate::server_harness::{ServerHarness, zxid};

/// Server 1 of three, which has elected server 3 and is connected to it.
fn following(mechanisms: Mechanisms) -> (ServerHarness, Conn) {
    let mut server = ServerHarness::new(1, 3, mechanisms);
    server.elect(3, Zxid::ZERO);
    let leader = server.accept_by_leader();
    server.text();
    (server, leader)
}

fn elect_again(server: &mut ServerHarness, leader: Conn, last_zxid: Zxid) -> Conn {
    server.reset(leader);
    server.elect(3, last_zxid);
    server.accept_by_leader()
}

fn leader_info(server: &mut ServerHarness, leader: Conn, epoch: u32) {
    let epoch = Epoch(epoch);
    let protocol = PROTOCOL_VERSION;
    server.receive(leader, QuorumPacket::LeaderInfo { epoch, protocol });
}

fn create(epoch: u32, counter: u32) -> TxnLogEntry {
    let header =
        TxnHeader { session: SessionId(7), cxid: 1, zxid: zxid(epoch, counter), time_ms: 0 };
    let txn = Txn::Create {
        path: format!("/{epoch}-{counter}").into(),
        data: None,
        acl: Acl::open_acl_unsafe(),
        ephemeral: false.into(),
        parent_cversion: counter.cast_signed(),
    };
    TxnLogEntry::new(header, txn)
}

fn propose(server: &mut ServerHarness, leader: Conn, epoch: u32, counter: u32) {
    server.receive(leader, QuorumPacket::Proposal(create(epoch, counter).into()));
}

fn propose_and_commit(server: &mut ServerHarness, leader: Conn, epoch: u32, counter: u32) {
    propose(server, leader, epoch, counter);
    server.receive(leader, QuorumPacket::Commit { zxid: zxid(epoch, counter) });
}

/// Sends NEWLEADER and UPTODATE.
fn establish(server: &mut ServerHarness, leader: Conn, epoch: u32) {
    server.receive(leader, QuorumPacket::NewLeader { zxid: zxid(epoch, 0) });
    server.receive(leader, QuorumPacket::UpToDate);
}

/// A server that followed epoch 1 up to 0x100000002 and has an uncommitted 0x100000003 in its log.
/// Now server 3 leads epoch 2.
fn with_a_past(mechanisms: Mechanisms) -> (ServerHarness, Conn) {
    let (mut server, leader) = following(mechanisms);
    leader_info(&mut server, leader, 1);
    server.receive(leader, QuorumPacket::Diff { zxid: Zxid::ZERO });
    establish(&mut server, leader, 1);
    propose_and_commit(&mut server, leader, 1, 1);
    propose_and_commit(&mut server, leader, 1, 2);
    propose(&mut server, leader, 1, 3);
    let leader = elect_again(&mut server, leader, zxid(1, 9));
    leader_info(&mut server, leader, 2);
    server.text();
    (server, leader)
}

#[test]
fn from_discovery_to_broadcast() {
    let (mut server, leader) = following(Mechanisms::default());
    leader_info(&mut server, leader, 1);
    server.harness.comment("synchronisation: a committed and an uncommitted transaction");
    server.receive(leader, QuorumPacket::Diff { zxid: zxid(0, 1) });
    propose_and_commit(&mut server, leader, 0, 1);
    propose(&mut server, leader, 1, 1);
    server.receive(leader, QuorumPacket::NewLeader { zxid: zxid(1, 0) });
    server.harness.comment("broadcast begins before UPTODATE");
    server.receive(leader, QuorumPacket::Commit { zxid: zxid(1, 1) });
    propose(&mut server, leader, 1, 2);
    server.receive(leader, QuorumPacket::UpToDate);
    server.receive(leader, QuorumPacket::Commit { zxid: zxid(1, 2) });
    propose_and_commit(&mut server, leader, 1, 3);
    assert_snapshot!(server.text());
}

/// The versions differ in what is on disk before the ACK.
#[test]
fn new_leader_under_each_mechanism() {
    let mechanisms = [
        Synchronisation::SnapAlways,
        Synchronisation::DiffNolog,
        Synchronisation::DiffAsync,
        Synchronisation::DiffSync,
    ];
    let texts = mechanisms.map(|synchronisation| {
        let (mut server, leader) =
            following(Mechanisms { synchronisation, ..Mechanisms::default() });
        leader_info(&mut server, leader, 1);
        server.receive(leader, QuorumPacket::Diff { zxid: zxid(0, 1) });
        propose_and_commit(&mut server, leader, 0, 1);
        propose(&mut server, leader, 1, 1);
        server.text();
        establish(&mut server, leader, 1);
        format!("== {synchronisation:?}\n{}", server.text())
    });
    assert_snapshot!(texts.concat());
}

#[test]
fn transactions_that_the_leader_lacks_are_truncated() {
    let (mut server, leader) = with_a_past(Mechanisms::default());
    server.receive(leader, QuorumPacket::Trunc { zxid: zxid(1, 2) });
    establish(&mut server, leader, 2);
    assert_snapshot!(server.text());
}

#[test]
fn a_truncation_ends_before_the_next_election() {
    let database = DatabaseRetention::RetainedAndFastForwarded;
    let (mut server, leader) = with_a_past(Mechanisms { database, ..Mechanisms::default() });
    server.harness.receive(leader, QuorumPacket::Trunc { zxid: zxid(1, 2) }.encode());
    server.reset(leader);
    assert_snapshot!(server.text());
}

#[test]
fn a_follower_whose_log_ends_before_the_truncation_point_joins_the_next_election() {
    let (mut server, leader) = with_a_past(Mechanisms::default());
    server.receive(leader, QuorumPacket::Trunc { zxid: zxid(1, 9) });
    let text = server.text();
    let (_, after) = text.split_once("its log ends before the truncation point").expect(&text);
    assert!(after.contains("starts a leader election"), "{text}");
}

#[test]
fn a_snapshot_from_the_leader_is_installed() {
    let (mut server, leader) = with_a_past(Mechanisms::default());
    let mut tree = DataTree::new();
    let newest = create(1, 900);
    tree.process_txn(&newest.header, &newest.txn);
    server.receive(leader, QuorumPacket::Snap { zxid: zxid(1, 900) });
    server.receive(leader, QuorumPacket::Snapshot(Box::new(tree)));
    propose_and_commit(&mut server, leader, 1, 901);
    propose(&mut server, leader, 2, 1);
    establish(&mut server, leader, 2);
    assert_snapshot!(server.text());
}

#[test]
fn an_epoch_is_accepted_once() {
    let (mut server, leader) = following(Mechanisms::default());
    leader_info(&mut server, leader, 4);
    let leader = elect_again(&mut server, leader, Zxid::ZERO);
    server.text();
    server.harness.comment("the same epoch again");
    leader_info(&mut server, leader, 4);
    let leader = elect_again(&mut server, leader, Zxid::ZERO);
    server.harness.comment("an older epoch");
    leader_info(&mut server, leader, 3);
    assert_snapshot!(server.text());
}

#[test]
fn pings_list_active_sessions_and_an_unresponsive_leader_times_out() {
    let (mut server, leader) = following(Mechanisms::default());
    leader_info(&mut server, leader, 1);
    server.receive(leader, QuorumPacket::Diff { zxid: Zxid::ZERO });
    establish(&mut server, leader, 1);
    server.text();
    server.connect_client();
    let session = first_session_id(ServerId(1), 1_600_000_000_000);
    let header = TxnHeader { session, cxid: 0, zxid: zxid(1, 1), time_ms: 0 };
    let entry = TxnLogEntry::new(header, Txn::CreateSession { timeout_ms: 6_000 });
    server.receive(leader, QuorumPacket::Proposal(entry.into()));
    server.receive(leader, QuorumPacket::Commit { zxid: zxid(1, 1) });
    server.receive(leader, QuorumPacket::Ping { zxid: zxid(1, 1), touch_table: None });
    server.wait(1_000);
    server.receive(leader, QuorumPacket::Ping { zxid: zxid(1, 1), touch_table: None });
    server.harness.comment("silence");
    server.wait(10_000);
    assert_snapshot!(server.text());
}

/// 3.4 makes five attempts of 10 s, one second apart. Since 3.6, the total limit is 20 s.
#[test]
fn the_timeout_for_an_unreachable_leader_depends_on_the_version() {
    for (release, attempts, ms) in [(table::V3_4_14, 5, 54_000), (table::V3_6_3, 1, 20_000)] {
        let mut server = ServerHarness::new(1, 3, release.mechanisms());
        server.elect(3, Zxid::ZERO);
        server.wait(ms - 1);
        let text = server.text();
        assert_eq!(text.matches("zk3:2888").count(), attempts, "{release}: {text}");
        assert!(!text.contains("gives up its role"), "{release}: {text}");
        server.wait(1);
        assert!(server.text().contains("gives up its role"), "{release}");
    }
}

/// The leader is not listening yet when its follower connects.
#[test]
fn the_retry_delay_for_a_refused_connection_depends_on_the_version() {
    for (release, ms) in [(table::V3_4_14, 1_000), (table::V3_6_3, 100)] {
        let mut server = ServerHarness::new(1, 3, release.mechanisms());
        server.elect(3, Zxid::ZERO);
        for _ in 1..5 {
            let (conn, _) =
                server.harness.connects().last().expect("the follower connects").clone();
            server.text();
            server.harness.closed(conn, CloseReason::Refused);
            server.wait(ms - 1);
            assert!(!server.text().contains("zk3:2888"), "{release}");
            server.wait(1);
            assert!(server.text().contains("zk3:2888"), "{release}");
        }
        let (conn, _) = server.harness.connects().last().expect("the follower connects").clone();
        server.harness.closed(conn, CloseReason::Refused);
        assert!(server.text().contains("gives up its role"), "{release}");
    }
}

#[test]
fn a_slow_disk_does_not_postpone_the_read_timeout() {
    let (mut server, leader) = following(Mechanisms::default());
    leader_info(&mut server, leader, 1);
    server.receive(leader, QuorumPacket::Diff { zxid: Zxid::ZERO });
    establish(&mut server, leader, 1);
    let mut server = server.with_manual_sync();
    propose(&mut server, leader, 1, 1);
    server.wait(9_000);
    server.harness.complete_syncs();
    assert!(!server.text().contains("gives up its role"));
    server.wait(1_000);
    assert!(server.text().contains("gives up its role"), "10 s after the last packet");
}
