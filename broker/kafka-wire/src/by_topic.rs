//! Reads and writes messages that group partitions by topic, for [`crate::fetch`] and
//! [`crate::produce`].

use crate::messages::StrBytes;
use crate::messages::TopicName;
use bytes::{BufMut, Bytes};
use smallvec::SmallVec;

use crate::codec::{Codec, Encoding, Reader, write_tagged_field};
use crate::id::{Uuid, is_same_name};
use crate::varint::read_unsigned;

/// The partitions of a message. Most messages are about one partition, which needs no allocation.
pub type Partitions<P> = SmallVec<P, 1>;

/// A partition in a message. Its topic has a name or an id, depending on the version (KIP-516).
pub(crate) trait OfTopic: Default {
    fn topic(&self) -> (&TopicName, Uuid);
    fn topic_mut(&mut self) -> (&mut TopicName, &mut Uuid);
}

macro_rules! of_topic {
    ($($partition:ty),*) => {$(
        impl $crate::by_topic::OfTopic for $partition {
            #[inline(always)]
            fn topic(&self) -> (&TopicName, Uuid) {
                (&self.topic, self.topic_id)
            }

            #[inline(always)]
            fn topic_mut(&mut self) -> (&mut TopicName, &mut Uuid) {
                (&mut self.topic, &mut self.topic_id)
            }
        }
    )*};
}
pub(crate) use of_topic;

/// Reads a message, with compact lengths and tagged fields if it is `FLEXIBLE` (KIP-482). Length
/// fields are never trusted: every method returns `None` if the message is truncated or a length is
/// invalid.
pub(crate) struct MessageReader<'a, const FLEXIBLE: bool> {
    message: &'a Bytes,
    rest: &'a [u8],
}

impl<'a, const FLEXIBLE: bool> MessageReader<'a, FLEXIBLE> {
    /// Creates a reader for `rest`, which must be a slice of `message`.
    pub(crate) fn new(message: &'a Bytes, rest: &'a [u8]) -> Self {
        Self { message, rest }
    }

    pub(crate) fn remaining(&self) -> usize {
        self.rest.len()
    }

    /// Reads a rarely present value with the generic codec.
    #[inline(never)]
    pub(crate) fn value<T: Codec>(&mut self) -> Option<T> {
        let encoding = Encoding { version: 0, is_flexible: FLEXIBLE };
        let mut reader = Reader::new(self.message.slice_ref(self.rest), encoding);
        let value = T::read(&mut reader)?;
        self.skip(self.rest.len() - reader.bytes.len())?;
        Some(value)
    }

    /// Like `value`, but for a nullable string or an array. Null or empty is read as the default
    /// value.
    #[inline(always)]
    pub(crate) fn optional<T: Codec + Default>(&mut self, is_text: bool) -> Option<T> {
        let mut ahead = Self { ..*self };
        let length = if is_text { ahead.text_length()? } else { ahead.length()? };
        if length_or_null(length)? > 0 {
            ahead = Self { ..*self };
            let value = ahead.value();
            self.rest = ahead.rest;
            return value;
        }
        self.rest = ahead.rest;
        Some(T::default())
    }

    #[inline]
    pub(crate) fn uuid(&mut self) -> Option<Uuid> {
        self.array().map(u128::from_be_bytes).map(Uuid)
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
        read_unsigned::<4>(|| self.array().map(|[byte]| byte)).map(|value| value as i32)
    }

    /// Reads the length of a byte sequence or an array; -1 means null.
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

    /// Passes each tagged field at the end of a structure to `read`, with its tag.
    #[inline(always)]
    pub(crate) fn tagged_fields(
        &mut self,
        mut read: impl FnMut(i32, Self) -> Option<()>,
    ) -> Option<()> {
        for _ in 0..if FLEXIBLE { self.varint()? } else { 0 } {
            let tag = self.varint()?;
            let size = self.varint()? as usize;
            read(tag, Self { message: self.message, rest: self.rest.split_off(..size)? })?;
        }
        Some(())
    }

    #[inline(always)]
    pub(crate) fn skip_tags(&mut self) -> Option<()> {
        self.tagged_fields(|_, _| Some(()))
    }

    fn skip(&mut self, length: usize) -> Option<()> {
        self.rest = self.rest.get(length..)?;
        Some(())
    }

    /// Reads the next `length` bytes without copying them.
    #[inline(always)]
    fn take(&mut self, length: usize) -> Option<Bytes> {
        Some(self.message.slice_ref(self.rest.split_off(..length)?))
    }

    /// Reads a byte sequence without copying it. Null is read as empty.
    #[inline(always)]
    pub(crate) fn bytes(&mut self) -> Option<Bytes> {
        let length = length_or_null(self.length()?)?;
        self.take(length)
    }

