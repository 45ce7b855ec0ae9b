//! Record batches in message format v2.
//!
//! Brokers store the bytes of a batch, and usually change only its offset and leader epoch. Formats
//! 0 and 1 are not supported.

use bytes::{BufMut, Bytes, BytesMut};

use super::{Malformed, compression};
pub use crate::compression::Compression;
use crate::id::{LeaderEpoch, Offset, ProducerIdAndEpoch, TransactionResult};
use crate::varint::read_varlong;

/// The size of a batch without records.
pub const RECORD_BATCH_OVERHEAD: usize = 61;

/// The size of the base offset and length fields, which the length does not include.
const LOG_OVERHEAD: usize = 12;

/// The checksum covers everything from this position onwards.
const ATTRIBUTES_OFFSET: usize = 21;

/// Bit masks for the batch attributes.
const CODEC: i16 = 0x07;
const LOG_APPEND_TIME: i16 = 0x08;
const TRANSACTIONAL: i16 = 0x10;
const CONTROL: i16 = 0x20;

/// The fixed part of a record batch (RecordBatch v2).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordBatchHeader {
    /// The offset of the first record.
    pub base_offset: Offset,
    /// The size of the whole batch in bytes.
    pub size: usize,
    pub partition_leader_epoch: LeaderEpoch,
    /// CRC-32C of everything from the attributes on.
    pub crc: u32,
    /// Compression (bits 0–2), timestamp type (3), transactional (4), control (5).
    pub attributes: i16,
    pub last_offset_delta: i32,
    /// Milliseconds since the Unix epoch.
    pub first_timestamp: i64,
    /// Milliseconds since the Unix epoch.
    pub max_timestamp: i64,
    /// -1 without idempotence.
    pub producer_id: i64,
    /// -1 without idempotence.
    pub producer_epoch: i16,
    /// -1 without idempotence.
    pub base_sequence: i32,
    pub record_count: i32,
}

impl RecordBatchHeader {
    /// Reads the header; the batch itself may be incomplete.
    ///
    /// # Errors
    /// Fails if there are fewer than [`RECORD_BATCH_OVERHEAD`] bytes, the declared size is smaller
    /// than that, or the message format is not v2.
    #[inline]
    pub fn read(bytes: &[u8]) -> Result<Self, Malformed> {
        let Some(head) = bytes.first_chunk::<RECORD_BATCH_OVERHEAD>() else {
            return Err(Malformed::new("a batch shorter than its header"));
        };
        let size = LOG_OVERHEAD as i64 + i64::from(i32::from_be_bytes(read_at(head, 8)));
        if size < RECORD_BATCH_OVERHEAD as i64 {
            return Err(Malformed::new("a batch whose length is less than its header"));
        }
        if head[16] != 2 {
            return Err(Malformed::new("a batch whose message format is not v2"));
        }
        Ok(Self {
            base_offset: Offset(i64::from_be_bytes(read_at(head, 0))),
            size: size as usize,
            partition_leader_epoch: LeaderEpoch(i32::from_be_bytes(read_at(head, 12))),
            crc: u32::from_be_bytes(read_at(head, 17)),
            attributes: i16::from_be_bytes(read_at(head, 21)),
            last_offset_delta: i32::from_be_bytes(read_at(head, 23)),
            first_timestamp: i64::from_be_bytes(read_at(head, 27)),
            max_timestamp: i64::from_be_bytes(read_at(head, 35)),
            producer_id: i64::from_be_bytes(read_at(head, 43)),
            producer_epoch: i16::from_be_bytes(read_at(head, 51)),
            base_sequence: i32::from_be_bytes(read_at(head, 53)),
            record_count: i32::from_be_bytes(read_at(head, 57)),
        })
    }

    pub fn last_offset(&self) -> Offset {
        Offset(self.base_offset.0.saturating_add(i64::from(self.last_offset_delta)))
    }

    pub fn next_offset(&self) -> Offset {
        Offset(self.last_offset().0.saturating_add(1))
    }

    pub fn is_compressed(&self) -> bool {
        self.attributes & CODEC != 0
    }

    /// `None` for an unknown codec.
    pub fn compression(&self) -> Option<Compression> {
        Compression::of_id(self.attributes & CODEC)
    }

    /// Whether the batch uses `LogAppendTime`, in which case `max_timestamp` applies to all its
    /// records.
    pub fn has_append_time(&self) -> bool {
        self.attributes & LOG_APPEND_TIME != 0
    }

