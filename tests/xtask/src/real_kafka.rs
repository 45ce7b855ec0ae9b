//! Real Apache Kafka for the differential test of `tests/clients`.
//!
//! The argument is the `[cluster]` section of a scenario. When the cluster has started, the program
//! prints its addresses as one line of JSON. It kills each node that a line of the input names, and
//! ends with the input.

use std::time::Duration;

use cluster::Broker;
use launcher::{Distribution, EventKind, KafkaVersion, LaunchOptions, RealCluster, Sandbox};
use scenario::platform::Platform;

pub fn main(text: &str) {
    let section = scenario::read_cluster(text, "").expect("the description is valid");
    let cluster = section.build_cluster(None).expect("it needs no files");
    let platform = Platform::of(&cluster).expect("it has brokers");
    let version = KafkaVersion(platform.version.real_version);
    let sandbox = Sandbox::new().expect("there is a temporary folder");
    let jars = Distribution::get(version, &sandbox, &|| {}).expect("Maven has Kafka");
    let options = LaunchOptions::default();
    let mut kafka = RealCluster::start(&cluster, jars, sandbox, &options).expect("Kafka starts");

    let names = |has_role: fn(&Broker) -> bool| {
        cluster.kafka_nodes().filter(move |node| has_role(node)).map(|node| node.name.as_str())
    };
    if !platform.is_kraft {
        // So that the first broker is the controller.
        names(Broker::is_broker).skip(1).for_each(|name| restart(&mut kafka, name));
    }
    let brokers: Vec<_> = names(Broker::is_broker).map(|it| kafka.client_address(it)).collect();
    let controllers: Vec<_> =
        names(Broker::is_controller).map(|it| kafka.controller_address(it)).collect();
    let ready = serde_json::json!({
        "bootstrap": brokers.join(","),
        "controllers": controllers.join(","),
        "hosts": kafka.scratch_dir().join("hosts"),
    });
    println!("{ready}");
    for name in std::io::stdin().lines() {
        kafka.kill(&name.expect("the input is text"));
    }
}

fn restart(kafka: &mut RealCluster, name: &str) {
    kafka.stop(name);
    loop {
        let event = kafka.next_event(Duration::from_secs(60)).expect("the broker stops");
        if event.source == name && matches!(event.kind, EventKind::Exited { .. }) {
            break;
        }
    }
    kafka.start_server(name).expect("it has started before");
    kafka.await_event(name, |kind| *kind == EventKind::Started).expect("it has started before");
}
