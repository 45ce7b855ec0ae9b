//! Kafka's message and record encoding, in both the classic and the flexible format (KIP-482).
//!
//! [`message_structs!`](crate::message_structs) declares structures in the same way as Kafka's JSON
//! schemas. Allocations depend only on the data actually read, never on a length field.

use std::borrow::Borrow;
use std::fmt;
use std::ops::Deref;

use bytes::{Buf, BufMut, Bytes};
use bytestring::ByteString;

use crate::id::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, Uuid};
use crate::value::{Fields, Value};
use crate::varint::read_unsigned;

/// The maximum number of array elements in a message. It exceeds anything that a cluster sends, but
/// keeps memory use bounded.
const ELEMENTS_MAX: usize = 1 << 20;

const STRING_BYTES_MAX: usize = i16::MAX as usize;

/// The version of a message, and whether that version uses compact lengths and tagged fields.
#[derive(Clone, Copy, Debug)]
pub struct Encoding {
    pub version: i16,
    pub is_flexible: bool,
}

impl Encoding {
    pub const fn flexible(version: i16) -> Self {
        Self { version, is_flexible: true }
    }
}

/// The prefix that precedes a value and can mark it as null.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Prefix {
    /// Two bytes in the classic encoding.
    StringLength,
    /// Four bytes in the classic encoding.
    Length,
    /// One byte, present only for nullable structures.
    Marker,
}

/// A value that can be part of a message.
pub trait Codec: Sized {
    const PREFIX: Prefix = Prefix::Marker;

    /// Reads a value. Returns `None` if the bytes are invalid.
    fn read(reader: &mut Reader) -> Option<Self>;

    /// Writes the value, omitting fields that do not exist in this version.
    fn write(&self, out: &mut Vec<u8>, encoding: Encoding);

    /// Converts the value to a tree, omitting fields that do not exist in this version.
    fn to_value(&self, version: i16) -> Value;
}

/// Appends a field to the tree of a structure. Not inlined, because there are thousands of calls.
#[inline(never)]
pub fn add_field(fields: &mut Fields, name: &'static str, value: &impl Codec, version: i16) {
    fields.0.push((name, value.to_value(version)));
}

/// The tree of the listed fields of a hand-written structure.
macro_rules! fields_of {
    ($structure:expr, $version:expr, $($field:ident)*) => {{
        let mut fields = $crate::value::Fields::default();
        $($crate::codec::add_field(&mut fields, stringify!($field), &$structure.$field, $version);)*
        fields
    }};
}
pub(crate) use fields_of;

/// The unread remainder of a message.
pub struct Reader {
    pub bytes: Bytes,
    pub encoding: Encoding,
    elements_left: usize,
}

impl Reader {
    pub fn new(bytes: Bytes, encoding: Encoding) -> Self {
        Self { bytes, encoding, elements_left: ELEMENTS_MAX }
    }

    pub fn unsigned_varint(&mut self) -> Option<u32> {
        read_unsigned::<5>(|| self.bytes.try_get_u8().ok()).map(|value| value as u32)
    }

    pub fn take(&mut self, length: usize) -> Option<Bytes> {
        (length <= self.bytes.len()).then(|| self.bytes.split_to(length))
    }

    pub fn skip(&mut self, length: usize) -> Option<()> {
        (length <= self.bytes.len()).then(|| self.bytes.advance(length))
    }

    /// Calls `read` for each tagged field. Returns `None` if `read` goes past the end of the field.
    pub fn tagged_fields(
        &mut self,
        read: &mut dyn FnMut(u32, &mut Self) -> Option<()>,
    ) -> Option<()> {
        if !self.encoding.is_flexible {
            return Some(());
        }
        for _ in 0..self.unsigned_varint()? {
            let tag = self.unsigned_varint()?;
            let size = self.unsigned_varint()?;
            let after = self.bytes.len().checked_sub(size as usize)?;
            read(tag, self)?;
            self.bytes.advance(self.bytes.len().checked_sub(after)?);
        }
        Some(())
    }

    pub fn skip_tagged_fields(&mut self) -> Option<()> {
        self.tagged_fields(&mut |_, _| Some(()))
    }

    /// Reads a length prefix. Null is treated as empty.
    fn length(&mut self, prefix: Prefix) -> Option<usize> {
        let length = if self.encoding.is_flexible {
            i64::from(self.unsigned_varint()?) - 1
        } else if prefix == Prefix::StringLength {
            i16::read(self)?.into()
        } else {
            i32::read(self)?.into()
        };
        if length == -1 { Some(0) } else { usize::try_from(length).ok() }
    }

