//! The flexible encoding (KIP-482), for messages and records that `kafka_protocol` lacks.
//!
//! [`flexible_structs!`](crate::flexible_structs) declares them as Kafka's JSON files do. Memory
//! grows only with what was actually read, never with an announced length.

use bytes::{Buf, BufMut, Bytes};

use crate::guard::ELEMENTS_MAX;
use crate::id::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, Uuid};

/// A value in the flexible encoding.
pub trait Flexible: Sized {
    /// `None` if the bytes are not valid.
    fn read(reader: &mut FlexibleReader) -> Option<Self>;

    /// Leaves out the fields that the version does not have.
    fn write(&self, out: &mut Vec<u8>, version: i16);
}

/// The unread rest of a message.
pub struct FlexibleReader {
    pub bytes: Bytes,
    pub version: i16,
    elements_left: u32,
}

impl FlexibleReader {
    pub fn new(bytes: Bytes, version: i16) -> Self {
        Self { bytes, version, elements_left: ELEMENTS_MAX }
    }

    pub fn unsigned_varint(&mut self) -> Option<u32> {
        let mut value = 0;
        for shift in [0, 7, 14, 21, 28] {
            let byte = self.bytes.try_get_u8().ok()?;
            value |= u32::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some(value);
            }
        }
        None
    }

    pub fn take(&mut self, length: u32) -> Option<Bytes> {
        (length as usize <= self.bytes.len()).then(|| self.bytes.split_to(length as usize))
    }

    /// Calls `read` for each tagged field. `None` if it reads beyond the end of the field.
    pub fn tagged_fields(
        &mut self,
        read: &mut dyn FnMut(u32, &mut Self) -> Option<()>,
    ) -> Option<()> {
        for _ in 0..self.unsigned_varint()? {
            let tag = self.unsigned_varint()?;
            let size = self.unsigned_varint()?;
            let after = self.bytes.len().checked_sub(size as usize)?;
            read(tag, self)?;
            self.bytes.advance(self.bytes.len().checked_sub(after)?);
        }
        Some(())
    }

    /// Null counts as empty.
    fn compact_length(&mut self) -> Option<u32> {
        Some(self.unsigned_varint()?.saturating_sub(1))
    }
}

pub fn write_unsigned_varint(out: &mut Vec<u8>, mut value: usize) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

/// Appends a tagged field, and counts it in the byte at `count_at`.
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

macro_rules! integers {
    ($($number:ty)*) => {$(
        impl Flexible for $number {
            fn read(reader: &mut FlexibleReader) -> Option<Self> {
                let value = Self::from_be_bytes(*reader.bytes.first_chunk()?);
                reader.bytes.advance(size_of::<Self>());
                Some(value)
            }

            fn write(&self, out: &mut Vec<u8>, _: i16) {
                out.put_slice(&self.to_be_bytes());
            }
        }
    )*};
}
integers!(i8 i16 u16 i32 i64 u128);

macro_rules! ids {
    ($($id:ty)*) => {$(
        impl Flexible for $id {
            fn read(reader: &mut FlexibleReader) -> Option<Self> {
                Flexible::read(reader).map(Self)
            }

            fn write(&self, out: &mut Vec<u8>, version: i16) {
                self.0.write(out, version);
            }
        }
    )*};
}
ids!(BrokerId BrokerEpoch LeaderEpoch Offset Uuid);

impl Flexible for bool {
    fn read(reader: &mut FlexibleReader) -> Option<Self> {
        Some(i8::read(reader)? != 0)
    }

    fn write(&self, out: &mut Vec<u8>, _: i16) {
        out.push(u8::from(*self));
    }
}

impl Flexible for Bytes {
    fn read(reader: &mut FlexibleReader) -> Option<Self> {
        let length = reader.compact_length()?;
        reader.take(length)
    }

    fn write(&self, out: &mut Vec<u8>, _: i16) {
        write_unsigned_varint(out, self.len() + 1);
        out.put_slice(self);
    }
}

