//! Many short byte strings in few allocations.

use bytes::{Bytes, BytesMut};

const BLOCK_BYTES: usize = 16 * 1024;

/// Copies byte strings into blocks that they share. A block is freed with its last string.
#[derive(Debug, Default)]
pub struct Arena(BytesMut);

impl Arena {
    /// A copy of these bytes.
    #[inline(always)]
    pub fn copy(&mut self, bytes: &[u8]) -> Bytes {
        if self.0.capacity() < bytes.len() {
            self.0 = BytesMut::with_capacity(bytes.len().max(BLOCK_BYTES));
        }
        self.0.extend_from_slice(bytes);
        self.0.split().freeze()
    }
}
