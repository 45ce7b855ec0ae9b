//! `rehearsal up` on the files of an earlier process, which was killed or stopped, and `ctl`.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};

use bytes::Bytes;
use kafka_wire::messages as m;
use kafka_wire::messages::StrBytes;
use kafka_wire::produce::{PartitionProduceData, ProduceRequest};
use kafka_wire::record_batch::{Record, build_batch};
use kafka_wire::{Request, Response, decode_response, encode_request, error};

use crate::{assert_has, command, run};

/// Starts three brokers and waits until they are ready. Returns the address of one of them.
fn start(servers: &str, data: &str) -> (Child, String) {
    let mut child = Command::new(env!("CARGO_BIN_EXE_rehearsal"))
        .args(["up", servers, "1", "--topic", "orders", "--data", data])
        .env("XDG_CACHE_HOME", data)
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .expect("the command starts");
    let out = BufReader::new(child.stdout.take().expect("it is piped"));
    let lines = out.lines().map(|line| line.expect("it is text"));
    let lines: Vec<_> = lines.take_while(|line| line != "ready").collect();
    let bootstrap = lines.last().and_then(|line| line.strip_prefix("bootstrap  "));
    let first = bootstrap.and_then(|all| all.split(',').next()).expect("what clients connect to");
    (child, first.to_owned())
}

fn ask(broker: &str, request: impl Into<Request>, version: i16) -> Response {
    let request = request.into();
    let mut stream = TcpStream::connect(broker).expect("the broker accepts connections");
    let frame = encode_request(&request, version, 1, "test");
    stream.write_all(&frame).expect("the broker reads");
    let mut length = [0; 4];
    stream.read_exact(&mut length).expect("the broker answers");
    let mut response = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut response).expect("the answer is complete");
    decode_response(response.into(), request.api(), version).expect("the answer is valid")
}

fn orders() -> m::TopicName {
    m::TopicName(StrBytes::from_static_str("orders"))
}

/// The address of the partition's leader. The first broker knows it, because the cluster is ready.
fn leader(broker: &str) -> String {
    let request = m::MetadataRequest::default().with_topics(None);
    let Response::Metadata(metadata) = ask(broker, request, 1) else { panic!("another answer") };
    let topic = metadata.topics.iter().find(|topic| topic.name == Some(orders()));
    let leader = topic.expect("the topic exists").partitions[0].leader_id;
    let broker = metadata.brokers.iter().find(|broker| broker.node_id == leader);
    let broker = broker.expect("the leader is registered");
    format!("{}:{}", broker.host, broker.port)
}

/// Produces one record with acks=all. Returns its offset.
fn produce(leader: &str) -> i64 {
    let record = Record { timestamp: 1, key: None, value: Some(Bytes::from_static(b"value")) };
    let partition = PartitionProduceData {
        topic: orders(),
        partition: 0,
        records: build_batch(&[record]),
        ..Default::default()
    };
    let partitions = vec![partition].into();
    let request =
        ProduceRequest { transactional_id: None, acks: -1, timeout_ms: 30_000, partitions };
    let Response::Produce(response) = ask(leader, request, 7) else { panic!("another answer") };
    let partition = &response.partitions[0];
    assert_eq!(partition.error_code, error::NONE);
    partition.base_offset.0
}

#[test]
fn starts_again_with_all_records_after_any_end() {
    assert_records_survive("--zookeepers", "--controllers");
}

#[test]
fn kraft_starts_again_with_all_records_after_any_end() {
    assert_records_survive("--controllers", "--zookeepers");
}

fn assert_records_survive(servers: &str, other_servers: &str) {
    let folder = tempfile::tempdir().expect("a folder");
    let data = folder.path().display().to_string();
    for (round, signal) in (0..).zip(["-KILL", "-INT", "-KILL", "-KILL", "-TERM", "-KILL"]) {
        let (mut child, broker) = start(servers, &data);
        assert_eq!(produce(&leader(&broker)), round, "all records before this one are there");
        let id = child.id().to_string();
        let sent = Command::new("kill").args([signal, &id]).status().expect("kill is there");
        assert!(sent.success());
        child.wait().expect("it ends");
    }
    let output = run(&mut command(&["up", other_servers, "1", "--data", &data]));
    assert_has(&output.err, &["has the files of another cluster"]);
}

#[test]
fn ctl_finds_the_cluster_and_injects_faults() {
    let folder = tempfile::tempdir().expect("a folder");
    let data = folder.path().display().to_string();
    let ctl = |line: &str, code| {
        let output = run(command(&["ctl"]).args(line.split(' ')).env("XDG_CACHE_HOME", &data));
        assert_eq!(output.code, Some(code), "{line}: {}", output.err);
        output.out + &output.err
    };
    let (mut child, broker) = start("--zookeepers", &data);
    assert_eq!(produce(&leader(&broker)), 0);
    let victim = ctl("kill leader(orders-0)", 0).trim().to_owned();
    assert_has(&ctl("wait", 1), &[&victim, "is dead"]);
    assert_has(&ctl(&format!("pause {victim}"), 1), &["is not running"]);
    ctl(&format!("expire-session {victim}"), 0);
    assert_has(&ctl(&format!("expire-session {victim}"), 1), &["no open session"]);
    ctl(&format!("isolate {victim}"), 0);
    assert_has(&ctl("status", 0), &["up, standalone", "down, isolated"]);
    ctl("heal", 0);
    ctl(&format!("restart {victim}"), 0);
    ctl("wait", 0);
    assert_has(&ctl("kill kafka-9", 3), &["`kafka-9` is no node"]);
    assert_has(&ctl("kill", 3), &["rehearsal ctl kill NODE"]);
    assert_has(&ctl("slow-disk zk-1 soon", 3), &["`soon` is not a time"]);
    child.kill().and_then(|()| child.wait()).expect("it ends");
    assert_has(&ctl("status", 3), &["no cluster was found"]);
}
