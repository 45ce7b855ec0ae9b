//! Tests `rehearsal ctl`, and restarting `rehearsal up` on data left by a killed or stopped
//! process.

mod attacks;
mod data_safety;
mod security;
mod settings;

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Stdio};

use bytes::Bytes;
use kafka_wire::fetch::{FetchPartition, FetchRequest};
use kafka_wire::id::{BrokerId, LeaderEpoch, Offset};
use kafka_wire::messages as m;
use kafka_wire::messages::StrBytes;
use kafka_wire::produce::{PartitionProduceData, PartitionProduceResponse, ProduceRequest};
use kafka_wire::record_batch::{Record, build_batch};
use kafka_wire::{Request, Response, decode_response, encode_request, error};
use tempfile::NamedTempFile;

use crate::{assert_has, command, rehearsal, run};

/// A `rehearsal up` process that has reported `ready`. It is killed on drop.
pub struct Up {
    child: Child,
    /// The stdout lines, keyed by their first word.
    printed: BTreeMap<String, String>,
    log: NamedTempFile,
}

impl Up {
    pub fn start(options: &str, data: &Path) -> Self {
        Self::start_with_settings(options, &[], data)
    }

    /// Passes each setting with `--set`. Settings may contain spaces.
    fn start_with_settings(options: &str, settings: &[&str], data: &Path) -> Self {
        let log = NamedTempFile::new().expect("a file");
        let mut child = command(&["up"])
            .args(options.split_whitespace())
            .args(settings.iter().flat_map(|setting| ["--set", setting]))
            .arg("--data")
            .arg(data)
            .env("XDG_CACHE_HOME", data)
            .stdout(Stdio::piped())
            .stderr(log.reopen().expect("the file exists"))
            .spawn()
            .expect("the command starts");
        let out = BufReader::new(child.stdout.take().expect("the stream is piped"));
        let mut up = Self { child, printed: BTreeMap::new(), log };
        for line in out.lines() {
            let line = line.expect("the content is UTF-8");
            let Some((name, value)) = line.split_once("  ") else { return up };
            up.printed.insert(name.to_owned(), value.to_owned());
        }
        panic!("`up` exited early: {}", up.log());
    }

    fn printed(&self, name: &str) -> &str {
        self.printed.get(name).unwrap_or_else(|| panic!("no `{name}` in {:?}", self.printed))
    }

    /// The address of the first broker.
    pub fn broker(&self) -> &str {
        self.printed("bootstrap").split(',').next().expect("there is a broker")
    }

    /// The HTTP response for `/metrics` with this suffix.
    fn scrape(&self, suffix: &str) -> String {
        let address = self.printed("metrics").split('/').nth(2).expect("it is a URL");
        let mut stream = connect(address);
        write!(stream, "GET /metrics{suffix} HTTP/1.0\r\n\r\n").expect("the server reads");
        std::io::read_to_string(stream).expect("the server responds")
    }

    /// The stderr output so far.
    fn log(&self) -> String {
        std::fs::read_to_string(self.log.path()).expect("the content is UTF-8")
    }
}

impl Drop for Up {
    fn drop(&mut self) {
        self.child.kill().and_then(|()| self.child.wait()).expect("the process exits");
    }
}

/// Sends a frame and returns the response frame, or `None` if the connection is closed instead.
fn exchange(stream: &mut TcpStream, frame: &[u8]) -> Option<Bytes> {
    stream.write_all(frame).ok()?;
    let mut length = [0; 4];
    stream.read_exact(&mut length).ok()?;
    let mut response = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut response).expect("the response is complete");
    Some(response.into())
}

fn connect(address: &str) -> TcpStream {
    TcpStream::connect(address).expect("the node accepts connections")
}

fn try_send_request(node: &str, request: impl Into<Request>, version: i16) -> Option<Response> {
    let request = request.into();
    let response = exchange(&mut connect(node), &encode_request(&request, version, 1, "test"))?;
    Some(decode_response(response, request.api(), version).expect("the response is valid"))
}

fn send_request(node: &str, request: impl Into<Request>, version: i16) -> Response {
    try_send_request(node, request, version).expect("the node responds")
}

fn orders() -> m::TopicName {
    m::TopicName(StrBytes::from_static_str("orders"))
}

/// The address of the partition's leader. The first broker knows it, because the cluster is ready.
pub fn leader(broker: &str) -> String {
    let request = m::MetadataRequest::default().with_topics(None);
    let Response::Metadata(metadata) = send_request(broker, request, 1) else {
        panic!("unexpected response type")
    };
    let topic = metadata.topics.iter().find(|topic| topic.name == Some(orders()));
    let leader = topic.expect("the topic exists").partitions[0].leader_id;
    let broker = metadata.brokers.iter().find(|broker| broker.node_id == leader);
    let broker = broker.expect("the leader is registered");
    format!("{}:{}", broker.host, broker.port)
}

fn batch_of(value: impl Into<Bytes>) -> Bytes {
    build_batch(&[Record { timestamp: 1, key: None, value: Some(value.into()) }])
}

fn produce_request(records: Bytes) -> ProduceRequest {
    let partition = PartitionProduceData { topic: orders(), records, ..Default::default() };
    let partitions = vec![partition].into();
    ProduceRequest { acks: -1, timeout_ms: 30_000, partitions, ..Default::default() }
}

