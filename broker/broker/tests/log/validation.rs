//! Tests for the leader's validation of client batches. The expected results are the responses of
//! Kafka 4.4.0.

use broker::config::KafkaConfig;
use broker::event::BrokerEvent;
use broker::log::{AppendOrigin, LogAppendInfo, LogError, RejectedRecords};
use broker::mechanism::Mechanisms;
use bytes::Bytes;
use kafka_wire::id::LeaderEpoch;
use kafka_wire::record_batch::{
    Compression, RECORD_BATCH_OVERHEAD, Record, RecordBatchHeader, build_batch, decompress_records,
    is_valid, set_checksum, with_compression, with_max_timestamp, with_producer,
};
use kafka_wire::release::table;
use machine::SortedMap;

use super::harness::{LogHarness, batch, config};
use crate::environment::FaultyDisk;

const HOUR: i64 = 3_600_000;

/// A log configured as in `rehearsal up`.
fn live_log(properties: &[(&str, &str)]) -> LogHarness {
    let config = KafkaConfig { applies_record_configs: true, ..config(properties) };
    let mut harness = LogHarness::start(FaultyDisk::new(1, 0), config);
    harness.create_log(|_| {});
    harness
}

fn now(harness: &mut LogHarness) -> i64 {
    harness.call(|_, cx| cx.wall_time().as_millis())
}

fn try_append(harness: &mut LogHarness, batch: &Bytes) -> Result<LogAppendInfo, LogError> {
    harness
        .with_log(|log, cx| log.append_as_leader(batch, LeaderEpoch(0), AppendOrigin::Client, cx))
}

fn rejection(harness: &mut LogHarness, records: &[Record]) -> RejectedRecords {
    match try_append(harness, &build_batch(records)) {
        Err(LogError::RejectedRecords(rejected)) => *rejected,
        other => panic!("{other:?}"),
    }
}

fn positions(rejected: &RejectedRecords) -> Vec<i32> {
    rejected.record_errors().iter().map(|error| error.batch_index).collect()
}

fn record(timestamp: i64, key: Option<&'static str>) -> Record {
    Record { timestamp, key: key.map(Bytes::from), value: None }
}

fn compressed(batch: &Bytes, compression: Compression) -> Bytes {
    with_compression(batch, &batch[RECORD_BATCH_OVERHEAD..], compression)
}

fn stored_header(harness: &mut LogHarness) -> RecordBatchHeader {
    let stored = harness.read(0, 0);
    assert!(is_valid(&stored));
    RecordBatchHeader::read(&stored).expect("the stored batch is valid")
}

#[test]
fn compressed_batches_are_decompressed_for_validation() {
    let mut harness = LogHarness::new(&[]);
    let plain = batch(0, &["a", "b"]);
    for codec in [1, 2, 3, 4, 7] {
        let mut rubbish = plain.to_vec();
        rubbish[22] = codec;
        set_checksum(&mut rubbish, |bytes| harness.call(|_, cx| cx.crc32c(bytes)));
        assert_eq!(try_append(&mut harness, &rubbish.into()), Err(LogError::InvalidCompression));
    }
    for values in [&["a"][..], &["a", "b", "c"]] {
        let records = batch(0, values).slice(RECORD_BATCH_OVERHEAD..);
        let miscounted = with_compression(&plain, &records, Compression::Gzip);
        assert_eq!(try_append(&mut harness, &miscounted), Err(LogError::InvalidRecord));
    }
    assert_eq!(harness.append(&compressed(&plain, Compression::Gzip), 0).last_offset.0, 1);
}

#[test]
fn record_errors_identify_records_without_keys() {
    let mut harness = LogHarness::new(&[("log.cleanup.policy", "compact")]);
    let rejected = rejection(&mut harness, &[record(0, Some("a")), record(0, None)]);
    assert_eq!((positions(&rejected), rejected.has_invalid_timestamp), (vec![1], false));
    assert!(rejected.message().ends_with("without key in topic partition t-0')]"));
    let rejected = rejection(&mut harness, &vec![record(0, None); 5000]);
    assert_eq!(positions(&rejected).len(), 1000);
    assert!(rejected.message().contains("5000 record errors"));
}

#[test]
fn timestamps_must_be_within_the_limits() {
    let mut harness = live_log(&[("log.message.timestamp.difference.max.ms", "1000")]);
    let now = now(&mut harness);
    let times = [now - 1001, now - 1000, -1, now + 1000, now + 1001];
    let rejected = rejection(&mut harness, &times.map(|time| record(time, None)));
    assert_eq!((positions(&rejected), rejected.has_invalid_timestamp), (vec![0, 4], true));
}