    /// Whether the length and the checksum of the batch with this header are correct.
    #[inline]
    pub fn is_valid_for(&self, batch: &[u8]) -> bool {
        self.is_valid_with(batch, crc32c::crc32c)
    }

    /// Like [`Self::is_valid_for`], but takes a checksum function such as
    /// [`machine::Context::crc32c`], which is faster for batches in transit.
    #[inline]
    pub fn is_valid_with(&self, batch: &[u8], crc32c: impl FnOnce(&[u8]) -> u32) -> bool {
        self.size == batch.len() && self.crc == crc32c(&batch[ATTRIBUTES_OFFSET..])
    }

    pub fn producer(&self) -> ProducerIdAndEpoch {
        ProducerIdAndEpoch { id: self.producer_id, epoch: self.producer_epoch }
    }

    /// Whether the batch is part of a transaction or is a transaction marker.
    pub fn is_transactional(&self) -> bool {
        self.attributes & TRANSACTIONAL != 0
    }

    /// Like [`Self::is_transactional`], but works on raw batch bytes without parsing the rest of
    /// the header.
    #[inline(always)]
    pub fn is_transactional_batch(bytes: &[u8]) -> bool {
        bytes.get(ATTRIBUTES_OFFSET + 1).is_some_and(|low| i16::from(*low) & TRANSACTIONAL != 0)
    }

    /// Whether this is a control batch (a transaction marker).
    pub fn is_control(&self) -> bool {
        self.attributes & CONTROL != 0
    }

    /// The reason why a leader would reject this batch from a client, if any
    /// (`LogValidator.validateBatch`).
    pub fn validation_error(&self) -> Option<&'static str> {
        if self.last_offset_delta < 0 {
            Some("Batch has an invalid offset range")
        } else if self.record_count <= 0 {
            Some("Invalid reported count for record batch")
        } else if i64::from(self.last_offset_delta) + 1 != i64::from(self.record_count) {
            Some("Inconsistent batch offset range and count of records")
        } else if self.producer_id >= 0 && self.base_sequence < 0 {
            Some("Invalid sequence number in record batch with producerId")
        } else if self.is_control() {
            Some("Clients are not allowed to write control records")
        } else {
            None
        }
    }
}

fn read_at<const N: usize>(head: &[u8; RECORD_BATCH_OVERHEAD], at: usize) -> [u8; N] {
    head[at..].first_chunk().copied().expect("all numbers are inside the header")
}

/// Whether the length and the checksum of a batch are correct.
pub fn is_valid(batch: &[u8]) -> bool {
    RecordBatchHeader::read(batch).is_ok_and(|header| header.is_valid_for(batch))
}

/// Sets the base offset and leader epoch. The checksum does not cover these fields.
pub fn set_offset_and_epoch(batch: &mut BytesMut, base: Offset, epoch: LeaderEpoch) {
    assert!(batch.len() >= RECORD_BATCH_OVERHEAD, "the batch must be complete");
    batch[..8].copy_from_slice(&base.0.to_be_bytes());
    batch[LOG_OVERHEAD..16].copy_from_slice(&epoch.0.to_be_bytes());
}

/// Returns the batch with an idempotent producer's id, epoch and sequence set
/// (`MemoryRecordsBuilder.setProducerState`).
///
/// # Panics
/// If the batch is not complete.
pub fn with_producer(batch: &Bytes, id: i64, epoch: i16, base_sequence: i32) -> Bytes {
    with_producer_state(batch, ProducerIdAndEpoch { id, epoch }, base_sequence, 0)
}

/// Like [`with_producer`], for a transactional batch.
pub fn in_transaction(batch: &Bytes, producer: ProducerIdAndEpoch, base_sequence: i32) -> Bytes {
    with_producer_state(batch, producer, base_sequence, TRANSACTIONAL)
}

/// Converts the batch to a control batch without a producer id, as used in the metadata log.
pub fn as_control(batch: &Bytes) -> Bytes {
    with_producer_state(batch, ProducerIdAndEpoch::NONE, -1, CONTROL)
}

fn with_producer_state(
    batch: &Bytes,
    producer: ProducerIdAndEpoch,
    base_sequence: i32,
    attributes: i16,
) -> Bytes {
    let mut batch = batch.to_vec();
    set_producer_state(&mut batch, producer, base_sequence, false);
    batch[ATTRIBUTES_OFFSET + 1] |= attributes as u8;
    set_checksum(&mut batch, crc32c::crc32c);
    batch.into()
}

