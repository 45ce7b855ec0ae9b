//! Stores file content in fixed-size chunks, so that a growing file is never copied. Identical
//! chunks are deduplicated, because the replicas of a partition hold the same bytes. Old chunks are
//! compressed.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::ops::Range;
use std::rc::Rc;

use bytes::Bytes;

use super::compression::{compress, decompress};
use crate::arena::Arena;

const CHUNK_BYTES: usize = 16 * 1024;

/// The number of most recent full chunks per world that stay uncompressed (16 MiB).
const RECENT_CHUNKS: usize = 1024;

/// The number of most recent full chunks that a new chunk is compared with. The replicas of a
/// partition fill the same chunk at almost the same time.
const COMPARED_CHUNKS: usize = 24;

/// A full chunk that may be shared between files.
#[derive(Clone)]
struct SharedChunk(Rc<RefCell<ChunkContent>>);

enum ChunkContent {
    Plain(Bytes),
    Compressed(Box<[u8]>),
}

impl SharedChunk {
    fn new(content: Vec<u8>) -> Self {
        Self(Rc::new(RefCell::new(ChunkContent::Plain(content.into()))))
    }

    fn bytes(&self) -> Bytes {
        match &*self.0.borrow() {
            ChunkContent::Plain(bytes) => bytes.clone(),
            ChunkContent::Compressed(compressed) => decompress(compressed, CHUNK_BYTES).into(),
        }
    }

    /// Whether the chunk is uncompressed and equal to `content`.
    fn is_plain(&self, content: &[u8]) -> bool {
        matches!(&*self.0.borrow(), ChunkContent::Plain(bytes) if bytes == content)
    }

    fn compress(&self) {
        let compressed = compress(&self.bytes());
        *self.0.borrow_mut() = ChunkContent::Compressed(compressed);
    }
}

/// The most recent full chunks across all disks in a world, and an arena for reads from partial
/// chunks.
#[derive(Clone, Default)]
pub(crate) struct RecentChunks(Rc<RefCell<VecDeque<SharedChunk>>>, Rc<RefCell<Arena>>);

impl RecentChunks {
    /// Returns a chunk with the given content, reusing a recent chunk if possible.
    fn share(&self, content: Vec<u8>) -> SharedChunk {
        let mut recent = self.0.borrow_mut();
        let mut compared = recent.iter().rev().take(COMPARED_CHUNKS);
        if let Some(same) = compared.find(|chunk| chunk.is_plain(&content)) {
            return same.clone();
        }
        let chunk = SharedChunk::new(content);
        recent.push_back(chunk.clone());
        if recent.len() > RECENT_CHUNKS
            && let Some(old) = recent.pop_front()
        {
            old.compress();
        }
        chunk
    }
}

#[derive(Default)]
pub(super) struct ChunkedBytes {
    full: Vec<SharedChunk>,
    /// The last chunk, which is never full.
    last: Vec<u8>,
    recent: RecentChunks,
}

impl ChunkedBytes {
    pub(super) fn new(recent: RecentChunks) -> Self {
        Self { full: Vec::new(), last: Vec::new(), recent }
    }

    #[inline]
    pub(super) fn len(&self) -> usize {
        self.full.len() * CHUNK_BYTES + self.last.len()
    }

    #[inline]
    pub(super) fn append(&mut self, bytes: &[u8]) {
        if self.last.len() + bytes.len() < self.last.capacity().min(CHUNK_BYTES) {
            self.last.extend_from_slice(bytes);
        } else {
            self.grow_and_append(bytes);
        }
    }

    #[inline(never)]
    fn grow_and_append(&mut self, mut bytes: &[u8]) {
        while self.last.len() + bytes.len() >= CHUNK_BYTES {
            let (here, rest) = bytes.split_at(CHUNK_BYTES - self.last.len());
            self.last.extend_from_slice(here);
            self.full.push(self.recent.share(std::mem::take(&mut self.last)));
            bytes = rest;
        }
        // Most files stay small, so only the chunks after the first one are allocated at full size.
        if self.last.capacity() == 0 && !self.full.is_empty() && !bytes.is_empty() {
            self.last.reserve_exact(CHUNK_BYTES);
        }
        self.last.extend_from_slice(bytes);
    }

