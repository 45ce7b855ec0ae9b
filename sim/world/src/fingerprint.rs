//! The fingerprint of a run: a rolling xxh3 hash over every step and every fault. It depends only
//! on what happened, not on memory addresses, hash map order or the build.

use machine::{CloseReason, DiskError, Input, Peer};
use twox_hash::XxHash3_64;

/// Longer byte strings are hashed separately first, which avoids copying them.
const INLINE_BYTES_MAX: usize = 512;
/// The buffer is folded into the hash when it exceeds this size. Hashing many steps together is
/// cheaper than hashing each separately.
const BUFFER_BYTES_MAX: usize = 16 * 1024;

/// The rolling hash, and the bytes added since it was last folded.
#[derive(Default)]
pub(crate) struct Fingerprint {
    hash: u64,
    buffer: Vec<u8>,
    /// The batches that machines most recently checksummed, newest first. A batch is verified, sent
    /// and written several times in a row, and comparing is faster than hashing. Several are kept
    /// because a lingering producer has built its next batch by then.
    last_batches: [KnownBatch; 3],
}

#[derive(Default)]
struct KnownBatch {
    bytes: Vec<u8>,
    crc: u32,
}

impl Fingerprint {
    /// The hash of everything so far.
    pub(crate) fn value(&self) -> u64 {
        XxHash3_64::oneshot_with_seed(self.hash, &self.buffer)
    }

    #[inline]
    pub(crate) fn number(&mut self, number: u64) {
        self.buffer.extend_from_slice(&number.to_le_bytes());
    }

    /// Adds two numbers with a single capacity check.
    #[inline]
    pub(crate) fn pair(&mut self, first: u64, second: u64) {
        self.buffer.extend_from_slice([first.to_le_bytes(), second.to_le_bytes()].as_flattened());
    }

    /// Adds a tag that identifies the data that follows.
    #[inline]
    pub(crate) fn tag(&mut self, tag: u8) {
        self.buffer.push(tag);
    }

    /// Returns the CRC-32C of a batch, without changing the fingerprint.
    pub(crate) fn crc32c(&mut self, bytes: &[u8]) -> u32 {
        if let Some(known) = self.last_batches.iter().find(|known| known.bytes == bytes) {
            return known.crc;
        }
        self.last_batches.rotate_right(1);
        let newest = &mut self.last_batches[0];
        bytes.clone_into(&mut newest.bytes);
        newest.crc = crc32c::crc32c(bytes);
        newest.crc
    }

    /// Adds sent or written bytes. `place` identifies their destination.
    #[inline(always)]
    pub(crate) fn payload(&mut self, place: u64, mut bytes: &[u8]) {
        self.pair(place, bytes.len() as u64);
        if bytes.len() > INLINE_BYTES_MAX {
            let hash;
            (bytes, hash) = self.split_off_hash(bytes);
            self.number(hash);
        }
        self.buffer.extend_from_slice(bytes);
    }

    /// If `bytes` ends in a known batch, returns the preceding headers and the batch's checksum.
    /// Otherwise returns a hash of all bytes.
    fn split_off_hash<'a>(&self, bytes: &'a [u8]) -> (&'a [u8], u64) {
        for KnownBatch { bytes: batch, crc } in &self.last_batches {
            // Newer message versions end with three empty tagged field lists.
            let before_tags = || bytes.strip_suffix(&[0; 3])?.strip_suffix(&batch[..]);
            if let Some(headers) = bytes.strip_suffix(&batch[..]).or_else(before_tags)
                && headers.len() <= INLINE_BYTES_MAX
            {
                return (headers, (*crc).into());
            }
        }
        (&[], XxHash3_64::oneshot(bytes))
    }

    /// Adds a string and its length.
    #[inline]
    pub(crate) fn text(&mut self, text: &str) {
        self.number(text.len() as u64);
        self.buffer.extend_from_slice(text.as_bytes());
    }

    #[inline]
    pub(crate) fn fold_if_long(&mut self) {
        if self.buffer.len() > BUFFER_BYTES_MAX {
            self.fold();
        }
    }

    /// Folds the buffer into the hash.
    #[cold]
    pub(crate) fn fold(&mut self) {
        self.hash = self.value();
        self.buffer.clear();
    }

    #[inline]
    pub(crate) fn input(&mut self, input: &Input) {
        match input {
            // The bytes were already hashed when they were sent, and connections preserve order, so
            // the length is enough to identify this chunk.
            Input::Received { conn, bytes } => self.pair(conn.0 << 8, bytes.len() as u64),
            Input::Woke => self.tag(1),
            Input::Booted => self.tag(2),
            Input::Opened { conn, peer } => {
                self.tag(3);
                self.number(conn.0);
                if let Peer::Accepted { listener, from } = peer {
                    self.text(listener);
                    self.text(from);
                }
            }
            Input::Drained { conn } => {
                self.tag(4);
                self.number(conn.0);
            }
            Input::Closed { conn, reason } => {
                self.tag(5);
                self.number(conn.0);
                self.tag(match reason {
                    CloseReason::Refused => 1,
                    CloseReason::UnknownHost => 2,
                    CloseReason::TimedOut => 3,
                    CloseReason::Reset => 4,
                    CloseReason::EndOfStream => 5,
                });
            }
            Input::Synced { ticket, result } => {
                self.tag(6);
                self.number(ticket.0);
                if let Err(error) = result {
                    self.disk_error(*error);
                }
            }
            Input::DiskReady { ticket } => {
                self.tag(7);
                self.number(ticket.0);
            }
            Input::Stop => self.tag(8),
        }
    }

    pub(crate) fn disk_error(&mut self, error: DiskError) {
        match error {
            DiskError::WouldBlock(ticket) => {
                self.tag(1);
                self.number(ticket.0);
            }
            DiskError::NoSpace => self.tag(2),
            DiskError::Io => self.tag(3),
            DiskError::Corrupt => self.tag(4),
            DiskError::NotFound => self.tag(5),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Fingerprint;

    #[test]
    fn every_byte_counts_in_a_message_with_a_known_batch() {
        let of = |message: &[u8], verified: &[u8]| {
            let mut fingerprint = Fingerprint::default();
            fingerprint.crc32c(&verified[40..640]);
            fingerprint.payload(1, message);
            fingerprint.value()
        };
        let message = [&[7; 640][..], &[0; 3]].concat();
        for place in 0..message.len() {
            let mut other = message.clone();
            other[place] ^= 1;
            assert_ne!(of(&other, &message), of(&message, &message));
            assert_ne!(of(&other, &other), of(&message, &message));
        }
    }
}
