//! Reads by offset and by timestamp.

use broker::log::LogError;
use bytes::{Bytes, BytesMut};
use kafka_wire::id::Offset;
use kafka_wire::record_batch::RecordBatchHeader;
use proptest::prelude::*;

use super::harness::{LogHarness, batch, headers};
use super::truncation::nine_records;
use crate::environment::EPOCH_MS;

#[test]
fn a_read_stops_at_the_size_limit_segment_end_or_end_offset() {
    let mut harness = nine_records();
    let size = batch(EPOCH_MS, &["0"]).len();
    let cases: [(i64, i64, usize, &[i64]); 8] = [
        (0, 9, 1, &[0]),
        (0, 9, 2 * size, &[0, 1]),
        (0, 9, 3 * size - 1, &[0, 1]),
        (1, 9, 10_000, &[1, 2]),
        (3, 9, 10_000, &[3, 4, 5]),
        (6, 8, 10_000, &[6, 7]),
        (8, 8, 10_000, &[]),
        (9, 9, 10_000, &[]),
    ];
    let mut read = |from, end, max_bytes| {
        harness.with_log(|log, cx| log.read(Offset(from), Offset(end), max_bytes, cx))
    };
    for (from, end, max_bytes, expected) in cases {
        let records = read(from, end, max_bytes).expect("the offset is in the log");
        let offsets: Vec<i64> =
            headers(&records).iter().map(|header| header.base_offset.0).collect();
        assert_eq!(offsets, expected, "{from}..{end}, {max_bytes} bytes");
    }
    assert_eq!(read(10, 10, 10_000), Err(LogError::OutOfRange));
}

#[test]
fn offsets_can_be_looked_up_by_timestamp() {
    let mut harness = nine_records();
    harness.append_values(EPOCH_MS + 20, &["x"]);
    for (timestamp, expected) in
        [(-5, Some((0, 0))), (4, Some((4, 4))), (9, Some((20, 9))), (21, None)]
    {
        let timestamp = EPOCH_MS + timestamp;
        let found = harness.with_log(|log, cx| log.fetch_offset_by_timestamp(timestamp, cx));
        let found = found.expect("the disk is healthy");
        assert_eq!(found.map(|(at, offset)| (at - EPOCH_MS, offset.0)), expected);
    }
}

/// A follower's log of batches with these numbers of records, fetched `group` batches at a time.
/// Also returns the batches.
fn replicated(counts: &[usize], group: usize) -> (LogHarness, Vec<(RecordBatchHeader, Bytes)>) {
    let mut leader = LogHarness::new(&[]);
    for count in counts {
        let value = "v".repeat(10 * count);
        leader.append(&batch(EPOCH_MS, &vec![&*value; *count]), 0);
    }
    let mut batches = Vec::new();
    let mut next = 0;
    while next < leader.bounds().1 {
        let records = leader.read(next, 1);
        let header = headers(&records)[0];
        next = header.next_offset().0;
        batches.push((header, records));
    }
    let properties = [("log.index.interval.bytes", "300"), ("log.segment.bytes", "20000")];
    let mut follower = LogHarness::new(&properties);
    for group in batches.chunks(group) {
        let mut fetched = BytesMut::new();
        group.iter().for_each(|(_, bytes)| fetched.extend_from_slice(bytes));
        let fetched = fetched.freeze();
        let appended = follower.with_log(|log, cx| log.append_as_follower(&fetched, cx));
        appended.expect("the batches are valid").expect("there is at least one batch");
    }
    (follower, batches)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]
    #[test]
    fn a_read_returns_whole_batches_between_two_offsets(
        counts in prop::collection::vec(1..6_usize, 1..200),
        group in 1..6_usize,
        reads in prop::collection::vec((0..1000_i64, 0..1000_i64, 1..3000_usize), 40),
        restart in any::<bool>(),
    ) {
        let (mut harness, batches) = replicated(&counts, group);
        if restart {
            // Read again with rebuilt indexes and without cached batches.
            harness = harness.restart();
        }
        let (_, end) = harness.bounds();
        for (from, until, max_bytes) in reads {
            let from = Offset(from % end);
            let until = Offset(until % (end + 1));
            let records = harness.with_log(|log, cx| log.read(from, until, max_bytes, cx));
            let records = records.expect("the offset is in the log");
            let range = from.0 + 1..=until.0;
            let wanted = batches.iter().filter(|(header, _)| range.contains(&header.next_offset().0));
            let wanted: Vec<u8> = wanted.flat_map(|(_, bytes)| bytes.to_vec()).collect();
            prop_assert!(wanted.starts_with(&records));
            let headers = headers(&records);
            prop_assert_eq!(headers.iter().map(|header| header.size).sum::<usize>(), records.len());
            prop_assert!(records.len() <= max_bytes || headers.len() == 1);
            prop_assert_eq!(records.is_empty(), wanted.is_empty());
        }
    }
}
