//! Checkpoints, flushes, retention and deletion.

use broker::config::TopicConfig;
use broker::event::{BrokerEvent, CheckpointKind};
use kafka_wire::id::{LeaderEpoch, Offset};
use machine::Duration;

use super::harness::{LogHarness, batch, config};
use crate::environment::{EPOCH_MS, FaultyDisk};

/// A log with this topic config, whose segments 0, 1 and 2 hold one record each.
fn three_segments(change: impl FnOnce(&mut TopicConfig)) -> LogHarness {
    let mut harness = LogHarness::start(FaultyDisk::new(1, 0), config(&[]));
    harness.create_log(|config| {
        config.segment_bytes = batch(EPOCH_MS, &["a"]).len() as u32;
        change(config);
    });
    harness.append_values(EPOCH_MS, &["a", "b", "c"]);
    harness
}

fn checkpoints(harness: &LogHarness, wanted: CheckpointKind) -> Vec<i64> {
    let offsets = harness.events.iter().filter_map(|event| match event {
        BrokerEvent::Checkpointed { kind, offsets } if *kind == wanted => Some(offsets[0].1.0),
        _ => None,
    });
    offsets.collect()
}

#[test]
fn checkpoints_are_written_at_their_intervals() {
    let mut harness = three_segments(|_| {});
    assert_eq!(harness.log().recovery_point(), Offset(0), "the syncs are not complete");
    harness.settle();
    assert_eq!(harness.log().recovery_point(), Offset(2));
    harness.commit(2);
    harness.advance(95);
    let found = checkpoints(&harness, CheckpointKind::HighWatermark);
    assert_eq!(found, [2; 19]);
    let found = checkpoints(&harness, CheckpointKind::RecoveryPoint);
    assert_eq!(found, [2; 2]);
}

#[test]
fn records_are_flushed_by_count_or_by_time() {
    let mut harness = three_segments(|config| config.flush_messages = Some(1));
    harness.settle();
    assert_eq!(harness.log().recovery_point(), Offset(3));
    harness.append_values(EPOCH_MS, &["d"]);
    assert!(harness.log().pending_flush_ticket(Offset(4)).is_some(), "the append is not complete");
    harness.settle();
    assert_eq!(harness.log().pending_flush_ticket(Offset(4)), None);
    assert_eq!(harness.log().recovery_point(), Offset(4));
    let mut harness = LogHarness::new(&[
        ("log.flush.interval.ms", "1000"),
        ("log.flush.scheduler.interval.ms", "2000"),
    ]);
    harness.advance(40);
    harness.append_values(EPOCH_MS, &["a"]);
    harness.advance(3);
    assert_eq!(harness.log().recovery_point(), Offset(1));
}

#[test]
fn expired_segments_are_deleted_once_they_are_committed() {
    let mut harness = three_segments(|config| config.retention = Some(Duration::from_secs(10)));
    harness.commit(2);
    harness.advance(31);
    assert_eq!((harness.bounds(), harness.segments()), ((2, 3), vec![2]));
    // If all segments expire, a new one replaces the last.
    harness.commit(3);
    harness.advance(300);
    assert_eq!((harness.bounds(), harness.segments()), ((3, 3), vec![3]));
    assert_eq!(harness.log().epoch_entries(), [(LeaderEpoch(0), Offset(3))]);
    harness.advance(61);
    insta::assert_snapshot!(harness.listing("/data/t-0/"), @r"
    00000000000000000003.index 0
    00000000000000000003.log 0
    00000000000000000003.snapshot 10
    00000000000000000003.timeindex 0
    leader-epoch-checkpoint 8
    ");
    assert_eq!(harness.restart().bounds(), (3, 3));
}

#[test]
fn a_log_keeps_no_more_than_retention_bytes() {
    let size = batch(EPOCH_MS, &["a"]).len() as u64;
    let mut harness = three_segments(|config| {
        config.retention = None;
        config.retention_bytes = Some(2 * size);
    });
    harness.commit(3);
    harness.advance(31);
    assert_eq!(harness.bounds(), (1, 3));
}

#[test]
fn segments_before_the_log_start_offset_are_deleted() {
    let mut harness = three_segments(|config| config.retention = None);
    harness.commit(2);
    harness
        .with_log(|log, cx| {
            log.maybe_increment_log_start_offset(Offset(9), cx);
            Ok(())
        })
        .expect("the disk is healthy");
    assert_eq!(harness.bounds(), (2, 3), "not beyond the high watermark");
    harness.close();
    assert_eq!(harness.text("log-start-offset-checkpoint"), "0\n1\nt 0 2\n");
    let mut harness = harness.restart();
    assert_eq!((harness.bounds(), harness.segments()[0]), ((2, 3), 0));
    harness.advance(31);
    assert_eq!(harness.segments()[0], 2);
}

#[test]
fn a_segment_is_rolled_after_segment_ms() {
    let mut harness = LogHarness::new(&[("log.roll.ms", "1000")]);
    for ms in [0, 900, 1001, 1500, 2500] {
        harness.append_values(EPOCH_MS + ms, &["a"]);
    }
    assert_eq!(harness.segments(), [0, 2, 4]);
}

#[test]
fn a_deleted_log_leaves_nothing_behind() {
    let mut harness = three_segments(|_| {});
    harness.commit(3);
    harness.advance(6);
    harness.delete_log().expect("the disk is healthy");
    harness.settle();
    assert!(!harness.has_log());
    assert_eq!(harness.text("replication-offset-checkpoint"), "0\n0\n");
    let listing = harness.listing("/data/");
    let renamed = listing.lines().filter(|line| line.contains("-delete/")).count();
    assert_eq!((renamed, listing.contains("t-0/")), (12, false), "{listing}");
    // A new log with the same name starts empty.
    harness.create_log(|_| {});
    harness.append_values(EPOCH_MS, &["z"]);
    let mut harness = harness.restart();
    assert_eq!(harness.bounds(), (0, 1));
    harness.advance(61);
    assert!(!harness.listing("/data/").contains("-delete/"), "{}", harness.listing("/data/"));
}

#[test]
fn an_interrupted_deletion_is_finished_by_the_next_process() {
    let mut harness = three_segments(|_| {});
    harness.disk().blocking_percent = 30;
    while harness.delete_log().is_err() && !harness.listing("/data/").contains("-delete/000") {}
    assert!(harness.has_log(), "some files are renamed, others are not");
    harness.disk().blocking_percent = 0;
    let harness = harness.restart();
    assert!(!harness.has_log());
    assert!(!harness.listing("/data/").contains("t-0/"), "{}", harness.listing("/data/"));
}