impl Flexible for String {
    fn read(reader: &mut FlexibleReader) -> Option<Self> {
        let length = reader.compact_length()? as usize;
        let text = str::from_utf8(reader.bytes.get(..length)?).ok()?.to_owned();
        reader.bytes.advance(length);
        Some(text)
    }

    fn write(&self, out: &mut Vec<u8>, _: i16) {
        write_unsigned_varint(out, self.len() + 1);
        out.put_slice(self.as_bytes());
    }
}

impl<T: Flexible> Flexible for Vec<T> {
    fn read(reader: &mut FlexibleReader) -> Option<Self> {
        let count = reader.compact_length()?;
        reader.elements_left = reader.elements_left.checked_sub(count)?;
        let mut elements = Self::new();
        for _ in 0..count {
            elements.push(T::read(reader)?);
        }
        Some(elements)
    }

    fn write(&self, out: &mut Vec<u8>, version: i16) {
        write_unsigned_varint(out, self.len() + 1);
        for element in self {
            element.write(out, version);
        }
    }
}

/// A nullable string, array or sequence of bytes.
impl<T: Flexible> Flexible for Option<T> {
    fn read(reader: &mut FlexibleReader) -> Option<Self> {
        if *reader.bytes.first()? != 0 {
            return T::read(reader).map(Some);
        }
        reader.bytes.advance(1);
        Some(None)
    }

    fn write(&self, out: &mut Vec<u8>, version: i16) {
        match self {
            Some(value) => value.write(out, version),
            None => out.push(0),
        }
    }
}

/// Declares public structures that implement [`Flexible`] and `Default`.
///
/// A field is `name: Type [versions] as tag N = default,`, and all after the type is optional.
/// Tags must ascend. A tagged field is only written if it differs from its default.
#[macro_export]
macro_rules! flexible_structs {
    ($(
        $(#[$attribute:meta])*
        struct $name:ident {$(
            $(#[$doc:meta])*
            $field:ident: $type:ty $([$versions:pat])? $(as tag $tag:literal)? $(= $default:expr)?,
        )*}
    )*) => {$(
        $(#[$attribute])*
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub struct $name { $($(#[$doc])* pub $field: $type,)* }

        impl Default for $name {
            fn default() -> Self {
                Self { $($field: $crate::flexible_structs!(@default $type $(, $default)?),)* }
            }
        }

        #[allow(unused_variables, unused_mut, reason = "not every structure has tagged fields")]
        impl $crate::flexible::Flexible for $name {
            fn read(reader: &mut $crate::flexible::FlexibleReader) -> Option<Self> {
                let mut value = Self::default();
                $($crate::flexible_structs!(@untagged [$($tag)?] {
                    if $(matches!(reader.version, $versions) &&)? true {
                        value.$field = $crate::flexible::Flexible::read(reader)?;
                    }
                });)*
                reader.tagged_fields(&mut |tag, reader| {
                    $($(if tag == $tag {
                        value.$field = $crate::flexible::Flexible::read(reader)?;
                    })?)*
                    Some(())
                })?;
                Some(value)
            }

            fn write(&self, out: &mut Vec<u8>, version: i16) {
                $($crate::flexible_structs!(@untagged [$($tag)?] {
                    if $(matches!(version, $versions) &&)? true {
                        $crate::flexible::Flexible::write(&self.$field, out, version);
                    }
                });)*
                let count_at = out.len();
                out.push(0);
                $($crate::flexible_structs!(@tagged [$($tag)?] {
                    if $(matches!(version, $versions) &&)?
                        self.$field != $crate::flexible_structs!(@default $type $(, $default)?)
                    {
                        $crate::flexible::write_tagged_field(out, count_at, $($tag,)? &|out| {
                            $crate::flexible::Flexible::write(&self.$field, out, version);
                        });
                    }
                });)*
            }
        }
    )*};
    (@default $type:ty) => { <$type>::default() };
    (@default $type:ty, $default:expr) => { $default };
    (@untagged [] $code:block) => { $code };
    (@untagged [$tag:literal] $code:block) => {};
    (@tagged [] $code:block) => {};
    (@tagged [$tag:literal] $code:block) => { $code };
}
