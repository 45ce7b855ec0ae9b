//! Reads a real cluster after the run, with the client that reads a simulated one.

use std::io;
use std::sync::mpsc::{Sender, channel};

use cluster::Cluster;
use kafka_client::cluster_contents::{ClusterContents, FetchedBatch, KeyedRecord, Visibility};
use kafka_client::event::KafkaClientEvent;
use kafka_client::{Client, ClientConfig, KafkaClientView};
use kafka_wire::id::Offset;
use kafka_wire::record_batch::decompress_records;
use launcher::RealCluster;
use live::{LiveCluster, NodeSpec, Options};
use machine::{Context, Input, Instant, Machine};

use super::clients::batch_of;

/// Passes on what a client has read.
struct Reader {
    client: Client,
    contents: Sender<ClusterContents>,
}

impl Machine for Reader {
    type Event = KafkaClientEvent;
    type View = KafkaClientView;

    fn handle(&mut self, input: Input, cx: &mut Context<'_, KafkaClientEvent>) {
        let pass_on = |event| {
            if let KafkaClientEvent::ReadBack(contents) = &event {
                let _ = self.contents.send(ClusterContents::clone(contents));
            }
            event
        };
        cx.with_component("reader", pass_on, |cx| self.client.handle(input, cx));
    }

    fn wake_at(&self) -> Option<Instant> {
        self.client.wake_at()
    }

    fn view(&self) -> KafkaClientView {
        self.client.view()
    }
}

/// Each record of the result is a batch of its own. No cut is in the way of this client.
pub fn read_back(
    mut config: ClientConfig,
    cluster: &Cluster,
    real: &RealCluster,
) -> io::Result<ClusterContents> {
    let mut live = LiveCluster::new(Options::default());
    config.bootstrap.clear();
    for broker in &cluster.brokers {
        let address = real.client_address(&broker.name);
        let (host, _) = address.split_once(':').expect("it has a port");
        let direct = real.direct_address(&broker.name);
        live.map_address(host, direct.port(), direct);
        config.bootstrap.push(address);
    }
    let (sender, received) = channel();
    let spec = NodeSpec::new(&config.id, real.scratch_dir());
    live.start(spec, move |_| Reader {
        client: Client::new(config.clone()),
        contents: sender.clone(),
    })?;
    live.wait_any_exit(std::time::Duration::from_secs(120));
    let mut contents = received.try_recv().unwrap_or_default();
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
