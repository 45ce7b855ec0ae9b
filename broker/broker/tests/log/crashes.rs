//! Logs on a disk that blocks or fails, and after killed processes and power losses.

use broker::log::{AppendOrigin, LogError, LogEvent};
use bytes::Bytes;
use kafka_wire::id::{LeaderEpoch, Offset};
use kafka_wire::record_batch;
use machine::DiskError;
use proptest::prelude::*;

use super::harness::{LogHarness, batch, config};
use crate::environment::{EPOCH_MS, FaultyDisk};

/// Executes the same operations on a disk where this percentage of calls blocks.
fn run_with_blocking_calls(percent: u64) -> LogHarness {
    let segment_bytes = (3 * batch(EPOCH_MS, &["0"]).len()).to_string();
    let properties = [
        ("log.segment.bytes", &*segment_bytes),
        ("log.index.interval.bytes", "1"),
        ("log.retention.ms", "20000"),
    ];
    let mut harness = LogHarness::start(FaultyDisk::new(7, percent), config(&properties));
    harness.create_log(|_| {});
    for offset in 0..20 {
        harness.append(&batch(EPOCH_MS + offset, &[&offset.to_string()]), offset as i32 / 4);
        harness.read(offset / 2, 500);
    }
    harness.truncate(13);
    harness.append(&batch(EPOCH_MS + 60_000, &["x"]), 9);
    harness.commit(14);
    harness.advance(31);
    harness.close();
    let mut harness = harness.restart();
    harness.truncate(13);
    harness.append(&batch(EPOCH_MS + 60_000, &["y"]), 10);
    harness.restart()
}

#[test]
fn a_busy_disk_does_not_change_the_result() {
    let mut expected = run_with_blocking_calls(0);
    assert_eq!(expected.bounds(), (13, 14));
    for percent in [5, 20, 35] {
        let mut harness = run_with_blocking_calls(percent);
        assert_eq!(harness.listing("/data/"), expected.listing("/data/"), "{percent} %");
        assert!(harness.disk().files() == expected.disk().files(), "{percent} %");
    }
}

#[test]
fn a_failed_disk_call_takes_the_log_directory_offline() {
    let mut harness = LogHarness::new(&[("log.flush.interval.messages", "1")]);
    harness.append_values(EPOCH_MS, &["a"]);
    harness.settle();
    harness.disk().fails = Some(DiskError::NoSpace);
    let records = batch(EPOCH_MS, &["b"]);
    let rejected = harness.with_log(|log, cx| {
        log.append_as_leader(&records, LeaderEpoch(0), AppendOrigin::Client, cx)
    });
    assert_eq!(rejected, Err(LogError::Disk(DiskError::NoSpace)));
    assert_eq!(harness.bounds(), (0, 1));
    harness.settle();
    assert_eq!(harness.log_events, [LogEvent::Loaded, LogEvent::Failed(DiskError::NoSpace)]);
    assert_eq!(harness.manager.wake_at(), None);
    // A failed sync has the same effect.
    let mut harness = LogHarness::new(&[("log.flush.interval.messages", "1")]);
    harness.append_values(EPOCH_MS, &["a"]);
    harness.disk().fails = Some(DiskError::Io);
    harness.settle();
    assert_eq!(harness.log_events, [LogEvent::Loaded, LogEvent::Failed(DiskError::Io)]);
    // A failure while loading the logs has the same effect.
    let mut disk = FaultyDisk::new(1, 0);
    disk.fails = Some(DiskError::Io);
    let harness = LogHarness::start(disk, config(&[]));
    assert_eq!(harness.log_events, [LogEvent::Failed(DiskError::Io)]);
}

#[derive(Clone, Debug)]
enum Operation {
    Append(u8),
    NewEpoch,
    /// Truncates to this percentage of the log.
    Truncate(u8),
    /// Commits this percentage of the log.
    Commit(u8),
    Advance(u8),
    /// Handles this many due inputs.
    Steps(u8),
    Kill,
    LosePower,
    Restart,
}

