//! Newtypes for ids, offsets and epochs.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use base64::Engine;
use base64::alphabet::URL_SAFE;
use base64::engine::general_purpose::{GeneralPurpose, NO_PAD};
use serde::{Deserialize, Serialize};

macro_rules! numbers {
    ($($(#[$doc:meta])* $name:ident($number:ty);)*) => {$(
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[derive(Serialize, Deserialize)]
        #[serde(transparent)]
        pub struct $name(pub $number);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }
    )*};
}

numbers! {
    /// `broker.id`
    BrokerId(i32);
    /// The position of a record in a partition, or of the next one to be written.
    Offset(i64);
    /// The number of leader elections of a partition.
    LeaderEpoch(i32);
    /// The number of controller elections.
    ControllerEpoch(i32);
    /// Identifies a registration of a broker: the czxid of its znode (KIP-380), or the offset of
    /// its record in the metadata log.
    BrokerEpoch(i64);
}

impl BrokerId {
    /// No broker: `leader = -1`.
    pub const NONE: Self = Self(-1);

    pub fn is_some(self) -> bool {
        self != Self::NONE
    }
}

impl Offset {
    pub const ZERO: Self = Self(0);
    pub const UNKNOWN: Self = Self(-1);

    /// The 20-digit prefix of a segment's file names (`LogFileUtils.filenamePrefixFromOffset`).
    /// Equivalent to `{:020}`, which writes the padding one zero at a time.
    pub fn file_name_prefix(self) -> String {
        let digits = self.0.unsigned_abs().to_string();
        let padding = if self.0 < 0 { "-0000000000000000000" } else { "00000000000000000000" };
        [&padding[..padding.len() - digits.len()], &digits].concat()
    }
}

impl LeaderEpoch {
    pub const UNKNOWN: Self = Self(-1);
}

impl BrokerEpoch {
    /// The broker is not registered, or an old protocol version omitted the epoch.
    pub const UNKNOWN: Self = Self(-1);
}

/// The id of a topic, a log directory or an incarnation of a process. As text, it is 22 characters
/// of URL-safe Base64.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Uuid(pub u128);

/// Like Java's decoder, this one ignores the four unused bits of an id's last character.
const BASE64: GeneralPurpose =
    GeneralPurpose::new(&URL_SAFE, NO_PAD.with_decode_allow_trailing_bits(true));

impl Uuid {
    /// No id.
    pub const ZERO: Self = Self(0);

    pub fn is_nil(self) -> bool {
        self == Self::ZERO
    }

    /// Generates a random id that is not reserved and does not start with a dash
    /// (`Uuid.randomUuid`).
    pub fn random(rng: &mut machine::Rng) -> Self {
        Self(u128::from(rng.between(1, (62 << 58) - 1)) << 64 | u128::from(rng.next_u64()))
    }

    pub fn parse(text: &str) -> Option<Self> {
        let bytes = BASE64.decode(text).ok()?;
        Some(Self(u128::from_be_bytes(bytes.try_into().ok()?)))
    }
}

impl fmt::Display for Uuid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&String::from(*self))
    }
}

impl fmt::Debug for Uuid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl From<Uuid> for String {
    fn from(id: Uuid) -> Self {
        BASE64.encode(id.0.to_be_bytes())
    }
}

impl TryFrom<String> for Uuid {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        Self::parse(&text).ok_or("an id must be 22 characters of URL-safe Base64")
    }
}

/// An idempotent or transactional producer. A later epoch fences the earlier ones (KIP-98).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct ProducerIdAndEpoch {
    pub id: i64,
    pub epoch: i16,
}

impl ProducerIdAndEpoch {
    pub const NONE: Self = Self { id: -1, epoch: -1 };
}

impl fmt::Display for ProducerIdAndEpoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "producer {} in epoch {}", self.id, self.epoch)
    }
}

/// The outcome of a transaction. The discriminant is the control record type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub enum TransactionResult {
    Abort = 0,
    Commit = 1,
}

impl TransactionResult {
    pub fn from_committed(committed: bool) -> Self {
        if committed { Self::Commit } else { Self::Abort }
    }
}

/// Compares two names for equality, avoiding a function call for the short names that most topics
/// have.
#[inline(always)]
pub fn is_same_name(left: &[u8], right: &[u8]) -> bool {
    fn ends<const N: usize>(name: &[u8]) -> Option<([u8; N], [u8; N])> {
        Some((*name.first_chunk()?, *name.last_chunk()?))
    }
    left.len() == right.len()
        && match left.len() {
            4..=8 => ends::<4>(left) == ends(right),
            9..=16 => ends::<8>(left) == ends(right),
            _ => left == right,
        }
}

/// A partition of a topic. Cheap to clone.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicPartition {
    pub topic: Arc<str>,
    pub partition: i32,
}

impl TopicPartition {
    pub fn new(topic: impl Into<Arc<str>>, partition: i32) -> Self {
        Self { topic: topic.into(), partition }
    }
}

impl fmt::Display for TopicPartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic, self.partition)
    }
}

/// Parses a name such as `orders-0`. The partition number follows the last `-`.
impl FromStr for TopicPartition {
    type Err = ParseTopicPartitionError;

    fn from_str(text: &str) -> Result<Self, ParseTopicPartitionError> {
        let (topic, partition) = text.rsplit_once('-').ok_or(ParseTopicPartitionError)?;
        let is_number = partition.bytes().all(|digit| digit.is_ascii_digit());
        if !is_number || topic.is_empty() {
            return Err(ParseTopicPartitionError);
        }
        let partition = partition.parse().map_err(|_| ParseTopicPartitionError)?;
        Ok(Self::new(topic, partition))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ParseTopicPartitionError;

impl fmt::Display for ParseTopicPartitionError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a partition must be written as TOPIC-NUMBER")
    }
}

impl std::error::Error for ParseTopicPartitionError {}

impl<'de> Deserialize<'de> for TopicPartition {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}

impl Serialize for TopicPartition {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

#[cfg(test)]
mod tests {
    use super::Offset;

    #[test]
    fn file_name_prefixes_are_padded_to_20_characters() {
        for offset in [i64::MIN, -1, 0, 1024, i64::MAX] {
            assert_eq!(Offset(offset).file_name_prefix(), format!("{offset:020}"));
        }
    }
}
