//! Unusual options for the generated clients, enabled in half of the seeds.

use std::ops::RangeInclusive;

use cluster::Cluster;
use kafka_client::GroupProtocol;
use machine::{Duration, Rng};
use scenario::client::{
    self, Acks, ClientEntry, ClientWorkload, ConsumerWorkload, KnownServers, ProducerWorkload,
};
use scenario::client_properties::{ClientProperties, ClientProperty};
use scenario::selector::Selector;

use super::stream;
use super::workload::SEGMENT_BYTES_MIN;

/// Randomises client options. `is_generated` says whether the cluster is also generated, in which
/// case its addresses are known.
pub(super) fn vary(clients: &mut [ClientEntry], cluster: &Cluster, is_generated: bool, seed: u64) {
    let rng = &mut stream(seed, "client-options");
    let has_options = rng.random_ratio(1, 2);
    let racks: Vec<_> = cluster
        .brokers
        .iter()
        .filter(|broker| broker.property("replica.selector.class").is_some())
        .filter_map(|broker| broker.rack())
        .collect();

    for client in clients {
        if let ClientWorkload::Consume(consumer) = &mut client.work
            && let Some(rack) = rng.choose(&racks)
        {
            consumer.rack = Some((*rack).to_owned());
            // By design, a consumer keeps fetching from a stale follower for this duration
            // (KIP-392).
            consumer
                .properties
                .set_time(&client::METADATA_MAX_AGE, Duration::from_secs(rng.between(5, 30)));
        }

        // With acks=0, a batch that is larger than a segment is lost without an error.
        if let ClientWorkload::Produce(producer) = &mut client.work
            && producer.acks == Acks::None
        {
            producer.properties.set(client::BATCH_SIZE.name, SEGMENT_BYTES_MIN);
        }

        if !has_options {
            continue;
        }
        if is_generated && rng.random_ratio(1, 8) {
            client.servers = three_servers(client.work.topic().is_some(), cluster, rng);
        }
        match &mut client.work {
            ClientWorkload::Produce(producer) => {
                vary_producer(producer, rng);
                if producer.transactions.is_none() {
                    vary_seconds(&mut producer.properties, &client::MAX_BLOCK, 1..=20, rng);
                }
            }
            ClientWorkload::Consume(consumer) => vary_consumer(consumer, rng),
            ClientWorkload::Write { bytes, .. } if rng.random_ratio(1, 4) => {
                *bytes = rng.between(1, 5_000);
            }
            _ => {}
        }
    }
}

/// Returns `Some` with a probability of 1/6, and `None` otherwise.
fn sometimes<T>(rng: &mut Rng, value: impl FnOnce(&mut Rng) -> T) -> Option<T> {
    if rng.random_ratio(1, 6) { Some(value(rng)) } else { None }
}

/// Picks three servers for a client to connect to. At most two nodes are lost permanently, so at
/// least one of the three remains.
fn three_servers(is_kafka: bool, cluster: &Cluster, rng: &mut Rng) -> KnownServers {
    let mut names: Vec<_> = if is_kafka {
        cluster.brokers.iter().map(|broker| &broker.name).collect()
    } else {
        cluster.zookeepers.iter().map(|server| &server.name).collect()
    };
    rng.shuffle(&mut names);
    names.truncate(3);

    if is_kafka {
        KnownServers::BootstrapServers(addresses(&names, 9092))
    } else if rng.random_ratio(1, 2) {
        KnownServers::ConnectString(addresses(&names, 2181).join(","))
    } else {
        KnownServers::Selected(Selector::nodes(names))
    }
}

fn addresses(hosts: &[impl std::fmt::Display], port: u16) -> Vec<String> {
    hosts.iter().map(|host| format!("{host}:{port}")).collect()
}

fn vary_producer(producer: &mut ProducerWorkload, rng: &mut Rng) {
    // Brokers reject a batch that is larger than a segment.
    let bytes_max = 1_200 / producer.records.max(1);
    let bytes = sometimes(rng, |rng| (rng.between(20, 600) as u32).min(bytes_max));
    producer.bytes = bytes.unwrap_or(producer.bytes);
    vary_number(&mut producer.properties, &client::RETRIES, 1..=10, rng);
    vary_number(&mut producer.properties, &client::RETRY_BACKOFF, 50..=800, rng);
    vary_number(&mut producer.properties, &client::BATCH_SIZE, 100..=2_000, rng);
    vary_number(&mut producer.properties, &client::BUFFER_MEMORY, 60_000..=200_000, rng);
    vary_seconds(&mut producer.properties, &client::METADATA_MAX_AGE, 1..=30, rng);
    if producer.keys.is_none() {
        producer.partition = sometimes(rng, |_| 0);
    }
}

fn vary_consumer(consumer: &mut ConsumerWorkload, rng: &mut Rng) {
    consumer.processing_time = sometimes(rng, |rng| Duration::from_millis(rng.between(1, 3)));
    vary_number(&mut consumer.properties, &client::MAX_POLL_RECORDS, 1..=50, rng);
    if consumer.rack.is_none() {
        vary_seconds(&mut consumer.properties, &client::METADATA_MAX_AGE, 1..=30, rng);
    }
    if consumer.group.is_none() {
        consumer.partitions = sometimes(rng, |_| vec![0]);
        return;
    }

    vary_seconds(&mut consumer.properties, &client::MAX_POLL_INTERVAL, 10..=30, rng);
    if !matches!(consumer.protocol, Some(GroupProtocol::Consumer { .. })) {
        vary_number(&mut consumer.properties, &client::HEARTBEAT_INTERVAL, 300..=2_000, rng);
    }
    if let Some(output) = &mut consumer.output {
        vary_producer(output, rng);
    }
}

/// Sometimes sets a property to a number in `range`, in the property's own unit.
fn vary_number(
    properties: &mut ClientProperties,
    property: &ClientProperty,
    range: RangeInclusive<u64>,
    rng: &mut Rng,
) {
    if let Some(number) = sometimes(rng, |rng| rng.between(*range.start(), *range.end())) {
        properties.set(property.name, number);
    }
}

/// Sometimes sets a property to a whole number of seconds in `range`.
fn vary_seconds(
    properties: &mut ClientProperties,
    property: &ClientProperty,
    range: RangeInclusive<u64>,
    rng: &mut Rng,
) {
    if let Some(seconds) = sometimes(rng, |rng| rng.between(*range.start(), *range.end())) {
        properties.set_time(property, Duration::from_secs(seconds));
    }
}
