//! Decodes frames with a four-byte length prefix, as used by both ZooKeeper and Kafka.

use bytes::{Buf, Bytes, BytesMut};

/// The buffer is released rather than reused after a frame larger than this.
const RETAINED_BYTES_MAX: usize = 64 * 1024;

/// A peer sent a length prefix that is negative or exceeds the maximum frame size.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FrameTooLong {
    /// The value of the length prefix, which may be negative.
    pub announced: i32,
}

/// Reassembles frames from the chunks received on a connection. Buffers at most one incomplete
/// frame and never preallocates based on the length prefix. A chunk that holds a whole frame is not
/// copied.
#[derive(Clone, Debug)]
pub struct FrameDecoder {
    /// The unread part of the latest chunk, if all earlier chunks have been consumed.
    chunk: Option<Bytes>,
    /// Concatenated chunks, used when a frame spans several. `chunk` is `None` while this is in
    /// use.
    joined: BytesMut,
    max_frame_len: usize,
}

impl FrameDecoder {
    /// Accepts frames of up to `max_frame_len` bytes, not counting the length prefix.
    pub fn new(max_frame_len: usize) -> Self {
        Self { chunk: None, joined: BytesMut::new(), max_frame_len }
    }

    /// Appends bytes received on the connection.
    #[inline]
    pub fn push(&mut self, chunk: &Bytes) {
        if self.chunk.is_none() && self.joined.is_empty() {
            self.chunk = Some(chunk.clone());
        } else {
            self.join(chunk);
        }
    }

    fn join(&mut self, chunk: &[u8]) {
        if let Some(rest) = self.chunk.take() {
            self.joined.extend_from_slice(&rest);
        }
        self.joined.extend_from_slice(chunk);
    }

    /// The next complete frame, without its length prefix.
    ///
    /// # Errors
    /// Fails if the frame is too long. No further frames can be read after that.
    #[inline(always)]
    pub fn next_frame(&mut self) -> Result<Option<Bytes>, FrameTooLong> {
        let pending: &[u8] = self.chunk.as_deref().unwrap_or(&self.joined);
        let Some((head, body)) = pending.split_first_chunk::<4>() else { return Ok(None) };
        let announced = i32::from_be_bytes(*head);
        let length = usize::try_from(announced)
            .ok()
            .filter(|length| *length <= self.max_frame_len)
            .ok_or(FrameTooLong { announced })?;
        let Some(surplus) = body.len().checked_sub(length) else { return Ok(None) };
        let mut frame =
            self.chunk.take_if(|_| surplus == 0).unwrap_or_else(|| self.split_to(4 + length));
        frame.advance(4);
        Ok(Some(frame))
    }

    fn split_to(&mut self, len: usize) -> Bytes {
        match &mut self.chunk {
            Some(chunk) => chunk.split_to(len),
            None => self.split_joined_to(len),
        }
    }

    fn split_joined_to(&mut self, len: usize) -> Bytes {
        let frame = self.joined.split_to(len).freeze();
        if len > RETAINED_BYTES_MAX && len > self.joined.len() {
            // Otherwise an idle connection would keep the memory of its largest frame.
            self.joined = BytesMut::from(&self.joined[..]);
        }
        frame
    }

    /// Takes the remaining bytes, for connections that stop using frames.
    pub fn take_remaining(&mut self) -> Bytes {
        self.chunk.take().unwrap_or_else(|| self.joined.split().freeze())
    }

    /// The number of buffered bytes not yet returned as a frame.
    #[inline]
    pub fn buffered_len(&self) -> usize {
        self.chunk.as_ref().map_or(self.joined.len(), Bytes::len)
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use proptest::prelude::*;

    use super::{FrameDecoder, FrameTooLong};

    proptest! {
        #[test]
        fn frames_do_not_depend_on_how_the_bytes_are_split(
            frames in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..40), 0..12),
            cuts in prop::collection::vec(1..60_usize, 1..80),
        ) {
            let mut stream = Vec::new();
            for frame in &frames {
                stream.extend_from_slice(&u32::try_from(frame.len()).expect("short").to_be_bytes());
                stream.extend_from_slice(frame);
            }
            let mut reader = FrameDecoder::new(64);
            let mut read = Vec::new();
            let mut stream = Bytes::from(stream);
            let mut cuts = cuts.into_iter().cycle();
            while !stream.is_empty() {
                let cut = cuts.next().expect("the iterator cycles").min(stream.len());
                reader.push(&stream.split_to(cut));
                while let Some(frame) = reader.next_frame().expect("no frame exceeds the limit") {
                    read.push(frame.to_vec());
                }
            }
            prop_assert_eq!(read, frames);
            prop_assert_eq!(reader.buffered_len(), 0);
        }
    }

    #[test]
    fn a_long_frame_does_not_stay_in_the_decoder_buffer() {
        let mut reader = FrameDecoder::new(1 << 20);
        reader.push(&Bytes::from_static(&[0, 0x10, 0, 0]));
        reader.push(&vec![0; (1 << 20) + 1].into());
        let frame = reader
            .next_frame()
            .expect("the frame is within the limit")
            .expect("the frame is complete");
        assert!(frame.is_unique());
        assert_eq!(reader.buffered_len(), 1);
    }

    #[test]
    fn a_frame_that_is_too_long_is_an_error_and_its_bytes_can_be_taken() {
        let mut reader = FrameDecoder::new(8);
        reader.push(&Bytes::from_static(b"\0\0\0\x09ruok"));
        assert_eq!(reader.next_frame(), Err(FrameTooLong { announced: 9 }));
        reader.push(&Bytes::from_static(b"!"));
        assert_eq!(&reader.take_remaining()[..], b"\0\0\0\x09ruok!");
        assert_eq!(reader.buffered_len(), 0);
    }
}