/// Sets the producer state of a complete batch in place. Call [`set_checksum`] afterwards.
#[inline]
pub fn set_producer_state(
    batch: &mut [u8],
    producer: ProducerIdAndEpoch,
    base_sequence: i32,
    is_transactional: bool,
) {
    assert!(batch.len() >= RECORD_BATCH_OVERHEAD, "the batch must be complete");
    if is_transactional {
        batch[ATTRIBUTES_OFFSET + 1] |= TRANSACTIONAL as u8;
    }
    batch[43..51].copy_from_slice(&producer.id.to_be_bytes());
    batch[51..53].copy_from_slice(&producer.epoch.to_be_bytes());
    batch[53..57].copy_from_slice(&base_sequence.to_be_bytes());
}

/// The record of a control batch, which ends a transaction in one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EndTransactionMarker {
    pub result: TransactionResult,
    /// The epoch in which the coordinator became the leader of its `__transaction_state` partition.
    pub coordinator_epoch: LeaderEpoch,
}

impl EndTransactionMarker {
    /// Builds the control batch. `timestamp` is in ms since the Unix epoch.
    pub fn to_batch(self, producer: ProducerIdAndEpoch, timestamp: i64) -> Bytes {
        // The key and the value each start with a version number.
        let value = [&[0, 0], &self.coordinator_epoch.0.to_be_bytes()[..]].concat();
        let mut batch = BatchBuilder::with_capacity(0);
        batch.push(timestamp, Some(&[0, 0, 0, self.result as u8]), Some(&value));
        with_producer_state(&batch.finish().0, producer, -1, TRANSACTIONAL | CONTROL)
    }

    /// Reads the marker from the batch at the start of `bytes`, if it is a control batch.
    pub fn read(header: &RecordBatchHeader, bytes: &[u8]) -> Option<Self> {
        if !header.is_control() {
            return None;
        }
        let batch = bytes.get(..header.size)?;
        let (_, Record { key, value, .. }) =
            read_records(&Bytes::copy_from_slice(batch)).ok()?.pop()?;
        let result = match key?.get(2..4)? {
            [0, 0] => TransactionResult::Abort,
            [0, 1] => TransactionResult::Commit,
            _ => return None,
        };
        let epoch = i32::from_be_bytes(*value?.get(2..)?.first_chunk()?);
        Some(Self { result, coordinator_epoch: LeaderEpoch(epoch) })
    }
}

/// Splits bytes into batches without copying them. An incomplete batch at the end is omitted.
/// Checksums are not verified.
///
/// # Errors
/// See [`RecordBatchHeader::read`].
pub fn split_batches(bytes: &Bytes) -> Result<Vec<(RecordBatchHeader, Bytes)>, Malformed> {
    let mut batches = Vec::new();
    let mut place = 0;
    while bytes.len() - place >= RECORD_BATCH_OVERHEAD {
        let header = RecordBatchHeader::read(&bytes[place..])?;
        if header.size > bytes.len() - place {
            break;
        }
        batches.push((header, bytes.slice(place..place + header.size)));
        place += header.size;
    }
    Ok(batches)
}

/// A record without its offset and its headers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// Milliseconds since the Unix epoch.
    pub timestamp: i64,
    pub key: Option<Bytes>,
    pub value: Option<Bytes>,
}

/// Builds a batch of uncompressed records with base offset 0, as a producer does.
///
/// # Panics
/// If there are no records.
pub fn build_batch(records: &[Record]) -> Bytes {
    let mut batch = BatchBuilder::with_capacity(0);
    for Record { timestamp, key, value } in records {
        batch.push(*timestamp, key.as_deref(), value.as_deref());
    }
    batch.finish().0
}

/// Writes the records of a batch one after the other, without collecting them first.
pub struct BatchBuilder {
    batch: Vec<u8>,
    count: i32,
    first_timestamp: i64,
    max_timestamp: i64,
}

impl BatchBuilder {
    /// Creates an empty batch with a capacity of `bytes`.
    pub fn with_capacity(bytes: usize) -> Self {
        let mut batch = Vec::with_capacity(bytes.max(RECORD_BATCH_OVERHEAD));
        batch.resize(RECORD_BATCH_OVERHEAD, 0);
        Self { batch, count: 0, first_timestamp: 0, max_timestamp: i64::MIN }
    }