    fn string_length(&mut self) -> Option<usize> {
        self.length(Prefix::StringLength).filter(|length| *length <= STRING_BYTES_MAX)
    }
}

pub fn write_unsigned_varint(out: &mut Vec<u8>, mut value: usize) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

fn write_length(out: &mut Vec<u8>, length: usize, prefix: Prefix, encoding: Encoding) {
    if encoding.is_flexible {
        write_unsigned_varint(out, length + 1);
    } else if prefix == Prefix::StringLength {
        out.put_i16(i16::try_from(length).expect("long strings are truncated"));
    } else {
        out.put_i32(i32::try_from(length).expect("a message is far smaller than 2 GiB"));
    }
}

/// Writes a string, truncating it if necessary: a string that quotes a request can be too long for
/// the response.
fn write_string(out: &mut Vec<u8>, text: &str, encoding: Encoding) {
    let text = &text[..text.floor_char_boundary(STRING_BYTES_MAX)];
    write_length(out, text.len(), Prefix::StringLength, encoding);
    out.put_slice(text.as_bytes());
}

fn null_bytes(prefix: Prefix, encoding: Encoding) -> &'static [u8] {
    match prefix {
        Prefix::Marker => &[0xff],
        _ if encoding.is_flexible => &[0],
        Prefix::StringLength => &[0xff; 2],
        Prefix::Length => &[0xff; 4],
    }
}

/// Appends a tagged field, and increments the field count at `count_at`.
pub fn write_tagged_field(
    out: &mut Vec<u8>,
    count_at: usize,
    tag: u8,
    write: &dyn Fn(&mut Vec<u8>),
) {
    out[count_at] += 1;
    out.extend_from_slice(&[tag, 0]);
    let start = out.len();
    write(out);
    let size = out.len() - start;
    out[start - 1] = size as u8;
    if size >= 0x80 {
        out[start - 1] |= 0x80;
        write_unsigned_varint(out, size >> 7);
        out[start..].rotate_left(size);
    }
}

/// A string that shares its message's buffer.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StrBytes(ByteString);

impl StrBytes {
    pub const fn from_static_str(text: &'static str) -> Self {
        Self(ByteString::from_static(text))
    }

    pub fn from_string(text: String) -> Self {
        Self(text.into())
    }

    /// `None` if the bytes are not UTF-8.
    pub fn from_utf8(bytes: Bytes) -> Option<Self> {
        bytes.try_into().ok().map(Self)
    }

    #[inline]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns a copy that does not keep the message buffer alive.
    pub fn detached(&self) -> Self {
        self.to_string().into()
    }
}

impl Deref for StrBytes {
    type Target = str;

    #[inline]
    fn deref(&self) -> &str {
        &self.0
    }
}

impl Borrow<str> for StrBytes {
    fn borrow(&self) -> &str {
        self
    }
}

impl PartialEq<str> for StrBytes {
    fn eq(&self, other: &str) -> bool {
        self.as_str() == other
    }
}

impl From<String> for StrBytes {
    fn from(text: String) -> Self {
        Self::from_string(text)
    }
}

impl From<&'static str> for StrBytes {
    fn from(text: &'static str) -> Self {
        Self::from_static_str(text)
    }
}

impl fmt::Debug for StrBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.as_str().fmt(f)
    }
}

impl fmt::Display for StrBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self)
    }
}