#[test]
fn kafka_4_allows_timestamps_an_hour_ahead_and_topics_can_override_limits() {
    let limits = |release, overrides: &[(&str, &str)]| {
        let pair = |(key, value): &(&str, &str)| ((*key).to_owned(), (*value).to_owned());
        let properties = [
            ("process.roles", "broker"),
            ("node.id", "1"),
            ("controller.listener.names", "CONTROLLER"),
            ("controller.quorum.voters", "9@controller:9093"),
        ];
        let properties: Vec<_> = properties.iter().map(pair).collect();
        let (config, _) =
            KafkaConfig::from_properties(&properties, release, Mechanisms::of(release))
                .expect("the properties are valid");
        let records = config.topic_defaults.with_overrides(&overrides.iter().map(pair).collect());
        records.map(|config| {
            let (earliest, latest) = config.records.valid_timestamps(0).into_inner();
            (-earliest, latest)
        })
    };
    let before = ("message.timestamp.before.max.ms", "5");
    assert_eq!(limits(table::V3_9, &[]), Ok((i64::MAX, i64::MAX)));
    assert_eq!(
        limits(table::V3_9, &[before, ("message.timestamp.difference.max.ms", "7")]),
        Ok((5, 7))
    );
    assert_eq!(limits(table::V4_0, &[before]), Ok((5, HOUR)));
    assert!(limits(table::V4_0, &[("message.timestamp.after.max.ms", "-1")]).is_err());
}

#[test]
fn log_append_time_replaces_producer_timestamps() {
    let mut harness = live_log(&[("log.message.timestamp.type", "LogAppendTime")]);
    let now = now(&mut harness);
    let sent = with_producer(&batch(1000, &["a", "b"]), 7, 0, 0);
    assert_eq!(harness.append(&sent, 0).log_append_time, Some(now));
    assert!(stored_header(&mut harness).has_append_time());
    let records = decompress_records(&harness.read(0, 0)).expect("the values are valid");
    assert!(records.iter().all(|(_, record)| record.timestamp == now));
    harness.advance(1);
    assert_eq!(harness.append(&sent, 0).log_append_time, Some(now), "the batch is a duplicate");
}

#[test]
fn an_incorrect_max_timestamp_is_corrected() {
    let mut harness = live_log(&[]);
    let sent = build_batch(&[record(1000, None), record(1005, None)]);
    let info = harness.append(&with_max_timestamp(&sent, -1, false), 0);
    assert_eq!((stored_header(&mut harness).max_timestamp, info.log_append_time), (1005, None));
}

#[test]
fn batches_are_recompressed_with_the_topic_codec() {
    let plain = batch(0, &[&"a".repeat(300)]);
    for name in ["uncompressed", "gzip", "snappy", "lz4", "zstd"] {
        let mut harness = live_log(&[("compression.type", name)]);
        harness.append(&compressed(&plain, Compression::Lz4), 0);
        assert_eq!(stored_header(&mut harness).compression(), Compression::of_broker_name(name));
        assert_eq!(decompress_records(&harness.read(0, 0)), decompress_records(&plain));
    }
    let mut harness =
        live_log(&[("compression.type", "uncompressed"), ("message.max.bytes", "200")]);
    let small = compressed(&plain, Compression::Gzip);
    assert_eq!(try_append(&mut harness, &small), Err(LogError::TooLarge));
}

#[test]
fn simulated_runs_preserve_batch_checksums() {
    let mut harness = LogHarness::new(&[
        ("compression.type", "gzip"),
        ("log.message.timestamp.type", "LogAppendTime"),
        ("log.cleanup.policy", "compact"),
    ]);
    let sent = build_batch(&[record(1000, Some("a"))]);
    harness.append(&sent, 0);
    assert_eq!(harness.read(0, 0)[17..], sent[17..]);
}

#[test]
fn ignored_topic_configs_are_reported_once() {
    let mut harness = live_log(&[]);
    let overrides = [("preallocate", "true"), ("compression.type", "lz4"), ("segment.ms", "9")];
    let overrides = SortedMap::from(overrides.map(|(key, value)| (key.into(), value.into())));
    let config =
        harness.config.topic_defaults.with_overrides(&overrides).expect("the values are valid");
    for _ in 0..2 {
        harness.call(|manager, cx| manager.update_topic_config("t", &config, cx));
    }
    let is_warning = |event: &&BrokerEvent| matches!(event, BrokerEvent::ConfigsIgnored { .. });
    let warnings: Vec<_> =
        harness.events.iter().filter(is_warning).map(ToString::to_string).collect();
    assert_eq!(warnings, ["ignores configs of topic t that are not simulated: preallocate"]);
}
