//! Feeds the observer the activity of a ZooKeeper leader, without Java.

use std::sync::Arc;

use bytes::Bytes;
use history::NodeEvent;
use machine::{Conn, DiskContents, Instant};
use zookeeper::config::QuorumPeerConfig;
use zookeeper::event::QuorumPeerEvent;
use zookeeper::id::{Epoch, SessionId, Zxid};
use zookeeper::release::ZooKeeperRelease;
use zookeeper::txn::{Txn, TxnHeader, TxnLogEntry};
use zookeeper::wire::quorum_packet::QuorumPacket;

use super::*;
use crate::distribution::ExactVersion;

const ZXID: Zxid = Zxid::new(Epoch(1), 1);
const APPLIES: &str = "[w] DEBUG FinalRequestProcessor - Processing request:: sessionid:0x7 \
                       type:delete cxid:0x1 zxid:0x100000001 txntype:2 reqpath:n/a";

struct EmptyDisk;

impl DiskContents for EmptyDisk {
    fn file_len(&self, _: &str) -> Option<u64> {
        None
    }
    fn bytes(&self, _: &str, _: u64, _: usize) -> Option<Bytes> {
        None
    }
    fn is_dir(&self, _: &str) -> bool {
        false
    }
    fn entries(&self, _: &str) -> Vec<String> {
        Vec::new()
    }
}

fn record(txn: Txn) -> Arc<TxnLogEntry> {
    let header = TxnHeader { session: SessionId(7), cxid: 1, zxid: ZXID, time_ms: 0 };
    TxnLogEntry::new(header, txn).into()
}

/// The events after `LeaderEstablished`, and the gaps.
fn observe_leader(activities: &[Activity]) -> (Vec<NodeEvent>, Vec<String>) {
    let properties = [
        ("tickTime", "2000"),
        ("initLimit", "5"),
        ("syncLimit", "2"),
        ("dataDir", "/data"),
        ("server.1", "a:2888:3888"),
        ("server.2", "b:2888:3888"),
    ];
    let properties = properties.map(|(key, value)| (key.to_owned(), value.to_owned()));
    let release = ZooKeeperRelease::DEFAULT;
    let (config, _) =
        QuorumPeerConfig::from_properties(&properties, Some("1"), release, release.mechanisms())
            .expect("the config is valid");
    let cx = &mut Observed {
        node: "zk-1",
        role: &Role::ZooKeeper(config.into()),
        version: ExactVersion::OLDEST,
        now: Instant::ZERO,
        wall_time: machine::WallTime::from_micros(0),
        disk: &EmptyDisk,
        events: &mut Vec::new(),
        gaps: &mut Vec::new(),
    };
    let start = [
        Activity::Started,
        Activity::Accepted { conn: Conn(1), port: 2888 },
        Activity::Logged("[q] INFO Leader - Have quorum of supporters; zxid: 0x100000000".into()),
    ];
    let mut observer = ZooKeeperObserver::default();
    for activity in start.iter().chain(activities).chain([&Activity::Idle]) {
        observer.on_activity(activity, cx);
        if let Activity::Logged(line) = activity {
            observer.on_log_line(&LogLine::parse(line).expect("the line is valid"), cx);
        }
    }
    (cx.events.split_off(1), cx.gaps.clone())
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
