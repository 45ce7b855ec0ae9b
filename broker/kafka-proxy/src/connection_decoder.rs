//! Splits both directions of a connection into frames, and matches responses with requests.

use std::collections::VecDeque;

use bytes::Bytes;
use machine::{FrameDecoder, FrameTooLong};

/// The largest size that a length prefix can announce.
pub const UNLIMITED_FRAME_BYTES: usize = i32::MAX as usize;

/// Decodes a connection from its first byte, without doing any I/O. `T` is the caller's note about
/// a request, which is returned with the response.
///
/// Frames are returned without their length prefix. The decoder reads nothing of a frame except the
/// id that begins a response, so it also suits ZooKeeper's client protocol.
pub struct ConnectionDecoder<T> {
    requests: FrameDecoder,
    responses: FrameDecoder,
    /// Oldest first.
    in_flight: VecDeque<InFlight<T>>,
}

struct InFlight<T> {
    correlation_id: Option<i32>,
    note: T,
}

impl<T> Default for ConnectionDecoder<T> {
    fn default() -> Self {
        Self::with_limits(UNLIMITED_FRAME_BYTES, UNLIMITED_FRAME_BYTES)
    }
}

impl<T> ConnectionDecoder<T> {
    /// After a frame that exceeds its limit, that direction yields no more frames.
    pub fn with_limits(request_bytes_max: usize, response_bytes_max: usize) -> Self {
        Self {
            requests: FrameDecoder::new(request_bytes_max),
            responses: FrameDecoder::new(response_bytes_max),
            in_flight: VecDeque::new(),
        }
    }

    pub fn push_from_client(&mut self, bytes: &Bytes) {
        self.requests.push(bytes);
    }

    pub fn push_from_server(&mut self, bytes: &Bytes) {
        self.responses.push(bytes);
    }

    /// Takes the next complete request.
    ///
    /// # Errors
    /// The request exceeds the size limit.
    pub fn next_request(&mut self) -> Result<Option<Bytes>, FrameTooLong> {
        self.requests.next_frame()
    }

    /// Keeps `note` until the response arrives. Do not call this for a request that gets no
    /// response. Only [`Self::next_response_in_order`] matches a request without an id.
    pub fn expect_response(&mut self, correlation_id: Option<i32>, note: T) {
        self.in_flight.push_back(InFlight { correlation_id, note });
    }

    /// Takes the next complete response, and the note of the oldest request with the same id.
    pub fn next_response(&mut self) -> Option<(Bytes, Option<T>)> {
        let frame = self.responses.next_frame().ok()??;
        let note = kafka_wire::correlation_id(&frame).and_then(|id| self.take_note(id));
        Some((frame, note))
    }

    /// Takes the next complete response, and the note of the oldest request, whatever its id.
    pub fn next_response_in_order(&mut self) -> Option<(Bytes, Option<T>)> {
        let frame = self.responses.next_frame().ok()??;
        Some((frame, self.in_flight.pop_front().map(|request| request.note)))
    }

    fn take_note(&mut self, id: i32) -> Option<T> {
        let index = self.in_flight.iter().position(|request| request.correlation_id == Some(id))?;
        Some(self.in_flight.remove(index)?.note)
    }

    /// Forgets the requests in flight for which `keep` returns `false`.
    pub fn retain_in_flight(&mut self, mut keep: impl FnMut(&T) -> bool) {
        self.in_flight.retain(|request| keep(&request.note));
    }

    /// The notes of the requests that got no response, oldest first.
    pub fn into_in_flight(self) -> impl Iterator<Item = T> {
        self.in_flight.into_iter().map(|request| request.note)
    }
}

#[cfg(test)]
mod tests {
    use super::ConnectionDecoder;
    use crate::frames::with_length_prefix;

    #[test]
    fn responses_match_by_id_however_the_stream_is_split() {
        let stream = [2, 9, 1].map(|id: i32| with_length_prefix(&id.to_be_bytes())).concat();
        for chunk_bytes in 1..=stream.len() {
            let mut decoder = ConnectionDecoder::default();
            for (id, note) in [(1, 'a'), (2, 'b'), (1, 'c')] {
                decoder.expect_response(Some(id), note);
            }
            let mut notes = Vec::new();
            for chunk in stream.chunks(chunk_bytes) {
                decoder.push_from_server(&chunk.to_vec().into());
                while let Some((_, note)) = decoder.next_response() {
                    notes.push(note);
                }
            }
            assert_eq!(notes, [Some('b'), None, Some('a')]);
            assert_eq!(Vec::from_iter(decoder.into_in_flight()), ['c']);
        }
    }
}
