//! The settings, ids, racks and addresses that `rehearsal up` gives its brokers.

use kafka_wire::messages as m;
use kafka_wire::{Response, error};

use super::{Up, batch_of, produce_batch, send_request};
use crate::{assert_has, rehearsal};

fn metadata(broker: &str) -> m::MetadataResponse {
    let request = m::MetadataRequest::default().with_topics(None);
    let Response::Metadata(metadata) = send_request(broker, request, 1) else {
        panic!("unexpected response type")
    };
    metadata
}

/// Describes each broker by id, host and rack, such as `1 localhost rack-a`.
fn brokers(metadata: &m::MetadataResponse) -> Vec<String> {
    let describe = |broker: &m::metadata_response::MetadataResponseBroker| {
        let rack = broker.rack.as_deref().unwrap_or("-");
        format!("{} {} {rack}", broker.node_id.0, broker.host)
    };
    metadata.brokers.iter().map(describe).collect()
}

#[test]
fn brokers_get_settings_ids_and_racks() {
    for servers in ["--controllers 1", "--zookeepers 1"] {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let options = "--first-broker-id 0 --racks a,b --topic orders --set num.partitions=4 \
                       --set num.network.threads=2";
        let up = Up::start(&format!("{servers} {options}"), directory.path());
        let metadata = metadata(up.broker());
        assert_eq!(brokers(&metadata), ["0 127.0.0.1 a", "1 127.0.0.1 b", "2 127.0.0.1 a"]);
        assert_eq!(metadata.topics[0].partitions.len(), 4);
        assert_has(&up.log(), &["warning: these settings have no effect: num.network.threads\n"]);
    }
}

#[test]
fn invalid_settings_are_rejected_with_a_hint() {
    for (setting, parts) in [
        ("num.partitons=4", ["no broker setting `num.partitons`", "did you mean `num.partitions`"]),
        ("retention.ms=1", ["no broker setting `retention.ms`", "`log.retention.ms`"]),
        ("zookeeper.session.timeout.ms=1", ["no broker setting", "exists in other Kafka versions"]),
        ("listeners=A://:1", ["`up` sets `listeners` itself", "--advertised-host"]),
        ("num.partitions=0", ["num.partitions", "at least 1"]),
    ] {
        let output = rehearsal(&["up", "--set", setting]);
        assert_eq!(output.code, Some(3), "{setting}");
        assert_has(&output.err, &parts);
    }
}

#[test]
fn a_cluster_is_imported_from_files() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let file = directory.path().join("server.properties");
    let lines = "process.roles=broker,controller\nnode.id=101\nbroker.rack=east\nnum.partitions=2\n\
                 listeners=PLAINTEXT://kafka:9092,CONTROLLER://kafka:9093\n\
                 controller.listener.names=CONTROLLER\ncontroller.quorum.voters=101@kafka:9093\n";
    std::fs::write(&file, lines).expect("the file was written");
    let up = Up::start(&format!("--topic orders --cluster {}", file.display()), directory.path());
    let metadata = metadata(up.broker());
    assert_eq!(brokers(&metadata), ["101 127.0.0.1 east"]);
    assert_eq!(metadata.topics[0].partitions.len(), 2);
    assert_has(&up.log(), &["ignoring these keys", "not combined with brokers"]);
}

#[test]
fn each_advertised_host_has_a_listener() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let options = "--controllers 1 --brokers 1 --advertised-host localhost --advertised-host box";
    let up = Up::start(options, directory.path());
    assert_eq!(brokers(&metadata(up.broker())), ["1 localhost -"]);
    let second = up.printed("bootstrap-2").replace("box", "127.0.0.1");
    assert_eq!(brokers(&metadata(&second)), ["1 box -"]);
}

/// On Linux, a connection to 127.0.0.2 succeeds only if the server listens on all interfaces.
#[cfg(target_os = "linux")]
#[test]
fn only_client_ports_are_exposed_to_other_machines() {
    for (options, name, is_open) in [
        ("--controllers 1 --brokers 1", "bootstrap", true),
        ("--controllers 1 --brokers 1", "controllers", false),
        ("--zookeepers 1 --brokers 1", "connect", false),
        ("--zookeepers 1 --brokers 0", "connect", true),
    ] {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let up = Up::start(&format!("{options} --host 0.0.0.0"), directory.path());
        let address = up.printed(name).replace("127.0.0.1", "127.0.0.2");
        let connected = std::net::TcpStream::connect(address);
        assert_eq!(connected.is_ok(), is_open, "{name} with {options}");
    }
}

#[test]
fn produce_responses_include_log_append_time_and_record_errors() {
    let start = |setting: &str, directory: &tempfile::TempDir| {
        let options = format!("--controllers 1 --brokers 1 --topic orders --set {setting}");
        Up::start(&options, directory.path())
    };
    let directories = [(); 2].map(|()| tempfile::tempdir().expect("a temporary directory"));
    let up = start("log.message.timestamp.type=LogAppendTime", &directories[0]);
    assert!(produce_batch(up.broker(), batch_of("value")).log_append_time_ms > 1);
    assert!(!up.log().contains("no effect"));
    let up = start("log.message.timestamp.before.max.ms=1000", &directories[1]);
    let response = produce_batch(up.broker(), batch_of("value"));
    assert_eq!(response.error_code, error::INVALID_TIMESTAMP);
    assert_eq!(
        response.details.expect("the response identifies the invalid record").record_errors.len(),
        1
    );
}
