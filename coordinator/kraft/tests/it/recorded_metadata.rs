//! Tests against metadata logs recorded from real clusters. The records must decode, and our
//! controller must write the same bytes when it receives the requests that produced them.

use bytes::Bytes;
use kafka_wire::id::{BrokerId, Offset, TopicPartition};
use kafka_wire::messages as m;
use kafka_wire::record_batch::{read_records, split_batches};
use kafka_wire::release::{KafkaRelease, table};
use kraft::controller::replication_control_manager::alter_partition;
use kraft::controller::{QuorumController, QuorumControllerConfig, topic_control};
use kraft::mechanism::Mechanisms;
use kraft::metadata::{MetadataDelta, MetadataImage, MetadataRecord};
use machine::{Duration, Instant, SortedMap};

const LOGS: [(&KafkaRelease, &[u8]); 2] = [
    (table::V3_9, include_bytes!("../recorded/metadata-3.9.0.log")),
    (table::V4_1, include_bytes!("../recorded/metadata-4.1.0.log")),
];

fn record_values(log: &'static [u8]) -> Vec<Bytes> {
    let batches = split_batches(&Bytes::from_static(log)).expect("whole batches").into_iter();
    let batches = batches.filter(|(header, _)| !header.is_control());
    let records = batches.flat_map(|(_, batch)| read_records(&batch).expect("a valid batch"));
    records.filter_map(|(_, record)| record.value).collect()
}

fn decode_all(values: &[Bytes]) -> Vec<MetadataRecord> {
    values.iter().map(|value| MetadataRecord::decode(value).expect("a known record")).collect()
}

fn image_of(values: &[Bytes]) -> MetadataImage {
    let mut image = MetadataImage::default();
    image.load_snapshot(values, &mut MetadataDelta::default()).expect("known records");
    image
}

fn default_config(release: &'static KafkaRelease) -> QuorumControllerConfig {
    QuorumControllerConfig {
        first_migration_state: Default::default(),
        inter_broker_listener: String::new(),
        node_id: BrokerId(1),
        release,
        mechanisms: Mechanisms::of(release),
        cluster_id: String::new(),
        session_timeout: Duration::from_secs(9),
        idle_interval_max: Duration::from_millis(500),
        imbalance_check_interval: None,
        unclean_election_interval: Duration::from_secs(300),
        unclean_leader_election: false,
        min_insync_replicas: 1,
        num_partitions: 1,
        replication_factor: 1,
        replaces_registration: false,
    }
}

#[test]
fn records_round_trip_and_truncated_records_are_invalid() {
    for (release, log) in LOGS {
        let values = record_values(log);
        for (value, record) in values.iter().zip(decode_all(&values)) {
            assert_eq!(record.encode(release == table::V4_1), value, "{record:?}");
            assert!(
                (0..value.len()).all(|end| MetadataRecord::decode(&value.slice(..end)).is_err())
            );
        }
    }
}

#[test]
fn the_log_and_its_snapshot_give_the_state_at_the_end_of_the_recording() {
    for ((_, log), leader) in LOGS.into_iter().zip([1, 3]) {
        let image = image_of(&record_values(log));
        let partition = &image.topics["orders"].partitions[0];
        assert_eq!(partition.isr, [1, 3].map(BrokerId));
        assert_eq!((partition.leader.0, partition.leader_epoch.0), (leader, 1));
        assert_eq!(partition.partition_epoch, 3);
        assert_eq!([1, 2, 3].map(|id| image.is_active(BrokerId(id))), [true, false, true]);
        assert_eq!(image_of(&image.snapshot()), image);
    }
}

#[test]
fn the_controller_writes_the_same_records_as_real_kafka() {
    for (release, log) in LOGS {
        let values = record_values(log);
        let records = decode_all(&values);
        let mut done = 0;
        while done < values.len() {
            let config = default_config(release);
            let image = image_of(&values[..done]);
            let mut controller = QuorumController::activate(config, image, Instant::ZERO);
            send_cause_of(&records[done..], &mut controller);
            let (written, _) = controller.take_batch(Instant::ZERO);
            assert_eq!(decode_all(&written), records[done..][..written.len().max(1)]);
            done += written.len();
        }
    }
}

/// Replays the request that produced the first of these records.
fn send_cause_of(records: &[MetadataRecord], controller: &mut QuorumController) {
    let QuorumController { metadata, cluster_control, .. } = controller;
    let after_partitions =
        records.iter().find(|record| !matches!(record, MetadataRecord::PartitionChange(_)));
    match (&records[0], after_partitions) {
        (MetadataRecord::BeginTransaction(_), _) => {}
        (_, Some(MetadataRecord::BrokerRegistrationChange(change))) => {
            let heartbeat = m::BrokerHeartbeatRequest::default()
                .with_broker_id(change.broker_id)
                .with_broker_epoch(change.broker_epoch.0)
                .with_current_metadata_offset(change.broker_epoch.0)
                .with_want_fence(change.fenced > 0)
                .with_want_shut_down(change.in_controlled_shutdown);
            cluster_control
                .process_heartbeat(metadata, &heartbeat, Offset::ZERO, Instant::ZERO)
                .expect("a registered broker");
        }
        (MetadataRecord::PartitionChange(change), _) => {
            let name = TopicPartition::new("orders", change.partition_id);
            let partition =
                metadata.image().partition(&name).expect("the topic was created").clone();
            let proposal = m::alter_partition_request::PartitionData::default()
                .with_leader_epoch(partition.leader_epoch.0)
                .with_partition_epoch(partition.partition_epoch)
                .with_new_isr(change.isr.iter().flatten().copied().collect());
            alter_partition(metadata, partition.leader, &name, &proposal).expect("a valid ISR");
            let repeated = alter_partition(metadata, partition.leader, &name, &proposal);
            assert_eq!(repeated, Err(kafka_wire::error::INVALID_UPDATE_VERSION.into()));
        }
        (MetadataRecord::Topic(topic), _) => {
            let replicas = records.iter().filter_map(|record| match record {
                MetadataRecord::Partition(partition) => Some(partition.replicas.clone()),
                _ => None,
            });
            let config = SortedMap::from([("min.insync.replicas".to_owned(), "2".to_owned())]);
            topic_control::create_topic(
                metadata,
                "orders",
                topic.topic_id,
                &config,
                replicas.collect(),
            );
        }
        // Registrations and NoOps.
        (other, _) => metadata.write(other.clone()),
    }
}