    /// The size of the batch so far.
    #[expect(clippy::len_without_is_empty, reason = "a batch is never empty")]
    pub fn len(&self) -> usize {
        self.batch.len()
    }

    /// Adds a record without headers. `timestamp` is in ms since the Unix epoch.
    pub fn push(&mut self, timestamp: i64, key: Option<&[u8]>, value: Option<&[u8]>) {
        self.push_with_headers(timestamp, key, value, &[]);
    }

    /// Adds a record. `headers` contains name-value pairs.
    #[inline]
    pub fn push_with_headers(
        &mut self,
        timestamp: i64,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: &[[&[u8]; 2]],
    ) {
        if self.count == 0 {
            self.first_timestamp = timestamp;
        }
        self.max_timestamp = self.max_timestamp.max(timestamp);
        let deltas = [timestamp.wrapping_sub(self.first_timestamp), i64::from(self.count)];
        let field_size = |field: Option<&[u8]>| {
            field.map_or(1, |bytes| varint_size(bytes.len() as i64) + bytes.len())
        };
        let deltas_size = varint_size(deltas[0]) + varint_size(deltas[1]);
        let header_sizes = headers.as_flattened().iter().map(|field| field_size(Some(field)));
        let headers_size = varint_size(headers.len() as i64) + header_sizes.sum::<usize>();
        // One byte of attributes comes first.
        let size = 1 + deltas_size + field_size(key) + field_size(value) + headers_size;
        put_varint(&mut self.batch, size as i64);
        self.batch.push(0);
        deltas.into_iter().for_each(|delta| put_varint(&mut self.batch, delta));
        for field in [key, value] {
            put_varint(&mut self.batch, field.map_or(-1, |bytes| bytes.len() as i64));
            self.batch.extend_from_slice(field.unwrap_or_default());
        }
        put_varint(&mut self.batch, headers.len() as i64);
        for field in headers.as_flattened() {
            put_varint(&mut self.batch, field.len() as i64);
            self.batch.extend_from_slice(field);
        }
        self.count += 1;
    }

    /// Returns the finished batch and its checksum.
    ///
    /// # Panics
    /// If there are no records.
    pub fn finish(self) -> (Bytes, u32) {
        let Self { mut batch, count, first_timestamp, max_timestamp } = self;
        assert!(count > 0, "a batch has at least one record");
        let length = batch.len() - LOG_OVERHEAD;
        let mut head = &mut batch[..ATTRIBUTES_OFFSET];
        head.put_i64(0);
        head.put_i32(i32::try_from(length).expect("a batch is far smaller than 2 GiB"));
        head.put_i32(LeaderEpoch::UNKNOWN.0);
        head.put_i8(2);
        let mut rest = &mut batch[ATTRIBUTES_OFFSET..RECORD_BATCH_OVERHEAD];
        rest.put_i16(0);
        rest.put_i32(count - 1);
        rest.put_i64(first_timestamp);
        rest.put_i64(max_timestamp);
        // Without idempotence there is no producer id, producer epoch or sequence number.
        rest.put_i64(-1);
        rest.put_i16(-1);
        rest.put_i32(-1);
        rest.put_i32(count);
        let crc = set_checksum(&mut batch, crc32c::crc32c);
        (batch.into(), crc)
    }
}

/// Sets the timestamp (ms since the Unix epoch) of a batch whose records all share one timestamp.
/// Call [`set_checksum`] afterwards.
#[inline]
pub fn set_timestamp(batch: &mut [u8], timestamp: i64) {
    batch[27..35].copy_from_slice(&timestamp.to_be_bytes());
    batch[35..43].copy_from_slice(&timestamp.to_be_bytes());
}

/// Computes, stores and returns the checksum of a complete batch.
pub fn set_checksum(batch: &mut [u8], crc32c: impl FnOnce(&[u8]) -> u32) -> u32 {
    let crc = crc32c(&batch[ATTRIBUTES_OFFSET..]);
    batch[17..ATTRIBUTES_OFFSET].copy_from_slice(&crc.to_be_bytes());
    crc
}

const fn zigzag(value: i64) -> u64 {
    ((value << 1) ^ (value >> 63)) as u64
}

