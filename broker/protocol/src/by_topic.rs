//! Reads and writes messages that group partitions by topic, for [`crate::fetch`] and
//! [`crate::produce`].

use bytes::{BufMut, Bytes};
use kafka_protocol::messages::TopicName;
use kafka_protocol::protocol::StrBytes;
use smallvec::SmallVec;

use crate::id::is_same_name;

/// The partitions of a message. Most messages are about one partition, which needs no allocation.
pub type Partitions<P> = SmallVec<[P; 1]>;

/// Reads a message, with compact lengths and tagged fields if it is `FLEXIBLE` (KIP-482). Every
/// method returns `None` if the message ends too early or a length is invalid, so no announced
/// length is trusted.
pub(crate) struct MessageReader<'a, const FLEXIBLE: bool> {
    message: &'a Bytes,
    rest: &'a [u8],
}

impl<'a, const FLEXIBLE: bool> MessageReader<'a, FLEXIBLE> {
    /// Reads `rest`, which is the end of `message`.
    pub(crate) fn new(message: &'a Bytes, rest: &'a [u8]) -> Self {
        Self { message, rest }
    }

    #[inline]
    pub(crate) fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        let (array, rest) = self.rest.split_first_chunk()?;
        self.rest = rest;
        Some(*array)
    }

    #[inline]
    pub(crate) fn i8(&mut self) -> Option<i8> {
        self.array().map(i8::from_be_bytes)
    }

    #[inline]
    pub(crate) fn i16(&mut self) -> Option<i16> {
        self.array().map(i16::from_be_bytes)
    }

    #[inline]
    pub(crate) fn i32(&mut self) -> Option<i32> {
        self.array().map(i32::from_be_bytes)
    }

    #[inline]
    pub(crate) fn i64(&mut self) -> Option<i64> {
        self.array().map(i64::from_be_bytes)
    }

    #[inline(always)]
    fn varint(&mut self) -> Option<i32> {
        let mut value = 0;
        for shift in [0, 7, 14, 21] {
            let [byte] = self.array()?;
            value |= i32::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some(value);
            }
        }
        None
    }

    /// The length of bytes or of an array; null is -1.
    #[inline(always)]
    fn length(&mut self) -> Option<i32> {
        if FLEXIBLE { Some(self.varint()? - 1) } else { self.i32() }
    }

    #[inline(always)]
    fn text_length(&mut self) -> Option<i32> {
        if FLEXIBLE {
            self.length().filter(|length| *length <= i16::MAX.into())
        } else {
            self.i16().map(i32::from)
        }
    }

    /// Reads the tagged fields at the end of a structure. Returns a reader for the numbers in one
    /// of them.
    #[inline(always)]
    pub(crate) fn tagged_field(&mut self, wanted: u8) -> Option<Option<Self>> {
        let mut found = None;
        for _ in 0..if FLEXIBLE { self.varint()? } else { 0 } {
            let tag = self.varint()?;
            let size = self.varint()? as usize;
            if tag == i32::from(wanted) {
                found = Some(Self { message: self.message, rest: self.rest.get(..size)? });
            }
            self.skip(size)?;
        }
        Some(found)
    }

    #[inline(always)]
    pub(crate) fn skip_tags(&mut self) -> Option<()> {
        self.tagged_field(0).map(drop)
    }

    fn skip(&mut self, length: usize) -> Option<()> {
        self.rest = self.rest.get(length..)?;
        Some(())
    }

    /// The next bytes, which share the memory of the message.
    #[inline(always)]
    fn take(&mut self, length: usize) -> Option<Bytes> {
        let start = self.message.len() - self.rest.len();
        self.skip(length)?;
        Some(self.message.slice(start..start + length))
    }

    /// Bytes that share the memory of the message. Null is read as empty.
    #[inline(always)]
    pub(crate) fn bytes(&mut self) -> Option<Bytes> {
        let length = length_or_null(self.length()?)?;
        self.take(length)
    }

    #[inline(always)]
    pub(crate) fn topic(&mut self) -> Option<TopicName> {
        let length = usize::try_from(self.text_length()?).ok()?;
        StrBytes::from_utf8(self.take(length)?).ok().map(TopicName)
    }

    #[inline(always)]
    pub(crate) fn skip_text(&mut self) -> Option<()> {
        let length = length_or_null(self.text_length()?)?;
        self.skip(length)
    }

    /// An array that may be null.
    #[inline(always)]
    pub(crate) fn nullable_array<T>(
        &mut self,
        read: impl Fn(&mut Self) -> Option<T>,
    ) -> Option<Option<Box<[T]>>> {
        match self.length()? {
            -1 => Some(None),
            count => {
                // A copy, so that this reader can stay in registers.
                let mut reader = Self { ..*self };
                let all: Option<_> =
                    (0..length_or_null(count)?).map(|_| read(&mut reader)).collect();
                self.rest = reader.rest;
                all.map(Some)
            }
        }
    }

    /// The length of an array, of which every element has at least `min_size` bytes.
    #[inline(always)]
    pub(crate) fn count(&mut self, min_size: usize) -> Option<usize> {
        let count = usize::try_from(self.length()?).ok()?;
        (count <= self.rest.len() / min_size).then_some(count)
    }

    /// Reads an array of topics, each with an array of partitions, into one list, over what it has
    /// held before. Every partition has at least `min_size` bytes. `read` sets all fields but the
    /// topic.
    #[inline(always)]
    pub(crate) fn by_topic<P: Default>(
        &mut self,
        partitions: &mut Partitions<P>,
        min_size: usize,
        topic_of: impl Fn(&mut P) -> &mut TopicName,
        read: impl Fn(&mut Self, &mut P) -> Option<()>,
    ) -> Option<()> {
        let mut len = 0;
        for _ in 0..self.count(3)? {
            let length = usize::try_from(self.text_length()?).ok()?;
            let name = self.rest.split_off(..length)?;
            for _ in 0..self.count(min_size)? {
                let partition = match partitions.get_mut(len) {
                    Some(partition) => partition,
                    None => push_default(partitions),
                };
                let topic = topic_of(partition);
                if !is_same_name(topic.as_bytes(), name) {
                    *topic = TopicName(StrBytes::from_utf8(self.message.slice_ref(name)).ok()?);
                }
                read(self, partition)?;
                len += 1;
            }
            self.skip_tags()?;
        }
        if len < partitions.len() {
            partitions.truncate(len);
        }
        Some(())
    }
}

