//! Jute, the serialisation format of ZooKeeper: big-endian integers, and buffers, strings and
//! vectors with a length prefix.
//!
//! The reader never allocates memory for a declared length until the bytes have arrived. It can
//! read either a whole message or the start of a stream, where an incomplete value means "wait for
//! more".

use std::fmt;
use std::sync::Arc;

use bytes::{Buf, BufMut, Bytes, BytesMut};

use crate::id::Zxid;

/// The maximum buffer length: the `jute.maxbuffer` default of 1 MiB, plus a margin for the
/// enclosing data.
const MAX_BUFFER_LEN: usize = 2 * 1_024 * 1_024;

/// An error for invalid bytes. The string describes what was expected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Malformed(pub &'static str);

impl fmt::Display for Malformed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "malformed {}", self.0)
    }
}

impl std::error::Error for Malformed {}

/// Why a value could not be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadError {
    /// The bytes end before the value does. On a stream, more may arrive.
    Incomplete(&'static str),
    /// The bytes are invalid, regardless of what follows.
    Malformed(&'static str),
}

impl From<ReadError> for Malformed {
    fn from(error: ReadError) -> Self {
        let (ReadError::Incomplete(what) | ReadError::Malformed(what)) = error;
        Self(what)
    }
}

impl From<Malformed> for ReadError {
    fn from(Malformed(what): Malformed) -> Self {
        Self::Malformed(what)
    }
}

/// Removes one value from the front of a stream. Returns `None` until the whole value has arrived.
pub fn take_whole<T>(
    stream: &mut BytesMut,
    read: impl FnOnce(&mut InputArchive) -> Result<T, ReadError>,
) -> Result<Option<T>, Malformed> {
    let mut r = InputArchive::partial(stream);
    let value = match read(&mut r) {
        Ok(value) => value,
        Err(ReadError::Incomplete(_)) => return Ok(None),
        Err(malformed) => return Err(malformed.into()),
    };
    let length = stream.len() - r.remaining();
    stream.advance(length);
    Ok(Some(value))
}

/// Reads jute values from the front of a byte string.
#[derive(Clone, Debug)]
pub struct InputArchive<'a> {
    rest: &'a [u8],
    message: Option<&'a Bytes>,
}

impl<'a> InputArchive<'a> {
    /// Creates a reader for a whole message. Buffers share the message's memory.
    pub fn new(message: &'a Bytes) -> Self {
        Self { rest: message, message: Some(message) }
    }

    /// Creates a reader for the start of a stream. Buffers are copied.
    pub fn partial(stream: &'a [u8]) -> Self {
        Self { rest: stream, message: None }
    }

    /// The number of unread bytes.
    pub fn remaining(&self) -> usize {
        self.rest.len()
    }

    /// The bytes that have not been read yet.
    pub fn into_remaining(self) -> Bytes {
        self.to_bytes(self.rest)
    }

    pub fn bool(&mut self) -> Result<bool, ReadError> {
        Ok(self.array::<1>("boolean")? != [0])
    }

    pub fn int(&mut self) -> Result<i32, ReadError> {
        self.array("int").map(i32::from_be_bytes)
    }

    pub fn long(&mut self) -> Result<i64, ReadError> {
        self.array("long").map(i64::from_be_bytes)
    }

    /// Reads a 64-bit zxid, which Java treats as a signed number.
    pub fn zxid(&mut self) -> Result<Zxid, ReadError> {
        self.array("zxid").map(|bytes| Zxid(u64::from_be_bytes(bytes)))
    }

    /// Reads a buffer; a length of −1 means null.
    pub fn buffer(&mut self) -> Result<Option<Bytes>, ReadError> {
        Ok(self.slice(MAX_BUFFER_LEN)?.map(|slice| self.to_bytes(slice)))
    }

