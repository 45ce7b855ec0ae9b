//! The logs that a broker loads after a clean shutdown, a crash, or corruption.

use broker::event::BrokerEvent;
use broker::log::LogError;
use kafka_wire::id::{LeaderEpoch, Offset};

use super::harness::{LogHarness, batch};
use crate::environment::EPOCH_MS;

const LOG: &str = "/data/t-0/00000000000000000000.log";
const SECOND_SEGMENT: &str = "/data/t-0/00000000000000000002.log";

/// Three batches of two records in two epochs.
fn three_batches() -> LogHarness {
    let mut harness = LogHarness::new(&[]);
    for (epoch, values) in [(0, ["a", "b"]), (0, ["c", "d"]), (2, ["e", "f"])] {
        harness.append(&batch(EPOCH_MS, &values), epoch);
    }
    harness.commit(4);
    harness.advance(6);
    harness
}

/// Segments 0, 2 and 4 with one record per batch.
fn three_segments() -> LogHarness {
    let segment_bytes = (2 * batch(EPOCH_MS, &["a"]).len()).to_string();
    let mut harness = LogHarness::new(&[("log.segment.bytes", &segment_bytes)]);
    harness.append_values(EPOCH_MS, &["a", "b", "c", "d", "e"]);
    assert_eq!(harness.segments(), [0, 2, 4]);
    harness
}

fn flip_last_bit(harness: &mut LogHarness, path: &str) {
    harness.disk().change(path, |bytes| *bytes.last_mut().expect("the file has content") ^= 1);
}

#[test]
fn a_killed_process_loses_no_records() {
    let harness = three_batches().restart();
    let log = harness.log();
    assert_eq!((harness.bounds(), log.high_watermark()), ((0, 6), Offset(4)));
    assert_eq!(log.epoch_entries(), [(LeaderEpoch(0), Offset(0)), (LeaderEpoch(2), Offset(4))]);
    assert_eq!(log.recovery_point(), Offset(0), "nothing was synced");
}

#[test]
fn complete_batches_survive_a_torn_write() {
    let bytes = three_batches().file("t-0/00000000000000000000.log").to_vec();
    let batch_bytes = bytes.len() / 3;
    for length in 0..bytes.len() {
        for padding in [0, bytes.len() - length] {
            let mut harness = three_batches();
            let torn = [&bytes[..length], &vec![0; padding]].concat();
            harness.disk().change(LOG, |bytes| *bytes = torn);
            let mut harness = harness.restart();
            // A batch that ends with zeros is complete even if the zeros were not written.
            let left = harness.file("t-0/00000000000000000000.log");
            assert!(left.len() / batch_bytes == length / batch_bytes || bytes.starts_with(left));
            let end = 2 * (left.len() / batch_bytes) as i64;
            assert_eq!(harness.bounds(), (0, end), "{length} bytes");
            assert!(harness.log().epoch_entries().iter().all(|(_, start)| start.0 < end));
            assert!(harness.log().high_watermark().0 <= end);
            harness.append(&batch(EPOCH_MS, &["g"]), 3);
            assert_eq!(harness.bounds(), (0, end + 1));
        }
    }
}

#[test]
fn a_batch_with_an_invalid_checksum_is_removed() {
    let mut harness = three_batches();
    flip_last_bit(&mut harness, LOG);
    assert_eq!(harness.restart().bounds(), (0, 4));
}

#[test]
fn corruption_before_the_recovery_point_is_detected_by_the_follower() {
    let mut harness = three_segments();
    harness.advance(31);
    assert_eq!(harness.text("recovery-point-offset-checkpoint"), "0\n1\nt 0 4\n");
    flip_last_bit(&mut harness, LOG);
    let mut harness = harness.restart();
    assert_eq!(harness.bounds(), (0, 5));
    let records = harness.read(0, 10_000);
    let mut follower = LogHarness::new(&[]);
    let appended = follower.with_log(|log, cx| log.append_as_follower(&records, cx));
    assert_eq!((appended, follower.bounds()), (Err(LogError::Corrupt), (0, 0)));
    let is_reported = |event: &BrokerEvent| {
        matches!(event, BrokerEvent::CorruptRecords { offset: Offset(1), .. })
    };
    assert!(follower.events.iter().any(is_reported));
}

