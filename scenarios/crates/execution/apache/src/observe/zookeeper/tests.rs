//! Feeds the observer the activity of a ZooKeeper leader, without Java.

use std::sync::Arc;

use history::NodeEvent;
use machine::Conn;
use zookeeper::config::QuorumPeerConfig;
use zookeeper::event::QuorumPeerEvent;
use zookeeper::id::{Epoch, SessionId, Zxid};
use zookeeper::release::ZooKeeperRelease;
use zookeeper::txn::{Txn, TxnHeader, TxnLogEntry};
use zookeeper::wire::quorum_packet::QuorumPacket;

use super::*;
use crate::distribution::OLDEST_VERSION;
use crate::observe::test_node::{TestNode, properties};

const ZXID: Zxid = Zxid::new(Epoch(1), 1);
const APPLIES: &str = "[w] DEBUG FinalRequestProcessor - Processing request:: sessionid:0x7 \
                       type:delete cxid:0x1 zxid:0x100000001 txntype:2 reqpath:n/a";

fn record(txn: Txn) -> Arc<TxnLogEntry> {
    let header = TxnHeader { session: SessionId(7), cxid: 1, zxid: ZXID, time_ms: 0 };
    TxnLogEntry::new(header, txn).into()
}

/// The events after `LeaderEstablished`, and the gaps.
fn observe_leader(activities: &[Activity]) -> (Vec<NodeEvent>, Vec<String>) {
    let properties = properties(
        "tickTime=2000 initLimit=5 syncLimit=2 dataDir=/data server.1=a:2888:3888 \
         server.2=b:2888:3888",
    );
    let release = ZooKeeperRelease::DEFAULT;
    let (config, _) =
        QuorumPeerConfig::from_properties(&properties, Some("1"), release, release.mechanisms())
            .expect("the config is valid");
    let mut leader =
        TestNode::<ZooKeeperObserver>::new(Role::ZooKeeper(config.into()), OLDEST_VERSION);
    let start = [
        Activity::Started,
        Activity::Accepted { conn: Conn(1), port: 2888 },
        Activity::Logged("[q] INFO Leader - Have quorum of supporters; zxid: 0x100000000".into()),
    ];
    let activities = start.iter().chain(activities).chain([&Activity::Idle]);
    (activities.flat_map(|activity| leader.observe(activity)).skip(1).collect(), leader.gaps)
}

#[test]
fn a_premature_commit_is_reported_once_and_without_an_acknowledgement() {
    let record = record(Txn::Delete { path: "/a".into() });
    let sent = |packet: QuorumPacket| Activity::Sent { conn: Conn(1), bytes: packet.encode() };
    let observed = observe_leader(&[
        sent(QuorumPacket::Proposal(record.clone())),
        Activity::Logged(APPLIES.into()),
        sent(QuorumPacket::Commit { zxid: ZXID }),
    ]);
    let expected = [
        QuorumPeerEvent::Proposed(record.clone()),
        QuorumPeerEvent::Committed { zxid: ZXID },
        QuorumPeerEvent::Applied { record, tree_digest: 0, ephemerals_removed: 0 },
    ];
    assert_eq!(observed, (expected.map(NodeEvent::ZooKeeper).to_vec(), Vec::new()));
}

#[test]
fn an_unknown_transaction_or_log_format_is_a_gap() {
    for line in [APPLIES.to_owned(), APPLIES.replace(" zxid:0x", " zxid=")] {
        assert_eq!(observe_leader(&[Activity::Logged(line)]).1.len(), 1);
    }
}

#[test]
fn a_failed_multi_has_the_same_digest_before_and_after_it_is_applied() {
    let digest = |first| {
        database::normalise(record(Txn::Multi(vec![first, Txn::Error { code: -101 }]))).digest
    };
    // After the type has changed, the length of the path reads as the error code.
    assert_eq!(digest(Txn::Delete { path: "/a".into() }), digest(Txn::Error { code: 2 }));
}

#[test]
fn a_vote_from_outside_an_election_does_not_advance_the_round() {
    let election = "[q] INFO FastLeaderElection - New election. My id = 1, proposed zxid=0x0";
    for (voted, next) in [("5", 6), ("ffffffffffffffff", 2)] {
        let vote =
            format!("[r] INFO FastLeaderElection - Notification: n.round:0x{voted}, n.sid:2");
        let lines = [election, &vote, election].map(|line| Activity::Logged(line.into()));
        let (events, _) = observe_leader(&lines);
        let expected = NodeEvent::ZooKeeper(QuorumPeerEvent::LookingForLeader { round: next });
        assert_eq!(events.last(), Some(&expected));
    }
}