    /// `offset` must not be beyond the end.
    pub(super) fn write(&mut self, offset: usize, bytes: &[u8]) {
        let (mut over, beyond) = bytes.split_at(bytes.len().min(self.len() - offset));
        for (chunk, range) in chunk_ranges(offset..offset + over.len()) {
            let (here, rest) = over.split_at(range.len());
            self.change(chunk, |content| content[range].copy_from_slice(here));
            over = rest;
        }
        self.append(beyond);
    }

    /// Modifies a chunk using copy-on-write, so that other files are unaffected.
    fn change(&mut self, chunk: usize, change: impl FnOnce(&mut [u8])) {
        match self.full.get_mut(chunk) {
            Some(shared) => {
                let mut own = shared.bytes().to_vec();
                change(&mut own);
                *shared = SharedChunk::new(own);
            }
            None => change(&mut self.last),
        }
    }

    /// Reads a range, which must lie within the file.
    pub(super) fn read(&self, range: Range<usize>) -> Bytes {
        let mut parts = chunk_ranges(range.clone());
        match (parts.next(), parts.next()) {
            (None, _) => Bytes::new(),
            (Some((chunk, only)), None) => match self.full.get(chunk) {
                Some(full) => full.bytes().slice(only),
                None => self.recent.1.borrow_mut().copy(&self.last[only]),
            },
            (Some(first), Some(second)) => {
                let mut bytes = Vec::with_capacity(range.len());
                for (chunk, part) in [first, second].into_iter().chain(parts) {
                    match self.full.get(chunk) {
                        Some(full) => bytes.extend_from_slice(&full.bytes()[part]),
                        None => bytes.extend_from_slice(&self.last[part]),
                    }
                }
                bytes.into()
            }
        }
    }

    pub(super) fn truncate(&mut self, len: usize) {
        if len / CHUNK_BYTES < self.full.len() {
            self.last = self.full[len / CHUNK_BYTES].bytes().to_vec();
            self.full.truncate(len / CHUNK_BYTES);
        }
        self.last.truncate(len - self.full.len() * CHUNK_BYTES);
    }

    /// Flips the bits of `mask` in one byte.
    pub(super) fn flip(&mut self, at: usize, mask: u8) {
        self.change(at / CHUNK_BYTES, |content| content[at % CHUNK_BYTES] ^= mask);
    }
}

/// Splits a byte range into chunk indexes and the range within each chunk.
fn chunk_ranges(range: Range<usize>) -> impl Iterator<Item = (usize, Range<usize>)> {
    let mut at = range.start;
    std::iter::from_fn(move || {
        (at < range.end).then(|| {
            let chunk = at / CHUNK_BYTES;
            let from = at % CHUNK_BYTES;
            let until = (from + (range.end - at)).min(CHUNK_BYTES);
            at += until - from;
            (chunk, from..until)
        })
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::{CHUNK_BYTES, ChunkedBytes};

    fn length() -> impl Strategy<Value = usize> {
        prop_oneof![0..40_usize, CHUNK_BYTES - 2..CHUNK_BYTES + 3, 0..3 * CHUNK_BYTES]
    }

    proptest! {
        #[test]
        fn chunks_behave_like_one_vector(
            changes in prop::collection::vec((0..4, any::<usize>(), length()), 1..24),
            (from, length) in (any::<usize>(), 0..3 * CHUNK_BYTES),
        ) {
            let mut content = ChunkedBytes::default();
            let mut plain = Vec::<u8>::new();
            for (number, (kind, at, length)) in (1..).zip(changes) {
                let bytes = vec![number; length];
                let at = at % (plain.len() + 1);
                match kind {
                    0 => {
                        content.append(&bytes);
                        plain.extend(bytes);
                    }
                    1 => {
                        content.write(at, &bytes);
                        let end = plain.len().min(at + length);
                        plain.splice(at..end, bytes);
                    }
                    2 => {
                        content.truncate(at);
                        plain.truncate(at);
                    }
                    _ => {
                        if let Some(byte) = plain.get_mut(at) {
                            *byte ^= 4;
                            content.flip(at, 4);
                        }
                    }
                }
                prop_assert_eq!(content.len(), plain.len());
            }
            let from = from % (plain.len() + 1);
            let until = (from + length).min(plain.len());
            prop_assert_eq!(&content.read(from..until)[..], &plain[from..until]);
            prop_assert_eq!(&content.read(0..plain.len())[..], &plain[..]);
        }
    }
}
