//! Reads record timestamps from a batch. Hot paths avoid fully decoding the records.

use bytes::Bytes;
use kafka_wire::id::Offset;
use kafka_wire::record_batch::{RECORD_BATCH_OVERHEAD, RecordBatchHeader, visit_records};
use kafka_wire::varint::read_varlong;

/// Skips a record, and returns its timestamp delta and its offset delta; `None` if it is malformed.
#[inline(always)]
fn read_deltas(records: &mut &[u8]) -> Option<(i64, i64)> {
    // Fast path: most records are shorter than 8 kB, and both deltas are small and non-negative.
    if let [low @ 0x80..=0xff, high @ 1..0x80, _, time, offset, ..] = **records
        && (time | offset) & 0x81 == 0
        && low & 1 == 0
    {
        let length = usize::from(high) << 6 | usize::from(low & 0x7f) >> 1;
        *records = records.get(2 + length..)?;
        return Some((i64::from(time >> 1), i64::from(offset >> 1)));
    }
    let length = usize::try_from(read_varint(records)?).ok()?;
    // The first byte contains the attributes.
    let mut record = records.split_off(..length)?.get(1..)?;
    Some((read_varint(&mut record)?, read_varint(&mut record)?))
}

#[inline(always)]
fn read_varint(bytes: &mut &[u8]) -> Option<i64> {
    match *bytes {
        // Most varints are one or two bytes long.
        [byte @ ..0x80, rest @ ..] => {
            *bytes = rest;
            Some(i64::from(*byte >> 1) ^ -i64::from(*byte & 1))
        }
        [low, high @ ..0x80, rest @ ..] => {
            *bytes = rest;
            let value = i64::from(*high) << 7 | i64::from(*low & 0x7f);
            Some((value >> 1) ^ -(value & 1))
        }
        mut rest => {
            std::hint::cold_path();
            let value = read_varlong(&mut rest)?;
            *bytes = rest;
            Some(value)
        }
    }
}

/// The largest timestamp in a batch, and the offset that a leader indexes for it. This is the
/// offset of the first record with that timestamp or, in a compressed batch, of the last record.
/// Returns `None` if the records are malformed.
pub(super) fn max_timestamp_and_offset(
    batch: &[u8],
    header: &RecordBatchHeader,
) -> Option<(i64, Offset)> {
    if header.is_compressed() {
        return Some((header.max_timestamp, header.last_offset()));
    }
    let mut largest = (i64::MIN, 0);
    let mut records = &batch[RECORD_BATCH_OVERHEAD..];
    for expected in 0..i64::from(header.record_count) {
        let (delta, _) = read_deltas(&mut records).filter(|(_, offset)| *offset == expected)?;
        let timestamp = header.first_timestamp.checked_add(delta)?;
        if timestamp > largest.0 {
            largest = (timestamp, expected);
        }
    }
    let largest = (largest.0, Offset(header.base_offset.0.checked_add(largest.1)?));
    (records.is_empty() || header.record_count <= 0).then_some(largest)
}

/// The first record at or after this offset with at least this timestamp. A batch that cannot be
/// decompressed is treated as one record.
pub(super) fn first_record_since(
    batch: &Bytes,
    header: &RecordBatchHeader,
    timestamp: i64,
    from: Offset,
) -> Option<(i64, Offset)> {
    let mut found = None;
    let read = visit_records(header, batch, &mut |offset, record, _| {
        if record.timestamp >= timestamp && offset >= from {
            found.get_or_insert((record.timestamp, offset));
        }
    });
    if read.is_err() {
        let offset = header.base_offset.max(from);
        return (header.max_timestamp >= timestamp).then_some((header.max_timestamp, offset));
    }
    found
}
