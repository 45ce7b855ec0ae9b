//! Reads back a real cluster's data after the run, using the same client as for a simulated
//! cluster.

use std::io;
use std::time::Duration;

use apache::RealCluster;
use cluster::Cluster;
use kafka_client::ClientConfig;
use kafka_client::cluster_contents::ClusterContents;
use kafka_client::event::KafkaClientEvent;

use super::own_tool::OwnTool;

const TIMEOUT: Duration = Duration::from_secs(120);

/// Reads all logs, returning each record as a separate batch. This client bypasses network
/// partitions.
pub fn read_back(
    mut config: ClientConfig,
    cluster: &Cluster,
    real: &RealCluster,
) -> io::Result<ClusterContents> {
    let mut addresses = Vec::new();
    config.bootstrap.clear();
    for broker in &cluster.brokers {
        let address = real.client_address(&broker.name);
        let (host, _) = address.split_once(':').expect("the address has a port");
        addresses.push((host.to_owned(), real.direct_address(&broker.name)));
        config.bootstrap.push(address);
    }

    let mut tool = OwnTool::client(config, &addresses, real.scratch_dir())?;
    tool.wait(TIMEOUT);
    let read = tool.events().find_map(|event| match event {
        KafkaClientEvent::ReadBack(contents) => Some(ClusterContents::clone(&contents)),
        _ => None,
    });

    let mut contents = read.unwrap_or_default();
    apache::clients::split_batches(&mut contents);
    Ok(contents)
}
