//! Helpers for the coordinators' internal topics: record field encoding, appends, and reading a
//! whole partition.

use bytes::{BufMut, Bytes};
use kafka_wire::codec::{Codec, Encoding, Reader};
use kafka_wire::id::{Offset, TopicPartition};
use kafka_wire::messages::StrBytes;
use kafka_wire::messages::TopicName;
use kafka_wire::produce::{PartitionProduceData, ProduceRequest};
use kafka_wire::record_batch::{RecordBatchHeader, split_batches};
use machine::{DiskError, Duration, Ticket};
use regex_lite::Regex;

use crate::event::BrokerContext;
use crate::log::LogError;
use crate::metadata_cache::MetadataCache;
use crate::replica::ReplicaManager;

/// The topic's partition count, or the configured count if the topic does not exist yet.
pub fn partition_count(topic: &str, configured: i32, metadata: &MetadataCache) -> i32 {
    metadata
        .topics
        .get(topic)
        .and_then(|partitions| i32::try_from(partitions.len()).ok())
        .unwrap_or(configured)
}

/// Builds a request that appends a batch with acks=all.
pub fn append_request(
    topic: &'static str,
    partition: i32,
    records: Bytes,
    timeout: Duration,
) -> ProduceRequest {
    let topic = TopicName(StrBytes::from_static_str(topic));
    let partitions =
        [PartitionProduceData { topic, partition, records, ..Default::default() }].into();
    let timeout_ms = i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX);
    ProduceRequest { transactional_id: None, acks: -1, timeout_ms, partitions }
}

/// Reads a partition that this broker leads, from its beginning to the log end.
#[derive(Debug, Default)]
pub struct PartitionReader {
    next: Offset,
    pub blocked_on: Option<Ticket>,
}

impl PartitionReader {
    /// Passes the next batches to `apply`. Returns whether the end was reached. After an error,
    /// Kafka continues with the records read so far.
    pub fn read(
        &mut self,
        partition: &TopicPartition,
        max_bytes: usize,
        replicas: &ReplicaManager,
        cx: &mut BrokerContext<'_>,
        mut apply: impl FnMut(&RecordBatchHeader, &Bytes),
    ) -> bool {
        loop {
            let (records, end) = match replicas.read_internal(partition, self.next, max_bytes, cx) {
                Ok(Some(read)) => read,
                Err(LogError::Disk(DiskError::WouldBlock(ticket))) => {
                    self.blocked_on = Some(ticket);
                    return false;
                }
                Ok(None) | Err(_) => return true,
            };
            let batches = split_batches(&records).unwrap_or_default();
            for (header, batch) in &batches {
                self.next = header.next_offset();
                apply(header, batch);
            }
            if batches.is_empty() || self.next >= end {
                return true;
            }
        }
    }
}

/// Encodes a record key or value, prefixed with its version.
pub fn write_versioned(content: &impl Codec, encoding: Encoding) -> Bytes {
    let mut bytes = encoding.version.to_be_bytes().to_vec();
    content.write(&mut bytes, encoding);
    bytes.into()
}

/// Decodes the output of [`write_versioned`], using the `encoding` for its version.
pub fn read_versioned<T: Codec>(bytes: &Bytes, encoding: fn(i16) -> Encoding) -> Option<T> {
    let version = i16::from_be_bytes(*bytes.first_chunk()?);
    T::read(&mut Reader::new(bytes.slice(2..), encoding(version)))
}

/// Compiles a regular expression that must match a whole name. Clients use Java or RE2 syntax.
pub fn name_pattern(pattern: &str) -> Result<Regex, regex_lite::Error> {
    let pattern = from_re2(pattern);
    // Validate the pattern by itself first, so that an unbalanced parenthesis cannot close the
    // enclosing group.
    Regex::new(&pattern)?;
    Regex::new(&format!("^(?:{pattern})$"))
}

/// Escapes characters that are literal in RE2 but not in Rust: everything between `\Q` and `\E`
/// and, inside a character class, `[`, `&`, `~` and a `-` after `\w` or `\d`.
fn from_re2(pattern: &str) -> String {
    let mut escaped = String::new();
    let mut rest = pattern;
    let mut is_in_class = false;
    while let Some(letter) = rest.chars().next() {
        if let Some(quoted) = rest.strip_prefix(r"\Q") {
            let (literal, after) = quoted.split_once(r"\E").unwrap_or((quoted, ""));
            escaped += &regex_lite::escape(literal);
            rest = after;
            continue;
        }
        let named_class = rest.starts_with("[:").then(|| rest.find(":]")).flatten();
        let length = match (letter, named_class) {
            ('\\', _) => rest.chars().take(2).map(char::len_utf8).sum(),
            (_, Some(end)) if is_in_class => end + 2,
            _ => letter.len_utf8(),
        };
        let (token, after) = rest.split_at(length);
        let follows_class = escaped.ends_with(r"\w") || escaped.ends_with(r"\d");
        if is_in_class && (matches!(token, "[" | "&" | "~") || token == "-" && follows_class) {
            escaped.push('\\');
        }
        escaped += token;
        is_in_class = token == "[" || is_in_class && token != "]";
        rest = after;
    }
    escaped
}

/// Whether a string is short enough for a record field.
pub fn fits(text: &str) -> bool {
    i16::try_from(text.len()).is_ok()
}

pub fn put_text(bytes: &mut Vec<u8>, text: &str) {
    let length = i16::try_from(text.len()).expect("the coordinator rejects longer strings");
    bytes.put_i16(length);
    bytes.put_slice(text.as_bytes());
}

/// Reads fields from a record key or value. All methods return `None` if too few bytes remain.
pub struct FieldReader<'a>(pub &'a [u8]);

impl FieldReader<'_> {
    pub fn take<const N: usize>(&mut self) -> Option<[u8; N]> {
        let (taken, rest) = self.0.split_first_chunk()?;
        self.0 = rest;
        Some(*taken)
    }

    pub fn i16(&mut self) -> Option<i16> {
        self.take().map(i16::from_be_bytes)
    }

    pub fn i32(&mut self) -> Option<i32> {
        self.take().map(i32::from_be_bytes)
    }

    pub fn i64(&mut self) -> Option<i64> {
        self.take().map(i64::from_be_bytes)
    }

    fn slice(&mut self, length: usize) -> Option<&[u8]> {
        let (taken, rest) = self.0.split_at_checked(length)?;
        self.0 = rest;
        Some(taken)
    }

    pub fn bytes(&mut self) -> Option<Bytes> {
        let length = usize::try_from(self.i32()?).ok()?;
        self.slice(length).map(Bytes::copy_from_slice)
    }

    pub fn text(&mut self) -> Option<String> {
        self.nullable()?
    }

    pub fn nullable(&mut self) -> Option<Option<String>> {
        let length = self.i16()?;
        if length == -1 {
            return Some(None);
        }
        let bytes = self.slice(usize::try_from(length).ok()?)?;
        Some(Some(String::from_utf8_lossy(bytes).into_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::name_pattern;

    #[test]
    fn patterns_follow_re2_syntax() {
        for pattern in [r"[\w-.]+", r"\Qa.b\E-1", r"[[:alpha:]]\.b[[-]1", "[a&&c].*", r"a\.b\Q-1"] {
            let regex = name_pattern(pattern).expect(pattern);
            assert!(regex.is_match("a.b-1") && !regex.is_match("b b-1"), "{pattern}");
        }
    }
}