fn operation() -> impl Strategy<Value = Operation> {
    prop_oneof![
        6 => (1..40_u8).prop_map(Operation::Append),
        1 => Just(Operation::NewEpoch),
        1 => (50..100_u8).prop_map(Operation::Truncate),
        2 => (0..=100_u8).prop_map(Operation::Commit),
        2 => (1..40_u8).prop_map(Operation::Advance),
        3 => (0..6_u8).prop_map(Operation::Steps),
        1 => Just(Operation::Kill),
        2 => Just(Operation::LosePower),
        1 => Just(Operation::Restart),
    ]
}

fn batches(harness: &mut LogHarness) -> Vec<Bytes> {
    let mut batches = Vec::new();
    let (mut next, end) = harness.bounds();
    while next < end {
        let records = harness.read(next, 1_000);
        for (header, bytes) in
            record_batch::split_batches(&records).expect("the batches are complete")
        {
            assert_eq!(header.base_offset.0, next, "there is a gap");
            assert!(record_batch::is_valid(&bytes));
            next = header.next_offset().0;
            batches.push(bytes);
        }
    }
    batches
}

fn run(operations: Vec<Operation>, disk: FaultyDisk) {
    let properties = [("log.segment.bytes", "1000"), ("log.index.interval.bytes", "200")];
    let mut harness = LogHarness::start(disk, config(&properties));
    harness.create_log(|_| {});
    harness.settle();
    // `undone` holds the log contents from before each truncation. Until the truncation is synced,
    // a power loss may restore them.
    let mut epoch = 0;
    let mut undone = Vec::new();
    for operation in operations {
        let (_, end) = harness.bounds();
        match operation {
            Operation::Append(length) => {
                let value = "v".repeat(usize::from(length) * 5);
                harness.append(&batch(EPOCH_MS + end, &[&value]), epoch);
            }
            Operation::NewEpoch => epoch += 1,
            Operation::Truncate(percent) => {
                undone.push(batches(&mut harness));
                harness.truncate(end * i64::from(percent) / 100);
                harness.settle();
            }
            Operation::Commit(percent) => harness.commit(end * i64::from(percent) / 100),
            Operation::Advance(seconds) => harness.advance(u64::from(seconds)),
            Operation::Steps(count) => {
                for _ in 0..count {
                    harness.step();
                }
            }
            Operation::Kill | Operation::LosePower => {
                let is_killed = matches!(operation, Operation::Kill);
                let before = batches(&mut harness);
                let synced = harness.log().recovery_point();
                if !is_killed {
                    harness.disk().lose_power();
                }
                harness = harness.restart();
                if !harness.has_log() {
                    assert_eq!(synced, Offset::ZERO);
                    harness.create_log(|_| {});
                    harness.settle();
                    continue;
                }
                let after = batches(&mut harness);
                let log = harness.log();
                let kept = if is_killed { Offset(end) } else { synced };
                assert!(log.log_end_offset() >= kept, "{} < {kept}", log.log_end_offset());
                undone.push(before);
                assert!(
                    undone.iter().any(|earlier| earlier.starts_with(&after)),
                    "unknown records"
                );
                if !is_killed {
                    undone.clear();
                }
                assert!(log.high_watermark() <= log.log_end_offset());
                assert!(log.epoch_entries().is_sorted());
                assert!(log.epoch_entries().iter().all(|entry| entry.1 < log.log_end_offset()));
            }
            Operation::Restart => {
                let before = batches(&mut harness);
                harness.close();
                harness.disk().lose_power();
                harness = harness.restart();
                assert!(batches(&mut harness) == before, "a clean shutdown loses nothing");
                undone.clear();
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]
    #[test]
    fn a_crash_leaves_a_log_prefix_with_all_synced_records(
        operations in prop::collection::vec(operation(), 1..40),
        seed in any::<u64>(),
        blocking_percent in prop_oneof![Just(0_u64), Just(30)],
    ) {
        run(operations, FaultyDisk::new(seed, blocking_percent));
    }
}
