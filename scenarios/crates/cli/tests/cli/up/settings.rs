//! The settings, ids, racks and addresses that `rehearsal up` gives its brokers.

use kafka_wire::messages as m;
use kafka_wire::{Response, error};

use super::{Up, ask, batch_of, produce_batch};
use crate::{assert_has, rehearsal};

fn metadata(broker: &str) -> m::MetadataResponse {
    let request = m::MetadataRequest::default().with_topics(None);
    let Response::Metadata(metadata) = ask(broker, request, 1) else { panic!("another answer") };
    metadata
}

/// As in `1 localhost rack-a`.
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
        let folder = tempfile::tempdir().expect("a folder");
        let options = "--first-broker-id 0 --racks a,b --topic orders --set num.partitions=4 \
                       --set num.network.threads=2";
        let up = Up::start(&format!("{servers} {options}"), folder.path());
        let metadata = metadata(up.broker());
        assert_eq!(brokers(&metadata), ["0 127.0.0.1 a", "1 127.0.0.1 b", "2 127.0.0.1 a"]);
        assert_eq!(metadata.topics[0].partitions.len(), 4);
        assert_has(&up.log(), &["warning: these settings have no effect: num.network.threads\n"]);
    }
}

#[test]
fn wrong_settings_are_refused_with_a_hint() {
    for (setting, parts) in [
        ("num.partitons=4", ["no broker setting `num.partitons`", "did you mean `num.partitions`"]),
        ("retention.ms=1", ["no broker setting `retention.ms`", "`log.retention.ms`"]),
        ("zookeeper.session.timeout.ms=1", ["no broker setting", "other releases have it"]),
        ("listeners=A://:1", ["`up` sets `listeners` itself", "--advertised-host"]),
        ("num.partitions=0", ["num.partitions", "at least 1"]),
    ] {
        let output = rehearsal(&["up", "--set", setting]);
        assert_eq!(output.code, Some(3), "{setting}");
        assert_has(&output.err, &parts);
    }
}

#[test]
fn a_cluster_is_taken_from_its_files() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("server.properties");
    let lines = "process.roles=broker,controller\nnode.id=101\nbroker.rack=east\nnum.partitions=2\n\
                 listeners=PLAINTEXT://kafka:9092,CONTROLLER://kafka:9093\n\
                 controller.listener.names=CONTROLLER\ncontroller.quorum.voters=101@kafka:9093\n";
    std::fs::write(&file, lines).expect("it is written");
    let up = Up::start(&format!("--topic orders --cluster {}", file.display()), folder.path());
    let metadata = metadata(up.broker());
    assert_eq!(brokers(&metadata), ["101 127.0.0.1 east"]);
    assert_eq!(metadata.topics[0].partitions.len(), 2);
    assert_has(&up.log(), &["not of the files", "not combined with brokers"]);
}

#[test]
fn each_advertised_host_has_a_listener() {
    let folder = tempfile::tempdir().expect("a folder");
    let options = "--controllers 1 --brokers 1 --advertised-host localhost --advertised-host box";
    let up = Up::start(options, folder.path());
    assert_eq!(brokers(&metadata(up.broker())), ["1 localhost -"]);
    let second = up.printed("bootstrap-2").replace("box", "127.0.0.1");
    assert_eq!(brokers(&metadata(&second)), ["1 box -"]);
}

/// On Linux, 127.0.0.2 reaches only those who listen on all interfaces.
#[cfg(target_os = "linux")]
#[test]
fn only_the_ports_for_clients_are_opened_to_other_machines() {
    for (options, name, is_open) in [
        ("--controllers 1 --brokers 1", "bootstrap", true),
        ("--controllers 1 --brokers 1", "controllers", false),
        ("--zookeepers 1 --brokers 1", "connect", false),
        ("--zookeepers 1 --brokers 0", "connect", true),
    ] {
        let folder = tempfile::tempdir().expect("a folder");
        let up = Up::start(&format!("{options} --host 0.0.0.0"), folder.path());
        let address = up.printed(name).replace("127.0.0.1", "127.0.0.2");
        let connected = std::net::TcpStream::connect(address);
        assert_eq!(connected.is_ok(), is_open, "{name} with {options}");
    }
}

#[test]
fn responses_have_the_time_of_the_append_and_the_invalid_records() {
    let start = |setting: &str, folder: &tempfile::TempDir| {
        let options = format!("--controllers 1 --brokers 1 --topic orders --set {setting}");
        Up::start(&options, folder.path())
    };
    let folders = [(); 2].map(|()| tempfile::tempdir().expect("a folder"));
    let up = start("log.message.timestamp.type=LogAppendTime", &folders[0]);
    assert!(produce_batch(up.broker(), batch_of("value")).log_append_time_ms > 1);
    assert!(!up.log().contains("no effect"));
    let up = start("log.message.timestamp.before.max.ms=1000", &folders[1]);
    let response = produce_batch(up.broker(), batch_of("value"));
    assert_eq!(response.error_code, error::INVALID_TIMESTAMP);
    assert_eq!(response.details.expect("the record is named").record_errors.len(), 1);
}
