//! Truncation, and logs that restart at another offset.

use kafka_wire::id::Offset;
use kafka_wire::record_batch::{read_records, split_batches};

use super::harness::{LogHarness, batch};
use crate::environment::EPOCH_MS;

/// Segments 0, 3 and 6 with one record per batch. The values are the offsets.
pub fn nine_records() -> LogHarness {
    let segment_bytes = (3 * batch(EPOCH_MS, &["0"]).len()).to_string();
    let properties = [("log.segment.bytes", &*segment_bytes), ("log.index.interval.bytes", "1")];
    let mut harness = LogHarness::new(&properties);
    for offset in 0..9 {
        harness.append(&batch(EPOCH_MS + offset, &[&offset.to_string()]), offset as i32 / 4);
    }
    harness.commit(9);
    harness.settle();
    harness
}

fn values(harness: &mut LogHarness) -> String {
    let (mut next, end) = harness.bounds();
    let mut values = String::new();
    while next < end {
        let records = harness.read(next, 10_000);
        for (header, batch) in split_batches(&records).expect("the batches are complete") {
            let (offset, record) = read_records(&batch).expect("valid records").remove(0);
            assert_eq!(offset, header.base_offset);
            values += std::str::from_utf8(&record.value.expect("a value")).expect("text");
            next = header.next_offset().0;
        }
    }
    values
}

#[test]
fn truncation_removes_records_epochs_and_index_entries() {
    let mut harness = nine_records();
    harness.truncate(9);
    assert_eq!(harness.bounds(), (0, 9));
    harness.truncate(4);
    assert_eq!(values(&mut harness), "0123");
    assert_eq!(harness.log().epoch_entries().len(), 1);
    insta::assert_snapshot!(harness.displayed_files(), @r"
    00000000000000000000.index 16
    00000000000000000000.log 207
    00000000000000000000.timeindex 24
    00000000000000000003.index 10485760
    00000000000000000003.log 69
    00000000000000000003.snapshot 10
    00000000000000000003.timeindex 10485756
    00000000000000000004.snapshot 10
    leader-epoch-checkpoint 8
    ");
    harness.settle();
    assert!(harness.listing("/data/t-0/").contains("00000000000000000006.log.deleted"));
    harness.append_values(EPOCH_MS, &["x", "y"]);
    harness.advance(61);
    assert!(!harness.listing("/data/t-0/").contains("deleted"));
    assert_eq!(values(&mut harness), "0123xy");
    harness.close();
    assert_eq!(values(&mut harness.restart()), "0123xy");
}

#[test]
fn after_a_truncation_the_checkpointed_recovery_point_is_replaced() {
    let mut harness = nine_records();
    harness.advance(31);
    assert_eq!(harness.text("recovery-point-offset-checkpoint"), "0\n1\nt 0 6\n");
    harness.truncate(4);
    // Until the truncation is synced, a power loss could undo it.
    assert_eq!(harness.log().recovery_point(), Offset(3));
    harness.settle();
    assert_eq!(harness.text("recovery-point-offset-checkpoint"), "0\n1\nt 0 3\n");
    assert_eq!(harness.log().recovery_point(), Offset(4));
}

#[test]
fn a_log_can_be_fully_truncated_or_restarted_at_another_offset() {
    let mut harness = nine_records();
    harness.truncate(0);
    assert_eq!(harness.bounds(), (0, 0));
    assert!(harness.log().epoch_entries().is_empty());
    harness.append_values(EPOCH_MS, &["x"]);
    assert_eq!(values(&mut harness), "x");
    let at = Offset(100);
    let restarted = harness.with_log(|log, cx| Ok(log.truncate_fully_and_start_at(at, cx)?));
    restarted.expect("the disk is healthy");
    assert_eq!((harness.bounds(), harness.segments()), ((100, 100), vec![100]));
    assert!(harness.log().epoch_entries().is_empty());
    harness.append_values(EPOCH_MS, &["y"]);
    let mut harness = harness.restart();
    assert_eq!(harness.bounds(), (100, 101));
    assert_eq!(values(&mut harness), "y");
}

#[test]
fn truncation_removes_whole_batches() {
    let mut harness = LogHarness::new(&[]);
    harness.append(&batch(0, &["a", "b"]), 0);
    harness.append(&batch(0, &["c", "d", "e"]), 0);
    harness.truncate(4);
    assert_eq!(harness.bounds(), (0, 2));
}
