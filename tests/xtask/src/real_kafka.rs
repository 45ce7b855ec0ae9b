//! Starts real Apache Kafka for the differential test in `tests/clients`.
//!
//! The argument is the `[cluster]` section of a scenario. Once the cluster is up, the task prints
//! its addresses as one line of JSON. It then reads node names from stdin, one per line, kills each
//! named node, and exits at EOF.

use std::time::Duration;

use apache::{Distribution, EventKind, LaunchOptions, RealCluster, Sandbox};
use cluster::{Broker, Version};
use scenario::kafka_variant::KafkaVariant;

pub fn main(text: &str) {
    let section = scenario::read_cluster(text, "").expect("the cluster definition is valid");
    let cluster = section.build_cluster(None).expect("no cluster files are needed");
    let kafka_variant = KafkaVariant::of(&cluster).expect("the cluster has brokers");
    let version = Version::exact(kafka_variant.version.real_version);
    let sandbox = Sandbox::new().expect("a temporary directory can be created");
    let jars = Distribution::get(version, &sandbox, &|| {}).expect("Kafka is available from Maven");
    let options = LaunchOptions::default();
    let mut kafka = RealCluster::start(&cluster, jars, sandbox, &options).expect("Kafka starts");

    let names = |has_role: fn(&Broker) -> bool| {
        cluster.kafka_nodes().filter(move |node| has_role(node)).map(|node| node.name.as_str())
    };
    if !kafka_variant.is_kraft {
        // Restart the other brokers so that the first broker becomes the controller.
        names(Broker::is_broker).skip(1).for_each(|name| restart(&mut kafka, name));
    }
    let brokers: Vec<_> = names(Broker::is_broker).map(|name| kafka.client_address(name)).collect();
    let controllers: Vec<_> =
        names(Broker::is_controller).map(|name| kafka.controller_address(name)).collect();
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
    kafka.start_server(name).expect("the broker restarts");
    kafka.await_event(name, |kind| *kind == EventKind::Started).expect("the broker restarts");
}

/// Prints the class path of a release, after downloading it if necessary.
pub fn print_classpath(version: &str) {
    let sandbox = Sandbox::new().expect("a temporary directory can be created");
    let version = version.parse().expect("a version is written as 4.4.0");
    let kafka =
        Distribution::get(version, &sandbox, &|| {}).expect("Kafka is available from Maven");
    println!("{}", kafka.joined_classpath().display());
}