#[cold]
fn push_default<P: Default>(partitions: &mut Partitions<P>) -> &mut P {
    partitions.push(P::default());
    partitions.last_mut().expect("it was just added")
}

/// Appends numbers, with one check of the capacity for all of them. Those with a condition exist
/// only in some versions.
macro_rules! put_numbers {
    ($frame:expr; $($number:expr $(=> if $exists:expr)?),* $(,)?) => {{
        let start = $frame.len();
        $frame.extend_from_slice(&[0; 32]);
        let mut rest = &mut $frame[start..][..32];
        $(if true $(&& $exists)? {
            let (here, after) = rest.split_first_chunk_mut().expect("32 bytes are enough");
            *here = $number.to_be_bytes();
            rest = after;
        })*
        let unused = rest.len();
        $frame.truncate(start + (32 - unused));
    }};
}
pub(crate) use put_numbers;

fn length_or_null(length: i32) -> Option<usize> {
    usize::try_from(length).ok().or((length == -1).then_some(0))
}

/// Writes partitions as an array of topics. Only consecutive partitions of a topic are grouped.
#[inline(always)]
pub(crate) fn put_by_topic<P, const FLEXIBLE: bool>(
    frame: &mut Vec<u8>,
    partitions: &[P],
    topic: impl Fn(&P) -> &TopicName,
    put: impl Fn(&mut Vec<u8>, &P),
) {
    if let [only] = partitions {
        put_count::<FLEXIBLE>(frame, 1);
        put_topic::<FLEXIBLE>(frame, topic(only), 1);
        put(frame, only);
        return put_no_tags::<FLEXIBLE>(frame);
    }
    let topics = || partitions.chunk_by(|one, other| topic(one) == topic(other));
    put_count::<FLEXIBLE>(frame, topics().count());
    for of_topic in topics() {
        put_topic::<FLEXIBLE>(frame, topic(&of_topic[0]), of_topic.len());
        of_topic.iter().for_each(|partition| put(frame, partition));
        put_no_tags::<FLEXIBLE>(frame);
    }
}

/// Writes a topic's name and the number of its partitions.
#[inline(always)]
pub(crate) fn put_topic<const FLEXIBLE: bool>(
    frame: &mut Vec<u8>,
    topic: &TopicName,
    partitions: usize,
) {
    if FLEXIBLE {
        put_count::<true>(frame, topic.len());
    } else {
        frame.put_i16(i16::try_from(topic.len()).expect("names of topics are short"));
    }
    frame.put_slice(topic.as_bytes());
    put_count::<FLEXIBLE>(frame, partitions);
}

/// Writes the length of an array or of records.
#[inline(always)]
pub(crate) fn put_count<const FLEXIBLE: bool>(frame: &mut Vec<u8>, count: usize) {
    if !FLEXIBLE {
        return frame.put_i32(i32::try_from(count).expect("a message is far smaller than 2 GiB"));
    }
    let mut rest = count + 1;
    while rest >= 0x80 {
        frame.push(rest as u8 | 0x80);
        rest >>= 7;
    }
    frame.push(rest as u8);
}

/// Ends a structure without tagged fields.
#[inline(always)]
pub(crate) fn put_no_tags<const FLEXIBLE: bool>(frame: &mut Vec<u8>) {
    if FLEXIBLE {
        frame.push(0);
    }
}
