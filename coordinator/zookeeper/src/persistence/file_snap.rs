//! The format of a snapshot file: a header, the tree as [`crate::data_tree::snapshot`] writes it, a
//! checksum, and an end marker.

use adler2::Adler32;
use bytes::Bytes;
use locales::phrase;

use super::disk_task::{OrPause, Pause};
use crate::data_tree::DataTree;
use crate::data_tree::snapshot::TreeDeserializer;
use crate::event::Cx;
use crate::id::Zxid;
use crate::jute::{Malformed, OutputArchive};

/// `ZKSN`.
const MAGIC: i32 = 0x5a4b_534e;
const VERSION: i32 = 2;
const HEADER_LEN: u64 = 16;
/// The end marker that follows the checksum: the string `/`.
const END_MARK: [u8; 5] = [0, 0, 0, 1, b'/'];
/// The combined length of the checksum and the end marker.
const TAIL_LEN: u64 = 8 + END_MARK.len() as u64;

pub(super) fn file_header() -> Bytes {
    let mut out = OutputArchive::new();
    out.int(MAGIC).int(VERSION).long(-1);
    out.finish()
}

/// The end of a snapshot file. The checksum covers everything before it.
pub(super) fn tail(checksum: u32) -> Bytes {
    let mut out = OutputArchive::new();
    out.long(i64::from(checksum)).raw(&END_MARK);
    out.finish()
}

/// The length of a snapshot file; `None` if the end marker is missing because the server crashed
/// while writing it.
pub(super) fn length_if_complete(path: &str, cx: &mut Cx) -> Result<Option<u64>, Pause> {
    let what = phrase!("disk-check-snapshot", "checking a snapshot");
    let length = cx.disk().len(path).or_pause(what)?;
    if length < HEADER_LEN + TAIL_LEN {
        return Ok(None);
    }
    let end = cx.disk().read(path, length - END_MARK.len() as u64, END_MARK.len());
    Ok((end.or_pause(what)?[..] == END_MARK).then_some(length))
}

/// The reader's progress after processing a chunk.
pub(super) enum ReadProgress {
    NeedsMoreBytes,
    /// The last chunk was read, and the checksum is valid.
    Complete(Box<DataTree>),
    /// The last chunk was read, but the file ends after the tree, without a checksum. The file
    /// looked complete because the tree and the file have the same end marker.
    Unfinished,
}

/// Reads a snapshot file in chunks.
pub(super) struct SnapshotReader {
    zxid: Zxid,
    length: u64,
    offset: u64,
    header: Vec<u8>,
    checksum: Adler32,
    tree: TreeDeserializer,
    tail: Vec<u8>,
}

impl SnapshotReader {
    /// Creates a reader for a file of this length, whose name contains `zxid`.
    pub fn new(zxid: Zxid, length: u64) -> Self {
        let checksum = Adler32::new();
        let tree = TreeDeserializer::new();
        Self { zxid, length, offset: 0, header: Vec::new(), checksum, tree, tail: Vec::new() }
    }

    /// The file offset of the next chunk.
    pub fn offset(&self) -> u64 {
        self.offset
    }

    pub fn push(&mut self, piece: &[u8]) -> Result<ReadProgress, Malformed> {
        let up_to = |end: u64, offset: u64, piece: &[u8]| {
            end.saturating_sub(offset).min(piece.len() as u64) as usize
        };
        let (head, rest) = piece.split_at(up_to(HEADER_LEN, self.offset, piece));
        let body_offset = self.offset + head.len() as u64;
        let (body, tail) = rest.split_at(up_to(self.length - TAIL_LEN, body_offset, rest));
        self.offset += piece.len() as u64;
        self.checksum.write_slice(head);
        self.header.extend_from_slice(head);
        if !body.is_empty() && self.header[..8] != file_header()[..8] {
            return Err(Malformed("header of a snapshot"));
        }
        self.checksum.write_slice(body);
        self.tree.push(body)?;
        self.tail.extend_from_slice(tail);
        if self.offset < self.length {
            return Ok(ReadProgress::NeedsMoreBytes);
        }
        if !self.tree.is_done() && self.tree.push(&self.tail)? && self.tree.remaining().is_empty() {
            return Ok(ReadProgress::Unfinished);
        }
        if !self.tree.remaining().is_empty() {
            return Err(Malformed("end of a snapshot"));
        }
        if self.tail[..] != self::tail(self.checksum.checksum())[..] {
            return Err(Malformed("checksum of a snapshot"));
        }
        std::mem::take(&mut self.tree).finish(self.zxid).map(Box::new).map(ReadProgress::Complete)
    }
}