fn produce_batch(leader: &str, batch: Bytes) -> PartitionProduceResponse {
    let response = send_request(leader, produce_request(batch), 8);
    let Response::Produce(response) = response else { panic!("unexpected response type") };
    response.partitions[0].clone()
}

/// Produces one record with acks=all. Returns its offset.
pub fn produce(leader: &str) -> i64 {
    let partition = produce_batch(leader, batch_of("value"));
    assert_eq!(partition.error_code, error::NONE);
    partition.base_offset.0
}

fn fetch_everything() -> FetchRequest {
    let partition = FetchPartition {
        topic: orders(),
        current_leader_epoch: LeaderEpoch::UNKNOWN,
        fetch_offset: Offset::ZERO,
        max_bytes: i32::MAX,
        ..Default::default()
    };
    FetchRequest {
        replica_id: BrokerId::NONE,
        max_bytes: i32::MAX,
        session_epoch: -1,
        partitions: vec![partition].into(),
        ..Default::default()
    }
}

/// Fetches the partition's record batches from offset 0.
pub fn fetch(leader: &str) -> Bytes {
    let response = send_request(leader, fetch_everything(), 11);
    let Response::Fetch(response) = response else { panic!("unexpected response type") };
    response.partitions[0].records.clone()
}

#[test]
#[ignore = "full suite"]
fn zookeeper_mode_keeps_all_records_after_any_signal() {
    assert_records_survive("--zookeepers", "--controllers");
}

#[test]
fn kraft_mode_keeps_all_records_after_any_signal() {
    assert_records_survive("--controllers", "--zookeepers");
}

fn assert_records_survive(servers: &str, other_servers: &str) {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let data = directory.path().display().to_string();
    for (round, signal) in (0..).zip(["-KILL", "-INT", "-KILL", "-KILL", "-TERM", "-KILL"]) {
        let mut up = Up::start(&format!("{servers} 1 --topic orders"), directory.path());
        assert_eq!(produce(&leader(up.broker())), round, "all earlier records survived");
        let id = up.child.id().to_string();
        let sent = crate::kill().args([signal, &id]).status().expect("a shell is installed");
        assert!(sent.success());
        up.child.wait().expect("the process exits");
    }
    let output = run(&mut command(&["up", other_servers, "1", "--data", &data]));
    assert_has(&output.err, &["contains data from a different cluster"]);
    let output =
        run(&mut command(&["up", servers, "1", "--first-broker-id", "7", "--data", &data]));
    assert_has(&output.err, &["choose --brokers"]);
}

#[test]
fn ctl_finds_the_cluster_and_injects_faults() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let data = directory.path().display().to_string();
    let ctl = |line: &str, code| {
        let output = run(command(&["ctl"]).args(line.split(' ')).env("XDG_CACHE_HOME", &data));
        assert_eq!(output.code, Some(code), "{line}: {}", output.err);
        output.out + &output.err
    };
    let up = Up::start("--zookeepers 1 --topic orders", directory.path());
    assert_eq!(produce(&leader(up.broker())), 0);
    let victim = ctl("kill leader(orders-0)", 0).trim().to_owned();
    assert_has(&up.scrape(&format!("/{victim}")), &["503", "is down"]);
    let metrics = up.scrape("");
    assert_has(&metrics, &["kafka_server_kafkaserver_brokerstate{", "} 3\n", "# EOF"]);
    assert!(!metrics.contains(&victim), "{metrics}");
    assert_has(&ctl("wait", 1), &[&victim, "is down"]);
    assert_has(&ctl(&format!("pause {victim}"), 1), &["is not running"]);
    ctl(&format!("expire-session {victim}"), 0);
    assert_has(&ctl(&format!("expire-session {victim}"), 1), &["no open session"]);
    ctl(&format!("isolate {victim}"), 0);
    assert_has(&ctl("status", 0), &["up, standalone", "down, isolated"]);
    ctl("heal", 0);
    ctl(&format!("restart {victim}"), 0);
    ctl("wait", 0);
    assert_has(&ctl("kill kafka-9", 3), &["unknown node `kafka-9`"]);
    assert_has(&ctl("kill", 3), &["rehearsal ctl kill NODE"]);
    assert_has(&ctl("slow-disk zk-1 soon", 3), &["`soon` is not a duration"]);
    drop(up);
    assert_has(&ctl("status", 3), &["no running cluster found"]);
}

#[test]
fn the_first_init_producer_id_request_succeeds() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let up = Up::start("--controllers 1", directory.path());
    for broker in up.printed("bootstrap").split(',') {
        let response = send_request(
            broker,
            m::InitProducerIdRequest::default().with_transactional_id(None),
            1,
        );
        assert!(
            matches!(response, Response::InitProducerId(body) if body.error_code == error::NONE)
        );
    }
}

#[test]
#[ignore = "full suite"]
fn a_planned_broker_setting_reaches_the_topics_of_a_snapshot() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let up =
        Up::start("--brokers 3 --topic orders:1:2 --set min.insync.replicas=1", directory.path());
    let snapshot = rehearsal(&["snapshot", "--bootstrap-server", up.broker()]).out;
    drop(up);
    let file = directory.path().join("snapshot.yaml").display().to_string();
    std::fs::write(&file, &snapshot).expect("the directory is writable");
    let plan =
        rehearsal(&["plan", "set", &file, "--config", "min.insync.replicas=2", "--no-failures"]);
    assert_eq!(plan.code, Some(1), "{snapshot}{}{}", plan.out, plan.err);
    assert_has(&plan.out, &["orders"]);
}
