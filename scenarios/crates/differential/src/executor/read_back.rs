//! Reads back a real cluster's data after the run, using the same client as for a simulated
//! cluster.

use std::io;
use std::time::Duration;

use cluster::Cluster;
use kafka_client::ClientConfig;
use kafka_client::cluster_contents::{ClusterContents, FetchedBatch, KeyedRecord, Visibility};
use kafka_client::event::KafkaClientEvent;
use kafka_wire::id::Offset;
use kafka_wire::record_batch::decompress_records;
use launcher::RealCluster;

use super::clients::batch_of;
use super::own_tool::OwnTool;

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
    tool.wait(Duration::from_secs(120));
    let read = tool.events().find_map(|event| match event {
        KafkaClientEvent::ReadBack(contents) => Some(ClusterContents::clone(&contents)),
        _ => None,
    });
    let mut contents = read.unwrap_or_default();
    for log in contents.logs.values_mut() {
        log.batches = log.batches.iter().flat_map(split).collect();
    }
    Ok(contents)
}

fn split(batch: &FetchedBatch) -> Vec<FetchedBatch> {
    let records = decompress_records(&batch.bytes).unwrap_or_default();
    if batch.visibility == Visibility::Marker || !batch.is_valid || records.is_empty() {
        return vec![batch.clone()];
    }
    let single = |(offset, record): (Offset, _)| {
        let (bytes, crc) = batch_of(record);
        let is_here = |record: &&KeyedRecord| record.offset == offset;
        let keyed_records = batch.keyed_records.iter().filter(is_here).cloned().collect();
        FetchedBatch { base: offset, last: offset, crc, records: 1, bytes, keyed_records, ..*batch }
    };
    records.into_iter().map(single).collect()
}