    /// Reads a nullable array.
    #[inline(always)]
    pub(crate) fn nullable_array<T>(
        &mut self,
        read: impl Fn(&mut Self) -> Option<T>,
    ) -> Option<Option<Box<[T]>>> {
        match self.length()? {
            -1 => Some(None),
            count => {
                // Use a copy, so that this reader can stay in registers.
                let mut reader = Self { ..*self };
                let all: Option<_> =
                    (0..length_or_null(count)?).map(|_| read(&mut reader)).collect();
                self.rest = reader.rest;
                all.map(Some)
            }
        }
    }

    /// Reads the length of an array whose elements are each at least `min_size` bytes.
    #[inline(always)]
    pub(crate) fn count(&mut self, min_size: usize) -> Option<usize> {
        let count = usize::try_from(self.length()?).ok()?;
        (count <= self.rest.len() / min_size).then_some(count)
    }

    /// Reads an array of topics, each with an array of partitions, into one flat list, overwriting
    /// its previous contents. Each partition is at least `min_size` bytes. `read` sets every field
    /// except the topic, which is identified by id if `by_id` is true and by name otherwise.
    #[inline(always)]
    pub(crate) fn by_topic<P: OfTopic>(
        &mut self,
        partitions: &mut Partitions<P>,
        min_size: usize,
        by_id: bool,
        read: impl Fn(&mut Self, &mut P) -> Option<()>,
    ) -> Option<()> {
        let mut len = 0;
        for _ in 0..self.count(3)? {
            let id = if by_id { self.uuid()? } else { Uuid::ZERO };
            let length = if by_id { 0 } else { usize::try_from(self.text_length()?).ok()? };
            let name = self.rest.split_off(..length)?;
            for _ in 0..self.count(min_size)? {
                let partition = match partitions.get_mut(len) {
                    Some(partition) => partition,
                    None => push_default(partitions),
                };
                let (topic, topic_id) = partition.topic_mut();
                *topic_id = id;
                if !is_same_name(topic.as_bytes(), name) {
                    *topic = TopicName(StrBytes::from_utf8(self.message.slice_ref(name))?);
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
    partitions.last_mut().expect("the element was just added")
}

/// Appends several numbers with a single capacity check. Numbers with a condition exist only in
/// some versions.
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
pub(crate) fn put_by_topic<P: OfTopic, const FLEXIBLE: bool>(
    frame: &mut Vec<u8>,
    partitions: &[P],
    by_id: bool,
    put: impl Fn(&mut Vec<u8>, &P),
) {
    if let [only] = partitions {
        put_count::<FLEXIBLE>(frame, 1);
        put_topic::<FLEXIBLE>(frame, only, by_id, 1);
        put(frame, only);
        return put_no_tags::<FLEXIBLE>(frame);
    }
    let is_same_topic = |first: &P, other: &P| {
        if by_id { first.topic().1 == other.topic().1 } else { first.topic().0 == other.topic().0 }
    };
    put_count::<FLEXIBLE>(frame, partitions.chunk_by(is_same_topic).count());
    for of_topic in partitions.chunk_by(is_same_topic) {
        put_topic::<FLEXIBLE>(frame, &of_topic[0], by_id, of_topic.len());
        of_topic.iter().for_each(|partition| put(frame, partition));
        put_no_tags::<FLEXIBLE>(frame);
    }
}

/// Writes a partition's topic and the number of partitions that follow.
#[inline(always)]
fn put_topic<const FLEXIBLE: bool>(
    frame: &mut Vec<u8>,
    partition: &impl OfTopic,
    by_id: bool,
    partitions: usize,
) {
    let (name, id) = partition.topic();
    if by_id {
        frame.put_u128(id.0);
    } else {
        put_text::<FLEXIBLE>(frame, Some(name));
    }
    put_count::<FLEXIBLE>(frame, partitions);
}

#[inline(always)]
pub(crate) fn put_text<const FLEXIBLE: bool>(frame: &mut Vec<u8>, text: Option<&str>) {
    match text {
        None if FLEXIBLE => frame.push(0),
        None => frame.put_i16(-1),
        Some(text) => {
            if FLEXIBLE {
                put_count::<true>(frame, text.len());
            } else {
                frame.put_i16(i16::try_from(text.len()).expect("names and ids are short"));
            }
            frame.put_slice(text.as_bytes());
        }
    }
}

/// Appends a rarely present tagged field, and increments the field count at `count_at`.
#[inline(never)]
pub(crate) fn put_tagged(frame: &mut Vec<u8>, count_at: usize, tag: i32, value: &impl Codec) {
    let tag = u8::try_from(tag).expect("tags are small");
    write_tagged_field(frame, count_at, tag, &|frame| value.write(frame, Encoding::flexible(0)));
}

/// Writes the length of an array or a records field.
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

/// Ends a structure. Tagged fields can be added with [`put_tagged`].
#[inline(always)]
pub(crate) fn put_no_tags<const FLEXIBLE: bool>(frame: &mut Vec<u8>) {
    if FLEXIBLE {
        frame.push(0);
    }
}
