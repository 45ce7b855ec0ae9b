//! The leader epoch cache, compared with a model that searches all records every time.

use kafka_wire::id::LeaderEpoch;
use proptest::prelude::*;

use super::harness::{LogHarness, batch};

#[derive(Clone, Debug)]
enum Operation {
    /// Starts a new epoch that is this much higher than the last one.
    Begin(i32),
    /// Appends this many records in the latest epoch.
    Append(u8),
    /// Truncates to this percentage of the log.
    Truncate(u8),
    Restart,
}

fn operation() -> impl Strategy<Value = Operation> {
    prop_oneof![
        (1..3).prop_map(Operation::Begin),
        (1..5_u8).prop_map(Operation::Append),
        (0..100_u8).prop_map(Operation::Truncate),
        Just(Operation::Restart),
    ]
}

/// `LeaderEpochFileCache.endOffsetFor`, according to its specification.
fn end_offset_for(entries: &[(i32, i64)], log_end: i64, requested: i32) -> (i32, i64) {
    let above = entries.iter().filter(|entry| entry.0 > requested).map(|entry| entry.1).min();
    let below = entries.iter().filter(|entry| entry.0 <= requested).map(|entry| entry.0).max();
    match above {
        _ if requested == -1 => (-1, -1),
        Some(end) => (below.unwrap_or(requested), end),
        None if below == Some(requested) => (requested, log_end),
        None => (-1, -1),
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]
    #[test]
    fn the_cache_agrees_with_the_records(operations in prop::collection::vec(operation(), 1..25)) {
        let mut harness = LogHarness::new(&[]);
        // The epoch of each record, and possibly a latest epoch without records.
        let mut records: Vec<i32> = Vec::new();
        let mut empty_epoch: Option<(i32, i64)> = None;
        let mut latest = 0;
        for operation in operations {
            match operation {
                Operation::Begin(step) => {
                    latest += step;
                    let epoch = LeaderEpoch(latest);
                    harness
                        .with_log(|log, cx| {
                            log.maybe_assign_epoch_start_offset(epoch, cx);
                            Ok(())
                        })
                        .expect("the disk is healthy");
                    empty_epoch = Some((latest, records.len() as i64));
                }
                Operation::Append(count) => {
                    for _ in 0..count {
                        harness.append(&batch(0, &["v"]), latest);
                        records.push(latest);
                    }
                }
                Operation::Truncate(percent) => {
                    let to = records.len() * usize::from(percent) / 100;
                    if to < records.len() {
                        harness.truncate(to as i64);
                        records.truncate(to);
                        empty_epoch = empty_epoch.filter(|entry| entry.1 < to as i64);
                    }
                }
                Operation::Restart => {
                    harness.settle();
                    harness = harness.restart();
                    empty_epoch = empty_epoch.filter(|entry| entry.1 < records.len() as i64);
                }
            }
            let mut expected: Vec<(i32, i64)> = Vec::new();
            for (offset, epoch) in (0..).zip(&records) {
                if expected.last().is_none_or(|last| last.0 != *epoch) {
                    expected.push((*epoch, offset));
                }
            }
            expected.extend(empty_epoch.filter(|entry| entry.1 == records.len() as i64));
            let log = harness.log();
            let entries: Vec<_> = log.epoch_entries().iter().map(|entry| (entry.0.0, entry.1.0)).collect();
            prop_assert_eq!(&entries, &expected);
            for requested in -1..latest + 2 {
                let (epoch, end) = log.end_offset_for_epoch(LeaderEpoch(requested));
                let expected = end_offset_for(&expected, harness.bounds().1, requested);
                prop_assert_eq!((epoch.0, end.0), expected);
            }
        }
    }
}
