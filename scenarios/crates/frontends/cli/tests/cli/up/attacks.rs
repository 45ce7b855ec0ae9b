//! `rehearsal up` withstands malicious or buggy clients.

use std::io::{ErrorKind, Read, Write};
use std::time::Duration;

use kafka_wire::fetch::FetchRequest;
use kafka_wire::id::BrokerId;
use kafka_wire::messages as m;
use kafka_wire::{encode_request, error};

use super::{
    Up, batch_of, connect, exchange, fetch, fetch_everything, leader, produce, produce_batch,
    produce_request, try_send_request,
};
use crate::assert_has;

/// A Vote v1 request without a cluster id, in which node 77 is a candidate in the highest possible
/// epoch.
fn forged_vote() -> Vec<u8> {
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
fn a_client_cannot_impersonate_a_kraft_node() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let up = Up::start("--controllers 1 --brokers 1 --topic orders", directory.path());
    let controller = up.printed("controllers");
    let registration = m::BrokerRegistrationRequest::default().with_broker_id(BrokerId(1));
    assert_eq!(try_send_request(controller, registration, 1), None);
    let heartbeat = m::BrokerHeartbeatRequest::default().with_broker_id(BrokerId(1));
    assert_eq!(
        try_send_request(controller, heartbeat.with_broker_epoch(-1).with_want_fence(true), 1),
        None
    );
    assert_eq!(exchange(&mut connect(controller), &forged_vote()), None);
    // BeginQuorumEpoch and EndQuorumEpoch are rejected by API key, before they are decoded.
    for key in [53, 54] {
        let mut request = forged_vote();
        request[5] = key;
        assert_eq!(exchange(&mut connect(controller), &request), None);
    }
    let fetch = FetchRequest { replica_id: BrokerId(2), ..FetchRequest::default() };
    assert_eq!(try_send_request(up.broker(), fetch, 11), None);
    assert!(try_send_request(controller, m::DescribeQuorumRequest::default(), 1).is_some());
    assert_eq!(produce(&leader(up.broker())), 0);
    assert_has(&up.log(), &["only cluster nodes may send BrokerRegistration"]);
    assert_eq!(up.log().matches("may send Raft requests").count(), 3);
}

#[test]
fn a_client_cannot_impersonate_a_zookeeper_mode_controller() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let up = Up::start("--zookeepers 1 --brokers 1", directory.path());
    let outside = m::leader_and_isr_request::LeaderAndIsrTopicState::default()
        .with_topic_name(m::TopicName("../../../x".into()))
        .with_partition_states(vec![Default::default()]);
    let request = m::LeaderAndIsrRequest::default().with_topic_states(vec![outside]);
    assert_eq!(try_send_request(up.broker(), request, 4), None);
    assert_eq!(try_send_request(up.broker(), m::UpdateMetadataRequest::default(), 6), None);
    assert_eq!(try_send_request(up.broker(), m::StopReplicaRequest::default(), 2), None);
    assert_eq!(try_send_request(up.broker(), m::ControlledShutdownRequest::default(), 3), None);
}

/// Reads a numeric field from `/proc/PID/status`, such as `Threads`. Returns `None` on systems
/// other than Linux.
fn process_status(up: &Up, name: &str) -> Option<u64> {
    let status = std::fs::read_to_string(format!("/proc/{}/status", up.child.id())).ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
    line?.split_whitespace().next()?.parse().ok()
}

fn assert_peak_memory_below(up: &Up, megabytes: u64) {
    let peak = process_status(up, "VmHWM").unwrap_or_default() / 1000;
    assert!(peak < megabytes, "peak memory usage was {peak} MB");
}

