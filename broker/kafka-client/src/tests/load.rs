//! Tests that generated batches are valid and unique.

use kafka_wire::record_batch::{self, RecordBatchHeader};
use machine::SortedSet;

use crate::batch_generator::BatchGenerator;
use crate::record_accumulator::RecordGroup;

const WALL_MS: i64 = 1_600_000_000_123;

fn group(number: u64) -> RecordGroup {
    RecordGroup { number, wall_ms: WALL_MS }
}

#[test]
fn batches_are_valid_and_values_are_unique() {
    for (records, bytes) in [(1, 100), (10, 100), (3, 14), (200, 13), (2, 5), (70, 200)] {
        let generator = BatchGenerator::new(records, bytes, None, "1600000000000000 p1");
        let mut values = SortedSet::new();
        for groups in [&[group(0)][..], &[group(1), group(7)], &[group(99_999)]] {
            let mut batch = generator.batch(groups);
            let crc = record_batch::set_checksum(&mut batch, crc32c::crc32c);
            let batch = bytes::Bytes::from(batch);
            assert!(record_batch::is_valid(&batch), "{records} records of {bytes} bytes");
            let header = RecordBatchHeader::read(&batch).expect("the generated batch is valid");
            let count = records * groups.len() as u32;
            assert_eq!((header.crc, header.record_count), (crc, count as i32));
            for (_, record) in
                record_batch::read_records(&batch).expect("the batch is uncompressed")
            {
                let value = record.value.expect("the record has a value");
                assert_eq!((value.len(), record.timestamp), (bytes as usize, WALL_MS));
                assert!(bytes < 8 || values.insert(value), "duplicate record value");
            }
        }
    }
}

#[test]
fn values_begin_with_their_number_and_their_origin() {
    let batch = BatchGenerator::new(2, 40, None, "1600000000000000 p1").batch(&[group(21)]).into();
    let records = record_batch::read_records(&batch).expect("the batch is uncompressed");
    let values = records.iter().map(|(_, record)| record.value.as_deref().unwrap_or_default());
    let expected: [&[u8]; 2] =
        [b"000000000042.1600000000000000 p1........", b"000000000043.1600000000000000 p1........"];
    assert!(values.eq(expected));
}

#[test]
fn record_groups_fit_in_the_batch_size() {
    let generator = BatchGenerator::new(10, 100, None, "1600000000000000 p1");
    let fit = generator.groups_per_batch(16_384);
    let groups = (0..fit as u64)
        .map(|index| RecordGroup { number: 3 * index, wall_ms: WALL_MS + 15 * index as i64 });
    let batch = generator.batch(&groups.collect::<Vec<_>>());
    assert!((14_000..=16_384).contains(&batch.len()), "{fit} groups, {} bytes", batch.len());
}