#[test]
fn segments_after_a_corrupt_or_truncated_segment_are_deleted() {
    let mut harness = three_segments();
    flip_last_bit(&mut harness, SECOND_SEGMENT);
    let harness = harness.restart();
    assert_eq!((harness.bounds(), harness.segments()), ((0, 3), vec![0, 2]));
    assert!(!harness.listing("/data/t-0/").contains("00000000000000000004.log"));
    let mut harness = three_segments();
    harness.disk().change(SECOND_SEGMENT, Vec::clear);
    let harness = harness.restart();
    assert_eq!((harness.bounds(), harness.segments()), ((0, 2), vec![0, 2]));
}

#[test]
fn a_clean_shutdown_skips_segment_recovery() {
    let mut harness = three_segments();
    harness.close();
    assert!(harness.listing("/data/").contains(".kafka_cleanshutdown"));
    flip_last_bit(&mut harness, SECOND_SEGMENT);
    let harness = harness.restart();
    let is_clean =
        |event: &_| matches!(event, BrokerEvent::LogsLoaded { clean_shutdown: true, .. });
    assert!(harness.events.iter().any(is_clean));
    assert_eq!((harness.bounds(), harness.log().recovery_point()), ((0, 5), Offset(5)));
    assert!(!harness.listing("/data/").contains(".kafka_cleanshutdown"));
}

#[test]
fn corrupt_checkpoints_are_treated_as_empty() {
    let mut harness = three_batches();
    for name in ["replication-offset-checkpoint", "recovery-point-offset-checkpoint"] {
        harness.disk().change(&format!("/data/{name}"), |bytes| *bytes = b"0\n7\nt 0".to_vec());
    }
    harness.disk().change("/data/t-0/leader-epoch-checkpoint", |bytes| *bytes = b"\xff".to_vec());
    let harness = harness.restart();
    let log = harness.log();
    assert_eq!((harness.bounds(), log.high_watermark()), ((0, 6), Offset(0)));
    // The epochs are restored from the batches.
    assert_eq!(log.epoch_entries(), [(LeaderEpoch(0), Offset(0)), (LeaderEpoch(2), Offset(4))]);
}

#[test]
fn missing_and_corrupt_indexes_are_rebuilt() {
    let mut harness = three_segments();
    harness.close();
    harness.disk().delete("/data/t-0/00000000000000000000.index");
    let times = "t-0/00000000000000000002.timeindex";
    let before = harness.file(times).to_vec();
    harness.disk().change(&format!("/data/{times}"), |bytes| *bytes = vec![1; 13]);
    let mut harness = harness.restart();
    assert_eq!(harness.file(times), before);
    assert_eq!(harness.file("t-0/00000000000000000000.index"), b"");
    assert_eq!(harness.read(1, 10_000).len(), batch(EPOCH_MS, &["a"]).len());
}

#[test]
fn logs_are_recovered_in_slices() {
    let mut harness = LogHarness::new(&[]);
    let large = "x".repeat(100_000);
    harness.append_values(EPOCH_MS, &[&*large; 35]);
    let mut disk = harness.disk().clone();
    disk.kill();
    let mut harness = LogHarness::unloaded(disk, harness.config);
    let mut steps = 0;
    while harness.log_events.is_empty() {
        assert!(harness.step());
        steps += 1;
    }
    // Four slices of up to 1 MiB, and seven other steps.
    assert_eq!(steps, 4 + 7);
    let Some(BrokerEvent::LogsLoaded { clean_shutdown: false, replicas }) = harness.events.last()
    else {
        panic!("{:?}", harness.events);
    };
    assert_eq!((replicas[0].end, replicas[0].recovery_point), (Offset(35), Offset(0)));
}
