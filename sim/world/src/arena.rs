//! An arena that packs many short byte strings into a few allocations.

use bytes::{Bytes, BytesMut};

const BLOCK_BYTES: usize = 16 * 1024;

/// Copies byte strings into shared blocks. A block is freed when its last string is dropped.
#[derive(Debug, Default)]
pub struct Arena(BytesMut);

impl Arena {
    /// Copies `bytes` into the arena.
    #[inline(always)]
    pub fn copy(&mut self, bytes: &[u8]) -> Bytes {
        if self.0.capacity() < bytes.len() {
            self.0 = BytesMut::with_capacity(bytes.len().max(BLOCK_BYTES));
        }
        self.0.extend_from_slice(bytes);
        self.0.split().freeze()
    }
}