const fn varint_size(value: i64) -> usize {
    (70 - (zigzag(value) | 1).leading_zeros() as usize) / 7
}

fn put_varint(batch: &mut Vec<u8>, value: i64) {
    let mut left = zigzag(value);
    while left >= 0x80 {
        batch.push(left as u8 | 0x80);
        left >>= 7;
    }
    batch.push(left as u8);
}

/// Reads the records of an uncompressed batch with their offsets, without copying them.
///
/// # Errors
/// Fails if the batch is incomplete, compressed or invalid.
pub fn read_records(batch: &Bytes) -> Result<Vec<(Offset, Record)>, Malformed> {
    let header = RecordBatchHeader::read(batch)?;
    if header.size != batch.len() {
        return Err(Malformed::new("an incomplete batch"));
    }
    if header.is_compressed() {
        return Err(Malformed::new("a compressed batch"));
    }
    let mut reader = RecordReader { bytes: batch, position: RECORD_BATCH_OVERHEAD };
    let mut records = Vec::new();
    for _ in 0..header.record_count {
        records.push(reader.record(&header)?);
    }
    if reader.position != batch.len() {
        return Err(Malformed::new("bytes after the last record of a batch"));
    }
    Ok(records)
}

/// Whether the first record of an uncompressed batch has a key.
pub fn starts_with_key(header: &RecordBatchHeader, batch: &Bytes) -> bool {
    let mut reader = RecordReader { bytes: batch, position: RECORD_BATCH_OVERHEAD };
    !header.is_compressed() && reader.record(header).is_ok_and(|(_, record)| record.key.is_some())
}

/// Calls `visit` with the offset, the fields and the bytes of each record of a complete batch,
/// which may be compressed.
///
/// # Errors
/// Fails if the records are invalid or decompress to more than 32 MiB.
pub fn visit_records(
    header: &RecordBatchHeader,
    batch: &Bytes,
    visit: &mut dyn FnMut(Offset, &Record, &[u8]),
) -> Result<(), Malformed> {
    visit_uncompressed_records(header, &uncompressed_records(header, batch)?, visit)
}

/// Returns the names and values of a record's headers, given the raw record bytes from
/// [`visit_records`]. A null value is empty.
pub fn headers(record: &[u8]) -> Option<Vec<(Bytes, Bytes)>> {
    let mut reader = RecordReader { bytes: &Bytes::copy_from_slice(record), position: 0 };
    // Skip the length, attributes, timestamp and offset, then the key and value.
    for _ in 0..4 {
        reader.varint().ok()?;
    }
    reader.field().ok()?;
    reader.field().ok()?;
    let mut found = Vec::new();
    for _ in 0..reader.varint().ok()? {
        found.push((reader.field().ok()??, reader.field().ok()?.unwrap_or_default()));
    }
    Some(found)
}

/// The bytes of all records of a complete batch.
///
/// # Errors
/// Fails if the codec is unknown, or the compressed data is invalid or decompresses to more than 32
/// MiB.
pub fn uncompressed_records(header: &RecordBatchHeader, batch: &Bytes) -> Result<Bytes, Malformed> {
    let bytes = batch.slice(RECORD_BATCH_OVERHEAD..);
    if !header.is_compressed() {
        return Ok(bytes);
    }
    let records = header.compression().and_then(|codec| compression::decompress(codec, &bytes));
    records.map(Bytes::from).ok_or_else(|| Malformed::new("invalid compressed records"))
}

/// Like [`visit_records`], but takes the result of [`uncompressed_records`].
///
/// # Errors
/// Fails if the records are invalid or their count does not match the header.
pub fn visit_uncompressed_records(
    header: &RecordBatchHeader,
    records: &Bytes,
    visit: &mut dyn FnMut(Offset, &Record, &[u8]),
) -> Result<(), Malformed> {
    let mut reader = RecordReader { bytes: records, position: 0 };
    for _ in 0..header.record_count {
        let start = reader.position;
        let (offset, record) = reader.record(header)?;
        visit(offset, &record, &records[start..reader.position]);
    }
    if reader.position != records.len() {
        return Err(Malformed::new("bytes after the last record of a batch"));
    }
    Ok(())
}