    /// Reads a buffer of at most `max` bytes without copying it.
    pub fn slice(&mut self, max: usize) -> Result<Option<&'a [u8]>, ReadError> {
        let length = match self.int()? {
            -1 => return Ok(None),
            length => usize::try_from(length).ok().filter(|length| *length <= max),
        };
        let length = length.ok_or(ReadError::Malformed("buffer length"))?;
        let split = self.rest.split_at_checked(length).ok_or(ReadError::Incomplete("buffer"))?;
        self.rest = split.1;
        Ok(Some(split.0))
    }

    /// Reads a string. Null is read as empty, as in ZooKeeper's own clients.
    pub fn string(&mut self) -> Result<Arc<str>, ReadError> {
        self.str().map(Arc::from)
    }

    /// Reads a string without copying it.
    pub fn str(&mut self) -> Result<&'a str, ReadError> {
        let bytes = self.slice(MAX_BUFFER_LEN)?.unwrap_or_default();
        std::str::from_utf8(bytes).map_err(|_| ReadError::Malformed("string"))
    }

    /// Reads the number of items in a vector, which must not exceed `max`. Returns 0 for null.
    pub fn count(&mut self, max: i32) -> Result<i32, ReadError> {
        match self.int()? {
            -1 => Ok(0),
            count if (0..=max).contains(&count) => Ok(count),
            _ => Err(ReadError::Malformed("length of a vector")),
        }
    }

    /// Reads a vector. Memory is allocated for the items actually present, not for the declared
    /// count.
    pub fn vector<T>(
        &mut self,
        mut item: impl FnMut(&mut Self) -> Result<T, ReadError>,
    ) -> Result<Vec<T>, ReadError> {
        let count = self.int()?.max(0);
        (0..count).map(|_| item(self)).collect()
    }

    fn array<const N: usize>(&mut self, what: &'static str) -> Result<[u8; N], ReadError> {
        let (head, rest) = self.rest.split_first_chunk().ok_or(ReadError::Incomplete(what))?;
        self.rest = rest;
        Ok(*head)
    }

    fn to_bytes(&self, slice: &[u8]) -> Bytes {
        match self.message {
            Some(message) => message.slice_ref(slice),
            None => Bytes::copy_from_slice(slice),
        }
    }
}

/// Writes jute values.
#[derive(Clone, Debug, Default)]
pub struct OutputArchive(BytesMut);

impl OutputArchive {
    /// An archive with room for most messages, so that it need not grow field by field.
    pub fn new() -> Self {
        Self(BytesMut::with_capacity(128))
    }

    /// An archive that reserves space for the length prefix of [`Self::frame`].
    pub fn framed() -> Self {
        let mut bytes = BytesMut::with_capacity(128);
        bytes.put_i32(0);
        Self(bytes)
    }

    pub fn bool(&mut self, value: bool) -> &mut Self {
        self.raw(&[u8::from(value)])
    }

    pub fn int(&mut self, value: i32) -> &mut Self {
        self.raw(&value.to_be_bytes())
    }

    pub fn long(&mut self, value: i64) -> &mut Self {
        self.raw(&value.to_be_bytes())
    }

    pub fn zxid(&mut self, zxid: Zxid) -> &mut Self {
        self.raw(&zxid.0.to_be_bytes())
    }

    /// Writes a buffer; `None` is written as null.
    pub fn buffer(&mut self, value: Option<&[u8]>) -> &mut Self {
        match value {
            None => self.int(-1),
            Some(bytes) => self.int(length(bytes.len())).raw(bytes),
        }
    }

    pub fn string(&mut self, value: &str) -> &mut Self {
        self.buffer(Some(value.as_bytes()))
    }

    pub fn vector<T>(
        &mut self,
        items: &[T],
        mut item: impl for<'a> FnMut(&'a mut Self, &T) -> &'a mut Self,
    ) -> &mut Self {
        self.int(length(items.len()));
        for value in items {
            item(self, value);
        }
        self
    }

    pub fn strings(&mut self, items: &[Arc<str>]) -> &mut Self {
        self.vector(items, |out, item| out.string(item))
    }

    /// Writes bytes without a length prefix.
    pub fn raw(&mut self, bytes: &[u8]) -> &mut Self {
        self.0.put_slice(bytes);
        self
    }

    /// The number of bytes written.
    pub fn written(&self) -> usize {
        self.0.len()
    }

    pub fn finish(self) -> Bytes {
        self.0.freeze()
    }

    /// Returns the bytes with a length prefix. Valid only for an archive created by
    /// [`Self::framed`].
    pub fn frame(mut self) -> Bytes {
        let body = length(self.0.len() - 4);
        self.0[..4].copy_from_slice(&body.to_be_bytes());
        self.0.freeze()
    }
}

fn length(bytes: usize) -> i32 {
    i32::try_from(bytes).expect("no message of ours is 2 GiB long")
}