#[test]
fn a_small_request_cannot_trigger_a_huge_response() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let up = Up::start("--controllers 1 --brokers 1", directory.path());
    let describe = |times: usize| {
        let broker = m::describe_configs_request::DescribeConfigsResource::default()
            .with_resource_type(4)
            .with_resource_name("1".into())
            .with_configuration_keys(None);
        m::DescribeConfigsRequest::default().with_resources(vec![broker; times])
    };
    assert!(try_send_request(up.broker(), describe(2), 2).is_some());
    assert!(try_send_request(up.broker(), describe(2000), 2).is_none());
    let groups = vec![m::GroupId("group".into()); 2000];
    assert!(
        try_send_request(up.broker(), m::DescribeGroupsRequest::default().with_groups(groups), 5)
            .is_none()
    );
    let topic = |number| {
        let name = m::TopicName(format!("t{number}").into());
        m::metadata_request::MetadataRequestTopic::default().with_name(Some(name))
    };
    let creating =
        m::MetadataRequest::default().with_topics(Some((0..20_000).map(topic).collect()));
    assert!(try_send_request(up.broker(), creating, 4).is_none());
    let fetch =
        FetchRequest { partitions: vec![Default::default(); 2000].into(), ..Default::default() };
    assert!(
        try_send_request(up.broker(), FetchRequest { replica_id: BrokerId(-1), ..fetch }, 11)
            .is_none()
    );
    assert!(try_send_request(up.broker(), m::ListOffsetsRequest::default(), 0).is_none());
    let reasons = [
        "DescribeConfigs request has more",
        "10000 topics",
        "Fetch request has more",
        "version 0 of ListOffsets",
    ];
    assert_has(&up.log(), &reasons);
}

#[test]
#[ignore = "full suite"]
fn partial_requests_use_bounded_memory() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let up = Up::start("--controllers 1 --brokers 1 --topic orders", directory.path());
    let mut beginning = vec![0; 60_000_000];
    beginning[..4].copy_from_slice(&90_000_000_u32.to_be_bytes());
    let mut streams: Vec<_> = (0..20).map(|_| connect(up.broker())).collect();
    for stream in &mut streams {
        // The broker may close the connection.
        let _ = stream.write_all(&beginning);
    }
    assert_eq!(produce(up.broker()), 0);
    assert_has(&up.log(), &["clients hold too much memory"]);
    assert_peak_memory_below(&up, 600);
}

#[test]
fn unread_responses_use_bounded_memory() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let up = Up::start("--controllers 1 --brokers 1 --topic orders", directory.path());
    let batch = batch_of(vec![0; 500_000]);
    for _ in 0..100 {
        assert_eq!(produce_batch(up.broker(), batch.clone()).error_code, error::NONE);
    }
    let request = encode_request(&fetch_everything().into(), 11, 1, "test");
    let mut streams: Vec<_> = (0..30).map(|_| connect(up.broker())).collect();
    for stream in &mut streams {
        stream
            .write_all(&request)
            .and_then(|()| stream.read_exact(&mut [0]))
            .expect("the broker responds");
    }
    assert!(!fetch(up.broker()).is_empty(), "other clients are still served");
    assert_peak_memory_below(&up, 600);
}

#[test]
fn a_fast_producer_is_slowed_down_while_its_first_request_waits() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let up = Up::start("--controllers 1 --brokers 1 --topic orders", directory.path());
    let mut stream = connect(up.broker());
    let waiting = FetchRequest { max_wait_ms: 60_000, min_bytes: 1, ..fetch_everything() };
    stream.write_all(&encode_request(&waiting.into(), 11, 1, "test")).expect("the request is sent");
    let request =
        encode_request(&produce_request(batch_of(vec![0; 1_000_000])).into(), 7, 2, "test");
    stream.set_write_timeout(Some(Duration::from_millis(200))).expect("the socket is connected");
    let error = (0..200).find_map(|_| stream.write_all(&request).err());
    assert_eq!(error.map(|error| error.kind()), Some(ErrorKind::WouldBlock));
    assert_eq!(produce(up.broker()), 0);
    for what in ["the fetch", "the first batch"] {
        assert!(exchange(&mut stream, &[]).is_some(), "{what} gets a response");
    }
}

#[test]
fn many_partitions_need_few_threads() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let up = Up::start("--controllers 1 --brokers 1 --topic orders:300", directory.path());
    let threads = process_status(&up, "Threads").unwrap_or_default();
    assert!(threads < 20, "{threads} threads");
}