/// Declares the newtypes for schema fields that have an `entityType`.
macro_rules! entity_types {
    ($($(#[$attribute:meta])* $name:ident($inner:ty);)*) => {$(
        $(#[$attribute])*
        #[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(pub $inner);

        impl Deref for $name {
            type Target = $inner;

            #[inline]
            fn deref(&self) -> &$inner {
                &self.0
            }
        }

        impl From<$inner> for $name {
            fn from(inner: $inner) -> Self {
                Self(inner)
            }
        }
    )*};
}

entity_types! {
    GroupId(StrBytes);
    TopicName(StrBytes);
    TransactionalId(StrBytes);
    #[derive(Copy)]
    ProducerId(i64);
}

/// The bits of a floating-point number.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Float64(pub i64);

macro_rules! integers {
    ($($number:ty => $to_value:expr,)*) => {$(
        impl Codec for $number {
            fn read(reader: &mut Reader) -> Option<Self> {
                let value = Self::from_be_bytes(*reader.bytes.first_chunk()?);
                reader.bytes.advance(size_of::<Self>());
                Some(value)
            }

            fn write(&self, out: &mut Vec<u8>, _: Encoding) {
                out.extend_from_slice(&self.to_be_bytes());
            }

            fn to_value(&self, _: i16) -> Value {
                $to_value((*self).into())
            }
        }
    )*};
}
integers! {
    i8 => Value::Number,
    i16 => Value::Number,
    u16 => Value::Number,
    i32 => Value::Number,
    i64 => Value::Number,
    u128 => |bits| Value::Uuid(Uuid(bits)),
}

macro_rules! wrappers {
    ($($wrapper:ident($inner:ty) $(as $variant:ident)?),*) => {$(
        impl Codec for $wrapper {
            const PREFIX: Prefix = <$inner>::PREFIX;

            fn read(reader: &mut Reader) -> Option<Self> {
                Codec::read(reader).map(Self)
            }

            fn write(&self, out: &mut Vec<u8>, encoding: Encoding) {
                self.0.write(out, encoding);
            }

            fn to_value(&self, version: i16) -> Value {
                wrappers!(@value self.0, version $(, $variant)?)
            }
        }
    )*};
    (@value $inner:expr, $version:ident) => { $inner.to_value($version) };
    (@value $inner:expr, $version:ident, $variant:ident) => {{
        let _ = $version;
        Value::$variant($inner.to_string())
    }};
}
wrappers! {
    BrokerId(i32), BrokerEpoch(i64), LeaderEpoch(i32), Offset(i64), Uuid(u128), Float64(i64),
    GroupId(StrBytes), TopicName(StrBytes) as Topic, TransactionalId(StrBytes), ProducerId(i64)
}

impl Codec for bool {
    fn read(reader: &mut Reader) -> Option<Self> {
        Some(i8::read(reader)? != 0)
    }

    fn write(&self, out: &mut Vec<u8>, _: Encoding) {
        out.push(u8::from(*self));
    }

    fn to_value(&self, _: i16) -> Value {
        Value::Bool(*self)
    }
}

impl Codec for Bytes {
    const PREFIX: Prefix = Prefix::Length;

    fn read(reader: &mut Reader) -> Option<Self> {
        let length = reader.length(Self::PREFIX)?;
        reader.take(length)
    }

    fn write(&self, out: &mut Vec<u8>, encoding: Encoding) {
        write_length(out, self.len(), Self::PREFIX, encoding);
        out.put_slice(self);
    }

    fn to_value(&self, _: i16) -> Value {
        Value::Bytes(self.clone())
    }
}

impl Codec for StrBytes {
    const PREFIX: Prefix = Prefix::StringLength;

    fn read(reader: &mut Reader) -> Option<Self> {
        let length = reader.string_length()?;
        Self::from_utf8(reader.take(length)?)
    }

    fn write(&self, out: &mut Vec<u8>, encoding: Encoding) {
        write_string(out, self, encoding);
    }

    fn to_value(&self, _: i16) -> Value {
        Value::Text(self.to_string())
    }
}

impl Codec for String {
    const PREFIX: Prefix = Prefix::StringLength;

    fn read(reader: &mut Reader) -> Option<Self> {
        let length = reader.string_length()?;
        let text = str::from_utf8(reader.bytes.get(..length)?).ok()?.to_owned();
        reader.bytes.advance(length);
        Some(text)
    }

    fn write(&self, out: &mut Vec<u8>, encoding: Encoding) {
        write_string(out, self, encoding);
    }

    fn to_value(&self, _: i16) -> Value {
        Value::Text(self.clone())
    }
}

impl<T: Codec> Codec for Vec<T> {
    const PREFIX: Prefix = Prefix::Length;

    fn read(reader: &mut Reader) -> Option<Self> {
        let count = reader.length(Self::PREFIX)?;
        reader.elements_left = reader.elements_left.checked_sub(count)?;
        let mut elements = Self::new();
        for _ in 0..count {
            elements.push(T::read(reader)?);
        }
        Some(elements)
    }

    fn write(&self, out: &mut Vec<u8>, encoding: Encoding) {
        write_length(out, self.len(), Self::PREFIX, encoding);
        for element in self {
            element.write(out, encoding);
        }
    }

    fn to_value(&self, version: i16) -> Value {
        let mut items = Vec::new();
        for item in self {
            items.push(item.to_value(version));
        }
        Value::List(items)
    }
}

/// A nullable string, array, sequence of bytes or structure.
impl<T: Codec> Codec for Option<T> {
    fn read(reader: &mut Reader) -> Option<Self> {
        let null = null_bytes(T::PREFIX, reader.encoding);
        if reader.bytes.starts_with(null) {
            reader.bytes.advance(null.len());
            return Some(None);
        }
        if T::PREFIX == Prefix::Marker {
            i8::read(reader)?;
        }
        T::read(reader).map(Some)
    }

    fn write(&self, out: &mut Vec<u8>, encoding: Encoding) {
        let Some(value) = self else { return out.put_slice(null_bytes(T::PREFIX, encoding)) };
        if T::PREFIX == Prefix::Marker {
            out.push(1);
        }
        value.write(out, encoding);
    }

    fn to_value(&self, version: i16) -> Value {
        let Some(value) = self else { return Value::Null };
        value.to_value(version)
    }
}

/// Declares public structures that implement [`Codec`] and `Default`.
///
/// The field syntax is `name (setter): Type [versions] as tag N = default,`, where only the name
/// and the type are required. Tags must be in ascending order. A tagged field is written only if it
/// differs from its default.
#[macro_export]
macro_rules! message_structs {
    ($(
        $(#[$attribute:meta])*
        struct $name:ident {$(
            $(#[$doc:meta])*
            $field:ident $(($setter:ident))?: $type:ty
                $([$versions:pat])? $(as tag $tag:literal)? $(= $default:expr)?,
        )*}
    )*) => {$(
        $(#[$attribute])*
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub struct $name { $($(#[$doc])* pub $field: $type,)* }

        impl $name {$($(
            #[inline]
            pub fn $setter(mut self, value: $type) -> Self {
                self.$field = value;
                self
            }
        )?)*}

        impl Default for $name {
            fn default() -> Self {
                Self { $($field: $crate::message_structs!(@default $type $(, $default)?),)* }
            }
        }

        #[allow(unused_variables, unused_mut, reason = "not every structure has tagged fields")]
        impl $crate::codec::Codec for $name {
            fn read(reader: &mut $crate::codec::Reader) -> Option<Self> {
                let mut value = Self::default();
                $($crate::message_structs!(@untagged [$($tag)?] {
                    if $(matches!(reader.encoding.version, $versions) &&)? true {
                        value.$field = $crate::codec::Codec::read(reader)?;
                    }
                });)*
                reader.tagged_fields(&mut |tag, reader| {
                    $($(if tag == $tag {
                        value.$field = $crate::codec::Codec::read(reader)?;
                    })?)*
                    Some(())
                })?;
                Some(value)
            }

            fn write(&self, out: &mut Vec<u8>, encoding: $crate::codec::Encoding) {
                $($crate::message_structs!(@untagged [$($tag)?] {
                    if $(matches!(encoding.version, $versions) &&)? true {
                        $crate::codec::Codec::write(&self.$field, out, encoding);
                    }
                });)*
                if !encoding.is_flexible {
                    return;
                }
                let count_at = out.len();
                out.push(0);
                $($crate::message_structs!(@tagged [$($tag)?] {
                    if $(matches!(encoding.version, $versions) &&)?
                        self.$field != $crate::message_structs!(@default $type $(, $default)?)
                    {
                        $crate::codec::write_tagged_field(out, count_at, $($tag,)? &|out| {
                            $crate::codec::Codec::write(&self.$field, out, encoding);
                        });
                    }
                });)*
            }

            fn to_value(&self, version: i16) -> $crate::value::Value {
                let mut fields = $crate::value::Fields::default();
                $(if $(matches!(version, $versions) &&)? true {
                    let name = stringify!($field);
                    $crate::codec::add_field(&mut fields, name, &self.$field, version);
                })*
                $crate::value::Value::Struct(fields)
            }
        }
    )*};
    (@default $type:ty) => { <$type>::default() };
    (@default $type:ty, $default:expr) => {{
        let default: $type = $default;
        default
    }};
    (@untagged [] $code:block) => { $code };
    (@untagged [$tag:literal] $code:block) => {};
    (@tagged [] $code:block) => {};
    (@tagged [$tag:literal] $code:block) => { $code };
}
