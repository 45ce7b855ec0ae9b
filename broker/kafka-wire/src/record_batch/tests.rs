//! Tests of the binary batch format and of decoding random bytes.

use bytes::{Bytes, BytesMut};
use proptest::prelude::*;

use super::{
    RECORD_BATCH_OVERHEAD, Record, RecordBatchHeader, build_batch, is_valid, read_records,
    set_offset_and_epoch, split_batches,
};
use crate::id::{LeaderEpoch, Offset};

/// Three records with keys in one batch, as sent by a console producer of 2.3.
const THREE: &str = "0000000000000000 0000005b 00000000 02 f7ebe25a 0000 00000002 000001a1fb01a86e \
    000001a1fb01a874 ffffffffffffffff ffff ffffffff 00000003 \
    1a000000046b310a68656c6c6f00 1a000c02046b320a776f726c6400 1a000c04046b330a6b61666b6100";

fn bytes_of(hex: &str) -> Bytes {
    let digits: Vec<u8> = hex.bytes().filter(u8::is_ascii_hexdigit).collect();
    let pair = |pair: &[u8]| {
        let text = std::str::from_utf8(pair).expect("hexadecimal digits are text");
        u8::from_str_radix(text, 16).expect("pairs of hexadecimal digits")
    };
    digits.chunks(2).map(pair).collect()
}

fn keyed(timestamp: i64, key: &'static str, value: &'static str) -> Record {
    Record { timestamp, key: Some(Bytes::from(key)), value: Some(Bytes::from(value)) }
}

#[test]
fn batch_bytes_match_the_java_producer() {
    let start = 1_795_212_552_302;
    let three = [
        keyed(start, "k1", "hello"),
        keyed(start + 6, "k2", "world"),
        keyed(start + 6, "k3", "kafka"),
    ];
    let mut batch = BytesMut::from(&build_batch(&three)[..]);
    set_offset_and_epoch(&mut batch, Offset(0), LeaderEpoch(0));
    let batch = batch.freeze();
    assert_eq!(batch.len(), 103);
    assert_eq!(batch, bytes_of(THREE));
    assert!(is_valid(&batch));
    let offsets = [Offset(0), Offset(1), Offset(2)];
    let expected: Vec<_> = offsets.into_iter().zip(three).collect();
    assert_eq!(read_records(&batch), Ok(expected));
}

#[test]
fn a_batch_of_one_small_record_has_70_bytes() {
    let record = Record { timestamp: 7, key: None, value: Some(Bytes::from_static(b"m0")) };
    let batch = build_batch(std::slice::from_ref(&record));
    assert_eq!(batch.len(), 70);
    assert_eq!(batch[RECORD_BATCH_OVERHEAD..], [0x10, 0, 0, 0, 1, 4, 0x6d, 0x30, 0]);
    assert_eq!(read_records(&batch), Ok(vec![(Offset(0), record)]));
}

#[test]
fn offset_and_epoch_can_be_set_without_changing_the_checksum() {
    let mut batch = BytesMut::from(&build_batch(&[keyed(1, "a", "b"), keyed(2, "c", "d")])[..]);
    let before = RecordBatchHeader::read(&batch).expect("the batch was built by this test");
    set_offset_and_epoch(&mut batch, Offset(41), LeaderEpoch(3));
    let after = RecordBatchHeader::read(&batch).expect("the batch was built by this test");
    assert_eq!(
        after,
        RecordBatchHeader {
            base_offset: Offset(41),
            partition_leader_epoch: LeaderEpoch(3),
            ..before
        }
    );
    assert_eq!((after.last_offset(), after.next_offset()), (Offset(42), Offset(43)));
    assert!(is_valid(&batch));
    assert_eq!(after.validation_error(), None);
}

#[test]
fn an_incomplete_batch_is_omitted() {
    let first = build_batch(&[keyed(1, "a", "b")]);
    let second = build_batch(&[keyed(2, "c", "d"), keyed(3, "e", "f")]);
    let both = Bytes::from([&first[..], &second[..]].concat());
    for end in first.len()..both.len() {
        let batches =
            split_batches(&both.slice(..end)).expect("one whole batch and a part of another");
        assert_eq!(batches.len(), 1);
        assert_eq!(batches[0].1, first);
    }
    assert_eq!(split_batches(&both).expect("two batches").len(), 2);
    assert_eq!(split_batches(&Bytes::new()), Ok(vec![]));
}

#[test]
fn inconsistent_batches_are_rejected() {
    let batch = build_batch(&[keyed(1, "a", "b")]);
    let with = |place: usize, byte: u8| {
        let mut changed = batch.to_vec();
        changed[place] = byte;
        Bytes::from(changed)
    };
    assert!(split_batches(&with(16, 1)).is_err(), "format 1");
    assert!(split_batches(&with(8, 0xff)).is_err(), "a negative length");
    assert!(!is_valid(&with(69, 1)), "a flipped bit");
    assert!(read_records(&with(22, 1)).is_err(), "gzip");
    let problem = |bytes: Bytes| {
        RecordBatchHeader::read(&bytes).expect("the batch is well-formed").validation_error()
    };
    assert_eq!(problem(with(23, 0xff)), Some("Batch has an invalid offset range"));
    assert_eq!(problem(with(60, 0)), Some("Invalid reported count for record batch"));
    assert!(
        problem(with(60, 2)).expect("the record count is inconsistent").starts_with("Inconsistent")
    );
    assert_eq!(problem(with(22, 0x20)), Some("Clients are not allowed to write control records"));
}

fn some_bytes() -> impl Strategy<Value = Option<Bytes>> {
    prop::option::of(prop::collection::vec(any::<u8>(), 0..200).prop_map(Bytes::from))
}

fn some_records() -> impl Strategy<Value = Vec<Record>> {
    let record = (0..1i64 << 42, some_bytes(), some_bytes())
        .prop_map(|(timestamp, key, value)| Record { timestamp, key, value });
    prop::collection::vec(record, 1..80)
}

proptest! {
    #[test]
    fn records_can_be_read_from_a_built_batch(some in some_records()) {
        let batch = build_batch(&some);
        prop_assert!(is_valid(&batch));
        let header = RecordBatchHeader::read(&batch).expect("the batch was built by this test");
        prop_assert_eq!(header.validation_error(), None);
        prop_assert_eq!(split_batches(&batch), Ok(vec![(header, batch.clone())]));
        let read = read_records(&batch).expect("the batch was built by this test");
        let offsets: Vec<i64> = read.iter().map(|(offset, _)| offset.0).collect();
        prop_assert_eq!(offsets, (0..some.len() as i64).collect::<Vec<_>>());
        prop_assert_eq!(read.into_iter().map(|(_, record)| record).collect::<Vec<_>>(), some);
    }

    #[test]
    fn arbitrary_bytes_do_not_panic(noise in prop::collection::vec(any::<u8>(), 0..300)) {
        let noise = Bytes::from(noise);
        is_valid(&noise);
        drop(split_batches(&noise));
        drop(read_records(&noise));
    }

    #[test]
    fn mutated_batches_do_not_panic(
        some in some_records(),
        changes in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..6),
    ) {
        let mut batch = build_batch(&some).to_vec();
        for (place, byte) in changes {
            let place = place.index(batch.len());
            batch[place] = byte;
        }
        let batch = Bytes::from(batch);
        is_valid(&batch);
        if let Ok(header) = RecordBatchHeader::read(&batch) {
            assert!(header.last_offset() <= header.next_offset());
            header.validation_error();
        }
        drop(split_batches(&batch));
        drop(read_records(&batch));
    }
}
