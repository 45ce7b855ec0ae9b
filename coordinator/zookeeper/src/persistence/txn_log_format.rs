//! The format of a transaction log: a header, then `checksum | length | payload | 'B'` for each
//! transaction.
//!
//! The reader tolerates the effect of a power loss (a truncated file) and reports all other
//! corruption. It does not decode the payloads.

use adler2::adler32_slice;
use bytes::{Buf, Bytes, BytesMut};

use crate::jute::OutputArchive;

/// `ZKLG`.
const MAGIC: i32 = 0x5a4b_4c47;
const VERSION: i32 = 2;
pub(super) const HEADER_LEN: usize = 16;
/// The length of the prefix before each payload: the checksum (8 bytes) and the length (4 bytes).
const ENTRY_PREFIX_LEN: usize = 12;
/// The byte `B`, which follows each payload. If it is missing, the entry was only partially
/// written.
const END_OF_ENTRY: u8 = 0x42;
/// The default of `jute.maxbuffer`, and the margin that ZooKeeper adds when it reads its own files.
const MAX_PAYLOAD_LEN: usize = 0xf_ffff + 1024;

pub(super) fn file_header() -> Bytes {
    let mut out = OutputArchive::new();
    out.int(MAGIC).int(VERSION).long(0);
    out.finish()
}

/// Encodes one transaction as a log entry.
pub(super) fn encode_entry(payload: &[u8]) -> Bytes {
    let mut out = OutputArchive::new();
    out.long(i64::from(adler32_slice(payload))).buffer(Some(payload)).raw(&[END_OF_ENTRY]);
    out.finish()
}

/// The payloads of a whole file, up to its first entry that is incomplete or corrupt.
pub fn read_payloads(file: &[u8]) -> Vec<Bytes> {
    let mut reader = TxnLogReader::default();
    reader.push(file);
    let mut payloads = Vec::new();
    while let Ok(NextEntry::Payload(_, payload)) = reader.next() {
        payloads.push(payload);
    }
    payloads
}

/// Why a log file is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LogCorruption {
    /// The file was created, but its header was not written completely (ZOOKEEPER-1621).
    ShortHeader,
    WrongHeader,
    /// The length of an entry is out of range.
    InvalidLength,
    /// An entry is complete, but its checksum does not match.
    ChecksumMismatch,
}

impl LogCorruption {
    pub const fn describe(self) -> &'static str {
        match self {
            Self::ShortHeader => "the header is not complete",
            Self::WrongHeader => "the header is not a transaction log header",
            Self::InvalidLength => "invalid entry length",
            Self::ChecksumMismatch => "entry checksum mismatch",
        }
    }
}

/// What a [`TxnLogReader`] finds next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum NextEntry {
    /// A payload, and the offset of its entry in the file.
    Payload(u64, Bytes),
    NeedsMoreBytes,
    /// The end of the file, zero padding, or an entry that was not written completely.
    End,
}

/// Reads a log file in chunks.
#[derive(Clone, Debug, Default)]
pub(super) struct TxnLogReader {
    buffer: BytesMut,
    /// The offset of the buffer in the file.
    buffer_offset: u64,
    header_read: bool,
    end_of_file: bool,
}

impl TxnLogReader {
    /// The file offset of the next chunk.
    pub fn offset(&self) -> u64 {
        self.buffer_offset + self.buffer.len() as u64
    }

    /// Adds the next chunk. An empty chunk marks the end of the file.
    pub fn push(&mut self, piece: &[u8]) {
        self.end_of_file |= piece.is_empty();
        self.buffer.extend_from_slice(piece);
    }

    pub fn next(&mut self) -> Result<NextEntry, LogCorruption> {
        let short = if self.end_of_file { NextEntry::End } else { NextEntry::NeedsMoreBytes };
        if !self.header_read {
            let is_short = self.buffer.len() < HEADER_LEN;
            if is_short || self.buffer[..8] != file_header()[..8] {
                return if !is_short && !self.is_blank() {
                    Err(LogCorruption::WrongHeader)
                } else if self.end_of_file {
                    Err(LogCorruption::ShortHeader)
                } else {
                    Ok(NextEntry::NeedsMoreBytes)
                };
            }
            self.skip(HEADER_LEN);
            self.header_read = true;
        }
        let Some((checksum, length)) = self.prefix() else { return Ok(short) };
        let length = match usize::try_from(length) {
            Ok(0) => return Ok(NextEntry::End),
            Ok(length) if length <= MAX_PAYLOAD_LEN => length,
            Err(_) if length == -1 => return Ok(NextEntry::End),
            _ => return Err(LogCorruption::InvalidLength),
        };
        let Some(end) = self.buffer.get(ENTRY_PREFIX_LEN + length) else { return Ok(short) };
        if *end != END_OF_ENTRY {
            return Ok(NextEntry::End);
        }
        let payload = Bytes::copy_from_slice(&self.buffer[ENTRY_PREFIX_LEN..][..length]);
        if checksum != i64::from(adler32_slice(&payload)) {
            return Err(LogCorruption::ChecksumMismatch);
        }
        let begin = self.buffer_offset;
        self.skip(ENTRY_PREFIX_LEN + length + 1);
        Ok(NextEntry::Payload(begin, payload))
    }

    /// Whether the file contains only a partial header followed by zeros. A power loss can leave a
    /// preallocated file in this state.
    fn is_blank(&self) -> bool {
        let header = file_header();
        let same = self.buffer.iter().zip(&header).take_while(|(found, ours)| found == ours);
        self.buffer.iter().skip(same.count()).all(|byte| *byte == 0)
    }

    /// The checksum and the length of the next entry.
    fn prefix(&self) -> Option<(i64, i32)> {
        let (checksum, rest) = self.buffer.split_first_chunk()?;
        let (length, _) = rest.split_first_chunk()?;
        Some((i64::from_be_bytes(*checksum), i32::from_be_bytes(*length)))
    }

    fn skip(&mut self, length: usize) {
        self.buffer_offset += length as u64;
        self.buffer.advance(length);
    }
}
