//! What a hostile or careless program can do to `rehearsal up` through its ports.

use kafka_wire::messages as m;
use kafka_wire::fetch::FetchRequest;
use kafka_wire::id::BrokerId;

use super::{Up, connect, exchange, leader, produce, try_ask};
use crate::assert_has;

/// Vote in version 1, without a cluster id: node 77 is a candidate in the last possible epoch.
fn vote_of_a_stranger() -> Vec<u8> {
    let header = [0, 52, 0, 1, 0, 0, 0, 1, 0xff, 0xff, 0];
    let voter = [0, 0, 0, 0, 101];
    let topic = b"\x02\x13__cluster_metadata\x02\0\0\0\0";
    let last_epoch = i32::MAX.to_be_bytes();
    let directories = [0; 32];
    let log_end_and_tags = [0; 15];
    let parts: [&[u8]; 7] =
        [&header, &voter, topic, &last_epoch, &[0, 0, 0, 77], &directories, &log_end_and_tags];
    let body = parts.concat();
    [&(body.len() as u32).to_be_bytes()[..], &body].concat()
}

#[test]
fn a_stranger_cannot_speak_for_a_kraft_node() {
    let folder = tempfile::tempdir().expect("a folder");
    let up = Up::start("--controllers 1 --brokers 1 --topic orders", folder.path());
    let controller = up.printed("controllers");
    let registration = m::BrokerRegistrationRequest::default().with_broker_id(BrokerId(1));
    assert_eq!(try_ask(controller, registration, 1), None);
    let heartbeat = m::BrokerHeartbeatRequest::default().with_broker_id(BrokerId(1));
    assert_eq!(try_ask(controller, heartbeat.with_broker_epoch(-1).with_want_fence(true), 1), None);
    assert_eq!(exchange(&mut connect(controller), &vote_of_a_stranger()), None);
    let fetch = FetchRequest { replica_id: BrokerId(2), ..FetchRequest::default() };
    assert_eq!(try_ask(up.broker(), fetch, 11), None);
    assert!(try_ask(controller, m::DescribeQuorumRequest::default(), 1).is_some());
    assert_eq!(produce(&leader(up.broker())), 0);
    assert_has(&up.log(), &["only the nodes of the cluster may send BrokerRegistration"]);
}

#[test]
fn a_stranger_cannot_speak_for_a_controller_with_zookeeper() {
    let folder = tempfile::tempdir().expect("a folder");
    let up = Up::start("--zookeepers 1 --brokers 1", folder.path());
    assert_eq!(try_ask(up.broker(), m::LeaderAndIsrRequest::default(), 4), None);
    assert_eq!(try_ask(up.broker(), m::UpdateMetadataRequest::default(), 6), None);
    assert_eq!(try_ask(up.broker(), m::StopReplicaRequest::default(), 2), None);
    assert_eq!(try_ask(up.broker(), m::ControlledShutdownRequest::default(), 3), None);
}