/// Like [`read_records`], but also accepts compressed batches.
///
/// # Errors
/// See [`visit_records`].
pub fn decompress_records(batch: &Bytes) -> Result<Vec<(Offset, Record)>, Malformed> {
    let header = RecordBatchHeader::read(batch)?;
    let mut records = Vec::new();
    visit_records(&header, batch, &mut |offset, record, _| records.push((offset, record.clone())))?;
    Ok(records)
}

/// Rebuilds the batch with a subset of the raw records from [`visit_records`]
/// (`MemoryRecords.filterTo`). The batch keeps its offset range and producer state, even if it
/// becomes empty.
pub fn with_records(header: &RecordBatchHeader, batch: &[u8], records: &[u8], count: i32) -> Bytes {
    let mut head = batch[..RECORD_BATCH_OVERHEAD].to_vec();
    head[57..].copy_from_slice(&count.to_be_bytes());
    let codec = if count > 0 { header.compression() } else { None };
    with_compression(&head, records, codec.unwrap_or(Compression::None))
}

/// Rebuilds the batch from its header and these uncompressed records, using `codec` for
/// compression.
pub fn with_compression(batch: &[u8], records: &[u8], codec: Compression) -> Bytes {
    let mut batch = batch[..RECORD_BATCH_OVERHEAD].to_vec();
    batch[ATTRIBUTES_OFFSET + 1] &= !CODEC as u8;
    batch[ATTRIBUTES_OFFSET + 1] |= codec as u8;
    batch.extend(compression::compress(codec, records));
    let length = (batch.len() - LOG_OVERHEAD) as u32;
    batch[8..LOG_OVERHEAD].copy_from_slice(&length.to_be_bytes());
    set_checksum(&mut batch, crc32c::crc32c);
    batch.into()
}

/// Returns the batch with a new maximum timestamp (`DefaultRecordBatch.setMaxTimestamp`).
pub fn with_max_timestamp(batch: &[u8], timestamp: i64, is_append_time: bool) -> Bytes {
    let mut batch = batch.to_vec();
    batch[ATTRIBUTES_OFFSET + 1] &= !LOG_APPEND_TIME as u8;
    if is_append_time {
        batch[ATTRIBUTES_OFFSET + 1] |= LOG_APPEND_TIME as u8;
    }
    batch[35..43].copy_from_slice(&timestamp.to_be_bytes());
    set_checksum(&mut batch, crc32c::crc32c);
    batch.into()
}

struct RecordReader<'a> {
    bytes: &'a Bytes,
    position: usize,
}

impl RecordReader<'_> {
    /// Reads the next record, skipping its headers.
    fn record(&mut self, header: &RecordBatchHeader) -> Result<(Offset, Record), Malformed> {
        let outside = || Malformed::new("a record with an invalid offset or timestamp");
        let length = self.varint()?;
        let end = self.end(length)?;
        // Skip the unused attributes.
        self.position = self.end(1)?;
        let created = header.first_timestamp.checked_add(self.varint()?).ok_or_else(outside)?;
        let timestamp = if header.has_append_time() { header.max_timestamp } else { created };
        let offset = header.base_offset.0.checked_add(self.varint()?).ok_or_else(outside)?;
        let key = self.field()?;
        let value = self.field()?;
        for _ in 0..self.varint()? {
            self.field()?;
            self.field()?;
        }
        if self.position != end {
            return Err(Malformed::new("a record with an invalid length"));
        }
        Ok((Offset(offset), Record { timestamp, key, value }))
    }

    fn varint(&mut self) -> Result<i64, Malformed> {
        let mut rest = self.bytes.get(self.position..).unwrap_or_default();
        let value = read_varlong(&mut rest);
        self.position = self.bytes.len() - rest.len();
        value.ok_or_else(|| Malformed::new("a record with an incomplete or overlong number"))
    }

    fn field(&mut self) -> Result<Option<Bytes>, Malformed> {
        match self.varint()? {
            -1 => Ok(None),
            length => self.take(length).map(Some),
        }
    }

    fn end(&self, length: i64) -> Result<usize, Malformed> {
        usize::try_from(length)
            .ok()
            .and_then(|length| self.position.checked_add(length))
            .filter(|end| *end <= self.bytes.len())
            .ok_or_else(|| Malformed::new("a record longer than its batch"))
    }

    fn take(&mut self, length: i64) -> Result<Bytes, Malformed> {
        let end = self.end(length)?;
        let taken = self.bytes.slice(self.position..end);
        self.position = end;
        Ok(taken)
    }
}

#[cfg(test)]
mod tests;
